//! `kedge server --from-environment`: what the variables of a container ask of a node, read as Apache's image reads them. Pure.
//!
//! `KAFKA_A_B__C___D` is the key `a.b_c-d`, and so is `KAFKA_CFG_A_B__C___D`. Backslashes in a value are escapes, as in a
//! properties file. No refusal shows a value that may be a password.

mod bitnami;

use std::{collections::BTreeMap, io};

use kedge_config::{KafkaConfig, Properties, unescape_value};

/// Where the files lie that `KAFKA_SSL_KEYSTORE_FILENAME` and its like name.
const SECRETS: &str = "/etc/kafka/secrets";
/// The pod's name: the number at its end, and [`NODE_ID_OFFSET`] added, is the node's id.
const POD_NAME: &str = "KEDGE_POD_NAME";
const NODE_ID_OFFSET: &str = "KEDGE_NODE_ID_OFFSET";
/// Stands for the node's id in `KAFKA_ADVERTISED_LISTENERS`.
const ID: &str = "{id}";

/// Variables that name a file, the key that each stands for, and whether its value is what the file holds, not where it is.
const SECRET_FILES: [(&str, &str, bool); 5] = [
    ("KAFKA_SSL_KEYSTORE_FILENAME", "ssl.keystore.location", false),
    ("KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password", true),
    ("KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password", true),
    ("KAFKA_SSL_TRUSTSTORE_FILENAME", "ssl.truststore.location", false),
    ("KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password", true),
];
/// What start scripts set for a JVM.
const JAVA_ENVIRONMENT: [&str; 10] = [
    "JAVA_HOME",
    "CLASSPATH",
    "KAFKA_HEAP_OPTS",
    "KAFKA_JMX_OPTS",
    "KAFKA_JMX_HOSTNAME",
    "KAFKA_JMX_PORT",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_LOG4J_OPTS",
    "JMX_PORT",
];
/// No properties either, beside [`JAVA_ENVIRONMENT`].
const NO_PROPERTIES: [&str; 6] = [
    "KAFKA_OPTS",
    "KAFKA_VERSION",
    "KAFKA_LOG4J_ROOT_LOGLEVEL",
    "KAFKA_LOG4J_LOGGERS",
    "KAFKA_TOOLS_LOG4J_LOGLEVEL",
    "KAFKA_KRAFT_CLUSTER_ID",
];

/// What the environment says.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct FromEnvironment {
    /// Every key that it sets, or that a container needs beside them.
    pub(super) properties: BTreeMap<String, String>,
    /// `CLUSTER_ID`.
    pub(super) cluster_id: Option<String>,
    /// `KAFKA_LOG4J_ROOT_LOGLEVEL`, in this program's words.
    pub(super) log_level: Option<&'static str>,
    /// Where the node runs, if that is a pod.
    pub(super) pod_name: Option<String>,
    /// About variables that may not do what their author expects.
    pub(super) warnings: Vec<String>,
}

