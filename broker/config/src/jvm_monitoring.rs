//! Names the monitoring that needs a JVM, and its alternative on Kedge. Pure.
//!
//! The messages contain no argument of an agent, and only names that are safe in a terminal and in Markdown.

use std::{collections::BTreeSet, fmt};

use kedge_security::sasl::jaas::jvm_property;

use crate::java_agents::{AgentKind, JavaAgent, all_jvm_options};

pub(crate) const JMX_REPORTER: &str = "org.apache.kafka.common.metrics.JmxReporter";
const CSV_REPORTER: &str = "kafka.metrics.KafkaCSVMetricsReporter";
const REPORTER_KEYS: [&str; 2] = ["metric.reporters", "kafka.metrics.reporters"];
/// The container images of Apache and Confluent use the second one.
const PORT_VARIABLES: [&str; 2] = ["JMX_PORT", "KAFKA_JMX_PORT"];
const PORT_PROPERTY: &str = "com.sun.management.jmxremote.port";
const SCRAPE: &str = "Scrape Kedge's /metrics endpoint instead.";

/// Monitoring that stops working, wholly or in part, when a broker becomes Kedge.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Loss {
    /// Remote JMX, with its port.
    RemoteJmx(u16),
    /// A metric reporter.
    Reporter {
        /// The key that names it.
        key: &'static str,
        /// None if the value is not safe to show.
        class: Option<String>,
    },
    /// An agent that Kedge does not replace, with its file name if that is safe to show.
    Agent(Option<String>),
    /// The JVM metrics of jmx_exporter.
    PartOfJmxExporter,
    /// The JVM metrics and the operations of Jolokia.
    PartOfJolokia,
}

/// Whether these JVM options start an agent or remote JMX.
pub fn has_monitoring(options: &str) -> bool {
    !JavaAgent::in_options(options).is_empty() || jvm_property(options, PORT_PROPERTY).is_some()
}

/// The agents and the remote JMX port in a node's environment variables.
pub fn in_environment(variable: impl Fn(&str) -> Option<String>) -> BTreeSet<Loss> {
    let agents = JavaAgent::in_environment(&variable).into_iter().map(|agent| match agent.kind() {
        AgentKind::JmxExporter => Loss::PartOfJmxExporter,
        AgentKind::Jolokia => Loss::PartOfJolokia,
        AgentKind::Other => Loss::Agent(is_plain(agent.file_name()).then(|| agent.file_name().to_owned())),
    });
    let of_options = jvm_property(&all_jvm_options(&variable), PORT_PROPERTY);
    let ports = PORT_VARIABLES.into_iter().filter_map(&variable).chain(of_options);
    ports.filter_map(|port| port.trim().parse().ok()).map(Loss::RemoteJmx).chain(agents).collect()
}

/// The reporters in a node's settings.
pub fn in_settings<'a>(setting: impl Fn(&str) -> Option<&'a str>) -> BTreeSet<Loss> {
    let mut losses = BTreeSet::new();
    let writes_csv =
        setting("kafka.csv.metrics.reporter.enabled").is_some_and(|it| it.trim().eq_ignore_ascii_case("true"));
    for key in REPORTER_KEYS {
        let mut classes: Vec<&str> = setting(key).unwrap_or_default().split(',').map(str::trim).collect();
        // JmxReporter sends nothing by itself.
        classes.retain(|class| !class.is_empty() && *class != JMX_REPORTER && (*class != CSV_REPORTER || writes_csv));
        // A misplaced backslash can join the next line, and its password, to this value.
        let is_shown = classes.iter().all(|class| is_plain(class));
        losses
            .extend(classes.into_iter().map(|class| Loss::Reporter { key, class: is_shown.then(|| class.to_owned()) }));
    }
    losses
}

fn is_plain(name: &str) -> bool {
    name.chars().all(|c| c.is_ascii_alphanumeric() || "._-+$".contains(c))
}

