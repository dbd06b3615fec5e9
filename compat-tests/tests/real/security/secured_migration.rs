//! ACLs, SCRAM users, quotas and delegation tokens that Apache Kafka's tools created survive a migration and a rollback.

use kedge_harness::{
    SOON,
    builder::{ClusterBuilder, Route},
    cluster::{CHROOT, Shape},
    guard::{Guard, Login, wait_for_right},
    migration::MigrationCluster,
    secured::{ACL_AUTHORIZER, PLAIN},
    tools::run_tool,
    wait_for,
};
use kedge_real_parts::{ClassPath, JavaTool, Properties, TestSite, ZooKeeperEnsemble, ZooKeeperVersion};

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 1 };
/// As Apache Kafka 3.9.2 writes a token; only a broker's API makes one.
const TOKEN: &str = r#"{"issueTimestamp":1000,"renewers":["User%3Ar1"],"tokenRequester":"User%3Aad%3Amin","tokenId":"tok-1","owner":"User%3Aal%20ice","expiryTimestamp":9000000000000,"maxTimestamp":9000000000000,"version":3}"#;

/// Runs Apache Kafka's `kafka-acls.sh` directly on the ZooKeeper at `connect`.
fn apache_acls(site: &TestSite, connect: &str, line: &str) -> String {
    let line = format!("--authorizer-properties zookeeper.connect={connect} {line}");
    JavaTool::new(site, "kafka.admin.AclCommand").args(line.split(' ')).run().unwrap().success().unwrap()
}

#[test]
fn acls_users_quotas_and_tokens_survive_every_step() {
    let site = TestSite::new("secured_migration").unwrap();
    let subject = MigrationCluster::prepare(&site, SHAPE, &Properties::new());
    let zookeeper = subject.cluster.zookeeper.as_ref().expect("it runs");
    let connect = zookeeper.connect_string(CHROOT);
    let token_path = format!("{CHROOT}/delegation_token/tokens/tok-1");
    let acls = |line: &str| apache_acls(&site, &connect, line);
    let configs = |args: &[&str]| {
        let tool = JavaTool::new(&site, "kafka.admin.ConfigCommand").of_version(ClassPath::Kafka2_0_0);
        tool.args(["--zookeeper", &connect]).args(args.iter().copied()).run().unwrap().success().unwrap()
    };
    acls("--add --allow-principal User:ann --deny-principal User:mallory --operation Read --topic orders");
    acls("--add --allow-principal User:bob --producer --topic ord --resource-pattern-type prefixed");
    let credential = "SCRAM-SHA-256=[iterations=8192,password=tiger],SCRAM-SHA-512=[password=tiger]";
    configs(&["--alter", "--add-config", credential, "--entity-type", "users", "--entity-name", "al ice"]);
    let rate = "producer_byte_rate=1048576,request_percentage=12.5";
    configs(&["--alter", "--add-config", rate, "--entity-type", "users", "--entity-name", "al ice"]);
    configs(&["--alter", "--add-config", "consumer_byte_rate=1024", "--entity-type", "clients", "--entity-default"]);
    zookeeper.shell(&["create", &token_path, TOKEN]).unwrap().success().unwrap();

    // What the tools print from ZooKeeper, in any order.
    let seen = || {
        let listed = [
            acls("--list"),
            configs(&["--describe", "--entity-type", "users"]),
            configs(&["--describe", "--entity-type", "clients"]),
            zookeeper.znode(&token_path).unwrap().unwrap_or_default(),
        ];
        let mut words: Vec<String> =
            listed.iter().flat_map(|text| text.split([',', '\n'])).map(|word| word.trim().to_owned()).collect();
        words.sort();
        words.join("\n")
    };
    let before = seen();
    for word in ["User:mallory", "permissionType=DENY", "producer_byte_rate=1048576", "iterations=8192", "tok-1"] {
        assert!(before.contains(word), "{word} is not in\n{before}");
    }
    let equal = || {
        let proof = subject.wait_until_equal();
        ["acls", "quotas", "scram-users", "delegation-tokens"]
            .map(|class| proof["classes"][class]["kraft_count"].as_u64())
    };
    subject.forward();
    assert_eq!(equal(), [Some(5), Some(3), Some(2), Some(1)]);
    assert_eq!(seen(), before);
    subject.back();
    assert_eq!(seen(), before);
    // An ACL that is removed between two migrations does not return with the second.
    acls("--remove --force --allow-principal User:ann --operation Read --topic orders");
    let without = seen();
    assert!(without != before && !without.contains("User:ann") && without.contains("User:mallory"), "{without}");
    subject.forward();
    assert_eq!(equal(), [Some(4), Some(3), Some(2), Some(1)]);
    assert_eq!(seen(), without);
}

