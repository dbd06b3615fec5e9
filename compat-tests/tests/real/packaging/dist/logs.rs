//! Log levels at run time, and Kafka's log files.

use std::fs;

use kedge_real_parts::{JavaTool, TestSite, eventually};

use super::{
    SOON, format,
    installation::{Installation, outcome},
};

const SECRET: &str = "planted-secret";
const AUTHORIZER: &str =
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:ANONYMOUS\n";

#[test]
fn levels_change_at_run_time_and_lines_reach_kafkas_files() {
    let site = TestSite::new("dist_logs").unwrap();
    let installation = Installation::build(&site);
    let config = installation.combined_node(1);
    fs::write(&config, fs::read_to_string(&config).unwrap() + AUTHORIZER).unwrap();
    let log4j = "log4j.logger.kafka.authorizer.logger=DEBUG, authorizerAppender\n";
    fs::write(installation.path("config/log4j.properties"), log4j).unwrap();
    format(&installation, &config);
    assert_eq!(installation.run("kafka-server-start.sh", &["-daemon", &config], "").0, 0);
    installation.wait_until_started("kafkaServer.out");
    let read = |name: &str| read_logs(&installation, name);
    let wait_for = |file: &str, text: &str| eventually(SOON, text, || read(file).contains(text).then_some(())).unwrap();

    let alter = "--alter --entity-type broker-loggers --entity-name 1 --add-config state.change.logger=DEBUG";
    let altered = outcome(JavaTool::configs(&site, &installation.bootstrap()).args(alter.split(' ')));
    assert_eq!(altered, (0, "Completed updating config for broker-logger 1.\n".to_owned()));
    assert_eq!(installation.tool("kafka-topics.sh", "--create --topic orders").0, 0);
    wait_for("state-change.log", "DEBUG [Controller] created a partition partition=orders-0");
    wait_for("state-change.log", "this broker leads partition=orders-0");
    wait_for("controller.log", "[Controller] active");
    wait_for("kafka-authorizer.log", "is Allowed");
    assert_eq!(read("kafka-request.log"), "");

    let controller = installation.bootstrap_controller();
    let on_controller = ["--bootstrap-controller", &controller, "--broker-logger", "1"];
    let (_, listed) =
        outcome(JavaTool::new(&site, "kafka.admin.ConfigCommand").args(on_controller).args(["--describe"]));
    assert!(listed.contains("  state.change.logger=DEBUG sensitive=false synonyms={}\n"), "{listed}");
    let (_, ours) = installation.tool("kafka-configs.sh", "--describe --broker-logger 1");
    assert!(listed.lines().all(|line| ours.lines().any(|it| it == line)), "{listed}{ours}");

    let loggers = listed.lines().filter_map(|line| Some(format!("{}=TRACE", line.trim().split_once('=')?.0)));
    let everything = loggers.collect::<Vec<_>>().join(",");
    let traced = installation.run(
        "kafka-configs.sh",
        &[&on_controller[..], &["--alter", "--add-config", &everything]].concat(),
        "",
    );
    assert_eq!((traced.0, traced.1), altered, "{}", traced.2);
    send_secrets(&installation);
    assert_eq!(installation.run("kafka-server-stop.sh", &[], "").0, 0);
    installation.wait_until_ended();
    assert!(read("server.log").contains("shut down completed"));
    assert!(read("kafkaServer.out").contains("(openraft.core.raft_core)"));
    let as_numbers = format!("{:?}", SECRET.as_bytes()).replace(['[', ']'], "");
    assert_eq!(read("").lines().find(|line| line.contains(SECRET) || line.contains(&as_numbers)), None);
}

/// All files whose name has this prefix, because a new hour may begin during the test.
fn read_logs(installation: &Installation, prefix: &str) -> String {
    let files = fs::read_dir(installation.path("logs")).unwrap().map(Result::unwrap);
    let files = files.filter(|file| file.file_name().to_string_lossy().starts_with(prefix));
    files.filter_map(|file| fs::read_to_string(file.path()).ok()).collect()
}

/// Sends a password and a record through the node.
fn send_secrets(installation: &Installation) {
    assert_eq!(
        installation.tool("kafka-configs.sh", &format!("--alter --broker 1 --add-config plugin.password={SECRET}")).0,
        0
    );
    let produce = ["--bootstrap-server", &installation.bootstrap(), "--topic", "orders"];
    assert_eq!(installation.run("kafka-console-producer.sh", &produce, SECRET).0, 0);
    let consume = "--topic orders --partition 0 --offset 0 --max-messages 1";
    assert_eq!(installation.tool("kafka-console-consumer.sh", consume).1.trim(), SECRET);
}
