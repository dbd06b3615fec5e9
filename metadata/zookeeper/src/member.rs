//! [`ZooKeeperMember`]: what a ZooKeeper-mode broker does in ZooKeeper without being the controller.
//!
//! A task owns the session. When that ends, the task opens another and sends [`Notice::SessionRenewed`]. The broker
//! then registers again, and is sent the controller and all configs again.

mod configs;
mod isr_memberships;
mod old_controller;
mod permissions;
mod registration;
mod writes;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use kedge_metadata_state::{
    BrokerId, Record,
    image::{ConfigResource, SecurityImage},
    records::{ConfigRecord, MetadataRecord},
};
use kedge_metadata_store::{
    BadContent, CommitError, ConsumerPartition, ControllerZnode, EntityConfigs, IsrMemberships, LeaderAndIsr, Member,
    MemberError, Notice, Notices, Outcome, Registration, StoredTopicId, Unit,
};
use tokio::{
    sync::{mpsc, oneshot},
    time::{Instant, sleep_until},
};

use crate::{
    consumer_offsets,
    notices::Handled,
    numbers,
    reader::{Reader, WatchedPaths},
    security, takeover,
    tasks::answer,
    topic_ids,
    tree::{self, Tree},
    zk::{CreateKind, Op, OpResult, Read, Zk, ZkConnector, ZkError, ZkEvent, ZkEvents},
    znodes::{self, Subject},
};

/// Pause between attempts.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// How long configs wait for the broker to register. The cluster takes it for dead until then.
const REGISTRATION_FIRST: Duration = Duration::from_secs(1);
/// Longest wait for a session before a call says that ZooKeeper is unavailable.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// Topics or brokers that are read in one call, so that each call ends well within [`CALL_TIMEOUT`].
const ENTITIES_PER_CALL: usize = 5_000;

/// A broker's own access to ZooKeeper, in a session of its own.
#[derive(Debug)]
pub struct ZooKeeperMember {
    commands: mpsc::Sender<Command>,
}

enum Command {
    Register(Registration, oneshot::Sender<Result<i64, MemberError>>),
    CheckIdIsFree(Registration, oneshot::Sender<Result<(), MemberError>>),
    ClusterId(Option<String>, oneshot::Sender<Result<Option<String>, MemberError>>),
    Notices(oneshot::Sender<Notices>),
    Security(oneshot::Sender<Result<Arc<SecurityImage>, MemberError>>),
    CurrentSecurity(bool, oneshot::Sender<Result<Arc<SecurityImage>, MemberError>>),
    Configs(Vec<ConfigResource>, oneshot::Sender<Result<Vec<EntityConfigs>, MemberError>>),
    Controller(oneshot::Sender<Result<ControllerZnode, MemberError>>),
    /// For a call that needs only the session.
    Session(oneshot::Sender<Option<Arc<dyn Zk>>>),
    Write(Vec<Unit>, oneshot::Sender<Result<Vec<Outcome>, CommitError>>),
}

impl ZooKeeperMember {
    /// Starts the member's task, which opens a session at once. It ends, and closes the session, with the last handle.
    pub fn open(connector: Arc<dyn ZkConnector>) -> ZooKeeperMember {
        ZooKeeperMember::open_after(connector, BTreeSet::new(), None)
    }

    /// The same for a broker that remembers sessions of its processes before this one, and may know its cluster.
    pub fn open_after(
        connector: Arc<dyn ZkConnector>,
        former_sessions: BTreeSet<i64>,
        own_cluster_id: Option<String>,
    ) -> ZooKeeperMember {
        let (commands, receiver) = mpsc::channel(64);
        let actor = Actor {
            connector,
            session: None,
            old_sessions: BTreeSet::new(),
            former_sessions,
            own_cluster_id,
            watches: WatchedPaths::default(),
            shadow: Tree::new(),
            notices: Handled::default(),
            security: None,
            unreadable: Vec::new(),
            is_registered: false,
            pass_due: None,
            security_due: None,
            streams: Vec::new(),
            position: 0,
            config_reads: 0,
        };
        tokio::spawn(actor.run(receiver));
        ZooKeeperMember { commands }
    }

    /// Fails as [`Member::register`] would if another process is registered under this broker's id. Writes nothing.
    pub async fn check_id_is_free(&self, registration: Registration) -> Result<(), MemberError> {
        self.ask(|reply| Command::CheckIdIsFree(registration, reply)).await?
    }

