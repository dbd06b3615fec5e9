//! A broker's log directories: what lies in them byte for byte, clean and unclean stops, placement, deletion, locks.

mod bulk;
mod cleaning;
mod damage;
mod damaged_offsets;
mod descriptors;
mod full_disk;
mod futures;
mod lost_files;
mod lost_markers;
mod lost_records;
mod old_kafka;
mod recovery;
mod scrub;
mod strays;
mod truncation;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

use kedge_log::{
    FileSystem, LogConfig, LogError, LogManager, LogManagerConfig, ManualClock, MetaProperties, OpenReport,
    OsFileSystem, TopicPartition,
};
use kedge_protocol::Uuid;

use crate::support::{
    CreateWithDefaults, FaultFileSystem, START_MS, batch, configure_all, fast_directory, fault_file_system, of_client,
    old_messages,
};

const TOPIC_ID: Uuid = Uuid::from_u128(0x1234_5678_9abc_def0_1234_5678_9abc_def0);

struct Bench {
    root: tempfile::TempDir,
    clock: Arc<ManualClock>,
}

impl Bench {
    fn new() -> Bench {
        Bench { root: tempfile::tempdir().unwrap(), clock: Arc::new(ManualClock::new(START_MS)) }
    }

    /// In memory, for tests with many files.
    fn fast() -> Bench {
        Bench { root: fast_directory(), ..Bench::new() }
    }

    fn config(&self, dirs: &[&str]) -> LogManagerConfig {
        let defaults = LogConfig { segment_bytes: 700, index_interval_bytes: 200, ..Default::default() };
        let dirs = dirs.iter().map(|dir| self.root.path().join(dir)).collect();
        LogManagerConfig { defaults, recovery_threads_per_dir: 2, ..LogManagerConfig::new(dirs) }
    }

    fn try_open(&self, config: LogManagerConfig) -> kedge_log::Result<(LogManager, OpenReport)> {
        self.try_open_on(Arc::new(OsFileSystem), config)
    }

    fn try_open_on(
        &self,
        file_system: Arc<dyn FileSystem>,
        config: LogManagerConfig,
    ) -> kedge_log::Result<(LogManager, OpenReport)> {
        let next = AtomicU8::new(1);
        let new_id = Box::new(move || Uuid::from_bytes([next.fetch_add(1, Ordering::Relaxed); 16]));
        LogManager::open(config, file_system, self.clock.clone(), new_id)
    }

    fn open(&self, dirs: &[&str]) -> (LogManager, OpenReport) {
        let (manager, report) = self.try_open(self.config(dirs)).unwrap();
        configure_all(&manager, &manager.defaults());
        (manager, report)
    }

    /// A manager on a file system in which the test plants faults.
    fn open_faulty(&self, dirs: &[&str]) -> (LogManager, Arc<FaultFileSystem>) {
        let file_system = fault_file_system();
        (self.try_open_on(file_system.clone(), self.config(dirs)).unwrap().0, file_system)
    }

    fn path(&self, name: &str) -> std::path::PathBuf {
        self.root.path().join(name)
    }

    fn names(&self, dir: &str) -> Vec<String> {
        let mut names: Vec<String> = std::fs::read_dir(self.path(dir))
            .unwrap()
            .map(|entry| entry.unwrap().file_name().to_string_lossy().into_owned())
            .collect();
        names.sort();
        names
    }
}

fn orders(partition: i32) -> TopicPartition {
    TopicPartition::new("orders", partition)
}

fn append(manager: &LogManager, partition: i32, count: i32, leader_epoch: i32, producer: Option<(i64, i16, i32)>) {
    let log = manager.get(&orders(partition)).unwrap();
    log.append_as_leader(&batch(START_MS + log.log_end_offset(), count, 20, producer), of_client(leader_epoch))
        .unwrap();
}

