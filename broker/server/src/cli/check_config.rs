//! `kedge server --check-config`: what becomes of every line of a file, and what is in force in the end.

use std::{collections::BTreeSet, fmt::Write as _, io::Write, path::Path, process::ExitCode};

use kedge_api::settings;
use kedge_config::{
    ConfigError, JudgedLine, KafkaConfig, Properties, SecurityProtocol, Verdict, judge_lines,
    jvm_monitoring::{self, Loss},
};
use kedge_log::{OsFileSystem, check_reserve};
use kedge_node::security::{renewal, settings_check::check_settings};
use kedge_security::tls::ServerTls;
use kedge_tools::ToolError;

use super::{
    canonical_host_name,
    server_args::{in_file_or_override, read_node_properties},
};

/// How much is shown of what is in force.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Detail {
    /// Show the node's ID, listeners and directories, and the values that differ from Kafka's defaults.
    Changed,
    /// Show every key that is honoured.
    Full,
}

/// Prints the report. Exit code 1 if a node would not start with this configuration, with the reason on standard error.
pub(super) fn run(
    file: Option<&Path>,
    from_environment: bool,
    overrides: &[(String, String)],
    detail: Detail,
    out: &mut impl Write,
) -> ExitCode {
    let (text, problem) = match checked(file, from_environment, overrides, detail) {
        Ok((text, problem)) => {
            let named = |problem| match file {
                Some(file) => in_file_or_override(file, overrides)(problem),
                None => ToolError::new(problem),
            };
            (text, problem.map(named))
        }
        Err(error) => (String::new(), Some(error)),
    };
    let written = out.write_all(text.as_bytes()).and_then(|()| out.flush());
    if let Some(problem) = &problem {
        eprintln!("{problem}");
    }
    if problem.is_none() && written.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn checked(
    file: Option<&Path>,
    from_environment: bool,
    overrides: &[(String, String)],
    detail: Detail,
) -> Result<(String, Option<ConfigError>), ToolError> {
    let (properties, title) = match file {
        Some(file) => (read_node_properties(file)?, file.display().to_string()),
        None if from_environment => (Properties::default(), "from the environment".to_owned()),
        None => (
            KafkaConfig::built_in_properties(),
            "built-in configuration: one combined broker and controller".to_owned(),
        ),
    };
    let (text, problem) = report(&properties, overrides, &title, canonical_host_name, detail);
    // These warnings would distract from the reason why a node does not start.
    if problem.is_none() {
        for loss in lost_monitoring(&properties, overrides, |name| std::env::var(name).ok()) {
            eprintln!("WARN: {loss}");
        }
    }
    Ok((text, problem))
}

fn lost_monitoring(
    properties: &Properties,
    overrides: &[(String, String)],
    variable: impl Fn(&str) -> Option<String>,
) -> BTreeSet<Loss> {
    let overridden = |key: &str| overrides.iter().rfind(|(name, _)| name == key).map(|(_, value)| value.as_str());
    let mut losses = jvm_monitoring::in_settings(|key| overridden(key).or(properties.get(key)));
    losses.extend(jvm_monitoring::in_environment(variable));
    losses
}

/// The report, and why a node would not start.
fn report(
    properties: &Properties,
    overrides: &[(String, String)],
    title: &str,
    host_name: impl FnOnce() -> String,
    detail: Detail,
) -> (String, Option<ConfigError>) {
    let mut text = format!("{title}\n");
    if let Some(trouble) = properties.apaches_trouble() {
        writeln!(text, "WARN: {trouble}").expect("a String takes every write");
    }
    let mut lines = judge_lines(properties, overrides);
    let loaded = KafkaConfig::from_properties(properties, overrides);
    let loaded = loaded.and_then(|(config, warnings)| {
        check_settings(&config)?;
        Ok(([certificate_problems(&config)?, space_problems(&config)].concat(), config, warnings))
    });
    if let Err(error) = &loaded {
        for line in lines.iter_mut().filter(|line| line.key == error.key && line.verdict == Verdict::Honoured) {
            (line.verdict, line.likely_mistake) = (Verdict::Refused(error.problem.clone()), None);
        }
    }
    let width = lines.iter().map(|line| entry(line).len()).filter(|width| *width <= WIDEST).max().unwrap_or(0);
    let place_width = if overrides.is_empty() { 4 } else { "--override".len() };
    for line in &lines {
        let place = line.line.map_or_else(|| "--override".to_owned(), |line| line.to_string());
        let verdict = &line.verdict;
        let likely_mistake =
            line.likely_mistake.as_ref().map(|likely_mistake| format!("; WARN: {likely_mistake}")).unwrap_or_default();
        writeln!(text, "{place:>place_width$}  {:<width$}  {verdict}{likely_mistake}", entry(line))
            .expect("a String takes every write");
    }
    let todays: BTreeSet<&str> = lines
        .iter()
        .filter_map(|line| match &line.verdict {
            Verdict::Translated { to } => Some(to.as_str()),
            _ => None,
        })
        .collect();
    if !todays.is_empty() {
        text.push_str(
            "\nApache Kafka 3.x silently ignores the old spellings, and listens on port 9092 if listeners is not set.\n\
             Before you use this file with Apache Kafka, replace them with:\n",
        );
        todays.iter().for_each(|line| text.extend([line, "\n"]));
    }
    match loaded {
        Ok((problems, mut config, _)) => {
            for problem in problems {
                write!(text, "\nWARN: {problem}\n").expect("a String takes every write");
            }
            config.advertise_host(host_name);
            text.push_str("\nIn force");
            if detail == Detail::Changed {
                text.push_str(" (other keys have Kafka 3.9's defaults; --check-config=full lists them)");
            }
            text.push_str(":\n");
            let mut in_force = config.in_force(detail == Detail::Full);
            if detail == Detail::Full {
                in_force.extend(settings::with_own_defaults(&config));
            }
            for (key, value) in in_force {
                writeln!(text, "{key}={value}").expect("a String takes every write");
            }
            (text, None)
        }
        Err(problem) => {
            text.push_str("\nA node does not start with this configuration.\n");
            (text, Some(problem))
        }
    }
}

/// These are only warnings, because a broker has to start for its retention to free any space.
fn space_problems(config: &KafkaConfig) -> Vec<String> {
    let reserve_bytes = u64::try_from(config.kedge_log_dir_reserve_bytes).ok();
    let full = config.log_dirs.iter().filter_map(|dir| check_reserve(&OsFileSystem, dir, reserve_bytes).err());
    full.map(|problem| problem.to_string()).collect()
}

/// The warnings that a start logs about the listeners' certificates.
fn certificate_problems(config: &KafkaConfig) -> Result<Vec<String>, ConfigError> {
    let mut problems = Vec::new();
    for listener in &config.listeners {
        let is_sasl = match listener.security_protocol {
            SecurityProtocol::Ssl => false,
            SecurityProtocol::SaslSsl => true,
            SecurityProtocol::Plaintext | SecurityProtocol::SaslPlaintext => continue,
        };
        let keys = config.listener_keys(&listener.name);
        let is_between_nodes = listener.name == config.inter_broker_listener_name;
        let tls = ServerTls::new(&keys, is_sasl, is_between_nodes)
            .map_err(|error| ConfigError::new(error.key, error.problem))?;
        problems.extend(renewal::certificate_problems(config, &listener.name, &tls));
    }
    Ok(problems)
}

/// Entries wider than this do not widen the column.
const WIDEST: usize = 60;

/// A name in UTF-8 that is read as ISO 8859-1 may hold control characters, which a terminal would obey.
fn entry(line: &JudgedLine) -> String {
    let shown = |c: char| if c.is_control() { c.escape_unicode().to_string() } else { c.to_string() };
    format!("{}={}", line.key, line.value).chars().map(shown).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The files of the tutorials, word for word.
    fn tutorial(name: &str, file: &str) -> String {
        let path = format!("{}/../../compat-tests/tutorials/{file}.properties", env!("CARGO_MANIFEST_DIR"));
        let text = std::fs::read_to_string(path).unwrap();
        let (text, problem) =
            report(&Properties::parse(&text).unwrap(), &[], name, || "kafka1.example.com".to_owned(), Detail::Changed);
        assert_eq!(problem, None);
        text
    }

    #[test]
    fn a_log_directory_below_the_reserve_gets_a_warning() {
        let dir = tempfile::tempdir().unwrap();
        let warns = |reserve_bytes: i64| {
            let text = format!(
                "zookeeper.connect=zk:2181\nlog.dirs={}\nkedge.log.dir.reserve.bytes={reserve_bytes}",
                dir.path().display()
            );
            let (text, problem) = report(&Properties::parse(&text).unwrap(), &[], "", String::new, Detail::Changed);
            assert_eq!(problem, None);
            text.contains("rejects producers below its reserve")
        };
        assert_eq!([0, 1, 1 << 60].map(warns), [false, false, true]);
    }

    #[test]
    fn tut0_four_keys_on_an_external_zookeeper() {
        insta::assert_snapshot!(tutorial("tut0", "tut0-broker"));
    }

    #[test]
    fn tut1_master_with_21_old_keys() {
        insta::assert_snapshot!(tutorial("tut1-master", "tut1-master"));
    }

    #[test]
    fn tut1_first_slave() {
        insta::assert_snapshot!(tutorial("tut1-slave1", "tut1-slave1"));
    }

    #[test]
    fn tut1_second_slave() {
        insta::assert_snapshot!(tutorial("tut1-slave2", "tut1-slave2"));
    }

    #[test]
    fn tut3_a_combined_kraft_node() {
        insta::assert_snapshot!(tutorial("tut3", "tut3-server"));
    }

    #[test]
    fn every_verdict() {
        let properties = Properties::parse(
            "broker.id=1\nlog.dirs=/data\nzookeeper.connect=zk:2181\nnum.partitions=1\nnum.partitions=2\nhost.name=h\nport=9091\n\
             brokerid=7\nlog.retention.hours=1\nlog.retention.ms=5\nnum.io.threads=4\nnum.network.threads=x\nlog.cleaner.threads=2\n\
             no.such.key=1\nauthorizer.class.name=\nssl.keystore.password=hunter2\nmy.secret=hunter2\n\
             zookeeper.set.acl=true\nlog.dir=/other\n",
        );
        let overrides = [("num.partitions".to_owned(), "3".to_owned())];
        let (text, problem) =
            report(&properties.unwrap(), &overrides, "every verdict", || "h".to_owned(), Detail::Changed);
        assert!(!text.contains("hunter2"));
        insta::assert_snapshot!(format!("{text}{}\n", problem.unwrap()));
    }

    #[test]
    fn the_full_list_has_what_no_line_says() {
        let (text, _) = report(&KafkaConfig::built_in_properties(), &[], "", || "h".to_owned(), Detail::Full);
        assert!(text.contains("\nnum.partitions=1\n") && text.contains("\nlog.roll.ms=604800000\n"), "{text}");
        assert!(!text.contains("log.roll.hours"), "{text}");
        assert!(text.contains("\nnum.recovery.threads.per.data.dir=8\n"), "{text}");
    }

    #[test]
    fn zookeeper_tls_settings_that_stop_a_node_are_refused() {
        let file = "zookeeper.connect=zk:2181\nzookeeper.ssl.client.enable=true\nzookeeper.ssl.crl.enable=true";
        let (_, problem) = report(&Properties::parse(file).unwrap(), &[], "", || "h".to_owned(), Detail::Changed);
        assert_eq!(problem.unwrap().key, "zookeeper.ssl.crl.enable");
    }

    #[test]
    fn credentials_that_only_a_jaas_file_could_have_are_missed() {
        let sasl = "listeners=SASL_PLAINTEXT://:1\nsecurity.inter.broker.protocol=SASL_PLAINTEXT";
        let by = |name| format!("{sasl}\nsasl.enabled.mechanisms={name}\nsasl.mechanism.inter.broker.protocol={name}");
        for lines in [by("SCRAM-SHA-512"), by("PLAIN"), "zookeeper.set.acl=true".to_owned()] {
            let properties = Properties::parse(&format!("zookeeper.connect=zk:2181\n{lines}")).unwrap();
            let (_, problem) = report(&properties, &[], "", || "h".to_owned(), Detail::Changed);
            assert!(problem.as_ref().is_some_and(|it| it.problem.contains("KAFKA_OPTS")), "{lines}: {problem:?}");
        }
    }

    #[test]
    fn settings_for_connections_to_other_nodes_are_checked() {
        let broker = "process.roles=broker\nnode.id=2\ncontroller.quorum.voters=1@c:1\ncontroller.listener.names=C\n\
            listeners=B://:2\ninter.broker.listener.name=B\nlistener.security.protocol.map=B:SASL_PLAINTEXT,C:SASL_SSL\n\
            sasl.enabled.mechanisms=PLAIN\nsasl.mechanism.inter.broker.protocol=PLAIN\nsasl.mechanism.controller.protocol=PLAIN";
        let login = "plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=a password=b;";
        let problem = |line: &str| {
            let text = format!("{broker}\nlistener.name.b.{login}\nlistener.name.c.{login}\n{line}");
            let properties = Properties::parse(&text).unwrap();
            report(&properties, &[], "", || "h".to_owned(), Detail::Changed).1
        };
        assert_eq!(problem(""), None);
        for (line, key) in [
            ("ssl.truststore.location=/no/such/file", "ssl.truststore.location"),
            ("listener.name.c.plain.sasl.login.callback.handler.class=com.example.Vault", "listener C"),
            ("sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256", "listener B"),
        ] {
            assert_eq!(problem(line).unwrap().key, key);
        }
    }

    #[test]
    fn lost_monitoring_is_found_in_the_file_the_overrides_and_the_environment() {
        let properties = Properties::parse("metric.reporters=a.Overridden\nkafka.metrics.reporters=a.Csv").unwrap();
        let overrides = [("metric.reporters".to_owned(), String::new())];
        let losses = lost_monitoring(&properties, &overrides, |name| (name == "JMX_PORT").then(|| "9999".to_owned()));
        let reporter = Loss::Reporter { key: "kafka.metrics.reporters", class: Some("a.Csv".to_owned()) };
        assert_eq!(losses, [Loss::RemoteJmx(9999), reporter].into());
    }
}
