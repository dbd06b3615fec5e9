//! `kedge migrate rehearse`: reads a cluster's znodes, gives them to `kedge_rehearsal`, and shows the outcome.

use std::{
    cell::RefCell,
    io::Write,
    time::{Duration, Instant},
};

use clap::Args;
use kedge_client::tool::{ToolError, jvm_options};
use kedge_inspect::tree::{self, Place};
use kedge_metadata_state::BrokerId;
use kedge_rehearsal::{
    Input,
    outcome::{Estimate, Outcome, Znode},
};
use kedge_report::{
    exit_code::{CheckReport, Exit},
    format::millis,
    view,
};
use kedge_security::password_encoder::{PasswordEncoder, PasswordEncoderConfig};
use kedge_zookeeper::follow::Follow as _;
use serde::Serialize;
use tokio::{
    signal::unix::{SignalKind, signal},
    time::sleep,
};

use super::ZooKeeperArgs;

/// A step that takes longer than this is announced again.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
/// The maximum number of znodes in each list of the text output. The JSON has all of them.
const ZNODES_SHOWN: usize = 20;
const CHANGED_ZNODES_FIX: &str = "A migration keeps only the fields that Apache Kafka defines. Find the tool or the \
    distribution of Kafka that wrote the others. If nothing needs them, you can migrate.";

/// Arguments of `kedge migrate rehearse`.
#[derive(Clone, Debug, Args)]
pub struct RehearseArgs {
    #[command(flatten)]
    cluster: ZooKeeperArgs,
    /// Rehearses without this broker, which is down. Can be repeated.
    #[arg(long, value_name = "ID")]
    without_broker: Vec<BrokerId>,
    /// Prints the result as JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Serialize)]
pub(super) struct Findings<'a> {
    #[serde(flatten)]
    outcome: &'a Outcome,
    estimates: Vec<Estimate>,
}

pub(super) fn report(outcome: &Outcome) -> CheckReport<Findings<'_>> {
    CheckReport::new(outcome.exit_code(), Findings { outcome, estimates: outcome.estimates() })
}

pub(super) async fn run(args: &RehearseArgs, out: &mut impl Write) -> Result<Exit, ToolError> {
    let began = Instant::now();
    let step = RefCell::new(String::new());
    // The terminal may be gone, which must not end the process before it has cleaned up.
    let show_step = |suffix: &str| {
        let _is_shown =
            writeln!(std::io::stderr(), "{:>7.1} s  {}{suffix}", began.elapsed().as_secs_f64(), step.borrow());
    };
    let begin = |name: &str| {
        step.replace(name.to_owned());
        show_step("");
    };
    let progress = async {
        loop {
            sleep(PROGRESS_INTERVAL).await;
            show_step(" (still running)");
        }
    };
    let outcome = tokio::select! {
        outcome = rehearse(args, &begin) => outcome?,
        never = progress => never,
    };
    write!(out, "{}", report(&outcome).text(args.json, |_| screen(&outcome)))?;
    Ok(outcome.exit_code())
}

async fn rehearse(args: &RehearseArgs, begin: &dyn Fn(&str)) -> Result<Outcome, ToolError> {
    let (places, connect) = args.cluster.resolve()?;
    let encoder = PasswordEncoder::new(PasswordEncoderConfig::read(&places.keys).map_err(ToolError::new)?);
    let place = Place::read(places.ensemble(&connect)?, &places.keys, &jvm_options()).map_err(ToolError::new)?;
    begin("read ZooKeeper");
    let began = Instant::now();
    let znodes = tree::read_znodes(&place).await.map_err(ToolError::new)?;
    let input = Input {
        znodes,
        read_time: began.elapsed(),
        reports_changes: place.tree.follow().await.is_some(),
        encoder: encoder.has_secret().then_some(encoder),
        without_brokers: args.without_broker.iter().copied().collect(),
    };
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut hangup = signal(SignalKind::hangup())?;
    let any_signal = async {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            _ = hangup.recv() => {}
        }
    };
    kedge_rehearsal::rehearse(input, &std::env::temp_dir(), begin, any_signal).await.map_err(ToolError::new)
}

