//! Quotas of users, clients and addresses, and SCRAM users: what `kafka-configs.sh` has of them.

use std::num::NonZeroU32;

use kedge_client::{
    admin::{ANY_VERSION, AdminClient, Target, is_not_controller},
    java_class,
};
use kedge_net::random::random_bytes;
use kedge_protocol::{
    ErrorCode,
    messages::{
        AlterClientQuotasRequest, AlterUserScramCredentialsRequest, DescribeClientQuotasRequest,
        DescribeUserScramCredentialsRequest,
        alter_client_quotas_request::{EntityData, EntryData, OpData},
        alter_user_scram_credentials_request::{ScramCredentialDeletion, ScramCredentialUpsertion},
        describe_client_quotas_request::ComponentData,
        describe_client_quotas_response,
        describe_user_scram_credentials_request::UserName,
    },
};
use kedge_security::{Secret, sasl::ScramHash};

use super::Changes;
use crate::{ToolError, check};

/// Iterations of a password for which none are asked.
const ITERATIONS: u32 = 4096;
/// What users and clients may have.
const OF_USERS: [&str; 4] =
    ["producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"];
/// What addresses may have.
const OF_IPS: [&str; 1] = ["connection_creation_rate"];

/// Match types of DescribeClientQuotas.
const EXACT: i8 = 0;
const DEFAULT: i8 = 1;
const SPECIFIED: i8 = 2;

/// Whom limits are for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    User,
    Client,
    Ip,
}

impl Kind {
    pub(super) fn of(entity_type: &str) -> Option<Kind> {
        match entity_type {
            "users" => Some(Kind::User),
            "clients" => Some(Kind::Client),
            "ips" => Some(Kind::Ip),
            _ => None,
        }
    }

    /// As `--entity-type` has it.
    fn entity_type(self) -> &'static str {
        match self {
            Kind::User => "users",
            Kind::Client => "clients",
            Kind::Ip => "ips",
        }
    }

    /// On the wire.
    fn part(self) -> &'static str {
        match self {
            Kind::User => "user",
            Kind::Client => "client-id",
            Kind::Ip => "ip",
        }
    }
}

/// Users, clients, addresses, or clients of users: each by its name, an empty one for the default, none for all.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ClientEntity(pub(super) Vec<Part>);

type Part = (Kind, Option<String>);

impl ClientEntity {
    fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter_map(|(_, name)| name.as_deref())
    }

    fn is_of_users_alone(&self) -> bool {
        matches!(self.0[..], [(Kind::User, _)])
    }
}

type Quotas = Vec<describe_client_quotas_response::EntryData>;

async fn quotas_of(client: &mut AdminClient, entity: &ClientEntity) -> Result<Quotas, ToolError> {
    let components = entity.0.iter().map(|(kind, name)| ComponentData {
        entity_type: kind.part().to_owned(),
        match_type: match name.as_deref() {
            Some("") => DEFAULT,
            Some(_) => EXACT,
            None => SPECIFIED,
        },
        r#match: name.clone().filter(|name| !name.is_empty()),
    });
    let components: Vec<ComponentData> = components.collect();
    let make = |_| DescribeClientQuotasRequest { components: components.clone(), strict: true };
    let answer = client.call(Target::Any, ANY_VERSION, make, |_| false).await?;
    check(answer.error_code, answer.error_message)?;
    Ok(answer.entries.unwrap_or_default())
}

