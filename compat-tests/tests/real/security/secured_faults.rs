//! A secured node explains its failures, keeps serving while other connections never authenticate, and never prints a secret.

use std::{
    fmt::Write,
    path::{Path, PathBuf},
};

use kedge_harness::{
    Kedge, SOON,
    builder::{ClusterBuilder, Route},
    cluster::{CHROOT, Shape, started, with_all},
    load::client_source,
    secured::{Credentials, Login, PLAIN, PLANTED, SCRAM, STORE_PASSWORD},
    wait_for,
};
use kedge_real_parts::{
    JavaTool, KafkaConfig, KedgeProcess, ManagedProcess, Properties, Python, TEST_CLUSTER_ID, TestSite,
    ZooKeeperEnsemble, ZooKeeperVersion,
};

const ALICE: Login = Login::Password("PLAIN", "alice", "planted-alice");
const ALICE_BY_SCRAM: Login = Login::Password("SCRAM-SHA-256", "alice", "planted-scram");
const PLAIN_USERS: &str = "user_alice=\"planted-alice\"";
/// `{"alg":"none"}` and `{"sub":"alice","iat":1,"exp":4000000000}`.
const UNSIGNED: &str = "eyJhbGciOiJub25lIn0.eyJzdWIiOiJhbGljZSIsImlhdCI6MSwiZXhwIjo0MDAwMDAwMDAwfQ.";

/// One node, formatted, with a listener of each kind. The certificate of OLD has expired, that of OTHER is for another host.
fn node(site: &TestSite, credentials: &Credentials) -> KafkaConfig {
    credentials.sign("old", "/CN=old", -1);
    credentials.sign("other", "/CN=other", 30);
    let config = KafkaConfig::kraft_combined(site, 1).unwrap();
    let more = ["CLIENTS", "SSL", "OLD", "OTHER"].map(|name| format!("{name}://127.0.0.1:{}", site.next_port()));
    let listeners = format!("{},{}", config.properties().get("listeners").unwrap(), more.join(","));
    let config =
        with_all(config, &credentials.stores_of("node").merged(&credentials.every_mechanism("clients", PLAIN_USERS)))
            .with("listeners", listeners)
            .with(
                "listener.security.protocol.map",
                "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:SASL_SSL,SSL:SSL,OLD:SSL,OTHER:SSL",
            )
            .with("listener.name.ssl.ssl.client.auth", "required")
            .with("listener.name.other.ssl.keystore.location", credentials.path("other.p12"))
            .with("listener.name.old.ssl.keystore.location", credentials.path("old.p12"));
    Kedge::format(
        site,
        &config,
        TEST_CLUSTER_ID,
        &["--add-scram", "SCRAM-SHA-256=[name=alice,password=planted-scram]"],
    );
    config
}

#[test]
fn a_tool_that_cannot_come_in_and_the_log_say_why() {
    let site = TestSite::new("secured_mistakes").unwrap();
    let credentials = Credentials::new(&site);
    let mut node = started(vec![Kedge::spawn_formatted(&site, node(&site, &credentials))]).remove(0);
    let [plain, clients, ssl, old, other] =
        ["PLAINTEXT", "CLIENTS", "SSL", "OLD", "OTHER"].map(|name| node.address_of(name));
    let client = |login| credentials.client(login);
    let known = client(Login::Certificate("node"));
    let wrong = |mechanism| client(Login::Password(mechanism, "alice", "planted-wrong"));
    let mut told = |address: &str, client: Properties, by_tool: &str, by_node: &str| {
        let mark = node.process.log_mark();
        let run = credentials.tool_with(address, &client, "topics --list");
        let text = format!("{}{}", run.stdout, run.stderr);
        assert!(run.exit_code() == Some(1) && text.contains(by_tool), "{by_tool}: {run:?}");
        node.process.wait_for_log_line_after(mark, &["connection closed", by_node], SOON).unwrap();
        text
    };
    for (address, client, by_tool, by_node) in [
        (&clients, wrong("PLAIN"), "Invalid username or password", "the password of user \"alice\" is wrong"),
        (&clients, wrong("SCRAM-SHA-256"), "invalid credentials", "the password of \"alice\" is wrong"),
        (&clients, client(Login::Bearer(UNSIGNED)), "invalid_token", "the token is unsigned"),
        (&ssl, Properties::new(), "the peer uses TLS", "plaintext on a TLS port"),
        (&clients, known.clone(), "security.protocol must be SASL_SSL", "is not enabled on this listener"),
        (&plain, known.clone(), "does not use TLS: security.protocol must be", "TLS on a plaintext port"),
        (&ssl, client(Login::Certificate("old")), "CertificateExpired", "certificate was rejected: it has expired"),
        (&old, known.clone(), "certificate was rejected: it has expired", "the peer rejected the local certificate"),
        (&other, known.clone(), "other.example, but the connection is to 127.0.0.1", "the peer rejected the local"),
    ] {
        let text = told(address, client, by_tool, by_node);
        assert!(text.contains("failed authentication") && !text.contains("Timed out"), "it tried on: {text}");
    }
    let with_sasl = credentials.tool_with(&ssl, &known.clone().merged(&client(ALICE)), "topics --list");
    assert!(with_sasl.stdout.contains("does not use SASL: security.protocol must be SSL"), "{with_sasl:?}");
    // Without a truststore of its own, a tool uses that of the JVM.
    let file = credentials.write("jvm.properties", client(ALICE).without("ssl.truststore.location"));
    let kedge = KedgeProcess::binary().unwrap();
    let line = format!("{} topics --list --bootstrap-server {clients} --command-config {file}", kedge.display());
    assert!(site.shell(&line, "").unwrap().stdout.contains("not signed by a CA in the truststore"));
    let options = format!("KAFKA_OPTS=-Djavax.net.ssl.trustStore={}", credentials.path("trust.jks"));
    site.shell(&format!("{options} {line}"), "").unwrap().success().unwrap();
    // A broker that is down may come back, so it is tried for as long as the file says.
    node.stop();
    let run = credentials.tool_with(&plain, &known.with("default.api.timeout.ms", 3_000), "topics --list");
    assert!((1..=3).any(|left| run.stderr.contains(&format!("trying for another {left} s"))), "{run:?}");
}

