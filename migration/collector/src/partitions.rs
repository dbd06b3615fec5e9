//! The second stage of a round: all partitions, from one node. A Kedge node sends them in one answer. Apache Kafka needs up to four.

use std::collections::BTreeSet;

use kedge_health::{
    cluster::Cluster,
    facts::{Facts, Failure, FailureKind, Mode, PartitionFacts, Program, Question, Role},
    partitions::Sorted,
};
use kedge_migration::{
    node_api::{NodeReply, NodeRequest},
    node_report::PartitionTable,
};
use tokio::time::Instant;

use crate::{
    Target,
    link::{self, Limit, Link},
};

/// How many nodes are tried, one after the other. Each has answered a moment ago.
const SOURCES_MAX: usize = 3;

/// Adds the partitions and the reassignments to the facts.
pub(crate) async fn read(target: &Target, facts: &mut Facts, deadline: Instant) {
    let limit = Limit::Until(deadline);
    let cluster = Cluster::of(facts);
    let mut failures = Vec::new();
    let mut found = None;
    for (role, address, node) in cluster.partition_sources().into_iter().take(SOURCES_MAX) {
        let (mut link, table) = match list(target, role, address, node.has_report(), limit).await {
            Ok(listed) => listed,
            Err(failure) => {
                failures.push((Question::Partitions, failure));
                continue;
            }
        };
        if !node.has_report() {
            let stored = cluster.answered.iter().flat_map(|(.., it)| &it.stored_topics).map(String::as_str);
            let checked = link.check_that_no_topic_is_hidden(&table.topics, BTreeSet::from_iter(stored)).await;
            failures.extend(checked.err().map(|failure| (Question::HiddenTopics, failure)));
        }
        // In ZooKeeper mode, a broker is told only of the reassignments of its own partitions.
        let knows_all = cluster.is_quorum_in_control || node.id == cluster.zookeeper_controller;
        let has_reassignments = node.has_report() && knows_all;
        found = Some(PartitionFacts { source: (role, address.to_owned()), table, has_reassignments });
        break;
    }
    // Without a controller, the request would not be answered.
    if let Some(found) = found.as_mut().filter(|it| !it.has_reassignments)
        && let Some(controller_id) = cluster.active_controller()
    {
        let of_controller = || cluster.brokers.get(&controller_id)?.address;
        let address = if cluster.is_quorum_in_control { Some(&*found.source.1) } else { of_controller() };
        let listed =
            async { Link::open(&target.to_brokers, address.unwrap_or_default(), limit).await?.reassignments().await };
        match if address.is_some() { Some(listed.await) } else { None } {
            Some(Ok(all)) => (found.table.reassignments, found.has_reassignments) = (all, true),
            // Kafka lists them from version 2.4 on.
            Some(Err(failure)) if failure.kind != FailureKind::NotServed => {
                failures.push((Question::Reassignments, failure))
            }
            _ => {}
        }
    }
    (facts.partitions, facts.partition_failures) = (found, failures);
}

async fn list(
    target: &Target,
    role: Role,
    address: &str,
    has_report: bool,
    limit: Limit,
) -> Result<(Link, PartitionTable), Failure> {
    let mut link = Link::open(target.connector(role), address, limit).await?;
    let table = match has_report {
        true => {
            let table = |reply| if let NodeReply::Partitions(table) = reply { Some(table) } else { None };
            link.ask(&NodeRequest::Partitions, table).await?
        }
        false => PartitionTable { topics: link::topics(&link.metadata(None).await?), reassignments: Vec::new() },
    };
    Ok((link, table))
}

/// Adds `min.insync.replicas` of the topics that lack a replica, where no report has it.
pub(crate) async fn read_minimums(target: &Target, facts: &mut Facts, deadline: Instant) {
    let Some(table) = facts.partitions.as_ref().map(|it| &it.table) else { return };
    let cluster = Cluster::of(facts);
    // Apache Kafka reads a topic's configs from ZooKeeper, and would block a request handler for as long as that is down.
    let may_ask = |program, mode| program == Program::Kedge || mode == Some(Mode::KRaft) || cluster.is_zookeeper_up();
    let brokers = cluster.answered.iter().filter(|(role, _, it)| *role == Role::Broker && may_ask(it.program, it.mode));
    let Some((_, address, _)) = brokers.min_by_key(|(.., it)| (it.report.brokers.is_empty(), it.has_report())) else {
        return;
    };
    let topics = Sorted::of(&cluster, table).without_minimum;
    if topics.is_empty() {
        return;
    }
    let topics = BTreeSet::from_iter(topics.iter().map(String::as_str));
    let read = async {
        Link::open(&target.to_brokers, address, Limit::Until(deadline)).await?.min_insync_replicas(&topics).await
    };
    match read.await {
        Ok(minimums) => {
            for topic in facts.partitions.iter_mut().flat_map(|it| &mut it.table.topics) {
                topic.min_insync_replicas = topic.min_insync_replicas.or(minimums.get(&topic.name).copied());
            }
        }
        Err(failure) => facts.partition_failures.push((Question::MinInsyncReplicas, failure)),
    }
}
