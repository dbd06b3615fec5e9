//! What the members of a share group were delivered and told, and what must therefore be true. Pure.
//!
//! - A record is delivered until a member accepts or rejects it, or it reaches the delivery limit.
//! - A fetch that is sent after a record's acceptance was confirmed does not get that record, from any broker.
//! - Within one leader epoch, a record goes to no second member while its lock lasts.

use std::{collections::BTreeMap, time::Duration};

use crate::oracle::{Checked, Place};

pub(crate) const LOCK: Duration = Duration::from_secs(1);
/// So high that faults alone never use up the deliveries of a record.
pub(crate) const DELIVERY_LIMIT: i16 = 12;

pub(crate) const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;

/// The number of a member of a partition, and how many sessions it has had before.
pub(crate) type Session = (usize, usize);

fn is_always_released(offset: i64) -> bool {
    offset % 100 == 7
}

/// What a member answers to a delivery.
pub(crate) fn verdict_for(offset: i64, delivery_count: i16) -> i8 {
    match offset % 10 {
        _ if is_always_released(offset) => RELEASE,
        3 if delivery_count == 1 => RELEASE,
        5 => REJECT,
        _ => ACCEPT,
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Delivery {
    pub(crate) session: Session,
    /// None if the partition has had another since the member looked it up.
    pub(crate) leader_epoch: Option<i32>,
    pub(crate) count: i16,
    /// The broker has locked the record between these two times.
    pub(crate) sent_at: Duration,
    pub(crate) received_at: Duration,
}

#[derive(Debug, Default)]
struct Record {
    /// The deliveries that no acknowledgement has followed yet.
    locks: Vec<Delivery>,
    highest_count: i16,
    /// A member has sent an acceptance or a rejection, which may have been stored.
    is_handled: bool,
    accepted_at: Option<Duration>,
}

#[derive(Debug, Default)]
pub(crate) struct Deliveries {
    records: BTreeMap<(Place, i64), Record>,
    /// Each may have used up a delivery that no member has seen.
    unanswered_fetches: BTreeMap<Place, i16>,
    /// A record went to a second member during this session's lock. That is right only if the broker had closed the session.
    overlaps: BTreeMap<(Session, Place), String>,
}

impl Deliveries {
    pub(crate) fn fetch_sent(&mut self, place: Place) {
        *self.unanswered_fetches.entry(place).or_default() += 1;
    }

    pub(crate) fn fetch_answered(&mut self, place: Place) {
        *self.unanswered_fetches.entry(place).or_default() -= 1;
    }

    /// The broker has answered a request of this session. It is called before the response's deliveries are reported.
    pub(crate) fn session_is_open(&self, session: Session, place: Place) -> Checked {
        self.overlaps.get(&(session, place)).cloned().map_or(Ok(()), Err)
    }

    pub(crate) fn delivered(&mut self, place: Place, offset: i64, delivery: Delivery) -> Checked {
        let record = self.records.entry((place, offset)).or_default();
        if record.accepted_at.is_some_and(|at| at < delivery.sent_at) {
            return Err(format!("{offset} of {place} is delivered after its acceptance: {delivery:?}"));
        }
        if delivery.count > DELIVERY_LIMIT {
            return Err(format!("{offset} of {place} is delivered beyond the limit: {delivery:?}"));
        }
        for lock in
            record.locks.iter().filter(|it| it.leader_epoch.is_some() && it.leader_epoch == delivery.leader_epoch)
        {
            // The responses can arrive in the other order, so the lower count says which lock came first.
            let (first, second) = if lock.count <= delivery.count { (lock, &delivery) } else { (&delivery, lock) };
            if second.received_at < first.sent_at + LOCK {
                let problem = format!("{offset} of {place} is locked twice: {first:?} and {second:?}");
                self.overlaps.insert((first.session, place), problem);
            }
        }
        record.highest_count = record.highest_count.max(delivery.count);
        record.locks.push(delivery);
        Ok(())
    }

    pub(crate) fn acknowledgement_sent(&mut self, session: Session, place: Place, verdicts: &[(i64, i8)]) {
        for (offset, verdict) in verdicts {
            let record = self.records.entry((place, *offset)).or_default();
            record.locks.retain(|lock| lock.session != session);
            record.is_handled |= *verdict != RELEASE;
        }
    }

    /// As in Kafka, a late acknowledgement of a record that is done already can be confirmed too.
    pub(crate) fn accepted(&mut self, place: Place, offset: i64, now: Duration) {
        self.records.entry((place, offset)).or_default().accepted_at.get_or_insert(now);
    }

    /// The first offset below `end` that still has to be delivered.
    pub(crate) fn first_due(&self, place: Place, end: i64) -> Option<i64> {
        let unseen = self.unanswered_fetches.get(&place).copied().unwrap_or(0);
        let is_done = |offset: i64, record: &Record| {
            record.is_handled || (is_always_released(offset) && record.highest_count + unseen >= DELIVERY_LIMIT)
        };
        (0..end).find(|offset| !self.records.get(&(place, *offset)).is_some_and(|record| is_done(*offset, record)))
    }
}
