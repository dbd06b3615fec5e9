//! Connections to other brokers for requests that come many at once and each wait for something of their own.

use std::{collections::BTreeMap, ops::RangeInclusive, sync::Arc, time::Duration};

use kedge_metadata_state::{BrokerId, Image};
use kedge_protocol::{ApiKey, Request};
use parking_lot::Mutex;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::timeout,
};

use crate::{
    client::{ClientError, NodeConnection},
    connector::SharedConnector,
};

/// Requests under way to one broker, and connections to it that are kept. One that hangs holds up no request for another.
const AT_ONCE: usize = 32;

/// Connections to brokers, on one of their listeners.
#[derive(Debug)]
pub struct ConnectionPool {
    connector: SharedConnector,
    listener_name: String,
    client_id: &'static str,
    peers: Mutex<BTreeMap<BrokerId, Arc<Peer>>>,
}

#[derive(Debug)]
struct Peer {
    address: String,
    idle: Mutex<Vec<NodeConnection>>,
    at_once: Arc<Semaphore>,
}

/// A connection that is ready for one request.
#[derive(Debug)]
pub struct PooledConnection {
    peer: Arc<Peer>,
    connection: NodeConnection,
    api_version: i16,
    _permit: OwnedSemaphorePermit,
}

impl PooledConnection {
    /// The version in which the request is sent.
    pub fn api_version(&self) -> i16 {
        self.api_version
    }

    /// Sends the request. After a response, the connection returns to the pool.
    pub async fn call<R: Request>(mut self, request: &R, deadline: Duration) -> Result<R::Response, ClientError> {
        let answer = self.connection.call(self.api_version, request, deadline).await?;
        self.peer.idle.lock().push(self.connection);
        Ok(answer)
    }
}

impl ConnectionPool {
    /// A pool without connections.
    pub fn new(connector: SharedConnector, listener_name: &str, client_id: &'static str) -> ConnectionPool {
        ConnectionPool { connector, listener_name: listener_name.to_owned(), client_id, peers: Mutex::default() }
    }

    /// Asks a broker, where `image` says that it is, in the newest version that both speak. [`ClientError::Unreachable`] if nothing was
    /// sent. Dropping the future resets the connection.
    pub async fn call<R: Request>(
        &self,
        image: &Image,
        broker_id: BrokerId,
        spoken: RangeInclusive<i16>,
        request: &R,
        deadline: Duration,
    ) -> Result<R::Response, ClientError> {
        self.connect(image, broker_id, R::KEY, spoken, deadline).await?.call(request, deadline).await
    }

    /// The part of [`ConnectionPool::call`] before the request is sent, which can be given up without any effect.
    pub async fn connect(
        &self,
        image: &Image,
        broker_id: BrokerId,
        key: ApiKey,
        spoken: RangeInclusive<i16>,
        deadline: Duration,
    ) -> Result<PooledConnection, ClientError> {
        let unreachable = |error| ClientError::Unreachable(Box::new(error));
        let no_address = || unreachable(std::io::Error::other("the metadata has no address for this broker").into());
        let peer = self.peer(image, broker_id).ok_or_else(no_address)?;
        let permit = timeout(deadline, peer.at_once.clone().acquire_owned()).await;
        let permit = permit.ok().and_then(Result::ok).ok_or_else(|| unreachable(ClientError::TimedOut(deadline)))?;
        let idle = peer.idle.lock().pop();
        let mut connection = match idle {
            Some(connection) => connection,
            None => {
                let opened = NodeConnection::connect(&self.connector, &peer.address, self.client_id, deadline).await;
                opened.map_err(unreachable)?.meant_for(broker_id)
            }
        };
        let api_version = connection.agree(key, spoken, deadline).await?;
        Ok(PooledConnection { peer, connection, api_version, _permit: permit })
    }

    fn peer(&self, image: &Image, broker_id: BrokerId) -> Option<Arc<Peer>> {
        let address = image.cluster.brokers.get(&broker_id)?.listener(&self.listener_name)?.address();
        let mut peers = self.peers.lock();
        if peers.get(&broker_id).is_none_or(|peer| peer.address != address) {
            peers.retain(|known, _| image.cluster.brokers.contains_key(known));
            let peer = Peer { address, idle: Mutex::default(), at_once: Arc::new(Semaphore::new(AT_ONCE)) };
            peers.insert(broker_id, Arc::new(peer));
        }
        peers.get(&broker_id).cloned()
    }
}
