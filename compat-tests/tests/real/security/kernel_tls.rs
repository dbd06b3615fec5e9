//! Real consumers are served through kernel TLS and `sendfile`. If this machine's kernel has no TLS support, the node runs on Debian's
//! kernel in an emulated machine.

use std::{path::Path, process::Command};

use kedge_harness::{
    Kedge, SOON,
    cluster::with_all,
    secured::{Credentials, Login},
    wait_for,
};
use kedge_real_parts::{JavaTool, KafkaConfig, KedgeProcess, ManagedProcess, Parts, TestSite, skipped};

const GUEST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/lib/guest.sh");
const RECORDS: usize = 3_000;

/// Starts the node anew in an emulated machine, on the same ports.
fn move_to_guest(site: &TestSite, node: &mut Kedge) {
    node.stop();
    let ports = [
        node.address_of("SSL"),
        node.address_of("CONTROLLER"),
        node.config.properties().get("kedge.admin.listen").unwrap().to_owned(),
    ];
    let [clients, controller, admin] = ports.map(|address| address.replace("127.0.0.1:", ""));
    let there = node
        .config
        .clone()
        .with("listeners", format!("SSL://0.0.0.0:{clients},CONTROLLER://127.0.0.1:{controller}"))
        .with("advertised.listeners", format!("SSL://127.0.0.1:{clients}"))
        .with("kedge.admin.listen", format!("0.0.0.0:{admin}"));
    let mut command = Command::new(GUEST);
    command.arg(site.directory()).arg(format!("{clients},{admin}")).arg(KedgeProcess::binary().unwrap());
    command.arg("server").arg(there.write().unwrap());
    node.process = ManagedProcess::spawn(site, "guest", command).unwrap();
    node.process.wait_for_log_line(&["Kafka Server started"], 3 * SOON).unwrap();
}

#[test]
fn consumers_get_the_same_records_whoever_encrypts() {
    let site = TestSite::new("kernel_tls").unwrap();
    let credentials = Credentials::new(&site);
    let config = KafkaConfig::kraft_combined(&site, 1).unwrap();
    let listeners = config.properties().get("listeners").unwrap().replace("PLAINTEXT://", "SSL://");
    let config = with_all(config, &credentials.stores_of("node"))
        .with("listeners", listeners)
        .with("listener.security.protocol.map", "SSL:SSL,CONTROLLER:PLAINTEXT")
        .with("inter.broker.listener.name", "SSL");
    let mut node = Kedge::start(&site, config);
    let bootstrap = node.bootstrap();
    let records: String = (0..RECORDS).map(|number| format!("{number:01000}\n")).collect();
    let kcat = format!("kcat -b {bootstrap} -t t -p 0 -X security.protocol=SSL -X ssl.ca.location=ca.pem");
    site.shell(&format!("{kcat} -P -X batch.size=50000"), &records).unwrap().success().unwrap();
    let librdkafka = || site.shell(&format!("{kcat} -C -e"), "").unwrap().success().unwrap();
    let java = |protocol: &str, suite: &str| {
        let client = credentials
            .client(Login::Certificate("node"))
            .with("ssl.enabled.protocols", protocol)
            .with("ssl.cipher.suites", suite);
        let args = [
            "--consumer.config",
            &credentials.write("client.properties", client),
            "--max-messages",
            &RECORDS.to_string(),
        ];
        JavaTool::console_consumer(&site, &bootstrap, "t").args(args).run().unwrap().success().unwrap()
    };

    assert!(librdkafka() == records);
    if !Path::new("/proc/net/tls_stat").exists() {
        assert_eq!(node.process.log_lines(&["kernel TLS is not available"]).unwrap().len(), 1);
        if !Parts::locate().unwrap().cache().join("guest").exists() {
            return skipped("the kernel's TLS", "this kernel has none, and Debian's was not fetched");
        }
        move_to_guest(&site, &mut node);
    }
    let by_sendfile = || node.metric("kedge_network_sendfile_bytes_total") as usize / records.len();
    let mut expected = by_sendfile();
    let mut check = |read: String, is_by_kernel: bool| {
        assert!(read == records, "{} of {} bytes", read.len(), records.len());
        expected += usize::from(is_by_kernel);
        wait_for(format!("all records {expected} times by sendfile"), || by_sendfile() == expected);
    };
    check(librdkafka(), true);
    check(java("TLSv1.3", "TLS_CHACHA20_POLY1305_SHA256"), false);
    check(java("TLSv1.3", "TLS_AES_128_GCM_SHA256"), true);
    check(java("TLSv1.2", "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"), true);

    // A Java client that requests a key update after 2 MiB reconnects, and misses no record.
    let limits = credentials.write("java.security", "jdk.tls.keyLimits=AES/GCM/NoPadding KeyUpdate 2^21");
    site.set_variable("JAVA_TOOL_OPTIONS", &format!("-Djava.security.properties={limits}"));
    assert!(java("TLSv1.3", "TLS_AES_128_GCM_SHA256") == records);
}
