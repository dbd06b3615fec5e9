//! Detects clients that are stuck on a connection to the wrong node.
//!
//! For a few seconds, a broker's host name can resolve to an address that has been given to another node. A client that
//! connects then receives errors saying that this node is not the leader. It refreshes its metadata, which names the
//! broker that the client believes it is connected to, and retries on the same connection. Only a new connection
//! resolves the name again, so the node closes the connection.

use std::{any::Any, time::Duration};

use kedge_protocol::{
    ApiKey, ErrorCode,
    messages::{
        ApiVersionsResponse, FetchResponse, HeartbeatResponse, JoinGroupResponse, ListOffsetsResponse,
        OffsetForLeaderEpochResponse, ProduceResponse,
    },
};
use tokio::time::Instant;

/// Far longer than a client needs to follow a leader that has moved.
const WRONG_NODE_AFTER: Duration = Duration::from_secs(5);

/// Whether a response says no more than that another node has what was asked for.
pub(crate) fn is_elsewhere(response: &dyn Any) -> bool {
    let leads_not = |code: i16| code == ErrorCode::NOT_LEADER_OR_FOLLOWER.0;
    let is_other_coordinator = |code: i16| code == ErrorCode::NOT_COORDINATOR.0;
    if let Some(ProduceResponse { responses, .. }) = response.downcast_ref() {
        let mut partitions = responses.iter().flat_map(|topic| &topic.partition_responses);
        !responses.is_empty() && partitions.all(|partition| leads_not(partition.error_code))
    } else if let Some(FetchResponse { responses, .. }) = response.downcast_ref() {
        let mut topics = responses.iter();
        !responses.is_empty()
            && topics.all(|topic| topic.partitions.iter().all(|partition| leads_not(partition.error_code)))
    } else if let Some(OffsetForLeaderEpochResponse { topics, .. }) = response.downcast_ref() {
        // What a consumer asks first of a leader that is new to it.
        let mut partitions = topics.iter().flat_map(|topic| &topic.partitions);
        !topics.is_empty() && partitions.all(|partition| leads_not(partition.error_code))
    } else if let Some(ListOffsetsResponse { topics, .. }) = response.downcast_ref() {
        let mut partitions = topics.iter().flat_map(|topic| &topic.partitions);
        !topics.is_empty() && partitions.all(|partition| leads_not(partition.error_code))
    } else if let Some(JoinGroupResponse { error_code, .. }) = response.downcast_ref() {
        is_other_coordinator(*error_code)
    } else {
        response.downcast_ref().is_some_and(|beat: &HeartbeatResponse| is_other_coordinator(beat.error_code))
    }
}

/// Whether a response says that the client has expected another node or cluster (KIP-1242).
///
/// Apache Kafka leaves the connection open. But the Java client of 4.4 closes it only if it is not the one to its group's coordinator, and
/// otherwise waits until it is idle for nine minutes.
pub(crate) fn is_wrong_node(response: &dyn Any) -> bool {
    response.downcast_ref().is_some_and(|it: &ApiVersionsResponse| it.error_code == ErrorCode::REBOOTSTRAP_REQUIRED.0)
}

/// What a connection's client was told lately.
#[derive(Default)]
pub(crate) struct WrongNodeDetector(Option<(ApiKey, Instant)>);

impl WrongNodeDetector {
    /// Takes an answer in. True if the client has heard nothing else for too long.
    pub(crate) fn hears(&mut self, api_key: ApiKey, is_elsewhere: bool) -> bool {
        match (self.0, is_elsewhere) {
            (Some((_, since)), true) => since.elapsed() >= WRONG_NODE_AFTER,
            (None, true) => {
                self.0 = Some((api_key, Instant::now()));
                false
            }
            // Metadata and the like say nothing of where it should be.
            (Some((refused, _)), false) if refused == api_key => {
                self.0 = None;
                false
            }
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use kedge_protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};

    use super::*;

    fn produced(codes: &[ErrorCode]) -> ProduceResponse {
        let partition = |code: &ErrorCode| PartitionProduceResponse { error_code: code.0, ..Default::default() };
        let partition_responses = codes.iter().map(partition).collect();
        let topic = TopicProduceResponse { partition_responses, ..Default::default() };
        ProduceResponse { responses: vec![topic], ..Default::default() }
    }

    #[test]
    fn one_partition_that_is_led_here_is_enough() {
        let elsewhere = ErrorCode::NOT_LEADER_OR_FOLLOWER;
        assert!(is_elsewhere(&produced(&[elsewhere, elsewhere])));
        assert!(!is_elsewhere(&produced(&[elsewhere, ErrorCode::NONE])) && !is_elsewhere(&ProduceResponse::default()));
        let other = HeartbeatResponse { error_code: ErrorCode::NOT_COORDINATOR.0, ..Default::default() };
        assert!(is_elsewhere(&other) && !is_elsewhere(&HeartbeatResponse::default()) && !is_elsewhere(&()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_hears_nothing_else_has_the_wrong_node() {
        let mut client = WrongNodeDetector::default();
        assert!(!client.hears(ApiKey::PRODUCE, true), "the leader has moved");
        tokio::time::advance(WRONG_NODE_AFTER).await;
        assert!(!client.hears(ApiKey::PRODUCE, false), "and came back");
        assert!(!client.hears(ApiKey::PRODUCE, true));
        tokio::time::advance(WRONG_NODE_AFTER).await;
        assert!(!client.hears(ApiKey::METADATA, false) && client.hears(ApiKey::PRODUCE, true));
    }
}
