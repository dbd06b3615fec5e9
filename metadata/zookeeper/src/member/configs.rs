//! How a broker reads the dynamic configs of topics and brokers.

use std::collections::BTreeSet;

use kedge_metadata_state::image::{ConfigResource, ConfigResourceType};
use kedge_metadata_store::{EntityConfigs, Notice};

use super::{Actor, unwatched};
use crate::{
    reader::Reader,
    tree::{self, Tree},
    zk::ZkError,
    znodes,
};

impl Actor {
    /// See [`kedge_metadata_store::Member::configs`].
    pub(super) async fn read_configs(&mut self, resources: Vec<ConfigResource>) -> Result<Vec<EntityConfigs>, ZkError> {
        let zk = self.zk()?;
        // This session's server may be behind the controller's, and a missing znode would read as "no overrides".
        zk.sync().await?;
        let paths = unwatched(resources.iter().filter_map(znodes::config_path));
        let mut found = Tree::new();
        Reader { zk: &zk, watches: None }.read_paths(&mut found, &paths).await?;
        Ok(self.decode_configs(resources, &found))
    }

    /// Sends a notice with what was just read at these paths.
    pub(super) fn tell_configs(&mut self, paths: &BTreeSet<String>, found: &Tree) {
        let resources = paths.iter().filter_map(|path| {
            let resource = znodes::config_resource(path.strip_prefix("/config/")?)?;
            // A topic whose znode is gone is being deleted. Its logs keep their configs until the controller says so.
            (resource.resource_type != ConfigResourceType::Topic || found.contains(path)).then_some(resource)
        });
        let configs = self.decode_configs(resources, found);
        if !configs.is_empty() {
            self.tell(Notice::Configs(configs));
        }
    }

    fn decode_configs(
        &mut self,
        resources: impl IntoIterator<Item = ConfigResource>,
        found: &Tree,
    ) -> Vec<EntityConfigs> {
        self.config_reads += 1;
        let decode = |resource: ConfigResource| match tree::read_config(found, &resource) {
            Ok(overrides) => Some(EntityConfigs { resource, overrides, read_number: self.config_reads }),
            Err(problem) => {
                tracing::error!(
                    path = znodes::config_path(&resource),
                    %problem,
                    "ignoring a config znode that cannot be decoded"
                );
                None
            }
        };
        resources.into_iter().filter_map(decode).collect()
    }
}
