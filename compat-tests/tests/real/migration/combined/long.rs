//! Controllers on the brokers: faults, security, scale, and the handover to Apache Kafka 4. `faults/kill_matrix.rs` has the crash points.

use std::time::Duration;

use kedge_harness::{
    Kedge, SOON,
    builder::{ClusterBuilder, Route},
    cluster::{CHROOT, Shape, broker_properties, with_all},
    crash_points::{Trap, TrapAction},
    handover::Handover,
    load::{Library, Load},
    many_topics::create_topics,
    migration::{MigrationCluster, Transition, supervisor::Supervisor},
    node_calls,
    recorder::now_ms,
    secured::{Credentials, Login, PLAIN, SCRAM},
    tools::run_tool,
    topics::{all_in_sync, create_on_the_wire, wait_for_full_isr},
    wait_for,
};
use kedge_real_parts::{ClassPath, KafkaConfig, KedgeProcess, Properties, TestSite, ToolOutput};
use serde_json::json;

use super::{METADATA_LOG, ONE, THREE, VOTER_DIR, assert_refused, start_load};

fn min_isr_2() -> Properties {
    Properties::new().with("min.insync.replicas", 2)
}

/// Stops all brokers at once, by SIGKILL or SIGTERM, and starts them together.
fn restart_all(brokers: &mut [Kedge], kills: bool) {
    std::thread::scope(|scope| {
        for broker in brokers.iter_mut() {
            scope.spawn(move || if kills { broker.kill() } else { broker.stop() });
        }
    });
    brokers.iter_mut().for_each(Kedge::respawn);
    brokers.iter_mut().for_each(Kedge::wait_until_started);
}

#[test]
fn the_whole_cluster_is_stopped_and_started_in_every_state() {
    let site = TestSite::new("combined").unwrap();
    KedgeProcess::use_crash_points(&site).unwrap();
    let mut supervisor = Supervisor::new(MigrationCluster::prepare_on_brokers(&site, THREE, &min_isr_2()));
    let mut load = start_load(&supervisor.subject);
    let bootstrap = supervisor.subject.cluster.bootstrap();
    let mut settle = |supervisor: &Supervisor, state: &str| {
        supervisor.subject.wait_for_state(&[state], SOON * 2, |_| ());
        supervisor.subject.wait_until_brokers_are(state != "prepared", SOON);
        all_in_sync(&bootstrap);
        load.wait_for_more(100, SOON);
    };
    let mut restart_in = |supervisor: &mut Supervisor, state: &str, place: Option<(&'static str, &[&str], &str)>| {
        println!("restarting in {state}");
        let Some((place, command, reached)) = place else {
            for kills in [false, true] {
                restart_all(&mut supervisor.subject.cluster.brokers, kills);
                settle(supervisor, state);
            }
            return;
        };
        let trap = Trap::set(&site, place, TrapAction::Pause);
        let subject = &supervisor.subject;
        let place_args =
            ["--bootstrap-controller", &subject.controllers, "--execute", "--cluster", &subject.cluster_id];
        let args = ["migrate"].iter().chain(command).chain(&place_args);
        let mut order = KedgeProcess::start(&site, "order", args, site.directory()).unwrap();
        wait_for(place, || trap.was_passed(place));
        order.kill_hard();
        restart_all(&mut supervisor.subject.cluster.brokers, true);
        drop(trap);
        settle(supervisor, reached);
    };
    restart_in(&mut supervisor, "prepared", None);
    restart_in(&mut supervisor, "joining", Some(("fwd2-staged", &["start"], "dual")));
    restart_in(&mut supervisor, "rolling-back", Some(("back3-proved", &["rollback"], "prepared")));
    restart_in(&mut supervisor, "copying", Some(("fwd3-copied", &["start"], "dual")));
    restart_in(&mut supervisor, "rolling-back", Some(("back4-returned", &["rollback"], "prepared")));
    restart_in(&mut supervisor, "copying", Some(("fwd2-claimed", &["start"], "dual")));
    restart_in(&mut supervisor, "dual", None);
    supervisor.wait_until_equal();
    supervisor.go(Transition::Finalize, &mut None);
    supervisor.subject.stop_zookeeper();
    restart_in(&mut supervisor, "final", None);
    let empty = supervisor.subject.replace_zookeeper();
    restart_in(&mut supervisor, "undoing", Some(("undo-claimed", &["undo", "--zookeeper", &empty], "dual")));
    supervisor.go(Transition::Rollback, &mut None);
    supervisor.subject.connect = empty;
    restart_in(&mut supervisor, "prepared", None);

    assert!(supervisor.subject.cluster.brokers.iter().all(|it| it.config.log_dir().join(METADATA_LOG).is_file()));
    supervisor.subject.dismiss_voters().success().unwrap();
    assert!(supervisor.subject.cluster.brokers.iter().all(|it| !it.config.log_dir().join(METADATA_LOG).exists()));
    assert_refused(&supervisor.subject.add_voters(), &["an undo has moved it to another ZooKeeper"]);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
}

