//! A bundle of Apache Kafka at the level DEBUG, and of its migration while a run holds the locks.

use kedge_harness::{
    hooked::{APPROVE_ALL, RUN_TIME},
    wait_for,
};

use super::*;

#[test]
fn a_bundle_of_apache_kafka_and_of_its_migration_has_no_secret() {
    let subject = Subject::start(Program::ApacheKafka);
    let cluster = &subject.cluster;
    let (bundle, _) = bundle_from_all_sources(&subject, 2);
    bundle.assert_lacks("hosts/node-1", "the metrics", "without jmx_exporter");
    bundle.assert_has(&[
        ("hosts/node-1/state.json", "kafka_2.13-3.9.2.jar"),
        ("hosts/node-1/logs/server.log", "\tnum.io.threads = "),
        ("hosts/node-1/logs/stdout.log", "[lines left out: "),
    ]);

    // A run that is stopped keeps its locks for a minute.
    let mut run = cluster.start_run("--accept-downtime");
    let is_locked = || cluster.site.shell("flock -n -E 9 run*/node-1-*/lock true", "").unwrap().exit_code() == Some(9);
    run.wait_for_log_line(&["kedge migrate rehearse"], SOON).unwrap();
    run.pause();
    assert!(is_locked());
    Bundle::make(&subject, "--plan plan", 2).assert_has(&[("hosts/node-1/journal.json", "run-began")]);
    assert!(is_locked());
    run.resume();
    run.wait_for_exit(RUN_TIME).unwrap();

    // Now the hosts have start scripts with the environment, and copies of the settings. The plan has a real backup.
    cluster.run(&format!("{APPROVE_ALL} --accept-downtime"), 0, "The migration is complete");
    let logins =
        format!("--command-config {} --controller-config plan/controller-client.properties", subject.admin_file);
    let bundle = Bundle::make(&subject, &format!("--bootstrap-controller {} {logins}", cluster.voters[&3001]), 2);
    bundle.assert_has(&[("cluster/controller-3001/versions.json", "metadata.version")]);
    bundle.assert_lacks("cluster", "controller-3001/metrics.txt", "no admin port");
    let bundle = Bundle::make(&subject, "--plan plan", 2);
    bundle.assert_describes_the_cluster();
    bundle.assert_describes_the_broker("hosts/node-1");
    bundle.assert_has(&[
        ("hosts/node-1/settings/original.properties", "zookeeper.connect="),
        ("hosts/node-1/metrics.txt", "\nkafka_server_"),
        ("hosts/node-3001/settings/in-use.properties", "process.roles=controller"),
        ("plan/run.log", "The migration is complete"),
        ("plan/run-report.json", "finalize"),
    ]);

    let by_address = format!("--bootstrap-server {} --command-config {}", cluster.bootstrap, subject.admin_file);
    Bundle::make(&subject, &by_address, 0).assert_has(&[("cluster/broker-1/metrics.txt", "\nkafka_server_")]);

    // What the run has saved stands in for a process that is down, and a host that hangs delays no other.
    cluster.hook("stop", 1);
    wait_for("the broker's exit", || cluster.pid(1).is_none());
    write_script(&cluster.path("hanging"), "exec sleep 60");
    cluster.append("plan/inventory.properties", &format!("node.3001.kedge={}", cluster.path("hanging").display()));
    let bundle = Bundle::make(&subject, "--plan plan --timeout 2", 2);
    bundle.assert_lacks("hosts/node-3001", "everything", "no response");
    bundle.assert_has(&[
        ("hosts/node-1/logs/server.log", "shut down completed"),
        ("hosts/node-1/settings/in-use.properties", "ssl.keystore.password=[hidden]"),
    ]);

    let bundle = Bundle::make(&subject, &format!("--config {CONFIG} --log-files-dir node-logs"), 2);
    bundle.assert_has(&[("local/logs/server.log", "shut down completed")]);
    bundle.assert_lacks("local", "the metrics", "does not run");
    bundle.assert_lacks("", "the status", "--bootstrap-server");
}
