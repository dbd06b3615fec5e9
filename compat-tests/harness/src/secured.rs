//! Shared parts of the secured test clusters: certificates, an identity provider, credentials, and real clients that use them.

use std::process::Command;

use kedge_real_parts::{
    ClassPath, GoClient, JavaProgram, KafkaConfig, KedgeProcess, Parts, Properties, Python, TestSite, ToolOutput,
};

use super::SOON;
use crate::{cluster::with_all, load::client_source};

pub const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
pub const SCRAM: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required";
pub const BEARER: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required";
pub const DIGEST: &str = "org.apache.zookeeper.server.auth.DigestLoginModule required";
pub const STANDARD_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
pub const ACL_AUTHORIZER: &str = "kafka.security.authorizer.AclAuthorizer";
/// Every password in these tests contains this word, so that one search finds any leaked password.
pub const PLANTED: &str = "planted";
pub const STORE_PASSWORD: &str = "planted-store";
const KEY_PASSWORD: &str = "planted-key";

const AUTHORITY: &str = r#"
openssl req -x509 $EC -days 30 -subj /CN=ca -addext keyUsage=keyCertSign -keyout ca.key -out ca.pem
"$KEYTOOL" -importcert -noprompt -alias ca -file ca.pem -keystore trust.jks -storetype JKS -storepass $STORE
"#;

/// Signs a certificate. The arguments are name, subject, days and alternative names.
const SIGNED: &str = r#"
printf 'subjectAltName=%s\nauthorityKeyIdentifier=keyid\n' $4 > $1.names
openssl req $EC -subj "$2" -keyout $1.key -out $1.csr
openssl x509 -req -in $1.csr -CA ca.pem -CAkey ca.key -days $3 -extfile $1.names -out $1.crt
cat $1.key $1.crt ca.pem > $1.pem
openssl pkcs12 -export -in $1.crt -inkey $1.key -certfile ca.pem -name $1 -passout pass:$STORE -out new.p12
mv new.p12 $1.p12
"#;

/// Creates a keystore with keytool, by the steps in Kafka's documentation.
const BY_KEYTOOL: &str = r#"
store="-keystore node.jks -storetype JKS -storepass $STORE -keypass $KEY -alias node"
"$KEYTOOL" $store -genkeypair -keyalg RSA -keysize 2048 -dname CN=node,O=Acme
"$KEYTOOL" $store -certreq -file jks.csr
openssl x509 -req -in jks.csr -CA ca.pem -CAkey ca.key -days 30 -extfile node.names | cat - ca.pem > jks.crt
"$KEYTOOL" $store -importcert -noprompt -file jks.crt
"#;

/// A key pair of an identity provider, its public half as a key set, and a token for alice.
const PROVIDER: &str = r#"
import base64, json, pathlib, subprocess, sys, time
directory = pathlib.Path(sys.argv[1])
run = lambda *args, **more: subprocess.run(["openssl", *args], check=True, capture_output=True, **more).stdout
text = lambda data: base64.urlsafe_b64encode(data).rstrip(b"=").decode()
key = directory / "provider.pem"
run("genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048", "-out", str(key))
modulus = bytes.fromhex(run("rsa", "-in", str(key), "-noout", "-modulus").decode().strip().removeprefix("Modulus="))
keys = {"keys": [{"kty": "RSA", "kid": "one", "use": "sig", "alg": "RS256", "n": text(modulus), "e": "AQAB"}]}
(directory / "keys.json").write_text(json.dumps(keys))
now = int(time.time())
parts = [{"alg": "RS256", "kid": "one"}, {"sub": "alice", "scope": "kafka", "iat": now, "exp": now + 3600}]
signed = ".".join(text(json.dumps(part).encode()) for part in parts)
signature = run("dgst", "-sha256", "-sign", str(key), input=signed.encode())
(directory / "token").write_text(f"{signed}.{text(signature)}")
"#;

/// How a client authenticates.
#[derive(Clone, Copy, Debug)]
pub enum Login<'a> {
    /// Mechanism, name and password.
    Password(&'a str, &'a str, &'a str),
    /// Id and HMAC of a delegation token.
    Token(&'a str, &'a str),
    /// A token of an identity provider.
    Bearer(&'a str),
    /// The certificate that [`Credentials::sign`] created with this name.
    Certificate(&'a str),
}

impl Login<'_> {
    /// The login in the format that the Go and Python clients take.
    fn words(self) -> String {
        match self {
            Login::Password(mechanism, name, password) => format!("SASL_SSL {mechanism} {name} {password}"),
            Login::Token(id, hmac) => format!("SASL_SSL TOKEN {id} {hmac}"),
            Login::Bearer(token) => format!("SASL_SSL OAUTHBEARER - {token}"),
            Login::Certificate(name) => format!("SSL - {name} -"),
        }
    }
}

/// The protocol between the nodes of a secured cluster. They authenticate with PLAIN.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Security {
    SaslPlaintext,
    SaslSsl,
}

