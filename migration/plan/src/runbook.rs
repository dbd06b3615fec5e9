//! The runbook of a plan, in Markdown. Pure.
//!
//! Its code blocks have the marks that `kedge_harness::page` describes, so that a test can follow it. The phases are `prepare`,
//! `migrate`, `back`, `dismiss`, `finish` and `handover`. Markdown viewers do not show the marks.

mod handover;
mod live;
mod monitoring;
mod offline;

use kedge_metadata_state::BrokerId;
use kedge_report::view::quoted;

use super::{
    commands::{CommandLine, Commands, Value},
    controller_listener::Credentials,
    files::{CLIENT_FILE_NAME, Files, SECRET_FILE_NAME, additions_file_name},
    layout::Layout,
    operations::ClusterOperation,
    routes::{Plan, Route},
    steps::{self, FAULT_TOLERANT_VOTERS, Setup, Step, StepName},
};

pub const FILE_NAME: &str = "runbook.md";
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
    /// The program's mark in a code block, and the shell variable with its installation directory.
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
    files: &'a Files,
    commands: Commands,
    text: String,
    phase: &'static str,
    /// The mark of commands that apply only to one outcome of an earlier command.
    condition: String,
}

/// The commands with the variables that the runbook's first code block sets.
pub(crate) fn commands(layout: &Layout<'_>, files: &Files) -> Commands {
    Commands {
        cluster_id: Value::variable("CLUSTER"),
        zookeeper: Value::variable("ZOOKEEPER"),
        brokers: Value::variable("BROKERS"),
        controllers: Value::variable("CONTROLLERS"),
        voters: layout.voters.clone(),
        target: layout.target,
        release_version: layout.release_version().map(Value::text),
        plan_dir: Value::variable("PLAN"),
        from: layout.paths.from.as_ref().map(Value::text),
        command_config: layout.paths.command_config.as_ref().map(Value::text),
        controller_config: files.texts.contains_key(CLIENT_FILE_NAME).then(|| plan_file(CLIENT_FILE_NAME)),
        time: "$(date +%Y%m%d-%H%M%S)".to_owned(),
        wait_timeout: None,
        has_canary: true,
        signing_key: None,
    }
}

fn plan_file(name: &str) -> Value {
    Value::variable("PLAN").join(name)
}

pub fn runbook(layout: &Layout<'_>, plan: &Plan, files: &Files) -> String {
    let mut book = Runbook {
        layout,
        files,
        commands: commands(layout, files),
        text: String::new(),
        phase: "prepare",
        condition: String::new(),
    };
    book.introduction(plan);
    book.preparations(plan);
    book.monitoring(&plan.monitoring);
    for (number, step) in (1..).zip(steps::steps(layout)) {
        book.heading(&format!("{number}. {} (`{}`)", step.name.title(), step.name));
        book.step(&step);
    }
    book.phase = "back";
    match layout.route {
        Route::Offline => book.cancel(),
        _ => book.roll_back(),
    }
    book.text
}

