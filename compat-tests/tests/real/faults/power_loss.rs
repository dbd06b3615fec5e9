//! Brokers restart when no controller can react, and one of them has lost the unsynced end of its logs. No acknowledged record
//! is lost, every broker rejoins, and the replicas end up equal.

#[cfg(feature = "long")]
mod kraft;
#[cfg(feature = "long")]
mod restarts;

use std::{cell::RefCell, collections::BTreeMap, fs};

use kedge_harness::{
    Kedge, SOON,
    builder::{ClusterBuilder, Route},
    cluster::{Cluster, Shape, controller_id, node_id},
    conductor::{Deed, Trap},
    disk::disk_or_skip,
    load::Load,
    migration::MigrationCluster,
    node_calls,
    recovery::{PARTITIONS, TOPIC, assert_recovered, segment, start_load},
    wait_for,
};
use kedge_real_parts::{Disk, KafkaConfig, KedgeProcess, Properties, TestSite};

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 3 };
const SESSION_KEY: &str = "zookeeper.session.timeout.ms";

fn settings() -> Properties {
    Properties::new().with("min.insync.replicas", 2).with(SESSION_KEY, 6_000).with("broker.session.timeout.ms", 6_000)
}

/// The disks of the nodes that will lose power.
struct Disks {
    site: TestSite,
    node_ids: Vec<i32>,
    /// Empty where loop devices are not permitted.
    mounted: RefCell<BTreeMap<i32, Disk>>,
}

impl Disks {
    fn new(site: &TestSite, node_ids: &[i32]) -> Disks {
        Disks { site: site.clone(), node_ids: node_ids.to_vec(), mounted: RefCell::default() }
    }

    /// Puts the node's log directory on a disk, if it is one of the chosen nodes.
    fn attach(&self, config: KafkaConfig) -> KafkaConfig {
        if self.node_ids.contains(&node_id(&config))
            && let Some(disk) = disk_or_skip(&self.site, &config)
        {
            self.mounted.borrow_mut().insert(node_id(&config), disk);
        }
        config
    }

    /// A cluster with [`settings`] whose chosen nodes are on these disks.
    fn builder(&self, route: Route, shape: Shape) -> ClusterBuilder<'_> {
        ClusterBuilder::new(&self.site, route, shape).properties(&settings()).each_node(|config| self.attach(config))
    }

    fn are_mounted(&self) -> bool {
        self.mounted.borrow().len() == self.node_ids.len()
    }

    fn cut_power(&self, node: &mut Kedge) {
        node.kill();
        self.mounted.borrow_mut().get_mut(&node_id(&node.config)).unwrap().cut_power().unwrap();
    }

    /// Cuts the power of a broker that had no reason to sync the topic, and checks that it lost records. Without a disk,
    /// truncating its logs has the same effect.
    fn lose_unsynced_records(&self, broker: &mut Kedge) {
        broker.kill();
        let paths: Vec<_> =
            (0..PARTITIONS).map(|partition| segment(&broker.config, TOPIC, partition).unwrap()).collect();
        let contents = || paths.iter().filter(|path| path.exists()).flat_map(|path| fs::read(path).unwrap());
        let before: Vec<u8> = contents().collect();
        if self.are_mounted() {
            self.cut_power(broker);
        } else {
            for path in &paths {
                let file = fs::OpenOptions::new().write(true).open(path).unwrap();
                file.set_len(file.metadata().unwrap().len() / 2).unwrap();
            }
        }
        assert!(contents().ne(before), "{} lost no record", broker.config.name());
    }
}

/// Gives an order, and lets the only controller die at a crash point on the way.
fn interrupt(subject: &mut MigrationCluster, verb: &str, place: &'static str) {
    let trap = Trap::set(&subject.cluster.site, place, Deed::Abort);
    let controller = &mut subject.cluster.controllers[0];
    let address = controller.address_of("CONTROLLER");
    wait_for(format!("the controller's death at {place}"), || {
        // The command may be refused at first, and the controller may die before it responds.
        let answer = node_calls::order(&address, &subject.cluster_id, verb);
        if trap.was_passed(place) { Ok(()) } else { Err(format!("{answer:?}")) }
    });
    controller.process.wait_for_exit(SOON).unwrap();
}

fn migration_under_load(name: &str, ids_with_disks: &[i32]) -> (Disks, MigrationCluster, Load) {
    let site = TestSite::new(name).unwrap();
    KedgeProcess::use_crash_points_on_controllers(&site).unwrap();
    let disks = Disks::new(&site, ids_with_disks);
    let subject = disks.builder(Route::Separate, SHAPE).prepare();
    let load = start_load(&subject.cluster);
    (disks, subject, load)
}

