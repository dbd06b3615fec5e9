//! Random faults. Each begins at a random step or just after a crash point, where it hits a state that lasts only milliseconds.
//! Each ends after a random time.

use std::time::Duration;

use kedge_metadata_state::BrokerId;
use kedge_zookeeper::{model_client::WriteFault, znodes};

use super::Cluster;
use crate::plan::BROKERS;

/// Shorter than anybody notices, longer than a ZooKeeper session, longer than a Raft election takes, and longer than a broker's
/// session with the quorum and than a rollback waits for ZooKeeper.
const DURATIONS_MS: [u64; 6] = [50, 50, 1_500, 1_500, 4_500, 12_000];
/// A read of all znodes takes fewer requests than this.
const REQUESTS_BEFORE_FAILURE_MAX: usize = 30;

/// How a fault ends.
#[derive(Clone, Copy, Debug)]
enum Recovery {
    Start(BrokerId),
    Resume(BrokerId),
    HealNetwork,
    Reconnect(BrokerId),
    StartZooKeeper,
    StopFailingRequests(BrokerId),
    HandlePushes(BrokerId),
}

#[derive(Default)]
pub(super) struct Faults {
    /// How many may still begin.
    pub(super) budget: usize,
    /// The faults that last, each with the time at which it ends.
    recoveries: Vec<(Duration, Recovery)>,
}

impl Faults {
    pub(super) fn are_over(&self) -> bool {
        self.recoveries.is_empty()
    }
}

impl Cluster {
    /// Called after each step, with the crash points that it has passed.
    pub(super) fn disturb(&mut self, crash_points: &[&str]) {
        let now = self.now;
        let due: Vec<_> = self.faults.recoveries.extract_if(.., |(ends_at, _)| *ends_at <= now).collect();
        due.into_iter().for_each(|(_, recovery)| self.recover(recovery));
        if self.faults.budget == 0 {
            return;
        }
        if crash_points.contains(&"fwd3-before-copy") && !self.stores.is_log_authoritative() && self.random.one_in(2) {
            self.allocate_producer_ids_as_deposed_controller();
        }
        // The dual-write passes its crash points with every change, and would get most of the faults.
        let is_rare_moment = crash_points.iter().any(|name| !name.starts_with("fwd4"));
        if self.random.one_in(if is_rare_moment { 3 } else { 50 }) {
            self.faults.budget -= 1;
            let ends_at = now + Duration::from_millis(self.random.one_of(&DURATIONS_MS));
            let recoveries = self.begin_fault();
            self.faults.recoveries.extend(recoveries.into_iter().map(|recovery| (ends_at, recovery)));
        }
    }

    fn begin_fault(&mut self) -> Vec<Recovery> {
        let voters = self.layout.voters;
        let any_voter = self.random.one_of(voters);
        let leader_id = self.leader().filter(|_| !self.random.one_in(6)).map_or(any_voter, |(leader_id, _)| leader_id);
        let broker_id = self.random.one_of(&BROKERS);
        let node_id = self.random.one_of(&[leader_id, broker_id]);
        match self.random.below(if self.apache_brokers.is_empty() { 16 } else { 19 }) {
            0 | 1 => self.kill_for_a_while(&[leader_id]),
            2 | 3 => self.kill_for_a_while(&[broker_id]),
            4 => {
                let node_ids = self.random.one_of(&[&BROKERS[..], voters]);
                self.kill_for_a_while(node_ids)
            }
            5 => {
                self.pause_node(leader_id);
                vec![Recovery::Resume(leader_id)]
            }
            6 => self.separate(leader_id, voters),
            7 => self.separate(broker_id, voters),
            8 => {
                let peer_id = self.random.one_of(&BROKERS);
                self.separate(node_id, &[peer_id])
            }
            9 => {
                self.set_cut_off_from_zookeeper(node_id, true);
                vec![Recovery::Reconnect(node_id)]
            }
            10 | 11 => {
                self.set_zookeeper_down(true);
                vec![Recovery::StartZooKeeper]
            }
            12 => {
                self.witness.tell(format_args!("some ZooKeeper requests of node {node_id} fail"));
                self.ensemble.set_failing(node_id, true);
                vec![Recovery::StopFailingRequests(node_id)]
            }
            13..=15 => {
                self.disturb_zookeeper_session(leader_id);
                Vec::new()
            }
            _ => {
                self.set_pushes_stalled(broker_id, true);
                vec![Recovery::HandlePushes(broker_id)]
            }
        }
    }

