//! What of the way back, and of the end, is done while the quorum still decides, so that a freeze lasts as long as what has
//! changed since takes; and when either is given up. Pure.
//!
//! No clock says how long a freeze may last: the work grows with the cluster. It goes on for as long as ZooKeeper answers and
//! nothing has to be begun anew again and again.

use kedge_metadata_state::MonotonicTime;

use super::{Driver, Fleet, Listing, Work};
use crate::{
    codes,
    fleet::NoAnswer,
    readiness::Problem,
    reconcile,
    state::DriverState::{self, *},
};

/// Longest silence of ZooKeeper, ms: in a freeze nobody can decide meanwhile.
const SILENCE_MS_MAX: i64 = 5_000;
/// What may have to be begun anew after one command.
const SETBACKS_MAX: u32 = 50;
/// Writes of the mirror before the freeze, at most: on a cluster that never rests the last changes are written under it.
const CATCH_UPS_MAX: u8 = 3;

/// How far it has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ahead {
    Nothing,
    /// The second reader and the successor have the whole tree, and will ask only for what changes.
    Read,
    /// Many znodes were written since, to raise their dataVersions.
    Outdated,
    /// dataVersions are as high as partition epochs were, if anybody needs that; the mirror may write so often before the freeze.
    Padded {
        catch_ups: u8,
    },
}

impl Driver {
    /// A command begins.
    pub(super) fn begin_ahead(&mut self) {
        self.ahead = Ahead::Nothing;
        self.setbacks = 0;
        self.given_up = None;
    }

    /// The mirror goes on, and what can be read and raised is. Then the freeze begins.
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

    /// Nobody takes the tree over after the end, so nothing is raised in it.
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

    /// The mirror writes what it is behind by, so often; then the freeze begins.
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

    /// What is raised now needs neither a new leader epoch nor a write under the freeze.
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

    /// A work that failed has waited in vain since it was given. One that was done is newer than the last look.
    pub(super) fn heard_of_zookeeper(&mut self, is_fault: bool) {
        match is_fault {
            true => {
                self.setbacks += 1;
                self.silent_since = self.silent_since.or(Some(self.zk_work_since));
            }
            false => (self.silent_since, self.fleet.zookeeper_silence) = (None, None),
        }
    }

    /// When a way back or an end that ZooKeeper does not answer is given up.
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

    /// Shown while the quorum rules on; a new leader knows the code alone.
    pub(super) fn why_given_up(&self) -> Option<Problem> {
        let code = || self.facts().blocked.and_then(|code| codes::find(&code).map(|row| row.code));
        let known = || Some(Problem { code: code()?, count: 1, places: Vec::new() });
        (self.state == DriverState::Dual).then(|| self.given_up.clone().or_else(known)).flatten()
    }
}
