//! Each check passes a healthy history, and finds the anomaly in one that has it.

use super::*;

fn history(lines: &[&str]) -> History {
    let mut history = History::default();
    lines.iter().for_each(|line| history.add(line).unwrap());
    history
}

fn texts(anomalies: impl IntoIterator<Item = Anomaly>) -> Vec<String> {
    anomalies.into_iter().map(|anomaly| anomaly.to_string()).collect()
}

/// Two brokers that agree on a healthy topic `t` with this limit, or on none.
fn views(max_message_bytes: Option<usize>) -> Views {
    let partition = PartitionView { leader: 1, leader_epoch: 0, replicas: vec![1, 2], isr: [1, 2].into() };
    let topic =
        max_message_bytes.map(|max_message_bytes| TopicView { max_message_bytes, partitions: [(0, partition)].into() });
    let topics = topic.map(|it| ("t".to_owned(), it)).into_iter().collect();
    let view = BrokerView { brokers: [1, 2].into(), topics, security: [].into() };
    [(1, view.clone()), (2, view)].into()
}

fn topic_on_broker_2(views: &mut Views) -> &mut TopicView {
    views.get_mut(&2).unwrap().topics.get_mut("t").unwrap()
}

#[test]
fn lost_duplicated_and_reordered_records_are_found() {
    let check = |lines: &[&str]| texts(records_in_log(&history(&[&["acked p 0 t 0 0 1 1"], lines].concat())));
    assert!(check(&["final read p 0 t 0 0", "final read p 1 t 0 1"]).is_empty());
    assert_eq!(check(&[]), ["in the final log, lost: p:0, acknowledged at t-0@0"]);
    assert_eq!(
        check(&["final read p 0 t 0 0", "final read p 0 t 0 1"]),
        ["in the final log, duplicated: p:0 at [t-0@0, t-0@1]"]
    );
    assert_eq!(
        check(&["final read p 0 t 0 0", "final read p 2 t 0 1", "final read p 1 t 0 2"]),
        ["in the final log, reordered: p:2 comes before p:1"]
    );
}

#[test]
fn a_record_that_was_read_must_stay_even_if_it_was_never_acknowledged() {
    let found = records_in_log(&history(&["read p 0 t 0 0"]));
    assert!(matches!(found[..], [Anomaly::InLog(Fault::Lost(..))]), "{found:?}");
}

#[test]
fn a_group_may_read_a_record_again_but_not_skip_one() {
    let lines = ["acked p 0 t 0 0 1 1", "read p 0 t 0 0", "read p 0 t 0 0", "acked p 1 t 0 1 1 1"];
    assert_eq!(records_in_group(&history(&lines[..3])), []);
    assert_eq!(
        texts(records_in_group(&history(&lines))),
        ["in what group readers read, lost: p:1, acknowledged at t-0@1"]
    );
}

#[test]
fn an_aborted_read_is_found_in_the_group_and_in_the_final_log() {
    let lines = ["transaction p 4 2 refused", "read p 6 t 0 2", "read p 4 t 0 0", "final read p 5 t 1 0"];
    assert_eq!(transactions(&history(&lines[..2])), []);
    assert_eq!(texts(transactions(&history(&lines))), ["aborted read: p:4", "aborted read: p:5"]);
}

#[test]
fn a_transaction_with_an_unknown_outcome_is_whole_or_absent() {
    let lines = ["transaction p 0 2 unknown", "final read p 0 t 0 0", "final read p 1 t 1 0"];
    assert_eq!(transactions(&history(&lines[..1])), []);
    assert_eq!(texts(transactions(&history(&lines[..2]))), ["only a part of the transaction of p:0 is in the log"]);
    assert_eq!(transactions(&history(&lines)), []);
}

