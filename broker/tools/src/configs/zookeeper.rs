//! `--zookeeper`: SCRAM credentials, written where brokers find them at their first start.
//!
//! Unlike Apache's, a description shows no salt and no key, and the command refuses a ZooKeeper in which a quorum holds the controller role.

use std::path::Path;

use kedge_config::client_keys;
use kedge_inspect::tree;
use kedge_net::random::random_bytes;
use kedge_protocol::metadata_records::UserScramCredentialRecord;
use kedge_security::{
    Secret,
    sasl::{ScramCredential, ScramHash},
};
use kedge_zookeeper::{
    Ensemble, ExistingChroot,
    users::{self, UsersError},
    zk::ZkConnector as _,
};

use super::{
    Action, Changes,
    clients::{ClientEntity, Kind, password, scram},
};
use crate::{ToolError, in_file, read_properties};

/// Most iterations that brokers take.
const ITERATIONS_MAX: u32 = 16_384;

/// What is done in ZooKeeper.
pub(super) enum ZooKeeperAction<'a> {
    /// One user, or all.
    Describe(Option<&'a str>),
    Alter(&'a str, &'a Changes),
}

impl ZooKeeperAction<'_> {
    pub(super) fn of(action: &Action) -> Result<ZooKeeperAction<'_>, ToolError> {
        let is_of_scram = |changes: &Changes| {
            changes.set.iter().map(|(key, _)| key).chain(&changes.delete).all(|key| scram(key).is_some())
        };
        let (parts, changes) = match action {
            Action::DescribeClients(ClientEntity(parts)) => (&parts[..], None),
            Action::AlterClients(ClientEntity(parts), changes) => (&parts[..], Some(changes)),
            Action::Describe(_) | Action::Alter(..) => (&[][..], None),
        };
        match (parts, changes) {
            ([(Kind::User, user)], None) if user.as_deref() != Some("") => {
                Ok(ZooKeeperAction::Describe(user.as_deref()))
            }
            ([(Kind::User, Some(user))], Some(changes)) if !user.is_empty() && is_of_scram(changes) => {
                Ok(ZooKeeperAction::Alter(user, changes))
            }
            _ => Err(ToolError::new(
                "--zookeeper supports only the SCRAM credentials of users: use --bootstrap-server instead",
            )),
        }
    }

    pub(super) async fn run(self, connect: &str, tls_file: Option<&Path>) -> Result<String, ToolError> {
        let ensemble = ensemble(connect, tls_file)?;
        tree::probe(&ensemble).await.map_err(ToolError::new)?;
        let done = match self {
            ZooKeeperAction::Describe(user) => describe(ensemble, user).await,
            ZooKeeperAction::Alter(user, changes) => {
                alter(&ensemble, user, &credentials(user, changes)?, &changes.delete).await
            }
        };
        done.map_err(|error| match error {
            UsersError::NoCredential(code) => ToolError(format!("Invalid config(s): {}", mechanism(code))),
            error => ToolError(format!("ZooKeeper at {connect}: {error}")),
        })
    }
}

/// As with Apache's tool, what is written belongs to whoever ZooKeeper knows the tool as.
fn ensemble(connect: &str, tls_file: Option<&Path>) -> Result<Ensemble, ToolError> {
    let keys = tls_file.map(|file| client_keys(read_properties(file)?.iter()).map_err(in_file(file)));
    let keys = keys.transpose()?.unwrap_or_default();
    let owning = keys.changed([("zookeeper.set.acl".to_owned(), Secret::new("true"))]);
    let jvm_options = std::env::var("KAFKA_OPTS").unwrap_or_default();
    let by = |keys| tree::ensemble(connect, keys, &jvm_options);
    by(&owning).or_else(|_| by(&keys)).map_err(ToolError::new)
}

fn mechanism(code: i8) -> &'static str {
    ScramHash::from_code(code).map_or("UNKNOWN", ScramHash::mechanism)
}

fn credentials(user: &str, changes: &Changes) -> Result<Vec<UserScramCredentialRecord>, ToolError> {
    let credential = |(hash, text): (ScramHash, &String)| {
        let (iterations, password) = password(hash, text)?;
        if iterations.get() > ITERATIONS_MAX {
            let name = hash.mechanism();
            return Err(ToolError(format!(
                "Iterations {iterations} is more than the maximum {ITERATIONS_MAX} for {name}"
            )));
        }
        let made = ScramCredential::of_password(hash, password.reveal(), random_bytes::<20>().to_vec(), iterations);
        Ok(UserScramCredentialRecord {
            name: user.to_owned(),
            mechanism: hash as i8,
            salt: made.salt.into(),
            stored_key: made.stored_key.into(),
            server_key: made.server_key.into(),
            iterations: iterations.get().cast_signed(),
        })
    };
    changes.set.iter().filter_map(|(key, text)| Some((scram(key)?, text))).map(credential).collect()
}

async fn alter(
    ensemble: &Ensemble,
    user: &str,
    set: &[UserScramCredentialRecord],
    delete: &[String],
) -> Result<String, UsersError> {
    let delete: Vec<i8> = delete.iter().filter_map(|key| Some(scram(key)? as i8)).collect();
    let (zk, _events) = ensemble.connect().await?;
    let altered = users::alter(&zk, user, set, &delete).await;
    zk.close().await;
    altered.map(|()| format!("Completed updating config for entity: user-principal '{user}'.\n"))
}

async fn describe(ensemble: Ensemble, user: Option<&str>) -> Result<String, UsersError> {
    let (zk, _events) = ExistingChroot(ensemble).connect().await?;
    let found = users::credentials(&zk).await;
    zk.close().await;
    let line = |of_user: &[UserScramCredentialRecord]| {
        let shown = of_user.iter().map(|it| format!("{}=iterations={}", mechanism(it.mechanism), it.iterations));
        format!("Configs for user-principal '{}' are {}\n", of_user[0].name, shown.collect::<Vec<_>>().join(","))
    };
    let mut found = found?;
    found.retain(|credential| user.is_none_or(|user| credential.name == user));
    Ok(found.chunk_by(|a, b| a.name == b.name).map(line).collect())
}
