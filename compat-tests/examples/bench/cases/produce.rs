//! Records taken in by one broker for each second of a processor that it uses.

use kedge_harness::benchmark::{Figure, System};

use super::{Case, Measure, Subject, Turn};
use crate::{
    single::SingleBroker,
    tools::{RECORD_SIZE, produce_sized},
};

pub(crate) const CASE: Case =
    Case { name: "produce", rounds: 3, systems: System::WITH_LOOP, measure: Measure::Warm(begin) };

/// The client's default, and what is set where throughput counts.
const SMALL_BATCH: usize = 16 << 10;
const LARGE_BATCH: usize = 256 << 10;
/// So many records of so many bytes, in batches of at most that size.
const LOADS: [(usize, usize, usize, &str); 4] = [
    (500_000, RECORD_SIZE, SMALL_BATCH, "batches of 16 KiB"),
    (500_000, RECORD_SIZE, LARGE_BATCH, "batches of 256 KiB"),
    (2_000_000, 100, SMALL_BATCH, "records of 100 B in batches of 16 KiB"),
    (500, 1_000_000, SMALL_BATCH, "records of 1 MB"),
];

fn begin(subject: Subject) -> Turn {
    let mut broker = SingleBroker::start(&subject);
    subject.warmed(move |subject| {
        let figures = LOADS.map(|(records, size, batch_size, words)| {
            let records = subject.part_of(records);
            let seconds = broker.cpu_seconds(|bootstrap, topic| {
                produce_sized(&subject.site, bootstrap, topic, (records, size), batch_size, &[]);
            });
            let name = format!("MB produced per broker CPU-second, {words}");
            Figure::more(name, (records * size) as f64 / 1e6 / seconds)
        });
        let [default, others @ ..] = figures;
        [default.headline("Produce in batches of 16 KiB, MB per broker CPU-second")].into_iter().chain(others).collect()
    })
}
