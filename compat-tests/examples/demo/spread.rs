//! Rebalancing under load. Three brokers become five, two are drained and stopped, and one is lost and replaced. In each step the active
//! controller is killed during the reassignments. The exit code is 0 only if nothing was lost.
//!
//! `scripts/demo.sh --spread` runs it.

use std::{
    process::ExitCode,
    time::{Duration, Instant},
};

use kedge_harness::{
    Kedge, SOON,
    cluster::{Cluster, Mode, Shape, broker_properties, with_all},
    many_topics::create_topics,
    node_calls::active_status,
    recorder::{Output, Recorder, scenario},
    report::Scenario,
    shares::{SharesWatch, all_topics, shares},
    topics::wait_for_full_isr,
    wait_for,
};
use kedge_real_parts::{JavaTool, KafkaConfig, KedgeProcess, Properties, TEST_CLUSTER_ID, TestSite};
use serde_json::{Value, json};

use crate::{
    console::Console,
    shared::{self, RECORDS_PER_PHASE, show},
};

const SHAPE: Shape = Shape { n_zookeeper_servers: 0, n_controllers: 3, n_brokers: 3 };
const TOPICS: usize = 30;
const PARTITIONS_PER_TOPIC: usize = 5;
const REPLICATION_FACTOR: usize = SHAPE.n_brokers;
/// One topic is filled with portions of 1 KiB records, so that there is data to reassign.
const STOCK_PORTIONS: usize = 5;
const RECORDS_PER_PORTION: usize = 30_000;
/// No portion begins after this time, so a slow cluster gets less to move.
const STOCK_TIME: Duration = Duration::from_secs(45);
/// How long one portion, or one rebalancing, may take.
const ORDER_DEADLINE: Duration = Duration::from_secs(180);

pub(crate) fn run(site: &TestSite, console: &Console) -> ExitCode {
    console.step("Start 3 Kedge controllers and 3 Kedge brokers in KRaft mode");
    let cluster = Cluster::start(site, Mode::KRaft, SHAPE, &extra_properties());
    let bootstrap = cluster.bootstrap();
    console.step(&format!("Create {TOPICS} topics with {} partitions, and fill one", TOPICS * PARTITIONS_PER_TOPIC));
    let topics = create_topics(site, &bootstrap, "orders", TOPICS, PARTITIONS_PER_TOPIC, REPLICATION_FACTOR);
    wait_for_full_isr(&bootstrap, &topics[TOPICS - 1], SOON);
    stock(site, &bootstrap, &topics[0]);
    let load = shared::load(site, &bootstrap, &topics[1..], console);

    // The first two brokers stay for the whole time.
    let mut recorder = Recorder::begin(site, load, &bootstrap, &cluster.brokers[..2], console.clone());
    recorder.brokers_come_and_go();
    let watch = SharesWatch::begin(&bootstrap);
    let controllers = cluster.controllers.iter().map(|node| node.address_of("CONTROLLER")).collect();
    let mut demo = Rebalancing { cluster, controllers };
    demo.run_phases(&mut recorder);
    recorder.shares(watch.end());
    console.step("Stop the clients, and check every acknowledged record");
    let scenario = Scenario { n_loaded_topics: TOPICS - 1, ..scenario(SHAPE, TOPICS, PARTITIONS_PER_TOPIC) };
    let recorded = recorder.end(scenario, TEST_CLUSTER_ID, &demo.bootstrap(), &demo.cluster.brokers[..2]);
    show(&recorded, "spread-report", console)
}

/// Properties for every node. The disk limit is lifted, so that the demo does not depend on this machine's free space.
fn extra_properties() -> Properties {
    Properties::new()
        .with("min.insync.replicas", 2)
        .with("kedge.balance.disk.max.percent", 100)
        .with("kedge.produce.forwarding.enable", true)
}

/// Fills a topic, so that its partitions take a while to move.
fn stock(site: &TestSite, bootstrap: &str, topic: &str) {
    let began = Instant::now();
    for _ in (0..STOCK_PORTIONS).take_while(|_| began.elapsed() < STOCK_TIME) {
        let tool = JavaTool::producer_performance(site, bootstrap, topic, RECORDS_PER_PORTION, 1024);
        tool.args(["acks=all"]).deadline(ORDER_DEADLINE).run().unwrap().success().unwrap();
    }
}

/// The partitions whose ISR is smaller than the replication factor. The extra replica of a running reassignment need not be in sync.
fn under_replicated(bootstrap: &str) -> Result<Vec<String>, String> {
    let topics = all_topics(bootstrap)?.topics.into_iter();
    let names = topics.flat_map(|topic| {
        let short = topic.partitions.into_iter().filter(|partition| partition.isr_nodes.len() < REPLICATION_FACTOR);
        short.map(move |partition| format!("{:?}-{}", topic.name, partition.partition_index))
    });
    Ok(names.collect())
}

