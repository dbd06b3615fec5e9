//! Kafka's JSON form of messages, for the dump tool and the request log. Pure.
//!
//! The messages are read by their schemas. That is slower than the generated codec, but needs no code per message.

use std::sync::LazyLock;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use kedge_schema::{Field, Message, Type};
use serde_json::{Map, Value};

use crate::{
    ApiKey,
    generated::apis::API_SCHEMAS,
    wire::{DecodeError, Decoder},
};

/// How many values a redacted message may have. A string counts once more for every 16 bytes.
const REDACTED_VALUES_MAX: usize = 20_000;
/// The strings that can hold a secret or an application's data: config values, the errors that quote them, and offset metadata.
const HIDDEN_STRINGS: [&str; 4] = ["Value", "ErrorMessage", "Metadata", "CommittedMetadata"];
const FIELD: &str = "field of a dumped record";

static API_MESSAGES: LazyLock<Vec<Message>> = LazyLock::new(|| {
    API_SCHEMAS.iter().flat_map(|text| kedge_schema::parse(text).expect("the schemas are well formed")).collect()
});

/// All fields of a message.
///
/// # Errors
/// The bytes do not fit the schema.
pub fn complete(schema: &Message, input: &mut Decoder, version: i16) -> Result<Value, DecodeError> {
    Reader { schema, version, is_redacted: false, values_left: usize::MAX }.fields(schema.name(), input)
}

/// A request body that is safe to log. Of records and all other binary fields, it has only the size. Strings that can hold a
/// secret are hidden. None if the message is unknown, invalid or very large.
pub fn redacted_request(key: ApiKey, version: i16, input: &mut Decoder) -> Option<Value> {
    redacted("request", key, version, input)
}

/// Like [`redacted_request`], for a response body.
pub fn redacted_response(key: ApiKey, version: i16, input: &mut Decoder) -> Option<Value> {
    redacted("response", key, version, input)
}

fn redacted(kind: &str, key: ApiKey, version: i16, input: &mut Decoder) -> Option<Value> {
    let is_meant = |schema: &&Message| schema.key == Some(key.0) && schema.kind == kind;
    let schema = API_MESSAGES.iter().find(is_meant).filter(|schema| schema.versions.contains(version))?;
    Reader { schema, version, is_redacted: true, values_left: REDACTED_VALUES_MAX }.fields(schema.name(), input).ok()
}

/// Reads one message in one version.
struct Reader<'a> {
    schema: &'a Message,
    version: i16,
    is_redacted: bool,
    values_left: usize,
}

impl Reader<'_> {
    fn is_flexible(&self) -> bool {
        self.schema.first_flexible <= self.version
    }

    fn spend(&mut self, values: usize) -> Result<(), DecodeError> {
        let too_large = DecodeError::Unknown { what: "number of values", value: values as i64 };
        self.values_left = self.values_left.checked_sub(values).ok_or(too_large)?;
        Ok(())
    }

    fn fields(&mut self, owner: &str, input: &mut Decoder) -> Result<Value, DecodeError> {
        let owner = self.schema.structs.iter().find(|item| item.name == owner);
        let fields = &owner.expect("a schema names only its own structs").fields;
        let mut values: Vec<Option<Value>> = vec![None; fields.len()];
        for (field, value) in fields.iter().zip(&mut values) {
            if field.versions.contains(self.version) && !(self.is_flexible() && field.tag.is_some()) {
                *value = Some(self.field(field, input)?);
            }
        }
        let tags_count = if self.is_flexible() { input.tag_count() } else { 0 };
        for _ in 0..tags_count {
            let (tag, end) = input.tag();
            input.check()?;
            let known = |field: &Field| field.tag == Some(tag) && field.versions.contains(self.version);
            match fields.iter().position(known) {
                Some(index) => values[index] = Some(self.field(&fields[index], input)?),
                None => input.tag_skip(end),
            }
        }
        input.check()?;
        let named = fields.iter().zip(values).filter_map(|(field, value)| Some((self.name_of(field), value?)));
        Ok(Map::from_iter(named).into())
    }

    /// `LeaderEpoch` becomes `leaderEpoch`.
    fn name_of(&self, field: &Field) -> String {
        let (first, rest) = field.name.split_at(1);
        let is_size = self.is_redacted && matches!(field.ty, Type::Bytes | Type::Records);
        format!("{}{rest}{}", first.to_ascii_lowercase(), if is_size { "SizeInBytes" } else { "" })
    }

    fn field(&mut self, field: &Field, input: &mut Decoder) -> Result<Value, DecodeError> {
        let nullable = field.nullable.is_some_and(|versions| versions.contains(self.version));
        let Type::Array(element) = &field.ty else {
            let value = self.single(&field.ty, input, nullable)?;
            let is_hidden = self.is_redacted && value.is_string() && HIDDEN_STRINGS.contains(&field.name.as_str());
            return Ok(if is_hidden { "[hidden]".into() } else { value });
        };
        self.spend(1)?;
        let count = if self.is_flexible() { i64::from(input.uvarint()) - 1 } else { i64::from(input.i32()) };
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

    fn single(&mut self, ty: &Type, input: &mut Decoder, nullable: bool) -> Result<Value, DecodeError> {
        let flexible = self.is_flexible();
        let value: Value = match ty {
            Type::Fixed("bool") => input.bool().into(),
            Type::Fixed("i8") => input.i8().into(),
            Type::Fixed("i16") => input.i16().into(),
            Type::Fixed("u16") => input.u16().into(),
            Type::Fixed("i32") => input.i32().into(),
            Type::Fixed("u32") => input.u32().into(),
            Type::Fixed("i64") => input.i64().into(),
            Type::Fixed("f64") => input.f64().into(),
            Type::Fixed("uuid") => input.uuid().to_string().into(),
            Type::String => input.opt_string(flexible, nullable, FIELD).into(),
            Type::Bytes | Type::Records if self.is_redacted => {
                input.opt_records(flexible, nullable, FIELD).map(|bytes| bytes.size_bytes()).into()
            }
            Type::Bytes | Type::Records => {
                input.opt_bytes(flexible, nullable, FIELD).map(|bytes| BASE64_STANDARD.encode(bytes)).into()
            }
            Type::Struct(_) if nullable && input.i8() <= 0 => Value::Null,
            Type::Struct(name) => self.fields(name, input)?,
            Type::Fixed(_) | Type::Array(_) => unreachable!("no message of Kafka's has a field of {ty:?}"),
        };
        input.check()?;
        self.spend(1 + value.as_str().map_or(0, |text| text.len() / 16))?;
        Ok(value)
    }
}

