//! What is counted of a replica, and what it looks like from outside.

use std::sync::atomic::Ordering;

use kedge_metrics::Meter;
use kedge_protocol::ErrorCode;

use super::{Partition, PartitionRead, Role};
use crate::metrics::{IsrGauges, PartitionGauges, PartitionTraffic, ReplicaMetrics, TopicMetrics};

impl Partition {
    /// How many replicas there are and how many are in sync; None unless led here.
    pub(crate) fn isr_gauges(&self) -> Option<IsrGauges> {
        let state = self.read_state();
        let leader = match &state.role {
            Role::Leader(leader) => leader,
            Role::Candidate(candidate) => return Some(candidate.isr_gauges(state.min_insync_replicas)),
            _ => return None,
        };
        Some(IsrGauges {
            replicas: leader.replication_factor(),
            in_sync: leader.isr().len(),
            min_in_sync: leader.effective_min_isr(state.min_insync_replicas),
            is_reassigning: leader.is_reassigning(),
        })
    }

    /// What clients have moved; None unless led here.
    pub(crate) fn traffic(&self) -> Option<PartitionTraffic> {
        let is_led = matches!(self.read_state().role, Role::Leader(_));
        is_led.then(|| PartitionTraffic {
            id: self.id,
            bytes_in: self.bytes_in.load(Ordering::Relaxed),
            bytes_out: self.bytes_out.load(Ordering::Relaxed),
        })
    }

    /// Counts what was read: for its topic, for balancing, and for the throttle of leaders.
    pub(crate) fn count_read(&self, read: &Result<PartitionRead, ErrorCode>, is_follower: bool) {
        self.topic_metrics.read(read, is_follower);
        let size_bytes = read.as_ref().map_or(0, PartitionRead::size_bytes);
        if !is_follower {
            ReplicaMetrics::add(&self.bytes_out, size_bytes as u64);
        } else if self.is_throttled.as_leader() {
            self.context.throttles.leader.record(size_bytes);
        }
    }

    /// Adds to a meter of its topic, and to the same meter of all topics.
    pub(crate) fn count(&self, meter: fn(&TopicMetrics) -> &Meter, count: u64) {
        meter(&self.topic_metrics).add(count);
        meter(&self.context.metrics.all_topics).add(count);
    }

    pub(crate) fn gauges(&self) -> PartitionGauges {
        let log = self.log();
        PartitionGauges {
            topic: self.topic_name.clone(),
            partition_id: self.id.partition_id,
            isr: self.isr_gauges(),
            size_bytes: log.size_bytes(),
            segments_count: log.segments_count(),
            log_start_offset: log.log_start_offset(),
            log_end_offset: log.log_end_offset(),
            last_stable_offset_lag: (log.high_watermark() - log.last_stable_offset()).max(0),
        }
    }
}
