//! Classic members in a group of the consumer protocol, and the upgrade and downgrade of a group that has members.
//!
//! A classic member sees its member epoch as the generation, and is never the group's leader. Whenever its assignment
//! has to change, Heartbeat tells it to rejoin, and SyncGroup gives it the partitions that it holds.

use std::collections::BTreeSet;

use bytes::Bytes;
use kedge_metadata_state::image::TopicsImage;
use kedge_protocol::{
    ErrorCode, Message,
    consumer_protocol::{
        ConsumerProtocolAssignment, ConsumerProtocolSubscription, consumer_protocol_assignment::TopicPartition,
        decode_prefixed,
    },
    group_records::{ClassicMemberMetadata, ClassicProtocol, ConsumerGroupMemberMetadataValue},
};

use super::{
    super::{
        core::{JoinReply, JoinRequest, MemberDescription, Reply, SyncReply, SyncRequest, Turn},
        group::{CONSUMER_PROTOCOL_TYPE, Group, GroupState, Member},
        journal::Journaled,
        records::group_record,
    },
    Beat, ConsumerGroup, ConsumerMember, Holding, Partitions, Progress, Refusal, by_topic,
    heartbeat::SUBSCRIPTION_BYTES_MAX,
};
use crate::machine::{KeyedRecord, versioned};

/// The order of a subscription means nothing.
pub(in super::super) fn sorted(mut names: Vec<String>) -> Vec<String> {
    names.sort();
    names.dedup();
    names
}

fn with_ids<'a>(named: impl Iterator<Item = (&'a String, &'a Vec<i32>)>, topics: &TopicsImage) -> Partitions {
    let existing = named.filter_map(|(name, numbers)| Some((topics.get(name)?.topic_id, numbers)));
    existing.flat_map(|(topic_id, numbers)| numbers.iter().map(move |number| (topic_id, *number))).collect()
}

/// A classic member's metadata and owned partitions. None if its subscription is not a consumer's, or is too large.
fn read_member(member: Member, topics: &TopicsImage) -> Option<(ConsumerGroupMemberMetadataValue, Partitions)> {
    let (subscription, _) =
        decode_prefixed::<ConsumerProtocolSubscription>(member.protocols.first()?.1.clone()).ok()?;
    let sizes = member.protocols.iter().map(|(name, metadata)| name.len() + metadata.len() + 3);
    if sizes.chain(subscription.topics.iter().map(String::len)).sum::<usize>() > SUBSCRIPTION_BYTES_MAX {
        return None;
    }
    let protocols = member.protocols.into_iter().map(|(name, metadata)| ClassicProtocol { name, metadata });
    let classic = ClassicMemberMetadata {
        session_timeout_ms: member.session_timeout_ms,
        supported_protocols: protocols.collect(),
    };
    let metadata = ConsumerGroupMemberMetadataValue {
        instance_id: member.group_instance_id,
        rack_id: subscription.rack_id,
        client_id: member.client_id,
        client_host: member.client_host,
        subscribed_topic_names: sorted(subscription.topics),
        rebalance_timeout_ms: member.rebalance_timeout_ms,
        classic_member_metadata: Some(classic),
        ..ConsumerMember::default().metadata
    };
    Some((metadata, with_ids(subscription.owned_partitions.iter().map(|it| (&it.topic, &it.partitions)), topics)))
}

impl ConsumerMember {
    fn protocols(&self) -> impl Iterator<Item = &ClassicProtocol> {
        self.metadata.classic_member_metadata.iter().flat_map(|classic| &classic.supported_protocols)
    }
}

