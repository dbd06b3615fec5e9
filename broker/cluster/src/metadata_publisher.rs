//! Applies each metadata change to the image, the replicas and the coordinators. It is one task, so they all see the
//! changes in the same order.
//!
//! Nothing is published before the source has caught up once: a broker that acted on half of the metadata log would
//! take replicas it does not know yet for strays. Replicas and coordinators wait longer, until the image shows this
//! process's own registration: the roles in an earlier image belong to the previous process, whose logs may have been
//! longer.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
};

use kedge_coordinator::{
    groups::GroupCoordinator,
    internal_topics::{GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC},
    share_state::ShareCoordinator,
    transactions::TransactionCoordinator,
};
use kedge_metadata_state::{Authority, BrokerId, Delta, Image, Touched};
use kedge_net::{
    blocking::{may_block, may_take_long},
    quotas::Quotas,
};
use kedge_replica::{ImageCell, Published, ReplicaManager, SourceStamp};
use tokio::{sync::watch, time::Instant};
use tracing::{error, info};

use crate::{
    authorizer::AclAuthorizer,
    membership::SharedMembership,
    metadata_source::{MetadataSource, SourceEvent, SourceFault, event::replay_what_fits, metrics::MetadataMetrics},
};

/// The parts of a broker that follow its metadata.
#[derive(Debug)]
pub struct Publisher {
    /// This broker.
    pub broker_id: BrokerId,
    /// Decides from which image on this process has roles.
    pub membership: SharedMembership,
    /// The image every handler reads.
    pub image: Arc<ImageCell>,
    /// Partitions of this broker.
    pub replicas: Arc<ReplicaManager>,
    /// Groups of this broker.
    pub groups: Arc<GroupCoordinator>,
    /// Transactional ids of this broker.
    pub transactions: Arc<TransactionCoordinator>,
    /// The states of share groups.
    pub share_states: Arc<ShareCoordinator>,
    /// The authorizer, if there is one.
    pub authorizer: Option<Arc<AclAuthorizer>>,
    /// The clients' quotas.
    pub quotas: Arc<Quotas>,
    /// Set once replicas and coordinators have taken their first roles.
    pub is_loaded: watch::Sender<bool>,
    /// Set while the source does not follow the metadata log.
    pub fault: watch::Sender<Option<SourceFault>>,
    /// When the source has last reported that it has caught up.
    pub caught_up_at: watch::Sender<Instant>,
    /// Counts the records that cannot be applied.
    pub metrics: Arc<MetadataMetrics>,
}

impl Publisher {
    /// Follows a source until it has a fault that [stops the node](SourceFault::stops_node).
    pub async fn follow(self, mut source: Box<dyn MetadataSource>) {
        // A ZooKeeper-mode broker starts with the quotas that it has read from ZooKeeper, and no delta repeats them.
        self.quotas.follow(&self.image.load().image.security);
        let mut pending: Option<(Delta, SourceStamp)> = None;
        let mut has_caught_up = false;
        loop {
            let event = source.next().await;
            if !matches!(event, SourceEvent::Fault(_)) && self.fault.send_if_modified(|fault| fault.take().is_some()) {
                info!("[MetadataLoader] this broker receives metadata again");
            }
            match event {
                SourceEvent::Records { stamp, records } => {
                    let mut delta = match pending.take() {
                        Some((delta, _)) => delta,
                        None => Delta::new(&self.image.load().image),
                    };
                    let skipped_count = may_take_long(records.len(), || replay_what_fits(&mut delta, &records, stamp));
                    self.metrics.apply_errors.fetch_add(skipped_count, Ordering::Relaxed);
                    pending = Some((delta, stamp));
                    if has_caught_up {
                        self.publish_pending(&mut pending);
                    }
                }
                SourceEvent::Image { stamp, image } => {
                    let mut delta = Delta::new(&self.image.load().image);
                    may_block(|| delta.replace(&image));
                    pending = Some((delta, stamp));
                }
                SourceEvent::CaughtUp { stamp } => {
                    let published = self.image.load();
                    match pending.as_mut() {
                        Some((_, at)) => *at = stamp,
                        // Batches without a record move the offset, too, and others wait for it.
                        None if published.stamp != stamp => self.image.store(Published { stamp, ..published }),
                        None => {}
                    }
                    self.publish_pending(&mut pending);
                    if !has_caught_up && let Some(authorizer) = &self.authorizer {
                        authorizer.loaded();
                    }
                    has_caught_up = true;
                    self.caught_up_at.send_replace(Instant::now());
                }
                SourceEvent::Fault(fault) if fault.stops_node() => {
                    self.fault.send_replace(Some(fault));
                    return;
                }
                SourceEvent::Fault(fault) => {
                    error!("[MetadataLoader] this broker is not ready, and keeps its last known metadata: {fault}");
                    self.fault.send_replace(Some(fault));
                }
            }
            if !*self.is_loaded.borrow() {
                self.take_first_roles();
            }
        }
    }

