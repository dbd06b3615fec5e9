//! The CPU time that three brokers need for records with three replicas and acks=all.

use kedge_harness::{
    benchmark::{Figure, System},
    combined_configs,
    partitions::Topics,
    topics::all_in_sync,
};
use kedge_real_parts::Properties;

use super::{Case, Measure, Subject, Turn};
use crate::{
    nodes::cpu_seconds_of_each,
    tools::{RECORD_SIZE, produce_replicated},
};

pub(crate) const CASE: Case =
    Case { name: "replicated", rounds: 3, systems: System::WITHOUT_APACHE_3, measure: Measure::Warm(begin) };

const PARTITIONS: i32 = 6;
const RECORDS: usize = 300_000;
/// The first is the client's default.
const BATCHES_KIB: [usize; 2] = [16, 64];

fn begin(subject: Subject) -> Turn {
    let mut nodes = subject.start(combined_configs(&subject.site, &Properties::new().with("min.insync.replicas", 2)));
    let bootstrap = nodes[0].bootstrap();
    let topics = Topics::new(1, PARTITIONS);
    topics.create(&bootstrap, 3);
    topics.wait_until_usable(&bootstrap);
    all_in_sync(&bootstrap);
    subject.warmed(move |subject| {
        let records = subject.part_of(RECORDS);
        let megabytes = (records * RECORD_SIZE) as f64 / 1e6;
        let [default, larger] = BATCHES_KIB.map(|kib| {
            let work = || produce_replicated(&subject.site, &bootstrap, &topics.names[0], records, kib << 10);
            let seconds: f64 = cpu_seconds_of_each(&mut nodes, work).iter().sum();
            let name = format!("MB produced per CPU-second of three brokers, with acks=all and batches of {kib} KiB");
            Figure::more(name, megabytes / seconds)
        });
        vec![default.headline("Produce with three replicas and acks=all, MB per CPU-second"), larger]
    })
}
