//! What the controller does by itself: fence silent brokers, give leaderships back, rescue partitions whose topic allows it, keep the
//! log moving, finish deletions.

use std::time::Duration;

use kedge_controller::{Decision, DecisionUnit, Subject, brokers, delegation_tokens, election, rebalance};
use kedge_metadata_state::{
    Authority, Record,
    records::{MetadataRecord, NoOpRecord},
};
use kedge_metadata_store::Position;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at, sleep_until};

use super::{
    gate::Kind,
    heartbeats_count,
    item::{self, Item},
};

/// How often it looks.
const BEAT: Duration = Duration::from_millis(500);
/// The first balance of a reign comes early: brokers have just come back.
const FIRST_REBALANCE: Duration = Duration::from_secs(5);
/// How often a quorum's controller looks for leaderless partitions that may be led uncleanly (Kafka's internal key
/// `unclean.leader.election.interval.ms`).
const UNCLEAN_ELECTION_INTERVAL: Duration = Duration::from_secs(300);

pub(super) struct Timers {
    beat: Interval,
    rebalance_interval: Duration,
    next_rebalance: Instant,
    next_unclean_election: Instant,
    /// None: there are no tokens.
    token_check_interval: Option<Duration>,
    next_token_check: Instant,
    idle: Idle,
}

/// How long nothing was committed.
struct Idle {
    /// `metadata.max.idle.interval.ms`; none for never.
    max_interval: Option<Duration>,
    position: Option<Position>,
    since: Instant,
}

impl Idle {
    /// When the log that stands at `position` has been still for too long.
    fn ends_at(&mut self, position: Position) -> Option<Instant> {
        if self.position.replace(position) != Some(position) {
            self.since = Instant::now();
        }
        Some(self.since + self.max_interval?)
    }
}

impl Timers {
    pub(super) fn new(
        rebalance_interval: Duration,
        max_idle_interval: Duration,
        token_check_interval: Option<Duration>,
    ) -> Timers {
        let mut beat = interval_at(Instant::now() + BEAT, BEAT);
        beat.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let first = FIRST_REBALANCE.min(rebalance_interval);
        let max_interval = (!max_idle_interval.is_zero()).then_some(max_idle_interval);
        let idle = Idle { max_interval, position: None, since: Instant::now() };
        Timers {
            beat,
            rebalance_interval,
            next_rebalance: Instant::now() + first,
            next_unclean_election: Instant::now() + UNCLEAN_ELECTION_INTERVAL,
            token_check_interval,
            next_token_check: Instant::now(),
            idle,
        }
    }

    /// Waits for the next beat, or for the end of the log's patience at `position`; what is due then. Cancel-safe.
    pub(super) async fn due(&mut self, authority: Authority, position: Position) -> Vec<Box<dyn Item>> {
        let idle_ends = self.idle.ends_at(position).filter(|_| heartbeats_count(authority));
        tokio::select! {
            biased;
            _ = self.beat.tick() => {}
            () = sleep_until(idle_ends.unwrap_or_else(Instant::now)), if idle_ends.is_some() => {
                // From now on, also if it is not admitted.
                self.idle.since = Instant::now();
                return vec![item::internal(Kind::Membership, |_, _| Decision { units: vec![no_op()], response: () })];
            }
        }
        let mut items: Vec<Box<dyn Item>> = Vec::new();
        if heartbeats_count(authority) {
            items.push(item::scan(Kind::Membership, |context, soft| {
                brokers::fence_one_stale_broker(context, &mut soft.liveness).map(|fenced| fenced.is_some())
            }));
            if Instant::now() >= self.next_unclean_election {
                self.next_unclean_election = Instant::now() + UNCLEAN_ELECTION_INTERVAL;
                items.push(item::scan(Kind::Content, |context, _| election::elect_unclean_leaders(context)));
            }
        } else {
            items.push(item::internal(Kind::Content, |context, soft| soft.deletions.finish(context)));
            items.push(item::internal(Kind::Membership, |context, soft| soft.presumed_dead.recall_one(context)));
        }
        if let Some(interval) = self.token_check_interval.filter(|_| Instant::now() >= self.next_token_check) {
            self.next_token_check = Instant::now() + interval;
            items.push(item::internal(Kind::Content, |context, _| delegation_tokens::remove_expired_tokens(context)));
        }
        if Instant::now() >= self.next_rebalance {
            self.next_rebalance = Instant::now() + self.rebalance_interval;
            items.push(item::scan(Kind::Content, |context, _| rebalance::rebalance_leaders(context)));
        }
        items
    }
}

/// Lets followers of a still log see that it is alive (KIP-835). Kafka writes one every interval, busy or not; a log that moves
/// shows it by that.
fn no_op() -> DecisionUnit {
    DecisionUnit {
        subject: Subject::Cluster,
        records: vec![Record::Metadata(MetadataRecord::NoOp(NoOpRecord::default()))],
    }
}