    /// The ISRs that name an unregistered broker. None while a quorum holds `/controller`: ZooKeeper may then be out of date.
    /// With an `earlier` result, only its partitions are read again.
    pub async fn isr_memberships(
        &self,
        broker_id: BrokerId,
        earlier: Option<&IsrMemberships>,
    ) -> Result<Option<IsrMemberships>, MemberError> {
        // No time limit: the first read grows with the cluster.
        isr_memberships::read(&self.session().await?, broker_id, earlier).await
    }

    async fn session(&self) -> Result<Arc<dyn Zk>, MemberError> {
        self.ask(Command::Session).await?.ok_or(ZkError::SessionOver).map_err(MemberError::from)
    }

    async fn ask<T>(&self, command: impl FnOnce(oneshot::Sender<T>) -> Command) -> Result<T, MemberError> {
        let (reply, answer) = oneshot::channel();
        let asked = async {
            self.commands.send(command(reply)).await.ok()?;
            answer.await.ok()
        };
        let answered = tokio::time::timeout(CALL_TIMEOUT, asked).await;
        answered.ok().flatten().ok_or_else(|| MemberError::Unavailable("no ZooKeeper session".to_owned()))
    }

    /// Does something in the present session, beside the member's task.
    async fn in_session<T, F: Future<Output = Result<T, MemberError>>>(
        &self,
        act: impl FnOnce(Arc<dyn Zk>) -> F,
    ) -> Result<T, MemberError> {
        let zk = self.session().await?;
        let done = tokio::time::timeout(CALL_TIMEOUT, act(zk)).await;
        done.unwrap_or_else(|_| Err(MemberError::Unavailable(format!("no response within {CALL_TIMEOUT:?}"))))
    }
}

/// Makes sure that the znodes exist which every broker relies on (`KafkaZkClient.createTopLevelPaths`).
pub async fn create_top_level(zk: &dyn Zk) -> Result<(), ZkError> {
    let is_here = |path: &&str| !(zk.has_separate_acls() && znodes::is_of_acls(path));
    let paths: Vec<&str> = znodes::TOP_LEVEL.into_iter().filter(is_here).collect();
    create_missing(zk, &paths).await
}

/// Makes sure that znodes exist; parents stand first.
pub(crate) async fn create_missing(zk: &dyn Zk, paths: &[&str]) -> Result<(), ZkError> {
    let reads: Vec<Read> = paths.iter().map(|path| Read::Data((*path).to_owned())).collect();
    for (path, found) in paths.iter().zip(zk.read_many(&reads).await?) {
        while found.is_none() {
            match zk.create(path, &[], CreateKind::Persistent).await {
                Ok(_) | Err(ZkError::NodeExists) => break,
                // Created or not: the second attempt tells, once the connection is back.
                Err(ZkError::Unknown(_)) => {}
                Err(error) => return Err(error),
            }
        }
    }
    Ok(())
}

/// The next number for a broker without an id (`KafkaZkClient.generateBrokerSequenceId`), from 1. A number whose
/// response was lost stays unused.
pub async fn next_broker_sequence(zk: &dyn Zk) -> Result<i32, ZkError> {
    create_top_level(zk).await?;
    let written = zk.multi(vec![Op::set(znodes::BROKER_SEQUENCE, Vec::new(), None)]).await;
    match written.map_err(|failed| failed.error)?.first() {
        Some(OpResult::Set(stat)) => Ok(stat.zk_version),
        other => Err(ZkError::Unknown(format!("{}: unexpected response {other:?}", znodes::BROKER_SEQUENCE))),
    }
}

#[async_trait]
impl Member for ZooKeeperMember {
    async fn register(&self, registration: Registration) -> Result<i64, MemberError> {
        self.ask(|reply| Command::Register(registration, reply)).await?
    }

    async fn cluster_id(&self, proposed: Option<&str>) -> Result<Option<String>, MemberError> {
        self.ask(|reply| Command::ClusterId(proposed.map(str::to_owned), reply)).await?
    }

    async fn notices(&self) -> Result<Notices, MemberError> {
        self.ask(Command::Notices).await
    }

    async fn security(&self) -> Result<Arc<SecurityImage>, MemberError> {
        self.ask(Command::Security).await?
    }

    async fn current_security(&self, needs_acls: bool) -> Result<Arc<SecurityImage>, MemberError> {
        self.ask(|reply| Command::CurrentSecurity(needs_acls, reply)).await?
    }

