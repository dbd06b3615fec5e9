//! Consumer groups of one member each, and of consumers that only commit.

use std::sync::Arc;

use kedge_protocol::messages::{
    FindCoordinatorRequest, JoinGroupRequest, OffsetCommitRequest, OffsetFetchRequest, SyncGroupRequest,
    join_group_request::JoinGroupRequestProtocol,
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
    offset_fetch_request::OffsetFetchRequestTopic,
    sync_group_request::SyncGroupRequestAssignment,
};

use crate::{
    client::{Client, TIMEOUT},
    oracle::Place,
    witness::Witness,
};

/// What groups commit offsets of.
pub(crate) const PLACE: Place = Place { topic: "orders", partition: 0 };

/// Generation and member id; −1 and none of a consumer that only commits.
type Membership = (i32, String);

/// Commits rising offsets for a group, as a member of it if `joins`.
pub(crate) async fn commit(mut client: Client, witness: Arc<Witness>, group: String, joins: bool) {
    let mut membership = None;
    for offset in 0.. {
        client.pause(400).await;
        if witness.is_calm() {
            break;
        }
        let Some(coordinator) = coordinator(&mut client, &group).await else { continue };
        if membership.is_none() {
            membership = if joins { join(&mut client, coordinator, &group).await } else { Some((-1, String::new())) };
        }
        let Some((generation_id, member_id)) = membership.clone() else { continue };
        let (partition_index, committed_offset) = (PLACE.partition, offset);
        let partition = OffsetCommitRequestPartition { partition_index, committed_offset, ..Default::default() };
        let topic = OffsetCommitRequestTopic {
            name: PLACE.topic.to_owned(),
            partitions: vec![partition],
            ..Default::default()
        };
        let request = OffsetCommitRequest {
            group_id: group.clone(),
            generation_id_or_member_epoch: generation_id,
            member_id,
            topics: vec![topic].into(),
            ..Default::default()
        };
        let answer = client.ask(coordinator, 7, &request).await;
        let partition = answer.ok().and_then(|answer| answer.topics.into_iter().next()?.partitions.pop());
        let is_acknowledged = partition.is_some_and(|partition| partition.error_code == 0);
        if is_acknowledged {
            witness.tell(format_args!("{group} is at {offset} in generation {generation_id}"));
        } else {
            membership = None;
        }
        witness.report(|oracle| oracle.committed(&group, offset, is_acknowledged));
    }
    witness.ends();
}

/// Joins alone, and so leads: it is given what it hands in.
async fn join(client: &mut Client, coordinator: i32, group: &str) -> Option<Membership> {
    let protocol = JoinGroupRequestProtocol { name: "range".to_owned(), ..Default::default() };
    let request = JoinGroupRequest {
        group_id: group.to_owned(),
        session_timeout_ms: 6_000,
        rebalance_timeout_ms: TIMEOUT.as_millis() as i32 / 2,
        protocol_type: "consumer".to_owned(),
        protocols: vec![protocol],
        ..Default::default()
    };
    let joined = client.ask(coordinator, 2, &request).await.ok().filter(|answer| answer.error_code == 0)?;
    let (generation_id, member_id) = (joined.generation_id, joined.member_id);
    let assignment = SyncGroupRequestAssignment { member_id: member_id.clone(), ..Default::default() };
    let request = SyncGroupRequest {
        group_id: group.to_owned(),
        generation_id,
        member_id: member_id.clone(),
        assignments: vec![assignment],
        ..Default::default()
    };
    let synced = client.ask(coordinator, 1, &request).await.ok()?;
    (synced.error_code == 0).then_some((generation_id, member_id))
}

/// Asks where a group is, until it is told.
pub(crate) async fn look_up(mut client: Client, witness: Arc<Witness>, group: String) {
    loop {
        if let Some(coordinator) = coordinator(&mut client, &group).await {
            let partition_indexes = vec![PLACE.partition];
            let topic = OffsetFetchRequestTopic { name: PLACE.topic.to_owned(), partition_indexes };
            let topics = Some(vec![topic].into());
            let request = OffsetFetchRequest { group_id: group.clone(), topics, ..Default::default() };
            let answer = client.ask(coordinator, 5, &request).await.ok().filter(|answer| answer.error_code == 0);
            let partition = answer.and_then(|answer| answer.topics.into_iter().next()?.partitions.pop());
            if let Some(partition) = partition.filter(|partition| partition.error_code == 0) {
                witness.check(|oracle| oracle.fetched(&group, partition.committed_offset));
                return witness.ends();
            }
        }
        client.pause(50).await;
    }
}

async fn coordinator(client: &mut Client, group: &str) -> Option<i32> {
    coordinator_of(client, 0, group).await
}

pub(crate) async fn coordinator_of(client: &mut Client, key_type: i8, key: &str) -> Option<i32> {
    let broker_id = client.any_broker();
    let request = FindCoordinatorRequest { key: key.to_owned(), key_type, ..Default::default() };
    let answer = client.ask(broker_id, 2, &request).await.ok()?;
    (answer.error_code == 0).then_some(answer.node_id)
}
