//! The elections of the quorum under openraft: when a voter becomes a candidate, and when a leader sends its heartbeats.
//!
//! # What an election guarantees
//!
//! A term has at most one leader, and that leader has every committed entry. This is Raft's own argument, and openraft makes the decision.
//! A voter grants one vote in a term, and only to a candidate whose last log ID is not below its own. An election and a commit each need a
//! majority, so they have a voter in common, which refuses a candidate that lacks the committed entry.
//!
//! The argument assumes that a voter remembers its vote and its entries, and that equal log IDs stand for equal entries. Kedge refuses a
//! request before it reaches openraft wherever one of these may be false:
//!
//! | Case | Where |
//! |---|---|
//! | The Raft log has lost a synced record, so the voter does not start. | [`crate::wal`] |
//! | The voter has started with an empty directory. | [`crate::newcomer`] |
//! | The request is for an earlier directory of this node. | `RaftNode::refuse_other_directory` |
//! | The sender has another metadata log, after formatting or a recovery. | [`crate::other_logs`] |
//! | The sender's log has another numbering, after a handover. | [`kedge_metadata_store::handover`] |
//!
//! `OpenraftVoter::answer` also refuses a removed voter, and one that a working leader cannot reach. A refusal can delay an election, but
//! never makes it unsafe.
//!
//! Nothing in this module can grant a vote that openraft would refuse. [`Elections::vote`] comes closest: it makes openraft store a vote
//! for a candidate that is behind, only to adopt that candidate's term. The candidate still gets the first answer, which is a refusal. If
//! it got the second, it could win without committed entries.
//!
//! # What the clock is for
//!
//! No timeout matters for safety. A wrong one costs an election, or time without a leader. In particular, no read relies on a leader's
//! lease.
//!
//! openraft's own timer is off, because it draws one random timeout for the life of a process. Voters that have once become candidates at
//! the same instant would do so again and again, and split every vote. Here, each term has its own order of the voters, which all of them
//! compute from the term and their IDs ([`ElectionClock::place`]). They take turns in that order. A candidate that is refused because
//! another one asked at the same time tries again soon, in the order of the next term.
//!
//! ```text
//! heard a leader ──silence──▶ its turn ──▶ candidate ──▶ leads
//!       ▲                        ▲           │refused
//!       └────── heartbeat        └───────────┘
//! ```
//!
//! openraft has no pre-vote. A voter that was cut off returns with a higher term, and can cause a needless election.
//! [`crate::check_quorum`] covers the opposite case, a leader that is cut off.
//!
//! The tests below simulate 100,000 failovers on this clock alone. `tests/it/elections.rs` measures real ones, and the simulations in this
//! crate's README check that no epoch has two leaders.

use std::{sync::Arc, time::Duration};

use kedge_metadata_state::split_mix::mix;
use openraft::{
    ServerState,
    error::RaftError,
    raft::{VoteRequest, VoteResponse},
};
use parking_lot::{Mutex, MutexGuard};
use tokio::{sync::Notify, time::Instant};

use crate::{
    config::Timeouts, leadership::Leadership, newcomer::Newcomer, other_logs::ADVICE_AFTER_RECOVERY, types::Raft,
};

/// The election timer of one voter. It does no I/O and draws no random number: the time is an argument, and the order depends on the term.
#[derive(Clone, Debug)]
pub(crate) struct ElectionClock {
    node_id: i32,
    voter_ids: Vec<i32>,
    timeouts: Timeouts,
    /// When its turn in the next election is counted from.
    from: Instant,
    /// When a leader was heard last.
    heard_at: Instant,
    /// It has been late for an election and has listened once more.
    has_listened: bool,
    /// `heard_at` is no longer the start of the process.
    has_heard: bool,
    /// It does not stand before this time, unless it hears a leader first.
    paused_until: Instant,
    /// See [`crate::RaftNode::allow_elections`].
    pub(crate) is_allowed: bool,
}

