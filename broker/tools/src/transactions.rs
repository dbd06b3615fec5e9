//! `kedge transactions`: Kafka 3.9's `kafka-transactions.sh`. Rows come in the order of their names, where Apache's come as they are hashed.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::Write,
};

use clap::{Args, Subcommand};
use kedge_client::admin::{ANY_VERSION, AdminClient, Target};
use kedge_net::clock::{Clock as _, SystemClock};
use kedge_protocol::{
    ErrorCode,
    messages::{
        DescribeProducersRequest, DescribeProducersResponse, DescribeTransactionsRequest, DescribeTransactionsResponse,
        ListTransactionsRequest, ListTransactionsResponse, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
        describe_producers_request::TopicRequest,
        describe_producers_response::ProducerState,
        describe_transactions_response, list_transactions_response,
        write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic},
    },
};

use super::{Connection, ToolError, block_on, usage};
use crate::exception;

const MINUTE_MS: i64 = 60_000;

/// Arguments of `kedge transactions`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub struct TransactionsArgs {
    #[command(flatten)]
    connection: Connection,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Lists the transactional IDs on all transaction coordinators.
    List {
        /// Lists only transactions that started more than this number of milliseconds ago. A negative value lists all.
        #[arg(long, value_name = "MS", allow_negative_numbers = true, default_value_t = -1)]
        duration_filter: i64,
    },
    /// Shows the state of a transactional ID.
    Describe {
        /// Transactional ID to describe.
        #[arg(long, value_name = "ID", allow_hyphen_values = true)]
        transactional_id: String,
    },
    /// Shows the active producers of a partition.
    DescribeProducers {
        #[command(flatten)]
        place: Place,
        /// Queries the replica on this broker instead of the leader.
        #[arg(long, value_name = "ID")]
        broker_id: Option<i32>,
    },
    /// Aborts a hanging transaction in one partition.
    Abort(Abort),
    /// Finds hanging transactions: those that are open in a partition, but that no coordinator will complete.
    FindHanging(FindHanging),
}

#[derive(Debug, Args)]
struct Place {
    /// Topic name.
    #[arg(long, value_name = "TOPIC", allow_hyphen_values = true)]
    topic: String,
    /// Partition number.
    #[arg(long, value_name = "NUMBER")]
    partition: i32,
}

#[derive(Debug, Args)]
struct Abort {
    #[command(flatten)]
    place: Place,
    /// Start offset of the transaction, as shown by find-hanging.
    #[arg(long, value_name = "OFFSET", required_unless_present = "producer_id")]
    start_offset: Option<i64>,
    /// Producer ID of the transaction. Use it instead of --start-offset with brokers older than Kafka 3.0.
    #[arg(long, value_name = "ID", requires_all = ["producer_epoch", "coordinator_epoch"])]
    producer_id: Option<i64>,
    /// Producer epoch, for use with --producer-id.
    #[arg(long, value_name = "EPOCH")]
    producer_epoch: Option<i16>,
    /// Epoch of the coordinator that wrote the producer's last transaction marker, for use with --producer-id.
    #[arg(long, value_name = "EPOCH", allow_negative_numbers = true)]
    coordinator_epoch: Option<i32>,
}

#[derive(Debug, Args)]
struct FindHanging {
    /// Searches the replicas on this broker.
    #[arg(long, value_name = "ID", required_unless_present = "topic")]
    broker_id: Option<i32>,
    /// Reports only transactions that have had no writes for longer than this number of minutes.
    #[arg(long, value_name = "MINUTES", default_value_t = 15)]
    max_transaction_timeout: i32,
    /// Searches this topic.
    #[arg(long, value_name = "TOPIC", allow_hyphen_values = true)]
    topic: Option<String>,
    /// Searches only this partition of --topic.
    #[arg(long, value_name = "NUMBER", requires = "topic")]
    partition: Option<i32>,
}

type Rows = Vec<Vec<String>>;
/// Producers by topic and partition.
type Producers = BTreeMap<(String, i32), Vec<ProducerState>>;

macro_rules! row {
    ($($cell:expr),* $(,)?) => { vec![$($cell.to_string()),*] };
}

