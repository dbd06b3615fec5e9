//! Gives the plan's commands the values of this run and of its hosts.

use std::path::{Path, PathBuf};

use kedge_admin::logins::LoginArgs;
use kedge_files::names::run::{CLIENT_FILE, MIGRATION_FILE};
use kedge_net::clock::{Clock as _, SystemClock};
use kedge_plan::{
    commands::{Commands, OfflineNode, Value},
    procedure::Procedure,
};

use super::Settings;
use crate::protocol::Assignment;

/// The client files of the command line, or else those of the plan.
pub fn logins(given: &LoginArgs, plan_dir: &Path, procedure: &Procedure) -> LoginArgs {
    let mut logins = given.clone();
    logins.command_config = logins.command_config.or(procedure.paths.command_config.as_ref().map(PathBuf::from));
    logins.command_config = logins.command_config();
    logins.controller_config =
        logins.controller_config.or(procedure.has_client_file.then(|| plan_dir.join(CLIENT_FILE)));
    logins
}

/// The commands have the current time, so they must not be kept.
pub(super) fn current(settings: &Settings, procedure: &Procedure) -> Commands {
    let logins = logins(&settings.logins, &settings.plan_dir, procedure);
    let brokers: Vec<&str> = procedure.nodes.values().filter_map(|node| node.broker_address.as_deref()).collect();
    let controllers: Vec<&str> = procedure.voters().map(|(_, address)| address).collect();
    Commands {
        cluster_id: Value::text(&procedure.cluster_id),
        zookeeper: Value::text(&procedure.zookeeper),
        brokers: Value::Text(brokers.join(",")),
        controllers: Value::Text(controllers.join(",")),
        voters: procedure.voters().map(|(id, address)| (id, address.to_owned())).collect(),
        target: procedure.target,
        release_version: procedure.release_version.as_ref().map(Value::text),
        plan_dir: Value::path(&settings.plan_dir),
        from: procedure.paths.from.as_ref().map(Value::text),
        command_config: logins.command_config.map(Value::path),
        controller_config: logins.controller_config.map(Value::path),
        time: SystemClock.now_ms().to_string(),
        wait_timeout: Some(Value::text(settings.options.timeout.as_secs())),
        has_canary: settings.has_canary,
        signing_key: settings.signing_key.as_ref().map(Value::path),
    }
}

pub(super) fn offline_node(node: &Assignment) -> OfflineNode {
    OfflineNode {
        file: Value::Text(node.file(MIGRATION_FILE)),
        controller: node.node.controller_dir.as_ref().map(|dir| (node.node_id, Value::text(dir))),
    }
}
