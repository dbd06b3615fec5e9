//! The contract as tests: what [`crate::contract`] promises, checked on any store.
//!
//! An implementation writes a [`Harness`] (a cluster, stores on it, faults) and expands [`crate::contract_suite!`]; each
//! case below becomes one test. A case that a store cannot have is left out by data: [`Harness::supports`] and
//! [`MetadataStore::can_hold`], never by asking which store it is. A case left out prints a `SKIPPED:` line.
//!
//! Cases wait on conditions with a deadline ([`DEADLINE`]), because a node may learn of another's commit late.

mod security;
mod world;

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use kedge_metadata_state::{
    BrokerId, Record,
    records::{MetadataRecord, NoOpRecord, PartitionChangeRecord, ProducerIdsRecord},
};

pub use self::security::{
    a_foreign_change_of_security_is_seen, security_is_loaded_back, what_goes_takes_nothing_else_along,
};
pub use self::world::eventually;
use self::world::{
    ActiveController, Follower, assert_same, campaign_until_won, candidate, commit_all, config_unit, deletion_queued,
    election_unit, eventually_loads, leader_unit, partition_record, removal_unit, skipped, topic_id, topic_unit, unit,
    within,
};
use crate::contract::{CommitError, ControllerTerm, Fence, Held, MetadataStore, Outcome};

/// How long a case waits for something that must come. Generous: real servers on a busy machine.
pub const DEADLINE: Duration = Duration::from_secs(60);

/// What can be done to a cluster under test. Each hits the next call it fits.
#[derive(Clone, Debug, PartialEq)]
pub enum Fault {
    /// The node's next commit applies, its reply is lost.
    LoseCommitReply(BrokerId),
    /// The node's next commit does not apply, and the node cannot know.
    LoseCommitRequest(BrokerId),
    /// The node's next claim applies, its reply is lost.
    LoseClaimReply(BrokerId),
    /// The node's next commit is refused where it would have been applied.
    RefuseCommit(BrokerId),
    /// The node's session ends and is renewed. What it observed in between is its own affair.
    ExpireSession(BrokerId),
    /// Somebody who uses no store changes these records' content.
    ForeignEdit(Vec<Record>),
    /// The same, in the middle of the node's next load.
    ForeignEditDuringLoad(BrokerId, Vec<Record>),
    /// A server of the store (a ZooKeeper server, a voter that is not under test) is killed without warning.
    KillServer,
    /// Whatever was killed comes back.
    Heal,
}

/// What a kind of cluster can be put through, for [`Harness::supports`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ability {
    /// [`Fault::LoseCommitReply`].
    LoseCommitReply,
    /// [`Fault::LoseCommitRequest`].
    LoseCommitRequest,
    /// [`Fault::LoseClaimReply`].
    LoseClaimReply,
    /// [`Fault::RefuseCommit`].
    RefuseCommit,
    /// [`Fault::ExpireSession`].
    ExpireSession,
    /// [`Fault::ForeignEdit`].
    ForeignEdit,
    /// [`Fault::ForeignEditDuringLoad`].
    ForeignEditDuringLoad,
    /// A change of leader is refused if somebody else has written that partition since. A PartitionChangeRecord names no epoch, so the
    /// store has to know what its active controller had seen.
    ConditionalElections,
    /// [`Fault::KillServer`] and [`Fault::Heal`].
    KillServer,
    /// After a resignation any other node can win; a Raft leader, for one, cannot choose its successor.
    HandOver,
    /// A node that is not the active controller hears of every change of leadership. On ZooKeeper only the controller knows them, because
    /// nobody watches an existing `state` znode.
    FollowLeadership,
}

/// A kind of cluster that the suite can run on.
#[async_trait]
pub trait Harness: Sized + Send + Sync {
    /// A fresh, empty cluster. Nodes 1, 2 and 3 may be opened on it.
    async fn start() -> Self;

    /// The store as this node has it. Opening a node again is a restart of its process.
    async fn open(&self, node_id: BrokerId) -> Arc<dyn MetadataStore>;

    /// Can the cluster be put through this?
    fn supports(&self, ability: Ability) -> bool;

    /// Puts the cluster through it. Called only if supported.
    async fn inject(&self, fault: Fault);

    /// A node that can win a campaign now.
    async fn candidate(&self) -> BrokerId {
        1
    }

