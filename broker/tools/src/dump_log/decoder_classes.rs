//! Kafka's decoders of keys and values, by the names of their classes. `DefaultDecoder` is none of them: Java prints an array's address.

use std::io::Write;

use crate::ToolError;

/// What a flag without a class means.
pub(super) const DEFAULT: &str = "org.apache.kafka.tools.api.StringDecoder";
const PACKAGE: &str = "org.apache.kafka.tools.api.";
const OLD_PACKAGE: &str = "kafka.serializer.";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DecoderClass {
    String,
    Long,
    Integer,
}

impl DecoderClass {
    /// The decoder of that name; of an old name it prints the new one, as Kafka does.
    pub(super) fn named(class: Option<&str>, out: &mut impl Write) -> Result<DecoderClass, ToolError> {
        let class = class.unwrap_or(DEFAULT);
        let name = class.strip_prefix(PACKAGE).or(class.strip_prefix(OLD_PACKAGE));
        let decoder = match name {
            Some("StringDecoder") => DecoderClass::String,
            Some("LongDecoder") => DecoderClass::Long,
            Some("IntegerDecoder") => DecoderClass::Integer,
            _ => return Err(ToolError(format!("{class} is a Java class, which this tool cannot load"))),
        };
        if let Some(name) = class.strip_prefix(OLD_PACKAGE) {
            writeln!(out, "{class} is deprecated. Please use {PACKAGE}{name} instead")?;
        }
        Ok(decoder)
    }

    /// Bytes as Kafka prints them. Where they are too few for a number its tool ends with an exception.
    pub(super) fn text(self, bytes: &[u8]) -> String {
        let number = match self {
            DecoderClass::String => return String::from_utf8_lossy(bytes).into_owned(),
            DecoderClass::Long => bytes.first_chunk().map(|bytes| i64::from_be_bytes(*bytes)),
            DecoderClass::Integer => bytes.first_chunk().map(|bytes| i64::from(i32::from_be_bytes(*bytes))),
        };
        number.map_or_else(|| format!("<{} bytes: wrong size for a number>", bytes.len()), |number| number.to_string())
    }
}
