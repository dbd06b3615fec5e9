//! The drop-in distribution that `scripts/dist.sh` builds. Its scripts are called as an Apache Kafka operator would call them, without
//! Java. Then Kedge's tools and those of Apache Kafka 3.9.2 run against the same node, and must have the same output and exit codes.

use std::time::{Duration, Instant};

use kedge_real_parts::{JavaTool, TestSite, eventually, skipped};

pub(crate) mod installation;
mod load_tools;
mod logs;
mod package;

use installation::Installation;

const SOON: Duration = Duration::from_secs(30);

#[test]
fn the_distribution_runs_a_node_and_its_tools_print_what_apache_s_do() {
    let site = TestSite::new("dist").unwrap();
    let installation = Installation::build(&site);

    let nobody = installation.run("kafka-server-stop.sh", &[], "");
    assert_eq!((nobody.0, nobody.1.as_str()), (1, "No kafka server to stop\n"));
    let usage = installation.run("kafka-server-start.sh", &[], "");
    assert!(usage.0 == 1 && usage.1.starts_with("USAGE: "), "{usage:?}");

    let config = installation.combined_node(1);
    format(&installation, &config);
    let called = Instant::now();
    let started = installation.run(
        "kafka-server-start.sh",
        &["-daemon", "-name", "node", "-loggc", &config, "--override", "num.partitions=2"],
        "",
    );
    assert_eq!(started.0, 0, "{started:?}");
    assert!(called.elapsed() < Duration::from_secs(5), "-daemon returns at once, not after {:?}", called.elapsed());
    installation.wait_until_started("node.out");
    the_daemons_log_is_opened_anew(&installation, &config);

    let mut differences = Differences::default();
    topics(&site, &installation, &mut differences);
    configs(&site, &installation, &mut differences);
    metadata_version_moves(&site, &installation);
    records(&site, &installation, &mut differences);
    groups(&site, &installation, &mut differences);
    quorum(&site, &installation, &mut differences);
    queries(&site, &installation, &mut differences);
    load_tools::check(&site, &installation, &mut differences);
    assert!(differences.0.is_empty(), "{}", differences.0.concat());

    // The script stops only the node that its options select, and only a node of this distribution.
    assert_eq!(installation.run("kafka-server-stop.sh", &["--node-id=99"], "").0, 0);
    assert_eq!(installation.run("kafka-server-stop.sh", &["--process-role=controller"], "").0, 0);
    assert!(installation.is_running());
    let called = Instant::now();
    let stopped = installation.run("kafka-server-stop.sh", &["--node-id=1", "--process-role=broker"], "");
    assert_eq!(stopped.0, 0);
    assert!(called.elapsed() < Duration::from_secs(5), "it does not wait for the end, but took {:?}", called.elapsed());
    assert!(stopped.1.contains("node-id will take precedence"), "{stopped:?}");
    installation.wait_until_ended();
    assert!(installation.path("data/.kafka_cleanshutdown").is_file());
    dump_log(&site, &installation);
    assert_eq!(installation.run("kafka-server-stop.sh", &[], "").0, 1);
}

/// Whether minutes do not matter: `scripts/test.sh --long`.
fn is_long() -> bool {
    std::env::var_os("KEDGE_LONG").is_some()
}

/// Where Kedge's tool and Apache's differ.
#[derive(Default)]
struct Differences(Vec<String>);

impl Differences {
    fn note(&mut self, line: &str, ours: &(i32, String), apache: &(i32, String)) {
        if ours != apache {
            self.0.push(format!("\n{line}\n  Kedge:  {ours:?}\n  Apache: {apache:?}\n"));
        }
    }
}

/// What logrotate does. And what a node prints outside its log, such as a panic, is in the same file.
fn the_daemons_log_is_opened_anew(installation: &Installation, config: &str) {
    let log = installation.path("logs/node.out");
    let wait_for = |words: &str| {
        let is_there = || std::fs::read_to_string(&log).is_ok_and(|text| text.contains(words)).then_some(());
        eventually(SOON, words, is_there).unwrap();
    };
    std::fs::rename(&log, installation.path("logs/node.out.1")).unwrap();
    installation.signal("HUP");
    wait_for("SIGHUP received; reopened the log file");
    std::fs::rename(&log, installation.path("logs/node.out.2")).unwrap();
    assert_eq!(installation.run("kafka-server-start.sh", &["-daemon", "-name", "node", config, "--nonsense"], "").0, 0);
    wait_for("unexpected argument '--nonsense'");
}

