//! One broker with one topic, or the reference loop in its place.

use std::process::Command;

use kedge_harness::{SOON, benchmark::System, cluster::with_all, node::Node, partitions::Topics};
use kedge_real_parts::{KafkaConfig, ManagedProcess, Properties};

use crate::cases::Subject;

const PARTITIONS: i32 = 4;

pub(crate) struct SingleBroker {
    pub(crate) bootstrap: String,
    pub(crate) topic: String,
    node: Node,
    reference_loop: Option<ManagedProcess>,
}

impl SingleBroker {
    pub(crate) fn start(subject: &Subject) -> SingleBroker {
        SingleBroker::start_with(subject, &Properties::new())
    }

    pub(crate) fn start_with(subject: &Subject, properties: &Properties) -> SingleBroker {
        let config = with_all(KafkaConfig::kraft_combined(&subject.site, 1).unwrap(), properties);
        let mut bootstrap = config.bootstrap();
        let mut reference_loop = None;
        if subject.system == System::Loop {
            bootstrap = format!("127.0.0.1:{}", subject.site.next_port());
            reference_loop = Some(start_loop(subject, &bootstrap, &config.bootstrap()));
        }
        let node =
            subject.start(vec![config.with("advertised.listeners", format!("PLAINTEXT://{bootstrap}"))]).remove(0);
        let mut topics = Topics::new(1, PARTITIONS);
        topics.seconds_to_create(&bootstrap);
        SingleBroker { bootstrap, topic: topics.names.remove(0), node, reference_loop }
    }

    /// The CPU seconds that the process which handles the records uses during `work`, which gets the address and the topic.
    pub(crate) fn cpu_seconds(&mut self, work: impl FnOnce(&str, &str)) -> f64 {
        let process = self.reference_loop.as_mut().unwrap_or(self.node.process());
        process.cpu_time_during(|| work(&self.bootstrap, &self.topic)).unwrap().as_secs_f64()
    }
}

fn start_loop(subject: &Subject, address: &str, broker: &str) -> ManagedProcess {
    let mut command = Command::new(std::env::var_os("KEDGE_LOOP_BIN").expect("cargo xtask bench sets KEDGE_LOOP_BIN"));
    command.args([address, broker]).arg(subject.site.unique_directory("loop").unwrap());
    let mut process = ManagedProcess::spawn(&subject.site, "loop", command).unwrap();
    process.wait_for_log_line(&["listening on"], SOON).unwrap();
    process
}
