//! The Raft entries that a take makes of a passive voter's batches.
//!
//! An entry depends only on the log up to its batch. Voters that convert their logs independently therefore get equal entries for equal
//! logs, and openraft's election compares the logs as Kafka's does. An entry's term is its batch's epoch. Its index grows with the offset
//! after the batch, and blank entries fill the gaps.
//!
//! # A dynamic quorum
//!
//! In Kafka's protocol, a VotersRecord counts as soon as it is in a voter's log, and so does a membership entry in openraft. Each such
//! record therefore gets a membership entry, at the index just before its batch. To make room for that, every offset has two indexes.
//! A change that was not committed stays open: the next leader commits it with a majority of the new voters, or truncates it. Kafka changes
//! one voter at a time, so this needs no joint membership.
//!
//! If the membership came after the batch, a leader could replicate and commit the record with a majority of the old voters alone.

use std::collections::BTreeSet;

use bytes::Bytes;
use kedge_metadata_state::voters::VoterSet;
use kedge_protocol::batch::BatchHeader;
use openraft::{EntryPayload, Membership};

use crate::{
    entry::MetadataEntry,
    snapshot::Point,
    types::{Entry, LogId, Member, StoredMembership, log_id, membership_of, static_membership, term_of},
};

/// The conversion of one log.
pub(super) struct Conversion {
    is_dynamic: bool,
    /// The voters before the first batch that is converted.
    first_membership: Membership<u64, Member>,
}

impl Conversion {
    /// `first_voters` is none in a static quorum.
    pub(super) fn new(static_ids: &BTreeSet<i32>, first_voters: Option<&VoterSet>) -> Conversion {
        let of_static_ids = || static_membership(static_ids.iter().copied());
        Conversion {
            is_dynamic: first_voters.is_some(),
            first_membership: first_voters.map_or_else(of_static_ids, membership_of),
        }
    }

    /// The index of the entry that ends at this offset.
    fn index(&self, end_offset: i64) -> u64 {
        end_offset.unsigned_abs() << u8::from(self.is_dynamic)
    }

    /// The first entry of a log without a snapshot.
    pub(super) fn first_entry(&self) -> Entry {
        Entry { log_id: log_id(0, 0), payload: EntryPayload::Membership(self.first_membership.clone()) }
    }

    /// The position of a snapshot at this point.
    pub(super) fn snapshot(&self, point: &Point) -> Point {
        let id = log_id(term_of(point.leader_epoch), self.index(point.end_offset));
        // A snapshot does not say where its VotersRecord was. A voter that installs it must prefer it to all earlier membership entries.
        let membership_id = if self.is_dynamic { id } else { log_id(0, 0) };
        let membership = StoredMembership::new(Some(membership_id), self.first_membership.clone());
        Point { log_id: Some(id), membership, ..point.clone() }
    }

    /// The entries for one batch. `voters` are those of its VotersRecord, if it has one.
    pub(super) fn entries(&self, header: &BatchHeader, batch: Bytes, voters: Option<&VoterSet>) -> Vec<Entry> {
        let leader_epoch = header.partition_leader_epoch;
        let id = |index| -> LogId { log_id(term_of(leader_epoch), index) };
        let last_index = self.index(header.next_offset());
        let filler = |index| match voters {
            Some(voters) if index == last_index - 1 => EntryPayload::Membership(membership_of(voters)),
            _ => EntryPayload::Blank,
        };
        let entry = MetadataEntry {
            leader_epoch,
            base_offset: header.base_offset,
            timestamp_ms: header.max_timestamp,
            sidecar: Vec::new(),
            batch,
        };
        let fillers = (self.index(header.base_offset) + 1..last_index).map(|index| (index, filler(index)));
        let all = fillers.chain([(last_index, EntryPayload::Normal(entry))]);
        all.map(|(index, payload)| Entry { log_id: id(index), payload }).collect()
    }
}
