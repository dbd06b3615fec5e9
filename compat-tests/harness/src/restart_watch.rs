//! Times the restarts of a [`Hooked`] cluster, without using anything that `kedge migrate run` reports.
//!
//! The hook's files say when a node was signalled and started. `/proc` says when it exited, and the cluster when it was in sync.

use std::{
    fs,
    path::PathBuf,
    time::{Duration, UNIX_EPOCH},
};

use kedge_protocol::messages::{
    DescribeQuorumRequest, MetadataRequest,
    describe_quorum_request::{PartitionData, TopicData},
};

use crate::{background::Background, hooked::Hooked, recorder::now_ms, report::TimestampMs, wire};

const PAUSE: Duration = Duration::from_millis(25);
/// A node that is starting may accept a connection long before it answers.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(500);

/// The times of one node's restart.
#[derive(Clone, Copy, Debug)]
pub struct Restart {
    pub signalled_ms: TimestampMs,
    pub exited_ms: TimestampMs,
    pub started_ms: TimestampMs,
    pub in_sync_ms: TimestampMs,
}

/// Has a thread for each broker and each separate controller.
pub struct RestartWatch(Vec<Background<WatchedNode>>);

struct WatchedNode {
    id: i32,
    /// The path of the hook's files, without an extension.
    files: PathBuf,
    is_broker: bool,
    /// The other brokers, or all voters.
    addresses: Vec<String>,
    exited_ms: Option<TimestampMs>,
    restarts: Vec<Restart>,
}

impl RestartWatch {
    /// The cluster must have its plan, and at least two brokers.
    pub fn start(cluster: &Hooked) -> RestartWatch {
        let brokers: Vec<(i32, &str)> = (1..).zip(cluster.bootstrap.split(',')).collect();
        let watch = |id: i32| {
            let is_broker = id as usize <= brokers.len();
            let addresses = match is_broker {
                true => brokers.iter().filter(|(other, _)| *other != id).map(|(_, it)| (*it).to_owned()).collect(),
                false => cluster.voters.values().cloned().collect(),
            };
            let files = cluster.path(&format!("nodes/{id}"));
            let node = WatchedNode { id, files, is_broker, addresses, exited_ms: None, restarts: Vec::new() };
            Background::repeat(PAUSE, node, |node| {
                let restart = node.poll();
                node.restarts.extend(restart);
            })
        };
        RestartWatch(cluster.node_ids().into_iter().map(watch).collect())
    }

    /// Stops, and returns the restarts that are complete.
    pub fn stop(self) -> Vec<Restart> {
        self.0.into_iter().flat_map(|thread| thread.stop().restarts).collect()
    }
}

impl WatchedNode {
    /// Returns a restart once, when the node is in sync again.
    fn poll(&mut self) -> Option<Restart> {
        let signalled_ms = self.written_ms("stopping")?;
        if self.restarts.last().is_some_and(|last| last.signalled_ms == signalled_ms) {
            return None;
        }
        if self.exited_ms.is_none() && self.has_exited()? {
            self.exited_ms = Some(now_ms());
        }
        let started_ms = self.written_ms("pid").filter(|started_ms| *started_ms > signalled_ms)?;
        let is_in_sync = self.addresses.iter().find_map(|address| match self.is_broker {
            true => self.is_in_every_isr(address),
            false => self.has_caught_up(address, started_ms),
        });
        let exited_ms = self.exited_ms.take_if(|_| is_in_sync == Some(true))?.min(started_ms);
        Some(Restart { signalled_ms, exited_ms, started_ms, in_sync_ms: now_ms() })
    }

    fn written_ms(&self, extension: &str) -> Option<TimestampMs> {
        let time = fs::metadata(self.files.with_extension(extension)).ok()?.modified().ok()?;
        Some(time.duration_since(UNIX_EPOCH).ok()?.as_millis() as TimestampMs)
    }

    fn has_exited(&self) -> Option<bool> {
        let identity = fs::read_to_string(self.files.with_extension("stopping")).ok()?;
        let stat = fs::read_to_string(format!("/proc/{}/stat", identity.split_once(' ')?.0));
        Some(stat.ok().is_none_or(|stat| stat.contains(") Z ")))
    }

    fn is_in_every_isr(&self, address: &str) -> Option<bool> {
        let request = MetadataRequest { topics: None, ..Default::default() };
        let metadata = wire::call(address, 1, &request, REQUEST_TIMEOUT).ok()?;
        let mut partitions = metadata.topics.iter().flat_map(|topic| &topic.partitions);
        let is_listed = metadata.brokers.iter().any(|broker| broker.node_id == self.id);
        Some(is_listed && partitions.all(|it| it.isr_nodes.contains(&self.id) || !it.replica_nodes.contains(&self.id)))
    }

    /// None unless the leader has this address.
    fn has_caught_up(&self, address: &str, started_ms: TimestampMs) -> Option<bool> {
        let topic =
            TopicData { topic_name: "__cluster_metadata".to_owned(), partitions: vec![PartitionData::default()] };
        let response = wire::call(address, 1, &DescribeQuorumRequest { topics: vec![topic] }, REQUEST_TIMEOUT).ok()?;
        let quorum = response.topics.first()?.partitions.first().filter(|quorum| quorum.error_code == 0)?;
        let voter = quorum.current_voters.iter().find(|voter| voter.replica_id == self.id)?;
        Some(voter.last_caught_up_timestamp > started_ms as i64)
    }
}
