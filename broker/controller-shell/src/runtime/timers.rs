//! What the controller does by itself: fence silent brokers, give leaderships back, rescue partitions whose topic allows it, keep the
//! log moving, finish deletions.

use std::time::Duration;

use kedge_controller::{Context, Decision, brokers, delegation_tokens, election, rebalance};
use kedge_metadata_state::{Authority, Image, MonotonicTime};
use kedge_metadata_store::Position;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at, sleep_until};
use tracing::warn;

use super::{
    SoftState,
    gate::Kind,
    heartbeats_count,
    item::{self, Item},
};

/// How often it looks.
const BEAT: Duration = Duration::from_millis(500);
/// A NoOp record that is due so soon after a beat is written with it: one wake-up, not two.
const EARLY_NO_OP: Duration = Duration::from_millis(50);
/// The first balance of a term comes early: brokers have just come back.
const FIRST_REBALANCE: Duration = Duration::from_secs(5);
/// How often a quorum's controller looks for partitions that need an unclean election. A change of brokers or configs elects at once, so
/// this finds only what such a change could not commit.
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

    /// Waits for the next beat, or for the log's idle timeout at `position`. Cancel-safe.
    pub(super) async fn wait(&mut self, authority: Authority, position: Position) {
        let idle_ends = self.idle.ends_at(position).filter(|_| heartbeats_count(authority));
        tokio::select! {
            biased;
            _ = self.beat.tick() => {}
            () = sleep_until(idle_ends.unwrap_or_else(Instant::now)), if idle_ends.is_some() => self.beat.reset(),
        }
    }

    /// What is to be done after that. Nothing that may take long is among it without a reason.
    pub(super) fn due(&mut self, image: &Image, soft: &SoftState, now: MonotonicTime) -> Vec<Box<dyn Item>> {
        let mut items: Vec<Box<dyn Item>> = Vec::new();
        if heartbeats_count(image.dialect.authority) {
            if self.idle.max_interval.is_some_and(|max| self.idle.since.elapsed() + EARLY_NO_OP >= max) {
                // From now on, also if it is not admitted.
                self.idle.since = Instant::now();
                items.push(item::no_op());
            }
            if soft.liveness.stale_broker(image, now).is_some() {
                items.push(item::scan(Kind::Membership, fence_one_stale_broker));
            }
            if Instant::now() >= self.next_unclean_election {
                self.next_unclean_election = Instant::now() + UNCLEAN_ELECTION_INTERVAL;
                items.push(item::scan(Kind::Content, |context, _| election::elect_unclean_leaders(context)));
            }
        } else {
            if !image.sidecar.topic_deletions.is_empty() {
                items.push(item::internal(Kind::Content, |context, soft| soft.deletions.finish(context)));
            }
            if soft.presumed_dead.due(now).is_some() {
                items.push(item::internal(Kind::Membership, |context, soft| soft.presumed_dead.recall_one(context)));
            }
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

/// Responds whether a broker's session had expired.
fn fence_one_stale_broker(context: &mut Context<'_>, soft: &mut SoftState) -> Decision<bool> {
    let decision = brokers::fence_one_stale_broker(context, &mut soft.liveness);
    if let Some(broker_id) = decision.response {
        let session_timeout_ms = context.settings.broker_session_timeout_ms;
        warn!(broker_id, session_timeout_ms, "[Controller] fencing a broker, because its session has timed out");
    }
    decision.map(|fenced| fenced.is_some())
}

#[cfg(test)]
mod tests {
    use kedge_controller::liveness::Liveness;
    use kedge_metadata_state::{Dialect, MetadataVersion};

    use super::*;

    /// How often in a minute an idle controller wakes, and how many records it writes; each takes the disk 3 ms.
    async fn idle_minute(dialect: Dialect) -> (usize, i64) {
        let image = Image::empty(dialect);
        let now = MonotonicTime::from_ms(0);
        let soft = SoftState::new(Liveness::activate(&image, 9_000, now, 0));
        let mut timers = Timers::new(Duration::from_secs(300), Duration::from_millis(500), None);
        timers.next_rebalance += Duration::from_secs(300);
        let (began, mut wakes, mut position) = (Instant::now(), 0, Position(0));
        while began.elapsed() < Duration::from_secs(60) {
            timers.wait(image.dialect.authority, position).await;
            wakes += 1;
            for item in timers.due(&image, &soft, now) {
                assert!(item.is_brief());
                tokio::time::sleep(Duration::from_millis(3)).await;
                position.0 += 1;
            }
        }
        (wakes, position.0)
    }

    #[tokio::test(start_paused = true)]
    async fn an_idle_controller_wakes_once_a_beat_and_sets_no_thread_free() {
        assert_eq!(idle_minute(Dialect::kraft(MetadataVersion::LATEST)).await, (120, 120));
        assert_eq!(idle_minute(Dialect::ZOOKEEPER).await, (120, 0));
    }
}
