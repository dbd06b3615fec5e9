//! Dynamic configs: IncrementalAlterConfigs, AlterConfigs, and which value of a config holds.

use std::collections::{BTreeMap, BTreeSet};

use kedge_config_schema::{
    self as config_schema, ConfigKey, ConfigType, TOPIC_CONFIGS, broker_config, list_parts, topic_config,
};
use kedge_metadata_state::{
    Authority, BrokerId, ErrorCode, Image, apache_4,
    image::{CORDONED_LOG_DIRS, ConfigResource, ConfigResourceType, MIN_INSYNC_REPLICAS, is_true},
    records::ConfigRecord,
    undo,
};

use crate::{
    ApiError, ApiResult, Context, Decision, DecisionUnit, Settings, Subject, client_metrics, cordon, elr,
    group_configs, limits, tiered_storage, topic_name, zookeeper_limits,
};

pub(crate) const UNCLEAN_LEADER_ELECTION: &str = "unclean.leader.election.enable";

/// What to do with a key (Kafka's `AlterConfigOp.OpType`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i8)]
pub enum ConfigOperation {
    /// Give it a value.
    Set = 0,
    /// Go back to the default.
    Delete = 1,
    /// Add parts to a list.
    Append = 2,
    /// Take parts out of a list.
    Subtract = 3,
}

impl ConfigOperation {
    /// The operation behind a wire code.
    pub fn from_code(code: i8) -> Option<ConfigOperation> {
        match code {
            0 => Some(Self::Set),
            1 => Some(Self::Delete),
            2 => Some(Self::Append),
            3 => Some(Self::Subtract),
            _ => None,
        }
    }
}

/// A change of one key.
#[derive(Clone, Debug, PartialEq)]
pub struct ConfigChange {
    /// The key.
    pub name: String,
    /// What to do with it.
    pub operation: ConfigOperation,
    /// With what; ignored by Delete.
    pub value: Option<String>,
}

/// Changes of one resource.
#[derive(Clone, Debug, PartialEq)]
pub struct ResourceChanges {
    /// What they belong to.
    pub resource: ConfigResource,
    /// The changes, each key at most once.
    pub changes: Vec<ConfigChange>,
}

/// All configs that a resource shall have: key and value.
pub type ReplacementConfigs = Vec<(String, Option<String>)>;

/// One resource of a response.
#[derive(Clone, Debug, PartialEq)]
pub struct AlterConfigsResult {
    /// The resource.
    pub resource: ConfigResource,
    /// Done, or why nothing of it was.
    pub result: ApiResult<()>,
}

/// What holds for all resources of a request.
#[derive(Clone, Copy, Debug, Default)]
pub struct AlterOptions {
    /// The changes are only checked.
    pub validate_only: bool,
    /// A client has sent the request to the controller, so no broker has checked it.
    pub is_direct: bool,
}

/// IncrementalAlterConfigs (key 44): one unit and one result per resource; a resource is changed as a whole or not at
/// all.
pub fn incremental_alter_configs(
    context: &mut Context<'_>,
    resources: &[ResourceChanges],
    options: AlterOptions,
) -> Decision<Vec<AlterConfigsResult>> {
    alter(context, resources.iter().map(|it| (&it.resource, it.changes.clone())), options)
}

/// AlterConfigs (key 33): the configs given replace all of the resource's; those not named are deleted.
pub fn alter_configs(
    context: &mut Context<'_>,
    resources: &[(ConfigResource, ReplacementConfigs)],
    options: AlterOptions,
) -> Decision<Vec<AlterConfigsResult>> {
    let image = context.image;
    let changes = resources.iter().map(|(resource, configs)| {
        let named: BTreeSet<&str> = configs.iter().map(|(name, _)| name.as_str()).collect();
        let set = configs.iter().map(|(name, value)| ConfigChange {
            name: name.clone(),
            operation: ConfigOperation::Set,
            value: value.clone(),
        });
        let present = image.configs.by_resource.get(resource);
        let implied =
            present.into_iter().flat_map(|configs| configs.keys()).filter(|name| !named.contains(name.as_str()));
        let delete =
            implied.map(|name| ConfigChange { name: name.clone(), operation: ConfigOperation::Delete, value: None });
        (resource, set.chain(delete).collect())
    });
    alter(context, changes, options)
}

