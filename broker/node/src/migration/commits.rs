//! Passes a controller's commits to the migration driver, and to the sender of LeaderAndIsr, UpdateMetadata and StopReplica requests.

use std::{collections::BTreeMap, sync::Arc};

use kedge_config::KafkaConfig;
use kedge_controller_shell::{
    push::{DeletionFeedback, QuorumPush},
    runtime::{CommitListener, ControllerHandle},
};
use kedge_metadata_state::{BrokerId, Image, Touched};
use kedge_metadata_store::{KRaftEpoch, Position, PushProgress};
use kedge_migration::runtime::ports::{self, Feed, FeedSender, PushPort};
use tokio::sync::watch;

use crate::node::Common;

/// The [`CommitListener`] of a KRaft controller.
#[derive(Debug)]
pub(crate) struct MigrationCommits {
    pushes: QuorumPush,
    feedback: Arc<DeletionFeedback>,
    sender: FeedSender,
    pub(crate) feed: watch::Receiver<Feed>,
}

impl MigrationCommits {
    pub(crate) fn new(config: &KafkaConfig, common: &Common) -> MigrationCommits {
        let feedback = Arc::new(DeletionFeedback::default());
        let (sender, feed) = ports::feed();
        MigrationCommits {
            pushes: QuorumPush::new(common.push_config(config), feedback.events()),
            feedback,
            sender,
            feed,
        }
    }

    /// Sets the controller that is notified of the replicas which brokers report as offline.
    pub(crate) fn attach(&self, controller: ControllerHandle) {
        self.feedback.attach(controller);
    }
}

// `pushes` is notified first, so that it has seen every commit on which the driver acts.
impl CommitListener for MigrationCommits {
    fn activated(&self, controller_epoch: i32, image: &Arc<Image>, position: Position) {
        self.pushes.activated(controller_epoch, image, position);
        self.sender.activated(KRaftEpoch(controller_epoch), image, position);
    }

    fn committed(&self, before: &Arc<Image>, after: &Arc<Image>, touched: &Touched, position: Position) {
        self.pushes.committed(before, after, touched, position);
        self.sender.committed(after, position);
    }

    fn resigned(&self) {
        self.pushes.resigned();
        self.sender.resigned();
    }
}

impl PushPort for MigrationCommits {
    fn start(&self, kraft_epoch: KRaftEpoch, controller_epoch: i32, stored: &Image) {
        self.pushes.start(kraft_epoch, controller_epoch, stored);
    }

    fn stop(&self) {
        self.pushes.stop();
    }

    fn mirrored(&self, stored: &Image) {
        self.pushes.mirrored(stored);
    }

    fn progress(&self) -> BTreeMap<BrokerId, PushProgress> {
        self.pushes.progress()
    }
}
