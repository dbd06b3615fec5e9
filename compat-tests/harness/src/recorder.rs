//! Records a scenario under load (its phases, the migration states, and the brokers' processes and connections), and builds its report.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use kedge_real_parts::TestSite;
use serde_json::Value;

use super::{
    Kedge,
    cluster::Shape,
    load::Load,
    many_topics::{differences, dump},
    report::{
        BrokerIdentity, ConnectionCount, Evidence, Mark, OracleLine, Phase, Report, Scenario, Shares, TimestampMs,
        VerifyRun,
    },
};

/// The rate that the report requires of each producer. A scenario may share a busy machine, so it fails on a hang, but not on a low rate.
const RECORDS_PER_SECOND: u32 = 1;

/// Milliseconds since 1970, by the same clock as the clients' reports.
pub fn now_ms() -> TimestampMs {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as TimestampMs)
}

/// A scenario in which every topic is under load, and every broker has a replica of each partition.
pub fn scenario(shape: Shape, n_topics: usize, partitions_per_topic: usize) -> Scenario {
    Scenario {
        n_zookeeper_servers: shape.n_zookeeper_servers,
        n_brokers: shape.n_brokers,
        n_controllers: shape.n_controllers,
        n_topics,
        n_partitions: n_topics * partitions_per_topic,
        replication_factor: shape.n_brokers,
        records_per_second: RECORDS_PER_SECOND,
        n_loaded_topics: n_topics,
    }
}

/// Shows a running scenario.
pub trait Output {
    /// A step begins.
    fn step(&self, name: &str);
    /// What is happening within the step.
    fn progress(&self, line: &str);
}

/// Prints every line, for a test's log.
pub struct PlainOutput;

impl Output for PlainOutput {
    fn step(&self, name: &str) {
        println!("== {name}");
    }

    fn progress(&self, line: &str) {
        println!("{line}");
    }
}

/// Collects the evidence for a [`Report`] while a scenario runs.
pub struct Recorder {
    site: TestSite,
    pub load: Load,
    output: Box<dyn Output>,
    began: Instant,
    evidence: Evidence,
    identities: BTreeMap<i32, (u32, u64)>,
    connections: BTreeMap<String, (u64, u64)>,
    seen_before: BTreeSet<String>,
    is_spreading: bool,
}

impl Recorder {
    /// Notes the metadata that clients see, the brokers' process IDs and the clients' connection counts, to compare them at the end. The
    /// load should have run for some seconds.
    pub fn begin(
        site: &TestSite,
        mut load: Load,
        bootstrap: &str,
        brokers: &[Kedge],
        output: impl Output + 'static,
    ) -> Recorder {
        load.update();
        let identities = (1..).zip(brokers).map(|(broker_id, broker)| (broker_id, broker.identity()));
        Recorder {
            site: site.clone(),
            output: Box::new(output),
            began: Instant::now(),
            evidence: Evidence::default(),
            identities: identities.collect(),
            connections: load.connections(),
            seen_before: dump(site, bootstrap),
            is_spreading: false,
            load,
        }
    }

    /// The time since [`Self::begin`].
    pub fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    /// Prints a progress line.
    pub fn say(&self, line: &str) {
        self.output.progress(line);
    }

    /// Ends the present phase, if there is one, and begins another.
    pub fn phase(&mut self, name: &str) {
        self.output.step(name);
        self.begin_phase(name);
    }

    /// The same for a phase in which only the clients are at work. It is not shown as a step.
    pub fn steady_phase(&mut self, name: &str) {
        self.say(name);
        self.begin_phase(name);
    }

    fn begin_phase(&mut self, name: &str) {
        self.end_phase();
        self.evidence.phases.push(Phase { name: name.to_owned(), began_ms: now_ms(), ended_ms: TimestampMs::MAX });
    }

    fn end_phase(&mut self) {
        if let Some(phase) = self.evidence.phases.last_mut().filter(|phase| phase.ended_ms == TimestampMs::MAX) {
            phase.ended_ms = now_ms();
        }
    }

    /// The name of the present phase.
    pub fn present_phase(&self) -> String {
        self.evidence.phases.last().map(|phase| phase.name.clone()).unwrap_or_default()
    }

    /// Records a state if it differs from the previous one.
    pub fn state(&mut self, state: &str) {
        if self.evidence.marks.last().is_none_or(|mark| mark.text != state) {
            self.evidence.marks.push(Mark { at_ms: now_ms(), text: state.to_owned() });
        }
    }

    /// Declares that brokers are added and removed on purpose. Clients may then lose connections, and only configs are compared at the end.
    pub fn brokers_come_and_go(&mut self) {
        self.connections.clear();
        self.is_spreading = true;
    }

    /// Brokers restart on purpose, so clients lose connections.
    pub fn brokers_restart(&mut self) {
        self.connections.clear();
    }

