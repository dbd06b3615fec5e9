//! The links of the network that have failed.

use std::{collections::BTreeSet, sync::Arc};

use kedge_controller::Random;
use kedge_metadata_state::BrokerId;
use kedge_net::connector::memory::MemoryNetwork;

use crate::{site::ip, witness::Witness};

pub(super) struct Links {
    network: MemoryNetwork,
    witness: Arc<Witness>,
    /// Sender and receiver.
    failed: BTreeSet<(BrokerId, BrokerId)>,
}

impl Links {
    pub(super) fn new(network: MemoryNetwork, witness: Arc<Witness>) -> Links {
        network.require_handshakes();
        Links { network, witness, failed: BTreeSet::new() }
    }

    /// Separates a node from its peers, in one direction or in both. The links drop packets or refuse connections.
    pub(super) fn separate(&mut self, random: &mut Random, node_id: BrokerId, peers: &[BrokerId]) {
        let outbound = peers.iter().map(|peer| (node_id, *peer));
        let inbound = peers.iter().map(|peer| (*peer, node_id));
        let (direction, links): (_, Vec<_>) = match random.below(3) {
            0 => ("outbound", outbound.collect()),
            1 => ("inbound", inbound.collect()),
            _ => ("two-way", outbound.chain(inbound).collect()),
        };
        let (kind, fail): (_, fn(&MemoryNetwork, _, _)) =
            if random.one_in(2) { ("cut", MemoryNetwork::cut) } else { ("refusal", MemoryNetwork::refuse) };
        self.witness.tell(format_args!("{direction} {kind} between {node_id} and {peers:?}"));
        for (from, to) in links {
            fail(&self.network, ip(from), ip(to));
            self.failed.insert((from, to));
        }
    }

    /// Makes each of the receivers refuse connections from each of the senders.
    pub(super) fn refuse(&mut self, senders: &[BrokerId], receivers: &[BrokerId]) {
        self.witness.tell(format_args!("{receivers:?} refuse connections from {senders:?}"));
        for &from in senders {
            for &to in receivers.iter().filter(|to| **to != from) {
                self.network.refuse(ip(from), ip(to));
                self.failed.insert((from, to));
            }
        }
    }

    pub(super) fn heal(&mut self) {
        self.witness.tell("the network heals");
        for (from, to) in std::mem::take(&mut self.failed) {
            self.network.mend(ip(from), ip(to));
            self.network.admit(ip(from), ip(to));
        }
    }

    /// Whether each of the two can send requests to the other.
    pub(super) fn connects(&self, one: BrokerId, other: BrokerId) -> bool {
        !self.failed.contains(&(one, other)) && !self.failed.contains(&(other, one))
    }
}
