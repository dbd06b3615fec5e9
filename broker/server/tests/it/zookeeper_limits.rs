//! The controller against the ZooKeeper store's planner: whatever is accepted during a migration can be mirrored.

use std::sync::Arc;

use kedge_controller::{
    ApiResult, Context, Decision, Random, Settings, acls, client_quotas, configs, delegation_tokens, partitions,
    reassignment, scram_users, topics,
};
use kedge_controller_shell::token_keys::IndexedTokenKey;
use kedge_metadata_state::{
    BrokerId, Delta, Dialect, ErrorCode, Image, MetadataVersion, MonotonicTime, Record,
    diff::{DiffScope, diff},
    image::{ConfigResource, ConfigResourceType, ZkMigrationState},
    records::{AccessControlEntryRecord, MetadataRecord, RegisterBrokerRecord, UserScramCredentialRecord},
};
use kedge_security::{Secret, TokenKey};
use kedge_zookeeper::{
    plan::{PlanInput, PlanMode, plan},
    tree::Tree,
};

/// Many brokers with long ids, so that few partitions fill a znode.
const BROKERS: std::ops::Range<BrokerId> = 1_000_000_000..1_000_000_040;

struct Cluster {
    initial: Image,
    image: Image,
    settings: Settings,
    random: Random,
}

impl Cluster {
    fn new(state: ZkMigrationState) -> Cluster {
        let brokers = BROKERS.map(|broker_id| RegisterBrokerRecord { broker_id, fenced: false, ..Default::default() });
        let records: Vec<Record> = brokers.map(|broker| MetadataRecord::RegisterBroker(broker).into()).collect();
        let mut image = Image::from_records(Dialect::kraft(MetadataVersion::LATEST), &records).unwrap();
        image.features.zk_migration_state = state;
        let mut settings = Settings::for_cluster("cluster", 0);
        settings.token_key = Some(Arc::new(IndexedTokenKey::new(TokenKey::new(&Secret::new("key")))));
        Cluster { initial: image.clone(), image, settings, random: Random::new(1) }
    }

