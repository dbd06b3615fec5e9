//! Producers and consumer groups whose records the oracle checks. Each is a process that prints one line per record (`clients/load.py`,
//! `clients/Load.java`).

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    time::Duration,
};

use kedge_real_parts::{ClassPath, Host, JavaProgram, ManagedProcess, Python, TestSite, eventually};

use crate::{
    oracle::{self, Observation, RecordName, Verdict},
    recorder::now_ms,
    reports::{LatencySample, Report, ReportFollower},
    stretch::Stretch,
};

/// A client library.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Library {
    /// Apache Kafka's Java client.
    Java,
    /// librdkafka, through Python.
    Librdkafka,
}

/// The most records that a producer of an [adaptive](Load::adaptive) load has sent without an answer.
pub const WINDOW: usize = 100;

/// A process of the load and what it has reported so far.
struct Client {
    process: ManagedProcess,
    follower: ReportFollower,
    /// The total numbers of connections opened and lost, as the process last reported them.
    connections: (u64, u64),
}

/// Idempotent producers with acks=all and consumer groups, on the same topics.
pub struct Load {
    site: TestSite,
    host: Host,
    settings: String,
    is_adaptive: bool,
    log_prefix: String,
    bootstrap: String,
    topics: String,
    java: Option<JavaProgram>,
    producers: Vec<Client>,
    /// What each producer was started with, to start it again under another name.
    producer_plans: Vec<(Library, u32)>,
    producer_runs: usize,
    reader_runs: usize,
    groups: BTreeMap<String, Vec<Client>>,
    acknowledged: Vec<Observation>,
    read_by_group: BTreeMap<String, Vec<Observation>>,
    latencies: BTreeMap<String, Vec<LatencySample>>,
    failed: Vec<String>,
}

/// A file of `clients/`.
pub fn client_source(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../clients").join(file)
}

impl Load {
    /// Starts `n_producers` librdkafka producers with `rate` records a second each, and a group of two consumers.
    pub fn start(site: &TestSite, bootstrap: &str, topic: &str, n_producers: usize, rate: u32) -> Load {
        let mut load = Load::new(site, bootstrap, &[topic.to_owned()]);
        for _ in 0..n_producers {
            load.add_producer(Library::Librdkafka, rate);
        }
        load.add_group(Library::Librdkafka, "oracle", 2);
        load
    }

    /// A load that has no clients yet.
    pub fn new(site: &TestSite, bootstrap: &str, topics: &[String]) -> Load {
        Load {
            site: site.clone(),
            host: Host::loopback(),
            settings: "{}".to_owned(),
            is_adaptive: false,
            log_prefix: String::new(),
            bootstrap: bootstrap.to_owned(),
            topics: topics.join(","),
            java: None,
            producers: Vec::new(),
            producer_plans: Vec::new(),
            producer_runs: 0,
            reader_runs: 0,
            groups: BTreeMap::new(),
            acknowledged: Vec::new(),
            read_by_group: BTreeMap::new(),
            latencies: BTreeMap::new(),
            failed: Vec::new(),
        }
    }

    /// As [`Self::new`], for one topic. Its clients get their own log files, so it can share the site with other loads.
    pub fn separate(site: &TestSite, bootstrap: &str, topic: &str) -> Load {
        let reserved = site.unique_directory(&format!("load-{topic}")).unwrap();
        let log_prefix = format!("{}-", reserved.file_name().unwrap().display());
        Load { log_prefix, ..Load::new(site, bootstrap, &[topic.to_owned()]) }
    }

    /// Clients run on that host from now on.
    pub fn on(mut self, host: &Host) -> Load {
        self.host = host.clone();
        self
    }

    /// Clients of librdkafka have these settings from now on.
    pub fn with_settings(mut self, settings: &serde_json::Value) -> Load {
        self.settings = settings.to_string();
        self
    }

    /// Lets the producers follow what the cluster accepts. Their rate becomes a maximum: each pauses while [`WINDOW`] records are
    /// unanswered, and does not make up for the pause. A slow cluster then gets fewer records instead of a growing backlog.
    pub fn adaptive(mut self) -> Load {
        self.is_adaptive = true;
        self
    }

    /// Starts another producer, with `rate` records a second.
    pub fn add_producer(&mut self, library: Library, rate: u32) {
        self.producer_plans.push((library, rate));
        self.start_producer(library, rate);
    }

    fn start_producer(&mut self, library: Library, rate: u32) {
        let name = format!("{}-{}", if library == Library::Java { "java" } else { "librdkafka" }, self.producer_runs);
        self.producer_runs += 1;
        let mut args = ["produce", &self.bootstrap, &self.topics, &name, &rate.to_string()].map(str::to_owned).to_vec();
        args.extend(self.is_adaptive.then(|| WINDOW.to_string()));
        let client = self.spawn(library, &name, &args);
        self.producers.push(client);
    }

