//! Manages a ZooKeeper-mode broker's sessions, and decides when the broker may take part in a controller election.

use std::{
    sync::{
        Arc, OnceLock, Weak,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use kedge_cluster::{membership::SharedMembership, metadata_source::switch::ControllerView};
use kedge_controller_shell::crash_points;
use kedge_metadata_state::{BrokerId, Record};
use kedge_metadata_store::{
    CampaignError, Candidate, ClaimError, CommitError, ControllerTerm, Fence, Held, LoadError, MetadataStore,
    Observations, Outcome, Position, Takeover, Unit, membership::Membership,
};
use kedge_replica::ImageCell;
use kedge_zookeeper::{
    ZooKeeperStore,
    follow::Follow,
    identity::read_cluster_id,
    zk::{Zk, ZkConnector, ZkError, ZkEvents},
};
use parking_lot::Mutex;
use tokio::{sync::watch, time::sleep};
use tracing::{error, info};

/// The pause before a ZooKeeper that does not hold this node's cluster is checked again.
const OTHER_CLUSTER_PAUSE: Duration = Duration::from_secs(1);

/// Opens ZooKeeper sessions, and can close them all at once: when the node stops, when the migration is finalized, and when an undo names
/// another ZooKeeper. Once the cluster ID is known, no session is returned for a ZooKeeper that has lost that cluster or holds another,
/// because a broker that registered there would start a second cluster.
pub(super) struct Sessions {
    ensemble: Arc<dyn ZkConnector>,
    /// A connector that creates a missing chroot. Only a node that may create a cluster has one, and uses it until its cluster is known.
    founding: Option<Arc<dyn ZkConnector>>,
    cluster_id: OnceLock<String>,
    /// Whether the last check found that ZooKeeper does not hold this node's cluster.
    is_foreign: AtomicBool,
    open: Mutex<Vec<Weak<dyn Zk>>>,
    is_closed: watch::Sender<bool>,
}

impl Sessions {
    pub(super) fn new(ensemble: Arc<dyn ZkConnector>, founding: Option<Arc<dyn ZkConnector>>) -> Sessions {
        Sessions {
            ensemble,
            founding,
            cluster_id: OnceLock::new(),
            is_foreign: AtomicBool::new(false),
            open: Mutex::default(),
            is_closed: watch::Sender::new(false),
        }
    }

    /// From now on, accepts only a ZooKeeper that holds this cluster. Closes the open sessions, unless theirs is known to hold it.
    pub(super) async fn belong_to(&self, cluster_id: &str, is_cluster_confirmed: bool) {
        self.cluster_id.get_or_init(|| cluster_id.to_owned());
        if !is_cluster_confirmed {
            self.end_all().await;
        }
    }

    /// Runs `work` until it completes or the sessions are closed.
    pub(super) async fn until_closed(self: Arc<Self>, work: impl Future<Output = ()>) {
        let mut is_closed = self.is_closed.subscribe();
        tokio::select! {
            biased;
            () = work => {}
            _ = is_closed.wait_for(|is_closed| *is_closed) => {}
        }
    }

    /// Does the work once each time that sessions become possible, and abandons it when they are closed.
    pub(super) async fn whenever_open<F: Future<Output = ()>>(self: Arc<Self>, work: impl Fn() -> F) {
        let mut is_closed = self.is_closed.subscribe();
        loop {
            let _ = is_closed.wait_for(|is_closed| !is_closed).await;
            let once = async {
                work().await;
                std::future::pending::<()>().await;
            };
            tokio::select! {
                biased;
                _ = is_closed.changed() => {}
                () = once => {}
            }
        }
    }

    pub(super) fn is_closed(&self) -> bool {
        *self.is_closed.borrow()
    }

    /// Allows sessions again, after an undo. They go to the address that the connector has by then.
    pub(super) fn reopen(&self) {
        self.is_closed.send_replace(false);
    }

    /// Ends every session, and opens none until [`Self::reopen`].
    pub(super) async fn close(&self) {
        self.is_closed.send_replace(true);
        self.end_all().await;
    }

    async fn end_all(&self) {
        let open = std::mem::take(&mut *self.open.lock());
        for session in open.iter().filter_map(Weak::upgrade) {
            session.close().await;
        }
    }

    async fn open_in_own_cluster(&self) -> Result<(Arc<dyn Zk>, ZkEvents), ZkError> {
        loop {
            let founding = self.founding.as_ref().filter(|_| self.cluster_id.get().is_none());
            let (session, events) = founding.unwrap_or(&self.ensemble).connect().await?;
            if self.is_own_cluster(&*session).await? {
                return Ok((session, events));
            }
            session.close().await;
            sleep(OTHER_CLUSTER_PAUSE).await;
        }
    }

    /// Whether this session's ZooKeeper holds the node's cluster. Always true while the cluster ID is unknown.
    async fn is_own_cluster(&self, session: &dyn Zk) -> Result<bool, ZkError> {
        let Some(own) = self.cluster_id.get() else { return Ok(true) };
        // The connected server may lag behind the ZooKeeper leader.
        session.sync().await?;
        let found = read_cluster_id(session).await?.unwrap_or_default();
        let is_own = found == *own;
        let was_foreign = self.is_foreign.swap(!is_own, Ordering::Relaxed);
        if is_own && was_foreign {
            info!("ZooKeeper contains cluster {own} again");
        } else if !is_own && !was_foreign {
            let holds = if found.is_empty() { "no cluster".to_owned() } else { format!("cluster {found}") };
            error!(
                "ZooKeeper contains {holds}, but this broker belongs to cluster {own}. The broker will not register \
                 or write there, and checks again every second. If ZooKeeper has lost its data, restore it. If \
                 zookeeper.connect resolves to a different ensemble, point it at the original one"
            );
        }
        Ok(is_own)
    }
}

#[async_trait]
impl ZkConnector for Sessions {
    async fn connect(&self) -> Result<(Arc<dyn Zk>, ZkEvents), ZkError> {
        let mut is_closed = self.is_closed.subscribe();
        loop {
            let _ = is_closed.wait_for(|is_closed| !is_closed).await;
            let (session, events) = tokio::select! {
                biased;
                // The attempt may be for an ensemble that no longer exists.
                _ = is_closed.changed() => continue,
                opened = self.open_in_own_cluster() => opened?,
            };
            {
                let mut open = self.open.lock();
                // Checked under the lock, so that either `close` finds this session or it is not handed out.
                if !is_closed.has_changed().unwrap_or(true) {
                    open.retain(|session| session.strong_count() > 0);
                    open.push(Arc::downgrade(&session));
                    return Ok((session, events));
                }
            }
            session.close().await;
        }
    }
}

/// The store of a broker that may become the ZooKeeper controller. It campaigns only while [`Membership::may_campaign`] allows it.
pub(super) struct CandidateStore {
    store: ZooKeeperStore,
    image: Arc<ImageCell>,
    membership: SharedMembership,
    /// `/controller` as the broker's own session sees it. Set by [`CandidateStore::follow_controller_znode`].
    controller_view: OnceLock<watch::Receiver<ControllerView>>,
    /// A term that [`CandidateStore::take_over`] has won. The next campaign returns it to the controller runtime.
    taken: watch::Sender<Option<Arc<Mutex<Option<ControllerTerm>>>>>,
}

impl CandidateStore {
    pub(super) fn new(store: ZooKeeperStore, image: Arc<ImageCell>, membership: SharedMembership) -> CandidateStore {
        CandidateStore { store, image, membership, controller_view: OnceLock::new(), taken: watch::Sender::new(None) }
    }

    /// From now on, a campaign that finds the quorum's claim waits until `/controller` changes.
    pub(super) fn follow_controller_znode(&self, controller_view: watch::Receiver<ControllerView>) {
        // The creator of the store calls this only once.
        let _ = self.controller_view.set(controller_view);
    }

    /// Campaigns for the controller role. While a quorum holds it, retries after each change of `/controller`.
    async fn campaign_without_quorum(&self, candidate: &Candidate) -> Result<ControllerTerm, CampaignError> {
        loop {
            let mut controller_view = self.controller_view.get().cloned();
            // Do this before the campaign reads ZooKeeper, so that no later change is missed.
            controller_view.as_mut().map(watch::Receiver::mark_unchanged);
            let campaigned = self.store.campaign(candidate.clone()).await;
            match (campaigned, controller_view) {
                (Err(CampaignError::HeldByQuorum { .. }), Some(mut controller_view)) => {
                    if controller_view.changed().await.is_err() {
                        // The node is shutting down.
                        std::future::pending::<()>().await;
                    }
                }
                (campaigned, _) => return campaigned,
            }
        }
    }

    fn may_campaign(&self, membership: &Membership) -> bool {
        membership.may_campaign(self.image.load().image.features.zk_migration_state)
    }

    /// Preloads the metadata before this broker takes over in a rollback (step Back1).
    pub(super) async fn read_ahead(&self, ensemble: Arc<dyn Follow>) {
        self.store.read_ahead(ensemble).await;
    }

    /// Replaces the quorum's claim and activates this controller (step Back5). Without `highest_stamp`, first reads the `state` znodes.
    pub(super) async fn take_over(
        &self,
        broker_id: BrokerId,
        highest_stamp: Option<i32>,
        controller_epoch_zk_version: Option<i32>,
    ) -> Result<(), ClaimError> {
        let highest_stamp = match highest_stamp {
            Some(highest_stamp) => highest_stamp,
            None => self.store.highest_stamp().await.map_err(|error| ClaimError::Unavailable(error.to_string()))?,
        };
        crash_points::hit(crash_points::BROKER_BEFORE_TAKE_OVER);
        let term = self.store.take_over(broker_id, highest_stamp, controller_epoch_zk_version).await?;
        crash_points::hit(crash_points::BROKER_TOOK_OVER);
        self.taken.send_replace(Some(Arc::new(Mutex::new(Some(term)))));
        Ok(())
    }

    fn take_term(&self) -> Option<ControllerTerm> {
        let taken = self.taken.borrow().clone()?;
        taken.lock().take()
    }
}

#[async_trait]
impl MetadataStore for CandidateStore {
    fn can_hold(&self, record: &Record) -> Held {
        self.store.can_hold(record)
    }

    async fn load(&self) -> Result<(Arc<kedge_metadata_state::Image>, Position, Observations), LoadError> {
        self.store.load().await
    }

    async fn campaign(&self, candidate: Candidate) -> Result<ControllerTerm, CampaignError> {
        let mut images = self.image.subscribe();
        let mut taken = self.taken.subscribe();
        loop {
            taken.borrow_and_update();
            if let Some(term) = self.take_term() {
                return Ok(term);
            }
            images.borrow_and_update();
            let may_campaign = self.may_campaign(&self.membership.get());
            let campaign = async {
                match may_campaign {
                    true => self.campaign_without_quorum(&candidate).await,
                    false => std::future::pending().await,
                }
            };
            let gate_moved = async {
                loop {
                    tokio::select! {
                        biased;
                        () = self.membership.until(|now| self.may_campaign(now) != may_campaign) => return,
                        _ = images.changed() => {}
                    }
                }
            };
            tokio::select! {
                biased;
                term = campaign => return term,
                () = gate_moved => {}
                _ = taken.changed() => {}
            }
        }
    }

    async fn commit(&self, fence: Fence<'_>, units: Vec<Unit>) -> Result<Vec<Outcome>, CommitError> {
        self.store.commit(fence, units).await
    }

    async fn commit_after(
        &self,
        fence: Fence<'_>,
        observed: Position,
        units: Vec<Unit>,
    ) -> Result<Vec<Outcome>, CommitError> {
        self.store.commit_after(fence, observed, units).await
    }

    fn units_at_once(&self) -> usize {
        self.store.units_at_once()
    }

    async fn resign(&self, term: ControllerTerm) {
        self.store.resign(term).await;
    }
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{Authority, Dialect, Image, Uuid};
    use kedge_metadata_store::{ControllerZnode, Member as _, membership::Process};
    use kedge_net::lines_for_test::LinesForTest;
    use kedge_replica::{Published, SourceStamp};
    use kedge_zookeeper::{ZooKeeperMember, model_client::ModelCluster, zk::Op, znodes};
    use tokio::task::JoinHandle;

    use super::*;

    /// The store of an unregistered broker, on a ZooKeeper that has only Kafka's top-level znodes.
    fn store_on(cluster: &ModelCluster) -> Arc<CandidateStore> {
        for path in znodes::TOP_LEVEL {
            let _ = cluster.outside_write(&[Op::create(path, "")]);
        }
        let process = Process { broker_id: 1, incarnation_id: Uuid::ONE, was_clean: true, controller_grace_ms: 0 };
        let membership = SharedMembership::new(Membership::new(process, Authority::ZooKeeper));
        let stamp = SourceStamp { authority: Authority::ZooKeeper, controller_epoch: -1, metadata_offset: -1 };
        let image = Arc::new(Image::empty(Dialect::ZOOKEEPER));
        let image = Arc::new(ImageCell::new(Published { image, stamp }));
        Arc::new(CandidateStore::new(ZooKeeperStore::open(Arc::new(cluster.connector(1))), image, membership))
    }

    fn campaign(store: &Arc<CandidateStore>) -> JoinHandle<Result<ControllerTerm, CampaignError>> {
        let store = store.clone();
        tokio::spawn(async move { store.campaign(Candidate { node_id: 1, at: 1 }).await })
    }

    /// If ZooKeeper comes back without its data, the brokers must not start a second cluster there.
    #[tokio::test(start_paused = true)]
    async fn a_zookeeper_without_the_cluster_is_not_written_to_and_may_come_back() {
        let lines = LinesForTest::default();
        let _captured = lines.capture();
        let cluster = ModelCluster::new(true);
        let founding: Arc<dyn ZkConnector> = Arc::new(cluster.connector(2));
        let sessions = Arc::new(Sessions::new(Arc::new(cluster.connector(1)), Some(founding)));
        let member = ZooKeeperMember::open(sessions.clone());
        let own = member.cluster_id(Some("ours")).await.unwrap().unwrap();
        sessions.belong_to(&own, true).await;
        // Only the first session uses the connector that may create the chroot.
        for (process, found) in [(2, None), (1, Some("another"))] {
            let mut wipe: Vec<Op> = cluster.tree().nodes().map(|(path, _)| Op::delete(path, None)).collect();
            wipe.reverse();
            cluster.outside_write(&wipe).unwrap();
            let holds =
                |id: &str| [Op::create("/cluster", ""), Op::create("/cluster/id", znodes::encode_cluster_id(id))];
            if let Some(other) = found {
                cluster.outside_write(&holds(other)).unwrap();
            }
            let before = cluster.tree().nodes().count();
            cluster.expire(process);
            assert!(member.cluster_id(Some("a second one")).await.is_err());
            assert_eq!(cluster.tree().nodes().count(), before, "nothing was written");
            if found.is_some() {
                cluster.outside_write(&[Op::delete("/cluster/id", None), Op::delete("/cluster", None)]).unwrap();
            }
            cluster.outside_write(&holds("ours")).unwrap();
            assert_eq!(member.cluster_id(None).await.unwrap().as_deref(), Some("ours"));
        }
        let told = lines.text();
        assert_eq!(
            told.matches("ZooKeeper contains no cluster, but this broker belongs to cluster ours").count(),
            1,
            "{told}"
        );
        assert_eq!(told.matches("ZooKeeper contains cluster another,").count(), 1, "{told}");
        assert_eq!(told.matches("contains cluster ours again").count(), 2, "{told}");
    }

    /// Otherwise a second broker with a duplicate ID could win `/controller` while there is no controller, and then exit.
    #[tokio::test(start_paused = true)]
    async fn a_broker_does_not_campaign_before_it_is_registered() {
        let cluster = ModelCluster::new(true);
        let store = store_on(&cluster);
        let campaign = campaign(&store);
        tokio::time::sleep(Duration::from_secs(60)).await;
        assert!(!campaign.is_finished());
        store.membership.update(Membership::on_registered_in_zookeeper);
        let term = tokio::time::timeout(Duration::from_secs(5), campaign).await.expect("in time").expect("no panic");
        assert_eq!(term.expect("nobody else wants it").controller_epoch, 1);
    }

    /// A campaign that failed at once would be retried five times a second for as long as a quorum has the controller role.
    #[tokio::test(start_paused = true)]
    async fn a_campaign_that_meets_a_quorum_waits_for_a_change_of_the_controller_znode() {
        let cluster = ModelCluster::new(true);
        let store = store_on(&cluster);
        store.membership.update(Membership::on_registered_in_zookeeper);
        let claim = [
            Op::create(znodes::CONTROLLER_EPOCH, znodes::encode_controller_epoch(1)),
            Op::create(znodes::CONTROLLER, znodes::encode_controller(3000, 0, 4)),
        ];
        cluster.outside_write(&claim).expect("ZooKeeper is empty");
        let view = |controller_id, kraft_controller_epoch| ControllerView {
            controller: ControllerZnode { controller_id, kraft_controller_epoch },
            is_current: true,
        };
        let (telling, controller_view) = watch::channel(view(Some(3000), 4));
        store.follow_controller_znode(controller_view);
        let campaign = campaign(&store);
        tokio::time::sleep(Duration::from_secs(60)).await;
        assert!(!campaign.is_finished());
        cluster.outside_write(&[Op::delete(znodes::CONTROLLER, None)]).expect("given back");
        telling.send_replace(view(None, -1));
        let term = tokio::time::timeout(Duration::from_secs(5), campaign).await.expect("in time").expect("no panic");
        assert_eq!(term.expect("nobody else wants it").controller_epoch, 2);
    }
}
