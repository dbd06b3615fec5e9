//! StreamsGroupHeartbeat: joining, going on and leaving. A heartbeat that is refused changes nothing.

use std::{collections::BTreeSet, sync::Arc};

use kedge_protocol::{
    ErrorCode,
    messages::{
        StreamsGroupHeartbeatResponse,
        create_topics_request::CreatableTopic,
        streams_group_heartbeat_response::{Endpoint, EndpointToPartitions, Status, TaskIds, TopicPartition},
    },
    streams_records::{StreamsGroupMemberMetadataValue, streams_group_metadata_value::LastAssignmentConfig},
};

use super::{
    StreamsGroup, StreamsMember, StreamsSettings,
    records::Key,
    request::{JOIN_EPOCH, PAUSE_EPOCH, StreamsBeat, offsets_of},
    tasks::{ROLES, Role, Tasks, listed},
    topology::{Layout, Topology},
};
use crate::{
    groups::{
        consumer::Refusal,
        core::{Reply, Turn},
        group::{Group, GroupState},
        journal::{Journaled, Sequel},
        records::group_tombstone,
    },
    machine::WaiterId,
};

const STALE_TOPOLOGY: i8 = 0;
const SHUTDOWN_APPLICATION: i8 = 4;
const ASSIGNMENT_DELAYED: i8 = 5;
/// A client of version 0 fails at this code.
const MISSING_CLIENT_TAGS: i8 = 6;

/// The answer to a heartbeat.
#[derive(Clone, Debug, PartialEq)]
pub struct StreamsReply {
    /// What the member is told.
    pub response: StreamsGroupHeartbeatResponse,
    /// The internal topics to create in its name.
    pub missing_topics: Vec<CreatableTopic>,
}

/// What the checks of a heartbeat have found.
struct Checked {
    topology: Arc<Topology>,
    layout: Arc<Layout>,
    owned: Option<Tasks>,
    /// The static member that this one replaces.
    predecessor: Option<String>,
}

fn invalid(text: String) -> Refusal {
    Refusal(ErrorCode::INVALID_REQUEST, Some(text))
}

impl Group {
    pub(in super::super) fn streams_beat(&mut self, beat: &StreamsBeat<'_>, waiter: WaiterId, turn: &mut Turn<'_>) {
        if let Err(refusal) = self.find_streams(beat, &turn.settings.for_group(&self.group_id).streams) {
            return turn.reply(waiter, Reply::Streams(Err(refusal)));
        }
        self.streams_event(turn, |group, turn| {
            let reply =
                if beat.request.member_epoch < JOIN_EPOCH { group.leave(beat, turn) } else { group.beat(beat, turn) };
            Sequel { answer: Some((waiter, Reply::Streams(reply.map(Box::new)))), work: None }
        });
    }

    /// Makes sure that this is a streams group. A classic group without members becomes one if the member can join, and keeps its offsets.
    fn find_streams(&mut self, beat: &StreamsBeat<'_>, settings: &StreamsSettings) -> Result<(), Refusal> {
        let is_free = self.is_classic() && self.state == GroupState::Empty && beat.request.member_epoch == JOIN_EPOCH;
        let why = match &self.streams {
            _ if self.state == GroupState::Dead => return Err(ErrorCode::COORDINATOR_NOT_AVAILABLE.into()),
            Some(_) => return Ok(()),
            None if is_free => {
                let mut group = StreamsGroup::new(&self.group_id);
                group.topology = Some(group.check(beat, settings)?.topology);
                // Apache Kafka cannot load the group's records on top of a classic group.
                group.journal.unwritten =
                    [group_tombstone(&self.group_id)].into_iter().chain(group.all_records()).collect();
                self.become_streams(group);
                return Ok(());
            }
            None if self.is_vacant() => format!("Streams group {:.255} not found.", self.group_id),
            None => format!("Group {:.255} is not a streams group.", self.group_id),
        };
        Err(Refusal(ErrorCode::GROUP_ID_NOT_FOUND, Some(why)))
    }
}

impl StreamsGroup {
    fn static_member(&self, instance_id: &str) -> Option<(&String, &StreamsMember)> {
        self.members.iter().find(|(_, member)| member.metadata.instance_id.as_deref() == Some(instance_id))
    }

    /// The member for which a heartbeat speaks, unless it joins.
    fn identify(&self, beat: &StreamsBeat<'_>) -> Result<&StreamsMember, Refusal> {
        let (member_id, instance_id) = (&beat.request.member_id, beat.request.instance_id.as_deref());
        match self.members.get(member_id) {
            Some(member) if instance_id.is_none() || member.metadata.instance_id.as_deref() == instance_id => {
                Ok(member)
            }
            _ if instance_id.and_then(|it| self.static_member(it)).is_some() => {
                Err(ErrorCode::FENCED_INSTANCE_ID.into())
            }
            _ => {
                let why = format!("Member {member_id:.255} is not a member of group {:.255}.", self.group_id);
                Err(Refusal(ErrorCode::UNKNOWN_MEMBER_ID, Some(why)))
            }
        }
    }