    /// Starts another consumer group, with `n_members` members in one process.
    pub fn add_group(&mut self, library: Library, group: &str, n_members: usize) {
        let args = ["consume", &self.bootstrap, &self.topics, group, &n_members.to_string()].map(str::to_owned);
        let client = self.spawn(library, &format!("group-{group}"), &args);
        self.groups.entry(group.to_owned()).or_default().push(client);
    }

    fn spawn(&mut self, library: Library, name: &str, args: &[String]) -> Client {
        let name = &format!("{}{name}", self.log_prefix);
        let command = match library {
            Library::Librdkafka => {
                let mut command = Python::command(&client_source("load.py"), args).unwrap();
                command.env("CLIENT_SETTINGS", &self.settings);
                command
            }
            Library::Java => {
                let program = self
                    .java
                    .get_or_insert_with(|| JavaProgram::compile(&self.site, &client_source("Load.java")).unwrap());
                program.command(ClassPath::Kafka3_9_2, args).unwrap()
            }
        };
        let process = ManagedProcess::spawn(&self.site, name, self.host.command(command)).unwrap();
        let follower = ReportFollower::new(process.log());
        Client { process, follower, connections: (0, 0) }
    }

    /// Reads what the clients have reported since the last call.
    pub fn update(&mut self) {
        let groups = self.groups.iter_mut().flat_map(|(group, clients)| clients.iter_mut().map(move |it| (group, it)));
        let clients = self.producers.iter_mut().map(|client| (None, client));
        for (group, client) in clients.chain(groups.map(|(group, client)| (Some(group), client))) {
            for report in client.follower.reports() {
                match report {
                    Report::Acknowledged(observation, sample) => {
                        self.latencies.entry(observation.record.producer.clone()).or_default().push(sample);
                        self.acknowledged.push(observation);
                    }
                    Report::Read(observation) => {
                        let group = group.expect("only groups read").clone();
                        self.read_by_group.entry(group).or_default().push(observation);
                    }
                    Report::Failed(what) => self.failed.push(what),
                    Report::Connections { opened, lost } => client.connections = (opened, lost),
                }
            }
        }
    }

    /// Records acknowledged so far.
    pub fn acknowledged(&mut self) -> usize {
        self.update();
        self.acknowledged.len()
    }

    /// The names of the records acknowledged so far.
    pub fn acknowledged_names(&mut self) -> BTreeSet<RecordName> {
        self.update();
        self.acknowledged.iter().map(|it| it.record.clone()).collect()
    }

    /// Removes and returns the acknowledgements and failures since the last call, for a caller that checks them itself.
    pub fn take_reports(&mut self) -> (Vec<Observation>, Vec<String>) {
        self.update();
        (std::mem::take(&mut self.acknowledged), std::mem::take(&mut self.failed))
    }

    /// The number of records that a group has read so far, including repeated reads.
    pub fn read_by(&self, group: &str) -> usize {
        self.read_by_group.get(group).map_or(0, Vec::len)
    }

    /// The time and latency of each acknowledgement, by producer.
    pub fn latencies(&self) -> &BTreeMap<String, Vec<LatencySample>> {
        &self.latencies
    }

    /// The slowest acknowledgement of a record sent at `since_ms` (since 1970) or later, in milliseconds.
    pub fn slowest_ms_since(&mut self, since_ms: u64) -> u64 {
        self.update();
        let samples = self.latencies.values().flatten();
        let sent_since = samples.filter(|sample| sample.sent_at_ms() >= since_ms);
        sent_since.map(|sample| sample.latency_us / 1000).max().unwrap_or(0)
    }

    /// Connections opened and lost by each client process until now, by its name.
    pub fn connections(&self) -> BTreeMap<String, (u64, u64)> {
        let clients = self.producers.iter().chain(self.groups.values().flatten());
        clients.map(|client| (client.process.name().to_owned(), client.connections)).collect()
    }

    /// Waits until `records` more records are acknowledged, counted over all producers.
    pub fn wait_for_more(&mut self, records: usize, deadline: Duration) {
        let wanted = self.acknowledged() + records;
        eventually(deadline, format!("{records} more records acknowledged under load"), || {
            let now = self.acknowledged();
            if now >= wanted { Ok(()) } else { Err(format!("{} are missing", wanted - now)) }
        })
        .unwrap();
    }

    /// Waits until every producer has an acknowledged record, and every group has read one.
    pub fn wait_until_all_work(&mut self, deadline: Duration) {
        eventually(deadline, "record of every producer and group", || {
            self.update();
            let (producers, groups) = (self.latencies.len(), self.read_by_group.len());
            let all_work = producers == self.producers.len() && groups == self.groups.len();
            if all_work { Ok(()) } else { Err(format!("{producers} producers and {groups} groups work")) }
        })
        .unwrap();
    }

