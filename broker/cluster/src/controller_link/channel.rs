//! A connection to whichever node is the controller, one request in flight, as Kafka's NodeToControllerChannelManager.
//!
//! What could not be sent is tried again until the deadline, and so is a request that reached a node which is not the
//! active controller. A request stops waiting for its controller once the broker knows of a new one, because the old
//! one may hang.

use std::{ops::RangeInclusive, time::Duration};

use kedge_metadata_state::BrokerId;
use kedge_net::{
    client::{ClientError, NodeConnection},
    connector::SharedConnector,
};
use kedge_protocol::{ErrorCode, Request};
use kedge_replica::link::LinkError;
use tokio::{
    sync::Mutex,
    time::{Instant, sleep, timeout_at},
};
use tracing::info;

use super::kraft::check;

/// Pause between two attempts to find or reach the controller.
const RETRY_BACKOFF: Duration = Duration::from_millis(50);

/// How often a request that is waiting checks whether its controller was replaced. A `watch` channel would wake the waiting requests in a
/// random order, and the simulator could not replay a seed.
const REPLACEMENT_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The active controller, as far as this broker knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ActiveController {
    pub(super) node_id: BrokerId,
    /// The quorum's leader epoch. It tells a node that was elected again, perhaps after a power loss, from its former self.
    pub(super) leader_epoch: Option<i32>,
    pub(super) address: String,
}

impl ActiveController {
    /// Returns once `find` names a successor. While no controller is known, this one may still answer.
    pub(super) async fn replaced(&self, find: impl Fn() -> Result<ActiveController, String>) {
        let is_other =
            |found: ActiveController| found.node_id != self.node_id || found.leader_epoch != self.leader_epoch;
        while !find().is_ok_and(is_other) {
            sleep(REPLACEMENT_CHECK_INTERVAL).await;
        }
    }
}

/// Returns the active controller, or why it is not known.
type FindController = Box<dyn Fn() -> Result<ActiveController, String> + Send + Sync>;

pub(super) struct ControllerChannel {
    connector: SharedConnector,
    client_id: String,
    find: FindController,
    /// A request that a replaced controller has not answered is sent to its successor.
    resends: bool,
    /// How long a replaced controller may still take to answer.
    grace: Duration,
    connected: Mutex<Option<(ActiveController, NodeConnection)>>,
}

impl std::fmt::Debug for ControllerChannel {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ControllerChannel").field("controller", &(self.find)()).finish_non_exhaustive()
    }
}

impl ControllerChannel {
    pub(super) fn new(
        connector: SharedConnector,
        own_id: BrokerId,
        find: impl Fn() -> Result<ActiveController, String> + Send + Sync + 'static,
    ) -> ControllerChannel {
        ControllerChannel {
            connector,
            client_id: own_id.to_string(),
            find: Box::new(find),
            resends: false,
            grace: Duration::ZERO,
            connected: Mutex::new(None),
        }
    }

    /// For requests that may be carried out twice. Any other request ends with [`LinkError::Unknown`] if its controller is replaced.
    pub(super) fn resending(self) -> ControllerChannel {
        ControllerChannel { resends: true, ..self }
    }

    /// For requests whose answer can follow the election of a successor.
    pub(super) fn with_grace(self, grace: Duration) -> ControllerChannel {
        ControllerChannel { grace, ..self }
    }

    /// Asks the controller in the newest version of `spoken` that it serves: `request` writes it for that version, `error_code` reads
    /// what is said of the answer as a whole.
    pub(super) async fn call<R: Request>(
        &self,
        spoken: RangeInclusive<i16>,
        timeout: Duration,
        request: impl Fn(i16) -> R,
        error_code: impl Fn(&R::Response) -> i16,
    ) -> Result<R::Response, LinkError> {
        let deadline = Instant::now() + timeout;
        loop {
            let answer = self.attempt(&spoken, deadline, &request).await;
            let problem = match answer.and_then(|answer| check(error_code(&answer)).map(|()| answer)) {
                Err(problem @ LinkError::Unavailable(_)) => problem,
                Err(problem @ LinkError::NotController) => {
                    // Perhaps it is another node, which was given the controller's former address.
                    self.connected.lock().await.take();
                    problem
                }
                result => return result,
            };
            if Instant::now() + RETRY_BACKOFF >= deadline {
                return Err(problem);
            }
            sleep(RETRY_BACKOFF).await;
        }
    }

    /// One attempt. [`LinkError::Unavailable`] means that the request can be sent again.
    async fn attempt<R: Request>(
        &self,
        spoken: &RangeInclusive<i16>,
        deadline: Instant,
        request: impl Fn(i16) -> R,
    ) -> Result<R::Response, LinkError> {
        // An async lock, meant to be held: it is what keeps one request in flight.
        let waited = timeout_at(deadline, self.connected.lock()).await;
        let mut connected = waited
            .map_err(|_| LinkError::Unavailable("timed out behind earlier requests to the controller".to_owned()))?;
        let controller = (self.find)().map_err(LinkError::Unavailable)?;
        let mut is_sent = false;
        let request = |api_version| {
            is_sent = true;
            request(api_version)
        };
        let given_up = async {
            controller.replaced(&self.find).await;
            if !self.grace.is_zero() {
                sleep(self.grace).await;
            }
        };
        tokio::select! {
            biased;
            answer = self.exchange(&controller, &mut connected, spoken, deadline, request) => return answer,
            () = given_up => {}
        }
        let problem = format!("controller {} was replaced before it answered {}", controller.node_id, R::NAME);
        Err(if is_sent && !self.resends { LinkError::Unknown(problem) } else { LinkError::Unavailable(problem) })
    }

