//! The shell script that starts a node in one setup. It has the environment of the original process, because a unit often gets its
//! variables from a script that the new command replaces.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use kedge_config::{java_agents::JavaAgent, log4j};
use kedge_files::names::run::{
    KRAFT_3_FILE, KRAFT_FILE, LOG_LEVELS_FILE, LOGS_DIR, MIGRATION_FILE, PROTOCOL_FILE, SELF_CONTAINED_FILE,
    UPGRADE_FILE,
};
use kedge_plan::steps::Setup;
use kedge_report::view::quoted;

use super::{
    HostError,
    command_line::LOG_FILES_DIR_VARIABLE,
    files::{Access, replace_file},
    log_levels, refuse,
};
use crate::{
    inventory::Host,
    protocol::{Assignment, Launch, script_name},
};

/// The Log4j 2 file of Apache Kafka 4, and of Confluent Platform 8.
const LOG4J2_FILES: [&str; 2] = ["config/log4j2.yaml", "etc/kafka/log4j2.yaml"];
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
const NAMES_NO_FILE: &str = "the last exec of its start script does not name the properties file with which it runs";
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
        _ if runs_apache_4(assignment, setup) => Some(&assignment.host.kafka_4_home),
        Setup::SelfContained if assignment.setups.contains(&Setup::Apache3) => Some(&assignment.host.kafka_home),
        Setup::Upgraded | Setup::NewProtocol | Setup::Apache3 => Some(&assignment.host.kafka_home),
        Setup::Migration if assignment.node.keeps_apache_kafka => Some(&assignment.host.kafka_home),
        _ => None,
    }
}

fn runs_apache_4(assignment: &Assignment, setup: Setup) -> bool {
    setup == Setup::Apache4 || (setup == Setup::SelfContained && assignment.setups.contains(&Setup::Apache4))
}

/// Whether the script of this setup starts Kedge.
pub fn runs_kedge(assignment: &Assignment, setup: Setup) -> bool {
    setup > Setup::Stopped && apache_home(assignment, setup).is_none()
}

/// Whether it starts another installation of Apache Kafka than the broker's original one.
fn runs_new_apache(assignment: &Assignment, setup: Setup) -> bool {
    apache_home(assignment, setup).is_some()
        && (runs_apache_4(assignment, setup)
            || assignment.setups.contains(&Setup::Upgraded)
            || assignment.node.is_new())
}

/// Reads the output of `kafka-server-start --version`. Confluent Platform 7.9 is Apache Kafka 3.9, and 8.0 is 4.0.
pub fn parse_apache_version(output: &str) -> Option<(u8, u8)> {
    output.lines().find_map(|line| {
        let mut numbers = line.split('.').map(|number| number.parse::<u8>().ok());
        let major = numbers.next()??;
        let is_confluent = line.contains("-ccs") || line.contains("-ce");
        Some((if is_confluent { major.checked_sub(4)? } else { major }, numbers.next()??))
    })
}

/// The names of the files `kafka_SCALA-VERSION.jar` in a directory.
fn broker_jars(dir: &Path) -> impl Iterator<Item = String> + use<> {
    let names = dir.read_dir().into_iter().flatten().filter_map(|entry| entry.ok()?.file_name().into_string().ok());
    names.filter(|name| is_broker_jar(name))
}

pub(crate) fn is_broker_jar(name: &str) -> bool {
    name.starts_with("kafka_") && name.ends_with(".jar")
}

pub(crate) fn version_of_jar(name: &str) -> Option<(u8, u8)> {
    parse_apache_version(name.split_once('-')?.1)
}

pub fn has_broker_jar(dir: &Path) -> bool {
    broker_jars(dir).next().is_some()
}

/// The version of an installation. Its start script is not asked, because an edited one may claim the running broker's JMX port.
pub fn installed_version(home: &Path) -> Option<(u8, u8)> {
    ["libs", "share/java/kafka"].iter().find_map(|dir| version_of_libraries(&home.join(dir)))
}

