//! Records given out by one broker for each second of a processor that it uses, from cached pages.

use kedge_harness::benchmark::{Figure, System};

use super::{Case, Measure, Subject, Turn};
use crate::{
    single::SingleBroker,
    tools::{RECORD_SIZE, consume, produce},
};

pub(crate) const CASE: Case =
    Case { name: "consume", rounds: 3, systems: System::WITH_LOOP, measure: Measure::Warm(begin) };

const RECORDS: usize = 500_000;
/// In a turn.
const PASSES: usize = 3;

fn begin(subject: Subject) -> Turn {
    let mut broker = SingleBroker::start(&subject);
    let records = subject.part_of(RECORDS);
    produce(&subject.site, &broker.bootstrap, &broker.topic, records, 16 << 10, &[]);
    subject.warmed(move |subject| {
        let seconds = broker.cpu_seconds(|bootstrap, topic| {
            (0..PASSES).for_each(|_| consume(&subject.site, bootstrap, topic, records, &[]));
        });
        let megabytes = (PASSES * records * RECORD_SIZE) as f64 / 1e6;
        let figure = Figure::more("MB consumed per broker CPU-second", megabytes / seconds);
        vec![figure.headline("Consume, MB per broker CPU-second")]
    })
}
