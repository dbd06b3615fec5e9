//! What `kedge migrate report` writes: the record of a migration, as JSON and as one HTML page that loads nothing and runs no script.

use std::collections::BTreeMap;

use kedge_metadata_state::{
    BrokerId, TimestampMs,
    history::{CanaryTotals, HistoryEntry, Monitoring, Verification},
    sidecar::MigrationPhase,
};
use kedge_migration::{node_api::MigrationStatus, state::MigrationState};
use maud::{DOCTYPE, Markup, PreEscaped, html};
use serde::Serialize;

use crate::{
    STYLE,
    format::{date_and_time, millis, thousands},
    summary, tables,
};

const SCHEMA_VERSION: u32 = 1;

/// The report.
#[derive(Clone, Debug, Serialize)]
pub struct Report<'a> {
    schema_version: u32,
    written_at_ms: TimestampMs,
    kedge_version: &'a str,
    cluster_id: &'a str,
    state: &'a MigrationState,
    attempts: u32,
    rollback: Option<String>,
    active_controller: BrokerId,
    controllers: Vec<BrokerId>,
    brokers: BTreeMap<BrokerId, Broker>,
    external_writes: u64,
    monitoring: Monitoring,
    history: &'a [HistoryEntry],
    dropped_history_entries: u64,
    verifications: &'a [Verification],
    /// None if the canary has never run.
    canary: Option<CanaryFigures>,
    canary_by_state: BTreeMap<MigrationPhase, CanaryFigures>,
    #[serde(skip)]
    status: &'a MigrationStatus,
}

#[derive(Clone, Debug, Serialize)]
struct Broker {
    program: String,
    mode: &'static str,
}

#[derive(Clone, Debug, Serialize)]
struct CanaryFigures {
    acknowledged: u64,
    read: u64,
    lost: u64,
    duplicated: u64,
    longest_gap_ms: u64,
    median_ms: Option<u64>,
    p99_ms: Option<u64>,
    slowest_ms: Option<u64>,
}

impl From<&CanaryTotals> for CanaryFigures {
    fn from(totals: &CanaryTotals) -> CanaryFigures {
        CanaryFigures {
            acknowledged: totals.acknowledged,
            read: totals.read,
            lost: totals.lost,
            duplicated: totals.duplicated,
            longest_gap_ms: totals.longest_gap_ms,
            median_ms: totals.percentile_ms(50),
            p99_ms: totals.percentile_ms(99),
            slowest_ms: totals.percentile_ms(100),
        }
    }
}

