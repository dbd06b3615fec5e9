//! CompareLogs: chooses the leader of a partition whose elected leader may have lost records
//! (`docs/decisions/durability.md#comparing-logs`).
//!
//! [`crate::election`] elects a replica that was given every committed record, but a crash or a bad disk can have taken
//! some away. The broker knows when that is possible. It then becomes a *candidate*, which does not serve the
//! partition. It reports where its own log ends, and where those of the followers end that have tried to fetch from it.
//! It repeats the request until it may lead, or until another replica is elected.
//! `broker/replica/src/partition/candidate.rs` is that half.
//!
//! # Guarantee
//!
//! A comparison that ends cleanly chooses a leader that has every committed record, under these conditions: at most one
//! replica has lost records, the candidate reports [`SenderLog::InDoubt`], the last full ISR is known, each report has
//! an end offset, and no record was committed while the ISR had one member. A `min.insync.replicas` of 2 or more
//! ensures the last, unless the leader was Apache Kafka before 3.7, which commits records with `acks=1` whatever the
//! size of the ISR.
//!
//! # Why it holds
//!
//! The *last full ISR* is the ISR as it was when it last had several members. The high watermark does not rise while
//! the ISR is below `min.insync.replicas`, so each of those members was given every committed record. The code calls
//! them *holders*. Of any two holders, at least one has lost nothing, so two reports are enough (`has_enough_reports`).
//!
//! Logs are ranked by their last leader epoch, and then by their end offset ([`LogEnd`]). A holder that has lost
//! committed records is left with a prefix of the intact holder's log, and so ranks lower. A replica that is not a
//! holder can rank higher and still lack committed records. Suppose that A writes x, B is elected and writes y at the
//! same offset, and A is elected again and commits x with C after B has left the ISR. B then has the latest epoch, and
//! lacks x. Such a replica therefore counts only if its last epoch is that of the best holder (`candidates`).
//!
//! With `min.insync.replicas=1`, A can commit x alone while B is still a holder. A then reports the epoch in which it
//! did, even if that epoch has no batch (`broker/log/src/partition_log/lone_commit.rs`). So it ranks higher, and a crash
//! that loses no file loses no committed record.
//!
//! The winner becomes the only member of the ISR, in a new leader epoch, because the comparison has proved nothing
//! about the others. They join again when they have caught up. If the winner's own log may be incomplete, it becomes a
//! candidate in turn.
//!
//! # What the order protects
//!
//! A report counts only in the leader epoch in which it was made (`current`). In that epoch nobody serves the
//! partition, so no log grows, and the rejected fetches truncate nothing. A report from an earlier epoch could
//! understate a log that has grown since, and that replica would have to truncate committed records.
//!
//! A request can arrive after the candidate has been told to lead. Another replica is therefore elected only if the
//! partition epoch is unchanged too. If the ISR has one member, committing takes an expansion, which raises that epoch.
//! If it has several, the leader can commit without any change here, so only its members may be elected (`electable`).
//!
//! # Standing for election
//!
//! If a partition has no leader, a former member of its ISR sends the same request. That it does so shows that it runs
//! Kedge, and will compare its log if it has to. It is elected only if nothing can have been committed since it left
//! the ISR (`may_stand`, and [`crate::eligibility`]).
//!
//! # What is not guaranteed
//!
//! A replica that is absent may have the only copy of committed records, and time says nothing about whether it will
//! return. So only an operator gives it up: with an unclean election, with `unclean.leader.election.enable`, with a
//! timeout, of which there is none by default, or by recovering the quorum without that broker. The election is then
//! marked as unclean. A candidate that reports [`SenderLog::ProbablyComplete`] normally waits only for the running
//! replicas. If several replicas have lost records, the best of those that report in time wins, and it may lack some.
//!
//! The last full ISR is unknown if the ISR already had one member when Kedge took over from Apache Kafka, or when a
//! migration or a rollback changed the store. Every replica then has to report, and all count as holders, so B can win
//! in the history above.
//!
//! A follower on Apache Kafka before 2.8, or with an `inter.broker.protocol.version` below 2.7, reports only its last
//! epoch. That counts as a report, and ranks below any log of the same epoch, so a candidate that has lost records of
//! that epoch still wins.
//!
//! `tests/it/log_comparison/model.rs` explores every short history of three replicas. It finds that loss if the last
//! full ISR is withheld, or if a leader forgets that it has committed alone. The simulator finds the planted bug `LogsAreNotCompared`.

