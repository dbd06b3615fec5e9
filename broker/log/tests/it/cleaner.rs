//! Compaction as readers see it: whatever is written, whenever the process dies and whatever happens to the log meanwhile, the newest
//! record of every key is what it was, at the same offset.

use std::collections::BTreeMap;

use bytes::Bytes;
use kedge_log::{AppendOptions, AppendOrigin, CleanerMemory, Clock, LogConfig, PartitionLog};
use kedge_protocol::batch::{BatchBuilder, BatchHeader, BatchIter, ControlType, RecordIter, decompress, rewrite};

use crate::support::{Disk, Random, START_MS, lose_power, of_client};

const DELETE_RETENTION_MS: i64 = 500;
const IDEMPOTENT_PRODUCER: i64 = 7;

/// A record as it was written. Its transaction is an index into [`Run::aborted`].
#[derive(Debug, Clone, PartialEq)]
struct Written {
    key: String,
    value: Option<String>,
    timestamp_ms: i64,
    transaction: Option<usize>,
}

struct Run {
    rng: Random,
    disk: Disk,
    log: PartitionLog,
    written: BTreeMap<i64, Written>,
    /// By transaction; None while it is open.
    aborted: Vec<Option<bool>>,
    /// Open transactions by producer id.
    open: BTreeMap<i64, usize>,
    sequences: BTreeMap<i64, i32>,
    leader_epochs: Vec<(i32, i64)>,
    /// Offset and timestamp of every record that was read last, markers too.
    times: Vec<(i64, i64)>,
    cleaned_to: Option<i64>,
}

impl Run {
    fn new(seed: u64) -> Run {
        let mut rng = Random::new(seed);
        let open_files_max = 3 + rng.below(20) as usize;
        let config = LogConfig {
            segment_bytes: 600 + rng.below(2_000) as u32,
            index_interval_bytes: rng.below(400) as u32,
            cleanup_compact: true,
            cleanup_delete: false,
            delete_retention_ms: DELETE_RETENTION_MS,
            file_delete_delay_ms: rng.below(2) as i64 * 50,
            ..Default::default()
        };
        let disk = Disk::new(START_MS, open_files_max, config);
        let log = disk.open(false, 0);
        Run {
            rng,
            disk,
            log,
            written: BTreeMap::new(),
            aborted: Vec::new(),
            open: BTreeMap::new(),
            sequences: BTreeMap::new(),
            leader_epochs: vec![(0, 0)],
            times: Vec::new(),
            cleaned_to: None,
        }
    }

    fn step(&mut self) {
        self.disk.clock.advance(1 + self.rng.below(40) as i64);
        match self.rng.below(100) {
            0..62 => self.append_data(),
            62..75 => self.append_in_transaction(),
            75..80 => self.log.roll().unwrap(),
            80..84 => {
                let leader_epoch = self.leader_epochs.last().unwrap().0 + 1 + self.rng.below(2);
                self.leader_epochs.push((leader_epoch, self.log.log_end_offset()));
                self.log.assign_leader_epoch(leader_epoch);
            }
            84..88 => self.disk.cache.close_idle(self.rng.below(100) as i64),
            88..92 => drop(self.disk.cache.remove_deleted().unwrap()),
            92..94 => self.clean(),
            _ => self.append_data(),
        }
    }

    fn append_data(&mut self) {
        let producer_id = if self.rng.percent(50) { IDEMPOTENT_PRODUCER } else { -1 };
        self.append(producer_id, None);
    }

    /// Begins a transaction, goes on with it, or ends it.
    fn append_in_transaction(&mut self) {
        let producer_id = 100 + self.rng.below(3) as i64;
        match self.open.get(&producer_id).copied() {
            Some(transaction) if self.rng.percent(80) => {
                let is_aborted = self.rng.percent(50);
                let control_type = if is_aborted { ControlType::Abort } else { ControlType::Commit };
                let mut marker = BatchBuilder::new(0).producer(producer_id, 0, -1).transactional().control();
                marker.append_control(self.disk.clock.now_ms(), control_type, &[0, 0, 0, 0, 0, 3]);
                self.store(&marker.build(), AppendOrigin::Coordinator);
                self.aborted[transaction] = Some(is_aborted);
                self.open.remove(&producer_id);
            }
            Some(transaction) => self.append(producer_id, Some(transaction)),
            None => {
                self.aborted.push(None);
                self.open.insert(producer_id, self.aborted.len() - 1);
                self.append(producer_id, Some(self.aborted.len() - 1));
            }
        }
    }