    /// Ends the active controller's term without its help, and names the node that can win next.
    async fn depose(&self, active_controller: BrokerId) -> BrokerId;

    /// A unit with more content than this many bytes is too large for the store.
    fn oversize_bytes(&self) -> usize;
}

/// One test per case of the contract suite, for a [`suite::Harness`](crate::suite::Harness).
#[macro_export]
macro_rules! contract_suite {
    ($harness:ty) => {
        $crate::contract_suite! { @cases $harness:
            an_empty_cluster_loads,
            commits_are_loaded_by_every_node,
            own_commits_appear_once_in_order,
            other_nodes_follow_the_stream,
            units_see_the_ones_before_them,
            a_removed_topic_is_gone_for_everyone,
            a_record_the_store_cannot_hold_is_refused_alone,
            an_oversize_unit_is_refused_alone,
            a_sidecar_record_is_loaded_back,
            producer_ids_are_loaded_back,
            security_is_loaded_back,
            what_goes_takes_nothing_else_along,
            a_foreign_change_of_security_is_seen,
            a_campaign_waits_while_another_controller_is_active,
            a_claim_with_a_lost_reply_is_won,
            a_commit_after_resigning_is_fenced,
            a_deposed_term_writes_nothing,
            a_commit_with_a_lost_reply_is_settled_by_load,
            a_lost_commit_is_settled_by_load,
            a_refused_commit_applies_nothing,
            observation_survives_session_expiry,
            a_foreign_edit_between_load_and_stream_is_seen,
            a_foreign_edit_during_load_is_seen,
            a_commit_decided_on_stale_content_conflicts,
            of_many_elections_only_the_stale_one_conflicts,
            a_term_outlives_a_server,
            a_server_killed_during_commits_loses_nothing,
            a_server_killed_during_a_campaign_is_survived,
            a_reopened_store_loads_everything,
            a_reopened_store_knows_the_last_full_isr,
        }
    };
    (@cases $harness:ty: $($case:ident,)*) => {
        $(
            #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            async fn $case() {
                $crate::suite::$case::<$harness>().await;
            }
        )*
    };
}

/// An empty cluster loads as one: no topics, no configs.
pub async fn an_empty_cluster_loads<H: Harness>() {
    let harness = H::start().await;
    let store = harness.open(harness.candidate().await).await;
    let (image, _, _) = store.load().await.expect("an empty cluster loads");
    assert!(image.topics.by_id.is_empty() && image.configs.by_resource.is_empty());
}

/// What one node commits, every node loads.
pub async fn commits_are_loaded_by_every_node<H: Harness>() {
    let mut active = ActiveController::elect(H::start().await).await;
    active.commit_all(vec![topic_unit(1, "orders", 3), config_unit("orders", "retention.ms", "1000")]).await;
    for node_id in [1, 2, 3] {
        let store = active.harness.open(node_id).await;
        eventually_loads(&*store, &active.expected).await;
    }
}

/// A process hears of its own commits exactly once each, in order, at the positions it was told.
pub async fn own_commits_appear_once_in_order<H: Harness>() {
    let mut active = ActiveController::elect(H::start().await).await;
    let mut follower = Follower::start(&*active.store).await;
    let mut committed = Vec::new();
    for number in 1..=5 {
        committed.extend(active.commit_all(vec![topic_unit(number, &format!("topic-{number}"), 2)]).await);
    }
    follower.reach(&active.expected).await;
    assert!(committed.is_sorted() && committed.windows(2).all(|pair| pair[0] < pair[1]), "positions: {committed:?}");
    assert_eq!(follower.topics_created, 5, "each topic once: {:?}", follower.seen);
    assert!(follower.position >= *committed.last().expect("five commits"), "the stream is behind what was returned");
}

/// A node that is not the active controller reaches the same image through its stream.
pub async fn other_nodes_follow_the_stream<H: Harness>() {
    let mut active = ActiveController::elect(H::start().await).await;
    let other = active.harness.open(active.other_node()).await;
    let mut follower = Follower::start(&*other).await;
    active.commit_all(vec![topic_unit(1, "orders", 3)]).await;
    active.commit_all(vec![config_unit("orders", "retention.ms", "1000")]).await;
    active.commit_all(vec![config_unit("orders", "retention.ms", "2000")]).await;
    follower.reach(&active.expected).await;
    if active.harness.supports(Ability::FollowLeadership) {
        active.commit_all(vec![leader_unit(1, 0, 2, 1)]).await;
        follower.reach(&active.expected).await;
    }
}

