//! Voters are added and removed (KIP-853) while a Kedge broker and an Apache Kafka broker run. `long_changing_voters` has the faults.

use kedge_harness::{
    Kedge, SOON,
    dynamic_quorum::{DynamicQuorum, Tool, address, kraft_version, through, with_bootstrap_servers},
    load::Load,
    metadata_watch::MetadataWatch,
    topics::{create_on_brokers, wait_for_full_isr},
    wait_for,
};
use kedge_real_parts::{ClassPath, KafkaConfig, TEST_CLUSTER_ID, TestSite};

const APACHE: Tool = Tool::Apache(ClassPath::Kafka3_9_2);

/// The brokers know only the first controller, which is gone at the end.
#[test]
fn one_voter_becomes_three_and_five_and_three_under_load_without_its_first_leader() {
    let site = TestSite::new("changing_voters").unwrap().at_levels_of_kafka_3();
    let mut quorum = DynamicQuorum::new(&site, &[3001, 3002, 3003, 3004, 3005]);
    quorum.start(3001, &["--standalone"]);
    let first = address(&quorum.configs[&3001]);
    let config = |id| with_bootstrap_servers(KafkaConfig::kraft_broker(&site, id, "").unwrap(), &first);
    let mut apache = config(2).format_storage(TEST_CLUSTER_ID).unwrap().start_without_waiting().unwrap();
    let kedge = Kedge::start(&site, config(1));
    apache.wait_until_started().unwrap();
    let bootstrap = format!("{},{}", kedge.bootstrap(), apache.bootstrap());
    create_on_brokers(&bootstrap, "load", &[1, 2], &[]);
    let mut load = Load::start(&site, &bootstrap, "load", 1, 100);
    load.wait_for_more(100, SOON);
    let watch = MetadataWatch::start(&bootstrap);
    assert_eq!([kraft_version(&site, &kedge.bootstrap()), kraft_version(&site, &apache.bootstrap())], ["1", "1"]);

    for id in 3002..=3005 {
        quorum.start(id, &["--no-initial-controllers"]);
    }
    wait_for("the new controller observes", || quorum.describe().observer_ids.contains(&3002));
    quorum.add(3002, APACHE, &through(&kedge.bootstrap()));
    quorum.add(3003, Tool::Kedge, &through(&apache.bootstrap()));
    load.wait_for_more(100, SOON);
    quorum.add(3004, Tool::Kedge, &quorum.controllers());
    quorum.add(3005, Tool::Kedge, &through(&kedge.bootstrap()));
    assert_eq!(quorum.describe().voters.len(), 5);
    load.wait_for_more(100, SOON);

    assert_eq!(quorum.describe().leader_id, 3001);
    quorum.remove(3001, APACHE, &through(&apache.bootstrap()));
    quorum.stop(3001);
    let second_leader_id = quorum.describe().leader_id;
    quorum.remove(second_leader_id, Tool::Kedge, &quorum.controllers());
    quorum.stop(second_leader_id);
    assert!(quorum.describe().voters.keys().eq(quorum.running.keys()));
    load.wait_for_more(100, SOON);

    let watched = watch.stop();
    println!("the longest pause of metadata changes was {:?}", watched.longest_gap);
    assert_eq!(watched.fenced_brokers, [].into());
    watched.assert_nothing_is_lost(&bootstrap);
    // Apache Kafka forwards this request, so it has found the new controller.
    create_on_brokers(&apache.bootstrap(), "after", &[2, 1], &[]);
    wait_for_full_isr(&bootstrap, "load", SOON);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
}
