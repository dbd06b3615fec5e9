//! A typical Kafka tutorial for KRaft on one machine. Its steps run with the tools of Apache Kafka 3.9.2 against a Kedge node from the
//! drop-in distribution, and against an Apache Kafka node as the control run. Both transcripts must be the same. Then Kedge and Apache
//! Kafka take turns on the control run's directories (`docs/decisions/handover.md#a-log-that-apache-kafka-wrote`).
//!
//! The host is a network namespace with the tutorial's address. The node advertises that address, while the tools connect to `localhost`.
//! Where namespaces are not permitted, the test uses 127.0.0.2 on this machine, and reports a skip.
//!
//! The tutorial uses Kafka 3.7.1, which CI does not download. CI uses 3.9.2 instead, and `--long` uses both.

use std::{net::Ipv4Addr, path::Path, process::Command, time::Duration};

use kedge_harness::{SOON, cluster::with_all, wire};
use kedge_protocol::messages::MetadataRequest;
use kedge_real_parts::{
    ClassPath, HostNetwork, JavaTool, KafkaConfig, KedgeProcess, ManagedProcess, Properties, TestSite, ToolOutput,
    eventually, skipped,
};

use crate::packaging::dist::installation::{self, Installation};

const HOST: (&str, Ipv4Addr) = ("kafka", Ipv4Addr::new(172, 22, 33, 204));
const TOPIC: &str = "my_topic_srebro.cn";
const TWIN: &str = "my_topic_srebro_cn";
const SHELL_DEADLINE: Duration = Duration::from_secs(20);

#[test]
fn the_tutorials_steps_read_the_same_on_kedge_and_on_apache() {
    let site = TestSite::new("tutorial_kraft").unwrap();
    let network = HostNetwork::create("tut3", &[HOST]).unwrap();
    if let Some(reason) = network.refused() {
        skipped("an address of a second interface; 127.0.0.2 is advertised", reason);
    }
    let installation = Installation::unpack(&site, &network.host(0), site.unique_directory("tree").unwrap());
    let file = installation.combined_node(1);
    let (apache, config) = on_apache(&site, &installation, &file);
    let kedge = on_kedge(&site, &installation, &file);
    assert_eq!(kedge.join("\n"), apache.join("\n"));
    let all = kedge.join("\n");
    assert!(all.contains(&format!("Created topic {TOPIC}.")) && all.contains("collides with existing topic"), "{all}");
    assert!(all.contains(&format!("sent to {}\n", installation.advertised_host())), "{all}");
    assert!(all.contains("hello\nworld\n") && all.contains("LeaderId:1"), "{all}");
    take_turns(&site, &installation, &config, &[Turn::Kedge, Turn::Apache, Turn::Kedge], "hello\nworld\n");
}

/// The tutorial's own release, and the one that CI has. Kedge begins, on what Apache formatted and never started.
#[cfg(feature = "long")]
#[test]
fn both_releases_and_kedge_take_turns() {
    use kedge_real_parts::TEST_CLUSTER_ID;
    for version in [ClassPath::Kafka3_7_1, ClassPath::Kafka3_9_2] {
        let site = TestSite::new(&format!("turns_{version:?}")).unwrap();
        let installation = Installation::build(&site);
        let config = apache_node(&site, &installation, &installation.combined_node(1)).with_version(version);
        let config = config.format_storage(TEST_CLUSTER_ID).unwrap();
        take_turns(&site, &installation, &config, &[Turn::Kedge, Turn::Apache, Turn::Kedge, Turn::Apache], "");
    }
}

