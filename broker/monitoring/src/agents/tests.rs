//! The agents' settings, from the JVM options to the responses on a socket.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use kedge_security::tls::{ClientTls, for_test::keys};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    net::TcpStream,
};

use super::*;
use crate::{
    http::{self, Request, Response, RunningPort},
    test_node::registry,
};

/// Has one self-signed certificate under the alias `a`, with the password `tiger12`.
const STORES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../security/tests/stores");
const EXPORTER: &str = "jmx_prometheus_javaagent-1.0.1.jar=127.0.0.1:0:FILE";
const RULES: &str = "rules: [{pattern: LeaderCount, name: leaders}]\n";
const TLS: &str = "ssl: {keyStore: {filename: STORES/new.p12, password: '${SECRET}'}, certificate: {alias: A}}";
const USER: &str = "authentication: {basic: {username: monitor, password: tiger12}}";

struct Loaded {
    agents: Agents,
    file: tempfile::NamedTempFile,
}

fn load(agent: &str, contents: &str, admin_port: Option<u16>) -> Loaded {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, contents.replace("STORES", STORES)).unwrap();
    let options =
        format!("-javaagent:{agent}").replace("STORES", STORES).replace("FILE", file.path().to_str().unwrap());
    let variable = |name: &str| match name {
        "KAFKA_OPTS" => Some(options.clone()),
        "CLASSPATH" => Some(file.path().display().to_string()),
        "SECRET" => Some("tiger12".to_owned()),
        _ => None,
    };
    let clock: SharedClock = Arc::new(SystemClock);
    Loaded { agents: Agents::load(variable, admin_port, &registry(), &clock), file }
}

fn serve(agent: &str, contents: &str) -> RunningPort {
    let Loaded { agents, .. } = load(agent, contents, None);
    assert_eq!(agents.warnings, [""; 0]);
    http::start(agents.endpoints).unwrap()
}

#[derive(Clone, Copy)]
enum Client {
    Plain,
    Tls,
    WithCertificate,
}

async fn exchange(mut stream: impl AsyncRead + AsyncWrite + Unpin, path: &str, credentials: &str) -> String {
    let credentials = BASE64_STANDARD.encode(credentials);
    let request = format!("GET {path} HTTP/1.1\r\nConnection: close\r\nAuthorization: Basic {credentials}\r\n\r\n");
    let mut response = Vec::new();
    // A rejected certificate ends the connection.
    let _ = stream.write_all(request.as_bytes()).await;
    let _ = stream.read_to_end(&mut response).await;
    String::from_utf8(response).unwrap()
}

async fn get(port: &RunningPort, client: Client, path: &str, credentials: &str) -> String {
    let socket = TcpStream::connect(port.addresses[0]).await.unwrap();
    let own = match client {
        Client::Plain => return exchange(socket, path, credentials).await,
        Client::Tls => String::new(),
        Client::WithCertificate => format!("ssl.keystore.location={STORES}/new.p12\nssl.keystore.password=tiger12"),
    };
    let settings = format!("ssl.truststore.location={STORES}/a.crt\nssl.endpoint.identification.algorithm=\n{own}");
    let stream = ClientTls::new(&keys(&settings)).unwrap().connect("localhost", socket).await.unwrap();
    exchange(stream, path, credentials).await
}

async fn status(port: &RunningPort, client: Client, path: &str, credentials: &str) -> Option<u16> {
    get(port, client, path, credentials).await.split(' ').nth(1)?.parse().ok()
}

#[tokio::test]
async fn nothing_is_served_without_the_configured_tls_and_password() {
    let exporter = serve(EXPORTER, &format!("httpServer: {{{TLS}, {USER}}}"));
    let jolokia = serve(
        "jolokia-2.2.0.jar=port=0,config=FILE -Djolokia.user=monitor -Djolokia.protocol=https",
        "password=${env:SECRET}\nuser=other\nserverCert=STORES/a.crt\nserverKey=STORES/a.key\nbacklog=1",
    );
    for (port, path) in [(&exporter, "/metrics"), (&exporter, "/"), (&jolokia, "/jolokia/read/*:*")] {
        assert_eq!(status(port, Client::Plain, path, "monitor:tiger12").await, Some(400));
        for wrong in ["", "monitor:", "monitor:tiger1", "other:tiger12"] {
            assert_eq!(status(port, Client::Tls, path, wrong).await, Some(401), "{wrong}");
        }
        assert_eq!(status(port, Client::Tls, path, "monitor:tiger12").await, Some(200));
    }
}

