//! A voter that has stopped leaves its directory alone.

use std::{
    sync::{Arc, Once},
    time::Duration,
};

use kedge_raft::{Clock, RaftNode, RaftNodeConfig, config::METADATA_LOG_DIR, in_process::InProcessNetwork};
use tokio::sync::Notify;

/// The housekeeping task reads the clock and then writes `quorum-state` without an await in between, so a slow clock holds it just
/// before the write. Nothing else reads the clock on a voter that reaches no other.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stopping_waits_for_a_background_write_that_cannot_be_cancelled() {
    for is_killed in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let about_to_write = Arc::new(Notify::new());
        let signal = about_to_write.clone();
        let first_call = Once::new();
        let clock: Clock = Arc::new(move || {
            first_call.call_once(|| {
                signal.notify_one();
                tokio::task::block_in_place(|| std::thread::sleep(Duration::from_millis(500)));
            });
            0
        });
        let config = RaftNodeConfig::new(1, [1, 2, 3], dir.path(), "cluster");
        let node = RaftNode::start(config, InProcessNetwork::new(1).transport(1), clock).await.unwrap();
        about_to_write.notified().await;
        match is_killed {
            true => node.kill().await,
            false => node.shutdown().await,
        }
        let quorum_state = dir.path().join(METADATA_LOG_DIR).join("quorum-state");
        assert!(quorum_state.exists(), "the write is still pending (killed: {is_killed})");
    }
}