/// The highest, if one installation was unpacked over another.
pub(crate) fn version_of_libraries(dir: &Path) -> Option<(u8, u8)> {
    broker_jars(dir).filter_map(|name| version_of_jar(&name)).max()
}

/// The installation's own Log4j 2 file, into which the former levels are merged.
pub fn log4j2_file(host: &Host) -> Option<PathBuf> {
    let paths = LOG4J2_FILES.iter().map(|name| host.kafka_4_home.join(name));
    paths.filter(|_| !host.service.has_images()).find(|path| path.exists())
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

fn is_shell_name(name: &str) -> bool {
    name.starts_with(|c: char| !c.is_ascii_digit()) && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

pub(super) fn exports(variables: &BTreeMap<String, String>) -> String {
    // A shell may refuse to set these two.
    let variables =
        variables.iter().filter(|(name, _)| is_shell_name(name) && !["BASHOPTS", "SHELLOPTS"].contains(&name.as_str()));
    variables.map(|(name, value)| format!("export {name}={}\n", quoted(value))).collect()
}

pub fn environment(assignment: &Assignment, launch: &Launch, setup: Setup) -> BTreeMap<String, String> {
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
    if let Some(filter) = log_levels::for_kedge(&launch.log_levels).filter(|_| runs_kedge(assignment, setup)) {
        variables.entry("KEDGE_LOG".to_owned()).or_insert(filter);
    }
    if runs_new_apache(assignment, setup) {
        // By default, Apache Kafka logs into its installation, where the service's user can rarely write.
        let present = variables.get(LOG_FILES_DIR_VARIABLE).cloned();
        variables.entry("LOG_DIR".to_owned()).or_insert_with(|| present.unwrap_or_else(|| assignment.file(LOGS_DIR)));
    }
    if runs_apache_4(assignment, setup) {
        // The former value names a file for Log4j 1. The start script replaces an empty one with its own.
        let base = log4j2_file(&assignment.host).filter(|_| !launch.log_levels.is_empty());
        let url = |path: &Path| format!("file:{}", path.display()).replace(' ', "%20");
        let levels = assignment.node_dir().join(LOG_LEVELS_FILE);
        let option = base.map(|base| format!("-Dlog4j2.configurationFile={},{}", url(&base), url(&levels)));
        // A node that has run Apache Kafka 4 before may have its own file for Log4j 2.
        if !variables.get(log4j::VARIABLE).is_some_and(|options| options.contains("-Dlog4j2.")) {
            variables.insert(log4j::VARIABLE.to_owned(), option.unwrap_or_default());
        }
        if let Some(home) = &assignment.host.kafka_4_java_home {
            variables.insert("JAVA_HOME".to_owned(), home.clone());
            // Java 17 does not start with Java 8's options for the GC log, and the check of the host leaves them out.
            variables.insert("KAFKA_GC_LOG_OPTS".to_owned(), String::new());
        }
    }
    variables
}

pub(super) fn text(assignment: &Assignment, launch: &Launch, setup: Setup) -> String {
    if setup == Setup::Stopped {
        let message = "This broker is stopped for its conversion to KRaft. Continue with kedge migrate run.";
        return format!("{}echo '{message}'\n", header(assignment));
    }
    let command = runs_kedge(assignment, setup).then(|| "server".to_owned());
    let arguments: Vec<String> = command.into_iter().chain([assignment.file(file_name(setup))]).collect();
    text_with(assignment, launch, setup, &assignment.host.kedge, &arguments)
}

fn header(assignment: &Assignment) -> String {
    let command = if assignment.rolling.is_some() { "rolling" } else { "migrate run" };
    format!("# Starts node {}. Written by kedge {command}.\n", assignment.node_id)
}

/// The script of a rolling operation. It starts this binary of Kedge, or else Apache Kafka 4.
pub(super) fn with_command(
    assignment: &Assignment,
    launch: &Launch,
    kedge: Option<&Path>,
    arguments: &[String],
) -> String {
    let setup = if kedge.is_some() { Setup::KedgeKraft } else { Setup::Apache4 };
    text_with(assignment, launch, setup, kedge.unwrap_or(&assignment.host.kedge), arguments)
}

fn text_with(assignment: &Assignment, launch: &Launch, setup: Setup, kedge: &Path, arguments: &[String]) -> String {
    let mut text = header(assignment);
    let word = |path: &Path| quoted(&path.to_string_lossy());
    text += &exports(&environment(assignment, launch, setup));
    if runs_new_apache(assignment, setup) && !launch.environment.contains_key("LOG_DIR") {
        text += &format!(
            "# Its JVM does not start without its GC log.\n[ -w \"$LOG_DIR\" ] || LOG_DIR={}\n",
            quoted(&assignment.file(LOGS_DIR))
        );
    }
    let program = match apache_home(assignment, setup) {
        Some(home) if assignment.host.service.has_images() => {
            text += &format!("home={}\n{FIND_KAFKA_4}", word(home));
            "\"$script\"".to_owned()
        }
        Some(home) => word(&apache_script(home, "kafka-server-start")),
        None => word(kedge),
    };
    let arguments = arguments.iter().map(|it| quoted(it)).collect::<Vec<_>>().join(" ");
    text + &format!(
        "# The metadata log contains credentials.\numask g-w,o-rwx\ncd {} || exit\nexec {program} {arguments}\n",
        word(&launch.working_dir)
    )
}

/// The properties file of a setup in which a node runs.
pub fn file_name(setup: Setup) -> &'static str {
    match setup {
        Setup::Upgraded => UPGRADE_FILE,
        Setup::NewProtocol => PROTOCOL_FILE,
        Setup::SelfContained => SELF_CONTAINED_FILE,
        Setup::Apache3 => KRAFT_3_FILE,
        Setup::KedgeKraft | Setup::Apache4 => KRAFT_FILE,
        Setup::Original | Setup::Stopped | Setup::Migration | Setup::Changed | Setup::Other => MIGRATION_FILE,
    }
}

/// The position of the argument `file` in the last command of a script.
fn find_file(text: &str, file: &Path) -> Option<std::ops::Range<usize>> {
    let (command, name) = (text.rfind("\nexec ")?, file.to_string_lossy());
    [quoted(&name), format!("\"{name}\""), format!("'{name}'")].iter().find_map(|word| {
        let start = command + text[command..].find(&format!(" {word}"))? + 1;
        let end = start + word.len();
        text[end..].chars().next().is_none_or(char::is_whitespace).then_some(start..end)
    })
}

/// The script with another path in its last command. None if that does not have the `present` one.
pub(super) fn with_word_replaced(text: &str, present: &Path, new: &Path) -> Option<String> {
    let mut edited = text.to_owned();
    if present != new {
        edited.replace_range(find_file(text, present)?, &quoted(&new.to_string_lossy()));
    }
    starts_with_file(&edited, new).then_some(edited)
}

pub(super) fn starts_with_file(text: &str, file: &Path) -> bool {
    find_file(text, file).is_some()
}

/// The self-contained script is the node's current one with another file, so that it keeps the operator's corrections.
fn self_contained(
    assignment: &Assignment,
    launch: &Launch,
    mut text: String,
    file: PathBuf,
) -> Result<String, HostError> {
    let mut files = [file]
        .into_iter()
        .chain([KRAFT_FILE, KRAFT_3_FILE, MIGRATION_FILE].map(|name| assignment.files_dir().join(name)));
    let Some(argument) = files.find_map(|file| find_file(&text, &file)) else {
        return refuse(NAMES_NO_FILE);
    };
    text.replace_range(argument, &quoted(&assignment.file(SELF_CONTAINED_FILE)));
    // The old scripts have named their files through their own directory, which the operator may now remove.
    let home =
        launch.libraries_dir.as_ref().and_then(|dir| Some(dir.to_str()?.strip_suffix("bin/../libs")?.to_owned()));
    if let Some(home) = home.filter(|home| !Path::new(home).join("bin").is_symlink()) {
        let relative = Path::new(&home).strip_prefix(&launch.working_dir).map(|path| path.join(""));
        let relative =
            relative.iter().flat_map(|path| [":", "=", "./"].map(|before| format!("{before}{}", path.display())));
        for prefix in relative.collect::<Vec<_>>().into_iter().chain([home]) {
            text = text.replace(&format!("{prefix}bin/../"), &prefix);
        }
    }
    Ok(text)
}

/// Whether the script of `next` is that of `former` with another file, so that it keeps the operator's corrections.
pub(super) fn is_derived(assignment: &Assignment, former: Setup, next: Setup) -> bool {
    let runs_3_9 = |setup| (Setup::Upgraded..=Setup::Apache3).contains(&setup);
    let has_3_9 = [Setup::NewProtocol, Setup::Apache3].iter().any(|setup| assignment.setups.contains(setup));
    next == Setup::SelfContained || (has_3_9 && runs_3_9(former) && runs_3_9(next))
}

/// Writes the script of a setup. `current` has the text of the script from which it [is derived](is_derived), and that script's file.
pub(super) fn write(
    assignment: &Assignment,
    launch: &Launch,
    setup: Setup,
    current: Option<(String, PathBuf)>,
) -> Result<(), HostError> {
    let file = assignment.files_dir().join(file_name(setup));
    let text = match current {
        Some((text, present)) if setup == Setup::SelfContained => self_contained(assignment, launch, text, present)?,
        Some((text, present)) => {
            with_word_replaced(&text, &present, &file).map_or_else(|| refuse(NAMES_NO_FILE), Ok)?
        }
        None => text(assignment, launch, setup),
    };
    let path = path(assignment, setup).expect("it is not the original setup");
    write_text(assignment, launch, &path, &text, setup == Setup::Apache4)
}

pub(super) fn write_text(
    assignment: &Assignment,
    launch: &Launch,
    path: &Path,
    text: &str,
    needs_log_levels: bool,
) -> Result<(), HostError> {
    if needs_log_levels && !launch.log_levels.is_empty() {
        let path = assignment.node_dir().join(LOG_LEVELS_FILE);
        replace_file(&path, log_levels::for_apache_4(&launch.log_levels), Access::Everyone)?;
    }
    replace_file(path, text, Access::User(launch.uid))
}

#[cfg(test)]
pub(crate) mod tests {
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
        assert_eq!(["7.9.1-ccs", "7.9.1-ce.jar"].map(parse_apache_version), [Some((3, 9)); 2]);
        assert_eq!(parse_apache_version("USAGE: kafka-server-start.sh"), None);
    }

    pub(crate) fn broker() -> Assignment {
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
            upgrade_settings: BTreeMap::new(),
            secret_file: None,
            route: plan.route,
            rolling: None,
            accepts_loss: false,
            plan_id: plan.id,
            cluster_id: plan.cluster_id,
            zookeeper: plan.zookeeper,
        }
    }

    #[test]
    fn the_self_contained_script_keeps_corrections_and_avoids_the_old_scripts_directory() {
        let (libraries_dir, working_dir) = (Some("/opt/k/bin/../libs".into()), "/opt/k".into());
        let launch = Launch { libraries_dir, working_dir, ..Launch::default() };
        let current = "export A='-Da=file:/opt/k/bin/../config/a -Db=bin/../config/b -Dc=/usr/bin/../c'\nexec kedge server \"/my file\" --x\n";
        let text = self_contained(&broker(), &launch, current.to_owned(), "/my file".into()).unwrap();
        let file = broker().file(SELF_CONTAINED_FILE);
        assert_eq!(
            text,
            format!(
                "export A='-Da=file:/opt/k/config/a -Db=config/b -Dc=/usr/bin/../c'\nexec kedge server {file} --x\n"
            )
        );
        assert!(!starts_with_file(&text, Path::new(SELF_CONTAINED_FILE)));
        assert!(self_contained(&broker(), &launch, current.to_owned(), "/my".into()).is_err());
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