/// A cluster whose brokers are added, drained and replaced.
struct Rebalancing {
    cluster: Cluster,
    controllers: Vec<String>,
}

impl Rebalancing {
    fn run_phases(&mut self, recorder: &mut Recorder) {
        recorder.steady_phase("three brokers");
        recorder.steady(RECORDS_PER_PHASE, SOON, "");

        recorder.phase("add brokers 4 and 5");
        self.balance(&["start"]);
        self.add_broker(4);
        self.add_broker(5);
        self.follow(recorder, "4 and 5 join", |brokers| {
            let replicas = |id: &str| brokers[id]["replicas"].as_u64().unwrap_or(0);
            replicas("4") > 0 && replicas("5") > 0
        });
        recorder.steady_phase("five brokers");
        recorder.steady(RECORDS_PER_PHASE, SOON, "");

        recorder.phase("drain brokers 4 and 5");
        self.balance(&["start", "--drain", "4,5"]);
        let is_empty = |brokers: &Value, id: &str| brokers[id]["replicas"].as_u64().unwrap_or(0) == 0;
        self.follow(recorder, "4 and 5 are drained", |brokers| is_empty(brokers, "4") && is_empty(brokers, "5"));
        for mut broker in self.cluster.brokers.drain(3..) {
            broker.stop();
        }
        recorder.steady_phase("three brokers again");
        recorder.steady(RECORDS_PER_PHASE, SOON, "");

        recorder.phase("replace broker 3 with 6");
        self.cluster.brokers[2].lose_disks();
        self.add_broker(6);
        self.balance(&["start", "--drain", "3"]);
        self.follow(recorder, "3 dies, 6 takes its place", |brokers| is_empty(brokers, "3"));
        recorder.steady_phase("broker 3 replaced");
        recorder.steady(RECORDS_PER_PHASE, SOON, "");
    }

    fn bootstrap(&self) -> String {
        kedge_harness::bootstrap_of(&self.cluster.brokers[..2])
    }

    fn add_broker(&mut self, broker_id: i32) {
        let properties = broker_properties(SHAPE.n_brokers).merged(&extra_properties());
        let config =
            KafkaConfig::kraft_broker(&self.cluster.site, broker_id, self.cluster.controllers[0].config.voters());
        let config = with_all(config.unwrap(), &properties).without("controlled.shutdown.enable");
        self.cluster.brokers.push(Kedge::start(&self.cluster.site, config));
    }

    /// Runs `kedge balance` and returns its output. It retries, because the controller that the command finds may just have been killed.
    fn balance(&self, args: &[&str]) -> String {
        let controllers = self.controllers.join(",");
        let args: Vec<&str> = ["balance"].iter().chain(args).copied().collect();
        wait_for(format!("kedge {}", args.join(" ")), || {
            let place = ["--bootstrap-controller", &controllers];
            let output = KedgeProcess::run(&self.cluster.site, args.iter().copied().chain(place), SOON);
            output.and_then(|output| output.success()).map_err(|error| error.to_string())
        })
    }

    /// Kills the active controller when the first reassignment is in progress, restarts it, and waits until the rebalancing is complete.
    fn follow(&mut self, recorder: &mut Recorder, phase: &str, is_done: impl Fn(&Value) -> bool) {
        let began = Instant::now();
        let mut killed = None;
        loop {
            let status: Value = serde_json::from_str(&self.balance(&["status", "--json"])).unwrap();
            let moving = status["moving"].as_array().map_or(0, Vec::len);
            if killed.is_none() && moving > 0 {
                let (address, _) = active_status(&self.controllers).unwrap();
                let index = self.controllers.iter().position(|it| *it == address).expect("one of them");
                self.cluster.controllers[index].kill();
                recorder.state("controller killed");
                killed = Some(index);
            } else if let Some(index) =
                killed.filter(|index| self.cluster.controllers[*index].process.start_ticks().is_err())
            {
                self.cluster.controllers[index].restart();
            }
            if self.cluster.brokers.iter_mut().all(|broker| broker.process.is_running()) {
                assert_eq!(under_replicated(&self.bootstrap()), Ok(Vec::new()), "{phase}");
            }
            let ahead = &status["ahead"]["count"];
            recorder.progress(&format!("reassignments: {moving} in progress, {ahead} planned"));
            if status["activity"] == "resting" && *ahead == 0 && is_done(&status["brokers"]) {
                break;
            }
            assert!(began.elapsed() < ORDER_DEADLINE, "{phase}: {status:#}");
            std::thread::sleep(Duration::from_secs(1));
        }
        assert!(killed.is_some(), "{phase}: no partition was reassigned");
        recorder.figure(&format!("{phase}: seconds"), json!((began.elapsed().as_secs_f64() * 10.0).round() / 10.0));
        recorder.figure(&format!("{phase}: after it"), json!(shares(&self.bootstrap()).unwrap().brokers));
    }
}