/// Tut3's first steps.
fn format(installation: &Installation, config: &str) {
    let id = installation.run("kafka-storage.sh", &["random-uuid"], "").1.trim().to_owned();
    assert!(id.len() == 22 && !id.starts_with('-'), "{id}");
    let unformatted = installation.run("kafka-server-start.sh", &[config], "");
    assert_eq!(unformatted.0, 1, "{unformatted:?}");
    let first = installation.run("kafka-storage.sh", &["format", "-t", &id, "-c", config, "-r", "3.9"], "");
    assert!(first.0 == 0 && first.1.starts_with("Formatting "), "{first:?}");
    let again = installation.run("kafka-storage.sh", &["format", "-t", &id, "-c", config], "");
    assert!(again.0 == 1 && again.2.contains("is already formatted. Use --ignore-formatted"), "{again:?}");
}

fn topics(site: &TestSite, installation: &Installation, differences: &mut Differences) {
    let java =
        |line: &str| installation::outcome(JavaTool::topics(site, &installation.bootstrap()).args(line.split(' ')));
    let ours = |line: &str| installation.tool("kafka-topics.sh", line);
    // The third tutorial's topic name, which causes a warning.
    assert_eq!(
        ours("--create --topic my_topic_srebro.cn"),
        renamed(java("--create --topic your_topic_srebro.cn"), "your_", "my_")
    );
    // A name that collides in . and _, an existing topic, a missing topic, and invalid numbers.
    let always = [
        "--create --topic my_topic_srebro_cn",
        "--create --topic my_topic_srebro.cn",
        "--create --topic bad/name",
        "--create --topic wide --replication-factor 3",
        "--create --topic odd --config nonsense=1",
        "--create --topic byhand --replica-assignment 7",
        "--list",
        "--describe --topic my_topic_srebro.cn",
        "--describe --topic nothing",
        "--delete --topic nothing",
    ];
    // Each of these starts a JVM, so only the long run has them.
    let rest = [
        "--create --topic my_topic_srebro.cn --if-not-exists",
        "--create --topic none --partitions 0",
        "--create --topic odd --config retention.ms",
        "--create --topic byhand --replica-assignment 1,1:2",
        "--list --topic .*srebro.*",
        "--describe --topic nothing --if-exists",
        "--describe --under-replicated-partitions",
        "--describe --topic my_topic_srebro.cn --at-min-isr-partitions",
        "--describe --topics-with-overrides",
        "--alter --topic my_topic_srebro.cn --partitions 1",
        "--alter --topic nothing --partitions 5",
        "--delete --topic nothing --if-exists",
    ];
    for line in always.into_iter().chain(rest.into_iter().filter(|_| is_long())) {
        differences.note(line, &ours(line), &java(line));
    }
    assert_eq!(ours("--alter --topic my_topic_srebro.cn --partitions 3"), (0, String::new()));
    assert_eq!(ours("--delete --topic your_topic_srebro.cn"), (0, String::new()));
    assert_eq!(ours("--create --topic byhand --replica-assignment 1,1 --config retention.ms=7").0, 0);
    let line = "--describe --topic byhand";
    differences.note("--describe", &ours(line), &java(line));
    assert!(ours(line).1.contains("PartitionCount: 2\tReplicationFactor: 1\tConfigs: retention.ms=7"));
    assert_eq!(ours("--list").1, "byhand\nmy_topic_srebro.cn\n");
}

