//! Offers this broker's stray logs to the replicas of their partitions, for a repair.
//!
//! A broker that was down during a reassignment finds its log unassigned when it starts, and renames it to `-stray`. Like a
//! [removed log](super::removed), that may be the only intact copy, and the repair checks its batches in the same way. Unlike
//! one, it is never deleted, so no scrub is requested. The broker only names itself as a former replica, for as long as the
//! directory exists. It tells every replica, because the damaged one may not lead, and the partition may have no leader.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Weak},
    time::Duration,
};

use futures_util::future::join_all;
use kedge_log::{PartitionLog, TopicPartition};
use kedge_metadata_state::{BrokerId, Image, TopicIdPartition};
use kedge_net::blocking::may_block;
use kedge_protocol::{
    ErrorCode, Uuid,
    scrub::{Action, SELECTIONS_MAX, ScrubRequest, Selection},
};
use tokio::time::timeout;
use tracing::{debug, warn};

use crate::{ReplicaManager, context::ReplicaContext};

/// Well below the time for which a former replica counts. A broker that has just started waits this long for an offer.
const OFFER_INTERVAL: Duration = Duration::from_secs(5);

pub(super) async fn run(manager: Weak<ReplicaManager>, context: Arc<ReplicaContext>) {
    let set_aside = || context.scrubber.strays_set_aside.notified();
    loop {
        let Some(strong) = manager.upgrade() else { return };
        let strays = may_block(|| strong.logs.stray_partitions());
        strong.offer(&strays).await;
        drop(strong);
        if strays.is_empty() {
            set_aside().await;
        } else {
            // The next offer is due either way.
            let _ = timeout(OFFER_INTERVAL, set_aside()).await;
        }
    }
}

/// The partitions of these logs, by the running brokers that have their replicas.
fn by_replica<'a>(
    image: &Image,
    strays: &'a [(TopicPartition, Uuid)],
) -> BTreeMap<BrokerId, BTreeSet<&'a TopicPartition>> {
    let is_running = |broker_id: &&BrokerId| image.cluster.brokers.get(*broker_id).is_some_and(|it| !it.fenced);
    let mut partitions: BTreeMap<BrokerId, BTreeSet<&TopicPartition>> = BTreeMap::new();
    for (name, topic_id) in strays {
        let Some(partition) = image.topics.partition(topic_id, name.partition) else { continue };
        for broker_id in partition.replicas.iter().filter(is_running) {
            partitions.entry(*broker_id).or_default().insert(name);
        }
    }
    partitions
}

impl ReplicaManager {
    async fn offer(&self, strays: &[(TopicPartition, Uuid)]) {
        let mut partitions = by_replica(&self.context.image(), strays);
        partitions.remove(&self.config.broker_id);
        let offer_to = async |broker_id: BrokerId, names: BTreeSet<&TopicPartition>| {
            let selection = |name: &TopicPartition| Selection { topic: name.topic.clone(), partition: name.partition };
            let selections = Vec::from_iter(names.into_iter().map(selection));
            for selections in selections.chunks(SELECTIONS_MAX) {
                let request = ScrubRequest::new(Action::Describe, selections.to_vec());
                let request = ScrubRequest { former_replica: self.config.broker_id, ..request };
                if let Err(error) = self.ask_about_scrub(broker_id, &request).await {
                    debug!(broker_id, %error, "cannot offer the stray logs for repairs");
                    return;
                }
            }
        };
        let mut offers = Vec::new();
        for (broker_id, names) in partitions {
            offers.push(offer_to(broker_id, names));
        }
        join_all(offers).await;
    }

    /// The stray logs from which a repair may read.
    ///
    /// There are none while this broker has a replica that is offline. That one may have what a stray log lacks, so the repair must not
    /// hear that this broker has no copy.
    pub(super) fn strays_for_repair(
        &self,
        image: &Image,
        id: TopicIdPartition,
        name: &TopicPartition,
    ) -> Result<Vec<Arc<PartitionLog>>, ErrorCode> {
        let partition = image.topics.partition(&id.topic_id, id.partition_id);
        if partition.is_none_or(|it| it.replicas.contains(&self.config.broker_id) && self.find(id).is_err()) {
            return Ok(Vec::new());
        }
        may_block(|| self.logs.open_strays(name, id.topic_id)).map_err(|problem| {
            warn!(partition = %name, %problem, "cannot open a stray log for a repair");
            ErrorCode::KAFKA_STORAGE_ERROR
        })
    }
}
