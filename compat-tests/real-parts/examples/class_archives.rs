//! Writes the class data sharing archives that make Apache Kafka and ZooKeeper start faster in tests. `scripts/test.sh` runs it.
//!
//! It runs the servers and the common tools once, records which classes their JVMs load, and has the JVM archive those classes.
//! The tests also work without the archives.

use std::collections::HashSet;
use std::error::Error;
use std::fs;
use std::path::Path;
use std::process::Command;

use kedge_real_parts::{
    ClassPath, JavaTool, KafkaConfig, Parts, PartsError, TEST_CLUSTER_ID, TestSite, ZooKeeperEnsemble,
    ZooKeeperVersion, skipped,
};

/// Starts JVMs the way the tests do.
type Workload = fn(&TestSite) -> Result<(), PartsError>;

/// The class paths that the tests start often enough to repay the cost of an archive.
const ARCHIVED: [(ClassPath, Workload); 3] = [
    (ClassPath::ZooKeeper3_9_5, run_zookeeper),
    (ClassPath::Kafka3_9_2, run_kafka_3_9),
    (ClassPath::Kafka2_0_0, run_kafka_2_0),
];
const TOPIC: &str = "sample";
const CREATE: [&str; 7] = ["--create", "--topic", TOPIC, "--partitions", "1", "--replication-factor", "1"];

fn main() -> Result<(), Box<dyn Error>> {
    let parts = Parts::locate()?;
    for (class_path, workload) in ARCHIVED {
        let archive = parts.class_archive(class_path)?;
        if archive.exists() {
            continue;
        }
        println!("archiving the classes of {}", class_path.name());
        let site = TestSite::new("class_archives")?;
        let class_list = site.directory().join("classes.txt");
        fs::write(&class_list, loaded_classes(&site, workload)?)?;
        write_archive(parts, class_path, &class_list, &archive)?;
    }
    Ok(())
}

/// The merged class lists of all JVMs of the workload.
fn loaded_classes(site: &TestSite, workload: Workload) -> Result<String, Box<dyn Error>> {
    let lists = site.unique_directory("lists")?;
    site.set_variable("JAVA_TOOL_OPTIONS", &format!("-XX:DumpLoadedClassList={}/%p", lists.display()));
    workload(site)?;

    let mut seen: HashSet<String> = HashSet::new();
    let mut merged = String::new();
    for list in fs::read_dir(lists)? {
        let text = fs::read_to_string(list?.path())?;
        // A JVM that was killed may leave half a line.
        for line in text.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n')) {
            // Newer JVMs number the classes, and each process numbers them differently.
            let entry = line.split_once(" id: ").map_or(line, |(class, _)| class);
            if seen.insert(entry.to_owned()) {
                merged.push_str(entry);
                merged.push('\n');
            }
        }
    }
    Ok(merged)
}

fn write_archive(
    parts: &Parts,
    class_path: ClassPath,
    class_list: &Path,
    archive: &Path,
) -> Result<(), Box<dyn Error>> {
    // No JVM must ever map an incomplete archive.
    let incomplete = archive.with_extension(format!("{}.tmp", std::process::id()));
    let output = Command::new(parts.java(class_path))
        .args(["-Xshare:dump", "-cp", &parts.class_path(class_path)?])
        .arg(format!("-XX:SharedClassListFile={}", class_list.display()))
        .arg(format!("-XX:SharedArchiveFile={}", incomplete.display()))
        .output()?;
    if !output.status.success() {
        // Not every JVM supports class data sharing.
        skipped(&format!("the class archive of {}", class_path.name()), &format!("java ended with {}", output.status));
        eprintln!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        return Ok(());
    }
    Ok(fs::rename(incomplete, archive)?)
}

fn run_zookeeper(site: &TestSite) -> Result<(), PartsError> {
    let zookeeper = ZooKeeperEnsemble::start(site, 3, ZooKeeperVersion::V3_9_5)?;
    zookeeper.shell(&["create", "/sample"])?.success()?;
    Ok(())
}

fn run_kafka_3_9(site: &TestSite) -> Result<(), PartsError> {
    KafkaConfig::kraft_combined(site, 1)?.format_storage(TEST_CLUSTER_ID)?.start()?.stop()?;

    let zookeeper = ZooKeeperEnsemble::start(site, 1, ZooKeeperVersion::V3_9_5)?;
    let mut broker = KafkaConfig::zookeeper_broker(site, 1, &zookeeper.connect_string(""))?.start()?;
    let bootstrap = broker.bootstrap();
    zookeeper.znode("/controller")?;
    for tool in [
        JavaTool::topics(site, &bootstrap).args(CREATE),
        JavaTool::configs(site, &bootstrap).args(["--describe", "--topic", TOPIC]),
        JavaTool::console_producer(site, &bootstrap, TOPIC).input("record\n"),
        JavaTool::console_consumer(site, &bootstrap, TOPIC).args(["--max-messages", "1"]),
        JavaTool::consumer_groups(site, &bootstrap).args(["--describe", "--all-groups"]),
    ] {
        tool.run()?.success()?;
    }
    broker.stop()
}

fn run_kafka_2_0(site: &TestSite) -> Result<(), PartsError> {
    let zookeeper = ZooKeeperEnsemble::start(site, 1, ZooKeeperVersion::V3_9_5)?;
    let connect = zookeeper.connect_string("");
    let mut broker = KafkaConfig::zookeeper_broker(site, 1, &connect)?.with_version(ClassPath::Kafka2_0_0).start()?;
    let topics = JavaTool::new(site, "kafka.admin.TopicCommand").of_version(ClassPath::Kafka2_0_0);
    topics.args(["--zookeeper", &connect]).args(CREATE).run()?.success()?;
    broker.stop()
}