/// Waits until the voter has copied the log.
fn wait_until_it_votes(broker: &Kedge) {
    let dir = broker.config.log_dir();
    wait_for("a voter that has caught up", || {
        let log = [dir.join(VOTER_DIR).join(METADATA_LOG), dir.join(METADATA_LOG)].into_iter().find(|it| it.is_dir());
        log.is_some_and(|log| log.join("kedge-raft").exists() && !log.join("kedge-newcomer").exists())
    });
}

#[test]
fn a_voter_that_loses_a_disk_copies_the_log_and_never_forms_a_quorum() {
    let site = TestSite::new("combined").unwrap();
    let mut subject = ClusterBuilder::new(&site, Route::Combined, THREE).properties(&min_isr_2()).log_dirs(2).prepare();
    subject.add_voters().success().unwrap();
    let mut load = start_load(&subject);
    let bootstrap = subject.cluster.bootstrap();
    let mut recover = |broker: &Kedge| {
        wait_until_it_votes(broker);
        all_in_sync(&bootstrap);
        load.wait_for_more(100, SOON);
    };

    subject.cluster.brokers[2].lose_disks();
    subject.cluster.brokers[2].restart();
    all_in_sync(&bootstrap);
    assert!(subject.try_order("start").is_err(), "a voter has lost its role");
    subject.add_voters().success().unwrap();
    recover(&subject.cluster.brokers[2]);
    subject.forward();

    // The active controller, so that /controller names the broker itself at first.
    let active = subject.status().unwrap().node_id() as usize - 1;
    subject.cluster.brokers[active].lose_disks();
    subject.cluster.brokers[active].restart();
    recover(&subject.cluster.brokers[active]);
    subject.wait_until_equal();

    let brokers = &mut subject.cluster.brokers;
    brokers.iter_mut().for_each(Kedge::kill);
    for broker in &mut brokers[..2] {
        std::fs::remove_dir_all(broker.config.log_dir().join(VOTER_DIR)).unwrap();
        broker.respawn();
    }
    let addresses: Vec<String> = subject.controllers.split(',').map(str::to_owned).collect();
    brokers[0].process.wait_for_log_line(&["none of its controllers answers"], SOON).unwrap();
    brokers[2].respawn();
    // Several election timeouts.
    std::thread::sleep(Duration::from_secs(10));
    node_calls::active_status(&addresses).expect_err("two empty voters must elect nobody");
    brokers.iter_mut().for_each(Kedge::kill);
    let backups = site.unique_directory("backups").unwrap();
    let [first, second] = [0, 1].map(|index| {
        let file = backups.join(index.to_string()).display().to_string();
        run_on_host(&site, &brokers[index], &["backup", "--out", &file]).success().unwrap();
        file
    });
    let command = ["recover", "--from", &first, "--from", &second, "--execute", "--cluster", &subject.cluster_id];
    run_on_host(&site, &brokers[2], &command).success().unwrap();
    brokers.iter_mut().for_each(Kedge::respawn);
    brokers.iter_mut().for_each(Kedge::wait_until_started);
    recover(&brokers[1]);
    subject.wait_until_equal();

    subject.finalize();
    subject.stop_zookeeper();
    let broker = &mut subject.cluster.brokers[0];
    broker.stop();
    std::fs::remove_dir_all(broker.config.log_dir()).unwrap();
    broker.restart();
    recover(broker);

    let file = site.directory().join("kraft.properties");
    subject.cluster.brokers[1].lose_disks();
    let [from, to] =
        [subject.cluster.brokers[1].config.write().unwrap(), file.clone()].map(|it| it.display().to_string());
    subject.command("config", &["--from", &from, "--write", &to]).success().unwrap();
    let broker = &mut subject.cluster.brokers[1];
    broker.config = broker.config.clone().with_kraft_file(&file);
    Kedge::format(&site, &broker.config, &subject.cluster_id, &[]);
    broker.restart();
    recover(broker);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
}

