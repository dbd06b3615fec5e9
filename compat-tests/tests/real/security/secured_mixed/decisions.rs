//! Makes a change through one broker, and checks it on both. It sends requests directly, because a client library would choose the broker.

use std::fmt::Debug;

use base64::{Engine, engine::general_purpose::STANDARD as BASE64};
use kedge_harness::{
    SOON, requests,
    secured::{Credentials, Login},
    wait_for,
};
use kedge_net::{
    client::NodeConnection,
    connector,
    context::Operation::{self, Create, Describe, Write},
};
use kedge_protocol::{ErrorCode, Request, messages::*, wire::Records};
use kedge_security::sasl::ScramHash;
use tokio::runtime::{Builder, Runtime};

use super::{ADMIN, TOPIC};

const PASSWORD: &str = "planted-user";
const NAMES: [&str; 2] = ["apache", "kedge"];

// Kafka's codes.
const ANY: i8 = 1;
const OF_TOPIC: i8 = 2;
const LITERAL: i8 = 3;
const PREFIXED: i8 = 4;
const DENY: i8 = 2;
const ALLOW: i8 = 3;
const SCRAM_SHA_256: i8 = 1;

/// A place in [`NAMES`].
type Broker = usize;

/// The secured listeners of both.
pub(crate) struct Brokers<'a> {
    credentials: &'a Credentials,
    addresses: [String; 2],
    runtime: Runtime,
}

/// Somebody who was given a password, ACLs, a quota and a token through one broker.
pub(crate) struct User {
    through: Broker,
    /// With signs that SCRAM and ZooKeeper's paths escape.
    name: String,
    /// What the names of its topics begin with.
    prefix: String,
    token: CreateDelegationTokenResponse,
}

impl User {
    fn login(&self) -> Login<'_> {
        Login::Password("SCRAM-SHA-256", &self.name, PASSWORD)
    }
}

