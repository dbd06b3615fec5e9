//! What a broker on ZooKeeper decides and writes itself, whichever broker is the controller: ACLs, client quotas and delegation tokens.

use std::sync::Arc;

use kedge_controller::{Context, Decision, Settings};
use kedge_controller_shell::{api::decider::Decider, random::OsRandom, runtime::ControllerError};
use kedge_metadata_state::{Image, Record, image::security::client_quota_key, records::MetadataRecord};
use kedge_metadata_store::{CommitError, Member, Outcome, Unit};
use kedge_net::clock::SharedClock;
use kedge_replica::{ImageCell, link::SHOWN_TIMEOUT};
use tokio::time::timeout;
use tracing::warn;

/// The broker's image and its session.
#[derive(Clone)]
pub(super) struct OwnWrites {
    pub(super) image: Arc<ImageCell>,
    pub(super) member: Arc<dyn Member>,
    pub(super) settings: Arc<Settings>,
    pub(super) clock: SharedClock,
    pub(super) needs_acls: bool,
}

impl Decider for OwnWrites {
    async fn run<T, F>(&self, mut decide: F) -> Result<T, ControllerError>
    where
        T: Send + 'static,
        F: FnMut(&mut Context<'_>) -> Decision<T> + Send + 'static,
    {
        // On an outdated image, a change could look as if it had been made already, and be acknowledged without a write.
        let security = self.member.current_security(self.needs_acls).await.map_err(|error| {
            warn!(%error, "cannot read the ACLs, quotas and tokens from ZooKeeper");
            ControllerError::Unavailable
        })?;
        let now_ms = self.clock.now_ms();
        let decision = {
            let image = Image { security: Arc::unwrap_or_clone(security), ..Image::clone(&self.image.load().image) };
            let settings = &self.settings;
            decide(&mut Context {
                image: &image,
                settings,
                now_ms,
                monotonic_now: self.clock.monotonic_now(),
                next_offset: 0,
                random: &mut OsRandom,
            })
        };
        let records: Vec<Record> = decision.records().cloned().collect();
        let units = decision.units.into_iter().map(|unit| Unit { records: unit.records, at: now_ms });
        self.write(units.collect()).await?;
        // Whoever changed them looks for them here next.
        let mut images = self.image.subscribe();
        let shown = images.wait_for(|now| records.iter().all(|record| is_shown(&now.image, record)));
        let _ = timeout(SHOWN_TIMEOUT, shown).await;
        Ok(decision.response)
    }

    fn for_acls(self) -> Self {
        OwnWrites { needs_acls: true, ..self }
    }
}

impl OwnWrites {
    async fn write(&self, units: Vec<Unit>) -> Result<(), ControllerError> {
        let outcomes = self.member.write(units).await.map_err(|error| {
            warn!(%error, "failed to write a change to ZooKeeper");
            match error {
                // A quorum holds the controller role, and only it may write.
                CommitError::Fenced => ControllerError::NotController,
                CommitError::Unavailable(_) | CommitError::Unknown { .. } => ControllerError::Unavailable,
            }
        })?;
        let failed = outcomes.into_iter().find_map(|outcome| match outcome {
            Outcome::Committed(_) => None,
            Outcome::Conflict { .. } => Some(ControllerError::Conflict),
            Outcome::NotHeld(_) => Some(ControllerError::NotHeld),
            Outcome::TooLarge => Some(ControllerError::TooLarge),
        });
        failed.map_or(Ok(()), Err)
    }
}

/// An image has what a record says.
fn is_shown(image: &Image, record: &Record) -> bool {
    let security = &image.security;
    let Record::Metadata(record) = record else { return true };
    match record {
        MetadataRecord::AccessControlEntry(acl) => security.acls.contains_key(&acl.id),
        MetadataRecord::RemoveAccessControlEntry(acl) => !security.acls.contains_key(&acl.id),
        MetadataRecord::ClientQuota(quota) => {
            let shown = security.client_quotas.get(&client_quota_key(quota)).map(|shown| shown.value);
            shown == (!quota.remove).then_some(quota.value)
        }
        MetadataRecord::DelegationToken(token) => security.delegation_tokens.get(&token.token_id) == Some(token),
        MetadataRecord::RemoveDelegationToken(token) => !security.delegation_tokens.contains_key(&token.token_id),
        _ => true,
    }
}
