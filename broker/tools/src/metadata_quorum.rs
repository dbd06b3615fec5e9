//! `kedge metadata-quorum`: the commands and the output of Kafka 3.9's `kafka-metadata-quorum.sh`.

mod voters;

use std::{io::Write, path::PathBuf};

use clap::{Args, Subcommand};
use kedge_client::{
    admin::ANY_VERSION,
    admin::{BROKERS, CONTROLLERS},
    peer::{Peer, REQUEST_DEADLINE},
    servers,
};
use kedge_net::{
    clock::{Clock as _, SystemClock},
    connector::SharedConnector,
};
use kedge_protocol::{
    ErrorCode, Uuid,
    messages::{DescribeClusterRequest, DescribeQuorumResponse, describe_quorum_response as response},
};
use serde_json::Value;

use self::voters::{AddArgs, RemoveArgs};
use super::{ToolError, block_on};
use crate::{check, connector_by, usage};

/// How this tool names itself.
const CLIENT_ID: &str = "kedge-metadata-quorum";

/// How `kedge metadata-quorum` reaches the cluster.
#[derive(Debug, Args)]
pub struct QuorumConnection {
    /// Bootstrap servers to connect to: HOST:PORT pairs, separated by commas.
    #[arg(long, group = "bootstrap", value_delimiter = ',')]
    pub bootstrap_server: Vec<String>,
    /// Controllers to connect to: HOST:PORT pairs, separated by commas.
    #[arg(long, group = "bootstrap", value_delimiter = ',')]
    pub bootstrap_controller: Vec<String>,
    /// Properties file with client settings: security.protocol, ssl.* and sasl.*, as for Kafka's clients.
    #[arg(long, value_name = "FILE")]
    pub command_config: Option<PathBuf>,
    /// Properties file with client settings for --bootstrap-controller. The default is the file of --command-config.
    #[arg(long, value_name = "FILE")]
    pub controller_config: Option<PathBuf>,
}

impl QuorumConnection {
    /// The bootstrap addresses, and the connector for them.
    pub fn bootstrap(&self) -> Result<(Vec<String>, SharedConnector), ToolError> {
        let addresses = [&self.bootstrap_server[..], &self.bootstrap_controller].concat();
        if addresses.is_empty() {
            return Err(usage("metadata-quorum", "One of --bootstrap-server and --bootstrap-controller is required."));
        }
        let for_controllers = self.controller_config.as_deref().filter(|_| self.bootstrap_server.is_empty());
        let connector = connector_by(for_controllers.or(self.command_config.as_deref()))?;
        Ok((servers::resolve(&addresses.join(","))?, connector))
    }
}

/// The commands that Kafka's tool has too.
#[derive(Debug, Subcommand)]
pub enum QuorumCommand {
    /// Shows the leader, voters and observers of the quorum.
    Describe(DescribeArgs),
    /// Adds a running controller to the voters of a dynamic quorum. --command-config must be that controller's
    /// properties file.
    AddController(AddArgs),
    /// Removes a controller from the voters of a dynamic quorum.
    RemoveController(RemoveArgs),
}

#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("view").required(true)))]
pub struct DescribeArgs {
    /// Shows a summary of the quorum.
    #[arg(long, group = "view")]
    status: bool,
    /// Shows the replication state of each voter and observer.
    #[arg(long, group = "view")]
    replication: bool,
    /// With --replication, prints timestamps as "N ms ago".
    #[arg(long, requires = "replication")]
    human_readable: bool,
}

/// Describes the quorum, or changes its voters.
pub fn run(args: &QuorumConnection, command: &QuorumCommand, out: &mut impl Write) -> Result<(), ToolError> {
    let (addresses, connector) = args.bootstrap()?;
    let endpoint_type = if args.bootstrap_controller.is_empty() { BROKERS } else { CONTROLLERS };
    let cluster = voters::Cluster { connector: &connector, addresses: &addresses, endpoint_type };
    let describe = match command {
        QuorumCommand::Describe(describe) => describe,
        QuorumCommand::AddController(add) => {
            return block_on(voters::add(&cluster, add, args.command_config.as_deref(), out));
        }
        QuorumCommand::RemoveController(remove) => return block_on(voters::remove(&cluster, remove, out)),
    };
    let (quorum, _) = block_on(find_leader(&connector, &addresses, endpoint_type))?;
    let text = if describe.status {
        quorum.status()
    } else {
        quorum.replication(describe.human_readable.then(|| SystemClock.now_ms()))
    };
    Ok(out.write_all(text.as_bytes())?)
}