impl<'a> Brokers<'a> {
    pub(crate) fn new(credentials: &'a Credentials, apache: String, kedge: String) -> Brokers<'a> {
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        let brokers = Brokers { credentials, addresses: [apache, kedge], runtime };
        let known = |at| Ok(brokers.ask(at, ADMIN, &MetadataRequest::default())?.brokers.len());
        on_both("both brokers", 2, known);
        brokers
    }

    pub(crate) fn tool(&self, line: &str) {
        self.credentials.tool(&self.addresses.join(","), ADMIN, line);
    }

    /// Makes a user through each broker.
    pub(crate) fn grant(&self, round: &str) -> [User; 2] {
        [0, 1].map(|through| {
            let prefix = format!("{round}-{}", NAMES[through]);
            let mut user = User { through, name: format!("CN={prefix}, O=a/b*"), prefix, token: Default::default() };
            self.set_password(&user);
            on_both("a user without permissions", false, |at| self.may_describe(at, user.login(), &user.prefix));
            let acls = acls_of(&user);
            let made_by =
                |login| self.ask(through, login, &acls).unwrap().results.into_iter().map(|it| ErrorCode(it.error_code));
            assert_eq!(made_by(user.login()).next(), Some(ErrorCode::CLUSTER_AUTHORIZATION_FAILED), "{}", user.name);
            assert!(made_by(ADMIN).all(|code| code == ErrorCode::NONE), "{}", user.name);
            self.set_quota(through, &user, false);
            user.token = self.ask(through, user.login(), &new_token()).unwrap();
            assert_eq!((user.token.error_code, &user.token.principal_name), (0, &user.name));
            self.has_everything(&user);
            self.is_itself_to_the_controller(&user);
            user
        })
    }

    /// Takes everything away through the broker that did not give it.
    pub(crate) fn revoke(&self, users: [User; 2]) {
        for user in users {
            self.has_everything(&user);
            let other = 1 - user.through;
            let renew = RenewDelegationTokenRequest { hmac: user.token.hmac.clone(), renew_period_ms: 3_600_000 };
            let by_stranger = self.ask(other, ADMIN, &renew).unwrap().error_code;
            assert_eq!(ErrorCode(by_stranger), ErrorCode::DELEGATION_TOKEN_OWNER_MISMATCH, "{}", user.name);
            let renewed = self.ask(other, user.login(), &renew).unwrap();
            on_both("the renewed token", vec![renewed.expiry_timestamp_ms], |at| {
                let tokens = self.ask(at, user.login(), &DescribeDelegationTokenRequest { owners: None })?.tokens;
                Ok(tokens.iter().map(|token| token.expiry_timestamp).collect())
            });
            let expire = ExpireDelegationTokenRequest { hmac: user.token.hmac.clone(), expiry_time_period_ms: -1 };
            assert_eq!(self.ask(other, user.login(), &expire).unwrap().error_code, 0, "{}", user.name);
            self.is_turned_away(Login::Token(&user.token.token_id, &BASE64.encode(&user.token.hmac)));

            self.set_quota(other, &user, true);
            on_both("the end of the quota", false, |at| self.is_throttled(at, user.login()));

            let filter = delete_acls_request::DeleteAclsFilter {
                resource_type_filter: ANY,
                resource_name_filter: None,
                pattern_type_filter: ANY,
                principal_filter: Some(format!("User:{}", user.name)),
                host_filter: None,
                operation: ANY,
                permission_type: ANY,
            };
            let deleted = self.ask(other, ADMIN, &DeleteAclsRequest { filters: vec![filter] }).unwrap();
            assert_eq!(deleted.filter_results[0].matching_acls.len(), acls_of(&user).creations.len(), "{deleted:?}");
            on_both("the end of the permissions", false, |at| self.may_describe(at, user.login(), &user.prefix));

            let deletion = alter_user_scram_credentials_request::ScramCredentialDeletion {
                name: user.name.clone(),
                mechanism: SCRAM_SHA_256,
            };
            self.alter_users(
                other,
                &AlterUserScramCredentialsRequest { deletions: vec![deletion], upsertions: Vec::new() },
            );
            self.is_turned_away(user.login());
        }
    }

    /// By its password and by its token.
    fn has_everything(&self, user: &User) {
        let hmac = BASE64.encode(&user.token.hmac);
        let by_token = Login::Token(&user.token.token_id, &hmac);
        for login in [user.login(), by_token] {
            for (topic, is_allowed) in
                [(&*user.prefix, true), (&format!("{}-denied", user.prefix), false), (TOPIC, true)]
            {
                on_both(&format!("permission of {login:?} to {topic}"), is_allowed, |at| {
                    self.may_describe(at, login, topic)
                });
            }
            on_both(&format!("quota of {login:?}"), true, |at| self.is_throttled(at, login));
        }
        on_both("token that gets no token", ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, |at| {
            Ok(ErrorCode(self.ask(at, by_token, &new_token())?.error_code))
        });
        let shown = |at| Ok(self.ask(at, user.login(), &DescribeDelegationTokenRequest { owners: None })?.tokens);
        on_both("token as Apache shows it", shown(0).unwrap(), shown);
    }

    /// The broker in between may do everything, the user not.
    fn is_itself_to_the_controller(&self, user: &User) {
        let create = |name: String| {
            let topic = create_topics_request::CreatableTopic {
                name,
                num_partitions: 1,
                replication_factor: 2,
                ..Default::default()
            };
            let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 30_000, validate_only: false };
            self.decided(user.through, user.login(), &request, |answer| answer.topics[0].error_code)
        };
        assert_eq!(create(format!("{}-own", user.prefix)), ErrorCode::NONE, "{}", user.name);
        assert_eq!(create("of-another".to_owned()), ErrorCode::TOPIC_AUTHORIZATION_FAILED, "{}", user.name);
        on_both("topic made by asking for it", ErrorCode::NONE, |at| {
            self.topic_error(at, user.login(), &format!("{}-wanted-at-{}", user.prefix, NAMES[at]), true)
        });
    }

    fn is_turned_away(&self, login: Login<'_>) {
        on_both(&format!("refusal of {login:?}"), true, |at| match self.may_describe(at, login, TOPIC) {
            Err(told) if told.contains("due to invalid credentials") => Ok(true),
            other => other.map(|_| false),
        });
    }

    fn set_password(&self, user: &User) {
        let upsertion = alter_user_scram_credentials_request::ScramCredentialUpsertion {
            name: user.name.clone(),
            mechanism: SCRAM_SHA_256,
            iterations: 4096,
            salt: b"salt".to_vec().into(),
            salted_password: ScramHash::Sha256.salted_password(PASSWORD, b"salt", 4096.try_into().unwrap()).into(),
        };
        self.alter_users(
            user.through,
            &AlterUserScramCredentialsRequest { deletions: Vec::new(), upsertions: vec![upsertion] },
        );
    }

    fn alter_users(&self, through: Broker, request: &AlterUserScramCredentialsRequest) {
        assert_eq!(self.decided(through, ADMIN, request, |answer| answer.results[0].error_code), ErrorCode::NONE);
    }

