//! Pushes of a quorum's active controller to Apache Kafka brokers in migration mode. The migration starts and stops them.

use std::{collections::BTreeMap, sync::Arc};

use kedge_metadata_state::{BrokerId, Image, Touched};
use kedge_metadata_store::{KRaftEpoch, Position, PushProgress};
use kedge_net::blocking::may_take_long;
use parking_lot::Mutex;
use tracing::info;

use super::{
    ActivePushes, PushConfig, PushEvents,
    plan::{Pusher, Resync, quorum::QuorumPlan},
};
use crate::runtime::CommitListener;

/// A [`CommitListener`] of a KRaft controller. It sends nothing until [`QuorumPush::start`].
pub struct QuorumPush {
    config: PushConfig,
    events: PushEvents,
    term: Mutex<Option<Term>>,
}

struct Term {
    kraft_epoch: KRaftEpoch,
    pushes: Pushes,
}

enum Pushes {
    /// With the committed image.
    Stopped(Arc<Image>),
    Running(QuorumPlan, ActivePushes),
}

impl Pushes {
    fn committed(&self) -> Arc<Image> {
        match self {
            Pushes::Stopped(committed) => committed.clone(),
            Pushes::Running(plan, _) => plan.committed_image().clone(),
        }
    }
}

impl std::fmt::Debug for QuorumPush {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("QuorumPush").field("config", &self.config).finish_non_exhaustive()
    }
}

impl QuorumPush {
    /// A listener that has seen no term yet.
    pub fn new(config: PushConfig, events: PushEvents) -> QuorumPush {
        QuorumPush { config, events, term: Mutex::new(None) }
    }

    /// Sends every broker the committed metadata, and then every change, in this controller epoch. The quorum must have committed the
    /// epoch. Topics that `stored` lacks wait for [`Self::mirrored`]. Does nothing if the term is over.
    pub fn start(&self, kraft_epoch: KRaftEpoch, controller_epoch: i32, stored: &Image) {
        let mut term = self.term.lock();
        let Some(term) = term.as_mut().filter(|term| term.kraft_epoch == kraft_epoch) else { return };
        info!(controller_epoch, "[Controller] sending metadata to the Apache Kafka brokers in ZooKeeper mode");
        let pusher = Arc::new(Pusher { is_kraft_controller: true, ..self.config.pusher(controller_epoch) });
        let plan = QuorumPlan::new(pusher.clone(), term.pushes.committed(), stored);
        let active = ActivePushes::begin(&self.config, &self.events, pusher, plan.image());
        term.pushes = Pushes::Running(plan, active);
    }

    /// No broker is sent anything that is committed after this returns.
    pub fn stop(&self) {
        if let Some(term) = self.term.lock().as_mut() {
            term.pushes = Pushes::Stopped(term.pushes.committed());
        }
    }

    /// ZooKeeper holds the topics of this image, so the brokers may learn of them.
    pub fn mirrored(&self, stored: &Image) {
        if let Some(Term { pushes: Pushes::Running(plan, active), .. }) = self.term.lock().as_mut() {
            let pushes = plan.mirrored(stored);
            active.post(pushes, plan.image());
        }
    }

    /// How far each broker is. Empty while the pushes are stopped.
    pub fn progress(&self) -> BTreeMap<BrokerId, PushProgress> {
        let term = self.term.lock();
        let Some(Term { pushes: Pushes::Running(_, active), .. }) = term.as_ref() else { return BTreeMap::new() };
        active.channels.iter().map(|(broker_id, channel)| (*broker_id, channel.mailbox.progress())).collect()
    }
}

impl CommitListener for QuorumPush {
    fn activated(&self, kraft_epoch: i32, image: &Arc<Image>, _position: Position) {
        *self.term.lock() = Some(Term { kraft_epoch: KRaftEpoch(kraft_epoch), pushes: Pushes::Stopped(image.clone()) });
    }

    fn committed(&self, _before: &Arc<Image>, after: &Arc<Image>, touched: &Touched, _position: Position) {
        let mut term = self.term.lock();
        let Some(term) = term.as_mut() else { return };
        let Pushes::Running(plan, active) = &mut term.pushes else {
            term.pushes = Pushes::Stopped(after.clone());
            return;
        };
        let pushes = may_take_long(touched.partitions.len(), || plan.committed(after, touched));
        if !touched.brokers.is_empty() {
            let first = Arc::new(Resync::new(active.pusher.clone(), plan.image().clone()));
            active.open_and_close(&self.config, &self.events, plan.image(), Some(&first));
        }
        active.post(pushes, plan.image());
    }

    fn resigned(&self) {
        *self.term.lock() = None;
    }
}
