//! Reads from `/proc` what a service really runs.

use std::{
    collections::BTreeMap,
    fs,
    io::ErrorKind,
    path::{Path, PathBuf},
};

use kedge_config::{
    java_agents::{JOLOKIA_POLICY_VARIABLE, JVM_VARIABLES, all_jvm_options},
    jvm_monitoring::has_monitoring,
};
use kedge_plan::state::ProcessId;
use rustix::io::Errno;

use super::{HostError, jolokia_policy, refuse, script::has_broker_jar};
use crate::protocol::Launch;

const MAIN_CLASSES: [&str; 2] = ["kafka.Kafka", "io.confluent.support.metrics.SupportedKafka"];
/// The options of `kedge server` whose value may be the next argument, besides `--override` and `--log-files-dir`.
const OPTIONS_WITH_VALUE: [&str; 5] = ["--log-file", "--log-files-max-mb", "--log-format", "--log-level", "-name"];
/// Kedge reads these system properties from `KAFKA_OPTS` alone, wherever the JVM had them from.
const LOGIN_OPTIONS: [&str; 2] = ["-Djava.security.", "-Dzookeeper."];
const CLASS_PATH_OPTIONS: [&str; 3] = ["-cp", "-classpath", "--class-path"];
/// The position of the start time in `/proc/PID/stat`, counted from the state.
const START_TIME_FIELD: usize = 19;

/// The command line of a broker or a controller.
#[derive(Default)]
pub(super) struct CommandLine {
    pub is_java: bool,
    pub file: Option<PathBuf>,
    overrides: BTreeMap<String, String>,
    login_options: Vec<String>,
    /// What comes before the properties file.
    jvm_options: Vec<String>,
    class_path: Option<String>,
    /// Where Apache Kafka writes `server.log`, `kafka-authorizer.log` and its other log files.
    log_files_dir: Option<String>,
    reads_environment: bool,
}

impl CommandLine {
    /// None for any other program. Apache Kafka's start scripts have the main class among their arguments too.
    fn parse(words: &[String]) -> Option<CommandLine> {
        let program = Path::new(words.first()?).file_name()?.to_str()?;
        let is_java = program == "java";
        let first_argument = match words.get(1)?.as_str() {
            _ if is_java => words.iter().position(|word| MAIN_CLASSES.contains(&word.as_str()))? + 1,
            "server" => 2,
            "start-node" => 3,
            _ => return None,
        };
        let is_login_option = |word: &&String| LOGIN_OPTIONS.iter().any(|start| word.starts_with(start));
        let login_options = words.iter().filter(is_login_option).cloned().collect();
        let jvm_options: Vec<String> = words.iter().take(first_argument).cloned().collect();
        let class_path = jvm_options
            .windows(2)
            .rfind(|pair| CLASS_PATH_OPTIONS.contains(&pair[0].as_str()))
            .map(|pair| pair[1].clone());
        let log_files_dir = words.iter().rev().find_map(|it| it.strip_prefix("-Dkafka.logs.dir=")).map(str::to_owned);
        let mut line =
            CommandLine { is_java, login_options, jvm_options, class_path, log_files_dir, ..CommandLine::default() };
        let mut arguments = words.iter().skip(first_argument).map(String::as_str);
        while let Some(word) = arguments.next() {
            let setting = if word == "--override" { arguments.next() } else { word.strip_prefix("--override=") };
            match setting.map(|setting| setting.split_once('=').unwrap_or((setting, ""))) {
                Some((key, value)) => _ = line.overrides.insert(key.to_owned(), value.to_owned()),
                None if word == "--log-files-dir" => line.log_files_dir = arguments.next().map(str::to_owned),
                None if OPTIONS_WITH_VALUE.contains(&word) => _ = arguments.next(),
                None if word.starts_with('-') => line.reads_environment |= word == "--from-environment",
                None => _ = line.file.get_or_insert(word.into()),
            }
        }
        Some(line)
    }

    /// Adds the agents and the JMX port that no variable has. They go into `EXTRA_ARGS`, which only Kedge gets: an edited start script
    /// of Apache Kafka would add them a second time.
    fn add_monitoring_options(&self, environment: &mut BTreeMap<String, String>) {
        for option in self.jvm_options.iter().filter(|word| has_monitoring(word)) {
            let mut values = JVM_VARIABLES.iter().filter_map(|name| environment.get(*name));
            if !values.any(|value| value.contains(option)) {
                environment.entry("EXTRA_ARGS".to_owned()).or_default().extend([" ", option]);
            }
        }
    }

