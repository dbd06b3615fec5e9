//! ACLs, quotas, SCRAM users and tokens on the ZooKeeper model, as written by a broker that is not the controller, and
//! by dual-write.

use std::{sync::Arc, time::Duration};

use kedge_metadata_state::{
    Dialect, Image, MetadataVersion, Record,
    image::{SecurityImage, security::acl_id},
    records::{
        AccessControlEntryRecord, ClientQuotaRecord, DelegationTokenRecord, MetadataRecord,
        RemoveAccessControlEntryRecord, RemoveDelegationTokenRecord, UserScramCredentialRecord,
        client_quota_record::EntityData,
    },
};
use kedge_metadata_store::{CommitError, Member, MetadataStore, Mirror, MirrorPlan, Notice, Notices, Outcome};
use kedge_zookeeper::{
    ZooKeeperMember, ZooKeeperMirror, ZooKeeperStore,
    follow::{Changes, Follow},
    model_client::{ModelCluster, ModelConnector, WriteFault},
    security_reader::SecurityReader,
    separate_acls::SeparateAcls,
    users::{self, UsersError},
    zk::{Op, Zk, ZkConnector, ZkError, ZkEvents},
    znodes,
};

use crate::model::{candidate, data_at, open_member, open_mirror, open_store, seize, unit};

const ORDERS: &str = "/kafka-acl/Topic/orders";

/// What a broker of Kafka 2.0 makes sure of: nothing for ACLs or tokens.
fn old_cluster() -> ModelCluster {
    let cluster = ModelCluster::new(true);
    let is_old = |path: &&str| !path.starts_with("/kafka-acl") && !path.starts_with("/delegation_token");
    let paths: Vec<Op> =
        znodes::TOP_LEVEL.into_iter().filter(is_old).map(|path| Op::create(path, Vec::new())).collect();
    cluster.outside_write(&paths).expect("an empty tree");
    cluster
}

/// A cluster whose controller is broker 1.
async fn with_controller() -> (ModelCluster, ZooKeeperStore) {
    let cluster = old_cluster();
    let broker = open_store(&cluster, 1);
    broker.campaign(candidate(1)).await.expect("a term");
    (cluster, broker)
}

fn acl(resource_name: &str, principal: &str, permission_type: i8) -> AccessControlEntryRecord {
    let mut acl = AccessControlEntryRecord {
        resource_type: 2,
        resource_name: resource_name.to_owned(),
        pattern_type: 3,
        principal: principal.to_owned(),
        host: "*".to_owned(),
        operation: 3,
        permission_type,
        ..Default::default()
    };
    acl.id = acl_id(&acl);
    acl
}

fn added(acl: AccessControlEntryRecord) -> Record {
    MetadataRecord::AccessControlEntry(acl).into()
}

fn removed(acl: &AccessControlEntryRecord) -> Record {
    MetadataRecord::RemoveAccessControlEntry(RemoveAccessControlEntryRecord { id: acl.id }).into()
}

fn quota(user: &str, value: Option<f64>) -> Record {
    let entity = vec![EntityData { entity_type: "user".to_owned(), entity_name: Some(user.to_owned()) }];
    let (key, remove) = ("producer_byte_rate".to_owned(), value.is_none());
    MetadataRecord::ClientQuota(ClientQuotaRecord { entity, key, value: value.unwrap_or_default(), remove }).into()
}

fn scram(user: &str) -> Record {
    let key: Vec<u8> = vec![7; 32];
    let (name, salt, stored_key, server_key) = (user.to_owned(), vec![1].into(), key.clone().into(), key.into());
    let record = UserScramCredentialRecord { name, mechanism: 1, salt, stored_key, server_key, iterations: 4096 };
    MetadataRecord::UserScramCredential(record).into()
}

fn token(expiration_timestamp: i64) -> Record {
    let (token_id, owner, requester) = ("t".to_owned(), "User:ann".to_owned(), "User:ann".to_owned());
    let record = DelegationTokenRecord { token_id, owner, requester, expiration_timestamp, ..Default::default() };
    MetadataRecord::DelegationToken(record).into()
}

/// What the notices of a list say, in order.
fn said(cluster: &ModelCluster, list: &str) -> Vec<String> {
    let tree = cluster.tree().known();
    let path = |name: &String| format!("{list}/{name}");
    tree.children(list).iter().filter_map(|name| data_at(cluster, &path(name))).collect()
}

