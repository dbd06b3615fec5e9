//! What a share group has the share coordinator do: create the states of new partitions, and replace or delete states for an operator.

use std::collections::{BTreeMap, BTreeSet};

use async_trait::async_trait;
use kedge_metadata_state::{TopicId, TopicIdPartition, image::TopicsImage};
use kedge_protocol::ErrorCode;

use super::{ShareGroup, records::Key};
use crate::{
    groups::{
        consumer::Refusal,
        core::{Core, Reply, Turn},
        group::Group,
        journal::Sequel,
    },
    machine::WaiterId,
    share_state::core::Call,
};

/// The pause after the states of new partitions could not be created.
const RETRY_PAUSE_MS: i64 = 1_000;

/// Topics with their names and some of their partitions.
pub type TopicPartitions = BTreeMap<TopicId, (String, BTreeSet<i32>)>;

/// What an operator asks of an empty share group.
#[derive(Clone, Debug, PartialEq)]
pub enum Change {
    /// Sets the start offsets of these partitions. The group is created if it does not exist.
    SetOffsets(BTreeMap<TopicIdPartition, i64>),
    /// Deletes the states of these topics.
    DeleteTopics(BTreeSet<TopicId>),
    /// Deletes all states, so that the group can be deleted.
    DeleteAll,
}

/// Calls to the share coordinator that belong together.
#[derive(Clone, Debug, PartialEq)]
pub struct StateWork {
    /// The share group.
    pub group_id: String,
    /// All are of one kind.
    pub calls: Vec<(TopicIdPartition, Call)>,
    /// The request that waits for them.
    waiter: Option<WaiterId>,
}

/// Carries out [`StateWork`]. The share coordinator implements it, and so does a fake in the tests.
#[async_trait]
pub trait StateWorker: Send + Sync {
    /// Succeeds if all calls have succeeded.
    async fn carry_out(&self, work: &StateWork) -> Result<(), ErrorCode>;
}

impl ShareGroup {
    fn begin(&mut self, calls: Vec<(TopicIdPartition, Call)>, waiter: Option<WaiterId>) -> StateWork {
        self.working = Some(waiter.is_some());
        self.store(Key::States);
        StateWork { group_id: self.group_id.clone(), calls, waiter }
    }

    /// Notes partitions as initializing, and returns the calls that give them these start offsets in the group's epoch.
    fn initialize(&mut self, offsets: Vec<(TopicIdPartition, &str, i64)>) -> Vec<(TopicIdPartition, Call)> {
        let calls = offsets.into_iter().map(|(id, name, start_offset)| {
            self.deleting.remove(&id.topic_id);
            let (_, numbers) =
                self.initializing.entry(id.topic_id).or_insert_with(|| (name.to_owned(), BTreeSet::new()));
            numbers.insert(id.partition_id);
            (id, Call::Initialize { state_epoch: self.epoch, start_offset })
        });
        calls.collect()
    }

    /// The work for the subscribed partitions that are not initialized, if there are any and it is not under way.
    pub(super) fn initialize_new_partitions(&mut self, now_ms: i64) -> Option<StateWork> {
        if self.working.is_some() || now_ms < self.retry_at_ms {
            return None;
        }
        let is_complete =
            |topic_id, count: i32| self.initialized.get(topic_id).is_some_and(|it| it.1.len() >= count as usize);
        let topics = self.topics.iter().flatten().filter(|(topic_id, (_, count))| !is_complete(*topic_id, *count));
        let topics = Vec::from_iter(topics.map(|(topic_id, topic)| (*topic_id, topic.clone())));
        let mut offsets = Vec::new();
        for (topic_id, (name, count)) in &topics {
            let known = self.initialized.get(topic_id).map(|(_, numbers)| numbers);
            // A partition that is added to a topic is read from its beginning, whatever `share.auto.offset.reset` says.
            let start_offset = if known.is_some() { 0 } else { -1 };
            let new = (0..*count).filter(|number| known.is_none_or(|known| !known.contains(number)));
            offsets.extend(
                new.map(|partition_id| (TopicIdPartition { topic_id: *topic_id, partition_id }, &**name, start_offset)),
            );
        }
        if offsets.is_empty() {
            return None;
        }
        if topics
            .iter()
            .any(|(topic_id, _)| self.initializing.contains_key(topic_id) || self.deleting.contains_key(topic_id))
        {
            self.next_epoch();
        }
        let calls = self.initialize(offsets);
        Some(self.begin(calls, None))
    }

