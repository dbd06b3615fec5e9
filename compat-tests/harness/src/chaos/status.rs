//! Checks what `kedge migrate status` and `kedge handover status` show: the state, and a next step that leads on.

use std::{process::Command, time::Duration};

use kedge_real_parts::KedgeProcess;
use serde_json::Value;

use super::{commands::Commands, log, schedule::State};

/// A suggested command only reads, so on a healthy cluster it has nothing to wait for.
const SUGGESTION_DEADLINE: Duration = Duration::from_secs(20);

/// Whether the cluster has settled in this state. The error says what is missing.
pub(super) fn is_in(commands: &Commands, state: State) -> Result<(), String> {
    let next_step = match state {
        State::ZooKeeper | State::KRaft | State::Stopped => return Ok(()),
        State::ApacheAlone => return commands.quorum().map(drop),
        State::Prepared | State::Dual | State::Final | State::Converted => {
            return migration_is_in(&commands.json("migrate status")?, state);
        }
        State::Released => "stop Kedge on the released voter",
        State::ApacheFollows => "run kedge handover start, or switch the Apache Kafka voters back",
        State::ApacheLeads => "or run kedge handover take",
    };
    let status = commands.json("handover status")?;
    let is_suggested = status["next_step"].as_str().is_some_and(|it| it.contains(next_step));
    if is_suggested && !status["led_by"].is_null() {
        Ok(())
    } else {
        Err(format!("the handover is not {state:?}: {status}"))
    }
}

fn migration_is_in(status: &Value, state: State) -> Result<(), String> {
    let is_empty = |key: &str| status[key].as_array().is_none_or(Vec::is_empty);
    if let Some(key) = ["silent_controllers", "rollback_pending"].into_iter().find(|key| !is_empty(key)) {
        return Err(format!("the migration's status has {key} {}", status[key]));
    }
    let Some(word) = state.of_migration() else { return Ok(()) };
    if status["state"] != word || state == State::Dual && status["mirror_lag"].is_null() {
        return Err(format!(
            "the state {} is not a settled {word}: it waits for {}",
            status["state"], status["waiting"]
        ));
    }
    let follows_quorum = |broker: &Value| broker["follows_log"] == true || broker["follows_pushes"] == true;
    // A controller without the migration settings, which `final` permits, lists no brokers.
    let brokers = status["brokers"].as_object().filter(|it| !it.is_empty() || state == State::Final);
    let brokers = brokers.ok_or("the status lists no broker")?;
    match brokers.iter().find(|(_, broker)| follows_quorum(broker) == (state == State::Prepared)) {
        Some((id, broker)) => Err(format!("in the state {word}, broker {id} is {broker}")),
        None => Ok(()),
    }
}

/// Runs the command that `kedge migrate status` suggests, as an operator would paste it. It must succeed, and after a `verify`, the
/// suggestion must be another one that succeeds.
pub(super) fn follow_suggestion(commands: &Commands) -> Result<(), String> {
    let is_verify = |suggestion: &str| suggestion.starts_with("kedge migrate verify");
    if is_verify(&run_suggestion(commands)?) && is_verify(&run_suggestion(commands)?) {
        return Err("`status` suggests `verify` again after a successful one".to_owned());
    }
    Ok(())
}

fn run_suggestion(commands: &Commands) -> Result<String, String> {
    let screen = commands.ask(&format!("migrate status {}", commands.to_quorum()))?;
    let lines = screen.lines().skip_while(|line| !line.starts_with("next ")).map(str::trim);
    let suggestion = lines.skip_while(|line| !line.starts_with("kedge ")).collect::<Vec<_>>().join("\n");
    if !suggestion.starts_with("kedge migrate ") || suggestion.contains("--watch") {
        return Err(format!("`status` suggests no step for a healthy cluster:\n{screen}"));
    }
    let mut shell = Command::new("sh");
    shell.args(["-c", &suggestion.replacen("kedge", "exec \"$KEDGE\"", 1)]).current_dir(commands.site.directory());
    shell
        .env("KEDGE", KedgeProcess::binary().unwrap())
        .env("ZOOKEEPER", &commands.connect)
        .env("BROKERS", &commands.bootstrap);
    let output = commands.site.run("suggestion", commands.host.command(shell), SUGGESTION_DEADLINE);
    let result =
        output.and_then(|output| output.success()).map_err(|error| format!("the suggested `{suggestion}`: {error}"));
    log(&commands.site, &format!("  {}", result.as_ref().err().unwrap_or(&suggestion)));
    result.map(|_| suggestion)
}