    async fn configs(&self, resources: Vec<ConfigResource>) -> Result<Vec<EntityConfigs>, MemberError> {
        let mut configs = Vec::with_capacity(resources.len());
        for chunk in resources.chunks(ENTITIES_PER_CALL) {
            configs.extend(self.ask(|reply| Command::Configs(chunk.to_vec(), reply)).await??);
        }
        Ok(configs)
    }

    async fn controller(&self) -> Result<ControllerZnode, MemberError> {
        self.ask(Command::Controller).await?
    }

    async fn consumer_offset(&self, partition: &ConsumerPartition) -> Result<Option<i64>, MemberError> {
        self.in_session(|zk| async move { numbers::read(&*zk, &consumer_offsets::path(partition)?).await }).await
    }

    async fn set_consumer_offset(&self, partition: &ConsumerPartition, offset: i64) -> Result<(), MemberError> {
        self.in_session(|zk| async move { numbers::write(&*zk, &consumer_offsets::path(partition)?, offset).await })
            .await
    }

    async fn last_broker_epoch(&self, broker_id: BrokerId) -> Result<Option<i64>, MemberError> {
        self.in_session(|zk| async move { numbers::read(&*zk, &znodes::last_broker_epoch(broker_id)).await }).await
    }

    async fn set_last_broker_epoch(&self, broker_id: BrokerId, broker_epoch: i64) -> Result<(), MemberError> {
        let path = &znodes::last_broker_epoch(broker_id);
        self.in_session(|zk| async move { numbers::write(&*zk, path, broker_epoch).await }).await
    }

    async fn log_dir_failed(&self, broker_id: BrokerId) -> Result<(), MemberError> {
        let (path, notice) = (znodes::LOG_DIR_NOTICE_PREFIX, znodes::encode_log_dir_notice(broker_id));
        let create = |zk: Arc<dyn Zk>| async move {
            zk.create(path, &notice, CreateKind::PersistentSequential).await.map_err(MemberError::from)
        };
        self.in_session(create).await.map(drop)
    }

    async fn depose(&self, broker_id: BrokerId) -> Result<(), MemberError> {
        self.in_session(|zk| async move { takeover::depose(&*zk, broker_id).await.map_err(MemberError::from) }).await
    }

    async fn broker_configs(&self) -> Result<Vec<Record>, MemberError> {
        let read = |zk| async move {
            let mut found = Tree::new();
            let read = Reader { zk: &zk, watches: None }.read_children(&mut found, znodes::BROKER_CONFIGS).await;
            read.map(|_| found).map_err(MemberError::from)
        };
        let found = self.in_session(read).await?;
        let mut records = Vec::new();
        for (path, _) in found.iter() {
            let Some(resource) = path.strip_prefix("/config/").and_then(znodes::config_resource) else { continue };
            match tree::read_config(&found, &resource) {
                Ok(config) => {
                    records.extend(config.into_iter().map(|(key, value)| config_record(&resource, &key, Some(value))))
                }
                Err(problem) => tracing::error!(path, %problem, "ignoring a config znode that cannot be decoded"),
            }
        }
        Ok(records)
    }

    async fn topic_names(&self) -> Result<BTreeSet<String>, MemberError> {
        self.in_session(|zk| async move {
            zk.sync().await?;
            let mut names: BTreeSet<String> = zk.children(znodes::TOPICS, false).await?.into_iter().collect();
            for deleted in zk.children(znodes::DELETE_TOPICS, false).await? {
                names.remove(&deleted);
            }
            Ok(names)
        })
        .await
    }

    async fn topic_ids(&self, topic_names: Vec<String>) -> Result<BTreeMap<String, StoredTopicId>, MemberError> {
        let mut ids = BTreeMap::new();
        for chunk in topic_names.chunks(ENTITIES_PER_CALL) {
            let read = |zk: Arc<dyn Zk>| async move {
                zk.sync().await?;
                topic_ids::read(&zk, chunk).await.map_err(MemberError::from)
            };
            ids.extend(self.in_session(read).await?);
        }
        Ok(ids)
    }

    async fn change_isrs(&self, proposed: Vec<LeaderAndIsr>) -> Result<Vec<Option<LeaderAndIsr>>, MemberError> {
        self.in_session(|zk| async move { old_controller::change_isrs(&*zk, &proposed).await }).await
    }

    async fn take_producer_ids(&self, broker_id: BrokerId) -> Result<Range<i64>, MemberError> {
        self.in_session(|zk| async move { old_controller::take_producer_ids(&*zk, broker_id).await }).await
    }

