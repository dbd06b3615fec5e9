//! Holds the events of a metadata log back until it is known to be this broker's log. Pure.
//!
//! [`super::log`] explains why. Only the log's content decides, so this works under Apache Kafka controllers too. A
//! broker whose directories name no log and that has no stored position follows any log. Otherwise the events are
//! replayed into a private image, which is delivered only once two checks have passed, in this order
//! (`Pending::accepts`):
//!
//! 1. If the log has the same origin as the one that the previous process followed, it must have everything that this
//!    process applied ([`StoredPosition::coverage`]). This comes first because an old copy of the log, such as a
//!    restored backup, has the right ID. The broker would accept it at that record, and later set aside the topics that
//!    were created since the backup.
//! 2. The log has the ID that the log directories name. That accepts it at once. If the ID is missing or differs, the
//!    decision waits for the end of the log, where `ExpectedLog::is_recognized_in` looks for other evidence. An earlier
//!    decision could refuse the right log, whose ID or registration comes later.
//!
//! A refusal changes nothing on the broker, which tries the next controller. After the acceptance, `note_id` still
//! fails if the log continues with an ID that the broker cannot follow.
//!
//! While a migration can be rolled back, the directories name no log, because the controllers may be formatted again.
//! The boot rule and the check before a switch protect the broker in that time.

use std::{collections::BTreeSet, sync::Arc};

use kedge_metadata_state::{
    BrokerId, Delta, Dialect, Image, MetadataLogId, MetadataVersion, Record, TopicId, Uuid, image::ZkMigrationState,
    records::MetadataRecord,
};
use kedge_metadata_store::OffsetAndEpoch;
use kedge_replica::SourceStamp;

use super::{
    applied_log::{AppliedLog, Coverage, StoredPosition},
    event::{SourceEvent, replay_what_fits},
};

/// What a broker's log directories say about their metadata log.
#[derive(Clone, Debug)]
pub(super) struct ExpectedLog {
    /// None if no directory has an intact file with the ID.
    pub(super) id: Option<MetadataLogId>,
    pub(super) directory_ids: Vec<Uuid>,
    /// The topics of which they have a partition.
    pub(super) topic_ids: BTreeSet<TopicId>,
    /// They are all online, and none has a partition.
    pub(super) is_empty: bool,
}

impl ExpectedLog {
    /// Whether a log that was read to its end is this broker's, although it does not have the ID that the directories
    /// name.
    ///
    /// Without a stored ID, the log must have a registration with one of the directories, or one of their topics. With
    /// one, the log must have such a registration or the same origin, must not have an earlier ID, and must not be
    /// waiting for a copy. A broker without partitions has nothing to lose, and also accepts the recovery of another
    /// log.
    fn is_recognized_in(&self, image: &Image, broker_id: BrokerId) -> bool {
        let registration = image.cluster.brokers.get(&broker_id);
        let is_registered =
            registration.is_some_and(|broker| broker.directories.iter().any(|id| self.directory_ids.contains(id)));
        let Some(stored) = &self.id else {
            return is_registered || self.topic_ids.iter().any(|topic_id| image.topics.by_id.contains_key(topic_id));
        };
        let id = image.features.metadata_log_id.as_ref();
        // A combined node that was formatted again may have joined an empty quorum before the recovery.
        if self.is_empty && id.is_some_and(|id| id.recovery().is_some() && id.origin() != stored.origin()) {
            return true;
        }
        // Apache Kafka and earlier versions of Kedge do not update the stored ID, for example in a second migration.
        (is_registered || id.is_some_and(|id| id.origin() == stored.origin()))
            && id.is_none_or(|id| id > stored)
            && image.features.zk_migration_state != ZkMigrationState::PreMigration
    }
}

/// A controller has another log than this broker's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the controller has {}, {}", found.as_ref().map_or("a log without an ID".to_owned(), |found| format!("the log {found}")), self.difference())]
pub(super) struct OtherLog {
    pub(super) expected: Option<MetadataLogId>,
    pub(super) found: Option<MetadataLogId>,
}

impl OtherLog {
    fn difference(&self) -> String {
        match (&self.expected, &self.found) {
            (Some(expected), Some(found)) if expected.origin() == found.origin() => {
                "which lacks metadata that this broker has applied".to_owned()
            }
            (Some(expected), _) => format!("but this broker belongs to the log {expected}"),
            (None, _) => "which has neither this broker's log directories nor any of its topics".to_owned(),
        }
    }
}

