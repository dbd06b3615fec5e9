//! The cells for the two things that are replaced while a broker runs: its metadata image, and its link to the
//! controller.

use std::sync::Arc;

use kedge_metadata_state::{Authority, BrokerEpoch, Image};
use tokio::sync::watch;

use crate::link::{ControllerLink, LinkError};

/// The origin of an image, by which a late update is told from a new one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SourceStamp {
    /// ZooKeeper or KRaft.
    pub authority: Authority,
    /// The ZooKeeper controller epoch, or the leader epoch of the metadata log.
    pub controller_epoch: i32,
    /// The offset of the last applied record of the metadata log. It is −1 in ZooKeeper mode.
    pub metadata_offset: i64,
}

/// The broker's present view of the cluster.
#[derive(Clone, Debug)]
pub struct Published {
    /// The image every handler reads.
    pub image: Arc<Image>,
    /// Where it comes from.
    pub stamp: SourceStamp,
}

/// The cell that holds the present image. Written by the metadata publisher alone.
#[derive(Debug)]
pub struct ImageCell {
    cell: watch::Sender<Published>,
}

impl ImageCell {
    /// A cell with a first image.
    pub fn new(first: Published) -> ImageCell {
        ImageCell { cell: watch::Sender::new(first) }
    }

    /// The present image.
    pub fn load(&self) -> Published {
        self.cell.borrow().clone()
    }

    /// Replaces it and wakes whoever waits.
    pub fn store(&self, next: Published) {
        self.cell.send_replace(next);
    }

    /// To wait for a later image.
    pub fn subscribe(&self) -> watch::Receiver<Published> {
        self.cell.subscribe()
    }
}

/// The controller link and the broker epoch that belongs to it: swapped in one step when the metadata source changes.
#[derive(Debug)]
pub struct LinkCell {
    cell: watch::Sender<Linked>,
}

/// A link, and the broker epoch that its metadata source has given to this broker.
#[derive(Clone, Debug)]
pub struct Linked {
    /// The way to the controller.
    pub link: Arc<dyn ControllerLink>,
    /// This broker's epoch there; its value is −1 until registration is done.
    pub broker_epoch: BrokerEpoch,
}

impl LinkCell {
    /// A cell with a first link.
    pub fn new(first: Linked) -> LinkCell {
        LinkCell { cell: watch::Sender::new(first) }
    }

    /// The present link and epoch.
    pub fn load(&self) -> Linked {
        self.cell.borrow().clone()
    }

    /// Replaces both.
    pub fn store(&self, next: Linked) {
        self.cell.send_replace(next);
    }

    /// Stores the broker epoch of a registration with `authority`, unless the metadata source has switched meanwhile.
    pub fn registered(&self, authority: Authority, broker_epoch: i64) {
        self.cell.send_if_modified(|linked| {
            let is_present = linked.broker_epoch.authority == authority;
            if is_present {
                linked.broker_epoch.value = broker_epoch;
            }
            is_present
        });
    }

    /// Waits for a request that was made over `linked`, but only until a migration or a rollback replaces that link. The old link would
    /// look for its controller until the request timed out.
    pub async fn unless_replaced<T>(
        &self,
        linked: &Linked,
        request: impl Future<Output = Result<T, LinkError>>,
    ) -> Result<T, LinkError> {
        let mut links = self.subscribe();
        tokio::select! {
            biased;
            answer = request => answer,
            _ = links.wait_for(|now| !Arc::ptr_eq(&now.link, &linked.link)) => {
                Err(LinkError::Unknown("the broker's metadata source has changed".to_owned()))
            }
        }
    }

    /// To wait for a new link or broker epoch.
    pub fn subscribe(&self) -> watch::Receiver<Linked> {
        self.cell.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::timeout;

    use super::*;
    use crate::link::NoLink;

    #[tokio::test(start_paused = true)]
    async fn a_request_ends_when_its_link_is_replaced_but_not_when_the_broker_registers() {
        let linked = |authority| Linked { link: Arc::new(NoLink), broker_epoch: BrokerEpoch { authority, value: -1 } };
        let cell = LinkCell::new(linked(Authority::ZooKeeper));
        let old = cell.load();
        let mut request = std::pin::pin!(cell.unless_replaced::<()>(&old, std::future::pending()));
        cell.registered(Authority::ZooKeeper, 7);
        assert!(timeout(Duration::from_secs(1), &mut request).await.is_err());
        cell.store(linked(Authority::KRaft));
        assert!(matches!(timeout(Duration::from_secs(1), request).await, Ok(Err(LinkError::Unknown(_)))));
    }
}
