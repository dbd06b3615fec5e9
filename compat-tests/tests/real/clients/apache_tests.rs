//! Apache Kafka's own integration tests. `compat-tests/apache-tests` lists the classes and the expected failures.

use kedge_harness::{apache_tests::{Run, Verdict}, network::NoNamespaces};
use kedge_real_parts::{TestSite, skipped};

/// Runs the tests, and asserts that they fail only as listed. Returns `None` if this machine cannot run them.
fn run(tests: &[&str], jvms: u8) -> Option<Verdict> {
    let site = TestSite::new("apache-tests").unwrap();
    match (Run { tests, jvms, against_apache: false, keep_going: false }).execute(&site) {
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
    run(&sample, 1);
}

#[cfg(feature = "long")]
#[test]
fn all_classes_fail_only_as_listed() {
    use kedge_harness::apache_tests::{RECORDED_COUNTS, classes};

    if let Some(verdict) = run(&classes().collect::<Vec<_>>(), Run::JVMS) {
        assert_eq!(verdict.table(), RECORDED_COUNTS, "`cargo xtask apache-tests` records the counts");
        assert!(verdict.passed() >= 1_800);
    }
}
