//! Carries out the driver's requests ([`Work`]).

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use kedge_metadata_state::{BrokerId, Dialect, Image, image::ZkMigrationState};
use kedge_metadata_store::{ClaimError, ControllerZnodes, KRaftEpoch, LoadError, NotCopied, ZooKeeperListing};
use parking_lot::Mutex;
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

use super::{
    board::Board,
    fleet,
    ports::{Feed, Ports, TermProgress},
};
use crate::{
    decide::{Inspection, Listing, Loaded, Reply, Staged, Work},
    node_api::NoAnswer,
    readiness::Findings,
    undo::ClusterIdZnode,
    verify::{self, Proof, Verdict},
};

/// How long a rollback waits for Apache Kafka brokers to accept their last pushes. Metadata changes are paused meanwhile.
const LAST_PUSHES_TIMEOUT: Duration = Duration::from_secs(2);
const LAST_PUSHES_INTERVAL: Duration = Duration::from_millis(10);
/// How often a comparison that found a difference is made again, and how long it waits before that: dual-write may have
/// been in progress.
const VERIFY_ATTEMPTS_MAX: u32 = 5;
const VERIFY_PAUSE: Duration = Duration::from_millis(300);
/// Differences that a command is answered with; `kedge migrate verify` lists more.
const DIFFERENCES_SHOWN_MAX: usize = 20;

/// What is needed to carry out a [`Work`].
#[derive(Clone)]
pub(super) struct Worker {
    pub(super) ports: Ports,
    pub(super) feed: watch::Receiver<Feed>,
    pub(super) board: Arc<Mutex<Board>>,
    pub(super) kraft_epoch: KRaftEpoch,
    pub(super) controller_id: BrokerId,
    pub(super) cluster_id: String,
}

impl Worker {
    pub(super) fn term(&self) -> Option<TermProgress> {
        self.feed.borrow().term.clone()
    }

    pub(super) async fn perform(&self, work: Work) -> Reply {
        let Ports { quorum, mirror, .. } = &self.ports;
        match work {
            Work::Stage => Reply::Staged(self.stage().await.map(Box::new)),
            Work::Inspect => {
                let control = mirror.inspect().await.map_err(|error| NoAnswer(error.into_cause()));
                Reply::Inspected(control.map(|control| self.inspection(control)))
            }
            Work::Confirm => Reply::Confirmed(quorum.confirm(self.kraft_epoch).await),
            Work::Seize { kraft_epoch, controller_epoch_zk_version } => {
                Reply::Claimed(mirror.seize(self.controller_id, kraft_epoch, controller_epoch_zk_version).await)
            }
            Work::InheritClaim { kraft_epoch } => {
                Reply::Claimed(mirror.inherit_claim(self.controller_id, kraft_epoch).await)
            }
            Work::Relist { claim } => Reply::Listed(mirror.barrier_and_relist(&claim).await.map(Listing::from)),
            Work::Commit { batches } => Reply::Commit(quorum.commit(self.kraft_epoch, batches).await),
            Work::Reload => Reply::Loaded(self.reload()),
            Work::Apply { claim, plan } => Reply::Applied(mirror.apply(&claim, plan).await),
            Work::Mark { mut claim, progress } => {
                let marked = mirror.set_progress(&mut claim, progress).await;
                Reply::Marked(marked.map(|()| claim.migration_zk_version))
            }
            Work::Pad { claim, pads } => Reply::Padded(mirror.pad(&claim, pads).await),
            Work::ReadAhead { successor } => Reply::ReadAhead(self.read_ahead(successor).await),
            Work::Verify if self.is_equal().await => Reply::Verified(Verdict::Equal, Vec::new()),
            Work::Verify => match self.verify(true).await {
                Ok(proof) => Reply::Verified(proof.verdict, why(&proof)),
                Err(reason) => Reply::Verified(Verdict::NotComparable, vec![reason]),
            },
            Work::Transfer { successor, highest_stamp, controller_epoch_zk_version } => {
                Reply::Transferred(self.transfer(successor, highest_stamp, controller_epoch_zk_version).await)
            }
            Work::Release { highest_stamp, controller_epoch_zk_version } => {
                Reply::Released(mirror.release(highest_stamp, controller_epoch_zk_version).await)
            }
            Work::RepeatElection { controller_id } => {
                Reply::ElectionRepeated(mirror.repeat_election(controller_id).await)
            }
            Work::CreatePlaceholder { kraft_epoch, controller_epoch_zk_version } => Reply::ElectionRepeated(
                mirror.create_placeholder(self.controller_id, kraft_epoch, controller_epoch_zk_version).await,
            ),
            Work::ListPushes => Reply::PushesListed(self.up_to_date_brokers().await),
            Work::CheckUndo { zookeeper_connect } => {
                // Without a term, the driver has stopped waiting for this reply.
                let empty = || Arc::new(Image::empty(Dialect::ZOOKEEPER));
                let image = self.term().map_or_else(empty, |term| term.image);
                Reply::UndoChecked(Box::new(self.undo_findings(&image, &zookeeper_connect).await))
            }
            Work::Initialize(claimant) => Reply::Initialized(mirror.initialize(&self.cluster_id, claimant).await),
        }
    }