/// Reads the variables. They win over a mounted `file`; `log_dirs` is where the logs are if neither says so, and `secret` reads a file of
/// credentials.
pub(super) fn read(
    variables: &BTreeMap<String, String>,
    file: Option<&Properties>,
    log_dirs: &str,
    secret: impl Fn(&str) -> io::Result<String>,
) -> Result<FromEnvironment, String> {
    let set = |name: &str| variables.get(name).map(|value| value.trim()).filter(|value| !value.is_empty());
    let in_file = |key: &str| file.is_some_and(|file| file.get(key).is_some());
    let mut properties = BTreeMap::new();
    let mut warnings = Vec::new();
    for (name, value) in variables.iter().filter(|(name, value)| !is_of_a_service(name, value)) {
        if let Some((_, key, is_text)) = SECRET_FILES.iter().find(|(variable, ..)| variable == name) {
            let path = format!("{SECRETS}/{}", value.trim());
            let found = if *is_text { secret(&path) } else { Ok(path.clone()) };
            let found = found.map_err(|error| format!("{name}: cannot read {path}: {error}"))?;
            properties.insert((*key).to_owned(), found.trim_end().to_owned());
        } else if let Some(key) = key_of(name) {
            if has_stray_backslash(value) {
                warnings.push(format!(
                    "{name}: a single backslash is dropped, as in Apache's image; write two to keep one"
                ));
            }
            properties.insert(key, unescape_value(value).ok_or_else(|| format!("{name}: malformed \\uXXXX escape"))?);
        }
    }

    let pod_name = set(POD_NAME);
    if let Some(pod_name) = pod_name {
        let node_id = node_id(pod_name, set(NODE_ID_OFFSET).unwrap_or("0"))?;
        if let Some(key) = ["node.id", "broker.id"].iter().find(|key| properties.contains_key(**key) || in_file(key)) {
            return Err(format!(
                "{key} is set, but {POD_NAME} also gives this node the ID {node_id}: remove one of them. If the \
                 StatefulSet has several pods, remove {key}."
            ));
        }
        properties.insert("node.id".to_owned(), node_id.to_string());
    }
    if file.is_none() && !["process.roles", "zookeeper.connect"].iter().any(|key| properties.contains_key(*key)) {
        if pod_name.is_some() {
            return Err("this pod has no role: set KAFKA_PROCESS_ROLES or KAFKA_ZOOKEEPER_CONNECT".to_owned());
        }
        combined_node(&mut properties, log_dirs);
    }
    if let Some(advertised) = properties.remove("advertised.listeners").filter(|text| !text.trim().is_empty()) {
        let node_id = properties.get("node.id").or(properties.get("broker.id"));
        let advertised = advertised_by_one(&advertised, pod_name, node_id.map(|id| id.trim()))?;
        if !in_file("listeners") {
            properties.entry("listeners".to_owned()).or_insert_with(|| everywhere(&advertised));
        }
        properties.insert("advertised.listeners".to_owned(), advertised);
    }
    if !["log.dirs", "log.dir"].iter().any(|key| properties.contains_key(*key) || in_file(key)) {
        properties.insert("log.dirs".to_owned(), log_dirs.to_owned());
    }
    warnings.extend(bitnami::apply(variables, file, &mut properties)?);
    Ok(FromEnvironment {
        properties,
        cluster_id: set("CLUSTER_ID").or(set("KAFKA_KRAFT_CLUSTER_ID")).map(str::to_owned),
        log_level: set("KAFKA_LOG4J_ROOT_LOGLEVEL").and_then(log_level),
        pod_name: pod_name.map(str::to_owned),
        warnings,
    })
}

/// Whether a backslash escapes nothing, as in a pattern with `\w`.
fn has_stray_backslash(value: &str) -> bool {
    let escapes = ['n', 'r', 't', 'f', 'u', '\r', '\n', '=', ':', ' '];
    value.replace(r"\\", "").split('\\').skip(1).any(|rest| !rest.starts_with(escapes))
}

/// One line about variables that are set and mean nothing here.
pub(super) fn for_a_jvm(is_set: impl Fn(&str) -> bool) -> Option<String> {
    let set: Vec<&str> = JAVA_ENVIRONMENT.into_iter().filter(|name| is_set(name)).collect();
    (!set.is_empty()).then(|| format!("{}: ignored, because Kedge does not run on a JVM", set.join(", ")))
}

/// The key that a variable stands for.
fn key_of(name: &str) -> Option<String> {
    if JAVA_ENVIRONMENT.contains(&name) || NO_PROPERTIES.contains(&name) || bitnami::is_script_variable(name) {
        return None;
    }
    let rest = name.strip_prefix("KAFKA_")?;
    let key = |words: &str| words.to_lowercase().replace('_', ".").replace("...", "-").replace("..", "_");
    Some(rest.strip_prefix("CFG_").map_or_else(|| key(rest), |words| bitnami::restore_listener_name(key(words))))
}

/// Kubernetes tells every pod of the services in its namespace, and one called `kafka` or `kafka-x` in names like ours.
fn is_of_a_service(name: &str, value: &str) -> bool {
    let port = name.rsplit_once("_PORT_").and_then(|(_, port)| port.split_once('_'));
    let is_port = |(number, rest): (&str, &str)| {
        let protocol = rest.split('_').next().unwrap_or_default();
        number.bytes().all(|byte| byte.is_ascii_digit()) && ["TCP", "UDP", "SCTP"].contains(&protocol)
    };
    name.ends_with("_SERVICE_HOST")
        || name.ends_with("_SERVICE_PORT")
        || name.contains("_SERVICE_PORT_")
        || (name.ends_with("_PORT") && value.contains("://"))
        || port.is_some_and(is_port)
}

