//! Metadata of all topics, encoded once for all clients that ask for it: after a restart they come at once, and answers that are written
//! anew for each of them keep a broker from its heartbeats.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use kedge_metadata_state::{BrokerId, Image};
use kedge_protocol::wire::ErrorCounts;
use parking_lot::Mutex;

/// What an answer depends on beside the image: listener, version and the controller that it names.
type Asked = (Arc<str>, i16, BrokerId);

/// The error codes of a response, and its body.
type Encoded = (ErrorCounts, Bytes);

/// The answers that belong to the present image.
#[derive(Debug, Default)]
pub struct AllTopics(Mutex<Kept>);

#[derive(Debug, Default)]
struct Kept {
    image: Option<Arc<Image>>,
    answers: BTreeMap<Asked, Encoded>,
}

impl AllTopics {
    /// The answer, made by `encode` if it is the first of its kind. Whoever comes meanwhile waits for it.
    pub(crate) fn answer<E>(
        &self,
        image: &Arc<Image>,
        asked: Asked,
        encode: impl FnOnce() -> Result<Encoded, E>,
    ) -> Result<Encoded, E> {
        let mut kept = self.0.lock();
        if !kept.image.as_ref().is_some_and(|known| Arc::ptr_eq(known, image)) {
            *kept = Kept { image: Some(image.clone()), answers: BTreeMap::new() };
        }
        if let Some(answer) = kept.answers.get(&asked) {
            return Ok(answer.clone());
        }
        let answer = encode()?;
        kept.answers.insert(asked, answer.clone());
        Ok(answer)
    }
}