/// Runs `kedge metadata-quorum` with a node's properties file.
fn run_on_host(site: &TestSite, node: &Kedge, arguments: &[&str]) -> ToolOutput {
    let config = node.config.write().unwrap().display().to_string();
    KedgeProcess::run(site, [&["metadata-quorum"], arguments, &["--config", &config]].concat(), SOON).unwrap()
}

#[test]
fn the_only_voter_waits_without_its_log_until_the_operator_returns_it_to_zookeeper() {
    let site = TestSite::new("combined").unwrap();
    let mut subject = MigrationCluster::prepare_on_brokers(&site, ONE, &Properties::new());
    let mut load = start_load(&subject);
    subject.forward();
    subject.wait_until_equal();
    let broker = &mut subject.cluster.brokers[0];
    let dir = broker.config.log_dir().to_owned();
    broker.stop();
    std::fs::remove_dir_all(dir.join(VOTER_DIR)).unwrap();
    broker.respawn();
    broker.process.wait_for_log_line(&["none of its controllers answers"], SOON).unwrap();

    broker.kill();
    let leave = ["leave", "--execute", "--cluster", &subject.cluster_id];
    assert!(run_on_host(&site, broker, &leave).stderr.contains("A quorum controls this cluster"));
    for znode in ["controller", "migration"] {
        let zookeeper = subject.cluster.zookeeper.as_ref().unwrap();
        zookeeper.shell(&["delete", &format!("{CHROOT}/{znode}")]).unwrap().success().unwrap();
    }
    run_on_host(&site, broker, &leave).success().unwrap();
    broker.restart();
    load.wait_for_more(100, SOON);
    subject.add_voters().success().unwrap();
    subject.forward();
    assert_eq!(load.stop_and_judge(SOON).faults, []);
}

#[test]
fn a_voter_that_misses_the_rollback_and_the_dismissal_cannot_harm_the_next_quorum() {
    let site = TestSite::new("combined").unwrap();
    let mut subject = MigrationCluster::prepare_on_brokers(&site, THREE, &min_isr_2());
    let mut load = start_load(&subject);
    subject.forward();
    subject.cluster.brokers[2].stop();
    let back = ["--without-broker", "3", "--execute", "--cluster", &subject.cluster_id, "--wait"];
    subject.command("rollback", &back).success().unwrap();
    assert_refused(&subject.dismiss_voters(), &["skipped broker 3", "Not completed"]);
    subject.cluster.brokers[2].restart();
    assert_refused(&subject.add_voters(), &["KM305", "run kedge migrate dismiss"]);
    subject.dismiss_voters().success().unwrap();
    subject.add_voters().success().unwrap();
    subject.forward();
    subject.wait_until_equal();
    load.wait_for_more(100, SOON);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
}

#[test]
fn a_voter_that_misses_a_rollback_before_the_copy_can_be_dismissed() {
    let site = TestSite::new("combined").unwrap();
    KedgeProcess::use_crash_points(&site).unwrap();
    let mut subject = MigrationCluster::prepare_on_brokers(&site, THREE, &Properties::new());
    let trap = Trap::set(&site, "fwd2-staged", TrapAction::Pause);
    subject.order("start");
    wait_for("the state joining", || trap.was_passed("fwd2-staged"));
    let active = subject.status().unwrap().node_id() as usize - 1;
    assert_refused(&subject.dismiss_voters(), &["KM707", "a migration has been started"]);
    subject.command("hold", &["for the test"]).success().unwrap();
    drop(trap);
    let absent = (active + 1) % 3;
    subject.cluster.brokers[absent].stop();
    subject.order("rollback");
    subject.command("resume", &[]).success().unwrap();
    subject.wait_for_state(&["prepared"], SOON, |_| ());
    assert_refused(&subject.dismiss_voters(), &["Not completed"]);
    subject.cluster.brokers[absent].restart();
    subject.dismiss_voters().success().unwrap();
    assert!(!subject.cluster.brokers[absent].config.log_dir().join(VOTER_DIR).exists());
}

