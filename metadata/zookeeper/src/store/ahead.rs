//! The successor of a rollback reads ZooKeeper while the quorum is still in control. When it becomes the active controller, it
//! only has to read what has changed since.

use std::{sync::Arc, time::Duration};

use tokio::time::Instant;

use super::Actor;
use crate::{
    follow::Follow,
    followed::Followed,
    reader::Reader,
    tree::DecodedZnodes,
    zk::{Zk, ZkError},
};

/// How long what was read waits for a term: the rollback may have been given up, or have chosen another broker.
const KEPT: Duration = Duration::from_secs(600);

impl Actor {
    /// Whatever fails here is left to the load.
    pub(super) async fn read_ahead(&mut self, ensemble: &dyn Follow) {
        let Some(zk) = self.zk_without_retries.clone() else { return };
        let mut tree = self.ahead.take().map_or_else(Followed::default, |(_, tree)| tree);
        let read = async {
            if tree.read_changes(&zk, |_| true).await?.is_none() {
                // If the servers report no changes, the load has to read everything anyway.
                let Some(changes) = ensemble.follow().await else { return Ok(()) };
                tree.read_all(&zk, Some(changes)).await?;
            }
            tree.decode();
            self.ahead = Some((Instant::now() + KEPT, tree));
            Ok::<_, ZkError>(())
        };
        if let Err(error) = read.await {
            tracing::warn!(%error, "cannot preload the metadata from ZooKeeper for the rollback");
        }
    }

    /// Reads what [`Reader::read_all`] does, with the same watches, by what was read ahead. None if that is of no use.
    pub(super) async fn read_on(&mut self, zk: &Arc<dyn Zk>) -> Result<Option<DecodedZnodes>, ZkError> {
        let Some((_, mut tree)) = self.ahead.take() else { return Ok(None) };
        // The watches are set first. An earlier change is then among the collected ones, and a later one fires a watch.
        Reader { zk, watches: Some(&mut self.watches) }.read_watched(&mut tree.shadow).await?;
        // These paths are not read again. A broker or a request that has appeared since would enter the shadow without
        // a watch, and its own watch event would then find nothing new to report.
        let unwatched = |path: &str| !Reader::is_read_with_watches(path);
        let Some(changed) = tree.read_changes(zk, unwatched).await? else { return Ok(None) };
        let read = tree.decode();
        // A `state` that is missing needs a watch of its own.
        let mut partitions = read.image.topics.by_id.values().flat_map(|topic| topic.partitions.values());
        if !read.topics_without_id.is_empty() || partitions.any(|partition| partition.is_new()) {
            return Ok(None);
        }
        tracing::info!(
            changed = changed.len(),
            "using the metadata preloaded from ZooKeeper; only changed znodes are read again"
        );
        self.shadow = tree.shadow;
        Ok(Some(read))
    }
}
