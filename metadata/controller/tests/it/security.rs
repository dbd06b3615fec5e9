//! ACLs, SCRAM users, client quotas and delegation tokens, as operators change them in ZooKeeper mode and in KRaft
//! mode.

use std::{collections::BTreeSet, sync::Arc};

use kedge_controller::{
    Random,
    acls::{AclFilter, create_acls, delete_acls, describe_acls},
    client_quotas::{QuotaAlteration, QuotaMatch, alter_client_quotas, describe_client_quotas},
    delegation_tokens::{
        CreateTokenRequest, TokenKey, create_token, describe_tokens, expire_token, remove_expired_tokens, renew_token,
    },
    scram_users::{ScramChange, alter_user_scram_credentials, describe_user_scram_credentials},
};
use kedge_metadata_state::{
    ErrorCode, Image,
    acl::{Operation, PatternType, Permission, ResourceType},
    image::ZkMigrationState,
    records::{AccessControlEntryRecord, DelegationTokenRecord, UserScramCredentialRecord},
};

use crate::cluster::Cluster;

fn acl(
    resource_type: ResourceType,
    pattern: PatternType,
    name: &str,
    operation: Operation,
) -> AccessControlEntryRecord {
    AccessControlEntryRecord {
        resource_type: resource_type.code(),
        pattern_type: pattern.code(),
        resource_name: name.to_owned(),
        principal: "User:ann".to_owned(),
        host: "*".to_owned(),
        operation: operation.code(),
        permission_type: Permission::Allow.code(),
        ..Default::default()
    }
}

fn topic_acl(pattern: PatternType, name: &str) -> AccessControlEntryRecord {
    acl(ResourceType::Topic, pattern, name, Operation::Read)
}

/// Every code is ANY, every text none.
fn any() -> AclFilter {
    AclFilter {
        resource_type: 1,
        resource_name: None,
        pattern_type: 1,
        principal: None,
        host: None,
        operation: 1,
        permission_type: 1,
    }
}

#[test]
fn an_acl_principal_needs_a_type() {
    for mut cluster in [Cluster::kraft(), Cluster::zookeeper()] {
        for principal in ["alice", "*", ""] {
            let acl =
                AccessControlEntryRecord { principal: principal.to_owned(), ..topic_acl(PatternType::Literal, "t") };
            let decision = cluster.quietly(|context, _| create_acls(context, &[acl]));
            assert_eq!(decision.response[0].as_ref().unwrap_err().error_code, ErrorCode::INVALID_REQUEST);
            assert!(decision.is_empty());
        }
    }
}

#[test]
fn acls_are_created_once_and_deleted_by_filter() {
    for (mut cluster, units) in [(Cluster::kraft(), 1), (Cluster::zookeeper(), 2)] {
        let orders = topic_acl(PatternType::Literal, "orders");
        let write = AccessControlEntryRecord { operation: Operation::Write.code(), ..orders.clone() };
        let group = acl(ResourceType::Group, PatternType::Literal, "g", Operation::Read);
        let asked = [orders.clone(), write, group, orders.clone()];
        let created = cluster.quietly(|context, _| create_acls(context, &asked));
        assert_eq!(created.response, vec![Ok(()); 4]);
        assert_eq!((created.units.len(), created.records().count()), (units, 3), "a unit for each znode, or one");
        assert!(cluster.quietly(|context, _| create_acls(context, &asked)).is_empty(), "they are there already");

        let filters = [AclFilter { resource_type: ResourceType::Topic.code(), ..any() }, any()];
        let deleted = cluster.quietly(|context, _| delete_acls(context, &filters));
        let counts: Vec<_> = deleted.response.iter().map(|found| found.as_ref().unwrap().len()).collect();
        assert_eq!((counts, deleted.records().count()), (vec![2, 3], 3), "an ACL that two filters name goes once");
        assert!(cluster.image.security.acls.is_empty());
    }
}

#[test]
fn an_acl_that_a_quorum_creates_again_gets_a_new_id() {
    let mut cluster = Cluster::kraft();
    let ids = [(); 2].map(|()| {
        cluster.quietly(|context, _| create_acls(context, &[topic_acl(PatternType::Literal, "orders")]));
        let id = *cluster.image.security.acls.keys().next().unwrap();
        cluster.quietly(|context, _| delete_acls(context, &[any()]));
        id
    });
    assert_ne!(ids[0], ids[1]);
}

