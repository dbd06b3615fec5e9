//! What the readiness check finds of the brokers, in the random simulation and in the model check.

use std::collections::BTreeMap;

use kedge_metadata_state::BrokerId;
use kedge_migration::{decide::Fleet, readiness::BrokerFindings};

/// Every broker that answers is a Kedge of this version.
pub(crate) fn broker_findings(fleet: &Fleet) -> BTreeMap<BrokerId, BrokerFindings> {
    let brokers = fleet.brokers.iter().map(|(broker_id, status)| {
        let findings = BrokerFindings {
            has_ephemeral: status.has_ephemeral,
            is_kedge_of_this_version: status.unreachable.is_none().then_some(true),
            is_armed: status.is_armed,
            ..Default::default()
        };
        (*broker_id, findings)
    });
    brokers.collect()
}
