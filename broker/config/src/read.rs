//! From properties to the typed configuration.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;

use kedge_config_schema::log_config::{InvalidValue, LogConfig};
use kedge_config_schema::{Conversion, TOPIC_CONFIGS, topic_config};

use super::{
    AdminListen, ConfigError, FirstStart, JudgedLine, KafkaConfig, ListenerConfig, Properties, Roles, SecurityProtocol,
    Verdict, Warning, addresses,
    addresses::{hint, host_and_port, is_host, zookeeper_connect},
    check, is_sensitive, judge_lines,
    kafka_config::Derived,
    key_spec::{ANY, Bounds, ConfigType, at_least, list},
    keys::{NO_JVM_CLASS, key_spec},
    listener_keys::hidden,
    listeners, old_spellings,
    properties::trim,
    providers::{self, Sources},
    security_audit::SecurityAudit,
    verdict,
};

/// The file that `kedge server` behaves as if it had been given when it has none.
const COMBINED_NODE: &str = "\
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@localhost:9093
listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
log.dirs=./kedge-data
offsets.topic.replication.factor=1
group.initial.rebalance.delay.ms=0
";

/// Translated, trimmed values with typed access.
pub(super) struct Values {
    pub(super) values: BTreeMap<String, String>,
}

impl Values {
    /// The text of a key that is set.
    pub(super) fn get(&self, key: &str) -> Option<&str> {
        self.values.get(key).map(String::as_str)
    }

    /// The text of a key that is set and not empty.
    pub(super) fn non_empty(&self, key: &str) -> Option<&str> {
        self.get(key).filter(|text| !text.is_empty())
    }

    fn read<T: ConfigType>(&self, key: &str, bounds: Bounds) -> Result<Option<T>, ConfigError> {
        self.get(key).map(|text| T::read(text, bounds).map_err(|problem| ConfigError::new(key, problem))).transpose()
    }
}

impl KafkaConfig {
    /// Reads a properties file; `overrides` (`--override key=value`) win over it. Warnings come in the order of keys.
    pub fn from_properties(
        properties: &Properties,
        overrides: &[(String, String)],
    ) -> Result<(KafkaConfig, Vec<Warning>), ConfigError> {
        let mut warnings: Vec<Warning> =
            properties.apaches_trouble().into_iter().map(Warning::ApachesTrouble).collect();
        warnings.extend(properties.duplicates().iter().map(|key| Warning::Duplicate { key: key.clone() }));
        let given = properties.iter().chain(overrides.iter().map(|(key, value)| (key.as_str(), value.as_str())));
        let mut values: BTreeMap<String, String> =
            given.map(|(key, value)| (trim(key).to_owned(), trim(value).to_owned())).collect();
        let lines = judge_lines(properties, overrides);
        for (entry, line) in properties.entries().iter().zip(&lines) {
            let swallowed = verdict::swallowed_secret(entry).or_else(|| verdict::swallowed_restriction(entry, &values));
            if let (Some(problem), Verdict::Refused(_)) = (swallowed, &line.verdict) {
                return Err(ConfigError::new(&line.key, problem));
            }
        }
        warnings.extend(lines.into_iter().filter_map(|JudgedLine { key, line, likely_mistake, .. }| {
            Some(Warning::LikelyMistake { key, line, why: likely_mistake? })
        }));
        providers::resolve(&mut values, Sources::LOCAL)?;
        old_spellings::translate(&mut values, &mut warnings)?;
        judge_all(&values, &mut warnings)?;

        let values = Values { values };
        let mut config = KafkaConfig::assemble(derive(&values)?, |key| values.get(key))?;
        config.old_listener_lines = warnings.iter().filter_map(Warning::listener_line).collect();
        config.overridden_keys = overrides.iter().map(|(key, _)| trim(key).to_owned()).collect();
        check::check(&config)?;
        if let Some(unroutable) = config.advertised_listeners.iter().find(|listener| listener.host == "::") {
            let why = format!(
                "{unroutable} is advertised to clients, as in Kafka, but clients on other machines cannot connect to \
                 it"
            );
            warnings.push(Warning::LikelyMistake { key: "advertised.listeners".to_owned(), line: None, why });
        }
        Ok((config, warnings))
    }

