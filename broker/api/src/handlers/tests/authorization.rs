//! Every handler asks the authorizer for what the table of permissions says.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Debug,
};

use kedge_cluster::{
    metadata_source::rpc::{HostedReplicas, RpcSource},
    zookeeper_apis::serve_zookeeper_apis,
};
use kedge_net::{
    context::{Authorizer, Operation, Principal, Resource},
    permissions::{Permission, authorization_error, permissions_of},
};
use kedge_protocol::{ApiKey, Message, messages::*, wire::Records};
use parking_lot::Mutex;

use super::{requests::all_configs, *};

/// Says yes to some, and remembers what it was asked for.
#[derive(Debug)]
struct Judge {
    allows: fn(Resource<'_>) -> bool,
    asked: Mutex<Vec<(ApiKey, Permission, String)>>,
}

impl Judge {
    fn new(allows: fn(Resource<'_>) -> bool) -> Arc<Judge> {
        Arc::new(Judge { allows, asked: Mutex::default() })
    }

    fn take_asked(&self) -> Vec<(ApiKey, Permission, String)> {
        std::mem::take(&mut *self.asked.lock())
    }
}

impl Authorizer for Judge {
    fn authorize(&self, context: &RequestContext, operation: Operation, resource: Resource<'_>) -> bool {
        let question = (context.api_key, (operation, resource.resource_type()), format!("{operation:?} {resource:?}"));
        self.asked.lock().push(question);
        (self.allows)(resource)
    }
}

/// ConfigResource.Type.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const BROKER_LOGGER: i8 = 8;
const GROUP: i8 = 32;

/// A request that can be written in any version, and the error codes of its answer.
struct Sample {
    /// Else the newest.
    api_version: Option<i16>,
    encode: Box<dyn Fn(i16) -> Bytes>,
    errors: fn(i16, Bytes) -> BTreeSet<i16>,
}

fn one<R: Request + 'static>(request: R) -> (ApiKey, Sample)
where
    R::Response: Debug,
{
    let encode = move |api_version| {
        let mut body = Encoder::new();
        request.encode(api_version, &mut body).unwrap();
        body.into_bytes()
    };
    (R::KEY, Sample { api_version: None, encode: Box::new(encode), errors: errors::<R> })
}

/// Wherever in the answer they stand.
fn errors<R: Request>(api_version: i16, answer: Bytes) -> BTreeSet<i16>
where
    R::Response: Debug,
{
    let answer = <R::Response as Message>::decode(api_version, &mut Decoder::new(answer)).unwrap();
    let text = format!("{answer:?}");
    let codes = text.split("error_code: ").skip(1).filter_map(|rest| rest.split([',', ' ', '}']).next()?.parse().ok());
    codes.filter(|code| *code != 0).collect()
}

fn orders() -> String {
    "orders".to_owned()
}

fn group() -> String {
    "g".to_owned()
}

/// Requests of each API, about `orders`, the group `g`, the transactional id `t`, or everything.
fn samples() -> BTreeMap<ApiKey, Vec<Sample>> {
    let mut samples: BTreeMap<ApiKey, Vec<Sample>> = BTreeMap::new();
    for (key, sample) in
        [records(), groups(), share_groups(), streams_groups(), transactions(), administration(), between_nodes()]
            .into_iter()
            .flatten()
    {
        samples.entry(key).or_default().push(sample);
    }
    samples
}

/// Topics and what is in them.
fn records() -> Vec<(ApiKey, Sample)> {
    let produce = |transactional_id: Option<&str>, records: Option<Records>| ProduceRequest {
        transactional_id: transactional_id.map(str::to_owned),
        acks: -1,
        topic_data: vec![produce_request::TopicProduceData {
            name: orders(),
            topic_id: ORDERS,
            partition_data: vec![produce_request::PartitionProduceData { records, ..Default::default() }],
        }],
        ..Default::default()
    };
    let fetch = |replica_id: i32| FetchRequest {
        replica_state: fetch_request::ReplicaState { replica_id, ..Default::default() },
        topics: vec![fetch_request::FetchTopic {
            topic_id: ORDERS,
            partitions: vec![Default::default()],
            ..Default::default()
        }],
        ..Default::default()
    };
    let metadata = |name: &str| {
        let topic = metadata_request::MetadataRequestTopic { name: Some(name.to_owned()), ..Default::default() };
        MetadataRequest { topics: Some(vec![topic].into()), ..Default::default() }
    };
    vec![
        one(produce(None, None)),
        one(produce(Some("t"), Some(transactional_batch()))),
        one(fetch(-1)),
        one(fetch(2)),
        one(ListOffsetsRequest {
            topics: vec![list_offsets_request::ListOffsetsTopic {
                name: orders(),
                partitions: vec![Default::default()],
            }],
            ..Default::default()
        }),
        one(metadata("orders")),
        one(MetadataRequest { allow_auto_topic_creation: true, ..metadata("wanted") }),
        one(OffsetForLeaderEpochRequest {
            topics: vec![offset_for_leader_epoch_request::OffsetForLeaderTopic {
                topic: orders(),
                partitions: vec![Default::default()],
            }],
            ..Default::default()
        }),
    ]
}

/// An empty batch with the attribute of a transaction.
fn transactional_batch() -> Records {
    batch(0x10)
}

fn batch(attributes: u8) -> Records {
    let mut batch = vec![0; 61];
    (batch[11], batch[16], batch[22]) = (49, 2, attributes);
    Records::Bytes(batch.into())
}

/// Groups and producers.
fn groups() -> Vec<(ApiKey, Sample)> {
    vec![
        one(OffsetCommitRequest {
            group_id: group(),
            topics: vec![offset_commit_request::OffsetCommitRequestTopic {
                name: orders(),
                topic_id: ORDERS,
                partitions: Vec::new(),
            }]
            .into(),
            ..Default::default()
        }),
        one(OffsetFetchRequest {
            groups: vec![offset_fetch_request::OffsetFetchRequestGroup {
                group_id: group(),
                topics: Some(
                    vec![offset_fetch_request::OffsetFetchRequestTopics {
                        name: orders(),
                        topic_id: ORDERS,
                        partition_indexes: vec![0],
                    }]
                    .into(),
                ),
                ..Default::default()
            }]
            .into(),
            ..Default::default()
        }),
        one(FindCoordinatorRequest { coordinator_keys: vec![group()], ..Default::default() }),
        one(FindCoordinatorRequest { key_type: 1, coordinator_keys: vec!["t".to_owned()], ..Default::default() }),
        one(FindCoordinatorRequest { key_type: 2, coordinator_keys: vec!["s".to_owned()], ..Default::default() }),
        one(JoinGroupRequest { group_id: group(), ..Default::default() }),
        one(HeartbeatRequest { group_id: group(), ..Default::default() }),
        one(LeaveGroupRequest { group_id: group(), ..Default::default() }),
        one(SyncGroupRequest { group_id: group(), ..Default::default() }),
        one(DescribeGroupsRequest { groups: vec![group()], include_authorized_operations: false }),
        one(ListGroupsRequest::default()),
        one(ConsumerGroupHeartbeatRequest {
            group_id: group(),
            subscribed_topic_names: Some(vec![orders()]),
            ..Default::default()
        }),
        one(ConsumerGroupDescribeRequest { group_ids: vec![group()], include_authorized_operations: false }),
        one(DeleteGroupsRequest { groups_names: vec![group()] }),
        one(OffsetDeleteRequest {
            group_id: group(),
            topics: vec![offset_delete_request::OffsetDeleteRequestTopic { name: orders(), partitions: Vec::new() }],
        }),
        one(InitProducerIdRequest { transactional_id: None, ..Default::default() }),
        one(InitProducerIdRequest { transactional_id: Some("t".to_owned()), ..Default::default() }),
    ]
}

fn streams_groups() -> Vec<(ApiKey, Sample)> {
    use streams_group_heartbeat_request::{Subtopology, Topology};
    let subtopologies = vec![Subtopology { source_topics: vec![orders()], ..Default::default() }];
    let topology = Some(Topology { epoch: 0, subtopologies });
    vec![
        one(StreamsGroupHeartbeatRequest { group_id: group(), topology, ..Default::default() }),
        one(StreamsGroupDescribeRequest { group_ids: vec![group()], ..Default::default() }),
        one(StreamsGroupTopologyDescriptionUpdateRequest { group_id: group(), ..Default::default() }),
    ]
}

fn share_groups() -> Vec<(ApiKey, Sample)> {
    let member_id = || Some("m".to_owned());
    // A request to the share coordinator, about one partition.
    macro_rules! of_state {
        ($request:ident) => {{
            let mut request = $request { group_id: group(), topics: vec![Default::default()] };
            request.topics[0].partitions.push(Default::default());
            one(request)
        }};
    }
    let fetched = share_fetch_request::FetchTopic { topic_id: ORDERS, partitions: vec![Default::default()] };
    let acknowledged =
        share_acknowledge_request::AcknowledgeTopic { topic_id: ORDERS, partitions: vec![Default::default()] };
    let described = describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup {
        group_id: group(),
        topics: Some(vec![describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestTopic {
            topic_name: orders(),
            partitions: Vec::new(),
        }]),
    };
    let altered = alter_share_group_offsets_request::AlterShareGroupOffsetsRequestTopic {
        topic_name: orders(),
        partitions: vec![Default::default()],
    };
    let deleted = delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic { topic_name: orders() };
    vec![
        one(ShareGroupHeartbeatRequest {
            group_id: group(),
            member_id: "m".to_owned(),
            subscribed_topic_names: Some(vec![orders()]),
            ..Default::default()
        }),
        one(ShareGroupDescribeRequest { group_ids: vec![group()], include_authorized_operations: false }),
        one(ShareFetchRequest {
            group_id: Some(group()),
            member_id: member_id(),
            topics: vec![fetched],
            ..Default::default()
        }),
        one(ShareAcknowledgeRequest {
            group_id: Some(group()),
            member_id: member_id(),
            share_session_epoch: -1,
            topics: vec![acknowledged],
            ..Default::default()
        }),
        one(DescribeShareGroupOffsetsRequest { groups: vec![described] }),
        one(AlterShareGroupOffsetsRequest { group_id: group(), topics: vec![altered] }),
        one(DeleteShareGroupOffsetsRequest { group_id: group(), topics: vec![deleted] }),
        of_state!(InitializeShareGroupStateRequest),
        of_state!(ReadShareGroupStateRequest),
        of_state!(WriteShareGroupStateRequest),
        of_state!(DeleteShareGroupStateRequest),
        of_state!(ReadShareGroupStateSummaryRequest),
    ]
}

/// Transactions, and what else is asked of a partition.
fn transactions() -> Vec<(ApiKey, Sample)> {
    let id = || "t".to_owned();
    let added = vec![add_partitions_to_txn_request::AddPartitionsToTxnTopic { name: orders(), partitions: vec![0] }];
    let add = AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: id(),
        v3_and_below_topics: added,
        ..Default::default()
    };
    let (key, of_producer) = one(add);
    let marked = write_txn_markers_request::WritableTxnMarkerTopic { name: orders(), partition_indexes: vec![1] };
    let commit = TxnOffsetCommitRequest {
        transactional_id: id(),
        group_id: group(),
        topics: vec![txn_offset_commit_request::TxnOffsetCommitRequestTopic {
            name: orders(),
            topic_id: ORDERS,
            partitions: vec![Default::default()],
        }],
        ..Default::default()
    };
    vec![
        one(AddPartitionsToTxnRequest::default()),
        (key, Sample { api_version: Some(3), ..of_producer }),
        one(AddOffsetsToTxnRequest { transactional_id: id(), group_id: group(), ..Default::default() }),
        one(commit.clone()),
        // The topic has been deleted by now, and only its name can still be authorized.
        (ApiKey::TXN_OFFSET_COMMIT, Sample { api_version: Some(5), ..one(commit).1 }),
        one(EndTxnRequest { transactional_id: id(), ..Default::default() }),
        one(WriteTxnMarkersRequest {
            markers: vec![write_txn_markers_request::WritableTxnMarker { topics: vec![marked], ..Default::default() }],
        }),
        one(DescribeTransactionsRequest { transactional_ids: vec![id()] }),
        one(ListTransactionsRequest::default()),
        one(DescribeProducersRequest {
            topics: vec![describe_producers_request::TopicRequest { name: orders(), partition_indexes: vec![0] }],
        }),
        one(DeleteRecordsRequest {
            topics: vec![delete_records_request::DeleteRecordsTopic {
                name: orders(),
                partitions: vec![Default::default()],
            }],
            timeout_ms: 0,
        }),
        one(DescribeTopicPartitionsRequest {
            topics: vec![describe_topic_partitions_request::TopicRequest { name: orders() }],
            ..Default::default()
        }),
    ]
}

/// What clients ask of the controller, or about the cluster.
fn administration() -> Vec<(ApiKey, Sample)> {
    let altered = |resource_type: i8, name: &str| alter_configs_request::AlterConfigsResource {
        resource_type,
        resource_name: name.to_owned(),
        configs: Vec::new(),
    };
    let changed = |resource_type: i8, name: &str| incremental_alter_configs_request::AlterConfigsResource {
        resource_type,
        resource_name: name.to_owned(),
        configs: Vec::new(),
    };
    vec![
        one(DescribeConfigsRequest {
            resources: vec![all_configs(TOPIC, "orders"), all_configs(BROKER, "1"), all_configs(GROUP, "g")].into(),
            ..Default::default()
        }),
        one(AlterReplicaLogDirsRequest {
            dirs: vec![alter_replica_log_dirs_request::AlterReplicaLogDir {
                path: "/".to_owned(),
                topics: vec![alter_replica_log_dirs_request::AlterReplicaLogDirTopic {
                    name: orders(),
                    partitions: vec![0],
                }],
            }],
        }),
        one(DescribeLogDirsRequest::default()),
        one(DescribeClusterRequest::default()),
        one(CreateTopicsRequest { topics: vec![requests::topic("new", 1)], ..Default::default() }),
        one(DeleteTopicsRequest {
            topics: vec![delete_topics_request::DeleteTopicState { name: None, topic_id: ORDERS }],
            ..Default::default()
        }),
        one(CreatePartitionsRequest {
            topics: vec![create_partitions_request::CreatePartitionsTopic {
                name: orders(),
                count: 9,
                assignments: None,
            }],
            ..Default::default()
        }),
        one(AlterConfigsRequest {
            resources: vec![altered(TOPIC, "orders"), altered(BROKER, "1"), altered(GROUP, "g")],
            ..Default::default()
        }),
        one(IncrementalAlterConfigsRequest {
            resources: vec![changed(TOPIC, "orders"), changed(BROKER, "1"), changed(GROUP, "g")],
            ..Default::default()
        }),
        one(IncrementalAlterConfigsRequest { resources: vec![changed(BROKER_LOGGER, "1")], ..Default::default() }),
        one(DescribeConfigsRequest { resources: vec![all_configs(BROKER_LOGGER, "1")].into(), ..Default::default() }),
        one(ListClientMetricsResourcesRequest::default()),
        one(ElectLeadersRequest::default()),
        one(AlterPartitionReassignmentsRequest::default()),
        one(ListPartitionReassignmentsRequest::default()),
        one(UnregisterBrokerRequest { broker_id: 2 }),
        one(kedge_protocol::messages::UnregisterControllerRequest::default()),
        one(DescribeQuorumRequest::default()),
        one(UpdateFeaturesRequest::default()),
        one(AddRaftVoterRequest::default()),
        one(RemoveRaftVoterRequest::default()),
        one(DescribeAclsRequest::default()),
        one(CreateAclsRequest { creations: vec![Default::default()] }),
        one(DeleteAclsRequest { filters: vec![Default::default()] }),
        one(DescribeClientQuotasRequest::default()),
        one(AlterClientQuotasRequest { entries: vec![Default::default()], ..Default::default() }),
        one(DescribeUserScramCredentialsRequest::default()),
        one(AlterUserScramCredentialsRequest { deletions: vec![Default::default()], ..Default::default() }),
        one(CreateDelegationTokenRequest {
            owner_principal_type: Some("User".to_owned()),
            owner_principal_name: Some("bob".to_owned()),
            ..Default::default()
        }),
        one(RenewDelegationTokenRequest::default()),
        one(ExpireDelegationTokenRequest::default()),
        one(DescribeDelegationTokenRequest { owners: None }),
    ]
}

/// What nodes ask of each other.
fn between_nodes() -> Vec<(ApiKey, Sample)> {
    vec![
        one(LeaderAndIsrRequest::default()),
        one(StopReplicaRequest::default()),
        one(UpdateMetadataRequest::default()),
        one(ControlledShutdownRequest { broker_id: 2, ..Default::default() }),
        one(AlterPartitionRequest { broker_id: 2, ..Default::default() }),
        one(AllocateProducerIdsRequest { broker_id: 2, ..Default::default() }),
        one(BrokerRegistrationRequest::default()),
        one(BrokerHeartbeatRequest { broker_id: 2, ..Default::default() }),
        one(ControllerRegistrationRequest::default()),
        one(AssignReplicasToDirsRequest { broker_id: 2, ..Default::default() }),
        one(EnvelopeRequest::default()),
        one(FetchSnapshotRequest::default()),
        one(VoteRequest::default()),
        one(BeginQuorumEpochRequest::default()),
        one(EndQuorumEpochRequest::default()),
        one(UpdateRaftVoterRequest::default()),
    ]
}

/// What a question asked by an API's sample is answered, and what the authorizer was asked for it.
struct SampleOutcome {
    key: ApiKey,
    errors: BTreeSet<i16>,
    permissions: Vec<Permission>,
    questions: Vec<String>,
}

/// Asks everything that a table lists.
async fn ask_all(apis: &ApiTable, judge: &Arc<Judge>) -> Vec<SampleOutcome> {
    let samples = samples();
    let mut all = Vec::new();
    for (key, api_version) in listed(apis).await {
        if permissions_of(key) == Some(&[]) {
            continue;
        }
        for sample in samples.get(&key).unwrap_or_else(|| panic!("{key} needs a sample here")) {
            let api_version = sample.api_version.unwrap_or(api_version);
            // An unauthenticated client has no tokens.
            let principal = Principal { name: "ann".into(), ..Principal::anonymous() };
            // This id must not make Produce ask for ClusterAction, which exempts a request from quotas.
            let client_id = Some(kedge_replica::RELAY_CLIENT_ID.into());
            let context = RequestContext {
                principal,
                client_id,
                authorizer: judge.clone(),
                ..RequestContext::for_test(key, api_version)
            };
            let handled = apis.handle(context.clone(), Decoder::new((sample.encode)(api_version))).await;
            let Handled::Reply(reply) = handled else { panic!("{key}: {handled:?}") };
            let errors = (sample.errors)(api_version, response_body(&context, reply).unwrap());
            // A topic that a client wants is asked for beside the answer.
            let own = judge.take_asked().into_iter().filter(|(by, ..)| *by == key);
            let (permissions, questions) = own.map(|(_, permission, question)| (permission, question)).unzip();
            all.push(SampleOutcome { key, errors, permissions, questions });
        }
    }
    all
}

pub(super) async fn zookeeper_apis(node: &TestNode) -> ApiTable {
    let before = node.image();
    let (_pushes, inlet) = RpcSource::start(1, &before, node.services.link.clone(), None);
    let hosted: Arc<dyn HostedReplicas> = node.services.replicas.clone();
    let mut apis = ApiTable::new();
    serve_zookeeper_apis(&mut apis, &inlet, &hosted, &node.controller);
    apis
}

#[tokio::test]
async fn who_may_nothing_is_refused_by_every_api_and_changes_nothing() {
    let judge = Judge::new(|_| false);
    let kraft = TestNode::kraft().await;
    let in_zookeeper = TestNode::start(Dialect::ZOOKEEPER).await;
    let before = [&kraft, &in_zookeeper].map(|node| node.image());
    let mut seen = String::new();
    let own_apis = zookeeper_apis(&in_zookeeper).await;
    let tables = [
        ("broker", &kraft.apis),
        ("controller", &*kraft.controller_apis),
        ("broker in ZooKeeper mode, also", &own_apis),
    ];
    for (whose, apis) in tables {
        seen.push_str(&format!("# A {whose}\n"));
        for SampleOutcome { key, errors, permissions, questions } in ask_all(apis, &judge).await {
            let mut expected: BTreeSet<i16> = permissions.iter().map(|(_, of)| authorization_error(*of).0).collect();
            if key == ApiKey::FETCH {
                // Who claims to be a replica and is none is refused every topic.
                expected.insert(ErrorCode::TOPIC_AUTHORIZATION_FAILED.0);
            }
            if [ApiKey::RENEW_DELEGATION_TOKEN, ApiKey::EXPIRE_DELEGATION_TOKEN].contains(&key) {
                expected.insert(ErrorCode::DELEGATION_TOKEN_NOT_FOUND.0);
            }
            assert!(errors.is_subset(&expected), "{key} answers {errors:?}, asked for {questions:?}");
            seen.push_str(&format!("{key}: {} -> {errors:?}\n", questions.join(", ")));
        }
    }
    assert_eq!([&kraft, &in_zookeeper].map(|node| node.image()), before);
    insta::assert_snapshot!(seen);
}

/// Each row of the table against what is really asked, whatever is allowed.
#[tokio::test]
async fn every_permission_of_the_table_is_asked_for_and_in_its_order() {
    let mut asked: BTreeMap<ApiKey, BTreeSet<String>> = BTreeMap::new();
    let judges: [fn(Resource<'_>) -> bool; 3] = [|_| false, |_| true, |resource| resource != Resource::Cluster];
    for allows in judges {
        let judge = Judge::new(allows);
        let node = TestNode::kraft().await;
        let mut answers = ask_all(&node.controller_apis, &judge).await;
        answers.extend(ask_all(&TestNode::kraft().await.apis, &judge).await);
        for SampleOutcome { key, mut permissions, .. } in answers {
            if key == ApiKey::DESCRIBE_TOPIC_PARTITIONS {
                // The others fill in the authorized operations, which it always tells.
                permissions.truncate(1);
            }
            let row = permissions_of(key).unwrap_or_else(|| panic!("{key} has no row"));
            let places = permissions.iter().map(|permission| {
                row.iter().position(|it| it == permission).unwrap_or_else(|| panic!("{key} asks for {permission:?}"))
            });
            let mut first: Vec<usize> = Vec::new();
            places.for_each(|place| {
                if !first.contains(&place) {
                    first.push(place)
                }
            });
            assert!(first.is_sorted(), "{key} asks for {permissions:?}, the table says {row:?}");
            asked.entry(key).or_default().extend(permissions.iter().map(|permission| format!("{permission:?}")));
        }
    }
    // These are asked for of groups and transactions that exist, and here are none.
    for (key, permission) in [
        (ApiKey::LIST_GROUPS, "(Describe, Group)"),
        (ApiKey::CONSUMER_GROUP_DESCRIBE, "(Describe, Topic)"),
        (ApiKey::SHARE_GROUP_DESCRIBE, "(Describe, Topic)"),
        (ApiKey::STREAMS_GROUP_DESCRIBE, "(Describe, Topic)"),
        (ApiKey::STREAMS_GROUP_HEARTBEAT, "(Create, Cluster)"),
        (ApiKey::STREAMS_GROUP_HEARTBEAT, "(Create, Topic)"),
        (ApiKey::LIST_TRANSACTIONS, "(Describe, TransactionalId)"),
        (ApiKey::DESCRIBE_TRANSACTIONS, "(Describe, Topic)"),
        // The topic has been deleted by then. A test below covers these.
        (ApiKey::SHARE_FETCH, "(Read, Topic)"),
        (ApiKey::SHARE_ACKNOWLEDGE, "(Read, Topic)"),
    ] {
        asked.entry(key).or_default().insert(permission.to_owned());
    }
    let rows = asked.keys().map(|key| {
        let row = permissions_of(*key).into_iter().flatten();
        (*key, row.map(|permission| format!("{permission:?}")).collect())
    });
    assert_eq!(asked, rows.collect::<BTreeMap<_, _>>());
}

#[tokio::test]
async fn a_member_of_a_share_group_needs_to_read_the_topic() {
    let (node, authorizer) = (TestNode::kraft().await, Judge::new(|resource| matches!(resource, Resource::Group(_))));
    // The session lasts as long as the context's connection.
    let connection = RequestContext { authorizer, ..RequestContext::for_test(ApiKey::SHARE_FETCH, 2) };
    for api_key in [ApiKey::SHARE_FETCH, ApiKey::SHARE_ACKNOWLEDGE] {
        let (context, sample) = (RequestContext { api_key, ..connection.clone() }, &samples()[&api_key][0]);
        let handled = node.apis.handle(context.clone(), Decoder::new((sample.encode)(2))).await;
        let Handled::Reply(reply) = handled else { panic!("{handled:?}") };
        let errors = (sample.errors)(2, response_body(&context, reply).unwrap());
        assert_eq!(errors, [ErrorCode::TOPIC_AUTHORIZATION_FAILED.0].into(), "{api_key}");
    }
}

/// What is answered to somebody who may do everything with topics, and nothing else.
async fn ask_as_owner_of_topics<R: Request>(node: &TestNode, api_version: i16, request: &R) -> R::Response {
    let authorizer = Judge::new(|resource| matches!(resource, Resource::Topic(_)));
    let context = RequestContext { authorizer, ..RequestContext::for_test(R::KEY, api_version) };
    ask(&node.apis, context, request).await.expect("served")
}

/// CVE-2018-1288: a client that named a replica was taken for it.
#[tokio::test]
async fn who_may_read_may_not_fetch_as_a_replica() {
    let node = TestNode::kraft().await;
    let topic = fetch_request::FetchTopic { topic: orders(), topic_id: ORDERS, partitions: vec![Default::default()] };
    let of_client = FetchRequest { topics: vec![topic], ..Default::default() };
    for replica_id in [-1, 0, 2] {
        let replica_state = fetch_request::ReplicaState { replica_id, ..Default::default() };
        let requests = [
            (12, FetchRequest { replica_id, ..of_client.clone() }),
            (15, FetchRequest { replica_state, ..of_client.clone() }),
        ];
        for (api_version, request) in requests {
            let answer = ask_as_owner_of_topics(&node, api_version, &request).await;
            let expected = if replica_id < 0 { ErrorCode::NONE } else { ErrorCode::TOPIC_AUTHORIZATION_FAILED };
            assert_eq!(
                ErrorCode(answer.responses.into_iter().next().unwrap().partitions[0].error_code),
                expected,
                "{replica_id} in v{api_version}"
            );
        }
    }
}

#[tokio::test]
async fn only_a_broker_gets_uncommitted_records_with_the_debugging_replica_id() {
    let node = TestNode::kraft().await;
    let id = kedge_metadata_state::TopicIdPartition { topic_id: ORDERS, partition_id: 0 };
    let mut batch = kedge_protocol::batch::BatchBuilder::new(0);
    batch.append(0, None, Some(b"not replicated"), &[]);
    let origin = kedge_replica::AppendOrigin::Client;
    node.services.replicas.append(id, batch.build(), 1, origin, Duration::from_secs(1)).await.unwrap();
    let partitions = vec![fetch_request::FetchPartition { partition_max_bytes: 1_000, ..Default::default() }];
    let topic = fetch_request::FetchTopic { topic: orders(), partitions, ..Default::default() };
    let request = FetchRequest { replica_id: -2, topics: vec![topic], ..Default::default() };
    for (is_broker, authorizer) in
        [(true, Judge::new(|_| true)), (false, Judge::new(|resource| matches!(resource, Resource::Topic(_))))]
    {
        let context = RequestContext { authorizer, ..RequestContext::for_test(ApiKey::FETCH, 12) };
        let (replicas, image) = (&node.services.replicas, &node.services.image);
        let answer = kedge_replica::api::fetch::fetch(replicas, image, context, request.clone()).await;
        let kedge_net::dispatch::Answer::Response { body, .. } = answer else { panic!("no response") };
        let partition = body.responses.into_iter().next().unwrap().partitions.remove(0);
        let has_records = partition.records.is_some_and(|records| records.size_bytes() > 0);
        assert_eq!((partition.error_code, has_records), (0, is_broker));
    }
}

/// CVE-2018-17196: a transactional batch passed behind one that was not.
#[tokio::test]
async fn every_transactional_batch_needs_permission_for_a_transactional_id() {
    let node = TestNode::kraft().await;
    for transactional_id in [None, Some("t".to_owned())] {
        let data = |index, records| produce_request::PartitionProduceData { index, records: Some(records) };
        let partition_data = vec![data(0, transactional_batch()), data(1, batch(0))];
        for partition_data in [partition_data.iter().rev().cloned().collect(), partition_data] {
            let topic_data =
                vec![produce_request::TopicProduceData { name: orders(), partition_data, ..Default::default() }];
            let request = ProduceRequest {
                transactional_id: transactional_id.clone(),
                acks: 1,
                topic_data,
                ..Default::default()
            };
            let answer = ask_as_owner_of_topics(&node, 9, &request).await;
            let codes = answer.responses[0].partition_responses.iter().map(|it| ErrorCode(it.error_code));
            assert!(codes.eq([ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED; 2]), "{answer:?}");
        }
    }
}

#[tokio::test]
async fn a_private_exchange_needs_what_it_was_served_with() {
    const KEY: ApiKey = ApiKey(30_001);
    let mut apis = ApiTable::new();
    apis.serve_private(KEY, Operation::Alter, |_, body| async move { Ok(body) });
    let judge = Judge::new(|_| false);
    let context = RequestContext::for_test(KEY, 0);
    let denied = RequestContext { authorizer: judge.clone(), ..context.clone() };
    assert!(matches!(apis.handle(denied, Decoder::new(Bytes::new())).await, Handled::Close(_)));
    assert_eq!(judge.take_asked()[0].2, "Alter Cluster");
    assert!(matches!(apis.handle(context, Decoder::new(Bytes::new())).await, Handled::Reply(_)));
}

#[tokio::test]
async fn only_clients_that_may_see_the_same_topics_share_a_metadata_response() {
    let node = TestNode::kraft().await;
    let all = MetadataRequest { topics: None, ..Default::default() };
    for _ in 0..2 {
        assert_eq!(ask_as_owner_of_topics(&node, 12, &all).await, node.ask(12, &all).await.expect("served"));
        assert!(!node.ask(12, &all).await.expect("served").topics.is_empty());
        let stranger =
            RequestContext { authorizer: Judge::new(|_| false), ..RequestContext::for_test(ApiKey::METADATA, 12) };
        assert_eq!(ask(&node.apis, stranger, &all).await.expect("served").topics, []);
    }
}