    fn append(&mut self, producer_id: i64, transaction: Option<usize>) {
        let mut builder = BatchBuilder::new(0);
        let count = 1 + self.rng.below(4);
        if producer_id >= 0 {
            let sequence = self.sequences.entry(producer_id).or_default();
            builder = builder.producer(producer_id, 0, *sequence);
            *sequence += count;
        }
        if transaction.is_some() {
            builder = builder.transactional();
        }
        let mut records = Vec::new();
        for _ in 0..count {
            let key = format!("key {}", self.rng.below(12));
            let value = self.rng.percent(75).then(|| "v".repeat(self.rng.below(60) as usize));
            let timestamp_ms = self.disk.clock.now_ms() - self.rng.below(20) as i64;
            let header = ("header", Some(key.as_bytes()));
            builder.append(timestamp_ms, Some(key.as_bytes()), value.as_ref().map(String::as_bytes), &[header]);
            records.push(Written { key, value, timestamp_ms, transaction });
        }
        let plain = builder.build();
        let header = BatchHeader::parse(&plain).unwrap();
        let body: Vec<_> = RecordIter::new(header, &plain[61..]).map(Result::unwrap).collect();
        let codec = self.rng.below(5) as i16;
        let batch = rewrite(&BatchHeader { attributes: header.attributes | codec, ..header }, &body, None);
        let first_offset = self.store(&Bytes::from(batch), AppendOrigin::Client);
        self.written.extend((first_offset..).zip(records));
    }

    fn store(&mut self, batch: &Bytes, origin: AppendOrigin) -> i64 {
        let leader_epoch = self.leader_epochs.last().unwrap().0;
        let options = AppendOptions { leader_epoch, origin, zstd_allowed: true };
        let info = self.log.append_as_leader(batch, options).unwrap();
        self.log.set_high_watermark(info.last_offset + 1);
        info.first_offset
    }

    fn memory(&mut self) -> CleanerMemory {
        let dedupe_buffer_bytes = if self.rng.percent(30) { 24 * self.rng.below(12) as usize } else { 1 << 20 };
        CleanerMemory { dedupe_buffer_bytes, load_factor: 0.9, io_buffer_bytes: 1 + self.rng.below(3_000) as usize }
    }

    fn clean(&mut self) {
        let memory = self.memory();
        if let Some(cleaned) = self.log.clean(self.cleaned_to, memory, &|_| true).unwrap() {
            assert!(
                cleaned.cleaned_to > self.cleaned_to.unwrap_or(0) && cleaned.cleaned_to <= self.log.high_watermark()
            );
            self.cleaned_to = Some(cleaned.cleaned_to);
            let mut keys: Vec<_> =
                self.read().into_iter().take_while(|(offset, _)| *offset < cleaned.cleaned_to).collect();
            keys.sort_by(|(_, one), (_, other)| one.key.cmp(&other.key));
            let twin = keys.windows(2).find(|pair| pair[0].1.key == pair[1].1.key);
            assert!(twin.is_none(), "{twin:?} are both left below {}", cleaned.cleaned_to);
        }
    }

    fn read(&mut self) -> BTreeMap<i64, Written> {
        self.read_from(0)
    }

    /// Every record from an offset on, through fetches of any size.
    fn read_from(&mut self, start_offset: i64) -> BTreeMap<i64, Written> {
        let mut records = BTreeMap::new();
        self.times.clear();
        let mut next_offset = start_offset;
        while next_offset < self.log.log_end_offset() {
            let max_bytes = 1 + self.rng.below(2_000) as usize;
            let slice = self.log.read(next_offset, max_bytes, self.log.log_end_offset(), true).unwrap();
            let bytes = slice.read_bytes().unwrap();
            if bytes.is_empty() {
                let missed = self.written.range(next_offset..).next();
                assert!(missed.is_none(), "nothing to read at {next_offset}, where {missed:?} comes");
                break;
            }
            for view in BatchIter::new(&bytes).filter_map(Result::ok) {
                view.validate_crc().unwrap();
                assert!(view.header.last_offset() >= next_offset);
                next_offset = view.header.next_offset();
                let body = decompress(view.header.compression(), view.body(), 1 << 20).unwrap();
                for record in RecordIter::new(view.header, &body).map(Result::unwrap) {
                    self.times.push((record.record_offset, record.timestamp_ms));
                    if view.header.is_control() {
                        continue;
                    }
                    let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
                    let key = text(record.key.unwrap());
                    assert_eq!(record.headers().collect::<Vec<_>>(), [(&b"header"[..], Some(key.as_bytes()))]);
                    let transaction = self.written[&record.record_offset].transaction;
                    let (value, timestamp_ms) = (record.value.map(text), record.timestamp_ms);
                    records.insert(record.record_offset, Written { key, value, timestamp_ms, transaction });
                }
            }
        }
        records
    }

