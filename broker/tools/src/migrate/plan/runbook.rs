//! The runbook of a plan, in Markdown. Pure.
//!
//! Its code blocks have the marks that `kedge_compat_tests::page` describes, so that a test can follow it. The phases are `prepare`,
//! `migrate`, `back` and `finish`. Markdown viewers do not show the marks.

mod live;
mod offline;

use kedge_metadata_state::BrokerId;

use super::{
    files::Files,
    layout::Layout,
    routes::{Plan, Route},
};

pub(super) const FILE_NAME: &str = "runbook.md";
/// The commands' `--bootstrap-server` has at most this many brokers.
const BOOTSTRAP_SERVERS: usize = 3;

/// What a node is started as.
#[derive(Clone, Copy, Debug)]
enum Program {
    Apache,
    Apache4,
    Kedge,
}

impl Program {
    /// Its mark, and the variable with its installation.
    fn mark_and_home(self) -> (&'static str, &'static str) {
        match self {
            Program::Apache => ("apache", "KAFKA_HOME"),
            Program::Apache4 => ("apache-4", "KAFKA_4_HOME"),
            Program::Kedge => ("kedge", "KEDGE_HOME"),
        }
    }
}

struct Runbook<'a> {
    layout: &'a Layout<'a>,
    text: String,
    steps: usize,
    phase: &'static str,
}

pub(super) fn runbook(layout: &Layout<'_>, plan: &Plan, files: &Files) -> String {
    let mut book = Runbook { layout, text: String::new(), steps: 0, phase: "prepare" };
    book.introduction(plan, files);
    match layout.route {
        Route::Offline => book.offline(),
        _ => book.live(),
    }
    book.text
}

/// One word for a POSIX shell.
fn quoted(word: &str) -> String {
    match word.chars().all(|c| c.is_ascii_alphanumeric() || "._-:,/@".contains(c)) {
        true => word.to_owned(),
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}

impl Runbook<'_> {
    fn introduction(&mut self, plan: &Plan, files: &Files) {
        let layout = self.layout;
        let route = plan.comparison();
        self.text = format!("# Migration of cluster {} to KRaft\n", plan.cluster_id);
        self.say(&format!(
            "`kedge migrate plan` wrote this runbook for the route `{}`. {}",
            route.route.name(),
            route.summary
        ));
        let downtime = &route.downtime;
        self.say(&format!(
            "- Broker restarts: {}\n- Downtime: {downtime}\n- Way back: {}",
            route.restarts, route.way_back
        ));
        let brokers = plan.brokers.iter().map(|(id, program)| (*id, "broker", program.as_str()));
        let controllers = layout.separate_controllers().into_iter().map(|id| (id, "controller", "nothing yet"));
        let rows = brokers.chain(controllers).map(|(id, role, program)| {
            let voter = layout.voters.get(&id).map_or("no", String::as_str);
            format!("\n| {role} {id} | {} | {program} | {voter} |", layout.host(id))
        });
        self.say(&format!("| Node | Host | Runs now | Voter |\n|---|---|---|---|{}", rows.collect::<String>()));

        self.heading("Before you begin");
        self.say(
            "Install Kedge on every host in the table, and put `kedge` in the `PATH`. Copy this directory to each of them. \
             Run the commands as the user that runs Kafka. If a service manager starts your nodes, use it instead of the \
             start and stop scripts below, and make it use the new program and file. **Stop at any command that fails.** \
             Exit code 2 means that there are warnings to read.",
        );
        if !files.to_do.is_empty() {
            self.say(&files.to_do.iter().map(|to_do| format!("- {to_do}")).collect::<Vec<_>>().join("\n"));
        }
        self.say("Set these variables in every shell, and correct the first four for your hosts, as far as the steps use them:");
        let brokers: Vec<&str> =
            layout.cluster.brokers.values().take(BOOTSTRAP_SERVERS).map(|it| it.address.as_str()).collect();
        let controllers: Vec<&str> = layout.voters.values().map(String::as_str).collect();
        let variables = [
            ("KAFKA_HOME", "/opt/kafka".to_owned()),
            ("KAFKA_4_HOME", "/opt/kafka-4".to_owned()),
            ("KEDGE_HOME", "/opt/kedge".to_owned()),
            ("PLAN", layout.paths.plan.clone()),
            ("CLUSTER", plan.cluster_id.clone()),
            ("ZOOKEEPER", plan.zookeeper.clone()),
            ("BROKERS", brokers.join(",")),
            ("CONTROLLERS", controllers.join(",")),
        ];
        self.block("shell", &variables.map(|(name, value)| format!("{name}={}", quoted(&value))).join("\n"));
    }

    fn say(&mut self, paragraph: &str) {
        self.text.push_str(&format!("\n{paragraph}\n"));
    }

    fn heading(&mut self, title: &str) {
        self.say(&format!("## {title}"));
    }

    fn step(&mut self, title: &str) {
        self.steps += 1;
        self.heading(&format!("{}. {title}", self.steps));
    }

    /// Begins the commands for one node's host.
    fn on(&mut self, node_id: BrokerId) {
        let role = if self.layout.cluster.brokers.contains_key(&node_id) { "broker" } else { "controller" };
        self.say(&format!("On **{}** ({role} {node_id}):", self.layout.host(node_id)));
    }

    fn block(&mut self, marks: &str, command: &str) {
        self.say(&format!("```sh {}\n{command}\n```", marks.trim_end()));
    }

    fn run(&mut self, marks: &str, command: &str) {
        self.block(&format!("run={} {marks}", self.phase), command);
    }

    /// A `kedge` command that connects to the cluster as a client.
    fn kedge(&mut self, marks: &str, arguments: &str) {
        let config =
            self.layout.paths.command_config.as_ref().map(|path| format!(" \\\n    --command-config {}", quoted(path)));
        self.run(marks, &format!("kedge {arguments}{}", config.unwrap_or_default()));
    }

    /// The options that name ZooKeeper.
    fn zookeeper(&self) -> String {
        let from = self.layout.paths.from.as_ref().map(|path| format!(" --from {}", quoted(path)));
        format!("--zookeeper \"$ZOOKEEPER\"{}", from.unwrap_or_default())
    }

    fn stop(&mut self, node_id: BrokerId, program: Program) {
        let (_, home) = program.mark_and_home();
        let command = match self.layout.shares_its_host(node_id) {
            false => format!("\"${home}/bin/kafka-server-stop.sh\""),
            true => format!(
                "# This host has other nodes, which kafka-server-stop.sh would stop too.\n\
                 kill \"${{BROKER_{node_id}_PID:?set it to the process ID of broker {node_id}}}\""
            ),
        };
        self.run(&format!("stop={node_id}"), &command);
    }

    /// `file` is a word for the shell.
    fn start(&mut self, node_id: BrokerId, program: Program, file: &str) {
        let (mark, home) = program.mark_and_home();
        self.run(
            &format!("start={mark} node={node_id}"),
            &format!("\"${home}/bin/kafka-server-start.sh\" -daemon {file}"),
        );
    }

    fn wait_until_in_sync(&mut self) {
        self.kedge("again silent", "topics --bootstrap-server \"$BROKERS\" --describe --under-replicated-partitions");
    }

    /// What the broker ran when the plan was written.
    fn original_program(&self, broker_id: BrokerId) -> Program {
        self.layout.cluster.brokers[&broker_id].apache_release.map_or(Program::Kedge, |_| Program::Apache)
    }
}
