//! A cluster that Apache Kafka 4.4 has created, with its default levels, changes between the two programs.
//! It has one controller, and the brokers have `min.insync.replicas=2`.

use std::fs;

use kedge_harness::{
    SOON,
    cluster::{broker_properties, with_all},
    handover::Handover,
    load::client_source,
    node::Node,
    tally::Tally,
    tools::{produce_lines, run_tool, try_tool},
    topics::{all_in_sync, create_in_sync, create_on_brokers},
    wait_for,
    work_queue::WorkQueue,
};
use kedge_real_parts::{ClassPath, JavaProgram, JavaTool, KafkaConfig, ManagedProcess, TEST_CLUSTER_ID, TestSite};

const CONTROLLER: i32 = 3001;
const APACHE: ClassPath = ClassPath::Kafka4_4_0;

fn created_by_apache(name: &str) -> Handover {
    let site = TestSite::new(name).unwrap();
    let properties = broker_properties(3)
        .with("min.insync.replicas", 2)
        .with("transaction.state.log.replication.factor", 3)
        .with("transaction.state.log.min.isr", 2)
        .with("transaction.state.log.num.partitions", 3)
        .with("controlled.shutdown.enable", true);
    let mut configs = KafkaConfig::kraft_controllers(&site, &[CONTROLLER]).unwrap();
    let voters = configs[0].voters().to_owned();
    configs.extend((1..=3).map(|id| KafkaConfig::kraft_broker(&site, id, &voters).unwrap()));
    let start = |config| {
        let config = with_all(config, &properties).with_version(APACHE);
        let line = format!("format -t {TEST_CLUSTER_ID} -c {}", config.write().unwrap().display());
        JavaTool::storage(&site).of_version(APACHE).args(line.split(' ')).run().unwrap().success().unwrap();
        Node::Apache(config.start_without_waiting().unwrap())
    };
    let mut nodes: Vec<Node> = configs.into_iter().map(start).collect();
    nodes.iter_mut().for_each(Node::wait_until_started);
    Handover::of_nodes(&site, nodes, TEST_CLUSTER_ID, APACHE)
}

fn tool(cluster: &Handover, line: &str) -> String {
    run_tool(&cluster.site, &cluster.bootstrap(), line)
}

fn replace(cluster: &mut Handover, id: i32) {
    if cluster.node(id).is_kedge() {
        cluster.replace_with_apache(id)
    } else {
        cluster.replace_with_kedge(id)
    }
    all_in_sync(&cluster.bootstrap());
}

#[test]
fn old_and_new_producers_keep_their_transactions_while_the_programs_and_the_level_change() {
    let mut cluster = created_by_apache("kafka_4_transactions");
    let (site, bootstrap) = (cluster.site.clone(), cluster.bootstrap());
    let stop_file = site.directory().join("stop");
    let program = JavaProgram::compile(&site, &client_source("Ledger.java")).unwrap();
    let mut ledgers = [("new", APACHE), ("old", ClassPath::Kafka3_9_2)].map(|(topic, version)| {
        create_in_sync(&bootstrap, topic, (3, 3), &[]);
        let command = program.command(version, [&bootstrap, topic, stop_file.to_str().unwrap()]).unwrap();
        ManagedProcess::spawn(&site, topic, command).unwrap()
    });
    let mut go_on = || {
        for ledger in (0..5).flat_map(|_| [0, 1]) {
            let mark = ledgers[ledger].log_mark();
            ledgers[ledger].wait_for_log_line_after(mark, &["committed "], 2 * SOON).unwrap();
        }
    };
    let epoch = |cluster: &Handover, id: &str| -> i16 {
        let described = tool(cluster, &format!("transactions describe --transactional-id {id}"));
        described.lines().nth(1).unwrap().split_whitespace().nth(3).unwrap().parse().unwrap()
    };
    go_on();
    for id in [1, 2, CONTROLLER, 3] {
        replace(&mut cluster, id);
        go_on();
    }
    let before = epoch(&cluster, "new");
    go_on();
    assert!(epoch(&cluster, "new") > before + 2 && epoch(&cluster, "old") == 0);

    // A client learns of a new level when it connects.
    for (change, id) in [("downgrade --feature transaction.version=0", 1), ("upgrade --release-version 4.4", 2)] {
        tool(&cluster, &format!("features {change}"));
        go_on();
        cluster.replace_with_kedge(id);
        all_in_sync(&bootstrap);
        go_on();
    }
    for id in [3, CONTROLLER, 1, 2] {
        replace(&mut cluster, id);
        go_on();
    }
    fs::write(&stop_file, "").unwrap();
    for ledger in &mut ledgers {
        println!("{}", ledger.wait_for_log_line(&["verified "], 2 * SOON).unwrap());
    }
}

