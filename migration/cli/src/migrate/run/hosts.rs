//! The connections to the hosts of all nodes.

use std::{collections::BTreeMap, path::Path, time::Duration};

use kedge_config::read_text;
use kedge_metadata_state::BrokerId;
use kedge_plan::{files::SECRET_FILE_NAME, procedure::Procedure};
use kedge_run::{
    connection::Connection,
    inventory,
    protocol::{Assignment, Request},
    world::Failure,
};
use kedge_tools::{ToolError, in_file, read_properties};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;

use super::failed;

/// By default, sshd begins to drop connections at ten unauthenticated ones, and all may pass one jump host.
const PARALLEL_HOSTS: usize = 8;
/// Further hosts usually fail for the same reason.
const FAILURES_SHOWN: usize = 5;
const REQUEST_TIMEOUT_MIN: Duration = Duration::from_secs(300);

pub(super) struct Hosts {
    pub assignments: BTreeMap<BrokerId, Assignment>,
    connections: BTreeMap<BrokerId, Connection>,
    timeout: Duration,
}

fn assignments(plan_dir: &Path, procedure: &Procedure) -> Result<BTreeMap<BrokerId, Assignment>, ToolError> {
    let path = plan_dir.join(inventory::FILE_NAME);
    let hosts = inventory::read(&read_properties(&path)?, procedure).map_err(in_file(&path))?;
    let planned_secret = format!("{}/{SECRET_FILE_NAME}", procedure.paths.plan);
    let secret_path = plan_dir.join(SECRET_FILE_NAME);
    let mut assignments = BTreeMap::new();
    for (node_id, host) in hosts {
        let node = procedure.nodes[&node_id].clone();
        let file = node
            .settings_file
            .as_ref()
            .map(|name| read_properties(&plan_dir.join(name)))
            .transpose()?
            .unwrap_or_default();
        let needs_secret = file.iter().any(|(_, value)| value.contains(&planned_secret));
        let secret = needs_secret.then(|| read_text(&secret_path)).transpose().map_err(in_file(&secret_path))?;
        let assignment = Assignment {
            plan_id: procedure.id.clone(),
            cluster_id: procedure.cluster_id.clone(),
            route: procedure.route,
            node_id,
            node,
            host,
            setups: procedure.setups(node_id).collect(),
            settings: file.iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect(),
            secret_file: secret.map(|text| (planned_secret.clone(), text)),
        };
        assignments.insert(node_id, assignment);
    }
    Ok(assignments)
}

/// The failure has the messages of several hosts.
fn in_parallel<'a, I, T: Send>(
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

impl Hosts {
    pub(super) fn open(plan_dir: &Path, procedure: &Procedure, timeout: Duration) -> Result<Hosts, Failure> {
        let assignments = assignments(plan_dir, procedure).map_err(failed)?;
        let connections = in_parallel(assignments.iter(), |it| {
            Connection::open(&format!("{} on {}", procedure.node_name(it.node_id), it.host.name), it)
        })?;
        Ok(Hosts { assignments, connections, timeout: timeout.max(REQUEST_TIMEOUT_MIN) })
    }

    pub(super) fn ids(&self) -> Vec<BrokerId> {
        self.connections.keys().copied().collect()
    }

    /// The broker whose host has the journal, and the bundle of the offline route.
    pub(super) fn first_broker(&self) -> BrokerId {
        self.assignments.values().find(|it| it.node.is_broker()).expect("the plan was validated").node_id
    }

    /// False if another run has a lock. One host comes first, so that one of two competing runs gets all locks.
    pub(super) fn try_lock(&mut self) -> Result<bool, Failure> {
        let ids = self.ids();
        Ok(self.call(ids[0], &Request::Lock)?
            && self.call_all(&ids, &Request::Lock)?.into_values().all(|is_locked: bool| is_locked))
    }

    pub(super) fn call<T: DeserializeOwned>(&mut self, id: BrokerId, request: &Request) -> Result<T, Failure> {
        self.connections.get_mut(&id).expect("the plan was validated").call(request, self.timeout)
    }

    pub(super) fn call_all<T: DeserializeOwned + Send>(
        &mut self,
        ids: &[BrokerId],
        request: &Request,
    ) -> Result<BTreeMap<BrokerId, T>, Failure> {
        let connections = self.connections.iter_mut().filter(|(id, _)| ids.contains(id));
        in_parallel(connections, |connection| connection.call(request, self.timeout))
    }
}
