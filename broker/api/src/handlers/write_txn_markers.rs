//! WriteTxnMarkers (key 27), versions 0–2: of a coordinator, or of an operator who aborts a transaction that hangs.
//!
//! Every partition that was asked for is answered, and only when its marker is on every in-sync replica.

use std::sync::Arc;

use futures_util::future::join_all;
use kedge_coordinator::machine::{Marker, TransactionVersion};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        WriteTxnMarkersRequest, WriteTxnMarkersResponse,
        write_txn_markers_response::{
            WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
        },
    },
};

use crate::services::Broker;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: WriteTxnMarkersRequest,
) -> Answer<WriteTxnMarkersResponse> {
    // A broker need not have the first permission, and is not charged for what it does by the second.
    let may_alter = context.would_authorize(Operation::Alter, Resource::Cluster);
    let may_act = context.would_authorize(Operation::ClusterAction, Resource::Cluster);
    let needed = if may_alter && !may_act { Operation::Alter } else { Operation::ClusterAction };
    let is_allowed = context.authorize(needed, Resource::Cluster);
    let mut writes = Vec::new();
    for asked in request.markers.iter().filter(|_| is_allowed) {
        let marker = Marker {
            producer: (asked.producer_id, asked.producer_epoch),
            is_commit: asked.transaction_result,
            coordinator_epoch: asked.coordinator_epoch,
            version: TransactionVersion::at_level(asked.transaction_version.into()),
        };
        for topic in &asked.topics {
            let write = |partition: &i32| broker.transactions.markers().write(marker, &topic.name, *partition);
            writes.extend(topic.partition_indexes.iter().map(write));
        }
    }
    let mut written = join_all(writes).await.into_iter();
    let mut answer = |partition_index| {
        let written = written.next().unwrap_or(Err(ErrorCode::CLUSTER_AUTHORIZATION_FAILED));
        WritableTxnMarkerPartitionResult { partition_index, error_code: written.err().unwrap_or(ErrorCode::NONE).0 }
    };
    let markers = request.markers.into_iter().map(|asked| {
        let topics = asked.topics.into_iter().map(|topic| WritableTxnMarkerTopicResult {
            name: topic.name,
            partitions: topic.partition_indexes.into_iter().map(&mut answer).collect(),
        });
        WritableTxnMarkerResult { producer_id: asked.producer_id, topics: topics.collect() }
    });
    WriteTxnMarkersResponse { markers: markers.collect() }.into()
}