/// `ZkMigrationStateRecord` becomes `ZK_MIGRATION_STATE_RECORD`.
pub fn constant_name(name: &str) -> String {
    let mut text = String::new();
    for c in name.chars() {
        if c.is_ascii_uppercase() && !text.is_empty() {
            text.push('_');
        }
        text.push(c.to_ascii_uppercase());
    }
    text
}

#[cfg(all(test, feature = "test-util"))]
mod tests {
    use super::*;
    use crate::{Message as _, catalog::MESSAGES, messages::*, split_mix::Random, wire::Encoder};

    #[test]
    fn every_version_of_every_api_can_be_logged() {
        let mut random = Random::new(1);
        for entry in MESSAGES.iter().filter(|entry| entry.group == "messages") {
            let read = if entry.is_request { redacted_request } else { redacted_response };
            for version in entry.min_version..=entry.max_version {
                let key = ApiKey(entry.key.unwrap());
                let bytes = (entry.sample)(version, &mut || random.next_u64()).unwrap();
                let mut input = Decoder::new(bytes.clone());
                assert!(
                    read(key, version, &mut input).is_some() && input.remaining() == 0,
                    "{} v{version}",
                    entry.name
                );
                if let Some(shorter) = bytes.len().checked_sub(1) {
                    assert_eq!(read(key, version, &mut Decoder::new(bytes.slice(..shorter))), None);
                }
            }
        }
    }

    #[test]
    fn config_values_and_binary_fields_are_hidden() {
        fn logged<R: crate::Request>(request: R) -> String {
            let mut out = Encoder::new();
            request.encode(0, &mut out).unwrap();
            redacted_request(R::KEY, 0, &mut Decoder::new(out.into_bytes())).unwrap().to_string()
        }
        assert_eq!(logged(SaslAuthenticateRequest { auth_bytes: "tiger".into() }), r#"{"authBytesSizeInBytes":5}"#);
        let config = alter_configs_request::AlterableConfig { name: "any".into(), value: Some("tiger".into()) };
        let resource = alter_configs_request::AlterConfigsResource { configs: vec![config], ..Default::default() };
        let line = logged(AlterConfigsRequest { resources: vec![resource], validate_only: false });
        assert!(line.contains(r#""configs":[{"name":"any","value":"[hidden]"}]"#), "{line}");
    }

    #[test]
    fn a_very_large_message_is_left_out() {
        let mut out = Encoder::new();
        DeleteGroupsRequest { groups_names: vec!["g".to_owned(); REDACTED_VALUES_MAX] }.encode(0, &mut out).unwrap();
        assert_eq!(redacted_request(ApiKey::DELETE_GROUPS, 0, &mut Decoder::new(out.into_bytes())), None);
    }
}
