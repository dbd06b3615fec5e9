//! Derives a group's epoch and target assignment from its members' subscriptions and the cluster's topics.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::image::TopicsImage;
use kedge_protocol::{
    ErrorCode, Uuid, group_records::ConsumerGroupMemberMetadataValue, messages::ConsumerGroupHeartbeatRequest,
};

use super::{
    Assignor, ConsumerGroup, ConsumerMember, ConsumerSettings,
    assignors::{Candidate, Subscription},
    heartbeat::{Beat, JOIN_EPOCH},
    records::Key,
};

/// How often a group checks for new topics and partitions, however many heartbeats it gets.
const LOOK_INTERVAL_MS: i64 = 1_000;
/// How long a pattern's matches are used while the topics stay the same. Permissions may have changed by then. It is
/// Kafka's default.
const MATCHES_LAST_MS: i64 = 600_000;

/// The topics that a regular expression stands for.
#[derive(Clone, Debug, PartialEq)]
pub struct Matches {
    names: BTreeSet<String>,
    /// The names that there were; the same map as long as they stay.
    among: TopicsImage,
    until_ms: i64,
}

/// Matches by regular expression.
pub type MatchedPatterns = BTreeMap<String, Matches>;

impl Matches {
    /// The result of a search in `topics` that began at `started_ms`.
    pub(in super::super) fn new(names: BTreeSet<String>, topics: &TopicsImage, started_ms: i64) -> Matches {
        let mut among = TopicsImage::default();
        among.by_name = topics.by_name.clone();
        Matches { names, among, until_ms: started_ms + MATCHES_LAST_MS }
    }
}

/// The pattern that a heartbeat subscribes to. An empty one ends such a subscription.
pub(in super::super) fn pattern_in(request: &ConsumerGroupHeartbeatRequest) -> Option<&String> {
    request.subscribed_topic_regex.as_ref().filter(|pattern| !pattern.is_empty())
}

fn pattern_of(member: &ConsumerMember) -> Option<&String> {
    member.metadata.subscribed_topic_regex.as_ref().filter(|pattern| !pattern.is_empty())
}

impl ConsumerGroup {
    /// Stores the metadata of a member, which may be new. Returns whether that needs a new assignment.
    pub(super) fn update(&mut self, member_id: &str, metadata: ConsumerGroupMemberMetadataValue) -> bool {
        let is_new = !self.members.contains_key(member_id);
        let member = self.members.entry(member_id.to_owned()).or_default();
        let known = &member.metadata;
        let wishes_differ = known.subscribed_topic_names != metadata.subscribed_topic_names
            || known.subscribed_topic_regex != metadata.subscribed_topic_regex
            || known.server_assignor != metadata.server_assignor;
        if is_new || *known != metadata {
            member.set_metadata(metadata);
            self.store(Key::Metadata(member_id));
        }
        if is_new {
            self.store(Key::Target(member_id));
        }
        if is_new || wishes_differ {
            self.subscribed = None;
        }
        is_new || wishes_differ
    }

    /// After a load, this waits for a heartbeat of the consumer protocol, because a pattern is matched with the
    /// permissions of its sender.
    pub(super) fn lacks_matches(&self) -> bool {
        self.unmatched_patterns().next().is_some()
    }

    /// `subscribed` is only computed when every pattern has its matches, so most heartbeats need not look at the other members.
    fn unmatched_patterns(&self) -> impl Iterator<Item = &String> {
        let members = self.subscribed.is_none().then(|| self.members.values()).into_iter().flatten();
        members.filter_map(pattern_of).filter(|pattern| !self.matches.contains_key(*pattern))
    }

    /// The patterns that are new or out of date, and are to be matched before this heartbeat is handled.
    pub(in super::super) fn patterns_to_match(
        &mut self,
        now_ms: i64,
        request: &ConsumerGroupHeartbeatRequest,
        topics: &TopicsImage,
    ) -> Vec<String> {
        let is_member = request.member_epoch > JOIN_EPOCH && self.members.contains_key(&request.member_id);
        let is_due = now_ms >= self.match_at_ms || pattern_in(request).is_some() || self.lacks_matches();
        if !(is_due && (is_member || request.member_epoch == JOIN_EPOCH)) {
            return Vec::new();
        }
        self.match_at_ms = now_ms + LOOK_INTERVAL_MS;
        let is_current = |known: &Matches| now_ms < known.until_ms && known.among.by_name.ptr_eq(&topics.by_name);
        let patterns: BTreeSet<&String> =
            self.members.values().filter_map(pattern_of).chain(pattern_in(request)).collect();
        patterns.into_iter().filter(|pattern| !self.matches.get(*pattern).is_some_and(is_current)).cloned().collect()
    }

