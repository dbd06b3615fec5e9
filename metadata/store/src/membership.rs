//! The state machine of a broker process: which metadata source it follows, where it registers, and when it takes roles
//! (`docs/decisions/durability.md#a-new-process-inherits-no-role`). Pure: the server and the simulations run the same code.
//!
//! ```text
//! ZooKeeper, unclean stop:  AwaitSessionExpiry ─▶ AwaitIsrRemoval ─▶ Register ─▶ AwaitRoles ─▶ Serve
//! otherwise:                                                         Register ─▶ AwaitRoles ─▶ Serve
//!
//! source:  ZooKeeper ── the metadata log says MIGRATION, and no broker holds /controller ──▶ KRaft
//!                    ◀── it says PRE_MIGRATION, and a broker holds /controller ──
//! ```
//!
//! # What it guarantees
//!
//! A new process never acts on a role that was given to its predecessor. Kafka acknowledges records before they are synced, so after an
//! unclean stop a broker's logs may lack acknowledged records. If it still counted as the leader, or as in sync and so as electable, its
//! followers would truncate those records too. A controller therefore has to learn of the restart, and remove the broker from its ISRs,
//! before the process serves.
//!
//! # Why that holds
//!
//! A KRaft controller does that when the new process registers. The process takes roles only from metadata that shows its own registration,
//! and so comes after that removal ([`Membership::on_image`]). The metadata log before that point still names it as a leader.
//!
//! A ZooKeeper controller does it only if it sees the broker's znode missing. One that is elected later cannot know of the restart, and
//! while a migration pauses metadata changes, no controller acts at all. The broker therefore stays unregistered until it has read in
//! ZooKeeper that it was removed ([`Membership::on_isrs`]).
//!
//! # What depends on the order
//!
//! During a migration, a process registers with both stores, but first with the one that is its metadata source. Before the copy, the
//! quorum has no partitions, so it would accept the process and remove it from no ISR. After the copy, that registration would count as
//! proof that it had been removed.
//!
//! The source can change at any step. Before the first registration, that starts the sequence again, because the store that the process was
//! waiting for may never act again. After it, the process stays registered with both stores, so the controller of either can give it roles.
//! A process that has no roles yet at a rollback discards the partitions of its image, which show the roles of its predecessor.
//!
//! # What it does not guarantee
//!
//! The wait in ZooKeeper has a limit, except where another member of the ISR is alive and can be elected. It assumes that a controller
//! which has been active for the whole grace period has seen that the broker is gone. A broker that is the last member of an ISR stays in
//! it, with whatever its log has. A clean shutdown is trusted here. `docs/durability.md` describes the other safeguards for these cases.
//!
//! The migration's simulation and model check find the planted bugs `RestartGoesUnnoticed`, `LogGivesOldRoles`, `RollbackKeepsOldRoles`,
//! `StartIgnoresSwitch` and `SwitchDoesNotWait`, each of which removes one of the rules in this file.

use kedge_metadata_state::{
    Authority, BrokerId, Dialect, Image, MonotonicTime, Uuid,
    image::{PartitionImage, ZkMigrationState},
};

use crate::{
    IsrMemberships, LeaderAndIsr,
    planted::{PlantedBug, has_bug},
};

/// What the process has to do next in order to serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Step {
    /// Wait until the previous process's znode is gone.
    AwaitSessionExpiry,
    /// Read the ISRs in ZooKeeper until a controller has removed the broker from them.
    AwaitIsrRemoval,
    /// Register for the first time, with this store.
    Register(Authority),
    /// Wait for metadata that shows the registration.
    AwaitRoles,
    /// Replicas and coordinators follow the metadata.
    Serve,
}

/// What a process has to do to stay registered with the quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QuorumStep {
    /// Nothing before the first registration. Until the copy, the quorum would accept the process and remove it from no ISR.
    Wait,
    /// Register, or amend the registration, as a broker with this metadata source.
    Register(Authority),
    /// Send heartbeats as a broker with this metadata source.
    Heartbeat(Authority),
}

/// What is known when the process starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Process {
    /// The broker.
    pub broker_id: BrokerId,
    /// What tells this process from earlier ones in the quorum's log.
    pub incarnation_id: Uuid,
    /// Every log directory was closed by a clean shutdown.
    pub was_clean: bool,
    /// A ZooKeeper controller that stays active for this long has seen that the broker is gone. Must exceed its session timeout.
    pub controller_grace_ms: i64,
}

