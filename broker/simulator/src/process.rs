//! A simulated process: a single-threaded runtime with a paused clock, which advances only when the simulation lets it run. Dropping it
//! ends every task at once, as `kill -9` does.

use std::time::Duration;

use tokio::{
    runtime::{Builder, RngSeed, Runtime},
    task::LocalSet,
    time::{Instant, advance, sleep_until},
};

use crate::site::Site;

pub(crate) struct Process {
    /// Its main task, if it has one. Like the one that a real process blocks on, it need not be `Send`.
    main: Option<LocalSet>,
    runtime: Runtime,
    /// Its clock when it began, and the world's.
    began: (Instant, Duration),
    /// When it was paused, if it is.
    hangs_since: Option<Duration>,
}

impl Process {
    pub(crate) fn start(site: &Site, now: Duration) -> Process {
        let witness = site.witness.clone();
        let runtime = Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            // Decides which branch a `select!` tries first, and in which order a `watch` channel wakes its receivers.
            .rng_seed(RngSeed::from_bytes(&site.next_process_seed().to_be_bytes()))
            .on_before_task_poll(move |task| witness.polls(task.spawned_at()))
            .build()
            .expect("a runtime");
        let began = (runtime.block_on(async { Instant::now() }), now);
        Process { main: None, runtime, began, hangs_since: None }
    }

    pub(crate) fn start_with(site: &Site, now: Duration, main: impl Future<Output = ()> + 'static) -> Process {
        let tasks = LocalSet::new();
        tasks.spawn_local(main);
        Process { main: Some(tasks), ..Process::start(site, now) }
    }

    /// Does something in it at once.
    pub(crate) fn within<R>(&self, act: impl FnOnce() -> R) -> R {
        self.runtime.block_on(async { act() })
    }

    /// Lets it run until the world's time is `now`.
    pub(crate) fn run_until(&self, now: Duration) {
        if self.hangs_since.is_none() {
            let (began, began_at) = self.began;
            let wait = async { sleep_until(began + (now - began_at)).await };
            match &self.main {
                Some(main) => main.block_on(&self.runtime, wait),
                None => self.runtime.block_on(wait),
            }
        }
    }

    pub(crate) fn is_hanging(&self) -> bool {
        self.hangs_since.is_some()
    }

    pub(crate) fn hang(&mut self, now: Duration) {
        self.hangs_since.get_or_insert(now);
    }

    /// Every timer that has expired during the pause fires at once.
    pub(crate) fn resume(&mut self, now: Duration) {
        if let Some(since) = self.hangs_since.take() {
            self.runtime.block_on(async { advance(now - since).await });
        }
    }
}
