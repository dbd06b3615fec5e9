//! ACLs, quotas, SCRAM users and delegation tokens: which znode holds a record, how it is written and read. Pure.
//!
//! A [`Subject`] is what one znode is about; its content is a [`SecurityImage`] with nothing else in it. ZooKeeper
//! stores no IDs of ACLs, so each gets one that is derived from its content.

use std::collections::BTreeMap;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use kedge_metadata_state::{
    acl::{Operation, PatternType, Permission, ResourceType},
    image::{
        SecurityImage,
        security::{SCRAM_MECHANISMS, acl_id, client_quota_key},
    },
    records::{
        AccessControlEntryRecord, ClientQuotaRecord, DelegationTokenRecord, MetadataRecord, UserScramCredentialRecord,
        client_quota_record::EntityData,
    },
};
use serde_json::{Map, Value};

use super::{
    ACL_CHANGES, ACLS, CLIENT_CONFIGS, CONFIG_CHANGE_PREFIX, CONFIG_CHANGES, DEFAULT_ENTITY, DELEGATION_TOKENS,
    IP_CONFIGS, Malformed, TOKEN_CHANGES, USER_CONFIGS, decode_config, decode_config_change, encode_config,
    encode_config_change,
    json::{array, int, object, string, text},
};

const USER: &str = "user";
const CLIENT_ID: &str = "client-id";
const IP: &str = "ip";
/// Quotas that Kafka takes for whole numbers; it cannot read `1000.0` for them.
const WHOLE_QUOTAS: [&str; 3] = ["producer_byte_rate", "consumer_byte_rate", "connection_creation_rate"];
/// How far from a whole number Kafka takes a quota for one.
const WHOLE_TOLERANCE: f64 = 1e-6;

/// Who a quota is for: type to name, sorted, none for the default.
pub type Entity = Vec<(String, Option<String>)>;

/// What one znode is about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// The ACLs of one pattern.
    Acls {
        /// Code of the resource type.
        resource_type: i8,
        /// Code of the pattern type.
        pattern_type: i8,
        /// The name, or its beginning.
        resource_name: String,
    },
    /// The quotas of an entity and, if it is a user, its SCRAM credentials.
    Client(Entity),
    /// A delegation token, by its id.
    Token(String),
}

fn is_node_name(name: &str) -> bool {
    !matches!(name, "" | "." | "..") && !name.contains(['/', '\0'])
}

impl Subject {
    /// What a record is about; none if ZooKeeper has no place for it. A removal by id alone says nothing.
    pub fn of(record: &MetadataRecord) -> Option<Subject> {
        let subject = match record {
            MetadataRecord::AccessControlEntry(acl) => Subject::of_acl(acl),
            MetadataRecord::ClientQuota(quota) => Subject::Client(client_quota_key(quota).0),
            MetadataRecord::UserScramCredential(scram) => Subject::of_user(&scram.name),
            MetadataRecord::RemoveUserScramCredential(scram) => Subject::of_user(&scram.name),
            MetadataRecord::DelegationToken(token) => Subject::Token(token.token_id.clone()),
            MetadataRecord::RemoveDelegationToken(token) => Subject::Token(token.token_id.clone()),
            _ => return None,
        };
        subject.path().is_some().then_some(subject)
    }

    /// The pattern of an ACL.
    pub fn of_acl(acl: &AccessControlEntryRecord) -> Subject {
        Subject::Acls {
            resource_type: acl.resource_type,
            pattern_type: acl.pattern_type,
            resource_name: acl.resource_name.clone(),
        }
    }

    /// A user.
    pub fn of_user(user: &str) -> Subject {
        Subject::Client(vec![(USER.to_owned(), Some(user.to_owned()))])
    }

    /// Where it is.
    pub fn path(&self) -> Option<String> {
        match self {
            Subject::Acls { resource_type, pattern_type, resource_name } => {
                let kind = ResourceType::from_code(*resource_type)?.name();
                let parent = ACLS[PatternType::from_code(*pattern_type)? as usize - PatternType::Literal as usize];
                // Names are not escaped: one with a slash has no place.
                is_node_name(resource_name).then(|| format!("{parent}/{kind}/{resource_name}"))
            }
            Subject::Client(entity) => client_entity(entity).map(|entity| format!("/config/{entity}")),
            Subject::Token(token_id) => is_node_name(token_id).then(|| format!("{DELEGATION_TOKENS}/{token_id}")),
        }
    }

