//! Records taken in and given out over TLS by one broker for each second of a processor that it uses.

use kedge_harness::{
    benchmark::{Figure, System},
    partitions::Topics,
};

use super::{Case, Measure, Subject, Turn};
use crate::{
    secured::Secured,
    tools::{RECORD_SIZE, consume, produce},
};

pub(crate) const CASE: Case = Case { name: "tls", rounds: 3, systems: System::ALL, measure: Measure::Warm(begin) };

const RECORDS: usize = 500_000;
/// Turns before the first that counts.
const WARM_UP: usize = 3;

fn begin(subject: Subject) -> Turn {
    let Secured { mut node, tls, client, .. } = Secured::start(&subject);
    // Without its second compiler a client's Java does not use the processor's AES, and crawls.
    subject.site.set_variable("_JAVA_OPTIONS", "-XX:TieredStopAtLevel=4");
    let topics = Topics::new(1, 4);
    topics.seconds_to_create(&node.bootstrap());
    let mut turn = move |records| {
        let (site, topic, client) = (&subject.site, &topics.names[0], client.to_str().unwrap());
        let records = subject.part_of(records);
        let taken = node.cpu_seconds(|_| produce(site, &tls, topic, records, 16 << 10, &["--producer.config", client]));
        let given = node.cpu_seconds(|_| consume(site, &tls, topic, records, &["--consumer.config", client]));
        let megabytes = (records * RECORD_SIZE) as f64 / 1e6;
        vec![
            Figure::more("MB produced over TLS per broker CPU-second, batches of 16 KiB", megabytes / taken),
            Figure::more("MB consumed over TLS per broker CPU-second", megabytes / given),
        ]
    };
    turn(WARM_UP * RECORDS);
    Box::new(move || turn(RECORDS))
}
