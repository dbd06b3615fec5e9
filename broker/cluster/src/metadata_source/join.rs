//! Keeps a broker that has the migration settings registered with the quorum (Fwd1, and the last step of Fwd5). It
//! registers while it is still in ZooKeeper mode, and amends its registration whenever its metadata source changes.
//!
//! It uses one incarnation ID for the life of the process, because a new one would remove the broker from every ISR. It
//! sends heartbeats only while the source is ZooKeeper. Otherwise the lifecycle sends them.

use std::{sync::Arc, time::Duration};

use kedge_controller_shell::crash_points;
use kedge_metadata_state::Authority;
use kedge_metadata_store::{
    Registration,
    membership::{Membership, QuorumStep},
};
use kedge_protocol::ErrorCode;
use kedge_replica::{
    LinkCell,
    link::{ControllerLink, Heartbeat, LinkError},
};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};
use tracing::{debug, info, warn};

use super::switch::{QuorumSide, SwitchProgress};
use crate::membership::SharedMembership;

/// Pause before a refused or unanswered registration is tried again.
const REGISTER_BACKOFF: Duration = Duration::from_millis(500);

/// What keeps a broker registered with the quorum.
pub struct Joiner {
    /// Says what the quorum has to be told.
    pub membership: SharedMembership,
    /// Receives the broker epoch.
    pub link: Arc<LinkCell>,
    /// The quorum, once the broker has the migration settings.
    pub quorum: watch::Receiver<Option<QuorumSide>>,
    /// What this process declares.
    pub registration: Registration,
    /// How far the metadata log has been read.
    pub progress: Arc<SwitchProgress>,
    /// `broker.heartbeat.interval.ms`.
    pub heartbeat_interval: Duration,
}

impl Joiner {
    /// Registers, amends and sends heartbeats until it is aborted.
    pub async fn run(mut self) {
        loop {
            let quorum = self.quorum.wait_for(Option::is_some).await.map(|quorum| quorum.clone());
            let Ok(Some(QuorumSide { link: quorum, .. })) = quorum else { return };
            let mut quorum_setting = self.quorum.clone();
            tokio::select! {
                () = self.keep_registered(&*quorum) => return,
                // The broker may get the settings of another quorum.
                changed = quorum_setting.changed() => if changed.is_err() { return },
            }
            self.membership.update(Membership::on_unknown_to_quorum);
        }
    }

    async fn keep_registered(&self, quorum: &dyn ControllerLink) {
        let mut last_failure = None;
        loop {
            let step = self.membership.get().quorum_step();
            let pause = match step {
                QuorumStep::Register(source) => {
                    let result = self.register(quorum, source).await;
                    log_new_failure("registration", result, &mut last_failure);
                    REGISTER_BACKOFF
                }
                QuorumStep::Heartbeat(Authority::ZooKeeper) => {
                    let result = self.heartbeat(quorum).await;
                    log_new_failure("heartbeat", result, &mut last_failure);
                    self.heartbeat_interval
                }
                QuorumStep::Wait | QuorumStep::Heartbeat(Authority::KRaft) => Duration::MAX,
            };
            let _ = timeout(pause, self.membership.until(|membership| membership.quorum_step() != step)).await;
        }
    }

    async fn register(&self, quorum: &dyn ControllerLink, source: Authority) -> Result<(), LinkError> {
        let is_migrating = source == Authority::ZooKeeper;
        let mut registration = self.registration.clone();
        registration.broker.is_migrating_zk_broker = is_migrating;
        let broker_epoch = quorum.register(registration).await?;
        self.link.registered(Authority::KRaft, broker_epoch);
        self.membership.update(|membership| membership.on_registered_with_quorum(source));
        info!(broker_epoch, is_migrating, "[BrokerLifecycleManager] registered with the quorum");
        crash_points::hit(match is_migrating {
            true => crash_points::BROKER_REGISTERED,
            false => crash_points::BROKER_AMENDED,
        });
        Ok(())
    }

    async fn heartbeat(&self, quorum: &dyn ControllerLink) -> Result<(), LinkError> {
        let heartbeat = Heartbeat {
            failed_replicas: 0,
            current_metadata_offset: self.progress.observed_offset(),
            want_fence: false,
            want_shut_down: false,
            offline_log_dirs: Vec::new(),
            cordoned_log_dirs: None,
        };
        match quorum.heartbeat(heartbeat).await {
            Err(LinkError::Refused(error @ (ErrorCode::STALE_BROKER_EPOCH | ErrorCode::BROKER_ID_NOT_REGISTERED))) => {
                warn!(
                    error = error.name(),
                    "the quorum does not recognize this broker's registration; registering again"
                );
                // Its controllers may have been formatted again, so what was read of their log may belong to another
                // one.
                self.progress.restart_reading();
                self.membership.update(Membership::on_unknown_to_quorum);
                sleep(REGISTER_BACKOFF).await;
                Ok(())
            }
            result => result.map(drop),
        }
    }
}

/// Logs a failure once, however often the request is repeated. Only a refusal is a warning: it is normal that the quorum is not running
/// yet.
fn log_new_failure(request: &str, result: Result<(), LinkError>, last_failure: &mut Option<LinkError>) {
    let failure = result.err();
    match &failure {
        None => {}
        Some(error) if failure == *last_failure => debug!(%error, "this broker's {request} failed again"),
        Some(LinkError::Refused(error)) => warn!(
            error = error.name(),
            "[BrokerLifecycleManager] the quorum refused this broker's {request}, trying again; the active \
             controller's log may have the reason"
        ),
        Some(error) => {
            info!(%error, "[BrokerLifecycleManager] the quorum has not answered this broker's {request}, trying again")
        }
    }
    *last_failure = failure;
}