/// The settings that secure the listener `NODES` between brokers, and the controller listener.
pub(crate) struct NodeSecurity {
    security: Security,
    credentials: Credentials,
}

impl NodeSecurity {
    const LOGIN: &str = r#"username="node" password="planted-hare""#;

    pub(crate) fn new(site: &TestSite, security: Security) -> NodeSecurity {
        NodeSecurity { security, credentials: Credentials::new(site) }
    }

    fn protocol(&self) -> &'static str {
        match self.security {
            Security::SaslPlaintext => "SASL_PLAINTEXT",
            Security::SaslSsl => "SASL_SSL",
        }
    }

    fn stores(&self) -> Properties {
        if self.security == Security::SaslPlaintext { Properties::new() } else { self.credentials.stores_of("node") }
    }

    /// Without `has_controllers`, Kedge derives the controller listener from `NODES`.
    pub(crate) fn secure_broker(&self, config: KafkaConfig, has_controllers: bool) -> KafkaConfig {
        let listeners =
            format!("PLAINTEXT://{},NODES://127.0.0.1:{}", config.bootstrap(), self.credentials.site.next_port());
        let config = config.with("listeners", listeners);
        self.secure(config, if has_controllers { &["NODES", "CONTROLLER"] } else { &["NODES"] })
    }

    pub(crate) fn secure_controller(&self, config: KafkaConfig) -> KafkaConfig {
        // Only the controller of a migration connects to the brokers.
        let is_migrating = config.properties().get("zookeeper.connect").is_some();
        self.secure(config, if is_migrating { &["NODES", "CONTROLLER"] } else { &["CONTROLLER"] })
    }

    fn secure(&self, config: KafkaConfig, listeners: &[&str]) -> KafkaConfig {
        let protocols: Vec<String> = listeners.iter().map(|name| format!("{name}:{}", self.protocol())).collect();
        let mut config = with_all(config, &self.stores())
            .with("listener.security.protocol.map", format!("PLAINTEXT:PLAINTEXT,{}", protocols.join(",")));
        for listener in listeners {
            let (name_key, mechanism_key) = match *listener {
                "NODES" => ("inter.broker.listener.name", "sasl.mechanism.inter.broker.protocol"),
                _ => ("controller.listener.names", "sasl.mechanism.controller.protocol"),
            };
            config = config.with(name_key, listener);
            let key = |key: &str| format!("listener.name.{}.{key}", listener.to_lowercase());
            config = (config.with(mechanism_key, "PLAIN").with(&key("sasl.enabled.mechanisms"), "PLAIN"))
                .with(&key("plain.sasl.jaas.config"), format!(r#"{PLAIN} {} user_node="planted-hare";"#, Self::LOGIN));
        }
        config
    }

    /// The properties of a command that connects as a node does.
    pub(crate) fn client_file(&self) -> String {
        let client = (self.stores().with("security.protocol", self.protocol()))
            .with("sasl.mechanism", "PLAIN")
            .with("sasl.jaas.config", format!("{PLAIN} {};", Self::LOGIN));
        self.credentials.write("client.properties", client)
    }
}

/// The files of a CA (`ca.pem`, `trust.jks`), of the nodes' certificate (`node.*`) and of an identity provider, in a test's directory.
pub struct Credentials {
    site: TestSite,
    /// The token that the identity provider issued to alice.
    pub bearer_token: String,
}

impl Credentials {
    pub fn new(site: &TestSite) -> Credentials {
        let mut made = Credentials { site: site.clone(), bearer_token: String::new() };
        made.shell(AUTHORITY, &[]);
        made.sign("node", "/O=Acme/CN=node", 20);
        made.shell("python3 -c \"$1\" .", &[PROVIDER]);
        made.bearer_token = std::fs::read_to_string(made.path("token")).unwrap();
        made
    }

    fn shell(&self, script: &str, args: &[&str]) {
        let mut command = Command::new("sh");
        command.args(["-ec", script, "sh"]).args(args).current_dir(self.site.directory());
        command.env("KEYTOOL", Parts::locate().unwrap().javac().with_file_name("keytool"));
        command.env("EC", "-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes");
        let made = command.env("STORE", STORE_PASSWORD).env("KEY", KEY_PASSWORD).output().unwrap();
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&[made.stdout, made.stderr].concat()));
    }

    pub fn path(&self, file: &str) -> String {
        self.site.directory().join(file).display().to_string()
    }

    /// Writes a file into a new directory, and returns its path.
    pub fn write(&self, name: &str, text: impl ToString) -> String {
        let path = self.site.unique_directory("file").unwrap().join(name);
        std::fs::write(&path, text.to_string()).unwrap();
        path.display().to_string()
    }

    /// Creates `NAME.key`, `NAME.crt`, `NAME.pem` and `NAME.p12`. The certificate of `node` is for localhost, any other for `NAME.example`.
    pub fn sign(&self, name: &str, subject: &str, days: i32) {
        // Kafka 2.0's Java client checks the host name from a reverse lookup.
        let hosts =
            if name == "node" { "IP:127.0.0.1,DNS:localhost".to_owned() } else { format!("DNS:{name}.example") };
        self.sign_for(&hosts, name, subject, days);
    }

    /// As [`Self::sign`], with these alternative names in OpenSSL's format.
    pub fn sign_for(&self, hosts: &str, name: &str, subject: &str, days: i32) {
        self.shell(SIGNED, &[name, subject, &days.to_string(), hosts]);
    }

    fn trust(&self) -> Properties {
        Properties::new()
            .with("ssl.truststore.location", self.path("trust.jks"))
            .with("ssl.truststore.password", STORE_PASSWORD)
    }

    /// The keystore and truststore settings for a certificate. The store type stays Kafka's default, JKS, although the keystore is PKCS12.
    pub fn stores_of(&self, name: &str) -> Properties {
        self.trust()
            .with("ssl.keystore.location", self.path(&format!("{name}.p12")))
            .with("ssl.keystore.password", STORE_PASSWORD)
    }

    /// As [`Self::stores_of`] for the nodes, with a keystore that keytool creates. The key has its own password.
    pub fn stores_by_keytool(&self) -> Properties {
        self.shell(BY_KEYTOOL, &[]);
        self.stores_of("node")
            .with("ssl.keystore.location", self.path("node.jks"))
            .with("ssl.key.password", KEY_PASSWORD)
    }

    /// The properties of a listener that offers PLAIN, SCRAM and OAUTHBEARER. `plain` has the options of the PLAIN login module.
    pub fn every_mechanism(&self, listener: &str, plain: &str) -> Properties {
        let validator = "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler";
        let key = |key: &str| format!("listener.name.{listener}.{key}");
        Properties::new()
            .with(&key("sasl.enabled.mechanisms"), "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER")
            .with(&key("plain.sasl.jaas.config"), format!("{PLAIN} {plain};"))
            .with(&key("scram-sha-256.sasl.jaas.config"), format!("{SCRAM};"))
            .with(&key("scram-sha-512.sasl.jaas.config"), format!("{SCRAM};"))
            .with(&key("oauthbearer.sasl.jaas.config"), format!("{BEARER};"))
            .with(&key("oauthbearer.sasl.server.callback.handler.class"), validator)
            .with("sasl.oauthbearer.jwks.endpoint.url", format!("file://{}", self.path("keys.json")))
    }

    /// Gives a ZooKeeper-mode broker an authorizer and the inter-broker listener `SECURE`, on which the super user `node` authenticates
    /// with PLAIN over TLS. Its first listener stays open for the test's own requests.
    pub fn secure_broker(&self, config: KafkaConfig) -> KafkaConfig {
        let login = format!(r#"{PLAIN} user_node="planted-hare" {};"#, NodeSecurity::LOGIN);
        let listeners = format!("PLAINTEXT://{},SECURE://127.0.0.1:{}", config.bootstrap(), self.site.next_port());
        with_all(config, &self.stores_of("node"))
            .with("listeners", listeners)
            .with("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL")
            .with("authorizer.class.name", ACL_AUTHORIZER)
            .with("super.users", "User:node;User:ANONYMOUS")
            .with("inter.broker.listener.name", "SECURE")
            .with("sasl.mechanism.inter.broker.protocol", "PLAIN")
            .with("listener.name.secure.sasl.enabled.mechanisms", "PLAIN")
            .with("listener.name.secure.plain.sasl.jaas.config", login)
    }

    /// Passes this JAAS file through `KAFKA_OPTS` to every node that is started from now on.
    pub fn use_jaas_file(&self, text: &str) {
        let file = self.write("jaas.conf", text);
        self.site.set_variable("KAFKA_OPTS", &format!("-Djava.security.auth.login.config={file}"));
    }

    /// The properties of a Java client or a tool, over TLS.
    pub fn client(&self, login: Login<'_>) -> Properties {
        let by = |mechanism: &str, jaas: String| {
            let sasl = self.trust().with("security.protocol", "SASL_SSL");
            sasl.with("sasl.mechanism", mechanism).with("sasl.jaas.config", jaas)
        };
        match login {
            Login::Password(mechanism, name, password) => {
                let module = if mechanism == "PLAIN" { PLAIN } else { SCRAM };
                by(mechanism, format!("{module} username=\"{name}\" password=\"{password}\";"))
            }
            Login::Token(id, hmac) => {
                by("SCRAM-SHA-512", format!("{SCRAM} username=\"{id}\" password=\"{hmac}\" tokenauth=\"true\";"))
            }
            Login::Bearer(token) => {
                let handler = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler";
                by("OAUTHBEARER", format!("{BEARER} token=\"{token}\";"))
                    .with("sasl.login.callback.handler.class", handler)
                    .with("sasl.oauthbearer.token.endpoint.url", format!("file://{}", self.write("token", token)))
            }
            Login::Certificate(name) => self.stores_of(name).with("security.protocol", "SSL"),
        }
    }

    /// [`Self::client`] in a file.
    pub fn client_file(&self, login: Login<'_>) -> String {
        self.write("client.properties", self.client(login))
    }

    /// Runs one of Kedge's tools with these client properties. `line` is split into arguments at spaces.
    pub fn tool_with(&self, bootstrap: &str, client: &Properties, line: &str) -> ToolOutput {
        let file = self.write("client.properties", client);
        let args = line.split(' ').chain(["--bootstrap-server", bootstrap, "--command-config", &file]);
        KedgeProcess::run(&self.site, args, SOON).unwrap()
    }

    /// Runs a tool, asserts that it succeeds, and returns its output.
    pub fn tool(&self, bootstrap: &str, login: Login<'_>, line: &str) -> String {
        self.tool_with(bootstrap, &self.client(login), line).success().unwrap()
    }

    /// Id and HMAC of a new delegation token.
    pub fn delegation_token(&self, bootstrap: &str, owner: Login<'_>) -> (String, String) {
        let table = self.tool(bootstrap, owner, "delegation-tokens --create --max-life-time-period -1");
        let row: Vec<&str> = table.trim_end().lines().last().unwrap().split_whitespace().collect();
        (row[0].to_owned(), row[1].to_owned())
    }

    /// `LogIn.java`, compiled.
    pub fn java_client(&self) -> JavaProgram {
        JavaProgram::compile(&self.site, &client_source("LogIn.java")).unwrap()
    }

    /// Asserts that franz-go can write and read a record with each login.
    pub fn go_client_works(&self, bootstrap: &str, topic: &str, logins: &[Login<'_>]) {
        let place = [bootstrap.to_owned(), topic.to_owned(), self.path("")];
        let told = GoClient::run(&self.site, place.into_iter().chain(logins.iter().map(|it| it.words())), SOON);
        assert_eq!(told.unwrap().success().unwrap(), "ok\n".repeat(logins.len()), "franz-go");
    }

    /// What librdkafka and aiokafka report for a login, which is given as `PROTOCOL MECHANISM NAME PASSWORD`.
    pub fn told_by_python(&self, bootstrap: &str, topic: &str, login: &str) -> String {
        let args = [bootstrap, topic, &self.path(""), login];
        Python::run(&self.site, &client_source("log_in.py"), args, SOON).unwrap().success().unwrap()
    }

    /// Java 3.9 and 2.0, franz-go, librdkafka and aiokafka must each write and read a record with every login that they support.
    pub fn every_client_works(&self, bootstrap: &str, topic: &str, logins: &[Login<'_>]) {
        let java = self.java_client();
        let files: Vec<String> = logins.iter().map(|login| self.client_file(*login)).collect();
        for version in [ClassPath::Kafka3_9_2, ClassPath::Kafka2_0_0] {
            let args = ["round-trip", bootstrap, topic].into_iter().chain(files.iter().map(String::as_str));
            let told = java.run(version, args, SOON).unwrap().success().unwrap();
            assert_eq!(told, "ok\n".repeat(logins.len()), "{}", version.name());
        }
        self.go_client_works(bootstrap, topic, logins);
        for login in logins.iter().filter(|login| !matches!(login, Login::Token(..))) {
            assert_eq!(self.told_by_python(bootstrap, topic, &login.words()), "librdkafka\naiokafka\n", "{login:?}");
            if let Login::Password(mechanism, name, password) = login {
                // kcat uses Debian's librdkafka. Versions before 2.6.1 repeat the client nonce in SCRAM.
                let kcat = format!(
                    "kcat -L -m 30 -b {bootstrap} -X security.protocol=SASL_SSL -X ssl.ca.location=ca.pem \
                     -X sasl.mechanism={mechanism} -X sasl.username={name} -X sasl.password={password}"
                );
                assert!(self.site.shell(&kcat, "").unwrap().success().unwrap().contains(topic));
            }
        }
    }
}
