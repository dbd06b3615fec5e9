//! DescribeConfigs (key 32), versions 0–4: topics, brokers, loggers, groups and client metrics, on brokers and on controllers.
//!
//! - v1: source and synonyms. v3: type and documentation.
//! - A topic's value falls back to this broker's dynamic configs, the cluster default, the properties file, Kafka's default. Synonyms
//!   are all of these that there are, the one that holds first; the source of a value is that of its first synonym.
//! - A broker other than the one asked answers for its dynamic configs only: each reads its own file.

use std::{cell::LazyCell, collections::BTreeSet, future::ready, ops::Deref, sync::Arc};

use kedge_config::{Dynamic, KafkaConfig, Kind, is_dynamic_only, key_spec};
use kedge_config_schema::{self as config_schema, CLIENT_METRICS_CONFIGS, ConfigKey, ConfigType, TOPIC_CONFIGS};
use kedge_controller::{
    ApiError, Settings, client_metrics,
    configs::{self, ConfigSource},
    group_configs,
};
use kedge_metadata_state::{
    Image,
    image::{CORDONED_LOG_DIRS, ConfigResourceType},
};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::{Answer, ApiTable},
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        DescribeConfigsRequest, DescribeConfigsResponse,
        describe_configs_request::DescribeConfigsResource,
        describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsResult, DescribeConfigsSynonym},
    },
};

use super::{broker_loggers, config_documentation::documentation, metadata};
use crate::{services::Broker, settings};

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: DescribeConfigsRequest,
) -> Answer<DescribeConfigsResponse> {
    let image = broker.image.load().image;
    let settings = settings::controller_settings(&broker.config, &broker.cluster_id);
    respond(&broker.config, &context, &image, &settings, &request).into()
}

/// Serves DescribeConfigs on a controller, active or not, from its own file and the committed metadata.
pub fn serve_on_controller(
    table: &mut ApiTable,
    node: Arc<KafkaConfig>,
    cluster_id: &str,
    image: impl Fn() -> Arc<Image> + Send + Sync + 'static,
) {
    let settings = settings::controller_settings(&node, cluster_id);
    table.serve(0..=4, move |context, request: DescribeConfigsRequest| {
        ready(respond(&node, &context, &image(), &settings, &request).into())
    });
}

fn respond(
    node: &KafkaConfig,
    context: &RequestContext,
    image: &Image,
    settings: &Settings,
    request: &DescribeConfigsRequest,
) -> DescribeConfigsResponse {
    let inherited = LazyCell::new(|| inherited_synonyms(node, image, request.include_synonyms));
    let results = request.resources.iter().map(|asked| {
        let described = match asked.resource_type {
            broker_loggers::RESOURCE_TYPE => broker_loggers::describe(node.node_id, context, &asked)
                .map_err(|error| (error.error_code, error.message.unwrap_or_default())),
            _ => describe(node, context, image, (settings, &inherited), &asked).map(|configs| {
                configs.into_iter().map(|config| shown(config, context, request.include_synonyms)).collect()
            }),
        };
        let mut result = DescribeConfigsResult {
            resource_type: asked.resource_type,
            resource_name: asked.resource_name.clone(),
            ..Default::default()
        };
        match described {
            Ok(configs) => {
                result.configs = configs;
                for config in result.configs.iter_mut().filter(|_| request.include_documentation) {
                    config.documentation = documentation(asked.resource_type, &config.name);
                }
            }
            Err((error, message)) => {
                result.error_code = error.0;
                result.error_message = Some(message);
            }
        }
        result
    });
    DescribeConfigsResponse { results: results.collect(), ..Default::default() }
}

/// A config as it is shown.
struct Described {
    name: String,
    value: Option<String>,
    synonyms: Vec<DescribeConfigsSynonym>,
    type_code: i8,
    is_sensitive: bool,
    read_only: bool,
}

fn synonym(name: &str, value: &str, source: ConfigSource) -> DescribeConfigsSynonym {
    DescribeConfigsSynonym { name: name.to_owned(), value: Some(value.to_owned()), source: source as i8 }
}

