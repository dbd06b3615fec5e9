//! The Metadata response for all topics, encoded once for all clients that may see the same topics. After a restart, they all ask at once.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
};

use kedge_metadata_state::{BrokerId, Image};
use kedge_net::dispatch::SharedResponse;
use parking_lot::Mutex;

/// What a response depends on besides the image.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ResponseKey {
    pub(crate) listener_name: Arc<str>,
    pub(crate) api_version: i16,
    pub(crate) controller_id: BrokerId,
    /// For each of the image's topics, in order of their names, whether the client may see it. The authorizer decides this for each
    /// request, so a change of the ACLs takes effect at once.
    pub(crate) is_visible: Vec<bool>,
}

/// The responses that belong to the present image.
#[derive(Debug, Default)]
pub struct AllTopics(Mutex<Cache>);

#[derive(Debug, Default)]
struct Cache {
    image: Weak<Image>,
    responses: BTreeMap<ResponseKey, SharedResponse>,
    size_bytes: usize,
}

impl AllTopics {
    /// The response, which `encode` makes unless it is kept. Other callers wait meanwhile. At most `size_bytes_max` are kept.
    pub(crate) fn answer<E>(
        &self,
        image: &Arc<Image>,
        asked: ResponseKey,
        size_bytes_max: usize,
        encode: impl FnOnce(&ResponseKey) -> Result<SharedResponse, E>,
    ) -> Result<SharedResponse, E> {
        let mut kept = self.0.lock();
        if kept.image.as_ptr() != Arc::as_ptr(image) {
            *kept = Cache { image: Arc::downgrade(image), ..Cache::default() };
        }
        if let Some(response) = kept.responses.get(&asked) {
            return Ok(response.clone());
        }
        let response = encode(&asked)?;
        let size_bytes = kept.size_bytes + response.body.len() + asked.is_visible.len();
        if size_bytes <= size_bytes_max {
            kept.size_bytes = size_bytes;
            kept.responses.insert(asked, response.clone());
        }
        Ok(response)
    }
}
