//! Slices that clients keep, and searches over many segments.

use super::*;

fn kept_slice(bench: &Bench, offset: i64) -> FetchSlice {
    let mut slice = bench.log.read(offset, 1, i64::MAX, true).unwrap();
    slice.limit_descriptor();
    slice
}

fn is_open(slice: &FetchSlice) -> bool {
    slice.file.as_ref().unwrap().kept_open().is_some()
}

fn with_segments(count: i64) -> Bench {
    let bench = Bench::new(LogConfig::default());
    for _ in 0..count {
        bench.append(1);
        bench.log.roll().unwrap();
    }
    bench
}

#[test]
fn kept_slices_stay_within_the_file_cache_and_are_all_readable() {
    let bench = with_segments(200);
    let mut slices: Vec<FetchSlice> = (0..200).map(|offset| kept_slice(&bench, offset)).collect();
    let open_count = slices.iter().filter(|slice| is_open(slice)).count();
    assert_eq!(open_count, 16);
    for (slice, offset) in slices.iter_mut().zip(0..) {
        slice.check(SliceCheck::Everything).unwrap();
        assert_eq!(validate_crc(&slice.read_bytes().unwrap()).unwrap().base_offset, offset);
        assert!(bench.cache.open_count() + open_count <= 64);
    }
    drop(slices);
    assert!(is_open(&kept_slice(&bench, 0)));
}

#[test]
fn a_slice_without_its_descriptor_never_reads_a_later_segment_of_the_same_name() {
    for is_reloaded in [false, true] {
        let mut bench = with_segments(3);
        let _leases: Vec<FetchSlice> = (0..16).map(|_| kept_slice(&bench, 0)).collect();
        let mut slice = kept_slice(&bench, 2);
        assert!(!is_open(&slice));
        if is_reloaded {
            bench.log.close().unwrap();
            bench.reopen(true);
        }
        bench.log.truncate_to(1).unwrap();
        bench.append(1);
        bench.log.roll().unwrap();
        bench.append(5);
        assert_eq!(bench.fetch(2, 1, i64::MAX, true), [(2, 6)]);
        assert_eq!(slice.read_bytes().unwrap().len(), 0);
        slice.check(SliceCheck::Everything).unwrap();
        assert!(slice.is_empty());
    }
}

#[test]
fn searches_by_time_agree_with_a_scan_while_the_log_changes() {
    let bench = Bench::new(LogConfig::default());
    let (mut random, mut times) = (kedge_protocol::sample::seeded(1), Vec::new());
    for step in 0..400 {
        match random() % 10 {
            0..3 => bench.log.roll().unwrap(),
            3 => {
                times.truncate(times.len().saturating_sub(random() as usize % 4));
                bench.log.truncate_to(times.len() as i64).unwrap();
            }
            _ => {
                times.push(START_MS + step + (random() % 100) as i64);
                bench.log.append_as_leader(&batch(times[times.len() - 1], 1), OPTIONS).unwrap();
            }
        }
        let first_from = |wanted_ms: i64| times.iter().position(|ms| *ms >= wanted_ms).map(|offset| offset as i64);
        for wanted_ms in [(); 3].map(|()| START_MS + (random() % 500) as i64) {
            let found = bench.log.offset_for_timestamp(wanted_ms).unwrap();
            assert_eq!(found.map(|found| found.record_offset), first_from(wanted_ms), "step {step}");
        }
        let found = bench.log.offset_of_max_timestamp().unwrap().map(|found| found.record_offset);
        assert_eq!(found, times.iter().max().and_then(|ms| first_from(*ms)), "step {step}");
    }
}
