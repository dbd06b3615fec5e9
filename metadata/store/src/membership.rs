//! The state machine of a broker process: which metadata source it follows, where it registers, and when it takes roles
//! (`docs/decisions/0020-a-new-process-inherits-no-role.md`). Pure: the server and both simulators run it.
//!
//! After an unclean stop, a broker's logs may lack acknowledged records, so it must leave every ISR before it can be elected. A
//! KRaft controller does that when the new process registers. A ZooKeeper controller does it only if it sees the broker's znode
//! missing, so the broker stays unregistered until it has.
//!
//! ```text
//! ZooKeeper, unclean stop:  AwaitSessionExpiry ─▶ AwaitIsrRemoval ─▶ Register ─▶ AwaitRoles ─▶ Serve
//! otherwise:                                                         Register ─▶ AwaitRoles ─▶ Serve
//!
//! source:  ZooKeeper ── log says MIGRATION, and no broker holds /controller ──▶ KRaft
//!                    ◀── log says PRE_MIGRATION, and a broker holds /controller ──
//! ```
//!
//! The source can change at any step. Before the first registration, that starts the sequence again. After it, the process stays
//! registered with both stores, so the controller of either can give it roles.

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

/// Whether a log in this state is the authority for the cluster's metadata.
pub fn is_log_authoritative(state: ZkMigrationState) -> bool {
    matches!(state, ZkMigrationState::Migration | ZkMigrationState::PostMigration)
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
        let is_alive = |replica: &BrokerId| *replica != broker_id && isrs.live_brokers.contains(replica);
        // No controller can change the others, and nobody leads them.
        let mut changeable =
            isrs.partitions.iter().filter(|it| PartitionImage::epochs_can_rise(it.leader_epoch, it.partition_epoch));
        let pending = changeable.find(|partition| {
            let awaits_election = !is_alive(&partition.leader) && partition.isr.iter().any(is_alive);
            // Every controller holds that election. But old Apache controllers, after a failover, leave a dead follower in
            // the ISR, and a dead leader that has no successor.
            let awaits_removal = partition.leader != PartitionImage::NO_LEADER;
            // Unless the whole cluster is down, an absent member may only be paused, and still have every record.
            let awaits_other_member = partition.isr.len() > 1 && isrs.live_brokers.iter().any(is_alive);
            awaits_election || ((awaits_removal || awaits_other_member) && !is_grace_over)
        });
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

    /// Whether to change to the other source, given the state at the end of the log and who holds `/controller`. Both must agree.
    ///
    /// A log is never followed before the copy: it has no topics, so every replica would be renamed to `-stray`.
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

    /// The image to which the ZooKeeper controller's requests apply after a rollback, given the last one from the log.
    pub fn image_after_rollback(&self, last: Image) -> Image {
        if self.has_roles || has_bug(PlantedBug::RollbackKeepsOldRoles) {
            return Image { dialect: Dialect::ZOOKEEPER, ..last };
        }
        // The roles in the log are those of the previous process.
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
