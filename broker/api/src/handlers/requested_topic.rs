//! The topic of an entry in a request that names topics in its earlier versions, and has their IDs in the later ones.

use kedge_metadata_state::{Image, TopicId, image::TopicImage};
use kedge_net::context::{Operation, RequestContext, Resource};
use kedge_protocol::ErrorCode;

/// Finds the topic, and authorizes the operation on it. A client without the permission does not learn whether a name exists.
pub(super) fn find<'a>(
    image: &'a Image,
    context: &RequestContext,
    operation: Operation,
    is_by_id: bool,
    (name, topic_id): (&str, TopicId),
) -> Result<&'a TopicImage, ErrorCode> {
    let known = match is_by_id {
        true => Some(image.topics.by_id.get(&topic_id).ok_or(ErrorCode::UNKNOWN_TOPIC_ID)?),
        false => image.topics.get(name),
    };
    if !context.authorize(operation, Resource::Topic(known.map_or(name, |known| &known.name))) {
        return Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED);
    }
    Ok(known.ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?)
}
