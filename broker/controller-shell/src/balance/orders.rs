//! What operators ordered, as dynamic broker configs: they outlive the controller, travel with the cluster, and show in Kafka's tools.
//!
//! - `kedge.balance.*` of all brokers stand above the file's. `enable=false` set at run time stops everything, drains too.
//! - A broker with `cordoned.log.dirs=*` is being emptied.
//! - `kedge.balance.takes` of a broker lists the partitions that the balancer has it given. It writes that down itself: the next
//!   controller tells these moves from those of operators by it.

use std::{collections::BTreeMap, fmt::Display, str::FromStr};

use kedge_balance::{BalanceSettings, report::BalanceResponse};
use kedge_controller::configs::{
    AlterOptions, ConfigChange, ConfigOperation, ResourceChanges, incremental_alter_configs,
};
use kedge_metadata_state::{
    BrokerId, Image, TopicIdPartition,
    image::{ConfigResource, ConfigResourceType, configs::CORDONED_LOG_DIRS},
};
use tracing::warn;

use crate::runtime::ControllerHandle;

/// Automatic rebalancing.
const ENABLE: &str = "kedge.balance.enable";
/// How far from its share a broker may be.
const MARGIN_PERCENT: &str = "kedge.balance.margin.percent";
/// How full a copy may make a disk.
const DISK_MAX_PERCENT: &str = "kedge.balance.disk.max.percent";
/// Copies that one broker may give or take at a time.
const MOVES_PER_BROKER: &str = "kedge.balance.moves.per.broker";
/// How long a reassignment may make no progress.
const STUCK_AFTER_MS: &str = "kedge.balance.stuck.after.ms";
/// How long a broker is away before it is replaced.
const LOST_AFTER_MS: &str = "kedge.balance.lost.after.ms";

/// What a broker is being given.
const TAKES: &str = "kedge.balance.takes";

/// Moves that the balancer began, on whichever controller, each with the broker that gets a replica.
pub(super) fn begun(image: &Image) -> BTreeMap<TopicIdPartition, BrokerId> {
    let of_all = ConfigResource { resource_type: ConfigResourceType::Broker, resource_name: String::new() };
    let resources = image.configs.by_resource.range(of_all..);
    let brokers = resources.take_while(|(resource, _)| resource.resource_type == ConfigResourceType::Broker);
    let mut begun = BTreeMap::new();
    for (resource, configs) in brokers {
        let (Ok(broker_id), Some(taken)) = (resource.resource_name.parse(), configs.get(TAKES)) else { continue };
        let place = |name: &str| {
            let (topic, partition_id) = name.rsplit_once('-')?;
            let topic_id = *image.topics.by_name.get(topic)?;
            Some(TopicIdPartition { topic_id, partition_id: partition_id.parse().ok()? })
        };
        begun.extend(taken.split(',').filter_map(place).map(|at| (at, broker_id)));
    }
    begun
}

/// Writes down what the balancer has under way, where that has changed.
pub(super) async fn write_down(
    controller: &ControllerHandle,
    image: &Image,
    under_way: impl Iterator<Item = (TopicIdPartition, BrokerId)>,
) {
    let mut taken: BTreeMap<BrokerId, Vec<String>> = BTreeMap::new();
    under_way.for_each(|(at, to)| taken.entry(to).or_default().push(super::name(image, at)));
    let news = image.cluster.brokers.keys().filter_map(|id| {
        let now = taken.get(id).map(|names| names.join(","));
        let configs = image.configs.get(ConfigResourceType::Broker, &id.to_string());
        let before = configs.and_then(|configs| configs.get(TAKES));
        (now.as_ref() != before).then(|| change(id, TAKES, now.as_deref()))
    });
    let news: Vec<_> = news.collect();
    if !news.is_empty()
        && let BalanceResponse::Refused(problem) = alter(controller, news, String::new()).await
    {
        warn!(problem, "[Balance] cannot record the reassignments in progress");
    }
}