#[test]
fn an_offset_is_the_last_acknowledged_one_or_a_later_unknown_one() {
    let commits = ["commit g t 0 3 unknown", "commit g t 0 5 acknowledged", "commit g t 0 8 unknown"];
    let passes = |offset: &i64| {
        let line = format!("final offset g t 0 {offset}");
        committed_offsets(&history(&[&commits[..], &[&line]].concat())).is_empty()
    };
    assert_eq!((0..10).filter(passes).collect::<Vec<_>>(), [5, 8]);
    assert_eq!(committed_offsets(&history(&commits[..1])), []);
    assert_eq!(
        texts(committed_offsets(&history(&commits))),
        ["group g has the offset None for t-0, not one of [Some(5), Some(8)]"]
    );
    assert_eq!(committed_offsets(&history(&["final offset g t 0 1"])).len(), 1, "nobody committed it");
}

/// A history of writes to the topic `t` of [`views`], each with its limit, or none for a deletion, and its outcome.
fn topic_writes(writes: &[(Option<usize>, &str)]) -> History {
    let state =
        |limit: Option<usize>| limit.map_or("absent".into(), |it| format!("limit={it},partitions=1,replicas=1+2"));
    let lines: Vec<String> =
        writes.iter().map(|(limit, outcome)| format!("write x topic/t {} {outcome}", state(*limit))).collect();
    history(&lines.iter().map(String::as_str).collect::<Vec<_>>())
}

#[test]
fn a_topic_is_as_its_last_acknowledged_write_or_an_unknown_one_left_it() {
    let allowed = |writes: &[(Option<usize>, &str)]| -> Vec<Option<usize>> {
        let states = [None, Some(1), Some(2)].into_iter();
        states.filter(|state| metadata_writes(&topic_writes(writes), &views(*state)).is_empty()).collect()
    };
    let first = (Some(1), "acknowledged");
    assert_eq!(allowed(&[first, (Some(2), "acknowledged")]), [Some(2)]);
    assert_eq!(allowed(&[first, (None, "acknowledged")]), [None]);
    assert_eq!(allowed(&[first, (Some(2), "refused")]), [Some(1)]);
    assert_eq!(allowed(&[first, (Some(2), "unknown")]), [Some(1), Some(2)]);
    assert_eq!(allowed(&[(Some(1), "unknown")]), [None, Some(1)]);
}

#[test]
fn one_broker_with_an_old_config_is_found() {
    let mut views = views(Some(2));
    assert_eq!(brokers_agree(&views), []);
    topic_on_broker_2(&mut views).max_message_bytes = 1;
    assert_eq!(
        texts(metadata_writes(&topic_writes(&[(Some(1), "acknowledged"), (Some(2), "acknowledged")]), &views)),
        ["broker 2 shows topic/t as limit=1,partitions=1,replicas=1+2, not as limit=2,partitions=1,replicas=1+2"]
    );
    assert_eq!(texts(brokers_agree(&views)), ["the brokers disagree about topic t"]);
}

#[test]
fn a_quota_that_one_broker_lacks_is_found() {
    let mut views = views(None);
    views.get_mut(&1).unwrap().security.insert("quota/u".to_owned(), "5".to_owned());
    assert_eq!(
        texts(metadata_writes(&history(&["write set-quota quota/u 5 acknowledged"]), &views)),
        ["broker 2 shows quota/u as absent, not as 5"]
    );
}

#[test]
fn a_producer_that_is_not_idempotent_may_duplicate_a_record_but_not_lose_one() {
    let line = |kind: &str, rest: &str| format!("{kind} {NOT_IDEMPOTENT_PRODUCER} {rest}");
    let (acked, first, second) =
        (line("acked", "0 t 0 1 1 1"), line("final read", "0 t 0 0"), line("final read", "0 t 0 1"));
    assert_eq!(records_in_log(&history(&[&acked, &first, &second])), []);
    assert_eq!(records_in_log(&history(&[&acked, &first])).len(), 1);
}

#[test]
fn a_group_with_default_settings_must_read_its_topic() {
    let lines = ["acked p 0 t 0 0 1 1", "acked p 1 other 0 0 1 1", "group g read p 0 t 0 0", "acked p 2 t 0 1 1 1"];
    assert_eq!(records_in_default_groups(&history(&lines[..3]), "t"), []);
    assert_eq!(
        texts(records_in_default_groups(&history(&lines), "t")),
        ["in what group g read, lost: p:2, acknowledged at t-0@1"]
    );
}

