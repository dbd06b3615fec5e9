//! Asks an installation of Apache Kafka about itself, with the Java and the JVM options that the node will have.

use std::{path::Path, process::Command, time::Duration};

use kedge_client::tool::ToolError;
use kedge_config::jvm_monitoring::has_monitoring;
use kedge_metadata_state::metadata_version::{KRAFT_VERSION_FEATURE, METADATA_VERSION_FEATURE};
use kedge_plan::steps::Setup;

use super::plugins;
use crate::{
    child,
    host::script,
    protocol::{Job, TaskOutput},
};

const JVM_TIMEOUT: Duration = Duration::from_secs(180);

/// Whether a JVM option claims a port, a file or memory that the running broker has.
fn is_taken(option: &str) -> bool {
    let starts = ["-javaagent", "-agentlib", "-Dcom.sun.management", "-Xms", "-Xlog", "-XX:+AlwaysPreTouch"];
    starts.iter().any(|start| option.starts_with(start))
}

/// The options that a later Java may reject. Unlike system properties, they contain no password.
pub(super) fn tuning_options(job: &Job) -> Vec<String> {
    let variable = |name: &str| job.launch.environment.get(name);
    let of_kafka = ["KAFKA_HEAP_OPTS", "KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_OPTS"].into_iter().filter_map(variable);
    // A pod saves these only for their monitoring options, but Apache Kafka 4 then gets their other options too.
    let of_java = ["JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS"].into_iter().filter_map(variable);
    let values = of_kafka.chain(of_java.filter(|value| has_monitoring(value)));
    let options = values.flat_map(|value| value.split_whitespace());
    options.filter(|option| option.starts_with("-X") && !is_taken(option)).map(str::to_owned).collect()
}

fn run_script(job: &Job, setup: Setup, home: &Path, name: &str, argument: &str) -> Result<String, ToolError> {
    match try_script(job, setup, home, name, &[argument])? {
        (true, text) => Ok(text),
        (false, text) => {
            Err(ToolError(format!("{name} in {} has failed with the service's environment:\n{text}", home.display())))
        }
    }
}

/// Whether a script succeeds, and its output.
pub(super) fn try_script(
    job: &Job,
    setup: Setup,
    home: &Path,
    name: &str,
    arguments: &[&str],
) -> Result<(bool, String), ToolError> {
    let mut variables = script::environment(&job.assignment, &job.launch, setup);
    // The running broker has the ports of JMX and of the agents, the log files, and most of the memory.
    for name in ["JMX_PORT", "KAFKA_JMX_OPTS", "KAFKA_DEBUG", "KAFKA_LOG4J_OPTS", "KAFKA_GC_LOG_OPTS"] {
        variables.remove(name);
    }
    for (_, options) in variables.iter_mut().filter(|(name, _)| name.ends_with("_OPTS") || name.ends_with("_OPTIONS")) {
        *options = options.split_whitespace().filter(|word| !is_taken(word)).collect::<Vec<_>>().join(" ");
    }
    let logs = tempfile::tempdir()?;
    let mut command = Command::new(script::apache_script(home, name));
    command.args(arguments).env_clear().envs(variables).env("LOG_DIR", logs.path());
    let output = child::run(&mut command, Vec::new(), JVM_TIMEOUT).map_err(ToolError::new)?;
    // The JVM repeats the options from its environment, which may contain passwords.
    let text = output.text().lines().filter(|line| !line.contains("Picked up ")).collect::<Vec<_>>().join("\n");
    Ok((output.code == Some(0), text))
}

/// Starts the JVM of Apache Kafka 4. Returns its version.
pub(super) fn check_kafka_4(job: &Job) -> Result<String, ToolError> {
    let home = &job.assignment.host.kafka_4_home;
    let advice = "Check kafka4.home and kafka4.java.home in the inventory. They must be Apache Kafka 4 and Java 17 or later, and its \
        scripts must not set JMX_PORT or an agent themselves.";
    let output = run_script(job, Setup::Apache4, home, "kafka-server-start", "--version")
        .map_err(|error| ToolError(format!("{error}\n{advice}")))?;
    match script::parse_apache_version(&output) {
        Some((major @ 4.., minor)) => Ok(format!("{major}.{minor}")),
        Some((major, minor)) => Err(ToolError(format!("{} is Apache Kafka {major}.{minor}. {advice}", home.display()))),
        None => Err(ToolError(format!("{} does not print its version. {advice}", home.display()))),
    }
}

