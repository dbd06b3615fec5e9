//! The files `run-report.json` and `run-report.html`: every step, restart and pause of all runs of a plan, and the canary's figures.
//! A rolling operation has files of its own.

use kedge_client::tool::ToolError;
use kedge_files::names::run::{ROLLING_REPORT_PREFIX, RUN_REPORT};
use kedge_metadata_state::history::CanaryTotals;
use kedge_net::{
    clock::{Clock as _, SystemClock},
    node_api::KEDGE_VERSION,
};
use kedge_plan::{
    procedure::Procedure,
    run_report,
    state::{Entry, canary_totals},
};
use kedge_report::format::date_and_time;
use kedge_run::driver::Settings;
use serde_json::{Value, json};

use crate::migrate::report::write_signed;

/// Returns a summary.
pub(super) fn write(settings: &Settings, procedure: &Procedure, journal: &[Entry]) -> Result<String, ToolError> {
    let canary = canary_totals(journal);
    let with_time = |entry: &Entry| {
        let mut value = json!(entry);
        value["at_utc"] = date_and_time(entry.at_ms).into();
        value
    };
    // The last count has no bound.
    let (_, bounds) = CanaryTotals::LATENCY_BOUNDS_MS.split_last().expect("there are several");
    let mut report = json!({
        "schema_version": 1,
        "kedge_version": KEDGE_VERSION,
        "cluster_id": procedure.cluster_id,
        "route": procedure.route,
        "target": procedure.target,
        "canary": canary,
        "latency_bounds_ms": bounds,
        "journal": journal.iter().map(with_time).collect::<Vec<Value>>(),
    });
    let mut name = RUN_REPORT.to_owned();
    if let Some(rolling) = &procedure.rolling {
        report["rolling"] = json!(rolling.change);
        name = format!("{ROLLING_REPORT_PREFIX}{}-{}", rolling.number, rolling.change.name());
    }
    let path = settings.plan_dir.join(name).with_extension("html");
    let page = run_report::html(procedure, journal, KEDGE_VERSION, SystemClock.now_ms());
    let files = [(path.with_extension("json"), format!("{report:#}\n")), (path.clone(), page)];
    write_signed(files, settings.signing_key.as_deref(), &mut std::io::sink())?;
    Ok(format!("canary   {}\nreport   {}", run_report::canary_figures(&canary), path.display()))
}
