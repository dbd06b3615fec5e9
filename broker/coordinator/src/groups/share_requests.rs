//! The group coordinator's methods for share groups, and its calls to the share coordinator.

use async_trait::async_trait;
use futures_util::{StreamExt, stream};
use kedge_metadata_state::{TopicIdPartition, image::TopicsImage};
use kedge_protocol::ErrorCode;

use super::share::{Change, ShareBeat, StateWork, StateWorker};
use crate::{
    groups::{
        GroupCoordinator,
        consumer::{BeatReply, Refusal},
        core::Reply,
    },
    shard::answer,
    share_state::{Call, ShareCoordinator, ShareKey},
};

/// How many calls of one piece of work are under way at once.
const CALLS_AT_ONCE: usize = 64;

impl GroupCoordinator {
    /// ShareGroupHeartbeat. It is answered when the log has what the response rests on.
    pub async fn share_beat(&self, beat: ShareBeat<'_>) -> Result<BeatReply, Refusal> {
        beat.check()?;
        let group_id = beat.request.group_id.clone();
        let parked = self.shard(&group_id)?.park(|core, now_ms, waiter| {
            core.turn_or_new(&group_id, now_ms, |group, turn| group.share_beat(beat, waiter, turn));
        });
        match answer(parked).await? {
            Reply::Beat(reply) => reply,
            other => unreachable!("a heartbeat was answered with {other:?}"),
        }
    }

    /// Changes the states of an empty share group. `topics` must have every topic that the change names.
    pub async fn change_share_group(
        &self,
        group_id: &str,
        change: Change,
        topics: &TopicsImage,
    ) -> Result<(), Refusal> {
        let parked = self.member_shard(group_id)?.park(|core, now_ms, waiter| {
            core.turn_or_new(group_id, now_ms, |group, turn| group.change_share(change, topics, waiter, turn));
        });
        match answer(parked).await? {
            Reply::Share(reply) => reply,
            other => unreachable!("a change of a share group was answered with {other:?}"),
        }
    }
}

#[async_trait]
impl StateWorker for ShareCoordinator {
    async fn carry_out(&self, work: &StateWork) -> Result<(), ErrorCode> {
        let ask = |(id, call): (TopicIdPartition, Call)| async move {
            match self.ask(&ShareKey { group_id: work.group_id.clone(), id }, &call).await {
                // The states of a deleted topic go with it.
                Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) if call == Call::Delete => Ok(()),
                result => result.map(drop),
            }
        };
        let mut results = stream::iter(work.calls.clone()).map(ask).buffer_unordered(CALLS_AT_ONCE);
        while let Some(result) = results.next().await {
            result?;
        }
        Ok(())
    }
}
