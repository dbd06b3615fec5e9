//! Keeps a copy of the znodes up to date: it reads all of them once, and afterwards only those that have changed.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use kedge_migration::verify::ZnodeSummary;
use kedge_net::blocking::may_block;
use kedge_tree_reader::{RawTree, Summary, summarize};
use kedge_zookeeper::follow::{Changes, Follow as _};

use super::{Client, InspectError, Place, ROOTS, read_place, znode_summary};

/// Parents of what belongs to one topic.
const TOPICS: &str = "/brokers/topics";
const TOPIC_CONFIGS: &str = "/config/topics";
const DELETE_TOPICS: &str = "/admin/delete_topics";

/// See the module.
#[derive(Default)]
pub struct FollowedZnodes {
    raw: RawTree,
    changes: Option<Box<dyn Changes>>,
    /// None unless everything was read for a proof.
    proved: Option<ZnodeSummary>,
}

impl FollowedZnodes {
    /// The current metadata, for the checks before a start.
    ///
    /// # Errors
    /// Why the last pass failed.
    pub async fn inspect(&mut self, place: &Place, timeout: Duration) -> Result<Summary, InspectError> {
        self.proved = None;
        self.read(place, Client::Store, timeout).await?;
        Ok(may_block(|| summarize(&self.raw)))
    }

    /// The current metadata, as verify compares it. It reuses nothing that [`Self::inspect`] has read.
    ///
    /// # Errors
    /// Why the last pass failed.
    pub async fn for_proof(&mut self, place: &Place, timeout: Duration) -> Result<ZnodeSummary, InspectError> {
        let known = self.proved.take();
        if known.is_none() {
            self.changes = None;
        }
        let changed = self.read(place, Client::Own, timeout).await?;
        Ok(may_block(|| {
            let summary = match (known, changed) {
                (Some(known), Some(changed)) if known.unreadable.is_empty() => {
                    summarize_changed(&self.raw, known, &changed)
                }
                _ => znode_summary(&summarize(&self.raw)),
            };
            self.proved.insert(summary).clone()
        }))
    }

    /// Returns the paths that it has read, or none if it has read everything.
    async fn read(
        &mut self,
        place: &Place,
        client: Client,
        timeout: Duration,
    ) -> Result<Option<BTreeSet<String>>, InspectError> {
        // If this read fails or is canceled, its changes are lost, so the next one must read everything.
        let mut changes = self.changes.take();
        let changed = match &mut changes {
            Some(changes) => changes.take().await,
            None => None,
        };
        if changed.is_none() {
            changes = place.sessions(Arc::new(place.tree.clone())).follow().await;
        }
        // Servers that report no changes are down, or too old to take many reads in one request.
        let client = if changes.is_some() { client } else { Client::Own };
        read_place(place, client, &ROOTS, &mut self.raw, changed.as_ref(), timeout).await?;
        self.changes = changes;
        Ok(changed)
    }
}

/// Updates a summary, and decodes only the topics that have changed.
fn summarize_changed(raw: &RawTree, known: ZnodeSummary, changed: &BTreeSet<String>) -> ZnodeSummary {
    let topics: BTreeSet<&str> = changed.iter().filter_map(|path| topic_of(path)).collect();
    // '0' follows '/': from `path/` to `path0` is all that lies below `path`.
    let below = |path: &str| format!("{path}/")..format!("{path}0");
    let [of_topics, of_configs] = [TOPICS, TOPIC_CONFIGS].map(below);
    let others = raw.nodes.range(..of_topics.start).chain(raw.nodes.range(of_topics.end..of_configs.start));
    let paths = topics.iter().flat_map(|name| [TOPICS, TOPIC_CONFIGS].map(|parent| format!("{parent}/{name}")));
    let of_changed =
        paths.flat_map(|path| raw.nodes.get_key_value(&path).into_iter().chain(raw.nodes.range(below(&path))));
    let part = others.chain(raw.nodes.range(of_configs.end..)).chain(of_changed);
    let part = RawTree { nodes: part.map(|(path, node)| (path.clone(), node.clone())).collect() };
    let anew = znode_summary(&summarize(&part));
    let mut summary = ZnodeSummary { topics: known.topics, topic_configs: known.topic_configs, ..anew.clone() };
    for name in topics {
        summary.topics.remove(name);
        summary.topic_configs.remove(name);
    }
    summary.topics.extend(anew.topics);
    summary.topic_configs.extend(anew.topic_configs);
    summary
}

fn topic_of(path: &str) -> Option<&str> {
    let below = |parent: &&str| path.strip_prefix(*parent)?.strip_prefix('/');
    [TOPICS, TOPIC_CONFIGS, DELETE_TOPICS].iter().find_map(below)?.split('/').next()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::raw;

    #[test]
    fn an_updated_summary_equals_one_of_all_znodes() {
        let tree = |version: i32, names: &[&str]| {
            let config = format!(r#"{{"config":{{"retention.ms":"{version}"}}}}"#);
            let state = format!(r#"{{"controller_epoch":1,"leader":1,"leader_epoch":{version},"isr":[1]}}"#);
            let mut znodes = vec![
                ("/config/brokers/1".to_owned(), config.clone()),
                ("/latest_producer_id_block".to_owned(), format!(r#"{{"block_end":"{version}"}}"#)),
            ];
            for name in names {
                znodes.extend([
                    (format!("{TOPICS}/{name}"), format!(r#"{{"partitions":{{"0":[1]}},"topic_id":"{name}"}}"#)),
                    (format!("{TOPICS}/{name}/partitions/0/state"), state.clone()),
                    (format!("{TOPIC_CONFIGS}/{name}"), config.clone()),
                ]);
            }
            raw(&znodes.iter().map(|(path, data)| (path.as_str(), data.as_str())).collect::<Vec<_>>())
        };
        // `t.x` sorts between `t` and its partitions, `t0` right behind them.
        let (before, mut after) = (tree(1, &["gone", "t", "t.x", "t0"]), tree(1, &["t.x", "t0"]));
        after.nodes.append(&mut tree(2, &["new", "t"]).nodes);
        let paths = before.nodes.keys().chain(after.nodes.keys());
        let changed = paths.filter(|path| before.nodes.get(*path) != after.nodes.get(*path)).cloned().collect();
        let whole = |raw| znode_summary(&summarize(raw));
        assert_eq!(summarize_changed(&after, whole(&before), &changed), whole(&after));
    }
}
