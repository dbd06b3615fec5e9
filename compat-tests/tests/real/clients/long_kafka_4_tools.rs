//! The options of Apache Kafka 4.4's tools and clients that need its request versions.

use std::fs;

use kedge_harness::{Kedge, SOON, bootstrap_of, combined_configs, topics::create_on_brokers, wait_for};
use kedge_real_parts::{ClassPath, JavaTool, KedgeProcess, Properties, TestSite};

#[test]
fn their_options_work() {
    let site = TestSite::new("kafka_4_tools").unwrap();
    let mut nodes = Kedge::start_all(&site, combined_configs(&site, &Properties::new()));
    let bootstrap = bootstrap_of(&nodes[..2]);
    // It returns everything that the tool has printed.
    let run = |class: &str, line: &str| {
        let tool = JavaTool::new(&site, &format!("org.apache.kafka.tools.{class}")).of_version(ClassPath::Kafka4_4_0);
        let output = tool.args(line.replace("SERVERS", &bootstrap).split(' ')).run().unwrap();
        output.stdout + &output.stderr
    };
    let expect = |class: &str, line: &str, text: &str| {
        let output = run(class, line);
        assert!(output.contains(text), "{class} {line}: no {text:?} in:\n{output}");
        output
    };
    let features = |command: &str| {
        let line = format!("features --bootstrap-server {bootstrap} {command}");
        KedgeProcess::run(&site, line.split(' '), SOON).unwrap()
    };
    let has_group_version = || {
        features("describe")
            .stdout
            .lines()
            .any(|it| it.contains("group.version") && it.contains("FinalizedVersionLevel: 1"))
    };
    create_on_brokers(&bootstrap, "orders", &[1, 2], &[]);

    wait_for("the registration of every controller", || features("upgrade --dry-run --metadata 4.4").success().is_ok());
    features("downgrade --feature group.version=0").success().unwrap();
    wait_for("the lower level", || !has_group_version());
    expect(
        "FeatureCommand",
        "--bootstrap-server SERVERS upgrade --release-version 4.4",
        "7 out of 7 operation(s) failed",
    );
    assert!(!has_group_version());
    let refused = features("upgrade --feature future.version=1");
    assert!(refused.stdout.contains("kedge features upgrade --release-version 4.4"), "{}", refused.stdout);
    expect("FeatureCommand", "--bootstrap-server SERVERS upgrade --feature group.version=1", "was upgraded to 1");
    wait_for("the higher level", has_group_version);

    for id in ["pay-1", "audit"] {
        let options = format!("--transactional-id {id} --command-property bootstrap.servers=SERVERS");
        let line = format!("--topic orders --num-records 10 --record-size 10 --throughput -1 {options}");
        expect("ProducerPerformance", &line, "10 records sent");
    }
    let listed =
        expect("TransactionsCommand", "--bootstrap-server SERVERS list --transactional-id-pattern pay-.*", "pay-1");
    assert!(!listed.contains("audit"), "{listed}");

    for protocol in ["classic", "consumer"] {
        let group = format!("--bootstrap-server SERVERS --group {protocol}");
        // The second consumer has to continue where the first has stopped.
        for offset in [0, 11] {
            let line = format!(
                "{group} --topic orders --from-beginning --max-messages 10 --command-property group.protocol={protocol} \
                 --formatter-property print.offset=true"
            );
            expect("consumer.ConsoleConsumer", &line, &format!("Offset:{offset}\t"));
        }
        expect(
            "consumer.group.ConsumerGroupCommand",
            &format!("{group} --describe --verbose"),
            " 22              22              0 ",
        );
    }
    expect(
        "consumer.group.ConsumerGroupCommand",
        "--bootstrap-server SERVERS --describe --group none",
        "GroupIdNotFound",
    );

    let offsets = run("GetOffsetShell", "--bootstrap-server SERVERS --topic orders --time earliest-pending-upload");
    assert_eq!(offsets.trim(), "");

    let file = site.directory().join("reassignment.json");
    fs::write(&file, r#"{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1,2,3]}]}"#).unwrap();
    let reassign = format!("--bootstrap-server SERVERS --execute --reassignment-json-file {}", file.display());
    let keeping = format!("{reassign} --disallow-replication-factor-change");
    expect("reassign.ReassignPartitionsCommand", &keeping, "would change from 2 to 3");
    expect("reassign.ReassignPartitionsCommand", &reassign, "Successfully started");

    nodes[2].kill();
    wait_for("a fenced broker", || {
        let listed =
            expect("ClusterTool", "list-endpoints --bootstrap-server SERVERS --include-fenced-brokers", "STATE");
        listed.lines().any(|line| line.starts_with('3') && line.contains(" fenced"))
    });
}
