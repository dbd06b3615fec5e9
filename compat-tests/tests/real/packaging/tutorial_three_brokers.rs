//! A typical Kafka tutorial for three brokers on an external ZooKeeper. The drop-in distribution is unpacked in place of Kafka, gets the
//! tutorial's four keys in its default properties file, and is started with `-daemon`. The test then covers host failures, a duplicate
//! broker ID, and Apache Kafka on a directory that Kedge has written. The tools' output and the znodes must match one snapshot, both on
//! Kedge and in the control run on Apache Kafka 3.9.2, which needs `--long`.
//!
//! Hosts are network namespaces. Where those are not permitted, the test uses ports of 127.0.0.1, and reports the steps that it skips.

use std::{
    collections::BTreeMap,
    net::Ipv4Addr,
    time::{Duration, Instant},
};

use kedge_harness::{
    SOON,
    load::{Library, Load},
    recorder::now_ms,
    topics::{PartitionLine, describe, wait_for_full_isr, wait_for_partitions},
    wait_for,
};
use kedge_real_parts::{
    Host, HostNetwork, JavaTool, ManagedProcess, Properties, TestSite, ZooKeeperEnsemble, ZooKeeperVersion, skipped,
};

use crate::packaging::{Product, dist::installation::Installation};

/// The tutorial's edits, word for word.
const FOUR_KEYS: &str = include_str!("../../../tutorials/tut0-broker.properties");
/// The tutorial's three, and one for clients and for the broker that is one too many.
const HOSTS: [(&str, Ipv4Addr); 4] = [
    ("h1", Ipv4Addr::new(192, 168, 31, 5)),
    ("h2", Ipv4Addr::new(192, 168, 31, 176)),
    ("h3", Ipv4Addr::new(192, 168, 31, 232)),
    ("h4", Ipv4Addr::new(192, 168, 31, 4)),
];
const BROKER_PORT: u16 = 9092;
const TOPIC: &str = "tutorial";
/// One partition for lines that are typed. The broker that will die leads it.
const LINES: &str = "lines";
/// Records a second.
const RATE: u32 = 1000;
/// `zookeeper.session.timeout.ms` of the stock file, which does not name it.
const SESSION_TIMEOUT: Duration = Duration::from_secs(18);
/// What the tutorial's acceptance allows beside the session, and ZooKeeper's tick: a session ends at the next one.
const AFTER_SESSION: Duration = Duration::from_secs(1 + 2);
/// Anything that waited for ZooKeeper's election or for a session would take longer.
const NO_GAP: Duration = Duration::from_secs(2);

#[test]
fn three_brokers_on_an_external_zookeeper_with_kedge() {
    follow(Product::Kedge);
}

#[cfg(feature = "long")]
#[test]
fn three_brokers_on_an_external_zookeeper_with_apache() {
    follow(Product::Apache);
}

