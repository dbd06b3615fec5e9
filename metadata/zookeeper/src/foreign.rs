//! Detects *external writes*: changes in ZooKeeper that the quorum did not make while it held the controller role.
//! Pure.
//!
//! A tool with `--zookeeper`, or an operator in a ZooKeeper shell, is not fenced by the claim. The quorum never adopts
//! such a change, and dual-write overwrites it. Its author believes that it has taken effect, so it must be reported.
//! The metadata does not depend on this module: a write that it misses is still repaired, only without a report.
//!
//! Under one claim, the mirror knows everything that it has read and written. Whatever differs at the next read is
//! external ([`ForeignWatch::compare`]), with two exceptions. Registrations, change notifications and the controller's
//! znodes are not metadata that dual-write maintains. And a write of its own whose response was lost is recognized by
//! its content, which is why a failed plan must be noted before the next read ([`ForeignWatch::doubt`]).
//!
//! A new leader has no earlier read to compare with, and its predecessor may have written more than `/migration`
//! records. But ZooKeeper was equal to the metadata log at the recorded position. So a znode that the first repair has
//! to change is external if the log has not touched its subject since then ([`ForeignWatch::look_at_first_repair`]). If
//! the log has, or does not reach back that far, a znode counts only if it was written after `/migration` and has
//! content that dual-write never produces, such as a topic without an ID. In doubt nothing is reported, because a
//! failover alone must not raise an alarm.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{
    Image, Record, TimestampMs, TopicId,
    records::MetadataRecord,
    sidecar::{ForeignWrite, ZnodeChange},
};
use kedge_metadata_store::KRaftEpoch;

use crate::{
    ops::Op,
    plan::Plan,
    tree::{Tree, ZNode},
    znodes::{self, Subject, TopicZnode},
};

/// The most external writes that wait to be reported. Further ones are only repaired.
const FOUND_MAX: usize = 1_000;
/// The znodes that brokers may write during dual-write, and those of the claim itself.
const NOT_WATCHED: [&str; 11] = [
    znodes::BROKER_IDS,
    "/brokers/seqid",
    znodes::CONFIG_CHANGES,
    znodes::ACL_CHANGES[0],
    znodes::ACL_CHANGES[1],
    znodes::TOKEN_CHANGES,
    znodes::ISR_NOTICES,
    znodes::LOG_DIR_NOTICES,
    znodes::CONTROLLER,
    znodes::CONTROLLER_EPOCH,
    znodes::MIGRATION,
];

/// The data that each znode may have been given. None stands for a deletion.
type WritesInDoubt = BTreeMap<String, BTreeSet<Option<Vec<u8>>>>;

/// `/migration` as a former leader left it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FormerMark {
    /// The zxid of its last write.
    pub(crate) mzxid: i64,
    /// The offset of the metadata log that ZooKeeper had reached by then.
    pub(crate) metadata_offset: i64,
}

/// What the mirror remembers in order to recognize external writes. See the module.
#[derive(Debug, Default)]
pub(crate) struct ForeignWatch {
    /// dataVersion of `/controller_epoch` of the claim that the rest holds for.
    claim_zk_version: Option<i32>,
    /// The quorum's leader epoch in which `found` was found.
    kraft_epoch: Option<KRaftEpoch>,
    /// ZooKeeper was read under this claim, so that the next read can be compared with it.
    has_baseline: bool,
    /// Until the first repair.
    former_mark: Option<FormerMark>,
    /// What writes without a known outcome may have left; none for a znode that is gone.
    in_doubt: WritesInDoubt,
    found: Vec<ForeignWrite>,
}

impl ForeignWatch {
    /// A claim has succeeded. Repeating the same claim changes nothing.
    pub(crate) fn claimed(&mut self, claim_zk_version: i32, kraft_epoch: KRaftEpoch, former_mark: Option<FormerMark>) {
        // A deposed leader takes its successor's writes for external ones. So it starts like any other new leader.
        if self.kraft_epoch.replace(kraft_epoch) != Some(kraft_epoch) {
            self.found.clear();
        }
        if self.claim_zk_version != Some(claim_zk_version) {
            self.forget();
            self.claim_zk_version = Some(claim_zk_version);
            self.former_mark = former_mark;
        }
    }

