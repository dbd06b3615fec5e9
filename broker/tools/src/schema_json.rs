//! Kafka's JSON form of records, as its dump tool prints it, made from the codec's schema files.

use std::{collections::BTreeMap, sync::LazyLock};

use bytes::Bytes;
use kedge_metadata_state::record::{HIDDEN, shown_config_value};
use kedge_protocol::{
    json::{complete, constant_name},
    wire::{DecodeError, Decoder},
};
use kedge_schema::Message;
use serde_json::{Map, Value};

/// Every message by its name.
static SCHEMAS: LazyLock<BTreeMap<String, Message>> = LazyLock::new(|| {
    let texts = [
        include_str!("../../protocol/schemas/metadata_records.schema"),
        include_str!("../../protocol/schemas/control_records.schema"),
        include_str!("../../protocol/schemas/group_records.schema"),
        include_str!("../../protocol/schemas/consumer_protocol.schema"),
        include_str!("../../protocol/schemas/transaction_records.schema"),
    ];
    let messages = texts.into_iter().flat_map(|text| kedge_schema::parse(text).expect("the schemas are well formed"));
    messages.map(|message| (message.name().to_owned(), message)).collect()
});

/// A record of `__cluster_metadata` from its frame: its type in Kafka's capitals, its version, its fields.
pub(crate) fn metadata_record(frame: Bytes) -> Result<Value, DecodeError> {
    let mut input = Decoder::new(frame);
    let (_frame_version, api_key, version) = (input.uvarint(), input.uvarint(), input.uvarint());
    input.check()?;
    let unknown = |what, value: u32| DecodeError::Unknown { what, value: i64::from(value) };
    let record_version = i16::try_from(version).map_err(|_| unknown("metadata record version", version))?;
    let is_meant = |schema: &&Message| schema.kind == "metadata" && schema.key.is_some_and(|key| key as u32 == api_key);
    let schema = SCHEMAS.values().find(is_meant).ok_or_else(|| unknown("metadata record type", api_key))?;
    if !schema.versions.contains(record_version) {
        return Err(unknown("metadata record version", version));
    }
    let mut data = complete(schema, &mut input, record_version)?;
    hide_secrets(schema.name(), &mut data);
    let mut json = Map::new();
    json.insert("type".to_owned(), constant_name(schema.name()).into());
    json.insert("version".to_owned(), record_version.into());
    json.insert("data".to_owned(), data);
    Ok(Value::Object(json))
}

/// People pass printouts on.
fn hide_secrets(record: &str, data: &mut Value) {
    if record == "UserScramCredentialRecord" {
        data["storedKey"] = HIDDEN.into();
        data["serverKey"] = HIDDEN.into();
    }
    if let ("ConfigRecord", Some(name), Some(value)) = (record, data["name"].as_str(), data["value"].as_str()) {
        data["value"] = shown_config_value(name, value).into();
    }
}

/// The fields of a named message in a version; None if the version is unknown.
pub(crate) fn message(name: &str, version: i16, body: Bytes) -> Option<Result<Value, DecodeError>> {
    let schema = SCHEMAS.get(name).expect("the dump tool asks for messages of its schemas");
    schema.versions.contains(version).then(|| complete(schema, &mut Decoder::new(body), version))
}

#[cfg(test)]
mod tests {
    use kedge_protocol::{
        Uuid,
        metadata_records::{BeginTransactionRecord, MetadataRecord, PartitionChangeRecord, PartitionRecord},
    };

    use super::*;

    fn json(record: MetadataRecord, record_version: i16) -> String {
        let mut frame = Vec::new();
        record.encode_frame(record_version, &mut frame).unwrap();
        metadata_record(frame.into()).unwrap().to_string()
    }

    #[test]
    fn fields_stand_in_the_order_of_the_schema_and_tagged_ones_only_if_set() {
        let partition = PartitionRecord {
            partition_id: 3,
            topic_id: Uuid::ONE,
            replicas: vec![1, 2],
            isr: vec![1],
            leader: 1,
            leader_recovery_state: 1,
            leader_epoch: 4,
            partition_epoch: 5,
            ..Default::default()
        };
        let change = PartitionChangeRecord { topic_id: Uuid::ONE, leader: -1, ..Default::default() };
        let lines = [
            json(MetadataRecord::Partition(partition), 0),
            json(MetadataRecord::PartitionChange(change), 2),
            json(MetadataRecord::BeginTransaction(BeginTransactionRecord { name: None }), 0),
        ];
        insta::assert_snapshot!(lines.join("\n"), @r#"
        {"type":"PARTITION_RECORD","version":0,"data":{"partitionId":3,"topicId":"AAAAAAAAAAAAAAAAAAAAAQ","replicas":[1,2],"isr":[1],"removingReplicas":[],"addingReplicas":[],"leader":1,"leaderRecoveryState":1,"leaderEpoch":4,"partitionEpoch":5}}
        {"type":"PARTITION_CHANGE_RECORD","version":2,"data":{"partitionId":-1,"topicId":"AAAAAAAAAAAAAAAAAAAAAQ","leader":-1}}
        {"type":"BEGIN_TRANSACTION_RECORD","version":0,"data":{}}
        "#);
    }

    #[test]
    fn damage_is_an_error() {
        assert!(metadata_record(Bytes::from_static(&[1, 12, 0, 17, b'm'])).is_err());
        assert!(metadata_record(Bytes::from_static(&[1, 99, 0])).is_err());
        assert!(metadata_record(Bytes::from_static(&[1, 12, 9])).is_err());
    }
}
