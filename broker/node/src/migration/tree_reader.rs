//! The second reader of a controller: it reads ZooKeeper for preflight and for verification.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use async_trait::async_trait;
use kedge_inspect::tree::{self, FollowedZnodes, Place};
use kedge_metadata_state::BrokerId;
use kedge_migration::{
    node_api::{NoAnswer, NodeDescription},
    readiness::{Findings, QuorumFindings},
    runtime::ports::SecondReader,
    verify::{ZnodeSummary, ZooKeeperClient},
};
use kedge_security::password_encoder::{PasswordEncoder, is_encoded};
use tokio::sync::Mutex;

use super::{Nodes, current_ensemble::KeySource};

/// How long the second reader keeps retrying after a failed read.
const ZOOKEEPER_TIMEOUT: Duration = Duration::from_secs(20);

/// Reads the same ensemble as dual-write, but with its own client and decoding.
pub(crate) struct TreeReader {
    nodes: Arc<Nodes>,
    keys: KeySource,
    /// Decodes passwords, which the second reader returns encrypted, as they are stored in ZooKeeper.
    encoder: Arc<PasswordEncoder>,
    followed: Mutex<FollowedZnodes>,
}

impl TreeReader {
    pub(crate) fn new(nodes: Arc<Nodes>, keys: KeySource) -> TreeReader {
        let encoder = nodes.zookeeper.configured.encoder.clone();
        TreeReader { nodes, keys, encoder, followed: Mutex::default() }
    }

    fn place(&self) -> Result<Place, NoAnswer> {
        Ok((self.keys)().map_err(NoAnswer)?.place)
    }

    fn agreed_place(&self) -> Result<Place, NoAnswer> {
        self.nodes.agreed_place(self.place()?).map_err(NoAnswer)
    }

    fn decoded(&self, mut summary: ZnodeSummary) -> ZnodeSummary {
        let values = summary.broker_configs.values_mut().flat_map(BTreeMap::values_mut);
        for value in values.filter(|value| is_encoded(value)) {
            // A password that cannot be decoded stays as it is, and is reported as a difference.
            if let Ok(password) = self.encoder.decode(value) {
                *value = password.reveal().to_owned();
            }
        }
        summary
    }
}

#[async_trait]
impl SecondReader for TreeReader {
    async fn findings(
        &self,
        brokers: BTreeMap<BrokerId, Option<NodeDescription>>,
        quorum: QuorumFindings,
    ) -> Result<Findings, NoAnswer> {
        let summary = self.followed.lock().await.inspect(&self.place()?, ZOOKEEPER_TIMEOUT).await;
        let summary = summary.map_err(NoAnswer::new)?;
        let mut findings = tree::findings(&summary, &brokers, Some(quorum));
        for (entity, config) in &summary.configs {
            let Some(broker) = entity.strip_prefix("brokers/") else { continue };
            let unreadable =
                config.iter().filter(|(_, value)| is_encoded(value) && self.encoder.decode(value).is_err());
            let names = unreadable.map(|(key, _)| kedge_migration::readiness::NotCopied::password(broker, key));
            findings.uncarried.encoded_configs.extend(names);
        }
        Ok(findings)
    }

    async fn znode_summary(&self) -> Result<ZnodeSummary, NoAnswer> {
        let summary = tree::read_summary(&self.agreed_place()?, ZOOKEEPER_TIMEOUT).await;
        Ok(self.decoded(tree::znode_summary(&summary.map_err(NoAnswer::new)?)))
    }

    async fn followed_summary(&self) -> Result<ZnodeSummary, NoAnswer> {
        let summary = self.followed.lock().await.for_proof(&self.agreed_place()?, ZOOKEEPER_TIMEOUT).await;
        Ok(self.decoded(summary.map_err(NoAnswer::new)?))
    }

    fn client(&self) -> Option<ZooKeeperClient> {
        // `kedge_inspect::tree` reads a secured ensemble with the store's library.
        let Place { tree, acls } = &self.place().ok()?;
        let is_secured = acls.iter().chain([tree]).any(|ensemble| ensemble.access.is_secured());
        Some(if is_secured { ZooKeeperClient::Shared } else { ZooKeeperClient::Independent })
    }

    fn forget(&self) {
        // If a read is in progress, the cached znodes are dropped after the next attempt instead.
        if let Ok(mut followed) = self.followed.try_lock() {
            *followed = FollowedZnodes::default();
        }
    }
}
