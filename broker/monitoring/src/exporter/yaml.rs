//! Reads jmx_exporter's file as its Java library would. Errors name the key but never the value, which may be a password. Pure.

use serde_json::Value;

use crate::error::AgentError;

/// A parsed file. Unlike the YAML library's own value, JSON's accepts a repeated key and keeps the last one, as Java does.
pub(super) struct Document(Value);

impl Document {
    pub(super) fn parse(text: &str) -> Result<Document, AgentError> {
        let value: Value = serde_yaml_ng::from_str(text).map_err(|error| {
            let place = error.location().map(|it| format!(" at line {}, column {}", it.line(), it.column()));
            // The parser's own complaints quote nothing, but those about a value do.
            let reason = Some(error.to_string()).filter(|reason| !reason.contains(['"', '`']));
            AgentError::Syntax(match reason {
                Some(reason) => format!("invalid YAML: {reason}"),
                None => format!("invalid YAML{}", place.unwrap_or_default()),
            })
        })?;
        match value {
            Value::Object(_) | Value::Null => Ok(Document(value)),
            _ => Err(AgentError::Syntax("the file must contain keys with values, such as rules".to_owned())),
        }
    }

    pub(super) fn root(&self) -> Node<'_> {
        Node { path: String::new(), value: Some(&self.0) }
    }
}

/// A place in the file, which may be absent.
#[derive(PartialEq)]
pub(super) struct Node<'a> {
    pub(super) path: String,
    value: Option<&'a Value>,
}

/// The entries of a mapping, followed by those that its `<<` key merges in.
fn entries(value: &Value) -> Vec<(&str, &Value)> {
    let own = value.as_object().into_iter().flatten().filter(|(key, _)| *key != "<<");
    let merged = value.get("<<").map(|merged| merged.as_array().map_or(std::slice::from_ref(merged), Vec::as_slice));
    own.map(|(key, value)| (key.as_str(), value)).chain(merged.into_iter().flatten().flat_map(entries)).collect()
}

impl<'a> Node<'a> {
    /// Whether the key is in the file, even without a value.
    pub(super) fn exists(&self) -> bool {
        self.value.is_some()
    }

    pub(super) fn get(&self, key: &str) -> Node<'a> {
        let entry = self.value.into_iter().flat_map(entries).find(|(name, _)| *name == key);
        let dot = if self.path.is_empty() { "" } else { "." };
        Node { path: format!("{}{dot}{key}", self.path), value: entry.map(|(_, value)| value) }
    }

    pub(super) fn invalid(&self, problem: impl ToString) -> AgentError {
        AgentError::invalid(&self.path, problem)
    }

    /// The keys of a mapping, sorted.
    pub(super) fn keys(&self) -> Result<Vec<&'a str>, AgentError> {
        if !matches!(self.value, None | Some(Value::Null | Value::Object(_))) {
            return Err(self.invalid("it must contain keys with values"));
        }
        let mut keys: Vec<&str> = self.value.into_iter().flat_map(entries).map(|(key, _)| key).collect();
        keys.sort_unstable();
        keys.dedup();
        Ok(keys)
    }

    /// The items of a list.
    pub(super) fn items(&self) -> Result<Vec<Node<'a>>, AgentError> {
        let item = |(index, value)| Node { path: format!("{}[{index}]", self.path), value: Some(value) };
        match self.value {
            None => Ok(Vec::new()),
            Some(Value::Array(items)) => Ok(items.iter().enumerate().map(item).collect()),
            Some(_) => Err(self.invalid("it must be a list")),
        }
    }

    pub(super) fn text(&self) -> Result<Option<String>, AgentError> {
        match self.value {
            None | Some(Value::Null) => Ok(None),
            Some(Value::String(text)) => Ok(Some(text.clone())),
            Some(Value::Array(_) | Value::Object(_)) => Err(self.invalid("it must be a single value")),
            Some(other) => Ok(Some(other.to_string())),
        }
    }

    pub(super) fn required_text(&self) -> Result<String, AgentError> {
        self.text()?.filter(|text| !text.trim().is_empty()).ok_or_else(|| self.invalid("it needs a value"))
    }

    /// False if it is absent. Java's library reads YAML 1.1, which has more words for true and false.
    pub(super) fn is_true(&self) -> Result<bool, AgentError> {
        match self.text()?.map(|text| text.to_ascii_lowercase()).as_deref() {
            Some("true" | "yes" | "on") => Ok(true),
            Some("false" | "no" | "off") => Ok(false),
            None if !self.exists() => Ok(false),
            _ => Err(self.invalid("it must be true or false")),
        }
    }
}
