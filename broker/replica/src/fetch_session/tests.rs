//! Tests of the session table.

use super::*;
use crate::Waiters;

fn at(elapsed_ms: i64) -> MonotonicTime {
    MonotonicTime::from_ms(elapsed_ms)
}

fn request(session_id: i32, session_epoch: i32, partitions: &[i32]) -> FetchRequest {
    let partitions = partitions
        .iter()
        .map(|partition| FetchPartition { partition: *partition, fetch_offset: 5, ..Default::default() })
        .collect();
    let topics = vec![FetchTopic { topic: "t".to_owned(), partitions, ..Default::default() }];
    FetchRequest { session_id, session_epoch, topics, ..Default::default() }
}

fn forgetting(session_id: i32, session_epoch: i32, partitions: &[i32]) -> FetchRequest {
    let forgotten = ForgottenTopic { topic: "t".to_owned(), partitions: partitions.to_vec(), ..Default::default() };
    FetchRequest {
        topics: Vec::new(),
        forgotten_topics_data: vec![forgotten].into(),
        ..request(session_id, session_epoch, &[])
    }
}

fn outcome(high_watermark: i64) -> Outcome {
    Outcome {
        has_records: false,
        is_exceptional: false,
        is_behind: false,
        high_watermark,
        log_start_offset: 0,
        idle_mark: None,
    }
}

/// Runs one request; every partition comes to what `outcome` says.
fn run(
    sessions: &mut FetchSessions,
    request: &FetchRequest,
    outcome: impl Fn(i32) -> Outcome,
    now_ms: i64,
) -> Result<(i32, Vec<i32>), ErrorCode> {
    run_as(sessions, request, outcome, false, now_ms)
}

fn run_as(
    sessions: &mut FetchSessions,
    request: &FetchRequest,
    outcome: impl Fn(i32) -> Outcome,
    is_privileged: bool,
    now_ms: i64,
) -> Result<(i32, Vec<i32>), ErrorCode> {
    let SessionFetch { mode, wanted, waiter } = sessions.begin(request, 12, at(now_ms))?;
    let results = with_outcomes(wanted, outcome);
    let (session_id, told) = sessions.finish(mode, &waiter, is_privileged, false, &results, at(now_ms))?;
    let told = results.iter().zip(told).filter(|(_, told)| *told).map(|((wanted, _), _)| wanted.key.partition_id);
    Ok((session_id, told.collect()))
}

/// Runs one request of a follower. Returns its session, its waiter, and the partitions that it looked at.
fn look(
    sessions: &mut FetchSessions,
    request: &FetchRequest,
    outcome: impl Fn(i32) -> Outcome,
    now_ms: i64,
) -> (i32, Arc<Waiter>, Vec<i32>) {
    let SessionFetch { mode, wanted, waiter } = sessions.begin(request, 12, at(now_ms)).unwrap();
    let results = with_outcomes(wanted, outcome);
    let (session_id, _) = sessions.finish(mode, &waiter, true, false, &results, at(now_ms)).unwrap();
    (session_id, waiter, results.iter().map(|(wanted, _)| wanted.key.partition_id).collect())
}

fn with_outcomes(
    wanted: Vec<RequestedPartition>,
    outcome: impl Fn(i32) -> Outcome,
) -> Vec<(RequestedPartition, Outcome)> {
    let outcomes: Vec<Outcome> = wanted.iter().map(|wanted| outcome(wanted.key.partition_id)).collect();
    wanted.into_iter().zip(outcomes).collect()
}

