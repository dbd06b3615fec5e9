//! Finds the `-javaagent` options that Apache Kafka's JVM would get. Pure.

use std::fmt;

/// The environment variables whose options reach Kafka's JVM, in the order in which it reads them. The last value of an option counts.
pub const JVM_VARIABLES: [&str; 8] = [
    "JAVA_TOOL_OPTIONS",
    "JDK_JAVA_OPTIONS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_JMX_OPTS",
    "KAFKA_OPTS",
    "EXTRA_ARGS",
    "_JAVA_OPTIONS",
];

/// The access policy that Jolokia applies without any option, if it is on the class path.
pub const JOLOKIA_POLICY_FILE: &str = "jolokia-access.xml";
/// Names the entry of the original broker's class path that has, or may have, [`JOLOKIA_POLICY_FILE`].
pub const JOLOKIA_POLICY_VARIABLE: &str = "KEDGE_JOLOKIA_POLICY";

/// The options in all of [`JVM_VARIABLES`], as the JVM would get them.
pub fn all_jvm_options(variable: impl Fn(&str) -> Option<String>) -> String {
    JVM_VARIABLES.into_iter().filter_map(variable).collect::<Vec<String>>().join(" ")
}

/// What an agent is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AgentKind {
    /// Prometheus' jmx_exporter. Kedge serves its port.
    JmxExporter,
    /// Jolokia's JVM agent. Kedge serves its port.
    Jolokia,
    /// An agent that has no effect on Kedge.
    Other,
}

/// One `-javaagent:JAR=ARGUMENTS` option.
#[derive(Clone, PartialEq, Eq)]
pub struct JavaAgent {
    /// The path of its JAR file.
    pub jar: String,
    /// The text after the first `=`. It can contain passwords.
    pub arguments: String,
}

impl JavaAgent {
    /// The agents in a list of JVM options.
    pub fn in_options(options: &str) -> Vec<JavaAgent> {
        let agents = options.split_whitespace().filter_map(|option| {
            let agent = option.trim_matches(['"', '\'']).strip_prefix("-javaagent:")?;
            let (jar, arguments) = agent.split_once('=').unwrap_or((agent, ""));
            Some(JavaAgent { jar: jar.to_owned(), arguments: arguments.to_owned() })
        });
        agents.collect()
    }

    /// The agents in all of [`JVM_VARIABLES`], each once.
    pub fn in_environment(variable: impl Fn(&str) -> Option<String>) -> Vec<JavaAgent> {
        let mut agents = Vec::new();
        for agent in Self::in_options(&all_jvm_options(variable)) {
            if !agents.contains(&agent) {
                agents.push(agent);
            }
        }
        agents
    }

    /// The name of its JAR file, without the directory.
    pub fn file_name(&self) -> &str {
        self.jar.rsplit('/').next().unwrap_or(&self.jar)
    }

    /// Decides by the path and the arguments, because the JAR file need not exist where Kedge runs.
    pub fn kind(&self) -> AgentKind {
        let names_exporter = |text: &str| {
            let text = text.to_ascii_lowercase();
            text.contains("prometheus") || (text.contains("jmx") && text.contains("exporter"))
        };
        let names_jolokia = |text: &str| text.to_ascii_lowercase().contains("jolokia");
        // A renamed exporter is still the only known agent whose arguments are `[HOST:]PORT:FILE`.
        let has_port = self.arguments.rsplit(':').nth(1).is_some_and(|port| port.parse::<u16>().is_ok());
        let has_rules = self.arguments.ends_with(".yml") || self.arguments.ends_with(".yaml");
        if names_jolokia(self.file_name()) {
            AgentKind::Jolokia
        } else if names_exporter(self.file_name()) || (has_port && (has_rules || names_exporter(&self.jar))) {
            AgentKind::JmxExporter
        } else if names_jolokia(&self.jar) {
            AgentKind::Jolokia
        } else {
            AgentKind::Other
        }
    }
}

impl fmt::Debug for JavaAgent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("JavaAgent").field("jar", &self.jar).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agents_are_recognized_by_their_path_or_their_arguments() {
        for (agent, kind) in [
            ("/opt/jmx_prometheus_javaagent-0.20.0.jar=7071:/etc/kafka.yml", AgentKind::JmxExporter),
            ("/opt/jmx-exporter.jar=[::1]:7071:rules", AgentKind::JmxExporter),
            ("/opt/jolokia/agent.jar=7071:/etc/kafka.yaml", AgentKind::JmxExporter),
            ("/opt/prometheus/jolokia-jvm-1.7.2.jar=port=8778,password=a=b", AgentKind::Jolokia),
            ("/opt/jolokia/agent.jar", AgentKind::Jolokia),
            ("/opt/prometheus/dd-java-agent.jar", AgentKind::Other),
        ] {
            let found = JavaAgent::in_options(&format!("-Xmx1g\n-javaagent:{agent} -Da=b"));
            assert_eq!(found.iter().map(JavaAgent::kind).collect::<Vec<_>>(), [kind], "{agent}");
        }
    }

    #[test]
    fn an_agent_counts_once_and_hides_its_arguments() {
        let agents = JavaAgent::in_environment(|_| Some("-javaagent:/a.jar=password=tiger".to_owned()));
        assert_eq!(agents[0].arguments, "password=tiger");
        assert_eq!(format!("{agents:?}"), r#"[JavaAgent { jar: "/a.jar", .. }]"#);
    }
}
