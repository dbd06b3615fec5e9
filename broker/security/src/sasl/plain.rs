//! PLAIN: `[authorization id] NUL name NUL password`.

use std::collections::BTreeMap;

use aws_lc_rs::{constant_time, digest};

use super::{Denied, Login, SaslError, jaas::LoginModule, shown};
use crate::Secret;

/// How options of the login module begin that are users.
const USER_PREFIX: &str = "user_";

/// Passwords by name.
#[derive(Clone, Debug, Default)]
pub struct PlainUsers(BTreeMap<String, Secret>);

impl PlainUsers {
    /// The users that a login module lists.
    pub fn listed(module: &LoginModule) -> PlainUsers {
        let users = module
            .options
            .iter()
            .filter_map(|(option, password)| Some((option.strip_prefix(USER_PREFIX)?.to_owned(), password.clone())));
        PlainUsers(users.collect())
    }

    pub(super) fn answer(&self, token: &[u8]) -> Result<Login, Denied> {
        let token =
            str::from_utf8(token).map_err(|_| Denied::hushed("the client's PLAIN message is not valid UTF-8"))?;
        let parts: Vec<_> = token.splitn(4, '\0').collect();
        let [authorization_id, name, password] = parts[..] else {
            return Err(Denied::hushed(format!("the client's PLAIN message has {} parts instead of 3", parts.len())));
        };
        if name.is_empty() {
            return Err(Denied::told("Authentication failed: username not specified"));
        }
        if password.is_empty() {
            return Err(Denied::told("Authentication failed: password not specified"));
        }
        let known = self.0.get(name);
        // An unknown user costs as much as a wrong password.
        let is_right = is_same(known.map_or("", Secret::reveal), password);
        if known.is_none() || !is_right {
            let reason = match known {
                Some(_) => format!("the password of user {} is wrong", shown(name)),
                None => format!("there is no user {}", shown(name)),
            };
            return Err(Denied {
                reason: SaslError::Authentication(reason),
                ..Denied::told("Authentication failed: Invalid username or password")
            });
        }
        if !authorization_id.is_empty() && authorization_id != name {
            return Err(Denied::told(OTHER_AUTHORIZATION_ID));
        }
        Ok(Login { name: name.to_owned(), by_token: false, expires_at_ms: None })
    }
}

pub(super) const OTHER_AUTHORIZATION_ID: &str =
    "Authentication failed: Client requested an authorization id that is different from username";

/// Compares in a time that tells neither where two passwords differ nor how long they are.
fn is_same(a: &str, b: &str) -> bool {
    let [a, b] = [a, b].map(|text| digest::digest(&digest::SHA256, text.as_bytes()));
    constant_time::verify_slices_are_equal(a.as_ref(), b.as_ref()).is_ok()
}

#[cfg(test)]
mod tests {
    use super::{super::jaas, *};

    /// CVE-2021-38153: a comparison ended at the first difference. No clock of a test tells so few nanoseconds apart, so the code is read.
    #[test]
    fn passwords_and_proofs_are_compared_in_constant_time() {
        for (source, comparisons) in [(include_str!("plain.rs"), 1), (include_str!("scram.rs"), 2)] {
            let code = source.split("mod tests").next().unwrap();
            assert_eq!(code.matches("constant_time::verify_slices_are_equal(").count(), comparisons);
        }
        assert_eq!(
            ["tiger", "liger", "tigea", "tige", ""].map(|guess| is_same("tiger", guess)),
            [true, false, false, false, false]
        );
    }

    /// CVE-2017-12610: the authorization id became the principal.
    #[test]
    fn only_a_listed_user_with_its_password_comes_in() {
        let jaas = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"admin\" password=\"x\" \
                    user_alice=\"tiger\" user_empty=\"\";";
        let users = PlainUsers::listed(&jaas::parse_property(jaas).unwrap());
        let answer = |token: &str| match users.answer(token.as_bytes()) {
            Ok(login) => login.name,
            Err(denied) => denied.told.unwrap_or_else(|| "-".to_owned()),
        };
        assert_eq!((answer("\0alice\0tiger"), answer("alice\0alice\0tiger")), ("alice".to_owned(), "alice".to_owned()));
        assert_eq!(answer("admin\0alice\0tiger"), OTHER_AUTHORIZATION_ID);
        let wrong = "Authentication failed: Invalid username or password";
        for token in ["\0alice\0tige", "\0alice\0tigerr", "\0admin\0x", "\0nobody\0tiger"] {
            assert_eq!(answer(token), wrong, "{token:?}");
        }
        assert_eq!(answer("\0\0x"), "Authentication failed: username not specified");
        assert_eq!(answer("\0empty\0"), "Authentication failed: password not specified");
        for token in ["", "alice", "\0alice", "\0alice\0tiger\0", "\0alice\0tiger\0x\0y"] {
            assert_eq!(answer(token), "-", "{token:?}");
        }
        assert_eq!(users.answer(b"\0alice\0\xff").unwrap_err().told, None);
    }
}
