//! Bugs that are there on purpose, for the simulation to find: a checker that finds nothing proves nothing. Off unless a test
//! asks for one in its thread, and not compiled into a release. Pure.

use std::cell::Cell;

/// A bug, by what the code then does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlantedBug {
    /// The driver treats a write to ZooKeeper that had no reply as successful.
    DriverTrustsSilence,
    /// The driver does not resume from a metadata log that says that the migration is finalized.
    FinalIsNotResumed,
    /// Dual-write leaves configs out of its writes to ZooKeeper.
    PlanLeavesConfigsOut,
    /// A broker follows the metadata log before the copy has ended.
    SwitchDoesNotWait,
    /// A broker boots where it was last, whatever the others say.
    BootTrustsItsFile,
    /// After an unclean stop, a broker registers in ZooKeeper without waiting to be removed from its ISRs.
    RestartGoesUnnoticed,
    /// A new process takes roles from a metadata log that shows only the previous process's registration.
    LogGivesOldRoles,
    /// A new process takes the previous process's roles from the metadata log when it changes back to ZooKeeper.
    RollbackKeepsOldRoles,
    /// A starting broker keeps trying to register with the store that it booted on.
    StartIgnoresSwitch,
    /// A broker that boots from the metadata log serves no listener until it is registered, so a rollback cannot make it the controller.
    ListenersWaitForRegistration,
    /// A broker that still follows the metadata log after a rollback refuses the controller's requests, which are then not sent again.
    EarlyPushIsRefused,
    /// A new active controller pushes to Apache Kafka brokers in the controller epoch of its predecessor.
    PushEpochIsNotRaised,
    /// A rollback treats an Apache Kafka broker as up to date, although it has not answered every push.
    UnansweredPushIsIgnored,
    /// A quorum leader keeps its role without a majority.
    LeaderNeverResigns,
    /// A voter that leaves openraft may vote again in the same epoch.
    VoteIsForgottenInHandover,
    /// A voter that converts its log for a take forgets the epochs that it has entered since the take was planned.
    TakeTrustsItsPlan,
    /// Each voter that takes the quorum back chooses a generation of its own.
    TakeIsNotJoined,
    /// A leader treats the end of its log as the high watermark.
    LeaderAloneCommits,
    /// A leader acknowledges what fewer than `min.insync.replicas` have.
    AcknowledgesBelowMinIsr,
    /// A leader treats a replica as removed from the ISR before the controller has said so.
    LeaderShrinksAlone,
    /// A follower does not say which leader epoch it read last, and keeps what the leader never had (before KIP-101).
    FollowerKeepsItsTail,
    /// The last in-sync replica leaves acknowledged records in the page cache.
    LastReplicaDoesNotSync,
    /// An elected replica leads at once, although it may have lost records.
    LogsAreNotCompared,
    /// A cleanly closed log directory counts as complete, although it may be an older copy.
    OlderDiskIsTrusted,
    /// A consumer gets records from the disk without a check of their CRCs.
    OldRecordsAreNotChecked,
    /// A repair removes the damaged records when the other replicas do not answer.
    RepairGivesUp,
    /// A coordinator takes groups over without reading them to the end.
    GroupsAreReadInPart,
    /// A transaction coordinator treats a partition whose leader it does not see as deleted.
    UnseenIsDeleted,
    /// A leader answers for a marker that its followers do not have yet.
    MarkerIsNotWaitedFor,
    /// A group coordinator loses the offsets of open transactions when it loads.
    PendingOffsetsAreNotLoaded,
    /// A leader takes a transaction's records without asking its coordinator (before KIP-890).
    NobodyVerifies,
    /// A transaction coordinator goes on waiting for a write that has failed (KAFKA-7519).
    FailedWriteStaysPending,
    /// The leader of a share partition confirms an acknowledgement before it is stored.
    AcceptanceIsNotWaitedFor,
    /// It lets a lock expire whenever it looks at the locks.
    LocksExpireEarly,
    /// It begins behind the last record that has a stored state.
    LoadSkipsRecordsInFlight,
    /// It hands out records without having made sure that it has no successor.
    FormerLeaderDelivers,
}

thread_local! {
    static PLANTED: Cell<Option<PlantedBug>> = const { Cell::new(None) };
}

/// This thread runs with the bug.
pub fn has_bug(bug: PlantedBug) -> bool {
    cfg!(debug_assertions) && PLANTED.get() == Some(bug)
}

/// Runs with a bug in this thread, or with none.
pub fn with_bug<T>(bug: Option<PlantedBug>, run: impl FnOnce() -> T) -> T {
    PLANTED.set(bug);
    let result = run();
    PLANTED.set(None);
    result
}
