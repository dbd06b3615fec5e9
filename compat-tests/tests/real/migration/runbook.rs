//! Runs `docs/runbook.md` as it is written, under load: the files, commands and expected output of a migration, a rollback and an undo.
//! `start=broker` and `start=controller` are this test's own marks.

use kedge_harness::{
    SOON,
    load::Load,
    page::{NODES, Page},
    topics::create_topic_with,
};
use kedge_real_parts::{KedgeProcess, ManagedProcess, TestSite, ZooKeeperEnsemble, ZooKeeperVersion};

const SHOWN_ZOOKEEPER: &str = "zk1:2181,zk2:2181,zk3:2181";
/// The cluster id that the runbook shows.
const SHOWN_CLUSTER_ID: &str = "MkU3OEVBNTcwNTJENDM2Qg";

/// The cluster that the runbook is about.
struct Stage {
    site: TestSite,
    zookeeper: ZooKeeperEnsemble,
    page: Page,
    brokers: Vec<ManagedProcess>,
    controllers: Vec<ManagedProcess>,
}

impl Stage {
    fn new(site: &TestSite) -> Stage {
        let zookeeper = ZooKeeperEnsemble::start(site, 1, ZooKeeperVersion::V3_9_5).unwrap();
        let directory = |name: &str| site.unique_directory(name).unwrap().display().to_string();
        let mut page = Page::with_transcript(site, "runbook.md");
        page.names = vec![
            (SHOWN_ZOOKEEPER.to_owned(), zookeeper.connect_string("")),
            ("/etc/kedge".to_owned(), directory("etc")),
            ("/var/lib/kedge".to_owned(), directory("var")),
        ];
        for node in NODES {
            for (host, port) in [("kafka", 9092), ("ctl", 9093)] {
                page.names.push((format!("{host}{node}:{port}"), format!("127.0.0.1:{}", site.next_port())));
            }
        }
        Stage { site: site.clone(), zookeeper, page, brokers: Vec::new(), controllers: Vec::new() }
    }

    /// Starts what a `start=KIND` block says, and waits for the line that says it serves.
    fn start(&self, kind: &str) -> Vec<ManagedProcess> {
        let block =
            self.page.blocks.iter().find(|block| block.attribute("start") == Some(kind)).expect("the runbook has it");
        let started = block.copies().into_iter().enumerate().map(|(index, block)| {
            let text = self.page.real(&block.text);
            let words = text.split_whitespace().skip(1);
            KedgeProcess::start(&self.site, &format!("{kind}-{}", index + 1), words, self.site.directory()).unwrap()
        });
        let mut started: Vec<ManagedProcess> = started.collect();
        for process in &mut started {
            process.wait_for_log_line(&["started"], SOON).unwrap();
        }
        started
    }

    fn bootstrap(&self) -> String {
        NODES.map(|node| self.page.real(&format!("kafka{node}:9092"))).join(",")
    }

    /// The id that the first broker gave the cluster.
    fn learn_cluster_id(&mut self) {
        let output = self.page.shell("kedge migrate preflight --zookeeper $ZOOKEEPER --json");
        let document: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        let cluster_id = document["cluster_id"].as_str().expect("an id").to_owned();
        self.page.names.push((SHOWN_CLUSTER_ID.to_owned(), cluster_id));
    }
}

#[test]
fn the_runbook_does_what_it_says() {
    let site = TestSite::new("runbook").unwrap();
    let mut stage = Stage::new(&site);
    // Two nodes on one machine cannot share the port of the metrics page.
    stage.page.write_files("kedge.admin.listen=\n");
    stage.brokers = stage.start("broker");
    stage.learn_cluster_id();
    let identity = |stage: &Stage| -> Vec<(u32, u64)> {
        stage.brokers.iter().map(|broker| (broker.pid(), broker.start_ticks().unwrap())).collect()
    };
    let identities = identity(&stage);
    create_topic_with(&site, &stage.bootstrap(), "orders", 6, 3, &["retention.ms=3600000"]);
    let mut load = Load::start(&site, &stage.bootstrap(), "orders", 1, 100);
    load.wait_for_more(100, SOON);

    stage.page.run_phase("prepare");
    stage.controllers = stage.start("controller");
    let mut follow = |page: &Page, phases: &[&str]| {
        phases.iter().for_each(|phase| page.run_phase(phase));
        load.wait_for_more(100, SOON);
    };
    follow(&stage.page, &["prepared", "ready", "start", "forward"]);
    follow(&stage.page, &["back", "rolled-back"]);
    follow(&stage.page, &["start", "forward"]);
    follow(&stage.page, &["verify", "hold", "finalize"]);
    stage.zookeeper.stop_all().unwrap();
    follow(&stage.page, &["final"]);

    let empty = ZooKeeperEnsemble::start(&site, 1, ZooKeeperVersion::V3_9_5).unwrap();
    stage.page.names.insert(0, (SHOWN_ZOOKEEPER.to_owned(), empty.connect_string("")));
    follow(&stage.page, &["undo"]);
    follow(&stage.page, &["back", "rolled-back"]);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
    assert_eq!(identity(&stage), identities, "no broker was restarted");
}
