//! The operator's commands, and which of them the operator runs next.

use std::fmt;

/// A `kedge` command that changes the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "`words` has the command line of each")]
pub enum Command {
    Prepare,
    Dismiss,
    Start,
    Rollback,
    Finalize,
    Undo,
    Export,
    Adopt,
    Cancel,
    Release,
    HandOver,
    Take,
    UpgradeQuorum,
    AddController,
    RemoveController,
}

/// The log line of a voter that has won an election.
pub const ELECTED: &str = "is the leader of the metadata quorum";

impl Command {
    /// Its subcommands.
    pub fn words(self) -> &'static str {
        match self {
            Command::Prepare => "migrate prepare",
            Command::Dismiss => "migrate dismiss",
            Command::Start => "migrate start",
            Command::Rollback => "migrate rollback",
            Command::Finalize => "migrate finalize",
            Command::Undo => "migrate undo",
            Command::Export => "migrate offline export",
            Command::Adopt => "migrate offline adopt",
            Command::Cancel => "migrate offline cancel",
            Command::Release => "handover release",
            Command::HandOver => "handover start",
            Command::Take => "handover take",
            Command::UpgradeQuorum => "features upgrade",
            Command::AddController => "metadata-quorum add-controller",
            Command::RemoveController => "metadata-quorum remove-controller",
        }
    }

    /// The command that a second operator runs at the same time: its opposite if it has one, or else the same.
    pub fn rival(self) -> Command {
        match self {
            Command::Start | Command::Finalize => Command::Rollback,
            Command::Rollback => Command::Finalize,
            Command::HandOver => Command::Take,
            Command::Take => Command::HandOver,
            other => other,
        }
    }

    /// What Kedge nodes log when the command changes their state.
    pub fn state_changes(self) -> &'static [&'static str] {
        match self {
            Command::Prepare => &[ELECTED],
            Command::Start => &["-> joining", "-> copying", "-> dual"],
            Command::Rollback => &["-> rolling-back", "-> prepared"],
            Command::Finalize => &["-> final"],
            Command::Undo => &["-> undoing", "-> dual"],
            Command::Release => &["changing the mode of this voter"],
            Command::HandOver => &["sealed the metadata log"],
            Command::Take => &["changing the mode of this voter", ELECTED],
            Command::UpgradeQuorum => &["upgraded kraft.version to 1"],
            Command::AddController => &["added a voter to the quorum"],
            Command::RemoveController => &["removed a voter from the quorum"],
            Command::Dismiss | Command::Export | Command::Adopt | Command::Cancel => &[],
        }
    }
}

/// The command that brings a migration closer to the state `goal`, or `None` if there is nothing to do but wait. A command can be
/// refused or lost during a fault, and its rival can take the cluster the other way.
pub fn towards(goal: &str, state: &str) -> Option<Command> {
    match (state, goal) {
        _ if state == goal => None,
        // A topic deletion that begins just before the copy returns the controller role to a broker.
        ("prepared" | "blocked(KM507)", "dual" | "final") => Some(Command::Start),
        ("dual", "prepared") => Some(Command::Rollback),
        ("dual", "final") => Some(Command::Finalize),
        ("final", _) => Some(Command::Undo),
        _ => None,
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.words())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rollback_that_lost_against_a_finalization_needs_an_undo_first() {
        let commands = ["final", "undoing", "dual", "rolling-back", "prepared"].map(|state| towards("prepared", state));
        assert_eq!(commands, [Some(Command::Undo), None, Some(Command::Rollback), None, None]);
    }
}
