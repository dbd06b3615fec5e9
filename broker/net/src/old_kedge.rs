//! What happens when a node or a command meets a version of Kedge before 0.2.0, through which every rolling upgrade has to pass.
//!
//! The rule is that no private request is sent to such a node, and no Raft request is accepted from it. Its private APIs lack checks on which
//! this version relies, such as that of the metadata log's ID. Kafka's own protocol is not restricted, so replication and clients go on
//! while the operator corrects the upgrade.
//!
//! The refusal is an error of its own, [`OldKedge`], because two other outcomes allow decisions that would be unsafe here. A node that
//! lacks a private API is taken for Apache Kafka, under which a replica leads without a comparison of the logs. A node that refuses
//! connections is taken for stopped, which lets a recovery of the quorum begin. To its peers, an old node is running and gives no answer.

use std::{collections::BTreeMap, future::ready, time::Duration};

use kedge_protocol::{ApiKey, messages::api_versions_response::ApiVersion};
use parking_lot::Mutex;
use tokio::time::Instant;
use tracing::error;

use crate::{
    context::{Operation, RequestContext},
    dispatch::{ApiTable, KEDGE_SOFTWARE},
};

const REPORT_INTERVAL: Duration = Duration::from_secs(60);

/// When each peer was last logged. Old nodes are called several times a second, each time on a new connection.
static REPORTED: Mutex<BTreeMap<String, Instant>> = Mutex::new(BTreeMap::new());

/// The peer is too old to work with.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it runs a version of Kedge before 0.2.0; upgrade the cluster to 0.2.0 first (docs/upgrading.md)")]
pub struct OldKedge;

/// Whether an ApiVersions response to Kedge comes from an old node. Its last private API is the node API, whereas every listener of 0.2.0
/// and later has higher keys too: Scrub on a broker, and CompareLogs on a controller.
pub(crate) fn is_listed_by_old_node(apis: &[ApiVersion]) -> bool {
    apis.iter().map(|api| api.api_key).max() == Some(ApiKey::KEDGE_NODE.0)
}

/// Fails unless the sender of a request has identified itself on this connection as Kedge 0.2.0 or later.
///
/// The oldest voters do not identify themselves. They are not logged here, but when this node calls them: a voter whose connection was
/// reopened just before a request has not identified itself either, and does so before it tries again.
pub fn check_sender(context: &RequestContext) -> Result<(), OldKedge> {
    match context.client_software.as_deref().and_then(|software| software.split_once(' ')) {
        Some((KEDGE_SOFTWARE, version)) if version.starts_with("0.1.") => {
            report(format!("the node at {}", context.client_address));
            Err(OldKedge)
        }
        Some((KEDGE_SOFTWARE, _)) => Ok(()),
        _ => Err(OldKedge),
    }
}

/// Logs an old peer, at most once in [`REPORT_INTERVAL`].
pub(crate) fn report(peer: String) {
    if is_due(&mut REPORTED.lock(), &peer, Instant::now()) {
        error!("cannot work with {peer}: {OldKedge}");
    }
}

fn is_due(reported: &mut BTreeMap<String, Instant>, peer: &str, now: Instant) -> bool {
    reported.retain(|_, at| now < *at + REPORT_INTERVAL);
    let is_due = !reported.contains_key(peer);
    if is_due {
        reported.insert(peer.to_owned(), now);
    }
    is_due
}

