//! Orders copies of the metadata by their history. No I/O.
//!
//! A copy *continues* another if its [lineage](kedge_metadata_state::Lineage) has the era in which the other ends, up to that end.
//! The content of the copies decides nothing.

use std::{cmp::Reverse, ptr};

use kedge_metadata_state::{Era, MetadataLogId};

use super::{
    backup::{BackupError, Metadata},
    source::Source,
};

/// A source with metadata.
pub(crate) type MetadataCopy<'a> = (&'a Source, &'a Metadata);

/// A copy that no other is known to continue, and all that it is known to continue.
#[derive(Debug)]
pub(crate) struct Branch<'a> {
    /// The newest is the first.
    pub(crate) copies: Vec<MetadataCopy<'a>>,
}

impl<'a> Branch<'a> {
    pub(crate) fn newest(&self) -> MetadataCopy<'a> {
        self.copies[0]
    }

    pub(crate) fn has(&self, source: &Source) -> bool {
        self.copies.iter().any(|(own, _)| ptr::eq(*own, source))
    }
}

/// There is one branch if the newest copy is known. A common ancestor belongs to several.
pub(crate) fn branches<'a>(copies: &[MetadataCopy<'a>]) -> Result<Vec<Branch<'a>>, BackupError> {
    let with_era = copies.iter().rev().map(|copy| Ok((*copy, copy.1.era()?)));
    let mut copies = with_era.collect::<Result<Vec<_>, BackupError>>()?;
    // At the same position, a controller's copy has the sidecar too.
    copies.sort_by_key(|((source, it), _)| Reverse((it.position(), source.backup.broker.is_none(), it.sidecar.len())));
    let mut branches: Vec<Branch<'a>> = Vec::new();
    for (index, ((source, _), _)) in copies.iter().enumerate() {
        if branches.iter().any(|branch| branch.has(source)) {
            continue;
        }
        // One copy may remember an era that a newer one has forgotten.
        let mut members = vec![copies[index]];
        for &(copy, era) in &copies[index + 1..] {
            if members.iter().any(|((_, later), later_era)| continues((later, *later_era), (copy.1, era))) {
                members.push((copy, era));
            }
        }
        branches.push(Branch { copies: members.into_iter().map(|(copy, _)| copy).collect() });
    }
    Ok(branches)
}

fn continues((later, later_era): (&Metadata, Era), (earlier, earlier_era): (&Metadata, Era)) -> bool {
    let end_of_era = if later_era == earlier_era { Some(later.end_offset) } else { later.lineage.end_of(earlier_era) };
    let is_successor = |id: &&MetadataLogId| earlier.log_id.as_ref().is_some_and(|former| id.is_successor_of(former));
    let recovery = later.log_id.as_ref().filter(is_successor).and_then(MetadataLogId::recovery);
    end_of_era.or(recovery.map(|it| it.recovered_offset)).is_some_and(|end_offset| end_offset >= earlier.end_offset)
}
