//! The real client: zookeeper-client behind [`Zk`].
//!
//! The five rules of `docs/decisions/zookeeper-clients.md` live here: one-shot watches only; one connection of the
//! library's at a time, and never its own reconnect; ZooKeeper 3.4 without creates in multis; a permit per operation in
//! flight and nothing sent while not connected; only the servers end a session.

mod access;
mod connection;
mod keeper;
mod login;
mod metrics;

use std::{
    collections::BTreeMap,
    hash::{BuildHasher as _, RandomState},
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    sync::{Semaphore, mpsc, watch},
    time::{Instant, sleep, timeout},
};
use zookeeper_client::{
    Client, Connector, CreateMode, Error, MultiReadResult, MultiWriteError, MultiWriteResult, OneshotWatcher,
    SessionInfo,
};

pub use self::{
    access::{Access, AccessError},
    login::prepare_kerberos,
    metrics::ClientMetrics,
};
use self::{
    connection::Connection,
    keeper::{Keeper, Link, NewWatch, Seen, Subject, seen},
    metrics::InFlight,
};
use crate::zk::{
    CreateKind, MultiError, Op, OpResult, Read, ReadResult, Stat, Zk, ZkConnector, ZkError, ZkEvents, read_singly,
};

/// Most operations in flight in one session.
const IN_FLIGHT_MAX: usize = 512;
/// Pause between two rounds through the ensemble's hosts. Kafka's client waits up to a second.
const ROUND_PAUSE: Duration = Duration::from_millis(250);
/// How long a host may take in the first round; in each further one it is twice as much, up to what the session allows.
const HOST_TIMEOUT: Duration = Duration::from_secs(1);
/// Longest wait for a session's end to be told.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
/// Longest wait for a server's answer to `srvr`.
const SRVR_TIMEOUT: Duration = Duration::from_secs(2);

/// How to reach an ensemble.
#[derive(Clone, Debug)]
pub struct Ensemble {
    /// `zookeeper.connect`: `host:port,host:port/chroot`.
    pub connect: String,
    /// `zookeeper.session.timeout.ms`.
    pub session_timeout: Duration,
    /// Who is connecting.
    pub access: Access,
    /// Where its sessions record their measurements.
    pub metrics: Arc<ClientMetrics>,
}

/// Why a round through the ensemble's hosts gave no connection.
enum RoundError {
    /// Another round would end the same way.
    Final(ZkError),
    Retriable(ZkError),
}

#[async_trait]
impl ZkConnector for Ensemble {
    async fn connect(&self) -> Result<(Arc<dyn Zk>, ZkEvents), ZkError> {
        self.new_session(true).await
    }
}

/// An ensemble in which nothing is created on connecting. If its chroot is missing, no znode is found.
#[derive(Clone, Debug)]
pub struct ExistingChroot(pub Ensemble);

#[async_trait]
impl ZkConnector for ExistingChroot {
    async fn connect(&self) -> Result<(Arc<dyn Zk>, ZkEvents), ZkError> {
        self.0.new_session(false).await
    }
}