const NODE: Login = Login::Password("PLAIN", "node", "planted-hare");
const ALICE: Login = Login::Password("SCRAM-SHA-512", "alice", "planted-tiger");

/// The first listener of each broker is for the test's own requests.
fn secured(credentials: &Credentials, config: KafkaConfig) -> KafkaConfig {
    credentials
        .secure_broker(config)
        .with("listener.name.secure.sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-512")
        .with("listener.name.secure.scram-sha-512.sasl.jaas.config", format!("{SCRAM};"))
}

/// Four brokers, of which the last is not a voter.
fn secured_migration(admin: Login, change: impl Fn(KafkaConfig) -> KafkaConfig) {
    let site = TestSite::new("combined").unwrap();
    let credentials = Credentials::new(&site);
    let shape = Shape { n_brokers: 4, ..THREE };
    let mut subject = ClusterBuilder::new(&site, Route::Combined, shape)
        .properties(&min_isr_2())
        .each_broker(|it| change(secured(&credentials, it)))
        .prepare();
    subject.authenticate_with(credentials.client_file(admin).as_ref());
    let plain = subject.cluster.bootstrap();
    for line in [
        "configs --alter --entity-type users --entity-name alice --add-config SCRAM-SHA-512=[password=planted-tiger]",
        "acls --add --allow-principal User:alice --producer --consumer --topic orders --group *",
        "topics --create --topic orders --partitions 8 --replication-factor 3",
    ] {
        run_tool(&site, &plain, line);
    }
    let secure: Vec<String> = subject.cluster.brokers.iter().map(|broker| broker.address_of("SECURE")).collect();
    let mut load = Load::new(&site, &secure.join(","), &["orders".to_owned()]).with_settings(&json!({
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": credentials.path("ca.pem"),
        "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": "alice",
        "sasl.password": "planted-tiger",
    }));
    load.add_producer(Library::Librdkafka, 100);
    load.wait_for_more(100, SOON);
    let alice = credentials.client_file(ALICE);
    let by_alice = ["migrate", "prepare", "--zookeeper", &subject.connect, "--on-brokers", "1"];
    let refused = KedgeProcess::run(&site, by_alice.into_iter().chain(["--command-config", &alice]), SOON).unwrap();
    assert_refused(&refused, &["KM705"]);

    subject.add_voters().success().unwrap();
    let voter = subject.controllers.split(',').next().unwrap().to_owned();
    node_calls::describe(&voter).expect_err("the controller listener must not accept plaintext");
    subject.preflight_finds(&[]);
    subject.forward();
    subject.back();
    subject.forward();
    restart_all(&mut subject.cluster.brokers, true);
    all_in_sync(&plain);
    subject.wait_until_equal();
    subject.finalize();
    subject.stop_zookeeper();
    restart_all(&mut subject.cluster.brokers, true);
    for index in 0..4 {
        all_in_sync(&plain);
        let file = site.directory().join(format!("kraft-{index}.properties"));
        let from = subject.cluster.brokers[index].config.write().unwrap().display().to_string();
        let printed = subject.command("config", &["--from", &from]);
        assert_refused(&printed, &["--write"]);
        let written = subject.command("config", &["--from", &from, "--write", &file.display().to_string()]);
        assert!(!format!("{}{}", printed.stdout, written.success().unwrap()).contains("planted"));
        subject.cluster.brokers[index].restart_with(|config| config.with_kraft_file(&file));
    }
    create_on_the_wire(&plain, "afterwards", (4, 3), &[]).unwrap().unwrap();
    load.wait_for_more(100, SOON);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
}

#[test]
fn the_controller_listener_is_secured_like_the_inter_broker_listener() {
    secured_migration(NODE, |config| config);
}

#[test]
fn a_controller_listener_with_its_own_settings_uses_client_certificates() {
    secured_migration(Login::Certificate("node"), |config| {
        config
            .with("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL,QUORUM:SSL")
            .with("controller.listener.names", "QUORUM")
            .with("listener.name.quorum.ssl.client.auth", "required")
            .with("super.users", "User:node;User:ANONYMOUS;User:CN=node,O=Acme")
    });
}

