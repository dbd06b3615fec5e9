//! `kedge migrate undo` on real processes. CI undoes a finalization in `runbook.rs` and `packaging/released.rs`.

use std::collections::BTreeSet;

use kedge_harness::{
    Kedge, SOON,
    cluster::{CHROOT, Shape, short_sessions},
    crash_points::{Trap, TrapAction},
    load::Load,
    migration::{MigrationCluster, in_kraft_mode, supervisor::Supervisor, without_migration_settings},
    recovery::{TOPIC, assert_recovered, start_load, write_records},
    secured::ACL_AUTHORIZER,
    tools::run_tool,
    topics::{all_in_sync, create_on_brokers, delete_on_the_wire},
    wait_for,
};
use kedge_real_parts::{KafkaConfig, KafkaNode, KedgeProcess, Properties, TestSite, ZooKeeperEnsemble};

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 3 };
const CRASH_POINTS: &str = include_str!("../../../../migration/src/runtime/crash_points.rs");

/// A finalized cluster under load.
fn finalized(site: &TestSite, extra: &Properties) -> (MigrationCluster, Load) {
    let subject = MigrationCluster::prepare(site, SHAPE, &short_sessions().merged(extra));
    let load = start_load(&subject.cluster);
    subject.forward();
    subject.finalize();
    (subject, load)
}

fn zookeeper(subject: &MigrationCluster) -> &ZooKeeperEnsemble {
    subject.cluster.zookeeper.as_ref().unwrap()
}

/// Runs one of Kedge's tools against the first broker.
fn tool(subject: &MigrationCluster, line: &str) -> String {
    run_tool(&subject.cluster.site, &subject.cluster.brokers[0].bootstrap(), line)
}

fn set_user(subject: &MigrationCluster, user: &str) {
    tool(subject, &format!("configs --alter --user {user} --add-config SCRAM-SHA-256=[password=secret]"));
    tool(subject, &format!("acls --add --allow-principal User:{user} --operation Read --topic {TOPIC}"));
}

/// The committed offsets of a group that no longer runs.
fn committed_offsets(subject: &MigrationCluster) -> String {
    tool(subject, &format!("groups --reset-offsets --group archived --topic {TOPIC} --to-current --export"))
}

/// Restarts the brokers one at a time on Apache Kafka 3.9.
fn roll_to_apache(
    subject: &mut MigrationCluster,
    apache: &mut Vec<KafkaNode>,
    config: impl Fn(&KafkaConfig) -> KafkaConfig,
) {
    for index in 0..SHAPE.n_brokers {
        let config = config(&subject.cluster.brokers[index].config);
        match apache.get_mut(index) {
            Some(node) => {
                node.process().terminate_and_wait(SOON).unwrap();
                *node = config.start().unwrap();
            }
            None => {
                subject.cluster.brokers[index].stop();
                apache.push(config.start().unwrap());
            }
        }
        all_in_sync(&subject.cluster.bootstrap());
    }
}

