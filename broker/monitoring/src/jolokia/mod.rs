//! Replaces Jolokia's JVM agent for the operations that change nothing: `read`, `search`, `list` and `version`.
//!
//! [`options`] reads the agent's settings, [`request`] parses GET and POST requests, and [`operations`] answers them.

mod operations;
mod options;
mod request;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use async_trait::async_trait;
use hyper::{Method, StatusCode};
use kedge_config::java_agents::JavaAgent;
use kedge_net::clock::SharedClock;
use parking_lot::Mutex;

pub(crate) use self::options::Options;
use self::{
    operations::Responder,
    request::{BadRequest, Call, Parameters},
};
use crate::{
    Registry,
    http::{Request, Response, Service, blocking, percent_decoded, query_values, text, typed},
    jvm::version_of,
    mbean::MBeans,
};

pub(crate) const NAME: &str = "Jolokia";
/// From this version on, Jolokia does not sort the keys of object names by default.
const FIRST_UNSORTED_VERSION: (u32, u32) = (2, 5);

/// See the module.
pub(crate) struct Jolokia {
    /// One request is answered at a time, which bounds the memory.
    registry: Mutex<Arc<Registry>>,
    clock: SharedClock,
    /// The path under which it answers, without a `/` at its end.
    context: String,
    defaults: Parameters,
}

impl Jolokia {
    pub(crate) fn new(agent: &JavaAgent, options: &Options, registry: Arc<Registry>, clock: SharedClock) -> Jolokia {
        let sorts_keys = version_of(agent).is_none_or(|version| version < FIRST_UNSORTED_VERSION);
        let defaults = Parameters { sorts_keys, includes_request: true, ignores_errors: false };
        Jolokia {
            registry: Mutex::new(registry),
            clock,
            context: options.get("agentContext").as_deref().unwrap_or("/jolokia").trim_end_matches('/').to_owned(),
            defaults: defaults.with(|name| options.get(name)),
        }
    }

    fn respond(&self, request: &Request) -> Result<String, BadRequest> {
        let registry = self.registry.lock();
        let parameters = self.defaults.with(|name| query_values(request, name).pop());
        let (calls, is_bulk) = if request.method() == Method::POST {
            Call::from_body(request.body(), parameters)?
        } else {
            let in_url = || percent_decoded(&request.uri().path()[self.context.len()..]);
            (vec![Call::from_path(&query_values(request, "p").pop().unwrap_or_else(in_url), parameters)?], false)
        };
        let patterns: Vec<_> = calls.iter().filter_map(|call| call.operation.pattern().cloned()).collect();
        let page = registry.page_with(move |family| {
            MBeans::of(family).is_some_and(|beans| patterns.iter().any(|pattern| pattern.may_match(&beans.template)))
        });
        let mut responder = Responder::new(&page, self.clock.now_ms() / 1000);
        let responses: Vec<String> = calls.iter().map(|call| responder.respond(call).to_string()).collect();
        Ok(if is_bulk { format!("[{}]", responses.join(",")) } else { responses.concat() })
    }
}

#[async_trait]
impl Service for Jolokia {
    fn has_path(&self, path: &str) -> bool {
        path.strip_prefix(&self.context).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    }

    async fn answer(self: Arc<Self>, request: Request) -> Response {
        if !matches!(*request.method(), Method::GET | Method::HEAD | Method::POST) {
            return text(StatusCode::METHOD_NOT_ALLOWED, "only GET and POST\n");
        }
        blocking(move || match self.respond(&request) {
            Ok(json) => typed(StatusCode::OK, "application/json; charset=utf-8", json),
            Err(problem) => text(StatusCode::BAD_REQUEST, format!("{problem}\n")),
        })
        .await
    }
}

/// Splits at each `separator` that does not follow `escape`, and removes the escapes.
fn split_escaped(text: &str, separator: char, escape: char) -> Vec<String> {
    let mut parts = Vec::new();
    let mut part = String::new();
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        match c {
            _ if c == escape => part.extend(chars.next()),
            _ if c == separator => parts.push(std::mem::take(&mut part)),
            _ => part.push(c),
        }
    }
    parts.extend(Some(part).filter(|last| !last.is_empty()));
    parts
}
