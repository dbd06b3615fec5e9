//! Orders copies of the metadata by their history. No I/O. [`crate::choice`] has the argument that relies on this order.
//!
//! Offsets and epochs cannot order copies, because controllers that are started on old copies of their directories use the same ones again
//! for other records. Content cannot either: a topic that one copy lacks was either deleted or never created.
//!
//! An [era](kedge_metadata_state::Era) is a stretch of a log with one leader epoch and the same registered controller processes. Each
//! process registers with a random ID, and a restarted voter never resumes its term, so one process has written the whole era. Two copies
//! that have the same era are therefore equal up to where the shorter one ends it. A copy *continues* another if it has the era in which
//! the other ends, up to that end. It then has all of the other's records, and the relation is transitive.
//!
//! A copy remembers only its latest eras. A forgotten era makes the order unknown, and the operator is asked. The order can be wrong only
//! where two histories share an era. A restarted controller registers shortly after its election, and two logs that were continued from the
//! same directories in the same epoch look alike until then. Controllers that are resumed from a snapshot of their memory keep their IDs,
//! and look alike until their epochs differ.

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
    copies.sort_by_key(|(copy, _)| Reverse(recency(*copy)));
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

/// The order in which copies are tried as the newest of a branch, the greatest first.
///
/// A copy can continue only one whose position is not higher, so this puts every copy before those that it continues. It does not decide
/// that it does. At the same position, a controller's copy is preferred to a broker's, and then the one with more sidecar records, because
/// the metadata log itself has no sidecar.
fn recency((source, metadata): MetadataCopy<'_>) -> ((i32, i64), bool, usize) {
    (metadata.position(), source.backup.broker.is_none(), metadata.sidecar.len())
}

/// Whether `later` is known to have every record of `earlier`. See the module.
///
/// A recovered log begins with a snapshot, and has none of its predecessor's eras. Its ID says up to which offset it replaces that
/// predecessor, and only offsets are compared then.
pub(crate) fn continues((later, later_era): (&Metadata, Era), (earlier, earlier_era): (&Metadata, Era)) -> bool {
    let end_of_era = if later_era == earlier_era { Some(later.end_offset) } else { later.lineage.end_of(earlier_era) };
    let is_successor = |id: &&MetadataLogId| earlier.log_id.as_ref().is_some_and(|former| id.is_successor_of(former));
    let recovery = later.log_id.as_ref().filter(is_successor).and_then(MetadataLogId::recovery);
    end_of_era.or(recovery.map(|it| it.recovered_offset)).is_some_and(|end_offset| end_offset >= earlier.end_offset)
}
