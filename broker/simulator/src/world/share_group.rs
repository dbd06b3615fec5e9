//! A run with a share group: its members, and the checks at the end.

use std::time::Duration;

use super::{Metadata, World};
use crate::{
    load::places,
    oracle::{Checked, Place},
    plan::{BROKERS, Event},
    queue::{self, MEMBERS_PER_PARTITION, Member},
};

impl World {
    pub(super) fn begin_share_group(&mut self) -> Checked {
        self.client("admin", queue::create);
        self.run_until("no share group", |world| world.witness.is_idle())?;
        let Metadata::Quorum { agreed, .. } = &self.metadata else { panic!("share groups need KRaft mode") };
        let agreed = agreed.clone();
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
        let until = self.now + Duration::from_secs(1);
        self.run_until("time stands still", |world| world.now >= until)
    }
}