    /// Another leader may have written since, so there is nothing to compare the next read with.
    pub(crate) fn forget(&mut self) {
        let found = std::mem::take(&mut self.found);
        *self = ForeignWatch { kraft_epoch: self.kraft_epoch, found, ..ForeignWatch::default() };
    }

    /// A plan was not executed to its end: each of its writes may have applied.
    pub(crate) fn doubt(&mut self, plan: &Plan) {
        for op in plan.stages.iter().flatten().flatten() {
            let left = match op {
                Op::Create { data, .. } | Op::SetData { data, .. } => Some(data.clone()),
                Op::Delete { .. } => None,
                Op::Check { .. } => continue,
            };
            self.in_doubt.entry(op.path().to_owned()).or_default().insert(left);
        }
    }

    /// ZooKeeper was read again, as a whole or only where it has `changed`. `before` is what the mirror expected to
    /// find.
    pub(crate) fn compare(
        &mut self,
        before: &Tree,
        now: &Tree,
        changed: Option<&BTreeSet<String>>,
        now_ms: TimestampMs,
    ) {
        let in_doubt = std::mem::take(&mut self.in_doubt);
        if self.claim_zk_version.is_none() || !std::mem::replace(&mut self.has_baseline, true) {
            return;
        }
        let all = || {
            let gone = before.iter().filter(|(path, _)| !now.contains(path));
            now.iter().chain(gone).map(|(path, _)| path).collect()
        };
        let paths: Vec<&String> = changed.map_or_else(all, |changed| changed.iter().collect());
        let mut found = Vec::new();
        for path in paths.into_iter().filter(|path| is_watched(path)) {
            let node = now.get(path);
            let change = match (before.get(path), node) {
                (None, Some(_)) => ZnodeChange::Created,
                (Some(_), None) => ZnodeChange::Deleted,
                (Some(known), Some(node)) if differs(known, node) => ZnodeChange::Changed,
                _ => continue,
            };
            if !may_be_own_write(&in_doubt, path, node) {
                found.push(foreign_write(path, change, node, now_ms));
            }
        }
        self.add(found);
    }

    /// The mark that [`Self::look_at_first_repair`] is going to judge by.
    pub(crate) fn former_mark(&self) -> Option<FormerMark> {
        self.former_mark
    }

    /// Checks, before the first repair under a claim, whether the former leader can have left the znodes that are to be
    /// repaired. `since` has the records of the metadata log after its last recorded position, if they are available.
    pub(crate) fn look_at_first_repair(
        &mut self,
        plan: &Plan,
        shadow: &Tree,
        image: &Image,
        since: Option<&[Record]>,
        now_ms: TimestampMs,
    ) {
        let Some(mark) = self.former_mark.take() else { return };
        let mut touched = since.map(|records| Touched::by(records, image));
        // A topic that is replaced is deleted first: the last operation says whether the quorum has the znode.
        let last: BTreeMap<&str, &Op> = plan.stages.iter().flatten().flatten().map(|op| (op.path(), op)).collect();
        let mut foreign = Vec::new();
        for (path, op) in last {
            let node = shadow.get(path);
            let is_never_dual_written =
                node.is_some_and(|node| node.stat.mzxid > mark.mzxid && is_never_dual_written(path, &node.data));
            let is_untouched = touched.as_mut().is_some_and(|touched| touched.spares(path, shadow));
            if !is_never_dual_written && !is_untouched {
                continue;
            }
            let change = match (node, op) {
                (None, _) => ZnodeChange::Deleted,
                (Some(_), Op::Delete { .. }) => ZnodeChange::Created,
                (Some(node), _) if node.stat.czxid > mark.mzxid => ZnodeChange::Created,
                (Some(_), _) => ZnodeChange::Changed,
            };
            foreign.push(foreign_write(path, change, node, now_ms));
        }
        // A topic whose znode was overwritten is replaced with everything below it. That counts as one external write.
        let written: BTreeSet<String> = foreign.iter().map(|write| write.path.clone()).collect();
        let is_below_written = |path: &str| {
            let below_topics = path.strip_prefix(znodes::TOPICS).and_then(|rest| rest.strip_prefix('/'));
            let topic_name = below_topics.and_then(|rest| rest.split_once('/')).map(|(topic_name, _)| topic_name);
            topic_name.is_some_and(|topic_name| written.contains(&znodes::topic_path(topic_name)))
        };
        foreign.retain(|write| !is_below_written(&write.path));
        self.add(foreign);
    }

