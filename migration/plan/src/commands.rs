//! The arguments of the `kedge` commands that a run executes. They are the commands of the runbook. No shell is involved.

use std::path::{Path, PathBuf};

use kedge_config::host_and_port;
use kedge_metadata_state::metadata_version::METADATA_VERSION_FEATURE;
use kedge_net::clock::{Clock as _, SystemClock};
use kedge_plan::{files::CLIENT_FILE_NAME, procedure::Procedure, steps::Target};
use kedge_run::{
    operations::ClusterOperation,
    protocol::{Assignment, BUNDLE_FILE, KRAFT_FILE, MIGRATION_FILE},
};

use super::RunArgs;
use crate::logins::LoginArgs;

pub(super) type Words = Vec<String>;

pub(super) struct Commands<'a> {
    args: &'a RunArgs,
    procedure: &'a Procedure,
    pub logins: LoginArgs,
}

/// `fixed` is split at its spaces, so it must not contain a value.
fn line(fixed: &str, options: &[&Words]) -> Words {
    fixed.split(' ').map(str::to_owned).chain(options.iter().copied().flatten().cloned()).collect()
}

/// One word, so that a value is never taken for an option.
fn option(name: &str, value: impl AsRef<Path>) -> Words {
    vec![format!("--{name}={}", value.as_ref().display())]
}

fn optional(name: &str, value: Option<impl AsRef<Path>>) -> Words {
    value.map(|value| option(name, value)).unwrap_or_default()
}

fn list(items: impl Iterator<Item = String>) -> String {
    items.collect::<Vec<_>>().join(",")
}

/// The name has the time, because an existing file is refused.
fn backup_name(next_step: &str) -> String {
    format!("before-{next_step}-{}.backup", SystemClock.now_ms())
}

