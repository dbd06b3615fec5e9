//! The handover of the quorum to Apache Kafka, and back. [`kedge_metadata_store::handover`] has the rules and the argument for them, so
//! read that first.
//!
//! - [`supervisor`]: the task that changes a voter's mode.
//! - [`directory`]: what a change does to the voter's files.
//! - `conversion`: the Raft entries that a take makes of a log.
//! - [`observer`]: the task by which a controller that is no voter finds an Apache Kafka leader.
//! - [`take_back`]: the task that takes the quorum back when Apache Kafka does not lead it.
//!
//! This file has the leader's part: the barrier that a release waits for, and the seal.
//!
//! # The barrier
//!
//! A follower that is to be released stops first, and then asks the leader to commit an entry that changes nothing. Only voters that still
//! run openraft can acknowledge it, so its commit proves that they are a majority. The released voters are then a minority, and Apache
//! Kafka cannot be elected before the seal. If the follower asked first and stopped afterwards, two releases at the same time could each
//! count the other, and leave Kedge without a majority.
//!
//! # The seal
//!
//! The leader takes the lock for proposals, waits until an Apache Kafka voter has fetched the whole log, and only then commits the seal.
//! That voter can therefore win the next election at once. Without the lock, a change could be committed after the check, and the passive
//! voters would have to refuse the successor. If the seal came first, a successor that cannot catch up would cost an outage, and not just a
//! refused command. It first waits for the end of any change of the voters, so that the last VotersRecord lists the voters that count.
//!
//! The seal is an entry, and not a message, so that it survives the leader. Each voter that applies it refuses all later entries and
//! becomes passive, whoever leads by then. If the leader loses its majority before the seal is committed, the caller gets
//! [`HandoverError::Unknown`]. The next leader either commits the seal or drops it, and all voters agree on which.
//!
//! `only_a_minority_is_released_even_at_the_same_time`, `under_a_stream_of_writes_all_logs_end_at_the_seal` and
//! `a_voter_dies_at_any_moment_of_the_seal` in `tests/it/handover/scenarios.rs` check this.

mod conversion;
pub(crate) mod directory;
pub(crate) mod observer;
pub(crate) mod supervisor;
pub(crate) mod take_back;

use std::{collections::BTreeSet, time::Duration};

use kedge_metadata_store::voter_change::VoterChangeError;
use tokio::time::Instant;

use crate::{entry::MetadataEntry, openraft_voter::OpenraftVoter};

/// How often the leader looks whether its successor has fetched the whole log.
const CATCH_UP_POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Why a step of a handover was not carried out.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HandoverError {
    /// The step does not apply to the voter's current mode or log.
    #[error("the voter's mode or log has changed")]
    WrongState,
    /// The seal has to wait for the VotersRecord.
    #[error("a change of the voters is in progress")]
    VotersChanging,
    /// Only a follower can be released.
    #[error("the voter is the leader, or follows none")]
    NotFollower,
    /// Only the leader can seal the log.
    #[error("the voter is not the leader")]
    NotLeader,
    /// The voter is needed, and runs openraft again.
    #[error("the leader could not commit without this voter ({0})")]
    NoMajority(String),
    /// The log was not sealed, and metadata changes go on.
    #[error("no Apache Kafka 4 voter has fetched the whole log")]
    NoSuccessor,
    /// The seal was proposed. It may still be committed.
    #[error("the outcome of the seal is not known")]
    Unknown,
    /// The voter no longer works.
    #[error("the voter has stopped: {0}")]
    Stopped(String),
}

impl OpenraftVoter {
    /// Commits an entry that changes nothing.
    pub(crate) async fn commit_barrier(&self) -> Result<(), String> {
        let epoch = self.established_epoch().ok_or_else(|| HandoverError::NotLeader.to_string())?;
        let write = self.raft.client_write(MetadataEntry::barrier(epoch, (self.leadership.clock)()));
        match tokio::time::timeout(self.config.timeouts.election, write).await {
            Ok(written) => written.map(drop).map_err(|error| error.to_string()),
            Err(_) => Err("no majority of the voters responded".to_owned()),
        }
    }

    /// Holds metadata changes back until one of the `candidates` has fetched the whole log, and then commits the seal. Returns this
    /// leader's epoch and that successor.
    pub(crate) async fn seal(&self, candidates: &BTreeSet<i32>) -> Result<(i32, i32), HandoverError> {
        let timeouts = self.config.timeouts;
        let _reconfiguring = match self.reconfiguration.begin(Instant::now() + timeouts.commit).await {
            Ok(permit) => permit,
            Err(VoterChangeError::NotLeader) => return Err(HandoverError::NotLeader),
            Err(_) => return Err(HandoverError::VotersChanging),
        };
        let candidates = &(candidates & &self.leadership.voter_ids().into_iter().collect());
        let proposing = tokio::time::timeout(timeouts.commit, self.leadership.proposing.lock()).await;
        let _proposing = proposing.map_err(|_| HandoverError::NotLeader)?;
        let epoch = self.established_epoch().ok_or(HandoverError::NotLeader)?;
        let end_offset = self.log.high_watermark();
        let successor = tokio::time::timeout(timeouts.election, self.successor(candidates, end_offset)).await;
        let successor_id = successor.map_err(|_| HandoverError::NoSuccessor)?;
        let seal = MetadataEntry::seal(epoch, end_offset, (self.leadership.clock)());
        // The supervisor may stop openraft before the write returns, so only the state machine can tell how it went.
        let _ = tokio::time::timeout(timeouts.commit, self.raft.client_write(seal)).await;
        if !self.shared.core().is_sealed {
            return Err(HandoverError::Unknown);
        }
        self.leadership.end_term(epoch);
        tracing::info!(epoch, end_offset, successor_id, "sealed the metadata log for the handover to Apache Kafka");
        Ok((epoch, successor_id))
    }

    /// Waits for a candidate that runs Apache Kafka and has recently fetched at this offset.
    async fn successor(&self, candidates: &BTreeSet<i32>, end_offset: i64) -> i32 {
        let silence_ms = self.config.timeouts.silence.as_millis() as i64;
        loop {
            let ready = self.log.apache_voters().into_iter().find(|voter| {
                candidates.contains(&voter.replica_id)
                    && voter.log_end_offset == end_offset
                    && voter.last_fetch_age_ms.is_some_and(|age_ms| age_ms <= silence_ms)
            });
            if let Some(voter) = ready {
                return voter.replica_id;
            }
            tokio::time::sleep(CATCH_UP_POLL_INTERVAL).await;
        }
    }
}