    async fn write(&self, units: Vec<Unit>) -> Result<Vec<Outcome>, CommitError> {
        // No time limit: giving up on a write would not cancel it.
        answer(&self.commands, |reply| Command::Write(units, reply)).await
    }
}

struct Actor {
    connector: Arc<dyn ZkConnector>,
    session: Option<(Arc<dyn Zk>, ZkEvents)>,
    /// Sessions of this process that ended. Their ephemerals may outlive them on the servers.
    old_sessions: BTreeSet<i64>,
    /// Sessions of processes of this broker before this one. Whether such a process still lives only its session's end tells.
    former_sessions: BTreeSet<i64>,
    /// From `meta.properties`.
    own_cluster_id: Option<String>,
    watches: WatchedPaths,
    /// `/controller`, as last read.
    shadow: Tree,
    notices: Handled,
    /// ACLs, quotas, users and tokens as last told; none before that.
    security: Option<Arc<SecurityImage>>,
    /// What cannot be read of them, as last told.
    unreadable: Vec<BadContent>,
    /// The broker has registered in this session.
    is_registered: bool,
    /// When everything has to be read: for a new stream, or because a watch or a read was lost.
    pass_due: Option<Instant>,
    /// When ACLs and users are read again, after a read that failed.
    security_due: Option<Instant>,
    streams: Vec<mpsc::UnboundedSender<Notice>>,
    position: i64,
    /// See [`EntityConfigs::read_number`].
    config_reads: u64,
}

impl Actor {
    async fn run(mut self, mut commands: mpsc::Receiver<Command>) {
        let mut told = None;
        loop {
            if self.session.is_none() {
                // Commands wait meanwhile. Their callers have their own timeouts.
                match self.connector.connect().await {
                    Ok(session) => {
                        told = None;
                        self.session_opened(session).await;
                    }
                    Err(error) => {
                        if told.as_ref() != Some(&error) {
                            tracing::warn!(%error, "cannot open a ZooKeeper session; retrying");
                            told = Some(error);
                        }
                        tokio::time::sleep(RETRY_PAUSE).await;
                    }
                }
                if commands.is_closed() && commands.is_empty() {
                    break;
                }
                continue;
            }
            let (_, events) = self.session.as_mut().expect("checked above");
            let (pass_due, security_due) = (self.pass_due, self.security_due);
            tokio::select! {
                command = commands.recv() => match command {
                    Some(command) => self.handle(command).await,
                    None => break,
                },
                event = events.recv() => self.handle_event(event.unwrap_or(ZkEvent::SessionOver)).await,
                () = sleep_until(pass_due.unwrap_or_else(Instant::now)), if pass_due.is_some() => self.catch_up().await,
                () = sleep_until(security_due.unwrap_or_else(Instant::now)), if security_due.is_some() => {
                    self.follow_security().await;
                }
            }
        }
        if let Some((zk, _)) = self.session {
            zk.close().await;
        }
    }

    fn zk(&self) -> Result<Arc<dyn Zk>, ZkError> {
        self.session.as_ref().map(|(zk, _)| zk.clone()).ok_or(ZkError::SessionOver)
    }

    async fn session_opened(&mut self, session: (Arc<dyn Zk>, ZkEvents)) {
        let is_renewal = !self.old_sessions.is_empty();
        self.session = Some(session);
        self.watches.clear();
        if is_renewal {
            self.tell(Notice::SessionRenewed);
            self.is_registered = false;
            self.read_all_soon();
        }
    }

    async fn handle_event(&mut self, event: ZkEvent) {
        match event {
            ZkEvent::Changed(path) => {
                self.watches.fired(&path);
                if self.streams.is_empty() {
                    return;
                }
                let read = match path.as_str() {
                    znodes::CONTROLLER => self.read_controller().await,
                    root if znodes::ACLS.contains(&root) => return self.follow_security().await,
                    list if znodes::NOTICES.contains(&list) => self.read_changes(list).await,
                    _ => Ok(()),
                };
                if let Err(error) = read {
                    tracing::debug!(%error, path, "cannot read a changed znode; retrying");
                    self.pass_due = Some(Instant::now());
                }
            }
            ZkEvent::Connected(connected) => {
                self.tell(Notice::Connected(connected));
                // The watches continue on the next connection. The controller is reported again, because it was in
                // doubt meanwhile.
                self.shadow.remove("/");
                if connected && !self.streams.is_empty() {
                    let read = self.read_controller().await;
                    self.follow_security().await;
                    self.pass_due = self.pass_due.or(read.is_err().then(Instant::now));
                }
            }
            ZkEvent::SessionOver => {
                if let Some((zk, _)) = self.session.take() {
                    self.old_sessions.insert(zk.session_id());
                }
            }
        }
    }

