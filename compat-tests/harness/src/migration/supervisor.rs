//! Drives a migration, rollback or finalization during which nodes crash. It sends the command, lets nodes die at a crash point (a
//! [`Trap`]), restarts them, and waits until the cluster is in the target state.

use std::{
    collections::BTreeMap,
    thread::JoinHandle,
    time::{Duration, Instant},
};

use serde_json::{Value, json};

use super::{MigrationCluster, Transition, wait_for_equal_proof};
use crate::{
    Kedge,
    cluster::FIRST_CONTROLLER_ID,
    crash_points::{Trap, TrapAction, crash_folder},
    node_calls::{self, Refusal},
    wait_for,
};

/// The time allowed for one command, including crashes: sessions (6 s) have to expire, and a new leader has to be elected.
const DEADLINE: Duration = Duration::from_secs(90);
const POLL: Duration = Duration::from_millis(30);
/// The pause before a command is sent again.
const ORDER_PAUSE: Duration = Duration::from_millis(500);
/// A dead controller is restarted when another one is active, or after this time at the latest.
const REVIVAL_MAX: Duration = Duration::from_secs(5);

/// The statistics of one [`Supervisor::go`].
#[derive(Clone, Copy, Debug)]
pub struct Completion {
    /// How often the command was accepted, or got no response and so may have been accepted.
    pub n_orders: usize,
    /// From the first command until the target state.
    pub elapsed: Duration,
    /// From reaching the crash point until the target state.
    pub recovery: Option<Duration>,
}

/// Sends migration commands to a cluster, and restarts the nodes that die at a crash point.
pub struct Supervisor {
    pub subject: MigrationCluster,
    /// The controllers' addresses.
    pub controllers: Vec<String>,
    /// The dead controllers by index, with the time at which each was found dead.
    dead: BTreeMap<usize, Instant>,
}

/// A command in flight. It has its own thread, because the response comes only after the commit, and traps must be handled meanwhile.
type Pending = JoinHandle<Result<String, Refusal>>;

impl Supervisor {
    /// The cluster must be in the state `prepared`.
    pub fn new(subject: MigrationCluster) -> Supervisor {
        let controllers = subject.controllers.split(',').map(str::to_owned).collect();
        crash_folder(&subject.cluster.site);
        Supervisor { subject, controllers, dead: BTreeMap::new() }
    }

    /// Sends the migration settings to the running brokers, as `kedge migrate start` does. They must not have the settings yet. The request
    /// is sent only once, so a broker that is killed later has to find the voters on its disk.
    pub fn send_migration_settings(&self) {
        let voters: BTreeMap<i32, &String> = (FIRST_CONTROLLER_ID..).zip(&self.controllers).collect();
        let request = json!({ "arm": { "cluster_id": self.subject.cluster_id, "voters": voters } });
        for broker in &self.subject.cluster.brokers {
            let answer = node_calls::call(&broker.bootstrap(), &request, node_calls::ORDER_TIMEOUT).unwrap();
            assert_eq!(answer["done"]["text"], "armed", "{answer}");
        }
    }

    /// The active controller's address and its migration status.
    pub fn status(&self) -> Result<(String, Value), String> {
        node_calls::active_status(&self.controllers)
    }

    /// Index of the active controller's process.
    pub fn active_index(&self) -> Result<usize, String> {
        let (address, _) = self.status()?;
        self.controllers.iter().position(|it| *it == address).ok_or(address)
    }

    /// Each broker's response to `Describe`. The error names a broker that did not respond.
    pub fn brokers(&self) -> Result<Vec<Value>, String> {
        self.subject.cluster.brokers.iter().map(|broker| node_calls::describe(&broker.bootstrap())).collect()
    }