    /// The file that a node without a file is started with.
    pub fn built_in_properties() -> Properties {
        Properties::parse(COMBINED_NODE).expect("the built-in file is well formed")
    }

    /// A combined node on `localhost:9092` with its data under `./kedge-data`, formatted when it first starts.
    pub fn default_combined(overrides: &[(String, String)]) -> Result<(KafkaConfig, Vec<Warning>), ConfigError> {
        let (mut config, warnings) = KafkaConfig::from_properties(&KafkaConfig::built_in_properties(), overrides)?;
        config.first_start = FirstStart::OwnCluster;
        Ok((config, warnings))
    }

    /// The combined node on ports that the system chooses, without an admin port.
    pub fn for_test() -> KafkaConfig {
        let overrides = [("listeners", "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0"), ("kedge.admin.listen", "")]
            .map(|(key, value)| (key.to_owned(), value.to_owned()));
        KafkaConfig::default_combined(&overrides).expect("the built-in configuration is valid").0
    }

    /// `node_id` of a broker that finds its id in its log directories, or has one generated.
    pub const NO_NODE_ID: i32 = -1;

    /// `reserved.broker.max.id`, above which generated ids are; None where `broker.id.generation.enable` is false.
    pub fn reserved_broker_max_id(&self) -> Option<i32> {
        let generates =
            self.value_of("broker.id.generation.enable").is_some_and(|text| text.eq_ignore_ascii_case("true"));
        generates.then(|| self.value_of("reserved.broker.max.id")?.parse().ok()).flatten()
    }

    /// Whether the node starts in KRaft mode when it has never moved.
    pub fn is_kraft(&self) -> bool {
        self.process_roles.broker || self.process_roles.controller
    }

    /// The addresses at which this node asks for the leader of the quorum, except its own entry in `controller.quorum.voters`.
    pub fn other_controller_addresses(&self) -> impl Iterator<Item = &String> {
        let voters = self.controller_quorum_voters.iter().filter(|(id, _)| **id != self.node_id);
        voters.map(|(_, address)| address).chain(&self.controller_quorum_bootstrap_servers)
    }

    /// Gives advertised listeners without a host this machine's name, as Kafka does. Nobody looks for it if none is needed.
    pub fn advertise_host(&mut self, host_name: impl FnOnce() -> String) {
        let advertised = self.advertised_listeners.iter_mut().chain(&mut self.advertised_controller_listener);
        let mut nameless = advertised.filter(|listener| listener.host.is_empty()).peekable();
        if nameless.peek().is_some() {
            let host_name = host_name();
            nameless.for_each(|listener| listener.host.clone_from(&host_name));
        }
    }
}

/// Checks the type of every known key and says what has no effect.
fn judge_all(values: &BTreeMap<String, String>, warnings: &mut Vec<Warning>) -> Result<(), ConfigError> {
    let audit = SecurityAudit::new(values);
    for (key, value) in values {
        let key = key.clone();
        match verdict::judge(&key, value, audit.as_ref()) {
            Verdict::Refused(why) => return Err(ConfigError::new(key, why)),
            Verdict::Unknown(meant) => warnings.push(Warning::Unknown { key, meant }),
            Verdict::NotYet(why) => {
                let is_default = verdict::is_default(&key, value);
                warnings.push(Warning::NotYet { key, why, is_default });
            }
            Verdict::NoEffect(why) => {
                let is_loss = why == NO_JVM_CLASS && !verdict::is_default(&key, value);
                warnings.push(Warning::NoEffect { key, why, is_loss });
            }
            Verdict::Honoured | Verdict::OnceVoter | Verdict::Translated { .. } | Verdict::NotUsed { .. } => {}
        }
    }
    for (weaker, stronger) in verdict::WEAKER {
        let winner = stronger.iter().find(|stronger| values.contains_key(**stronger));
        if let (Some(winner), true) = (winner, values.contains_key(*weaker)) {
            warnings.push(Warning::NotUsed { key: weaker, winner });
        }
    }
    Ok(())
}

