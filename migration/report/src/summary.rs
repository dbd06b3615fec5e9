//! Sentences about a migration's status. They contain no topic name, and a principal only if the status has one.

use kedge_metadata_state::{
    history::{CanaryTotals, HistoryEntry, Issuer, Monitoring, Verification},
    sidecar::MigrationPhase,
};
use kedge_migration::{
    canary::CanaryView,
    decide::{BrokerKind, BrokerStatus},
    guard_rails::PartitionHealth,
    node_api::MigrationStatus,
    state::MigrationState,
};

use crate::{
    format::{date_and_time, millis, thousands},
    view::counted,
};

/// What the operator should do now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NextStep {
    /// One sentence.
    pub advice: String,
    /// A command that changes nothing, unless the advice says so.
    pub command: String,
}

impl NextStep {
    /// Adds the options that name the client files, if the command connects to the cluster.
    pub fn with_options(mut self, options: &[String]) -> NextStep {
        if self.command.starts_with("kedge migrate ") {
            self.command.extend(options.iter().map(|option| format!(" {option}")));
        }
        self
    }
}

/// See [`NextStep`].
pub fn next_step(status: &MigrationStatus) -> NextStep {
    let controller = status.leader.as_ref().map_or("HOST:PORT", |(_, address)| address);
    let step = |advice: &str, verb: &str| NextStep {
        advice: advice.to_owned(),
        command: format!("kedge migrate {verb} --bootstrap-controller {controller}"),
    };
    let wait = || step("Wait. The migration continues automatically.", "status --watch");
    let restart = status.brokers.iter().find_map(|(id, broker)| Some((id, broker.next_restart.as_ref()?)));
    let (switched, brokers) = status.brokers_on_the_log();
    let needs_restart_now = |broker: &BrokerStatus| broker.kind == BrokerKind::ApacheZooKeeper;
    let unprepared = status.brokers.iter().find(|(_, broker)| needs_restart_now(broker)).map(|(id, _)| id);
    // Without `--accept-downtime`, the command never allows a restart of the only broker.
    let (outage, option) = match status.brokers.len() {
        1 => (" Its partitions are offline meanwhile.", "--wait --accept-downtime"),
        _ => ("", "--wait"),
    };
    let restart_step = |id, how: &str| NextStep {
        advice: format!("Restart broker {id} {how}, when this command allows it.{outage}"),
        command: format!(
            "kedge migrate safe-to-restart {id} --bootstrap-server $BROKERS --bootstrap-controller {controller} {option}"
        ),
    };
    match (&status.state, unprepared, restart) {
        (MigrationState::Zk, ..) => step("Check what the migration needs.", "preflight --zookeeper $ZOOKEEPER"),
        (MigrationState::Blocked(code), ..) => {
            NextStep { advice: format!("Fix the problem {code}."), command: format!("kedge explain {code}") }
        }
        (MigrationState::Holding(_), ..) => step("Release the hold when its reason is gone.", "resume"),
        (MigrationState::Prepared, Some(id), _) => {
            restart_step(id, "as Kedge, or as Apache Kafka 3.7 to 3.9 in migration mode")
        }
        (MigrationState::Prepared, ..) => step("Preview the migration.", "start --zookeeper $ZOOKEEPER"),
        (MigrationState::Dual, _, Some((id, how))) => restart_step(id, how),
        (MigrationState::Dual, ..) if switched < brokers => wait(),
        (MigrationState::Dual, ..) if !is_verified(status) => step("Compare ZooKeeper with the quorum.", "verify"),
        (MigrationState::Dual, ..) => step("When you trust the new controllers, preview the finalization.", "finalize"),
        (MigrationState::Final, ..) => step("Write the report, and keep it.", "report --out migration-report"),
        (
            MigrationState::Joining | MigrationState::Copying | MigrationState::RollingBack | MigrationState::Undoing,
            ..,
        ) => wait(),
    }
}

/// Whether the last comparison found no difference, and was made since the state last became `dual`.
fn is_verified(status: &MigrationStatus) -> bool {
    let history = &status.history;
    let Some(last) = history.verifications.last().filter(|it| it.verdict == "equal") else { return false };
    let in_dual = history.entries.iter().rev().take_while(|entry| entry.state == MigrationPhase::Dual);
    match last.entries_before {
        // A migration that an earlier version began may have no entry in `dual`.
        Some(before) if before >= history.entry_count() => true,
        Some(before) => history.entry_count() - before < in_dual.count() as u64,
        None => last.at_ms >= in_dual.last().map_or(status.since_ms, |entry| entry.at_ms),
    }
}

