//! Asks the nodes for their versions, features and configs, and for the topics. All nodes are asked at once, and none twice.

use std::{collections::BTreeMap, fmt::Write as _, net::IpAddr, time::Duration};

use futures_util::future::{join, join_all, select_ok};
use kedge_client::{
    admin::{ANY_VERSION, CONTROLLERS},
    peer::Peer,
    tool::{ToolError, refusal},
};
use kedge_config::{Kind, address, host_and_port};
use kedge_metadata_state::image::ConfigResourceType;
use kedge_net::connector::SharedConnector;
use kedge_protocol::{
    ApiKey, ErrorCode, Request,
    messages::{
        ApiVersionsRequest, DescribeClusterRequest, DescribeConfigsRequest, MetadataRequest, MetadataResponse,
        describe_configs_request::DescribeConfigsResource,
        describe_configs_response::{DescribeConfigsResourceResult as Config, DescribeConfigsResult},
    },
};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::{
    collection::Gathered,
    http::{self, ADMIN_KEY, Server},
    limits::{Limits, TimedOut},
    redact::{Content, Setting, Verdict},
};

const CLIENT_ID: &str = "kedge-support-bundle";
const TOPICS_PER_REQUEST: usize = 500;
/// The configs of all topics may take this many steps.
const TOPIC_CONFIG_STEPS: u32 = 2;
/// The `ConfigSource` of a topic's own config.
const TOPIC_SOURCE: i8 = 1;
const DEFAULTS: &str = "Defaults";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Broker,
    Controller,
}

/// The nodes of one role.
pub struct Nodes {
    pub role: Role,
    pub bootstrap: Vec<String>,
    pub connector: SharedConnector,
    /// False if their hosts supply the metrics.
    pub asks_for_metrics: bool,
    pub limits: Limits,
}

/// A connection on which each request has the time of one step.
struct Connection(Peer, Duration);

impl Connection {
    async fn call<R: Request>(&mut self, request: R) -> Result<R::Response, ToolError> {
        Ok(self.0.call(ANY_VERSION, |_| request, self.1).await?)
    }

    async fn configs(
        &mut self,
        kind: ConfigResourceType,
        names: &[&str],
    ) -> Result<Vec<DescribeConfigsResult>, ToolError> {
        let resource = |name: &&str| DescribeConfigsResource {
            resource_type: kind as i8,
            resource_name: (*name).to_owned(),
            configuration_keys: None,
        };
        let request = DescribeConfigsRequest { resources: names.iter().map(resource).collect(), ..Default::default() };
        Ok(self.call(request).await?.results)
    }
}

impl Nodes {
    pub async fn gather(&self) -> Gathered {
        let mut gathered = Gathered::default();
        let what = if self.role == Role::Broker { "the brokers and topics" } else { "the controllers" };
        let Some((connection, nodes)) = gathered.or_miss(what, self.first_answer().await) else { return gathered };
        let nodes = join_all(nodes.iter().map(|(id, address)| self.node(*id, address)));
        let (nodes, topics) = join(nodes, self.topics(connection)).await;
        nodes.into_iter().chain([topics]).for_each(|part| gathered.extend(part));
        gathered
    }

    async fn connect(&self, address: &str) -> Result<Connection, ToolError> {
        let peer = tokio::time::timeout(self.limits.step, Peer::connect(&self.connector, address, CLIENT_ID)).await;
        let peer = peer.map_err(|_| ToolError::new(TimedOut(self.limits.step))).and_then(|peer| Ok(peer?));
        peer.map(|peer| Connection(peer, self.limits.step)).map_err(|error| ToolError(format!("{address}: {error}")))
    }

    /// The connection that has listed the nodes first, and their addresses.
    async fn first_answer(&self) -> Result<(Connection, BTreeMap<i32, String>), ToolError> {
        let ask = async |bootstrap: &String| {
            let mut connection = self.connect(bootstrap).await?;
            let at = |host: &str, port: i32| kedge_client::servers::address(host, port);
            let nodes = if self.role == Role::Broker {
                let request = MetadataRequest { topics: Some(Vec::new().into()), ..Default::default() };
                connection.call(request).await?.brokers.iter().map(|it| (it.node_id, at(&it.host, it.port))).collect()
            } else {
                let request = DescribeClusterRequest { endpoint_type: CONTROLLERS, ..Default::default() };
                let cluster = connection.call(request).await?;
                if cluster.error_code != ErrorCode::NONE.0 {
                    return Err(refusal(cluster.error_code, None));
                }
                cluster.brokers.iter().map(|it| (it.broker_id, at(&it.host, it.port))).collect()
            };
            Ok((connection, nodes))
        };
        if self.bootstrap.is_empty() {
            return Err(ToolError::new("no address is known"));
        }
        select_ok(self.bootstrap.iter().map(|it| Box::pin(ask(it)))).await.map(|(answer, _)| answer)
    }

