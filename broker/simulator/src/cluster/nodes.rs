//! The nodes of a cluster that is ready to migrate: their configuration, and how their processes start and end.

use std::{cell::OnceCell, fs, net::SocketAddr, rc::Rc, sync::Arc, time::Duration};

use kedge_api::services::Broker;
use kedge_config::{FirstStart, KafkaConfig, Properties};
use kedge_files::names::METADATA_SOURCE;
use kedge_log::{MetaProperties, OsFileSystem};
use kedge_metadata_state::{BrokerId, Image, MetadataVersion};
use kedge_migration::node_api::MigrationStatus;
use kedge_net::{client::NodeConnection, connector::SharedConnector};
use kedge_node::{
    bootstrap::{BOOTSTRAP_CHECKPOINT, Bootstrap},
    node::{Environment, ThreadHandles},
    startup::{self, Node},
};
use kedge_protocol::Request;

use super::{Cluster, Problem, VOTERS, apache, hooks::Reader};
use crate::{
    broker::{Exit, Status},
    plan::BROKERS,
    process::Process,
    site::{BEGINNING_MS, CLUSTER_ID, CONTROLLER_PORT, PLAINTEXT_PORT, Site, address, ip},
};

/// How long [`call`] waits for a connection, and then for the response.
const CALL_TIMEOUT: Duration = Duration::from_secs(2);

/// What a cluster is made of. It always has three brokers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Layout {
    pub(crate) voters: &'static [BrokerId],
    /// The brokers that begin as Apache Kafka in migration mode.
    pub(crate) apache_brokers: &'static [BrokerId],
    /// The level with which the controllers are formatted.
    pub(crate) metadata_version: MetadataVersion,
    /// This broker's writes of its metadata source file fail, so each of its processes starts without that file.
    pub(crate) broker_without_source_file: Option<BrokerId>,
}

impl Layout {
    pub(crate) const THREE_VOTERS: Layout = Layout {
        voters: &VOTERS,
        apache_brokers: &[],
        metadata_version: MetadataVersion::KAFKA_3_9,
        broker_without_source_file: None,
    };
    /// Much faster to simulate, for scripts in which no controller fails.
    pub(crate) const ONE_VOTER: Layout = Layout { voters: &[VOTERS[0]], ..Layout::THREE_VOTERS };
}

/// Where a broker or a controller listens.
pub(crate) fn node_address(node_id: BrokerId) -> SocketAddr {
    address(node_id, if BROKERS.contains(&node_id) { PLAINTEXT_PORT } else { CONTROLLER_PORT })
}

/// Sends one request on a connection of its own. None if there is no response in time.
pub(super) async fn call<R: Request>(
    connector: &SharedConnector,
    node_id: BrokerId,
    api_version: i16,
    request: &R,
) -> Option<R::Response> {
    let address = node_address(node_id).to_string();
    let mut connection = NodeConnection::connect(connector, &address, "simulator", CALL_TIMEOUT).await.ok()?;
    connection.call(api_version, request, CALL_TIMEOUT).await.ok()
}

fn migration_properties(layout: &Layout) -> String {
    let voters: Vec<_> = layout.voters.iter().map(|id| format!("{id}@{}", node_address(*id))).collect();
    let voters = voters.join(",");
    format!(
        "zookeeper.metadata.migration.enable=true\n\
         controller.quorum.voters={voters}\n\
         controller.listener.names=CONTROLLER\n\
         listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT\n"
    )
}

/// Gives the brokers the migration settings, and restores Kafka's defaults for timeouts that [`Site::config`] shortens. Idle followers fetch
/// rarely, which saves time.
pub(super) fn broker_properties(layout: &Layout) -> String {
    migration_properties(layout)
        + "controller.socket.timeout.ms=30000\n\
           request.timeout.ms=30000\n\
           broker.heartbeat.interval.ms=2000\n\
           broker.session.timeout.ms=9000\n\
           replica.lag.time.max.ms=30000\n\
           replica.fetch.wait.max.ms=5000\n\
           replica.socket.timeout.ms=30000\n"
}

fn controller_config(node_id: BrokerId, site: &Site, layout: &Layout) -> KafkaConfig {
    let text = format!(
        "{}\
         process.roles=controller\n\
         node.id={node_id}\n\
         listeners=CONTROLLER://{}\n\
         inter.broker.listener.name=PLAINTEXT\n\
         zookeeper.connect=zookeeper.invalid\n\
         metadata.max.idle.interval.ms=5000\n\
         log.dirs={}\n",
        migration_properties(layout),
        address(node_id, CONTROLLER_PORT),
        site.directory.path().join(node_id.to_string()).display(),
    );
    let properties = Properties::parse(&text).expect("a properties file");
    let (config, _) = KafkaConfig::from_properties(&properties, &[]).expect("a valid configuration");
    // The admin endpoint would bind a real port.
    KafkaConfig { admin_listen: None, first_start: FirstStart::Cluster(CLUSTER_ID.to_owned()), ..config }
}

/// A term in which a controller answers as the leader.
#[derive(Clone, Copy)]
pub(super) struct Term {
    pub(super) leader_epoch: i32,
    /// When it began, or the leader was last connected to a majority.
    pub(super) had_majority_at: Duration,
}

pub(super) struct Controller {
    node_id: BrokerId,
    node: Rc<OnceCell<Node>>,
    pub(super) process: Process,
    pub(super) status: Arc<Status>,
    /// As of the last step.
    pub(super) term: Option<Term>,
}

impl Controller {
    pub(super) fn committed_metadata(&self) -> Option<(i64, Arc<Image>)> {
        self.node.get()?.committed_metadata()
    }

    pub(super) fn migration_status(&self) -> Option<MigrationStatus> {
        self.node.get()?.migration_status()
    }

