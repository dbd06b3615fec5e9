//! Sends a migration command from a background thread, so that faults stay on schedule. It repeats the command as the runbook says.

use std::time::Duration;

use kedge_compat_tests::chaos::schedule::Order;

use crate::{
    background::Background,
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

/// Sends the command whenever the cluster is in the state before it. During a fault, a command can be refused, lost or abandoned.
/// Collects the answers with their times, without repetitions.
pub(super) fn keep_ordering(conductor: &Conductor, way: Way) -> Background<Vec<(u64, String)>> {
    let controllers = conductor.controllers.clone();
    let cluster_id = conductor.subject.cluster_id.clone();
    Background::repeat(PAUSE, Vec::new(), move |answers| {
        if let Ok((active, status)) = node_calls::active_status(&controllers)
            && (status["state"] == way.origin() || way == Way::Forward && status["state"] == HANDED_BACK)
        {
            let answer = node_calls::order(&active, &cluster_id, way.verb());
            answers.push((now_ms(), format!("{answer:?}")));
            answers.dedup_by(|(_, later), (_, earlier)| later == earlier);
        }
    })
}
