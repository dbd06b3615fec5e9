//! `kedge migrate status`: shows the state of the migration, its progress, and what it is waiting for.

pub(super) mod health;

use std::{
    io::{IsTerminal as _, Write},
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;
use kedge_admin::{places::Places, quorum::voters_known_to};
use kedge_client::{servers, tool::ToolError};
use kedge_metadata_state::{BrokerId, sidecar::ForeignWrites};
use kedge_migration::{
    decide::{BrokerKind, BrokerStatus},
    node_api::{CopyView, MigrationStatus, TimelineEntry},
    state::{CREATED_IN_KRAFT, MigrationState},
};
use kedge_net::clock::{Clock as _, SystemClock};
use kedge_report::{exit_code::Exit, summary, view};

use super::ConnectionArgs;
use crate::output::{CLEAR, print_json};

/// The refresh interval of `--watch`.
const WATCH_PAUSE: Duration = Duration::from_secs(1);
/// With more brokers than this, a screen that is redrawn lists only those that need attention.
const BROKERS_REDRAWN: usize = 8;
/// How many of the latest timeline entries are shown.
const TIMELINE_SHOWN: usize = 8;
/// The states of a successful migration, in order.
const FORWARD_STATES: [MigrationState; 6] = [
    MigrationState::Zk,
    MigrationState::Prepared,
    MigrationState::Joining,
    MigrationState::Copying,
    MigrationState::Dual,
    MigrationState::Final,
];

/// Arguments of `kedge migrate status`.
#[derive(Clone, Debug, Args)]
pub struct StatusArgs {
    #[command(flatten)]
    places: ConnectionArgs,
    /// The directory of a plan, which has the controllers' addresses and the files to log in.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["bootstrap_controller", "bootstrap_server"])]
    plan: Option<PathBuf>,
    /// Brokers to ask for the controllers' addresses, separated by commas.
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "bootstrap_controller")]
    bootstrap_server: Option<String>,
    /// Prints the status every second, and on a terminal redraws it in place. Stops when the migration is final,
    /// or if the cluster has no migration.
    #[arg(long)]
    watch: bool,
    /// Prints the status as JSON. With --watch, prints one document per line.
    #[arg(long)]
    json: bool,
    /// Reports the state in the exit code: 10 holding, 11 blocked, 12 rolling back, 13 undoing, 20 final, 0 any
    /// other state. The exit code is 4 if no controller answers, with or without this option.
    #[arg(long)]
    exit_code: bool,
}

