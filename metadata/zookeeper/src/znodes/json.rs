//! JSON as Kafka writes it, and what its readers take. Pure.

use serde_json::{Map, Value};

use super::Malformed;

/// The order in which Kafka's hash maps hand their keys to the JSON writer: by the slot of a power-of-two table that is
/// at most three quarters full. (Scala's mutable.HashMap and Java's ConcurrentHashMap agree on slots; keys that share
/// one come in the order of their hashes here, which is Scala's rule and, for a config's few keys, a guess at Java's.)
pub(super) fn table_order<'a>(keys: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let mut keys: Vec<&str> = keys.collect();
    let mut slots = 16;
    while keys.len() * 4 >= slots * 3 {
        slots *= 2;
    }
    keys.sort_by_key(|key| {
        let hash = key.encode_utf16().fold(0u32, |hash, unit| hash.wrapping_mul(31).wrapping_add(unit.into()));
        let spread = hash ^ (hash >> 16);
        (spread as usize & (slots - 1), *key)
    });
    keys
}

pub(super) fn text(value: &str) -> String {
    Value::from(value).to_string()
}

pub(super) fn joined(values: &[i32]) -> String {
    values.iter().map(i32::to_string).collect::<Vec<_>>().join(",")
}

pub(super) fn object(data: &[u8]) -> Result<Map<String, Value>, Malformed> {
    if data.is_empty() {
        return Err("the znode has no data".into());
    }
    match serde_json::from_slice(data) {
        Ok(Value::Object(document)) => Ok(document),
        Ok(_) => Err("the JSON is not an object".into()),
        Err(error) => Err(Malformed(format!("not JSON: {error}"))),
    }
}

pub(super) fn int(document: &Map<String, Value>, key: &str) -> Result<i32, Malformed> {
    let value = document.get(key).ok_or_else(|| format!("{key} is missing"))?;
    let number = value.as_i64().and_then(|number| i32::try_from(number).ok());
    number.ok_or_else(|| Malformed(format!("{key} is not a 32-bit integer: {value}")))
}

pub(super) fn string<'a>(document: &'a Map<String, Value>, key: &str) -> Result<&'a str, Malformed> {
    let value = document.get(key).ok_or_else(|| format!("{key} is missing"))?;
    value.as_str().ok_or_else(|| Malformed(format!("{key} is not a string: {value}")))
}

pub(super) fn array<'a>(document: &'a Map<String, Value>, key: &str) -> Result<&'a Vec<Value>, Malformed> {
    let value = document.get(key).ok_or_else(|| format!("{key} is missing"))?;
    value.as_array().ok_or_else(|| Malformed(format!("{key} is not a list")))
}

pub(super) fn ints(value: &Value) -> Option<Vec<i32>> {
    value.as_array()?.iter().map(|number| i32::try_from(number.as_i64()?).ok()).collect()
}
