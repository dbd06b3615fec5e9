//! The four commands. Each one reads, checks everything that it can, and only then changes something.
//!
//! `export` has `plan` and `export`, and the conversion that they share with `adopt`. `node` reads and checks the local node.

mod adopt;
mod cancel;
mod export;
mod node;

use kedge_config::{ConfigError, DirectoryState, Properties, client_keys, kraft::ZooKeeperBroker};
use kedge_metadata_state::Uuid;
use kedge_migration::{codes, readiness::Problem};
use kedge_security::sasl::keys::{JaasSections, jaas_sections};
use kedge_zookeeper::{
    offline::{ClusterState, Holder},
    znodes::OfflineLock,
};

use crate::{
    Action, Observer, OfflineError, Report,
    host::{Host, LocalHost},
    lock,
    zookeeper::ZooKeeper,
};

/// The offline conversion of the cluster that a broker's properties file describes.
pub struct Offline<'a> {
    pub(crate) broker: ZooKeeperBroker,
    pub(crate) zookeeper: ZooKeeper,
    /// The JAAS file that `KAFKA_OPTS` names.
    pub(crate) jaas_sections: JaasSections,
    pub(crate) now_ms: i64,
    pub(crate) new_directory_id: fn() -> Uuid,
    pub(crate) observer: &'a dyn Observer,
    pub(crate) host: &'a dyn Host,
}

/// Why a command ends early.
enum Halt {
    /// The report has the reasons.
    Blocked,
    Failed(OfflineError),
}

impl<E: Into<OfflineError>> From<E> for Halt {
    fn from(error: E) -> Halt {
        Halt::Failed(error.into())
    }
}

fn halt_if_blocked(report: &Report) -> Result<(), Halt> {
    if report.is_blocked() { Err(Halt::Blocked) } else { Ok(()) }
}

fn refuse(report: &mut Report, problem: Problem) -> Halt {
    report.add([problem]);
    Halt::Blocked
}

fn finish(report: Report, outcome: Result<(), Halt>) -> Result<Report, OfflineError> {
    match outcome {
        Ok(()) | Err(Halt::Blocked) => Ok(report),
        Err(Halt::Failed(error)) => Err(error),
    }
}

/// Refuses a cluster that is not the one that the operator has named.
fn check_cluster_id(action: &Action, report: &mut Report) -> Result<(), Halt> {
    match &action.cluster_id {
        Some(meant) if *meant != report.cluster_id => {
            let place = format!("this is cluster {}, not {meant}", report.cluster_id);
            Err(refuse(report, Problem::new(codes::OFFLINE_OTHER_CLUSTER, [place])))
        }
        _ => Ok(()),
    }
}

impl<'a> Offline<'a> {
    /// Reads the settings. `jvm_options` is `KAFKA_OPTS`, which may name a JAAS file for ZooKeeper.
    ///
    /// # Errors
    /// The properties are not those of a ZooKeeper-mode broker, or its settings for ZooKeeper cannot be used.
    pub fn new(
        mut properties: Properties,
        jvm_options: &str,
        now_ms: i64,
        new_directory_id: fn() -> Uuid,
        observer: &'a dyn Observer,
    ) -> Result<Offline<'a>, OfflineError> {
        properties.settle_directories(DirectoryState::under)?;
        let broker = ZooKeeperBroker::read(&properties)?;
        let zookeeper = ZooKeeper::new(&broker.zookeeper_connect, &client_keys(properties.iter())?, jvm_options)?;
        let jaas_sections = jaas_sections(jvm_options).map_err(|error| ConfigError::new("KAFKA_OPTS", error))?;
        Ok(Offline { broker, zookeeper, jaas_sections, now_ms, new_directory_id, observer, host: &LocalHost })
    }

    /// The first contact with ZooKeeper.
    async fn identify(&self, action: &Action, report: &mut Report) -> Result<ClusterState, Halt> {
        self.zookeeper.second_reader.probe().await?;
        let state = self.zookeeper.read_state().await?;
        report.cluster_id = state.cluster_id.clone().ok_or(OfflineError::NoCluster)?;
        check_cluster_id(action, report)?;
        Ok(state)
    }

    async fn update_lock(
        &self,
        report: &mut Report,
        decide: impl Fn(&Holder) -> lock::Decision,
    ) -> Result<Option<OfflineLock>, Halt> {
        self.zookeeper.update_lock(decide).await?.map_err(|problem| refuse(report, problem))
    }
}
