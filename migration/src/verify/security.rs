//! A common form of ACLs, quotas, SCRAM users and delegation tokens, in which both stores can be compared. Pure.

use std::fmt;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use kedge_metadata_state::{
    acl::{Operation, PatternType, Permission, ResourceType},
    image::{
        SecurityImage,
        security::{SCRAM_MECHANISMS, acl_content},
    },
};
use serde::{Deserialize, Serialize};

use super::{FNV_OFFSET_BASIS, ZnodeSummary, fnv1a};

/// The name of a code that this version does not know.
const UNKNOWN: &str = "Unknown";

/// A delegation token.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenSummary {
    /// Whose it is.
    pub owner: String,
    /// Who asked for it.
    pub requester: String,
    /// Who else may renew it, sorted.
    pub renewers: Vec<String>,
    /// When it was issued, ms since 1970.
    pub issued: i64,
    /// When it ends, however often it is renewed.
    pub ends: i64,
    /// When it ends unless it is renewed.
    pub expires: i64,
}

/// An ACL, in the names that ZooKeeper has for its parts.
#[derive(Clone, Copy, Debug)]
pub struct AclWords<'a> {
    /// Type and name, such as `User:ann`.
    pub principal: &'a str,
    /// `Allow` or `Deny`.
    pub permission: &'a str,
    /// Such as `Read`.
    pub operation: &'a str,
    /// Such as `Topic`.
    pub resource_type: &'a str,
    /// The name, or its beginning.
    pub resource_name: &'a str,
    /// It is about all names that begin so.
    pub is_prefix: bool,
    /// The address, or `*`.
    pub host: &'a str,
}

/// `User:ann Allow Read on Topic "orders" from *`.
impl fmt::Display for AclWords<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let AclWords { principal, permission, operation, resource_type, resource_name, is_prefix, host } = self;
        let names = if *is_prefix { "s that begin with" } else { "" };
        write!(f, "{principal} {permission} {operation} on {resource_type}{names} {resource_name:?} from {host}")
    }
}

/// Who a quota is for, its parts sorted by type: `client-id="app",user=default`.
pub fn entity_name<'a>(parts: impl IntoIterator<Item = (&'a str, Option<&'a str>)>) -> String {
    let part = |(kind, name): (&str, Option<&str>)| match name {
        Some(name) => format!("{kind}={name:?}"),
        None => format!("{kind}=default"),
    };
    parts.into_iter().map(part).collect::<Vec<_>>().join(",")
}

/// A credential as it may be kept beside others: equal ones have equal digests. `items` are `key=value`, in any order.
pub fn credential_digest<'a>(items: impl IntoIterator<Item = &'a str>) -> String {
    let mut items: Vec<&str> = items.into_iter().collect();
    items.sort_unstable();
    format!("{:016x}", fnv1a(FNV_OFFSET_BASIS, items.join(",").as_bytes()))
}

pub(super) fn summarize(security: &SecurityImage, summary: &mut ZnodeSummary) {
    for acl in security.acls.values() {
        let (resource_type, pattern_type, resource_name, principal, host, operation, permission_type) =
            acl_content(acl);
        let words = AclWords {
            principal,
            permission: Permission::from_code(permission_type).map_or(UNKNOWN, Permission::name),
            operation: Operation::from_code(operation).map_or(UNKNOWN, Operation::name),
            resource_type: ResourceType::from_code(resource_type).map_or(UNKNOWN, ResourceType::name),
            resource_name,
            is_prefix: pattern_type != PatternType::Literal.code(),
            host,
        };
        summary.acls.insert(words.to_string());
    }
    for ((entity, key), quota) in &security.client_quotas {
        let entity = entity_name(entity.iter().map(|(kind, name)| (kind.as_str(), name.as_deref())));
        summary.quotas.insert(format!("{entity} {key}"), quota.value);
    }
    for scram in security.scram.values() {
        let mechanism = SCRAM_MECHANISMS.get((scram.mechanism as usize).wrapping_sub(1)).copied().unwrap_or(UNKNOWN);
        let bytes = [("salt", &scram.salt), ("stored_key", &scram.stored_key), ("server_key", &scram.server_key)];
        let mut items = bytes.map(|(key, bytes)| format!("{key}={}", BASE64_STANDARD.encode(bytes))).to_vec();
        items.push(format!("iterations={}", scram.iterations));
        let digest = credential_digest(items.iter().map(String::as_str));
        summary.scram_users.insert(format!("{} {mechanism}", scram.name), digest);
    }
    for token in security.delegation_tokens.values() {
        let mut renewers = token.renewers.clone();
        renewers.sort();
        let token_summary = TokenSummary {
            owner: token.owner.clone(),
            requester: token.requester.clone(),
            renewers,
            issued: token.issue_timestamp,
            ends: token.max_timestamp,
            expires: token.expiration_timestamp,
        };
        summary.tokens.insert(token.token_id.clone(), token_summary);
    }
}
