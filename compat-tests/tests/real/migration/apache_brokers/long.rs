//! All of `docs/apache-brokers.md`, other versions and settings, and failures while Apache Kafka brokers follow the quorum.

use std::fs;

use kedge_harness::{
    Kedge,
    cluster::{node_id, short_sessions, with_all},
    migration::without_migration_settings,
    node::Program,
    recovery::{segment, write_records},
    secured::{ACL_AUTHORIZER, Credentials, Login, PLAIN, SCRAM},
    tools::run_tool,
    topics::{create_on_brokers, describe, wait_for_partitions},
};
use kedge_real_parts::{JavaTool, KedgeProcess};
use serde_json::Value;

use super::*;

fn contains(text: &Value, words: &str) -> bool {
    text.as_str().is_some_and(|text| text.contains(words))
}

impl Journey {
    /// Runs one of Kedge's tools against one broker, which forwards what it cannot do itself.
    fn tool(&self, id: i32, line: &str) -> String {
        run_tool(self.subject.site(), &self.subject.config(id).bootstrap(), line)
    }

    /// Waits until the leader of the topic accepts a record of 2,000 bytes, or rejects it as too large.
    fn wait_for_large_record(&self, topic: &str, is_accepted: bool) {
        let line = format!("head -c 2000 /dev/zero | kcat -P -b {} -t {topic}", self.subject.bootstrap());
        wait_for(format!("a large record is accepted: {is_accepted}"), || {
            let output = self.subject.site().shell(&line, "").unwrap();
            let is_right =
                if is_accepted { output.exit_code() == Some(0) } else { output.stderr.contains("too large") };
            if is_right { Ok(()) } else { Err(output.stderr) }
        });
    }

    /// Writes records to a topic, and waits until these brokers have the same bytes of each partition.
    fn assert_replicated(&self, topic: &str, partitions: i32, ids: &[i32]) {
        let bootstrap = self.subject.bootstrap();
        let mut load = write_records(Load::separate(self.subject.site(), &bootstrap, topic));
        assert_eq!(load.judge_log(&bootstrap, SOON).faults, []);
        assert_equal_segments(&ids.iter().map(|id| self.subject.config(*id)).collect::<Vec<_>>(), topic, partitions);
    }

    fn wait_until_fenced(&self, id: i32) {
        let id = id.to_string();
        self.subject.operator.wait_for_status("a fenced broker", |status| status["brokers"][&id]["is_alive"] == false);
    }

    fn wait_until_all_follow(&self) {
        self.subject.operator.wait_for_status("every broker follows the quorum", |status| {
            let brokers = status["brokers"].as_object().unwrap();
            brokers.len() == self.subject.brokers.len() && status["state"] == "dual" && status["waiting"].is_null()
        });
    }

    fn stray_directories(&self, id: i32, topic: &str) -> usize {
        let names = fs::read_dir(self.subject.config(id).log_dir()).unwrap();
        let names = names.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        names.filter(|name| name.starts_with(topic) && name.ends_with("-stray")).count()
    }

    /// Where a node's copy of the metadata log ends, if the leader knows that.
    fn metadata_end_offset(&self, id: i32) -> Option<i64> {
        let controllers = &self.subject.operator.controllers;
        let args = ["metadata-quorum", "--bootstrap-controller", controllers, "describe", "--replication"];
        let table = KedgeProcess::run(self.subject.site(), args, SOON).unwrap().success().ok()?;
        let mut rows = table.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
        let column = rows.next()?.iter().position(|name| *name == "LogEndOffset").unwrap();
        rows.find(|row| row[0] == id.to_string()).map(|row| row[column].parse().unwrap())
    }

    fn assert_brokers_serve(&mut self) {
        for broker in &mut self.subject.brokers {
            assert_eq!(broker.process().exit_status(), None, "a broker has exited");
        }
        self.assert_healthy();
    }

    /// Stops the only controller, and formats and starts it again.
    fn format_again(&mut self, options: &[&str]) {
        let site = self.subject.site().clone();
        let operator = &mut self.subject.operator;
        let controller = &mut operator.cluster.controllers[0];
        controller.lose_disks();
        Kedge::format(&site, &controller.config, &operator.cluster_id, options);
        controller.restart();
    }
}

