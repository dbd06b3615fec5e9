//! Keeps ACLs, SCRAM users and delegation tokens up to date on a node that is no broker. It polls the change notifications that
//! brokers watch, and writes nothing.

use std::sync::Arc;

use kedge_metadata_state::image::SecurityImage;

use crate::{
    reader::Reader,
    security,
    tree::Tree,
    zk::{Zk, ZkConnector, ZkError, ZkEvents},
    znodes,
};

/// See the module.
pub struct SecurityReader {
    connector: Arc<dyn ZkConnector>,
    session: Option<Session>,
}

struct Session {
    zk: Arc<dyn Zk>,
    _events: ZkEvents,
    users: Part,
    acls: Part,
}

/// ACLs are read separately from users: they may be in another ensemble.
struct Part {
    roots: [&'static str; 2],
    notifications: [&'static str; 2],
    /// The cversions of `notifications` before the last successful read; empty before the first.
    versions: Vec<Option<i32>>,
}

impl Part {
    async fn read_if_changed(&mut self, zk: &Arc<dyn Zk>) -> Result<Option<SecurityImage>, ZkError> {
        let mut versions = Vec::new();
        for path in self.notifications {
            versions.push(zk.exists(path, false).await?.map(|stat| stat.children_version));
        }
        if versions == self.versions {
            return Ok(None);
        }
        let mut tree = Tree::new();
        for root in self.roots {
            Reader { zk, watches: None }.walk(&mut tree, root).await?;
        }
        let (found, unreadable) = security::read(&tree);
        // An unreadable user cannot authenticate, but an unreadable ACL may be a DENY.
        if let Some(bad) = unreadable.iter().find(|bad| security::hides_acls(bad)) {
            return Err(ZkError::Refused(bad.to_string()));
        }
        self.versions = versions;
        Ok(Some(found))
    }
}

impl Session {
    async fn open(connector: &dyn ZkConnector) -> Result<Session, ZkError> {
        let (zk, _events) = connector.connect().await?;
        let part = |roots, notifications| Part { roots, notifications, versions: Vec::new() };
        let users =
            part([znodes::USER_CONFIGS, znodes::DELEGATION_TOKENS], [znodes::CONFIG_CHANGES, znodes::TOKEN_CHANGES]);
        Ok(Session { zk, _events, users, acls: part(znodes::ACLS, znodes::ACL_CHANGES) })
    }

    async fn refresh(&mut self, known: &mut SecurityImage) -> Result<(), ZkError> {
        // A server that is behind would bring back what was removed.
        self.zk.sync().await?;
        let users = self.users.read_if_changed(&self.zk).await;
        if let Ok(Some(found)) = &users {
            known.scram.clone_from(&found.scram);
            known.delegation_tokens.clone_from(&found.delegation_tokens);
        }
        if let Some(found) = self.acls.read_if_changed(&self.zk).await? {
            known.acls = found.acls;
        }
        users.map(drop)
    }
}

impl SecurityReader {
    /// A reader that connects when it is first used.
    pub fn new(connector: Arc<dyn ZkConnector>) -> SecurityReader {
        SecurityReader { connector, session: None }
    }

    /// Applies to `known` what has changed since the last call.
    ///
    /// # Errors
    /// Something could not be read. That part of `known` is unchanged, and the next call tries again.
    pub async fn refresh(&mut self, known: &mut SecurityImage) -> Result<(), ZkError> {
        let session = match &mut self.session {
            Some(session) => session,
            absent => absent.insert(Session::open(&*self.connector).await?),
        };
        let refreshed = session.refresh(known).await;
        if refreshed == Err(ZkError::SessionOver) {
            self.close().await;
        }
        refreshed
    }

    /// Ends the session, if there is one. The next refresh reads everything.
    pub async fn close(&mut self) {
        if let Some(session) = self.session.take() {
            session.zk.close().await;
        }
    }
}
