//! Records given out by one broker for each second of a processor that it uses, from cached pages.

use std::time::Duration;

use kedge_harness::benchmark::{Figure, System};

use super::{Case, Measure, Subject, Turn};
use crate::{
    single::SingleBroker,
    tools::{RECORD_SIZE, consume, fill},
};

pub(crate) const CASE: Case =
    Case { name: "consume", rounds: 3, systems: System::WITH_LOOP, measure: Measure::Warm(begin) };

const RECORDS: usize = 500_000;
/// Kedge checks the CRCs of records that are older than 30 s.
pub(super) const OLD_AFTER: Duration = Duration::from_secs(31);
/// This group has read everything whenever a turn begins.
const AT_THE_END: [&str; 2] = ["--group", "recent"];

fn begin(subject: Subject) -> Turn {
    let mut broker = SingleBroker::start(&subject);
    let records = subject.part_of(RECORDS);
    fill(&subject.site, &broker.bootstrap, &broker.topic, records);
    consume(&subject.site, &broker.bootstrap, &broker.topic, records, &AT_THE_END);
    if subject.system == System::Kedge {
        std::thread::sleep(OLD_AFTER);
    }
    subject.warmed(move |subject| {
        let read = |broker: &mut SingleBroker, age: &str, group: &[&str]| {
            let seconds =
                broker.cpu_seconds(|bootstrap, topic| consume(&subject.site, bootstrap, topic, records, group));
            let megabytes = (records * RECORD_SIZE) as f64 / 1e6;
            Figure::more(format!("MB consumed per broker CPU-second, {age} records"), megabytes / seconds)
        };
        let old = read(&mut broker, "old", &[]);
        fill(&subject.site, &broker.bootstrap, &broker.topic, records);
        let recent = read(&mut broker, "recent", &AT_THE_END);
        vec![recent.headline("Consume recent records, MB per broker CPU-second"), old]
    })
}