const ACL_PLACE: &str = "authorizer.zookeeper.url";
const ANN: Login = Login { user: "ann", password: "a" };
const MALLORY: Login = Login { user: "mallory", password: "m" };

/// A cluster that is open wherever it misses an ACL.
fn with_acls_at(site: &TestSite, url: &str) -> MigrationCluster {
    let keys = Properties::new()
        .with("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT")
        .with("sasl.enabled.mechanisms", "PLAIN")
        .with("listener.name.clients.plain.sasl.jaas.config", format!("{PLAIN} user_ann=a user_mallory=m;"))
        .with("authorizer.class.name", ACL_AUTHORIZER)
        .with("allow.everyone.if.no.acl.found", true)
        .with("super.users", "User:ANONYMOUS")
        .with(ACL_PLACE, url);
    ClusterBuilder::new(site, Route::Separate, SHAPE)
        .properties(&keys)
        .each_broker(|config| {
            let plain = config.properties().get("listeners").unwrap().to_owned();
            config.with("listeners", format!("{plain},CLIENTS://127.0.0.1:{}", site.next_port()))
        })
        .prepare()
}

/// Apache Kafka's own migration copies the ACLs of `zookeeper.connect`, where there are none.
#[test]
fn acls_in_another_ensemble_are_in_force_and_go_along() {
    let site = TestSite::new("acls_apart").unwrap();
    let mut apart = ZooKeeperEnsemble::start(&site, 1, ZooKeeperVersion::V3_9_5).unwrap();
    let url = apart.connect_string("/acls");
    let apache = |line: &str| apache_acls(&site, &url, line);
    apache("--add --deny-principal User:mallory --topic orders");
    let mut subject = with_acls_at(&site, &url);
    let bootstrap = subject.cluster.bootstrap();
    let kedge = |line: &str| run_tool(&site, &bootstrap, line);
    kedge("topics --create --topic orders");
    let broker = [subject.cluster.brokers[0].address_of("CLIENTS")];
    let guard = Guard::begin(&broker, "orders", &[(MALLORY, false)]);
    let of_ann = "--allow-principal User:ann --topic ord --resource-pattern-type prefixed";

    apart.server_process(0).unwrap().pause();
    kedge("topics --create --topic while-it-hangs");
    apart.restart_server(0).unwrap();
    apache(&format!("--add {of_ann}"));
    wait_for_right(&broker, ANN, "orders", true);
    kedge("acls --add --allow-principal User:bob --group readers");
    assert_eq!(subject.preflight_finds(&[])["scanned"]["acls"], 3);

    let agreeing = subject.restart_controller(0, |config| config.without(ACL_PLACE));
    subject.preflight_finds(&["KM415"]);
    assert!(subject.try_order("start").unwrap_err().to_string().contains("KM415"));
    subject.restart_controller(0, |_| agreeing.clone());
    subject.forward();
    let (exit_code, proof) = subject.verify();
    assert_eq!((exit_code, proof["classes"]["acls"]["zookeeper_count"].as_u64()), (0, Some(3)), "{proof}");

    // The quorum works without that ensemble, and dual-write catches up later.
    apart.kill_server(0);
    kedge(&format!("acls --remove --force {of_ann}"));
    wait_for_right(&broker, ANN, "orders", false);
    apart.restart_server(0).unwrap();
    wait_for("both sides equal", || subject.verify().0 == 0);
    let own_tree = subject.cluster.zookeeper.as_ref().unwrap();
    assert_eq!(own_tree.children(&format!("{CHROOT}/kafka-acl")).unwrap(), None);

    // Verification fails on a controller that has lost this setting since the migration began.
    subject.restart_controller(0, |config| config.without(ACL_PLACE));
    wait_for("verify says KM415", || subject.command("verify", &[]).stdout.contains("KM415"));
    subject.restart_controller(0, |_| agreeing);
    wait_for("the rollback", || subject.try_order("rollback"));
    subject.wait_for_state(&["prepared"], SOON, |_| ());
    subject.wait_until_brokers_are(false, SOON);
    let listed = apache("--list");
    assert!(listed.contains("User:mallory") && listed.contains("User:bob") && !listed.contains("User:ann"), "{listed}");
    wait_for_right(&broker, ANN, "orders", false);
    apache(&format!("--add {of_ann}"));
    wait_for_right(&broker, ANN, "orders", true);
    assert!(guard.end() > 0);
}
