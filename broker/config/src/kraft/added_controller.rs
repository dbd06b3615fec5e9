//! The configuration of a controller that `kedge migrate prepare` adds to a running ZooKeeper-mode broker.

use std::collections::BTreeMap;

use super::ControllerListener;
use crate::{ConfigError, KafkaConfig, ListenerConfig, Roles, host_and_port};

/// The host to which the controller listener is bound: that of the inter-broker listener, so that the same networks can reach both.
pub(crate) fn bind_host<'a>(listeners: &'a [ListenerConfig], inter_broker_listener_name: &str) -> &'a str {
    let listener = listeners.iter().find(|listener| listener.name == inter_broker_listener_name);
    // Apache Kafka 3.9.0 refuses this address on a controller listener. An empty host has the same meaning.
    listener.map(|listener| listener.host.as_str()).filter(|host| *host != "0.0.0.0").unwrap_or_default()
}

impl KafkaConfig {
    /// Whether a controller listener on the brokers uses the protocol and credentials of the inter-broker listener.
    pub fn shares_inter_broker_security(&self) -> bool {
        self.controller_listener_names.is_empty()
    }

    /// The configuration of the controller in this broker's process.
    ///
    /// # Errors
    /// This broker is not one of the voters, or its settings do not allow a controller listener.
    pub fn added_controller(&self, voters: &BTreeMap<i32, String>) -> Result<KafkaConfig, ConfigError> {
        if self.zookeeper_metadata_migration_enable {
            let problem = "it selects the quorum in controller.quorum.voters, so this broker cannot be a voter of \
                           another one; remove both keys";
            return Err(ConfigError::new("zookeeper.metadata.migration.enable", problem));
        }
        let (host, port) = voters.get(&self.node_id).and_then(|address| host_and_port(address)).ok_or_else(|| {
            ConfigError::new("broker.id", format!("the voters do not include an address for {}", self.node_id))
        })?;
        let listener = self.added_listener(port)?;
        let mut config = self.clone();
        config.is_added_controller = true;
        config.process_roles = Roles { broker: true, controller: true };
        config.zookeeper_metadata_migration_enable = true;
        config.controller_quorum_voters = voters.clone();
        config.controller_quorum_bootstrap_servers.clear();
        config.controller_listener_names = vec![listener.name.clone()];
        config.listener_security_protocol_map.insert(listener.name.clone(), listener.security_protocol);
        config.advertised_controller_listener = Some(ListenerConfig { host, ..listener.clone() });
        config.is_controller_host_guessed = false;
        config.listeners.push(listener);
        Ok(config)
    }

    fn added_listener(&self, port: u16) -> Result<ListenerConfig, ConfigError> {
        let controller = ControllerListener::derive(
            self.controller_listener_names.first().map(String::as_str),
            &self.inter_broker_listener_name,
            |listener| self.listener_security_protocol_map.get(listener).copied(),
            |listener, key| self.listener_keys(listener).get(key).map(str::to_owned),
        )?;
        let name = controller.name.as_str();
        if self.listeners.iter().any(|listener| listener.name == name) {
            let problem = format!(
                "it has a listener named {name}, which is the name of the controller listener; remove or rename it, \
                 or set controller.listener.names to another name"
            );
            return Err(ConfigError::new("listeners", problem));
        }
        if let Some(listener) = self.listeners.iter().find(|listener| listener.port == port) {
            return Err(ConfigError::new("listeners", format!("{listener} uses port {port}; choose another port")));
        }
        if controller.uses_scram() {
            let problem = "controllers cannot authenticate with SCRAM, because its credentials are unavailable until \
                           the quorum has a leader; set controller.listener.names to a listener that uses PLAIN, \
                           Kerberos or client certificates";
            return Err(ConfigError::new(controller.mechanism_key(), problem));
        }
        let host = bind_host(&self.listeners, &self.inter_broker_listener_name).to_owned();
        Ok(ListenerConfig { name: name.to_owned(), host, port, security_protocol: controller.protocol })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Properties, SecurityProtocol, kraft::controller_listener::INTER_BROKER_MECHANISM};

    const BROKER: &str = "\
        broker.id=1
        zookeeper.connect=zk:2181
        listeners=CLIENTS://:9092,NODES://10.0.0.1:9094
        advertised.listeners=CLIENTS://public:9092,NODES://kafka1:9094
        listener.security.protocol.map=CLIENTS:PLAINTEXT,NODES:SASL_SSL,QUORUM:SSL,CONTROLLER:SSL
        inter.broker.listener.name=NODES
        sasl.mechanism.inter.broker.protocol=PLAIN
    ";

    fn added(overrides: &[(&str, &str)], port: u16) -> Result<KafkaConfig, ConfigError> {
        let overrides: Vec<_> = overrides.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect();
        let (broker, _) = KafkaConfig::from_properties(&Properties::parse(BROKER).unwrap(), &overrides).unwrap();
        broker.added_controller(&[(1, format!("kafka1:{port}")), (2, "kafka2:9093".to_owned())].into())
    }

    #[test]
    fn the_listener_is_bound_and_secured_like_the_inter_broker_listener() {
        let config = added(&[], 9093).unwrap();
        let listener = config.listeners.last().unwrap();
        assert_eq!(listener.to_string(), "CONTROLLER://10.0.0.1:9093");
        assert_eq!(listener.security_protocol, SecurityProtocol::SaslSsl);
        assert_eq!(config.advertised_controller_listener.unwrap().address(), "kafka1:9093");
    }

    #[test]
    fn a_listener_that_the_file_names_keeps_its_own_security() {
        let overrides = [("controller.listener.names", "QUORUM"), (INTER_BROKER_MECHANISM, "SCRAM-SHA-512")];
        let listener = added(&overrides, 9093).unwrap().listeners.pop().unwrap();
        assert_eq!((listener.name.as_str(), listener.security_protocol), ("QUORUM", SecurityProtocol::Ssl));
    }

    #[test]
    fn settings_that_rule_the_controller_out_are_named() {
        let control_plane = "CLIENTS://:9092,NODES://10.0.0.1:9094,CONTROLLER://:9095";
        let other_quorum = [
            ("zookeeper.metadata.migration.enable", "true"),
            ("controller.quorum.voters", "3001@ctl1:9093"),
            ("controller.listener.names", "QUORUM"),
        ];
        for (overrides, port, expected) in [
            (&[][..], 9094, "uses port 9094"),
            (&[(INTER_BROKER_MECHANISM, "SCRAM-SHA-256")], 9093, "cannot authenticate with SCRAM"),
            (&[("listeners", control_plane)], 9093, "a listener named CONTROLLER"),
            (&other_quorum, 9093, "remove both keys"),
            (&[("broker.id", "3")], 9093, "do not include an address for 3"),
        ] {
            let refusal = added(overrides, port).unwrap_err().to_string();
            assert!(refusal.contains(expected), "{refusal}");
        }
    }
}
