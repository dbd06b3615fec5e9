//! Conversions that are cancelled, killed, cut off by a power loss, or disturbed by an old broker.

use std::{fs, path::Path};

use kedge_harness::{
    SOON,
    cluster::{CHROOT, with_two_log_dirs},
    disk::disk_or_skip,
    offline::OfflineCluster,
    topics::create_in_sync,
};
use kedge_real_parts::{ClassPath, Disk, KafkaConfig, KedgeProcess, TestSite};

/// What the guard makes every program say.
const UNFINISHED: &str = "conversion unfinished";

fn assert_old_broker_does_not_start(config: &KafkaConfig) {
    let mut broker = config.clone().start_without_waiting().unwrap();
    assert!(!broker.process().wait_for_exit(SOON).unwrap().success());
}

fn cancel_and_start_on_zookeeper(version: ClassPath) {
    let site = TestSite::new("long_offline").unwrap();
    let mut cluster = OfflineCluster::start(&site, version, 3, &[1, 2, 3], |config| with_two_log_dirs(config).0);
    cluster.fill();
    cluster.stop_brokers();
    cluster.run("export", 1, &[]).success().unwrap();
    cluster.run("adopt", 1, &[]).success().unwrap();
    assert_old_broker_does_not_start(cluster.config(1));

    // A broker that was not adopted starts, but it finds no controller and changes nothing.
    let mut restarted = cluster.config(2).clone().start().unwrap();
    cluster.assert_refused("adopt", 2, "KM901");
    cluster.assert_refused("adopt", 3, "KM901");
    restarted.stop().unwrap();
    cluster.run("adopt", 2, &[]).success().unwrap();

    let config = r#"{"version":1,"config":{"retention.ms":"999999999"}}"#;
    cluster.zookeeper.shell(&["set", &format!("{CHROOT}/config/topics/orders"), config]).unwrap().success().unwrap();
    cluster.assert_refused("adopt", 3, "KM913");
    cluster.assert_refused("export", 3, "KM914");

    [1, 2].into_iter().for_each(|id| cluster.follow_page("cancel", id, &[]));
    cluster.assert_refused("adopt", 3, "KM912");
    cluster.start_brokers();
    cluster.wait_until_in_sync();
    cluster.assert_nothing_is_lost();
    create_in_sync(&cluster.bootstrap(), "new", (3, 3), &[]);
    cluster.write();
    cluster.assert_nothing_is_lost();
}

#[test]
fn a_cancelled_0_11_cluster_starts_on_zookeeper() {
    cancel_and_start_on_zookeeper(ClassPath::Kafka0_11_0_3);
}

#[test]
fn a_cancelled_2_0_cluster_starts_on_zookeeper() {
    cancel_and_start_on_zookeeper(ClassPath::Kafka2_0_0);
}

#[test]
fn a_cancelled_3_9_cluster_starts_on_zookeeper() {
    cancel_and_start_on_zookeeper(ClassPath::Kafka3_9_2);
}

/// A stopped single broker whose commands can be killed, and whose first log directory can lose power where the machine permits that.
struct Interrupted {
    cluster: OfflineCluster,
    disk: Option<Disk>,
}

impl Interrupted {
    fn start() -> Interrupted {
        let site = TestSite::new("long_offline").unwrap();
        KedgeProcess::use_crash_points(&site).unwrap();
        site.set_variable("KEDGE_CRASH_DIR", site.unique_directory("crash").unwrap().to_str().unwrap());
        let disk = std::cell::RefCell::new(None);
        // Kafka 2.4 stores the cluster ID but no topic IDs, so only the guard keeps Kafka 4 from serving empty partitions.
        let mut cluster = OfflineCluster::start(&site, ClassPath::Kafka2_4_1, 1, &[1], |config| {
            disk.replace(disk_or_skip(&site, &config));
            // The offsets topic has the old format too.
            with_two_log_dirs(config).0.with("log.message.format.version", "0.10.0")
        });
        cluster.fill();
        // Enough for the topic IDs to be synced all at once.
        create_in_sync(&cluster.bootstrap(), "wide", (840, 1), &[]);
        cluster.stop_brokers();
        // Kafka does not sync everything when it stops, and its files are not the subject here.
        rustix::fs::syncfs(fs::File::open(cluster.config(1).log_dir()).unwrap()).unwrap();
        Interrupted { cluster, disk: disk.into_inner() }
    }

    fn cut_power(&mut self) {
        if let Some(disk) = &mut self.disk {
            disk.cut_power().unwrap();
        }
    }

    /// Aborts a command at a crash point, and then cuts the power.
    fn interrupt(&mut self, verb: &str, crash_point: &str) {
        let folder = self.cluster.site.directory().join("crash");
        fs::write(folder.join("armed"), format!("{crash_point} abort")).unwrap();
        let output = self.cluster.run(verb, 1, &[]);
        assert_eq!(output.exit_code(), None, "{verb} did not reach {crash_point}: {output:?}");
        self.cut_power();
    }

    fn succeed(&mut self, verb: &str) {
        self.cluster.run(verb, 1, &[]).success().unwrap();
        self.cut_power();
    }

    /// Starts all three programs on the directories. `kraft_file` stands for one that a container image generates.
    fn assert_nothing_starts(&self, kraft_file: &Path) {
        let mut apache = self.cluster.spawn_apache(ClassPath::Kafka4_4_0, 1, kraft_file);
        assert!(!apache.process().wait_for_exit(SOON).unwrap().success());
        let mut kedge = self.cluster.spawn_kedge(1, kraft_file);
        assert!(!kedge.wait_for_exit(SOON).unwrap().success());
        assert!(!kedge.log_lines(&[UNFINISHED]).unwrap().is_empty());
        assert!(!apache.process().log_lines(&[UNFINISHED]).unwrap().is_empty());
        assert_old_broker_does_not_start(self.cluster.config(1));
    }
}

#[test]
fn every_step_survives_a_kill_and_a_power_loss() {
    let mut subject = Interrupted::start();
    for crash_point in ["offline-locked", "offline-bundle-written"] {
        subject.interrupt("export", crash_point);
    }
    subject.cluster.assert_refused("adopt", 1, "KM912");
    subject.succeed("export");
    subject.succeed("adopt");
    let kraft_file = subject.cluster.site.directory().join("generated.properties");
    fs::copy(subject.cluster.new_file(1), &kraft_file).unwrap();

    for crash_point in ["begun", "guarded", "topic-id-removed", "metadata-log-removed", "unguarded", "restored"] {
        subject.interrupt("cancel", &format!("offline-cancel-{crash_point}"));
        subject.succeed("adopt");
    }
    subject.succeed("cancel");
    subject.succeed("export");
    for crash_point in ["adoption-begun", "journal-written", "guarded", "topic-id-written"] {
        subject.interrupt("adopt", &format!("offline-{crash_point}"));
    }
    assert!(!subject.cluster.new_file(1).exists());
    subject.assert_nothing_starts(&kraft_file);
    for crash_point in ["metadata-log-written", "fingerprint-written", "unguarded"] {
        subject.interrupt("adopt", &format!("offline-{crash_point}"));
    }
    // Only the metadata log's directory is still guarded.
    subject.assert_nothing_starts(&kraft_file);
    subject.interrupt("adopt", "offline-file-written");

    // The guards are gone, so everything else must have reached the disk.
    let mut node = subject.cluster.spawn_apache(ClassPath::Kafka4_4_0, 1, &kraft_file);
    node.wait_until_started().unwrap();
    subject.cluster.assert_nothing_is_lost();
    subject.cluster.assert_old_segments_are_in_place();
}
