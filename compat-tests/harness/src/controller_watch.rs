//! Measures how long a cluster has no working controller: creates one topic after another, and records the longest gap between two.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::JoinHandle,
    time::{Duration, Instant},
};

use kedge_protocol::messages::{CreateTopicsRequest, create_topics_request::CreatableTopic};

use super::{node_calls::ASK_TIMEOUT, wire};

const CREATE_TOPICS_VERSION: i16 = 4;
const TOPIC_ALREADY_EXISTS: i16 = 36;
const PAUSE: Duration = Duration::from_millis(100);

/// Sends CreateTopics to each broker in turn, until it is stopped.
pub struct ControllerWatch {
    is_over: Arc<AtomicBool>,
    watching: JoinHandle<Duration>,
}

impl ControllerWatch {
    pub fn start(bootstrap: &str, prefix: &str) -> ControllerWatch {
        let is_over = Arc::new(AtomicBool::new(false));
        let (bootstrap, prefix, until) = (bootstrap.to_owned(), prefix.to_owned(), is_over.clone());
        let watching = std::thread::spawn(move || {
            let (mut decided_at, mut longest, mut number) = (Instant::now(), Duration::ZERO, 0);
            while !until.load(Ordering::Relaxed) {
                if bootstrap.split(',').any(|address| makes_topic(address, &format!("{prefix}-{number}"))) {
                    longest = longest.max(decided_at.elapsed());
                    (decided_at, number) = (Instant::now(), number + 1);
                }
                std::thread::sleep(PAUSE);
            }
            longest.max(decided_at.elapsed())
        });
        ControllerWatch { is_over, watching }
    }

    /// Stops, and returns the longest time in which no topic was created.
    pub fn stop(self) -> Duration {
        self.is_over.store(true, Ordering::Relaxed);
        self.watching.join().unwrap()
    }
}

fn makes_topic(address: &str, name: &str) -> bool {
    let topic =
        CreatableTopic { name: name.to_owned(), num_partitions: 1, replication_factor: 1, ..Default::default() };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 1_000, ..Default::default() };
    let answer = wire::call(address, CREATE_TOPICS_VERSION, &request, ASK_TIMEOUT);
    answer.is_ok_and(|answer| matches!(answer.topics[0].error_code, 0 | TOPIC_ALREADY_EXISTS))
}
