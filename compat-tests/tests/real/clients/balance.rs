//! Automatic rebalancing. A cluster under load gets a fourth broker, gives it its share of partitions and drains it again, while the active
//! controller is killed. Other tests cover cancelled reassignments, stuck reassignments, lost brokers and full disks.

use kedge_harness::{
    Kedge, SOON,
    cluster::{CHROOT, Cluster, FIRST_CONTROLLER_ID, Mode, Shape, broker_properties, with_all},
    load::Load,
    tools::{run_tool, try_balance, try_tool},
    topics::{create_topic, wait_for_full_isr},
    wait_for,
};
use kedge_real_parts::{JavaTool, KafkaConfig, Properties, TestSite, ToolOutput};
use serde_json::Value;

fn balance(cluster: &Cluster, line: &str) -> ToolOutput {
    try_balance(&cluster.site, &cluster.bootstrap(), line)
}

fn status(cluster: &Cluster) -> Option<Value> {
    serde_json::from_str(&balance(cluster, "status --json").success().ok()?).ok()
}

fn node(cluster: &mut Cluster, node_id: i32) -> &mut Kedge {
    match node_id - FIRST_CONTROLLER_ID {
        index @ 0.. => &mut cluster.controllers[index as usize],
        _ => &mut cluster.brokers[node_id as usize - 1],
    }
}

/// Replicas and leaders of the fourth broker, once the cluster is at rest.
fn fourth_at_rest(cluster: &Cluster) -> Option<(u64, u64)> {
    let status = status(cluster)?;
    let of_fourth = |what: &str| status["brokers"]["4"][what].as_u64();
    let is_at_rest = status["activity"] == "resting" && status["ahead"]["count"] == 0;
    is_at_rest.then_some((of_fourth("replicas")?, of_fourth("leaders")?))
}

#[test]
fn a_broker_joins_gets_its_share_and_leaves_while_the_controller_dies() {
    comes_and_goes(Mode::KRaft, Shape { n_zookeeper_servers: 0, n_controllers: 3, n_brokers: 3 });
}

#[test]
fn the_same_on_zookeeper_where_a_broker_is_the_controller() {
    comes_and_goes(Mode::ZooKeeper, Shape { n_zookeeper_servers: 1, n_controllers: 0, n_brokers: 3 });
}

fn comes_and_goes(mode: Mode, shape: Shape) {
    let site = TestSite::new("balance").unwrap();
    // The test must not depend on this machine's free disk space.
    let extra = Properties::new().with("kedge.balance.disk.max.percent", 100).with("min.insync.replicas", 2);
    let mut cluster = Cluster::start(&site, mode, shape, &extra);
    create_topic(&site, &cluster.bootstrap(), "load", 24, 3);
    let mut load = Load::start(&site, &cluster.bootstrap(), "load", 2, 150);
    load.wait_for_more(500, SOON);

    let config = match &cluster.zookeeper {
        Some(zookeeper) => KafkaConfig::zookeeper_broker(&site, 4, &zookeeper.connect_string(CHROOT)).unwrap(),
        None => KafkaConfig::kraft_broker(&site, 4, cluster.controllers[0].config.voters()).unwrap(),
    };
    cluster.brokers.push(Kedge::start(&site, with_all(config, &broker_properties(3).merged(&extra))));
    balance(&cluster, "start").success().unwrap();
    let (replicas, leaders) =
        wait_for("the share of the fourth broker", || fourth_at_rest(&cluster).filter(|(replicas, _)| *replicas >= 16));
    assert!((16..=21).contains(&replicas) && (5..=8).contains(&leaders), "{replicas} replicas, {leaders} leaders");

    balance(&cluster, "start --drain 4").success().unwrap();
    let active = status(&cluster).unwrap()["controllerId"].as_i64().unwrap() as i32;
    node(&mut cluster, active).kill();
    // In ZooKeeper mode the controller is a broker, and no reassignment starts while its replicas are out of sync.
    node(&mut cluster, active).restart();
    wait_for("the fourth broker to be empty", || fourth_at_rest(&cluster).filter(|it| it.0 == 0));
    cluster.brokers.pop().unwrap().stop();
    load.wait_for_more(500, SOON);
    wait_for_full_isr(&cluster.bootstrap(), "load", SOON);

    let verdict = load.stop_and_judge(SOON);
    assert_eq!(verdict.faults, []);
    assert!(verdict.acknowledged >= 1_000, "{verdict:?}");
    cluster.stop();
}

const QUORUM: Shape = Shape { n_zookeeper_servers: 0, n_controllers: 1, n_brokers: 4 };

