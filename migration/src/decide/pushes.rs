//! When the quorum sends LeaderAndIsr, UpdateMetadata and StopReplica requests (*pushes*) to Apache Kafka brokers in
//! migration mode. Pure.
//!
//! Such a broker must never go back to the metadata of a deposed controller. It cannot compare Raft terms, but it
//! rejects a request whose controller epoch is below the highest that it has seen. Each start of the pushes therefore
//! commits a higher epoch in the facts, and sends the first request only afterwards (`start_pushes`). If it sent first,
//! a failover could lose the commit, the next leader would choose the same epoch, and a delayed request of the old
//! leader would be accepted after those of the new one. The planted bug `PushEpochIsNotRaised` has that effect. The
//! epoch does not come from ZooKeeper, so brokers keep getting metadata after a failover while ZooKeeper is down.
//!
//! A broker learns of a topic only when ZooKeeper has its configs. [`super::stored_topics`] explains why.
//!
//! In a rollback, the pushes stop before any leader epoch is raised (`wants_pushes`). From a ZooKeeper controller,
//! Apache Kafka accepts a partition's state only with a higher leader epoch than it has, so a broker that had seen the
//! raised epoch would ignore the successor's request. For the same reason, the rollback also raises the epoch of every
//! partition whose leader may have missed a push (`partitions_of_outdated_leaders`, and the planted bug
//! `UnansweredPushIsIgnored`).
//!
//! See `docs/decisions/apache-brokers.md`.

use std::{collections::BTreeSet, sync::Arc};

use kedge_metadata_state::{BrokerId, Image, PartitionId, TopicId, image::ZkMigrationState};
use kedge_metadata_store::planted::{PlantedBug, has_bug};

use super::{Action, Driver};
use crate::state::DriverState::*;

/// How far the epoch of the pushes is ahead of `/controller_epoch`. If an operator deletes `/controller`, an Apache
/// Kafka broker becomes a second controller until the quorum notices. Its epoch is then too low for the brokers to
/// follow it.
const EPOCH_LEAD: i32 = 1_000;

/// Whether the driver has the pushes running.
#[derive(Clone, Debug, Default)]
pub(super) enum Pushes {
    #[default]
    Stopped,
    /// This epoch is being committed. The topics of `earlier` may have been pushed before, so ZooKeeper must hold them first.
    Starting { controller_epoch: i32, earlier: Arc<Image> },
    /// `mirrored` is the content of ZooKeeper that the pushes were last told of.
    Running { controller_epoch: i32, mirrored: Option<Arc<Image>> },
}

impl Driver {
    pub(super) fn has_migrating_apache_brokers(&self) -> bool {
        self.mirror.latest().is_some_and(|image| image.cluster.apache_brokers_in_migration_mode().next().is_some())
    }

    /// A broker must not see the leader epochs that a rollback raises. It would ignore the same epochs from the ZooKeeper controller.
    fn wants_pushes(&self) -> bool {
        let is_in_control = match self.state {
            Dual | GoingBack | ReadingAhead | ClosingAhead | ClosingFlush | ClosingProof | Finalizing
            | ReplacingZooKeeper => true,
            Flushing | Evening => !self.rollback.is_evened && self.rollback.up_to_date_brokers.is_none(),
            _ => false,
        };
        is_in_control
            && self.has_migrating_apache_brokers()
            && self.latest().features.zk_migration_state == ZkMigrationState::Migration
    }

    /// Starts or stops the pushes as the state requires, and tells them what ZooKeeper holds.
    pub(super) fn pump_pushes(&mut self) {
        self.follow_stored_topics();
        if let Pushes::Running { controller_epoch, .. } = self.pushes {
            let has_lost_lead = self.claimed_epoch().is_some_and(|claimed| controller_epoch - claimed < EPOCH_LEAD / 2);
            if has_lost_lead || !self.wants_pushes() {
                self.pushes = Pushes::Stopped;
                self.actions.push(Action::StopPushes);
            }
        }
        if self.wants_pushes() && self.state != Evening && self.log_work.is_none() && self.to_commit.is_empty() {
            self.start_pushes();
        }
        if let Pushes::Running { mirrored, .. } = &mut self.pushes
            && let Some(tree) = self.mirror.tree()
            && !mirrored.as_ref().is_some_and(|told| Arc::ptr_eq(told, tree))
        {
            *mirrored = Some(tree.clone());
            self.actions.push(Action::Mirrored(tree.clone()));
        }
    }

    fn claimed_epoch(&self) -> Option<i32> {
        self.claim.as_ref().map(|claim| claim.zk_controller_epoch)
    }

    fn start_pushes(&mut self) {
        let committed = self.facts().highest_zk_controller_epoch;
        match self.pushes {
            Pushes::Running { .. } => {}
            Pushes::Starting { controller_epoch, ref earlier } if committed == Some(controller_epoch) => {
                let Some(stored) = self.stored_topics_including(earlier).cloned() else { return };
                self.pushes = Pushes::Running { controller_epoch, mirrored: None };
                self.rollback.forget_evening();
                self.actions.push(Action::StartPushes { controller_epoch, stored });
            }
            Pushes::Starting { .. } | Pushes::Stopped => {
                let Some(highest) = self.highest_zk_controller_epoch() else { return };
                let next = highest + i32::from(!has_bug(PlantedBug::PushEpochIsNotRaised));
                let controller_epoch = self.claimed_epoch().map_or(next, |claimed| next.max(claimed + EPOCH_LEAD));
                self.pushes = Pushes::Starting { controller_epoch, earlier: self.latest().clone() };
                let digest = self.stored_topics_digest();
                self.commit_facts(None, |facts| {
                    facts.highest_zk_controller_epoch = Some(controller_epoch);
                    facts.stored_topics_digest = digest;
                });
            }
        }
    }

    /// The partitions whose leader may have missed a push. After a rollback, it would keep an old partition epoch and could not change
    /// the ISR, unless the ZooKeeper controller sends it a new leader epoch.
    pub(super) fn partitions_of_outdated_leaders(
        &self,
        up_to_date: &BTreeSet<BrokerId>,
    ) -> Vec<(TopicId, PartitionId)> {
        let image = self.latest();
        let pushed_to = image.cluster.apache_brokers_in_migration_mode().map(|broker| broker.broker_id);
        let outdated: BTreeSet<BrokerId> = pushed_to.filter(|broker_id| !up_to_date.contains(broker_id)).collect();
        if outdated.is_empty() || has_bug(PlantedBug::UnansweredPushIsIgnored) {
            return Vec::new();
        }
        let led = image.topics.partitions().filter(|(_, _, partition)| outdated.contains(&partition.leader));
        led.map(|(at, ..)| (at.topic_id, at.partition_id)).collect()
    }
}
