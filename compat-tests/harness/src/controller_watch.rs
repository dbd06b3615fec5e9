//! Measures how long a cluster has no working controller: creates one topic after another, and records the longest gap between two.

use std::time::{Duration, Instant};

use super::{background::Background, node_calls::ASK_TIMEOUT, requests, wire};

const CREATE_TOPICS_VERSION: i16 = 4;
const TOPIC_ALREADY_EXISTS: i16 = 36;
const PAUSE: Duration = Duration::from_millis(100);

/// Sends CreateTopics to each broker in turn, until it is stopped. It keeps the time of the last success, and the longest gap.
pub struct ControllerWatch(Background<(Instant, Duration)>);

impl ControllerWatch {
    pub fn start(bootstrap: &str, prefix: &str) -> ControllerWatch {
        let bootstrap = bootstrap.to_owned();
        let prefix = prefix.to_owned();
        let mut number = 0;
        ControllerWatch(Background::repeat(PAUSE, (Instant::now(), Duration::ZERO), move |(created_at, longest)| {
            if bootstrap.split(',').any(|address| makes_topic(address, &format!("{prefix}-{number}"))) {
                *longest = created_at.elapsed().max(*longest);
                *created_at = Instant::now();
                number += 1;
            }
        }))
    }

    /// Stops, and returns the longest time in which no topic was created.
    pub fn stop(self) -> Duration {
        let (created_at, longest) = self.0.stop();
        longest.max(created_at.elapsed())
    }
}

fn makes_topic(address: &str, name: &str) -> bool {
    let answer = wire::call(address, CREATE_TOPICS_VERSION, &requests::create_topic(name), ASK_TIMEOUT);
    answer.is_ok_and(|answer| matches!(answer.topics[0].error_code, 0 | TOPIC_ALREADY_EXISTS))
}
