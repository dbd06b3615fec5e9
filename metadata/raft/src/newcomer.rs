//! A *newcomer*: a voter that has started with an empty directory, and has not caught up with a leader yet.
//!
//! # The danger
//!
//! Either the quorum is new, or this voter has lost its disk, and with it votes that it gave and entries that it acknowledged. Suppose that
//! A and B have committed an entry that C lacks. B loses its disk, and A is down. If B voted as usual, it would elect C, and A would
//! truncate the committed entry when it returns.
//!
//! Kafka tells a new disk from the old one by its directory ID, but only in a dynamic quorum (KIP-853). Static voters have no such IDs, and
//! a directory can be formatted again with its old one, so the rules here apply to both kinds of quorum.
//!
//! # The rules
//!
//! A newcomer votes only for a candidate whose log is as empty as its own, and does not become a candidate once it has entries. That is
//! enough to form a new quorum, and it leaves C in the example without a majority until A returns.
//!
//! If the quorum is known to exist, a newcomer neither votes nor becomes a candidate at all, because an empty candidate has lost its disk
//! too. It knows that from [`RaftNodeConfig::may_form_quorum`], or from a request that names a metadata log. It does vote for a log that
//! was just recovered, in which it cannot have acknowledged anything.
//!
//! It becomes an ordinary voter in one of three ways:
//!
//! - It has accepted all that a leader has committed, including an entry of that leader's own term ([`completes_the_log`]). Whatever was
//!   committed with its lost acknowledgements is among those entries.
//! - It gets the very first entries of a quorum, before any is committed ([`is_first_of_quorum`]).
//! - It wins an election, which it can do only among empty logs.
//!
//! # What depends on the order
//!
//! The file `kedge-newcomer` is written before the Raft log is created ([`Newcomer::open`]). In the other order, a crash between the two
//! would leave a voter with an empty log that takes itself for complete. The file is deleted only after the entries have been synced, and
//! the voter begins to vote only after the deletion has been synced.
//!
//! # What it does not guarantee
//!
//! A deposed leader that has not noticed yet can declare the newcomer complete, if the newcomer hears it and not the current leader. Empty
//! voters that are a majority, and reach no voter with the log, form a new quorum. The other voters and the brokers refuse that one by its
//! ID ([`crate::other_logs`]).
//!
//! `tests/it/lost_disk.rs` has the example above.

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

/// The index of the entry with the first voters, which each voter writes by itself when a quorum is formed. A log that ends there counts as
/// empty.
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
    is_newcomer: AtomicBool,
    /// See [`State::Joining`].
    is_joining: AtomicBool,
    /// It does not stand for election either.
    is_restrained: AtomicBool,
    /// Set when the node stops. Locked while the file is changed.
    is_closed: Mutex<bool>,
}

/// Whether a log that ends here has more than the entry with the first voters.
pub(crate) fn has_real_entries(last_log_id: Option<LogId>) -> bool {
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
        let is_newcomer = state.is_some();
        let is_joining = state == Some(State::Joining) || !config.may_form_quorum;
        if is_newcomer {
            tracing::info!(
                file = %path.display(),
                "this voter started with an empty log. Until it has caught up with a leader, it does not vote for a voter \
                 that has entries and does not become a candidate. If the other voters can never elect a leader, see \
                 docs/recovery.md"
            );
        }
        Ok(Newcomer {
            path,
            is_newcomer: AtomicBool::new(is_newcomer),
            is_joining: AtomicBool::new(is_joining),
            is_restrained: AtomicBool::new(is_newcomer && is_joining),
            is_closed: Mutex::default(),
        })
    }

    /// Whether the voter is a newcomer, whose part in elections is limited.
    pub(crate) fn is_newcomer(&self) -> bool {
        self.is_newcomer.load(Ordering::Acquire)
    }

    /// Whether it must not form a quorum.
    pub(crate) fn is_joining(&self) -> bool {
        self.is_joining.load(Ordering::Acquire)
    }

    /// Another voter has committed metadata.
    pub(crate) fn note_existing_quorum(&self) -> io::Result<()> {
        let is_closed = self.is_closed.lock();
        if *is_closed || !self.is_newcomer() || self.is_joining.swap(true, Ordering::AcqRel) {
            return Ok(());
        }
        self.restrain();
        State::Joining.write(&self.path)
    }

    /// Called before the voter appends entries. The first entries of a new quorum make it an ordinary voter, because nothing was committed
    /// before them. After any others it no longer becomes a candidate.
    pub(crate) fn before_append(&self, request: &AppendEntriesRequest<TypeConfig>) {
        if is_first_of_quorum(request) {
            self.mark_caught_up();
        } else if last_sent(request).is_some() {
            self.restrain();
        }
    }

    /// Keeps a newcomer with entries from standing for election.
    pub(crate) fn restrain(&self) {
        if self.is_newcomer() {
            self.is_restrained.store(true, Ordering::Release);
        }
    }

    /// Whether it does not stand for election.
    pub(crate) fn is_restrained(&self) -> bool {
        self.is_restrained.load(Ordering::Acquire)
    }

    /// The same at startup. With an empty log it may become a candidate, because only other empty voters will vote for it.
    pub(crate) fn restrain_at_start(&self, raft: &Raft) {
        if raft.metrics().borrow().last_log_index.is_some_and(|index| index > FORMING_INDEX) {
            self.restrain();
        }
    }

    /// Why a candidate gets no vote. None if openraft is to decide.
    pub(crate) fn refuses(&self, request: &VoteRequest<u64>) -> Option<String> {
        let refuses = self.is_newcomer() && (self.is_joining() || has_real_entries(request.last_log_id));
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

    /// Makes it an ordinary voter. This is also called for the winner of an election, because a newcomer wins only among empty logs.
    pub(crate) fn mark_caught_up(&self) {
        if !self.is_newcomer() {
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
        self.is_newcomer.store(false, Ordering::Release);
        self.is_restrained.store(false, Ordering::Release);
        tracing::info!("this voter has caught up with the leader and takes part in elections");
    }
}

/// Whether a request has the entries of a quorum's first leader, and none of them is committed: they begin the log, and are all of the
/// sender's term.
fn is_first_of_quorum(request: &AppendEntriesRequest<TypeConfig>) -> bool {
    let own_term = request.vote.leader_id().term;
    let mut entries = request.entries.iter().filter(|entry| has_real_entries(Some(entry.log_id))).peekable();
    entries.peek().is_some()
        && !has_real_entries(request.prev_log_id)
        && !has_real_entries(request.leader_commit)
        && entries.all(|entry| entry.log_id.leader_id.term == own_term)
}

/// Whether a voter that accepts this request has everything that was ever committed. A leader knows how much that is only when it has
/// committed an entry of its own term.
pub(crate) fn completes_the_log(request: &AppendEntriesRequest<TypeConfig>) -> bool {
    let is_current = request.leader_commit.is_some_and(|commit| commit.leader_id.term == request.vote.leader_id().term);
    is_current && last_sent(request) >= request.leader_commit
}

/// The last entry that a voter shares with the leader once it has accepted this request.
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
            assert_eq!((newcomer.is_newcomer(), newcomer.is_joining()), (true, left == joining), "{found}");
            assert_eq!(std::fs::read_to_string(path(&config.dir())).unwrap(), left);
        }
    }

    /// The entries between that commit and the leader's term may have been committed with this voter's lost acknowledgement.
    #[test]
    fn a_commit_of_an_earlier_term_does_not_complete_the_log() {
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
