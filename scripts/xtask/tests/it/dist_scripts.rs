//! The drop-in tree's scripts alone, beside and over an Apache Kafka installation. Kedge, Java and Apache's scripts are fakes that print
//! their arguments.

use std::process::Command;

const SET_UP: &str = r#"
    script() { mkdir -p "$(dirname "$1")"; printf '#!/bin/sh\n%s\n' "$2" >"$1"; chmod +x "$1"; }
    script fake/bin/kedge 'echo kedge "$@"'
    script fake/bin/java 'echo java "$@"'
    script apache/bin/kafka-run-class.sh 'echo launcher $KAFKA_HEAP_OPTS "$@"'
    script apache/bin/zookeeper-server-start.sh 'KAFKA_HEAP_OPTS=-Xmx3G exec "$(dirname "$0")/kafka-run-class.sh" -name zk Main "$@"'
    mkdir apache/libs
    echo org/apache/zookeeper/server/quorum/QuorumPeerMain.class kafka/tools/JmxTool.class >apache/libs/kafka.jar
    export KEDGE_BIN=$PWD/fake/bin/kedge JAVA_HOME=$PWD/fake PATH=/usr/bin:/bin
    "$DIST" tree >/dev/null
"#;
const BY_APACHE: &str = "launcher -Xmx3G -name zk Main zk.properties\n";

fn run(steps: &str) -> String {
    let directory = tempfile::tempdir().unwrap();
    let mut shell = Command::new("/bin/sh");
    shell.env_clear().env("DIST", concat!(env!("CARGO_MANIFEST_DIR"), "/../dist.sh")).current_dir(&directory);
    let output = shell.arg("-ec").arg(format!("{SET_UP}{steps}")).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn without_apache_kafka_a_script_says_what_to_install() {
    let output = run("ls tree/bin/*.sh | wc -l; ! tree/bin/connect-distributed.sh file 2>&1");
    // Those of Kafka 3.9, kafka-groups.sh, the three for share and streams groups, and apache-tool.sh.
    assert!(output.starts_with("47\n") && output.contains("set KEDGE_APACHE_HOME"), "{output}");
}

#[test]
fn beside_apache_kafka_its_own_script_runs() {
    let output = run("KEDGE_APACHE_HOME=apache tree/bin/zookeeper-server-start.sh zk.properties
        PATH=$PWD/tree/bin:$PWD/apache/bin:$PATH zookeeper-server-start.sh zk.properties");
    assert_eq!(output, BY_APACHE.repeat(2));
}

#[test]
fn building_over_apache_kafka_keeps_its_scripts_and_its_launcher() {
    let output = run(r#""$DIST" apache >/dev/null; "$DIST" apache >/dev/null
        apache/bin/zookeeper-server-start.sh zk.properties
        apache/bin/kafka-run-class.sh kafka.admin.TopicCommand --list
        apache/bin/kafka-run-class.sh -name server kafka.Kafka file"#);
    assert!(output.starts_with(&format!("{BY_APACHE}kedge topics --list\nkedge start-node ")), "{output}");
}

#[test]
fn scripts_copied_over_apache_kafka_run_its_jars() {
    let output = run("cp tree/bin/* apache/bin
        KAFKA_OPTS='-Da=* -Db' apache/bin/zookeeper-server-start.sh zk.properties
        apache/bin/kafka-jmx.sh --help
        ! apache/bin/kafka-groups.sh 2>&1");
    for expected in [
        "java -Xmx512M -Xms512M ",
        "/apache/libs/* -Da=* -Db ",
        "/apache/logs/zookeeper-gc.log",
        ".QuorumPeerMain zk.properties\n",
        " kafka.tools.JmxTool --help\n",
        "does not have this tool",
    ] {
        assert!(output.contains(expected), "{expected} in {output}");
    }
}
