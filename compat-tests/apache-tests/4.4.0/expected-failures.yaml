# The tests of Apache Kafka 4.4.0 that do not pass against Kedge, and why. The file of 3.9.2 describes the format.

- kind: wording
  reason: Kedge's error messages are in its own words.
  assertions:
    - BootstrapControllersIntegrationTest.java:108
    - BootstrapControllersIntegrationTest.java:184
    - ConfigCommandIntegrationTest.java:105
    - ConsumerGroupHeartbeatRequestTest.scala:324
    - ConsumerProtocolMigrationTest.scala:518
    - KRaftClusterTest.java:1393
    - PlaintextAdminIntegrationTest.scala:1120
    - PlaintextAdminIntegrationTest.scala:1130
    - PlaintextAdminIntegrationTest.scala:1138
    - PlaintextAdminIntegrationTest.scala:1146
    - PlaintextAdminIntegrationTest.scala:1157
    - PlaintextAdminIntegrationTest.scala:1167
    - PlaintextAdminIntegrationTest.scala:1178
    - PlaintextAdminIntegrationTest.scala:1188
    - PlaintextAdminIntegrationTest.scala:1198
    - PlaintextAdminIntegrationTest.scala:1208
    - PlaintextAdminIntegrationTest.scala:1219
    - PlaintextAdminIntegrationTest.scala:1229
    - PlaintextAdminIntegrationTest.scala:1239
    - PlaintextAdminIntegrationTest.scala:1253
    - PlaintextAdminIntegrationTest.scala:1265
    - PlaintextAdminIntegrationTest.scala:3034
    - PlaintextAdminIntegrationTest.scala:3081
    - PlaintextAdminIntegrationTest.scala:3695
    - PlaintextAdminIntegrationTest.scala:3697
    - PlaintextConsumerAssignorsTest.scala:260
    - ProduceRequestTest.java:454
    - ReassignPartitionsCommandTest.java:497
    - StreamsGroupHeartbeatRequestTest.scala:390
    - StreamsGroupHeartbeatRequestTest.scala:518
    - StreamsGroupHeartbeatRequestTest.scala:962
    - TestUtils.java:602
  tests:
    - BootstrapControllersIntegrationTest#testPutBrokersInBootstrapControllersConfig
    - BootstrapControllersIntegrationTest#testUpdateFeaturesByControllers
    - BootstrapControllersIntegrationTest#testUpdateFeatures
    - ConfigCommandIntegrationTest#testExitWithNonZeroStatusOnUpdatingUnallowedConfig
    - ConsumerGroupHeartbeatRequestTest#testEmptyConsumerGroupId
    - ConsumerProtocolMigrationTest#testOnlineMigrationWithNonEmptyUserDataInAssignment
    - KRaftClusterTest#testOverlyLargeCreateTopics
    - PlaintextAdminIntegrationTest#testCreatePartitions
    - PlaintextAdminIntegrationTest#testElectPreferredLeaders
    - PlaintextAdminIntegrationTest#testInvalidAlterPartitionReassignments
    - PlaintextAdminIntegrationTest#testInvalidIncrementalAlterConfigs
    - PlaintextAdminIntegrationTest#testValidIncrementalAlterConfigs
    - PlaintextConsumerAssignorsTest#testRemoteAssignorInvalid
    - ProduceRequestTest#testProduceWithTimestampTooNew
    - ProduceRequestTest#testProduceWithTimestampTooOld
    - ReassignPartitionsCommandTest#testDisallowReplicationFactorChange
    - StreamsGroupHeartbeatRequestTest#testAlterStreamsAssignorNameGroupConfig
    - StreamsGroupHeartbeatRequestTest#testEmptyStreamsGroupId
    - StreamsGroupHeartbeatRequestTest#testInvalidMemberEpoch

- kind: difference
  reason: A regular expression is resolved within the heartbeat that brings it, and not in the background.
  fails_with:
    "Unexpected assignment":
      - AuthorizerIntegrationTest#testConsumerGroupHeartbeatWithRegex
      - AuthorizerIntegrationTest#testConsumerGroupHeartbeatWithRegexWithDifferentMemberAcls
      - AuthorizerIntegrationTest#testConsumerGroupHeartbeatWithRegexWithTopicDescribeAclAddedAndRemoved
    "expected: <1> but was: <2>":
      - ConsumerGroupHeartbeatRequestTest#testConsumerGroupHeartbeatWithRegularExpression

