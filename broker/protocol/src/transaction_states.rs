//! The states of a transaction, as DescribeTransactions, ListTransactions and the log dump name them.

/// Kafka's names, by the number that `__transaction_state` stores. The last two states are never stored.
pub const NAMES: [&str; 8] = [
    "Empty",
    "Ongoing",
    "PrepareCommit",
    "PrepareAbort",
    "CompleteCommit",
    "CompleteAbort",
    "Dead",
    "PrepareEpochFence",
];
