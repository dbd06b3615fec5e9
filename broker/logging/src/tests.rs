//! Levels and routing, from the log statement to the file.

use std::{fs, path::Path};

use kedge_clock::ManualClock;
use tracing::{debug, info, level_filters::LevelFilter, trace, warn};

use super::{names::REQUESTS, *};

const NOW_MS: i64 = 1_795_219_200_007;

fn settings(main: &Path, filter: &str) -> LogSettings {
    let file = Some(main.to_owned());
    LogSettings { format: LogFormat::Text, filter: filter.to_owned(), audit_level: LogLevel::Off, file, files: None }
}

fn run(settings: &LogSettings, events: impl FnOnce(&Loggers)) {
    let loggers = Loggers::new(filter::parse(&settings.filter).unwrap());
    let output = Arc::new(Output::open(settings, Arc::new(ManualClock::new(NOW_MS))).unwrap());
    tracing::subscriber::with_default(subscriber(loggers.clone(), output.clone()), || events(&loggers));
    output.flush();
}

/// The main log after some events.
pub(super) fn logged(format: LogFormat, filter: &str, events: impl FnOnce(&Loggers)) -> String {
    let main = tempfile::NamedTempFile::new().unwrap();
    run(&LogSettings { format, ..settings(main.path(), filter) }, events);
    fs::read_to_string(main).unwrap()
}

/// The last word of each message that passes the filter.
pub(super) fn passing(filter: &str, events: impl FnOnce(&Loggers)) -> Vec<String> {
    messages(&logged(LogFormat::Text, filter, events))
}

fn messages(log: &str) -> Vec<String> {
    log.lines().map(|line| line.rsplit(' ').nth(1).unwrap().to_owned()).collect()
}

#[test]
fn a_change_reaches_a_statement_that_has_run_before() {
    let passed = passing("info", |loggers| {
        for (step, level) in [("before", None), ("set", Some(LogLevel::Debug)), ("deleted", None)] {
            loggers.change(|levels| levels.set("kafka.controller", level));
            debug!(target: "kedge_controller_shell::runtime", "{step}");
        }
    });
    assert_eq!(passed, ["set"]);
}

#[test]
fn tracing_can_skip_a_disabled_level_without_asking() {
    let main = tempfile::NamedTempFile::new().unwrap();
    let output = Output::open(&settings(main.path(), ""), Arc::new(ManualClock::new(NOW_MS))).unwrap();
    let loggers = Loggers::new(filter::parse("info").unwrap());
    assert_eq!(subscriber(loggers, Arc::new(output)).max_level_hint(), Some(LevelFilter::INFO));
}

#[test]
fn the_most_specific_name_decides() {
    for (filter, logger) in [
        ("info,kafka=debug", "kedge_replica.cleaner"),
        ("kafka=trace,kafka.log=debug", "kedge_replica.cleaner"),
        ("kafka=trace,kedge_replica=debug", "kedge_replica.cleaner"),
        ("kedge_replica=trace,kafka.log.LogCleaner=debug", "kedge_replica.cleaner"),
        ("kafka.log.LogCleaner=trace,kedge_replica.cleaner=debug", "kedge_replica.cleaner"),
        ("org.apache.kafka=trace,kafka.controller=debug", "kedge_controller_shell.runtime"),
        ("kafka.controller=info,org.apache.kafka.controller=debug", "kedge_controller_shell.runtime"),
        ("info,state.change.logger=debug", "kedge_replica.partition.role_changes"),
        ("root=debug,kafka=off", "kedge_replica.partition.role_changes"),
    ] {
        assert_eq!(filter::parse(filter).unwrap().of(logger), LogLevel::Debug, "{filter}");
    }
}

#[test]
fn the_request_log_and_the_audit_log_do_not_follow_their_parents() {
    assert_eq!(filter::parse("trace,kafka=trace").unwrap().of(REQUESTS), LogLevel::Warn);
    let mut levels = filter::parse("warn").unwrap().with_audit_level(LogLevel::Info);
    for level in [LogLevel::Trace, LogLevel::Fatal] {
        levels.set(ROOT, Some(level));
        levels.set("kafka", Some(level));
        assert_eq!([levels.of(REQUESTS), levels.of(AUTHORIZER)], [LogLevel::Warn, LogLevel::Info]);
    }
}

