//! Reloads certificates without a restart. Keystores and truststores are read again when their files change, when the broker's dynamic
//! configs name other files, and on SIGHUP.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use kedge_config::KafkaConfig;
use kedge_config_schema::STORE_CONFIGS;
use kedge_metadata_state::{
    Image, TimestampMs,
    image::{ConfigMap, ConfigResourceType},
};
use kedge_net::blocking::may_block;
use kedge_replica::{ImageCell, Published};
use kedge_security::{
    ListenerKeys, Secret,
    tls::{ClientTls, ServerTls, TlsError},
};
use tokio::{
    signal::unix::{Signal, SignalKind, signal},
    sync::watch,
    time::{sleep, timeout},
};
use tracing::{error, info, warn};

use super::Security;
use crate::metrics::{Page, families::CERTIFICATE_DAYS};

/// How often the files are checked for changes if there is neither a SIGHUP nor a metadata change.
const LOOK_INTERVAL: Duration = Duration::from_secs(60);
/// The shortest time between two checks, however often the metadata changes.
const LOOK_PAUSE: Duration = Duration::from_secs(1);
const DAY_MS: f64 = 86_400_000.0;

fn stores_of(listener: &str, configs: &ConfigMap) -> Vec<(String, Secret)> {
    let keys = STORE_CONFIGS.iter().map(|key| format!("listener.name.{}.{key}", listener.to_lowercase()));
    keys.filter_map(|key| configs.get(&key).map(|value| (key.clone(), Secret::new(value.clone())))).collect()
}

/// All keystores and truststores of a node, by listener name.
pub(crate) struct Certificates {
    config: Arc<KafkaConfig>,
    listeners: Vec<(String, ServerTls)>,
    /// Those of the connections to other nodes.
    clients: Vec<(String, ClientTls)>,
}

/// Warnings about a listener's certificate. They do not prevent its use.
pub fn certificate_problems(config: &KafkaConfig, listener: &str, tls: &ServerTls) -> Vec<String> {
    let advertised = config.advertised_listeners.iter().find(|advertised| advertised.name == listener);
    let host = advertised.map(|advertised| advertised.host.as_str()).filter(|host| !host.is_empty());
    let problems = tls.problems(host, std::time::SystemTime::now());
    problems.into_iter().map(|problem| format!("listener {listener}: {problem}")).collect()
}

/// By listener name, the settings and the modification times of the store files. A difference means that the stores have changed.
type Looks = BTreeMap<String, (ListenerKeys, Vec<Option<std::time::SystemTime>>)>;

impl Certificates {
    pub(crate) fn new(config: Arc<KafkaConfig>, security: &Security) -> Certificates {
        let listeners = security.listeners.iter();
        Certificates {
            config,
            listeners: listeners.filter_map(|(name, secured)| Some((name.clone(), secured.tls.clone()?))).collect(),
            clients: security.clients.clone(),
        }
    }

    /// Reports the days until each listener's certificate expires.
    pub(crate) fn collect(&self, now_ms: TimestampMs, page: &mut Page) {
        for (name, tls) in &self.listeners {
            let days = (tls.expires_at() as f64 * 1000.0 - now_ms as f64) / DAY_MS;
            page.put(&CERTIFICATE_DAYS, &[name], days);
        }
    }

    /// The settings of a listener, with the keystore and truststore overrides from the broker's dynamic configs.
    fn keys(&self, listener: &str, image: Option<&Image>) -> ListenerKeys {
        let keys = self.config.listener_keys(listener);
        let own = image
            .and_then(|image| image.configs.get(ConfigResourceType::Broker, &self.config.node_id.to_string()))
            .map(|configs| stores_of(listener, configs))
            .unwrap_or_default();
        if own.is_empty() { keys } else { keys.changed(own) }
    }

    fn look(&self, image: Option<&Image>) -> Looks {
        let names = self.listeners.iter().map(|(name, _)| name).chain(self.clients.iter().map(|(name, _)| name));
        let look = |name: &String| {
            let keys = self.keys(name, image);
            let files =
                ["ssl.keystore.location", "ssl.truststore.location"].into_iter().filter_map(|key| keys.get(key));
            let changed = files.map(|file| std::fs::metadata(file).and_then(|file| file.modified()).ok()).collect();
            (name.clone(), (keys, changed))
        };
        names.map(look).collect()
    }

    /// Reloads the stores of each listener whose entry differs between `before` and `now`.
    fn renew(&self, before: &Looks, now: &Looks) {
        let is_new = |name: &str| before.get(name) != now.get(name);
        let listeners = self.listeners.iter().filter(|(name, _)| is_new(name));
        let mut refused = Vec::new();
        for (name, tls) in listeners {
            tell(name, "clients", tls.renew(&now[name].0).inspect_err(|_| refused.push(name)));
        }
        // If this node's own listener rejects the new stores, the other nodes would too. So outgoing connections keep the old ones.
        for (name, tls) in self.clients.iter().filter(|(name, _)| is_new(name) && !refused.contains(&name)) {
            tell(name, "connections to other nodes", tls.renew(&now[name].0));
        }
    }

