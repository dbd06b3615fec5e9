//! Scenes of a transactional id's life, written down line by line. The whole of it, with leaders and faults, is in `broker/simulator`.

use std::collections::VecDeque;

use kedge_metadata_state::oldest_peer_version::Release;
use kedge_protocol::{ErrorCode, batch::BatchBuilder, transaction_records::TransactionLogValue};

use super::{
    Call, Transaction,
    core::{Core, Effect, Settings, Then},
    transaction::record,
};
use crate::machine::{Loader, Machine, Producer, TransactionVersion, WaiterId, Write, parse_versioned};

const SETTINGS: Settings =
    Settings { max_timeout_ms: 900_000, id_expiration_ms: 1_000_000, grace_ms: 10_000, feature_level: 0 };

/// A core with one id `t`, driven by hand.
struct Scene {
    core: Core,
    feature_level: i16,
    now_ms: i64,
    calls: u64,
    writes: VecDeque<Write<Then>>,
    log: BatchBuilder,
    text: String,
}

impl Scene {
    fn new() -> Scene {
        let core = Core::start(&SETTINGS, Loader::default(), 0, 0);
        Scene {
            core,
            feature_level: 0,
            now_ms: 0,
            calls: 0,
            writes: VecDeque::new(),
            log: BatchBuilder::new(0),
            text: String::new(),
        }
    }

    /// Producer 7 has a transaction open, under epoch 0, with a minute to live.
    fn open() -> Scene {
        let mut scene = Scene::new();
        scene.init(None, Some(7)).stored().add((7, 0), 0).stored();
        scene.text.clear();
        scene
    }

    /// Writes down an event and what came of it.
    fn settle(&mut self, event: &str) -> &mut Scene {
        self.text += &format!("{event}\n");
        for effect in self.core.take_effects() {
            let line = match effect {
                Effect::Reply(waiter, reply) => format!("{} <- {reply:?}", waiter.0),
                Effect::Errand(it) => {
                    format!("markers {:?} commit {} to {:?}", it.producer, it.is_commit, it.partitions)
                }
                Effect::Log(line) => format!("log {line}"),
                Effect::Write(write) => {
                    let value = write.records[0].value.clone();
                    self.writes.push_back(write);
                    value.map_or("write a tombstone".to_owned(), |value| {
                        let it: TransactionLogValue = parse_versioned(value).unwrap();
                        let partitions = it
                            .transaction_partitions
                            .map(|all| all.into_iter().flat_map(|it| it.partition_ids).collect::<Vec<_>>());
                        let (producer, since_ms) =
                            ((it.producer_id, it.producer_epoch), it.transaction_start_timestamp_ms);
                        format!(
                            "write {producer:?} state {} since {since_ms} partitions {partitions:?}",
                            it.transaction_status
                        )
                    })
                }
            };
            self.text += &format!("    {line}\n");
        }
        self
    }

    fn call(&mut self, call: Call) -> &mut Scene {
        self.calls += 1;
        let event = format!("{}: {call:?}", self.calls).replace(", V0)", ")");
        self.core.call(self.now_ms, "t", call, WaiterId(self.calls));
        self.settle(&event)
    }

    fn init(&mut self, expected: Option<Producer>, fresh_id: Option<i64>) -> &mut Scene {
        self.call(Call::Init { timeout_ms: 60_000, expected, fresh_id })
    }

    fn add(&mut self, producer: Producer, partition: i32) -> &mut Scene {
        let version = TransactionVersion::at_level(self.feature_level);
        self.call(Call::Add(producer, [("orders".to_owned(), [partition].into())].into(), version))
    }

    fn end_epoch(&mut self, producer: Producer, is_commit: bool) -> &mut Scene {
        self.call(Call::EndEpoch { producer, is_commit, fresh_id: None })
    }

    /// The same as [`Scene::open`] at `transaction.version` 2.
    fn open_at_2() -> Scene {
        let mut scene = Scene::new();
        scene.feature_level = 2;
        scene.take_over().init(None, Some(7)).stored().add((7, 0), 0).stored().text.clear();
        scene
    }

    fn end_write(&mut self, result: Result<i64, ErrorCode>) -> &mut Scene {
        let write = self.writes.pop_front().expect("a write is under way");
        self.log.append(0, Some(&write.records[0].key), write.records[0].value.as_deref(), &[]);
        self.core.written(self.now_ms, write.then, result);
        self.settle(&format!("the write ends: {result:?}"))
    }

    fn stored(&mut self) -> &mut Scene {
        self.end_write(Ok(0))
    }

    fn marked(&mut self) -> &mut Scene {
        self.core.marked(self.now_ms, "t");
        self.settle("the markers are written")
    }

    fn wait(&mut self, ms: i64) -> &mut Scene {
        self.now_ms += ms;
        self.core.tick(self.now_ms);
        self.core.expire(self.now_ms);
        self.settle(&format!("{ms} ms pass"))
    }