- kind: difference
  reason: Groups, their members, and the topics of a group's offsets are listed in another order.
  fails_with:
    "members=[Member(memberId='member-2'":
      - ConsumerGroupDescribeRequestTest#testConsumerGroupDescribeWithNewGroupCoordinator
    "ListedGroup(":
      - ListGroupsRequestTest#testListGroupsWithNewConsumerGroupProtocol
    "expected: <HashSet(OffsetFetchResponseGroup(":
      - OffsetFetchRequestTest#testMultiGroupsOffsetFetchWithNewConsumerGroupProtocol
      - OffsetFetchRequestTest#testMultiGroupsOffsetFetchWithOldConsumerGroupProtocol

- kind: difference
  reason: A broker that has not seen __consumer_offsets yet answers COORDINATOR_LOAD_IN_PROGRESS.
  fails_with:
    "errorCode=14":
      - StreamsGroupHeartbeatRequestTest#testStreamsGroupHeartbeatIsInaccessibleWhenOffsetTopicNotExist
      - OffsetFetchRequestTest#testGroupErrors

- kind: difference
  reason: A broker also offers the Fetch versions that Kafka 4 has removed, and a controller only those with topic IDs.
  fails_with:
    "unexpected min version for API key 1.":
      - SaslApiVersionsRequestTest#testApiVersionsRequestBeforeSaslHandshakeRequest
      - SaslApiVersionsRequestTest#testApiVersionsRequestWithUnsupportedVersion
    "Fetch(1): 4 to 18":
      - BrokerApiVersionsCommandTest#testBrokerApiVersionsCommandOutput
      - ClusterToolTest#testApiVersionsCommandOutputUsingBrokerServer
      - ClusterToolTest#testApiVersionsCommandOutputUsingController

- kind: difference
  reason: As in Kafka 3.9, a Fetch below version 10 gets no zstd batch.
  fails_with:
    "expected: <0> but was: <76>":
      - FetchRequestTest#testZStdCompressedTopic

- kind: difference
  reason: The names of Kedge's marker files end with .deleted, so that Apache Kafka removes them when it loads a log.
  fails_with:
    "timed out waiting for removing deleted log segment":
      - AlterReplicaLogDirsRequestTest#testAlterReplicaLogDirsRequestWithRetention

- kind: difference
  reason: The assignment interval does not apply to a classic member, which would have to join again.
  fails_with:
    "errorCode=22":
      - ConsumerProtocolMigrationTest#testDowngradeMigrationPolicy

- kind: difference
  reason: The default min.insync.replicas of 1 is not stored as a cluster-wide config.
  fails_with:
    "min.insync.replicas=1}> but was":
      - KRaftClusterTest#testIncrementalAlterConfigs

- kind: difference
  reason: cordoned.log.dirs can be set at every metadata.version, because the balancer uses it too.
  fails_with:
    "expected: <false> but was: <true>":
      - CordonedLogDirsIntegrationTest#testFeatureNotEnabledStaticConfig
    "but nothing was thrown":
      - CordonedLogDirsIntegrationTest#testFeatureNotEnabled

- kind: difference
  reason: A reassignment may leave a replica on a cordoned broker, so that several brokers can be emptied one by one.
  fails_with:
    "but nothing was thrown":
      - CordonedLogDirsIntegrationTest#testAlterPartitionWithCordonedLogDirs

- kind: difference
  reason: kraft.version 1 is accepted only alone in its request.
  fails_with:
    "FeatureCommandTest.java:390":
      - FeatureCommandTest#testDowngradeWithReleaseVersion
    "Could not upgrade metadata.version to 18":
      - FeatureCommandTest#testUpgradeWithReleaseVersion

- kind: difference
  reason: A new group's first record is that of its first generation. Kafka writes one of an empty group before.
  fails_with:
    "expected: <> but was: <consumer>":
      - ConsoleConsumerTest#testGroupMetadataMessageFormatter

