//! Sends a migration command from a background thread, so that faults stay on schedule. It repeats the command as the runbook says.

use std::{
    sync::mpsc::{self, RecvTimeoutError},
    thread::JoinHandle,
    time::Duration,
};

use kedge_compat_tests::chaos::schedule::Order;

use crate::{
    conductor::{Conductor, Way},
    node_calls,
    recorder::now_ms,
};

const PAUSE: Duration = Duration::from_millis(500);
/// A topic deletion that begins just before the claim returns the controller role to a broker. Another `start` can then be needed.
const HANDED_BACK: &str = "blocked(KM507)";

pub(super) fn way(order: Order) -> Way {
    match order {
        Order::Start => Way::Forward,
        Order::Rollback => Way::Back,
        Order::Finalize => Way::Finalize,
    }
}

pub(super) struct Operator {
    stop: mpsc::Sender<()>,
    thread: JoinHandle<Vec<(u64, String)>>,
}

impl Operator {
    /// Sends the command whenever the cluster is in the state before it. During a fault, a command can be refused, lost or abandoned.
    pub(super) fn start(conductor: &Conductor, way: Way) -> Operator {
        let controllers = conductor.controllers.clone();
        let cluster_id = conductor.subject.cluster_id.clone();
        let (stop, stopped) = mpsc::channel();
        let thread = std::thread::spawn(move || {
            let mut answers = Vec::new();
            loop {
                if let Ok((active, status)) = node_calls::active_status(&controllers)
                    && (status["state"] == way.origin() || way == Way::Forward && status["state"] == HANDED_BACK)
                {
                    let answer = node_calls::order(&active, &cluster_id, way.verb());
                    answers.push((now_ms(), format!("{answer:?}")));
                    answers.dedup_by(|(_, later), (_, earlier)| later == earlier);
                }
                if stopped.recv_timeout(PAUSE) != Err(RecvTimeoutError::Timeout) {
                    return answers;
                }
            }
        });
        Operator { stop, thread }
    }

    /// Returns the answers with their times, without repetitions.
    pub(super) fn stop(self) -> Vec<(u64, String)> {
        drop(self.stop);
        self.thread.join().unwrap()
    }
}
