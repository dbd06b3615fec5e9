//! `kedge metadata-quorum leave`.

use std::io::Write;

use clap::Args;
use kedge_node::zookeeper_mode::leaving;
use kedge_tools::{ToolError, block_on};

use super::{
    local_node::{Confirmation, LocalNode, NodeArgs},
    recover::refused,
};

#[derive(Debug, Args)]
pub(super) struct LeaveArgs {
    #[command(flatten)]
    node: NodeArgs,
    #[command(flatten)]
    confirmation: Confirmation,
}

pub(super) fn run(args: &LeaveArgs, out: &mut impl Write) -> Result<(), ToolError> {
    let mut node = LocalNode::open(&args.node)?;
    node.keep_stopped(&args.confirmation)?;
    block_on(async { leaving::check(&node.config, &node.cluster_id).await.map_err(refused) })?;
    if !args.confirmation.execute {
        writeln!(
            out,
            "This broker can return to ZooKeeper. Its copy of the metadata, and any metadata log, would be deleted."
        )?;
        return Ok(writeln!(out, "Nothing was changed. To proceed, add: --execute --cluster {}", node.cluster_id)?);
    }
    leaving::forget_quorum(&node.config, &node.cluster_id).map_err(ToolError::new)?;
    Ok(writeln!(out, "Broker {} has left the quorum, and will start in ZooKeeper mode.", node.config.node_id)?)
}
