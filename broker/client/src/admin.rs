//! The admin client: finds the node that a request must go to, sends the request, and retries until a deadline.

use std::{
    collections::{BTreeMap, HashMap, hash_map::Entry},
    time::Duration,
};

use kedge_net::{
    client::ClientError,
    connector::{self, SharedConnector},
};
use kedge_protocol::{
    ErrorCode, Request,
    messages::{
        DescribeClusterRequest, FindCoordinatorRequest, MetadataRequest, MetadataResponse,
        metadata_request::MetadataRequestTopic,
    },
    wire::LazyArray,
};
use tokio::time::{Instant, sleep, timeout};

use super::peer::{Peer, PeerError, REQUEST_DEADLINE};
use crate::{
    Error,
    servers::{self, address},
};

/// `default.api.timeout.ms` of Kafka's clients.
const CALL_DEADLINE: Duration = Duration::from_secs(60);
/// The pause before a retry.
pub const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// Key types of FindCoordinator.
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;
/// The EndpointType of DescribeCluster that asks for brokers.
pub const BROKERS: i8 = 1;
/// The EndpointType that asks for controllers.
pub const CONTROLLERS: i8 = 2;
/// No limit on the version of a request.
pub const ANY_VERSION: i16 = i16::MAX;
/// The last version of OffsetCommit that has the topics' names.
pub const OFFSET_COMMIT_BY_NAME: i16 = 9;

