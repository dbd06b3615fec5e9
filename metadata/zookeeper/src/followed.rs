//! A tree that is read and decoded whole once, and from then on where [`crate::follow`] says that it has changed.

use std::{collections::BTreeSet, sync::Arc};

use crate::{
    follow::{Changes, Follow},
    reader::Reader,
    tree::{self, ReadTree, Tree, read_image},
    zk::{Zk, ZkError},
    znodes,
};

/// See the module.
#[derive(Default)]
pub(crate) struct Followed {
    /// What changes in the tree that the shadow was read from; none if that is not told.
    pub(crate) changes: Option<Box<dyn Changes>>,
    pub(crate) shadow: Tree,
    /// The shadow as it was decoded last, and the topics that have changed since.
    decoded: Option<(ReadTree, BTreeSet<String>)>,
}

impl Followed {
    /// Brings the shadow up to date. Answers with the paths that it read, or none if that was everything.
    pub(crate) async fn refresh(
        &mut self,
        zk: &Arc<dyn Zk>,
        ensemble: &dyn Follow,
    ) -> Result<Option<BTreeSet<String>>, ZkError> {
        let changed = self.read_changes(zk).await?;
        if changed.is_none() {
            let changes = ensemble.follow().await;
            self.shadow = Reader { zk, armed: None }.read_all().await?;
            (self.changes, self.decoded) = (changes, None);
        }
        Ok(changed)
    }

    /// The same if it is known what has changed; else nothing is read.
    pub(crate) async fn read_changes(&mut self, zk: &Arc<dyn Zk>) -> Result<Option<BTreeSet<String>>, ZkError> {
        // After a read that failed nothing is known of what it was to read.
        let Some(mut changes) = self.changes.take() else { return Ok(None) };
        let Some(changed) = changes.take().await else { return Ok(None) };
        let paths: Vec<(String, bool)> = changed.iter().map(|path| (path.clone(), false)).collect();
        let mut tree = self.shadow.clone();
        zk.sync().await?;
        Reader { zk, armed: None }.read_paths(&mut tree, &paths).await?;
        (self.shadow, self.changes) = (tree, Some(changes));
        if let Some((_, topics)) = &mut self.decoded {
            topics.extend(changed.iter().filter_map(|path| topic_of(path)).map(str::to_owned));
        }
        Ok(Some(changed))
    }

    /// Decodes the shadow; of topics only those that have changed since it was decoded last.
    pub(crate) fn decode(&mut self) -> ReadTree {
        let known = self.decoded.take().and_then(|(known, mut topics)| {
            topics.extend(self.shadow.children(znodes::DELETE_TOPICS));
            let mut part = Tree::new();
            let is_wanted = |path: &str| topic_of(path).is_none_or(|topic_name| topics.contains(topic_name));
            for (path, node) in self.shadow.iter().filter(|(path, _)| is_wanted(path)) {
                part.insert(path.clone(), node.data.clone(), node.stat);
            }
            tree::merged(&known, read_image(&part), &topics)
        });
        let read = known.unwrap_or_else(|| read_image(&self.shadow));
        self.decoded = self.changes.is_some().then(|| (read.clone(), BTreeSet::new()));
        read
    }
}

/// The topic that a znode belongs to.
fn topic_of(path: &str) -> Option<&str> {
    let below = |parent: &&str| path.strip_prefix(*parent).and_then(|rest| rest.strip_prefix('/'));
    [znodes::TOPICS, znodes::TOPIC_CONFIGS].iter().find_map(below).and_then(|rest| rest.split('/').next())
}