/// Where the command that the screen suggests comes from.
#[derive(Clone, Copy)]
enum Advice<'a> {
    /// The state's own next step, with these options.
    ByHand(&'a [String]),
    /// A run carries out the steps of this plan.
    Run(&'a Path),
}

impl StatusArgs {
    async fn resolve(&self) -> Result<Places, ToolError> {
        if let Some(dir) = &self.plan {
            let plan = kedge_run::directory::read_plan(dir)?;
            let mut places = Places::read(None, &kedge_run::driver::logins(&self.places.logins, dir, &plan))?;
            places.controllers = plan.voters().map(|(_, address)| address.to_owned()).collect();
            return Ok(places);
        }
        let mut places = self.places.resolve()?;
        if let Some(brokers) = &self.bootstrap_server {
            places.controllers = voters_known_to(&places.logins, &servers::resolve(brokers)?).await?;
        }
        Ok(places)
    }
}

/// Asks the active controller and shows what it says.
pub(super) async fn run(args: &StatusArgs, out: &mut impl Write) -> Result<Exit, ToolError> {
    let places = args.resolve().await?;
    let controllers = places.find_controllers()?;
    let options = args.places.logins.options();
    let advice = args.plan.as_deref().map_or(Advice::ByHand(&options), Advice::Run);
    let redraws = args.watch && std::io::stdout().is_terminal();
    loop {
        let active = match controllers.find_active().await {
            Ok(active) => active,
            Err(error) if args.watch => {
                places.logins.check()?;
                writeln!(out, "{error}")?;
                out.flush()?;
                continue;
            }
            Err(error) => return Err(error),
        };
        let (status, now_ms) = (active.status, SystemClock.now_ms());
        match (args.json, args.watch) {
            (true, true) => writeln!(out, "{}", serde_json::to_string(&status).expect("string keys only"))?,
            (true, false) => print_json(out, &status)?,
            (false, _) if redraws => write!(out, "{CLEAR}{}", screen_with(&status, now_ms, BROKERS_REDRAWN, advice))?,
            (false, _) => write!(out, "{}", screen_with(&status, now_ms, usize::MAX, advice))?,
        }
        if !args.watch || status.state == MigrationState::Final || status.is_created_in_kraft {
            return Ok(if args.exit_code {
                u8::try_from(status.exit_code).map_or(Exit::NoAnswer, Exit::Answer)
            } else {
                Exit::Success
            });
        }
        if !args.json {
            writeln!(out)?;
        }
        out.flush()?;
        tokio::time::sleep(WATCH_PAUSE).await;
    }
}

/// The screen: plain text, at most 80 columns, with at most `rows` brokers in each table.
fn screen_with(status: &MigrationStatus, now_ms: i64, rows: usize, advice: Advice<'_>) -> String {
    if status.is_created_in_kraft {
        return without_migration(status);
    }
    let attempt = match status.generation {
        0 => String::new(),
        generation => format!(" · attempt {generation}"),
    };
    let mut text = format!("cluster  {}   STATE {}\n", status.cluster_id, view::printable(&status.state));
    let since = view::time_of_day(status.since_ms);
    text.push_str(&format!("since    {since} UTC ({}){attempt}\n", view::span(now_ms - status.since_ms)));
    if FORWARD_STATES.contains(&status.state) {
        let words =
            FORWARD_STATES.map(|word| if word == status.state { format!("[{word}]") } else { word.to_string() });
        text.push_str(&format!("steps    {}\n", words.join(" > ")));
    }
    if let Some(waiting) = &status.waiting {
        text.push_str(&view::wrapped("waits    ", waiting));
    }
    if let Some(progress) = &status.progress {
        text.push_str(&view::wrapped("progress ", &view::progress(progress)));
    }
    text.push_str(&quorum(status));
    if let Some(connect) = &status.undo_zookeeper {
        text.push_str(&view::wrapped("undo     ", &format!("named ZooKeeper at {connect}")));
    }
    text.push_str(&mirror(status));
    if let Some(copy) = &status.copy {
        text.push_str(&view::wrapped("copy     ", &copy_line(copy)));
    }
    text.push_str(&brokers(status, rows));
    text.push_str(&health::lines(status));
    text.push_str(&foreign_writes(&status.foreign_writes));
    text.push_str(&view::problems(&status.blocked));
    if let Some(given_up) = &status.given_up {
        text.push_str("the last rollback was abandoned\n");
        text.push_str(&view::problems(std::slice::from_ref(given_up)));
    }
    if !status.blocked.is_empty() || status.given_up.is_some() {
        text.push_str(view::EXPLAIN_HINT);
    }
    text.push_str(&health::commands(&status.history));
    if !status.timeline.is_empty() {
        text.push_str("timeline\n");
        let skipped = status.timeline.len().saturating_sub(TIMELINE_SHOWN);
        status.timeline.iter().skip(skipped).for_each(|entry| text.push_str(&timeline_line(entry)));
    }
    let next = match advice {
        Advice::ByHand(options) => summary::next_step(status).with_options(options),
        Advice::Run(_) if matches!(status.state, MigrationState::Blocked(_)) => summary::next_step(status),
        Advice::Run(plan) => summary::NextStep {
            advice: "Leave the next steps to the run. This command shows them.".to_owned(),
            command: format!("kedge migrate run {}", view::quoted(&plan.to_string_lossy())),
        },
    };
    text + &view::wrapped("next     ", &next.advice) + &view::command("         ", &next.command)
}

/// The screen of a cluster that was created in KRaft mode.
fn without_migration(status: &MigrationStatus) -> String {
    let hint = "to use this quorum for a ZooKeeper cluster, see: kedge explain KM301";
    [
        format!("cluster  {}   STATE none\n", status.cluster_id),
        view::wrapped("mode     ", CREATED_IN_KRAFT),
        view::wrapped("quorum   ", &leader(status)),
        view::wrapped("hint     ", hint),
    ]
    .concat()
}

fn leader(status: &MigrationStatus) -> String {
    let leader = match &status.leader {
        Some((node_id, address)) => format!("{node_id} at {address}"),
        None => status.node_id.to_string(),
    };
    format!("leader {leader} · epoch {} · log end {}", status.kraft_epoch, view::thousands(status.log_end_offset))
}

fn quorum(status: &MigrationStatus) -> String {
    let unready = status.controllers.iter().filter(|(_, is_ready)| !**is_ready).map(|(node_id, _)| node_id);
    let faults = [("not ready", unready.collect()), ("not answering", status.silent_controllers.iter().collect())];
    let fault = |(what, ids): (&str, Vec<&BrokerId>)| {
        let ids: Vec<String> = ids.into_iter().map(BrokerId::to_string).collect();
        (!ids.is_empty()).then(|| format!("{what}: {}", ids.join(", ")))
    };
    let faults: Vec<String> = faults.into_iter().filter_map(fault).collect();
    let place = if status.is_on_brokers { " on the brokers" } else { "" };
    let voters = view::counted(status.controllers.len(), "voters") + place;
    let ready = match status.controllers.len() {
        // A new leader has not checked its voters and brokers yet.
        0 => "voters not known yet".to_owned(),
        _ if faults.is_empty() => format!("{voters}, all ready"),
        _ => format!("{voters}, {}", faults.join(", ")),
    };
    view::wrapped("quorum   ", &format!("{} · {ready}", leader(status)))
}

fn mirror(status: &MigrationStatus) -> String {
    let claim = match (&status.zookeeper_silence, status.zk_controller_epoch) {
        (Some(why), _) => format!("ZooKeeper does not answer: {why}"),
        (None, Some(epoch)) => format!("controller epoch {epoch} in ZooKeeper"),
        (None, None) => "controller role not claimed in ZooKeeper".to_owned(),
    };
    let Some(lag) = status.mirror_lag else {
        return match (&status.zookeeper_silence, status.zk_controller_epoch) {
            (None, None) => String::new(),
            _ => view::wrapped("mirror   ", &format!("lag unknown · {claim}")),
        };
    };
    view::wrapped("mirror   ", &format!("lag {} · {claim}", view::counted(lag, "records")))
}

/// The rate per second. None if it rounds down to zero or cannot be computed.
fn rate(done: i64, ms: i64) -> Option<i64> {
    let rate = done.checked_mul(1000)?.checked_div(ms)?;
    (rate > 0).then_some(rate)
}

fn copy_line(copy: &CopyView) -> String {
    let mut line = view::counts(&[(copy.topics, "topics"), (copy.partitions, "partitions")]);
    match copy.total_ms {
        Some(total_ms) => line.push_str(&format!(" · took {}", view::span(total_ms))),
        None => line.push_str(" · running"),
    }
    if let Some(frozen_ms) = copy.frozen_ms {
        line.push_str(&format!(" · changes paused for {}", view::span(frozen_ms)));
        if let Some(rate) = rate(i64::try_from(copy.partitions).unwrap_or(0), frozen_ms) {
            line.push_str(&format!(" · {} partitions/s", view::thousands(rate)));
        }
    }
    line
}

/// At most `rows` brokers, ordered by ID. If there are more, those that need attention come first.
fn listed(status: &MigrationStatus, rows: usize) -> Vec<(&BrokerId, &BrokerStatus)> {
    let mut brokers: Vec<(&BrokerId, &BrokerStatus)> = status.brokers.iter().collect();
    if brokers.len() > rows {
        brokers.sort_by_key(|(_, it)| (it.is_alive, it.is_registered, it.next_restart.is_none(), it.follows_log));
        brokers.truncate(rows);
    }
    brokers
}

fn brokers(status: &MigrationStatus, rows: usize) -> String {
    if status.brokers.is_empty() {
        return String::new();
    }
    let (switched, all) = status.brokers_on_the_log();
    let pushed = pushed_brokers(status).map(|text| format!(" · {text}")).unwrap_or_default();
    let mut text = view::wrapped("brokers  ", &format!("{switched} of {all} use the metadata log{pushed}"));
    text.push_str("         id         registered  armed  alive  znode  metadata from\n");
    let yes = |is_so: bool| if is_so { "yes" } else { "no" };
    let listed = listed(status, rows);
    for &(broker_id, broker) in &listed {
        let BrokerStatus { is_registered, is_armed, is_alive, has_ephemeral, follows_log, .. } = *broker;
        text.push_str(&format!(
            "         {broker_id:<10} {:<11} {:<6} {:<6} {:<6} {}\n",
            yes(is_registered && !broker.has_stale_registration),
            yes(is_armed),
            yes(is_alive),
            if status.zookeeper_silence.is_some() { "?" } else { yes(has_ephemeral) },
            match follows_log {
                true => "log",
                false if broker.follows_pushes => "quorum",
                false if status.left_behind.contains(broker_id) => "(left behind)",
                false => "zookeeper",
            }
        ));
    }
    if listed.len() < status.brokers.len() {
        text.push_str(&format!(
            "         and {} more; without --watch, all are listed\n",
            status.brokers.len() - listed.len()
        ));
    }
    for (broker_id, broker) in &listed {
        if let Some(why) = broker.unreachable.as_ref().filter(|_| !broker.follows_log) {
            text.push_str(&view::wrapped("         ", &format!("broker {broker_id} does not answer: {why}")));
        }
    }
    text + &restarts(status, &listed)
}

/// How many brokers get their metadata from the quorum although they are still on ZooKeeper, if any do.
pub(super) fn pushed_brokers(status: &MigrationStatus) -> Option<String> {
    let count = status.brokers.values().filter(|broker| broker.follows_pushes).count();
    (count > 0).then(|| format!("{count} in migration mode under the quorum"))
}

/// Each broker's program, mode and next restart. A cluster of Kedge brokers needs no restart, and gets no such table.
fn restarts(status: &MigrationStatus, listed: &[(&BrokerId, &BrokerStatus)]) -> String {
    if status.brokers.values().all(|broker| matches!(broker.kind, BrokerKind::Kedge | BrokerKind::Unknown)) {
        return String::new();
    }
    let mut text = "restarts id         runs        mode       next restart\n".to_owned();
    for (broker_id, broker) in listed {
        let (program, mode) = summary::program_and_mode(broker);
        let unneeded = if broker.kind == BrokerKind::Unknown { "?" } else { "none" };
        let columns = format!("         {broker_id:<10} {:<11} {mode:<10} ", view::printable(program));
        text.push_str(&view::wrapped(&columns, broker.next_restart.as_deref().unwrap_or(unneeded)));
    }
    if status.brokers.values().any(|broker| broker.follows_pushes) {
        let note = "Brokers in migration mode still need ZooKeeper to start, and for configs, ACLs and new topics.";
        text.push_str(&view::wrapped("         ", note));
    }
    text
}

/// Lists the recorded external writes to ZooKeeper with their times, and the number of further ones.
fn foreign_writes(writes: &ForeignWrites) -> String {
    if writes.unacknowledged == 0 {
        return String::new();
    }
    let count = view::counted(writes.unacknowledged, "external writes");
    let mut text = view::wrapped("external ", &format!("{count} to ZooKeeper, not acknowledged"));
    for write in &writes.listed {
        let line = write.to_string();
        text.push_str(&view::wrapped(&format!("         {}  ", view::time_of_day(write.at)), &line));
    }
    let more = writes.unacknowledged.saturating_sub(writes.listed.len() as u64);
    if more > 0 {
        text.push_str(&format!("         and {} more\n", view::thousands(more.min(i64::MAX as u64) as i64)));
    }
    text
}

fn timeline_line(entry: &TimelineEntry) -> String {
    // Only the state's name, because the entry's text already has the reason.
    let word = entry.state.name();
    view::wrapped(&format!("  {}  {word:<13} ", view::time_of_day(entry.at_ms)), &entry.text)
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::sidecar::{ForeignWrite, ZnodeChange};
    use kedge_migration::node_api::{ProblemView, ProgressView};

    use super::*;
    use crate::migrate::tests::status;

    const NOW_MS: i64 = 1_763_719_754_000;

    fn screen(status: &MigrationStatus, now_ms: i64) -> String {
        screen_with(status, now_ms, usize::MAX, Advice::ByHand(&[]))
    }

    #[test]
    fn the_screens_of_a_migration() {
        let mut joining = status("joining");
        joining.waiting = Some("broker 2 is not registered with the quorum".to_owned());
        joining.generation = 1;
        let silent = joining.brokers.get_mut(&2).expect("three brokers");
        (silent.is_registered, silent.is_alive) = (false, false);
        silent.unreachable = Some("10.0.0.2:9092: connection refused".to_owned());
        insta::assert_snapshot!("status_joining", screen(&joining, NOW_MS));

        let mut dual = status("dual");
        dual.generation = 2;
        dual.zk_controller_epoch = Some(19);
        dual.mirror_lag = Some(120);
        dual.copy = Some(CopyView { topics: 200, partitions: 1000, frozen_ms: Some(212), total_ms: Some(1_240) });
        dual.brokers.values_mut().for_each(|broker| broker.follows_log = true);
        dual.progress = Some(ProgressView {
            what: "records written to ZooKeeper".to_owned(),
            done: 80,
            total: 200,
            per_second: Some(80),
            eta_ms: Some(1_500),
        });
        insta::assert_snapshot!("status_dual", screen(&dual, NOW_MS));

        dual.zookeeper_silence = Some("not connected".to_owned());
        dual.silent_controllers.insert(3002);
        dual.left_behind.insert(3);
        let dead = dual.brokers.get_mut(&3).expect("three brokers");
        (dead.is_alive, dead.follows_log) = (false, false);
        insta::assert_snapshot!("status_with_silent_nodes", screen(&dual, NOW_MS));

        let mut blocked = status("blocked(KM205)");
        blocked.blocked = vec![ProblemView {
            code: "KM205".to_owned(),
            title: "replicas on brokers that are down".to_owned(),
            fix: "Start the broker, or exclude it with --without-broker ID.".to_owned(),
            is_blocking: true,
            count: 1,
            places: vec!["broker 4 (1200 replicas)".to_owned()],
        }];
        insta::assert_snapshot!("status_blocked", screen(&blocked, NOW_MS));
        let mut foreign = status("dual");
        let write =
            |path: &str, change, mzxid| ForeignWrite { path: path.to_owned(), change, mzxid, at: NOW_MS - 4_000 };
        foreign.foreign_writes.add(&[
            write("/brokers/topics/made-with-a-tool-of-2018", ZnodeChange::Created, Some(0x1_0000_0a3f)),
            write("/config/topics/orders", ZnodeChange::Deleted, None),
        ]);
        foreign.foreign_writes.unacknowledged += 5;
        insta::assert_snapshot!("status_foreign", screen(&foreign, NOW_MS));
        for text in [screen(&joining, NOW_MS), screen(&dual, NOW_MS), screen(&blocked, NOW_MS)] {
            assert!(text.lines().all(|line| line.chars().count() <= view::WIDTH), "{text}");
        }
    }

    #[test]
    fn each_broker_of_a_mixed_cluster_has_its_mode_and_next_restart() {
        let mut dual = status("dual");
        let kinds = [BrokerKind::Kedge, BrokerKind::ApacheMigration, BrokerKind::ApacheKRaft];
        for ((broker, kind), release) in dual.brokers.values_mut().zip(kinds).zip([None, Some("3.9"), Some("4.x")]) {
            broker.kind = kind;
            broker.apache_release = release.map(str::to_owned);
            broker.follows_pushes = kind == BrokerKind::ApacheMigration;
            broker.follows_log = !broker.follows_pushes;
            broker.next_restart = broker.needed_restart(true).map(str::to_owned);
        }
        insta::assert_snapshot!("status_with_apache_brokers", brokers(&dual, usize::MAX));
    }

    #[test]
    fn a_redrawn_screen_of_300_brokers_lists_the_one_that_is_down() {
        let mut dual = status("dual");
        let healthy = dual.brokers[&1].clone();
        dual.brokers = (1..=300).map(|id| (id, BrokerStatus { is_alive: id != 217, ..healthy.clone() })).collect();
        let text = screen_with(&dual, NOW_MS, BROKERS_REDRAWN, Advice::ByHand(&[]));
        assert!(text.lines().count() < 24 && text.contains(" 217 ") && text.contains("and 292 more"), "{text}");
    }

    #[test]
    fn a_rate_needs_progress() {
        assert_eq!((rate(80, 1000), rate(0, 1000), rate(-5, 1000), rate(5, 0)), (Some(80), None, None, None));
    }

    #[test]
    fn control_characters_in_a_hold_reason_are_escaped() {
        let mut held = status("holding(a\u{1b}[2J\nb)");
        held.waiting = Some("on hold: a\u{1b}[2J".to_owned());
        let text = screen(&held, NOW_MS);
        assert!(text.contains(r"STATE holding(a\u{1b}[2J\nb)") && !text.contains('\u{1b}'), "{text:?}");
    }
}