    /// What the znode at a path is about. None for one that only holds others together, or is about something else.
    ///
    /// # Errors
    /// It is where such things are, and Kafka has no such thing.
    pub fn at(path: &str) -> Result<Option<Subject>, Malformed> {
        let below = |parent: &str| path.strip_prefix(parent).and_then(|rest| rest.strip_prefix('/'));
        for (pattern_type, parent) in PatternType::ALL.iter().zip(ACLS) {
            let Some((kind, resource_name)) = below(parent).and_then(|rest| rest.split_once('/')) else { continue };
            let resource_type = ResourceType::ALL.iter().find(|known| known.name() == kind);
            let resource_type = resource_type.ok_or_else(|| format!("{kind:?} is not a resource type"))?.code();
            let (pattern_type, resource_name) = (pattern_type.code(), resource_name.to_owned());
            return Ok(Some(Subject::Acls { resource_type, pattern_type, resource_name }));
        }
        if let Some(token_id) = below(DELEGATION_TOKENS) {
            return Ok(Some(Subject::Token(token_id.to_owned())));
        }
        let is_client = [USER_CONFIGS, CLIENT_CONFIGS, IP_CONFIGS].iter().any(|parent| below(parent).is_some());
        match path.strip_prefix("/config/").filter(|_| is_client) {
            Some(entity) => client_of(entity),
            None => Ok(None),
        }
    }

    /// What a change notice is about; none for what Kafka skips, and for what is no security.
    pub fn of_notice(list: &str, data: &[u8]) -> Option<Subject> {
        match list {
            CONFIG_CHANGES => Subject::at(&format!("/config/{}", decode_config_change(data)?)).ok()?,
            TOKEN_CHANGES => Some(Subject::Token(std::str::from_utf8(data).ok()?.to_owned())),
            _ if list == ACL_CHANGES[0] => {
                let (kind, resource_name) = std::str::from_utf8(data).ok()?.split_once(':')?;
                let (pattern_type, resource_name) = (PatternType::Literal.code(), resource_name.to_owned());
                Some(Subject::Acls { resource_type: resource_type(kind)?, pattern_type, resource_name })
            }
            _ if list == ACL_CHANGES[1] => {
                let document = object(data).ok()?;
                let pattern_type = string(&document, "patternType").ok()?;
                Some(Subject::Acls {
                    resource_type: resource_type(string(&document, "resourceType").ok()?)?,
                    pattern_type: named(PatternType::ALL, PatternType::name, pattern_type)?.code(),
                    resource_name: string(&document, "name").ok()?.to_owned(),
                })
            }
            _ => None,
        }
    }

    /// The notice that makes brokers read it: what it is created as, and what it says.
    pub fn notice(&self) -> (String, Vec<u8>) {
        match self {
            Subject::Acls { resource_type, pattern_type, resource_name } => {
                let kind = ResourceType::from_code(*resource_type).map(ResourceType::constant_name).unwrap_or_default();
                match PatternType::from_code(*pattern_type) {
                    Some(PatternType::Literal) => {
                        (format!("{}/acl_changes_", ACL_CHANGES[0]), format!("{kind}:{resource_name}").into())
                    }
                    _ => {
                        let name = text(resource_name);
                        let data = format!(
                            r#"{{"version":1,"resourceType":"{kind}","name":{name},"patternType":"PREFIXED"}}"#
                        );
                        (format!("{}/acl_changes_", ACL_CHANGES[1]), data.into())
                    }
                }
            }
            Subject::Client(entity) => {
                let entity = client_entity(entity).unwrap_or_default();
                (CONFIG_CHANGE_PREFIX.to_owned(), encode_config_change(&entity))
            }
            Subject::Token(token_id) => (format!("{TOKEN_CHANGES}/token_change_"), token_id.clone().into()),
        }
    }

