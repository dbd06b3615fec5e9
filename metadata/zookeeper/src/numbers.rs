//! Znodes that hold one number in digits, and that their owner writes without a fence.

use kedge_metadata_store::MemberError;

use crate::zk::{CreateKind, Op, Zk, ZkError};

/// The number, if there is one.
pub(crate) async fn read(zk: &dyn Zk, path: &str) -> Result<Option<i64>, MemberError> {
    match zk.get(path, false).await {
        Ok((data, _)) => {
            let number = std::str::from_utf8(&data).ok().and_then(|digits| digits.trim().parse().ok());
            number.map(Some).ok_or_else(|| MemberError::Bad(format!("{path} does not contain a valid number")))
        }
        Err(ZkError::NoNode) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Stores a number, its znode and the path to it made if need be.
pub(crate) async fn write(zk: &dyn Zk, path: &str, number: i64) -> Result<(), MemberError> {
    let data = number.to_string().into_bytes();
    loop {
        match zk.multi(vec![Op::set(path, data.clone(), None)]).await.map_err(|error| error.error) {
            Ok(_) => return Ok(()),
            Err(ZkError::NoNode) => {}
            Err(error) => return Err(error.into()),
        }
        for (end, _) in path.match_indices('/').skip(1) {
            match zk.create(&path[..end], &[], CreateKind::Persistent).await {
                Ok(_) | Err(ZkError::NodeExists) => {}
                Err(error) => return Err(error.into()),
            }
        }
        match zk.create(path, &data, CreateKind::Persistent).await {
            Ok(_) => return Ok(()),
            // Another writer was first, or the path is being removed: set again.
            Err(ZkError::NodeExists | ZkError::NoNode) => {}
            Err(error) => return Err(error.into()),
        }
    }
}