use std::collections::BTreeMap;

use kedge_metadata_state::{
    BrokerId, Image, TopicIdPartition,
    image::{LeaderRecoveryState, PartitionImage},
    records::PartitionChangeRecord,
};

use crate::{
    Context, Decision,
    cluster_view::{is_declared_lost, is_deletion_queued},
    configs::is_unclean_leader_election_enabled,
    election::partition_unit,
    elr,
    partition_change::PartitionChange,
};

/// How long a replica whose broker is active is waited for, although the other reports suffice. It matters only if several
/// replicas have lost records.
pub const ACTIVE_REPLICA_WAIT_MS: i64 = 3_000;

/// The timeout of a wait without a limit. It is not -1 as in the config, which a controller of version 0.2.0 would take for expired.
pub const NO_TIMEOUT_MS: i64 = i64::MAX;

/// Where a log ends. The greater of two is the more complete one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogEnd {
    /// The latest leader epoch in the log, or -1.
    pub last_epoch: i32,
    /// The log end offset, or -1 if the follower did not say.
    pub end_offset: i64,
}

impl LogEnd {
    /// That of a log that never had a record.
    pub const EMPTY: LogEnd = LogEnd { last_epoch: -1, end_offset: 0 };

    /// Whether this log has the same history as one that ends at `other`, as far as the shorter of them goes.
    ///
    /// An epoch has one leader, and a follower matches that leader's log before it appends a record of the epoch. Of
    /// two logs that end in the same epoch, one is therefore a prefix of the other. Different epochs prove nothing.
    fn continues(self, other: LogEnd) -> bool {
        self.last_epoch == other.last_epoch
    }

    /// Whether this log may lead instead of a holder's whose records have all been deleted.
    ///
    /// Such a log has no epoch, so any log with a record would rank higher. But one that ends earlier would issue the
    /// same offsets again, and one that ends at the same offset would only bring deleted records back.
    fn may_replace_expired(self, expired: LogEnd) -> bool {
        self == expired || self.end_offset > expired.end_offset
    }
}

/// What the sender knows of its own log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SenderLog {
    /// It may lack committed records, so the replicas that may have them are awaited.
    InDoubt = 0,
    /// No loss is known, and its topic promises none of its records a second copy, or it was closed cleanly. Only the replicas that are
    /// running are awaited.
    ProbablyComplete = 1,
    /// It has every record that it was given. Only a replica that stands for election says so.
    Complete = 2,
}

/// One partition of a CompareLogs request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Comparison {
    /// The partition.
    pub at: TopicIdPartition,
    /// The epoch in which the sender was elected.
    pub leader_epoch: i32,
    /// The partition epoch that the sender knows.
    pub partition_epoch: i32,
    /// The time since that epoch began on the sender.
    pub waited_ms: i64,
    /// Its `kedge.log.comparison.timeout.ms`, or [`NO_TIMEOUT_MS`].
    pub timeout_ms: i64,
    /// What it knows of its own log.
    pub sender_log: SenderLog,
    /// The replicas that have reported in this leader epoch, and the sender.
    pub log_ends: BTreeMap<BrokerId, LogEnd>,
}

/// One partition of the response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The sender serves the partition.
    Lead,
    /// These replicas may have more records.
    WaitFor(Vec<BrokerId>),
    /// The partition has changed, by this request or before it. The sender's metadata will show how.
    Changed,
}

