//! Reads the znodes that decide about offsets with another topic ID. [`super::topic_ids`] has the rules.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use kedge_metadata_state::{Authority, Image, Touched};
use kedge_metadata_store::{MemberError, StoredTopicId};
use kedge_net::blocking::may_block;
use kedge_replica::ImageCell;
use tokio::time::sleep;
use tracing::warn;

use super::{
    GroupCoordinator,
    topic_ids::{Doubts, Findings},
};
use crate::internal_topics::GROUP_METADATA_TOPIC;

/// The pause after a pass over all offsets.
const PAUSE: Duration = Duration::from_secs(1);

impl GroupCoordinator {
    /// Decides about doubtful offsets for as long as the broker runs. `read_znodes` is [`kedge_metadata_store::Member::topic_ids`].
    pub async fn resolve_doubts<F>(self: Arc<Self>, image: Arc<ImageCell>, read_znodes: impl Fn(Vec<String>) -> F)
    where
        F: Future<Output = Result<BTreeMap<String, StoredTopicId>, MemberError>>,
    {
        loop {
            self.may_have_doubts.notified().await;
            let mut doubts = Doubts::new();
            let (found, _) = may_block(|| self.shards.collect(|core| core.doubts(&image.load().image)));
            for (topic_name, topic_id) in found {
                doubts.entry(topic_name).or_default().insert(topic_id);
            }
            let image = image.load().image;
            // Under a quorum, ZooKeeper can be behind the image.
            if !doubts.is_empty() && image.dialect.authority == Authority::ZooKeeper {
                self.apply_znodes(&doubts, &image, &read_znodes(doubts.keys().cloned().collect()).await);
                // The next pass finds those that are still undecided.
                self.look_for_doubts();
            }
            sleep(PAUSE).await;
        }
    }

    fn apply_znodes(
        &self,
        doubts: &Doubts,
        image: &Image,
        read: &Result<BTreeMap<String, StoredTopicId>, MemberError>,
    ) {
        match read {
            Ok(_) => {}
            Err(error @ MemberError::Refused(_)) => {
                warn!(%error, "cannot read the znodes of topics whose IDs have changed, so their committed offsets stay valid");
            }
            Err(error) => {
                return warn!(%error, "cannot read the znodes of topics whose IDs have changed, trying again");
            }
        }
        let findings = Findings { doubts, image, znodes: read.as_ref().ok() };
        for shard in self.shards.all() {
            // A shard that is loading asks for another pass.
            let _ = may_block(|| shard.with_machine(|core, now_ms| core.resolve_doubts(now_ms, &findings)));
        }
    }

    /// Asks for a pass of [`Self::resolve_doubts`].
    pub fn look_for_doubts(&self) {
        self.may_have_doubts.notify_one();
    }

    /// Asks for a pass after a change that can bring a new topic ID or new groups, as soon as those are loaded.
    pub(super) fn look_for_doubts_after(&self, image: &Image, touched: &Touched) {
        if image.dialect.authority != Authority::ZooKeeper {
            return;
        }
        let offsets_topic_id = image.topics.by_name.get(GROUP_METADATA_TOPIC);
        let may_lead_more = touched.partitions.iter().any(|partition| Some(&partition.topic_id) == offsets_topic_id);
        if may_lead_more || touched.image_replaced || !touched.topics_created.is_empty() {
            for shard in self.shards.all() {
                let may_have_doubts = self.may_have_doubts.clone();
                shard.tell(move |_, _| may_have_doubts.notify_one());
            }
        }
    }
}