/// A later unit of the same call builds on the ones before it.
pub async fn units_see_the_ones_before_them<H: Harness>() {
    let mut active = ActiveController::elect(H::start().await).await;
    active
        .commit_all(vec![
            topic_unit(1, "orders", 2),
            leader_unit(1, 0, 2, 1),
            leader_unit(1, 0, 1, 2),
            config_unit("orders", "a.b", "1"),
            config_unit("orders", "a.c", "2"),
        ])
        .await;
    eventually_loads(&*active.store, &active.expected).await;
}

/// A topic that was removed is absent from every load and from the stream's image, its configs too.
pub async fn a_removed_topic_is_gone_for_everyone<H: Harness>() {
    let mut active = ActiveController::elect(H::start().await).await;
    let other = active.harness.open(active.other_node()).await;
    let mut follower = Follower::start(&*other).await;
    let kept = topic_unit(2, "kept", 1);
    active.commit_all(vec![topic_unit(1, "gone", 2), config_unit("gone", "retention.ms", "1"), kept]).await;
    active.commit_all(vec![removal_unit(1)]).await;
    assert!(active.expected.topics.get("gone").is_none());
    follower.reach(&active.expected).await;
    eventually_loads(&*other, &active.expected).await;
}

/// A record that the store has no place for is refused with its unit; the neighbours apply.
pub async fn a_record_the_store_cannot_hold_is_refused_alone<H: Harness>() {
    let mut active = ActiveController::elect(H::start().await).await;
    let samples = [Record::from(MetadataRecord::NoOp(NoOpRecord::default())), deletion_queued(9)];
    let Some(not_held) = samples.into_iter().find(|record| active.store.can_hold(record) == Held::No) else {
        return skipped::<H>("every sample record can be held");
    };
    let before = topic_unit(1, "before", 1);
    let refused = unit([topic_unit(2, "refused", 1).records, vec![not_held.clone()]].concat());
    let after = topic_unit(3, "after", 1);
    let outcomes = active.commit(vec![before.clone(), refused, after.clone()]).await.expect("the call itself succeeds");
    assert!(
        matches!(&outcomes[..], [Outcome::Committed(_), Outcome::NotHeld(which), Outcome::Committed(_)] if **which == not_held),
        "{outcomes:?}"
    );
    active.expect_units(&[before, after]);
    eventually_loads(&*active.store, &active.expected).await;
}

/// A unit larger than the store takes atomically is refused; the neighbours apply.
pub async fn an_oversize_unit_is_refused_alone<H: Harness>() {
    let mut active = ActiveController::elect(H::start().await).await;
    active.commit_all(vec![topic_unit(1, "orders", 1)]).await;
    // One value may not exceed 32 KiB in any store, so it takes many.
    let value = "x".repeat(32_000);
    let keys = active.harness.oversize_bytes() / value.len() + 1;
    let huge = unit((0..keys).flat_map(|key| config_unit("orders", &format!("huge.{key}"), &value).records).collect());
    let before = config_unit("orders", "before", "1");
    let after = config_unit("orders", "after", "2");
    let outcomes = active.commit(vec![before.clone(), huge, after.clone()]).await.expect("the call itself succeeds");
    assert!(
        matches!(&outcomes[..], [Outcome::Committed(_), Outcome::TooLarge, Outcome::Committed(_)]),
        "{:?}",
        outcomes.iter().map(std::mem::discriminant).collect::<Vec<_>>()
    );
    active.expect_units(&[before, after]);
    eventually_loads(&*active.store, &active.expected).await;
}

/// A sidecar record comes back from a load, where the store has a place for it.
pub async fn a_sidecar_record_is_loaded_back<H: Harness>() {
    let mut active = ActiveController::elect(H::start().await).await;
    if active.store.can_hold(&deletion_queued(1)) != Held::Exactly {
        return skipped::<H>("no place for a queued deletion");
    }
    active.commit_all(vec![topic_unit(1, "going", 1), unit(vec![deletion_queued(1)])]).await;
    assert!(active.expected.sidecar.topic_deletions.contains(&topic_id(1)));
    let other = active.harness.open(active.other_node()).await;
    eventually("the queued deletion is loaded", async || {
        let (image, _, _) = other.load().await.ok()?;
        image.sidecar.topic_deletions.contains(&topic_id(1)).then_some(())
    })
    .await;
}

