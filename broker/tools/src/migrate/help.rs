//! The examples and exit codes at the end of each `--help`.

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

Exit codes: 0 success, 3 refused, 4 no answer or a file could not be read or written.";

pub(super) const START: &str = r"Examples:
  kedge migrate start --bootstrap-controller ctl1:9093 --zookeeper zk1:2181/kafka
  kedge migrate start --bootstrap-controller ctl1:9093 --zookeeper zk1:2181/kafka \
      --execute --cluster MkU3OEVBNTcwNTJENDM2Qg --wait

Exit codes: 0 success, 3 refused or not completed, 4 no answer or unknown outcome (safe to repeat).";

pub(super) const STATUS: &str = "Examples:
  kedge migrate status --bootstrap-controller ctl1:9093
  kedge migrate status --from controller.properties --watch";

pub(super) const VERIFY: &str = "Example:
  kedge migrate verify --bootstrap-controller ctl1:9093 --json verify.json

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
