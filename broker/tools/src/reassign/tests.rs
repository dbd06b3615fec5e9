//! Flags, files, proposals and texts, without a cluster.

use kedge_protocol::messages::list_partition_reassignments_response::OngoingPartitionReassignment;
use tempfile::TempDir;

use super::{cluster::Lies, *};
use crate::{answers, parsed};

/// As a file would have it: `foo-0 1,2` a line each.
fn assignment(lines: &[&str]) -> Assignment {
    let read = |line: &&str| {
        let (partition, replicas) = line.split_once(' ').unwrap();
        let (topic, index) = partition.rsplit_once('-').unwrap();
        let ids = replicas.split(',').map(|id| id.parse().unwrap()).collect();
        ((topic.to_owned(), index.parse().unwrap()), ids)
    };
    lines.iter().map(read).collect()
}

fn moving(replicas: &[i32], adding_replicas: &[i32], removing_replicas: &[i32]) -> OngoingPartitionReassignment {
    OngoingPartitionReassignment {
        partition_index: 0,
        replicas: replicas.to_vec(),
        adding_replicas: adding_replicas.to_vec(),
        removing_replicas: removing_replicas.to_vec(),
    }
}

#[test]
fn each_action_has_its_flags() {
    let lines = [
        "--list",
        "--list --bootstrap-server b:1",
        "--list --bootstrap-controller c:1",
        "--list --verify --bootstrap-server b:1",
        "--bootstrap-server b:1",
        "--execute --bootstrap-server b:1",
        "--execute --bootstrap-server b:1 --reassignment-json-file f --throttle 5 --timeout 5 --additional",
        "--execute --bootstrap-server b:1 --reassignment-json-file f --preserve-throttles",
        "--execute --bootstrap-controller c:1 --reassignment-json-file f",
        "--verify --bootstrap-server b:1 --reassignment-json-file f --preserve-throttles",
        "--cancel --bootstrap-controller c:1 --reassignment-json-file f --timeout 5",
        "--generate --bootstrap-server b:1 --topics-to-move-json-file f",
        "--generate --bootstrap-server b:1 --topics-to-move-json-file f --broker-list 1,2 --disable-rack-aware",
        "--generate --bootstrap-server b:1 --topics-to-move-json-file f --broker-list 1 --reassignment-json-file f",
    ];
    insta::assert_snapshot!(answers(&lines, |line| parsed::<ReassignArgs>(TOOL, line).action()));
}

struct Files(TempDir);

impl Files {
    fn new() -> Files {
        Files(tempfile::tempdir().unwrap())
    }

    fn write(&self, bytes: impl AsRef<[u8]>) -> PathBuf {
        let path = self.0.path().join("moves.json");
        std::fs::write(&path, bytes).unwrap();
        path
    }

    /// The plan, or why it is none.
    fn told(&self, bytes: impl AsRef<[u8]>) -> String {
        let plan = Plan::read(&self.write(bytes)).and_then(|plan| plan.check().map(|()| plan));
        let directory = format!("{}/", self.0.path().display());
        match plan {
            Ok(plan) => format!("{} {:?}", plan::to_json(&plan.targets()), plan.log_dirs),
            Err(failure) => failure.to_string().replace(&directory, ""),
        }
    }
}

