//! A request or event that waits for the controller, and the handle that brings it there.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicUsize, Ordering},
};

use kedge_controller::{Context, Decision, DecisionUnit, Subject};
use kedge_metadata_state::{
    Image, Record,
    records::{MetadataRecord, NoOpRecord},
};
use kedge_metadata_store::{CommitReply, Held, MetadataStore};
use kedge_protocol::ErrorCode;
use tokio::{
    sync::{mpsc, oneshot, watch},
    time::Instant,
};

use super::{
    SoftState,
    gate::{Control, Kind},
};
use crate::refused_registrations::RefusedRegistrations;

/// Why a request was not decided, or its decision not committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ControllerError {
    /// This node is not the active controller.
    #[error("this node is not the active controller")]
    NotController,
    /// It was sent to the store and the answer lost.
    #[error("it is not known whether the change was committed")]
    Unknown,
    /// The metadata store did not answer.
    #[error("the metadata store cannot be reached")]
    Unavailable,
    /// Somebody else keeps changing what it is decided upon.
    #[error("the change conflicted repeatedly with concurrent changes to the same metadata")]
    Conflict,
    /// More than the store commits atomically.
    #[error("the change is too large for the metadata store to commit atomically")]
    TooLarge,
    /// The authority cannot hold it.
    #[error("the metadata store does not support this kind of change")]
    NotHeld,
}

impl ControllerError {
    /// What a client is told.
    pub fn error_code(self) -> ErrorCode {
        match self {
            // After either of these the client looks the controller up again and asks anew.
            ControllerError::NotController | ControllerError::Unknown => ErrorCode::NOT_CONTROLLER,
            ControllerError::Conflict | ControllerError::Unavailable => ErrorCode::REQUEST_TIMED_OUT,
            ControllerError::TooLarge => ErrorCode::POLICY_VIOLATION,
            ControllerError::NotHeld => ErrorCode::UNSUPPORTED_VERSION,
        }
    }
}

/// What became of an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Settled {
    Committed,
    NotController,
    Unknown,
    Conflict,
    TooLarge,
    NotHeld,
}

