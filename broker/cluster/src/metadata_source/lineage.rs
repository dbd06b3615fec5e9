//! The [`Lineage`] of the log that a broker has read, which a recovery of the quorum needs.

use std::{collections::BTreeMap, sync::Arc};

use kedge_metadata_state::{BrokerId, Era, Lineage, Record, Uuid, records::MetadataRecord};
use parking_lot::Mutex;

use super::event::SourceEvent;

/// The lineage of the accepted log. It covers every event that has been passed on, and may be ahead of the broker's image.
#[derive(Clone, Debug, Default)]
pub struct SharedLineage(Arc<Mutex<Lineage>>);

impl SharedLineage {
    /// The lineage of an image that was loaded before this call.
    pub fn until(&self, end_offset: i64) -> Lineage {
        self.0.lock().until(end_offset)
    }

    pub(super) fn set(&self, tracker: &LineageTracker) {
        *self.0.lock() = tracker.lineage.clone();
    }
}

/// Follows the events of one observer. Pure.
#[derive(Default)]
pub(super) struct LineageTracker {
    lineage: Lineage,
    incarnation_ids: BTreeMap<BrokerId, Uuid>,
    leader_epoch: i32,
    end_offset: i64,
}

impl LineageTracker {
    pub(super) fn note(&mut self, event: &SourceEvent) {
        match event {
            // Nothing shows that a snapshot continues what was read before it.
            SourceEvent::Image { stamp, image } => {
                *self = LineageTracker {
                    lineage: Lineage::default(),
                    incarnation_ids: image
                        .cluster
                        .controllers
                        .iter()
                        .map(|(id, it)| (*id, it.incarnation_id))
                        .collect(),
                    leader_epoch: stamp.controller_epoch,
                    end_offset: stamp.metadata_offset + 1,
                };
            }
            SourceEvent::Records { stamp, records } => {
                let (era, end_offset) = (self.era(), self.end_offset);
                for record in records {
                    if let Record::Metadata(MetadataRecord::RegisterController(it)) = record {
                        self.incarnation_ids.insert(it.controller_id, it.incarnation_id);
                    }
                }
                (self.leader_epoch, self.end_offset) = (stamp.controller_epoch, stamp.metadata_offset + 1);
                self.lineage.note(era, end_offset, self.era());
            }
            SourceEvent::CaughtUp { .. } | SourceEvent::Fault(_) => {}
        }
    }

    fn era(&self) -> Era {
        Era::new(self.leader_epoch, self.incarnation_ids.values().copied())
    }
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{Authority, Dialect, Image, MetadataVersion, records::RegisterControllerRecord};
    use kedge_replica::SourceStamp;

    use super::*;

    #[test]
    fn an_election_or_a_new_controller_process_ends_an_era_and_a_snapshot_forgets_them() {
        let stamp = |controller_epoch, metadata_offset| SourceStamp {
            authority: Authority::KRaft,
            controller_epoch,
            metadata_offset,
        };
        let registration = |id| {
            let record = RegisterControllerRecord { incarnation_id: Uuid::from_bytes([id; 16]), ..Default::default() };
            vec![Record::from(MetadataRecord::RegisterController(record))]
        };
        let image = |id| Image::from_records(Dialect::kraft(MetadataVersion::LATEST), registration(id)).unwrap();
        let mut tracker = LineageTracker::default();
        for event in [
            SourceEvent::Image { stamp: stamp(1, 9), image: Arc::new(image(1)) },
            SourceEvent::Records { stamp: stamp(1, 19), records: registration(1) },
            SourceEvent::Records { stamp: stamp(2, 29), records: Vec::new() },
            SourceEvent::Records { stamp: stamp(2, 39), records: registration(2) },
        ] {
            tracker.note(&event);
        }
        let ends = [(1, 1), (1, 2), (2, 2)].map(|(id, epoch)| tracker.lineage.end_of(Era::of(&image(id), epoch)));
        assert_eq!(ends, [Some(20), Some(30), None]);
        tracker.note(&SourceEvent::Image { stamp: stamp(3, 99), image: Arc::new(image(2)) });
        assert!(tracker.lineage.is_empty());
    }
}
