//! The security settings of a scenario, for its nodes, its clients and its commands.
//!
//! Nodes, clients and commands use the listener `SECURE`. Each broker also keeps a plaintext listener, on which the checks ask it.

use std::net::Ipv4Addr;

use kedge_real_parts::{KafkaConfig, Properties, TestSite};
use serde_json::{Value, json};

use super::scenario::Security;
use crate::secured::{ACL_AUTHORIZER, Credentials, DIGEST, Login, PLAIN, SCRAM};

pub(super) const MECHANISM: &str = "SCRAM-SHA-512";
/// The nodes and the operator are super users. The workload's user `app` depends on its ACLs.
pub(super) const USERS: [&str; 3] = ["node", "admin", "app"];
const SUPER_USERS: &str = "User:ANONYMOUS;User:node;User:admin;User:CN=node;User:CN=admin";
const LISTENER: &str = "SECURE";

pub(super) fn password(user: &str) -> String {
    format!("planted-{user}")
}

/// The certificates and passwords of a secured cluster.
pub(super) struct Secrets {
    uses_scram: bool,
    credentials: Credentials,
}

impl Secrets {
    /// With SCRAM, every later process of the site authenticates to ZooKeeper.
    pub(super) fn create(site: &TestSite, security: Security, hosts: &[Ipv4Addr]) -> Option<Secrets> {
        if security == Security::None {
            return None;
        }
        let credentials = Credentials::new(site);
        let hosts = hosts.iter().map(|address| format!("IP:{address}")).collect::<Vec<_>>().join(",");
        USERS.iter().for_each(|user| credentials.sign_for(&hosts, user, &format!("/CN={user}"), 20));
        let uses_scram = security == Security::Scram;
        if uses_scram {
            let login = format!(r#"username="kafka" password="{}""#, password("kafka"));
            credentials.use_jaas_file(&format!("Client {{ {DIGEST} {login}; }};"));
        }
        Some(Secrets { uses_scram, credentials })
    }

    /// The JAAS file of the ZooKeeper servers, if they are secured.
    pub(super) fn zookeeper_logins(&self) -> Option<String> {
        self.uses_scram.then(|| format!(r#"Server {{ {DIGEST} user_kafka="{}"; }};"#, password("kafka")))
    }

    fn protocol(&self) -> &'static str {
        if self.uses_scram { "SASL_SSL" } else { "SSL" }
    }

    /// The settings of every broker and controller.
    pub(super) fn of_nodes(&self) -> Properties {
        let properties = (self.credentials.stores_of("node"))
            .with("listener.security.protocol.map", format!("PLAINTEXT:PLAINTEXT,{LISTENER}:{}", self.protocol()))
            .with("inter.broker.listener.name", LISTENER)
            .with("authorizer.class.name", ACL_AUTHORIZER)
            .with("super.users", SUPER_USERS);
        if !self.uses_scram {
            return properties.with("ssl.client.auth", "required");
        }
        let login = format!(r#"{SCRAM} username="node" password="{}";"#, password("node"));
        (properties.with("zookeeper.set.acl", true))
            .with("sasl.enabled.mechanisms", MECHANISM)
            .with("sasl.mechanism.inter.broker.protocol", MECHANISM)
            .with("listener.name.secure.scram-sha-512.sasl.jaas.config", login)
    }

    /// Whether the controller listener cannot be derived from the inter-broker listener. Voters cannot use SCRAM among themselves.
    pub(super) fn needs_own_controller_listener(&self) -> bool {
        self.uses_scram
    }

    pub(super) fn of_controller_listener(&self) -> Properties {
        let protocol = self.protocol();
        let map = format!("PLAINTEXT:PLAINTEXT,{LISTENER}:{protocol},CONTROLLER:{protocol}");
        let properties = Properties::new()
            .with("controller.listener.names", "CONTROLLER")
            .with("listener.security.protocol.map", map);
        if !self.uses_scram {
            return properties;
        }
        let [node, admin] = ["node", "admin"].map(password);
        let login = format!(r#"{PLAIN} username="node" password="{node}" user_node="{node}" user_admin="{admin}";"#);
        (properties.with("sasl.mechanism.controller.protocol", "PLAIN"))
            .with("listener.name.controller.sasl.enabled.mechanisms", "PLAIN")
            .with("listener.name.controller.plain.sasl.jaas.config", login)
    }

    pub(super) fn add_listener(&self, config: KafkaConfig, port: u16) -> KafkaConfig {
        let listeners = format!("PLAINTEXT://{},{LISTENER}://127.0.0.1:{port}", config.bootstrap());
        config.with("listeners", listeners)
    }

    pub(super) fn client_address(config: &KafkaConfig) -> String {
        config.address_of(LISTENER)
    }

    /// The client settings of one of [`USERS`], for the brokers.
    pub(super) fn client(&self, user: &str) -> Properties {
        self.login(MECHANISM, user)
    }

    /// The operator's client settings for the controller listener.
    pub(super) fn controller_client(&self) -> Properties {
        self.login("PLAIN", "admin")
    }

    fn login(&self, mechanism: &str, user: &str) -> Properties {
        let password = password(user);
        let login =
            if self.uses_scram { Login::Password(mechanism, user, &password) } else { Login::Certificate(user) };
        self.credentials.client(login)
    }

    pub(super) fn workload_principal(&self) -> &'static str {
        if self.uses_scram { "User:app" } else { "User:CN=app" }
    }

    /// [`Self::client`] of the workload's user, for librdkafka.
    pub(super) fn of_librdkafka(&self) -> Value {
        let path = |file| self.credentials.path(file);
        let mut settings = json!({ "security.protocol": self.protocol(), "ssl.ca.location": path("ca.pem") });
        if self.uses_scram {
            settings["sasl.mechanism"] = MECHANISM.into();
            settings["sasl.username"] = "app".into();
            settings["sasl.password"] = password("app").into();
        } else {
            settings["ssl.certificate.location"] = path("app.crt").into();
            settings["ssl.key.location"] = path("app.key").into();
        }
        settings
    }
}
