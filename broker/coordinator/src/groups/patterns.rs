//! Matches subscription patterns against the cluster's topics before a heartbeat reaches its shard.
//!
//! A costly pattern can take seconds on a large cluster. So no shard is locked meanwhile, and all patterns of a broker take turns on one
//! core, in short slices.

use std::{collections::BTreeSet, time::Duration};

use kedge_metadata_state::image::TopicsImage;
use kedge_net::blocking::may_block;
use kedge_protocol::{ErrorCode, messages::ConsumerGroupHeartbeatRequest};
use tokio::time::Instant;

use super::{
    GroupCoordinator,
    consumer::{MatchedPatterns, Matches, Refusal, pattern_in},
};
use crate::name_regex::{NameRegex, RegexError};

/// How long one pattern is matched before the next one gets its turn.
const TIME_SLICE: Duration = Duration::from_millis(5);

impl GroupCoordinator {
    /// Validates a heartbeat's pattern, and matches those of its group that are new or out of date. `may_see` says whether the sender is
    /// authorized to describe a topic.
    pub async fn match_patterns(
        &self,
        request: &ConsumerGroupHeartbeatRequest,
        topics: &TopicsImage,
        may_see: &(dyn Fn(&str) -> bool + Sync),
    ) -> Result<MatchedPatterns, Refusal> {
        if let Some(pattern) = pattern_in(request) {
            let compiled = self.in_turn(|| NameRegex::new(pattern)).await;
            compiled.map_err(|why| Refusal(ErrorCode::INVALID_REGULAR_EXPRESSION, Some(why.to_string())))?;
        }
        let due = self.shard(&request.group_id).and_then(|shard| {
            shard.with_machine(|core, now_ms| (core.patterns_to_match(now_ms, request, topics), now_ms))
        });
        let mut matched = MatchedPatterns::new();
        // `beat` reports a shard that is absent or loading, after it has validated the request.
        let Ok((patterns, started_ms)) = due else { return Ok(matched) };
        for pattern in patterns {
            let names = self.matching_topics(&pattern, topics, may_see).await;
            matched.insert(pattern, Matches::new(names, topics, started_ms));
        }
        Ok(matched)
    }

    async fn matching_topics(
        &self,
        pattern: &str,
        topics: &TopicsImage,
        may_see: &(dyn Fn(&str) -> bool + Sync),
    ) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        let found = |name: &String| {
            if may_see(name) {
                names.insert(name.clone());
            }
        };
        // Only a pattern that another implementation has stored fails here. Its member gets the error when it sends the pattern again.
        let _ = self.for_each_match(pattern, topics.by_name.keys().collect(), |name| name.as_str(), found).await;
        names
    }

    /// Calls `found` with each item whose name matches. Every pattern that a client sends has to take its turn here.
    pub async fn for_each_match<T>(
        &self,
        pattern: &str,
        items: Vec<T>,
        name: impl Fn(&T) -> &str,
        mut found: impl FnMut(T),
    ) -> Result<(), RegexError> {
        let mut regex = self.in_turn(|| NameRegex::new(pattern)).await?;
        let mut remaining = items.into_iter();
        while remaining.len() > 0 {
            let slice = || {
                let deadline = Instant::now() + TIME_SLICE;
                while Instant::now() < deadline
                    && let Some(item) = remaining.next()
                {
                    if regex.matches(name(&item)) {
                        found(item);
                    }
                }
            };
            self.in_turn(slice).await;
        }
        Ok(())
    }

    async fn in_turn<R>(&self, work: impl FnOnce() -> R) -> R {
        let _permit = self.pattern_work.acquire().await.expect("the semaphore is never closed");
        may_block(work)
    }
}
