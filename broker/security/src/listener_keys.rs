//! The keys by which one listener, or one client, is secured.

use std::{collections::BTreeMap, sync::Arc};

use crate::Secret;

/// A look-up with Kafka's precedence: `listener.name.<name>.<key>` beats `<key>`. A client has no listener and the latter only.
///
/// Every value is kept as a [`Secret`]; defaults are the business of whoever asks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ListenerKeys {
    prefix: String,
    values: Arc<BTreeMap<String, Secret>>,
}

impl ListenerKeys {
    /// The keys of a listener, whose name may be in any case.
    pub fn of_listener(name: &str, values: Arc<BTreeMap<String, Secret>>) -> ListenerKeys {
        ListenerKeys { prefix: format!("listener.name.{}.", name.to_lowercase()), values }
    }

    /// The keys of a client's properties.
    pub fn of_client(values: BTreeMap<String, Secret>) -> ListenerKeys {
        ListenerKeys { prefix: String::new(), values: Arc::new(values) }
    }

    /// The text of a key that may be shown.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.secret(key).map(Secret::reveal)
    }

    /// Whether a boolean key is set to true.
    pub fn is_true(&self, key: &str) -> bool {
        self.get(key).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// The value of a key that must not be shown, such as a password.
    pub fn secret(&self, key: &str) -> Option<&Secret> {
        self.own(key).or_else(|| self.values.get(key))
    }

    /// The value that is meant for this listener alone, whatever holds for all of them.
    pub fn own(&self, key: &str) -> Option<&Secret> {
        self.values.get(&format!("{}{key}", self.prefix))
    }

    /// The value for one SASL mechanism: `listener.name.<name>.<mechanism>.<key>`, which nothing else stands for.
    pub fn of_mechanism(&self, mechanism: &str, key: &str) -> Option<&Secret> {
        self.own(&format!("{}.{key}", mechanism.to_lowercase()))
    }

    /// The value with the mechanism's prefix, else with the listener's, else without a prefix.
    pub fn most_specific(&self, mechanism: &str, key: &str) -> Option<&str> {
        self.of_mechanism(mechanism, key).map(Secret::reveal).or_else(|| self.get(key))
    }

    /// The same listener with other values for some keys, which are written as in a file.
    pub fn changed(&self, changes: impl IntoIterator<Item = (String, Secret)>) -> ListenerKeys {
        let mut values = BTreeMap::clone(&self.values);
        values.extend(changes);
        ListenerKeys { prefix: self.prefix.clone(), values: Arc::new(values) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_meant_for_one_listener_wins() {
        let values = [
            ("ssl.client.auth", "none"),
            ("listener.name.internal.ssl.client.auth", "required"),
            ("ssl.keystore.type", "PEM"),
            ("sasl.jaas.config", "all"),
            ("listener.name.internal.scram-sha-256.sasl.jaas.config", "one"),
        ];
        let values: BTreeMap<_, _> = values.map(|(key, value)| (key.to_owned(), Secret::new(value))).into();
        let internal = ListenerKeys::of_listener("INTERNAL", Arc::new(values.clone()));
        assert_eq!(internal.get("ssl.client.auth"), Some("required"));
        assert_eq!((internal.get("ssl.keystore.type"), internal.own("ssl.keystore.type")), (Some("PEM"), None));
        let jaas = internal.of_mechanism("SCRAM-SHA-256", "sasl.jaas.config");
        assert_eq!(jaas, Some(&Secret::new("one")));
        assert_eq!(internal.of_mechanism("PLAIN", "sasl.jaas.config"), None);
        let changed =
            internal.changed([("listener.name.internal.ssl.client.auth".to_owned(), Secret::new("requested"))]);
        assert_eq!(changed.get("ssl.client.auth"), Some("requested"));
        assert_eq!(
            ListenerKeys::of_listener("EXTERNAL", Arc::new(values.clone())).get("ssl.client.auth"),
            Some("none")
        );
        assert_eq!(ListenerKeys::of_client(values).get("sasl.jaas.config"), Some("all"));
    }
}
