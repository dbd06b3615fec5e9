//! What an Apache Kafka 3.9 broker does with its replicas when a controller's request arrives. Pure.
//!
//! The rules are those of `ReplicaManager.becomeLeaderOrFollower`, `ReplicaManager.stopReplicas` and `Partition.makeLeader`.
//! The logs hold no records.

use std::collections::{BTreeMap, BTreeSet};

use kedge_controller_shell::push::plan::{EPOCH_DURING_DELETE, TYPE_FULL};
use kedge_metadata_state::{BrokerId, PartitionId, TopicId, TopicIdPartition};
use kedge_protocol::{
    ErrorCode,
    messages::{
        LeaderAndIsrRequest, StopReplicaRequest, alter_partition_response,
        leader_and_isr_request::LeaderAndIsrPartitionState,
    },
};

/// The header of a LeaderAndIsr, UpdateMetadata or StopReplica request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Sender {
    pub(crate) controller_id: BrokerId,
    pub(crate) controller_epoch: i32,
    pub(crate) is_quorum: bool,
    /// The broker epoch for which the request is meant.
    pub(crate) broker_epoch: i64,
}

/// Something that the cluster's checks have to judge.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Event {
    Accepted(Sender),
    Rejected(ErrorCode),
    /// The log was deleted, or set aside as a stray.
    LogRemoved(TopicIdPartition),
    /// The broker leads the partition, and has ignored a higher partition epoch because the leader epoch was not new.
    PartitionEpochIgnored(TopicIdPartition),
    HeartbeatRefused(ErrorCode),
}

/// A partition as the broker knows it.
#[derive(Clone, Debug)]
pub(crate) struct Role {
    pub(crate) state: LeaderAndIsrPartitionState,
    /// The followers that have fetched in this leader epoch since the last proposal.
    fetchers: BTreeSet<BrokerId>,
    /// The ISR of an AlterPartition request that has no response yet. As in Kafka, it is sent again unchanged.
    proposal: Option<Vec<BrokerId>>,
}

#[derive(Default)]
pub(crate) struct Replicas {
    broker_id: BrokerId,
    /// The topic ID of each partition directory. Only this outlives the process.
    logs: BTreeMap<(String, PartitionId), TopicId>,
    pub(crate) roles: BTreeMap<TopicIdPartition, Role>,
    /// The broker epoch of its znode.
    pub(super) zookeeper_epoch: Option<i64>,
    /// The broker epoch of its registration with the quorum.
    pub(super) quorum_epoch: Option<i64>,
    /// The sender of the last request that it has accepted.
    pub(super) controller: Option<Sender>,
    pub(crate) events: Vec<Event>,
}

impl Replicas {
    /// A new process starts on the same directories.
    pub(super) fn restart(&mut self, broker_id: BrokerId) {
        *self = Replicas { broker_id, logs: std::mem::take(&mut self.logs), ..Replicas::default() };
    }

    pub(super) fn broker_epoch(&self, is_quorum: bool) -> Option<i64> {
        if is_quorum { self.quorum_epoch } else { self.zookeeper_epoch }
    }

    /// Checks the epochs of a request. A request without a controller ID is one of `kedge_net::apache_probes`.
    pub(super) fn accept(&mut self, sender: Sender) -> Result<(), ErrorCode> {
        let is_for_earlier_process =
            self.broker_epoch(sender.is_quorum).is_some_and(|own| (0..own).contains(&sender.broker_epoch));
        let result = if is_for_earlier_process {
            Err(ErrorCode::STALE_BROKER_EPOCH)
        } else if sender.controller_epoch < self.controller.map_or(0, |known| known.controller_epoch) {
            Err(ErrorCode::STALE_CONTROLLER_EPOCH)
        } else {
            Ok(())
        };
        if sender.controller_id >= 0 {
            self.events.push(result.map_or_else(Event::Rejected, |()| Event::Accepted(sender)));
            self.controller = result.ok().map(|()| sender).or(self.controller);
        }
        result
    }

