//! The migration's steps in ZooKeeper, and a broker's own session, on the ZooKeeper model: the claim, dual-write, the
//! takeover, registration and config writes.

use std::sync::Arc;

use kedge_metadata_state::{
    TopicId,
    diff::{DiffScope, diff},
    sidecar::ZnodeChange,
};
use kedge_metadata_store::{
    CampaignError, ClaimError, CommitError, ConsumerPartition, ControllerZnode, EntityConfigs, Fence, KRaftEpoch,
    LoadError, Member, MemberError, MetadataStore, MigrationZnode, Mirror, Notice, Notices, Observed, Outcome,
    PartitionPad, Takeover,
};
use kedge_zookeeper::{
    ZooKeeperMember,
    model_client::{ModelCluster, WriteFault},
    zk::Op,
    znodes,
};

use crate::{
    model::{
        active_controller, candidate, commit, data_at, empty_cluster, epoch_zk_version, mirror_plan, open_member,
        open_mirror, open_store, registration, seize, unit, with_controller,
    },
    support::{TOPIC_ID, elect, mirrored_up_to, partition, topic, topic_config},
};

/// The next notice that is not about security: all of that is told once at the beginning.
async fn heard(notices: &mut Notices) -> Option<Notice> {
    loop {
        match notices.next().await {
            Some(Notice::Security(_)) => {}
            notice => return notice,
        }
    }
}

/// A migration, some dual-write, and a rollback into a broker's own session.
#[tokio::test]
async fn a_cluster_is_seized_mirrored_padded_and_taken_back() {
    for creates_in_multi in [true, false] {
        let cluster = empty_cluster(creates_in_multi);
        let (broker, old_term, mut observations) = active_controller(&cluster).await;
        commit(&broker, &old_term, topic("orders", TOPIC_ID, 2, &[1, 2])).await;

        let quorum = open_mirror(&cluster, 3000);
        let staged = quorum.stage().await.expect("staged");
        assert!(staged.image.topics.get("orders").is_some());
        assert_eq!(staged.highest_stamp, old_term.controller_epoch);
        let control = quorum.inspect().await.expect("inspected");
        assert_eq!(control.controller, ControllerZnode { controller_id: Some(1), kraft_controller_epoch: -1 });
        assert_eq!(control.controller_epoch, Some(old_term.controller_epoch));
        assert_eq!(control.migration, MigrationZnode::Absent);
        let mut claim = seize(&quorum, 3000, 4).await.expect("seized");
        assert_eq!(claim.zk_controller_epoch, old_term.controller_epoch + 1);
        let late = broker.commit(Fence::ControllerTerm(&old_term), vec![unit(vec![elect(2)])]).await;
        assert_eq!(late, Err(CommitError::Fenced), "the old controller is fenced by the claim");
        loop {
            if let Observed::Deposed { controller_epoch } = observations.next().await.expect("the stream goes on") {
                assert!(controller_epoch >= old_term.controller_epoch);
                break;
            }
        }
        let refused = broker.campaign(candidate(1)).await;
        assert_eq!(refused, Err(CampaignError::HeldByQuorum { kraft_controller_epoch: 4 }));
        let superseded = seize(&open_mirror(&cluster, 3001), 3001, 3).await;
        assert_eq!(superseded, Err(ClaimError::Superseded { kraft_controller_epoch: 4 }));

        let copied = quorum.barrier_and_relist(&claim).await.expect("read under the claim").image;
        let plan =
            mirror_plan(&copied, &[elect(2), elect(1), elect(2), topic_config("orders", "retention.ms", Some("9"))]);
        let outcomes = quorum.apply(&claim, plan.clone()).await.expect("mirrored");
        assert!(matches!(outcomes[..], [Outcome::Committed(_)]));
        let progress = mirrored_up_to(77, 3000, 4);
        quorum.set_progress(&mut claim, progress).await.expect("progress");
        assert!(data_at(&cluster, znodes::MIGRATION).expect("there").contains("\"kraft_metadata_offset\":77"));

        // An external write: the next write finds it, a read reports it, and only then is it repaired.
        let stray = znodes::encode_config(
            &[("retention.ms".to_owned(), "1".to_owned())].into_iter().collect::<std::collections::BTreeMap<_, _>>(),
        );
        cluster.outside_write(&[Op::set("/config/topics/orders", stray, None)]).expect("an old tool");
        let plan = mirror_plan(&plan.image, &[topic_config("orders", "retention.ms", Some("10"))]);
        let outcomes = quorum.apply(&claim, plan.clone()).await.expect("found");
        assert!(matches!(outcomes[..], [Outcome::Conflict { .. }]), "{outcomes:?}");
        let listed = quorum.barrier_and_relist(&claim).await.expect("read under the claim").foreign_writes;
        let [written] = &listed[..] else { panic!("{listed:?}") };
        assert_eq!((written.path.as_str(), written.change), ("/config/topics/orders", ZnodeChange::Changed));
        let node = cluster.tree().node("/config/topics/orders").expect("there").stat;
        assert_eq!(written.mzxid, Some(node.mzxid));
        let outcomes = quorum.apply(&claim, plan.clone()).await.expect("mirrored");
        assert!(matches!(outcomes[..], [Outcome::Committed(_)]), "{outcomes:?}");
        let listed = quorum.barrier_and_relist(&claim).await.expect("read under the claim").foreign_writes;
        assert_eq!(listed, [], "it was told, and the mirror's own writes are its own");
        let mirrored = quorum.stage().await.expect("read").image;
        assert!(diff(&mirrored, &plan.image, DiffScope::Shared).is_empty());

        // Three changes became one write; the pad makes up for the other two.
        let state = znodes::state_path("orders", 0);
        assert_eq!(cluster.tree().node(&state).expect("there").stat.zk_version, 1);
        let pad = PartitionPad { topic_name: "orders".to_owned(), partition_id: 0, partition_epoch: 3 };
        quorum.pad(&claim, vec![pad]).await.expect("padded");
        assert_eq!(cluster.tree().node(&state).expect("there").stat.zk_version, 3);

        // The rollback, with the response to the takeover lost.
        let fault = WriteFault::LoseReply { path_prefix: znodes::CONTROLLER_EPOCH.to_owned() };
        if creates_in_multi {
            cluster.fail_write(1, fault);
        }
        assert_eq!(broker.highest_stamp().await, Ok(claim.zk_controller_epoch));
        quorum.close().await;
        assert!(data_at(&cluster, znodes::CONTROLLER).is_some(), "a claim outlives its session");
        let term = broker.take_over(1, 40, Some(claim.controller_epoch_zk_version)).await.expect("taken over");
        assert_eq!(term.controller_epoch, 41, "above every stamp");
        assert_eq!(data_at(&cluster, znodes::MIGRATION), None);
        assert!(cluster.tree().node(znodes::CONTROLLER).expect("there").stat.ephemeral_owner != 0);
        assert_eq!(quorum.set_progress(&mut claim, progress).await, Err(CommitError::Fenced));
        broker.load().await.expect("loaded");
        commit(&broker, &term, vec![elect(1)]).await;
    }
}

