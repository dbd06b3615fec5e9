//! What ZooKeeper can store: the names and the sizes of znodes.
//!
//! During a migration the quorum commits a change before it is mirrored. A change that ZooKeeper then rejects would stop the mirror, and
//! with it rollback and finalization. So requests are checked here while ZooKeeper holds or mirrors the metadata.
//!
//! The sizes are those of the entries in Kafka's JSON documents. The tests of `kedge-server` compare them with the real encoders.

use std::collections::BTreeMap;

use kedge_config_schema as config_schema;
use kedge_metadata_state::{
    Authority, BrokerId, ErrorCode, Image, PartitionId, TopicId,
    acl::{Operation, Permission},
    image::{PartitionImage, TopicImage},
    records::{
        AccessControlEntryRecord, DelegationTokenRecord, PartitionChangeRecord, PartitionRecord,
        UserScramCredentialRecord,
    },
    undo,
};

use crate::{
    ApiError, ApiResult, acls,
    limits::{ZNODE_CONTENT_BYTES_MAX, ZNODE_NAME_BYTES_MAX},
};

/// An upper bound for the salt, the initialization vector and the parameters that are stored with an encrypted password.
const PASSWORD_OVERHEAD_BYTES: usize = 1024;

/// Whether ZooKeeper holds or mirrors the metadata.
pub(crate) fn apply_to(image: &Image) -> bool {
    image.dialect.authority == Authority::ZooKeeper || undo::is_migration_open(image)
}

/// The existing metadata that exceeds these limits, one line each. A finalized cluster has accepted it without a check.
pub fn violations(image: &Image) -> Vec<String> {
    let mut found = Vec::new();
    let mut check = |kind: &str, name: &str, result: ApiResult<()>| {
        found.extend(result.err().map(|error| format!("{kind} {name:.255}: {}", error.message.unwrap_or_default())));
    };
    for topic in image.topics.by_id.values() {
        check("topic", &topic.name, check_size("The replica assignment of this topic", 0, topic_bytes(topic)));
    }
    for (resource, configs) in &image.configs.by_resource {
        let entries = configs.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        check("configs of", &resource.resource_name, check_configs([], entries));
    }
    let mut acls: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for acl in image.security.acls.values() {
        acls.entry(acls::pattern(acl)).or_default().push(acl);
    }
    for ((_, _, name), acls) in acls {
        check("ACLs of", name, check_name(name).and_then(|()| check_acls(&acls)));
    }
    for ((user, _), credential) in &image.security.scram {
        check("user", user, check_entity_name(user).and_then(|()| check_credentials([credential].into_iter())));
    }
    for (entity, _) in image.security.client_quotas.keys() {
        for name in entity.iter().filter_map(|(_, name)| name.as_deref()) {
            check("quota of", name, check_entity_name(name));
        }
    }
    for token in image.security.delegation_tokens.values() {
        check("delegation token of", &token.owner, check_token(token));
    }
    found.dedup();
    found
}

/// Checks a name that is used in a path as it is (ZooKeeper's `PathUtils.validatePath`).
pub(crate) fn check_name(name: &str) -> ApiResult<()> {
    // ZooKeeper checks UTF-16 code units and rejects surrogates, which excludes every character above U+FFFF.
    let is_invalid =
        |it: &char| matches!(it, '/' | '\0'..='\u{1f}' | '\u{7f}'..='\u{9f}' | '\u{e000}'..='\u{f8ff}' | '\u{fff0}'..);
    check_path_segment(name, name.len())?;
    match name.chars().find(is_invalid) {
        Some(character) => Err(invalid(format!("ZooKeeper cannot store the name {name:?}: it contains {character:?}"))),
        None => Ok(()),
    }
}

/// Checks a user name, client id or address. These are percent-encoded in a path.
pub(crate) fn check_entity_name(name: &str) -> ApiResult<()> {
    check_path_segment(name, percent_encoded_bytes(name))
}

fn check_path_segment(name: &str, size_bytes: usize) -> ApiResult<()> {
    if matches!(name, "." | "..") {
        return Err(invalid(format!("ZooKeeper cannot store the name {name:?}")));
    }
    if size_bytes > ZNODE_NAME_BYTES_MAX {
        return Err(invalid(format!(
            "The name takes {size_bytes} bytes in ZooKeeper, and the limit is {ZNODE_NAME_BYTES_MAX}"
        )));
    }
    Ok(())
}

fn invalid(message: String) -> ApiError {
    ApiError::new(ErrorCode::INVALID_REQUEST, message)
}

/// A znode that is already too large may shrink, so that an operator can repair it.
fn check_size(content: &str, before_bytes: usize, after_bytes: usize) -> ApiResult<()> {
    if after_bytes <= ZNODE_CONTENT_BYTES_MAX.max(before_bytes) {
        return Ok(());
    }
    let message =
        format!("{content} would take {after_bytes} bytes in ZooKeeper, and the limit is {ZNODE_CONTENT_BYTES_MAX}");
    Err(ApiError::new(ErrorCode::POLICY_VIOLATION, message))
}