/// Something to decide. It may be decided again if somebody else changed what it was decided upon.
pub(super) trait Item: Send {
    /// Decides on the scratch image and keeps the response for later.
    fn decide(&mut self, context: &mut Context<'_>, soft: &mut SoftState) -> Vec<DecisionUnit>;
    /// When it was created. Only the first call returns that.
    fn take_queued_at(&mut self) -> Option<Instant>;
    /// Which gate it has to pass.
    fn kind(&self) -> Kind;
    /// It is decided at once in a cluster of any size, so no thread has to be set free for it.
    fn is_brief(&self) -> bool;
    /// Counts a conflict and says how many there were before it.
    fn conflicts(&mut self) -> u8;
    /// What it decided was a part of what is due.
    fn is_unfinished(&self) -> bool;
    /// Answers.
    fn settle(self: Box<Self>, settled: Settled);
}

struct Request<T, F> {
    kind: Kind,
    is_brief: bool,
    decide: F,
    response: Option<T>,
    is_unfinished: fn(&T) -> bool,
    conflicts: u8,
    queued_at: Option<Instant>,
    /// None for what the node asks of itself.
    answer: Option<oneshot::Sender<Result<T, ControllerError>>>,
}

impl<T, F: FnMut(&mut Context<'_>, &mut SoftState) -> Decision<T>> Request<T, F> {
    fn new(kind: Kind, decide: F) -> Self {
        Request {
            kind,
            is_brief: false,
            decide,
            response: None,
            is_unfinished: |_| false,
            conflicts: 0,
            queued_at: Some(Instant::now()),
            answer: None,
        }
    }

    fn brief(kind: Kind, decide: F) -> Self {
        Request { is_brief: true, ..Request::new(kind, decide) }
    }
}

impl<T, F> Item for Request<T, F>
where
    T: Send,
    F: FnMut(&mut Context<'_>, &mut SoftState) -> Decision<T> + Send,
{
    fn decide(&mut self, context: &mut Context<'_>, soft: &mut SoftState) -> Vec<DecisionUnit> {
        let decision = (self.decide)(context, soft);
        self.response = Some(decision.response);
        decision.units
    }

    fn take_queued_at(&mut self) -> Option<Instant> {
        self.queued_at.take()
    }

    fn kind(&self) -> Kind {
        self.kind
    }

    fn is_brief(&self) -> bool {
        self.is_brief
    }

    fn conflicts(&mut self) -> u8 {
        self.conflicts += 1;
        self.conflicts - 1
    }

    fn is_unfinished(&self) -> bool {
        self.response.as_ref().is_some_and(self.is_unfinished)
    }

    fn settle(self: Box<Self>, settled: Settled) {
        let result = match settled {
            Settled::Committed => Ok(self.response.expect("an item is decided before it is committed")),
            Settled::NotController => Err(ControllerError::NotController),
            Settled::Unknown => Err(ControllerError::Unknown),
            Settled::Conflict => Err(ControllerError::Conflict),
            Settled::TooLarge => Err(ControllerError::TooLarge),
            Settled::NotHeld => Err(ControllerError::NotHeld),
        };
        if let Some(answer) = self.answer {
            // Whoever asked may have given up.
            let _ = answer.send(result);
        }
    }
}

/// An event of the node's own, with nobody to answer.
pub(super) fn internal<T, F>(kind: Kind, decide: F) -> Box<dyn Item>
where
    T: Send + 'static,
    F: FnMut(&mut Context<'_>, &mut SoftState) -> Decision<T> + Send + 'static,
{
    Box::new(Request::new(kind, decide))
}

/// Lets followers of a still log see that it is alive (KIP-835). Kafka writes one every interval, busy or not; a log that moves
/// shows it by that.
pub(super) fn no_op() -> Box<dyn Item> {
    Box::new(Request::brief(Kind::Membership, |_, _| Decision { units: vec![no_op_unit()], response: () }))
}

fn no_op_unit() -> DecisionUnit {
    let records = vec![Record::Metadata(MetadataRecord::NoOp(NoOpRecord::default()))];
    DecisionUnit { subject: Subject::Cluster, records }
}

/// The same in passes: as long as it responds true it is decided again, each time on what the pass before left.
pub(super) fn scan<F>(kind: Kind, decide: F) -> Box<dyn Item>
where
    F: FnMut(&mut Context<'_>, &mut SoftState) -> Decision<bool> + Send + 'static,
{
    Box::new(Request { is_unfinished: |more: &bool| *more, ..Request::new(kind, decide) })
}

/// The way to a node's controller.
#[derive(Clone)]
pub struct ControllerHandle {
    queue: mpsc::Sender<Box<dyn Item>>,
    control: mpsc::Sender<Control>,
    active: watch::Receiver<Option<i32>>,
    refused_registrations: Arc<RefusedRegistrations>,
    pub(super) waiting_partitions: Arc<AtomicUsize>,
    pub(super) is_node_stopping: Arc<AtomicBool>,
    /// Only a store with a log can commit a NoOpRecord.
    has_log: bool,
}

impl std::fmt::Debug for ControllerHandle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ControllerHandle").field("active", &*self.active.borrow()).finish_non_exhaustive()
    }
}

impl ControllerHandle {
    pub(super) fn new(
        queue: mpsc::Sender<Box<dyn Item>>,
        control: mpsc::Sender<Control>,
        active: watch::Receiver<Option<i32>>,
        store: &dyn MetadataStore,
    ) -> ControllerHandle {
        let has_log = no_op_unit().records.iter().all(|record| store.can_hold(record) != Held::No);
        let (refused_registrations, waiting_partitions, is_node_stopping) = Default::default();
        ControllerHandle {
            queue,
            control,
            active,
            refused_registrations,
            waiting_partitions,
            is_node_stopping,
            has_log,
        }
    }

    /// Says that the node is about to close the store, so that the end of the term is not logged as a fault.
    pub fn expect_stop(&self) {
        self.is_node_stopping.store(true, Ordering::Relaxed);
    }

    /// Why brokers that keep trying to register are refused.
    pub fn refused_registrations(&self) -> &RefusedRegistrations {
        &self.refused_registrations
    }

    /// How many requests wait for the controller.
    pub fn queue_size(&self) -> usize {
        self.queue.max_capacity() - self.queue.capacity()
    }

    /// How many partitions are not served because their comparison of logs waits for a replica. Zero unless this node is the active controller.
    pub fn waiting_partitions(&self) -> usize {
        self.waiting_partitions.load(Ordering::Relaxed)
    }

    /// The controller epoch while this node is the active controller.
    pub fn active_epoch(&self) -> Option<i32> {
        *self.active.borrow()
    }

    /// Waits until this node is the active controller.
    pub async fn until_active(&self) {
        // The runtime lives as long as the node.
        let _ = self.active.clone().wait_for(Option::is_some).await;
    }

    /// Decides, commits and answers what changes the cluster's content: topics, partitions, configs, ids. The closure may
    /// run more than once, each time on a newer image.
    pub async fn decide<T, F>(&self, decide: F) -> Result<T, ControllerError>
    where
        T: Send + 'static,
        F: FnMut(&mut Context<'_>, &mut SoftState) -> Decision<T> + Send + 'static,
    {
        self.ask(Request::new(Kind::Content, decide)).await
    }

    /// As [`Self::decide`], for a change that succeeds if it seems to be made already. That may be because this controller has been
    /// replaced, so the quorum has to commit a NoOpRecord in its place.
    pub async fn change<T, F>(&self, mut decide: F) -> Result<T, ControllerError>
    where
        T: Send + 'static,
        F: FnMut(&mut Context<'_>) -> Decision<T> + Send + 'static,
    {
        let has_log = self.has_log;
        let decided = self.decide(move |context, _| {
            let mut decision = decide(context);
            if decision.is_empty() && has_log {
                decision.units.push(no_op_unit());
            }
            decision
        });
        decided.await
    }

    /// The image that would be decided upon now.
    pub async fn image(&self) -> Result<Image, ControllerError> {
        self.ask(Request::brief(Kind::Content, |context, _| Decision::unchanged(context.image.clone()))).await
    }

    /// As [`Self::decide`] for what says who belongs to the cluster; it is decided in PRE_MIGRATION, too.
    pub async fn decide_membership<T, F>(&self, decide: F) -> Result<T, ControllerError>
    where
        T: Send + 'static,
        F: FnMut(&mut Context<'_>, &mut SoftState) -> Decision<T> + Send + 'static,
    {
        self.ask(Request::new(Kind::Membership, decide)).await
    }

    /// The same for a heartbeat, which is answered even while the controller is frozen: the closure looks at
    /// [`SoftState::is_frozen`] and then decides nothing. It sets its thread free itself, if it looks at partitions.
    pub async fn decide_heartbeat<T, F>(&self, decide: F) -> Result<T, ControllerError>
    where
        T: Send + 'static,
        F: FnMut(&mut Context<'_>, &mut SoftState) -> Decision<T> + Send + 'static,
    {
        self.ask(Request::brief(Kind::Heartbeat, decide)).await
    }

    async fn ask<T, F>(&self, request: Request<T, F>) -> Result<T, ControllerError>
    where
        T: Send + 'static,
        F: FnMut(&mut Context<'_>, &mut SoftState) -> Decision<T> + Send + 'static,
    {
        let (answer, answered) = oneshot::channel();
        let item = Request { answer: Some(answer), ..request };
        self.queue.send(Box::new(item)).await.map_err(|_| ControllerError::NotController)?;
        answered.await.map_err(|_| ControllerError::Unknown)?
    }

    /// From the return on, the term of this epoch decides nothing but [`ControllerHandle::commit_batches`]; what was
    /// under way is committed. False if that term is over.
    pub async fn freeze(&self, controller_epoch: i32) -> bool {
        self.set_frozen(controller_epoch, true).await
    }

    /// Ends a freeze: the term decides again, and every broker that was alive has a full session. False if it is over.
    pub async fn thaw(&self, controller_epoch: i32) -> bool {
        self.set_frozen(controller_epoch, false).await
    }

    async fn set_frozen(&self, controller_epoch: i32, is_frozen: bool) -> bool {
        let (done, answered) = oneshot::channel();
        let control = Control::Freeze { controller_epoch, is_frozen, done };
        self.control.send(control).await.is_ok() && answered.await.unwrap_or(false)
    }

    /// Commits a VotersRecord between two decisions, if the quorum's voters have changed. False if this node is not active, or no longer.
    pub async fn record_voters(&self) -> bool {
        let Some(controller_epoch) = self.active_epoch() else { return false };
        let (done, answered) = oneshot::channel();
        let control = Control::RecordVoters { controller_epoch, done };
        self.control.send(control).await.is_ok() && answered.await.unwrap_or(false)
    }

    /// Commits what the migration's driver decided, one entry per batch, frozen or not. A metadata transaction may span several
    /// of them; listeners see it as a whole. If anything fails the term is over when this returns.
    pub async fn commit_batches(&self, controller_epoch: i32, batches: Vec<Vec<Record>>) -> CommitReply {
        let (done, answered) = oneshot::channel();
        match self.control.send(Control::Commit { controller_epoch, batches, done }).await {
            Ok(()) => answered.await.unwrap_or(CommitReply::Unknown),
            Err(_) => CommitReply::Refused,
        }
    }
}
