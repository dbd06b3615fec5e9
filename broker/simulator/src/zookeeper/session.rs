//! A session on the model of ZooKeeper as the real client presents it: requests take time and stay in order, the connection is lost
//! and comes back, and only a reconnection tells that the session has expired.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use kedge_metadata_state::BrokerId;
use kedge_zookeeper::{
    follow::{Changes, Follow},
    model_client::ModelConnector,
    zk::{CreateKind, MultiError, Op, OpResult, Read, ReadResult, Stat, Zk, ZkConnector, ZkError, ZkEvent, ZkEvents},
    znodes,
};
use tokio::{
    sync::{Mutex, mpsc},
    time::sleep,
};

use super::{Ensemble, config_bugs::ConfigBugs};
use crate::{site::Site, watched::Watched};

/// The shortest time without a connection.
const RECONNECT_TIME: Duration = Duration::from_millis(30);

/// Opens the sessions of one process.
#[derive(Clone)]
pub(super) struct Connector {
    pub(super) broker_id: BrokerId,
    pub(super) model: ModelConnector,
    pub(super) ensemble: Ensemble,
    pub(super) site: Arc<Site>,
    pub(super) bugs: ConfigBugs,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Link {
    #[default]
    Up,
    Down,
    Over,
}

/// How a request fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Failure {
    RequestLost,
    ResponseLost,
    /// By a server under load (ZooKeeper 3.7 and later). The connection stays.
    Throttled,
    /// For example because of an ACL or a quota. The connection stays.
    Refused,
}

impl Connector {
    fn is_cut_off(&self) -> bool {
        self.site.deaf.get().contains(&self.broker_id)
    }

    async fn until_cut_off(&self, is_cut_off: bool) {
        self.site.deaf.until(|deaf| deaf.contains(&self.broker_id) == is_cut_off).await;
    }

    fn draw_failure(&self) -> Option<Failure> {
        let mut state = self.ensemble.state.lock();
        let fails = state.failing.contains(&self.broker_id) && state.random.one_in(3);
        let failures = [Failure::RequestLost, Failure::ResponseLost, Failure::Throttled, Failure::Refused];
        fails.then(|| state.random.one_of(&failures))
    }

    /// Passes the model's events on while there is a connection, and connects again after each loss.
    async fn keep(
        self,
        model: Arc<dyn Zk>,
        mut of_model: ZkEvents,
        events: mpsc::UnboundedSender<ZkEvent>,
        link: Arc<Watched<Link>>,
    ) {
        loop {
            tokio::select! {
                biased;
                () = link.until(|link| *link != Link::Up) => {}
                () = self.until_cut_off(true) => lose_connection(&link),
                event = of_model.recv() => match event {
                    Some(changed @ ZkEvent::Changed(_)) => {
                        let _ = events.send(changed);
                        continue;
                    }
                    _ => lose_connection(&link),
                },
            }
            if link.get() == Link::Down {
                let _ = events.send(ZkEvent::Connected(false));
                sleep(RECONNECT_TIME).await;
            }
            self.until_cut_off(false).await;
            if model.sync().await.is_err() || link.get() == Link::Over {
                break;
            }
            link.set(Link::Up);
            let _ = events.send(ZkEvent::Connected(true));
        }
        model.close().await;
        link.set(Link::Over);
        let _ = events.send(ZkEvent::SessionOver);
    }
}

fn lose_connection(link: &Watched<Link>) {
    if link.get() == Link::Up {
        link.set(Link::Down);
    }
}

#[async_trait]
impl ZkConnector for Connector {
    #[expect(clippy::disallowed_methods, reason = "holds at most one event per watch, and the session's states")]
    async fn connect(&self) -> Result<(Arc<dyn Zk>, ZkEvents), ZkError> {
        sleep(self.site.delays.draw()).await;
        if self.is_cut_off() {
            sleep(RECONNECT_TIME).await;
            return Err(ZkError::NotConnected);
        }
        let (model, of_model) = self.model.connect().await?;
        let (sender, events) = mpsc::unbounded_channel();
        let link = Arc::new(Watched::default());
        tokio::spawn(self.clone().keep(model.clone(), of_model, sender, link.clone()));
        Ok((Arc::new(Session { connector: self.clone(), model, link, turn: Mutex::new(()) }), events))
    }
}

#[async_trait]
impl Follow for Connector {
    async fn follow(&self) -> Option<Box<dyn Changes>> {
        if self.is_cut_off() { None } else { self.model.follow().await }
    }
}

struct Session {
    connector: Connector,
    model: Arc<dyn Zk>,
    link: Arc<Watched<Link>>,
    /// A fair lock, which keeps requests in order.
    turn: Mutex<()>,
}

/// A killed process closes nothing, because the task that would do it is gone too.
impl Drop for Session {
    fn drop(&mut self) {
        self.link.set(Link::Over);
    }
}

