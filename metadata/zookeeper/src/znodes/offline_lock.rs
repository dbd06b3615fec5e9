//! `/controller` while an offline conversion holds it.
//!
//! To brokers it looks like the claim of a KRaft quorum, so none of them becomes the controller. Kafka ignores the additional field.

use std::collections::BTreeSet;

use kedge_metadata_state::BrokerId;
use serde_json::{Value, json};

use super::{
    Malformed,
    json::{ints, object},
};

const FIELD: &str = "kedgeOffline";

/// The state of an offline conversion.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OfflineLock {
    /// When the lock was taken, in milliseconds since 1970.
    pub timestamp_ms: i64,
    /// The ID of the only bundle that nodes may adopt. None until an export has completed.
    pub export_id: Option<String>,
    /// The nodes whose directories may have been changed.
    pub changed_nodes: BTreeSet<BrokerId>,
    /// Those of them that are ready to start in KRaft mode.
    pub adopted_nodes: BTreeSet<BrokerId>,
}

impl OfflineLock {
    /// The data of `/controller`. No broker has its ID, and no quorum has a higher epoch with which it could take the znode over.
    pub fn encode(&self) -> Vec<u8> {
        let document = json!({
            "version": 2,
            "brokerid": i32::MAX,
            "timestamp": self.timestamp_ms.to_string(),
            "kraftControllerEpoch": i32::MAX,
            FIELD: {
                "export": self.export_id.as_deref().unwrap_or_default(),
                "changed": self.changed_nodes,
                "adopted": self.adopted_nodes,
            },
        });
        document.to_string().into_bytes()
    }

    /// None if `/controller` belongs to a broker or a quorum.
    pub fn decode(data: &[u8]) -> Result<Option<OfflineLock>, Malformed> {
        let document = object(data)?;
        let Some(state) = document.get(FIELD) else { return Ok(None) };
        let nodes = |name: &str| ints(&state[name]).ok_or_else(|| format!("{FIELD}.{name} is not a list of node IDs"));
        let export_id = state["export"].as_str().ok_or_else(|| format!("{FIELD}.export is not a string"))?;
        let timestamp = document.get("timestamp").and_then(Value::as_str).and_then(|text| text.parse().ok());
        Ok(Some(OfflineLock {
            timestamp_ms: timestamp.ok_or("timestamp is not a number")?,
            export_id: (!export_id.is_empty()).then(|| export_id.to_owned()),
            changed_nodes: nodes("changed")?.into_iter().collect(),
            adopted_nodes: nodes("adopted")?.into_iter().collect(),
        }))
    }
}
