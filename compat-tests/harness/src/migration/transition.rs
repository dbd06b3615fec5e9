//! The three commands that change a migration's state, and how each of them ends.

/// A migration command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transition {
    /// `kedge migrate start`: from `prepared` to `dual`.
    Migrate,
    /// `kedge migrate rollback`: from `dual` to `prepared`.
    Rollback,
    /// `kedge migrate finalize`: from `dual` to `final`.
    Finalize,
}

impl Transition {
    /// The subcommand of `kedge migrate`.
    pub fn verb(self) -> &'static str {
        match self {
            Transition::Migrate => "start",
            Transition::Rollback => "rollback",
            Transition::Finalize => "finalize",
        }
    }

    /// The state in which the command is sent. If the command is lost, the cluster stays in this state.
    pub fn origin(self) -> &'static str {
        if self == Transition::Migrate { "prepared" } else { "dual" }
    }

    /// The state that it leads to.
    pub fn target(self) -> &'static str {
        match self {
            Transition::Migrate => "dual",
            Transition::Rollback => "prepared",
            Transition::Finalize => "final",
        }
    }

    /// Where each broker then says that its metadata comes from.
    pub fn authority(self) -> &'static str {
        if self == Transition::Rollback { "zookeeper" } else { "kraft" }
    }
}