impl<'a> Report<'a> {
    /// From the active controller's status.
    pub fn new(status: &'a MigrationStatus, kedge_version: &'a str, now_ms: TimestampMs) -> Report<'a> {
        let history = &status.history;
        let broker = |broker| {
            let (program, mode) = summary::program_and_mode(broker);
            Broker { program, mode }
        };
        Report {
            schema_version: SCHEMA_VERSION,
            written_at_ms: now_ms,
            kedge_version,
            cluster_id: &status.cluster_id,
            state: &status.state,
            attempts: status.generation,
            rollback: summary::rollback(status),
            active_controller: status.node_id,
            controllers: status.controllers.keys().copied().collect(),
            brokers: status.brokers.iter().map(|(id, it)| (*id, broker(it))).collect(),
            external_writes: status.foreign_writes.total,
            monitoring: status.monitoring,
            history: &history.entries,
            dropped_history_entries: history.dropped_entries,
            verifications: &history.verifications,
            canary: (!history.canary.is_empty()).then(|| (&CanaryTotals::sum(history.canary.values())).into()),
            canary_by_state: history.canary.iter().map(|(state, totals)| (*state, totals.into())).collect(),
            status,
        }
    }

    /// The JSON document.
    pub fn to_json(&self) -> String {
        serde_json::to_string_pretty(self).expect("a report has string keys only") + "\n"
    }

    /// The HTML page.
    pub fn to_html(&self) -> String {
        let page = html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    title { "Migration report of cluster " (self.cluster_id) }
                    style { (PreEscaped(STYLE)) }
                }
                body {
                    header {
                        h1 { "Migration report " span .state { (self.state.name()) } }
                        p .muted {
                            "Cluster " (self.cluster_id) " · written at " (date_and_time(self.written_at_ms))
                            " UTC by Kedge " (self.kedge_version)
                        }
                        p .muted {
                            "This is the record of one quorum, up to that time. For a migration by kedge migrate run, "
                            "run-report.html also has the restarts, the pauses, the earlier attempts and the later steps."
                        }
                    }
                    main {
                        section .wide { h2 { "Summary" } (self.overview()) }
                        section .wide { h2 { "Commands and changes of state" } (tables::history(&self.status.history, false)) }
                        section .wide { h2 { "Canary" } (self.canary_table()) }
                        section .wide {
                            h2 { "Comparisons of ZooKeeper and the quorum" }
                            @if self.verifications.is_empty() { p { "None is recorded." } }
                            @for verification in self.verifications { (hashes(verification)) }
                        }
                        @if !self.brokers.is_empty() {
                            section .wide { h2 { "Brokers" } (tables::brokers(self.status, true)) }
                        }
                    }
                }
            }
        };
        page.into_string() + "\n"
    }

    fn overview(&self) -> Markup {
        html! {
            dl {
                dt { "State" } dd { (self.state.to_string()) }
                dt { "Attempts" } dd { (self.attempts) }
                dt { "Rollback" } dd { (self.rollback.as_deref().unwrap_or("nothing to roll back")) }
                dt { "Active controller" } dd { (self.active_controller) }
                @if !self.brokers.is_empty() { dt { "Brokers" } dd { (tables::broker_counts(self.status)) } }
                dt { "Last comparison" }
                dd { (self.verifications.last().map_or_else(|| "none".to_owned(), summary::verification)) }
                dt { "External writes" } dd { (thousands(self.external_writes)) }
                dt { "Guard rails" } dd { (summary::guard_rails(&self.monitoring)) }
            }
        }
    }

    fn canary_table(&self) -> Markup {
        let Some(total) = &self.canary else { return html! { p { "The canary has not run." } } };
        let rows = self.canary_by_state.iter().map(|(state, figures)| (state.name(), figures)).chain([("all", total)]);
        let columns =
            ["State", "Acknowledged", "Read", "Lost", "Duplicated", "Longest gap", "Median", "p99", "Slowest"];
        html! {
            div .across { table {
                thead { tr { @for column in columns { th { (column) } } } }
                tbody {
                    @for (state, it) in rows {
                        tr {
                            td .time { (state) }
                            @for count in [it.acknowledged, it.read, it.lost, it.duplicated] { td { (thousands(count)) } }
                            @for ms in [Some(it.longest_gap_ms), it.median_ms, it.p99_ms, it.slowest_ms] {
                                td .time { (ms.map(millis).unwrap_or_default()) }
                            }
                        }
                    }
                }
            } }
            p .muted {
                "The canary sends four records a second to each of its partitions. The median and p99 of the produce latency "
                "are rounded up. Nothing is measured while the active controller changes, and a new one does not check earlier records again."
            }
        }
    }
}

fn hashes(verification: &Verification) -> Markup {
    html! {
        h3 { (summary::verification(verification)) }
        @if verification.classes.is_empty() { p { "The hashes were not recorded." } } @else {
            div .across { table {
                thead { tr { th { "Objects" } th { "In ZooKeeper" } th { "In the quorum" } th { "Hash in ZooKeeper" } th { "Hash in the quorum" } } }
                tbody {
                    @for (name, class) in &verification.classes {
                        tr {
                            td .time { (name) }
                            td { (thousands(class.zookeeper_count)) }
                            td { (thousands(class.kraft_count)) }
                            td .hash { (class.zookeeper_hash) }
                            td .hash { (class.kraft_hash) }
                        }
                    }
                }
            } }
        }
    }
}
