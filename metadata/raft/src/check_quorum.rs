//! A leader that has lost contact with a majority resigns, as in Kafka's `LeaderState.timeUntilCheckQuorumExpires`.
//! It does no I/O and takes the time as an argument.
//!
//! Kafka's followers fetch from the leader, which also shows that its listener can be reached. Here the leader opens the connections,
//! so followers send it probes, and a voter is in contact only if it answers and its probes arrive.
//!
//! openraft cannot step down by itself. A resigned leader therefore keeps its term, but does not act as the leader until a majority
//! is in contact again. It sends nothing for the time of two elections, then tries to reach the voters for one timeout, and so on. It
//! learns of a successor in the usual way.
//!
//! # What it guarantees
//!
//! Committed data does not depend on this check: a leader without a majority commits nothing anyway. The check bounds how long such a
//! leader still acts as one. Without it, the brokers on its side of a partition would go on fetching from it and sending it their
//! heartbeats, and would never look for the new leader. If only its own requests still got through, its followers would never hold an
//! election at all.
//!
//! The leader resigns once no majority has been in contact for 1.5 times the fetch timeout. During a change of the voters, it needs a
//! majority of both the old and the new ones. If its own process was paused, it waits one more fetch timeout, and only once, so that a
//! leader which is always slow still resigns.
//!
//! Leading again in the same term is safe. The node is still the only leader of that term, and if a successor has been elected, no majority
//! accepts its entries. The check is no lease, however: a successor can be elected before this leader has resigned, so nothing may conclude
//! from it that this node is the latest leader.
//!
//! `tests/it/check_quorum.rs` cuts a leader off in each direction. The simulation of a whole cluster in `broker/simulator` finds the
//! planted bug `LeaderNeverResigns`.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use kedge_metadata_store::planted::{PlantedBug, has_bug};
use tokio::time::Instant;

use crate::config::Timeouts;

/// When a voter was last heard from, in each direction.
#[derive(Clone, Copy, Debug, Default)]
struct Contact {
    answered_at: Option<Instant>,
    probed_at: Option<Instant>,
}

impl Contact {
    fn confirmed_at(&self) -> Option<Instant> {
        self.answered_at.min(self.probed_at)
    }
}

/// The check for one term that this node has won.
#[derive(Clone, Copy, Debug)]
struct TermCheck {
    term: u64,
    /// A missing majority has no consequence before this time.
    deadline: Instant,
    next_check: Instant,
    /// The deadline was extended for a pause of this process, and the majority has not been heard from since.
    is_extended: bool,
    has_resigned: bool,
    muted_until: Instant,
}

/// One voter's record of its contact with the others.
#[derive(Debug)]
pub(crate) struct CheckQuorum {
    node_id: i32,
    timeouts: Timeouts,
    contacts: BTreeMap<i32, Contact>,
    led: Option<TermCheck>,
}

impl CheckQuorum {
    pub(crate) fn new(node_id: i32, timeouts: Timeouts) -> CheckQuorum {
        CheckQuorum { node_id, timeouts, contacts: BTreeMap::new(), led: None }
    }

    /// 1.5 times `controller.quorum.fetch.timeout.ms`, as in Kafka.
    fn timeout(&self) -> Duration {
        self.timeouts.silence * 3 / 2
    }

    /// A voter accepted this node as its leader in a response.
    pub(crate) fn answered(&mut self, voter_id: i32, now: Instant) {
        self.contacts.entry(voter_id).or_default().answered_at = Some(now);
    }

    /// A voter's probe arrived.
    pub(crate) fn probed(&mut self, voter_id: i32, now: Instant) {
        self.contacts.entry(voter_id).or_default().probed_at = Some(now);
    }

    /// Whether this leader's requests have recently been getting through to a voter.
    pub(crate) fn reaches(&self, voter_id: i32, now: Instant) -> bool {
        let answered_at = self.contacts.get(&voter_id).and_then(|contact| contact.answered_at);
        answered_at.is_some_and(|at| now < at + self.timeout())
    }

    pub(crate) fn has_resigned(&self, term: u64) -> bool {
        self.led.is_some_and(|led| led.term == term && led.has_resigned)
    }

    /// Whether the leader of this term must send nothing, so that its remaining followers time out and hold an election.
    pub(crate) fn is_muted(&self, term: u64, now: Instant) -> bool {
        self.led.is_some_and(|led| led.term == term && now < led.muted_until)
    }

    /// The latest time at which a majority of these voters was in contact. This node always is.
    fn majority_confirmed_at(&self, voter_ids: &BTreeSet<i32>, now: Instant) -> Option<Instant> {
        let confirmed_at =
            |id: &i32| if *id == self.node_id { Some(now) } else { self.contacts.get(id)?.confirmed_at() };
        let mut times: Vec<Instant> = voter_ids.iter().filter_map(confirmed_at).collect();
        times.sort_unstable();
        times.into_iter().nth_back(voter_ids.len() / 2)
    }

