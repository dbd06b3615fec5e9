//! How long partitions have no leader when the broker that leads them all is killed.

use kedge_harness::{
    benchmark::{Figure, System, grouped},
    partitions::{Producer, Topics, metadata, poll, seconds},
    topics::all_in_sync,
};

use super::{Case, Measure, Subject};
use crate::trio::{Store, Trio};

pub(crate) const CASE: Case =
    Case { name: "failover", rounds: 1, systems: System::ONLY_KEDGE, measure: Measure::Anew(measure) };

const PARTITIONS: usize = 10_000;

fn measure(subject: &Subject) -> Vec<Figure> {
    Store::BOTH.into_iter().flat_map(|store| measure_on(subject, store)).collect()
}

fn measure_on(subject: &Subject, store: Store) -> [Figure; 3] {
    let mut trio = Trio::start(subject, store);
    let controller_id = trio.controller_id();
    let [victim_id, other_id] = Trio::others(controller_id);
    let controller = trio.node(controller_id).bootstrap();
    let topics = Topics::with_partitions(subject.part_of(PARTITIONS));
    topics.create_on(&controller, |index| match index % 2 {
        0 => vec![victim_id, controller_id, other_id],
        _ => vec![victim_id, other_id, controller_id],
    });
    // Followers that have a record of each partition are done with making it.
    topics.write_to_each(&controller, &mut Producer::new(&controller));
    all_in_sync(&controller);
    assert_eq!(trio.controller_id(), controller_id, "the controller has changed while the partitions were made");

    let mut names = topics.names.chunks(1).cycle();
    let noticed = seconds(|| {
        trio.node(victim_id).process().kill_hard();
        poll("a sign that the broker is missed", || {
            let answer = metadata(&controller, names.next().unwrap_or_default())?;
            let is_listed = answer.brokers.iter().any(|broker| broker.node_id == victim_id);
            let leads = answer.topics.iter().flat_map(|topic| &topic.partitions).all(|it| it.leader_id == victim_id);
            if is_listed && leads { Err("it leads".to_owned()) } else { Ok(()) }
        });
    });
    let led = seconds(|| topics.wait_until_usable(&controller));
    let words = grouped(topics.n_partitions());
    [
        Figure::less(
            format!("{store}: from kill -9 of the leader of {words} partitions until the failure is detected, s"),
            noticed,
        ),
        Figure::less(format!("{store}: from detection until every partition has a working leader, s"), led),
        Figure::less(format!("{store}: the whole failover, s"), noticed + led),
    ]
}