impl Ensemble {
    #[expect(
        clippy::disallowed_methods,
        reason = "hold at most one event or watch per watch that was set, and the session's states"
    )]
    async fn new_session(&self, creates_chroot: bool) -> Result<(Arc<dyn Zk>, ZkEvents), ZkError> {
        let until = Some(Instant::now() + self.session_timeout);
        let asked_first = self.server_version().await;
        let mut before_3_5 = is_before_3_5(asked_first);
        let (mut client, mut connection) = self.open(before_3_5, None, until).await?;
        if asked_first.is_none() && is_before_3_5(self.server_version().await) {
            // No server was up when they were asked for their version, and now one is. A client learns its server's
            // version when it connects.
            before_3_5 = true;
            (client, connection) = self.open(before_3_5, None, until).await?;
        }
        if creates_chroot {
            connection.until(self.make_chroot(&client)).await.unwrap_or(Err(ZkError::NotConnected))?;
        }
        let session = client.session().clone();
        let link = Arc::new(watch::Sender::new(Link::Up(client, 1, connection.server.clone())));
        let (sender, events) = mpsc::unbounded_channel();
        let (new_watches, watches_set) = mpsc::unbounded_channel();
        let keeper = Keeper {
            ensemble: self.clone(),
            before_3_5,
            session: session.clone(),
            link: link.clone(),
            link_seen: link.subscribe(),
            events: sender,
            new_watches: watches_set,
            watches: BTreeMap::new(),
            n_watches: 0,
        };
        tokio::spawn(keeper.run(connection));
        let permits = Semaphore::new(IN_FLIGHT_MAX);
        let session = Session {
            session_id: session.id().0,
            before_3_5,
            link,
            new_watches,
            permits,
            access: self.access.clone(),
            metrics: self.metrics.clone(),
        };
        Ok((Arc::new(session), events))
    }

    /// None where only TLS is spoken: that began with 3.5.
    async fn server_version(&self) -> Option<(u32, u32)> {
        if self.access.tls.is_some() { None } else { server_version(self.hosts()).await }
    }

    fn hosts(&self) -> &str {
        self.connect.split('/').next().unwrap_or_default()
    }

    fn chroot(&self) -> Option<&str> {
        let start = self.connect.find('/')?;
        Some(&self.connect[start..]).filter(|chroot| *chroot != "/")
    }

    /// A connector of the library's that authenticates as this node.
    fn connector(&self) -> Connector {
        self.access.secure(Client::connector().with_session_timeout(self.session_timeout))
    }

    fn longest_host_timeout(&self) -> Duration {
        (self.session_timeout / 3).max(HOST_TIMEOUT)
    }

    /// A new session that ends with its first connection. Each host is tried once.
    pub(crate) async fn connect_once(&self) -> Result<(Client, Connection), ZkError> {
        let round = self.try_each_host(&self.connector(), self.longest_host_timeout()).await;
        round.map_err(|(RoundError::Final(error) | RoundError::Retriable(error))| error)
    }

    /// Connects to any host, in this session or in a new one. Goes round until one answers, the session turns out to be over, or it
    /// is too late.
    async fn open(
        &self,
        before_3_5: bool,
        session: Option<&SessionInfo>,
        until: Option<Instant>,
    ) -> Result<(Client, Connection), ZkError> {
        let mut connector = self.connector();
        if before_3_5 {
            connector = connector.with_server_version(3, 4, 14);
        }
        if let Some(session) = session {
            connector = connector.with_session(session.clone());
        }
        let mut time_limit = HOST_TIMEOUT;
        loop {
            match self.try_each_host(&connector, time_limit).await {
                Ok(opened) => return Ok(opened),
                Err(RoundError::Retriable(_)) if until.is_none_or(|until| Instant::now() < until) => {}
                Err(RoundError::Final(error) | RoundError::Retriable(error)) => return Err(error),
            }
            sleep(ROUND_PAUSE).await;
            time_limit = (time_limit * 2).min(self.longest_host_timeout());
        }
    }

    /// Tries the hosts in random order, each for at most `time_limit`.
    async fn try_each_host(
        &self,
        connector: &Connector,
        time_limit: Duration,
    ) -> Result<(Client, Connection), RoundError> {
        let mut hosts: Vec<&str> = self.hosts().split(',').collect();
        let random = RandomState::new();
        hosts.sort_by_cached_key(|host| random.hash_one(host));
        let mut failure = ZkError::NotConnected;
        for host in hosts {
            let attempt = timeout(time_limit, Connection::open(connector.clone(), host, &self.access)).await;
            match attempt.inspect(|opened| self.metrics.count_attempt(opened.as_ref().err())) {
                Ok(Ok((client, connection))) => {
                    let client = self.enter_chroot(client).map_err(RoundError::Final)?;
                    return Ok((client, connection));
                }
                Ok(Err(error @ (Error::SessionExpired | Error::AuthFailed | Error::BadArguments(_)))) => {
                    return Err(RoundError::Final(classify(error)));
                }
                Ok(Err(error)) => failure = classify(error),
                Err(_) => {}
            }
        }
        Err(RoundError::Retriable(failure))
    }

    fn enter_chroot(&self, client: Client) -> Result<Client, ZkError> {
        let Some(chroot) = self.chroot() else { return Ok(client) };
        client.chroot(chroot.to_owned()).map_err(|_| ZkError::Refused(format!("{chroot} is not a valid chroot path")))
    }

    /// Creates the chroot if it is missing, without touching a parent that exists.
    async fn make_chroot(&self, client: &Client) -> Result<(), ZkError> {
        let Some(chroot) = self.chroot() else { return Ok(()) };
        let outside =
            client.clone().chroot("/").map_err(|_| ZkError::Refused("/ is not a valid chroot path".to_owned()))?;
        if outside.check_stat(chroot).await.map_err(classify)?.is_none() {
            outside
                .mkdir(chroot, &CreateMode::Persistent.with_acls(self.access.acls(chroot)))
                .await
                .map_err(classify)?;
        }
        Ok(())
    }
}

