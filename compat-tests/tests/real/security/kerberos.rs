//! Clients, nodes and ZooKeeper authenticate only with Kerberos, from one JAAS file, as is usual beside Hadoop. One broker runs Apache
//! Kafka, and the cluster migrates after the first tickets have expired. `KEDGE_BIN` must be built with the feature `kerberos`.

use std::process::Command;

use kedge_harness::{
    SOON,
    builder::{ClusterBuilder, Route},
    cluster::{CHROOT, Shape, with_all},
    secured::{ACL_AUTHORIZER, Credentials},
    wait_for,
};
use kedge_real_parts::{
    ClassPath, KafkaConfig, KedgeProcess, ManagedProcess, Properties, TestSite, ZooKeeperEnsemble, ZooKeeperVersion,
};

const MODULE: &str = "com.sun.security.auth.module.Krb5LoginModule required";
/// For MIT's programs alone: Kedge learns of the realm as Kafka does.
const MIT: &str = "set -e; export PATH=$PATH:/usr/sbin KRB5_CONFIG=$PWD/krb5.conf KRB5_KDC_PROFILE=$PWD/krb5.conf KRB5CCNAME=$PWD/tickets";
const PRINCIPALS: &str = r#"
kdb5_util create -s -P master
for principal in kafka/localhost zookeeper/localhost Alice-app mallory; do
    kadmin.local addprinc -randkey $principal
    kadmin.local ktadd -k ${principal%/*}.keytab $principal
done
kadmin.local modprinc -maxlife 40s kafka/localhost
"#;

fn mit(site: &TestSite, script: &str) -> String {
    site.shell(&format!("{MIT}; {script}"), "").unwrap().success().unwrap()
}

fn start_kdc(site: &TestSite) -> ManagedProcess {
    let (directory, address) = (site.directory().display(), format!("127.0.0.1:{}", site.next_port()));
    let profile = format!(
        "[libdefaults]\ndefault_realm = ACME\ndns_lookup_kdc = false\ndns_lookup_realm = false\n[logging]\nkdc = STDERR\n\
         [realms]\nACME = {{\nkdc = {address}\nkdc_listen = {address}\nkdc_tcp_listen = {address}\n\
         database_name = {directory}/principals\nkey_stash_file = {directory}/stash\n}}\n"
    );
    std::fs::write(site.directory().join("krb5.conf"), profile).unwrap();
    mit(site, PRINCIPALS);
    let mut command = Command::new("sh");
    command.args(["-c", &format!("{MIT}; exec krb5kdc -n")]).current_dir(site.directory());
    let mut kdc = ManagedProcess::spawn(site, "kdc", command).unwrap();
    kdc.wait_for_log_line(&["commencing operation"], SOON).unwrap();
    kdc
}

/// What every node has. No mechanism is named: it is the default.
fn secured() -> Properties {
    Properties::new()
        .with("listener.security.protocol.map", "SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT")
        .with("inter.broker.listener.name", "SASL_PLAINTEXT")
        .with("sasl.kerberos.service.name", "kafka")
        .with("sasl.kerberos.principal.to.local.rules", "RULE:[1:$1@$0](.*-app@ACME)s/-app@.*///L,DEFAULT")
        .with("zookeeper.set.acl", true)
        .with("authorizer.class.name", ACL_AUTHORIZER)
        .with("super.users", "User:kafka")
}

