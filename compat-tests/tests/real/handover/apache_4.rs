//! `docs/apache-4.md` under load: Apache Kafka 4 replaces the brokers and the controllers of a finalized cluster, and Kedge replaces it
//! again. CI tests both directions with 4.4. `--long` adds 4.0, the feature upgrade, and the cases of the module `long`.

#[cfg(feature = "long")]
mod dynamic;
#[cfg(feature = "long")]
mod long;
#[cfg(feature = "long")]
mod take_back;
mod temporary_leader;

use std::fs;

use kedge_harness::{
    SOON,
    cluster::{Cluster, Shape},
    handover::Handover,
    load::Load,
    metadata_watch::{MetadataWatch, Watched},
    migration::MigrationCluster,
    page::Page,
    recovery::{PARTITIONS, TOPIC, assert_equal_segments, start_load},
    status::StatusCommand,
    topics::{all_in_sync, create_in_sync, create_on_the_wire},
    wait_for, wire,
};
use kedge_protocol::{ErrorCode, messages::FetchRequest};
use kedge_real_parts::{ClassPath, Properties, TestSite};
use serde_json::Value;

/// The cluster ID that the page shows.
const SHOWN_CLUSTER_ID: &str = "q1Sh-9_ISia_zwGINzRvyQ";

/// A cluster under load, whose operator follows the page.
struct Journey {
    handover: Handover,
    page: Page,
    load: Load,
    watched: Vec<Watched>,
    /// Counts the steps, and names the topic that each creates.
    step: usize,
}

impl Journey {
    /// A migrated cluster with two brokers. They keep their ZooKeeper-mode files, which do not name the quorum.
    fn after_migration(version: ClassPath, n_controllers: usize) -> Journey {
        let site = TestSite::new("apache_4").unwrap();
        let shape = Shape { n_zookeeper_servers: 1, n_controllers, n_brokers: 2 };
        // Apache Kafka's snapshots have no ZkMigrationState, so a test must meet one.
        let extra = Properties::new().with("metadata.log.max.record.bytes.between.snapshots", 2_000);
        let mut subject = MigrationCluster::prepare_without_migration_settings(&site, shape, &extra);
        let load = start_load(&subject.cluster);
        subject.forward();
        let controller = subject.cluster.controllers[0].address_of("CONTROLLER");
        let refused =
            site.shell(&format!("{} handover check --bootstrap-controller {controller}", kedge()), "").unwrap();
        assert!(refused.exit_code() == Some(3) && refused.stdout.contains("KM801"), "{}", refused.stdout);
        subject.finalize();
        subject.stop_zookeeper();
        Journey::of_cluster(subject.cluster, &subject.cluster_id, version, load)
    }

    fn of_cluster(cluster: Cluster, cluster_id: &str, version: ClassPath, load: Load) -> Journey {
        Journey::new(Handover::of_cluster(cluster, cluster_id, version), load)
    }

    fn new(handover: Handover, load: Load) -> Journey {
        let mut page = Page::read(&handover.site, "apache-4.md");
        page.names = vec![
            ("ctl1:9093,ctl2:9093,ctl3:9093".to_owned(), handover.controllers.clone()),
            ("kafka1:9092".to_owned(), handover.bootstrap()),
            (SHOWN_CLUSTER_ID.to_owned(), handover.cluster_id.clone()),
        ];
        Journey { handover, page, load, watched: Vec::new(), step: 0 }
    }

    fn problems(&self) -> Vec<Value> {
        self.handover.json("check")["problems"].as_array().unwrap().clone()
    }

    fn codes(&self) -> Vec<String> {
        self.problems().iter().map(|problem| problem["code"].as_str().unwrap().to_owned()).collect()
    }

