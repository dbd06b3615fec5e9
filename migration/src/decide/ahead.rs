//! Prepares a rollback or a finalization before metadata changes are paused, and gives either up if ZooKeeper fails.
//! Pure.
//!
//! The second reader and the successor read all znodes, and most of the padding is done, while the controller still
//! works. The pause then depends on how much has changed since, and not on the size of the cluster. Safety does not
//! rest on any of this: under the pause, [`super::back`] and [`super::finalize`] write and compare whatever is still
//! needed. If the preparation fails or is interrupted by a failover, the pause is only longer.
//!
//! The pause has no time limit, because any fixed one would make a large cluster impossible to roll back. It is given
//! up when ZooKeeper stops answering or too many steps have to be repeated. That must happen only before Back4
//! (`DriverState::is_before_transfer`). Afterwards a broker may already be the controller, and a quorum that resumed
//! would be a second one.

use kedge_metadata_state::MonotonicTime;

use super::{Driver, Fleet, Listing, Work};
use crate::{
    codes,
    fleet::NoAnswer,
    readiness::Problem,
    reconcile,
    state::DriverState::{self, *},
};

/// How long ZooKeeper may stay silent before the command is given up. During a pause, no leader is elected for that
/// long.
const SILENCE_MS_MAX: i64 = 5_000;
/// How many steps may have to be repeated for one command.
const SETBACKS_MAX: u32 = 50;
/// How often dual-write may catch up before the pause. A busy cluster always has more, which is written during the
/// pause.
const CATCH_UPS_MAX: u8 = 3;

/// How far the preparation has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ahead {
    Nothing,
    /// The second reader and the successor have read all znodes, and from here on read only those that change.
    Read,
    /// Padding has rewritten many znodes since, so they read again before the pause.
    Outdated,
    /// The padding is done, or not needed. Dual-write may catch up this many more times before the pause.
    Padded {
        catch_ups: u8,
    },
}

impl Driver {
    /// Resets the preparation for a new command.
    pub(super) fn begin_ahead(&mut self) {
        self.ahead = Ahead::Nothing;
        self.setbacks = 0;
        self.given_up = None;
    }

    /// Reads and pads while dual-write continues, and then begins the pause.
    pub(super) fn pump_reading_ahead(&mut self) {
        let Some(claim) = self.claim.clone().filter(|_| !self.mirror.needs_listing()) else {
            return self.pump_mirror();
        };
        if self.zk_work.is_some() {
            return;
        }
        match self.ahead {
            Ahead::Nothing | Ahead::Outdated => self.send_zk(Work::ReadAhead { successor: self.facts().successor }),
            Ahead::Read => self.send_zk(Work::Relist { claim }),
            Ahead::Padded { catch_ups } => self.catch_up(catch_ups, Flushing),
        }
    }

    /// The same for a finalization. No ZooKeeper controller follows it, so nothing is padded.
    pub(super) fn pump_closing_ahead(&mut self) {
        if self.zk_work.is_some() {
            return;
        }
        match self.ahead {
            Ahead::Nothing | Ahead::Outdated => self.send_zk(Work::ReadAhead { successor: None }),
            Ahead::Read => self.catch_up(CATCH_UPS_MAX, ClosingFlush),
            Ahead::Padded { catch_ups } => self.catch_up(catch_ups, ClosingFlush),
        }
    }

    /// Lets dual-write catch up, at most `catch_ups` times, and then begins the pause.
    fn catch_up(&mut self, catch_ups: u8, frozen: DriverState) {
        self.pump_mirror();
        self.ahead = Ahead::Padded { catch_ups: catch_ups.saturating_sub(1) };
        if catch_ups == 0 || self.is_flushed() {
            self.go(frozen);
            self.pump();
        }
    }

    pub(super) fn read_ahead(&mut self, read: Result<(), NoAnswer>) {
        match read {
            Ok(()) if self.ahead == Ahead::Outdated => self.ahead = Ahead::Padded { catch_ups: CATCH_UPS_MAX },
            Ok(()) => self.ahead = Ahead::Read,
            Err(NoAnswer(reason)) => self.retry_later(reason),
        }
    }

    /// A partition that is padded here needs neither a new leader epoch nor a write during the pause, unless it changes
    /// again.
    pub(super) fn listed_ahead(&mut self, listing: &Listing) {
        self.mirror.listed(listing.tree.clone());
        if self.ahead != Ahead::Read {
            return;
        }
        self.ahead = Ahead::Padded { catch_ups: CATCH_UPS_MAX };
        let pads = reconcile::pads(self.latest(), &listing.tree);
        if let Some(claim) = self.claim.clone().filter(|_| !pads.is_empty()) {
            self.report(format!("raising the data version of {} partition state znodes before the pause", pads.len()));
            self.ahead = Ahead::Outdated;
            self.send_zk(Work::Pad { claim, pads });
        }
    }

    // ---- giving up -----------------------------------------------------------------------

    pub(super) fn look_at(&mut self, fleet: Fleet) {
        match (&fleet.zookeeper_silence, self.silent_since) {
            (Some(_), None) => self.silent_since = Some(self.now),
            (None, _) => self.silent_since = None,
            _ => {}
        }
        self.fleet = fleet;
    }

    /// After a failed request, ZooKeeper counts as silent since that request was issued. A successful one overrides the
    /// fleet's older view.
    pub(super) fn heard_of_zookeeper(&mut self, is_fault: bool) {
        match is_fault {
            true => {
                self.setbacks += 1;
                self.silent_since = self.silent_since.or(Some(self.zk_work_since));
            }
            false => (self.silent_since, self.fleet.zookeeper_silence) = (None, None),
        }
    }

    /// When the rollback or the finalization is given up, if ZooKeeper stays silent.
    pub(super) fn given_up_at(&self) -> Option<MonotonicTime> {
        let is_closing = matches!(self.state, ClosingAhead | ClosingFlush | ClosingProof);
        let silent_since = self.silent_since.filter(|_| is_closing || self.state.is_before_transfer())?;
        Some(silent_since + SILENCE_MS_MAX)
    }

    pub(super) fn give_up_if_nothing_comes_of_it(&mut self) {
        let reason = self.fleet.zookeeper_silence.clone().or_else(|| self.why_stuck());
        let code = match self.given_up_at() {
            Some(given_up_at) if given_up_at <= self.now => match self.is_frozen {
                true => codes::FREEZE_TOO_LONG,
                false => codes::ZOOKEEPER_SILENT,
            },
            _ if self.setbacks > SETBACKS_MAX => codes::MIRROR_REFUSED,
            _ => return,
        };
        let problem = Problem { code, count: 1, places: reason.into_iter().collect() };
        match self.state {
            ClosingAhead | ClosingFlush | ClosingProof => self.finalize_failed(problem),
            state if state.is_before_transfer() => self.abandon(problem),
            _ => {}
        }
    }

    /// Why the last rollback was abandoned, for the status in `dual`. A new leader knows only the code.
    pub(super) fn why_given_up(&self) -> Option<Problem> {
        let code = || self.facts().blocked.and_then(|code| codes::find(&code).map(|row| row.code));
        let known = || Some(Problem { code: code()?, count: 1, places: Vec::new() });
        (self.state == DriverState::Dual).then(|| self.given_up.clone().or_else(known)).flatten()
    }
}
