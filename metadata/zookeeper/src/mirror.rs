//! [`ZooKeeperMirror`]: everything that the quorum reads and writes in ZooKeeper during a migration
//! (`docs/decisions/migration.md`).
//!
//! The driver decides when each call is made, and `migration/src/decide/mirror.rs` has the main argument for
//! dual-write. This module guarantees that a call changes ZooKeeper only under the latest claim, and only in the right
//! cluster.
//!
//! # Two fences
//!
//! Every multi that writes metadata first checks the dataVersions of `/controller_epoch` and `/migration` (`fences`).
//! The first is raised by every new holder of the controller role, whether that is a broker or a later leader of the
//! quorum. The second is needed during a rollback, when a new leader *inherits* the claim and leaves
//! `/controller_epoch` alone. It then rewrites `/migration`, unless a later leader already has, which fences its
//! predecessor. Without that, a deposed leader could write its older image after the rollback's comparison, and the
//! next ZooKeeper controller would start from outdated ISRs.
//!
//! These versions are small numbers, and can be the same in another ensemble to which the address leads after a DNS
//! change or a restore. `session` therefore reads `/cluster/id` before every claim and every write, in the session that
//! is then used.
//!
//! # Reading under the claim
//!
//! A ZooKeeper server can answer reads from an outdated state. `barrier_and_relist` therefore starts with a multi that
//! only checks the fences. It is ordered like a write, so the reads that follow see everything that the deposed
//! controller committed. The topics are read a second time, because Apache Kafka's brokers create topics and add
//! partitions without a fence, and a request may have been in progress at the claim. That narrows this window but
//! cannot close it: a later write of that kind is treated as an external one.
//!
//! # Writing
//!
//! `apply` ignores which records led to the wanted image. It plans the difference from what this session has last read
//! or written (the *shadow*), and each update names the dataVersion that the shadow has. A concurrent external write
//! thus fails the multi, and is not overwritten unseen. If [`crate::foreign`] has found such a write, `apply` writes
//! nothing and reports a conflict, so that the driver can record it first. After any failure the next call reads again.
//! A plan that stops half-way leaves valid znodes ([`crate::plan`]).
//!
//! The tests in `tests/it/migration_model.rs` lose each message of a claim in turn, and race claims against each other.

mod control;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use kedge_metadata_state::{
    BrokerId, Delta, Image, Record, TopicId,
    diff::{DiffScope, diff_holdable},
    image::TopicImage,
};
use kedge_metadata_store::{
    Claim, ClaimError, Claimant, CommitError, ControllerZnodes, KRaftEpoch, LoadError, Mirror, MirrorPlan, Outcome,
    PartitionPad, Position, Progress, ZooKeeperListing,
};
use tokio::sync::Mutex;

use self::control::{ClaimOrigin, inspect, own_migration_znode, read_control, seize};
use crate::{
    executor::{ExecuteError, FenceCheck, execute},
    follow::FollowedConnector,
    followed::Followed,
    foreign::ForeignWatch,
    identity::{mismatch, read_cluster_id},
    initialize,
    member::create_top_level,
    plan::{PlanError, PlanInput, PlanMode, plan, schedule},
    reader::Reader,
    store::{is_holdable, now_ms},
    takeover::{create_placeholder, depose, epoch_of, release},
    tree::{self, DecodedZnodes, Tree},
    zk::{Op, Zk, ZkError, ZkEvents},
    znodes,
};

/// Longest wait for a session.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);
/// How often a write is planned again after a concurrent change, and how often a claim is tried.
const ATTEMPTS_MAX: usize = 5;

/// Most writes of padding that are planned at once. After an undo into an empty ZooKeeper, millions may be needed.
const PAD_WRITES_MAX: usize = 50_000;

/// The records of the metadata log from an offset on. None if the log does not reach back that far, or there are too
/// many.
pub type LogSince = Arc<dyn Fn(i64) -> Option<Vec<Record>> + Send + Sync>;

