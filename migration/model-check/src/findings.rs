//! What the checks before a migration and before an undo find in the model.

use std::collections::BTreeMap;

use kedge_metadata_state::BrokerId;
use kedge_migration::{
    decide::Fleet,
    readiness::BrokerFindings,
    undo::{Destination, UndoFindings},
};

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

/// No node and no metadata blocks the undo.
pub(crate) fn undo_findings(destination: Destination) -> Box<UndoFindings> {
    let nodes = BTreeMap::new;
    Box::new(UndoFindings {
        destination,
        brokers: nodes(),
        controllers: nodes(),
        rejected_metadata: Vec::new(),
        is_quorum_dynamic: false,
    })
}
