//! The tutorial's three hosts, each with a ZooKeeper server and a broker; and its tools, those of Apache Kafka 2.0.0.

use std::{
    net::{Ipv4Addr, TcpStream},
    path::PathBuf,
    process::Command,
};

use kedge_harness::{SOON, wait_for};
use kedge_real_parts::{ClassPath, Host, HostNetwork, JavaTool, KedgeProcess, ManagedProcess, TestSite, skipped};

use crate::packaging::{Product, dist::installation::Installation};

const FILES: [&str; 3] = [
    include_str!("../../../../tutorials/tut1-master.properties"),
    include_str!("../../../../tutorials/tut1-slave1.properties"),
    include_str!("../../../../tutorials/tut1-slave2.properties"),
];
const START_SCRIPT: &str = include_str!("../../../../tutorials/tut1-start.sh");
/// Where that script expects Kafka.
const KAFKA_HOME: &str = "/home/kafka01/";
/// The broker that is started by the script, from a drop-in installation; Kedge's alone, since Apache's installation is not among the
/// parts.
const BY_SCRIPT: usize = 2;
pub(super) const NAMES: [&str; 3] = ["h1", "h2", "h3"];
const ADDRESSES: [Ipv4Addr; 3] =
    [Ipv4Addr::new(192, 168, 56, 129), Ipv4Addr::new(192, 168, 56, 130), Ipv4Addr::new(192, 168, 56, 131)];
/// Ports that the tutorial's files name.
const BROKER_PORTS: [u16; 3] = [9091, 9092, 9093];
const ZOOKEEPER_PORT: u16 = 2181;

/// Three hosts with a ZooKeeper server each, and the brokers that were started.
pub(super) struct Tutorial {
    pub(super) site: TestSite,
    product: Product,
    brokers: Vec<Option<Broker>>,
    _zookeepers: Vec<ManagedProcess>,
    broker_ports: [u16; 3],
    pub(super) zookeeper_addresses: Vec<String>,
    pub(super) metrics_dir: PathBuf,
    // After the processes.
    pub(super) network: HostNetwork,
}

struct Broker {
    /// Started by the tutorial's script, it is not the test's child: this is then the script, and has ended.
    process: ManagedProcess,
    installation: Option<Installation>,
}

impl Tutorial {
    pub(super) fn begin(site: &TestSite, product: Product) -> Tutorial {
        let hosts: Vec<(&str, Ipv4Addr)> = NAMES.into_iter().zip(ADDRESSES).collect();
        let network = HostNetwork::create("tut1", &hosts).unwrap();
        let (mut broker_ports, mut zookeeper_ports) = (BROKER_PORTS, [ZOOKEEPER_PORT; 3]);
        if let Some(reason) = network.refused() {
            skipped("hosts of their own and the names that they register; all run on 127.0.0.1", reason);
            broker_ports = broker_ports.map(|_| site.next_port());
            zookeeper_ports = zookeeper_ports.map(|_| site.next_port());
        }
        let zookeeper_addresses = zookeeper_ports.iter().enumerate();
        let zookeeper_addresses =
            zookeeper_addresses.map(|(index, port)| format!("{}:{port}", network.host(index).address()));
        let mut tutorial = Tutorial {
            site: site.clone(),
            product,
            brokers: vec![None, None, None],
            _zookeepers: Vec::new(),
            broker_ports,
            zookeeper_addresses: zookeeper_addresses.collect(),
            metrics_dir: site.directory().join(format!("{product:?}-metrics")),
            network,
        };
        tutorial._zookeepers = tutorial.start_zookeepers();
        tutorial
    }