    /// The epoch in which it answers fetches as the leader.
    pub(super) fn led_epoch(&self) -> Option<i32> {
        let leader = self.node.get()?.quorum_leader()?;
        (leader.leader_id == Some(self.node_id)).then_some(leader.leader_epoch)
    }
}

impl Cluster {
    pub(super) fn node_ids(&self) -> impl Iterator<Item = BrokerId> + use<> {
        BROKERS.into_iter().chain(self.layout.voters.iter().copied())
    }

    /// The services of a Kedge broker that has finished starting.
    pub(super) fn services(&self, broker_id: BrokerId) -> Result<&Arc<Broker>, Problem> {
        self.brokers.get(&broker_id).and_then(|(_, status)| status.services()).ok_or(Problem::NotServing(broker_id))
    }

    /// Writes what `kedge storage format --release-version` would. A controller writes the rest when it first starts.
    pub(super) fn format_controller(&self, node_id: BrokerId) {
        let directory = self.site.directory.path().join(node_id.to_string());
        let bootstrap = Bootstrap::at(self.layout.metadata_version);
        fs::create_dir_all(&directory).expect("a directory");
        fs::write(directory.join(BOOTSTRAP_CHECKPOINT), bootstrap.encode(BEGINNING_MS)).expect("a file");
    }

    /// Starts a node on whatever files it has, unless it is running.
    pub(super) fn start_node(&mut self, node_id: BrokerId) {
        if self.brokers.contains_key(&node_id) || self.controllers.contains_key(&node_id) {
            return;
        }
        if !BROKERS.contains(&node_id) {
            return self.start_controller(node_id);
        }
        let started = match self.apache_brokers.get(&node_id) {
            None => self.ensemble.start_broker(node_id, &self.site, None, self.now),
            Some(broker) => {
                let status = Arc::default();
                let environment = self.ensemble.environment(node_id, &self.site, None, &status);
                let main = broker.clone().run(node_id, self.site.clone(), environment);
                (Process::start_with(&self.site, self.now, main), status)
            }
        };
        self.brokers.insert(node_id, started);
    }

    fn start_controller(&mut self, node_id: BrokerId) {
        let status = Arc::new(Status::default());
        let environment = self.ensemble.environment(node_id, &self.site, None, &status);
        let model = environment.second_reader.clone().expect("the ensemble is a model");
        let environment = Environment {
            second_reader: Some(Arc::new(Reader {
                node_id,
                model,
                site: self.site.clone(),
                hooks: self.hooks.clone(),
            })),
            migration_hooks: Some(self.hooks.clone()),
            ..environment
        };
        let config = controller_config(node_id, &self.site, &self.layout);
        let node = Rc::new(OnceCell::new());
        let (started, reported) = (node.clone(), status.clone());
        let process = Process::start_with(&self.site, self.now, async move {
            match startup::start_in(environment, config, &ThreadHandles::current()).await {
                Ok(node) => _ = started.set(node),
                Err(problem) => reported.exit(Exit::StartFailed(problem.to_string())),
            }
        });
        self.controllers.insert(node_id, Controller { node_id, node, process, status, term: None });
    }

    /// Ends a node's process as `kill -9` does. Its ZooKeeper session expires later.
    pub(super) fn kill(&mut self, node_id: BrokerId) {
        self.witness.tell(format_args!("node {node_id} is killed"));
        self.site.network.close(ip(node_id));
        self.controllers.remove(&node_id);
        // Whether Apache Kafka's own controller notices a restart is not under test.
        if self.brokers.remove(&node_id).is_some() && !self.apache_brokers.contains_key(&node_id) {
            self.note_unclean_stop(node_id);
        }
        if self.layout.broker_without_source_file == Some(node_id) {
            let path = self.site.config(node_id).log_dirs[0].join(METADATA_SOURCE);
            kedge_files::remove(&path).expect("the directory is writable");
        }
    }

    /// Kills these nodes, and starts them again at once.
    pub(super) fn restart(&mut self, node_ids: &[BrokerId]) {
        self.witness.tell(format_args!("nodes {node_ids:?} restart"));
        node_ids.iter().for_each(|node_id| self.kill(*node_id));
        node_ids.iter().for_each(|node_id| self.start_node(*node_id));
    }

    /// The restart with which an Apache Kafka broker leaves migration mode. Kedge stands in for Apache Kafka in KRaft mode, because
    /// both follow the metadata log.
    pub(super) fn restart_on_metadata_log(&mut self, broker_id: BrokerId) {
        self.kill(broker_id);
        self.apache_brokers.remove(&broker_id);
        let directory = self.site.config(broker_id).log_dirs.remove(0);
        let properties = MetaProperties {
            format_version: 0,
            cluster_id: Some(CLUSTER_ID.to_owned()),
            node_id: Some(broker_id),
            directory_id: Some(apache::directory_id(broker_id)),
        };
        fs::create_dir_all(&directory).expect("a directory");
        properties.write(&OsFileSystem, &directory).expect("meta.properties");
        self.start_node(broker_id);
    }

    /// Stops a controller's process as SIGSTOP does. When it resumes, it acts as the leader until it hears of its successor.
    pub(super) fn pause_node(&mut self, node_id: BrokerId) {
        if let Some(controller) = self.controllers.get_mut(&node_id) {
            self.witness.tell(format_args!("controller {node_id} is paused"));
            controller.process.hang(self.now);
        }
    }

    pub(super) fn resume_node(&mut self, node_id: BrokerId) {
        if let Some(controller) = self.controllers.get_mut(&node_id) {
            self.witness.tell(format_args!("controller {node_id} resumes"));
            controller.process.resume(self.now);
        }
    }
}