/// The node that a request must be sent to.
#[derive(Clone, Copy, Debug)]
pub enum Target<'a> {
    /// Any broker.
    Any,
    /// The active controller, or a broker that forwards requests to it.
    Controller,
    /// One broker, by its id.
    Broker(i32),
    /// The coordinator of a group.
    CoordinatorOf(&'a str),
    /// The coordinator of a transactional id.
    CoordinatorOfTransaction(&'a str),
    /// The leader of a topic's partition.
    LeaderOf(&'a str, i32),
}

/// A client of one cluster. It caches connections, broker addresses, coordinators and partition leaders.
#[derive(Debug)]
pub struct AdminClient {
    /// Opens the connections to the nodes.
    pub connector: SharedConnector,
    client_id: String,
    /// How long one call may take, including its retries.
    pub timeout: Duration,
    bootstrap: Vec<String>,
    /// The client connects to controllers instead of brokers. `brokers` then holds the controllers.
    is_of_controllers: bool,
    /// Addresses by broker ID, from the latest metadata.
    brokers: BTreeMap<i32, String>,
    controller: Option<i32>,
    /// Coordinator IDs by key type and key.
    coordinators: HashMap<(i8, String), i32>,
    /// Leader IDs by topic and partition.
    leaders: HashMap<String, HashMap<i32, i32>>,
    peers: HashMap<String, Peer>,
    /// Addresses whose connection failure was already logged.
    told: Vec<String>,
    /// The warning that no broker can be reached was already logged.
    is_wait_told: bool,
}

impl AdminClient {
    /// Creates a client with the bootstrap servers `servers`: HOST:PORT pairs, separated by commas.
    pub fn new(servers: &str, client_id: &str) -> Result<AdminClient, Error> {
        Ok(AdminClient {
            connector: connector::plain(),
            client_id: client_id.to_owned(),
            timeout: CALL_DEADLINE,
            bootstrap: servers::resolve(servers)?,
            is_of_controllers: false,
            brokers: BTreeMap::new(),
            controller: None,
            coordinators: HashMap::new(),
            leaders: HashMap::new(),
            peers: HashMap::new(),
            told: Vec::new(),
            is_wait_told: false,
        })
    }

    /// A client of a quorum's controllers. Only requests that they serve can be sent.
    pub fn of_controllers(servers: &str, client_id: &str) -> Result<AdminClient, Error> {
        Ok(AdminClient { is_of_controllers: true, ..AdminClient::new(servers, client_id)? })
    }

    /// Sets the connector that opens the client's connections.
    pub fn by(self, connector: SharedConnector) -> AdminClient {
        AdminClient { connector, ..self }
    }

    /// Sets the timeout of each call.
    pub fn with_timeout(self, timeout: Duration) -> AdminClient {
        AdminClient { timeout, ..self }
    }

    /// The live brokers' `host:port` by ID, from the latest metadata.
    pub fn brokers(&self) -> &BTreeMap<i32, String> {
        &self.brokers
    }

    /// Fetches the metadata of `topics`, or of all topics. It never auto-creates a topic.
    pub async fn metadata(&mut self, topics: Option<&[String]>) -> Result<MetadataResponse, Error> {
        self.metadata_that_may_create(topics, false).await
    }

    /// Like [`Self::metadata`], but with `may_create` a broker that auto-creates topics creates the missing ones.
    pub async fn metadata_that_may_create(
        &mut self,
        topics: Option<&[String]>,
        may_create: bool,
    ) -> Result<MetadataResponse, Error> {
        let named = |name: &String| MetadataRequestTopic { name: Some(name.clone()), ..Default::default() };
        let topics: Option<LazyArray<MetadataRequestTopic>> = topics.map(|names| names.iter().map(named).collect());
        let make =
            |_| MetadataRequest { topics: topics.clone(), allow_auto_topic_creation: may_create, ..Default::default() };
        let metadata = self.call(Target::Any, ANY_VERSION, make, |_| false).await?;
        self.learn(&metadata);
        Ok(metadata)
    }

    fn learn(&mut self, metadata: &MetadataResponse) {
        let nodes = metadata.brokers.iter().map(|node| (node.node_id, address(&node.host, node.port)));
        self.brokers = nodes.collect();
        self.controller = Some(metadata.controller_id).filter(|id| self.brokers.contains_key(id));
    }

    /// Refreshes the node addresses and the controller ID.
    pub async fn look_around(&mut self) -> Result<(), Error> {
        if !self.is_of_controllers {
            return self.metadata(Some(&[])).await.map(drop);
        }
        let make = |_| DescribeClusterRequest { endpoint_type: CONTROLLERS, ..Default::default() };
        let cluster = self.call(Target::Any, ANY_VERSION, make, |_| false).await?;
        if cluster.error_code != ErrorCode::NONE.0 {
            return Err(Error::refused(cluster.error_code, cluster.error_message));
        }
        let nodes = cluster.brokers.iter().map(|node| (node.broker_id, address(&node.host, node.port)));
        self.brokers = nodes.collect();
        self.controller = Some(cluster.controller_id).filter(|id| self.brokers.contains_key(id));
        Ok(())
    }

    /// Sends the request that `make` builds for the negotiated version, which is at most `highest`. Retries until the timeout if the
    /// connection fails, or if `is_stale` returns true for the response, for example because it came from the wrong broker.
    pub async fn call<R: Request>(
        &mut self,
        target: Target<'_>,
        highest: i16,
        make: impl Fn(i16) -> R,
        is_stale: impl Fn(&R::Response) -> bool,
    ) -> Result<R::Response, Error> {
        let give_up_at = Instant::now() + self.timeout;
        loop {
            let Some(address) = Box::pin(self.address(target, give_up_at)).await? else {
                return Err(Error::NoNode(R::KEY));
            };
            let last_chance = Instant::now() + RETRY_PAUSE >= give_up_at;
            let deadline = REQUEST_DEADLINE.min(give_up_at.saturating_duration_since(Instant::now()).max(RETRY_PAUSE));
            match self.call_address(&address, highest, &make, deadline).await {
                Ok(answer) if !is_stale(&answer) || last_chance => return Ok(answer),
                Err(error @ PeerError::NotServed { .. }) => return Err(error.into()),
                // A SASL listener rejects a client without SASL only at its first request.
                Err(PeerError::Connection(error)) if error.is_refusal() && matches!(target, Target::Any) => {
                    return Err(Error::Authentication { address, source: error });
                }
                Err(error) if last_chance => return Err(Error::Request { api: R::KEY, source: error }),
                Ok(_) | Err(_) => {}
            }
            self.forget(target);
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Sends a request without retries, and waits up to `deadline` for the response. After a failure, the target is looked up again.
    pub async fn once<R: Request>(
        &mut self,
        target: Target<'_>,
        highest: i16,
        make: impl FnOnce(i16) -> R,
        deadline: Duration,
    ) -> Result<R::Response, Error> {
        let Some(address) = Box::pin(self.address(target, Instant::now() + self.timeout)).await? else {
            return Err(Error::NoNode(R::KEY));
        };
        let answer = self.call_address(&address, highest, make, deadline).await;
        if answer.is_err() {
            self.forget(target);
        }
        answer.map_err(|error| Error::Request { api: R::KEY, source: error })
    }

    /// The cached coordinator of a group, as `host:port  (id)`.
    pub fn coordinator_text(&self, group: &str) -> String {
        let id = self.coordinators.get(&(GROUP, group.to_owned())).copied().unwrap_or(-1);
        format!("{}  ({id})", self.brokers.get(&id).map_or("", String::as_str))
    }

    /// The cached coordinator of a transactional ID, or -1 if it is not known.
    pub fn coordinator_of_transaction(&self, transactional_id: &str) -> i32 {
        self.coordinators.get(&(TRANSACTION, transactional_id.to_owned())).copied().unwrap_or(-1)
    }

    /// Closes all connections. Call it after cancelling a call, which may have left a response partly read.
    pub fn drop_connections(&mut self) {
        self.peers.clear();
    }

    /// Removes a group's coordinator from the cache, for example after NOT_COORDINATOR.
    pub fn forget_coordinator_of(&mut self, group: &str) {
        self.forget(Target::CoordinatorOf(group));
    }

    /// Whether the target node supports the API of `R`.
    pub async fn is_served<R: Request>(&mut self, target: Target<'_>) -> Result<bool, Error> {
        let give_up_at = Instant::now() + self.timeout;
        loop {
            let Some(address) = self.address(target, give_up_at).await? else { return Ok(false) };
            match self.peer(&address).await {
                Ok(peer) => return Ok(peer.version::<R>(ANY_VERSION).is_some()),
                Err(error) if Instant::now() >= give_up_at => return Err(error.into()),
                Err(error) => self.lost(&address, &error),
            }
            self.forget(target);
            sleep(RETRY_PAUSE).await;
        }
    }

    async fn peer(&mut self, address: &str) -> Result<&mut Peer, PeerError> {
        match self.peers.entry(address.to_owned()) {
            Entry::Occupied(known) => Ok(known.into_mut()),
            Entry::Vacant(place) => Ok(place.insert(Peer::connect(&self.connector, address, &self.client_id).await?)),
        }
    }

    /// Makes one attempt. A connection that fails is closed, and the failure is logged.
    async fn call_address<R: Request>(
        &mut self,
        address: &str,
        highest: i16,
        make: impl FnOnce(i16) -> R,
        deadline: Duration,
    ) -> Result<R::Response, PeerError> {
        let answer = match self.peer(address).await {
            Ok(peer) => peer.call(highest, make, deadline).await,
            Err(error) => Err(error),
        };
        if let Err(error @ PeerError::Connection(_)) = &answer {
            self.lost(address, error);
        }
        answer
    }

    /// The address of the target, or None if it was not found in time.
    async fn address(&mut self, target: Target<'_>, give_up_at: Instant) -> Result<Option<String>, Error> {
        if matches!(target, Target::Any) {
            return self.any_address(give_up_at).await;
        }
        loop {
            let wanted = match target {
                Target::Any => None,
                Target::Broker(id) => Some(id),
                Target::CoordinatorOf(group) => self.coordinator_of(GROUP, group, give_up_at).await?,
                Target::CoordinatorOfTransaction(id) => self.coordinator_of(TRANSACTION, id, give_up_at).await?,
                Target::LeaderOf(topic, partition) => Some(Box::pin(self.leader_of(topic, partition)).await?),
                // If the metadata names no controller, use any broker: it forwards the request.
                Target::Controller => self.controller.or_else(|| self.brokers.keys().next().copied()),
            };
            if let Some(address) = wanted.and_then(|id| self.brokers.get(&id)) {
                return Ok(Some(address.clone()));
            }
            if Instant::now() + RETRY_PAUSE >= give_up_at {
                return Ok(None);
            }
            if !self.brokers.is_empty() {
                sleep(RETRY_PAUSE).await;
            }
            Box::pin(self.look_around()).await?;
        }
    }

    /// An address that is connected or accepts a connection. If one node rejects the login and none accepts it, there is no retry.
    async fn any_address(&mut self, give_up_at: Instant) -> Result<Option<String>, Error> {
        loop {
            if let Some(address) = self.peers.keys().next() {
                return Ok(Some(address.clone()));
            }
            let known = self.brokers.values().chain(&self.bootstrap).cloned();
            let mut refused = None;
            for address in known.collect::<Vec<String>>() {
                let time_left = give_up_at.saturating_duration_since(Instant::now()).max(RETRY_PAUSE);
                let connected = timeout(time_left, Peer::connect(&self.connector, &address, &self.client_id)).await;
                match connected.unwrap_or_else(|_| Err(ClientError::TimedOut(time_left).into())) {
                    Ok(peer) => {
                        self.peers.insert(address.clone(), peer);
                        return Ok(Some(address));
                    }
                    Err(PeerError::Connection(error)) if error.is_refusal() => {
                        refused = Some(Error::Authentication { address, source: error });
                    }
                    Err(error) => self.lost(&address, &error),
                }
            }
            if let Some(refused) = refused {
                return Err(refused);
            }
            let time_left = give_up_at.saturating_duration_since(Instant::now());
            if time_left <= RETRY_PAUSE {
                return Ok(None);
            }
            if !std::mem::replace(&mut self.is_wait_told, true) {
                eprintln!("WARN No broker can be reached; retrying for another {} s", time_left.as_secs_f32().ceil());
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    /// The ID of the partition's leader, or -1 if it has none.
    async fn leader_of(&mut self, topic: &str, partition: i32) -> Result<i32, Error> {
        let known = self.leaders.get(topic).and_then(|leaders| leaders.get(&partition));
        if let Some(id) = known.filter(|id| self.brokers.contains_key(id)) {
            return Ok(*id);
        }
        let found = self.metadata(Some(&[topic.to_owned()])).await?.topics.into_iter().next().unwrap_or_default();
        let leaders = self.leaders.entry(topic.to_owned()).or_default();
        *leaders = found.partitions.iter().map(|it| (it.partition_index, it.leader_id)).collect();
        let code = if found.error_code == 0 { ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.0 } else { found.error_code };
        leaders.get(&partition).copied().ok_or(Error::UnknownPartition(ErrorCode(code)))
    }

    async fn coordinator_of(&mut self, key_type: i8, key: &str, give_up_at: Instant) -> Result<Option<i32>, Error> {
        if let Some(id) = self.coordinators.get(&(key_type, key.to_owned())) {
            return Ok(Some(*id));
        }
        // Version 4 and later ask for several groups at once; one is enough here.
        let make = |_| FindCoordinatorRequest { key: key.to_owned(), key_type, ..Default::default() };
        let found = Box::pin(self.call(Target::Any, 3, make, |_| false)).await?;
        match ErrorCode(found.error_code) {
            ErrorCode::NONE => {
                self.coordinators.insert((key_type, key.to_owned()), found.node_id);
                Ok(Some(found.node_id))
            }
            ErrorCode::COORDINATOR_NOT_AVAILABLE | ErrorCode::COORDINATOR_LOAD_IN_PROGRESS => {
                if Instant::now() + RETRY_PAUSE >= give_up_at {
                    return Err(Error::refused(found.error_code, found.error_message));
                }
                sleep(RETRY_PAUSE).await;
                Ok(None)
            }
            // Drop the message: its wording differs between brokers, and callers check the code.
            _ => Err(Error::refused(found.error_code, None)),
        }
    }

    /// Closes a failed connection, and logs the reason once per address.
    fn lost(&mut self, address: &str, error: &PeerError) {
        self.peers.remove(address);
        if !self.told.iter().any(|told| told == address) {
            self.told.push(address.to_owned());
            eprintln!(
                "WARN Connection to node ({address}) could not be established. Node may not be available. ({error})"
            );
        }
    }

    fn forget(&mut self, target: Target<'_>) {
        match target {
            Target::Any => {}
            Target::LeaderOf(topic, _) => drop(self.leaders.remove(topic)),
            Target::CoordinatorOf(group) => drop(self.coordinators.remove(&(GROUP, group.to_owned()))),
            Target::CoordinatorOfTransaction(id) => drop(self.coordinators.remove(&(TRANSACTION, id.to_owned()))),
            Target::Controller | Target::Broker(_) => {
                self.brokers.clear();
                self.controller = None;
            }
        }
    }
}

/// Whether the error code is NOT_CONTROLLER.
pub fn is_not_controller(error_code: i16) -> bool {
    ErrorCode(error_code) == ErrorCode::NOT_CONTROLLER
}
