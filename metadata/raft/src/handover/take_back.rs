//! The task by which a passive voter takes the quorum back when no leader is elected. [`kedge_metadata_store::take_back`] has the rule, and
//! says why it is safe at any moment.
//!
//! This task only measures the time, collects the reports, and asks the [supervisor](super::supervisor) for a change. It never touches the
//! directory itself. The supervisor stops the voter and checks the change again, so a decision that is out of date is either refused or
//! harmless. `tests/it/handover/take_back.rs` lets the old leader return at each moment around a take.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use kedge_metadata_store::take_back::{self, Action, NotCounted, Report, Wait, lacks_leader};
use tokio::{
    sync::{mpsc, watch},
    task::JoinSet,
    time::{Instant, sleep},
};

use super::supervisor::{Change, Command, request};
use crate::{
    config::Environment,
    generation::Generation,
    handover_calls::{CallError, call_voter},
    mode::Mode,
    rpc::HandoverRpc,
    transport::TransportError,
};

/// How often a voter repeats why it waits.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// How many timeouts the voters wait if none of them has had a leader since its start.
const TIMEOUTS_AFTER_START: u32 = 15;

/// It outlasts the changes of mode, because a voter that has converted its log may have to follow the others into a later generation.
pub(crate) struct TakeBack {
    environment: Environment,
    modes: watch::Receiver<Mode>,
    is_overdue: AtomicBool,
    has_lost_leader: AtomicBool,
}

impl TakeBack {
    pub(crate) fn new(environment: Environment, modes: watch::Receiver<Mode>) -> Arc<TakeBack> {
        Arc::new(TakeBack {
            environment,
            modes,
            is_overdue: AtomicBool::new(false),
            has_lost_leader: AtomicBool::new(false),
        })
    }

    fn mode(&self) -> Mode {
        self.modes.borrow().clone()
    }

    pub(crate) fn report(&self) -> Report {
        let mode = self.mode();
        let [is_overdue, has_lost_leader] =
            [&self.is_overdue, &self.has_lost_leader].map(|it| it.load(Ordering::Relaxed));
        Report { status: mode.status(), is_overdue, has_lost_leader, log_id: mode.log_id() }
    }

    /// Runs until the supervisor has ended. The sender is weak, because the supervisor ends when the node is dropped.
    pub(crate) async fn run(self: Arc<Self>, commands: mpsc::WeakSender<Command>) {
        let config = &self.environment.config;
        let mut modes = self.modes.clone();
        // The pauses are added up, so that a process that was frozen does not count the time in which it could hear no leader.
        let mut waited = Duration::ZERO;
        let mut warned = None;
        let mut has_had_leader = false;
        while modes.has_changed().is_ok() {
            sleep(config.timeouts.heartbeat).await;
            let mode = modes.borrow_and_update().clone();
            waited = if lacks_leader(&mode.status()) { waited + config.timeouts.heartbeat } else { Duration::ZERO };
            let is_overdue = waited >= config.timeouts.take_back();
            self.is_overdue.store(is_overdue, Ordering::Relaxed);
            has_had_leader |= waited.is_zero();
            let is_far_overdue = waited >= config.timeouts.take_back() * TIMEOUTS_AFTER_START;
            self.has_lost_leader.store(is_far_overdue || (is_overdue && has_had_leader), Ordering::Relaxed);
            // A Raft log that no take has written becomes ready for one only by a change of mode.
            let was_never_taken = matches!(&mode, Mode::Openraft(voter) if voter.generation.number == 0);
            drop(mode);
            if was_never_taken && modes.changed().await.is_err() {
                return;
            }
            if !is_overdue {
                warned = None;
                continue;
            }
            let reports = self.survey().await;
            let is_voter = config.is_voter(self.mode().dynamic_voters().as_ref());
            match take_back::decide(config.node_id, is_voter, &reports) {
                Ok(Action::Convert { generation }) => {
                    tracing::warn!(
                        generation,
                        "no Apache Kafka voter has led the quorum for {:?}, so the passive voters take it back. When \
                         all voters run again, repeat kedge handover start",
                        config.timeouts.take_back()
                    );
                    request(&commands, Change::Take { generation }).await;
                }
                Ok(Action::GiveUp) => {
                    tracing::warn!("no majority has joined the take, so this voter follows Apache Kafka again");
                    request(&commands, Change::GiveUpTake).await;
                }
                Ok(Action::Nothing) => {}
                Err(wait) => warn_of(wait, &mut warned),
            }
        }
    }

    /// Asks the other voters at once. This voter's own report comes last, because a leader may have been elected meanwhile.
    async fn survey(&self) -> BTreeMap<i32, Result<Report, NotCounted>> {
        let config = &self.environment.config;
        let mut calls = JoinSet::new();
        for (id, to) in config.other_voters(self.mode().dynamic_voters().as_ref()) {
            let (environment, timeout) = (self.environment.clone(), config.timeouts.election);
            // The answer does not depend on the sender's generation.
            calls.spawn(async move {
                (id, call_voter(&environment, &to, Generation::default(), HandoverRpc::Report, timeout).await)
            });
        }
        let answers = calls.join_all().await;
        let mode = self.mode();
        let reason = |id, error| match error {
            CallError::Transport(_) if matches!(&mode, Mode::Passive(voter) if voter.is_apache_kafka_3(id)) => {
                NotCounted::ApacheKafka3
            }
            CallError::Transport(TransportError::ApacheKafka { .. }) => NotCounted::ApacheKafka,
            CallError::Transport(TransportError::Unreachable { .. } | TransportError::TimedOut { .. }) => {
                NotCounted::Silent
            }
            CallError::Refused(_) => NotCounted::Refuses,
        };
        let others = answers.into_iter().map(|(id, answer)| (id, answer.map_err(|error| reason(id, error))));
        others.chain([(config.node_id, Ok(self.report()))]).collect()
    }
}

/// Logs why the voter waits, unless it has given the same reason recently.
fn warn_of(wait: Wait, warned: &mut Option<(Wait, Instant)>) {
    if warned.as_ref().is_none_or(|(last, at)| *last != wait || at.elapsed() >= WARNING_INTERVAL) {
        tracing::warn!(
            "this voter has no leader, and cannot take the quorum back: {wait}. Start the voters that are down, and \
             see kedge handover status"
        );
        *warned = Some((wait, Instant::now()));
    }
}
