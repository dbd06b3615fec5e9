# The tests of Apache Kafka 3.9.2 that do not pass against Kedge, and why. A run fails if another test fails, if a listed test passes, or if
# one fails in another way than its entry says.
#
#   kind        wording, difference, limit, jvm or not-run. `Kind` in compat-tests/harness/src/apache_tests/expected.rs describes them.
#   fails_with  Texts, each with the tests whose reported failure must contain it. A test may be in this file only once.
#   assertions  With `wording`: the assertions that compare the text of a message. A test continues after them, and all others must hold.
#   tests       With `wording` and `not-run`, which have no texts: the tests.
#
# A test is Class#method, or Class#method[1,3] for some of its parameter sets.

- kind: wording
  reason: Kedge's error messages are in its own words.
  assertions:
    - PlaintextAdminIntegrationTest.scala:611
    - PlaintextAdminIntegrationTest.scala:625
    - PlaintextAdminIntegrationTest.scala:633
    - PlaintextAdminIntegrationTest.scala:641
    - PlaintextAdminIntegrationTest.scala:656
    - PlaintextAdminIntegrationTest.scala:670
    - PlaintextAdminIntegrationTest.scala:686
    - PlaintextAdminIntegrationTest.scala:700
    - PlaintextAdminIntegrationTest.scala:714
    - PlaintextAdminIntegrationTest.scala:728
    - PlaintextAdminIntegrationTest.scala:744
    - PlaintextAdminIntegrationTest.scala:758
    - PlaintextAdminIntegrationTest.scala:772
    - PlaintextAdminIntegrationTest.scala:790
    - PlaintextAdminIntegrationTest.scala:804
    - PlaintextAdminIntegrationTest.scala:1588
    - PlaintextAdminIntegrationTest.scala:1590
    - PlaintextAdminIntegrationTest.scala:1633
    - PlaintextAdminIntegrationTest.scala:1637
    - AbstractCreateTopicsRequestTest.scala:169
    - AddPartitionsTest.scala:101
    - AddPartitionsTest.scala:105
    - AddPartitionsTest.scala:121
    - AddPartitionsTest.scala:124
    - BootstrapControllersIntegrationTest.java:125
    - BootstrapControllersIntegrationTest.java:184
    - ConfigCommandIntegrationTest.java:106
    - KRaftClusterTest.scala:717
    - KRaftClusterTest.scala:858
    - KRaftClusterTest.scala:1322
    - PlaintextConsumerAssignorsTest.scala:264
    - ProduceRequestTest.scala:131
    - TestUtils.scala:1761
  tests:
    - AddPartitionsTest#testMissingPartitionsInCreatePartitions
    - AddPartitionsTest#testMissingPartitionsInCreateTopics
    - BootstrapControllersIntegrationTest#testPutBrokersInBootstrapControllersConfig
    - BootstrapControllersIntegrationTest#testUpdateFeatures
    - ConfigCommandIntegrationTest#testExitWithNonZeroStatusOnUpdatingUnallowedConfig[2,3]
    - CreateTopicsRequestTest#testCreateClusterMetadataTopic
    - KRaftClusterTest#testIncrementalAlterConfigs
    - KRaftClusterTest#testLegacyAlterConfigs
    - KRaftClusterTest#testOverlyLargeCreateTopics
    - PlaintextAdminIntegrationTest#testCreatePartitions[2]
    - PlaintextAdminIntegrationTest#testElectPreferredLeaders
    - PlaintextAdminIntegrationTest#testInvalidIncrementalAlterConfigs
    - PlaintextAdminIntegrationTest#testNullConfigs[1]
    - PlaintextAdminIntegrationTest#testValidIncrementalAlterConfigs
    - PlaintextConsumerAssignorsTest#testRemoteAssignorInvalid
    - ProduceRequestTest#testProduceWithInvalidTimestamp

- kind: difference
  reason: If the metadata has no topic at all, a starting broker leaves its logs unchanged.
  fails_with:
    "Failed to soft-delete":
      - DeleteTopicTest#testDeleteTopicDuringAddPartition[2]
      - DeleteTopicTest#testIncreasePartitionCountDuringDeleteTopic[2]
      - DeleteTopicTest#testPartitionReassignmentDuringDeleteTopic[2]
      - DeleteTopicTest#testResumeDeleteTopicWithRecoveredFollower[2]