/// The tutorial's clients as its own release has them, on a node of that release and on Kedge.
#[cfg(feature = "long")]
#[test]
fn tools_of_the_tutorials_release_say_the_same_of_both() {
    use kedge_real_parts::TEST_CLUSTER_ID;
    let release = ClassPath::Kafka3_7_1;
    let site = TestSite::new("tutorial_release").unwrap();
    let installation = Installation::build(&site);
    let file = installation.combined_node(1);
    let config =
        apache_node(&site, &installation, &file).with_version(release).format_storage(TEST_CLUSTER_ID).unwrap();
    let mut node = config.start().unwrap();
    let apache = clients(&site, &installation, release).join("\n");
    assert!(apache.contains("hello\nworld\n") && apache.contains("LeaderId:1 voter true"), "{apache}");
    node.stop().unwrap();
    assert_eq!(installation.run("kafka-storage.sh", &["format", "-t", TEST_CLUSTER_ID, "-c", &file], "").0, 0);
    assert_eq!(installation.run("kafka-server-start.sh", &["-daemon", &file], "").0, 0);
    installation.wait_until_started("kafkaServer.out");
    assert_eq!(clients(&site, &installation, release).join("\n"), apache);
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Turn {
    Apache,
    Kedge,
}

/// The same file and the same directories under one product after the other: each finds the topics, the records and the group's
/// offsets that the other left, and leaves some itself. `unread` is what the topic holds before the first turn.
fn take_turns(site: &TestSite, installation: &Installation, config: &KafkaConfig, turns: &[Turn], unread: &str) {
    let (file, mut unread) = (config.write().unwrap().display().to_string(), unread.to_owned());
    for (number, turn) in turns.iter().enumerate() {
        let name = format!("turn-{number}-{turn:?}");
        match turn {
            Turn::Apache => {
                let mut node = config.clone().start().unwrap();
                take_turn(installation, number, &name, &unread);
                node.stop().unwrap();
            }
            Turn::Kedge => {
                let mut command = Command::new(KedgeProcess::binary().unwrap());
                command.args(["server", &file]).current_dir(site.directory());
                let mut node = ManagedProcess::spawn(site, &name, installation.host.command(command)).unwrap();
                node.wait_for_log_line(&["Kafka Server started"], SOON).unwrap();
                take_turn(installation, number, &name, &unread);
                assert!(node.terminate_and_wait(SOON).unwrap().success());
            }
        }
        unread.clear();
        let names = std::fs::read_dir(config.log_dir()).unwrap().map(|entry| entry.unwrap().file_name());
        let strays: Vec<_> = names.filter(|name| name.to_string_lossy().contains("stray")).collect();
        assert!(strays.is_empty(), "{name}: {strays:?}");
    }
}

fn take_turn(installation: &Installation, number: usize, name: &str, unread: &str) {
    let bootstrap = installation.bootstrap();
    let run = |script: &str, args: &str, input: &str| {
        let args: Vec<&str> = ["--bootstrap-server", &bootstrap].into_iter().chain(args.split(' ')).collect();
        let (code, out, err) = installation.run(script, &args, input);
        assert_eq!(code, 0, "{name}: {script} {args:?}: {out}{err}");
        out
    };
    run("kafka-topics.sh", &format!("--create --topic made-{number}"), "");
    run("kafka-topics.sh", &format!("--create --if-not-exists --topic {TOPIC}"), "");
    let listed = run("kafka-topics.sh", "--list", "");
    let is_listed = |number| listed.lines().any(|line| line == format!("made-{number}"));
    assert!((0..=number).all(is_listed), "{name}: {listed}");
    let written = format!("{name}\n");
    run("kafka-console-producer.sh", &format!("--topic {TOPIC}"), &written);
    let expected = format!("{unread}{written}");
    let read = format!("--topic {TOPIC} --group readers --from-beginning --max-messages {}", expected.lines().count());
    assert_eq!(run("kafka-console-consumer.sh", &read, ""), expected, "{name}");
}

fn on_kedge(site: &TestSite, installation: &Installation, file: &str) -> Vec<String> {
    let data = installation.path("data").display().to_string();
    let mut steps = storage(&data, |args| installation.run("kafka-storage.sh", &with_config(args, file), ""));
    // The command of the tutorial's systemd unit, with `-daemon` because systemd runs it in the foreground.
    assert_eq!(installation.run("kafka-server-start.sh", &["-daemon", file], "").0, 0);
    installation.wait_until_started("kafkaServer.out");
    steps.extend(clients(site, installation, ClassPath::Kafka3_9_2));
    steps.push(shell(site, &data));
    assert_eq!(installation.run("kafka-server-stop.sh", &[], "").0, 0);
    installation.wait_until_ended();
    assert!(installation.path("data/.kafka_cleanshutdown").is_file());
    steps
}

/// Apache's node on the installation's host, with the installation's file and a directory of its own.
fn apache_node(site: &TestSite, installation: &Installation, file: &str) -> KafkaConfig {
    let properties = Properties::read(Path::new(file)).unwrap().without("log.dirs");
    let config = KafkaConfig::kraft_combined(site, 1).unwrap().on(&installation.host);
    with_all(config, &properties)
}

fn on_apache(site: &TestSite, installation: &Installation, file: &str) -> (Vec<String>, KafkaConfig) {
    let config = apache_node(site, installation, file);
    let (data, file) = (config.log_dir().display().to_string(), config.write().unwrap().display().to_string());
    let mut steps = storage(&data, |args| {
        let ToolOutput { status, stdout, stderr, .. } =
            JavaTool::storage(site).args(with_config(args, &file)).run().unwrap();
        (status.code().unwrap_or(-1), stdout, stderr)
    });
    let mut node = config.start().unwrap();
    steps.extend(clients(site, installation, ClassPath::Kafka3_9_2));
    steps.push(shell(site, &data));
    node.stop().unwrap();
    (steps, node.config().clone())
}

fn with_config<'a>(args: &[&'a str], config: &'a str) -> Vec<&'a str> {
    if args.first() == Some(&"format") {
        [args, &["-c", config, "--release-version", "3.9"]].concat()
    } else {
        args.to_vec()
    }
}

