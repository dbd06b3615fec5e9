//! A run with a share group: its members, and the checks at the end.

use std::time::Duration;

use kedge_metadata_state::BrokerId;
use kedge_metadata_store::planted::{PlantedBug, with_bug};

use super::{How, Metadata, World};
use crate::{
    load::{self, Producing, TOPICS, places},
    oracle::{Checked, Place},
    plan::{BROKERS, CONTROLLERS, Event},
    queue::{self, MEMBERS_PER_PARTITION, Member},
    quorum::Agreed,
};

impl World {
    fn create_share_group(&mut self) -> Result<Agreed, String> {
        self.client("admin", queue::create);
        self.run_until("no share group", |world| world.witness.is_idle())?;
        let Metadata::Quorum { agreed, .. } = &self.metadata else { panic!("share groups need KRaft mode") };
        Ok(agreed.clone())
    }

    pub(super) fn begin_share_group(&mut self) -> Checked {
        let agreed = self.create_share_group()?;
        for (place, number) in places(false).flat_map(|place| (0..MEMBERS_PER_PARTITION).map(move |it| (place, it))) {
            self.client("member", |client, witness| {
                Member { client, witness, agreed: agreed.clone(), place, number }.work()
            });
            // It never ends, so nobody waits for it.
            self.witness.ends();
        }
        Ok(())
    }

    fn first_due(&self) -> Option<(Place, i64)> {
        let due = |place| self.witness.report(|oracle| oracle.deliveries.first_due(place, self.end(BROKERS[0], place)));
        places(false).find_map(|place| Some((place, due(place)?)))
    }

    /// Every record is delivered. Brokers that then load the state anew deliver no accepted record again.
    pub(super) fn check_share_group(&mut self) -> Checked {
        self.run_until("a record is not delivered", |world| world.first_due().is_none())
            .map_err(|problem| format!("{problem}\nthe first due record is {:?}", self.first_due()))?;
        BROKERS.into_iter().for_each(|broker_id| self.inject(Event::Crash(broker_id)));
        BROKERS.into_iter().for_each(|broker_id| self.start(broker_id));
        self.run_until("does not recover", World::is_at_rest)?;
        self.run_to(self.now + Duration::from_secs(1))
    }

    fn run_to(&mut self, time: Duration) -> Checked {
        self.run_until("time stands still", |world| world.now >= time)
    }

    /// Starts a member that stays with the partition's present leader, and returns that.
    fn start_member(&mut self, agreed: &Agreed, place: Place, number: usize, pace: Option<Duration>) -> BrokerId {
        let partition =
            self.image().topics.get(place.topic).expect("it was created").partitions[&place.partition].clone();
        let (agreed, leader) = (agreed.clone(), (partition.leader, partition.leader_epoch));
        self.client("member", |client, witness| async move {
            Member { client, witness, agreed, place, number }.run_session((number, 0), leader, pace).await;
        });
        partition.leader
    }

    /// A leader has records that nobody has fetched when it is cut off from all but the clients. Its member fetches again after the
    /// successor has confirmed those records.
    fn fetch_from_a_former_leader(mut self) -> Checked {
        let (place, pace) = (Place { topic: TOPICS[0].name, partition: 0 }, Duration::from_secs(12));
        BROKERS.into_iter().for_each(|broker_id| self.start(broker_id));
        for topic in &TOPICS {
            self.client("admin", |client, witness| load::create(client, witness, topic, None));
        }
        let agreed = self.create_share_group()?;
        let (began, former) = (self.now, self.start_member(&agreed, place, 0, Some(pace)));
        self.run_to(began + Duration::from_secs(1))?;
        self.client("plain", |client, witness| {
            load::produce(client, witness, place, Producing::Plain(-1), 3, "plain".to_owned())
        });
        self.run_to(began + Duration::from_secs(2))?;
        self.witness.calm_down();
        self.run_to(began + Duration::from_secs(3))?;
        for other in BROKERS.into_iter().chain(CONTROLLERS).filter(|id| *id != former) {
            self.inject(Event::Cut(former, other));
            self.inject(Event::Cut(other, former));
        }
        self.run_to(began + Duration::from_secs(7))?;
        assert_ne!(self.start_member(&agreed, place, 1, None), former);
        self.run_to(began + pace - Duration::from_secs(1))?;
        let end = self.end(former, place);
        assert!(end > 0 && self.witness.report(|oracle| oracle.deliveries.first_due(place, end)).is_none());
        self.run_to(began + pace + Duration::from_secs(2))
    }
}

#[test]
fn a_former_leader_delivers_nothing_that_its_successor_has_confirmed() {
    let how = How { has_kafka_4: true, has_share_group: true, ..How::default() };
    let run = |bug| with_bug(bug, || World::new(0, how, Default::default()).fetch_from_a_former_leader());
    assert_eq!(run(None), Ok(()));
    assert!(run(Some(PlantedBug::FormerLeaderDelivers)).unwrap_err().contains("is delivered after its acceptance"));
}