    async fn node(&self, id: i32, address: &str) -> Gathered {
        let mut gathered = Gathered::default();
        let dir = format!("{}-{id}/", if self.role == Role::Broker { "broker" } else { "controller" });
        let Some(mut connection) = gathered.or_miss(&dir, self.connect(address).await) else { return gathered };
        let name = format!("{dir}versions.json");
        let Some(versions) = gathered.or_miss(&name, versions(&mut connection).await) else { return gathered };
        gathered.add(name, format!("ApiVersions to {address}"), Content::Json(versions));

        let name = format!("{dir}configs.properties");
        let results = connection.configs(ConfigResourceType::Broker, &[&id.to_string()]).await;
        let configs = results.and_then(|results| configs_of(results.into_iter().next().unwrap_or_default()));
        let Some(configs) = gathered.or_miss(&name, configs) else { return gathered };
        gathered.add(name, format!("DescribeConfigs to {address}"), Content::Settings(by_source(&configs)));
        if self.asks_for_metrics {
            let listener = configs.iter().find(|it| it.name == ADMIN_KEY).and_then(|it| it.value.as_deref());
            if let Some(admin) = gathered.or_miss(format!("{dir}metrics.txt"), admin_address(listener, address)) {
                gathered.extend(http::gather(Server::Kedge, &admin, &dir, self.limits.step).await);
            }
        }
        gathered
    }

    async fn topics(&self, mut connection: Connection) -> Gathered {
        let mut gathered = Gathered::default();
        if self.role == Role::Controller {
            return gathered;
        }
        let metadata = connection.call(MetadataRequest { topics: None, ..Default::default() }).await;
        let Some(metadata) = gathered.or_miss("metadata.txt", metadata) else { return gathered };
        gathered.add("metadata.txt", "Metadata", Content::Text(metadata_text(&metadata)));

        let mut names: Vec<&str> = metadata.topics.iter().filter_map(|topic| topic.name.as_deref()).collect();
        names.sort_unstable();
        let time = self.limits.step * TOPIC_CONFIG_STEPS;
        let deadline = Instant::now() + time;
        let (mut groups, mut described, mut failure) = (Vec::new(), 0, None);
        for batch in names.chunks(TOPICS_PER_REQUEST) {
            let results = tokio::time::timeout_at(deadline, connection.configs(ConfigResourceType::Topic, batch)).await;
            let results = results.unwrap_or_else(|_| Err(ToolError::new(TimedOut(time))));
            let Ok(results) = results.map_err(|error| failure = Some(error)) else { break };
            for result in results {
                let heading = format!("Topic {}", result.resource_name);
                let Ok(configs) = configs_of(result).map_err(|error| failure = Some(error)) else { continue };
                let is_own =
                    |it: &&Config| it.config_source == TOPIC_SOURCE || (it.config_source < 0 && !it.is_default);
                let own: Vec<Setting> = configs.iter().filter(is_own).map(setting).collect();
                groups.extend((!own.is_empty()).then_some((heading, own)));
                described += 1;
            }
        }
        if let Some(failure) = failure {
            gathered.miss(format!("the configs of {} of {} topics", names.len() - described, names.len()), failure);
        }
        gathered.add("topic-configs.properties", "DescribeConfigs", Content::Settings(groups));
        gathered
    }
}

async fn versions(connection: &mut Connection) -> Result<Value, ToolError> {
    let request = ApiVersionsRequest {
        client_software_name: CLIENT_ID.to_owned(),
        client_software_version: env!("CARGO_PKG_VERSION").to_owned(),
        ..Default::default()
    };
    let served = connection.call(request).await?;
    let range = |name: String, min: i16, max: i16| json!({"name": name, "min": min, "max": max});
    let apis = served.api_keys.iter().map(|it| range(ApiKey(it.api_key).to_string(), it.min_version, it.max_version));
    let supported = served.supported_features.iter().map(|it| range(it.name.clone(), it.min_version, it.max_version));
    let finalized = served.finalized_features.iter().map(|it| json!({"name": it.name, "level": it.max_version_level}));
    Ok(json!({
        "finalized_features": finalized.collect::<Value>(),
        "supported_features": supported.collect::<Value>(),
        "apis": apis.collect::<Value>(),
    }))
}