    async fn handle(&mut self, command: Command) {
        match command {
            Command::Register(registration, reply) => {
                let result = self.register(&registration).await;
                self.is_registered |= result.is_ok();
                let _ = reply.send(result);
                self.pass_due = self.pass_due.map(|_| Instant::now());
            }
            Command::CheckIdIsFree(registration, reply) => {
                let _ = reply.send(self.check_id_is_free(&registration).await);
            }
            Command::ClusterId(proposed, reply) => {
                let result = self.cluster_id(proposed.as_deref()).await;
                let _ = reply.send(result);
            }
            Command::Notices(reply) => {
                let (sender, notices) = Notices::channel();
                // The new stream hears everything.
                self.shadow = Tree::new();
                self.security = None;
                self.streams.push(sender);
                // The controller is reported at once. The configs follow later, because reading those of many topics
                // can take longer than a call may.
                let _ = self.read_controller().await;
                let _ = reply.send(notices);
                self.read_all_soon();
            }
            Command::Security(reply) => {
                let read = self.read_security().await.map_err(MemberError::from);
                let _ = reply.send(read.map(|()| self.security.clone().unwrap_or_default()));
            }
            Command::CurrentSecurity(needs_acls, reply) => {
                let _ = reply.send(self.current_security(needs_acls).await.map_err(MemberError::from));
            }
            Command::Configs(resources, reply) => {
                let read = self.read_configs(resources).await.map_err(MemberError::from);
                let has_failed = read.is_err();
                // The caller may go on without the configs of topics that it does not host. A notice brings them later.
                if reply.send(read).is_err() || has_failed {
                    self.read_all_soon();
                }
            }
            Command::Controller(reply) => {
                let _ = reply.send(self.controller().await);
            }
            Command::Session(reply) => {
                let _ = reply.send(self.zk().ok());
            }
            Command::Write(units, reply) => {
                let result = self.write(units).await;
                let _ = reply.send(result);
            }
        }
    }

