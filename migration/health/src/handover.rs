//! Whether the quorum is in a handover, by what its voters run. Pure.

use kedge_metadata_state::BrokerId;
use serde::Serialize;

use crate::{cluster::Cluster, facts::Program};

/// The voters of a quorum that is being handed over to Apache Kafka, or taken back.
#[derive(Clone, Debug, Serialize)]
pub struct Handover {
    pub led_by: Option<Program>,
    pub apache_voters: Vec<BrokerId>,
    pub kedge_voters: Vec<BrokerId>,
    /// Those Kedge voters that are passive or released.
    pub passive_voters: Vec<BrokerId>,
}

impl Handover {
    /// None if all voters that answer run the same program, and none is passive.
    pub(crate) fn of(cluster: &Cluster<'_>) -> Option<Handover> {
        let program = |id: &BrokerId| Some(cluster.controllers.get(id)?.facts?.program);
        let running = |wanted| Vec::from_iter(cluster.voters.iter().copied().filter(|id| program(id) == Some(wanted)));
        let handover = Handover {
            led_by: cluster.leader().and_then(|id| program(&id)),
            apache_voters: running(Program::ApacheKafka),
            kedge_voters: running(Program::Kedge),
            passive_voters: cluster.voters.iter().copied().filter(|id| cluster.controllers[id].is_passive()).collect(),
        };
        let is_mixed = !handover.apache_voters.is_empty() && !handover.kedge_voters.is_empty();
        (is_mixed || !handover.passive_voters.is_empty()).then_some(handover)
    }
}