/// The error's own message could quote a value.
fn configs_of(result: DescribeConfigsResult) -> Result<Vec<Config>, ToolError> {
    if result.error_code == ErrorCode::NONE.0 { Ok(result.configs) } else { Err(refusal(result.error_code, None)) }
}

/// A later release of Kafka has keys that Kedge does not know. Its word is taken that one is a number or a flag.
fn setting(config: &Config) -> Setting {
    let is_plain = [Kind::Boolean, Kind::Short, Kind::Int, Kind::Long, Kind::Double].map(|kind| kind as i8);
    let (value, verdict) = match config.is_sensitive {
        true => (None, Verdict::Hidden),
        false if is_plain.contains(&config.config_type) => (config.value.clone(), Verdict::Harmless),
        false => (config.value.clone(), Verdict::ByKey),
    };
    Setting { key: config.name.clone(), value, verdict }
}

fn by_source(configs: &[Config]) -> Vec<(String, Vec<Setting>)> {
    let mut groups: BTreeMap<(i8, &str), Vec<Setting>> = BTreeMap::new();
    for config in configs {
        let source = match config.config_source {
            2 => (2, "Dynamic, for this node"),
            3 => (3, "Dynamic, for all nodes"),
            5 => (5, DEFAULTS),
            _ if config.is_default => (5, DEFAULTS),
            _ => (4, "From the properties file"),
        };
        if config.value.is_some() || (config.is_sensitive && source.1 != DEFAULTS) {
            groups.entry(source).or_default().push(setting(config));
        }
    }
    groups.values_mut().for_each(|settings| settings.sort_by(|a, b| a.key.cmp(&b.key)));
    groups.into_iter().map(|((_, heading), settings)| (heading.to_owned(), settings)).collect()
}

/// A loopback listener is asked only if the node itself was reached on loopback. Otherwise the port would be another machine's.
fn admin_address(listener: Option<&str>, node: &str) -> Result<String, &'static str> {
    let listener = listener.ok_or("Apache Kafka has no admin port. Use --config on its host, or a plan")?;
    let ((host, port), (node_host, _)) =
        host_and_port(listener).zip(host_and_port(node)).ok_or("the node has no admin port")?;
    let is_loopback = |host: &str| host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
    match host.parse::<IpAddr>() {
        Ok(ip) if ip.is_unspecified() => Ok(address(&node_host, port)),
        _ if is_loopback(&host) && !is_loopback(&node_host) => {
            Err("its admin port is on loopback. Use --config on its host, or a plan")
        }
        _ => Ok(address(&host, port)),
    }
}

fn metadata_text(metadata: &MetadataResponse) -> String {
    let mut text = format!("cluster {}\n", metadata.cluster_id.as_deref().unwrap_or_default());
    for broker in &metadata.brokers {
        let rack = broker.rack.as_deref().unwrap_or_default();
        let _ = writeln!(text, "broker {} address={}:{} rack={rack}", broker.node_id, broker.host, broker.port);
    }
    let mut topics: Vec<_> = metadata.topics.iter().collect();
    topics.sort_by_key(|topic| &topic.name);
    for topic in topics {
        let name = topic.name.as_deref().unwrap_or_default();
        let _ = writeln!(text, "topic {name} id={} error={}", topic.topic_id, ErrorCode(topic.error_code).name());
        for it in &topic.partitions {
            let _ = writeln!(
                text,
                "  {} leader={} epoch={} replicas={:?} isr={:?} offline={:?}",
                it.partition_index, it.leader_id, it.leader_epoch, it.replica_nodes, it.isr_nodes, it.offline_replicas
            );
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_loopback_port_of_another_machine_is_not_asked() {
        assert_eq!(admin_address(Some("0.0.0.0:1"), "kafka1:9092").as_deref(), Ok("kafka1:1"));
        assert_eq!(admin_address(Some("127.0.0.1:1"), "localhost:9092").as_deref(), Ok("127.0.0.1:1"));
        for listener in [Some("127.0.0.1:1"), Some("localhost:1"), Some("[::1]:1"), Some(""), None] {
            assert!(admin_address(listener, "kafka1:9092").is_err(), "{listener:?}");
        }
    }
}
