//! What a command has found and done. It is also the document that `--json` prints. Pure.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{BrokerId, Image};
use kedge_migration::{
    codes::{self, Code},
    node_api::ProblemView,
    readiness::Problem,
    verify::ZooKeeperClient,
};
use serde::Serialize;

use crate::options::Target;

/// The problems that `--accept-loss` turns into warnings.
const LOSSES: [Code; 3] = [codes::OFFLINE_MISSING_REPLICAS, codes::OFFLINE_NOT_EQUAL, codes::OFFLINE_UNCLEAN_SHUTDOWN];

/// See the module. It contains no secret.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Report {
    /// The cluster.
    pub cluster_id: String,
    /// The program that the nodes start with.
    pub target: Option<Target>,
    /// The address of each voter.
    pub voters: BTreeMap<BrokerId, String>,
    /// The ID of the bundle that was written or adopted.
    pub export_id: Option<String>,
    /// What the converted metadata contains.
    pub metadata: Option<Counts>,
    /// How the second reader read ZooKeeper, if it found the converted metadata equal.
    pub verified: Option<ZooKeeperClient>,
    /// The node that the command is about.
    pub node: Option<NodeReport>,
    /// The problems, by code.
    pub problems: Vec<ProblemView>,
    /// The changes that the command has made or, in a preview, would make.
    pub steps: Vec<String>,
    /// The steps were carried out.
    pub is_executed: bool,
    /// The node has already run in KRaft mode, so `adopt` had nothing to do.
    pub is_already_converted: bool,
    /// The nodes on which `adopt`, or `cancel`, must still run.
    pub remaining_nodes: BTreeSet<BrokerId>,
    /// This command has taken the lock, or has found it taken by an earlier attempt.
    #[serde(skip)]
    pub(crate) has_lock: bool,
}

/// The size of the converted metadata.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[allow(missing_docs, reason = "each field counts what it is named after")]
pub struct Counts {
    pub topics: usize,
    pub partitions: usize,
    pub configs: usize,
    pub acls: usize,
    pub quotas: usize,
    pub scram_credentials: usize,
    pub delegation_tokens: usize,
}

/// One node of the converted cluster.
#[derive(Clone, Debug, Default, Serialize)]
pub struct NodeReport {
    /// Its `node.id`.
    pub node_id: BrokerId,
    /// Its `process.roles`.
    pub roles: String,
    /// The partition directories on its disks.
    pub replicas: usize,
    /// How its new properties file differs from the broker's.
    pub file_changes: Vec<String>,
}

impl Counts {
    pub(crate) fn of(image: &Image) -> Counts {
        Counts {
            topics: image.topics.by_id.len(),
            partitions: image.topics.by_id.values().map(|topic| topic.partitions.len()).sum(),
            configs: image.configs.by_resource.values().map(|values| values.len()).sum(),
            acls: image.security.acls.len(),
            quotas: image.security.client_quotas.len(),
            scram_credentials: image.security.scram.len(),
            delegation_tokens: image.security.delegation_tokens.len(),
        }
    }
}

impl Report {
    /// Whether a problem blocks the command.
    pub fn is_blocked(&self) -> bool {
        self.problems.iter().any(|problem| problem.is_blocking)
    }

    /// Adds problems. Those with the same code become one, and those without a place are left out.
    pub(crate) fn add(&mut self, problems: impl IntoIterator<Item = Problem>) {
        for problem in problems.into_iter().filter(|problem| problem.count > 0) {
            let mut view = ProblemView::from(&problem);
            if let Some(fix) = offline_fix(problem.code) {
                fix.clone_into(&mut view.fix);
            }
            view.add_to(&mut self.problems);
        }
    }

    pub(crate) fn has(&self, code: Code) -> bool {
        self.problems.iter().any(|problem| problem.is(code))
    }

    pub(crate) fn accept_losses(&mut self) {
        for problem in &mut self.problems {
            problem.is_blocking &= !problem.is_any_of(&LOSSES);
        }
    }
}

/// The fix for a shared code whose usual one is meant for a live migration.
fn offline_fix(code: Code) -> Option<&'static str> {
    match code {
        codes::BAD_ZNODES => Some("Repair every listed znode, then run the command again."),
        codes::PASSWORDS_UNREADABLE => Some(
            "Set password.encoder.secret in the --from file to the brokers' secret. If they use different secrets, \
             move these configs to their properties files.",
        ),
        _ => None,
    }
}
