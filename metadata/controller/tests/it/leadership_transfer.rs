//! A leader with a damaged log has another one elected.

use kedge_controller::{
    brokers,
    leadership_transfer::{Transfer, transfer_leadership},
};
use kedge_metadata_state::{BrokerId, TopicIdPartition};

use crate::cluster::Cluster;

#[test]
fn only_an_in_sync_successor_is_elected_and_only_on_the_present_leaders_word() {
    let mut cluster = Cluster::zookeeper_with(1..=4);
    cluster.create("t", &[&[1, 2, 3, 4]]);
    cluster.quietly(|context, _| brokers::broker_down(context, 2, i64::MAX));
    cluster.ephemeral_up(2, 2_000);
    let at = TopicIdPartition { topic_id: cluster.image.topics.by_name["t"], partition_id: 0 };
    let epoch = cluster.partition("t", 0).leader_epoch;
    let mut send = |sender: BrokerId, leader_epoch: i32, successors: &[BrokerId]| {
        let transfer = Transfer { at, leader_epoch, successors: successors.to_vec() };
        cluster.quietly(|context, _| transfer_leadership(context, sender, &[transfer.clone(), transfer]));
        let partition = cluster.partition("t", 0);
        assert_eq!(partition.isr, [1, 3, 4]);
        (partition.leader, partition.leader_epoch)
    };
    assert_eq!(send(1, epoch, &[1, 2]), (1, epoch));
    assert_eq!(send(3, epoch, &[4]), (1, epoch));
    assert_eq!(send(1, epoch - 1, &[4]), (1, epoch));
    assert_eq!(send(1, epoch, &[2, 4]), (4, epoch + 1));
}