    /// Waits until a [stretch](Self::begin_stretch) of `records` records is complete.
    pub fn wait_for_stretch(&mut self, records: usize) {
        let stretch = self.begin_stretch(records);
        crate::wait_for("steady load", || {
            self.update();
            stretch.check(&self.latencies, now_ms())
        });
    }

    /// Begins a stretch in which each producer is to write `records` more records.
    pub fn begin_stretch(&mut self, records: usize) -> Stretch {
        self.update();
        let lowest_rate = self.producer_plans.iter().map(|(_, rate)| *rate).min().filter(|_| self.is_adaptive);
        Stretch::new(&self.latencies, records, lowest_rate, now_ms())
    }

    /// Stops the producers cleanly, so that their records in flight are delivered. Panics if any record has failed.
    pub fn stop_producers(&mut self, deadline: Duration) {
        for producer in &mut self.producers {
            producer.process.terminate_and_wait(deadline).unwrap();
        }
        self.update();
        for producer in self.producers.drain(..) {
            let ended = producer.process.log_lines(&["end"]).unwrap().iter().any(|line| line == "end");
            assert!(ended, "{} did not come to its end", producer.process.name());
        }
        assert!(self.failed.is_empty(), "producers gave up on {} records: {}", self.failed.len(), self.failed[0]);
    }

    /// Kills the producers, so that they send nothing again.
    pub fn kill_producers(&mut self) {
        self.producers.iter_mut().for_each(|producer| producer.process.kill_hard());
        self.update();
        self.producers.clear();
    }

    /// The processes of the producers.
    pub(crate) fn producer_processes(&mut self) -> impl Iterator<Item = &mut ManagedProcess> {
        self.producers.iter_mut().map(|producer| &mut producer.process)
    }

    /// Starts each producer again, under a new name.
    pub fn start_producers_again(&mut self) {
        for (library, rate) in self.producer_plans.clone() {
            self.start_producer(library, rate);
        }
    }

    /// Reads every partition from beginning to end, and checks the records with the oracle. The producers must be stopped.
    pub fn judge_log(&mut self, bootstrap: &str, deadline: Duration) -> Verdict {
        assert!(self.producers.is_empty(), "the producers still run");
        let topics = self.topics.clone();
        let args = ["read", bootstrap, &topics].map(str::to_owned);
        self.reader_runs += 1;
        let mut reader = self.spawn(Library::Librdkafka, &format!("reader-{}", self.reader_runs), &args);
        let status = reader.process.wait_for_exit(deadline).unwrap();
        assert!(status.success(), "the reader ended with {status}");
        let reports = reader.follower.reports().into_iter();
        let read: Vec<Observation> =
            reports.filter_map(|report| if let Report::Read(it) = report { Some(it) } else { None }).collect();
        oracle::judge(&self.acknowledged, &read)
    }

    /// Waits until every group has read every acknowledged record, and checks each group's records with the oracle.
    pub fn judge_groups(&mut self, deadline: Duration) -> BTreeMap<String, Verdict> {
        let acknowledged: BTreeSet<RecordName> = self.acknowledged.iter().map(|it| it.record.clone()).collect();
        eventually(deadline, "every acknowledged record read by every group", || {
            self.update();
            for group in self.groups.keys() {
                let read = self.read_by_group.get(group).map_or(&[][..], Vec::as_slice);
                let missing = if read.len() < acknowledged.len() {
                    acknowledged.len() - read.len()
                } else {
                    let names: BTreeSet<&RecordName> = read.iter().map(|it| &it.record).collect();
                    acknowledged.iter().filter(|name| !names.contains(name)).count()
                };
                if missing > 0 {
                    return Err(format!("group {group} has still to read {missing} of {}", acknowledged.len()));
                }
            }
            Ok(())
        })
        // A timeout is a failure: a record that a group never receives is lost to it.
        .unwrap_or_else(|error| panic!("{error}"));
        let judged = self.groups.keys().map(|group| {
            let read = self.read_by_group.get(group).map_or(&[][..], Vec::as_slice);
            (group.clone(), oracle::judge(&self.acknowledged, read))
        });
        judged.collect()
    }

    /// Stops the producers, lets the groups read to the end, and asserts that the oracle finds no fault in their records or in the log.
    pub fn stop_and_judge(mut self, deadline: Duration) -> Verdict {
        self.stop_producers(deadline);
        let bootstrap = self.bootstrap.clone();
        let verdict = self.judge_log(&bootstrap, deadline);
        assert_eq!(verdict.faults, [], "what the log holds");
        for (group, verdict) in self.judge_groups(deadline) {
            assert_eq!(verdict.faults, [], "what group {group} read");
        }
        self.stop_groups(deadline);
        verdict
    }

    /// Stops the groups cleanly.
    pub fn stop_groups(&mut self, deadline: Duration) {
        for client in self.groups.values_mut().flatten() {
            client.process.terminate_and_wait(deadline).unwrap();
        }
    }
}
