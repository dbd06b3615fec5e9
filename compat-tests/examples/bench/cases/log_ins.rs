//! How many clients one broker authenticates per CPU second. Each connects, authenticates, sends one request and disconnects.

use kedge_harness::{
    SOON,
    benchmark::{Figure, System},
    secured::SCRAM,
};
use kedge_net::{client::NodeConnection, connector};
use kedge_protocol::messages::ApiVersionsRequest;
use kedge_real_parts::JavaTool;
use kedge_security::tls::for_test::keys;
use tokio::task::JoinSet;

use super::{Case, Measure, Subject, Turn};
use crate::secured::Secured;

pub(crate) const CASE: Case = Case { name: "log-ins", rounds: 3, systems: System::ALL, measure: Measure::Warm(begin) };

const CLIENTS: usize = 8;
/// Of each client in a turn.
const LOG_INS: usize = 400;
/// Turns before the first that counts.
const WARM_UP: usize = 4;

fn begin(subject: Subject) -> Turn {
    let Secured { mut node, tls, scram, client, .. } = Secured::start(&subject);
    let user = ["--alter", "--user", "ann", "--add-config", "SCRAM-SHA-256=[password=tiger]"];
    JavaTool::configs(&subject.site, &node.bootstrap()).args(user).run().unwrap().success().unwrap();
    let by_scram = format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config={SCRAM} username=ann password=tiger;"
    );
    let ways = [
        ("full TLS handshakes per broker CPU-second", tls, std::fs::read_to_string(client).unwrap()),
        ("SCRAM-SHA-256 authentications per broker CPU-second", scram, by_scram),
    ];
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let mut turn = move || {
        let times = subject.part_of(LOG_INS);
        let figures = ways.iter().map(|(name, address, properties)| {
            let clients = (0..CLIENTS).map(|_| log_in(address.clone(), properties.clone(), times));
            let seconds =
                node.cpu_seconds(|_| drop(runtime.block_on(async { JoinSet::from_iter(clients).join_all().await })));
            Figure::more(*name, (CLIENTS * times) as f64 / seconds)
        });
        figures.collect::<Vec<_>>()
    };
    for _ in 0..WARM_UP {
        turn();
    }
    Box::new(turn)
}

async fn log_in(address: String, properties: String, times: usize) {
    for _ in 0..times {
        // A new one has no session to resume.
        let connector = connector::of_client(&keys(&properties), "").unwrap();
        let mut connection = NodeConnection::connect(&connector, &address, "bench", SOON).await.unwrap();
        connection.call(0, &ApiVersionsRequest::default(), SOON).await.unwrap();
    }
}
