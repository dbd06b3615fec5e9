//! Support for the model check: one form for all drivers that differ only in clocks, counters and ticket numbers. Pure.

use kedge_metadata_state::MonotonicTime;

use super::{Driver, Ticket};

impl Driver {
    /// When the retry timer of a canonical driver is due, if it is set.
    pub const CANONICAL_RETRY_AT: MonotonicTime = MonotonicTime::from_ms(1);

    /// Sets the clock back to 0, restarts every timer, and forgets how often and why the driver had to retry. Without
    /// this, each retry would be a new state and the model check would never end.
    ///
    /// `outstanding` are the tickets of all requests that have not been answered. They are renumbered from 1.
    pub fn canonicalize<'a>(&mut self, outstanding: impl IntoIterator<Item = &'a mut Ticket>) {
        let (zk_work, log_work) = (self.zk_work, self.log_work);
        self.last_ticket = Ticket::default();
        for ticket in outstanding {
            self.last_ticket.0 += 1;
            let old = std::mem::replace(ticket, self.last_ticket);
            if zk_work == Some(old) {
                self.zk_work = Some(*ticket);
            }
            if let Some((_, purpose)) = log_work.filter(|(awaited, _)| *awaited == old) {
                self.log_work = Some((*ticket, purpose));
            }
        }
        self.now = MonotonicTime::from_ms(0);
        self.listed_at = MonotonicTime::from_ms(0);
        self.zk_work_since = MonotonicTime::from_ms(0);
        self.silent_since = None;
        self.wake_at = self.wake_at.map(|_| Driver::CANONICAL_RETRY_AT);
        self.retry_ms = 0;
        self.setbacks = 0;
        self.waiting = None;
    }
}
