//! Offsets whose topic has another ID now, and what happens while that is decided.

use std::collections::BTreeMap;

use kedge_metadata_state::{Dialect, Image, TopicId};
use kedge_metadata_store::StoredTopicId;

use super::{
    super::{
        core::{CommitRequest, Core, Effect},
        group::{CommittedOffset, TopicPartition},
        topic_ids::{Doubts, Findings},
    },
    offset, settings, shown,
};
use crate::machine::{Machine, WaiterId};

const OLD_ID: TopicId = TopicId::from_u128(8);
const NEW_ID: TopicId = TopicId::from_u128(9);

/// The group `g`, which has committed the offset 5 for the topic `t` of [`OLD_ID`].
struct Run {
    core: Core,
    log_end_offset: i64,
}

fn place() -> TopicPartition {
    ("t".to_owned(), 0)
}

impl Run {
    fn new() -> Run {
        let mut run = Run { core: Core::new(settings()), log_end_offset: 0 };
        run.commit(OLD_ID, 5);
        run.write();
        run
    }

    fn commit(&mut self, topic_id: TopicId, committed_offset: i64) {
        let offsets = vec![(place(), CommittedOffset { topic_id: Some(topic_id), ..offset(committed_offset, 100) })];
        let request = CommitRequest { group_id: "g".to_owned(), generation_id: -1, offsets, ..Default::default() };
        self.core.commit(0, request, WaiterId(0));
    }

    /// [`OLD_ID`] was in doubt, and both the image and the znode have [`NEW_ID`].
    fn resolve(&mut self, is_original: bool) {
        let mut image = Image::empty(Dialect::ZOOKEEPER);
        image.topics.by_name.insert("t".to_owned(), NEW_ID);
        let znode =
            StoredTopicId { topic_id: NEW_ID, czxid: 1, created_ms: 1, topics_znode_created_ms: 0, is_original };
        let doubts = Doubts::from([("t".to_owned(), [OLD_ID].into())]);
        let znodes = BTreeMap::from([("t".to_owned(), znode)]);
        self.core.resolve_doubts(0, &Findings { doubts: &doubts, image: &image, znodes: Some(&znodes) });
    }

    /// Completes the writes, and those that they cause.
    fn write(&mut self) -> Vec<String> {
        let mut written = Vec::new();
        loop {
            let effects = self.core.take_effects();
            if effects.is_empty() {
                return written;
            }
            for effect in effects {
                if let Effect::Write(write) = effect {
                    written.extend(write.records.iter().map(shown));
                    self.core.written(0, write.then, Ok(self.log_end_offset));
                    self.log_end_offset += write.records.len() as i64;
                }
            }
        }
    }

    fn stored(&self) -> Option<(i64, Option<TopicId>)> {
        self.core.offsets("g")?.get(&place()).map(|offset| (offset.committed_offset, offset.topic_id))
    }
}

#[test]
fn an_offset_is_relabelled_once() {
    let mut run = Run::new();
    run.resolve(false);
    run.resolve(false);
    assert_eq!(run.write(), ["offset g t-0 = 5"]);
    assert_eq!(run.stored(), Some((5, Some(NEW_ID))));
}

#[test]
fn a_commit_under_way_is_neither_overwritten_nor_deleted() {
    for is_original in [false, true] {
        let mut run = Run::new();
        run.commit(NEW_ID, 6);
        run.resolve(is_original);
        assert_eq!(run.write(), ["offset g t-0 = 6"]);
        assert_eq!(run.stored(), Some((6, Some(NEW_ID))));
    }
}

#[test]
fn an_offset_of_a_topic_that_is_newer_than_the_znode_stays() {
    let (mut run, newest_id) = (Run::new(), TopicId::from_u128(10));
    run.commit(newest_id, 6);
    run.write();
    run.resolve(true);
    assert_eq!((run.write(), run.stored()), (vec![], Some((6, Some(newest_id)))));
}

#[test]
fn an_offset_that_is_being_deleted_does_not_return() {
    let mut run = Run::new();
    run.core.delete_offsets(0, "g", vec![place()], WaiterId(1));
    run.resolve(false);
    assert_eq!(run.write(), ["offset g t-0 gone", "offset g t-0 = 5", "offset g t-0 gone"]);
    assert_eq!(run.stored(), None);

    let mut run = Run::new();
    run.core.delete_group(0, "g", WaiterId(1));
    run.resolve(false);
    assert_eq!((run.write(), run.stored()), (vec!["offset g t-0 gone".to_owned()], None));
}