/// The next whole state that satisfies a condition.
async fn told(notices: &mut Notices, is_wanted: impl Fn(&SecurityImage) -> bool) -> Arc<SecurityImage> {
    let wanted = async {
        loop {
            if let Notice::Security(security) = notices.next().await.expect("the member lives")
                && is_wanted(&security)
            {
                return security;
            }
        }
    };
    tokio::time::timeout(Duration::from_secs(20), wanted).await.expect("it is told")
}

async fn write(member: &ZooKeeperMember, records: Vec<Record>) -> Result<Outcome, CommitError> {
    let outcomes = member.write(vec![unit(records)]).await?;
    Ok(outcomes.into_iter().next().expect("one outcome per unit"))
}

/// A controller's requests have no ACLs or users, so a broker must read them itself before it serves.
#[tokio::test]
async fn a_broker_knows_who_may_what_before_it_is_registered() {
    let (cluster, _broker) = with_controller().await;
    let member = open_member(&cluster, 2);
    assert_eq!(*member.security().await.expect("read"), SecurityImage::default());
    let other = open_member(&cluster, 3);
    other.cluster_id(Some("c")).await.expect("created");
    let deny = acl("orders", "User:mallory", 2);
    let records = [added(deny.clone()), scram("ann"), quota("ann", Some(1000.0)), token(5)];
    for record in records.clone() {
        assert!(matches!(write(&other, vec![record]).await, Ok(Outcome::Committed(_))));
    }
    let expected = Image::from_records(Dialect::ZOOKEEPER, &records).expect("they fit");
    assert_eq!(*member.security().await.expect("read"), expected.security, "ids included");

    // Changes arrive as notifications, and a new session reads everything again.
    let mut notices = member.notices().await.expect("notices");
    told(&mut notices, |security| security.acls.contains_key(&deny.id)).await;
    let allow = acl("orders", "User:ann", 3);
    write(&other, vec![added(allow.clone())]).await.expect("written");
    // Whoever takes an ACL away has seen it.
    other.security().await.expect("read");
    told(&mut notices, |security| security.acls.len() == 2).await;
    cluster.expire(2);
    write(&other, vec![removed(&allow), quota("ann", None)]).await.expect("written");
    let now = told(&mut notices, |security| security.acls.len() == 1 && security.client_quotas.is_empty()).await;
    assert_eq!((now.scram.len(), now.delegation_tokens.len()), (1, 1));

    // A list that cannot be read revokes no permission, and keeps a new broker from starting.
    cluster.outside_write(&[Op::set(ORDERS, "{", None)]).expect("written");
    let notice = Op::create("/kafka-acl-changes/acl_changes_0000000099", "TOPIC:orders");
    cluster.outside_write(&[notice]).expect("written");
    write(&other, vec![token(9)]).await.expect("written");
    let now = told(&mut notices, |security| security.delegation_tokens["t"].expiration_timestamp == 9).await;
    assert!(now.acls.contains_key(&deny.id));
    let new = open_member(&cluster, 4);
    assert!(new.security().await.is_err());
}

#[tokio::test]
async fn the_basis_of_a_change_has_what_another_broker_has_just_written() {
    let (cluster, _broker) = with_controller().await;
    let other = open_member(&cluster, 3);
    other.cluster_id(Some("c")).await.expect("created");
    write(&other, vec![added(acl("orders", "User:ann", 3))]).await.expect("written");
    let following = open_member(&cluster, 2);
    let mut notices = following.notices().await.expect("notices");
    told(&mut notices, |security| security.acls.len() == 1).await;
    let without_notices = open_member(&cluster, 4);
    for value in [Some(1000.0), None, Some(5.0)] {
        write(&other, vec![quota("ann", value)]).await.expect("written");
        for member in [&following, &without_notices] {
            let now = member.current_security(false).await.expect("read");
            assert_eq!((now.client_quotas.values().next().map(|it| it.value), now.acls.len()), (value, 1));
        }
        // ACLs that cannot be read do not stop changes of quotas.
        cluster.outside_write(&[Op::set(ORDERS, "{", None)]).expect("written");
    }
    assert!(without_notices.current_security(true).await.is_err());
}

