//! Has the controller elect another leader for each partition that this broker cannot serve (`docs/decisions/durability.md#giving-way`): its
//! replica is damaged or offline, or its disk is full or stalled.
//!
//! Only an in-sync replica that has none of these problems takes over. If there is none, this one keeps leading, and serves what it can.
//!
//! None of this can cost a committed record. The broker changes no role by itself, and the controller checks the
//! successor against its own ISR (`metadata/controller/src/leadership_transfer.rs`). The followers' answers about their
//! health may be out of date, which at worst moves the partition twice.
//!
//! The followers are asked before the controller, because the same problem often affects all replicas, as when every
//! disk fills up. A leader that stepped down without asking would hand the partition around, or leave it without a
//! leader, although it could still serve most reads.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Weak},
    time::Duration,
};

use futures_util::future::join_all;
use kedge_metadata_state::{BrokerId, TopicIdPartition};
use kedge_net::blocking::may_block;
use kedge_protocol::scrub::{Action, SELECTIONS_MAX, ScrubRequest, Selection};
use tokio::time::{sleep, timeout};
use tracing::{debug, info};

use crate::{Hosted, ReplicaManager, context::ReplicaContext, link::Transfer};

/// While a replica cannot serve, it may be elected again, and another one may recover.
const LOOK_INTERVAL: Duration = Duration::from_secs(2);
const PAUSE_MIN: Duration = Duration::from_millis(250);

pub(crate) async fn run(manager: Weak<ReplicaManager>, context: Arc<ReplicaContext>) {
    loop {
        context.cannot_serve.notified().await;
        loop {
            let Some(manager) = manager.upgrade() else { return };
            let unfit = Vec::from_iter(may_block(|| manager.unfit_replicas()));
            if unfit.is_empty() {
                break;
            }
            for ids in unfit.chunks(SELECTIONS_MAX) {
                manager.transfer_leadership(ids).await;
            }
            drop(manager);
            // Each rejected batch reports a full disk again, so some pause is unconditional.
            sleep(PAUSE_MIN).await;
            let _ = timeout(LOOK_INTERVAL - PAUSE_MIN, context.cannot_serve.notified()).await;
        }
    }
}

impl ReplicaManager {
    /// The replicas that should not lead. It blocks on the disks that are not stalled.
    pub(crate) fn unfit_replicas(&self) -> BTreeSet<TopicIdPartition> {
        let disks = self.logs.disks_unfit_to_lead();
        let is_unfit = |hosted: &Hosted| match hosted {
            Hosted::Online(partition) => disks.iter().any(|disk| Arc::ptr_eq(disk, partition.log().disk())),
            Hosted::Offline(_) => true,
        };
        let mut unfit = BTreeSet::from_iter(self.context.scrubber.damaged());
        unfit.extend(self.hosted.read().iter().filter(|(_, hosted)| is_unfit(hosted)).map(|(id, _)| *id));
        unfit
    }

    async fn transfer_leadership(&self, ids: &[TopicIdPartition]) {
        let image = self.context.image();
        let own_id = self.config.broker_id;
        let mut transfers = BTreeMap::new();
        let mut by_follower: BTreeMap<BrokerId, Vec<TopicIdPartition>> = BTreeMap::new();
        for at in ids.iter().copied() {
            let state = image.topics.partition(&at.topic_id, at.partition_id);
            let Some(state) = state.filter(|state| state.leader == own_id) else { continue };
            transfers.insert(at, Transfer { at, leader_epoch: state.leader_epoch, successors: Vec::new() });
            for follower in state.isr.iter().filter(|member| **member != own_id) {
                by_follower.entry(*follower).or_default().push(at);
            }
        }
        if by_follower.is_empty() {
            return;
        }
        let asked = by_follower.iter().map(|(follower, ids)| self.healthy_at(*follower, Action::CanLead, ids));
        let answers = join_all(asked).await;
        for (follower, intact) in by_follower.keys().zip(answers) {
            for at in intact {
                transfers.entry(at).and_modify(|transfer| transfer.successors.push(*follower));
            }
        }
        // A small segment is repaired by now.
        let unfit = may_block(|| self.unfit_replicas());
        let transfers: Vec<Transfer> =
            transfers.into_values().filter(|it| !it.successors.is_empty() && unfit.contains(&it.at)).collect();
        if transfers.is_empty() {
            return;
        }
        let partitions = transfers.len();
        let linked = self.context.link.load();
        match self.context.link.unless_replaced(&linked, linked.link.transfer_leadership(transfers)).await {
            Ok(()) => {
                info!(partitions, "asked the controller for other leaders of partitions that this broker cannot serve")
            }
            Err(error) => {
                debug!(partitions, %error, "cannot transfer the leadership of partitions that this broker cannot serve")
            }
        }
    }

    /// The partitions that a broker reports as online and undamaged. Apache Kafka reports nothing, and is believed to be healthy.
    pub(crate) async fn healthy_at(
        &self,
        broker_id: BrokerId,
        action: Action,
        ids: &[TopicIdPartition],
    ) -> Vec<TopicIdPartition> {
        let image = self.context.image();
        let selection = |id: &TopicIdPartition| {
            let topic = image.topics.by_id.get(&id.topic_id)?.name.clone();
            Some(Selection { topic, partition: id.partition_id })
        };
        let request = ScrubRequest::new(action, ids.iter().filter_map(selection).collect());
        if request.selections.is_empty() {
            return Vec::new();
        }
        match self.ask_about_scrub(broker_id, &request).await {
            Ok(Some(response)) => {
                let intact =
                    response.replicas.iter().filter(|replica| !replica.is_offline && replica.damage.is_empty());
                intact.filter_map(|replica| self.identify(&replica.topic, replica.partition).ok()).collect()
            }
            Ok(None) => ids.to_vec(),
            Err(_) => Vec::new(),
        }
    }
}