    /// Adds what the znode says. Nothing of it, if something cannot be read.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn decode(&self, data: &[u8], security: &mut SecurityImage) -> Result<(), Malformed> {
        match self {
            Subject::Acls { resource_type, pattern_type, resource_name } => {
                let pattern = AccessControlEntryRecord {
                    resource_type: *resource_type,
                    pattern_type: *pattern_type,
                    resource_name: resource_name.clone(),
                    ..Default::default()
                };
                security.acls.extend(decode_acls(&pattern, data)?.into_iter().map(|acl| (acl.id, acl)));
            }
            Subject::Client(entity) => decode_client(entity, data, security)?,
            Subject::Token(token_id) => {
                let token = decode_token(data)?;
                if token.token_id != *token_id {
                    return Err(Malformed(format!("the znode contains a different token ID, {:?}", token.token_id)));
                }
                security.delegation_tokens.insert(token_id.clone(), token);
            }
        }
        Ok(())
    }

    /// What the znode has to hold for a content that is about nothing else; none if there is to be none.
    pub fn encode(&self, content: &SecurityImage) -> Option<Vec<u8>> {
        match self {
            Subject::Acls { .. } if content.acls.is_empty() => None,
            Subject::Acls { .. } => Some(encode_acls(content.acls.values())),
            Subject::Client(_) if content.client_quotas.is_empty() && content.scram.is_empty() => None,
            Subject::Client(_) => {
                let quotas = content.client_quotas.values().map(|quota| (quota.key.clone(), quota_text(quota)));
                let scram =
                    content.scram.values().filter_map(|scram| Some((scram_key(scram)?.to_owned(), scram_text(scram))));
                let config: BTreeMap<String, String> = quotas.chain(scram).collect();
                Some(encode_config(&config))
            }
            Subject::Token(token_id) => content.delegation_tokens.get(token_id).map(encode_token),
        }
    }
}

fn resource_type(name: &str) -> Option<i8> {
    // Kafka 2.0 to 2.4 write TransactionalId, later ones TRANSACTIONAL_ID.
    named(ResourceType::ALL, ResourceType::name, &name.replace('_', "")).map(ResourceType::code)
}

/// The word with a name, in any case.
fn named<T: Copy>(words: &[T], name_of: fn(T) -> &'static str, name: &str) -> Option<T> {
    words.iter().copied().find(|word| name_of(*word).eq_ignore_ascii_case(name))
}

// ---- ACLs ----------------------------------------------------------------------------------------------------------------

/// Whether a pattern's znode can say this.
pub fn can_hold_acl(acl: &AccessControlEntryRecord) -> bool {
    Subject::of_acl(acl).path().is_some()
        && Operation::from_code(acl.operation).is_some()
        && Permission::from_code(acl.permission_type).is_some()
}