    /// What a consumer of committed records knows of each key in the end.
    fn newest(&self, records: &BTreeMap<i64, Written>) -> BTreeMap<String, (i64, String)> {
        let mut newest = BTreeMap::new();
        for (offset, record) in records {
            if record.transaction.is_some_and(|transaction| self.aborted[transaction] != Some(false)) {
                continue;
            }
            match &record.value {
                Some(value) => newest.insert(record.key.clone(), (*offset, value.clone())),
                None => newest.remove(&record.key),
            };
        }
        newest
    }

    fn verify(&mut self, seed: u64) {
        let records = self.read();
        for (offset, record) in &records {
            assert_eq!(record, &self.written[offset], "seed {seed}: record {offset}");
        }
        assert_eq!(self.newest(&records), self.newest(&self.written), "seed {seed}");
        let dirty = self.cleaned_to.unwrap_or(0).max(self.log.segment_base_offsets().pop().unwrap());
        let untouched = self.written.range(dirty..).map(|(offset, _)| offset);
        assert!(untouched.clone().all(|offset| records.contains_key(offset)), "seed {seed}: lost above {dirty}");
        for _ in 0..3 {
            let timestamp_ms = self.disk.clock.now_ms() - self.rng.below(400) as i64;
            let found = self.log.offset_for_timestamp(timestamp_ms).unwrap();
            let expected = self.times.iter().find(|(_, written_ms)| *written_ms >= timestamp_ms);
            assert_eq!(found.map(|found| (found.record_offset, found.timestamp_ms)), expected.copied(), "seed {seed}");
        }
        let newest = self.log.offset_of_max_timestamp().unwrap().map(|found| (found.record_offset, found.timestamp_ms));
        let newest_ms = self.times.iter().map(|(_, written_ms)| *written_ms).max();
        assert_eq!(newest, self.times.iter().find(|(_, at)| Some(*at) == newest_ms).copied(), "seed {seed}");
        // An epoch without a record is forgotten by a start.
        let has_record = |(_, start_offset): &(i32, i64)| *start_offset < self.log.log_end_offset();
        let known: Vec<_> = self.log.leader_epochs().into_iter().filter(has_record).collect();
        assert_eq!(known, self.epochs_of_records(), "seed {seed}");
        for (producer_id, entry) in self.log.producers() {
            let last_sequence = entry.batches.back().map_or(-1, |batch| batch.last_sequence);
            assert_eq!(last_sequence + 1, self.sequences[&producer_id], "seed {seed}: producer {producer_id}");
            let is_open = entry.current_txn_start_offset.is_some();
            assert_eq!(is_open, self.open.contains_key(&producer_id), "seed {seed}: producer {producer_id}");
        }
        assert_eq!(self.log.producers().len(), self.sequences.len(), "seed {seed}");
    }

    fn epochs_of_records(&self) -> Vec<(i32, i64)> {
        let next_starts = self.leader_epochs[1..].iter().map(|(_, start_offset)| *start_offset);
        let ends = next_starts.chain([self.log.log_end_offset()]);
        self.leader_epochs
            .iter()
            .copied()
            .zip(ends)
            .filter(|((_, start), end)| start < end)
            .map(|(epoch, _)| epoch)
            .collect()
    }

    fn reopen(&mut self, clean: bool, recovery_point: i64) {
        let high_watermark = self.log.high_watermark();
        self.log.release();
        self.log = self.disk.open(clean, recovery_point);
        self.log.set_high_watermark(high_watermark);
    }
}

