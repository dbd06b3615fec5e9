//! Repairs damaged logs, one at a time, and tries again until no damage is left. The [parent module](super) has the
//! safety argument.
//!
//! A suspended recovery keeps its replica from leading and following, so it cannot always wait for ever. It may
//! truncate the log at the damage, after saving the rest, in the cases of [`is_wait_over`] and [`is_uncommitted`].
//! Unless an operator's command or setting ends the wait, that rests on a fact which has to hold from before the failed
//! attempt until after it: that an intact leader serves the partition, or that the controller has approved this log's
//! end. If it held only afterwards, the attempt may have failed just because the replica with the records had not
//! started yet.

use std::{
    ops::Range,
    sync::{Arc, Weak},
    time::Duration,
};

use kedge_log::{Damage, LogError, LostMarkers, PartitionLog, Repair, RepairScope, VerifiedBatches};
use kedge_metadata_state::BrokerId;
use kedge_metadata_store::planted::{PlantedBug, has_bug};
use kedge_net::blocking::may_block;
use tokio::time::{Instant, sleep, timeout_at};
use tracing::{error, info, warn};

use super::peers::{Miss, NoCopy, Peers, Supply};
use crate::{Partition, ReplicaManager, ReplicaMetrics, context::ReplicaContext, scrubber::RepairState};

const RETRY_FIRST: Duration = Duration::from_millis(250);
const RETRY_MAX: Duration = Duration::from_secs(30);
/// A partition may be waiting for the recovery of this log.
const RETRY_MAX_IN_RECOVERY: Duration = Duration::from_secs(1);
/// How long a copy of a log waits for the records before its roll to be committed.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);
const READ_BYTES: usize = 1 << 20;

#[derive(Debug, thiserror::Error)]
enum RepairError {
    #[error(transparent)]
    NoCopy(#[from] NoCopy),
    #[error("the other replicas have only a part of the offsets {} to {}", .0.start, .0.end - 1)]
    Incomplete(Range<i64>),
    #[error("the offset of the next batch does not fit the damage at offset {0}")]
    UnconfirmedEnd(i64),
    #[error("the log has to be copied, but its last records are not committed")]
    NotCommitted,
    #[error("the log has to be copied, but broker {0} is behind")]
    PeerBehind(BrokerId),
    #[error("another replica's log has changed during the repair")]
    PeerChanged,
    #[error("the log cleaner is working on this log")]
    Busy,
    /// The damaged log cannot be read where it was intact.
    #[error(transparent)]
    Read(LogError),
    #[error(transparent)]
    Write(#[from] LogError),
}

impl RepairError {
    /// Whether only an operator can end the damage.
    fn is_final(&self) -> bool {
        matches!(self, RepairError::Incomplete(_) | RepairError::UnconfirmedEnd(_))
            || matches!(self, RepairError::NoCopy(it) if it.is_certain())
    }

    /// The one of a segment's damaged parts at which the repair has failed.
    fn failed_part<'a>(&self, parts: &'a [Damage]) -> &'a Damage {
        let is_failed = |part: &&Damage| match self {
            RepairError::NoCopy(NoCopy { offset, .. }) | RepairError::Incomplete(Range { start: offset, .. }) => {
                part.offsets.contains(offset)
            }
            RepairError::UnconfirmedEnd(offset) => part.offsets.start == *offset,
            _ => false,
        };
        parts.iter().find(is_failed).unwrap_or(&parts[0])
    }

    /// Whether it is worth no message, because the next attempt will probably succeed.
    fn is_passing(&self) -> bool {
        matches!(self, RepairError::Busy | RepairError::Write(LogError::Changed { .. }))
    }
}

pub(super) async fn run(manager: Weak<ReplicaManager>, context: Arc<ReplicaContext>) {
    let scrubber = &context.scrubber;
    loop {
        let Some((id, state)) = scrubber.next_repair() else {
            scrubber.repair_due.notified().await;
            continue;
        };
        if timeout_at(state.due, scrubber.repair_due.notified()).await.is_ok() {
            continue;
        }
        let Some(manager) = manager.upgrade() else { return };
        match manager.find(id) {
            Ok(partition) => scrubber.end_attempt(id, &state, attempt(&manager, &partition, &state).await),
            Err(_) => scrubber.forget(id),
        }
    }
}