/// The quorum's access to ZooKeeper during a migration, in a session of its own.
pub struct ZooKeeperMirror {
    connector: Arc<dyn FollowedConnector>,
    /// The only cluster that is claimed or written to. None for a ZooKeeper in memory.
    cluster_id: Option<String>,
    log_since: LogSince,
    /// Serializes the calls, which share one session and one shadow.
    state: Mutex<State>,
}

impl std::fmt::Debug for ZooKeeperMirror {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ZooKeeperMirror").finish_non_exhaustive()
    }
}

#[derive(Default)]
struct State {
    session: Option<(Arc<dyn Zk>, ZkEvents)>,
    tree: Followed,
    /// What the shadow stands for, or the image that was mirrored last; none before the first read.
    image: Option<Image>,
    position: i64,
    foreign: ForeignWatch,
}

/// Why there is no session in which the mirror may write.
#[derive(Debug, thiserror::Error)]
enum SessionError {
    #[error(transparent)]
    Failed(#[from] ZkError),
    /// `/cluster/id` is missing, or names another cluster.
    #[error("{0}")]
    NotOwnCluster(String),
}

impl From<SessionError> for LoadError {
    fn from(error: SessionError) -> LoadError {
        match error {
            SessionError::Failed(error) => error.into(),
            SessionError::NotOwnCluster(why) => LoadError::Refused(why),
        }
    }
}

impl From<SessionError> for ClaimError {
    fn from(error: SessionError) -> ClaimError {
        match error {
            SessionError::Failed(error) => claim_error(error),
            SessionError::NotOwnCluster(why) => ClaimError::Refused(why),
        }
    }
}

impl From<SessionError> for CommitError {
    fn from(error: SessionError) -> CommitError {
        match error {
            SessionError::Failed(error) => CommitError::Unavailable(error.to_string()),
            // The claim was not made here.
            SessionError::NotOwnCluster(_) => CommitError::Fenced,
        }
    }
}

impl ZooKeeperMirror {
    /// A mirror for a ZooKeeper that is known to be the right one, such as a copy in memory. It does not check `/cluster/id`.
    pub fn new(connector: Arc<dyn FollowedConnector>) -> ZooKeeperMirror {
        ZooKeeperMirror { connector, cluster_id: None, log_since: Arc::new(|_| None), state: Mutex::default() }
    }

    /// A mirror that claims and writes only a ZooKeeper with this cluster ID. It connects with its first call. After a
    /// change of the leader, it uses the metadata log to tell external writes from those of the former leader.
    pub fn of_cluster(connector: Arc<dyn FollowedConnector>, cluster_id: &str, log_since: LogSince) -> ZooKeeperMirror {
        ZooKeeperMirror { connector, cluster_id: Some(cluster_id.to_owned()), log_since, state: Mutex::default() }
    }

    /// The session, a new one if the last is over, and the cluster ID that it finds. What was known is read again in a new session.
    async fn any_session(&self, state: &mut State) -> Result<(Arc<dyn Zk>, Option<String>), ZkError> {
        if let Some((zk, _)) = &state.session {
            match read_cluster_id(&**zk).await {
                Err(ZkError::SessionOver) => {}
                found => return Ok((zk.clone(), found?)),
            }
        }
        state.session = None;
        state.image = None;
        let connected = tokio::time::timeout(CONNECT_TIMEOUT, self.connector.connect()).await;
        let session = connected.map_err(|_| ZkError::NotConnected)??;
        let zk = session.0.clone();
        state.session = Some(session);
        let found = read_cluster_id(&*zk).await?;
        Ok((zk, found))
    }

    /// The session for a claim or a write. The cluster ID is checked every time: a new session may lead to another ensemble, and
    /// the dataVersions that fence a claim can be the same there.
    async fn session(&self, state: &mut State) -> Result<Arc<dyn Zk>, SessionError> {
        let (zk, found) = self.any_session(state).await?;
        match self.cluster_id.as_ref().and_then(|own| mismatch(found.as_deref(), own)) {
            Some(why) => Err(SessionError::NotOwnCluster(why)),
            None => Ok(zk),
        }
    }

    async fn read(&self, state: &mut State, zk: &Arc<dyn Zk>) -> Result<ZooKeeperListing, LoadError> {
        self.refresh(state, zk).await?;
        decode(state)
    }