#[test]
fn the_page_does_what_it_says() {
    let mut journey = Journey::new("apache_brokers", 3, 2, Start::ZooKeeperMode, &Properties::new());
    journey.page.run_phase("check");
    let lines = journey.page.blocks.iter().find(|block| block.attribute("add").is_some()).unwrap();
    let lines = journey.page.real(&lines.text);
    for id in [1, 2] {
        let added = lines.lines().map(|line| line.split_once('=').unwrap());
        let config = added.fold(without_migration_settings(journey.subject.config(id)), |config, (key, value)| {
            config.with(key, value)
        });
        journey.subject.configs[id as usize - 1] = config;
        journey.roll(id, Start::MigrationMode);
    }
    journey.page.run_phase("ready");
    journey.assert_conversion_asks_for_the_start();
    journey.subject.operator.command("hold", &["not yet"]).success().unwrap();
    journey.subject.operator.order("start");
    journey.subject.operator.wait_for_state(&["holding(not yet)"], SOON, |_| ());
    journey.subject.operator.command("resume", &[]).success().unwrap();
    journey.wait_until_all_follow();
    journey.write_kraft_files();
    journey.roll(1, KAFKA_4);
    journey.page.run_phase("refused");
    journey.roll(1, Start::MigrationMode);
    journey.roll_back();

    // The controllers that the brokers elect from now on must be able to change every ISR.
    journey.roll(1, Start::MigrationMode);
    journey.roll(2, Start::MigrationMode);
    journey.page.run_phase("ready");
    journey.page.run_phase("start");
    journey.finish_on_kafka_4();
    journey.end();
}

