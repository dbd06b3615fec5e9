//! Asks the leaders of partitions for offsets, and asks again while a leader is not ready.

use std::collections::{BTreeMap, BTreeSet};

use kedge_client::admin::{ANY_VERSION, AdminClient, RETRY_PAUSE, Target};
use kedge_protocol::{
    ErrorCode,
    messages::{
        ListOffsetsRequest,
        list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
    },
};
use tokio::time::{Instant, sleep};

use super::{Offsets, TopicPartition};
use crate::ToolError;

/// What a broker answers shortly after a topic was created or its leader changed.
const RETRIABLE: [ErrorCode; 5] = [
    ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode::LEADER_NOT_AVAILABLE,
    ErrorCode::NOT_LEADER_OR_FOLLOWER,
    ErrorCode::REPLICA_NOT_AVAILABLE,
    ErrorCode::OFFSET_NOT_AVAILABLE,
];

/// The offsets for a timestamp. A partition is left out if it is gone, has no leader, or still fails at the client's timeout.
pub(crate) async fn log_offsets(
    client: &mut AdminClient,
    partitions: &[TopicPartition],
    timestamp: i64,
) -> Result<Offsets, ToolError> {
    let deadline = Instant::now() + client.timeout;
    let mut offsets = Offsets::new();
    let mut pending: BTreeSet<TopicPartition> = partitions.iter().cloned().collect();
    loop {
        pending = ask_leaders(client, &pending, timestamp, &mut offsets).await?;
        if pending.is_empty() || Instant::now() >= deadline {
            return Ok(offsets);
        }
        sleep(RETRY_PAUSE).await;
    }
}

/// Adds the leaders' answers to `offsets`, and returns the partitions to ask for again.
async fn ask_leaders(
    client: &mut AdminClient,
    asked: &BTreeSet<TopicPartition>,
    timestamp: i64,
    offsets: &mut Offsets,
) -> Result<BTreeSet<TopicPartition>, ToolError> {
    let mut topics: Vec<String> = asked.iter().map(|(topic, _)| topic.clone()).collect();
    topics.dedup();
    if topics.is_empty() {
        return Ok(BTreeSet::new());
    }
    let metadata = client.metadata(Some(&topics)).await?;
    let mut by_leader: BTreeMap<i32, BTreeMap<&str, Vec<ListOffsetsPartition>>> = BTreeMap::new();
    for topic in &metadata.topics {
        let name = topic.name.as_deref().unwrap_or_default();
        for partition in &topic.partitions {
            let is_asked = asked.contains(&(name.to_owned(), partition.partition_index));
            if is_asked && client.brokers().contains_key(&partition.leader_id) {
                let partition_index = partition.partition_index;
                let asked = ListOffsetsPartition { partition_index, timestamp, ..Default::default() };
                by_leader.entry(partition.leader_id).or_default().entry(name).or_default().push(asked);
            }
        }
    }
    let mut pending = BTreeSet::new();
    for (leader, topics) in by_leader {
        let topic = |(name, partitions): (&&str, &Vec<ListOffsetsPartition>)| ListOffsetsTopic {
            name: (*name).to_owned(),
            partitions: partitions.clone(),
        };
        let make =
            |_| ListOffsetsRequest { replica_id: -1, topics: topics.iter().map(topic).collect(), ..Default::default() };
        let answer = client.call(Target::Broker(leader), ANY_VERSION, make, |_| false).await?;
        for topic in answer.topics {
            for partition in topic.partitions {
                let key = (topic.name.clone(), partition.partition_index);
                if partition.error_code == ErrorCode::NONE.0 {
                    offsets.insert(key, partition.offset);
                } else if RETRIABLE.contains(&ErrorCode(partition.error_code)) {
                    pending.insert(key);
                }
            }
        }
    }
    Ok(pending)
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use kedge_net::{
        dispatch::ApiTable,
        listener::{self, ListenerShared},
    };
    use kedge_protocol::messages::{
        ListOffsetsResponse, MetadataRequest, MetadataResponse,
        list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse},
        metadata_response::{MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic},
    };
    use parking_lot::Mutex;

    use super::*;

    #[tokio::test]
    async fn a_leader_that_is_not_ready_is_asked_again() {
        let socket = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = socket.local_addr().unwrap();
        let mut apis = ApiTable::new();
        apis.serve(0..=12, move |_, _: MetadataRequest| {
            let broker = MetadataResponseBroker {
                node_id: 1,
                host: address.ip().to_string(),
                port: address.port().into(),
                rack: None,
            };
            let partitions = vec![MetadataResponsePartition { leader_id: 1, ..Default::default() }];
            let topic = MetadataResponseTopic { name: Some("t".to_owned()), partitions, ..Default::default() };
            ready(MetadataResponse { brokers: vec![broker], topics: vec![topic], ..Default::default() }.into())
        });
        let errors = [ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, ErrorCode::NOT_LEADER_OR_FOLLOWER, ErrorCode::NONE];
        let errors = Mutex::new(errors.into_iter());
        apis.serve(1..=7, move |_, _: ListOffsetsRequest| {
            let error_code = errors.lock().next().unwrap().0;
            let partitions = vec![ListOffsetsPartitionResponse { error_code, offset: 7, ..Default::default() }];
            let topics = vec![ListOffsetsTopicResponse { name: "t".to_owned(), partitions }];
            ready(ListOffsetsResponse { topics, ..Default::default() }.into())
        });
        let _listener = listener::start(socket, ListenerShared::for_test("PLAINTEXT", apis)).unwrap();
        let mut client = AdminClient::new(&address.to_string(), "test").unwrap();
        let offsets = log_offsets(&mut client, &[("t".to_owned(), 0)], -1).await.unwrap();
        assert_eq!(offsets, Offsets::from([(("t".to_owned(), 0), 7)]));
    }
}
