//! Control records of the metadata log: LeaderChange, snapshot header and footer, KRaftVersion and Voters (KIP-595, KIP-630,
//! KIP-853). Bodies are version 0.

use bytes::Bytes;
use kedge_metadata_state::{metadata_version::DYNAMIC_KRAFT_VERSION, voters::VoterSet};
use kedge_protocol::{
    batch::{BatchBuilder, ControlKey, ControlType},
    control_records::{
        KRaftVersionRecord, LeaderChangeMessage, SnapshotFooterRecord, SnapshotHeaderRecord, VotersRecord,
        leader_change_message::Voter,
    },
    wire::{Decoder, Encoder, Message},
};

use crate::{codec::CodecError, entry::BatchContent};

fn encode<M: Message>(message: &M) -> Bytes {
    let mut out = Encoder::new();
    message.encode(0, &mut out).expect("version 0 carries every field we set");
    out.into_bytes()
}

/// The body of a LeaderChange record. Every voter is named as granting: openraft does not say who did.
pub(crate) fn leader_change(leader_id: i32, voter_ids: &[i32]) -> Bytes {
    let voters: Vec<Voter> =
        voter_ids.iter().map(|voter_id| Voter { voter_id: *voter_id, ..Default::default() }).collect();
    encode(&LeaderChangeMessage { version: 0, leader_id, granting_voters: voters.clone(), voters })
}

/// The body of a SnapshotHeader record.
pub(crate) fn snapshot_header(last_contained_log_timestamp: i64) -> Bytes {
    encode(&SnapshotHeaderRecord { version: 0, last_contained_log_timestamp })
}

/// The body of a SnapshotFooter record.
pub(crate) fn snapshot_footer() -> Bytes {
    encode(&SnapshotFooterRecord { version: 0 })
}

/// Appends the KRaftVersionRecord that precedes the first VotersRecord of a log or a snapshot.
pub(crate) fn append_kraft_version(batch: &mut BatchBuilder, timestamp_ms: i64) {
    let record = KRaftVersionRecord { version: 0, kraft_version: DYNAMIC_KRAFT_VERSION };
    batch.append_control(timestamp_ms, ControlType::KRaftVersion, &encode(&record));
}

/// Appends a VotersRecord.
pub(crate) fn append_voters(batch: &mut BatchBuilder, timestamp_ms: i64, voters: &VoterSet) {
    batch.append_control(timestamp_ms, ControlType::KRaftVoters, &encode(&voters.to_record()));
}

/// Decodes a control record. An unknown kind is an error, because its writer expects it to be obeyed.
pub(crate) fn read(key: &[u8], value: Bytes) -> Result<BatchContent, CodecError> {
    let key = ControlKey::parse(key).ok_or_else(|| CodecError::new("control record", "its key is too short"))?;
    match key.control_type {
        ControlType::LeaderChange => LeaderChangeMessage::decode(0, &mut Decoder::new(value))
            .map(BatchContent::LeaderChange)
            .map_err(|error| CodecError::new("LeaderChange", error)),
        ControlType::SnapshotHeader | ControlType::SnapshotFooter | ControlType::KRaftVersion => {
            Ok(BatchContent::OtherControl)
        }
        ControlType::KRaftVoters => {
            let record = VotersRecord::decode(0, &mut Decoder::new(value));
            let record = record.map_err(|error| CodecError::new("VotersRecord", error))?;
            if let Some(voter) = record.voters.iter().find(|voter| voter.voter_id < 0) {
                return Err(CodecError::new(
                    "VotersRecord",
                    format!("a voter has the negative node ID {}", voter.voter_id),
                ));
            }
            let voters = VoterSet::from_record(&record, None);
            voters.map(BatchContent::Voters).ok_or_else(|| CodecError::new("VotersRecord", "a voter has no endpoint"))
        }
        other => Err(CodecError::new("control record", format!("unknown type {}", other.code()))),
    }
}