    /// Whether there is room for a joining member. Returns the static member that it replaces, which must have stopped.
    fn admit(&self, beat: &StreamsBeat<'_>, max_size: usize) -> Result<Option<String>, ErrorCode> {
        let member_id = &beat.request.member_id;
        let is_known = self.members.contains_key(member_id);
        match beat.request.instance_id.as_deref().and_then(|instance_id| self.static_member(instance_id)) {
            Some((holder, _)) if is_known && holder != member_id => Err(ErrorCode::FENCED_INSTANCE_ID),
            Some((holder, member)) if member.holding.epoch == PAUSE_EPOCH => Ok(Some(holder.clone())),
            Some(_) if !is_known => Err(ErrorCode::UNRELEASED_INSTANCE_ID),
            None if !is_known && self.members.len() >= max_size => Err(ErrorCode::GROUP_MAX_SIZE_REACHED),
            _ => Ok(None),
        }
    }

    fn check(&self, beat: &StreamsBeat<'_>, settings: &StreamsSettings) -> Result<Checked, Refusal> {
        let (epoch, owned) = (beat.request.member_epoch, beat.owned());
        let mut predecessor = None;
        if epoch == JOIN_EPOCH {
            predecessor = self.admit(beat, settings.max_size)?;
        } else {
            let holding = &self.identify(beat)?.holding;
            // The response that gave it the present epoch may have been lost. It then still has the tasks whose role has changed since.
            let is_assigned = |(_, task): &(Role, _)| holding.has(task);
            let asks_again =
                epoch == holding.previous_epoch && owned.as_ref().is_some_and(|it| it.iter().all(is_assigned));
            if epoch != holding.epoch && !asks_again {
                return Err(ErrorCode::FENCED_MEMBER_EPOCH.into());
            }
        }
        let topology = match (&self.topology, beat.topology()) {
            (Some(known), Some(sent))
                if sent.value.epoch > known.value.epoch
                    || (sent.value.epoch == known.value.epoch && sent.by_id() != known.by_id()) =>
            {
                return Err(invalid("Topology updates are not supported yet.".to_owned()));
            }
            (Some(known), _) => known.clone(),
            // The member then joins again, with its topology.
            (None, sent) => Arc::new(sent.ok_or(ErrorCode::FENCED_MEMBER_EPOCH)?),
        };
        let layout = topology.lay_out(self.layout.as_ref(), beat.topics)?;
        for (_, (id, number)) in owned.iter().flatten().filter(|_| layout.obstacle.is_none()) {
            let shape = layout.subtopologies.get(id);
            let count =
                shape.ok_or_else(|| invalid(format!("Subtopology {id} does not exist in the topology.")))?.tasks_count;
            if !(0..count).contains(number) {
                return Err(invalid(format!(
                    "Task {number} for subtopology {id} is invalid. Number of tasks for this subtopology: {count}"
                )));
            }
        }
        Ok(Checked { topology, layout, owned, predecessor })
    }

    fn leave(&mut self, beat: &StreamsBeat<'_>, turn: &mut Turn<'_>) -> Result<StreamsReply, Refusal> {
        let (member_id, member_epoch) = (&beat.request.member_id, beat.request.member_epoch);
        let kept = self.identify(beat)?.holding.kept_in(member_epoch);
        self.note_shutdown(beat);
        if member_epoch == PAUSE_EPOCH {
            // In no epoch, it is behind its target whatever that is, and so is its successor.
            self.hold(member_id, kept);
            self.store(Key::Holding(member_id));
        } else {
            turn.log(format!("Member {member_id} left group {}", self.group_id));
            self.remove(member_id);
        }
        let response =
            StreamsGroupHeartbeatResponse { member_id: member_id.clone(), member_epoch, ..Default::default() };
        Ok(StreamsReply { response, missing_topics: Vec::new() })
    }

    fn note_shutdown(&mut self, beat: &StreamsBeat<'_>) {
        if beat.request.shutdown_application {
            self.shutdown_requested_by.get_or_insert_with(|| beat.request.member_id.clone());
        }
    }

