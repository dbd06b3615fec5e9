//! Sockets between nodes are opened and accepted by `broker/net` alone: whatever a connection has to do first (TLS, a log-in) is done
//! there for all of them, and tests run them without sockets.

use std::path::Path;

use super::{Finding, Tree, purity::test_files};

const HOME: &str = "broker/net/src";

/// What opens a socket, or waits for one.
const OPENERS: &[&str] = &["TcpStream::connect", "TcpListener::bind", "TcpSocket::connect", "TcpSocket::listen"];

/// Who speaks to something else than a node.
const OTHERS: &[&str] = &[
    // Browsers and Prometheus.
    "broker/monitoring/src/http/server.rs",
    // A ZooKeeper server: is it there?
    "broker/node/src/zookeeper_mode/boot.rs",
    "migration/inspect/src/tree.rs",
    // And who has a session in it?
    "migration/inspect/src/sessions.rs",
    // Checks that a listener's port is free, and accepts no connection.
    "migration/offline/src/host.rs",
    // Checks that no controller listens any more, and sends nothing.
    "migration/apache-quorum/src/controller.rs",
];

pub(crate) fn check(tree: &Tree) -> Vec<Finding> {
    let test_files = test_files(tree);
    let is_checked = |path: &Path| {
        let is_code =
            (path.starts_with("broker") || path.starts_with("migration")) && path.iter().any(|part| part == "src");
        is_code && !path.starts_with(HOME) && !OTHERS.iter().any(|other| path == Path::new(other))
    };
    let files = tree.rust.iter().filter(|(path, _)| is_checked(path) && !test_files.contains(path.as_path()));
    let mut findings = Vec::new();
    for (path, file) in files {
        for named in file.paths() {
            let whole = named.segments.join("::");
            if let Some(opener) = OPENERS.iter().find(|opener| whole.ends_with(*opener)) {
                let what =
                    format!("{opener} beside {HOME}: use its connector to reach a node, its listener to be reached");
                findings.push(Finding::new(path, named.line, "sockets", what));
            }
        }
    }
    findings
}