/// Every file below `path`: small text as it is, the rest in hex.
fn dump(path: &Path, prefix: &str, out: &mut String) {
    let mut entries: Vec<_> = std::fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()).collect();
    entries.sort();
    for entry in entries {
        let name = format!("{prefix}{}", entry.file_name().unwrap().to_string_lossy());
        if entry.is_dir() {
            dump(&entry, &format!("{name}/"), out);
            continue;
        }
        let bytes = std::fs::read(&entry).unwrap();
        writeln!(out, "== {name} ({} bytes)", bytes.len()).unwrap();
        match std::str::from_utf8(&bytes) {
            Ok(text) if !text.contains('\0') => out.push_str(text),
            _ => {
                for line in bytes.chunks(32) {
                    let line: Vec<String> =
                        line.chunks(4).map(|word| word.iter().map(|b| format!("{b:02x}")).collect()).collect();
                    writeln!(out, "{}", line.join(" ")).unwrap();
                }
            }
        }
        if !out.ends_with('\n') {
            out.push('\n');
        }
    }
}

#[test]
fn a_cleanly_stopped_directory_is_kafkas_byte_for_byte() {
    let bench = Bench::new();
    let (manager, _) = bench.open(&["d1"]);
    let properties = MetaProperties { cluster_id: Some("cluster".into()), node_id: Some(1), ..Default::default() };
    manager.write_meta_properties(&properties, true).unwrap();
    let log = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
    manager.create_with_defaults(&orders(1), None, None).unwrap();
    for (index, leader_epoch) in [0, 0, 0, 2, 2, 5].into_iter().enumerate() {
        append(&manager, 0, 4, leader_epoch, Some((77, 1, index as i32 * 4)));
    }
    log.set_high_watermark(20);
    log.advance_log_start_offset(3).unwrap();
    assert!(manager.shutdown_clean(Some(kedge_log::LastRegistration::KRaft(9))).is_empty());
    drop(manager);
    let mut text = String::new();
    dump(&bench.path("d1"), "", &mut text);
    insta::assert_snapshot!(text);
}

#[test]
fn a_shutdown_counts_as_clean_only_if_every_directory_shows_it() {
    let bench = Bench::new();
    let stop = |dirs: &[&str], broker_epoch| {
        assert!(
            bench
                .open(dirs)
                .0
                .shutdown_clean((broker_epoch >= 0).then_some(kedge_log::LastRegistration::KRaft(broker_epoch)))
                .is_empty()
        )
    };
    stop(&["d1", "d2"], 41);
    stop(&["d1"], 42);
    assert_eq!(bench.open(&["d1", "d2"]).0.previous_broker_epoch(), None);

    stop(&["d1", "d2"], 43);
    std::fs::write(bench.path("d2/meta.properties"), "version=7\n").unwrap();
    assert_eq!(bench.open(&["d1", "d2"]).0.previous_broker_epoch(), None);
}

#[test]
fn clean_and_unclean_stops_come_back_the_same() {
    let bench = Bench::new();
    let (manager, report) = bench.open(&["d1", "d2"]);
    assert_eq!(report, OpenReport::default());
    for partition in 0..6 {
        manager.create_with_defaults(&orders(partition), Some(TOPIC_ID), None).unwrap();
        for index in 0..=partition * 3 {
            append(&manager, partition, 3, index / 4, None);
        }
    }
    let state = |manager: &LogManager| -> BTreeMap<TopicPartition, _> {
        let partitions = manager.partitions().into_iter();
        partitions
            .map(|(key, log)| {
                let offsets = (log.log_start_offset(), log.log_end_offset(), log.high_watermark());
                let directory = manager.directory_id_of(&key);
                (key, (offsets, log.leader_epochs(), log.topic_id(), log.segment_base_offsets(), directory.is_some()))
            })
            .collect()
    };
    for (_, log) in manager.partitions() {
        log.set_high_watermark(log.log_end_offset() - 1);
    }
    let counts: Vec<usize> = manager.dirs().iter().map(|dir| dir.partitions_count).collect();
    assert_eq!(counts, [3, 3], "partitions go where the fewest are");
    let before = state(&manager);

    assert!(manager.shutdown_clean(Some(kedge_log::LastRegistration::KRaft(41))).is_empty());
    drop(manager);
    let (manager, report) = bench.open(&["d1", "d2"]);
    assert_eq!((report.partitions_count, report.segments_scanned), (6, 0), "no scan after a clean stop");
    assert_eq!(manager.previous_broker_epoch(), Some(41));
    assert_eq!(state(&manager), before);
    assert!(!bench.path("d1/.kafka_cleanshutdown").exists(), "the marker goes before anything is loaded");

    assert!(manager.checkpoint_high_watermarks().is_empty());
    drop(manager);
    std::fs::remove_file(bench.path("d1/recovery-point-offset-checkpoint")).unwrap();
    std::fs::write(bench.path("d2/recovery-point-offset-checkpoint"), "rubbish").unwrap();
    let (manager, report) = bench.open(&["d1", "d2"]);
    let segments: usize = manager.partitions().iter().map(|(_, log)| log.segment_base_offsets().len()).sum();
    assert_eq!((report.segments_scanned, report.bytes_truncated), (segments, 0), "everything is verified");
    assert_eq!(manager.previous_broker_epoch(), None);
    assert_eq!(state(&manager), before);
}