/// A cluster's id, the format, and the format once more.
fn storage(data: &str, run: impl Fn(&[&str]) -> installation::Ran) -> Vec<String> {
    let (code, id, _) = run(&["random-uuid"]);
    let id = id.trim().to_owned();
    assert!(code == 0 && id.len() == 22 && !id.starts_with('-'), "{id}");
    let step = |args: &[&str]| {
        let (code, out, err) = run(args);
        // Java's tool adds a stack trace where an exception ends it.
        let err = err.lines().find(|line| line.contains("formatted")).unwrap_or_default();
        format!("{} -> {code}\n{out}{err}", args[0]).replace(data, "DATA")
    };
    vec![step(&["format", "-t", &id]), step(&["format", "-t", &id])]
}

/// The tutorial's clients on the node's host, as Apache's own tools: they connect to `localhost`, and are sent to what is advertised.
fn clients(site: &TestSite, installation: &Installation, release: ClassPath) -> Vec<String> {
    let (host, bootstrap) = (&installation.host, &installation.bootstrap());
    let run = |tool: JavaTool| tool.of_version(release).on(host).run().unwrap();
    let nobody = MetadataRequest { topics: Some(Vec::new().into()), ..MetadataRequest::default() };
    let address = bootstrap.replace("localhost", "127.0.0.1");
    let metadata = host.run(|| wire::call(&address, 9, &nobody, SOON)).unwrap().unwrap();
    let topics = |line: &str| {
        let output = run(JavaTool::topics(site, bootstrap).args(line.split(' ')));
        format!("{line} -> {:?}\n{}", output.exit_code(), output.stdout)
    };
    let mut steps = vec![
        format!("sent to {}\n", metadata.brokers[0].host),
        topics(&format!("--create --topic {TOPIC}")),
        topics(&format!("--create --topic {TWIN}")),
        topics("--list"),
    ];
    // Which of the file's defaults show as the topic's configs. The id before them is drawn at random.
    let described = topics(&format!("--describe --topic {TOPIC}"));
    let (_, rest) = described.split_once("PartitionCount").unwrap_or_else(|| panic!("{described}"));
    steps.push(rest.lines().next().unwrap_or_default().to_owned());
    let sent = run(JavaTool::console_producer(site, bootstrap, TOPIC).input("hello\nworld\n"));
    steps.push(format!("produced -> {:?}\n{}", sent.exit_code(), sent.stdout));
    // The class moved in 3.8.
    let consumer = if release == ClassPath::Kafka3_7_1 { "kafka.tools" } else { "org.apache.kafka.tools.consumer" };
    let read = ["--bootstrap-server", bootstrap, "--topic", TOPIC, "--from-beginning", "--max-messages", "2"];
    let read = run(JavaTool::new(site, &format!("{consumer}.ConsoleConsumer")).args(read));
    steps.push(format!("consumed -> {:?}\n{}", read.exit_code(), read.stdout));
    let quorum = run(JavaTool::metadata_quorum(site, bootstrap).args(["describe", "--status"]));
    let leader = quorum.stdout.lines().find(|line| line.starts_with("LeaderId:")).unwrap_or_default().to_owned();
    let mut voters = quorum.stdout.lines().filter(|line| line.starts_with("CurrentVoters:"));
    let is_voter = voters.any(|line| line.contains("\"id\": 1,") || line.ends_with("[1]"));
    let fields: Vec<&str> = quorum.stdout.lines().filter_map(|line| line.split(':').next()).collect();
    let leader: String = leader.split_whitespace().collect();
    steps.push(format!("quorum -> {:?}\n{leader} voter {is_voter} {fields:?}", quorum.exit_code()));
    steps
}

/// The metadata shell on a copy of the log.
fn shell(site: &TestSite, data: &str) -> String {
    let copy = site.unique_directory("shell").unwrap().join("00000000000000000000.log");
    let log = format!("{data}/__cluster_metadata-0/00000000000000000000.log");
    std::fs::copy(&log, &copy).unwrap();
    let copy = copy.display().to_string();
    let shown = |path: &str| {
        // Apache's shell was seen to wait for its own loader for ever, and to answer before it had read to the end, on a copy that it read
        // at once when asked again.
        let output = eventually(SHELL_DEADLINE * 3, "the metadata shell", || {
            let shell = JavaTool::new(site, "org.apache.kafka.shell.MetadataShell");
            let shell = shell.args(["--snapshot", &copy, "ls", path]).deadline(SHELL_DEADLINE);
            let output = shell.run().map_err(|error| error.to_string())?;
            if output.stdout.trim().is_empty() { Err("nothing is listed".to_owned()) } else { Ok(output) }
        })
        .unwrap();
        let mut words: Vec<&str> = output.stdout.split_whitespace().collect();
        words.sort_unstable();
        format!("ls {path} -> {:?} {}", output.exit_code(), words.join(" "))
    };
    [shown("/image"), shown("/image/topics/byName")].join("\n")
}
