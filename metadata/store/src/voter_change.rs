//! The changes to the voters of a quorum (KIP-853), and which of them are allowed. Pure.
//!
//! The error codes are those of Kafka's `AddVoterHandler` and `RemoveVoterHandler`.

use kedge_metadata_state::{
    BrokerId, ErrorCode, Uuid,
    voters::{Voter, VoterSet},
};
use serde::{Deserialize, Serialize};

/// A change that an operator requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VoterChange {
    /// AddRaftVoter.
    Add(Voter),
    /// RemoveRaftVoter.
    Remove {
        /// The voter's node ID.
        id: BrokerId,
        /// Its directory ID.
        directory_id: Uuid,
    },
}

/// Why the voters were not changed. After any error except [`VoterChangeError::Unknown`], they are as before.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum VoterChangeError {
    /// The request belongs to the leader.
    #[error("this controller is not the leader of the metadata quorum")]
    NotLeader,
    /// The quorum must be upgraded first.
    #[error("the voters cannot be changed because kraft.version is 0")]
    StaticQuorum,
    /// The same request may succeed later.
    #[error("{0}")]
    NotReady(String),
    /// The change has begun, and this or the next leader may still complete it.
    #[error("it is not known whether the change was committed; describe the quorum to find out")]
    Unknown,
    /// A voter has this node ID.
    #[error("node {id} is already a voter, with the directory ID {directory_id}")]
    Duplicate {
        /// The node ID.
        id: BrokerId,
        /// That voter's directory ID.
        directory_id: String,
    },
    /// No voter has this node ID and directory ID, or it is the last one.
    #[error("{0}")]
    NotFound(String),
    /// The change would harm the quorum.
    #[error("{0}")]
    Invalid(String),
}

impl VoterChangeError {
    /// The code in the response.
    pub fn error_code(&self) -> ErrorCode {
        match self {
            VoterChangeError::NotLeader => ErrorCode::NOT_LEADER_OR_FOLLOWER,
            VoterChangeError::StaticQuorum => ErrorCode::UNSUPPORTED_VERSION,
            VoterChangeError::NotReady(_) | VoterChangeError::Unknown => ErrorCode::REQUEST_TIMED_OUT,
            VoterChangeError::Duplicate { .. } => ErrorCode::DUPLICATE_VOTER,
            VoterChangeError::NotFound(_) => ErrorCode::VOTER_NOT_FOUND,
            VoterChangeError::Invalid(_) => ErrorCode::INVALID_REQUEST,
        }
    }
}

/// Checks that other nodes could tell this controller apart and connect to it.
pub fn check_identity(voter: &Voter) -> Result<(), VoterChangeError> {
    let problem = if voter.id < 0 {
        "has a negative node ID".to_owned()
    } else if voter.directory_id == Uuid::ZERO {
        "has no directory.id in its meta.properties".to_owned()
    } else if voter.endpoint.is_wildcard() {
        format!("has the address {}, which other nodes cannot connect to", voter.endpoint.address())
    } else {
        return Ok(());
    };
    Err(VoterChangeError::Invalid(format!("controller {} {problem}", voter.id)))
}

/// Checks that no voter has this node ID.
pub fn check_addition(voters: &VoterSet, id: BrokerId) -> Result<(), VoterChangeError> {
    match voters.get(id) {
        Some(voter) => Err(VoterChangeError::Duplicate { id, directory_id: voter.directory_id.to_string() }),
        None => Ok(()),
    }
}

/// Checks that a voter can be removed. Unlike Kafka, this also requires a reachable majority of the remaining voters: without one, the
/// removal could neither be committed nor taken back.
pub fn check_removal(
    voters: &VoterSet,
    id: BrokerId,
    directory_id: Uuid,
    is_reachable: impl Fn(BrokerId) -> bool,
) -> Result<(), VoterChangeError> {
    let voter = voters.get(id).ok_or_else(|| VoterChangeError::NotFound(format!("node {id} is not a voter")))?;
    if voter.directory_id != directory_id {
        let why = format!("voter {id} has the directory ID {}, not {directory_id}", voter.directory_id);
        return Err(VoterChangeError::NotFound(why));
    }
    let remaining: Vec<BrokerId> = voters.iter().map(|voter| voter.id).filter(|other| *other != id).collect();
    if remaining.is_empty() {
        return Err(VoterChangeError::NotFound(format!("voter {id} cannot be removed because it is the only one")));
    }
    let unreachable: Vec<BrokerId> = remaining.iter().copied().filter(|other| !is_reachable(*other)).collect();
    if remaining.len() - unreachable.len() <= remaining.len() / 2 {
        return Err(VoterChangeError::NotReady(format!(
            "without voter {id} the quorum would have no majority, because the voters {unreachable:?} cannot be \
             reached; start them, or remove them first"
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::voters::VoterEndpoint;

    use super::*;

    const DIRECTORY: Uuid = Uuid::from_u128(500);

    fn voters(count: BrokerId) -> VoterSet {
        let endpoint = VoterEndpoint { listener_name: "C".to_owned(), host: "h".to_owned(), port: 1 };
        (1..=count).map(|id| Voter { id, directory_id: DIRECTORY, endpoint: endpoint.clone() }).collect()
    }

    #[test]
    fn a_removal_must_name_a_voter_and_leave_a_majority() {
        let code = |count, id, directory_id, down: &[BrokerId]| {
            let checked = check_removal(&voters(count), id, directory_id, |id| !down.contains(&id));
            checked.map_or_else(|error| error.error_code(), |()| ErrorCode::NONE)
        };
        assert_eq!(code(3, 4, DIRECTORY, &[]), ErrorCode::VOTER_NOT_FOUND);
        assert_eq!(code(3, 3, Uuid::ONE, &[]), ErrorCode::VOTER_NOT_FOUND);
        assert_eq!(code(1, 1, DIRECTORY, &[]), ErrorCode::VOTER_NOT_FOUND);
        assert_eq!(code(3, 2, DIRECTORY, &[3]), ErrorCode::REQUEST_TIMED_OUT);
        assert_eq!(code(3, 3, DIRECTORY, &[3]), ErrorCode::NONE);
        assert_eq!(code(4, 2, DIRECTORY, &[3]), ErrorCode::NONE);
        assert_eq!(code(2, 2, DIRECTORY, &[]), ErrorCode::NONE);
    }
}
