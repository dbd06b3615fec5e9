//! Holds the events of a metadata log back until it is known to be this broker's log. Pure.
//!
//! Only the log's content decides, so this works under Apache Kafka controllers too.

use std::{collections::BTreeSet, sync::Arc};

use kedge_metadata_state::{
    BrokerId, Delta, Dialect, Image, MetadataLogId, MetadataVersion, Record, TopicId, Uuid, image::ZkMigrationState,
    records::MetadataRecord,
};

use super::event::{SourceEvent, replay_what_fits};

/// What a broker's log directories say about their metadata log.
#[derive(Clone, Debug)]
pub(super) struct ExpectedLog {
    /// None if no directory has an intact file with the ID.
    pub(super) id: Option<MetadataLogId>,
    pub(super) directory_ids: Vec<Uuid>,
    /// The topics of which they have a partition.
    pub(super) topic_ids: BTreeSet<TopicId>,
}

impl ExpectedLog {
    /// Whether a complete log is this broker's, although its directories do not name it.
    fn is_recognized_in(&self, image: &Image, broker_id: BrokerId) -> bool {
        let registration = image.cluster.brokers.get(&broker_id);
        let is_registered =
            registration.is_some_and(|broker| broker.directories.iter().any(|id| self.directory_ids.contains(id)));
        let Some(stored) = &self.id else {
            return is_registered || self.topic_ids.iter().any(|topic_id| image.topics.by_id.contains_key(topic_id));
        };
        // Apache Kafka and earlier versions of Kedge do not update the stored ID, for example in a second migration.
        is_registered
            && image.features.metadata_log_id.as_ref().is_none_or(|id| id > stored)
            && image.features.zk_migration_state != ZkMigrationState::PreMigration
    }
}

/// A controller has another log than this broker's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the controller has {}, {}",
    found.as_ref().map_or("a log without an ID".to_owned(), |found| format!("the log {found}")),
    expected.as_ref().map_or(
        "which has neither this broker's log directories nor any of its topics".to_owned(),
        |expected| format!("but this broker belongs to the log {expected}")
    )
)]
pub(super) struct OtherLog {
    pub(super) expected: Option<MetadataLogId>,
    pub(super) found: Option<MetadataLogId>,
}

/// The check of one log, from its beginning.
pub(super) struct LogCheck {
    broker_id: BrokerId,
    /// None once the log is accepted.
    pending: Option<Pending>,
    id: Option<MetadataLogId>,
}

struct Pending {
    expected: ExpectedLog,
    held_back: Delta,
}

impl LogCheck {
    pub(super) fn new(broker_id: BrokerId, expected: Option<ExpectedLog>) -> LogCheck {
        let empty = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
        let pending = expected.map(|expected| Pending { expected, held_back: Delta::new(&empty) });
        LogCheck { broker_id, pending, id: None }
    }

    pub(super) fn is_accepted(&self) -> bool {
        self.pending.is_none()
    }

    /// The ID of the accepted log, once it has been read.
    pub(super) fn accepted_id(&self) -> Option<&MetadataLogId> {
        self.id.as_ref().filter(|_| self.is_accepted())
    }

    /// Returns the events to pass on. Those that were held back come as one image.
    pub(super) fn filter(&mut self, events: Vec<SourceEvent>) -> Result<Vec<SourceEvent>, OtherLog> {
        let mut passed = Vec::new();
        for event in events {
            self.note_id(&event)?;
            let Some(Pending { expected, held_back }) = &mut self.pending else {
                passed.push(event);
                continue;
            };
            let (stamp, is_at_end) = match event {
                SourceEvent::Records { stamp, records } => {
                    replay_what_fits(held_back, &records, stamp);
                    (stamp, false)
                }
                SourceEvent::Image { stamp, image } => {
                    *held_back = Delta::new(&image);
                    (stamp, false)
                }
                SourceEvent::CaughtUp { stamp } => (stamp, true),
                SourceEvent::Fault(_) => continue,
            };
            if (self.id.is_some() && self.id == expected.id)
                || (is_at_end && expected.is_recognized_in(held_back.image(), self.broker_id))
            {
                passed.push(SourceEvent::Image { stamp, image: Arc::new(held_back.image().clone()) });
                passed.extend(is_at_end.then_some(SourceEvent::CaughtUp { stamp }));
                self.pending = None;
            } else if is_at_end {
                return Err(OtherLog { expected: expected.id.clone(), found: self.id.clone() });
            }
        }
        Ok(passed)
    }

    /// Fails if an accepted log continues as another one, which takes a controller that cannot be asked for its ID.
    fn note_id(&mut self, event: &SourceEvent) -> Result<(), OtherLog> {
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
        if let Some(expected) = self.accepted_id().filter(|expected| Some(*expected) != found.as_ref()) {
            return Err(OtherLog { expected: Some(expected.clone()), found });
        }
        self.id = found;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{
        Authority,
        records::{RegisterBrokerRecord, TopicRecord, ZkMigrationStateRecord},
    };
    use kedge_replica::SourceStamp;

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
            }),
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
        let expected =
            ExpectedLog { id: None, directory_ids: vec![DIRECTORY_ID], topic_ids: [Uuid::from_bytes([1; 16])].into() };
        for (record, is_accepted) in [(topic(1), true), (topic(2), false), (registration(DIRECTORY_ID), true)] {
            assert_eq!(LogCheck::new(1, Some(expected.clone())).filter(vec![record, END]).is_ok(), is_accepted);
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
}