/// Tries each damaged segment once. Returns the next state, or None if no damage is left.
async fn attempt(manager: &ReplicaManager, partition: &Arc<Partition>, state: &RepairState) -> Option<RepairState> {
    let log = partition.log();
    let repairer = Repairer {
        manager,
        partition,
        log: &log,
        peers: Peers::of(manager, partition, &log),
        accepted: &state.accepted,
    };
    let damage = log.damage();
    let mut errors = Vec::new();
    let mut served_epoch = None;
    let approved_end_offset = partition.approved_end_offset();
    for parts in damage.chunk_by(|one, other| one.segment_base_offset == other.segment_base_offset) {
        // A copy of the whole log repairs them all.
        if log.damage().contains(&parts[0])
            && let Err(error) = repairer.repair_segment(parts).await
        {
            let part = error.failed_part(parts);
            if log.recovery_may_give_up(part) && !error.is_passing() {
                served_epoch = manager.epoch_of_intact_leader(partition).await;
                // The replicas that the controller needs had reported before this attempt, so they have been asked.
                let approved_end_offset =
                    approved_end_offset.filter(|end| partition.approved_end_offset() == Some(*end));
                if is_wait_over(partition, state, part, served_epoch)
                    || approved_end_offset.is_some_and(|end| is_uncommitted(part, end, log.high_watermark()))
                {
                    let given_up = may_block(|| partition.give_up_repair(part, &error.to_string()));
                    errors.extend(given_up.err().map(RepairError::Write));
                } else if approved_end_offset.is_some_and(|end| end > part.offsets.start) {
                    may_block(|| partition.report_end_before(part));
                }
            }
            errors.push(error);
        }
    }
    errors.extend(may_block(|| partition.finish_recovery(&*manager.fetchers)).err().map(RepairError::Write));
    for error in &errors {
        if let RepairError::Write(
            error @ (LogError::Storage { .. } | LogError::Offline { .. } | LogError::Corrupt { .. }),
        ) = error
        {
            partition.failed(error);
        }
    }
    let left = log.damage();
    let mut next = state.clone();
    next.served_epoch = served_epoch;
    let retry_max = if log.is_recovering() { RETRY_MAX_IN_RECOVERY } else { RETRY_MAX };
    next.due = Instant::now() + retry_max.min(RETRY_FIRST * 2_u32.pow(state.failures.min(10)));
    // The repair of one segment can be what another one was waiting for.
    if let Some(problem) = errors.first().filter(|error| left == damage && !error.is_passing()) {
        let failure = Some(problem.to_string());
        if failure != state.failure {
            error!(
                partition = partition.name(), %problem,
                "cannot repair a damaged log yet. See \"Damaged records\" in docs/troubleshooting.md"
            );
        }
        next.failure = failure;
        next.failures += 1;
        next.failing_since = partition.recovery_timeout().map(|_| state.failing_since.unwrap_or_else(Instant::now));
        next.is_beyond_repair = problem.is_final();
        next.waits_for_commit = matches!(problem, RepairError::NotCommitted);
        // The operator is told of the failure, so nothing may be removed later.
        next.accepted.clear();
    }
    (!left.is_empty() || log.is_recovering()).then_some(next)
}

/// Whether a recovery gives up a damaged part that it could not repair.
///
/// The intact records after it may be the only copy, even if no replica has the damaged ones, so that takes an operator's command or setting. The exception is a follower whose
/// leader serves the partition. That leader has every committed record, and the follower has to match its log anyway. The leader must
/// have served both before and after the failed attempt, so that its own absence was not the reason for the failure.
fn is_wait_over(partition: &Partition, state: &RepairState, part: &Damage, served_epoch: Option<i32>) -> bool {
    let waited = state.failing_since.map_or(Duration::ZERO, |since| since.elapsed());
    state.accepted.contains(part)
        || partition.recovery_timeout().is_some_and(|timeout| waited >= timeout)
        || (served_epoch.is_some() && served_epoch == state.served_epoch)
}

/// Whether the records from a damaged part on were never committed, so that no absent replica is worth waiting for. The controller approves
/// an end offset only if the replicas among which one has every committed record have nothing beyond it.
fn is_uncommitted(part: &Damage, approved_end_offset: i64, high_watermark: i64) -> bool {
    part.offsets.start >= approved_end_offset.max(high_watermark)
}

/// Whether the batches that other replicas have for `wanted` are the very bytes that a damaged part has lost.
///
/// They have passed the check of their epochs, and compaction only removes, so the same size is taken for the same
/// batches. If the log start offset lies inside the part, the sizes are comparable only if the first batch, which is
/// sent whole, begins where the part does. A part without bytes is a gap, whose size says nothing.
fn restores_same_bytes(part: &Damage, wanted: &Range<i64>, supply: &Supply) -> bool {
    let size_bytes = part.positions.end - part.positions.start;
    let has_same_start = *wanted == part.offsets || supply.base_offset == Some(part.offsets.start);
    has_same_start && size_bytes > 0 && supply.size_bytes == size_bytes
}