pub(super) async fn describe(client: &mut AdminClient, entity: &ClientEntity) -> Result<String, ToolError> {
    let mut text: String = quotas_of(client, entity).await?.iter().map(quota_line).collect();
    // There is no default user who could authenticate.
    if entity.is_of_users_alone() && !entity.names().any(str::is_empty) {
        let users: Vec<UserName> = entity.names().map(|name| UserName { name: name.to_owned() }).collect();
        let make = |_| DescribeUserScramCredentialsRequest { users: Some(users.clone()) };
        let answer = client.call(Target::Any, ANY_VERSION, make, |_| false).await?;
        check(answer.error_code, answer.error_message)?;
        for result in answer.results {
            let (user, code) = (result.user, ErrorCode(result.error_code));
            let infos = result.credential_infos.iter().map(|info| {
                let mechanism = ScramHash::from_code(info.mechanism).map_or("UNKNOWN", ScramHash::mechanism);
                format!("{mechanism}=iterations={}", info.iterations)
            });
            match code {
                ErrorCode::NONE => text.push_str(&format!(
                    "SCRAM credential configs for user-principal '{user}' are {}\n",
                    infos.collect::<Vec<_>>().join(", ")
                )),
                ErrorCode::RESOURCE_NOT_FOUND => {}
                code => text.push_str(&format!(
                    "Error retrieving SCRAM credential configs for user-principal '{user}': ExecutionException: {}: {}\n",
                    java_class(code),
                    result.error_message.unwrap_or_default()
                )),
            }
        }
    }
    Ok(text)
}

fn quota_line(entry: &describe_client_quotas_response::EntryData) -> String {
    let parts = [Kind::User, Kind::Client, Kind::Ip].into_iter().filter_map(|kind| {
        let part = entry.entity.iter().find(|part| part.entity_type == kind.part())?;
        let shown = if kind == Kind::User { "user-principal" } else { kind.part() };
        Some(match &part.entity_name {
            Some(name) => format!("{shown} '{name}'"),
            None => format!("the default {shown}"),
        })
    });
    let values = entry.values.iter().map(|value| format!("{}={}", value.key, java_double(value.value)));
    let (parts, values) = (parts.collect::<Vec<_>>(), values.collect::<Vec<_>>());
    format!("Quota configs for {} are {}\n", parts.join(", "), values.join(", "))
}

/// As `Double.toString` writes it: 1048576.0, 1.048576E7.
fn java_double(value: f64) -> String {
    if value == 0.0 || (1e-3..1e7).contains(&value.abs()) {
        return format!("{value:?}");
    }
    let text = format!("{value:e}");
    match text.split_once('e') {
        Some((digits, exponent)) if !digits.contains('.') => format!("{digits}.0E{exponent}"),
        _ => text.replace('e', "E"),
    }
}

pub(super) async fn alter(
    client: &mut AdminClient,
    entity: &ClientEntity,
    changes: &Changes,
) -> Result<String, ToolError> {
    if is_scram_change(entity, changes)? {
        alter_scram(client, entity.names().next().unwrap_or_default(), changes).await?;
    } else {
        alter_quotas(client, entity, changes).await?;
    }
    let (kind, name) = &entity.0[0];
    let entity_type = kind.entity_type();
    Ok(match name.as_deref().unwrap_or_default() {
        "" => format!("Completed updating default config for {entity_type} in the cluster.\n"),
        name => format!("Completed updating config for {} {name}.\n", entity_type.trim_end_matches('s')),
    })
}

/// The mechanism of a key like `SCRAM-SHA-256`.
pub(super) fn scram(key: &str) -> Option<ScramHash> {
    [ScramHash::Sha256, ScramHash::Sha512].into_iter().find(|hash| hash.mechanism() == key)
}

