//! A private API that returns a running node's [`Backup`]. Its name is MetadataBackup.
//!
//! Clients can reach a broker's listeners, so its answer has no [secrets](kedge_recovery::secrets). A controller's has them.

use std::{future::Future, sync::Arc, time::Duration};

use futures_util::future::join_all;
use kedge_api::{handlers::describe_configs::is_secret, services::Broker};
use kedge_cluster::metadata_source::SharedLineage;
use kedge_log::{PartitionLog, TopicPartition};
use kedge_metadata_state::Authority;
use kedge_net::{
    blocking::may_block,
    client::{ClientError, NodeConnection},
    clock::SharedClock,
    connector::SharedConnector,
    context::{Operation, RequestContext, Resource},
    dispatch::ApiTable,
    private_api::with_codec,
};
use kedge_protocol::{
    ApiKey,
    private_messages::{MetadataBackupRequest, MetadataBackupResponse},
};
use kedge_raft::{CodecError, RaftNode};
use kedge_recovery::{
    backup::{self, Backup, BackupError, BrokerState, Metadata, Replica},
    secrets,
};
use kedge_replica::Published;
use tokio::time::{timeout, timeout_at};

use super::broker_copy;
use crate::{node::Common, secret_changes::SecretChanges};

const ANSWERED: i8 = 0;
const REFUSED: i8 = 1;
/// A leader answers a fetch, and by default commits a record, several times in this period.
pub const LEADER_TIMEOUT: Duration = Duration::from_secs(2);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const BACKUP_TIMEOUT: Duration = Duration::from_secs(60);

/// Why a node has not returned a backup.
#[derive(Debug, thiserror::Error)]
pub enum NoBackup {
    #[error("it does not answer ({0})")]
    Unreachable(ClientError),
    #[error("it runs Apache Kafka")]
    OtherProgram,
    /// The node is running.
    #[error("{0}")]
    Failed(String),
}