fn screen(outcome: &Outcome) -> String {
    let read = view::counts(&[(outcome.znodes, "znodes"), (outcome.brokers, "brokers")]);
    let mut text = view::wrapped("cluster  ", &outcome.cluster_id);
    text.push_str(&view::wrapped("read     ", &format!("{read} · in {}, read-only", millis(outcome.read_ms))));
    let objects: Vec<(usize, &str)> = outcome.objects.iter().map(|(class, count)| (*count, class.as_str())).collect();
    if !objects.is_empty() {
        text.push_str(&view::wrapped("copied   ", &view::counts(&objects)));
    }
    for step in &outcome.steps {
        text.push_str(&format!("  ok     {:<28}{}\n", step.name, millis(step.elapsed_ms)));
    }
    text.push_str(&estimates(outcome));
    text.extend(notes(outcome).iter().map(|note| view::wrapped("note     ", note)));
    text.push_str(&znodes("left out ", "are not copied, and stay in ZooKeeper", &outcome.uncopied_znodes));
    text.push_str(&znodes("CHANGED  ", "differ after the rollback", &outcome.changed_znodes));
    if !outcome.changed_znodes.is_empty() {
        text.push_str(&view::wrapped("fix      ", CHANGED_ZNODES_FIX));
    }
    text.push_str(&view::own_problems(&outcome.problems));
    if !outcome.problems.is_empty() {
        text.push_str(view::EXPLAIN_HINT);
    }
    text + &format!("exit {}  (0 passed · 2 warnings only · 3 failed · 4 could not run)\n", outcome.exit_code())
}

fn estimates(outcome: &Outcome) -> String {
    let range = |(lowest_ms, highest_ms)| format!("{} to {}", millis(lowest_ms), millis(highest_ms));
    let line =
        |it: &Estimate| format!("         {:<10}{:<26}{}\n", it.command, range(it.duration_ms), range(it.pause_ms));
    let lines: String = outcome.estimates().iter().map(line).collect();
    match lines.is_empty() {
        true => lines,
        false => format!("expect   {:<10}{:<26}metadata changes paused for\n{lines}", "command", "takes"),
    }
}

fn notes(outcome: &Outcome) -> Vec<String> {
    let mut notes = Vec::new();
    if outcome.reads_during_pause {
        notes.push("With ZooKeeper 3.6 or later, the pauses would not include a read of all znodes.".to_owned());
    }
    if outcome.topics_without_id > 0 {
        let count = view::thousands(outcome.topics_without_id);
        notes.push(format!(
            "Topics that have no ID yet: {count}. The rehearsal gave each an ID, as a Kedge controller does."
        ));
    }
    if outcome.unchecked_passwords > 0 {
        notes.push(format!(
            "{} encoded passwords in broker configs were not checked. Pass --from FILE with password.encoder.secret.",
            view::thousands(outcome.unchecked_passwords)
        ));
    }
    notes
}

fn znodes(label: &str, what: &str, znodes: &[Znode]) -> String {
    if znodes.is_empty() {
        return String::new();
    }
    let mut text = view::wrapped(label, &format!("Znodes that {what} ({}):", view::thousands(znodes.len())));
    for Znode { path, reason } in znodes.iter().take(ZNODES_SHOWN) {
        text.push_str(&view::wrapped("         ", &format!("{path}: {reason}")));
    }
    if znodes.len() > ZNODES_SHOWN {
        text.push_str(&format!(
            "         and {} more (--json lists all)\n",
            view::thousands(znodes.len() - ZNODES_SHOWN)
        ));
    }
    text
}

#[cfg(test)]
pub(super) mod tests {
    use kedge_rehearsal::outcome::Step;

    use super::*;

    pub(crate) fn outcome() -> Outcome {
        let znode = |path: &str, reason: &str| vec![Znode { path: path.to_owned(), reason: reason.to_owned() }];
        let step = |name| Step { name, elapsed_ms: 2_400, pause_ms: 300 };
        Outcome {
            cluster_id: "MkU3OEVBNTcwNTJENDM2Qg".to_owned(),
            znodes: 21_406,
            read_ms: 900,
            brokers: 3,
            objects: [("partitions".to_owned(), 10_000), ("topics".to_owned(), 500)].into(),
            unchecked_passwords: 2,
            steps: ["migrate", "verify", "roll back", "finalize"].map(step).into(),
            is_complete: true,
            changed_znodes: znode("/config/topics/\u{1b}[2J", "its content differs"),
            uncopied_znodes: znode("/config/topics/gone", "its topic does not exist"),
            ..Outcome::default()
        }
    }

    #[test]
    fn the_screen_names_each_znode_and_the_expected_times() {
        insta::assert_snapshot!("rehearse", screen(&outcome()));
    }
}
