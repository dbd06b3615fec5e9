//! The workload of a run: the Java clients of `clients/Chaos.java`, the librdkafka clients of `clients/default_clients.py`, an idempotent
//! librdkafka producer, and requests for producer IDs.

use std::{
    io::Write,
    process::ChildStdin,
    time::{Duration, Instant},
};

use kedge_protocol::messages::InitProducerIdRequest;
use kedge_real_parts::{ClassPath, JavaProgram, ManagedProcess, Python};
use serde_json::json;

use super::{
    Checked, Plant,
    checks::Anomaly,
    history::{History, NOT_IDEMPOTENT_PRODUCER},
    nodes::Nodes,
    scenario::{LaterStep, Route},
    security::Secrets,
    server::APACHE_4,
};
use crate::{
    SOON,
    background::Background,
    load::{Library, Load, client_source},
    recovery::{PARTITIONS, TOPIC},
    reports::ReportFollower,
    topics::{create_in_sync, create_on_brokers},
    wait_for, wire,
};

/// The topic of the transactional producers. The others write to [`TOPIC`].
pub(super) const TRANSACTIONAL_TOPIC: &str = "payments";
/// The topic to which the checks write during a restart.
pub(super) const PROBE_TOPIC: &str = "probes";
/// A topic that no client changes, so that its config has to survive the whole run.
pub(super) const UNCHANGED_TOPIC: &str = "unchanged";
const UNCHANGED_LIMIT: &str = "10000";
/// The rate of the idempotent librdkafka producer.
const RECORDS_PER_SECOND: u32 = 10;
/// Segments roll often, so that some power losses coincide with a roll. Apache Kafka 4 would reject a small `segment.bytes`.
const SEGMENT_TIME_MIN: Duration = Duration::from_secs(20);
/// A long run rolls less often, because a broker whose logs were erased has to write every segment again within one recovery.
const SEGMENTS_MAX: u32 = 60;
/// The `read_committed` group.
const READERS: &str = "readers";
const JAVA_GROUP: &str = "java-defaults";
const LIBRDKAFKA_GROUP: &str = NOT_IDEMPOTENT_PRODUCER;
const LIBRDKAFKA_HISTORY: &str = "librdkafka.history";
/// The counters of [`History::progress`] without an authorizer: five producers, each partition that the `read_committed` group reads,
/// two other groups, the offset commits, and seven kinds of metadata writes.
const PROGRESS_COUNTERS: usize = 5 + 2 * PARTITIONS as usize + 2 + 1 + 7;
const PRODUCER_ID_PAUSE: Duration = Duration::from_millis(200);

pub(super) struct Clients {
    idempotent_producer: Load,
    process: ManagedProcess,
    commands: ChildStdin,
    librdkafka: ManagedProcess,
    /// Its producer runs until this is closed.
    librdkafka_input: Option<ChildStdin>,
    started: Instant,
    producer_ids: Option<Background<Vec<i64>>>,
    followers: [ReportFollower; 2],
    history: History,
}

