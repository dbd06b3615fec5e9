//! Finalized features: what a new quorum's log begins with, UpdateFeatures, and the migration state.

use std::collections::BTreeMap;

use kedge_metadata_state::{
    BrokerId, ErrorCode, MetadataVersion,
    image::ZkMigrationState,
    metadata_version::{
        ELR_VERSION_FEATURE, GROUP_VERSION_FEATURE, KRAFT_VERSION_FEATURE, METADATA_VERSION_FEATURE, supported_features,
    },
    records::{
        BeginTransactionRecord, EndTransactionRecord, FeatureLevelRecord, MetadataRecord, ZkMigrationStateRecord,
    },
    undo,
};

use crate::{ApiError, ApiResult, Context, Decision, DecisionUnit, Subject, configs, elr, group_configs};

const OWN_UPGRADE: &str = "To raise every feature that Kedge has, run: kedge features upgrade --release-version 4.4";

/// Which way a level may go (Kafka's `FeatureUpdate.UpgradeType`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i8)]
pub enum UpgradeType {
    /// Up only.
    Upgrade = 1,
    /// Down, if no metadata is lost.
    SafeDowngrade = 2,
    /// Down, whatever is lost.
    UnsafeDowngrade = 3,
}

impl UpgradeType {
    /// The type behind a wire code.
    pub fn from_code(code: i8) -> Option<UpgradeType> {
        [Self::Upgrade, Self::SafeDowngrade, Self::UnsafeDowngrade].into_iter().find(|it| *it as i8 == code)
    }
}

/// A new level for a feature.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeatureUpdate {
    /// The feature's name.
    pub feature: String,
    /// Its new level.
    pub feature_level: i16,
    /// Which way it may go; none if the request has a code that nobody knows.
    pub upgrade_type: Option<UpgradeType>,
}

/// What feature updates need to know of the quorum, which the image does not have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumFeatures {
    /// The voters. All of them must have said what they support.
    pub voter_ids: Vec<BrokerId>,
    /// The finalized `kraft.version`.
    pub kraft_version: i16,
}

/// UpdateFeatures (key 57, versions 0–2): raises or lowers features, with one result per update, in order. As in Kafka 4,
/// all updates are applied or none is, and no downgrade of `metadata.version` may lose metadata.
///
/// An upgrade of `kraft.version` is only checked here. It has no metadata record, and the quorum carries it out.
pub fn update_features(
    context: &mut Context<'_>,
    quorum: &QuorumFeatures,
    updates: &[FeatureUpdate],
    validate_only: bool,
) -> Decision<Vec<ApiResult<()>>> {
    let check = |update: &FeatureUpdate| {
        let checked =
            check_update(context, quorum, update, updates.len()).and_then(|()| check_levels(context, update, updates));
        checked.map_err(|why| format!("{:.255} cannot be set to {}: {why}", update.feature, update.feature_level))
    };
    let checked: Vec<Result<(), String>> = updates.iter().map(check).collect();
    if let Some(first) = checked.iter().find_map(|result| result.as_ref().err()) {
        let refusal = |result: &Result<(), String>| {
            let why = result.clone().err().unwrap_or_else(|| format!("No feature was changed, because {first}"));
            Err(ApiError::new(ErrorCode::INVALID_UPDATE_VERSION, why))
        };
        return Decision::unchanged(checked.iter().map(refusal).collect());
    }
    let allowed = updates.iter().filter(|_| !validate_only);
    // Level 0 is still written, to clear the record that Apache Kafka 3.9 stores for this feature.
    let allowed = allowed.filter(|update| update.feature != KRAFT_VERSION_FEATURE || update.feature_level == 0);
    let records = allowed.filter(|update| present(context, update) != update.feature_level).map(|update| {
        let FeatureUpdate { feature, feature_level, .. } = update.clone();
        FeatureLevelRecord { name: feature, feature_level }
    });
    let mut levels: Vec<FeatureLevelRecord> = records.collect();
    levels.sort_by_key(|level| level.name != METADATA_VERSION_FEATURE);
    let enables_elr = levels.iter().any(|level| level.name == ELR_VERSION_FEATURE && level.feature_level > 0);
    let mut records = if enables_elr { elr::enabling(context.image).expect("it was checked") } else { Vec::new() };
    records.extend(levels.into_iter().map(MetadataRecord::from));
    let units = if records.is_empty() { Vec::new() } else { vec![DecisionUnit::new(Subject::Cluster, records)] };
    Decision { units, response: vec![Ok(()); updates.len()] }
}

