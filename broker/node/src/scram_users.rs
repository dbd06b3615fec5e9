//! SCRAM users and delegation tokens, as the cluster's metadata has them now.

use std::{
    collections::BTreeMap,
    num::NonZeroU32,
    sync::{Arc, OnceLock},
};

use base64::{Engine, engine::general_purpose::STANDARD as BASE64};
use kedge_metadata_state::Image;
use kedge_net::{blocking::may_block, random::random_bytes};
use kedge_security::{
    TokenKey,
    sasl::{ScramCredential, ScramHash, ScramUsers, TokenCredential, scram::ITERATIONS_MIN},
};
use parking_lot::Mutex;

/// Credentials of tokens beyond those that there are, before the old ones are looked for.
const DERIVED_SLACK: usize = 100;

type CurrentImage = Box<dyn Fn() -> Option<Arc<Image>> + Send + Sync>;

/// Asks the image of a role at each authentication; nobody is known before the role has one.
pub struct ImageUsers {
    image: OnceLock<CurrentImage>,
    token_key: Option<TokenKey>,
    /// By token id and hash: each takes milliseconds, so it is made when a token is first used.
    derived: Mutex<BTreeMap<(String, ScramHash), ScramCredential>>,
}

impl std::fmt::Debug for ImageUsers {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("ImageUsers")
    }
}

impl ImageUsers {
    /// Without a key there are no tokens.
    pub fn new(token_key: Option<TokenKey>) -> ImageUsers {
        ImageUsers { image: OnceLock::new(), token_key, derived: Mutex::default() }
    }

    /// Has the users of the image that `image` returns, once it returns one.
    pub fn follow(&self, image: impl Fn() -> Option<Arc<Image>> + Send + Sync + 'static) {
        // A role starts once.
        let _ = self.image.set(Box::new(image));
    }

    fn image(&self) -> Option<Arc<Image>> {
        self.image.get()?()
    }
}

impl ScramUsers for ImageUsers {
    fn are_known(&self) -> bool {
        self.image().is_some()
    }

    fn user(&self, hash: ScramHash, name: &str) -> Option<ScramCredential> {
        let image = self.image()?;
        let record = image.security.scram.get(&(name.to_owned(), hash as i8))?;
        Some(ScramCredential {
            salt: record.salt.to_vec(),
            stored_key: record.stored_key.to_vec(),
            server_key: record.server_key.to_vec(),
            iterations: record.iterations.try_into().unwrap_or(0),
        })
    }

    fn token(&self, hash: ScramHash, token_id: &str) -> Option<TokenCredential> {
        let image = self.image()?;
        let (token, key) = (image.security.delegation_tokens.get(token_id)?, self.token_key.as_ref()?);
        // Only a `User` can authenticate, although Apache Kafka may have issued a token to another type of principal.
        if !token.owner.starts_with("User:") {
            return None;
        }
        let place = (token_id.to_owned(), hash);
        let derived = || self.derived.lock();
        let known = derived().get(&place).cloned();
        let credential = known.unwrap_or_else(|| {
            let iterations = NonZeroU32::new(ITERATIONS_MIN).expect("it is above 0");
            let password = BASE64.encode(key.hmac(token_id));
            let made =
                may_block(|| ScramCredential::of_password(hash, &password, random_bytes::<16>().to_vec(), iterations));
            let mut derived = derived();
            let tokens = &image.security.delegation_tokens;
            if derived.len() > 2 * tokens.len() + DERIVED_SLACK {
                derived.retain(|(token_id, _), _| tokens.contains_key(token_id));
            }
            derived.insert(place, made.clone());
            made
        });
        let owner = token.owner.split_once(':').map_or(&*token.owner, |(_, name)| name);
        Some(TokenCredential { owner: owner.to_owned(), expires_at_ms: token.expiration_timestamp, credential })
    }
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{Dialect, MetadataVersion};
    use kedge_protocol::metadata_records::DelegationTokenRecord;
    use kedge_security::Secret;

    use super::*;

    #[test]
    fn a_token_is_good_while_the_image_has_it() {
        let mut image = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
        let token = DelegationTokenRecord {
            owner: "User:alice".to_owned(),
            token_id: "id".to_owned(),
            expiration_timestamp: 7,
            ..Default::default()
        };
        image.security.delegation_tokens.insert("id".to_owned(), token);
        let key = TokenKey::new(&Secret::new("key"));
        let with = Arc::new(Mutex::new(Arc::new(image.clone())));
        let shown = with.clone();
        let users = ImageUsers::new(Some(key));
        assert_eq!(users.token(ScramHash::Sha256, "id"), None, "no image yet");
        assert!(!users.are_known());
        users.follow(move || Some(shown.lock().clone()));
        assert!(users.are_known());
        let first = users.token(ScramHash::Sha256, "id").unwrap();
        assert_eq!((first.owner.as_str(), first.expires_at_ms), ("alice", 7));
        assert_eq!(users.token(ScramHash::Sha256, "id"), Some(first), "it is derived once");
        assert_eq!(users.user(ScramHash::Sha256, "id"), None);
        image.security.delegation_tokens.remove("id");
        *with.lock() = Arc::new(image);
        assert_eq!(users.token(ScramHash::Sha256, "id"), None);
    }
}
