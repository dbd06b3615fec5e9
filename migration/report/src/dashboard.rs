//! The page at `/ui`: the health of the cluster, which `kedge_health` renders, and the migration if there is one.
//! The page is complete without its script, which only fetches it again and replaces the parts that have changed.
//!
//! The admin port has no authentication. Free text from the controller can contain topic names and principals, so it appears only
//! with [`Dashboard::shows_names`]. Without that, the page is built from codes, counts and the operators' own commands.

use std::sync::LazyLock;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kedge_metadata_state::{BrokerId, TimestampMs, sidecar::MigrationPhase};
use kedge_migration::{
    node_api::{MigrationStatus, ProblemView},
    state::MigrationState,
};
use maud::{DOCTYPE, Markup, PreEscaped, html};
use sha2::{Digest as _, Sha256};

use crate::{
    STYLE, chart,
    format::{self, date_and_time, thousands, time_of_day},
    summary::{self, NextStep},
    tables,
};

const SCRIPT: &str = include_str!("dashboard.js");
const STEPS: [&str; 6] = ["zk", "prepared", "joining", "copying", "dual", "final"];
const PLACES_SHOWN: usize = 8;
const LOG_LINES_SHOWN: usize = 30;

/// The `Content-Security-Policy` of the page: it loads nothing, and runs no other script.
pub static CONTENT_SECURITY_POLICY: LazyLock<String> = LazyLock::new(|| {
    let [script, style] = [SCRIPT, STYLE].map(|text| STANDARD.encode(Sha256::digest(text)));
    format!(
        "default-src 'none'; script-src 'sha256-{script}'; style-src 'sha256-{style}'; connect-src 'self'; \
         img-src data:; base-uri 'none'; form-action 'none'"
    )
});

/// What a node knows about the migration.
#[derive(Clone, Debug, Default)]
pub struct Dashboard {
    /// The node that serves the page.
    pub node_id: BrokerId,
    /// Its cluster.
    pub cluster_id: String,
    /// `kedge.dashboard.show.names`.
    pub shows_names: bool,
    /// The brokers' listeners use TLS or SASL, as far as this node knows.
    pub are_brokers_secured: bool,
    /// The controller listener does.
    pub are_controllers_secured: bool,
    /// The last status that the active controller gave, and when.
    pub status: Option<(TimestampMs, MigrationStatus)>,
    /// The result of the last attempt to get the status.
    pub contact: Contact,
}

/// The part of the page that every cluster has.
#[derive(Clone, Debug, Default)]
pub struct ClusterPart {
    /// Such as `healthy`.
    pub health: &'static str,
    /// When the cluster was asked.
    pub checked_at_ms: TimestampMs,
    /// Its `section` elements.
    pub sections: Markup,
}

/// See [`Dashboard::contact`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Contact {
    /// The active controller answered.
    Answered,
    /// This broker knows no controllers.
    #[default]
    NoQuorum,
    /// No active controller answered.
    Failed,
}

