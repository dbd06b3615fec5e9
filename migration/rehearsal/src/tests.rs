//! Whole rehearsals on made-up znodes.

use kedge_zookeeper::zk::Stat;

use super::*;

const STATE: &str = r#"{"controller_epoch":3,"leader":1,"version":1,"leader_epoch":4,"isr":[1,2]}"#;
const BROKER: &str = r#"{"version":4,"jmx_port":-1,"listener_security_protocol_map":{"L":"PLAINTEXT"},"endpoints":["L://kafka.invalid:9092"]}"#;
const ORDERS: &str = r#"{"version":3,"topic_id":"MkU3OEVBNTcwNTJENDM2Qg","partitions":{"0":[1,2],"1":[1,2]}}"#;
const ACL: &str =
    r#"{"version":1,"acls":[{"principal":"User:a","host":"*","operation":"Read","permissionType":"Allow"}]}"#;

/// Two brokers and the topic `commands`. `changes` replace or add znodes.
fn input(changes: &[(&str, &str)], reports_changes: bool) -> Input {
    let usual = [
        ("/brokers/ids/1", BROKER),
        ("/brokers/ids/2", BROKER),
        ("/brokers/topics/orders", ORDERS),
        ("/brokers/topics/orders/partitions/0/state", STATE),
        ("/brokers/topics/orders/partitions/1/state", STATE),
        ("/cluster/id", r#"{"version":"1","id":"q1Sh-9_ISia_zwGINzRvyQ"}"#),
        ("/config/topics/orders", r#"{"version":1,"config":{"retention.ms":"1"}}"#),
        ("/controller", r#"{"version":1,"brokerid":1,"timestamp":"1"}"#),
        ("/controller_epoch", "3"),
        ("/kafka-acl/Topic/orders", ACL),
    ];
    let mut znodes = Tree::new();
    for (czxid, (path, data)) in (1..).zip(usual.iter().chain(changes)) {
        let is_ephemeral = path.starts_with("/brokers/ids/") || *path == "/controller";
        let stat = Stat { czxid, mzxid: czxid, ephemeral_owner: is_ephemeral.into(), ..Stat::default() };
        znodes.insert(*path, data.as_bytes().to_vec(), stat);
    }
    Input {
        znodes,
        read_time: Duration::from_millis(100),
        reports_changes,
        encoder: None,
        without_brokers: BTreeSet::new(),
    }
}

async fn outcome(changes: &[(&str, &str)], reports_changes: bool) -> Outcome {
    run(input(changes, reports_changes)).await.unwrap()
}

async fn run(input: Input) -> Result<Outcome, RehearsalError> {
    rehearse(input, &std::env::temp_dir(), &|_| {}, std::future::pending()).await
}

fn codes(outcome: &Outcome) -> Vec<&str> {
    outcome.problems.iter().map(|problem| problem.code.as_str()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_cluster_on_an_old_zookeeper_passes() {
    let without_id = ("/brokers/topics/orders", r#"{"version":1,"partitions":{"0":[1,2],"1":[1,2]}}"#);
    let outcome = outcome(&[without_id], false).await;
    assert_eq!((outcome.exit_code().code(), outcome.topics_without_id, outcome.steps.len()), (0, 1, 7), "{outcome:#?}");
    assert_eq!(["topics", "partitions", "topic-configs", "acls"].map(|class| outcome.objects[class]), [1, 2, 1, 1]);
    let estimates = outcome.estimates();
    assert_eq!(estimates.iter().map(|it| it.command).collect::<Vec<_>>(), ["start", "rollback", "finalize"]);
    assert!(estimates[1].pause_ms.0 >= 200, "the reads are part of the pause: {estimates:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn every_znode_that_does_not_survive_is_named() {
    let annotated = STATE.replace("\"isr\"", "\"owner\":\"billing\",\"isr\"");
    let changes = [
        ("/brokers/topics/orders/partitions/1/state", annotated.as_str()),
        ("/config/topics/deleted", r#"{"version":1,"config":{"retention.ms":"1"}}"#),
        // Broker 3 is down, which blocks the migration but not the rehearsal.
        ("/brokers/topics/orders", &ORDERS.replace(r#""0":[1,2]"#, r#""0":[1,2,3]"#)),
    ];
    let outcome = outcome(&changes, true).await;
    assert_eq!(
        (outcome.exit_code().code(), outcome.is_complete, codes(&outcome)),
        (3, true, vec!["KM205", "KM207"]),
        "{outcome:#?}"
    );
    let znodes = outcome.changed_znodes.iter().chain(&outcome.uncopied_znodes);
    let lines: Vec<String> = znodes.map(|znode| format!("{}: {}", znode.path, znode.reason)).collect();
    insta::assert_snapshot!(lines.join("\n"), @"
    /brokers/topics/orders/partitions/1/state: these fields changed or are missing: owner
    /config/topics/deleted: the topic does not exist
    ");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_field_without_information_is_no_change() {
    let state = STATE.replace("\"isr\"", "\"confluent_is_unclean_leader\":false,\"observers\":[],\"isr\"");
    let outcome = outcome(&[("/brokers/topics/orders/partitions/1/state", &state)], true).await;
    assert_eq!(outcome.exit_code().code(), 0, "{outcome:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tiered_topic_is_rehearsed_with_a_warning() {
    let tiered = r#"{"version":1,"config":{"remote.storage.enable":"true"}}"#;
    let outcome = outcome(&[("/config/topics/orders", tiered)], true).await;
    assert_eq!((outcome.exit_code().code(), codes(&outcome)), (2, vec!["KM434"]), "{outcome:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broker_that_is_down_can_be_left_out() {
    let with_broker_3 = ORDERS.replace(r#""0":[1,2]"#, r#""0":[1,2,3]"#);
    let input = Input { without_brokers: [3].into(), ..input(&[("/brokers/topics/orders", &with_broker_3)], true) };
    assert_eq!(run(input).await.unwrap().exit_code().code(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_interrupted_rehearsal_leaves_no_file() {
    let temporary = tempfile::tempdir().unwrap();
    let result = rehearse(input(&[], true), temporary.path(), &|_| {}, std::future::ready(())).await;
    assert!(matches!(result, Err(RehearsalError::Interrupted)));
    tokio::time::sleep(Duration::from_millis(500)).await;
    assert_eq!(std::fs::read_dir(temporary.path()).unwrap().count(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_state_without_a_partition_is_found_by_the_comparison() {
    let outcome = outcome(&[("/brokers/topics/orders/partitions/7/state", STATE)], true).await;
    let last = outcome.problems.last().unwrap();
    assert_eq!(
        (outcome.exit_code().code(), last.code.as_str(), last.places[0].as_str()),
        (3, "KM603", "partitions orders-7")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_problem_in_the_znodes_ends_the_rehearsal_with_its_code() {
    for (change, code) in [
        (("/config/topics/orders", "{"), "KM101"),
        (("/migration", ""), "KM102"),
        (("/admin/delete_topics/orders", ""), "KM406"),
        (("/brokers/topics/orders", &ORDERS.replace(r#""0":[1,2]"#, r#""0":[1,2,1]"#)), "KM430"),
        (("/config/topics/orders", r#"{"version":1,"config":{"confluent.tier.enable":"true"}}"#), "KM431"),
    ] {
        let outcome = outcome(&[change], true).await;
        assert_eq!((outcome.exit_code().code(), outcome.steps.len(), codes(&outcome)), (3, 0, vec![code]));
    }
    let without_id = ("/brokers/topics/orders", r#"{"version":1,"partitions":{"0":[1,2],"1":[1,2]}}"#);
    let without_port = BROKER.replace(r#""jmx_port":-1,"#, "");
    assert_eq!(codes(&outcome(&[without_id, ("/brokers/ids/1", &without_port)], true).await), ["KM101"]);
    let claimed = ("/controller", r#"{"version":2,"brokerid":3000,"timestamp":"1","kraftControllerEpoch":5}"#);
    assert!(matches!(run(input(&[claimed], true)).await, Err(RehearsalError::AlreadyMigrated)));
}