/// Why [`leader_at`] has found no leader.
#[derive(Debug, thiserror::Error)]
pub enum NoLeader {
    /// The controller has this other cluster ID.
    #[error("it belongs to cluster {0}")]
    OtherCluster(String),
    /// A request failed, or the controller knows no leader.
    #[error(transparent)]
    Unknown(#[from] ToolError),
}

/// The leader of the quorum of the controller at this address.
pub async fn leader_at(connector: &SharedConnector, address: &str, cluster_id: &str) -> Result<i32, NoLeader> {
    let (found, mut leader) = reach(connector, address, CONTROLLERS, CLIENT_ID).await?;
    if found != cluster_id {
        return Err(NoLeader::OtherCluster(found));
    }
    let described = leader.describe_quorum().await.map_err(ToolError::from)?;
    Ok(Quorum::read(found, described)?.partition.leader_id)
}

/// The quorum, and the node that has described it. A controller that is cut off, or has an outdated log, names a former leader or none.
async fn find_leader(
    connector: &SharedConnector,
    addresses: &[String],
    endpoint_type: i8,
) -> Result<(Quorum, Peer), ToolError> {
    first_answer(addresses, async |address| {
        let (cluster_id, mut node) = reach(connector, address, endpoint_type, CLIENT_ID).await?;
        Ok((Quorum::read(cluster_id, node.describe_quorum().await?)?, node))
    })
    .await
}

/// What the first node says that answers.
pub(crate) async fn first_answer<T>(
    addresses: &[String],
    ask: impl AsyncFn(&str) -> Result<T, ToolError>,
) -> Result<T, ToolError> {
    let mut last_error = ToolError::new("no bootstrap address was given");
    for address in addresses {
        match ask(address).await {
            Ok(answer) => return Ok(answer),
            Err(error) => last_error = ToolError(format!("{address}: {error}")),
        }
    }
    Err(last_error)
}

/// The cluster's id, and whom to ask the rest: that broker, or the leader of the controllers.
pub(crate) async fn reach(
    connector: &SharedConnector,
    address: &str,
    endpoint_type: i8,
    client_id: &str,
) -> Result<(String, Peer), ToolError> {
    let mut node = Peer::connect(connector, address, client_id).await?;
    let request = |api_version| DescribeClusterRequest {
        // Version 0 knows only brokers and cannot carry the field.
        endpoint_type: if api_version == 0 { BROKERS } else { endpoint_type },
        ..Default::default()
    };
    let cluster = node.call(ANY_VERSION, request, REQUEST_DEADLINE).await?;
    check(cluster.error_code, cluster.error_message)?;
    // Of the controllers only the leader can tell; a broker asks it by itself.
    let leader =
        cluster.brokers.iter().find(|node| endpoint_type == CONTROLLERS && node.broker_id == cluster.controller_id);
    if let Some(leader) = leader {
        node = Peer::connect(connector, &kedge_client::servers::address(&leader.host, leader.port), client_id).await?;
    }
    Ok((cluster.cluster_id, node))
}

/// A quorum as its leader described it.
struct Quorum {
    cluster_id: String,
    partition: response::PartitionData,
    nodes: Vec<response::Node>,
}

impl Quorum {
    fn read(cluster_id: String, described: DescribeQuorumResponse) -> Result<Quorum, ToolError> {
        check(described.error_code, described.error_message)?;
        let partition = described.topics.into_iter().flat_map(|topic| topic.partitions).next();
        let partition = partition.ok_or_else(|| ToolError::new("the response contains no partition"))?;
        if ErrorCode(partition.error_code) == ErrorCode::NOT_LEADER_OR_FOLLOWER {
            return Err(ToolError::new("it knows no leader of the quorum (NOT_LEADER_OR_FOLLOWER)"));
        }
        check(partition.error_code, partition.error_message.clone())?;
        if !partition.current_voters.iter().any(|voter| voter.replica_id == partition.leader_id) {
            return Err(ToolError(format!("the leader {} is not among the voters", partition.leader_id)));
        }
        Ok(Quorum { cluster_id, partition, nodes: described.nodes })
    }

    fn leader(&self) -> &response::ReplicaState {
        let is_leader = |voter: &&response::ReplicaState| voter.replica_id == self.partition.leader_id;
        self.partition.current_voters.iter().find(is_leader).expect("checked when it was read")
    }

