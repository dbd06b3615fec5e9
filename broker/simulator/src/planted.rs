//! Bugs, most of which Kedge once had, planted at the simulator's own seams, so that the product contains none of them.

/// A bug, by what the broker then does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SeamBug {
    /// A roll that cannot create its indexes leaves the new `.log` file, and recovery ends the log there.
    FailedRollLeavesSegment,
    /// A topic whose configs cannot be read from ZooKeeper has none.
    FailedReadMeansNoConfigs,
    /// The configs of a topic that is created while the broker starts are never read.
    StartMissesNewTopics,
    /// The configs of a topic are not read if the broker knows its name under another id.
    KnownNameIsNotLookedUp,
    /// After a start, retention and compaction run for a second before the topics' configs arrive.
    CleanupStartsBeforeConfigs,
    /// When a disk responds again, its replicas do not get the metadata that they have missed.
    StallLosesMetadata,
}
