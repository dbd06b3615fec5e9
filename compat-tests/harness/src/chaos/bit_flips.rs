//! Damages stored records, as a failing disk does.

use std::{
    fs,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

use kedge_protocol::{batch::BatchIter, split_mix::Random};

use super::verdict::DATA_TOPICS;
use crate::recorder::now_ms;

/// Consumers have read a batch of this age. They would get a younger one with its damage, if no scrub had found that yet.
const AGE_MS: i64 = 30_000;

/// Flips one bit in a partition of the [`DATA_TOPICS`], whose broker may be running. Returns whether it had an old batch.
pub(super) fn damage(directory: &Path) -> bool {
    let name = directory.file_name().unwrap().to_string_lossy();
    if !name.rsplit_once('-').is_some_and(|(topic, _)| DATA_TOPICS.contains(&topic)) {
        return false;
    }
    let files = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let mut segments: Vec<PathBuf> = files.filter(|path| path.extension().is_some_and(|it| it == "log")).collect();
    let mut random = Random::new(now_ms() as u64);
    segments = random.shuffled(segments);
    segments.iter().any(|segment| damage_segment(segment, &mut random))
}

fn damage_segment(path: &Path, random: &mut Random) -> bool {
    let bytes = fs::read(path).unwrap();
    let is_old = |timestamp_ms: i64| timestamp_ms < now_ms() as i64 - AGE_MS;
    let old = BatchIter::new(&bytes).map_while(Result::ok).take_while(|batch| is_old(batch.header.max_timestamp));
    // It spares the last one, in which a scrub cannot always tell a wrong leader epoch.
    let end = old.last().map_or(0, |batch| batch.position);
    if end == 0 {
        return false;
    }
    // Half of the flips hit the offset, the length or the leader epoch, which the CRC does not cover.
    let starts: Vec<usize> = BatchIter::new(&bytes[..end]).map(|batch| batch.unwrap().position).collect();
    let position = if random.one_in(2) { random.one_of(&starts) + random.below(16) } else { random.below(end) };
    let byte = bytes[position] ^ (1 << random.below(8));
    println!("    byte {position} of {} becomes {byte:#04x}", path.display());
    fs::File::options().write(true).open(path).unwrap().write_all_at(&[byte], position as u64).unwrap();
    true
}
