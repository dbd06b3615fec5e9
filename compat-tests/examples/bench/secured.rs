//! A node with a listener for TLS and one for SCRAM beside its plain one.

use std::path::PathBuf;

use kedge_harness::{node::Node, secured::SCRAM};
use kedge_real_parts::KafkaConfig;
use kedge_security::tls::for_test::openssl;

use crate::cases::Subject;

pub(crate) struct Secured {
    pub(crate) node: Node,
    /// The addresses of its listeners.
    pub(crate) tls: String,
    pub(crate) scram: String,
    /// The properties of a client that trusts it.
    pub(crate) client: PathBuf,
    /// The path of its certificate.
    pub(crate) certificate: String,
}

impl Secured {
    pub(crate) fn start(subject: &Subject) -> Secured {
        Secured::start_with(subject, |config| config)
    }

    /// Applies `configure` to the node's configuration first.
    pub(crate) fn start_with(subject: &Subject, configure: impl FnOnce(KafkaConfig) -> KafkaConfig) -> Secured {
        let site = &subject.site;
        let [store, client] = ["node.pem", "client.properties"].map(|name| site.directory().join(name));
        let store = store.display().to_string();
        let request = "req -x509 -newkey rsa:2048 -nodes -subj /CN=node -addext subjectAltName=IP:127.0.0.1";
        openssl(request, &["-keyout", &store, "-out", &store]);
        std::fs::write(
            &client,
            format!("security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location={store}\n"),
        )
        .unwrap();
        let [tls, scram] = [(); 2].map(|()| format!("127.0.0.1:{}", site.next_port()));
        let config = KafkaConfig::kraft_combined(site, 1).unwrap();
        let listeners = format!("{},TLS://{tls},SCRAM://{scram}", config.properties().get("listeners").unwrap());
        let config = config
            .with("listeners", listeners)
            .with(
                "listener.security.protocol.map",
                "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,TLS:SSL,SCRAM:SASL_PLAINTEXT",
            )
            .with("ssl.keystore.type", "PEM")
            .with("ssl.keystore.location", &store)
            .with("sasl.enabled.mechanisms", "SCRAM-SHA-256")
            .with("listener.name.scram.scram-sha-256.sasl.jaas.config", format!("{SCRAM};"));
        Secured { node: subject.start(vec![configure(config)]).remove(0), tls, scram, client, certificate: store }
    }
}