fn configs(site: &TestSite, installation: &Installation, differences: &mut Differences) {
    let java =
        |line: &str| installation::outcome(JavaTool::configs(site, &installation.bootstrap()).args(line.split(' ')));
    let ours = |line: &str| installation.tool("kafka-configs.sh", line);
    let always = [
        "--describe --topic byhand --all",
        "--alter --topic byhand --add-config retention.ms=9,cleanup.policy=[compact,delete]",
        "--describe --topic byhand",
        "--alter --topic byhand --delete-config segment.bytes",
        "--alter --entity-type topics --entity-name byhand --delete-config retention.ms --add-config max.message.bytes=1000",
        "--describe --entity-type brokers",
    ];
    let rest = [
        "--describe --entity-type topics --entity-name byhand",
        "--alter --topic byhand --add-config nonsense=1",
        "--describe --entity-type topics",
        "--describe --entity-type brokers --entity-default",
        "--describe --entity-type brokers --entity-name one",
        "--alter --entity-type brokers",
    ];
    for line in always.into_iter().chain(rest.into_iter().filter(|_| is_long())) {
        let (ours, java) = (ours(line), java(line));
        // Both tools delete the same config in turn, so the second finds nothing to delete.
        if !line.contains("--delete-config retention.ms") {
            differences.note(line, &ours, &java);
        }
    }
}

/// `kafka-features.sh` of Apache. A cluster that came from Kafka 3.7 stands at 19.
fn metadata_version_moves(site: &TestSite, installation: &Installation) {
    let features = |args: [&str; 3]| {
        let tool = JavaTool::new(site, "org.apache.kafka.tools.FeatureCommand");
        installation::outcome(tool.args(["--bootstrap-server", &installation.bootstrap()]).args(args))
    };
    let said = |text: &str| (0, text.to_owned());
    let down = features(["downgrade", "--feature", "metadata.version=19"]);
    assert_eq!(down, said("metadata.version was downgraded to 19.\n"));
    assert_eq!(features(["upgrade", "--metadata", "3.9"]), said("metadata.version was upgraded to 21.\n"));
}

fn records(site: &TestSite, installation: &Installation, differences: &mut Differences) {
    let bootstrap = installation.bootstrap();
    let keyed = ["--property", "parse.key=true", "--property", "key.separator=:"];
    let create = "--create --topic lines --partitions 1 --replication-factor 1";
    assert_eq!(installation.tool("kafka-topics.sh", create).0, 0);
    // The old name of the flag, as the second tutorial has it.
    let produce = ["--broker-list", &bootstrap, "--topic", "lines"];
    let sent =
        installation.run("kafka-console-producer.sh", &[&produce[..], &keyed[..]].concat(), "a:1\nb:2\n:no key text\n");
    assert_eq!((sent.0, sent.1.as_str(), sent.2.as_str()), (0, "", ""));
    JavaTool::console_producer(site, &bootstrap, "lines").input("from java\n").run().unwrap().success().unwrap();

    for line in [
        "--max-messages 2 --property print.key=true --property print.offset=true --property print.partition=true",
        "--max-messages 4 --partition 0",
        "--max-messages 2 --group readers",
    ] {
        let args: Vec<&str> = line.split(' ').collect();
        let java = JavaTool::console_consumer(site, &bootstrap, "lines").args(args.clone()).run().unwrap();
        // Each consumer needs its own group, or it would resume at the other's offsets.
        let group = args.iter().map(|word| if *word == "readers" { "our-readers" } else { word });
        let ours: Vec<&str> = ["--topic", "lines", "--from-beginning"].into_iter().chain(group).collect();
        let ours = installation.run(
            "kafka-console-consumer.sh",
            &[&["--bootstrap-server", &bootstrap], &ours[..]].concat(),
            "",
        );
        let told =
            |text: &str| text.lines().filter(|line| line.starts_with("Processed a total of")).collect::<String>();
        let java_outcome = (java.exit_code().unwrap_or(-1), java.stdout.clone() + &told(&java.stderr));
        differences.note(line, &(ours.0, ours.1.clone() + &told(&ours.2)), &java_outcome);
    }
    let idle = format!("--bootstrap-server {bootstrap} --topic lines --timeout-ms 500 --partition 0 --offset 3");
    let idle = installation.run("kafka-console-consumer.sh", &idle.split(' ').collect::<Vec<_>>(), "");
    assert_eq!((idle.0, idle.1.as_str()), (0, "from java\n"));
    assert!(idle.2.ends_with("Processed a total of 1 messages\n"), "{idle:?}");
}