#[tokio::test]
async fn mutual_tls_requires_a_certificate() {
    let exporter = serve(
        &format!("{EXPORTER} -Djavax.net.ssl.keyStore=STORES/old.p12 -Djavax.net.ssl.keyStorePassword=tiger12"),
        "httpServer: {ssl: {mutualTLS: true, trustStore: {filename: STORES/trust.jks, password: tiger12}}}",
    );
    let jolokia = serve(
        "jolokia.jar=port=0,protocol=https,keystore=STORES/new.p12,keystorePassword=tiger12,useSslClientAuthentication=true",
        "",
    );
    for (port, path) in [(&exporter, "/metrics"), (&jolokia, "/jolokia")] {
        assert_eq!(status(port, Client::Tls, path, "").await, None);
        assert_eq!(status(port, Client::WithCertificate, path, "").await, Some(200));
    }
}

/// The hashes were made with Python's hashlib.
#[tokio::test]
async fn passwords_can_be_hashed() {
    for hash in [
        "algorithm: SHA-1, passwordHash: 'a9ab36ff3cc0474015f7dc975d187878c3b8165'",
        "algorithm: PBKDF2WithHmacSHA256, iterations: 10, keyLength: 16, passwordHash: '08:95:41:94:3A:9F:5C:B3:8D:83:93:39:64:D9:86:16'",
    ] {
        let port =
            serve(EXPORTER, &format!("httpServer: {{authentication: {{basic: {{username: a, salt: s0, {hash}}}}}}}"));
        assert_eq!(status(&port, Client::Plain, "/metrics", "a:lion").await, Some(401));
        assert_eq!(status(&port, Client::Plain, "/metrics", "a:tiger12").await, Some(200));
    }
}

#[test]
fn settings_that_cannot_be_applied_give_a_warning_and_no_port() {
    let mut warnings = Vec::new();
    for (agent, contents) in [
        ("jmx_prometheus_javaagent-1.0.1.jar=FILE", ""),
        ("jmx_prometheus_javaagent-1.0.1.jar=127.0.0.1:0:FILE.missing", ""),
        (EXPORTER, &"#".repeat(2 << 20)),
        (EXPORTER, "rules:\n\t- pattern: tiger12"),
        (EXPORTER, "password: !!int tiger12"),
        (EXPORTER, "rules: [{pattern: a}, {pattern: '(a'}]"),
        (EXPORTER, "rules: [{name: a}]"),
        (EXPORTER, "includeObjectNames: [kafka]"),
        (EXPORTER, "httpServer: {authentication: {plugin: {class: Own}}}"),
        (EXPORTER, "httpServer: {authentication: }"),
        (EXPORTER, "httpServer: {authentication: {basic: {username: a, password: '${UNSET}'}}}"),
        (EXPORTER, &format!("httpserver: {{{USER}}}")),
        (EXPORTER, &format!("rules:\n- pattern: a\n  httpServer: {{{USER}}}")),
        (EXPORTER, "httpServer: {ssl: }"),
        (EXPORTER, "httpServer: {tls: {}}"),
        (EXPORTER, &format!("httpServer: {{{}}}", TLS.replace("alias: A", "alias: b"))),
        (EXPORTER, &format!("httpServer: {{{}}}", TLS.replace("${SECRET}", "tiger123"))),
        ("jolokia.jar=password=a,tiger12", ""),
        ("jolokia.jar=user=a", ""),
        ("jolokia.jar=password=tiger12", ""),
        ("jolokia.jar=config=FILE", "passwordtiger12"),
        ("jolokia.jar=protocol=https", ""),
        ("jolokia.jar=authMode=jaas", ""),
        ("jolokia.jar=config=FILE", "clientPrincipal.1=CN=a"),
        ("jolokia-2.6.0.jar -Djolokia.policyLocation=file:/policy.xml", ""),
        ("jolokia.jar -Djolokia.protocol=https", ""),
        ("jolokia.jar", "a JAR on the class path with jolokia-access.xml"),
    ] {
        let Loaded { agents, file } = load(agent, contents, None);
        assert!(agents.endpoints.is_empty() && agents.warnings.len() == 1, "{agents:?}");
        warnings.push(agents.warnings[0].replace(file.path().to_str().unwrap(), "FILE").replace(STORES, "STORES"));
    }
    assert!(!warnings.concat().contains("tiger"), "{warnings:#?}");
    insta::assert_snapshot!(warnings.join("\n"));
}

