//! Decides a batch of requests, commits its records, and applies them to the image. The [parent module](super) explains why these steps have
//! this order.

use std::sync::Arc;

use kedge_controller::{Context, DecisionUnit, Subject, activation, election, eligibility, reassignment};
use kedge_metadata_state::{Delta, Image, Record, Touched, records::MetadataRecord};
use kedge_metadata_store::{CommitError, Fence, Held, Outcome, Position, Unit};
use kedge_net::blocking::{may_take_long, may_take_long_over};
use tokio::time::Instant;
use tracing::{error, info, warn};

use super::{
    ActiveTerm, Runtime, advance_reassignments,
    gate::{Gate, Kind},
    item::{self, Item, Settled},
    metrics::{active_brokers, unclean_elections},
    state_changes,
};
use crate::origin::Origin;

/// Records that one commit may hold (Kafka's limit of a batch).
const COMMIT_RECORDS_MAX: usize = 10_000;
/// How often a request is decided anew after somebody else changed what it was decided upon.
const CONFLICT_RETRIES_MAX: u8 = 3;

impl Runtime {
    /// Decides items in turn, commits what they decided as one batch, and answers them. An error ends the term.
    pub(super) async fn decide_and_commit(
        &mut self,
        active_term: &mut ActiveTerm,
        items: Vec<Box<dyn Item>>,
    ) -> Result<(), String> {
        let mut delta = Delta::new(&active_term.image);
        let batch_began = Instant::now();
        let brokers_before = active_brokers(&active_term.image);
        let mut next_offset = active_term.position.0 + 1;
        let mut records_count = 0;
        let mut decided: Vec<(Box<dyn Item>, Vec<DecisionUnit>)> = Vec::with_capacity(items.len());
        let gate = Gate::of(&active_term.image, active_term.soft.is_frozen);
        let mut waiting = items.into_iter();
        for mut item in waiting.by_ref() {
            if !gate.admits(item.kind()) {
                item.settle(Settled::NotController);
                continue;
            }
            let began = Instant::now();
            if let Some(queued_at) = item.take_queued_at() {
                self.config.metrics.queue_time.record(began - queued_at);
            }
            // Borrowed, not cloned: a second holder would make the next replay copy every topic it touches.
            let view = gate.view(delta.image());
            let mut context = Context {
                image: view.as_ref().unwrap_or_else(|| delta.image()),
                settings: &self.config.settings,
                now_ms: self.config.clock.now_ms(),
                monotonic_now: self.config.clock.monotonic_now(),
                next_offset,
                random: &mut *self.config.random,
            };
            // A broker that comes or goes has every partition looked at, and the quorum's heartbeats must not wait for that.
            let partitions = (!item.is_brief()).then(|| context.image.topics.partitions()).into_iter().flatten();
            let units = may_take_long_over(partitions, || item.decide(&mut context, &mut active_term.soft));
            may_take_long(units.len(), || {
                for record in units.iter().flat_map(|unit| &unit.records) {
                    replay(&mut delta, std::slice::from_ref(record));
                    next_offset += i64::from(matches!(record, Record::Metadata(_)));
                    records_count += 1;
                }
            });
            self.config.metrics.processing_time.record(began.elapsed());
            let ends_batch = units.iter().flat_map(|unit| &unit.records).any(eligibility::changes_minimum);
            decided.push((item, units));
            if ends_batch || records_count >= COMMIT_RECORDS_MAX / 2 {
                break;
            }
        }
        active_term.again.extend(waiting);
        self.commit(active_term, delta, decided).await?;
        if active_brokers(&active_term.image) != brokers_before {
            self.config.metrics.broker_changes.record(batch_began.elapsed());
        }
        Ok(())
    }