fn groups(site: &TestSite, installation: &Installation, differences: &mut Differences) {
    let java = |line: &str| {
        installation::outcome(JavaTool::consumer_groups(site, &installation.bootstrap()).args(line.split(' ')))
    };
    let ours = |line: &str| installation.tool("kafka-consumer-groups.sh", line);
    for line in [
        "--describe --group our-readers",
        "--describe --group our-readers --state",
        "--describe --group nobody",
        "--list --type classic --state",
    ] {
        // Apache lists groups in the order of a hash table.
        let [ours, java] = [ours(line), java(line)].map(|(code, text)| {
            let mut lines: Vec<&str> = text.lines().collect();
            lines.sort_unstable();
            (code, lines.join("\n"))
        });
        differences.note(line, &ours, &java);
    }
    let listed = ours("--list").1;
    assert!(listed.lines().any(|group| group == "our-readers") && listed.lines().any(|group| group == "readers"));
    let described = ours("--describe --group our-readers").1;
    let row: Vec<&str> = described.lines().last().unwrap_or_default().split_whitespace().collect();
    assert_eq!(row, ["our-readers", "lines", "0", "2", "4", "2", "-", "-", "-"], "{described}");

    let line =
        "--reset-offsets --group our-readers --topic lines --to-datetime 2001-01-01T00:00:00.000 --dry-run --export";
    differences.note(line, &ours(line), &java(line));
    let reset = "--reset-offsets --group our-readers --topic lines --shift-by -1 --execute";
    assert_eq!(ours(reset).0, 0);
    let described = java("--describe --group our-readers").1;
    assert!(described.contains(" 1 "), "{described}");
    assert_eq!(ours("--delete --group readers"), (0, java("--delete --group our-readers").1.replace("our-", "")));

    // Deleting a group's last offset deletes the group, so it is created for each tool. Apache Kafka's prints the table on one line.
    let reset = "--reset-offsets --group left --topic lines --to-earliest --execute";
    let forget = "--delete-offsets --group left --topic lines";
    let [ours_told, java_told] = [&ours as &dyn Fn(&str) -> (i32, String), &java].map(|tool| {
        assert_eq!(ours(reset).0, 0);
        let (code, text) = tool(forget);
        (code, text.replace('\n', ""))
    });
    differences.note("--delete-offsets", &ours_told, &java_told);
    let listed = ours("--list").1;
    assert!(!listed.lines().any(|group| group == "left"), "{listed}{ours_told:?}{java_told:?}");
}

fn quorum(site: &TestSite, installation: &Installation, differences: &mut Differences) {
    let args = "describe --status";
    let ours = installation.tool("kafka-metadata-quorum.sh", args);
    let java = installation::outcome(JavaTool::metadata_quorum(site, &installation.bootstrap()).args(args.split(' ')));
    // The metadata log grows between the two calls.
    let still = |outcome: (i32, String)| {
        let lines = outcome.1.lines().filter(|line| !line.starts_with("HighWatermark:"));
        (outcome.0, lines.map(|line| format!("{line}\n")).collect::<String>())
    };
    differences.note("describe --status", &still(ours), &still(java));
}