fn alter<'a>(
    context: &Context<'_>,
    resources: impl Iterator<Item = (&'a ConfigResource, Vec<ConfigChange>)>,
    options: AlterOptions,
) -> Decision<Vec<AlterConfigsResult>> {
    let resources: Vec<_> = resources.collect();
    let mut times_named: BTreeMap<&ConfigResource, usize> = BTreeMap::new();
    for (resource, _) in &resources {
        *times_named.entry(resource).or_default() += 1;
    }
    let mut decision = Decision::unchanged(Vec::new());
    for (resource, changes) in &resources {
        let result = match times_named.insert(resource, 0) {
            Some(0) | None => continue,
            Some(1) => alter_resource(context, resource, changes, options.is_direct),
            Some(_) => Err(ApiError::new(ErrorCode::INVALID_REQUEST, "the request names this resource twice")),
        };
        let result = result.map(|records| {
            if records.is_empty() || options.validate_only {
                return;
            }
            if records.iter().any(|record| record.name == MIN_INSYNC_REPLICAS) {
                let records = records.into_iter().map(Into::into).collect();
                decision.units.extend(elr::with_clearing(context.image, resource, records));
            } else {
                decision.units.push(DecisionUnit::new(Subject::Config((*resource).clone()), records));
            }
        });
        decision.response.push(AlterConfigsResult { resource: (*resource).clone(), result });
    }
    decision
}

fn alter_resource(
    context: &Context<'_>,
    resource: &ConfigResource,
    changes: &[ConfigChange],
    is_direct: bool,
) -> ApiResult<Vec<ConfigRecord>> {
    let image = context.image;
    check_resource(image, context.settings, resource)?;
    let configs = image.configs.by_resource.get(resource);
    let present = |name: &str| configs.and_then(|configs| configs.get(name)).map(String::as_str);
    let mut records = Vec::new();
    let mut values: BTreeMap<&str, Option<String>> = BTreeMap::new();
    for change in changes {
        let value = new_value(image, resource, present(&change.name), change)?;
        if value.is_some() && config_schema::is_password(&change.name) && !can_keep_passwords(context) {
            let why =
                format!("{} must be stored encoded in ZooKeeper, but password.encoder.secret is not set", change.name);
            return Err(ApiError::new(ErrorCode::INVALID_CONFIG, why));
        }
        if let Some(value) = &value {
            apache_4::check_config(image, &change.name, value)
                .map_err(|why| ApiError::new(ErrorCode::INVALID_CONFIG, why.to_string()))?;
            if change.name == CORDONED_LOG_DIRS {
                cordon::check_change(image, resource, value, is_direct)?;
            }
        }
        if change.name == MIN_INSYNC_REPLICAS {
            elr::check_change(image, resource, value.as_deref())?;
        }
        if values.insert(&change.name, value.clone()).is_some() {
            let why = format!("config {} is named twice", change.name);
            return Err(ApiError::new(ErrorCode::INVALID_REQUEST, why));
        }
        // A broker reloads what the value points to (a certificate, say) even if the value is the same.
        let is_reload = resource.resource_type == ConfigResourceType::Broker;
        if is_reload {
            // A KRaft controller does not know the brokers' files. There the broker checks before it forwards the request.
            let file = (image.dialect.authority == Authority::ZooKeeper).then_some(&context.settings.static_configs);
            check_thread_count(image, file, &resource.resource_name, &change.name, value.as_deref())?;
        }
        if present(&change.name) != value.as_deref() || is_reload {
            records.push(ConfigRecord {
                resource_type: resource.resource_type as i8,
                resource_name: resource.resource_name.clone(),
                name: change.name.clone(),
                value,
            });
        }
    }
    let value = |name: &str| match values.get(name) {
        Some(changed) => changed.as_deref(),
        None => present(name),
    };
    if resource.resource_type == ConfigResourceType::Topic {
        config_schema::validate_topic_configs_together(&value).map_err(invalid_topic_config)?;
        tiered_storage::validate(image, configs.map(AsRef::as_ref), &value)
            .map_err(|why| ApiError::new(ErrorCode::INVALID_CONFIG, why))?;
    } else if resource.resource_type == ConfigResourceType::Group {
        if values.values().any(Option::is_some) {
            group_configs::check_enabled(image)?;
        }
        group_configs::validate(&context.settings.group_configs, &value)?;
    }
    if zookeeper_limits::apply_to(image) && values.values().any(Option::is_some) {
        zookeeper_limits::check_name(&resource.resource_name)?;
        let before =
            || configs.into_iter().flat_map(|it| it.iter()).map(|(name, value)| (name.as_str(), value.as_str()));
        let kept = before().filter(|(name, _)| !values.contains_key(name));
        let changed = values.iter().filter_map(|(name, value)| Some((*name, value.as_deref()?)));
        zookeeper_limits::check_configs(before(), kept.chain(changed))?;
    }
    if records.len() > limits::RECORDS_PER_BATCH_MAX {
        return Err(ApiError::new(
            ErrorCode::INVALID_REQUEST,
            format!("the request has too many config changes ({})", records.len()),
        ));
    }
    Ok(records)
}