#[test]
fn the_high_watermark_checkpoint_follows_every_change() {
    let bench = Bench::new();
    let (manager, _) = bench.open(&["d1"]);
    let create = |partition| manager.create_with_defaults(&orders(partition), Some(TOPIC_ID), None).unwrap();
    let is_written = |lines: &[&str]| {
        assert!(manager.checkpoint_high_watermarks().is_empty());
        let written = std::fs::read_to_string(bench.path("d1/replication-offset-checkpoint")).unwrap();
        let expected: String = lines.iter().map(|line| format!("orders {line}\n")).collect();
        assert_eq!(written, format!("0\n{}\n{expected}", lines.len()));
    };
    let logs = [1, 3, 5].map(create);
    is_written(&["1 0", "3 0", "5 0"]);
    append(&manager, 1, 12, 0, None);
    logs[0].set_high_watermark(12);
    is_written(&["1 12", "3 0", "5 0"]);
    is_written(&["1 12", "3 0", "5 0"]);
    drop(logs);
    manager.delete(&orders(3)).unwrap();
    create(2);
    is_written(&["1 12", "2 0", "5 0"]);
    manager.delete(&orders(1)).unwrap();
    is_written(&["2 0", "5 0"]);
    create(1);
    is_written(&["1 0", "2 0", "5 0"]);
}

#[test]
fn an_idle_broker_holds_no_descriptors() {
    let bench = Bench::new();
    let (manager, _) = bench.open(&["d1"]);
    for partition in 0..20 {
        manager.create_with_defaults(&orders(partition), None, None).unwrap();
        append(&manager, partition, 2, 0, None);
    }
    assert!(manager.open_files_count() > 0);
    bench.clock.advance(60_000);
    manager.idle_pass();
    assert_eq!(manager.open_files_count(), 0);
    append(&manager, 3, 1, 0, None);
    assert_eq!(manager.get(&orders(3)).unwrap().log_end_offset(), 3);
    assert!(manager.shutdown_clean(None).is_empty());
    drop(manager);
    assert_eq!(bench.open(&["d1"]).0.open_files_count(), 0, "nor does one that has just started");
}

