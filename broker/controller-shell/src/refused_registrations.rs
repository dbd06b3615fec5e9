//! The reasons for which this controller has recently refused to register brokers. A refused broker retries for ever, and logs only an
//! error code.

use std::{collections::BTreeMap, time::Duration};

use kedge_controller::ApiError;
use kedge_metadata_state::BrokerId;
use kedge_metadata_store::RefusedRegistration;
use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;
use tracing::info;

/// A broker retries several times in this period, so an older refusal is that of a process which has ended.
const KEPT: Duration = Duration::from_secs(30);
/// A peer without any permission can send registrations with IDs and names of its choice.
const BROKERS_MAX: usize = 1024;
const REASON_CHARS_MAX: usize = 300;

/// See the module.
#[derive(Debug, Default)]
pub struct RefusedRegistrations(Mutex<BTreeMap<BrokerId, (Instant, RefusedRegistration)>>);

impl RefusedRegistrations {
    /// Records the outcome of a registration. A reason is logged once, however often the broker retries.
    pub(crate) fn record(&self, broker_id: BrokerId, error: Option<&ApiError>) {
        let mut refusals = self.without_expired();
        let before = refusals.remove(&broker_id).map(|(_, refusal)| refusal);
        let Some(error) = error.filter(|_| refusals.len() < BROKERS_MAX) else { return };
        let reason = error.message.as_deref().unwrap_or(error.error_code.name());
        let refusal = RefusedRegistration {
            error_code: error.error_code,
            reason: reason.chars().take(REASON_CHARS_MAX).collect(),
        };
        if before.as_ref() != Some(&refusal) {
            info!(broker_id, reason = ?refusal.reason, "[Controller] refused the registration of a broker");
        }
        refusals.insert(broker_id, (Instant::now(), refusal));
    }

    /// The brokers whose latest attempt was refused.
    pub fn recent(&self) -> BTreeMap<BrokerId, RefusedRegistration> {
        self.without_expired().iter().map(|(broker_id, (_, refusal))| (*broker_id, refusal.clone())).collect()
    }

    fn without_expired(&self) -> MutexGuard<'_, BTreeMap<BrokerId, (Instant, RefusedRegistration)>> {
        let mut refusals = self.0.lock();
        refusals.retain(|_, (at, _)| at.elapsed() < KEPT);
        refusals
    }
}

#[cfg(test)]
mod tests {
    use kedge_protocol::ErrorCode;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_refusal_ends_with_a_registration_or_with_the_retries() {
        let refusals = RefusedRegistrations::default();
        let error = ApiError::new(ErrorCode::INVALID_REGISTRATION, "x".repeat(10_000));
        (0..BROKERS_MAX as i32 + 5).for_each(|broker_id| refusals.record(broker_id, Some(&error)));
        assert_eq!(refusals.recent().len(), BROKERS_MAX);
        assert_eq!(refusals.recent()[&1].reason.len(), REASON_CHARS_MAX);
        refusals.record(1, None);
        assert!(!refusals.recent().contains_key(&1));
        tokio::time::advance(KEPT).await;
        assert!(refusals.recent().is_empty());
    }
}
