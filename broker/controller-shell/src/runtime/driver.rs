//! What the migration's driver asks of a term: freeze, thaw, and commits of its own. The quorum asks for its VotersRecord in the same way.

use kedge_controller::liveness::Liveness;
use kedge_metadata_state::{Delta, Image, Record, records::MetadataRecord};
use kedge_metadata_store::{CommitError, CommitReply, Fence, Outcome, Unit};
use tokio::sync::oneshot;
use tracing::info;

use super::{ActiveTerm, Runtime, catch_up_scans, gate::Control, replay};
use crate::crash_points;

/// A commit that ended the term.
pub(super) struct FailedCommit {
    done: oneshot::Sender<CommitReply>,
    outcome: CommitReply,
}

impl FailedCommit {
    /// Answers. Whoever asked may have given up.
    pub(super) fn answer(self) {
        let _ = self.done.send(self.outcome);
    }
}

impl Runtime {
    /// Carries out a request, unless it was made for another term. An error ends the term.
    pub(super) async fn on_control(&mut self, active_term: &mut ActiveTerm, control: Control) -> Result<(), String> {
        if control.controller_epoch() != active_term.term.controller_epoch {
            control.refuse();
            return Ok(());
        }
        match control {
            Control::Freeze { is_frozen, done, .. } => {
                self.set_frozen(active_term, is_frozen);
                let _ = done.send(true);
                Ok(())
            }
            Control::RecordVoters { done, .. } => {
                crash_points::hit(crash_points::BEFORE_VOTERS_RECORD);
                let committed = self.config.store.commit_voters_record(&active_term.term).await;
                let _ = done.send(committed.is_ok());
                let position = committed.map_err(|error| format!("the VotersRecord was not committed: {error}"))?;
                // The next decision derives broker epochs from the position.
                active_term.position = position.unwrap_or(active_term.position);
                Ok(())
            }
            Control::Commit { batches, done, .. } => match self.commit_batches(active_term, batches).await {
                Ok(()) => {
                    let _ = done.send(CommitReply::Committed);
                    Ok(())
                }
                Err((outcome, reason)) => {
                    active_term.failed_commit = Some(FailedCommit { done, outcome });
                    Err(format!("a migration commit failed: {reason}"))
                }
            },
        }
    }

    fn set_frozen(&self, active_term: &mut ActiveTerm, is_frozen: bool) {
        if active_term.soft.is_frozen == is_frozen {
            return;
        }
        active_term.soft.is_frozen = is_frozen;
        info!(
            node_id = self.config.node_id,
            is_frozen, "[Controller] the migration paused or resumed metadata changes"
        );
        if !is_frozen {
            // No broker was fenced during the freeze, whether or not it sent heartbeats, so each one begins a new session.
            let session_timeout_ms = self.config.settings.broker_session_timeout_ms;
            let now = self.config.clock.monotonic_now();
            active_term.soft.liveness =
                Liveness::activate(&active_term.image, session_timeout_ms, now, active_term.position.0);
            // What was committed meanwhile was not looked at.
            active_term.scans.extend(catch_up_scans());
            active_term.must_check_eligibility = true;
        }
    }

    /// One entry per batch. The image and the listener see all of it at once.
    async fn commit_batches(
        &mut self,
        active_term: &mut ActiveTerm,
        batches: Vec<Vec<Record>>,
    ) -> Result<(), (CommitReply, String)> {
        let at = self.config.clock.now_ms();
        let mut delta = Delta::new(&active_term.image);
        let mut position = active_term.position;
        let batches = crash_points::cut_copy(batches);
        let (is_copy, n_entries) = (crash_points::is_copy(&batches), batches.len());
        for (index, mut records) in batches.into_iter().enumerate() {
            records.retain(|record| !is_passed_producer_id(record, delta.image()));
            // Nothing of a refused entry is applied. But after the first entry, the earlier ones are in the metadata log, and may
            // have left a transaction open that only the next term aborts. The caller must not conclude that nothing happened.
            let refused = if index == 0 { CommitReply::Refused } else { CommitReply::Unknown };
            let unit = Unit { records: records.clone(), at };
            let outcomes = self.config.store.commit(Fence::ControllerTerm(&active_term.term), vec![unit]).await;
            match outcomes {
                Ok(outcomes) => match outcomes.as_slice() {
                    [Outcome::Committed(committed)] => position = *committed,
                    other => return Err((refused, format!("{other:?}"))),
                },
                Err(error @ CommitError::Unknown { .. }) => return Err((CommitReply::Unknown, error.to_string())),
                Err(error) => return Err((refused, error.to_string())),
            }
            replay(&mut delta, &records);
            match index {
                0 if is_copy => crash_points::hit(crash_points::AFTER_BEGIN),
                1.. if is_copy && index + 1 < n_entries => crash_points::hit(crash_points::MID_COPY),
                _ => {}
            }
        }
        self.advance(active_term, delta, position);
        Ok(())
    }
}

/// The driver decides on an image that may be behind, and a ProducerIdsRecord that does not raise the ID cannot be replayed.
fn is_passed_producer_id(record: &Record, image: &Image) -> bool {
    matches!(record, Record::Metadata(MetadataRecord::ProducerIds(ids)) if ids.next_producer_id <= image.next_producer_id)
}
