//! What a broker writes itself where the controller is too old to be asked.
//!
//! These writes need no fence. No quorum claims a cluster that has such a broker, and every controller reads these
//! znodes again when its own write fails.

use std::ops::Range;

use futures_util::future::try_join_all;
use kedge_metadata_state::{BrokerId, image::LeaderRecoveryState, producer_ids::PRODUCER_ID_BLOCK_SIZE};
use kedge_metadata_store::{LeaderAndIsr, MemberError};

use crate::{
    zk::{CreateKind, Op, Zk, ZkError},
    znodes::{self, ProducerIdBlockZnode, StateZnode},
};

/// Partitions that one notice names: with the longest names it is a third of what a znode holds.
const NOTICED_MAX: usize = 1000;

pub(super) async fn change_isrs(
    zk: &dyn Zk,
    proposed: &[LeaderAndIsr],
) -> Result<Vec<Option<LeaderAndIsr>>, MemberError> {
    // A server may be behind the one that the controller wrote to.
    zk.sync().await?;
    let mut standing = Vec::with_capacity(proposed.len());
    for some in proposed.chunks(NOTICED_MAX) {
        standing.extend(try_join_all(some.iter().map(|one| change_isr(zk, one))).await?);
        // The notification names all of them, because a state that was already there may be from an earlier write whose
        // response was lost.
        let notice = znodes::encode_isr_notice(some.iter().map(|one| (one.topic_name.as_str(), one.partition_id)));
        zk.create(znodes::ISR_NOTICE_PREFIX, &notice, CreateKind::PersistentSequential).await?;
    }
    Ok(standing)
}

async fn change_isr(zk: &dyn Zk, proposed: &LeaderAndIsr) -> Result<Option<LeaderAndIsr>, MemberError> {
    let path = znodes::state_path(&proposed.topic_name, proposed.partition_id);
    loop {
        let (data, stat) = match zk.get(&path, false).await {
            Err(ZkError::NoNode) => return Ok(None),
            found => found?,
        };
        let Ok(state) = StateZnode::decode(&data) else { return Ok(None) };
        let (leader, leader_epoch, partition_epoch) = (state.leader, state.leader_epoch, stat.zk_version);
        if (leader, leader_epoch, partition_epoch) != (proposed.leader, proposed.leader_epoch, proposed.partition_epoch)
        {
            return Ok(Some(LeaderAndIsr {
                leader,
                leader_epoch,
                partition_epoch,
                isr: state.isr,
                ..proposed.clone()
            }));
        }
        // The controller epoch stays that of the election.
        let next = StateZnode {
            isr: proposed.isr.clone(),
            leader_recovery_state: LeaderRecoveryState::Recovered,
            previous_isr: Default::default(),
            ..state
        };
        match zk.multi(vec![Op::set(&path, next.encode(), Some(partition_epoch))]).await.map_err(|failed| failed.error)
        {
            Ok(_) => return Ok(Some(LeaderAndIsr { partition_epoch: partition_epoch + 1, ..proposed.clone() })),
            Err(ZkError::BadVersion | ZkError::NoNode) => {}
            Err(error) => return Err(error.into()),
        }
    }
}

/// A block whose write got no response stays unused.
pub(super) async fn take_producer_ids(zk: &dyn Zk, broker_id: BrokerId) -> Result<Range<i64>, MemberError> {
    const PATH: &str = znodes::PRODUCER_ID_BLOCK;
    loop {
        let (data, zk_version) = match zk.get(PATH, false).await {
            Ok((data, stat)) => (data, Some(stat.zk_version)),
            Err(ZkError::NoNode) => (Vec::new(), None),
            Err(error) => return Err(error.into()),
        };
        let last =
            ProducerIdBlockZnode::decode(&data).map_err(|problem| MemberError::Bad(format!("{PATH}: {problem}")))?;
        let block_start = last.map_or(0, |last| last.block_end + 1);
        let end = block_start + PRODUCER_ID_BLOCK_SIZE;
        let block = ProducerIdBlockZnode { broker_id, block_start, block_end: end - 1 }.encode();
        let written = match zk_version {
            Some(_) => zk.multi(vec![Op::set(PATH, block, zk_version)]).await.map(drop).map_err(|failed| failed.error),
            None => zk.create(PATH, &block, CreateKind::Persistent).await.map(drop),
        };
        match written {
            Ok(()) => return Ok(block_start..end),
            Err(ZkError::BadVersion | ZkError::NodeExists) => {}
            Err(error) => return Err(error.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use kedge_metadata_store::Member as _;

    use super::*;
    use crate::{ZooKeeperMember, model_client::ModelCluster};

    async fn members(tree: &ModelCluster) -> [ZooKeeperMember; 2] {
        let members = [1, 2].map(|process| ZooKeeperMember::open(Arc::new(tree.connector(process))));
        members[0].cluster_id(Some("c")).await.unwrap();
        members
    }

    #[tokio::test]
    async fn a_leader_changes_its_isr_only_while_the_rest_stands() {
        // As ZooKeeper 3.4.
        let tree = ModelCluster::new(false);
        let [leader, _] = members(&tree).await;
        let state = |leader_epoch, isr| {
            format!(r#"{{"controller_epoch":3,"leader":1,"version":1,"leader_epoch":{leader_epoch},"isr":[{isr}]}}"#)
        };
        let path = znodes::state_path("t", 0);
        let parents = [znodes::topic_path("t"), znodes::partitions_path("t"), znodes::partition_path("t", 0)];
        tree.outside_write(&parents.map(|path| Op::create(path, ""))).unwrap();
        tree.outside_write(&[Op::create(&path, state(5, "1,2"))]).unwrap();
        let at = |leader_epoch, partition_epoch, isr: &[BrokerId]| LeaderAndIsr {
            topic_name: "t".to_owned(),
            partition_id: 0,
            leader: 1,
            leader_epoch,
            partition_epoch,
            isr: isr.to_vec(),
        };
        let propose = async |proposed| leader.change_isrs(vec![proposed]).await.unwrap().remove(0);
        let data =
            |path: &str| tree.tree().nodes().find(|node| node.0.starts_with(path)).map(|node| node.1.data.clone());
        for _ in 0..2 {
            assert_eq!(propose(at(5, 0, &[1])).await, Some(at(5, 1, &[1])));
        }
        assert_eq!(data(&path).unwrap(), state(5, "1").as_bytes());
        assert_eq!(znodes::decode_isr_notice(&data(znodes::ISR_NOTICE_PREFIX).unwrap()), Ok(vec![("t".to_owned(), 0)]));
        tree.outside_write(&[Op::set(&path, state(6, "1"), None)]).unwrap();
        for partition_epoch in [1, 2] {
            assert_eq!(propose(at(5, partition_epoch, &[1, 2])).await, Some(at(6, 2, &[1])));
        }
        assert_eq!(propose(LeaderAndIsr { partition_id: 1, ..at(5, 0, &[1]) }).await, None);
    }

    #[tokio::test]
    async fn brokers_that_ask_at_once_get_blocks_of_their_own() {
        let tree = ModelCluster::new(false);
        let members = members(&tree).await;
        let asked = members.iter().cycle().zip(0..4).map(|(member, broker_id)| member.take_producer_ids(broker_id));
        let mut blocks = try_join_all(asked).await.unwrap();
        blocks.sort_by_key(|block| block.start);
        assert_eq!(blocks, [0..1000, 1000..2000, 2000..3000, 3000..4000]);
    }
}
