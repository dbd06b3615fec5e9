//! Gathers what [`crate::undo`] judges before an undo. Nothing is written.

use std::collections::BTreeMap;

use kedge_metadata_state::{BrokerId, Image};
use kedge_metadata_store::{LoadError, Mirror};

use super::{fleet, ports::Described, worker::Worker};
use crate::undo::{Destination, KedgeNode, NodeAnswer, UndoFindings, other_broker};

impl Worker {
    pub(super) async fn undo_findings(&self, image: &Image, zookeeper_connect: &str) -> UndoFindings {
        let zookeeper = self.ports.undo.open_for_reading(zookeeper_connect);
        let (destination, brokers, controllers) = tokio::join!(
            self.destination(image, &*zookeeper),
            self.ports.fleet.describe(fleet::addresses(&self.ports, image, &BTreeMap::new())),
            self.ports.undo.describe_controllers(self.ports.quorum.voters()),
        );
        zookeeper.close().await;
        UndoFindings {
            destination: destination.unwrap_or_else(|error| match error {
                LoadError::Bad(_) => Destination::Occupied(error.into_cause()),
                _ => Destination::Unreachable(format!("{zookeeper_connect}: {}", error.into_cause())),
            }),
            brokers: answers(brokers),
            controllers: answers(controllers),
            rejected_metadata: self.ports.undo.rejected_metadata(image),
            is_quorum_dynamic: self.ports.quorum.is_dynamic(),
        }
    }

    async fn destination(&self, image: &Image, zookeeper: &dyn Mirror) -> Result<Destination, LoadError> {
        let control = zookeeper.inspect().await?;
        let other_broker = other_broker(image, &control.brokers);
        let destination = Destination::of(&self.inspection(control));
        if let (Destination::Own, Some(why)) = (&destination, other_broker) {
            return Ok(Destination::Occupied(why));
        }
        if destination == Destination::Empty
            && let Some(path) = zookeeper.find_metadata().await?
        {
            return Ok(Destination::Occupied(format!("it has no cluster ID, but is not empty ({path} exists)")));
        }
        Ok(destination)
    }
}

fn answers(described: BTreeMap<BrokerId, Described>) -> BTreeMap<BrokerId, NodeAnswer> {
    let answer = |described: Described| match described {
        Ok(node) => NodeAnswer::Kedge(Box::new(KedgeNode {
            is_kraft_only: node.is_kraft_only,
            zookeeper_connect: node.zookeeper_connect,
            zk_controller_epoch: node.zk_controller_epoch,
            files: node.files,
        })),
        Err(silence) if silence.apache.is_some() => NodeAnswer::ApacheKafka,
        Err(silence) => NodeAnswer::Silent(silence.why),
    };
    described.into_iter().map(|(node_id, described)| (node_id, answer(described))).collect()
}
