//! Hosts on which `kedge migrate host` runs for as long as the run does.

use std::{collections::BTreeMap, time::Duration};

use kedge_metadata_state::BrokerId;
use kedge_plan::{
    procedure::Procedure,
    rolling::Survey,
    state::{Entry, Nodes},
    world::{Action, Failure},
};
use serde::de::DeserializeOwned;

use crate::{
    connection::Connection,
    hosts::{Assignments, Hosts, in_parallel},
    protocol::{Check, Leftovers, Request, Task, TaskOutput},
};

pub struct Machines {
    assignments: Assignments,
    connections: BTreeMap<BrokerId, Connection>,
    timeout: Duration,
}

impl Machines {
    pub fn open(procedure: &Procedure, assignments: Assignments, timeout: Duration) -> Result<Machines, Failure> {
        let connections = in_parallel(assignments.iter(), |it| {
            Connection::open(&format!("{} on {}", procedure.node_name(it.node_id), it.host.name), it)
        })?;
        Ok(Machines { assignments, connections, timeout })
    }

    fn call<T: DeserializeOwned>(&mut self, id: BrokerId, request: &Request) -> Result<T, Failure> {
        self.connections.get_mut(&id).expect("the plan was validated").call(request, self.timeout)
    }

    fn call_all<T: DeserializeOwned + Send>(
        &mut self,
        ids: &[BrokerId],
        request: &Request,
    ) -> Result<BTreeMap<BrokerId, T>, Failure> {
        let connections = self.connections.iter_mut().filter(|(id, _)| ids.contains(id));
        in_parallel(connections, |connection| connection.call(request, self.timeout))
    }
}

impl Hosts for Machines {
    fn manual(&self) -> &'static str {
        "docs/run.md"
    }

    fn assignments(&self) -> &Assignments {
        &self.assignments
    }

    /// One host comes first, so that one of two competing runs gets all locks.
    fn try_lock(&mut self) -> Result<bool, Failure> {
        let ids: Vec<BrokerId> = self.connections.keys().copied().collect();
        Ok(self.call(ids[0], &Request::Lock)?
            && self.call_all(&ids, &Request::Lock)?.into_values().all(|is_locked: bool| is_locked))
    }

    fn inspect(&mut self, ids: &[BrokerId]) -> Result<Nodes, Failure> {
        self.call_all(ids, &Request::Inspect)
    }

    /// The locks end with these connections.
    fn is_settled(&mut self) -> Result<bool, Failure> {
        self.try_lock()
    }

    fn survey(&mut self) -> Result<Survey, Failure> {
        let ids: Vec<BrokerId> = self.connections.keys().copied().collect();
        self.call_all(&ids, &Request::Survey)
    }

    fn act(&mut self, id: BrokerId, action: Action) -> Result<(), Failure> {
        self.call(id, &Request::Act(action))
    }

    fn journal(&mut self) -> Result<Vec<Entry>, Failure> {
        self.call(self.first_broker(), &Request::Journal)
    }

    fn record(&mut self, entry: Entry) -> Result<(), Failure> {
        self.call(self.first_broker(), &Request::Record(entry))
    }

    fn check(&mut self, ids: &[BrokerId], check: Check) -> Result<BTreeMap<BrokerId, TaskOutput>, Failure> {
        self.call_all(ids, &Request::Task(Task::Check(check)))
    }

    fn perform(&mut self, id: BrokerId, task: Task) -> Result<TaskOutput, Failure> {
        self.call(id, &Request::Task(task))
    }

    fn leftovers(&mut self, configs: &str) -> Result<BTreeMap<BrokerId, Leftovers>, Failure> {
        let ids: Vec<BrokerId> = self.connections.keys().copied().collect();
        self.call_all(&ids, &Request::Leftovers(configs.to_owned()))
    }
}
