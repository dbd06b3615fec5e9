//! Crash points: named places at which a test aborts or pauses the process. They work only in a build with the feature `crash-points`, and
//! only if `KEDGE_CRASH_DIR` names a directory. Otherwise every call does nothing.
//!
//! The file `armed` in that directory holds the name of a crash point and an action: `abort`, or `pause` until the file `go` exists, so that
//! the test can kill another process at that moment. The first process to reach the point renames `armed` to `hit-<name>`. So the action
//! happens once, and the test can assert that the point was reached.
//!
//! `kedge_migration::runtime::crash_points` lists those of the migration's driver. The ones here belong to the controller's runtime and to
//! the brokers.

use kedge_metadata_state::{Record, records::MetadataRecord};

/// Inside the copy's transaction: Begin is committed, nothing else of it.
pub const AFTER_BEGIN: &str = "fwd3-after-begin";
/// Inside it: a later entry with a part of the content is committed, and not yet the last one.
pub const MID_COPY: &str = "fwd3-mid-copy";
/// A broker is registered with the quorum while ZooKeeper is authoritative.
pub const BROKER_REGISTERED: &str = "fwd1-broker-registered";
/// A broker may follow the metadata log, and has not begun to.
pub const BROKER_BEFORE_LOG: &str = "fwd5-broker-before-log";
/// It follows the metadata log; its registration is not amended yet.
pub const BROKER_ON_LOG: &str = "fwd5-broker-on-log";
/// Its registration is amended.
pub const BROKER_AMENDED: &str = "fwd6-broker-amended";
/// The successor was asked to take the controller role in ZooKeeper.
pub const BROKER_BEFORE_TAKE_OVER: &str = "back5-broker-before-take-over";
/// The successor has taken that role, and its controller is not active yet.
pub const BROKER_TOOK_OVER: &str = "back5-broker-took-over";
/// A broker sees that the successor is the controller, and has not begun to follow it.
pub const BROKER_BEFORE_ZOOKEEPER: &str = "back6-broker-before-tree";
/// It takes pushes again.
pub const BROKER_ON_ZOOKEEPER: &str = "back6-broker-on-tree";
/// A change of the voters is committed in the Raft log, and its VotersRecord is not.
pub const BEFORE_VOTERS_RECORD: &str = "voters-before-record";

/// Called at each place.
#[cfg(feature = "crash-points")]
pub fn hit(name: &str) {
    let Some(folder) = folder() else { return };
    let Some(action) = armed(folder, name) else { return };
    let seen = folder.join(format!("hit-{name}"));
    // A race with another process that passes the same place: one of them has it.
    if std::fs::rename(folder.join("armed"), &seen).is_err() {
        return;
    }
    tracing::error!(name, action, "crash point");
    if action == "abort" {
        std::process::abort();
    }
    // Nobody comes to a pause for ever.
    for _ in 0..600 {
        if folder.join("go").exists() {
            return;
        }
        std::thread::sleep(std::time::Duration::from_millis(50));
    }
}

/// Called at each place; does nothing.
#[cfg(not(feature = "crash-points"))]
pub fn hit(_name: &str) {}

#[cfg(feature = "crash-points")]
fn folder() -> Option<&'static std::path::Path> {
    use std::{path::PathBuf, sync::OnceLock};
    static FOLDER: OnceLock<Option<PathBuf>> = OnceLock::new();
    FOLDER.get_or_init(|| std::env::var_os("KEDGE_CRASH_DIR").map(PathBuf::from)).as_deref()
}

/// The action for a crash point, if the file `armed` names it.
#[cfg(feature = "crash-points")]
fn armed(folder: &std::path::Path, name: &str) -> Option<String> {
    let text = std::fs::read_to_string(folder.join("armed")).ok()?;
    let (armed, action) = text.trim().split_once(' ')?;
    (armed == name).then(|| action.to_owned())
}

/// A small copy is one entry; to die between Begin and End it is cut after Begin and once more in the middle, if one of those
/// crash points is set.
#[cfg(feature = "crash-points")]
pub fn cut_copy(mut batches: Vec<Vec<Record>>) -> Vec<Vec<Record>> {
    let is_armed = |place| folder().and_then(|folder| armed(folder, place)).is_some();
    if is_copy(&batches) && [AFTER_BEGIN, MID_COPY].into_iter().any(is_armed) {
        let mut content = batches[0].split_off(1);
        let rest = content.split_off(content.len() / 2);
        batches.splice(1..1, [content, rest]);
    }
    batches
}

/// A small copy is one entry.
#[cfg(not(feature = "crash-points"))]
pub fn cut_copy(batches: Vec<Vec<Record>>) -> Vec<Vec<Record>> {
    batches
}

/// These entries are the copy of the metadata from ZooKeeper.
pub fn is_copy(entries: &[Vec<Record>]) -> bool {
    let first = entries.first().and_then(|entry| entry.first());
    matches!(first, Some(Record::Metadata(MetadataRecord::BeginTransaction(_))))
}