#[test]
fn filters_find_names_and_the_patterns_over_them() {
    use PatternType::{Literal, Prefixed};
    let mut cluster = Cluster::kraft();
    let acls = [
        (Literal, "orders"),
        (Literal, "*"),
        (Literal, "ord"),
        (Prefixed, "ord"),
        (Prefixed, "orders"),
        (Prefixed, "x"),
    ];
    let acls = acls.map(|(pattern, name)| topic_acl(pattern, name));
    cluster.quietly(|context, _| create_acls(context, &acls));
    let found = |pattern_type: i8, name: Option<&str>| {
        let filter = AclFilter { pattern_type, resource_name: name.map(str::to_owned), ..any() };
        let found = describe_acls(&cluster.image, &filter).unwrap().into_iter();
        let line = |it: &AccessControlEntryRecord| {
            format!("{}{}", it.resource_name, if it.pattern_type == 4 { "~" } else { "" })
        };
        found.map(line).collect::<Vec<_>>().join(" ")
    };
    let (any, matching, literal, prefixed) = (1, 2, 3, 4);
    assert_eq!(found(matching, Some("orders")), "* orders ord~ orders~");
    assert_eq!(found(matching, Some("*")), "*");
    assert_eq!(found(matching, None), "* ord orders ord~ orders~ x~");
    assert_eq!(found(any, Some("orders")), "orders orders~");
    assert_eq!(found(literal, Some("orders")), "orders");
    assert_eq!(found(prefixed, None), "ord~ orders~ x~");
    let nobody = AclFilter { principal: Some("User:bob".to_owned()), ..self::any() };
    assert_eq!(describe_acls(&cluster.image, &nobody), Ok(vec![]));
    let unknown = AclFilter { operation: 99, ..self::any() };
    assert_eq!(describe_acls(&cluster.image, &unknown).unwrap_err().error_code, ErrorCode::INVALID_REQUEST);
}

#[test]
fn a_bad_acl_is_refused_alone() {
    let good = topic_acl(PatternType::Literal, "a");
    let bad = [
        AccessControlEntryRecord { resource_type: 1, ..good.clone() },
        AccessControlEntryRecord { pattern_type: 2, ..good.clone() },
        AccessControlEntryRecord { operation: 1, ..good.clone() },
        AccessControlEntryRecord { operation: 77, ..good.clone() },
        AccessControlEntryRecord { permission_type: 1, ..good.clone() },
        topic_acl(PatternType::Literal, ""),
        acl(ResourceType::Cluster, PatternType::Literal, "mine", Operation::Alter),
    ];
    let mut cluster = Cluster::kraft();
    let asked = [&bad[..], &[good]].concat();
    let decision = cluster.quietly(|context, _| create_acls(context, &asked));
    let texts = decision.response.iter().map(|result| match result {
        Ok(()) => "created".to_owned(),
        Err(error) => error.to_string(),
    });
    insta::assert_snapshot!(texts.collect::<Vec<_>>().join("\n"));
    assert_eq!(cluster.image.security.acls.len(), 1);
}

/// Its znode would have no parent, so the dual-write would be stuck on it.
#[test]
fn a_name_with_a_slash_waits_for_the_end_of_zookeeper() {
    let slash = [acl(ResourceType::Group, PatternType::Literal, "a/b", Operation::Read)];
    let of_state = |state| {
        let mut cluster = Cluster::kraft();
        cluster.image.features.zk_migration_state = state;
        cluster.quietly(|context, _| create_acls(context, &slash)).response[0].is_ok()
    };
    assert!(of_state(ZkMigrationState::None) && of_state(ZkMigrationState::PostMigration));
    assert!(!of_state(ZkMigrationState::Migration));
    assert!(Cluster::zookeeper().quietly(|context, _| create_acls(context, &slash)).response[0].is_err());
}