/// The last digest in a controller's Raft log of the topics that ZooKeeper is known to hold. No command shows it.
fn stored_topics_digest(controller: &Kedge) -> Option<String> {
    let path = controller.config.log_dir().join("__cluster_metadata-0/kedge-raft/00000000000000000001.wal");
    let log = fs::read(path).unwrap();
    let text = String::from_utf8_lossy(&log);
    let (_, rest) = text.rsplit_once(r#""stored_topics_digest":""#)?;
    rest.split_once('"').map(|(digest, _)| digest.to_owned())
}

#[test]
fn the_active_controller_dies_between_a_commit_and_its_push() {
    let sessions = short_sessions().with("zookeeper.session.timeout.ms", 30_000);
    let mut journey = Journey::new("apache_failover", 3, 3, Start::MigrationMode, &sessions);
    journey.subject.execute("start");

    // The topic is committed, but neither stored in ZooKeeper nor pushed.
    journey.subject.zookeeper().server_process(0).unwrap().pause();
    let controller = journey.subject.active_controller().address_of("CONTROLLER");
    create_on_brokers(&controller, "small", &[1, 2, 3], &[("max.message.bytes", "1000")]);
    journey.load.wait_for_more(200, SOON);
    assert!(journey.subject.configs.iter().all(|config| segment(config, "small", 0).is_none()));
    let mut controllers = journey.subject.operator.cluster.controllers.iter_mut();
    let killed = controllers.find(|node| node.address_of("CONTROLLER") == controller).unwrap();
    killed.kill();
    killed.restart();
    let address = journey.subject.config(1).bootstrap();
    journey.subject.active_controller();
    journey.load.wait_for_more(200, SOON);
    assert!(journey.subject.configs.iter().all(|config| segment(config, "small", 0).is_none()), "it is still withheld");
    let digest_without_it = stored_topics_digest(journey.subject.active_controller()).unwrap();
    journey.subject.zookeeper().server_process(0).unwrap().resume();
    wait_for("the new controller's push", || describe(&address, "small"));
    journey.wait_for_large_record("small", false);
    journey.tool(2, "configs --alter --topic small --delete-config max.message.bytes");
    journey.wait_for_large_record("small", true);

    // A new controller pushes without ZooKeeper only if the quorum has recorded that ZooKeeper holds every topic.
    for controller in &journey.subject.operator.cluster.controllers {
        wait_for("a digest that includes the new topic", || {
            stored_topics_digest(controller).is_some_and(|digest| digest != digest_without_it)
        });
    }

    // Without ZooKeeper, the Raft epoch and the epoch of the pushes get far ahead of its controller epoch.
    journey.subject.zookeeper().stop_all().unwrap();
    for _ in 0..4 {
        let controller = journey.subject.active_controller();
        controller.kill();
        controller.restart();
        journey.wait_until_all_follow_without_zookeeper();
    }
    journey.subject.broker(3).process().kill_hard();
    wait_for_partitions(&address, TOPIC, "leaders without broker 3", SOON, |line| !line.isr.contains(&3));
    journey.load.wait_for_more(300, SOON);
    journey.subject.zookeeper().restart_all().unwrap();
    journey.subject.zookeeper().wait_until_gone(&format!("{CHROOT}/brokers/ids/3"), SOON).unwrap();
    journey.roll(3, Start::MigrationMode);
    journey.subject.operator.wait_until_equal();
    journey.roll_back();
    journey.roll(1, Start::ZooKeeperMode);
    journey.end();
}

impl Journey {
    fn wait_until_all_follow_without_zookeeper(&self) {
        self.subject.operator.wait_for_status("pushes of the new controller", |status| {
            let brokers = status["brokers"].as_object().unwrap();
            !brokers.is_empty() && brokers.values().all(|broker| broker["follows_pushes"] == true)
        });
    }
}

#[test]
fn a_topic_is_deleted_and_created_again_while_a_broker_is_away() {
    let mut journey = Journey::new("apache_recreated", 1, 3, Start::MigrationMode, &short_sessions());
    journey.subject.execute("start");
    let others = journey.subject.config(1).bootstrap();
    for (topic, is_paused) in [("paused", true), ("killed", false)] {
        create_on_the_wire(&others, topic, (3, 3), &[]).unwrap().unwrap();
        journey.assert_replicated(topic, 3, &[1, 2, 3]);
        let away = journey.subject.broker(3).process();
        if is_paused {
            away.pause()
        } else {
            away.kill_hard()
        }
        journey.wait_until_fenced(3);
        delete_on_the_wire(&others, topic);
        create_on_brokers(&others, topic, &[3, 1], &[]);
        if is_paused {
            journey.subject.broker(3).process().resume();
        } else {
            journey.subject.zookeeper().wait_until_gone(&format!("{CHROOT}/brokers/ids/3"), SOON).unwrap();
            journey.subject.restart(3, Start::MigrationMode);
        }
        // Its follower fetches by the topic's ID, so the broker must know the new one.
        let own = journey.subject.config(3).bootstrap();
        wait_for_partitions(&own, topic, "broker 3 leads", SOON, |line| line.leader == Some(3) && line.isr.len() == 2);
        assert_eq!((describe(&own, topic).unwrap().len(), journey.stray_directories(3, topic)), (1, 3));
        let line = format!("seq 50 | kcat -P -X acks=all -X message.timeout.ms=20000 -b {own} -t {topic}");
        journey.subject.site().shell(&line, "").unwrap().success().unwrap();
        assert_equal_segments(&[journey.subject.config(1), journey.subject.config(3)], topic, 1);
    }

    // A reassignment begins in the same leader epoch, and its end deletes the old replica.
    create_on_brokers(&others, "moved", &[1, 2], &[]);
    journey.assert_replicated("moved", 1, &[1, 2]);
    let plan = journey.subject.site().directory().join("plan.json");
    fs::write(&plan, r#"{"version":1,"partitions":[{"topic":"moved","partition":0,"replicas":[3,2]}]}"#).unwrap();
    let tool = JavaTool::new(journey.subject.site(), "org.apache.kafka.tools.reassign.ReassignPartitionsCommand");
    let args = ["--bootstrap-server", &others, "--execute", "--reassignment-json-file", &plan.display().to_string()];
    tool.args(args).run().unwrap().success().unwrap();
    wait_for("the old replica is deleted", || segment(journey.subject.config(1), "moved", 0).is_none());
    assert_equal_segments(&[journey.subject.config(2), journey.subject.config(3)], "moved", 1);
    journey.subject.operator.wait_until_equal();
    journey.end();
}

/// ZooKeeper's session is shorter than the quorum's here, so the new process listens while the old one's registration is valid.
#[test]
fn a_restarted_broker_gets_no_role_of_its_predecessor_and_the_quorum_survives_operators() {
    let sessions = short_sessions().with("broker.session.timeout.ms", 45_000);
    let mut journey = Journey::new("apache_restart", 1, 2, Start::MigrationMode, &sessions);
    journey.subject.execute("start");
    journey.subject.broker(2).process().kill_hard();
    let first = journey.subject.config(1).bootstrap();
    create_on_brokers(&first, "pending", &[2, 1], &[]);
    journey.subject.zookeeper().wait_until_gone(&format!("{CHROOT}/brokers/ids/2"), SOON).unwrap();
    journey.subject.restart(2, Start::MigrationMode);
    let is_unregistered = |status: &Value| contains(&status["waiting"], "new process is not registered");
    journey.subject.operator.wait_for_status("the reason", is_unregistered);
    assert_eq!(segment(journey.subject.config(2), "pending", 0), None);
    let refusal = journey.subject.operator.try_order("rollback").unwrap_err().to_string();
    assert!(refusal.contains("KM601"), "{refusal}");
    // The controller reads /brokers/ids periodically. Until it has seen the new znode, it gives the missing znode as the reason.
    journey.subject.operator.wait_for_status("the new znode", |status| status["brokers"]["2"]["has_ephemeral"] == true);
    let refusal = journey.subject.operator.try_order("rollback").unwrap_err().to_string();
    assert!(refusal.contains("KM601") && refusal.contains("it has restarted"), "{refusal}");
    journey.subject.wait_until_in_sync(2);
    journey.assert_healthy();

    // Deleting /controller is the usual way to get a new controller on ZooKeeper. The one that is elected takes the broker in
    // KRaft mode for dead and moves its leaderships, so the other broker must not follow it.
    journey.subject.write_kraft_files();
    journey.roll(2, KAFKA_4);
    create_on_brokers(&first, "led-by-2", &[2, 1], &[]);
    journey.assert_replicated("led-by-2", 1, &[1, 2]);
    let claimed = journey.subject.operator.status().unwrap().zk_controller_epoch();
    journey.subject.active_controller().process.pause();
    journey.subject.zookeeper().shell(&["delete", &format!("{CHROOT}/controller")]).unwrap().success().unwrap();
    let state = format!("{CHROOT}/brokers/topics/led-by-2/partitions/0/state");
    let zookeeper = journey.subject.zookeeper();
    wait_for("an election on ZooKeeper", || zookeeper.znode(&state).unwrap().unwrap().contains("\"leader\":1"));
    journey.subject.operator.cluster.controllers[0].process.resume();
    journey.subject.operator.wait_for_status("a new claim", |status| status["zk_controller_epoch"].as_i64() > claimed);
    journey.subject.operator.wait_until_equal();
    assert_eq!(describe(&first, "led-by-2").unwrap()[0].leader, Some(2));
    let line = format!("seq 50 | kcat -P -X acks=all -X message.timeout.ms=20000 -b {first} -t led-by-2");
    journey.subject.site().shell(&line, "").unwrap().success().unwrap();
    assert_equal_segments(&[journey.subject.config(1), journey.subject.config(2)], "led-by-2", 1);
    journey.assert_healthy();
    journey.end();
}

#[test]
fn brokers_in_migration_mode_outlive_a_quorum_that_is_formatted_again() {
    /// More than the old log can grow between the reading of its end and the kill.
    const MARGIN: i64 = 20;
    let mut journey = Journey::new("apache_formatted_again", 1, 2, Start::MigrationMode, &Properties::new());
    journey.page.run_phase("ready");
    let controller_id = node_id(&journey.subject.active_controller().config);
    for id in [1, 2] {
        wait_for(format!("broker {id} has fetched the log"), || journey.metadata_end_offset(id) > Some(0));
    }
    let old_end = journey.metadata_end_offset(controller_id).unwrap();
    journey.format_again(&[]);
    journey.assert_brokers_serve();

    // From here on, the brokers' offsets are valid in the new log too.
    wait_for("a longer log than the old one", || journey.metadata_end_offset(controller_id) > Some(old_end + MARGIN));
    journey.assert_brokers_serve();
    for id in [1, 2] {
        let warning = format!("broker {id} has metadata records, but has not registered with this quorum");
        journey.subject.active_controller().process.wait_for_log_line(&[&warning], SOON).unwrap();
        assert_eq!(journey.metadata_end_offset(id), None, "broker {id} fetches the new log");
    }

    journey.subject.operator.order("start");
    for id in [1, 2] {
        let reason = format!("broker {id} has not reached the quorum");
        journey.subject.operator.wait_for_status(&reason, |status| contains(&status["waiting"], &reason));
        journey.assert_brokers_serve();
        assert_eq!(journey.subject.operator.status().unwrap().state(), "joining");
        journey.subject.roll(id, Start::MigrationMode);
    }
    journey.wait_until_all_follow();
    journey.assert_brokers_serve();
    journey.subject.operator.wait_until_equal();
    journey.end();
}

#[test]
fn kedge_and_apache_kafka_with_an_old_protocol_version_migrate_together() {
    let site = TestSite::new("apache_mixed").unwrap();
    let authorizer =
        Properties::new().with("authorizer.class.name", ACL_AUTHORIZER).with("super.users", "User:ANONYMOUS");
    let builder = ApacheMigration::builder(&site, 1, 2).properties(&authorizer).program([1], Program::Kedge);
    let builder = builder.each_broker(|config| config.with("inter.broker.protocol.version", "3.4"));
    let mut journey = Journey::of(ApacheMigration::start(builder, Start::MigrationMode));
    journey.subject.operator.preflight_finds(&["KM421"]);
    journey.subject.execute("start");
    journey.assert_healthy();
    journey.roll(2, Start::MigrationMode);
    journey.roll_back();
    assert_eq!(controller_id(journey.subject.zookeeper()), Some(1));

    // Apache Kafka forwards these to the ZooKeeper controller, which is Kedge now.
    let only_apache = journey.subject.config(2).bootstrap();
    create_on_the_wire(&only_apache, "forwarded", (1, 2), &[]).unwrap().unwrap();
    let acl = kedge_protocol::messages::create_acls_request::AclCreation {
        resource_type: 2,
        resource_name: "forwarded".to_owned(),
        resource_pattern_type: 3,
        principal: "User:ann".to_owned(),
        host: "*".to_owned(),
        operation: 3,
        permission_type: 3,
    };
    let request = kedge_protocol::messages::CreateAclsRequest { creations: vec![acl] };
    let response = kedge_harness::wire::call(&only_apache, 3, &request, SOON).unwrap();
    assert_eq!(response.results[0].error_code, 0, "{response:?}");
    journey.subject.execute("start");
    assert_eq!(journey.subject.operator.wait_until_equal()["classes"]["acls"]["kraft_count"], 1);
    journey.subject.write_kraft_files();
    journey.roll(2, Start::KRaftMode(ClassPath::Kafka3_9_2));
    journey.subject.execute("finalize");
    journey.end();
}

#[test]
fn every_reason_to_wait_is_named_and_apache_kafka_3_7_migrates_with_two_log_directories() {
    let site = TestSite::new("apache_3_7").unwrap();
    let builder = ApacheMigration::builder(&site, 1, 2).properties(&short_sessions()).log_dirs(2);
    let builder = builder.program([1, 2], Program::Apache(ClassPath::Kafka3_7_1));
    let mut journey = Journey::of(ApacheMigration::start(builder, Start::ZooKeeperMode));
    // This must show before the brokers restart: in migration mode, they would need another restart after the quorum is formatted again.
    journey.subject.operator.preflight_finds(&["KM202", "KM303", "KM419"]);

    let other_listener = Properties::new()
        .with("inter.broker.listener.name", "OTHER")
        .with("listener.security.protocol.map", "OTHER:PLAINTEXT,CONTROLLER:PLAINTEXT");
    let controller = &mut journey.subject.operator.cluster.controllers[0];
    let correct = controller.config.clone();
    controller.config = with_all(correct.clone(), &other_listener);
    journey.format_again(&["--release-version", "3.7"]);
    journey.roll(1, Start::MigrationMode);
    journey.subject.operator.wait_for_status("the refusal", |status| {
        contains(&status["brokers"]["1"]["registration_refusal"], "does not advertise OTHER")
    });
    journey.subject.operator.restart_controller(0, |_| correct);

    let fitting = journey.subject.config(2).clone();
    let listeners = format!("PLAINTEXT://{},CONTROL://127.0.0.1:{}", fitting.bootstrap(), site.next_port());
    journey.subject.configs[1] = fitting
        .clone()
        .with("listeners", listeners)
        .with("control.plane.listener.name", "CONTROL")
        .with("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROL:PLAINTEXT,CONTROLLER:PLAINTEXT");
    journey.subject.restart(2, Start::MigrationMode);
    journey.subject.operator.preflight_finds(&["KM420"]);
    assert!(journey.subject.operator.try_order("start").unwrap_err().to_string().contains("KM420"));
    journey.subject.configs[1] = fitting;
    journey.roll(2, Start::MigrationMode);

    journey.subject.execute("start");
    journey.subject.write_kraft_files();
    // In KRaft mode, it assigns its replicas to directories, which changes the partition epochs under the other broker.
    journey.roll(1, KAFKA_4);
    journey.roll(1, Start::MigrationMode);
    journey.roll_back();
    journey.roll(1, Start::MigrationMode);
    journey.subject.execute("start");
    journey.finish_on_kafka_4();
    journey.end();
}

#[test]
fn a_secured_cluster_keeps_its_users_and_acls() {
    const ALICE: Login = Login::Password("SCRAM-SHA-512", "alice", "tiger");
    const BOB: Login = Login::Password("SCRAM-SHA-512", "bob", "fox");
    let site = TestSite::new("apache_secured").unwrap();
    let credentials = Credentials::new(&site);
    let node = format!("{PLAIN} user_node=\"hare\" username=\"node\" password=\"hare\";");
    let secured = credentials
        .stores_of("node")
        .with("ssl.keystore.type", "PKCS12")
        .with("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL,CONTROLLER:SASL_SSL")
        .with("authorizer.class.name", ACL_AUTHORIZER)
        .with("super.users", "User:node;User:ANONYMOUS")
        .with("inter.broker.listener.name", "SECURE")
        .with("sasl.mechanism.inter.broker.protocol", "PLAIN")
        .with("sasl.mechanism.controller.protocol", "PLAIN")
        .with("listener.name.controller.sasl.enabled.mechanisms", "PLAIN")
        .with("listener.name.controller.plain.sasl.jaas.config", &node)
        .with("listener.name.secure.sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-512")
        .with("listener.name.secure.plain.sasl.jaas.config", &node)
        .with("listener.name.secure.scram-sha-512.sasl.jaas.config", format!("{SCRAM};"));
    let ports = [site.next_port(), site.next_port()];
    let builder = ApacheMigration::builder(&site, 1, 2).properties(&secured).each_broker(|config| {
        let secure = ports[node_id(&config) as usize - 1];
        let listeners = format!("PLAINTEXT://{},SECURE://127.0.0.1:{secure}", config.bootstrap());
        config.with("listeners", listeners)
    });
    let mut subject = ApacheMigration::start(builder, Start::MigrationMode);
    subject.operator.authenticate_with(credentials.client_file(Login::Password("PLAIN", "node", "hare")).as_ref());
    let mut journey = Journey::of(subject);
    let wait_for_topics = |login, expected: &str| {
        for port in ports {
            wait_for(format!("{login:?} sees {expected:?}"), || {
                let listed =
                    credentials.tool_with(&format!("127.0.0.1:{port}"), &credentials.client(login), "topics --list");
                listed
                    .success()
                    .map_err(|error| error.to_string())
                    .and_then(|it| (it.trim() == expected).then_some(()).ok_or(it))
            });
        }
    };
    journey
        .tool(1, "configs --alter --entity-type users --entity-name alice --add-config SCRAM-SHA-512=[password=tiger]");
    journey.tool(1, "acls --add --allow-principal User:alice --operation Describe --topic orders");
    wait_for_topics(ALICE, "orders");
    let report = journey.subject.operator.preflight_finds(&["KM421"]);
    assert_eq!(report["problems"][0]["places"][0], "broker 1 (super.users)");

    journey.subject.execute("start");
    journey.tool(1, "configs --alter --entity-type users --entity-name bob --add-config SCRAM-SHA-512=[password=fox]");
    journey.tool(2, "acls --add --allow-principal User:bob --operation Describe --topic orders");
    journey.tool(2, "acls --remove --force --allow-principal User:alice --operation Describe --topic orders");
    let assert_rights = || {
        wait_for_topics(BOB, "orders");
        wait_for_topics(ALICE, "");
    };
    assert_rights();
    journey.subject.operator.wait_until_equal();
    journey.subject.execute("rollback");
    journey.assert_healthy();
    assert_rights();
    journey.subject.execute("start");
    journey.subject.write_kraft_files();
    journey.roll(1, KAFKA_4);
    journey.roll(2, KAFKA_4);
    journey.subject.execute("finalize");
    assert_rights();
    journey.end();
}