    /// Tells Kedge of an access policy that this JVM's Jolokia agent applies.
    fn add_jolokia_policy(&self, environment: &mut BTreeMap<String, String>, working_dir: &Path) {
        if !self.is_java {
            return;
        }
        let in_variables = all_jvm_options(|name| environment.get(name).cloned());
        let options: Vec<&str> =
            self.jvm_options.iter().map(String::as_str).chain(in_variables.split_whitespace()).collect();
        let class_path = self.class_path.as_ref().or(environment.get("CLASSPATH"));
        if let Some(entry) = jolokia_policy::find(&options, class_path.map(String::as_str), working_dir) {
            environment.insert(JOLOKIA_POLICY_VARIABLE.to_owned(), entry.display().to_string());
        }
    }
}

pub(super) struct NodeProcess {
    pub id: ProcessId,
    pub command_line: CommandLine,
}

/// None if the process has ended.
fn read(pid: u32, name: &str) -> Result<Option<String>, HostError> {
    let path = PathBuf::from(format!("/proc/{pid}/{name}"));
    match fs::read(&path) {
        Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into_owned())),
        Err(error) if error.kind() == ErrorKind::NotFound || Errno::from_io_error(&error) == Some(Errno::SRCH) => {
            Ok(None)
        }
        Err(error) => Err(HostError::File(path, error)),
    }
}

pub(super) fn all() -> Result<Vec<u32>, HostError> {
    let root = Path::new("/proc");
    let entries: Vec<fs::DirEntry> = fs::read_dir(root).and_then(Iterator::collect).map_err(HostError::at(root))?;
    Ok(entries.iter().filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect())
}

pub(super) fn in_control_group(group: &str) -> Result<Vec<u32>, HostError> {
    let mut pids = Vec::new();
    if group.is_empty() {
        return Ok(pids);
    }
    for pid in all()? {
        let is_in_group =
            |line: &str| line.splitn(3, ':').nth(2).is_some_and(|path| Path::new(path).starts_with(group));
        if read(pid, "cgroup")?.is_some_and(|groups| groups.lines().any(is_in_group)) {
            pids.push(pid);
        }
    }
    Ok(pids)
}

impl NodeProcess {
    /// The oldest, because a child process has its parent's command line for a moment.
    pub(super) fn find(pids: &[u32]) -> Result<Option<NodeProcess>, HostError> {
        let mut found: Vec<NodeProcess> = Vec::new();
        for &pid in pids {
            let Some((words, stat)) = read(pid, "cmdline")?.zip(read(pid, "stat")?) else { continue };
            let words: Vec<String> = words.split_terminator('\0').map(str::to_owned).collect();
            let start_ticks = stat
                .rsplit(')')
                .next()
                .and_then(|fields| fields.split_whitespace().nth(START_TIME_FIELD)?.parse().ok());
            let parts = CommandLine::parse(&words).zip(start_ticks);
            found.extend(
                parts.map(|(command_line, start_ticks)| NodeProcess {
                    id: ProcessId { pid, start_ticks },
                    command_line,
                }),
            );
        }
        if found.iter().any(|process| process.command_line.file != found[0].command_line.file) {
            return refuse("its service runs several nodes, which would stop together");
        }
        Ok(found.into_iter().min_by_key(|process| process.id.start_ticks))
    }