#[test]
fn what_was_accepted_after_the_finalization_is_found_before_an_undo() {
    let mut cluster = Cluster::kraft();
    cluster.image.features.zk_migration_state = ZkMigrationState::PostMigration;
    let acls = ["a/b", "fits"].map(|name| acl(ResourceType::Group, PatternType::Literal, name, Operation::Read));
    assert!(cluster.quietly(|context, _| create_acls(context, &acls)).response.iter().all(Result::is_ok));
    let violations = kedge_controller::zookeeper_limits::violations(&cluster.image);
    assert!(matches!(&violations[..], [only] if only.starts_with("ACLs of a/b: ")), "{violations:?}");
}

fn credential(name: &str, mechanism: i8, iterations: i32) -> ScramChange {
    ScramChange::Upsert(UserScramCredentialRecord {
        name: name.to_owned(),
        mechanism,
        iterations,
        ..Default::default()
    })
}

fn gone(user: &str, mechanism: i8) -> ScramChange {
    ScramChange::Delete { user: user.to_owned(), mechanism }
}

#[test]
fn scram_users() {
    for (name, mut cluster) in [("kraft", Cluster::kraft()), ("zookeeper", Cluster::zookeeper())] {
        for (title, changes) in [
            (
                "both mechanisms at once",
                vec![credential("ann", 1, 4096), credential("ann", 2, 8192), credential("bob", 1, 16384)],
            ),
            (
                "each user by itself",
                vec![
                    credential("", 1, 4096),
                    credential("few", 1, 4095),
                    credential("many", 1, 16385),
                    credential("odd", 3, 4096),
                    credential("twice", 1, 4096),
                    credential("twice", 1, 4096),
                    gone("nobody", 1),
                    gone("ann", 2),
                    credential("ann", 1, 5000),
                ],
            ),
        ] {
            cluster.run(title, |context, _| alter_user_scram_credentials(context, &changes));
        }
        let names = ["ann", "bob", "bob", "nobody"].map(str::to_owned);
        let described = describe_user_scram_credentials(&cluster.image, &names);
        let all = describe_user_scram_credentials(&cluster.image, &[]);
        insta::assert_snapshot!(format!("scram_{name}"), format!("{}{described:#?}\n{all:?}", cluster.transcript));
    }
}

type Part<'a> = (&'a str, Option<&'a str>);