/// A producer-id block comes back from a load.
pub async fn producer_ids_are_loaded_back<H: Harness>() {
    let mut active = ActiveController::elect(H::start().await).await;
    for next_producer_id in [5000, 6000] {
        let record = ProducerIdsRecord { broker_id: 1, broker_epoch: 1, next_producer_id };
        active.commit_all(vec![unit(vec![MetadataRecord::ProducerIds(record).into()])]).await;
    }
    let other = active.harness.open(active.other_node()).await;
    eventually("the block is loaded", async || {
        let (image, _, _) = other.load().await.ok()?;
        (image.next_producer_id == 6000).then_some(())
    })
    .await;
}

/// While one node is the active controller, another's campaign waits. It wins after the first has resigned, with a higher controller epoch.
pub async fn a_campaign_waits_while_another_controller_is_active<H: Harness>() {
    let harness = H::start().await;
    if !harness.supports(Ability::HandOver) {
        return skipped::<H>("a resignation does not hand over");
    }
    let active = ActiveController::elect(harness).await;
    let first_epoch = active.term.controller_epoch;
    let other_node = active.other_node();
    let other = active.harness.open(other_node).await;
    let campaign = tokio::spawn(async move { other.campaign(candidate(other_node)).await });
    tokio::time::sleep(Duration::from_millis(200)).await;
    assert!(!campaign.is_finished(), "a second term began while the first lasted");
    active.store.resign(active.term).await;
    let term = within("the waiting campaign is won", campaign).await.expect("no panic").expect("the campaign is won");
    assert!(term.controller_epoch > first_epoch);
}

/// A claim that was applied counts as won although its reply was lost, and its term can write.
pub async fn a_claim_with_a_lost_reply_is_won<H: Harness>() {
    let harness = H::start().await;
    if !harness.supports(Ability::LoseClaimReply) {
        return skipped::<H>("claim replies cannot be lost");
    }
    harness.inject(Fault::LoseClaimReply(harness.candidate().await)).await;
    let mut active = ActiveController::elect(harness).await;
    active.commit_all(vec![topic_unit(1, "orders", 1)]).await;
}

/// After `resign` has returned, nothing under that term applies.
pub async fn a_commit_after_resigning_is_fenced<H: Harness>() {
    let mut active = ActiveController::elect(H::start().await).await;
    active.commit_all(vec![topic_unit(1, "orders", 1)]).await;
    let stale = ControllerTerm { controller_epoch: active.term.controller_epoch, fence: active.term.fence };
    active.store.resign(ControllerTerm { controller_epoch: stale.controller_epoch, fence: stale.fence }).await;
    let answer = active.store.commit(Fence::ControllerTerm(&stale), vec![topic_unit(2, "late", 1)]).await;
    assert_eq!(answer, Err(CommitError::Fenced));
    eventually_loads(&*active.store, &active.expected).await;
}

/// Two terms at once: the older one writes nothing, hears that it is over, and the newer one has the higher epoch.
pub async fn a_deposed_term_writes_nothing<H: Harness>() {
    let mut old = ActiveController::elect(H::start().await).await;
    let mut follower = Follower::start(&*old.store).await;
    old.commit_all(vec![topic_unit(1, "orders", 1)]).await;
    let next = old.harness.depose(old.node_id).await;
    let new_store = old.harness.open(next).await;
    let new_term = within("the next campaign is won", new_store.campaign(candidate(next))).await.expect("a term");
    assert!(new_term.controller_epoch > old.term.controller_epoch);

    let late = old.store.commit(Fence::ControllerTerm(&old.term), vec![topic_unit(2, "late", 1)]).await;
    assert!(late.is_err(), "a deposed term committed: {late:?}");
    eventually_loads(&*new_store, &old.expected).await;
    commit_all(&*new_store, &new_term, &mut old.expected, vec![topic_unit(3, "under the new term", 1)]).await;
    eventually_loads(&*new_store, &old.expected).await;
    follower.hear_deposed().await;
}