fn end_of(stamp: SourceStamp) -> OffsetAndEpoch {
    OffsetAndEpoch { end_offset: stamp.metadata_offset + 1, leader_epoch: stamp.controller_epoch }
}

/// When an earlier version of Kedge copies ZooKeeper, it deletes the ID, or replaces it with the one that it finds there.
fn gives_up_id(records: &[Record]) -> bool {
    let is_copy = || {
        records.iter().any(|record| {
        matches!(record, Record::Metadata(MetadataRecord::ZkMigrationState(it)) if it.zk_migration_state == ZkMigrationState::Migration as i8)
    })
    };
    records.iter().any(|record| {
        let Record::Metadata(MetadataRecord::Config(config)) = record else { return false };
        MetadataLogId::is_changed_by(config) && (config.value.is_none() || is_copy())
    })
}

/// The check of one log, from its beginning.
pub(super) struct LogCheck {
    broker_id: BrokerId,
    /// None once the log is accepted.
    pending: Option<Pending>,
    id: Option<MetadataLogId>,
    /// The end of the last event with more than NoOpRecords.
    last_change: OffsetAndEpoch,
}

struct Pending {
    expected: Option<ExpectedLog>,
    position: Option<StoredPosition>,
    held_back: Delta,
}

impl Pending {
    /// Whether the log is accepted, now that it has been read up to `stamp`.
    fn accepts(&mut self, broker_id: BrokerId, stamp: SourceStamp, is_at_end: bool) -> Result<bool, OtherLog> {
        let image = self.held_back.image();
        let found = image.features.metadata_log_id.as_ref();
        let refusal =
            |expected: Option<&MetadataLogId>| Err(OtherLog { expected: expected.cloned(), found: found.cloned() });
        if let Some(position) = &self.position {
            match position.coverage(image, end_of(stamp), broker_id) {
                Coverage::Unknown if !is_at_end => return Ok(false),
                Coverage::Unknown | Coverage::Incomplete => return refusal(Some(&position.applied.id)),
                Coverage::Complete => self.position = None,
                Coverage::Unrelated => {}
            }
        }
        match &self.expected {
            None => Ok(found.is_some() || is_at_end),
            Some(expected) if found.is_some() && found == expected.id.as_ref() => Ok(true),
            Some(expected) if is_at_end && !expected.is_recognized_in(image, broker_id) => {
                refusal(expected.id.as_ref())
            }
            Some(_) => Ok(is_at_end),
        }
    }
}

impl LogCheck {
    pub(super) fn new(
        broker_id: BrokerId,
        expected: Option<ExpectedLog>,
        position: Option<StoredPosition>,
    ) -> LogCheck {
        let empty = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
        let has_log = expected.is_some() || position.is_some();
        let pending = has_log.then(|| Pending { expected, position, held_back: Delta::new(&empty) });
        LogCheck { broker_id, pending, id: None, last_change: OffsetAndEpoch::default() }
    }

    pub(super) fn is_accepted(&self) -> bool {
        self.pending.is_none()
    }

    /// The ID of the accepted log, once it has been read.
    pub(super) fn accepted_id(&self) -> Option<&MetadataLogId> {
        self.id.as_ref().filter(|_| self.is_accepted())
    }

    /// What has been passed on of the accepted log.
    pub(super) fn applied(&self) -> Option<AppliedLog> {
        Some(AppliedLog { id: self.accepted_id()?.clone(), end: self.last_change })
    }

    /// Returns the events to pass on. Those that were held back come as one image.
    pub(super) fn filter(&mut self, events: Vec<SourceEvent>) -> Result<Vec<SourceEvent>, OtherLog> {
        let mut passed = Vec::new();
        for event in events {
            self.note_id(&event)?;
            self.note_change(&event);
            let Some(pending) = &mut self.pending else {
                passed.push(event);
                continue;
            };
            let (stamp, is_at_end) = match event {
                SourceEvent::Records { stamp, records } => {
                    replay_what_fits(&mut pending.held_back, &records, stamp);
                    (stamp, false)
                }
                SourceEvent::Image { stamp, image } => {
                    pending.held_back = Delta::new(&image);
                    (stamp, false)
                }
                SourceEvent::CaughtUp { stamp } => (stamp, true),
                SourceEvent::Fault(_) => continue,
            };
            if pending.accepts(self.broker_id, stamp, is_at_end)? {
                passed.push(SourceEvent::Image { stamp, image: Arc::new(pending.held_back.image().clone()) });
                passed.extend(is_at_end.then_some(SourceEvent::CaughtUp { stamp }));
                self.pending = None;
            }
        }
        Ok(passed)
    }

