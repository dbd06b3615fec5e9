//! The steps of each command.

use std::{collections::BTreeSet, path::PathBuf, time::Duration};

use kedge_metadata_state::{BrokerId, TimestampMs, image::ZkMigrationState};
use kedge_metadata_store::apache_quorum::Hold;
use kedge_migration::{
    node_api::ProblemView,
    verify::{Proof, Verdict, summarize},
};
use kedge_raft::recovery::StoredMetadata;
use kedge_tree_reader::Summary;
use kedge_zookeeper::store::is_holdable;
use tokio::time::{Instant, sleep};

use crate::{Controller, Error, rules, zookeeper::ZooKeeper};

/// An idle quorum appends a record twice a second, and dual-write records each one in `/migration`.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// What a command has found and done.
#[derive(Debug, Default)]
pub struct Finding {
    /// None if nothing was compared.
    pub proof: Option<Proof>,
    /// Why it refuses. If there are any, it has changed nothing.
    pub problems: Vec<ProblemView>,
    pub has_released: bool,
    /// Where the controller's former log is now.
    pub set_aside: Option<PathBuf>,
}

impl Finding {
    fn refused(problem: ProblemView) -> Finding {
        Finding { problems: vec![problem], ..Finding::default() }
    }

    fn compared(proof: Proof) -> Finding {
        let problem = (proof.verdict == Verdict::Different).then(|| rules::differs(proof.difference_count));
        Finding { proof: Some(proof), problems: problem.into_iter().collect(), ..Finding::default() }
    }

    /// Whether nothing stands in the way of the next step.
    pub fn is_clear(&self) -> bool {
        self.problems.is_empty() && self.proof.as_ref().is_none_or(|proof| proof.verdict == Verdict::Equal)
    }
}

/// A quorum of Apache Kafka, as the host of one of its controllers sees it.
pub struct Quorum {
    pub cluster_id: String,
    controller: Controller,
    zookeeper: ZooKeeper,
}

/// The brokers without which Apache Kafka does not begin the copy.
fn expected_brokers(summary: &Summary) -> BTreeSet<BrokerId> {
    let partitions = summary.topics.values().flat_map(|topic| topic.partitions.values());
    partitions.flat_map(|it| &it.replicas).chain(summary.brokers.keys()).copied().collect()
}

impl Quorum {
    /// Fails if the controller's directory and its ZooKeeper belong to different clusters.
    pub async fn open(controller: Controller, jvm_options: &str) -> Result<Quorum, Error> {
        let zookeeper = ZooKeeper::new(&controller.keys, jvm_options)?;
        let cluster_id = zookeeper.cluster_id().await?;
        controller.check_cluster(&cluster_id)?;
        Ok(Quorum { cluster_id, controller, zookeeper })
    }

    async fn hold(&self) -> Result<Hold, Error> {
        Ok(self.zookeeper.read_hold().await?.hold)
    }

    /// Before the controller is formatted: sets a log aside that ZooKeeper does not refer to. `now_ms` is None for a preview.
    pub async fn prepare(&self, now_ms: Option<TimestampMs>) -> Result<Finding, Error> {
        let (hold, log) = (self.hold().await?, self.controller.read_log()?);
        let passwords = self.zookeeper.unreadable_passwords(&self.zookeeper.read_summary().await?);
        let problems = [
            rules::running(self.controller.running_voters().await),
            rules::unreadable_passwords(passwords),
            log.map_or_else(|| rules::missing_log(hold), |log| rules::finalized(&log.image)),
        ];
        let mut finding = Finding { problems: problems.into_iter().flatten().collect(), ..Finding::default() };
        if let Some(now_ms) = now_ms.filter(|_| finding.is_clear() && hold.is_free()) {
            finding.set_aside = self.controller.set_aside(now_ms)?;
        }
        Ok(finding)
    }