/// After a commit whose reply was lost, a load tells what applied: whole units, in order, none after a missing one.
pub async fn a_commit_with_a_lost_reply_is_settled_by_load<H: Harness>() {
    let harness = H::start().await;
    if !harness.supports(Ability::LoseCommitReply) {
        return skipped::<H>("commit replies cannot be lost");
    }
    unknown_commit_is_settled(harness, Fault::LoseCommitReply).await;
}

/// The same where the commit itself never arrived.
pub async fn a_lost_commit_is_settled_by_load<H: Harness>() {
    let harness = H::start().await;
    if !harness.supports(Ability::LoseCommitRequest) {
        return skipped::<H>("commit requests cannot be lost");
    }
    unknown_commit_is_settled(harness, Fault::LoseCommitRequest).await;
}

async fn unknown_commit_is_settled<H: Harness>(harness: H, fault: fn(BrokerId) -> Fault) {
    let mut active = ActiveController::elect(harness).await;
    active.commit_all(vec![topic_unit(1, "before", 1)]).await;
    let mut follower = Follower::start(&*active.store).await;
    active.harness.inject(fault(active.node_id)).await;
    let units = vec![topic_unit(2, "first", 2), topic_unit(3, "second", 2)];
    let from_unit = match active.commit(units.clone()).await {
        // A store may settle the question itself.
        Ok(outcomes) => {
            assert!(outcomes.iter().all(|outcome| matches!(outcome, Outcome::Committed(_))), "{outcomes:?}");
            units.len()
        }
        Err(CommitError::Unknown { from_unit, .. }) => from_unit,
        Err(other) => panic!("a lost reply is not a definite answer: {other:?}"),
    };
    let (image, _, _) = eventually("the load after it", async || active.store.load().await.ok()).await;
    let mut applied = 0;
    while applied < units.len() && image.topics.get(["first", "second"][applied]).is_some() {
        applied += 1;
    }
    assert!(applied >= from_unit, "{applied} units applied, {from_unit} reported as known");
    active.expect_units(&units[..applied]);
    assert_same(&active.expected, &image);
    // Decided anew on what was loaded, the rest goes through.
    active.commit_all(units[applied..].to_vec()).await;
    follower.reach(&active.expected).await;
    assert_eq!(follower.topics_created, 2, "each topic once: {:?}", follower.seen);
}

/// A commit that is refused where it would apply leaves nothing behind.
pub async fn a_refused_commit_applies_nothing<H: Harness>() {
    let harness = H::start().await;
    if !harness.supports(Ability::RefuseCommit) {
        return skipped::<H>("commits cannot be made to be refused");
    }
    let mut active = ActiveController::elect(harness).await;
    active.commit_all(vec![topic_unit(1, "before", 1)]).await;
    active.harness.inject(Fault::RefuseCommit(active.node_id)).await;
    let refused = active.commit(vec![topic_unit(2, "refused", 1)]).await;
    assert_eq!(refused, Err(CommitError::Fenced));
    eventually_loads(&*active.store, &active.expected).await;
}

/// A stream goes on after its session expired: what was committed meanwhile arrives, as batches or as a reset.
pub async fn observation_survives_session_expiry<H: Harness>() {
    let harness = H::start().await;
    if !harness.supports(Ability::ExpireSession) {
        return skipped::<H>("no sessions");
    }
    let mut active = ActiveController::elect(harness).await;
    active.commit_all(vec![topic_unit(1, "early", 1), topic_unit(2, "removed meanwhile", 1)]).await;
    let other_node = active.other_node();
    let other = active.harness.open(other_node).await;
    let mut follower = Follower::start(&*other).await;
    active.harness.inject(Fault::ExpireSession(other_node)).await;
    active.commit_all(vec![topic_unit(3, "meanwhile", 2), config_unit("early", "retention.ms", "5")]).await;
    active.commit_all(vec![removal_unit(2)]).await;
    follower.reach(&active.expected).await;
    active.commit_all(vec![topic_unit(4, "afterwards", 1)]).await;
    follower.reach(&active.expected).await;
}

/// An edit by somebody else right after a load arrives through its stream.
pub async fn a_foreign_edit_between_load_and_stream_is_seen<H: Harness>() {
    let harness = H::start().await;
    if !harness.supports(Ability::ForeignEdit) {
        return skipped::<H>("nobody else can edit");
    }
    let mut active = ActiveController::elect(harness).await;
    active.commit_all(vec![topic_unit(1, "orders", 1)]).await;
    let mut follower = Follower::start(&*active.store).await;
    let edit = config_unit("orders", "retention.ms", "7");
    active.harness.inject(Fault::ForeignEdit(edit.records.clone())).await;
    active.expect_units(&[edit]);
    follower.reach(&active.expected).await;
}

