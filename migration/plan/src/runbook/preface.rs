//! What the runbook says before its first step. Pure.

use kedge_files::names::run::{CLIENT_FILE, SECRET_FILE};
use kedge_report::view::quoted;

use super::Runbook;
use crate::{
    controller_listener::Credentials,
    routes::{Plan, Route},
    steps::Target,
    upgrade::Upgrade,
};

/// The commands' `--bootstrap-server` has at most this many brokers.
const BOOTSTRAP_SERVERS: usize = 3;

impl Runbook<'_> {
    pub(super) fn introduction(&mut self, plan: &Plan) {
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
        let handover = route
            .handover_restarts()
            .filter(|_| layout.target != Target::Apache3)
            .map(|it| format!("\n- To end on Apache Kafka 4: another {it}"));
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

    pub(super) fn preparations(&mut self, plan: &Plan) {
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
            let warning = ", and Kedge logs a warning about it that you can ignore";
            self.say(&format!(
                "The steps append lines to a copy of each broker's file. A line that repeats a key replaces the earlier one{}.",
                if layout.route == Route::Apache { "" } else { warning }
            ));
        }
        self.repeat_warnings(plan);
        self.say("Set these variables in every shell, and correct the installations for your hosts, as far as the steps use them:");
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
        let mut lines = variables.map(|(name, value)| format!("{name}={}", quoted(&value))).to_vec();
        if layout.upgrade == Some(Upgrade::ProgramAndProtocol) {
            lines.insert(1, "KAFKA_3_HOME=/opt/kafka-3.9".to_owned());
        }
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
                 therefore uses PLAIN, with a new user for the nodes. Its password is in `{SECRET_FILE}`. On every \
                 host, that file must belong to the user that runs Kafka, and have the mode 0600.{clear_text}"
            ));
        }
        if listener.is_secured() && self.has_references() {
            self.say(
                "**Keep this directory and the brokers' original files until the step `clean-up` is complete.** The new \
                 files refer to them for passwords and other settings.",
            );
        }
        let has_client_file = self.files.texts.contains_key(CLIENT_FILE);
        if has_client_file {
            self.say(&format!(
                "The commands connect to the controllers with `--controller-config` and `{CLIENT_FILE}`. Pass it \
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
}