#[test]
fn deleted_partitions_go_after_their_delay_and_strays_stay() {
    let bench = Bench::new();
    let (manager, _) = bench.open(&["d1"]);
    for partition in 0..3 {
        manager.create_with_defaults(&orders(partition), Some(TOPIC_ID), None).unwrap();
        append(&manager, partition, 2, 0, None);
    }
    let slice = manager.get(&orders(0)).unwrap().read(0, 1_000, 2, true).unwrap();
    manager.delete(&orders(0)).unwrap();
    manager.mark_stray(&orders(1)).unwrap();
    assert!(manager.get(&orders(0)).is_none());
    assert_eq!(slice.read_bytes().unwrap().len(), slice.size_bytes, "a fetch under way is served to its end");
    let unknown = manager.delete(&orders(0)).unwrap_err();
    assert_eq!(unknown.error_code().0, 3);
    let renamed: Vec<String> = bench.names("d1").into_iter().filter(|name| name.starts_with("orders-")).collect();
    let hex = |byte: &str| byte.repeat(16);
    assert_eq!(
        renamed,
        [format!("orders-0.{}-delete", hex("02")), format!("orders-1.{}-stray", hex("03")), "orders-2".to_owned()]
    );
    assert_eq!(manager.deletion_pass().unwrap(), 1);
    // A new partition of the same name does not meet the old one.
    let log = manager.create_with_defaults(&orders(0), Some(Uuid::from_u128(999)), None).unwrap();
    assert_eq!(log.log_end_offset(), 0);
    bench.clock.advance(60_000);
    assert_eq!(manager.deletion_pass().unwrap(), 0);
    assert_eq!(bench.names("d1").iter().filter(|name| name.contains("-delete")).count(), 0);

    let wrong = manager.create_with_defaults(&orders(2), Some(Uuid::from_u128(5)), None).err().unwrap();
    assert!(matches!(wrong, LogError::InconsistentTopicId { stored: TOPIC_ID, .. }));
    assert_eq!(wrong.error_code().0, 103);
}

/// Apache was moving a replica between log directories. The copy must not outlive its topic.
#[test]
fn a_replica_on_its_way_goes_with_its_partition() {
    let bench = Bench::new();
    let future = |name: &str| format!("{name}.{}-future", "ab".repeat(16));
    for name in [future("orders-0"), future("orders-1"), future("orders-0.x-0")] {
        std::fs::create_dir_all(bench.path("d1").join(name)).unwrap();
    }
    let (manager, _) = bench.open(&["d1"]);
    manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
    manager.delete(&orders(0)).unwrap();
    bench.clock.advance(60_000);
    assert_eq!(manager.deletion_pass().unwrap(), 0);
    let left: Vec<String> = bench.names("d1").into_iter().filter(|name| name.starts_with("orders-")).collect();
    assert_eq!(left, [future("orders-0.x-0"), future("orders-1")]);
}

#[test]
fn truncation_and_recreation_never_leave_a_recovery_point_that_claims_more() {
    let bench = Bench::new();
    let (manager, _) = bench.open(&["d1"]);
    let log = manager.create_with_defaults(&orders(0), None, None).unwrap();
    for _ in 0..10 {
        append(&manager, 0, 4, 0, None);
    }
    log.flush().unwrap();
    assert!(manager.checkpoint_recovery_points().is_empty());
    let claimed = || std::fs::read_to_string(bench.path("d1/recovery-point-offset-checkpoint")).unwrap();
    assert_eq!(claimed(), "0\n1\norders 0 40\n");
    log.truncate_to(12).unwrap();
    assert_eq!(claimed(), "0\n1\norders 0 12\n");
    manager.delete(&orders(0)).unwrap();
    manager.create_with_defaults(&orders(0), None, None).unwrap();
    assert_eq!(claimed(), "0\n1\norders 0 0\n");
}

#[test]
fn a_partition_made_anew_keeps_its_records_after_a_crash() {
    let bench = Bench::new();
    {
        let (manager, _) = bench.open(&["d1"]);
        let log = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
        (0..10).for_each(|_| append(&manager, 0, 4, 0, None));
        log.set_high_watermark(40);
        log.advance_log_start_offset(33).unwrap();
        assert!(manager.checkpoint_log_start_offsets().is_empty());
        manager.delete(&orders(0)).unwrap();
        let log = manager.create_with_defaults(&orders(0), Some(Uuid::from_u128(2)), None).unwrap();
        (0..5).for_each(|_| append(&manager, 0, 4, 0, None));
        log.flush().unwrap();
    }
    let log = bench.open(&["d1"]).0.get(&orders(0)).unwrap();
    assert_eq!((log.log_start_offset(), log.log_end_offset()), (0, 20));
}

