//! 1,000 power failures at random moments: unsynced tails cut or flipped, indexes and producer snapshots flipped anywhere, after clean
//! stops too. No synced record is ever lost, no batch with a bad CRC is ever served, look-ups by time find what is there, nothing
//! panics. And the same with writes and syncs that fail while the log is in use.

use bytes::Bytes;
use kedge_log::{Clock, LogConfig, PartitionLog};
use kedge_protocol::batch::{BatchHeader, BatchIter};

use crate::support::{Disk, Random, START_MS, batch, lose_power, of_client};

/// A log under test and what must be in it.
struct Run {
    rng: Random,
    disk: Disk,
    log: PartitionLog,
    /// Stored bytes of each batch with its first and last offset.
    batches: Vec<(i64, i64, Bytes)>,
    /// Records below are synced for sure.
    synced_offset: i64,
    next_sequence: i32,
    leader_epoch: i32,
}

impl Run {
    fn new(seed: u64) -> Run {
        let mut rng = Random::new(seed);
        let open_files_max = 3 + rng.below(20) as usize;
        let config = LogConfig {
            segment_bytes: 1_500 + rng.below(4_000) as u32,
            index_interval_bytes: rng.below(600) as u32,
            ..Default::default()
        };
        let disk = Disk::new(START_MS, open_files_max, config);
        let log = disk.open(false, 0);
        Run { rng, disk, log, batches: Vec::new(), synced_offset: 0, next_sequence: 0, leader_epoch: 0 }
    }

    /// One random operation; an error is what a planted failure may cause.
    fn step(&mut self) -> kedge_log::Result<()> {
        self.disk.clock.advance(1 + self.rng.below(50) as i64);
        match self.rng.below(100) {
            0..70 => self.append(),
            70..85 => {
                self.log.flush()?;
                self.synced_offset = self.log.log_end_offset();
                Ok(())
            }
            85..90 => self.log.roll(),
            90..93 => {
                self.leader_epoch += 1;
                Ok(())
            }
            93..97 => self.truncate(),
            _ => {
                self.disk.cache.close_idle(self.rng.below(100) as i64);
                Ok(())
            }
        }
    }

    fn append(&mut self) -> kedge_log::Result<()> {
        let count = 1 + self.rng.below(6);
        let producer = self.rng.percent(50).then_some((7, 0, self.next_sequence));
        let sent = batch(self.disk.clock.now_ms(), count, self.rng.below(120) as usize, producer);
        let info = self.log.append_as_leader(&sent, of_client(self.leader_epoch))?;
        assert!(!info.is_duplicate);
        if producer.is_some() {
            self.next_sequence += count;
        }
        let mut stored = sent.to_vec();
        kedge_protocol::batch::patch(&mut stored, info.first_offset, self.leader_epoch);
        self.batches.push((info.first_offset, info.last_offset, Bytes::from(stored)));
        Ok(())
    }

    fn truncate(&mut self) -> kedge_log::Result<()> {
        let Some(index) = self.batches.len().checked_sub(1 + self.rng.below(3) as usize) else { return Ok(()) };
        let end_offset = self.batches[index].0;
        // Whatever happens to the cut itself, nobody may count on the records above it any more.
        self.synced_offset = self.synced_offset.min(end_offset);
        self.log.truncate_to(end_offset)?;
        self.batches.truncate(index);
        self.next_sequence = self.last_sequence().map_or(0, |last_sequence| last_sequence + 1);
        Ok(())
    }

    fn last_sequence(&self) -> Option<i32> {
        Some(self.log.producers().first()?.1.batches.back()?.last_sequence)
    }

    fn flip_indexes(&mut self) {
        for entry in std::fs::read_dir(self.disk.directory.path()).unwrap() {
            let path = entry.unwrap().path();
            let extension = path.extension().and_then(|extension| extension.to_str());
            if matches!(extension, Some("index" | "timeindex" | "snapshot")) && self.rng.percent(50) {
                let mut bytes = std::fs::read(&path).unwrap();
                if !bytes.is_empty() {
                    let at = self.rng.below(bytes.len() as u64) as usize;
                    bytes[at] ^= 1 << self.rng.below(8);
                    std::fs::write(&path, bytes).unwrap();
                }
            }
        }
    }

