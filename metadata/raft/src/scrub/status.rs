//! The requests for a voter's scrub, and its results.

use std::path::PathBuf;

use tokio::{sync::watch, time::Instant};

/// A file that a scrub has not found intact.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DamagedFile {
    /// Where it is, or should be.
    pub path: PathBuf,
    /// What is wrong with it.
    pub problem: String,
}

/// What the scrubs of this process have found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScrubStatus {
    requests_count: u64,
    answered_count: u64,
    /// When the last scrub ended.
    pub ended_at: Option<Instant>,
    /// What the last scrub has read.
    pub size_bytes: u64,
    /// Damaged files that have been replaced.
    pub repaired_count: u64,
    /// What the last scrub could neither confirm nor repair.
    pub damage: Vec<DamagedFile>,
}

impl ScrubStatus {
    /// A scrub was requested, and has not ended.
    pub fn is_pending(&self) -> bool {
        self.answered_count < self.requests_count
    }
}

/// Shared by a voter's scrubber and those who ask it, across changes of the voter's mode.
#[derive(Debug, Default)]
pub struct Scrubs(watch::Sender<ScrubStatus>);

impl Scrubs {
    /// The results so far.
    pub fn status(&self) -> ScrubStatus {
        self.0.borrow().clone()
    }

    /// Has a scrub begin soon, and returns the results before it.
    pub fn request(&self) -> ScrubStatus {
        let mut before = ScrubStatus::default();
        self.0.send_modify(|status| {
            status.requests_count += 1;
            before.clone_from(status);
        });
        before
    }

    pub(super) async fn requested(&self) {
        self.0.subscribe().wait_for(ScrubStatus::is_pending).await.expect("self holds the sender");
    }

    /// A scrub answers only the requests from before its start, when the status was `before`.
    pub(super) fn finish(&self, before: &ScrubStatus, size_bytes: u64, repaired_count: u64, damage: Vec<DamagedFile>) {
        self.0.send_modify(|status| {
            status.answered_count = before.requests_count;
            status.ended_at = Some(Instant::now());
            status.size_bytes = size_bytes;
            status.repaired_count += repaired_count;
            status.damage = damage;
        });
    }
}
