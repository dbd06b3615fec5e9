//! Aborts or pauses a Kedge process at a named place in its code. `compat-tests/README.md` describes the files through which that works.

use std::{path::PathBuf, time::Instant};

use kedge_real_parts::TestSite;

use super::Kedge;

/// What happens at a crash point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TrapAction {
    /// The process that reaches the crash point aborts.
    Abort,
    /// The process waits there until the trap is dropped.
    Pause,
    /// The process waits there until the broker with this index has been killed.
    KillBroker(usize),
    /// The process waits there until another one has aborted at this second crash point.
    WaitForAbortAt(&'static str),
}

/// A crash point that is armed.
pub struct Trap {
    pub place: &'static str,
    pub action: TrapAction,
    folder: PathBuf,
    /// When the crash point was reached.
    pub hit: Option<Instant>,
    /// Whether the trap's action is complete, so that no process has to wait at the crash point any longer.
    is_released: bool,
    /// The number of process exits that are still expected because of this trap.
    pub(crate) victims: usize,
}

/// The directory in which every Kedge process of the site looks for armed crash points.
pub fn crash_folder(site: &TestSite) -> PathBuf {
    let folder = site.directory().join("crash");
    std::fs::create_dir_all(&folder).unwrap();
    folder
}

impl Trap {
    /// Arms the crash point `place`.
    pub fn set(site: &TestSite, place: &'static str, action: TrapAction) -> Trap {
        let trap = Trap { place, action, folder: crash_folder(site), hit: None, is_released: false, victims: 0 };
        let _ = std::fs::remove_file(trap.folder.join("go"));
        let word = if action == TrapAction::Abort { "abort" } else { "pause" };
        let _ = std::fs::remove_file(trap.folder.join(format!("hit-{place}")));
        trap.arm(place, word);
        trap
    }

    fn arm(&self, place: &str, action: &str) {
        // Write and then rename, so that no process reads a partial file.
        let draft = self.folder.join("draft");
        std::fs::write(&draft, format!("{place} {action}\n")).unwrap();
        std::fs::rename(&draft, self.folder.join("armed")).unwrap();
    }

    /// Whether the crash point was reached and the trap's action is complete.
    pub fn is_over(&self) -> bool {
        self.hit.is_some() && self.is_released
    }

    /// Whether any process has reached the crash point `place`.
    pub fn was_passed(&self, place: &str) -> bool {
        self.folder.join(format!("hit-{place}")).exists()
    }

    fn release(&mut self) {
        std::fs::write(self.folder.join("go"), "").unwrap();
        self.is_released = true;
    }

    /// Checks whether the crash point was reached, and if so performs the trap's action.
    pub(crate) fn tend(&mut self, brokers: &mut [Kedge]) {
        if self.hit.is_none() && self.was_passed(self.place) {
            self.hit = Some(Instant::now());
            match self.action {
                TrapAction::Abort => (self.victims, self.is_released) = (1, true),
                TrapAction::Pause => {}
                TrapAction::KillBroker(index) => {
                    brokers[index].kill();
                    self.victims = 1;
                    self.release();
                }
                TrapAction::WaitForAbortAt(place) => {
                    self.arm(place, "abort");
                    self.victims = 1;
                }
            }
        }
        if let (TrapAction::WaitForAbortAt(place), Some(_), false) = (self.action, self.hit, self.is_released)
            && self.was_passed(place)
        {
            self.release();
        }
    }
}

impl Drop for Trap {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(self.folder.join("armed"));
        let _ = std::fs::write(self.folder.join("go"), "");
    }
}
