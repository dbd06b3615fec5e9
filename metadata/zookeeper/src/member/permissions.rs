//! All ACLs, quotas, SCRAM users and tokens, as a broker reads them when it starts, and after it may have missed a
//! notification.

use std::{sync::Arc, time::Duration};

use kedge_metadata_state::image::SecurityImage;
use kedge_metadata_store::{BadContent, Notice};
use tokio::time::Instant;

use super::Actor;
use crate::{reader::Reader, security, tree::Tree, zk::ZkError, znodes};

/// Pause before what could not be read is read again.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

impl Actor {
    /// Reads them and sends a notice. A read that fails is tried again later, and delays nothing else.
    pub(super) async fn follow_security(&mut self) {
        let read = self.read_security().await;
        match (&read, self.security_due) {
            (Err(error), None) => {
                tracing::warn!(%error, "cannot read ACLs or users from ZooKeeper; the last ones read remain in effect")
            }
            (Ok(()), Some(_)) => tracing::info!("ACLs and users can be read from ZooKeeper again"),
            _ => {}
        }
        self.security_due = read.is_err().then(|| Instant::now() + RETRY_PAUSE);
    }

    /// See [`kedge_metadata_store::Member::current_security`].
    pub(super) async fn current_security(&mut self, needs_acls: bool) -> Result<Arc<SecurityImage>, ZkError> {
        let follows_notices = !self.streams.is_empty() && self.pass_due.is_none() && self.security_due.is_none();
        if !follows_notices || self.read_all_changes().await.is_err() {
            let read = self.read_security_in_parts().await;
            // A read that fails has marked the notices as handled, so it has to be repeated.
            if !matches!(read, Ok(Ok(()))) {
                self.security_due.get_or_insert_with(|| Instant::now() + RETRY_PAUSE);
            }
            let acls = read?;
            if needs_acls {
                acls?;
            }
        }
        self.security.clone().ok_or_else(|| ZkError::Refused("the ACLs have not been read yet".to_owned()))
    }

    async fn read_all_changes(&mut self) -> Result<(), ZkError> {
        self.zk()?.sync().await?;
        for list in znodes::NOTICES {
            self.read_changes(list).await?;
        }
        Ok(())
    }

    pub(super) async fn read_security(&mut self) -> Result<(), ZkError> {
        self.read_security_in_parts().await?
    }

    /// A revoked permission or user must not come back from a server that is behind. A user must also be removed while
    /// the ACLs cannot be read. The inner result is that of the ACLs.
    async fn read_security_in_parts(&mut self) -> Result<Result<(), ZkError>, ZkError> {
        let zk = self.zk()?;
        zk.sync().await?;
        let mut found = Tree::new();
        let mut acls = self.read_acls(&mut found).await;
        self.list_notices(znodes::TOKEN_CHANGES).await?;
        for root in znodes::SECURITY_ROOTS.into_iter().filter(|root| !znodes::is_of_acls(root)) {
            Reader { zk: &zk, watches: None }.walk(&mut found, root).await?;
        }
        let (mut security, bad) = security::read(&found);
        if bad != self.unreadable {
            bad.iter().for_each(|BadContent { place, problem }| {
                tracing::error!(place, problem, "a znode with ACLs, quotas, users or tokens cannot be decoded")
            });
            self.unreadable = bad;
        }
        if self.unreadable.iter().any(security::hides_acls) {
            acls = Err(ZkError::Refused("at least one ACL znode cannot be decoded".to_owned()));
        }
        if acls.is_err() {
            let Some(known) = &self.security else { return Ok(acls) };
            security.acls = known.acls.clone();
        }
        self.tell_security(security);
        Ok(acls)
    }

    async fn read_acls(&mut self, found: &mut Tree) -> Result<(), ZkError> {
        let zk = self.zk()?;
        for (list, root) in znodes::ACL_CHANGES.into_iter().zip(znodes::ACLS) {
            self.list_notices(list).await?;
            Reader { zk: &zk, watches: None }.walk(found, root).await?;
        }
        Ok(())
    }

    pub(super) fn tell_security(&mut self, security: SecurityImage) {
        if self.security.as_deref() != Some(&security) {
            let security = Arc::new(security);
            self.security = Some(security.clone());
            self.tell(Notice::Security(security));
        }
    }
}
