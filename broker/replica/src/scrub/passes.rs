//! Scrubs logs: each one once per `kedge.scrub.interval.ms`, those that a request names, and segments in which a read has met damage.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use kedge_log::{Damage, Findings, LogScrub, PartitionLog};
use kedge_net::blocking::may_block;
use tokio::time::sleep;

use super::peers::Peers;
use crate::{Partition, ReplicaManager, ReplicaMetrics, context::ReplicaContext, scrubber::STEP_BYTES_MIN};

/// How often the background scrub looks for logs that are due. The first look is as long after the start.
const LOOK_INTERVAL_MAX: Duration = Duration::from_secs(60);
const LOOK_INTERVAL_MIN: Duration = Duration::from_millis(100);
const BACKGROUND_BYTES_PER_SECOND_MIN: f64 = (1 << 20) as f64;
const RETRY_PAUSE: Duration = Duration::from_secs(1);

pub(super) async fn run_background(manager: Weak<ReplicaManager>, interval: Duration) {
    loop {
        sleep(interval.clamp(LOOK_INTERVAL_MIN, LOOK_INTERVAL_MAX)).await;
        let Some(manager) = manager.upgrade() else { return };
        // A time far in the future comes from a wrong clock.
        let is_due = |log: &PartitionLog| {
            let age_ms = manager.context.clock.now_ms().abs_diff(log.scrubbed_at_ms());
            Duration::from_millis(age_ms) >= interval && log.log_end_offset() > log.log_start_offset()
        };
        let mut due = may_block(|| crate::online_partitions(&manager.hosted, |partition| is_due(&partition.log())));
        if due.is_empty() {
            continue;
        }
        due.sort_by_cached_key(|partition| partition.log().scrubbed_at_ms());
        // Fast enough for all logs in half of the interval, which leaves time for their growth and for restarts.
        let cost = |log: &PartitionLog| log.size_bytes() + (log.segment_base_offsets().len() * STEP_BYTES_MIN) as u64;
        let total_bytes: u64 = may_block(|| manager.online().iter().map(|partition| cost(&partition.log())).sum());
        let bytes_per_second = (2.0 * total_bytes as f64 / interval.as_secs_f64()).max(BACKGROUND_BYTES_PER_SECOND_MIN);
        for partition in due.iter().filter(|partition| is_due(&partition.log())) {
            manager.scrub_log(partition, bytes_per_second, |_| ()).await;
        }
    }
}

pub(super) async fn run_requested(manager: Weak<ReplicaManager>, context: Arc<ReplicaContext>) {
    let scrubber = &context.scrubber;
    loop {
        let ids = scrubber.requested.next().await;
        let Some(manager) = manager.upgrade() else { return };
        for id in ids {
            let Ok(partition) = manager.find(id) else {
                scrubber.forget(id);
                continue;
            };
            let requests = scrubber.progress(id).requests;
            let count = |size_bytes| scrubber.update(id, |progress| progress.scrubbed_bytes += size_bytes);
            let is_complete = manager.scrub_log(&partition, f64::INFINITY, count).await;
            scrubber.update(id, |progress| progress.scrubbed_bytes = 0);
            if is_complete {
                scrubber.update(id, |progress| progress.answered = requests.min(progress.requests));
            } else {
                scrubber.requested.push(id);
                sleep(RETRY_PAUSE).await;
            }
        }
    }
}

pub(super) async fn run_suspected(manager: Weak<ReplicaManager>, context: Arc<ReplicaContext>) {
    let scrubber = &context.scrubber;
    loop {
        let ids = scrubber.suspected.next().await;
        let Some(manager) = manager.upgrade() else { return };
        for id in ids {
            while let Some(offset) = scrubber.next_suspect(id) {
                let Ok(partition) = manager.find(id) else {
                    scrubber.forget(id);
                    break;
                };
                manager.scrub(&partition, &partition.log(), LogScrub::of_segment(offset), f64::INFINITY, |_| ()).await;
                scrubber.suspect_scrubbed(id, offset);
            }
        }
    }
}

impl ReplicaManager {
    /// Scrubs a whole log. Returns whether it got to the end.
    async fn scrub_log(&self, partition: &Partition, bytes_per_second: f64, count: impl Fn(u64)) -> bool {
        let log = partition.log();
        let Some(findings) = self.scrub(partition, &log, LogScrub::of_log(&log), bytes_per_second, count).await else {
            return false;
        };
        let gaps = if log.config().is_ok_and(|config| !config.cleanup_compact) { findings.gaps } else { Vec::new() };
        for gap in gaps.iter().filter(|gap| gap.offsets.end > log.log_start_offset()) {
            if !self.check_gap(partition, &log, gap).await {
                return false;
            }
        }
        self.logs.note_scrubbed(&log);
        true
    }

    /// None if it has failed, or if the replica does not have that log any more. `count` gets the size of each step.
    async fn scrub(
        &self,
        partition: &Partition,
        log: &Arc<PartitionLog>,
        mut scrub: LogScrub,
        bytes_per_second: f64,
        count: impl Fn(u64),
    ) -> Option<Findings> {
        let ReplicaContext { scrubber, metrics, .. } = &*self.context;
        let id = partition.id();
        while !scrub.is_done() {
            if !self.find(id).is_ok_and(|present| Arc::ptr_eq(&present.log(), log)) {
                return None;
            }
            let Findings { damaged_segments, corrections, .. } = *scrub.findings();
            let stepped = may_block(|| log.scrub_step(&mut scrub));
            if scrub.findings().damaged_segments > damaged_segments {
                scrubber.note_damage(id, log);
            }
            let corrections = scrub.findings().corrections - corrections;
            if corrections > 0 {
                ReplicaMetrics::add(&metrics.scrub_corrections, corrections);
                scrubber.update(id, |progress| progress.corrections += corrections);
            }
            let size_bytes = stepped.map_err(|error| partition.failed(&error)).ok()?;
            ReplicaMetrics::add(&metrics.scrubbed_bytes, size_bytes);
            count(size_bytes);
            scrubber.pay_for(size_bytes as usize, bytes_per_second).await;
        }
        Some(scrub.findings().clone())
    }

    /// A gap in a log that is not compacted is damage if the other replicas can fill it. If not, compaction may once have made it.
    /// Returns false if the scrub must not count as complete.
    async fn check_gap(&self, partition: &Partition, log: &Arc<PartitionLog>, gap: &Damage) -> bool {
        let peers = Peers::of(self, partition, log);
        let wanted = gap.offsets.start.max(log.log_start_offset())..gap.offsets.end;
        for order in peers.orders() {
            if peers.measure(wanted.clone(), &order).await.is_ok_and(|supply| supply.is_contiguous) {
                let noted = may_block(|| log.note_missing(gap));
                self.context.scrubber.note_damage(partition.id(), log);
                return noted.map_err(|error| partition.failed(&error)).is_ok();
            }
        }
        // A former replica deletes its log after this scrub, so it has to have answered.
        for broker_id in self.context.scrubber.former_replicas(partition.id()) {
            match peers.measure(wanted.clone(), &[broker_id]).await {
                Ok(supply) if !supply.is_contiguous => {}
                Err(no_copy) if no_copy.is_certain() => {}
                _ => return false,
            }
        }
        true
    }
}