- kind: difference
  reason: A node lists only the APIs that it serves at the cluster's feature levels.
  fails_with:
    "API keys in ApiVersionsResponse must match":
      - ApiVersionsRequestTest#testApiVersionsRequestValidationV0ThroughControllerListener
      - ApiVersionsRequestTest#testApiVersionsRequestValidationV0

- kind: difference
  reason: A member of a streams group gets its assignment again if it reports other tasks, because it may have missed a response.
  fails_with:
    "At least one member should have standby tasks":
      - StreamsGroupHeartbeatRequestTest#testDynamicGroupConfig

- kind: limit
  reason: Kedge supports metadata.version 17 to 33.
  fails_with:
    "expected: <34> but was: <33>":
      - ApiVersionsRequestTest#testApiVersionsRequestIncludesUnreleasedApis
      - ApiVersionsRequestTest#testApiVersionsRequestMetadataClusterCheckPass
      - ApiVersionsRequestTest#testApiVersionsRequestThroughControllerListener
      - ApiVersionsRequestTest#testApiVersionsRequest
    "but Kedge supports only 17":
      - AlterUserScramCredentialsRequestTest#testMetadataVersionTooLow
      - BrokerRegistrationRequestTest#shouldRegisterWhenSupportedRangeAndNotMigrating
      - BrokerRegistrationRequestTest#shouldRejectRegistrationWhenFeatureLevelTooHigh
      - BrokerRegistrationRequestTest#shouldRejectRegistrationWithoutFeatureLevels
      - BrokerRegistrationRequestTest#shouldRejectZkMigratingBrokerWhenFeatureLevelDoesNotSupportMigration
      - FeatureCommandTest#testDescribeWithKRaftAndBootstrapControllers
      - FeatureCommandTest#testDescribeWithKRaft
      - FeatureCommandTest#testDescribeWithUnstableApiVersions
      - FeatureCommandTest#testDescribeWithUnstableFeatureVersions
      - FeatureCommandTest#testDowngradeMetadataVersionWithKRaft
      - FeatureCommandTest#testUpgradeMetadataVersionWithKraft
      - KRaftClusterTest#testCreatePartitions[1]
      - KRaftClusterTest#testDirectToControllerCommunicationFailsOnOlderMetadataVersion
      - KRaftClusterTest#testSingleControllerSingleBrokerCluster
      - KRaftClusterTest#testStartupWithNonDefaultKControllerDynamicConfiguration
      - KRaftClusterTest#testTopicDeletedAndRecreatedWhileBrokerIsDown
      - KRaftClusterTest#testUpdateMetadataVersion
    "expected: <7> but was: <17>":
      - ApiVersionsResponseIntegrationTest#testSendV3ApiVersionsRequest
      - ApiVersionsResponseIntegrationTest#testSendV4ApiVersionsRequest
    "max_version_level:34":
      - BootstrapControllersIntegrationTest#testDescribeFeaturesByControllers
      - BootstrapControllersIntegrationTest#testDescribeFeatures

- kind: limit
  reason: Kedge cannot load Java plugins.
  fails_with:
    "timed out after 60 seconds":
      - DescribeStreamsGroupTest#testDescribeStreamsGroups
    "custom":
      - StreamsGroupHeartbeatRequestTest#testAlterStreamsAssignorNameGroupConfigWithCustomAssignor
      - StreamsGroupHeartbeatRequestTest#testDescribeStreamsAssignorNameGroupConfigFallsBackToAssignorName
    "Kedge cannot load":
      - ConsumerGroupCommandAuthorizationTest#testDescribeGroupCliWithGroupDescribe
      - KRaftClusterTest#testAuthorizerFailureFoundInControllerStartup
      - KRaftClusterTest#testReconfigureControllerAuthorizer
      - KRaftClusterTest#testReconfigureControllerClientQuotas

- kind: limit
  reason: Kedge has no tiered storage.
  fails_with:
    "LocalTieredStorage":
      - GetOffsetShellTest#testGetOffsetsByEarliestLocalSpec
      - GetOffsetShellTest#testGetOffsetsByEarliestTieredSpec
      - GetOffsetShellTest#testGetOffsetsByLatestTieredSpec
    "tiered storage is not supported":
      - KRaftClusterTest#testCreateClusterAndCreateTopicWithRemoteLogManagerInstantiation
      - KRaftClusterTest#testRemoteLogManagerInstantiation

