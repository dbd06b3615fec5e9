//! Changes of the voters with faults, the upgrade of a static quorum, and the handover of a dynamic quorum to Apache Kafka 4.

use std::fs;

use kedge_harness::{
    Kedge, SOON,
    cluster::{FIRST_CONTROLLER_ID, Shape, started},
    dynamic_quorum::{DynamicQuorum, Tool, address, kraft_version, through, with_bootstrap_servers},
    load::Load,
    metadata_watch::MetadataWatch,
    migration::MigrationCluster,
    tools::{run_tool, try_tool},
    topics::{create_on_brokers, wait_for_full_isr},
    wait_for,
};
use kedge_real_parts::{ClassPath, JavaTool, KafkaConfig, KedgeProcess, Properties, TEST_CLUSTER_ID, TestSite};

const NEWEST: ClassPath = ClassPath::Kafka4_4_0;
const APACHE: Tool = Tool::Apache(NEWEST);

fn apache_features(site: &TestSite, broker: &str, args: &[&str]) {
    let tool = JavaTool::new(site, "org.apache.kafka.tools.FeatureCommand").of_version(NEWEST);
    tool.args(through(broker)).args(args.iter().copied()).run().unwrap().success().unwrap();
}

/// The brokers keep the first three voters in their files, and none of those is left at the end.
#[test]
fn a_static_quorum_is_upgraded_and_each_of_its_voters_is_replaced() {
    let site = TestSite::new("voters_upgraded").unwrap().at_levels_of_kafka_3();
    let mut quorum = DynamicQuorum::new(&site, &[3001, 3002, 3003, 3004, 3005, 3006]);
    let old_ids = [3001, 3002, 3003];
    let voters = old_ids.map(|id| format!("{id}@{}", address(&quorum.configs[&id]))).join(",");
    for id in old_ids {
        let config = quorum.configs[&id].clone().without("controller.quorum.bootstrap.servers");
        quorum.configs.insert(id, config.with("controller.quorum.voters", &voters));
        quorum.start(id, &[]);
    }
    let config = |id| KafkaConfig::kraft_broker(&site, id, &voters).unwrap();
    let apache =
        config(2).with_version(ClassPath::Kafka4_0_2).format_storage(TEST_CLUSTER_ID).unwrap().start().unwrap();
    let kedge = Kedge::start(&site, config(1));
    let bootstrap = format!("{},{}", kedge.bootstrap(), apache.bootstrap());
    create_on_brokers(&bootstrap, "load", &[1, 2], &[]);
    let mut load = Load::start(&site, &bootstrap, "load", 1, 100);
    load.wait_for_more(100, SOON);
    let watch = MetadataWatch::start(&bootstrap);

    quorum.start(3004, &["--no-initial-controllers"]);
    let early = quorum.try_add(3004, Tool::Kedge, &through(&kedge.bootstrap()));
    assert!(early.stderr.contains("kraft.version is 0"), "{early:?}");
    assert_eq!(kraft_version(&site, &kedge.bootstrap()), "0");
    apache_features(&site, &kedge.bootstrap(), &["upgrade", "--feature", "kraft.version=1"]);
    assert_eq!([kraft_version(&site, &kedge.bootstrap()), kraft_version(&site, &apache.bootstrap())], ["1", "1"]);
    let [flag, controllers] = quorum.controllers();
    let check = KedgeProcess::run(&site, ["handover", "check", &flag, &controllers], SOON).unwrap();
    assert!(matches!(check.exit_code(), Some(0 | 2)), "{check:?}");

    quorum.start(3005, &["--no-initial-controllers"]);
    quorum.start(3006, &["--no-initial-controllers"]);
    for id in old_ids {
        quorum.add(id + 3, APACHE, &quorum.controllers());
        quorum.remove(id, APACHE, &quorum.controllers());
        quorum.stop(id);
        load.wait_for_more(100, SOON);
    }
    let watched = watch.stop();
    println!("the longest pause of metadata changes was {:?}", watched.longest_gap);
    assert_eq!(watched.fenced_brokers, [].into());
    watched.assert_nothing_is_lost(&bootstrap);
    create_on_brokers(&apache.bootstrap(), "after", &[2, 1], &[]);
    wait_for_full_isr(&bootstrap, "load", SOON);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
}