    /// Brings the shadow up to date: what changed since it was read, if the servers tell that, or everything.
    async fn refresh(&self, state: &mut State, zk: &Arc<dyn Zk>) -> Result<(), LoadError> {
        let before = state.tree.shadow.clone();
        let changed = state.tree.refresh(zk, &*self.connector).await?;
        state.foreign.compare(&before, &state.tree.shadow, changed.as_ref(), now_ms());
        Ok(())
    }

    /// Executes a plan under both fences.
    async fn run(
        &self,
        state: &mut State,
        claim: &Claim,
        planned: crate::plan::Plan,
    ) -> Result<(), (ExecuteError, bool)> {
        let zk = self.session(state).await.map_err(|error| match error {
            SessionError::Failed(error) => (ExecuteError::Unavailable(error.to_string()), false),
            SessionError::NotOwnCluster(_) => (ExecuteError::Fenced, false),
        })?;
        let result = execute(&zk, &fences(claim), planned.clone(), &mut state.tree.shadow).await;
        if result.is_err() {
            state.foreign.doubt(&planned);
        }
        result
    }

    /// Sets `has_written` if an attempt has failed after some of its writes were applied.
    async fn write_difference(
        &self,
        claim: &Claim,
        wanted: MirrorPlan,
        has_written: &mut bool,
    ) -> Result<Vec<Outcome>, CommitError> {
        let mut state = self.state.lock().await;
        let mut outcomes: Vec<Outcome> = Vec::new();
        for record in wanted.records.iter().filter(|record| !is_holdable(record)) {
            outcomes.push(Outcome::NotHeld(Box::new(record.clone())));
        }
        for _ in 0..ATTEMPTS_MAX {
            let before = match state.image.clone() {
                Some(before) => before,
                None => {
                    let zk = self.session(&mut state).await?;
                    let read = self.read(&mut state, &zk).await;
                    let read = read.map_err(|error| CommitError::Unavailable(error.to_string()))?;
                    if !read.foreign_writes.is_empty() {
                        state.foreign.put_back(read.foreign_writes);
                        return Ok(written_by_others(outcomes));
                    }
                    (*read.image).clone()
                }
            };
            // Computed from the shadow and not from `wanted.records`, so that it also repairs missed and external
            // writes.
            let records = diff_holdable(&before, &wanted.image, DiffScope::Shared, &is_holdable);
            let mut delta = Delta::new(&before);
            delta.replay_all(&records).expect("a difference replays");
            let (mut after, touched) = delta.apply();
            // The plan depends on the kinds of brokers, which only the quorum's registrations show.
            after.cluster = wanted.image.cluster.clone();
            for topic in touched.topics_deleted.values() {
                let zk = self.session(&mut state).await?;
                let mut reader = Reader { zk: &zk, watches: None };
                let walked = reader.walk(&mut state.tree.shadow, &znodes::topic_path(&topic.name)).await;
                walked.map_err(|error| CommitError::Unavailable(error.to_string()))?;
            }
            let input = PlanInput {
                before: &before,
                after: &after,
                touched: &touched,
                records: &records,
                shadow: &state.tree.shadow,
                controller_epoch: claim.zk_controller_epoch,
                mode: PlanMode::Mirror,
            };
            let planned = match plan(input) {
                Ok(planned) => planned,
                Err(PlanError::TooLarge { path, bytes }) => {
                    tracing::warn!(path, bytes, "dual-write failed: the znode would be too large for ZooKeeper");
                    let record = first_oversized(&before, &records, &state.tree.shadow, claim);
                    outcomes.extend(record.map(|record| Outcome::NotHeld(Box::new(record.clone()))));
                    outcomes.push(Outcome::TooLarge);
                    return Ok(outcomes);
                }
                Err(PlanError::Stale { .. }) => {
                    state.image = None;
                    continue;
                }
            };
            let State { foreign, tree: Followed { shadow, .. }, .. } = &mut *state;
            let since = foreign.former_mark().and_then(|mark| (self.log_since)(mark.metadata_offset + 1));
            foreign.look_at_first_repair(&planned, shadow, &wanted.image, since.as_deref(), now_ms());
            if foreign.has_found() {
                return Ok(written_by_others(outcomes));
            }
            match self.run(&mut state, claim, planned).await {
                Ok(()) => {
                    // The next image shares most of its structure with this one, which makes the next difference cheap.
                    state.image = Some((*wanted.image).clone());
                    state.position += 1;
                    outcomes.push(Outcome::Committed(Position(state.position)));
                    return Ok(outcomes);
                }
                Err((error, applied_any)) => {
                    state.image = None;
                    *has_written |= applied_any;
                    match error {
                        ExecuteError::Stale(_) => {}
                        ExecuteError::Fenced => return Err(CommitError::Fenced),
                        ExecuteError::Unavailable(cause) => return Err(CommitError::Unavailable(cause)),
                        ExecuteError::Unknown(cause) => {
                            return Err(CommitError::Unknown { from_unit: 0, cause });
                        }
                    }
                }
            }
        }
        Err(CommitError::Unavailable("the metadata in ZooKeeper changes faster than it can be read".to_owned()))
    }
}

fn fences(claim: &Claim) -> [FenceCheck; 2] {
    [
        (znodes::CONTROLLER_EPOCH.to_owned(), claim.controller_epoch_zk_version),
        (znodes::MIGRATION.to_owned(), claim.migration_zk_version),
    ]
}

/// The record with which a znode becomes too large, found by bisection.
fn first_oversized<'a>(before: &Image, records: &'a [Record], shadow: &Tree, claim: &Claim) -> Option<&'a Record> {
    let fits = |count: &usize| {
        let records = &records[..*count];
        let mut delta = Delta::new(before);
        delta.replay_all(records).expect("the beginning of a difference replays");
        let (after, touched) = delta.apply();
        let controller_epoch = claim.zk_controller_epoch;
        let input = PlanInput {
            before,
            after: &after,
            touched: &touched,
            records,
            shadow,
            controller_epoch,
            mode: PlanMode::Mirror,
        };
        !matches!(plan(input), Err(PlanError::TooLarge { .. }))
    };
    let counts: Vec<usize> = (1..=records.len()).collect();
    records.get(counts.partition_point(fits))
}

