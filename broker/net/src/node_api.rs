//! The node API: the private API with which Kedge's commands and nodes describe a node, give it the migration settings, and direct a
//! migration.
//!
//! Every listener serves it, and both bodies are JSON. `kedge_migration::node_api` defines those documents, and the permission on the
//! cluster that each request needs. ApiVersions lists the key only to Kedge. A caller looks for it there first, which tells a Kedge broker
//! from an Apache Kafka broker without sending the request: Apache Kafka logs two errors with stack traces for an unknown key.

use std::{convert::Infallible, future::Future, io::ErrorKind, time::Duration};

use kedge_protocol::{
    ApiKey,
    messages::{ApiVersionsRequest, ApiVersionsResponse, api_versions_response::ApiVersion},
    private_messages::{NodeRequest, NodeResponse},
};
use serde::{Serialize, de::DeserializeOwned};
use tokio::time::sleep;

use crate::{
    client::{ClientError, NodeConnection},
    connector::SharedConnector,
    context::{Operation, RequestContext, Resource},
    dispatch::{ApiTable, InvalidRequest, KEDGE_SOFTWARE},
    limits::{NODE_REQUEST_BYTES_MAX, UNAUTHORIZED_NODE_REQUEST_BYTES_MAX},
    private_api::with_codec,
};

/// The version of this program, as nodes tell each other.
pub const KEDGE_VERSION: &str = env!("CARGO_PKG_VERSION");

/// Between two questions to a node whose answer is long in coming.
const SIGN_OF_LIFE_PAUSE: Duration = Duration::from_secs(1);

/// Why a node could not be asked.
#[derive(Debug, thiserror::Error)]
pub enum NodeCallError {
    /// The connection.
    #[error("{address}: {source}")]
    Client {
        /// Who was asked.
        address: String,
        /// What went wrong.
        source: ClientError,
    },
    /// It answered something else than JSON of ours: not a Kedge of this version.
    #[error("{address} is not a Kedge node of a compatible version: {problem}")]
    Foreign {
        /// Who was asked.
        address: String,
        /// What went wrong.
        problem: String,
        /// Its answer to ApiVersions, if that lists only Kafka's APIs.
        served: Option<Box<ApiVersionsResponse>>,
    },
}

impl NodeCallError {
    /// Something answers there, and it is no Kedge of this version.
    pub fn is_foreign(&self) -> bool {
        match self {
            NodeCallError::Client { source: ClientError::Io(error), .. } => error.kind() == ErrorKind::UnexpectedEof,
            NodeCallError::Client { .. } => false,
            NodeCallError::Foreign { .. } => true,
        }
    }
}

/// Answers the private API on a listener; `answer` asks the context whether its sender may. What is not a request of ours closes the
/// connection.
pub fn serve<Q, A, F, Fut>(table: &mut ApiTable, answer: F)
where
    Q: DeserializeOwned,
    A: Serialize,
    F: Fn(RequestContext, Q) -> Fut + Send + Sync + 'static,
    Fut: Future<Output = A> + Send + 'static,
{
    let handler = with_codec(move |context, request: NodeRequest| {
        let answer = parse(&context, &request.json).map_err(InvalidRequest).map(|request| answer(context, request));
        async move {
            let reply = answer?.await;
            Ok(NodeResponse { json: serde_json::to_vec(&reply).expect("a reply has string keys only").into() })
        }
    });
    table.serve_private_checked_by_handler(ApiKey::KEDGE_NODE, handler);
}

/// Which permission a request needs is known only after parsing, so the size is checked first.
fn parse<Q: DeserializeOwned>(context: &RequestContext, body: &[u8]) -> Result<Q, String> {
    let size = body.len();
    if size > NODE_REQUEST_BYTES_MAX {
        return Err(format!("node API request of {size} bytes; the limit is {NODE_REQUEST_BYTES_MAX}"));
    }
    let permissions = [Operation::ClusterAction, Operation::Alter, Operation::Describe];
    if size > UNAUTHORIZED_NODE_REQUEST_BYTES_MAX
        && !permissions.iter().any(|permission| context.would_authorize(*permission, Resource::Cluster))
    {
        return Err(format!(
            "node API request of {size} bytes from {}, who has no permission on the cluster",
            context.principal
        ));
    }
    // The parser's message quotes the input, and is logged.
    serde_json::from_slice(body).map_err(|problem| problem.to_string().chars().take(300).collect())
}

/// What a Kedge says of itself with ApiVersions, from version 3 on.
pub(crate) fn own_identity() -> ApiVersionsRequest {
    ApiVersionsRequest {
        client_software_name: KEDGE_SOFTWARE.to_owned(),
        client_software_version: KEDGE_VERSION.to_owned(),
        ..Default::default()
    }
}

/// The APIs that a node of any version serves. A Kedge node lists its private APIs only to a caller that identifies itself, which
/// [`NodeConnection::agree`] does only when it needs one.
pub async fn served(connection: &mut NodeConnection, timeout: Duration) -> Result<Vec<ApiVersion>, ClientError> {
    let api_version = connection.agree(ApiKey::API_VERSIONS, 0..=3, timeout).await?;
    let response = match api_version {
        ..3 => connection.call(api_version, &ApiVersionsRequest::default(), timeout).await?,
        _ => connection.identify(timeout).await?,
    };
    Ok(response.api_keys)
}

