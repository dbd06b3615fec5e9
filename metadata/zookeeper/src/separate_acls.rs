//! Supports ACLs that are stored in another ensemble or chroot than the rest of the metadata (`authorizer.zookeeper.url`).
//!
//! [`SeparateAcls`] opens two sessions and presents them as one, routing each request by its path. The caller sees the ID and the
//! lifetime of the main session. The session for ACLs reconnects independently. While it is down, requests for ACLs fail after a short
//! timeout, and other requests are not affected.
//!
//! A multi-operation cannot span two sessions. Its fencing checks therefore run before the ACLs are written, and again afterwards.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use async_trait::async_trait;
use tokio::{
    sync::{mpsc, watch},
    time::{sleep, timeout},
};

use crate::{
    follow::{Changes, Follow, FollowedConnector},
    member::create_missing,
    notices::expired_times,
    store::now_ms,
    zk::{CreateKind, MultiError, Op, OpResult, Read, ReadResult, Stat, Zk, ZkConnector, ZkError, ZkEvent, ZkEvents},
    znodes::{self, is_of_acls},
};

/// Longest wait for an answer about ACLs: whoever asks has other work, too.
const TIMEOUT: Duration = Duration::from_secs(3);
/// Pause between two attempts at a session.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Why a place without Kafka's znode is not read as one without ACLs, which may let everybody in.
pub const NO_ACLS_THERE: &str =
    "/kafka-acl does not exist. Correct the path or restore the data. To start without ACLs, create that znode";

/// Sessions of a cluster whose ACLs may be stored separately.
pub struct SeparateAcls<C: ?Sized> {
    /// The connector to the cluster's main ensemble.
    pub tree: Arc<C>,
    /// The connector to the ensemble with its ACLs. None if they are in the main one.
    pub acls: Option<Arc<dyn FollowedConnector>>,
}

impl<C: ?Sized> std::fmt::Debug for SeparateAcls<C> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SeparateAcls").finish_non_exhaustive()
    }
}

#[async_trait]
impl<C: ZkConnector + ?Sized> ZkConnector for SeparateAcls<C> {
    #[expect(clippy::disallowed_methods, reason = "holds at most the events of two sessions")]
    async fn connect(&self) -> Result<(Arc<dyn Zk>, ZkEvents), ZkError> {
        let (tree, mut of_tree) = self.tree.connect().await?;
        let Some(connector) = self.acls.clone() else { return Ok((tree, of_tree)) };
        tree.sync().await?;
        let is_new_cluster = tree.exists(znodes::CLUSTER_ID, false).await?.is_none();
        let (present, acls) = watch::channel(None);
        let (told, events) = mpsc::unbounded_channel();
        tokio::spawn(async move {
            let pass_on = async {
                while let Some(event) = of_tree.recv().await.filter(|event| *event != ZkEvent::SessionOver) {
                    let _ = told.send(event);
                }
            };
            tokio::select! {
                () = pass_on => {}
                () = keep(&*connector, is_new_cluster, &present, &told) => {}
                () = present.closed() => {}
            }
            let _ = told.send(ZkEvent::SessionOver);
            if let Some(Ok(acls)) = present.send_replace(Some(Err(ZkError::SessionOver))) {
                acls.close().await;
            }
        });
        Ok((Arc::new(Session { tree, acls }), events))
    }
}

/// The session for ACLs, or why there is none; neither before the first attempt has ended.
type Present = Option<Result<Arc<dyn Zk>, ZkError>>;

/// Opens one session after the other, and passes on what they tell.
async fn keep(
    connector: &dyn FollowedConnector,
    mut may_begin: bool,
    present: &watch::Sender<Present>,
    told: &mpsc::UnboundedSender<ZkEvent>,
) {
    // Notices may have come and gone meanwhile.
    let all_has_changed = || {
        for path in znodes::ACL_CHANGES.into_iter().chain([znodes::ACLS[0]]) {
            let _ = told.send(ZkEvent::Changed(path.to_owned()));
        }
    };
    loop {
        let (zk, mut events) = match open(connector, may_begin).await {
            Ok(session) => session,
            Err(error) => {
                present.send_replace(Some(Err(error)));
                sleep(RETRY_PAUSE).await;
                continue;
            }
        };
        may_begin = false;
        present.send_replace(Some(Ok(zk.clone())));
        all_has_changed();
        while let Some(event) = events.recv().await {
            match event {
                ZkEvent::Changed(path) => {
                    let _ = told.send(ZkEvent::Changed(path.clone()));
                    if znodes::ACL_CHANGES.contains(&path.as_str()) {
                        // What is left goes with the next notice.
                        let _ = timeout(RETRY_PAUSE, purge_notices(&*zk, &path)).await;
                    }
                }
                ZkEvent::Connected(_) => all_has_changed(),
                ZkEvent::SessionOver => break,
            }
        }
        all_has_changed();
    }
}