/// See the module.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Membership {
    process: Process,
    source: Authority,
    /// None once a store has accepted the process.
    first_registration: Option<Step>,
    is_in_zookeeper: bool,
    /// The metadata source that the quorum was last told of.
    source_known_to_quorum: Option<Authority>,
    /// Apart from `first_registration`, because metadata can show a registration whose response was lost.
    has_roles: bool,
    /// The czxid of `/controller`, and when it was first seen.
    controller_seen: Option<(i64, MonotonicTime)>,
    /// The process cannot register until some controller changes an ISR.
    needs_controller: bool,
}

/// Whether a metadata log in this state is authoritative for a cluster that has come from ZooKeeper.
pub fn is_log_authoritative(state: ZkMigrationState) -> bool {
    matches!(state, ZkMigrationState::Migration | ZkMigrationState::PostMigration)
}

/// Whether a broker that has stopped uncleanly must stay unregistered because this partition still has it in its ISR.
///
/// If the leader is gone and another member is alive, the broker waits without a limit. Every controller holds that election, and a broker
/// that registered first could win it with a shorter log.
///
/// In two cases it waits only for the grace period. If the partition has a leader, the broker should be removed, but after a failover an
/// old Apache Kafka controller leaves a dead follower in the ISR, and a dead leader that has no successor. If the other members are absent,
/// they may only be paused and still have every record, but they may also never return. When no other broker is registered at all, the
/// whole cluster is down, and some broker has to be the first.
///
/// A partition whose epochs cannot rise is not waited for. No controller can change it, and nobody leads it.
fn must_wait_for(partition: &LeaderAndIsr, broker_id: BrokerId, isrs: &IsrMemberships, is_grace_over: bool) -> bool {
    let is_alive = |replica: &BrokerId| *replica != broker_id && isrs.live_brokers.contains(replica);
    let awaits_election = !is_alive(&partition.leader) && partition.isr.iter().any(is_alive);
    let awaits_removal = partition.leader != PartitionImage::NO_LEADER;
    let awaits_other_member = partition.isr.len() > 1 && isrs.live_brokers.iter().any(is_alive);
    PartitionImage::epochs_can_rise(partition.leader_epoch, partition.partition_epoch)
        && (awaits_election || ((awaits_removal || awaits_other_member) && !is_grace_over))
}

impl Membership {
    /// A process that boots on this metadata source.
    pub fn new(process: Process, source: Authority) -> Membership {
        let is_trusted = process.was_clean || has_bug(PlantedBug::RestartGoesUnnoticed);
        let first_step = match source {
            Authority::ZooKeeper if !is_trusted => Step::AwaitSessionExpiry,
            _ => Step::Register(source),
        };
        Membership {
            process,
            source,
            first_registration: Some(first_step),
            is_in_zookeeper: false,
            source_known_to_quorum: None,
            has_roles: false,
            controller_seen: None,
            needs_controller: false,
        }
    }

    /// A process with `process.roles=broker`, which never uses ZooKeeper.
    pub fn in_kraft_mode(broker_id: BrokerId, incarnation_id: Uuid) -> Membership {
        let process = Process { broker_id, incarnation_id, was_clean: false, controller_grace_ms: 0 };
        Membership::new(process, Authority::KRaft)
    }

    /// What to do next.
    pub fn step(&self) -> Step {
        self.first_registration.unwrap_or(if self.has_roles { Step::Serve } else { Step::AwaitRoles })
    }

    // ---- registration --------------------------------------------------------------------

    /// No znode has this broker's id any more.
    pub fn on_session_expired(&mut self) {
        if self.step() == Step::AwaitSessionExpiry {
            self.first_registration = Some(Step::AwaitIsrRemoval);
        }
    }

