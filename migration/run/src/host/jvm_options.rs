//! Decides what becomes of the JVM options that are on a broker's command line, and in none of its variables. Pure.
//!
//! A unit may call `java` itself, and a start script may have been edited. The new start script passes on only variables, so each such
//! option is either added to one, or named to the operator.

use std::collections::BTreeMap;

use kedge_config::{java_agents::JVM_VARIABLES, jvm_monitoring::has_monitoring, log4j};

/// Every version of Java accepts these.
const MEMORY_OPTIONS: [&str; 10] = [
    "-Xmx",
    "-Xms",
    "-Xmn",
    "-Xss",
    "-XX:MaxHeapSize=",
    "-XX:InitialRAMPercentage=",
    "-XX:MaxRAMPercentage=",
    "-XX:MaxDirectMemorySize=",
    "-XX:MetaspaceSize=",
    "-XX:MaxMetaspaceSize=",
];
/// What `kafka-run-class.sh` adds by default, in any version. The new installation's script has its own defaults.
const SCRIPT_DEFAULTS: [&str; 19] = [
    "-server",
    "-verbose:gc",
    "-XX:+DisableExplicitGC",
    "-XX:+ExplicitGCInvokesConcurrent",
    "-XX:+PrintGCDateStamps",
    "-XX:+PrintGCDetails",
    "-XX:+PrintGCTimeStamps",
    "-XX:+UseG1GC",
    "-XX:+UseGCLogFileRotation",
    "-XX:GCLogFileSize=100M",
    "-XX:InitiatingHeapOccupancyPercent=35",
    "-XX:MaxGCPauseMillis=20",
    "-XX:MaxInlineLevel=15",
    "-XX:NumberOfGCLogFiles=10",
    "-Djava.awt.headless=true",
    "-Dcom.sun.management.jmxremote",
    "-Dcom.sun.management.jmxremote=true",
    "-Dcom.sun.management.jmxremote.authenticate=false",
    "-Dcom.sun.management.jmxremote.ssl=false",
];
const DEFAULT_GC_LOG: &str = "/kafkaServer-gc.log";
/// The start script derives these from `JMX_PORT`.
const JMX_PORT_OPTIONS: [&str; 2] =
    ["-Dcom.sun.management.jmxremote.port=", "-Dcom.sun.management.jmxremote.rmi.port="];

/// The variable that takes an option. Only Kedge gets `EXTRA_ARGS`: an edited start script of Apache Kafka would add an agent twice.
fn variable_for(option: &str) -> Option<&'static str> {
    match option {
        // The scripts split their variables at blanks.
        _ if option.contains(char::is_whitespace) => None,
        _ if has_monitoring(option) => Some("EXTRA_ARGS"),
        _ if MEMORY_OPTIONS.iter().any(|start| option.starts_with(start)) => Some("KAFKA_HEAP_OPTS"),
        _ if option.starts_with("-Dlog4j.") => Some(log4j::VARIABLE),
        _ if option.starts_with("-D") => Some("KAFKA_OPTS"),
        _ => None,
    }
}

/// Adds the options to the variables. Returns the names of those that none can take, without their values, which may be secret.
pub(super) fn carry_over(options: &[String], environment: &mut BTreeMap<String, String>) -> Vec<String> {
    let before = environment.clone();
    let variables = || JVM_VARIABLES.into_iter().chain([log4j::VARIABLE, "KAFKA_GC_LOG_OPTS"]);
    let is_in_variable = |option: &str| {
        variables().filter_map(|name| before.get(name)).any(|value| value.split_whitespace().any(|word| word == option))
    };
    let is_default = |option: &str| {
        let is_of_jmx_port =
            before.contains_key("JMX_PORT") && JMX_PORT_OPTIONS.iter().any(|it| option.starts_with(it));
        SCRIPT_DEFAULTS.contains(&option) || option.contains(DEFAULT_GC_LOG) || is_of_jmx_port
    };
    let mut dropped = Vec::new();
    for option in options.iter().filter(|option| !is_in_variable(option) && !is_default(option)) {
        let name = option.split_once('=').map_or(option.as_str(), |(name, _)| name);
        let Some(variable) = variable_for(option) else {
            dropped.push(name.to_owned());
            continue;
        };
        // The last value of a system property counts, and that may be the one of a variable.
        let mut later = options.iter().rev().take_while(|other| *other != option);
        if !option.starts_with("-D") || !later.any(|other| other.split('=').next() == Some(name)) {
            let value = environment.entry(variable.to_owned()).or_default();
            *value = format!("{value} {option}").trim_start().to_owned();
        }
    }
    dropped
}

