//! A voter that starts with an empty directory. Either the quorum is new, or this voter has lost its disk, and with it
//! entries that it once helped to commit and votes that it gave: a vote from it could then make a leader that never had those
//! entries. Kafka tells the two apart by directory ids, but in dynamic quorums only (KIP-853). Static voters have none, and a
//! directory can be formatted again with its old ID, so a newcomer holds back in either kind of quorum:
//!
//! ```text
//! empty directory ──▶ newcomer ──has what a leader has committed──▶ voter like any other
//!                       │        ──sees the quorum's first entries, or wins──▶
//!                       │ votes only for a log as empty as its own; does not stand for election once it has entries
//! ```
//!
//! If the quorum is known to exist, a newcomer neither votes nor stands at all. It knows that from
//! [`RaftNodeConfig::may_form_quorum`], or from a request that names a metadata log. It does vote for a log that was just recovered,
//! in which it cannot have acknowledged anything.
//!
//! A file remembers both across restarts. Not covered: a deposed leader that the newcomer hears and the present one does not.

use std::{
    io,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering},
};

use openraft::raft::{AppendEntriesRequest, VoteRequest};
use parking_lot::Mutex;

use crate::{
    config::RaftNodeConfig,
    files,
    types::{LogId, Raft, TypeConfig},
};

/// Index of the entry with the voters, the same on each when a quorum is formed. A log that ends there says nothing.
const FORMING_INDEX: u64 = 0;

/// What a newcomer knows about its quorum. Its file stores this.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// The quorum may be new, so this voter helps to form it.
    MayForm,
    /// The quorum is known to exist, so a candidate with an empty log has lost its disk too.
    Joining,
}

impl State {
    /// The stored form. It is a file format, not a message, and must never be reworded or extended: 0.2.0 takes anything but the exact
    /// bytes of `Joining` for `MayForm`. With only two valid contents, the file needs no checksum.
    const fn encoded(self) -> &'static [u8] {
        match self {
            State::MayForm => b"This voter started with an empty directory and has not caught up with a leader.\n",
            State::Joining => {
                b"This voter started with an empty directory and waits for the leader of the existing quorum.\n"
            }
        }
    }

    /// None if the content is damaged.
    fn decode(content: &[u8]) -> Option<State> {
        [State::MayForm, State::Joining].into_iter().find(|state| state.encoded() == content)
    }

    fn write(self, path: &Path) -> io::Result<()> {
        files::replace(path, self.encoded())
    }

    /// The state of a starting voter, which the file has afterwards. None if the voter is no newcomer.
    ///
    /// A damaged file counts as `Joining`. The worst result of that is a voter that waits, whereas a wrong `MayForm` can replace the
    /// quorum's log with an empty one.
    fn load(path: &Path, may_form_quorum: bool) -> io::Result<Option<State>> {
        let Some(content) = files::read_optional(path)? else { return Ok(None) };
        let stored = State::decode(&content);
        if stored.is_none() {
            tracing::warn!(file = %path.display(), "the file is damaged; assuming that the quorum exists, and waiting for its leader");
        }
        let state = stored.filter(|_| may_form_quorum).unwrap_or(State::Joining);
        if stored != Some(state) {
            state.write(path)?;
        }
        Ok(Some(state))
    }
}

/// Whether this voter holds back, and the file that remembers it.
pub(crate) struct Newcomer {
    path: PathBuf,
    holds_back: AtomicBool,
    /// See [`State::Joining`].
    is_joining: AtomicBool,
    /// It does not stand for election either.
    is_restrained: AtomicBool,
    /// Set when the node stops. Locked while the file is changed.
    is_closed: Mutex<bool>,
}

pub(crate) fn says_something(last_log_id: Option<LogId>) -> bool {
    last_log_id.is_some_and(|log_id| log_id.index > FORMING_INDEX)
}

/// The file that exists while the voter of this directory is a newcomer.
pub(crate) fn path(dir: &Path) -> PathBuf {
    dir.join(kedge_files::names::NEWCOMER)
}

