//! Parses the command line of a broker or a controller, and moves its JVM options into the variables of the new start script.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use kedge_config::java_agents::{JOLOKIA_POLICY_VARIABLE, all_jvm_options};

use super::{jolokia_policy, jvm_options};

pub(super) const LOG_FILES_DIR_VARIABLE: &str = "KEDGE_LOG_FILES_DIR";
const MAIN_CLASSES: [&str; 2] = ["kafka.Kafka", "io.confluent.support.metrics.SupportedKafka"];
/// The options of `kedge server` whose value may be the next argument, besides `--override` and `--log-files-dir`.
const OPTIONS_WITH_VALUE: [&str; 5] = ["--log-file", "--log-files-max-mb", "--log-format", "--log-level", "-name"];
const CLASS_PATH_OPTIONS: [&str; 3] = ["-cp", "-classpath", "--class-path"];

/// The command line of a broker or a controller.
#[derive(Default)]
pub(crate) struct CommandLine {
    pub is_java: bool,
    pub file: Option<PathBuf>,
    pub overrides: BTreeMap<String, String>,
    program: PathBuf,
    /// Those between the program and the main class, except for the class path.
    pub jvm_options: Vec<String>,
    pub class_path: Option<String>,
    /// Where Apache Kafka writes `server.log`, `kafka-authorizer.log` and its other log files.
    log_files_dir: Option<String>,
    pub reads_environment: bool,
}

impl CommandLine {
    /// How many words precede the program. A copy of Kedge on a pod's volume is started by its own loader.
    pub(crate) fn loader_words(words: &[String]) -> usize {
        if words.get(1).is_some_and(|word| word == "--library-path") { words.len().min(3) } else { 0 }
    }

    pub(crate) fn reads_only_environment(&self) -> bool {
        self.reads_environment && self.file.is_none() && self.overrides.is_empty()
    }

    /// None for any other program. Apache Kafka's start scripts have the main class among their arguments too.
    pub(crate) fn parse(words: &[String]) -> Option<CommandLine> {
        let words = &words[CommandLine::loader_words(words)..];
        let program = PathBuf::from(words.first()?);
        let is_java = program.file_name()? == "java";
        let first_argument = match words.get(1)?.as_str() {
            _ if is_java => words.iter().position(|word| MAIN_CLASSES.contains(&word.as_str()))? + 1,
            "server" if !words.iter().any(|word| word.starts_with("--check-config")) => 2,
            "start-node" => 3,
            _ => return None,
        };
        let mut line = CommandLine { is_java, program, ..CommandLine::default() };
        let mut options = words.iter().take(first_argument - 1).skip(1).filter(|_| is_java).cloned();
        while let Some(option) = options.next() {
            match option.strip_prefix("-Dkafka.logs.dir=") {
                Some(dir) => line.log_files_dir = Some(dir.to_owned()),
                None if CLASS_PATH_OPTIONS.contains(&option.as_str()) => line.class_path = options.next(),
                None => line.jvm_options.push(option),
            }
        }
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

    /// Adds to a process's variables what only its command line has. Returns the names of the JVM options that are left out.
    pub(super) fn add_to(&self, environment: &mut BTreeMap<String, String>, working_dir: &Path) -> Vec<String> {
        if let Some(dir) = &self.log_files_dir {
            // Both programs continue these files, because log shippers and audit pipelines read them.
            environment.entry(LOG_FILES_DIR_VARIABLE.to_owned()).or_insert_with(|| dir.clone());
        }
        if !self.is_java {
            return Vec::new();
        }
        if let Some(home) =
            self.program.to_str().filter(|it| it.starts_with('/')).and_then(|it| it.strip_suffix("/bin/java"))
        {
            environment.insert("JAVA_HOME".to_owned(), home.to_owned());
        }
        environment.extend(self.class_path.clone().map(|path| ("CLASSPATH".to_owned(), path)));
        let dropped = jvm_options::carry_over(&self.jvm_options, environment);
        self.add_jolokia_policy(environment, working_dir);
        dropped
    }

    /// Tells Kedge of an access policy that this JVM's Jolokia agent applies.
    fn add_jolokia_policy(&self, environment: &mut BTreeMap<String, String>, working_dir: &Path) {
        let in_variables = all_jvm_options(|name| environment.get(name).cloned());
        let options: Vec<&str> =
            self.jvm_options.iter().map(String::as_str).chain(in_variables.split_whitespace()).collect();
        let class_path = self.class_path.as_ref().or(environment.get("CLASSPATH"));
        if let Some(entry) = jolokia_policy::find(&options, class_path.map(String::as_str), working_dir) {
            environment.insert(JOLOKIA_POLICY_VARIABLE.to_owned(), entry.display().to_string());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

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
        assert!(parse("kedge server --check-config s.properties").is_none());
    }

    #[test]
    fn the_java_and_the_class_path_of_a_direct_command_are_kept() {
        let line = parse("/opt/jdk/bin/java -cp /k/libs/*:/plugins/* -Xmx6g kafka.Kafka s.properties").unwrap();
        let mut environment = BTreeMap::new();
        assert!(line.add_to(&mut environment, Path::new("/")).is_empty());
        assert_eq!(
            format!("{environment:?}"),
            r#"{"CLASSPATH": "/k/libs/*:/plugins/*", "JAVA_HOME": "/opt/jdk", "KAFKA_HEAP_OPTS": "-Xmx6g"}"#
        );
    }
}
