//! Failover of three controllers that start together, at Kafka's default timeouts: a killed or frozen leader is replaced within three
//! seconds, and its return causes no election. With fast failover, a killed broker loses its partitions within its session, and one
//! that hangs does not.
//!
//! On a quiet machine, `KEDGE_FAILOVERS=N` holds each of N failovers to the limit. By default other tests share the processors and the
//! disk, so one of the six may take up to twice as long.

use std::time::{Duration, Instant};

use kedge_harness::{
    Kedge, SOON, bootstrap_of,
    cluster::{CHROOT, Cluster, Mode, Shape, controller_id},
    topics::{create_in_sync, describe, wait_for_full_isr, wait_for_partitions},
    wait_for,
};
use kedge_real_parts::{KafkaConfig, Properties, TestSite};

const FAILOVER_LIMIT: Duration = Duration::from_secs(3);
/// Longer than a voter that hears no leader waits before it starts an election.
const REJOIN_TIME: Duration = Duration::from_millis(2_500);

/// The controller that became active last, among those that are `asked`, and in which epoch.
fn active(nodes: &[Kedge], asked: impl Fn(usize) -> bool) -> Option<(i32, usize)> {
    let of_node = |index: usize| {
        let line = nodes[index].process.log_lines(&["[Controller] active"]).ok()?.pop()?;
        let epoch = line.split("controller_epoch=").nth(1)?;
        let epoch: String = epoch.chars().take_while(char::is_ascii_digit).collect();
        Some((epoch.parse().ok()?, index))
    };
    (0..nodes.len()).filter(|index| asked(*index)).filter_map(of_node).max()
}

#[test]
fn a_controller_that_dies_or_freezes_is_replaced_soon_each_time() {
    let asked_for = std::env::var("KEDGE_FAILOVERS").ok().map(|rounds| rounds.parse().unwrap());
    let rounds = asked_for.unwrap_or(6);
    let site = TestSite::new("controller_failover").unwrap();
    let configs = KafkaConfig::kraft_controllers(&site, &[1, 2, 3]).unwrap();
    let mut nodes: Vec<Kedge> = configs.into_iter().map(|config| Kedge::spawn(&site, config)).collect();
    for node in &mut nodes {
        // Until then a voter cannot tell whether it has lost its disk, so it does not vote.
        node.process.wait_for_log_line(&["has caught up with the leader and takes part in elections"], SOON).unwrap();
    }
    let mut times = Vec::new();
    for round in 0..rounds {
        let (epoch, leader) = wait_for("an active controller", || active(&nodes, |_| true));
        let fails = Instant::now();
        if round % 2 == 0 {
            nodes[leader].kill()
        } else {
            nodes[leader].process.pause()
        }
        let successor =
            wait_for("the next one", || active(&nodes, |index| index != leader).filter(|next| next.0 > epoch));
        times.push(fails.elapsed());
        if round % 2 == 0 {
            nodes[leader].restart()
        } else {
            nodes[leader].process.resume()
        }
        std::thread::sleep(REJOIN_TIME);
        assert_eq!(
            active(&nodes, |_| true),
            Some(successor),
            "round {round}: the old leader's return caused an election"
        );
    }
    println!("failovers: {times:.2?}");
    let n_late = times.iter().filter(|time| **time >= FAILOVER_LIMIT).count();
    assert!(n_late <= usize::from(asked_for.is_none()), "{times:?}");
    assert!(times.iter().all(|time| *time < 2 * FAILOVER_LIMIT), "{times:?}");
    nodes.iter_mut().for_each(Kedge::stop);
}

#[test]
fn a_killed_broker_leaves_before_its_session_ends_and_a_frozen_one_does_not() {
    // ZooKeeper's maximum session timeout, and a broker session that outlasts the test.
    let sessions = Properties::new()
        .with("zookeeper.session.timeout.ms", 40_000)
        .with("broker.session.timeout.ms", 600_000)
        .with("kedge.fast.failover.enable", true);
    for mode in [Mode::ZooKeeper, Mode::KRaft] {
        let site = TestSite::new("fast_failover").unwrap();
        let shape = Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 3 };
        let mut cluster = Cluster::start(&site, mode, shape, &sessions);
        create_in_sync(&cluster.bootstrap(), "t", (6, 3), &[]);
        // In ZooKeeper mode, the victim is also the controller.
        let victim_id = cluster.zookeeper.as_ref().map_or(1, |zookeeper| controller_id(zookeeper).unwrap());
        let mut victim = cluster.brokers.remove(victim_id as usize - 1);
        let others = bootstrap_of(&cluster.brokers);

        victim.process.pause();
        std::thread::sleep(Duration::from_secs(3));
        assert!(describe(&others, "t").unwrap().iter().all(|line| line.isr.contains(&victim_id)), "{mode:?}");
        victim.kill();
        wait_for_partitions(&others, "t", "others lead", SOON, |line| line.leader.is_some() && line.isr.len() == 2);
        if let Some(zookeeper) = &cluster.zookeeper {
            let registered = zookeeper.children(&format!("{CHROOT}/brokers/ids")).unwrap().unwrap();
            assert_eq!(registered.len(), 3, "its session has not ended");
        } else {
            victim.restart();
            wait_for_full_isr(&others, "t", SOON);
        }
    }
}
