//! A subset of the compatibility matrix that needs no extra downloads. Every cell that is recorded as passing must still pass.

use kedge_harness::matrix::{Matrix, Outcome, axes::Tour};
use kedge_real_parts::skipped;

const CLIENTS: [&str; 6] =
    ["java-2.0.0", "java-3.9.2", "confluent-kafka-2.16.1", "kcat-1.7.1", "kafka-python-3.0.12", "aiokafka-0.14.0"];

fn still_passes(tour: &Tour) {
    let recorded = Matrix::recorded();
    let cells = kedge_harness::matrix::tour::walk(tour, &recorded.apache);
    let mut passed_before = cells.iter().filter(|cell| recorded.outcome(cell) == Some(&Outcome::Pass)).peekable();
    assert!(passed_before.peek().is_some());
    for cell in passed_before {
        match &cell.outcome {
            Outcome::Pass => {}
            Outcome::NotApplicable(why) => skipped(&cell.client, why),
            Outcome::Fails(why) => panic!("{} in {:?}: {why}", cell.client, cell.phase),
        }
    }
}

#[test]
fn clients() {
    still_passes(&Tour::of_clients(|name| CLIENTS.contains(&name)));
}

#[cfg(feature = "long")]
#[test]
fn the_newest_apache_kafka_as_broker_and_controller() {
    let tours = kedge_harness::matrix::axes::tours(0);
    still_passes(tours.iter().rfind(|tour| tour.name.starts_with("handover")).unwrap());
}

#[cfg(feature = "long")]
#[test]
fn a_cluster_that_apache_kafka_has_created() {
    use kedge_harness::matrix::axes::{TAKE_TOUR, tours};
    still_passes(tours(0).iter().find(|tour| tour.name == TAKE_TOUR).unwrap());
}

#[cfg(feature = "long")]
#[test]
fn an_old_server_and_an_old_peer() {
    let tours = kedge_harness::matrix::axes::tours(0);
    tours.iter().filter(|tour| ["zookeeper-3.4.14", "kafka-2.0.0"].contains(&&*tour.name)).for_each(still_passes);
}

#[cfg(feature = "long")]
#[test]
fn the_other_routes() {
    let tours = kedge_harness::matrix::axes::tours(0);
    let names = ["combined-3.9.2", "apache-brokers-3.9.2", "offline-3.9.2"];
    names.iter().for_each(|name| still_passes(tours.iter().find(|tour| tour.name == *name).unwrap()));
}
