//! Records converted for a consumer of before Kafka 0.11, for each second of a processor, and what that takes of memory.

use kedge_harness::{
    SOON,
    benchmark::{Figure, System},
    partitions::Topics,
    requests, wire,
};
use kedge_protocol::{batch::BatchIter, wire::Records};

use super::{Case, Measure, Subject, Turn};
use crate::tools::{RECORD_SIZE, produce};

pub(crate) const CASE: Case =
    Case { name: "old-consumer", rounds: 3, systems: System::WITHOUT_APACHE_4, measure: Measure::Warm(begin) };

const RECORDS: usize = 500_000;
/// One for each old format.
const VERSIONS: [i16; 2] = [1, 3];

fn read(address: &str, topic: &str, version: i16, records: usize) {
    let mut fetch_offset = 0;
    while fetch_offset < records as i64 {
        let answer = wire::call(address, version, &requests::fetch(topic, 0, fetch_offset, 1 << 20), SOON).unwrap();
        let Some(Records::Bytes(bytes)) = &answer.responses.into_vec()[0].partitions[0].records else { panic!("none") };
        fetch_offset = BatchIter::of_any_format(bytes).map_while(Result::ok).last().unwrap().header.next_offset();
    }
}

fn begin(subject: Subject) -> Turn {
    let mut node = subject.start_one();
    let topics = Topics::new(1, 1);
    topics.seconds_to_create(&node.bootstrap());
    let records = subject.part_of(RECORDS);
    produce(&subject.site, &node.bootstrap(), &topics.names[0], records, 16 << 10, &[]);
    let mut turn = move || {
        let seconds = node
            .cpu_seconds(|address| VERSIONS.into_iter().for_each(|it| read(address, &topics.names[0], it, records)));
        let megabytes = (VERSIONS.len() * records * RECORD_SIZE) as f64 / 1e6;
        vec![
            Figure::more("MB down-converted and consumed per broker CPU-second", megabytes / seconds),
            Figure::less(
                "resident memory of the broker afterwards, MB",
                node.process().resident_bytes().unwrap() as f64 / 1e6,
            ),
        ]
    };
    turn();
    Box::new(turn)
}