#[tokio::test]
async fn a_late_take_over_leaves_the_claim_of_the_next_migration() {
    for creates_in_multi in [true, false] {
        let (cluster, broker, _) = with_controller(creates_in_multi).await;
        let quorum = open_mirror(&cluster, 3000);
        let first = Some(seize(&quorum, 3000, 1).await.expect("seized").controller_epoch_zk_version);
        let other = open_store(&cluster, 2);
        other.load().await.expect("loaded");
        other.take_over(2, 0, first).await.expect("the second successor answers");
        // The same controller starts the next migration, so its KRaft epoch does not tell the claims apart.
        let mut claim = seize(&quorum, 3000, 1).await.expect("seized again");
        let late = broker.take_over(1, 0, first).await;
        assert!(matches!(late, Err(ClaimError::Raced(_))), "{late:?}");
        quorum.set_progress(&mut claim, znodes::NO_PROGRESS).await.expect("the claim holds");
    }
}

#[tokio::test]
async fn a_take_over_is_not_fenced_by_its_own_first_attempt() {
    for creates_in_multi in [true, false] {
        let (cluster, broker, _) = with_controller(creates_in_multi).await;
        let claim = seize(&open_mirror(&cluster, 3000), 3000, 1).await.expect("seized");
        cluster.fail_write(1, WriteFault::LoseReply { path_prefix: znodes::CONTROLLER_EPOCH.to_owned() });
        broker.take_over(1, 0, Some(claim.controller_epoch_zk_version)).await.expect("taken over");
        assert!(cluster.tree().node(znodes::CONTROLLER).expect("there").stat.ephemeral_owner != 0);
    }
}

