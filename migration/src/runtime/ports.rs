//! What the runtime needs of the rest of a controller process, as traits. The ZooKeeper side is
//! [`kedge_metadata_store::Mirror`].

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use async_trait::async_trait;
use kedge_metadata_state::{BrokerId, Image, Record, image::ZkMigrationState, undo::UndoFacts};
use kedge_metadata_store::{ClaimError, CommitReply, KRaftEpoch, Mirror, Position, PushProgress, RefusedRegistration};
use tokio::sync::watch;

use crate::{
    apache_brokers::{ApacheBroker, ApacheFindings},
    files::Files,
    node_api::{NoAnswer, NodeDescription},
    readiness::{Findings, QuorumFindings},
    reconcile::LogPosition,
    verify::{ZnodeSummary, ZooKeeperClient},
};

/// A term of this process as the active controller, and its latest commit.
#[derive(Clone, Debug)]
pub struct TermProgress {
    /// Its leader epoch.
    pub kraft_epoch: KRaftEpoch,
    /// The image as last committed, metadata transactions as a whole.
    pub image: Arc<Image>,
    /// The end of the metadata log.
    pub at: LogPosition,
    /// The number of commits in this term. The offset cannot count them, because a commit of only facts may have none.
    pub changes: u64,
}

/// The quorum's state for the runtime. It has only the latest value, so it needs no queue.
#[derive(Clone, Debug, Default)]
pub struct Feed {
    /// How many terms this process has had: a new one may have the epoch of the last, in a quorum of one voter.
    pub terms: u64,
    /// The present one.
    pub term: Option<TermProgress>,
}

/// The end of the feed at which the controller runtime publishes its commits.
#[derive(Debug)]
pub struct FeedSender {
    feed: watch::Sender<Feed>,
    /// A term that has begun on a metadata log without a migration state. It is published with its first commit, which
    /// may be the one that sets that state.
    begun: parking_lot::Mutex<Option<KRaftEpoch>>,
}

/// Both ends of a feed.
pub fn feed() -> (FeedSender, watch::Receiver<Feed>) {
    let (feed, receiver) = watch::channel(Feed::default());
    (FeedSender { feed, begun: parking_lot::Mutex::default() }, receiver)
}

impl FeedSender {
    /// A term began on this image.
    pub fn activated(&self, kraft_epoch: KRaftEpoch, image: &Arc<Image>, position: Position) {
        *self.begun.lock() = Some(kraft_epoch);
        if image.features.zk_migration_state != ZkMigrationState::None {
            self.committed(image, position);
        }
    }

    /// The image changed.
    pub fn committed(&self, image: &Arc<Image>, position: Position) {
        let begun = self.begun.lock().take();
        self.feed.send_modify(|feed| {
            if let Some(kraft_epoch) = begun {
                let at = LogPosition { leader_epoch: kraft_epoch.0, last_offset: position.0 };
                feed.terms += 1;
                feed.term = Some(TermProgress { kraft_epoch, image: image.clone(), at, changes: 0 });
            } else if let Some(term) = &mut feed.term {
                term.image = image.clone();
                term.at.last_offset = position.0;
                term.changes += 1;
            }
        });
    }

    /// The term is over.
    pub fn resigned(&self) {
        *self.begun.lock() = None;
        self.feed.send_modify(|feed| feed.term = None);
    }
}