impl Group {
    /// A member of the consumer protocol joins a classic group: the others stay, with what they hold.
    pub(super) fn upgrade(&mut self, beat: &Beat<'_>, turn: &mut Turn<'_>) -> Result<(), Refusal> {
        let refusal = |why: &str| {
            Refusal(
                ErrorCode::GROUP_ID_NOT_FOUND,
                Some(format!("cannot convert the non-empty classic group to the consumer protocol: {why}")),
            )
        };
        let is_successor = beat.request.instance_id.as_ref().is_some_and(|it| self.static_member(it).is_some());
        if self.members.len() >= turn.settings.consumer.max_size && !is_successor {
            return Err(ErrorCode::GROUP_MAX_SIZE_REACHED.into());
        }
        let (mut group, topics) = (ConsumerGroup::new(&self.group_id), beat.topics);
        let first_epoch = i32::from(turn.settings.consumer.follows_kafka_4);
        (group.epoch, group.assignment_epoch) = (first_epoch, first_epoch);
        // If two members claim a partition during a rebalance, the one to which it was assigned wins over one that only
        // reports to own it.
        let mut members: Vec<(&String, &Member)> = self.members.iter().collect();
        members.sort_by_key(|(_, member)| member.assignment.is_empty());
        for (member_id, member) in members {
            if !turn.settings.consumer.may_upgrade {
                return Err(refusal("group.consumer.migration.policy does not allow it"));
            }
            let read = read_member(member.clone(), topics)
                .filter(|_| self.protocol_type.as_deref() == Some(CONSUMER_PROTOCOL_TYPE));
            let (metadata, mut assigned) =
                read.ok_or_else(|| refusal("its members are not consumers, or their subscriptions are too large"))?;
            if !member.assignment.is_empty() {
                let given = decode_prefixed::<ConsumerProtocolAssignment>(member.assignment.clone()).ok();
                let plain = given.filter(|(given, _)| given.user_data.as_ref().is_none_or(Bytes::is_empty));
                let (given, _) = plain
                    .ok_or_else(|| refusal("the assignments of its members contain user data that would be lost"))?;
                assigned = with_ids(given.assigned_partitions.iter().map(|it| (&it.topic, &it.partitions)), topics);
            }
            assigned.retain(|partition| !group.holders.contains_key(partition));
            let (epoch, target) = (self.generation_id, assigned.clone());
            group.members.insert(member_id.clone(), ConsumerMember::new(metadata, target));
            group.hold(member_id, Holding { previous_epoch: epoch, ..Holding::all_since(epoch, assigned) });
            (group.epoch, group.assignment_epoch) = (epoch, epoch);
        }
        if !self.members.is_empty() {
            turn.log(format!("Converting group {} to the consumer protocol", self.group_id));
        }
        self.fail_syncs(ErrorCode::REBALANCE_IN_PROGRESS, turn);
        for member in self.members.values() {
            if let Some(waiter) = member.awaiting_join {
                let refused = JoinReply::refused(ErrorCode::REBALANCE_IN_PROGRESS, &member.member_id);
                turn.reply(waiter, Reply::Join(refused));
            }
        }
        group.journal.unwritten = [self.tombstones(), group.all_records()].concat();
        group.loaded(turn);
        self.become_consumer(group);
        Ok(())
    }

    /// The group is classic again, with its members in the epoch of their targets. Returns the records that say so.
    ///
    /// They name no leader. By that a coordinator that loads them knows that nobody has shared out what a leaver held.
    pub(in super::super) fn downgrade(&mut self, turn: &mut Turn<'_>) -> Vec<KeyedRecord> {
        let group = self.consumer.take().expect("the caller has looked");
        let mut records = group.tombstones();
        self.become_classic();
        if group.members.is_empty() {
            return records;
        }
        for (member_id, member) in &group.members {
            let metadata = member.metadata.clone();
            let request = JoinRequest {
                group_instance_id: metadata.instance_id,
                client_id: metadata.client_id,
                client_host: metadata.client_host,
                session_timeout_ms: metadata.classic_member_metadata.map_or(0, |classic| classic.session_timeout_ms),
                rebalance_timeout_ms: metadata.rebalance_timeout_ms,
                protocols: member.protocols().map(|it| (it.name.clone(), it.metadata.clone())).collect(),
                ..Default::default()
            };
            self.joins_count += 1;
            let (assignment, joined_at) = (group.classic_assignment(member), self.joins_count);
            self.members.insert(member_id.clone(), Member { assignment, joined_at, ..Member::new(member_id, request) });
        }
        self.protocol_name = self.elect_protocol();
        self.generation_id = group.assignment_epoch.max(1);
        self.transition(GroupState::Stable, turn.wall_ms);
        self.members.values_mut().for_each(|member| member.renew_session(turn.now_ms));
        self.subscribed_topics = self.compute_subscribed_topics();
        let assignments = self.members.iter().map(|(id, member)| (id.clone(), member.assignment.clone()));
        records.push(group_record(self, &assignments.collect(), turn.settings.oldest_peer_version));
        records
    }
}