#[test]
fn a_share_group_and_a_streams_group_go_on_while_the_programs_change() {
    let mut cluster = created_by_apache("kafka_4_groups");
    let mut queue = WorkQueue::start(&cluster.site.clone(), &cluster.bootstrap());
    let mut tally = Tally::start(&cluster.site.clone(), &cluster.bootstrap());
    queue.go_on();
    tally.go_on();
    for id in [1, 2, CONTROLLER, 3, 1, CONTROLLER, 2, 3] {
        replace(&mut cluster, id);
        queue.go_on();
        tally.go_on();
    }
    queue.verify();
    tally.verify();
}

#[test]
fn each_controller_continues_with_what_the_other_has_recorded() {
    let mut cluster = created_by_apache("kafka_4_records");
    let (site, bootstrap) = (cluster.site.clone(), cluster.bootstrap());
    // Broker 3 has no replica, and answers the tools.
    let observer = cluster.config(3).bootstrap();
    create_on_brokers(&bootstrap, "orders", &[1, 2], &[]);
    let wait_for_state = |state: &str| {
        wait_for(state, || {
            let described = try_tool(&site, &observer, "topics --describe --topic orders").stdout.replace('\t', " ");
            if described.contains(state) { Ok(()) } else { Err(described) }
        });
    };
    [1, 2, 3, CONTROLLER].into_iter().for_each(|id| replace(&mut cluster, id));
    for (round, (first, last)) in [(2, 1), (1, 2)].into_iter().enumerate() {
        produce_lines(&site, &observer, "--topic orders", &format!("{round}\n"));
        cluster.node(first).stop();
        wait_for_state(&format!("Isr: {last} Elr: {first} LastKnownElr: \n"));
        cluster.node(last).process().kill_hard();
        wait_for_state(&format!("Isr:  Elr: 1,2 LastKnownElr: {last}"));

        if round == 0 {
            cluster.replace_with_apache(CONTROLLER)
        } else {
            cluster.replace_with_kedge(CONTROLLER)
        }
        cluster.node(last).restart();
        if round == 0 {
            wait_for_state(&format!("Leader: none Replicas: 1,2 Isr:  Elr: {first} LastKnownElr: {last}"));
        } else {
            wait_for_state(&format!("Leader: {last} Replicas: 1,2 Isr: {last} Elr: {first} LastKnownElr: \n"));
        }
        cluster.node(first).restart();
        all_in_sync(&bootstrap);
    }
    assert_eq!(tool(&cluster, "consume --topic orders --from-beginning --max-messages 2"), "0\n1\n");

    // Kedge writes a ClearElrRecord and cordoned directories, and Apache Kafka replays them.
    let directory = cluster.config(3).log_dir().display().to_string();
    let cordon = |value: &str| {
        try_tool(&site, &observer, &format!("configs --alter --broker 3 --add-config cordoned.log.dirs={value}"))
    };
    let is_refused = || {
        let output = try_tool(&site, &observer, "topics --create --topic cordoned --replica-assignment 3");
        try_tool(&site, &observer, "topics --delete --if-exists --topic cordoned");
        (output.stdout + &output.stderr).contains("all its log directories are cordoned")
    };
    cordon("/elsewhere").success().unwrap_err();
    cordon(&directory).success().unwrap();
    wait_for("the cordon", is_refused);
    cluster.node(2).stop();
    wait_for_state("Isr: 1 Elr: 2 ");
    tool(&cluster, "configs --alter --topic orders --add-config min.insync.replicas=1");
    wait_for_state("Isr: 1 Elr:  ");
    cluster.replace_with_apache(CONTROLLER);
    assert!(is_refused());
    cluster.replace_with_apache(2);
    all_in_sync(&bootstrap);
    tool(&cluster, "configs --alter --broker 3 --delete-config cordoned.log.dirs");
    wait_for("the end of the cordon", || !is_refused());
}
