//! The clients of a chaos run: one idempotent librdkafka producer, one idempotent Java producer, and the clients in `clients/Chaos.java`.

use std::{
    io::Write,
    process::ChildStdin,
    time::{Duration, Instant},
};

use kedge_compat_tests::{
    chaos::{checks::Anomaly, history::History},
    reports::ReportFollower,
};
use kedge_real_parts::{ClassPath, Host, JavaProgram, ManagedProcess};

use super::Plant;
use crate::{
    SOON,
    cluster::Cluster,
    load::{Library, Load, client_source},
    recovery::{PARTITIONS, TOPIC},
    topics::create_in_sync,
    wait_for,
};

/// The topic of the transactional producers. The idempotent ones write to [`TOPIC`].
pub(super) const TRANSACTIONAL_TOPIC: &str = "payments";
/// A topic that no client changes, so that its config has to survive the whole run.
pub(super) const UNCHANGED_TOPIC: &str = "unchanged";
const UNCHANGED_LIMIT: &str = "10000";
/// The rate of each idempotent producer.
const RECORDS_PER_SECOND: u32 = 20;
/// Segments roll about once a minute, so that some power losses coincide with a roll.
const SEGMENT_BYTES: &str = "30000";
/// One counter for each of the four producers, one for each partition that the group reads, and one each for commits and metadata writes.
const PROGRESS_COUNTERS: usize = 4 + 2 * PARTITIONS as usize + 2;

pub(super) struct Clients {
    producers: Load,
    process: ManagedProcess,
    commands: ChildStdin,
    follower: ReportFollower,
    history: History,
}

impl Clients {
    /// Creates the topics, and returns when every client has had a success.
    pub(super) fn start(cluster: &Cluster, host: &Host, seed: u64, plant: Option<Plant>) -> Clients {
        let site = &cluster.site;
        let bootstrap = cluster.bootstrap();
        for topic in [TOPIC, TRANSACTIONAL_TOPIC] {
            create_in_sync(&bootstrap, topic, (PARTITIONS, 3), &[("segment.bytes", SEGMENT_BYTES)]);
        }
        create_in_sync(&bootstrap, UNCHANGED_TOPIC, (1, 3), &[("max.message.bytes", UNCHANGED_LIMIT)]);
        let mut history = History::default();
        history.add(&format!("topic {UNCHANGED_TOPIC} {UNCHANGED_LIMIT} acknowledged")).unwrap();

        let mut producers = Load::new(site, &bootstrap, &[TOPIC.to_owned()]).on(host);
        producers.add_producer(Library::Librdkafka, RECORDS_PER_SECOND);
        producers.add_producer(Library::Java, RECORDS_PER_SECOND);
        let file = site.directory().join("history");
        let isolation_level = if plant == Some(Plant::AbortedReads) { "read_uncommitted" } else { "read_committed" };
        let arguments = [
            &bootstrap,
            file.to_str().unwrap(),
            &seed.to_string(),
            isolation_level,
            &PARTITIONS.to_string(),
            TRANSACTIONAL_TOPIC,
            TOPIC,
        ];
        let program = JavaProgram::compile(site, &client_source("Chaos.java")).unwrap();
        let command = host.command(program.command(ClassPath::Kafka3_9_2, arguments).unwrap());
        let (process, commands) = ManagedProcess::spawn_with_input(site, "clients", command).unwrap();

        let mut clients = Clients { producers, process, commands, follower: ReportFollower::new(&file), history };
        wait_for("success of every client", || {
            let progress = clients.history().progress();
            let n_rising = progress.values().filter(|count| **count > 0).count();
            if n_rising == PROGRESS_COUNTERS { Ok(()) } else { Err(format!("{progress:?}")) }
        });
        clients
    }

    /// Everything that the clients have reported until now.
    pub(super) fn history(&mut self) -> &History {
        let (acknowledged, failures) = self.producers.take_reports();
        self.history.acknowledged.extend(acknowledged);
        self.history.failures.extend(failures);
        for line in self.follower.lines() {
            self.history.add(&line).unwrap();
        }
        &self.history
    }

    /// Runs `inspect` while no metadata write is in flight.
    pub(super) fn without_metadata_writes<T>(
        &mut self,
        deadline: Instant,
        inspect: impl FnOnce(&History) -> Result<T, Vec<Anomaly>>,
    ) -> Result<T, Vec<Anomaly>> {
        self.command("pause", deadline.saturating_duration_since(Instant::now())).map_err(|anomaly| vec![anomaly])?;
        let result = inspect(self.history());
        self.command("resume", SOON).map_err(|anomaly| vec![anomaly])?;
        result
    }

    /// Stops the clients, and completes the history with the final log and the final offsets.
    pub(super) fn finish(&mut self) -> Result<(), Anomaly> {
        self.producers.kill_producers();
        self.command("finish", SOON)
    }

    fn command(&mut self, command: &str, timeout: Duration) -> Result<(), Anomaly> {
        let failed = |error: &dyn std::error::Error| Anomaly::ClientFailed(format!("{command}: {error}"));
        let mark = self.process.log_mark();
        writeln!(self.commands, "{command}").map_err(|error| failed(&error))?;
        let echo = self.process.wait_for_log_line_after(mark, &[&format!("done {command}")], timeout);
        echo.map(drop).map_err(|error| failed(&error))
    }
}
