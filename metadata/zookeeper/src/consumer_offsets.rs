//! Offsets that consumers keep in ZooKeeper, `/consumers/<group>/offsets/<topic>/<partition>`: a number in digits (Kafka's
//! `ConsumerOffset`). OffsetCommit and OffsetFetch of version 0 mean these.

use kedge_metadata_store::{ConsumerPartition, MemberError};

/// The path, unless a name is none that one level of a path can have.
pub(crate) fn path(partition: &ConsumerPartition) -> Result<String, MemberError> {
    let ConsumerPartition { group_id, topic_name, partition_id } = partition;
    for name in [group_id, topic_name] {
        if matches!(name.as_str(), "" | "." | "..") || name.contains(['/', '\0']) {
            return Err(MemberError::Bad(format!("{name:?} is not a valid znode name")));
        }
    }
    Ok(format!("/consumers/{group_id}/offsets/{topic_name}/{partition_id}"))
}