/// Whether the JVM reads further options from a file, which may have its heap size or its login.
pub(crate) fn names_file_of_options(option: &str) -> bool {
    option.starts_with('@') || option.starts_with("-XX:VMOptionsFile") || option.starts_with("-XX:Flags")
}

/// The agents and the JMX port that only Kedge gets, without their arguments.
pub(crate) fn only_for_kedge(environment: &BTreeMap<String, String>) -> impl Iterator<Item = &str> {
    let options = environment.get("EXTRA_ARGS").into_iter().flat_map(|value| value.split_whitespace());
    options.filter(|option| has_monitoring(option)).filter_map(|option| option.split('=').next())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The variables that are not empty, and the names that are dropped.
    fn carried(options: &[&str], variables: &[(&str, &str)]) -> (Vec<String>, Vec<String>) {
        let mut environment = variables.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect();
        let dropped = carry_over(&options.iter().map(|it| it.to_string()).collect::<Vec<_>>(), &mut environment);
        (environment.iter().map(|(name, value)| format!("{name}={value}")).collect(), dropped)
    }

    #[test]
    fn every_option_is_kept_or_named() {
        let options = [
            "-Xms6g",
            "-Xmx6g",
            "-XX:+UseConcMarkSweepGC",
            "-Djavax.net.ssl.trustStore=/t.jks",
            "-Dpassword=two words",
            "-Dlog4j.configuration=file:/l.properties",
            "-javaagent:/a.jar",
            "-javaagent:/b.jar=7071:/r.yml",
        ];
        let (variables, dropped) = carried(&options, &[("KAFKA_JMX_OPTS", "-javaagent:/a.jar")]);
        let expected = [
            "EXTRA_ARGS=-javaagent:/b.jar=7071:/r.yml",
            "KAFKA_HEAP_OPTS=-Xms6g -Xmx6g",
            "KAFKA_JMX_OPTS=-javaagent:/a.jar",
            "KAFKA_LOG4J_OPTS=-Dlog4j.configuration=file:/l.properties",
            "KAFKA_OPTS=-Djavax.net.ssl.trustStore=/t.jks",
        ];
        assert_eq!(variables, expected);
        assert_eq!(dropped, ["-XX:+UseConcMarkSweepGC", "-Dpassword"]);
    }

    #[test]
    fn the_stock_script_adds_nothing_to_keep_or_to_name() {
        let line = "-Xmx1G -Xms1G -server -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35 \
            -XX:+ExplicitGCInvokesConcurrent -XX:MaxInlineLevel=15 -Djava.awt.headless=true \
            -Xlog:gc*:file=/k/bin/../logs/kafkaServer-gc.log:time,tags:filecount=10,filesize=100M -Dcom.sun.management.jmxremote \
            -Dcom.sun.management.jmxremote.authenticate=false -Dcom.sun.management.jmxremote.ssl=false \
            -Dcom.sun.management.jmxremote.port=9999 -Dcom.sun.management.jmxremote.rmi.port=9999";
        let variables = [("JMX_PORT", "9999"), ("KAFKA_HEAP_OPTS", "-Xmx1G -Xms1G")];
        assert_eq!(carried(&line.split(' ').collect::<Vec<_>>(), &variables), carried(&[], &variables));
    }

    #[test]
    fn a_system_property_keeps_the_value_that_was_in_effect() {
        let of_variable = [("KAFKA_OPTS", "-Da=variable")];
        assert_eq!(carried(&["-Da=own", "-Da=variable"], &of_variable).0, ["KAFKA_OPTS=-Da=variable"]);
        assert_eq!(carried(&["-Da=variable", "-Da=own"], &of_variable).0, ["KAFKA_OPTS=-Da=variable -Da=own"]);
    }
}
