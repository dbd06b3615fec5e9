//! A broker's replicas, by topic, by partition and together.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicU64, Ordering},
};

use kedge_metadata_state::BrokerId;
use kedge_replica::{PartitionGauges, ReplicaManager, TopicMetrics};

use super::{Page, families::*};

/// Prints the replica manager's counters and gauges.
pub fn collect_replicas(replicas: &ReplicaManager, page: &mut Page) {
    let metrics = replicas.metrics();
    collect_topic(&metrics.all_topics, &[], page);
    for (topic, counters) in metrics.topics() {
        collect_topic(&counters, &[&topic], page);
    }
    for partition in replicas.partition_gauges() {
        collect_partition(&partition, page);
    }
    let mut count = |family, counter: &AtomicU64| page.count(family, &[], counter.load(Ordering::Relaxed));
    count(&REPLICATION_BYTES_IN, &metrics.replicated_bytes);
    count(&REPLICATION_BYTES_OUT, &metrics.follower_fetched_bytes);
    count(&REASSIGNMENT_BYTES_IN, &metrics.reassignment_bytes_in);
    count(&REASSIGNMENT_BYTES_OUT, &metrics.reassignment_bytes_out);
    count(&PRODUCED_BATCHES, &metrics.produced_batches);
    count(&DUPLICATE_BATCHES, &metrics.duplicate_batches);
    count(&FETCH_LOOKS, &metrics.all_topics.fetch_requests);
    count(&FOLLOWER_LOOKS, &metrics.follower_looks);
    count(&ISR_SHRINKS, &metrics.isr_shrinks);
    count(&ISR_EXPANDS, &metrics.isr_expansions);
    count(&FAILED_ISR_UPDATES, &metrics.failed_isr_changes);
    count(&FAILED_REPLICA_FETCHES, &metrics.failed_replica_fetches);
    count(&TRUNCATIONS, &metrics.truncations);
    count(&TRUNCATIONS_BELOW_HIGH_WATERMARK, &metrics.truncations_below_high_watermark);
    count(&SCRUBBED_BYTES, &metrics.scrubbed_bytes);
    count(&SCRUB_CORRECTIONS, &metrics.scrub_corrections);
    count(&REPAIRED_SEGMENTS, &metrics.repaired_segments);

    let rates = replicas.throttled_rates();
    page.put(&LEADER_THROTTLED, &[], rates.leader);
    page.put(&FOLLOWER_THROTTLED, &[], rates.follower);
    page.put(&LOG_DIRS_THROTTLED, &[], rates.log_dirs);

    let gauges = replicas.gauges();
    page.count(&FETCH_SESSION_EVICTIONS, &[], gauges.fetch_session_evictions);
    let mut gauge = |family, value: usize| page.put(family, &[], value as f64);
    gauge(&PARTITIONS, gauges.partitions);
    gauge(&LEADERS, gauges.led_partitions);
    gauge(&UNDER_REPLICATED, gauges.under_replicated_partitions);
    gauge(&UNDER_MIN_ISR, gauges.under_min_isr_partitions);
    gauge(&AT_MIN_ISR, gauges.at_min_isr_partitions);
    gauge(&REASSIGNING, gauges.reassigning_partitions);
    gauge(&OFFLINE_REPLICAS, gauges.offline_partitions);
    gauge(&DAMAGED_REPLICAS, gauges.damaged_partitions);
    gauge(&REMOVED_REPLICAS, gauges.removed_partitions);
    gauge(&FETCH_SESSIONS, gauges.fetch_sessions);
    gauge(&FETCH_SESSION_PARTITIONS, gauges.fetch_session_partitions);

    collect_waits(&gauges.awaited_brokers, page);

    let directories = replicas.logs().dirs();
    page.put(&OFFLINE_DIRECTORIES, &[], directories.iter().filter(|directory| !directory.online).count() as f64);
    for directory in directories {
        page.count(&DIRECTORY_OFFLINE, &[&directory.path.display().to_string()], u64::from(!directory.online));
    }
    for (path, watch) in replicas.logs().disk_watches() {
        page.count(
            &DIRECTORY_STALLED,
            &[&path.display().to_string()],
            u64::from(watch.is_stalled() && !watch.is_hung()),
        );
    }
    for space in replicas.logs().spaces() {
        let path = space.path.display().to_string();
        page.count(&DIRECTORY_USABLE, &[&path], space.usable_bytes);
        page.count(&DIRECTORY_RESERVE, &[&path], space.reserve_bytes);
    }
}

fn collect_waits(awaited_brokers: &[Vec<BrokerId>], page: &mut Page) {
    page.put(&WAITING_PARTITIONS, &[], awaited_brokers.len() as f64);
    let mut counts: BTreeMap<BrokerId, u64> = BTreeMap::new();
    for broker_id in awaited_brokers.iter().flatten() {
        *counts.entry(*broker_id).or_default() += 1;
    }
    for (broker_id, count) in counts {
        page.count(&WAITING_PARTITIONS, &[&broker_id.to_string()], count);
    }
}

fn collect_topic(counters: &TopicMetrics, labels: &[&str], page: &mut Page) {
    let mut count = |family, counter: &AtomicU64| page.count(family, labels, counter.load(Ordering::Relaxed));
    count(&MESSAGES_IN, &counters.messages_in);
    count(&BYTES_IN, &counters.bytes_in);
    count(&BYTES_OUT, &counters.bytes_out);
    count(&PRODUCE_REQUESTS, &counters.produce_requests);
    count(&FAILED_PRODUCE_REQUESTS, &counters.failed_produce_requests);
    count(&FETCH_REQUESTS, &counters.fetch_requests);
    count(&FAILED_FETCH_REQUESTS, &counters.failed_fetch_requests);
}

fn collect_partition(partition: &PartitionGauges, page: &mut Page) {
    let number = partition.partition_id.to_string();
    let is = |condition: bool| f64::from(u8::from(condition));
    let row: [(&'static Family, f64); 9] = [
        (&PARTITION_REPLICAS, partition.isr.map_or(0, |isr| isr.replicas) as f64),
        (&PARTITION_IN_SYNC, partition.isr.map_or(0, |isr| isr.in_sync) as f64),
        (&PARTITION_UNDER_REPLICATED, is(partition.isr.is_some_and(|isr| isr.is_under_replicated()))),
        (&PARTITION_UNDER_MIN_ISR, is(partition.isr.is_some_and(|isr| isr.is_under_min_isr()))),
        (&PARTITION_AT_MIN_ISR, is(partition.isr.is_some_and(|isr| isr.is_at_min_isr()))),
        (&PARTITION_STABLE_LAG, partition.last_stable_offset_lag as f64),
        (&LOG_SIZE, partition.size_bytes as f64),
        (&LOG_START_OFFSET, partition.log_start_offset as f64),
        (&LOG_END_OFFSET, partition.log_end_offset as f64),
    ];
    page.put_row(&[&partition.topic, &number], row);
}
