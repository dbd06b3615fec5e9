//! Finds out an Apache Kafka broker's release, mode and settings.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use kedge_metadata_state::{BrokerId, image::ConfigResourceType, oldest_peer_version::Release};
use kedge_migration::{
    apache_brokers::{ApacheBroker, ApacheFindings, ApacheSettings},
    decide::BrokerKind,
    node_api::NoAnswer,
};
use kedge_net::{
    apache_probes,
    client::{ClientError, NodeConnection},
    connector::SharedConnector,
};
use kedge_protocol::{
    ApiKey, ErrorCode,
    messages::{
        ApiVersionsRequest, ApiVersionsResponse, DescribeConfigsRequest,
        describe_configs_request::DescribeConfigsResource,
    },
};
use tokio::task::JoinSet;

/// How long a broker may take for each step.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The `ConfigSource` of a key that is not set.
const DEFAULT_SOURCE: i8 = 5;
/// That of a key in the properties file.
const FILE_SOURCE: i8 = 4;
/// Version 0 of DescribeConfigs has no source, only `is_default`. Brokers of that time have no dynamic configs.
const NO_SOURCE: i8 = -1;
/// Those of a dynamic config for one broker, and for all.
const DYNAMIC_SOURCES: [i8; 2] = [2, 3];

/// A broker's release and mode, by its answer to ApiVersions. None if the answer is not that of a broker.
pub fn identify(served: &ApiVersionsResponse) -> Option<ApacheBroker> {
    let versions = |key: ApiKey| served.api_keys.iter().find(|api| api.api_key == key.0);
    let serves = |key, version| versions(key).is_some_and(|api| api.max_version >= version);
    versions(ApiKey::PRODUCE)?;
    let kind = match (versions(ApiKey::LEADER_AND_ISR), served.zk_migration_ready) {
        (None, _) => BrokerKind::ApacheKRaft,
        (Some(_), true) => BrokerKind::ApacheMigration,
        (Some(_), false) => BrokerKind::ApacheZooKeeper,
    };
    // `Release::of_broker` does not tell the releases from 3.7 on apart.
    let newer = [
        (Release(4, 0), ApiKey::PRODUCE, 12),
        (Release(3, 9), ApiKey::FETCH, 17),
        (Release(3, 8), ApiKey::PRODUCE, 11),
    ];
    let newer = newer.into_iter().find(|(_, key, version)| serves(*key, *version));
    Some(ApacheBroker { kind, release: newer.map_or_else(|| Release::of_broker(serves), |(release, ..)| release) })
}

/// Reads the broker's settings, if it can take part in a migration.
pub async fn inspect(
    connector: &SharedConnector,
    broker_id: BrokerId,
    address: &str,
    broker: ApacheBroker,
) -> ApacheFindings {
    let settings = match broker.can_migrate() {
        true => Some(settings(connector, broker_id, address).await.map_err(|error| format!("{address}: {error}"))),
        false => None,
    };
    ApacheFindings { broker, settings: settings.map(|read| read.map_err(NoAnswer)) }
}

/// The release and the settings of a broker from Kafka 0.11 on. It does not tell migration mode from ZooKeeper mode, nor Kedge from
/// Apache Kafka.
///
/// # Errors
/// The broker does not answer, or refuses.
pub async fn survey(
    connector: &SharedConnector,
    broker_id: BrokerId,
    address: &str,
) -> Result<(ApacheBroker, ApacheSettings), SettingsError> {
    let mut connection = NodeConnection::connect(connector, address, "kedge", TIMEOUT).await?;
    let served = connection.call(0, &ApiVersionsRequest::default(), TIMEOUT).await?;
    let broker = identify(&served).ok_or(SettingsError::NotABroker)?;
    Ok((broker, settings(connector, broker_id, address).await?))
}

/// Why a broker's settings are not known.
#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    /// No answer.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// An error code.
    #[error("DescribeConfigs failed with {}", .0.name())]
    Refused(ErrorCode),
    /// An answer without a result.
    #[error("the response to DescribeConfigs is empty")]
    Empty,
    /// It does not serve Produce.
    #[error("it is not a broker")]
    NotABroker,
}

async fn settings(
    connector: &SharedConnector,
    broker_id: BrokerId,
    address: &str,
) -> Result<ApacheSettings, SettingsError> {
    let resource = DescribeConfigsResource {
        resource_type: ConfigResourceType::Broker as i8,
        resource_name: broker_id.to_string(),
        configuration_keys: None,
    };
    let request = DescribeConfigsRequest { resources: vec![resource].into(), ..Default::default() };
    let mut connection = NodeConnection::connect(connector, address, "kedge", TIMEOUT).await?;
    let response = connection.call_newest(0..=4, &request, TIMEOUT).await?;
    let result = response.results.into_iter().next().ok_or(SettingsError::Empty)?;
    if result.error_code != ErrorCode::NONE.0 {
        return Err(SettingsError::Refused(ErrorCode(result.error_code)));
    }
    let mut settings = ApacheSettings::default();
    for config in result.configs {
        if DYNAMIC_SOURCES.contains(&config.config_source) {
            settings.dynamic.insert(config.name.clone());
        }
        let source = match config.config_source {
            NO_SOURCE if config.is_default => DEFAULT_SOURCE,
            NO_SOURCE => FILE_SOURCE,
            source => source,
        };
        if source == FILE_SOURCE {
            settings.in_file.insert(config.name.clone());
        }
        if let Some(value) = config.value {
            settings.values.insert(config.name, value);
        } else if config.is_sensitive && source != DEFAULT_SOURCE {
            settings.hidden.insert(config.name);
        }
    }
    Ok(settings)
}

/// The brokers that confirm having accepted a request of the ZooKeeper controller with this epoch. All are asked at once.
pub async fn accepting_controller(
    connector: &SharedConnector,
    addresses: BTreeMap<BrokerId, String>,
    controller_epoch: i32,
) -> BTreeSet<BrokerId> {
    let mut asked = JoinSet::new();
    for (broker_id, address) in addresses {
        let connector = connector.clone();
        asked.spawn(async move {
            let mut connection = NodeConnection::connect(&connector, &address, "kedge", TIMEOUT).await.ok()?;
            let answer = apache_probes::has_accepted_controller(&mut connection, controller_epoch, TIMEOUT).await;
            answer.ok()?.then_some(broker_id)
        });
    }
    asked.join_all().await.into_iter().flatten().collect()
}
