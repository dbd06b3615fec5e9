//! The cluster's ZooKeeper ensemble, reached with the settings of a controller.

use std::time::Duration;

use kedge_inspect::tree::{self, Place};
use kedge_metadata_state::Image;
use kedge_metadata_store::apache_quorum::Epochs;
use kedge_migration::verify::{self, Proof};
use kedge_security::{
    ListenerKeys,
    password_encoder::{PasswordEncoder, PasswordEncoderConfig, is_encoded},
};
use kedge_tree_reader::Summary;
use kedge_zookeeper::{
    ExistingChroot,
    apache_quorum::{self, ReadHold},
};

use crate::{Error, rules};

/// How long a read that fails is repeated.
const READ_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct ZooKeeper {
    place: Place,
    encoder: PasswordEncoder,
}

impl ZooKeeper {
    pub(crate) fn new(keys: &ListenerKeys, jvm_options: &str) -> Result<ZooKeeper, Error> {
        let connect = keys.get("zookeeper.connect").ok_or(Error::MissingKey("zookeeper.connect"))?;
        Ok(ZooKeeper {
            place: Place::read(tree::ensemble(connect, keys, jvm_options)?, keys, jvm_options)?,
            encoder: PasswordEncoder::new(PasswordEncoderConfig::read(keys).map_err(Error::PasswordEncoder)?),
        })
    }

    pub(crate) async fn cluster_id(&self) -> Result<String, Error> {
        tree::read_brokers(&self.place.tree, READ_TIMEOUT).await?.cluster_id.ok_or(Error::NoCluster)
    }

    pub(crate) async fn read_hold(&self) -> Result<ReadHold, Error> {
        Ok(apache_quorum::read_hold(&ExistingChroot(self.place.tree.clone())).await?)
    }

    /// A broker that is the controller is left alone, because it knows the versions of the partitions' znodes.
    pub(crate) async fn release(&self, read: &ReadHold, epoch: i32, partitions: &[Epochs]) -> Result<(), Error> {
        let connector = ExistingChroot(self.place.tree.clone());
        if read.hold.claim_epoch.is_some() {
            apache_quorum::raise_epochs(&connector, read, partitions).await?;
        }
        Ok(apache_quorum::release(&connector, read, epoch).await?)
    }

    pub(crate) async fn read_summary(&self) -> Result<Summary, Error> {
        Ok(tree::read_summary(&self.place, READ_TIMEOUT).await?)
    }

    /// `moved` says that the log has changed while ZooKeeper was read.
    pub(crate) fn compare(&self, summary: &Summary, image: &Image, moved: bool) -> Proof {
        let tree = rules::without_known_differences(tree::with_passwords(summary, &self.encoder), image);
        let proof = verify::compare(&tree, image, moved);
        Proof { zookeeper_client: Some(self.place.client()), ..proof }
    }

    /// The broker configs whose password this controller cannot decode.
    pub(crate) fn unreadable_passwords(&self, summary: &Summary) -> Vec<String> {
        let configs = tree::with_passwords(summary, &self.encoder).broker_configs;
        let places = configs.iter().flat_map(|(broker, config)| {
            let broker = if broker.is_empty() { "<default>" } else { broker };
            config.iter().filter(|(_, value)| is_encoded(value)).map(move |(key, _)| format!("broker {broker} ({key})"))
        });
        places.collect()
    }
}
