//! A real Prometheus. Only `--long` sets it up.

use std::{fs, path::PathBuf, process::Command};

use kedge_real_parts::{ManagedProcess, Parts, TestSite};
use serde_json::{Value, json};

use crate::http_get;

/// Runs until it is dropped.
pub struct Prometheus {
    address: String,
    _process: ManagedProcess,
}

impl Prometheus {
    /// Scrapes `targets` as the job `kafka`, every two seconds.
    pub fn start(site: &TestSite, targets: &[&str], rule_files: &[PathBuf]) -> Prometheus {
        let config = json!({
            "global": { "scrape_interval": "2s", "evaluation_interval": "1s" },
            "rule_files": rule_files,
            "scrape_configs": [{ "job_name": "kafka", "static_configs": [{ "targets": targets }] }],
        });
        fs::write(site.directory().join("prometheus.yml"), config.to_string()).unwrap();
        let address = format!("127.0.0.1:{}", site.next_port());
        let mut command = Command::new(Parts::locate().unwrap().cache().join("prometheus/usr/bin/prometheus"));
        command.args(["--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", "--web.listen-address", &address]);
        command.current_dir(site.directory());
        Prometheus { address, _process: ManagedProcess::spawn(site, "prometheus", command).unwrap() }
    }

    /// The series that a query returns now, or the response if it fails.
    pub fn query(&self, query: &str) -> Result<Vec<Value>, String> {
        let encoded: String = query.bytes().map(|byte| format!("%{byte:02x}")).collect();
        let response =
            http_get(&self.address, &format!("/api/v1/query?query={encoded}")).map_err(|it| it.to_string())?;
        let body: Option<Value> = response.split_once("\r\n\r\n").and_then(|(_, body)| serde_json::from_str(body).ok());
        body.and_then(|body| body["data"]["result"].as_array().cloned()).ok_or(response)
    }
}
