//! File descriptors: how many the process may have, and how logs and connections share them.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tracing::warn;

/// Descriptors for whatever is neither a partition's log nor an accepted connection: the node's own connections, its metadata log,
/// small files while they are written.
const OTHERS_MIN: usize = 64;
/// More than this many open log files speed nothing up.
const LOG_FILES_MAX: usize = 65_536;

/// How a node's descriptors are shared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Descriptors {
    /// The soft limit (`ulimit -n`).
    pub limit: usize,
    /// Files that partitions keep open; with more in use, the longest unused are closed.
    pub log_files: usize,
    /// Accepted connections, whatever `max.connections` says.
    pub connections: usize,
}

impl Descriptors {
    /// What this process may have now.
    pub fn of_process() -> Descriptors {
        let soft = getrlimit(Resource::Nofile).current.and_then(|soft| usize::try_from(soft).ok());
        Descriptors::share(soft.unwrap_or(usize::MAX))
    }

    /// Logs can do with few, clients cannot.
    fn share(limit: usize) -> Descriptors {
        let log_files = (limit / 4).clamp(16, LOG_FILES_MAX);
        let others = OTHERS_MIN + (limit / 16).min(1024);
        Descriptors { limit, log_files, connections: limit.saturating_sub(log_files + others).max(16) }
    }
}

/// Raises the soft limit to the hard one, as a JVM does by itself: service managers leave the soft one at 1024.
pub fn raise_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current == maximum {
        return;
    }
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
        warn!(?current, ?maximum, %error, "cannot raise the open file limit (ulimit -n)");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn everybody_gets_a_share() {
        let shares = |limit| {
            let shared = Descriptors::share(limit);
            (shared.log_files, shared.connections)
        };
        assert_eq!(shares(256), (64, 112));
        assert_eq!(shares(1_024), (256, 640));
        assert_eq!(shares(524_288), (65_536, 457_664));
        assert_eq!(shares(10), (16, 16), "it may work, and says so when it does not");
        assert!(shares(usize::MAX).1 > 1 << 40);
    }
}
