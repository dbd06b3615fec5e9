//! Clients that ask for what is not served are named in the log, so that an operator finds the program that gets nothing.
//!
//! Each is named once for an API, and no more than a bounded number within an hour: whoever connects may call itself anything.

use std::{collections::BTreeSet, net::IpAddr};

use kedge_metadata_state::MonotonicTime;
use kedge_protocol::ApiKey;
use parking_lot::Mutex;
use tracing::warn;

use crate::context::RequestContext;

/// Clients that are remembered, and named, in an hour.
const NAMED_MAX: usize = 256;
const HOUR_MS: i64 = 3_600_000;
/// Characters of a name that are kept.
pub const NAME_MAX: usize = 100;

/// Whom the log has named.
#[derive(Debug, Default)]
pub struct Refusals {
    named: Mutex<Named>,
}

#[derive(Debug, Default)]
struct Named {
    since: MonotonicTime,
    clients: BTreeSet<(IpAddr, String, ApiKey)>,
}

impl Named {
    /// True the first time, while there is room. What is full is forgotten after an hour.
    fn is_news(&mut self, client: (IpAddr, String, ApiKey), now: MonotonicTime) -> bool {
        if self.clients.contains(&client) {
            return false;
        }
        if self.clients.len() >= NAMED_MAX {
            if now - self.since < HOUR_MS {
                return false;
            }
            self.clients.clear();
        }
        if self.clients.is_empty() {
            self.since = now;
        }
        self.clients.insert(client)
    }
}

impl RequestContext {
    /// Tells the log, once, what this client asked for in vain, and why.
    pub fn tell_refusal(&self, reason: &str) {
        let client_id: String = self.client_id.as_deref().unwrap_or_default().chars().take(NAME_MAX).collect();
        let mut named = self.refusals.named.lock();
        if named.is_news((self.client_address, client_id.clone(), self.api_key), self.received_at) {
            let software = self.client_software.as_deref().unwrap_or("unknown");
            warn!(client_id, client = %self.client_address, software, "rejected a client request: {reason}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_client_is_named_once_and_a_crowd_of_names_is_no_flood() {
        let client = |name: &str, api| (IpAddr::from([127, 0, 0, 1]), name.to_owned(), api);
        let mut named = Named::default();
        assert!(named.is_news(client("old", ApiKey::FETCH), MonotonicTime::from_ms(0)));
        assert!(!named.is_news(client("old", ApiKey::FETCH), MonotonicTime::from_ms(2 * HOUR_MS)), "once is enough");
        assert!(named.is_news(client("old", ApiKey::PRODUCE), MonotonicTime::from_ms(1)));
        let crowd = (0..10_000)
            .filter(|number| named.is_news(client(&number.to_string(), ApiKey::FETCH), MonotonicTime::from_ms(2)))
            .count();
        assert_eq!((crowd, named.clients.len()), (NAMED_MAX - 2, NAMED_MAX));
        assert!(named.is_news(client("late", ApiKey::FETCH), MonotonicTime::from_ms(HOUR_MS)));
        assert_eq!(named.clients.len(), 1);
    }
}
