//! The producer properties that the tools honour, with the defaults of Kafka 3.9's Java producer. Pure.

use std::time::Duration;

use kedge_protocol::batch::Compression;

use crate::{Error, key_values::KeyValues};

/// A leader recognizes only this many batches of a producer as duplicates.
const IDEMPOTENT_IN_FLIGHT_MAX: usize = 5;
const CODECS: [Compression; 5] =
    [Compression::None, Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd];
/// The supported properties, besides `ssl.*` and `sasl.*`.
const KEYS: [&str; 19] = [
    "acks",
    "batch.size",
    "bootstrap.servers",
    "buffer.memory",
    "client.id",
    "compression.type",
    "delivery.timeout.ms",
    "enable.idempotence",
    "key.serializer",
    "linger.ms",
    "max.block.ms",
    "max.in.flight.requests.per.connection",
    "max.request.size",
    "request.timeout.ms",
    "retries",
    "retry.backoff.ms",
    "security.protocol",
    "transaction.timeout.ms",
    "value.serializer",
];

#[derive(Clone, Debug)]
pub struct ProducerSettings {
    pub acks: i16,
    pub is_idempotent: bool,
    pub transactional_id: Option<String>,
    pub transaction_timeout_ms: i32,
    pub in_flight_max: usize,
    pub batch_bytes: usize,
    pub linger: Duration,
    pub compression: Compression,
    pub request_max_bytes: usize,
    pub buffer_bytes: usize,
    pub retries: u32,
    pub retry_backoff: Duration,
    pub request_timeout: Duration,
    pub delivery_timeout: Duration,
    pub max_block: Duration,
    /// A batch that fails permanently is reported by `Producer::take_failures` instead of as an error. Only one request is then in flight
    /// to each leader, so that no later batch of that partition has been sent.
    pub skips_failed_batches: bool,
}

impl ProducerSettings {
    pub fn of(values: &KeyValues, transactional_id: Option<&str>) -> Result<ProducerSettings, Error> {
        let acks = match values.get("acks").map_or("all", str::trim) {
            "all" | "-1" => -1,
            "0" => 0,
            "1" => 1,
            other => return Err(Error::invalid_value("acks", other, "String must be one of: all, -1, 0, 1")),
        };
        let codec = values.get("compression.type").map_or("none", str::trim);
        let compression = CODECS.into_iter().find(|known| known.to_string() == codec);
        let compression = compression.ok_or_else(|| {
            Error::invalid_value("compression.type", codec, "String must be one of: none, gzip, snappy, lz4, zstd")
        })?;
        let in_flight_max = values.number("max.in.flight.requests.per.connection")?.unwrap_or(5);
        if in_flight_max == 0 {
            return Err(Error::invalid_value("max.in.flight.requests.per.connection", "0", "Value must be at least 1"));
        }
        let retries = values.number("retries")?.unwrap_or(u32::MAX);
        let conflict = if acks != -1 {
            Some("Must set acks to all in order to use the idempotent producer.".to_owned())
        } else if retries == 0 {
            Some("Must set retries to non-zero when using the idempotent producer.".to_owned())
        } else if in_flight_max > IDEMPOTENT_IN_FLIGHT_MAX {
            Some(format!(
                "Must set max.in.flight.requests.per.connection to at most {IDEMPOTENT_IN_FLIGHT_MAX} to use the \
                 idempotent producer."
            ))
        } else {
            None
        };
        // As in Kafka, a conflict is an error only if idempotence was asked for.
        let is_idempotent = match (values.flag("enable.idempotence"), conflict) {
            (Some(true), Some(conflict)) => return Err(Error::InvalidConfig(conflict)),
            (Some(is_asked_for), _) => is_asked_for,
            (None, conflict) => conflict.is_none(),
        };
        if transactional_id.is_some() && !is_idempotent {
            return Err(Error::InvalidConfig(
                "Cannot set a transactional.id without also enabling idempotence.".to_owned(),
            ));
        }
        Ok(ProducerSettings {
            acks,
            is_idempotent,
            transactional_id: transactional_id.map(str::to_owned),
            transaction_timeout_ms: values.number("transaction.timeout.ms")?.unwrap_or(60_000),
            in_flight_max,
            batch_bytes: values.number("batch.size")?.unwrap_or(16 * 1024),
            linger: values.millis("linger.ms", 0)?,
            compression,
            request_max_bytes: values.number("max.request.size")?.unwrap_or(1024 * 1024),
            buffer_bytes: values.number("buffer.memory")?.unwrap_or(32 * 1024 * 1024),
            retries,
            retry_backoff: values.millis("retry.backoff.ms", 100)?,
            request_timeout: values.millis("request.timeout.ms", 30_000)?,
            delivery_timeout: values.millis("delivery.timeout.ms", 120_000)?,
            max_block: values.millis("max.block.ms", 60_000)?,
            skips_failed_batches: false,
        })
    }

    /// Rejects a record that is larger than `max.request.size`.
    pub fn check_record_size(&self, size_bytes: usize) -> Result<(), Error> {
        if size_bytes <= self.request_max_bytes {
            return Ok(());
        }
        Err(Error::Produce(format!(
            "The message is {size_bytes} bytes, which is larger than {}, the value of the max.request.size configuration.",
            self.request_max_bytes
        )))
    }
}

/// The given keys that this producer ignores. A user who tunes the producer needs to know about them.
pub fn ignored_keys(values: &KeyValues) -> Vec<&str> {
    let is_known = |key: &str| KEYS.contains(&key) || key.starts_with("ssl.") || key.starts_with("sasl.");
    values.pairs().map(|(key, _)| key).filter(|key| !is_known(key)).collect()
}
