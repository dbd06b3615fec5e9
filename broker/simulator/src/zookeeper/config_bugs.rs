//! The planted bugs by which a broker runs a topic without its configs. Each hides the topic's config znode from the broker in the
//! situation in which the old code did not read it.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use kedge_zookeeper::{
    zk::{CreateKind, Op},
    znodes,
};

use super::Ensemble;
use crate::{broker::Status, planted::SeamBug};

/// How long it takes to read the configs of a large cluster.
const READ_ALL_TIME: Duration = Duration::from_secs(1);

/// Of one process.
#[derive(Clone)]
pub(super) struct ConfigBugs {
    bug: Option<SeamBug>,
    ensemble: Ensemble,
    status: Weak<Status>,
    zxid_at_start: i64,
}

impl ConfigBugs {
    pub(super) fn new(bug: Option<SeamBug>, ensemble: Ensemble, status: &Arc<Status>) -> ConfigBugs {
        let zxid_at_start = ensemble.cluster.tree().zxid();
        ConfigBugs { bug, ensemble, status: Arc::downgrade(status), zxid_at_start }
    }

    /// The old code read configs without a sync, whose failure would keep the broker from making the read that fails.
    pub(super) fn ignores_failed_sync(&self) -> bool {
        self.bug == Some(SeamBug::FailedReadMeansNoConfigs)
    }

    /// Whether a read of this path is answered as if there were no such znode.
    pub(super) fn hides(&self, path: &str, has_failed: bool) -> bool {
        let topic_name = path.strip_prefix(znodes::TOPIC_CONFIGS).and_then(|rest| rest.strip_prefix('/'));
        let (Some(bug), Some(topic_name), Some(status)) = (self.bug, topic_name, self.status.upgrade()) else {
            return false;
        };
        match (bug, status.services()) {
            (SeamBug::FailedReadMeansNoConfigs, _) => has_failed,
            (SeamBug::StartMissesNewTopics, None) => {
                self.ensemble.cluster.tree().node(path).is_some_and(|node| node.stat.czxid > self.zxid_at_start)
            }
            (SeamBug::KnownNameIsNotLookedUp, Some(services)) => {
                let known = services.image.load().image.topics.by_name.get(topic_name).copied();
                known.is_some_and(|known| self.ensemble.image().topics.by_name.get(topic_name) != Some(&known))
            }
            (SeamBug::CleanupStartsBeforeConfigs, None) => {
                self.announce_later(topic_name);
                true
            }
            _ => false,
        }
    }

    /// A change notification makes the broker read the configs after all.
    fn announce_later(&self, topic_name: &str) {
        let notification = Op::Create {
            path: znodes::CONFIG_CHANGE_PREFIX.to_owned(),
            data: znodes::encode_config_change(&format!("topics/{topic_name}")),
            kind: CreateKind::PersistentSequential,
        };
        let cluster = self.ensemble.cluster.clone();
        tokio::spawn(async move {
            tokio::time::sleep(READ_ALL_TIME).await;
            cluster.outside_write(&[notification]).expect("brokers have created the parent");
        });
    }
}
