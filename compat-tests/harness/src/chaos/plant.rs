//! Deliberate damage that is not recorded in the history, to show that the checks detect it.

use std::{fs::File, ops::Range, os::unix::fs::FileExt};

use kedge_protocol::batch::BatchIter;
use kedge_protocol::messages::{
    DeleteRecordsRequest, IncrementalAlterConfigsRequest,
    delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic},
    incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
};
use kedge_real_parts::LinkFault;

use super::{
    clients::{TRANSACTIONAL_TOPIC, UNCHANGED_TOPIC},
    history::{History, Outcome},
    inspect::{LIMIT_KEY, TOPIC_RESOURCE},
    nodes::Nodes,
    scenario::Scenario,
};
use crate::{
    cluster::ask_each,
    network::BROKERS,
    recovery::{TOPIC, segment},
    requests,
};

/// See the module.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Plant {
    /// DeleteRecords removes acknowledged records
    LostRecords,
    /// The consumers use read_uncommitted
    AbortedReads,
    /// A committed offset is overwritten
    ChangedOffset,
    /// A topic's config is changed
    ChangedConfig,
    /// A batch of a follower's log is changed, with a valid CRC
    DamagedReplica,
    /// A broker stays cut off from the other brokers
    IsolatedBroker,
}

impl Plant {
    /// Whether the scenario has the followers that this damage needs.
    pub fn fits(self, scenario: &Scenario) -> bool {
        scenario.brokers > 1 || !matches!(self, Plant::DamagedReplica | Plant::IsolatedBroker)
    }

    /// Does the damage, after the last task.
    pub(super) fn apply(self, nodes: &Nodes, history: &History) {
        let bootstrap = nodes.bootstrap();
        match self {
            Plant::LostRecords => delete_records(&bootstrap, history),
            // The consumers were already started with `read_uncommitted`.
            Plant::AbortedReads => {}
            Plant::ChangedOffset => change_offset(&bootstrap, history),
            Plant::ChangedConfig => change_config(&bootstrap),
            Plant::DamagedReplica => damage_follower(nodes),
            Plant::IsolatedBroker => nodes.network.break_links(BROKERS[0], &BROKERS, LinkFault::Drop),
        }
    }
}

fn delete_records(bootstrap: &str, history: &History) {
    let first = &history.acknowledged.iter().find(|it| *it.place.topic == *TOPIC).unwrap().place;
    let partitions = vec![DeleteRecordsPartition { partition_index: first.partition, offset: first.record_offset + 1 }];
    let topics = vec![DeleteRecordsTopic { name: TOPIC.to_owned(), partitions }];
    let request = DeleteRecordsRequest { topics, timeout_ms: 1_000 };
    ask_each(bootstrap, 1, &request, |it| (it.topics[0].partitions[0].error_code == 0).then_some(())).unwrap();
}

fn change_offset(bootstrap: &str, history: &History) {
    let mut written_once = history.commits.iter().filter(|((group, ..), _)| group.starts_with("single-"));
    let (key, commits) = written_once.find(|(_, commits)| commits[0].outcome == Outcome::Acknowledged).unwrap();
    let (group, topic, partition) = key;
    let request = requests::offset_commit(group, topic, *partition, commits[0].offset + 1);
    ask_each(bootstrap, 5, &request, |it| (it.topics[0].partitions[0].error_code == 0).then_some(())).unwrap();
}

fn change_config(bootstrap: &str) {
    let config = AlterableConfig { name: LIMIT_KEY.to_owned(), value: Some("9000".to_owned()), ..Default::default() };
    let resource_name = UNCHANGED_TOPIC.to_owned();
    let resources = vec![AlterConfigsResource { resource_type: TOPIC_RESOURCE, resource_name, configs: vec![config] }];
    let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
    ask_each(bootstrap, 1, &request, |it| (it.responses[0].error_code == 0).then_some(())).unwrap();
}

/// Changes the sequence number of the first batch, which consumers ignore. The CRC is changed to match, or the broker would repair the
/// batch before the replicas are compared.
fn damage_follower(nodes: &Nodes) {
    const CRC: Range<usize> = 17..21;
    const LAST_BYTE_OF_SEQUENCE: usize = 56;
    let partitions = crate::topics::describe(&nodes.bootstrap(), TRANSACTIONAL_TOPIC).unwrap();
    let follower =
        nodes.brokers().iter().find(|it| Some(it.id) != partitions[0].leader).expect("the cluster has three brokers");
    let path = segment(follower.config(), TRANSACTIONAL_TOPIC, partitions[0].partition).unwrap();
    let log = std::fs::read(&path).unwrap();
    let mut batch = BatchIter::new(&log).next().unwrap().unwrap().bytes.to_vec();
    batch[LAST_BYTE_OF_SEQUENCE] ^= 1;
    let crc = crc32c::crc32c(&batch[CRC.end..]);
    batch[CRC].copy_from_slice(&crc.to_be_bytes());
    File::options().write(true).open(path).unwrap().write_all_at(&batch, 0).unwrap();
}
