//! A znode that cannot be decoded is never treated as empty, and does not stop the controller.

use std::sync::Arc;

use kedge_metadata_state::{
    Image, Record,
    records::{AccessControlEntryRecord, ClientQuotaRecord, MetadataRecord, client_quota_record::EntityData},
};
use kedge_metadata_store::{ControllerTerm, LoadError, Member, MetadataStore, Mirror, Outcome};
use kedge_zookeeper::{ZooKeeperStore, model_client::ModelCluster, zk::Op, znodes};

use crate::{
    model::{candidate, commit, data_at, empty_cluster, open_member, open_mirror, open_store, try_commit, unit},
    support::topic_config,
};

const TOPIC_CONFIG: &str = "/config/topics/orders";
const UNDECODABLE: [&str; 4] = [
    r#"{"version":1,"config":{"retention.ms":"-1"}"#,
    r#"{"retention.ms":"-1"}"#,
    r#"{"version":1,"config":"retention.ms=-1"}"#,
    r#"{"version":1,"config":{"retention.ms":-1}}"#,
];

fn cluster_with(path: &str, data: &str) -> ModelCluster {
    let cluster = empty_cluster(true);
    for (end, _) in path.match_indices('/').skip(1) {
        if cluster.tree().node(&path[..end]).is_none() {
            cluster.outside_write(&[Op::create(&path[..end], "")]).expect("a parent");
        }
    }
    let topic = r#"{"version":3,"partitions":{"0":[1]},"topic_id":"BwcHBwcHBwcHBwcHBwcHBw"}"#;
    cluster.outside_write(&[Op::create(path, data), Op::create("/brokers/topics/orders", topic)]).expect("new znodes");
    cluster
}

async fn controller(cluster: &ModelCluster) -> (ZooKeeperStore, ControllerTerm, Arc<Image>) {
    let store = open_store(cluster, 1);
    let term = store.campaign(candidate(1)).await.expect("elected");
    let (image, ..) = store.load().await.expect("loaded");
    (store, term, image)
}

#[tokio::test]
async fn an_undecodable_config_blocks_the_copy() {
    for path in [TOPIC_CONFIG, "/config/brokers/<default>", "/config/users/ann"] {
        for data in UNDECODABLE {
            let cluster = cluster_with(path, data);
            let mirror = open_mirror(&cluster, 3000);
            // The second call decodes only what has changed.
            for _ in 0..2 {
                let error = mirror.stage().await.err();
                assert!(
                    matches!(&error, Some(LoadError::Bad(bad)) if bad[0].place == path),
                    "{path} {data}: {error:?}"
                );
            }
        }
    }
}

#[test]
fn a_config_znode_without_content_has_no_overrides() {
    for data in ["", "{}", r#"{"version":1}"#, r#"{"version":1,"config":null}"#, r#"{"version":1,"config":{}}"#] {
        assert_eq!(znodes::decode_config(data.as_bytes()), Ok([].into()), "{data}");
    }
}

#[tokio::test]
async fn a_controller_starts_beside_an_undecodable_config_of_a_deleted_topic() {
    for data in UNDECODABLE {
        let (_store, _, image) = controller(&cluster_with("/config/topics/gone", data)).await;
        assert!(image.configs.by_resource.is_empty());
    }
}

#[tokio::test]
async fn the_log_id_that_an_earlier_version_has_written_is_not_read() {
    let data = r#"{"version":1,"config":{"metadata.log.id":"former"}}"#;
    let (_store, _, image) = controller(&cluster_with("/config/brokers/-32000", data)).await;
    assert!(image.configs.by_resource.is_empty() && image.features.metadata_log_id.is_none());
}

#[tokio::test]
async fn an_undecodable_config_disables_unclean_elections() {
    for entity in ["topics/orders", "brokers/<default>"] {
        for data in UNDECODABLE {
            let (_store, _, image) = controller(&cluster_with(&format!("/config/{entity}"), data)).await;
            let config = image.configs.by_resource.get(&znodes::config_resource(entity).expect("a resource"));
            let value = config.and_then(|config| config.get("unclean.leader.election.enable"));
            assert_eq!(value.map(String::as_str), Some("false"), "{entity} {data}");
        }
    }
}

#[tokio::test]
async fn a_controller_changes_an_undecodable_config_only_after_its_repair() {
    let change = topic_config("orders", "segment.ms", Some("1000"));
    for data in UNDECODABLE {
        let cluster = cluster_with(TOPIC_CONFIG, data);
        let (store, term, _) = controller(&cluster).await;
        for _ in 0..2 {
            let outcome = try_commit(&store, &term, vec![change.clone()]).await;
            assert!(matches!(outcome, Outcome::Conflict { .. }), "{data}");
        }
        assert_eq!(data_at(&cluster, TOPIC_CONFIG).as_deref(), Some(data));

        let repaired = r#"{"version":1,"config":{"retention.ms":"-1"}}"#;
        cluster.outside_write(&[Op::set(TOPIC_CONFIG, repaired, None)]).expect("without a notification");
        assert!(matches!(try_commit(&store, &term, vec![change.clone()]).await, Outcome::Conflict { .. }));
        commit(&store, &term, vec![change.clone()]).await;
        let config =
            znodes::decode_config(data_at(&cluster, TOPIC_CONFIG).expect("it exists").as_bytes()).expect("valid");
        assert_eq!(config.into_keys().collect::<Vec<_>>(), ["retention.ms", "segment.ms"]);
    }
}

/// Changes to an ACL znode and to a user znode.
fn security_changes() -> [(&'static str, Record); 2] {
    let acl = AccessControlEntryRecord {
        resource_type: 2,
        resource_name: "orders".to_owned(),
        pattern_type: 3,
        principal: "User:*".to_owned(),
        host: "*".to_owned(),
        operation: 3,
        permission_type: 3,
        ..Default::default()
    };
    let entity = vec![EntityData { entity_type: "user".to_owned(), entity_name: Some("ann".to_owned()) }];
    let quota = ClientQuotaRecord { entity, key: "producer_byte_rate".to_owned(), value: 1.0, remove: false };
    [
        ("/kafka-acl/Topic/orders", MetadataRecord::AccessControlEntry(acl).into()),
        ("/config/users/ann", MetadataRecord::ClientQuota(quota).into()),
    ]
}

#[tokio::test]
async fn a_controller_starts_beside_undecodable_acls_and_quotas_and_does_not_overwrite_them() {
    for (path, change) in security_changes() {
        let cluster = cluster_with(path, "{");
        let (store, term, _) = controller(&cluster).await;
        assert!(matches!(try_commit(&store, &term, vec![change]).await, Outcome::Conflict { .. }), "{path}");
        assert_eq!(data_at(&cluster, path).as_deref(), Some("{"));
    }
}

#[tokio::test]
async fn a_broker_does_not_overwrite_undecodable_acls_or_quotas() {
    for (path, change) in security_changes() {
        let cluster = cluster_with(path, "");
        let _controller = controller(&cluster).await;
        let member = open_member(&cluster, 2);
        member.security().await.expect("read");
        cluster.outside_write(&[Op::set(path, "{", None)]).expect("written");
        let outcomes = member.write(vec![unit(vec![change])]).await.expect("an outcome");
        assert!(matches!(outcomes[..], [Outcome::Conflict { .. }]), "{path}: {outcomes:?}");
        assert_eq!(data_at(&cluster, path).as_deref(), Some("{"));
    }
}
