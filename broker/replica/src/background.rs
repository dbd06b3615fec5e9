//! The replica manager's periodic work (ISR shrinks, checkpoints, retention, flushes and compaction), and its shutdown.

use std::{
    path::PathBuf,
    sync::{Arc, Weak, atomic::Ordering},
    time::Duration,
};

use kedge_log::{LastRegistration, LogError, TopicPartition};
use kedge_metadata_state::Authority;
use kedge_metadata_store::planted::{PlantedBug, has_bug};
use kedge_net::blocking::{elsewhere, may_block};
use tokio::{
    runtime::Handle,
    task::JoinHandle,
    time::{MissedTickBehavior, interval_at},
};
use tracing::{error, info};

use super::{
    Hosted, ReplicaManager, cleaner, directories, giving_way, isr, last_replica, log_comparison, log_dirs,
    partition::Failure, scrub, watchdog,
};

/// Pause between two tries to open logs for which there was no file descriptor.
const HOST_AGAIN_INTERVAL: Duration = Duration::from_secs(1);
/// How often deleted files are checked against `file.delete.delay.ms`. It is short, because a full disk waits for their
/// space.
const DELETION_INTERVAL: Duration = Duration::from_secs(1);

fn registration(authority: Authority, broker_epoch: Option<i64>) -> Option<LastRegistration> {
    broker_epoch.filter(|epoch| *epoch >= 0).map(match authority {
        Authority::KRaft => LastRegistration::KRaft,
        Authority::ZooKeeper => LastRegistration::ZooKeeper,
    })
}

impl ReplicaManager {
    /// Checks that each log directory is the one that this broker's previous process has left. `previous_epoch` is that of its
    /// registration, if the store knows it. This has to precede the first roles, and only the first call counts.
    pub fn check_for_older_disks(&self, authority: Authority, previous_epoch: Option<i64>) {
        let previous = registration(authority, previous_epoch);
        if self.previous_registration.set(previous).is_ok() && !has_bug(PlantedBug::OlderDiskIsTrusted) {
            may_block(|| {
                let failures = self.logs.check_for_older_copies(previous);
                self.checkpointed("that logs have lost records", failures);
            });
        }
    }

    /// Ends replication from the leaders, for good.
    pub fn stop_fetching(&self) {
        self.fetchers.stop();
    }

    /// Starts fetchers and periodic work on the present runtime. Called once, before or after the first image.
    pub fn start_background(self: &Arc<Self>) {
        self.fetchers.start(Handle::current());
        let hosted = self.hosted.clone();
        let find = Arc::new(move |id: kedge_metadata_state::TopicIdPartition| match hosted.read().get(&id) {
            Some(Hosted::Online(partition)) => Some(partition.clone()),
            _ => None,
        });
        let mut tasks = vec![tokio::spawn(isr::run(self.context.clone(), find.clone()))];
        tasks.push(tokio::spawn(log_comparison::run(self.context.clone(), find.clone())));
        tasks.push(tokio::spawn(giving_way::run(Arc::downgrade(self), self.context.clone())));
        tasks.push(tokio::spawn(last_replica::run(self.context.clone(), find)));
        let has_silent = |manager: &ReplicaManager| {
            // One timer serves both, so that an idle broker wakes less often.
            manager.context.pauses.tick(tokio::time::Instant::now());
            manager.context.contacts.has_silent()
        };
        tasks.push(self.every_if(
            self.context.contacts.check_interval(),
            has_silent,
            ReplicaManager::sync_isolated_replicas,
        ));
        let (weak, context) = (Arc::downgrade(self), self.context.clone());
        tasks.push(tokio::spawn(async move {
            loop {
                let (failed, failure) = tokio::select! {
                    biased;
                    failed = context.failed_logs.next() => (failed, Failure::Directory),
                    failed = context.logs_without_files.next() => (failed, Failure::Replica),
                };
                let Some(manager) = weak.upgrade() else { return };
                may_block(|| {
                    let _roles = manager.lock_roles();
                    // Whatever is offline by now went with its directory.
                    for partition in failed.into_iter().filter_map(|id| manager.find(id).ok()) {
                        manager.storage_failed(&partition, failure);
                    }
                });
            }
        }));
        let (weak, context) = (Arc::downgrade(self), self.context.clone());
        tasks.push(tokio::spawn(async move {
            let mut progress = directories::Progress::default();
            loop {
                tokio::time::sleep(directories::INTERVAL).await;
                let Some(manager) = weak.upgrade() else { return };
                let is_done = manager.assign_directories(&mut progress).await;
                drop(manager);
                if is_done {
                    context.image_set.notified().await;
                }
            }
        }));
        let lacks_descriptors = |manager: &ReplicaManager| !manager.context.without_descriptors().is_empty();
        tasks.push(self.every_if(HOST_AGAIN_INTERVAL, lacks_descriptors, ReplicaManager::host_again));
        tasks.push(self.every(self.config.replica_lag_time_max / 2, |manager| {
            manager.rejected_batches.write().expire(manager.context.now_ms());
            for partition in manager.not_idle() {
                partition.shrink_isr_if_lagging();
            }
        }));
        self.tasks.lock().extend(tasks);
        *self.disk_tasks.lock() = self.start_disk_tasks();
        watchdog::start(self);
    }

