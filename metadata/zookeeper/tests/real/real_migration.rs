//! All steps of a migration and a rollback on a real ZooKeeper, in the newest and the oldest version.

use std::{sync::Arc, time::Duration};

use kedge_metadata_state::{
    Record,
    diff::{DiffScope, diff},
};
use kedge_metadata_store::{
    CampaignError, Candidate, ClaimError, CommitError, Fence, KRaftEpoch, Member, MetadataStore, MigrationZnode,
    Mirror, MirrorPlan, Outcome, PartitionPad, Takeover, Unit,
};
use kedge_real_parts::{TestSite, ZooKeeperEnsemble, ZooKeeperVersion};
use kedge_zookeeper::{
    ZooKeeperMember, ZooKeeperMirror, ZooKeeperStore,
    zk::{CreateKind, Op, Zk, ZkConnector},
    znodes,
};

use crate::{
    harness::ensemble_at,
    support::{TOPIC_ID, elect, mirrored_up_to, partition, topic, topic_config},
};

const AT_MS: i64 = 1_700_000_000_000;

fn unit(records: Vec<Record>) -> Vec<Unit> {
    vec![Unit { records, at: AT_MS }]
}

async fn data_at(zk: &dyn Zk, path: &str) -> Option<String> {
    zk.sync().await.expect("connected");
    zk.get(path, false).await.ok().map(|(data, _)| String::from_utf8(data).expect("text"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_real_tree_is_moved_and_taken_back() {
    migrate_and_roll_back(ZooKeeperVersion::V3_9_5).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_on_zookeeper_3_4_is_migrated_and_rolled_back() {
    migrate_and_roll_back(ZooKeeperVersion::V3_4_14).await;
}

/// Brokers and ZooKeeper are often started together: the version is asked before anybody serves.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_zookeeper_3_4_that_starts_late_is_known_for_what_it_is() {
    let site = TestSite::new("zookeeper-late").unwrap();
    let mut servers = ZooKeeperEnsemble::start(&site, 1, ZooKeeperVersion::V3_4_14).unwrap();
    servers.stop_all().unwrap();
    let ensemble = ensemble_at(servers.connect_string("/late"), 20);
    let connecting = tokio::spawn(async move { ensemble.connect().await });
    tokio::time::sleep(Duration::from_millis(300)).await;
    tokio::task::block_in_place(|| servers.restart_all()).unwrap();
    let (zk, _events) = connecting.await.unwrap().unwrap();
    assert!(!zk.creates_in_multi());
    zk.create("/made", b"x", CreateKind::Persistent).await.unwrap();
    zk.close().await;
}

async fn migrate_and_roll_back(version: ZooKeeperVersion) {
    let site = TestSite::new("zookeeper-move").unwrap();
    let servers = ZooKeeperEnsemble::start(&site, 1, version).unwrap();
    let connect = servers.connect_string("/move");
    let ensemble = Arc::new(ensemble_at(connect, 6));
    let member = ZooKeeperMember::open(ensemble.clone());
    member.cluster_id(Some("sEUuMxlBQ_WiQ237kbOW6w")).await.unwrap();
    let broker = ZooKeeperStore::open(ensemble.clone());
    let term = broker.campaign(Candidate { node_id: 1, at: AT_MS }).await.unwrap();
    broker.load().await.unwrap();
    let mut records = topic("orders", TOPIC_ID, 2, &[1, 2]);
    records.insert(1, topic_config("orders", "retention.ms", Some("9")));
    let outcomes = broker.commit(Fence::ControllerTerm(&term), unit(records)).await.unwrap();
    assert!(matches!(outcomes[..], [Outcome::Committed(_)]), "{outcomes:?}");
    // A partition that its controller has not led yet.
    let (outsider, _events) = ensemble.connect().await.unwrap();
    let state_of_1 = znodes::state_path("orders", 1);
    outsider.multi(vec![Op::delete(&state_of_1, None)]).await.unwrap();

    // Forward.
    let quorum = ZooKeeperMirror::new(ensemble.clone());
    let staged = quorum.stage().await.unwrap();
    assert_eq!((staged.highest_stamp, staged.image.topics.by_id.len()), (term.controller_epoch, 1));
    let control = quorum.inspect().await.unwrap();
    assert_eq!(control.migration, MigrationZnode::Absent);
    let seen = control.controller_epoch_zk_version.unwrap();
    let raced = quorum.seize(3000, KRaftEpoch(4), seen + 1).await;
    assert!(matches!(raced, Err(ClaimError::Raced(_))), "{raced:?}");
    let claim = quorum.seize(3000, KRaftEpoch(4), seen).await.unwrap();
    assert_eq!(claim.zk_controller_epoch, term.controller_epoch + 1);
    let late = broker.commit(Fence::ControllerTerm(&term), unit(vec![elect(2)])).await;
    assert_eq!(late, Err(CommitError::Fenced));
    let refused = broker.campaign(Candidate { node_id: 1, at: AT_MS }).await;
    assert_eq!(refused, Err(CampaignError::HeldByQuorum { kraft_controller_epoch: 4 }));
    let controller = member.controller().await.unwrap();
    assert_eq!((controller.controller_id, controller.kraft_controller_epoch), (Some(3000), 4));

    // Dual: a later leader claims again, lists, mirrors, marks and pads.
    let leader = ZooKeeperMirror::new(ensemble.clone());
    let seen = leader.inspect().await.unwrap().controller_epoch_zk_version.unwrap();
    let mut claim_of_5 = leader.seize(3001, KRaftEpoch(5), seen).await.unwrap();
    let listed = leader.barrier_and_relist(&claim_of_5).await.unwrap();
    assert_eq!(listed.image.topics.partition(&TOPIC_ID, 1).unwrap().partition_epoch, -1);
    let changes = [
        partition(TOPIC_ID, 1, &[1, 2], 0),
        elect(2),
        elect(1),
        elect(2),
        topic_config("orders", "retention.ms", Some("10")),
    ];
    let wanted = listed.image.with_records(changes).expect("they fit");
    let plan = MirrorPlan { image: Arc::new(wanted.clone()), records: Vec::new() };
    let fenced = quorum.apply(&claim, plan.clone()).await;
    assert_eq!(fenced, Err(CommitError::Fenced), "the former leader's mirror is over");
    let outcomes = leader.apply(&claim_of_5, plan).await.unwrap();
    assert!(matches!(outcomes[..], [Outcome::Committed(_)]), "{outcomes:?}");
    assert!(data_at(&*outsider, &state_of_1).await.unwrap().contains("\"leader\":1"));
    let progress = mirrored_up_to(77, 3001, 5);
    leader.set_progress(&mut claim_of_5, progress).await.unwrap();
    let mirrored = leader.barrier_and_relist(&claim_of_5).await.unwrap();
    assert!(diff(&mirrored.image, &wanted, DiffScope::Shared).is_empty());
    assert_eq!(mirrored.highest_stamp, claim_of_5.zk_controller_epoch);
    let pad = PartitionPad { topic_name: "orders".to_owned(), partition_id: 0, partition_epoch: 150 };
    leader.pad(&claim_of_5, vec![pad]).await.unwrap();
    let padded = leader.stage().await.unwrap();
    assert_eq!(padded.image.topics.partition(&TOPIC_ID, 0).unwrap().partition_epoch, 150);
    let read = member.configs(Vec::from_iter(znodes::config_resource("topics/orders"))).await.unwrap();
    assert_eq!(read[0].overrides, [("retention.ms".to_owned(), "10".to_owned())].into());

    // The rollback: the next leader inherits, and the broker's own session takes over.
    leader.close().await;
    let next = ZooKeeperMirror::new(ensemble.clone());
    let mut adopted = next.inherit_claim(3002, KRaftEpoch(6)).await.unwrap();
    assert_eq!(adopted.zk_controller_epoch, claim_of_5.zk_controller_epoch);
    assert_eq!(leader.set_progress(&mut claim_of_5, progress).await, Err(CommitError::Fenced));
    broker.read_ahead(ensemble.clone()).await;
    next.set_progress(&mut adopted, progress).await.unwrap();
    let highest_stamp = broker.highest_stamp().await.unwrap();
    let term = broker.take_over(1, highest_stamp + 100, None).await.unwrap();
    assert_eq!(term.controller_epoch, highest_stamp + 101);
    assert_eq!(data_at(&*outsider, znodes::MIGRATION).await, None);
    assert_eq!(next.set_progress(&mut adopted, progress).await, Err(CommitError::Fenced));
    let (image, _, _) = broker.load().await.unwrap();
    assert!(diff(&image, &wanted, DiffScope::Shared).is_empty());
    let outcomes = broker.commit(Fence::ControllerTerm(&term), unit(vec![elect(1)])).await.unwrap();
    assert!(matches!(outcomes[..], [Outcome::Committed(_)]), "{outcomes:?}");
    broker.resign(term).await;
}