fn follow(product: Product) {
    let site = TestSite::new(&format!("three_brokers_{product:?}")).unwrap();
    let mut tutorial = Tutorial::begin(&site, product);
    tutorial.start_all();
    let client = tutorial.client();
    let all = tutorial.bootstrap(&[0, 1, 2]);
    let mut steps = vec![
        tutorial.registrations(),
        tutorial.topics(&format!("--create --topic {TOPIC} --partitions 6 --replication-factor 3")),
        format!("three brokers lead {:?}\n", tutorial.leaders(&[0, 1, 2], |it| it.isr.len() == 3)),
        tutorial.topics(&format!("--create --topic {LINES} --replica-assignment 0:1:2")),
    ];

    let mut load = Load::new(&site, &all, &[TOPIC.to_owned()]).on(&client);
    load.add_producer(Library::Librdkafka, RATE);
    load.wait_for_more(RATE as usize, SOON);
    steps.extend(one_zookeeper_dies(&mut tutorial, &mut load));
    steps.extend(one_host_dies(&mut tutorial, &mut load));
    load.stop_producers(SOON);

    // As in the tutorial, Kafka's application logs are in the log directory.
    for name in ["server.log", "kafkaServer-gc.log"] {
        std::fs::write(tutorial.brokers[0].installation.path("logs").join(name), "[2026-01-01] INFO a line\n").unwrap();
    }
    tutorial.brokers[0].start();
    client.run(|| [TOPIC, LINES].map(|topic| wait_for_full_isr(&all, topic, SOON))).unwrap();
    // The broker that was killed alone serves every record at its acknowledged offset.
    tutorial.brokers[1].stop();
    tutorial.brokers[2].stop();
    steps.push(format!("the first leads {:?}", tutorial.leaders(&[0], |it| it.isr == [0])));
    let first = tutorial.bootstrap(&[0]);
    assert_eq!(load.judge_log(&first, SOON).faults, []);

    // Apache Kafka starts on a log directory that Kedge has written, and in the end is the only broker.
    tutorial.brokers[1].product = Product::Apache;
    tutorial.brokers[1].start();
    let follows = |topic| wait_for_partitions(&first, topic, "Apache's in the ISR", SOON, |it| it.isr.contains(&1));
    client.run(|| [TOPIC, LINES].map(follows)).unwrap();
    tutorial.brokers[0].stop();
    let second = tutorial.bootstrap(&[1]);
    steps.push(format!("the second leads {:?}\n", tutorial.leaders(&[1], |it| it.leader == Some(1))));
    assert_eq!(load.judge_log(&second, SOON).faults, []);
    let consumer = JavaTool::console_consumer(&site, &second, LINES).on(&client).args(["--partition", "0"]);
    let places = ["print.partition=true", "print.offset=true"].map(|property| ["--property", property]).concat();
    steps.push(said("consumed", consumer.args(["--max-messages", "2"]).args(places)));
    insta::assert_snapshot!("transcript", steps.join("\n"));
}

/// Three hosts with a ZooKeeper server and a broker each, and a fourth.
struct Tutorial {
    site: TestSite,
    brokers: Vec<Broker>,
    zookeeper: ZooKeeperEnsemble,
    // After the processes.
    network: HostNetwork,
}

/// Kafka, unpacked on a host. Kedge's process belongs to the installation, Apache's to the test.
struct Broker {
    site: TestSite,
    product: Product,
    host: Host,
    port: u16,
    installation: Installation,
    apache: Option<ManagedProcess>,
}

impl Tutorial {
    fn begin(site: &TestSite, product: Product) -> Tutorial {
        let network = HostNetwork::create("tut0", &HOSTS).unwrap();
        if let Some(reason) = network.refused() {
            skipped("hosts of their own and the names that they register; all run on 127.0.0.1", reason);
        }
        let hosts = [0, 1, 2].map(|index| network.host(index));
        let zookeeper = ZooKeeperEnsemble::start_on(site, &hosts, ZooKeeperVersion::V3_9_5, &Properties::new());
        let mut tutorial = Tutorial { site: site.clone(), brokers: Vec::new(), zookeeper: zookeeper.unwrap(), network };
        tutorial.brokers = (0..3).map(|index| tutorial.unpack(product, index, index)).collect();
        tutorial
    }

    /// Unpacks Kafka in `app/kafka` of a host and edits its stock file.
    fn unpack(&self, product: Product, host_index: usize, broker_id: usize) -> Broker {
        let host = self.network.host(host_index);
        let installation =
            Installation::unpack(&self.site, &host, self.site.unique_directory(host.name()).unwrap().join("app/kafka"));
        let is_local = self.network.refused().is_some();
        let port = if is_local { self.site.next_port() } else { BROKER_PORT };
        let file = installation.path("config/server.properties");
        let mut text = std::fs::read_to_string(&file).unwrap();
        for line in FOUR_KEYS.lines() {
            let (key, value) = line.split_once('=').unwrap();
            let value = match key {
                "broker.id" => broker_id.to_string(),
                "log.dirs" => value.replace("/app/kafka/logs", &installation.path("logs").display().to_string()),
                "zookeeper.connect" => self.zookeeper.connect_string(""),
                _ => value.to_owned(),
            };
            let stock = text.lines().find(|line| line.starts_with(&format!("{key}="))).expect("a stock key").to_owned();
            text = text.replace(&stock, &format!("{key}={value}"));
        }
        if is_local {
            text += &format!("listeners=PLAINTEXT://127.0.0.1:{port}\nkedge.admin.listen=\n");
        }
        std::fs::write(&file, text).unwrap();
        Broker { site: self.site.clone(), product, host, port, installation, apache: None }
    }