    /// Compares ZooKeeper with the log while the quorum runs. With `is_finalizing`, every broker must run in KRaft mode too.
    ///
    /// ZooKeeper is read between two reads of the log. Dual-write has passed the first of them by then, and the second has everything that
    /// dual-write has handled since. If both have the same metadata, lag on either side thus explains no difference.
    pub async fn verify(&self, is_finalizing: bool) -> Result<Finding, Error> {
        let (hold, before) = (self.hold().await?, self.controller.require_log()?);
        if let Some(problem) = rules::finalized(&before.image) {
            // The remaining controllers still have to restart.
            let is_done = is_finalizing && before.image.features.zk_migration_state == ZkMigrationState::PostMigration;
            return Ok(if is_done { Finding::default() } else { Finding::refused(problem) });
        }
        if hold.written_offset.is_none() {
            let expected = expected_brokers(&self.zookeeper.read_summary().await?);
            return Ok(Finding::refused(rules::not_copied(&before.image, hold, &expected)));
        }
        let end_offset = before.end.end_offset;
        let reached = self.wait_for_dual_write(end_offset - 1).await?;
        let summary = self.zookeeper.read_summary().await?;
        if let Err(written_offset) = reached {
            // One of the differences may be what dual-write cannot get past.
            let proof = self.zookeeper.compare(&summary, &before.image, false);
            let problems = [rules::stalled(written_offset, end_offset)]
                .into_iter()
                .chain(rules::losses(&before.image, is_holdable));
            let proof = Some(Proof { verdict: Verdict::NotComparable, ..proof });
            return Ok(Finding { proof, problems: problems.collect(), ..Finding::default() });
        }
        // `/migration` gets the offset of a change only after its znodes, so ZooKeeper may have shown the next change too.
        let seen_offset = self.hold().await?.written_offset.unwrap_or_default();
        let written_offset = self.wait_for_dual_write(seen_offset + 1).await?.unwrap_or_else(|offset| offset);
        let after = self.wait_for_log(written_offset).await?;
        if after.end.end_offset <= written_offset {
            return Ok(Finding::refused(rules::behind(written_offset, after.end.end_offset)));
        }
        let moved = summarize(&before.image) != summarize(&after.image);
        let mut finding = Finding::compared(self.zookeeper.compare(&summary, &after.image, moved));
        finding.problems.extend(match is_finalizing {
            true => rules::left_behind(&after.image, summary.brokers.keys().copied()),
            false => rules::losses(&after.image, is_holdable),
        });
        Ok(finding)
    }

    /// The offset in `/migration`. It is an error if that has not reached `offset` in time.
    async fn wait_for_dual_write(&self, offset: i64) -> Result<Result<i64, i64>, Error> {
        let deadline = Instant::now() + CATCH_UP_TIMEOUT;
        loop {
            match self.hold().await?.written_offset.unwrap_or_default() {
                written if written >= offset => return Ok(Ok(written)),
                written if Instant::now() >= deadline => return Ok(Err(written)),
                _ => sleep(POLL_INTERVAL).await,
            }
        }
    }

    /// The log, once it has `offset` or the time is up.
    async fn wait_for_log(&self, offset: i64) -> Result<StoredMetadata, Error> {
        let deadline = Instant::now() + CATCH_UP_TIMEOUT;
        loop {
            let log = self.controller.require_log()?;
            if log.end.end_offset > offset || Instant::now() >= deadline {
                return Ok(log);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Gives the cluster back to ZooKeeper if that equals the log of this stopped controller, and sets the log aside. If ZooKeeper is free
    /// already, only the log is left to do. `now_ms` is None for a preview.
    pub async fn release(&self, accepts_loss: bool, now_ms: Option<TimestampMs>) -> Result<Finding, Error> {
        if let Some(problem) = rules::running(self.controller.running_voters().await) {
            return Ok(Finding::refused(problem));
        }
        let read = self.zookeeper.read_hold().await?;
        let log = if read.hold.is_free() { self.controller.read_log()? } else { Some(self.controller.require_log()?) };
        if let Some(problem) = log.as_ref().and_then(|log| rules::finalized(&log.image)) {
            return Ok(Finding::refused(problem));
        }
        let (mut finding, mut epoch, mut partitions) = (Finding::default(), 0, Vec::new());
        if let Some(log) = log.filter(|_| !read.hold.is_free()) {
            if let Some(problem) = rules::kraft_brokers(&log.image) {
                return Ok(Finding::refused(problem));
            }
            let summary = self.zookeeper.read_summary().await?;
            epoch = rules::next_epoch(read.hold, log.end.leader_epoch, summary.highest_stamp());
            partitions = rules::next_partition_epochs(&log.image);
            finding = self.compare_stopped(read.hold, &log, &summary);
        }
        if accepts_loss {
            finding.problems.iter_mut().for_each(|problem| problem.is_blocking = false);
        }
        if let Some(now_ms) = now_ms.filter(|_| accepts_loss || finding.is_clear()) {
            self.zookeeper.release(&read, epoch, &partitions).await?;
            finding.has_released = !read.hold.is_free();
            finding.set_aside = self.controller.set_aside(now_ms)?;
        }
        Ok(finding)
    }

    fn compare_stopped(&self, hold: Hold, log: &StoredMetadata, summary: &Summary) -> Finding {
        if let Some(written_offset) = hold.written_offset.filter(|offset| *offset >= log.end.end_offset) {
            return Finding::refused(rules::behind(written_offset, log.end.end_offset));
        }
        // Until the copy is complete, the quorum accepts no change.
        if log.image.features.zk_migration_state != ZkMigrationState::Migration && hold.written_offset.is_none() {
            return Finding::default();
        }
        let mut finding = Finding::compared(self.zookeeper.compare(summary, &log.image, false));
        finding.problems.extend(rules::losses(&log.image, is_holdable));
        finding
    }
}
