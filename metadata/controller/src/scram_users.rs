//! AlterUserScramCredentials and DescribeUserScramCredentials: the users that can authenticate with SCRAM.
//!
//! A user may be changed twice in one request, once for each mechanism, in both modes. Kafka's KRaft controller
//! compares only the user names, and so rejects an example from the documentation of `kafka-configs.sh`.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{
    Authority, ErrorCode, Image,
    records::{MetadataRecord, RemoveUserScramCredentialRecord, UserScramCredentialRecord},
};

use crate::{ApiError, ApiResult, Context, Decision, DecisionUnit, Subject, zookeeper_limits};

/// Rounds of hashing that a password may take.
pub const ITERATIONS: std::ops::RangeInclusive<i32> = 4_096..=16_384;
/// SCRAM-SHA-256 and SCRAM-SHA-512.
const MECHANISMS: std::ops::RangeInclusive<i8> = 1..=2;

/// A change of one credential.
#[derive(Clone, Debug, PartialEq)]
pub enum ScramChange {
    /// Deletes a user's credential for this mechanism.
    Delete {
        /// The user.
        user: String,
        /// Code of the mechanism.
        mechanism: i8,
    },
    /// A user can, with this.
    Upsert(UserScramCredentialRecord),
}

impl ScramChange {
    fn key(&self) -> (&str, i8) {
        match self {
            ScramChange::Delete { user, mechanism } => (user, *mechanism),
            ScramChange::Upsert(credential) => (&credential.name, credential.mechanism),
        }
    }

    fn record(&self) -> MetadataRecord {
        match self.clone() {
            ScramChange::Delete { user: name, mechanism } => RemoveUserScramCredentialRecord { name, mechanism }.into(),
            ScramChange::Upsert(credential) => credential.into(),
        }
    }
}

/// AlterUserScramCredentials (key 51): one result for each user; all of a user's changes are made or none.
pub fn alter_user_scram_credentials(
    context: &mut Context<'_>,
    changes: &[ScramChange],
) -> Decision<Vec<(String, ApiResult<()>)>> {
    let mut by_user: BTreeMap<&str, Vec<&ScramChange>> = BTreeMap::new();
    for change in changes {
        by_user.entry(change.key().0).or_default().push(change);
    }
    let mut decision = Decision::unchanged(Vec::new());
    let mut records: Vec<Vec<MetadataRecord>> = Vec::new();
    for (user, changes) in by_user {
        let result = check(context.image, &changes).and_then(|()| check_znode(context.image, user, &changes));
        if result.is_ok() {
            records.push(changes.into_iter().map(ScramChange::record).collect());
        }
        decision.response.push((user.to_owned(), result));
    }
    // A user is a znode; a quorum takes all changes or none.
    if context.image.dialect.authority == Authority::KRaft && !records.is_empty() {
        records = vec![records.concat()];
    }
    decision.units = records.into_iter().map(|records| DecisionUnit::new(Subject::Security, records)).collect();
    decision
}

fn check(image: &Image, changes: &[&ScramChange]) -> ApiResult<()> {
    let mut seen = BTreeSet::new();
    for change in changes {
        let (user, mechanism) = change.key();
        if user.is_empty() {
            return Err(ApiError::new(ErrorCode::UNACCEPTABLE_CREDENTIAL, "Username must not be empty"));
        }
        if !MECHANISMS.contains(&mechanism) {
            return Err(ApiError::new(ErrorCode::UNSUPPORTED_SASL_MECHANISM, "Unknown SCRAM mechanism"));
        }
        if !seen.insert(mechanism) {
            let why = "A user credential cannot be altered twice in the same request";
            return Err(ApiError::new(ErrorCode::DUPLICATE_RESOURCE, why));
        }
        match change {
            ScramChange::Upsert(credential) if !ITERATIONS.contains(&credential.iterations) => {
                let is_few = credential.iterations < *ITERATIONS.start();
                let why = if is_few { "Too few iterations" } else { "Too many iterations" };
                return Err(ApiError::new(ErrorCode::UNACCEPTABLE_CREDENTIAL, why));
            }
            ScramChange::Delete { .. } if !image.security.scram.contains_key(&(user.to_owned(), mechanism)) => {
                let why = "Attempt to delete a user credential that does not exist";
                return Err(ApiError::new(ErrorCode::RESOURCE_NOT_FOUND, why));
            }
            _ => {}
        }
    }
    Ok(())
}

/// Both credentials of a user share a znode. Deletions are always accepted.
fn check_znode(image: &Image, user: &str, changes: &[&ScramChange]) -> ApiResult<()> {
    if !zookeeper_limits::apply_to(image) || changes.iter().all(|change| matches!(change, ScramChange::Delete { .. })) {
        return Ok(());
    }
    zookeeper_limits::check_entity_name(user)?;
    let credentials =
        MECHANISMS.filter_map(|mechanism| match changes.iter().find(|change| change.key().1 == mechanism) {
            Some(ScramChange::Upsert(credential)) => Some(credential),
            Some(ScramChange::Delete { .. }) => None,
            None => image.security.scram.get(&(user.to_owned(), mechanism)),
        });
    zookeeper_limits::check_credentials(credentials)
}

/// A user with mechanisms and iterations, or why there is nothing to tell.
pub type DescribedUser = (String, ApiResult<Vec<(i8, i32)>>);

/// DescribeUserScramCredentials (key 50): these users, or all.
pub fn describe_user_scram_credentials(image: &Image, users: &[String]) -> Vec<DescribedUser> {
    let credentials = &image.security.scram;
    if users.is_empty() {
        let mut all: BTreeMap<&str, Vec<(i8, i32)>> = BTreeMap::new();
        for ((user, mechanism), credential) in credentials {
            all.entry(user).or_default().push((*mechanism, credential.iterations));
        }
        return all.into_iter().map(|(user, infos)| (user.to_owned(), Ok(infos))).collect();
    }
    let mut times_named: BTreeMap<&String, usize> = BTreeMap::new();
    users.iter().for_each(|user| *times_named.entry(user).or_default() += 1);
    let described = times_named.into_iter().map(|(user, times)| {
        let of_mechanism = |mechanism| Some((mechanism, credentials.get(&(user.clone(), mechanism))?.iterations));
        let infos: Vec<_> = MECHANISMS.filter_map(of_mechanism).collect();
        let result = if times > 1 {
            let why = "Cannot describe SCRAM credentials for the same user twice in a single request: ";
            Err(ApiError::new(ErrorCode::DUPLICATE_RESOURCE, format!("{why}{user}")))
        } else if infos.is_empty() {
            let why = "Attempt to describe a user credential that does not exist: ";
            Err(ApiError::new(ErrorCode::RESOURCE_NOT_FOUND, format!("{why}{user}")))
        } else {
            Ok(infos)
        };
        (user.clone(), result)
    });
    described.collect()
}