    fn client(&self) -> Host {
        self.network.host(3)
    }

    fn bootstrap(&self, indexes: &[usize]) -> String {
        let brokers = indexes.iter().map(|index| &self.brokers[*index]);
        brokers.map(|broker| format!("{}:{}", broker.host.address(), broker.port)).collect::<Vec<_>>().join(",")
    }

    fn start_all(&mut self) {
        let took: Vec<Duration> = self.brokers.iter_mut().map(Broker::command_start).collect();
        // The tutorial allows one second. The machine may be busy, so one start of the three has to meet that.
        assert!(took.iter().min() < Some(&Duration::from_secs(1)), "-daemon returns after {took:?}");
        self.brokers.iter().for_each(Broker::wait_until_started);
    }

    /// All three are in `/brokers/ids`, each under its host's name: what ZooKeeper's shell prints, without the times.
    fn registrations(&self) -> String {
        let commands = "ls /brokers/ids\nget /brokers/ids/0\nget /brokers/ids/1\nget /brokers/ids/2\nquit\n";
        let shell = JavaTool::zookeeper_shell(&self.site, &self.zookeeper.connect_string("")).on(&self.client());
        let mut registered = wait_for("three registrations", || {
            let printed = shell.clone().input(commands).run().unwrap().stdout;
            let answers = printed.lines().filter(|line| *line == "[0, 1, 2]" || line.starts_with('{'));
            let timeless = |line: &str| match line.split_once(",\"timestamp\":") {
                Some((before, _)) => format!("{before}}}"),
                None => line.to_owned(),
            };
            let answers: Vec<String> = answers.map(timeless).collect();
            if answers.len() == 4 { Ok(answers) } else { Err(printed) }
        });
        if self.network.refused().is_some() {
            // Without namespaces, the test chooses the registered addresses and ports, so they are not compared.
            for ((line, broker), (name, _)) in registered[1..].iter_mut().zip(&self.brokers).zip(HOSTS) {
                *line = line.replace(&broker.port.to_string(), &BROKER_PORT.to_string()).replace("127.0.0.1", name);
            }
        }
        registered.join("\n")
    }

    /// `kafka-topics.sh ARGS` on the fourth host.
    fn topics(&self, args: &str) -> String {
        said(args, JavaTool::topics(&self.site, &self.bootstrap(&[0, 1, 2])).on(&self.client()).args(args.split(' ')))
    }

    /// Waits until one of those brokers shows every partition as it is to be: how many each broker leads.
    fn leaders(&self, asked: &[usize], is_right: impl Fn(&PartitionLine) -> bool + Send) -> BTreeMap<i32, usize> {
        let bootstrap = self.bootstrap(asked);
        let partitions = self.client().run(|| {
            wait_for_partitions(&bootstrap, TOPIC, "leaders and ISRs", SOON, is_right);
            describe(&bootstrap, TOPIC).unwrap()
        });
        let mut led = BTreeMap::new();
        for partition in partitions.unwrap() {
            *led.entry(partition.leader.unwrap_or(-1)).or_insert(0) += 1;
        }
        led
    }
}

/// Exit code and standard output of one of Apache's tools.
fn said(what: &str, tool: JavaTool) -> String {
    let output = tool.run().unwrap();
    format!("{what} -> {:?}\n{}", output.exit_code(), output.stdout)
}

impl Broker {
    fn config(&self) -> String {
        self.installation.path("config/server.properties").display().to_string()
    }

    /// The tutorial's command, typed on a terminal that is closed then. How long it took.
    fn command_start(&mut self) -> Duration {
        let called = Instant::now();
        match self.product {
            Product::Kedge => {
                let line = "bin/kafka-server-start.sh -daemon config/server.properties";
                // A terminal that closes hangs up on what was started there.
                let typed = self.installation.run("/usr/bin/script", &["-qec", line, "/dev/null"], "");
                assert_eq!(typed.0, 0, "{typed:?}");
            }
            Product::Apache => {
                let broker = JavaTool::new(&self.site, "kafka.Kafka").on(&self.host).args([self.config()]);
                self.apache = Some(broker.spawn(&format!("apache-{}", self.host.name())).unwrap());
            }
        }
        called.elapsed()
    }

