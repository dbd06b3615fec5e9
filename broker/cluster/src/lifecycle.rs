//! A broker's life as the controller sees it (Kafka's `BrokerLifecycleManager`): register, catch up, be unfenced, serve,
//! hand leaderships over, stop.
//!
//! ```text
//! STARTING ──registered, caught up──▶ RECOVERY ──first image published──▶ (unfence) ──▶ RUNNING
//!                                                                                          │ stop
//!                                                        SHUTTING_DOWN ◀── PENDING_CONTROLLED_SHUTDOWN
//! ```

use std::{sync::Arc, time::Duration};

use kedge_metadata_state::{Authority, BrokerEpoch};
use kedge_metadata_store::Registration;
use kedge_protocol::ErrorCode;
use kedge_replica::{
    ImageCell, LinkCell, ReplicaManager,
    link::{ControllerLink, Heartbeat, LinkError},
};
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout},
};
use tracing::{info, warn};

/// Kafka's broker state gauge (`kafka.server:type=KafkaServer,name=BrokerState`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum BrokerState {
    /// Not started.
    NotRunning = 0,
    /// Registering and catching up with the metadata log.
    Starting = 1,
    /// Opening logs, not unfenced yet.
    Recovery = 2,
    /// Serving.
    Running = 3,
    /// Handing leaderships over.
    PendingControlledShutdown = 6,
    /// Stopping.
    ShuttingDown = 7,
}

/// Pause between heartbeats while starting: the sooner the broker has caught up, the sooner it serves.
const STARTING_INTERVAL: Duration = Duration::from_millis(10);
/// Pause between heartbeats while leaderships move away.
const SHUTDOWN_INTERVAL: Duration = Duration::from_millis(50);
/// Pause after a refused registration.
const REGISTER_BACKOFF: Duration = Duration::from_millis(500);

/// Why a broker could not begin to serve.
#[derive(Debug, thiserror::Error)]
pub enum LifecycleError {
    /// No controller took the registration in time.
    #[error("the broker could not register within {waited:?}: {last}")]
    NotRegistered {
        /// `initial.broker.registration.timeout.ms`.
        waited: Duration,
        /// What the last attempt ended with.
        last: LinkError,
    },
    /// Another broker has this one's id.
    #[error("{0}; another running broker has the same broker.id: give one of them a different ID")]
    DuplicateBroker(String),
    /// The controller will never take it.
    #[error("the controller rejected this broker's registration: {}", .0.name())]
    Refused(ErrorCode),
}

/// The lifecycle's shared parts.
#[derive(Debug)]
pub struct Lifecycle {
    /// The link to the controller, and the broker epoch.
    pub link: Arc<LinkCell>,
    /// How far metadata has been applied.
    pub image: Arc<ImageCell>,
    /// `broker.heartbeat.interval.ms`.
    pub heartbeat_interval: Duration,
    /// `initial.broker.registration.timeout.ms`.
    pub registration_timeout: Duration,
    /// The state others watch.
    pub state: watch::Sender<BrokerState>,
    /// Whose log directories heartbeats speak of.
    pub replicas: Arc<ReplicaManager>,
}

impl Lifecycle {
    /// Registers until a controller takes it; a previous process of this broker may have to time out first.
    pub async fn register(&self, registration: &Registration) -> Result<i64, LifecycleError> {
        let linked = self.link.load();
        self.register_with(linked.broker_epoch.authority, &*linked.link, registration).await
    }

    /// The same over one link, even if the broker's metadata source changes meanwhile.
    pub async fn register_with(
        &self,
        authority: Authority,
        link: &dyn ControllerLink,
        registration: &Registration,
    ) -> Result<i64, LifecycleError> {
        let broker_epoch = self.retry_registration(|| link.register(registration.clone())).await?;
        self.link.registered(authority, broker_epoch);
        info!(broker_id = registration.broker.broker_id, broker_epoch, "[BrokerLifecycleManager] registered");
        Ok(broker_epoch)
    }