- kind: difference
  reason: The test counts every `.deleted` file as a segment, and so also the empty file that records a leader epoch (`docs/decisions/durability.md#damage-that-recovery-finds`).
  fails_with:
    "timed out waiting for removing deleted log segment":
      - AlterReplicaLogDirsRequestTest#testAlterReplicaLogDirsRequestWithRetention

- kind: difference
  reason: A topic ID that is changed in the znode takes effect at once, and the replicas of the old ID go offline.
  fails_with:
    "metadata not propagated":
      - ControllerIntegrationTest#testTopicPartitionExpansion
      - ControllerIntegrationTest#testTopicPartitionExpansionWithOfflineReplica

- kind: difference
  reason: A broker on ZooKeeper reports its start only after the controller has reached its advertised address.
  fails_with:
    "the node did not start in time":
      - AdvertiseBrokerTest#testBrokerAdvertiseListenersToZK
      - AdvertiseBrokerTest#testBrokerAdvertiseListenersWithCustomNamesToZK

- kind: difference
  reason: On ZooKeeper, an election or a reassignment raises the leader epoch in fewer steps.
  fails_with:
    "failed to get expected partition state upon other broker startup":
      - ControllerIntegrationTest#testAutoPreferredReplicaLeaderElectionWithOtherReassigningPartitions
    "failed to get expected partition state after partition reassignment":
      - ControllerIntegrationTest#testPartitionReassignmentResumesAfterReplicaComesOnline
    "Second epoch value should be 2":
      - LeaderElectionTest#testLeaderElectionAndEpoch

- kind: difference
  reason: On ZooKeeper, CreateTopics and DeleteTopics report success for a change that was made, however short their timeout.
  fails_with:
    "should match ==> expected: <7> but was: <0>":
      - CreateTopicsRequestTest#testCreateTopicsWithVeryShortTimeouts
      - DeleteTopicsRequestTest#testErrorDeleteTopicRequests

- kind: difference
  reason: A broker on ZooKeeper forwards admin requests to the controller instead of answering NOT_CONTROLLER.
  fails_with:
    "Expected all 'NOT_CONTROLLER' errors":
      - AlterUserScramCredentialsRequestTest#testAlterNotController
    "CreateTopicsRequestTest.scala:159":
      - CreateTopicsRequestTest#testNotController
    "expected: <41> but was: <3>":
      - DeleteTopicsRequestTest#testNotController

- kind: difference
  reason: A broker that has not seen __consumer_offsets yet answers COORDINATOR_LOAD_IN_PROGRESS.
  fails_with:
    "OffsetFetchRequestTest.scala:598":
      - OffsetFetchRequestTest#testGroupErrors

- kind: difference
  reason: Groups, and the members of a group, are listed in another order.
  fails_with:
    "ConsumerGroupDescribeRequestsTest.scala:200":
      - ConsumerGroupDescribeRequestsTest#testConsumerGroupDescribeWithNewGroupCoordinator
    "ListGroupsRequestTest.scala:162":
      - ListGroupsRequestTest#testListGroupsWithNewConsumerGroupProtocolAndNewGroupCoordinator

- kind: difference
  reason: A down-converted Fetch response ends at 8 MiB.
  fails_with:
    "Fetch size too small":
      - FetchRequestTest#testDownConversionWithConnectionFailure

- kind: difference
  reason: Under a quorum, Kedge also offers request versions of Kafka 4.
  fails_with:
    "Fetch(1): 0 to 18 [usable: 17]":
      - BrokerApiVersionsCommandTest#checkBrokerApiVersionCommandOutput[2]
    "expected: <4> but was: <5>":
      - ApiVersionsRequestTest#testApiVersionsRequestWithUnsupportedVersion[2,3]

- kind: difference
  reason: A follower gets no down-converted records.
  fails_with:
    "expected: <NONE> but was: <UNSUPPORTED_VERSION>":
      - FetchRequestDownConversionConfigTest#testV1FetchFromReplica

