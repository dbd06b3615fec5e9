//! How much memory decoding a request may take.
//!
//! The default is 4 × the frame + 64 KiB. A batch of short names needs more: a string takes 24 bytes plus its text. So admin requests get the
//! budget of a response, 64 × their size. A listener decodes none of them before the client has authenticated.

use kedge_protocol::{ApiKey, wire::Decoder};

/// Larger requests keep the default, so that none takes more memory than a frame of 16 MiB may.
const ADMIN_REQUEST_BYTES_MAX: usize = 1 << 20;

/// The APIs in which an admin client names any number of topics, groups, users or ACLs.
const BATCHED_ADMIN_APIS: &[ApiKey] = &[
    ApiKey::ALTER_CLIENT_QUOTAS,
    ApiKey::ALTER_CONFIGS,
    ApiKey::ALTER_PARTITION_REASSIGNMENTS,
    ApiKey::ALTER_REPLICA_LOG_DIRS,
    ApiKey::ALTER_USER_SCRAM_CREDENTIALS,
    ApiKey::CONSUMER_GROUP_DESCRIBE,
    ApiKey::CREATE_ACLS,
    ApiKey::CREATE_PARTITIONS,
    ApiKey::CREATE_TOPICS,
    ApiKey::DELETE_ACLS,
    ApiKey::DELETE_GROUPS,
    ApiKey::DELETE_RECORDS,
    ApiKey::DELETE_TOPICS,
    ApiKey::DESCRIBE_CONFIGS,
    ApiKey::DESCRIBE_DELEGATION_TOKEN,
    ApiKey::DESCRIBE_GROUPS,
    ApiKey::DESCRIBE_LOG_DIRS,
    ApiKey::DESCRIBE_PRODUCERS,
    ApiKey::DESCRIBE_TOPIC_PARTITIONS,
    ApiKey::DESCRIBE_TRANSACTIONS,
    ApiKey::DESCRIBE_USER_SCRAM_CREDENTIALS,
    ApiKey::ELECT_LEADERS,
    ApiKey::FIND_COORDINATOR,
    ApiKey::INCREMENTAL_ALTER_CONFIGS,
    ApiKey::LEAVE_GROUP,
    ApiKey::LIST_PARTITION_REASSIGNMENTS,
    ApiKey::OFFSET_DELETE,
];

/// Gives a decoder that is positioned at a request's body the budget of that API.
pub fn for_request(api_key: ApiKey, mut input: Decoder) -> Decoder {
    if BATCHED_ADMIN_APIS.contains(&api_key) && input.remaining() <= ADMIN_REQUEST_BYTES_MAX {
        Decoder::for_response(input.take_rest())
    } else {
        input
    }
}
