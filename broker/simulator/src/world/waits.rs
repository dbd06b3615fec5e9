//! The last in-sync replica returns with an empty disk, and the complete replicas return late or never.

use std::sync::Arc;

use kedge_metadata_state::BrokerId;
use kedge_protocol::messages::ElectLeadersRequest;

use super::{
    How, World,
    durability::{Acknowledged, PLACE, produce},
    notice_panics, read_all,
};
use crate::{
    client::Client,
    load::{self, Topic},
    oracle::Checked,
    plan::{BROKERS, Event},
    witness::Witness,
};

const TOPIC: Topic = Topic { name: PLACE.topic, partitions: 1, replicas: 3, min_insync_replicas: 2, is_unclean: false };
const LOAD_MS: u64 = 2_500;
const OUTAGE_MS: u64 = 6 * 60_000;
const UNCLEAN_ELECTION: i8 = 1;

/// What there is when the wait has begun.
struct Outage {
    /// The broker with the empty disk.
    candidate: BrokerId,
    /// The offset and value of each acknowledged record.
    records: Vec<(i64, String)>,
}

fn in_both_modes(case: fn(&mut World, Outage) -> Checked) {
    for is_on_zookeeper in [false, true] {
        notice_panics();
        let mut world = World::new(0, How { is_on_zookeeper, ..How::default() }, Arc::default());
        if let Err(problem) = world.lose_last_replica().and_then(|outage| case(&mut world, outage)) {
            panic!("{}\nis_on_zookeeper={is_on_zookeeper}: {problem}", world.witness.take_trace().join("\n"));
        }
    }
}

#[test]
fn replicas_that_return_after_a_long_outage_keep_every_record() {
    in_both_modes(|world, Outage { records, .. }| {
        world.run_for(OUTAGE_MS)?;
        BROKERS.into_iter().for_each(|broker_id| world.inject(Event::Start(broker_id)));
        world.run_until("does not recover", World::is_replicated)?;
        for broker_id in BROKERS {
            let kept = load::values(&read_all(&world.log(broker_id, PLACE).expect("all brokers are up"))?);
            let lost = records.iter().filter(|record| !kept.contains(record)).count();
            assert_eq!(lost, 0, "of {} records, on broker {broker_id}", records.len());
        }
        Ok(())
    });
}

#[test]
fn an_unclean_election_ends_the_wait_for_brokers_that_never_return() {
    in_both_modes(|world, Outage { candidate, .. }| {
        world.client("operator", |client, witness| elect_uncleanly(client, witness, candidate));
        world.run_until("the wait goes on", |world| {
            world.witness.is_idle() && world.awaited_by(candidate).is_some_and(|awaited| awaited.is_empty())
        })?;
        assert_eq!(world.services(candidate).expect("it runs").replicas.gauges().led_partitions, 1);
        Ok(())
    });
}

pub(super) async fn elect_uncleanly(mut client: Client, witness: Arc<Witness>, broker_id: BrokerId) {
    let request = ElectLeadersRequest { election_type: UNCLEAN_ELECTION, topic_partitions: None, timeout_ms: 1_000 };
    let response = client.ask(broker_id, 1, &request).await.expect("the broker answers");
    let results = response.replica_election_results.iter().flat_map(|topic| &topic.partition_result);
    assert_eq!(Vec::from_iter(results.map(|result| result.error_code)), [0]);
    witness.ends();
}

impl World {
    fn lose_last_replica(&mut self) -> Result<Outage, String> {
        BROKERS.into_iter().for_each(|broker_id| self.start(broker_id));
        self.client("admin", |client, witness| load::create(client, witness, &TOPIC, None));
        self.run_until("no topic", World::is_replicated)?;
        let acknowledged = Acknowledged::default();
        self.client("producer", |client, witness| produce(client, witness, -1, acknowledged.clone()));
        self.run_for(LOAD_MS)?;
        self.witness.calm_down();
        self.run_until("the producer does not end", World::is_replicated)?;
        let records = Vec::from_iter(acknowledged.lock().iter().map(|(record, _)| record.clone()));
        assert!(records.len() >= 10, "only {} records were acknowledged", records.len());

        let candidate = self.image().topics.get(PLACE.topic).expect("it was created").partitions[&0].leader;
        for follower in BROKERS.into_iter().filter(|broker_id| *broker_id != candidate) {
            let isr_size = self.isr_size();
            self.inject(Event::Crash(follower));
            self.run_until("the ISR does not shrink", |world| world.isr_size() < isr_size)?;
        }
        self.inject(Event::LoseDisk(candidate));
        self.start(candidate);
        self.run_until("the partition does not wait", |world| {
            world.awaited_by(candidate).is_some_and(|awaited| awaited.iter().any(|brokers| !brokers.is_empty()))
        })?;
        Ok(Outage { candidate, records })
    }

    /// For each partition of which this broker is the candidate, the brokers that it waits for.
    fn awaited_by(&self, broker_id: BrokerId) -> Option<Vec<Vec<BrokerId>>> {
        Some(self.services(broker_id)?.replicas.gauges().awaited_brokers)
    }
}
