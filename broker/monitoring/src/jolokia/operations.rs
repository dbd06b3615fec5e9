//! Answers Jolokia's requests from a page. Pure.

use std::collections::BTreeMap;

use serde_json::{Map, Value as Json, json};

use super::request::{Call, Operation};
use crate::{
    Page,
    mbean::{MBeans, Value},
    object_name::Pattern,
    page::Series,
};

/// The most work for one HTTP request: the MBeans that are compared with a pattern, plus the attributes of those that match.
const WORK_MAX: usize = 2_000_000;

/// Why a request has failed.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error("{0}")]
    NoMBean(String),
    #[error("No such attribute: {0}")]
    NoAttribute(String),
    #[error("Kedge answers only read, search, list and version requests for its own MBeans")]
    Forbidden,
    #[error("one HTTP request may examine at most {WORK_MAX} MBeans and attributes; use fewer or narrower patterns")]
    TooLarge,
}

impl Failure {
    fn to_json(&self) -> Json {
        let (status, error_type) = match self {
            Failure::NoMBean(_) => (404, "javax.management.InstanceNotFoundException"),
            Failure::NoAttribute(_) => (404, "javax.management.AttributeNotFoundException"),
            Failure::Forbidden => (403, "java.lang.SecurityException"),
            Failure::TooLarge => (400, "java.lang.IllegalArgumentException"),
        };
        json!({ "error_type": error_type, "error": self.to_string(), "status": status })
    }
}

type Attributes<'a> = Vec<(&'static str, Value<'a>)>;

/// Answers the calls of one HTTP request.
pub(super) struct Responder<'a> {
    families: Vec<(MBeans, &'a [Series])>,
    now_seconds: i64,
    work_left: usize,
}

impl<'a> Responder<'a> {
    pub(super) fn new(page: &'a Page, now_seconds: i64) -> Responder<'a> {
        let families = page.families().filter_map(|(family, series)| Some((MBeans::of(family)?, series))).collect();
        Responder { families, now_seconds, work_left: WORK_MAX }
    }

    pub(super) fn respond(&mut self, call: &Call) -> Json {
        let mut response = match self.value_of(call) {
            Ok(value) => {
                let mut response = json!({ "status": 200, "timestamp": self.now_seconds });
                response["value"] = value;
                response
            }
            Err(failure) => failure.to_json(),
        };
        if call.parameters.includes_request {
            response["request"] = call.echo.clone();
        }
        response
    }

    fn value_of(&mut self, call: &Call) -> Result<Json, Failure> {
        let found = call.operation.pattern().map(|pattern| self.find(pattern, call.parameters.sorts_keys));
        let found = found.transpose()?.unwrap_or_default();
        match &call.operation {
            Operation::Read { mbean, .. } | Operation::List(mbean) if found.is_empty() => {
                Err(Failure::NoMBean(mbean.to_text(false)))
            }
            Operation::Read { mbean, attributes, .. } if mbean.has_wildcards() => {
                Ok(select(read_many(found, attributes)?, &call.path))
            }
            Operation::Read { attributes, is_single, .. } => {
                let mut values = named_values(found.into_values().flatten().collect(), attributes);
                for missing in attributes.iter().filter(|name| !values.contains_key(*name)).collect::<Vec<_>>() {
                    let failure = Failure::NoAttribute(missing.clone());
                    if *is_single || !call.parameters.ignores_errors {
                        return Err(failure);
                    }
                    values.insert(missing.clone(), format!("ERROR: {failure}").into());
                }
                let value = if *is_single { values[&attributes[0]].take() } else { values.into() };
                Ok(select(value, &call.path))
            }
            Operation::Search(_) => Ok(found.into_keys().collect()),
            Operation::List(pattern) => Ok(list(found, pattern, &call.path)),
            Operation::Version => Ok(json!({
                "agent": env!("CARGO_PKG_VERSION"),
                "protocol": "7.2",
                "config": {},
                "info": { "product": "Kedge", "version": env!("CARGO_PKG_VERSION") },
            })),
            Operation::Forbidden => Err(Failure::Forbidden),
        }
    }

    /// The attributes of each MBean that matches, by its name.
    fn find(&mut self, pattern: &Pattern, sorts_keys: bool) -> Result<BTreeMap<String, Attributes<'a>>, Failure> {
        let mut found: BTreeMap<String, Attributes<'a>> = BTreeMap::new();
        for (beans, all_series) in self.families.iter().filter(|(beans, _)| pattern.may_match(&beans.template)) {
            self.work_left = self.work_left.checked_sub(all_series.len()).ok_or(Failure::TooLarge)?;
            for series in all_series.iter().filter(|series| series.has_mbean) {
                let name = beans.name(&series.labels);
                if pattern.matches(&name) {
                    let attributes = beans.attributes(&series.reading);
                    self.work_left = self.work_left.checked_sub(attributes.len()).ok_or(Failure::TooLarge)?;
                    let name = if sorts_keys { name.canonical() } else { name };
                    found.entry(name.to_string()).or_default().extend(attributes);
                }
            }
        }
        Ok(found)
    }
}