    /// Replaces the tasks that may be stuck in a log directory that has gone offline.
    pub(super) fn restart_disk_tasks(self: &Arc<Self>) {
        let mut tasks = self.disk_tasks.lock();
        if !tasks.is_empty() {
            tasks.iter().for_each(JoinHandle::abort);
            self.directory_moves.start_over();
            self.context.scrubber.start_over();
            *tasks = self.start_disk_tasks();
        }
    }

    fn start_disk_tasks(self: &Arc<Self>) -> Vec<JoinHandle<()>> {
        let config = &self.config;
        let mut tasks = vec![tokio::spawn(log_dirs::run(Arc::downgrade(self), self.directory_moves.clone()))];
        tasks.push(self.every(config.high_watermark_checkpoint_interval, |manager| {
            manager.checkpointed("high watermarks", manager.logs.checkpoint_high_watermarks());
        }));
        tasks.push(self.every(config.offset_checkpoint_interval, |manager| {
            manager.checkpointed("recovery points", manager.logs.checkpoint_recovery_points());
            manager.checkpointed("log start offsets", manager.logs.checkpoint_log_start_offsets());
            manager.checkpointed("the times of scrubs", manager.logs.checkpoint_scrub_times());
            for (partition, problem) in manager.logs.idle_pass() {
                manager.maintenance_failed("sync", &partition, &problem);
            }
            manager.fetch_sessions().forget_idle(manager.context.now_ms());
        }));
        let awaits_flush = |manager: &ReplicaManager| manager.logs.awaits_flush();
        tasks.push(self.every_if(config.flush_interval, awaits_flush, |manager| {
            for (partition, problem) in manager.logs.flush_pass() {
                manager.maintenance_failed("flush", &partition, &problem);
            }
        }));
        tasks.push(self.every(config.retention_check_interval, ReplicaManager::apply_retention));
        let awaits_deletion = |manager: &ReplicaManager| manager.logs.awaits_deletion();
        tasks.push(self.every_if(DELETION_INTERVAL, awaits_deletion, |manager| {
            if let Err(problem) = manager.logs.deletion_pass() {
                error!(%problem, "cannot remove the files of deleted logs");
            }
        }));
        if config.cleaner.is_enabled {
            tasks.push(tokio::spawn(cleaner::run(Arc::downgrade(self))));
        }
        tasks.extend(scrub::start(self));
        tasks
    }

