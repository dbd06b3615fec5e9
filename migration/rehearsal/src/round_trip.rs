//! Finds the znodes that do not survive a migration and a rollback. It works on their JSON, and shares no decoder with the migration.

use kedge_tree_reader::Summary;
use kedge_zookeeper::{tree_model::TreeModel, znodes};
use serde_json::{Map, Value};

use crate::outcome::Znode;

/// Every migration changes these on purpose.
const CONTROL_ZNODES: [&str; 4] =
    [znodes::CONTROLLER, znodes::CONTROLLER_EPOCH, znodes::MIGRATION, znodes::PRODUCER_ID_BLOCK];
/// Fields that may grow.
const EPOCHS: [&str; 2] = ["controller_epoch", "leader_epoch"];

/// The znodes of `before` whose content is missing or different in `after`.
pub(crate) fn changes(before: &TreeModel, after: &TreeModel) -> Vec<Znode> {
    let paths = after.changed_since(before).filter(|path| !CONTROL_ZNODES.contains(&path.as_str()));
    let changed = paths.filter_map(|path| {
        let original = before.node(path)?;
        let reason = match after.node(path) {
            None => "it was deleted".to_owned(),
            Some(node) if node.data == original.data => return None,
            Some(node) => difference(&original.data, &node.data)?,
        };
        Some(Znode { path: path.clone(), reason })
    });
    changed.collect()
}

fn difference(before: &[u8], after: &[u8]) -> Option<String> {
    let [Ok(before), Ok(after)] = [before, after].map(serde_json::from_slice::<Map<String, Value>>) else {
        return Some("its content changed".to_owned());
    };
    let is_kept = |field: &str, value: &Value| match after.get(field) {
        // The number of the format says nothing about the content.
        _ if field == "version" => true,
        Some(new) if EPOCHS.contains(&field) => new.as_i64() >= value.as_i64(),
        Some(new) => new == value,
        // Kafka leaves this field out when it has its default value.
        None if field == "leader_recovery_state" => value == 0,
        None => is_empty(value),
    };
    let lost: Vec<&str> = before.iter().filter(|(field, value)| !is_kept(field, value)).map(|(it, _)| &**it).collect();
    (!lost.is_empty()).then(|| format!("these fields changed or are missing: {}", lost.join(", ")))
}

/// Whether a value says no more than a missing field, such as the flags and lists that Confluent Server adds to every partition.
fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(is_set) => !is_set,
        Value::Number(_) => false,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.values().all(is_empty),
    }
}

/// The configs that belong to no topic.
pub(crate) fn uncopied(summary: &Summary) -> Vec<Znode> {
    let configured = summary.configs.keys().filter_map(|entity| entity.strip_prefix("topics/"));
    let orphans = configured.filter(|name| !summary.topics.contains_key(*name)).map(|name| Znode {
        path: format!("{}/{name}", znodes::TOPIC_CONFIGS),
        reason: "the topic does not exist".to_owned(),
    });
    orphans.collect()
}
