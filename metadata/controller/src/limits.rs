//! Every bound of the controller, in one place.

/// Partitions that one CreateTopics or CreatePartitions request may add (Kafka 4.x enforces the same number).
pub const PARTITIONS_PER_REQUEST_MAX: usize = 10_000;

/// Metadata records in one batch of the log; a unit must fit one batch.
pub const RECORDS_PER_BATCH_MAX: usize = 10_000;

/// Elections that one pass of a periodic scan may make.
pub const ELECTIONS_PER_PASS_MAX: usize = 1_000;

/// Replicas that one AssignReplicasToDirs request may name.
pub const DIRECTORY_ASSIGNMENTS_PER_REQUEST_MAX: usize = 2_250;

/// Length of a topic name; directory names must stay below 255 with the partition's number.
pub const TOPIC_NAME_LENGTH_MAX: usize = 249;

/// Characters in a dynamic config's value.
pub const CONFIG_VALUE_LENGTH_MAX: usize = i16::MAX as usize;

/// Bytes in a principal of a delegation token, with its type: the longest string that a metadata record holds.
pub const PRINCIPAL_BYTES_MAX: usize = i16::MAX as usize;

/// Bytes of the entries in one znode. This leaves room below `jute.maxbuffer` (1 MiB) for the path and the document's fixed fields.
pub const ZNODE_CONTENT_BYTES_MAX: usize = 1_000_000;

/// Bytes in the name of a znode. Znodes are read in batches, and the paths of a batch must fit `jute.maxbuffer` together.
pub const ZNODE_NAME_BYTES_MAX: usize = 4_096;

const _: () = assert!(PARTITIONS_PER_REQUEST_MAX <= RECORDS_PER_BATCH_MAX);
const _: () = assert!(ELECTIONS_PER_PASS_MAX <= RECORDS_PER_BATCH_MAX);