impl ConsumerGroup {
    /// What a member holds, in the version of its own subscription.
    fn classic_assignment(&self, member: &ConsumerMember) -> Bytes {
        let own = member.protocols().next().and_then(|it| it.metadata.first_chunk().copied().map(i16::from_be_bytes));
        let named = by_topic(&member.holding.assigned).into_iter().filter_map(|(topic_id, partitions)| {
            Some(TopicPartition { topic: self.topics.get(&topic_id)?.0.clone(), partitions })
        });
        let assignment = ConsumerProtocolAssignment { assigned_partitions: named.collect(), user_data: None };
        versioned(own.unwrap_or(0).clamp(0, ConsumerProtocolAssignment::MAX_VERSION), &assignment)
    }

    /// The members as DescribeGroups shows classic ones: tools that know no other call see them too.
    pub(in super::super) fn described_members(&self) -> Vec<MemberDescription> {
        let describe = |(member_id, member): (&String, &ConsumerMember)| {
            let topics = member.metadata.subscribed_topic_names.clone();
            let subscription = ConsumerProtocolSubscription { topics, ..Default::default() };
            MemberDescription {
                member_id: member_id.clone(),
                group_instance_id: member.metadata.instance_id.clone(),
                client_id: member.metadata.client_id.clone(),
                client_host: member.metadata.client_host.clone(),
                metadata: versioned(0, &subscription),
                assignment: self.classic_assignment(member),
            }
        };
        self.members.iter().map(describe).collect()
    }

    pub(in super::super) fn classic_join(&mut self, request: JoinRequest, turn: &Turn<'_>) -> JoinReply {
        self.try_classic_join(request, turn).unwrap_or_else(|error| JoinReply::refused(error, ""))
    }

