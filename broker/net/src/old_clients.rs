//! Who still speaks versions that Apache Kafka 4 has dropped (KIP-896), since this process began.

use std::{collections::BTreeMap, net::IpAddr};

use kedge_metadata_state::TimestampMs;
use kedge_protocol::ApiKey;
use parking_lot::{Mutex, MutexGuard};

use crate::{context::RequestContext, refusals::NAME_MAX};

/// Clients that are remembered: whoever connects may call itself anything.
const KNOWN_MAX: usize = 1024;

/// The oldest version that Kafka 4.1 serves, where clients have sent an older one.
fn first_in_kafka_4(key: ApiKey) -> i16 {
    match key {
        ApiKey::FETCH => 4,
        ApiKey::PRODUCE => 3,
        ApiKey::OFFSET_COMMIT | ApiKey::CREATE_TOPICS => 2,
        ApiKey::LIST_OFFSETS
        | ApiKey::OFFSET_FETCH
        | ApiKey::DELETE_TOPICS
        | ApiKey::DESCRIBE_ACLS
        | ApiKey::CREATE_ACLS
        | ApiKey::DELETE_ACLS
        | ApiKey::DESCRIBE_CONFIGS
        | ApiKey::ALTER_REPLICA_LOG_DIRS
        | ApiKey::DESCRIBE_LOG_DIRS
        | ApiKey::CREATE_DELEGATION_TOKEN
        | ApiKey::RENEW_DELEGATION_TOKEN
        | ApiKey::EXPIRE_DELEGATION_TOKEN
        | ApiKey::DESCRIBE_DELEGATION_TOKEN => 1,
        _ => i16::MIN,
    }
}

/// Whether Apache Kafka 4 has removed the version of this request.
pub(crate) fn is_deprecated(context: &RequestContext) -> bool {
    context.api_version < first_in_kafka_4(context.api_key)
}

/// What is known of a client.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientUsage {
    /// What it called itself, from Kafka 2.4 on.
    pub software: Option<String>,
    /// The lowest version of each such API.
    pub lowest: BTreeMap<ApiKey, i16>,
    /// When it last sent one.
    pub last_ms: TimestampMs,
}

/// By client id and address. When there are too many, the one goes that has been silent for longest.
#[derive(Debug, Default)]
pub struct OldClients(Mutex<BTreeMap<(String, IpAddr), ClientUsage>>);

impl OldClients {
    pub(crate) fn note(&self, context: &RequestContext, now_ms: impl FnOnce() -> TimestampMs) {
        if !is_deprecated(context) {
            return;
        }
        let client =
            (context.client_id.as_deref().unwrap_or_default().chars().take(NAME_MAX).collect(), context.client_address);
        let mut known = self.lock();
        if known.len() >= KNOWN_MAX && !known.contains_key(&client) {
            let silent = known.iter().min_by_key(|(_, heard)| heard.last_ms).map(|(client, _)| client.clone());
            silent.and_then(|client| known.remove(&client));
        }
        let heard = known.entry(client).or_default();
        heard.software = heard.software.take().or_else(|| context.client_software.as_deref().map(str::to_owned));
        let lowest = heard.lowest.entry(context.api_key).or_insert(context.api_version);
        (*lowest, heard.last_ms) = (context.api_version.min(*lowest), now_ms());
    }

    /// All of them.
    pub fn list(&self) -> BTreeMap<(String, IpAddr), ClientUsage> {
        self.lock().clone()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<(String, IpAddr), ClientUsage>> {
        self.0.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_version_is_kept_and_a_crowd_of_names_takes_no_more_memory() {
        let clients = OldClients::default();
        let note = |name: &str, key, api_version, now_ms| {
            let context = RequestContext { client_id: Some(name.into()), ..RequestContext::for_test(key, api_version) };
            clients.note(&context, || now_ms);
        };
        note("new", ApiKey::FETCH, 4, 0);
        [2, 1, 3].into_iter().for_each(|api_version| note("old", ApiKey::FETCH, api_version, 9));
        let old = ClientUsage { software: None, lowest: [(ApiKey::FETCH, 1)].into(), last_ms: 9 };
        assert_eq!(clients.list().into_values().collect::<Vec<_>>(), std::slice::from_ref(&old));
        (0..2 * KNOWN_MAX).for_each(|number| note(&number.to_string(), ApiKey::PRODUCE, 0, 5));
        assert!(clients.list().len() == KNOWN_MAX && clients.list().into_values().any(|heard| heard == old));
    }
}
