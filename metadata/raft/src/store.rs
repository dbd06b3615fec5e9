//! [`RaftStore`]: the [`MetadataStore`] of a voter, across changes of its mode.

use std::sync::Arc;

use async_trait::async_trait;
use kedge_metadata_state::{Image, Record};
use kedge_metadata_store::{
    CampaignError, Candidate, CommitError, ControllerTerm, Fence, Held, LoadError, MetadataStore, Observations,
    Outcome, Position, Unit,
};
use tokio::{sync::watch, time::Instant};

#[cfg(feature = "test-util")]
pub use crate::openraft_store::Faults;
pub use crate::openraft_store::held;
use crate::{MetadataLog, VoterMetrics, mode::Mode, openraft_store::OpenraftStore};

/// The metadata store of one voter. A passive voter never becomes the active controller.
pub struct RaftStore {
    modes: watch::Receiver<Mode>,
    metrics: Arc<VoterMetrics>,
    #[cfg(feature = "test-util")]
    faults: Arc<Faults>,
}

impl RaftStore {
    pub(crate) fn new(modes: watch::Receiver<Mode>, metrics: Arc<VoterMetrics>) -> RaftStore {
        RaftStore {
            modes,
            metrics,
            #[cfg(feature = "test-util")]
            faults: Arc::default(),
        }
    }

    /// Faults for tests.
    #[cfg(feature = "test-util")]
    pub fn faults(&self) -> &Faults {
        &self.faults
    }

    /// The offset the next record gets; broker epochs are made of it.
    pub fn next_offset(&self) -> i64 {
        MetadataLog::new(self.modes.clone()).high_watermark()
    }

    fn openraft(&self) -> Option<OpenraftStore> {
        let voter = self.modes.borrow().openraft()?;
        Some(OpenraftStore::new(
            &voter,
            #[cfg(feature = "test-util")]
            self.faults.clone(),
        ))
    }
}

#[async_trait]
impl MetadataStore for RaftStore {
    fn can_hold(&self, record: &Record) -> Held {
        held(record, self.modes.borrow().image().features.metadata_version_or_default())
    }

    async fn load(&self) -> Result<(Arc<Image>, Position, Observations), LoadError> {
        self.openraft().ok_or_else(|| LoadError::Unavailable("this voter is passive".to_owned()))?.load().await
    }

    /// Waits while the voter is passive.
    async fn campaign(&self, candidate: Candidate) -> Result<ControllerTerm, CampaignError> {
        let mut modes = self.modes.clone();
        loop {
            modes.mark_unchanged();
            if let Some(store) = self.openraft() {
                return store.campaign(candidate).await;
            }
            modes.changed().await.map_err(|_| CampaignError::Ineligible("the node is shutting down".to_owned()))?;
        }
    }

    async fn commit(&self, fence: Fence<'_>, units: Vec<Unit>) -> Result<Vec<Outcome>, CommitError> {
        let began = Instant::now();
        let outcomes = self.openraft().ok_or(CommitError::Fenced)?.commit(fence, units).await?;
        self.metrics.commit_latency.record_time(began.elapsed());
        Ok(outcomes)
    }

    async fn commit_voters_record(&self, term: &ControllerTerm) -> Result<Option<Position>, CommitError> {
        self.openraft().ok_or(CommitError::Fenced)?.commit_voters_record(term).await
    }

    async fn resign(&self, controller_term: ControllerTerm) {
        if let Some(store) = self.openraft() {
            store.resign(controller_term).await;
        }
    }
}
