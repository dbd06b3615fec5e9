//! `kedge migrate host`: the process that acts for a run on the host of one node.
//!
//! The engine (`kedge_plan::engine`) relies on it for two things. The first is that only one run changes a node. The
//! lock is a file lock of this very process, which also stops and starts the node, and it checks the lock before every
//! change. It exits when its input ends or falls silent, after the request that it is working on. So a killed run
//! leaves no lock behind, and the next run gets the lock only once the last action has ended. A run never reconnects,
//! because another run may have had the lock in between. With a lock in another place, a run that was suspended could
//! stop a node after it had lost that lock.
//!
//! The second is that the stored state is never behind the service. `Node::act` replaces `state.json` atomically with
//! the intent before it signals the process or changes the service. `Node::inspect` reports the intent together with
//! what actually runs, and with what the service would start after a reboot. So the engine can tell an interrupted
//! restart from a crash, and from a service that configuration management has reverted. [`crate::kubernetes`] keeps the
//! lock and the intents in a ConfigMap instead.
//!
//! `node` has the actions and `store` the files that record them. `service` is what the drivers `systemd`, `adopted`,
//! `docker` and `hook` implement. `processes`, `process` and `command_line` read what runs. [`script`] writes what will
//! run, with the `jvm_options` and the `log_levels` of the original. `service_user` performs tasks with the service's
//! permissions. In a container, `pod` performs them, with the broker's `saved_settings` and `saved_files`. `leftovers`
//! lists the old files to which no `references` remain. `support` reads the node's part of a support bundle, without the lock.
//! `rolling` has what differs in a rolling operation.

mod adopted;
pub(crate) mod command_line;
mod docker;
pub mod files;
mod hook;
mod jolokia_policy;
pub(crate) mod jvm_options;
mod leftovers;
mod log_levels;
mod node;
mod pod;
mod process;
mod processes;
mod references;
pub(crate) mod rolling;
mod saved_files;
mod saved_settings;
pub mod script;
mod service;
mod service_user;
mod store;
pub(crate) mod support;
mod systemd;

use std::{
    io::{self, Write as _},
    path::{Path, PathBuf},
    sync::mpsc,
};

use kedge_client::tool::ToolError;
use rustix::{fs::Mode, process::umask};
use serde::Serialize;
use serde_json::Value;

use self::node::Node;
use crate::{
    child::ChildError,
    protocol::{Job, RESPONSE_PREFIX, Request, Response, SESSION_TIMEOUT, TaskOutput, VERSION},
};

/// Performs a task in a process that has the user and the environment of the service.
pub type Perform = fn(&Job) -> Result<TaskOutput, ToolError>;

#[derive(Debug, thiserror::Error)]
pub enum HostError {
    #[error("{0}: {1}")]
    File(PathBuf, io::Error),
    #[error(transparent)]
    Child(#[from] ChildError),
    #[error("{0}")]
    Refused(String),
}

impl HostError {
    fn at(path: &Path) -> impl Fn(io::Error) -> HostError {
        move |error| HostError::File(path.to_owned(), error)
    }
}

fn refuse<T>(reason: impl Into<String>) -> Result<T, HostError> {
    Err(HostError::Refused(reason.into()))
}

/// Answers the requests on standard input, until it ends or falls silent.
pub fn serve(perform: Perform) -> io::Result<()> {
    let (read, lines) = mpsc::sync_channel(1);
    std::thread::spawn(move || io::stdin().lines().map_while(Result::ok).try_for_each(|line| read.send(line)));
    let mut node: Option<Node> = None;
    while let Ok(line) = lines.recv_timeout(SESSION_TIMEOUT) {
        if line.is_empty() {
            continue;
        }
        let response: Response<Value> = answer(&mut node, &line, perform).map_err(|error| error.to_string());
        writeln!(io::stdout(), "{RESPONSE_PREFIX}{}", json(response))?;
    }
    Ok(())
}

fn json(value: impl Serialize) -> Value {
    serde_json::to_value(value).expect("its paths are UTF-8")
}

fn answer(node: &mut Option<Node>, line: &str, perform: Perform) -> Result<Value, HostError> {
    // The parser's message could quote a secret.
    let unreadable = |_| {
        HostError::Refused("it cannot read the request; install the same build of Kedge on all machines".to_owned())
    };
    match (serde_json::from_str(line).map_err(unreadable)?, node.as_mut()) {
        (Request::Open { version, .. }, _) if version != VERSION => {
            refuse(format!("it has Kedge {VERSION}, but this command is Kedge {version}"))
        }
        (Request::Open { assignment, .. }, _) => {
            // The service's user has to reach its files, whatever root's umask is.
            umask(Mode::from_raw_mode(0o022));
            *node = Some(Node::open(serde_json::from_value(assignment).map_err(unreadable)?)?);
            Ok(Value::Null)
        }
        (Request::EnterEnvironment(job), _) => service_user::enter_environment(job).map(json),
        (Request::Detach(detached), _) => service_user::detach(&detached).map(json),
        (Request::Capture(capture), _) => docker::capture::in_container(&capture).map(json),
        (Request::Examine(pid), _) => docker::capture::examine_in_container(pid).map(json),
        (Request::Perform(job), _) => perform(&job).map(json).map_err(|error| HostError::Refused(error.0)),
        (Request::InPod(task), _) => pod::perform(*task).map(json),
        (Request::SwitchPod(switch), _) => rolling::pod::switch(switch).map(json),
        (Request::ForwardSignal, _) => pod::forward_signal().map(json),
        (Request::Support(request), _) => Ok(json(support::answer(*request))),
        (_, None) => refuse("no node was named"),
        (Request::Lock, Some(node)) => node.store.lock().map(json),
        (Request::Inspect, Some(node)) => node.inspect().map(json),
        (Request::Survey, Some(node)) => node.survey().map(json),
        (Request::Act(action), Some(node)) => node.act(action).map(json),
        (Request::Journal, Some(node)) => node.store.read().map(|stored| json(stored.journal)),
        (Request::Record(entry), Some(node)) => node.store.update(|stored| stored.journal.push(entry)).map(json),
        (Request::Leftovers(configs), Some(node)) => node.leftovers(&configs).map(json),
        (Request::Task(task), Some(node)) => node.perform(task).map(json),
    }
}
