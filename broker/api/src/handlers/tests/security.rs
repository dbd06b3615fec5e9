//! ACLs, quotas, SCRAM users and tokens, as a client of a broker sees them.

use std::net::IpAddr;

use kedge_net::{
    context::{Authorizer, Operation, Principal, Resource},
    quotas::{Payer, Quotas, Windows},
};
use kedge_protocol::messages::*;

use super::*;

/// There is an authorizer, and nobody has met it yet.
#[derive(Debug)]
struct Lenient;

impl Authorizer for Lenient {
    fn authorize(&self, _: &RequestContext, _: Operation, _: Resource<'_>) -> bool {
        true
    }
}

async fn ask_as<R: Request>(node: &TestNode, user: &str, request: &R) -> R::Response {
    let principal = Principal { name: user.into(), ..Principal::anonymous() };
    let context =
        RequestContext { principal, authorizer: Arc::new(Lenient), ..RequestContext::for_test(R::KEY, R::MAX_VERSION) };
    ask(&node.apis, context, request).await.expect("served")
}

fn topic_acl(name: &str) -> create_acls_request::AclCreation {
    create_acls_request::AclCreation {
        resource_type: 2,
        resource_name: name.to_owned(),
        resource_pattern_type: 3,
        principal: "User:ann".to_owned(),
        host: "*".to_owned(),
        operation: 3,
        permission_type: 3,
    }
}

const EVERY_ACL: DescribeAclsRequest = DescribeAclsRequest {
    resource_type_filter: 1,
    resource_name_filter: None,
    pattern_type_filter: 1,
    principal_filter: None,
    host_filter: None,
    operation: 1,
    permission_type: 1,
};

#[tokio::test]
async fn acls_are_made_shown_and_deleted() {
    let node = TestNode::kraft().await;
    let create = CreateAclsRequest { creations: vec![topic_acl("a"), topic_acl(""), topic_acl("b")] };
    let codes: Vec<i16> = ask_as(&node, "ann", &create).await.results.iter().map(|it| it.error_code).collect();
    assert_eq!(codes, [0, ErrorCode::INVALID_REQUEST.0, 0]);
    let shown = ask_as(&node, "ann", &EVERY_ACL).await.resources;
    assert!(shown.iter().map(|it| (it.resource_name.as_str(), it.acls.len())).eq([("a", 1), ("b", 1)]), "{shown:?}");
    let filter = delete_acls_request::DeleteAclsFilter {
        resource_type_filter: 1,
        resource_name_filter: Some("a".to_owned()),
        pattern_type_filter: 3,
        principal_filter: None,
        host_filter: None,
        operation: 1,
        permission_type: 1,
    };
    let deleted = ask_as(&node, "ann", &DeleteAclsRequest { filters: vec![filter] }).await.filter_results;
    assert_eq!(deleted[0].matching_acls[0].resource_name, "a");
    assert_eq!(ask_as(&node, "ann", &EVERY_ACL).await.resources.len(), 1);
    // Without an authorizer nobody may believe that there are any.
    let disabled = ErrorCode::SECURITY_DISABLED.0;
    assert_eq!(node.ask(3, &EVERY_ACL).await.unwrap().error_code, disabled);
    assert!(node.ask(3, &create).await.unwrap().results.iter().all(|result| result.error_code == disabled));
}

#[tokio::test]
async fn a_salted_password_is_kept_as_keys() {
    let node = TestNode::kraft().await;
    let upsertion = alter_user_scram_credentials_request::ScramCredentialUpsertion {
        name: "ann".to_owned(),
        mechanism: 1,
        iterations: 4096,
        salt: Bytes::from_static(b"salt"),
        salted_password: Bytes::from_static(&[9; 32]),
    };
    let request = AlterUserScramCredentialsRequest { deletions: Vec::new(), upsertions: vec![upsertion] };
    assert_eq!(ask_as(&node, "admin", &request).await.results[0].error_code, 0);
    let image = node.image();
    let kept = image.security.scram.get(&("ann".to_owned(), 1)).unwrap();
    assert!(kept.stored_key.len() == 32 && kept.server_key.len() == 32 && kept.stored_key != kept.server_key);
    assert_ne!(&kept.stored_key[..], [9; 32]);
    let described = ask_as(&node, "admin", &DescribeUserScramCredentialsRequest::default()).await;
    assert_eq!((described.results[0].user.as_str(), described.results[0].credential_infos.len()), ("ann", 1));
}

#[tokio::test]
async fn tokens_are_only_for_authenticated_clients() {
    let node = TestNode::kraft().await;
    let create = CreateDelegationTokenRequest { max_lifetime_ms: -1, ..Default::default() };
    let not_allowed = ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED.0;
    assert_eq!(node.ask(3, &create).await.unwrap().error_code, not_allowed);
    let token = ask_as(&node, "ann", &create).await;
    assert_eq!((token.error_code, token.principal_name.as_str(), token.hmac.len()), (0, "ann", 64));
    let renew = RenewDelegationTokenRequest { hmac: token.hmac.clone(), renew_period_ms: 1000 };
    let renewed = ask_as(&node, "ann", &renew).await;
    assert_eq!((renewed.error_code, renewed.expiry_timestamp_ms < token.expiry_timestamp_ms), (0, true));
    let mismatch = ErrorCode::DELEGATION_TOKEN_OWNER_MISMATCH.0;
    assert_eq!(ask_as(&node, "bob", &renew).await.error_code, mismatch);
    let described = ask_as(&node, "ann", &DescribeDelegationTokenRequest { owners: None }).await.tokens;
    assert!(described.iter().any(|shown| shown.token_id == token.token_id && shown.hmac == token.hmac));
    let expire = ExpireDelegationTokenRequest { hmac: token.hmac, expiry_time_period_ms: -1 };
    assert_eq!(ask_as(&node, "ann", &expire).await.error_code, 0);
    assert_eq!(ask_as(&node, "ann", &renew).await.error_code, ErrorCode::DELEGATION_TOKEN_NOT_FOUND.0);
}

