//! A node with both agents in its `KAFKA_OPTS`, and what they report.

use std::{
    collections::BTreeMap,
    io::{Read, Write},
    net::TcpStream,
};

use kedge_harness::{SOON, http_get};
use kedge_real_parts::{ClassPath, KafkaConfig, KedgeProcess, ManagedProcess, Parts, STARTED_LINE_DEADLINE, TestSite};
use serde_json::Value;

const RULES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/real/clients/agents/rules.yml");

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Program {
    Apache,
    Kedge,
}

/// The values of a page, by `name{label=value,...}` with sorted labels.
pub(super) type Page = BTreeMap<String, f64>;

pub(super) struct Monitored {
    pub(super) bootstrap: String,
    pub(super) exporter: String,
    pub(super) process: ManagedProcess,
    jolokia: String,
}

impl Monitored {
    pub(super) fn start(
        site: &TestSite,
        program: Program,
        config: KafkaConfig,
        exporter_version: ClassPath,
    ) -> Monitored {
        let [exporter_jar, jolokia_jar] =
            [exporter_version, ClassPath::Jolokia2_6_0].map(|jar| Parts::locate().unwrap().class_path(jar).unwrap());
        let exporter = format!("127.0.0.1:{}", site.next_port());
        let jolokia_port = site.next_port();
        site.set_variable(
            "KAFKA_OPTS",
            &format!(
                "-javaagent:{exporter_jar}={exporter}:{RULES} \
                 -javaagent:{jolokia_jar}=port={jolokia_port},discoveryEnabled=false,disableDetectors=true"
            ),
        );
        let config = config.with("kedge.admin.listen", "");
        let (mut process, started) = match program {
            Program::Apache => (config.spawn().unwrap(), config.started_words()),
            Program::Kedge => (KedgeProcess::start_server(site, &config).unwrap(), "Kafka Server started".to_owned()),
        };
        site.set_variable("KAFKA_OPTS", "");
        process.wait_for_log_line(&[&started], STARTED_LINE_DEADLINE).unwrap();
        Monitored { bootstrap: config.bootstrap(), exporter, process, jolokia: format!("127.0.0.1:{jolokia_port}") }
    }

    pub(super) fn scrape(&self) -> Page {
        let response = http_get(&self.exporter, "/metrics").unwrap();
        assert!(response[8..].starts_with(" 200"), "{response}");
        let lines = body_of(&response).lines().filter(|line| !line.starts_with('#'));
        lines.map(parse_sample).collect()
    }

    pub(super) fn get(&self, path: &str) -> Value {
        serde_json::from_str(body_of(&http_get(&self.jolokia, &format!("/jolokia/{path}")).unwrap())).unwrap()
    }

    pub(super) fn post(&self, request: &Value) -> Value {
        let body = request.to_string();
        let mut socket = TcpStream::connect(&self.jolokia).unwrap();
        socket.set_read_timeout(Some(SOON)).unwrap();
        let headers = format!("Host: localhost\r\nContent-Type: application/json\r\nContent-Length: {}", body.len());
        write!(socket, "POST /jolokia/ HTTP/1.0\r\n{headers}\r\n\r\n{body}").unwrap();
        let mut response = String::new();
        socket.read_to_string(&mut response).unwrap();
        serde_json::from_str(body_of(&response)).unwrap()
    }

    /// The value of `MBEAN/ATTRIBUTE`, or NaN.
    pub(super) fn read(&self, attribute: &str) -> f64 {
        self.get(&format!("read/{attribute}"))["value"].as_f64().unwrap_or(f64::NAN)
    }
}

fn body_of(response: &str) -> &str {
    response.split_once("\r\n\r\n").unwrap().1
}

fn parse_sample(line: &str) -> (String, f64) {
    let (series, value) = line.rsplit_once(' ').unwrap();
    let (name, labels) = series.split_once('{').unwrap_or((series, ""));
    let labels = labels.trim_end_matches([',', '}']).replace("\\\"", "'");
    let mut labels: Vec<String> = labels.split("\",").map(|label| label.replace('"', "")).collect();
    labels.sort();
    (format!("{name}{{{}}}", labels.join(",")), value.parse().unwrap())
}