    /// Gives healthy brokers time for their last pushes: no later controller would repeat a deletion that they have missed.
    async fn up_to_date_brokers(&self) -> BTreeSet<BrokerId> {
        let deadline = Instant::now() + LAST_PUSHES_TIMEOUT;
        loop {
            let progress = self.ports.pushes.progress();
            if progress.values().all(|it| it.is_up_to_date || it.failure.is_some()) || Instant::now() >= deadline {
                return progress.into_iter().filter(|(_, it)| it.is_up_to_date).map(|(id, _)| id).collect();
            }
            sleep(LAST_PUSHES_INTERVAL).await;
        }
    }

    pub(super) fn inspection(&self, control: ControllerZnodes) -> Inspection {
        Inspection {
            cluster_id: match control.cluster_id {
                None => ClusterIdZnode::Absent,
                Some(cluster_id) if cluster_id == self.cluster_id => ClusterIdZnode::Own,
                Some(cluster_id) => ClusterIdZnode::Other(cluster_id),
            },
            controller: control.controller,
            controller_epoch: control.controller_epoch,
            controller_epoch_zk_version: control.controller_epoch_zk_version,
            migration: control.migration,
            log_epochs: self.ports.quorum.log_epochs(),
            log_end_offset: self.ports.quorum.log_end_offset(),
            is_quorum_dynamic: self.ports.quorum.is_dynamic(),
        }
    }

    /// The store reads ZooKeeper too, so that a znode which it cannot decode is found before the claim. The second
    /// reader and the brokers provide the other findings.
    async fn stage(&self) -> Result<Staged, LoadError> {
        let (mut bad, listing) = match self.ports.mirror.stage().await {
            Ok(listing) => (Vec::new(), Some(listing)),
            Err(LoadError::Bad(bad)) => (bad, None),
            Err(error) => return Err(error),
        };
        let mut findings = self.findings().await?;
        bad.retain(|bad| !findings.bad_znodes.iter().any(|known| known.place == bad.place));
        findings.bad_znodes.extend(bad);
        let tree = listing.as_ref().map(|listing| listing.image.clone());
        if let Some(ZooKeeperListing { uncarried, highest_stamp, topics_without_id, .. }) = listing {
            findings.topics_without_id.extend(topics_without_id);
            findings.topics_without_id.sort();
            findings.topics_without_id.dedup();
            findings.uncarried = union(&findings.uncarried, &uncarried);
            findings.highest_stamp = findings.highest_stamp.max(highest_stamp);
        }
        Ok(Staged { findings, tree })
    }

    /// What the second reader and the brokers say.
    pub(super) async fn findings(&self) -> Result<Findings, LoadError> {
        let over = || LoadError::Unavailable("this controller is no longer active".to_owned());
        let image = self.term().ok_or_else(over)?.image;
        let inspected = self.ports.mirror.inspect().await.map_err(LoadError::into_cause);
        // Another cluster's brokers are not asked anything.
        let own = inspected.as_ref().ok().filter(|control| control.cluster_id.as_ref() == Some(&self.cluster_id));
        let in_tree = own.map(|control| control.brokers.clone()).unwrap_or_default();
        let mut brokers = fleet::addresses(&self.ports, &image, &in_tree);
        let described = self.ports.fleet.describe(brokers.clone()).await;
        let apache_brokers = described.iter().filter(|(broker_id, _)| in_tree.contains_key(broker_id));
        let apache_brokers = apache_brokers
            .filter_map(|(id, answer)| Some((*id, (brokers.get(id)?.clone(), answer.as_ref().err()?.apache?))))
            .collect();
        let described = described.into_iter().map(|(broker_id, answer)| (broker_id, answer.ok())).collect();
        let quorum = fleet::quorum_findings(&self.ports, &image, &self.cluster_id);
        let found = self.ports.second_reader.findings(described, quorum).await;
        let mut findings = found.map_err(|why| LoadError::Unavailable(why.0))?;
        // Without the list of brokers their connections cannot be checked. Undecodable znodes may be the cause: they block the
        // migration too, and tell the operator more.
        if let Err(reason) = inspected
            && findings.bad_znodes.is_empty()
        {
            return Err(LoadError::Unavailable(reason));
        }
        brokers.retain(|broker_id, _| in_tree.contains_key(broker_id));
        let voters = self.ports.quorum.voters();
        self.ports.fleet.meet(brokers.clone(), voters.clone(), &mut findings.files).await;
        findings.apache_brokers = self.ports.fleet.inspect_apache_brokers(apache_brokers).await;
        findings.files.closed_to_brokers.extend(fleet::failed_connections_of_apache_brokers(
            &self.ports,
            &image,
            &findings,
        ));
        findings.files.record_unchecked(&brokers, &voters);
        Ok(findings)
    }

