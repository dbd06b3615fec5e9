//! Cases of ACLs, quotas, SCRAM users and delegation tokens.

use kedge_metadata_state::{
    Record,
    image::security::acl_id,
    records::{
        AccessControlEntryRecord, ClientQuotaRecord, DelegationTokenRecord, MetadataRecord,
        RemoveAccessControlEntryRecord, RemoveDelegationTokenRecord, RemoveUserScramCredentialRecord,
        UserScramCredentialRecord, client_quota_record::EntityData,
    },
};

use super::{
    Ability, Fault, Harness,
    world::{ActiveController, Follower, eventually_loads, skipped, unit},
};
use crate::contract::{Held, Unit};

const LITERAL: i8 = 3;
const PREFIXED: i8 = 4;
const DENY: i8 = 2;
const ALLOW: i8 = 3;
/// A name that has to be escaped wherever a path is made of it, and one that looks like the default's.
const ODD_NAME: &str = "al ice*/é+%";
const NOT_THE_DEFAULT: &str = "<default>";

fn acl(pattern_type: i8, resource_name: &str, principal: &str, permission_type: i8) -> AccessControlEntryRecord {
    let mut acl = AccessControlEntryRecord {
        resource_type: 2,
        resource_name: resource_name.to_owned(),
        pattern_type,
        principal: principal.to_owned(),
        host: "*".to_owned(),
        operation: 3,
        permission_type,
        ..Default::default()
    };
    acl.id = acl_id(&acl);
    acl
}

fn added(acl: &AccessControlEntryRecord) -> Unit {
    unit(vec![MetadataRecord::AccessControlEntry(acl.clone()).into()])
}

fn taken(acl: &AccessControlEntryRecord) -> Unit {
    unit(vec![MetadataRecord::RemoveAccessControlEntry(RemoveAccessControlEntryRecord { id: acl.id }).into()])
}

fn quota(entity: &[(&str, Option<&str>)], key: &str, value: Option<f64>) -> Unit {
    let part = |(entity_type, entity_name): &(&str, Option<&str>)| EntityData {
        entity_type: (*entity_type).to_owned(),
        entity_name: entity_name.map(str::to_owned),
    };
    let record = ClientQuotaRecord {
        entity: entity.iter().map(part).collect(),
        key: key.to_owned(),
        value: value.unwrap_or_default(),
        remove: value.is_none(),
    };
    unit(vec![MetadataRecord::ClientQuota(record).into()])
}

fn scram(user: &str, mechanism: i8, iterations: i32) -> Unit {
    let record = UserScramCredentialRecord {
        name: user.to_owned(),
        mechanism,
        salt: vec![1, 2, 3].into(),
        stored_key: vec![0xff; 32].into(),
        server_key: vec![0; 32].into(),
        iterations,
    };
    unit(vec![MetadataRecord::UserScramCredential(record).into()])
}

fn token(token_id: &str, expiration_timestamp: i64) -> Unit {
    let record = DelegationTokenRecord {
        owner: format!("User:{ODD_NAME}"),
        requester: "User:admin".to_owned(),
        renewers: vec!["User:r:1".to_owned()],
        issue_timestamp: 1,
        max_timestamp: 9_000_000_000_000,
        expiration_timestamp,
        token_id: token_id.to_owned(),
    };
    unit(vec![MetadataRecord::DelegationToken(record).into()])
}

/// One of each kind, under every kind of name.
fn everything() -> Vec<Unit> {
    let acls = [
        acl(LITERAL, "orders", "User:alice", ALLOW),
        acl(LITERAL, "orders", "User:mallory", DENY),
        acl(LITERAL, "*", "User:*", ALLOW),
        acl(PREFIXED, "ord", "User:CN=b,O=\"x\"", ALLOW),
        AccessControlEntryRecord {
            resource_type: 4,
            operation: 9,
            ..acl(LITERAL, "kafka-cluster", "User:broker", ALLOW)
        },
    ];
    let entities: [&[(&str, Option<&str>)]; 8] = [
        &[("user", Some("alice"))],
        &[("user", Some(ODD_NAME))],
        &[("user", None)],
        &[("user", Some(NOT_THE_DEFAULT))],
        &[("client-id", Some(ODD_NAME))],
        &[("client-id", None)],
        &[("user", Some("bob")), ("client-id", Some("app"))],
        &[("user", None), ("client-id", None)],
    ];
    let mut units: Vec<Unit> = acls.iter().map(added).collect();
    units.extend(entities.iter().map(|entity| quota(entity, "producer_byte_rate", Some(1_048_576.0))));
    units.push(quota(entities[0], "request_percentage", Some(12.5)));
    units.push(quota(&[("ip", Some("10.0.0.1"))], "connection_creation_rate", Some(7.0)));
    units.extend([scram("alice", 1, 4096), scram("alice", 2, 8192), scram(ODD_NAME, 1, 4096), token("t-1", 2)]);
    units
}