#[test]
fn a_truncation_below_the_log_start_lowers_it_for_good() {
    let bench = Bench::new();
    let bounds = |manager: &LogManager| {
        let log = manager.get(&orders(0)).unwrap();
        (log.log_start_offset(), log.log_end_offset())
    };
    {
        let (manager, _) = bench.open(&["d1"]);
        let log = manager.create_with_defaults(&orders(0), None, None).unwrap();
        (0..10).for_each(|_| append(&manager, 0, 4, 0, None));
        log.set_high_watermark(40);
        log.advance_log_start_offset(33).unwrap();
        assert!(manager.checkpoint_log_start_offsets().is_empty());
        log.truncate_to(20).unwrap();
        (0..2).for_each(|_| append(&manager, 0, 4, 1, None));
        assert_eq!(bounds(&manager), (20, 28));
        log.flush().unwrap();
    }
    assert_eq!(bounds(&bench.open(&["d1"]).0), (20, 28), "after a crash");
}

#[test]
fn what_does_not_belong_stops_the_start() {
    let bench = Bench::new();
    std::fs::create_dir_all(bench.path("d1/lost+found")).unwrap();
    let error = bench.try_open(bench.config(&["d1"])).err().unwrap();
    assert!(matches!(error, LogError::NotAPartition { .. }), "{error}");
    std::fs::remove_dir(bench.path("d1/lost+found")).unwrap();

    std::fs::create_dir_all(bench.path("d1/__cluster_metadata-0")).unwrap();
    std::fs::create_dir_all(bench.path("d1/orders-7")).unwrap();
    std::fs::create_dir_all(bench.path("d2/orders-7")).unwrap();
    let error = bench.try_open(bench.config(&["d1", "d2"])).err().unwrap();
    assert!(matches!(error, LogError::DuplicatePartition { .. }), "{error}");

    std::fs::write(bench.path("d2/meta.properties"), "version=7\n").unwrap();
    let (manager, report) = bench.open(&["d1", "d2"]);
    assert_eq!(
        (report.offline_dirs.len(), report.partitions_count),
        (1, 1),
        "an unreadable identity costs that directory only"
    );
    let info = manager.dirs();
    assert_eq!((info[0].online, info[1].online), (true, false));
    assert!(manager.create_with_defaults(&orders(8), None, Some(Uuid::from_u128(77))).is_err(), "no such directory");
}

/// Its first directory failed, the topic was created again in another one, and the first was repaired.
#[test]
fn a_log_of_an_earlier_topic_found_at_the_start_is_set_aside() {
    let (old_id, new_id) = (Uuid::from_u128(1), Uuid::from_u128(2));
    for (dirs, is_stray_known) in [(["d1", "d2"], false), (["d1", "d2"], true), (["d2", "d1"], false)] {
        let bench = Bench::new();
        for (dir, topic_id, batches_count) in [("d1", old_id, 3), ("d2", new_id, 5)] {
            let (manager, _) = bench.open(&[dir]);
            manager.create_with_defaults(&orders(0), Some(topic_id), None).unwrap();
            (0..batches_count).for_each(|_| append(&manager, 0, 4, 0, None));
            assert!(manager.shutdown_clean(None).is_empty());
        }
        let (manager, _) = bench.open(&dirs);
        // Directories are opened at once: either log may have been found first.
        if is_stray_known && manager.get(&orders(0)).unwrap().topic_id() == Some(old_id) {
            manager.mark_stray(&orders(0)).unwrap();
        }
        let log = manager.create_with_defaults(&orders(0), Some(new_id), None).unwrap();
        assert_eq!((log.topic_id(), log.log_end_offset()), (Some(new_id), 20));
        let strays = |dir: &str| bench.names(dir).iter().filter(|name| name.ends_with("-stray")).count();
        assert_eq!((strays("d1"), strays("d2")), (1, 0));
        drop(manager);
        assert_eq!(bench.open(&dirs).1.partitions_count, 1);
    }
}

