//! A run of the data path: it steps the processes of brokers, controllers and clients in turn, injects faults, and checks the logs.

mod any_file;
mod cleanup;
mod damage;
mod defaults;
mod disks;
mod durability;
mod how;
mod old_offsets;
mod share_group;
mod supervisor;
mod waits;

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    fmt, io,
    sync::{Arc, LazyLock, Once, atomic::Ordering},
    time::Duration,
};

use kedge_api::services::Broker;
use kedge_controller::Random;
use kedge_log::{PartitionLog, TopicPartition};
use kedge_metadata_state::{BrokerId, Image};
use kedge_metadata_store::planted::with_bug;
use kedge_protocol::batch::BatchIter;
use tracing::{
    Dispatch,
    subscriber::{DefaultGuard, NoSubscriber},
};
use tracing_subscriber::{
    filter::{LevelFilter, Targets},
    layer::SubscriberExt,
    util::SubscriberInitExt,
};

pub(crate) use self::how::How;
use crate::{
    broker::{self, Status},
    client::Client,
    groups,
    load::{self, Producing, TOPICS, places, values},
    oracle::{Checked, Place},
    pipelining,
    plan::{self, BROKERS, CHAOS_MS, CLIENTS, Event},
    process::Process,
    quorum::{self, Agreed},
    site::{self, Setup, Site, fork, ip},
    transactions,
    watchdog::Watchdog,
    witness::Witness,
    zookeeper::Ensemble,
};

/// How long everybody runs before the next one does, and so how long an answer takes at least.
const STEP: Duration = Duration::from_millis(10);
/// How long a world may take to begin, and to come to rest.
const TIMEOUT: Duration = Duration::from_secs(30);
const GROUPS: usize = 6;

/// What a seed found.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) seed: u64,
    pub(crate) how: How,
    pub(crate) problem: String,
    pub(crate) trace: Vec<String>,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for line in self.trace.iter().rev().take(60).rev() {
            writeln!(f, "{line}")?;
        }
        writeln!(f, "seed {}: {}", self.seed, self.problem)?;
        write!(f, "replay: KEDGE_SIMULATOR_SEED={} ", self.seed)?;
        let mut how = self.how;
        for (variable, _) in how.switches().into_iter().filter(|(_, is_on)| **is_on) {
            write!(f, "{variable}=1 ")?;
        }
        write!(f, "cargo test -p kedge-broker-simulator one_seed -- --nocapture")
    }
}

/// Runs a seed to its end.
pub(crate) fn run(seed: u64, how: How) -> Result<Vec<String>, Box<Failure>> {
    notice_panics();
    let witness = Arc::new(Witness::default());
    let _log = how.is_told.then(|| capture_log(&witness));
    let ended = with_bug(how.bug, || {
        let world = World::new(seed, how, witness.clone());
        match how {
            How { has_cleanup: true, .. } => world.live_with_cleanup(),
            How { has_any_file_fault: true, .. } => world.live_with_any_file_fault(),
            _ => world.live(),
        }
    });
    witness.tell_schedule();
    let trace = witness.take_trace();
    ended.map(|()| trace.clone()).map_err(|problem| Box::new(Failure { seed, how, problem, trace }))
}

/// Puts the log of the nodes on this thread into the trace.
pub(crate) fn capture_log(witness: &Arc<Witness>) -> DefaultGuard {
    let lines = witness.clone();
    // While there is but one subscriber, tracing asks whichever thread comes first whether anybody wants a line, and remembers it for
    // all: a thread without one would silence this one.
    static SECOND: LazyLock<Dispatch> = LazyLock::new(|| Dispatch::new(NoSubscriber::default()));
    LazyLock::force(&SECOND);
    let log = tracing_subscriber::fmt().without_time().with_ansi(false).with_target(false);
    // At INFO, openraft prints the machine's time, which differs from run to run.
    let levels = Targets::new().with_default(LevelFilter::INFO).with_target("openraft", LevelFilter::WARN);
    log.with_writer(move || Lines(lines.clone())).finish().with(levels).set_default()
}