fn node_id(pod_name: &str, offset: &str) -> Result<i32, String> {
    let ordinal = pod_name.rsplit_once('-').and_then(|(_, ordinal)| ordinal.parse::<u16>().ok()).ok_or_else(|| {
        format!(
            "{POD_NAME}: {pod_name:?} does not end in a number: run the node in a StatefulSet, or set \
             KAFKA_NODE_ID instead"
        )
    })?;
    let offset = offset.parse::<i32>().ok().filter(|offset| *offset >= 0);
    let node_id = offset.and_then(|offset| offset.checked_add(i32::from(ordinal)));
    node_id.ok_or_else(|| format!("{NODE_ID_OFFSET}: expected a number from 0 to {}", i32::MAX - i32::from(ordinal)))
}

/// `advertised.listeners` with the node's id in its place. In a pod, a name that the other pods of the set would have as well is refused.
fn advertised_by_one(template: &str, pod_name: Option<&str>, node_id: Option<&str>) -> Result<String, String> {
    const ADVERTISED: &str = "KAFKA_ADVERTISED_LISTENERS";
    if let Some(pod_name) = pod_name {
        // An address is the node's or the pod's own, and no host at all stands for the pod's name.
        let is_own = |listener: &&str| {
            let address = listener.split_once("://").map_or(*listener, |(_, address)| address);
            let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
            let is_address = host.contains(':') || host.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
            is_address || [ID, pod_name].iter().any(|own| listener.contains(own))
        };
        if let Some(shared) = template.split(',').map(str::trim).find(|listener| !is_own(listener)) {
            return Err(format!(
                "{ADVERTISED}: every pod of the StatefulSet would advertise {shared}; include {ID} (the node ID) or \
                 the pod's name in the address"
            ));
        }
    }
    match node_id {
        Some(node_id) => Ok(template.replace(ID, node_id)),
        None if template.contains(ID) => {
            Err(format!("{ADVERTISED} contains {ID}, but the node ID is unknown: set {POD_NAME} or KAFKA_NODE_ID"))
        }
        None => Ok(template.to_owned()),
    }
}

/// The same listeners, open to whoever reaches the container.
fn everywhere(advertised: &str) -> String {
    let open = |listener: &str| match (listener.split_once("://"), listener.rsplit_once(':')) {
        (Some((name, _)), Some((_, port))) => format!("{name}://0.0.0.0:{port}"),
        _ => listener.to_owned(),
    };
    advertised.split(',').map(|listener| open(listener.trim())).collect::<Vec<_>>().join(",")
}

/// A container that is told nothing is a cluster of its own, for clients on the same machine.
fn combined_node(properties: &mut BTreeMap<String, String>, log_dirs: &str) {
    let built_in = KafkaConfig::built_in_properties();
    let of_a_container = [
        ("listeners", "PLAINTEXT://:9092,CONTROLLER://:9093"),
        ("advertised.listeners", "PLAINTEXT://localhost:9092"),
        ("log.dirs", log_dirs),
    ];
    for (key, value) in of_a_container.into_iter().chain(built_in.iter()) {
        properties.entry(key.to_owned()).or_insert_with(|| value.to_owned());
    }
}

