//! Reads what a plan depends on, from ZooKeeper and from the brokers.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use kedge_admin::places::Places;
use kedge_client::tool::ToolError;
use kedge_inspect::{
    apache,
    brokers::{self, AskedBroker, Connectors},
    tree,
};
use kedge_metadata_state::BrokerId;
use kedge_migration::{
    apache_brokers::{ApacheBroker, ApacheFindings},
    readiness, topic_checks,
};
use kedge_plan::{
    cluster::{Broker, Cluster, Endpoint, ID_GENERATION},
    refusals, upgrade,
};
use kedge_tree_reader::{BrokerSummary, EndpointSummary, Summary};

use crate::migrate::preflight;

const DEFAULT_CLIENT: &str = "clients/<default>";
const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";

pub(in crate::migrate) async fn survey(places: &Places, connect: &str) -> Result<Cluster, ToolError> {
    let (summary, asked) = preflight::inspect(places, connect).await?;
    if summary.controller.as_ref().is_some_and(|controller| controller.kraft_epoch >= 0) {
        return Err(ToolError::new(
            "a KRaft quorum already controls this cluster; see kedge migrate status. To continue to Apache Kafka 4, use kedge rolling move",
        ));
    }
    if summary.brokers.is_empty() {
        return Err(ToolError(format!(
            "no broker is registered at {connect}; check the chroot, and start the cluster"
        )));
    }
    let mut findings = tree::findings(&summary, &brokers::descriptions(&asked), None);
    findings.will_send_settings = true;
    let connectors = places.to_brokers();
    let answers = summary.brokers.iter().map(|(id, broker)| ask(&connectors, *id, broker, &asked[id]));
    let mut brokers = BTreeMap::new();
    for (broker_id, answer) in summary.brokers.keys().zip(join_all(answers).await) {
        let (broker, apache) = answer.map_err(|why| ToolError(format!("cannot read broker {broker_id}: {why}")))?;
        let mut settings = broker.settings.clone();
        if broker.has_generated_id(*broker_id) {
            // The checks see the settings that the plan gives it.
            settings.values.insert(ID_GENERATION.to_owned(), "false".to_owned());
        }
        let settings = Some(Ok(settings));
        findings.apache_brokers.extend(apache.map(|broker| (*broker_id, ApacheFindings { broker, settings })));
        brokers.insert(*broker_id, broker);
    }
    let has_passwords = |(entity, values): (&String, &BTreeMap<String, String>)| {
        entity.starts_with("brokers/") && values.keys().any(|key| kedge_config::is_sensitive(key))
    };
    let mut problems = topic_checks::with_kedge_brokers(readiness::check(&findings), &findings);
    let of_topics =
        summary.topics.keys().filter_map(|name| Some((name.as_str(), summary.configs.get(&format!("topics/{name}"))?)));
    let has_tiered_storage = brokers.values().all(|it| it.settings.is_true("remote.log.storage.system.enable"));
    problems.push(upgrade::rejected_topic_configs(of_topics, has_tiered_storage));
    Ok(Cluster {
        id: findings.cluster_id.clone(),
        zookeeper: connect.to_owned(),
        down_brokers: findings.replicas.keys().copied().filter(|id| !brokers.contains_key(id)).collect(),
        topics: summary.topics.len(),
        partitions: summary.partitions(),
        partitions_without_spare_replica: partitions_without_spare_replica(&summary, &brokers),
        has_secrets: !summary.delegation_tokens.is_empty() || summary.configs.iter().any(has_passwords),
        default_client_quotas: summary
            .configs
            .get(DEFAULT_CLIENT)
            .into_iter()
            .flat_map(BTreeMap::keys)
            .cloned()
            .collect(),
        zookeeper_versions: tree::server_versions(&places.ensemble(connect)?).await,
        problems,
        refusals: brokers.iter().flat_map(|(id, broker)| refusals::of_broker(*id, broker)).collect(),
        local_monitoring: BTreeMap::new(),
        brokers,
    })
}

/// Tries the broker's listeners in the order of `connectors`.
async fn ask(
    connectors: &Connectors,
    broker_id: BrokerId,
    registered: &BrokerSummary,
    asked: &AskedBroker,
) -> Result<(Broker, Option<ApacheBroker>), String> {
    let endpoints = &registered.endpoints;
    let mut errors = Vec::new();
    for (protocol, connector) in connectors {
        for address in endpoints.iter().filter(|it| it.security_protocol == *protocol).map(EndpointSummary::address) {
            match apache::survey(connector, broker_id, &address).await {
                Ok((identified, settings)) => {
                    let apache = asked.apache.as_ref().map_or(identified, |found| found.broker);
                    let apache = asked.answer.is_err().then_some(apache);
                    let apache_release = apache.map(|broker| broker.release);
                    return Ok((
                        Broker {
                            apache_release,
                            address,
                            endpoints: endpoints.iter().map(endpoint).collect(),
                            settings,
                            jmx_port: registered.jmx_port,
                        },
                        apache,
                    ));
                }
                Err(error) => errors.push(format!("{address}: {error}")),
            }
        }
    }
    if errors.is_empty() {
        errors.push("it has no PLAINTEXT listener; pass --command-config with the settings for another one".to_owned());
    }
    errors.dedup();
    Err(errors.join("; "))
}

fn endpoint(registered: &EndpointSummary) -> Endpoint {
    let EndpointSummary { listener_name, host, port, security_protocol } = registered.clone();
    Endpoint { listener_name, host, port, security_protocol }
}

fn partitions_without_spare_replica(summary: &Summary, brokers: &BTreeMap<BrokerId, Broker>) -> usize {
    let number = |text: Option<&str>| text.and_then(|text| text.trim().parse::<usize>().ok());
    let default = brokers.values().filter_map(|broker| number(broker.settings.get(MIN_INSYNC_REPLICAS))).max();
    let counts = summary.topics.iter().map(|(name, topic)| {
        let own = summary.configs.get(&format!("topics/{name}")).and_then(|values| values.get(MIN_INSYNC_REPLICAS));
        let minimum = number(own.map(String::as_str)).or(default).unwrap_or(1);
        topic.partitions.values().filter(|partition| partition.replicas.len() <= minimum).count()
    });
    counts.sum()
}