#[test]
fn a_dead_voter_is_replaced_and_the_leader_dies_before_the_voters_record() {
    let site = TestSite::new("voters_dead").unwrap().at_levels_of_kafka_3();
    KedgeProcess::use_crash_points_on_controllers(&site).unwrap();
    let ids = [3001, 3002, 3003];
    let mut quorum = DynamicQuorum::new(&site, &ids);
    let directory_ids = ["JEXY6aqzQY-32P5TStzaFg", "MvDxzVmcRsaTz33bUuRU6A", "07R5amHmR32VDA6jHkGbTA"];
    let entry = |(id, directory_id)| format!("{id}@{}:{directory_id}", address(&quorum.configs[&id]));
    let initial = ids.into_iter().zip(directory_ids).map(entry).collect::<Vec<_>>().join(",");
    for config in quorum.configs.values_mut() {
        *config = config.clone().with("metadata.log.max.record.bytes.between.snapshots", 2_000);
    }
    // Apache Kafka's tool formats one of them.
    let file = quorum.configs[&3001].write().unwrap().display().to_string();
    let format = ["format", "-t", TEST_CLUSTER_ID, "-c", &file, "--initial-controllers", &initial];
    JavaTool::storage(&site).args(format).run().unwrap().success().unwrap();
    quorum.start_formatted(3001);
    quorum.start(3002, &["--initial-controllers", &initial]);
    quorum.start(3003, &["--initial-controllers", &initial]);
    assert!(quorum.describe().voters.values().eq(directory_ids));
    let [_, controllers] = quorum.controllers();
    let config = |id| with_bootstrap_servers(KafkaConfig::kraft_broker(&site, id, "").unwrap(), &controllers);
    let kedge = Kedge::start(&site, config(1));
    let watch = MetadataWatch::start(&kedge.bootstrap());

    let lost_id = quorum.describe().leader_id;
    quorum.running.remove(&lost_id).unwrap().lose_disks();
    quorum.start(lost_id, &["--no-initial-controllers"]);
    wait_for("another leader", || quorum.describe().leader_id != lost_id);
    let early = quorum.try_add(lost_id, Tool::Kedge, &quorum.controllers());
    assert!(early.stderr.contains("is already a voter"), "{early:?}");
    quorum.remove(lost_id, Tool::Kedge, &quorum.controllers());

    let leader_id = quorum.describe().leader_id;
    let crash_dir = site.directory().join("crash");
    fs::create_dir_all(&crash_dir).unwrap();
    fs::write(crash_dir.join("armed"), "voters-before-record abort").unwrap();
    assert!(!quorum.try_add(lost_id, Tool::Kedge, &quorum.controllers()).status.success());
    quorum.running.remove(&leader_id).unwrap().process.wait_for_exit(SOON).unwrap();
    assert!(crash_dir.join("hit-voters-before-record").exists());
    // Only the new voter and one other run, so a leader proves that the new one counts.
    let voters = quorum.describe().voters;
    assert!(voters.len() == 3 && !directory_ids.contains(&voters[&lost_id].as_str()), "{voters:?}");
    let watched = watch.stop();

    // New brokers read the voters from a snapshot. Apache Kafka finds the active controller only there.
    let apache = config(2).with_logger("org.apache.kafka.raft", "INFO");
    let mut apache = apache.format_storage(TEST_CLUSTER_ID).unwrap().start().unwrap();
    assert!(!apache.process().log_lines(&["Loading snapshot"]).unwrap().is_empty());
    let logged = apache.process().log_lines(&["Latest set of voters", &voters[&lost_id]]).unwrap();
    assert!(!logged.is_empty(), "Apache Kafka has not read the new voter's directory ID");
    let second = Kedge::start(&site, config(3));
    assert_eq!(kraft_version(&site, &second.bootstrap()), "1");
    watched.assert_nothing_is_lost(&[kedge.bootstrap(), second.bootstrap(), apache.bootstrap()].join(","));
}