- kind: limit
  reason: Kedge supports metadata.version 17 to 33.
  fails_with:
    "but Kedge supports only 17":
      - AlterUserScramCredentialsRequestTest#testMetadataVersionTooLow
      - BrokerRegistrationRequestTest#testNoMetadataChangesInPreMigrationMode
      - BrokerRegistrationRequestTest#testRegisterZkWith33Controller
      - BrokerRegistrationRequestTest#testRegisterZkWithKRaftMigrationDisabled
      - BrokerRegistrationRequestTest#testRegisterZkWithKRaftMigrationEnabled
      - FeatureCommandTest#testDescribeWithKRaftAndBootstrapControllers
      - FeatureCommandTest#testDescribeWithKRaft
      - FeatureCommandTest#testDowngradeMetadataVersionWithKRaft
      - FeatureCommandTest#testUpgradeMetadataVersionWithKraft
      - KRaftClusterTest#testCreatePartitions[1]
      - KRaftClusterTest#testDirectToControllerCommunicationFailsOnOlderMetadataVersion
      - KRaftClusterTest#testSingleControllerSingleBrokerCluster
      - KRaftClusterTest#testStartupWithNonDefaultKControllerDynamicConfiguration
      - KRaftClusterTest#testTopicDeletedAndRecreatedWhileBrokerIsDown
      - KRaftClusterTest#testUpdateMetadataVersion
      - MetadataVersionIntegrationTest#testBasicMetadataVersionUpgrade
      - MetadataVersionIntegrationTest#testUpgradeSameVersion
      - ProducerIdsIntegrationTest#testUniqueProducerIds[3]
      - ReassignPartitionsCommandTest#testReassignmentWithAlterPartitionDisabled[2,3]
    "expected: <23> but was: <21>":
      - ApiVersionsRequestTest#testApiVersionsRequestIncludesUnreleasedApis[2,3]
      - ApiVersionsRequestTest#testApiVersionsRequestThroughControllerListener
      - ApiVersionsRequestTest#testApiVersionsRequest[2,3]
    "expected: <1> but was: <17>":
      - ApiVersionsResponseIntegrationTest#testSendV3ApiVersionsRequest[2]
      - ApiVersionsResponseIntegrationTest#testSendV4ApiVersionsRequest[2]
    "expected: <21> but was: <23>":
      - MetadataVersionIntegrationTest#testDefaultIsLatestVersion

- kind: limit
  reason: Kedge cannot load Java plugins.
  fails_with:
    "Kedge cannot load":
      - KRaftClusterTest#testAuthorizerFailureFoundInControllerStartup
      - KRaftClusterTest#testReconfigureControllerAuthorizer
      - KRaftClusterTest#testReconfigureControllerClientQuotas

- kind: limit
  reason: Kedge has no tiered storage.
  fails_with:
    "tiered storage is not supported":
      - GetOffsetShellTest#testGetOffsetsByEarliestLocalSpec
      - GetOffsetShellTest#testGetOffsetsByLatestTieredSpec
      - KRaftClusterTest#testCreateClusterAndCreateTopicWithRemoteLogManagerInstantiation
      - KRaftClusterTest#testRemoteLogManagerInstantiation
      - ServerStartupTest#testRemoteStorageEnabled
      - ServerStartupTest#testRemoteStorageEnabledWithoutSettingListener

- kind: jvm
  reason: The test changes loggers that it has created in its own JVM. Kedge has only the loggers that it lists.
  fails_with:
    "does not exist!":
      - KRaftClusterTest#testSetLog4jConfigurations

- kind: limit
  reason: ApiVersions omits the APIs that Kedge does not offer, such as client telemetry, and UpdateFeatures on ZooKeeper.
  fails_with:
    "API keys supported by broker. ==> expected: <62> but was: <59>":
      - ApiVersionsRequestTest#testApiVersionsRequestIncludesUnreleasedApis[1]
      - ApiVersionsRequestTest#testApiVersionsRequestValidationV0[1]
      - ApiVersionsRequestTest#testApiVersionsRequest[1]
      - SaslApiVersionsRequestTest#testApiVersionsRequestBeforeSaslHandshakeRequest
      - SaslApiVersionsRequestTest#testApiVersionsRequestWithUnsupportedVersion
    "API keys supported by broker. ==> expected: <62> but was: <58>":
      - ApiVersionsRequestTest#testApiVersionsRequestThroughControlPlaneListener
      - ApiVersionsRequestTest#testApiVersionsRequestValidationV0ThroughControlPlaneListener
    "API keys supported by broker. ==> expected: <42> but was: <39>":
      - ApiVersionsRequestTest#testApiVersionsRequestValidationV0ThroughControllerListener
    "API keys supported by broker. ==> expected: <61> but was: <59>":
      - ApiVersionsRequestTest#testApiVersionsRequestValidationV0[2,3]