#[test]
fn a_directory_in_use_is_refused() {
    const HELD_DIR: &str = "KEDGE_TEST_HELD_LOG_DIR";
    if let Some(dir) = std::env::var_os(HELD_DIR) {
        // The child: holds the lock, as a running broker would, until its input ends. (Record locks are per process.)
        let new_id = Box::new(|| Uuid::from_u128(1 << 64));
        let config = LogManagerConfig::new(vec![dir.into()]);
        let _held =
            LogManager::open(config, Arc::new(OsFileSystem), Arc::new(ManualClock::new(START_MS)), new_id).unwrap();
        eprintln!("held");
        std::io::stdin().read_line(&mut String::new()).unwrap();
        return;
    }
    let bench = Bench::new();
    let mut holder = std::process::Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "manager::a_directory_in_use_is_refused", "--nocapture"])
        .env(HELD_DIR, bench.path("d1"))
        .stdin(std::process::Stdio::piped())
        .stdout(std::process::Stdio::null())
        .stderr(std::process::Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = std::io::BufRead::lines(std::io::BufReader::new(holder.stderr.take().unwrap()));
    assert!(lines.any(|line| line.unwrap() == "held"), "the child never held the lock");
    let error = bench.try_open(bench.config(&["d1"])).err().unwrap();
    assert!(matches!(error, LogError::Locked { .. }), "{error}");
    drop(holder.stdin.take());
    assert!(holder.wait().unwrap().success());
    bench.open(&["d1"]);
}

#[test]
fn retention_runs_over_all_logs_and_configs_change_live() {
    let bench = Bench::new();
    let (manager, _) = bench.open(&["d1"]);
    for partition in 0..2 {
        manager.create_with_defaults(&orders(partition), None, None).unwrap();
        (0..8).for_each(|_| append(&manager, partition, 4, 0, None));
        manager.get(&orders(partition)).unwrap().set_high_watermark(32);
    }
    bench.clock.advance(8 * 24 * 3_600_000);
    configure_all(&manager, &LogConfig { cleanup_delete: false, ..manager.defaults() });
    assert_eq!(manager.retention_pass().0, 0);
    manager.set_defaults(LogConfig { retention_ms: 5, ..LogConfig::default() });
    assert_eq!(manager.retention_pass().0, 0, "defaults do not reach a topic with configs of its own");
    configure_all(&manager, &manager.defaults());
    let (deleted, failures) = manager.retention_pass();
    assert!(deleted > 2 && failures.is_empty());
    assert!(manager.partitions().iter().all(|(_, log)| log.log_start_offset() == 32));
}

/// The tutorial's `log.dirs` is the application's own log directory: server.log and what the start script writes lie beside the
/// partitions, and a daemon goes on writing there.
#[test]
fn plain_files_in_a_log_directory_are_left_alone() {
    let bench = Bench::new();
    let (manager, _) = bench.open(&["d1"]);
    manager.create_with_defaults(&orders(0), None, None).unwrap();
    let files =
        ["server.log", "server.log.2026-11-21-10", "kafkaServer.out", "kafkaServer-gc.log.0.current", "orders-1"];
    for file in files {
        std::fs::write(bench.path("d1").join(file), "[2026-11-21 10:00:00,000] INFO started\n").unwrap();
    }
    assert!(manager.shutdown_clean(None).is_empty());
    drop(manager);
    let (manager, report) = bench.open(&["d1"]);
    assert_eq!((report.partitions_count, report.offline_dirs.len()), (1, 0));
    assert!(manager.get(&orders(0)).is_some());
    for file in files {
        let text = std::fs::read_to_string(bench.path("d1").join(file)).unwrap();
        assert!(text.ends_with("INFO started\n"), "{file}");
    }
}