/// Fills a topic with records of a kilobyte.
fn fill(site: &TestSite, bootstrap: &str, topic: &str, records: usize) {
    let tool = JavaTool::producer_performance(site, bootstrap, topic, records, 1024);
    tool.args(["acks=all"]).run().unwrap().success().unwrap();
}

fn alter(cluster: &Cluster, entity: &str, change: &str, configs: &str) {
    run_tool(&cluster.site, &cluster.bootstrap(), &format!("configs --alter {entity} {change} {configs}"));
}

/// Four brokers, and a topic whose copies crawl.
fn with_copies_that_crawl(name: &str, extra: &Properties) -> Cluster {
    let site = TestSite::new(name).unwrap();
    let extra = Properties::new()
        .with("kedge.balance.disk.max.percent", 100)
        .with("replica.fetch.max.bytes", 20_000)
        .with("replica.fetch.response.max.bytes", 20_000)
        .merged(extra);
    let cluster = Cluster::start(&site, Mode::KRaft, QUORUM, &extra);
    create_topic(&site, &cluster.bootstrap(), "stock", 8, 2);
    fill(&site, &cluster.bootstrap(), "stock", 8_000);
    wait_for_full_isr(&cluster.bootstrap(), "stock", SOON);
    let replicas = "leader.replication.throttled.replicas=*,follower.replication.throttled.replicas=*";
    alter(&cluster, "--entity-type topics --entity-name stock", "--add-config", replicas);
    let rates = "leader.replication.throttled.rate=1,follower.replication.throttled.rate=1";
    alter(&cluster, "--entity-type brokers --entity-default", "--add-config", rates);
    cluster
}

fn replicas_of_fourth(status: &Value) -> u64 {
    status["brokers"]["4"]["replicas"].as_u64().unwrap_or(0)
}

fn wait_until_moving(cluster: &Cluster) {
    let is_moving = || status(cluster).filter(|status| status["moving"].as_array().is_some_and(|it| !it.is_empty()));
    wait_for("something moves", is_moving);
}

#[test]
fn moves_are_taken_back_and_a_broker_that_died_is_replaced_without_an_order() {
    let mut cluster =
        with_copies_that_crawl("balance_orders", &Properties::new().with("kedge.balance.lost.after.ms", 3_000));
    let before = replicas_of_fourth(&status(&cluster).unwrap());
    assert!(before > 0);
    balance(&cluster, "start --drain 4").success().unwrap();
    wait_until_moving(&cluster);
    // The next controller must know which reassignments the balancer started.
    let described = || try_tool(&cluster.site, &cluster.bootstrap(), "configs --describe --entity-type brokers").stdout;
    wait_for("the moves are written down", || described().contains("kedge.balance.takes=stock-"));
    cluster.controllers[0].kill();
    cluster.controllers[0].restart();
    wait_until_moving(&cluster);
    balance(&cluster, "stop --cancel").success().unwrap();
    let stopped = wait_for("nothing moves", || {
        status(&cluster).filter(|status| status["moving"].as_array().is_some_and(Vec::is_empty))
    });
    assert_eq!((stopped["activity"].as_str(), replicas_of_fourth(&stopped)), (Some("stopped"), before));

    let rates = "leader.replication.throttled.rate,follower.replication.throttled.rate";
    alter(&cluster, "--entity-type brokers --entity-default", "--delete-config", rates);
    balance(&cluster, "stop --drain 4").success().unwrap();
    balance(&cluster, "start").success().unwrap();
    cluster.brokers[3].lose_disks();
    wait_for("the replicas of the dead broker are elsewhere", || {
        status(&cluster).filter(|status| replicas_of_fourth(status) == 0)
    });
    cluster.brokers.pop();
    wait_for_full_isr(&cluster.bootstrap(), "stock", SOON);
    cluster.stop();
}

/// Progress is looked at once a minute.
#[cfg(feature = "long")]
#[test]
fn a_copy_that_gets_stuck_is_cancelled() {
    // A throttle lets another fetch through whenever its 11 windows have expired. These outlast the test, so the copies stop.
    let properties = Properties::new()
        .with("kedge.balance.stuck.after.ms", 60_000)
        .with("replication.quota.window.size.seconds", 60);
    let mut cluster = with_copies_that_crawl("balance_stuck", &properties);
    balance(&cluster, "start --drain 4").success().unwrap();
    wait_until_moving(&cluster);
    let given_up = kedge_real_parts::eventually(4 * SOON, "a copy is given up", || {
        status(&cluster)?["givenUp"].as_array()?.first().map(|line| line.as_str().unwrap_or_default().to_owned())
    });
    assert!(given_up.unwrap().ends_with("cancelled: the reassignment made no progress"));
    cluster.stop();
}

