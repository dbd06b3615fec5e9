//! Apache Kafka's Java clients 0.8.2 and 0.10.2, with every codec that they support: in ZooKeeper mode, in `dual` and after the migration.
//! Each client reads what all of them have written.

use kedge_harness::{
    SOON,
    cluster::{CHROOT, Shape},
    migration::MigrationCluster,
    topics::{create_topic, wait_for_full_isr},
};
use kedge_real_parts::{ClassPath, JavaTool, KedgeProcess, Properties, TestSite};

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 2 };
const OLD: [ClassPath; 2] = [ClassPath::Kafka0_8_2_2, ClassPath::Kafka0_10_2_2];

struct Clients {
    site: TestSite,
    bootstrap: String,
    written: String,
}

impl Clients {
    fn run(&self, version: ClassPath, tool: &str, line: &str, input: &str) -> String {
        let tool = JavaTool::new(&self.site, &format!("kafka.tools.{tool}")).of_version(version);
        tool.args(line.split_whitespace()).args(["--topic", "old"]).input(input).run().unwrap().success().unwrap()
    }

    fn write(&mut self, version: ClassPath, options: &str) {
        let lines: String = (0..3).map(|number| format!("{version:?} {options} {number}\n")).collect();
        let line = format!("--broker-list {} --request-required-acks -1 {options}", self.bootstrap);
        self.run(version, "ConsoleProducer", &line, &lines);
        self.written += &lines;
    }

    fn read_by_group(&self, version: ClassPath, place: &str) {
        let line = format!("{place} --from-beginning --max-messages {}", self.written.lines().count());
        assert_eq!(self.run(version, "ConsoleConsumer", &line, ""), self.written, "{version:?} {place}");
    }

    fn write_and_read(&mut self) {
        for codec in ["none", "gzip", "snappy", "lz4"] {
            self.write(OLD[0], &format!("--compression-codec {codec}"));
            self.write(OLD[0], &format!("--compression-codec {codec} --new-producer"));
            self.write(OLD[1], &format!("--compression-codec {codec}"));
        }
        let line = format!("--broker-list {} --partition 0 --offset -2 --no-wait-at-logend", self.bootstrap);
        for version in OLD {
            let read = self.run(version, "SimpleConsumerShell", &line, "");
            let records = read.lines().filter(|line| !line.starts_with("Terminating."));
            assert_eq!(records.collect::<Vec<_>>(), self.written.lines().collect::<Vec<_>>(), "{version:?}");
        }
        self.read_by_group(OLD[1], &format!("--bootstrap-server {}", self.bootstrap));
    }
}

#[test]
fn old_java_clients_work_through_the_migration() {
    let site = TestSite::new("old_java_clients").unwrap();
    let mut subject = MigrationCluster::prepare(&site, SHAPE, &Properties::new());
    let bootstrap = subject.cluster.bootstrap();
    create_topic(&site, &bootstrap, "old", 1, 2);
    wait_for_full_isr(&bootstrap, "old", SOON);
    let mut clients = Clients { site: site.clone(), bootstrap: bootstrap.clone(), written: String::new() };
    clients.write_and_read();
    let connect = subject.cluster.zookeeper.as_ref().unwrap().connect_string(CHROOT);
    let file = site.directory().join("consumer.properties");
    std::fs::write(&file, "group.id=billing").unwrap();
    clients.read_by_group(OLD[0], &format!("--zookeeper {connect} --consumer.config {}", file.display()));
    let census = ["migrate", "census", "--bootstrap-server", &bootstrap, "--zookeeper", &connect];
    let census = KedgeProcess::run(&site, census, SOON).unwrap().stdout;
    assert!(
        ["Fetch v0", "Produce v0", "\"billing\" · 0 active members · 1 offsets"]
            .iter()
            .all(|words| census.contains(words)),
        "{census}"
    );
    // KM409 warns of it.
    subject.forward();
    clients.write_and_read();
    subject.finalize();
    subject.stop_zookeeper();
    clients.write_and_read();
}