    /// Notes that the quorum was handed over to Apache Kafka, and which brokers were fenced meanwhile.
    pub fn handed_over(&mut self, fenced_brokers: BTreeSet<i32>) {
        self.evidence.fenced_in_handover = Some(fenced_brokers);
    }

    /// Records the samples of each broker's replicas, leaders and bytes.
    pub fn shares(&mut self, shares: Vec<Shares>) {
        self.evidence.shares = shares;
    }

    /// Records a measurement for the report.
    pub fn figure(&mut self, name: &str, value: Value) {
        self.evidence.figures.insert(name.to_owned(), value);
    }

    /// Records the result of `kedge migrate verify`.
    pub fn verified(&mut self, exit_code: i32, proof: Value) {
        self.say(&format!("kedge migrate verify: exit code {exit_code}"));
        self.evidence.verify.push(VerifyRun { phase: self.present_phase(), exit_code, proof });
    }

    /// Prints `more`, and each producer's rate and maximum latency in the last second.
    pub fn progress(&mut self, more: &str) {
        self.load.update();
        let since_ms = now_ms().saturating_sub(1_000);
        let producers = self.load.latencies().iter().map(|(producer, samples)| {
            let last: Vec<u64> = samples
                .iter()
                .rev()
                .take_while(|sample| sample.acked_at_ms >= since_ms)
                .map(|sample| sample.latency_us)
                .collect();
            let slowest_ms = last.iter().max().map_or(0, |latency_us| latency_us / 1000);
            format!("{producer} {:>3}/s, max {slowest_ms} ms", last.len())
        });
        let line =
            (!more.is_empty()).then(|| more.to_owned()).into_iter().chain(producers).collect::<Vec<_>>().join("  |  ");
        self.say(&format!("   {line}"));
    }

    /// Waits for a [stretch](crate::stretch::Stretch) of `records` records of each producer, and prints a progress line every second.
    pub fn steady(&mut self, records: usize, deadline: Duration, more: &str) {
        let stretch = self.load.begin_stretch(records);
        let began = Instant::now();
        loop {
            std::thread::sleep(Duration::from_millis(1_000));
            self.progress(more);
            let Err(behind) = stretch.check(self.load.latencies(), now_ms()) else { return };
            assert!(began.elapsed() < deadline, "{behind}");
        }
    }

    /// Compares brokers, connections and topics with those at the start, stops the load, and checks its records with the oracle.
    pub fn end(mut self, scenario: Scenario, cluster_id: &str, bootstrap: &str, brokers: &[Kedge]) -> Recorded {
        let deadline = Duration::from_secs(90);
        self.end_phase();
        // Count the connections before stopping anything, because a client closes its own when it exits.
        self.load.update();
        let connections = self.compared_connections();
        let brokers = self.compared_brokers(brokers);
        let mut seen_after = dump(&self.site, bootstrap);
        if self.is_spreading {
            for seen in [&mut self.seen_before, &mut seen_after] {
                seen.retain(|line| line.starts_with("config "));
            }
        }
        self.load.stop_producers(deadline);
        for (group, verdict) in self.load.judge_groups(deadline) {
            self.evidence.oracle.push(OracleLine::new(&format!("group {group}"), &verdict));
        }
        let verdict = self.load.judge_log(bootstrap, deadline);
        self.evidence.oracle.push(OracleLine::new("whole log", &verdict));
        self.load.stop_groups(deadline);
        let evidence = Evidence {
            scenario,
            cluster_id: cluster_id.to_owned(),
            load_average: std::fs::read_to_string("/proc/loadavg").unwrap_or_default().trim().to_owned(),
            brokers,
            connections,
            differences: differences(&self.seen_before, &seen_after),
            ..self.evidence
        };
        Recorded { report: Report::new(evidence, self.load.latencies()), load: self.load }
    }

    fn compared_connections(&self) -> BTreeMap<String, ConnectionCount> {
        let now = self.load.connections();
        let counts = self.connections.iter().map(|(client, (_, lost_before))| {
            let (opened, lost_after) = now[client];
            (client.clone(), ConnectionCount { lost_before: *lost_before, lost_after, opened })
        });
        counts.collect()
    }

    fn compared_brokers(&self, brokers: &[Kedge]) -> Vec<BrokerIdentity> {
        let compared = self.identities.iter().zip(brokers).map(|((broker_id, (pid, start_ticks)), broker)| {
            let after = broker.process.start_ticks().ok().map(|ticks| (broker.process.pid(), ticks));
            let resident = broker.process.resident_bytes().unwrap_or(0);
            BrokerIdentity {
                broker_id: *broker_id,
                pid: *pid,
                start_ticks: *start_ticks,
                after,
                resident_mebibytes: resident >> 20,
            }
        });
        compared.collect()
    }
}

/// The report, and the load that it is about.
pub struct Recorded {
    pub report: Report,
    pub load: Load,
}
