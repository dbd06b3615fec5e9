//! Finds out which rolling operation a command stands for, and writes the message with which it ends.
//!
//! The hosts are asked first, because the cluster may not answer while an interrupted operation has a node stopped.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use futures_util::future::join_all;
use kedge_admin::{
    places::Places,
    safe_to_restart::programs::{finalized_levels, is_of_kafka_4},
};
use kedge_client::tool::block_on;
use kedge_config::{Effect, effect};
use kedge_files::names::run::APACHE_4_FILE;
use kedge_metadata_state::{
    BrokerId, MetadataVersion, image::APACHE_RELEASE, metadata_version::METADATA_VERSION_FEATURE,
};
use kedge_migration::canary;
use kedge_net::random::random_uuid;
use kedge_plan::{
    engine::Outcome,
    next::Observation,
    operations::ClusterOperation,
    procedure::Procedure,
    rolling::{self, Change, Choice, Survey},
    state::{Direction, Process},
    steps::{Phase, StepName, Target},
    world::{Failure, World as _},
};

use super::{
    Driver, Settings, commands,
    ending::config_keys,
    failed, hosts, logins,
    topology::{self, Addresses},
};
use crate::{
    directory::Directory,
    protocol::{SESSION_TIMEOUT, Task, TaskOutput, VERSION},
};

/// The operation that the hosts have stored, if the command continues it, or else a new one. It changes nothing.
/// `cluster_id` is that of `--cluster`.
pub fn rolling_procedure(settings: &Settings, change: &Change, cluster_id: Option<&str>) -> Result<Procedure, Failure> {
    let directory = Directory::read(&settings.plan_dir).map_err(failed)?;
    let Procedure { cluster_id: own_id, nodes, .. } = directory.survey.clone();
    if let Some(meant) = cluster_id.filter(|meant| *meant != own_id) {
        return Err(failed(format!("This directory is for cluster {own_id}, not {meant}.")));
    }
    let surveyed = rolling::for_survey(change.clone(), own_id, &nodes.into_keys().collect(), VERSION.to_owned());
    let surveyed = directory.on_this_machine(surveyed);
    let places = Places::read(None, &logins(&settings.logins, &settings.plan_dir, &surveyed)).map_err(failed)?;
    let survey = survey(settings, &surveyed)?;
    match rolling::choose(change, settings.options.direction, &survey).map_err(failed)? {
        Choice::Continue(procedure) => {
            if settings.options.direction == Direction::Back && *change == Change::Upgrade {
                check_downgrade(&places, &procedure)?;
            }
            Ok(directory.on_this_machine(*procedure))
        }
        Choice::Begin(number) => {
            let timeout = settings.options.timeout.min(SURVEY_TIMEOUT);
            let cluster = topology::read(places, &Addresses::of_directory(&directory), &surveyed, timeout)?;
            rolling::procedure(surveyed, (number, random_uuid().to_string()), &survey, cluster).map_err(failed)
        }
    }
}

/// Refuses to return to a version that cannot run at the cluster's feature levels. If no voter answers, the way back stays open,
/// because it may be what brings them back. Such a version does not start on those levels.
fn check_downgrade(places: &Places, upgrade: &Procedure) -> Result<(), Failure> {
    let mut former = upgrade.rolling.iter().flat_map(|rolling| rolling.programs.values());
    let Some(program) = former.find(|program| program.lacks_levels_of_kafka_4()) else { return Ok(()) };
    let mut levels = block_on(async { Ok(levels_of_voters(places, upgrade).await) }).map_err(failed)?;
    match levels.find(|(name, level)| is_of_kafka_4(name, *level)) {
        Some((name, level)) => Err(failed(format!("{program} cannot run, because {name} has been raised to {level}."))),
        None => Ok(()),
    }
}

/// The finalized levels of every voter that answers.
async fn levels_of_voters(places: &Places, procedure: &Procedure) -> impl Iterator<Item = (String, i16)> + use<> {
    let answers = procedure.voters().map(|(_, address)| finalized_levels(&places.logins.controllers, address));
    join_all(answers).await.into_iter().flatten().flatten()
}

