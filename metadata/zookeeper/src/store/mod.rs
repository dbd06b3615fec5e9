//! [`ZooKeeperStore`]: the metadata store of a ZooKeeper-mode controller.
//!
//! One task per store owns the session, the shadow and the image, and serves one call or one burst of events after the
//! other; the store itself is a handle that sends it commands. That is what "one call in flight per term" and "no write
//! after `resign`" rest on. When a session ends the task opens another, reads everything again and tells every stream a
//! [`Observed::Reset`].
//!
//! - `ahead.rs`: reads ZooKeeper before the term of a rollback's successor.
//! - `claim.rs`: an attempt at `/controller`.
//! - `observe.rs`: watches that fired, into absolute records and events.
//! - `commit.rs`: units, into fenced multis; `runs.rs`: which of them go together; `held.rs`: which can be stored.
//! - `unseen.rs`: external writes that a commit must not pass.
//!
//! A lost connection is waited out within the session ([`Retrying`]); only the session's end is the end of a term.

mod ahead;
mod claim;
mod commit;
mod held;
mod observe;
mod runs;
mod unseen;

use std::{
    collections::VecDeque,
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use async_trait::async_trait;
use kedge_metadata_state::{
    BrokerId, Dialect, Image, Record, TopicId,
    diff::{DiffScope, diff},
};
use kedge_metadata_store::{
    BadContent, CampaignError, Candidate, ClaimError, CommitError, ControllerTerm, Fence, Held, LoadError,
    MetadataStore, Observations, Observed, Outcome, Position, StoreFence, Takeover, Unit,
};
use tokio::{
    sync::{mpsc, oneshot},
    task::JoinHandle,
    time::{Instant, sleep_until},
};

pub use self::held::{can_hold, is_holdable};
use self::{
    claim::{Claim, claim},
    unseen::UnseenWrites,
};
use crate::{
    executor::FenceCheck,
    follow::Follow,
    followed::Followed,
    notices::Handled,
    plan,
    reader::{Reader, WatchedPaths},
    retrying::Retrying,
    takeover,
    tasks::{answer, outcome},
    topic_ids,
    tree::{self, Tree},
    zk::{Op, Zk, ZkConnector, ZkError, ZkEvent, ZkEvents},
    znodes,
};

/// Elections of one commit: some ten multis.
const UNITS_AT_ONCE: usize = 1000;
/// Pause between attempts to open a session, to reload, or to resign.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// Longest wait of a load for a session. What is read then takes as long as the cluster is large.
const LOAD_TIMEOUT: Duration = Duration::from_secs(30);
/// Longest attempt to give `/controller` back; after it the session is closed, which does the same.
const RESIGN_TIMEOUT: Duration = Duration::from_secs(10);

/// The metadata store on ZooKeeper, as one broker process has it.
#[derive(Debug)]
pub struct ZooKeeperStore {
    commands: mpsc::Sender<Command>,
}

enum Command {
    Load(oneshot::Sender<Result<Loaded, LoadError>>),
    Campaign(Candidate, oneshot::Sender<Result<ControllerTerm, CampaignError>>),
    Commit(FenceKey, Position, Vec<Unit>, oneshot::Sender<Result<Vec<Outcome>, CommitError>>),
    Resign(FenceKey, oneshot::Sender<()>),
    HighestStamp(oneshot::Sender<Result<i32, LoadError>>),
    ReadAhead(Arc<dyn Follow>, oneshot::Sender<()>),
    TakeOver(BrokerId, i32, Option<i32>, oneshot::Sender<Result<ControllerTerm, ClaimError>>),
}

type Loaded = (Arc<Image>, Position, Observations);

/// A topic's id by its name, as the process last heard of it.
pub type KnownTopicIds = Arc<dyn Fn(&str) -> Option<TopicId> + Send + Sync>;

/// A term as it travels to the task: (controller epoch, dataVersion of `/controller_epoch`).
type FenceKey = (i32, i32);

impl ZooKeeperStore {
    /// Starts the store's task, which opens a session at once. It ends, and closes the session, with the last handle.
    pub fn open(connector: Arc<dyn ZkConnector>) -> ZooKeeperStore {
        ZooKeeperStore::open_knowing(connector, Arc::new(|_| None))
    }

    /// As [`Self::open`], with what the process knows of topics otherwise: a tool of before 2.8 that adds partitions wipes a
    /// topic's id, and where the controller died too, its successor must not invent another one, since the replicas' logs
    /// carry the first.
    pub fn open_knowing(connector: Arc<dyn ZkConnector>, known_ids: KnownTopicIds) -> ZooKeeperStore {
        let (commands, receiver) = mpsc::channel(64);
        tokio::spawn(Actor::new(connector, known_ids).run(receiver));
        ZooKeeperStore { commands }
    }

    /// Highest controller epoch in any `state` znode, −1 if there is none: what a take-over has to rise above. Reads every
    /// `state` once.
    pub async fn highest_stamp(&self) -> Result<i32, LoadError> {
        match tokio::time::timeout(LOAD_TIMEOUT, self.ask(Command::HighestStamp)).await {
            Ok(highest_stamp) => highest_stamp,
            Err(_) => Err(no_session()),
        }
    }

    /// Reads ZooKeeper for a load that is to come, which then reads only what has changed. Of no use where the ensemble
    /// cannot tell that.
    pub async fn read_ahead(&self, ensemble: Arc<dyn Follow>) {
        self.ask(|reply| Command::ReadAhead(ensemble, reply)).await;
    }

    async fn ask<T>(&self, command: impl FnOnce(oneshot::Sender<T>) -> Command) -> T {
        answer(&self.commands, command).await
    }
}

#[async_trait]
impl MetadataStore for ZooKeeperStore {
    fn can_hold(&self, record: &Record) -> Held {
        can_hold(record)
    }

    async fn load(&self) -> Result<Loaded, LoadError> {
        self.ask(Command::Load).await
    }

    async fn campaign(&self, candidate: Candidate) -> Result<ControllerTerm, CampaignError> {
        self.ask(|reply| Command::Campaign(candidate, reply)).await
    }

    async fn commit(&self, fence: Fence<'_>, units: Vec<Unit>) -> Result<Vec<Outcome>, CommitError> {
        self.commit_after(fence, Position(i64::MAX), units).await
    }

    async fn commit_after(
        &self,
        fence: Fence<'_>,
        observed: Position,
        units: Vec<Unit>,
    ) -> Result<Vec<Outcome>, CommitError> {
        // A broker that is not the controller writes through its `Member`. No other kind of fence is valid here.
        let Fence::ControllerTerm(ControllerTerm {
            controller_epoch,
            fence: StoreFence::ZooKeeper { controller_epoch_zk_version },
        }) = fence
        else {
            return Err(CommitError::Fenced);
        };
        let key = (*controller_epoch, *controller_epoch_zk_version);
        self.ask(|reply| Command::Commit(key, observed, units, reply)).await
    }

    fn units_at_once(&self) -> usize {
        UNITS_AT_ONCE
    }

    async fn resign(&self, term: ControllerTerm) {
        if let StoreFence::ZooKeeper { controller_epoch_zk_version } = term.fence {
            let key = (term.controller_epoch, controller_epoch_zk_version);
            self.ask(|reply| Command::Resign(key, reply)).await;
        }
    }
}

#[async_trait]
impl Takeover for ZooKeeperStore {
    async fn take_over(
        &self,
        broker_id: BrokerId,
        highest_stamp: i32,
        controller_epoch_zk_version: Option<i32>,
    ) -> Result<ControllerTerm, ClaimError> {
        self.ask(|reply| Command::TakeOver(broker_id, highest_stamp, controller_epoch_zk_version, reply)).await
    }
}

type Session = (Arc<dyn Zk>, ZkEvents);

/// The task behind a store.
struct Actor {
    connector: Arc<dyn ZkConnector>,
    known_ids: KnownTopicIds,
    zk: Option<Arc<dyn Zk>>,
    /// The same session for what has to be done soon or not at all.
    zk_without_retries: Option<Arc<dyn Zk>>,
    events: Option<ZkEvents>,
    connecting: Option<JoinHandle<Session>>,
    watches: WatchedPaths,
    /// Topics that were read and are not watched yet.
    unwatched: Vec<String>,
    /// What was read for the next load, and until when it is kept.
    ahead: Option<(Instant, Followed)>,
    shadow: Tree,
    image: Image,
    /// The shadow and the image hold what was read; false before the first load and after a session's end.
    loaded: bool,
    position: i64,
    streams: Vec<mpsc::UnboundedSender<Observed>>,
    unseen: UnseenWrites,
    term: Option<FenceKey>,
    /// The term for which the old notifications were removed.
    tidied: Option<FenceKey>,
    campaigns: Vec<(Candidate, oneshot::Sender<Result<ControllerTerm, CampaignError>>)>,
    /// Loads that wait for a session, and until when.
    loads: VecDeque<(Instant, oneshot::Sender<Result<Loaded, LoadError>>)>,
    notices: Handled,
}

impl Actor {
    fn new(connector: Arc<dyn ZkConnector>, known_ids: KnownTopicIds) -> Actor {
        Actor {
            connector,
            known_ids,
            zk: None,
            zk_without_retries: None,
            events: None,
            connecting: None,
            watches: WatchedPaths::default(),
            unwatched: Vec::new(),
            ahead: None,
            shadow: Tree::new(),
            image: Image::empty(Dialect::ZOOKEEPER),
            loaded: false,
            position: 0,
            streams: Vec::new(),
            unseen: UnseenWrites::default(),
            term: None,
            tidied: None,
            campaigns: Vec::new(),
            loads: VecDeque::new(),
            notices: Handled::default(),
        }
    }

    async fn run(mut self, mut commands: mpsc::Receiver<Command>) {
        loop {
            if self.zk.is_none() && self.connecting.is_none() {
                self.connecting = Some(tokio::spawn(open_session(self.connector.clone())));
            }
            let load_ends = self.loads.front().map(|(until, _)| *until);
            let ahead_ends = self.ahead.as_ref().map(|(until, _)| *until);
            let unsettled =
                self.zk.is_some() && (!self.campaigns.is_empty() || (!self.loaded && !self.streams.is_empty()));
            tokio::select! {
                command = commands.recv() => match command {
                    Some(command) => self.handle(command).await,
                    None => break,
                },
                session = finished(&mut self.connecting) => self.session_opened(session).await,
                event = next_event(&mut self.events) => self.handle_events(event).await,
                () = tokio::time::sleep(RETRY_PAUSE), if unsettled => self.settle().await,
                () = std::future::ready(()), if self.loaded && !self.unwatched.is_empty() => self.watch_topics().await,
                () = sleep_until(ahead_ends.unwrap_or_else(Instant::now)), if ahead_ends.is_some() => self.ahead = None,
                () = sleep_until(load_ends.unwrap_or_else(Instant::now)), if load_ends.is_some() => {
                    let late = self.loads.pop_front();
                    let _ = late.map(|(_, reply)| reply.send(Err(no_session())));
                }
            }
        }
        if let Some(connecting) = self.connecting {
            connecting.abort();
        }
        if let Some(zk) = self.zk {
            zk.close().await;
        }
    }

    async fn handle(&mut self, command: Command) {
        match command {
            Command::Load(reply) if self.zk.is_none() => self.loads.push_back((Instant::now() + LOAD_TIMEOUT, reply)),
            Command::Load(reply) => self.load(reply).await,
            Command::Campaign(candidate, reply) => {
                self.campaigns.push((candidate, reply));
                self.try_campaigns().await;
            }
            Command::Commit(key, observed, units, reply) => {
                self.unseen.seen_up_to(observed);
                let outcomes = self.commit(key, units).await;
                let _ = reply.send(outcomes);
            }
            Command::Resign(key, reply) => {
                if self.term == Some(key) {
                    self.resign(key).await;
                }
                let _ = reply.send(());
            }
            Command::HighestStamp(reply) => {
                let _ = reply.send(self.highest_stamp().await);
            }
            Command::ReadAhead(ensemble, reply) => {
                self.read_ahead(&*ensemble).await;
                let _ = reply.send(());
            }
            Command::TakeOver(broker_id, highest_stamp, controller_epoch_zk_version, reply) => {
                let _ = reply.send(self.take_over(broker_id, highest_stamp, controller_epoch_zk_version).await);
            }
        }
    }

    /// Not from the shadow: the states may have been stamped by a quorum since, and a `state` is not watched.
    async fn highest_stamp(&mut self) -> Result<i32, LoadError> {
        let zk = self.zk_without_retries.clone().ok_or(LoadError::Unavailable("no ZooKeeper session".to_owned()))?;
        zk.sync().await?;
        let mut found = Tree::new();
        let mut reader = Reader { zk: &zk, watches: None };
        let topic_names = reader.list(znodes::TOPICS).await?;
        reader.read_topics(&mut found, &topic_names).await?;
        Ok(tree::highest_stamp(&found))
    }

    async fn take_over(
        &mut self,
        broker_id: BrokerId,
        highest_stamp: i32,
        controller_epoch_zk_version: Option<i32>,
    ) -> Result<ControllerTerm, ClaimError> {
        let Some(zk) = self.zk_without_retries.clone() else {
            return Err(ClaimError::Unavailable("no ZooKeeper session".to_owned()));
        };
        let key = takeover::take_over(&zk, broker_id, highest_stamp, controller_epoch_zk_version, now_ms()).await?;
        self.term = Some(key);
        let fence = StoreFence::ZooKeeper { controller_epoch_zk_version: key.1 };
        Ok(ControllerTerm { controller_epoch: key.0, fence })
    }

    async fn session_opened(&mut self, (zk, events): Session) {
        self.zk = Some(Arc::new(Retrying(zk.clone())));
        self.zk_without_retries = Some(zk);
        self.events = Some(events);
        self.watches.clear();
        self.settle().await;
        for (_, reply) in std::mem::take(&mut self.loads) {
            self.load(reply).await;
        }
    }

    /// What a new or regained session has to catch up with.
    async fn settle(&mut self) {
        if !self.loaded && !self.streams.is_empty() {
            // A failure is tried again after a pause; bad content was told to whoever loaded.
            if self.reload(false).await.is_ok() {
                let at = self.next_position();
                let image = Arc::new(self.image.clone());
                self.tell(Observed::Reset { at, image });
            }
        }
        self.try_campaigns().await;
    }

    async fn handle_events(&mut self, first: Option<ZkEvent>) {
        let mut changed = std::collections::BTreeSet::new();
        let mut next = first;
        let mut regained = false;
        loop {
            match next {
                Some(ZkEvent::Changed(path)) => {
                    self.watches.fired(&path);
                    changed.insert(path);
                }
                Some(ZkEvent::Connected(connected)) => regained = connected,
                Some(ZkEvent::SessionOver) | None => {
                    self.session_over();
                    return;
                }
            }
            // Everything that has arrived by now is one burst.
            match self.events.as_mut().map(|events| events.try_recv()) {
                Some(Ok(event)) => next = Some(event),
                _ => break,
            }
        }
        if self.loaded {
            self.refresh(changed).await;
        }
        if regained {
            self.settle().await;
        } else {
            self.try_campaigns().await;
        }
    }

    /// Everything of the session is gone: its term first, then its watches, then what was known.
    fn session_over(&mut self) {
        if let Some((controller_epoch, _)) = self.term.take() {
            self.tell(Observed::Deposed { controller_epoch });
        }
        self.zk = None;
        self.zk_without_retries = None;
        self.events = None;
        self.ahead = None;
        self.watches.clear();
        self.loaded = false;
    }

    fn depose(&mut self) {
        if let Some((own_epoch, _)) = self.term.take() {
            let seen = self.shadow.get(znodes::CONTROLLER_EPOCH);
            let seen = seen.and_then(|node| znodes::decode_controller_epoch(&node.data).ok());
            self.tell(Observed::Deposed { controller_epoch: seen.unwrap_or(own_epoch).max(own_epoch) });
        }
    }

    // ---- load --------------------------------------------------------------------------------------------------------

    async fn load(&mut self, reply: oneshot::Sender<Result<Loaded, LoadError>>) {
        let was_loaded = self.loaded;
        let before = self.image.clone();
        let begins_term = self.term.is_some() && self.tidied != self.term;
        let result = match self.reload(begins_term).await {
            Ok(()) => {
                self.tell_differences(&before, was_loaded);
                let (events, observations) = Observations::channel();
                self.streams.push(events);
                Ok((Arc::new(self.image.clone()), Position(self.position), observations))
            }
            Err(error) => Err(error),
        };
        let is_loaded = result.is_ok();
        let _ = reply.send(result);
        if is_loaded && begins_term {
            self.tidied = self.term;
            self.take_up_requests().await;
        }
    }

    /// Handles the requests under `/admin` that were written while there was no controller.
    async fn take_up_requests(&mut self) {
        if let Err(error) = self.try_take_up_requests().await {
            tracing::debug!(%error, "cannot process the requests under /admin now");
        }
    }

    async fn try_take_up_requests(&mut self) -> Result<(), ZkError> {
        self.preferred_election_requested().await?;
        self.drop_vain_deletions().await
    }

    /// Streams that were opened earlier hear of what this load found new.
    fn tell_differences(&mut self, before: &Image, was_loaded: bool) {
        if self.streams.is_empty() {
            return;
        }
        if !was_loaded {
            let at = self.next_position();
            let image = Arc::new(self.image.clone());
            return self.tell(Observed::Reset { at, image });
        }
        let cluster = self.image.cluster.clone();
        let mut without_brokers = self.image.clone();
        without_brokers.cluster = before.cluster.clone();
        let records = diff(before, &without_brokers, DiffScope::All);
        if !records.is_empty() {
            let at = self.next_position();
            self.tell(Observed::Batch { at, records, own: false });
        }
        self.tell_brokers(&before.cluster, &cluster);
    }

    /// Reads everything. If this process is the controller, it gives each topic without an ID one. At the start of a
    /// term, the old notifications are removed first, so that the read covers what they named and later ones are
    /// noticed.
    async fn reload(&mut self, begins_term: bool) -> Result<(), LoadError> {
        if begins_term {
            self.tidy_up().await?;
        }
        let mut read = None;
        // The second pass reads what the first one wrote.
        for _ in 0..2 {
            let zk = self.zk.clone().ok_or(LoadError::Unavailable("no ZooKeeper session".to_owned()))?;
            let tree_read = match self.read_on(&zk).await? {
                Some(tree_read) => tree_read,
                None => {
                    let mut reader = Reader { zk: &zk, watches: Some(&mut self.watches) };
                    self.shadow = reader.read_all().await?;
                    tree::read_image(&self.shadow)
                }
            };
            let names = tree_read.topics_without_id.clone();
            read = Some(tree_read);
            if names.is_empty() || self.term.is_none() || !self.give_topic_ids(&names).await {
                break;
            }
        }
        let read = read.expect("at least one pass");
        if !read.bad.is_empty() {
            return Err(LoadError::Bad(read.bad));
        }
        for BadContent { place, problem } in &read.unusable {
            tracing::error!(place, problem, "the controller ignores a znode that cannot be decoded");
        }
        self.image = read.image;
        self.loaded = true;
        self.unwatched = self.shadow.children(znodes::TOPICS);
        self.notices.all_in(&self.shadow);
        Ok(())
    }

    /// Writes ids into topics that have none: the one this process knows (tools before 2.8 wipe it), else the one that every
    /// Kedge finds. False if nothing was written.
    async fn give_topic_ids(&mut self, topic_names: &[String]) -> bool {
        let Some(zk) = &self.zk else { return false };
        let Ok(found) = topic_ids::read(zk, topic_names).await else { return false };
        let mut ops = Vec::new();
        for (name, found) in &found {
            let path = znodes::topic_path(name);
            let Some(node) = self.shadow.get(&path) else { continue };
            let Ok(mut topic) = znodes::TopicZnode::decode(&node.data) else { continue };
            topic.topic_id = Some(self.id_to_restore(name).unwrap_or(found.topic_id));
            ops.push(Op::set(path, topic.encode(), Some(node.stat.zk_version)));
        }
        self.fenced_write(ops).await.is_ok()
    }

    /// The ID that a topic had before an old tool dropped it from the znode. It wins over a derived one, because the
    /// replicas' logs carry it. This store's image is asked first, and then what the process knew as a broker.
    fn id_to_restore(&self, topic_name: &str) -> Option<TopicId> {
        self.image.topics.by_name.get(topic_name).copied().or_else(|| self.id_before_the_term(topic_name))
    }

    /// A topic with a `state` had a controller, so it had an id; one without is new, whatever its name was before.
    fn id_before_the_term(&self, topic_name: &str) -> Option<TopicId> {
        let below = self.shadow.below(&znodes::partitions_path(topic_name));
        if !below.iter().any(|path| path.ends_with("/state")) {
            return None;
        }
        (self.known_ids)(topic_name).filter(|topic_id| !self.image.topics.by_id.contains_key(topic_id))
    }

    // ---- term -------------------------------------------------------------------------------------------------------

    async fn try_campaigns(&mut self) {
        let Some(zk) = self.zk.clone() else { return };
        self.campaigns.retain(|(_, reply)| !reply.is_closed());
        while !self.campaigns.is_empty() && self.term.is_none() {
            let candidate = self.campaigns[0].0.clone();
            match claim(&zk, &mut self.watches, &candidate).await {
                Ok(Claim::Won(key)) => {
                    let (_, reply) = self.campaigns.remove(0);
                    self.term = Some(key);
                    let fence = StoreFence::ZooKeeper { controller_epoch_zk_version: key.1 };
                    if reply.send(Ok(ControllerTerm { controller_epoch: key.0, fence })).is_err() {
                        self.resign(key).await;
                    }
                }
                Ok(Claim::HeldByQuorum(kraft_controller_epoch)) => {
                    for (_, reply) in self.campaigns.drain(..) {
                        let _ = reply.send(Err(CampaignError::HeldByQuorum { kraft_controller_epoch }));
                    }
                }
                Ok(Claim::Undecodable(problem)) => {
                    for (_, reply) in self.campaigns.drain(..) {
                        let _ = reply.send(Err(CampaignError::Ineligible(problem.clone())));
                    }
                }
                // The watch on `/controller`, the pause or the next session brings it up again.
                Ok(Claim::Taken) | Err(_) => return,
            }
        }
    }

    /// Deletes `/controller` under the fence. Commits go through the same session in order, so none applies after it.
    async fn resign(&mut self, key: FenceKey) {
        self.term = None;
        let deadline = Instant::now() + RESIGN_TIMEOUT;
        while let Some(zk) = self.zk_without_retries.clone() {
            let (path, zk_version) = fence_of(key);
            let ops = vec![Op::Check { path, zk_version }, Op::delete(znodes::CONTROLLER, None)];
            match zk.multi(ops).await {
                Err(error) if !error.error.is_definite() || error.error == ZkError::NotConnected => {
                    if Instant::now() > deadline {
                        zk.close().await;
                        self.session_over();
                        return;
                    }
                    tokio::time::sleep(RETRY_PAUSE).await;
                }
                // Done, or another controller has taken over already.
                _ => return,
            }
        }
    }

    /// A small write of the store's own under the term's fence, outside any unit.
    async fn fenced_write(&mut self, ops: Vec<Op>) -> Result<(), ()> {
        let (Some(zk), Some(key)) = (self.zk.clone(), self.term) else { return Err(()) };
        let multis = ops.chunks(plan::OPS_MAX).map(<[Op]>::to_vec).collect();
        let plan = plan::Plan { stages: vec![multis] };
        crate::executor::execute(&zk, &[fence_of(key)], plan, &mut self.shadow).await.map_err(|_| ())
    }

    // ---- streams -----------------------------------------------------------------------------------------------------

    fn next_position(&mut self) -> Position {
        self.position += 1;
        Position(self.position)
    }

    fn tell(&mut self, event: Observed) {
        if self.term.is_some() {
            self.unseen.add(&event);
        }
        self.streams.retain(|stream| stream.send(event.clone()).is_ok());
    }

    /// Replays records into the image and tells the streams.
    fn publish(&mut self, records: Vec<Record>, own: bool) -> Position {
        self.image = self.image.with_records(&records).expect("records made from this image and tree replay");
        let at = self.next_position();
        self.tell(Observed::Batch { at, records, own });
        at
    }
}

fn no_session() -> LoadError {
    LoadError::Unavailable(format!("no ZooKeeper session could be opened within {LOAD_TIMEOUT:?}"))
}

/// Wall-clock time, for the timestamps that Kafka keeps in znodes and for the age of notices.
pub(crate) fn now_ms() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as i64)
}

fn fence_of((_, zk_version): FenceKey) -> FenceCheck {
    (znodes::CONTROLLER_EPOCH.to_owned(), zk_version)
}

async fn open_session(connector: Arc<dyn ZkConnector>) -> Session {
    loop {
        match connector.connect().await {
            Ok(session) => return session,
            Err(error) => tracing::warn!(%error, "cannot open a ZooKeeper session; retrying"),
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

async fn finished(connecting: &mut Option<JoinHandle<Session>>) -> Session {
    let Some(handle) = connecting else { return std::future::pending().await };
    let ended = handle.await;
    *connecting = None;
    outcome(ended).await
}

async fn next_event(events: &mut Option<ZkEvents>) -> Option<ZkEvent> {
    match events {
        Some(events) => events.recv().await,
        None => std::future::pending().await,
    }
}

/// The IDs of the brokers that are registered in ZooKeeper.
fn broker_ids(tree: &Tree) -> impl Iterator<Item = BrokerId> {
    tree.children(znodes::BROKER_IDS).into_iter().filter_map(|name| name.parse().ok())
}
