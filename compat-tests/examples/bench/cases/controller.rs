//! How long nothing is decided when the active controller is killed.

use std::time::Duration;

use kedge_harness::{
    benchmark::{Figure, System},
    partitions::{CREATE_TOPICS_VERSION, Topics, poll, seconds},
    requests, wire,
};
use kedge_protocol::ErrorCode;

use super::{Case, Measure, Subject};
use crate::trio::{Store, Trio};

pub(crate) const CASE: Case =
    Case { name: "controller", rounds: 1, systems: System::ALL, measure: Measure::Anew(measure) };

/// A request that was passed on to the dead controller is not waited for.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(100);

fn measure(subject: &Subject) -> Vec<Figure> {
    let stores: &[Store] = if subject.system == System::Apache4 { &[Store::Quorum] } else { &Store::BOTH };
    stores.iter().map(|store| measure_on(subject, *store)).collect()
}

fn measure_on(subject: &Subject, store: Store) -> Figure {
    let mut trio = Trio::start(subject, store);
    let controller_id = trio.controller_id();
    let (controller, topics) = (trio.node(controller_id).bootstrap(), Topics::new(1, 3));
    topics.create(&controller, 3);
    topics.wait_until_usable(&controller);
    let survivors = Trio::others(controller_id).map(|node_id| trio.node(node_id).bootstrap());
    let away = seconds(|| {
        trio.node(controller_id).process().kill_hard();
        poll("the next topic", || create_next(&survivors[0]).or_else(|_| create_next(&survivors[1])));
    });
    Figure::less(format!("{store}: from kill -9 of the active controller until the next topic is created, s"), away)
}

fn create_next(node: &str) -> Result<(), String> {
    let answer = wire::call(node, CREATE_TOPICS_VERSION, &requests::create_topic("next"), ANSWER_TIMEOUT)?;
    let is_there = [ErrorCode::NONE, ErrorCode::TOPIC_ALREADY_EXISTS].contains(&ErrorCode(answer.topics[0].error_code));
    if is_there { Ok(()) } else { Err(format!("{answer:?}")) }
}