async fn holds_security<H: Harness>(active: &ActiveController<H>) -> bool {
    let records: Vec<Record> = everything().into_iter().flat_map(|unit| unit.records).collect();
    let holds = records.iter().all(|record| active.store.can_hold(record) == Held::Exactly);
    if !holds {
        skipped::<H>("no place for security");
    }
    holds
}

/// ACLs, quotas, credentials and tokens come back from a load as they were committed.
pub async fn security_is_loaded_back<H: Harness>() {
    let mut active = ActiveController::elect(H::start().await).await;
    if !holds_security(&active).await {
        return;
    }
    active.commit_all(everything()).await;
    for node_id in [1, 2] {
        let store = active.harness.open(node_id).await;
        eventually_loads(&*store, &active.expected).await;
    }
}

/// A removal deletes nothing else: neither the other ACLs of a pattern, above all those that deny (CVE-2024-27309), nor the other quotas
/// and credentials of a user.
pub async fn what_goes_takes_nothing_else_along<H: Harness>() {
    let mut active = ActiveController::elect(H::start().await).await;
    if !holds_security(&active).await {
        return;
    }
    active.commit_all(everything()).await;
    let other = active.harness.open(active.other_node()).await;
    let mut follower = Follower::start(&*other).await;
    let gone = |name: &str, mechanism| {
        let record = RemoveUserScramCredentialRecord { name: name.to_owned(), mechanism };
        unit(vec![MetadataRecord::RemoveUserScramCredential(record).into()])
    };
    let (alice, pair) = ([("user", Some("alice"))], [("user", Some("bob")), ("client-id", Some("app"))]);
    let steps = [
        taken(&acl(LITERAL, "orders", "User:alice", ALLOW)),
        added(&acl(LITERAL, "orders", "User:carol", ALLOW)),
        taken(&acl(LITERAL, "*", "User:*", ALLOW)),
        quota(&alice, "producer_byte_rate", None),
        gone("alice", 1),
        quota(&alice, "request_percentage", None),
        quota(&pair, "producer_byte_rate", None),
        gone("alice", 2),
        token("t-1", 5),
        token("t-2", 5),
        unit(vec![
            MetadataRecord::RemoveDelegationToken(RemoveDelegationTokenRecord { token_id: "t-1".to_owned() }).into(),
        ]),
    ];
    for step in steps {
        active.commit_all(vec![step]).await;
        follower.reach(&active.expected).await;
    }
    let reopened = active.harness.open(active.node_id).await;
    eventually_loads(&*reopened, &active.expected).await;
}

/// What an old tool or another broker changes is heard of, and the next change builds on it.
pub async fn a_foreign_change_of_security_is_seen<H: Harness>() {
    let harness = H::start().await;
    if !harness.supports(Ability::ForeignEdit) {
        return skipped::<H>("nobody else can edit");
    }
    let mut active = ActiveController::elect(harness).await;
    if !holds_security(&active).await {
        return;
    }
    active.commit_all(everything()).await;
    let mut follower = Follower::start(&*active.store).await;
    let edits = [
        added(&acl(LITERAL, "orders", "User:eve", DENY)),
        quota(&[("user", Some("alice"))], "consumer_byte_rate", Some(1.0)),
        token("t-1", 9),
    ];
    let records: Vec<Record> = edits.iter().flat_map(|edit| edit.records.clone()).collect();
    active.harness.inject(Fault::ForeignEdit(records)).await;
    active.expect_units(&edits);
    follower.reach(&active.expected).await;
    active.commit_all(vec![added(&acl(LITERAL, "orders", "User:dave", ALLOW))]).await;
    follower.reach(&active.expected).await;
    eventually_loads(&*active.store, &active.expected).await;
}
