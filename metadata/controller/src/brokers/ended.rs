//! A broker whose process is seen to have ended: it leaves before its session is over (`docs/decisions/fast-failover.md`).

use std::{collections::BTreeMap, sync::Arc};

use kedge_metadata_state::{Authority, BrokerId, MonotonicTime, image::BrokerRegistration};

use super::{broker_down, broker_up, fence};
use crate::{Context, Decision, liveness::Liveness};

/// The brokers that are presumed dead although ZooKeeper still has their znodes, each with the time at which it counts
/// as alive again. This is not persisted.
#[derive(Clone, Debug, Default)]
pub struct PresumedDead(BTreeMap<BrokerId, (Arc<BrokerRegistration>, MonotonicTime)>);

impl PresumedDead {
    /// Ends the presumption after an event of the broker's znode, unless the event is about an earlier registration.
    pub fn settle(&mut self, broker_id: BrokerId, broker_epoch: i64) {
        self.0.retain(|id, (known, _)| *id != broker_id || known.broker_epoch > broker_epoch);
    }

    /// A broker whose znode has outlasted the presumption, so that it must be alive.
    pub fn due(&self, now: MonotonicTime) -> Option<BrokerId> {
        self.0.iter().find(|(_, (_, until))| *until <= now).map(|(broker_id, _)| *broker_id)
    }

    /// Takes one such broker back.
    pub fn recall_one(&mut self, context: &mut Context<'_>) -> Decision<()> {
        match self.due(context.monotonic_now).and_then(|broker_id| self.0.remove(&broker_id)) {
            Some((registration, _)) => broker_up(context, &registration),
            None => Decision::unchanged(()),
        }
    }
}

/// Removes the broker of this epoch, whose address refuses connections. A registration with another epoch is another
/// process, and stays. A broker that is alive after all returns with its next heartbeat, or in ZooKeeper mode after
/// `presumed_dead_ms`. The response says whether it was removed.
pub fn process_ended(
    context: &mut Context<'_>,
    liveness: &mut Liveness,
    presumed_dead: &mut PresumedDead,
    (broker_id, broker_epoch): (BrokerId, i64),
    presumed_dead_ms: i64,
) -> Decision<bool> {
    let image = context.image;
    let known = image.cluster.brokers.get(&broker_id);
    let Some(known) = known.filter(|known| known.broker_epoch == broker_epoch && !known.fenced) else {
        return Decision::unchanged(false);
    };
    if image.dialect.authority == Authority::KRaft {
        liveness.fenced(broker_id);
        return Decision { units: fence(image, context.settings, known), response: true };
    }
    presumed_dead.0.insert(broker_id, (known.clone(), context.monotonic_now + presumed_dead_ms));
    broker_down(context, broker_id, broker_epoch).map(|()| true)
}
