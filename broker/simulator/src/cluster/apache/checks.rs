//! What must hold for the Apache Kafka brokers.

use kedge_metadata_state::{BrokerId, Image, TopicIdPartition};

use super::{ApacheBroker, replicas::Event};
use crate::cluster::{Checked, Cluster, Problem, partition_name};

impl Cluster {
    /// Judges what these brokers have done since the last call.
    pub(in crate::cluster) fn check_apache_brokers(&mut self) -> Checked {
        for (broker_id, broker) in self.apache_brokers.clone() {
            let events = std::mem::take(&mut broker.replicas.lock().events);
            events.into_iter().try_for_each(|event| self.check_apache_event(broker_id, event))?;
        }
        Ok(())
    }

    fn check_apache_event(&mut self, broker_id: BrokerId, event: Event) -> Checked {
        let image = self.stores.authoritative_image();
        match event {
            // A broker can tell a late request from a current one only by its epoch.
            Event::Accepted(sender) if sender.is_quorum => {
                let (controller_id, controller_epoch) = (sender.controller_id, sender.controller_epoch);
                match self.push_epochs.insert(controller_epoch, controller_id) {
                    None => {
                        self.witness.tell(format_args!("controller {controller_id} pushes in epoch {controller_epoch}"))
                    }
                    Some(first) if first != controller_id => return Err(Problem::PushEpochReused(controller_epoch)),
                    Some(_) => {}
                }
            }
            Event::Accepted(_) => {}
            Event::Rejected(error) => {
                self.witness.tell(format_args!("broker {broker_id} rejects a request with {error}"))
            }
            Event::LogRemoved(at) => {
                let partition = partition_name(image, at);
                self.witness.tell(format_args!("broker {broker_id} removes its log of {partition}"));
                let is_in_isr =
                    image.topics.partition(&at.topic_id, at.partition_id).is_some_and(|it| it.isr.contains(&broker_id));
                if is_in_isr && !image.sidecar.topic_deletions.contains(&at.topic_id) {
                    return Err(Problem::InSyncLogRemoved { broker_id, partition });
                }
            }
            Event::PartitionEpochIgnored(at) => {
                return Err(Problem::OutdatedEpochs { broker_id, partition: partition_name(image, at) });
            }
            Event::HeartbeatRefused(error) => return Err(Problem::HeartbeatRefused { broker_id, error }),
        }
        Ok(())
    }
}

impl ApacheBroker {
    /// The broker has each of its replicas. As a leader it also has the controller's epochs, or it could never change the ISR again.
    pub(in crate::cluster) fn check_roles(&self, broker_id: BrokerId, expected: &Image) -> Checked {
        let replicas = self.replicas.lock();
        if replicas.controller.is_none() {
            return Err(Problem::NotServing(broker_id));
        }
        let name = |at: TopicIdPartition| partition_name(expected, at);
        for (at, _, partition) in expected.topics.partitions().filter(|(.., it)| it.replicas.contains(&broker_id)) {
            let Some(role) = replicas.roles.get(&at).filter(|role| role.state.leader == partition.leader) else {
                return Err(Problem::StaleMetadata { broker_id, partition: name(at) });
            };
            let epochs = (role.state.leader_epoch, role.state.partition_epoch);
            if partition.leader == broker_id && epochs != (partition.leader_epoch, partition.partition_epoch) {
                return Err(Problem::OutdatedEpochs { broker_id, partition: name(at) });
            }
        }
        Ok(())
    }
}