fn present(context: &Context<'_>, update: &FeatureUpdate) -> i16 {
    let features = &context.image.features;
    match update.feature.as_str() {
        METADATA_VERSION_FEATURE => features.metadata_version_or_default().feature_level(),
        other => features.level(other),
    }
}

/// As Kafka's `FeatureControlManager`. The error says what is in the way.
fn check_update(
    context: &Context<'_>,
    quorum: &QuorumFeatures,
    update: &FeatureUpdate,
    updates_count: usize,
) -> Result<(), String> {
    let (image, new_level) = (context.image, update.feature_level);
    let is_kraft_version = update.feature == KRAFT_VERSION_FEATURE;
    if is_kraft_version {
        if new_level == quorum.kraft_version {
            return Ok(());
        }
        check_kraft_version(image.features.metadata_version_or_default(), quorum, new_level, updates_count)?;
    }
    let lacks_dynamic_quorum = |version: MetadataVersion| !version.is_dynamic_quorum_supported();
    if update.feature == METADATA_VERSION_FEATURE
        && quorum.kraft_version > 0
        && MetadataVersion::from_level(new_level).is_some_and(lacks_dynamic_quorum)
    {
        return Err(format!("kraft.version {} requires metadata.version 21", quorum.kraft_version));
    }
    let own_levels = supported_features().remove(&update.feature);
    // Kafka 4's tool names every feature that it knows in a downgrade.
    if own_levels.is_none() && new_level == 0 && present(context, update) == 0 {
        return Ok(());
    }
    let own_levels =
        own_levels.ok_or_else(|| format!("the controller does not support this feature. {OWN_UPGRADE}"))?;
    let upgrade_type = update.upgrade_type.ok_or("the upgrade type is unknown")?;
    let supports = |who: String, range: Option<&(i16, i16)>| {
        let (lowest, highest) = range.copied().unwrap_or((0, 0));
        match (lowest..=highest).contains(&new_level) {
            true => Ok(()),
            false => Err(format!("{who} supports levels {lowest} to {highest}")),
        }
    };
    let own_id = context.settings.node_id;
    supports(format!("controller {own_id}"), Some(&own_levels))?;
    for broker in image.cluster.brokers.values() {
        supports(format!("broker {}", broker.broker_id), broker.features.get(&update.feature))?;
    }
    for voter in quorum.voter_ids.iter().filter(|voter| **voter != own_id) {
        let registration = image.cluster.controllers.get(voter);
        let registration =
            registration.ok_or(format!("controller {voter} has not reported its supported features yet"))?;
        supports(format!("controller {voter}"), registration.features.get(&update.feature))?;
    }
    let present = if is_kraft_version { quorum.kraft_version } else { present(context, update) };
    if new_level < present && upgrade_type == UpgradeType::Upgrade {
        return Err(format!("the current level is {present}, and the request does not allow a downgrade"));
    }
    if new_level > present && upgrade_type != UpgradeType::Upgrade {
        return Err(format!("the current level is {present}, so this is not a downgrade"));
    }
    if undo::is_migration_open(image) {
        return Err("a migration from ZooKeeper is in progress".to_owned());
    }
    // Level 0 admits Apache Kafka 3.9, which does not know group configs.
    if update.feature == GROUP_VERSION_FEATURE && new_level < present {
        let mut groups = group_configs::configured_groups(image);
        if let Some(first) = groups.next() {
            return Err(format!("delete the configs of {} group(s) first, such as {first:.255}", groups.count() + 1));
        }
    }
    Ok(())
}

/// Checks a supported level against what it depends on. `updates` are all those of the request.
fn check_levels(context: &Context<'_>, update: &FeatureUpdate, updates: &[FeatureUpdate]) -> Result<(), String> {
    let present_version = context.image.features.metadata_version_or_default();
    let asked = updates.iter().find(|other| other.feature == METADATA_VERSION_FEATURE);
    let version = asked.and_then(|asked| MetadataVersion::from_level(asked.feature_level)).unwrap_or(present_version);
    match update.feature.as_str() {
        METADATA_VERSION_FEATURE if version < present_version.lowest_downgrade() => Err(format!(
            "a downgrade below {} could delete metadata, and is not supported",
            present_version.lowest_downgrade()
        )),
        METADATA_VERSION_FEATURE if version <= MetadataVersion::KAFKA_3_9 && version < present_version => {
            match configs::topic_config_of_kafka_4(context.image) {
                Some((topic, key)) => {
                    Err(format!("delete {key} of topic {topic} first, because Apache Kafka 3 does not know it"))
                }
                None => Ok(()),
            }
        }
        ELR_VERSION_FEATURE if update.feature_level > present(context, update) => match version.is_elr_supported() {
            true => elr::enabling(context.image).map(drop),
            false => Err(format!("it requires metadata.version 23 (4.0-IV1), but the cluster would be at {version}")),
        },
        _ => Ok(()),
    }
}

