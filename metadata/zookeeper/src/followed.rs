//! A copy of the znodes that is read and decoded in full once, and afterwards only where [`crate::follow`] reports a
//! change.

use std::{collections::BTreeSet, sync::Arc};

use crate::{
    follow::{Changes, Follow},
    reader::Reader,
    tree::{self, DecodedZnodes, Tree, read_image},
    zk::{Zk, ZkError},
    znodes,
};

/// See the module.
#[derive(Default)]
pub(crate) struct Followed {
    /// The changes since the shadow was read. None if the servers do not report them.
    pub(crate) changes: Option<Box<dyn Changes>>,
    pub(crate) shadow: Tree,
    /// The shadow as it was decoded last, and the topics that have changed since.
    decoded: Option<(DecodedZnodes, BTreeSet<String>)>,
}

impl Followed {
    /// Brings the shadow up to date. Returns the paths that it read, or none if that was everything.
    pub(crate) async fn refresh(
        &mut self,
        zk: &Arc<dyn Zk>,
        ensemble: &dyn Follow,
    ) -> Result<Option<BTreeSet<String>>, ZkError> {
        let changed = self.read_changes(zk, |_| true).await?;
        if changed.is_none() {
            self.read_all(zk, ensemble.follow().await).await?;
        }
        Ok(changed)
    }

    /// Reads everything; `changes` hears of what changes already.
    pub(crate) async fn read_all(
        &mut self,
        zk: &Arc<dyn Zk>,
        changes: Option<Box<dyn Changes>>,
    ) -> Result<(), ZkError> {
        self.shadow = Reader { zk, watches: None }.read_all().await?;
        (self.changes, self.decoded) = (changes, None);
        Ok(())
    }

    /// Reads the wanted paths that have changed, and returns them. If that is not known, nothing is read.
    pub(crate) async fn read_changes(
        &mut self,
        zk: &Arc<dyn Zk>,
        is_wanted: fn(&str) -> bool,
    ) -> Result<Option<BTreeSet<String>>, ZkError> {
        // If this read fails, its changes are lost, so the next one must read everything.
        let Some(mut changes) = self.changes.take() else { return Ok(None) };
        let Some(mut changed) = changes.take().await else { return Ok(None) };
        changed.retain(|path| is_wanted(path));
        let paths: Vec<(String, bool)> = changed.iter().map(|path| (path.clone(), false)).collect();
        let mut tree = self.shadow.clone();
        zk.sync().await?;
        Reader { zk, watches: None }.read_paths(&mut tree, &paths).await?;
        (self.shadow, self.changes) = (tree, Some(changes));
        if let Some((_, topics)) = &mut self.decoded {
            topics.extend(changed.iter().filter_map(|path| topic_of(path)).map(str::to_owned));
        }
        Ok(Some(changed))
    }

    /// Decodes the shadow; of topics only those that have changed since it was decoded last.
    pub(crate) fn decode(&mut self) -> DecodedZnodes {
        let known = self.decoded.take().and_then(|(known, mut topics)| {
            topics.extend(self.shadow.children(znodes::DELETE_TOPICS));
            tree::merged(&known, read_image(&self.shadow.with_topics(&topics)), &topics)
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ops::Stat;

    #[test]
    fn a_tree_with_some_topics_has_all_that_belongs_to_no_other() {
        // `t1.x` sorts between `t1` and its partitions, `t10` right behind them.
        let names: Vec<String> = (0..300).flat_map(|number| [format!("t{number}"), format!("t{number}.x")]).collect();
        let of_topic = |name: &String| {
            [znodes::topic_path(name), znodes::state_path(name, 0), format!("{}/{name}", znodes::TOPIC_CONFIGS)]
        };
        let mut tree = Tree::new();
        for path in names.iter().flat_map(of_topic).chain(znodes::TOP_LEVEL.map(str::to_owned)) {
            tree.insert(path, Vec::new(), Stat::default());
        }
        for name in names.into_iter().chain(["absent".to_owned()]) {
            let part = tree.with_topics(&BTreeSet::from([name.clone()]));
            let wanted = tree.iter().filter(|(path, _)| topic_of(path).is_none_or(|topic| topic == name));
            assert!(part.iter().eq(wanted), "{name}");
        }
    }
}