    async fn commit(
        &mut self,
        active_term: &mut ActiveTerm,
        scratch: Delta,
        decided: Vec<(Box<dyn Item>, Vec<DecisionUnit>)>,
    ) -> Result<(), String> {
        let units: Vec<&DecisionUnit> = decided.iter().flat_map(|(_, units)| units).collect();
        let mut outcomes = Vec::with_capacity(units.len());
        let mut n_announced = 0;
        let at_once = self.config.store.units_at_once();
        while outcomes.len() < units.len() {
            let some = &units[outcomes.len()..][..at_once.min(units.len() - outcomes.len())];
            match self.commit_some(active_term, some).await {
                Ok(more) => outcomes.extend(more),
                Err(error) => {
                    let settled = match &error {
                        CommitError::Fenced => Settled::NotController,
                        CommitError::Unavailable(_) | CommitError::Unknown { .. } => Settled::Unknown,
                    };
                    // This includes the requests without records. They were decided on a scratch image with the results of the
                    // others, which may never be committed, so their responses could describe metadata that does not exist.
                    decided.into_iter().for_each(|(item, _)| item.settle(settled));
                    return Err(error.to_string());
                }
            }
            // A large change is committed in parts, so that brokers learn the first new leaders before the last are written. Only a
            // committed prefix of the batch is announced early. The last part is announced below, with the responses.
            if outcomes.len() < units.len() && outcomes.iter().all(is_committed) {
                let mut delta = Delta::new(&active_term.image);
                some.iter().for_each(|unit| replay(&mut delta, &unit.records));
                self.advance(active_term, delta, active_term.position);
                n_announced = outcomes.len();
            }
        }
        if n_announced == 0 && outcomes.iter().all(is_committed) {
            self.advance(active_term, scratch, active_term.position);
            decided.into_iter().for_each(|(item, _)| active_term.committed(item));
        } else {
            self.settle_in_part(active_term, decided, outcomes, n_announced);
        }
        Ok(())
    }

    /// Commits units under the fence of this term. Returns one outcome for each, or None for a unit that is only applied to the image.
    async fn commit_some(
        &self,
        active_term: &mut ActiveTerm,
        decided: &[&DecisionUnit],
    ) -> Result<Vec<Option<Outcome>>, CommitError> {
        let at = self.config.clock.now_ms();
        let is_stored: Vec<bool> = decided.iter().map(|unit| !self.is_replayed_only(unit)).collect();
        let stored = decided.iter().zip(&is_stored).filter(|(_, is_stored)| **is_stored);
        let units: Vec<Unit> = stored.map(|(unit, _)| Unit { records: unit.records.clone(), at }).collect();
        let mut outcomes = Vec::new();
        if !units.is_empty() {
            let began = self.config.clock.monotonic_now();
            let fence = Fence::ControllerTerm(&active_term.term);
            outcomes = self.config.store.commit_after(fence, active_term.observed, units).await?;
            active_term.soft.liveness.excuse_silence(began, self.config.clock.monotonic_now());
        }
        let last = outcomes.iter().rev().find_map(|outcome| match outcome {
            Outcome::Committed(position) => Some(*position),
            _ => None,
        });
        active_term.position = last.unwrap_or(active_term.position);
        let mut outcomes = outcomes.into_iter();
        Ok(is_stored.into_iter().map(|is_stored| if is_stored { outcomes.next() } else { None }).collect())
    }

    /// Finishes a batch whose scratch image cannot be used, because the store has refused some units, or because the first `n_announced`
    /// are in the image already. The image gets the other committed units. For a unit that conflicts, it gets what the store holds instead,
    /// and the request is decided again on that.
    fn settle_in_part(
        &mut self,
        active_term: &mut ActiveTerm,
        decided: Vec<(Box<dyn Item>, Vec<DecisionUnit>)>,
        outcomes: Vec<Option<Outcome>>,
        n_announced: usize,
    ) {
        let mut delta = Delta::new(&active_term.image);
        let mut outcomes = outcomes.into_iter().enumerate();
        let mut needs_revisit = false;
        for (mut item, units) in decided {
            let mut settled = Settled::Committed;
            for (unit, (number, outcome)) in units.iter().zip(outcomes.by_ref()) {
                match outcome {
                    None | Some(Outcome::Committed(_)) if number < n_announced => {}
                    None | Some(Outcome::Committed(_)) => replay(&mut delta, &unit.records),
                    Some(Outcome::Conflict { now }) => {
                        replay(&mut delta, &now);
                        settled = Settled::Conflict;
                    }
                    Some(Outcome::NotHeld(record)) => {
                        warn!(%record, "the metadata store does not support this record");
                        settled = Settled::NotHeld;
                    }
                    Some(Outcome::TooLarge) => settled = Settled::TooLarge,
                }
            }
            // The image has taken the broker's arrival or departure, so deciding that again would repeat none of its elections.
            needs_revisit |= settled == Settled::Conflict && item.kind() == Kind::Membership;
            if settled == Settled::Conflict && item.conflicts() < CONFLICT_RETRIES_MAX {
                active_term.again.push(item);
            } else if settled == Settled::Committed {
                active_term.committed(item);
            } else {
                item.settle(settled);
            }
        }
        if needs_revisit {
            active_term.again.push(item::internal(Kind::Content, |context, _| activation::revisit(context)));
        }
        let position = active_term.position;
        self.advance(active_term, delta, position);
    }

