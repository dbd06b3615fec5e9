//! The part of the startup that `--check-config` runs.

use kedge_config::{ConfigError, KafkaConfig};

use super::{authorizer::RoleAuthorizer, node_keys::ZooKeeperKeys};
use crate::security;

/// Reads the settings that a node reads before it opens a directory or a port. No other host is contacted.
pub fn check_settings(config: &KafkaConfig) -> Result<(), ConfigError> {
    security::check(config)?;
    RoleAuthorizer::new(config)?;
    ZooKeeperKeys::check(config)
}
