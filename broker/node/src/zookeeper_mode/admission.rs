//! Carries out the steps of a broker's [`Membership`] up to its first registration, while its metadata source may change.

use std::{sync::Arc, time::Duration};

use kedge_cluster::{
    controller_link::zookeeper::{ZooKeeperLink, registration_error},
    lifecycle::{Lifecycle, LifecycleError},
    membership::SharedMembership,
    metadata_source::switch::QuorumSide,
};
use kedge_metadata_state::{Authority, MonotonicTime};
use kedge_metadata_store::{
    Member as _, MemberError, Registration,
    membership::{Membership, Step},
};
use kedge_replica::{LinkCell, link::ControllerLink};
use kedge_zookeeper::ZooKeeperMember;
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};
use tracing::{info, warn};

use super::{SILENCE, ZOOKEEPER_BACKOFF};

/// Pause between two reads of the ISRs. It is also how long the controller gets before the first warning.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

pub(super) struct Admission<'a> {
    pub(super) membership: &'a SharedMembership,
    pub(super) lifecycle: &'a Lifecycle,
    pub(super) member: &'a ZooKeeperMember,
    pub(super) zookeeper: &'a ZooKeeperLink,
    pub(super) quorum: watch::Receiver<Option<QuorumSide>>,
    pub(super) registration: &'a Registration,
}

impl Admission<'_> {
    /// Returns when a store has accepted this process. A step is abandoned as soon as it is no longer the next one.
    pub(super) async fn run(&self) -> Result<(), LifecycleError> {
        loop {
            let step = self.membership.get().step();
            if matches!(step, Step::AwaitRoles | Step::Serve) {
                return Ok(());
            }
            tokio::select! {
                biased;
                () = self.membership.until(|membership| membership.step() != step) => {}
                result = self.carry_out(step) => result?,
            }
        }
    }

    async fn carry_out(&self, step: Step) -> Result<(), LifecycleError> {
        match step {
            Step::AwaitSessionExpiry => {
                let check = || async {
                    self.member.check_id_is_free(self.registration.clone()).await.map_err(registration_error)
                };
                self.lifecycle.retry_registration(check).await?;
                self.membership.update(Membership::on_session_expired);
            }
            Step::AwaitIsrRemoval => self.await_isr_removal().await,
            Step::Register(Authority::ZooKeeper) => {
                self.check_for_older_disks().await?;
                self.lifecycle.register_with(Authority::ZooKeeper, self.zookeeper, self.registration).await?;
                self.membership.update(Membership::on_registered_in_zookeeper);
            }
            Step::Register(Authority::KRaft) => {
                let quorum = self.quorum.borrow().clone().expect("a broker that follows the log knows the voters");
                self.lifecycle.register_with(Authority::KRaft, &*quorum.link, self.registration).await?;
                self.membership.update(|membership| membership.on_registered_with_quorum(Authority::KRaft));
            }
            // The metadata publisher carries these out.
            Step::AwaitRoles | Step::Serve => {}
        }
        Ok(())
    }

    /// Before the registration, which replaces the stored epoch, and after which this broker can be elected.
    async fn check_for_older_disks(&self) -> Result<(), LifecycleError> {
        let read = || async {
            match self.member.last_broker_epoch(self.registration.broker.broker_id).await {
                Err(error @ MemberError::Unavailable(_)) => Err(registration_error(error)),
                // A znode that is malformed or forbidden confirms nothing, and must not keep the broker from starting.
                read => Ok(read.inspect_err(|error| warn!(%error, "cannot read the last broker epoch")).ok().flatten()),
            }
        };
        let previous = self.lifecycle.retry_registration(read).await?;
        self.lifecycle.replicas.check_for_older_disks(Authority::ZooKeeper, previous);
        Ok(())
    }

    /// Has no time limit: a restart would only lead back here.
    async fn await_isr_removal(&self) {
        let started = Instant::now();
        let mut next_warning = started + POLL_INTERVAL;
        let mut earlier = None;
        loop {
            let read = self.member.isr_memberships(self.registration.broker.broker_id, earlier.as_ref()).await;
            let reason = match &read {
                Ok(Some(isrs)) => {
                    let now = MonotonicTime::after_start(started.elapsed());
                    let pending = self.membership.update(|membership| membership.on_isrs(isrs, now));
                    let Some(pending) = pending else { return };
                    format!("it is still in the ISR of {}-{}", pending.topic_name, pending.partition_id)
                }
                Ok(None) => "a migration or rollback is in progress".to_owned(),
                Err(error) => error.to_string(),
            };
            if Instant::now() >= next_warning {
                warn!(
                    "after an unclean shutdown, this broker waits for a controller to remove it from its ISRs: {reason}"
                );
                next_warning = Instant::now() + SILENCE;
            }
            earlier = read.ok().flatten();
            sleep(POLL_INTERVAL).await;
        }
    }
}

/// Creates the znode of a process that registered with the quorum first, or that has returned to ZooKeeper after an undo.
pub(super) async fn create_znode_when_needed(
    membership: SharedMembership,
    zookeeper: Arc<ZooKeeperLink>,
    link: Arc<LinkCell>,
    registration: Registration,
) {
    loop {
        membership.until(Membership::needs_znode).await;
        match zookeeper.register(registration.clone()).await {
            Ok(broker_epoch) => {
                link.registered(Authority::ZooKeeper, broker_epoch);
                membership.update(Membership::on_registered_in_zookeeper);
                info!(broker_epoch, "registered in ZooKeeper in addition to the quorum");
                return;
            }
            Err(error) => warn!(%error, "cannot register this broker in ZooKeeper yet"),
        }
        sleep(ZOOKEEPER_BACKOFF).await;
    }
}