struct Lines(Arc<Witness>);

impl io::Write for Lines {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.0.tell(String::from_utf8_lossy(line).trim_end());
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

thread_local! {
    pub(crate) static PANIC: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// A task that panics ends alone, and nobody would hear of it.
pub(crate) fn notice_panics() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let before = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            PANIC.set(Some(panic.to_string()));
            before(panic);
        }));
    });
    PANIC.set(None);
}

/// The batches of all segments.
fn read_all(log: &PartitionLog) -> Result<Vec<u8>, String> {
    let mut all = Vec::new();
    let mut offset = log.log_start_offset();
    loop {
        let bytes = log.read(offset, usize::MAX, i64::MAX, true).and_then(|slice| slice.read_bytes());
        let bytes = bytes.map_err(|problem| format!("{} cannot be read: {problem}", log.topic_partition()))?;
        let Some(last) = BatchIter::new(&bytes).last() else { return Ok(all) };
        offset =
            last.map_err(|problem| format!("{} is corrupt: {problem}", log.topic_partition()))?.header.next_offset();
        all.extend_from_slice(&bytes);
    }
}

/// Who keeps the cluster's metadata.
enum Metadata {
    Quorum { agreed: Agreed, controllers: Process },
    ZooKeeper(Ensemble),
}

struct Node {
    process: Process,
    status: Arc<Status>,
    /// Its logs as they were last seen, if they can fail.
    logs: BTreeMap<Place, Arc<PartitionLog>>,
}

struct World {
    how: How,
    random: Random,
    now: Duration,
    witness: Arc<Witness>,
    site: Arc<Site>,
    metadata: Metadata,
    clients: Process,
    brokers: BTreeMap<BrokerId, Node>,
    /// Where the logs of brokers that are down end.
    ends: BTreeMap<(BrokerId, Place), i64>,
    /// Where a broker's logs ended before it last lost records, in a run with data loss.
    ends_before_loss: BTreeMap<(BrokerId, Place), i64>,
    /// The broker whose logs were damaged after a clean shutdown, so that no recovery reads them.
    needs_scrub: Option<BrokerId>,
    /// The broker that has lost a file without which it may refuse to start.
    may_refuse: Option<BrokerId>,
    /// The high watermarks that they had.
    committed: BTreeMap<BrokerId, BTreeMap<Place, i64>>,
    /// When brokers that have exited are started again.
    restarts: BTreeMap<BrokerId, Duration>,
    cut: BTreeSet<(BrokerId, BrokerId)>,
    refused: BTreeSet<(BrokerId, BrokerId)>,
    _watchdog: Watchdog,
}

impl World {
    fn new(seed: u64, how: How, witness: Arc<Witness>) -> World {
        site::begin_ids();
        let mut random = Random::new(seed);
        // A stream of its own, so that the runs that need none of it keep their schedules.
        let mut apart = Random::new(!seed);
        let setup = Setup {
            is_on_zookeeper: how.is_on_zookeeper,
            properties: how.draw_properties(&mut apart),
            bug: how.seam_bug,
            random: fork(&mut apart),
        };
        let site = Arc::new(Site::new(seed, fork(&mut random), setup, &witness));
        let metadata = if how.is_on_zookeeper {
            Metadata::ZooKeeper(Ensemble::new(witness.clone(), apart))
        } else {
            let (controllers, agreed) = quorum::start(&site, &witness, seed, how.has_kafka_4);
            Metadata::Quorum { agreed, controllers }
        };
        World {
            how,
            random,
            now: Duration::ZERO,
            _watchdog: Watchdog::start(format!("seed {seed} with {how:?}"), witness.clone()),
            clients: Process::start(&site, Duration::ZERO),
            witness,
            site,
            metadata,
            brokers: BTreeMap::new(),
            ends: BTreeMap::new(),
            needs_scrub: None,
            may_refuse: None,
            ends_before_loss: BTreeMap::new(),
            committed: BTreeMap::new(),
            restarts: BTreeMap::new(),
            cut: BTreeSet::new(),
            refused: BTreeSet::new(),
        }
    }