#[test]
fn a_node_with_a_broken_file_does_not_start_and_says_why() {
    const JAAS: &str = "listener.name.clients.plain.sasl.jaas.config";
    let site = TestSite::new("secured_broken").unwrap();
    let credentials = Credentials::new(&site);
    let config = node(&site, &credentials);
    let cases = [
        (JAAS, format!("{PLAIN} {PLAIN_USERS}"), "a semicolon is missing"),
        (JAAS, format!("{PLAIN} user_alice=planted with planted blanks;"), "not in quotes"),
        // As in a JAAS file, without backslashes.
        (JAAS, format!("{PLAIN}\n  username=\"a\" password=\"planted-a\"\n  {PLAIN_USERS};"), "a semicolon is missing"),
        ("ssl.keystore.location", credentials.path("none.p12"), "none.p12: No such file or directory"),
        ("ssl.keystore.location", credentials.path("keys.json"), "is not in JKS, PKCS12 or PEM format"),
        // The next line, which is the password's, becomes a part of this one.
        ("ssl.keystore.location", credentials.path("node.p12\\"), "the line ends with a backslash"),
        ("ssl.keystore.password", "planted-wrong".to_owned(), "the password is wrong"),
    ];
    let mut faults = Vec::new();
    for (key, value, sentence) in cases {
        let file = config.clone().with(key, &value).write().unwrap().display().to_string();
        for args in [&["server", &file][..], &["server", "--check-config", &file]] {
            let run = KedgeProcess::run(&site, args, SOON).unwrap();
            let told = format!("{}{}", run.stdout, run.stderr);
            if run.status.success() || !told.contains(sentence) {
                faults.push(format!("{args:?} with {key}={value} does not end by {sentence:?}:\n{told}"));
            }
            faults.extend(told.lines().filter(|line| line.contains(PLANTED)).map(str::to_owned));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

#[test]
fn a_thousand_that_stop_in_a_handshake_hold_up_nobody_and_are_gone_after_30_seconds() {
    let site = TestSite::new("secured_stalled").unwrap();
    let credentials = Credentials::new(&site);
    let node = started(vec![Kedge::spawn_formatted(&site, node(&site, &credentials))]).remove(0);
    let address = node.address_of("CLIENTS");
    credentials.tool(&address, ALICE, "topics --create --topic orders");
    let open = || node.metric("kafka_server_socket_server_metrics_connection_count{listener=\"CLIENTS\"}");

    let stall = Python::command(&client_source("stall.py"), [&address, &credentials.path("ca.pem"), "alice", "1000"]);
    let mut stall = ManagedProcess::spawn(&site, "stall", stall.unwrap()).unwrap();
    stall.wait_for_log_line(&["all wait"], SOON).unwrap();
    credentials.go_client_works(&address, "orders", &[ALICE, ALICE_BY_SCRAM]);
    assert!(open() >= 1000.0, "others were served only when no more than {} waited", open());

    let kept = stall.wait_for_log_line(&["kept for"], SOON).unwrap();
    let seconds: Vec<u32> = kept.split(' ').filter_map(|word| word.parse().ok()).collect();
    assert!(matches!(seconds[..], [30..40, 30..40]), "{kept}");
    wait_for("end of all connections", || open() == 0.0);
    let told = ["no TLS handshake within 30s", "the client did not authenticate within 30s"];
    assert_eq!(told.map(|reason| node.process.log_lines(&[reason]).unwrap().len()), [600, 400]);
}

/// A secret in every key that can hold one: in the file itself, in a JAAS file, and with each provider.
fn planted(site: &TestSite, credentials: &Credentials) -> Properties {
    credentials.use_jaas_file(&format!(
        "KafkaServer {{ {PLAIN} username=\"node\" password=\"planted-node\" user_node=\"planted-node\" {PLAIN_USERS}; {SCRAM}; }};\n\
         Client {{ org.apache.zookeeper.server.auth.DigestLoginModule required username=\"kafka\" password=\"planted-zk\"; }};"
    ));
    site.set_variable("TOKEN_KEY", "planted-environment");
    let file = credentials.write("secrets.properties", format!("store={STORE_PASSWORD}"));
    let in_directory = credentials.write("encoder", "planted-encoder").replace("/encoder", ":encoder");
    let inline = |file: &str| std::fs::read_to_string(credentials.path(file)).unwrap().replace('\n', " ");
    let class = |name: &str| format!("org.apache.kafka.common.config.provider.{name}ConfigProvider");
    credentials
        .stores_of("node")
        .merged(&credentials.every_mechanism("clients", PLAIN_USERS))
        .with("listener.security.protocol.map", "CLIENTS:SASL_SSL,BROKERS:SASL_SSL,CONTROLLER:SASL_SSL")
        .with("inter.broker.listener.name", "BROKERS")
        .with("sasl.enabled.mechanisms", "PLAIN")
        .with("sasl.mechanism.inter.broker.protocol", "PLAIN")
        .with("sasl.mechanism.controller.protocol", "PLAIN")
        .with("config.providers", "file,dir,env")
        .with("config.providers.file.class", class("File"))
        .with("config.providers.dir.class", class("Directory"))
        .with("config.providers.env.class", class("EnvVar"))
        .with("ssl.keystore.password", format!("${{file:{file}:store}}"))
        .with("password.encoder.secret", format!("${{dir:{in_directory}}}"))
        .with("delegation.token.secret.key", "${env:TOKEN_KEY}")
        .with("delegation.token.master.key", "planted-master")
        .with("password.encoder.old.secret", "planted-old")
        .with("ssl.key.password", STORE_PASSWORD)
        .with("sasl.jaas.config", format!("{PLAIN} password=\"planted-bare\";"))
        .with("zookeeper.ssl.keystore.password", "planted-zookeeper-keys")
        .with("zookeeper.ssl.truststore.password", "planted-zookeeper-trust")
        .with("listener.name.brokers.ssl.keystore.location", "")
        .with("listener.name.brokers.ssl.keystore.key", inline("node.key"))
        .with("listener.name.brokers.ssl.keystore.certificate.chain", inline("node.crt"))
        .with("metadata.log.max.record.bytes.between.snapshots", 1_000)
}

fn files_in(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path())
}

/// Passwords among a broker's dynamic configs, as Apache's tool writes them before the broker's first start.
fn plant_in_zookeeper(site: &TestSite, zookeeper: &ZooKeeperEnsemble) {
    zookeeper.shell(&["create", CHROOT]).unwrap().success().unwrap();
    let configs = format!(
        "password.encoder.secret=planted-encoder,listener.name.clients.ssl.keystore.password={STORE_PASSWORD},\
         listener.name.clients.ssl.truststore.password={STORE_PASSWORD}"
    );
    let args = ["--zookeeper", &zookeeper.connect_string(CHROOT), "--alter", "--broker", "1", "--add-config", &configs];
    JavaTool::new(site, "kafka.admin.ConfigCommand").args(args).run().unwrap().success().unwrap();
}

/// What the controller's log and snapshots hold, as `dump-log` prints it.
fn dumps(site: &TestSite, controller: &Kedge) -> [String; 2] {
    let directory = controller.config.log_dir().join("__cluster_metadata-0");
    ["log", "checkpoint"].map(|ending| {
        wait_for(format!("a password's record in a .{ending}"), || {
            let files = files_in(&directory).filter(|file| file.extension().is_some_and(|it| it == ending));
            let files = files.map(|file| file.display().to_string()).collect::<Vec<_>>().join(",");
            let run = KedgeProcess::run(site, ["dump-log", "--cluster-metadata-decoder", "--files", &files], SOON);
            run.unwrap().success().ok().filter(|dump| dump.contains("ssl.keystore.password"))
        })
    })
}

/// On ZooKeeper, during a migration, on the quorum, and after a rollback.
#[test]
fn no_secret_is_printed() {
    let site = TestSite::new("secured_secrets").unwrap();
    let credentials = Credentials::new(&site);
    let jaas = "Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_kafka=\"planted-zk\"; };";
    let zookeeper =
        ZooKeeperEnsemble::start_with_logins(&site, ZooKeeperVersion::V3_9_5, jaas, &Properties::new()).unwrap();
    plant_in_zookeeper(&site, &zookeeper);
    site.set_variable("KEDGE_LOG", "trace,kafka.request.logger=trace,zookeeper_async=trace");
    let shape = Shape { n_zookeeper_servers: 1, n_controllers: 2, n_brokers: 1 };
    let mut subject = ClusterBuilder::new(&site, Route::Separate, shape)
        .zookeeper(zookeeper)
        // There is no authorizer, so only a super user may tell the broker where to authenticate.
        .properties(&planted(&site, &credentials).with("super.users", "User:alice"))
        .each_broker(|config| {
            let listeners = format!("BROKERS://{},CLIENTS://127.0.0.1:{}", config.bootstrap(), site.next_port());
            config.with("listeners", listeners)
        })
        .prepare();
    subject.authenticate_with(Path::new(&credentials.client_file(ALICE)));
    let bootstrap = subject.cluster.brokers[0].address_of("CLIENTS");
    let private_key = std::fs::read_to_string(credentials.path("node.key")).unwrap().lines().nth(2).unwrap().to_owned();
    // Also search for the password as Rust prints a byte slice.
    let as_numbers = format!("{:?}", PLANTED.as_bytes()).replace(['[', ']'], "");
    let mut secrets = vec![PLANTED.to_owned(), as_numbers, private_key, credentials.bearer_token.clone()];
    let mut printed = Vec::new();
    let mut work = |phase: &str| {
        let mut tool = |login: Login<'_>, line: &str, exit_code| {
            let run = credentials.tool_with(&bootstrap, &credentials.client(login), line);
            assert_eq!(run.exit_code(), Some(exit_code), "{line}: {run:?}");
            printed.push((format!("{phase}: {line}"), format!("{}{}", run.stdout, run.stderr)));
            run.stdout
        };
        tool(ALICE, "configs --alter --user alice --add-config SCRAM-SHA-256=[password=planted-scram]", 0);
        tool(ALICE, "configs --alter --user alice --add-config SCRAM-SHA-256=[pasword=planted-scram]", 1);
        tool(ALICE, &format!("configs --alter --broker 1 --add-config plugin.clientSecret=planted-{phase}"), 0);
        tool(ALICE, "configs --alter --broker 1 --add-config listener.name.clients.ssl.key.password=planted-new", 0);
        tool(ALICE, "configs --alter --broker 1 --add-config listener.name.clients.ssl.keystore.key=planted-new", 0);
        tool(ALICE, "configs --alter --broker 1 --add-config ssl.keystore.key=planted-new", 1);
        tool(Login::Password("PLAIN", "alice", "planted-wrong"), "topics --list", 1);
        let (id, hmac) = credentials.delegation_token(&bootstrap, ALICE);
        tool(Login::Token(&id, &hmac), "configs --describe --user alice", 0);
        tool(Login::Bearer(&credentials.bearer_token), "configs --describe --broker 1", 0);
        let all = tool(ALICE_BY_SCRAM, "configs --describe --all --broker 1", 0);
        assert!(all.contains("listener.name.clients.ssl.keystore.password=null sensitive=true"), "{all}");
        secrets.push(hmac);
    };
    work("zookeeper");
    subject.forward();
    work("quorum");
    printed.push(("verify".to_owned(), subject.verify().1.to_string()));
    printed.push(("status".to_owned(), subject.status().unwrap().document().to_string()));
    printed.extend(dumps(&site, &subject.cluster.controllers[0]).map(|dump| ("dump-log".to_owned(), dump)));
    subject.back();
    for node in subject.cluster.brokers.iter().chain(&subject.cluster.controllers) {
        let (name, file) = (node.config.name(), node.config.write().unwrap().display().to_string());
        let checked = KedgeProcess::run(&site, ["server", "--check-config", &file], SOON).unwrap();
        assert!(checked.stdout.contains("ssl.key.password=[hidden]"), "{checked:?}");
        printed.push((format!("--check-config of {name}"), checked.stdout + &checked.stderr));
        let metrics = node.metrics();
        assert!(metrics.contains("kedge_tls_certificate_expiry_days"), "{name}: {metrics}");
        printed.push((format!("metrics of {name}"), metrics));
        let log = std::fs::read_to_string(node.process.log()).unwrap();
        assert!(log.contains("DEBUG"), "{name} is not verbose");
        printed.push((format!("log of {name}"), log));
    }
    let mut found = String::new();
    for (place, text) in &printed {
        for line in text.lines().filter(|line| secrets.iter().any(|secret| line.contains(secret))) {
            writeln!(found, "{place}: {line:.300}").unwrap();
        }
    }
    assert!(found.is_empty(), "{found}");
}
