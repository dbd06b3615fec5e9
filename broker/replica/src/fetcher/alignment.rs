//! Truncates a follower's log to match its leader where a Fetch response does not say how: with leaders before Kafka
//! 2.7, with logs in old message formats (KIP-101, KIP-279), and at positions outside the leader's log.
//!
//! `partition/following.rs` has the argument for truncation. The rule here is one of order: in each leader epoch, such
//! a partition is left out of every fetch until OffsetForLeaderEpoch has aligned it ([`Fetcher::aligned`]). An old
//! leader serves any offset that it has, and takes the fetch as proof that the follower has the same records below it.
//! A follower that fetched first would append behind records that the leader never had. It would count as in sync, and
//! consumers would read different records at those offsets after the next election.
//!
//! One answer is not always enough. If the leader names an epoch that this log does not have, the follower truncates
//! and asks again about its new last epoch, until both logs know the epoch (KIP-279). The loop ends because that epoch
//! falls in every round. An error leaves the partition unaligned, and is never taken for an offset.

use std::collections::BTreeMap;

use kedge_log::EpochEndOffset;
use kedge_net::client::ClientError;
use kedge_protocol::{
    ErrorCode, Message,
    messages::{
        ListOffsetsRequest, OffsetForLeaderEpochRequest,
        list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
        offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic},
    },
};

use super::{Changes, FETCH_VERSION_DIVERGING_EPOCH, Fetcher, FollowerRequest, LeaderConnection};

impl Fetcher {
    /// Aligns the partitions of a round that need it, and returns the round without those that are still not aligned.
    pub(super) async fn aligned(
        &self,
        to_leader: &mut LeaderConnection,
        mut round: Changes,
    ) -> Result<Changes, ClientError> {
        let tells_divergence = to_leader.fetch_version >= FETCH_VERSION_DIVERGING_EPOCH;
        let is_unsure = |asked: &FollowerRequest| {
            let log = || asked.partition.log();
            let is_without_epochs =
                || log().latest_leader_epoch().is_none() && log().log_end_offset() > log().high_watermark();
            !tells_divergence || (asked.position.last_fetched_epoch < 0 && is_without_epochs())
        };
        let is_aligned = |asked: &FollowerRequest| self.followed().is_aligned(asked.partition.id());
        let wanted = round.iter().filter_map(|(_, wanted)| wanted.as_ref());
        let due: Vec<&FollowerRequest> = wanted.filter(|asked| is_unsure(asked) && !is_aligned(asked)).collect();
        let has_cut = !due.is_empty();
        self.align(to_leader, due).await?;
        for (_, wanted) in &mut round {
            *wanted = wanted.take().and_then(|mut asked| {
                if !is_aligned(&asked) {
                    return (!is_unsure(&asked)).then_some(asked);
                }
                if has_cut {
                    asked.position = asked.partition.follow_position(asked.leader_epoch)?;
                }
                asked.position.last_fetched_epoch = -1;
                Some(asked)
            });
        }
        Ok(round)
    }

    /// Asks where the epoch of each last record ended, cuts, and asks again while the leader names an epoch that is not known here. A
    /// partition is aligned afterwards, or backed off.
    async fn align(&self, to_leader: &mut LeaderConnection, mut due: Vec<&FollowerRequest>) -> Result<(), ClientError> {
        while !due.is_empty() {
            let epochs: Vec<Option<i32>> = due.iter().map(|asked| asked.partition.last_written_epoch()).collect();
            let answers = self.ends_of_epochs(to_leader, &due, &epochs).await?;
            let mut again = Vec::new();
            for (asked, epoch) in due.into_iter().zip(epochs).filter(|_| !self.is_stopped()) {
                let (partition, id) = (&asked.partition, asked.partition.id());
                let answer = answers.get(partition.topic_name()).and_then(|of_topic| of_topic.get(&id.partition_id));
                let end = match answer.copied() {
                    _ if epoch.is_none() => EpochEndOffset::UNDEFINED,
                    Some(Ok(end)) => end,
                    refused => {
                        let code = refused.and_then(Result::err).unwrap_or(ErrorCode::UNKNOWN_SERVER_ERROR);
                        self.set_back(asked, &format!("OffsetForLeaderEpoch returned {code}"));
                        continue;
                    }
                };
                let own = partition.log().end_offset_for(end.leader_epoch);
                let cut = partition.truncate_to_divergence(asked.leader_epoch, end);
                let is_other_epoch = own != EpochEndOffset::UNDEFINED && own.leader_epoch != end.leader_epoch;
                let is_cut = matches!(cut, Ok(true));
                if is_cut && is_other_epoch && partition.last_written_epoch() < epoch {
                    again.push(asked);
                } else if is_cut {
                    self.followed().aligned(id, asked.leader_epoch);
                }
                self.note(asked, cut.map(drop));
            }
            due = again;
        }
        Ok(())
    }

