//! Runs `kedge status`, and waits for what it shows.

use std::process::Command;

use kedge_real_parts::{Host, KedgeProcess, TestSite, ToolOutput};
use serde_json::Value;

use super::{SOON, wait_for};

/// `kedge status` with the options that name one cluster.
#[derive(Clone)]
pub struct StatusCommand {
    site: TestSite,
    host: Host,
    options: String,
}

impl StatusCommand {
    /// `options` are separated by spaces.
    pub fn new(site: &TestSite, options: &str) -> StatusCommand {
        StatusCommand { site: site.clone(), host: Host::loopback(), options: options.to_owned() }
    }

    pub fn of_brokers(site: &TestSite, bootstrap: &str) -> StatusCommand {
        StatusCommand::new(site, &format!("--bootstrap-server {bootstrap}"))
    }

    /// The same command with more options.
    pub fn with(&self, options: &str) -> StatusCommand {
        StatusCommand { options: format!("{} {options}", self.options), ..self.clone() }
    }

    /// Runs it on another host.
    pub fn on(self, host: &Host) -> StatusCommand {
        StatusCommand { host: host.clone(), ..self }
    }

    /// Runs it once, with the output for a terminal.
    pub fn run(&self) -> ToolOutput {
        let mut command = Command::new(KedgeProcess::binary().unwrap());
        command.arg("status").args(self.options.split_whitespace()).current_dir(self.site.directory());
        self.site.run("status", self.host.command(command), SOON).unwrap()
    }

    /// Runs it once with `--json`. The exit code has to be the document's.
    #[track_caller]
    pub fn json(&self) -> Value {
        let output = self.with("--json").run();
        let status: Value = serde_json::from_str(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output:?}"));
        assert_eq!(status["exit_code"].as_i64(), output.exit_code().map(i64::from), "{output:?}");
        status
    }

    /// Repeats it until the status is as wanted, and returns that.
    #[track_caller]
    pub fn wait_until(&self, what: &str, is_wanted: impl Fn(&Value) -> bool) -> Value {
        wait_for(format!("kedge status to show {what}"), || {
            let status = self.json();
            if is_wanted(&status) { Ok(status) } else { Err(status.to_string()) }
        })
    }

    #[track_caller]
    pub fn wait_until_healthy(&self) -> Value {
        self.wait_until("a healthy cluster", |status| status["health"] == "healthy")
    }

    /// Waits for a problem of this kind that names a node by its ID, or a partition by its name. Returns the status.
    #[track_caller]
    pub fn wait_for_problem(&self, kind: &str, named: impl Into<Value>) -> Value {
        let named = named.into();
        self.wait_until(&format!("{kind} for {named}"), |status| has_problem(status, &[kind], &named))
    }
}

/// Whether a problem of one of these kinds names a node or a partition.
pub fn has_problem(status: &Value, kinds: &[&str], named: &Value) -> bool {
    let names = |list: &Value| list.as_array().is_some_and(|all| all.contains(named));
    let mut problems = status["problems"].as_array().into_iter().flatten();
    problems.any(|it| kinds.iter().any(|kind| it["kind"] == *kind) && (names(&it["nodes"]) || names(&it["partitions"])))
}

/// The kinds of all problems, the worst first.
pub fn kinds(status: &Value) -> Vec<&str> {
    status["problems"].as_array().into_iter().flatten().filter_map(|it| it["kind"].as_str()).collect()
}

/// The node with this ID.
#[track_caller]
pub fn node(status: &Value, id: i32) -> &Value {
    let found = status["nodes"].as_array().into_iter().flatten().find(|node| node["id"] == id);
    found.unwrap_or_else(|| panic!("no node {id} in {status}"))
}
