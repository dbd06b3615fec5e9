//! A secured cluster migrates to KRaft under load, rolls back and migrates again. A denied user is never allowed, and an allowed user is
//! never denied. An ACL that is added or removed meanwhile takes effect on every broker, and survives the next step.
//!
//! Every connection is authenticated and uses TLS. Nodes use SCRAM to brokers, certificates to controllers, and DIGEST-MD5 to ZooKeeper.

use std::{path::Path, time::Duration};

use kedge_harness::{
    SOON,
    builder::{ClusterBuilder, Route},
    cluster::{CHROOT, FIRST_CONTROLLER_ID, Shape, with_all},
    guard::{Guard, Login, wait_for_right},
    load::{Library, Load},
    migration::MigrationCluster,
    secured::{self, ACL_AUTHORIZER, Credentials, DIGEST, PLAIN, SCRAM, STORE_PASSWORD},
    wait_for,
};
use kedge_real_parts::{JavaTool, KedgeProcess, Properties, TestSite, ToolOutput, ZooKeeperEnsemble, ZooKeeperVersion};
use serde_json::json;

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 3 };
const TOPIC: &str = "orders";
const RECORDS_A_PHASE: usize = 300;
/// An ACL holds on every broker after this; `docs/security.md` promises it.
const RULE_SPREADS_WITHIN: Duration = Duration::from_secs(5);

const ALICE: Login = Login { user: "alice", password: "alice-secret" };
const CAROL: Login = Login { user: "carol", password: "carol-secret" };
const MALLORY: Login = Login { user: "mallory", password: "mallory-secret" };
const ADMIN: secured::Login<'_> = secured::Login::Password("SCRAM-SHA-512", "admin", "admin-secret");

const ENCODER_SECRET: &str = "of-all-nodes";
const SUPER_USERS: &str = "User:admin;User:CN=admin;User:node;User:CN=controller";

/// A secured ZooKeeper, and the files of those who use it.
struct Operator {
    site: TestSite,
    credentials: Credentials,
    /// Its port for TLS, and the chroot.
    connect: String,
}

impl Operator {
    fn begin(site: &TestSite) -> (Operator, ZooKeeperEnsemble) {
        let credentials = Credentials::new(site);
        for name in ["admin", "carol"] {
            credentials.sign(name, &format!("/CN={name}"), 20);
        }
        // Only a certificate that is signed as `node` has this machine's host name.
        for (store, name, days) in
            [("broker", "broker", 20), ("renewed", "broker", 29), ("controller", "controller", 20)]
        {
            credentials.sign("node", &format!("/CN={name}"), days);
            std::fs::copy(credentials.path("node.p12"), credentials.path(&format!("{store}.p12"))).unwrap();
        }
        let port = site.next_port();
        let tls = Properties::new()
            .with("secureClientPort", port)
            .with("secureClientPortAddress", "127.0.0.1")
            .with("serverCnxnFactory", "org.apache.zookeeper.server.NettyServerCnxnFactory")
            .with("ssl.keyStore.location", credentials.path("node.p12"))
            .with("ssl.keyStore.password", STORE_PASSWORD)
            .with("ssl.trustStore.location", credentials.path("ca.pem"))
            .with("ssl.clientAuth", "want");
        let users = format!("Server {{ {DIGEST} user_kafka=\"tiger\"; }};");
        let zookeeper = ZooKeeperEnsemble::start_with_logins(site, ZooKeeperVersion::V3_9_5, &users, &tls).unwrap();
        (Operator { site: site.clone(), credentials, connect: format!("127.0.0.1:{port}{CHROOT}") }, zookeeper)
    }

    fn zookeeper_tls(&self) -> Properties {
        Properties::new()
            .with("zookeeper.ssl.client.enable", true)
            .with("zookeeper.ssl.truststore.location", self.credentials.path("trust.jks"))
            .with("zookeeper.ssl.truststore.password", STORE_PASSWORD)
    }

    fn users_in_zookeeper(&self, line: &str) -> ToolOutput {
        let file = self.credentials.write("zookeeper.properties", self.zookeeper_tls());
        let place = ["configs", "--zookeeper", &self.connect, "--zk-tls-config-file", &file, "--entity-type", "users"];
        KedgeProcess::run(&self.site, place.into_iter().chain(line.split(' ')), SOON).unwrap()
    }