fn encode_acls<'a>(acls: impl Iterator<Item = &'a AccessControlEntryRecord>) -> Vec<u8> {
    let entry = |acl: &AccessControlEntryRecord| {
        let operation = Operation::from_code(acl.operation)?.name();
        let permission = Permission::from_code(acl.permission_type)?.name();
        let (principal, host) = (text(&acl.principal), text(&acl.host));
        Some(format!(
            r#"{{"principal":{principal},"permissionType":"{permission}","host":{host},"operation":"{operation}"}}"#
        ))
    };
    let mut entries: Vec<String> = acls.filter_map(entry).collect();
    entries.sort();
    entries.dedup();
    format!(r#"{{"acls":[{}],"version":1}}"#, entries.join(",")).into_bytes()
}

fn decode_acls(pattern: &AccessControlEntryRecord, data: &[u8]) -> Result<Vec<AccessControlEntryRecord>, Malformed> {
    if data.is_empty() {
        return Ok(Vec::new());
    }
    let document = object(data)?;
    let version = int(&document, "version")?;
    if version != 1 {
        return Err(Malformed(format!("version {version} is not 1")));
    }
    let entry = |entry: &Value| {
        let entry = entry.as_object().ok_or("an ACL is not an object")?;
        let (operation, permission) = (string(entry, "operation")?, string(entry, "permissionType")?);
        let mut acl = AccessControlEntryRecord {
            principal: string(entry, "principal")?.to_owned(),
            host: string(entry, "host")?.to_owned(),
            operation: named(Operation::ALL, Operation::name, operation)
                .ok_or_else(|| format!("{operation:?} is not an operation"))?
                .code(),
            permission_type: named(Permission::ALL, Permission::name, permission)
                .ok_or_else(|| format!("{permission:?} is not a permission"))?
                .code(),
            ..pattern.clone()
        };
        acl.id = acl_id(&acl);
        Ok(acl)
    };
    array(&document, "acls")?.iter().map(entry).collect()
}

// ---- quotas and SCRAM users -------------------------------------------------------------------------------------------------

/// `<type>/<name>` of an entity, with `/clients/<name>` for a user's client.
fn client_entity(entity: &Entity) -> Option<String> {
    let name = |name: &Option<String>| match name {
        None => Some(DEFAULT_ENTITY.to_owned()),
        Some(name) => Some(sanitize(name)).filter(|name| is_node_name(name)),
    };
    let parts: Vec<(&str, &Option<String>)> = entity.iter().map(|(kind, name)| (kind.as_str(), name)).collect();
    Some(match parts.as_slice() {
        [(USER, user)] => format!("users/{}", name(user)?),
        [(CLIENT_ID, client)] => format!("clients/{}", name(client)?),
        [(IP, ip)] => format!("ips/{}", name(ip)?),
        [(CLIENT_ID, client), (USER, user)] => format!("users/{}/clients/{}", name(user)?, name(client)?),
        _ => return None,
    })
}

fn client_of(path: &str) -> Result<Option<Subject>, Malformed> {
    let name = |name: &str| match name {
        DEFAULT_ENTITY => Ok(None),
        name => match desanitize(name) {
            // Kafka looks a name up where it would write it.
            Some(plain) if sanitize(&plain) == name => Ok(Some(plain)),
            _ => Err(Malformed::from("the name is not escaped the way Kafka escapes it")),
        },
    };
    let part = |kind: &str, plain: &str| Ok::<_, Malformed>((kind.to_owned(), name(plain)?));
    let parts: Vec<&str> = path.split('/').collect();
    Ok(Some(Subject::Client(match parts.as_slice() {
        ["users", user] => vec![part(USER, user)?],
        ["clients", client] => vec![part(CLIENT_ID, client)?],
        ["ips", ip] => vec![part(IP, ip)?],
        ["users", user, "clients", client] => vec![part(CLIENT_ID, client)?, part(USER, user)?],
        ["users", _, "clients"] => return Ok(None),
        _ => return Err("the path does not name a Kafka config entity".into()),
    })))
}

fn decode_client(entity: &Entity, data: &[u8], security: &mut SecurityImage) -> Result<(), Malformed> {
    let (mut quotas, mut credentials) = (Vec::new(), Vec::new());
    for (key, value) in decode_config(data)? {
        let mechanism = (1..).zip(SCRAM_MECHANISMS).find(|(_, name)| *name == key).map(|(code, _)| code);
        match (mechanism, entity.as_slice()) {
            (Some(mechanism), [(kind, Some(user))]) if kind == USER => {
                let scram = decode_scram(user, mechanism, &value);
                credentials.push(scram.ok_or_else(|| format!("{key} is not a valid SCRAM credential"))?);
            }
            (Some(_), _) => return Err(Malformed(format!("{key} can be set only for a named user"))),
            (None, _) => {
                let number = value.trim().parse().ok().filter(|number: &f64| number.is_finite());
                let value = number.ok_or_else(|| format!("{key} is not a number: {value:?}"))?;
                let part = |(entity_type, entity_name): &(String, Option<String>)| EntityData {
                    entity_type: entity_type.clone(),
                    entity_name: entity_name.clone(),
                };
                quotas.push(ClientQuotaRecord { entity: entity.iter().map(part).collect(), key, value, remove: false });
            }
        }
    }
    security.client_quotas.extend(quotas.into_iter().map(|quota| (client_quota_key(&quota), quota)));
    security.scram.extend(credentials.into_iter().map(|scram| ((scram.name.clone(), scram.mechanism), scram)));
    Ok(())
}

fn quota_text(quota: &ClientQuotaRecord) -> String {
    match WHOLE_QUOTAS.contains(&quota.key.as_str()) {
        true => ((quota.value + WHOLE_TOLERANCE).floor() as i64).to_string(),
        // As Java prints it, with a point.
        false => format!("{:?}", quota.value),
    }
}

/// The config key of a credential; none for a mechanism that Kafka does not know.
pub fn scram_key(scram: &UserScramCredentialRecord) -> Option<&'static str> {
    SCRAM_MECHANISMS.get(usize::try_from(scram.mechanism).ok()?.checked_sub(1)?).copied()
}