/// Also checks that it can load the plugins of this properties file.
pub(super) fn check_kafka_4_for(job: &Job, file: &Path, output: &mut TaskOutput) -> Result<(), ToolError> {
    let (home, version) = (&job.assignment.host.kafka_4_home, check_kafka_4(job)?);
    plugins::check(job, Setup::Apache4, home, file)?;
    output.service.notes.push(format!("{} is Apache Kafka {version}, and its JVM starts.", home.display()));
    output.kafka_4_release = Some(version);
    Ok(())
}

/// Checks the installation that a broker keeps during the migration.
pub(super) fn check_present_installation(job: &Job) -> Result<(), ToolError> {
    // The plan may know only a lower bound of the broker's release.
    let is_right = |found: (u8, u8)| found.0 == 3 && Some(found) >= job.assignment.node.apache_release;
    check_installation(&job.assignment.host.kafka_home, is_right).map_err(|problem| {
        ToolError(format!("{problem}. Check kafka.home in the inventory. It must be the version that the broker runs."))
    })
}

/// Checks that the service can start an installation, and that it has the right version.
pub(super) fn check_installation(home: &Path, is_right: impl Fn((u8, u8)) -> bool) -> Result<(), ToolError> {
    let start_script = script::apache_script(home, "kafka-server-start");
    Err(ToolError(match script::installed_version(home) {
        _ if rustix::fs::access(&start_script, rustix::fs::Access::EXEC_OK).is_err() => {
            format!("The service cannot run {}", start_script.display())
        }
        Some(found) if is_right(found) => return Ok(()),
        Some((major, minor)) => format!("{} is Apache Kafka {major}.{minor}", home.display()),
        None => format!("{} has no JAR file of a broker", home.display()),
    }))
}

/// `kafka-storage info` reads a file as the broker does, and changes nothing.
pub(super) fn read_config(job: &Job, setup: Setup, home: &Path, file: &Path) -> Result<(), ToolError> {
    let (is_success, text) =
        try_script(job, setup, home, "kafka-storage", &["info", "--config", &file.to_string_lossy()])?;
    // It also fails for a log directory that is missing or empty.
    match is_success || text.lines().any(|line| line.starts_with("Found problem")) {
        true => Ok(()),
        false => Err(ToolError(reason(&text))),
    }
}

/// The exception in a tool's output, without the rejected value. A misplaced backslash can join a password to any value.
pub(super) fn reason(output: &str) -> String {
    let exception = output.lines().find_map(|line| line.strip_prefix("Exception in thread \"main\" "));
    let rejected = output
        .split_once("Invalid value ")
        .and_then(|(_, rest)| rest.lines().next()?.split_once(" for configuration "));
    match rejected {
        Some((value, why)) => why.replace(&format!(" {value} "), " "),
        None => exception.unwrap_or(output).trim().to_owned(),
    }
}

/// The quorum stays static, as the nodes' files describe it.
pub(super) fn feature_levels(job: &Job) -> Result<Vec<String>, ToolError> {
    let output =
        run_script(job, Setup::Apache4, &job.assignment.host.kafka_4_home, "kafka-storage", "version-mapping")?;
    parse_feature_levels(&output)
}

pub(crate) fn parse_feature_levels(output: &str) -> Result<Vec<String>, ToolError> {
    let levels = output.lines().filter_map(|line| {
        let (name, level) = line.split(' ').next()?.split_once('=')?;
        (name != KRAFT_VERSION_FEATURE && level.parse::<i16>().ok()? > 0).then(|| format!("{name}={level}"))
    });
    let levels: Vec<String> = levels.collect();
    match levels.iter().any(|level| level.starts_with(METADATA_VERSION_FEATURE)) {
        true => Ok(levels),
        false => Err(ToolError(format!("kafka-storage version-mapping has not printed the feature levels:\n{output}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rejected_value_is_not_repeated() {
        let output = "Exception in thread \"main\" org.apache.kafka.common.config.ConfigException: Invalid value 1password=hunter2 \
            for configuration num.partitions: Not a number of type INT\n\tat org.apache.kafka.common.config.ConfigDef.parseType";
        assert_eq!(
            reason("Invalid value Ap=hunter2 for configuration a: Class Ap=hunter2 could not be found."),
            "a: Class could not be found."
        );
        assert_eq!(reason(output), "num.partitions: Not a number of type INT");
        assert_eq!(
            reason("Exception in thread \"main\" java.lang.NoClassDefFoundError: a/B\n\tat c"),
            "java.lang.NoClassDefFoundError: a/B"
        );
    }
}