    fn check_and_fix(&mut self) {
        let bootstrap = self.handover.bootstrap();
        let configs = [("segment.bytes", "100000"), ("message.timestamp.difference.max.ms", "60000")];
        create_on_the_wire(&bootstrap, "audit", (1, 2), &configs).unwrap().unwrap();
        self.page.run_phase("check");
        self.page.run_phase("fix");

        self.handover.node(2).stop();
        assert_eq!(self.codes(), ["KM805", "KM809", "KM811"]);
        self.handover.replace_with_kedge(2);
        wire::call(&self.handover.config(1).bootstrap(), 3, &FetchRequest::default(), SOON).unwrap();
        assert_eq!(self.codes(), ["KM809", "KM810", "KM811"]);
        let problems = self.problems();
        assert!(problems[1]["places"][0].as_str().unwrap().ends_with(" at 127.0.0.1"), "{problems:?}");
        self.assert_healthy();
    }

    fn write_files(&mut self) {
        for id in [&self.handover.broker_ids[..], &self.handover.voter_ids].concat() {
            let [from, to] = [self.handover.config(id).write().unwrap(), self.handover.new_file(id)]
                .map(|it| it.display().to_string());
            let names = [("/etc/kafka/server.properties", from), ("/etc/kafka/apache-4.properties", to)];
            self.page.run_phase_with("write", &names);
        }
    }

    fn replace_with_apache(&mut self, id: i32) {
        self.handover.replace_with_apache(id);
        self.assert_healthy();
    }

    fn replace_with_kedge(&mut self, id: i32) {
        self.handover.replace_with_kedge(id);
        self.assert_healthy();
    }

    /// Does something to the controllers under a stream of metadata changes. No broker may be fenced.
    fn watching<T>(&mut self, act: impl FnOnce(&mut Journey) -> T) -> T {
        let watch = MetadataWatch::start(&self.handover.bootstrap());
        let result = act(self);
        self.record(watch.stop());
        result
    }

    fn record(&mut self, watched: Watched) {
        println!("step {}: metadata changes paused for at most {:?}", self.step, watched.longest_gap);
        assert!(watched.fenced_brokers.is_empty(), "brokers {:?} were fenced", watched.fenced_brokers);
        self.watched.push(watched);
        self.assert_healthy();
    }

    /// Step 4 of the page, up to the change of the leader. Returns the voter that runs Apache Kafka.
    fn hand_quorum_over(&mut self) -> i32 {
        let id = self.handover.followers_first("kedge")[0];
        self.page.run_phase("status");
        self.page.run_phase_with("release", &[("3003", id.to_string())]);
        self.handover.replace_with_apache(id);
        let kedge_leader = self.handover.wait_until_led_by("kedge");
        let has_three_voters = self.handover.voter_ids.len() == 3;
        if has_three_voters {
            self.assert_restart_is_unsafe(kedge_leader, &format!("Voter {id} does not count"));
        }
        self.watching(|journey| journey.page.run_phase("start"));
        assert_eq!(self.handover.wait_until_led_by("apache-kafka"), id);
        if has_three_voters {
            self.assert_restart_is_unsafe(id, "passive Kedge voters");
            let status = self.status().wait_for_problem("handover", id);
            assert_eq!(status["handover"]["led_by"], "apache-kafka");
        }
        id
    }

    fn status(&self) -> StatusCommand {
        let login = self.handover.login.as_ref().map(|file| format!("--command-config {file}")).unwrap_or_default();
        StatusCommand::of_brokers(&self.handover.site, &self.handover.bootstrap()).with(&login)
    }

    /// `safe-to-restart` finds the voters through a broker.
    fn assert_restart_is_unsafe(&self, id: i32, reason: &str) {
        let login = self.handover.login.as_ref().map(|file| format!("--command-config {file}")).unwrap_or_default();
        let bootstrap = self.handover.bootstrap();
        let line = format!("{} migrate safe-to-restart {id} --json --bootstrap-server {bootstrap} {login}", kedge());
        let output = self.handover.site.shell(&line, "").unwrap();
        assert!(output.exit_code() == Some(3) && output.stdout.contains(reason), "{output:?}");
    }

    fn take_quorum(&mut self) {
        self.handover.wait_until_led_by("apache-kafka");
        self.watching(|journey| journey.page.run_phase("take"));
        self.handover.wait_until_led_by("kedge");
    }