    fn note_change(&mut self, event: &SourceEvent) {
        let is_change = |record: &Record| !matches!(record, Record::Metadata(MetadataRecord::NoOp(_)));
        match event {
            SourceEvent::Records { stamp, records } if records.iter().any(is_change) => {
                self.last_change = end_of(*stamp)
            }
            SourceEvent::Image { stamp, .. } => self.last_change = end_of(*stamp),
            _ => {}
        }
    }

    /// Fails if an accepted log continues as one that this broker cannot follow, which takes a controller that cannot be asked for its ID.
    fn note_id(&mut self, event: &SourceEvent) -> Result<(), OtherLog> {
        if let SourceEvent::Records { records, .. } = event
            && gives_up_id(records)
        {
            self.id = None;
        }
        let found = match event {
            SourceEvent::Records { records, .. } => records.iter().find_map(|record| match record {
                Record::Metadata(MetadataRecord::Config(config)) => MetadataLogId::from_record(config),
                _ => None,
            }),
            SourceEvent::Image { image, .. } => image.features.metadata_log_id.clone(),
            SourceEvent::CaughtUp { .. } | SourceEvent::Fault(_) => None,
        };
        // A snapshot has the ID if its log has one.
        if found.is_none() && !matches!(event, SourceEvent::Image { .. }) {
            return Ok(());
        }
        if let Some(applied) =
            self.applied().filter(|applied| !found.as_ref().is_some_and(|id| applied.continues_in(id)))
        {
            return Err(OtherLog { expected: Some(applied.id), found });
        }
        self.id = found;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{
        Authority, Recovery,
        records::{ConfigRecord, NoOpRecord, RegisterBrokerRecord, TopicRecord, ZkMigrationStateRecord},
    };

    use super::*;

    const DIRECTORY_ID: Uuid = Uuid::from_bytes([7; 16]);
    const STAMP: SourceStamp = SourceStamp { authority: Authority::KRaft, controller_epoch: 1, metadata_offset: 0 };
    const END: SourceEvent = SourceEvent::CaughtUp { stamp: STAMP };

    fn event(record: impl Into<MetadataRecord>) -> SourceEvent {
        SourceEvent::Records { stamp: STAMP, records: vec![Record::Metadata(record.into())] }
    }

    fn id(text: &str) -> SourceEvent {
        event(MetadataLogId::from(text).to_record())
    }

    fn registration(directory_id: Uuid) -> SourceEvent {
        event(RegisterBrokerRecord { broker_id: 1, log_dirs: vec![directory_id], ..Default::default() })
    }

    fn check() -> LogCheck {
        LogCheck::new(
            1,
            Some(ExpectedLog {
                id: Some("2-own".into()),
                topic_ids: BTreeSet::new(),
                directory_ids: vec![DIRECTORY_ID],
                is_empty: false,
            }),
            None,
        )
    }

    #[test]
    fn nothing_is_passed_on_before_the_expected_id_and_nothing_is_left_out() {
        let mut check = check();
        assert!(check.filter(vec![registration(DIRECTORY_ID)]).unwrap().is_empty() && !check.is_accepted());
        let passed = check.filter(vec![id("2-own"), END]).unwrap();
        let [SourceEvent::Image { image, .. }, SourceEvent::CaughtUp { .. }] = &passed[..] else {
            panic!("{passed:?}")
        };
        assert!(image.cluster.brokers.contains_key(&1));
        assert_eq!(check.accepted_id(), Some(&"2-own".into()));
        assert!(check.filter(vec![id("3-later")]).is_err());
    }

    #[test]
    fn without_a_stored_id_the_log_has_to_know_a_directory_or_a_topic() {
        let topic = |byte| event(TopicRecord { name: "orders".to_owned(), topic_id: Uuid::from_bytes([byte; 16]) });
        let expected = ExpectedLog {
            id: None,
            directory_ids: vec![DIRECTORY_ID],
            is_empty: false,
            topic_ids: [Uuid::from_bytes([1; 16])].into(),
        };
        for (record, is_accepted) in [(topic(1), true), (topic(2), false), (registration(DIRECTORY_ID), true)] {
            assert_eq!(LogCheck::new(1, Some(expected.clone()), None).filter(vec![record, END]).is_ok(), is_accepted);
        }
    }

    #[test]
    fn another_log_is_accepted_only_if_it_is_later_and_these_directories_have_joined_it() {
        let rolled_back = event(ZkMigrationStateRecord { zk_migration_state: ZkMigrationState::PreMigration as i8 });
        for (events, is_accepted) in [
            (vec![END], false),
            (vec![id("3-later"), END], false),
            (vec![id("3-later"), registration(Uuid::from_bytes([8; 16])), END], false),
            (vec![id("3-later"), registration(DIRECTORY_ID), rolled_back, END], false),
            (vec![id("3-later"), registration(DIRECTORY_ID), END], true),
            (vec![id("1-earlier"), registration(DIRECTORY_ID), END], false),
            (vec![registration(DIRECTORY_ID), END], true),
        ] {
            let passed = check().filter(events.clone()).map(|passed| passed.len());
            assert_eq!(passed.ok(), is_accepted.then_some(2), "{events:?}");
        }
    }

    #[test]
    fn a_log_may_get_another_id_after_its_first_was_deleted() {
        let deletion = event(ConfigRecord { value: None, ..MetadataLogId::from("").to_record() });
        assert!(check().filter(vec![id("2-own"), deletion, id("3-later")]).is_ok());
    }

    #[test]
    fn the_copy_of_zookeeper_may_replace_the_id() {
        let migration = ZkMigrationStateRecord { zk_migration_state: ZkMigrationState::Migration as i8 };
        let records = [MetadataLogId::from("1-stale").to_record().into(), migration.into()].map(Record::Metadata);
        let mut check = check();
        check.filter(vec![id("2-own"), SourceEvent::Records { stamp: STAMP, records: records.into() }]).unwrap();
        assert_eq!(check.accepted_id(), Some(&"1-stale".into()));
    }

    #[test]
    fn only_a_broker_without_partitions_leaves_its_log_for_the_recovery_of_another() {
        let recovered = "1-recovered;0-first;0-first;5;1000;";
        for (is_empty, found, is_accepted) in
            [(true, recovered, true), (false, recovered, false), (true, "3-later", false)]
        {
            let expected = ExpectedLog { is_empty, ..check().pending.unwrap().expected.unwrap() };
            assert_eq!(LogCheck::new(1, Some(expected), None).filter(vec![id(found), END]).is_ok(), is_accepted);
        }
    }

    fn at(metadata_offset: i64, controller_epoch: i32, record: impl Into<MetadataRecord>) -> SourceEvent {
        let stamp = SourceStamp { metadata_offset, controller_epoch, ..STAMP };
        SourceEvent::Records { stamp, records: vec![Record::Metadata(record.into())] }
    }

    fn recovered(recovered_offset: i64, without_brokers: &[BrokerId]) -> SourceEvent {
        let recovery = Recovery {
            recovered_offset,
            start_offset: 1000,
            without_brokers: without_brokers.iter().copied().collect(),
        };
        at(
            999,
            50,
            MetadataLogId::recovered(3_000_000_000_000, Uuid::ONE, Some(&"2-own".into()), &recovery).to_record(),
        )
    }

    #[test]
    fn a_starting_broker_needs_all_that_it_has_applied() {
        let applied = AppliedLog { id: "2-own".into(), end: OffsetAndEpoch { end_offset: 10, leader_epoch: 2 } };
        let position = StoredPosition { applied, fingerprint: Default::default() };
        let no_op = |offset, epoch| at(offset, epoch, NoOpRecord::default());
        for (events, is_accepted) in [
            (vec![id("2-own"), no_op(9, 2)], true),
            (vec![id("2-own"), END], false),
            // An old copy of the log has grown past this broker's offset.
            (vec![id("2-own"), no_op(5, 3), no_op(20, 3)], false),
            (vec![id("2-own"), no_op(9, 1), no_op(20, 3)], false),
            (vec![id("2-own"), at(9, 2, TopicRecord::default())], false),
            (vec![recovered(10, &[])], true),
            (vec![recovered(9, &[2])], false),
            (vec![recovered(9, &[1, 2])], true),
        ] {
            let passed = LogCheck::new(1, None, Some(position.clone())).filter(events.clone());
            assert_eq!(passed.ok().map(|passed| passed.len()), is_accepted.then_some(1), "{events:?}");
        }
    }

    #[test]
    fn a_running_broker_follows_a_recovery_that_has_its_last_change() {
        for (next, is_followed) in [(recovered(10, &[]), true), (recovered(9, &[1]), false)] {
            let mut check = check();
            check
                .filter(vec![id("2-own"), at(9, 1, TopicRecord::default()), at(30, 1, NoOpRecord::default())])
                .unwrap();
            assert_eq!(check.filter(vec![next]).is_ok(), is_followed);
            assert_eq!(check.filter(vec![id("2-own")]).is_err(), is_followed);
        }
    }
}
