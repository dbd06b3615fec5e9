//! The configuration of a cluster that is ready to migrate, and its controllers' processes.

use std::{cell::OnceCell, rc::Rc, sync::Arc, time::Duration};

use kedge_config::{FirstStart, KafkaConfig, Properties};
use kedge_metadata_state::BrokerId;
use kedge_node::{
    node::ThreadHandles,
    startup::{self, Node},
};

use super::VOTERS;
use crate::{
    broker::{Exit, Status},
    process::Process,
    site::{CLUSTER_ID, CONTROLLER_PORT, Site, address},
    zookeeper::Ensemble,
};

fn migration_properties() -> String {
    let voters = VOTERS.map(|id| format!("{id}@{}", address(id, CONTROLLER_PORT))).join(",");
    format!(
        "zookeeper.metadata.migration.enable=true\n\
         controller.quorum.voters={voters}\n\
         controller.listener.names=CONTROLLER\n\
         listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT\n"
    )
}

/// Arms the brokers, and restores Kafka's defaults for timeouts that [`Site::config`] shortens. Idle followers fetch
/// rarely, which saves time.
pub(super) fn broker_properties() -> String {
    migration_properties()
        + "controller.socket.timeout.ms=30000\n\
           request.timeout.ms=30000\n\
           broker.heartbeat.interval.ms=2000\n\
           broker.session.timeout.ms=9000\n\
           replica.lag.time.max.ms=30000\n\
           replica.fetch.wait.max.ms=5000\n\
           replica.socket.timeout.ms=30000\n"
}

fn controller_config(node_id: BrokerId, site: &Site) -> KafkaConfig {
    let text = format!(
        "{}\
         process.roles=controller\n\
         node.id={node_id}\n\
         listeners=CONTROLLER://{}\n\
         inter.broker.listener.name=PLAINTEXT\n\
         zookeeper.connect=zookeeper.invalid\n\
         metadata.max.idle.interval.ms=5000\n\
         log.dirs={}\n",
        migration_properties(),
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
    pub(super) fn start(node_id: BrokerId, site: &Arc<Site>, ensemble: &Ensemble) -> Controller {
        let status = Arc::new(Status::default());
        let node = Rc::new(OnceCell::new());
        let environment = ensemble.environment(node_id, site, None, &status);
        let config = controller_config(node_id, site);
        let (started, reported) = (node.clone(), status.clone());
        let process = Process::start_with(site, Duration::ZERO, async move {
            match startup::start_in(environment, config, &ThreadHandles::current()).await {
                Ok(node) => _ = started.set(node),
                Err(problem) => reported.exit(Exit::StartFailed(problem.to_string())),
            }
        });
        Controller { node_id, node, process, status, term: None }
    }

    /// The epoch in which it answers fetches as the leader.
    pub(super) fn led_epoch(&self) -> Option<i32> {
        let leader = self.node.get()?.quorum_leader()?;
        (leader.leader_id == Some(self.node_id)).then_some(leader.leader_epoch)
    }
}
