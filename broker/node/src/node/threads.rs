//! The threads of a node: a runtime for the broker's listeners, one for the controller, and a main one for everything else.
//!
//! Tokio runs the tasks of a runtime in turn, so a task waits for all that are ready before it, and clients decide how many those are.
//! Heartbeats, the ZooKeeper session, the reader of the metadata log and replica fetchers must keep their deadlines under any load. They run on the main
//! runtime, which serves no client, and whose threads the operating system schedules independently of the others. The connections
//! between a ZooKeeper-mode controller and the brokers move there too. The fetches of followers wait among the requests of clients.
//!
//! A controller's work grows with the cluster, and a thread that is busy with it polls no socket. So on a broker, the controller has its
//! own runtime, and delays a producer no more than another program would. On a controller-only node the migration uses that runtime
//! instead, so that the quorum's heartbeats continue while it decodes and compares all znodes.

use std::{future::poll_fn, io, num::NonZero, pin::pin, time::Duration};

use kedge_metadata_state::BrokerId;
use kedge_net::{blocking::may_block_in_each_step, runtime};
use tokio::runtime::{Builder, Handle, Runtime};
use tracing::info;

/// How long the threads of a stopped node may take to finish their current work.
const GRACE: Duration = Duration::from_secs(10);
/// A controller decides in one task; the other threads replicate and send what it has decided.
const CONTROLLER_THREADS_MAX: usize = 4;
/// With one thread, the tasks of a controller that has ended would live on for as long as one of them blocks.
const CONTROLLER_THREADS_MIN: usize = 2;
/// With several log directories. Each connection can lose a thread to a disk that hangs, until the broker has noticed that. The runtime
/// stops when none is left. They are started only when they are needed.
const BLOCKING_THREADS_MAX: usize = 8_192;
/// How often the main runtime wakes the clients' runtime, with several log directories.
const WAKE_INTERVAL: Duration = Duration::from_millis(100);

/// How a node stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// It was asked to stop, and shut down cleanly. [`Threads::end`] logs that.
    Stopped(BrokerId),
    /// It was asked to stop before its startup was complete.
    Abandoned,
    /// Its metadata log, its metadata source or its last log directory has failed, and the cause is logged. The process must exit now, as
    /// Apache Kafka does. Otherwise the node would look alive but do nothing.
    Failed,
    /// A log directory has hung, and only a new start can bring it back. The process must start again.
    Restart,
}

/// The tokio runtimes of a node.
#[derive(Debug)]
pub struct Threads {
    /// Runs everything that is not on one of the other two.
    pub main: Runtime,
    clients: Runtime,
    controller: Runtime,
}

impl Threads {
    /// Starts the runtimes.
    pub fn start(log_dirs_count: usize) -> io::Result<Threads> {
        let has_several_dirs = log_dirs_count > 1;
        let main = storage_runtime("main", has_several_dirs)?;
        let clients = storage_runtime("clients", has_several_dirs)?;
        if has_several_dirs {
            main.spawn(keep_awake(clients.handle().clone()));
        }
        Ok(Threads { main, clients, controller: controller_runtime("controller", cores())? })
    }

    /// What a node needs to start tasks on the other runtimes.
    pub fn handles(&self) -> ThreadHandles {
        let controller = ControllerThreads(self.controller.handle().clone());
        ThreadHandles { clients: self.clients.handle().clone(), controller }
    }

    /// Shuts the runtimes down, and only then logs that a clean shutdown is complete. Scripts wait for that line before they remove the
    /// directories, so no task of the node may still be running.
    pub fn end(self, ending: Ending) {
        match ending {
            Ending::Stopped(node_id) => {
                self.shut_down();
                info!("[KafkaServer id={node_id}] shut down completed");
            }
            // A thread that hangs on a failed disk must not keep the process from exiting.
            Ending::Failed | Ending::Abandoned | Ending::Restart => {
                self.clients.shutdown_background();
                self.main.shutdown_background();
                self.controller.shutdown_background();
            }
        }
    }

    /// Lets the threads finish their current work. Unlike a drop, it does not wait forever for one that hangs.
    pub fn shut_down(self) {
        self.clients.shutdown_timeout(GRACE);
        self.main.shutdown_timeout(GRACE);
        self.controller.shutdown_timeout(GRACE);
    }
}

pub(crate) fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, NonZero::get)
}

/// A runtime whose tasks read and write logs.
fn storage_runtime(thread_name: &str, has_several_dirs: bool) -> io::Result<Runtime> {
    let mut builder = Builder::new_multi_thread();
    if has_several_dirs {
        // Only half of the workers may use the disks at once, and that should still be one for each core.
        builder.worker_threads(2 * cores()).max_blocking_threads(BLOCKING_THREADS_MAX);
        // No other thread can take the task in that slot, so it would hang together with a write to one of the disks.
        #[cfg(tokio_unstable)]
        builder.disable_lifo_slot();
    }
    runtime::build(builder.thread_name(thread_name))
}

/// A worker that hangs on a disk may have left its runtime's sockets and timers unattended. Any new task wakes another worker. The disk
/// watchdog does the same for the main runtime.
async fn keep_awake(clients: Handle) {
    loop {
        tokio::time::sleep(WAKE_INTERVAL).await;
        clients.spawn(async {});
    }
}