    fn wait_until_started(&self) {
        match self.product {
            Product::Kedge => self.installation.wait_until_started("kafkaServer.out"),
            // With the tools' log level it prints no "started" line. The steps that need the broker wait for it.
            Product::Apache => {}
        }
    }

    fn start(&mut self) {
        self.command_start();
        self.wait_until_started();
    }

    fn kill(&mut self) {
        self.installation.kill();
        self.apache = None;
    }

    fn stop(&mut self) {
        if let Some(mut apache) = self.apache.take() {
            apache.terminate_and_wait(SOON).unwrap();
            return;
        }
        assert_eq!(self.installation.run("kafka-server-stop.sh", &[], "").0, 0);
        self.installation.wait_until_ended();
    }
}

/// The one that leads the others. Clients do not notice, nor do tools that begin just then.
fn one_zookeeper_dies(tutorial: &mut Tutorial, load: &mut Load) -> [String; 2] {
    let killed_ms = now_ms();
    let leader = tutorial.zookeeper.leader_index().unwrap();
    tutorial.zookeeper.kill_server(leader);
    let producer = JavaTool::console_producer(&tutorial.site, &tutorial.bootstrap(&[0, 1, 2]), LINES);
    let produced = said("produced", producer.on(&tutorial.client()).input("hello\nworld\n"));
    // The id is drawn at random.
    let described = tutorial.topics(&format!("--describe --topic {LINES}"));
    let described = described.split('\t').filter(|field| !field.starts_with("TopicId:")).collect::<Vec<_>>().join(" ");
    load.wait_for_more(3 * RATE as usize, SOON);
    let slowest = Duration::from_millis(load.slowest_ms_since(killed_ms));
    println!("a ZooKeeper died: the slowest record took {slowest:?}");
    assert!(slowest <= NO_GAP, "a record took {slowest:?} while one of three ZooKeepers died");
    [produced, described]
}

/// The broker that was first, and so is the controller too. At once a fourth one comes with a number that is taken.
fn one_host_dies(tutorial: &mut Tutorial, load: &mut Load) -> [String; 2] {
    let killed_ms = now_ms();
    tutorial.brokers[0].kill();
    let refused = a_number_given_twice(tutorial);
    let led = tutorial.leaders(&[1, 2], |it| it.leader.is_some_and(|leader| leader != 0));
    load.wait_for_more(RATE as usize, SOON);
    let slowest = Duration::from_millis(load.slowest_ms_since(killed_ms));
    println!("a broker died: the slowest record took {slowest:?}");
    assert!(slowest <= SESSION_TIMEOUT + AFTER_SESSION, "a record took {slowest:?}");
    // Replicas are assigned at random, so the number of partitions that each broker takes over varies.
    [refused, format!("without the first lead {:?}", led.keys())]
}

/// It says which znode, and whose: exit code and that line, without the numbers of the sessions.
fn a_number_given_twice(tutorial: &Tutorial) -> String {
    let second = tutorial.unpack(tutorial.brokers[1].product, 3, 1);
    let (code, said) = match second.product {
        Product::Kedge => {
            let (code, out, err) = second.installation.run("kafka-server-start.sh", &["config/server.properties"], "");
            (code, out + &err)
        }
        Product::Apache => {
            let broker = JavaTool::new(&second.site, "kafka.Kafka").on(&second.host).args([second.config()]);
            let ended = broker.run().unwrap();
            (ended.exit_code().unwrap_or(-1), ended.stdout + &ended.stderr)
        }
    };
    let pieces: Vec<&str> = said.split("Error while creating ").nth(1).unwrap_or_default().splitn(5, '\'').collect();
    let [znode, _, but, _, _] = pieces[..] else { panic!("{code}: {said}") };
    format!("a number given twice -> {code}\nError while creating {znode}'OWNER'{but}'SESSION'")
}
