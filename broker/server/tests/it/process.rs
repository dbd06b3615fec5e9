//! The process as its environment sees it: signals, log file, exit codes.

mod backups;
mod cluster;
mod console_tools;
mod directory_ids;
mod formatted_again;
mod listeners;
mod recovery;
mod restored_controller;
mod scrub;
mod threads;

use std::{
    collections::BTreeSet,
    fmt::Display,
    fs,
    io::{Read, Write},
    net::{Ipv4Addr, TcpListener, TcpStream},
    path::Path,
    process::{Child, Command, Output, Stdio},
    time::{Duration, Instant},
};

use kedge_net::{client::NodeConnection, connector};
use kedge_protocol::messages::{
    MetadataRequest, OffsetCommitRequest,
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
};
use kedge_real_parts::PortBlock;
use rustix::process::{Pid, Resource, Rlimit, Signal, WaitOptions, kill_process, prlimit, waitpid};

const TIMEOUT: Duration = Duration::from_secs(60);

/// A port that belongs to this test until it ends. The kernel could give a port of its own choice to another test's connection.
fn free_port() -> u16 {
    thread_local!(static PORTS: PortBlock = PortBlock::take().unwrap());
    PORTS.with(PortBlock::next_port)
}

/// Moves a combined node away from the ports of its file. Returns where clients reach it.
fn on_free_ports(command: &mut Command) -> String {
    let (client, controller) = (free_port(), free_port());
    let entries = [
        format!("listeners=PLAINTEXT://127.0.0.1:{client},CONTROLLER://127.0.0.1:{controller}"),
        format!("controller.quorum.voters=1@127.0.0.1:{controller}"),
        "kedge.admin.listen=".to_owned(),
    ];
    for entry in entries {
        command.arg("--override").arg(entry);
    }
    format!("127.0.0.1:{client}")
}

/// `kedge server` as one combined node in `dir`, its log in `dir/logs/server.log`; and where it listens.
fn reachable_node(dir: &Path) -> (Command, String) {
    let (mut command, address) = silent_node(dir);
    command.arg("--log-file").arg(dir.join("logs/server.log"));
    (command, address)
}

/// The same with its log on standard output.
fn silent_node(dir: &Path) -> (Command, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_kedge"));
    command.arg("server");
    let address = on_free_ports(&mut command);
    command.arg("--override").arg(format!("log.dirs={}", dir.join("data").display()));
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    (command, address)
}

/// The same command after a line of shell, which may set limits and signals.
fn after_shell(line: &str, command: &Command) -> Running {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("{line}; exec \"$0\" \"$@\"")]).arg(command.get_program()).args(command.get_args());
    Running(shell.stdin(Stdio::null()).stdout(Stdio::null()).spawn().unwrap())
}

/// A child that does not outlive its test.
struct Running(Child);

impl Running {
    /// Starts a node, and waits until its log says that it serves.
    fn start(command: &mut Command, log: &Path) -> Running {
        let node = Running(command.spawn().unwrap());
        wait_for_line(log, "Kafka Server started");
        node
    }

    /// Stops a node with SIGTERM, which must succeed.
    fn stop(self) {
        self.signal(Signal::TERM);
        assert_eq!(self.exit_code(), Some(0));
    }

    fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.0), signal).unwrap();
    }

    /// Returns when every thread has stopped. On a busy machine, they can run for a while after the signal is sent.
    fn pause(&self) {
        self.signal(Signal::STOP);
        let (_, status) = waitpid(Some(Pid::from_child(&self.0)), WaitOptions::UNTRACED).unwrap().unwrap();
        assert!(status.stopped(), "{status:?}");
    }

    fn exit_code(mut self) -> Option<i32> {
        poll(|| self.0.try_wait().unwrap()).expect("the node does not end").code()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Repeats `attempt` until it gives a value, for at most [`TIMEOUT`].
fn poll<T>(mut attempt: impl FnMut() -> Option<T>) -> Option<T> {
    let until = Instant::now() + TIMEOUT;
    loop {
        match attempt() {
            None if Instant::now() < until => std::thread::sleep(Duration::from_millis(20)),
            outcome => return outcome,
        }
    }
}

/// Waits until what `read` returns contains `expected`.
fn wait_for_text(source: impl Display, expected: &str, read: impl Fn() -> String) {
    let found = poll(|| read().contains(expected).then_some(()));
    assert!(found.is_some(), "{expected:?} does not come in {source}:\n{}", read());
}

fn wait_for_line(log: &Path, line: &str) {
    wait_for_text(log.display(), line, || fs::read_to_string(log).unwrap_or_default());
}

#[test]
fn sighup_opens_the_log_anew_and_sigterm_stops() {
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("logs/server.log");
    let node = Running::start(&mut reachable_node(dir.path()).0, &log);
    fs::rename(&log, log.with_extension("1")).unwrap();
    node.signal(Signal::HUP);
    wait_for_line(&log, "SIGHUP received; reopened the log file");
    node.stop();
    let text = fs::read_to_string(&log).unwrap();
    assert!(
        text.contains("Terminating process due to signal SIGTERM") && text.contains("shut down completed"),
        "{text}"
    );
    assert!(dir.path().join("data/.kafka_cleanshutdown").exists());
}

/// As under `nohup`, and as a shell without job control starts what stands before `&`.
#[test]
fn an_inherited_ignored_stays_ignored() {
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("logs/server.log");
    let node = after_shell("trap '' HUP INT", &reachable_node(dir.path()).0);
    wait_for_line(&log, "Kafka Server started");
    node.signal(Signal::HUP);
    node.signal(Signal::INT);
    node.stop();
    let text = fs::read_to_string(&log).unwrap();
    assert!(!text.contains("SIGHUP") && !text.contains("SIGINT"), "{text}");
    assert!(text.contains("Terminating process due to signal SIGTERM"), "{text}");
}

/// The body of an answer of the admin port.
fn get(port: u16, path: &str) -> String {
    let mut socket = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).unwrap();
    write!(socket, "GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").unwrap();
    let mut answer = String::new();
    socket.read_to_string(&mut answer).unwrap();
    answer.split_once("\r\n\r\n").unwrap().1.to_owned()
}

/// A combined node that has had work serves every metric that `docs/metrics.md` lists, and no other. The exceptions need a
/// migration, ZooKeeper, TLS, a quota or an old client.
fn served_as_documented(metrics: &str) {
    const NOT_HERE: [&str; 19] = [
        "kafka_controller_kafkacontroller_zkwritebehindlag",
        "kafka_network_requestmetrics_deprecatedrequests_total",
        "kafka_server_fetch_byte_rate",
        "kafka_server_fetch_throttle_time",
        "kafka_server_produce_byte_rate",
        "kafka_server_produce_throttle_time",
        "kafka_server_request_request_time",
        "kafka_server_request_throttle_time",
        "kafka_server_sessionexpirelistener_zookeeperauthfailures_total",
        "kafka_server_sessionexpirelistener_zookeeperdisconnects_total",
        "kafka_server_sessionexpirelistener_zookeeperexpires_total",
        "kafka_server_sessionexpirelistener_zookeepersyncconnects_total",
        "kafka_server_zookeeperclientmetrics_zookeeperrequestlatencyms",
        "kedge_migration_copy_frozen_seconds",
        "kedge_migration_last_verify_different",
        "kedge_migration_last_verify_timestamp_seconds",
        "kedge_migration_mirror_lag",
        "kedge_migration_rollback_possible",
        "kedge_tls_certificate_expiry_days",
    ];
    let page = fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/metrics.md")).unwrap();
    let (_, tables) = page.split_once("<!-- Below").unwrap();
    let listed = tables.lines().filter_map(|line| line.strip_prefix("| `")?.split_once('`'));
    let is_expected = |name: &&str| !NOT_HERE.contains(name) && !name.starts_with("kedge_canary_");
    let mut expected = BTreeSet::new();
    for (name, description) in listed.filter(|(name, _)| is_expected(name)) {
        expected.insert(name.to_owned());
        if description.contains("(histogram)") {
            expected.extend(["count", "max", "sum"].map(|suffix| format!("{name}_{suffix}")));
        }
    }
    let served = metrics.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').next());
    assert_eq!(served.map(str::to_owned).collect::<BTreeSet<_>>(), expected);
}

