//! Reads znodes through a session, with many requests in flight, and sets the watches on them.

use std::{collections::BTreeSet, sync::Arc};

use tokio::task::JoinSet;

use crate::{
    security,
    tasks::outcome,
    tree::Tree,
    zk::{Read, ReadResult, Stat, Zk, ZkConnector, ZkError, read_one},
    znodes::{self, Subject, TopicZnode},
};

/// Reads in flight at once.
const READS_IN_FLIGHT: usize = 256;
/// Reads without a watch that go together: paths and data stay far below `jute.maxbuffer`, and the server serves others in between.
const READS_TOGETHER: usize = 64;
/// What a controller watches beside topics and notices of changes: the children of these, and those themselves.
const WATCHED_LISTS: [&str; 4] =
    [znodes::BROKER_IDS, znodes::DELETE_TOPICS, znodes::ISR_NOTICES, znodes::LOG_DIR_NOTICES];
const WATCHED_ZNODES: [&str; 3] = [znodes::CONTROLLER, znodes::REASSIGN_PARTITIONS, znodes::PREFERRED_ELECTION];

/// These znodes, with everything below them if asked, in a session of its own. Of a partition only `state` is asked
/// for: Kafka keeps nothing else there, and partitions are nearly all of a large cluster's znodes.
///
/// # Errors
/// ZooKeeper does not answer, or denies the read.
pub async fn read_as_it_is(connector: &dyn ZkConnector, paths: &[String], is_deep: bool) -> Result<Tree, ZkError> {
    let (zk, _events) = connector.connect().await?;
    zk.sync().await?;
    let mut tree = Tree::new();
    let mut reader = Reader { zk: &zk, watches: None };
    let wanted: Vec<(String, bool)> = paths.iter().map(|path| (path.clone(), false)).collect();
    let mut read = reader.read_paths(&mut tree, &wanted).await;
    for path in paths.iter().filter(|_| is_deep) {
        if read.is_ok() {
            read = reader.walk_down_to(is_partition, &mut tree, path).await;
        }
    }
    zk.close().await;
    read.map(|()| tree)
}

/// The paths with a watch that has not fired yet. A watch is set before, or by, the read that it belongs to.
#[derive(Clone, Debug, Default)]
pub(crate) struct WatchedPaths(BTreeSet<String>);

impl WatchedPaths {
    /// The watch of a path was spent.
    pub(crate) fn fired(&mut self, path: &str) {
        self.0.remove(path);
    }

    /// A new session has no watches.
    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }
}

/// A read of a znode that may be absent, and whether it is watched: changes, deletion, and creation of data that is absent.
type Wanted = (Read, bool);

/// A session, and the paths it watches.
pub(crate) struct Reader<'a> {
    pub(crate) zk: &'a Arc<dyn Zk>,
    /// None: nothing is watched.
    pub(crate) watches: Option<&'a mut WatchedPaths>,
}

