//! Many clients that connect at once, as after a restart, and what they cost a broker while they are idle.

use std::{io, net::SocketAddr, sync::Arc};

use kedge_harness::{
    benchmark::{Figure, System, grouped},
    node::Node,
    partitions::{TIMEOUT, seconds},
};
use kedge_protocol::messages::ApiVersionsRequest;
use kedge_real_parts::KafkaConfig;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    task::JoinSet,
};

use super::{Case, Measure, Subject};
use crate::connection::{Connection, frame};

pub(crate) const CASE: Case =
    Case { name: "connections", rounds: 3, systems: System::WITHOUT_APACHE_3, measure: Measure::Anew(measure) };

const CLIENTS: usize = 8_000;
/// Connections that ask in turn, and how often in all.
const BUSY: usize = 10;
const REQUESTS: usize = 50_000;
/// Descriptors for all that is not a client.
const SPARE: usize = 500;

fn measure(subject: &Subject) -> Vec<Figure> {
    let (clients, requests) = (subject.part_of(CLIENTS), subject.part_of(REQUESTS));
    allow_descriptors(clients + SPARE);
    // With Apache Kafka's default of 50, clients wait for minutes in TCP's retransmissions, and some are reset.
    let config = KafkaConfig::kraft_combined(&subject.site, 1).unwrap().with("socket.listen.backlog.size", clients);
    let mut node = subject.start(vec![config]).remove(0);
    let request: Arc<[u8]> = frame(0, &ApiVersionsRequest::default()).into();
    let mut busy: Vec<Connection> = (0..BUSY).map(|_| Connection::open(&node.bootstrap())).collect();
    let mut microseconds = |node: &mut Node| {
        let ask = |_: &str| (0..requests).for_each(|number| drop(busy[number % BUSY].exchange(&request)));
        node.cpu_seconds(ask) * 1e6 / requests as f64
    };
    subject.warm_up(|| microseconds(&mut node));
    let among_few = microseconds(&mut node);

    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let address = node.bootstrap().parse().unwrap();
    let mut idle = Vec::new();
    let connected = seconds(|| idle = runtime.block_on(connect_all(address, clients, &request)));
    let resident = node.process().resident_bytes().unwrap();
    let among_many = microseconds(&mut node);
    let words = grouped(idle.len());
    vec![
        Figure::less(format!("{words} clients connect at once, until each has a response, s"), connected),
        Figure::less("resident memory with these connections, MB", resident as f64 / 1e6)
            .headline(format!("Resident memory of a broker with {words} connections, MB")),
        Figure::less("CPU per request with 10 connections, µs", among_few),
        Figure::less(format!("the same with {words} additional idle connections, µs"), among_many),
    ]
}

fn allow_descriptors(wanted: usize) {
    let maximum = getrlimit(Resource::Nofile).maximum;
    assert!(maximum.is_none_or(|it| it >= wanted as u64), "{wanted} descriptors are needed: see ulimit -Hn, or --size");
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).unwrap();
}

/// Every connect is issued before any is waited for.
async fn connect_all(address: SocketAddr, clients: usize, request: &Arc<[u8]>) -> Vec<TcpStream> {
    let issued = Arc::new(tokio::sync::Barrier::new(clients));
    let clients = (0..clients).map(|_| {
        let (issued, request) = (issued.clone(), request.clone());
        async move {
            let (stream, _) = tokio::join!(TcpStream::connect(address), issued.wait());
            ask(stream?, &request).await
        }
    });
    let all = tokio::time::timeout(TIMEOUT, clients.collect::<JoinSet<_>>().join_all()).await;
    all.expect("every client is answered").into_iter().collect::<io::Result<_>>().unwrap()
}

async fn ask(mut stream: TcpStream, request: &[u8]) -> io::Result<TcpStream> {
    stream.write_all(request).await?;
    let mut response = vec![0; stream.read_u32().await? as usize];
    stream.read_exact(&mut response).await?;
    Ok(stream)
}