/// A controller without its log can win no election, and its probes would still say that it is well.
#[test]
fn a_controller_whose_log_fails_ends() {
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("server.log");
    let admin = free_port();
    let mut node = silent_node(dir.path()).0;
    node.arg("--override").arg(format!("kedge.admin.listen=127.0.0.1:{admin}"));
    // The limit below is one on files, so the log goes out by a pipe; and it must be an error, not a signal.
    let to_file = Command::new("cat").stdin(Stdio::piped()).stdout(fs::File::create(&log).unwrap()).spawn().unwrap();
    let mut to_file = Running(to_file);
    let mut shell = Command::new("sh");
    shell.args(["-c", "trap '' XFSZ; exec \"$0\" \"$@\""]).arg(node.get_program()).args(node.get_args());
    let node = Running(shell.stdin(Stdio::null()).stdout(to_file.0.stdin.take().unwrap()).spawn().unwrap());
    drop(shell);
    wait_for_line(&log, "Kafka Server started");
    let metrics = get(admin, "/metrics");
    assert!(metrics.contains("kafka_controller_kafkacontroller_activecontrollercount 1\n"), "{metrics}");
    let no_bytes = Rlimit { current: Some(0), maximum: Some(0) };
    prlimit(Some(Pid::from_child(&node.0)), Resource::Fsize, no_bytes).unwrap();
    assert_eq!(node.exit_code(), Some(1));
    assert_eq!(to_file.exit_code(), Some(0));
    let text = fs::read_to_string(&log).unwrap();
    assert!(text.contains("Encountered fatal fault: the metadata log has failed: "), "{text}");
}

fn kedge(arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_kedge")).args(arguments).stdin(Stdio::null()).output().unwrap()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).unwrap()
}

