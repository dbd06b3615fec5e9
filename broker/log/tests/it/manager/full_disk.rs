//! Who may still write as a disk fills up.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use kedge_log::faulty_files::{Faults, FaultyFileSystem, Operation};
use kedge_log::{AppendOptions, AppendOrigin, CleanerMemory, DiskSpace, PartitionLog};

use super::*;

const TOTAL_BYTES: u64 = 10 << 20;
const RESERVE_BYTES: u64 = TOTAL_BYTES / 10;

/// One disk for each log directory. The ballast is on that of `a`.
#[derive(Default)]
struct SmallDisk {
    ballast_bytes: AtomicU64,
    cannot_be_measured: AtomicBool,
}

fn used_bytes(path: &Path) -> u64 {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.map(|entry| used_bytes(&entry.unwrap().path())).sum(),
        Err(_) => path.metadata().unwrap().len(),
    }
}

impl Faults for SmallDisk {
    fn before(&self, _: Operation, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn space(&self, log_dir: &Path) -> Option<DiskSpace> {
        let ballast_bytes = if log_dir.ends_with("a") { self.ballast_bytes.load(Ordering::Relaxed) } else { 0 };
        let usable_bytes = TOTAL_BYTES - ballast_bytes - used_bytes(log_dir);
        (!self.cannot_be_measured.load(Ordering::Relaxed))
            .then_some(DiskSpace { total_bytes: TOTAL_BYTES, usable_bytes })
    }
}

struct Case {
    bench: Bench,
    disk: Arc<SmallDisk>,
    manager: LogManager,
}

impl Case {
    fn new(reserve_bytes: Option<u64>) -> Case {
        Case::open(&["a"], reserve_bytes).unwrap()
    }

    fn open(log_dirs: &[&str], reserve_bytes: Option<u64>) -> Result<Case, LogError> {
        let bench = Bench::fast();
        let disk = Arc::new(SmallDisk::default());
        let file_system = Arc::new(FaultyFileSystem { faults: disk.clone(), page_cache: Arc::default() });
        let config = LogManagerConfig { reserve_bytes, ..bench.config(log_dirs) };
        let manager = bench.try_open_on(file_system, config)?.0;
        Ok(Case { bench, disk, manager })
    }

    fn log(&self, topic: &str, config: LogConfig) -> Arc<PartitionLog> {
        self.manager.create_partition(&TopicPartition::new(topic, 0), None, None, config).unwrap()
    }

    fn usable_bytes(&self) -> u64 {
        self.disk.space(&self.bench.path("a")).unwrap().usable_bytes
    }

    fn leave(&self, usable_bytes: u64) {
        self.disk
            .ballast_bytes
            .store(TOTAL_BYTES - used_bytes(&self.bench.path("a")) - usable_bytes, Ordering::Relaxed);
        self.bench.clock.advance(100);
    }
}

fn write(log: &PartitionLog, origin: Option<AppendOrigin>) -> Result<(), LogError> {
    let mut records = batch(START_MS, 1, 5_000, None).to_vec();
    kedge_protocol::batch::patch(&mut records, if origin.is_some() { 0 } else { log.log_end_offset() }, 0);
    match origin {
        Some(origin) => log.append_as_leader(&records.into(), AppendOptions { origin, ..of_client(0) }).map(drop),
        None => log.append_as_follower(&records.into()).map(drop),
    }
}

#[test]
fn writers_stop_in_turn_and_resume_by_themselves() {
    let case = Case::new(None);
    let [orders, offsets] = ["orders", "__consumer_offsets"].map(|topic| case.log(topic, LogConfig::default()));
    let writers = [
        (&orders, Some(AppendOrigin::Client), RESERVE_BYTES),
        (&orders, None, RESERVE_BYTES / 2),
        (&orders, Some(AppendOrigin::Coordinator), RESERVE_BYTES / 4),
        (&offsets, None, RESERVE_BYTES / 4),
    ];
    for (log, origin, min_free_bytes) in writers {
        case.leave(min_free_bytes + 200_000);
        // The clock stands still, so only the bytes that were written lead to a new measurement.
        let refusal = std::iter::repeat_with(|| write(log, origin)).take(100).find_map(Result::err).unwrap();
        assert!(refusal.is_disk_full() && !refusal.is_storage(), "{refusal}");
        assert_eq!(refusal.error_code(), kedge_protocol::ErrorCode::KAFKA_STORAGE_ERROR);
        assert!(case.usable_bytes().abs_diff(min_free_bytes) < 6_000, "{} of {min_free_bytes}", case.usable_bytes());
        case.leave(2 * RESERVE_BYTES);
        write(log, origin).unwrap();
    }
}

#[test]
fn the_reserve_can_be_set_or_turned_off() {
    for (reserve_bytes, is_accepted) in [(Some(0), true), (Some(100_000), true), (Some(600_000), false), (None, false)]
    {
        let case = Case::new(reserve_bytes);
        let log = case.log("orders", LogConfig::default());
        case.leave(500_000);
        assert_eq!(write(&log, Some(AppendOrigin::Client)).is_ok(), is_accepted, "{reserve_bytes:?}");
    }
}

#[test]
fn a_reserve_as_large_as_the_disk_is_refused() {
    let refusal = Case::open(&["a"], Some(TOTAL_BYTES)).err().unwrap();
    assert!(refusal.to_string().contains("kedge.log.dir.reserve.bytes"), "{refusal}");
}

#[test]
fn the_last_measurement_stands_while_the_disk_cannot_be_measured() {
    let case = Case::new(None);
    let log = case.log("orders", LogConfig::default());
    case.disk.cannot_be_measured.store(true, Ordering::Relaxed);
    case.bench.clock.advance(100);
    write(&log, Some(AppendOrigin::Client)).unwrap();
}

#[test]
fn a_new_partition_avoids_a_full_log_directory() {
    let case = Case::open(&["a", "b"], None).unwrap();
    case.leave(RESERVE_BYTES / 2);
    for topic in ["orders", "payments"] {
        assert!(case.log(topic, LogConfig::default()).directory().starts_with(case.bench.path("b")));
    }
}

#[test]
fn a_log_that_has_no_room_to_be_compacted_waits_and_lets_the_others_go_first() {
    let case = Case::new(None);
    for (topic, value_bytes) in [("large", 50_000), ("small", 10)] {
        let log = case.log(topic, LogConfig { cleanup_compact: true, ..LogConfig::default() });
        for _ in 0..3 {
            log.append_as_leader(&batch(START_MS, 1, value_bytes, None), of_client(0)).unwrap();
        }
        log.set_high_watermark(3);
        log.roll().unwrap();
    }
    let clean = || {
        let (partition, cleaned) = case.manager.clean_filthiest(CleanerMemory::default(), &|_| Duration::ZERO)?;
        Some((partition.topic.to_string(), cleaned.map(drop).map_err(|error| error.is_disk_full())))
    };
    let usable_bytes = RESERVE_BYTES / 8 + 20_000;
    case.leave(usable_bytes);
    assert_eq!(clean(), Some(("large".to_owned(), Err(true))));
    assert_eq!(case.usable_bytes(), usable_bytes, "the partial output is removed");
    case.leave(usable_bytes);
    assert_eq!(clean(), Some(("small".to_owned(), Ok(()))));
    case.leave(RESERVE_BYTES);
    assert_eq!(clean(), None);
    case.bench.clock.advance(300_000);
    assert_eq!(clean(), Some(("large".to_owned(), Ok(()))));
}