/// A server that does not report its version counts as newer, because `srvr` can be disabled only from 3.5 on.
fn is_before_3_5(version: Option<(u32, u32)>) -> bool {
    version.is_some_and(|version| version < (3, 5))
}

/// The ensemble's (major, minor) version by `srvr`; none if no server says, as while none serves.
async fn server_version(hosts: &str) -> Option<(u32, u32)> {
    for host in hosts.split(',') {
        let ask = async {
            let mut stream = tokio::net::TcpStream::connect(host).await.ok()?;
            stream.write_all(b"srvr").await.ok()?;
            let mut answer = Vec::new();
            stream.take(4096).read_to_end(&mut answer).await.ok()?;
            let answer = String::from_utf8_lossy(&answer).into_owned();
            let version = answer.strip_prefix("Zookeeper version: ")?.to_owned();
            let mut numbers = version.split(['.', '-', ',']).map_while(|number| number.parse().ok());
            Some((numbers.next()?, numbers.next()?))
        };
        if let Ok(Some(version)) = tokio::time::timeout(SRVR_TIMEOUT, ask).await {
            return Some(version);
        }
    }
    None
}

/// What an error says about the operation: a definite answer of the server, or nothing. The client's enum grows, so
/// everything unknown is *outcome unknown*.
pub fn classify(error: Error) -> ZkError {
    match error {
        Error::NoNode => ZkError::NoNode,
        Error::NodeExists => ZkError::NodeExists,
        Error::BadVersion => ZkError::BadVersion,
        Error::NotEmpty => ZkError::NotEmpty,
        Error::NoAuth
        | Error::NoChildrenForEphemerals
        | Error::InvalidAcl
        | Error::QuotaExceeded
        | Error::NotReadOnly
        | Error::Unimplemented
        | Error::MarshallingError
        | Error::NoHosts
        | Error::AuthFailed
        | Error::BadArguments(_) => ZkError::Refused(error.to_string()),
        Error::SessionExpired | Error::ClientClosed => ZkError::SessionOver,
        // Refused because the session has another connection by now.
        Error::SessionMoved => ZkError::NotConnected,
        // The server was too busy and dropped the request unprocessed. Unlike a refusal, that says nothing about any other request.
        Error::Throttled => {
            tracing::warn!("ZooKeeper is overloaded and has dropped a request (throttledOpWaitTime)");
            ZkError::NotConnected
        }
        other => ZkError::Unknown(other.to_string()),
    }
}

/// One session, through all its connections.
struct Session {
    session_id: i64,
    before_3_5: bool,
    link: Arc<watch::Sender<Link>>,
    new_watches: mpsc::UnboundedSender<NewWatch>,
    permits: Semaphore,
    access: Access,
    metrics: Arc<ClientMetrics>,
}

impl Drop for Session {
    fn drop(&mut self) {
        self.link.send_replace(Link::Over);
    }
}

impl Session {
    /// Waits until another request may be sent. Returns the present connection's client, and its number.
    async fn begin_request(&self) -> Result<(Client, u64, InFlight<'_>), ZkError> {
        let _permit = self.permits.acquire().await.expect("never closed");
        match &*self.link.borrow() {
            Link::Up(client, number, _) => {
                Ok((client.clone(), *number, InFlight { _permit, metrics: &self.metrics, sent_at: Instant::now() }))
            }
            Link::Down => Err(ZkError::NotConnected),
            Link::Over => Err(ZkError::SessionOver),
        }
    }

    /// The number of the present connection, if its server takes many reads in one request.
    async fn reads_many(&self) -> Option<u64> {
        let (number, server) = match &*self.link.borrow() {
            Link::Up(_, number, server) => (*number, server.clone()),
            Link::Down | Link::Over => return None,
        };
        server.reads_many().await.then_some(number)
    }

    fn watched(&self, connection: u64, subject: Subject, path: &str, seen: Seen, watcher: OneshotWatcher) {
        // This fails only if the keeper has ended. The session is then over, and that was reported.
        let _ = self.new_watches.send(NewWatch { subject, path: path.to_owned(), seen, watcher, connection });
    }
}

#[async_trait]
impl Zk for Session {
    fn session_id(&self) -> i64 {
        self.session_id
    }

    fn creates_in_multi(&self) -> bool {
        !self.before_3_5
    }