#[test]
fn a_policy_that_only_the_original_broker_could_see_keeps_jolokias_port_closed() {
    let clock: SharedClock = Arc::new(SystemClock);
    let load = |policy: &str| {
        let variable = |name: &str| match name {
            "KAFKA_OPTS" => Some("-javaagent:/none/jolokia.jar=port=0".to_owned()),
            "KEDGE_JOLOKIA_POLICY" => Some(policy.to_owned()),
            _ => None,
        };
        Agents::load(variable, None, &registry(), &clock)
    };
    let closed = load("/gone/site.jar");
    assert!(closed.endpoints.is_empty() && closed.warnings[0].contains("/gone/site.jar"), "{closed:?}");
    assert_eq!(load("").endpoints.len(), 1);
}

#[test]
fn a_rule_that_names_a_missing_group_gives_a_warning_at_startup() {
    let agents =
        load(EXPORTER, "rules: [{pattern: (a), name: $1}, {pattern: (b), name: b, labels: {c: $9}}]", None).agents;
    assert_eq!(agents.endpoints.len(), 1);
    assert!(matches!(&agents.warnings[..], [only] if only.contains("rules[1]")), "{agents:?}");
}

struct AdminPages;

#[async_trait::async_trait]
impl Service for AdminPages {
    fn has_path(&self, _path: &str) -> bool {
        true
    }

    async fn answer(self: Arc<Self>, _request: Request) -> Response {
        http::text(hyper::StatusCode::ACCEPTED, "")
    }
}

fn share_admin_port(admin_address: &str, contents: &str) -> RunningPort {
    let mut endpoints = load(EXPORTER, contents, Some(0)).agents.endpoints;
    let address = admin_address.parse().unwrap();
    endpoints.push(Endpoint {
        name: "admin",
        address,
        protection: Protection::default(),
        service: Arc::new(AdminPages),
    });
    http::start(endpoints).unwrap()
}

#[tokio::test]
async fn on_the_admin_port_each_endpoint_keeps_its_address_and_protection() {
    let port = share_admin_port("127.0.0.1:0", &format!("{RULES}httpServer: {{{TLS}, {USER}}}"));
    assert_eq!(status(&port, Client::Plain, "/readyz", "").await, Some(202));
    assert_eq!(status(&port, Client::Plain, "/metrics/", "").await, Some(400));
    let page = get(&port, Client::Tls, "/metrics", "monitor:tiger12").await;
    assert!(
        ["\nleaders 3.0\n", "\nkafka_leaders 3\n", "\nkedge_own 0.5\n"].iter().all(|line| page.contains(line)),
        "{page}"
    );

    let port = share_admin_port("127.0.0.2:0", RULES);
    assert_eq!(status(&port, Client::Plain, "/ui", "").await, Some(404));
    let port = share_admin_port("127.0.0.1:0", &format!("httpServer: {{{USER}}}\nrules: ["));
    assert_eq!(status(&port, Client::Plain, "/metrics", "").await, Some(503));
    let unreadable = share_admin_port("127.0.0.1:0", &"#".repeat(2 << 20));
    assert_eq!(status(&unreadable, Client::Plain, "/metrics", "").await, Some(503));
    let port = share_admin_port("127.0.0.1:0", "rules: [");
    assert_eq!(status(&port, Client::Plain, "/metrics", "").await, Some(202));
}

#[tokio::test]
async fn changed_rules_are_applied_and_broken_ones_are_not() {
    let Loaded { agents, file } = load(EXPORTER, &format!("\u{feff}{}", RULES.replace('\n', "\r\n")), None);
    let port = http::start(agents.endpoints).unwrap();
    let page = get(&port, Client::Plain, "/metrics", "").await;
    assert!(
        page.contains("\nleaders 3.0") && page.contains("\nkedge_own ") && !page.contains("kafka_leaders"),
        "{page}"
    );
    for (contents, failures) in [(RULES.replace("leaders", "led").as_str(), 0), ("rules: [", 1), ("rules: [", 1)] {
        std::fs::write(&file, contents).unwrap();
        let page =
            get(&port, Client::Plain, "/metrics?name%5B%5D=led&name[]=jmx_config_reload_failure_total", "").await;
        assert!(page.contains("\nled 3.0\n") && page.ends_with(&format!("failure_total {failures}\n")), "{page}");
    }
}