/// Whether password configs can be stored. The metadata log stores them unencrypted, as Kafka's does. ZooKeeper needs
/// the secret that encrypts them, whether it is authoritative or the target of the dual-write.
fn can_keep_passwords(Context { image, settings, .. }: &Context<'_>) -> bool {
    settings.has_password_encoder_secret || (image.dialect.authority == Authority::KRaft && !undo::is_mirrored(image))
}

/// Checks that a thread count is at most halved or doubled; other configs pass. `file` has the broker's static configs if they are known.
/// A `value` of `None` deletes the override.
pub fn check_thread_count(
    image: &Image,
    file: Option<&BTreeMap<String, String>>,
    resource_name: &str,
    name: &str,
    value: Option<&str>,
) -> ApiResult<()> {
    if !config_schema::THREAD_COUNTS.contains(&name) {
        return Ok(());
    }
    let with = |change| broker_value(image, file, resource_name, name, change).map(str::to_owned);
    config_schema::validate_thread_count(name, with(None), with(Some((resource_name, value))))
        .map_err(invalid_broker_config)
}

/// The value of a config on the broker with the resource name `broker`: its override, the cluster's default, its `file`, or Kafka's
/// default. Without a file, only a dynamic value is known. `change` has a resource name, and the value that it is about to get.
pub fn broker_value<'a>(
    image: &'a Image,
    file: Option<&'a BTreeMap<String, String>>,
    broker: &str,
    name: &str,
    change: Option<(&str, Option<&'a str>)>,
) -> Option<&'a str> {
    let dynamic = |resource_name: &str| match change {
        Some((changed, value)) if changed == resource_name => value,
        _ => image.configs.get(ConfigResourceType::Broker, resource_name)?.get(name).map(String::as_str),
    };
    let in_file = || file?.get(name).map(String::as_str).or(broker_config(name).map(|key| key.default));
    dynamic(broker).or_else(|| dynamic("")).or_else(in_file)
}

/// Checks a value that a topic is to get.
pub(crate) fn validate_topic_config(image: &Image, name: &str, value: &str) -> ApiResult<()> {
    if topic_config(name).is_some_and(ConfigKey::needs_kafka_4) && !image.features.follows_kafka_4() {
        let why = format!("{name} needs metadata.version 4.0 or later, because Apache Kafka 3 does not know it");
        return Err(ApiError::new(ErrorCode::INVALID_CONFIG, why));
    }
    config_schema::validate_topic_config(name, value).map_err(invalid_topic_config)
}

/// A topic with a config that Kafka 3.9 lacks, and the name of that config.
pub(crate) fn topic_config_of_kafka_4(image: &Image) -> Option<(&str, &'static str)> {
    let mut topics = image.configs.by_resource.iter().filter(|(it, _)| it.resource_type == ConfigResourceType::Topic);
    topics.find_map(|(topic, configs)| {
        let key = configs.keys().filter_map(|name| topic_config(name)).find(|key| key.needs_kafka_4())?;
        Some((topic.resource_name.as_str(), key.name))
    })
}

pub(crate) fn invalid_topic_config(error: config_schema::InvalidConfig) -> ApiError {
    ApiError::new(ErrorCode::INVALID_CONFIG, error.to_string())
}

