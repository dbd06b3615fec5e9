//! Kafka's `quorum-state` file: a voter's epoch, its vote and the voters.
//!
//! Apache Kafka does not start if the file lacks `data_version`, and prints the file's line in its error. Kedge uses that to keep Apache
//! Kafka off a directory that is not ready for it, and to tell the operator what to do.

use std::{collections::BTreeSet, io, path::Path};

use kedge_metadata_store::handover::Election;
use serde_json::{Value, json};

use crate::{codec::invalid, config::RaftNodeConfig, files};

const FILE: &str = "quorum-state";
const REFUSAL: &str = "This voter is part of a quorum that Kedge runs, and Apache Kafka could lose metadata here. Start \
    Kedge on this directory, and run kedge handover release first. If it is the only voter, stop \
    Kedge with a clean shutdown instead (docs/apache-4.md).";

/// Which programs can start on the directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    Any,
    KedgeOnly,
}

/// The content of the file.
#[derive(Debug)]
pub(crate) struct QuorumState {
    /// The epoch may lie beyond the log's.
    pub(crate) election: Election,
    /// They mean nothing in a dynamic quorum, where Apache Kafka leaves them out.
    pub(crate) voter_ids: BTreeSet<i32>,
    pub(crate) access: Access,
}

impl QuorumState {
    pub(crate) fn read(dir: &Path) -> io::Result<QuorumState> {
        let Some(bytes) = files::read_optional(&dir.join(FILE))? else {
            return Err(io::Error::other("the quorum-state file, which lists the voters, is missing"));
        };
        let state: Value = serde_json::from_slice(&bytes).map_err(invalid)?;
        let number = |value: &Value| value.as_i64().and_then(|number| i32::try_from(number).ok());
        let field = |name: &str| {
            number(&state[name]).ok_or_else(|| io::Error::other(format!("the quorum-state file has no valid {name}")))
        };
        let node = |name: &str| field(name).map(|id| (id >= 0).then_some(id));
        let voters = state["currentVoters"].as_array().into_iter().flatten();
        Ok(QuorumState {
            election: Election {
                epoch: field("leaderEpoch")?,
                leader_id: node("leaderId")?,
                voted_id: node("votedId")?,
            },
            voter_ids: voters.filter_map(|voter| number(&voter["voterId"])).collect(),
            access: if state["data_version"].is_null() { Access::KedgeOnly } else { Access::Any },
        })
    }

    /// Replaces the file, durably.
    pub(crate) fn write(config: &RaftNodeConfig, election: Election, access: Access) -> io::Result<()> {
        QuorumState::write_with_voters(config, &config.voter_ids, election, access)
    }

    /// The same for a quorum that may be dynamic. Apache Kafka 3.9 and later read this form at either `kraft.version`.
    pub(crate) fn write_with_voters(
        config: &RaftNodeConfig,
        voter_ids: &BTreeSet<i32>,
        election: Election,
        access: Access,
    ) -> io::Result<()> {
        let mut state = json!({
            "clusterId": "",
            "leaderId": election.leader_id.unwrap_or(-1),
            "leaderEpoch": election.epoch,
            "votedId": election.voted_id.unwrap_or(-1),
            "appliedOffset": 0,
            "currentVoters": voter_ids.iter().map(|id| json!({"voterId": id})).collect::<Vec<_>>(),
        });
        match access {
            Access::Any => state["data_version"] = json!(0),
            Access::KedgeOnly => state["kedge"] = json!(REFUSAL),
        }
        files::replace(&config.dir().join(FILE), state.to_string().as_bytes())
    }
}