/// Takes partitions from `pending` until their padding needs [`PAD_WRITES_MAX`] writes, and returns the writes by `state` znode.
fn next_pads(shadow: &Tree, pending: &mut VecDeque<(&String, &PartitionPad)>) -> BTreeMap<String, Vec<Op>> {
    let mut lanes = BTreeMap::new();
    let mut writes = 0;
    while writes < PAD_WRITES_MAX
        && let Some((path, partition)) = pending.pop_front()
    {
        let Some(node) = shadow.get(path) else { continue };
        let sets: Vec<Op> = (node.stat.zk_version..partition.partition_epoch)
            .map(|zk_version| Op::set(path.clone(), node.data.clone(), Some(zk_version)))
            .collect();
        writes += sets.len();
        lanes.insert(path.clone(), sets);
    }
    lanes
}

fn decode(state: &mut State) -> Result<ZooKeeperListing, LoadError> {
    let mut read = state.tree.decode();
    add_topics_without_id(&mut read);
    read.bad.append(&mut read.unusable);
    if !read.bad.is_empty() {
        return Err(LoadError::Bad(read.bad));
    }
    // A partition without a `state` stays what it is: the copy gives it a leader, and the mirror then creates the znode.
    state.image = Some(read.image.clone());
    Ok(ZooKeeperListing {
        image: Arc::new(read.image),
        uncarried: read.uncarried,
        highest_stamp: read.highest_stamp,
        topics_without_id: read.topics_without_id,
        foreign_writes: state.foreign.take(),
    })
}