/// Whether a rollback is possible, and why not. None if there is nothing to roll back.
pub fn rollback(status: &MigrationStatus) -> Option<String> {
    match &status.state {
        MigrationState::RollingBack => return Some("in progress".to_owned()),
        MigrationState::Final | MigrationState::Undoing => {
            return Some("possible only after kedge migrate undo".to_owned());
        }
        _ => {}
    }
    let problems = status.rollback_problems.as_ref()?.iter().filter(|problem| problem.is_blocking);
    let reasons: Vec<String> = problems.map(|it| format!("{} {} ({})", it.code, it.title, it.count)).collect();
    Some(if reasons.is_empty() { "possible".to_owned() } else { format!("not possible: {}", reasons.join("; ")) })
}

/// Such as `equal · 1,204 objects · by verify at 2025-11-21 10:02:11 UTC`.
pub fn verification(verification: &Verification) -> String {
    let objects: usize = verification.classes.values().map(|class| class.kraft_count).sum();
    let mut parts = vec![verification.verdict.clone()];
    parts.extend((objects > 0).then(|| counted(objects, "objects")));
    let differences = verification.difference_count;
    parts.extend((differences > 0).then(|| counted(differences, "differences")));
    parts.push(format!("by {} at {} UTC", verification.command, date_and_time(verification.at_ms)));
    parts.join(" · ")
}

/// The canary's figures.
pub fn canary(canary: &CanaryView) -> String {
    let CanaryTotals { acknowledged, lost, duplicated, longest_gap_ms, .. } = canary.totals;
    let mut parts = vec![match canary.failing_partitions {
        0 => counted(canary.partitions, "partitions"),
        failing => format!("{failing} of {} partitions failing", canary.partitions),
    }];
    parts.push(format!("{} acknowledged", thousands(acknowledged)));
    parts.push(format!("{} lost", thousands(lost)));
    parts.push(format!("{} duplicated", thousands(duplicated)));
    parts.push(format!("longest gap {}", millis(longest_gap_ms)));
    parts.push(match [50, 99].map(|percent| canary.recent.percentile_ms(percent)) {
        [Some(median), Some(p99)] => format!("last minute: median {}, p99 {}", millis(median), millis(p99)),
        _ => "no record in the last minute".to_owned(),
    });
    parts.join(" · ")
}

/// The settings of the guard rails.
pub fn guard_rails(monitoring: &Monitoring) -> String {
    match monitoring.guard_rails {
        true => format!(
            "on · grace period {} s · mirror lag up to {} records",
            monitoring.grace_seconds,
            thousands(monitoring.mirror_lag_max)
        ),
        false => "off".to_owned(),
    }
}

/// Such as `1,204 partitions · 0 offline · 3 under-replicated`.
pub fn partitions(health: &PartitionHealth) -> String {
    let [offline, under_replicated] = [health.offline, health.under_replicated].map(thousands);
    format!("{} · {offline} offline · {under_replicated} under-replicated", counted(health.total, "partitions"))
}

/// What happened in an entry of the history.
pub fn event(entry: &HistoryEntry) -> String {
    let automatic = match entry.state {
        MigrationPhase::Prepared => "a broker is the controller again",
        MigrationPhase::Joining => "another attempt began",
        MigrationPhase::Copying => "the copy began",
        MigrationPhase::Dual => "the quorum is in control and writes to ZooKeeper",
        MigrationPhase::RollingBack => "the attempt was given up",
        MigrationPhase::Final => "the migration was finalized",
    };
    let problem = entry.problem.as_ref().map(|code| format!(" ({code})")).unwrap_or_default();
    format!("{}{problem}", entry.command.as_deref().unwrap_or(automatic))
}

/// Who caused an entry of the history.
pub fn issuer(entry: &HistoryEntry) -> String {
    match &entry.issuer {
        None => "automatic".to_owned(),
        Some(Issuer { is_guard_rail: true, .. }) => "guard rails".to_owned(),
        Some(Issuer { principal: Some(principal), address: Some(address), .. }) => format!("{principal} at {address}"),
        Some(Issuer { principal, address, .. }) => {
            principal.as_ref().or(address.as_ref()).map_or_else(|| "unknown".to_owned(), String::clone)
        }
    }
}

/// The program that a broker runs, and its mode. Both are `?` if it does not answer.
pub fn program_and_mode(broker: &BrokerStatus) -> (String, &'static str) {
    let apache = || format!("Apache {}", broker.apache_release.as_deref().unwrap_or_default());
    match broker.kind {
        BrokerKind::Kedge => ("Kedge".to_owned(), if broker.follows_log { "KRaft" } else { "ZooKeeper" }),
        BrokerKind::ApacheZooKeeper => (apache(), "ZooKeeper"),
        BrokerKind::ApacheMigration => (apache(), "migration"),
        BrokerKind::ApacheKRaft => (apache(), "KRaft"),
        BrokerKind::Unknown => ("?".to_owned(), "?"),
    }
}
