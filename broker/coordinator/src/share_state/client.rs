//! Sends a call to the share coordinator that has the share partition. That may be this broker, another one, or Apache Kafka.

use std::time::Duration;

use kedge_metadata_state::{BrokerId, Image};
use kedge_protocol::{ErrorCode, Request, internal_topics::SHARE_STATE_TOPIC, messages::*};
use kedge_share_partition::StoredState;
use tokio::time::{Instant, sleep};

use super::{Call, Found, ShareCoordinator, ShareKey};
use crate::{from_wire_batches, to_wire_batches};

/// How long a call is repeated. It is less than a client's default `request.timeout.ms`, so that the client hears of the failure.
const RETRY_FOR: Duration = Duration::from_secs(15);
const FIRST_PAUSE: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_millis(500);
const LATER: ErrorCode = ErrorCode::COORDINATOR_NOT_AVAILABLE;

/// Whether a call that has failed with this error may succeed later. The coordinator's metadata may not have the topic yet.
pub fn is_temporary(error: ErrorCode) -> bool {
    matches!(
        error,
        LATER
            | ErrorCode::NOT_COORDINATOR
            | ErrorCode::COORDINATOR_LOAD_IN_PROGRESS
            | ErrorCode::REQUEST_TIMED_OUT
            | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
    )
}

impl ShareCoordinator {
    /// Makes a call, and repeats it for a while after a temporary error.
    pub async fn ask(&self, key: &ShareKey, call: &Call) -> Result<Found, ErrorCode> {
        let (deadline, mut pause) = (Instant::now() + RETRY_FOR, FIRST_PAUSE);
        loop {
            let image = self.image.load().image;
            let topic = image.topics.get(SHARE_STATE_TOPIC);
            let partition = topic.and_then(|it| it.partitions.get(&key.partition_among(it.partitions.len() as i32)));
            let result = match partition.map(|partition| partition.leader) {
                None => Err(LATER),
                Some(leader) if leader == self.broker_id => self.call(key.clone(), call.clone()).await,
                Some(leader) => self.send((&image, leader), key, call).await,
            };
            let is_deleted = image.topics.partition(&key.id.topic_id, key.id.partition_id).is_none();
            match result {
                Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) if is_deleted => return result,
                // If this request arrived after its repetition, it would reset a state that is in use. The group begins a new epoch.
                Err(ErrorCode::REQUEST_TIMED_OUT) if matches!(call, Call::Initialize { .. }) => return Err(LATER),
                Err(error) if is_temporary(error) && Instant::now() < deadline => sleep(pause).await,
                Err(error) if is_temporary(error) => return Err(LATER),
                result => return result,
            }
            pause = PAUSE_MAX.min(pause * 2);
        }
    }

    async fn exchange<R: Request>(
        &self,
        (image, to): (&Image, BrokerId),
        request: &R,
    ) -> Result<R::Response, ErrorCode> {
        let versions = R::MIN_VERSION..=R::MAX_VERSION;
        self.peers.call(image, to, versions, request, self.timeout).await.map_err(|_| ErrorCode::REQUEST_TIMED_OUT)
    }

    async fn send(&self, to: (&Image, BrokerId), key: &ShareKey, call: &Call) -> Result<Found, ErrorCode> {
        // The five requests have the same shape. This gives the result for the one partition.
        macro_rules! exchange {
            ($request:ident, $module:ident::$topic:ident { $($field:ident: $value:expr),* }) => {{
                let partitions = vec![$module::PartitionData { partition: key.id.partition_id, $($field: $value),* }];
                let topics = vec![$module::$topic { topic_id: key.id.topic_id, partitions }];
                let response = self.exchange(to, &$request { group_id: key.group_id.clone(), topics }).await?;
                let result = response.results.into_iter().flat_map(|topic| topic.partitions).next().ok_or(LATER)?;
                if result.error_code != ErrorCode::NONE.0 {
                    return Err(ErrorCode(result.error_code));
                }
                result
            }};
        }
        let mut found = Found::default();
        match call {
            Call::Initialize { state_epoch, start_offset } => {
                let _ = exchange!(
                    InitializeShareGroupStateRequest,
                    initialize_share_group_state_request::InitializeStateData {
                        state_epoch: *state_epoch,
                        start_offset: *start_offset
                    }
                );
            }
            Call::Read { leader_epoch } => {
                let result = exchange!(
                    ReadShareGroupStateRequest,
                    read_share_group_state_request::ReadStateData { leader_epoch: *leader_epoch }
                );
                (found.state_epoch, found.leader_epoch) = (result.state_epoch, *leader_epoch);
                let batches = from_wire_batches!(result.state_batches);
                found.stored = StoredState { batches, ..StoredState::starting_at(result.start_offset) };
            }
            Call::Write { state_epoch, leader_epoch, update } => {
                let _ = exchange!(
                    WriteShareGroupStateRequest,
                    write_share_group_state_request::WriteStateData {
                        state_epoch: *state_epoch,
                        leader_epoch: *leader_epoch,
                        start_offset: update.start_offset,
                        delivery_complete_count: update.complete_count,
                        state_batches: to_wire_batches!(write_share_group_state_request, &update.batches)
                    }
                );
            }
            Call::Delete => {
                let _ = exchange!(DeleteShareGroupStateRequest, delete_share_group_state_request::DeleteStateData {});
            }
            Call::Summarize => {
                let result = exchange!(
                    ReadShareGroupStateSummaryRequest,
                    read_share_group_state_summary_request::ReadStateSummaryData { leader_epoch: 0 }
                );
                (found.state_epoch, found.leader_epoch) = (result.state_epoch, result.leader_epoch);
                found.stored.start_offset = result.start_offset;
                found.stored.complete_count = result.delivery_complete_count;
            }
        }
        Ok(found)
    }
}
