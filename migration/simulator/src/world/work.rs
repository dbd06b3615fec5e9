//! What a controller's work does to the quorum and to the tree.

use kedge_migration::{
    node_api::NoAnswer,
    undo::{ClusterIdZnode, Destination},
};

use super::*;
use crate::findings::{broker_findings, undo_findings};

impl World {
    pub(super) fn perform(&mut self, controller_id: BrokerId, work: Work) -> Result<Reply, String> {
        let writes_content = matches!(work, Work::Apply { .. } | Work::Mark { .. } | Work::Pad { .. });
        let before = writes_content.then(|| self.raw_tree());
        // Only this controller runs until the work is done, so the ensemble can be away for everybody.
        let is_cut_off = self.is_up && !self.reaches_zookeeper(controller_id);
        if is_cut_off {
            self.zookeeper.set_available(false);
        }
        let reply = self.carry_out(controller_id, work)?;
        if is_cut_off {
            self.zookeeper.set_available(true);
        }
        if before.is_some_and(|before| before != self.raw_tree()) {
            self.wrote(self.tree_epoch(), controller_id)?;
        }
        Ok(reply)
    }

    fn carry_out(&mut self, controller_id: BrokerId, work: Work) -> Result<Reply, String> {
        let mirror = &self.controllers[&controller_id].mirror;
        let is_connected = self.reaches_zookeeper(controller_id);
        Ok(match work {
            Work::Stage => Reply::Staged(self.stage(controller_id)),
            Work::Inspect => Reply::Inspected(self.inspect(controller_id)),
            Work::Confirm => Reply::Confirmed(self.rules(controller_id)),
            Work::Seize { kraft_epoch, controller_epoch_zk_version } => {
                let seized = mirror.seize(controller_id, kraft_epoch, controller_epoch_zk_version);
                Reply::Claimed(self.runtime.block_on(seized))
            }
            Work::InheritClaim { kraft_epoch } => {
                Reply::Claimed(self.runtime.block_on(mirror.inherit_claim(controller_id, kraft_epoch)))
            }
            Work::Relist { claim } => {
                let listed = self.runtime.block_on(mirror.barrier_and_relist(&claim));
                Reply::Listed(listed.map(Listing::from))
            }
            Work::Commit { batches } => Reply::Commit(self.commit(controller_id, batches)?),
            Work::Reload => Reply::Loaded(self.loaded(controller_id)),
            Work::Apply { claim, plan } => Reply::Applied(self.runtime.block_on(mirror.apply(&claim, plan))),
            Work::Mark { mut claim, progress } => {
                let marked = self.runtime.block_on(mirror.set_progress(&mut claim, progress));
                Reply::Marked(marked.map(|()| claim.migration_zk_version))
            }
            Work::Pad { claim, pads } => Reply::Padded(self.runtime.block_on(mirror.pad(&claim, pads))),
            Work::ReadAhead { .. } if !is_connected => Reply::ReadAhead(Err(NoAnswer::new("ZooKeeper is down"))),
            Work::ReadAhead { .. } => Reply::ReadAhead(Ok(())),
            Work::Verify if !is_connected => Reply::Verified(Verdict::NotComparable, Vec::new()),
            Work::Verify => {
                let tree = verify::summarize(&self.tree());
                Reply::Verified(verify::compare(&tree, &self.log().image, false).verdict, Vec::new())
            }
            Work::Transfer { successor, highest_stamp, .. } => {
                Reply::Transferred(self.take_over(controller_id, successor, highest_stamp))
            }
            Work::Release { highest_stamp, controller_epoch_zk_version } => {
                Reply::Released(self.runtime.block_on(mirror.release(highest_stamp, controller_epoch_zk_version)))
            }
            Work::RepeatElection { controller_id: elected } => {
                Reply::ElectionRepeated(self.runtime.block_on(mirror.repeat_election(elected)))
            }
            Work::CreatePlaceholder { kraft_epoch, controller_epoch_zk_version } => {
                let created = mirror.create_placeholder(controller_id, kraft_epoch, controller_epoch_zk_version);
                Reply::ElectionRepeated(self.runtime.block_on(created))
            }
            Work::CheckUndo { .. } => {
                let inspected = self.inspect(controller_id);
                let destination =
                    inspected.map_or_else(|why| Destination::Unreachable(why.0), |it| Destination::of(&it));
                Reply::UndoChecked(undo_findings(destination))
            }
            Work::Initialize(claimant) => {
                Reply::Initialized(self.runtime.block_on(mirror.initialize(CLUSTER_ID, claimant)))
            }
            Work::ListPushes => Reply::PushesListed(self.controllers[&controller_id].pushes.up_to_date()),
        })
    }