    fn take_over(&mut self) -> &mut Scene {
        let mut loader = Loader::default();
        if self.calls > 0 {
            assert_eq!(loader.load(&self.log.clone().build()), Vec::<String>::new());
        }
        let settings = Settings { feature_level: self.feature_level, ..SETTINGS };
        (self.core, self.writes) = (Core::start(&settings, loader, self.now_ms, self.now_ms), VecDeque::new());
        self.settle("another coordinator takes over")
    }
}

#[test]
fn one_transaction_follows_the_other_without_a_refusal() {
    let mut scene = Scene::new();
    scene.add((7, 0), 0).call(Call::Init { timeout_ms: 900_001, expected: None, fresh_id: None });
    scene.init(None, None).init(None, Some(7)).stored().call(Call::End((7, 0), true));
    scene.wait(5).add((7, 0), 0).stored().add((7, 0), 0).stored();
    scene.wait(5).add((7, 0), 1).stored().add((8, 0), 1).add((7, 1), 1);
    scene.call(Call::End((7, 0), true)).stored().call(Call::End((7, 0), false));
    scene.add((7, 0), 2).marked().stored().stored();
    scene.call(Call::End((7, 0), false)).stored().call(Call::End((7, 0), false)).wait(250);
    scene.marked().stored().call(Call::End((7, 0), false)).stored();
    insta::assert_snapshot!(scene.text);
}

#[test]
fn a_new_producer_fences_the_former_one() {
    let mut scene = Scene::open();
    scene.init(None, None).stored().add((7, 0), 1).marked().stored().stored();
    scene.init(Some((7, 0)), None).init(Some((7, 2)), None).stored().init(Some((7, 2)), None).stored();
    scene.add((7, 3), 0).stored().init(Some((7, 2)), None).init(Some((7, 3)), None).stored().marked().stored().stored();
    insta::assert_snapshot!(scene.text);
}

/// KAFKA-7519 and KAFKA-9666: a failed write left the id pending, or used its epochs up.
#[test]
fn a_transaction_is_aborted_for_its_age_however_often_the_write_fails() {
    let mut scene = Scene::open();
    let short = Err(ErrorCode::NOT_ENOUGH_REPLICAS);
    scene.add((7, 0), 1).end_write(short).wait(59_999).wait(1).end_write(short).wait(200).stored();
    scene.marked().end_write(short).wait(200).stored().call(Call::End((7, 0), true));
    scene.wait(1_000_000).end_write(short).wait(1).stored().add((7, 1), 0).take_over();
    assert_eq!(scene.core.count(), 0);
    insta::assert_snapshot!(scene.text);
}

#[test]
fn the_next_coordinator_goes_on_where_the_log_ends() {
    let mut scene = Scene::open();
    scene.wait(59_000).take_over().wait(9_999).call(Call::End((7, 0), true)).stored();
    scene.take_over().call(Call::End((7, 0), true)).marked().stored().stored();
    scene.take_over().call(Call::End((7, 0), true)).stored();
    insta::assert_snapshot!(scene.text);
}

/// Such a coordinator cannot write. The producer may have gone on to another transaction with its successor.
#[test]
fn a_replaced_coordinator_acknowledges_no_call_that_looks_like_a_retry() {
    let timed_out = Err(ErrorCode::REQUEST_TIMED_OUT);
    let mut scene = Scene::open();
    scene.add((7, 0), 0);
    assert!(!scene.text.contains("Done"), "{}", scene.text);
    assert!(scene.end_write(timed_out).text.contains("COORDINATOR_NOT_AVAILABLE"));

    scene.call(Call::End((7, 0), true)).stored().marked().stored().text.clear();
    scene.call(Call::End((7, 0), true));
    assert!(!scene.text.contains("Done"), "{}", scene.text);
    assert!(scene.end_write(timed_out).text.contains("COORDINATOR_NOT_AVAILABLE"));
}

/// KAFKA-18660.
#[test]
fn the_last_epoch_is_kept_for_fencing() {
    let mut scene = Scene::new();
    for _ in 0..i16::MAX {
        scene.init(None, Some(7)).stored().text.clear();
    }
    let last = (7, i16::MAX - 1);
    scene.add(last, 0).stored().init(Some(last), None).stored().marked().stored();
    scene.init(Some(last), Some(8)).stored().init(Some(last), None).stored();
    insta::assert_snapshot!(scene.text);
}

#[test]
fn with_version_2_each_transaction_has_its_own_epoch() {
    let mut scene = Scene::open_at_2();
    scene.end_epoch((7, 0), true).stored().add((7, 1), 1).add((7, 1), 2).add((7, 0), 3).marked().stored().stored();
    scene.end_epoch((7, 0), true).end_epoch((7, 1), false).stored().take_over().marked().stored();
    scene.end_epoch((7, 1), false).stored().end_epoch((7, 1), true).end_epoch((7, 2), true);
    scene.end_epoch((7, 2), false).stored().marked().stored();
    scene.add((7, 3), 0).stored().wait(60_000).stored().marked().stored().end_epoch((7, 3), false).stored();
    insta::assert_snapshot!(scene.text);
}

