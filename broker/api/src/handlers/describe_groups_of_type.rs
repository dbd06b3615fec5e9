//! What ConsumerGroupDescribe, ShareGroupDescribe and StreamsGroupDescribe have in common.
//!
//! A group is refused as a whole to a client that may not describe one of its topics. It is answered once, however often it is named.

use std::collections::BTreeSet;

use kedge_coordinator::groups::{consumer::Refusal, group::Group};
use kedge_net::context::{Operation, RequestContext, Resource};
use kedge_protocol::ErrorCode;

use super::describe_groups::{authorized_operations, why_not_found};
use crate::services::Broker;

/// A request for the groups of one type.
pub(super) struct Describing<'a> {
    pub(super) broker: &'a Broker,
    pub(super) context: &'a RequestContext,
    pub(super) group_type: &'static str,
    /// Whether the cluster has the feature for this type.
    pub(super) is_enabled: bool,
    pub(super) include_authorized_operations: bool,
}

impl Describing<'_> {
    /// Each group with its description and its authorized operations. `read` gives None for a group of another type.
    pub(super) fn each<D>(
        &self,
        group_ids: &[String],
        read: impl Fn(&Group) -> Option<D>,
        topics_of: impl Fn(&D) -> BTreeSet<&String>,
    ) -> impl Iterator<Item = (String, Result<(D, i32), Refusal>)> {
        let Describing { broker, context, .. } = *self;
        let describe = move |group_id: &String| {
            if !self.is_enabled {
                return Err(ErrorCode::UNSUPPORTED_VERSION.into());
            }
            if !context.authorize(Operation::Describe, Resource::Group(group_id)) {
                return Err(ErrorCode::GROUP_AUTHORIZATION_FAILED.into());
            }
            if group_id.is_empty() && self.group_type != "consumer" {
                return Err(ErrorCode::INVALID_GROUP_ID.into());
            }
            let found = broker.groups.read_group(group_id, |group| group.and_then(&read).ok_or(group.is_some()))?;
            let group = found.map_err(|exists| {
                Refusal(ErrorCode::GROUP_ID_NOT_FOUND, Some(why_not_found(group_id, exists, self.group_type)))
            })?;
            if !topics_of(&group).into_iter().all(|name| context.authorize(Operation::Describe, Resource::Topic(name)))
            {
                return Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED.into());
            }
            let operations = || authorized_operations(context, &broker.image.load().image, group_id);
            Ok((group, if self.include_authorized_operations { operations() } else { i32::MIN }))
        };
        let mut named = BTreeSet::new();
        group_ids.iter().filter(move |group_id| named.insert(*group_id)).map(move |id| (id.clone(), describe(id)))
    }
}