/// Kafka uses INVALID_CONFIG for topics, but INVALID_REQUEST for brokers (KAFKA-13609).
fn invalid_broker_config(error: config_schema::InvalidConfig) -> ApiError {
    ApiError::new(ErrorCode::INVALID_REQUEST, error.to_string())
}

/// The resource is one that may have configs, and is there.
fn check_resource(image: &Image, settings: &Settings, resource: &ConfigResource) -> ApiResult<()> {
    let name = resource.resource_name.as_str();
    match resource.resource_type {
        ConfigResourceType::Topic if name.is_empty() => {
            Err(ApiError::new(ErrorCode::INVALID_REQUEST, "there are no default topic configs"))
        }
        ConfigResourceType::Topic => {
            topic_name::validate(name)?;
            if image.topics.by_name.contains_key(name) {
                return Ok(());
            }
            Err(ApiError::new(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, format!("there is no topic {name}")))
        }
        ConfigResourceType::Broker if name.is_empty() => Ok(()),
        ConfigResourceType::Broker => {
            let node_id = name.parse::<i32>().ok().filter(|node_id| *node_id >= 0);
            let node_id = node_id
                .ok_or_else(|| ApiError::new(ErrorCode::INVALID_REQUEST, format!("{name:?} is not a broker ID")))?;
            let cluster = &image.cluster;
            let is_voter = settings.static_voter_ids.contains(&node_id) && image.dialect.authority == Authority::KRaft;
            if is_voter || cluster.brokers.contains_key(&node_id) || cluster.controllers.contains_key(&node_id) {
                return Ok(());
            }
            Err(ApiError::new(ErrorCode::BROKER_ID_NOT_REGISTERED, format!("node {node_id} is not registered")))
        }
        ConfigResourceType::Group => group_configs::check_resource(image, name),
        ConfigResourceType::ClientMetrics => client_metrics::check_resource(name),
    }
}

/// The key's value after the change; none if it goes back to the default.
fn new_value(
    image: &Image,
    resource: &ConfigResource,
    present: Option<&str>,
    change: &ConfigChange,
) -> ApiResult<Option<String>> {
    let invalid = |why: String| ApiError::new(ErrorCode::INVALID_CONFIG, why);
    if change.operation == ConfigOperation::Delete {
        return Ok(None);
    }
    let given = change
        .value
        .as_deref()
        .ok_or_else(|| ApiError::new(ErrorCode::INVALID_REQUEST, format!("config {} has no value", change.name)))?;
    let key = match resource.resource_type {
        ConfigResourceType::Topic => topic_config(&change.name),
        ConfigResourceType::Broker => broker_config(&change.name),
        ConfigResourceType::ClientMetrics => client_metrics::key(&change.name),
        ConfigResourceType::Group => None,
    };
    let value = match change.operation {
        ConfigOperation::Set => given.to_owned(),
        operation => {
            let list = key.filter(|key| key.config_type == ConfigType::List);
            let list = list.ok_or_else(|| {
                invalid(format!("{} is not a list, so {operation:?} cannot be applied to it", change.name))
            })?;
            let mut parts: Vec<&str> = list_parts(present.unwrap_or(list.default)).collect();
            for part in list_parts(given) {
                let is_there = parts.contains(&part);
                match operation {
                    ConfigOperation::Append if !is_there => parts.push(part),
                    ConfigOperation::Subtract => parts.retain(|other| *other != part),
                    _ => {}
                }
            }
            parts.join(",")
        }
    };
    if value.len() > limits::CONFIG_VALUE_LENGTH_MAX {
        let why = format!(
            "the value of {} has {} bytes, but the limit is {}",
            change.name,
            value.len(),
            limits::CONFIG_VALUE_LENGTH_MAX
        );
        return Err(invalid(why));
    }
    match resource.resource_type {
        ConfigResourceType::Topic => validate_topic_config(image, &change.name, &value)?,
        ConfigResourceType::Broker => {
            let is_of_all = resource.resource_name.is_empty();
            config_schema::validate_broker_config(&change.name, &value, is_of_all).map_err(invalid_broker_config)?;
        }
        ConfigResourceType::ClientMetrics => client_metrics::validate(image, &change.name, &value)?,
        ConfigResourceType::Group if config_schema::group_configs::names().any(|name| name == change.name) => {}
        ConfigResourceType::Group => return Err(invalid(format!("Unknown group config name: {}", change.name))),
    }
    Ok(Some(value))
}

