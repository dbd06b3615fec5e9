//! A connection to one broker or controller, which negotiates the version of each API.

use std::{collections::HashMap, time::Duration};

use kedge_net::{
    client::{ClientError, NodeConnection, PipelinedConnection},
    connector::SharedConnector,
};
use kedge_protocol::{
    ErrorCode, Request,
    messages::{
        ApiVersionsRequest, DescribeQuorumRequest, DescribeQuorumResponse, ProduceRequest,
        describe_quorum_request as request,
    },
};

use super::admin::ANY_VERSION;

/// How long a broker may take to accept a connection.
const CONNECT_DEADLINE: Duration = Duration::from_secs(10);
/// `request.timeout.ms` of Kafka's clients.
pub const REQUEST_DEADLINE: Duration = Duration::from_secs(30);

/// Why a call to one broker failed.
#[derive(Debug, thiserror::Error)]
pub enum PeerError {
    /// The connection has failed, and cannot be reused.
    #[error(transparent)]
    Connection(#[from] ClientError),
    /// The broker and this client have no version of the API in common.
    #[error("the node at {address} does not support the {api} API")]
    NotServed {
        /// Kafka's name of the API.
        api: String,
        /// The broker's address.
        address: String,
    },
}

/// A connected broker.
#[derive(Debug)]
pub struct Peer {
    connection: NodeConnection,
    address: String,
    /// Lowest and highest version by API key.
    served: HashMap<i16, (i16, i16)>,
}

impl Peer {
    /// Connects to `host:port`, and asks for the supported API versions.
    pub async fn connect(connector: &SharedConnector, address: &str, client_id: &str) -> Result<Peer, PeerError> {
        let mut connection = NodeConnection::connect(connector, address, client_id, CONNECT_DEADLINE).await?;
        let served = connection.call(0, &ApiVersionsRequest::default(), CONNECT_DEADLINE).await?;
        if served.error_code != ErrorCode::NONE.0 {
            return Err(PeerError::NotServed { api: "ApiVersions".to_owned(), address: address.to_owned() });
        }
        let served = served.api_keys.iter().map(|api| (api.api_key, (api.min_version, api.max_version))).collect();
        Ok(Peer { connection, address: address.to_owned(), served })
    }

    /// Lowest and highest version by API key.
    pub fn served(&self) -> impl Iterator<Item = (i16, (i16, i16))> {
        self.served.iter().map(|(key, versions)| (*key, *versions))
    }

    /// The highest version of `R` that both sides support, up to `highest`.
    pub fn version<R: Request>(&self, highest: i16) -> Option<i16> {
        let (low, high) = *self.served.get(&R::KEY.0)?;
        let version = high.min(R::MAX_VERSION).min(highest);
        (version >= low.max(R::MIN_VERSION)).then_some(version)
    }

    /// Sends the request that `make` builds for the negotiated version.
    pub async fn call<R: Request>(
        &mut self,
        highest: i16,
        make: impl FnOnce(i16) -> R,
        deadline: Duration,
    ) -> Result<R::Response, PeerError> {
        let version = self.version_or_error::<R>(highest)?;
        Ok(self.connection.call(version, &make(version), deadline).await?)
    }

    /// Converts the connection into one that can have several Produce requests in flight.
    pub fn into_pipelined(self, highest: i16) -> Result<PipelinedConnection, PeerError> {
        let version = self.version_or_error::<ProduceRequest>(highest)?;
        Ok(PipelinedConnection::new(self.connection, version))
    }

    fn version_or_error<R: Request>(&self, highest: i16) -> Result<i16, PeerError> {
        let not_served = || PeerError::NotServed { api: R::KEY.to_string(), address: self.address.clone() };
        self.version::<R>(highest).ok_or_else(not_served)
    }

    /// Sends DescribeQuorum for the metadata log. A broker forwards it to the quorum's leader.
    pub async fn describe_quorum(&mut self) -> Result<DescribeQuorumResponse, PeerError> {
        let metadata_log = request::TopicData {
            topic_name: "__cluster_metadata".to_owned(),
            partitions: vec![request::PartitionData { partition_index: 0 }],
        };
        self.call(ANY_VERSION, |_| DescribeQuorumRequest { topics: vec![metadata_log] }, REQUEST_DEADLINE).await
    }
}
