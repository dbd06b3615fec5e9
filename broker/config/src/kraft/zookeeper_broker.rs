//! Converts the file of a ZooKeeper-mode broker for a node of a quorum that no properties file describes yet: that of an offline
//! conversion, or that of `kedge migrate prepare`.
//!
//! The broker may be Apache Kafka, so the file is not held to what Kedge can run. A dedicated controller's file is derived from a
//! broker's too, so that it has the same authorizer, super users and topic defaults.

use std::{collections::BTreeMap, path::PathBuf};

use super::{ControllerListener, Converted, added_controller::bind_host, controller_keys::broker_keys};
use crate::{
    ConfigError, KafkaConfig, ListenerConfig, Properties,
    addresses::address,
    host_and_port,
    key_spec::list,
    read::{Values, derive},
};

/// What the node is in KRaft mode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Role {
    /// A broker. It is also a controller if it is one of the voters.
    Broker,
    /// A dedicated controller, with its log directory.
    Controller(String),
}

/// The properties file of a ZooKeeper-mode broker.
pub struct ZooKeeperBroker {
    properties: Properties,
    /// With references to config providers resolved.
    values: Values,
    inter_broker_listener: String,
    /// `broker.id`, unless it is generated.
    pub broker_id: Option<i32>,
    /// `listeners`.
    pub listeners: Vec<ListenerConfig>,
    /// `log.dirs`.
    pub log_dirs: Vec<PathBuf>,
    /// `metadata.log.dir`, or the first log directory.
    pub metadata_log_dir: PathBuf,
    /// `zookeeper.connect`.
    pub zookeeper_connect: String,
    /// The controller listener of the new files.
    pub controller_listener: ControllerListener,
}

impl ZooKeeperBroker {
    /// Reads the keys that the conversion needs.
    ///
    /// # Errors
    /// One of them is invalid, or the file is for KRaft mode.
    pub fn read(properties: &Properties) -> Result<ZooKeeperBroker, ConfigError> {
        let values = Converted::read(properties)?.resolved_values();
        if values.non_empty("process.roles").is_some() {
            return Err(ConfigError::new(
                "process.roles",
                "it is set, so this is not the file of a ZooKeeper-mode broker",
            ));
        }
        let ignored = ["advertised.host.name", "advertised.port"].into_iter().find(|key| properties.get(key).is_some());
        if let Some(key) = ignored.filter(|_| values.non_empty("advertised.listeners").is_none()) {
            let problem =
                "beside listeners, only Kafka before 3.0 reads this key; replace it with advertised.listeners";
            return Err(ConfigError::new(key, problem));
        }
        let derived = derive(&values)?;
        let controller_listener = ControllerListener::derive(
            derived.controller_listener_names.first().map(String::as_str),
            &derived.inter_broker_listener_name,
            |listener| derived.listener_security_protocol_map.get(listener).copied(),
            |_, key| values.non_empty(key).map(str::to_owned),
        )?;
        Ok(ZooKeeperBroker {
            properties: properties.clone(),
            listeners: derived.listeners,
            inter_broker_listener: derived.inter_broker_listener_name,
            controller_listener,
            broker_id: (derived.node_id != KafkaConfig::NO_NODE_ID).then_some(derived.node_id),
            log_dirs: derived.log_dirs,
            metadata_log_dir: derived.metadata_log_dir,
            zookeeper_connect: derived
                .zookeeper_connect
                .ok_or_else(|| ConfigError::new("zookeeper.connect", "it is not set"))?,
            values,
        })
    }