/// Log4j's levels.
fn log_level(name: &str) -> Option<&'static str> {
    Some(match name.to_ascii_uppercase().as_str() {
        "OFF" => "off",
        "FATAL" | "ERROR" => "error",
        "WARN" => "warn",
        "INFO" => "info",
        "DEBUG" => "debug",
        "TRACE" | "ALL" => "trace",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOG_DIRS: &str = "/data/log";

    fn variables(text: &str) -> BTreeMap<String, String> {
        text.split_whitespace()
            .filter_map(|pair| pair.split_once('='))
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect()
    }

    pub(super) fn read_text(text: &str) -> Result<FromEnvironment, String> {
        read(&variables(text), None, LOG_DIRS, |path| Ok(format!("text of {path}\n")))
    }

    fn properties(text: &str) -> BTreeMap<String, String> {
        let mut properties = read_text(&format!("KAFKA_PROCESS_ROLES=broker {text}")).unwrap().properties;
        properties.remove("process.roles");
        properties
    }

    #[test]
    fn variables_for_a_jvm_are_named_in_one_line() {
        let line = for_a_jvm(|name| ["KAFKA_HEAP_OPTS", "KAFKA_OPTS", "JAVA_HOME", "PATH"].contains(&name));
        let expected = "JAVA_HOME, KAFKA_HEAP_OPTS: ignored, because Kedge does not run on a JVM";
        assert_eq!(line.as_deref(), Some(expected));
        assert_eq!(for_a_jvm(|_| false), None);
    }

    #[test]
    fn names_are_keys_as_in_apaches_image() {
        for (name, key) in [
            ("KAFKA_NUM_PARTITIONS", "num.partitions"),
            (
                "KAFKA_LISTENER_NAME_SASL__SSL_SCRAM___SHA___256_SASL_JAAS_CONFIG",
                "listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config",
            ),
            ("KAFKA_MY_KAFKA_KEY", "my.kafka.key"),
            ("KAFKA_CFG_ZOOKEEPER_CONNECT", "zookeeper.connect"),
            ("KAFKA_KEDGE_ADMIN_LISTEN", "kedge.admin.listen"),
        ] {
            assert_eq!(key_of(name).as_deref(), Some(key), "{name}");
        }
        assert_eq!(key_of("MY_KAFKA_KEY"), None);
    }

    #[test]
    fn values_are_unescaped_as_in_a_properties_file() {
        let plain = "a=b @ c\n # \"e\" ${f} {id} é";
        for (value, meaning, warnings) in [
            (plain, plain, 0),
            (r"a\nb\\w\u00e9", "a\nb\\wé", 0),
            ("a \\\n  b \\\r\n\tc\\\\\n d", "a b c\\\n d", 0),
            (r"[\w]", "[w]", 1),
        ] {
            let given = [("KAFKA_SASL_JAAS_CONFIG".to_owned(), value.to_owned())].into();
            let found = read(&given, None, LOG_DIRS, |_| panic!("no secret")).unwrap();
            assert_eq!(found.properties["sasl.jaas.config"], meaning);
            assert_eq!(found.warnings.len(), warnings, "{value}");
        }
        assert!(read_text(r"KAFKA_BROKER_RACK=\user").unwrap_err().starts_with("KAFKA_BROKER_RACK: malformed"));
    }

    /// Kubernetes sets these for services called `kafka` and `kafka-x`. Other images did not start with them.
    #[test]
    fn what_kubernetes_says_of_services_is_no_property() {
        let mut text = String::new();
        for service in ["KAFKA", "KAFKA_X"] {
            for (variable, value) in [
                ("SERVICE_HOST", "10.0.0.1"),
                ("SERVICE_PORT", "9092"),
                ("SERVICE_PORT_CLIENTS", "9092"),
                ("PORT", "tcp://10.0.0.1:9092"),
                ("PORT_9092_TCP", "tcp://10.0.0.1:9092"),
                ("PORT_9092_TCP_PROTO", "tcp"),
                ("PORT_9092_TCP_PORT", "9092"),
                ("PORT_9092_TCP_ADDR", "10.0.0.1"),
            ] {
                text.push_str(&format!("{service}_{variable}={value} "));
            }
        }
        let log_dirs = [("log.dirs".to_owned(), LOG_DIRS.to_owned())].into();
        assert_eq!(properties(&text), log_dirs);
        assert_eq!(properties("KAFKA_PORT=9093")["port"], "9093", "somebody's own");
        let java = "KAFKA_HEAP_OPTS=-Xmx1G KAFKA_JMX_PORT=9999 KAFKA_OPTS=-Da=b KAFKA_VERSION=3.9 KAFKA_LOG4J_LOGGERS=kafka=WARN";
        assert_eq!(properties(java), log_dirs);
    }

    #[test]
    fn secrets_are_read_from_the_files_that_are_named() {
        let text = "KAFKA_SSL_KEYSTORE_FILENAME=k.jks KAFKA_SSL_KEYSTORE_CREDENTIALS=k_creds KAFKA_SSL_KEY_CREDENTIALS=key_creds";
        let found = properties(text);
        assert_eq!(found["ssl.keystore.location"], "/etc/kafka/secrets/k.jks");
        assert_eq!(found["ssl.keystore.password"], "text of /etc/kafka/secrets/k_creds");
        assert_eq!(found["ssl.key.password"], "text of /etc/kafka/secrets/key_creds");
        let missing = read(&variables(text), None, LOG_DIRS, |_| Err(io::ErrorKind::NotFound.into()));
        assert!(missing.unwrap_err().contains("k_creds"));
    }

    #[test]
    fn a_pods_number_is_its_id() {
        let pod = |text: &str| read_text(&format!("KAFKA_PROCESS_ROLES=broker {text}"));
        let found = pod("KEDGE_POD_NAME=a-b-12 KEDGE_NODE_ID_OFFSET=100").unwrap();
        assert_eq!((found.properties["node.id"].as_str(), found.pod_name.as_deref()), ("112", Some("a-b-12")));
        assert_eq!(pod("KEDGE_POD_NAME=a-0").unwrap().properties["node.id"], "0");
        for (text, cure) in [
            ("KEDGE_POD_NAME=kafka-7d9f8", "StatefulSet"),
            ("KEDGE_POD_NAME=kafka", "KAFKA_NODE_ID"),
            ("KEDGE_POD_NAME=kafka-1 KEDGE_NODE_ID_OFFSET=2147483647", "KEDGE_NODE_ID_OFFSET"),
            ("KEDGE_POD_NAME=kafka-1 KAFKA_BROKER_ID=1", "remove one of them"),
        ] {
            let refused = pod(text).unwrap_err();
            assert!(refused.contains(cure), "{text}: {refused}");
        }
        let mounted = Properties::parse("node.id=7\nprocess.roles=broker\n").unwrap();
        assert!(read(&variables("KEDGE_POD_NAME=kafka-1"), Some(&mounted), LOG_DIRS, |_| panic!("no secret")).is_err());
    }

    #[test]
    fn each_pod_advertises_a_name_of_its_own() {
        let pod = |advertised: &str| {
            let text = format!(
                "KAFKA_PROCESS_ROLES=broker KEDGE_POD_NAME=kafka-2 KEDGE_NODE_ID_OFFSET=10 KAFKA_ADVERTISED_LISTENERS={advertised}"
            );
            read_text(&text).map(|found| found.properties["advertised.listeners"].clone())
        };
        for (template, advertised) in [
            ("A://broker-{id}.example.org:9092", "A://broker-12.example.org:9092"),
            ("A://kafka-2.kafka.ns.svc:9092,B://outside:324{id}", "A://kafka-2.kafka.ns.svc:9092,B://outside:32412"),
            ("A://10.0.0.7:30092,B://[fd00::1]:1,C://:9094", "A://10.0.0.7:30092,B://[fd00::1]:1,C://:9094"),
        ] {
            assert_eq!(pod(template).as_deref(), Ok(advertised));
        }
        let refused = pod("A://kafka-2.ns:9092,B://kafka.example.org:9094").unwrap_err();
        assert!(
            refused.contains("every pod of the StatefulSet would advertise B://kafka.example.org:9094; include {id}"),
            "{refused}"
        );
        assert!(read_text("KAFKA_PROCESS_ROLES=broker KAFKA_ADVERTISED_LISTENERS=A://b{id}:1").is_err());
    }

    #[test]
    fn listeners_follow_from_what_is_advertised() {
        let found = properties("KAFKA_ADVERTISED_LISTENERS=A://h:9092,B://[::1]:9093");
        assert_eq!(found["listeners"], "A://0.0.0.0:9092,B://0.0.0.0:9093");
        assert_eq!(properties("KAFKA_ADVERTISED_LISTENERS=A://h:1 KAFKA_LISTENERS=A://:2")["listeners"], "A://:2");
        let mounted = Properties::parse("listeners=A://:3\n").unwrap();
        let found =
            read(&variables("KAFKA_ADVERTISED_LISTENERS=A://h:1"), Some(&mounted), LOG_DIRS, |_| panic!("no secret"));
        assert!(!found.unwrap().properties.contains_key("listeners"));
    }

    #[test]
    fn a_container_that_is_told_nothing_is_a_cluster_of_its_own() {
        let found = read_text("PATH=/bin KAFKA_NUM_PARTITIONS=3").unwrap();
        let overrides: Vec<_> = found.properties.into_iter().collect();
        let (config, warnings) = KafkaConfig::from_properties(&Properties::default(), &overrides).unwrap();
        assert!(config.process_roles.broker && config.process_roles.controller && warnings.is_empty(), "{warnings:?}");
        assert_eq!((config.num_partitions, config.advertised_listeners[0].address()), (3, "localhost:9092".to_owned()));
        assert_eq!(config.log_dirs, [std::path::PathBuf::from(LOG_DIRS)]);
        assert!(read_text("KEDGE_POD_NAME=kafka-0").unwrap_err().contains("KAFKA_PROCESS_ROLES"));
    }
}
