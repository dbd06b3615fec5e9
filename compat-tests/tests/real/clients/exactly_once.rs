//! Exactly-once applications keep running while their cluster migrates, brokers are replaced, and coordinators and leaders are killed. They
//! are Kafka's `StreamsEosTest` and `TransactionalMessageCopier`, and a counter on librdkafka. Each checks what it has written.

use std::time::Duration;

use kedge_harness::{
    SOON,
    cluster::{Shape, broker_properties},
    load::client_source,
    migration::MigrationCluster,
    streams::{create_topics, program},
    tools::{produce_lines, run_tool},
    topics::{all_in_sync, describe},
    wait_for,
};
use kedge_real_parts::{JavaTool, ManagedProcess, Properties, Python, TestSite, eventually};

/// Streams gives up a transaction after ten seconds, a dead member after six, and commits every five.
const TIMEOUT: Duration = Duration::from_secs(120);
const COPIED: usize = 2_000;

/// Kafka's defaults for transactions, but for the number of partitions: each broker leads some.
fn properties() -> Properties {
    broker_properties(3)
        .with("min.insync.replicas", 2)
        .with("transaction.state.log.replication.factor", 3)
        .with("transaction.state.log.min.isr", 2)
        .with("transaction.state.log.num.partitions", 6)
}

struct Applications {
    site: TestSite,
    bootstrap: String,
    feed: ManagedProcess,
    streams: ManagedProcess,
    counter: ManagedProcess,
    /// Whether a broker has been down during the life of the current counter process.
    counter_saw_outage: bool,
    /// The numbers that the stopped counter processes reported as committed.
    committed: Vec<u64>,
}

fn streams(site: &TestSite, bootstrap: &str, command: &str) -> JavaTool {
    program(site, bootstrap, "StreamsEosTest", command).deadline(TIMEOUT)
}

fn counter(what: &str, bootstrap: &str) -> std::process::Command {
    Python::command(&client_source("counter.py"), [what, bootstrap, "counter"]).unwrap()
}

impl Applications {
    fn start(site: &TestSite, bootstrap: &str) -> Applications {
        create_topics(site, bootstrap, "data echo min sum repartition max cnt counter originals copies", 3);
        let mut applications = Applications {
            site: site.clone(),
            bootstrap: bootstrap.to_owned(),
            feed: streams(site, bootstrap, "run").spawn("feed").unwrap(),
            streams: streams(site, bootstrap, "process-complex").spawn("streams").unwrap(),
            counter: ManagedProcess::spawn(site, "counter", counter("count", bootstrap)).unwrap(),
            counter_saw_outage: false,
            committed: Vec::new(),
        };
        applications.go_on();
        applications
    }

    /// Waits until both have done more. Streams reads `repartition` with `read_committed`: it has committed what it finds there.
    fn go_on(&mut self) {
        let marks = (self.counter.log_mark(), self.streams.log_mark());
        if let Err(problem) = self.counter.wait_for_log_line_after(marks.0, &["committed "], TIMEOUT) {
            assert!(!self.counter.is_running(), "{problem}");
            self.restart_counter();
            self.counter_saw_outage = false;
            self.counter.wait_for_log_line(&["committed "], TIMEOUT).unwrap();
        }
        self.streams.wait_for_log_line_after(marks.1, &["processed", "topic=repartition"], TIMEOUT).unwrap();
    }

    /// Kills the counter and checks its log. It may have exited by itself for one reason only: librdkafka can hang in
    /// `send_offsets_to_transaction` after a broker has left the cluster, on Apache Kafka too (see docs/limits.md).
    fn stop_counter(&mut self) {
        let exit_status = self.counter.exit_status();
        self.counter.kill_hard();
        let log = self.counter.log_lines(&[""]).unwrap();
        if let Some(status) = exit_status {
            let mut traceback = log.iter().skip_while(|line| !line.starts_with("Timeout ("));
            assert!(traceback.any(|line| line.ends_with(" in send_offsets")), "the counter ended with {status}");
            assert!(self.counter_saw_outage, "send_offsets_to_transaction hung although no broker was down");
            println!("librdkafka hung in send_offsets_to_transaction after a broker was down");
        }
        self.committed.extend(log.iter().filter_map(|line| line.strip_prefix("committed ")?.parse::<u64>().ok()));
        let repeated = self.committed.windows(2).find(|pair| pair[0] >= pair[1]);
        assert_eq!(repeated, None, "the counter went back behind a committed transaction");
    }