    /// Sends the command and waits until it is complete. It sends it again only if the cluster is still in the previous state, because a
    /// command is lost if the leader dies before committing it.
    pub fn go(&mut self, transition: Transition, trap: &mut Option<Trap>) -> Completion {
        let began = Instant::now();
        let mut n_orders = 0;
        let mut pending: Option<Pending> = None;
        let mut next_order = began;
        let mut last = String::new();
        loop {
            self.tend(trap);
            if let Some(order) = pending.take_if(|order| order.is_finished()) {
                next_order = Instant::now() + ORDER_PAUSE;
                match order.join().unwrap() {
                    Ok(_) | Err(Refusal::NoAnswer(_)) => n_orders += 1,
                    Err(Refusal::Refused(why)) => last = why,
                }
            }
            let has_victim = trap.as_ref().is_some_and(|trap| trap.victims > 0);
            match self.progress(transition) {
                Ok(None) if has_victim => {}
                Ok(None) if pending.is_none() => {
                    let recovery = trap.as_ref().and_then(|trap| trap.hit).map(|hit| hit.elapsed());
                    return Completion { n_orders, elapsed: began.elapsed(), recovery };
                }
                Ok(Some(active)) if pending.is_none() && Instant::now() >= next_order => {
                    let (cluster_id, verb) = (self.subject.cluster_id.clone(), transition.verb());
                    pending = Some(std::thread::spawn(move || node_calls::order(&active, &cluster_id, verb)));
                }
                Ok(_) => {}
                Err(why) => {
                    if began.elapsed() >= DEADLINE {
                        let place = trap.as_ref().map_or("no place", |trap| trap.place);
                        panic!("{transition:?} with a trap at {place}: {why}; the last order: {last}");
                    }
                }
            }
            assert!(began.elapsed() < 2 * DEADLINE, "{transition:?}: every order is refused: {last}");
            std::thread::sleep(POLL);
        }
    }

    /// `None` if the command is complete, or the active controller's address if it has to be sent. The error says what is still missing.
    pub fn progress(&self, transition: Transition) -> Result<Option<String>, String> {
        let (active, status) = self.status()?;
        let state = status["state"].as_str().unwrap_or_default();
        if state == transition.origin() {
            return Ok(Some(active));
        }
        if state != transition.target() {
            return Err(format!("{state} waits for {}; {status}", status["waiting"]));
        }
        if !self.dead.is_empty() {
            return Err("a controller is dead".to_owned());
        }
        for broker in self.brokers()? {
            if broker["authority"] != transition.authority() {
                return Err(format!("{state}, and broker {} has {}", broker["node_id"], broker["authority"]));
            }
        }
        Ok(None)
    }

    /// Performs the trap's action when it is due, and restarts the nodes that died because of it.
    pub fn tend(&mut self, trap: &mut Option<Trap>) {
        if let Some(trap) = trap {
            trap.tend(&mut self.subject.cluster.brokers);
        }
        for index in 0..self.subject.cluster.brokers.len() {
            if !self.subject.cluster.brokers[index].process.is_running() {
                expect_victim(&mut self.subject.cluster.brokers[index], trap);
                self.start_broker_again(index);
            }
        }
        for index in 0..self.subject.cluster.controllers.len() {
            let controller = &mut self.subject.cluster.controllers[index];
            if controller.process.is_running() {
                continue;
            }
            let since = *self.dead.entry(index).or_insert_with(|| {
                expect_victim(controller, trap);
                Instant::now()
            });
            if since.elapsed() >= REVIVAL_MAX || self.status().is_ok() {
                self.dead.remove(&index);
                self.subject.cluster.controllers[index].restart();
            }
        }
    }

    /// Starts a new process for this broker. It does not wait, because the process may die before it is ready.
    pub fn start_broker_again(&mut self, index: usize) {
        let config = self.subject.cluster.brokers[index].config.clone();
        self.subject.cluster.brokers[index] = Kedge::spawn(&self.subject.cluster.site, config);
    }

    /// Waits until the trap's action is complete and the expected process has exited. It sends no command.
    pub fn wait_for(&mut self, trap: &mut Option<Trap>) {
        let place = trap.as_ref().map_or("", |trap| trap.place);
        let what = format!("a process at crash point {place} (kedge has to be built with the feature crash-points)");
        wait_for(what, || {
            self.tend(trap);
            trap.as_ref().is_none_or(|trap| trap.is_over() && trap.victims == 0)
        });
    }

    /// Waits until the metadata in ZooKeeper equals the quorum's, and dual-write has caught up.
    pub fn wait_until_equal(&self) {
        let verify = || {
            let (active, _) = self.status()?;
            node_calls::verify(&active).map(|(_, proof)| proof)
        };
        wait_for_equal_proof(verify);
    }
}

/// Panics unless the trap explains the node's exit. Any other exit is a bug.
fn expect_victim(node: &mut Kedge, trap: &mut Option<Trap>) {
    let status = node.process.exit_status();
    // A process renames the trap's file to `hit-PLACE` before it aborts, so that file exists by now.
    match trap {
        Some(trap) => {
            if trap.action == TrapAction::Abort {
                trap.tend(&mut []);
            }
            assert!(trap.victims > 0, "{} died by itself ({status:?}), trap at {}", node.config.name(), trap.place);
            trap.victims -= 1;
        }
        None => panic!("{} died by itself ({status:?})", node.config.name()),
    }
}
