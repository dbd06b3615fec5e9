//! SCRAM users, read and written by a tool: brokers that authenticate to each other by SCRAM need theirs before the
//! first of them starts.

use std::{collections::BTreeSet, sync::Arc};

use kedge_metadata_state::{image::SecurityImage, records::UserScramCredentialRecord};

use crate::{
    executor::{ExecuteError, execute},
    member::create_missing,
    plan::Plan,
    reader::Reader,
    security,
    tree::{self, Tree},
    zk::{Zk, ZkError},
    znodes::{self, Subject},
};

/// How often a change is made again because another client has written meanwhile.
const WRITES_MAX: usize = 10;

/// Why users are not read or changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UsersError {
    /// ZooKeeper said so.
    #[error(transparent)]
    ZooKeeper(#[from] ZkError),
    /// A quorum holds the controller role, so ZooKeeper has only a copy of the users.
    #[error("this cluster has a KRaft controller: use --bootstrap-server instead")]
    QuorumInControl,
    /// The user has no credential of this mechanism to delete.
    #[error("the user has no such credential")]
    NoCredential(i8),
    /// Anything else.
    #[error("{0}")]
    Other(String),
}

/// Reads who the controller is, and fails if it is a quorum. The epoch is read first. A claim after this read then
/// fails the write's check, and an earlier one shows in `/controller`.
async fn read_control(zk: &Arc<dyn Zk>) -> Result<Tree, UsersError> {
    zk.sync().await?;
    let mut found = Tree::new();
    for path in [znodes::CONTROLLER_EPOCH, znodes::CONTROLLER] {
        Reader { zk, watches: None }.read_paths(&mut found, &[(path.to_owned(), false)]).await?;
    }
    match tree::read_controller(&found).map_err(|problem| UsersError::Other(problem.0))?.kraft_controller_epoch {
        ..0 => Ok(found),
        _ => Err(UsersError::QuorumInControl),
    }
}

fn decoded(found: &Tree) -> Result<SecurityImage, UsersError> {
    let (security, bad) = security::read(found);
    bad.first().map_or(Ok(security), |bad| Err(UsersError::Other(bad.to_string())))
}

/// Every credential, by user and mechanism.
///
/// # Errors
/// See [`UsersError`].
pub async fn credentials(zk: &Arc<dyn Zk>) -> Result<Vec<UserScramCredentialRecord>, UsersError> {
    let mut found = read_control(zk).await?;
    Reader { zk, watches: None }.read_children(&mut found, znodes::USER_CONFIGS).await?;
    Ok(decoded(&found)?.scram.values().cloned().collect())
}

/// Sets credentials of a user and deletes those of other mechanisms. Its quotas stay; brokers that run are told.
///
/// # Errors
/// See [`UsersError`].
pub async fn alter(
    zk: &Arc<dyn Zk>,
    user: &str,
    set: &[UserScramCredentialRecord],
    delete: &[i8],
) -> Result<(), UsersError> {
    let subject = Subject::of_user(user);
    if subject.path().is_none() {
        return Err(UsersError::Other(format!("the user name {user:?} is not a valid znode name")));
    }
    let subjects = BTreeSet::from([subject]);
    for _ in 0..WRITES_MAX {
        let mut found = read_control(zk).await?;
        Reader { zk, watches: None }.read_subjects(&mut found, &subjects).await?;
        let before = decoded(&found)?;
        let mut after = before.clone();
        after.scram.extend(set.iter().map(|scram| ((user.to_owned(), scram.mechanism), scram.clone())));
        for mechanism in delete {
            after.scram.remove(&(user.to_owned(), *mechanism)).ok_or(UsersError::NoCredential(*mechanism))?;
        }
        create_missing(&**zk, &["/config", znodes::USER_CONFIGS, znodes::CONFIG_CHANGES]).await?;
        let fence = found.zk_version(znodes::CONTROLLER_EPOCH).map(|at| (znodes::CONTROLLER_EPOCH.to_owned(), at));
        let plan = Plan { stages: vec![vec![security::plan(&before, &after, &found)]] };
        match execute(zk, fence.as_slice(), plan, &mut found).await {
            Ok(()) => return Ok(()),
            Err((ExecuteError::Stale(_) | ExecuteError::Fenced, _)) => {}
            Err((ExecuteError::Unavailable(why), _)) => return Err(ZkError::Refused(why).into()),
            Err((ExecuteError::Unknown(why), _)) => return Err(ZkError::Unknown(why).into()),
        }
    }
    Err(UsersError::Other("another client changed the user during every attempt to write it".to_owned()))
}
