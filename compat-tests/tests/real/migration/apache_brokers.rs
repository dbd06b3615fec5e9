//! `docs/apache-brokers.md` under load: Apache Kafka 3.9 brokers migrate under a Kedge quorum, roll back, migrate again and end as
//! Apache Kafka 4. `--long` adds the first restart, the rollback of brokers in KRaft mode, and the cases of its modules.

#[cfg(feature = "long")]
mod deposed_controller;
#[cfg(feature = "long")]
mod long;

use kedge_harness::{
    SOON,
    cluster::{CHROOT, controller_id},
    load::{Library, Load},
    migration::apache_brokers::{ApacheMigration, Start},
    page::Page,
    recovery::{PARTITIONS, TOPIC, assert_equal_segments},
    topics::{create_in_sync, create_on_the_wire, delete_on_the_wire},
    wait_for,
};
use kedge_real_parts::{ClassPath, KafkaConfig, Properties, TestSite};

const KAFKA_4: Start = Start::KRaftMode(ClassPath::Kafka4_4_0);

/// A cluster under load, whose operator follows the page.
struct Journey {
    subject: ApacheMigration,
    page: Page,
    load: Load,
    /// Counts the checks, and names the topic that each creates.
    step: usize,
}

impl Journey {
    fn new(name: &str, n_controllers: usize, n_brokers: usize, start: Start, extra: &Properties) -> Journey {
        let builder = ApacheMigration::builder(&TestSite::new(name).unwrap(), n_controllers, n_brokers);
        Journey::of(ApacheMigration::start(builder.properties(extra), start))
    }

    fn of(mut subject: ApacheMigration) -> Journey {
        let bootstrap = subject.bootstrap();
        create_in_sync(&bootstrap, TOPIC, (PARTITIONS, subject.brokers.len() as i16), &[]);
        let mut load = Load::new(subject.site(), &bootstrap, &[TOPIC.to_owned()]);
        load.add_producer(Library::Java, 200);
        load.add_group(Library::Librdkafka, "oracle", 2);
        load.wait_for_more(200, SOON);
        let mut page = Page::with_transcript(subject.site(), "apache-brokers.md");
        page.names = vec![
            ("3001@ctl1:9093,3002@ctl2:9093,3003@ctl3:9093".to_owned(), subject.config(1).voters().to_owned()),
            ("ctl1:9093,ctl2:9093,ctl3:9093".to_owned(), subject.operator.controllers.clone()),
            ("zk1:2181,zk2:2181,zk3:2181/kafka".to_owned(), subject.zookeeper().connect_string(CHROOT)),
            ("kafka1:9092".to_owned(), bootstrap),
            ("MkU3OEVBNTcwNTJENDM2Qg".to_owned(), subject.operator.cluster_id.clone()),
        ];
        Journey { subject, page, load, step: 0 }
    }

    fn assert_conversion_asks_for_the_start(&self) {
        let file = self.subject.config(1).write().unwrap().display().to_string();
        let refused = self.subject.operator.command("config", &["--from", &file]);
        let text = refused.stderr.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(refused.exit_code() == Some(3) && text.contains("until kedge migrate start"), "{text}");
    }

    fn write_kraft_files(&mut self) {
        for [from, to] in self.subject.files_to_convert() {
            let names = [("/etc/kafka/server.properties", from), ("/etc/kafka/kraft.properties", to)];
            self.page.run_phase_with("write", &names);
        }
    }

    fn roll(&mut self, id: i32, start: Start) {
        self.subject.roll(id, start);
        self.page.run_phase("in-sync");
        self.assert_healthy();
    }

    /// Records are acknowledged, and every broker creates the log of a new topic and deletes that of the last one.
    fn assert_healthy(&mut self) {
        let bootstrap = self.subject.bootstrap();
        let (last, next) = (format!("step-{}", self.step), format!("step-{}", self.step + 1));
        self.step += 1;
        delete_on_the_wire(&bootstrap, &last);
        create_on_the_wire(&bootstrap, &next, (1, self.subject.brokers.len() as i16), &[]).unwrap().unwrap();
        let has_log = |config: &KafkaConfig, topic: &str| kedge_harness::recovery::segment(config, topic, 0).is_some();
        let is_done = || self.subject.configs.iter().all(|config| has_log(config, &next) && !has_log(config, &last));
        wait_for(format!("{next} in the place of {last} on every broker"), is_done);
        self.load.wait_for_more(100, SOON);
    }

    /// The rollback restarts no broker, and leaves no trace of the quorum in ZooKeeper.
    fn roll_back(&mut self) {
        let operator = &self.subject.operator;
        wait_for("a rollback is allowed", || operator.command("rollback", &[]).success());
        self.page.run_phase("rollback");
        let n_brokers = self.subject.brokers.len() as i32;
        let zookeeper = self.subject.zookeeper();
        assert!(controller_id(zookeeper).is_some_and(|id| id <= n_brokers));
        assert_eq!(zookeeper.znode(&format!("{CHROOT}/migration")).unwrap(), None);
        self.assert_healthy();
    }

    fn finish_on_kafka_4(&mut self) {
        for id in 1..=self.subject.brokers.len() as i32 {
            let refusal = self.subject.operator.try_order("finalize").unwrap_err().to_string();
            assert!(refusal.contains("KM606") && refusal.contains(&format!("broker {id}")), "{refusal}");
            self.roll(id, KAFKA_4);
        }
        self.subject.operator.wait_until_brokers_are(true, SOON);
        self.page.run_phase("finalize");
        self.subject.operator.stop_zookeeper();
        self.assert_healthy();
    }

    fn end(self) {
        assert_eq!(self.load.stop_and_judge(SOON).faults, []);
        assert_equal_segments(&self.subject.configs.iter().collect::<Vec<_>>(), TOPIC, PARTITIONS);
    }
}

#[cfg(not(feature = "long"))]
#[test]
fn apache_brokers_migrate_roll_back_and_end_as_kafka_4() {
    let mut journey = Journey::new("apache_brokers", 1, 2, Start::MigrationMode, &Properties::new());
    journey.page.run_phase("ready");
    journey.assert_conversion_asks_for_the_start();
    journey.page.run_phase("start");
    journey.assert_healthy();
    journey.roll_back();
    journey.page.run_phase("start");
    journey.write_kraft_files();
    journey.finish_on_kafka_4();
    journey.end();
}