    fn kill_for_a_while(&mut self, node_ids: &[BrokerId]) -> Vec<Recovery> {
        node_ids.iter().for_each(|node_id| self.kill(*node_id));
        node_ids.iter().copied().map(Recovery::Start).collect()
    }

    fn separate(&mut self, node_id: BrokerId, peers: &[BrokerId]) -> Vec<Recovery> {
        let peers: Vec<_> = peers.iter().copied().filter(|peer_id| *peer_id != node_id).collect();
        self.links.separate(&mut self.random, node_id, &peers);
        vec![Recovery::HealNetwork]
    }

    /// Ends a controller's session, or loses one of its next requests or responses.
    fn disturb_zookeeper_session(&mut self, node_id: BrokerId) {
        let (model, process) = (self.ensemble.model(), self.ensemble.process_of(node_id));
        let path_prefix =
            self.random.one_of(&[znodes::TOPICS, znodes::MIGRATION, znodes::CONTROLLER_EPOCH, "/config"]).to_owned();
        let fault = match self.random.below(5) {
            0 => {
                self.witness.tell(format_args!("the ZooKeeper session of controller {node_id} expires"));
                return model.expire(process);
            }
            1 => {
                let count = self.random.below(REQUESTS_BEFORE_FAILURE_MAX);
                self.witness
                    .tell(format_args!("controller {node_id} loses the ZooKeeper request after the next {count}"));
                return model.fail_request(process, count);
            }
            2 => WriteFault::LoseReply { path_prefix },
            _ => WriteFault::LoseRequest { path_prefix },
        };
        self.witness.tell(format_args!("the next write of controller {node_id} fails: {fault:?}"));
        model.fail_write(process, fault);
    }

    fn recover(&mut self, recovery: Recovery) {
        match recovery {
            Recovery::Start(node_id) => self.start_node(node_id),
            Recovery::Resume(node_id) => self.resume_node(node_id),
            Recovery::HealNetwork => self.links.heal(),
            Recovery::Reconnect(node_id) => self.set_cut_off_from_zookeeper(node_id, false),
            Recovery::StartZooKeeper => self.set_zookeeper_down(false),
            Recovery::StopFailingRequests(node_id) => self.ensemble.set_failing(node_id, false),
            Recovery::HandlePushes(broker_id) => self.set_pushes_stalled(broker_id, false),
        }
    }

    /// While ZooKeeper is down, no session expires.
    pub(super) fn set_zookeeper_down(&mut self, is_down: bool) {
        self.witness.tell(if is_down { "ZooKeeper is down" } else { "ZooKeeper is back" });
        self.site.deaf.set(self.node_ids().filter(|_| is_down).collect());
    }

    pub(super) fn set_cut_off_from_zookeeper(&mut self, node_id: BrokerId, is_cut_off: bool) {
        self.witness.tell(format_args!("node {node_id} {} ZooKeeper", if is_cut_off { "loses" } else { "reaches" }));
        let mut cut_off = self.site.deaf.get();
        cut_off.retain(|other| *other != node_id);
        cut_off.extend(is_cut_off.then_some(node_id));
        self.site.deaf.set(cut_off);
    }

    /// Does nothing if the broker is Kedge.
    pub(super) fn set_pushes_stalled(&self, broker_id: BrokerId, is_stalled: bool) {
        if let Some(broker) = self.apache_brokers.get(&broker_id) {
            let verb = if is_stalled { "stalls" } else { "handles" };
            self.witness.tell(format_args!("broker {broker_id} {verb} the quorum's requests"));
            broker.is_stalled.set(is_stalled);
        }
    }
}
