//! How a broker without `process.roles` receives the migration settings: it learns the quorum's voters, and connects to them.
//!
//! The voters come from the properties file, from `kedge migrate start` or `prepare`, or from another broker. The broker first calls
//! [`MigrationSettings::store_voters`], unless its file has them, and then [`MigrationSettings::connect`].

use std::{collections::BTreeMap, sync::Arc};

use kedge_api::settings;
use kedge_cluster::{
    controller_link::kraft::KRaftLink,
    metadata_source::{
        MetadataSource, SharedLineage,
        controllers::Controllers,
        log::{LogSource, NO_LEADER, ObserverConfig},
        log_id_files::LogIdFiles,
        metrics::MetadataMetrics,
        switch::{LogWitness, QuorumSide},
    },
};
use kedge_config::KafkaConfig;
use kedge_log::LogManager;
use kedge_metadata_state::BrokerId;
use kedge_net::connector::SharedConnector;
use kedge_protocol::Uuid;
use tokio::sync::watch;

use super::{finalized_log::FinalizedLog, source_file::SourceFiles, write_meta_properties};
use crate::{security::Security, startup_error::StartupError};

pub(super) struct MigrationSettings {
    pub(super) config: Arc<KafkaConfig>,
    pub(super) security: Security,
    pub(super) cluster_id: String,
    pub(super) directory_id: Uuid,
    pub(super) files: Arc<SourceFiles>,
    pub(super) log_id_files: Arc<LogIdFiles>,
    pub(super) lineage: SharedLineage,
    pub(super) metrics: Arc<MetadataMetrics>,
    /// None while the broker knows no voters.
    pub(super) quorum: watch::Sender<Option<QuorumSide>>,
}

impl MigrationSettings {
    /// Stores the voters in the log directories. The directories get their IDs first: a broker that finds the voters after a crash
    /// registers at once, and the quorum identifies its disks by those IDs.
    pub(super) fn store_voters(
        &self,
        logs: &LogManager,
        voters: &BTreeMap<BrokerId, String>,
        is_on_brokers: bool,
    ) -> Result<(), StartupError> {
        write_meta_properties(logs, self.config.node_id, &self.cluster_id, true)?;
        self.files.remember_voters(&self.cluster_id, voters.clone(), is_on_brokers);
        Ok(())
    }

    /// Makes the broker register with this quorum and read its log, in place of any earlier one.
    pub(super) fn connect(&self, voters: BTreeMap<BrokerId, String>) {
        self.quorum.send_replace(Some(self.quorum_side(voters)));
    }

    /// Forgets the stored voters. Those of the properties file stay in use.
    pub(super) fn forget_voters(&self) {
        self.files.remember_voters(&self.cluster_id, BTreeMap::new(), false);
        if !self.config.zookeeper_metadata_migration_enable {
            self.quorum.send_replace(None);
        }
    }

    pub(super) fn are_present(&self) -> bool {
        self.quorum.borrow().is_some()
    }

    /// A reader of the quorum's log, for the boot rule.
    pub(super) fn witness(&self) -> Option<LogWitness> {
        self.quorum.borrow().clone().map(LogWitness::new)
    }

    /// Connects to the voters that this broker knows.
    pub(super) fn connector(&self) -> SharedConnector {
        match self.files.voters_on_brokers().is_empty() {
            true => self.security.to_controllers.clone(),
            false => self.security.to_voters_on_brokers(&self.config).clone(),
        }
    }

    fn quorum_side(&self, voters: BTreeMap<BrokerId, String>) -> QuorumSide {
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
            log_id_files: self.log_id_files.clone(),
            connector: self.connector(),
            lineage: self.lineage.clone(),
            metrics: self.metrics.clone(),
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