    async fn connected(&self) -> Result<(), ZkError> {
        let mut link = self.link.subscribe();
        let link = link.wait_for(|link| !matches!(link, Link::Down)).await;
        if link.is_ok_and(|link| matches!(*link, Link::Up(..))) { Ok(()) } else { Err(ZkError::SessionOver) }
    }

    async fn get(&self, path: &str, watch: bool) -> Result<(Vec<u8>, Stat), ZkError> {
        let (client, connection, _in_flight) = self.begin_request().await?;
        if !watch {
            let (data, stat) = client.get_data(path).await.map_err(classify)?;
            return Ok((data, stat_of(&stat)));
        }
        let (data, stat, watcher) = client.get_and_watch_data(path).await.map_err(classify)?;
        self.watched(connection, Subject::Data, path, seen(Subject::Data, &stat), watcher);
        Ok((data, stat_of(&stat)))
    }

    async fn exists(&self, path: &str, watch: bool) -> Result<Option<Stat>, ZkError> {
        let (client, connection, _in_flight) = self.begin_request().await?;
        if !watch {
            let stat = client.check_stat(path).await.map_err(classify)?;
            return Ok(stat.as_ref().map(stat_of));
        }
        let (stat, watcher) = client.check_and_watch_stat(path).await.map_err(classify)?;
        let found = stat.as_ref().and_then(|stat| seen(Subject::Data, stat));
        self.watched(connection, Subject::Data, path, found, watcher);
        Ok(stat.as_ref().map(stat_of))
    }

    async fn children(&self, path: &str, watch: bool) -> Result<Vec<String>, ZkError> {
        let (client, connection, _in_flight) = self.begin_request().await?;
        let mut names = if watch {
            let (names, stat, watcher) = client.get_and_watch_children(path).await.map_err(classify)?;
            self.watched(connection, Subject::Children, path, seen(Subject::Children, &stat), watcher);
            names
        } else {
            client.list_children(path).await.map_err(classify)?
        };
        names.sort();
        Ok(names)
    }

    async fn read_many(&self, reads: &[Read]) -> Result<Vec<Option<ReadResult>>, ZkError> {
        // A claim reads one znode, and must not wait for the server to say its version.
        let connection = if reads.len() > 1 { self.reads_many().await } else { None };
        let Some(connection) = connection else { return read_singly(self, reads).await };
        let (client, present, _in_flight) = self.begin_request().await?;
        if present != connection {
            return Err(ZkError::NotConnected);
        }
        let answers = {
            let mut reader = client.new_multi_reader();
            for read in reads {
                let added = match read {
                    Read::Data(path) => reader.add_get_data(path),
                    Read::Children(path) => reader.add_get_children(path),
                };
                added.map_err(classify)?;
            }
            reader.commit()
        };
        match answers.await {
            Ok(answers) => answers.into_iter().map(found_of).collect(),
            // Behind one address there are several servers, and another one said its version. This one drops the connection.
            Err(Error::Unimplemented) => Err(ZkError::NotConnected),
            Err(error) => Err(classify(error)),
        }
    }

    async fn multi(&self, ops: Vec<Op>) -> Result<Vec<OpResult>, MultiError> {
        let (client, _, _in_flight) = self.begin_request().await?;
        let commit = {
            let mut writer = client.new_multi_writer();
            for op in &ops {
                add_op(&mut writer, op, &self.access).map_err(classify)?;
            }
            writer.commit()
        };
        let results = commit.await.map_err(|error| match error {
            MultiWriteError::RequestFailed { source } => classify(source).into(),
            MultiWriteError::OperationFailed { index, source } => {
                MultiError { failed_op: Some(index), error: classify(source) }
            }
        })?;
        Ok(results.into_iter().map(result_of).collect())
    }

    async fn create(&self, path: &str, data: &[u8], kind: CreateKind) -> Result<(String, Stat), ZkError> {
        let (client, _, _in_flight) = self.begin_request().await?;
        let options = mode_of(kind).with_acls(self.access.acls(path));
        let (stat, sequence) = client.create(path, data, &options).await.map_err(classify)?;
        let path = match kind {
            CreateKind::PersistentSequential => format!("{path}{sequence}"),
            CreateKind::Persistent | CreateKind::Ephemeral => path.to_owned(),
        };
        Ok((path, stat_of_created(&stat)))
    }

    async fn sync(&self) -> Result<(), ZkError> {
        let (client, _, _in_flight) = self.begin_request().await?;
        client.sync("/").await.map_err(classify)
    }