/// The tutorial's order: start before format fails, format works once, at the level of its release.
#[test]
fn an_unformatted_node_does_not_start() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("kraft-combined-logs");
    let file = dir.path().join("server.properties");
    let properties = include_str!("../../../../compat-tests/tutorials/tut3-server.properties");
    let lines = properties.lines().filter(|line| !line.starts_with("log.dirs="));
    let edited = lines.chain([format!("log.dirs={}", data.display()).as_str()]).collect::<Vec<_>>().join("\n");
    fs::write(&file, edited).unwrap();
    let file = file.to_str().unwrap();

    let started = kedge(&["server", file]);
    assert_eq!(started.status.code(), Some(1));
    let log = text(&started.stdout);
    assert!(
        log.contains("Exiting Kafka due to fatal exception during startup. No readable meta.properties files found."),
        "{log}"
    );

    let cluster_id = text(&kedge(&["storage", "random-uuid"]).stdout).trim().to_owned();
    assert_eq!(cluster_id.len(), 22, "{cluster_id}");
    let format = ["storage", "format", "--release-version", "3.7-IV4", "-t", &cluster_id, "-c", file];
    let formatted = kedge(&format);
    assert_eq!(formatted.status.code(), Some(0), "{}", text(&formatted.stderr));
    assert_eq!(text(&formatted.stdout), format!("Formatting {} with metadata.version 3.7-IV4.\n", data.display()));
    let again = kedge(&format);
    assert_eq!((again.status.code(), again.stdout.as_slice()), (Some(1), &b""[..]));
    assert_eq!(
        text(&again.stderr),
        format!(
            "Log directory {} is already formatted. Use --ignore-formatted to ignore this directory and format the others.\n",
            data.display()
        )
    );

    // It starts with the level it was formatted with, and keeps it.
    let mut command = Command::new(env!("CARGO_BIN_EXE_kedge"));
    let log = dir.path().join("server.log");
    command.args(["server", file, "--log-file"]).arg(&log);
    on_free_ports(&mut command);
    let node = Running::start(command.stdin(Stdio::null()).stdout(Stdio::null()), &log);
    node.stop();
    let segment = data.join("__cluster_metadata-0/00000000000000000000.log");
    let dumped = kedge(&["dump-log", "--cluster-metadata-decoder", "--files", segment.to_str().unwrap()]);
    let dumped = text(&dumped.stdout);
    assert!(dumped.contains(r#""name":"metadata.version","featureLevel":19"#), "{dumped}");
}

#[test]
fn check_config_says_by_its_exit_code_whether_a_node_starts() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("server.properties");
    fs::write(&file, include_str!("../../../../compat-tests/tutorials/tut1-master.properties")).unwrap();
    let checked = kedge(&["server", "--check-config", file.to_str().unwrap()]);
    assert_eq!((checked.status.code(), text(&checked.stderr).as_str()), (Some(0), ""));
    assert!(text(&checked.stdout).contains("translated to listeners=PLAINTEXT://:9091\n"));
    let full = kedge(&["server", "--check-config=full", file.to_str().unwrap()]);
    assert!(text(&full.stdout).contains("\nauto.create.topics.enable=true\n"));
    let refused =
        kedge(&["server", file.to_str().unwrap(), "--check-config", "--override", "authorizer.class.name=a.b.C"]);
    assert_eq!(refused.status.code(), Some(1));
    assert!(text(&refused.stderr).starts_with("authorizer.class.name: "), "{}", text(&refused.stderr));
    assert!(text(&refused.stdout).contains("refused: "), "{}", text(&refused.stdout));
    assert_eq!(kedge(&["server", "--check-config", "/no/such/file"]).status.code(), Some(1));
}

fn create_topic(address: &str, name: &str, partitions: usize) {
    let partitions = partitions.to_string();
    let created =
        kedge(&["topics", "--bootstrap-server", address, "--create", "--topic", name, "--partitions", &partitions]);
    assert_eq!(created.status.code(), Some(0), "{}{}", text(&created.stdout), text(&created.stderr));
}

/// Sends `count` records, one request each; whether all were acknowledged.
fn produce(address: &str, topic: &str, count: usize, timeout_ms: u32) -> bool {
    let mut producer = Command::new(env!("CARGO_BIN_EXE_kedge"));
    producer.args(["produce", "--sync", "--bootstrap-server", address, "--topic", topic]);
    producer.args(["--producer-property", &format!("delivery.timeout.ms={timeout_ms}")]);
    producer.args(["--producer-property", "request.timeout.ms=1000", "--property", "parse.key=true"]);
    let mut producer = producer.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let lines: String = (0..count).map(|number| format!("k{number}\tv\n")).collect();
    // It may have given up before it has read everything.
    let _ = producer.stdin.take().unwrap().write_all(lines.as_bytes());
    producer.wait().unwrap().success()
}