/// The quorum, through the controller runtime of this process.
#[async_trait]
pub trait QuorumPort: Send + Sync {
    /// Pauses metadata changes in that term. The pause is in force when this returns. Does nothing if the term is over.
    async fn freeze(&self, kraft_epoch: KRaftEpoch);
    /// Resumes metadata changes.
    async fn thaw(&self, kraft_epoch: KRaftEpoch);
    /// Commits entries in order. Unless all of it is committed, the term is over when this returns.
    async fn commit(&self, kraft_epoch: KRaftEpoch, batches: Vec<Vec<Record>>) -> CommitReply;
    /// Whether a majority confirms that this process leads in that epoch. The voters must be asked after this call has
    /// begun.
    async fn confirm(&self, kraft_epoch: KRaftEpoch) -> bool;
    /// Leader epochs of the metadata log, each with its first offset, ascending.
    fn log_epochs(&self) -> Vec<(i32, i64)>;
    /// End of the committed log.
    fn log_end_offset(&self) -> i64;
    /// `controller.quorum.voters`: ids and addresses.
    fn voters(&self) -> BTreeMap<BrokerId, String>;
    /// See [`crate::node_api::MigrationStatus::is_on_brokers`].
    fn is_on_brokers(&self) -> bool;
    /// `kraft.version` is 1, or an upgrade to it is in progress. An upgrade that begins after this call sees every commit that was
    /// answered before it.
    fn is_dynamic(&self) -> bool;
    /// Voters that have not answered this leader for some seconds.
    fn silent_voters(&self) -> BTreeSet<BrokerId>;
    /// The leader, as far as this node knows, and its epoch.
    fn leader(&self) -> (Option<BrokerId>, i32);
    /// Why this controller refuses the registrations that brokers keep sending.
    fn refused_registrations(&self) -> BTreeMap<BrokerId, RefusedRegistration>;
    /// Tells the controller which brokers have a znode. After an undo, it unfences no other Apache Kafka broker in migration mode.
    fn set_in_zookeeper(&self, broker_ids: BTreeSet<BrokerId>);
}

/// The active controller's requests to Apache Kafka brokers in migration mode.
pub trait PushPort: Send + Sync {
    /// See [`crate::decide::Action::StartPushes`]. Does nothing if that term is over.
    fn start(&self, kraft_epoch: KRaftEpoch, controller_epoch: i32, stored: &Image);
    /// See [`crate::decide::Action::StopPushes`].
    fn stop(&self);
    /// See [`crate::decide::Action::Mirrored`].
    fn mirrored(&self, tree: &Image);
    /// How far each broker is. Empty while the pushes are stopped.
    fn progress(&self) -> BTreeMap<BrokerId, PushProgress>;
}

/// Why a broker does not say who it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Silence {
    /// With the address that was asked.
    pub why: String,
    /// Something answers there that is not this version of Kedge.
    pub is_foreign: bool,
    /// What answers, if it is Apache Kafka 2.4 or later.
    pub apache: Option<ApacheBroker>,
}

/// What a broker said of itself, or why it did not.
pub type Described = Result<NodeDescription, Silence>;

/// Brokers, asked over their listeners.
#[async_trait]
pub trait FleetPort: Send + Sync {
    /// The listener of brokers that this node has the keys for; empty if it was told none.
    fn listener_name(&self) -> &str;
    /// A listener's address from a recent [`crate::node_api::NodeRequest::Announce`] of this broker.
    fn announced_address(&self, broker_id: BrokerId, listener_name: &str) -> Option<String>;
    /// Adds to the brokers' files those of the controllers, and the connections that fail for any node.
    async fn meet(&self, brokers: BTreeMap<BrokerId, String>, voters: BTreeMap<BrokerId, String>, files: &mut Files);
    /// Sends [`crate::node_api::NodeRequest::Describe`] to all addresses at once.
    async fn describe(&self, addresses: BTreeMap<BrokerId, String>) -> BTreeMap<BrokerId, Described>;
    /// Reads the settings of these Apache Kafka brokers, each at its address.
    async fn inspect_apache_brokers(
        &self,
        brokers: BTreeMap<BrokerId, (String, ApacheBroker)>,
    ) -> BTreeMap<BrokerId, ApacheFindings>;
    /// Those of these Apache Kafka brokers that have accepted a request of the ZooKeeper controller with this epoch.
    async fn accepting_controller(&self, addresses: BTreeMap<BrokerId, String>, epoch: i32) -> BTreeSet<BrokerId>;
    /// [`crate::node_api::NodeRequest::ReadAhead`] to one of them. Ends when it has read, or does not answer.
    async fn read_ahead(&self, address: &str);
    /// [`crate::node_api::NodeRequest::TakeOver`] to one of them.
    async fn transfer(
        &self,
        address: &str,
        cluster_id: &str,
        highest_stamp: Option<i32>,
        controller_epoch_zk_version: Option<i32>,
    ) -> Result<(), ClaimError>;
}

