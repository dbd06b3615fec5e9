//! ACLs, SCRAM credentials, client quotas and delegation tokens, in Kafka's records.

use std::collections::BTreeMap;

use kedge_protocol::{
    Uuid,
    metadata_records::{AccessControlEntryRecord, ClientQuotaRecord, DelegationTokenRecord, UserScramCredentialRecord},
};

use imbl::OrdMap;

/// A quota's key: the entity (type to name, the default entity has none) and the quota's name.
pub type ClientQuotaKey = (Vec<(String, Option<String>)>, String);

/// The security metadata of a cluster.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SecurityImage {
    /// ACLs by their id.
    pub acls: OrdMap<Uuid, AccessControlEntryRecord>,
    /// SCRAM credentials by user and mechanism.
    pub scram: OrdMap<(String, i8), UserScramCredentialRecord>,
    /// Client quotas.
    pub client_quotas: OrdMap<ClientQuotaKey, ClientQuotaRecord>,
    /// Delegation tokens by token id.
    pub delegation_tokens: OrdMap<String, DelegationTokenRecord>,
}

/// The key of a quota record. An entity is a map in Kafka, so its parts are sorted by type; the last of a repeated type
/// counts.
pub fn client_quota_key(record: &ClientQuotaRecord) -> ClientQuotaKey {
    let parts = record.entity.iter().map(|part| (part.entity_type.clone(), part.entity_name.clone()));
    let entity: BTreeMap<String, Option<String>> = parts.collect();
    (entity.into_iter().collect(), record.key.clone())
}

/// SCRAM mechanisms, from code 1 on.
pub const SCRAM_MECHANISMS: [&str; 2] = ["SCRAM-SHA-256", "SCRAM-SHA-512"];

/// What an ACL says, without the id under which a store keeps it.
pub type AclContent<'a> = (i8, i8, &'a str, &'a str, &'a str, i8, i8);

/// Resource type, pattern type, resource name, principal, host, operation and permission. ACLs of one pattern are neighbours.
pub fn acl_content(acl: &AccessControlEntryRecord) -> AclContent<'_> {
    let AccessControlEntryRecord { resource_type, pattern_type, operation, permission_type, .. } = *acl;
    (resource_type, pattern_type, &acl.resource_name, &acl.principal, &acl.host, operation, permission_type)
}

/// The ID of an ACL in ZooKeeper, which stores none. It is the FNV-1a hash of the content, so every node computes the same one.
pub fn acl_id(acl: &AccessControlEntryRecord) -> Uuid {
    const OFFSET_BASIS: u128 = 0x6c62_272e_07bb_0142_62b8_2175_6295_c58d;
    const PRIME: u128 = 0x0000_0000_0100_0000_0000_0000_0000_013b;
    let (resource_type, pattern_type, resource_name, principal, host, operation, permission_type) = acl_content(acl);
    let codes = [resource_type, pattern_type, operation, permission_type].map(|code| code as u8);
    // No text holds the byte between them.
    let texts = [resource_name, principal, host].into_iter().flat_map(|text| text.bytes().chain([0xff]));
    let hash =
        codes.into_iter().chain(texts).fold(OFFSET_BASIS, |hash, byte| (hash ^ u128::from(byte)).wrapping_mul(PRIME));
    Uuid::from_u128(hash)
}