/// Every value that a broker config has here under one of its names, nearest first (Kafka's `ConfigHelper.configSynonyms`). What comes
/// before the first value under `name` itself is left out: `log.retention.hours` alone does not show for `log.retention.ms`.
fn broker_synonyms(node: &KafkaConfig, image: &Image, name: &str) -> Vec<DescribeConfigsSynonym> {
    let is_of = |key: &&ConfigKey| key.synonyms.iter().any(|(synonym, _)| *synonym == name);
    let of_topics = TOPIC_CONFIGS.iter().find(is_of);
    let names: Vec<&str> = match of_topics {
        Some(key) => key.synonyms.iter().map(|(synonym, _)| *synonym).collect(),
        None => vec![name],
    };
    let own = image.configs.get(ConfigResourceType::Broker, &node.node_id.to_string());
    let of_all = image.configs.get(ConfigResourceType::Broker, "");
    let in_file = |name: &str| {
        let static_configs = &node.static_configs;
        // Either says who the node is, and Kafka shows both.
        let other = match name {
            "node.id" => "broker.id",
            "broker.id" => "node.id",
            name => name,
        };
        static_configs.get(name).or_else(|| static_configs.get(other)).cloned()
    };
    let mut found = Vec::new();
    let mut add = |source: ConfigSource, value: &dyn Fn(&str) -> Option<String>| {
        found.extend(names.iter().filter_map(|name| Some(synonym(name, &value(name)?, source))));
    };
    // A read-only synonym that an old tool has stored in ZooKeeper has no effect.
    let applies = |name: &str| of_topics.is_none() || config_schema::broker_config(name).is_some();
    add(ConfigSource::DynamicBroker, &|name| own?.get(name).filter(|_| applies(name)).cloned());
    add(ConfigSource::DynamicDefaultBroker, &|name| of_all?.get(name).filter(|_| applies(name)).cloned());
    add(ConfigSource::StaticBroker, &in_file);
    // Tiered storage's broker keys have no row of their own.
    let default = |name: &str| key_spec(name).map_or(of_topics.map(|key| key.default), |spec| spec.default);
    add(ConfigSource::Default, &|name| default(name).map(str::to_owned));
    if is_dynamic_only(name) {
        let dynamic = [ConfigSource::DynamicBroker as i8, ConfigSource::DynamicDefaultBroker as i8];
        found.retain(|synonym| dynamic.contains(&synonym.source));
    }
    found.into_iter().skip_while(|synonym| synonym.name != name).collect()
}

/// What any topic inherits from the broker, for each of [`TOPIC_CONFIGS`]. Without `are_shown`, only the nearest, which gives the source.
fn inherited_synonyms(node: &KafkaConfig, image: &Image, are_shown: bool) -> Vec<Vec<DescribeConfigsSynonym>> {
    let of_key = |key: &ConfigKey| {
        let all = key.synonyms.first().into_iter().flat_map(|(property, _)| broker_synonyms(node, image, property));
        all.take(if are_shown { usize::MAX } else { 1 }).collect()
    };
    TOPIC_CONFIGS.iter().map(of_key).collect()
}

