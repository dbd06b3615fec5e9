//! A broker's ephemeral znode under `/brokers/ids`.

use kedge_metadata_store::{MemberError, Registration};

use super::{Actor, create_top_level};
use crate::{
    store::now_ms,
    zk::{CreateKind, Op, OpResult, Stat, Zk, ZkError},
    znodes,
};

impl Actor {
    pub(super) async fn register(&mut self, registration: &Registration) -> Result<i64, MemberError> {
        let zk = self.zk()?;
        create_top_level(&*zk).await?;
        let path = znodes::broker_path(registration.broker.broker_id);
        let data = znodes::encode_broker(registration, now_ms());
        loop {
            match create_registration(&*zk, &path, &data).await {
                Ok(broker_epoch) => return Ok(broker_epoch),
                Err(ZkError::NodeExists | ZkError::Unknown(_)) => {}
                Err(error) => return Err(error.into()),
            }
            let (present, stat) = match zk.get(&path, false).await {
                Ok(node) => node,
                Err(ZkError::NoNode) => continue,
                Err(error) => return Err(error.into()),
            };
            if stat.ephemeral_owner == zk.session_id() {
                // The znode belongs to this session, perhaps from an attempt whose response was lost. Its content is
                // updated.
                match zk
                    .multi(vec![Op::set(&path, data.clone(), Some(stat.zk_version))])
                    .await
                    .map_err(|error| error.error)
                {
                    Ok(_) => return Ok(stat.czxid),
                    Err(ZkError::BadVersion | ZkError::NoNode | ZkError::Unknown(_)) => continue,
                    Err(error) => return Err(error.into()),
                }
            }
            if !self.old_sessions.contains(&stat.ephemeral_owner) {
                return Err(self.already_registered(&*zk, registration, &present, stat));
            }
            // The znode belongs to an earlier session of this process. The servers have not expired that session yet,
            // so the znode is deleted here.
            match zk.multi(vec![Op::delete(&path, Some(stat.zk_version))]).await.map_err(|error| error.error) {
                Ok(_) | Err(ZkError::NoNode | ZkError::BadVersion | ZkError::Unknown(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }

    pub(super) async fn check_id_is_free(&mut self, registration: &Registration) -> Result<(), MemberError> {
        let zk = self.zk()?;
        zk.sync().await?;
        let is_own = |session| session == zk.session_id() || self.old_sessions.contains(&session);
        match zk.get(&znodes::broker_path(registration.broker.broker_id), false).await {
            Ok((present, stat)) if !is_own(stat.ephemeral_owner) => {
                Err(self.already_registered(&*zk, registration, &present, stat))
            }
            Ok(_) | Err(ZkError::NoNode) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    fn already_registered(&self, zk: &dyn Zk, registration: &Registration, present: &[u8], stat: Stat) -> MemberError {
        let broker_id = registration.broker.broker_id;
        let present = znodes::decode_broker(broker_id, stat.czxid, present);
        let has_our_address = present.is_ok_and(|present| present.listeners() == registration.listeners());
        MemberError::AlreadyRegistered {
            broker_id,
            owner_session: stat.ephemeral_owner,
            own_session: zk.session_id(),
            is_former_self: has_our_address || self.former_sessions.contains(&stat.ephemeral_owner),
        }
    }
}

/// Creates the ephemeral as Kafka does, create and set in one multi; the set's Stat has the czxid on every server.
async fn create_registration(zk: &dyn Zk, path: &str, data: &[u8]) -> Result<i64, ZkError> {
    if !zk.creates_in_multi() {
        let (_, stat) = zk.create(path, data, CreateKind::Ephemeral).await?;
        if stat.czxid > 0 {
            return Ok(stat.czxid);
        }
        return Ok(zk.exists(path, false).await?.ok_or(ZkError::NoNode)?.czxid);
    }
    let ops = vec![Op::create_ephemeral(path, Vec::new()), Op::set(path, data, Some(0))];
    let results = zk.multi(ops).await.map_err(|error| error.error)?;
    match results.get(1) {
        Some(OpResult::Set(stat)) => Ok(stat.czxid),
        other => unreachable!("the second operation is a set: {other:?}"),
    }
}
