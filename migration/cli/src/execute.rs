//! `--execute --cluster ID`: a command that changes a cluster only shows its steps, unless the operator names that cluster.

use std::io;

use clap::Args;
use kedge_report::view;

use crate::output::Output;

/// `--execute` and `--cluster`.
#[derive(Clone, Debug, Args)]
pub(crate) struct ExecuteArgs {
    /// Runs the command. Without this option, it only shows what it would do.
    #[arg(long, requires = "cluster")]
    pub(crate) execute: bool,
    /// The cluster ID, as a safety check. If it does not match, nothing is changed.
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    pub(crate) cluster: Option<String>,
}

impl ExecuteArgs {
    /// Whether the command may proceed, which it may not if `--cluster` differs from `cluster_id`. In that case, prints the refusal.
    pub(crate) fn allows(&self, cluster_id: &str, out: &mut Output<'_>) -> io::Result<bool> {
        out.record_cluster(cluster_id);
        let Some(meant) = self.cluster.as_ref().filter(|meant| *meant != cluster_id) else { return Ok(true) };
        let actual = view::printable(cluster_id);
        out.failure(format!("refused: this is cluster {actual}, not {meant}; nothing was done"))?;
        Ok(false)
    }
}
