//! Parses Jolokia's requests, from the path of a GET or the JSON of a POST. Pure.

use serde_json::{Value, json};

use super::split_escaped;
use crate::object_name::{MalformedName, Pattern};

/// The most requests in one POST.
const CALLS_MAX: usize = 1000;
/// The most attributes that one request may name. No MBean has as many.
const ATTRIBUTES_MAX: usize = 100;

/// Why an HTTP request is no Jolokia request.
#[derive(Debug, thiserror::Error)]
pub(super) enum BadRequest {
    #[error("the body is not valid JSON: {0}")]
    Json(#[from] serde_json::Error),
    #[error("a bulk request can have at most {CALLS_MAX} requests, each with at most {ATTRIBUTES_MAX} attributes")]
    TooLarge,
    #[error("the type of a request must be read, search, list or version")]
    UnknownType,
    #[error("a read or search request needs an mbean")]
    NoMBean,
    #[error(transparent)]
    Name(#[from] MalformedName),
}

/// The processing parameters that Kedge applies.
#[derive(Clone, Copy, Debug)]
pub(super) struct Parameters {
    pub(super) sorts_keys: bool,
    pub(super) includes_request: bool,
    pub(super) ignores_errors: bool,
}

impl Parameters {
    /// These parameters, overridden by those that `lookup` finds under Jolokia's names.
    pub(super) fn with(self, lookup: impl Fn(&str) -> Option<String>) -> Parameters {
        let flag = |name: &str, default: bool| lookup(name).map_or(default, |value| value.eq_ignore_ascii_case("true"));
        Parameters {
            sorts_keys: flag("canonicalNaming", self.sorts_keys),
            includes_request: flag("includeRequest", self.includes_request),
            ignores_errors: flag("ignoreErrors", self.ignores_errors),
        }
    }
}

#[derive(Debug)]
pub(super) enum Operation {
    /// No attributes means all of them. With `is_single`, the response has the bare value of the only one.
    Read {
        mbean: Pattern,
        attributes: Vec<String>,
        is_single: bool,
    },
    Search(Pattern),
    List(Pattern),
    Version,
    /// Jolokia has it, but it changes something or goes to another server.
    Forbidden,
}

impl Operation {
    /// The MBeans that it needs.
    pub(super) fn pattern(&self) -> Option<&Pattern> {
        match self {
            Operation::Read { mbean, .. } | Operation::Search(mbean) | Operation::List(mbean) => Some(mbean),
            Operation::Version | Operation::Forbidden => None,
        }
    }
}

/// One of Jolokia's requests.
#[derive(Debug)]
pub(super) struct Call {
    pub(super) operation: Operation,
    /// Selects a part of the result.
    pub(super) path: Vec<String>,
    pub(super) parameters: Parameters,
    /// The request as the response repeats it. Telegraf finds its responses by that.
    pub(super) echo: Value,
}

impl Call {
    /// From `/TYPE/MBEAN/ATTRIBUTES/PATH`.
    pub(super) fn from_path(path: &str, parameters: Parameters) -> Result<Call, BadRequest> {
        let mut parts = split_escaped(path.trim_start_matches('/'), '/', '!').into_iter();
        let kind = parts.next().map_or_else(|| "version".to_owned(), |kind| kind.to_ascii_lowercase());
        let mut request = json!({ "type": kind });
        if kind != "list" {
            request["mbean"] = parts.next().into();
            request["attribute"] = parts.next().filter(|name| !name.is_empty() && name != "*").into();
        }
        let escaped: Vec<String> = parts.map(|part| part.replace('!', "!!").replace('/', "!/")).collect();
        request["path"] = escaped.join("/").into();
        Call::from_json(&request, parameters)
    }

    /// The requests in a body, and whether they came as a list.
    pub(super) fn from_body(body: &[u8], parameters: Parameters) -> Result<(Vec<Call>, bool), BadRequest> {
        match serde_json::from_slice(body)? {
            Value::Array(requests) if requests.len() > CALLS_MAX => Err(BadRequest::TooLarge),
            Value::Array(requests) => {
                let calls = requests.iter().map(|request| Call::from_json(request, parameters));
                Ok((calls.collect::<Result<_, _>>()?, true))
            }
            request => Ok((vec![Call::from_json(&request, parameters)?], false)),
        }
    }

    fn from_json(request: &Value, defaults: Parameters) -> Result<Call, BadRequest> {
        let parameters = defaults.with(|name| request["config"].get(name).map(text_of));
        let kind = request["type"].as_str().unwrap_or_default().to_ascii_lowercase();
        let path_text = request["path"].as_str().unwrap_or_default().trim_start_matches('/');
        let path = split_escaped(path_text, '/', '!');
        let mut echo = json!({ "type": kind });
        let mut mbean = || -> Result<Pattern, BadRequest> {
            let mbean = Pattern::parse(request["mbean"].as_str().ok_or(BadRequest::NoMBean)?)?;
            echo["mbean"] = mbean.to_text(parameters.sorts_keys || mbean.has_wildcards()).into();
            Ok(mbean)
        };
        let attribute = &match &request["attribute"] {
            Value::String(list) if list.contains(',') => list.split(',').collect(),
            other => other.clone(),
        };
        let operation = match kind.as_str() {
            _ if !request["target"].is_null() => Operation::Forbidden,
            "write" | "exec" | "notification" => Operation::Forbidden,
            "read" => {
                Operation::Read { mbean: mbean()?, attributes: names_in(attribute)?, is_single: attribute.is_string() }
            }
            "search" => Operation::Search(mbean()?),
            "list" => {
                let part = |index: usize| path.get(index).map_or("*", String::as_str);
                Operation::List(Pattern::parse(&format!("{}:{}", part(0), part(1)))?)
            }
            "version" => Operation::Version,
            _ => return Err(BadRequest::UnknownType),
        };
        if kind == "read" && !attribute.is_null() {
            echo["attribute"] = attribute.clone();
        }
        if !path.is_empty() && operation.pattern().is_some() {
            echo["path"] = path_text.into();
        }
        Ok(Call { operation, path, parameters, echo })
    }
}

fn names_in(attribute: &Value) -> Result<Vec<String>, BadRequest> {
    match attribute.as_array().map_or(std::slice::from_ref(attribute), Vec::as_slice) {
        names if names.len() > ATTRIBUTES_MAX => Err(BadRequest::TooLarge),
        names => Ok(names.iter().filter(|name| !name.is_null()).map(text_of).collect()),
    }
}

fn text_of(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
