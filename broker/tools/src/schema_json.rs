//! Kafka's JSON form of records, as its dump tool prints it, made from the codec's schema files.
//!
//! A tool may be slower than the generated codec, and reading by the schema needs no code per record.

use std::{collections::BTreeMap, sync::LazyLock};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use bytes::Bytes;
use kedge_metadata_state::record::{HIDDEN, shown_config_value};
use kedge_protocol::wire::{DecodeError, Decoder};
use kedge_schema::{Field, Message, Type};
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
    let mut data = read(schema, &mut input, record_version)?;
    hide_secrets(schema.name(), &mut data);
    let mut json = Map::new();
    json.insert("type".to_owned(), capitals(schema.name()).into());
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
    schema.versions.contains(version).then(|| read(schema, &mut Decoder::new(body), version))
}

fn read(schema: &Message, input: &mut Decoder, version: i16) -> Result<Value, DecodeError> {
    let flexible = schema.first_flexible <= version;
    Reader { schema, version, flexible }.fields(schema.name(), input)
}

/// Reads one message in one version.
struct Reader<'a> {
    schema: &'a Message,
    version: i16,
    flexible: bool,
}

impl Reader<'_> {
    fn fields(&self, owner: &str, input: &mut Decoder) -> Result<Value, DecodeError> {
        let owner = self.schema.structs.iter().find(|item| item.name == owner);
        let fields = &owner.expect("a schema names only its own structs").fields;
        let mut values: Vec<Option<Value>> = vec![None; fields.len()];
        for (field, value) in fields.iter().zip(&mut values) {
            if field.versions.contains(self.version) && !(self.flexible && field.tag.is_some()) {
                *value = Some(self.field(field, input)?);
            }
        }
        if self.flexible {
            for _ in 0..input.uvarint() {
                let (tag, size_bytes) = (input.uvarint(), input.uvarint());
                input.check()?;
                let known = |field: &Field| field.tag == Some(tag) && field.versions.contains(self.version);
                match fields.iter().position(known) {
                    Some(index) => values[index] = Some(self.field(&fields[index], input)?),
                    // A later version's field; its length was checked against nothing yet, so it may run into the end.
                    None => {
                        for _ in 0..size_bytes {
                            input.i8();
                            input.check()?;
                        }
                    }
                }
            }
        }
        input.check()?;
        let named = fields.iter().zip(values).filter_map(|(field, value)| Some((camel_case(&field.name), value?)));
        Ok(Value::Object(named.collect()))
    }

    fn field(&self, field: &Field, input: &mut Decoder) -> Result<Value, DecodeError> {
        let nullable = field.nullable.is_some_and(|versions| versions.contains(self.version));
        let Type::Array(element) = &field.ty else { return self.single(&field.ty, input, nullable) };
        let count = if self.flexible { i64::from(input.uvarint()) - 1 } else { i64::from(input.i32()) };
        input.check()?;
        if count < 0 {
            return Ok(Value::Null);
        }
        let mut elements = Vec::new();
        for _ in 0..count {
            elements.push(self.single(element, input, false)?);
        }
        Ok(Value::Array(elements))
    }

    fn single(&self, ty: &Type, input: &mut Decoder, nullable: bool) -> Result<Value, DecodeError> {
        const FIELD: &str = "field of a dumped record";
        let value = match ty {
            Type::Fixed("bool") => input.bool().into(),
            Type::Fixed("i8") => input.i8().into(),
            Type::Fixed("i16") => input.i16().into(),
            Type::Fixed("u16") => input.u16().into(),
            Type::Fixed("i32") => input.i32().into(),
            Type::Fixed("u32") => input.u32().into(),
            Type::Fixed("i64") => input.i64().into(),
            Type::Fixed("f64") => input.f64().into(),
            Type::Fixed("uuid") => input.uuid().to_string().into(),
            Type::String => input.opt_string(self.flexible, nullable, FIELD).map_or(Value::Null, Value::String),
            Type::Bytes => input
                .opt_bytes(self.flexible, nullable, FIELD)
                .map_or(Value::Null, |bytes| BASE64_STANDARD.encode(bytes).into()),
            Type::Struct(_) if nullable && input.i8() <= 0 => Value::Null,
            Type::Struct(name) => self.fields(name, input)?,
            Type::Fixed(_) | Type::Records | Type::Array(_) => {
                unreachable!("no record of Kafka's has a field of {ty:?}")
            }
        };
        input.check()?;
        Ok(value)
    }
}

/// `LeaderEpoch` → `leaderEpoch`.
fn camel_case(name: &str) -> String {
    let mut chars = name.chars();
    chars.next().map(|first| first.to_ascii_lowercase()).into_iter().chain(chars).collect()
}

/// `ZkMigrationStateRecord` → `ZK_MIGRATION_STATE_RECORD`.
fn capitals(name: &str) -> String {
    let mut text = String::new();
    for c in name.chars() {
        if c.is_ascii_uppercase() && !text.is_empty() {
            text.push('_');
        }
        text.push(c.to_ascii_uppercase());
    }
    text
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
