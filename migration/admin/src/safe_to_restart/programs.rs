//! Finds out what each voter runs. During a handover, a voter that is in sync does not always help to keep a leader.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use kedge_collector::link::Link;
use kedge_metadata_state::{
    BrokerId,
    metadata_version::{DYNAMIC_KRAFT_VERSION, KRAFT_VERSION_FEATURE, METADATA_VERSION_FEATURE, supported_features},
};
use kedge_metadata_store::handover::VoterMode;
use kedge_net::connector::SharedConnector;

use super::verdict::Program;
use crate::voter::{Answer, VOTER_LIMIT, error::IdentifyError, identify};

/// Whether the finalized features, as the node at `address` reports them, prove that all voters run the same program. None if it
/// does not answer, or does not know them yet.
pub async fn is_handover_impossible(connector: &SharedConnector, address: &str) -> Option<bool> {
    let link = Link::open(connector, address, VOTER_LIMIT).await.ok()?;
    let features = &link.served().finalized_features;
    let are_known = features.iter().any(|feature| feature.name == METADATA_VERSION_FEATURE);
    are_known.then(|| features.iter().any(|feature| excludes_handover(&feature.name, feature.max_version_level)))
}

/// Kedge does not run at a level that it does not support, and does not hand a dynamic quorum over.
pub fn excludes_handover(feature: &str, level: i16) -> bool {
    let (lowest, highest) = supported_features().get(feature).copied().unwrap_or_default();
    !(lowest..=highest).contains(&level) || (feature == KRAFT_VERSION_FEATURE && level >= DYNAMIC_KRAFT_VERSION)
}

/// Asks these voters at once.
pub(super) async fn ask(
    connector: &SharedConnector,
    voters: &BTreeSet<BrokerId>,
    addresses: &BTreeMap<BrokerId, String>,
) -> BTreeMap<BrokerId, Result<Program, IdentifyError>> {
    let program = async |id: BrokerId| -> Result<Program, IdentifyError> {
        let address = addresses.get(&id).ok_or(IdentifyError::NoAddress)?;
        match identify(connector, address).await? {
            Answer::Kedge(facts) if facts.node_id != id => {
                Err(IdentifyError::OtherNode { address: address.clone(), node_id: facts.node_id })
            }
            Answer::Kedge(facts) => Ok(match facts.status.mode {
                VoterMode::Openraft { .. } => Program::Kedge,
                VoterMode::Passive { .. } => Program::PassiveKedge,
            }),
            Answer::ApacheKafka { .. } => Ok(Program::ApacheKafka),
        }
    };
    join_all(voters.iter().map(async |id| (*id, program(*id).await))).await.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_node_that_does_not_answer_proves_nothing() {
        let socket = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = socket.local_addr().unwrap().to_string();
        tokio::spawn(async move { while socket.accept().await.is_ok() {} });
        assert_eq!(is_handover_impossible(&kedge_net::connector::plain(), &address).await, None);
    }

    #[test]
    fn only_levels_at_which_kedge_cannot_be_mixed_in_exclude_a_handover() {
        let excluded = [16, 17, 33, 34].map(|level| excludes_handover(METADATA_VERSION_FEATURE, level));
        assert_eq!(excluded, [true, false, false, true]);
        assert_eq!([0, 1].map(|level| excludes_handover(KRAFT_VERSION_FEATURE, level)), [false, true]);
        assert_eq!([0, 1].map(|level| excludes_handover("share.version", level)), [false, true]);
        assert!(!excludes_handover("group.version", 1));
    }
}
