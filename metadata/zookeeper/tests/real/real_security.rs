//! A ZooKeeper with authentication, and the ACLs of the znodes that a node creates.

use std::time::Duration;

use kedge_real_parts::{Properties, TestSite, ZooKeeperEnsemble, ZooKeeperVersion};
use kedge_security::{ListenerKeys, Secret};
use kedge_zookeeper::{
    Access, Ensemble,
    member::create_top_level,
    zk::{CreateKind, ZkConnector as _, ZkError},
};

const SERVER: &str = r#"Server {
    org.apache.zookeeper.server.auth.DigestLoginModule required user_kafka="tiger" user_other="lion";
};
"#;

fn client(user: &str, password: &str) -> String {
    format!(
        "Client {{ org.apache.zookeeper.server.auth.DigestLoginModule required username=\"{user}\" password=\"{password}\"; }};"
    )
}

/// As a node's file and its JAAS file say it.
fn access(site: &TestSite, user: &str, password: &str) -> Access {
    let path = site.unique_directory(user).expect("a directory").join("jaas.conf");
    std::fs::write(&path, client(user, password)).expect("written");
    let keys = ListenerKeys::of_client([("zookeeper.set.acl".to_owned(), Secret::new("true"))].into());
    Access::read(&keys, &format!("-Djava.security.auth.login.config={}", path.display())).expect("they fit")
}

#[tokio::test(flavor = "multi_thread")]
async fn secrets_are_read_by_their_owner_alone() {
    let site = TestSite::new("zookeeper-security").expect("a site");
    let servers = ZooKeeperEnsemble::start_with_logins(&site, ZooKeeperVersion::V3_9_5, SERVER, &Properties::new())
        .expect("a server");
    let connect = servers.connect_string("/kafka");
    let ensemble = |access| Ensemble {
        connect: connect.clone(),
        session_timeout: Duration::from_secs(6),
        access,
        metrics: Default::default(),
    };
    let (kafka, _events) = ensemble(access(&site, "kafka", "tiger")).connect().await.expect("it logs in");
    create_top_level(&*kafka).await.expect("created");
    for path in ["/config/users/ann", "/config/brokers/1", "/delegation_token/tokens/t", "/config/topics/orders"] {
        kafka.create(path, b"x", CreateKind::Persistent).await.expect("created");
    }
    for stranger in [Access::default(), access(&site, "other", "lion")] {
        let (stranger, _events) = ensemble(stranger).connect().await.expect("a session");
        for path in ["/config/users/ann", "/config/brokers/1", "/delegation_token/tokens/t"] {
            assert!(matches!(stranger.get(path, false).await, Err(ZkError::Refused(_))), "{path}");
        }
        assert_eq!(stranger.get("/config/topics/orders", false).await.expect("open to read").0, b"x");
        let written = stranger.create("/config/topics/theirs", b"x", CreateKind::Persistent).await;
        assert!(matches!(written, Err(ZkError::Refused(_))), "{written:?}");
        stranger
            .create("/consumers/group", b"x", CreateKind::Persistent)
            .await
            .map(drop)
            .or_else(|error| match error {
                ZkError::NodeExists => Ok(()),
                error => Err(error),
            })
            .expect("old consumers write here, whoever they are");
        stranger.close().await;
    }
    assert_eq!(kafka.get("/config/users/ann", false).await.expect("its own").0, b"x");
    let refused = ensemble(access(&site, "kafka", "wrong")).connect().await;
    assert!(matches!(refused, Err(ZkError::Refused(_))), "a wrong password is said at once");
}