fn describe(
    node: &KafkaConfig,
    context: &RequestContext,
    image: &Image,
    (settings, inherited): (&Settings, &impl Deref<Target = Vec<Vec<DescribeConfigsSynonym>>>),
    asked: &DescribeConfigsResource,
) -> Result<Vec<Described>, (ErrorCode, String)> {
    let keys: Option<BTreeSet<&str>> =
        asked.configuration_keys.as_ref().map(|keys| keys.iter().map(String::as_str).collect());
    // An empty list means everything, as none does.
    let is_asked = |name: &str| keys.as_ref().is_none_or(|keys| keys.is_empty() || keys.contains(name));
    let name = asked.resource_name.as_str();
    let refusal = |error: ApiError| (error.error_code, error.message.unwrap_or_default());
    match ConfigResourceType::from_code(asked.resource_type) {
        Some(ConfigResourceType::Topic) => {
            if !context.authorize(Operation::DescribeConfigs, Resource::Topic(name)) {
                return Err((ErrorCode::TOPIC_AUTHORIZATION_FAILED, "not authorized".to_owned()));
            }
            if image.topics.get(name).is_none() {
                return Err((metadata::missing(name), format!("topic {name} does not exist")));
            }
            let effective = TOPIC_CONFIGS.iter().zip(inherited.iter()).filter(|(key, _)| is_asked(key.name));
            let effective = effective.filter_map(|(key, inherited)| {
                let config = configs::effective_topic_config(image, settings, name, key.name)?;
                let mut synonyms = inherited.clone();
                if config.source == ConfigSource::DynamicTopic {
                    synonyms.insert(0, synonym(key.name, &config.value, ConfigSource::DynamicTopic));
                } else if !key.has_visible_default(image.features.follows_kafka_4()) {
                    return None;
                }
                Some(Described {
                    name: config.name.to_owned(),
                    value: Some(config.value),
                    synonyms,
                    type_code: type_code(key.config_type),
                    is_sensitive: false,
                    read_only: false,
                })
            });
            Ok(effective.chain(unknown_configs(image, ConfigResourceType::Topic, name, is_asked)).collect())
        }
        Some(ConfigResourceType::Group) => {
            if !context.authorize(Operation::DescribeConfigs, Resource::Group(name)) {
                return Err((ErrorCode::GROUP_AUTHORIZATION_FAILED, "not authorized".to_owned()));
            }
            group_configs::check_resource(image, name).map_err(refusal)?;
            let stored = image.configs.get(ConfigResourceType::Group, name);
            let has_effect = |key: &str| match key.split('.').next() {
                _ if config_schema::group_configs::UNLISTED.contains(&key) => false,
                Some("consumer") => true,
                Some("streams") => image.features.has_streams_groups(),
                _ => image.features.has_share_groups(),
            };
            let is_shown = |key: &str| has_effect(key) || stored.is_some_and(|stored| stored.contains_key(key));
            let keys = config_schema::group_configs::names().filter(|key| is_asked(key) && is_shown(key));
            let known = keys.map(|key| group_config(node, image, name, key));
            Ok(known.chain(unknown_configs(image, ConfigResourceType::Group, name, is_asked)).collect())
        }
        _ if !context.authorize(Operation::DescribeConfigs, Resource::Cluster) => {
            Err((ErrorCode::CLUSTER_AUTHORIZATION_FAILED, "not authorized".to_owned()))
        }
        Some(ConfigResourceType::Broker) => broker_configs(node, image, name, is_asked),
        Some(ConfigResourceType::ClientMetrics) => {
            client_metrics::check_resource(name).map_err(refusal)?;
            let keys = CLIENT_METRICS_CONFIGS.iter().filter(|key| is_asked(key.name));
            Ok(keys.map(|key| client_metrics_config(image, name, key)).collect())
        }
        None => Err((
            ErrorCode::INVALID_REQUEST,
            format!("configs of resource type {} are not supported", asked.resource_type),
        )),
    }
}

/// The configs that another program has stored for a topic or group. As in Kafka, they are listed without their values, so that a tool can
/// delete them.
fn unknown_configs(
    image: &Image,
    resource_type: ConfigResourceType,
    resource_name: &str,
    is_asked: impl Fn(&str) -> bool,
) -> Vec<Described> {
    let is_topic = resource_type == ConfigResourceType::Topic;
    let source = if is_topic { ConfigSource::DynamicTopic } else { ConfigSource::DynamicGroup };
    let stored = image.configs.get(resource_type, resource_name).into_iter().flat_map(|configs| configs.keys());
    let described = |name: &String| Described {
        name: name.clone(),
        value: None,
        synonyms: vec![synonym(name, "", source)],
        type_code: UNKNOWN,
        is_sensitive: true,
        read_only: false,
    };
    stored.filter(|name| is_asked(name) && is_secret(resource_type, name)).map(described).collect()
}

fn group_config(node: &KafkaConfig, image: &Image, group_id: &str, key: &str) -> Described {
    let own = config_schema::group_configs::other(key);
    let mut synonyms = if own.is_none() { broker_synonyms(node, image, &format!("group.{key}")) } else { Vec::new() };
    if let Some(value) = image.configs.get(ConfigResourceType::Group, group_id).and_then(|configs| configs.get(key)) {
        synonyms.insert(0, synonym(key, value, ConfigSource::DynamicGroup));
    }
    Described {
        name: key.to_owned(),
        value: synonyms.first().and_then(|nearest| nearest.value.clone()).or(own.map(|key| key.default.to_owned())),
        synonyms,
        type_code: type_code(config_schema::group_configs::config_type(key)),
        is_sensitive: false,
        read_only: false,
    }
}