    fn beat(&mut self, beat: &StreamsBeat<'_>, turn: &mut Turn<'_>) -> Result<StreamsReply, Refusal> {
        let (now_ms, settings) = (turn.now_ms, &turn.settings.for_group(&self.group_id).streams);
        let Checked { topology, layout, owned, predecessor } = self.check(beat, settings)?;
        let (request, member_id) = (&beat.request, &beat.request.member_id);
        // Until the first member's response is sent, Kafka has no group in which to count.
        let has_endpoint_epoch = self.metadata.epoch > 1;
        if self.topology.replace(topology.clone()).is_none() {
            self.store(Key::Topology);
        }
        if self.members.is_empty() && settings.initial_rebalance_delay_ms > 0 {
            self.delayed_until_ms = Some(now_ms + i64::from(settings.initial_rebalance_delay_ms));
        }
        if predecessor.is_some() || !self.members.contains_key(member_id) {
            turn.log(format!("Member {member_id} joins streams group {}", self.group_id));
            self.add(member_id, predecessor.as_deref());
        }
        let member = self.member(member_id);
        let (assigned_before, endpoint_before) =
            (member.holding.assigned.clone(), member.metadata.user_endpoint.clone());
        let is_changed = self.update(beat);
        self.refresh(layout.clone(), topology.value.epoch, settings, is_changed);
        let delay = self.assign_unless_delayed(now_ms, settings);
        self.reconcile(member_id, owned.as_ref());
        self.note_shutdown(beat);

        let member = self.member(member_id);
        member.heard_of(now_ms, settings);
        let is_loaded = std::mem::take(&mut member.is_loaded);
        let (has_other_tasks, endpoint) = (member.holding.assigned != assigned_before, &member.metadata.user_endpoint);
        if has_endpoint_epoch && (*endpoint != endpoint_before || (has_other_tasks && endpoint.is_some())) {
            self.endpoint_epoch = self.endpoint_epoch.wrapping_add(1);
        }
        let member = &self.members[member_id];
        let assigned = &member.holding.assigned;
        // After an error a member reports what it has, which shows whether it has missed a response.
        let is_news = has_other_tasks || request.member_epoch == JOIN_EPOCH || owned.is_some_and(|it| it != *assigned);
        let ids = |id: &Arc<str>, partitions| TaskIds { subtopology_id: id.to_string(), partitions };
        let [active_tasks, standby_tasks, warmup_tasks] =
            ROLES.map(|role| is_news.then(|| listed(assigned, role, ids)));
        let is_first = !has_endpoint_epoch && member.metadata.user_endpoint.is_some();
        let lacks_endpoints = is_loaded || is_first || request.endpoint_information_epoch != self.endpoint_epoch;
        let response = StreamsGroupHeartbeatResponse {
            member_id: member_id.clone(),
            member_epoch: member.holding.epoch,
            heartbeat_interval_ms: settings.heartbeat_interval_ms,
            task_offset_interval_ms: settings.task_offset_interval_ms,
            acceptable_recovery_lag: settings.acceptable_recovery_lag,
            status: Some(self.statuses(beat, &topology, delay, settings)),
            active_tasks,
            standby_tasks,
            warmup_tasks,
            endpoint_information_epoch: self.endpoint_epoch,
            partitions_by_user_endpoint: lacks_endpoints.then(|| self.endpoints(&layout)),
            ..Default::default()
        };
        Ok(StreamsReply { response, missing_topics: layout.missing.clone() })
    }

    /// Adds a member. A static one goes on with what its predecessor had.
    fn add(&mut self, member_id: &str, predecessor: Option<&str>) {
        let mut member = predecessor.map(|predecessor| self.take(predecessor)).unwrap_or_default();
        let holding = std::mem::take(&mut member.holding).kept_in(JOIN_EPOCH);
        self.members.insert(member_id.to_owned(), member);
        self.hold(member_id, holding);
        Key::of_member(member_id).into_iter().for_each(|key| self.store(key));
    }

    /// Notes what a member says of itself. Returns whether that calls for a new assignment.
    fn update(&mut self, beat: &StreamsBeat<'_>) -> bool {
        let (request, member) = (&beat.request, self.member(&beat.request.member_id));
        if let Some(offsets) = offsets_of(request.task_offsets.as_ref()) {
            member.task_offsets = offsets;
        }
        if let Some(offsets) = offsets_of(request.task_end_offsets.as_ref()) {
            member.task_end_offsets = offsets;
        }
        let metadata = beat.updated(&member.metadata);
        if metadata == member.metadata {
            return false;
        }
        let placement = |it: &StreamsGroupMemberMetadataValue| {
            (it.topology_epoch, it.process_id.clone(), it.rack_id.clone(), it.client_tags.clone())
        };
        let is_changed = metadata.instance_id.is_none() || placement(&metadata) != placement(&member.metadata);
        member.metadata = metadata;
        self.store(Key::Metadata(&request.member_id));
        is_changed
    }