    fn start_zookeepers(&self) -> Vec<ManagedProcess> {
        let is_local = self.network.refused().is_some();
        let mut members = String::new();
        for index in 0..3 {
            let ports = if is_local { [self.site.next_port(), self.site.next_port()] } else { [2888, 3888] };
            members +=
                &format!("server.{}={}:{}:{}\n", index + 1, self.network.host(index).address(), ports[0], ports[1]);
        }
        let start = |index: usize| {
            let directory = self.site.unique_directory(&format!("zookeeper-{}", index + 1)).unwrap();
            let (_, port) = self.zookeeper_addresses[index].split_once(':').unwrap();
            let data = directory.join("data");
            std::fs::create_dir(&data).unwrap();
            std::fs::write(data.join("myid"), (index + 1).to_string()).unwrap();
            let file = directory.join("zoo.cfg");
            let head = "tickTime=2000\ninitLimit=10\nsyncLimit=5\n";
            std::fs::write(&file, format!("{head}dataDir={}\nclientPort={port}\n{members}", data.display())).unwrap();
            let server = JavaTool::new(&self.site, "org.apache.zookeeper.server.quorum.QuorumPeerMain");
            let server = server.of_version(ClassPath::ZooKeeper3_4_12).on(&self.network.host(index));
            server.args([file.display().to_string()]).spawn(&format!("zookeeper-{}", index + 1)).unwrap()
        };
        (0..3).map(start).collect()
    }

    /// The tutorial's file with this test's directories, and ports where there are no hosts.
    fn file_of(&self, index: usize) -> String {
        let directory = self.site.unique_directory(NAMES[index]).unwrap();
        let mut text = FILES[index].replace("/var/log/kafka", &directory.join("log").display().to_string());
        text = text.replace("/tmp/kafka_metrics", &self.metrics_dir.display().to_string());
        for (address, here) in ADDRESSES.iter().zip(&self.zookeeper_addresses) {
            text = text.replace(&format!("{address}:{ZOOKEEPER_PORT}"), here);
        }
        text = text.replace(&format!("port={}", BROKER_PORTS[index]), &format!("port={}", self.broker_ports[index]));
        if self.product == Product::Apache {
            // Copied from a web page, two lines of the master's file have no-break spaces. Kedge takes them for blanks; Apache
            // 2.0.0 refuses `broker.id` and does not know ` log.dirs`.
            text = text.replace('\u{a0}', " ");
        }
        if self.network.refused().is_some() && self.product == Product::Kedge {
            text.push_str("kedge.admin.listen=\n");
        }
        text
    }

    /// Starts these and waits until each listens.
    pub(super) fn start_brokers(&mut self, indexes: &[usize]) {
        for index in indexes {
            self.brokers[*index] = Some(self.start_broker(*index));
        }
        for index in indexes {
            self.wait_until_listening(*index);
        }
    }

    fn start_broker(&self, index: usize) -> Broker {
        let host = self.network.host(index);
        let name = format!("broker-{}", index + 1);
        let text = self.file_of(index);
        let file = self.site.directory().join(format!("{name}.properties")).display().to_string();
        std::fs::write(&file, &text).unwrap();
        match self.product {
            Product::Kedge if index == BY_SCRIPT => self.start_by_script(&host, &name, &text),
            Product::Kedge => Broker { process: self.kedge(&host, &name, &["server", &file]), installation: None },
            Product::Apache => {
                let broker = JavaTool::new(&self.site, "kafka.Kafka").of_version(ClassPath::Kafka2_0_0).on(&host);
                Broker { process: broker.args([file]).spawn(&name).unwrap(), installation: None }
            }
        }
    }

    fn wait_until_listening(&mut self, index: usize) {
        let host = self.network.host(index);
        let address = (host.address(), self.broker_ports[index]);
        let connect = || TcpStream::connect(address).map(drop).map_err(|error| error.to_string());
        wait_for(format!("broker {} listening", index + 1), || {
            let broker = self.brokers[index].as_mut().expect("started");
            assert!(broker.installation.is_some() || broker.process.is_running(), "broker {} has ended", index + 1);
            host.run(connect).unwrap()
        });
    }