impl<'a> Commands<'a> {
    pub(super) fn new(args: &'a RunArgs, procedure: &'a Procedure) -> Commands<'a> {
        let mut logins = args.logins.clone();
        logins.command_config = logins.command_config.or(procedure.paths.command_config.as_ref().map(PathBuf::from));
        logins.command_config = logins.command_config();
        logins.controller_config =
            logins.controller_config.or(procedure.has_client_file.then(|| args.plan.join(CLIENT_FILE_NAME)));
        Commands { args, procedure, logins }
    }

    fn execute(&self) -> Words {
        line("--execute", &[&option("cluster", &self.procedure.cluster_id)])
    }

    fn brokers(&self, config_option: &str) -> Words {
        let addresses = list(self.procedure.nodes.values().filter_map(|node| node.broker_address.clone()));
        [option("bootstrap-server", addresses), optional(config_option, self.logins.command_config.as_ref())].concat()
    }

    pub(super) fn of_cluster(&self, operation: ClusterOperation) -> Words {
        use ClusterOperation as C;
        let Commands { args, procedure, logins } = self;
        let logins = &[
            optional("command-config", logins.command_config.as_ref()),
            optional("controller-config", logins.controller_config.as_ref()),
        ]
        .concat();
        let zookeeper =
            &[option("zookeeper", &procedure.zookeeper), optional("from", procedure.paths.from.as_ref())].concat();
        let quorum =
            &[option("bootstrap-controller", list(procedure.voters().map(|(_, it)| it.to_owned()))), logins.clone()]
                .concat();
        let execute = &self.execute();
        let wait = &line("--wait", &[&option("wait-timeout", args.wait_timeout.to_string())]);
        match operation {
            C::Rehearse => line("migrate rehearse", &[zookeeper, logins]),
            C::Prepare => {
                let ports = procedure
                    .voters()
                    .map(|(id, it)| format!("{id}:{}", host_and_port(it).map_or(0, |(_, port)| port)));
                line("migrate prepare", &[zookeeper, logins, &option("on-brokers", list(ports)), execute])
            }
            C::Dismiss => line("migrate dismiss", &[zookeeper, logins, execute]),
            C::Preflight => line("migrate preflight --json", &[zookeeper, quorum]),
            C::MonitorOn if args.no_canary => line("migrate monitor --guard-rails=on", &[quorum]),
            C::MonitorOn => line("migrate monitor --guard-rails=on --canary=on", &[quorum]),
            C::MonitorOff => line("migrate monitor --guard-rails=off --canary=off", &[quorum]),
            C::Start => line("migrate start", &[zookeeper, quorum, execute, wait]),
            C::Verify => line("migrate verify", &[quorum]),
            C::PreviewRollback => line("migrate rollback", &[quorum]),
            C::Rollback => line("migrate rollback", &[quorum, execute, wait]),
            C::PreviewFinalize => line("migrate finalize", &[quorum]),
            C::BackUp => line(
                "metadata-quorum",
                &[quorum, &line("backup", &[&option("out", args.plan.join(backup_name("finalize")))])],
            ),
            C::Finalize => line("migrate finalize", &[quorum, execute, wait]),
            C::Report => line(
                "migrate report",
                &[quorum, &option("out", args.plan.join("report")), &optional("sign", args.sign.as_ref())],
            ),
            C::CheckApache4 => line("handover check --json", &[quorum]),
            C::Release(id) => line("handover release", &[quorum, &option("voter", id.to_string()), execute]),
            C::PreviewHandover => line("handover start", &[quorum]),
            C::HandOver => line("handover start", &[quorum, execute]),
            C::PreviewTake => line("handover take", &[quorum]),
            C::Take => line("handover take", &[quorum, execute]),
            C::ElectPreferredLeaders => line(
                "leader-election --election-type=preferred --all-topic-partitions",
                &[&self.brokers("admin.config")],
            ),
        }
    }

    /// `levels` has one `NAME=LEVEL` on each line.
    pub(super) fn upgrade_features(&self, levels: &str, is_preview: bool) -> Words {
        // The tool sends one request for each feature, and the others depend on the new metadata.version.
        let (first, others): (Vec<&str>, Vec<&str>) =
            levels.lines().partition(|level| level.starts_with(METADATA_VERSION_FEATURE));
        let levels = if is_preview { first } else { [first, others].concat() };
        let levels: Words = levels.into_iter().flat_map(|level| option("feature", level)).collect();
        let upgrade = line(if is_preview { "upgrade --dry-run" } else { "upgrade" }, &[&levels]);
        line("features", &[&self.brokers("command-config"), &upgrade])
    }

    pub(super) fn format(&self, node: &Assignment) -> Words {
        let release = optional("release-version", self.procedure.release_version.as_ref());
        line(
            "storage format --ignore-formatted",
            &[&option("cluster-id", &node.cluster_id), &option("config", node.file(MIGRATION_FILE)), &release],
        )
    }

    pub(super) fn back_up_voter(node: &Assignment) -> Words {
        line(
            "metadata-quorum backup",
            &[&option("config", node.file(KRAFT_FILE)), &option("out", node.file(&backup_name("upgrade")))],
        )
    }

    fn offline_quorum(&self) -> Words {
        let voters = list(self.procedure.voters().map(|(id, address)| format!("{id}@{address}")));
        line(
            if self.procedure.target == Target::Kedge { "--to=kedge" } else { "--to=apache" },
            &[&option("voters", voters)],
        )
    }

    fn offline_node(node: &Assignment) -> Words {
        let controller = node
            .node
            .controller_dir
            .as_ref()
            .map(|dir| [option("controller", node.node_id.to_string()), option("log-dir", dir)].concat());
        [option("from", node.file(MIGRATION_FILE)), controller.unwrap_or_default()].concat()
    }

    pub(super) fn check_offline(&self, node: &Assignment) -> Words {
        line("migrate offline plan", &[&Self::offline_node(node), &self.offline_quorum()])
    }

    pub(super) fn export(&self, node: &Assignment) -> Words {
        line(
            "migrate offline export",
            &[
                &Self::offline_node(node),
                &self.offline_quorum(),
                &option("bundle", node.file(BUNDLE_FILE)),
                &self.execute(),
            ],
        )
    }

    pub(super) fn adopt(&self, node: &Assignment) -> Words {
        let files = [option("bundle", node.file(BUNDLE_FILE)), option("write", node.file(KRAFT_FILE))].concat();
        line("migrate offline adopt", &[&Self::offline_node(node), &files, &self.execute()])
    }

    pub(super) fn cancel(&self, node: &Assignment) -> Words {
        line("migrate offline cancel", &[&Self::offline_node(node), &self.execute()])
    }
}

/// The command without its options, for messages.
pub(super) fn name(words: &[String]) -> String {
    let shown =
        words.iter().filter(|word| !word.starts_with('-') || ["--execute", "--dry-run"].contains(&word.as_str()));
    format!("kedge {}", shown.cloned().collect::<Vec<_>>().join(" "))
}

#[cfg(test)]
mod tests;
