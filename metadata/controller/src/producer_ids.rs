//! Producer-id blocks (KIP-730): handed out once, never twice.

use kedge_metadata_state::{
    BrokerId, ErrorCode,
    image::ZkMigrationState,
    producer_ids::{PRODUCER_ID_BLOCK_SIZE, PRODUCER_IDS_SKIPPED},
    records::ProducerIdsRecord,
};

use crate::{ApiError, ApiResult, Context, Decision, DecisionUnit, Subject, cluster_view::registration_of_epoch};

/// A block of producer ids for one broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerIdBlock {
    /// First id.
    pub first_producer_id: i64,
    /// How many.
    pub size: i32,
}

/// AllocateProducerIds (key 67): the next block. It may be used only once the record is committed.
pub fn allocate_producer_ids(
    context: &mut Context<'_>,
    broker_id: BrokerId,
    broker_epoch: i64,
) -> Decision<ApiResult<ProducerIdBlock>> {
    if let Err(error) = registration_of_epoch(context.image, broker_id, broker_epoch) {
        return Decision::unchanged(Err(error));
    }
    // A broker before Apache Kafka 3.0 that is started by mistake takes the block after the one in ZooKeeper. The quorum learns of that
    // only later, and after the finalization not at all. So it never gives out that block.
    let state = context.image.features.zk_migration_state;
    let is_migrated = matches!(state, ZkMigrationState::Migration | ZkMigrationState::PostMigration);
    let gap = if is_migrated { PRODUCER_IDS_SKIPPED } else { 0 };
    let first_producer_id = context.image.next_producer_id.saturating_add(gap);
    let Some(next_producer_id) = first_producer_id.checked_add(PRODUCER_ID_BLOCK_SIZE) else {
        let message = format!("producer IDs are exhausted at {first_producer_id}");
        return Decision::unchanged(Err(ApiError::new(ErrorCode::UNKNOWN_SERVER_ERROR, message)));
    };
    let record = ProducerIdsRecord { broker_id, broker_epoch, next_producer_id };
    let block = ProducerIdBlock { first_producer_id, size: PRODUCER_ID_BLOCK_SIZE as i32 };
    Decision { units: vec![DecisionUnit::new(Subject::ProducerIds, [record])], response: Ok(block) }
}
