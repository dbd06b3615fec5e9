//! A rollback with a fault at a random moment. Afterwards every broker has to follow ZooKeeper, and know what it has missed.

use std::time::Duration;

use kedge_metadata_state::Authority;

use super::{Checked, Cluster, Problem, SETTLE_TIMEOUT, VOTERS, operator::Goal};
use crate::plan::BROKERS;

/// A little longer than a rollback takes without faults.
const FAULT_WINDOW: Duration = Duration::from_millis(500);
/// How long a partition lasts after the topics' creation has begun. A broker that follows the log holds each push for 10 s, and the
/// two pushes about the new topics come after the three with which a controller begins.
const PARTITION_SECONDS: [u64; 4] = [1, 12, 52, 52];
const LONGEST_DELAY_OF_CREATION: Duration = Duration::from_secs(3);
const LONGEST_PAUSE_OF_COMMITS: Duration = Duration::from_secs(1);

impl Cluster {
    pub(super) fn roll_back(&mut self, fault: fn(&mut Cluster) -> Checked) -> Checked {
        self.set_goal(Goal::RollBack);
        let delay = self.random_duration(FAULT_WINDOW);
        self.run_for(delay)?;
        fault(self)?;
        self.run_until(SETTLE_TIMEOUT, Cluster::check_rolled_back)
    }

    /// One or two brokers lose the controllers, and topics are created meanwhile.
    pub(super) fn cut_off_brokers(&mut self) -> Checked {
        for _ in 0..1 + self.random.below(2) {
            let broker_id = self.random.one_of(&BROKERS);
            self.links.separate(&mut self.random, broker_id, &VOTERS);
        }
        let duration = Duration::from_secs(self.random.one_of(&PARTITION_SECONDS));
        let before_creation = self.random_duration(LONGEST_DELAY_OF_CREATION);
        self.run_for(before_creation)?;
        self.create_topics();
        self.run_for(duration)?;
        if self.stores.controller.broker_id().is_some() && self.check_brokers_left_log().is_err() {
            self.witness.tell("a broker follows the metadata log under a ZooKeeper controller");
        }
        self.links.heal();
        Ok(())
    }

    /// All brokers, or some of them, are killed and started again at once.
    pub(super) fn restart_brokers(&mut self) -> Checked {
        let mut victims = BROKERS.to_vec();
        for _ in 0..self.random.one_of(&[0, 0, 1, 2]) {
            victims.remove(self.random.below(victims.len()));
        }
        self.restart(&victims);
        if self.random.one_in(2) {
            // While the quorum cannot commit, the brokers start on a log that the rollback is about to end.
            VOTERS.into_iter().for_each(|voter_id| self.links.separate(&mut self.random, voter_id, &VOTERS));
            let pause = self.random_duration(LONGEST_PAUSE_OF_COMMITS);
            self.run_for(pause)?;
            self.links.heal();
        }
        Ok(())
    }

    fn check_rolled_back(&self) -> Checked {
        self.check_goal_reached()?;
        self.check_brokers_left_log()
    }

    fn check_brokers_left_log(&self) -> Checked {
        for broker_id in BROKERS {
            if self.services(broker_id)?.image.load().stamp.authority != Authority::ZooKeeper {
                return Err(Problem::GoalNotReached(Goal::RollBack));
            }
        }
        Ok(())
    }
}