    fn restart_counter(&mut self) {
        self.stop_counter();
        self.counter = ManagedProcess::spawn(&self.site, "counter", counter("count", &self.bootstrap)).unwrap();
    }

    /// Both are killed in their transactions, and their successors fence them.
    fn kill_and_start(&mut self) {
        self.streams.kill_hard();
        self.restart_counter();
        self.streams = streams(&self.site, &self.bootstrap, "process-complex").spawn("streams").unwrap();
    }

    /// Has records copied, with random aborts, while `fault` happens. The copier must survive it.
    fn copy_during(&mut self, fault: impl FnOnce()) {
        let (site, bootstrap) = (&self.site, self.bootstrap.as_str());
        let originals: String = (0..COPIED).map(|number| format!("same key\t{number}\n")).collect();
        produce_lines(site, bootstrap, "--topic originals --property parse.key=true", &originals);
        let line = "--input-topic originals --input-partition 0 --output-topic copies --consumer-group copier --transactional-id copier \
                    --transaction-size 10 --enable-random-aborts --group-mode --use-group-metadata --broker-list";
        let copier = JavaTool::new(site, "org.apache.kafka.tools.TransactionalMessageCopier")
            .args(line.split_whitespace())
            .args([bootstrap]);
        let mut process = copier.spawn("copier").unwrap();
        process.wait_for_log_line(&["ProcessLoop"], SOON).unwrap();
        fault();
        let status = process.wait_for_exit(TIMEOUT).unwrap();
        assert!(status.success(), "the copier ended with {status}");
        let line = format!(
            "--topic copies --from-beginning --isolation-level read_committed --timeout-ms 10000 --max-messages {COPIED}"
        );
        let copies = run_tool(site, bootstrap, &format!("consume {line}"));
        assert!(copies.lines().eq(originals.lines().map(|line| &line["same key\t".len()..])), "{copies}");
    }

    /// Each record is there once, and nothing hangs.
    fn end(mut self) {
        let (site, bootstrap) = (&self.site, self.bootstrap.as_str());
        self.feed.terminate_and_wait(TIMEOUT).unwrap();
        // Its check compares what was read from `repartition` with what was written there.
        eventually(TIMEOUT, "Streams has caught up", || {
            let described = run_tool(site, bootstrap, "groups --describe --group EosTest");
            let rows = described.lines().filter(|line| line.starts_with("EosTest"));
            // A transaction marker is never consumed, so a lag of 1 remains.
            let lags: Vec<Option<i64>> = rows.map(|row| row.split_whitespace().nth(5)?.parse().ok()).collect();
            if lags.len() == 6 && lags.iter().all(|lag| lag.is_some_and(|lag| lag <= 1)) {
                Ok(())
            } else {
                Err(described)
            }
        })
        .unwrap();
        self.streams.terminate_and_wait(TIMEOUT).unwrap();
        self.stop_counter();
        let (site, bootstrap) = (&self.site, self.bootstrap.as_str());
        let mut check = ManagedProcess::spawn(site, "check", counter("check", bootstrap)).unwrap();
        let counted = check.wait_for_log_line(&["counted "], TIMEOUT).unwrap();
        let counted: u64 = counted.rsplit(' ').next().unwrap().trim().parse().unwrap();
        let last = *self.committed.last().unwrap();
        assert!(counted > last, "counted {counted} after {last} was committed");
        let verdict = streams(site, bootstrap, "verify-complex").run().unwrap().success().unwrap();
        assert!(verdict.contains("ALL-RECORDS-DELIVERED"), "{verdict}");
        for broker_id in 1..=3 {
            let find = format!("transactions find-hanging --broker-id {broker_id} --max-transaction-timeout 0");
            let hanging = run_tool(site, bootstrap, &find);
            assert_eq!(hanging.lines().count(), 1, "{hanging}");
        }
    }
}

/// The broker that coordinates the counter's transactions.
fn coordinator(site: &TestSite, bootstrap: &str) -> usize {
    let described = run_tool(site, bootstrap, "transactions describe --transactional-id counter");
    described.lines().nth(1).and_then(|row| row.split_whitespace().next()?.parse().ok()).unwrap()
}

