//! The shell script that starts a node in one setup. It has the environment of the original process, because a unit often gets its
//! variables from a script that the new command replaces.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use kedge_config::java_agents::JavaAgent;
use kedge_plan::steps::Setup;
use kedge_report::view::quoted;

use crate::{
    inventory::Service,
    protocol::{Assignment, KRAFT_FILE, Launch, MIGRATION_FILE, script_name},
};

/// The variables that belong to one process. Apache Kafka's scripts add `-daemon` to `EXTRA_ARGS`.
const NOT_COPIED: [&str; 15] = [
    "_",
    "BASHOPTS",
    "EXTRA_ARGS",
    "INVOCATION_ID",
    "JOURNAL_STREAM",
    "MAINPID",
    "NOTIFY_SOCKET",
    "OLDPWD",
    "PIDFILE",
    "PWD",
    "SHELLOPTS",
    "SHLVL",
    "SYSTEMD_EXEC_PID",
    "WATCHDOG_PID",
    "WATCHDOG_USEC",
];
/// A pod's script is written before it has the new image, and a deployment tool may restore the old one.
const FIND_KAFKA_4: &str = r#"for jar in "$home"/libs/kafka_*-[0-3].*.jar "$home"/share/java/kafka/kafka_*-[0-7].*.jar; do
    if [ -e "$jar" ]; then echo "This image has $jar, and not Apache Kafka 4."; exit 1; fi
done
script=$home/bin/kafka-server-start
[ -e "$script" ] || script=$script.sh
"#;

/// None for the original setup.
pub fn path(assignment: &Assignment, setup: Setup) -> Option<PathBuf> {
    Some(assignment.node_dir().join(script_name(setup)?))
}

/// A script of an Apache Kafka installation. Confluent's have no extension.
pub fn apache_script(home: &Path, name: &str) -> PathBuf {
    let path = home.join("bin").join(name);
    if path.exists() { path } else { path.with_extension("sh") }
}

/// The installation of Apache Kafka that runs in this setup.
pub fn apache_home(assignment: &Assignment, setup: Setup) -> Option<&Path> {
    match setup {
        Setup::Apache4 => Some(&assignment.host.kafka_4_home),
        Setup::Migration if assignment.node.keeps_apache_kafka => Some(&assignment.host.kafka_home),
        _ => None,
    }
}

/// Whether the script of this setup starts Kedge.
pub fn runs_kedge(assignment: &Assignment, setup: Setup) -> bool {
    setup > Setup::Stopped && apache_home(assignment, setup).is_none()
}

/// Reads the output of `kafka-server-start --version`. Confluent Platform 7.9 is Apache Kafka 3.9, and 8.0 is 4.0.
pub fn parse_apache_version(output: &str) -> Option<(u8, u8)> {
    output.lines().find_map(|line| {
        let mut numbers = line.split('.').map(|number| number.parse::<u8>().ok());
        let major = numbers.next()??;
        Some((if line.contains("-ccs") { major.checked_sub(4)? } else { major }, numbers.next()??))
    })
}

pub fn has_broker_jar(dir: &Path) -> bool {
    let mut names = dir.read_dir().into_iter().flatten().filter_map(|entry| entry.ok()?.file_name().into_string().ok());
    names.any(|name| name.starts_with("kafka_") && name.ends_with(".jar"))
}

/// Apache Kafka's scripts append their installation to an exported `CLASSPATH`, relative to their own directory.
fn plugins(class_path: &str, launch: &Launch) -> String {
    let is_installation = |entry: &str| {
        let path = launch.working_dir.join(entry);
        let is_library = launch.libraries_dir.as_deref().is_some_and(|dir| path.parent() == Some(dir));
        is_library || path.to_string_lossy().contains("/bin/../")
    };
    class_path.split(':').filter(|entry| !entry.is_empty() && !is_installation(entry)).collect::<Vec<_>>().join(":")
}

