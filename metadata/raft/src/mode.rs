//! The two modes of a voter, and what they have in common.
//!
//! A `Mode` is a handle, and a request that took one just before a change still holds the voter of the old mode. That is safe because the
//! [supervisor](crate::handover::supervisor) stops the old voter before it changes the directory, and a stopped voter of either kind grants
//! no vote, acknowledges nothing and writes no file. A caller that needs several values to fit together takes one `Mode` and reads all of
//! them from it.

use std::sync::Arc;

use kedge_metadata_state::{Image, MetadataLogId, voters::VoterSet};
use kedge_metadata_store::{LeaderAndEpoch, handover::VoterStatus};

use crate::{openraft_voter::OpenraftVoter, passive::PassiveVoter};

/// What runs on the voter's directory. During a change of mode, it is the stopped voter of the old mode.
#[derive(Clone)]
pub(crate) enum Mode {
    Openraft(Arc<OpenraftVoter>),
    Passive(Arc<PassiveVoter>),
}

impl Mode {
    pub(crate) fn openraft(&self) -> Option<Arc<OpenraftVoter>> {
        match self {
            Mode::Openraft(voter) => Some(voter.clone()),
            Mode::Passive(_) => None,
        }
    }

    pub(crate) fn status(&self) -> VoterStatus {
        match self {
            Mode::Openraft(voter) => voter.status(),
            Mode::Passive(voter) => voter.status(),
        }
    }

    /// The voters that count on this node, whether they are committed or not. None in a static quorum, and until a new node knows them.
    pub(crate) fn dynamic_voters(&self) -> Option<VoterSet> {
        match self {
            Mode::Openraft(voter) => voter.leadership.members().voters(),
            Mode::Passive(voter) => voter.dynamic_voters(),
        }
    }

    pub(crate) fn high_watermark(&self) -> i64 {
        match self {
            Mode::Openraft(voter) => voter.log.high_watermark(),
            Mode::Passive(voter) => voter.committed().point.end_offset,
        }
    }

    pub(crate) fn image(&self) -> Arc<Image> {
        match self {
            Mode::Openraft(voter) => voter.log.image(),
            Mode::Passive(voter) => voter.committed().image,
        }
    }

    pub(crate) fn log_id(&self) -> Option<MetadataLogId> {
        match self {
            Mode::Openraft(voter) => voter.log_id.lock().id().cloned(),
            Mode::Passive(voter) => voter.log_id(),
        }
    }

    pub(crate) fn leader_and_epoch(&self) -> LeaderAndEpoch {
        match self {
            Mode::Openraft(voter) => voter.log.leader_and_epoch(),
            Mode::Passive(voter) => voter.leader_and_epoch(),
        }
    }

    /// Why it has stopped without having been told to, if it has.
    pub(crate) fn failure(&self) -> Option<String> {
        match self {
            Mode::Openraft(voter) => voter.failure(),
            Mode::Passive(voter) => voter.failure(),
        }
    }

    /// Completes with the reason when a running voter fails.
    pub(crate) async fn failed(&self) -> String {
        match self {
            Mode::Openraft(voter) => voter.ended().await,
            Mode::Passive(voter) => voter.failed().await,
        }
    }
}