    fn status(&self) -> String {
        let leader = self.leader();
        let slowest = self.partition.current_voters.iter().min_by_key(|voter| voter.log_end_offset);
        let slowest = slowest.expect("the leader is a voter");
        let (leader_time, slowest_time) = (leader.last_caught_up_timestamp, slowest.last_caught_up_timestamp);
        let lag_ms = match () {
            () if slowest.replica_id == leader.replica_id => 0,
            () if leader_time >= 0 && slowest_time >= 0 => leader_time - slowest_time,
            () => -1,
        };
        let rows = [
            ("ClusterId:", self.cluster_id.clone()),
            ("LeaderId:", self.partition.leader_id.to_string()),
            ("LeaderEpoch:", self.partition.leader_epoch.to_string()),
            ("HighWatermark:", self.partition.high_watermark.to_string()),
            ("MaxFollowerLag:", (leader.log_end_offset - slowest.log_end_offset).to_string()),
            ("MaxFollowerLagTimeMs:", lag_ms.to_string()),
            ("CurrentVoters:", self.replicas(&self.partition.current_voters)),
            ("CurrentObservers:", self.replicas(&self.partition.observers)),
        ];
        rows.map(|(label, value)| format!("{label:<24}{value}\n")).concat()
    }

    fn replicas(&self, replicas: &[response::ReplicaState]) -> String {
        let texts: Vec<String> = replicas.iter().map(|replica| self.replica(replica)).collect();
        format!("[{}]", texts.join(", "))
    }

    fn replica(&self, replica: &response::ReplicaState) -> String {
        let directory_id = match replica.replica_directory_id {
            Uuid::ZERO => "null".to_owned(),
            id => format!("\"{id}\""),
        };
        let node = self.nodes.iter().find(|node| node.node_id == replica.replica_id);
        let endpoints: Vec<String> = node
            .iter()
            .flat_map(|node| &node.listeners)
            .map(|listener| {
                let address = kedge_client::servers::address(&listener.host, listener.port);
                Value::from(format!("{}://{address}", listener.name)).to_string()
            })
            .collect();
        let endpoints = match endpoints.is_empty() {
            true => String::new(),
            false => format!(", \"endpoints\": [{}]", endpoints.join(", ")),
        };
        format!("{{\"id\": {}, \"directoryId\": {directory_id}{endpoints}}}", replica.replica_id)
    }

