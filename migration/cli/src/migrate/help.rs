//! The examples and exit codes at the end of each `--help`.

pub(super) const PLAN: &str = r"Examples:
  kedge migrate plan --zookeeper zk1:2181/kafka
  kedge migrate plan --from /etc/kafka/server.properties --route apache-brokers \
      --voters 3001@ctl1:9093,3002@ctl2:9093,3003@ctl3:9093 --out plan

Exit codes: 0 the route is possible, 2 possible with warnings, 3 blocked, 4 could not read the cluster or write the files.";

pub(super) const RUN: &str = r"Examples:
  # Check the hosts, and show the steps
  kedge migrate run plan
  # Migrate, or continue after an interruption
  kedge migrate run plan --execute --cluster MkU3OEVBNTcwNTJENDM2Qg
  # Afterwards, free the nodes from ZooKeeper's units and from the old files
  kedge migrate run plan --execute --cluster MkU3OEVBNTcwNTJENDM2Qg --approve clean-up
  # Return to the original programs and files
  kedge migrate run plan --back --execute --cluster MkU3OEVBNTcwNTJENDM2Qg

Without --command-config and --controller-config, it uses the files of the plan.

Exit codes: 0 done or possible, 3 refused or paused by a failure, 4 unknown outcome, 5 a step needs approval. It is always safe to repeat.";

pub(super) const REHEARSE: &str = "Examples:
  kedge migrate rehearse --zookeeper zk1:2181/kafka
  kedge migrate rehearse --from /etc/kafka/server.properties --json

The rehearsal's metadata log is written to a private directory in TMPDIR, and deleted at the end.

Exit codes: 0 passed, 2 passed with warnings, 3 failed, 4 could not run.";

pub(super) const SAFE_TO_RESTART: &str = "Examples:
  kedge migrate safe-to-restart 2 --bootstrap-server kafka1:9092,kafka2:9092 --wait
  kedge migrate safe-to-restart 3001 --bootstrap-server kafka1:9092 --bootstrap-controller ctl1:9093,ctl2:9093

It needs Describe on the cluster, and Describe and DescribeConfigs on all topics. If the node is a voter, the command
also connects to the controller listeners.

Exit codes: 0 safe, 3 not safe, 4 could not check.";

pub(super) const MONITOR: &str = "Examples:
  kedge migrate monitor --bootstrap-controller ctl1:9093 --canary on --guard-rails on
  kedge migrate monitor --bootstrap-controller ctl1:9093

Exit codes: 0 success, 3 refused or the canary does not work, 4 no answer or unknown outcome (safe to repeat).";

pub(super) const REPORT: &str = r"Examples:
  kedge migrate report --bootstrap-controller ctl1:9093 --out migration-report
  kedge migrate report --bootstrap-controller ctl1:9093 --out migration-report --sign id_ed25519

To check a signature, list the signer's name and public key in a file allowed_signers, and run:
  ssh-keygen -Y verify -f allowed_signers -I NAME -n kedge-report -s migration-report.json.sig < migration-report.json

Exit codes: 0 success, 3 refused, 4 no answer, or a file could not be written or signed.";

pub(super) const PREFLIGHT: &str = "Examples:
  kedge migrate preflight --zookeeper zk1:2181/kafka
  kedge migrate preflight --zookeeper zk1:2181/kafka --bootstrap-controller ctl1:9093

Exit codes: 0 ready, 2 warnings only, 3 blocked, 4 could not check.";

pub(super) const CENSUS: &str = "Example:
  kedge migrate census --bootstrap-server kafka1:9092 --zookeeper zk1:2181/kafka

Exit codes: 0 none found, 2 old clients or ZooKeeper-based consumers found, 4 could not check.";

pub(super) const PREPARE: &str = r"Examples:
  kedge migrate prepare --zookeeper zk1:2181/kafka --on-brokers 1,2,3
  kedge migrate prepare --zookeeper zk1:2181/kafka --on-brokers 1:9095,2:9095,3:9095 \
      --execute --cluster MkU3OEVBNTcwNTJENDM2Qg