async fn open(connector: &dyn FollowedConnector, may_begin: bool) -> Result<(Arc<dyn Zk>, ZkEvents), ZkError> {
    let (zk, events) = connector.connect().await?;
    zk.sync().await?;
    if !may_begin && zk.exists(znodes::ACLS[0], false).await?.is_none() {
        zk.close().await;
        return Err(ZkError::Refused(NO_ACLS_THERE.to_owned()));
    }
    let parents: Vec<&str> = znodes::TOP_LEVEL.into_iter().filter(|path| is_of_acls(path)).collect();
    create_missing(&*zk, &parents).await?;
    Ok((zk, events))
}

/// In the main ensemble, the controller does this.
async fn purge_notices(zk: &dyn Zk, list: &str) -> Result<(), MultiError> {
    let names = zk.children(list, false).await?;
    let Some(newest) = names.last() else { return Ok(()) };
    let Some(newest) = zk.exists(&format!("{list}/{newest}"), false).await? else { return Ok(()) };
    let old = expired_times(now_ms(), newest.ctime_ms);
    for name in names {
        let path = format!("{list}/{name}");
        if !zk.exists(&path, false).await?.is_some_and(|stat| old.contains(&stat.ctime_ms)) {
            break;
        }
        zk.multi(vec![Op::delete(path, None)]).await?;
    }
    Ok(())
}

struct Session {
    tree: Arc<dyn Zk>,
    acls: watch::Receiver<Present>,
}

/// Nothing was written. A failure of the session for ACLs must not look like one of the main session.
fn refusal(error: ZkError) -> ZkError {
    match error {
        ZkError::NoNode | ZkError::NodeExists | ZkError::BadVersion | ZkError::NotEmpty => error,
        ZkError::Refused(why) => ZkError::Refused(format!("authorizer.zookeeper.url: {why}")),
        ZkError::Unknown(why) | ZkError::AclsUnavailable(why) => {
            ZkError::AclsUnavailable(format!("authorizer.zookeeper.url: {why}"))
        }
        ZkError::NotConnected | ZkError::SessionOver => {
            ZkError::AclsUnavailable(format!("authorizer.zookeeper.url: {error}"))
        }
    }
}

async fn in_time<T, E: From<ZkError>>(call: impl Future<Output = Result<T, E>>) -> Result<T, E> {
    let late = |_| Err(ZkError::Unknown(format!("no response within {TIMEOUT:?}")).into());
    timeout(TIMEOUT, call).await.unwrap_or_else(late)
}

fn of_write(error: ZkError) -> ZkError {
    if error.is_definite() { refusal(error) } else { ZkError::Unknown(format!("authorizer.zookeeper.url: {error}")) }
}

impl Session {
    /// The session for ACLs, after a `sync`. Nothing in the main ensemble orders the reads from this one.
    async fn acls(&self) -> Result<Arc<dyn Zk>, ZkError> {
        let mut present = self.acls.clone();
        let synced = async {
            let zk = present.wait_for(Option::is_some).await.ok().and_then(|present| present.clone());
            let zk = zk.unwrap_or(Err(ZkError::SessionOver))?;
            zk.sync().await.map(|()| zk)
        };
        in_time(synced).await.map_err(refusal)
    }

    /// The cluster's part with its fences, the ACLs, the fences again.
    async fn multi_in_both(&self, ops: &[Op]) -> Result<Vec<OpResult>, MultiError> {
        let acls = self.acls().await?;
        let (there, here): (Vec<usize>, Vec<usize>) = (0..ops.len()).partition(|at| is_of_acls(ops[*at].path()));
        let fences: Vec<usize> = here.iter().copied().filter(|at| matches!(ops[*at], Op::Check { .. })).collect();
        let together = if acls.creates_in_multi() { there.len() } else { 1 };
        let steps: Vec<&[usize]> = [&here[..]].into_iter().chain(there.chunks(together)).chain([&fences[..]]).collect();
        let mut results = vec![OpResult::Checked; ops.len()];
        for step in steps {
            let part: Vec<Op> = step.iter().map(|at| ops[*at].clone()).collect();
            let answer = match part.first() {
                None => continue,
                Some(op) if is_of_acls(op.path()) => {
                    let answer = in_time(write(&*acls, part)).await;
                    answer.map_err(|failed| MultiError { error: of_write(failed.error), ..failed })
                }
                Some(_) => self.tree.multi(part).await,
            };
            let has_written = results.iter().any(|result| *result != OpResult::Checked);
            match answer {
                Ok(answers) => step.iter().zip(answers).for_each(|(at, result)| results[*at] = result),
                Err(MultiError { failed_op, error }) if error.is_definite() && !has_written => {
                    return Err(MultiError { failed_op: failed_op.map(|at| step[at]), error });
                }
                // The error names an operation, so that the caller does not infer the outcome from the znodes. They do
                // not show whether the fences held.
                Err(failed) => {
                    return Err(MultiError { failed_op: Some(step[0]), error: ZkError::Unknown(failed.to_string()) });
                }
            }
        }
        Ok(results)
    }
}

