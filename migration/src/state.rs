//! Where the driver of one controller process stands. Pure.
//!
//! Three things are kept apart: what the quorum agreed on (`MigrationFacts` of the sidecar, beside Kafka's
//! ZkMigrationState), what this process is doing about it ([`DriverState`], memory only, derived again from the facts
//! at every election), and the word an operator reads ([`MigrationState`]).
//!
//! ```text
//!                        start            ready             clean            Fwd2          Fwd2
//! Standby ──> Prepared ────────> Joining ───────> Staging ───────> Starting ────> Seizing ────> Relisting
//!    ^ │         ^                ^  │ ^             │                 │             │              │
//!    │ │         │                │  │ └── blocked ──┘                 │  (PRE)      │     refused  │  Fwd3
//!    │ │         │      rollback  │  v                                 └─> GoingBack <──────────────┤
//!    │ │         └────────────────── Ending <── Transferring <─────────────────┘                    v
//!    │ │                                 Back7       ^ Back5                                   Committing
//!    │ └─ elected: resume from the facts             │                                              │
//!    │                                           Returning  Back4                              Fwd4 v  Fwd5, Fwd6
//!  deposed, from anywhere                            ^                        Back1                Dual <─────────┐
//!                                                    │  ReadingAhead <─ GoingBack <────────────────┘ │            │
//!  outcome unknown:                    Proving <── Padding <── Evening <──> Flushing  Back2, Back3   │ finalize   │
//!  any commit ──> Settling ──> resume     │ too long, or different: Abandoning ──> Dual              v            │
//!                                         └──────────────^        ClosingAhead ─> ClosingFlush <─> ClosingProof ───┘
//!                                                                     Final <── Finalizing <───────┘ equal
//!
//!         undo                             ZooKeeper is up to date
//! Final ────────> StartingUndo ──> Undoing ───────────────────────> Reopening ──> Dual
//!   ^                                 │ undo --cancel
//!   └───────────── CancelingUndo <────┘
//!
//!        undo, if dual-write is stalled
//! Dual ─────────────────────────────────> ReplacingZooKeeper ──> Dual
//! ```

use std::{fmt, str::FromStr};

use kedge_metadata_state::{Image, image::ZkMigrationState, sidecar::MigrationPhase, undo};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

use crate::codes::{self, Code};

/// What the driver of this process is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum DriverState {
    /// This node is not the active controller, or the cluster has no migration. The driver does nothing.
    Standby,
    /// The quorum exists (PRE_MIGRATION); waits for the command to start. Fwd0.
    Prepared,
    /// `start` was accepted. Waits until the brokers and controllers are ready, and there is no hold. Fwd1.
    Joining,
    /// Reads ZooKeeper while its controller is still active.
    Staging,
    /// Commits the facts that say the claim may be made.
    Starting,
    /// Claims `/controller`. Fwd2.
    Seizing,
    /// Reads under the claim. Fwd2.
    Relisting,
    /// Commits the copy, Begin to End. Fwd3.
    Committing,
    /// A commit's outcome is not known: loads what the quorum holds, then resumes from it.
    Settling,
    /// The quorum is authoritative, and writes its changes to ZooKeeper too. Fwd4 to Fwd6.
    Dual,
    /// Commits `rolling-back` with the successor. Back1.
    GoingBack,
    /// Before the pause: the second reader reads everything, and dataVersions are raised. Back1.
    ReadingAhead,
    /// Paused. Waits until ZooKeeper has every change. Back2, Back3.
    Flushing,
    /// Bumps the leader epoch of partitions whose partition epoch and dataVersion differ. Back3.
    Evening,
    /// Raises dataVersions to the partition epochs. Back3.
    Padding,
    /// The second reader compares everything. Back3.
    Proving,
    /// Commits PRE_MIGRATION, which makes ZooKeeper authoritative. Back4.
    Returning,
    /// A broker's own session takes `/controller`. Back5, Back6.
    Transferring,
    /// Commits `prepared`: the attempt is over. Back7.
    Ending,
    /// The rollback could not be completed. Commits `dual` again.
    Abandoning,
    /// The second reader reads everything, before the pause of the finalization.
    ClosingAhead,
    /// Paused for the finalization. Waits until ZooKeeper has every change.
    ClosingFlush,
    /// The second reader compares everything a last time.
    ClosingProof,
    /// Commits POST_MIGRATION.
    Finalizing,
    /// Dual-write has ended.
    Final,
    /// Commits the start of an undo.
    StartingUndo,
    /// Claims the ZooKeeper that the undo names, and writes the metadata to it. The metadata log still says
    /// POST_MIGRATION.
    Undoing,
    /// Commits MIGRATION.
    Reopening,
    /// Commits the end of an undo that the operator has canceled.
    CancelingUndo,
    /// Commits the address of a ZooKeeper that takes the place of one that was lost during dual-write.
    ReplacingZooKeeper,
}

