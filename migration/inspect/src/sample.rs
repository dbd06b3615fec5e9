//! Sample znodes and broker descriptions, for tests.

use kedge_metadata_state::BrokerId;
use kedge_migration::node_api::{MetadataAuthority, NodeDescription};
use kedge_net::node_api::KEDGE_VERSION;
use kedge_tree_reader::{RawNode, RawTree, Summary, summarize};

/// These znodes, as the second reader decodes them.
pub fn summary(nodes: &[(&str, &str)]) -> Summary {
    summarize(&raw(nodes))
}

/// The same before it is decoded.
pub fn raw(nodes: &[(&str, &str)]) -> RawTree {
    let node = |data: &str| RawNode {
        data: (!data.is_empty()).then(|| data.as_bytes().to_vec()),
        zk_version: 3,
        czxid: 42,
        ephemeral_owner: 0,
    };
    RawTree { nodes: nodes.iter().map(|(path, data)| ((*path).to_owned(), node(data))).collect() }
}

/// A Kedge broker of this version that is in ZooKeeper mode and lacks the migration settings.
pub fn kedge(node_id: BrokerId) -> NodeDescription {
    NodeDescription {
        node_id,
        kedge_version: KEDGE_VERSION.to_owned(),
        cluster_id: "c".to_owned(),
        is_broker: true,
        authority: Some(MetadataAuthority::ZooKeeper),
        metadata_versions: (8, 21),
        metadata_offset: -1,
        ..Default::default()
    }
}