#[test]
fn a_session_tells_only_what_is_new() {
    let mut sessions = FetchSessions::new(10, 41, 0);
    // The requests are a second apart, so that the slow sweep looks at every partition.
    let (id, told) = run(&mut sessions, &request(0, 0, &[0, 1, 2]), |_| outcome(5), 0).unwrap();
    assert_eq!((id, told), (147_276_343, vec![0, 1, 2]));
    let (_, told) = run(&mut sessions, &request(id, 1, &[]), |_| outcome(5), 1_000).unwrap();
    assert_eq!(told, [] as [i32; 0]);
    // A high watermark that moved, records, an error.
    let at = |partition| match partition {
        0 => outcome(6),
        1 => Outcome { has_records: true, ..outcome(5) },
        _ => Outcome { is_exceptional: true, ..outcome(-1) },
    };
    assert_eq!(run(&mut sessions, &request(id, 2, &[]), at, 2_000).unwrap().1, [0, 1, 2]);
    // After the error the state is told again; 1 had records and went to the end.
    let (_, told) = run(&mut sessions, &request(id, 3, &[]), |_| outcome(6), 3_000).unwrap();
    assert_eq!(told, [2, 1]);
    // New and forgotten partitions.
    assert_eq!(run(&mut sessions, &request(id, 4, &[7]), |_| outcome(6), 4_000).unwrap().1, [7]);
    assert_eq!(run(&mut sessions, &forgetting(id, 5, &[0, 1]), |_| outcome(9), 5_000).unwrap().1, [2, 7]);
    assert_eq!(sessions.size(), (1, 2));
}

/// Each consumer that had come and gone cost what it had fetched, for a thousand of them.
#[test]
fn a_client_that_left_without_a_word_is_forgotten() {
    let mut sessions = FetchSessions::new(10, 1, 0);
    run(&mut sessions, &request(0, 0, &[0, 1]), |_| outcome(5), 0).unwrap();
    let (waiting, _) = run(&mut sessions, &request(0, 0, &[2]), |_| outcome(5), 0).unwrap();
    let long_wait = sessions.begin(&request(waiting, 1, &[]), 12, at(0)).unwrap();
    sessions.forget_idle(at(MIN_RESIDENCE_MS));
    assert_eq!(sessions.size(), (2, 3));
    sessions.forget_idle(at(MIN_RESIDENCE_MS + 1));
    assert_eq!(sessions.size(), (1, 1));
    drop(long_wait);
    sessions.forget_idle(at(MIN_RESIDENCE_MS + 1));
    assert_eq!(sessions.size(), (0, 0));
}

/// A name of 32 KB, copied for each of 40 000 partitions, took gigabytes, and kept them while the session lived.
#[test]
fn the_partitions_of_a_topic_share_its_name() {
    let mut sessions = FetchSessions::new(10, 1, 0);
    let wanted = sessions.begin(&request(0, 0, &[0, 1]), 12, at(0)).unwrap().wanted;
    let [first, second] = [0, 1].map(|index: usize| wanted[index].key.topic_name());
    assert_eq!((first, first.as_ptr()), ("t", second.as_ptr()));
}

#[test]
fn a_request_looks_at_what_has_changed() {
    let mut sessions = FetchSessions::new(10, 1, 1_000);
    let all: Vec<i32> = (0..100).collect();
    let (id, waiter, _) = look(&mut sessions, &request(0, 0, &all), |_| outcome(5), 0);
    let partitions: Vec<Waiters> = all.iter().map(|_| Waiters::default()).collect();
    for (number, waiters) in partitions.iter().enumerate() {
        waiters.register_session(&waiter, number, true);
    }
    let mut epoch = 0;
    let mut looks = |sessions: &mut FetchSessions, named: &[i32], outcome: &dyn Fn(i32) -> Outcome, now_ms: i64| {
        epoch += 1;
        look(sessions, &request(id, epoch, named), outcome, now_ms).2
    };
    let settled = |_| outcome(5);
    assert_eq!(looks(&mut sessions, &[], &settled, 1), [0; 0]);
    partitions[7].wake();
    partitions[3].wake();
    assert_eq!(looks(&mut sessions, &[40], &settled, 2), [3, 7, 40], "named, or moved");
    // Records that may not have arrived, an error, more than the response had room for: looked at until they are settled.
    let unsettled = |partition| match partition {
        1 => Outcome { has_records: true, is_behind: true, ..outcome(6) },
        2 => Outcome { is_exceptional: true, ..outcome(-1) },
        _ => Outcome { is_behind: true, ..outcome(5) },
    };
    assert_eq!(looks(&mut sessions, &[1, 2, 3], &unsettled, 3), [1, 2, 3]);
    assert_eq!(looks(&mut sessions, &[], &unsettled, 4), [2, 3, 1], "what had records comes last");
    assert_eq!(looks(&mut sessions, &[], &settled, 5).len(), 3);
    assert_eq!(looks(&mut sessions, &[], &settled, 6), [0; 0]);
    assert_eq!(looks(&mut sessions, &[], &settled, 1_000).len(), 100, "now and then everything");
    assert_eq!(looks(&mut sessions, &[], &settled, 1_001), [0; 0]);
    sessions.look_at_all();
    assert_eq!(looks(&mut sessions, &[], &settled, 1_002).len(), 100, "and when the readers have changed");
}