/// The attributes with these names, or all if there are none.
fn named_values(attributes: Attributes<'_>, names: &[String]) -> Map<String, Json> {
    let to_json = |value: Value<'_>| match value {
        Value::Integer(value) => Json::from(value),
        Value::Double(value) => Json::from(value),
        Value::Text(value) => Json::from(value),
    };
    let named =
        attributes.into_iter().filter(|(name, _)| names.is_empty() || names.iter().any(|wanted| wanted == name));
    named.map(|(name, value)| (name.to_owned(), to_json(value))).collect()
}

/// Leaves out the MBeans that have none of the attributes.
fn read_many(found: BTreeMap<String, Attributes<'_>>, names: &[String]) -> Result<Json, Failure> {
    let beans = found.into_iter().map(|(bean, attributes)| (bean, named_values(attributes, names)));
    let beans =
        Map::from_iter(beans.filter(|(_, values)| !values.is_empty()).map(|(bean, values)| (bean, values.into())));
    if beans.is_empty() { Err(Failure::NoAttribute(names.join(", "))) } else { Ok(beans.into()) }
}

/// Describes MBeans by domain and keys.
fn list(found: BTreeMap<String, Attributes<'_>>, pattern: &Pattern, path: &[String]) -> Json {
    let describe = |(name, value): (&str, Value<'_>)| {
        let java_type = match value {
            Value::Integer(_) => "long",
            Value::Double(_) => "double",
            Value::Text(_) => "java.lang.String",
        };
        (name.to_owned(), json!({ "rw": false, "type": java_type, "desc": name }))
    };
    let mut domains = json!({});
    for (name, attributes) in found {
        let description = json!({ "attr": Map::from_iter(attributes.into_iter().map(describe)) });
        // The path can have the keys of this one MBean in any order.
        if !pattern.has_wildcards() {
            return select(description, path.get(2..).unwrap_or_default());
        }
        let (domain, keys) = name.split_once(':').expect("an object name has a domain");
        domains[domain][keys] = description;
    }
    select(domains, path)
}

/// The part of a value that a path names, or null. A `*` keeps a level, and continues in each of its entries.
fn select(value: Json, path: &[String]) -> Json {
    match (value, path.split_first()) {
        (value, None) => value,
        (Json::Object(entries), Some((key, rest))) if key == "*" => {
            let selected = entries.into_iter().map(|(key, value)| (key, select(value, rest)));
            selected.filter(|(_, value)| !value.is_null()).collect()
        }
        (Json::Object(mut entries), Some((key, rest))) => select(entries.remove(key).unwrap_or_default(), rest),
        _ => Json::Null,
    }
}