impl ElectionClock {
    /// A voter that starts now. It gives an existing leader time to reach it, unless it is the only voter.
    pub(crate) fn new(node_id: i32, voter_ids: Vec<i32>, timeouts: Timeouts, now: Instant) -> ElectionClock {
        let timeout = if voter_ids.len() > 1 { timeouts.election + timeouts.heartbeat } else { Duration::ZERO };
        ElectionClock {
            node_id,
            voter_ids,
            timeouts,
            from: now + timeout,
            heard_at: now,
            has_listened: false,
            has_heard: false,
            paused_until: now,
            is_allowed: true,
        }
    }

    /// When it becomes a candidate for the term after this one.
    pub(crate) fn due(&self, term: u64) -> Instant {
        self.from + self.timeouts.turn(self.voter_ids.len()) * self.place(term + 1)
    }

    /// Its place in the order of an election: another one for each term, and never the same for two voters.
    fn place(&self, term: u64) -> u32 {
        let drawn = |voter_id: i32| (mix(mix(term) ^ u64::from(voter_id.unsigned_abs())), voter_id);
        let own = drawn(self.node_id);
        self.voter_ids.iter().filter(|voter_id| drawn(**voter_id) < own).count() as u32
    }

    /// A leader was heard.
    pub(crate) fn heard_leader(&mut self, now: Instant) {
        (self.from, self.heard_at, self.has_listened) = (now + self.timeouts.silence, now, false);
        self.has_heard = true;
        self.paused_until = now;
    }

    /// A voter with a longer log says that this one has been removed. A leader can tell it so only from a higher term, so its term must
    /// stand still for the time of several elections. The pause ends, because the removal may not be committed.
    fn was_removed(&mut self, now: Instant) {
        self.paused_until = now + (self.timeouts.silence + self.timeouts.election) * 4;
    }

    /// Whether a leader was heard within the fetch timeout.
    fn hears_leader(&self, now: Instant) -> bool {
        self.has_heard && now < self.heard_at + self.timeouts.silence
    }

    /// The leader's process has ended. Only the lease is waited for: within it the others would refuse.
    pub(crate) fn leader_ended(&mut self, now: Instant) {
        self.from = self.from.min(now.max(self.heard_at + self.timeouts.lease() + self.timeouts.heartbeat / 20));
    }

    /// There is no leader to wait for, only the other voters that start at about the same time.
    pub(crate) fn has_no_leader(&mut self, now: Instant) {
        self.from = now + self.timeouts.heartbeat / 2;
    }

    /// Another voter asks for a vote. This one delays its own candidacy until it has decided.
    pub(crate) fn asked(&mut self, now: Instant) {
        self.from = self.from.max(now + self.timeouts.election / 10);
    }

    /// This voter has granted its vote, and gives the candidate time to win.
    pub(crate) fn voted(&mut self, now: Instant) {
        self.from = now + self.timeouts.election;
    }

    /// A candidate lacks entries that this voter has, so this voter waits only for its turn.
    pub(crate) fn knows_more(&mut self, now: Instant) {
        self.from = now;
    }

    /// A voter has refused this candidate. After a tie, in which both asked at once, the next election comes soon, unless this one is still
    /// won. If the other voter has more entries or hears a leader, it gets time to act first.
    pub(crate) fn refused(&mut self, now: Instant, is_tie: bool) {
        let election = self.timeouts.election;
        self.from = if is_tie { self.from.min(now + election / 10) } else { now + election };
    }

    /// Whether to become a candidate now. If so, the time for the responses begins. A process that was paused, or got no CPU time, may have
    /// missed the heartbeats of a working leader. It therefore listens for one more heartbeat interval first.
    pub(crate) fn stands(&mut self, now: Instant, term: u64) -> bool {
        let due = self.due(term);
        if now < due {
            return false;
        }
        let is_late = self.voter_ids.len() > 1 && now > due + self.timeouts.heartbeat;
        let listens = is_late && !self.has_listened;
        let timeout = if listens { self.timeouts.heartbeat } else { self.timeouts.election };
        (self.from, self.has_listened) = (now + timeout, listens);
        !listens && now >= self.paused_until && self.is_allowed
    }
}