- kind: limit
  reason: Kedge does not offer UpdateFeatures on ZooKeeper.
  fails_with:
    "UpdateFeatures(57): UNSUPPORTED,>":
      - BrokerApiVersionsCommandTest#checkBrokerApiVersionCommandOutput[1]
    "Could not disable metadata.version. The node does not support UPDATE_FEATURES":
      - FeatureCommandTest#testDowngradeMetadataVersionWithZk
    "Could not upgrade metadata.version to 6. The node does not support UPDATE_FEATURES":
      - FeatureCommandTest#testUpgradeMetadataVersionWithZk

- kind: limit
  reason: DescribeConfigs omits the broker configs of features that Kedge does not have.
  fails_with:
    "PlaintextAdminIntegrationTest.scala:510":
      - PlaintextAdminIntegrationTest#testDescribeAndAlterConfigs

- kind: limit
  reason: Kedge does not write the message formats from before 0.11.
  fails_with:
    "expected: <3.0-IV1> but was: <0.10.2-IV0>":
      - DynamicConfigChangeTest#testMessageFormatVersionChange
    "ListOffsetsIntegrationTest.scala:226":
      - ListOffsetsIntegrationTest#testListVersion0
    "ListOffsetsIntegrationTest.scala:232":
      - ListOffsetsIntegrationTest#testThreeRecordsInOneBatchWithMessageConversion
      - ListOffsetsIntegrationTest#testThreeRecordsInSeparateBatchWithMessageConversion

- kind: limit
  reason: Kedge ignores an old inter.broker.protocol.version, and so gives every topic an ID and survives a failed log directory.
  fails_with:
    "expected: <None> but was: <Some(":
      - ControllerIntegrationTest#testNoTopicIdPersistsThroughControllerReelection
      - ControllerIntegrationTest#testTopicIdCreatedOnUpgrade
      - ControllerIntegrationTest#testTopicIdCreatedOnUpgradeMultiBrokerScenario
      - ControllerIntegrationTest#testTopicIdMigrationAndHandlingWithOlderVersion
      - ControllerIntegrationTest#testTopicIdsAreNotAdded
    "ControllerIntegrationTest.scala:1795":
      - ControllerIntegrationTest#testTopicIdUpgradeAfterReassigningPartitions
    "timed out waiting for broker to halt":
      - LogDirFailureTest#testZkBrokerWithOldInterBrokerProtocolShouldHaltOnLogDirFailure

- kind: limit
  reason: log.dir.failure.timeout.ms is not implemented.
  fails_with:
    "Expected broker to be in NOT_RUNNING state":
      - LogDirFailureTest#testLogDirNotificationTimeout

- kind: limit
  reason: Kedge does not have the timer PartitionReassignmentRateAndTimeMs, which the test reads before it reassigns.
  fails_with:
    "Unable to find metric kafka.controller:type=ControllerStats,name=PartitionReassignmentRateAndTimeMs":
      - ControllerIntegrationTest#testPartitionReassignment
      - ControllerIntegrationTest#testPartitionReassignmentToBrokerWithOfflineLogDir

- kind: limit
  reason: Kedge does not have the histograms MessageConversionsTimeMs and TemporaryMemoryBytes, which the test reads as its last step.
  fails_with:
    "The `MessageConversionsTimeMs` in fetch request metric count is not incremented":
      - FetchRequestDownConversionConfigTest#testV1FetchFromConsumer

