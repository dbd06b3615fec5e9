//! Share groups with the consumer and the tools of Apache Kafka 4.4.

use std::{io::Write, net::TcpStream, time::Duration};

use kedge_harness::{
    Kedge, SOON, bootstrap_of,
    cluster::with_all,
    combined_configs,
    load::client_source,
    secured::{Credentials, STANDARD_AUTHORIZER},
    tools::{produce_lines, run_tool},
    topics::{all_in_sync, create_in_sync},
    wait_for, wire,
    work_queue::WorkQueue,
};
use kedge_protocol::{Request, Uuid, messages::*};
use kedge_real_parts::{ClassPath, JavaTool, KafkaConfig, Properties, Python, TestSite};

#[test]
fn no_job_is_skipped_or_accepted_twice_when_brokers_fail() {
    let site = TestSite::new("share_groups").unwrap();
    let properties = Properties::new()
        .with("min.insync.replicas", 2)
        // Both tools name the coordinator, so it must not move between them.
        .with("auto.leader.rebalance.enable", false)
        .with("transaction.state.log.replication.factor", 3)
        .with("transaction.state.log.num.partitions", 3)
        .with("share.coordinator.snapshot.update.records.per.snapshot", 20)
        .with("share.coordinator.state.topic.prune.interval.ms", 500);
    let mut nodes = Kedge::start_all(&site, combined_configs(&site, &properties));
    let bootstrap = bootstrap_of(&nodes);
    let mut queue = WorkQueue::start(&site, &bootstrap);
    queue.go_on();
    for (index, node) in nodes.iter_mut().enumerate() {
        if index == 0 {
            node.kill()
        } else {
            node.stop()
        }
        queue.go_on();
        node.restart();
        all_in_sync(&bootstrap);
    }
    queue.verify();
    queue.verify_dead_letters();

    let ours = |line: &str| run_tool(&site, &bootstrap, &format!("groups --share {line}"));
    let theirs = |line: &str| {
        let tool = JavaTool::new(&site, "org.apache.kafka.tools.consumer.group.ShareGroupCommand");
        let line = format!("--bootstrap-server {bootstrap} {line}");
        tool.of_version(ClassPath::Kafka4_4_0).args(line.split(' ')).run().unwrap().success().unwrap()
    };
    assert_eq!(ours("--list"), "jobs\n");
    ours("--group jobs --topic jobs:2 --reset-offsets --to-offset 5 --execute");
    for line in ["--group jobs --describe --verbose", "--group jobs --describe --state"] {
        assert_eq!(ours(line), theirs(line));
    }
    assert!(ours("--group jobs --describe").contains(" 2          5 "));
    // The program has read the dead letters with a consumer group.
    assert!(ours("--group dlq --delete").contains("it is not a share group"));
    assert!(ours("--group jobs --topic jobs --delete-offsets").contains("Successful"));
    assert!(ours("--group jobs --describe").contains("has no offset information"));
    assert!(theirs("--group jobs --delete").contains("was successful"));
    assert_eq!(ours("--list"), "");
}