fn check_kraft_version(
    metadata_version: MetadataVersion,
    quorum: &QuorumFeatures,
    new_level: i16,
    updates_count: usize,
) -> Result<(), String> {
    if new_level < quorum.kraft_version {
        return Err("a dynamic quorum cannot become static again".to_owned());
    }
    // Kafka 4's tool includes this feature in `upgrade --release-version 3.9`, where an operator does not expect it.
    if updates_count > 1 {
        return Err(format!(
            "this upgrade cannot be undone and rules out a return to ZooKeeper, so it must be the only one in its request. {OWN_UPGRADE}"
        ));
    }
    if !metadata_version.is_dynamic_quorum_supported() {
        return Err(format!("it requires metadata.version 21 (3.9-IV0), but the cluster is at {metadata_version}"));
    }
    Ok(())
}

/// Checks that a broker with these supported features can follow the voters of a quorum at this `kraft.version`.
pub fn check_broker_kraft_version(features: &BTreeMap<String, (i16, i16)>, kraft_version: i16) -> ApiResult<()> {
    let (lowest, highest) = features.get(KRAFT_VERSION_FEATURE).copied().unwrap_or((0, 0));
    if kraft_version <= highest {
        return Ok(());
    }
    let why = format!("kraft.version is finalized at {kraft_version}, but the broker supports {lowest} to {highest}");
    Err(ApiError::new(ErrorCode::UNSUPPORTED_VERSION, why))
}

/// The records that give a new cluster its levels, with that of `metadata.version` first.
pub fn level_records(
    version: MetadataVersion,
    features: BTreeMap<String, i16>,
) -> impl Iterator<Item = MetadataRecord> {
    let levels = [(METADATA_VERSION_FEATURE.to_owned(), version.feature_level())].into_iter().chain(features);
    levels.map(|(name, feature_level)| FeatureLevelRecord { name, feature_level }.into())
}

/// The first records of an empty log, as one metadata transaction: the features, then `more` (SCRAM users given to `format`),
/// then the migration state.
///
/// A quorum that is to take over a ZooKeeper cluster begins with levels that its brokers can read, however it was formatted.
pub(crate) fn bootstrap(context: &Context<'_>, more: Vec<MetadataRecord>) -> DecisionUnit {
    let settings = context.settings;
    let (mut version, mut features) = (settings.bootstrap_metadata_version, settings.bootstrap_features.clone());
    let mut migration_state = ZkMigrationState::None;
    if settings.zookeeper_metadata_migration_enable {
        (version, migration_state) = (version.min(MetadataVersion::KAFKA_3_9), ZkMigrationState::PreMigration);
        features.clear();
    }
    let has_elr = features.contains_key(ELR_VERSION_FEATURE);
    let mut records: Vec<MetadataRecord> =
        vec![BeginTransactionRecord { name: Some("Bootstrap records".to_owned()) }.into()];
    records.extend(level_records(version, features));
    records.extend(elr::first_minimum(settings).filter(|_| has_elr));
    records.extend(more);
    records.push(migration_state_record(migration_state));
    records.push(EndTransactionRecord {}.into());
    DecisionUnit::new(Subject::Cluster, records)
}

/// Writes the migration state, unless it has that value already. The migration's driver decides which state, and when.
pub fn set_zk_migration_state(context: &mut Context<'_>, state: ZkMigrationState) -> Decision<()> {
    if context.image.features.zk_migration_state == state {
        return Decision::unchanged(());
    }
    let unit = DecisionUnit::new(Subject::Cluster, [migration_state_record(state)]);
    Decision { units: vec![unit], response: () }
}

fn migration_state_record(state: ZkMigrationState) -> MetadataRecord {
    ZkMigrationStateRecord { zk_migration_state: state as i8 }.into()
}