#[tokio::test]
async fn a_claim_with_a_lost_reply_is_read_back() {
    let cluster = empty_cluster(true);
    let broker = open_store(&cluster, 1);
    let term = broker.campaign(candidate(1)).await.expect("a term");
    let quorum = open_mirror(&cluster, 3000);
    cluster.fail_write(3000, WriteFault::LoseReply { path_prefix: znodes::CONTROLLER.to_owned() });
    let mut claim = seize(&quorum, 3000, 1).await.expect("seized");
    assert_eq!(claim.zk_controller_epoch, term.controller_epoch + 1, "it claimed once");
    cluster.fail_write(3000, WriteFault::LoseReply { path_prefix: znodes::MIGRATION.to_owned() });
    quorum.set_progress(&mut claim, znodes::NO_PROGRESS).await.expect("settled by reading");
    quorum.set_progress(&mut claim, znodes::NO_PROGRESS).await.expect("the version is right");
}

#[tokio::test]
async fn a_claim_that_zookeeper_refuses_is_not_reported_as_a_lost_race() {
    for path in [znodes::CONTROLLER_EPOCH, znodes::MIGRATION] {
        let (cluster, _broker, _) = with_controller(true).await;
        cluster.fail_write(3000, WriteFault::Refuse { path_prefix: path.to_owned() });
        let claim = seize(&open_mirror(&cluster, 3000), 3000, 1).await;
        assert!(matches!(claim, Err(ClaimError::Refused(_))), "{path}: {claim:?}");
    }
}

#[tokio::test]
async fn a_cluster_that_never_had_a_controller_is_not_claimed() {
    let refused = open_mirror(&empty_cluster(true), 3000).seize(3000, KRaftEpoch(1), 0).await;
    assert!(matches!(refused, Err(ClaimError::Refused(_))), "{refused:?}");
}

#[tokio::test]
async fn a_topic_without_an_id_gets_one_under_the_claim() {
    let cluster = empty_cluster(true);
    let document = br#"{"version":1,"partitions":{"0":[1,2]}}"#.to_vec();
    cluster.outside_write(&[Op::create(znodes::topic_path("old"), document)]).expect("an old tool creates a topic");
    let broker = open_store(&cluster, 1);
    let (image, _, _) = broker.load().await.expect("loaded");
    assert!(image.topics.get("old").is_none(), "there is no controller to give it an ID");
    let _term = broker.campaign(candidate(1)).await.expect("a term");
    let (image, _, _) = broker.load().await.expect("loaded");
    let topic = image.topics.get("old").expect("it has an id now");
    let partition = &topic.partitions[&0];
    assert_eq!((partition.partition_epoch, partition.leader), (-1, -1), "New: its first election creates the state");
    let (again, _, _) = open_store(&cluster, 2).load().await.expect("loaded");
    assert_eq!(again.topics.get("old").expect("there").topic_id, topic.topic_id);
}