/// The last comparison of each partition that waits, so that an unclean election can end the wait. It is not persisted.
///
/// Any change of the partition outdates it, because the leader may be serving by then. If not, it asks again within a second.
#[derive(Debug, Default)]
pub struct Waits(BTreeMap<TopicIdPartition, Comparison>);

impl Waits {
    /// Forgets the outdated comparisons, and returns how many partitions wait.
    pub fn refresh(&mut self, image: &Image) -> usize {
        self.0.retain(|_, comparison| unchanged(image, comparison).is_some());
        self.count()
    }

    /// How many partitions wait, if the image has not changed since [`Waits::refresh`].
    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// An unclean election of the most complete replica that has reported. None if the partition does not wait.
    pub(crate) fn end(&self, image: &Image, at: TopicIdPartition) -> Option<PartitionChangeRecord> {
        let comparison = self.0.get(&at)?;
        let partition = unchanged(image, comparison)?;
        let election = Election { image, partition, comparison };
        election.record(election.most_complete_available(), LeaderRecoveryState::Recovering)
    }
}

/// Returns a verdict for each comparison, in order.
pub fn compare_logs(
    context: &mut Context<'_>,
    waits: &mut Waits,
    broker_id: BrokerId,
    comparisons: &[Comparison],
) -> Decision<Vec<Verdict>> {
    let image = context.image;
    let mut changes = BTreeMap::new();
    let mut judge = |comparison: &Comparison| {
        let at = comparison.at;
        let Some(partition) = current(image, comparison) else { return Verdict::Changed };
        let election = Election { image, partition, comparison };
        if partition.leader != broker_id {
            if election.may_stand(broker_id) {
                changes.extend(election.record(broker_id, LeaderRecoveryState::Recovered).map(|record| (at, record)));
            }
            return Verdict::Changed;
        }
        waits.0.remove(&at);
        let topic_name = &image.topics.by_id[&at.topic_id].name;
        let may_wait = comparison.waited_ms < comparison.timeout_ms
            && !is_unclean_leader_election_enabled(image, context.settings, topic_name);
        match election.choose(may_wait) {
            Ok((leader, state)) if leader == broker_id && state == partition.leader_recovery_state => Verdict::Lead,
            Ok((leader, recovery_state)) => {
                // This request may have been delayed, and the sender may be leading by now. If it was alone in the ISR,
                // it has to expand that before it commits anything, which raises the partition epoch. The reports are
                // then out of date, and must not elect another replica.
                if comparison.partition_epoch == partition.partition_epoch {
                    changes.extend(election.record(leader, recovery_state).map(|record| (at, record)));
                }
                Verdict::Changed
            }
            Err(awaited) => {
                waits.0.insert(at, Comparison { partition_epoch: partition.partition_epoch, ..comparison.clone() });
                Verdict::WaitFor(awaited)
            }
        }
    };
    let response = comparisons.iter().map(&mut judge).collect();
    let units = changes.into_iter().map(|(at, record)| partition_unit(at, record)).collect();
    Decision { units, response }
}

/// The partition, if it is still in the leader epoch of the comparison.
fn current<'a>(image: &'a Image, comparison: &Comparison) -> Option<&'a PartitionImage> {
    let partition = image.topics.partition(&comparison.at.topic_id, comparison.at.partition_id)?;
    (partition.leader_epoch == comparison.leader_epoch).then_some(partition)
}

/// The same, if it is still in the partition epoch too.
fn unchanged<'a>(image: &'a Image, comparison: &Comparison) -> Option<&'a PartitionImage> {
    current(image, comparison).filter(|partition| partition.partition_epoch == comparison.partition_epoch)
}

struct Election<'a> {
    image: &'a Image,
    partition: &'a PartitionImage,
    comparison: &'a Comparison,
}

