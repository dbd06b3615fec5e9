//! The examples at the end of each command's `--help`. The tests in `reference.rs` parse them and copy them to `docs/cli.md`.

pub(super) const KEDGE: &str = r"Examples:
  kedge migrate plan --zookeeper zk1:2181/kafka
  kedge server config/server.properties
  kedge status --bootstrap-server localhost:9092
  kedge topics --bootstrap-server localhost:9092 --list";

pub(super) const SERVER: &str = r"Examples:
  # Start a single node for testing, on localhost:9092
  kedge server
  # Check a configuration file without starting the node
  kedge server config/server.properties --check-config
  # Start a node with one property overridden
  kedge server config/server.properties --override log.dirs=/var/lib/kedge";

pub(super) const ROLLING: &str = r"Examples:
  kedge rolling inventory --bootstrap-server kafka1:9092 --out cluster
  kedge rolling upgrade cluster";

pub(super) const STORAGE: &str = r#"Examples:
  # Generate a cluster ID once, and format every node with it
  CLUSTER_ID=$(kedge storage random-uuid)
  kedge storage format --cluster-id "$CLUSTER_ID" --config config/kraft/server.properties
  # Check the result
  kedge storage info --config config/kraft/server.properties"#;

pub(super) const DUMP_LOG: &str = r"Examples:
  # Print the records in a log segment
  kedge dump-log --print-data-log --files orders-0/00000000000000000000.log
  # Decode committed offsets
  kedge dump-log --offsets-decoder --files __consumer_offsets-7/00000000000000000000.log";

pub(super) const METADATA_QUORUM: &str = r"Examples:
  # Show which controller is active
  kedge metadata-quorum --bootstrap-server localhost:9092 describe --status
  # Show the lag of each voter and observer
  kedge metadata-quorum --bootstrap-controller localhost:9093 describe --replication
  # Back up the metadata
  kedge metadata-quorum --bootstrap-controller localhost:9093 backup --out metadata.backup
  # On a stopped controller, preview the recovery of a quorum that has lost its majority
  kedge metadata-quorum --bootstrap-server localhost:9092 recover --config controller.properties";

pub(super) const BACKUP: &str = r"Examples:
  # Take a backup
  kedge metadata-quorum --bootstrap-controller localhost:9093 backup --out metadata.backup
  # Verify it, and show how far it is behind the cluster
  kedge metadata-quorum --bootstrap-controller localhost:9093 backup --verify metadata.backup
  # From a timer: add a backup to a directory, and keep the last 48
  kedge metadata-quorum --bootstrap-controller localhost:9093 backup --out-dir /var/lib/kedge-backup

With --describe and --verify, the exit code is 0 if the file has passed, 2 if there is a warning, 3 if the file cannot be used or belongs
to another cluster, and 4 if the cluster could not be asked. An invalid command line gives 1.";

pub(super) const TOPICS: &str = r"Examples:
  # Create a topic
  kedge topics --bootstrap-server localhost:9092 --create --topic orders --partitions 6 --replication-factor 3
  # Show the under-replicated partitions of all topics
  kedge topics --bootstrap-server localhost:9092 --describe --under-replicated-partitions";

pub(super) const CONFIGS: &str = r"Examples:
  # Set the retention of a topic to one day
  kedge configs --bootstrap-server localhost:9092 --alter --topic orders --add-config retention.ms=86400000
  # Show all configs of broker 1
  kedge configs --bootstrap-server localhost:9092 --describe --broker 1 --all";

pub(super) const ACLS: &str = r"Examples:
  # Allow a user to produce to a topic
  kedge acls --bootstrap-server localhost:9092 --add --allow-principal User:alice --producer --topic orders
  # List all ACLs that affect a topic
  kedge acls --bootstrap-server localhost:9092 --list --topic orders --resource-pattern-type match";

pub(super) const DELEGATION_TOKENS: &str = r"Examples:
  # Create a token for the user that client.properties authenticates as
  kedge delegation-tokens --bootstrap-server localhost:9092 --command-config client.properties \
    --create --max-life-time-period -1
  # List tokens
  kedge delegation-tokens --bootstrap-server localhost:9092 --command-config client.properties --describe";

