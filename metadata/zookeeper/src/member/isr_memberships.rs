//! Reads which ISRs still name a broker that has restarted.

use std::{collections::BTreeSet, sync::Arc};

use kedge_metadata_state::{BrokerId, PartitionId};
use kedge_metadata_store::{IsrMemberships, LeaderAndIsr, MemberError};

use super::unwatched;
use crate::{
    reader::Reader,
    tree::{self, Tree},
    zk::Zk,
    znodes::{self, StateZnode, TopicZnode},
};

/// See [`super::ZooKeeperMember::isr_memberships`].
pub(super) async fn read(
    zk: &Arc<dyn Zk>,
    broker_id: BrokerId,
    earlier: Option<&IsrMemberships>,
) -> Result<Option<IsrMemberships>, MemberError> {
    zk.sync().await?;
    let mut reader = Reader { zk, watches: None };
    let mut found = Tree::new();
    reader.read_paths(&mut found, &unwatched([znodes::CONTROLLER.to_owned()])).await?;
    let controller = tree::read_controller(&found).map_err(|problem| bad(znodes::CONTROLLER, &problem))?;
    if controller.kraft_controller_epoch >= 0 {
        return Ok(None);
    }
    let controller_czxid = found.get(znodes::CONTROLLER).map(|node| node.stat.czxid);
    let live_brokers = reader.list(znodes::BROKER_IDS).await?;
    let live_brokers = live_brokers.iter().filter_map(|name| name.parse().ok()).collect();
    // No controller adds an unregistered broker to an ISR, so the list only shrinks.
    let mut candidates = match earlier.filter(|earlier| earlier.controller_czxid == controller_czxid) {
        Some(earlier) => earlier.partitions.iter().map(|it| (it.topic_name.clone(), it.partition_id)).collect(),
        None => replicated_partitions(&mut reader, broker_id).await?,
    };
    let deleted = BTreeSet::from_iter(reader.list(znodes::DELETE_TOPICS).await?);
    candidates.retain(|(topic_name, _)| !deleted.contains(topic_name));
    let paths = candidates.iter().map(|(topic_name, partition_id)| znodes::state_path(topic_name, *partition_id));
    reader.read_paths(&mut found, &unwatched(paths)).await?;

    let mut partitions = Vec::new();
    for (topic_name, partition_id) in candidates {
        let path = znodes::state_path(&topic_name, partition_id);
        // Without a state, a partition has never had a leader.
        let Some(node) = found.get(&path) else { continue };
        let StateZnode { leader, leader_epoch, isr, .. } =
            StateZnode::decode(&node.data).map_err(|problem| bad(&path, &problem))?;
        if isr.contains(&broker_id) {
            let partition_epoch = node.stat.zk_version;
            partitions.push(LeaderAndIsr { topic_name, partition_id, leader, leader_epoch, partition_epoch, isr });
        }
    }
    Ok(Some(IsrMemberships { controller_czxid, live_brokers, partitions }))
}

/// The partitions assigned to this broker and to at least one other. The local disk cannot tell: it may have lost whole logs.
async fn replicated_partitions(
    reader: &mut Reader<'_>,
    broker_id: BrokerId,
) -> Result<Vec<(String, PartitionId)>, MemberError> {
    let mut topics = Tree::new();
    reader.read_children(&mut topics, znodes::TOPICS).await?;
    let mut partitions = Vec::new();
    for (path, node) in topics.iter() {
        let topic_name = path.rsplit('/').next().expect("a path has a last component");
        let Ok(topic) = TopicZnode::decode(&node.data) else {
            // The assignment is unknown, so every partition's state has to tell.
            let names = reader.list(&znodes::partitions_path(topic_name)).await?;
            partitions.extend(names.iter().filter_map(|name| Some((topic_name.to_owned(), name.parse().ok()?))));
            continue;
        };
        for (partition_id, replicas) in &topic.replicas {
            if replicas.len() > 1 && replicas.contains(&broker_id) {
                partitions.push((topic_name.to_owned(), *partition_id));
            }
        }
    }
    Ok(partitions)
}

fn bad(path: &str, problem: &znodes::Malformed) -> MemberError {
    MemberError::Bad(format!("{path}: {problem}"))
}

#[cfg(test)]
mod tests {
    use kedge_metadata_store::Member as _;

    use super::*;
    use crate::{ZooKeeperMember, model_client::ModelCluster, zk::Op};

    fn state(isr: &str) -> String {
        format!(r#"{{"controller_epoch":3,"leader":2,"version":1,"leader_epoch":5,"isr":[{isr}]}}"#)
    }

    #[tokio::test]
    async fn only_shared_partitions_of_live_topics_count_and_a_mirror_is_not_trusted() {
        let cluster = ModelCluster::new(true);
        let member = ZooKeeperMember::open(Arc::new(cluster.connector(1)));
        member.cluster_id(Some("c")).await.unwrap();
        let topics = [("shared", "1,2", "1,2"), ("left", "1,2", "2"), ("single", "1", "1"), ("deleted", "1,2", "1,2")];
        for (name, replicas, isr) in topics {
            let ops = [
                Op::create(znodes::topic_path(name), format!(r#"{{"version":1,"partitions":{{"0":[{replicas}]}}}}"#)),
                Op::create(znodes::partitions_path(name), ""),
                Op::create(znodes::partition_path(name, 0), ""),
                Op::create(znodes::state_path(name, 0), state(isr)),
            ];
            cluster.outside_write(&ops).unwrap();
        }
        cluster.outside_write(&[Op::create(znodes::delete_topic_path("deleted"), "")]).unwrap();
        cluster.outside_write(&[Op::create(znodes::topic_path("junk"), "{")]).unwrap();
        let first = member.isr_memberships(1, None).await.unwrap().unwrap();
        assert_eq!(first.partitions.iter().map(|it| it.topic_name.as_str()).collect::<Vec<_>>(), ["shared"]);

        let path = znodes::state_path("shared", 0);
        cluster.outside_write(&[Op::set(&path, "{", None)]).unwrap();
        assert!(member.isr_memberships(1, Some(&first)).await.unwrap_err().to_string().contains(&path));
        cluster.outside_write(&[Op::set(&path, state("2"), None)]).unwrap();
        assert_eq!(member.isr_memberships(1, Some(&first)).await.unwrap().unwrap().partitions, []);

        cluster.outside_write(&[Op::create(znodes::CONTROLLER, znodes::encode_controller(3000, 0, 4))]).unwrap();
        assert_eq!(member.isr_memberships(1, None).await, Ok(None));
    }
}