/// A host of a killed run may still be storing that run's operation, and this command has to continue that one.
fn survey(settings: &Settings, surveyed: &Procedure) -> Result<Survey, Failure> {
    let (mut hosts, began) = (hosts::open(settings, surveyed)?, Instant::now());
    while settings.executes && !hosts.is_settled()? {
        if began.elapsed() > settings.options.timeout.min(LOCK_TIMEOUT) {
            return Err(failed("another run is acting on this cluster"));
        }
        std::thread::sleep(LOCK_POLL_INTERVAL);
    }
    hosts.survey()
}

/// Longer than the hosts keep the locks of a run that has fallen silent.
const LOCK_TIMEOUT: Duration = SESSION_TIMEOUT.saturating_add(Duration::from_secs(30));
const LOCK_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How long the cluster may take to answer. That covers an election.
const SURVEY_TIMEOUT: Duration = Duration::from_secs(30);

/// Whether a dynamic broker config decides who can connect or as whom, or is one with which Kedge does not start. Kedge applies
/// dynamic keystores and truststores.
fn must_be_in_file(key: &str) -> bool {
    let of_listener = key.strip_prefix("listener.name.").and_then(|rest| rest.split_once('.'));
    let setting = of_listener.map_or(key, |(_, setting)| setting);
    let is_of_store = ["ssl.key", "ssl.truststore."].iter().any(|start| setting.starts_with(start));
    ["listeners", "advertised.listeners", "listener.security.protocol.map", "principal.builder.class"]
        .contains(&setting)
        || setting.contains("sasl.")
        || (setting.starts_with("ssl.") && !is_of_store)
        || matches!(effect(key), Some(Effect::Refused(_)))
}