/// Restarts the controller and holds it at a crash point until these brokers have booted.
fn boot_brokers_at(subject: &mut MigrationCluster, place: &'static str, indexes: &[usize]) {
    let cluster = &mut subject.cluster;
    let trap = Trap::set(&cluster.site, place, Deed::Pause);
    indexes.iter().for_each(|index| cluster.brokers[*index].respawn());
    cluster.controllers[0].restart();
    wait_for(format!("the controller at {place}"), || trap.was_passed(place));
    for index in indexes {
        wait_for("the broker's answer", || node_calls::describe(&cluster.brokers[*index].bootstrap()));
    }
}

/// Whether the broker's current process has led a partition of the topic in its first leader epoch.
#[cfg(feature = "long")]
fn has_led_in_first_epoch(broker: &Kedge) -> bool {
    !broker.process.log_lines(&["leads", TOPIC, "leader_epoch=0 "]).unwrap().is_empty()
}

#[test]
fn a_restart_that_no_zookeeper_controller_saw() {
    let site = TestSite::new("power_loss_zookeeper").unwrap();
    let disks = Disks::new(&site, &[1]);
    let mut cluster =
        disks.builder(Route::None, SHAPE).properties(&Properties::new().with(SESSION_KEY, 15_000)).start();
    // The victim is not the controller, and its session expires well before the controller's.
    cluster.brokers[0].restart_with(|config| config.with(SESSION_KEY, 6_000));
    let load = start_load(&cluster);
    let active = |cluster: &Cluster| controller_id(cluster.zookeeper.as_ref().unwrap());
    let paused_id = active(&cluster).unwrap();
    assert_ne!(paused_id, 1);
    cluster.brokers[paused_id as usize - 1].process.pause();
    disks.lose_unsynced_records(&mut cluster.brokers[0]);
    cluster.brokers[0].respawn();
    wait_for("another controller", || active(&cluster).filter(|id| *id != paused_id));
    cluster.brokers[paused_id as usize - 1].process.resume();
    assert_recovered(&mut cluster, load);
}

#[test]
fn all_brokers_are_killed_during_a_rollback() {
    let (_, mut subject, load) = migration_under_load("all_killed_in_rollback", &[]);
    subject.forward();
    interrupt(&mut subject, "rollback", "back2-frozen");
    subject.cluster.brokers.iter_mut().for_each(Kedge::kill);
    boot_brokers_at(&mut subject, "back3-proved", &[0, 1, 2]);
    subject.wait_for_state(&["prepared"], SOON, |_| ());
    assert_recovered(&mut subject.cluster, load);
}

#[cfg(feature = "long")]
#[test]
fn all_brokers_are_killed_on_zookeeper() {
    let site = TestSite::new("all_killed_on_zookeeper").unwrap();
    let mut cluster = Cluster::start(&site, kedge_harness::cluster::Mode::ZooKeeper, SHAPE, &settings());
    let load = start_load(&cluster);
    cluster.brokers.iter_mut().for_each(Kedge::kill);
    cluster.brokers.iter_mut().for_each(Kedge::respawn);
    assert_recovered(&mut cluster, load);
}

#[cfg(feature = "long")]
#[test]
fn a_restart_during_the_copy() {
    let (disks, mut subject, load) = migration_under_load("power_loss_copy", &[1]);
    interrupt(&mut subject, "start", "fwd2-claimed");
    disks.lose_unsynced_records(&mut subject.cluster.brokers[0]);
    boot_brokers_at(&mut subject, "fwd2-relisted", &[0]);
    subject.wait_for_state(&["dual"], SOON, |_| ());
    assert_recovered(&mut subject.cluster, load);
}

#[cfg(feature = "long")]
#[test]
fn a_start_during_the_copy_after_the_session_has_expired() {
    let (disks, mut subject, load) = migration_under_load("power_loss_copy_expired", &[1]);
    interrupt(&mut subject, "start", "fwd2-claimed");
    disks.lose_unsynced_records(&mut subject.cluster.brokers[0]);
    let znode = format!("{}/brokers/ids/1", kedge_harness::cluster::CHROOT);
    subject.cluster.zookeeper.as_ref().unwrap().wait_until_gone(&znode, SOON).unwrap();
    boot_brokers_at(&mut subject, "fwd2-relisted", &[0]);
    subject.wait_for_state(&["dual"], SOON, |_| ());
    assert_recovered(&mut subject.cluster, load);
}

#[cfg(feature = "long")]
#[test]
fn a_restart_during_a_rollback() {
    let (disks, mut subject, load) = migration_under_load("power_loss_rollback", &[1]);
    subject.forward();
    interrupt(&mut subject, "rollback", "back2-frozen");
    assert!(has_led_in_first_epoch(&subject.cluster.brokers[0]), "the broker has no role to inherit");
    disks.lose_unsynced_records(&mut subject.cluster.brokers[0]);
    boot_brokers_at(&mut subject, "back3-proved", &[0]);
    subject.wait_for_state(&["prepared"], SOON, |_| ());
    assert_recovered(&mut subject.cluster, load);
    // Whether an inherited leadership costs records depends on a race with the new controller's first request.
    assert!(!has_led_in_first_epoch(&subject.cluster.brokers[0]), "the new process inherited a leadership");
}