#[test]
fn a_cluster_with_only_kerberos_is_served_and_migrates() {
    let site = TestSite::new("kerberos").unwrap();
    let files = Credentials::new(&site);
    let mut kdc = start_kdc(&site);
    let with_keytab = |keytab: &str, principal: &str| {
        format!(
            "{MODULE} useKeyTab=true storeKey=true keyTab=\"{}.keytab\" principal=\"{principal}@ACME\";",
            files.path(keytab)
        )
    };
    let node = with_keytab("kafka", "kafka/localhost");
    let realm = format!("-Djava.security.krb5.conf={}", files.path("krb5.conf"));
    let jaas = files.write("jaas.conf", format!("KafkaServer {{ {node} }};\nClient {{ {node} }};"));
    site.set_variable("JAVA_TOOL_OPTIONS", &realm);
    site.set_variable("KAFKA_OPTS", &format!("{realm} -Djava.security.auth.login.config={jaas}"));
    site.set_variable("KRB5RCACHEDIR", &files.path(""));

    let server = format!("Server {{ {} }};", with_keytab("zookeeper", "zookeeper/localhost"));
    let zookeeper =
        ZooKeeperEnsemble::start_with_logins(&site, ZooKeeperVersion::V3_9_5, &server, &Properties::new()).unwrap();
    let connect = zookeeper.connect_string(CHROOT);
    let listening =
        |config: KafkaConfig| config.with("listeners", format!("SASL_PLAINTEXT://localhost:{}", site.next_port()));
    let shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 1 };
    let mut subject = ClusterBuilder::new(&site, Route::Separate, shape)
        .zookeeper(zookeeper)
        .properties(&secured())
        .each_broker(listening)
        .prepare();
    mit(&site, "kinit -k -t kafka.keytab -c first kafka/localhost");
    let bootstrap = subject.cluster.bootstrap();
    let client = |jaas: &str| {
        let client = Properties::new().with("security.protocol", "SASL_PLAINTEXT");
        client.with("sasl.kerberos.service.name", "kafka").with("sasl.jaas.config", jaas)
    };
    let with_cache =
        |cache: &str| client(&format!("{MODULE} useTicketCache=true ticketCache=\"{}\";", files.path(cache)));
    let admin = |line: &str| files.tool_with(&bootstrap, &client(&node), line).success().unwrap();
    admin("topics --create --topic orders");
    admin("acls --add --allow-principal User:alice --producer --consumer --topic orders --topic both --group *");

    let alice = files.write("client.properties", client(&with_keytab("Alice-app", "Alice-app")));
    let java = files.java_client();
    for version in [ClassPath::Kafka3_9_2, ClassPath::Kafka2_0_0] {
        let told = java.run(version, ["round-trip", &bootstrap, "orders", &alice], SOON);
        assert_eq!(told.unwrap().success().unwrap(), "ok\n");
    }
    let new_tickets =
        || mit(&site, "kinit -k -t Alice-app.keytab Alice-app; kinit -k -t mallory.keytab -c mallory mallory");
    new_tickets();
    let kcat =
        format!("kcat -b {bootstrap} -X security.protocol=SASL_PLAINTEXT -X sasl.kerberos.min.time.before.relogin=0");
    // As a Kafka 0.11 client, which sends its SASL tokens without a Kafka request header.
    let old = mit(&site, &format!("{kcat} -X api.version.request=false -X broker.version.fallback=0.10.0 -L"));
    assert!(old.contains("topic \"orders\""), "{old}");
    let listed = |cache: &str| files.tool_with(&bootstrap, &with_cache(cache), "topics --list");
    let rights_hold = || {
        assert_eq!(["tickets", "mallory"].map(|cache| listed(cache).success().unwrap()), ["orders\n", "\n"]);
        assert_eq!(mit(&site, &format!("{kcat} -C -e -t orders")).lines().count(), 2);
    };
    rights_hold();

    // Each broker follows the other, so a record is acknowledged only when both have it.
    let apache = with_all(KafkaConfig::zookeeper_broker(&site, 2, &connect).unwrap(), &secured());
    // ZooKeeper's Java client spins on a ticket of less than a minute.
    mit(&site, "kadmin.local modprinc -maxlife 1h kafka/localhost");
    let mut apache = listening(apache).start().unwrap();
    mit(&site, "kadmin.local modprinc -maxlife 40s kafka/localhost");
    admin("topics --create --topic both --replica-assignment 1:2,2:1 --config min.insync.replicas=2");
    mit(&site, &format!("for p in 0 1; do echo $p | {kcat} -P -t both -p $p -X acks=all; done"));
    admin("topics --delete --topic both");
    let zookeeper = subject.cluster.zookeeper.as_mut().unwrap();
    zookeeper.wait_until_gone(&format!("{CHROOT}/brokers/topics/both"), SOON).unwrap();
    apache.stop().unwrap();
    let owners = zookeeper.shell(&["getAcl", &format!("{CHROOT}/brokers/topics/orders")]).unwrap().success().unwrap();
    assert!(owners.contains("'sasl,'kafka/localhost@ACME"), "{owners}");

    wait_for("the end of the first tickets", || {
        let told = listed("first").stdout;
        if told.contains("expired") { Ok(()) } else { Err(told) }
    });
    zookeeper.kill_server(0);
    zookeeper.restart_server(0).unwrap();
    subject.authenticate_with(files.write("client.properties", client(&node)).as_ref());
    subject.forward();
    subject.back();
    subject.forward();
    subject.finalize();
    new_tickets();
    rights_hold();
    // A client that has a ticket can authenticate while the KDC hangs.
    kdc.pause();
    rights_hold();
    kdc.resume();

    let broker = &mut subject.cluster.brokers[0];
    broker.stop();
    let wrong = with_keytab("mallory", "kafka/localhost");
    let file =
        broker.config.clone().with("listener.name.sasl_plaintext.gssapi.sasl.jaas.config", wrong).write().unwrap();
    for command in [&["server"][..], &["server", "--check-config"]] {
        let told = KedgeProcess::run(&site, command.iter().copied().chain(file.to_str()), SOON).unwrap();
        assert!(
            format!("{}{}", told.stdout, told.stderr).contains("a key for kafka/localhost@ACME from keytab"),
            "{told:?}"
        );
    }
}
