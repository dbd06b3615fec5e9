//! Named places where a test stops a node as if its process had been killed: nothing after the place is written.
//!
//! Without the feature `crash-points` the type is empty and every call does nothing.

use std::io;

/// The places in applying entries and snapshots, in the order they are passed. A test goes through all of them.
pub const NAMES: [&str; 8] = [
    "apply.before-append",
    "apply.appended",
    "applied.log-synced",
    "applied.written",
    "snapshot.checkpoint-written",
    "snapshot.written",
    "install.files-written",
    "install.log-started",
];

/// The places in the changes between openraft and passive mode.
pub const HANDOVER_NAMES: [&str; 11] = [
    "leave.log-synced",
    "leave.vote-written",
    "leave.committed",
    "passive.cleaned",
    "take.guarded",
    "take.raft-log-written",
    "take.snapshot-written",
    "rejoin.guarded",
    "rejoin.committed",
    "rejoin.file-moved",
    "rejoin.raft-log-written",
];

/// The places in the replacement of a stopped voter's log.
pub const RECOVERY_NAMES: [&str; 4] =
    ["replace.begun", "replace.file-moved", "replace.raft-log-written", "replace.written"];

/// A passive voter has written fetched records, and has not synced them.
pub const PASSIVE_APPENDED: &str = "passive.appended";

/// The armed place of one node, shared with the test that arms it.
#[derive(Clone, Debug, Default)]
pub struct CrashPoints {
    #[cfg(feature = "crash-points")]
    armed: std::sync::Arc<parking_lot::Mutex<Armed>>,
}

#[cfg(feature = "crash-points")]
#[derive(Debug, Default)]
struct Armed {
    name: Option<&'static str>,
    passes_left: u32,
    crashed: bool,
}

impl CrashPoints {
    /// Called at each place: fails there once armed, and everywhere after that.
    #[cfg(feature = "crash-points")]
    pub(crate) fn hit(&self, name: &'static str) -> io::Result<()> {
        debug_assert!(
            [&NAMES[..], &HANDOVER_NAMES, &RECOVERY_NAMES, &[PASSIVE_APPENDED]]
                .iter()
                .any(|names| names.contains(&name)),
            "{name} is not listed"
        );
        let mut armed = self.armed.lock();
        if armed.name == Some(name) && !armed.crashed {
            armed.crashed = armed.passes_left == 0;
            armed.passes_left = armed.passes_left.saturating_sub(1);
        }
        if armed.crashed { Err(io::Error::other(format!("crash point {name}"))) } else { Ok(()) }
    }

    /// Called at each place; does nothing.
    #[cfg(not(feature = "crash-points"))]
    pub(crate) fn hit(&self, _name: &'static str) -> io::Result<()> {
        Ok(())
    }

    /// Arms a place: the node stops there after having passed it `passes` times.
    #[cfg(feature = "crash-points")]
    pub fn arm(&self, name: &'static str, passes: u32) {
        *self.armed.lock() = Armed { name: Some(name), passes_left: passes, crashed: false };
    }

    /// The node has stopped at the armed place.
    #[cfg(feature = "crash-points")]
    pub fn crashed(&self) -> bool {
        self.armed.lock().crashed
    }

    /// Forgets what was armed, for the node's next start.
    #[cfg(feature = "crash-points")]
    pub fn reset(&self) {
        *self.armed.lock() = Armed::default();
    }
}