    fn reload(&self) -> Option<Loaded> {
        let term = self.term().filter(|term| term.kraft_epoch == self.kraft_epoch)?;
        Some(Loaded { image: term.image, at: term.at })
    }

    async fn read_ahead(&self, successor: Option<BrokerId>) -> Result<(), NoAnswer> {
        let address = successor.zip(self.term()).and_then(|(id, term)| fleet::address(&self.ports, &term.image, id));
        let by_successor = async {
            if let Some(address) = address {
                self.ports.fleet.read_ahead(&address).await;
            }
            Ok(())
        };
        tokio::try_join!(self.ports.second_reader.followed_summary(), by_successor).map(drop)
    }

    /// The fast comparison during a pause. A full proof is made only if this finds a difference.
    async fn is_equal(&self) -> bool {
        let Ok(tree) = self.ports.second_reader.followed_summary().await else { return false };
        if tree.cluster_id.as_ref() != Some(&self.cluster_id) {
            return false;
        }
        let Some(term) = self.term().filter(|term| verify::are_equal(&tree, &term.image)) else { return false };
        let mut board = self.board.lock();
        let request = board.comparing_command();
        board.monitor.found_equal(request, term.image, (self.ports.clock)());
        true
    }

    /// Compares ZooKeeper with the quorum, through the second reader. With `is_frozen`, it reads only what has changed
    /// since it read ahead. The error says why ZooKeeper cannot be read, or why no comparison applies.
    pub(super) async fn verify(&self, is_frozen: bool) -> Result<Proof, String> {
        let mut attempt = 0;
        loop {
            attempt += 1;
            let before = self.term().ok_or("this controller is not active")?;
            match before.image.features.zk_migration_state {
                ZkMigrationState::Migration => {}
                ZkMigrationState::PostMigration => {
                    return Err("the migration is finalized, so ZooKeeper is no longer updated".to_owned());
                }
                _ => {
                    return Err("the cluster is in ZooKeeper mode, so the quorum has no current copy of the metadata"
                        .to_owned());
                }
            }
            // During a pause, the driver has written all outstanding changes before it compares.
            let is_mirrored = is_frozen || self.board.lock().has_mirrored(before.at.last_offset);
            let tree = match is_frozen {
                true => self.ports.second_reader.followed_summary().await,
                false => self.ports.second_reader.znode_summary().await,
            };
            let tree = tree.map_err(|why| why.0)?;
            let after = self.term().ok_or("this controller is no longer active")?;
            let mut proof = verify::compare(&tree, &after.image, before.at != after.at);
            proof.zookeeper_client = self.ports.second_reader.client();
            if proof.verdict == Verdict::Equal || attempt == VERIFY_ATTEMPTS_MAX {
                let proof = if is_mirrored { proof } else { proof.with_lagging_mirror() };
                let proof = proof.for_cluster(tree.cluster_id.as_deref(), &self.cluster_id);
                let mut board = self.board.lock();
                let request = if is_frozen { board.comparing_command() } else { "verify" };
                board.monitor.verified(request, &proof, (self.ports.clock)());
                return Ok(proof);
            }
            sleep(VERIFY_PAUSE).await;
        }
    }

    async fn transfer(
        &self,
        successor: BrokerId,
        highest_stamp: Option<i32>,
        controller_epoch_zk_version: Option<i32>,
    ) -> Result<(), ClaimError> {
        let unknown = || ClaimError::Unavailable(format!("the address of broker {successor} is unknown"));
        let image = self.term().ok_or_else(unknown)?.image;
        let address = fleet::address(&self.ports, &image, successor).ok_or_else(unknown)?;
        self.ports.fleet.transfer(&address, &self.cluster_id, highest_stamp, controller_epoch_zk_version).await
    }
}

/// What a proof that is not equal says.
fn why(proof: &Proof) -> Vec<String> {
    let differences = proof.differences.iter().map(|difference| format!("{} {}", difference.class, difference.name));
    proof.reasons.iter().cloned().chain(differences).take(DIFFERENCES_SHOWN_MAX).collect()
}

/// What either of two readers has seen.
fn union(a: &NotCopied, b: &NotCopied) -> NotCopied {
    NotCopied { deletions: &a.deletions | &b.deletions, encoded_configs: &a.encoded_configs | &b.encoded_configs }
}