    fn try_classic_join(&mut self, mut request: JoinRequest, turn: &Turn<'_>) -> Result<JoinReply, ErrorCode> {
        let (now_ms, settings, topics) = (turn.now_ms, &turn.settings.consumer, std::mem::take(&mut request.topics));
        let (has_id, instance_id) = (!request.member_id.is_empty(), request.group_instance_id.clone());
        let member_id = if has_id { request.member_id.clone() } else { request.fresh_member_id.clone() };
        let mut common: BTreeSet<&String> = request.protocols.iter().map(|(name, _)| name).collect();
        for (_, other) in self.members.iter().filter(|(id, member)| member.is_classic() && **id != member_id) {
            common = other.protocols().filter_map(|protocol| common.get(&protocol.name).copied()).collect();
        }
        let is_migration_disabled = !settings.may_upgrade && !settings.may_downgrade;
        if is_migration_disabled || request.protocol_type != CONSUMER_PROTOCOL_TYPE || common.is_empty() {
            return Err(ErrorCode::INCONSISTENT_GROUP_PROTOCOL);
        }
        if !has_id && instance_id.is_none() && request.requires_known_member_id {
            return Ok(JoinReply::refused(ErrorCode::MEMBER_ID_REQUIRED, &member_id));
        }
        if self.lacks_matches() {
            return Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS);
        }
        let protocol_name = request.protocols.first().map(|(name, _)| name.clone());
        let read = read_member(Member::new(&member_id, request), &topics);
        let (metadata, owned) = read.ok_or(ErrorCode::INCONSISTENT_GROUP_PROTOCOL)?;
        if has_id && instance_id.is_some() {
            self.identify(&member_id, instance_id.as_deref())?;
        } else {
            self.admit(&member_id, instance_id.as_deref(), true, settings.max_size)?;
        }
        let is_changed = self.update(&member_id, metadata);
        self.refresh(now_ms, &topics, is_changed);
        // Never deferred, because a classic member would have to join once more.
        self.assign(now_ms);
        self.reconcile(&member_id, Some(&owned));
        let member = self.member(&member_id);
        member.heard_of(now_ms, settings);
        member.rebalance_deadline_ms = None;
        member.must_act(now_ms);
        let (generation_id, protocol_type) = (member.holding.epoch, Some(CONSUMER_PROTOCOL_TYPE.to_owned()));
        Ok(JoinReply { generation_id, protocol_type, protocol_name, ..JoinReply::refused(ErrorCode::NONE, &member_id) })
    }

    /// The classic member that has sent a request, if the generation is its current one. This renews its session.
    fn classic_member(
        &mut self,
        (member_id, instance_id): (&str, Option<&str>),
        generation_id: i32,
        turn: &Turn<'_>,
    ) -> Result<&mut ConsumerMember, ErrorCode> {
        let member = self.identify(member_id, instance_id)?;
        if !member.is_classic() {
            return Err(ErrorCode::UNKNOWN_MEMBER_ID);
        } else if member.holding.epoch != generation_id {
            return Err(ErrorCode::ILLEGAL_GENERATION);
        }
        member.heard_of(turn.now_ms, &turn.settings.consumer);
        Ok(member)
    }

    pub(in super::super) fn classic_sync(
        &mut self,
        request: SyncRequest,
        turn: &Turn<'_>,
    ) -> Result<SyncReply, ErrorCode> {
        let (who, epoch) = ((request.member_id.as_str(), request.group_instance_id.as_deref()), self.assignment_epoch);
        let member = self.classic_member(who, request.generation_id, turn)?;
        let protocol_name = member.protocols().next().map(|protocol| protocol.name.clone());
        let protocol_type = Some(CONSUMER_PROTOCOL_TYPE.to_owned());
        let differs = |asked: &Option<String>, own| asked.is_some() && asked != own;
        if differs(&request.protocol_type, &protocol_type) || differs(&request.protocol_name, &protocol_name) {
            return Err(ErrorCode::INCONSISTENT_GROUP_PROTOCOL);
        }
        member.rebalance_deadline_ms = None;
        if member.holding.epoch < epoch && member.holding.progress != Progress::Unrevoked {
            member.must_act(turn.now_ms);
            return Err(ErrorCode::REBALANCE_IN_PROGRESS);
        }
        let assignment = self.classic_assignment(&self.members[who.0]);
        Ok(SyncReply { error: ErrorCode::NONE, protocol_type, protocol_name, assignment })
    }

    pub(in super::super) fn classic_heartbeat(
        &mut self,
        who: (&str, Option<&str>),
        generation_id: i32,
        turn: &Turn<'_>,
    ) -> Result<(), ErrorCode> {
        self.classic_member(who, generation_id, turn)?;
        let ConsumerMember { holding, target, .. } = &self.members[who.0];
        let has_a_step = match holding.progress {
            Progress::Stable => false,
            Progress::Unrevoked => true,
            Progress::Unreleased => target.difference(&holding.assigned).all(|it| !self.holders.contains_key(it)),
        };
        if has_a_step || holding.epoch < self.epoch {
            self.member(who.0).must_act(turn.now_ms);
            return Err(ErrorCode::REBALANCE_IN_PROGRESS);
        }
        Ok(())
    }

    /// LeaveGroup, of a member or of an operator, who may name a static one by its instance alone.
    pub(in super::super) fn classic_leave(
        &mut self,
        member_id: &str,
        instance_id: Option<&str>,
    ) -> Result<(), ErrorCode> {
        let named = instance_id.filter(|_| member_id.is_empty()).and_then(|it| self.static_member(it)).cloned();
        let member_id = named.as_deref().unwrap_or(member_id);
        self.identify(member_id, instance_id)?;
        self.remove(member_id);
        Ok(())
    }
}