/// Pauses before the next look at a high watermark, or fails after the deadline.
async fn wait_for_commit(deadline: Instant, error: RepairError) -> Result<(), RepairError> {
    if Instant::now() >= deadline {
        return Err(error);
    }
    sleep(RETRY_FIRST).await;
    Ok(())
}

/// What takes the place of damaged segments.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Replacement {
    RestoredParts,
    CopiedLog,
    /// An accepted loss, which `kedge scrub` does not report as a repair.
    WithoutDamagedParts,
}

/// How a damaged part is replaced.
enum Plan {
    /// With what it had: as many bytes, or all of its offsets.
    Same { order: Vec<BrokerId>, supply: Supply },
    /// The replicas were compacted differently, so its batches do not fit with the rest of this log.
    CopyLog { source: BrokerId },
    /// With whatever the other replicas have of it.
    AcceptLoss,
}

struct Repairer<'a> {
    manager: &'a ReplicaManager,
    partition: &'a Partition,
    log: &'a Arc<PartitionLog>,
    peers: Peers<'a>,
    accepted: &'a [Damage],
}

impl<'a> Repairer<'a> {
    /// `parts` are all the damaged parts of one segment.
    async fn repair_segment(&self, parts: &[Damage]) -> Result<(), RepairError> {
        let plans = self.plan(parts).await?;
        let loses_records = plans.iter().any(|(_, plan)| matches!(plan, Plan::AcceptLoss));
        let source =
            plans.iter().find_map(|(_, plan)| if let Plan::CopyLog { source } = plan { Some(*source) } else { None });
        let saved_in = match source {
            _ if loses_records => self.commit(self.remove_parts(&plans).await?, Replacement::WithoutDamagedParts)?,
            Some(source) => self.commit(self.copy_log(source).await?, Replacement::CopiedLog)?,
            None => self.commit(self.replace_parts(&plans, None).await?, Replacement::RestoredParts)?,
        };
        let partition = self.partition.name();
        let offsets: Vec<String> = parts.iter().map(Damage::describe_offsets).collect();
        if loses_records {
            warn!(
                partition,
                ?offsets,
                ?saved_in,
                "removed damaged records that no replica has, as an operator has requested"
            );
        } else {
            info!(partition, ?offsets, ?saved_in, "repaired a damaged segment from other replicas");
        }
        self.manager.directory_moves.look_again();
        Ok(())
    }

    /// The parts to replace, and a plan for each.
    async fn plan(&self, damage: &[Damage]) -> Result<Vec<(Damage, Plan)>, RepairError> {
        let mut plans = Vec::new();
        let mut parts = damage.iter().peekable();
        while let Some(part) = parts.next() {
            // Recovery has rebuilt such a segment's transaction index, which no longer tells which markers are lost.
            let is_accepted = self.accepted.contains(part) && !self.log.recovery_may_give_up(part);
            plans.push(match self.plan_without_loss(part).await {
                Err(error) if error.is_final() => match self.plan_joined(part, parts.peek().copied()).await? {
                    Some(joined) => {
                        parts.next();
                        joined
                    }
                    None if is_accepted || has_bug(PlantedBug::RepairGivesUp) => (part.clone(), Plan::AcceptLoss),
                    None => return Err(error),
                },
                plan => (part.clone(), plan?),
            });
        }
        Ok(plans)
    }

    /// A plan for two parts and the batches between them. If the offset of such a batch is wrong, neither part fits by itself.
    async fn plan_joined(&self, part: &Damage, next: Option<&Damage>) -> Result<Option<(Damage, Plan)>, RepairError> {
        let Some(next) = next else { return Ok(None) };
        let mut joined = part.clone();
        joined.offsets.end = next.offsets.end;
        joined.positions.end = next.positions.end;
        match self.plan_without_loss(&joined).await {
            Err(error) if error.is_final() => Ok(None),
            plan => Ok(Some((joined, plan?))),
        }
    }

