//! The rules of a share partition (KIP-932), which is one partition as one share group reads it. Pure: the time and the log's batches
//! are arguments.
//!
//! The partition's leader keeps a [`SharePartition`]. Begin with `partition`, which has its states and its safety argument. `acquire` and
//! `acknowledge` handle the two requests of a member, and `stored` is the part of the state that the share coordinator keeps.

mod acknowledge;
mod acquire;
mod partition;
mod stored;

pub use self::{
    acknowledge::{AcknowledgeError, AcknowledgeType, Acknowledgement},
    acquire::{Acquired, Demand, LogBatch},
    partition::{DeadLetters, Limits, MemberId, SharePartition, WINDOW_MAX},
    stored::{DeliveryState, StateBatch, StoredState},
};
