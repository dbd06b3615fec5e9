//! Ids of topics whose znodes have none: Kafka before 2.8 gives none, and drops one whenever it writes the znode.
//!
//! Brokers fetch from each other by id, so every Kedge has to find the same without asking another, whoever has written the znode since.

use std::{collections::BTreeMap, sync::Arc};

use kedge_metadata_state::{TopicId, oldest_peer_version};
use kedge_metadata_store::StoredTopicId;
use twox_hash::XxHash3_128;

use crate::{
    reader::Reader,
    tree::Tree,
    zk::{Zk, ZkError},
    znodes::{self, TopicZnode},
};

/// The ids of those of these topics that there are.
pub(crate) async fn read(zk: &Arc<dyn Zk>, topic_names: &[String]) -> Result<BTreeMap<String, StoredTopicId>, ZkError> {
    let mut reader = Reader { zk, watches: None };
    let mut tree = Tree::new();
    let topics = topic_names.iter().map(|name| znodes::topic_path(name)).chain([znodes::TOPICS.to_owned()]);
    reader.read_paths(&mut tree, &Vec::from_iter(topics.map(|path| (path, false)))).await?;
    let written = Vec::from_iter(topic_names.iter().map(|name| (name, written_id(&tree, name))));
    let without_id = written.iter().filter(|(_, topic_id)| topic_id.is_none());
    let partitions = Vec::from_iter(without_id.map(|(name, _)| (znodes::partitions_path(name), false)));
    reader.read_paths(&mut tree, &partitions).await?;
    Ok(written.into_iter().filter_map(|(name, topic_id)| Some((name.clone(), id_in(&tree, name, topic_id)?))).collect())
}

fn written_id(tree: &Tree, topic_name: &str) -> Option<TopicId> {
    TopicZnode::decode(&tree.get(&znodes::topic_path(topic_name))?.data).ok()?.topic_id
}

/// The id that is `written` in the topic's znode, else the one in its `partitions`, else one made of its name and of when it was created.
fn id_in(tree: &Tree, topic_name: &str, written: Option<TopicId>) -> Option<StoredTopicId> {
    let topic = tree.get(&znodes::topic_path(topic_name))?;
    let kept = || std::str::from_utf8(&tree.get(&znodes::partitions_path(topic_name))?.data).ok()?.parse().ok();
    let topic_id = written.or_else(kept).unwrap_or_else(|| {
        let birth = [&topic.stat.czxid.to_be_bytes(), &topic.stat.ctime_ms.to_be_bytes(), topic_name.as_bytes()];
        oldest_peer_version::provisional(TopicId::from_u128(XxHash3_128::oneshot(&birth.concat())))
    });
    // A controller that invents an id for an existing topic has to write the znode, which raises its version.
    let is_original = written.is_some() && topic.stat.zk_version == 0;
    let topics_znode_created_ms = tree.get(znodes::TOPICS)?.stat.ctime_ms;
    Some(StoredTopicId {
        topic_id,
        czxid: topic.stat.czxid,
        created_ms: topic.stat.ctime_ms,
        topics_znode_created_ms,
        is_original,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::zk::Stat;

    fn without_topics() -> Tree {
        let mut tree = Tree::new();
        tree.insert(znodes::TOPICS.to_owned(), Vec::new(), Stat::default());
        tree
    }

    #[test]
    fn only_the_id_of_a_znode_that_was_never_rewritten_is_original() {
        const ID: &str = "MkU3OEVBNTcwNTJENDM2Qg";
        let with_id = format!(r#"{{"version":3,"topic_id":"{ID}","partitions":{{"0":[1]}}}}"#);
        let without_id = r#"{"version":1,"partitions":{"0":[1]}}"#;
        for (data, zk_version, expected) in [(&*with_id, 0, Some(ID)), (&*with_id, 2, None), (without_id, 0, None)] {
            let mut tree = without_topics();
            tree.insert(znodes::topic_path("a"), data.as_bytes().to_vec(), Stat { zk_version, ..Stat::default() });
            let original = id_in(&tree, "a", written_id(&tree, "a")).filter(|stored| stored.is_original);
            assert_eq!(original.map(|stored| stored.topic_id.to_string()).as_deref(), expected);
        }
    }

    /// Brokers of different versions of Kedge have to agree.
    #[test]
    fn a_derived_id_is_the_same_for_good() {
        let derived = |name: &str, czxid| {
            let mut tree = without_topics();
            tree.insert(znodes::topic_path(name), b"{}".to_vec(), Stat { czxid, ctime_ms: 1, ..Stat::default() });
            id_in(&tree, name, None).unwrap().topic_id.to_string()
        };
        insta::assert_snapshot!([derived("a", 7), derived("b", 7), derived("a", 8)].join(" "), @"zkidUYCCuJJhMopfoLRCMg zkidh3EmbjjRHJYepapLAA zkidQEB9pHS0c-AKp1B_yw");
    }
}
