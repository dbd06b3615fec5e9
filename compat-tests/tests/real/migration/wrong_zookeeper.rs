//! A controller whose `zookeeper.connect` does not lead to its own cluster, or no longer does.

use kedge_harness::{
    Kedge, SOON,
    cluster::{FIRST_CONTROLLER_ID, Shape, node_id},
    migration::MigrationCluster,
    topics::{create_on_brokers, wait_for_full_isr},
};
use kedge_real_parts::{KafkaConfig, Properties, TestSite};

const OTHER_CHROOT: &str = "/other";

#[test]
fn another_cluster_on_the_same_ensemble_is_left_untouched() {
    let site = TestSite::new("wrong_zookeeper").unwrap();
    let shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 1 };
    let mut subject = MigrationCluster::prepare(&site, shape, &Properties::new());
    create_on_brokers(&subject.cluster.bootstrap(), "ours", &[1], &[]);
    let own_connect = subject.connect.clone();
    let other_connect = subject.cluster.zookeeper.as_ref().unwrap().connect_string(OTHER_CHROOT);
    let other = Kedge::start(&site, KafkaConfig::zookeeper_broker(&site, 9, &other_connect).unwrap());
    create_on_brokers(&other.bootstrap(), "theirs", &[9], &[]);

    let active = subject.wait_for_state(&["prepared"], SOON, |_| ()).node_id();
    let index = usize::from(active == i64::from(FIRST_CONTROLLER_ID));
    let standby = node_id(&subject.cluster.controllers[index].config);
    subject.restart_controller(index, |config| config.with("zookeeper.connect", &other_connect));
    let report = subject.preflight_finds(&["KM416"]);
    let place = report["problems"][0]["places"][0].as_str().unwrap();
    assert!(place.starts_with(&format!("controller {standby} at ZooKeeper")), "{place}");
    assert!(place.contains(&format!("this node belongs to cluster {}", subject.cluster_id)), "{place}");
    assert!(subject.try_order("start").unwrap_err().to_string().contains("KM416"));
    subject.restart_controller(index, |config| config.with("zookeeper.connect", &own_connect));
    subject.forward();

    for index in 0..shape.n_controllers {
        subject.restart_controller(index, |config| config.with("zookeeper.connect", &other_connect));
    }
    subject.wait_for_state(&["blocked(KM630)"], SOON, |_| ());
    let (exit_code, proof) = subject.verify();
    assert_eq!((exit_code, proof["differences"][0]["class"].as_str()), (1, Some("cluster")), "{proof}");
    let zookeeper = subject.cluster.zookeeper.as_ref().unwrap();
    assert_eq!(zookeeper.children(&format!("{OTHER_CHROOT}/brokers/topics")).unwrap().unwrap(), ["theirs"]);
    assert_eq!(zookeeper.znode(&format!("{OTHER_CHROOT}/migration")).unwrap(), None);
    create_on_brokers(&other.bootstrap(), "still-works", &[9], &[]);
    wait_for_full_isr(&other.bootstrap(), "still-works", SOON);

    for index in 0..shape.n_controllers {
        subject.restart_controller(index, |config| config.with("zookeeper.connect", &own_connect));
    }
    subject.wait_for_state(&["dual"], SOON, |_| ());
    subject.wait_until_equal();
}

#[test]
fn a_zookeeper_that_is_lost_in_dual_is_replaced_and_rolled_back_to() {
    let site = TestSite::new("lost_zookeeper").unwrap();
    let shape = Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 1 };
    let mut subject =
        MigrationCluster::prepare(&site, shape, &Properties::new().with("zookeeper.session.timeout.ms", 6_000));
    let bootstrap = subject.cluster.bootstrap();
    create_on_brokers(&bootstrap, "kept", &[1], &[]);
    subject.forward();

    let connect = subject.replace_zookeeper();
    subject.wait_for_status("ZooKeeper is missed", |status| status["zookeeper_silence"].is_string());
    subject.undo(&connect);
    subject.wait_until_equal();
    subject.back();
    create_on_brokers(&bootstrap, "new", &[1], &[]);
    wait_for_full_isr(&bootstrap, "kept", SOON);
}