    /// Users by Kedge's tool, and by Apache's a key store for broker 1 whose password it encodes.
    fn fill_before_the_first_broker(&self, zookeeper: &ZooKeeperEnsemble) {
        let jaas = format!("Client {{ {DIGEST} username=\"kafka\" password=\"tiger\"; }};");
        let options = format!("-Djava.security.auth.login.config={}", self.credentials.write("jaas.conf", jaas));
        self.site.set_variable("KAFKA_OPTS", &options);
        for user in ["node", "admin"] {
            let line = format!("--alter --entity-name {user} --add-config SCRAM-SHA-512=[password={user}-secret]");
            let told = self.users_in_zookeeper(&line).success().unwrap();
            assert_eq!(told, format!("Completed updating config for entity: user-principal '{user}'.\n"));
        }
        let told = self.users_in_zookeeper("--describe --entity-name node").success().unwrap();
        assert_eq!(told, "Configs for user-principal 'node' are SCRAM-SHA-512=iterations=4096\n");
        let (key, store) = ("listener.name.nodes.ssl.keystore", self.credentials.path("renewed.p12"));
        let line = format!(
            "--zookeeper {} --alter --entity-type brokers --entity-name 1 \
             --add-config {key}.location={store},{key}.password={STORE_PASSWORD},password.encoder.secret={ENCODER_SECRET}",
            zookeeper.connect_string(CHROOT)
        );
        let mut tool = JavaTool::new(&self.site, "kafka.admin.ConfigCommand").args(line.split(' ')).command().unwrap();
        let output = tool.env("JAVA_TOOL_OPTIONS", options).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }

    /// The listener for nodes is not the brokers' first.
    fn start_nodes(&self, zookeeper: ZooKeeperEnsemble) -> MigrationCluster {
        let users = [ALICE, CAROL, MALLORY].map(|login| format!("user_{}=\"{}\"", login.user, login.password));
        let keys = (self.credentials.stores_of("controller").merged(&self.zookeeper_tls()))
            .with("zookeeper.connect", &self.connect)
            .with("zookeeper.ssl.keystore.location", self.credentials.path("node.p12"))
            .with("zookeeper.ssl.keystore.password", STORE_PASSWORD)
            .with("zookeeper.set.acl", true)
            .with("min.insync.replicas", 2)
            .with("listener.security.protocol.map", "CLIENTS:SASL_PLAINTEXT,NODES:SASL_SSL,CONTROLLER:SSL")
            .with("inter.broker.listener.name", "NODES")
            .with("sasl.enabled.mechanisms", "SCRAM-SHA-512")
            .with("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-512")
            .with(
                "listener.name.nodes.scram-sha-512.sasl.jaas.config",
                format!("{SCRAM} username=node password=\"node-secret\";"),
            )
            .with("listener.name.clients.sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256")
            .with("listener.name.clients.plain.sasl.jaas.config", format!("{PLAIN} {};", users.join(" ")))
            .with("listener.name.controller.ssl.client.auth", "required")
            .with("password.encoder.secret", ENCODER_SECRET)
            .with("delegation.token.secret.key", "signs-tokens")
            .with("authorizer.class.name", ACL_AUTHORIZER)
            .with("super.users", format!("{SUPER_USERS};User:CN=broker"));
        let mut subject = ClusterBuilder::new(&self.site, Route::Separate, SHAPE)
            .zookeeper(zookeeper)
            .properties(&keys)
            .each_broker(|config| {
                let listeners =
                    ["CLIENTS", "NODES"].map(|name| format!("{name}://127.0.0.1:{}", self.site.next_port()));
                // The brokers learn the voters from `start`, and have the token secret under its deprecated key.
                with_all(config, &self.credentials.stores_of("broker"))
                    .with("listeners", listeners.join(","))
                    .with("super.users", SUPER_USERS)
                    .with("delegation.token.master.key", "signs-tokens")
                    .without("delegation.token.secret.key")
                    .without("zookeeper.metadata.migration.enable")
                    .without("controller.quorum.voters")
            })
            .prepare();
        self.give_orders_as(&mut subject, "admin");
        subject
    }

    /// One file for controllers, brokers and ZooKeeper.
    fn give_orders_as(&self, subject: &mut MigrationCluster, certificate: &str) {
        let to_controllers = self.credentials.client(secured::Login::Certificate(certificate));
        let keys = self.credentials.client(ADMIN).merged(&to_controllers).merged(&self.zookeeper_tls());
        subject.authenticate_with(Path::new(&self.credentials.write("migrate.properties", keys)));
    }