#[test]
fn through_a_migration_a_rollback_and_the_death_of_coordinators() {
    let site = TestSite::new("exactly_once_moving").unwrap();
    let mut subject = MigrationCluster::prepare(
        &site,
        Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 3 },
        &properties(),
    );
    let bootstrap = subject.cluster.bootstrap();
    let mut applications = Applications::start(&site, &bootstrap);
    for step in [MigrationCluster::forward, MigrationCluster::back, MigrationCluster::forward] {
        step(&subject);
        applications.go_on();
    }
    // The migration itself aborts no transaction.
    assert_eq!(applications.counter.log_lines(&["starts again"]).unwrap(), Vec::<String>::new());
    assert_eq!(applications.streams.log_lines(&["TaskMigrated"]).unwrap(), Vec::<String>::new());

    let dying = &mut subject.cluster.brokers[coordinator(&site, &bootstrap) - 1];
    applications.counter_saw_outage = true;
    applications.copy_during(|| dying.kill());
    applications.kill_and_start();
    dying.restart();
    all_in_sync(&bootstrap);
    // Refused until that broker follows the quorum again.
    wait_for("the order to finalize is taken", || subject.try_order("finalize"));
    subject.wait_for_state(&["final"], SOON, |_| ());
    subject.stop_zookeeper();
    applications.go_on();

    let hanging_id = coordinator(&site, &bootstrap);
    let others: Vec<String> =
        (1..=3).filter(|id| *id != hanging_id).map(|id| subject.cluster.brokers[id - 1].bootstrap()).collect();
    let hanging = &mut subject.cluster.brokers[hanging_id - 1].process;
    applications.counter_saw_outage = true;
    hanging.pause();
    wait_for("others coordinate", || {
        let partitions = describe(&others.join(","), "__transaction_state")?;
        if partitions.iter().all(|it| it.leader != Some(hanging_id as i32)) {
            Ok(())
        } else {
            Err(format!("{partitions:?}"))
        }
    });
    hanging.resume();
    applications.go_on();
    applications.end();
}

#[cfg(feature = "long")]
mod long {
    use kedge_real_parts::{KafkaConfig, ZooKeeperEnsemble, ZooKeeperVersion};

    use super::*;
    use kedge_harness::{
        Kedge,
        cluster::{CHROOT, with_all},
        node::Node,
    };

    #[test]
    fn while_apache_brokers_are_exchanged_for_kedge_and_back() {
        let site = TestSite::new("exactly_once_mixed").unwrap();
        let zookeeper = ZooKeeperEnsemble::start(&site, 1, ZooKeeperVersion::V3_9_5).unwrap();
        let config = |broker_id| {
            let config = KafkaConfig::zookeeper_broker(&site, broker_id, &zookeeper.connect_string(CHROOT)).unwrap();
            with_all(config, &properties()).without("controlled.shutdown.enable")
        };
        let configs = [1, 2, 3].map(config);
        let bootstrap = configs.each_ref().map(KafkaConfig::bootstrap).join(",");
        let apache = |index: usize| Node::Apache(configs[index].clone().start().unwrap());
        let kedge = |index: usize| Node::Kedge(Kedge::start(&site, configs[index].clone()));
        let mut brokers = [apache(0), apache(1), kedge(2)];
        let mut applications = Applications::start(&site, &bootstrap);

        // Kedge replaces both Apache Kafka brokers, one killed and one stopped. Then Apache Kafka replaces two Kedge brokers.
        for (index, is_killed) in [(0, true), (1, false), (2, true), (0, false)] {
            applications.counter_saw_outage = true;
            if is_killed {
                brokers[index].process().kill_hard();
            } else {
                assert!(brokers[index].process().is_running());
                brokers[index].stop();
            }
            zookeeper.wait_until_gone(&format!("{CHROOT}/brokers/ids/{}", index + 1), SOON).unwrap();
            brokers[index] = if brokers[index].is_kedge() { apache(index) } else { kedge(index) };
            all_in_sync(&bootstrap);
            applications.go_on();
        }
        applications.copy_during(|| ());
        applications.end();
    }
}
