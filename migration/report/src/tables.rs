//! The tables that the dashboard and the report share.

use std::collections::BTreeMap;

use kedge_metadata_state::{BrokerId, history::History};
use kedge_migration::{decide::BrokerStatus, node_api::MigrationStatus};
use maud::{Markup, html};

use crate::{format::date_and_time, summary};

/// The commands and changes of state.
pub(crate) fn history(history: &History, is_newest_first: bool) -> Markup {
    let mut entries: Vec<_> = history.entries.iter().collect();
    if is_newest_first {
        entries.reverse();
    }
    html! {
        @if entries.is_empty() { p { "No command has been recorded." } } @else {
            table .history {
                thead { tr { th { "Time (UTC)" } th { "State" } th { "Event" } th { "By" } } }
                tbody {
                    @for entry in entries {
                        tr {
                            td .time { (date_and_time(entry.at_ms)) }
                            td .time { (entry.state.name()) }
                            td .text { (summary::event(entry)) }
                            td .text { (summary::issuer(entry)) }
                        }
                    }
                }
            }
        }
        @if history.dropped_entries > 0 { p { (history.dropped_entries) " older entries are no longer stored." } }
    }
}

/// How many brokers run each program in each mode.
pub(crate) fn broker_counts(status: &MigrationStatus) -> String {
    let mut counts: BTreeMap<(String, &str), usize> = BTreeMap::new();
    for broker in status.brokers.values() {
        *counts.entry(summary::program_and_mode(broker)).or_default() += 1;
    }
    let text = |((program, mode), count): ((String, &str), usize)| match mode {
        "?" => format!("{count} unknown"),
        mode => format!("{count} × {program} in {mode} mode"),
    };
    counts.into_iter().map(text).collect::<Vec<_>>().join(" · ")
}

/// Every broker, those with a fault first. The details of a fault may name a principal.
pub(crate) fn brokers(status: &MigrationStatus, shows_names: bool) -> Markup {
    let mut rows: Vec<_> = status.brokers.iter().map(|(id, broker)| (id, broker, fault(status, *id, broker))).collect();
    rows.sort_by_key(|(_, _, fault)| fault.is_none());
    html! {
        table {
            thead { tr { th { "ID" } th { "Runs" } th { "Mode" } th { "Note" } } }
            tbody {
                @for (id, broker, fault) in rows {
                    @let (program, mode) = summary::program_and_mode(broker);
                    tr {
                        td { (id) } td .time { (program) } td { (mode) }
                        td .text {
                            @if let Some((what, detail)) = fault {
                                strong .bad { "! " (what) }
                                @if let Some(detail) = detail.filter(|_| shows_names) { ": " (detail) }
                            } @else if let Some(restart) = &broker.next_restart {
                                "next restart: " (restart)
                            }
                        }
                    }
                }
            }
        }
    }
}

fn fault<'a>(
    status: &MigrationStatus,
    id: BrokerId,
    broker: &'a BrokerStatus,
) -> Option<(&'static str, Option<&'a str>)> {
    let with_detail = |what, detail: &'a Option<String>| Some((what, Some(detail.as_deref()?)));
    (status.left_behind.contains(&id).then_some(("left behind", None)))
        .or_else(|| with_detail("does not answer", &broker.unreachable))
        .or_else(|| with_detail("cannot register with the quorum", &broker.registration_refusal))
        .or_else(|| with_detail("gets no metadata from the quorum", &broker.push_failure))
        .or_else(|| (broker.is_registered && !broker.is_alive).then_some(("fenced", None)))
        .or_else(|| (!broker.is_registered && !broker.has_ephemeral).then_some(("not registered", None)))
}
