//! Every advertised version of every API is answered, whether the request succeeds or is refused. The requests are generated from the
//! schemas, so a new API or version is covered without a change here.

use std::collections::BTreeSet;

use kedge_net::context::{Authorizer, Operation, Principal, Resource};
use kedge_protocol::{batch::BatchBuilder, messages::*};
use kedge_schema::{Field, Message, Type};

use super::{authorization::zookeeper_apis, *};

/// How the fields of a request are filled. Arrays have one element, except with `Empty`.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Fill {
    /// What Java sends if no field is set.
    Empty,
    /// What Java sends for unset fields within arrays: the schema's default, or else zero and the empty string, even if null is allowed.
    Unset,
    /// A topic id, and otherwise `Unset`.
    IdOnly,
    /// Valid values, and this partition of a topic that exists.
    Existing(i32),
    /// Null wherever it is allowed, and otherwise valid values.
    Null,
    /// A topic that does not exist.
    Unknown,
    /// Strings of the greatest length, which error messages may quote.
    Longest,
}

/// The test node leads partition 0, follows partition 1, and partition 2 has no leader.
const FILLS: [Fill; 9] = [
    Fill::Existing(0),
    Fill::Existing(1),
    Fill::Existing(2),
    Fill::Null,
    Fill::Empty,
    Fill::Unset,
    Fill::IdOnly,
    Fill::Unknown,
    Fill::Longest,
];

struct Generator<'a> {
    schema: &'a Message,
    version: i16,
    fill: Fill,
}

impl Generator<'_> {
    fn request(&self) -> Bytes {
        let mut out = Encoder::new();
        self.write_struct(self.schema.name(), &mut out);
        out.check().unwrap();
        out.into_bytes()
    }

    fn is_flexible(&self) -> bool {
        self.version >= self.schema.first_flexible
    }

    fn is_unset(&self) -> bool {
        matches!(self.fill, Fill::Empty | Fill::Unset | Fill::IdOnly)
    }

    fn write_struct(&self, name: &str, out: &mut Encoder) {
        let fields = &self.schema.structs.iter().find(|it| it.name == name).unwrap().fields;
        for field in fields.iter().filter(|field| field.versions.contains(self.version) && field.tag.is_none()) {
            let is_nullable = field.nullable.is_some_and(|versions| versions.contains(self.version));
            let is_null = is_nullable
                && (self.fill == Fill::Null || (self.is_unset() && field.default.as_deref() == Some("null")));
            if is_nullable && matches!(field.ty, Type::Struct(_)) {
                out.i8(if is_null { -1 } else { 1 });
            }
            match &field.ty {
                ty if !is_null => self.write_value(field, ty, out),
                Type::Struct(_) => {}
                Type::String => out.opt_string(self.is_flexible(), true, "", None),
                _ => out.opt_bytes(self.is_flexible(), true, "", None),
            }
        }
        if self.is_flexible() {
            out.uvarint(0);
        }
    }

    fn write_value(&self, field: &Field, ty: &Type, out: &mut Encoder) {
        match ty {
            Type::Struct(name) => self.write_struct(name, out),
            Type::Array(element) => {
                let count = u8::from(self.fill != Fill::Empty);
                if self.is_flexible() {
                    out.uvarint(u32::from(count) + 1)
                } else {
                    out.i32(count.into())
                }
                (0..count).for_each(|_| self.write_value(field, element, out));
            }
            Type::String => out.string(self.is_flexible(), "", &self.text(field)),
            Type::Records if !self.is_unset() => {
                let mut batch = BatchBuilder::new(0);
                batch.append(0, None, Some(b"value"), &[]);
                out.bytes(self.is_flexible(), "", &Bytes::copy_from_slice(&batch.build()));
            }
            Type::Bytes | Type::Records => out.bytes(self.is_flexible(), "", &Bytes::new()),
            Type::Fixed("uuid") => out.uuid(match self.fill {
                Fill::Empty | Fill::Unset | Fill::Longest => Uuid::ZERO,
                Fill::Unknown => Uuid::from_bytes([9; 16]),
                _ => ORDERS,
            }),
            Type::Fixed("f64") => out.f64(self.number(field).into()),
            Type::Fixed("i64") => out.i64(self.number(field).into()),
            Type::Fixed("i32" | "u32") => out.i32(self.number(field)),
            Type::Fixed("i16" | "u16") => out.i16(self.number(field) as i16),
            Type::Fixed(_) => out.i8(self.number(field) as i8),
        }
    }

    fn text(&self, field: &Field) -> String {
        let text = match field.name.as_str() {
            _ if self.is_unset() => "",
            "PrincipalType" | "OwnerPrincipalType" => "User",
            _ if self.fill == Fill::Longest => return "€".repeat(i16::MAX as usize / 3),
            "Principal" | "PrincipalFilter" => "User:ann",
            "EntityType" => "user",
            "MemberId" => "",
            "TopicName" if self.schema.name() == "DescribeQuorumRequest" => "__cluster_metadata",
            _ if self.fill == Fill::Unknown => "unknown",
            _ => "orders",
        };
        text.to_owned()
    }

    fn number(&self, field: &Field) -> i32 {
        let default = field.default.as_deref().map(|default| match default {
            "false" | "null" => 0,
            "true" => 1,
            "0x7fffffff" => i32::MAX,
            number => number.parse().unwrap(),
        });
        match (field.name.as_str(), self.fill) {
            // With acks=0 there is no response.
            ("Acks", _) => 1,
            (name, _) if name.eq_ignore_ascii_case("TimeoutMs") => 0,
            _ if self.is_unset() => default.unwrap_or(0),
            ("Index" | "Partition" | "Partitions" | "PartitionIndex" | "PartitionIndexes", Fill::Existing(index)) => {
                index
            }
            ("ReplicaId" | "Timestamp", _) => -1,
            ("ResourceType" | "ResourceTypeFilter", _) => 2,
            ("Operation" | "PermissionType", _) => 3,
            ("SessionTimeoutMs" | "MaxBytes" | "PartitionMaxBytes", _) => 10_000,
            ("NumPartitions" | "ReplicationFactor" | "BrokerId" | "BrokerIds" | "BrokerEpoch" | "MaxLifetimeMs", _) => {
                1
            }
            (name, _) if name.starts_with("Include") => 1,
            _ => default.unwrap_or(0),
        }
    }
}