#[cfg(test)]
mod tests {

    use async_trait::async_trait;
    use bytes::Bytes;
    use kedge_metadata_state::{BrokerEpoch, BrokerId, Uuid, image::BrokerRegistration};
    use kedge_metadata_store::membership::Process;
    use kedge_net::{context::RequestContext, lines_for_test::LinesForTest};
    use kedge_replica::{
        Linked,
        link::{HeartbeatReply, IsrChange, IsrReply, NoLink, ProducerIdBlock},
    };
    use parking_lot::Mutex;

    use super::*;
    use crate::metadata_source::MetadataSource;

    /// A quorum that forgets the broker at its second heartbeat, as one does whose controllers are formatted again. It
    /// refuses a broker without log directories.
    #[derive(Debug, Default)]
    struct Forgetful(Mutex<Vec<String>>);

    #[async_trait]
    impl ControllerLink for Forgetful {
        fn controller_for_clients(&self) -> Option<BrokerId> {
            None
        }

        async fn register(&self, registration: Registration) -> Result<i64, LinkError> {
            self.0.lock().push("register".to_owned());
            match registration.broker.directories.is_empty() {
                true => Err(LinkError::Refused(ErrorCode::INVALID_REGISTRATION)),
                false => Ok(7),
            }
        }

        async fn heartbeat(&self, heartbeat: Heartbeat) -> Result<HeartbeatReply, LinkError> {
            let mut said = self.0.lock();
            said.push(format!("alive at {}", heartbeat.current_metadata_offset));
            match said.len() {
                3 => Err(LinkError::Refused(ErrorCode::BROKER_ID_NOT_REGISTERED)),
                _ => Ok(HeartbeatReply { is_caught_up: true, is_fenced: false, should_shut_down: false }),
            }
        }

        async fn alter_partition(&self, changes: Vec<IsrChange>) -> Result<Vec<IsrReply>, LinkError> {
            NoLink.alter_partition(changes).await
        }

        async fn allocate_producer_ids(&self) -> Result<ProducerIdBlock, LinkError> {
            NoLink.allocate_producer_ids().await
        }

        async fn admin(&self, context: &RequestContext, body: Bytes) -> Result<Bytes, LinkError> {
            NoLink.admin(context, body).await
        }
    }

    fn observe() -> Box<dyn MetadataSource> {
        unreachable!("the joiner observes nothing")
    }

    fn joiner(
        quorum_setting: &watch::Sender<Option<QuorumSide>>,
        progress: Arc<SwitchProgress>,
        directories: Vec<Uuid>,
    ) -> Joiner {
        let broker_epoch = BrokerEpoch { authority: Authority::ZooKeeper, value: 1 };
        let process = Process { broker_id: 1, incarnation_id: Uuid::ONE, was_clean: true, controller_grace_ms: 0 };
        let mut membership = Membership::new(process, Authority::ZooKeeper);
        membership.on_registered_in_zookeeper();
        Joiner {
            membership: SharedMembership::new(membership),
            link: Arc::new(LinkCell::new(Linked { link: Arc::new(NoLink), broker_epoch })),
            quorum: quorum_setting.subscribe(),
            registration: Registration {
                broker: BrokerRegistration {
                    incarnation_id: Uuid::ONE,
                    fenced: true,
                    directories,
                    ..BrokerRegistration::new(1, -1)
                },
                jmx_port: -1,
                previous_broker_epoch: None,
            },
            progress,
            heartbeat_interval: Duration::from_secs(2),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_registration_that_is_always_refused_gets_one_warning() {
        let lines = LinesForTest::default();
        let _captured = lines.capture();
        let quorum = Arc::new(Forgetful::default());
        let quorum_setting = watch::Sender::new(Some(QuorumSide { observe: Arc::new(observe), link: quorum.clone() }));
        let _ = timeout(Duration::from_secs(5), joiner(&quorum_setting, Arc::default(), Vec::new()).run()).await;
        assert!(quorum.0.lock().len() > 5, "it keeps trying");
        let text = lines.text();
        assert!(text.lines().count() == 1 && text.contains("WARN") && text.contains("INVALID_REGISTRATION"), "{text}");
    }

    /// An offset of another log would unfence a broker that has read nothing of this one.
    #[tokio::test(start_paused = true)]
    async fn a_quorum_that_has_forgotten_the_broker_is_not_told_what_was_read_of_another_log() {
        let progress = Arc::new(SwitchProgress::default());
        progress.saw(progress.begin_reading(), 500);
        let (old, new) = (Arc::new(Forgetful::default()), Arc::new(Forgetful::default()));
        let side = |link: &Arc<Forgetful>| Some(QuorumSide { observe: Arc::new(observe), link: link.clone() });
        let quorum_setting = watch::Sender::new(side(&old));
        let joiner = joiner(&quorum_setting, progress, vec![Uuid::ONE]);
        let joining = tokio::spawn(joiner.run());
        sleep(Duration::from_secs(5)).await;
        assert_eq!(old.0.lock()[..5], ["register", "alive at 500", "alive at 500", "register", "alive at -1"]);
        // With the settings of another quorum, it leaves the first.
        quorum_setting.send_replace(side(&new));
        sleep(Duration::from_secs(1)).await;
        let told = old.0.lock().len();
        sleep(Duration::from_secs(10)).await;
        assert_eq!(old.0.lock().len(), told);
        assert_eq!(new.0.lock()[..2], ["register", "alive at -1"]);
        joining.abort();
    }
}