pub(super) const PRODUCE: &str = r"Examples:
  # Send each line of a file as a record
  kedge produce --bootstrap-server localhost:9092 --topic orders < orders.txt
  # Type records in the form KEY:VALUE
  kedge produce --bootstrap-server localhost:9092 --topic orders --property parse.key=true --property key.separator=:

A record that fails is reported on standard error, and the others are still sent. The exit code is then 1.";

pub(super) const CONSUME: &str = r"Examples:
  # Print all records of a topic, with their keys, and wait for more
  kedge consume --bootstrap-server localhost:9092 --topic orders --from-beginning --property print.key=true
  # Print the record at offset 42 of partition 0
  kedge consume --bootstrap-server localhost:9092 --topic orders --partition 0 --offset 42 --max-messages 1";

pub(super) const PRODUCER_PERF_TEST: &str = r"Examples:
  # Send a million records of 1 KiB as fast as possible
  kedge producer-perf-test --topic test --num-records 1000000 --record-size 1024 --throughput -1 \
    --producer-props bootstrap.servers=localhost:9092 acks=all linger.ms=5";

pub(super) const CONSUMER_PERF_TEST: &str = r"Examples:
  # Read a million records from the beginning of a topic
  kedge consumer-perf-test --bootstrap-server localhost:9092 --topic test --messages 1000000";

pub(super) const E2E_LATENCY: &str = r"Examples:
  # Send and read 10,000 records of 100 bytes, one at a time, with acks=all
  kedge e2e-latency localhost:9092 test 10000 all 100";

pub(super) const GROUPS: &str = r"Examples:
  # Show the lag of a group
  kedge groups --bootstrap-server localhost:9092 --describe --group billing
  # Preview an offset reset; replace --dry-run with --execute to apply it
  kedge groups --bootstrap-server localhost:9092 --reset-offsets --group billing --topic orders --to-earliest --dry-run";

pub(super) const TRANSACTIONS: &str = r"Examples:
  # Find hanging transactions on broker 1
  kedge transactions --bootstrap-server localhost:9092 find-hanging --broker-id 1
  # Abort one of them
  kedge transactions --bootstrap-server localhost:9092 abort --topic orders --partition 0 --start-offset 42";

pub(super) const DELETE_RECORDS: &str = r#"Example:
  # Delete the records before offset 42 in partition 0 of orders
  echo '{"version":1,"partitions":[{"topic":"orders","partition":0,"offset":42}]}' > offsets.json
  kedge delete-records --bootstrap-server localhost:9092 --offset-json-file offsets.json"#;

pub(super) const FEATURES: &str = r"Examples:
  # Show the feature levels
  kedge features --bootstrap-server localhost:9092 describe
  # Check whether the new consumer group protocol can be enabled
  kedge features --bootstrap-server localhost:9092 upgrade --feature group.version=1 --dry-run";

pub(super) const BROKER_API_VERSIONS: &str = r"Example:
  kedge broker-api-versions --bootstrap-server localhost:9092";

pub(super) const CLUSTER: &str = r"Examples:
  # Show the cluster ID
  kedge cluster cluster-id --bootstrap-server localhost:9092
  # Unregister broker 4, after it has been drained and stopped
  kedge cluster unregister --bootstrap-server localhost:9092 --id 4";

pub(super) const GET_OFFSETS: &str = r"Examples:
  # Show the latest offset of each partition of a topic
  kedge get-offsets --bootstrap-server localhost:9092 --topic orders
  # Show the earliest offsets of partitions 0, 1 and 2
  kedge get-offsets --bootstrap-server localhost:9092 --topic-partitions orders:0-3 --time earliest";

pub(super) const LOG_DIRS: &str = r"Example:
  # Show the replicas of a topic on brokers 1 and 2
  kedge log-dirs --bootstrap-server localhost:9092 --describe --broker-list 1,2 --topic-list orders";

pub(super) const SCRUB: &str = r"Examples:
  # Check all logs, repair what is damaged, and wait for the result
  kedge scrub --bootstrap-server localhost:9092
  # Show the known damage of one topic
  kedge scrub --bootstrap-server localhost:9092 --topic orders --describe
  # Show which damaged records of a partition would have to be given up
  kedge scrub --bootstrap-server localhost:9092 --topic orders --partition 0 --accept-loss
  # Check the controllers' metadata files
  kedge scrub --bootstrap-controller localhost:9093

