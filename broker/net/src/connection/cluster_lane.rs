//! Keeps the requests between a ZooKeeper-mode controller and the brokers from waiting among those of clients.
//!
//! They arrive on the same listeners. A connection that has sent one of them, with the permission to do so, is a broker's own. From its next
//! request on, it runs on other threads and has its own memory. Its socket is still watched by the clients' threads. Those look at their
//! sockets after a fixed number of tasks, however many tasks are waiting.
//!
//! Without an authorizer, anyone has that permission. No client library sends these requests.

use kedge_protocol::ApiKey;
use tokio::{runtime::Handle, task::JoinSet};

use super::FrameBudget;
use crate::context::{Operation, RequestContext, Resource};

/// The threads and the memory of such connections.
#[derive(Clone, Debug)]
pub struct ClusterLane {
    /// A runtime that serves no client.
    pub threads: Handle,
    /// Memory for their requests.
    pub budget: FrameBudget,
}

impl ClusterLane {
    /// Runs `work` on the lane's threads, until this future is dropped. None if their runtime has been shut down.
    pub(super) async fn run<T: Send + 'static>(&self, work: impl Future<Output = T> + Send + 'static) -> Option<T> {
        let mut task = JoinSet::new();
        task.spawn_on(work, &self.threads);
        task.join_next().await?.ok()
    }
}

/// Whether this request shows that its connection is between a controller and a broker.
pub(super) fn is_control_request(context: &RequestContext) -> bool {
    matches!(
        context.api_key,
        ApiKey::LEADER_AND_ISR
            | ApiKey::STOP_REPLICA
            | ApiKey::UPDATE_METADATA
            | ApiKey::CONTROLLED_SHUTDOWN
            | ApiKey::ALTER_PARTITION
    ) && context.would_authorize(Operation::ClusterAction, Resource::Cluster)
}