    /// Repeats one step of a registration until it succeeds, is refused for good, or times out.
    pub async fn retry_registration<T, F: Future<Output = Result<T, LinkError>>>(
        &self,
        attempt: impl Fn() -> F,
    ) -> Result<T, LifecycleError> {
        self.state.send_replace(BrokerState::Starting);
        let deadline = Instant::now() + self.registration_timeout;
        let mut told = None;
        loop {
            let last = match attempt().await {
                Ok(done) => return Ok(done),
                Err(LinkError::Refused(error)) if is_final(error) => return Err(LifecycleError::Refused(error)),
                Err(LinkError::DuplicateBroker(problem)) => return Err(LifecycleError::DuplicateBroker(problem)),
                Err(error) => error,
            };
            if Instant::now() + REGISTER_BACKOFF >= deadline {
                return Err(match last {
                    // A dead process's session would have ended by now.
                    LinkError::FormerSelf(problem) => LifecycleError::DuplicateBroker(problem),
                    last => LifecycleError::NotRegistered { waited: self.registration_timeout, last },
                });
            }
            if told.as_ref() != Some(&last) {
                warn!(error = %last, "[BrokerLifecycleManager] registration failed, trying again");
                if last == LinkError::Refused(ErrorCode::BROKER_ID_NOT_REGISTERED) {
                    warn!(
                        "the quorum does not accept KRaft-mode brokers while the cluster is on ZooKeeper. If \
                         process.roles is set, remove it and restart this broker; kedge migrate start migrates the \
                         broker without changes to its properties file"
                    );
                }
                told = Some(last);
            }
            sleep(REGISTER_BACKOFF).await;
        }
    }

    /// Heartbeats until the broker has applied its own registration.
    pub async fn catch_up(&self) {
        self.beat_until(STARTING_INTERVAL, true, false, |reply| reply.is_caught_up).await;
        self.state.send_replace(BrokerState::Recovery);
    }

    /// Asks to be unfenced until it is.
    pub async fn unfence(&self) {
        self.beat_until(STARTING_INTERVAL, false, false, |reply| !reply.is_fenced).await;
        self.state.send_replace(BrokerState::Running);
    }

    /// Signs of life until told to stop.
    pub async fn stay_alive(&self, mut stop: watch::Receiver<bool>) {
        loop {
            tokio::select! {
                biased;
                _ = stop.wait_for(|stopping| *stopping) => return,
                _ = sleep(self.heartbeat_interval) => {}
                // The controller places replicas by what the last heartbeat said.
                () = self.replicas.cordon_changed() => {}
            }
            if let Err(error) = self.beat(false, false).await {
                warn!(%error, "[BrokerLifecycleManager] heartbeat failed");
            }
        }
    }

    /// Hands leaderships over, at most so long.
    pub async fn shut_down(&self, time_limit: Duration) {
        self.state.send_replace(BrokerState::PendingControlledShutdown);
        let handed_over = self.beat_until(SHUTDOWN_INTERVAL, false, true, |reply| reply.should_shut_down);
        if timeout(time_limit, handed_over).await.is_err() {
            warn!(
                "[BrokerLifecycleManager] controlled shutdown timed out before all leaderships were transferred; \
                 shutting down anyway"
            );
        }
        self.state.send_replace(BrokerState::ShuttingDown);
    }

    async fn beat(
        &self,
        want_fence: bool,
        want_shut_down: bool,
    ) -> Result<kedge_replica::link::HeartbeatReply, LinkError> {
        let published = self.image.load();
        let tells_cordon =
            published.image.features.metadata_version_or_default().is_cordoning_supported() && !want_fence;
        let heartbeat = Heartbeat {
            current_metadata_offset: published.stamp.metadata_offset,
            cordoned_log_dirs: tells_cordon.then(|| self.replicas.logs().cordoned_directories()),
            want_fence,
            want_shut_down,
            offline_log_dirs: self.replicas.offline_directories(),
            failed_replicas: self.replicas.failed_replicas(),
        };
        self.link.load().link.heartbeat(heartbeat).await
    }