- kind: limit
  reason: Kedge ignores group.coordinator.rebalance.protocols.
  fails_with:
    "Could not heartbeat successfully":
      - StreamsGroupHeartbeatRequestTest#testStreamsGroupHeartbeatIsInaccessibleWhenDisabledByStaticGroupCoordinatorProtocolConfig
    "errorCode=35":
      - ConsumerGroupHeartbeatRequestTest#testConsumerGroupHeartbeatIsInaccessibleWhenDisabledByStaticConfig

- kind: limit
  reason: DescribeConfigs omits the broker configs of features that Kedge does not have.
  fails_with:
    "expected: <354> but was":
      - PlaintextAdminIntegrationTest#testDescribeAndAlterConfigs

- kind: limit
  reason: log.dir.failure.timeout.ms is not implemented.
  fails_with:
    "NOT_RUNNING":
      - LogDirFailureTest#testLogDirNotificationTimeout

- kind: jvm
  reason: The test changes loggers that it has created in its own JVM. Kedge has only the loggers that it lists.
  fails_with:
    "Invalid broker logger":
      - ConfigCommandIntegrationTest#testBrokerLoggerConfigUpdate
    "Failed to find expected error":
      - KRaftClusterTest#testSetLog4jConfigurations
    "but was: <org.apache.kafka.common.errors.InvalidConfigurationException>":
      - PlaintextAdminIntegrationTest#testIncrementalAlterConfigsForLog4jLogLevelsDoesNotWorkWithInvalidConfigs

- kind: jvm
  reason: The test reads a dynamic config from the server's KafkaConfig object.
  fails_with:
    "Timeout waiting for topic config":
      - ConfigCommandIntegrationTest#testUpdateBrokerConfigNotAffectedByInvalidConfig
    "expected: <2097152>":
      - DynamicConfigChangeTest#testDynamicGroupCoordinatorConfigChange
      - DynamicConfigChangeTest#testDynamicShareCoordinatorConfigChange

- kind: jvm
  reason: The test reads what a metrics reporter or the Raft client in its own JVM has seen.
  fails_with:
    "expected: not <null>":
      - EndToEndClusterIdTest#testEndToEndWithClassicProtocol
      - EndToEndClusterIdTest#testEndToEndWithConsumerProtocol
    "Assertion failed with an exception":
      - KRaftClusterTest#testSnapshotCount

