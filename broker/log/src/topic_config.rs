//! Whether a log has its topic's configs yet.

use std::sync::Arc;

use crate::LogConfig;

/// What a log knows about its topic's configs.
pub(crate) enum TopicConfig {
    /// Metadata has not provided them. The broker's defaults are no substitute: they may delete records that the topic keeps.
    Unknown,
    /// The topic's overrides, if it has any, applied to the broker's defaults.
    Known(Arc<LogConfig>),
}