fn quotas(entity: &[Part<'_>], changes: &[(&str, Option<f64>)]) -> QuotaAlteration {
    QuotaAlteration {
        entity: entity.iter().map(|(part, name)| ((*part).to_owned(), name.map(str::to_owned))).collect(),
        changes: changes.iter().map(|(key, value)| ((*key).to_owned(), *value)).collect(),
    }
}

#[test]
fn client_quotas() {
    let user = ("user", Some("ann"));
    for (name, mut cluster) in [("kraft", Cluster::kraft()), ("zookeeper", Cluster::zookeeper())] {
        for (title, alterations) in [
            (
                "set",
                vec![
                    quotas(&[user], &[("producer_byte_rate", Some(1000.0)), ("request_percentage", Some(12.5))]),
                    quotas(&[("client-id", Some("c")), user], &[("consumer_byte_rate", Some(5.0))]),
                    quotas(&[("user", None)], &[("controller_mutation_rate", Some(0.5))]),
                    quotas(&[("ip", Some("10.0.0.1"))], &[("connection_creation_rate", Some(3.0))]),
                ],
            ),
            (
                "one stays, one goes, one was never there",
                vec![quotas(
                    &[user],
                    &[("producer_byte_rate", Some(1000.0)), ("request_percentage", None), ("consumer_byte_rate", None)],
                )],
            ),
            ("zero", vec![quotas(&[user], &[("producer_byte_rate", Some(0.0))])]),
            (
                "refused",
                vec![
                    quotas(&[], &[]),
                    quotas(&[("group", Some("g"))], &[]),
                    quotas(&[("user", Some(""))], &[]),
                    quotas(&[user, user], &[]),
                    quotas(&[user, ("ip", None)], &[]),
                    quotas(&[user], &[("connection_creation_rate", Some(1.0))]),
                    quotas(&[user], &[("producer_byte_rate", Some(1.0))]),
                    quotas(&[("user", Some("b"))], &[("producer_byte_rate", Some(1.5))]),
                    quotas(&[("user", Some("d"))], &[("producer_byte_rate", Some(1.0)), ("producer_byte_rate", None)]),
                    quotas(&[("user", Some("e"))], &[("producer_byte_rate", Some(f64::NAN))]),
                ],
            ),
        ] {
            cluster.run(title, |context, _| alter_client_quotas(context, &alterations, false));
        }
        let alterations = [quotas(&[user], &[("producer_byte_rate", Some(7.0))])];
        assert!(cluster.quietly(|context, _| alter_client_quotas(context, &alterations, true)).is_empty());
        insta::assert_snapshot!(format!("quotas_{name}"), cluster.transcript);
    }
}

#[test]
fn quotas_are_found_by_their_parts() {
    let mut cluster = Cluster::kraft();
    let limit = [("producer_byte_rate", Some(1.0))];
    let entities: [&[Part<'_>]; 4] = [
        &[("user", Some("ann"))],
        &[("user", None)],
        &[("user", Some("ann")), ("client-id", Some("c"))],
        &[("client-id", Some("c"))],
    ];
    let alterations = entities.map(|entity| quotas(entity, &limit));
    cluster.quietly(|context, _| alter_client_quotas(context, &alterations, false));
    let found = |components: &[(&str, QuotaMatch)], strict: bool| {
        let components: Vec<_> = components.iter().map(|(part, name)| ((*part).to_owned(), name.clone())).collect();
        describe_client_quotas(&cluster.image, &components, strict).map(|found| found.len()).map_err(|it| it.error_code)
    };
    let exact = |name: &str| QuotaMatch::Exact(Some(name.to_owned()));
    assert_eq!(found(&[], false), Ok(4));
    assert_eq!(found(&[("user", exact("ann"))], false), Ok(2));
    assert_eq!(found(&[("user", exact("ann"))], true), Ok(1));
    assert_eq!(found(&[("user", QuotaMatch::Exact(None))], true), Ok(1));
    assert_eq!(found(&[("user", QuotaMatch::Any), ("client-id", QuotaMatch::Any)], true), Ok(1));
    assert_eq!(found(&[("group", QuotaMatch::Any)], true), Err(ErrorCode::UNSUPPORTED_VERSION));
    assert_eq!(found(&[("user", QuotaMatch::Any), ("user", QuotaMatch::Any)], true), Err(ErrorCode::INVALID_REQUEST));
    assert_eq!(found(&[("user", QuotaMatch::Any), ("ip", QuotaMatch::Any)], true), Err(ErrorCode::INVALID_REQUEST));
}

/// The HMAC of a token is its id.
#[derive(Debug)]
struct Plain;

impl TokenKey for Plain {
    fn hmac(&self, token_id: &str) -> Vec<u8> {
        token_id.as_bytes().to_vec()
    }

    fn token_of(&self, _: &Image, hmac: &[u8]) -> Option<String> {
        String::from_utf8(hmac.to_vec()).ok()
    }
}

const HOUR: i64 = 3_600_000;
const ANN: &str = "User:ann";

/// A token for `ANN`.
fn token_request(requester: &str, renewers: &[&str], max_lifetime_ms: i64) -> CreateTokenRequest {
    let renewers = renewers.iter().map(|renewer| (*renewer).to_owned()).collect();
    CreateTokenRequest { owner: ANN.to_owned(), requester: requester.to_owned(), renewers, max_lifetime_ms }
}

fn token(cluster: &mut Cluster, max_lifetime_ms: i64) -> DelegationTokenRecord {
    let request = token_request(ANN, &["User:bob"], max_lifetime_ms);
    cluster.settings.token_key = Some(Arc::new(Plain));
    cluster.quietly(|context, _| create_token(context, &request)).response.unwrap().0
}

#[test]
fn a_token_lives_until_it_is_not_renewed() {
    let mut cluster = Cluster::kraft();
    let short = token(&mut cluster, HOUR);
    assert_eq!((short.max_timestamp, short.expiration_timestamp), (HOUR, HOUR));
    let long = token(&mut cluster, -1);
    assert_eq!((long.max_timestamp, long.expiration_timestamp), (7 * 24 * HOUR, 24 * HOUR));

    let id = long.token_id.clone();
    let renew = |cluster: &mut Cluster, who: &str, period| {
        cluster.quietly(|context, _| renew_token(context, id.as_bytes(), who, period)).response
    };
    cluster.now_ms = HOUR;
    assert_eq!(renew(&mut cluster, "User:bob", HOUR), Ok(2 * HOUR), "a renewer may, also to less");
    assert_eq!(renew(&mut cluster, ANN, 0), Ok(25 * HOUR), "the usual period");
    assert_eq!(renew(&mut cluster, ANN, i64::MAX), Ok(25 * HOUR), "no more than the usual");
    assert_eq!(renew(&mut cluster, "User:eve", 1), Err(ErrorCode::DELEGATION_TOKEN_OWNER_MISMATCH));

    cluster.now_ms += 1;
    cluster.quietly(|context, _| remove_expired_tokens(context));
    assert_eq!(cluster.image.security.delegation_tokens.keys().collect::<Vec<_>>(), [&long.token_id]);
    cluster.now_ms = 30 * HOUR;
    assert_eq!(renew(&mut cluster, ANN, 1), Err(ErrorCode::DELEGATION_TOKEN_EXPIRED));
    let mut expire =
        |hmac: &str, period| cluster.quietly(|context, _| expire_token(context, hmac.as_bytes(), ANN, period)).response;
    assert_eq!(expire(&long.token_id, 5), Err(ErrorCode::DELEGATION_TOKEN_EXPIRED));
    assert_eq!(expire(&long.token_id, -1), Ok(30 * HOUR), "at once, also one that is over");
    assert_eq!(expire(&long.token_id, -1), Err(ErrorCode::DELEGATION_TOKEN_NOT_FOUND));
}

#[test]
fn zookeepers_brokers_renew_for_as_long_as_asked() {
    let mut cluster = Cluster::zookeeper();
    let id = token(&mut cluster, -1).token_id;
    let mut renew = |period| cluster.quietly(|context, _| renew_token(context, id.as_bytes(), ANN, period)).response;
    assert_eq!((renew(-1), renew(48 * HOUR), renew(i64::MAX)), (Ok(24 * HOUR), Ok(48 * HOUR), Ok(7 * 24 * HOUR)));
}

#[test]
fn tokens_are_shown_to_those_who_may_use_them() {
    let mut cluster = Cluster::kraft();
    let id = token(&mut cluster, -1).token_id;
    let seen = |owners: Option<&str>, requester: &str, may_see: bool| {
        let owners = owners.map(|owner| BTreeSet::from([owner.to_owned()]));
        !describe_tokens(&cluster.image, owners.as_ref(), requester, |_| may_see).is_empty()
    };
    assert!(seen(None, ANN, false) && seen(None, "User:bob", false) && seen(Some("User:bob"), ANN, false));
    assert!(!seen(None, "User:eve", false) && seen(None, "User:eve", true));
    assert!(!seen(Some("User:eve"), ANN, true), "not asked for");
    assert!(!id.is_empty());
    let foreign = token_request(ANN, &["Robot:r2"], 0);
    let refused = cluster.quietly(|context, _| create_token(context, &foreign));
    assert_eq!(refused.response, Err(ErrorCode::INVALID_PRINCIPAL_TYPE));
}

#[test]
fn the_requester_of_a_token_may_describe_it_but_not_renew_it() {
    const ADMIN: &str = "User:admin";
    let mut cluster = Cluster::kraft();
    cluster.settings.token_key = Some(Arc::new(Plain));
    let request = token_request(ADMIN, &[], 0);
    let (token, hmac) = cluster.quietly(|context, _| create_token(context, &request)).response.unwrap();
    for owners in [None, Some(BTreeSet::from([ADMIN.to_owned()]))] {
        assert_eq!(describe_tokens(&cluster.image, owners.as_ref(), ADMIN, |_| false), [&token]);
    }
    let renewed = cluster.quietly(|context, _| renew_token(context, &hmac, ADMIN, HOUR));
    assert_eq!(renewed.response, Err(ErrorCode::DELEGATION_TOKEN_OWNER_MISMATCH));
}

#[test]
fn a_new_token_never_replaces_an_existing_one() {
    let mut cluster = Cluster::kraft();
    for _ in 0..2 {
        cluster.random = Random::new(5);
        token(&mut cluster, HOUR);
    }
    assert_eq!(cluster.image.security.delegation_tokens.len(), 2);
}