    fn reopen(&mut self, clean: bool, recovery_point: i64) {
        self.log = self.disk.open(clean, recovery_point);
    }

    /// Reads the whole log from every batch on: the synced front is byte for byte what was stored, the rest has good CRCs, and
    /// the leader epochs are those of the batches.
    fn verify(&mut self, seed: u64) {
        let log_end_offset = self.log.log_end_offset();
        assert!(log_end_offset >= self.synced_offset, "seed {seed}: lost {log_end_offset}..{}", self.synced_offset);
        let mut next_offset = 0;
        let mut read_back = Vec::new();
        let mut epochs: Vec<(i32, i64)> = Vec::new();
        while next_offset < log_end_offset {
            let max_bytes = 1 + self.rng.below(2_000) as usize;
            let slice = self.log.read(next_offset, max_bytes, log_end_offset, true).unwrap();
            let bytes = slice.read_bytes().unwrap();
            let before = next_offset;
            for view in BatchIter::new(&bytes).filter_map(Result::ok) {
                view.validate_crc().unwrap_or_else(|error| panic!("seed {seed}: served {error}"));
                next_offset = view.header.next_offset();
                let leader_epoch = view.header.partition_leader_epoch;
                // The CRC leaves the epoch out: a flipped bit in the unsynced tail may make one that goes down, as in Kafka.
                if leader_epoch >= 0 && epochs.last().is_none_or(|(last, _)| leader_epoch > *last) {
                    epochs.push((leader_epoch, view.header.base_offset));
                }
                read_back.push(Bytes::copy_from_slice(view.bytes));
            }
            if next_offset == before {
                // A segment that lost its unsynced end leaves a hole before the next one, in Kafka too.
                assert!(slice.is_empty() && before >= self.synced_offset, "seed {seed}: stuck at {before}");
                next_offset = self.after_hole(before);
            }
        }
        // Kafka writes leader-epoch-checkpoint whenever an epoch begins; here it is written before the recovery point moves,
        // and recovery reads the epochs above that from the batches: no epoch of a record is ever missing or misplaced.
        let known: Vec<_> = self.log.leader_epochs().into_iter().filter(|(_, start)| *start < log_end_offset).collect();
        assert_eq!(known, epochs, "seed {seed}: leader epochs");
        self.verify_times_and_producers(seed, &read_back);
        for (index, (_, last_offset, stored)) in self.batches.iter().enumerate() {
            if *last_offset < self.synced_offset {
                assert_eq!(read_back.get(index), Some(stored), "seed {seed}: batch {index}");
            }
        }
    }

    /// Look-ups by timestamp find the first record that is as late, and the producer is where its last batch left it. (The clock never
    /// goes back, so batches are in the order of their timestamps.)
    fn verify_times_and_producers(&mut self, seed: u64, read_back: &[Bytes]) {
        let header = |bytes: &Bytes| BatchHeader::parse(bytes).unwrap();
        let headers: Vec<BatchHeader> = read_back.iter().map(header).collect();
        for _ in 0..3 {
            let Some(near) = headers.get(self.rng.below(headers.len() as u64 + 1) as usize) else { continue };
            let timestamp_ms = near.max_timestamp - self.rng.below(3) as i64;
            let expected = headers.iter().find(|header| header.max_timestamp >= timestamp_ms);
            let found = self.log.offset_for_timestamp(timestamp_ms).unwrap().map(|found| found.record_offset);
            assert_eq!(found, expected.map(|header| header.base_offset), "seed {seed}: look-up of {timestamp_ms}");
        }
        let last_sent = headers.iter().rev().find(|header| header.producer_id == 7);
        assert_eq!(self.last_sequence(), last_sent.map(|header| header.last_sequence()), "seed {seed}: producer");
    }

    fn after_hole(&self, record_offset: i64) -> i64 {
        let bases = self.log.segment_base_offsets();
        bases.into_iter().find(|base_offset| *base_offset > record_offset).expect("a segment after the hole")
    }

