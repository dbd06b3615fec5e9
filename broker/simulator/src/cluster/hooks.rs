//! Where the simulation reaches into the controllers' migration: its crash points, the entries of its copy, and its second reader.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use async_trait::async_trait;
use kedge_controller::Random;
use kedge_controller_shell::crash_points::is_copy;
use kedge_metadata_state::{BrokerId, Record};
use kedge_migration::{
    node_api::{NoAnswer, NodeDescription},
    readiness::{Findings, QuorumFindings},
    runtime::ports::SecondReader,
    verify::ZnodeSummary,
};
use kedge_node::node::MigrationHooks;
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};

use crate::{site::Site, witness::Witness};

/// The migration state, the facts and the end of the transaction, which the driver always keeps in one entry.
const COPY_END_RECORDS: usize = 3;
/// How long the real second reader keeps trying.
const READ_TIMEOUT: Duration = Duration::from_secs(20);

/// Shared by all controllers.
pub(super) struct Hooks {
    witness: Arc<Witness>,
    /// Every crash point that was passed, in order.
    pub(super) passed: Mutex<Vec<&'static str>>,
    /// If set, it splits the copy into several entries.
    pub(super) splits: Mutex<Option<Random>>,
    /// Runs when a second reader begins its next read.
    pub(super) before_next_read: Mutex<Option<Box<dyn FnOnce() + Send>>>,
    /// How long the next read of all znodes takes.
    pub(super) next_read_time: Mutex<Option<Duration>>,
}

impl Hooks {
    pub(super) fn new(witness: Arc<Witness>) -> Hooks {
        Hooks {
            witness,
            passed: Mutex::default(),
            splits: Mutex::default(),
            before_next_read: Mutex::default(),
            next_read_time: Mutex::default(),
        }
    }

    fn begin_read(&self) {
        let action = self.before_next_read.lock().take();
        action.into_iter().for_each(|action| action());
    }
}

impl MigrationHooks for Hooks {
    fn pass(&self, crash_point: &'static str) {
        self.witness.tell(format_args!("the migration passes {crash_point}"));
        self.passed.lock().push(crash_point);
    }

    fn split(&self, mut entries: Vec<Vec<Record>>) -> Vec<Vec<Record>> {
        let mut splits = self.splits.lock();
        let Some(random) = splits.as_mut().filter(|_| is_copy(&entries)) else { return entries };
        while let Some(last) = entries.last_mut().filter(|last| last.len() > COPY_END_RECORDS) {
            let rest = last.split_off(1 + random.below(last.len() - COPY_END_RECORDS));
            entries.push(rest);
        }
        entries
    }
}

/// A controller's second reader. Its comparisons wait while that controller cannot reach ZooKeeper. Its preflight findings do not,
/// as if only the dual-write had lost its session.
pub(super) struct Reader {
    pub(super) node_id: BrokerId,
    pub(super) model: Arc<dyn SecondReader>,
    pub(super) site: Arc<Site>,
    pub(super) hooks: Arc<Hooks>,
}

impl Reader {
    async fn connect(&self) -> Result<(), NoAnswer> {
        self.hooks.begin_read();
        let connected = self.site.deaf.until(|cut_off| !cut_off.contains(&self.node_id));
        timeout(READ_TIMEOUT, connected).await.map_err(|_| NoAnswer::new("ZooKeeper does not answer"))?;
        let read_time = self.hooks.next_read_time.lock().take();
        if let Some(read_time) = read_time {
            sleep(read_time).await;
        }
        Ok(())
    }
}

#[async_trait]
impl SecondReader for Reader {
    async fn findings(
        &self,
        brokers: BTreeMap<BrokerId, Option<NodeDescription>>,
        quorum: QuorumFindings,
    ) -> Result<Findings, NoAnswer> {
        self.hooks.begin_read();
        self.model.findings(brokers, quorum).await
    }

    async fn znode_summary(&self) -> Result<ZnodeSummary, NoAnswer> {
        self.connect().await?;
        self.model.znode_summary().await
    }

    async fn followed_summary(&self) -> Result<ZnodeSummary, NoAnswer> {
        self.connect().await?;
        self.model.followed_summary().await
    }

    fn forget(&self) {
        self.model.forget();
    }
}