impl Session {
    fn check_link(&self) -> Result<(), ZkError> {
        match self.link.get() {
            Link::Up => Ok(()),
            Link::Down => Err(ZkError::NotConnected),
            Link::Over => Err(ZkError::SessionOver),
        }
    }

    async fn exchange<T, E: From<ZkError>>(
        &self,
        operation: &str,
        path: &str,
        request: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let _turn = self.turn.lock().await;
        self.check_link()?;
        sleep(self.connector.site.delays.draw()).await;
        let is_lost = self.connector.is_cut_off() || self.check_link().is_err();
        let failure = if is_lost { Some(Failure::RequestLost) } else { self.connector.draw_failure() };
        let Some(failure) = failure else { return request.await };
        let Connector { broker_id, ensemble, .. } = &self.connector;
        ensemble.witness.tell(format_args!("node {broker_id}: {failure:?} in {operation} of {path}"));
        match failure {
            Failure::Throttled => return Err(ZkError::NotConnected.into()),
            Failure::Refused => return Err(ZkError::Refused("not authorized".to_owned()).into()),
            Failure::ResponseLost => drop(request.await),
            Failure::RequestLost => {}
        }
        lose_connection(&self.link);
        Err(ZkError::Unknown("connection loss".to_owned()).into())
    }
}

fn path_of(read: &Read) -> &str {
    let (Read::Data(path) | Read::Children(path)) = read;
    path
}

#[async_trait]
impl Zk for Session {
    fn session_id(&self) -> i64 {
        self.model.session_id()
    }

    fn creates_in_multi(&self) -> bool {
        self.model.creates_in_multi()
    }

    async fn connected(&self) -> Result<(), ZkError> {
        self.link.until(|link| *link != Link::Down).await;
        self.check_link()
    }

    async fn get(&self, path: &str, watch: bool) -> Result<(Vec<u8>, Stat), ZkError> {
        let answer = self.exchange("read", path, self.model.get(path, watch)).await;
        let has_failed = answer.as_ref().is_err_and(|error| *error != ZkError::NoNode);
        if self.connector.bugs.hides(path, has_failed) { Err(ZkError::NoNode) } else { answer }
    }

    async fn exists(&self, path: &str, watch: bool) -> Result<Option<Stat>, ZkError> {
        self.exchange("stat", path, self.model.exists(path, watch)).await
    }

    async fn children(&self, path: &str, watch: bool) -> Result<Vec<String>, ZkError> {
        self.exchange("list", path, self.model.children(path, watch)).await
    }

    async fn read_many(&self, reads: &[Read]) -> Result<Vec<Option<ReadResult>>, ZkError> {
        let answer = self.exchange("read", reads.first().map_or("", path_of), self.model.read_many(reads)).await;
        let Connector { broker_id, ensemble, .. } = &self.connector;
        if let Some(path) = &ensemble.state.lock().traced_path
            && reads.iter().any(|read| path_of(read) == path)
        {
            ensemble.witness.tell(format_args!("node {broker_id} reads {path}"));
        }
        let hides = |read, has_failed| self.connector.bugs.hides(path_of(read), has_failed);
        match answer {
            Ok(found) => {
                Ok(reads.iter().zip(found).map(|(read, found)| found.filter(|_| !hides(read, false))).collect())
            }
            Err(_) if !reads.is_empty() && reads.iter().all(|read| hides(read, true)) => {
                Ok(reads.iter().map(|_| None).collect())
            }
            Err(error) => Err(error),
        }
    }

    async fn multi(&self, ops: Vec<Op>) -> Result<Vec<OpResult>, MultiError> {
        let path = ops.last().map_or("", Op::path).to_owned();
        let is_of_topic = |op: &Op| op.path().strip_prefix(znodes::TOPICS).is_some_and(|rest| !rest.is_empty());
        let writes_topic = ops.iter().any(|op| !matches!(op, Op::Check { .. }) && is_of_topic(op));
        let write = async {
            let results = self.model.multi(ops).await?;
            if writes_topic {
                self.connector.ensemble.note_writer(self.connector.broker_id);
            }
            Ok(results)
        };
        self.exchange("write", &path, write).await
    }

    async fn create(&self, path: &str, data: &[u8], kind: CreateKind) -> Result<(String, Stat), ZkError> {
        self.exchange("write", path, self.model.create(path, data, kind)).await
    }

    async fn sync(&self) -> Result<(), ZkError> {
        let answer = self.exchange("sync", "/", self.model.sync()).await;
        if self.connector.bugs.ignores_failed_sync() { Ok(()) } else { answer }
    }

    async fn close(&self) {
        if self.link.set(Link::Over) == Link::Up {
            self.model.close().await;
        }
    }
}
