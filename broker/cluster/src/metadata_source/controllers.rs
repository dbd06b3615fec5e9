//! Where a broker finds the controllers: in its configuration at first, and in the metadata log if the quorum is dynamic.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use kedge_config::KafkaConfig;
use kedge_metadata_state::BrokerId;
use parking_lot::{Mutex, MutexGuard};

use super::stall::StallDetector;

/// `host:port` by node ID.
type Addresses = BTreeMap<BrokerId, String>;

/// Kafka numbers its bootstrap servers downwards from here, since it does not know their node IDs.
const FIRST_BOOTSTRAP_ID: BrokerId = -2;

/// The controllers that a broker knows. Clones share what the observer learns.
#[derive(Clone, Debug, Default)]
pub struct Controllers {
    static_voters: Addresses,
    bootstrap_servers: Vec<String>,
    listener_name: Option<String>,
    /// This process is a controller too.
    is_combined: bool,
    learned: Arc<Mutex<Learned>>,
    stall: Arc<Mutex<StallDetector>>,
    /// How often the leader has been searched for, by any observer.
    searches: Arc<AtomicUsize>,
}

#[derive(Debug, Default)]
struct Learned {
    /// The last VotersRecord that was read. It is an old one while the broker replays the log.
    voters: Option<Addresses>,
    /// The leader's endpoint in the last Fetch response that had one.
    leader: Option<(BrokerId, String)>,
}

impl From<Addresses> for Controllers {
    fn from(static_voters: Addresses) -> Controllers {
        Controllers { static_voters, ..Controllers::default() }
    }
}

impl Controllers {
    /// The controllers in the configuration of a node with `process.roles`.
    pub fn of(config: &KafkaConfig) -> Controllers {
        Controllers {
            static_voters: config.controller_quorum_voters.clone(),
            bootstrap_servers: config.controller_quorum_bootstrap_servers.clone(),
            listener_name: config.controller_listener_names.first().cloned(),
            is_combined: config.process_roles.controller,
            learned: Arc::default(),
            stall: Arc::default(),
            searches: Arc::default(),
        }
    }

    fn learned(&self) -> MutexGuard<'_, Learned> {
        self.learned.lock()
    }

    /// Compares how the heartbeats to these controllers and the fetches from them fare.
    pub(crate) fn stall(&self) -> MutexGuard<'_, StallDetector> {
        self.stall.lock()
    }

    /// The listener whose endpoints this broker uses.
    pub(super) fn listener_name(&self) -> Option<String> {
        self.listener_name.clone()
    }

    /// Whether a voter may have this broker's node ID.
    pub(super) fn may_be_voter(&self, node_id: BrokerId) -> bool {
        self.is_combined || self.static_voters.contains_key(&node_id)
    }

    pub(super) fn learn_voters(&self, voters: Addresses) {
        self.learned().voters = Some(voters);
    }

    pub(super) fn learn_leader(&self, leader_id: BrokerId, address: String) {
        self.learned().leader = Some((leader_id, address));
    }

    /// Returns to the configuration, because what was learned may come from another quorum.
    pub(super) fn forget(&self) {
        *self.learned() = Learned::default();
    }

    /// The voters, as far as they are known.
    pub(super) fn voters(&self) -> Addresses {
        self.learned().voters.clone().unwrap_or_else(|| self.static_voters.clone())
    }

    /// The address of the leader. In a static quorum, the broker's own configuration wins, because the voters may know each other by
    /// other addresses.
    pub fn address_of_leader(&self, leader_id: BrokerId) -> Option<String> {
        let learned = self.learned();
        let named = learned.leader.as_ref().filter(|(id, _)| *id == leader_id).map(|(_, address)| address);
        let configured = self.static_voters.get(&leader_id);
        let address = match &learned.voters {
            Some(voters) => named.or(voters.get(&leader_id)),
            None if self.bootstrap_servers.is_empty() => configured.or(named),
            None => named.or(configured),
        };
        address.cloned()
    }

    /// The candidates, beginning with another one in each call.
    pub(super) fn candidates_in_turn(&self) -> Vec<(BrokerId, String)> {
        let mut candidates = self.candidates();
        let first = self.searches.fetch_add(1, Ordering::Relaxed) % candidates.len().max(1);
        candidates.rotate_left(first);
        candidates
    }

    /// Whom to ask for the leader. A configured address that is not a voter's has a negative ID.
    pub(super) fn candidates(&self) -> Vec<(BrokerId, String)> {
        let voters = self.voters();
        let configured = self.static_voters.values().chain(&self.bootstrap_servers);
        let others = configured.filter(|address| !voters.values().any(|voter| voter == *address)).cloned();
        let others: Vec<_> = (BrokerId::MIN..=FIRST_BOOTSTRAP_ID).rev().zip(others).collect();
        voters.into_iter().chain(others).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn addresses<const N: usize>(entries: [(BrokerId, &str); N]) -> Addresses {
        entries.map(|(id, address)| (id, address.to_owned())).into()
    }

    #[test]
    fn the_configuration_decides_until_the_log_lists_the_voters() {
        let controllers = Controllers::from(addresses([(1, "configured:1"), (2, "b:1")]));
        controllers.learn_leader(1, "named:1".to_owned());
        assert_eq!(controllers.address_of_leader(1).as_deref(), Some("configured:1"));
        controllers.learn_leader(3, "c:1".to_owned());
        assert_eq!(controllers.address_of_leader(3).as_deref(), Some("c:1"));

        controllers.clone().learn_voters(addresses([(1, "moved:1"), (3, "former:1")]));
        assert_eq!(controllers.address_of_leader(1).as_deref(), Some("moved:1"));
        assert_eq!(controllers.address_of_leader(3).as_deref(), Some("c:1"), "the record may be an old one");
        let ids: Vec<BrokerId> = controllers.candidates().into_iter().map(|(id, _)| id).collect();
        assert_eq!(ids, [1, 3, -2, -3]);
    }
}
