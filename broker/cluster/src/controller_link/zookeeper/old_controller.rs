//! Under a controller that cannot be asked for ISRs (before Kafka 2.7) or producer ids (before 3.0), a broker writes
//! them to ZooKeeper itself.

use kedge_metadata_state::{Image, image::LeaderRecoveryState};
use kedge_metadata_store::{LeaderAndIsr, MemberError};
use kedge_protocol::ErrorCode;
use kedge_replica::link::{CommittedIsr, IsrChange, IsrReply, LinkError, ProducerIdBlock};

use super::ZooKeeperLink;

fn unknown(error: MemberError) -> LinkError {
    LinkError::Unknown(error.to_string())
}

impl ZooKeeperLink {
    /// Each is answered with what stands afterwards: the proposal is for a dataVersion that is gone then, and cannot apply late.
    pub(super) async fn change_isrs_in_zookeeper(
        &self,
        image: &Image,
        changes: &[IsrChange],
    ) -> Result<Vec<IsrReply>, LinkError> {
        let proposal = |change: &IsrChange| {
            Some(LeaderAndIsr {
                topic_name: image.topics.by_id.get(&change.topic_id)?.name.clone(),
                partition_id: change.partition_id,
                leader: self.config.broker_id,
                leader_epoch: change.leader_epoch,
                partition_epoch: change.partition_epoch,
                isr: change.new_isr.iter().map(|(broker_id, _)| *broker_id).collect(),
            })
        };
        let (known, proposed): (Vec<_>, _) =
            changes.iter().filter_map(|change| Some((change, proposal(change)?))).unzip();
        let standing = self.config.member.change_isrs(proposed).await.map_err(unknown)?;
        let committed = |LeaderAndIsr { leader, leader_epoch, partition_epoch, isr, .. }| CommittedIsr {
            leader,
            leader_epoch,
            isr,
            leader_recovery_state: LeaderRecoveryState::Recovered,
            partition_epoch,
        };
        let replies = known.into_iter().zip(standing).map(|(change, state)| IsrReply {
            topic_id: change.topic_id,
            partition_id: change.partition_id,
            result: state.map(committed).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION),
        });
        Ok(replies.collect())
    }

    pub(super) async fn take_producer_ids_from_zookeeper(&self) -> Result<ProducerIdBlock, LinkError> {
        let ids = self.config.member.take_producer_ids(self.config.broker_id).await.map_err(unknown)?;
        Ok(ProducerIdBlock { first_producer_id: ids.start, size: (ids.end - ids.start) as i32 })
    }
}