/// The election timer, and the events that move it.
pub(crate) struct Elections {
    clock: Mutex<ElectionClock>,
    is_sooner: Notify,
    /// This voter leads although the quorum was recovered without it.
    pub(crate) leads_second_quorum: Notify,
}

impl Elections {
    pub(crate) fn new(clock: ElectionClock) -> Arc<Elections> {
        Arc::new(Elections { clock: Mutex::new(clock), is_sooner: Notify::new(), leads_second_quorum: Notify::new() })
    }

    fn clock(&self) -> MutexGuard<'_, ElectionClock> {
        self.clock.lock()
    }

    /// A leader of this term sent something.
    pub(crate) fn heard_leader(&self, raft: &Raft, term: u64) {
        if term >= raft.server_metrics().borrow().vote.leader_id().term {
            self.clock().heard_leader(Instant::now());
        }
    }

    /// Whether this node leads, or has heard a leader within the fetch timeout.
    pub(crate) fn hears_leader(&self) -> bool {
        self.clock().hears_leader(Instant::now())
    }

    /// The process of a voter has ended, or it has resigned.
    pub(crate) fn ended(&self, raft: &Raft, voter_id: u64) {
        if raft.server_metrics().borrow().current_leader == Some(voter_id) {
            self.clock().leader_ended(Instant::now());
            self.is_sooner.notify_one();
        }
    }

    /// See [`ElectionClock::was_removed`].
    pub(crate) fn was_removed(&self) {
        self.clock().was_removed(Instant::now());
    }

    /// A voter of a recovered quorum has refused this one, which therefore becomes no candidate any more, and stops if it leads. A majority
    /// of old voters would otherwise keep a second quorum running, and attract the brokers that have missed the recovery.
    pub(crate) fn was_superseded(&self, by_voter: i32, is_leader: bool) {
        if std::mem::take(&mut self.clock().is_allowed) {
            tracing::error!(
                "controller {by_voter} has a later metadata log than this controller. {ADVICE_AFTER_RECOVERY}"
            );
        }
        if is_leader {
            self.leads_second_quorum.notify_one();
        }
    }

    pub(crate) fn are_allowed(&self) -> bool {
        self.clock().is_allowed
    }

    pub(crate) fn allow(&self) {
        let mut clock = self.clock();
        clock.is_allowed = true;
        clock.has_no_leader(Instant::now());
        self.is_sooner.notify_one();
    }

    /// Forming a quorum starts an election, which gets the usual time.
    pub(crate) fn begins(&self) {
        self.clock().voted(Instant::now());
    }

    /// Decides about another voter's request for a vote.
    #[expect(clippy::result_large_err, reason = "the error type is openraft's")]
    pub(crate) async fn vote(
        &self,
        raft: &Raft,
        request: VoteRequest<u64>,
    ) -> Result<VoteResponse<u64>, RaftError<u64>> {
        self.clock().asked(Instant::now());
        let (vote, last_log_id) = (request.vote, request.last_log_id);
        let answer = raft.vote(request).await?;
        if answer.vote_granted {
            self.clock().voted(Instant::now());
        } else if answer.last_log_id > last_log_id {
            // openraft ignores the term of a candidate that lacks entries. This voter would then ask for votes in the same term, in which
            // that candidate has already voted for itself. Repeating the request with this voter's own last log ID makes openraft adopt the
            // term. The vote that it stores is never sent.
            let noted = raft.vote(VoteRequest::new(vote, answer.last_log_id)).await?;
            if noted.vote_granted {
                self.clock().knows_more(Instant::now());
                self.is_sooner.notify_one();
            }
        }
        Ok(answer)
    }

    /// Another voter answered this one's request for its vote.
    pub(crate) fn answered(&self, request: &VoteRequest<u64>, answer: &VoteResponse<u64>) {
        if !answer.vote_granted {
            let is_tie = !answer.vote.is_committed() && answer.last_log_id <= request.last_log_id;
            self.clock().refused(Instant::now(), is_tie);
            self.is_sooner.notify_one();
        }
    }

    /// Starts an election when it is due, and sends heartbeats while this voter leads. Ends with the node.
    pub(crate) async fn run(self: Arc<Self>, raft: Raft, leadership: Arc<Leadership>, newcomer: Arc<Newcomer>) {
        let mut metrics = raft.server_metrics();
        let mut seen_term = 0;
        loop {
            let (leads, term) = {
                let metrics = metrics.borrow_and_update();
                (metrics.state == ServerState::Leader, metrics.vote.leader_id().term)
            };
            let members = leadership.members();
            self.clock().voter_ids = members.voter_ids(&leadership.config);
            let stands_back = leadership.stands_back();
            let now = Instant::now();
            if std::mem::replace(&mut seen_term, term) != term {
                self.clock().asked(now);
            }
            let next = if leads {
                self.clock().heard_leader(now);
                if !stands_back && raft.trigger().heartbeat().await.is_err() {
                    return;
                }
                let can_have_followers = members.is_dynamic() || leadership.config.voter_ids.len() > 1;
                can_have_followers.then(|| leadership.check_majority(term, now))
            } else {
                let stands = self.clock().stands(now, term);
                let may_stand = members.is_voter(&leadership.config) && !stands_back && !newcomer.is_restrained();
                if stands && may_stand && raft.trigger().elect().await.is_err() {
                    return;
                }
                Some(self.clock().due(term))
            };
            tokio::select! {
                changed = metrics.changed() => if changed.is_err() { return },
                () = self.is_sooner.notified() => {}
                () = tokio::time::sleep_until(next.unwrap_or(now)), if next.is_some() => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One voter that has lost its leader, as far as elections go.
    struct Voter {
        clock: ElectionClock,
        term: u64,
        log: u64,
        votes: usize,
    }

    #[derive(Clone, Copy)]
    enum Event {
        /// A request arrives at a voter.
        Asked {
            voter: usize,
            by: usize,
            term: u64,
            log: u64,
        },
        /// It has stored its decision.
        Decided {
            voter: usize,
            by: usize,
            term: u64,
            log: u64,
        },
        Answered {
            voter: usize,
            term: u64,
            granted: bool,
            is_tie: bool,
        },
    }

    /// How long voters that heard their leader last at about the same time need for the next one; some of them lack its last entry.
    /// Messages take up to `delay_ms_max`, and so does each write.
    fn time_without_leader(seed: u64, voters_count: usize, delay_ms_max: u64) -> Duration {
        let mut random = seed;
        let mut delay = || {
            random = mix(random);
            Duration::from_micros(random % (delay_ms_max * 1_000))
        };
        let start = Instant::now();
        let ids: Vec<i32> = (1..=voters_count as i32).collect();
        // The dead one is the first.
        let mut voters: Vec<Voter> = ids[1..]
            .iter()
            .map(|id| {
                let mut clock = ElectionClock::new(*id, ids.clone(), Timeouts::default(), start);
                clock.heard_leader(start + delay());
                Voter { clock, term: seed % 1_000, log: mix(seed ^ *id as u64) % 2, votes: 0 }
            })
            .collect();
        let mut events: Vec<(Instant, Event)> = Vec::new();
        loop {
            let due = |index: &usize| voters[*index].clock.due(voters[*index].term);
            let next = (0..voters.len()).min_by_key(due).expect("a voter");
            let event = (0..events.len()).min_by_key(|index| events[*index].0);
            let Some(event) = event.filter(|event| events[*event].0 <= due(&next)) else {
                let now = due(&next);
                let voter = &mut voters[next];
                assert!(voter.clock.stands(now, voter.term));
                (voter.term, voter.votes) = (voter.term + 1, 1);
                let (term, log) = (voter.term, voter.log);
                let others = (0..voters.len()).filter(|other| *other != next);
                events.extend(others.map(|voter| (now + delay(), Event::Asked { voter, by: next, term, log })));
                continue;
            };
            match events.swap_remove(event) {
                (now, Event::Asked { voter, by, term, log }) => {
                    voters[voter].clock.asked(now);
                    events.push((now + delay(), Event::Decided { voter, by, term, log }));
                }
                (now, Event::Decided { voter, by, term, log }) => {
                    let asked = &mut voters[voter];
                    let (is_newer, is_tie) = (term > asked.term, log >= asked.log);
                    if is_newer {
                        (asked.term, asked.votes) = (term, 0);
                        if is_tie { asked.clock.voted(now) } else { asked.clock.knows_more(now) }
                    }
                    let granted = is_newer && is_tie;
                    events.push((now + delay(), Event::Answered { voter: by, term, granted, is_tie }));
                }
                (now, Event::Answered { voter, term, granted, is_tie }) => {
                    let candidate = &mut voters[voter];
                    if !granted {
                        candidate.clock.refused(now, is_tie);
                    } else if term == candidate.term && candidate.votes > 0 {
                        candidate.votes += 1;
                        if candidate.votes > voters_count / 2 {
                            return now - start;
                        }
                    }
                }
            }
        }
    }

    #[test]
    fn a_dead_leader_is_replaced_in_three_seconds_each_time() {
        for (voters_count, delay_ms_max) in [(3, 2), (3, 20), (3, 50), (5, 30), (7, 20)] {
            let times = (0..20_000).map(|seed| time_without_leader(seed, voters_count, delay_ms_max));
            let longest = times.max().expect("a seed");
            assert!(longest < Duration::from_millis(2_900), "{voters_count} voters, {delay_ms_max} ms: {longest:?}");
        }
    }

    #[test]
    fn a_leader_that_has_ended_is_waited_for_as_long_as_its_lease() {
        let (now, timeouts) = (Instant::now(), Timeouts::default());
        let mut clock = ElectionClock::new(1, vec![1, 2, 3], timeouts, now);
        clock.heard_leader(now);
        clock.leader_ended(now);
        let first = (0..100).map(|term| clock.due(term) - now).min().expect("a term");
        assert!(timeouts.lease() < first && first < Duration::from_millis(800), "{first:?}");
        clock.heard_leader(now);
        assert!(clock.due(0) >= now + timeouts.silence, "it lives after all");
    }

    #[test]
    fn every_voter_comes_first_in_some_elections_and_no_two_in_one() {
        let now = Instant::now();
        let clocks = [1, 2, 3].map(|id| ElectionClock::new(id, vec![1, 2, 3], Timeouts::default(), now));
        let mut firsts = [0; 3];
        for term in 0..3_000 {
            let places = clocks.each_ref().map(|clock| clock.place(term) as usize);
            let mut sorted = places;
            sorted.sort_unstable();
            assert_eq!(sorted, [0, 1, 2], "term {term}");
            firsts[places.iter().position(|place| *place == 0).expect("one is first")] += 1;
        }
        assert!(firsts.iter().all(|times| (800..1_200).contains(times)), "{firsts:?}");
    }

    #[test]
    fn a_voter_that_was_frozen_listens_before_it_stands() {
        let (start, second) = (Instant::now(), Duration::from_secs(1));
        let mut clock = ElectionClock::new(1, vec![1, 2, 3], Timeouts::default(), start);
        clock.heard_leader(start);
        let woken = start + second * 60;
        assert!(!clock.stands(woken, 1));
        assert!(clock.stands(woken + second * 5, 1), "but only once: it may be the machine that is slow");
        assert!(
            ElectionClock::new(1, vec![1], Timeouts::default(), start).stands(woken, 1),
            "alone it has nobody to hear"
        );
    }
}