/// An old tool that creates or changes a topic writes its znode without an ID. Such a topic gets an ID here that no
/// topic of the quorum has. The next difference therefore deletes its znodes, and writes those of the quorum's topic of
/// that name, if there is one.
fn add_topics_without_id(read: &mut DecodedZnodes) {
    for (number, topic_name) in (0_u32..).zip(&read.topics_without_id) {
        let mut bytes = [0xff; 16];
        bytes[12..].copy_from_slice(&number.to_be_bytes());
        let topic_id = TopicId::from_bytes(bytes);
        let topic = TopicImage { name: topic_name.clone(), topic_id, partitions: Default::default() };
        read.image.topics.insert(Arc::new(topic));
    }
}

/// The topics that are new or have changed since they were read into `tree`. Those that are gone are removed from it.
async fn changed_topics(reader: &mut Reader<'_>, tree: &mut Tree, names: Vec<String>) -> Result<Vec<String>, ZkError> {
    for name in tree.children(znodes::TOPICS) {
        if names.binary_search(&name).is_err() {
            tree.remove_below(&znodes::topic_path(&name));
        }
    }
    let mut now = Tree::new();
    let paths: Vec<(String, bool)> = names.iter().map(|name| (znodes::topic_path(name), false)).collect();
    reader.read_paths(&mut now, &paths).await?;
    let is_changed = |path: &str| now.stamp(path) != tree.stamp(path);
    Ok(names.into_iter().filter(|name| is_changed(&znodes::topic_path(name))).collect())
}

/// Reads the topics and their configs a second time.
async fn look_at_topics(state: &mut State, zk: &Arc<dyn Zk>) -> Result<(), ZkError> {
    let mut shadow = state.tree.shadow.clone();
    let mut reader = Reader { zk, watches: None };
    let names = reader.list(znodes::TOPICS).await?;
    let changed = changed_topics(&mut reader, &mut shadow, names).await?;
    reader.read_topics(&mut shadow, &changed).await?;
    let configs: Vec<(String, bool)> =
        changed.iter().map(|name| (format!("{}/{name}", znodes::TOPIC_CONFIGS), false)).collect();
    reader.read_paths(&mut shadow, &configs).await?;
    let before = std::mem::replace(&mut state.tree.shadow, shadow);
    state.foreign.compare(&before, &state.tree.shadow, None, now_ms());
    Ok(())
}

#[async_trait]
impl Mirror for ZooKeeperMirror {
    async fn inspect(&self) -> Result<ControllerZnodes, LoadError> {
        let mut state = self.state.lock().await;
        let (zk, _) = self.any_session(&mut state).await?;
        inspect(&zk).await
    }

    async fn find_metadata(&self) -> Result<Option<String>, LoadError> {
        let mut state = self.state.lock().await;
        let (zk, _) = self.any_session(&mut state).await?;
        Ok(initialize::find_metadata(&zk).await?)
    }

    async fn initialize(&self, cluster_id: &str, claimant: Claimant) -> Result<(), ClaimError> {
        let mut state = self.state.lock().await;
        let (zk, _) = self.any_session(&mut state).await.map_err(claim_error)?;
        // A claim here may get the same dataVersion as one in the ZooKeeper that was read before.
        state.foreign.forget();
        (state.image, state.tree) = (None, Followed::default());
        initialize::initialize(&zk, cluster_id, claimant).await
    }

    async fn stage(&self) -> Result<ZooKeeperListing, LoadError> {
        let mut state = self.state.lock().await;
        let (zk, _) = self.any_session(&mut state).await?;
        self.read(&mut state, &zk).await
    }

    async fn seize(
        &self,
        controller_id: BrokerId,
        kraft_epoch: KRaftEpoch,
        controller_epoch_zk_version: i32,
    ) -> Result<Claim, ClaimError> {
        let mut state = self.state.lock().await;
        let zk = self.session(&mut state).await?;
        create_top_level(&*zk).await.map_err(claim_error)?;
        let mut claim = seize(&zk, controller_id, kraft_epoch, controller_epoch_zk_version).await?;
        let former_mark;
        (claim.migration_zk_version, former_mark) = own_migration_znode(&zk, &claim, ClaimOrigin::Seized).await?;
        state.foreign.claimed(claim.controller_epoch_zk_version, kraft_epoch, former_mark);
        Ok(claim)
    }