    fn take_first_roles(&self) {
        let image = self.image.load().image;
        if !self.membership.update(|membership| membership.on_image(&image)) {
            return;
        }
        // A broker that has registered in ZooKeeper has checked them before.
        let previous = image.cluster.previous_epochs.0.get(&self.broker_id).copied();
        let is_kraft = image.dialect.authority == Authority::KRaft;
        self.replicas.check_for_older_disks(Authority::KRaft, previous.filter(|_| is_kraft));
        let nothing = Image::empty(image.dialect);
        let mut everything = Delta::new(&nothing);
        may_block(|| everything.replace(&image));
        self.apply_roles(&nothing, &image, &everything.apply().1);
        self.is_loaded.send_replace(true);
    }

    fn apply_roles(&self, before: &Image, after: &Image, touched: &Touched) {
        self.replicas.apply(before, after, touched);
        self.tell_coordinators(before, after, touched);
    }

    fn publish_pending(&self, pending: &mut Option<(Delta, SourceStamp)>) {
        let Some((delta, stamp)) = pending.take() else { return };
        let before = self.image.load().image;
        let (image, touched) = delta.apply();
        // An unchanged image keeps its `Arc`, so that a comparison of pointers shows that.
        let after = if touched.is_empty() { before.clone() } else { Arc::new(image) };
        // The ACLs are in force before any request can see the resources that they protect.
        if let Some(authorizer) = &self.authorizer {
            authorizer.update(&after);
        }
        self.image.store(Published { image: after.clone(), stamp });
        if !touched.is_empty() && *self.is_loaded.borrow() {
            self.apply_roles(&before, &after, &touched);
        }
        if touched.security || touched.image_replaced {
            self.quotas.follow(&after.security);
        }
    }

    /// Coordinators come and go with the leadership of their topic's partitions.
    fn tell_coordinators(&self, before: &Image, after: &Image, touched: &Touched) {
        let tell = |topic_name: &str, elected: &dyn Fn(i32, i32), resigned: &dyn Fn(i32)| {
            for (partition, leader_epoch) in self.leadership_changes(topic_name, before, after) {
                leader_epoch.map_or_else(|| resigned(partition), |leader_epoch| elected(partition, leader_epoch));
            }
        };
        let (groups, transactions, states) = (&self.groups, &self.transactions, &self.share_states);
        groups.on_recreated_topics(after, touched);
        tell(GROUP_METADATA_TOPIC, &|index, epoch| groups.elected(index, epoch), &|index| groups.resigned(index));
        groups.on_metadata(after, touched);
        tell(TRANSACTION_STATE_TOPIC, &|index, epoch| transactions.elected(index, epoch), &|index| {
            transactions.resigned(index)
        });
        transactions.on_metadata(after);
        tell(SHARE_STATE_TOPIC, &|index, epoch| states.elected(index, epoch), &|index| states.resigned(index));
        states.on_metadata(after, touched);
    }

    /// The partitions of a topic that this broker leads no more, and those that it leads in another epoch now.
    fn leadership_changes(&self, topic_name: &str, before: &Image, after: &Image) -> Vec<(i32, Option<i32>)> {
        let led = |image: &Image| -> BTreeMap<i32, i32> {
            let topic = image.topics.get(topic_name);
            let partitions = topic.into_iter().flat_map(|topic| topic.partitions.iter());
            partitions
                .filter(|(_, partition)| partition.acting_leader() == self.broker_id)
                .map(|(index, partition)| (*index, partition.leader_epoch))
                .collect()
        };
        let (led_before, led_after) = (led(before), led(after));
        let resigned = led_before.keys().filter(|index| !led_after.contains_key(index)).map(|index| (*index, None));
        let elected = led_after.iter().filter(|(index, leader_epoch)| led_before.get(index) != Some(leader_epoch));
        resigned.chain(elected.map(|(index, leader_epoch)| (*index, Some(*leader_epoch)))).collect()
    }
}
