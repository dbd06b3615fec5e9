//! The key that makes delegation tokens: whoever knows a token's HMAC has it from a node that holds the key.

use aws_lc_rs::hmac;

use crate::Secret;

/// `delegation.token.secret.key`, the same on all nodes.
#[derive(Clone)]
pub struct TokenKey(hmac::Key);

impl std::fmt::Debug for TokenKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("TokenKey")
    }
}

impl TokenKey {
    /// The key as the file has it.
    pub fn new(key: &Secret) -> TokenKey {
        TokenKey(hmac::Key::new(hmac::HMAC_SHA512, key.reveal().as_bytes()))
    }

    /// The HMAC of a token: what its owner is given, and in base64 the password to authenticate with.
    pub fn hmac(&self, token_id: &str) -> Vec<u8> {
        hmac::sign(&self.0, token_id.as_bytes()).as_ref().to_vec()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Made by `printf abc | openssl dgst -sha512 -hmac key`.
    #[test]
    fn the_hmac_is_javas_hmac_sha512() {
        let hmac = TokenKey::new(&Secret::new("key")).hmac("abc");
        let hex: String = hmac.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(
            hex,
            "3926a207c8c42b0c41792cbd3e1a1aaaf5f7a25704f62dfc939c4987dd7ce060009c5bb1c2447355b3216f10b537e9afa7b64a4e5391b0d631172d07939e087a"
        );
    }
}