/// Where a config's value comes from (Kafka's `ConfigEntry.ConfigSource`, by wire code).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i8)]
pub enum ConfigSource {
    /// The topic's own override.
    DynamicTopic = 1,
    /// Set at run time for this broker.
    DynamicBroker = 2,
    /// Set at run time for all brokers.
    DynamicDefaultBroker = 3,
    /// The node's properties file.
    StaticBroker = 4,
    /// Kafka's default.
    Default = 5,
    /// Set for a subscription to client metrics.
    DynamicClientMetrics = 7,
    /// The group's own override.
    DynamicGroup = 8,
}

/// A config with the value that holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EffectiveConfig {
    /// Its name.
    pub name: &'static str,
    /// Its value.
    pub value: String,
    /// Where the value comes from.
    pub source: ConfigSource,
}

/// Every config of a topic with these overrides, by name: topic, this node, all brokers, properties file, default.
pub fn effective_topic_configs(
    image: &Image,
    settings: &Settings,
    overrides: &BTreeMap<String, String>,
) -> Vec<EffectiveConfig> {
    let effective = |key: &'static ConfigKey| {
        let own = overrides.get(key.name).map(|value| (value.clone(), ConfigSource::DynamicTopic));
        let (value, source) = own.unwrap_or_else(|| inherited(image, settings, key));
        EffectiveConfig { name: key.name, value, source }
    };
    let is_shown = |key: &&ConfigKey| {
        key.has_visible_default(image.features.follows_kafka_4()) || overrides.contains_key(key.name)
    };
    TOPIC_CONFIGS.iter().filter(is_shown).map(effective).collect()
}

/// The value of a topic config that holds for a topic; none if there is no such config.
pub fn effective_topic_config(
    image: &Image,
    settings: &Settings,
    topic_name: &str,
    config_name: &str,
) -> Option<EffectiveConfig> {
    let key = topic_config(config_name)?;
    let own = image.configs.topic(topic_name).and_then(|configs| configs.get(config_name));
    let own = own.map(|value| (value.clone(), ConfigSource::DynamicTopic));
    let (value, source) = own.unwrap_or_else(|| inherited(image, settings, key));
    Some(EffectiveConfig { name: key.name, value, source })
}

/// The value of a topic config where the topic does not say.
fn inherited(image: &Image, settings: &Settings, key: &ConfigKey) -> (String, ConfigSource) {
    let in_file = || first_synonym(key, |name| settings.static_configs.get(name).map(String::as_str));
    dynamic_default(image, settings.node_id, key)
        .or_else(|| Some((in_file()?, ConfigSource::StaticBroker)))
        .unwrap_or_else(|| (key.default.to_owned(), ConfigSource::Default))
}

/// The default that was set at run time for a topic config: on this broker, else on all (Kafka's `DynamicLogConfig`).
pub fn dynamic_default(image: &Image, broker_id: BrokerId, key: &ConfigKey) -> Option<(String, ConfigSource)> {
    let dynamic = |resource_name: &str| {
        let configs = image.configs.get(ConfigResourceType::Broker, resource_name)?;
        // Old tools store read-only keys such as `log.retention.hours` in ZooKeeper. Kafka ignores them.
        first_synonym(key, |name| configs.get(name).filter(|_| broker_config(name).is_some()).map(String::as_str))
    };
    let own = dynamic(&broker_id.to_string()).map(|value| (value, ConfigSource::DynamicBroker));
    own.or_else(|| Some((dynamic("")?, ConfigSource::DynamicDefaultBroker)))
}

/// The first broker property that gives a topic config its value, in the topic config's unit.
fn first_synonym<'a>(key: &ConfigKey, lookup: impl Fn(&str) -> Option<&'a str>) -> Option<String> {
    key.synonyms.iter().find_map(|(name, conversion)| Some(conversion.convert(lookup(name)?)))
}

/// `unclean.leader.election.enable` as it holds for a topic.
pub(crate) fn is_unclean_leader_election_enabled(image: &Image, settings: &Settings, topic_name: &str) -> bool {
    effective_topic_config(image, settings, topic_name, UNCLEAN_LEADER_ELECTION)
        .is_some_and(|config| is_true(&config.value))
}
