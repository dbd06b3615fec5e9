//! A ZooKeeper connector that looks its address up for each new session, because `kedge migrate undo` can name another ensemble.

use std::sync::Arc;

use async_trait::async_trait;
use kedge_zookeeper::{
    follow::{Changes, Follow},
    zk::{Zk, ZkConnector, ZkError, ZkEvents},
};

use crate::security::node_keys::ZooKeeperKeys;

/// Returns the address and credentials for the next session, or why there are none.
pub(crate) type KeySource = Arc<dyn Fn() -> Result<ZooKeeperKeys, String> + Send + Sync>;

/// What a session does if the chroot does not exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MissingChroot {
    Create,
    Leave,
}

pub(crate) struct CurrentEnsemble {
    keys: KeySource,
    missing_chroot: MissingChroot,
}

impl CurrentEnsemble {
    pub(crate) fn new(missing_chroot: MissingChroot, keys: KeySource) -> CurrentEnsemble {
        CurrentEnsemble { keys, missing_chroot }
    }
}

#[async_trait]
impl ZkConnector for CurrentEnsemble {
    async fn connect(&self) -> Result<(Arc<dyn Zk>, ZkEvents), ZkError> {
        let keys = (self.keys)().map_err(ZkError::Refused)?;
        match self.missing_chroot {
            MissingChroot::Create => keys.ensemble().connect().await,
            MissingChroot::Leave => keys.existing_ensemble().connect().await,
        }
    }
}

#[async_trait]
impl Follow for CurrentEnsemble {
    async fn follow(&self) -> Option<Box<dyn Changes>> {
        (self.keys)().ok()?.ensemble().follow().await
    }
}
