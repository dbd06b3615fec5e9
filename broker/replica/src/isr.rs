//! Sends the leaders' ISR proposals to the controller (AlterPartition, KIP-497). One request is in flight at a time,
//! and carries all proposals that are ready.
//!
//! [`crate::leader`] has the safety argument. This module keeps two of its conditions. A request without a response may
//! have been committed, so it settles nothing: the same proposal is sent again, with the same epochs. And a proposal
//! that leaves the leader alone in the ISR is sent only after the log has been synced for that very proposal
//! ([`crate::last_replica`]). In the other order, a power loss just after the controller's commit would leave the only
//! member of the ISR without acknowledged records. An earlier sync does not count, because more records may have been
//! committed since.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use kedge_metadata_state::{TopicIdPartition, image::LeaderRecoveryState};
use kedge_protocol::ErrorCode;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tracing::{debug, info};

use super::{
    context::{ReplicaContext, comparable_epoch},
    last_replica::{SyncResult, Syncs, needs_sync},
    leader::{Proposal, ProposalOutcome},
    partition::Partition,
};
use crate::link::{IsrChange, IsrReply, LinkError};

/// First and longest wait before what failed is sent again.
const RETRY_FIRST: Duration = Duration::from_millis(50);
const RETRY_MAX: Duration = Duration::from_secs(1);
/// Most proposals in one request.
const CHANGES_PER_REQUEST_MAX: usize = 10_000;

/// A set of partitions that have work for a task. The work itself stays with the partition, because newer metadata can
/// withdraw it, as it can an ISR proposal.
#[derive(Debug, Default)]
pub(crate) struct PartitionQueue {
    waiting: Mutex<BTreeSet<TopicIdPartition>>,
    filled: Notify,
}

impl PartitionQueue {
    pub(crate) fn push(&self, id: TopicIdPartition) {
        self.waiting.lock().insert(id);
        self.filled.notify_one();
    }

    fn take(&self) -> Vec<TopicIdPartition> {
        let mut waiting = self.waiting.lock();
        let taken: Vec<TopicIdPartition> = waiting.iter().take(CHANGES_PER_REQUEST_MAX).copied().collect();
        for id in &taken {
            waiting.remove(id);
        }
        taken
    }

    /// Takes the queued partitions, and waits if there are none.
    pub(super) async fn next(&self) -> Vec<TopicIdPartition> {
        loop {
            let taken = self.take();
            if !taken.is_empty() {
                return taken;
            }
            self.filled.notified().await;
        }
    }
}

/// Finds a partition that is still hosted here.
pub(crate) type FindPartition = Arc<dyn Fn(TopicIdPartition) -> Option<Arc<Partition>> + Send + Sync>;

/// Sends proposals until it is dropped.
pub(crate) async fn run(context: Arc<ReplicaContext>, find: FindPartition) {
    let mut backoff = RETRY_FIRST;
    let mut syncs = Syncs::new();
    loop {
        let (queued, ended) = syncs.next(&context.isr_queue).await;
        let mut again = Vec::new();
        for proposals in ready_proposals(&find, &mut syncs, queued, ended).chunks(CHANGES_PER_REQUEST_MAX) {
            again.extend(send(&context, proposals).await);
        }
        if again.is_empty() {
            backoff = RETRY_FIRST;
            continue;
        }
        tokio::time::sleep(backoff).await;
        backoff = (backoff * 2).min(RETRY_MAX);
        for id in again {
            context.isr_queue.push(id);
        }
    }
}

/// The proposals that can be sent now. For each that has to wait for a sync, this starts the sync.
fn ready_proposals(
    find: &FindPartition,
    syncs: &mut Syncs<(TopicIdPartition, Proposal)>,
    queued: Vec<TopicIdPartition>,
    ended: Vec<SyncResult<(TopicIdPartition, Proposal)>>,
) -> Vec<(Arc<Partition>, Proposal)> {
    let mut candidates: BTreeMap<_, Option<Proposal>> = queued.into_iter().map(|id| (id, None)).collect();
    candidates.extend(ended.into_iter().map(|result| match result {
        Ok((id, proposal)) => (id, Some(proposal)),
        Err(id) => (id, None),
    }));
    let mut ready = Vec::new();
    for (id, synced_for) in candidates {
        let Some(partition) = find(id) else { continue };
        let Some(proposal) = partition.proposal() else { continue };
        // Once the controller accepts an ISR of one, no other replica can make up for a power loss here.
        let is_alone = proposal.isr.len() == 1 && partition.is_last_in_sync();
        if is_alone && synced_for.as_ref() != Some(&proposal) && needs_sync(&partition) {
            syncs.start(partition, (id, proposal));
        } else {
            ready.push((partition, proposal));
        }
    }
    ready
}

/// One request. Returns the partitions whose proposal has to be sent again.
pub(crate) async fn send(context: &ReplicaContext, proposals: &[(Arc<Partition>, Proposal)]) -> Vec<TopicIdPartition> {
    let linked = context.link.load();
    let authority = linked.broker_epoch.authority;
    let (mut asked, mut changes) = (Vec::new(), Vec::new());
    for (partition, proposal) in proposals {
        let id = partition.id();
        let with_epoch = |(broker_id, broker_epoch): &(i32, i64)| {
            let is_own = *broker_id == context.broker_id;
            let epoch = if is_own { linked.broker_epoch.value } else { comparable_epoch(*broker_epoch, authority) };
            (*broker_id, epoch)
        };
        changes.push(IsrChange {
            topic_id: id.topic_id,
            partition_id: id.partition_id,
            leader_epoch: proposal.leader_epoch,
            partition_epoch: proposal.partition_epoch,
            new_isr: proposal.isr.iter().map(with_epoch).collect(),
            // A leader that serves after an unclean election has nothing left to recover, because the others have to
            // match its log (KIP-704).
            leader_recovery_state: LeaderRecoveryState::Recovered,
        });
        asked.push((partition, proposal));
    }
    if changes.is_empty() {
        return Vec::new();
    }
    let answers = match context.link.unless_replaced(&linked, linked.link.alter_partition(changes)).await {
        Ok(replies) => replies,
        Err(error) => {
            let level = matches!(error, LinkError::Refused(_));
            if level {
                info!(%error, "failed to send ISR changes to the controller, trying again")
            } else {
                debug!(%error, "failed to send ISR changes to the controller, trying again")
            }
            return asked.into_iter().map(|(partition, _)| partition.id()).collect();
        }
    };
    let mut again = Vec::new();
    for (index, (partition, proposal)) in asked.into_iter().enumerate() {
        let id = partition.id();
        let is_for = |reply: &&IsrReply| reply.topic_id == id.topic_id && reply.partition_id == id.partition_id;
        let reply = answers.get(index).filter(is_for).or_else(|| answers.iter().find(is_for));
        // An answer that leaves a partition out says nothing about it.
        let answer = reply.map_or(Err(ErrorCode::UNKNOWN_SERVER_ERROR), |reply| reply.result.clone());
        if partition.settle(proposal, &answer) == ProposalOutcome::Retry {
            again.push(id);
        }
    }
    again
}
