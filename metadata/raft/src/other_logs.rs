//! What a voter does about requests from the controllers of another metadata log (`docs/decisions/quorum-recovery.md#the-id-of-a-metadata-log`).
//!
//! Raft takes two entries with the same term and index for equal. That is false for the logs of two quorums, and a cluster gets a second
//! quorum if its controllers are formatted again or recovered. A leader of one would then append to the other's log, or truncate it. Each
//! request therefore names the ID of its sender's log, and [`OtherLogs::check`] refuses it before openraft sees it. The check needs an ID
//! on both sides, so it does not cover a log that has none yet, or Apache Kafka. `tests/it/other_logs.rs` formats two of three voters
//! again.

use std::{collections::BTreeSet, sync::Arc};

use kedge_metadata_state::MetadataLogId;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

const ADVICE: &str = "One of them was formatted again. Keep both directories until you know which log is the right one. See \
    \"Controllers have different metadata logs\" in docs/troubleshooting.md";
pub(crate) const ADVICE_AFTER_RECOVERY: &str = "The quorum was recovered. Stop the controller that still has the earlier log, and run \
    kedge metadata-quorum reset-controller there (docs/recovery.md)";

/// The ID of a voter's log, from the moment at which a restart would find it. Heartbeats read it, so it has a lock of its own.
pub(crate) type StoredLogId = Arc<Mutex<SendersLog>>;

/// What a request says about the log of its sender.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum SendersLog {
    /// This kind of request has no place for it.
    #[default]
    NotStated,
    /// The sender has not applied an ID yet.
    WithoutId,
    Id(MetadataLogId),
    /// The log was recovered, and the sender knows of no commit since.
    JustRecovered(MetadataLogId),
}

impl SendersLog {
    pub(crate) fn new(id: Option<MetadataLogId>, end_offset: i64) -> SendersLog {
        match id {
            Some(id) if id.is_just_recovered(end_offset) => SendersLog::JustRecovered(id),
            Some(id) => SendersLog::Id(id),
            None => SendersLog::WithoutId,
        }
    }

    pub(crate) fn id(&self) -> Option<&MetadataLogId> {
        match self {
            SendersLog::Id(id) | SendersLog::JustRecovered(id) => Some(id),
            SendersLog::NotStated | SendersLog::WithoutId => None,
        }
    }

    pub(crate) fn is_just_recovered(&self) -> bool {
        matches!(self, SendersLog::JustRecovered(_))
    }
}

/// Whether this voter's log has replaced the sender's by a recovery, so that the sender has to stay out of elections.
///
/// Both logs then have the same origin, and the later ID is the recovered one. It counts only once it has committed something. Before that,
/// the recovered voter is still checking that the old quorum has no leader, and a recovery that was run by mistake must not stop a quorum
/// that works.
pub(crate) fn supersedes(own: &MetadataLogId, own_end_offset: i64, of_sender: &MetadataLogId) -> bool {
    own.origin() == of_sender.origin() && own > of_sender && !own.is_just_recovered(own_end_offset)
}

/// Whether this voter's log was begun by formatting, while the sender's log already existed. An ID begins with the time of its creation. Of
/// two such logs, the earlier one is taken for the cluster's metadata.
pub(crate) fn was_formatted_after(own: &MetadataLogId, of_sender: &MetadataLogId) -> bool {
    own.recovery().is_none() && of_sender.origin() < own.origin()
}

/// The leaders from which this process has had requests.
#[derive(Default)]
enum Leaders {
    #[default]
    None,
    /// The voter's log was empty before the first request, and all of them have named this ID.
    OfOneLog(MetadataLogId),
    Any,
}

#[derive(Default)]
pub(crate) struct OtherLogs {
    /// The controllers whose last request came from another log. They send several a second, and each is logged once.
    reported: Mutex<BTreeSet<i32>>,
    leaders: Mutex<Leaders>,
}

impl OtherLogs {
    /// Notes a leader's request before Raft gets it.
    pub(crate) fn note_leader(&self, of_leader: &SendersLog, is_log_empty: impl FnOnce() -> bool) {
        let mut leaders = self.leaders.lock();
        *leaders = match (&*leaders, of_leader.id()) {
            (Leaders::None, Some(id)) if is_log_empty() => Leaders::OfOneLog(id.clone()),
            (Leaders::OfOneLog(only), Some(id)) if only == id => return,
            _ => Leaders::Any,
        };
    }

    /// Whether all of this voter's entries come from that log. They may still have a former ID of it, because an earlier version of
    /// Kedge deletes the ID when it copies ZooKeeper.
    fn is_copy_of(&self, id: &MetadataLogId) -> bool {
        matches!(&*self.leaders.lock(), Leaders::OfOneLog(only) if only == id)
    }

    /// Fails if the two logs are known to differ.
    pub(crate) fn check(
        &self,
        own: Option<&MetadataLogId>,
        sender_id: i32,
        of_sender: &SendersLog,
        is_newcomer: bool,
    ) -> Result<(), String> {
        let (Some(own), Some(other)) = (own, of_sender.id()) else { return Ok(()) };
        if own == other || (is_newcomer && self.is_copy_of(other)) {
            self.reported.lock().remove(&sender_id);
            return Ok(());
        }
        let advice = if own.max(other).recovery().is_some() { ADVICE_AFTER_RECOVERY } else { ADVICE };
        let problem = format!(
            "controller {sender_id} has the metadata log {other}, but this controller has the log {own}. {advice}"
        );
        if self.reported.lock().insert(sender_id) {
            tracing::error!("rejecting Raft requests: {problem}");
        }
        Err(problem)
    }
}
