//! What all nodes of a run share: the network, the clock, the disks, and the directory with their files.

use std::{
    cell::Cell,
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use kedge_api::{memory::MemoryBudgets, settings};
use kedge_config::{KafkaConfig, Properties};
use kedge_controller::Random;
use kedge_log::{
    ManualClock,
    faulty_files::{FaultyFileSystem, PageCache},
};
use kedge_metadata_state::BrokerId;
use kedge_net::{
    connection::FrameBudget,
    connector::memory::MemoryNetwork,
    context::AllowAll,
    dispatch::ApiTable,
    listener::{self, ListenerShared, RunningListener},
    response_budget::ResponseBudget,
};
use kedge_protocol::{Uuid, split_mix::mix};
use parking_lot::Mutex;
use tempfile::TempDir;

use crate::{
    failing_disk::FailingDisk,
    plan::{BROKERS, CONTROLLERS},
    planted::SeamBug,
    watched::Watched,
    witness::Witness,
    zookeeper::SESSION_TIMEOUT,
};

pub(crate) const CLUSTER_ID: &str = "simulated";
pub(crate) const PLAINTEXT_PORT: u16 = 9092;
pub(crate) const CONTROLLER_PORT: u16 = 9093;
/// The wall-clock time at which every run begins, on 2027-01-15.
pub(crate) const BEGINNING_MS: i64 = 1_800_000_000_000;

/// Where a node is.
pub(crate) fn ip(node_id: BrokerId) -> IpAddr {
    Ipv4Addr::new(10, 0, 0, node_id as u8).into()
}

pub(crate) fn address(node_id: BrokerId, port: u16) -> SocketAddr {
    SocketAddr::new(ip(node_id), port)
}

thread_local! {
    static IDS_DRAWN: Cell<u64> = const { Cell::new(0) };
}

/// A new world on this thread has the same ids as the last one.
pub(crate) fn begin_ids() {
    IDS_DRAWN.set(0);
}

/// An id that nobody in this world has. A world is one thread.
pub(crate) fn new_id() -> Uuid {
    let number = IDS_DRAWN.get() + 1;
    IDS_DRAWN.set(number);
    Uuid::from_bytes((u128::from(number) << 64).to_be_bytes())
}

/// A generator of its own for one part of a run, whose draws then do not shift those of the other parts.
pub(crate) fn fork(random: &mut Random) -> Random {
    Random::new(random.next_u64())
}

pub(crate) struct Site {
    pub(crate) network: MemoryNetwork,
    pub(crate) clock: Arc<ManualClock>,
    /// The nodes that are cut off from the metadata store: from ZooKeeper, or from the model of the quorum.
    pub(crate) deaf: Watched<BTreeSet<BrokerId>>,
    pub(crate) delays: Arc<Delays>,
    /// Shared by all nodes.
    pub(crate) page_cache: Arc<PageCache>,
    pub(crate) disks: BTreeMap<BrokerId, Arc<FailingDisk>>,
    /// The disk of the other nodes, which never fails.
    sound_disk: Arc<FailingDisk>,
    pub(crate) directory: TempDir,
    pub(crate) witness: Arc<Witness>,
    process_seeds: Mutex<Random>,
    setup: Setup,
}

/// What differs between the sites of two runs.
pub(crate) struct Setup {
    pub(crate) is_on_zookeeper: bool,
    /// More lines for the brokers' properties.
    pub(crate) properties: String,
    pub(crate) bug: Option<SeamBug>,
    /// Decides which file operations fail.
    pub(crate) random: Random,
}

/// The latency of the network and of ZooKeeper.
pub(crate) struct Delays {
    random: Mutex<Random>,
    longest_ms: AtomicU64,
}

impl Delays {
    pub(crate) fn set_longest(&self, longest_ms: u64) {
        self.longest_ms.store(longest_ms, Ordering::Relaxed);
    }

    pub(crate) fn draw(&self) -> Duration {
        let longest_ms = self.longest_ms.load(Ordering::Relaxed);
        let mut random = self.random.lock();
        Duration::from_millis(random.below(longest_ms as usize + 1) as u64)
    }
}

impl Site {
    pub(crate) fn new(seed: u64, random: Random, mut setup: Setup, witness: &Arc<Witness>) -> Site {
        IDS_DRAWN.set(0);
        let delays = Arc::new(Delays { random: Mutex::new(random), longest_ms: AtomicU64::new(0) });
        let drawn = delays.clone();
        let in_memory = Path::new("/dev/shm");
        let directory = if in_memory.is_dir() { tempfile::tempdir_in(in_memory) } else { tempfile::tempdir() };
        let directory = directory.expect("a directory");
        witness.set_directory(directory.path());
        let disks = BROKERS.map(|broker_id| {
            (broker_id, Arc::new(FailingDisk::new(witness.clone(), fork(&mut setup.random), setup.bug)))
        });
        Site {
            network: MemoryNetwork::new(move || drawn.draw()),
            clock: Arc::new(ManualClock::new(BEGINNING_MS)),
            deaf: Watched::default(),
            delays,
            page_cache: Arc::default(),
            sound_disk: Arc::new(FailingDisk::new(witness.clone(), Random::default(), None)),
            disks: disks.into(),
            setup,
            directory,
            witness: witness.clone(),
            process_seeds: Mutex::new(Random::new(mix(seed))),
        }
    }

    /// The seed of a new process's runtime. It has a stream of its own, so that the faults do not depend on the number of starts.
    pub(crate) fn next_process_seed(&self) -> u64 {
        self.process_seeds.lock().next_u64()
    }

    pub(crate) fn file_system(&self, node_id: BrokerId) -> Arc<FaultyFileSystem<FailingDisk>> {
        let faults = self.disks.get(&node_id).unwrap_or(&self.sound_disk).clone();
        Arc::new(FaultyFileSystem { faults, page_cache: self.page_cache.clone() })
    }

    pub(crate) fn set_time(&self, now: Duration) {
        self.clock.set(BEGINNING_MS + now.as_millis() as i64);
    }

    /// The configuration of a broker: Kafka's defaults, except that timeouts are short.
    pub(crate) fn config(&self, broker_id: BrokerId) -> KafkaConfig {
        let voters = CONTROLLERS.map(|id| format!("{id}@{}", address(id, CONTROLLER_PORT))).join(",");
        let (own, directory) = (address(broker_id, PLAINTEXT_PORT), self.directory.path().join(broker_id.to_string()));
        let mode = if self.setup.is_on_zookeeper {
            // Without a port: a slow start probes this address with a real socket, and must not get as far as a connection.
            format!(
                "broker.id={broker_id}\n\
                 zookeeper.connect=zookeeper.invalid\n\
                 zookeeper.session.timeout.ms={}\n\
                 zookeeper.connection.timeout.ms=60000\n\
                 controller.socket.timeout.ms=1000\n\
                 controlled.shutdown.retry.backoff.ms=300\n",
                SESSION_TIMEOUT.as_millis()
            )
        } else {
            format!(
                "process.roles=broker\n\
                 node.id={broker_id}\n\
                 controller.quorum.voters={voters}\n\
                 controller.listener.names=CONTROLLER\n"
            )
        };
        let text = format!(
            "{mode}\
             listeners=PLAINTEXT://{own}\n\
             log.dirs={}\n\
             min.insync.replicas=2\n\
             group.initial.rebalance.delay.ms=0\n\
             offsets.topic.num.partitions=2\n\
             offsets.load.buffer.size=200\n\
             offsets.commit.timeout.ms=1000\n\
             transaction.state.log.num.partitions=3\n\
             transaction.state.log.load.buffer.size=500\n\
             transaction.abort.timed.out.transaction.cleanup.interval.ms=500\n\
             broker.heartbeat.interval.ms=200\n\
             broker.session.timeout.ms=1000\n\
             replica.lag.time.max.ms=1000\n\
             replica.fetch.wait.max.ms=100\n\
             replica.socket.timeout.ms=1000\n\
             request.timeout.ms=1000\n\
             {}",
            directory.display(),
            self.setup.properties
        );
        let properties = Properties::parse(&text).expect("a properties file");
        let (config, _) = KafkaConfig::from_properties(&properties, &[]).expect("a valid configuration");
        // The admin endpoint would bind a real port.
        KafkaConfig { admin_listen: None, ..config }
    }

    /// Serves at a node's address in the network.
    pub(crate) fn listen(
        &self,
        name: &str,
        address: SocketAddr,
        apis: ApiTable,
        config: &KafkaConfig,
    ) -> RunningListener {
        let budgets = MemoryBudgets::new(config, None);
        let shared = ListenerShared {
            node_id: Some(config.node_id),
            listener_name: name.into(),
            tls: None,
            sasl: None,
            apis,
            limits: settings::connection_limits(config),
            census: Arc::default(),
            is_protected: false,
            budget: FrameBudget::of_bytes(budgets.request_bytes),
            cluster_lane: None,
            responses: ResponseBudget::new(budgets.response_bytes, 1),
            requests: Arc::default(),
            clock: self.clock.clone(),
            authorizer: Arc::new(AllowAll),
            quotas: settings::quotas(config),
        };
        let socket = self.network.listen(address).expect("nobody listens there");
        listener::start(socket, shared).expect("it listens")
    }
}