    /// The ISRs were read. Returns a partition that the broker still has to wait for.
    pub fn on_isrs<'a>(&mut self, isrs: &'a IsrMemberships, now: MonotonicTime) -> Option<&'a LeaderAndIsr> {
        if self.controller_seen.map(|(czxid, _)| czxid) != isrs.controller_czxid {
            self.controller_seen = isrs.controller_czxid.map(|czxid| (czxid, now));
        }
        let Process { broker_id, controller_grace_ms, .. } = self.process;
        let is_grace_over = self.controller_seen.is_some_and(|(_, since)| now - since >= controller_grace_ms);
        let pending = isrs.partitions.iter().find(|partition| must_wait_for(partition, broker_id, isrs, is_grace_over));
        match (self.step(), pending) {
            (Step::AwaitIsrRemoval, None) => self.first_registration = Some(Step::Register(Authority::ZooKeeper)),
            (Step::AwaitIsrRemoval, Some(_)) => self.needs_controller = true,
            _ => {}
        }
        pending
    }

    /// A process that registered with the quorum first also needs a znode, in case of a rollback.
    pub fn needs_znode(&self) -> bool {
        self.first_registration.is_none() && !self.is_in_zookeeper
    }

    /// The process has created its znode.
    pub fn on_registered_in_zookeeper(&mut self) {
        self.first_registration = None;
        self.is_in_zookeeper = true;
    }

    /// The process has ended its session: the migration is finalized, or an undo has named another ZooKeeper.
    pub fn on_left_zookeeper(&mut self) {
        self.is_in_zookeeper = false;
    }

    /// What to tell the quorum next.
    pub fn quorum_step(&self) -> QuorumStep {
        if self.first_registration.is_some() {
            QuorumStep::Wait
        } else if self.source_known_to_quorum == Some(self.source) {
            QuorumStep::Heartbeat(self.source)
        } else {
            QuorumStep::Register(self.source)
        }
    }

    /// The quorum has accepted the process as a broker with this metadata source.
    pub fn on_registered_with_quorum(&mut self, source: Authority) {
        self.first_registration = None;
        self.source_known_to_quorum = Some(source);
    }

    /// The quorum has no registration of this process, or was replaced.
    pub fn on_unknown_to_quorum(&mut self) {
        self.source_known_to_quorum = None;
    }

    /// Whether the broker may try to become the ZooKeeper controller. `state` is that of its current metadata.
    pub fn may_campaign(&self, state: ZkMigrationState) -> bool {
        match self.source {
            // Both show that no other process has this id. After an unclean stop of all brokers, none is registered.
            Authority::ZooKeeper => self.is_in_zookeeper || self.needs_controller,
            // A missing `/controller` is no rollback: somebody may have deleted it.
            Authority::KRaft => !is_log_authoritative(state),
        }
    }

    // ---- switching -----------------------------------------------------------------------

    /// Where the process takes its metadata from.
    pub fn source(&self) -> Authority {
        self.source
    }

    /// Whether to change to the other source, given the state at the end of the metadata log and who holds `/controller`. Both must agree.
    ///
    /// The metadata log is never followed before the copy: it has no topics, so every replica would be renamed to `-stray`.
    pub fn is_switch_due(&self, state: ZkMigrationState, is_controller_a_broker: bool) -> bool {
        let is_authoritative = is_log_authoritative(state) || has_bug(PlantedBug::SwitchDoesNotWait);
        match self.source {
            Authority::ZooKeeper => is_authoritative && !is_controller_a_broker,
            Authority::KRaft => !is_authoritative && is_controller_a_broker,
        }
    }

    /// The process now follows this source.
    pub fn on_switched(&mut self, source: Authority) {
        if self.first_registration.is_some() && !has_bug(PlantedBug::StartIgnoresSwitch) {
            *self = Membership { has_roles: self.has_roles, ..Membership::new(self.process, source) };
        }
        self.source = source;
        // The switch discards the broker epoch, and only a registration returns it.
        self.source_known_to_quorum = None;
    }

    /// The image to which the ZooKeeper controller's requests apply after a rollback, given the last one from the metadata log.
    pub fn image_after_rollback(&self, last: Image) -> Image {
        if self.has_roles || has_bug(PlantedBug::RollbackKeepsOldRoles) {
            return Image { dialect: Dialect::ZOOKEEPER, ..last };
        }
        // The roles in the metadata log are those of the previous process.
        Image { security: last.security, ..Image::empty(Dialect::ZOOKEEPER) }
    }

    // ---- serving -------------------------------------------------------------------------

    /// The source delivered an image. Returns whether replicas and coordinators take their roles from it.
    pub fn on_image(&mut self, image: &Image) -> bool {
        let registration = image.cluster.brokers.get(&self.process.broker_id);
        self.has_roles |= registration.is_some_and(|registration| match image.dialect.authority {
            // The list of live brokers reaches the image only in a controller's request for this process.
            Authority::ZooKeeper => true,
            Authority::KRaft => {
                registration.incarnation_id == self.process.incarnation_id || has_bug(PlantedBug::LogGivesOldRoles)
            }
        });
        self.has_roles
    }
}

#[cfg(test)]
mod tests;
