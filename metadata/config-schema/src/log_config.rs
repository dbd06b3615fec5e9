//! The configs of a topic that a log obeys, under the names of Kafka's `TopicConfig`.

use std::str::FromStr;

use kedge_protocol::batch::{Compression, TimestampType};

/// A config value of the wrong form.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid value {value:?} for {key}: {what}")]
pub struct InvalidValue {
    /// The config key.
    pub key: String,
    /// The value.
    pub value: String,
    /// The values that are allowed.
    pub what: &'static str,
}

type Result<T> = std::result::Result<T, InvalidValue>;

/// Topic configs with their defaults; a broker overrides the defaults with its `log.*` keys before topics override them.
#[derive(Debug, Clone, PartialEq)]
pub struct LogConfig {
    /// `segment.bytes`.
    pub segment_bytes: u32,
    /// `segment.ms`; jitter is not supported (0).
    pub segment_ms: i64,
    /// `segment.index.bytes`: an index as large as this makes the segment roll.
    pub segment_index_bytes: u32,
    /// `index.interval.bytes`.
    pub index_interval_bytes: u32,
    /// `retention.ms`; −1 keeps for ever.
    pub retention_ms: i64,
    /// `retention.bytes` per partition; −1 is no bound.
    pub retention_bytes: i64,
    /// `cleanup.policy` holds `delete`: only then retention applies.
    pub cleanup_delete: bool,
    /// `cleanup.policy` holds `compact`: records need keys, and the cleaner keeps the newest of each.
    pub cleanup_compact: bool,
    /// `min.cleanable.dirty.ratio`.
    pub min_cleanable_dirty_ratio: f64,
    /// `min.compaction.lag.ms`.
    pub min_compaction_lag_ms: i64,
    /// `max.compaction.lag.ms`.
    pub max_compaction_lag_ms: i64,
    /// `delete.retention.ms`.
    pub delete_retention_ms: i64,
    /// `flush.messages`.
    pub flush_messages: i64,
    /// `flush.ms`.
    pub flush_ms: i64,
    /// `file.delete.delay.ms`.
    pub file_delete_delay_ms: i64,
    /// `max.message.bytes`.
    pub max_message_bytes: u32,
    /// `max.decompressed.message.bytes`.
    pub max_decompressed_message_bytes: u32,
    /// `compression.type`; none is `producer`.
    pub compression: Option<Compression>,
    /// `message.downconversion.enable`.
    pub message_downconversion_enable: bool,
    /// `message.timestamp.type`.
    pub message_timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`.
    pub message_timestamp_before_max_ms: i64,
    /// `message.timestamp.after.max.ms`.
    pub message_timestamp_after_max_ms: i64,
}

impl Default for LogConfig {
    fn default() -> LogConfig {
        LogConfig {
            segment_bytes: 1 << 30,
            segment_ms: 7 * 24 * 3_600_000,
            segment_index_bytes: 10 << 20,
            index_interval_bytes: 4096,
            retention_ms: 7 * 24 * 3_600_000,
            retention_bytes: -1,
            cleanup_delete: true,
            cleanup_compact: false,
            min_cleanable_dirty_ratio: 0.5,
            min_compaction_lag_ms: 0,
            max_compaction_lag_ms: i64::MAX,
            delete_retention_ms: 24 * 3_600_000,
            flush_messages: i64::MAX,
            flush_ms: i64::MAX,
            file_delete_delay_ms: 60_000,
            max_message_bytes: 1_048_588,
            max_decompressed_message_bytes: 2_147_483_639,
            compression: None,
            message_downconversion_enable: true,
            message_timestamp_type: TimestampType::CreateTime,
            message_timestamp_before_max_ms: i64::MAX,
            message_timestamp_after_max_ms: i64::MAX,
        }
    }
}

impl LogConfig {
    /// The longest time between the first record of a segment and its last: records that must be cleaned in time may not stay in the
    /// active segment for longer.
    pub fn roll_ms(&self) -> i64 {
        if self.cleanup_compact { self.segment_ms.min(self.max_compaction_lag_ms) } else { self.segment_ms }
    }

    /// Sets one topic config by Kafka's name; false if a log does not know the key.
    ///
    /// Bounds are Kafka's (`LogConfig.java`). On an error the config is unchanged.
    pub fn set(&mut self, key: &str, value: &str) -> Result<bool> {
        let known = ConfigValue { key, value: value.trim() };
        match key {
            "segment.bytes" | crate::INTERNAL_SEGMENT_BYTES => self.segment_bytes = known.at_least(14)?,
            "segment.ms" => self.segment_ms = known.at_least(1)?,
            "segment.index.bytes" => self.segment_index_bytes = known.at_least(4)?,
            "index.interval.bytes" => self.index_interval_bytes = known.at_least(0)?,
            "retention.ms" => self.retention_ms = known.at_least(-1)?,
            "retention.bytes" => self.retention_bytes = known.at_least(i64::MIN)?,
            "cleanup.policy" => (self.cleanup_delete, self.cleanup_compact) = known.cleanup_policy()?,
            "min.cleanable.dirty.ratio" => self.min_cleanable_dirty_ratio = known.fraction()?,
            "min.compaction.lag.ms" => self.min_compaction_lag_ms = known.at_least(0)?,
            "max.compaction.lag.ms" => self.max_compaction_lag_ms = known.at_least(1)?,
            "delete.retention.ms" => self.delete_retention_ms = known.at_least(0)?,
            "flush.messages" => self.flush_messages = known.at_least(1)?,
            "flush.ms" => self.flush_ms = known.at_least(0)?,
            "file.delete.delay.ms" => self.file_delete_delay_ms = known.at_least(0)?,
            "max.message.bytes" => self.max_message_bytes = known.at_least(0)?,
            crate::MAX_DECOMPRESSED => self.max_decompressed_message_bytes = known.at_least(1)?,
            "compression.type" => self.compression = known.compression()?,
            "message.downconversion.enable" => self.message_downconversion_enable = known.boolean()?,
            "message.timestamp.type" => self.message_timestamp_type = known.timestamp_type()?,
            "message.timestamp.before.max.ms" => self.message_timestamp_before_max_ms = known.at_least(0)?,
            "message.timestamp.after.max.ms" => self.message_timestamp_after_max_ms = known.at_least(0)?,
            // Deprecated since 3.6, the same bound in both directions; the two keys above win when they are set.
            "message.timestamp.difference.max.ms" => {
                let bound_ms = known.at_least(0)?;
                if self.message_timestamp_before_max_ms == i64::MAX {
                    self.message_timestamp_before_max_ms = bound_ms;
                }
                if self.message_timestamp_after_max_ms == i64::MAX {
                    self.message_timestamp_after_max_ms = bound_ms;
                }
            }
            _ => return Ok(false),
        }
        Ok(true)
    }
}

struct ConfigValue<'a> {
    key: &'a str,
    value: &'a str,
}

impl ConfigValue<'_> {
    fn boolean(&self) -> Result<bool> {
        self.value.to_ascii_lowercase().parse().map_err(|_| self.invalid("expected true or false"))
    }

    fn invalid(&self, what: &'static str) -> InvalidValue {
        InvalidValue { key: self.key.to_owned(), value: self.value.to_owned(), what }
    }

    fn at_least<T: FromStr + PartialOrd>(&self, bound: T) -> Result<T> {
        // Kafka's ints are signed: a value above 2³¹−1 is refused for them too.
        if size_of::<T>() == 4 && self.value.parse::<i32>().is_err() {
            return Err(self.invalid("expected a 32-bit integer in range"));
        }
        let number: T = self.value.parse().map_err(|_| self.invalid("expected an integer in range"))?;
        if number < bound { Err(self.invalid("below the smallest allowed value")) } else { Ok(number) }
    }

    fn fraction(&self) -> Result<f64> {
        let fraction = self.value.parse().ok().filter(|fraction| (0.0..=1.0).contains(fraction));
        fraction.ok_or_else(|| self.invalid("expected a number from 0 to 1"))
    }

    fn cleanup_policy(&self) -> Result<(bool, bool)> {
        let (mut delete, mut compact) = (false, false);
        for policy in self.value.split(',').map(str::trim) {
            match policy {
                "delete" => delete = true,
                "compact" => compact = true,
                "" if self.value.is_empty() => {}
                _ => return Err(self.invalid("expected delete, compact or both")),
            }
        }
        Ok((delete, compact))
    }

    fn compression(&self) -> Result<Option<Compression>> {
        Ok(Some(match self.value {
            "producer" => return Ok(None),
            "uncompressed" => Compression::None,
            "gzip" => Compression::Gzip,
            "snappy" => Compression::Snappy,
            "lz4" => Compression::Lz4,
            "zstd" => Compression::Zstd,
            _ => return Err(self.invalid("expected producer, uncompressed, gzip, snappy, lz4 or zstd")),
        }))
    }

    fn timestamp_type(&self) -> Result<TimestampType> {
        match self.value {
            "CreateTime" => Ok(TimestampType::CreateTime),
            "LogAppendTime" => Ok(TimestampType::LogAppendTime),
            _ => Err(self.invalid("expected CreateTime or LogAppendTime")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(overrides: &[(&str, &str)]) -> Result<LogConfig> {
        let mut config = LogConfig::default();
        for (key, value) in overrides {
            config.set(key, value)?;
        }
        Ok(config)
    }

    #[test]
    fn topic_configs_override_defaults() {
        let config = with(&[
            ("segment.bytes", " 1048576 "),
            ("retention.ms", "-1"),
            ("cleanup.policy", "compact, delete"),
            ("message.timestamp.type", "LogAppendTime"),
            ("compression.type", "producer"),
        ])
        .unwrap();
        assert_eq!((config.segment_bytes, config.retention_ms), (1_048_576, -1));
        assert_eq!((config.cleanup_delete, config.cleanup_compact), (true, true));
        assert_eq!(config.message_timestamp_type, TimestampType::LogAppendTime);
        assert!(!with(&[("cleanup.policy", "compact")]).unwrap().cleanup_delete);
    }

    #[test]
    fn bad_values_are_named() {
        for (key, value) in [
            ("segment.bytes", "13"),
            ("segment.bytes", "3000000000"),
            ("segment.bytes", "many"),
            ("retention.ms", "-2"),
            ("flush.messages", "0"),
            ("cleanup.policy", "shred"),
            ("message.timestamp.type", "createtime"),
        ] {
            let error = with(&[(key, value)]).unwrap_err().to_string();
            assert!(error.contains(key) && error.contains(value), "{error}");
        }
    }
}