/// Runs one of the commands.
pub fn run(args: &TransactionsArgs, out: &mut impl Write) -> Result<(), ToolError> {
    let client = args.connection.client("kedge-transactions")?;
    let mut client = client.ok_or_else(|| usage("transactions", "argument --bootstrap-server is required"))?;
    let rows = block_on(async {
        match &args.command {
            Command::List { duration_filter } => list(&mut client, *duration_filter).await,
            Command::Describe { transactional_id } => describe(&mut client, transactional_id).await,
            Command::DescribeProducers { place, broker_id } => describe_producers(&mut client, place, *broker_id).await,
            Command::Abort(args) => abort(&mut client, args).await.map(|()| Rows::new()),
            Command::FindHanging(args) => find_hanging(&mut client, args).await,
        }
    })?;
    Ok(out.write_all(table(&rows).as_bytes())?)
}

/// Every cell as wide as its column, and a tab behind it.
fn table(rows: &Rows) -> String {
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
    let widths: Vec<usize> = (0..rows.first().map_or(0, Vec::len)).map(width).collect();
    let line = |row: &Vec<String>| {
        row.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}\t")).collect::<String>() + "\n"
    };
    rows.iter().map(line).collect()
}

/// Another broker has the answer, or this one will in a moment.
fn is_stale(error_code: i16) -> bool {
    use ErrorCode as E;
    matches!(
        E(error_code),
        E::NOT_COORDINATOR | E::COORDINATOR_LOAD_IN_PROGRESS | E::COORDINATOR_NOT_AVAILABLE | E::NOT_LEADER_OR_FOLLOWER
    )
}

fn checked(error_code: i16, what: impl std::fmt::Display) -> Result<(), ToolError> {
    if error_code == 0 { Ok(()) } else { Err(ToolError(format!("Failed to {what}: {}", exception(error_code, None)))) }
}

/// What every broker lists, with its id.
async fn listed(
    client: &mut AdminClient,
    request: ListTransactionsRequest,
) -> Result<Vec<(i32, list_transactions_response::TransactionState)>, ToolError> {
    client.metadata(Some(&[])).await?;
    let mut all = Vec::new();
    for broker_id in client.brokers().keys().copied().collect::<Vec<_>>() {
        let is_stale = |answer: &ListTransactionsResponse| is_stale(answer.error_code);
        let answer = client.call(Target::Broker(broker_id), ANY_VERSION, |_| request.clone(), is_stale).await?;
        checked(answer.error_code, format_args!("list transactions of broker {broker_id}"))?;
        all.extend(answer.transaction_states.into_iter().map(|state| (broker_id, state)));
    }
    all.sort_by(|left, right| left.1.transactional_id.cmp(&right.1.transactional_id));
    Ok(all)
}

async fn list(client: &mut AdminClient, duration_filter: i64) -> Result<Rows, ToolError> {
    let mut rows = vec![row!["TransactionalId", "Coordinator", "ProducerId", "TransactionState"]];
    for (broker_id, it) in listed(client, ListTransactionsRequest { duration_filter, ..Default::default() }).await? {
        rows.push(row![it.transactional_id, broker_id, it.producer_id, it.transaction_state]);
    }
    Ok(rows)
}

/// None if its coordinator does not know it.
async fn described(
    client: &mut AdminClient,
    transactional_id: &str,
) -> Result<Option<describe_transactions_response::TransactionState>, ToolError> {
    let make = |_| DescribeTransactionsRequest { transactional_ids: vec![transactional_id.to_owned()] };
    let is_stale =
        |answer: &DescribeTransactionsResponse| answer.transaction_states.iter().any(|it| is_stale(it.error_code));
    let answer = client.call(Target::CoordinatorOfTransaction(transactional_id), ANY_VERSION, make, is_stale).await?;
    let state =
        answer.transaction_states.into_iter().find(|it| it.error_code != ErrorCode::TRANSACTIONAL_ID_NOT_FOUND.0);
    let what = format!("describe transaction state of transactional-id `{transactional_id}`");
    state.map(|state| checked(state.error_code, what).map(|()| state)).transpose()
}

