//! Damages stored records, as a failing disk does.

use std::{
    fs::File,
    io::{self, Read},
    os::unix::fs::FileExt,
    path::Path,
};

use kedge_protocol::{
    messages::{
        ListOffsetsRequest,
        list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
    },
    split_mix::{Random, mix},
};
use kedge_real_parts::PartsError;

use super::{
    clients, inspect,
    segment_damage::{Damage, DamageKind, pick},
    server::Server,
    verdict::{COMPACTED_TOPICS, DATA_TOPICS},
};
use crate::{cluster::ask_each, recovery::PARTITIONS, requests};

/// A segment can be too small, and a running broker can delete it at any time.
const ATTEMPTS: usize = 10;

/// The records of one partition that a round may damage.
pub(super) struct Target {
    partition: String,
    end_offset: i64,
    has_consumers: bool,
    seed: u64,
}

/// Asks a healthy cluster which records of the [`DATA_TOPICS`] every replica has, and no consumer will read again. A follower or a
/// consumer would get other records with their damage, if no scrub had found that yet.
pub(super) fn targets(bootstrap: &str, seed: u64) -> Result<Vec<Target>, PartsError> {
    let mut random = Random::new(mix(seed));
    let mut targets = Vec::new();
    for topic in DATA_TOPICS {
        for index in 0..PARTITIONS {
            let mut end_offset = high_watermark(bootstrap, topic, index)?;
            for group in clients::groups_of(topic) {
                end_offset = end_offset.min(committed_offset(bootstrap, group, topic, index)?);
            }
            let has_consumers = !COMPACTED_TOPICS.contains(&topic);
            targets.push(Target {
                partition: format!("{topic}-{index}"),
                end_offset,
                has_consumers,
                seed: random.next_u64(),
            });
        }
    }
    Ok(targets)
}

fn high_watermark(bootstrap: &str, topic: &str, partition_index: i32) -> Result<i64, PartsError> {
    const LATEST: i64 = -1;
    let partitions = vec![ListOffsetsPartition { partition_index, timestamp: LATEST, ..Default::default() }];
    let topics = vec![ListOffsetsTopic { name: topic.to_owned(), partitions }];
    let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
    ask_each(bootstrap, 5, &request, |answer| {
        answer.topics.first()?.partitions.first().filter(|it| it.error_code == 0).map(|it| it.offset)
    })
}

fn committed_offset(bootstrap: &str, group: &str, topic: &str, index: i32) -> Result<i64, PartsError> {
    ask_each(bootstrap, 5, &requests::offset_fetch(group, topic, &[index]), |answer| {
        let partition = answer.topics.first()?.partitions.first()?;
        (answer.error_code == 0 && partition.error_code == 0).then_some(partition.committed_offset)
    })
}

impl Target {
    /// Damages the broker's replica in one place, and returns a log line about it. `None` if it has too few such records.
    pub(super) fn damage(&self, broker: &Server, kind: DamageKind) -> Option<String> {
        let mut random = Random::new(self.seed);
        (0..ATTEMPTS).find_map(|_| match self.try_damage(broker, kind, &mut random) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            result => result.unwrap(),
        })
    }

    fn try_damage(&self, broker: &Server, kind: DamageKind, random: &mut Random) -> io::Result<Option<String>> {
        let mut segments = inspect::segments(broker, &self.partition)?;
        segments.retain(|path| base_offset(path) <= self.end_offset);
        if self.has_consumers {
            // A fetch also walks over the batches before its offset, and would return one whose offset was raised.
            segments.pop();
        }
        // Recovery reads only the newest segments, which a long run would otherwise hardly hit.
        let takes_newest = random.one_in(2);
        let Some(index) = pick(segments.len(), random) else { return Ok(None) };
        let path = &segments[if takes_newest { segments.len() - 1 } else { index }];
        // One descriptor reads and writes, because compaction can give the name to another file in between.
        let mut file = File::options().read(true).write(true).open(path)?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        let Some(damage) = Damage::choose(kind, &bytes, base_offset(path)..self.end_offset, random) else {
            return Ok(None);
        };
        file.write_all_at(&damage.bytes, damage.position as u64)?;
        Ok(Some(format!("{}: {damage}", path.display())))
    }
}

fn base_offset(segment: &Path) -> i64 {
    segment.file_stem().and_then(|stem| stem.to_str()?.parse().ok()).expect("a segment is named after its offset")
}
