//! The contract suite on the ZooKeeper model, as ZooKeeper 3.5 and later and as 3.4.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use kedge_metadata_state::BrokerId;
use kedge_metadata_store::{
    MetadataStore, contract_suite,
    suite::{Ability, Fault, Harness},
};
use kedge_zookeeper::{
    member::next_broker_sequence,
    model_client::{ModelCluster, WriteFault},
    plan::ZNODE_BYTES_MAX,
    zk::ZkConnector as _,
    znodes,
};

use crate::{
    model::{empty_cluster, open_store},
    support::foreign_ops,
};

struct Model<const CREATES_IN_MULTI: bool>(ModelCluster);

#[async_trait]
impl<const CREATES_IN_MULTI: bool> Harness for Model<CREATES_IN_MULTI> {
    async fn start() -> Self {
        Model(empty_cluster(CREATES_IN_MULTI))
    }

    async fn open(&self, node_id: BrokerId) -> Arc<dyn MetadataStore> {
        Arc::new(open_store(&self.0, node_id))
    }

    fn supports(&self, ability: Ability) -> bool {
        match ability {
            Ability::FollowLeadership => false,
            // On 3.4 a topic is several writes: a lost reply may leave a part of it, which the next election completes.
            Ability::LoseCommitReply => CREATES_IN_MULTI,
            _ => true,
        }
    }

    async fn inject(&self, fault: Fault) {
        let topics = || znodes::TOPICS.to_owned();
        match fault {
            Fault::LoseCommitReply(node_id) => {
                self.0.fail_write(node_id, WriteFault::LoseReply { path_prefix: topics() });
            }
            Fault::LoseCommitRequest(node_id) => {
                self.0.fail_write(node_id, WriteFault::LoseRequest { path_prefix: topics() });
            }
            Fault::LoseClaimReply(node_id) => {
                self.0.fail_write(node_id, WriteFault::LoseReply { path_prefix: znodes::CONTROLLER.to_owned() });
            }
            Fault::RefuseCommit(node_id) => {
                let path = znodes::CONTROLLER_EPOCH.to_owned();
                // An empty multi is nothing but its fence, which 3.4 sends before the first create.
                self.0.fail_write(node_id, WriteFault::SetBefore { path_prefix: "/config".to_owned(), path });
            }
            Fault::ExpireSession(node_id) => self.0.expire(node_id),
            Fault::ForeignEdit(records) => {
                self.0.outside_write(&foreign_ops(&self.0.tree().known(), &records)).expect("the edit applies");
            }
            Fault::ForeignEditDuringLoad(node_id, records) => {
                let ops = foreign_ops(&self.0.tree().known(), &records);
                self.0.edit_after_read(node_id, znodes::TOPICS, ops);
            }
            Fault::KillServer => {
                self.0.set_available(false);
                let cluster = self.0.clone();
                tokio::spawn(async move {
                    tokio::time::sleep(Duration::from_millis(50)).await;
                    cluster.set_available(true);
                });
            }
            Fault::Heal => self.0.set_available(true),
        }
    }

    async fn depose(&self, active_controller: BrokerId) -> BrokerId {
        self.0.expire(active_controller);
        active_controller % 3 + 1
    }

    fn oversize_bytes(&self) -> usize {
        ZNODE_BYTES_MAX
    }
}

mod zookeeper_3_5 {
    //! Creates inside multis.
    super::contract_suite!(super::Model<true>);
}

mod zookeeper_3_4 {
    //! Creates by themselves.
    super::contract_suite!(super::Model<false>);
}

#[tokio::test]
async fn broker_ids_are_counted_from_one_in_an_empty_zookeeper() {
    let (session, _events) = ModelCluster::new(true).connector(1).connect().await.unwrap();
    for expected in [1, 2] {
        assert_eq!(next_broker_sequence(&*session).await, Ok(expected));
    }
}
