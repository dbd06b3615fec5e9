//! The table in `docs/durability.md`: one producer, one partition and one failure for each of its cells.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use kedge_protocol::batch::BatchBuilder;
use parking_lot::Mutex;

use self::{Expected::*, Fault::*};
use super::{How, World, notice_panics};
use crate::{
    client::Client,
    load::{self, Topic},
    oracle::{Checked, Place},
    plan::{BROKERS, Event},
    site::BEGINNING_MS,
    tests::seed_count,
    witness::Witness,
};

pub(super) const PLACE: Place = Place { topic: "orders", partition: 0 };

/// A row of the table.
#[derive(Clone, Copy)]
struct Settings {
    acks: i16,
    min_insync_replicas: usize,
    flush: Option<(&'static str, &'static str)>,
}

const MIN_ISR_1: Settings = Settings { acks: -1, min_insync_replicas: 1, flush: None };
const ACKS_1: Settings = Settings { acks: 1, ..MIN_ISR_1 };
const MIN_ISR_2: Settings = Settings { min_insync_replicas: 2, ..MIN_ISR_1 };
const FLUSH_MS: Settings = Settings { flush: Some(("flush.ms", "1000")), ..MIN_ISR_2 };
const FLUSH_MESSAGES: Settings = Settings { flush: Some(("flush.messages", "1")), ..MIN_ISR_2 };

/// A column of the table.
#[derive(Clone, Copy)]
enum Fault {
    LeaderCrashes,
    AllCrash,
    LeaderLosesPower,
    AllLosePower,
}

// For how many milliseconds before the fault the followers cannot reach the leader.
const HEALTHY: u64 = 0;
/// The followers are still in the ISR.
const LAGGING: u64 = 300;
/// The leader is alone in the ISR.
const ALONE: u64 = 2_000;
const ANY: &[u64] = &[HEALTHY, LAGGING, ALONE];

/// The longest that a follower takes to fetch a record.
const FETCH_MS: u64 = 100;
const LOAD_MS: u64 = 2_500;
/// Longer than a broker session.
const DOWNTIME_MS: u64 = 1_200;

/// A cell of the table. If it expects a loss, at least one seed must show it.
#[derive(Clone, Copy, PartialEq)]
enum Expected {
    NoLoss,
    /// Only of records that were acknowledged at most this many milliseconds before the fault.
    LossWithin(u64),
    Loss,
}

macro_rules! cases {
    ($($name:ident: $settings:expr, $fault:expr, $isolation:expr, $expected:expr;)*) => {$(
        #[test]
        fn $name() {
            check($settings, $fault, $isolation, $expected);
        }
    )*};
}

cases! {
    acks_1_leader_crashes: ACKS_1, LeaderCrashes, &[LAGGING], LossWithin(LAGGING + FETCH_MS);
    acks_1_leader_loses_power: ACKS_1, LeaderLosesPower, &[LAGGING], LossWithin(LAGGING + FETCH_MS);
    acks_1_all_lose_power: ACKS_1, AllLosePower, &[HEALTHY], Loss;

    min_isr_1_leader_crashes: MIN_ISR_1, LeaderCrashes, ANY, NoLoss;
    min_isr_1_all_crash: MIN_ISR_1, AllCrash, ANY, NoLoss;
    min_isr_1_leader_loses_power: MIN_ISR_1, LeaderLosesPower, &[HEALTHY, LAGGING], NoLoss;
    min_isr_1_last_replica_loses_power: MIN_ISR_1, LeaderLosesPower, &[ALONE], Loss;
    min_isr_1_all_lose_power: MIN_ISR_1, AllLosePower, &[HEALTHY], Loss;

    min_isr_2_leader_crashes: MIN_ISR_2, LeaderCrashes, ANY, NoLoss;
    min_isr_2_all_crash: MIN_ISR_2, AllCrash, ANY, NoLoss;
    min_isr_2_leader_loses_power: MIN_ISR_2, LeaderLosesPower, ANY, NoLoss;
    min_isr_2_all_lose_power: MIN_ISR_2, AllLosePower, &[HEALTHY], Loss;

    flush_ms_all_crash: FLUSH_MS, AllCrash, ANY, NoLoss;
    flush_ms_leader_loses_power: FLUSH_MS, LeaderLosesPower, ANY, NoLoss;
    // The interval, and up to a second until the broker checks it.
    flush_ms_all_lose_power: FLUSH_MS, AllLosePower, &[HEALTHY], LossWithin(2_000);

    flush_messages_all_crash: FLUSH_MESSAGES, AllCrash, ANY, NoLoss;
    flush_messages_leader_loses_power: FLUSH_MESSAGES, LeaderLosesPower, ANY, NoLoss;
    flush_messages_all_lose_power: FLUSH_MESSAGES, AllLosePower, ANY, NoLoss;
}