    /// Chooses the replicas from which a part is restored, or fails if they do not have all of it.
    ///
    /// Each replica is tried as the first source. Batches of the part's own size are taken in any log. Batches of
    /// another size are taken only if they leave out no offset, and the part's end is confirmed, because a wrong offset
    /// after the part would make them look complete. In a compacted log, another size means that the replicas were
    /// cleaned differently, so the whole log is copied.
    async fn plan_without_loss(&self, part: &Damage) -> Result<Plan, RepairError> {
        let is_compacted = self.log.config()?.cleanup_compact;
        let wanted = self.wanted(part);
        let mut source = None;
        for order in self.peers.orders() {
            let supply = self.peers.measure(wanted.clone(), &order).await?;
            let has_same_size = restores_same_bytes(part, &wanted, &supply);
            let has_all_offsets = wanted.is_empty() || (supply.is_contiguous && !is_compacted);
            if !has_same_size && has_all_offsets && self.has_unconfirmed_end(part)? {
                return Err(RepairError::UnconfirmedEnd(part.offsets.start));
            }
            if has_same_size || has_all_offsets {
                return Ok(Plan::Same { order, supply });
            }
            source = source.or(supply.source);
        }
        match source {
            Some(source) if is_compacted => Ok(Plan::CopyLog { source }),
            _ => {
                // A replica that has not answered may have all of it.
                for broker_id in self.peers.brokers.iter().copied() {
                    if let Err(miss @ Miss::Unavailable(_)) = self.peers.fetch(&wanted, broker_id).await {
                        return Err(NoCopy { offset: wanted.start, misses: vec![(broker_id, miss)] }.into());
                    }
                }
                Err(RepairError::Incomplete(wanted))
            }
        }
    }

    /// Whether the batch after this part may have a wrong offset, which no CRC covers. That offset says where the part ends. It is
    /// confirmed by an intact batch, a segment or a log end that follows without a gap, but recovery knows no log end.
    fn has_unconfirmed_end(&self, part: &Damage) -> Result<bool, RepairError> {
        let log_end_offset = self.log.log_end_offset();
        let next_segment = self.log.segment_base_offsets().into_iter().find(|base| *base > part.segment_base_offset);
        let end_offset = part.offsets.end;
        if part.positions.is_empty() || next_segment == Some(end_offset) || end_offset < self.log.log_start_offset() {
            return Ok(false);
        }
        let damage = self.log.damage();
        let is_damaged_from = |offset: i64| damage.iter().any(|other| other != part && other.offsets.start == offset);
        let segment_end = next_segment.unwrap_or(log_end_offset);
        if is_damaged_from(end_offset) {
            return Ok(true);
        }
        let after_batch = self.read_own(&(end_offset..segment_end), 1)?.next_offset;
        Ok(match after_batch {
            _ if is_damaged_from(after_batch) => true,
            _ if after_batch >= log_end_offset => self.log.recovery_may_give_up(part),
            _ if after_batch >= segment_end => false,
            _ => !self.read_own(&(after_batch..segment_end), 1)?.is_contiguous,
        })
    }

    fn wanted(&self, part: &Damage) -> Range<i64> {
        part.offsets.start.max(self.log.log_start_offset())..part.offsets.end
    }