/// The small tools that probes and scripts call.
fn queries(site: &TestSite, installation: &Installation, differences: &mut Differences) {
    let bootstrap = installation.bootstrap();
    let get_offsets = ("kafka-get-offsets.sh", "org.apache.kafka.tools.GetOffsetShell");
    let log_dirs = ("kafka-log-dirs.sh", "org.apache.kafka.tools.LogDirsCommand");
    let election = ("kafka-leader-election.sh", "org.apache.kafka.tools.LeaderElectionCommand");
    let always = [
        (get_offsets, "--topic-partitions lines:0,my_.*:1- --time earliest"),
        (log_dirs, "--describe --topic-list lines"),
        (("kafka-broker-api-versions.sh", "kafka.admin.BrokerApiVersionsCommand"), ""),
        (election, "--election-type preferred --topic lines --partition 0"),
    ];
    let rest = [
        (get_offsets, "--topic nothing"),
        (get_offsets, "--time max-timestamp --exclude-internal-topics"),
        (log_dirs, "--describe --broker-list 7"),
        (election, "--election-type UNCLEAN --all-topic-partitions"),
        (election, "--election-type preferred --topic nothing --partition 3"),
    ];
    for ((script, class), line) in always.into_iter().chain(rest.into_iter().filter(|_| is_long())) {
        let args: Vec<&str> = ["--bootstrap-server", &bootstrap].into_iter().chain(line.split_whitespace()).collect();
        let (code, ours, _) = installation.run(script, &args, "");
        let mut java = installation::outcome(JavaTool::new(site, class).args(args));
        java.1 = java.1.split_inclusive('\n').map(with_versions_of_kafka_4).collect();
        differences.note(&format!("{script} {line}"), &(code, ours), &java);
    }
    let cluster = installation.run("kafka-cluster.sh", &["cluster-id", "--bootstrap-server", &bootstrap], "");
    assert!(cluster.0 == 0 && cluster.1.starts_with("Cluster ID: "), "{cluster:?}");
    // As scripts have called it since 0.8.
    let by_class = ["kafka.tools.GetOffsetShell", "--broker-list", &bootstrap, "--topic", "lines", "--time", "-1"];
    let by_class = installation.run("kafka-run-class.sh", &by_class, "");
    assert_eq!((by_class.0, by_class.1.as_str()), (0, "lines:0:4\n"), "{by_class:?}");
}

/// Every file of a partition that was closed cleanly.
fn dump_log(site: &TestSite, installation: &Installation) {
    let files = std::fs::read_dir(installation.path("data/lines-0")).unwrap().map(|file| file.unwrap().path());
    let is_dumped = |file: &std::path::PathBuf| {
        let known = ["log", "index", "timeindex", "snapshot"];
        file.extension().is_some_and(|extension| known.iter().any(|known| extension == *known))
    };
    let mut files: Vec<String> = files.filter(is_dumped).map(|file| file.display().to_string()).collect();
    files.sort();
    assert!(files.len() >= 4, "{files:?}");
    let files = files.join(",");
    for line in [
        "--print-data-log",
        "--index-sanity-check --max-bytes 100 --value-decoder-class kafka.serializer.StringDecoder",
    ] {
        let args: Vec<&str> = line.split(' ').chain(["--files", &files]).collect();
        let (code, ours, _) = installation.run("kafka-dump-log.sh", &args, "");
        assert!(ours.contains("payload: 1\n"), "{ours}");
        let java = JavaTool::dump_log(site).args(args).run().unwrap();
        assert_eq!((Some(code), ours), (java.exit_code(), java.stdout));
    }
    let (code, version, _) = installation.run("kafka-dump-log.sh", &["--version"], "");
    assert!(code == 0 && version.starts_with("3.9.2 (Kedge "), "{version}");
}

fn renamed(outcome: (i32, String), from: &str, to: &str) -> (i32, String) {
    (outcome.0, outcome.1.replace(from, to))
}

#[test]
fn both_units_are_good_and_systemd_hears_when_the_node_serves() {
    let site = TestSite::new("units").unwrap();
    let installation = Installation::build(&site);
    match installation.verify_units() {
        Some(verdict) => assert_eq!(verdict, ""),
        None => skipped("the check of both units", "there is no systemd-analyze here"),
    }
    let config = installation.combined_node(1);
    format(&installation, &config);
    let heard = installation.run_as_systemd_would(&config, SOON);
    assert_eq!(heard, ["READY=1", "STOPPING=1"]);
}

/// Kedge's tools can use every request version of its broker. Those of Kafka 3.9 do not know the later ones.
fn with_versions_of_kafka_4(line: &str) -> String {
    match line.split_once(" [usable: ") {
        Some((offered, rest)) => {
            let highest = offered.rsplit(' ').next().unwrap();
            format!("{offered} [usable: {highest}{}", rest.trim_start_matches(char::is_numeric))
        }
        None => line.replace("UNKNOWN(94): 0", "UnregisterController(94): 0 [usable: 0]"),
    }
}