    /// The value of a key, unless it is missing or empty.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.values.non_empty(key)
    }

    /// The file of a node in the quorum of these voters.
    ///
    /// # Errors
    /// A broker listener has the name of the controller listener.
    pub fn convert(&self, node_id: i32, role: &Role, voters: &BTreeMap<i32, String>) -> Result<Converted, ConfigError> {
        self.convert_listening_at(node_id, role, voters, voters.get(&node_id).cloned())
    }

    /// The file of a broker whose quorum `kedge migrate prepare` has set up. A voter keeps listening where it did.
    ///
    /// # Errors
    /// As [`Self::convert`].
    pub fn convert_prepared(&self, node_id: i32, voters: &BTreeMap<i32, String>) -> Result<Converted, ConfigError> {
        let host = bind_host(&self.listeners, &self.inter_broker_listener);
        let own = voters.get(&node_id).and_then(|own| host_and_port(own)).map(|(_, port)| address(host, port));
        self.convert_listening_at(node_id, &Role::Broker, voters, own)
    }

    fn convert_listening_at(
        &self,
        node_id: i32,
        role: &Role,
        voters: &BTreeMap<i32, String>,
        own_address: Option<String>,
    ) -> Result<Converted, ConfigError> {
        let mut file = Converted::read(&self.properties)?;
        // The file does not say which program has run with it, so no listener is left open to unsigned tokens.
        file.update_old_keys(&self.all_listeners(), false);
        let name = &self.controller_listener.name;
        if self.controller_listener.copies.is_some() {
            file.name_listener(&self.controller_listener)?;
            self.copy_inter_broker_security(&mut file);
        }
        file.set_voters(voters);
        file.set("node.id", node_id);
        file.remove("broker.id");

        let own_listener = own_address.map(|address| format!("{name}://{address}"));
        match (role, own_listener) {
            (Role::Broker, None) => file.set("process.roles", "broker"),
            (Role::Broker, Some(own_listener)) => {
                let mut listeners = list(file.get("listeners").unwrap_or("PLAINTEXT://:9092"));
                listeners.push(own_listener);
                file.set("process.roles", "broker,controller");
                file.set("listeners", listeners.join(","));
            }
            (Role::Controller(log_dir), Some(own_listener)) => {
                for key in broker_keys() {
                    file.remove(key);
                }
                file.set("process.roles", "controller");
                file.set("listeners", own_listener);
                file.set("log.dirs", log_dir);
            }
            (Role::Controller(_), None) => {
                return Err(ConfigError::new(
                    "controller.quorum.voters",
                    format!("{node_id} is not one of the voters"),
                ));
            }
        }
        Ok(file)
    }

    fn all_listeners(&self) -> Vec<ListenerConfig> {
        // The file's own controller listener is not in `listeners` yet.
        let ControllerListener { name, protocol, copies, .. } = self.controller_listener.clone();
        let controller = copies.is_none().then(|| ListenerConfig {
            name,
            host: String::new(),
            port: 0,
            security_protocol: protocol,
        });
        self.listeners.iter().cloned().chain(controller).collect()
    }

    fn copy_inter_broker_security(&self, file: &mut Converted) {
        let listener = &self.controller_listener;
        for (key, value) in file.values.clone() {
            if let Some(copy) = listener.copy_of(&key) {
                // The value may be a secret, so the change does not show it.
                file.changes.push(format!("copied {key} to {copy}"));
                file.values.insert(copy, value);
            }
        }
        listener.mechanism_settings().iter().for_each(|(key, value)| file.set(key, value));
        if listener.jaas_key().is_some_and(|key| file.get(&key).is_none()) {
            let [section, copy] = listener.jaas_sections();
            file.changes.push(format!("to do: if the JAAS file has {section}, copy it to {copy}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kraft::LISTENER_NAMES;

    const SECURED: &str = "\
        broker.id=1
        zookeeper.connect=zk:2181
        log.dirs=/data/a,/data/b
        broker.rack=east
        listeners=CLIENTS://:9092,NODES://:9094
        advertised.listeners=CLIENTS://kafka1:9092,NODES://kafka1:9094
        listener.security.protocol.map=CLIENTS:SSL,NODES:SASL_SSL
        inter.broker.listener.name=NODES
        sasl.mechanism.inter.broker.protocol=PLAIN
        listener.name.nodes.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512
        listener.name.nodes.ssl.keystore.password=hunter2
        listener.name.nodes.max.connections=50
        default.replication.factor=3
    ";

    fn converted(text: &str, node_id: i32, role: &Role) -> Converted {
        let voters = [(1, "kafka1:9093".to_owned()), (3001, "ctl1:9093".to_owned())].into();
        ZooKeeperBroker::read(&Properties::parse(text).unwrap()).unwrap().convert(node_id, role, &voters).unwrap()
    }

    #[test]
    fn the_controller_listener_is_secured_like_the_inter_broker_listener() {
        let file = converted(SECURED, 1, &Role::Broker);
        insta::assert_snapshot!(file.text());
        assert!(file.changes.concat().contains("if the JAAS file has nodes.KafkaServer"), "{:?}", file.changes);
        assert!(!file.changes.concat().contains("hunter2"), "{:?}", file.changes);
    }

    #[test]
    fn a_prepared_voter_keeps_its_bind_address() {
        let voters = [(1, "kafka1:9093".to_owned())].into();
        let broker = ZooKeeperBroker::read(&Properties::parse(SECURED).unwrap()).unwrap();
        let file = broker.convert_prepared(1, &voters).unwrap();
        assert_eq!(file.get("listeners"), Some("CLIENTS://:9092,NODES://:9094,CONTROLLER://:9093"));
        assert_eq!(file.secret_keys().count(), 2, "the password, and its copy for the controller listener");
        assert_eq!(broker.convert_prepared(2, &voters).unwrap().get("process.roles"), Some("broker"));
    }

    #[test]
    fn a_dedicated_controller_keeps_the_brokers_defaults_but_not_its_addresses() {
        let file = converted(SECURED, 3001, &Role::Controller("/metadata".to_owned()));
        let keys = ["process.roles", "listeners", "log.dirs", "default.replication.factor", "advertised.listeners"];
        let expected = [Some("controller"), Some("CONTROLLER://ctl1:9093"), Some("/metadata"), Some("3"), None];
        assert_eq!(keys.map(|key| file.get(key)), expected);
    }

    #[test]
    fn a_controller_listener_that_the_file_names_is_kept() {
        let file = converted(
            &format!("{SECURED}\ncontroller.listener.names=QUORUM").replace("=CLIENTS:SSL", "=QUORUM:SSL,CLIENTS:SSL"),
            2,
            &Role::Broker,
        );
        assert_eq!([file.get("process.roles"), file.get(LISTENER_NAMES)], [Some("broker"), Some("QUORUM")]);
        assert!(!file.text().contains("listener.name.controller."));
    }

    #[test]
    fn a_named_controller_listener_keeps_verifying_tokens() {
        let text = "zookeeper.connect=zk:2181\ncontroller.listener.names=QUORUM\n\
                    listener.security.protocol.map=PLAINTEXT:PLAINTEXT,QUORUM:SASL_SSL\n\
                    sasl.enabled.mechanisms=OAUTHBEARER\nsasl.oauthbearer.jwks.endpoint.url=https://idp/keys";
        let file = converted(text, 1, &Role::Broker);
        let handler = file.get("listener.name.quorum.oauthbearer.sasl.server.callback.handler.class");
        assert!(handler.unwrap().ends_with(".OAuthBearerValidatorCallbackHandler"));
    }

    #[test]
    fn a_custom_oauth_handler_is_kept() {
        const HANDLER: &str = "listener.name.sasl_ssl.oauthbearer.sasl.server.callback.handler.class";
        let oauth = "zookeeper.connect=zk:2181\nlisteners=PLAINTEXT://:1,SASL_SSL://:2\n\
                     sasl.enabled.mechanisms=OAUTHBEARER\nsasl.oauthbearer.jwks.endpoint.url=https://idp/keys";
        let handler = |text: &str| converted(text, 2, &Role::Broker).get(HANDLER).unwrap().to_owned();
        assert!(handler(oauth).ends_with(".OAuthBearerValidatorCallbackHandler"));
        assert_eq!(handler(&format!("{oauth}\n{HANDLER}=com.example.Handler")), "com.example.Handler");
    }
}
