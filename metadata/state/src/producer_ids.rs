//! How producer IDs are divided into blocks.

/// The IDs in a block (KIP-730).
pub const PRODUCER_ID_BLOCK_SIZE: i64 = 1_000;

/// The IDs that a quorum leaves unused after those that ZooKeeper knows of. `/latest_producer_id_block` has no epoch check, so a former
/// controller or an old broker can still take blocks from it.
pub const PRODUCER_IDS_SKIPPED: i64 = 1_000 * PRODUCER_ID_BLOCK_SIZE;