/// Makes the voter of this directory a newcomer.
pub(crate) fn mark(dir: &Path) -> io::Result<()> {
    State::MayForm.write(&path(dir))
}

/// The same, and the voter never forms a quorum.
pub(crate) fn mark_as_joining(dir: &Path) -> io::Result<()> {
    State::Joining.write(&path(dir))
}

impl Newcomer {
    /// Looks at the directory before the Raft log is made in it. Errors: the file cannot be written.
    pub(crate) fn open(config: &RaftNodeConfig, is_only_voter: bool) -> io::Result<Newcomer> {
        let dir = config.dir();
        let path = path(&dir);
        let leads_at_once = is_only_voter && config.may_form_quorum;
        let is_new = !config.raft_log_dir().exists() && !leads_at_once;
        if is_new && !path.try_exists()? {
            files::create_dir(&dir)?;
            mark(&dir)?;
        }
        let state = State::load(&path, config.may_form_quorum)?;
        let holds_back = state.is_some();
        let is_joining = state == Some(State::Joining) || !config.may_form_quorum;
        if holds_back {
            tracing::info!(
                file = %path.display(),
                "this voter started with an empty log. Until it has caught up with a leader, it does not vote for a voter \
                 that has entries and does not become a candidate. If the other voters can never elect a leader, see \
                 docs/recovery.md"
            );
        }
        Ok(Newcomer {
            path,
            holds_back: AtomicBool::new(holds_back),
            is_joining: AtomicBool::new(is_joining),
            is_restrained: AtomicBool::new(holds_back && is_joining),
            is_closed: Mutex::default(),
        })
    }

    /// Whether it does not vote and stand like the others.
    pub(crate) fn holds_back(&self) -> bool {
        self.holds_back.load(Ordering::Acquire)
    }

    /// Whether it must not form a quorum.
    pub(crate) fn is_joining(&self) -> bool {
        self.is_joining.load(Ordering::Acquire)
    }

    /// Another voter has committed metadata.
    pub(crate) fn note_existing_quorum(&self) -> io::Result<()> {
        let is_closed = self.is_closed.lock();
        if *is_closed || !self.holds_back() || self.is_joining.swap(true, Ordering::AcqRel) {
            return Ok(());
        }
        self.restrain();
        State::Joining.write(&self.path)
    }

    /// Before it takes entries: the first ones of a new quorum end the holding back, since nothing was ever committed; with
    /// any others it does not stand for election.
    pub(crate) fn before_append(&self, request: &AppendEntriesRequest<TypeConfig>) {
        if is_first_of_quorum(request) {
            self.settle();
        } else if last_sent(request).is_some() {
            self.restrain();
        }
    }

    /// Keeps a newcomer with entries from standing for election.
    pub(crate) fn restrain(&self) {
        if self.holds_back() {
            self.is_restrained.store(true, Ordering::Release);
        }
    }

    /// Whether it does not stand for election.
    pub(crate) fn is_restrained(&self) -> bool {
        self.is_restrained.load(Ordering::Acquire)
    }

    /// The same at the start: with a log that says nothing it may stand, since only its like will vote for it.
    pub(crate) fn restrain_at_start(&self, raft: &Raft) {
        if raft.metrics().borrow().last_log_index.is_some_and(|index| index > FORMING_INDEX) {
            self.restrain();
        }
    }

    /// Why a candidate gets no vote; none if openraft shall decide.
    pub(crate) fn refuses(&self, request: &VoteRequest<u64>) -> Option<String> {
        let refuses = self.holds_back() && (self.is_joining() || says_something(request.last_log_id));
        refuses.then(|| {
            "this voter started with an empty directory and has not caught up with a leader yet. If the other voters can \
             never elect a leader, see docs/recovery.md"
                .to_owned()
        })
    }

    /// Keeps RPCs that are still being handled from deleting the file.
    pub(crate) fn close(&self) {
        *self.is_closed.lock() = true;
    }