#[test]
fn with_version_2_the_last_epoch_leads_to_a_new_producer_id() {
    let last = (7, i16::MAX - 1);
    let mut text = String::new();
    for is_timed_out in [false, true] {
        let mut scene = Scene::open_at_2();
        let mut used = Transaction { producer: last, ..scene.core.get("t").unwrap().clone() };
        used.timeout_ms = if is_timed_out { 1 } else { used.timeout_ms };
        let record = record("t", Some(&used), true);
        scene.log.append(0, Some(&record.key), record.value.as_deref(), &[]);
        scene.take_over();
        if is_timed_out {
            scene.wait(10_000).stored().marked().stored();
        }
        scene
            .end_epoch(last, false)
            .call(Call::EndEpoch { producer: last, is_commit: false, fresh_id: Some(8) })
            .stored();
        if !is_timed_out {
            scene.take_over().marked().stored();
        }
        scene.take_over().end_epoch(last, false).stored().add((8, 0), 0).stored();
        text += &scene.text;
    }
    insta::assert_snapshot!(text);
}

/// Apache Kafka takes the zombie's abort for a retry, and tells it the epoch of the other producer.
#[test]
fn a_fenced_producer_does_not_learn_the_epoch_of_a_successor_with_an_older_client() {
    let mut scene = Scene::new();
    scene.init(None, Some(7)).stored().init(None, None).stored().add((7, 1), 0).stored();
    scene.call(Call::End((7, 1), false)).stored().marked().stored().text.clear();
    assert!(scene.end_epoch((7, 0), false).text.contains("PRODUCER_FENCED"), "{}", scene.text);
}

#[test]
fn a_record_has_tags_only_if_every_coordinator_can_read_them() {
    for (level, version, oldest, expected) in [
        (0, TransactionVersion::V0, Release::CURRENT, 0),
        (1, TransactionVersion::V0, Release::CURRENT, 1),
        (0, TransactionVersion::V2, Release::CURRENT, 1),
        (0, TransactionVersion::V2, Release::TOPIC_IDS, 0),
    ] {
        let mut scene = Scene::open();
        scene.core.set_feature_level(level);
        scene.core.set_oldest_peer_version(oldest);
        scene.call(Call::Add((7, 0), Default::default(), version));
        assert_eq!(scene.writes[0].records[0].value.as_ref().unwrap()[..2], [0, expected]);
    }
}

#[test]
fn a_leader_is_told_of_partitions_that_are_in_the_log_while_more_are_added() {
    let mut scene = Scene::open();
    scene.add((7, 0), 1);
    let has =
        |scene: &Scene, producer, partition| scene.core.to_verify("t", producer).map(|it| it.has("orders", partition));
    assert_eq!([has(&scene, (7, 0), 0), has(&scene, (7, 0), 1)], [Ok(true), Ok(false)]);
    assert_eq!(has(&scene, (7, 1), 0), Err(ErrorCode::PRODUCER_FENCED));
    scene.stored().call(Call::End((7, 0), false)).stored();
    assert_eq!(has(&scene, (7, 0), 0), Err(ErrorCode::CONCURRENT_TRANSACTIONS));
    assert_eq!(has(scene.marked().stored(), (7, 0), 0), Ok(false));
}

#[test]
fn idle_ids_cost_no_timer_and_are_forgotten() {
    let mut core = Scene::new().core;
    let finish_writes = |core: &mut Core| {
        for effect in core.take_effects() {
            if let Effect::Write(write) = effect {
                core.written(0, write.then, Ok(0));
            }
        }
    };
    for number in 0..50_000 {
        let init = Call::Init { timeout_ms: 1, expected: None, fresh_id: Some(number) };
        core.call(0, &format!("sink-{number}"), init, WaiterId(number as u64));
    }
    finish_writes(&mut core);
    assert_eq!((core.count(), core.next_deadline_ms()), (50_000, None));
    core.expire(SETTINGS.id_expiration_ms);
    finish_writes(&mut core);
    assert_eq!(core.count(), 0);
}

#[test]
fn an_end_that_may_have_overtaken_its_batches_is_repeated_once() {
    for (is_commit, repeated) in [(true, "Refused(INVALID_TXN_STATE"), (false, "write (7, 2) state 3")] {
        // It arrives while the last markers are written, or long after.
        for is_waiting in [true, false] {
            let mut scene = Scene::open_at_2();
            scene.end_epoch((7, 0), true).stored();
            match is_waiting {
                true => scene.end_epoch((7, 1), is_commit).marked().stored(),
                false => scene.marked().stored().wait(5_000).end_epoch((7, 1), is_commit),
            };
            assert!(scene.text.ends_with("4 <- Refused(CONCURRENT_TRANSACTIONS (51))\n"), "{}", scene.text);
            scene.text.clear();
            assert!(scene.end_epoch((7, 1), is_commit).text.contains(repeated), "{}", scene.text);
        }
    }
}