    /// The group may have changed or been loaded again since its patterns were matched. Assigning without a pattern's topics would revoke
    /// their partitions, so the client has to retry.
    pub(super) fn check_matched(&self, beat: &Beat<'_>) -> Result<(), ErrorCode> {
        let mut patterns = self.unmatched_patterns().chain(pattern_in(&beat.request));
        match patterns.all(|pattern| self.matches.contains_key(pattern) || beat.matched.contains_key(pattern)) {
            true => Ok(()),
            false => Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS),
        }
    }

    /// Stores new matches and drops unused ones; whether some pattern has other topics than before.
    pub(super) fn update_matches(&mut self, matched: MatchedPatterns) -> bool {
        if self.subscribed.is_some() && matched.is_empty() {
            return false;
        }
        let patterns: BTreeSet<&String> = self.members.values().filter_map(pattern_of).collect();
        self.matches.retain(|pattern, _| patterns.contains(pattern));
        let mut differ = false;
        for (pattern, matches) in matched {
            let known = self.matches.get(&pattern);
            // A search that began later may have finished first.
            if !patterns.contains(&pattern) || known.is_some_and(|known| known.until_ms > matches.until_ms) {
                continue;
            }
            if known.is_none_or(|known| known.names != matches.names) {
                differ |= known.is_some();
                self.subscribed = None;
            }
            self.matches.insert(pattern, matches);
        }
        differ
    }

    fn names_of<'a>(&'a self, member: &'a ConsumerMember) -> impl Iterator<Item = &'a String> {
        let matches = pattern_of(member).and_then(|pattern| self.matches.get(pattern));
        member.metadata.subscribed_topic_names.iter().chain(matches.into_iter().flat_map(|matches| &matches.names))
    }

    /// One member for each distinct subscription, and for each member, in their order, which of these it has.
    fn kinds(&self) -> (Vec<&ConsumerMember>, Vec<usize>) {
        let (mut kinds, mut places) = (Vec::new(), BTreeMap::new());
        let of_members = self.members.values().map(|member| {
            *places.entry((member.names_hash, pattern_of(member))).or_insert_with(|| {
                kinds.push(member);
                kinds.len() - 1
            })
        });
        let of_members = of_members.collect();
        (kinds, of_members)
    }

    /// Begins an epoch if `is_changed` or the subscribed topics are.
    pub(super) fn refresh(&mut self, now_ms: i64, topics: &TopicsImage, mut is_changed: bool) {
        if self.subscribed.is_none() {
            let names = self.kinds().0.into_iter().flat_map(|member| self.names_of(member));
            (self.subscribed, self.look_at_ms) = (Some(names.cloned().collect()), now_ms);
        }
        let mut found = None;
        if now_ms >= self.look_at_ms {
            self.look_at_ms = now_ms + LOOK_INTERVAL_MS;
            let existing = self.subscribed.iter().flatten().filter_map(|name| topics.get(name));
            let sizes = existing.map(|topic| (topic.topic_id, (topic.name.clone(), topic.partitions.len() as i32)));
            found = Some(sizes.collect()).filter(|found| *found != self.topics);
            is_changed |= found.is_some();
        }
        if is_changed {
            self.next_epoch();
        }
        if let Some(found) = found {
            self.topics = found;
            self.store(Key::Topics);
        }
    }

    /// Whether a member's heartbeat may leave the group's epoch without its targets, because the last assignment is recent. A sole
    /// member never waits, nor one that has to give up a topic that it no longer subscribes to.
    pub(super) fn may_defer_assignment(&self, member_id: &str, now_ms: i64, settings: &ConsumerSettings) -> bool {
        // Most heartbeats find no assignment due, and need not look at the member's topics.
        if self.assignment_epoch >= self.epoch {
            return true;
        }
        let is_recent = |assigned_at_ms| now_ms < assigned_at_ms + i64::from(settings.assignment_interval_ms);
        if !(settings.follows_kafka_4 && self.members.len() > 1 && self.assigned_at_ms.is_some_and(is_recent)) {
            return false;
        }
        let member = &self.members[member_id];
        let names: BTreeSet<&String> = self.names_of(member).collect();
        member
            .target
            .iter()
            .all(|(topic_id, _)| self.topics.get(topic_id).is_some_and(|(name, _)| names.contains(name)))
    }

    /// The one that most members ask for.
    pub fn assignor(&self) -> Assignor {
        let votes = |assignor: Assignor| {
            self.members.values().filter(|it| it.metadata.server_assignor.as_deref() == Some(assignor.name())).count()
        };
        if votes(Assignor::Range) > votes(Assignor::Uniform) { Assignor::Range } else { Assignor::Uniform }
    }

    /// Computes the targets of the group's epoch, unless it has them.
    pub(super) fn assign(&mut self, now_ms: i64) {
        if self.assignment_epoch >= self.epoch {
            return;
        }
        let sizes: BTreeMap<&String, (Uuid, i32)> =
            self.topics.iter().map(|(topic_id, (name, count))| (name, (*topic_id, *count))).collect();
        let (kinds, kind_of) = self.kinds();
        let subscription = |member| self.names_of(member).filter_map(|name| sizes.get(name).copied()).collect();
        let subscriptions: Vec<Subscription> = kinds.into_iter().map(subscription).collect();
        // A static member keeps its position in this order when it gets a new member ID.
        let mut row: Vec<((&String, &ConsumerMember), usize)> = self.members.iter().zip(kind_of).collect();
        row.sort_by_key(|((_, member), _)| (member.metadata.instance_id.is_none(), &member.metadata.instance_id));
        let candidates: Vec<Candidate<'_>> = row.iter().map(|((_, member), kind)| (*kind, &member.target)).collect();
        let targets = row.iter().map(|(member, _)| member).zip(self.assignor().assign(&subscriptions, &candidates));
        let changed = targets.filter(|((_, member), target)| member.target != *target);
        for (member_id, target) in changed.map(|((id, _), target)| ((*id).clone(), target)).collect::<Vec<_>>() {
            self.member(&member_id).target = target;
            self.store(Key::Target(&member_id));
        }
        (self.assignment_epoch, self.assigned_at_ms) = (self.epoch, Some(now_ms));
        self.store(Key::AssignmentEpoch);
    }
}
