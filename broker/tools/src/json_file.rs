//! Parses the JSON files of the tools. An error names the field and shows the expected form.

use serde::de::DeserializeOwned;
use serde_json::Value;

/// Parses a document that has the form of `example`, which shows every field.
pub(crate) fn parse<T: DeserializeOwned>(text: &str, example: &Value) -> Result<T, String> {
    let document: Value = serde_json::from_str(text).map_err(|error| match text.trim_start().chars().next() {
        Some('{' | '[') | None => error.to_string(),
        // People often save the whole output of a tool.
        Some(_) => format!("{error}: the file must contain only the JSON document; remove any other text"),
    })?;
    let parsed = check_types(&document, example, "").and_then(|()| {
        serde_json::from_str(text).map_err(|error| match error.to_string().split_once(", expected ") {
            // The rest of the message names a Rust type.
            Some((problem, _)) => format!("{problem} at line {} column {}", error.line(), error.column()),
            None => error.to_string(),
        })
    });
    parsed.map_err(|problem| format!("{problem}. The expected form is {example}"))
}

/// Missing and null fields are left to the deserializer, which knows whether they are optional.
fn check_types(value: &Value, example: &Value, path: &str) -> Result<(), String> {
    match (value, example) {
        (Value::Object(_), Value::Object(fields)) => fields
            .iter()
            .filter(|(name, _)| !value[*name].is_null())
            .try_for_each(|(name, field)| check_types(&value[name], field, &format!("{path}.{name}"))),
        (Value::Array(items), Value::Array(_)) => items
            .iter()
            .enumerate()
            .try_for_each(|(index, item)| check_types(item, &example[0], &format!("{path}[{index}]"))),
        _ if type_name(value) == type_name(example) => Ok(()),
        _ => {
            let place = path.strip_prefix('.').unwrap_or("the document");
            Err(format!("{place} must be {}, but is {}", type_name(example), type_name(value)))
        }
    }
}

fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "a boolean",
        Value::Number(number) if number.is_f64() => "a decimal number",
        Value::Number(_) => "an integer",
        Value::String(_) => "a string",
        Value::Array(_) => "a list",
        Value::Object(_) => "an object",
    }
}
