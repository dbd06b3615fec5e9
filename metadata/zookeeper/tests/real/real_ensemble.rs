//! The contract suite on a real ensemble of three, with a server killed under it; and the rules that only a real one
//! can break: connections and watches of a large cluster, a session over an outage, a chroot. Here ZooKeeper 3.4.14 and
//! 3.9.5, every other version in `long_real_ensemble.rs`.

use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};

use kedge_metadata_store::{
    contract_suite,
    suite::{Fault, Harness},
};
use kedge_real_parts::{TestSite, ZooKeeperEnsemble, ZooKeeperVersion};
use kedge_zookeeper::{
    follow::Follow as _,
    zk::{CreateKind, Op, Read, ReadResult, ZkConnector, ZkError, ZkEvent},
};
use tokio::runtime::Builder;

use crate::harness::{Real, ensemble_at, n_connections, write_outside};

/// Places in `ZooKeeperVersion::ALL`.
const V3_4_14: usize = 1;
const V3_9_5: usize = 6;

mod zookeeper_3_4 {
    //! Creates by themselves.
    super::contract_suite!(super::Real<{ super::V3_4_14 }>);

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_large_tree_takes_one_connection() {
        super::a_large_tree_takes_one_connection::<{ super::V3_4_14 }>().await;
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn many_reads_are_as_many_requests() {
        assert!(super::requests_of_many_reads::<{ super::V3_4_14 }>().await >= super::N_READS);
    }
}

mod zookeeper_3_9 {
    //! Creates inside multis.
    super::contract_suite!(super::Real<{ super::V3_9_5 }>);

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_large_tree_takes_one_connection() {
        super::a_large_tree_takes_one_connection::<{ super::V3_9_5 }>().await;
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn many_reads_are_few_requests() {
        assert!(super::requests_of_many_reads::<{ super::V3_9_5 }>().await < super::N_READS / 2);
    }
}

const N_READS: usize = 400;

/// How many requests it takes to read so many znodes, half of which exist. The connection lasts: a server that is asked for what it
/// does not know drops it.
async fn requests_of_many_reads<const VERSION: usize>() -> usize {
    let real = Real::<VERSION>::start().await;
    let (zk, mut events) = Real::<VERSION>::connect(&real.chroot).await;
    zk.create("/there", b"x", CreateKind::Persistent).await.expect("created");
    let before = crate::harness::n_requests::<VERSION>();
    let paths = ["/there", "/not-there"].map(str::to_owned);
    let reads: Vec<Read> = paths.clone().into_iter().map(Read::Data).chain(paths.map(Read::Children)).collect();
    for _ in 0..N_READS / reads.len() {
        let found = zk.read_many(&reads).await.expect("read");
        let [Some(ReadResult::Data(data, stat)), None, Some(ReadResult::Children(names)), None] = &found[..] else {
            panic!("{found:?}")
        };
        assert_eq!((&data[..], stat.zk_version, names.len()), (&b"x"[..], 0, 0));
    }
    assert!(events.try_recv().is_err(), "the connection was lost");
    crate::harness::n_requests::<VERSION>() - before
}

/// A controller that loads watches every topic. All of it fits into one connection, and after a server died every watch still fires.
async fn a_large_tree_takes_one_connection<const VERSION: usize>() {
    const N_TOPICS: usize = 20_000;
    let real = Real::<VERSION>::start().await;
    let (zk, mut events) = Real::<VERSION>::connect(&real.chroot).await;
    let paths: Vec<String> =
        (0..N_TOPICS).map(|number| format!("/brokers/topics/{}-{number:05}", "t".repeat(200))).collect();
    for chunk in paths.chunks(90) {
        write_outside(&*zk, chunk.iter().map(|path| Op::create(path, Vec::new())).collect()).await;
    }
    let before = n_connections::<VERSION>();
    for chunk in paths.chunks(256) {
        let reads: Vec<_> = chunk
            .iter()
            .map(|path| {
                let (zk, path) = (zk.clone(), path.clone());
                tokio::spawn(async move { zk.get(&path, true).await.map(drop) })
            })
            .collect();
        for read in reads {
            read.await.expect("no panic").expect("read and watched");
        }
    }
    assert!(n_connections::<VERSION>() <= before, "watches cost connections");
    real.inject(Fault::KillServer).await;
    // A change while the client is not connected, and one on the next connection.
    let set = |path: &String| vec![Op::set(path, b"x".to_vec(), None)];
    let (first, rest) = paths.split_first().expect("there are many");
    let mut attempts = 0;
    while real.outsider.multi(set(first)).await.is_err() {
        attempts += 1;
        assert!(attempts < 200, "the ensemble does not come back");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    real.inject(Fault::Heal).await;
    for chunk in rest.chunks(90) {
        real.outsider.connected().await.expect("the session goes on");
        let sets: Vec<Op> = chunk.iter().flat_map(set).collect();
        real.outsider.multi(sets).await.expect("set");
    }
    let mut changed = std::collections::BTreeSet::new();
    let deadline = tokio::time::Instant::now() + Duration::from_secs(60);
    while changed.len() < paths.len() {
        match tokio::time::timeout_at(deadline, events.recv()).await {
            Ok(Some(ZkEvent::Changed(path))) => {
                changed.insert(path);
            }
            Ok(Some(ZkEvent::Connected(_))) => {}
            other => panic!("{other:?} after {} of {} watches", changed.len(), paths.len()),
        }
    }
}

/// An ensemble that was away for longer than a session lasts gives every session its whole time again, and a client is back soon
/// after it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_session_outlives_an_ensemble_that_was_away() {
    let site = TestSite::new("zookeeper-away").expect("a site");
    let mut server = ZooKeeperEnsemble::start(&site, 1, ZooKeeperVersion::ALL[V3_9_5]).expect("a server");
    let ensemble = ensemble_at(server.connect_string(""), 4);
    let (zk, mut events) = ensemble.connect().await.expect("connected");
    let (path, _) = zk.create("/here", b"", CreateKind::Ephemeral).await.expect("created");
    server.kill_server(0);
    assert_eq!(events.recv().await, Some(ZkEvent::Connected(false)));
    assert_eq!(zk.get(&path, false).await, Err(ZkError::NotConnected));
    tokio::time::sleep(Duration::from_secs(9)).await;
    tokio::task::block_in_place(|| server.restart_server(0)).expect("it serves again");
    let back = tokio::time::timeout(Duration::from_secs(3), events.recv()).await;
    assert_eq!(
        back,
        Ok(Some(ZkEvent::Connected(true))),
        "a client that pauses for too long, or that gave its session up"
    );
    let (_, stat) = zk.get(&path, true).await.expect("the session goes on");
    assert_eq!(stat.ephemeral_owner, zk.session_id());
    // Closed, it is told at once: what it owned is gone for others.
    zk.close().await;
    let (other, _events) = ensemble.connect().await.expect("connected");
    assert_eq!(other.exists(&path, false).await, Ok(None));
    assert_eq!(zk.get(&path, false).await, Err(ZkError::SessionOver));
}

/// A runtime that stops drops its tasks in any order, while its other threads still run some. The library panics if a watcher is
/// polled after its connection was dropped, and a panic aborts the release build.
#[test]
fn a_node_that_stops_while_it_follows_a_tree_does_not_panic() {
    const THREAD_NAME: &str = "stopping-node";
    static N_PANICS: AtomicUsize = AtomicUsize::new(0);
    let previous_hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        if std::thread::current().name() == Some(THREAD_NAME) {
            N_PANICS.fetch_add(1, Ordering::Relaxed);
        }
        previous_hook(panic);
    }));

    let site = TestSite::new("zookeeper-followed").expect("a site");
    let server = ZooKeeperEnsemble::start(&site, 1, ZooKeeperVersion::ALL[V3_9_5]).expect("a server");
    let ensemble = ensemble_at(server.connect_string(""), 6);
    for _ in 0..40 {
        let runtime = Builder::new_multi_thread().worker_threads(4).thread_name(THREAD_NAME).enable_all().build();
        let runtime = runtime.expect("a runtime");
        for _ in 0..10 {
            let mut changes = runtime.block_on(ensemble.follow()).expect("this version reports changes");
            assert_eq!(runtime.block_on(changes.take()), Some(BTreeSet::new()));
            runtime.spawn(async move { while changes.take().await.is_some() {} });
        }
        drop(runtime);
    }
    assert_eq!(N_PANICS.load(Ordering::Relaxed), 0);
}