#[test]
fn no_request_of_a_large_session_looks_at_all_of_it() {
    let mut sessions = FetchSessions::new(10, 1, 1_000);
    let mut look = |request: FetchRequest, now_ms| look(&mut sessions, &request, |_| outcome(5), now_ms);
    let (id, ..) = look(request(0, 0, &Vec::from_iter(0..5_000)), 0);
    let looks: Vec<usize> =
        (1..=10).map(|epoch| look(request(id, epoch, &[]), i64::from(epoch) * 100).2.len()).collect();
    assert_eq!(looks, [500; 10]);
}

#[test]
fn idle_partitions_of_a_follower_are_marked_by_every_request_and_read_seldom() {
    let mut sessions = FetchSessions::new(10, 1, 1_000);
    let marks: Vec<IdleMark> = (0..20_000).map(|_| IdleMark::default()).collect();
    let idle = |partition: i32| Outcome { idle_mark: Some(marks[partition as usize].clone()), ..outcome(5) };
    let mut look = |request: FetchRequest, now_ms| look(&mut sessions, &request, idle, now_ms);
    let (id, waiter, _) = look(request(0, 0, &Vec::from_iter(0..20_000)), 0);
    let mut read = BTreeSet::new();
    for epoch in 1..=40 {
        let now_ms = i64::from(epoch) * 10_000;
        let (_, _, looked) = look(request(id, epoch, &[]), now_ms);
        assert_eq!(looked.len(), 500);
        assert!(marks.iter().all(|mark| mark.get() == at(now_ms)));
        read.extend(looked);
    }
    assert_eq!(read.len(), 20_000);

    let partition = Waiters::default();
    partition.register_session(&waiter, 7_000, true);
    partition.wake();
    sessions.begin(&forgetting(id, 41, &[7_002]), 12, at(401_000)).unwrap();
    assert_eq!(marks[7_000].get(), at(400_000), "what has moved may be behind");
    assert_eq!(marks[7_001].get(), at(401_000));
    assert_eq!(marks[7_002].get(), at(400_000), "it is no longer fetched");

    // The response is lost, and the follower asks again.
    let has_records = |_| Outcome { has_records: true, is_behind: true, ..outcome(5) };
    assert_eq!(run_as(&mut sessions, &request(id, 42, &[]), has_records, true, 402_000).unwrap().1, [7_000]);
    run_as(&mut sessions, &request(id, 43, &[]), has_records, true, 402_001).unwrap();
    assert_eq!((marks[7_000].get(), marks[7_001].get()), (at(400_000), at(402_001)));
}

