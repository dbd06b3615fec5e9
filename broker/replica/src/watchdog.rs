//! The thread that watches the log directories, and what the broker does when one stalls or hangs
//! (`docs/decisions/durability.md#a-disk-that-hangs`).
//!
//! It is not a task, and it waits for no lock that is held during a file operation, because it has to run when everything else is stuck.
//! It does not log either, because the log file may be on that disk.

use std::{
    path::PathBuf,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use kedge_log::{DiskLimits, DiskState, DiskWatch};
use kedge_net::blocking::{elsewhere, has_more_threads, limit_threads_at_risk, threads_that_may_hang};
use tokio::runtime::Handle;
use tracing::{error, info, warn};

use crate::{
    ReplicaManager,
    self_restart::{await_return, restart_process},
};

/// With several log directories, a look also wakes the runtime if one of its threads is stuck.
const LOOK_INTERVAL_SEVERAL: Duration = Duration::from_millis(100);
const LOOK_INTERVAL_ONE: Duration = Duration::from_secs(1);
const STALLED_AFTER: Duration = Duration::from_secs(3);
/// If this many more threads are waiting for disks than while all worked, a slow directory is stalled at once.
const WAITING_THREADS_MAX: usize = 512;
/// How long it may take to get a hung directory's partitions offline. A thread that hangs in it may hold the lock for that.
const OFFLINE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a broker with a hung directory may take to stop. It may wait for a thread that hangs, and its timers may be stuck too.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

struct Directory {
    path: PathBuf,
    watch: Arc<DiskWatch>,
    state: DiskState,
    /// Set once its partitions are offline.
    is_offline: Arc<AtomicBool>,
    hung_for: Duration,
}

/// Starts the thread. It ends with the manager. A simulation has no disk that hangs, and gets no thread.
pub(crate) fn start(manager: &Arc<ReplicaManager>) {
    let Some(hung_after) = manager.config.disk_timeout.filter(|_| has_more_threads()) else { return };
    let watched = |(path, watch)| Directory {
        path,
        watch,
        state: DiskState::Working,
        is_offline: Arc::default(),
        hung_for: Duration::ZERO,
    };
    let directories: Vec<Directory> = manager.logs.disk_watches().into_iter().map(watched).collect();
    // With one directory, no partition is left to protect from it.
    let is_isolating = directories.len() > 1;
    if is_isolating {
        limit_threads_at_risk();
    }
    let limits = DiskLimits { stalled_after: is_isolating.then_some(STALLED_AFTER), hung_after };
    let interval = if is_isolating { LOOK_INTERVAL_SEVERAL } else { LOOK_INTERVAL_ONE };
    let watchdog = Watchdog {
        manager: Arc::downgrade(manager),
        runtime: Handle::current(),
        limits,
        interval,
        started: Instant::now(),
    };
    if let Err(problem) =
        std::thread::Builder::new().name("disk-watchdog".to_owned()).spawn(move || watchdog.run(directories))
    {
        error!(%problem, "cannot start a thread, so a log directory that hangs will not be noticed");
    }
}

struct Watchdog {
    manager: Weak<ReplicaManager>,
    runtime: Handle,
    limits: DiskLimits,
    interval: Duration,
    started: Instant,
}

impl Watchdog {
    fn run(self, mut directories: Vec<Directory>) {
        let mut usual_threads = 0;
        let mut stopping_for = Duration::ZERO;
        while self.manager.strong_count() > 0 {
            std::thread::sleep(self.interval);
            let threads = threads_that_may_hang();
            let is_crowded = threads >= usual_threads + WAITING_THREADS_MAX;
            let mut is_any_blocking = false;
            for directory in directories.iter_mut().filter(|directory| !directory.is_offline.load(Ordering::Acquire)) {
                let is_hurried = is_crowded || directory.state == DiskState::Stalled;
                let stalled_after =
                    self.limits.stalled_after.map(|limit| if is_hurried { self.interval } else { limit });
                let state = directory.watch.look(self.interval, DiskLimits { stalled_after, ..self.limits });
                self.react(directory, state);
                directory.state = state;
                is_any_blocking |= state != DiskState::Working;
            }
            if is_any_blocking {
                // A stuck thread may have left the runtime's sockets and timers unattended. Any new task wakes another one.
                self.runtime.spawn(async {});
            } else {
                // The first look of a hang also finds every directory working, so the number may only rise slowly.
                usual_threads = threads.min(usual_threads + WAITING_THREADS_MAX / 8);
            }
            if directories.iter().any(|directory| directory.state == DiskState::Hung) && self.is_broker_stopping() {
                stopping_for += self.interval;
            }
            if stopping_for >= STOP_TIMEOUT {
                log(|| error!("the shutdown is stuck in a log directory; ending without completing it"));
                std::thread::sleep(LOOK_INTERVAL_SEVERAL);
                if self.is_broker_restarting() {
                    drop(restart_process());
                }
                std::process::exit(1);
            }
        }
    }

    fn is_broker_stopping(&self) -> bool {
        let manager = self.manager.upgrade();
        manager.is_some_and(|manager| *manager.storage_lost.borrow() || manager.is_closing.load(Ordering::Acquire))
    }

    fn is_broker_restarting(&self) -> bool {
        self.manager.upgrade().is_some_and(|manager| *manager.storage_lost.borrow() || *manager.disk_returned.borrow())
    }

    fn react(&self, directory: &mut Directory, state: DiskState) {
        let is_usable = matches!(state, DiskState::Working | DiskState::Slow);
        if is_usable && directory.state != DiskState::Stalled {
            return;
        }
        let Some(manager) = self.manager.upgrade() else { return };
        let path = directory.path.display().to_string();
        if is_usable {
            log(move || info!("log directory {path} responds again"));
            let watch = directory.watch.clone();
            return self.spawn(move || manager.resume_replicas(&watch));
        }
        manager.fetchers.replace_stuck();
        match (directory.state, state) {
            (DiskState::Stalled, DiskState::Stalled) => {}
            (_, DiskState::Stalled) => {
                log(move || warn!("log directory {path} does not respond, so its partitions are not served"));
                manager.context.cannot_serve.notify_one();
            }
            (DiskState::Hung, _) => {
                directory.hung_for += self.interval;
                if directory.hung_for >= OFFLINE_TIMEOUT && !manager.storage_lost.send_replace(true) {
                    log(move || {
                        error!("cannot take log directory {path} offline, because a change of a replica hangs in it")
                    });
                }
            }
            _ => self.take_offline(manager, directory),
        }
    }

    fn take_offline(&self, manager: Arc<ReplicaManager>, directory: &Directory) {
        let path = directory.path.clone();
        let name = path.display().to_string();
        let timeout_ms = self.limits.hung_after.as_millis();
        log(move || {
            error!("log directory {name} has not responded within kedge.log.dir.io.timeout.ms ({timeout_ms} ms)")
        });
        if manager.logs.online_directories().is_empty() {
            manager.storage_lost.send_replace(true);
        }
        manager.fetchers.replace_possibly_stuck();
        let is_offline = directory.is_offline.clone();
        let (weak, watch, probed, started) =
            (self.manager.clone(), directory.watch.clone(), path.clone(), self.started);
        // Without this thread, the directory stays offline until an operator restarts the broker.
        drop(
            std::thread::Builder::new()
                .name("disk-probe".to_owned())
                .spawn(move || await_return(&weak, &watch, &probed, started)),
        );
        self.spawn(move || {
            drop(manager.directory_moves.switching.lock());
            let _roles = manager.lock_roles();
            manager.directory_failed(&path);
            manager.restart_disk_tasks();
            is_offline.store(true, Ordering::Release);
        });
    }

    fn spawn(&self, work: impl FnOnce() + Send + 'static) {
        self.runtime.spawn(elsewhere(work));
    }
}

/// Logs on another thread. Without one, the line is lost.
fn log(line: impl FnOnce() + Send + 'static) {
    drop(std::thread::Builder::new().spawn(line));
}

impl ReplicaManager {
    /// Waits until no log directory is stalled: each one works, or is hung.
    pub(crate) async fn stalls_ended(&self) {
        while self.logs.disk_watches().iter().any(|(_, watch)| watch.is_stalled() && !watch.is_hung()) {
            tokio::time::sleep(LOOK_INTERVAL_SEVERAL).await;
        }
    }
}