async fn describe(client: &mut AdminClient, transactional_id: &str) -> Result<Rows, ToolError> {
    let unknown = || {
        ToolError(format!(
            "Failed to describe transaction state of transactional-id `{transactional_id}`: it could not be found"
        ))
    };
    let it = described(client, transactional_id).await?.ok_or_else(unknown)?;
    let start_ms = Some(it.transaction_start_time_ms).filter(|start_ms| *start_ms >= 0);
    let partitions = it
        .topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(|partition| format!("{}-{partition}", topic.topic)));
    Ok(vec![
        row![
            "CoordinatorId",
            "TransactionalId",
            "ProducerId",
            "ProducerEpoch",
            "TransactionState",
            "TransactionTimeoutMs",
            "CurrentTransactionStartTimeMs",
            "TransactionDurationMs",
            "TopicPartitions",
        ],
        row![
            client.coordinator_of_transaction(transactional_id),
            transactional_id,
            it.producer_id,
            it.producer_epoch,
            it.transaction_state,
            it.transaction_timeout_ms,
            or_none(start_ms),
            or_none(start_ms.map(|start_ms| SystemClock.now_ms() - start_ms)),
            partitions.collect::<Vec<_>>().join(","),
        ],
    ])
}

fn or_none(number: Option<i64>) -> String {
    number.map_or_else(|| "None".to_owned(), |number| number.to_string())
}

async fn producers(
    client: &mut AdminClient,
    target: Target<'_>,
    topics: Vec<TopicRequest>,
) -> Result<Producers, ToolError> {
    let is_stale = |answer: &DescribeProducersResponse| {
        let mut partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
        matches!(target, Target::LeaderOf(..)) && partitions.any(|it| is_stale(it.error_code))
    };
    let answer =
        client.call(target, ANY_VERSION, |_| DescribeProducersRequest { topics: topics.clone() }, is_stale).await?;
    let mut all = Producers::new();
    for topic in answer.topics {
        for it in topic.partitions {
            checked(
                it.error_code,
                format_args!("describe producers for partition {}-{}", topic.name, it.partition_index),
            )?;
            all.insert((topic.name.clone(), it.partition_index), it.active_producers);
        }
    }
    Ok(all)
}

async fn producers_of(
    client: &mut AdminClient,
    place: &Place,
    broker_id: Option<i32>,
) -> Result<Vec<ProducerState>, ToolError> {
    let target = broker_id.map_or(Target::LeaderOf(&place.topic, place.partition), Target::Broker);
    let topics = vec![TopicRequest { name: place.topic.clone(), partition_indexes: vec![place.partition] }];
    Ok(producers(client, target, topics).await?.into_values().flatten().collect())
}

async fn describe_producers(
    client: &mut AdminClient,
    place: &Place,
    broker_id: Option<i32>,
) -> Result<Rows, ToolError> {
    let mut rows = vec![row![
        "ProducerId",
        "ProducerEpoch",
        "LatestCoordinatorEpoch",
        "LastSequence",
        "LastTimestamp",
        "CurrentTransactionStartOffset"
    ]];
    for it in producers_of(client, place, broker_id).await? {
        let start_offset = or_none(Some(it.current_txn_start_offset).filter(|offset| *offset >= 0));
        rows.push(row![
            it.producer_id,
            it.producer_epoch,
            it.coordinator_epoch,
            it.last_sequence,
            it.last_timestamp,
            start_offset
        ]);
    }
    Ok(rows)
}