fn controller_runtime(thread_name: &str, cores: usize) -> io::Result<Runtime> {
    let workers = cores.clamp(CONTROLLER_THREADS_MIN, CONTROLLER_THREADS_MAX);
    runtime::build(Builder::new_multi_thread().worker_threads(workers).thread_name(thread_name))
}

/// Threads for a controller that may end before its process does. Dropping them ends all of their tasks.
#[derive(Debug)]
pub(crate) struct OwnThreads(Option<Runtime>);

impl OwnThreads {
    pub(crate) fn start(thread_name: &str) -> io::Result<OwnThreads> {
        Ok(OwnThreads(Some(controller_runtime(thread_name, cores())?)))
    }

    pub(crate) fn handle(&self) -> ControllerThreads {
        ControllerThreads(self.0.as_ref().expect("only drop takes it").handle().clone())
    }
}

impl Drop for OwnThreads {
    fn drop(&mut self) {
        // Dropping a runtime waits for its threads, which a task must not do.
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

/// Handles to the runtimes besides the main one. See [`Threads::handles`].
#[derive(Clone, Debug)]
pub struct ThreadHandles {
    pub(crate) clients: Handle,
    pub(crate) controller: ControllerThreads,
}

impl ThreadHandles {
    /// The caller's own runtime, for a node that has only one.
    pub fn current() -> ThreadHandles {
        ThreadHandles { clients: Handle::current(), controller: ControllerThreads(Handle::current()) }
    }
}

/// A handle to the runtime of a controller.
#[derive(Clone, Debug)]
pub(crate) struct ControllerThreads(Handle);

impl ControllerThreads {
    /// Polls `start` in the context of this runtime, so that the tasks, sockets and timers that it creates belong to this runtime.
    pub(crate) async fn adopt<T>(&self, start: impl Future<Output = T>) -> T {
        let mut start = pin!(start);
        let entered = poll_fn(|context| {
            let _entered = self.0.enter();
            start.as_mut().poll(context)
        });
        // If `start` blocked first, tokio would move the caller's worker to a thread of the entered runtime, which could then never stop.
        may_block_in_each_step(entered).await
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, mpsc};

    use kedge_net::{blocking::may_block, lines_for_test::LinesForTest};

    use super::*;

    /// A task that is still running could log another line, or keep a file open.
    #[test]
    fn nothing_of_the_node_runs_once_its_end_is_told() {
        let lines = LinesForTest::default();
        let _captured = lines.capture();
        let (threads, work) = (Threads::start(1).unwrap(), Arc::new(()));
        for runtime in [&threads.main, &threads.clients, &threads.controller].repeat(4) {
            let work = work.clone();
            runtime.spawn(async move {
                let _held = work;
                loop {
                    tokio::task::yield_now().await;
                }
            });
        }
        threads.end(Ending::Stopped(7));
        assert!(lines.text().contains("[KafkaServer id=7] shut down completed"), "{}", lines.text());
        assert_eq!(Arc::strong_count(&work), 1, "a task is left");
    }

    #[test]
    fn a_controller_that_blocks_while_it_starts_gets_no_worker_of_the_serving_runtime() {
        let serving = runtime::build(Builder::new_multi_thread().worker_threads(1).thread_name("serving")).unwrap();
        let own = OwnThreads::start("own").unwrap();
        let controller = own.handle();
        let task = serving.spawn(async move {
            let serving = Handle::current();
            let start = async {
                may_block(|| {
                    // The only worker is blocked, so this task runs on the thread that took it over.
                    let (name, has_run) = mpsc::channel();
                    serving.spawn(async move { name.send(std::thread::current().name().map(str::to_owned)) });
                    has_run.recv_timeout(GRACE)
                })
            };
            controller.adopt(start).await
        });
        assert_eq!(serving.block_on(task).unwrap().unwrap().as_deref(), Some("serving"));
    }

    #[test]
    fn the_tasks_of_an_ended_controller_do_not_wait_for_one_that_blocks() {
        let own = OwnThreads(Some(controller_runtime("own", 1).unwrap()));
        let runtime = own.handle().0;
        let (held, released) = mpsc::channel::<()>();
        for held in vec![held; 100] {
            runtime.spawn(async move {
                let _held = held;
                std::future::pending::<()>().await;
            });
        }
        let (blocks, is_blocking) = mpsc::channel();
        let (_release, is_released) = mpsc::channel::<()>();
        runtime.spawn(async move { may_block(move || (blocks.send(()), is_released.recv())) });
        is_blocking.recv().unwrap();
        drop(own);
        assert_eq!(released.recv_timeout(GRACE), Err(mpsc::RecvTimeoutError::Disconnected));
    }

    #[test]
    fn a_controller_that_holds_all_its_threads_holds_up_no_client() {
        let threads = Threads::start(1).unwrap();
        let held = threads.main.metrics().num_workers() * 2;
        let (releases, holds): (Vec<_>, Vec<_>) = (0..held).map(|_| mpsc::channel::<()>()).unzip();
        let start = async {
            tokio::task::yield_now().await;
            holds.into_iter().for_each(|hold| drop(tokio::spawn(async move { hold.recv() })));
        };
        threads.main.block_on(threads.handles().controller.adopt(start));
        let (served, heard) = mpsc::channel();
        threads.clients.spawn(async move { served.send(()) });
        let heard = heard.recv_timeout(GRACE);
        drop(releases);
        heard.expect("served meanwhile");
    }
}
