//! A pass over a real ensemble: everything is read, under a chroot, and a silent ensemble is an error in time.

use std::time::{Duration, Instant};

use kedge_real_parts::{TestSite, ZooKeeperEnsemble, ZooKeeperVersion};
use kedge_tree_reader::{ReadError, ReadOptions, read_changed, read_tree, summarize};
use zookeeper_async::{Acl, CreateMode, ZooKeeper};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_znodes_of_a_real_ensemble_are_read() {
    let site = TestSite::new("tree-reader").expect("a site");
    let mut ensemble = ZooKeeperEnsemble::start(&site, 3, ZooKeeperVersion::V3_9_5).expect("an ensemble");
    let plain =
        ZooKeeper::connect(&ensemble.connect_string(""), Duration::from_secs(10), |_| {}).await.expect("connected");
    let create = async |path: &str, data: &str| {
        let created = plain.create(path, data.as_bytes().to_vec(), Acl::open_unsafe().clone(), CreateMode::Persistent);
        created.await.expect("created");
    };
    for path in ["/kafka", "/kafka/brokers", "/kafka/brokers/topics"] {
        create(path, "").await;
    }
    for number in 0..300 {
        let document = r#"{"partitions":{"0":[1]},"topic_id":"x","version":3}"#;
        create(&format!("/kafka/brokers/topics/topic-{number}"), document).await;
    }

    create("/kafka/brokers/topics/topic-2/partitions", "").await;
    for index in 0..300 {
        let partition = format!("/kafka/brokers/topics/topic-2/partitions/{index}");
        create(&partition, "").await;
        create(&format!("{partition}/state"), r#"{"controller_epoch":3,"leader":1,"leader_epoch":4,"isr":[1]}"#).await;
    }
    let requests = |ensemble: &ZooKeeperEnsemble| -> usize {
        let told = (0..3).map(|server| ensemble.four_letter_word(server, "srvr").expect("an answer"));
        told.filter_map(|text| text.lines().find_map(|line| line.strip_prefix("Received: ")?.parse::<usize>().ok()))
            .sum()
    };
    let requests_before = requests(&ensemble);

    let options = ReadOptions {
        connect: ensemble.connect_string("/kafka"),
        call_timeout: Duration::from_secs(5),
        roots: ["/".to_owned()].into(),
    };
    let mut tree = read_tree(&options).await.expect("a pass");
    assert!(tree.nodes.keys().all(|path| !path.starts_with("/kafka")), "paths are those inside the chroot");
    let summary = summarize(&tree);
    assert_eq!((summary.topics.len(), summary.partitions(), summary.bad.len()), (300, 599, 0));
    let requests = requests(&ensemble) - requests_before;
    assert!((600..700).contains(&requests), "{requests} requests, not one for each topic and partition");

    // The znodes that are known to have changed are read without the rest.
    create("/kafka/brokers/topics/new", r#"{"partitions":{"0":[1]},"topic_id":"y","version":3}"#).await;
    for gone in ["/kafka/brokers/topics/topic-0", "/kafka/brokers/topics/topic-1"] {
        plain.delete(gone, None).await.expect("deleted");
    }
    plain.close().await.expect("closed");
    let changed = ["/brokers/topics/new", "/brokers/topics/topic-0"].map(str::to_owned).into();
    read_changed(&options, &mut tree, &changed).await.expect("a pass");
    let names = summarize(&tree).topics;
    assert!(names.contains_key("new") && !names.contains_key("topic-0") && names.contains_key("topic-1"));

    ensemble.stop_all().expect("stopped");
    let started = Instant::now();
    let silent = read_tree(&ReadOptions { call_timeout: Duration::from_secs(2), ..options }).await;
    assert!(matches!(silent, Err(ReadError::Timeout { .. })), "{silent:?}");
    assert!(started.elapsed() < Duration::from_secs(30));
}
