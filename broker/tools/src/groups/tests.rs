//! Flags, tables and plans.

use kedge_protocol::messages::{
    OffsetDeleteResponse,
    offset_delete_response::{OffsetDeleteResponsePartition, OffsetDeleteResponseTopic},
};

use super::{
    super::{answers, parsed},
    *,
};

fn action(line: &str) -> Result<Action, ToolError> {
    parsed::<GroupsArgs>("groups", &format!("--bootstrap-server h:1 {line}")).action()
}

#[test]
fn wrong_combinations_are_refused_in_kafkas_words() {
    let lines = [
        "",
        "--list --describe",
        "--describe",
        "--delete",
        "--describe --group g --all-groups",
        "--list --group g",
        "--describe --group g --topic t",
        "--describe --group g --members --state",
        "--describe --group g --state Stable",
        "--reset-offsets --group g --to-latest",
        "--reset-offsets --group g --all-topics",
        "--reset-offsets --group g --all-topics --to-latest --to-earliest",
        "--reset-offsets --group g --all-topics --to-latest --dry-run --execute",
        "--reset-offsets --group g --all-topics --to-datetime yesterday",
        "--delete-offsets --group g",
        "--delete-offsets --all-groups --topic t",
        "--delete-offsets --group g --topic t:0,x",
        "--delete-offsets --group g --topic t:0:1",
        "--list --type nonsense --state nonsense",
        "--list --state stable,nonsense",
        "--describe --group g --type",
    ];
    insta::assert_snapshot!(answers(&lines, action));
    let columns = |types, states| Action::List(Columns::asked(types, states).unwrap());
    assert_eq!(action("--list --state").unwrap(), columns(None, Some("")));
    assert_eq!(
        action("--list --type classic --state Empty,STABLE").unwrap(),
        columns(Some("Classic"), Some("empty,stable"))
    );
    assert_eq!(action("--describe --all-groups --state").unwrap(), Action::Describe(Shown::State));
    assert_eq!(action("--describe --group g --offsets").unwrap(), Action::Describe(Shown::Offsets));
    assert_eq!(action("--reset-offsets --group g --topic t:0 --shift-by -5").unwrap(), Action::Reset(Goal::Shift(-5)));
    let topics = vec![("t".to_owned(), Some(vec![0, 2])), ("u".to_owned(), None)];
    assert_eq!(action("--delete-offsets --group g --topic t:0,2 --topic u").unwrap(), Action::DeleteOffsets(topics));
}

fn at(topic: &str, partition: i32) -> TopicPartition {
    (topic.to_owned(), partition)
}

#[test]
fn tables_are_kafkas() {
    let member = |member: &str, partitions: Vec<TopicPartition>| MemberView {
        member: member.to_owned(),
        instance: None,
        host: "/127.0.0.1".to_owned(),
        client: "console-consumer".to_owned(),
        partitions,
    };
    let view = GroupView {
        name: "g".to_owned(),
        state: "Stable".to_owned(),
        assignor: "range".to_owned(),
        coordinator: "127.0.0.1:9092  (1)".to_owned(),
        members: vec![
            member("console-consumer-1", vec![]),
            member("console-consumer-2", vec![at("orders", 0), at("orders", 1), at("refunds", 0)]),
        ],
        committed: Offsets::from([(at("orders", 0), 3), (at("old", 0), 7)]),
        log_ends: Offsets::from([(at("orders", 0), 5), (at("orders", 1), 0), (at("old", 0), 7)]),
    };
    let text = [view.offsets_text(), view.members_text(false), view.members_text(true), view.state_text()];
    insta::assert_snapshot!(text.join("\n----").replace(" \n", "·\n"));
    let dead = GroupView { state: "Dead".to_owned(), members: vec![], ..view };
    assert_eq!(dead.offsets_text(), "\nError: Consumer group 'g' does not exist.\n");
}

#[test]
fn deleted_offsets_are_told_in_kafkas_words() {
    let asked = [at("t", 0), at("t", 1)].into();
    let told = |group_code: ErrorCode, second: ErrorCode, unknown: &[String]| {
        let partition = |(partition_index, code): (i32, ErrorCode)| OffsetDeleteResponsePartition {
            partition_index,
            error_code: code.0,
        };
        let partitions = [(0, ErrorCode::NONE), (1, second)].map(partition).to_vec();
        let topics = match group_code {
            ErrorCode::NONE => vec![OffsetDeleteResponseTopic { name: "t".to_owned(), partitions }],
            _ => Vec::new(),
        };
        let answer = OffsetDeleteResponse { error_code: group_code.0, topics, ..Default::default() };
        delete_offsets::report("g", &["t:0,1".to_owned(), "u".to_owned()], &asked, unknown, &answer)
    };
    let text = [
        told(ErrorCode::NONE, ErrorCode::NONE, &[]),
        told(ErrorCode::NONE, ErrorCode::GROUP_SUBSCRIBED_TO_TOPIC, &["u".to_owned()]),
        told(ErrorCode::GROUP_ID_NOT_FOUND, ErrorCode::NONE, &[]),
        told(ErrorCode::NON_EMPTY_GROUP, ErrorCode::NONE, &[]),
        told(ErrorCode::UNKNOWN_SERVER_ERROR, ErrorCode::NONE, &[]),
    ];
    insta::assert_snapshot!(text.join("----\n").replace(" \n", "·\n"));
}

