//! The metadata log as a broker reads it before it switches to it.

use kedge_metadata_state::{
    Authority, Delta, Dialect, Image, MetadataVersion, Record, image::ZkMigrationState, records::MetadataRecord,
};
use kedge_metadata_store::membership::is_log_authoritative;
use kedge_net::blocking::may_take_long;
use kedge_replica::SourceStamp;

use crate::metadata_source::{MetadataSource, SourceEvent, event::replay_what_fits};

/// A metadata log that is replayed into an image of its own, which is not published.
pub(super) struct Observed {
    pub(super) source: Box<dyn MetadataSource>,
    /// Which reading this is.
    pub(super) reading: u64,
    pub(super) image: Image,
    /// The image with which the log became authoritative. None while it is not, and if a snapshot has skipped that point.
    pub(super) copied: Option<Image>,
    pub(super) stamp: SourceStamp,
    pub(super) is_caught_up: bool,
}

impl Observed {
    pub(super) fn new(source: Box<dyn MetadataSource>, reading: u64) -> Observed {
        let stamp = SourceStamp { authority: Authority::KRaft, controller_epoch: 0, metadata_offset: -1 };
        let image = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
        Observed { source, reading, image, copied: None, stamp, is_caught_up: false }
    }

    pub(super) fn take_in(&mut self, event: SourceEvent) {
        match event {
            SourceEvent::Records { stamp, records } => {
                for part in records.split_inclusive(|record| state_set_by(record).is_some()) {
                    self.replay(part, stamp);
                }
                self.stamp = stamp;
            }
            SourceEvent::Image { stamp, image } => {
                self.image = Image::clone(&image);
                self.copied = None;
                self.stamp = stamp;
            }
            SourceEvent::CaughtUp { stamp } => {
                self.stamp = stamp;
                self.is_caught_up = true;
            }
            SourceEvent::Fault(_) => self.is_caught_up = false,
        }
    }

    /// Only the last of these records may change the migration state.
    fn replay(&mut self, records: &[Record], stamp: SourceStamp) {
        let was_authoritative = is_log_authoritative(self.image.features.zk_migration_state);
        let mut delta = Delta::new(&self.image);
        may_take_long(records.len(), || replay_what_fits(&mut delta, records, stamp));
        self.image = delta.apply().0;
        let is_authoritative = is_log_authoritative(self.image.features.zk_migration_state);
        if is_authoritative != was_authoritative {
            self.copied = is_authoritative.then(|| self.image.clone());
        }
    }
}

/// The migration state that a record sets, if it sets one.
pub(super) fn state_set_by(record: &Record) -> Option<ZkMigrationState> {
    let Record::Metadata(MetadataRecord::ZkMigrationState(state)) = record else { return None };
    ZkMigrationState::from_value(state.zk_migration_state)
}
