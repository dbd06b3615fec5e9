//! The cluster's ZooKeeper ensemble, reached with the settings of a broker.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use kedge_inspect::tree::{self, InspectError, Place};
use kedge_metadata_store::LoadError;
use kedge_migration::{
    readiness::Problem,
    verify::{ZnodeSummary, ZooKeeperClient},
};
use kedge_security::{
    ListenerKeys,
    password_encoder::{PasswordEncoder, PasswordEncoderConfig},
};
use kedge_tree_reader::Summary;
use kedge_zookeeper::{
    ExistingChroot,
    offline::{self, ClusterState, Holder},
    sealed::Sealed,
    tree::DecodedZnodes,
    zk::ZkConnector,
    znodes::OfflineLock,
};

use crate::{OfflineError, lock};

/// How long the second reader repeats a read that has failed.
const READ_TIMEOUT: Duration = Duration::from_secs(60);
/// Every node of a large cluster may adopt at the same time, and each round has one winner.
const LOCK_ATTEMPTS_MAX: usize = 200;

/// The reader that shares no decoder with the one that the conversion uses.
#[async_trait(?Send)]
pub(crate) trait SecondReader {
    /// Fails at once if no server answers.
    async fn probe(&self) -> Result<(), InspectError>;
    async fn read(&self) -> Result<Summary, InspectError>;
    fn client(&self) -> ZooKeeperClient;
}

#[async_trait(?Send)]
impl SecondReader for Place {
    async fn probe(&self) -> Result<(), InspectError> {
        for ensemble in [&self.tree].into_iter().chain(&self.acls) {
            tree::probe(ensemble).await?;
        }
        Ok(())
    }

    async fn read(&self) -> Result<Summary, InspectError> {
        tree::read_summary_and_offsets(self, READ_TIMEOUT).await
    }

    fn client(&self) -> ZooKeeperClient {
        Place::client(self)
    }
}

pub(crate) struct ZooKeeper {
    /// Its sessions decode passwords, and find the ACLs where the brokers have them.
    pub(crate) connector: Box<dyn ZkConnector>,
    pub(crate) second_reader: Box<dyn SecondReader>,
    pub(crate) encoder: Arc<PasswordEncoder>,
}

impl ZooKeeper {
    pub(crate) fn new(connect: &str, keys: &ListenerKeys, jvm_options: &str) -> Result<ZooKeeper, OfflineError> {
        let place = Place::read(tree::ensemble(connect, keys, jvm_options)?, keys, jvm_options)?;
        let encoder = PasswordEncoderConfig::read(keys).map_err(OfflineError::PasswordEncoder)?;
        let encoder = Arc::new(PasswordEncoder::new(encoder));
        let sealed = Sealed { connector: ExistingChroot(place.tree.clone()), encoder: encoder.clone() };
        Ok(ZooKeeper { connector: Box::new(place.sessions(Arc::new(sealed))), second_reader: Box::new(place), encoder })
    }

    pub(crate) async fn read_state(&self) -> Result<ClusterState, OfflineError> {
        Ok(offline::read_state(&*self.connector).await?)
    }

    pub(crate) async fn read_metadata(&self) -> Result<DecodedZnodes, OfflineError> {
        Ok(offline::read_metadata(&*self.connector).await.map_err(LoadError::from)?)
    }

    /// The second reader's result as it is compared.
    pub(crate) fn comparable(&self, summary: &Summary) -> ZnodeSummary {
        tree::with_passwords(summary, &self.encoder)
    }

    /// Applies one of the rules of [`lock`] to the present holder, and returns its decision once it is written.
    pub(crate) async fn update_lock(
        &self,
        decide: impl Fn(&Holder) -> lock::Decision,
    ) -> Result<Result<Option<OfflineLock>, Problem>, OfflineError> {
        for _ in 0..LOCK_ATTEMPTS_MAX {
            let holder = self.read_state().await?.holder;
            let wanted = match decide(&holder) {
                Ok(wanted) if wanted.as_ref() != lock::present(&holder) => wanted,
                unchanged_or_refused => return Ok(unchanged_or_refused),
            };
            let zk_version = match holder {
                Holder::Conversion { zk_version, .. } => Some(zk_version),
                Holder::Nobody | Holder::Broker(_) | Holder::Quorum(_) => None,
            };
            if offline::replace_lock(&*self.connector, zk_version, wanted.as_ref()).await.map_err(LoadError::from)? {
                return Ok(Ok(wanted));
            }
        }
        Err(OfflineError::LockContention)
    }
}
