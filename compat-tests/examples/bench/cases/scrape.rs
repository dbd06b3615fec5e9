//! How long a scrape of jmx_exporter's port takes on a node with many partitions.

use std::{
    io::{Read, Write},
    net::TcpStream,
};

use kedge_harness::{
    benchmark::{Figure, System, grouped},
    partitions::{Producer, Topics, seconds},
};
use kedge_real_parts::{ClassPath, Parts};

use super::{Case, Measure, Subject, Turn};

pub(crate) const CASE: Case =
    Case { name: "scrape", rounds: 3, systems: System::WITHOUT_APACHE_4, measure: Measure::Warm(prepare) };

const PARTITIONS: usize = 10_000;
const WARM_UP_SCRAPES: usize = 3;
const DEFAULT_RULES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/real/clients/agents/rules.yml");

fn prepare(subject: Subject) -> Turn {
    let rules = std::env::var("KEDGE_BENCH_RULES").unwrap_or_else(|_| DEFAULT_RULES.to_owned());
    let agent = Parts::locate().unwrap().class_path(ClassPath::JmxExporter0_20_0).unwrap();
    let address = format!("127.0.0.1:{}", subject.site.next_port());
    subject.site.set_variable("KAFKA_OPTS", &format!("-javaagent:{agent}={address}:{rules}"));
    let node = subject.start_one();
    let topics = Topics::with_partitions(subject.part_of(PARTITIONS));
    topics.seconds_to_create(&node.bootstrap());
    let mut producer = Producer::new(&node.bootstrap());
    let name = format!("a scrape with {} partitions, s", grouped(topics.n_partitions()));
    let mut scrape_after_writes = move || {
        topics.write_to_each(&node.bootstrap(), &mut producer);
        let mut page = String::new();
        let scrape_seconds = seconds(|| {
            let mut socket = TcpStream::connect(&address).unwrap();
            socket.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
            socket.read_to_string(&mut page).unwrap();
        });
        assert!(page.lines().count() > topics.n_partitions(), "the page lacks the partitions");
        scrape_seconds
    };
    let warm_up: Vec<f64> = (0..WARM_UP_SCRAPES).map(|_| scrape_after_writes()).collect();
    Box::new(move || vec![Figure::less(&name, scrape_after_writes()), Figure::less("the first scrape, s", warm_up[0])])
}