    async fn inherit_claim(&self, controller_id: BrokerId, kraft_epoch: KRaftEpoch) -> Result<Claim, ClaimError> {
        let mut state = self.state.lock().await;
        let zk = self.session(&mut state).await?;
        create_top_level(&*zk).await.map_err(claim_error)?;
        let tree = read_control(&zk).await.map_err(claim_error)?;
        let (zk_controller_epoch, controller_epoch_zk_version) = epoch_of(&tree)?;
        let controller = tree::read_controller(&tree).map_err(|problem| ClaimError::Refused(problem.0))?;
        match (controller.controller_id, controller.kraft_controller_epoch) {
            (None, _) => {
                return Err(ClaimError::Refused(
                    "cannot take over the previous KRaft controller's claim: /controller does not exist".to_owned(),
                ));
            }
            (Some(broker_id), ..0) => {
                return Err(ClaimError::Refused(format!(
                    "cannot take over the previous KRaft controller's claim: broker {broker_id} is the active controller"
                )));
            }
            (Some(_), kraft_controller_epoch) if kraft_controller_epoch > kraft_epoch.0 => {
                return Err(ClaimError::Superseded { kraft_controller_epoch });
            }
            _ => {}
        }
        let mut claim = Claim {
            zk_controller_epoch,
            controller_epoch_zk_version,
            migration_zk_version: 0,
            kraft_epoch,
            controller_id,
        };
        let former_mark;
        (claim.migration_zk_version, former_mark) = own_migration_znode(&zk, &claim, ClaimOrigin::Inherited).await?;
        // Earlier leaders have written under this claim, and their writes must not be reported as external.
        state.foreign.forget();
        state.foreign.claimed(claim.controller_epoch_zk_version, kraft_epoch, former_mark);
        Ok(claim)
    }

    async fn barrier_and_relist(&self, claim: &Claim) -> Result<ZooKeeperListing, LoadError> {
        let mut state = self.state.lock().await;
        let zk = self.session(&mut state).await?;
        // A multi is ordered after everything that was committed before it, so the following reads are current. If a
        // check fails, the claim is over.
        let barrier = fences(claim).map(|(path, zk_version)| Op::Check { path, zk_version });
        zk.multi(barrier.to_vec()).await.map_err(|failed| match failed.error {
            ZkError::Refused(_) => LoadError::Refused(failed.to_string()),
            _ => LoadError::Unavailable(failed.to_string()),
        })?;
        self.refresh(&mut state, &zk).await?;
        // Apache Kafka does not fence CreateTopics and CreatePartitions, so one may have finished during the first
        // read.
        match state.tree.changes {
            Some(_) => self.refresh(&mut state, &zk).await?,
            None => look_at_topics(&mut state, &zk).await?,
        }
        decode(&mut state)
    }

    async fn apply(&self, claim: &Claim, wanted: MirrorPlan) -> Result<Vec<Outcome>, CommitError> {
        let mut has_written = false;
        // `Unavailable` promises that nothing was applied, on which the driver keeps its idea of what ZooKeeper holds.
        self.write_difference(claim, wanted, &mut has_written).await.map_err(|error| match error {
            CommitError::Unavailable(cause) if has_written => CommitError::Unknown { from_unit: 0, cause },
            error => error,
        })
    }

    async fn set_progress(&self, claim: &mut Claim, progress: Progress) -> Result<(), CommitError> {
        let mut state = self.state.lock().await;
        let unavailable = |error: ZkError| CommitError::Unavailable(error.to_string());
        let zk = self.session(&mut state).await?;
        let [(path, zk_version), _] = fences(claim);
        let data = znodes::encode_migration(&progress);
        let set = Op::set(znodes::MIGRATION, data.clone(), Some(claim.migration_zk_version));
        match zk.multi(vec![Op::Check { path, zk_version }, set]).await {
            Ok(_) => {}
            Err(error) if matches!(error.error, ZkError::BadVersion | ZkError::NoNode) => {
                return Err(CommitError::Fenced);
            }
            Err(error) if error.error.is_definite() => return Err(unavailable(error.error)),
            Err(error) => {
                // The response was lost. The znode shows whether the write was applied.
                let unknown = || CommitError::Unknown { from_unit: 0, cause: error.to_string() };
                zk.sync().await.map_err(|_| unknown())?;
                let (present, stat) = zk.get(znodes::MIGRATION, false).await.map_err(|_| unknown())?;
                if stat.zk_version == claim.migration_zk_version {
                    return Err(CommitError::Unavailable("the write to /migration did not reach ZooKeeper".to_owned()));
                }
                if stat.zk_version != claim.migration_zk_version + 1 || present != data {
                    return Err(CommitError::Fenced);
                }
            }
        }
        claim.migration_zk_version += 1;
        Ok(())
    }