impl ApiTable {
    /// The table of a fake node that serves the node API, and must not be taken for an old one.
    pub fn of_current_node_for_test() -> ApiTable {
        let mut table = ApiTable::new();
        table.serve_private(ApiKey::KEDGE_SCRUB, Operation::ClusterAction, |_, body| ready(Ok(body)));
        table
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use kedge_protocol::messages::{MetadataRequest, MetadataResponse};

    use super::*;
    use crate::{
        client::{ClientError, NodeConnection},
        connector::{SharedConnector, memory::MemoryNetwork},
        lines_for_test::LinesForTest,
        listener::{self, ListenerShared, RunningListener},
        node_api::{self, NodeCallError},
    };

    const TIMEOUT: Duration = Duration::from_secs(5);

    /// Lists the private APIs of an old controller. Each test has its own address, because reports are per process.
    fn start_old_node(address: &str) -> (SharedConnector, RunningListener) {
        let mut apis = ApiTable::new();
        apis.serve(0..=0, |_, _: MetadataRequest| async { MetadataResponse::default().into() });
        for key in [ApiKey::KEDGE_RAFT, ApiKey::KEDGE_NODE] {
            apis.serve_private(key, Operation::ClusterAction, |_, _| ready(Ok(Bytes::from_static(b"null"))));
        }
        let network = MemoryNetwork::new(|| Duration::from_millis(1));
        let incoming = network.listen(address.parse().unwrap()).unwrap();
        let node = listener::start(incoming, ListenerShared::for_test("L", apis)).unwrap();
        (network.connector([10, 0, 0, 1].into()), node)
    }

    #[tokio::test(start_paused = true)]
    async fn an_old_node_gets_only_kafkas_requests_and_is_not_taken_for_apache_kafka() {
        let address = "10.0.0.2:9093";
        let (connector, _node) = start_old_node(address);
        let connect = async || NodeConnection::connect(&connector, address, "1", TIMEOUT).await.unwrap();

        let answer = node_api::call::<_, ()>(&connector, address, &(), TIMEOUT).await.unwrap_err();
        assert!(matches!(answer, NodeCallError::Client { source: ClientError::OldKedge(_), .. }), "{answer:?}");
        assert!(!answer.is_foreign());

        let agreed = connect().await.agree(ApiKey::KEDGE_COMPARE_LOGS, 0..=0, TIMEOUT).await;
        assert!(matches!(agreed, Err(ClientError::OldKedge(_))), "{agreed:?}");

        let mut connection = connect().await;
        assert!(!connection.is_apache_voter(TIMEOUT).await.unwrap());
        let answer = connection.exchange(ApiKey::KEDGE_RAFT, 0, Bytes::new(), TIMEOUT).await;
        assert!(matches!(answer, Err(ClientError::OldKedge(_))));
        connection.call_newest(0..=0, &MetadataRequest::default(), TIMEOUT).await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn the_log_names_an_old_node_and_the_remedy_once() {
        let lines = LinesForTest::default();
        let _capture = lines.capture();
        let address = "10.0.0.3:9092";
        let (connector, _node) = start_old_node(address);
        for _ in 0..3 {
            let connection = NodeConnection::connect(&connector, address, "1", TIMEOUT).await.unwrap();
            node_api::served(&mut connection.meant_for(3), TIMEOUT).await.unwrap();
        }
        let message = "cannot work with node 3 at 10.0.0.3:9092: it runs a version of Kedge before 0.2.0; upgrade the \
                       cluster to 0.2.0 first";
        assert_eq!(lines.text().matches(message).count(), 1, "{}", lines.text());
    }

    #[test]
    fn each_peer_is_reported_again_after_a_minute() {
        let (mut reported, start) = (BTreeMap::new(), Instant::now());
        let calls = [("a", 0), ("a", 59), ("b", 59), ("a", 60), ("b", 60)];
        let due = calls.map(|(peer, seconds)| is_due(&mut reported, peer, start + Duration::from_secs(seconds)));
        assert_eq!(due, [true, false, true, true, false]);
    }

    #[test]
    fn a_sender_has_to_be_kedge_0_2_0_or_later() {
        let is_accepted = |software: Option<&str>| {
            let client_software = software.map(Into::into);
            check_sender(&RequestContext { client_software, ..RequestContext::for_test(ApiKey::KEDGE_RAFT, 0) }).is_ok()
        };
        assert_eq!([None, Some("kedge 0.1.0"), Some("other 0.2.0")].map(is_accepted), [false; 3]);
        assert_eq!([Some("kedge 0.2.0"), Some("kedge 0.10.0"), Some("kedge 1.0.0")].map(is_accepted), [true; 3]);
    }
}
