//! A migration under load in which Kedge stores no partition. Three Apache Kafka 3.9 brokers migrate under a Kedge quorum, roll back,
//! migrate again, and end as Apache Kafka 4 under Apache Kafka's own controllers. The exit code is 0 only if the report's checks pass.
//!
//! `scripts/demo.sh --apache-brokers` runs it.

use std::process::ExitCode;

use kedge_harness::{
    SOON,
    apache_move::{ApacheMove, Start},
    cluster::Shape,
    many_topics::create_topics,
    recorder::Recorder,
    shown::{self, RECORDS_PER_STEP, show},
};
use kedge_real_parts::{ClassPath, Properties, TestSite};

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 3 };
const TOPICS: usize = 20;
const PARTITIONS_PER_TOPIC: usize = 5;
const KAFKA_4: ClassPath = ClassPath::Kafka4_4_0;

pub(crate) fn run(say: impl crate::Say) -> ExitCode {
    let site = TestSite::new("apache_brokers").unwrap();
    let properties = Properties::new().with("min.insync.replicas", 2);
    let builder = ApacheMove::builder(&site, SHAPE.n_controllers, SHAPE.n_brokers).properties(&properties);
    let mut subject = ApacheMove::start(builder, Start::ZooKeeperMode);
    let bootstrap = subject.bootstrap();
    let topics = create_topics(&site, &bootstrap, "orders", TOPICS, PARTITIONS_PER_TOPIC, SHAPE.n_brokers);
    say("Started ZooKeeper, 3 Apache Kafka 3.9 brokers and 3 Kedge controllers");
    let load = shown::load(&site, &bootstrap, &topics, &say);
    let mut recorder = Recorder::begin(&site, load, &bootstrap, &[], Box::new(say));
    recorder.brokers_restart();
    recorder.phase("Apache Kafka 3.9 on ZooKeeper");
    recorder.steady(RECORDS_PER_STEP, SOON, "");

    recorder.phase("first restart: migration mode");
    roll(&mut recorder, &mut subject, Start::MigrationMode, "is in migration mode");
    for (phase, verb) in [("migration", "start"), ("rollback", "rollback"), ("second migration", "start")] {
        recorder.phase(phase);
        subject.execute(verb);
        let status = subject.operator.status().unwrap();
        recorder.steady(RECORDS_PER_STEP * 2, SOON, &format!("state {}", status.state()));
        if verb == "start" {
            let (exit_code, proof) = subject.operator.verify();
            recorder.verified(exit_code, proof);
        }
    }
    recorder.phase("second restart: Apache Kafka 4.4 in KRaft mode");
    subject.write_kraft_files();
    roll(&mut recorder, &mut subject, Start::KRaftMode(KAFKA_4), "runs Apache Kafka 4.4");
    subject.execute("finalize");
    subject.operator.stop_zookeeper();
    recorder.steady(RECORDS_PER_STEP, SOON, "state final, ZooKeeper stopped");

    let mut handover = subject.into_handover(KAFKA_4);
    handover.write_files();
    shown::end_on_apache_kafka(&mut recorder, &mut handover, &say);
    let scenario = shown::scenario(SHAPE, TOPICS, PARTITIONS_PER_TOPIC);
    let recorded = recorder.end(scenario, &handover.cluster_id, &bootstrap, &[]);
    show(&recorded, "apache-brokers-report", &site, &say)
}

fn roll(recorder: &mut Recorder, subject: &mut ApacheMove, start: Start, result: &str) {
    for id in 1..=SHAPE.n_brokers as i32 {
        subject.roll(id, start);
        recorder.steady(RECORDS_PER_STEP, SOON, &format!("broker {id} {result}"));
    }
}