    /// Reloads changed stores for the life of the node. `image` is None on a controller-only node, which has no dynamic broker configs.
    pub(crate) async fn keep(self: Arc<Self>, image: Option<Arc<ImageCell>>) {
        if self.listeners.is_empty() && self.clients.is_empty() {
            return;
        }
        let mut hang_up = signal(SignalKind::hangup())
            .inspect_err(
                |error| warn!(%error, "cannot install the SIGHUP handler; SIGHUP will not reload certificates"),
            )
            .ok();
        let mut images = image.as_ref().map(|image| image.subscribe());
        // The current image may already name other stores than the properties file.
        images.iter_mut().for_each(watch::Receiver::mark_changed);
        for (name, tls) in &self.listeners {
            certificate_problems(&self.config, name, tls).iter().for_each(|problem| warn!("{problem}"));
        }
        let mut before = self.look(None);
        loop {
            let is_told = timeout(LOOK_INTERVAL, async {
                tokio::select! {
                    () = received(&mut hang_up) => true,
                    () = changed(&mut images) => false,
                }
            });
            if is_told.await == Ok(true) {
                before.clear();
            }
            let image = image.as_ref().map(|image| image.load().image);
            before = may_block(|| {
                let now = self.look(image.as_deref());
                self.renew(&before, &now);
                now
            });
            sleep(LOOK_PAUSE).await;
        }
    }
}

async fn received(signal: &mut Option<Signal>) {
    match signal {
        Some(signal) => drop(signal.recv().await),
        None => std::future::pending().await,
    }
}

async fn changed(images: &mut Option<watch::Receiver<Published>>) {
    if let Some(images) = images
        && images.changed().await.is_ok()
    {
        return;
    }
    std::future::pending().await
}

fn tell(listener: &str, whom: &str, renewed: Result<(), TlsError>) {
    match renewed {
        Ok(()) => info!(listener, "reloaded the keystore and truststore; new {whom} use them"),
        Err(problem) => error!(
            listener,
            "cannot load the changed keystore or truststore; {whom} keep using the previous ones: {problem}"
        ),
    }
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{
        Dialect,
        records::{ConfigRecord, MetadataRecord},
    };

    use super::*;

    /// The value that a listener uses for a dynamic config, on a node whose properties file has a config provider.
    fn in_force(key: &str, value: &str) -> Option<String> {
        let provider = "org.apache.kafka.common.config.provider.EnvVarConfigProvider";
        let overrides = [("config.providers", "env"), ("config.providers.env.class", provider)];
        let (config, _) =
            KafkaConfig::default_combined(&overrides.map(|(key, value)| (key.to_owned(), value.to_owned()))).unwrap();
        let record = ConfigRecord {
            resource_type: ConfigResourceType::Broker as i8,
            resource_name: config.node_id.to_string(),
            name: format!("listener.name.external.{key}"),
            value: Some(value.to_owned()),
        };
        let image = Image::from_records(Dialect::ZOOKEEPER, &[MetadataRecord::Config(record).into()]).unwrap();
        let certificates = Certificates { config: Arc::new(config), listeners: Vec::new(), clients: Vec::new() };
        certificates.keys("EXTERNAL", Some(&image)).get(key).map(str::to_owned)
    }

    /// CVE-2024-31141: anyone who could set a config could read files and environment variables through a config provider.
    #[test]
    fn no_provider_fills_in_what_a_request_has_set() {
        assert_eq!(in_force("ssl.keystore.location", "${env:PATH}").as_deref(), Some("${env:PATH}"));
    }

    /// CVE-2025-27817: anyone who could set these configs could make the process read files and contact other hosts.
    #[test]
    fn no_request_names_an_identity_provider() {
        for key in ["sasl.oauthbearer.jwks.endpoint.url", "sasl.oauthbearer.token.endpoint.url"] {
            assert_eq!(in_force(key, "file:///none"), None);
        }
    }

    #[test]
    fn a_running_cluster_changes_stores_and_nothing_else() {
        let configs =
            ["ssl.keystore.location", "ssl.principal.mapping.rules", "ssl.client.auth", "ssl.allow.dn.changes"];
        let configs: ConfigMap =
            configs.iter().map(|key| (format!("listener.name.external.{key}"), "x".to_owned())).collect();
        let changed = stores_of("EXTERNAL", &configs);
        assert_eq!(changed, [("listener.name.external.ssl.keystore.location".to_owned(), Secret::new("x"))]);
        assert_eq!(stores_of("INTERNAL", &configs), []);
    }

    #[tokio::test]
    async fn a_certificate_that_is_refused_is_not_shown_to_other_nodes() {
        use kedge_security::tls::for_test::{Authority, stores};
        let directory = tempfile::tempdir().unwrap();
        let authority = Authority::new(directory.path(), "ca");
        let [old, new] = ["node", "another"].map(|name| {
            let store = authority.sign(name, &format!("/CN={name}"), "DNS:localhost");
            stores(Some(&store), &authority.pem(), "ssl.client.auth=required")
        });
        let (listener, client) = (ServerTls::new(&old, false, true).unwrap(), ClientTls::new(&old).unwrap());
        let certificates = Certificates {
            config: Arc::new(KafkaConfig::default_combined(&[]).unwrap().0),
            listeners: vec![("SSL".to_owned(), listener.clone())],
            clients: vec![("SSL".to_owned(), client.clone())],
        };
        certificates.renew(&Looks::new(), &Looks::from([("SSL".to_owned(), (new, Vec::new()))]));
        let (near, far) = tokio::io::duplex(1 << 16);
        let (accepted, _connected) = tokio::join!(listener.accept(far), client.connect("localhost", near));
        assert_eq!(accepted.unwrap().1.as_deref(), Some("CN=node"));
    }
}
