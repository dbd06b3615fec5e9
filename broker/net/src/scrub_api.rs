//! Scrub, a private API of a Kedge broker: starts scrubs and repairs of its replicas, and reports their state.
//!
//! `kedge scrub` sends it. So does a broker that needs to know whether another replica is intact. Every request is answered at once.
//!
//! A controller serves it too, and reports its metadata files as one replica.

use kedge_protocol::{
    private_api,
    wire::{Body, Decoder, Encoder},
};

use crate::rights::SCRUB_API;

/// The most partitions that a request should name, so that it stays within the memory limit for decoding.
pub const SELECTIONS_MAX: usize = 1_000;

/// What the broker does before it reports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Action {
    /// Nothing.
    #[default]
    Describe = 0,
    /// It queues a scrub of each replica.
    Start = 1,
    /// It tries the repair of each damaged replica again at once.
    Repair = 2,
    /// The same, but it removes the damaged records that no replica has.
    AcceptLoss = 3,
    /// Nothing, but a replica on a full or stalled disk is reported as offline. A broker that lacks this action takes it for `Describe`.
    CanLead = 4,
}

/// A topic, or one of its partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Selection {
    /// The topic's name.
    pub topic: String,
    /// None for all of its partitions.
    pub partition: Option<i32>,
}

/// The request.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ScrubRequest {
    /// What to do.
    pub action: Action,
    /// Without any, all replicas of the broker.
    pub selections: Vec<Selection>,
    /// A broker that still has the logs of these partitions after a reassignment, and can be read for a repair.
    pub former_replica: Option<i32>,
}

/// The response.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ScrubResponse {
    /// For the whole request.
    pub error_code: i16,
    /// It changes with a restart, which forgets the scrubs that were asked for.
    pub process_id: i64,
    /// The selected replicas that the broker has.
    pub replicas: Vec<ReplicaStatus>,
}

/// The state of one replica.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ReplicaStatus {
    /// The topic's name.
    pub topic: String,
    /// The partition's index.
    pub partition: i32,
    /// Its log cannot be used, so nothing is known about it.
    pub is_offline: bool,
    /// The size of its log.
    pub size_bytes: i64,
    /// What is left of a scrub that was asked for, or 0 while a repair replaces segments. None if neither is under way.
    pub pending_bytes: Option<i64>,
    /// A scrub that was asked for has ended. A replica that is stopped and started again forgets those that have not.
    pub was_scrubbed: bool,
    /// Corrected indexes and leader epochs, since the broker started.
    pub corrections: i64,
    /// Repaired segments, since the broker started.
    pub repairs: i64,
    /// The first of its damaged parts.
    pub damage: Vec<DamagedRange>,
    /// Why the last repair has failed. None while the first one is under way.
    pub repair_failure: Option<String>,
}

/// A damaged part of a log.
#[derive(Clone, Debug, PartialEq)]
pub struct DamagedRange {
    /// The first offset that cannot be read.
    pub start_offset: i64,
    /// The next offset that can.
    pub end_offset: i64,
    /// What is wrong.
    pub problem: String,
}

private_api!(SCRUB_API, ScrubRequest, ScrubResponse);

impl Body for ScrubRequest {
    fn write(&self, _: i16, out: &mut Encoder) {
        out.i8(self.action as i8);
        out.array(false, "Selections", &Vec::from_iter(&self.selections), |out, selection| {
            out.string(false, "Topic", &selection.topic);
            out.i32(selection.partition.unwrap_or(-1));
        });
        out.i32(self.former_replica.unwrap_or(-1));
    }

    fn read(_: i16, input: &mut Decoder) -> ScrubRequest {
        let selection = |input: &mut Decoder| Selection {
            topic: input.string(false, "Topic"),
            partition: Some(input.i32()).filter(|partition| *partition >= 0),
        };
        let code = input.i8();
        let action = [Action::Start, Action::Repair, Action::AcceptLoss, Action::CanLead]
            .into_iter()
            .find(|it| *it as i8 == code);
        ScrubRequest {
            action: action.unwrap_or(Action::Describe),
            selections: input.array(false, "Selections", selection),
            former_replica: Some(input.i32()).filter(|broker_id| *broker_id >= 0),
        }
    }
}

impl Body for ScrubResponse {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i16(self.error_code);
        out.i64(self.process_id);
        out.structs(false, version, "Replicas", &self.replicas);
    }

    fn read(version: i16, input: &mut Decoder) -> ScrubResponse {
        ScrubResponse {
            error_code: input.i16(),
            process_id: input.i64(),
            replicas: input.structs(false, version, "Replicas"),
        }
    }
}

impl Body for ReplicaStatus {
    fn write(&self, _: i16, out: &mut Encoder) {
        out.string(false, "Topic", &self.topic);
        out.i32(self.partition);
        out.bool(self.is_offline);
        out.i64(self.size_bytes);
        out.i64(self.pending_bytes.unwrap_or(-1));
        out.bool(self.was_scrubbed);
        out.i64(self.corrections);
        out.i64(self.repairs);
        out.array(false, "Damage", &Vec::from_iter(&self.damage), |out, range| {
            out.i64(range.start_offset);
            out.i64(range.end_offset);
            out.string(false, "Problem", &range.problem);
        });
        out.opt_string(false, true, "RepairFailure", self.repair_failure.as_deref());
    }

    fn read(_: i16, input: &mut Decoder) -> ReplicaStatus {
        let range = |input: &mut Decoder| DamagedRange {
            start_offset: input.i64(),
            end_offset: input.i64(),
            problem: input.string(false, "Problem"),
        };
        ReplicaStatus {
            topic: input.string(false, "Topic"),
            partition: input.i32(),
            is_offline: input.bool(),
            size_bytes: input.i64(),
            pending_bytes: Some(input.i64()).filter(|bytes| *bytes >= 0),
            was_scrubbed: input.bool(),
            corrections: input.i64(),
            repairs: input.i64(),
            damage: input.array(false, "Damage", range),
            repair_failure: input.opt_string(false, true, "RepairFailure"),
        }
    }
}
