//! Formats a log line: log4j's pattern `[2026-11-21 00:00:00,000] INFO message (logger)`, or JSON.
//!
//! Times are UTC; Java's are local time, which containers set to UTC as well.

use std::fmt;

use chrono::DateTime;
use kedge_metadata_state::TimestampMs;
use serde_json::{Map, Value};
use tracing::{
    Event, Level,
    field::{Field, Visit},
};

/// `2026-11-21 00:00:00,000`.
const LOG4J_TIME: &str = "%Y-%m-%d %H:%M:%S,%3f";
/// `2026-11-21T00:00:00.000Z`.
const JSON_TIME: &str = "%Y-%m-%dT%H:%M:%S.%3fZ";

/// Form of the lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogFormat {
    /// Log4j's pattern.
    Text,
    /// One JSON object per line.
    Json,
}

impl LogFormat {
    pub(super) fn write(
        self,
        out: &mut impl fmt::Write,
        line: Line,
        level: Level,
        logger: &str,
        now_ms: TimestampMs,
    ) -> fmt::Result {
        let level = level.as_str();
        match self {
            LogFormat::Text => {
                let time = timestamp_text(now_ms, LOG4J_TIME);
                write!(out, "[{time}] {level} {}", line.message)?;
                for (name, value) in &line.fields {
                    match value {
                        Value::String(text) => write!(out, " {name}={text}")?,
                        other => write!(out, " {name}={other}")?,
                    }
                }
                writeln!(out, " ({logger})")
            }
            LogFormat::Json => {
                let mut object = Map::new();
                object.insert("time".to_owned(), timestamp_text(now_ms, JSON_TIME).into());
                object.insert("level".to_owned(), level.into());
                object.insert("logger".to_owned(), logger.into());
                object.insert("message".to_owned(), line.message.into());
                for (name, value) in line.fields {
                    object.entry(name).or_insert(value);
                }
                writeln!(out, "{}", Value::Object(object))
            }
        }
    }
}

/// What one event says.
#[derive(Default)]
pub(super) struct Line {
    message: String,
    fields: Vec<(&'static str, Value)>,
}

/// A line break in a value would let a peer forge log lines, and a terminal obeys control characters and changes of text direction.
fn one_line(text: String) -> String {
    let is_unsafe =
        |c: char| (c.is_control() && c != '\t') || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    if !text.contains(is_unsafe) {
        return text;
    }
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        if is_unsafe(c) {
            escaped.extend(c.escape_default());
        } else {
            escaped.push(c);
        }
    }
    escaped
}

impl Line {
    pub(super) fn of(event: &Event<'_>) -> Line {
        let mut line = Line::default();
        event.record(&mut line);
        line
    }

    /// Stands for `count` lines with this [`Line::message`] that were not written.
    pub(super) fn repeated(message: String, count: u64) -> Line {
        Line { message, fields: vec![("repeats", count.into())] }
    }

    pub(super) fn message(&self) -> &str {
        &self.message
    }

    fn put(&mut self, field: &Field, value: Value) {
        self.fields.push((field.name(), value));
    }
}

impl Visit for Line {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let text = one_line(format!("{value:?}"));
        if field.name() == "message" {
            self.message = text;
        } else {
            self.put(field, text.into());
        }
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        let text = one_line(value.to_owned());
        if field.name() == "message" {
            self.message = text;
        } else {
            self.put(field, text.into());
        }
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.put(field, value.into());
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.put(field, value.into());
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.put(field, value.into());
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.put(field, value.into());
    }
}

/// A time in UTC, in one of the two forms.
pub(super) fn timestamp_text(now_ms: TimestampMs, form: &str) -> String {
    DateTime::from_timestamp_millis(now_ms).unwrap_or_default().format(form).to_string()
}

#[cfg(test)]
mod tests {
    use tracing::{error, info, warn};

    use super::*;
    use crate::tests::logged;

    fn lines(format: LogFormat, events: impl FnOnce()) -> String {
        logged(format, "info", |_| events())
    }

    fn events() {
        info!(target: "kafka.server.KafkaServer", "[KafkaServer id=0] started");
        warn!(target: "kedge_server::replica", topic = "orders", partition = 3, "leader\nlost");
        error!(target: "kafka.Kafka$", client = "a\nb", "bad");
    }

    #[test]
    fn text_is_log4js() {
        insta::assert_snapshot!(lines(LogFormat::Text, events), @r"
        [2026-11-21 00:00:00,007] INFO [KafkaServer id=0] started (kafka.server.KafkaServer)
        [2026-11-21 00:00:00,007] WARN leader\nlost topic=orders partition=3 (kedge_server.replica)
        [2026-11-21 00:00:00,007] ERROR bad client=a\nb (kafka.Kafka$)
        ");
    }

    #[test]
    fn json_is_one_object_per_line() {
        insta::assert_snapshot!(lines(LogFormat::Json, events), @r#"
        {"time":"2026-11-21T00:00:00.007Z","level":"INFO","logger":"kafka.server.KafkaServer","message":"[KafkaServer id=0] started"}
        {"time":"2026-11-21T00:00:00.007Z","level":"WARN","logger":"kedge_server.replica","message":"leader\\nlost","topic":"orders","partition":3}
        {"time":"2026-11-21T00:00:00.007Z","level":"ERROR","logger":"kafka.Kafka$","message":"bad","client":"a\\nb"}
        "#);
    }

    #[test]
    fn dates_at_the_edges_of_months_and_years() {
        for (now_ms, expected) in [
            (0, "1970-01-01 00:00:00,000"),
            (951_782_400_000, "2000-02-29 00:00:00,000"),
            (951_868_799_999, "2000-02-29 23:59:59,999"),
            (4_107_542_400_000, "2100-03-01 00:00:00,000"),
            (1_798_761_599_000, "2026-12-31 23:59:59,000"),
            (-1, "1969-12-31 23:59:59,999"),
        ] {
            assert_eq!(timestamp_text(now_ms, LOG4J_TIME), expected);
        }
    }

    #[test]
    fn control_characters_are_escaped() {
        let line = lines(LogFormat::Text, || warn!(client = "\u{9b}\u{202e}é", "a\x1b[2J\x08\r"));
        assert!(line.contains(r"a\u{1b}[2J\u{8}\r client=\u{9b}\u{202e}é"), "{line:?}");
    }
}