    /// Connects if necessary, sends the request and reads the response.
    async fn exchange<R: Request>(
        &self,
        controller: &ActiveController,
        connected: &mut Option<(ActiveController, NodeConnection)>,
        spoken: &RangeInclusive<i16>,
        deadline: Instant,
        request: impl FnOnce(i16) -> R,
    ) -> Result<R::Response, LinkError> {
        let controller_id = controller.node_id;
        let address = &controller.address;
        let unreachable = |error: ClientError| {
            LinkError::Unavailable(format!("controller {controller_id} at {address} cannot be reached: {error}"))
        };
        let left = || deadline.saturating_duration_since(Instant::now());
        // Taken out: a call that is dropped half-way leaves no connection whose next answer is another one's.
        let known = connected.take().filter(|(to, _)| to == controller);
        let is_new = known.is_none();
        let mut connection = match known {
            Some((_, open)) => open,
            None => NodeConnection::connect(&self.connector, address, &self.client_id, left())
                .await
                .map_err(unreachable)?
                .meant_for(controller_id),
        };
        let api_version = match connection.agree(R::KEY, spoken.clone(), left()).await {
            Ok(api_version) => api_version,
            Err(error @ ClientError::NotServed { .. }) => {
                if is_new {
                    info!(controller_id, address, %error, "the controller does not support this request");
                }
                *connected = Some((controller.clone(), connection));
                return Err(LinkError::Refused(ErrorCode::UNSUPPORTED_VERSION));
            }
            Err(error) => return Err(unreachable(error)),
        };
        if left().is_zero() {
            *connected = Some((controller.clone(), connection));
            return Err(LinkError::Unavailable("timed out while connecting to the controller".to_owned()));
        }
        match connection.call(api_version, &request(api_version), left()).await {
            Ok(answer) => {
                *connected = Some((controller.clone(), connection));
                Ok(answer)
            }
            Err(error @ ClientError::Unreachable(_)) => Err(unreachable(error)),
            // It may have been carried out.
            Err(error) => Err(LinkError::Unknown(format!("{}: {error}", R::NAME))),
        }
    }
}

#[cfg(test)]
mod tests {
    use kedge_net::{
        connector,
        dispatch::ApiTable,
        listener::{self, ConnectionLimits, ListenerShared, RunningListener},
    };
    use kedge_protocol::messages::{AllocateProducerIdsRequest, AllocateProducerIdsResponse};
    use tokio::net::TcpListener;

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(20);
    const IDLE: Duration = Duration::from_millis(500);

    /// A controller that closes what is idle for a moment, as others do after `connections.max.idle.ms`.
    async fn controller(apis: ApiTable) -> (RunningListener, ControllerChannel) {
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let shared = ListenerShared::for_test("L", apis);
        let limits = ConnectionLimits { idle: IDLE, ..shared.limits.clone() };
        let listener = listener::start(socket, ListenerShared { limits, ..shared }).unwrap();
        let address = listener.local_address.to_string();
        let controller = ActiveController { node_id: 3000, leader_epoch: None, address };
        (listener, ControllerChannel::new(connector::plain(), 1, move || Ok(controller.clone())))
    }

    async fn allocate(channel: &ControllerChannel, spoken: RangeInclusive<i16>) -> Result<i32, LinkError> {
        let request = |_| AllocateProducerIdsRequest { broker_id: 1, broker_epoch: 1 };
        let answer =
            channel.call(spoken, TIMEOUT, request, |response: &AllocateProducerIdsResponse| response.error_code);
        answer.await.map(|response| response.producer_id_len)
    }

    /// A request after a long idle time must not fail with an unknown outcome because the peer has closed the
    /// connection.
    #[tokio::test]
    async fn a_connection_that_was_closed_while_idle_costs_nothing() {
        let mut apis = ApiTable::new();
        apis.serve(0..=0, |_, _: AllocateProducerIdsRequest| async {
            AllocateProducerIdsResponse { producer_id_len: 1000, ..Default::default() }.into()
        });
        let (_listener, channel) = controller(apis).await;
        assert_eq!(allocate(&channel, 0..=0).await, Ok(1000));
        sleep(2 * IDLE).await;
        assert_eq!(allocate(&channel, 0..=0).await, Ok(1000));
    }

    #[tokio::test]
    async fn a_controller_that_does_not_serve_a_request_is_not_sent_it() {
        let (_listener, channel) = controller(ApiTable::new()).await;
        assert_eq!(allocate(&channel, 0..=0).await, Err(LinkError::Refused(ErrorCode::UNSUPPORTED_VERSION)));
    }

    #[tokio::test]
    async fn a_request_is_repeated_until_it_reaches_the_active_controller() {
        let answers = parking_lot::Mutex::new([ErrorCode::NOT_CONTROLLER, ErrorCode::NONE].into_iter());
        let mut apis = ApiTable::new();
        apis.serve(0..=0, move |_, _: AllocateProducerIdsRequest| {
            let error_code = answers.lock().next().unwrap().0;
            async move { AllocateProducerIdsResponse { error_code, producer_id_len: 5, ..Default::default() }.into() }
        });
        let (_listener, channel) = controller(apis).await;
        assert_eq!(allocate(&channel, 0..=0).await, Ok(5));
    }
}