    fn set_quota(&self, through: Broker, user: &User, remove: bool) {
        use alter_client_quotas_request::{EntityData, EntryData, OpData};
        let entity = vec![EntityData { entity_type: "user".to_owned(), entity_name: Some(user.name.clone()) }];
        let ops = vec![OpData { key: "producer_byte_rate".to_owned(), value: 100.0, remove }];
        let request = AlterClientQuotasRequest { entries: vec![EntryData { entity, ops }], validate_only: false };
        assert_eq!(self.ask(through, ADMIN, &request).unwrap().entries[0].error_code, 0, "{}", user.name);
    }

    /// Bytes count although their topic is refused.
    fn is_throttled(&self, at: Broker, login: Login<'_>) -> Result<bool, String> {
        let data =
            produce_request::PartitionProduceData { index: 0, records: Some(Records::Bytes(Default::default())) };
        let topic = produce_request::TopicProduceData {
            name: "x".repeat(2_000),
            partition_data: vec![data],
            ..Default::default()
        };
        let request = ProduceRequest { acks: 1, topic_data: vec![topic], ..Default::default() };
        Ok(self.ask(at, login, &request)?.throttle_time_ms > 0)
    }

    fn may_describe(&self, at: Broker, login: Login<'_>, topic: &str) -> Result<bool, String> {
        Ok(self.topic_error(at, login, topic, false)? != ErrorCode::TOPIC_AUTHORIZATION_FAILED)
    }

    fn topic_error(&self, at: Broker, login: Login<'_>, topic: &str, is_wanted: bool) -> Result<ErrorCode, String> {
        let request = MetadataRequest { allow_auto_topic_creation: is_wanted, ..requests::metadata(topic) };
        let topic = self.ask(at, login, &request)?.topics.into_iter().next().ok_or("an answer without the topic")?;
        Ok(ErrorCode(topic.error_code))
    }

    /// On ZooKeeper a broker that is not the controller sends its client to the other one.
    fn decided<R: Request>(
        &self,
        through: Broker,
        login: Login<'_>,
        request: &R,
        code: fn(R::Response) -> i16,
    ) -> ErrorCode {
        let ask = |at| ErrorCode(code(self.ask(at, login, request).unwrap()));
        match ask(through) {
            ErrorCode::NOT_CONTROLLER => ask(1 - through),
            decided => decided,
        }
    }

    /// One request on a connection of its own.
    fn ask<R: Request>(&self, at: Broker, login: Login<'_>, request: &R) -> Result<R::Response, String> {
        let keys = kedge_config::client_keys(self.credentials.client(login).iter()).unwrap();
        let connector = connector::of_client(&keys, "").map_err(|error| error.to_string())?;
        let answer = self.runtime.block_on(async {
            let mut connection = NodeConnection::connect(&connector, &self.addresses[at], "test", SOON).await?;
            connection.call_newest(R::MIN_VERSION..=R::MAX_VERSION, request, SOON).await
        });
        answer.map_err(|error| format!("{} at {}: {error}", R::NAME, NAMES[at]))
    }
}

/// Waits until each broker answers so.
#[track_caller]
fn on_both<T: PartialEq + Debug>(what: &str, expected: T, answer: impl Fn(Broker) -> Result<T, String>) {
    for (at, name) in NAMES.iter().enumerate() {
        wait_for(format!("{what} at {name}"), || match answer(at)? {
            answer if answer == expected => Ok(()),
            answer => Err(format!("{answer:?}, not {expected:?}")),
        });
    }
}

fn new_token() -> CreateDelegationTokenRequest {
    CreateDelegationTokenRequest {
        owner_principal_type: None,
        owner_principal_name: None,
        renewers: Vec::new(),
        max_lifetime_ms: -1,
    }
}

/// The last one shares its pattern, and so its znode, with the ACLs of the load.
fn acls_of(user: &User) -> CreateAclsRequest {
    let acl =
        |permission_type, operation: Operation, resource_pattern_type, name: &str| create_acls_request::AclCreation {
            resource_type: OF_TOPIC,
            resource_name: name.to_owned(),
            resource_pattern_type,
            principal: format!("User:{}", user.name),
            host: "127.0.0.1".to_owned(),
            operation: operation as i8,
            permission_type,
        };
    let creations = vec![
        acl(ALLOW, Write, PREFIXED, &user.prefix),
        acl(ALLOW, Create, PREFIXED, &user.prefix),
        acl(DENY, Describe, LITERAL, &format!("{}-denied", user.prefix)),
        acl(ALLOW, Describe, LITERAL, TOPIC),
    ];
    CreateAclsRequest { creations }
}