#[test]
fn a_directory_that_takes_no_checkpoint_does_not_keep_the_others() {
    let bench = Bench::new();
    let (manager, _) = bench.open(&["d1", "d2"]);
    for partition in 0..2 {
        manager.create_with_defaults(&orders(partition), None, None).unwrap();
        append(&manager, partition, 2, 0, None);
    }
    std::fs::create_dir(bench.path("d1/replication-offset-checkpoint.tmp")).unwrap();
    let failed = manager.checkpoint_high_watermarks();
    assert!(matches!(&failed[..], [(path, error)] if *path == bench.path("d1") && error.is_storage()), "{failed:?}");
    let written = std::fs::read_to_string(bench.path("d2/replication-offset-checkpoint")).unwrap();
    assert_eq!(written, "0\n1\norders 1 0\n");
    assert_eq!(manager.shutdown_clean(None).len(), 1);
    let is_clean = |dir: &str| bench.path(dir).join(".kafka_cleanshutdown").exists();
    assert_eq!((is_clean("d1"), is_clean("d2")), (false, true));
}

#[test]
fn a_segment_that_cannot_be_examined_does_not_count_as_removed() {
    let bench = Bench::new();
    let (manager, _) = bench.open(&["d1"]);
    let log = manager.create_with_defaults(&orders(0), None, None).unwrap();
    append(&manager, 0, 2, 0, None);
    log.roll().unwrap();
    // A link to itself makes `stat` fail.
    let path = bench.path("d1/orders-0/00000000000000000002.log");
    std::fs::remove_file(&path).unwrap();
    std::os::unix::fs::symlink(&path, &path).unwrap();
    assert!(log.truncate_to(0).unwrap_err().is_storage());
}

#[test]
fn a_linked_partition_directory_is_loaded_with_its_checkpoints() {
    let bench = Bench::new();
    {
        let (manager, _) = bench.open(&["a"]);
        let log = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
        append(&manager, 0, 3, 0, None);
        log.set_high_watermark(3);
        log.advance_log_start_offset(2).unwrap();
        assert!(manager.shutdown_clean(None).is_empty());
    }
    std::fs::rename(bench.path("a/orders-0"), bench.path("moved")).unwrap();
    for link in ["a/orders-0", "a/unrelated"] {
        std::os::unix::fs::symlink(bench.path("moved"), bench.path(link)).unwrap();
    }
    let (manager, _) = bench.open(&["a"]);
    let log = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
    assert_eq!((log.log_start_offset(), log.high_watermark()), (2, 3));
}

/// Apache Kafka deletes the remote segments whose epochs are missing from the checkpoint.
#[test]
fn a_log_whose_older_segments_are_in_remote_storage_keeps_its_epochs_and_its_start() {
    let bench = Bench::new();
    let (manager, _) = bench.open(&["d1"]);
    let log = manager.create_with_defaults(&orders(0), Some(TOPIC_ID), None).unwrap();
    (0..10).for_each(|leader_epoch| append(&manager, 0, 4, leader_epoch, None));
    log.set_high_watermark(40);
    log.advance_log_start_offset(2).unwrap();
    assert!(manager.shutdown_clean(None).is_empty());
    drop(manager);
    for extension in ["log", "index", "timeindex"] {
        std::fs::remove_file(bench.path(&format!("d1/orders-0/00000000000000000000.{extension}"))).unwrap();
    }
    let checkpoints = || {
        let read = |name| std::fs::read_to_string(bench.path(name)).unwrap();
        ["d1/orders-0/leader-epoch-checkpoint", "d1/log-start-offset-checkpoint"].map(read)
    };
    let before = checkpoints();

    // The log of a tiered topic never gets its configs.
    let (manager, _) = bench.try_open(bench.config(&["d1"])).unwrap();
    assert!(manager.shutdown_clean(None).is_empty());
    assert_eq!(checkpoints(), before);
}

#[test]
fn a_name_that_cannot_be_a_partitions_directory_is_refused() {
    let bench = Bench::new();
    let (manager, _) = bench.open(&["d1"]);
    let before = bench.names("d1");
    for (topic, partition) in [("a/b", 0), ("../outside", 0), ("", 0), ("a\0b", 0), (&"t".repeat(254), 0), ("t", -1)] {
        let created = manager.create_with_defaults(&TopicPartition::new(topic, partition), Some(TOPIC_ID), None);
        assert!(created.is_err_and(|error| !error.is_storage()), "{topic:?}");
    }
    assert_eq!((bench.names("d1"), bench.names("")), (before, vec!["d1".to_owned()]));
}