fn serve<F>(apis: &mut ApiTable, take: impl Fn(&RequestContext) -> F + Send + Sync + 'static)
where
    F: Future<Output = Result<Backup, CodecError>> + Send + 'static,
{
    let handler = with_codec(move |context, _: MetadataBackupRequest| {
        let taking = context.authorize(Operation::ClusterAction, Resource::Cluster).then(|| take(&context));
        async move {
            let taken = match taking {
                Some(taking) => taking.await.map_err(|error| error.to_string()),
                None => Err(format!("{} needs the permission ClusterAction on the cluster", context.principal)),
            };
            let (status, body) = match taken {
                Ok(backup) => (ANSWERED, may_block(|| backup::encode(&[backup]))),
                Err(reason) => (REFUSED, reason.into_bytes()),
            };
            Ok(MetadataBackupResponse { status, body: body.into() })
        }
    });
    apis.serve_private_checked_by_handler(ApiKey::KEDGE_METADATA_BACKUP, handler);
}

pub(crate) fn serve_on_controller(apis: &mut ApiTable, raft: RaftNode, cluster_id: String, clock: SharedClock) {
    serve(apis, move |_| {
        let raft = raft.clone();
        let cluster_id = cluster_id.clone();
        let created_ms = clock.now_ms();
        async move {
            let has_leader = timeout(LEADER_TIMEOUT, has_leader(&raft)).await.unwrap_or(false);
            let committed = raft.metadata_log().committed();
            let has_metadata = committed.image.features.metadata_version.is_some();
            let metadata = has_metadata.then(|| may_block(|| Metadata::new(&committed))).transpose()?;
            let node_id = raft.node_id();
            Ok(Backup { cluster_id, node_id, created_ms, metadata, broker: None, has_leader, kedge_version: None })
        }
    });
}

/// A voter names a leader for some time after it is gone, so only a new sign of that leader counts.
async fn has_leader(raft: &RaftNode) -> bool {
    if let Some(epoch) = raft.established_epoch() {
        return raft.confirm_leadership(epoch).await;
    }
    let log = raft.metadata_log();
    let end_offset = log.high_watermark();
    if log.leader_and_epoch().leader_id.is_some() {
        log.wait_for_growth(end_offset, LEADER_TIMEOUT).await;
    }
    log.high_watermark() > end_offset
}

pub(crate) fn serve_on_broker(apis: &mut ApiTable, broker: Arc<Broker>, common: &Common) {
    let (caught_up_at, secret_changes) = (common.caught_up_at.clone(), common.secret_changes.clone());
    let lineage = common.lineage.clone();
    serve(apis, move |context| {
        let (broker, secret_changes, lineage) = (broker.clone(), secret_changes.clone(), lineage.clone());
        let listener_name = Some(context.listener_name.to_string());
        let mut fetches = caught_up_at.subscribe();
        let deadline = *fetches.borrow() + LEADER_TIMEOUT;
        async move {
            let has_fetched = timeout_at(deadline, fetches.changed()).await.is_ok();
            may_block(|| {
                let published = broker.image.load();
                let is_on_zookeeper = published.stamp.authority == Authority::ZooKeeper;
                let replicas = broker.replicas.logs().partitions().into_iter().map(replica).collect();
                Ok(Backup {
                    broker: Some(BrokerState { is_running: true, is_on_zookeeper, listener_name, replicas }),
                    has_leader: has_fetched && !is_on_zookeeper,
                    ..take_without_secrets(&broker, &published, &secret_changes, &lineage)?
                })
            })
        }
    });
}

/// The secrets are removed before anything is computed from the image, because the fingerprint has a checksum of configs.
fn take_without_secrets(
    broker: &Broker,
    published: &Published,
    changes: &SecretChanges,
    lineage: &SharedLineage,
) -> Result<Backup, CodecError> {
    let Some((image, withheld)) = secrets::withhold(&published.image, is_secret, changes.unchanged_since_offset())
    else {
        return broker_copy::take(broker, published, lineage);
    };
    let mut backup = broker_copy::take(broker, &Published { image: Arc::new(image), stamp: published.stamp }, lineage)?;
    if let Some(metadata) = &mut backup.metadata {
        metadata.withheld = Some(withheld);
    }
    Ok(backup)
}

fn replica((TopicPartition { topic, partition }, log): (TopicPartition, Arc<PartitionLog>)) -> Replica {
    Replica {
        topic,
        topic_id: log.topic_id().map(|id| id.to_string()),
        partition,
        last_epoch: log.latest_leader_epoch().unwrap_or(-1),
        end_offset: log.log_end_offset(),
        may_be_new: false,
    }
}

/// Asks these nodes at the same time.
pub async fn ask_all(
    connector: &SharedConnector,
    addresses: impl IntoIterator<Item = String>,
) -> Vec<(String, Result<Backup, NoBackup>)> {
    let ask_one = |address: String| async move {
        let answer = ask(connector, &address, CONNECT_TIMEOUT).await;
        (address, answer)
    };
    join_all(addresses.into_iter().map(ask_one)).await
}

pub(super) async fn ask(
    connector: &SharedConnector,
    address: &str,
    connect_timeout: Duration,
) -> Result<Backup, NoBackup> {
    let not_connected = |error: ClientError| match error {
        ClientError::NotServed { .. } => NoBackup::OtherProgram,
        ClientError::OldKedge(old) => NoBackup::Failed(old.to_string()),
        error if error.is_refusal() => NoBackup::Failed(error.to_string()),
        error => NoBackup::Unreachable(error),
    };
    let connected = NodeConnection::connect(connector, address, "kedge-metadata-quorum", connect_timeout).await;
    let mut connection = connected.map_err(not_connected)?;
    let api_version =
        connection.agree(ApiKey::KEDGE_METADATA_BACKUP, 0..=0, connect_timeout).await.map_err(not_connected)?;
    let decoded = match connection.call(api_version, &MetadataBackupRequest {}, BACKUP_TIMEOUT).await {
        Ok(MetadataBackupResponse { status: ANSWERED, body }) => backup::decode(body),
        Ok(MetadataBackupResponse { status: REFUSED, body }) => {
            return Err(NoBackup::Failed(String::from_utf8_lossy(&body).into_owned()));
        }
        Ok(_) | Err(ClientError::Decode(_)) => Err(BackupError::UnknownFormat),
        Err(error) => return Err(NoBackup::Failed(error.to_string())),
    };
    let backup = decoded.and_then(|mut backups| backups.pop().ok_or(BackupError::NoBackup));
    backup.map_err(|error| NoBackup::Failed(error.to_string()))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use kedge_net::{
        connector::memory::MemoryNetwork,
        listener::{self, ListenerShared},
        node_api,
    };

    use super::*;
    use crate::private_api_tests::{ADDRESS, Node};

    #[tokio::test(start_paused = true)]
    async fn a_response_is_a_status_byte_and_then_the_backup_or_the_reason_as_in_0_2_0() {
        let backup = Backup {
            cluster_id: "c".into(),
            node_id: 1,
            created_ms: 2,
            metadata: None,
            broker: None,
            has_leader: true,
            kedge_version: None,
        };
        let answered = [b"\x00", &backup::encode(std::slice::from_ref(&backup))[..]].concat();
        let refusal = CodecError { what: "image", problem: "too large".to_owned() };
        let refused = b"\x01image: too large";
        for (taken, golden) in [(Ok(backup), &answered[..]), (Err(refusal), &refused[..])] {
            let mut apis = ApiTable::new();
            serve(&mut apis, move |_| std::future::ready(taken.clone()));
            let node = Node::serving(apis);
            assert_eq!(node.exchange(32_006, b"").await.unwrap(), golden);
            assert_eq!(node.exchange(32_006, b"ignored").await.unwrap(), golden);
        }

        let read = async |response: &[u8]| {
            let node = Node::answering(32_006, response);
            let answer = ask(&node.connector, ADDRESS, CONNECT_TIMEOUT).await;
            assert_eq!(node.requests(), [Bytes::new()]);
            answer.map(|backup| backup.node_id).map_err(|error| error.to_string())
        };
        assert_eq!(read(&answered).await, Ok(1));
        assert_eq!(read(refused).await, Err("image: too large".to_owned()));
        assert_eq!(read(b"\x01").await, Err(String::new()));
        for unknown in [&b""[..], b"\x02reason"] {
            assert_eq!(read(unknown).await, Err(BackupError::UnknownFormat.to_string()));
        }
    }

    /// A recovery goes on without a controller that is unreachable, and trusts the file of a broker that runs Apache Kafka.
    #[tokio::test(start_paused = true)]
    async fn a_node_before_0_2_0_counts_as_running_and_not_as_apache_kafka() {
        let (network, mut apis) = (MemoryNetwork::new(|| Duration::ZERO), ApiTable::new());
        node_api::serve(&mut apis, |_, ()| async {});
        let incoming = network.listen(([10, 0, 0, 2], 9093).into()).unwrap();
        let _node = listener::start(incoming, ListenerShared::for_test("L", apis)).unwrap();
        let answer = ask(&network.connector([10, 0, 0, 1].into()), "10.0.0.2:9093", CONNECT_TIMEOUT).await;
        assert!(matches!(answer, Err(NoBackup::Failed(reason)) if reason.contains("upgrade the cluster to 0.2.0")));
    }
}