fn check(settings: Settings, fault: Fault, isolation_ms: &[u64], expected: Expected) {
    let mut has_lost = false;
    for (seed, isolated_ms) in (0..seed_count(3, 12)).zip(isolation_ms.iter().cycle()) {
        notice_panics();
        let mut world = World::new(seed, How::default(), Arc::default());
        let outcome = world.oldest_loss(settings, fault, *isolated_ms);
        let trace = world.witness.take_trace().join("\n");
        let Some(age) = outcome.unwrap_or_else(|problem| panic!("{trace}\nseed {seed}: {problem}")) else { continue };
        let is_allowed = match expected {
            NoLoss => false,
            LossWithin(limit_ms) => age <= Duration::from_millis(limit_ms),
            Loss => true,
        };
        assert!(is_allowed, "{trace}\nseed {seed}: lost a record that was acknowledged {age:?} before the fault");
        has_lost = true;
    }
    assert!(has_lost || expected == NoLoss, "no seed lost a record, so the fault had no effect");
}

/// Offset and value of each acknowledged record, with the time of the acknowledgement.
pub(super) type Acknowledged = Arc<Mutex<Vec<((i64, String), Duration)>>>;

pub(super) async fn produce(mut client: Client, witness: Arc<Witness>, acks: i16, acknowledged: Acknowledged) {
    for number in (0_u64..).take_while(|_| !witness.is_calm()) {
        let value = number.to_string();
        let mut batch = BatchBuilder::new(0);
        batch.append(BEGINNING_MS, None, Some(value.as_bytes()), &[]);
        if let Ok(offset) = load::send(&mut client, PLACE, None, acks, &batch.build()).await {
            acknowledged.lock().push(((offset, value), witness.now()));
        }
        client.pause(150).await;
    }
    witness.ends();
}

impl World {
    /// Runs one case. Returns how long before the fault the oldest lost record was acknowledged.
    fn oldest_loss(&mut self, settings: Settings, fault: Fault, isolated_ms: u64) -> Result<Option<Duration>, String> {
        BROKERS.into_iter().for_each(|broker_id| self.start(broker_id));
        let Settings { acks, min_insync_replicas, flush } = settings;
        let topic = Topic { name: PLACE.topic, partitions: 1, replicas: 3, min_insync_replicas, is_unclean: false };
        self.client("admin", |client, witness| async move { load::create(client, witness, &topic, flush).await });
        self.run_until("no topic", World::is_replicated)?;
        let acknowledged = Acknowledged::default();
        self.client("producer", |client, witness| produce(client, witness, acks, acknowledged.clone()));
        let load_ms = LOAD_MS + self.random.below(1_000) as u64;
        self.run_for(load_ms)?;

        let leader = self.image().topics.get(PLACE.topic).expect("it was created").partitions[&0].leader;
        let followers = BROKERS.into_iter().filter(|broker_id| *broker_id != leader);
        followers.clone().for_each(|follower| self.inject(Event::Cut(leader, follower)));
        self.run_for(isolated_ms)?;
        assert_eq!(self.isr_size(), if isolated_ms == ALONE { 1 } else { BROKERS.len() });
        let failed_at = self.now;
        self.witness.calm_down();
        match fault {
            LeaderCrashes => self.inject(Event::Crash(leader)),
            LeaderLosesPower => self.inject(Event::PowerLoss(leader)),
            AllCrash => BROKERS.into_iter().for_each(|broker_id| self.inject(Event::Crash(broker_id))),
            AllLosePower => BROKERS.into_iter().for_each(|broker_id| self.inject(Event::PowerLoss(broker_id))),
        }
        self.run_for(DOWNTIME_MS)?;
        followers.for_each(|follower| self.inject(Event::Mend(leader, follower)));
        BROKERS.into_iter().for_each(|broker_id| self.inject(Event::Start(broker_id)));
        self.run_until("does not recover", World::is_replicated)?;

        let replicas = BROKERS.map(|broker_id| {
            let log = self.log(broker_id, PLACE).expect("all brokers are up");
            let bytes = log.read(0, usize::MAX, i64::MAX, true).and_then(|all| all.read_bytes());
            BTreeSet::from_iter(load::values(&bytes.expect("the log can be read")))
        });
        if replicas.iter().any(|replica| *replica != replicas[0]) {
            return Err(format!("the replicas differ: {replicas:?}"));
        }
        let acknowledged = acknowledged.lock();
        assert!(acknowledged.len() >= 10, "only {} records were acknowledged", acknowledged.len());
        let oldest_lost = acknowledged.iter().find(|(record, _)| !replicas[0].contains(record));
        Ok(oldest_lost.map(|(_, acknowledged_at)| failed_at.saturating_sub(*acknowledged_at)))
    }

    pub(super) fn run_for(&mut self, duration_ms: u64) -> Checked {
        let end = self.now + Duration::from_millis(duration_ms);
        while self.now < end {
            self.step()?;
        }
        Ok(())
    }

    pub(super) fn isr_size(&self) -> usize {
        self.image().topics.get(PLACE.topic).map_or(0, |topic| topic.partitions[&0].isr.len())
    }

    /// The clients have finished, and all replicas are in the ISR with the same log end offset.
    pub(super) fn is_replicated(&self) -> bool {
        let ends = BROKERS.map(|broker_id| self.log(broker_id, PLACE).map(|log| log.log_end_offset()));
        self.witness.is_idle()
            && self.isr_size() == BROKERS.len()
            && ends.iter().all(|end| end.is_some() && *end == ends[0])
    }
}
