//! The load that runs during a fault, and the checks that the cluster has recovered from it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

use kedge_protocol::batch::BatchIter;
use kedge_real_parts::{KafkaConfig, TestSite};

use super::{
    Kedge, SOON,
    cluster::Cluster,
    load::{Library, Load},
    topics::{all_in_sync, create_in_sync, wait_for_preferred_leaders},
    wait_for,
};

/// The topic of the load. Every broker has a replica of each partition.
pub const TOPIC: &str = "orders";
pub const PARTITIONS: i32 = 3;

/// The broker whose `backup --config` a refusal of `kedge metadata-quorum recover` asks for, to get the secrets.
pub fn broker_named_for_secrets(refusal: &str) -> Option<i32> {
    let (_, rest) = refusal.split_once("To get them, run this on the host of broker ")?;
    rest.split_once(',')?.0.parse().ok()
}

/// The first segment of a partition, in whichever log directory has it.
pub fn segment(config: &KafkaConfig, topic: &str, partition: i32) -> Option<PathBuf> {
    let file = format!("{topic}-{partition}/00000000000000000000.log");
    config.log_dirs().map(|log_dir| log_dir.join(&file)).find(|path| path.exists())
}

/// Flips a bit in one byte of a segment's batch, without touching the rest of the file.
pub fn flip(path: &Path, batch_index: usize, byte: u64) {
    let bytes = fs::read(path).unwrap();
    let position = BatchIter::new(&bytes).nth(batch_index).unwrap().unwrap().position as u64 + byte;
    fs::File::options()
        .write(true)
        .open(path)
        .unwrap()
        .write_all_at(&[bytes[position as usize] ^ 1], position)
        .unwrap();
}

/// Starts a producer and a group. Returns when every broker leads a partition and records are acknowledged.
pub fn start_load(cluster: &Cluster) -> Load {
    start_load_at(&cluster.site, &cluster.bootstrap())
}

/// As [`start_load`]. `bootstrap` has the addresses of all brokers.
pub fn start_load_at(site: &TestSite, bootstrap: &str) -> Load {
    create_in_sync(bootstrap, TOPIC, (PARTITIONS, bootstrap.split(',').count() as i16), &[]);
    wait_for_preferred_leaders(bootstrap, TOPIC, SOON);
    let mut load = Load::new(site, bootstrap, &[TOPIC.to_owned()]);
    load.add_producer(Library::Librdkafka, 200);
    load.add_group(Library::Librdkafka, "oracle", 2);
    load.wait_for_more(600, SOON);
    load
}

/// Writes some records to a topic. The returned load knows which were acknowledged.
pub fn produce(cluster: &Cluster, topic: &str) -> Load {
    write_records(Load::separate(&cluster.site, &cluster.bootstrap(), topic))
}

/// Runs a producer of this load until some records are acknowledged.
pub fn write_records(mut load: Load) -> Load {
    load.add_producer(Library::Librdkafka, 200);
    load.wait_for_more(100, SOON);
    load.stop_producers(SOON);
    load
}

/// Every broker has rejoined, no acknowledged record is lost, and the replicas are equal.
pub fn assert_recovered(cluster: &mut Cluster, mut load: Load) {
    cluster.brokers.iter_mut().for_each(Kedge::wait_until_started);
    all_in_sync(&cluster.bootstrap());
    load.wait_for_more(200, SOON);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
    assert_equal_replicas(cluster, TOPIC, PARTITIONS);
}

/// Waits until all brokers have the same bytes in each partition of the topic.
pub fn assert_equal_replicas(cluster: &Cluster, topic: &str, n_partitions: i32) {
    assert_equal_segments(
        &cluster.brokers.iter().map(|broker| &broker.config).collect::<Vec<_>>(),
        topic,
        n_partitions,
    );
}

/// The content of all segments in a partition's directory. Replicas can roll them at different offsets.
fn batches_in(directory: &Path) -> Vec<u8> {
    let paths: BTreeSet<PathBuf> = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()).collect();
    let segments = paths.iter().filter(|path| path.extension().is_some_and(|extension| extension == "log"));
    segments.flat_map(|path| fs::read(path).unwrap()).collect()
}

/// The same for brokers of either program.
pub fn assert_equal_segments(brokers: &[&KafkaConfig], topic: &str, n_partitions: i32) {
    for partition in 0..n_partitions {
        wait_for(format!("equal replicas of {topic}-{partition}"), || {
            let mut distinct = BTreeMap::new();
            for config in brokers {
                let path = segment(config, topic, partition).ok_or_else(|| format!("{} has none", config.name()))?;
                distinct.insert(batches_in(path.parent().unwrap()), config.name());
            }
            if distinct.len() == 1 { Ok(()) } else { Err(format!("{:?} differ", distinct.values())) }
        });
    }
}