#[test]
fn changes_since_the_finalization_reach_apache_brokers_on_a_new_zookeeper() {
    let site = TestSite::new("undo_to_apache").unwrap();
    let authorizer =
        Properties::new().with("authorizer.class.name", ACL_AUTHORIZER).with("super.users", "User:ANONYMOUS");
    let mut subject = MigrationCluster::prepare(&site, SHAPE, &short_sessions().merged(&authorizer));
    let mut load = start_load(&subject.cluster);
    let bootstrap = subject.cluster.bootstrap();
    for topic in ["deleted", "recreated"] {
        create_on_brokers(&bootstrap, topic, &[1, 2, 3], &[]);
    }
    write_records(Load::separate(&site, &bootstrap, "recreated"));
    set_user(&subject, "removed");
    subject.forward();
    subject.finalize();
    subject.stop_zookeeper();

    // The operator tidies the controllers' files, as Apache Kafka's guide says.
    for index in 0..SHAPE.n_controllers {
        subject.restart_controller(index, |it| {
            it.without("zookeeper.metadata.migration.enable").without("zookeeper.connect")
        });
    }
    subject.cluster.brokers[2].stop();
    for topic in ["deleted", "recreated"] {
        delete_on_the_wire(&bootstrap, topic);
    }
    create_on_brokers(&bootstrap, "recreated", &[1, 2, 3], &[("retention.ms", "86400001")]);
    set_user(&subject, "added");
    tool(&subject, "configs --alter --user removed --delete-config SCRAM-SHA-256");
    tool(&subject, &format!("acls --remove --force --allow-principal User:removed --operation Read --topic {TOPIC}"));
    tool(&subject, &format!("groups --reset-offsets --group archived --topic {TOPIC} --to-latest --execute"));
    let offsets = committed_offsets(&subject);

    let connect = subject.replace_zookeeper();
    subject.undo(&connect);
    subject.wait_until_equal();
    let without_broker = ["--without-broker", "3", "--execute", "--cluster", &subject.cluster_id, "--wait"];
    subject.command("rollback", &without_broker).success().unwrap();

    // Both still have the address of the former ZooKeeper in their files. Broker 3 has missed the undo and the rollback.
    subject.cluster.brokers[2].restart();
    all_in_sync(&bootstrap);
    subject.cluster.brokers[1].stop();
    subject.cluster.brokers[1].restart();
    all_in_sync(&bootstrap);

    let mut apache = Vec::new();
    roll_to_apache(&mut subject, &mut apache, |config| {
        without_migration_settings(config).with("zookeeper.connect", &connect)
    });
    load.wait_for_more(200, SOON);
    assert_eq!(tool(&subject, "topics --list --exclude-internal"), format!("{TOPIC}\nrecreated\n"));
    assert!(tool(&subject, "configs --describe --topic recreated").contains("retention.ms=86400001"));
    assert_eq!(tool(&subject, "get-offsets --topic recreated"), "recreated:0:0\n");
    for listing in [tool(&subject, "acls --list"), tool(&subject, "configs --describe --entity-type users")] {
        assert!(listing.contains("added") && !listing.contains("removed"), "{listing}");
    }
    assert_eq!(committed_offsets(&subject), offsets);

    roll_to_apache(&mut subject, &mut apache, |config| config.clone().with("zookeeper.connect", &connect));
    subject.order("start");
    subject.wait_for_state(&["dual"], SOON, |_| ());
    subject.wait_until_equal();
    load.wait_for_more(200, SOON);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
}

#[test]
fn the_former_zookeeper_is_repaired_and_another_cluster_is_left_untouched() {
    let site = TestSite::new("undo_former").unwrap();
    let (mut subject, load) = finalized(&site, &Properties::new());
    let identities = subject.cluster.broker_identities();
    create_on_brokers(&subject.cluster.bootstrap(), "later", &[2, 3], &[]);

    let other = zookeeper(&subject).connect_string("/other");
    Kedge::start(&site, KafkaConfig::zookeeper_broker(&site, 9, &other).unwrap()).stop();
    let stats = || {
        ["/other/controller_epoch", "/other/brokers/topics", "/other"].map(|path| {
            let stat = zookeeper(&subject).shell(&["stat", path]).unwrap().stdout;
            stat.lines().filter(|line| line.contains("Zxid")).collect::<Vec<_>>().join(" ")
        })
    };
    let before = stats();
    let refusal = subject.command("undo", &["--zookeeper", &other, "--execute", "--cluster", &subject.cluster_id]);
    assert!(refusal.exit_code() == Some(3) && refusal.stdout.contains("KM614"), "{refusal:?}");
    assert!(before.iter().all(|stat| stat.contains("mZxid")) && stats() == before, "{before:?}");
    let preview = subject.command("undo", &["--zookeeper", &zookeeper(&subject).connect_string("/unused")]);
    assert!(preview.success().unwrap().contains("KM619"));
    assert_eq!(zookeeper(&subject).children("/unused").unwrap(), None, "a preview creates no chroot");

    subject.undo(&zookeeper(&subject).connect_string(CHROOT));
    subject.wait_until_equal();
    assert_eq!(subject.status().unwrap().document()["foreign_writes"]["total"], 0);
    subject.back();
    assert!(zookeeper(&subject).znode(&format!("{CHROOT}/brokers/topics/later")).unwrap().is_some());
    assert_eq!(subject.cluster.broker_identities(), identities);
    assert_recovered(&mut subject.cluster, load);
}