/// What follows from the loss of a reporter, and what to use instead.
fn reporter_advice(class: &str) -> &'static str {
    if class.ends_with(".CruiseControlMetricsReporter") {
        "Cruise Control gets no samples from a Kedge broker, and may stop making proposals for the whole cluster. Pause its \
         self-healing, and use kedge balance instead."
    } else if class.ends_with(".ConfluentMetricsReporter") {
        "Confluent Control Center and Auto Data Balancer get no metrics from a Kedge broker. Use Kedge's /metrics endpoint \
         and kedge balance instead."
    } else if class.starts_with("io.confluent.telemetry.") {
        "Confluent Health+, Control Center and Self-Balancing get no metrics from a Kedge broker. Use Kedge's /metrics \
         endpoint and kedge balance instead."
    } else {
        SCRAPE
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Loss::RemoteJmx(port) => write!(
                f,
                "Kedge does not serve remote JMX (port {port}). Its clients, such as an exporter sidecar, Datadog's Kafka check \
                 or CMAK, get no metrics. {SCRAPE} See \"Remote JMX\" in docs/jmx.md."
            ),
            Loss::Reporter { key, class } => write!(
                f,
                "Kedge does not run {} in {key}. {} See \"Metric reporters\" in docs/jmx.md.",
                class.as_deref().unwrap_or("the reporters"),
                class.as_deref().map_or(SCRAPE, reporter_advice)
            ),
            Loss::Agent(name) => write!(
                f,
                "Kedge does not run {}. If it collects metrics, scrape Kedge's /metrics endpoint instead. See docs/jmx.md.",
                name.as_ref().map_or("one of the Java agents".to_owned(), |name| format!("the Java agent {name}"))
            ),
            Loss::PartOfJmxExporter => f.write_str(
                "Kedge supports the port and the rules of jmx_exporter, but has no JVM metrics. Use host or container metrics for \
                 memory and CPU. See \"jmx_exporter\" in docs/jmx.md.",
            ),
            Loss::PartOfJolokia => f.write_str(
                "Kedge supports Jolokia reads, but has no JVM metrics, and no write or exec. Use host or container metrics for \
                 memory and CPU, and kafka-configs.sh for log levels. See \"Jolokia\" in docs/jmx.md.",
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_variable(name: &str, value: &str) -> Vec<Loss> {
        in_environment(|asked| (asked == name).then(|| value.to_owned())).into_iter().collect()
    }

    fn of_reporters(value: &str) -> String {
        in_settings(|key| (key == "metric.reporters").then_some(value)).iter().map(Loss::to_string).collect()
    }

    #[test]
    fn agents_are_named_without_their_arguments() {
        let options =
            "-javaagent:/dd.jar=key=tiger -javaagent:/jolokia.jar=password=tiger -javaagent:/e.jar=7071:/r.yml";
        let expected = [Loss::Agent(Some("dd.jar".to_owned())), Loss::PartOfJmxExporter, Loss::PartOfJolokia];
        assert_eq!(of_variable("EXTRA_ARGS", options), expected);
        assert_eq!(of_variable("KAFKA_OPTS", "-javaagent:/dd.jar:tiger"), [Loss::Agent(None)]);
    }

    #[test]
    fn jmx_is_remote_only_with_a_port() {
        assert_eq!(of_variable("JMX_PORT", "9999"), [Loss::RemoteJmx(9999)]);
        assert_eq!(of_variable("KAFKA_JMX_OPTS", "-Dcom.sun.management.jmxremote.port=1"), [Loss::RemoteJmx(1)]);
        assert_eq!(of_variable("KAFKA_JMX_OPTS", "-Dcom.sun.management.jmxremote"), []);
        assert_eq!(of_variable("JMX_PORT", ""), []);
    }

    #[test]
    fn each_reporter_has_its_alternative() {
        for (class, words) in [
            ("com.linkedin.kafka.cruisecontrol.metricsreporter.CruiseControlMetricsReporter", "Cruise Control gets"),
            ("io.confluent.metrics.reporter.ConfluentMetricsReporter", "Control Center"),
            ("io.confluent.telemetry.reporter.TelemetryReporter", "Health+"),
            ("com.example.Reporter", "/metrics"),
        ] {
            let text = of_reporters(&format!("{JMX_REPORTER}, {class} "));
            assert!(text.contains(class) && text.contains(words) && !text.contains(JMX_REPORTER), "{text}");
        }
        assert_eq!(of_reporters(""), "");
    }

    #[test]
    fn the_csv_reporter_is_a_loss_only_if_it_is_enabled() {
        for (enabled, count) in [(None, 0), (Some("false"), 0), (Some("true"), 1)] {
            let setting = |key: &str| match key {
                "kafka.metrics.reporters" => Some(CSV_REPORTER),
                "kafka.csv.metrics.reporter.enabled" => enabled,
                _ => None,
            };
            assert_eq!(in_settings(setting).len(), count, "{enabled:?}");
        }
    }

    #[test]
    fn a_line_that_was_joined_to_the_reporters_is_not_shown() {
        let text = of_reporters("a.Reporter,ssl.key.password=tiger,tiger");
        assert!(text.contains("the reporters in metric.reporters") && !text.contains("tiger"), "{text}");
    }
}
