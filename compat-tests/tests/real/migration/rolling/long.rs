//! Every operation is killed at every event, under load.

use kedge_harness::{
    builder::{ClusterBuilder, Route},
    cluster::Shape,
    hooked::run_with_kills,
    load::Load,
    wire,
};
use kedge_protocol::messages::{ControllerRegistrationRequest, controller_registration_request::Listener};
use kedge_real_parts::ClassPath;

use super::*;

fn assert_a_new_log_directory_with_replicas_stays(cluster: &Hooked) {
    let file = fs::read_to_string(cluster.path("server 1.properties")).unwrap();
    let present = file.lines().find(|line| line.starts_with("log.dirs=")).unwrap();
    let setting = format!("{present},{}", cluster.path("added").display());
    let change = format!("configure --nodes 1 --set {setting}");
    cluster.rolling(&change, 3, "is not formatted");
    fs::write(cluster.path("format.properties"), format!("{file}\n{setting}\n")).unwrap();
    let format = ["storage", "format", "-t", TEST_CLUSTER_ID, "-c", "format.properties", "--ignore-formatted"];
    KedgeProcess::run(&cluster.site, format, SOON).unwrap().success().unwrap();
    cluster.rolling(&change, 0, "is complete");
    create_in_sync(&cluster.bootstrap, "in-the-new-directory", (1, 2), &[]);
    cluster.rolling("configure --back", 3, "it would lose the replicas");
}

/// Apache Kafka keeps the registration of a controller that has left the quorum.
fn register_a_former_controller(voters: &[String]) {
    let listener =
        Listener { name: "CONTROLLER".to_owned(), host: "127.0.0.1".to_owned(), port: 1, security_protocol: 0 };
    let request =
        ControllerRegistrationRequest { controller_id: 3999, listeners: vec![listener], ..Default::default() };
    let accepts = |voter: &String| wire::call(voter, 0, &request, SOON).is_ok_and(|it| it.error_code == 0);
    wait_for("the registration", || voters.iter().any(accepts));
}

#[test]
fn a_migration_returns_to_the_script_of_an_earlier_upgrade() {
    let site = TestSite::new("rolling-then-plan").unwrap();
    let shape = Shape { n_zookeeper_servers: 1, n_controllers: 0, n_brokers: 2 };
    // The controller listener needs another name then, and so the plan restarts the brokers.
    let with_controller_listener = |config: KafkaConfig| {
        let listeners = format!("PLAINTEXT://{},CONTROLLER://127.0.0.1:{}", config.bootstrap(), site.next_port());
        (config.with("listeners", &listeners).with("advertised.listeners", &listeners))
            .with("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT")
    };
    let nodes = ClusterBuilder::new(&site, Route::None, shape).each_broker(with_controller_listener).configure();
    let connect = nodes.brokers[0].properties().get("zookeeper.connect").unwrap().to_owned();
    let mut cluster = start(&site, Vec::new(), nodes.brokers);
    // The inventory has another path than the nodes' own command.
    cluster.rolling("upgrade --approve other-nodes", 0, "is complete");
    let scripts =
        |cluster: &Hooked| [1, 2].map(|id| cluster.hook("status", id).split_once("script=").unwrap().1.to_owned());
    let upgraded = scripts(&cluster);
    assert!(upgraded.iter().all(|script| script.ends_with("/start.sh\n")), "{upgraded:?}");

    fs::remove_dir_all(cluster.path("plan")).unwrap();
    let voter = (1, format!("127.0.0.1:{}", site.next_port()));
    cluster.plan(&connect, [voter].into_iter(), "--route combined --to kedge");
    cluster.run("--approve other-brokers --accept-downtime", 5, "--approve finalize");
    assert_ne!(scripts(&cluster), upgraded);
    cluster.run("--back --accept-downtime", 0, "original program");
    assert_eq!(scripts(&cluster), upgraded);
    assert!(!runs_old_version(&cluster, 1) && has_config(&cluster, 1, "num.io.threads=3"));
    create_in_sync(&cluster.bootstrap, "afterwards", (1, 2), &[]);
}

