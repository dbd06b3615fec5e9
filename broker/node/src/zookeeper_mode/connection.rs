//! A broker's connection to ZooKeeper, as its metadata source opens and closes it.

use std::sync::Arc;

use async_trait::async_trait;
use kedge_cluster::{
    controller_link::zookeeper::ZooKeeperLink,
    membership::SharedMembership,
    metadata_source::{
        rpc::RpcInlet,
        switch::{ControllerView, ZooKeeperSide},
    },
};
use kedge_metadata_state::image::ZkMigrationState;
use kedge_metadata_store::{Member, membership::Membership};
use kedge_net::blocking::may_block;
use kedge_replica::{LinkCell, link::ControllerLink};
use parking_lot::Mutex;
use tokio::{sync::watch, task::JoinHandle};
use tracing::{info, warn};

use super::{ZOOKEEPER_BACKOFF, address::ZooKeeperAddress, session::Sessions, source_file::SourceFiles};

pub(super) struct ZooKeeperConnection {
    pub(super) link: Arc<ZooKeeperLink>,
    pub(super) member: Arc<dyn Member>,
    pub(super) cell: Arc<LinkCell>,
    pub(super) inlet: RpcInlet,
    pub(super) sessions: Arc<Sessions>,
    pub(super) address: Arc<ZooKeeperAddress>,
    pub(super) membership: SharedMembership,
    pub(super) following: Mutex<Option<JoinHandle<()>>>,
    pub(super) files: Arc<SourceFiles>,
    pub(super) cluster_id: String,
}

impl ZooKeeperConnection {
    async fn disconnect(&self) {
        let following = self.following.lock().take();
        if let Some(following) = following {
            following.abort();
        }
        self.sessions.close().await;
        self.link.forget_session();
        self.membership.update(Membership::on_left_zookeeper);
    }
}

#[async_trait]
impl ZooKeeperSide for ZooKeeperConnection {
    fn tree(&self) -> watch::Receiver<ControllerView> {
        self.link.tree()
    }

    fn link(&self) -> (Arc<dyn ControllerLink>, i64) {
        (self.link.clone(), self.link.broker_epoch())
    }

    async fn follow_again(&self) {
        let (link, member) = (self.link.clone(), self.member.clone());
        let (cell, inlet) = (self.cell.clone(), self.inlet.clone());
        let following = async move {
            loop {
                match member.notices().await {
                    Ok(notices) => return link.follow(notices, cell, inlet).await,
                    Err(error) => warn!(%error, "cannot watch ZooKeeper for changes yet, trying again"),
                }
                tokio::time::sleep(ZOOKEEPER_BACKOFF).await;
            }
        };
        let task = tokio::spawn(self.sessions.clone().until_closed(following));
        let before = self.following.lock().replace(task);
        if let Some(before) = before {
            before.abort();
        }
    }

    async fn close(&self) {
        may_block(|| self.files.remember_final(&self.cluster_id));
        self.disconnect().await;
    }

    async fn stay_connected(&self, state: ZkMigrationState, undo_zookeeper: Option<&str>) {
        let has_moved = may_block(|| self.address.follow_log(&self.cluster_id, state, undo_zookeeper));
        if has_moved || self.sessions.is_closed() {
            info!("[MetadataSource] the finalization was undone; connecting to ZooKeeper at {}", self.address.get());
            self.disconnect().await;
            self.sessions.reopen();
            self.follow_again().await;
        }
    }
}
