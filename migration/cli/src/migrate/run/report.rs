//! The file `run-report.json`: every step and restart of all runs of a plan, and the canary's figures.

use kedge_client::tool::ToolError;
use kedge_metadata_state::history::CanaryTotals;
use kedge_net::node_api::KEDGE_VERSION;
use kedge_plan::{
    procedure::Procedure,
    state::{Entry, Fact},
};
use serde_json::json;

use super::RunArgs;
use crate::migrate::report::write_signed;

/// Returns a summary.
pub(super) fn write(args: &RunArgs, procedure: &Procedure, journal: &[Entry]) -> Result<String, ToolError> {
    let mut canary = CanaryTotals::default();
    for entry in journal {
        if let Fact::Canary { totals } = &entry.fact {
            canary.add(totals);
        }
    }
    let report = json!({
        "schema_version": 1,
        "kedge_version": KEDGE_VERSION,
        "cluster_id": procedure.cluster_id,
        "route": procedure.route,
        "target": procedure.target,
        "canary": canary,
        "journal": journal,
    });
    let path = args.plan.join("run-report.json");
    write_signed([(path.clone(), format!("{report:#}\n"))], args.sign.as_deref(), &mut std::io::sink())?;
    let CanaryTotals { acknowledged, lost, duplicated, longest_gap_ms, .. } = canary;
    let figures = match acknowledged {
        0 => "no records".to_owned(),
        _ => {
            format!("{acknowledged} records · {lost} lost · {duplicated} duplicated · longest gap {longest_gap_ms} ms")
        }
    };
    Ok(format!("canary   {figures}\nreport   {}", path.display()))
}