    /// After a crash: what is there now is what must stay.
    fn adopt(&mut self) {
        let log_end_offset = self.log.log_end_offset();
        self.batches.retain(|(_, last_offset, _)| *last_offset < self.synced_offset);
        let from = self.batches.last().map_or(0, |(_, last_offset, _)| last_offset + 1);
        let mut next_offset = from;
        while next_offset < log_end_offset {
            let bytes = self.log.read(next_offset, 1, log_end_offset, true).unwrap().read_bytes().unwrap();
            let Some(view) = BatchIter::new(&bytes).next() else {
                next_offset = self.after_hole(next_offset);
                continue;
            };
            let view = view.unwrap();
            self.batches.push((view.header.base_offset, view.header.last_offset(), bytes.clone()));
            next_offset = view.header.next_offset();
        }
        self.next_sequence = self.last_sequence().map_or(0, |last_sequence| last_sequence + 1);
        self.leader_epoch = self.log.latest_leader_epoch().unwrap_or(0);
    }
}

#[test]
fn a_thousand_power_failures_lose_nothing_synced() {
    let mut recovered_tails = 0;
    for seed in 0..1_000 {
        let mut run = Run::new(seed);
        for _ in 0..2 {
            for _ in 0..5 + run.rng.below(30) {
                run.step().unwrap_or_else(|error| panic!("seed {seed}: {error}"));
            }
            // The checkpoint may be as old as it likes.
            let recovery_point = run.rng.below(run.log.recovery_point() as u64 + 1) as i64;
            let recovery_point = if run.rng.percent(50) { run.log.recovery_point() } else { recovery_point };
            run.log.release();
            lose_power(&run.disk.file_system, &mut Random::new(seed ^ 0xdead));
            run.flip_indexes();
            run.reopen(false, recovery_point);
            recovered_tails += i64::from(run.log.log_end_offset() > run.synced_offset);
            run.verify(seed);
            run.adopt();
            // And it works on: append, stop cleanly, start without a scan.
            run.append().unwrap();
            run.log.close().unwrap();
            run.synced_offset = run.log.log_end_offset();
            run.flip_indexes();
            run.reopen(true, 0);
            run.verify(seed);
        }
    }
    assert!(recovered_tails > 100, "some unsynced tails survive, or the test damages too much: {recovered_tails}");
}

/// The last entry of the active segment's time index tells where the largest timestamp is; an append and a clean stop go on from there.
#[test]
fn a_time_index_entry_that_lost_its_sign_is_not_believed() {
    let mut run = Run::new(1);
    for _ in 0..3 {
        run.append().unwrap();
    }
    run.log.close().unwrap();
    let active = run.log.segment_base_offsets().pop().unwrap();
    let path = run.disk.directory.path().join(format!("{active:020}.timeindex"));
    let mut bytes = std::fs::read(&path).unwrap();
    let sign_at = bytes.len() - 4;
    bytes[sign_at] ^= 0x80;
    std::fs::write(&path, bytes).unwrap();
    run.reopen(true, 0);
    run.append().unwrap();
    run.log.close().unwrap();
    run.verify(1);
}

#[test]
fn failing_writes_and_syncs_lose_nothing_synced() {
    let mut failures = 0;
    for seed in 0..500 {
        let mut run = Run::new(seed);
        for _ in 0..60 {
            if run.rng.percent(10) {
                run.disk.file_system.faults.fail_after(run.rng.below(6) as i64);
            }
            if let Err(error) = run.step() {
                assert!(error.is_storage(), "seed {seed}: {error}");
                failures += 1;
                if !run.log.is_offline() && run.rng.percent(70) {
                    // The log goes on, as it was before the failure.
                    run.disk.file_system.faults.never_fail();
                    run.adopt();
                    run.verify(seed);
                    continue;
                }
                let recovery_point = run.log.recovery_point();
                run.log.release();
                run.disk.file_system.faults.never_fail();
                lose_power(&run.disk.file_system, &mut Random::new(seed ^ 0xbeef));
                run.reopen(false, recovery_point);
                run.verify(seed);
                run.adopt();
            }
        }
        run.disk.file_system.faults.never_fail();
        run.verify(seed);
    }
    assert!(failures > 500, "{failures} failures were planted and met");
}