/// Checks all ACLs that one resource pattern would have.
pub(crate) fn check_acls(acls: &[&AccessControlEntryRecord]) -> ApiResult<()> {
    let sizes = acls.iter().map(|acl| {
        r#"{"principal":,"permissionType":"","host":,"operation":""},"#.len()
            + json_string_bytes(&acl.principal)
            + json_string_bytes(&acl.host)
            + Operation::from_code(acl.operation).map_or(0, |operation| operation.name().len())
            + Permission::from_code(acl.permission_type).map_or(0, |permission| permission.name().len())
    });
    check_size("The ACLs of this resource", 0, sizes.sum())
}

/// Checks a new delegation token.
pub(crate) fn check_token(token: &DelegationTokenRecord) -> ApiResult<()> {
    let principals = token.renewers.iter().chain([&token.owner, &token.requester]);
    let sizes = principals.map(|principal| percent_encoded_bytes(principal) + r#""","#.len());
    check_size("The token", 0, sizes.sum())
}

/// Checks all SCRAM credentials that one user would have. Only the salt has a variable length.
pub(crate) fn check_credentials<'a>(credentials: impl Iterator<Item = &'a UserScramCredentialRecord>) -> ApiResult<()> {
    check_size("The credentials of this user", 0, credentials.map(|it| base64_bytes(it.salt.len())).sum())
}

/// Checks a change of one resource's configs, given all its names and values before and after.
pub(crate) fn check_configs<'a>(
    before: impl IntoIterator<Item = (&'a str, &'a str)>,
    after: impl IntoIterator<Item = (&'a str, &'a str)>,
) -> ApiResult<()> {
    let entry_bytes = |(name, value): (&str, &str)| {
        let plain_bytes = json_string_bytes(value);
        let value_bytes = if config_schema::is_password(name) {
            base64_bytes(plain_bytes) + PASSWORD_OVERHEAD_BYTES
        } else {
            plain_bytes
        };
        json_string_bytes(name) + value_bytes + ":,".len()
    };
    let before_bytes = before.into_iter().map(entry_bytes).sum();
    check_size("The configs of this resource", before_bytes, after.into_iter().map(entry_bytes).sum())
}

/// Checks the partitions of a new topic, or those added to an existing one.
pub(crate) fn check_new_partitions(topic: Option<&TopicImage>, partitions: &[PartitionRecord]) -> ApiResult<()> {
    let before_bytes = topic.map_or(0, topic_bytes);
    let added_bytes: usize = partitions.iter().map(|it| replicas_bytes(it.partition_id, &it.replicas)).sum();
    check_size("The replica assignment of this topic", before_bytes, before_bytes + added_bytes)
}

/// The sizes of the topics' znodes with the reassignments that one request has started so far.
#[derive(Default)]
pub(crate) struct AssignmentSizes(BTreeMap<TopicId, usize>);

impl AssignmentSizes {
    /// Adds a reassignment if it fits. Space that it frees is not counted, because a later entry of the request may replace it.
    pub(crate) fn add(
        &mut self,
        topic: &TopicImage,
        partition: &PartitionImage,
        change: &PartitionChangeRecord,
    ) -> ApiResult<()> {
        let lists = [
            change.replicas.as_ref().unwrap_or(&partition.replicas),
            change.adding_replicas.as_ref().unwrap_or(&partition.adding_replicas),
            change.removing_replicas.as_ref().unwrap_or(&partition.removing_replicas),
        ];
        let changed_bytes: usize = lists.iter().map(|replicas| replicas_bytes(change.partition_id, replicas)).sum();
        let added_bytes = changed_bytes.saturating_sub(partition_bytes(change.partition_id, partition));
        let size_bytes = self.0.entry(topic.topic_id).or_insert_with(|| topic_bytes(topic));
        check_size("The replica assignment of this topic", *size_bytes, *size_bytes + added_bytes)?;
        *size_bytes += added_bytes;
        Ok(())
    }
}

fn topic_bytes(topic: &TopicImage) -> usize {
    topic.partitions.iter().map(|(partition_id, partition)| partition_bytes(*partition_id, partition)).sum()
}

fn partition_bytes(partition_id: PartitionId, partition: &PartitionImage) -> usize {
    let lists = [&partition.replicas, &partition.adding_replicas, &partition.removing_replicas];
    lists.iter().map(|replicas| replicas_bytes(partition_id, replicas)).sum()
}

/// The size of `"0":[1,2],`. Empty lists are not written.
fn replicas_bytes(partition_id: PartitionId, replicas: &[BrokerId]) -> usize {
    if replicas.is_empty() {
        return 0;
    }
    let digits = |number: i32| number.max(1).ilog10() as usize + 1;
    r#""":[]"#.len() + digits(partition_id) + replicas.iter().map(|replica| digits(*replica) + 1).sum::<usize>()
}

fn json_string_bytes(text: &str) -> usize {
    let sizes = text.bytes().map(|byte| match byte {
        b'"' | b'\\' | b'\n' | b'\r' | b'\t' | 0x08 | 0x0c => 2,
        0..0x20 => r"\u0000".len(),
        _ => 1,
    });
    sizes.sum::<usize>() + 2
}

fn percent_encoded_bytes(text: &str) -> usize {
    text.bytes().map(|byte| if byte.is_ascii_alphanumeric() || b"._-".contains(&byte) { 1 } else { 3 }).sum()
}

fn base64_bytes(size_bytes: usize) -> usize {
    size_bytes.div_ceil(3) * 4
}
