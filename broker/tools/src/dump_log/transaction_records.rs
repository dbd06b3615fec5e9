//! Keys and values of `__transaction_state` as Kafka's `--transaction-log-decoder` prints them. Its partitions come in the order of a
//! Java hash table, these in the order of the record.

use kedge_protocol::{batch::RecordView, transaction_states};
use serde_json::Value;

use super::group_records::{version_of, versioned};

/// The texts of a record's key and value.
pub(super) fn texts(record: &RecordView<'_>) -> (Option<String>, Option<String>) {
    let key = record.key.unwrap_or_default();
    let Some((_, name)) = versioned("TransactionLogKey", key) else {
        return (Some(format!("unknown::version={}", version_of(key).unwrap_or(-1))), None);
    };
    let name = name["transactionalId"].as_str().unwrap_or_default();
    let value = match record.value {
        None => "<DELETE>".to_owned(),
        Some(value) => match versioned("TransactionLogValue", value) {
            Some((_, value)) => transaction(&value),
            None => format!("Error at offset {}, skipping. The record cannot be parsed", record.record_offset),
        },
    };
    (Some(format!("transaction_metadata::transactionalId={name}")), Some(value))
}

fn transaction(value: &Value) -> String {
    let state = value["transactionStatus"]
        .as_u64()
        .and_then(|state| transaction_states::NAMES.get(usize::try_from(state).ok()?));
    let topics = value["transactionPartitions"].as_array().into_iter().flatten();
    let partitions = topics.flat_map(|topic| {
        let name = topic["topic"].as_str().unwrap_or_default();
        topic["partitionIds"].as_array().into_iter().flatten().map(move |partition| format!("{name}-{partition}"))
    });
    format!(
        "producerId:{},producerEpoch:{},state={},partitions=[{}],txnLastUpdateTimestamp={},txnTimeoutMs={}",
        value["producerId"],
        value["producerEpoch"],
        state.unwrap_or(&"Unknown"),
        partitions.collect::<Vec<_>>().join(","),
        value["transactionLastUpdateTimestampMs"],
        value["transactionTimeoutMs"],
    )
}