    /// Writes one segment without the records that no replica has. If transaction markers were among them, a second pass restores those.
    async fn remove_parts(&self, plans: &[(Damage, Plan)]) -> Result<Repair<'a>, RepairError> {
        let partition = self.partition.name();
        let mut repair = self.replace_parts(plans, Some(LostMarkers::default())).await?;
        let mut lost = may_block(|| repair.lost_markers())?;
        if !lost.offsets().is_empty() {
            info!(partition, offsets = ?lost.offsets(), "restoring transaction markers that were among the damaged records");
            may_block(|| drop(repair));
            repair = self.replace_parts(plans, Some(lost)).await?;
            lost = may_block(|| repair.lost_markers())?;
        }
        if !lost.offsets().is_empty() {
            return Err(RepairError::PeerChanged);
        }
        if lost.is_uncertain {
            warn!(
                partition,
                "cannot tell whether commit markers are lost, because a producer snapshot or a transaction index may be \
                 missing. See \"Damaged records\" in docs/troubleshooting.md"
            );
        }
        Ok(repair)
    }

    /// Writes one segment again: its own intact batches, and the other replicas' in between. `lost_markers` is None unless records are lost.
    async fn replace_parts(
        &self,
        plans: &[(Damage, Plan)],
        lost_markers: Option<LostMarkers>,
    ) -> Result<Repair<'a>, RepairError> {
        let (first_part, _) = &plans[0];
        let mut repair = self.begin(RepairScope::Segment(first_part.segment_base_offset))?;
        if let Some(lost_markers) = lost_markers {
            may_block(|| repair.accept_loss(lost_markers))?;
        }
        let mut rest = repair.offsets();
        for (part, plan) in plans {
            self.copy_own(&mut repair, rest.start..part.offsets.start).await?;
            let wanted = self.wanted(part);
            match plan {
                Plan::Same { order, supply } => {
                    if self.copy_peers(&mut repair, wanted, order, false).await? != *supply {
                        return Err(RepairError::PeerChanged);
                    }
                }
                _ => drop(self.copy_peers(&mut repair, wanted, &self.peers.brokers, true).await?),
            }
            rest.start = part.offsets.end;
        }
        self.copy_own(&mut repair, rest).await?;
        Ok(repair)
    }

    /// Writes the whole log again from one replica. Only where that one is damaged, the batches come from elsewhere.
    async fn copy_log(&self, source: BrokerId) -> Result<Repair<'a>, RepairError> {
        let mut repair = self.begin(RepairScope::WholeLog)?;
        let mut rest = repair.offsets();
        let deadline = Instant::now() + COMMIT_TIMEOUT;
        while self.log.high_watermark() < rest.end {
            if self.log.is_recovering() {
                return Err(RepairError::NotCommitted);
            }
            wait_for_commit(deadline, RepairError::NotCommitted).await?;
        }
        while !rest.is_empty() {
            let batches = match self.peers.fetch(&rest, source).await {
                Ok(fetched) if fetched.high_watermark < rest.end => {
                    wait_for_commit(deadline, RepairError::PeerBehind(source)).await?;
                    continue;
                }
                Ok(fetched) => fetched.batches,
                Err(Miss::Lacks(_)) => match self.read_own(&rest, 1) {
                    Err(RepairError::Read(LogError::KnownDamage { offsets, .. })) => {
                        self.peers.fetch_from_any(&(rest.start..offsets.end), &self.peers.brokers).await?.batches
                    }
                    own => own?,
                },
                Err(miss) => return Err(NoCopy { offset: rest.start, misses: vec![(source, miss)] }.into()),
            };
            may_block(|| repair.push(&batches))?;
            rest.start = batches.next_offset;
        }
        Ok(repair)
    }

    async fn copy_own(&self, repair: &mut Repair<'_>, mut wanted: Range<i64>) -> Result<(), RepairError> {
        while !wanted.is_empty() {
            let batches = self.read_own(&wanted, READ_BYTES)?;
            may_block(|| repair.push(&batches))?;
            wanted.start = batches.next_offset;
            self.manager.context.scrubber.pay_for(batches.size_bytes(), f64::INFINITY).await;
        }
        Ok(())
    }

    fn read_own(&self, wanted: &Range<i64>, max_bytes: usize) -> Result<VerifiedBatches, RepairError> {
        may_block(|| self.log.read_verified(wanted, max_bytes)).map_err(|error| {
            // A disk with one bad sector may well have got another one.
            if matches!(error, LogError::Corrupt { .. } | LogError::Storage { .. }) {
                self.manager.context.scrubber.suspect(self.partition.id(), wanted.start);
            }
            RepairError::Read(error)
        })
    }

    /// With `skips_lost`, it leaves out what every replica has answered that it lacks.
    async fn copy_peers(
        &self,
        repair: &mut Repair<'_>,
        mut wanted: Range<i64>,
        order: &[BrokerId],
        skips_lost: bool,
    ) -> Result<Supply, RepairError> {
        let mut supply = Supply::NOTHING;
        while !wanted.is_empty() {
            wanted.start = match self.peers.fetch_from_any(&wanted, order).await {
                Ok(fetched) => {
                    may_block(|| repair.push(&fetched.batches))?;
                    supply.add(&fetched);
                    fetched.batches.next_offset
                }
                Err(no_copy) if skips_lost && no_copy.is_certain() => {
                    // A replica can be damaged in several places, so no offset is passed without asking.
                    if order.is_empty() { wanted.end } else { wanted.start + 1 }
                }
                Err(no_copy) => return Err(no_copy.into()),
            };
        }
        Ok(supply)
    }

    fn begin(&self, scope: RepairScope) -> Result<Repair<'a>, RepairError> {
        may_block(|| self.manager.logs.begin_repair(self.log, scope))?.ok_or(RepairError::Busy)
    }

    /// Saves the old segments if they may have something that the new ones lack.
    fn commit(&self, repair: Repair<'_>, replacement: Replacement) -> Result<Vec<std::path::PathBuf>, LogError> {
        let (context, id) = (&self.manager.context, self.partition.id());
        context.scrubber.update(id, |progress| progress.is_replacing = true);
        let saves =
            replacement != Replacement::RestoredParts && !self.manager.config.truncated_retention.keeps_nothing();
        let saved_in = may_block(|| repair.commit(saves));
        let count = u64::from(saved_in.is_ok());
        ReplicaMetrics::add(&context.metrics.repaired_segments, count);
        context.scrubber.update(id, |progress| {
            progress.repairs += if replacement == Replacement::WithoutDamagedParts { 0 } else { count };
            progress.is_replacing = false;
        });
        saved_in
    }
}