async fn abort(client: &mut AdminClient, args: &Abort) -> Result<(), ToolError> {
    let Place { topic, partition } = &args.place;
    let (producer_id, producer_epoch, coordinator_epoch) = match args.start_offset {
        None => {
            (args.producer_id.unwrap_or(-1), args.producer_epoch.unwrap_or(-1), args.coordinator_epoch.unwrap_or(-1))
        }
        Some(offset) => {
            let mut producers = producers_of(client, &args.place, None).await?.into_iter();
            let none = || {
                ToolError(format!(
                    "Could not find any open transactions starting at offset {offset} on partition {topic}-{partition}"
                ))
            };
            let found = producers.find(|it| offset >= 0 && it.current_txn_start_offset == offset).ok_or_else(none)?;
            (found.producer_id, found.producer_epoch as i16, found.coordinator_epoch)
        }
    };
    let marker = WritableTxnMarker {
        producer_id,
        producer_epoch,
        transaction_result: false,
        topics: vec![WritableTxnMarkerTopic { name: topic.clone(), partition_indexes: vec![*partition] }],
        // No coordinator has a lower one, so none is fenced by it.
        coordinator_epoch: coordinator_epoch.max(0),
        transaction_version: 0,
    };
    let code = |answer: &WriteTxnMarkersResponse| {
        let mut partitions =
            answer.markers.iter().flat_map(|marker| &marker.topics).flat_map(|topic| &topic.partitions);
        partitions.next().map_or(ErrorCode::UNKNOWN_SERVER_ERROR.0, |partition| partition.error_code)
    };
    let make = |_| WriteTxnMarkersRequest { markers: vec![marker.clone()] };
    let answer =
        client.call(Target::LeaderOf(topic, *partition), ANY_VERSION, make, |answer| is_stale(code(answer))).await?;
    checked(code(&answer), format_args!("abort the transaction of producer {producer_id} in {topic}-{partition}"))
}

async fn find_hanging(client: &mut AdminClient, args: &FindHanging) -> Result<Rows, ToolError> {
    let mut by_broker: BTreeMap<i32, Vec<TopicRequest>> = BTreeMap::new();
    for topic in client.metadata(args.topic.as_ref().map(std::slice::from_ref)).await?.topics {
        let name = topic.name.unwrap_or_default();
        checked(topic.error_code, format_args!("describe topic {name}"))?;
        for it in topic.partitions.iter().filter(|it| args.partition.is_none_or(|asked| asked == it.partition_index)) {
            let broker_id = args.broker_id.unwrap_or(it.leader_id);
            if broker_id < 0 {
                checked(
                    ErrorCode::LEADER_NOT_AVAILABLE.0,
                    format_args!("describe producers for partition {name}-{}", it.partition_index),
                )?;
            }
            if it.replica_nodes.contains(&broker_id) {
                by_broker
                    .entry(broker_id)
                    .or_default()
                    .push(TopicRequest { name: name.clone(), partition_indexes: vec![it.partition_index] });
            }
        }
    }
    if let Some(broker_id) = args.broker_id.filter(|broker_id| !client.brokers().contains_key(broker_id)) {
        return Err(ToolError(format!("Failed to describe producers: broker {broker_id} is not alive")));
    }
    let mut open = Producers::new();
    for (broker_id, topics) in by_broker {
        open.extend(producers(client, Target::Broker(broker_id), topics).await?);
    }
    let now_ms = SystemClock.now_ms();
    let is_late = |it: &ProducerState| {
        it.current_txn_start_offset >= 0
            && now_ms.saturating_sub(it.last_timestamp) > i64::from(args.max_transaction_timeout) * MINUTE_MS
    };
    open.values_mut().for_each(|producers| producers.retain(is_late));
    let producer_ids: BTreeSet<i64> = open.values().flatten().map(|it| it.producer_id).collect();
    // Where a coordinator will write a marker.
    let mut due = BTreeSet::new();
    if !producer_ids.is_empty() {
        let request =
            ListTransactionsRequest { producer_id_filters: producer_ids.into_iter().collect(), ..Default::default() };
        for (_, it) in listed(client, request).await? {
            for topic in described(client, &it.transactional_id).await?.into_iter().flat_map(|state| state.topics) {
                due.extend(
                    topic.partitions.iter().map(|partition| (it.producer_id, (topic.topic.clone(), *partition))),
                );
            }
        }
    }
    let mut rows = vec![row![
        "Topic",
        "Partition",
        "ProducerId",
        "ProducerEpoch",
        "CoordinatorEpoch",
        "StartOffset",
        "LastTimestamp",
        "Duration(min)"
    ]];
    for (place, producers) in open {
        for it in producers.iter().filter(|it| !due.contains(&(it.producer_id, place.clone()))) {
            let minutes = now_ms.saturating_sub(it.last_timestamp) / MINUTE_MS;
            rows.push(row![
                place.0,
                place.1,
                it.producer_id,
                it.producer_epoch,
                it.coordinator_epoch,
                it.current_txn_start_offset,
                it.last_timestamp,
                minutes
            ]);
        }
    }
    Ok(rows)
}