    async fn beat_until(
        &self,
        interval: Duration,
        want_fence: bool,
        want_shut_down: bool,
        is_done: impl Fn(&kedge_replica::link::HeartbeatReply) -> bool,
    ) {
        let mut links = self.link.subscribe();
        loop {
            if !want_shut_down {
                // Right after a change of the metadata source, the new controller may not know this process yet.
                let _ = links.wait_for(|linked| linked.broker_epoch.value != BrokerEpoch::UNKNOWN_VALUE).await;
            }
            match self.beat(want_fence, want_shut_down).await {
                Ok(reply) if is_done(&reply) => return,
                Ok(_) => sleep(interval).await,
                Err(error) => {
                    warn!(%error, "[BrokerLifecycleManager] heartbeat failed");
                    sleep(SHUTDOWN_INTERVAL).await;
                }
            }
        }
    }
}

/// Refusals that no waiting cures.
fn is_final(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::INCONSISTENT_CLUSTER_ID
            | ErrorCode::UNSUPPORTED_VERSION
            | ErrorCode::INVALID_REGISTRATION
            | ErrorCode::CLUSTER_AUTHORIZATION_FAILED
    )
}

#[cfg(test)]
mod tests {
    use kedge_log::{LogManager, LogManagerConfig, OsFileSystem};
    use kedge_metadata_state::{Dialect, Image, image::BrokerRegistration};
    use kedge_net::{clock::SystemClock, connector, lines_for_test::LinesForTest};
    use kedge_replica::{Linked, Published, ReplicaConfig, SourceStamp, link::NoLink};

    use super::*;

    /// After `kill -9` the session of the process before goes on for up to 18 s.
    #[tokio::test(start_paused = true)]
    async fn why_the_registration_waits_is_told_once() {
        let (dir, clock) = (tempfile::tempdir().unwrap(), Arc::new(SystemClock));
        let logs = LogManagerConfig::new(vec![dir.path().to_path_buf()]);
        let new_id = Box::new(kedge_net::random::random_uuid);
        let (logs, _) = LogManager::open(logs, Arc::new(OsFileSystem), clock.clone(), new_id).unwrap();
        let broker_epoch = BrokerEpoch { authority: Authority::ZooKeeper, value: BrokerEpoch::UNKNOWN_VALUE };
        let link = Arc::new(LinkCell::new(Linked { link: Arc::new(NoLink), broker_epoch }));
        let image = Arc::new(Image::empty(Dialect::ZOOKEEPER));
        let stamp = SourceStamp { authority: Authority::ZooKeeper, controller_epoch: -1, metadata_offset: -1 };
        let (config, connector) = (ReplicaConfig::for_test(1), connector::plain());
        let replicas =
            ReplicaManager::with_config(config, Arc::new(logs), image.clone(), link.clone(), connector, clock);
        let lifecycle = Lifecycle {
            link,
            image: Arc::new(ImageCell::new(Published { image, stamp })),
            heartbeat_interval: Duration::from_secs(2),
            registration_timeout: Duration::from_secs(18),
            state: watch::Sender::new(BrokerState::NotRunning),
            replicas: Arc::new(replicas),
        };
        let broker = BrokerRegistration::new(1, -1);
        let lines = LinesForTest::default();
        let _captured = lines.capture();
        let refused = lifecycle.register(&Registration { broker, jmx_port: -1, previous_broker_epoch: None }).await;
        assert!(matches!(refused, Err(LifecycleError::NotRegistered { .. })));
        assert_eq!(lines.text().matches("registration failed").count(), 1, "{}", lines.text());
    }
}
