//! The history of a metadata log, in a form that shows whether it continues another copy
//! (`docs/decisions/quorum-recovery.md#recovering-the-quorum`). Pure.
//!
//! Offsets and leader epochs do not show that, because controllers that start on old copies of their directories use them again. Every
//! controller process also registers with a random ID. All of this is in Kafka's own records, so every log has a lineage, whoever wrote it.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::{Image, Uuid};

/// A lineage forgets older eras. A rolling restart of three controllers makes about five.
const ERAS_MAX: usize = 256;

/// A stretch of a log with one leader epoch and the same registered controller processes. One process has written it, so two copies that
/// have the same era are equal up to where the shorter one ends it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Era {
    leader_epoch: i32,
    /// A checksum of their incarnation IDs. It is stored, so its computation must not change.
    processes: u32,
}

impl Era {
    /// The incarnation IDs have to be in the order of the controllers' node IDs.
    pub fn new(leader_epoch: i32, incarnation_ids: impl IntoIterator<Item = Uuid>) -> Era {
        let processes = incarnation_ids.into_iter().fold(0, |crc, id| crc32c::crc32c_append(crc, id.as_bytes()));
        Era { leader_epoch, processes }
    }

    /// The last era of a log that has led to this image.
    pub fn of(image: &Image, leader_epoch: i32) -> Era {
        Era::new(leader_epoch, image.cluster.controllers.values().map(|it| it.incarnation_id))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct EndedEra {
    era: Era,
    end_offset: i64,
}

/// The eras of a log that have ended, as far as they are known. There may be gaps. Cheap to clone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<EndedEra>", into = "Vec<EndedEra>")]
pub struct Lineage(Arc<[EndedEra]>);

impl Lineage {
    /// Whether no era is known to have ended.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Notes that a log which ended at `end_offset` in `era` has continued in `next`, which may be the same era.
    pub fn note(&mut self, era: Era, end_offset: i64, next: Era) {
        if next != era && end_offset > 0 {
            let kept = &self.0[self.0.len().saturating_sub(ERAS_MAX - 1)..];
            self.0 = kept.iter().copied().chain([EndedEra { era, end_offset }]).collect();
        }
    }

    /// Where that era has ended in this log.
    pub fn end_of(&self, era: Era) -> Option<i64> {
        self.0.iter().rfind(|ended| ended.era == era).map(|ended| ended.end_offset)
    }

    /// The lineage that this log had at an earlier offset.
    pub fn until(&self, end_offset: i64) -> Lineage {
        Lineage(self.0.iter().copied().filter(|ended| ended.end_offset < end_offset).collect())
    }
}

impl From<Vec<EndedEra>> for Lineage {
    fn from(eras: Vec<EndedEra>) -> Lineage {
        Lineage(eras.into())
    }
}

impl From<Lineage> for Vec<EndedEra> {
    fn from(lineage: Lineage) -> Vec<EndedEra> {
        lineage.0.to_vec()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn era(leader_epoch: i32) -> Era {
        Era::new(leader_epoch, [Uuid::ONE])
    }

    #[test]
    fn only_the_latest_eras_are_kept() {
        let mut lineage = Lineage::default();
        for epoch in 1..=300 {
            lineage.note(era(epoch), i64::from(epoch) * 10 - 5, era(epoch));
            lineage.note(era(epoch), i64::from(epoch) * 10, era(epoch + 1));
        }
        assert_eq!([44, 45, 300, 301].map(|epoch| lineage.end_of(era(epoch))), [None, Some(450), Some(3000), None]);
        assert_eq!([99, 100].map(|epoch| lineage.until(995).end_of(era(epoch))), [Some(990), None]);
        assert_eq!(lineage.end_of(Era::new(300, [Uuid::ZERO])), None);
    }

    #[test]
    fn the_stored_form_stays_the_same() {
        let mut lineage = Lineage::default();
        lineage.note(Era::new(3, [Uuid::ZERO, Uuid::ZERO]), 7, era(4));
        // RFC 3720 gives 0x8a9136aa for 32 zero bytes.
        let json = r#"[{"era":{"leader_epoch":3,"processes":2324772522},"end_offset":7}]"#;
        assert_eq!(serde_json::to_string(&lineage).unwrap(), json);
        assert_eq!(serde_json::from_str::<Lineage>(json).unwrap(), lineage);
    }
}