    fn live(mut self) -> Checked {
        if self.how.has_disk_faults {
            BROKERS.into_iter().for_each(|broker_id| self.free_disk(broker_id));
        }
        self.begin()?;
        self.endure_faults()?;
        if self.how.has_damage {
            self.run_until("damage is not repaired", World::is_undamaged)?;
        }
        if let Some(broker_id) = self.needs_scrub {
            self.scrub(broker_id)?;
        }
        self.read("late");
        self.run_until("does not come to rest", World::is_at_rest)?;
        BROKERS.into_iter().for_each(|broker_id| self.tell_deeds(broker_id));
        if self.how.has_file_faults {
            // What a failed operation has left on a disk shows only in a recovery.
            BROKERS.into_iter().for_each(|broker_id| self.inject(Event::Crash(broker_id)));
            BROKERS.into_iter().for_each(|broker_id| self.start(broker_id));
            self.run_until("does not recover", World::is_at_rest)?;
        }
        if self.how.has_share_group {
            self.check_share_group()?;
        }
        self.check_logs()?;
        self.check_transactions()?;
        self.check_groups()?;
        // Who takes the groups over has to read them all.
        let image = self.image();
        let groups = image.topics.get("__consumer_offsets").expect("groups have committed");
        self.inject(Event::Crash(groups.partitions[&0].leader));
        self.check_groups()
    }

    /// Starts the brokers, creates the topics, and begins the load.
    fn begin(&mut self) -> Checked {
        BROKERS.into_iter().for_each(|broker_id| self.start(broker_id));
        for topic in TOPICS.iter().chain(self.transactional_topics()) {
            self.client("admin", |client, witness| load::create(client, witness, topic, None));
        }
        self.run_until("no topics", |world| world.witness.is_idle())?;
        if self.how.has_share_group {
            self.begin_share_group()?;
        }
        self.begin_load();
        Ok(())
    }

    /// Runs the seed's plan, then lets the clients finish.
    fn endure_faults(&mut self) -> Checked {
        let begins = self.now;
        let plan = self.how.draw_plan(&mut self.random);
        for (at_ms, event) in plan {
            while self.now < begins + Duration::from_millis(at_ms) {
                self.step()?;
            }
            self.witness.tell(format_args!("{event:?}"));
            self.inject(event);
        }
        while self.now < begins + Duration::from_millis(CHAOS_MS) {
            self.step()?;
        }
        self.witness.tell("nothing more goes wrong");
        self.witness.calm_down();
        Ok(())
    }

    fn step(&mut self) -> Checked {
        self.now += STEP;
        self.site.set_time(self.now);
        self.witness.set_time(self.now);
        match &self.metadata {
            Metadata::Quorum { controllers, .. } => controllers.run_until(self.now),
            Metadata::ZooKeeper(ensemble) => {
                let deaf = self.site.deaf.get();
                let heard = self.brokers.iter().filter(|(id, node)| !node.process.is_hanging() && !deaf.contains(id));
                ensemble.expire_sessions(heard.map(|(broker_id, _)| *broker_id), self.now);
            }
        }
        self.brokers.values().for_each(|broker| broker.process.run_until(self.now));
        self.clients.run_until(self.now);
        if let Some(panic) = PANIC.take() {
            return Err(panic);
        }
        self.supervise()?;
        self.check_acknowledged()?;
        self.check_old_offsets()?;
        if self.now.as_millis().is_multiple_of(cleanup::CHECK_INTERVAL.as_millis()) {
            self.check_retained(false)?;
        }
        if self.how.has_damage && self.now.as_millis().is_multiple_of(damage::CHECK_INTERVAL.as_millis()) {
            self.check_no_record_is_removed()?;
        }
        self.witness.verdict()
    }