impl Dashboard {
    /// The whole page.
    pub fn page(&self, cluster: &ClusterPart) -> String {
        let mut known = self.status.clone().filter(|_| self.contact != Contact::NoQuorum);
        if let Some((_, status)) = known.as_mut().filter(|_| !self.shows_names) {
            status.hide_principals();
        }
        let known = known.as_ref();
        let status = known.map(|(_, status)| status).filter(|status| !status.is_created_in_kraft);
        let state = status.map(|status| status.state.name()).or((self.contact == Contact::NoQuorum).then_some("zk"));
        let page = html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    link rel="icon" href="data:,";
                    title { (cluster.health) @if let Some(state) = state { " · " (state) } " · Kedge" }
                    style { (PreEscaped(STYLE)) }
                }
                body {
                    p #lost .banner role="alert" hidden {}
                    header {
                        h1 #title data-live { "Cluster " span #health .state .(cluster.health) { (cluster.health) } }
                        p #origin .muted data-live {
                            (self.cluster_id) " · served by node " (self.node_id)
                            " · status of " (time_of_day(cluster.checked_at_ms)) " UTC"
                        }
                    }
                    main #main {
                        (cluster.sections)
                        @if let Some(state) = state {
                            h1 #migration .across-all data-live { "Migration to KRaft " span #state .state { (state) } }
                            div #notices .across-all data-live { (self.notices(known)) }
                        }
                        @if let Some(status) = status { (self.sections(status)) }
                    }
                    footer .muted {
                        "Read-only."
                        @if !self.shows_names { " Topic names and principals are hidden (kedge.dashboard.show.names)." }
                    }
                    script { (PreEscaped(SCRIPT)) }
                }
            }
        };
        page.into_string()
    }

    fn notices(&self, known: Option<&(TimestampMs, MigrationStatus)>) -> Markup {
        html! {
            @match &self.contact {
                Contact::Answered => {}
                Contact::NoQuorum => p .notice {
                    "This broker runs on ZooKeeper and has not been told of a quorum. The migration appears here after "
                    code { "kedge migrate start" } ". To choose a route, run " code { "kedge migrate plan" } "."
                }
                Contact::Failed => p .banner role="alert" {
                    strong { "! No active controller answers this node." }
                    @if let Some((at_ms, _)) = known { " This is the migration's status of " (time_of_day(*at_ms)) " UTC." }
                }
            }
            @if let Some((_, status)) = known {
                @if let MigrationState::Holding(reason) = &status.state {
                    p #hold .notice { strong { "On hold: " } span .text { (reason) } }
                }
                @if let Some(problem) = &status.given_up {
                    div .notice { strong { "The last rollback was abandoned." } (self.problem(problem)) }
                }
                @for problem in &status.blocked { div .notice { (self.problem(problem)) } }
            }
        }
    }

    fn problem(&self, problem: &ProblemView) -> Markup {
        html! {
            p .text {
                strong { (if problem.is_blocking { "Blocked by " } else { "Warning " }) (problem.code) ": " }
                (problem.title) " (" (thousands(problem.count)) "). " (problem.fix)
            }
            (self.places(problem))
        }
    }

    fn places(&self, problem: &ProblemView) -> Markup {
        let shown = &problem.places[..problem.places.len().min(PLACES_SHOWN)];
        html! {
            @if self.shows_names && !shown.is_empty() {
                p .text .muted { (shown.join(", ")) @if shown.len() < problem.places.len() { ", …" } }
            }
        }
    }

    /// The node does not know the operator's files, so these are shell variables, like the other unknown parts of the command.
    fn login_options(&self) -> Vec<String> {
        let options: &[&str] = match (self.are_brokers_secured, self.are_controllers_secured) {
            (false, false) => &[],
            (false, true) => &["--controller-config $CONTROLLER_CONFIG"],
            (true, false) => &["--command-config $COMMAND_CONFIG", "--controller-config /dev/null"],
            (true, true) => &["--command-config $COMMAND_CONFIG", "--controller-config $CONTROLLER_CONFIG"],
        };
        options.iter().map(|option| (*option).to_owned()).collect()
    }

    fn sections(&self, status: &MigrationStatus) -> Markup {
        let NextStep { advice, command } = summary::next_step(status).with_options(&self.login_options());
        html! {
            section #steps .wide data-live { (self.steps(status)) }
            section #next .wide data-live { h2 { "Next" } p { (advice) } pre { code { (command) } } }
            section #quorum data-live { h2 { "Quorum" } (quorum(status)) }
            section #mirror data-live { h2 { "ZooKeeper" } (mirror(status)) }
            section #rollback data-live { h2 { "Rollback" } (self.rollback(status)) }
            section #canary .wide data-live { h2 { "Canary" } (self.canary(status)) }
            section {
                h2 { "Brokers" }
                p #broker-counts data-live { (tables::broker_counts(status)) }
                div .scroll tabindex="0" { div #brokers data-live { (tables::brokers(status, self.shows_names)) } }
            }
            section .double {
                h2 { "Timeline" }
                div .scroll tabindex="0" { div #timeline data-live { (tables::history(&status.history, true)) } }
            }
            @if self.shows_names {
                section .wide {
                    h2 { "Log of the active controller" }
                    div .scroll tabindex="0" { div #log data-live { (log(status)) } }
                }
            }
        }
    }

    fn steps(&self, status: &MigrationStatus) -> Markup {
        let current = current_step(status);
        let position = STEPS.iter().position(|step| *step == current).unwrap_or(0);
        html! {
            ol .steps {
                @for (index, step) in STEPS.iter().enumerate() {
                    li .done[index < position] aria-current=[(index == position).then_some("step")] {
                        @if index < position { "✓ " } @else if index == position { "▸ " }
                        (step)
                    }
                }
            }
            p .muted {
                (status.state.name()) " since " (date_and_time(status.since_ms)) " UTC"
                @if status.generation > 0 { " · attempt " (status.generation) }
                @if let Some(progress) = &status.progress { " · " (format::progress(progress)) }
            }
            @if let Some(waiting) = status.waiting.as_ref().filter(|_| self.shows_names) {
                p .text { "Waiting: " (waiting) }
            }
        }
    }

    fn rollback(&self, status: &MigrationStatus) -> Markup {
        let is_refused = status.rollback_problems.iter().flatten().any(|problem| problem.is_blocking);
        let problems = status.rollback_problems.iter().flatten().filter(|_| status.state != MigrationState::Final);
        html! {
            p .figure .bad[is_refused && status.state != MigrationState::Final] {
                (summary::rollback(status).unwrap_or_else(|| "nothing to roll back".to_owned()))
            }
            @for problem in problems { p .muted { (problem.fix) } (self.places(problem)) }
            dl { dt { "Guard rails" } dd { (summary::guard_rails(&status.monitoring)) } }
        }
    }

    fn canary(&self, status: &MigrationStatus) -> Markup {
        html! {
            @if let Some(canary) = &status.canary {
                p .bad[canary.totals.lost + canary.totals.duplicated > 0] { (summary::canary(canary)) }
                @if let Some(problem) = &canary.problem {
                    p .text .bad {
                        "! Requests are failing"
                        @if self.shows_names { ": " (problem) } @else { ". kedge migrate status shows why." }
                    }
                }
                (chart::latency(&canary.points, &status.history.entries))
            } @else if status.monitoring.canary {
                p { "The canary stopped at the finalization. The report has its figures." }
            } @else {
                p { "Off. To turn it on, run " code { "kedge migrate monitor --canary on" } "." }
            }
        }
    }
}

/// A hold, a problem or a rollback is shown at the step that it has interrupted.
fn current_step(status: &MigrationStatus) -> &'static str {
    let mut states = status.history.entries.iter().rev().map(|entry| entry.state);
    let recorded = states.find(|state| *state != MigrationPhase::RollingBack).map(MigrationPhase::name);
    match &status.state {
        MigrationState::Undoing => "final",
        MigrationState::Holding(_) | MigrationState::Blocked(_) | MigrationState::RollingBack => {
            recorded.unwrap_or(if status.zk_controller_epoch.is_some() { "dual" } else { "prepared" })
        }
        state => state.name(),
    }
}

fn quorum(status: &MigrationStatus) -> Markup {
    let condition = |id: &BrokerId, is_ready: bool| match () {
        () if *id == status.node_id => "active",
        () if status.silent_controllers.contains(id) => "! does not answer",
        () if !is_ready => "! not ready",
        () => "follower",
    };
    html! {
        p .figure { "controller " (status.node_id) " is active" }
        dl {
            dt { "Epoch" } dd { (status.kraft_epoch) }
            dt { "Log end" } dd { (thousands(status.log_end_offset)) }
            @for (id, is_ready) in &status.controllers {
                @let condition = condition(id, *is_ready);
                dt { "Voter " (id) } dd .bad[condition.starts_with('!')] { (condition) }
            }
        }
    }
}

fn mirror(status: &MigrationStatus) -> Markup {
    html! {
        @match (&status.zookeeper_silence, status.mirror_lag) {
            (Some(_), _) => p .figure .bad { "! does not answer" },
            (None, Some(lag)) => p .figure { "mirror lag: " (thousands(lag)) " records" },
            (None, None) if status.state == MigrationState::Final => p .figure { "no longer updated" },
            (None, None) if current_step(status) == "dual" => p .figure { "mirror lag: unknown" },
            (None, None) => p .figure { "holds the metadata" },
        }
        dl {
            dt { "Last verify" }
            dd { (status.history.verifications.last().map_or_else(|| "none".to_owned(), summary::verification)) }
            @if let Some(health) = &status.partitions {
                dt { "Partitions" } dd .bad[health.offline > 0] { (summary::partitions(health)) }
            }
        }
    }
}

fn log(status: &MigrationStatus) -> Markup {
    html! {
        table { tbody {
            @for entry in status.timeline.iter().rev().take(LOG_LINES_SHOWN) {
                tr { td .time { (time_of_day(entry.at_ms)) } td .text { (entry.text) } }
            }
        } }
    }
}
