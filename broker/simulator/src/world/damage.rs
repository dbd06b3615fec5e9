//! Damages old batches on every broker while the other faults go on, and checks that the scrub repairs them all.
//!
//! No batch is damaged on two brokers, and only batches that two brokers have are chosen. So nothing may be lost.

use std::{fs, path::PathBuf, time::Duration};

use kedge_log::{
    OsFileSystem, TopicPartition,
    checkpoint::{HIGH_WATERMARK_CHECKPOINT, read_offset_checkpoint},
};
use kedge_metadata_state::BrokerId;
use kedge_net::context::RequestContext;
use kedge_protocol::{
    ApiKey,
    batch::BatchIter,
    scrub::{Action, ReplicaStatus, ScrubRequest},
};

use super::{Checked, World};
use crate::{
    failing_disk::flip_bit,
    load::{TOPICS, places},
    oracle::Place,
    plan::BROKERS,
};

pub(super) const PROPERTIES: &str = "log.segment.bytes=2000\nlog.index.interval.bytes=300\n\
    log.flush.offset.checkpoint.interval.ms=500\nreplica.high.watermark.checkpoint.interval.ms=200\nkedge.scrub.interval.ms=1500\n";

/// Shorter than the scrub's interval, after which a replica gets missing records back from the others.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_millis(500);

fn places_with_two_copies() -> impl Iterator<Item = Place> {
    places(false).filter(|place| TOPICS.iter().any(|topic| topic.name == place.topic && topic.min_insync_replicas > 1))
}

impl World {
    /// In one batch of each partition, this flips a bit, or zeroes a range of bytes as a torn sector does.
    pub(super) fn damage_batches(&mut self, broker_id: BrokerId) {
        let checkpoint = self.site.config(broker_id).log_dirs[0].join(HIGH_WATERMARK_CHECKPOINT);
        let high_watermarks = read_offset_checkpoint(&OsFileSystem, &checkpoint).expect("a checkpoint");
        for place in places_with_two_copies() {
            // Recovery takes later damage for a torn write, and a consumer is served damage that no scrub has found yet.
            let committed =
                high_watermarks.get(&TopicPartition::new(place.topic, place.partition)).copied().unwrap_or(0);
            let limit = committed.min(self.witness.report(|oracle| oracle.position("early", place)));
            let segments = self.segments(broker_id, place);
            let old: Vec<&PathBuf> = segments.iter().filter(|(base, _)| *base < limit).map(|(_, path)| path).collect();
            let Some(newest) = old.last() else { continue };
            let path = if self.random.one_in(2) { *newest } else { self.random.one_of(&old) };
            let mut bytes = fs::read(path).expect("a segment");
            let intact = BatchIter::new(&bytes).map_while(|batch| batch.ok().filter(|it| it.validate_crc().is_ok()));
            let own = intact.filter(|batch| batch.header.base_offset % 3 == i64::from(broker_id) - 1);
            let own = own.filter(|batch| batch.header.next_offset() < limit);
            let batches: Vec<(usize, usize)> = own.map(|batch| (batch.position, batch.bytes.len())).collect();
            if batches.is_empty() {
                continue;
            }
            let (position, size_bytes) = self.random.one_of(&batches);
            let batch = &mut bytes[position..position + size_bytes];
            let byte = flip_bit(batch, &mut self.random);
            if self.random.one_in(6) {
                batch[byte..].fill(0);
            }
            fs::write(path, bytes).expect("the segment can be written");
            self.witness
                .tell(format_args!("broker {broker_id} has a damaged batch in {place}, at byte {position}+{byte}"));
        }
    }

    /// Does what `kedge scrub` does for one broker.
    pub(super) fn scrub(&mut self, broker_id: BrokerId) -> Checked {
        let ask = |world: &World, action: Action| {
            let context = RequestContext::for_test(ApiKey::KEDGE_SCRUB, 0);
            let request = ScrubRequest::new(action, Vec::new());
            Some(kedge_replica::api::scrub::scrub(&world.services(broker_id)?.replicas, &context, &request).replicas)
        };
        self.run_until("the brokers do not start", World::are_all_serving)?;
        ask(self, Action::Start).expect("it is serving");
        let is_intact = |replica: &ReplicaStatus| replica.pending_bytes().is_none() && replica.damage.is_empty();
        self.run_until("the scrub leaves damage", |world| {
            ask(world, Action::Describe).is_some_and(|all| all.iter().all(is_intact))
        })
    }

    /// No operator accepts a loss here, so a replica whose CRCs are all correct has a record for each of its offsets.
    pub(super) fn check_no_record_is_removed(&self) -> Checked {
        for (broker_id, place) in places_with_two_copies().flat_map(|place| BROKERS.map(|id| (id, place))) {
            let Some(log) = self.log(broker_id, place).filter(|log| !log.is_recovering()) else { continue };
            let bytes = self.content(broker_id, place);
            let intact = BatchIter::new(&bytes).map(|batch| batch.ok().filter(|it| it.validate_crc().is_ok()));
            let records: Option<i64> = intact.map(|batch| Some(i64::from(batch?.header.records_count))).sum();
            let end_offset = log.log_end_offset();
            if let Some(records) = records.filter(|records| *records < end_offset) {
                return Err(format!(
                    "records are removed: broker {broker_id} has {records} of {end_offset} in {place}"
                ));
            }
        }
        Ok(())
    }

    fn content(&self, broker_id: BrokerId, place: Place) -> Vec<u8> {
        let segments = self.segments(broker_id, place).into_iter();
        segments.map(|(_, path)| fs::read(path).expect("a segment")).collect::<Vec<_>>().concat()
    }

    /// With their base offsets.
    fn segments(&self, broker_id: BrokerId, place: Place) -> Vec<(i64, PathBuf)> {
        let directory = self.site.config(broker_id).log_dirs[0].join(place.to_string());
        let paths = fs::read_dir(directory).into_iter().flatten().map(|entry| entry.expect("an entry").path());
        let with_offset = |path: PathBuf| Some((path.file_name()?.to_str()?.strip_suffix(".log")?.parse().ok()?, path));
        let mut segments: Vec<(i64, PathBuf)> = paths.filter_map(with_offset).collect();
        segments.sort();
        segments
    }

    /// Whether the files of every replica hold intact batches, with the right leader epochs and without a gap.
    pub(super) fn is_undamaged(&self) -> bool {
        let is_intact = |broker_id, place| {
            let log = self.log(broker_id, place);
            let epoch_of = |offset| log.as_ref()?.leader_epoch_of(offset);
            let mut next_offset = 0;
            BatchIter::new(&self.content(broker_id, place)).all(|batch| {
                batch.is_ok_and(|it| {
                    it.validate_crc().is_ok()
                        && epoch_of(it.header.base_offset) == Some(it.header.partition_leader_epoch)
                        && std::mem::replace(&mut next_offset, it.header.next_offset()) == it.header.base_offset
                })
            })
        };
        places_with_two_copies().all(|place| BROKERS.into_iter().all(|broker_id| is_intact(broker_id, place)))
    }
}