pub fn environment(assignment: &Assignment, launch: &Launch, setup: Setup) -> BTreeMap<String, String> {
    let is_shell_name = |name: &str| {
        name.starts_with(|c: char| !c.is_ascii_digit()) && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
    };
    let mut variables = launch.environment.clone();
    variables.retain(|name, _| is_shell_name(name) && !NOT_COPIED.contains(&name.as_str()));
    // Kedge serves the ports of the agents in this variable, and `kedge server` ignores its flags.
    if let Some(options) = launch.environment.get("EXTRA_ARGS")
        && runs_kedge(assignment, setup)
        && !JavaAgent::in_options(options).is_empty()
    {
        variables.insert("EXTRA_ARGS".to_owned(), options.clone());
    }
    if let Some(class_path) = variables.get_mut("CLASSPATH") {
        // An empty value stays, because it overrides that of the unit.
        *class_path = plugins(class_path, launch);
    }
    if setup == Setup::Apache4 {
        // The former value names a file for Log4j 1. The start script replaces an empty one with its own.
        variables.insert("KAFKA_LOG4J_OPTS".to_owned(), String::new());
        // By default, Apache Kafka logs into its installation, where the service's user can rarely write.
        variables.entry("LOG_DIR".to_owned()).or_insert_with(|| assignment.file("logs"));
        if let Some(home) = &assignment.host.kafka_4_java_home {
            variables.insert("JAVA_HOME".to_owned(), home.clone());
            // Java 17 does not start with Java 8's options for the GC log, and the check of the host leaves them out.
            variables.insert("KAFKA_GC_LOG_OPTS".to_owned(), String::new());
        }
    }
    variables
}

pub(super) fn text(assignment: &Assignment, launch: &Launch, setup: Setup) -> String {
    let mut text = format!("# Starts node {}. Written by kedge migrate run.\n", assignment.node_id);
    if setup == Setup::Stopped {
        return text + "echo 'This broker is stopped for its conversion to KRaft. Continue with kedge migrate run.'\n";
    }
    let word = |path: &Path| quoted(&path.to_string_lossy());
    text.extend(
        environment(assignment, launch, setup).iter().map(|(name, value)| format!("export {name}={}\n", quoted(value))),
    );
    let program = match apache_home(assignment, setup) {
        Some(home) if assignment.host.service == Service::Pod => {
            text += &format!("home={}\n{FIND_KAFKA_4}", word(home));
            "\"$script\"".to_owned()
        }
        Some(home) => word(&apache_script(home, "kafka-server-start")),
        None => format!("{} server", word(&assignment.host.kedge)),
    };
    let file = quoted(&assignment.file(if setup == Setup::Migration { MIGRATION_FILE } else { KRAFT_FILE }));
    text + &format!(
        "# The metadata log contains credentials.\numask g-w,o-rwx\ncd {} || exit\nexec {program} {file}\n",
        word(&launch.working_dir)
    )
}

#[cfg(test)]
mod tests {
    use kedge_config::{Properties, java_agents::JVM_VARIABLES};
    use kedge_plan::{example_clusters, layout::Layout, procedure::Procedure, routes::Route};

    use super::*;
    use crate::inventory;

    #[test]
    fn the_version_is_found_among_log_lines() {
        assert_eq!(
            parse_apache_version("[2025-01-01 10:00:00,000] INFO Registered kafka.utils.Log4j\n4.4.0\n"),
            Some((4, 4))
        );
        assert_eq!(parse_apache_version("7.9.1-ccs"), Some((3, 9)));
        assert_eq!(parse_apache_version("USAGE: kafka-server-start.sh"), None);
    }

    fn broker() -> Assignment {
        let cluster = example_clusters::cluster(1, 2, 8);
        let layout = Layout::new(&cluster, Route::Combined, Default::default(), None, Default::default()).unwrap();
        let plan = Procedure::new(&layout, &Default::default(), "plan".to_owned());
        let hosts = inventory::read(&Properties::parse(&inventory::template(&plan)).unwrap(), &plan).unwrap();
        Assignment {
            node_id: 1,
            node: plan.nodes[&1].clone(),
            host: hosts[&1].clone(),
            setups: plan.setups(1).collect(),
            settings: BTreeMap::new(),
            secret_file: None,
            route: plan.route,
            plan_id: plan.id,
            cluster_id: plan.cluster_id,
        }
    }

    #[test]
    fn kedge_gets_the_agents_of_every_variable() {
        let options = "-daemon -javaagent:/jmx_prometheus.jar=7071:/rules.yml";
        for name in JVM_VARIABLES {
            let launch = Launch { environment: [(name.to_owned(), options.to_owned())].into(), ..Launch::default() };
            let is_exported = |setup| text(&broker(), &launch, setup).contains(&format!("export {name}='{options}'"));
            assert!(is_exported(Setup::Migration) && is_exported(Setup::KedgeKraft), "{name}");
            assert_eq!(is_exported(Setup::Apache4), name != "EXTRA_ARGS");
        }
    }
}
