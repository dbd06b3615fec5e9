//! The migration's second reader on the model of ZooKeeper. The real one connects with another client library.

use std::collections::BTreeMap;

use async_trait::async_trait;
use kedge_metadata_state::BrokerId;
use kedge_migration::{
    node_api::NodeDescription,
    readiness::{BrokerFindings, Findings, MigrationZnode, QuorumFindings},
    runtime::ports::SecondReader,
    verify::{self, TreeSummary},
};
use kedge_zookeeper::{model_client::ModelCluster, tree::read_image, znodes};

use crate::site::CLUSTER_ID;

pub(super) struct ModelReader(pub(super) ModelCluster);

#[async_trait]
impl SecondReader for ModelReader {
    async fn findings(
        &self,
        brokers: BTreeMap<BrokerId, Option<NodeDescription>>,
        quorum: QuorumFindings,
    ) -> Result<Findings, String> {
        let tree = self.0.tree().known();
        let brokers = brokers.into_iter().map(|(broker_id, description)| {
            let findings = BrokerFindings {
                has_ephemeral: tree.contains(&znodes::broker_path(broker_id)),
                is_kedge_of_this_version: description.is_some().then_some(true),
                is_armed: description.is_some_and(|description| description.is_armed),
                ..Default::default()
            };
            (broker_id, findings)
        });
        let epoch = tree.get(znodes::CONTROLLER_EPOCH);
        Ok(Findings {
            migration: if tree.contains(znodes::MIGRATION) { MigrationZnode::Empty } else { MigrationZnode::Absent },
            zk_controller_epoch: epoch.and_then(|node| znodes::decode_controller_epoch(&node.data).ok()),
            cluster_id: CLUSTER_ID.to_owned(),
            brokers: brokers.collect(),
            quorum: Some(quorum),
            ..Default::default()
        })
    }

    async fn tree_summary(&self) -> Result<TreeSummary, String> {
        let summary = verify::summarize(&read_image(&self.0.tree().known()).image);
        Ok(TreeSummary { cluster_id: Some(CLUSTER_ID.to_owned()), ..summary })
    }
}