    /// Whether external writes wait to be reported.
    pub(crate) fn has_found(&self) -> bool {
        !self.found.is_empty()
    }

    /// Returns writes that were taken and could not be reported.
    pub(crate) fn put_back(&mut self, untold: Vec<ForeignWrite>) {
        self.found.splice(..0, untold);
    }

    /// What was found since the last call.
    pub(crate) fn take(&mut self) -> Vec<ForeignWrite> {
        std::mem::take(&mut self.found)
    }

    /// A subtree that came or went as a whole is one write, named by its top.
    fn add(&mut self, found: Vec<ForeignWrite>) {
        let tops: BTreeSet<(String, ZnodeChange)> =
            found.iter().map(|write| (write.path.clone(), write.change)).collect();
        let is_top = |write: &ForeignWrite| {
            let mut above = write.path.as_str();
            while let Some((parent, _)) = above.rsplit_once('/').filter(|(parent, _)| !parent.is_empty()) {
                if write.change != ZnodeChange::Changed && tops.contains(&(parent.to_owned(), write.change)) {
                    return false;
                }
                above = parent;
            }
            true
        };
        let room = FOUND_MAX.saturating_sub(self.found.len());
        self.found.extend(found.iter().filter(|write| is_top(write)).take(room).cloned());
    }
}

/// The znodes that some records of the metadata log may have changed.
struct Touched<'a> {
    image: &'a Image,
    topic_ids: BTreeSet<TopicId>,
    /// `/config/topics/NAME` and `/config/brokers/NAME`.
    configs: BTreeSet<String>,
    /// A topic is gone, and its name with it.
    has_removed_topics: bool,
    /// ACLs, quotas, users and tokens.
    subjects: BTreeSet<Subject>,
    /// An ACL is gone, and its pattern with it.
    has_removed_acls: bool,
    /// The topic IDs in ZooKeeper, by name, so that a topic's znode is decoded once and not for each partition.
    in_tree: BTreeMap<String, Option<TopicId>>,
}

impl Touched<'_> {
    fn by<'a>(records: &[Record], image: &'a Image) -> Touched<'a> {
        let mut touched = Touched {
            image,
            topic_ids: BTreeSet::new(),
            configs: BTreeSet::new(),
            has_removed_topics: false,
            subjects: BTreeSet::new(),
            has_removed_acls: false,
            in_tree: BTreeMap::new(),
        };
        for record in records {
            let Record::Metadata(record) = record else { continue };
            match record {
                MetadataRecord::Topic(topic) => _ = touched.topic_ids.insert(topic.topic_id),
                MetadataRecord::Partition(partition) => _ = touched.topic_ids.insert(partition.topic_id),
                MetadataRecord::PartitionChange(change) => _ = touched.topic_ids.insert(change.topic_id),
                MetadataRecord::RemoveTopic(_) => touched.has_removed_topics = true,
                MetadataRecord::Config(config) => {
                    let below = |root: &str, name: &str| format!("{root}/{name}");
                    touched.configs.insert(below(znodes::TOPIC_CONFIGS, &config.resource_name));
                    let broker =
                        if config.resource_name.is_empty() { znodes::DEFAULT_ENTITY } else { &config.resource_name };
                    touched.configs.insert(below(znodes::BROKER_CONFIGS, broker));
                }
                MetadataRecord::RemoveAccessControlEntry(_) => touched.has_removed_acls = true,
                _ => touched.subjects.extend(Subject::of(record)),
            }
        }
        touched
    }

    /// Whether the records have certainly not changed what this znode stores.
    fn spares(&mut self, path: &str, shadow: &Tree) -> bool {
        let name_below = |parent: &str| path.strip_prefix(parent).and_then(|rest| rest.strip_prefix('/'));
        let topic = name_below(znodes::TOPICS).and_then(|rest| rest.split('/').next());
        let Some(topic_name) = topic.or_else(|| name_below(znodes::TOPIC_CONFIGS)) else {
            let is_acl = znodes::ACLS.into_iter().any(|root| name_below(root).is_some());
            return match Subject::at(path) {
                Ok(Some(subject)) => !(self.subjects.contains(&subject) || is_acl && self.has_removed_acls),
                _ => name_below(znodes::BROKER_CONFIGS).is_some() && !self.configs.contains(path),
            };
        };
        let in_log = self.image.topics.by_name.get(topic_name);
        let decode = || TopicZnode::decode(&shadow.get(&znodes::topic_path(topic_name))?.data).ok()?.topic_id;
        let in_tree = *self.in_tree.entry(topic_name.to_owned()).or_insert_with(decode);
        let is_touched = in_log.into_iter().chain(&in_tree).any(|topic_id| self.topic_ids.contains(topic_id));
        !is_touched && !self.configs.contains(path) && (in_log.is_some() || !self.has_removed_topics)
    }
}