impl Reader<'_> {
    /// Reads all of Kafka's znodes, and sets the watches that Kafka's controller sets, each before or with the first
    /// read of its path. A `state` is watched only while it does not exist. Topics are not watched yet, because that
    /// takes a request for each.
    pub(crate) async fn read_all(&mut self) -> Result<Tree, ZkError> {
        let mut tree = Tree::new();
        let topics = self.read_watched(&mut tree).await?;
        let mut reads: Vec<Wanted> = [znodes::TOPIC_CONFIGS, znodes::BROKER_CONFIGS].map(children).into();
        let unwatched = [
            znodes::CONTROLLER_EPOCH,
            znodes::CLUSTER_ID,
            znodes::PRODUCER_ID_BLOCK,
            znodes::FEATURE,
            znodes::MIGRATION,
        ];
        reads.extend(unwatched.map(|path| get(path.to_owned())));
        let lists = self.run(&mut tree, reads).await?;
        self.run(&mut tree, paths_in(&lists).map(get).collect()).await?;
        self.read_topics_by(get, &mut tree, &topics).await?;
        self.read_security(&mut tree).await?;
        Ok(tree)
    }

    /// The part of that which does not grow with the topics: brokers, requests and notifications. They replace what
    /// `tree` held. Returns the names of the topics.
    pub(crate) async fn read_watched(&mut self, tree: &mut Tree) -> Result<Vec<String>, ZkError> {
        self.zk.sync().await?;
        let parents = WATCHED_LISTS.into_iter().chain(znodes::NOTICES);
        parents.clone().for_each(|parent| tree.remove_below(parent));
        let mut reads: Vec<Wanted> = parents.chain([znodes::TOPICS]).map(children_watched).collect();
        reads.extend(WATCHED_ZNODES.map(|path| get_watched(path.to_owned())));
        let lists = self.run(tree, reads).await?;

        let mut reads = Vec::new();
        let mut topics = Vec::new();
        for (parent, names) in lists {
            for name in names {
                let path = format!("{parent}/{name}");
                match parent.as_str() {
                    znodes::TOPICS => topics.push(name),
                    znodes::BROKER_IDS => reads.push(get_watched(path)),
                    _ => reads.push(get(path)),
                }
            }
        }
        self.run(tree, reads).await?;
        Ok(topics)
    }

    /// Whether [`Self::read_watched`] reads a znode that is no notice of a change.
    pub(crate) fn is_read_with_watches(path: &str) -> bool {
        WATCHED_ZNODES.contains(&path) || path.rsplit_once('/').is_some_and(|(list, _)| WATCHED_LISTS.contains(&list))
    }

    /// ACLs, quotas, SCRAM users and tokens, unwatched: notices tell of their changes.
    async fn read_security(&mut self, tree: &mut Tree) -> Result<(), ZkError> {
        for root in znodes::SECURITY_ROOTS {
            self.walk(tree, root).await?;
        }
        Ok(())
    }

    /// Reads topics with everything below them. They replace what `tree` held.
    pub(crate) async fn read_topics(&mut self, tree: &mut Tree, topic_names: &[String]) -> Result<(), ZkError> {
        self.read_topics_by(get_watched, tree, topic_names).await
    }

    async fn read_topics_by(
        &mut self,
        get_topic: fn(String) -> Wanted,
        tree: &mut Tree,
        topic_names: &[String],
    ) -> Result<(), ZkError> {
        for name in topic_names {
            tree.remove_below(&znodes::topic_path(name));
        }
        let mut reads: Vec<Wanted> = topic_names.iter().map(|name| get_topic(znodes::topic_path(name))).collect();
        reads.extend(topic_names.iter().map(|name| children(&znodes::partitions_path(name))));
        let lists = self.run(tree, reads).await?;
        let mut reads = Vec::new();
        for (parent, partition_ids) in lists {
            for partition_id in partition_ids {
                let path = format!("{parent}/{partition_id}");
                tree.insert(path.clone(), Vec::new(), Stat::default());
                reads.push(get(format!("{path}/state")));
            }
        }
        self.run(tree, reads).await?;

        // A partition without a state is about to get one from its controller: that is worth a watch.
        let mut reads = Vec::new();
        for name in topic_names {
            let Some(node) = tree.get(&znodes::topic_path(name)) else { continue };
            let Ok(znode) = TopicZnode::decode(&node.data) else { continue };
            let state_paths = znode.replicas.keys().map(|partition_id| znodes::state_path(name, *partition_id));
            reads.extend(state_paths.filter(|path| !tree.contains(path)).map(get_watched));
        }
        self.run(tree, reads).await?;
        for name in topic_names {
            let found: Vec<String> = tree.below(&znodes::partitions_path(name));
            for path in found.iter().filter_map(|path| path.strip_suffix("/state")) {
                if !tree.contains(path) {
                    tree.insert(path, Vec::new(), Stat::default());
                }
            }
        }
        Ok(())
    }

    /// Reads single znodes, which replace what `tree` held. The flag says whether each is watched.
    pub(crate) async fn read_paths(&mut self, tree: &mut Tree, paths: &[(String, bool)]) -> Result<(), ZkError> {
        let reads = paths.iter().map(|(path, watched)| (Read::Data(path.clone()), *watched)).collect();
        self.run(tree, reads).await.map(drop)
    }

    /// Names of a znode's children; empty if it does not exist. Watched.
    pub(crate) async fn list(&mut self, path: &str) -> Result<Vec<String>, ZkError> {
        let lists = self.run(&mut Tree::new(), vec![children_watched(path)]).await?;
        Ok(lists.into_iter().next().map(|(_, names)| names).unwrap_or_default())
    }

    /// The children of a path, which have none themselves, unwatched.
    pub(crate) async fn read_children(&mut self, tree: &mut Tree, path: &str) -> Result<(), ZkError> {
        let lists = self.run(&mut Tree::new(), vec![children(path)]).await?;
        self.run(tree, paths_in(&lists).map(get).collect()).await.map(drop)
    }

    /// What [`security::plan`] needs to change these subjects, unwatched.
    pub(crate) async fn read_subjects(&mut self, tree: &mut Tree, subjects: &BTreeSet<Subject>) -> Result<(), ZkError> {
        self.run(tree, security::paths(subjects).into_iter().map(get).collect()).await?;
        // A user's znodes are deleted when they become empty, but only if no quota of one of its clients is left below them.
        let is_user_znode = |path: String| path.starts_with(znodes::USER_CONFIGS) && tree.contains(&path);
        let existing = subjects.iter().filter(|subject| subject.path().is_some_and(is_user_znode));
        for path in security::paths(&existing.cloned().collect()) {
            self.read_children(tree, &path).await?;
        }
        Ok(())
    }

    /// Everything below a path, unwatched.
    pub(crate) async fn walk(&mut self, tree: &mut Tree, path: &str) -> Result<(), ZkError> {
        self.walk_down_to(|_| false, tree, path).await
    }

    /// The same, but of a znode that `has_only_state` that alone is read.
    async fn walk_down_to(
        &mut self,
        has_only_state: fn(&str) -> bool,
        tree: &mut Tree,
        path: &str,
    ) -> Result<(), ZkError> {
        let mut level = vec![path.to_owned()];
        while !level.is_empty() {
            let lists = self.run(tree, level.iter().map(|path| children(path)).collect()).await?;
            let known: Vec<String>;
            (known, level) = paths_in(&lists).partition(|path| has_only_state(path));
            known.iter().for_each(|path| tree_parent(tree, path));
            let states = known.into_iter().map(|path| path + "/state");
            self.run(tree, level.iter().cloned().chain(states).map(get).collect()).await?;
        }
        Ok(())
    }

    /// Runs reads, many at once. Data goes into `tree` (absent znodes are removed from it), lists are returned.
    async fn run(&mut self, tree: &mut Tree, reads: Vec<Wanted>) -> Result<Vec<(String, Vec<String>)>, ZkError> {
        let (watched, unwatched): (Vec<Wanted>, Vec<Wanted>) =
            reads.into_iter().partition(|read| self.needs_watch(read));
        let unwatched: Vec<Read> = unwatched.into_iter().map(|(read, _)| read).collect();
        let watched = watched.into_iter().map(|(read, _)| (vec![read], true));
        let mut pending = watched.chain(unwatched.chunks(READS_TOGETHER).map(|reads| (reads.to_vec(), false)));
        let mut lists = Vec::new();
        let mut running = JoinSet::new();
        let mut n_running = 0;
        loop {
            while n_running < READS_IN_FLIGHT
                && let Some((reads, watched)) = pending.next()
            {
                n_running += reads.len();
                let zk = self.zk.clone();
                running.spawn(async move {
                    let answers = match watched {
                        true => read_and_watch(&*zk, &reads[0]).await.map(|found| vec![found]),
                        false => zk.read_many(&reads).await,
                    };
                    (reads, answers)
                });
            }
            let Some(finished) = running.join_next().await else { break };
            let (reads, answers) = outcome(finished).await;
            n_running -= reads.len();
            let answers = answers.inspect_err(|_| {
                // It is unknown whether the reads in flight have set their watches. Setting one again is harmless.
                self.watches.iter_mut().for_each(|watches| watches.clear());
            })?;
            for (read, found) in reads.into_iter().zip(answers) {
                match (read, found) {
                    (Read::Data(path), Some(ReadResult::Data(data, stat))) => tree.insert(path, data, stat),
                    (Read::Data(path), _) => tree.remove(&path),
                    (Read::Children(path), Some(ReadResult::Children(names))) => {
                        tree_parent(tree, &path);
                        lists.push((path, names));
                    }
                    (Read::Children(_), _) => {}
                }
            }
        }
        lists.sort();
        Ok(lists)
    }

    /// Whether this read has to set a watch, in which case its path counts as watched from here on.
    fn needs_watch(&mut self, (read, watched): &Wanted) -> bool {
        let (Read::Data(path) | Read::Children(path)) = read;
        *watched && self.watches.as_mut().is_some_and(|watches| watches.0.insert(path.clone()))
    }
}