    /// A table; with `now_ms` times are printed as an age.
    fn replication(&self, now_ms: Option<i64>) -> String {
        let time = |timestamp_ms: i64| match now_ms {
            Some(now_ms) if timestamp_ms >= 0 => format!("{} ms ago", now_ms - timestamp_ms),
            _ => timestamp_ms.to_string(),
        };
        let leader = self.leader();
        let row = |replica: &response::ReplicaState, status: &str| {
            [
                replica.replica_id.to_string(),
                replica.replica_directory_id.to_string(),
                replica.log_end_offset.to_string(),
                (leader.log_end_offset - replica.log_end_offset).to_string(),
                time(replica.last_fetch_timestamp),
                time(replica.last_caught_up_timestamp),
                status.to_owned(),
            ]
        };
        let header =
            ["NodeId", "DirectoryId", "LogEndOffset", "Lag", "LastFetchTimestamp", "LastCaughtUpTimestamp", "Status"];
        let mut rows = vec![header.map(str::to_owned), row(leader, "Leader")];
        let followers = self.partition.current_voters.iter().filter(|voter| voter.replica_id != leader.replica_id);
        rows.extend(followers.map(|replica| row(replica, "Follower")));
        rows.extend(self.partition.observers.iter().map(|replica| row(replica, "Observer")));
        let mut text = String::new();
        for row in &rows {
            for (column, cell) in row.iter().enumerate() {
                let width = rows.iter().map(|row| row[column].len()).max().unwrap_or(0);
                text.push_str(&format!("{cell:<width$}\t"));
            }
            text.push('\n');
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use kedge_net::{
        connector,
        dispatch::ApiTable,
        listener::{self, ListenerShared, RunningListener},
    };
    use kedge_protocol::messages::{
        DescribeClusterResponse, DescribeQuorumRequest, describe_cluster_response::DescribeClusterBroker,
    };
    use tokio::net::TcpListener;

    use super::*;

    /// A controller of a cluster that `leader` leads, or itself if none is named.
    async fn controller(leader: Option<SocketAddr>) -> RunningListener {
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let leader_address = leader.unwrap_or_else(|| socket.local_addr().unwrap());
        let mut apis = ApiTable::new();
        apis.serve(0..=1, move |_, _: DescribeClusterRequest| async move {
            let (host, port) = (leader_address.ip().to_string(), i32::from(leader_address.port()));
            let brokers = vec![DescribeClusterBroker { broker_id: 3001, host, port, rack: None, ..Default::default() }];
            let cluster_id = "c".to_owned();
            DescribeClusterResponse { cluster_id, controller_id: 3001, brokers, ..Default::default() }.into()
        });
        apis.serve(0..=2, move |_, _: DescribeQuorumRequest| async move {
            let error = if leader.is_none() { ErrorCode::NONE } else { ErrorCode::NOT_LEADER_OR_FOLLOWER };
            let partitions = vec![response::PartitionData { error_code: error.0, ..quorum().partition }];
            let topics = vec![response::TopicData { partitions, ..Default::default() }];
            DescribeQuorumResponse { topics, ..Default::default() }.into()
        });
        listener::start(socket, ListenerShared::for_test("CONTROLLER", apis)).unwrap()
    }

    #[tokio::test]
    async fn the_leader_is_found_from_any_controller() {
        let leader = controller(None).await;
        let follower = controller(Some(leader.local_address)).await;
        let outdated = controller(Some(follower.local_address)).await;
        for asked in [&[&follower][..], &[&leader], &[&outdated, &follower]] {
            let addresses = Vec::from_iter(asked.iter().map(|it| it.local_address.to_string()));
            let answer = find_leader(&connector::plain(), &addresses, CONTROLLERS).await;
            let (quorum, _) = answer.unwrap_or_else(|error| panic!("{error}"));
            assert_eq!(quorum.cluster_id, "c");
        }
    }

    #[tokio::test]
    async fn another_cluster_is_told_from_a_quorum_without_a_leader() {
        let leader = controller(None).await;
        let follower = controller(Some(leader.local_address)).await;
        let outdated = controller(Some(follower.local_address)).await;
        let address = outdated.local_address.to_string();
        assert!(matches!(leader_at(&connector::plain(), &address, "c").await, Err(NoLeader::Unknown(_))));
        assert!(matches!(leader_at(&connector::plain(), &address, "d").await, Err(NoLeader::OtherCluster(_))));
    }

    fn quorum() -> Quorum {
        let replica = |replica_id, log_end_offset, time_ms| response::ReplicaState {
            replica_id,
            replica_directory_id: if replica_id == 3001 { Uuid::ONE } else { Uuid::ZERO },
            log_end_offset,
            last_fetch_timestamp: time_ms,
            last_caught_up_timestamp: time_ms,
        };
        let partition = response::PartitionData {
            leader_id: 3001,
            leader_epoch: 7,
            high_watermark: 41,
            current_voters: vec![replica(3000, 40, 900), replica(3001, 42, 1000), replica(3002, 42, -1)],
            observers: vec![replica(1, 41, 950)],
            ..Default::default()
        };
        let listener = response::Listener { name: "CONTROLLER".to_owned(), host: "host1".to_owned(), port: 9093 };
        let nodes = vec![response::Node { node_id: 3001, listeners: vec![listener] }];
        let described = DescribeQuorumResponse {
            topics: vec![response::TopicData {
                topic_name: "__cluster_metadata".to_owned(),
                partitions: vec![partition],
            }],
            nodes,
            ..Default::default()
        };
        Quorum::read("MkU3OEVBNTcwNTJENDM2Qg".to_owned(), described).unwrap_or_else(|error| panic!("{error}"))
    }

    #[test]
    fn status_and_replication_are_kafkas() {
        insta::assert_snapshot!(quorum().status(), @r#"
        ClusterId:              MkU3OEVBNTcwNTJENDM2Qg
        LeaderId:               3001
        LeaderEpoch:            7
        HighWatermark:          41
        MaxFollowerLag:         2
        MaxFollowerLagTimeMs:   100
        CurrentVoters:          [{"id": 3000, "directoryId": null}, {"id": 3001, "directoryId": "AAAAAAAAAAAAAAAAAAAAAQ", "endpoints": ["CONTROLLER://host1:9093"]}, {"id": 3002, "directoryId": null}]
        CurrentObservers:       [{"id": 1, "directoryId": null}]
        "#);
        // Every cell is followed by a tab; shown as an arrow, since snapshots lose blanks at line ends.
        let arrows = |text: String| text.replace('\t', "→");
        insta::assert_snapshot!(arrows(quorum().replication(None)));
        insta::assert_snapshot!(arrows(quorum().replication(Some(1010))));
    }

    #[test]
    fn a_refusal_is_told() {
        let described =
            DescribeQuorumResponse { error_code: ErrorCode::NOT_LEADER_OR_FOLLOWER.0, ..Default::default() };
        let refusal = Quorum::read(String::new(), described).err().map(|error| error.to_string());
        assert!(refusal.is_some_and(|text| text.contains("NOT_LEADER_OR_FOLLOWER")));
    }
}