#[test]
fn librdkafka_works_with_the_least_permissions_on_a_secured_cluster() {
    let site = TestSite::new("share_secured").unwrap();
    let credentials = Credentials::new(&site);
    let secure = |config: KafkaConfig| {
        let controller = config.address_of("CONTROLLER");
        let config = credentials.secure_broker(config);
        let of_broker = format!("PLAINTEXT://{},SECURE://{}", config.bootstrap(), config.address_of("SECURE"));
        with_all(
            config,
            &credentials
                .every_mechanism("secure", r#"username="node" password="planted-hare" user_node="planted-hare""#),
        )
        .with("listeners", format!("{of_broker},CONTROLLER://{controller}"))
        .with("advertised.listeners", of_broker)
        .with("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL,CONTROLLER:PLAINTEXT")
        .with("authorizer.class.name", STANDARD_AUTHORIZER)
    };
    let configs = Vec::from_iter(combined_configs(&site, &Properties::new()).into_iter().map(secure));
    let secured = configs[0].address_of("SECURE");
    let nodes = Kedge::start_all(&site, configs);
    let tool = |line: &str| run_tool(&site, &bootstrap_of(&nodes), line);
    for user in ["alice", "bob"] {
        tool(&format!("configs --alter --user {user} --add-config SCRAM-SHA-256=[password=planted-{user}]"));
        tool(&format!("acls --add --allow-principal User:{user} --operation Read --topic jobs"));
    }
    tool("acls --add --allow-principal User:alice --operation Read --group workers");
    tool("configs --alter --group workers --add-config share.auto.offset.reset=earliest");
    create_in_sync(&bootstrap_of(&nodes), "jobs", (3, 3), &[]);
    let lines: String = (0..90).map(|key| format!("{key}\t{key}\n")).collect();
    produce_lines(&site, &bootstrap_of(&nodes), "--topic jobs --property parse.key=true", &lines);

    let work = |user: &str| {
        let args = [&secured, &credentials.path("ca.pem"), user, &format!("planted-{user}"), "90"];
        Python::run(&site, &client_source("share_member.py"), args, SOON).unwrap().success().unwrap()
    };
    assert!(work("bob").contains("GROUP_AUTHORIZATION_FAILED"));
    assert_eq!(work("alice"), format!("{:?}\n", Vec::from_iter(0..90)));
    let described = tool("groups --share --describe --group workers");
    assert_eq!(described.lines().filter(|line| line.ends_with(" 0")).count(), 3, "{described}");
}

/// A member of the group `g` that reads both partitions of `jobs`, one record at a time.
struct Member {
    id: &'static str,
    stream: TcpStream,
    topic_id: Uuid,
    session_epoch: i32,
}

impl Member {
    fn call<R: Request>(&mut self, request: &R) -> R::Response {
        let frame = wire::encode("test", R::MAX_VERSION, request).unwrap();
        self.stream.write_all(&[&(frame.len() as u32).to_be_bytes(), &frame[..]].concat()).unwrap();
        wire::decode::<R>(R::MAX_VERSION, wire::read_response(&mut self.stream).unwrap()).unwrap()
    }

    fn beat(&mut self, member_epoch: i32) -> ShareGroupHeartbeatResponse {
        let (group_id, member_id, subscribed_topic_names) =
            ("g".to_owned(), self.id.to_owned(), Some(vec!["jobs".to_owned()]));
        self.call(&ShareGroupHeartbeatRequest {
            group_id,
            member_id,
            member_epoch,
            subscribed_topic_names,
            ..Default::default()
        })
    }

    fn join(bootstrap: &str, id: &'static str) -> Member {
        let stream = TcpStream::connect(bootstrap).unwrap();
        stream.set_read_timeout(Some(SOON)).unwrap();
        let mut member = Member { id, stream, topic_id: Uuid::ZERO, session_epoch: 0 };
        member.call(&FindCoordinatorRequest { coordinator_keys: vec!["g".to_owned()], ..Default::default() });
        member.topic_id =
            wait_for("an assignment", || Some(member.beat(0).assignment?.topic_partitions.first()?.topic_id));
        member
    }

    fn fetch(&mut self, max_wait_ms: i32) -> ShareFetchResponse {
        let (group_id, member_id, topic_id) = (Some("g".to_owned()), Some(self.id.to_owned()), self.topic_id);
        let partition = |partition_index| share_fetch_request::FetchPartition { partition_index, ..Default::default() };
        let fetched = self.call(&ShareFetchRequest {
            group_id,
            member_id,
            share_session_epoch: self.session_epoch,
            max_wait_ms,
            min_bytes: 1,
            max_records: 1,
            batch_size: 1,
            share_acquire_mode: 1,
            topics: vec![share_fetch_request::FetchTopic { topic_id, partitions: [0, 1].map(partition).into() }],
            ..Default::default()
        });
        self.session_epoch += 1;
        fetched
    }

    /// Fetches a record and accepts it, with a request each. Returns its partition and its offset.
    fn work(&mut self) -> (i32, i64) {
        let (group_id, member_id, topic_id) = (Some("g".to_owned()), Some(self.id.to_owned()), self.topic_id);
        let fetched = self.fetch(1_000);
        let partitions = fetched.responses.iter().flat_map(|topic| &topic.partitions);
        let mut found =
            partitions.filter_map(|it| Some((it.partition_index, it.acquired_records.first()?.first_offset)));
        let Some((partition_index, offset)) = found.next() else {
            // A partition is being loaded again.
            assert!(fetched.error_code == 0 && self.session_epoch < 100, "{fetched:?}");
            return self.work();
        };
        let batch = share_acknowledge_request::AcknowledgementBatch {
            first_offset: offset,
            last_offset: offset,
            acknowledge_types: vec![1],
        };
        let partitions = vec![share_acknowledge_request::AcknowledgePartition {
            partition_index,
            acknowledgement_batches: vec![batch],
        }];
        let topics = vec![share_acknowledge_request::AcknowledgeTopic { topic_id, partitions }];
        let share_session_epoch = self.session_epoch;
        let acknowledged = self.call(&ShareAcknowledgeRequest {
            group_id,
            member_id,
            share_session_epoch,
            topics,
            ..Default::default()
        });
        self.session_epoch += 1;
        assert_eq!(acknowledged.responses[0].partitions[0].error_code, 0);
        (partition_index, offset)
    }
}

#[test]
fn partitions_take_turns_and_a_new_group_does_not_inherit_the_position_of_a_deleted_one() {
    let site = TestSite::new("share_sessions").unwrap();
    let node = Kedge::start(&site, KafkaConfig::kraft_combined(&site, 1).unwrap());
    let bootstrap = node.bootstrap();
    create_in_sync(&bootstrap, "jobs", (2, 1), &[]);
    let lines: String = (0..100).map(|key| format!("{key}\tjob\n")).collect();
    produce_lines(&site, &bootstrap, "--topic jobs --property parse.key=true", &lines);
    run_tool(&site, &bootstrap, "configs --alter --group g --add-config share.auto.offset.reset=earliest");
    let first_offsets = |member: &mut Member| {
        let done = Vec::from_iter((0..20).map(|_| member.work()));
        [0, 1].map(|partition| done.iter().find(|it| it.0 == partition).map(|it| it.1))
    };

    let mut former = Member::join(&bootstrap, "former");
    assert_eq!(first_offsets(&mut former), [Some(0); 2]);
    // Its connection stays open, as when its host has died.
    former.beat(-1);
    assert!(run_tool(&site, &bootstrap, "groups --share --delete --group g").contains("was successful"));
    assert_eq!(first_offsets(&mut Member::join(&bootstrap, "next")), [Some(0); 2]);

    run_tool(
        &site,
        &bootstrap,
        "configs --alter --group console-share-consumer --add-config share.auto.offset.reset=earliest",
    );
    let consume = |options: &str| {
        let line = format!("consume --share --topic jobs --property print.key=true {options}");
        Vec::from_iter(run_tool(&site, &bootstrap, &line).lines().map(str::to_owned))
    };
    assert_eq!(consume("--max-messages 7 --release").len(), 7);
    let mut printed = [consume("--max-messages 30 --reject"), consume("--max-messages 70")].concat();
    printed.sort_by_key(|line| line.split('\t').next().unwrap().parse::<u8>().unwrap());
    assert_eq!(printed, Vec::from_iter(lines.lines()));
}

#[test]
fn a_member_that_fetches_rarely_gets_records_and_one_beyond_its_quota_locks_none() {
    let site = TestSite::new("share_quota").unwrap();
    let config = KafkaConfig::kraft_combined(&site, 1).unwrap().with("quota.window.num", 2);
    let node = Kedge::start(&site, config);
    let bootstrap = node.bootstrap();
    create_in_sync(&bootstrap, "jobs", (2, 1), &[]);
    let lines: String = (0..400).map(|key| format!("{key}\tjob\n")).collect();
    produce_lines(&site, &bootstrap, "--topic jobs --property parse.key=true", &lines);
    run_tool(&site, &bootstrap, "configs --alter --group g --add-config share.auto.offset.reset=earliest");
    let acquired = |fetched: &ShareFetchResponse| {
        let partitions = fetched.responses.iter().flat_map(|topic| &topic.partitions);
        Vec::from_iter(
            partitions
                .flat_map(|it| it.acquired_records.iter().map(|records| (it.partition_index, records.first_offset))),
        )
    };
    let mut member = Member::join(&bootstrap, "rare");
    let mut got = Vec::from_iter((0..4).map(|_| member.work()));

    // The leader's lease has ended by then, on both partitions.
    std::thread::sleep(Duration::from_millis(600));
    let next = acquired(&member.fetch(0));
    assert_eq!(next.len(), 1);
    got.extend(next);

    run_tool(&site, &bootstrap, "configs --alter --client test --add-config consumer_byte_rate=1000");
    wait_for("a throttled fetch", || {
        let fetched = member.fetch(0);
        got.extend(acquired(&fetched));
        fetched.throttle_time_ms > 0 && acquired(&fetched).is_empty()
    });
    run_tool(&site, &bootstrap, "configs --alter --client test --delete-config consumer_byte_rate");
    got.extend((0..4).map(|_| member.work()));
    got.sort();
    for partition in [0, 1] {
        assert!(got.iter().filter(|it| it.0 == partition).zip(0..).all(|(it, offset)| it.1 == offset), "{got:?}");
    }
}