/// An edit by somebody else in the middle of a load is in the image or in the stream.
pub async fn a_foreign_edit_during_load_is_seen<H: Harness>() {
    let harness = H::start().await;
    if !harness.supports(Ability::ForeignEditDuringLoad) {
        return skipped::<H>("nobody else can edit during a load");
    }
    let mut active = ActiveController::elect(harness).await;
    active.commit_all(vec![topic_unit(1, "orders", 1)]).await;
    let other_node = active.other_node();
    let other = active.harness.open(other_node).await;
    let edits = vec![topic_unit(2, "by an old tool", 1), config_unit("orders", "retention.ms", "7")];
    let records = edits.iter().flat_map(|edit| edit.records.clone()).collect();
    active.harness.inject(Fault::ForeignEditDuringLoad(other_node, records)).await;
    let mut follower = Follower::start(&*other).await;
    active.expect_units(&edits);
    follower.reach(&active.expected).await;
}

/// A partition change decided on content that somebody else has changed since does not apply; the answer is the content
/// that is there, and a change decided on that applies.
pub async fn a_commit_decided_on_stale_content_conflicts<H: Harness>() {
    let harness = H::start().await;
    if !harness.supports(Ability::ForeignEdit) {
        return skipped::<H>("nobody else can edit");
    }
    let mut active = ActiveController::elect(harness).await;
    active.commit_all(vec![topic_unit(1, "orders", 2)]).await;
    let foreign = leader_unit(1, 0, 2, 1);
    active.harness.inject(Fault::ForeignEdit(foreign.records.clone())).await;
    let stale = leader_unit(1, 0, 3, 1);
    let neighbour = leader_unit(1, 1, 2, 1);
    let outcomes = active.commit(vec![stale, neighbour.clone()]).await.expect("the call itself succeeds");
    active.expect_units(&[foreign.clone(), neighbour]);
    let [Outcome::Conflict { now }, Outcome::Committed(_)] = &outcomes[..] else {
        panic!("expected a conflict and a commit: {outcomes:?}");
    };
    let present = partition_record(&foreign.records[0]);
    let current =
        now.iter().map(partition_record).find(|record| record.partition_id == 0).expect("partition 0 is returned");
    assert_eq!((current.leader, current.partition_epoch), (present.leader, present.partition_epoch));
    active.commit_all(vec![leader_unit(1, 0, 3, current.partition_epoch + 1)]).await;
    eventually_loads(&*active.store, &active.expected).await;
}

/// Hundreds of leaders change in one commit, one of them on content that somebody else has changed since.
pub async fn of_many_elections_only_the_stale_one_conflicts<H: Harness>() {
    const N_PARTITIONS: i32 = 300;
    const STALE: usize = 150;
    let harness = H::start().await;
    if !harness.supports(Ability::ConditionalElections) {
        return skipped::<H>("elections are not conditional");
    }
    let mut active = ActiveController::elect(harness).await;
    active.commit_all(vec![topic_unit(1, "orders", N_PARTITIONS), topic_unit(2, "other", 1)]).await;
    let foreign = leader_unit(1, STALE as i32, 3, 1);
    active.harness.inject(Fault::ForeignEdit(foreign.records.clone())).await;
    let mut units: Vec<_> = (0..N_PARTITIONS).map(|partition_id| election_unit(1, partition_id, 2)).collect();
    units.push(election_unit(2, 0, 2));
    let outcomes = active.commit(units.clone()).await.expect("the call itself succeeds");
    let refused: Vec<_> =
        outcomes.iter().enumerate().filter(|(_, outcome)| !matches!(outcome, Outcome::Committed(_))).collect();
    assert!(matches!(&refused[..], [(STALE, Outcome::Conflict { .. })]), "{refused:?}");
    units[STALE] = foreign;
    active.expect_units(&units);
    eventually_loads(&*active.store, &active.expected).await;
}