    async fn close(&self) {
        self.link.send_replace(Link::Over);
        // Without this wait, a process that exits next would not have told the servers, and its ephemeral znodes would
        // stay until the session expires.
        let _ = timeout(CLOSE_TIMEOUT, self.link.closed()).await;
    }
}

fn add_op(writer: &mut zookeeper_client::MultiWriter<'_>, op: &Op, access: &Access) -> Result<(), Error> {
    match op {
        Op::Check { path, zk_version } => writer.add_check_version(path, *zk_version),
        Op::Create { path, data, kind } => writer.add_create(path, data, &mode_of(*kind).with_acls(access.acls(path))),
        Op::SetData { path, data, expected } => writer.add_set_data(path, data, *expected),
        Op::Delete { path, expected } => writer.add_delete(path, *expected),
    }
}

fn mode_of(kind: CreateKind) -> CreateMode {
    match kind {
        CreateKind::Persistent => CreateMode::Persistent,
        CreateKind::Ephemeral => CreateMode::Ephemeral,
        CreateKind::PersistentSequential => CreateMode::PersistentSequential,
    }
}

fn result_of(result: MultiWriteResult) -> OpResult {
    match result {
        MultiWriteResult::Check => OpResult::Checked,
        MultiWriteResult::Delete => OpResult::Deleted,
        MultiWriteResult::Create { path, stat } => OpResult::Created(path, stat_of_created(&stat)),
        MultiWriteResult::SetData { stat } => OpResult::Set(stat_of(&stat)),
        other => unreachable!("a multi holds only the operations of add_op: {other:?}"),
    }
}

fn found_of(result: MultiReadResult) -> Result<Option<ReadResult>, ZkError> {
    match result {
        MultiReadResult::Data { data, stat } => Ok(Some(ReadResult::Data(data, stat_of(&stat)))),
        MultiReadResult::Children { mut children } => {
            children.sort();
            Ok(Some(ReadResult::Children(children)))
        }
        MultiReadResult::Error { err: Error::NoNode } => Ok(None),
        MultiReadResult::Error { err } => Err(classify(err)),
        other => unreachable!("read_many asks for data and children: {other:?}"),
    }
}

/// Servers before 3.9 answer a create in a multi with an invalid Stat, 3.4 every create; a fresh znode has version 0.
fn stat_of_created(stat: &zookeeper_client::Stat) -> Stat {
    if stat.is_invalid() { Stat { czxid: -1, mzxid: -1, ..Stat::default() } } else { stat_of(stat) }
}

fn stat_of(stat: &zookeeper_client::Stat) -> Stat {
    Stat {
        czxid: stat.czxid,
        mzxid: stat.mzxid,
        mtime_ms: stat.mtime,
        zk_version: stat.version,
        children_version: stat.cversion,
        ephemeral_owner: stat.ephemeral_owner,
        ctime_ms: stat.ctime,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_server_s_answer_is_definite() {
        for error in [Error::ConnectionLoss, Error::Timeout, Error::RuntimeInconsistent, Error::UnexpectedErrorCode(-7)]
        {
            assert!(!classify(error).is_definite());
        }
        for error in [Error::SessionExpired, Error::ClientClosed] {
            assert_eq!(classify(error), ZkError::SessionOver);
        }
        for error in [Error::NoNode, Error::BadVersion, Error::NodeExists, Error::NotEmpty, Error::NoAuth] {
            assert!(classify(error).is_definite());
        }
    }

    /// After a refused claim, a rollback no longer waits for earlier claims that may still be on their way.
    #[test]
    fn a_throttled_claim_is_tried_again_and_does_not_count_as_refused() {
        let error = classify(Error::Throttled);
        assert!(error.is_definite());
        assert!(matches!(crate::mirror::claim_error(error), kedge_metadata_store::ClaimError::Unavailable(_)));
    }

    #[test]
    fn a_chroot_follows_the_last_host() {
        let ensemble = |connect: &str| Ensemble {
            metrics: Arc::default(),
            connect: connect.to_owned(),
            session_timeout: Duration::from_secs(6),
            access: Access::default(),
        };
        assert_eq!(ensemble("a:1,b:2/x/y").hosts(), "a:1,b:2");
        assert_eq!(ensemble("a:1,b:2/x/y").chroot(), Some("/x/y"));
        assert_eq!(ensemble("a:1").chroot(), None);
        assert_eq!(ensemble("a:1/").chroot(), None);
    }
}