    pub(super) fn launch(&self) -> Result<Launch, HostError> {
        let pid = self.id.pid;
        let line = &self.command_line;
        let Some(file) = line.file.as_ref().filter(|_| !line.reads_environment) else {
            return refuse("its process takes its settings from variables, and not only from a properties file");
        };
        let gone = || HostError::Refused("its process has just ended".to_owned());
        let facts = read(pid, "status")?.ok_or_else(gone)? + &read(pid, "limits")?.ok_or_else(gone)?;
        let numbers = |label: &str| -> Vec<u32> {
            let values = facts.lines().find_map(|line| line.strip_prefix(label)).unwrap_or_default();
            values.split_whitespace().filter_map(|word| word.parse().ok()).collect()
        };
        // That is the effective ID, and the hard limit.
        let second = |label: &str| numbers(label).get(1).copied().ok_or_else(gone);
        let variables = read(pid, "environ")?.ok_or_else(gone)?;
        let variables = variables.split('\0').filter_map(|entry| entry.split_once('='));
        let mut environment: BTreeMap<String, String> =
            variables.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        if let Some(dir) = &line.log_files_dir {
            // Kedge continues these files, because log shippers and audit pipelines read them.
            environment.entry("KEDGE_LOG_FILES_DIR".to_owned()).or_insert_with(|| dir.clone());
        }
        for option in &line.login_options {
            let options = environment.entry("KAFKA_OPTS".to_owned()).or_default();
            if !options.contains(option) {
                // On Apache Kafka's command line, KAFKA_OPTS comes last and wins.
                *options = format!("{option} {options}");
            }
        }
        line.add_monitoring_options(&mut environment);
        let link = PathBuf::from(format!("/proc/{pid}/cwd"));
        let working_dir = PathBuf::from(fs::read_link(&link).map_err(HostError::at(&link))?.to_string_lossy().as_ref());
        line.add_jolokia_policy(&mut environment, &working_dir);
        let class_path = line.class_path.as_ref().or(environment.get("CLASSPATH")).filter(|_| line.is_java);
        let libraries_dir = class_path
            .into_iter()
            .flat_map(std::env::split_paths)
            .filter_map(|entry| Some(working_dir.join(entry.parent()?)))
            .find(|dir| has_broker_jar(dir));
        Ok(Launch {
            uid: second("Uid:")?,
            gid: second("Gid:")?,
            groups: numbers("Groups:"),
            open_files_max: second("Max open files")?.into(),
            properties_file: Some(working_dir.join(file)),
            working_dir,
            environment,
            overrides: line.overrides.clone(),
            libraries_dir,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Option<CommandLine> {
        CommandLine::parse(&line.split(' ').map(str::to_owned).collect::<Vec<_>>())
    }

    #[test]
    fn the_file_and_the_overrides_are_found_in_both_programs() {
        for line in [
            "/usr/bin/java -Xmx1G -cp a:b kafka.Kafka s.properties --override a=1 --override=b=x=y",
            "/opt/kedge/bin/kedge server --log-level debug --override a=1 s.properties --override=b=x=y",
            "kedge start-node /opt/kedge -name kafkaServer s.properties --override a=1 --override b=x=y",
        ] {
            let parsed = parse(line).unwrap();
            assert_eq!(parsed.file, Some("s.properties".into()), "{line}");
            assert_eq!(format!("{:?}", parsed.overrides), r#"{"a": "1", "b": "x=y"}"#);
        }
    }

    #[test]
    fn the_directory_of_the_log_files_is_found_in_both_programs() {
        for line in ["java -Dkafka.logs.dir=/a -Dkafka.logs.dir=/b kafka.Kafka s", "kedge server --log-files-dir /b s"]
        {
            assert_eq!(parse(line).unwrap().log_files_dir.as_deref(), Some("/b"), "{line}");
        }
    }

    #[test]
    fn a_jolokia_policy_on_the_last_class_path_is_named_to_kedge() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("jolokia-access.xml"), "").unwrap();
        let path = dir.path().display().to_string();
        let line = parse(&format!("java -javaagent:/jolokia.jar -cp a --class-path b:{path} kafka.Kafka s")).unwrap();
        let mut environment = BTreeMap::new();
        line.add_jolokia_policy(&mut environment, Path::new("/none"));
        assert_eq!(environment, [(JOLOKIA_POLICY_VARIABLE.to_owned(), path)].into());
    }

    #[test]
    fn a_start_script_and_zookeeper_are_not_nodes() {
        assert!(parse("/bin/bash kafka-run-class.sh kafka.Kafka s.properties").is_none());
        assert!(parse("java org.apache.zookeeper.server.quorum.QuorumPeerMain zoo.cfg").is_none());
    }

    #[test]
    fn monitoring_options_that_only_the_command_line_has_are_kept() {
        let own = "-javaagent:/b.jar=7071:/r.yml -Dcom.sun.management.jmxremote.port=9999";
        let line = parse(&format!("java -Xmx1G -javaagent:/a.jar {own} kafka.Kafka s.properties")).unwrap();
        let mut environment = [("KAFKA_JMX_OPTS".to_owned(), "-javaagent:/a.jar".to_owned())].into();
        line.add_monitoring_options(&mut environment);
        assert_eq!(environment["EXTRA_ARGS"].trim(), own);
    }
}