- kind: jvm
  reason: The test calls a part of Apache Kafka's server that has no equivalent outside the JVM.
  fails_with:
    "needs the JVM: ":
      - AllocateProducerIdsRequestTest#testAllocateProducersIdSentToController
      - AllocateProducerIdsRequestTest#testAllocateProducersIdSentToNonController
      - AlterReplicaLogDirsRequestTest#testAlterReplicaLogDirsRequestErrorCode
      - BootstrapControllersIntegrationTest#testDescribeFeatures
      - ClientIdQuotaTest#testThrottledRequest
      - ClientQuotasRequestTest#testAlterIpQuotasRequest
      - ConsumerBounceTest#testSeekAndCommitWithBrokerFailures
      - ConsumerRebootstrapTest#testRebootstrap
      - ControllerIntegrationTest#testAlterPartitionErrors
      - ControllerIntegrationTest#testAlterPartitionErrorsAfterUncleanElection
      - ControllerIntegrationTest#testAlterPartitionVersion2KeepWorkingWhenControllerDowngradeToPre28IBP
      - ControllerIntegrationTest#testAlterPartition[1,2,5,6,7,8]
      - ControllerIntegrationTest#testControlledShutdown
      - ControllerIntegrationTest#testControllerDetectsBouncedBrokers
      - ControllerIntegrationTest#testControllerFeatureZNodeSetupWhenFeatureVersioningIsDisabledWithDisabledExistingFeatureZNode
      - ControllerIntegrationTest#testControllerFeatureZNodeSetupWhenFeatureVersioningIsDisabledWithEnabledExistingFeatureZNode
      - ControllerIntegrationTest#testControllerFeatureZNodeSetupWhenFeatureVersioningIsDisabledWithNonExistingFeatureZNode
      - ControllerIntegrationTest#testControllerFeatureZNodeSetupWhenFeatureVersioningIsEnabledWithDisabledExistingFeatureZNode
      - ControllerIntegrationTest#testControllerFeatureZNodeSetupWhenFeatureVersioningIsEnabledWithEnabledExistingFeatureZNode
      - ControllerIntegrationTest#testControllerFeatureZNodeSetupWhenFeatureVersioningIsEnabledWithNonExistingFeatureZNode
      - ControllerIntegrationTest#testControllerMoveOnPartitionReassignment
      - ControllerIntegrationTest#testControllerMoveOnPreferredReplicaElection
      - ControllerIntegrationTest#testControllerMoveOnTopicCreation
      - ControllerIntegrationTest#testControllerMoveOnTopicDeletion
      - ControllerIntegrationTest#testControllerRejectControlledShutdownRequestWithStaleBrokerEpoch
      - ControllerIntegrationTest#testIdempotentAlterPartition
      - ControllerIntegrationTest#testMetadataPropagationOnControlPlane
      - ControllerIntegrationTest#testPartitionReassignmentWithOfflineReplicaHaltingProgress
      - ControllerIntegrationTest#testPreemptionOnControllerShutdown
      - ControllerIntegrationTest#testPreemptionWithCallbacks
      - ControllerIntegrationTest#testShutdownBrokerNotAddedToIsr
      - DeleteTopicTest#testDeleteTopicWithCleaner
      - DeleteTopicTest#testIncreasePartitionCountDuringDeleteTopic[1]
      - DescribeLogDirsRequestTest#testDescribeLogDirsRequest
      - DynamicConfigChangeTest#testConfigChange[1]
      - DynamicConfigChangeTest#testDynamicTopicConfigChange
      - DynamicConfigChangeTest#testIpQuotaConfigChange
      - DynamicConfigChangeTest#testIpQuotaInitialization
      - DynamicConnectionQuotaTest#testDynamicConnectionQuota
      - DynamicConnectionQuotaTest#testDynamicIpConnectionRateQuota
      - DynamicConnectionQuotaTest#testDynamicListenerConnectionCreationRateQuota
      - DynamicConnectionQuotaTest#testDynamicListenerConnectionQuota
      - KRaftClusterTest#testAbandonedFutureReplicaRecovered_mainReplicaInOfflineLogDir
      - KRaftClusterTest#testAbandonedFutureReplicaRecovered_mainReplicaInOnlineLogDir
      - KRaftClusterTest#testControllerFailover
      - KRaftClusterTest#testCreateClusterAndPerformReassignment
      - KRaftClusterTest#testRegisteredControllerEndpoints
      - KRaftClusterTest#testTimedOutHeartbeats
      - KRaftClusterTest#testUnregisterBroker
      - LeaderElectionTest#testLeaderElectionWithStaleControllerEpoch
      - LeaderEpochIntegrationTest#shouldAddCurrentLeaderEpochToMessagesAsTheyAreWrittenToLeader
      - LogDirFailureTest#testIOExceptionDuringCheckpoint[1]
      - LogDirFailureTest#testIOExceptionDuringLogRoll[1]
      - LogDirFailureTest#testReplicaFetcherThreadAfterLogDirFailureOnFollower
      - LogOffsetTest#testFetchOffsetByTimestampForMaxTimestampAfterTruncate
      - LogOffsetTest#testFetchOffsetByTimestampForMaxTimestampWithEmptyLog
      - LogOffsetTest#testFetchOffsetByTimestampForMaxTimestampWithUnorderedTimestamps
      - LogOffsetTest#testGetOffsetsAfterDeleteRecords
      - LogOffsetTest#testGetOffsetsBeforeEarliestTime
      - LogOffsetTest#testGetOffsetsBeforeLatestTime
      - LogOffsetTest#testGetOffsetsBeforeNow
      - PlaintextAdminIntegrationTest#testCreateTopicsReturnsConfigs[2]
      - PlaintextConsumerTest#testQuotaMetricsNotCreatedIfNoQuotasConfigured
      - ProducerIdExpirationTest#testDynamicProducerIdExpirationMs
      - ReplicationQuotasTest#shouldBootstrapTwoBrokersWithFollowerThrottle[2]
      - ReplicationQuotasTest#shouldBootstrapTwoBrokersWithLeaderThrottle[2]
      - ReplicationQuotasTest#shouldThrottleOldSegments[2]
      - ServerStartupTest#testDirectoryIdsCreatedOnlyForMigration
      - UserClientIdQuotaTest#testThrottledRequest
      - UserQuotaTest#testThrottledRequest
    "SharedServer.snapshotEmitter()":
      - KRaftClusterTest#testSnapshotCount
    "cannot be cast to class kafka.server.metadata.KRaftMetadataCache":
      - PlaintextAdminIntegrationTest#testNullConfigs[2]