    /// Tells the replicas whose logs may be incomplete where the leader's log ends. After an error, the next round asks again.
    pub(super) async fn find_leader_ends(
        &self,
        to_leader: &mut LeaderConnection,
        round: &Changes,
    ) -> Result<(), ClientError> {
        let wanted = round.iter().filter_map(|(_, wanted)| wanted.as_ref());
        let due: Vec<&FollowerRequest> = wanted.filter(|asked| asked.partition.needs_leader_end()).collect();
        // The current epoch ends where the log does. A log in an old format has no epochs, and the answer is -1.
        let epochs: Vec<Option<i32>> = due.iter().map(|asked| Some(asked.leader_epoch)).collect();
        let answers = self.ends_of_epochs(to_leader, &due, &epochs).await?;
        for FollowerRequest { partition, leader_epoch, .. } in due {
            let of_topic = answers.get(partition.topic_name());
            if let Some(Ok(end)) = of_topic.and_then(|of_topic| of_topic.get(&partition.id().partition_id)) {
                partition.note_leader_end(*leader_epoch, end.end_offset);
            }
        }
        Ok(())
    }

    /// By topic and partition. Before version 1 an answer has no epoch.
    async fn ends_of_epochs(
        &self,
        to_leader: &mut LeaderConnection,
        due: &[&FollowerRequest],
        epochs: &[Option<i32>],
    ) -> Result<BTreeMap<String, BTreeMap<i32, Result<EpochEndOffset, ErrorCode>>>, ClientError> {
        let mut topics: BTreeMap<&str, Vec<OffsetForLeaderPartition>> = BTreeMap::new();
        for (asked, epoch) in due.iter().zip(epochs) {
            let Some(leader_epoch) = *epoch else { continue };
            let (partition, current_leader_epoch) = (asked.partition.id().partition_id, asked.leader_epoch);
            let partitions = topics.entry(asked.partition.topic_name()).or_default();
            partitions.push(OffsetForLeaderPartition { partition, current_leader_epoch, leader_epoch });
        }
        if topics.is_empty() {
            return Ok(BTreeMap::new());
        }
        let topics =
            topics.into_iter().map(|(name, partitions)| OffsetForLeaderTopic { topic: name.to_owned(), partitions });
        let request =
            OffsetForLeaderEpochRequest { replica_id: self.shared.context.broker_id, topics: topics.collect() };
        let (spoken, timeout) =
            (0..=OffsetForLeaderEpochRequest::MAX_VERSION, self.shared.config.replica_socket_timeout);
        let topics =
            to_leader.connection.call_newest(spoken, &request, timeout).await?.topics.into_iter().map(|topic| {
                let ends = topic.partitions.into_iter().map(|it| {
                    let end = EpochEndOffset { leader_epoch: it.leader_epoch, end_offset: it.end_offset };
                    (it.partition, if it.error_code == 0 { Ok(end) } else { Err(ErrorCode(it.error_code)) })
                });
                (topic.topic, ends.collect())
            });
        Ok(topics.collect())
    }

    /// The leader does not have our position: its log was truncated by an unclean election, or starts later.
    pub(super) async fn find_place(
        &self,
        to_leader: &mut LeaderConnection,
        asked: &FollowerRequest,
    ) -> Result<(), ClientError> {
        const LATEST: i64 = -1;
        const EARLIEST: i64 = -2;
        let Some(leader_end) = self.list_offset(to_leader, asked, LATEST).await? else { return Ok(()) };
        if leader_end < asked.position.fetch_offset {
            self.note(asked, asked.partition.truncate_to_leader_end(asked.leader_epoch, leader_end));
            return Ok(());
        }
        let Some(leader_start) = self.list_offset(to_leader, asked, EARLIEST).await? else { return Ok(()) };
        if leader_start > asked.position.fetch_offset {
            self.note(asked, asked.partition.restart_at(asked.leader_epoch, leader_start));
        } else if asked.position.last_fetched_epoch >= 0 {
            // The offset is within the leader's log, so the leader has rejected the epoch. It writes an old message
            // format, which has no epochs.
            self.align(to_leader, vec![asked]).await?;
        }
        Ok(())
    }

    async fn list_offset(
        &self,
        to_leader: &mut LeaderConnection,
        asked: &FollowerRequest,
        timestamp: i64,
    ) -> Result<Option<i64>, ClientError> {
        let partition = ListOffsetsPartition {
            partition_index: asked.partition.id().partition_id,
            current_leader_epoch: asked.leader_epoch,
            timestamp,
            ..Default::default()
        };
        let topic = ListOffsetsTopic { name: asked.partition.topic_name().to_owned(), partitions: vec![partition] };
        let request = ListOffsetsRequest {
            replica_id: self.shared.context.broker_id,
            isolation_level: 0,
            topics: vec![topic],
            ..Default::default()
        };
        let timeout = self.shared.config.replica_socket_timeout;
        let response = to_leader.connection.call_newest(1..=ListOffsetsRequest::MAX_VERSION, &request, timeout).await?;
        let answer = response.topics.into_iter().flat_map(|topic| topic.partitions).next();
        match answer {
            // −1 means "not found". Taken as the leader's log end, it would truncate the whole log.
            Some(answer) if answer.error_code == 0 && answer.offset < 0 => {
                self.set_back(asked, "ListOffsets returned no offset");
                Ok(None)
            }
            Some(answer) if answer.error_code == 0 => Ok(Some(answer.offset)),
            Some(answer) => {
                self.set_back(asked, &format!("ListOffsets returned {}", ErrorCode(answer.error_code)));
                Ok(None)
            }
            None => Err(ClientError::Protocol("the ListOffsets response does not contain the partition".to_owned())),
        }
    }
}