pub(super) fn derive(values: &Values) -> Result<Derived, ConfigError> {
    let process_roles = roles(values)?;
    let is_kraft = process_roles.broker || process_roles.controller;
    let log_dirs = log_dirs(values)?;
    let controller_listener_names: Vec<String> = list(values.get("controller.listener.names").unwrap_or_default())
        .iter()
        .map(|name| name.to_ascii_uppercase())
        .collect();
    let protocols = protocols(values, is_kraft, &controller_listener_names)?;
    let listeners_text = values.non_empty("listeners").unwrap_or("PLAINTEXT://:9092");
    let listeners = listeners::parse("listeners", listeners_text, &protocols)?;
    let advertised_listeners = match values.non_empty("advertised.listeners") {
        Some(text) => listeners::parse("advertised.listeners", text, &protocols)?,
        None => listeners.clone(),
    };
    let node_id = node_id(values, is_kraft)?;
    let controller_quorum_voters = quorum_voters(values.get("controller.quorum.voters").unwrap_or_default())?;
    let is_controller_listener = |listener: &&ListenerConfig| {
        process_roles.controller && Some(&listener.name) == controller_listener_names.first()
    };
    let advertised_controller_listener = listeners::advertised_controller_listener(
        values.non_empty("advertised.listeners").and(advertised_listeners.iter().find(is_controller_listener)),
        controller_quorum_voters.get(&node_id).and_then(|address| host_and_port(address)),
        listeners.iter().find(is_controller_listener),
    );
    let is_controller_host_guessed = advertised_controller_listener.as_ref().is_some_and(|it| it.host.is_empty());
    let advertised_listeners: Vec<ListenerConfig> = advertised_listeners
        .into_iter()
        .filter(|listener| !controller_listener_names.contains(&listener.name))
        .collect();
    let is_broker = process_roles.broker || !is_kraft;
    Ok(Derived {
        node_id,
        process_roles,
        metadata_log_dir: values.non_empty("metadata.log.dir").map_or_else(|| log_dirs[0].clone(), PathBuf::from),
        log_dirs,
        // A pure controller has it from an operator who moves a cluster: it calls the brokers there.
        inter_broker_listener_name: match is_broker || names_brokers(values) {
            true => inter_broker_listener(values)?,
            false => String::new(),
        },
        advertised_listeners: if is_broker { advertised_listeners } else { Vec::new() },
        listeners,
        listener_security_protocol_map: protocols,
        controller_listener_names,
        controller_quorum_voters,
        controller_quorum_bootstrap_servers: bootstrap_servers(values)?,
        advertised_controller_listener,
        is_controller_host_guessed,
        zookeeper_connect: zookeeper(values, is_kraft)?,
        max_connections_per_ip_overrides: per_ip_overrides(values)?,
        log: log_config(values)?,
        admin_listen: admin_listen(values)?,
        old_listener_lines: Vec::new(),
        overridden_keys: Vec::new(),
        first_start: FirstStart::default(),
        is_added_controller: false,
        static_configs: values
            .values
            .iter()
            .filter(|(key, _)| !is_sensitive(key))
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect(),
        all_values: Arc::new(hidden(values.values.clone())),
    })
}

fn roles(values: &Values) -> Result<Roles, ConfigError> {
    const KEY: &str = "process.roles";
    let mut roles = Roles::default();
    for role in list(values.get(KEY).unwrap_or_default()) {
        let flag = match role.as_str() {
            "broker" => &mut roles.broker,
            "controller" => &mut roles.controller,
            _ => return Err(ConfigError::new(KEY, format!("{role:?} is neither broker nor controller"))),
        };
        if std::mem::replace(flag, true) {
            return Err(ConfigError::new(KEY, format!("{role} is given twice")));
        }
    }
    Ok(roles)
}

fn node_id(values: &Values, is_kraft: bool) -> Result<i32, ConfigError> {
    let broker_id = values.read::<i32>("broker.id", at_least(-1))?;
    let node_id = values.read::<i32>("node.id", at_least(-1))?;
    if let (Some(broker_id), Some(node_id)) = (broker_id, node_id)
        && broker_id != node_id
    {
        return Err(ConfigError::new(
            "broker.id",
            format!("{broker_id} differs from node.id {node_id}; set one of them, or both to the same ID"),
        ));
    }
    let key = if is_kraft { "node.id" } else { "broker.id" };
    match node_id.or(broker_id) {
        Some(id) if id >= 0 => Ok(id),
        _ if is_kraft => Err(ConfigError::new(key, "it is required when process.roles is set")),
        _ => Ok(KafkaConfig::NO_NODE_ID),
    }
}