/// The second reader, which shares no decoder with the ZooKeeper store.
#[async_trait]
pub trait SecondReader: Send + Sync {
    /// The findings from ZooKeeper and the brokers, for [`crate::readiness::check`]. The error says why ZooKeeper
    /// cannot be read. It may keep what it has read, as [`Self::followed_summary`] does.
    async fn findings(
        &self,
        brokers: BTreeMap<BrokerId, Option<NodeDescription>>,
        quorum: QuorumFindings,
    ) -> Result<Findings, NoAnswer>;
    /// Reads all metadata in ZooKeeper, for a comparison.
    async fn znode_summary(&self) -> Result<ZnodeSummary, NoAnswer>;
    /// The same, but from the second call on only what has changed since is read, until [`Self::forget`]. For the
    /// comparison during a pause.
    async fn followed_summary(&self) -> Result<ZnodeSummary, NoAnswer> {
        self.znode_summary().await
    }
    /// The client library through which [`Self::znode_summary`] reads; none if it uses no real ZooKeeper.
    fn client(&self) -> Option<ZooKeeperClient> {
        None
    }
    /// What was read is not needed any more.
    fn forget(&self) {}
}

/// What an undo needs: a ZooKeeper other than that of the properties file, and the other controllers.
#[async_trait]
pub trait UndoPort: Send + Sync {
    /// What replaces [`Ports::mirror`] and [`Ports::second_reader`] after this undo. Neither connects before its first call.
    fn open(&self, undo: &UndoFacts) -> (Arc<dyn Mirror>, Arc<dyn SecondReader>);

    /// A mirror that is only read from. It does not create a missing chroot.
    fn open_for_reading(&self, zookeeper_connect: &str) -> Arc<dyn Mirror>;

    /// [`FleetPort::describe`] for controllers.
    async fn describe_controllers(&self, addresses: BTreeMap<BrokerId, String>) -> BTreeMap<BrokerId, Described>;

    /// See [`crate::undo::UndoFindings::rejected_metadata`].
    fn rejected_metadata(&self, image: &Image) -> Vec<String>;
}

/// Everything outside the runtime.
#[derive(Clone)]
pub struct Ports {
    /// The quorum.
    pub quorum: Arc<dyn QuorumPort>,
    /// ZooKeeper.
    pub mirror: Arc<dyn Mirror>,
    /// The brokers.
    pub fleet: Arc<dyn FleetPort>,
    /// The requests to those brokers that do not read the metadata log.
    pub pushes: Arc<dyn PushPort>,
    /// ZooKeeper, through the second reader.
    pub second_reader: Arc<dyn SecondReader>,
    /// Other ensembles.
    pub undo: Arc<dyn UndoPort>,
    /// Wall-clock time.
    pub clock: Arc<dyn Fn() -> kedge_metadata_state::TimestampMs + Send + Sync>,
    /// Told the name of every crash point as it is passed ([`super::crash_points`]).
    pub crash: Arc<dyn Fn(&'static str) + Send + Sync>,
}

/// Ids of the voters.
pub(super) fn voter_ids(quorum: &dyn QuorumPort) -> BTreeSet<BrokerId> {
    quorum.voters().into_keys().collect()
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{Dialect, MetadataVersion};

    use super::*;

    #[test]
    fn a_term_begins_with_the_first_records_of_an_empty_log() {
        let (sender, receiver) = feed();
        let term = || receiver.borrow().term.clone().map(|term| (term.kraft_epoch.0, term.at.last_offset));
        let empty = Arc::new(Image::empty(Dialect::kraft(MetadataVersion::LATEST)));
        sender.activated(KRaftEpoch(1), &empty, Position(0));
        assert_eq!(term(), None);
        let mut image = (*empty).clone();
        image.features.zk_migration_state = ZkMigrationState::PreMigration;
        let image = Arc::new(image);
        sender.committed(&image, Position(4));
        assert_eq!(term(), Some((1, 4)));
        sender.committed(&image, Position(9));
        assert_eq!((term(), receiver.borrow().terms), (Some((1, 9)), 1));
        sender.resigned();
        assert_eq!(term(), None);
        // A late commit of a term that is over is ignored.
        sender.committed(&image, Position(10));
        assert_eq!(term(), None);
        sender.activated(KRaftEpoch(1), &image, Position(12));
        assert_eq!((term(), receiver.borrow().terms), (Some((1, 12)), 2));
    }
}