use DriverState::*;

/// The allowed transitions. A deposition leads to [`Standby`] from any state, and is not listed. The rows of
/// [`Standby`] and [`Settling`] have the states that [`resumed`] returns.
pub const TRANSITIONS: &[(DriverState, &[DriverState])] = &[
    (Prepared, &[Joining, Settling]),
    (Joining, &[Staging, Ending, Settling]),
    (Staging, &[Joining, Starting, Ending]),
    (Starting, &[Seizing, Settling]),
    (Seizing, &[Relisting, GoingBack]),
    (Relisting, &[Seizing, Committing, GoingBack]),
    (Committing, &[Dual, Settling]),
    (Dual, &[GoingBack, ClosingAhead, ReplacingZooKeeper]),
    (ReplacingZooKeeper, &[Dual, Settling]),
    (GoingBack, &[ReadingAhead, Transferring, Settling]),
    (ReadingAhead, &[Flushing, Abandoning]),
    (Flushing, &[Evening, Padding, Abandoning]),
    (Evening, &[Flushing, Settling, Abandoning]),
    (Padding, &[Flushing, Proving, Abandoning]),
    (Proving, &[Flushing, Returning, Abandoning]),
    (Returning, &[Transferring, Settling]),
    (Transferring, &[Ending, Settling]),
    (Ending, &[Prepared, Settling]),
    (Abandoning, &[Dual, Settling]),
    (ClosingAhead, &[ClosingFlush, Dual]),
    (ClosingFlush, &[ClosingProof, Dual]),
    (ClosingProof, &[Finalizing, ClosingFlush, Dual]),
    (Finalizing, &[Final, Dual, Settling]),
    (Final, &[StartingUndo]),
    (StartingUndo, &[Undoing, Settling]),
    (Undoing, &[Reopening, CancelingUndo]),
    (Reopening, &[Dual, Settling]),
    (CancelingUndo, &[Final, Settling]),
    (Standby, &[Prepared, Joining, Seizing, Dual, ReadingAhead, Transferring, Final, Undoing]),
    (Settling, &[Prepared, Joining, Seizing, Dual, ReadingAhead, Transferring, Final, Undoing]),
];

impl DriverState {
    /// Checks a transition, and returns the next state. An illegal one panics, because continuing could lead to two
    /// active controllers.
    #[must_use]
    pub fn transition_to(self, next: DriverState) -> DriverState {
        let allowed = TRANSITIONS.iter().find(|(from, _)| *from == self).expect("every state is in the table").1;
        assert!(next == Standby || allowed.contains(&next), "the driver may not go from {self:?} to {next:?}");
        next
    }

    /// Whether metadata changes must be paused in this state.
    pub fn is_frozen(self) -> bool {
        matches!(
            self,
            Seizing
                | Relisting
                | Committing
                | Flushing
                | Evening
                | Padding
                | Proving
                | Returning
                | Transferring
                | Abandoning
                | ClosingFlush
                | ClosingProof
                | Finalizing
        )
    }

    /// The migration stays here until the next command.
    pub fn is_steady(self) -> bool {
        matches!(self, Prepared | Dual | Final)
    }

    /// Whether a rollback is in progress that can still be abandoned.
    pub fn is_before_transfer(self) -> bool {
        matches!(self, ReadingAhead | Flushing | Evening | Padding | Proving)
    }

