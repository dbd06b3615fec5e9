//! What a voter measures, across changes of its mode.

use std::sync::Arc;

use kedge_metrics::Sensor;
use openraft::ServerState;
use tokio::time::Instant;

use crate::types::Raft;

/// The latencies of Kafka's `raft-metrics`, in milliseconds.
#[derive(Debug, Default)]
pub struct VoterMetrics {
    /// From the start of each commit of this voter until it is applied.
    pub commit_latency: Sensor,
    /// From when this voter becomes a candidate until it knows the new leader.
    pub election_latency: Sensor,
}

/// Runs until openraft stops.
pub(crate) async fn measure_elections(raft: Raft, metrics: Arc<VoterMetrics>) {
    let mut roles = raft.server_metrics();
    while roles.wait_for(|role| role.state == ServerState::Candidate).await.is_ok() {
        let began = Instant::now();
        if roles.wait_for(|role| role.state != ServerState::Candidate && role.current_leader.is_some()).await.is_err() {
            return;
        }
        metrics.election_latency.record_time(began.elapsed());
    }
}
