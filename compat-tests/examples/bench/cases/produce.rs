//! Records taken in by one broker for each second of a processor that it uses.

use kedge_compat_tests::benchmark::{Figure, Limit};

use super::{Case, Measure, Subject, Turn};
use crate::{
    nodes::Topics,
    tools::{RECORD_SIZE, produce},
};

pub(crate) const CASE: Case = Case { name: "produce", rounds: 4, measure: Measure::Warm(begin) };

const RECORDS: usize = 500_000;
const WARM_UP: usize = 1_500_000;
/// The client's default, and what is set where throughput counts.
const BATCH_SIZES: [(usize, &str); 2] = [
    (16 << 10, "MB taken in per CPU-second of the broker, batches of 16 KiB"),
    (256 << 10, "MB taken in per CPU-second of the broker, batches of 256 KiB"),
];
const WORK: &[Limit] = &[Limit::Receive, Limit::Checksum, Limit::Write];

fn begin(subject: Subject) -> Turn {
    let mut node = subject.system.start_one(&subject.site);
    let topics = Topics::new(1, 4);
    topics.seconds_to_create(&node.bootstrap());
    let records = subject.part_of(RECORDS);
    produce(&subject.site, &node.bootstrap(), &topics.names[0], subject.part_of(WARM_UP), BATCH_SIZES[0].0, &[]);
    Box::new(move || {
        let figures = BATCH_SIZES.map(|(batch_size, name)| {
            let seconds = node.cpu_seconds(|bootstrap| {
                produce(&subject.site, bootstrap, &topics.names[0], records, batch_size, &[]);
            });
            Figure::more(name, (records * RECORD_SIZE) as f64 / 1e6 / seconds).bounded_by(WORK)
        });
        figures.into()
    })
}