#[test]
fn a_plan_is_read_however_an_editor_saved_it() {
    let files = Files::new();
    let json = "{\"version\":1,\r\n\"partitions\":[{\"topic\":\"é\",\"partition\":0,\"replicas\":[2,1],\"log_dirs\":[\"/b\",\"any\"]}]}\r\n";
    let wanted = files.told(json);
    assert_eq!(
        wanted,
        r#"{"version":1,"partitions":[{"topic":"é","partition":0,"replicas":[2,1],"log_dirs":["any","any"]}]} {(2, ("é", 0)): "/b"}"#
    );
    let utf16 = |unit: fn(u16) -> [u8; 2], mark: &str| -> Vec<u8> {
        format!("{mark}{json}").encode_utf16().flat_map(unit).collect()
    };
    assert_eq!(files.told(format!("\u{feff}{json}")), wanted);
    assert_eq!(files.told(utf16(u16::to_le_bytes, "\u{feff}")), wanted);
    assert_eq!(files.told(utf16(u16::to_be_bytes, "\u{feff}")), wanted);
    assert!(files.told(utf16(u16::to_be_bytes, "")).contains("UTF-16 without a byte order mark"));
    // Without what may be left out.
    let short = r#"{"partitions":[{"topic":"t","partition":3,"replicas":[1],"comment":"mine"}]}"#;
    assert!(files.told(short).ends_with(r#""partition":3,"replicas":[1],"log_dirs":["any"]}]} {}"#));
}

#[test]
fn a_plan_that_cannot_be_meant_is_refused_with_its_reason() {
    let files = Files::new();
    let partition = |text: &str| format!(r#"{{"version":1,"partitions":[{text}]}}"#);
    let a = r#"{"topic":"a","partition":0,"replicas":[1,2]}"#;
    let bad = [
        String::new(),
        "{}".to_owned(),
        format!("Current partition replica assignment\n{}", partition(a)),
        partition(a).replace("\"version\":1", "\"version\":2"),
        partition(&format!("{a},{a}")),
        partition(&a.replace("1,2", "")),
        partition(&a.replace("1,2", "1,2,1")),
        partition(&a.replace("1,2", "\"1\",2")),
        partition(&a.replace("[1,2]", "[1,2],\"log_dirs\":[\"any\"]")),
        partition(&a.replace("\"partition\":0,", "")),
        partition(&format!("{a},")),
    ];
    let told: Vec<String> = bad.iter().map(|text| format!("{text}\n    {}", files.told(text))).collect();
    insta::assert_snapshot!(told.join("\n"));
}

#[test]
fn topics_to_move_are_named_once() {
    let files = Files::new();
    let topics = |text: &str| plan::topics_to_move(&files.write(text)).map_err(|failure| failure.to_string());
    assert_eq!(topics(r#"{"topics":[{"topic":"b"},{"topic":"a"}],"version":1}"#).unwrap(), ["b", "a"]);
    let twice = topics(r#"{"topics":[{"topic":"a"},{"topic":"a"}]}"#).unwrap_err();
    assert_eq!(twice, "Error: List of topics to reassign contains duplicate entries: [a]");
}

/// The answers of `AdminUtils.assignReplicasToBrokers` of Kafka 3.9.2 to the same brokers, with its two random numbers fixed.
#[test]
fn partitions_are_placed_as_by_kafka() {
    let racks = |racks: &[(i32, &str)]| -> placement::Racks {
        racks.iter().map(|(id, rack)| (*id, Some((*rack).to_owned()).filter(|rack| !rack.is_empty()))).collect()
    };
    let text = |brokers: &placement::Racks, partitions, replicas, fixed: usize| {
        let placed = placement::assign(brokers, partitions, replicas, &mut |_| fixed);
        placed.iter().map(joined).collect::<Vec<_>>().join(" ")
    };
    let plain = racks(&[(0, ""), (1, ""), (2, ""), (3, ""), (4, "")]);
    assert_eq!(text(&plain, 10, 3, 0), "0,1,2 1,2,3 2,3,4 3,4,0 4,0,1 0,2,3 1,3,4 2,4,0 3,0,1 4,1,2");
    assert_eq!(text(&plain, 6, 3, 3), "3,2,4 4,3,0 0,4,1 1,0,2 2,1,3 3,4,0");
    let racked = racks(&[(0, "1"), (1, "3"), (2, "3"), (3, "2"), (4, "2"), (5, "1")]);
    assert_eq!(text(&racked, 7, 3, 0), "0,3,1 3,1,5 1,5,4 5,4,2 4,2,0 2,0,3 0,4,2");
    let uneven = racks(&[(1, "a"), (2, "a"), (3, "a"), (4, "b"), (10, "c")]);
    assert_eq!(
        text(&uneven, 11, 4, 2),
        "10,1,4,2 2,4,10,3 3,10,4,2 1,4,10,2 4,3,10,2 10,3,4,2 2,4,10,3 3,4,10,2 1,10,4,2 4,2,10,3 10,2,4,3"
    );
    assert_eq!(text(&racks(&[(7, "")]), 2, 1, 0), "7 7");
}

#[test]
fn a_proposal_keeps_the_number_of_replicas_and_needs_as_many_brokers() {
    let brokers: placement::Racks = [(1, None), (2, None)].into();
    let present = assignment(&["a-0 3", "a-1 3", "b-0 3,4"]);
    let proposed = propose(&present, &brokers, |_| 0).unwrap();
    assert_eq!(proposed, assignment(&["a-0 1", "a-1 2", "b-0 1,2"]));
    let failure = propose(&assignment(&["a-0 3,4,5"]), &brokers, |_| 0).unwrap_err();
    assert_eq!(failure.to_string(), "Error: Replication factor: 3 larger than available brokers: 2.");
}

#[test]
fn throttles_name_who_sends_and_who_receives() {
    let ongoing: Reassignments = [
        (("a".to_owned(), 0), moving(&[4, 5, 1, 2], &[4, 5], &[1, 2])),
        (("other".to_owned(), 7), moving(&[1, 9], &[9], &[])),
    ]
    .into();
    // The first is replaced; its half-filled replicas are no sources.
    let targets = assignment(&["a-0 6,2", "a-10 1,3", "a-2 2,1"]);
    let present = assignment(&["a-0 4,5,1,2", "a-10 1,2", "a-2 1,2"]);
    let moves = throttles::moves(&ongoing, &targets, &present);
    let configs = throttles::of_topics(&moves).into_iter().flat_map(|resource| {
        resource.configs.into_iter().map(move |it| format!("{} {}", resource.resource_name, it.value.unwrap()))
    });
    assert_eq!(configs.collect::<Vec<_>>(), ["a 0:1,0:2,10:1,10:2,2:1,2:2", "a 0:6,10:3", "other 7:1", "other 7:9"]);
    assert_eq!(joined(throttles::brokers(&moves)), "1,2,3,6,9");
}

#[test]
fn the_state_of_each_move_is_told() {
    let targets = assignment(&["a-0 1,2", "a-1 1,2", "a-2 1,2", "gone-0 1"]);
    let ongoing: Reassignments = [(("a".to_owned(), 1), moving(&[1, 2, 3], &[2], &[3]))].into();
    let present = assignment(&["a-0 1,2", "a-1 1,2,3", "a-2 2,1"]);
    let lies =
        |now: Option<&str>, then: Option<&str>| Lies { now: now.map(str::to_owned), then: then.map(str::to_owned) };
    let replicas = [
        (1, lies(Some("/a"), None)),
        (2, lies(Some("/b"), None)),
        (3, lies(Some("/b"), Some("/a"))),
        (4, lies(Some("/b"), Some("/c"))),
        (5, lies(None, None)),
    ];
    let replica = |id: i32| (id, ("a".to_owned(), 0));
    let wanted: BTreeMap<_, _> = replicas.iter().map(|(id, _)| (replica(*id), "/a".to_owned())).collect();
    let (states, is_done) = verify::replica_states(&wanted, &replicas.map(|(id, lies)| (replica(id), lies)).into());
    assert!(!is_done);
    insta::assert_snapshot!(verify::partition_states(&targets, &ongoing, &present) + &states);
}

#[test]
fn a_changed_number_of_replicas_is_refused_on_demand() {
    let ongoing: Reassignments = [(("a".to_owned(), 0), moving(&[4, 5, 1, 2], &[4, 5], &[1, 2]))].into();
    let present = assignment(&["a-0 4,5,1,2", "a-1 1,2"]);
    assert!(check_replication_factors(&ongoing, &assignment(&["a-0 5,6", "a-1 3,2"]), &present).is_ok());
    let failure = check_replication_factors(&ongoing, &assignment(&["a-0 5", "a-1 3,2,1"]), &present).unwrap_err();
    let wanted = "Error reassigning partition(s):\na-0: The replication factor is changed from 2 to 1\na-1: The replication \
                  factor is changed from 2 to 3";
    assert_eq!(failure.to_string(), wanted);
}