/// What is asked for now.
pub(super) fn of(image: &Image, in_file: &BalanceSettings) -> BalanceSettings {
    let dynamic = image.configs.get(ConfigResourceType::Broker, "");
    let value = |key: &str| dynamic.and_then(|configs| configs.get(key)).map(|value| value.trim());
    fn number<T: FromStr>(value: Option<&str>) -> Option<T> {
        value.and_then(|value| value.parse().ok())
    }
    let enable = value(ENABLE).and_then(|value| value.to_ascii_lowercase().parse::<bool>().ok());
    let percent = |key: &str| number::<f64>(value(key)).filter(|it| *it > 0.0).map(|percent| percent / 100.0);
    let brokers = image.cluster.brokers.keys().copied();
    BalanceSettings {
        is_stopped: enable == Some(false),
        rebalances: enable.unwrap_or(in_file.rebalances),
        leaving: brokers.filter(|id| image.configs.is_cordoned(*id)).collect(),
        margin: percent(MARGIN_PERCENT).unwrap_or(in_file.margin),
        disk_full: percent(DISK_MAX_PERCENT).unwrap_or(in_file.disk_full),
        moves_per_broker: number(value(MOVES_PER_BROKER)).unwrap_or(in_file.moves_per_broker),
        lost_after_ms: number(value(LOST_AFTER_MS)).unwrap_or(in_file.lost_after_ms),
        stuck_after_ms: number(value(STUCK_AFTER_MS)).unwrap_or(in_file.stuck_after_ms),
    }
}

/// Turns rebalancing on, or drains brokers. A drain continues even if rebalancing is off.
pub(super) async fn start(controller: &ControllerHandle, image: &Image, drain: Vec<BrokerId>) -> BalanceResponse {
    if drain.is_empty() {
        let on = change("", ENABLE, Some("true"));
        return alter(
            controller,
            vec![on],
            "automatic rebalancing is on; kedge balance status shows its progress".to_owned(),
        )
        .await;
    }
    if let Some(unknown) = drain.iter().find(|id| !image.cluster.brokers.contains_key(*id)) {
        return BalanceResponse::Refused(format!("broker {unknown} is not registered"));
    }
    let mut changes: Vec<_> = drain.iter().map(|id| change(id, CORDONED_LOG_DIRS, Some("*"))).collect();
    let enable = image.configs.get(ConfigResourceType::Broker, "").and_then(|configs| configs.get(ENABLE));
    if enable.is_some_and(|value| value.trim().eq_ignore_ascii_case("false")) {
        changes.push(change("", ENABLE, None));
    }
    let done = format!(
        "draining {}: existing partitions will be reassigned to other brokers, and no new ones will be assigned",
        brokers(&drain)
    );
    alter(controller, changes, done).await
}

/// Turns everything off; or lets brokers stay.
pub(super) async fn stop(controller: &ControllerHandle, drain: Vec<BrokerId>) -> BalanceResponse {
    if drain.is_empty() {
        let off = change("", ENABLE, Some("false"));
        return alter(
            controller,
            vec![off],
            "rebalancing and drains are paused; reassignments in progress continue".to_owned(),
        )
        .await;
    }
    let changes = drain.iter().map(|id| change(id, CORDONED_LOG_DIRS, None)).collect();
    alter(
        controller,
        changes,
        format!("cancelled the drain of {}: partitions can be assigned there again", brokers(&drain)),
    )
    .await
}

fn change(resource_name: impl Display, key: &str, value: Option<&str>) -> ResourceChanges {
    let operation = if value.is_some() { ConfigOperation::Set } else { ConfigOperation::Delete };
    ResourceChanges {
        resource: ConfigResource {
            resource_type: ConfigResourceType::Broker,
            resource_name: resource_name.to_string(),
        },
        changes: vec![ConfigChange { name: key.to_owned(), operation, value: value.map(str::to_owned) }],
    }
}

async fn alter(controller: &ControllerHandle, changes: Vec<ResourceChanges>, done: String) -> BalanceResponse {
    let decided = controller
        .decide(move |context, _| incremental_alter_configs(context, &changes, AlterOptions::default()))
        .await;
    let results = match decided {
        Ok(results) => results,
        Err(error) => return BalanceResponse::Refused(error.to_string()),
    };
    let problems = results.into_iter().filter_map(|it| it.result.err()).map(|it| it.message.unwrap_or_default());
    let problems: Vec<String> = problems.collect();
    if problems.is_empty() { BalanceResponse::Done(done) } else { BalanceResponse::Refused(problems.join("; ")) }
}

fn brokers(ids: &[BrokerId]) -> String {
    let names: Vec<String> = ids.iter().map(BrokerId::to_string).collect();
    format!("{} {}", if ids.len() == 1 { "broker" } else { "brokers" }, names.join(", "))
}
