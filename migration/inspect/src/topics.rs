//! Collects what the checks of topics need from the metadata in ZooKeeper.

use kedge_migration::topic_checks::TopicFindings;
use kedge_tree_reader::Summary;

use crate::tree::topics;

pub(crate) fn findings(summary: &Summary) -> TopicFindings {
    let mut findings = TopicFindings::default();
    for (name, topic) in topics(summary) {
        for (index, partition) in &topic.partitions {
            findings.add_partition(name, *index, &partition.replicas);
        }
        for (key, value) in summary.configs.get(&format!("topics/{name}")).into_iter().flatten() {
            findings.add_topic_config(name, key, value);
        }
    }
    for (entity, values) in summary.configs.iter().filter(|(entity, _)| entity.starts_with("brokers/")) {
        values.iter().for_each(|(key, value)| findings.add_broker_config(&format!("/config/{entity}"), key, value));
    }
    findings
}
