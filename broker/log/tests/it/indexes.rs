//! Indexes that are rebuilt while the log is in use.

use std::{fs, path::Path, sync::Arc};

use kedge_log::{AppendOptions, AppendOrigin, FileCache, LogConfig, ManualClock, PartitionLog};

use crate::support::{batch, fast_directory, fault_file_system, open_log};

const NOW_MS: i64 = 1_700_000_000_000;

/// A log whose sealed segment has two expired batches, then a recent one with a damaged header, and no time index.
fn damaged_log(directory: &Path) -> PartitionLog {
    let cache = FileCache::new(fault_file_system(), Arc::new(ManualClock::new(NOW_MS)), 16);
    let config = LogConfig { retention_ms: 1_000, ..Default::default() };
    let log = open_log(&cache, directory, &config, false, 0);
    let options = AppendOptions { leader_epoch: 0, origin: AppendOrigin::Client, zstd_allowed: true };
    for timestamp_ms in [NOW_MS - 6_000, NOW_MS - 5_000, NOW_MS] {
        log.append_as_leader(&batch(timestamp_ms, 1, 5_000, None), options).unwrap();
    }
    log.roll().unwrap();
    log.close().unwrap();
    fs::remove_file(directory.join("00000000000000000000.timeindex")).unwrap();
    let log = open_log(&cache, directory, &config, true, 0);
    log.set_high_watermark(3);

    let path = directory.join("00000000000000000000.log");
    let mut bytes = fs::read(&path).unwrap();
    let magic_position = bytes.len() / 3 * 2 + 16;
    bytes[magic_position] = 9;
    fs::write(path, bytes).unwrap();
    log
}

#[test]
fn a_failed_rebuild_does_not_make_a_segment_expire() {
    let directory = fast_directory();
    let log = damaged_log(directory.path());
    for _ in 0..2 {
        log.apply_retention().unwrap_err();
    }
    assert_eq!(log.segment_base_offsets(), [0, 3]);
}

#[test]
fn a_damaged_segment_below_the_log_start_is_deleted() {
    let directory = fast_directory();
    let log = damaged_log(directory.path());
    log.advance_log_start_offset(3).unwrap();
    assert_eq!(log.apply_retention().unwrap(), 1);
}