#[tokio::test]
async fn a_member_registers_and_its_controller_hears_of_it() {
    for creates_in_multi in [true, false] {
        let cluster = ModelCluster::new(creates_in_multi);
        let member = open_member(&cluster, 2);
        // Who belongs to a cluster already does not make this one that.
        assert_eq!(member.cluster_id(None).await, Ok(None));
        assert_eq!(cluster.tree().children("/"), Some(Vec::new()), "nothing was written");
        let cluster_id = member.cluster_id(Some("sEUuMxlBQ_WiQ237kbOW6w")).await.expect("created");
        assert_eq!(member.cluster_id(Some("another")).await.as_ref(), Ok(&cluster_id));
        assert_eq!(member.cluster_id(None).await, Ok(cluster_id));
        let controller = open_store(&cluster, 1);
        let (_, _, mut observations) = controller.load().await.expect("loaded");

        cluster.fail_write(2, WriteFault::LoseReply { path_prefix: "/brokers/ids/2".to_owned() });
        let broker_epoch = member.register(registration(2, 9092)).await.expect("registered");
        assert_eq!(cluster.tree().node("/brokers/ids/2").expect("there").stat.czxid, broker_epoch);
        let Some(Observed::BrokerUp(up)) = observations.next().await else { panic!("the broker is up") };
        assert_eq!((up.broker.broker_epoch, up.broker.is_migrating_zk_broker), (broker_epoch, true));

        // The session ends: everything is gone, and a new one registers again.
        let mut notices = member.notices().await.expect("notices");
        assert!(matches!(notices.next().await, Some(Notice::Controller(_))));
        cluster.expire(2);
        let down = observations.next().await;
        assert_eq!(down, Some(Observed::BrokerDown { broker_id: 2, broker_epoch }));
        assert_eq!(heard(&mut notices).await, Some(Notice::SessionRenewed));
        let again = member.register(registration(2, 9093)).await.expect("registered");
        assert!(again > broker_epoch);
        let other = open_member(&cluster, 3);
        let held = cluster.tree().node("/brokers/ids/2").expect("there").stat.ephemeral_owner;
        let moved = ZooKeeperMember::open_after(Arc::new(cluster.connector(4)), [1, held].into(), None);
        // Another broker with the same id, a new process of this one, and one that got another address.
        for (member, port, expected) in [(&other, 9094, false), (&other, 9093, true), (&moved, 9094, true)] {
            match member.register(registration(2, port)).await {
                Err(MemberError::AlreadyRegistered { broker_id: 2, is_former_self, owner_session, own_session }) => {
                    assert_eq!(is_former_self, expected, "port {port}");
                    assert_ne!(owner_session, own_session);
                }
                taken => panic!("{taken:?}"),
            }
        }
    }
}

fn shown(configs: &[EntityConfigs]) -> Vec<String> {
    configs.iter().map(|it| format!("{} {:?}", it.resource.resource_name, it.overrides)).collect()
}