impl Driver<'_> {
    /// Has the host record what the node runs, and write its new files.
    pub(super) fn stage(&mut self, id: BrokerId) -> Result<(), Failure> {
        let needs_facts = self.procedure.upgrades_apache_3()
            || (self.procedure.target == Target::Apache4 && self.cluster(true)?.phase < Phase::HandedOver);
        let facts = needs_facts.then(|| self.facts_for_apache_4()).transpose()?;
        self.prepare_restart(id, Task::Stage(facts.map(Box::new)))
    }

    /// Apache Kafka does not start at a `metadata.version` of a later release. `outputs` are those of the hosts' checks.
    pub(super) fn check_releases_of_kafka_4(&self, outputs: &BTreeMap<BrokerId, TaskOutput>) -> Result<(), Failure> {
        if self.procedure.target != Target::Apache4 || outputs.values().all(|output| output.kafka_4_release.is_none()) {
            return Ok(());
        }
        let levels = self.runtime.block_on(levels_of_voters(&self.cluster.places, self.procedure));
        let versions = levels.filter(|(name, _)| name == METADATA_VERSION_FEATURE);
        let Some(version) = versions.filter_map(|(_, level)| MetadataVersion::from_level(level)).max() else {
            return Ok(());
        };
        let mut releases = outputs.iter().filter_map(|(id, output)| Some((id, output.kafka_4_release.as_deref()?)));
        match releases
            .find(|(_, release)| MetadataVersion::from_release(release).is_some_and(|highest| highest < version))
        {
            Some((id, release)) => Err(failed(format!(
                "Apache Kafka {release} on {} cannot run at the cluster's metadata.version, {version}. Install a later release.",
                self.procedure.node_name(*id)
            ))),
            None => Ok(()),
        }
    }

    /// The hosts check only the files, and Kedge reads its listeners' settings nowhere else.
    pub(super) fn check_move_to_kedge(&mut self, observed: &Observation<'_>) -> Result<(), Failure> {
        if self.is_going_back() {
            // The cluster may have got configs since that Apache Kafka 4 rejects.
            let kedge_leads =
                observed.cluster.is_some_and(|it| it.phase == Phase::Final) && observed.down_nodes().is_empty();
            return match kedge_leads.then(|| self.execute_in_cluster(ClusterOperation::CheckApache4)) {
                Some(Err(failure)) if observed.interrupted_step().is_none() => Err(failure),
                _ => Ok(()),
            };
        }
        if observed.nodes.values().any(|node| node.intent.is_some()) {
            return Ok(());
        }
        let brokers = self.procedure.nodes.iter().filter(|(_, node)| node.is_broker()).map(|(id, _)| Some(*id));
        let mut keys = BTreeSet::new();
        for broker in brokers.chain([None]) {
            let output =
                self.kedge(&commands::current(self.settings, self.procedure).describe_configs(broker).arguments())?;
            if output.code != Some(0) {
                return Err(failed(format!("The brokers' dynamic configs cannot be read:\n{}", output.text())));
            }
            keys.extend(config_keys(&output.stdout).map(str::to_owned));
        }
        let (blocking, others): (Vec<String>, Vec<String>) = keys.into_iter().partition(|key| must_be_in_file(key));
        if !blocking.is_empty() {
            return Err(failed(format!(
                "Kedge does not apply these dynamic broker configs: {}. Move them to the properties files, and delete them with \
                 kedge configs.",
                blocking.join(", ")
            )));
        }
        let unknown: Vec<String> =
            others.into_iter().filter(|key| effect(key).is_none() && key != APACHE_RELEASE).collect();
        self.warn("Kedge ignores these dynamic broker configs", unknown.join(", "));
        Ok(())
    }

    /// Fails before the first stop if a later one would need `--accept-downtime`.
    pub(super) fn check_downtime(&mut self, ids: BTreeSet<BrokerId>) -> Result<(), Failure> {
        let has_quorum = self.procedure.voters().next().is_some();
        ids.into_iter().try_for_each(|id| match self.check_restart(id, has_quorum) {
            Err(failure @ Failure::Failed(_)) => Err(failure),
            // The engine waits for that before the node's restart.
            Ok(_) | Err(Failure::NotYet(_) | Failure::Unknown(_)) => Ok(()),
        })
    }

    /// Deletes the canary's topic, and says where the operation has ended.
    pub fn finish_rolling(&mut self, outcome: Outcome) -> Result<String, Failure> {
        let procedure = self.procedure;
        let has_quorum = procedure.voters().next().is_some();
        // It would create its topic again.
        self.canary = None;
        // During a migration, the active controller has a canary too.
        if self.settings.has_canary && (!has_quorum || self.cluster(true).is_ok_and(|it| it.phase >= Phase::Final)) {
            let delete = commands::current(self.settings, procedure).delete_canary();
            self.try_to_delete(delete, &format!("the topic {}", canary::TOPIC))?;
        }
        let is_back = self.settings.options.direction == Direction::Back;
        let mut text = format!("{} is {}.\n", procedure.purpose(), if is_back { "taken back" } else { "complete" });
        for (id, node) in self.inspect(&procedure.node_ids())? {
            let Process::Running(..) = node.process else { continue };
            text += &format!("  {} runs {}", self.name_and_host(id), procedure.program(id, node.setup()));
            if procedure.target == Target::Apache4 && node.intent.is_some() {
                text += &format!(" with {}", self.hosts.assignments()[&id].file(APACHE_4_FILE));
            }
            text += ".\n";
        }
        text.extend(self.hosts.advice()?.map(|advice| advice + "\n"));
        if outcome == Outcome::NeedsApproval(StepName::UpgradeFeatures) {
            text += "The cluster keeps its feature levels. To raise them to those of Apache Kafka 4 for good, add: \
                --approve upgrade-features\n";
        }
        Ok(text.trim_end().to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dynamic_listeners_and_logins_keep_a_cluster_from_moving_to_kedge() {
        let blocking =
            "listeners listener.name.a.plain.sasl.jaas.config listener.name.a.ssl.client.auth principal.builder.class";
        assert!(blocking.split(' ').all(must_be_in_file));
        let applied =
            "log.retention.ms listener.name.a.ssl.keystore.location listener.name.a.ssl.key.password max.connections";
        assert!(!applied.split(' ').any(must_be_in_file));
    }
}
