//! Every bound of the server that no Kafka key sets, in one place, asserted against the others.

use std::time::Duration;

/// The first read of a frame takes up to this: most requests, and the answers to a follower of quiet partitions, are whole then.
pub const FIRST_READ_BYTES: usize = 512;
/// Frames up to this size are not counted in the frame budget: `max.connections` bounds them.
pub const FREE_FRAME_BYTES: usize = 16 * 1024;
/// A frame that claims at most this much gets its buffer in one step; a longer one grows with the bytes that arrive.
pub const TRUSTED_FRAME_BYTES: usize = 1024 * 1024;
/// The same for a response. It is above the default of `replica.fetch.response.max.bytes`, because growing copies.
pub const TRUSTED_RESPONSE_BYTES: usize = 16 * 1024 * 1024;
/// Encoded pieces of a response up to this size are joined into one write.
pub const JOINED_PART_BYTES: usize = 64 * 1024;
/// No further Produce request is read from a connection while requests of this total size wait for replication.
pub const PIPELINE_BYTES_MAX: usize = 8 * 1024 * 1024;
/// A request or a metadata response of this size can take milliseconds to process, so its thread hands its other tasks over first.
pub const LARGE_MESSAGE_BYTES: usize = 64 * 1024;
/// Smallest legal request: key, version and correlation id.
pub const REQUEST_HEADER_MIN_BYTES: usize = 8;
/// Bytes of partly and wholly read frames that all connections together may hold, in KiB (`queued.max.request.bytes` when unset).
pub const FRAME_BUDGET_KIB: usize = 1024 * 1024;
/// Bytes of large responses that may wait to be sent before further ones have to wait.
pub const RESPONSE_BUDGET_BYTES: usize = 256 * 1024 * 1024;
/// How long a connection waits for a share of the frame budget before it is closed.
pub const FRAME_BUDGET_WAIT: Duration = Duration::from_secs(10);
/// While the budget is used up, a frame with a share of it must grow by [`FREE_FRAME_BYTES`] in this time, or its connection is closed.
/// The same time applies to a client that reads nothing of a response while the response budget is used up.
pub const FRAME_STALL_MAX: Duration = Duration::from_secs(4);
/// Largest request of the node API. Parsing JSON takes many times its size.
pub const NODE_REQUEST_BYTES_MAX: usize = 256 * 1024;
/// The same for a sender without any permission on the cluster, whose request is parsed only to name the missing permission.
pub const UNAUTHORIZED_NODE_REQUEST_BYTES_MAX: usize = 4096;
/// How long a client may take to hear that its TLS connection ends.
pub const FAREWELL_MAX: Duration = Duration::from_secs(1);
/// Bytes of a file that are handed to one `sendfile` call.
pub const SENDFILE_STEP_BYTES: usize = 512 * 1024;
/// Bytes of a file that are read at once where this process encrypts: what TLS takes in one go, and the processor's cache holds.
pub const COPY_STEP_BYTES: usize = 64 * 1024;
/// A TLS connection goes to the kernel when as many bytes of a file are to be sent at once: for fewer `sendfile` saves nothing.
pub const KERNEL_TLS_FROM_BYTES: u32 = 64 * 1024;
/// Bytes of frames that all unauthenticated connections may hold together, in KiB: clients must not wait for them.
pub const LOGIN_BUDGET_KIB: usize = 64 * 1024;
/// How long a client may take for its TLS handshake, and then to authenticate.
pub const LOGIN_TIMEOUT: Duration = Duration::from_secs(30);

const _: () = assert!(FREE_FRAME_BYTES < TRUSTED_FRAME_BYTES);
const _: () = assert!(TRUSTED_FRAME_BYTES < FRAME_BUDGET_KIB * 1024);
const _: () = assert!(2 * FRAME_STALL_MAX.as_secs() < FRAME_BUDGET_WAIT.as_secs());