/// Whether a znode has exactly the content that a write with an unknown outcome would have left. An external write of
/// the same bytes cannot be told from that, and needs no report, because it agrees with the quorum.
fn may_be_own_write(in_doubt: &WritesInDoubt, path: &str, node: Option<&ZNode>) -> bool {
    in_doubt.get(path).is_some_and(|left| left.contains(&node.map(|node| node.data.clone())))
}

fn is_watched(path: &str) -> bool {
    let is_at_or_below =
        |root: &str| path.strip_prefix(root).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
    !NOT_WATCHED.into_iter().any(is_at_or_below)
}

/// Whether dual-write never produces this content: a topic without an ID, or configs in another encoding than its own.
fn is_never_dual_written(path: &str, data: &[u8]) -> bool {
    let name_below = |parent: &str| path.strip_prefix(parent).and_then(|rest| rest.strip_prefix('/'));
    if let Some(name) = name_below(znodes::TOPICS) {
        return !name.contains('/') && TopicZnode::decode(data).is_ok_and(|topic| topic.topic_id.is_none());
    }
    let is_config = [znodes::TOPIC_CONFIGS, znodes::BROKER_CONFIGS].into_iter().any(|it| name_below(it).is_some());
    is_config && znodes::decode_config(data).is_ok_and(|config| znodes::encode_config(&config) != data)
}

/// Of a znode that was listed, or created by a multi, only data and dataVersion are sure.
fn differs(known: &ZNode, now: &ZNode) -> bool {
    let is_another = known.stat.czxid > 0 && now.stat.czxid > 0 && known.stat.czxid != now.stat.czxid;
    is_another || known.stat.zk_version != now.stat.zk_version || known.data != now.data
}