#[test]
fn a_library_that_is_not_audited_logs_only_warnings() {
    let passed = passing("trace,zookeeper_async=trace,rustls=trace,hyper=trace", |loggers| {
        for logger in loggers.list().keys() {
            loggers.change(|levels| levels.set(logger, Some(LogLevel::Trace)));
        }
        info!(target: "zookeeper_async::io", "secret");
        trace!(target: "rustls::client", "secret");
        debug!(target: "hyper::proto", "secret");
        info!(target: "kafka_library", "secret");
        warn!(target: "kafka_library", "warning");
        trace!(target: "openraft::core", "raft");
    });
    assert_eq!(passed, ["warning", "raft"]);
}

/// After a rename, a module's lines would silently go to another file.
#[test]
fn every_module_with_a_kafka_name_exists() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    for (package, module) in names::predefined().filter_map(|name| name.strip_prefix("kedge_")?.split_once('.')) {
        let path = root.join("broker").join(package.replace('_', "-")).join("src").join(module.replace('.', "/"));
        assert!(path.is_dir() || path.with_extension("rs").is_file(), "{}", path.display());
    }
}

#[test]
fn each_line_goes_to_kafkas_file() {
    for main in ["kafkaServer.out", "server.log"] {
        let dir = tempfile::tempdir().unwrap();
        let files = Some(LogFiles { dir: dir.path().to_owned(), max_bytes: 1 << 20, keeps_audit_log: true });
        run(&LogSettings { files, ..settings(&dir.path().join(main), "debug,kafka.request.logger=debug") }, |_| {
            info!(target: "kafka.authorizer.logger", "denied");
            debug!(target: "kafka.authorizer.logger", "allowed");
            debug!(target: "kafka.request.logger", "request");
            info!(target: "kedge_controller_shell::runtime", "active");
            info!(target: "kedge_controller_shell::runtime::state_changes", "elected");
            info!(target: "kedge_replica::cleaner", "cleaned");
            info!(target: "kedge_server", "started");
        });
        let read = |name: &str| messages(&fs::read_to_string(dir.path().join(name)).unwrap());
        assert_eq!(read(main), ["denied", "active", "elected", "cleaned", "started"]);
        assert_eq!(read("kafka-authorizer.log"), ["denied", "allowed"]);
        assert_eq!(read("kafka-request.log"), ["request"]);
        assert_eq!(read("controller.log"), ["active"]);
        assert_eq!(read("state-change.log"), ["elected"]);
        assert_eq!(read("log-cleaner.log"), ["cleaned"]);
        assert!(main == "server.log" || read("server.log") == ["started"]);
    }
}

#[test]
fn repeated_denials_are_counted_and_no_other_line_is_withheld() {
    let dir = tempfile::tempdir().unwrap();
    let files = Some(LogFiles { dir: dir.path().to_owned(), max_bytes: 1 << 20, keeps_audit_log: true });
    run(&LogSettings { files, ..settings(&dir.path().join("main"), "debug") }, |_| {
        for _ in 0..25 {
            info!(target: "kafka.authorizer.logger", "alice");
            debug!(target: "kafka.authorizer.logger", "allowed");
        }
        info!(target: "kafka.authorizer.logger", "bob");
    });
    let log = fs::read_to_string(dir.path().join("kafka-authorizer.log")).unwrap();
    let counts = ["alice (", "allowed (", "bob (", "INFO alice repeats=15 ("].map(|text| log.matches(text).count());
    assert_eq!(counts, [10, 25, 1, 1], "{log}");
}

#[test]
fn the_audit_log_is_deleted_only_on_request() {
    for keeps_audit_log in [true, false] {
        let dir = tempfile::tempdir().unwrap();
        let logs = ["kafka-authorizer.log", "server.log"];
        let oldest = logs.map(|name| dir.path().join(format!("{name}.2020-01-01-00.1")));
        oldest.iter().for_each(|path| fs::write(path, [0; 800]).unwrap());
        logs.iter().for_each(|name| fs::write(dir.path().join(name), [0; 100]).unwrap());
        let files = Some(LogFiles { dir: dir.path().to_owned(), max_bytes: 800, keeps_audit_log });
        run(&LogSettings { files, ..settings(&dir.path().join("main"), "info") }, |_| {
            info!(target: "kafka.authorizer.logger", "denied");
            info!(target: "kedge_server", "started");
        });
        assert_eq!(oldest.map(|path| path.exists()), [keeps_audit_log, false]);
    }
}