/// Asks a node, on a connection of its own.
pub async fn call<Q: Serialize, A: DeserializeOwned>(
    connector: &SharedConnector,
    address: &str,
    request: &Q,
    timeout: Duration,
) -> Result<A, NodeCallError> {
    let failed = |source: ClientError| NodeCallError::Client { address: address.to_owned(), source };
    let foreign = |problem: String, served| NodeCallError::Foreign { address: address.to_owned(), problem, served };
    let json = serde_json::to_vec(request).expect("a request has string keys only").into();
    let mut connection = NodeConnection::connect(connector, address, "kedge", timeout).await.map_err(failed)?;
    let served = match connection.identify(timeout).await {
        // Before 2.4, Apache Kafka answers in version 0.
        Err(ClientError::Decode(problem)) => return Err(foreign(problem.to_string(), None)),
        served => served.map_err(failed)?,
    };
    if served.api_keys.iter().all(|api| api.api_key != ApiKey::KEDGE_NODE.0) {
        return Err(foreign("it supports only the standard Kafka APIs".to_owned(), Some(Box::new(served))));
    }
    let response = connection.call(0, &NodeRequest { json }, timeout).await.map_err(failed)?;
    serde_json::from_slice(&response.json).map_err(|problem| foreign(problem.to_string(), None))
}

/// Asks for what takes as long as the cluster is large. No clock ends the wait while the node shows on a second connection that it is
/// there; `silence` does.
pub async fn call_while_alive<Q: Serialize, A: DeserializeOwned>(
    connector: &SharedConnector,
    address: &str,
    request: &Q,
    silence: Duration,
) -> Result<A, NodeCallError> {
    let is_alive = async {
        sleep(SIGN_OF_LIFE_PAUSE).await;
        let mut connection = NodeConnection::connect(connector, address, "kedge", silence).await?;
        loop {
            connection.call(0, &ApiVersionsRequest::default(), silence).await?;
            sleep(SIGN_OF_LIFE_PAUSE).await;
        }
    };
    tokio::select! {
        biased;
        answer = call(connector, address, request, Duration::MAX) => answer,
        Err::<Infallible, _>(source) = is_alive => Err(NodeCallError::Client { address: address.to_owned(), source }),
    }
}

#[cfg(test)]
mod tests {
    use tokio::{net::TcpListener, time::Instant};

    use super::*;
    use crate::{
        connector::{self, memory::MemoryNetwork},
        listener::{self, ListenerShared},
    };

    #[tokio::test(start_paused = true)]
    async fn an_answer_is_waited_for_as_long_as_the_node_is_there() {
        const SILENCE: Duration = Duration::from_secs(5);
        let (near, far) = ([10, 0, 0, 1].into(), [10, 0, 0, 2].into());
        let (network, mut table) =
            (MemoryNetwork::new(|| Duration::from_millis(1)), ApiTable::of_current_node_for_test());
        serve(&mut table, |_, seconds: u64| sleep(Duration::from_secs(seconds)));
        let incoming = network.listen((far, 9092).into()).unwrap();
        let _node = listener::start(incoming, ListenerShared::for_test("L", table)).unwrap();
        let connector = network.connector(near);
        let ask = || call_while_alive::<_, ()>(&connector, "10.0.0.2:9092", &3_600, SILENCE);
        ask().await.unwrap();
        let hangs = async {
            sleep(SILENCE * 10).await;
            network.cut(near, far);
            Instant::now()
        };
        let (answer, hung_at) = tokio::join!(ask(), hangs);
        assert!(answer.is_err() && hung_at.elapsed() <= SILENCE + SIGN_OF_LIFE_PAUSE, "{answer:?}");
    }

    /// Apache's brokers logged two stack traces a second while a quorum was prepared.
    #[tokio::test]
    async fn a_broker_that_is_no_kedge_is_never_sent_the_private_key() {
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let apache = listener::start(socket, ListenerShared::for_test("L", ApiTable::new())).unwrap();
        let address = apache.local_address.to_string();
        let answer = call::<_, String>(&connector::plain(), &address, &"who?", Duration::from_secs(20)).await;
        // Had it been sent, the connection would have been closed.
        assert!(matches!(&answer, Err(error @ NodeCallError::Foreign { .. }) if error.is_foreign()), "{answer:?}");
    }

    #[test]
    fn requests_and_parse_errors_are_bounded() {
        #[derive(Debug)]
        struct DenyAll;
        impl crate::context::Authorizer for DenyAll {
            fn authorize(&self, _: &RequestContext, _: Operation, _: Resource<'_>) -> bool {
                false
            }
        }
        let allowed = RequestContext::for_test(ApiKey::KEDGE_NODE, 0);
        let denied = RequestContext { authorizer: std::sync::Arc::new(DenyAll), ..allowed.clone() };
        let body = |size| format!("\"{}\"", "a".repeat(size)).into_bytes();
        let parsed = |context| [100, 10_000, 300_000].map(|size| parse::<String>(context, &body(size)).is_ok());
        assert_eq!(parsed(&allowed), [true, true, false]);
        assert_eq!(parsed(&denied), [true, false, false]);
        assert!(parse::<u8>(&allowed, &body(10_000)).unwrap_err().len() <= 300);
    }
}