#[tokio::test]
async fn a_change_without_records_is_refused_under_a_kraft_controller() {
    let (cluster, _broker) = with_controller().await;
    let member = open_member(&cluster, 2);
    member.cluster_id(Some("c")).await.expect("created");
    assert!(member.write(Vec::new()).await.is_ok());
    let claim = r#"{"version":2,"brokerid":3000,"timestamp":"1","kraftControllerEpoch":1}"#;
    cluster.outside_write(&[Op::set("/controller", claim, None)]).expect("written");
    assert!(matches!(member.write(Vec::new()).await, Err(kedge_metadata_store::CommitError::Fenced)));
}

#[tokio::test]
async fn a_broker_that_is_not_the_controller_writes_what_its_clients_ask() {
    let (cluster, _broker) = with_controller().await;
    let member = open_member(&cluster, 2);
    member.cluster_id(Some("c")).await.expect("created");
    let (deny, allow) = (acl("orders", "User:mallory", 2), acl("orders", "User:ann", 3));
    write(&member, vec![added(deny.clone()), added(allow.clone())]).await.expect("written");
    member.security().await.expect("read");
    write(&member, vec![removed(&allow)]).await.expect("written");
    let left =
        r#"{"acls":[{"principal":"User:mallory","permissionType":"Deny","host":"*","operation":"Read"}],"version":1}"#;
    assert_eq!(data_at(&cluster, ORDERS).as_deref(), Some(left), "the DENY stays");
    assert_eq!(said(&cluster, "/kafka-acl-changes"), ["TOPIC:orders", "TOPIC:orders"]);
    write(&member, vec![removed(&deny)]).await.expect("written");
    assert_eq!(data_at(&cluster, ORDERS), None);

    let slash = added(acl("a/b", "User:ann", 3));
    assert_eq!(write(&member, vec![slash.clone()]).await, Ok(Outcome::NotHeld(Box::new(slash))));
    let unknown = removed(&acl("nobody", "User:knows", 3));
    assert!(matches!(write(&member, vec![unknown]).await, Ok(Outcome::Conflict { .. })));

    let quorum = open_mirror(&cluster, 3000);
    seize(&quorum, 3000, 4).await.expect("seized");
    assert_eq!(write(&member, vec![scram("ann")]).await, Err(CommitError::Fenced), "a quorum holds the role");
}

#[tokio::test]
async fn a_quota_is_removed_while_other_quotas_of_the_user_remain() {
    let (cluster, _broker) = with_controller().await;
    let member = open_member(&cluster, 2);
    member.cluster_id(Some("c")).await.expect("created");
    let of_client = |client_id: &str, value| {
        let mut record = quota("ann", value);
        let Record::Metadata(MetadataRecord::ClientQuota(quota)) = &mut record else { unreachable!() };
        quota.entity.push(EntityData { entity_type: "client-id".to_owned(), entity_name: Some(client_id.to_owned()) });
        record
    };
    let set = [quota("ann", Some(1.0)), of_client("a", Some(2.0)), of_client("b", Some(3.0))];
    for record in set.into_iter().chain([of_client("a", None), quota("ann", None)]) {
        assert!(matches!(write(&member, vec![record]).await, Ok(Outcome::Committed(_))));
    }
    let left = Image::from_records(Dialect::ZOOKEEPER, &[of_client("b", Some(3.0))]).expect("it fits");
    assert_eq!(*member.security().await.expect("read"), left.security);
    write(&member, vec![of_client("b", None)]).await.expect("written");
    assert_eq!(data_at(&cluster, "/config/users/ann"), None);
}