impl Election<'_> {
    /// Whether a replica outside the ISR is to be elected for a partition without a leader.
    ///
    /// It was given every committed record. If it may have lost some, it has to compare its log with that of another such replica, so
    /// one has to be running. Otherwise the election would gain nothing, and the last member of the ISR could no longer lead by itself.
    fn may_stand(&self, replica: BrokerId) -> bool {
        let eligible = self.partition.eligible_replicas();
        let topic_id = self.comparison.at.topic_id;
        let topic_name = &self.image.topics.by_id[&topic_id].name;
        self.partition.leader == PartitionImage::NO_LEADER
            && eligible.contains(&replica)
            && self.can_lead(replica)
            && self.image.commits_nothing_alone(topic_name, replica)
            && !is_deletion_queued(self.image, &topic_id)
            && (self.comparison.sender_log == SenderLog::Complete
                || eligible.iter().any(|other| *other != replica && self.can_lead(*other)))
    }

    /// The leader and whether its election is unclean, or the replicas to wait for.
    fn choose(&self, may_wait: bool) -> Result<(BrokerId, LeaderRecoveryState), Vec<BrokerId>> {
        if self.is_alone_from_the_start() {
            return Ok((self.partition.leader, self.partition.leader_recovery_state));
        }
        let leader = self.most_complete_available();
        // An unclean election has given up the absent replicas already.
        let is_unclean = self.partition.leader_recovery_state == LeaderRecoveryState::Recovering;
        let awaited = if is_unclean { Vec::new() } else { self.may_have_more_than(leader) };
        let mut expected =
            Vec::from_iter(awaited.iter().copied().filter(|replica| !is_declared_lost(self.image, *replica)));
        if expected.is_empty() && !is_unclean {
            expected = self.have_reported_more_than(leader);
        }
        if may_wait && !expected.is_empty() {
            return Err(expected);
        }
        if self.comparison.waited_ms < ACTIVE_REPLICA_WAIT_MS.min(self.comparison.timeout_ms) {
            let mut active = self.silent(self.electable());
            active.retain(|replica| self.can_lead(*replica));
            if !active.is_empty() {
                return Err(active);
            }
        }
        let is_clean = awaited.is_empty() && !is_unclean;
        Ok((leader, if is_clean { LeaderRecoveryState::Recovered } else { LeaderRecoveryState::Recovering }))
    }

    /// The ISR has had one member since the partition was created, so no other replica has a record.
    fn is_alone_from_the_start(&self) -> bool {
        let PartitionImage { isr, leader_epoch, partition_epoch, .. } = self.partition;
        isr.len() == 1 && *leader_epoch == 0 && *partition_epoch == 0
    }

    /// The replicas that may have committed records which `leader` lacks: the holders that have not reported while
    /// reports are still needed, and otherwise the replicas that have reported a better log but cannot lead now.
    fn may_have_more_than(&self, leader: BrokerId) -> Vec<BrokerId> {
        let is_in_doubt = self.comparison.sender_log == SenderLog::InDoubt || self.contradicts_holders(leader);
        if is_in_doubt && !self.has_enough_reports() {
            return self.silent(&self.holders());
        }
        self.have_reported_more_than(leader)
    }

    /// Whether a replica has a later epoch than every holder. Either they have lost that epoch, or it was never committed.
    fn contradicts_holders(&self, replica: BrokerId) -> bool {
        let last_epoch = |replica: &BrokerId| self.comparison.log_ends.get(replica).map(|end| end.last_epoch);
        let of_holders = self.holders().iter().filter_map(last_epoch).max();
        of_holders >= Some(0) && last_epoch(&replica) > of_holders
    }

    fn have_reported_more_than(&self, leader: BrokerId) -> Vec<BrokerId> {
        let leader_end = self.candidates().find(|(replica, _)| *replica == leader).map(|(_, end)| end);
        self.candidates().filter(|(_, end)| Some(*end) > leader_end).map(|(replica, _)| replica).collect()
    }

    /// Makes a replica the leader and the only member of the ISR. The others rejoin when they have caught up with it.
    fn record(&self, leader: BrokerId, recovery_state: LeaderRecoveryState) -> Option<PartitionChangeRecord> {
        let at = self.comparison.at;
        let bump = self.partition.leader_epoch_bump(at.topic_id, at.partition_id)?;
        let mut record = PartitionChangeRecord {
            leader,
            isr: Some(vec![leader]),
            leader_recovery_state: recovery_state as i8,
            ..bump
        };
        // A member of the ISR that has lost the comparison does not become an eligible leader replica.
        let stays = |replica| recovery_state == LeaderRecoveryState::Recovered && self.partition.elr.contains(&replica);
        elr::fill_in(self.image, self.partition, &mut record, stays);
        Some(record)
    }

    /// The replicas among which one has every committed record.
    fn holders(&self) -> Vec<BrokerId> {
        self.partition.last_full_isr().unwrap_or_else(|| self.partition.replicas.clone())
    }

    /// At most one replica has lost records, so any two members of the last full ISR suffice. If that ISR is not known, all must report.
    fn has_enough_reports(&self) -> bool {
        match self.partition.last_full_isr() {
            Some(members) => members.len() - self.silent(&members).len() >= 2,
            None => self.silent(&self.partition.replicas).is_empty(),
        }
    }

    /// Those of `replicas` that have not reported.
    fn silent(&self, replicas: &[BrokerId]) -> Vec<BrokerId> {
        replicas.iter().copied().filter(|replica| !self.comparison.log_ends.contains_key(replica)).collect()
    }

    /// An ISR of several members can commit records without any change here, so only its members stay safe to elect.
    fn electable(&self) -> &[BrokerId] {
        if self.partition.isr.len() > 1 { &self.partition.isr } else { &self.partition.replicas }
    }

    /// The reports that count. A replica that left the ISR earlier can have a later epoch and still lack committed records, so it
    /// counts only if its log continues that of the best holder.
    fn candidates(&self) -> impl Iterator<Item = (BrokerId, LogEnd)> {
        let holders = self.holders();
        let report = |replica: &BrokerId| Some((*replica, *self.comparison.log_ends.get(replica)?));
        let holder_ends = || holders.iter().filter_map(report).map(|(_, end)| end);
        let best = holder_ends().max().unwrap_or(LogEnd::EMPTY);
        let expired_end = holder_ends().filter(|end| end.last_epoch < 0 && end.end_offset > 0).max();
        let takes_any = best == LogEnd::EMPTY || !self.has_enough_reports();
        let counts = move |(replica, end): &(BrokerId, LogEnd)| {
            (takes_any || holders.contains(replica) || end.continues(best))
                && expired_end.is_none_or(|expired| end.may_replace_expired(expired))
        };
        self.electable().iter().filter_map(report).filter(counts)
    }

    /// The best of the candidates that can lead now. It is the present leader if there is none.
    fn most_complete_available(&self) -> BrokerId {
        let present = self.partition.leader;
        let available = self.candidates().filter(|(replica, _)| *replica == present || self.can_lead(*replica));
        available.max_by_key(|(replica, end)| self.rank(*replica, *end)).map_or(present, |(replica, _)| replica)
    }

    /// The order of the candidates, of which the greatest leads.
    ///
    /// The later epoch wins before the longer log, because a long log of an earlier epoch may end with records that
    /// were never committed. Of equal logs, that of the present leader wins. Otherwise two replicas that are both in
    /// doubt could hand the partition back and forth for ever.
    fn rank(&self, replica: BrokerId, end: LogEnd) -> (LogEnd, bool) {
        (end, replica == self.partition.leader)
    }

    fn can_lead(&self, replica: BrokerId) -> bool {
        PartitionChange::new(self.image, self.comparison.at, self.partition).is_acceptable(replica)
    }
}
