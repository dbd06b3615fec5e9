//! Has the controller elect another leader for each partition whose log is damaged here, if an in-sync replica has no known damage.
//!
//! If none has, this replica keeps leading. It serves all but the damaged records.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

use futures_util::future::join_all;
use kedge_metadata_state::{BrokerId, TopicIdPartition};
use kedge_net::scrub_api::{SELECTIONS_MAX, ScrubRequest, Selection};
use tokio::time::timeout;
use tracing::{debug, info};

use crate::{ReplicaManager, context::ReplicaContext, link::Transfer};

/// While a log is damaged, it may be elected again, and another replica may be repaired.
const LOOK_INTERVAL: Duration = Duration::from_secs(2);

pub(super) async fn run(manager: Weak<ReplicaManager>, context: Arc<ReplicaContext>) {
    let scrubber = &context.scrubber;
    loop {
        if scrubber.damaged().is_empty() {
            scrubber.damage_found.notified().await;
        }
        let Some(strong) = manager.upgrade() else { return };
        for ids in scrubber.damaged().chunks(SELECTIONS_MAX) {
            strong.transfer_leadership(ids).await;
        }
        drop(strong);
        // Either way it is time for the next look.
        let _ = timeout(LOOK_INTERVAL, scrubber.damage_found.notified()).await;
    }
}

impl ReplicaManager {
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
        let answers = join_all(by_follower.iter().map(|(follower, ids)| self.without_damage(*follower, ids))).await;
        for (follower, intact) in by_follower.keys().zip(answers) {
            for at in intact {
                transfers.entry(at).and_modify(|transfer| transfer.successors.push(*follower));
            }
        }
        // A small segment is repaired by now.
        let is_damaged = |at| self.find(at).is_ok_and(|partition| !partition.log().damage().is_empty());
        let transfers: Vec<Transfer> =
            transfers.into_values().filter(|it| !it.successors.is_empty() && is_damaged(it.at)).collect();
        if transfers.is_empty() {
            return;
        }
        let partitions = transfers.len();
        let linked = self.context.link.load();
        match self.context.link.unless_replaced(&linked, linked.link.transfer_leadership(transfers)).await {
            Ok(()) => {
                info!(partitions, "asked the controller for other leaders of partitions whose logs are damaged here")
            }
            Err(error) => debug!(partitions, %error, "cannot transfer the leadership of damaged logs"),
        }
    }

    /// The partitions of which a broker knows no damage. Apache Kafka never knows any.
    pub(super) async fn without_damage(&self, broker_id: BrokerId, ids: &[TopicIdPartition]) -> Vec<TopicIdPartition> {
        let selection = |id: &TopicIdPartition| {
            let topic = self.find(*id).ok()?.topic_name().to_owned();
            Some(Selection { topic, partition: Some(id.partition_id) })
        };
        let request = ScrubRequest { selections: ids.iter().filter_map(selection).collect(), ..Default::default() };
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