/// Apache Kafka's dual-write sends no notification for tokens, and stops at a name with a slash or at a missing parent.
#[tokio::test]
async fn dual_write_maintains_the_security_znodes_of_an_old_cluster() {
    let (cluster, _broker) = with_controller().await;
    let quorum = open_mirror(&cluster, 3000);
    let claim = seize(&quorum, 3000, 4).await.expect("seized");
    quorum.barrier_and_relist(&claim).await.expect("listed");
    let mut image = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
    let mut mirror = async |records: Vec<Record>| {
        image = image.with_records(&records).expect("they fit");
        let plan = MirrorPlan { image: Arc::new(image.clone()), records };
        quorum.apply(&claim, plan).await.expect("ZooKeeper answers")
    };
    let user = AccessControlEntryRecord { resource_type: 7, operation: 13, ..acl("User:ann", "User:bob", 3) };
    // An id as Kafka's controllers draw it.
    let drawn =
        AccessControlEntryRecord { id: kedge_metadata_state::Uuid::from_u128(77), ..acl("orders", "User:ann", 3) };
    let slash = added(acl("a/b", "User:ann", 3));
    let first =
        vec![slash.clone(), added(user), added(drawn.clone()), quota("a b", Some(0.5e3)), scram("ann"), token(1)];
    let outcomes = mirror(first).await;
    assert!(
        matches!(&outcomes[..], [Outcome::NotHeld(which), Outcome::Committed(_)] if **which == slash),
        "{outcomes:?}"
    );
    assert!(data_at(&cluster, "/kafka-acl/User/User:ann").is_some_and(|data| data.contains("CreateTokens")));
    assert_eq!(
        data_at(&cluster, "/config/users/a%20b").as_deref(),
        Some(r#"{"version":1,"config":{"producer_byte_rate":"500"}}"#)
    );
    assert_eq!(said(&cluster, "/delegation_token/token_changes"), ["t"]);

    // The last quota of a user, a renewed token, and a DENY in place of an ALLOW.
    mirror(vec![quota("a b", None), token(2), added(acl("orders", "User:ann", 2)), removed(&drawn)]).await;
    assert_eq!(data_at(&cluster, "/config/users/a%20b"), None);
    assert_eq!(said(&cluster, "/delegation_token/token_changes"), ["t", "t"]);
    let orders = data_at(&cluster, ORDERS).expect("there");
    assert!(orders.contains("Deny") && !orders.contains("Allow"), "{orders}");
    let revoked = RemoveDelegationTokenRecord { token_id: "t".to_owned() };
    mirror(vec![MetadataRecord::RemoveDelegationToken(revoked).into()]).await;
    assert_eq!(
        (data_at(&cluster, "/delegation_token/tokens/t"), said(&cluster, "/delegation_token/token_changes").len()),
        (None, 3)
    );

    // A second look finds nothing to write.
    let before = cluster.tree().known();
    mirror(Vec::new()).await;
    assert!(cluster.tree().known() == before);
}

fn separate_acls(tree: &ModelCluster, acls: &ModelCluster, process: i32) -> Arc<SeparateAcls<ModelConnector>> {
    Arc::new(SeparateAcls { tree: Arc::new(tree.connector(process)), acls: Some(Arc::new(acls.connector(process))) })
}

/// A broker of a new cluster, which has denied mallory and made a user.
async fn founder(tree: &ModelCluster, acls: &ModelCluster) -> ZooKeeperMember {
    let member = ZooKeeperMember::open(separate_acls(tree, acls, 2));
    member.cluster_id(Some("c")).await.expect("created");
    write(&member, vec![added(acl("orders", "User:mallory", 2)), scram("ann")]).await.expect("written");
    member
}

#[tokio::test(start_paused = true)]
async fn acls_that_are_kept_apart_stay_in_force_while_their_ensemble_is_away() {
    for is_new_zookeeper in [true, false] {
        let ((tree, _broker), acls) = (with_controller().await, ModelCluster::new(is_new_zookeeper));
        let writer = founder(&tree, &acls).await;
        assert_eq!(said(&acls, "/kafka-acl-changes"), ["TOPIC:orders"]);
        assert_eq!((data_at(&tree, "/kafka-acl"), data_at(&acls, "/config")), (None, None));
        let member = ZooKeeperMember::open(separate_acls(&tree, &acls, 3));
        let mut notices = member.notices().await.expect("notices");
        told(&mut notices, |security| security.acls.len() == 1).await;

        // All else goes on, in a new session of the main ensemble too.
        acls.set_available(false);
        let allow = vec![added(acl("orders", "User:ann", 3))];
        assert!(matches!(write(&writer, allow.clone()).await, Err(CommitError::Unavailable(_))));
        tree.expire(3);
        write(&writer, vec![scram("bob")]).await.expect("written");
        let now = told(&mut notices, |_| true).await;
        assert_eq!((now.acls.len(), now.scram.len()), (1, 2));
        member.cluster_id(None).await.expect("answered");
        assert!(ZooKeeperMember::open(separate_acls(&tree, &acls, 4)).security().await.is_err(), "no broker starts");

        acls.set_available(true);
        write(&writer, allow).await.expect("written");
        told(&mut notices, |security| security.acls.len() == 2).await;
        acls.expire(3);
        tokio::time::sleep(Duration::from_secs(5)).await;
        write(&writer, vec![added(acl("orders", "User:bob", 3))]).await.expect("written");
        told(&mut notices, |security| security.acls.len() == 3).await;

        // It comes back without its data: that is not "no ACLs".
        let mut wipe: Vec<Op> = acls.tree().nodes().map(|(path, _)| Op::delete(path, None)).collect();
        wipe.reverse();
        [2, 3, 4].into_iter().for_each(|process| acls.expire(process));
        acls.outside_write(&wipe).expect("wiped");
        tokio::time::sleep(Duration::from_secs(5)).await;
        write(&writer, vec![scram("cy")]).await.expect("written");
        assert_eq!(told(&mut notices, |_| true).await.acls.len(), 3);
        let refused =
            ZooKeeperMember::open(separate_acls(&tree, &acls, 5)).security().await.expect_err("no broker starts");
        assert!(refused.to_string().contains("/kafka-acl does not exist"), "{refused}");
    }
}

struct Hung;

#[async_trait::async_trait]
impl ZkConnector for Hung {
    async fn connect(&self) -> Result<(Arc<dyn Zk>, ZkEvents), ZkError> {
        std::future::pending().await
    }
}

#[async_trait::async_trait]
impl Follow for Hung {
    async fn follow(&self) -> Option<Box<dyn Changes>> {
        std::future::pending().await
    }
}

#[tokio::test(start_paused = true)]
async fn an_ensemble_of_acls_that_hangs_is_not_one_without_any() {
    let (tree, _broker) = with_controller().await;
    let both = Arc::new(SeparateAcls { tree: Arc::new(tree.connector(2)), acls: Some(Arc::new(Hung)) });
    let member = ZooKeeperMember::open(both.clone());
    let refused = member.security().await.expect_err("nothing is known");
    assert!(refused.to_string().contains("authorizer.zookeeper.url: no response"), "{refused}");
    assert_eq!(member.controller().await.expect("answered").controller_id, Some(1));
    assert!(ZooKeeperMirror::new(both).stage().await.is_err());
}

/// Apache Kafka's migration reads and writes the ACLs in the main ensemble, which no authorizer uses in this case.
#[tokio::test(start_paused = true)]
async fn the_mirror_has_acls_where_the_authorizer_has_them() {
    let ((tree, _broker), acls) = (with_controller().await, ModelCluster::new(true));
    let member = founder(&tree, &acls).await;
    let forgotten = ["/kafka-acl", "/kafka-acl/Topic", "/kafka-acl/Topic/old"].map(|path| Op::create(path, "{"));
    tree.outside_write(&forgotten).expect("written");
    let quorum = ZooKeeperMirror::new(separate_acls(&tree, &acls, 3000));
    quorum.stage().await.expect("read");
    write(&member, vec![added(acl("late", "User:mallory", 2))]).await.expect("written");
    let claim = seize(&quorum, 3000, 4).await.expect("seized");
    let copied = quorum.barrier_and_relist(&claim).await.expect("listed").image;
    assert_eq!(copied.security.acls.len(), 2);
    let with = |user: &str| {
        let records = vec![added(acl("orders", user, 3)), quota(user, Some(1.0))];
        MirrorPlan { image: Arc::new(copied.with_records(&records).expect("they fit")), records }
    };

    // Half of a multi is not taken for all of it.
    acls.fail_write(3000, WriteFault::LoseRequest { path_prefix: ORDERS.to_owned() });
    assert!(matches!(quorum.apply(&claim, with("User:ann")).await, Err(CommitError::Unknown { .. })));
    let outcomes = quorum.apply(&claim, with("User:ann")).await.expect("mirrored");
    assert!(matches!(outcomes[..], [Outcome::Committed(_)]), "{outcomes:?}");
    let mirrored = data_at(&acls, ORDERS).expect("there");
    assert!(mirrored.contains("User:ann") && mirrored.contains("User:mallory"), "{mirrored}");

    tree.outside_write(&[Op::set(znodes::CONTROLLER_EPOCH, "9", None)]).expect("deposed");
    assert_eq!(quorum.apply(&claim, with("User:bob")).await, Err(CommitError::Fenced));
    assert_eq!(data_at(&acls, ORDERS), Some(mirrored));
}

/// The copy may have missed it. Both places are one model here, so that the claim can come with the very write.
#[tokio::test(start_paused = true)]
async fn an_acl_that_a_claim_overtakes_is_not_acknowledged() {
    let (tree, _broker) = with_controller().await;
    let member = founder(&tree, &tree).await;
    let path = znodes::CONTROLLER_EPOCH.to_owned();
    tree.fail_write(2, WriteFault::SetBefore { path_prefix: ORDERS.to_owned(), path });
    let written = write(&member, vec![added(acl("orders", "User:eve", 2))]).await;
    assert!(matches!(written, Err(CommitError::Unknown { .. })), "{written:?}");
}

#[tokio::test]
async fn a_tool_changes_credentials_and_nothing_else() {
    let Record::Metadata(MetadataRecord::UserScramCredential(ann)) = scram("ann") else { unreachable!() };
    let ann = vec![ann];
    for is_new_zookeeper in [true, false] {
        let cluster = ModelCluster::new(is_new_zookeeper);
        let (zk, _events) = cluster.connector(9).connect().await.expect("a session");
        users::alter(&zk, "ann", &ann, &[]).await.expect("written into an empty tree");
        assert_eq!(users::credentials(&zk).await.as_ref(), Ok(&ann));
        assert_eq!(users::alter(&zk, "ann", &[], &[2]).await, Err(UsersError::NoCredential(2)));
        let limited = r#"{"version":1,"config":{"producer_byte_rate":"500"}}"#;
        cluster.outside_write(&[Op::set("/config/users/ann", limited, None)]).expect("written");
        users::alter(&zk, "ann", &ann, &[]).await.expect("written");
        users::alter(&zk, "ann", &[], &[1]).await.expect("deleted");
        assert_eq!(data_at(&cluster, "/config/users/ann").as_deref(), Some(limited));
        assert_eq!(said(&cluster, znodes::CONFIG_CHANGES).len(), 3);
        cluster
            .outside_write(&[Op::create(znodes::CONTROLLER, znodes::encode_controller(3000, 0, 4))])
            .expect("claimed");
        assert_eq!(users::alter(&zk, "ann", &ann, &[]).await, Err(UsersError::QuorumInControl));
    }
}

#[tokio::test]
async fn the_security_reader_follows_changes_across_sessions_and_keeps_acls_that_it_cannot_read() {
    let (cluster, _broker) = with_controller().await;
    let member = open_member(&cluster, 2);
    let mut reader = SecurityReader::new(Arc::new(cluster.connector(3000)));
    let mut known = SecurityImage::default();
    reader.refresh(&mut known).await.unwrap();
    member.cluster_id(Some("c")).await.unwrap();
    let revoked = acl("orders", "User:ann", 3);
    write(&member, vec![added(revoked.clone()), added(acl("orders", "User:bob", 2)), scram("ann")]).await.unwrap();
    reader.refresh(&mut known).await.unwrap();
    assert_eq!((known.acls.len(), known.scram.len()), (2, 1));
    member.security().await.unwrap();
    write(&member, vec![removed(&revoked)]).await.unwrap();
    reader.refresh(&mut known).await.unwrap();
    assert_eq!(known.acls.len(), 1);

    cluster.expire(3000);
    cluster.outside_write(&[Op::set(ORDERS, "not JSON", None), Op::delete("/config/users/ann", None)]).unwrap();
    assert_eq!(reader.refresh(&mut known).await, Err(ZkError::SessionOver));
    assert!(reader.refresh(&mut known).await.unwrap_err().to_string().contains(ORDERS));
    assert_eq!((known.acls.len(), known.scram.len()), (1, 0));
}

#[tokio::test]
async fn the_mirror_names_a_record_of_the_znode_that_is_too_large() {
    let (cluster, _broker) = with_controller().await;
    let quorum = open_mirror(&cluster, 3000);
    let claim = seize(&quorum, 3000, 4).await.expect("seized");
    let large: Vec<Record> =
        (0..50).map(|n| added(acl("orders", &format!("User:{n}{}", "x".repeat(30_000)), 3))).collect();
    let records = [&large[..], &[added(acl("other", "User:ann", 3)), scram("ann"), token(1)]].concat();
    let image = Arc::new(Image::from_records(Dialect::kraft(MetadataVersion::LATEST), &records).unwrap());
    let outcomes = quorum.apply(&claim, MirrorPlan { image, records }).await.unwrap();
    assert!(matches!(&outcomes[..], [Outcome::NotHeld(record), Outcome::TooLarge] if large.contains(record)));
}