    fn decide<T>(&mut self, decide: impl FnOnce(&mut Context<'_>) -> Decision<T>) -> T {
        let Cluster { image, settings, random, .. } = self;
        let decision = decide(&mut Context {
            image,
            settings,
            now_ms: 0,
            monotonic_now: MonotonicTime::from_ms(0),
            next_offset: 0,
            random,
        });
        *image = image.with_records(decision.records()).unwrap();
        decision.response
    }

    /// The size of the largest write that mirrors the image. Panics if the planner rejects it.
    fn largest_write(&self) -> usize {
        let records = diff(&self.initial, &self.image, DiffScope::Shared);
        let mut delta = Delta::new(&self.initial);
        delta.replay_all(&records).unwrap();
        let (after, touched) = delta.apply();
        let planned = plan(PlanInput {
            before: &self.initial,
            after: &after,
            touched: &touched,
            records: &records,
            shadow: &Tree::new(),
            controller_epoch: 1,
            mode: PlanMode::Mirror,
        });
        planned.unwrap().stages.iter().flatten().flatten().map(|op| op.size_bytes()).max().unwrap_or(0)
    }

    fn create_acl(&mut self, group: &str, user: &str) -> ApiResult<()> {
        let acl = AccessControlEntryRecord {
            resource_type: 3,
            pattern_type: 3,
            resource_name: group.to_owned(),
            principal: format!("User:{user}"),
            host: "*".to_owned(),
            operation: 3,
            permission_type: 3,
            ..Default::default()
        };
        self.decide(|context| acls::create_acls(context, &[acl])).remove(0)
    }

    fn set_quota(&mut self, user: &str, value: Option<f64>) -> ApiResult<()> {
        let alteration = client_quotas::QuotaAlteration {
            entity: vec![("user".to_owned(), Some(user.to_owned()))],
            changes: vec![("producer_byte_rate".to_owned(), value)],
        };
        self.decide(|context| client_quotas::alter_client_quotas(context, &[alteration], false)).remove(0)
    }

    fn set_credential(&mut self, user: &str, mechanism: i8, salt_bytes: usize) -> ApiResult<()> {
        let change = scram_users::ScramChange::Upsert(UserScramCredentialRecord {
            name: user.to_owned(),
            mechanism,
            salt: vec![1; salt_bytes].into(),
            iterations: 4096,
            ..Default::default()
        });
        self.decide(|context| scram_users::alter_user_scram_credentials(context, &[change])).remove(0).1
    }

    fn create_token(&mut self, renewers: Vec<String>) -> ApiResult<()> {
        let owner = "User:ann".to_owned();
        let request =
            delegation_tokens::CreateTokenRequest { requester: owner.clone(), owner, renewers, max_lifetime_ms: 0 };
        self.decide(|context| delegation_tokens::create_token(context, &request)).map(drop).map_err(Into::into)
    }

    fn create_topic(&mut self, num_partitions: i32, configs: Vec<(String, Option<String>)>) -> ApiResult<()> {
        let topic = topics::CreatableTopic {
            name: "t".to_owned(),
            num_partitions,
            replication_factor: 20,
            configs,
            assignments: Vec::new(),
        };
        let request = topics::CreateTopicsRequest { topics: vec![topic], validate_only: false };
        self.decide(|context| topics::create_topics(context, &request)).remove(0).result.map(drop)
    }
}

/// Grows a znode step by step until the controller refuses. By then the znode must be nearly full, and still fit.
fn assert_refused_when_full(mut grow: impl FnMut(&mut Cluster, usize) -> ApiResult<()>) {
    let mut cluster = Cluster::new(ZkMigrationState::Migration);
    let refusal = (0..100).find_map(|step| Some((step, grow(&mut cluster, step).err()?)));
    let (step, error) = refusal.expect("a request is refused");
    assert_eq!(error.error_code, ErrorCode::POLICY_VIOLATION, "{error}");
    assert!(cluster.largest_write() > 950_000);
    cluster.image.features.zk_migration_state = ZkMigrationState::PostMigration;
    assert_eq!(grow(&mut cluster, step), Ok(()), "the limit ends with the migration");
}

/// Text that grows when it is escaped.
fn escaped_text() -> String {
    "a\"\u{1}é\n".repeat(1_500)
}

#[test]
fn acls_fit_their_znode() {
    assert_refused_when_full(|cluster, step| cluster.create_acl("g", &format!("{step}{}", escaped_text())));
}

#[test]
fn tokens_fit_their_znode() {
    assert_refused_when_full(|cluster, step| cluster.create_token(vec![format!("User:{}", escaped_text()); 40 + step]));
}

#[test]
fn both_credentials_of_a_user_fit_their_znode() {
    assert_refused_when_full(|cluster, step| cluster.set_credential("ann", 1 + (step % 2) as i8, 10_000 * step));
}

#[test]
fn configs_fit_their_znode() {
    assert_refused_when_full(|cluster, step| {
        let change = configs::ConfigChange {
            name: format!("plugin.{step}"),
            operation: configs::ConfigOperation::Set,
            value: Some(escaped_text()),
        };
        let resource = ConfigResource { resource_type: ConfigResourceType::Broker, resource_name: String::new() };
        let changes = [configs::ResourceChanges { resource, changes: vec![change] }];
        cluster
            .decide(|context| configs::incremental_alter_configs(context, &changes, configs::AlterOptions::default()))
            .remove(0)
            .result
    });
}

#[test]
fn added_partitions_fit_the_topic_znode() {
    assert_refused_when_full(|cluster, step| {
        if step == 0 {
            return cluster.create_topic(4_000, Vec::new());
        }
        let topic = partitions::CreatePartitionsTopic {
            name: "t".to_owned(),
            count: 4_000 + 100 * step as i32,
            assignments: None,
        };
        let request = partitions::CreatePartitionsRequest { topics: vec![topic], validate_only: false };
        cluster.decide(|context| partitions::create_partitions(context, &request)).remove(0).result
    });
}

#[test]
fn reassignments_fit_the_topic_znode() {
    assert_refused_when_full(|cluster, step| {
        if step == 0 {
            return cluster.create_topic(2_000, Vec::new());
        }
        let partitions = (0..2_000).map(|partition_id| (partition_id, Some(BROKERS.collect()))).collect();
        let topics = vec![reassignment::ReassignableTopic { name: "t".to_owned(), partitions }];
        let request =
            reassignment::AlterPartitionReassignmentsRequest { topics, allow_replication_factor_change: true };
        let results = cluster.decide(|context| reassignment::alter_partition_reassignments(context, &request));
        results.into_iter().try_for_each(|partition| partition.result)
    });
}

#[test]
fn oversized_topics_and_values_are_refused() {
    let mut cluster = Cluster::new(ZkMigrationState::Migration);
    let names = ["retention.ms", "retention.bytes", "segment.ms", "segment.bytes", "flush.ms", "flush.messages"];
    let padded = names.map(|name| (name.to_owned(), Some(format!("100{}", "\u{b}".repeat(30_000)))));
    assert_eq!(cluster.create_topic(1, padded.into()).unwrap_err().error_code, ErrorCode::POLICY_VIOLATION);
    assert_eq!(cluster.create_topic(5_000, Vec::new()).unwrap_err().error_code, ErrorCode::POLICY_VIOLATION);
    assert_eq!(cluster.set_quota("ann", Some(1e30)).unwrap_err().error_code, ErrorCode::INVALID_REQUEST);
    let renewer = format!("User:{}", "a".repeat(32_767));
    assert_eq!(cluster.create_token(vec![renewer]).unwrap_err().error_code, ErrorCode::INVALID_REQUEST);
    assert_eq!(cluster.image, cluster.initial);
}

#[test]
fn names_that_are_invalid_in_a_path_are_refused_until_the_migration_ends() {
    let long = "a".repeat(5_000);
    for (state, is_accepted) in [(ZkMigrationState::Migration, false), (ZkMigrationState::PostMigration, true)] {
        let mut cluster = Cluster::new(state);
        for name in ["a\tb", "team-🚀", "a\0", "\u{85}", "\u{e000}", "\u{fffd}", "a/b"] {
            assert_eq!(cluster.create_acl(name, "ann").is_ok(), is_accepted, "{name:?}");
            assert_eq!(cluster.set_quota(name, Some(1.0)), Ok(()), "user names are percent-encoded");
        }
        for name in [".", "..", &long] {
            assert_eq!(cluster.create_acl(name, "ann").is_ok(), is_accepted, "{name:.9}");
            assert_eq!(cluster.set_quota(name, Some(1.0)).is_ok(), is_accepted, "{name:.9}");
            assert_eq!(cluster.set_credential(name, 1, 16).is_ok(), is_accepted, "{name:.9}");
            assert_eq!(cluster.set_quota(name, None), Ok(()), "a removal is always accepted");
        }
        assert_eq!(cluster.create_acl("... é 組", "ann"), Ok(()));
    }
}
