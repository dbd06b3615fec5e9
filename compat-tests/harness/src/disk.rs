//! Disks that can lose power, where the machine permits them.

use std::path::Path;

use kedge_real_parts::{Disk, KafkaConfig, PartsError, TestSite, skipped};

/// Puts a node's log directory on a disk. Reports a skip where loop devices are not permitted.
pub fn disk_or_skip(site: &TestSite, config: &KafkaConfig) -> Option<Disk> {
    disk_at_or_skip(site, config, config.log_dir())
}

/// The same for any of its log directories.
pub fn disk_at_or_skip(site: &TestSite, config: &KafkaConfig, log_dir: &Path) -> Option<Disk> {
    match Disk::create(site, log_dir) {
        Err(error @ PartsError::NotPermitted { .. }) => {
            skipped(&format!("a real power loss of {}", config.name()), &error.to_string());
            None
        }
        created => Some(created.unwrap()),
    }
}