The exit code is 1 if damage is left, or if a replica was not checked. The brokers go on if the command is interrupted.";

pub(super) const LEADER_ELECTION: &str = r"Example:
  # Return the leadership of all partitions to their preferred replicas
  kedge leader-election --bootstrap-server localhost:9092 --election-type preferred --all-topic-partitions";

pub(super) const REASSIGN: &str = r"Examples:
  # Propose an assignment on brokers 1, 2 and 3; the last line of the output is the plan
  kedge reassign --bootstrap-server localhost:9092 --generate --topics-to-move-json-file topics.json \
    --broker-list 1,2,3 | tail -n 1 > plan.json
  # Start the reassignment, throttled to 50 MB/s
  kedge reassign --bootstrap-server localhost:9092 --execute --reassignment-json-file plan.json --throttle 50000000
  # Repeat until the reassignment is complete; this also removes the throttle
  kedge reassign --bootstrap-server localhost:9092 --verify --reassignment-json-file plan.json";

pub(super) const BALANCE: &str = r"Examples:
  # Preview the reassignments, and then enable automatic rebalancing
  kedge balance plan --bootstrap-server localhost:9092
  kedge balance start --bootstrap-server localhost:9092
  # Drain broker 4, and check the progress
  kedge balance start --bootstrap-server localhost:9092 --drain 4
  kedge balance status --bootstrap-server localhost:9092";

pub(super) const SUPPORT_BUNDLE: &str = r"Examples:
  # The cluster, and every host of a plan
  kedge support-bundle --plan plan
  # The cluster, and the node on this host
  kedge support-bundle --bootstrap-server kafka1:9092 --config /etc/kedge/server.properties

It changes nothing, and works while nodes are down or a run is in progress. docs/support-bundle.md lists the contents.

Exit codes: 0 complete, 2 some parts are missing, 3 the archive could not be written, 4 nothing could be collected.";

pub(super) const HANDOVER: &str = r"Examples:
  # List what would break under Apache Kafka 4
  kedge handover check --bootstrap-controller ctl1:9093
  # Show what runs on each voter, and the next step
  kedge handover status --bootstrap-controller ctl1:9093";

pub(super) const MIGRATE: &str = r"Examples:
  # Compare the routes, and write a runbook for this cluster
  kedge migrate plan --from server.properties --out plan
  # Check the hosts, and show the steps of that plan
  kedge migrate run plan
  # Check whether the cluster can be migrated
  kedge migrate preflight --zookeeper zk1:2181/kafka --bootstrap-controller ctl1:9093
  # Show the steps of the migration without starting it
  kedge migrate start --zookeeper zk1:2181/kafka --bootstrap-controller ctl1:9093
  # Show the state of the migration
  kedge migrate status --bootstrap-controller ctl1:9093

The variables KEDGE_BOOTSTRAP_CONTROLLER, KEDGE_ZOOKEEPER, KEDGE_COMMAND_CONFIG and KEDGE_CONTROLLER_CONFIG stand in for the options
of the same names. With --from or --bootstrap-server, the first two are ignored.";

pub(super) const STATUS: &str = r"Examples:
  kedge status --bootstrap-server kafka1:9092,kafka2:9092
  kedge status --bootstrap-controller ctl1:9093,ctl2:9093 --watch
  kedge status --plan plan --json

It works with Kedge and with Apache Kafka, changes nothing, and answers within five seconds. It needs Describe on the
cluster. Apache Kafka brokers also require Describe and DescribeConfigs on all topics, and in ZooKeeper mode
DescribeConfigs on the cluster. The command connects to the brokers, and to the controller listeners or ZooKeeper.

Exit codes: 0 healthy, 2 warning, 3 critical, 4 unknown: a part could not be checked.";

pub(super) const SAFE_TO_RESTART: &str = r"Example:
  kedge safe-to-restart 2 --bootstrap-server kafka1:9092,kafka2:9092 --wait

This is the same command as kedge migrate safe-to-restart. It also serves rolling restarts and upgrades.

It needs Describe on the cluster, and Describe and DescribeConfigs on all topics. If the node is a voter, the command
also connects to the controller listeners.

Exit codes: 0 safe, 3 not safe, 4 could not check.";