#[test]
fn the_newest_record_of_every_key_outlives_any_death() {
    let (mut deaths, mut cleanings) = (0, 0);
    let seeds = if std::env::var_os("KEDGE_LONG").is_some() { 150 } else { 30 };
    for seed in 0..seeds {
        let mut run = Run::new(seed);
        for round in 0..4 {
            for _ in 0..10 + run.rng.below(50) {
                run.step();
            }
            run.verify(seed);
            run.log.flush().unwrap();
            let memory = run.memory();
            // A cleaning of some segments changes files some fifty times.
            run.disk.file_system.faults.die_after(run.rng.below(60) as i64);
            let cleaned = run.log.clean(run.cleaned_to, memory, &|_| true);
            if run.disk.file_system.faults.never_fail() {
                deaths += 1;
                lose_power(&run.disk.file_system, &mut Random::new(seed ^ round));
                // The checkpoint may be as old as it likes.
                let recovery_point = run.rng.below(run.log.recovery_point() as u64 + 1) as i64;
                run.reopen(false, recovery_point);
            } else if let Some(cleaned) = cleaned.unwrap() {
                cleanings += 1;
                run.cleaned_to = Some(cleaned.cleaned_to);
            }
            run.verify(seed);
            run.log.close().unwrap();
            run.reopen(true, 0);
            run.verify(seed);
        }
    }
    assert!(deaths > seeds * 2 / 3 && cleanings > seeds * 4 / 15, "{deaths} deaths, {cleanings} cleanings");
}

/// What must be so when nothing runs.
fn assert_tidy(run: &Run) {
    let names: Vec<String> = std::fs::read_dir(run.disk.directory.path())
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    assert!(!names.iter().any(|name| name.ends_with(".cleaned") || name.ends_with(".swap")), "{names:?}");
}

/// A log of many small segments, all of it stable and dirty.
fn dirty_run(seed: u64) -> Run {
    let mut run = Run::new(seed);
    for _ in 0..200 {
        run.disk.clock.advance(10);
        run.append_data();
    }
    run.log.roll().unwrap();
    run
}

/// What runs beside a cleaning comes at any moment of it: before the first read, between two batches, just before a segment is put in
/// its place.
#[test]
fn whatever_happens_to_a_log_meanwhile_wins() {
    type Event = fn(&PartitionLog, i64);
    let events: [(&str, bool, Event); 5] = [
        ("truncation", true, |log, middle| assert!(log.truncate_to(middle).unwrap())),
        ("a new start", true, |log, middle| log.truncate_fully_and_start_at(middle).unwrap()),
        ("DeleteRecords and retention", true, |log, middle| {
            log.advance_log_start_offset(middle).unwrap();
            assert!(log.apply_retention().unwrap() > 0);
        }),
        ("a roll", false, |log, _| log.roll().unwrap()),
        ("a flush and idle files", false, |log, _| {
            log.flush().unwrap();
            log.release();
        }),
    ];
    let mut voided = 0;
    for (what, is_disruption, event) in events {
        for moment in [1, 5, 30, 100, 150, 190, 230, 300] {
            let mut run = dirty_run(moment);
            // A truncation takes whole batches, so it goes to the first record of one.
            let bytes = run.log.read(run.log.log_end_offset() / 2, 1, i64::MAX, true).unwrap().read_bytes().unwrap();
            let middle = BatchHeader::parse(&bytes).unwrap().base_offset;
            let calls = std::cell::Cell::new(0);
            let cleaned = run.log.clean(None, CleanerMemory::default(), &|_| {
                calls.set(calls.get() + 1);
                if calls.get() == moment {
                    event(&run.log, middle);
                }
                true
            });
            let cleaned = cleaned.unwrap_or_else(|error| panic!("{what} at {moment}: {error}"));
            assert!(is_disruption || cleaned.is_some(), "{what} at {moment}");
            voided += i32::from(cleaned.is_none());
            assert_tidy(&run);
            // The newest record of a key stays if the event leaves it; a cut below the high watermark may take all of a key.
            let mut newest = run.newest(&run.written);
            match what {
                "truncation" => drop(run.written.split_off(&middle)),
                "a new start" => run.written.clear(),
                "DeleteRecords and retention" => run.written = run.written.split_off(&middle),
                _ => {}
            }
            newest.retain(|_, (offset, _)| run.written.contains_key(offset));
            let start_offset = run.log.log_start_offset();
            for recovered in [false, true] {
                if recovered {
                    run.reopen(false, 0);
                }
                let records = run.read_from(start_offset);
                let mut left = run.newest(&records);
                left.retain(|key, _| newest.contains_key(key));
                assert_eq!(left, newest, "{what} at {moment}, {recovered}");
            }
        }
    }
    assert!(voided > 10, "{voided} cleanings came to nothing");
}