/// Allows everything or nothing.
#[derive(Debug)]
struct Allow(bool);

impl Authorizer for Allow {
    fn authorize(&self, _: &RequestContext, _: Operation, _: Resource<'_>) -> bool {
        self.0
    }
}

fn context(key: ApiKey, version: i16, is_allowed: bool) -> RequestContext {
    let principal = Principal { name: "ann".into(), ..Principal::anonymous() };
    RequestContext { principal, authorizer: Arc::new(Allow(is_allowed)), ..RequestContext::for_test(key, version) }
}

fn request_schemas() -> Vec<Message> {
    let files = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../protocol/schemas")).unwrap();
    let files = files.map(|file| file.unwrap().path()).filter(|path| path.extension().is_some_and(|it| it == "schema"));
    let texts = files.map(|path| std::fs::read_to_string(path).unwrap());
    texts.flat_map(|text| kedge_schema::parse(&text).unwrap()).filter(|message| message.kind == "request").collect()
}

/// Sends every advertised version of every API, first without permission and then with it.
async fn assert_all_answered(apis: &ApiTable) {
    let schemas = request_schemas();
    let advertised = ask(apis, context(ApiKey::API_VERSIONS, 0, true), &ApiVersionsRequest::default()).await;
    let mut advertised = advertised.expect("served").api_keys;
    // The other APIs need the topic and the broker.
    advertised.sort_by_key(|api| matches!(ApiKey(api.api_key), ApiKey::DELETE_TOPICS | ApiKey::UNREGISTER_BROKER));
    let mut failures = BTreeSet::new();
    for api in advertised {
        let schema = schemas.iter().find(|schema| schema.key == Some(api.api_key)).expect("every API has a schema");
        for version in api.min_version..=api.max_version {
            for fill in FILLS {
                let request = Generator { schema, version, fill }.request();
                for is_allowed in [false, true] {
                    let handled =
                        apis.handle(context(ApiKey(api.api_key), version, is_allowed), Decoder::new(request.clone()));
                    let handled = tokio::time::timeout(Duration::from_secs(600), handled).await;
                    if !matches!(handled, Ok(Handled::Reply(_))) {
                        failures.insert(format!("{} v{version}, {fill:?}: {handled:?}", schema.name()));
                    }
                }
            }
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

async fn kraft_node() -> TestNode {
    TestNode::start(Dialect::kraft(MetadataVersion::LATEST)).await
}

#[tokio::test(start_paused = true)]
async fn a_broker_answers() {
    let node = kraft_node().await;
    node.coordinate_groups().await;
    assert_all_answered(&node.apis).await;
}

#[tokio::test(start_paused = true)]
async fn a_broker_without_controller_or_coordinator_answers() {
    for node in [kraft_node().await, TestNode::start(Dialect::ZOOKEEPER).await] {
        node.services.link.store(Linked { link: Arc::new(NoLink), ..node.services.link.load() });
        assert_all_answered(&node.apis).await;
    }
}

/// Asked directly, because a broker reports a response that the controller cannot encode as a timeout.
#[tokio::test(start_paused = true)]
async fn active_and_inactive_controllers_answer() {
    for is_active in [true, false] {
        let kraft = kraft_node().await;
        let zookeeper = TestNode::start(Dialect::ZOOKEEPER).await;
        for node in [&kraft, &zookeeper].into_iter().filter(|_| !is_active) {
            assert!(node.controller.freeze(node.controller.active_epoch().unwrap()).await);
        }
        assert_all_answered(&kraft.controller_apis).await;
        assert_all_answered(&zookeeper_apis(&zookeeper).await).await;
        assert_all_answered(&zookeeper.controller_apis).await;
    }
}

#[tokio::test]
async fn delegation_tokens_work_in_every_version() {
    let node = kraft_node().await;
    for version in 0..=3 {
        let create = context(ApiKey::CREATE_DELEGATION_TOKEN, version, false);
        let created = ask(&node.apis, create, &CreateDelegationTokenRequest::default()).await.expect("served");
        assert_eq!(ErrorCode(created.error_code), ErrorCode::NONE);
        let describe = context(ApiKey::DESCRIBE_DELEGATION_TOKEN, version, false);
        let described =
            ask(&node.apis, describe, &DescribeDelegationTokenRequest { owners: None }).await.expect("served");
        assert!(described.tokens.iter().any(|token| token.token_id == created.token_id));
    }
}

#[tokio::test]
async fn elect_leaders_version_0_is_refused_per_partition() {
    let node = kraft_node().await;
    let topic = elect_leaders_request::TopicPartitions { topic: "orders".to_owned(), partitions: vec![1] };
    let request = ElectLeadersRequest { topic_partitions: Some(vec![topic]), ..Default::default() };
    let response = ask(&node.apis, context(ApiKey::ELECT_LEADERS, 0, false), &request).await.expect("served");
    let partition = &response.replica_election_results[0].partition_result[0];
    assert_eq!(ErrorCode(partition.error_code), ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
}