impl Runbook<'_> {
    fn introduction(&mut self, plan: &Plan) {
        let layout = self.layout;
        let route = plan.comparison();
        self.text = format!("# Migration of cluster {} to KRaft\n", plan.cluster_id);
        self.say(&format!(
            "`kedge migrate plan` wrote this runbook for the route `{}`. {}",
            route.route.name(),
            route.summary
        ));
        self.say(
            "`kedge migrate run` executes these steps for you, and `docs/run.md` explains it. Use either that command or \
             this runbook, because they keep the new files in different places.",
        );
        let downtime = &route.downtime;
        let handover = route.handover_restarts().map(|it| format!("\n- To end on Apache Kafka 4: another {it}"));
        let handover = handover.unwrap_or_default();
        self.say(&format!(
            "- Broker restarts: {}{handover}\n- Downtime: {downtime}\n- Way back: {}",
            route.restarts, route.way_back
        ));
        let brokers = plan.brokers.iter().map(|(id, program)| (*id, "broker", program.as_str()));
        let controllers = layout.separate_controllers().into_iter().map(|id| (id, "controller", "nothing yet"));
        let rows = brokers.chain(controllers).map(|(id, role, program)| {
            let voter = layout.voters.get(&id).map_or("no", String::as_str);
            format!("\n| {role} {id} | {} | {program} | {voter} |", layout.host(id))
        });
        self.say(&format!("| Node | Host | Runs now | Voter |\n|---|---|---|---|{}", rows.collect::<String>()));
    }

    fn preparations(&mut self, plan: &Plan) {
        let layout = self.layout;
        let files = self.files;
        self.heading("Before you begin");
        self.say(
            "Install Kedge on every host in the table, and put `kedge` in the `PATH`. Copy this directory to the same \
             path on each of them. Run the commands as the user that runs Kafka. If a service manager starts your nodes, use it instead of the \
             start and stop scripts below, and make it use the new program and file. **Stop at any command that fails.** \
             Exit code 2 means that there are warnings to read.",
        );
        self.explain_security();
        if !files.to_do.is_empty() {
            self.say(&files.to_do.iter().map(|to_do| format!("- {to_do}")).collect::<Vec<_>>().join("\n"));
        }
        if layout.cluster.brokers.keys().any(|id| layout.needs_additions(*id)) {
            self.say(
                "The steps append lines to a copy of each broker's file. A line that repeats a key replaces the earlier \
                 one, and Kedge logs a warning about it that you can ignore.",
            );
        }
        self.repeat_warnings(plan);
        self.say("Set these variables in every shell, and correct the first three for your hosts, as far as the steps use them:");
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
        let lines = variables.map(|(name, value)| format!("{name}={}", quoted(&value)));
        self.block("shell", &lines.join("\n"));
        self.export_jvm_options();
    }

    /// Repeats the plan's warnings without their places, which contain user-chosen names that could be read as Markdown.
    fn repeat_warnings(&mut self, plan: &Plan) {
        let warnings = plan.problems.iter().map(|it| format!("\n- **{}**, {}. {}", it.code, it.title, it.fix));
        let warnings: String = warnings.collect();
        if !warnings.is_empty() {
            self.say(&format!(
                "`kedge migrate plan` has printed these warnings, and what each one concerns:\n{warnings}"
            ));
        }
    }

    fn explain_security(&mut self) {
        let layout = self.layout;
        let listener = &layout.listener;
        let first = layout.first_broker();
        if layout.credentials == Credentials::Generated {
            let clear_text = match listener.protocol.has_tls() {
                true => "",
                false => {
                    " **Without TLS, PLAIN sends this password unencrypted**, so keep the listener on a private network."
                }
            };
            self.say(&format!(
                "The brokers authenticate to each other with SCRAM, which voters cannot use. The controller listener \
                 therefore uses PLAIN, with a new user for the nodes. Its password is in `{SECRET_FILE_NAME}`. On every \
                 host, that file must belong to the user that runs Kafka, and have the mode 0600.{clear_text}"
            ));
        }
        if listener.is_secured() && self.files.texts.values().any(|text| text.contains("${")) {
            self.say(
                "**Keep this directory and the brokers' original files after the migration.** The new files refer to \
                 them for passwords and other settings.",
            );
        }
        let has_client_file = self.files.texts.contains_key(CLIENT_FILE_NAME);
        if has_client_file {
            self.say(&format!(
                "The commands connect to the controllers with `--controller-config` and `{CLIENT_FILE_NAME}`. Pass it \
                 to every other `kedge migrate` or `kedge handover` command too."
            ));
        }
        let referred_to = (has_client_file && listener.is_secured()).then(|| layout.broker_file(first));
        let mut paths: Vec<String> = [layout.paths.command_config.clone(), layout.paths.from.clone(), referred_to]
            .into_iter()
            .flatten()
            .collect();
        paths.dedup();
        if !paths.is_empty() {
            self.say(&format!(
                "The commands read `{}`, and any keystore or truststore named there. Copy them to each host that \
                 lacks them, readable only by their owner.",
                paths.join("`, `")
            ));
        }
    }

    fn export_jvm_options(&mut self) {
        let options = &self.layout.paths.login_options;
        let export = match options.is_empty() {
            true if !self.files.needs_jaas_file => return,
            true => "export KAFKA_OPTS=\"${KAFKA_OPTS?set it to -Djava.security.auth.login.config=FILE}\"".to_owned(),
            false => format!("export KAFKA_OPTS=\"${{KAFKA_OPTS:-}} \"{}", quoted(&options.join(" "))),
        };
        let controllers = match self.layout.separate_controllers().is_empty() {
            true => "",
            false => " Copy a broker's JAAS file to each controller's host.",
        };
        self.say(&format!(
            "The nodes and the commands read their credentials from the JAAS file in `KAFKA_OPTS`. Export it in every \
             shell, and set it in every service, with the path and any other options that the broker on that host has \
             now.{controllers}"
        ));
        self.block("shell", &export);
    }

    fn say(&mut self, paragraph: &str) {
        self.text.push_str(&format!("\n{paragraph}\n"));
    }

    fn heading(&mut self, title: &str) {
        self.say(&format!("## {title}"));
    }

    fn step(&mut self, step: &Step) {
        let nodes = step.nodes.as_slice();
        self.phase = match step.name {
            StepName::Migrate | StepName::StopBrokers => "migrate",
            StepName::KraftBrokers | StepName::Finalize | StepName::StartKraft => "finish",
            StepName::ConvertFiles => "handover",
            _ => self.phase,
        };
        match step.name {
            StepName::Rehearse => self.rehearse(),
            StepName::StartControllers => self.start_controllers(nodes),
            StepName::FirstBroker => self.restart_first_broker(nodes[0]),
            StepName::OtherBrokers => self.restart_other_brokers(&nodes[1..]),
            StepName::Prepare => self.make_brokers_voters(),
            StepName::Migrate => self.migrate(),
            StepName::KraftBrokers => self.restart_in_kraft_mode(nodes),
            StepName::Finalize => self.finalize(),
            StepName::ConvertFiles => self.convert_files(nodes),
            StepName::ReplaceBrokers => self.replace_brokers(nodes),
            StepName::OnlyVoter => self.replace_only_voter(nodes[0]),
            StepName::FirstVoter => self.replace_first_voter(nodes),
            StepName::Handover => self.hand_over(),
            StepName::OtherVoters => self.replace_other_voters(nodes),
            StepName::UpgradeFeatures => self.upgrade_features(nodes[0]),
            StepName::CheckBrokers => self.check_brokers(nodes),
            StepName::StopBrokers => self.stop_brokers(nodes),
            StepName::Export => self.export(nodes[0]),
            StepName::Adopt => self.adopt(nodes),
            StepName::CleanUp | StepName::RemoveLeftovers => unreachable!("only a run adds them to its plan"),
            StepName::StartKraft => {
                let is_apache = step.restart.is_some_and(|restart| restart.to == Setup::Apache4);
                self.start_converted_nodes(nodes, if is_apache { Program::Apache4 } else { Program::Kedge });
            }
        }
    }

    /// Begins the commands for one node's host.
    fn on(&mut self, node_id: BrokerId) {
        self.say(&format!("On **{}** ({} {node_id}):", self.layout.host(node_id), self.role(node_id)));
    }

    fn role(&self, node_id: BrokerId) -> &'static str {
        if self.layout.cluster.brokers.contains_key(&node_id) { "broker" } else { "controller" }
    }

    fn block(&mut self, marks: &str, command: &str) {
        self.say(&format!("```sh {}\n{command}\n```", marks.trim_end()));
    }

    fn run(&mut self, marks: &str, command: &str) {
        self.block(&format!("run={} {}{marks}", self.phase, self.condition), command);
    }

    fn kedge(&mut self, marks: &str, line: CommandLine) {
        self.run(marks, &line.for_shell("kedge"));
    }

    fn operation(&mut self, marks: &str, operation: ClusterOperation) {
        self.kedge(marks, self.commands.of_cluster(operation));
    }

    /// Writes the broker's migration file, if it needs one. The original stays as it is, because the old broker may reject the additions.
    fn append_additions(&mut self, broker_id: BrokerId) {
        let layout = self.layout;
        if !layout.needs_additions(broker_id) {
            return;
        }
        if self.files.secret.is_some() {
            self.run(
                "",
                &format!("# Checks that the password can be read.\ncat \"$PLAN/{SECRET_FILE_NAME}\" > /dev/null"),
            );
        }
        let original = quoted(&layout.broker_file(broker_id));
        // The two line breaks end the original's last line, even if it has no line break or ends with a backslash.
        let parts = format!("cat {original} && printf '\\n\\n' && cat \"$PLAN/{}\"", additions_file_name(broker_id));
        self.run("", &format!("(umask 077 && {{ {parts}; }} \\\n    > {})", quoted(&layout.migration_file(broker_id))));
    }

    /// Stops a node when that is safe, and starts it again.
    fn restart(&mut self, node_id: BrokerId, from: Program, to: Program, file: &Value) {
        let layout = self.layout;
        let is_broker = layout.cluster.brokers.contains_key(&node_id);
        // On the other routes, the controllers start after the first restart of each broker.
        let has_quorum = layout.route == Route::ApacheBrokers || self.phase != "prepare";
        let ends_majority =
            has_quorum && layout.voters.contains_key(&node_id) && layout.voters.len() < FAULT_TOLERANT_VOTERS;
        let has_downtime = ends_majority || (is_broker && layout.cluster.partitions_without_spare_replica > 0);
        let commands = &self.commands;
        let line = commands
            .bootstrap_server()
            .and(if has_quorum { commands.quorum() } else { CommandLine::default() })
            .words(if has_downtime { "--wait --accept-downtime" } else { "--wait" })
            .and(if has_quorum { commands.logins() } else { commands.broker_login() });
        self.run("", &line.for_shell(&format!("kedge migrate safe-to-restart {node_id}")));
        self.stop(node_id, from);
        self.start(node_id, to, file);
        if is_broker {
            self.wait_until_in_sync();
        }
    }

    fn stop(&mut self, node_id: BrokerId, program: Program) {
        let (_, home) = program.mark_and_home();
        let role = self.role(node_id);
        let command = match self.layout.shares_its_host(node_id) {
            false => format!("\"${home}/bin/kafka-server-stop.sh\""),
            true => format!(
                "# This host has other nodes, which kafka-server-stop.sh would stop too.\n\
                 kill \"${{{}_{node_id}_PID:?set it to the process ID of {role} {node_id}}}\"",
                role.to_ascii_uppercase()
            ),
        };
        self.run(&format!("stop={node_id}"), &command);
    }

    fn start(&mut self, node_id: BrokerId, program: Program, file: &Value) {
        let (mark, home) = program.mark_and_home();
        self.run(
            &format!("start={mark} node={node_id}"),
            &format!("\"${home}/bin/kafka-server-start.sh\" -daemon {file}"),
        );
    }

    fn wait_until_in_sync(&mut self) {
        let topics = CommandLine::new("topics").and(self.commands.bootstrap_server());
        self.kedge(
            "again silent",
            topics.words("--describe --under-replicated-partitions").and(self.commands.broker_login()),
        );
    }

    /// What the broker ran when the plan was written.
    fn original_program(&self, broker_id: BrokerId) -> Program {
        self.layout.cluster.brokers[&broker_id].apache_release.map_or(Program::Kedge, |_| Program::Apache)
    }
}