async fn heard_configs(notices: &mut Notices) -> Vec<String> {
    match heard(notices).await {
        Some(Notice::Configs(configs)) => shown(&configs),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn a_member_writes_configs_while_a_broker_rules_and_everyone_hears() {
    let cluster = empty_cluster(true);
    let (controller, term, mut observations) = active_controller(&cluster).await;
    commit(&controller, &term, topic("orders", TOPIC_ID, 2, &[1, 2])).await;
    assert!(matches!(observations.next().await, Some(Observed::Batch { own: true, .. })));
    let member = open_member(&cluster, 2);
    let mut notices = member.notices().await.expect("notices");
    let Some(Notice::Controller(controller)) = notices.next().await else { panic!("the controller comes first") };
    assert_eq!(controller.controller_id, Some(1));
    assert_eq!(heard_configs(&mut notices).await, ["orders {}"]);

    let write = vec![
        unit(vec![topic_config("orders", "a", Some("1")), topic_config("orders", "b", Some("2"))]),
        unit(vec![elect(2)]),
    ];
    let outcomes = member.write(write).await.expect("written");
    assert!(matches!(&outcomes[..], [Outcome::Committed(_), Outcome::NotHeld(_)]), "{outcomes:?}");
    let expected = vec![topic_config("orders", "a", Some("1")), topic_config("orders", "b", Some("2"))];
    assert_eq!(heard_configs(&mut notices).await, [r#"orders {"a": "1", "b": "2"}"#]);
    match observations.next().await {
        Some(Observed::Batch { own: false, records, .. }) => assert_eq!(records, expected),
        other => panic!("the controller hears of it: {other:?}"),
    }
    member.write(vec![unit(vec![topic_config("orders", "a", None)])]).await.expect("written");
    assert_eq!(heard_configs(&mut notices).await, [r#"orders {"b": "2"}"#]);

    assert_eq!(member.controller().await.expect("read").controller_id, Some(1));
    seize(&open_mirror(&cluster, 3000), 3000, 1).await.expect("seized");
    assert_eq!(member.controller().await.expect("read").kraft_controller_epoch, 1, "read fresh, no notice awaited");
    let refused = member.write(vec![unit(vec![topic_config("orders", "a", Some("3"))])]).await;
    assert_eq!(refused, Err(CommitError::Fenced), "a quorum holds the role");
    assert_eq!(data_at(&cluster, "/config/topics/orders").as_deref(), Some(r#"{"version":1,"config":{"b":"2"}}"#));
}

/// The version is the fence: only the controller that the quorum has seen is deposed.
#[tokio::test]
async fn a_claim_is_fenced_by_the_version_that_was_seen() {
    for creates_in_multi in [true, false] {
        let (cluster, broker, term) = with_controller(creates_in_multi).await;
        let quorum = open_mirror(&cluster, 3000);
        let seen = epoch_zk_version(&quorum).await;
        broker.resign(term).await;
        let other = open_store(&cluster, 2);
        let term = other.campaign(candidate(2)).await.expect("another term");
        other.load().await.expect("loaded");
        let raced = quorum.seize(3000, KRaftEpoch(1), seen).await;
        assert!(matches!(raced, Err(ClaimError::Raced(_))), "{raced:?}");
        assert_eq!(data_at(&cluster, znodes::MIGRATION), None, "a lost claim leaves nothing");
        commit(&other, &term, vec![elect(2)]).await;

        // An election right between the look and the multi is the same race.
        let seen = epoch_zk_version(&quorum).await;
        let epoch = data_at(&cluster, znodes::CONTROLLER_EPOCH).expect("there").into_bytes();
        let election = vec![Op::set(znodes::CONTROLLER_EPOCH, epoch, None)];
        cluster.edit_after_read(3000, znodes::CONTROLLER, election);
        let raced = quorum.seize(3000, KRaftEpoch(1), seen).await;
        assert!(matches!(raced, Err(ClaimError::Raced(_))), "{raced:?}");
        let claim = seize(&quorum, 3000, 1).await.expect("with the present version it applies");
        assert_eq!(data_at(&cluster, znodes::CONTROLLER_EPOCH), Some(claim.zk_controller_epoch.to_string()));
    }
}

/// The ephemeral of a broker that dies between look and claim is no obstacle, nor is one that was just created.
#[tokio::test]
async fn a_claim_survives_a_controller_that_comes_or_goes_under_the_same_epoch() {
    for creates_in_multi in [true, false] {
        let (cluster, _broker, term) = with_controller(creates_in_multi).await;
        let quorum = open_mirror(&cluster, 3000);
        let seen = epoch_zk_version(&quorum).await;
        cluster.edit_after_read(3000, znodes::CONTROLLER, vec![Op::delete(znodes::CONTROLLER, None)]);
        let claim = quorum.seize(3000, KRaftEpoch(1), seen).await.expect("seized");
        assert_eq!(claim.zk_controller_epoch, term.controller_epoch + 1);
        let controller = data_at(&cluster, znodes::CONTROLLER).expect("there");
        assert!(controller.contains("\"brokerid\":3000") && controller.contains("\"kraftControllerEpoch\":1"));
        assert_eq!(cluster.tree().node(znodes::CONTROLLER).expect("there").stat.ephemeral_owner, 0);
    }
}

/// A later leader of the quorum takes the claim of an earlier one, whose mirror is fenced at once.
#[tokio::test]
async fn a_former_leader_s_claim_is_replaced_or_adopted() {
    for creates_in_multi in [true, false] {
        let (cluster, broker, term) = with_controller(creates_in_multi).await;
        let (former, leader) = (open_mirror(&cluster, 3000), open_mirror(&cluster, 3001));
        let refused = leader.inherit_claim(3001, KRaftEpoch(2)).await;
        assert!(matches!(refused, Err(ClaimError::Refused(_))), "a broker is the controller: {refused:?}");

        let mut old_claim = seize(&former, 3000, 2).await.expect("seized");
        let progress = mirrored_up_to(50, 3000, 2);
        former.set_progress(&mut old_claim, progress).await.expect("progress");

        let claim = seize(&leader, 3001, 3).await.expect("the older claim is replaced");
        assert_eq!(claim.zk_controller_epoch, term.controller_epoch + 2);
        assert_eq!(former.set_progress(&mut old_claim, progress).await, Err(CommitError::Fenced));
        let superseded = former.inherit_claim(3000, KRaftEpoch(2)).await;
        assert_eq!(superseded, Err(ClaimError::Superseded { kraft_controller_epoch: 3 }));
        let again = seize(&leader, 3001, 3).await.expect("our own stands");
        assert_eq!(again.zk_controller_epoch, claim.zk_controller_epoch, "one leader claims once per epoch");

        // Back1: no leader claims any more, and the existing claim is inherited.
        let next = open_mirror(&cluster, 3002);
        let fault = WriteFault::LoseReply { path_prefix: znodes::MIGRATION.to_owned() };
        cluster.fail_write(3002, fault);
        let mut adopted = next.inherit_claim(3002, KRaftEpoch(4)).await.expect("adopted");
        assert_eq!(adopted.zk_controller_epoch, claim.zk_controller_epoch);
        assert_eq!(adopted.controller_epoch_zk_version, claim.controller_epoch_zk_version);
        assert!(data_at(&cluster, znodes::CONTROLLER).expect("there").contains("\"brokerid\":3001"), "it stays");
        assert!(data_at(&cluster, znodes::MIGRATION).expect("there").contains("\"kraft_metadata_offset\":50"));
        let mut stale = again;
        assert_eq!(leader.set_progress(&mut stale, progress).await, Err(CommitError::Fenced));
        let listed = leader.barrier_and_relist(&stale).await;
        assert!(matches!(listed, Err(LoadError::Unavailable(_))), "the barrier does not hold: {listed:?}");
        let late = leader.inherit_claim(3001, KRaftEpoch(3)).await;
        assert_eq!(late, Err(ClaimError::Superseded { kraft_controller_epoch: 4 }), "a later leader has adopted");
        next.set_progress(&mut adopted, progress).await.expect("the new leader marks");

        // After the transfer there is nothing left to inherit, and no claim of before leaves a trace.
        broker.take_over(1, 0, None).await.expect("taken over");
        let refused = next.inherit_claim(3002, KRaftEpoch(4)).await;
        assert!(matches!(refused, Err(ClaimError::Refused(_))), "{refused:?}");
        assert_eq!(data_at(&cluster, znodes::MIGRATION), None);
    }
}

/// A deposed leader stalls after it has read `/migration`, and its successor inherits the claim meanwhile. If it went on, it could
/// write its older image after the successor's comparison.
#[tokio::test]
async fn a_deposed_leader_does_not_inherit_the_claim_after_its_successor() {
    for creates_in_multi in [true, false] {
        let (cluster, _broker, _) = with_controller(creates_in_multi).await;
        seize(&open_mirror(&cluster, 3000), 3000, 2).await.expect("seized");
        let inherited = znodes::encode_migration(&mirrored_up_to(50, 3002, 4));
        cluster.edit_after_read(3001, znodes::MIGRATION, vec![Op::set(znodes::MIGRATION, inherited.clone(), None)]);

        let late = open_mirror(&cluster, 3001).inherit_claim(3001, KRaftEpoch(3)).await;
        assert_eq!(late, Err(ClaimError::Superseded { kraft_controller_epoch: 4 }));
        assert_eq!(data_at(&cluster, znodes::MIGRATION).map(String::into_bytes), Some(inherited));
    }
}

/// Each write of a claim with its request or its reply lost: the claim holds, and holds once.
#[tokio::test]
async fn a_claim_survives_each_lost_message() {
    for creates_in_multi in [true, false] {
        for prefix in [znodes::CONTROLLER_EPOCH, znodes::CONTROLLER, znodes::MIGRATION] {
            for is_reply in [true, false] {
                let (cluster, _broker, term) = with_controller(creates_in_multi).await;
                let path_prefix = prefix.to_owned();
                let fault = match is_reply {
                    true => WriteFault::LoseReply { path_prefix },
                    false => WriteFault::LoseRequest { path_prefix },
                };
                cluster.fail_write(3000, fault.clone());
                let quorum = open_mirror(&cluster, 3000);
                let mut claim = match seize(&quorum, 3000, 1).await {
                    Ok(claim) => claim,
                    // On 3.4, the claim cannot tell who has raised the epoch, and counts as a lost race. The next
                    // attempt succeeds.
                    Err(ClaimError::Raced(_)) if !creates_in_multi => seize(&quorum, 3000, 1).await.expect("seized"),
                    Err(error) => panic!("{fault:?}: {error}"),
                };
                if creates_in_multi {
                    assert_eq!(claim.zk_controller_epoch, term.controller_epoch + 1, "{fault:?}");
                }
                quorum.set_progress(&mut claim, znodes::NO_PROGRESS).await.expect("the claim holds");
                quorum.barrier_and_relist(&claim).await.expect("and lists");
            }
        }
    }
}

/// A claim that was lost before `/migration` was created must not create it when a broker is the controller again.
#[tokio::test]
async fn a_claim_that_is_over_creates_no_migration_znode() {
    let (cluster, _broker, _) = with_controller(true).await;
    let quorum = open_mirror(&cluster, 3000);
    let seen = epoch_zk_version(&quorum).await;
    // The third read of `/migration` is the one that finds it missing under the claim.
    cluster.fail_write(
        3000,
        WriteFault::SetBefore { path_prefix: znodes::MIGRATION.to_owned(), path: znodes::CONTROLLER_EPOCH.to_owned() },
    );
    let raced = quorum.seize(3000, KRaftEpoch(1), seen).await;
    assert!(matches!(raced, Err(ClaimError::Raced(_))), "{raced:?}");
    assert_eq!(data_at(&cluster, znodes::MIGRATION), None);
}

/// A partition that no controller has led yet has no `state`: the copy leads it, and the mirror creates the znode.
#[tokio::test]
async fn a_partition_without_a_state_gets_one_from_the_mirror() {
    for creates_in_multi in [true, false] {
        let (cluster, _broker, _) = with_controller(creates_in_multi).await;
        let topic_id = TopicId::from_bytes([8; 16]);
        let document = format!(
            r#"{{"partitions":{{"0":[2,1]}},"topic_id":"{topic_id}","adding_replicas":{{}},"removing_replicas":{{}},"version":3}}"#
        );
        cluster.outside_write(&[Op::create(znodes::topic_path("new"), document.into_bytes())]).expect("created");
        let quorum = open_mirror(&cluster, 3000);
        let claim = seize(&quorum, 3000, 1).await.expect("seized");
        let listed = quorum.barrier_and_relist(&claim).await.expect("listed");
        let found = &listed.image.topics.by_id[&topic_id].partitions[&0];
        assert_eq!((found.partition_epoch, found.leader_epoch, found.leader), (-1, -1, -1), "as ZooKeeper has it");

        let plan = mirror_plan(&listed.image, &[partition(topic_id, 0, &[2, 1], 0)]);
        quorum.apply(&claim, plan.clone()).await.expect("mirrored");
        let state = data_at(&cluster, &znodes::state_path("new", 0)).expect("the mirror created it");
        assert!(state.contains("\"leader\":2") && state.contains("\"isr\":[2,1]"), "{state}");
        let listed = quorum.barrier_and_relist(&claim).await.expect("listed");
        assert!(diff(&listed.image, &plan.image, DiffScope::Shared).is_empty());
    }
}

/// The cluster takes a broker for dead until it is registered again, and the configs of 20,000 topics take their time.
#[tokio::test]
async fn a_new_session_registers_before_it_reads_configs_and_a_new_connection_reads_none() {
    let cluster = empty_cluster(true);
    let member = open_member(&cluster, 2);
    let mut notices = member.notices().await.expect("notices");
    assert!(matches!(notices.next().await, Some(Notice::Controller(_))));
    // The first read of all topics' configs leaves a mark.
    let marked = || cluster.tree().node("/mark").is_some();
    let config = format!("{}/orders", znodes::TOPIC_CONFIGS);
    cluster.outside_write(&[Op::create(&config, r#"{"version":1,"config":{}}"#)]).expect("written");
    cluster.edit_after_read(2, &config, vec![Op::create("/mark", "")]);
    cluster.set_available(false);
    cluster.set_available(true);
    for expected in [Notice::Connected(false), Notice::Connected(true)] {
        assert_eq!(heard(&mut notices).await, Some(expected));
    }
    let said_again = tokio::time::timeout(std::time::Duration::from_secs(10), heard(&mut notices)).await;
    assert!(matches!(said_again, Ok(Some(Notice::Controller(_)))), "the controller was in doubt meanwhile");
    assert_eq!(member.controller().await.expect("read").controller_id, None);
    assert!(!marked());
    cluster.expire(2);
    assert_eq!(heard(&mut notices).await, Some(Notice::SessionRenewed));
    member.register(registration(2, 9092)).await.expect("registered");
    assert!(!marked());
    while !marked() {
        tokio::time::sleep(std::time::Duration::from_millis(5)).await;
    }
}

/// Kafka writes no notice with a new topic, so a broker asks. A read that fails is an error, not "no overrides".
#[tokio::test]
async fn a_member_reads_the_configs_of_new_topics() {
    let (cluster, broker, term) = with_controller(true).await;
    let member = open_member(&cluster, 2);
    let mut notices = member.notices().await.expect("notices");
    assert!(matches!(notices.next().await, Some(Notice::Controller(_))));
    assert_eq!(heard_configs(&mut notices).await, ["orders {}"]);
    let mut records = topic("fresh", TopicId::from_bytes([9; 16]), 0, &[]);
    records.push(topic_config("fresh", "retention.ms", Some("5")));
    commit(&broker, &term, records).await;
    cluster.outside_write(&[Op::create("/config/topics/bad", r#"{"version":1,"config":{"a":1}}"#)]).expect("new");
    cluster.outside_write(&[Op::create("/config/topics/torn", r#"{"version":1,"con"#)]).expect("new");
    let topics =
        ["fresh", "absent", "bad", "torn"].map(|name| znodes::config_resource(&format!("topics/{name}")).unwrap());
    let read = member.configs(topics.to_vec()).await.expect("read");
    assert_eq!(shown(&read), [r#"fresh {"retention.ms": "5"}"#, "absent {}"]);
    commit(&broker, &term, vec![topic_config("fresh", "retention.ms", None)]).await;
    assert_eq!(heard_configs(&mut notices).await, ["fresh {}"]);
    cluster.set_available(false);
    assert!(matches!(member.configs(topics.to_vec()).await, Err(MemberError::Unavailable(_))));
}

/// OffsetCommit and OffsetFetch of version 0.
#[tokio::test]
async fn offsets_of_consumers_are_kept_where_old_clients_look() {
    let cluster = empty_cluster(true);
    let member = open_member(&cluster, 2);
    let partition = |group_id: &str, partition_id| ConsumerPartition {
        group_id: group_id.to_owned(),
        topic_name: "orders".to_owned(),
        partition_id,
    };
    let first = partition("g", 0);
    assert_eq!(member.consumer_offset(&first).await, Ok(None));
    for offset in [7, 9] {
        assert_eq!(member.set_consumer_offset(&first, offset).await, Ok(()));
        assert_eq!(member.consumer_offset(&first).await, Ok(Some(offset)));
    }
    assert_eq!(member.set_consumer_offset(&partition("g", 1), 3).await, Ok(()));
    let tree = cluster.tree();
    assert_eq!(tree.node("/consumers/g/offsets/orders/0").expect("there").data, b"9");
    assert_eq!(tree.node("/consumers/g/offsets/orders/1").expect("there").data, b"3");
    for name in ["", "..", "a/b"] {
        let set = member.set_consumer_offset(&partition(name, 0), 1).await;
        assert!(matches!(set, Err(MemberError::Bad(_))), "{set:?}");
    }
}

/// The first attempt stops half-way at an external write. Then each later request is lost in turn.
#[tokio::test]
async fn a_dual_write_that_has_changed_a_znode_does_not_report_that_nothing_was_applied() {
    let mut unknown_count = 0;
    for after_requests in 0..12 {
        let (cluster, _broker, _) = with_controller(true).await;
        let quorum = open_mirror(&cluster, 3000);
        let claim = seize(&quorum, 3000, 1).await.expect("seized");
        let copied = quorum.barrier_and_relist(&claim).await.expect("read under the claim").image;
        let records = [
            topic("new", TopicId::from_bytes([9; 16]), kedge_zookeeper::plan::OPS_MAX as i32, &[1, 2]),
            vec![elect(2)],
        ]
        .concat();
        let plan = mirror_plan(&copied, &records);
        let state = znodes::state_path("orders", 0);
        let content = || [&znodes::topic_path("new"), &state].map(|path| data_at(&cluster, path));
        let before = content();
        cluster.fail_write(3000, WriteFault::SetBefore { path_prefix: state.clone(), path: state.clone() });
        cluster.fail_request(3000, after_requests);
        match quorum.apply(&claim, plan).await {
            Err(CommitError::Unavailable(cause)) => assert_eq!(content(), before, "{after_requests}: {cause}"),
            Err(CommitError::Unknown { .. }) => unknown_count += 1,
            _ => {}
        }
    }
    assert!(unknown_count > 0);
}