    /// `start.sh` of the tutorial, word for word but for the place of Kafka.
    fn start_by_script(&self, host: &Host, name: &str, properties: &str) -> Broker {
        let installation = Installation::build(&self.site);
        std::fs::write(installation.path("config/server.properties"), properties).unwrap();
        let script = self.site.directory().join("start.sh");
        assert!(START_SCRIPT.contains(KAFKA_HOME));
        std::fs::write(&script, START_SCRIPT.replace(KAFKA_HOME, &installation.path("").display().to_string()))
            .unwrap();
        let mut command = Command::new("bash");
        command.arg(&script);
        let mut process = ManagedProcess::spawn(&self.site, name, host.command(command)).unwrap();
        assert!(process.wait_for_exit(SOON).unwrap().success());
        Broker { process, installation: Some(installation) }
    }

    /// Starts `kedge ARGS` on a host.
    pub(super) fn kedge(&self, host: &Host, name: &str, args: &[&str]) -> ManagedProcess {
        let mut command = Command::new(KedgeProcess::binary().unwrap());
        command.args(args).current_dir(self.site.directory());
        ManagedProcess::spawn(&self.site, name, host.command(command)).unwrap()
    }

    /// The process of a broker, for its log; that of the last is the script which started it.
    pub(super) fn broker(&mut self, index: usize) -> &mut ManagedProcess {
        &mut self.brokers[index].as_mut().expect("started").process
    }

    pub(super) fn stop_brokers(&mut self) {
        for broker in self.brokers.iter_mut().rev().flatten() {
            match &broker.installation {
                Some(installation) => {
                    assert_eq!(installation.run("kafka-server-stop.sh", &[], "").0, 0);
                    installation.wait_until_ended();
                }
                None => drop(broker.process.terminate_and_wait(SOON).unwrap()),
            }
        }
    }

    pub(super) fn master(&self) -> Host {
        self.network.host(0)
    }

    /// A main class of 2.0.0, on the master.
    fn tool(&self, main_class: &str) -> JavaTool {
        JavaTool::new(&self.site, main_class).of_version(ClassPath::Kafka2_0_0).on(&self.master())
    }

    /// `kafka-topics.sh --zookeeper … ARGS`: exit code and standard output.
    pub(super) fn topics(&self, args: &str) -> String {
        let zookeeper = ["--zookeeper", &self.zookeeper_addresses[0]];
        let output = self.tool("kafka.admin.TopicCommand").args(args.split(' ')).args(zookeeper).run().unwrap();
        format!("{args} -> {:?}\n{}", output.exit_code(), output.stdout)
    }

    pub(super) fn bootstrap(&self) -> String {
        format!("{}:{}", self.master().address(), self.broker_ports[0])
    }

    pub(super) fn consumer(&self, topic: &str) -> ManagedProcess {
        let args = ["--bootstrap-server", &self.bootstrap(), "--topic", topic, "--from-beginning"].map(str::to_owned);
        self.tool("kafka.tools.ConsoleConsumer").args(args).spawn(&format!("consumer-{topic}")).unwrap()
    }

    /// Exit code and standard output of the console producer.
    pub(super) fn produce(&self, topic: &str, line: &str) -> String {
        let args = ["--broker-list", &self.bootstrap(), "--topic", topic].map(str::to_owned);
        let output = self.tool("kafka.tools.ConsoleProducer").args(args).input(format!("{line}\n")).run().unwrap();
        format!("produced {line} -> {:?}\n{}", output.exit_code(), output.stdout)
    }

    /// What ZooKeeper's shell prints to several commands, one a line.
    pub(super) fn shell(&self, commands: &[&str]) -> String {
        let shell = JavaTool::zookeeper_shell(&self.site, &self.zookeeper_addresses[0]).on(&self.master());
        shell.input(commands.join("\n") + "\nquit\n").run().unwrap().success().unwrap()
    }
}