    /// The calls for an operator's change.
    fn calls_for(&mut self, change: Change, topics: &TopicsImage) -> Vec<(TopicIdPartition, Call)> {
        let doomed: BTreeSet<TopicId> = match change {
            Change::SetOffsets(offsets) => {
                // The new epoch fences a leader that still has the former state.
                self.next_epoch();
                let named = offsets
                    .into_iter()
                    .filter_map(|(id, offset)| Some((id, &*topics.by_id.get(&id.topic_id)?.name, offset)));
                return self.initialize(named.collect());
            }
            Change::DeleteTopics(topic_ids) => topic_ids,
            Change::DeleteAll => self.topics_with_states().collect(),
        };
        let mut calls = Vec::new();
        for topic_id in doomed {
            let known =
                [&mut self.initializing, &mut self.initialized, &mut self.deleting].map(|it| it.remove(&topic_id));
            let Some((name, _)) = known.into_iter().flatten().next() else { continue };
            self.deleting.insert(topic_id, (name, BTreeSet::new()));
            let numbers = topics.by_id.get(&topic_id).into_iter().flat_map(|topic| topic.partitions.keys());
            calls.extend(numbers.map(|number| (TopicIdPartition { topic_id, partition_id: *number }, Call::Delete)));
        }
        calls
    }

    /// The topics for which the share coordinator may have states of this group.
    pub fn topics_with_states(&self) -> impl Iterator<Item = TopicId> {
        self.initializing.keys().chain(self.initialized.keys()).chain(self.deleting.keys()).copied()
    }

    /// Ends work that cannot begin, because the log lacks the record that announces it.
    pub(in super::super) fn abandon(&mut self, work: StateWork, turn: &mut Turn<'_>) {
        self.working = None;
        if let Some(waiter) = work.waiter {
            turn.reply(waiter, Reply::Share(Err(ErrorCode::COORDINATOR_NOT_AVAILABLE.into())));
        }
    }

    /// Stores the result of work.
    fn end_work(&mut self, work: StateWork, result: Result<(), ErrorCode>, turn: &mut Turn<'_>) -> Sequel {
        self.working = None;
        let answer = work.waiter.map(|waiter| (waiter, Reply::Share(result.map_err(Refusal::from))));
        if let Err(error) = result {
            turn.log(format!("The share coordinator has not changed the states of group {}: {error}", self.group_id));
            self.retry_at_ms = turn.now_ms + RETRY_PAUSE_MS;
            return Sequel { answer, work: None };
        }
        for (id, call) in work.calls {
            if call == Call::Delete {
                self.deleting.remove(&id.topic_id);
            } else if let Some((name, numbers)) = self.initializing.get_mut(&id.topic_id) {
                numbers.remove(&id.partition_id);
                self.initialized
                    .entry(id.topic_id)
                    .or_insert_with(|| (name.clone(), BTreeSet::new()))
                    .1
                    .insert(id.partition_id);
            }
        }
        self.initializing.retain(|_, (_, numbers)| !numbers.is_empty());
        self.may_lack_targets = true;
        self.store(Key::States);
        Sequel { answer, work: None }
    }

    /// Whether the group can be deleted without leaving a state behind.
    pub(in super::super) fn has_no_states(&self) -> bool {
        self.working.is_none() && self.topics_with_states().next().is_none()
    }
}

impl Group {
    /// Handles an operator's change. The answer comes when the share coordinator has made it, and the log says so.
    pub(in super::super) fn change_share(
        &mut self,
        change: Change,
        topics: &TopicsImage,
        waiter: WaiterId,
        turn: &mut Turn<'_>,
    ) {
        if let Err(refusal) = self.find_share(matches!(change, Change::SetOffsets(_))) {
            return turn.reply(waiter, Reply::Share(Err(refusal)));
        }
        self.share_event(turn, |group, _| {
            let refusal = match group.working {
                _ if !group.members.is_empty() => ErrorCode::NON_EMPTY_GROUP,
                Some(_) => ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
                None => {
                    let calls = group.calls_for(change, topics);
                    // No call is needed for a topic that is gone.
                    group.deleting.retain(|topic_id, _| topics.by_id.contains_key(topic_id));
                    return Sequel { answer: None, work: Some(group.begin(calls, Some(waiter))) };
                }
            };
            Sequel { answer: Some((waiter, Reply::Share(Err(refusal.into())))), work: None }
        });
    }
}

impl Core {
    /// The share coordinator has answered the calls of a piece of work.
    pub(in super::super) fn end_state_work(&mut self, now_ms: i64, work: StateWork, result: Result<(), ErrorCode>) {
        let group_id = work.group_id.clone();
        self.turn(&group_id, now_ms, |group, turn| {
            group.share_event(turn, |group, turn| group.end_work(work, result, turn))
        });
    }

    /// Makes the share groups forget the states of deleted topics. The share coordinator deletes them by itself.
    pub(in super::super) fn forget_states(&mut self, now_ms: i64, deleted: &BTreeSet<TopicId>) {
        let shares = self.groups.values().filter_map(|group| group.share.as_ref());
        let affected = shares.filter(|group| group.topics_with_states().any(|topic_id| deleted.contains(&topic_id)));
        for group_id in Vec::from_iter(affected.map(|group| group.group_id.clone())) {
            let forget = |group: &mut ShareGroup, _: &mut Turn<'_>| {
                for topics in [&mut group.initializing, &mut group.initialized, &mut group.deleting] {
                    topics.retain(|topic_id, _| !deleted.contains(topic_id));
                }
                group.store(Key::States);
                Sequel::default()
            };
            self.turn(&group_id, now_ms, |group, turn| group.share_event(turn, forget));
        }
    }
}
