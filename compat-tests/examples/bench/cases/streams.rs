//! What an exactly-once application of Kafka Streams costs its broker.

use kedge_harness::{
    SOON,
    benchmark::{Figure, System},
    streams::{SMOKE_TOPICS, create_topics, program},
};

use super::{Case, Measure, Subject};

pub(crate) const CASE: Case =
    Case { name: "streams", rounds: 1, systems: System::ALL, measure: Measure::Anew(measure) };

/// Half of what the driver writes; it tells of every hundredth record.
const HUNDREDS: usize = 100;

fn measure(subject: &Subject) -> Vec<Figure> {
    let mut node = subject.start_one();
    let (site, bootstrap) = (&subject.site, node.bootstrap());
    create_topics(site, &bootstrap, SMOKE_TOPICS, 1);
    let start = |command| program(site, &bootstrap, "StreamsSmokeTest", command).spawn(command).unwrap();
    let mut application = start("process");
    application.wait_for_log_line(&["SMOKE-TEST-CLIENT-STARTED"], SOON).unwrap();
    let (mut driver, records) = (start("run"), 100 * subject.part_of(HUNDREDS));
    let mut wait_for =
        |count| drop(driver.wait_for_log_line(&[&format!(" {count} records produced")], 2 * SOON).unwrap());
    wait_for(records);
    let seconds = node.cpu_seconds(|_| wait_for(2 * records));
    assert_eq!(application.log_lines(&["SMOKE-TEST-CLIENT-EXCEPTION"]).unwrap(), Vec::<String>::new());
    vec![Figure::more("records through `StreamsSmokeTest` per broker CPU-second", records as f64 / seconds)]
}