async fn write(zk: &dyn Zk, ops: Vec<Op>) -> Result<Vec<OpResult>, MultiError> {
    let [Op::Create { path, data, kind }] = &ops[..] else { return zk.multi(ops).await };
    let (path, stat) = zk.create(path, data, *kind).await.map_err(|error| MultiError { failed_op: Some(0), error })?;
    Ok(vec![OpResult::Created(path, stat)])
}

#[async_trait]
impl Zk for Session {
    fn session_id(&self) -> i64 {
        self.tree.session_id()
    }

    fn creates_in_multi(&self) -> bool {
        self.tree.creates_in_multi()
    }

    fn has_separate_acls(&self) -> bool {
        true
    }

    async fn connected(&self) -> Result<(), ZkError> {
        self.tree.connected().await
    }

    async fn get(&self, path: &str, watch: bool) -> Result<(Vec<u8>, Stat), ZkError> {
        match is_of_acls(path) {
            true => in_time(self.acls().await?.get(path, watch)).await.map_err(refusal),
            false => self.tree.get(path, watch).await,
        }
    }

    async fn exists(&self, path: &str, watch: bool) -> Result<Option<Stat>, ZkError> {
        match is_of_acls(path) {
            true => in_time(self.acls().await?.exists(path, watch)).await.map_err(refusal),
            false => self.tree.exists(path, watch).await,
        }
    }

    async fn children(&self, path: &str, watch: bool) -> Result<Vec<String>, ZkError> {
        match is_of_acls(path) {
            true => in_time(self.acls().await?.children(path, watch)).await.map_err(refusal),
            false => self.tree.children(path, watch).await,
        }
    }

    async fn read_many(&self, reads: &[Read]) -> Result<Vec<Option<ReadResult>>, ZkError> {
        let is_there = |(Read::Data(path) | Read::Children(path)): &Read| is_of_acls(path);
        if !reads.iter().any(is_there) {
            return self.tree.read_many(reads).await;
        }
        let (there, here): (Vec<Read>, Vec<Read>) = reads.iter().cloned().partition(is_there);
        let mut there = in_time(self.acls().await?.read_many(&there)).await.map_err(refusal)?.into_iter();
        let mut here = self.tree.read_many(&here).await?.into_iter();
        Ok(reads.iter().filter_map(|read| if is_there(read) { there.next() } else { here.next() }).collect())
    }

    async fn multi(&self, ops: Vec<Op>) -> Result<Vec<OpResult>, MultiError> {
        match ops.iter().any(|op| is_of_acls(op.path())) {
            true => self.multi_in_both(&ops).await,
            false => self.tree.multi(ops).await,
        }
    }

    async fn create(&self, path: &str, data: &[u8], kind: CreateKind) -> Result<(String, Stat), ZkError> {
        match is_of_acls(path) {
            true => in_time(self.acls().await?.create(path, data, kind)).await.map_err(of_write),
            false => self.tree.create(path, data, kind).await,
        }
    }

    async fn sync(&self) -> Result<(), ZkError> {
        self.tree.sync().await
    }

    async fn close(&self) {
        self.tree.close().await;
    }
}

#[async_trait]
impl<C: Follow + ?Sized> Follow for SeparateAcls<C> {
    async fn follow(&self) -> Option<Box<dyn Changes>> {
        let tree = self.tree.follow().await?;
        let Some(acls) = &self.acls else { return Some(tree) };
        Some(Box::new(ChangesOfBoth { tree, acls: timeout(TIMEOUT, acls.follow()).await.ok()?? }))
    }
}

struct ChangesOfBoth {
    tree: Box<dyn Changes>,
    acls: Box<dyn Changes>,
}

#[async_trait]
impl Changes for ChangesOfBoth {
    async fn take(&mut self) -> Option<BTreeSet<String>> {
        let (here, there) = (self.tree.take().await?, timeout(TIMEOUT, self.acls.take()).await.ok()??);
        let here = here.into_iter().filter(|path| !is_of_acls(path));
        Some(here.chain(there.into_iter().filter(|path| is_of_acls(path))).collect())
    }
}
