//! Links that fail while the processes live, and ZooKeeper requests that are lost one at a time.
//!
//! A step takes no time, so a refused connection and a dropped packet are the same fault here.

use super::*;

/// The process id of the ZooKeeper ensemble.
pub(super) const ZOOKEEPER: BrokerId = -1;
const HOSTS: [BrokerId; 7] =
    [ZOOKEEPER, BROKERS[0], BROKERS[1], BROKERS[2], CONTROLLERS[0], CONTROLLERS[1], CONTROLLERS[2]];
/// A read of the whole tree takes fewer requests than this.
const REQUESTS_BEFORE_FAILURE_MAX: usize = 30;

/// Which messages arrive.
#[derive(Default)]
pub(super) struct Network {
    /// Sender and receiver.
    blocked: BTreeSet<(BrokerId, BrokerId)>,
}

impl Network {
    /// A message arrives. Its response may not.
    pub(super) fn delivers(&self, from: BrokerId, to: BrokerId) -> bool {
        !self.blocked.contains(&(from, to))
    }

    /// A request arrives, and so does its response.
    pub(super) fn connects(&self, one: BrokerId, other: BrokerId) -> bool {
        self.delivers(one, other) && self.delivers(other, one)
    }
}

impl World {
    pub(super) fn reaches_zookeeper(&self, node_id: BrokerId) -> bool {
        self.is_up && self.network.connects(node_id, ZOOKEEPER)
    }

    /// Injects one network fault, or ends all of them.
    pub(super) fn disturb_network(&mut self) {
        let leader = self.log().leader;
        let broker_id = self.random.one_of(&BROKERS);
        let (one, other) = match self.random.below(5) {
            0 => (leader, ZOOKEEPER),
            1 => (broker_id, ZOOKEEPER),
            2 => (broker_id, self.random.one_of(&HOSTS)),
            _ => (broker_id, leader),
        };
        match self.random.below(8) {
            0 => self.block(&[(one, other)]),
            1 => self.block(&[(other, one)]),
            2 => self.block(&[(one, other), (other, one)]),
            3 => {
                let links = CONTROLLERS.map(|controller_id| [(broker_id, controller_id), (controller_id, broker_id)]);
                self.block(links.as_flattened());
            }
            4 | 5 => {
                let after_requests = self.random.below(REQUESTS_BEFORE_FAILURE_MAX);
                self.note(format!("controller {leader} loses the ZooKeeper request after the next {after_requests}"));
                self.zookeeper.fail_request(leader, after_requests);
            }
            _ => self.heal_network(),
        }
    }

    fn block(&mut self, links: &[(BrokerId, BrokerId)]) {
        self.note(format!("no message arrives on {links:?}"));
        self.network.blocked.extend(links.iter().filter(|(from, to)| from != to));
    }

    pub(super) fn heal_network(&mut self) {
        if !std::mem::take(&mut self.network.blocked).is_empty() {
            self.note("the network heals");
        }
    }
}
