//! Indexes that are rebuilt while the log is in use.

use std::fs;

use kedge_log::{LogConfig, PartitionLog};

use crate::support::{Disk, batch, of_client};

const NOW_MS: i64 = 1_700_000_000_000;

/// A log whose sealed segment has two expired batches, then a recent one with a damaged header, and no time index.
fn damaged_log() -> (Disk, PartitionLog) {
    let disk = Disk::new(NOW_MS, 16, LogConfig { retention_ms: 1_000, ..Default::default() });
    let log = disk.open(false, 0);
    for timestamp_ms in [NOW_MS - 6_000, NOW_MS - 5_000, NOW_MS] {
        log.append_as_leader(&batch(timestamp_ms, 1, 5_000, None), of_client(0)).unwrap();
    }
    log.roll().unwrap();
    log.close().unwrap();
    fs::remove_file(disk.directory.path().join("00000000000000000000.timeindex")).unwrap();
    let log = disk.open(true, 0);
    log.set_high_watermark(3);

    let path = disk.directory.path().join("00000000000000000000.log");
    let mut bytes = fs::read(&path).unwrap();
    let magic_position = bytes.len() / 3 * 2 + 16;
    bytes[magic_position] = 9;
    fs::write(path, bytes).unwrap();
    (disk, log)
}

#[test]
fn a_failed_rebuild_does_not_make_a_segment_expire() {
    let (_disk, log) = damaged_log();
    for _ in 0..2 {
        log.apply_retention().unwrap_err();
    }
    assert_eq!(log.segment_base_offsets(), [0, 3]);
}

#[test]
fn a_damaged_segment_below_the_log_start_is_deleted() {
    let (_disk, log) = damaged_log();
    log.advance_log_start_offset(3).unwrap();
    assert_eq!(log.apply_retention().unwrap(), 1);
}