    async fn cluster_id(&mut self, proposed: Option<&str>) -> Result<Option<String>, MemberError> {
        let zk = self.zk()?;
        loop {
            match zk.get(znodes::CLUSTER_ID, false).await {
                Ok((data, _)) => {
                    let bad = |problem| MemberError::Bad(format!("{}: {problem}", znodes::CLUSTER_ID));
                    let found = znodes::decode_cluster_id(&data).map_err(bad)?;
                    if self.own_cluster_id.as_ref().is_none_or(|own| *own == found) {
                        create_top_level(&*zk).await?;
                    }
                    return Ok(Some(found));
                }
                Err(ZkError::NoNode) => {}
                Err(error) => return Err(error.into()),
            }
            let Some(proposed) = proposed else { return Ok(None) };
            create_top_level(&*zk).await?;
            // Many brokers may try; the one that is first decides for all.
            match zk.create(znodes::CLUSTER_ID, &znodes::encode_cluster_id(proposed), CreateKind::Persistent).await {
                Ok(_) | Err(ZkError::NodeExists | ZkError::Unknown(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }

    // ---- notices ------------------------------------------------------------------------------------------------------

    fn read_all_soon(&mut self) {
        let head_start = if self.is_registered { Duration::ZERO } else { REGISTRATION_FIRST };
        self.pass_due = Some(Instant::now() + head_start);
    }

    /// Reads everything and sends it as notices. A pass that fails is made again; after the session's end, in the next one.
    async fn catch_up(&mut self) {
        self.pass_due = None;
        if self.streams.is_empty() {
            return;
        }
        let read = match self.read_controller().await {
            Ok(()) => self.read_all_configs().await,
            Err(error) => Err(error),
        };
        if let Err(error) = read {
            tracing::debug!(%error, "cannot read the configs from ZooKeeper; retrying");
            self.pass_due = Some(Instant::now() + RETRY_PAUSE);
        }
    }

    async fn read_controller(&mut self) -> Result<(), ZkError> {
        let zk = self.zk()?;
        let before = self.shadow.get(znodes::CONTROLLER).cloned();
        let is_first = !self.shadow.contains("/");
        let mut reader = Reader { zk: &zk, watches: Some(&mut self.watches) };
        reader.read_paths(&mut self.shadow, &[(znodes::CONTROLLER.to_owned(), true)]).await?;
        if is_first || before.as_ref() != self.shadow.get(znodes::CONTROLLER) {
            // The root stands for "the controller has been told once".
            self.shadow.insert("/", Vec::new(), Default::default());
            match tree::read_controller(&self.shadow) {
                Ok(controller) => self.tell(Notice::Controller(controller)),
                Err(problem) => tracing::warn!(%problem, "the /controller znode cannot be decoded"),
            }
        }
        Ok(())
    }

    /// Reads every entity. The ACLs come first, so that they are in force before the slow read of the topics' configs.
    async fn read_all_configs(&mut self) -> Result<(), ZkError> {
        self.list_notices(znodes::CONFIG_CHANGES).await?;
        self.follow_security().await;
        let zk = self.zk()?;
        let mut reader = Reader { zk: &zk, watches: Some(&mut self.watches) };
        let mut found = Tree::new();
        for parent in [znodes::TOPIC_CONFIGS, znodes::BROKER_CONFIGS] {
            reader.read_children(&mut found, parent).await?;
        }
        let paths = found.iter().map(|(path, _)| path.clone()).collect();
        self.tell_configs(&paths, &found);
        Ok(())
    }

    /// The existing notifications are marked as handled, because everything that they name is read afterwards.
    async fn list_notices(&mut self, list: &str) -> Result<(), ZkError> {
        let zk = self.zk()?;
        let names = Reader { zk: &zk, watches: Some(&mut self.watches) }.list(list).await?;
        self.notices.all(list, &names);
        Ok(())
    }

    async fn read_changes(&mut self, list: &str) -> Result<(), ZkError> {
        let zk = self.zk()?;
        let names = Reader { zk: &zk, watches: Some(&mut self.watches) }.list(list).await?;
        let mut reader = Reader { zk: &zk, watches: None };
        let (mut notices, mut found) = (Tree::new(), Tree::new());
        reader.read_paths(&mut notices, &unwatched(self.notices.fresh(list, &names))).await?;
        let (configs, subjects) = named_by(list, &notices);
        reader.read_paths(&mut found, &unwatched(&configs | &security::paths(&subjects))).await?;
        self.notices.all(list, &names);
        self.tell_configs(&configs, &found);
        if let Some(known) = self.security.clone().filter(|_| !subjects.is_empty()) {
            self.tell_security(security::reread(&known, &found, &subjects));
        }
        Ok(())
    }

    async fn controller(&mut self) -> Result<ControllerZnode, MemberError> {
        let zk = self.zk()?;
        zk.sync().await?;
        let mut found = Tree::new();
        let paths = [(znodes::CONTROLLER.to_owned(), false)];
        Reader { zk: &zk, watches: None }.read_paths(&mut found, &paths).await?;
        tree::read_controller(&found).map_err(|problem| MemberError::Bad(format!("{}: {problem}", znodes::CONTROLLER)))
    }

    fn tell(&mut self, notice: Notice) {
        self.streams.retain(|stream| stream.send(notice.clone()).is_ok());
    }
}

fn unwatched(paths: impl IntoIterator<Item = String>) -> Vec<(String, bool)> {
    paths.into_iter().map(|path| (path, false)).collect()
}

/// What the notices of a list are about: paths of configs, and the rest.
fn named_by(list: &str, notices: &Tree) -> (BTreeSet<String>, BTreeSet<Subject>) {
    let (mut configs, mut subjects) = (BTreeSet::new(), BTreeSet::new());
    for (_, notice) in notices.iter() {
        let entity = znodes::decode_config_change(&notice.data).filter(|_| list == znodes::CONFIG_CHANGES);
        let resource = entity.and_then(|entity| znodes::config_resource(&entity));
        configs.extend(resource.and_then(|resource| znodes::config_path(&resource)));
        subjects.extend(Subject::of_notice(list, &notice.data));
    }
    (configs, subjects)
}

fn config_record(resource: &ConfigResource, name: &str, value: Option<String>) -> Record {
    let record = ConfigRecord {
        resource_type: resource.resource_type as i8,
        resource_name: resource.resource_name.clone(),
        name: name.to_owned(),
        value,
    };
    MetadataRecord::Config(record).into()
}