    fn newest_snapshot(&self, id: i32) -> Option<String> {
        let files = fs::read_dir(self.handover.config(id).log_dir().join("__cluster_metadata-0")).unwrap();
        files
            .map(|file| file.unwrap().file_name().into_string().unwrap())
            .filter(|it| it.ends_with(".checkpoint"))
            .max()
    }

    /// Waits until a controller has written another snapshot.
    fn wait_for_snapshot(&mut self, id: i32) {
        let before = self.newest_snapshot(id);
        self.watching(|journey| wait_for("a new snapshot", || journey.newest_snapshot(id) > before));
    }

    /// The metadata log that a broker's directory belongs to.
    fn log_id_of(&self, broker_id: i32) -> String {
        let file = fs::read_to_string(self.handover.config(broker_id).log_dir().join("kedge-metadata-log-id")).unwrap();
        file.split_once(' ').unwrap().0.to_owned()
    }

    fn newest_snapshot_contains(&self, id: i32, text: &str) -> bool {
        let dir = self.handover.config(id).log_dir().join("__cluster_metadata-0");
        String::from_utf8_lossy(&fs::read(dir.join(self.newest_snapshot(id).unwrap())).unwrap()).contains(text)
    }

    fn assert_migration_is_final(&self) {
        let status = format!("{} migrate status --json --bootstrap-controller {}", kedge(), self.handover.controllers);
        wait_for("the state final", || {
            let status: Value =
                serde_json::from_str(&self.handover.site.shell(&status, "").unwrap().stdout).unwrap_or_default();
            if status["state"] == "final" { Ok(()) } else { Err(status.to_string()) }
        });
    }

    /// All replicas are in sync, records are acknowledged, and the metadata can be changed.
    fn assert_healthy(&mut self) {
        let bootstrap = self.handover.bootstrap();
        self.step += 1;
        let topic = format!("step-{}", self.step);
        create_in_sync(&bootstrap, &topic, (2, 2), &[]);
        all_in_sync(&bootstrap);
        self.page.run_phase("in-sync");
        self.load.wait_for_more(100, SOON);
    }

    fn end(self) {
        assert_eq!(self.load.stop_and_judge(SOON).faults, []);
        self.watched.iter().for_each(|watched| watched.assert_nothing_is_lost(&self.handover.bootstrap()));
        let brokers: Vec<_> = self.handover.broker_ids.iter().map(|id| self.handover.config(*id)).collect();
        assert_equal_segments(&brokers, TOPIC, PARTITIONS);
    }
}

fn kedge() -> String {
    kedge_real_parts::KedgeProcess::binary().unwrap().display().to_string()
}

/// One broker and the quorum go to Apache Kafka and come back. The other broker stays on Kedge, with its ZooKeeper-mode file.
fn there_and_back(version: ClassPath) -> Journey {
    let mut journey = Journey::after_migration(version, 3);
    journey.check_and_fix();
    journey.write_files();
    let log_id = journey.log_id_of(2);

    journey.replace_with_apache(1);
    let small =
        create_on_the_wire(&journey.handover.config(1).bootstrap(), "small", (1, 2), &[("segment.bytes", "100000")]);
    assert_eq!(small.unwrap(), Err(ErrorCode::INVALID_CONFIG));
    assert!(journey.codes().contains(&"KM812".to_owned()));

    let refused = journey.handover.execute("start", &[]);
    assert!(refused.exit_code() == Some(3) && refused.stdout.contains("KM821"), "{}", refused.stdout);
    let apache_id = journey.hand_quorum_over();
    journey.wait_for_snapshot(apache_id);
    assert!(journey.newest_snapshot_contains(apache_id, &log_id));
    journey.replace_with_kedge(2);

    journey.take_quorum();
    journey.assert_migration_is_final();
    journey.replace_with_kedge(apache_id);
    journey.handover.wait_until_led_by("kedge");
    journey.replace_with_kedge(2);
    journey.replace_with_kedge(1);
    assert!([1, 2].into_iter().all(|broker_id| journey.log_id_of(broker_id) == log_id));
    journey
}

#[cfg(not(feature = "long"))]
#[test]
fn apache_4_4_replaces_kedge_and_kedge_returns() {
    there_and_back(ClassPath::Kafka4_4_0).end();
}
