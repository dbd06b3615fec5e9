//! What applications ask of one broker, through three clients with their own defaults, at a usual size and at ten times that size.

mod client;

use std::{
    fs::{self, File},
    path::Path,
    time::Instant,
};

use kedge_harness::{
    benchmark::{Figure, System, grouped},
    node::Node,
    partitions::Topics,
};
use kedge_real_parts::KafkaConfig;
use rustix::fs::{Advice, fadvise};

use self::client::Client;
use super::{Case, Measure, Subject, Turn, consume::OLD_AFTER};
use crate::secured::Secured;

pub(crate) const PLAIN: Case =
    Case { name: "wide", rounds: 3, systems: System::WITHOUT_APACHE_3, measure: Measure::Warm(begin_plain) };
pub(crate) const SECURED: Case = Case { name: "wide-secured", measure: Measure::Warm(begin_secured), ..PLAIN };

/// The partitions of a topic, or the topics of an admin request.
const WIDTHS: [usize; 2] = [10, 100];
/// A record has this many bytes for each partition of its topic.
const BYTES_PER_PARTITION: usize = 20;
const RECORDS: usize = 20_000;
/// The prefix of the topics of admin requests.
const MANY: &str = "many";

#[derive(Clone, Copy)]
enum Step {
    /// With this codec.
    Produce(&'static str),
    ConsumeRecent,
    ConsumeFromDisk,
    /// An operation of [`client`] on the partitions of a topic, its count at the usual size, and what the figure calls it.
    OnPartitions(&'static str, usize, &'static str),
    /// The same for an operation on topics.
    OnTopics(&'static str, usize, &'static str),
}

const COMMIT: Step = Step::OnPartitions("commit", 300, "commit offsets");
const TRANSACT: Step = Step::OnPartitions("transact", 10, "commit a transaction");
const DESCRIBE_TOPICS: Step = Step::OnTopics("describe-topics", 200, "describe topics");

const PLAIN_STEPS: &[Step] = &[
    Step::Produce("none"),
    Step::Produce("gzip"),
    Step::Produce("snappy"),
    Step::Produce("lz4"),
    Step::Produce("zstd"),
    Step::ConsumeRecent,
    Step::ConsumeFromDisk,
    TRANSACT,
    Step::OnPartitions("join", 4, "join and leave a group"),
    COMMIT,
    Step::OnPartitions("fetch-offsets", 300, "fetch committed offsets"),
    Step::OnPartitions("describe-group", 300, "describe a group"),
    Step::OnPartitions("list-offsets", 100, "search by time"),
    DESCRIBE_TOPICS,
    Step::OnTopics("describe-configs", 50, "describe configs"),
    Step::OnTopics("alter-configs", 20, "alter configs"),
];
const SECURED_STEPS: &[Step] = &[Step::Produce("none"), Step::ConsumeRecent, TRANSACT, COMMIT, DESCRIBE_TOPICS];

fn begin_plain(subject: Subject) -> Turn {
    let node = subject.start(vec![KafkaConfig::kraft_combined(&subject.site, 1).unwrap()]).remove(0);
    let clients = Client::start_all(&subject.site, &[&node.bootstrap()]);
    begin(subject, node, clients, PLAIN_STEPS)
}

/// With TLS, an authorizer and two log directories.
fn begin_secured(subject: Subject) -> Turn {
    let Secured { node, tls, certificate, .. } = Secured::start_with(&subject, |config| {
        let first_dir = config.properties().get("log.dirs").unwrap().to_owned();
        config
            .with("log.dirs", format!("{first_dir},{first_dir}-2"))
            .with("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
            .with("allow.everyone.if.no.acl.found", true)
    });
    let clients = Client::start_all(&subject.site, &[&tls, &certificate]);
    begin(subject, node, clients, SECURED_STEPS)
}

fn begin(subject: Subject, node: Node, mut clients: [Client; 3], steps: &'static [Step]) -> Turn {
    let records = subject.part_of(RECORDS);
    Topics::named(MANY, WIDTHS[1], 1).seconds_to_create(&node.bootstrap());
    for width in WIDTHS {
        let names = ["written", "recent", "old", "transactions", "empty"].map(|purpose| topic(purpose, width)).into();
        Topics { names, partitions: width as i32 }.seconds_to_create(&node.bootstrap());
        clients[0].run("produce", &topic("old", width), records, width * BYTES_PER_PARTITION, "none");
    }
    let mut bench = Bench { node, records, old_since: Instant::now() + OLD_AFTER, groups_count: 0 };
    subject.warmed(move |subject| {
        let mut figures = Vec::new();
        for step in steps {
            for client in &mut clients {
                figures.extend(WIDTHS.map(|width| bench.measure(subject, client, *step, width)));
            }
        }
        figures
    })
}

fn topic(purpose: &str, width: usize) -> String {
    format!("{purpose}.{width}")
}

struct Bench {
    node: Node,
    records: usize,
    old_since: Instant,
    /// Each read from the disk needs a new group.
    groups_count: usize,
}

impl Bench {
    fn measure(&mut self, subject: &Subject, client: &mut Client, step: Step, width: usize) -> Figure {
        let (records, size) = (self.records, width * BYTES_PER_PARTITION);
        let of_records = format!("records of {} B in {width} partitions, µs of CPU per record", grouped(size));
        let (words, operation, topic, count, width, name) = match step {
            Step::Produce(codec) => {
                let words = format!("produce, codec {codec}, {of_records}");
                (words, "produce", topic("written", width), records, size, codec.to_owned())
            }
            Step::ConsumeRecent => {
                let topic = topic("recent", width);
                client.run("produce", &topic, records, size, "none");
                (format!("consume recent {of_records}"), "consume", topic.clone(), records, width, topic)
            }
            Step::ConsumeFromDisk => {
                let topic = topic("old", width);
                self.evict(&topic, width);
                self.groups_count += 1;
                let words = format!("consume from the disk, {of_records}");
                (words, "consume", topic, records, width, format!("reader.{}", self.groups_count))
            }
            Step::OnPartitions(operation, count, words) => {
                let (purpose, name) = match operation {
                    "transact" => ("transactions", format!("{}.{width}", client.name)),
                    "join" => ("empty", topic("members", width)),
                    _ => ("recent", topic("offsets", width)),
                };
                let words = format!("{words}, {width} partitions, µs of CPU");
                (words, operation, topic(purpose, width), subject.part_of(count), width, name)
            }
            Step::OnTopics(operation, count, words) => {
                let words = format!("{words}, {width} topics, µs of CPU");
                (words, operation, MANY.to_owned(), subject.part_of(count), width, "-".to_owned())
            }
        };
        let seconds = self.node.cpu_seconds(|_| client.run(operation, &topic, count, width, &name));
        Figure::less(format!("{}: {words}", client.name), seconds * 1e6 / count as f64)
    }

    /// Removes a topic's records from the page cache, once they are old.
    fn evict(&self, topic: &str, partitions_count: usize) {
        std::thread::sleep(self.old_since.saturating_duration_since(Instant::now()));
        let log_dir = Path::new(self.node.config().properties().get("log.dirs").unwrap());
        for partition in 0..partitions_count {
            for entry in fs::read_dir(log_dir.join(format!("{topic}-{partition}"))).unwrap() {
                let path = entry.unwrap().path();
                if path.extension().is_some_and(|extension| extension == "log") {
                    let segment = File::open(path).unwrap();
                    segment.sync_data().unwrap();
                    fadvise(&segment, 0, None, Advice::DontNeed).unwrap();
                }
            }
        }
    }
}
