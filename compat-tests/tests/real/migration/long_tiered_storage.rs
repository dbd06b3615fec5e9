//! A cluster with Apache Kafka's tiered storage reaches Apache Kafka 4 on the two routes that keep its brokers. After each step, the
//! first record is read, which only the remote storage has.

use std::path::{Path, PathBuf};

use kedge_harness::{
    load::client_source,
    migration::apache_brokers::{ApacheMigration, Start},
    offline::OfflineCluster,
    tools::{produce_lines, try_tool},
    topics::{create_on_the_wire, delete_on_the_wire},
    wait_for,
};
use kedge_real_parts::{ClassPath, JavaProgram, KafkaConfig, TestSite};

const TOPIC: &str = "archive";
const TIERED: [(&str, &str); 4] = [
    ("remote.storage.enable", "true"),
    ("segment.bytes", "1048576"),
    ("local.retention.ms", "1"),
    ("file.delete.delay.ms", "0"),
];

/// The directory that stands for the object store, and the plugin that writes to it.
struct RemoteStorage {
    site: TestSite,
    plugin: JavaProgram,
    dir: PathBuf,
}

impl RemoteStorage {
    fn new(site: &TestSite) -> RemoteStorage {
        let plugin = JavaProgram::compile(site, &client_source("FileRemoteStorage.java")).unwrap();
        RemoteStorage { site: site.clone(), plugin, dir: site.unique_directory("remote").unwrap() }
    }

    fn enable_on(&self, broker: KafkaConfig) -> KafkaConfig {
        broker
            .with("remote.log.storage.system.enable", true)
            .with("remote.log.storage.manager.class.name", "FileRemoteStorage")
            .with("remote.log.storage.manager.class.path", self.plugin.classes().display())
            .with("rsm.config.dir", self.dir.display())
            .with("remote.log.metadata.manager.listener.name", "PLAINTEXT")
            .with("rlmm.config.remote.log.metadata.topic.replication.factor", 1)
            .with("rlmm.config.remote.log.metadata.topic.num.partitions", 1)
            .with("remote.log.manager.task.interval.ms", 500)
            .with("log.retention.check.interval.ms", 500)
            .with("log.initial.task.delay.ms", 500)
    }

    /// Creates a tiered topic, and writes to it until the broker has deleted its first segment.
    fn fill(&self, broker: &KafkaConfig, topic: &str) {
        let bootstrap = broker.bootstrap();
        create_on_the_wire(&bootstrap, topic, (1, 1), &TIERED).unwrap().unwrap();
        let records: String = (0..2_500).map(|number| format!("record {number} {}\n", "x".repeat(1_000))).collect();
        produce_lines(&self.site, &bootstrap, &format!("--topic {topic}"), &records);
        let partition = Path::new(broker.properties().get("log.dirs").unwrap()).join(format!("{topic}-0"));
        let is_only_remote = || partition.exists() && !partition.join("00000000000000000000.log").exists();
        wait_for("the deletion of the first local segment", is_only_remote);
    }

    fn assert_first_record_is_read(&self, bootstrap: &str, step: &str) {
        let line = format!("consume --topic {TOPIC} --partition 0 --offset 0 --max-messages 1 --timeout-ms 10000");
        // A broker that has just started must first read the topic with the remote segments' metadata.
        let read = || match try_tool(&self.site, bootstrap, &line) {
            output if output.stdout.is_empty() => Err(output.stderr),
            output => Ok(output.stdout),
        };
        let record = wait_for(format!("a record {step}"), read);
        assert!(record.starts_with("record 0 "), "{step}: {}", &record[..20]);
    }

    fn file_count(&self) -> usize {
        std::fs::read_dir(&self.dir).unwrap().count()
    }
}

#[test]
fn the_offline_conversion_keeps_remote_records() {
    let site = TestSite::new("tiered-offline").unwrap();
    let remote = RemoteStorage::new(&site);
    let mut cluster = OfflineCluster::start(&site, ClassPath::Kafka3_9_2, 1, &[1], |config| remote.enable_on(config));
    let bootstrap = cluster.bootstrap();
    remote.fill(cluster.config(1), TOPIC);
    remote.assert_first_record_is_read(&bootstrap, "before the conversion");

    let for_kedge = cluster.run("plan", 1, &["--to", "kedge"]);
    assert!(for_kedge.exit_code() == Some(3) && for_kedge.stdout.contains("KM433"), "{for_kedge:?}");
    let plan = cluster.run("plan", 1, &[]);
    assert!(plan.exit_code() == Some(2) && plan.stdout.contains("FileRemoteStorage"), "{plan:?}");

    let convert = |cluster: &mut OfflineCluster| {
        cluster.stop_brokers();
        cluster.run("export", 1, &[]).success().unwrap();
        cluster.run("adopt", 1, &[]).success().unwrap();
    };
    convert(&mut cluster);
    cluster.run("cancel", 1, &[]).success().unwrap();
    cluster.start_brokers();
    remote.assert_first_record_is_read(&bootstrap, "after cancel");

    convert(&mut cluster);
    let _nodes = cluster.start_apache(ClassPath::Kafka4_4_0, &[1]);
    remote.assert_first_record_is_read(&bootstrap, "on Apache Kafka 4");
}

#[test]
fn a_migration_of_apache_brokers_keeps_remote_records() {
    let site = TestSite::new("tiered-live").unwrap();
    let remote = RemoteStorage::new(&site);
    let builder = ApacheMigration::builder(&site, 1, 1).each_broker(|config| remote.enable_on(config));
    let mut subject = ApacheMigration::start(builder, Start::MigrationMode);
    let bootstrap = subject.bootstrap();
    remote.fill(subject.config(1), TOPIC);
    remote.assert_first_record_is_read(&bootstrap, "before the migration");
    for verb in ["start", "rollback", "start"] {
        subject.execute(verb);
        remote.assert_first_record_is_read(&bootstrap, &format!("after {verb}"));
    }

    let files_of_first_topic = remote.file_count();
    remote.fill(subject.config(1), "created-in-dual-write");
    assert!(remote.file_count() > files_of_first_topic);
    delete_on_the_wire(&bootstrap, "created-in-dual-write");
    wait_for("the deletion of the remote segments", || remote.file_count() == files_of_first_topic);

    subject.write_kraft_files();
    subject.restart(1, Start::KRaftMode(ClassPath::Kafka4_4_0));
    remote.assert_first_record_is_read(&bootstrap, "on Apache Kafka 4");
    subject.execute("finalize");
    remote.assert_first_record_is_read(&bootstrap, "after finalize");
}
