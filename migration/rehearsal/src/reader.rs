//! The migration's second reader, on the model of ZooKeeper. It has the real decoder.

use std::collections::BTreeMap;

use async_trait::async_trait;
use kedge_inspect::tree;
use kedge_metadata_state::BrokerId;
use kedge_migration::{
    node_api::{NoAnswer, NodeDescription},
    readiness::{Findings, QuorumFindings},
    runtime::ports::SecondReader,
    verify::ZnodeSummary,
};
use kedge_net::blocking::may_block;
use kedge_tree_reader::{RawTree, Summary};
use kedge_zookeeper::{model_client::ModelCluster, tree_model::TreeModel};

pub(crate) fn summarize(model: &TreeModel) -> Summary {
    let nodes = model.nodes().map(|(path, node)| (path.clone(), tree::raw_node(&node.data, node.stat)));
    kedge_tree_reader::summarize(&RawTree { nodes: nodes.collect() })
}

/// Reads a model of ZooKeeper, in a rehearsal or in a simulation.
pub struct ModelReader {
    model: ModelCluster,
    /// The last summary, and the znodes that it was made of.
    last: parking_lot::Mutex<Option<(TreeModel, ZnodeSummary)>>,
}

impl ModelReader {
    /// A reader of this model.
    pub fn new(model: ModelCluster) -> ModelReader {
        ModelReader { model, last: Default::default() }
    }
}

#[async_trait]
impl SecondReader for ModelReader {
    async fn findings(
        &self,
        brokers: BTreeMap<BrokerId, Option<NodeDescription>>,
        quorum: QuorumFindings,
    ) -> Result<Findings, NoAnswer> {
        let mut findings = may_block(|| tree::findings(&summarize(&self.model.tree()), &brokers, Some(quorum)));
        // The outcome already lists these, and no replica of the copy will ever catch up.
        findings.under_replicated.clear();
        // The simulated brokers answer as Kedge, but also stand for the Apache Kafka brokers that serve such topics.
        findings.topics.tiered.clear();
        findings.brokers.values_mut().for_each(|broker| broker.has_generated_id = false);
        Ok(findings)
    }

    async fn znode_summary(&self) -> Result<ZnodeSummary, NoAnswer> {
        Ok(may_block(|| tree::znode_summary(&summarize(&self.model.tree()))))
    }

    /// The real reader does not decode everything again during a pause, so this one must not make the pause longer either.
    async fn followed_summary(&self) -> Result<ZnodeSummary, NoAnswer> {
        let now = self.model.tree();
        let is_current = |(known, _): &(TreeModel, ZnodeSummary)| {
            now.changed_since(known).all(|path| path == kedge_zookeeper::znodes::MIGRATION)
        };
        let last = self.last.lock().take().filter(is_current);
        let summary = last.map_or_else(|| may_block(|| tree::znode_summary(&summarize(&now))), |(_, summary)| summary);
        *self.last.lock() = Some((now, summary.clone()));
        Ok(summary)
    }

    fn forget(&self) {
        *self.last.lock() = None;
    }
}