#[test]
fn new_offsets_stay_within_the_log() {
    let partitions = [at("t", 0), at("t", 1)];
    let starts = Offsets::from([(at("t", 0), 10), (at("t", 1), 0)]);
    let ends = Offsets::from([(at("t", 0), 20), (at("t", 1), 5)]);
    let current = Offsets::from([(at("t", 0), 15)]);
    let to = |goal: Goal| {
        let planned = reset::plan(goal, &partitions, &current, &starts, &ends);
        planned.map(|offsets| offsets.into_values().collect::<Vec<i64>>()).map_err(|error| error.to_string())
    };
    assert_eq!(to(Goal::Earliest).unwrap(), [10, 0]);
    assert_eq!(to(Goal::Latest).unwrap(), [20, 5]);
    assert_eq!(to(Goal::Current).unwrap(), [15, 5]);
    assert_eq!(to(Goal::Offset(12)).unwrap(), [12, 5]);
    assert!(to(Goal::Shift(-9)).unwrap_err().contains("t-1 since there is no current committed offset"));
    let one = reset::plan(Goal::Shift(-9), &partitions[..1], &current, &starts, &ends).unwrap();
    assert_eq!(one, Offsets::from([(at("t", 0), 10)]));
    insta::assert_snapshot!(reset::table(&[("g".to_owned(), one)]).replace(" \n", "·\n"));
}

#[test]
fn what_was_exported_can_be_read_again() {
    let planned =
        vec![("g".to_owned(), Offsets::from([(at("a-topic-with-a-rather-long-name", 1), 7), (at("t", 0), 3)]))];
    let single = reset::export(&planned, true);
    assert_eq!(single, "\"a-topic-with-a-rather-long-name\",1,7\nt,0,3\n\n");
    let several = reset::export(&planned, false);
    assert!(several.ends_with("g,t,0,3\n\n"), "{several}");
    let expected: BTreeMap<String, Offsets> = planned.into_iter().collect();
    assert_eq!(reset::parse_plan(&single, &["g".to_owned()]).unwrap(), expected);
    assert_eq!(reset::parse_plan(&several, &["g".to_owned(), "h".to_owned()]).unwrap(), expected);
    assert!(reset::parse_plan("t,0,3\n", &[]).is_err(), "whose?");
    assert!(reset::parse_plan("t,0,x\n", &["g".to_owned()]).is_err());
}

#[test]
fn a_time_after_the_last_record_is_the_end() {
    let mut found = Offsets::from([(at("t", 0), 4), (at("t", 1), -1)]);
    let told = reset::fall_back(&mut found, &Offsets::from([(at("t", 0), 9), (at("t", 1), 5)]));
    assert_eq!(told, "\nWarn: Partition 1 from topic t is empty. Falling back to latest known offset.\n");
    assert_eq!(found, Offsets::from([(at("t", 0), 4), (at("t", 1), 5)]));
}

/// Apache's tool gives up after its `--timeout` of five seconds, tells why on standard output, and ends with 0.
#[test]
fn a_cluster_that_is_down_is_not_waited_for() {
    let ports = kedge_real_parts::PortBlock::take().unwrap();
    let closed = std::net::SocketAddr::from(([127, 0, 0, 1], ports.next_port()));
    // Connections are taken, and nobody answers.
    let frozen = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    for address in [closed, frozen.local_addr().unwrap()] {
        let args: GroupsArgs = parsed("groups", &format!("--bootstrap-server {address} --list --timeout 300"));
        let started = std::time::Instant::now();
        let mut out = Vec::new();
        run(&args, &mut out).unwrap();
        assert!(started.elapsed() < Duration::from_secs(5), "{:?}", started.elapsed());
        let told = String::from_utf8(out).unwrap();
        assert!(told.starts_with("\nError: Executing consumer group command failed due to Timed out"), "{told}");
    }
    assert_eq!(parsed::<GroupsArgs>("groups", "--list").timeout, 5_000);
}
