//! What a voter does about requests from the controllers of another metadata log (`docs/decisions/0036-the-id-of-a-metadata-log.md`).

use std::{collections::BTreeSet, sync::Arc};

use kedge_metadata_state::MetadataLogId;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

const ADVICE: &str = "See \"Controllers have different metadata logs\" in docs/troubleshooting.md";

/// The ID of a voter's log, from the moment at which a restart would find it. Heartbeats read it, so it has a lock of its own.
pub(crate) type StoredLogId = Arc<Mutex<Option<MetadataLogId>>>;

/// What a request says about the log of its sender.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum SendersLog {
    /// The sender runs an earlier version, or this kind of request has no place for it.
    #[default]
    NotStated,
    /// The sender has not applied an ID yet.
    WithoutId,
    Id(MetadataLogId),
}

/// The controllers whose last request came from another log. They send several a second, and each is logged once.
#[derive(Default)]
pub(crate) struct OtherLogs(Mutex<BTreeSet<i32>>);

impl OtherLogs {
    /// Fails if the two logs are known to differ.
    pub(crate) fn check(
        &self,
        own: Option<&MetadataLogId>,
        sender_id: i32,
        of_sender: &SendersLog,
    ) -> Result<(), String> {
        let (Some(own), SendersLog::Id(other)) = (own, of_sender) else { return Ok(()) };
        if own == other {
            self.0.lock().remove(&sender_id);
            return Ok(());
        }
        let problem = format!(
            "controller {sender_id} has the metadata log {other}, but this controller has the log {own}. One of them was \
             formatted again. Keep both directories until you know which log is the right one. {ADVICE}"
        );
        if self.0.lock().insert(sender_id) {
            tracing::error!("rejecting Raft requests: {problem}");
        }
        Err(problem)
    }
}
