//! Finds out when a follower whose log may be incomplete has all its records again.
//!
//! The leader's high watermark does not tell: that of a new leader can lie below records that were committed. The follower
//! therefore asks where the leader's log ends, and is complete once it has fetched that far.

use super::{Partition, Role};

/// A follower's progress in one leader epoch.
#[derive(Debug, Default)]
pub(super) struct CatchUp {
    leader_end_offset: Option<i64>,
    /// The leader has accepted a fetch, so this log is a prefix of the leader's.
    has_fetched: bool,
}

impl CatchUp {
    fn is_complete_at(&self, log_end_offset: i64) -> bool {
        self.has_fetched && self.has_reached_end_at(log_end_offset)
    }

    fn has_reached_end_at(&self, log_end_offset: i64) -> bool {
        self.leader_end_offset.is_some_and(|end| log_end_offset >= end)
    }
}

impl Partition {
    /// Whether the fetcher has to ask where the leader's log ends.
    pub(crate) fn needs_leader_end(&self) -> bool {
        self.log().may_be_incomplete()
            && matches!(&self.read_state().role, Role::Follower { catch_up, .. } if catch_up.leader_end_offset.is_none())
    }

    /// Whether only the response to a fetch is missing to show that the log is complete.
    pub(crate) fn needs_accepted_fetch(&self) -> bool {
        let log = self.log();
        let is_at_end = |catch_up: &CatchUp| catch_up.has_reached_end_at(log.log_end_offset());
        log.may_be_incomplete()
            && matches!(&self.read_state().role, Role::Follower { catch_up, .. } if !catch_up.has_fetched && is_at_end(catch_up))
    }

    pub(crate) fn note_leader_end(&self, leader_epoch: i32, end_offset: i64) {
        self.update_catch_up(leader_epoch, |catch_up| catch_up.leader_end_offset = Some(end_offset));
    }

    pub(crate) fn note_accepted_fetch(&self, leader_epoch: i32) {
        let log = self.log();
        let is_news = |catch_up: &CatchUp| !catch_up.has_fetched || catch_up.is_complete_at(log.log_end_offset());
        if log.may_be_incomplete()
            && matches!(&self.read_state().role, Role::Follower { catch_up, .. } if is_news(catch_up))
        {
            self.update_catch_up(leader_epoch, |catch_up| catch_up.has_fetched = true);
        }
    }

    fn update_catch_up(&self, epoch: i32, update: impl FnOnce(&mut CatchUp)) {
        let mut state = self.write_state();
        let Role::Follower { leader_epoch, catch_up, .. } = &mut state.role else { return };
        if *leader_epoch != epoch {
            return;
        }
        update(catch_up);
        let log = self.log();
        if catch_up.is_complete_at(log.log_end_offset()) {
            log.confirm_complete();
        }
    }
}