fn foreign_write(path: &str, change: ZnodeChange, node: Option<&ZNode>, now_ms: TimestampMs) -> ForeignWrite {
    let mzxid = node.map(|node| node.stat.mzxid).filter(|mzxid| *mzxid > 0);
    let at = node.map(|node| node.stat.mtime_ms).filter(|mtime_ms| *mtime_ms > 0).unwrap_or(now_ms);
    ForeignWrite { path: path.to_owned(), change, mzxid, at }
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{
        Dialect,
        records::{ConfigRecord, PartitionChangeRecord, RemoveTopicRecord, TopicRecord},
    };

    use super::*;
    use crate::{ops::Stat, plan::Multi};

    fn tree(nodes: &[(&str, &str, i32, i64)]) -> Tree {
        let mut tree = Tree::new();
        for (path, data, zk_version, mzxid) in nodes {
            let stat = Stat { zk_version: *zk_version, mzxid: *mzxid, mtime_ms: *mzxid * 10, ..Stat::default() };
            tree.insert(*path, data.as_bytes().to_vec(), stat);
        }
        tree
    }

    fn shown(watch: &mut ForeignWatch) -> Vec<String> {
        let line = |write: ForeignWrite| format!("{write} at {}", write.at);
        watch.take().into_iter().map(line).collect()
    }

    fn watching() -> ForeignWatch {
        let mut watch = ForeignWatch::default();
        watch.claimed(7, KRaftEpoch(1), None);
        watch.compare(&Tree::new(), &tree(&[("/config/topics/a", "1", 0, 5)]), None, 1);
        assert!(!watch.has_found(), "the first read under a claim is what the next is compared with");
        watch
    }

    #[test]
    fn a_difference_from_the_last_read_is_an_external_write() {
        let mut watch = watching();
        let before = tree(&[
            ("/config/topics/a", "1", 0, 5),
            ("/config/topics/b", "1", 3, 6),
            ("/brokers/topics/gone", "x", 0, 2),
            ("/brokers/topics/gone/partitions", "", 0, 2),
            ("/brokers/ids/1", "x", 0, 2),
            ("/controller_epoch", "1", 1, 2),
        ]);
        let now = tree(&[
            ("/config/topics/a", "2", 1, 9),
            ("/config/topics/b", "1", 3, 6),
            ("/brokers/topics/new", "y", 0, 8),
            ("/brokers/topics/new/partitions", "", 0, 0),
            ("/brokers/topics/new-er", "y", 0, 8),
            ("/brokers/ids/1", "x", 0, 11),
            ("/controller_epoch", "2", 2, 12),
            ("/config/changes/config_change_0000000001", "", 0, 12),
        ]);
        watch.compare(&before, &now, None, 1_000);
        insta::assert_snapshot!(shown(&mut watch).join("\n"), @r"
        /brokers/topics/new created, mzxid 0x8 at 80
        /brokers/topics/new-er created, mzxid 0x8 at 80
        /config/topics/a changed, mzxid 0x9 at 90
        /brokers/topics/gone deleted at 1000
        ");
        watch.compare(&now, &now, None, 2_000);
        assert!(!watch.has_found());
    }

    #[test]
    fn a_leader_that_is_elected_again_drops_what_it_found_after_it_was_deposed() {
        for (kraft_epoch, is_kept) in [(1, true), (3, false)] {
            let mut watch = watching();
            watch.compare(&Tree::new(), &tree(&[("/config/topics/b", "1", 0, 9)]), None, 2);
            watch.claimed(9, KRaftEpoch(kraft_epoch), None);
            assert_eq!(watch.has_found(), is_kept);
        }
    }

    #[test]
    fn an_own_write_whose_answer_was_lost_is_no_foreign_one() {
        let mut watch = watching();
        let before = tree(&[("/config/topics/a", "1", 0, 5), ("/config/topics/b", "1", 0, 5)]);
        let multi: Multi = vec![
            Op::set("/config/topics/a", "2", Some(0)),
            Op::delete("/config/topics/b", None),
            Op::create("/config/topics/c", "3"),
        ];
        watch.doubt(&Plan { stages: vec![vec![multi.clone()]] });
        let now = tree(&[("/config/topics/a", "2", 1, 9), ("/config/topics/c", "3", 0, 9)]);
        watch.compare(&before, &now, None, 1);
        assert!(!watch.has_found(), "{:?}", watch.take());
        // Something else in its place is.
        watch.doubt(&Plan { stages: vec![vec![multi]] });
        watch.compare(&before, &tree(&[("/config/topics/a", "9", 1, 9)]), None, 1);
        assert_eq!(shown(&mut watch), ["/config/topics/a changed, mzxid 0x9 at 90"]);
    }

    fn mark(mzxid: i64) -> FormerMark {
        FormerMark { mzxid, metadata_offset: 50 }
    }

    #[test]
    fn another_claim_starts_over_and_checks_the_writes_after_the_last_mark_once() {
        let mut watch = watching();
        watch.claimed(7, KRaftEpoch(1), Some(mark(20)));
        assert!(watch.has_baseline && watch.former_mark.is_none(), "the same claim, made sure of again");
        watch.claimed(8, KRaftEpoch(1), Some(mark(20)));
        let now = tree(&[
            ("/brokers/topics/late", r#"{"version":1,"partitions":{"0":[1]}}"#, 4, 21),
            ("/brokers/topics/lag", r#"{"version":1,"partitions":{"0":[1]}}"#, 4, 19),
            ("/config/topics/spaced", r#"{ "version":1,"config":{}}"#, 4, 22),
            // As a mirror writes it: it may be what the former leader did last.
            ("/config/topics/formed", r#"{"version":1,"config":{"a":"b"}}"#, 4, 23),
            ("/brokers/topics/a/partitions/0/state", "", 4, 22),
        ]);
        watch.compare(&Tree::new(), &now, None, 1);
        assert!(!watch.has_found());
        let repair = now.iter().map(|(path, _)| Op::set(path.clone(), "", None)).collect();
        let plan = Plan { stages: vec![vec![repair]] };
        let image = Image::empty(Dialect::ZOOKEEPER);
        watch.look_at_first_repair(&plan, &now, &image, None, 1);
        let expected =
            ["/brokers/topics/late changed, mzxid 0x15 at 210", "/config/topics/spaced changed, mzxid 0x16 at 220"];
        assert_eq!(shown(&mut watch), expected);
        watch.look_at_first_repair(&plan, &now, &image, None, 1);
        assert!(!watch.has_found());
    }

    /// Otherwise a deletion, or a write that looks like dual-write's, would be repaired without a report after a
    /// failover.
    #[test]
    fn what_the_log_has_not_touched_since_the_last_mark_the_former_leader_did_not_write() {
        let ids = |number| TopicId::from_bytes([number; 16]);
        let topic = |name: &str, number| {
            Record::from(MetadataRecord::Topic(TopicRecord { name: name.to_owned(), topic_id: ids(number) }))
        };
        let config = |resource_type, name: &str| {
            let resource_name = name.to_owned();
            let record =
                ConfigRecord { resource_type, resource_name, name: "a".to_owned(), value: Some("b".to_owned()) };
            Record::from(MetadataRecord::Config(record))
        };
        let change = PartitionChangeRecord { topic_id: ids(2), ..Default::default() };
        let image =
            Image::from_records(Dialect::ZOOKEEPER, [topic("old", 1), topic("changed", 2), topic("new", 3)]).unwrap();
        let since =
            [topic("new", 3), MetadataRecord::PartitionChange(change).into(), config(2, "configured"), config(4, "")];
        let formed = r#"{"version":1,"config":{"a":"c"}}"#;
        let now = tree(&[
            ("/brokers/topics/old/partitions/0/state", "", 4, 12),
            ("/brokers/topics/changed/partitions/0/state", "", 4, 22),
            ("/config/topics/old", formed, 4, 12),
            ("/config/topics/configured", formed, 4, 23),
            ("/config/topics/nobody-s", formed, 4, 23),
            ("/config/brokers/<default>", formed, 4, 23),
            ("/config/brokers/1", formed, 4, 23),
            ("/latest_producer_id_block", "", 4, 23),
        ]);
        let mut repair: Vec<Op> = now.iter().map(|(path, _)| Op::set(path.clone(), "", None)).collect();
        repair.retain(|op| op.path() != "/config/topics/nobody-s");
        repair.push(Op::delete("/config/topics/nobody-s", None));
        repair.push(Op::create("/brokers/topics/old/partitions/1", ""));
        repair.push(Op::create("/brokers/topics/new", ""));
        let plan = Plan { stages: vec![vec![repair]] };
        let found = |since: &[Record]| {
            let mut watch = ForeignWatch::default();
            watch.claimed(8, KRaftEpoch(1), Some(mark(20)));
            watch.look_at_first_repair(&plan, &now, &image, Some(since), 1);
            shown(&mut watch).join("\n")
        };
        insta::assert_snapshot!(found(&since), @"
        /brokers/topics/old/partitions/0/state changed, mzxid 0xc at 120
        /brokers/topics/old/partitions/1 deleted at 1
        /config/brokers/1 changed, mzxid 0x17 at 230
        /config/topics/nobody-s created, mzxid 0x17 at 230
        /config/topics/old changed, mzxid 0xc at 120
        ");
        // The record of a topic's deletion has no name, so any config may have been that topic's.
        let removed = MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: ids(9) }).into();
        assert!(!found(&[&since[..], &[removed]].concat()).contains("nobody-s"));
    }
}
