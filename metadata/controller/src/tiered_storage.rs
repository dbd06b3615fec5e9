//! The rules for the configs of topics with Apache Kafka's tiered storage (`LogConfig`). Pure.
//!
//! Only Apache Kafka brokers can serve such a topic. The controller's whole part in tiered storage is to validate these configs.

use kedge_config_schema::list_parts;
use kedge_metadata_state::{
    Authority, Image,
    apache_4::is_apache_kafka,
    image::{ConfigMap, ConfigResourceType},
    undo,
};

const ENABLE: &str = "remote.storage.enable";
const COPY_DISABLE: &str = "remote.log.copy.disable";
const DELETE_ON_DISABLE: &str = "remote.log.delete.on.disable";
const UNLIMITED: i64 = -1;
/// The local retention that equals the topic's total retention.
const SAME_AS_TOTAL: i64 = -2;

fn is_true(value: Option<&str>) -> bool {
    value.is_some_and(kedge_metadata_state::image::is_true)
}

fn is_tiered(configs: &ConfigMap) -> bool {
    is_true(configs.get(ENABLE).map(String::as_str))
}

/// Checks a topic's configs after a change. `before` has its current configs, and `value` gives the new value of a key.
pub(crate) fn validate<'a>(
    image: &Image,
    before: Option<&ConfigMap>,
    value: &dyn Fn(&str) -> Option<&'a str>,
) -> Result<(), String> {
    let was_true = |key: &str| is_true(before.and_then(|configs| configs.get(key)).map(String::as_str));
    let was_tiered = was_true(ENABLE);
    for key in [ENABLE, COPY_DISABLE, DELETE_ON_DISABLE] {
        if !is_true(value(key)) || was_true(key) {
            continue;
        }
        if !was_tiered && !has_tiered_storage(image) {
            return Err(format!(
                "{key} cannot be true: tiered storage needs Apache Kafka on every broker, and a cluster that already \
                 has a tiered topic"
            ));
        }
        if key != ENABLE && (image.dialect.authority == Authority::ZooKeeper || undo::is_mirrored(image)) {
            return Err(format!("{key} cannot be true until the migration from ZooKeeper is finalized"));
        }
    }
    if is_true(value(ENABLE)) {
        return validate_tiered(value);
    }
    if was_tiered && !is_true(value(DELETE_ON_DISABLE)) {
        return Err(format!(
            "tiered storage cannot be disabled without deleting the remote records: set {DELETE_ON_DISABLE}=true to \
             delete them, or keep {ENABLE}=true and set {COPY_DISABLE}=true to stop copying"
        ));
    }
    Ok(())
}

/// A broker without `remote.log.storage.system.enable` does not start with a tiered topic. The controller cannot see that setting, so
/// it takes an existing tiered topic as proof of it.
fn has_tiered_storage(image: &Image) -> bool {
    let brokers = &image.cluster.brokers;
    let mut configs = image.configs.by_resource.iter();
    !brokers.is_empty()
        && brokers.values().all(|broker| is_apache_kafka(broker))
        && configs.any(|(resource, values)| resource.resource_type == ConfigResourceType::Topic && is_tiered(values))
}

/// The brokers' defaults are not known here, so only the topic's own values are compared.
fn validate_tiered<'a>(value: &dyn Fn(&str) -> Option<&'a str>) -> Result<(), String> {
    if value("cleanup.policy").is_some_and(|policy| list_parts(policy).any(|part| part == "compact")) {
        return Err("a topic with tiered storage cannot be compacted".to_owned());
    }
    let number = |key: &str| value(key).and_then(|text| text.trim().parse::<i64>().ok());
    for (total_key, local_key) in [("retention.ms", "local.retention.ms"), ("retention.bytes", "local.retention.bytes")]
    {
        let Some(local) = number(local_key).filter(|local| *local != SAME_AS_TOTAL) else { continue };
        let total = number(total_key);
        if total.is_some_and(|total| total > UNLIMITED && (local == UNLIMITED || local > total)) {
            return Err(format!("{local_key} must not be more than {total_key}"));
        }
        if is_true(value(COPY_DISABLE)) && total != Some(local) {
            return Err(format!("with {COPY_DISABLE}=true, {local_key} must be {SAME_AS_TOTAL} or equal {total_key}"));
        }
    }
    Ok(())
}