    fn run_until(&mut self, problem: &str, is_done: impl Fn(&World) -> bool) -> Checked {
        let deadline = self.now + TIMEOUT;
        while self.now < deadline {
            // A look costs more than a step.
            for _ in 0..10 {
                self.step()?;
            }
            if is_done(self) {
                return Ok(());
            }
        }
        Err(format!("{problem} after {TIMEOUT:?}: {}", self.describe()))
    }

    // ---- clients --------------------------------------------------------------------------------------------------

    fn client<F>(&mut self, name: &str, task: impl FnOnce(Client, Arc<Witness>) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let client = Client::new(name.to_owned(), self.site.network.connector(ip(CLIENTS)), fork(&mut self.random));
        self.witness.begins();
        let task = task(client, self.witness.clone());
        self.clients.within(|| drop(tokio::spawn(task)));
    }

    fn transactional_topics(&self) -> &'static [load::Topic] {
        match (self.how.has_transactions, self.how.has_data_loss || self.how.has_any_file_fault) {
            (false, _) => &[],
            (true, false) => &transactions::TOPICS,
            (true, true) => &transactions::REPLICATED_TOPICS,
        }
    }

    /// Every replica of these topics.
    fn transactional_logs(&self) -> impl Iterator<Item = (Place, Arc<PartitionLog>)> {
        let topics = self.transactional_topics().iter();
        let places =
            topics.flat_map(|topic| (0..topic.partitions).map(|partition| Place { topic: topic.name, partition }));
        places.flat_map(move |place| {
            BROKERS.into_iter().filter_map(move |broker_id| Some((place, self.log(broker_id, place)?)))
        })
    }

    fn begin_load(&mut self) {
        if self.how.has_transactions {
            for index in 0..transactions::PRODUCERS {
                let how = self.how;
                self.client("teller", |client, witness| transactions::produce(client, witness, index, how));
            }
            return self.read("early");
        }
        // After a roll has failed, a smaller batch may still fit into the old segment.
        let batch_records_max = if self.how.has_file_faults { 12 } else { 3 };
        let kept: Vec<Place> = places(false).collect();
        for (number, place) in places(true).enumerate() {
            // With `min.insync.replicas=1` a record may be acknowledged while only one page cache holds it.
            let promises_one_copy =
                TOPICS.iter().any(|topic| topic.name == place.topic && topic.min_insync_replicas == 1);
            if (self.how.has_power_loss || self.how.has_data_loss) && promises_one_copy {
                continue;
            }
            let mut kinds = vec![("plain", Producing::Plain(-1)), ("hasty", Producing::Plain(1))];
            if kept.contains(&place) {
                // Where a replica that lags may lead, sequences have gaps.
                kinds[number % 2] = ("idempotent", Producing::Idempotent);
            }
            for (kind, producing) in kinds {
                let name = format!("{kind}-{number}");
                self.client(&name.clone(), |client, witness| {
                    load::produce(client, witness, place, producing, batch_records_max, name)
                });
            }
        }
        if self.how.has_pipelining {
            self.client("pipelining", pipelining::produce);
        }
        if self.how.has_moves {
            self.client("mover", load::reassign);
        }
        for number in 0..GROUPS {
            let group = format!("group-{number}");
            self.client(&group.clone(), |client, witness| groups::commit(client, witness, group, number % 2 == 0));
        }
        self.read("early");
    }

    fn read(&mut self, reader: &'static str) {
        for place in places(false) {
            self.client(reader, |client, witness| load::consume(client, witness, place, reader));
            // It never ends, so nobody waits for it.
            self.witness.ends();
        }
    }

    // ---- faults of nodes ------------------------------------------------------------------------------------------

    fn start(&mut self, broker_id: BrokerId) {
        self.restarts.remove(&broker_id);
        self.site.disks[&broker_id].take_errors();
        let (process, status) = match &self.metadata {
            Metadata::Quorum { agreed, .. } => broker::start(broker_id, &self.site, agreed, self.now),
            Metadata::ZooKeeper(ensemble) => ensemble.start_broker(broker_id, &self.site, self.how.seam_bug, self.now),
        };
        self.brokers.insert(broker_id, Node { process, status, logs: BTreeMap::new() });
    }

    fn inject(&mut self, event: Event) {
        match event {
            Event::Crash(broker_id) => {
                for place in places(true) {
                    self.ends.insert((broker_id, place), self.end(broker_id, place));
                }
                self.remember_committed(broker_id);
                // Its replicas may be the only ones with a record that has replaced another.
                if let Err(problem) = self.check_retained(false) {
                    self.witness.fail(problem);
                }
                self.site.network.close(ip(broker_id));
                self.tell_deeds(broker_id);
                self.brokers.remove(&broker_id);
            }
            Event::PowerLoss(broker_id) => {
                self.crash_before_loss(broker_id);
                let directory = &self.site.config(broker_id).log_dirs[0];
                let lost_bytes = crate::failing_disk::lose_power(&self.site.page_cache, directory, &mut self.random)
                    .expect("the files can be cut");
                if lost_bytes > 0 {
                    self.witness.tell(format_args!("broker {broker_id} lost unsynced records: {lost_bytes} bytes"));
                }
            }
            Event::LoseDisk(broker_id) | Event::FlipBits(broker_id) => {
                self.crash_before_loss(broker_id);
                let directory = &self.site.config(broker_id).log_dirs[0];
                let damaged = match event {
                    Event::LoseDisk(_) => crate::failing_disk::remove_partitions(directory),
                    _ => crate::failing_disk::flip_bits(directory, &mut self.random),
                };
                damaged.expect("the files can be changed");
                if matches!(event, Event::FlipBits(_)) && directory.join(kedge_log::checkpoint::CLEAN_SHUTDOWN).exists()
                {
                    self.needs_scrub = Some(broker_id);
                }
            }
            Event::Damage(broker_id) => self.damage_batches(broker_id),
            Event::FillDisk(broker_id, sixteenths_left) => self.fill_disk(broker_id, sixteenths_left),
            Event::FreeDisk(broker_id) => self.free_disk(broker_id),
            Event::StallDisk(broker_id) => self.stall_disk(broker_id),
            Event::ResumeDisk(broker_id) => self.resume_disk(broker_id),
            Event::Start(broker_id) if self.brokers.contains_key(&broker_id) => {}
            Event::Start(broker_id) => self.start(broker_id),
            Event::Hang(broker_id) | Event::Resume(broker_id) => {
                let Some(broker) = self.brokers.get_mut(&broker_id) else { return };
                match event {
                    Event::Hang(_) => broker.process.hang(self.now),
                    _ => broker.process.resume(self.now),
                }
            }
            Event::Cut(from, to) => {
                self.site.network.cut(ip(from), ip(to));
                self.cut.insert((from, to));
            }
            Event::Mend(from, to) => {
                self.site.network.mend(ip(from), ip(to));
                self.cut.remove(&(from, to));
            }
            Event::Refuse(from, to) => {
                self.site.network.refuse(ip(from), ip(to));
                self.refused.insert((from, to));
            }
            Event::Admit(from, to) => {
                self.site.network.admit(ip(from), ip(to));
                self.refused.remove(&(from, to));
            }
            Event::Reset(from, to) => self.site.network.reset(ip(from), ip(to)),
            Event::FailFiles(broker_id, fault) => self.site.disks[&broker_id].set_fault(Some(fault)),
            Event::RepairFiles(broker_id) => self.site.disks[&broker_id].set_fault(None),
            Event::FailZooKeeper(broker_id) => self.ensemble().set_failing(broker_id, true),
            Event::RepairZooKeeper(broker_id) => self.ensemble().set_failing(broker_id, false),
            Event::Restart(broker_id) => {
                self.brokers.get(&broker_id).into_iter().for_each(|node| node.status.tell_to_stop())
            }
            Event::HandOver => match &self.metadata {
                Metadata::Quorum { agreed, .. } => agreed.depose(),
                Metadata::ZooKeeper(ensemble) => ensemble.depose(),
            },
            Event::Delay(longest_ms) => self.site.delays.set_longest(longest_ms),
        }
        let is_deaf = |broker_id: &BrokerId| {
            plan::CONTROLLERS.into_iter().any(|id| {
                let outbound = (*broker_id, id);
                self.cut.contains(&outbound) || self.cut.contains(&(id, *broker_id)) || self.refused.contains(&outbound)
            })
        };
        self.site.deaf.set(BROKERS.into_iter().filter(is_deaf).collect());
    }

    /// What a broker's process has met with.
    fn tell_deeds(&self, broker_id: BrokerId) {
        let Some(services) = self.services(broker_id) else { return };
        let metrics = services.replicas.metrics();
        let deeds = [
            (&metrics.truncations, "truncated"),
            (&metrics.duplicate_batches, "dropped a duplicate"),
            (&metrics.repaired_segments, "repaired a segment"),
        ];
        for (_, deed) in deeds.into_iter().filter(|(count, _)| count.load(Ordering::Relaxed) > 0) {
            self.witness.tell(format_args!("broker {broker_id} {deed}"));
        }
    }

    // ---- what must be true ----------------------------------------------------------------------------------------

    fn image(&self) -> Image {
        match &self.metadata {
            Metadata::Quorum { agreed, .. } => agreed.cluster.image(),
            Metadata::ZooKeeper(ensemble) => ensemble.image(),
        }
    }

    fn ensemble(&self) -> &Ensemble {
        let Metadata::ZooKeeper(ensemble) = &self.metadata else { panic!("this run needs ZooKeeper mode") };
        ensemble
    }

    fn services(&self, broker_id: BrokerId) -> Option<&Arc<Broker>> {
        self.brokers.get(&broker_id)?.status.services()
    }

    fn log(&self, broker_id: BrokerId, place: Place) -> Option<Arc<PartitionLog>> {
        self.services(broker_id)?.replicas.logs().get(&TopicPartition::new(place.topic, place.partition))
    }

    /// The same, even if its directory has failed.
    fn last_log(&self, broker_id: BrokerId, place: Place) -> Option<Arc<PartitionLog>> {
        self.log(broker_id, place).or_else(|| self.brokers.get(&broker_id)?.logs.get(&place).cloned())
    }

    /// Where a broker's log ends, or ended when it died.
    fn end(&self, broker_id: BrokerId, place: Place) -> i64 {
        match self.last_log(broker_id, place) {
            Some(log) => log.log_end_offset(),
            None => self.ends.get(&(broker_id, place)).copied().unwrap_or(0),
        }
    }

    fn crash_before_loss(&mut self, broker_id: BrokerId) {
        self.inject(Event::Crash(broker_id));
        self.committed.remove(&broker_id);
        if self.how.has_data_loss {
            self.ends_before_loss =
                self.ends.iter().filter(|((id, _), _)| *id == broker_id).map(|(at, end)| (*at, *end)).collect();
        }
    }

    /// Whatever is acknowledged under acks=all has reached `min.insync.replicas` brokers by then. One of them may have lost it since
    /// its fetch, which a leader that was paused reads only later.
    fn check_acknowledged(&self) -> Checked {
        for (place, last_offset) in self.witness.take_acknowledged() {
            let topic = TOPICS.iter().find(|topic| topic.name == place.topic).expect("a topic of ours");
            let had_it =
                |broker_id| self.ends_before_loss.get(&(broker_id, place)).is_some_and(|end| *end > last_offset);
            let holders = BROKERS.into_iter().filter(|id| self.end(*id, place) > last_offset || had_it(*id)).count();
            if holders < topic.min_insync_replicas {
                return Err(format!("{place} acknowledged {last_offset}, which {holders} brokers have"));
            }
        }
        Ok(())
    }

    /// All clients have finished, every replica is in the ISR and has everything, consumers have read it, and no transaction is open.
    fn is_at_rest(&self) -> bool {
        let image = self.image();
        let is_whole = image.topics.by_id.values().all(|topic| {
            let own = self.transactional_topics().iter().find(|own| own.name == topic.name);
            let replicas = own.map_or(BROKERS.len(), |own| own.replicas as usize);
            topic.partitions.values().all(|partition| partition.leader >= 0 && partition.isr.len() == replicas)
        });
        let is_stable = self.transactional_logs().all(|(_, log)| log.last_stable_offset() == log.log_end_offset());
        let is_replicated = |place: Place| {
            let logs: Vec<_> = BROKERS.into_iter().filter_map(|broker_id| self.log(broker_id, place)).collect();
            let end = self.end(BROKERS[0], place);
            logs.len() == BROKERS.len()
                && logs.iter().all(|log| (log.log_end_offset(), log.high_watermark()) == (end, end))
        };
        self.witness.is_idle()
            && self.are_all_serving()
            && is_whole
            && is_stable
            && places(true).all(is_replicated)
            && self.has_read_all("early")
            && self.has_read_all("late")
    }

    fn has_read_all(&self, reader: &'static str) -> bool {
        places(false)
            .all(|place| self.witness.report(|oracle| oracle.position(reader, place)) == self.end(BROKERS[0], place))
    }

    /// Replicas are equal byte for byte, and have all that was promised.
    fn check_logs(&self) -> Checked {
        for place in places(true) {
            let logs = BROKERS.map(|broker_id| self.log(broker_id, place).expect("everybody is up"));
            let bytes = logs.iter().map(|log| read_all(log)).collect::<Result<Vec<_>, _>>()?;
            if let Some(other) = (1..BROKERS.len()).find(|other| bytes[*other] != bytes[0]) {
                return Err(format!("{place} differs on brokers {} and {}", BROKERS[0], BROKERS[other]));
            }
            if places(false).any(|kept| kept == place) {
                self.witness.report(|oracle| oracle.ends_with(place, &values(&bytes[0])))?;
            }
        }
        Ok(())
    }

    /// Every transaction ended as its producer was told, and its group is where the last committed one left it.
    fn check_transactions(&self) -> Checked {
        let logs = self.transactional_logs().map(|(place, log)| Ok((place, read_all(&log)?)));
        let logs = logs.collect::<Result<_, String>>()?;
        self.witness.report(|oracle| {
            oracle.ledger.ends_with(&logs)?.iter().for_each(|(group, offset)| oracle.committed(group, *offset, true));
            Ok(())
        })
    }

    /// Whoever coordinates the groups now knows where they are.
    fn check_groups(&mut self) -> Checked {
        for group in self.witness.report(|oracle| oracle.groups()) {
            self.client("look-up", |client, witness| groups::look_up(client, witness, group));
        }
        self.run_until("groups are not found", |world| world.witness.is_idle())
    }

    fn describe(&self) -> String {
        let image = self.image();
        let mut text = format!("brokers {:?}", self.brokers.keys());
        for topic in image.topics.by_id.values() {
            for (partition_id, partition) in &topic.partitions {
                let ends = BROKERS.map(|broker_id| {
                    let logs = self.services(broker_id)?.replicas.logs();
                    let log = logs.get(&TopicPartition::new(topic.name.as_str(), *partition_id))?;
                    Some((log.log_end_offset(), log.high_watermark()))
                });
                let (leader, leader_epoch, isr) = (partition.leader, partition.leader_epoch, &partition.isr);
                text += &format!(
                    "\n{}-{partition_id}: leader {leader} in {leader_epoch}, ISR {isr:?}, {ends:?}",
                    topic.name
                );
            }
        }
        text
    }
}