fn client_metrics_config(image: &Image, subscription: &str, key: &ConfigKey) -> Described {
    let configs = image.configs.get(ConfigResourceType::ClientMetrics, subscription);
    let own = configs.and_then(|configs| configs.get(key.name)).map(String::as_str);
    Described {
        name: key.name.to_owned(),
        value: Some(own.unwrap_or(key.default).to_owned()),
        synonyms: Vec::from_iter(own.map(|value| synonym(key.name, value, ConfigSource::DynamicClientMetrics))),
        type_code: type_code(key.config_type),
        is_sensitive: false,
        read_only: false,
    }
}

fn broker_configs(
    node: &KafkaConfig,
    image: &Image,
    name: &str,
    is_asked: impl Fn(&str) -> bool,
) -> Result<Vec<Described>, (ErrorCode, String)> {
    let dynamic = |resource_name: &str, source: ConfigSource| -> Vec<Described> {
        let entries = image.configs.get(ConfigResourceType::Broker, resource_name);
        let entries = entries.into_iter().flat_map(|entries| entries.iter());
        entries
            .filter(|(key, _)| is_asked(key))
            .map(|(key, value)| {
                let kind = dynamic_kind(key);
                Described {
                    name: key.clone(),
                    value: Some(value.clone()),
                    synonyms: vec![synonym(key, value, source)],
                    type_code: kind.unwrap_or(UNKNOWN),
                    is_sensitive: is_secret(ConfigResourceType::Broker, key),
                    read_only: key_spec(key)
                        .map_or(config_schema::broker_config(key).is_none(), |spec| spec.dynamic == Dynamic::ReadOnly),
                }
            })
            .collect()
    };
    let default_resource = dynamic("", ConfigSource::DynamicDefaultBroker);
    if name.is_empty() {
        return Ok(default_resource);
    }
    let asked_id: i32 =
        name.parse().map_err(|_| (ErrorCode::INVALID_REQUEST, format!("{name} is not a valid broker ID")))?;
    let mut shown = dynamic(name, ConfigSource::DynamicBroker);
    if asked_id != node.node_id {
        return Ok(shown);
    }
    let known: BTreeSet<String> = shown.iter().map(|config| config.name.clone()).collect();
    shown.extend(default_resource.into_iter().filter(|config| !known.contains(&config.name)));
    for config in &mut shown {
        config.synonyms = broker_synonyms(node, image, &config.name);
        config.value = config.synonyms.first().and_then(|nearest| nearest.value.clone());
    }
    let known: BTreeSet<String> = shown.iter().map(|config| config.name.clone()).collect();
    let from_file = node.effective().filter(|entry| is_asked(entry.spec.name) && !known.contains(entry.spec.name));
    let from_file = from_file.filter(|entry| !is_dynamic_only(entry.spec.name));
    shown.extend(from_file.map(|entry| {
        // Passwords are known to be there and never shown.
        let is_sensitive = entry.spec.kind == Kind::Password;
        let synonyms = if is_sensitive { Vec::new() } else { broker_synonyms(node, image, entry.spec.name) };
        Described {
            name: entry.spec.name.to_owned(),
            value: synonyms.first().and_then(|nearest| nearest.value.clone()),
            synonyms,
            type_code: entry.spec.kind as i8,
            is_sensitive,
            read_only: entry.spec.dynamic == Dynamic::ReadOnly,
        }
    }));
    Ok(shown)
}