#[test]
fn an_id_that_is_issued_twice_is_found() {
    assert_eq!(texts(unique_ids("producer ID", &[1, 2, 3, 2])), ["producer ID 2 was issued twice"]);
}

#[test]
fn an_election_is_found_even_if_the_leader_has_returned() {
    let before = views(Some(1));
    let mut after = before.clone();
    assert_eq!(undisturbed(&before[&2], &after[&2], &["t"]), []);
    topic_on_broker_2(&mut after).partitions.get_mut(&0).unwrap().leader_epoch = 2;
    assert_eq!(undisturbed(&before[&2], &after[&2], &["t"]), [Anomaly::Disturbed("t-0".to_owned())]);
}

#[test]
fn a_missing_broker_leader_or_in_sync_replica_is_found() {
    assert_eq!(full_replication(&views(Some(1))), []);
    let changes: [fn(&mut Views); 3] = [
        |views| views.get_mut(&1).unwrap().brokers = [1].into(),
        |views| topic_on_broker_2(views).partitions.get_mut(&0).unwrap().leader = -1,
        |views| topic_on_broker_2(views).partitions.get_mut(&0).unwrap().isr = [1].into(),
    ];
    for change in changes {
        let mut views = views(Some(1));
        change(&mut views);
        assert_eq!(full_replication(&views).len(), 1, "{views:?}");
    }
}

#[test]
fn a_leader_that_applies_another_limit_is_found() {
    let (accepted, refused) = (ErrorCode::NONE, ErrorCode::MESSAGE_TOO_LARGE);
    let answers = [(accepted, refused), (accepted, accepted), (refused, refused)];
    let probes = answers.map(|(at_limit, above_limit)| Probe { topic: "t".to_owned(), at_limit, above_limit });
    assert_eq!(configs_in_force(&probes), [1, 2].map(|index| Anomaly::ConfigNotInForce(probes[index].clone())));
}

#[test]
fn a_shorter_or_different_replica_is_found() {
    let check = |last: &[u8]| equal_replicas("t-0", &[vec![1, 2, 3], vec![1, 2, 3], last.to_vec()]);
    assert_eq!(check(&[1, 2, 3]), None);
    assert_eq!(texts(check(&[1, 2])), ["the replicas of t-0 differ at byte 2"]);
    assert_eq!(texts(check(&[1, 9, 3])), ["the replicas of t-0 differ at byte 1"]);
}

#[test]
fn a_client_that_does_not_resume_is_found() {
    let work =
        ["acked p 0 t 0 0 1 1", "read p 0 t 0 0", "commit g t 0 1 acknowledged", "write set-user u 1 acknowledged"];
    let before = history(&work).progress();
    assert_eq!(clients_progress(&before, &history(&work.repeat(2))), []);
    let without_success =
        ["acked q 0 t 0 1 1 1", "read q 0 t 1 0", "commit g t 0 2 unknown", "write set-user u 2 refused"];
    assert_eq!(
        texts(clients_progress(&before, &history(&[work, without_success].concat()))),
        ["offset commits", "reads of t-0", "records of p", "writes that set-user"]
            .map(|it| format!("not recovered: {it} stay at 1"))
    );
}

#[test]
fn metadata_that_apache_kafka_cannot_apply_is_found_in_its_log() {
    let log = "ERROR Encountered metadata publishing fault: Error loading authorizer changes\n";
    assert_eq!(node_log("broker", log, &[]).len(), 1);
}

#[test]
fn a_panic_and_a_removal_of_committed_records_are_found_in_a_log() {
    let log = "started\nthread 'x' panicked at a.rs\ntruncating below the high watermark partition=\"orders-1\"\n";
    assert_eq!(node_log("broker", log, &["orders"]).len(), 2);
    assert_eq!(texts(node_log("broker", log, &["payments"])), ["broker logged: thread 'x' panicked at a.rs"]);
}