#[test]
fn an_apache_broker_rolls_back_after_an_undo_but_only_with_the_new_address() {
    let site = TestSite::new("undo_apache_broker").unwrap();
    let (mut subject, mut load) = finalized(&site, &Properties::new());
    let bootstrap = subject.cluster.brokers[0].bootstrap();
    subject.cluster.brokers[2].stop();
    let in_migration_mode = subject.cluster.brokers[2].config.clone();
    let mut apache = in_kraft_mode(&in_migration_mode).start().unwrap();
    all_in_sync(&bootstrap);

    let connect = zookeeper(&subject).connect_string("/new");
    let preview = subject.command("undo", &["--zookeeper", &connect]).success().unwrap();
    assert!(preview.contains("KM618") && preview.contains("broker 3"), "{preview}");
    subject.undo(&connect);

    // The former ZooKeeper still runs, and has the right cluster ID.
    apache.restart_with(in_migration_mode.clone()).unwrap();
    load.wait_for_more(1_000, SOON);
    let broker = subject.status().unwrap().document()["brokers"]["3"].clone();
    assert!(broker["is_registered"] == true && broker["is_alive"] == false, "{broker}");

    apache.restart_with(in_migration_mode.with("zookeeper.connect", &connect)).unwrap();
    all_in_sync(&bootstrap);
    subject.command("rollback", &["--execute", "--cluster", &subject.cluster_id, "--wait"]).success().unwrap();
    all_in_sync(&bootstrap);
    load.wait_for_more(200, SOON);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
}

#[test]
fn an_undo_survives_the_death_of_the_active_controller_at_each_step() {
    let site = TestSite::new("undo_kills").unwrap();
    KedgeProcess::use_crash_points(&site).unwrap();
    let (subject, load) = finalized(&site, &Properties::new());
    let mut supervisor = Supervisor::new(subject);
    let quoted = CRASH_POINTS.lines().filter_map(|line| line.split('"').nth(1));
    let places: BTreeSet<&str> = quoted.filter(|place| place.starts_with("undo-")).collect();
    assert_eq!(places.len(), 7);
    for place in places {
        let connect = zookeeper(&supervisor.subject).connect_string(&format!("/{place}"));
        let cluster_id = supervisor.subject.cluster_id.clone();
        let mut trap = Some(Trap::set(&site, place, TrapAction::Abort));
        // The controller may die before it answers.
        supervisor.subject.command("undo", &["--zookeeper", &connect, "--execute", "--cluster", &cluster_id]);
        supervisor.wait_for(&mut trap);
        wait_for("the dead controller runs again", || {
            supervisor.tend(&mut trap);
            supervisor.subject.cluster.controllers.iter_mut().all(|controller| controller.process.is_running())
        });
        if place == "undo-before-order" {
            supervisor.subject.undo(&connect);
        }
        supervisor.subject.wait_for_state(&["dual"], SOON, |_| ());
        supervisor.wait_until_equal();
        wait_for(format!("the brokers' znodes after {place}"), || {
            let ids = zookeeper(&supervisor.subject).children(&format!("/{place}/brokers/ids")).unwrap();
            ids.is_some_and(|ids| ids.len() == SHAPE.n_brokers)
        });
        wait_for("finalize is allowed", || supervisor.subject.try_order("finalize"));
    }
    let mut subject = supervisor.subject;
    subject.undo(&zookeeper(&subject).connect_string("/last"));
    subject.back();
    assert_recovered(&mut subject.cluster, load);
}