fn log_dirs(values: &Values) -> Result<Vec<PathBuf>, ConfigError> {
    let (key, text) = match values.get("log.dirs") {
        Some(text) => ("log.dirs", text),
        None => ("log.dir", values.get("log.dir").unwrap_or("/tmp/kafka-logs")),
    };
    let dirs: Vec<PathBuf> = list(text).into_iter().map(PathBuf::from).collect();
    if dirs.is_empty() {
        return Err(ConfigError::new(key, "at least one log directory must be given"));
    }
    for (index, dir) in dirs.iter().enumerate() {
        if dirs[..index].contains(dir) {
            return Err(ConfigError::new(key, format!("{} is given twice", dir.display())));
        }
        // It would be taken for a partition of the outer one.
        if let Some(outer) = dirs.iter().find(|outer| *outer != dir && dir.starts_with(outer)) {
            return Err(ConfigError::new(
                key,
                format!("{} is inside the log directory {}", dir.display(), outer.display()),
            ));
        }
    }
    Ok(dirs)
}

/// The protocol map. As in Kafka, controller listeners need no entry as long as nothing but plain text is in play.
fn protocols(
    values: &Values,
    is_kraft: bool,
    controller_listener_names: &[String],
) -> Result<BTreeMap<String, SecurityProtocol>, ConfigError> {
    const KEY: &str = "listener.security.protocol.map";
    let default = key_spec(KEY).and_then(|spec| spec.default).expect("the map has a default");
    let mut map = listeners::protocol_map(values.non_empty(KEY).unwrap_or(default))?;
    if is_kraft && values.non_empty(KEY).is_none() {
        for name in controller_listener_names {
            map.entry(name.clone()).or_insert(SecurityProtocol::Plaintext);
        }
    }
    Ok(map)
}

fn names_brokers(values: &Values) -> bool {
    ["inter.broker.listener.name", "security.inter.broker.protocol"].iter().any(|key| values.non_empty(key).is_some())
}

fn inter_broker_listener(values: &Values) -> Result<String, ConfigError> {
    const PROTOCOL: &str = "security.inter.broker.protocol";
    match (values.non_empty("inter.broker.listener.name"), values.get(PROTOCOL)) {
        (Some(_), Some(_)) => Err(ConfigError::new(
            "inter.broker.listener.name",
            "only one of inter.broker.listener.name and security.inter.broker.protocol may be set",
        )),
        (Some(name), None) => Ok(name.to_ascii_uppercase()),
        (None, protocol) => {
            let protocol = protocol.unwrap_or("PLAINTEXT").to_ascii_uppercase();
            match SecurityProtocol::from_name(&protocol) {
                Some(_) => Ok(protocol),
                None => Err(ConfigError::new(PROTOCOL, format!("{protocol:?} is not a security protocol"))),
            }
        }
    }
}

/// `controller.quorum.voters`, `id@host:port` separated by commas: `host:port` by node id.
///
/// # Errors
/// An entry is of another form, or names a voter again.
pub fn quorum_voters(text: &str) -> Result<BTreeMap<i32, String>, ConfigError> {
    const KEY: &str = "controller.quorum.voters";
    let mut voters = BTreeMap::new();
    for entry in list(text) {
        let malformed = || ConfigError::new(KEY, format!("{entry:?} is not of the form id@host:port{}", hint(&entry)));
        let (id, address) = entry.split_once('@').ok_or_else(malformed)?;
        let id: i32 = id.trim().parse().ok().filter(|id| *id >= 0).ok_or_else(malformed)?;
        let (host, port) = host_and_port(address).ok_or_else(malformed)?;
        if host.is_empty() || port == 0 {
            return Err(malformed());
        }
        if voters.insert(id, addresses::address(&host, port)).is_some() {
            return Err(ConfigError::new(KEY, format!("voter {id} is given twice")));
        }
    }
    Ok(voters)
}