#[test]
fn a_zookeeper_broker_does_not_join_a_quorum_that_has_not_migrated_it() {
    let dir = tempfile::tempdir().unwrap();
    let (mut command, address) = reachable_node(dir.path());
    let mut arguments = command.get_args().map(|argument| argument.to_str().unwrap().to_owned());
    let voters = arguments.find(|argument| argument.starts_with("controller.quorum.voters=")).unwrap();
    drop(arguments);
    let _quorum = Running::start(&mut command, &dir.path().join("logs/server.log"));
    // Without any topic the broker would leave its logs alone.
    create_topic(&address, "other", 1);
    let identity = fs::read_to_string(dir.path().join("data/meta.properties")).unwrap();
    let cluster_id = identity.lines().find(|line| line.starts_with("cluster.id=")).unwrap();

    let data = dir.path().join("zookeeper-broker");
    fs::create_dir_all(data.join("orders-0")).unwrap();
    fs::write(data.join("meta.properties"), format!("version=0\nbroker.id=2\n{cluster_id}\n")).unwrap();
    let file = dir.path().join("broker.properties");
    let properties = format!(
        "process.roles=broker\nnode.id=2\n{voters}\ncontroller.listener.names=CONTROLLER\nlisteners=PLAINTEXT://127.0.0.1:{}\n\
         log.dirs={}\nkedge.admin.listen=\n",
        free_port(),
        data.display()
    );
    fs::write(&file, properties).unwrap();
    let start = |log_dir: &Path, log_name: &str| {
        let log = dir.path().join("logs").join(log_name);
        let mut broker = Command::new(env!("CARGO_BIN_EXE_kedge"));
        broker.arg("server").arg(&file).arg("--override").arg(format!("log.dirs={}", log_dir.display()));
        broker.arg("--log-file").arg(&log).stdout(Stdio::null()).stderr(Stdio::null());
        (Running(broker.spawn().unwrap()), log)
    };
    let assert_refused = |log_name| {
        let (broker, log) = start(&data, log_name);
        assert_eq!(broker.exit_code(), Some(1));
        wait_for_line(&log, "has not migrated that cluster");
        assert!(data.join("orders-0").is_dir());
    };
    assert_refused("unknown-id.log");

    // The quorum now gets to know the broker id, with another directory.
    let empty = dir.path().join("new-broker");
    fs::create_dir_all(&empty).unwrap();
    fs::write(empty.join("meta.properties"), format!("version=1\nnode.id=2\n{cluster_id}\n")).unwrap();
    let (new_broker, log) = start(&empty, "new-broker.log");
    wait_for_line(&log, "Kafka Server started");
    drop(new_broker);
    assert_refused("known-id.log");
}

/// Hundreds of partitions have three files each, and connections come on top.
#[test]
fn a_node_lives_within_its_limit_of_open_files() {
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("logs/server.log");
    let (command, address) = reachable_node(dir.path());
    let node = after_shell("ulimit -Sn 100; ulimit -Hn 256", &command);
    wait_for_line(&log, "the open file limit (ulimit -n) is 256:");
    wait_for_line(&log, "Kafka Server started");
    create_topic(&address, "many", 400);
    let crowd: Vec<TcpStream> = (0..100).map(|_| TcpStream::connect(&address).unwrap()).collect();
    assert!(produce(&address, "many", 600, 60_000));
    drop(crowd);
    node.stop();
    let text = fs::read_to_string(&log).unwrap();
    assert!(!text.contains("Too many open files") && !text.contains(" ERROR "), "{text}");
    assert!(dir.path().join("data/.kafka_cleanshutdown").exists());
}

/// Apache Kafka goes on with the directories that work, and halts when there is none.
#[test]
fn a_node_goes_on_without_one_disk_and_ends_without_any() {
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("logs/server.log");
    let start = || {
        let (mut command, address) = reachable_node(dir.path());
        let dirs = ["data", "other"].map(|name| dir.path().join(name).display().to_string()).join(",");
        command.args(["--override", &format!("log.dirs={dirs}")]);
        (Running::start(&mut command, &log), address)
    };
    let (node, address) = start();
    create_topic(&address, "orders", 1);
    node.stop();
    fs::remove_file(&log).unwrap();
    assert!(dir.path().join("data/orders-0").exists(), "the first of two empty directories is taken");

    // A plain file cannot be read as a directory, not even by root.
    fs::remove_dir_all(dir.path().join("other")).unwrap();
    fs::write(dir.path().join("other"), "").unwrap();
    let (node, address) = start();
    assert!(produce(&address, "orders", 1, 60_000));
    // The next checkpoint of high watermarks, within 5 s, finds no place.
    poll(|| fs::create_dir(dir.path().join("data/replication-offset-checkpoint.tmp")).ok())
        .expect("a checkpoint that is being written ends");
    assert_eq!(node.exit_code(), Some(1));
    let text = fs::read_to_string(&log).unwrap();
    assert!(text.contains("Shutdown broker because all log dirs have failed"), "{text}");
}

