//! Finds out what each voter runs. During a handover, a voter that is in sync does not always help to keep a leader.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use kedge_collector::link::Link;
use kedge_metadata_state::{
    BrokerId, MetadataVersion,
    metadata_version::{GROUP_VERSION_FEATURE, KRAFT_VERSION_FEATURE, METADATA_VERSION_FEATURE, supported_features},
};
use kedge_metadata_store::handover::VoterMode;
use kedge_net::connector::SharedConnector;

use super::verdict::Program;
use crate::voter::{Answer, VOTER_LIMIT, error::IdentifyError, identify};

/// The finalized features and their levels, as the node at `address` reports them. None if it does not answer, or does not know them
/// yet.
pub async fn finalized_levels(connector: &SharedConnector, address: &str) -> Option<BTreeMap<String, i16>> {
    let link = Link::open(connector, address, VOTER_LIMIT).await.ok()?;
    let levels = link.served().finalized_features.iter().map(|it| (it.name.clone(), it.max_version_level));
    Some(BTreeMap::from_iter(levels)).filter(|levels| levels.contains_key(METADATA_VERSION_FEATURE))
}

/// Whether the [`finalized_levels`] prove that all voters run the same program.
pub async fn is_handover_impossible(connector: &SharedConnector, address: &str) -> Option<bool> {
    Some(finalized_levels(connector, address).await?.iter().any(|(feature, level)| excludes_handover(feature, *level)))
}

/// Whether only Apache Kafka 4, and Kedge from 0.3.0 on, can run at this level.
pub fn is_of_kafka_4(feature: &str, level: i16) -> bool {
    match feature {
        METADATA_VERSION_FEATURE => level > MetadataVersion::KAFKA_3_9.feature_level(),
        GROUP_VERSION_FEATURE | KRAFT_VERSION_FEATURE => level > 1,
        _ => level > 0,
    }
}

/// Kedge does not run at a level that it does not support.
pub fn excludes_handover(feature: &str, level: i16) -> bool {
    let (lowest, highest) = supported_features().get(feature).copied().unwrap_or_default();
    !(lowest..=highest).contains(&level)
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
        assert_eq!([1, 2].map(|level| excludes_handover(KRAFT_VERSION_FEATURE, level)), [false, true]);
        assert_eq!([1, 2].map(|level| excludes_handover("streams.version", level)), [false, true]);
        assert!(!excludes_handover("group.version", 1));
    }

    #[test]
    fn the_levels_of_kafka_4_are_those_beyond_0_2_0() {
        let levels =
            [("metadata.version", 21), ("group.version", 1), ("metadata.version", 22), ("transaction.version", 1)];
        assert_eq!(levels.map(|(feature, level)| is_of_kafka_4(feature, level)), [false, false, true, true]);
    }
}
