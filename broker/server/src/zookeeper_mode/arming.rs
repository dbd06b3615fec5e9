//! How a broker without `process.roles` reaches a quorum, once it knows the voters.

use std::{collections::BTreeMap, sync::Arc};

use kedge_config::KafkaConfig;
use kedge_metadata_state::BrokerId;
use kedge_net::connector::SharedConnector;
use kedge_protocol::Uuid;
use tokio::sync::watch;

use super::{finalized_log::FinalizedLog, source_file::SourceFiles};
use crate::{
    controller_link::kraft::KRaftLink,
    metadata_source::{
        MetadataSource,
        controllers::Controllers,
        log::{LogSource, NO_LEADER, ObserverConfig},
        switch::QuorumSide,
    },
    security::Security,
    settings,
};

pub(super) struct Arming {
    pub(super) config: Arc<KafkaConfig>,
    pub(super) security: Security,
    pub(super) cluster_id: String,
    pub(super) directory_id: Uuid,
    pub(super) files: Arc<SourceFiles>,
}

impl Arming {
    /// Connects to the voters that this broker knows.
    pub(super) fn connector(&self) -> SharedConnector {
        match self.files.voters_on_brokers().is_empty() {
            true => self.security.to_controllers.clone(),
            false => self.security.to_voters_on_brokers(&self.config).clone(),
        }
    }

    pub(super) fn quorum_side(&self, voters: BTreeMap<BrokerId, String>) -> QuorumSide {
        let leader = Arc::new(watch::Sender::new(NO_LEADER));
        let voters = Controllers::from(voters);
        let link = KRaftLink::start(
            self.config.node_id,
            self.cluster_id.clone(),
            voters.clone(),
            leader.subscribe(),
            self.connector(),
            settings::millis(self.config.broker_session_timeout_ms),
            settings::millis(self.config.request_timeout_ms),
        );
        let observer = ObserverConfig {
            node_id: self.config.node_id,
            cluster_id: self.cluster_id.clone(),
            directory_id: self.directory_id,
            voters,
            connector: self.connector(),
        };
        let files = self.files.clone();
        let observe = move || -> Box<dyn MetadataSource> {
            Box::new(FinalizedLog {
                source: Box::new(LogSource::start_telling(observer.clone(), leader.clone())),
                files: files.clone(),
                broker_id: observer.node_id,
                directory_id: observer.directory_id,
            })
        };
        QuorumSide { observe: Arc::new(observe), link: Arc::new(link) }
    }
}