- kind: jvm
  reason: The test calls a part of Apache Kafka's server that has no equivalent outside the JVM.
  fails_with:
    "needs the JVM: ":
      - AllocateProducerIdsRequestTest#testAllocateProducersIdSentToController
      - AllocateProducerIdsRequestTest#testAllocateProducersIdSentToNonController
      - AlterReplicaLogDirsRequestTest#testAlterReplicaLogDirsRequestErrorCode
      - BootstrapControllersIntegrationTest#testIncrementalAlterConfigsByAllControllersWithDynamicQuorum
      - BootstrapControllersIntegrationTest#testIncrementalAlterConfigsByControllers
      - BootstrapControllersIntegrationTest#testIncrementalAlterConfigsBySingleControllerWithDynamicQuorum
      - BootstrapControllersIntegrationTest#testIncrementalAlterConfigs
      - ClientIdQuotaTest#testThrottledRequest
      - ClientQuotasRequestTest#testAlterIpQuotasRequest
      - ClusterToolTest#testListEndpointsArgumentWithBootstrapServer[2]
      - DescribeLogDirsRequestTest#testDescribeLogDirsRequest
      - DynamicConfigChangeTest#testDynamicGroupConfigChange
      - DynamicConfigChangeTest#testDynamicShareGroupConfigChange
      - DynamicConfigChangeTest#testDynamicTopicConfigChange
      - DynamicConfigChangeTest#testIpQuotaConfigChange
      - DynamicConfigChangeTest#testIpQuotaInitialization
      - DynamicConnectionQuotaTest#testDynamicConnectionQuota
      - DynamicConnectionQuotaTest#testDynamicIpConnectionRateQuota
      - DynamicConnectionQuotaTest#testDynamicListenerConnectionCreationRateQuota
      - DynamicConnectionQuotaTest#testDynamicListenerConnectionQuota
      - GroupCoordinatorIntegrationTest#testCoordinatorFailoverAfterCompactingPartitionWithStreamsGroupDeleted
      - GroupCoordinatorIntegrationTest#testCoordinatorFailoverAfterCompactingPartitionWithStreamsGroupMemberJoiningAndLeaving
      - GroupCoordinatorIntegrationTest#testCoordinatorFailoverAfterCompactingPartitionWithUpgradedSimpleStreamsGroup
      - GroupCoordinatorIntegrationTest#testCoordinatorFailoverAfterCompactingPartitionWithUpgradedStreamsGroupAndTombstoneRemoved
      - GroupCoordinatorIntegrationTest#testCoordinatorFailoverAfterCompactingPartitionWithUpgradedStreamsGroup
      - GroupCoordinatorIntegrationTest#testCoordinatorFailoverCompactingPartitionWithStreamsGroupMemberLeavingAndRejoining
      - GroupCoordinatorIntegrationTest#testCoordinatorFailoverAfterCompactingPartitionWithConsumerGroupDeleted
      - GroupCoordinatorIntegrationTest#testCoordinatorFailoverAfterCompactingPartitionWithConsumerGroupMemberJoiningAndLeaving
      - GroupCoordinatorIntegrationTest#testCoordinatorFailoverAfterCompactingPartitionWithUpgradedConsumerGroupAndTombstoneRemoved
      - GroupCoordinatorIntegrationTest#testCoordinatorFailoverAfterCompactingPartitionWithUpgradedConsumerGroup
      - GroupCoordinatorIntegrationTest#testCoordinatorFailoverAfterCompactingPartitionWithUpgradedSimpleConsumerGroup
      - GroupCoordinatorIntegrationTest#testCoordinatorFailoverCompactingPartitionWithManualOffsetCommitsAndConsumerGroupMemberUnsubscribingAndResubscribing
      - GroupCoordinatorIntegrationTest#testGroupCoordinatorPropagatesOffsetsTopicCompressionCodec
      - KRaftClusterTest#testAbandonedFutureReplicaRecovered_mainReplicaInOfflineLogDir
      - KRaftClusterTest#testAbandonedFutureReplicaRecovered_mainReplicaInOnlineLogDir
      - KRaftClusterTest#testControllerFailover
      - KRaftClusterTest#testCreateClusterAndPerformReassignment
      - KRaftClusterTest#testDescribeQuorumRequestToControllers
      - KRaftClusterTest#testRegisteredControllerEndpoints
      - KRaftClusterTest#testTimedOutHeartbeats
      - KRaftClusterTest#testUnregisterBroker
      - LeaderEpochIntegrationTest#shouldAddCurrentLeaderEpochToMessagesAsTheyAreWrittenToLeader
      - LogDirFailureTest#testReplicaFetcherThreadAfterLogDirFailureOnFollower
      - LogManagerIntegrationTest#testIOExceptionOnLogSegmentCloseResultsInRecovery
      - LogManagerIntegrationTest#testRestartBrokerNoErrorIfMissingPartitionMetadata
      - LogOffsetTest#testFetchOffsetByTimestampForMaxTimestampAfterTruncate
      - LogOffsetTest#testFetchOffsetByTimestampForMaxTimestampWithEmptyLog
      - LogOffsetTest#testFetchOffsetByTimestampForMaxTimestampWithUnorderedTimestamps
      - LogOffsetTest#testGetOffsetsAfterDeleteRecords
      - LogOffsetTest#testGetOffsetsBeforeEarliestTime
      - LogOffsetTest#testGetOffsetsBeforeLatestTime
      - LogRecoveryTest#testHWCheckpointNoFailuresMultipleLogSegments
      - LogRecoveryTest#testHWCheckpointNoFailuresSingleLogSegment
      - LogRecoveryTest#testHWCheckpointWithFailuresMultipleLogSegments
      - LogRecoveryTest#testHWCheckpointWithFailuresSingleLogSegment
      - MetadataRequestTest#testAliveBrokersWithNoTopics[2]
      - MetadataRequestTest#testIsrAfterBrokerShutDownAndJoinsBack[2]
      - MinInSyncReplicasConfigTest#testDefaultKafkaConfig
      - PlaintextAdminIntegrationTest#testCreateTopicsReturnsConfigs
      - PlaintextAdminIntegrationTest#testGroupConfigEvaluatedAfterBrokerRestart
      - PlaintextAdminIntegrationTest#testNullConfigs
      - ReplicationQuotasTest#shouldBootstrapTwoBrokersWithFollowerThrottle
      - ReplicationQuotasTest#shouldBootstrapTwoBrokersWithLeaderThrottle
      - ReplicationQuotasTest#shouldThrottleOldSegments
      - ResetConsumerGroupOffsetTest#testResetOffsetsWithPartitionNoneLeader
      - TopicCommandTest#testDescribeUnavailablePartitions[2]
      - TopicCommandTest#testDescribeUnderMinIsrPartitions[2]
      - TopicCommandTest#testDescribeUnderReplicatedPartitions[2]
      - TransactionsTest#testAbortTransactionTimeout
      - TransactionsTest#testCommitTransactionTimeout
      - TransactionsTest#testFailureToFenceEpochWithTV1
      - TransactionsTest#testFailureToFenceEpochWithTV2
      - TransactionsTest#testInitTransactionsTimeout
      - TransactionsTest#testRecoveryFromEpochOverflow
      - TransactionsTest#testSendOffsetsToTransactionTimeout
      - UncleanLeaderElectionTest#testTopicUncleanLeaderElectionEnableWithAlterTopicConfigsClassic[2]
      - UncleanLeaderElectionTest#testTopicUncleanLeaderElectionEnableWithAlterTopicConfigsConsumer[2]
      - UncleanLeaderElectionTest#testUncleanLeaderElectionDisabledByTopicOverrideClassic[2]
      - UncleanLeaderElectionTest#testUncleanLeaderElectionDisabledByTopicOverrideConsumer[2]
      - UncleanLeaderElectionTest#testUncleanLeaderElectionDisabledClassic[2]
      - UncleanLeaderElectionTest#testUncleanLeaderElectionDisabledConsumer[2]
      - UncleanLeaderElectionTest#testUncleanLeaderElectionEnabledByTopicOverrideClassic[2]
      - UncleanLeaderElectionTest#testUncleanLeaderElectionEnabledByTopicOverrideConsumer[2]
      - UncleanLeaderElectionTest#testUncleanLeaderElectionEnabledClassic[2]
      - UncleanLeaderElectionTest#testUncleanLeaderElectionEnabledConsumer[2]
      - UserClientIdQuotaTest#testThrottledRequest
      - UserQuotaTest#testThrottledRequest

- kind: not-run
  reason: The test expects a call with a timeout of 1 ms to fail. Whether Kedge answers within that time depends on the machine.
  tests:
    - DescribeConsumerGroupTest#testDescribeGroupMembersWithShortInitializationTimeout
    - DescribeConsumerGroupTest#testDescribeGroupOffsetsWithShortInitializationTimeout
    - DescribeConsumerGroupTest#testDescribeGroupStateWithShortInitializationTimeout
    - DescribeConsumerGroupTest#testDescribeGroupWithShortInitializationTimeout

- kind: not-run
  reason: The test needs a broker's metadata image. Before that, it can find a controller not registered yet, which depends on timing.
  tests:
    - KRaftClusterTest#testUnregisterController

- kind: not-run
  reason: The test stops a partition's leader or follower. By chance, that is the broker of a combined node, which a process cannot stop alone.
  tests:
    - DescribeConsumerGroupTest#testDescribeConsumerGroupWithoutLeaders
    - MetadataRequestTest#testReplicaDownResponse[2]
    - TransactionsTest#testBumpTransactionalEpochWithTV2Disabled
    - TransactionsTest#testBumpTransactionalEpochWithTV2Enabled