    /// ZooKeeper has no place for a registration record: the broker's own ephemeral znode is its registration. Such a unit is only applied
    /// to the image.
    fn is_replayed_only(&self, unit: &DecisionUnit) -> bool {
        matches!(unit.subject, Subject::Broker(_) | Subject::Controller(_))
            && unit.records.iter().all(|record| self.config.store.can_hold(record) == Held::No)
    }

    pub(super) fn advance(&self, active_term: &mut ActiveTerm, delta: Delta, position: Position) {
        self.apply(active_term, delta, position, Origin::Controller);
    }

    pub(super) fn apply(&self, active_term: &mut ActiveTerm, delta: Delta, position: Position, origin: Origin) {
        let (image, touched) = delta.apply();
        active_term.position = active_term.position.max(position);
        if touched.is_empty() {
            return;
        }
        let before = std::mem::replace(&mut active_term.image, Arc::new(image));
        log_fencing(&before, &active_term.image, &touched);
        active_term.soft.deletions.follow(&active_term.image);
        if election::calls_for_unclean_elections(&before, &active_term.image, &touched) {
            active_term.scans.push(item::scan(Kind::Content, |context, _| election::elect_unclean_leaders(context)));
        }
        active_term.must_check_eligibility |= eligibility::needs_scan(&before, &active_term.image, &touched);
        if reassignment::needs_scan(&active_term.image, &touched) {
            active_term.scans.push(advance_reassignments());
        }
        self.config.metrics.unclean_elections.add(unclean_elections(&before, &active_term.image, &touched));
        match origin {
            Origin::Controller => {
                self.config.listener.committed(&before, &active_term.image, &touched, active_term.position)
            }
            Origin::External => {
                self.config.listener.observed(&before, &active_term.image, &touched, active_term.position)
            }
        }
        // Last, so that the brokers do not wait for these lines.
        state_changes::log(&before, &active_term.image, &touched);
    }
}

/// Logs the brokers that a change has fenced or unfenced, whatever its reason was.
fn log_fencing(before: &Image, after: &Image, touched: &Touched) {
    for &broker_id in &touched.brokers {
        let is_fenced = |image: &Image| image.cluster.brokers.get(&broker_id).map(|broker| broker.fenced);
        match (is_fenced(before), is_fenced(after)) {
            (Some(false), Some(true)) => info!(broker_id, "[Controller] fenced a broker"),
            (Some(true) | None, Some(false)) => info!(broker_id, "[Controller] unfenced a broker"),
            (Some(_), None) => info!(broker_id, "[Controller] removed the registration of a broker"),
            _ => {}
        }
    }
}

/// Replays what was decided or committed. The markers of a metadata transaction are skipped: only readers of the metadata log need them,
/// because this runtime applies a whole transaction to the image at once.
///
/// # Panics
/// If a record does not fit the image: a wrong image must not be decided upon, nor outlive the process.
pub(super) fn replay(delta: &mut Delta, records: &[Record]) {
    let is_mark = |record: &&Record| {
        use MetadataRecord::{AbortTransaction, BeginTransaction, EndTransaction};
        matches!(record, Record::Metadata(BeginTransaction(_) | EndTransaction(_) | AbortTransaction(_)))
    };
    if let Err(error) = delta.replay_all(records.iter().filter(|record| !is_mark(record))) {
        error!(%error, "[Controller] a record generated by the controller cannot be applied to the metadata");
        panic!("a record generated by the controller cannot be applied to the metadata: {error}");
    }
}

fn is_committed(outcome: &Option<Outcome>) -> bool {
    matches!(outcome, None | Some(Outcome::Committed(_)))
}