    /// What is being done, for the timeline.
    pub fn doing(self) -> &'static str {
        match self {
            Standby => "not running a migration",
            Prepared => "the quorum is ready for a migration",
            Joining => "waiting for brokers and controllers",
            Staging => "reading and checking the metadata in ZooKeeper",
            Starting => "recording the start of the copy in the metadata log",
            Seizing => "claiming the controller role in ZooKeeper",
            Relisting => "reading the latest metadata from ZooKeeper",
            Committing => "copying the metadata to the metadata log",
            Settling => "reloading the metadata log",
            Dual => "the quorum is in control and writes every change to ZooKeeper",
            GoingBack => "recording the start of the rollback in the metadata log",
            ReadingAhead => "reading ZooKeeper to prepare the rollback",
            Flushing => "writing the remaining changes to ZooKeeper",
            Evening => "raising leader epochs for the rollback",
            Padding => "raising znode data versions to the partition epochs",
            Proving => "comparing ZooKeeper with the quorum",
            Returning => "returning control to ZooKeeper",
            Transferring => "making a broker the ZooKeeper controller",
            Ending => "ending the migration attempt",
            Abandoning => "abandoning the rollback",
            ClosingAhead => "reading ZooKeeper to prepare the finalization",
            ClosingFlush => "writing the last changes to ZooKeeper",
            ClosingProof => "comparing ZooKeeper with the quorum before finalizing",
            Finalizing => "finalizing the migration",
            Final => "the migration is finalized",
            StartingUndo => "recording the start of the undo in the metadata log",
            Undoing => "writing the metadata to ZooKeeper for the undo",
            Reopening => "returning to dual-write",
            CancelingUndo => "canceling the undo",
            ReplacingZooKeeper => "recording the address of the new ZooKeeper in the metadata log",
        }
    }

    /// The state that an operator sees.
    pub fn word(self) -> MigrationState {
        match self {
            Standby => MigrationState::Zk,
            Prepared => MigrationState::Prepared,
            Joining | Staging | Starting => MigrationState::Joining,
            Seizing | Relisting | Committing | Settling => MigrationState::Copying,
            Dual | ClosingAhead | ClosingFlush | ClosingProof | Finalizing | Abandoning | ReplacingZooKeeper => {
                MigrationState::Dual
            }
            GoingBack | ReadingAhead | Flushing | Evening | Padding | Proving | Returning | Transferring | Ending => {
                MigrationState::RollingBack
            }
            Final | StartingUndo => MigrationState::Final,
            Undoing | Reopening | CancelingUndo => MigrationState::Undoing,
        }
    }
}

/// The state in which a new leader continues. None if the committed phase and ZkMigrationState contradict each other.
pub fn resumed(image: &Image) -> Option<DriverState> {
    let phase = image.sidecar.migration.as_ref().map(|facts| facts.phase);
    let state = resumed_in(phase, image.features.zk_migration_state)?;
    Some(if state == Final && undo::is_in_progress(image) { Undoing } else { state })
}

fn resumed_in(phase: Option<MigrationPhase>, zk_migration_state: ZkMigrationState) -> Option<DriverState> {
    use MigrationPhase as P;
    use ZkMigrationState as Z;
    match (phase, zk_migration_state) {
        // Created in KRaft mode, or the metadata log is still empty. There is no migration.
        (None, Z::None | Z::Zk) => Some(Standby),
        (None | Some(P::Prepared), Z::PreMigration) => Some(Prepared),
        (Some(P::Joining), Z::PreMigration) => Some(Joining),
        (Some(P::Copying), Z::PreMigration) => Some(Seizing),
        (Some(P::Dual), Z::Migration) => Some(Dual),
        (Some(P::RollingBack), Z::Migration) => Some(ReadingAhead),
        (Some(P::RollingBack), Z::PreMigration) => Some(Transferring),
        (Some(P::Final), Z::PostMigration) => Some(Final),
        _ => None,
    }
}

/// What the status says about a cluster for which [`is_created_in_kraft`] holds.
pub const CREATED_IN_KRAFT: &str = "this cluster was created in KRaft mode and has no migration";

/// Whether the metadata log was started without the migration settings. An empty log does not say yet.
pub(crate) fn is_created_in_kraft(image: &Image) -> bool {
    image.features.metadata_version.is_some()
        && image.features.zk_migration_state == ZkMigrationState::None
        && image.sidecar.migration.is_none()
}

/// The state that the commands, the API, the metrics, the log and the report show (`docs/GLOSSARY.md`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum MigrationState {
    /// ZooKeeper is authoritative, and no quorum is prepared for a migration.
    #[default]
    Zk,
    /// Quorum up, nothing claimed.
    Prepared,
    /// Brokers register with the quorum.
    Joining,
    /// The cluster is claimed and being copied.
    Copying,
    /// The quorum is authoritative, and ZooKeeper holds a copy.
    Dual,
    /// Dual-write has ended.
    Final,
    /// The migration is on hold, for this reason.
    Holding(String),
    /// A `KM` code blocks the migration.
    Blocked(String),
    /// A rollback is in progress, which ends in `prepared`.
    RollingBack,
    /// An undo is in progress, which leads from `final` to `dual`.
    Undoing,
}

impl fmt::Display for MigrationState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())?;
        match self {
            MigrationState::Holding(why) | MigrationState::Blocked(why) => write!(f, "({why})"),
            _ => Ok(()),
        }
    }
}

/// A text that names no [`MigrationState`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a migration state")]
pub struct UnknownState(String);

/// Reads what [`MigrationState`]'s Display wrote.
impl FromStr for MigrationState {
    type Err = UnknownState;

