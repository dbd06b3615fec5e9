//! What brokers and controllers report to `kedge handover`, and how a controller carries out its commands.

use std::collections::BTreeSet;

use kedge_config::{KafkaConfig, kraft::TIMESTAMP_AFTER};
use kedge_log::LogManager;
use kedge_metadata_state::{BrokerId, Image, apache_4::is_apache_kafka_4_controller};
use kedge_migration::{
    codes,
    handover::{
        BrokerFacts, ClusterFacts, blocking_problems,
        voters::{VoterCommand, VoterFacts},
    },
    node_api::NodeReply,
    readiness::Problem,
};
use kedge_net::{blocking::may_block, listener::Census};
use kedge_raft::HandoverError;

use super::ControllerNodeApi;
use crate::node::list_old_clients;

pub(crate) fn broker_facts(config: &KafkaConfig, image: &Image, logs: &LogManager, census: &Census) -> NodeReply {
    let offline = logs.dirs().into_iter().filter(|dir| !dir.online);
    NodeReply::HandoverBroker(BrokerFacts {
        broker_id: config.node_id,
        replicas_without_topic_id: may_block(|| replicas_without_topic_id(image, logs)),
        offline_directories: offline.map(|dir| dir.path.display().to_string()).collect(),
        has_kraft_properties: config.is_kraft(),
        sets_future_timestamp_limit: config.static_configs.contains_key(TIMESTAMP_AFTER)
            || kedge_replica::broker_config(image, config.node_id, TIMESTAMP_AFTER).is_some(),
        overridden_keys: config.overridden_keys.clone(),
        unapplied_configs: kedge_replica::unapplied_configs(image, config.node_id).into_iter().collect(),
        old_clients: list_old_clients(census),
    })
}

/// Apache Kafka 4 would set these logs aside as strays, and start empty ones.
fn replicas_without_topic_id(image: &Image, logs: &LogManager) -> Vec<String> {
    let lacks_id = logs.partitions().into_iter().filter(|(partition, log)| {
        image.topics.by_name.get(&*partition.topic).is_some_and(|topic_id| log.topic_id() != Some(*topic_id))
    });
    lacks_id.map(|(partition, _)| partition.to_string()).collect()
}

pub(crate) fn cluster_facts(node: &ControllerNodeApi) -> NodeReply {
    let status = node.status();
    if !status.is_active {
        return NodeReply::NotActive { leader: status.leader };
    }
    let image = node.raft.metadata_log().image();
    let facts =
        || ClusterFacts::of(&image, node.cluster_id.clone(), node.listener_name.clone(), node.voters.addresses());
    NodeReply::HandoverCluster(may_block(facts))
}

/// A controller registers when it has started and loaded the metadata, so each of these can become active at once.
fn apache_4_controllers(image: &Image) -> BTreeSet<BrokerId> {
    let registered = image.cluster.controllers.values().filter(|controller| is_apache_kafka_4_controller(controller));
    registered.map(|controller| controller.controller_id).collect()
}

pub(crate) fn voter_facts(node: &ControllerNodeApi) -> NodeReply {
    let image = node.raft.metadata_log().image();
    let blocking_problems = may_block(|| blocking_problems(&image));
    NodeReply::HandoverVoter(VoterFacts {
        node_id: node.node_id,
        cluster_id: node.cluster_id.clone(),
        voters: node.voters.addresses(),
        status: node.raft.status(),
        apache_4_controllers: apache_4_controllers(&image),
        blocking_problems,
    })
}

pub(crate) async fn carry_out(node: &ControllerNodeApi, cluster_id: &str, command: VoterCommand) -> NodeReply {
    let refused = |code, why: &dyn std::fmt::Display| {
        NodeReply::refused(&Problem::new(code, [format!("controller {} ({why})", node.node_id)]))
    };
    if cluster_id != node.cluster_id {
        return refused(codes::HANDOVER_REFUSED, &format!("it belongs to cluster {}", node.cluster_id));
    }
    let image = node.raft.metadata_log().image();
    if matches!(command, VoterCommand::Release | VoterCommand::Start) {
        let problems = may_block(|| blocking_problems(&image));
        if !problems.is_empty() {
            return NodeReply::Refused { problems };
        }
    }
    let outcome = match command {
        VoterCommand::Release => node.raft.release().await.map(|()| format!("controller {} is released", node.node_id)),
        VoterCommand::Start => {
            let successor = node.raft.hand_over(&apache_4_controllers(&image)).await;
            successor.map(|id| format!("the metadata log is sealed, and controller {id} is asked to become the leader"))
        }
        VoterCommand::Take { generation } => {
            node.raft.take(generation).await.map(|()| format!("controller {} has converted its log", node.node_id))
        }
    };
    match outcome {
        Ok(text) => NodeReply::Done { text },
        Err(error @ HandoverError::Unknown) => NodeReply::Unknown { text: error.to_string() },
        Err(error @ HandoverError::NoSuccessor) => refused(codes::HANDOVER_NO_SUCCESSOR, &error),
        Err(error) => refused(codes::HANDOVER_REFUSED, &error),
    }
}