#[test]
fn a_session_that_an_abandoned_request_opens_does_not_stop_the_marks_of_the_live_one() {
    let mut sessions = FetchSessions::new(10, 1, 1_000_000);
    let mark = IdleMark::default();
    let idle = |_| Outcome { idle_mark: Some(mark.clone()), ..outcome(5) };
    let (live, _) = run_as(&mut sessions, &request(0, 0, &[0]), idle, true, 20).unwrap();
    run_as(&mut sessions, &request(0, 0, &[0]), idle, true, 10).unwrap();
    run_as(&mut sessions, &request(live, 1, &[]), idle, true, 100_000).unwrap();
    assert_eq!(mark.get(), at(100_000));
    sessions.forget_idle(at(200_000));
    run_as(&mut sessions, &request(live, 2, &[]), idle, true, 200_000).unwrap();
    assert_eq!((sessions.size(), mark.get()), ((1, 1), at(200_000)));
    sessions.forget_idle(at(400_000));
    assert_eq!((sessions.size(), mark.get()), ((0, 0), at(200_000)));
}

#[test]
fn idle_partitions_of_a_consumer_are_read_seldom() {
    let mut sessions = FetchSessions::new(10, 1, 1_000);
    let (id, _) = run(&mut sessions, &request(0, 0, &Vec::from_iter(0..20_000)), |_| outcome(5), 0).unwrap();
    assert_eq!(sessions.begin(&request(id, 1, &[]), 12, at(10_000)).unwrap().wanted.len(), 500);
}

#[test]
fn what_moves_while_a_request_waits_is_due_until_it_is_settled() {
    let mut sessions = FetchSessions::new(10, 1, 1_000);
    let (id, _) = run(&mut sessions, &request(0, 0, &[0, 1, 2]), |_| outcome(5), 0).unwrap();
    let waiting = sessions.begin(&request(id, 1, &[]), 12, at(1)).unwrap();
    let Mode::Incremental { session_id, next_epoch } = waiting.mode else { panic!("{:?}", waiting.mode) };
    assert_eq!((waiting.wanted, sessions.moved(session_id, next_epoch)), (vec![], Some(vec![])));
    let partition = Waiters::default();
    partition.register_session(&waiting.waiter, 2, true);
    partition.wake();
    let moved = sessions.moved(session_id, next_epoch).unwrap();
    assert_eq!(moved.iter().map(|wanted| wanted.key.partition_id).collect::<Vec<_>>(), [2]);
    // Its connection is lost, the answer with it: the next request looks again.
    let next = sessions.begin(&request(id, 2, &[]), 12, at(2)).unwrap();
    assert_eq!(next.wanted, moved);
    assert_eq!(sessions.moved(session_id, next_epoch), None, "overtaken");
}

#[test]
fn errors_at_the_top() {
    let mut sessions = FetchSessions::new(10, 1, 0);
    let (id, _) = run(&mut sessions, &request(0, 0, &[0]), |_| outcome(5), 0).unwrap();
    let begin = |sessions: &mut FetchSessions, id, epoch, version| {
        sessions.begin(&request(id, epoch, &[]), version, at(0)).map(|begun| begun.mode)
    };
    assert_eq!(begin(&mut sessions, id + 1, 1, 12), Err(ErrorCode::FETCH_SESSION_ID_NOT_FOUND));
    assert_eq!(begin(&mut sessions, id, 2, 12), Err(ErrorCode::INVALID_FETCH_SESSION_EPOCH));
    assert_eq!(begin(&mut sessions, id, 1, 13), Err(ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR));
    assert!(begin(&mut sessions, id, 1, 12).is_ok());
    assert_eq!(begin(&mut sessions, id, 1, 12), Err(ErrorCode::INVALID_FETCH_SESSION_EPOCH), "sent twice");
}

#[test]
fn a_slower_answer_of_the_same_session_is_void() {
    let mut sessions = FetchSessions::new(10, 1, 0);
    let (id, _) = run(&mut sessions, &request(0, 0, &[0]), |_| outcome(5), 0).unwrap();
    let slow = sessions.begin(&request(id, 1, &[]), 12, at(0)).unwrap();
    run(&mut sessions, &request(id, 2, &[]), |_| outcome(6), 0).unwrap();
    assert_eq!(
        sessions.finish(slow.mode, &slow.waiter, false, false, &[], at(0)),
        Err(ErrorCode::INVALID_FETCH_SESSION_EPOCH)
    );
}