    fn from_str(text: &str) -> Result<MigrationState, UnknownState> {
        let bare = [
            MigrationState::Zk,
            MigrationState::Prepared,
            MigrationState::Joining,
            MigrationState::Copying,
            MigrationState::Dual,
            MigrationState::Final,
            MigrationState::RollingBack,
            MigrationState::Undoing,
        ];
        let why = |name: &str| Some(text.strip_prefix(name)?.strip_prefix('(')?.strip_suffix(')')?.to_owned());
        bare.into_iter()
            .find(|word| word.name() == text)
            .or_else(|| why("holding").map(MigrationState::Holding))
            .or_else(|| why("blocked").map(MigrationState::Blocked))
            .ok_or_else(|| UnknownState(text.to_owned()))
    }
}

impl Serialize for MigrationState {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for MigrationState {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<MigrationState, D::Error> {
        String::deserialize(input)?.parse().map_err(D::Error::custom)
    }
}

impl MigrationState {
    /// The name of the state, without its reason.
    pub fn name(&self) -> &'static str {
        match self {
            MigrationState::Zk => "zk",
            MigrationState::Prepared => "prepared",
            MigrationState::Joining => "joining",
            MigrationState::Copying => "copying",
            MigrationState::Dual => "dual",
            MigrationState::Final => "final",
            MigrationState::Holding(_) => "holding",
            MigrationState::Blocked(_) => "blocked",
            MigrationState::RollingBack => "rolling-back",
            MigrationState::Undoing => "undoing",
        }
    }

    /// Whether this problem blocks the migration. The state has the code as text, because a newer node may send an unknown one.
    pub fn is_blocked_by(&self, code: Code) -> bool {
        matches!(self, MigrationState::Blocked(text) if codes::find(text).is_some_and(|row| row.code == code))
    }

    /// Exit code of `kedge migrate status --exit-code`: 0 in progress, 10 holding, 11 blocked, 12 rolling back, 13
    /// undoing, 20 done.
    pub fn exit_code(&self) -> i32 {
        match self {
            MigrationState::Holding(_) => 10,
            MigrationState::Blocked(_) => 11,
            MigrationState::RollingBack => 12,
            MigrationState::Undoing => 13,
            MigrationState::Final => 20,
            MigrationState::Zk
            | MigrationState::Prepared
            | MigrationState::Joining
            | MigrationState::Copying
            | MigrationState::Dual => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_state_can_be_reached_and_is_in_the_table_once() {
        for (state, _) in TRANSITIONS {
            assert_eq!(TRANSITIONS.iter().filter(|(from, _)| from == state).count(), 1, "{state:?}");
            let is_reached = *state == Standby || TRANSITIONS.iter().any(|(_, to)| to.contains(state));
            assert!(is_reached, "{state:?}");
        }
    }

    #[test]
    fn resumption_goes_only_where_the_table_allows() {
        use MigrationPhase as P;
        let phases = [P::Prepared, P::Joining, P::Copying, P::Dual, P::RollingBack, P::Final];
        let phases: Vec<_> = phases.into_iter().map(Some).chain([None]).collect();
        let states = (0..=4).filter_map(ZkMigrationState::from_value);
        let mut shown = String::new();
        for zk_state in states {
            for phase in &phases {
                if let Some(state) = resumed_in(*phase, zk_state) {
                    assert_eq!(Standby.transition_to(state), state);
                    shown.push_str(&format!("{zk_state:?} {phase:?} -> {state:?}\n"));
                }
            }
        }
        insta::assert_snapshot!(shown, @"
        None None -> Standby
        Migration Some(Dual) -> Dual
        Migration Some(RollingBack) -> ReadingAhead
        PreMigration Some(Prepared) -> Prepared
        PreMigration Some(Joining) -> Joining
        PreMigration Some(Copying) -> Seizing
        PreMigration Some(RollingBack) -> Transferring
        PreMigration None -> Prepared
        PostMigration Some(Final) -> Final
        Zk None -> Standby
        ");
    }

    #[test]
    #[should_panic(expected = "may not go from Final to Seizing")]
    fn an_illegal_transition_panics() {
        let _ = Final.transition_to(Seizing);
    }

    #[test]
    fn a_word_is_read_as_it_is_written() {
        for text in
            ["zk", "prepared", "joining", "copying", "dual", "final", "rolling-back", "undoing", "blocked(KM205)"]
        {
            assert_eq!(text.parse::<MigrationState>().map(|word| word.to_string()), Ok(text.to_owned()));
        }
        assert_eq!("holding(until (at least) 9)".parse(), Ok(MigrationState::Holding("until (at least) 9".to_owned())));
        assert!("holding".parse::<MigrationState>().is_err() && "moving".parse::<MigrationState>().is_err());
    }

    #[test]
    fn from_any_state_deposition_leads_to_standby() {
        assert!(TRANSITIONS.iter().all(|(state, _)| state.transition_to(Standby) == Standby));
    }
}