fn bootstrap_servers(values: &Values) -> Result<Vec<String>, ConfigError> {
    const KEY: &str = "controller.quorum.bootstrap.servers";
    let read = |entry: String| match host_and_port(&entry) {
        Some((host, port)) if !host.is_empty() && port != 0 => Ok(addresses::address(&host, port)),
        _ => Err(ConfigError::new(KEY, format!("{entry:?} is not of the form host:port{}", hint(&entry)))),
    };
    list(values.get(KEY).unwrap_or_default()).into_iter().map(read).collect()
}

/// A KRaft node without the migration settings does not use `zookeeper.connect`, so an invalid value counts as absent there.
fn zookeeper(values: &Values, is_kraft: bool) -> Result<Option<String>, ConfigError> {
    let connect = values.non_empty("zookeeper.connect").map(zookeeper_connect).transpose();
    let is_migration_enabled = values.read("zookeeper.metadata.migration.enable", ANY)?.unwrap_or(false);
    if is_kraft && !is_migration_enabled { Ok(connect.unwrap_or_default()) } else { connect }
}

fn per_ip_overrides(values: &Values) -> Result<BTreeMap<String, i32>, ConfigError> {
    const KEY: &str = "max.connections.per.ip.overrides";
    let mut overrides = BTreeMap::new();
    for entry in list(values.get(KEY).unwrap_or_default()) {
        let parsed =
            entry.rsplit_once(':').and_then(|(host, count)| Some((host.trim(), count.trim().parse::<i32>().ok()?)));
        let (host, count) = parsed
            .filter(|(host, count)| is_host(host) && *count >= 0)
            .ok_or_else(|| ConfigError::new(KEY, format!("{entry:?} is not of the form host:count{}", hint(&entry))))?;
        overrides.insert(host.to_owned(), count);
    }
    Ok(overrides)
}

fn log_config(values: &Values) -> Result<LogConfig, ConfigError> {
    let mut log = LogConfig::default();
    for key in TOPIC_CONFIGS {
        if let [(broker_key, Conversion::Same)] = key.synonyms
            && let Some(text) = values.get(broker_key)
        {
            match log.set(key.name, text) {
                // A file with a codec that there is not has always started, with a warning.
                Err(error) if key.name != "compression.type" => return Err(log_error(broker_key, error)),
                _ => {}
            }
        }
    }
    if let Some(segment_ms) = duration_ms(values, "segment.ms", at_least(1))? {
        log.segment_ms = segment_ms;
    }
    if let Some(retention_ms) = duration_ms(values, "retention.ms", ANY)? {
        if !kedge_config_schema::is_valid_broker_retention(retention_ms) {
            return Err(ConfigError::new("log.retention.ms", "it must be -1 for no limit, or at least 1"));
        }
        log.retention_ms = retention_ms.max(-1);
    }
    // Without an interval of its own a log is flushed as often as the scheduler looks.
    if let Some(flush_ms) = duration_ms(values, "flush.ms", at_least(0))? {
        log.flush_ms = flush_ms;
    }
    Ok(log)
}

/// The first broker key that is set of those that give a topic config, in milliseconds.
fn duration_ms(values: &Values, topic_key: &str, bounds: Bounds) -> Result<Option<i64>, ConfigError> {
    for (key, conversion) in topic_config(topic_key).into_iter().flat_map(|key| key.synonyms) {
        if let Some(amount) = values.read::<i64>(key, bounds)? {
            return Ok(Some(amount.saturating_mul(conversion.factor())));
        }
    }
    Ok(None)
}

fn log_error(broker_key: &str, error: InvalidValue) -> ConfigError {
    ConfigError::new(broker_key, format!("{:?}: {}", error.value, error.what))
}

fn admin_listen(values: &Values) -> Result<Option<AdminListen>, ConfigError> {
    const KEY: &str = "kedge.admin.listen";
    let explicit = values.get(KEY).is_some();
    let text = values.get(KEY).or_else(|| key_spec(KEY)?.default).unwrap_or_default();
    if text.is_empty() {
        return Ok(None);
    }
    let (host, port) = host_and_port(text)
        .ok_or_else(|| ConfigError::new(KEY, format!("{text:?} is not of the form address:port")))?;
    let address: IpAddr = if host == "localhost" { "127.0.0.1" } else { &host }
        .parse()
        .map_err(|_| ConfigError::new(KEY, format!("{host:?} is not an IP address")))?;
    Ok(Some(AdminListen { address: SocketAddr::new(address, port), explicit }))
}