    /// From now on it is a voter like any other. Also of who wins an election: a newcomer wins only among empty logs.
    pub(crate) fn settle(&self) {
        if !self.holds_back() {
            return;
        }
        let is_closed = self.is_closed.lock();
        if *is_closed {
            return;
        }
        let dir = self.path.parent().unwrap_or(Path::new("."));
        if let Err(error) = files::remove_optional(&self.path).and_then(|()| files::sync_dir(dir)) {
            tracing::warn!(file = %self.path.display(), %error, "cannot delete the file; this voter still does not take part in elections");
            return;
        }
        self.holds_back.store(false, Ordering::Release);
        self.is_restrained.store(false, Ordering::Release);
        tracing::info!("this voter has caught up with the leader and takes part in elections");
    }
}

/// Entries of the leader that a quorum had first, sent before any of them was committed: they are of its own term.
fn is_first_of_quorum(request: &AppendEntriesRequest<TypeConfig>) -> bool {
    let own_term = request.vote.leader_id().term;
    let mut entries = request.entries.iter().filter(|entry| says_something(Some(entry.log_id))).peekable();
    entries.peek().is_some()
        && !says_something(request.prev_log_id)
        && !says_something(request.leader_commit)
        && entries.all(|entry| entry.log_id.leader_id.term == own_term)
}

/// Whether a voter that accepts this request has everything that was ever committed. A leader knows how much that is only when it has
/// committed an entry of its own term.
pub(crate) fn completes_the_log(request: &AppendEntriesRequest<TypeConfig>) -> bool {
    let is_current = request.leader_commit.is_some_and(|commit| commit.leader_id.term == request.vote.leader_id().term);
    is_current && last_sent(request) >= request.leader_commit
}

/// The last entry that a leader's request vouches for.
fn last_sent(request: &AppendEntriesRequest<TypeConfig>) -> Option<LogId> {
    request.entries.last().map_or(request.prev_log_id, |entry| Some(entry.log_id))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::{Vote, log_id};

    #[test]
    fn a_newcomer_of_an_existing_quorum_helps_no_empty_log_to_lead() {
        for may_form_quorum in [true, false] {
            let dir = tempfile::tempdir().unwrap();
            let config = RaftNodeConfig { may_form_quorum, ..RaftNodeConfig::new(1, [1, 2, 3], dir.path(), "cluster") };
            let newcomer = Newcomer::open(&config, false).unwrap();
            let request = VoteRequest { vote: Vote::new(1, 2), last_log_id: None };
            assert_eq!(newcomer.refuses(&request).is_none(), may_form_quorum);
            assert_eq!(!newcomer.is_restrained(), may_form_quorum);
        }
    }

    #[test]
    fn released_files_keep_their_meaning_and_a_damaged_one_never_forms_a_quorum() {
        let may_form = "This voter started with an empty directory and has not caught up with a leader.\n";
        let joining = "This voter started with an empty directory and waits for the leader of the existing quorum.\n";
        let flipped = joining.replace("waits", "wajts");
        for (found, left) in [(may_form, may_form), (joining, joining), (&flipped, joining), ("", joining)] {
            let dir = tempfile::tempdir().unwrap();
            let config =
                RaftNodeConfig { may_form_quorum: true, ..RaftNodeConfig::new(1, [1, 2, 3], dir.path(), "cluster") };
            files::create_dir(&config.dir()).unwrap();
            std::fs::write(path(&config.dir()), found).unwrap();
            let newcomer = Newcomer::open(&config, false).unwrap();
            assert_eq!((newcomer.holds_back(), newcomer.is_joining()), (true, left == joining), "{found}");
            assert_eq!(std::fs::read_to_string(path(&config.dir())).unwrap(), left);
        }
    }

    /// The entries between that commit and the leader's term may have been committed with this voter's lost acknowledgement.
    #[test]
    fn a_commit_of_an_earlier_term_does_not_end_the_holding_back() {
        let request = |commit_term| AppendEntriesRequest {
            vote: Vote::new_committed(5, 1),
            prev_log_id: Some(log_id(commit_term, 10)),
            entries: Vec::new(),
            leader_commit: Some(log_id(commit_term, 10)),
        };
        assert!(!completes_the_log(&request(4)));
        assert!(completes_the_log(&request(5)));
    }
}