    /// Begins an epoch if a member, the topics or the configs of the assignment have changed.
    fn refresh(&mut self, layout: Arc<Layout>, topology_epoch: i32, settings: &StreamsSettings, mut is_changed: bool) {
        is_changed |= match &self.layout {
            Some(known) => !Arc::ptr_eq(known, &layout),
            // The topics may have changed while the group had no coordinator.
            None => {
                let targets = self.members.values().flat_map(|member| &member.target);
                let active =
                    BTreeSet::from_iter(targets.filter(|(role, _)| *role == Role::Active).map(|(_, task)| task));
                !layout.tasks().iter().map(|(task, _)| task).eq(active)
            }
        };
        let validated = if layout.obstacle.is_none() { topology_epoch } else { -1 };
        let tags = Vec::from_iter(settings.required_tags()).join(",");
        let configs =
            [("num.standby.replicas", settings.num_standby_replicas.to_string()), ("rack.aware.assignment.tags", tags)];
        let configs = configs.into_iter().filter(|(_, value)| !value.is_empty());
        let configs = Some(configs.map(|(key, value)| LastAssignmentConfig { key: key.to_owned(), value }).collect());
        self.layout = Some(layout);
        let metadata = &mut self.metadata;
        if is_changed || metadata.validated_topology_epoch != validated || metadata.last_assignment_configs != configs {
            (metadata.validated_topology_epoch, metadata.last_assignment_configs) = (validated, configs);
            self.next_epoch();
        }
    }

    /// Returns what delays the assignment, if something does.
    fn assign_unless_delayed(&mut self, now_ms: i64, settings: &StreamsSettings) -> Option<&'static str> {
        if self.delayed_until_ms.is_some() {
            return Some("initial rebalance delay");
        }
        if self.assignment_epoch < self.metadata.epoch {
            if self.assigned_at_ms.is_some_and(|at_ms| now_ms < at_ms + i64::from(settings.assignment_interval_ms)) {
                return Some("assignment interval");
            }
            self.assign(now_ms, settings);
        }
        None
    }

    fn statuses(
        &self,
        beat: &StreamsBeat<'_>,
        topology: &Topology,
        delay: Option<&str>,
        settings: &StreamsSettings,
    ) -> Vec<Status> {
        let metadata = &self.members[&beat.request.member_id].metadata;
        let (own, newest) = (metadata.topology_epoch, topology.value.epoch);
        let stale = (own < newest)
            .then(|| format!("The member's topology epoch {own} is behind the group's topology epoch {newest}."));
        let shutdown = self.shutdown_requested_by.as_ref().map(|member_id| {
            format!("Streams group member {member_id} encountered a fatal error and requested a shutdown for the entire application.")
        });
        let missing = settings.required_tags().filter(|key| metadata.client_tags.iter().all(|tag| tag.key != *key));
        let missing = Some(Vec::from_iter(missing).join(", ")).filter(|keys| !keys.is_empty() && beat.api_version >= 1);
        let missing = missing.map(|keys| {
            format!(
                "Missing required client tags for rack-aware standby assignment: [{keys}]. Configure them via 'client.tag.<tagKey>' in \
                 your Streams config."
            )
        });
        let statuses = [
            stale.map(|text| (STALE_TOPOLOGY, text)),
            delay.map(|cause| (ASSIGNMENT_DELAYED, format!("Assignment delayed due to the configured {cause}."))),
            self.layout.as_ref().and_then(|layout| layout.obstacle.clone()),
            shutdown.map(|text| (SHUTDOWN_APPLICATION, text)),
            missing.map(|text| (MISSING_CLIENT_TAGS, text)),
        ];
        statuses
            .into_iter()
            .flatten()
            .map(|(status_code, status_detail)| Status { status_code, status_detail })
            .collect()
    }

    /// Which partitions each member's `application.server` serves, for interactive queries.
    fn endpoints(&self, layout: &Layout) -> Vec<EndpointToPartitions> {
        let partitions = |tasks: &Tasks, roles: &[Role]| {
            let of_subtopology = |id: &Arc<str>, numbers: Vec<i32>| {
                let inputs = layout.subtopologies.get(id).into_iter().flat_map(|shape| &shape.inputs);
                Vec::from_iter(inputs.map(|(topic, count)| TopicPartition {
                    topic: topic.clone(),
                    partitions: numbers.iter().copied().filter(|number| number < count).collect(),
                }))
            };
            let all = roles.iter().flat_map(|role| listed(tasks, *role, of_subtopology)).flatten();
            all.filter(|topic| !topic.partitions.is_empty()).collect()
        };
        let of_member = |member: &StreamsMember| {
            let endpoint = member.metadata.user_endpoint.as_ref()?;
            Some(EndpointToPartitions {
                user_endpoint: Endpoint { host: endpoint.host.clone(), port: endpoint.port },
                active_partitions: partitions(&member.holding.assigned, &[Role::Active]),
                standby_partitions: partitions(&member.holding.assigned, &[Role::Standby, Role::Warmup]),
            })
        };
        self.members.values().filter_map(of_member).collect()
    }
}
