//! Kafka's request log: a line of JSON for each request, at the DEBUG level of `kafka.request.logger`.
//!
//! Unlike in Kafka, no level shows records, credentials or config values. See [`kedge_protocol::json::redacted_request`].

use std::net::SocketAddr;

use bytes::{Bytes, BytesMut};
use kedge_protocol::{ApiKey, header::decode_response_header, json, wire::Decoder};
use serde_json::{Map, Value, json};
use tracing::{Level, debug};

use super::{Phase, RequestName, Sample, software_name_and_version};
use crate::{
    context::RequestContext,
    dispatch::read_header,
    reply::{Part, Reply},
};

const LOGGER: &str = "kafka.request.logger";
/// A larger response is logged with its error counts only.
const RESPONSE_BYTES_MAX: usize = 64 << 10;

/// The line of a request that is still in progress.
pub(crate) struct LogEntry {
    api_key: ApiKey,
    api_version: i16,
    fields: Value,
}

impl LogEntry {
    /// None unless the request log is on.
    pub(crate) fn begin(
        context: &RequestContext,
        frame: &Bytes,
        peer: SocketAddr,
        security_protocol: &str,
    ) -> Option<Box<LogEntry>> {
        if !tracing::event_enabled!(target: LOGGER, Level::DEBUG) {
            return None;
        }
        let RequestContext { api_key, api_version, .. } = *context;
        let (_, mut body) = read_header(frame.clone()).ok()?;
        let (software_name, software_version) = software_name_and_version(context.client_software.as_deref());
        let fields = json!({
            "isForwarded": api_key == ApiKey::ENVELOPE,
            "requestHeader": {
                "requestApiKey": api_key.0,
                "requestApiVersion": api_version,
                "correlationId": context.correlation_id,
                "clientId": context.client_id.as_deref(),
                "requestApiKeyName": json::constant_name(&RequestName::Api(api_key).label()),
            },
            "request": json::redacted_request(api_key, api_version, &mut body).unwrap_or_else(|| "".into()),
            "response": "",
            "connection": peer.to_string(),
            "securityProtocol": security_protocol,
            "principal": context.principal.to_string(),
            "listener": &*context.listener_name,
            "clientInformation": { "softwareName": software_name, "softwareVersion": software_version },
        });
        Some(Box::new(LogEntry { api_key, api_version, fields }))
    }

    pub(crate) fn add_response(&mut self, reply: &Reply) {
        if let Some(response) = self.decode_response(reply) {
            self.fields["response"] = response;
        }
    }

    fn decode_response(&self, reply: &Reply) -> Option<Value> {
        let mut frame = BytesMut::new();
        // The first part is the length of the frame.
        for part in reply.parts.iter().skip(1) {
            match part {
                Part::Bytes(bytes) if frame.len() + bytes.len() <= RESPONSE_BYTES_MAX => frame.extend_from_slice(bytes),
                _ => return None,
            }
        }
        let mut input = Decoder::new(frame.freeze());
        decode_response_header(self.api_key, self.api_version, &mut input).ok()?;
        json::redacted_response(self.api_key, self.api_version, &mut input)
    }

    pub(crate) fn write(mut self, sample: &Sample) {
        let milliseconds = |nanoseconds: u64| Value::from((nanoseconds / 1000) as f64 / 1000.0);
        self.fields["totalTimeMs"] = milliseconds(sample.phases_ns.iter().sum());
        for (name, phase) in [
            ("requestQueueTimeMs", Phase::RequestQueue),
            ("localTimeMs", Phase::Local),
            ("remoteTimeMs", Phase::Remote),
            ("responseQueueTimeMs", Phase::ResponseQueue),
            ("sendTimeMs", Phase::ResponseSend),
        ] {
            self.fields[name] = milliseconds(sample.phases_ns[phase as usize]);
        }
        self.fields["throttleTimeMs"] = sample.response.throttle_time_ms.into();
        let errors = sample.response.errors.iter().map(|(code, count)| (code.name().to_owned(), count.into()));
        self.fields["errorCounts"] = Map::from_iter(errors).into();
        debug!(target: LOGGER, "Completed request:{}", self.fields);
    }
}