    /// Decides whether the leader of `term` may go on. It needs a majority of each set of voters. Returns when to call again.
    pub(crate) fn check(&mut self, term: u64, voter_sets: &[BTreeSet<i32>], now: Instant) -> Instant {
        let Timeouts { heartbeat, election, silence, .. } = self.timeouts;
        if has_bug(PlantedBug::LeaderNeverResigns) {
            return now + heartbeat;
        }
        let mut led = self.led.filter(|led| led.term == term).unwrap_or(TermCheck {
            term,
            deadline: now + self.timeout(),
            next_check: now,
            is_extended: false,
            has_resigned: false,
            muted_until: now,
        });
        let confirmed_at = voter_sets.iter().map(|voter_ids| self.majority_confirmed_at(voter_ids, now)).min();
        let valid_until = confirmed_at.flatten().map(|at| at + self.timeout());
        if let Some(valid_until) = valid_until
            && valid_until > now
            && (led.has_resigned || valid_until > led.deadline)
        {
            led = TermCheck { deadline: valid_until, is_extended: false, has_resigned: false, muted_until: now, ..led };
        }
        // A process that got no CPU time sent no heartbeats either, so the missing answers say nothing about the others.
        if now > led.next_check + heartbeat && !led.is_extended {
            led.deadline = led.deadline.max(now + silence);
            led.is_extended = true;
        }
        if now >= led.deadline {
            led.has_resigned = true;
            // Even if it hears nobody: its requests may still arrive, and would keep the followers from holding an election.
            led.muted_until = now + (silence + election) * 2;
            led.deadline = led.muted_until + self.timeout();
        }
        led.next_check = led.deadline.min(now + heartbeat);
        self.led = Some(led);
        led.next_check
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TERM: u64 = 4;
    const SECOND: Duration = Duration::from_secs(1);

    fn both_ways(check: &mut CheckQuorum, now: Instant) {
        check.answered(2, now);
        check.probed(2, now);
    }

    /// Runs a leader for a minute. Returns how long it took to resign, and whether it muted itself.
    fn resignation(voters_count: i32, traffic: fn(&mut CheckQuorum, Instant)) -> Option<(Duration, bool)> {
        resignation_among(&[(1..=voters_count).collect()], traffic)
    }

    fn resignation_among(
        voter_sets: &[BTreeSet<i32>],
        traffic: fn(&mut CheckQuorum, Instant),
    ) -> Option<(Duration, bool)> {
        let mut check = CheckQuorum::new(1, Timeouts::default());
        let start = Instant::now();
        both_ways(&mut check, start);
        let mut now = start;
        while now < start + SECOND * 60 {
            traffic(&mut check, now);
            let next = check.check(TERM, voter_sets, now);
            if check.has_resigned(TERM) {
                return Some((now - start, check.is_muted(TERM, now)));
            }
            now = next;
        }
        None
    }

    #[test]
    fn a_leader_resigns_three_seconds_after_losing_its_majority_in_either_direction() {
        assert_eq!(resignation(3, |_, _| ()), Some((SECOND * 3, true)));
        assert_eq!(resignation(3, |check, now| check.answered(2, now)), Some((SECOND * 3, true)));
        assert_eq!(resignation(3, |check, now| check.probed(2, now)), Some((SECOND * 3, true)));
        assert_eq!(resignation(4, both_ways), Some((SECOND * 3, true)));
    }

    #[test]
    fn a_leader_with_a_majority_stays() {
        assert_eq!(resignation(1, |_, _| ()), None);
        assert_eq!(resignation(3, both_ways), None);
    }

    #[test]
    fn an_observer_does_not_count_and_a_joint_membership_needs_both_majorities() {
        assert!(resignation_among(&[[1, 3, 4].into()], both_ways).is_some());
        assert!(resignation_among(&[[1, 2, 3].into(), [1, 3].into()], both_ways).is_some());
        assert_eq!(resignation_among(&[[1, 2, 3].into(), [1, 2].into()], both_ways), None);
    }

    #[test]
    fn a_paused_leader_gets_one_extension_and_returns_with_its_majority() {
        let mut check = CheckQuorum::new(1, Timeouts::default());
        let voters = [BTreeSet::from([1, 2, 3])];
        let start = Instant::now();
        check.check(TERM, &voters, start);
        check.check(TERM, &voters, start + SECOND * 10);
        assert!(!check.has_resigned(TERM));
        check.check(TERM, &voters, start + SECOND * 20);
        assert!(check.has_resigned(TERM) && !check.has_resigned(TERM + 1));
        both_ways(&mut check, start + SECOND * 21);
        check.check(TERM, &voters, start + SECOND * 21);
        assert!(!check.has_resigned(TERM));
    }
}
