//! Apache Kafka's own integration tests. `compat-tests/apache-tests` lists the classes and the expected failures.

use std::{net::TcpStream, thread::sleep, time::Duration};

use kedge_harness::{
    Kedge, SOON,
    apache_tests::{Run, Suite, Verdict},
    network::NoNamespaces,
    wire,
};
use kedge_protocol::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};
use kedge_real_parts::{KafkaConfig, TestSite, skipped};

/// Runs the tests, and asserts that they fail only as listed. Returns `None` if this machine cannot run them.
fn run(suite: &'static Suite, tests: &[&str], jvms: u8) -> Option<Verdict> {
    let site = TestSite::new("apache-tests").unwrap();
    match (Run { suite, tests, jvms, against_apache: false, keep_going: false }).execute(&site) {
        Ok(verdict) => {
            let problems: Vec<String> = verdict.problems.iter().map(ToString::to_string).collect();
            assert!(problems.is_empty(), "{}", problems.join("\n"));
            Some(verdict)
        }
        Err(NoNamespaces(reason)) => {
            skipped("Apache Kafka's tests in network namespaces", &reason);
            None
        }
    }
}

/// Quick tests whose result does not depend on timing. Most of them have found a fault.
#[test]
fn a_sample_fails_only_as_listed() {
    let sample = [
        "AddPartitionsTest#testReplicaPlacementPartialServers",
        "AlterReplicaLogDirsRequestTest#testAlterReplicaLogDirsRequest",
        "AuthorizerIntegrationTest#testAuthorizationWithTopicExisting",
        "AuthorizerIntegrationTest#testAuthorizationWithTopicNotExisting",
        "CreateTopicsRequestTest#testCreateClusterMetadataTopic",
        "DescribeClusterRequestTest",
        "ListOffsetsRequestTest#testResponseDefaultOffsetAndLeaderEpochForAllVersions",
        "MetadataRequestTest#testAutoCreateTopicWithInvalidReplicationFactor",
        "MetadataRequestTest#testReplicaDownResponse",
        "OffsetCommitRequestTest",
        "PlaintextAdminIntegrationTest#testDescribeAndAlterConfigs",
        "PlaintextAdminIntegrationTest#testDescribeConfigsForTopic",
        "PlaintextAdminIntegrationTest#testIncludeDocumentation",
        "PlaintextAdminIntegrationTest#testIncrementalAlterConfigsDeleteBrokerConfigs",
        "TopicCommandIntegrationTest#testCreateAlterTopicWithRackAware",
    ];
    run(&Suite::KAFKA_3, &sample, 1);
}

/// A string constant of `Authentications.java`.
fn java_constant(name: &str) -> &'static str {
    let source = include_str!("../../../apache-tests/java/kedge/Authentications.java");
    source.split_once(&format!("{name} = ")).unwrap().1.split('"').nth(1).unwrap()
}

fn authenticate(stream: &mut TcpStream, password: &str) -> std::io::Result<()> {
    let handshake = SaslHandshakeRequest { mechanism: "PLAIN".to_owned() };
    wire::exchange_on(stream, &wire::encode("test", 1, &handshake)?)?;
    let token = SaslAuthenticateRequest { auth_bytes: format!("\0alice\0{password}").into() };
    wire::exchange_on(stream, &wire::encode("test", 1, &token)?).map(drop)
}

/// Apache Kafka's tests expect these counts to be 0, which they would also be if the harness looked for the wrong lines.
#[test]
fn the_harness_finds_expired_sessions_and_failed_reauthentications_in_the_log() {
    const SESSION: Duration = Duration::from_secs(1);
    let site = TestSite::new("reauthentications").unwrap();
    site.set_variable("KEDGE_LOG", java_constant("LOG_LEVELS"));
    let address = format!("127.0.0.1:{}", site.next_port());
    let config = KafkaConfig::kraft_combined(&site, 1).unwrap();
    let listeners = format!("{},SASL_PLAINTEXT://{address}", config.properties().get("listeners").unwrap());
    let jaas = "org.apache.kafka.common.security.plain.PlainLoginModule required user_alice=right;";
    let config = config
        .with("listeners", listeners)
        .with(
            "listener.security.protocol.map",
            "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
        )
        .with("sasl.enabled.mechanisms", "PLAIN")
        .with("listener.name.sasl_plaintext.plain.sasl.jaas.config", jaas)
        .with("connections.max.reauth.ms", SESSION.as_millis());
    let mut node = Kedge::start(&site, config);
    let [mut expiring, mut failing] = [(); 2].map(|()| TcpStream::connect(&address).unwrap());
    for stream in [&mut expiring, &mut failing] {
        stream.set_read_timeout(Some(SOON)).unwrap();
        authenticate(stream, "right").unwrap();
    }
    // Nothing shows that a session has ended, until its next request.
    sleep(SESSION);

    let request = wire::encode("test", 1, &SaslAuthenticateRequest::default()).unwrap();
    wire::exchange_on(&mut expiring, &request).unwrap_err();
    authenticate(&mut failing, "wrong").unwrap();
    for text in ["EXPIRED_SESSION", "FAILED_REAUTHENTICATION"].map(java_constant) {
        node.process.wait_for_log_line(&[text], SOON).unwrap();
        assert_eq!(node.process.log_lines(&[text]).unwrap().len(), 1, "{text}");
    }
}

#[cfg(feature = "long")]
mod all_classes {
    use kedge_harness::apache_tests::{Run, Suite};

    fn assert_fails_only_as_listed(suite: &'static Suite, half: usize, at_least: usize) {
        let classes = Vec::from_iter(suite.classes().filter(|class| suite.half_of(class) == half));
        if let Some(verdict) = super::run(suite, &classes, Run::JVMS) {
            let recorded = suite.recorded_counts_of_halves[half];
            assert_eq!(verdict.table(), recorded, "`cargo xtask apache-tests` records the counts");
            assert!(verdict.passed() >= at_least);
        }
    }

    #[test]
    fn the_first_half_of_3_9_fails_only_as_listed() {
        assert_fails_only_as_listed(&Suite::KAFKA_3, 0, 900);
    }

    #[test]
    fn the_second_half_of_3_9_fails_only_as_listed() {
        assert_fails_only_as_listed(&Suite::KAFKA_3, 1, 900);
    }

    #[test]
    fn the_first_half_of_4_4_fails_only_as_listed() {
        assert_fails_only_as_listed(&Suite::KAFKA_4, 0, 400);
    }

    #[test]
    fn the_second_half_of_4_4_fails_only_as_listed() {
        assert_fails_only_as_listed(&Suite::KAFKA_4, 1, 400);
    }
}