/// Whether a user's credentials are changed; else quotas are. Refuses what does not go together.
fn is_scram_change(entity: &ClientEntity, changes: &Changes) -> Result<bool, ToolError> {
    let kind = entity.0[0].0;
    let known: &[&str] = if kind == Kind::Ip { &OF_IPS } else { &OF_USERS };
    let may_have_scram = entity.is_of_users_alone();
    let added: Vec<&str> = changes.set.iter().map(|(key, _)| key.as_str()).collect();
    let deleted: Vec<&str> = changes.delete.iter().map(String::as_str).collect();
    for (keys, done) in [(&added, "added"), (&deleted, "deleted")] {
        let is_known = |key: &str| known.contains(&key) || (may_have_scram && scram(key).is_some());
        let unknown: Vec<&str> = keys.iter().copied().filter(|key| !is_known(key)).collect();
        if !unknown.is_empty() {
            let what = match (kind, may_have_scram) {
                (Kind::Ip, _) => "connection quota configs can be added for 'ips'".to_owned(),
                (_, true) => format!("quota and SCRAM credential configs can be {done} for 'users'"),
                (_, false) => format!("quota configs can be {done} for 'clients'"),
            };
            let names = unknown.join(",");
            let text = format!("Only {what} using --bootstrap-server. Unexpected config names: {names}");
            return Err(ToolError(text));
        }
    }
    let all = || added.iter().chain(&deleted);
    if !all().any(|key| scram(key).is_some()) {
        return Ok(false);
    }
    if entity.names().any(str::is_empty) {
        let text = "The use of --entity-default or --user-defaults is not allowed with User SCRAM Credentials using --bootstrap-server.";
        return Err(ToolError::new(text));
    }
    if all().any(|key| known.contains(key)) {
        let text =
            "Cannot alter both quota and SCRAM credential configs simultaneously for 'users' using --bootstrap-server.";
        return Err(ToolError::new(text));
    }
    Ok(true)
}

async fn alter_quotas(client: &mut AdminClient, entity: &ClientEntity, changes: &Changes) -> Result<(), ToolError> {
    let present = quotas_of(client, entity).await?;
    let is_set = |key: &&String| present.iter().flat_map(|entry| &entry.values).any(|value| value.key == **key);
    let unknown: Vec<&str> = changes.delete.iter().filter(|key| !is_set(key)).map(String::as_str).collect();
    if !unknown.is_empty() {
        return Err(ToolError(format!("Invalid config(s): {}", unknown.join(","))));
    }
    let set = changes.set.iter().map(|(key, text)| {
        let value = text
            .parse::<f64>()
            .map_err(|_| ToolError(format!("Cannot parse quota configuration value for {key}: {text}")))?;
        Ok(OpData { key: key.clone(), value, remove: false })
    });
    let deleted = changes.delete.iter().map(|key| Ok(OpData { key: key.clone(), value: 0.0, remove: true }));
    let ops = set.chain(deleted).collect::<Result<Vec<_>, ToolError>>()?;
    let parts = entity.0.iter().map(|(kind, name)| EntityData {
        entity_type: kind.part().to_owned(),
        entity_name: name.clone().filter(|name| !name.is_empty()),
    });
    let entries = vec![EntryData { entity: parts.collect(), ops }];
    let make = |_| AlterClientQuotasRequest { entries: entries.clone(), validate_only: false };
    let answer = client.call(Target::Controller, ANY_VERSION, make, |answer| {
        answer.entries.iter().any(|entry| is_not_controller(entry.error_code))
    });
    answer.await?.entries.into_iter().try_for_each(|entry| check(entry.error_code, entry.error_message))
}

/// `[iterations=8192,]password=…`
pub(super) fn password(mechanism: ScramHash, text: &str) -> Result<(NonZeroU32, Secret), ToolError> {
    // The password is not repeated.
    let invalid = || ToolError(format!("Invalid credential property {}=...", mechanism.mechanism()));
    let (iterations, rest) = match text.strip_prefix("iterations=").map(|rest| rest.split_once(',')) {
        Some(Some((iterations, rest))) => (iterations, rest),
        Some(None) => return Err(invalid()),
        None => ("-1", text),
    };
    let password = rest.strip_prefix("password=").ok_or_else(invalid)?;
    let iterations = match iterations {
        "-1" => ITERATIONS,
        text => text.parse().map_err(|_| invalid())?,
    };
    if iterations < ITERATIONS {
        return Err(ToolError(format!(
            "Iterations {iterations} is less than the minimum {ITERATIONS} required for {}",
            mechanism.mechanism()
        )));
    }
    Ok((NonZeroU32::new(iterations).ok_or_else(invalid)?, Secret::new(password)))
}

