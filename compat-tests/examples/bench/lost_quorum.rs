//! Times a backup of the metadata, and a recovery from the brokers after all controllers have lost their disks.

use std::{net::TcpStream, time::Instant};

use kedge_harness::{
    Kedge,
    benchmark::Figure,
    migration::MigrationCluster,
    node_calls,
    partitions::{TIMEOUT, metadata, poll, seconds},
};
use kedge_real_parts::{KedgeProcess, TestSite};

/// A recovery adds this to every leader epoch. A broker that shows less still has the full ISRs from before the loss.
const LEADER_EPOCH_STEP: i32 = 1_000;
const TOPICS_AT_ONCE: usize = 50;

/// The cluster has to be in `dual`.
pub(crate) fn measure(moving: &mut MigrationCluster, topics: &[String], migration_seconds: f64) -> Vec<Figure> {
    let site = moving.cluster.site.clone();
    let backup = ["--bootstrap-controller", &moving.controllers, "backup", "--out", "metadata.backup"];
    let backup_seconds = seconds(|| drop(metadata_quorum(&site, &backup).unwrap()));

    let brokers = moving.cluster.bootstrap();
    let controllers = &mut moving.cluster.controllers;
    let addresses: Vec<String> = controllers.iter().map(|it| it.address_of("CONTROLLER")).collect();
    controllers.iter_mut().for_each(Kedge::lose_disks);
    controllers.iter().for_each(|it| Kedge::format(&site, &it.config, &moving.cluster_id, &[]));
    let config = controllers[0].config.write().unwrap().display().to_string();
    let cluster = format!("--cluster={}", moving.cluster_id);
    let mut recover = vec!["--bootstrap-server", &brokers, "recover", "--config", &config];
    // It is refused until the brokers have noticed that the leader is gone.
    poll("a preview of the recovery", || metadata_quorum(&site, &recover));
    recover.extend(["--execute", cluster.as_str()]);

    let began = Instant::now();
    metadata_quorum(&site, &recover).unwrap();
    controllers[0].respawn();
    // Empty voters that cannot reach it could form a quorum of their own.
    poll("the recovered controller", || TcpStream::connect(addresses[0].as_str()).map_err(|error| error.to_string()));
    controllers[1..].iter_mut().for_each(Kedge::respawn);
    poll("a leader", || node_calls::active_status(&addresses));
    let leader_seconds = began.elapsed().as_secs_f64();
    let broker = moving.cluster.brokers[0].bootstrap();
    for names in topics.chunks(TOPICS_AT_ONCE) {
        poll("full ISRs", || check_recovered(&broker, names));
    }
    let isr_seconds = began.elapsed().as_secs_f64();

    let figures = |name: &str, took: f64| {
        [Figure::less(name, took), Figure::less("the same, as a ratio to the migration", took / migration_seconds)]
    };
    [
        figures("backup of the metadata, s", backup_seconds),
        figures("all controller logs lost: from `recover --execute` to a leader, s", leader_seconds),
        figures("from `recover --execute` until all ISRs are full, s", isr_seconds),
    ]
    .concat()
}

fn metadata_quorum(site: &TestSite, arguments: &[&str]) -> Result<String, String> {
    let arguments = ["metadata-quorum"].into_iter().chain(arguments.iter().copied());
    KedgeProcess::run(site, arguments, TIMEOUT).and_then(|output| output.success()).map_err(|error| error.to_string())
}

fn check_recovered(broker: &str, names: &[String]) -> Result<(), String> {
    let answer = metadata(broker, names)?;
    for topic in &answer.topics {
        let waiting = topic.partitions.iter().find(|it| {
            it.leader_id < 0 || it.leader_epoch < LEADER_EPOCH_STEP || it.isr_nodes.len() < it.replica_nodes.len()
        });
        if topic.error_code != 0 || waiting.is_some() {
            return Err(format!("{:?}: error {}, {waiting:?}", topic.name, topic.error_code));
        }
    }
    Ok(())
}