/// Runs `kedge migrate prepare` with a login for the controller listener only.
fn add_voters_as(subject: &MigrationCluster, credentials: &Credentials, login: Login) -> kedge_real_parts::ToolOutput {
    let file = credentials.client_file(login);
    subject.execute_on_brokers(&["prepare", "--on-brokers", &subject.on_brokers(), "--controller-config", &file])
}

#[test]
fn prepare_says_why_voters_that_are_no_super_users_elect_nobody() {
    let site = TestSite::new("combined").unwrap();
    let credentials = Credentials::new(&site);
    let subject = ClusterBuilder::new(&site, Route::Combined, THREE)
        .each_broker(|config| {
            secured(&credentials, config)
                .with("super.users", "User:ANONYMOUS")
                .with("allow.everyone.if.no.acl.found", true)
        })
        .prepare();
    assert_refused(&add_voters_as(&subject, &credentials, NODE), &["KM305", "must be in super.users"]);
    assert_ne!(subject.cluster.brokers[0].process.log_lines(&["User:node is not a super user"]).unwrap(), [""; 0]);
    subject.dismiss_voters().success().unwrap();
}

#[test]
fn prepare_names_the_connections_between_voters_that_fail() {
    let site = TestSite::new("combined").unwrap();
    let credentials = Credentials::new(&site);
    // The brokers use another password than the one that the controller listener expects.
    let subject = ClusterBuilder::new(&site, Route::Combined, THREE)
        .each_broker(|config| {
            let jaas = format!("{PLAIN} user_node=\"hare\" username=\"node\" password=\"fox\";");
            secured(&credentials, config)
                .with("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL,QUORUM:SASL_SSL")
                .with("controller.listener.names", "QUORUM")
                .with("sasl.mechanism.controller.protocol", "PLAIN")
                .with("listener.name.quorum.sasl.enabled.mechanisms", "PLAIN")
                .with("listener.name.quorum.plain.sasl.jaas.config", jaas)
        })
        .prepare();
    let rejected = subject.add_voters();
    assert!(rejected.exit_code() == Some(4) && rejected.stderr.contains("KM710"), "{rejected:?}");
    let accepted = add_voters_as(&subject, &credentials, Login::Password("PLAIN", "node", "hare"));
    assert_refused(&accepted, &["KM305", "KM416", "broker 1 at controller 2"]);
}

#[test]
fn a_broker_that_is_added_in_dual_write_finds_the_voters() {
    let site = TestSite::new("combined").unwrap();
    let mut subject = MigrationCluster::prepare_on_brokers(
        &site,
        Shape { n_controllers: 1, n_brokers: 2, ..THREE },
        &Properties::new(),
    );
    subject.forward();
    let config = KafkaConfig::zookeeper_broker(&site, 3, &subject.connect).unwrap();
    subject.cluster.brokers.push(Kedge::start(&site, with_all(config, &broker_properties(2))));
    let mut load = start_load(&subject);
    // The active controller polls ZooKeeper, and refuses a rollback until it has seen the znode.
    wait_for("the new broker's znode in the status", || {
        subject.status().is_ok_and(|status| status.document()["brokers"]["3"]["has_ephemeral"] == true)
    });
    subject.back();
    subject.dismiss_voters().success().unwrap();
    for broker in &subject.cluster.brokers {
        assert_eq!(node_calls::describe(&broker.bootstrap()).unwrap()["has_migration_settings"], false);
    }
    load.wait_for_more(100, SOON);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
}

#[test]
fn ten_thousand_partitions_are_copied_under_load_without_an_election() {
    const TIMEOUT: Duration = Duration::from_secs(240);
    let site = TestSite::new("combined").unwrap();
    let defaults = min_isr_2().with("zookeeper.session.timeout.ms", 18_000).with("broker.session.timeout.ms", 9_000);
    let subject = ClusterBuilder::new(&site, Route::Combined, THREE).properties(&defaults).prepare();
    let bootstrap = subject.cluster.bootstrap();
    create_topics(&site, &bootstrap, "archive", 100, 100, 3);
    let mut load = start_load(&subject);
    subject.add_voters().success().unwrap();
    let epoch = subject.status().unwrap().kraft_epoch();
    for (order, state) in [("start", "dual"), ("rollback", "prepared"), ("start", "dual")] {
        subject.order(order);
        subject.wait_for_state(&[state], TIMEOUT, |_| ());
        let status = subject.wait_until_brokers_are(state == "dual", TIMEOUT);
        load.wait_for_more(300, TIMEOUT);
        println!("{order}: {}", status.document()["copy"]);
    }
    subject.wait_until_equal();
    assert_eq!(subject.status().unwrap().kraft_epoch(), epoch);
    assert_eq!(load.stop_and_judge(TIMEOUT).faults, []);
}