#[test]
fn readers_and_writers_notice_nothing() {
    let run = dirty_run(5);
    let before = run.log.read(0, 1 << 20, i64::MAX, true).unwrap();
    let bytes = before.read_bytes().unwrap();
    let (log, cache) = (&run.log, &run.disk.cache);
    let is_over = std::sync::atomic::AtomicBool::new(false);
    std::thread::scope(|scope| {
        for reader in 0..2 {
            let is_over = &is_over;
            scope.spawn(move || {
                while !is_over.load(std::sync::atomic::Ordering::Acquire) {
                    let mut next_offset = 0;
                    while next_offset < log.high_watermark() {
                        let high_watermark = log.high_watermark();
                        let slice = log.read(next_offset, 700, high_watermark, true).unwrap();
                        let bytes = slice.read_bytes().unwrap();
                        // A later cleaning may have left nothing below a high watermark of a moment ago.
                        assert!(!bytes.is_empty() || log.high_watermark() > high_watermark, "stuck at {next_offset}");
                        for view in BatchIter::new(&bytes).filter_map(Result::ok) {
                            view.validate_crc().unwrap();
                            assert!(view.header.last_offset() >= next_offset);
                            next_offset = view.header.next_offset();
                        }
                    }
                    log.offset_for_timestamp(START_MS + 500 * reader).unwrap();
                    cache.close_idle(0);
                }
            });
        }
        let mut cleaned_to = None;
        for round in 0..40 {
            for key in 0..20 {
                let batch = crate::support::batch(START_MS + round, 1 + key % 3, 40, None);
                log.set_high_watermark(log.append_as_leader(&batch, of_client(9)).unwrap().last_offset + 1);
            }
            log.roll().unwrap();
            let cleaned = log.clean(cleaned_to, CleanerMemory::default(), &|_| true).unwrap();
            cleaned_to = Some(cleaned.expect("each round has something to clean").cleaned_to);
            cache.remove_deleted().unwrap();
        }
        is_over.store(true, std::sync::atomic::Ordering::Release);
    });
    assert_eq!(before.read_bytes().unwrap(), bytes, "who has a file open reads on in it");
    assert!(run.log.size_bytes() < 10_000, "{} bytes are left", run.log.size_bytes());
}

/// Leader and follower clean by themselves, so a follower meets any gap that its leader has.
#[test]
fn a_follower_of_a_compacted_log_ends_where_it_ends() {
    let mut run = dirty_run(8);
    run.clean();
    let directory = tempfile::tempdir().unwrap();
    let follower = run.disk.open_in(directory.path(), false, 0);
    while follower.log_end_offset() < run.log.log_end_offset() {
        let bytes = run.log.read(follower.log_end_offset(), 500, i64::MAX, true).unwrap().read_bytes().unwrap();
        assert!(follower.append_as_follower(&bytes).unwrap().is_some());
    }
    let records = run.read();
    assert!(records.len() < 15, "of 12 keys");
    let leader = std::mem::replace(&mut run.log, follower);
    assert_eq!(run.read(), records);
    let sequences = |log: &PartitionLog| log.producers()[0].1.batches.back().map(|batch| batch.last_sequence);
    assert_eq!((run.log.producers().len(), sequences(&run.log)), (1, sequences(&leader)));
}

/// A write or sync that fails costs the cleaning, or takes the log offline; the records stay as they are.
#[test]
fn failing_disks_lose_nothing() {
    let (mut failures, mut offline) = (0, 0);
    for seed in 0..60 {
        let mut run = dirty_run(seed);
        run.log.flush().unwrap();
        run.disk.file_system.faults.fail_after(seed as i64);
        let cleaned = run.log.clean(None, CleanerMemory::default(), &|_| true);
        run.disk.file_system.faults.never_fail();
        if let Err(error) = cleaned {
            assert!(error.is_storage(), "{error}");
            failures += 1;
            offline += i32::from(run.log.is_offline());
            if !run.log.is_offline() {
                assert_tidy(&run);
            }
        }
        run.verify(seed);
        run.reopen(false, 0);
        run.verify(seed);
    }
    assert!(failures > 20 && offline == 0, "{failures} failures, {offline} logs offline");
}