    /// What is wrong in the file of a controller that is not even the active one.
    fn faults_of_files_are_said_before_the_start(&self, subject: &mut MigrationCluster) {
        subject.preflight_finds(&[]);
        let index = usize::from(subject.status().unwrap().node_id() == i64::from(FIRST_CONTROLLER_ID));
        let good = subject.restart_controller(index, |config| {
            (config.without("password.encoder.secret").with("super.users", SUPER_USERS))
                .with("listener.name.nodes.ssl.truststore.location", self.credentials.path("carol.crt"))
                .with("zookeeper.ssl.truststore.location", self.credentials.path("carol.crt"))
        });
        let codes = ["KM413", "KM414", "KM416"];
        let report = subject.preflight_finds(&codes).to_string();
        let controller =
            format!("controller {}", subject.cluster.controllers[index].config.properties().get("node.id").unwrap());
        for place in [
            format!("broker 2 at {controller} (User:CN=broker needs"),
            format!("password.encoder.secret, none: {controller}"),
            format!("{controller} at broker 3 ("),
            format!("{controller} at ZooKeeper ("),
        ] {
            assert!(report.contains(&place), "{place} is not in {report}");
        }
        let refusal = subject.try_order("start").unwrap_err().to_string();
        assert!(codes.iter().all(|code| refusal.contains(code)), "{refusal}");
        subject.restart_controller(index, |_| good);
        subject.preflight_finds(&[]);
    }

    /// Carol may read the status once the quorum has her ACL, and may never execute a command.
    fn orders_need_alter(&self, subject: &mut MigrationCluster, is_dual: bool) {
        self.give_orders_as(subject, "carol");
        let act = ["--execute", "--cluster", &subject.cluster_id];
        for (verb, args) in [("start", &act[..]), ("rollback", &act), ("finalize", &act), ("hold", &["why not"])] {
            let output = subject.command(verb, args);
            let told = format!("{}{}", output.stdout, output.stderr);
            assert!(told.contains("KM705") && told.contains("User:CN=carol"), "{verb}: {told}");
            assert_eq!(output.exit_code(), Some(if is_dual { 3 } else { 4 }), "{verb}: {told}");
        }
        self.give_orders_as(subject, "admin");
        assert_eq!(subject.status().unwrap().state(), if is_dual { "dual" } else { "prepared" });
    }

    fn wait_for_token(&self, brokers: &[String], (id, hmac): &(String, String), is_good: bool) {
        let file = self.credentials.client_file(secured::Login::Token(id, hmac));
        for broker in brokers {
            wait_for(format!("token {id} is good at {broker}: {is_good}"), || {
                let args = ["topics", "--list", "--bootstrap-server", broker, "--command-config", &file];
                let mut tool = KedgeProcess::start(&self.site, "by-token", args, self.site.directory()).unwrap();
                tool.wait_for_log_line(&[if is_good { TOPIC } else { "invalid credentials" }], SOON)
            });
        }
    }

    /// Of what tools, brokers and the mirror wrote, a stranger reads no secret and changes nothing; no password was ever there.
    fn assert_znodes_are_protected(&self, zookeeper: &ZooKeeperEnsemble) {
        for (verb, path) in [("get", "/config/users/node"), ("get", "/config/users/dora"), ("delete", "/migration")] {
            let output = zookeeper.shell(&[verb, &format!("{CHROOT}{path}")]).unwrap();
            assert!(output.stderr.contains("Insufficient permission"), "{verb} {path}: {output:?}");
        }
        let log = std::fs::read(self.credentials.path("zookeeper-1/data/version-2/log.1")).unwrap();
        let log = String::from_utf8_lossy(&log);
        assert!(log.matches("encryptedPassword:").count() > 1 && !log.contains(STORE_PASSWORD));
    }
}