- kind: jvm
  reason: The test reads a generated broker ID or a dynamic config from the server's KafkaConfig object.
  fails_with:
    "Timed out waiting for change to":
      - PlaintextAdminIntegrationTest#testCreateTopicsReturnsConfigs[1]
    "expected: <-1> but was: <1001>":
      - ServerGenerateBrokerIdTest#testAutoGenerateBrokerId
      - ServerGenerateBrokerIdTest#testUserConfigAndGeneratedBrokerId

- kind: jvm
  reason: Kedge refuses to start as the test expects, but the test wants a Java exception of a particular class.
  fails_with:
    "another running broker has the same broker.id":
      - ServerGenerateBrokerIdTest#testBrokerMetadataOnIdCollision
      - ServerStartupTest#testConflictBrokerRegistration
    "Address already in use":
      - ServerStartupTest#testConflictBrokerStartupWithSamePort

- kind: jvm
  reason: The harness drops the kraft.version that the test kit formats with.
  fails_with:
    "KRaftClusterTest.scala:1070":
      - KRaftClusterTest#testDescribeKRaftVersion

- kind: not-run
  reason: The Java producer can decide to bump its epoch after abortTransaction() has begun. The test then fails inside the client.
  tests:
    - TransactionsTest#testBumpTransactionalEpoch

- kind: not-run
  reason: The test advances a mock clock between two records. With a real clock, they get the same timestamp by chance.
  tests:
    - ListOffsetsIntegrationTest#testThreeCompressedRecordsInSeparateBatch
    - ListOffsetsIntegrationTest#testThreeNonCompressedRecordsInSeparateBatch

- kind: not-run
  reason: The test writes to the znode of a topic that it has just deleted. Kedge has usually removed the znode by then.
  tests:
    - DeleteTopicTest#testAddPartitionDuringDeleteTopic[1]

- kind: not-run
  reason: The test expects a topic that it has just deleted to be still queued for deletion. The controller can finish before the next request.
  tests:
    - PlaintextAdminIntegrationTest#testCreatePartitions[1]

- kind: not-run
  reason: The test must send a record within a transaction timeout of 100 ms, which a busy machine misses.
  tests:
    - TransactionsTest#testFencingOnTransactionExpiration

- kind: not-run
  reason: The Java producer's thread can still send a batch while close(Duration.ZERO) runs. The test then finds its records, also on Apache Kafka.
  tests:
    - PlaintextProducerSendTest#testCloseWithZeroTimeoutFromCallerThread
    - SslProducerSendTest#testCloseWithZeroTimeoutFromCallerThread