#[test]
fn separate_controllers_and_brokers_survive_a_kill_at_every_event() {
    let site = TestSite::new("rolling-kills").unwrap().at_levels_of_kafka_3();
    let shape = Shape { n_zookeeper_servers: 0, n_controllers: 3, n_brokers: 2 };
    let nodes = ClusterBuilder::new(&site, Route::KRaft, shape).configure();
    let voters: Vec<String> = nodes.controllers.iter().map(|it| it.address_of("CONTROLLER")).collect();
    let cluster = start(&site, nodes.controllers, nodes.brokers);
    cluster.install_apache(ClassPath::Kafka3_9_2);
    let ids = [1, 2, 3000, 3001, 3002];
    let mut load = Load::start(&site, &cluster.bootstrap, "orders", 1, 20);
    let with_kills = |arguments: &str, exit_code| run_with_kills(|| cluster.start_rolling(arguments), exit_code);
    let starts = || ids.map(|id| cluster.starts(id));

    with_kills("configure --set num.partitions=7", 0);
    assert!(has_config(&cluster, 2, "num.partitions=7"));
    assert_eq!(starts(), [1; 5]);

    assert_a_new_log_directory_with_replicas_stays(&cluster);

    install_new_version(&cluster);
    with_kills("upgrade", 5);
    assert_eq!(ids.iter().filter(|id| !runs_old_version(&cluster, **id)).count(), 1);
    with_kills("upgrade --approve other-nodes", 0);
    with_kills("upgrade --back", 0);
    assert!(ids.iter().all(|id| runs_old_version(&cluster, *id)));
    cluster.rolling("upgrade --approve other-nodes", 0, "is complete");
    assert!(ids.iter().all(|id| cluster.hook("status", *id).ends_with("script=\n")), "each has its own command again");
    assert_eq!(starts(), [5, 4, 4, 4, 4]);

    with_kills("move --to apache-4", 0);
    cluster.assert_on_apache_4();
    assert!(has_config(&cluster, 1, "num.io.threads=3"));
    register_a_former_controller(&voters);
    with_kills("move --to kedge --approve other-nodes,passive-voters", 0);
    assert!(ids.iter().all(|id| cluster.command_line(*id).contains("kedge\0server")));
    with_kills("move --to kedge --back", 0);
    cluster.assert_on_apache_4();
    assert_eq!(starts(), [8, 7, 7, 7, 7]);

    create_in_sync(&cluster.bootstrap, "afterwards", (1, 2), &[]);
    load.wait_for_more(20, SOON);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
}

#[test]
fn a_new_cluster_moves_only_to_a_release_that_has_its_levels() {
    let site = TestSite::new("rolling-levels").unwrap();
    let cluster = start(&site, Vec::new(), vec![KafkaConfig::kraft_combined(&site, 1).unwrap()]);
    install_new_version(&cluster);
    cluster.rolling("upgrade --accept-downtime --no-canary", 0, "is complete");
    let flags = "--accept-downtime --no-canary";
    cluster.install_apache_4(ClassPath::Kafka4_0_2);
    cluster.rolling(&format!("move --to apache-4 {flags}"), 3, "Install a later release");
    assert_eq!(cluster.starts(1), 1);

    fs::remove_dir_all(cluster.path("kafka 4")).unwrap();
    cluster.install_apache_4(ClassPath::Kafka4_4_0);
    cluster.rolling(&format!("move --to apache-4 {flags}"), 0, "");
    cluster.assert_on_apache_4();
    cluster.rolling(&format!("move --to kedge {flags}"), 0, "is complete");
    assert_eq!(cluster.tool("topics --list").success().unwrap().trim(), "orders");
}

#[test]
fn the_canary_writes_beside_a_cordoned_broker() {
    let site = TestSite::new("rolling-cordon").unwrap();
    let shape = Shape { n_zookeeper_servers: 0, n_controllers: 1, n_brokers: 3 };
    let nodes = ClusterBuilder::new(&site, Route::KRaft, shape).configure();
    let directories = nodes.brokers[2].properties().get("log.dirs").unwrap().to_owned();
    let cluster = start(&site, nodes.controllers, nodes.brokers);
    let cordon = format!("configs --alter --broker 3 --add-config cordoned.log.dirs=[{directories}]");
    run_tool(&site, &cluster.bootstrap, &cordon);
    wait_for("the cordon", || {
        let output = cluster.tool("topics --create --topic refused --replica-assignment 3");
        cluster.tool("topics --delete --if-exists --topic refused");
        (output.stdout + &output.stderr).contains("cordoned")
    });
    cluster.rolling("restart --nodes 1", 0, " records · 0 lost");
}
