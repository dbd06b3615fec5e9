//! What Apache Kafka's own controllers leave in ZooKeeper during their migration, and what a rollback writes there. Pure.

/// What a quorum has written to `/controller` and `/migration`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Hold {
    /// The leader epoch in which it has claimed `/controller`. None if a broker or nobody has that znode.
    pub claim_epoch: Option<i32>,
    /// The last offset of the metadata log that dual-write has handled. None until the copy is complete.
    pub written_offset: Option<i64>,
}

impl Hold {
    /// Whether ZooKeeper alone has the cluster's metadata.
    pub fn is_free(self) -> bool {
        self == Hold::default()
    }
}

/// The least epochs that a partition's `state` znode is to have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Epochs {
    /// The topic's name.
    pub topic: String,
    /// The partition's index.
    pub partition_id: i32,
    /// Its field `leader_epoch`.
    pub leader_epoch: i32,
    /// Its dataVersion.
    pub partition_epoch: i32,
}
