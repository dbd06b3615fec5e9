//! `delegation.token.secret.key` at work: the HMAC of each token, and the token of an HMAC.

use std::collections::{HashMap, HashSet};

use kedge_controller::delegation_tokens::TokenKey;
use kedge_metadata_state::Image;
use parking_lot::Mutex;

/// The key, and which token each HMAC belongs to: looking for one costs no more with many tokens.
#[derive(Debug)]
pub struct IndexedTokenKey {
    key: kedge_security::TokenKey,
    known: Mutex<TokenIndex>,
}

#[derive(Default)]
struct TokenIndex {
    token_ids: HashSet<String>,
    by_hmac: HashMap<Vec<u8>, String>,
}

impl std::fmt::Debug for TokenIndex {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} tokens", self.token_ids.len())
    }
}

impl IndexedTokenKey {
    /// Knows no token yet.
    pub fn new(key: kedge_security::TokenKey) -> IndexedTokenKey {
        IndexedTokenKey { key, known: Mutex::default() }
    }
}

impl TokenKey for IndexedTokenKey {
    fn hmac(&self, token_id: &str) -> Vec<u8> {
        self.key.hmac(token_id)
    }

    fn token_of(&self, image: &Image, hmac: &[u8]) -> Option<String> {
        let tokens = &image.security.delegation_tokens;
        let mut known = self.known.lock();
        if !known.by_hmac.contains_key(hmac) {
            let TokenIndex { token_ids, by_hmac } = &mut *known;
            by_hmac.retain(|_, token_id| tokens.contains_key(token_id));
            token_ids.retain(|token_id| tokens.contains_key(token_id));
            for token_id in tokens.keys() {
                if token_ids.insert(token_id.clone()) {
                    by_hmac.insert(self.key.hmac(token_id), token_id.clone());
                }
            }
        }
        known.by_hmac.get(hmac).filter(|token_id| tokens.contains_key(*token_id)).cloned()
    }
}