fn paths_in(lists: &[(String, Vec<String>)]) -> impl Iterator<Item = String> {
    lists.iter().flat_map(|(parent, names)| names.iter().map(move |name| format!("{parent}/{name}")))
}

fn is_partition(path: &str) -> bool {
    let below = path.strip_prefix(znodes::TOPICS).unwrap_or_default();
    matches!(below.split('/').collect::<Vec<_>>()[..], ["", _, "partitions", _])
}

/// A znode whose children were listed exists.
fn tree_parent(tree: &mut Tree, path: &str) {
    if !tree.contains(path) {
        tree.insert(path, Vec::new(), Stat::default());
    }
}

async fn read_and_watch(zk: &dyn Zk, read: &Read) -> Result<Option<ReadResult>, ZkError> {
    loop {
        match (read_one(zk, read, true).await?, read) {
            // Absent: watch for its creation; if it was created in between, read it after all.
            (None, Read::Data(path) | Read::Children(path)) if zk.exists(path, true).await?.is_some() => {}
            (found, _) => return Ok(found),
        }
    }
}

fn get(path: String) -> Wanted {
    (Read::Data(path), false)
}

fn get_watched(path: String) -> Wanted {
    (Read::Data(path), true)
}

fn children(path: &str) -> Wanted {
    (Read::Children(path.to_owned()), false)
}

fn children_watched(path: &str) -> Wanted {
    (Read::Children(path.to_owned()), true)
}