impl Clients {
    /// Creates the topics, and returns when every client has had a success.
    pub(super) fn start(nodes: &Nodes, seed: u64, segment_time: Duration, plant: Option<Plant>) -> Clients {
        let history = create_topics(nodes, segment_time);
        let (site, host, bootstrap) = (&nodes.commands.site, &nodes.commands.host, &nodes.commands.bootstrap);
        let files = ["java.history", LIBRDKAFKA_HISTORY].map(|name| site.directory().join(name));

        let settings = librdkafka_login(nodes);
        let mut idempotent_producer = Load::new(site, bootstrap, &[TOPIC.to_owned()]).on(host).with_settings(&settings);
        idempotent_producer.add_producer(Library::Librdkafka, RECORDS_PER_SECOND);
        let (librdkafka, librdkafka_input) = start_librdkafka(nodes);

        let client_file = site.directory().join("app.properties");
        let login = nodes.secrets.as_ref().map(|secrets| secrets.client("app")).unwrap_or_default();
        login.with("bootstrap.servers", bootstrap).write(&client_file).unwrap();
        let isolation_level = if plant == Some(Plant::AbortedReads) { "read_uncommitted" } else { "read_committed" };
        let has_authorizer = nodes.secrets.is_some();
        let arguments = [
            client_file.to_str().unwrap(),
            files[0].to_str().unwrap(),
            &seed.to_string(),
            isolation_level,
            &PARTITIONS.to_string(),
            TRANSACTIONAL_TOPIC,
            TOPIC,
            &nodes.scenario.brokers.to_string(),
            &has_authorizer.to_string(),
            // On ZooKeeper, Apache Kafka can keep a log of a deleted topic, and then refuses a new topic of that name.
            &(!nodes.scenario.begins_on_apache()).to_string(),
            // An Apache Kafka broker in KRaft mode can lose every SCRAM user when it replays the deletion of one.
            &(nodes.scenario.route != Route::ApacheBrokers).to_string(),
            // Apache Kafka's KRaft controller still removes a replica if a reassignment that removes none replaces an unfinished one.
            // With three brokers, only a reassignment to all three can be of that kind.
            if matches!(nodes.scenario.later_step, LaterStep::Handover | LaterStep::DynamicVoters) { "2" } else { "3" },
        ];
        let program = JavaProgram::compile(site, &client_source("Chaos.java")).unwrap();
        // Only the newer producer uses `transaction.version` 2.
        let has_kafka_4 = nodes.servers.iter().any(|server| server.setup.program == APACHE_4);
        let library = if has_kafka_4 { ClassPath::Kafka4_4_0 } else { ClassPath::Kafka3_9_2 };
        let command = host.command(program.command(library, arguments).unwrap());
        let (process, commands) = ManagedProcess::spawn_with_input(site, "clients", command).unwrap();

        let mut clients = Clients {
            idempotent_producer,
            process,
            commands,
            librdkafka,
            librdkafka_input: Some(librdkafka_input),
            started: Instant::now(),
            producer_ids: Some(keep_taking_producer_ids(nodes.bootstrap())),
            followers: files.map(|file| ReportFollower::new(&file)),
            history,
        };
        wait_for("success of every client", || {
            let progress = clients.history().progress();
            let n_rising = progress.values().filter(|count| **count > 0).count();
            if n_rising == PROGRESS_COUNTERS + usize::from(has_authorizer) {
                Ok(())
            } else {
                Err(format!("{progress:?}"))
            }
        });
        clients
    }

    /// Everything that the clients have reported until now.
    pub(super) fn history(&mut self) -> &History {
        let (acknowledged, failures) = self.idempotent_producer.take_reports();
        acknowledged.into_iter().for_each(|it| self.history.acknowledge(it));
        self.history.failures.extend(failures);
        for line in self.followers.iter_mut().flat_map(ReportFollower::lines) {
            self.history.add(&line).unwrap();
        }
        &self.history
    }

    /// Runs `inspect` while no metadata write is in flight.
    pub(super) fn without_metadata_writes<T>(
        &mut self,
        deadline: Instant,
        inspect: impl FnOnce(&History) -> Checked<T>,
    ) -> Checked<T> {
        self.command("pause", deadline.saturating_duration_since(Instant::now()))?;
        let result = inspect(self.history());
        self.resume_metadata_writes()?;
        result
    }

    /// Returns when no metadata write is in flight.
    pub(super) fn pause_metadata_writes(&mut self) -> Checked<()> {
        self.command("pause", SOON)
    }

    pub(super) fn resume_metadata_writes(&mut self) -> Checked<()> {
        self.command("resume", SOON)
    }

    /// From now on, only topics with a replica on every broker are deleted.
    pub(super) fn restrict_deletions(&mut self) -> Checked<()> {
        // The pause waits for a deletion that is in flight.
        ["pause", "restrict-deletions", "resume"].into_iter().try_for_each(|command| self.command(command, SOON))
    }

    pub(super) fn allow_deletions(&mut self) -> Checked<()> {
        self.command("allow-deletions", SOON)
    }

    /// For the start of an Apache Kafka broker that may find no active controller in ZooKeeper. Unlike Kedge, it first reports every
    /// topic as unknown, and librdkafka then fails its records.
    pub(super) fn pause_librdkafka(&mut self) {
        self.librdkafka_processes().for_each(ManagedProcess::pause);
    }

    pub(super) fn resume_librdkafka(&mut self) {
        self.librdkafka_processes().for_each(ManagedProcess::resume);
    }

    fn librdkafka_processes(&mut self) -> impl Iterator<Item = &mut ManagedProcess> {
        self.idempotent_producer.producer_processes().chain([&mut self.librdkafka])
    }

    /// Stops asking for producer IDs, and returns those that were issued.
    pub(super) fn take_producer_ids(&mut self) -> Vec<i64> {
        self.producer_ids.take().map(Background::stop).unwrap_or_default()
    }