/// Bytes of the records of a partition on disk.
fn log_bytes(partition: &Path) -> u64 {
    let entries = fs::read_dir(partition).unwrap().map(|entry| entry.unwrap());
    // The cleaner may take one away meanwhile.
    let logs = entries.filter(|entry| entry.path().extension().is_some_and(|extension| extension == "log"));
    logs.filter_map(|entry| Some(entry.metadata().ok()?.len())).sum()
}

#[tokio::test]
async fn the_offsets_topic_stays_small_and_keeps_every_offset() {
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("logs/server.log");
    let admin = free_port();
    let start = || {
        let (mut command, address) = reachable_node(dir.path());
        let admin = format!("kedge.admin.listen=127.0.0.1:{admin}");
        for entry in [
            "offsets.topic.num.partitions=1",
            "offsets.topic.replication.factor=1",
            "offsets.topic.segment.bytes=5000",
            "log.cleaner.backoff.ms=50",
            &admin,
        ] {
            command.args(["--override", entry]);
        }
        (Running::start(&mut command, &log), address)
    };
    let (node, address) = start();
    create_topic(&address, "orders", 1);
    // The first group makes the topic.
    let groups = |arguments: &[&str]| kedge(&[&["groups", "--bootstrap-server", &address], arguments].concat());
    let reset = groups(&["--group", "idle", "--reset-offsets", "--to-earliest", "--topic", "orders", "--execute"]);
    assert_eq!(reset.status.code(), Some(0), "{}", text(&reset.stderr));

    let mut connection = NodeConnection::connect(&connector::plain(), &address, "test", TIMEOUT).await.unwrap();
    for committed_offset in 0..=700 {
        let partition = OffsetCommitRequestPartition { committed_offset, ..Default::default() };
        let topic =
            OffsetCommitRequestTopic { name: "orders".to_owned(), partitions: vec![partition], ..Default::default() };
        let commit = OffsetCommitRequest {
            group_id: "busy".to_owned(),
            topics: [topic].into_iter().collect(),
            ..Default::default()
        };
        let answer = connection.call(5, &commit, TIMEOUT).await.unwrap();
        assert_eq!(answer.topics[0].partitions[0].error_code, 0);
    }
    let partition = dir.path().join("data/__consumer_offsets-0");
    let shrunk = poll(|| (log_bytes(&partition) <= 12_000).then_some(()));
    assert!(shrunk.is_some(), "{} bytes are left of some 80,000", log_bytes(&partition));
    let metrics = get(admin, "/metrics");
    served_as_documented(&metrics);
    node.stop();
    let said = fs::read_to_string(&log).unwrap();
    assert!(said.contains("[LogCleaner] cleaned a log") && !said.contains(" ERROR "), "{said}");
    fs::remove_file(&log).unwrap();

    let (_node, address) = start();
    for (group, offset) in [("idle", "0"), ("busy", "700")] {
        let described = kedge(&["groups", "--bootstrap-server", &address, "--describe", "--group", group]);
        let table = text(&described.stdout);
        let row = table.lines().find(|line| line.starts_with(group)).unwrap_or_default();
        assert_eq!(row.split_whitespace().nth(3), Some(offset), "{table}{}", text(&described.stderr));
    }
}