fn scram_text(scram: &UserScramCredentialRecord) -> String {
    let [salt, stored_key, server_key] =
        [&scram.salt, &scram.stored_key, &scram.server_key].map(|bytes| BASE64_STANDARD.encode(bytes));
    format!("salt={salt},stored_key={stored_key},server_key={server_key},iterations={}", scram.iterations)
}

fn decode_scram(user: &str, mechanism: i8, value: &str) -> Option<UserScramCredentialRecord> {
    let items: Vec<(&str, &str)> = value.split(',').map(|item| item.split_once('=')).collect::<Option<_>>()?;
    let item = |name: &str| items.iter().find(|(key, _)| *key == name).map(|(_, value)| *value);
    let bytes = |name: &str| BASE64_STANDARD.decode(item(name)?).ok().map(Into::into);
    (items.len() == 4).then_some(())?;
    Some(UserScramCredentialRecord {
        name: user.to_owned(),
        mechanism,
        salt: bytes("salt")?,
        stored_key: bytes("stored_key")?,
        server_key: bytes("server_key")?,
        iterations: item("iterations")?.parse().ok()?,
    })
}

// ---- delegation tokens -------------------------------------------------------------------------------------------------------

fn encode_token(token: &DelegationTokenRecord) -> Vec<u8> {
    let name = |principal: &String| text(&sanitize(principal));
    let renewers: Vec<String> = token.renewers.iter().map(name).collect();
    format!(
        r#"{{"issueTimestamp":{},"renewers":[{}],"tokenRequester":{},"tokenId":{},"owner":{},"expiryTimestamp":{},"maxTimestamp":{},"version":3}}"#,
        token.issue_timestamp,
        renewers.join(","),
        name(&token.requester),
        text(&token.token_id),
        name(&token.owner),
        token.expiration_timestamp,
        token.max_timestamp,
    )
    .into_bytes()
}

/// Versions 1 to 3. Before version 3 whoever asked for a token owned it.
fn decode_token(data: &[u8]) -> Result<DelegationTokenRecord, Malformed> {
    let document = object(data)?;
    let version = int(&document, "version")?;
    if !(1..=3).contains(&version) {
        return Err(Malformed(format!("version {version} is not 1 to 3")));
    }
    let plain = |name: &str| desanitize(name).ok_or_else(|| format!("{name:?} is not a valid principal"));
    let renewer = |renewer: &Value| plain(renewer.as_str().ok_or("a renewer is not a string")?);
    let owner = plain(string(&document, "owner")?)?;
    let requester = match document.contains_key("tokenRequester") {
        true => plain(string(&document, "tokenRequester")?)?,
        false => owner.clone(),
    };
    Ok(DelegationTokenRecord {
        owner,
        requester,
        renewers: array(&document, "renewers")?.iter().map(renewer).collect::<Result<_, _>>()?,
        issue_timestamp: timestamp(&document, "issueTimestamp")?,
        max_timestamp: timestamp(&document, "maxTimestamp")?,
        expiration_timestamp: timestamp(&document, "expiryTimestamp")?,
        token_id: string(&document, "tokenId")?.to_owned(),
    })
}

fn timestamp(document: &Map<String, Value>, key: &str) -> Result<i64, Malformed> {
    document.get(key).and_then(Value::as_i64).ok_or_else(|| Malformed(format!("{key} is missing or not an integer")))
}

// ---- names --------------------------------------------------------------------------------------------------------------------

/// A name as a part of a path (Kafka's `Sanitizer`): form encoding, but a blank is `%20`.
pub fn sanitize(name: &str) -> String {
    let mut escaped = String::with_capacity(name.len());
    for byte in name.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'.' | b'-' | b'_' => escaped.push(char::from(byte)),
            _ => escaped.push_str(&format!("%{byte:02X}")),
        }
    }
    escaped
}

/// The name behind it; none if it is none. A plus is a blank.
pub fn desanitize(escaped: &str) -> Option<String> {
    let mut bytes = Vec::with_capacity(escaped.len());
    let mut rest = escaped.bytes();
    while let Some(byte) = rest.next() {
        bytes.push(match byte {
            b'+' => b' ',
            b'%' => {
                let digits = [rest.next()?, rest.next()?].map(|digit| char::from(digit).to_digit(16));
                u8::try_from(digits[0]? * 16 + digits[1]?).ok()?
            }
            byte => byte,
        });
    }
    String::from_utf8(bytes).ok()
}