/// A server that dies, or a connection that is lost, is not the end of a term: what is committed right then is committed.
pub async fn a_term_outlives_a_server<H: Harness>() {
    let harness = H::start().await;
    if !harness.supports(Ability::KillServer) {
        return skipped::<H>("servers cannot be killed");
    }
    let mut active = ActiveController::elect(harness).await;
    active.commit_all(vec![topic_unit(1, "orders", 3)]).await;
    active.harness.inject(Fault::KillServer).await;
    let units = vec![election_unit(1, 0, 2), election_unit(1, 1, 2), topic_unit(2, "new", 1)];
    let outcomes = eventually("the commit is taken", async || match active.commit(units.clone()).await {
        Err(CommitError::Unavailable(_)) => None,
        answered => Some(answered.expect("the term goes on")),
    })
    .await;
    assert!(outcomes.iter().all(|outcome| matches!(outcome, Outcome::Committed(_))), "{outcomes:?}");
    active.expect_units(&units);
    eventually_loads(&*active.store, &active.expected).await;
    active.harness.inject(Fault::Heal).await;
    active.commit_all(vec![topic_unit(3, "newer", 1)]).await;
}

/// A server that dies under a stream of commits: every acknowledged unit is there afterwards, whole, and work goes on.
pub async fn a_server_killed_during_commits_loses_nothing<H: Harness>() {
    let harness = H::start().await;
    if !harness.supports(Ability::KillServer) {
        return skipped::<H>("servers cannot be killed");
    }
    let mut active = ActiveController::elect(harness).await;
    for number in 1..=30 {
        if number == 10 {
            active.harness.inject(Fault::KillServer).await;
        }
        if number == 20 {
            active.harness.inject(Fault::Heal).await;
        }
        let topic = topic_unit(number, &format!("topic-{number}"), 2);
        active.commit_through_trouble(topic).await;
    }
    let other = active.harness.open(active.other_node()).await;
    eventually_loads(&*other, &active.expected).await;
}

/// A campaign during which a server dies is won in the end, and its term can write.
pub async fn a_server_killed_during_a_campaign_is_survived<H: Harness>() {
    let harness = H::start().await;
    if !harness.supports(Ability::KillServer) {
        return skipped::<H>("servers cannot be killed");
    }
    let node_id = harness.candidate().await;
    let store = harness.open(node_id).await;
    let base = store.load().await.expect("an empty cluster loads").0;
    let campaign = tokio::spawn(campaign_until_won(store.clone(), node_id));
    harness.inject(Fault::KillServer).await;
    tokio::time::sleep(Duration::from_millis(100)).await;
    harness.inject(Fault::Heal).await;
    let term = within("the campaign is won", campaign).await.expect("no panic");
    let mut active = ActiveController { harness, store, node_id, term, expected: (*base).clone() };
    active.commit_through_trouble(topic_unit(1, "orders", 1)).await;
    eventually_loads(&*active.store, &active.expected).await;
}

/// A node that restarts loads everything that was committed.
pub async fn a_reopened_store_loads_everything<H: Harness>() {
    let mut active = ActiveController::elect(H::start().await).await;
    active.commit_all(vec![topic_unit(1, "orders", 3)]).await;
    active.commit_all(vec![leader_unit(1, 0, 2, 1), config_unit("orders", "retention.ms", "9")]).await;
    let node_id = active.node_id;
    let reopened = active.harness.open(node_id).await;
    eventually_loads(&*reopened, &active.expected).await;
}

/// No record says which replicas left the ISR last, and images are equal without it.
pub async fn a_reopened_store_knows_the_last_full_isr<H: Harness>() {
    let mut active = ActiveController::elect(H::start().await).await;
    active.commit_all(vec![topic_unit(1, "orders", 1)]).await;
    for isr in [vec![1, 3], vec![1]] {
        let change =
            PartitionChangeRecord { topic_id: topic_id(1), partition_id: 0, isr: Some(isr), ..Default::default() };
        active.commit_all(vec![unit(vec![MetadataRecord::PartitionChange(change).into()])]).await;
    }
    let reopened = active.harness.open(active.node_id).await;
    eventually_loads(&*reopened, &active.expected).await;
    let (image, ..) = reopened.load().await.expect("it has just loaded");
    let partition = image.topics.partition(&topic_id(1), 0).expect("it was created");
    assert_eq!(partition.last_full_isr(), Some(vec![1, 3]));
}
