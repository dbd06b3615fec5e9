//! Every operation is killed at every event, under load.

use kedge_harness::{
    builder::{ClusterBuilder, Route},
    cluster::Shape,
    hooked::run_with_kills,
    load::Load,
};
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

#[test]
fn separate_controllers_and_brokers_survive_a_kill_at_every_event() {
    let site = TestSite::new("rolling-kills").unwrap();
    let shape = Shape { n_zookeeper_servers: 0, n_controllers: 3, n_brokers: 2 };
    let nodes = ClusterBuilder::new(&site, Route::KRaft, shape).configure();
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
    with_kills("move --to kedge --approve other-nodes", 0);
    assert!(ids.iter().all(|id| cluster.command_line(*id).contains("kedge\0server")));
    with_kills("move --to kedge --back", 0);
    cluster.assert_on_apache_4();
    assert_eq!(starts(), [8, 7, 7, 7, 7]);

    create_in_sync(&cluster.bootstrap, "afterwards", (1, 2), &[]);
    load.wait_for_more(20, SOON);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
}