/// librdkafka forgets a broker that a Metadata response omits. If that was the only one, its consumers lose their coordinator.
#[tokio::test]
async fn the_first_metadata_response_of_a_starting_broker_lists_that_broker() {
    let dir = tempfile::tempdir().unwrap();
    let (mut command, address) = reachable_node(dir.path());
    for _ in ["first start", "after a kill"] {
        let _node = Running(command.spawn().unwrap());
        let until = Instant::now() + TIMEOUT;
        let mut connection = loop {
            match NodeConnection::connect(&connector::plain(), &address, "test", TIMEOUT).await {
                Ok(connection) => break connection,
                Err(error) => assert!(Instant::now() < until, "{error}"),
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
        };
        let response = connection.call(9, &MetadataRequest::default(), TIMEOUT).await.unwrap();
        assert_eq!(response.brokers.iter().map(|broker| broker.node_id).collect::<Vec<_>>(), [1]);
    }
}

#[test]
fn a_daemon_keeps_the_log_of_a_running_or_an_earlier_node() {
    struct Daemons<'a>(&'a Path);
    impl Drop for Daemons<'_> {
        fn drop(&mut self) {
            let _ =
                Command::new(env!("CARGO_BIN_EXE_kedge")).arg("stop-node").arg(self.0).env("SIGNAL", "KILL").output();
        }
    }
    let dir = tempfile::tempdir().unwrap();
    let _daemons = Daemons(dir.path());
    let start = |args: &[&std::ffi::OsStr]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_kedge"));
        command.arg("start-node").arg(dir.path()).arg("-daemon").args(args).env_remove("LOG_DIR");
        assert!(command.status().unwrap().success());
    };
    let log = dir.path().join("logs/kafkaServer.out");
    fs::create_dir(dir.path().join("logs")).unwrap();
    fs::write(&log, "an earlier node\n").unwrap();
    start(&silent_node(dir.path()).0.get_args().skip(1).collect::<Vec<_>>());
    wait_for_line(&log, "Kafka Server started");
    assert_eq!(fs::read_to_string(log.with_extension("out.previous")).unwrap(), "an earlier node\n");
    start(&["--nonsense".as_ref()]);
    wait_for_line(&log, "unexpected argument");
    assert!(fs::read_to_string(&log).unwrap().contains("Kafka Server started"));
}

#[test]
fn an_interrupted_order_says_that_it_may_continue_and_dies_from_the_signal() {
    use std::os::unix::process::ExitStatusExt as _;
    for (family, verb) in [("migrate", "finalize"), ("handover", "start")] {
        let controller = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        controller.set_nonblocking(true).unwrap();
        let address = controller.local_addr().unwrap().to_string();
        let mut command = Command::new(env!("CARGO_BIN_EXE_kedge"));
        command.args([family, verb, "--execute", "--cluster", "c", "--bootstrap-controller", &address]);
        let mut tool = Running(command.stderr(Stdio::piped()).spawn().unwrap());
        let _unanswered = loop {
            if let Ok(connection) = controller.accept() {
                break connection;
            }
            assert!(tool.0.try_wait().unwrap().is_none(), "it has ended without connecting");
            std::thread::sleep(Duration::from_millis(20));
        };
        tool.signal(Signal::INT);
        let mut text = String::new();
        tool.0.stderr.take().unwrap().read_to_string(&mut text).unwrap();
        assert!(text.contains("may continue") && text.contains(&format!("kedge {family} status")), "{text}");
        assert_eq!(tool.0.wait().unwrap().signal(), Some(Signal::INT.as_raw()));
    }
}

/// Waits until a controller has applied a record with this text.
fn wait_for_metadata(log_dir: &Path, expected: &str) {
    let segment = log_dir.join("__cluster_metadata-0/00000000000000000000.log");
    wait_for_text(segment.display(), expected, || String::from_utf8_lossy(&fs::read(&segment).unwrap()).into_owned());
}

fn copy_dir(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-a").arg(from).arg(to).status().unwrap().success());
}
