//! Previews of commands: their steps, and their problems.

use kedge_metadata_state::MonotonicTime;

use crate::{
    codes,
    decide::{Action, Answer, Command, Driver, Event},
    readiness::Problem,
};

/// What a command would do, one line each, in order.
pub(super) fn steps(command: &Command) -> Vec<String> {
    let lines: &[&str] = match command {
        Command::Start { .. } => &[
            "wait for every broker to register with the quorum, while the ZooKeeper controller remains active",
            "read and check the metadata in ZooKeeper",
            "claim the controller role in ZooKeeper and pause metadata changes; partition leaders keep serving clients",
            "read ZooKeeper again and copy its metadata to the metadata log in one transaction",
            "resume metadata changes under the quorum, which also writes them to ZooKeeper (state dual)",
            "switch each Kedge broker to the metadata log, and send metadata to Apache Kafka brokers, without a restart",
        ],
        Command::Rollback(_) => &[
            "stop the KRaft controllers from claiming the controller role in ZooKeeper again",
            "pause metadata changes until a broker is the controller; partition leaders keep serving clients",
            "write all committed changes to ZooKeeper and verify that both copies are equal",
            "make a broker the ZooKeeper controller and delete /migration",
            "switch each broker back to the ZooKeeper controller without a restart",
            "return the quorum to the state prepared, ready for another start",
        ],
        Command::Finalize => &[
            "pause metadata changes for a last comparison; partition leaders keep serving clients",
            "write all committed changes to ZooKeeper and verify that both copies are equal",
            "stop writing to ZooKeeper. Afterwards, a rollback is possible only after kedge migrate undo",
        ],
        // They depend on what is found in ZooKeeper: see `crate::undo::UndoFindings::steps`.
        Command::Undo { .. } => &[],
        Command::CancelUndo => &["stop writing to ZooKeeper, and return to the state final"],
        Command::Hold { .. } => &["stop the migration before its next step"],
        Command::Resume => &["let the migration continue"],
        Command::Acknowledge => &["clear the warning about the external writes to ZooKeeper found so far"],
        Command::Monitor(_) => &["change the settings of the canary and the guard rails"],
    };
    lines.iter().map(|line| (*line).to_owned()).collect()
}

/// The problems with which the driver would refuse a command, found by trying it on a copy of the driver. For a command
/// that has taken effect already, the preview says that it would do nothing.
pub(super) fn refusal(driver: &Driver, command: Command, now: MonotonicTime) -> Vec<Problem> {
    let mut driver = driver.for_preview();
    let event = Event::Command { command_number: u64::MAX, command };
    let refused = driver.handle(event, now).into_iter().find_map(|action| match action {
        Action::Answer { command_number: u64::MAX, answer: Answer::Refused(problems) } => Some(problems),
        Action::Answer { command_number: u64::MAX, answer: Answer::Done(text) } => {
            Some(vec![Problem::new(codes::WRONG_STATE, [text.to_owned()])])
        }
        _ => None,
    });
    refused.unwrap_or_default()
}
