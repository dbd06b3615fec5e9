//! Full, partial and one-way partitions between the voters, while the brokers reach all of them.

use std::time::Duration;

use kedge_metadata_state::BrokerId;
use kedge_migration::state::{DriverState, resumed};

use super::{Checked, Cluster, Problem, SETTLE_TIMEOUT, STEP, VOTERS, links::Links, nodes::Term};
use crate::plan::BROKERS;

const PARTITION_COUNT: usize = 2;
/// 1.5 times `controller.quorum.fetch.timeout.ms`, and two steps for a message that had crossed its link when that failed.
const RESIGNATION_TIMEOUT: Duration = Duration::from_secs(3).saturating_add(STEP).saturating_add(STEP);
/// For the resignation, the election and the brokers' search. A broker's session must not expire meanwhile.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(9);
/// Some partitions and pauses end before the leader resigns, others after.
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

fn has_majority(links: &Links, voter_id: BrokerId) -> bool {
    VOTERS.into_iter().filter(|other| links.connects(voter_id, *other)).count() > VOTERS.len() / 2
}

impl Cluster {
    pub(super) fn partition_quorum(&mut self) -> Checked {
        for _ in 0..PARTITION_COUNT {
            self.separate_voters();
            let has_quorum = VOTERS.into_iter().any(|voter_id| has_majority(&self.links, voter_id));
            if has_quorum && !self.random.one_in(4) {
                self.run_until(FAILOVER_TIMEOUT, Cluster::check_brokers_follow_leader)?;
                self.create_topics();
                self.run_until(SETTLE_TIMEOUT, Cluster::check_settled)?;
            }
            self.pause()?;
            self.links.heal();
            self.pause()?;
        }
        self.run_until(FAILOVER_TIMEOUT, Cluster::check_brokers_follow_leader)
    }

    fn pause(&mut self) -> Checked {
        let duration = self.random_duration(LONGEST_PAUSE);
        self.run_for(duration)
    }

    /// Separates one voter, mostly the leader, from one or both of the others. Now and then those two lose each other as well.
    fn separate_voters(&mut self) {
        let any_voter = self.random.one_of(&VOTERS);
        let prefers_leader = !self.random.one_in(4);
        let voter_id = self.leader().filter(|_| prefers_leader).map_or(any_voter, |(leader_id, _)| leader_id);
        let others: Vec<_> = VOTERS.into_iter().filter(|other| *other != voter_id).collect();
        let one_other = [self.random.one_of(&others)];
        let peers = if self.random.one_in(4) { &one_other[..] } else { &others };
        self.links.separate(&mut self.random, voter_id, peers);
        if self.random.one_in(6) {
            self.links.separate(&mut self.random, others[0], &others[1..]);
        }
    }

    /// The leader in the highest epoch, and that epoch.
    pub(super) fn leader(&self) -> Option<(BrokerId, i32)> {
        let leaders = self.controllers.iter().filter_map(|(id, controller)| Some((*id, controller.term?.leader_epoch)));
        leaders.max_by_key(|(_, leader_epoch)| *leader_epoch)
    }

    fn check_brokers_follow_leader(&self) -> Checked {
        let leader = self.leader().filter(|(leader_id, _)| has_majority(&self.links, *leader_id));
        let (leader_id, leader_epoch) = leader.ok_or(Problem::NoLeader)?;
        for broker_id in BROKERS {
            let broker_epoch = self.services(broker_id)?.image.load().stamp.controller_epoch;
            if broker_epoch != leader_epoch {
                return Err(Problem::BrokerMissesLeader { broker_id, broker_epoch, leader_id, leader_epoch });
            }
        }
        Ok(())
    }

    /// Records who answers as the leader, and whether one does so for too long without a majority.
    pub(super) fn watch_leaders(&mut self) -> Checked {
        for (&leader_id, controller) in &mut self.controllers {
            let before = controller.term.take();
            let Some(leader_epoch) = controller.led_epoch() else {
                if before.is_some() {
                    self.witness.tell(format_args!("controller {leader_id} stops leading"));
                }
                continue;
            };
            let had_majority_at = match before.filter(|before| before.leader_epoch == leader_epoch) {
                // A paused process cannot resign.
                Some(_) if has_majority(&self.links, leader_id) || controller.process.is_hanging() => self.now,
                Some(before) => before.had_majority_at,
                None => {
                    let image = controller.committed_metadata().map(|(_, image)| image);
                    let state = image.and_then(|image| resumed(&image)).unwrap_or(DriverState::Standby);
                    self.witness
                        .tell(format_args!("controller {leader_id} leads in epoch {leader_epoch}, from {state:?}"));
                    if *self.leaders.entry(leader_epoch).or_insert(leader_id) != leader_id {
                        return Err(Problem::TwoLeaders(leader_epoch));
                    }
                    self.now
                }
            };
            controller.term = Some(Term { leader_epoch, had_majority_at });
            let duration = self.now - had_majority_at;
            if duration > RESIGNATION_TIMEOUT {
                self.late_resignation.get_or_insert(Problem::LeaderWithoutMajority { leader_id, duration });
            }
        }
        Ok(())
    }
}