    /// Entries one by one: a leader may die, and a reply be lost, between any two. Unless all of it is committed, the term is
    /// over.
    fn commit(&mut self, controller_id: BrokerId, batches: Vec<Vec<Record>>) -> Result<CommitReply, String> {
        let entries: Vec<Vec<Record>> = batches.into_iter().flat_map(|batch| self.cut(batch)).collect();
        for (index, records) in entries.into_iter().enumerate() {
            if index > 0 && self.random.one_in(12) {
                self.note("the commit is cut off");
                return Ok(CommitReply::Unknown);
            }
            let refused = if index == 0 { CommitReply::Refused } else { CommitReply::Unknown };
            let Some(term) = &self.controllers[&controller_id].term else { return Ok(refused) };
            let epoch = check::Epoch::Quorum(term.controller_epoch);
            let unit = Unit { records, at: self.now };
            let committed = self.controllers[&controller_id].store.commit(Fence::ControllerTerm(term), vec![unit]);
            match self.runtime.block_on(committed) {
                Ok(outcomes) if matches!(outcomes[..], [Outcome::Committed(_)]) => self.wrote(epoch, controller_id)?,
                Ok(outcomes) => return Err(format!("the log does not take what the driver commits: {outcomes:?}")),
                Err(kedge_metadata_store::CommitError::Unknown { .. }) => {
                    self.note("the commit has no answer");
                    return Ok(CommitReply::Unknown);
                }
                Err(_) => return Ok(refused),
            }
        }
        self.tell_committed(controller_id);
        Ok(CommitReply::Committed)
    }

    /// A copy may reach the log in pieces, as one of many entries does. What ends it stays together.
    fn cut(&mut self, mut batch: Vec<Record>) -> Vec<Vec<Record>> {
        const END_RECORDS: usize = 3;
        let mut pieces = Vec::new();
        let is_copy = matches!(batch.first(), Some(Record::Metadata(MetadataRecord::BeginTransaction(_))));
        while is_copy && batch.len() > END_RECORDS && !self.random.one_in(4) {
            let rest = batch.split_off(1 + self.random.below(batch.len() - END_RECORDS));
            pieces.push(std::mem::replace(&mut batch, rest));
        }
        pieces.push(batch);
        pieces
    }

    fn stage(&self, controller_id: BrokerId) -> Result<Box<Staged>, LoadError> {
        let mirror = &self.controllers[&controller_id].mirror;
        let control = self.runtime.block_on(mirror.inspect());
        let control = control.map_err(|error| LoadError::Unavailable(error.into_cause()))?;
        let staged = self.runtime.block_on(mirror.stage())?;
        let log = self.log();
        let findings = Findings {
            migration: control.migration,
            zk_controller_epoch: control.controller_epoch,
            highest_stamp: staged.highest_stamp,
            uncarried: staged.uncarried,
            cluster_id: CLUSTER_ID.to_owned(),
            brokers: broker_findings(&self.fleet(controller_id)),
            quorum: Some(QuorumFindings {
                is_on_brokers: false,
                has_leader: true,
                zk_migration_state: log.state(),
                cluster_id: CLUSTER_ID.to_owned(),
                metadata_version: log.image.features.metadata_version.map(|version| version.feature_level()),
                controllers: CONTROLLERS.map(|controller_id| (controller_id, true)).into(),
                unregistered_controllers: BTreeSet::new(),
            }),
            ..Default::default()
        };
        Ok(Box::new(Staged { findings, tree: Some(staged.image) }))
    }

    fn inspect(&self, controller_id: BrokerId) -> Result<Inspection, NoAnswer> {
        let mirror = &self.controllers[&controller_id].mirror;
        let control = self.runtime.block_on(mirror.inspect()).map_err(|error| NoAnswer(error.into_cause()))?;
        let log = self.log();
        Ok(Inspection {
            cluster_id: control.cluster_id.map_or(ClusterIdZnode::Absent, |_| ClusterIdZnode::Own),
            controller: control.controller,
            controller_epoch: control.controller_epoch,
            controller_epoch_zk_version: control.controller_epoch_zk_version,
            migration: control.migration,
            log_end_offset: log.end_offset(),
            log_epochs: log.epochs,
            is_quorum_dynamic: false,
        })
    }

    /// Back5. The reply, or the request, may be lost.
    fn take_over(
        &mut self,
        controller_id: BrokerId,
        successor: BrokerId,
        highest_stamp: Option<i32>,
    ) -> Result<(), ClaimError> {
        let unavailable = || ClaimError::Unavailable("the successor does not answer".to_owned());
        let arrives = self.brokers[&successor].process.is_some() && self.network.delivers(controller_id, successor);
        if !arrives || !self.reaches_zookeeper(successor) || self.random.one_in(6) {
            return Err(unavailable());
        }
        if self.controller_znode().kraft_controller_epoch >= 0 {
            self.write_controller(successor, highest_stamp);
        }
        let is_answered = self.network.delivers(successor, controller_id) && !self.random.one_in(6);
        if is_answered { Ok(()) } else { Err(unavailable()) }
    }
}