    /// Stops the writers, and completes the history with the final log and the final offsets.
    pub(super) fn finish(&mut self) -> Checked<()> {
        self.idempotent_producer.kill_producers();
        self.librdkafka_input = None;
        let flushed = self.librdkafka.wait_for_log_line(&["flushed"], 2 * SOON);
        flushed.map_err(|error| vec![Anomaly::ClientFailed(error.to_string())])?;
        // It reads every record and offset of the run.
        self.command("finish", SOON + self.started.elapsed() / 10)
    }

    fn command(&mut self, command: &str, timeout: Duration) -> Checked<()> {
        let failed = |error: &dyn std::error::Error| vec![Anomaly::ClientFailed(format!("{command}: {error}"))];
        let mark = self.process.log_mark();
        writeln!(self.commands, "{command}").map_err(|error| failed(&error))?;
        let echo = self.process.wait_for_log_line_after(mark, &[&format!("done {command}")], timeout);
        echo.map(drop).map_err(|error| failed(&error))
    }
}

/// The `segment.ms` of the clients' topics in a random run of this duration.
pub(super) fn segment_time(duration: Duration) -> Duration {
    SEGMENT_TIME_MIN.max(duration / SEGMENTS_MAX)
}

/// The consumer groups that read a topic.
pub(super) fn groups_of(topic: &str) -> &'static [&'static str] {
    match topic {
        TOPIC => &[READERS, JAVA_GROUP, LIBRDKAFKA_GROUP],
        TRANSACTIONAL_TOPIC => &[READERS],
        _ => &[],
    }
}

fn librdkafka_login(nodes: &Nodes) -> serde_json::Value {
    nodes.secrets.as_ref().map_or_else(|| json!({}), Secrets::of_librdkafka)
}

fn start_librdkafka(nodes: &Nodes) -> (ManagedProcess, ChildStdin) {
    let commands = &nodes.commands;
    let mut settings = librdkafka_login(nodes);
    settings["bootstrap.servers"] = commands.bootstrap.as_str().into();
    let history = commands.site.directory().join(LIBRDKAFKA_HISTORY);
    let arguments = [&settings.to_string(), history.to_str().unwrap(), TOPIC, NOT_IDEMPOTENT_PRODUCER];
    let command = Python::command(&client_source("default_clients.py"), arguments).unwrap();
    ManagedProcess::spawn_with_input(&commands.site, NOT_IDEMPOTENT_PRODUCER, commands.host.command(command)).unwrap()
}

/// Returns a history in which [`UNCHANGED_TOPIC`] was created.
fn create_topics(nodes: &Nodes, segment_time: Duration) -> History {
    let segment_ms = segment_time.as_millis().to_string();
    let (bootstrap, broker_ids) = (nodes.bootstrap(), nodes.broker_ids());
    // A fixed schedule may give the brokers a short default retention.
    let configs = [("segment.ms", segment_ms.as_str()), ("retention.ms", "-1")];
    for topic in [TOPIC, TRANSACTIONAL_TOPIC, PROBE_TOPIC] {
        create_in_sync(&bootstrap, topic, (PARTITIONS, broker_ids.len() as i16), &configs);
    }
    create_on_brokers(&bootstrap, UNCHANGED_TOPIC, &broker_ids, &[("max.message.bytes", UNCHANGED_LIMIT)]);
    let replicas = broker_ids.iter().map(i32::to_string).collect::<Vec<_>>().join("+");
    let state = format!("limit={UNCHANGED_LIMIT},partitions=1,replicas={replicas}");
    let mut history = History::default();
    history.add(&format!("write create-topic topic/{UNCHANGED_TOPIC} {state} acknowledged")).unwrap();
    history
}

/// Brokers issue the IDs of a block in order. If two get the same block, the IDs that this collects from them overlap.
fn keep_taking_producer_ids(bootstrap: String) -> Background<Vec<i64>> {
    let request = InitProducerIdRequest { transactional_id: None, ..Default::default() };
    Background::repeat(PRODUCER_ID_PAUSE, Vec::new(), move |ids| {
        let answers = bootstrap.split(',').flat_map(|broker| wire::call(broker, 2, &request, Duration::from_secs(1)));
        ids.extend(answers.filter(|answer| answer.error_code == 0).map(|answer| answer.producer_id));
    })
}
