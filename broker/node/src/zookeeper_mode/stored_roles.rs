//! What a node's directories say about its roles, for commands that read them without starting the node.

use kedge_config::KafkaConfig;

use super::{source_file::SourceFiles, voter_directory::VoterDirectory};
use crate::startup_error::StartupError;

pub struct StoredRoles {
    /// The configuration of its controller, with the `metadata.log.dir` in which the log is now.
    pub controller: Option<KafkaConfig>,
    /// Kedge takes its metadata from a metadata log here.
    pub follows_log: bool,
}

pub fn stored_roles(config: &KafkaConfig, cluster_id: &str) -> Result<StoredRoles, StartupError> {
    if config.is_kraft() && !config.process_roles.controller {
        return Ok(StoredRoles { controller: None, follows_log: true });
    }
    let files = SourceFiles::read(&config.log_dirs, Some(cluster_id))?;
    let mut controller = match config.is_kraft() {
        true => Some(config.clone()),
        false => {
            files.is_voter(config.node_id).then(|| config.added_controller(&files.voters_on_brokers())).transpose()?
        }
    };
    if let Some(controller) = controller.as_mut().filter(|_| files.is_voter(config.node_id)) {
        controller.metadata_log_dir = VoterDirectory::of(config).metadata_log_dir()?;
    }
    let follows_log = config.is_kraft() || files.present().is_some_and(|remembered| remembered.follows_log);
    Ok(StoredRoles { controller, follows_log })
}