fn assert_apache_kafka_exits(config: KafkaConfig) {
    let mut node = config.start_without_waiting().unwrap();
    assert!(!node.process().wait_for_exit(SOON).unwrap().success());
    assert_ne!(node.process().log_lines(&["FileAlreadyExistsException", METADATA_LOG]).unwrap(), [""; 0]);
}

#[test]
fn the_handover_ends_on_combined_apache_kafka_4_nodes() {
    let site = TestSite::new("combined").unwrap();
    let sessions = min_isr_2().with("broker.session.timeout.ms", 18_000);
    let mut subject = MigrationCluster::prepare_on_brokers(&site, THREE, &sessions);
    let mut load = start_load(&subject);
    let bootstrap = subject.cluster.bootstrap();
    let mut settle = || {
        all_in_sync(&bootstrap);
        load.wait_for_more(100, SOON);
    };
    subject.forward();
    // In migration mode, Apache Kafka would delete a metadata log that it finds.
    let broker = &mut subject.cluster.brokers[2];
    broker.stop();
    assert_apache_kafka_exits(
        (broker.config.clone().with("zookeeper.metadata.migration.enable", true))
            .with("controller.quorum.voters", format!("1@{}", subject.controllers.split(',').next().unwrap()))
            .with("controller.listener.names", "CONTROLLER")
            .with("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"),
    );
    broker.restart();
    settle();
    subject.finalize();
    subject.stop_zookeeper();

    let MigrationCluster { cluster, controllers, cluster_id, .. } = subject;
    let mut handover = Handover::of_brokers(cluster, &controllers, &cluster_id, ClassPath::Kafka4_4_0);
    handover.write_files();
    // In KRaft mode, it would start an empty one.
    handover.node(3).process().kill_hard();
    assert_apache_kafka_exits(handover.apache_config(3));
    handover.replace_with_kedge(3);
    settle();

    let began_ms = now_ms();
    let ids = handover.followers_first("kedge");
    handover.release_to_apache(ids[0]);
    settle();
    let watched = handover.change_leader("start");
    println!("metadata changes paused for at most {:?}", watched.longest_gap);
    assert!(watched.fenced_brokers.is_empty(), "brokers {:?} were fenced", watched.fenced_brokers);
    for id in &ids[1..] {
        handover.replace_with_apache(*id);
        handover.wait_until_led_by("apache-kafka");
        settle();
    }
    assert!(handover.upgrade_features().contains("metadata.version was upgraded"));
    create_on_the_wire(&bootstrap, "afterwards", (3, 3), &[]).unwrap().unwrap();
    settle();
    println!("the slowest record took {} ms", load.slowest_ms_since(began_ms));
    assert_eq!(load.stop_and_judge(SOON).faults, []);
}

#[test]
fn one_broker_with_a_separate_metadata_log_directory_becomes_apache_kafka_4_and_returns() {
    let site = TestSite::new("combined").unwrap();
    let metadata_dir = site.unique_directory("metadata").unwrap();
    let mut subject = MigrationCluster::prepare_on_brokers(
        &site,
        ONE,
        &Properties::new().with("metadata.log.dir", metadata_dir.display()),
    );
    let mut load = start_load(&subject);
    subject.forward();
    subject.finalize();
    subject.stop_zookeeper();
    assert!(metadata_dir.join(VOTER_DIR).is_dir());

    let MigrationCluster { cluster, controllers, cluster_id, .. } = subject;
    let mut handover = Handover::of_brokers(cluster, &controllers, &cluster_id, ClassPath::Kafka4_4_0);
    handover.write_files();
    handover.replace_with_apache(1);
    create_on_the_wire(&handover.bootstrap(), "under-apache-kafka", (1, 1), &[]).unwrap().unwrap();
    load.wait_for_more(100, SOON);
    handover.replace_with_kedge(1);
    wait_for_full_isr(&handover.bootstrap(), "under-apache-kafka", SOON);
    load.wait_for_more(100, SOON);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
}
