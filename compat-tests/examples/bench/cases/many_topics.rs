//! Many topics of one partition on ZooKeeper: created, given a config, deleted.

use kedge_harness::{
    benchmark::{Figure, System, grouped},
    partitions::{TIMEOUT, Topics, poll, seconds},
    wire,
};
use kedge_protocol::messages::DeleteTopicsRequest;

use super::{Case, Measure, Subject};
use crate::changes::{set_retention, validate_topic};

pub(crate) const CASE: Case =
    Case { name: "many-topics", rounds: 1, systems: System::WITHOUT_APACHE_4, measure: Measure::Anew(measure) };

const TOPICS: usize = 5_000;
/// Of so many topics one is asked for, to see that all are gone.
const SAMPLE_STEP: usize = 50;
const DELETE_TOPICS_VERSION: i16 = 5;

fn measure(subject: &Subject) -> Vec<Figure> {
    let (_zookeeper, node) = subject.start_one_on_zookeeper();
    let node = node.bootstrap();
    // A name with a dot must not be another's with an underscore.
    let topics = Topics::named("bench.tenant", subject.part_of(TOPICS), 1);
    let created = topics.seconds_to_create(&node);
    let configured = seconds(|| set_retention(&node, &topics.names, 60_000, TIMEOUT).unwrap());
    let deleted = seconds(|| delete(&node, &topics.names));
    vec![
        Figure::less(format!("{} topics on ZooKeeper: created and usable, s", grouped(topics.names.len())), created),
        Figure::less("one config changed on each topic, s", configured),
        Figure::less("all deleted, until their names can be reused, s", deleted),
    ]
}

fn delete(node: &str, names: &[String]) {
    let timeout_ms = TIMEOUT.as_millis() as i32;
    let request = DeleteTopicsRequest { topic_names: names.to_vec(), timeout_ms, ..Default::default() };
    let answer = wire::call(node, DELETE_TOPICS_VERSION, &request, TIMEOUT).unwrap();
    assert_eq!(answer.responses.iter().find(|it| it.error_code != 0), None);
    for name in names.iter().step_by(SAMPLE_STEP) {
        poll("a name that is free", || validate_topic(node, name, TIMEOUT));
    }
}
