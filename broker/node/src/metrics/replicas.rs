//! A broker's replicas, by topic, by partition and together.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicU64, Ordering},
};

use kedge_metadata_state::BrokerId;
use kedge_metrics::Meter;
use kedge_monitoring::Family;
use kedge_replica::{PartitionGauges, ReplicaManager, TopicMetrics};

use super::{Page, families::*};

/// Adds the meters and timers. `evictions` follows the count of the fetch session cache.
pub fn collect_replica_instruments(replicas: &ReplicaManager, evictions: &Meter, page: &mut Page) {
    let metrics = replicas.metrics();
    for (family, meter) in common_meters(&metrics.all_topics).into_iter().chain(rare_meters(&metrics.all_topics)) {
        page.measure(family, &[], meter);
    }
    for (topic, meters) in metrics.topics() {
        collect_topic(&topic, &meters, page);
    }
    evictions.raise_to(replicas.fetch_session_evictions());
    for (family, meter) in [
        (&INVALID_CRC_RECORDS, &metrics.corrupt_batches),
        (&REPLICATION_BYTES_IN, &metrics.replicated_bytes),
        (&REPLICATION_BYTES_OUT, &metrics.follower_fetched_bytes),
        (&REASSIGNMENT_BYTES_IN, &metrics.reassignment_bytes_in),
        (&REASSIGNMENT_BYTES_OUT, &metrics.reassignment_bytes_out),
        (&ISR_SHRINKS, &metrics.isr_shrinks),
        (&ISR_EXPANDS, &metrics.isr_expansions),
        (&FAILED_ISR_UPDATES, &metrics.failed_isr_changes),
        (&FETCH_SESSION_EVICTIONS, evictions),
    ] {
        page.measure(family, &[], meter);
    }
    page.measure(&LOG_FLUSHES, &[], replicas.logs().flush_times());
    let one_minute_rates =
        replicas.fetcher_requests().into_iter().map(|requests| page.read(&*requests).moving_rates[0]);
    // Kafka also reports 0 on a broker that follows no partition.
    let min_fetch_rate = one_minute_rates.reduce(f64::min).unwrap_or(0.0);
    page.put(&MIN_FETCH_RATE, &["Replica"], min_fetch_rate);
}

/// Adds the counters and gauges.
pub fn collect_replica_gauges(
    replicas: &ReplicaManager,
    now_ms: i64,
    transaction_max_timeout_ms: i32,
    page: &mut Page,
) {
    let metrics = replicas.metrics();
    if page.wants_any(&partition_row(&PartitionGauges::default()).map(|(family, _)| family)) {
        for partition in replicas.partition_gauges() {
            page.put_row(&[&partition.topic, &partition.partition_id.to_string()], partition_row(&partition));
        }
    }
    page.count(&FETCH_LOOKS, &[], metrics.all_topics.fetch_requests.count());
    let mut count = |family, counter: &AtomicU64| page.count(family, &[], counter.load(Ordering::Relaxed));
    count(&PRODUCED_BATCHES, &metrics.produced_batches);
    count(&DUPLICATE_BATCHES, &metrics.duplicate_batches);
    count(&FOLLOWER_LOOKS, &metrics.follower_looks);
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
    page.put(&MAX_LAG, &["Replica"], gauges.max_follower_lag as f64);
    let mut gauge = |family, value: usize| page.put(family, &[], value as f64);
    gauge(&PARTITIONS, gauges.partitions);
    gauge(&LEADERS, gauges.led_partitions);
    gauge(&UNDER_REPLICATED, gauges.under_replicated_partitions);
    gauge(&UNDER_MIN_ISR, gauges.under_min_isr_partitions);
    gauge(&AT_MIN_ISR, gauges.at_min_isr_partitions);
    gauge(&REASSIGNING, gauges.reassigning_partitions);
    gauge(&LATE_TRANSACTIONS, replicas.partitions_with_late_transactions(now_ms, transaction_max_timeout_ms));
    gauge(&OFFLINE_REPLICAS, gauges.offline_partitions);
    gauge(&DAMAGED_REPLICAS, gauges.damaged_partitions);
    gauge(&REMOVED_REPLICAS, gauges.removed_partitions);
    gauge(&FETCH_SESSIONS, gauges.fetch_sessions);
    gauge(&FETCH_SESSION_PARTITIONS, gauges.fetch_session_partitions);

    collect_waits(&gauges.awaited_brokers, page);

    let directories = replicas.logs().dirs();
    page.put(&OFFLINE_DIRECTORIES, &[], directories.iter().filter(|directory| !directory.online).count() as f64);
    page.put(&CORDONED_DIRECTORIES, &[], directories.iter().filter(|directory| directory.is_cordoned).count() as f64);
    for directory in directories {
        let path = directory.path.display().to_string();
        page.count(&DIRECTORY_OFFLINE, &[&path], u64::from(!directory.online));
        page.count(&DIRECTORY_CORDONED, &[&path], u64::from(directory.is_cordoned));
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

/// Kafka registers the MBean of a topic's meter when it first counts something.
fn collect_topic(topic: &str, meters: &TopicMetrics, page: &mut Page) {
    let rare = rare_meters(meters).into_iter().filter(|(_, meter)| meter.count() > 0);
    for (family, meter) in common_meters(meters).into_iter().chain(rare) {
        page.with_mbeans_if(meter.count() > 0, |page| page.measure(family, &[topic], meter));
    }
}

fn common_meters(meters: &TopicMetrics) -> [(&'static Family, &Meter); 7] {
    [
        (&MESSAGES_IN, &meters.messages_in),
        (&BYTES_IN, &meters.bytes_in),
        (&BYTES_OUT, &meters.bytes_out),
        (&PRODUCE_REQUESTS, &meters.produce_requests),
        (&FAILED_PRODUCE_REQUESTS, &meters.failed_produce_requests),
        (&FETCH_REQUESTS, &meters.fetch_requests),
        (&FAILED_FETCH_REQUESTS, &meters.failed_fetch_requests),
    ]
}

/// A topic has a series of these only once they have counted something.
fn rare_meters(meters: &TopicMetrics) -> [(&'static Family, &Meter); 3] {
    [
        (&BYTES_REJECTED, &meters.bytes_rejected),
        (&PRODUCE_CONVERSIONS, &meters.produce_conversions),
        (&FETCH_CONVERSIONS, &meters.fetch_conversions),
    ]
}

fn partition_row(partition: &PartitionGauges) -> [(&'static Family, f64); 10] {
    let is = |condition: bool| f64::from(u8::from(condition));
    [
        (&PARTITION_REPLICAS, partition.isr.map_or(0, |isr| isr.replicas) as f64),
        (&PARTITION_IN_SYNC, partition.isr.map_or(0, |isr| isr.in_sync) as f64),
        (&PARTITION_UNDER_REPLICATED, is(partition.isr.is_some_and(|isr| isr.is_under_replicated()))),
        (&PARTITION_UNDER_MIN_ISR, is(partition.isr.is_some_and(|isr| isr.is_under_min_isr()))),
        (&PARTITION_AT_MIN_ISR, is(partition.isr.is_some_and(|isr| isr.is_at_min_isr()))),
        (&PARTITION_STABLE_LAG, partition.last_stable_offset_lag as f64),
        (&LOG_SIZE, partition.size_bytes as f64),
        (&LOG_START_OFFSET, partition.log_start_offset as f64),
        (&LOG_END_OFFSET, partition.log_end_offset as f64),
        (&LOG_SEGMENTS, partition.segments_count as f64),
    ]
}