/// In Apache Kafka's own migration, two authorizers decide at once, so that brokers answer differently, and a revoked token stays valid.
#[test]
fn every_acl_holds_while_a_secured_cluster_migrates() {
    let site = TestSite::new("acls_during_migration").unwrap();
    let (operator, zookeeper) = Operator::begin(&site);
    operator.fill_before_the_first_broker(&zookeeper);
    let mut subject = operator.start_nodes(zookeeper);
    let [brokers, nodes] = ["CLIENTS", "NODES"]
        .map(|listener| subject.cluster.brokers.iter().map(|broker| broker.address_of(listener)).collect::<Vec<_>>());
    let kedge = |line: &str| operator.credentials.tool(&nodes[0], ADMIN, line);
    let rule_for_carol = |verb: &str| {
        kedge(&format!("acls {verb} --force --allow-principal User:carol --operation Describe --topic {TOPIC}"));
    };
    kedge(&format!("topics --create --topic {TOPIC} --partitions 6 --replication-factor 3"));
    kedge("configs --alter --user alice --add-config SCRAM-SHA-256=[password=alice-scram]");
    kedge(&format!("acls --add --allow-principal User:alice --producer --consumer --topic {TOPIC} --group *"));
    kedge("acls --add --allow-principal User:CN=carol --operation Describe --cluster");
    wait_for_right(&brokers, ALICE, TOPIC, true);
    let [kept, revoked] = [(); 2].map(|()| operator.credentials.delegation_token(&nodes[0], ADMIN));
    operator.faults_of_files_are_said_before_the_start(&mut subject);
    operator.orders_need_alter(&mut subject, false);

    let login = json!({
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "SCRAM-SHA-256",
        "sasl.username": "alice",
        "sasl.password": "alice-scram",
    });
    let mut load = Load::new(&site, &brokers.join(","), &[TOPIC.to_owned()]).with_settings(&login);
    load.add_producer(Library::Librdkafka, 100);
    load.add_group(Library::Librdkafka, "readers", 2);
    load.wait_for_more(RECORDS_A_PHASE, SOON);

    // Carol's ACL changes in each phase, and must still apply after the next step.
    let mut may_carol = false;
    let mut answers = 0;
    let steps = ["start", "rollback", "start", "finalize", "undo", "rollback", "start", "finalize"];
    for (number, step) in steps.into_iter().take(if cfg!(feature = "long") { 8 } else { 4 }).enumerate() {
        may_carol = !may_carol;
        rule_for_carol(if may_carol { "--add" } else { "--remove" });
        let took = wait_for_right(&brokers, CAROL, TOPIC, may_carol);
        assert!(took < RULE_SPREADS_WITHIN, "before {step}: {took:?}");
        let guard = Guard::begin(&brokers, TOPIC, &[(ALICE, true), (MALLORY, false), (CAROL, may_carol)]);
        match step {
            "start" => subject.forward(),
            "rollback" => subject.back(),
            "undo" => subject.undo(&format!("{}-undone", operator.connect)),
            _ => subject.finalize(),
        }
        if number == 0 {
            operator.wait_for_token(&nodes, &revoked, true);
            kedge(&format!("delegation-tokens --expire --expiry-time-period -1 --hmac {}", revoked.1));
            kedge("configs --alter --user dora --add-config SCRAM-SHA-256=[password=dora-scram]");
            // This makes dual-write rewrite the znode that holds the password.
            kedge("configs --alter --broker 1 --add-config log.retention.ms=999999999");
            operator.orders_need_alter(&mut subject, true);
            let refusal = operator.users_in_zookeeper("--alter --entity-name admin --delete-config SCRAM-SHA-512");
            assert!(refusal.stderr.contains("this cluster has a KRaft controller"), "{refusal:?}");
        }
        load.wait_for_more(RECORDS_A_PHASE, SOON);
        if step == "start" {
            let (exit_code, proof) = subject.verify();
            assert_eq!(
                (exit_code, proof["classes"]["delegation-tokens"]["kraft_count"].as_u64()),
                (0, Some(1)),
                "{proof}"
            );
        }
        operator.wait_for_token(&nodes, &kept, true);
        operator.wait_for_token(&nodes, &revoked, false);
        answers += guard.end();
    }
    operator.assert_znodes_are_protected(subject.cluster.zookeeper.as_ref().unwrap());
    subject.stop_zookeeper();
    rule_for_carol("--add");
    wait_for_right(&brokers, CAROL, TOPIC, true);
    load.wait_for_more(RECORDS_A_PHASE, SOON);
    load.stop_and_judge(SOON);
    println!("{answers} answers about permissions, all as they had to be");

    // The password has survived every step: it opens the keystore that only the dynamic config names.
    let first = &mut subject.cluster.brokers[0];
    first.stop();
    first.restart();
    let days = || first.metric("kedge_tls_certificate_expiry_days{listener=\"NODES\"}");
    wait_for("the renewed certificate", || days() > 25.0);
    assert!(!kedge("configs --describe --broker 1").contains(STORE_PASSWORD));
}
