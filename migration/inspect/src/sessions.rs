//! Counts the ZooKeeper sessions of each client address, using ZooKeeper's four-letter command `cons`.

use std::{collections::BTreeMap, time::Duration};

use kedge_zookeeper::Ensemble;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    time::timeout,
};

const TIMEOUT: Duration = Duration::from_secs(5);
/// Some 50,000 connections.
const ANSWER_BYTES_MAX: u64 = 16 << 20;

/// The number of sessions by client address, and the servers that did not report theirs, each with the reason.
pub async fn by_address(ensemble: &Ensemble) -> (BTreeMap<String, usize>, BTreeMap<String, String>) {
    let (mut sessions, mut silent) = (BTreeMap::new(), BTreeMap::new());
    for server in ensemble.connect.split('/').next().unwrap_or_default().split(',') {
        let asked = async {
            let (mut stream, mut answer) = (TcpStream::connect(server).await?, String::new());
            stream.write_all(b"cons").await?;
            stream.take(ANSWER_BYTES_MAX).read_to_string(&mut answer).await.map(|_| answer)
        };
        let why = match ensemble.access.tls {
            Some(_) => "the cons command cannot be sent over TLS".to_owned(),
            None => match timeout(TIMEOUT, asked).await {
                Ok(Ok(answer)) if answer.contains("whitelist") => "cons is not in 4lw.commands.whitelist".to_owned(),
                Ok(Ok(answer)) => {
                    addresses(&answer).for_each(|address| *sessions.entry(address.to_owned()).or_default() += 1);
                    continue;
                }
                Ok(Err(error)) => error.to_string(),
                Err(_) => format!("no response within {TIMEOUT:?}"),
            },
        };
        silent.insert(server.to_owned(), why);
    }
    (sessions, silent)
}

fn addresses(answer: &str) -> impl Iterator<Item = &str> {
    answer.lines().filter(|line| line.contains("sid=")).filter_map(|line| {
        let (peer, _) = line.split_once('(')?.0.split_once('/')?.1.rsplit_once(':')?;
        Some(peer.trim_matches(['[', ']']))
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn connections_without_a_session_do_not_count() {
        let answer = " /10.0.0.7:5341[1](queued=0,sid=0x1,lop=PING)\n /[0:0:0:0:0:0:0:1]:7[1](sid=0x2)\n /10.0.0.8:1[0](queued=0)\n\n";
        assert_eq!(super::addresses(answer).collect::<Vec<_>>(), ["10.0.0.7", "0:0:0:0:0:0:0:1"]);
    }
}