/// CVE-2023-25194, CVE-2025-27818 and CVE-2025-27819: who could alter configs named a login module, which then ran.
#[tokio::test]
async fn no_request_names_a_login_module() {
    let node = TestNode::kraft().await;
    let before = node.image();
    for name in ["sasl.jaas.config", "listener.name.plaintext.plain.sasl.jaas.config"] {
        for (broker, module) in [("1", "JndiLoginModule"), ("1", "LdapLoginModule"), ("", "JndiLoginModule")] {
            let value = format!("com.sun.security.auth.module.{module} required;");
            let answer = ask_as(&node, "admin", &requests::set_config(4, broker, name, &value)).await;
            let told = answer.responses[0].error_message.as_deref().unwrap_or_default();
            assert!(told.contains("cannot be set at run time"), "{answer:?}");
        }
    }
    assert_eq!(node.image(), before);
}

fn quota(entity_type: &str, name: Option<&str>, key: &str, value: f64) -> AlterClientQuotasRequest {
    let entity = alter_client_quotas_request::EntityData {
        entity_type: entity_type.to_owned(),
        entity_name: name.map(str::to_owned),
    };
    let op = alter_client_quotas_request::OpData { key: key.to_owned(), value, remove: false };
    let entry = alter_client_quotas_request::EntryData { entity: vec![entity], ops: vec![op] };
    AlterClientQuotasRequest { entries: vec![entry], validate_only: false }
}

/// The controller says for how long; the broker tells the client, and does not hear it meanwhile.
#[tokio::test(start_paused = true)]
async fn whoever_makes_too_many_partitions_rests() {
    let node = TestNode::kraft().await;
    let answer = ask_as(&node, "admin", &quota("user", Some("ann"), "controller_mutation_rate", 1.0)).await;
    assert_eq!(answer.entries[0].error_code, 0, "{answer:?}");
    let topic = |name: &str| CreateTopicsRequest {
        topics: vec![requests::topic(name, 21)],
        timeout_ms: 1000,
        validate_only: false,
    };
    // 11 s worth are saved, and one request may overdraw.
    let first = ask_as(&node, "ann", &topic("first")).await;
    assert_eq!((first.topics[0].error_code, first.throttle_time_ms), (0, 0));
    let second = ask_as(&node, "ann", &topic("second")).await;
    assert_eq!(second.topics[0].error_code, ErrorCode::THROTTLING_QUOTA_EXCEEDED.0);
    assert!((9_000..=10_000).contains(&second.throttle_time_ms), "{}", second.throttle_time_ms);
    assert!(node.image().topics.get("second").is_none());
    let of_another = ask_as(&node, "bob", &topic("second")).await;
    assert_eq!(of_another.topics[0].error_code, 0);
}

#[tokio::test(start_paused = true)]
async fn what_is_produced_and_fetched_counts() {
    let node = TestNode::kraft().await;
    let quotas = Arc::new(Quotas::new(Windows::default()));
    for (key, value) in [("producer_byte_rate", 10.0), ("consumer_byte_rate", 10.0)] {
        ask_as(&node, "admin", &quota("client-id", None, key, value)).await;
    }
    quotas.follow(&node.image().security);
    let payer = Payer::new(quotas.clone());
    let context = |api_key, api_version| RequestContext {
        client_id: Some("c".into()),
        payer: Some(payer.clone()),
        ..RequestContext::for_test(api_key, api_version)
    };
    let produce = ProduceRequest {
        acks: -1,
        topic_data: vec![produce_request::TopicProduceData {
            name: "x".repeat(300),
            partition_data: vec![Default::default()],
            ..Default::default()
        }],
        ..Default::default()
    };
    let answer = ask(&node.apis, context(ApiKey::PRODUCE, 9), &produce).await.unwrap();
    // 30 times the limit in one instant, over the least window of 10 s.
    assert!((20_000..25_000).contains(&answer.throttle_time_ms), "{}", answer.throttle_time_ms);
    assert_eq!(payer.take_rest(), Duration::from_millis(answer.throttle_time_ms.unsigned_abs().into()));
    assert_eq!(payer.take_rest(), Duration::ZERO, "told once");
    // Nothing is fetched: nothing is paid.
    let fetched = ask(&node.apis, context(ApiKey::FETCH, 12), &FetchRequest::default()).await.unwrap();
    assert_eq!(fetched.throttle_time_ms, 0);
    assert_eq!(context(ApiKey::FETCH, 12).charge_fetch(90), Ok(()));
    assert!(context(ApiKey::FETCH, 12).charge_fetch(90).is_err());
    assert_eq!(context(ApiKey::FETCH, 12).largest_fetch(), 100);
    let address = IpAddr::from([127, 0, 0, 1]);
    assert_eq!(quotas.connected(address), None);
}