    async fn pad(&self, claim: &Claim, partitions: Vec<PartitionPad>) -> Result<(), CommitError> {
        let mut state = self.state.lock().await;
        let zk = self.session(&mut state).await?;
        let paths: Vec<(String, bool)> = partitions
            .iter()
            .map(|partition| (znodes::state_path(&partition.topic_name, partition.partition_id), false))
            .collect();
        let mut reader = Reader { zk: &zk, watches: None };
        let read = reader.read_paths(&mut state.tree.shadow, &paths).await;
        read.map_err(|error| CommitError::Unavailable(error.to_string()))?;
        let mut pending: VecDeque<_> = paths.iter().map(|(path, _)| path).zip(&partitions).collect();
        while !pending.is_empty() {
            let lanes = next_pads(&state.tree.shadow, &mut pending);
            let planned = schedule(lanes).expect("what a znode holds can be written to it again");
            self.run(&mut state, claim, planned).await.map_err(|failure| match failure {
                (ExecuteError::Fenced, _) => CommitError::Fenced,
                (ExecuteError::Unavailable(cause), false) => CommitError::Unavailable(cause),
                (ExecuteError::Unavailable(cause) | ExecuteError::Unknown(cause) | ExecuteError::Stale(cause), _) => {
                    CommitError::Unknown { from_unit: 0, cause }
                }
            })?;
        }
        Ok(())
    }

    async fn release(&self, highest_stamp: Option<i32>, controller_epoch_zk_version: i32) -> Result<(), ClaimError> {
        let mut state = self.state.lock().await;
        let zk = self.session(&mut state).await?;
        let highest_stamp = match highest_stamp {
            Some(known) => known,
            None => {
                self.refresh(&mut state, &zk).await.map_err(|error| ClaimError::Unavailable(error.into_cause()))?;
                state.tree.decode().highest_stamp
            }
        };
        let control = read_control(&zk).await.map_err(claim_error)?;
        release(&*zk, &control, highest_stamp, controller_epoch_zk_version).await
    }

    async fn repeat_election(&self, controller_id: BrokerId) -> Result<(), ClaimError> {
        let mut state = self.state.lock().await;
        let zk = self.session(&mut state).await?;
        depose(&*zk, controller_id).await.map_err(claim_error)
    }

    async fn create_placeholder(
        &self,
        controller_id: BrokerId,
        kraft_epoch: KRaftEpoch,
        controller_epoch_zk_version: i32,
    ) -> Result<(), ClaimError> {
        let mut state = self.state.lock().await;
        let zk = self.session(&mut state).await?;
        let data = znodes::encode_controller(controller_id, now_ms(), kraft_epoch.0);
        create_placeholder(&*zk, data, controller_epoch_zk_version).await.map_err(claim_error)
    }

    async fn close(&self) {
        let mut state = self.state.lock().await;
        (state.image, state.tree.changes) = (None, None);
        if let Some((zk, _)) = state.session.take() {
            zk.close().await;
        }
    }
}

pub(crate) fn claim_error(error: ZkError) -> ClaimError {
    match error {
        ZkError::Refused(_) => ClaimError::Refused(error.to_string()),
        _ => ClaimError::Unavailable(error.to_string()),
    }
}

/// The outcome while external writes wait to be reported. The driver then reads ZooKeeper, gets them with that read,
/// and records them before it tries again.
fn written_by_others(mut outcomes: Vec<Outcome>) -> Vec<Outcome> {
    outcomes.push(Outcome::Conflict { now: Vec::new() });
    outcomes
}