fn shown(mut config: Described, context: &RequestContext, include_synonyms: bool) -> DescribeConfigsResourceResult {
    if config.is_sensitive {
        config.value = None;
        config.synonyms.iter_mut().for_each(|synonym| synonym.value = None);
    }
    let source = config.synonyms.first().map_or(ConfigSource::Default as i8, |nearest| nearest.source);
    DescribeConfigsResourceResult {
        read_only: config.read_only,
        is_default: context.api_version == 0 && source == ConfigSource::Default as i8,
        config_source: source,
        is_sensitive: config.is_sensitive,
        synonyms: if include_synonyms { config.synonyms } else { Vec::new() },
        config_type: config.type_code,
        name: config.name,
        value: config.value,
        documentation: None,
    }
}

/// The type of a broker config that was set at run time; None for what Kafka does not know.
fn dynamic_kind(name: &str) -> Option<i8> {
    let at_run_time = config_schema::broker_config(name).map(|key| type_code(key.config_type));
    at_run_time.or_else(|| key_spec(name).map(|spec| spec.kind as i8))
}

/// Whether a broker must never send the value of this dynamic config. As in Kafka's `ConfigHelper`, that includes every config of unknown
/// type, which may be a plugin's password.
pub fn is_secret(resource_type: ConfigResourceType, name: &str) -> bool {
    match resource_type {
        ConfigResourceType::Broker if name == CORDONED_LOG_DIRS => false,
        ConfigResourceType::Broker => dynamic_kind(name).is_none_or(|kind| kind == Kind::Password as i8),
        ConfigResourceType::Topic => TOPIC_CONFIGS.iter().all(|key| key.name != name),
        ConfigResourceType::Group => config_schema::group_configs::names().all(|known| known != name),
        ConfigResourceType::ClientMetrics => false,
    }
}

/// DescribeConfigsResponse.ConfigType of what has no definition.
const UNKNOWN: i8 = 0;

/// DescribeConfigsResponse.ConfigType.
fn type_code(config_type: ConfigType) -> i8 {
    match config_type {
        ConfigType::Boolean => 1,
        ConfigType::String => 2,
        ConfigType::Int => 3,
        ConfigType::Short => 4,
        ConfigType::Long => 5,
        ConfigType::Double => 6,
        ConfigType::List => 7,
        ConfigType::Class => 8,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_configs_that_kedge_does_not_know_are_listed_without_a_value() {
        use kedge_metadata_state::{Dialect, image::ConfigResource};
        let mut image = Image::empty(Dialect::ZOOKEEPER);
        let resource = ConfigResource { resource_type: ConfigResourceType::Topic, resource_name: "t".to_owned() };
        let stored = ["remote.copy.lag.ms", "retention.ms"].map(|name| (name.to_owned(), "5".to_owned()));
        image.configs.by_resource.insert(resource, Arc::new(stored.into_iter().collect()));
        let [config] = &unknown_configs(&image, ConfigResourceType::Topic, "t", |_| true)[..] else {
            panic!("not one")
        };
        assert_eq!((config.name.as_str(), &config.value, config.is_sensitive), ("remote.copy.lag.ms", &None, true));
        assert_eq!(config.synonyms[0].source, ConfigSource::DynamicTopic as i8);
    }

    #[test]
    fn passwords_and_configs_of_unknown_type_are_secret() {
        use ConfigResourceType::{Broker, ClientMetrics, Group, Topic};
        for (resource_type, name, expected) in [
            (Broker, "listener.name.clients.ssl.keystore.password", true),
            (Broker, "listener.name.clients.ssl.keystore.key", true),
            (Broker, "listener.name.clients.plain.sasl.jaas.config", true),
            (Broker, "ssl.key.password", true),
            (Broker, "password.encoder.secret", true),
            (Broker, "com.example.plugin.token", true),
            (Topic, "com.example.plugin.token", true),
            (Group, "com.example.plugin.token", true),
            (Broker, "listener.name.clients.ssl.keystore.location", false),
            (Topic, "retention.ms", false),
            (Group, "consumer.session.timeout.ms", false),
            (ClientMetrics, "interval.ms", false),
            // Kedge sets these itself.
            (Broker, "cordoned.log.dirs", false),
            (Broker, "leader.replication.throttled.rate", false),
            (Broker, "kedge.apache.release", false),
            (Broker, "kedge.balance.takes", false),
            (Broker, "zookeeper.connect", false),
        ] {
            assert_eq!(is_secret(resource_type, name), expected, "{name}");
        }
    }
}
