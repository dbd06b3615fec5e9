//! What a run needs from the machines or the pods of its nodes.

use std::{collections::BTreeMap, time::Duration};

use kedge_metadata_state::BrokerId;
use kedge_plan::{
    rolling::Survey,
    state::{Entry, Nodes},
    world::{Action, Failure},
};
use parking_lot::Mutex;

use crate::protocol::{Assignment, Check, Leftovers, Task, TaskOutput};

/// By default, sshd begins to drop connections at ten unauthenticated ones, and all may pass one jump host.
const PARALLEL_HOSTS: usize = 8;
/// Further hosts usually fail for the same reason.
const FAILURES_SHOWN: usize = 5;

pub type Assignments = BTreeMap<BrokerId, Assignment>;

pub trait Hosts {
    /// The page that describes them.
    fn manual(&self) -> &'static str;
    fn assignments(&self) -> &Assignments;
    /// False if another run has the lock.
    fn try_lock(&mut self) -> Result<bool, Failure>;
    /// Fails if this run has lost the lock.
    fn inspect(&mut self, ids: &[BrokerId]) -> Result<Nodes, Failure>;
    /// False while the processes of a run, even of a killed one, can still change what [`Hosts::survey`] finds.
    fn is_settled(&mut self) -> Result<bool, Failure> {
        Ok(true)
    }
    /// What each node runs, and the latest rolling operation. It needs no lock.
    fn survey(&mut self) -> Result<Survey, Failure>;
    fn act(&mut self, id: BrokerId, action: Action) -> Result<(), Failure>;
    fn journal(&mut self) -> Result<Vec<Entry>, Failure>;
    fn record(&mut self, entry: Entry) -> Result<(), Failure>;
    fn check(&mut self, ids: &[BrokerId], check: Check) -> Result<BTreeMap<BrokerId, TaskOutput>, Failure>;
    fn perform(&mut self, id: BrokerId, task: Task) -> Result<TaskOutput, Failure>;

    /// What each host still needs, and what it no longer does. `configs` has the brokers' dynamic configs.
    fn leftovers(&mut self, _configs: &str) -> Result<BTreeMap<BrokerId, Leftovers>, Failure> {
        Ok(BTreeMap::new())
    }

    /// Succeeds if clients are directed to a node that is in sync.
    fn check_ready(&mut self, _id: BrokerId) -> Result<(), Failure> {
        Ok(())
    }

    /// How long after its start others may look for a node at its former IP address.
    fn dns_cache_time(&self) -> Duration {
        Duration::ZERO
    }

    /// Repairs what keeps nodes down although no step has to restart them. Returns what it has done, which ends the run.
    fn repair(&mut self) -> Result<Option<String>, Failure> {
        Ok(None)
    }

    /// Called when every node has its original setup again. Returns what the operator still has to do.
    fn restore(&mut self) -> Result<Option<String>, Failure> {
        Ok(None)
    }

    /// Called at the end of a rolling operation. Returns what the operator still has to do.
    fn advice(&mut self) -> Result<Option<String>, Failure> {
        Ok(None)
    }

    /// The broker whose host has the journal, and the bundle of the offline route.
    fn first_broker(&self) -> BrokerId {
        self.assignments().values().find(|it| it.node.is_broker()).expect("the plan was validated").node_id
    }
}

/// The failure has the messages of several hosts.
pub(crate) fn in_parallel<'a, I, T: Send>(
    items: impl Iterator<Item = (&'a BrokerId, I)> + Send,
    work: impl Fn(I) -> Result<T, Failure> + Sync,
) -> Result<BTreeMap<BrokerId, T>, Failure> {
    let items = Mutex::new(items);
    let results = Mutex::new(BTreeMap::new());
    let failures: Mutex<BTreeMap<BrokerId, Failure>> = Mutex::default();
    let take = || items.lock().next().filter(|_| failures.lock().len() < FAILURES_SHOWN);
    std::thread::scope(|scope| {
        for _ in 0..PARALLEL_HOSTS {
            scope.spawn(|| {
                while let Some((id, item)) = take() {
                    match work(item) {
                        Ok(result) => drop(results.lock().insert(*id, result)),
                        Err(failure) => drop(failures.lock().insert(*id, failure)),
                    }
                }
            });
        }
    });
    let failures = failures.into_inner();
    let text = failures.values().take(FAILURES_SHOWN).map(Failure::to_string).collect::<Vec<_>>().join("\n");
    match failures.values().next() {
        None => Ok(results.into_inner()),
        Some(Failure::Unknown(_)) => Err(Failure::Unknown(text)),
        Some(_) => Err(Failure::Failed(text)),
    }
}