#[test]
fn closing_and_emptying_ends_a_session() {
    let mut sessions = FetchSessions::new(10, 1, 0);
    let (id, _) = run(&mut sessions, &request(0, 0, &[0, 1]), |_| outcome(5), 0).unwrap();
    let (closed, told) = run(&mut sessions, &request(id, -1, &[0]), |_| outcome(5), 0).unwrap();
    assert_eq!((closed, told, sessions.size()), (NO_SESSION, vec![0], (0, 0)));
    let (id, _) = run(&mut sessions, &request(0, 0, &[0, 1]), |_| outcome(5), 0).unwrap();
    assert_eq!(run(&mut sessions, &forgetting(id, 1, &[0, 1]), |_| outcome(5), 0).unwrap(), (NO_SESSION, vec![]));
    assert_eq!(sessions.size(), (0, 0));
    // A full request in the name of a session replaces it.
    let (id, _) = run(&mut sessions, &request(0, 0, &[0, 1]), |_| outcome(5), 0).unwrap();
    let (next, _) = run(&mut sessions, &request(id, 0, &[0]), |_| outcome(5), 0).unwrap();
    assert_ne!(next, id);
    assert_eq!(sessions.size(), (1, 1));
}

#[test]
fn old_versions_have_no_sessions() {
    let mut sessions = FetchSessions::new(10, 1, 0);
    let old = FetchRequest { session_epoch: 0, ..request(0, 0, &[0]) };
    assert_eq!(sessions.begin(&old, 6, at(0)).unwrap().mode, Mode::Sessionless);
}

#[test]
fn who_makes_room_for_whom() {
    let open = |sessions: &mut FetchSessions, partitions: i32, is_privileged, now_ms| {
        let partitions: Vec<i32> = (0..partitions).collect();
        run_as(sessions, &request(0, 0, &partitions), |_| outcome(5), is_privileged, now_ms).unwrap().0
    };
    let later_ms = MIN_RESIDENCE_MS + 1;

    let mut sessions = FetchSessions::new(1, 1, 0);
    let young = open(&mut sessions, 3, false, 0);
    assert_eq!(open(&mut sessions, 9, false, 1), NO_SESSION, "a young session stays");
    assert_ne!(open(&mut sessions, 1, true, 2), NO_SESSION, "but not for a follower");
    assert!(!sessions.sessions.contains_key(&young));
    assert_eq!(open(&mut sessions, 9, false, 3), NO_SESSION, "a follower's session stays");
    assert_ne!(open(&mut sessions, 1, false, later_ms + 2), NO_SESSION, "unless it is idle");
    assert_eq!(sessions.evictions, 2);

    let mut sessions = FetchSessions::new(1, 1, 0);
    let small = open(&mut sessions, 3, false, 0);
    run(&mut sessions, &request(small, 1, &[]), |_| outcome(5), later_ms - 10).unwrap();
    assert_eq!(open(&mut sessions, 2, false, later_ms), NO_SESSION, "a smaller one does not replace it");
    assert_ne!(open(&mut sessions, 3, false, later_ms), NO_SESSION);

    assert_eq!(open(&mut FetchSessions::new(0, 1, 0), 1, true, 0), NO_SESSION, "no slots, no sessions");
}

#[test]
fn ids_do_not_tell_each_other_and_epochs_wrap_around_without_zero() {
    let mut sessions = FetchSessions::new(10, 0x7fff_ffff, 0);
    let first = run(&mut sessions, &request(0, 0, &[0]), |_| outcome(5), 0).unwrap().0;
    let second = run(&mut sessions, &request(0, 0, &[0]), |_| outcome(5), 0).unwrap().0;
    assert_eq!((first, second), (821_893_971, 79_510_445));
    assert_eq!(next_epoch(i32::MAX), 1);
}