    /// Returns the error code of each partition.
    pub(super) fn leader_and_isr(&mut self, request: &LeaderAndIsrRequest) -> Vec<(TopicIdPartition, ErrorCode)> {
        let mut named = BTreeMap::new();
        for topic in request.topic_states.iter() {
            for state in topic.partition_states.iter() {
                let at = TopicIdPartition { topic_id: topic.topic_id, partition_id: state.partition_index };
                named.insert(at, (topic.topic_name.clone(), state.into_owned()));
            }
        }
        if request.is_kraft_controller && request.r#type == TYPE_FULL {
            self.remove_logs(|_, at, _| !named.contains_key(&at));
        }
        let take_role =
            |(at, (topic_name, state))| (at, self.take_role(topic_name, at, state, request.is_kraft_controller));
        named.into_iter().map(take_role).collect()
    }

    fn take_role(
        &mut self,
        topic_name: String,
        at: TopicIdPartition,
        state: LeaderAndIsrPartitionState,
        is_from_quorum: bool,
    ) -> ErrorCode {
        if !state.replicas.contains(&self.broker_id) {
            return ErrorCode::UNKNOWN_TOPIC_OR_PARTITION;
        }
        if *self.logs.entry((topic_name, at.partition_id)).or_insert(at.topic_id) != at.topic_id {
            return ErrorCode::INCONSISTENT_TOPIC_ID;
        }
        if let Some(Role { state: known, proposal, .. }) = self.roles.get(&at) {
            let is_same_epoch = state.leader_epoch == known.leader_epoch;
            if state.leader_epoch < known.leader_epoch || (is_same_epoch && !is_from_quorum) {
                let misses_epoch = is_same_epoch && state.partition_epoch > known.partition_epoch;
                if misses_epoch && known.leader == self.broker_id && proposal.is_none() {
                    self.events.push(Event::PartitionEpochIgnored(at));
                }
                return ErrorCode::STALE_CONTROLLER_EPOCH;
            }
            if state.partition_epoch < known.partition_epoch {
                return ErrorCode::NONE;
            }
        }
        self.roles.insert(at, Role { state, fetchers: BTreeSet::new(), proposal: None });
        ErrorCode::NONE
    }

    pub(super) fn stop_replica(&mut self, request: &StopReplicaRequest) {
        self.remove_logs(|topic_name, at, role| {
            let topics = request.topic_states.iter().filter(|topic| topic.topic_name == topic_name);
            topics.flat_map(|topic| topic.partition_states.clone()).any(|state| {
                let is_current = role.is_none_or(|role| state.leader_epoch >= role.state.leader_epoch);
                let is_named = state.partition_index == at.partition_id && state.delete_partition;
                is_named && (is_current || state.leader_epoch == EPOCH_DURING_DELETE)
            })
        });
    }

    fn remove_logs(&mut self, is_removed: impl Fn(&str, TopicIdPartition, Option<&Role>) -> bool) {
        self.logs.retain(|(topic_name, partition_id), topic_id| {
            let at = TopicIdPartition { topic_id: *topic_id, partition_id: *partition_id };
            let is_removed = is_removed(topic_name, at, self.roles.get(&at));
            if is_removed {
                self.roles.remove(&at);
                self.events.push(Event::LogRemoved(at));
            }
            !is_removed
        });
    }

    /// A follower fetches. It has caught up at once, because the log is empty.
    pub(super) fn fetch(&mut self, at: TopicIdPartition, follower_id: BrokerId, leader_epoch: i32) -> ErrorCode {
        match self.roles.get_mut(&at).filter(|role| role.state.leader == self.broker_id) {
            None => ErrorCode::NOT_LEADER_OR_FOLLOWER,
            Some(role) if leader_epoch < role.state.leader_epoch => ErrorCode::FENCED_LEADER_EPOCH,
            Some(role) if leader_epoch > role.state.leader_epoch => ErrorCode::UNKNOWN_LEADER_EPOCH,
            Some(role) => {
                role.fetchers.insert(follower_id);
                ErrorCode::NONE
            }
        }
    }

    /// The partitions whose ISR the broker wants to expand, each with that ISR.
    pub(super) fn proposals(&mut self) -> Vec<(TopicIdPartition, LeaderAndIsrPartitionState)> {
        let propose = |(at, role): (&TopicIdPartition, &mut Role)| {
            let Role { state, fetchers, proposal } = role;
            let mut joining = std::mem::take(fetchers);
            joining.retain(|follower_id| state.replicas.contains(follower_id) && !state.isr.contains(follower_id));
            if proposal.is_none() && !joining.is_empty() {
                *proposal = Some(state.isr.iter().copied().chain(joining).collect());
            }
            Some((*at, LeaderAndIsrPartitionState { isr: proposal.clone()?, ..state.clone() }))
        };
        self.roles.iter_mut().filter_map(propose).collect()
    }

    /// Takes the controller's response to a proposal that was made in this leader epoch.
    pub(super) fn on_proposal_answered(
        &mut self,
        at: TopicIdPartition,
        leader_epoch: i32,
        response: alter_partition_response::PartitionData,
    ) {
        let Some(role) = self.roles.get_mut(&at).filter(|role| role.state.leader_epoch == leader_epoch) else { return };
        role.proposal = None;
        let is_accepted = response.error_code == ErrorCode::NONE.0 && response.leader_epoch == leader_epoch;
        if is_accepted && response.partition_epoch >= role.state.partition_epoch {
            role.state.partition_epoch = response.partition_epoch;
            role.state.isr = response.isr;
        }
    }
}