/// The quorum shrinks to one voter, which changes its program. The registrations of the removed Kedge controllers stay in the log.
#[test]
fn apache_kafka_continues_a_dynamic_quorum_and_removed_voters_do_not_block_its_upgrade() {
    let site = TestSite::new("voters_to_apache").unwrap().at_levels_of_kafka_3();
    let mut quorum = DynamicQuorum::new(&site, &[3001, 3002, 3003]);
    quorum.start(3001, &["--standalone"]);
    for id in [3002, 3003] {
        quorum.start(id, &["--no-initial-controllers"]);
        quorum.add(id, Tool::Kedge, &quorum.controllers());
        let node = quorum.running.get_mut(&id).unwrap();
        node.process.wait_for_log_line(&["registered with the active controller"], SOON).unwrap();
    }
    let [_, controllers] = quorum.controllers();
    let broker = with_bootstrap_servers(KafkaConfig::kraft_broker(&site, 1, "").unwrap(), &controllers);
    let broker = broker.with_version(NEWEST).format_storage(TEST_CLUSTER_ID).unwrap().start().unwrap();
    let watched = MetadataWatch::start(&broker.bootstrap()).stop();
    for id in [3001, 3002] {
        quorum.remove(id, Tool::Kedge, &quorum.controllers());
        quorum.stop(id);
    }
    wait_for("only the broker observes", || quorum.describe().observer_ids == [1]);
    quorum.stop(3003);

    let mut apache = quorum.configs[&3003].clone().with_version(NEWEST).start().unwrap();
    create_on_brokers(&broker.bootstrap(), "under-apache", &[1], &[]);
    watched.assert_nothing_is_lost(&broker.bootstrap());
    // A Kedge broker follows Apache Kafka's dynamic quorum too, and its upgrade of all features.
    let config = with_bootstrap_servers(KafkaConfig::kraft_broker(&site, 2, "").unwrap(), &controllers);
    let mut kedge_broker = Kedge::start(&site, config);
    assert_eq!(kraft_version(&site, &kedge_broker.bootstrap()), "1");
    apache_features(&site, &broker.bootstrap(), &["upgrade", "--release-version", "4.4"]);
    apache.stop().unwrap();

    let mut controller = Kedge::spawn_formatted(&site, quorum.configs[&3003].clone());
    controller.wait_until_started();
    create_on_brokers(&kedge_broker.bootstrap(), "under-kedge", &[1, 2], &[]);
    watched.assert_nothing_is_lost(&broker.bootstrap());
    kedge_broker.stop();
}

#[test]
fn combined_nodes_form_a_dynamic_quorum_and_restart() {
    let site = TestSite::new("voters_combined").unwrap();
    let mut quorum = DynamicQuorum::new(&site, &[]);
    let configs = [1, 2].map(|id| KafkaConfig::kraft_combined(&site, id).unwrap());
    let controllers = configs.each_ref().map(|config| config.voters().split_once('@').unwrap().1.to_owned()).join(",");
    quorum.configs = (1..).zip(configs.map(|config| with_bootstrap_servers(config, &controllers))).collect();
    quorum.start(1, &["--standalone"]);
    quorum.start(2, &["--no-initial-controllers"]);
    let brokers = [1, 2].map(|id| quorum.running[&id].bootstrap());
    quorum.try_add(2, Tool::Kedge, &through(&brokers[1])).success().unwrap();
    create_on_brokers(&brokers.join(","), "before", &[1, 2], &[]);

    let mut nodes: Vec<Kedge> = std::mem::take(&mut quorum.running).into_values().collect();
    nodes.iter_mut().for_each(Kedge::kill);
    nodes.iter_mut().for_each(Kedge::respawn);
    let _nodes = started(nodes);
    wait_for_full_isr(&brokers.join(","), "before", SOON);
    let status = quorum.run(Tool::Kedge, &through(&brokers[0]), &["describe", "--replication"]).success().unwrap();
    assert_eq!(
        status.lines().filter(|line| line.contains("Leader") || line.contains("Follower")).count(),
        2,
        "{status}"
    );
}

/// The broker keeps running on its ZooKeeper-mode properties, which list only the first controller.
#[test]
fn a_migrated_cluster_changes_its_voters_only_after_finalize() {
    let site = TestSite::new("voters_migrated").unwrap();
    let shape = Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 1 };
    let mut subject = MigrationCluster::prepare(&site, shape, &Properties::new());
    subject.forward();
    let broker = subject.cluster.bootstrap();
    let upgrade = "features upgrade --feature kraft.version=1";
    let early = try_tool(&site, &broker, upgrade);
    assert!(early.stdout.contains("a migration from ZooKeeper is in progress"), "{early:?}");
    subject.finalize();
    run_tool(&site, &broker, upgrade);
    let connect = subject.cluster.zookeeper.as_ref().unwrap().connect_string("/unused");
    let refusal = subject.command("undo", &["--zookeeper", &connect, "--execute", "--cluster", &subject.cluster_id]);
    assert!(!refusal.status.success() && refusal.stdout.contains("KM825"), "{refusal:?}");

    let mut quorum = DynamicQuorum::new(&site, &[3001]);
    quorum.running.insert(FIRST_CONTROLLER_ID, subject.cluster.controllers.remove(0));
    let config = with_bootstrap_servers(quorum.configs[&3001].clone(), &subject.controllers);
    Kedge::format(&site, &config, &subject.cluster_id, &["--no-initial-controllers"]);
    quorum.configs.insert(3001, config);
    quorum.start_formatted(3001);
    quorum.add(3001, Tool::Kedge, &through(&broker));
    quorum.remove(FIRST_CONTROLLER_ID, Tool::Kedge, &through(&broker));
    quorum.stop(FIRST_CONTROLLER_ID);
    create_on_brokers(&broker, "after", &[1], &[]);
    wait_for_full_isr(&broker, "after", SOON);
}