    pub(super) fn apply_retention(&self) {
        let (removed, problems) = self.logs.retention_pass();
        if removed > 0 {
            info!(segments = removed, "deleted segments due to retention");
        }
        // A deletion that fails has moved the log start already.
        if removed > 0 || !problems.is_empty() {
            for partition in self.online().iter().filter(|partition| partition.retention_applied()) {
                self.fetchers.moved(partition.id());
            }
        }
        for (partition, problem) in problems {
            self.maintenance_failed("apply retention to", &partition, &problem);
        }
        for (_, problem) in self.logs.truncated_records_pass(self.config.truncated_retention) {
            error!(%problem, "cannot delete expired truncated records");
        }
    }

    /// Runs `work` on a thread that may block, every `period`, until the manager is gone.
    fn every(
        self: &Arc<Self>,
        period: Duration,
        work: impl Fn(&ReplicaManager) + Clone + Send + 'static,
    ) -> JoinHandle<()> {
        self.every_if(period, |_| true, work)
    }

    /// The same for work that is seldom there: no thread is woken to find that out.
    fn every_if(
        self: &Arc<Self>,
        period: Duration,
        is_there: fn(&ReplicaManager) -> bool,
        work: impl Fn(&ReplicaManager) + Clone + Send + 'static,
    ) -> JoinHandle<()> {
        let weak: Weak<ReplicaManager> = Arc::downgrade(self);
        let period = period.max(Duration::from_millis(1));
        tokio::spawn(async move {
            let mut ticks = interval_at(tokio::time::Instant::now() + period, period);
            ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
            loop {
                ticks.tick().await;
                let Some(manager) = weak.upgrade() else { return };
                if !is_there(&manager) {
                    continue;
                }
                let work = work.clone();
                if let Err(panic) = elsewhere(move || work(&manager)).await {
                    error!(%panic, "a periodic task of the replica manager panicked");
                }
            }
        })
    }

    fn checkpointed(&self, what: &str, failures: Vec<(PathBuf, LogError)>) {
        for (directory, problem) in failures {
            error!(%problem, "cannot checkpoint {what}");
            if problem.is_storage() {
                let _roles = self.lock_roles();
                self.directory_failed(&directory);
            }
        }
    }

    pub(super) fn maintenance_failed(&self, what: &str, topic_partition: &TopicPartition, problem: &LogError) {
        error!(partition = %topic_partition, %problem, "cannot {what} a log");
        self.suspect_damage(topic_partition, problem);
        let _roles = self.lock_roles();
        let hit = self.online().into_iter().find(|partition| partition.log().topic_partition() == topic_partition);
        if let Some(partition) = hit
            && let Some(failure) = partition.failure_of(problem)
        {
            self.storage_failed(&partition, failure);
        }
    }

    /// Stops: no more fetching, then every log flushed and closed, checkpoints written, and the clean-shutdown marker. No request may
    /// come in any more. What fails is logged; the next start then recovers.
    pub async fn shutdown(&self) {
        self.fetchers.stop();
        self.stalls_ended().await;
        self.is_closing.store(true, Ordering::Release);
        let mut tasks: Vec<_> = std::mem::take(&mut *self.tasks.lock());
        tasks.append(&mut self.disk_tasks.lock());
        for task in &tasks {
            task.abort();
        }
        for task in tasks {
            // Whether the task was aborted or had ended, it does not run during the shutdown.
            drop(task.await);
        }
        for partition in self.online() {
            partition.stop(&*self.fetchers);
        }
        let broker_epoch = self.context.link.load().broker_epoch;
        // A process that has not checked its disks cannot vouch for them to the next one.
        let own = registration(broker_epoch.authority, Some(broker_epoch.value));
        let registration = self.previous_registration.get().and_then(|previous| own.or(*previous));
        let logs = self.logs.clone();
        match elsewhere(move || logs.shutdown_clean(registration)).await {
            Ok(problems) => {
                for problem in problems {
                    error!(%problem, "a log was not closed cleanly");
                }
            }
            Err(panic) => error!(%panic, "closing the logs panicked"),
        }
    }
}
