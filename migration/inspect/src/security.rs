//! Converts the ACLs, quotas, SCRAM users and delegation tokens read from ZooKeeper into the form that `verify` compares.

use kedge_metadata_store::BadContent;
use kedge_migration::verify::{self, AclWords, credential_digest, entity_name};
use kedge_tree_reader::{DecodeError, Summary, summary::is_scram, unescaped};

/// Name of the default entity in a path.
const DEFAULT_ENTITY: &str = "<default>";

/// Adds ACLs, quotas, SCRAM users and tokens. Returns the entries that cannot be decoded.
pub(crate) fn add(summary: &Summary, tree: &mut verify::ZnodeSummary) -> Vec<BadContent> {
    let mut bad = Vec::new();
    for acl in &summary.acls {
        let words = AclWords {
            principal: &acl.principal,
            permission: &acl.permission,
            operation: &acl.operation,
            resource_type: &acl.resource_type,
            resource_name: &acl.resource_name,
            is_prefix: acl.is_prefix,
            host: &acl.host,
        };
        tree.acls.insert(words.to_string());
    }
    for (entity, key, value) in summary.client_configs() {
        if let Err(problem) = add_client(entity, key, value, tree) {
            bad.push(BadContent { place: format!("/config/{entity}"), problem: problem.to_string() });
        }
    }
    for (token_id, token) in &summary.delegation_tokens {
        let mut renewers = token.renewers.clone();
        renewers.sort();
        let (owner, requester) = (token.owner.clone(), token.requester.clone());
        let (issued, ends, expires) = (token.issued, token.ends, token.expires);
        let token = verify::TokenSummary { owner, requester, renewers, issued, ends, expires };
        tree.tokens.insert(token_id.clone(), token);
    }
    bad
}

fn add_client(entity: &str, key: &str, value: &str, tree: &mut verify::ZnodeSummary) -> Result<(), DecodeError> {
    let parts: Vec<&str> = entity.split('/').collect();
    let parts: Vec<(&'static str, &str)> = match parts.as_slice() {
        ["users", user] => vec![("user", user)],
        ["users", user, "clients", client] => vec![("client-id", client), ("user", user)],
        ["clients", client] => vec![("client-id", client)],
        ["ips", ip] => vec![("ip", ip)],
        _ => return Err("the path does not name a Kafka config entity".into()),
    };
    let name = |(kind, name): &(&'static str, &str)| match *name {
        DEFAULT_ENTITY => Ok((*kind, None)),
        name => unescaped(name).map(|name| (*kind, Some(name))),
    };
    let parts = parts.iter().map(name).collect::<Result<Vec<_>, _>>()?;
    if is_scram(key) {
        let [("user", Some(user))] = parts.as_slice() else {
            return Err(format!("{key} can be set only for a named user").into());
        };
        tree.scram_users.insert(format!("{user} {key}"), credential_digest(value.split(',')));
        return Ok(());
    }
    let rate = value.trim().parse().map_err(|_| format!("{key} is not a number"))?;
    let entity = entity_name(parts.iter().map(|(kind, name)| (*kind, name.as_deref())));
    tree.quotas.insert(format!("{entity} {key}"), rate);
    Ok(())
}