#[cfg(feature = "long")]
mod long {
    use std::{path::PathBuf, process::Command};

    use kedge_harness::{
        builder::{ClusterBuilder, Route},
        migration::MigrationCluster,
        secured::{ACL_AUTHORIZER, STANDARD_AUTHORIZER, Security},
        topics::create_in_sync,
    };
    use kedge_real_parts::{eventually, skipped};

    use super::*;

    #[test]
    fn a_broker_of_a_secured_cluster_is_drained_until_it_is_safe_to_remove() {
        for (route, shape, authorizer) in [
            (Route::KRaft, Shape { n_zookeeper_servers: 0, n_controllers: 1, n_brokers: 3 }, STANDARD_AUTHORIZER),
            (Route::None, Shape { n_zookeeper_servers: 1, n_controllers: 0, n_brokers: 3 }, ACL_AUTHORIZER),
        ] {
            let site = TestSite::new("balance_secured").unwrap();
            let properties = Properties::new()
                .with("authorizer.class.name", authorizer)
                .with("super.users", "User:node;User:ANONYMOUS")
                .with("kedge.balance.disk.max.percent", 100);
            let builder = ClusterBuilder::new(&site, route, shape).security(Security::SaslPlaintext);
            let nodes = builder.properties(&properties).start_nodes();
            let login = nodes.login.clone().unwrap();
            let mut cluster = MigrationCluster::from(nodes).cluster;
            let secured = cluster.brokers[0].address_of("NODES");
            let balance = |line| try_balance(&site, &secured, &format!("{line} --command-config {login}")).success();
            create_in_sync(&cluster.bootstrap(), "orders", (6, 2), &[]);
            balance("start --drain 3").unwrap();
            wait_for("the end of the drain", || {
                let status = balance("status").unwrap();
                if status.contains("empty: safe to remove") { Ok(()) } else { Err(status) }
            });
            cluster.stop();
        }
    }

    /// A disk of its own, in memory.
    struct Disk(PathBuf);

    impl Disk {
        const BYTES: u64 = 160 << 20;

        /// None if this machine does not let it be mounted.
        fn mount(path: PathBuf) -> Option<Disk> {
            std::fs::create_dir_all(&path).unwrap();
            let size = format!("size={}", Disk::BYTES);
            let mounted = Command::new("mount").args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(&path).status();
            mounted.is_ok_and(|status| status.success()).then_some(Disk(path))
        }
    }

    impl Drop for Disk {
        fn drop(&mut self) {
            let _ = Command::new("umount").arg("--lazy").arg(&self.0).status();
        }
    }

    #[test]
    fn a_full_disk_is_relieved() {
        let site = TestSite::new("balance_full").unwrap();
        let mut cluster = Cluster::start(&site, Mode::KRaft, Shape { n_brokers: 0, ..QUORUM }, &Properties::new());
        let mut disks = Vec::new();
        for broker_id in 1..=3 {
            let config = KafkaConfig::kraft_broker(&site, broker_id, cluster.controllers[0].config.voters()).unwrap();
            let Some(disk) = Disk::mount(config.log_dir().to_owned()) else {
                return skipped("a broker with a full disk", "nothing may be mounted here");
            };
            disks.push(disk);
            cluster.brokers.push(Kedge::start(&site, with_all(config, &broker_properties(1))));
        }
        let bootstrap = cluster.bootstrap();
        let on_first = ["1"; 10].join(",");
        run_tool(&site, &bootstrap, &format!("topics --create --topic large --replica-assignment {on_first}"));
        fill(&site, &bootstrap, "large", 135_000);

        let plan = balance(&cluster, "plan --json").success().unwrap();
        let plan: Value = serde_json::from_str(&plan).unwrap();
        let first = &plan["moves"][0];
        assert_eq!((first["goal"].as_str(), first["from"].as_i64()), (Some("room"), Some(1)), "{plan:#}");
        balance(&cluster, "start").success().unwrap();
        // Brokers report their disk usage once a minute.
        eventually(2 * SOON, "the disk has room again", || {
            let status = status(&cluster)?;
            let bytes = status["brokers"]["1"]["bytes"].as_u64()?;
            (status["activity"] == "resting" && bytes < Disk::BYTES * 8 / 10).then_some(())
        })
        .unwrap();
        cluster.stop();
    }
}