Exit codes: 0 success, 3 refused or not completed, 4 no answer or unknown outcome (safe to repeat).";

pub(super) const DISMISS: &str = "Example:
  kedge migrate dismiss --zookeeper zk1:2181/kafka --execute --cluster MkU3OEVBNTcwNTJENDM2Qg

Exit codes: 0 success, 3 refused or not completed, 4 no answer or unknown outcome (safe to repeat).";

pub(super) const CONFIG: &str = "Examples:
  kedge migrate config --bootstrap-controller kafka1:9093 --from server.properties
  kedge migrate config --bootstrap-controller kafka1:9093 --from server.properties --write kraft.properties

Run it on the node's own host. Settings from --override or from environment variables are not included.

For a Kedge node, run it after kedge migrate finalize. For an Apache Kafka broker, run it after kedge migrate start.
Before the finalization, it writes no file if Apache Kafka 4 would reject that file or the cluster's configs.

Exit codes: 0 success, 3 refused, 4 no answer, or a file could not be read, converted or written.";

pub(super) const START: &str = r"Examples:
  kedge migrate start --bootstrap-controller ctl1:9093 --zookeeper zk1:2181/kafka
  kedge migrate start --bootstrap-controller ctl1:9093 --zookeeper zk1:2181/kafka \
      --execute --cluster MkU3OEVBNTcwNTJENDM2Qg --wait

Exit codes: 0 success, 3 refused or not completed, 4 no answer or unknown outcome (safe to repeat).";

pub(super) const STATUS: &str = "Examples:
  kedge migrate status --bootstrap-controller ctl1:9093
  kedge migrate status --plan plan
  kedge migrate status --from controller.properties --watch";

pub(super) const VERIFY: &str = "Example:
  kedge migrate verify --bootstrap-controller ctl1:9093 --out verify.json

Exit codes: 0 equal, 1 different, 2 not comparable or no answer.";

pub(super) const ROLLBACK: &str = r"Examples:
  kedge migrate rollback --bootstrap-controller ctl1:9093
  kedge migrate rollback --bootstrap-controller ctl1:9093 \
      --execute --cluster MkU3OEVBNTcwNTJENDM2Qg --wait

Exit codes: 0 success, 3 refused or not completed, 4 no answer or unknown outcome (safe to repeat).";

pub(super) const FINALIZE: &str = r"Examples:
  kedge migrate finalize --bootstrap-controller ctl1:9093
  kedge migrate finalize --bootstrap-controller ctl1:9093 \
      --execute --cluster MkU3OEVBNTcwNTJENDM2Qg --wait

Exit codes: 0 success, 3 refused or not completed, 4 no answer or unknown outcome (safe to repeat).";

pub(super) const UNDO: &str = r"Examples:
  kedge migrate undo --bootstrap-controller ctl1:9093 --zookeeper zk1:2181/kafka
  kedge migrate undo --bootstrap-controller ctl1:9093 --zookeeper zk1:2181/kafka \
      --execute --cluster MkU3OEVBNTcwNTJENDM2Qg --wait

Exit codes: 0 success, 3 refused or not completed, 4 no answer or unknown outcome (safe to repeat).";

pub(super) const HOLD: &str = r#"Example:
  kedge migrate hold "testing until Friday" --bootstrap-controller ctl1:9093"#;

pub(super) const RESUME: &str = "Example:
  kedge migrate resume --bootstrap-controller ctl1:9093";

pub(super) const ACKNOWLEDGE: &str = "Example:
  kedge migrate acknowledge --bootstrap-controller ctl1:9093";

pub(super) const HOST: &str = "Example:
  kedge migrate host

kedge migrate run starts this command, and sends its requests to standard input. Their format is private.

Exit codes: 0 the input has ended, 1 the output was closed.";