async fn alter_scram(client: &mut AdminClient, user: &str, changes: &Changes) -> Result<(), ToolError> {
    let name = user.to_owned();
    let deletions = changes.delete.iter().filter_map(|key| scram(key));
    let deletions = deletions.map(|hash| ScramCredentialDeletion { name: name.clone(), mechanism: hash as i8 });
    let deletions: Vec<_> = deletions.collect();
    let mut upsertions = Vec::new();
    for (hash, text) in changes.set.iter().filter_map(|(key, text)| Some((scram(key)?, text))) {
        let (iterations, password) = password(hash, text)?;
        let salt: [u8; 20] = random_bytes();
        upsertions.push(ScramCredentialUpsertion {
            name: name.clone(),
            mechanism: hash as i8,
            iterations: iterations.get().cast_signed(),
            salt: salt.to_vec().into(),
            salted_password: hash.salted_password(password.reveal(), &salt, iterations).into(),
        });
    }
    let make = |_| AlterUserScramCredentialsRequest { deletions: deletions.clone(), upsertions: upsertions.clone() };
    let answer = client.call(Target::Controller, ANY_VERSION, make, |answer| {
        answer.results.iter().any(|result| is_not_controller(result.error_code))
    });
    answer.await?.results.into_iter().try_for_each(|result| check(result.error_code, result.error_message))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn doubles_are_javas() {
        let texts = [1.0, 0.0, 1_048_576.0, 12.5, 1e7, 10_485_760.0, 0.0005].map(java_double);
        assert_eq!(texts, ["1.0", "0.0", "1048576.0", "12.5", "1.0E7", "1.048576E7", "5.0E-4"]);
    }

    #[test]
    fn a_password_may_hold_everything() {
        let read = |text: &str| password(ScramHash::Sha256, text).map(|(n, word)| format!("{n} {}", word.reveal()));
        assert_eq!(read("password=a,b=c").unwrap(), "4096 a,b=c");
        assert_eq!(read("iterations=8192,password=x").unwrap(), "8192 x");
        assert_eq!(read("iterations=-1,password=").unwrap(), "4096 ");
        for wrong in ["tiger", "iterations=8192", "iterations=x,password=tiger", "iterations=9,password=tiger"] {
            let problem = read(wrong).unwrap_err().to_string();
            assert!(!problem.contains("tiger"), "{problem}");
        }
    }

    #[test]
    fn quotas_and_credentials_are_changed_apart() {
        let user = |name: &str| vec![(Kind::User, Some(name.to_owned()))];
        let both = [user("ann"), vec![(Kind::Client, Some("c".to_owned()))]].concat();
        let cases: [(Vec<Part>, &[&str], &[&str]); 9] = [
            (user("ann"), &["SCRAM-SHA-256"], &["SCRAM-SHA-512"]),
            (user("ann"), &["producer_byte_rate"], &[]),
            (user("ann"), &["producer_byte_rate"], &["SCRAM-SHA-256"]),
            (user(""), &["SCRAM-SHA-256"], &[]),
            (user("ann"), &["retention.ms"], &[]),
            (both, &["SCRAM-SHA-256"], &[]),
            (vec![(Kind::Client, Some("c".to_owned()))], &[], &["connection_creation_rate"]),
            (vec![(Kind::Ip, Some(String::new()))], &["connection_creation_rate"], &[]),
            (vec![(Kind::Ip, Some(String::new()))], &["producer_byte_rate"], &[]),
        ];
        let texts = cases.map(|(entity, set, delete)| {
            let set = set.iter().map(|key| ((*key).to_owned(), "1".to_owned())).collect();
            let changes = Changes { set, delete: delete.iter().map(|key| (*key).to_owned()).collect() };
            let answer = is_scram_change(&ClientEntity(entity), &changes);
            answer.map_or_else(|error| error.to_string(), |is_scram| format!("SCRAM: {is_scram}"))
        });
        insta::assert_snapshot!(texts.join("\n"));
    }
}
