//! Each problem gets its code, and a refused command changes nothing.

use std::{fs, os::unix::fs::chown};

use super::world::{TOPIC_ID, World, codes, execute};
use crate::{
    Action, AdoptOptions, DedicatedController, ExportOptions, OfflineError, Report, Target,
    bundle::{Bundle, BundleError, Manifest},
    host::FreeSpace,
};

const REGISTRATION: &str = r#"{"version":3,"endpoints":["PLAINTEXT://a:1"],"jmx_port":-1}"#;

type Change = fn(&World);

fn blocking(report: &Report) -> Vec<String> {
    codes(report).iter().filter_map(|code| code.strip_prefix("BLOCK ")).map(str::to_owned).collect()
}

#[track_caller]
fn assert_refused(world: &World, command: impl Fn() -> Result<Report, OfflineError>, code: &str) {
    let before = (world.znodes(), world.files());
    let report = command().unwrap();
    assert_eq!(blocking(&report), [code], "{:?}", report.problems);
    assert!(!report.is_executed);
    assert_eq!((world.znodes(), world.files()), before, "{code}");
}

fn append(world: &World, lines: &str) {
    world.edit_file(1, |text| format!("{text}{lines}\n"));
}

#[test]
fn problems_in_zookeeper_block_and_leave_no_lock() {
    let cases: [(&str, Change); 15] = [
        ("KM101", |it| it.set("/brokers/topics/old/partitions/0/state", "{")),
        ("KM104", |it| it.delete("/controller_epoch")),
        ("KM406", |it| it.set("/admin/delete_topics/new", "")),
        ("KM410", |it| it.edit_file(1, |text| text.replace("encoder-secret", "another"))),
        ("KM430", |it| it.set("/brokers/topics/clicks", r#"{"partitions":{"0":[1,1]}}"#)),
        ("KM431", |it| it.set_config("topics/old", "confluent.tier.enable", "true")),
        ("KM431", |it| append(it, "confluent.tier.enable=true")),
        ("KM803", |it| it.set_config("topics/old", "segment.bytes", "1000")),
        ("KM901", |it| it.set("/brokers/ids/1", REGISTRATION)),
        ("KM901", |it| it.set("/controller", r#"{"version":1,"brokerid":1,"timestamp":"1"}"#)),
        ("KM902", |it| it.set("/controller", r#"{"version":2,"brokerid":9,"timestamp":"1","kraftControllerEpoch":4}"#)),
        ("KM903", |it| {
            it.set("/admin/reassign_partitions", r#"{"partitions":[{"topic":"old","partition":0,"replicas":[2]}]}"#);
        }),
        ("KM903", |it| {
            let moving = r#""partitions":{"0":[1]},"removing_replicas":{"0":[1]}"#;
            it.set("/brokers/topics/new", &format!(r#"{{{moving},"topic_id":"{TOPIC_ID}"}}"#));
        }),
        ("KM905", |it| it.set_config("brokers/1", "listeners", "PLAINTEXT://:9094")),
        ("KM919", |it| it.set_config("topics/old", "segment.ms", "0")),
    ];
    for (code, change) in cases {
        let world = World::new(&[1]);
        change(&world);
        assert_refused(&world, || world.export(&world.options(&[1]), &execute()), code);
        assert_refused(&world, || world.adopt_alone(1, &execute()), code);
    }
}

#[test]
fn problems_on_the_disks_block_the_plan_and_the_adoption() {
    fn write(world: &World, dir: usize, name: &str, content: &str) {
        let path = world.log_dirs(1)[dir].join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }
    let cases: [(&str, Change); 19] = [
        ("KM903", |it| write(it, 0, "new-0.0123456789abcdef0123456789abcdef-future/x", "")),
        ("KM908", |it| fs::remove_dir_all(&it.log_dirs(1)[1]).unwrap()),
        ("KM908", |it| fs::remove_file(it.log_dirs(1)[1].join("meta.properties")).unwrap()),
        ("KM908", |it| write(it, 1, "meta.properties", "version=0\nbroker.id=2\n")),
        ("KM908", |it| write(it, 1, "meta.properties", "version=0\nbroker.id=1\ncluster.id=other\n")),
        ("KM908", |it| write(it, 1, "meta.properties", "version=1\nnode.id=1\ncluster.id=MkU3OEVBNTcwNTJENDM2Qg\n")),
        ("KM909", |it| write(it, 0, "deleted-0/00000000000000000000.log", "records")),
        ("KM909", |it| write(it, 0, "new-0/00000000000000000000.log", "records")),
        ("KM909", |it| write(it, 0, "lost+found/x", "")),
        ("KM910", |it| write(it, 0, "old-0/partition.metadata", &format!("version: 0\ntopic_id: {TOPIC_ID}"))),
        ("KM910", |it| write(it, 1, "new-0/partition.metadata", "")),
        ("KM911", |it| fs::remove_dir_all(it.log_dirs(1)[0].join("old-0")).unwrap()),
        ("KM915", |it| write(it, 0, "__cluster_metadata-0/00000000000000000000.log", "records")),
        ("KM916", |it| it.edit_file(1, |text| text.replace("port=9092", "port=9093"))),
        ("KM916", |it| {
            it.edit_file(1, |text| text.replace("port=9092", "listeners=SSL://:9092\ninter.broker.listener.name=SSL"))
        }),
        ("KM916", |it| it.listening_error.set(Some(std::io::ErrorKind::AddrInUse))),
        // Either directory alone would fit.
        ("KM934", |it| it.free_space.set(FreeSpace { blocks: 40, ..it.free_space.get() })),
        ("KM934", |it| it.free_space.set(FreeSpace { inodes: Some(40), ..it.free_space.get() })),
        ("KM921", |it| it.set_config("brokers/1", "listener.name.plaintext.ssl.client.auth", "required")),
    ];
    for (code, change) in cases {
        let world = World::new(&[1]);
        change(&world);
        assert_refused(&world, || world.plan(1, &ExportOptions::default()), code);
        assert_refused(&world, || world.adopt_alone(1, &execute()), code);
    }
}

#[test]
fn root_does_not_write_to_the_directories_of_another_user() {
    let world = World::new(&[1]);
    // Only root can give a directory away, and only root is refused.
    let is_root = chown(&world.log_dirs(1)[1], Some(1000), None).is_ok() && rustix::process::geteuid().is_root();
    let report = world.adopt_alone(1, &execute()).unwrap();
    assert_eq!(blocking(&report), if is_root { vec!["KM908"] } else { vec![] });
    assert_eq!(world.log_dirs(1)[1].join(".lock").exists(), !is_root);
}

#[test]
fn a_volume_of_root_with_the_files_of_another_user_is_refused_too() {
    let world = World::new(&[1]);
    let is_given_away = chown(world.log_dirs(1)[1].join("meta.properties"), Some(54_321), None).is_ok();
    let report = world.adopt_alone(1, &execute()).unwrap();
    assert_eq!(blocking(&report), if is_given_away { vec!["KM908"] } else { vec![] });
}

#[test]
fn a_leader_that_did_not_stop_cleanly_needs_the_operator_s_consent() {
    let world = World::new(&[1, 2]);
    for id in [1, 2] {
        fs::remove_file(world.log_dirs(id)[0].join(".kafka_cleanshutdown")).unwrap();
    }
    world.export(&world.options(&[1]), &execute()).unwrap();
    assert!(world.adopt(1, &execute()).unwrap().is_executed);
    assert_refused(&world, || world.adopt(2, &execute()), "KM922");
    let options = AdoptOptions { accept_loss: true, ..world.adopt_options(2) };
    assert!(world.adopt_with(2, &options, &execute()).unwrap().is_executed);
}

#[test]
fn a_key_that_only_some_versions_read_is_refused() {
    let world = World::new(&[1]);
    append(&world, "listeners=PLAINTEXT://:9092\nadvertised.host.name=kafka1");
    let error = world.plan(1, &ExportOptions::default()).unwrap_err();
    assert!(format!("{error:?}").contains("advertised.host.name"), "{error:?}");
}

#[test]
fn dynamic_retention_and_thread_counts_are_copied_into_the_new_file() {
    let world = World::new(&[1]);
    let defaults = r#"{"version":1,"config":{"log.retention.ms":"-1","num.replica.fetchers":"4"}}"#;
    world.set("/config/brokers/<default>", defaults);
    world.set_config("brokers/1", "num.replica.fetchers", "8");
    assert!(world.adopt_alone(1, &execute()).unwrap().is_executed);
    let text = fs::read_to_string(world.new_file(1)).unwrap();
    assert!(text.contains("log.retention.ms=-1\n") && text.contains("num.replica.fetchers=8\n"), "{text}");
}

#[test]
fn the_wrong_cluster_or_output_file_is_refused() {
    let world = World::new(&[1]);
    let other = Action { execute: true, cluster_id: Some("other".to_owned()) };
    assert_refused(&world, || world.export(&world.options(&[1]), &other), "KM920");
    assert_refused(&world, || world.adopt_alone(1, &other), "KM920");
    assert_refused(&world, || world.cancel(1, &[], &other), "KM920");
    for path in [world.bundle(), world.new_file(1)] {
        fs::write(path, "somebody's file").unwrap();
    }
    assert_refused(&world, || world.export(&world.options(&[1]), &execute()), "KM918");
    assert_refused(&world, || world.adopt_alone(1, &execute()), "KM918");
    assert!(matches!(world.adopt(1, &execute()), Err(OfflineError::Bundle { source: BundleError::NotABundle, .. })));
}

#[test]
fn only_a_single_broker_is_adopted_without_a_bundle() {
    let world = World::new(&[1, 2]);
    assert_refused(&world, || world.plan(1, &ExportOptions::default()), "KM916");
    assert_refused(&world, || world.adopt_alone(1, &execute()), "KM916");
}

#[test]
fn a_controller_must_be_a_voter_and_no_broker() {
    let world = World::new(&[1, 2]);
    world.export(&world.options(&[2]), &execute()).unwrap();
    assert_refused(&world, || world.adopt(3001, &execute()), "KM916");
    let controller = Some(DedicatedController { node_id: 2, log_dir: world.log_dirs(3001)[0].clone() });
    let options = AdoptOptions { controller, ..world.adopt_options(3001) };
    assert_refused(&world, || world.adopt_with(3001, &options, &execute()), "KM916");
}

#[test]
fn settings_with_which_voters_cannot_reach_each_other_block() {
    const AUTHORIZER: &str = "authorizer.class.name=kafka.security.auth.SimpleAclAuthorizer";
    const SASL: &str = "listeners=SASL_PLAINTEXT://:9092\nsecurity.inter.broker.protocol=SASL_PLAINTEXT";
    const WITH_QUORUM: &str = "listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,QUORUM:PLAINTEXT";
    let scram = format!(
        "{SASL}\nsasl.mechanism.inter.broker.protocol=SCRAM-SHA-256\nsasl.enabled.mechanisms=SCRAM-SHA-256\n\
         listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=\
         org.apache.kafka.common.security.scram.ScramLoginModule required username=\"a\" password=\"b\";"
    );
    for (lines, with_several_voters) in [
        (AUTHORIZER.to_owned(), &["BLOCK KM916"][..]),
        (format!("{AUTHORIZER}\nsuper.users=User:admin"), &["BLOCK KM916"]),
        (format!("{AUTHORIZER}\nsuper.users=User:admin; User:ANONYMOUS"), &[]),
        (format!("{AUTHORIZER}\nsuper.users=User:admin\n{SASL}"), &["warn KM917"]),
        (scram.clone(), &["BLOCK KM916"]),
        (format!("{scram}\ncontroller.listener.names=QUORUM\n{WITH_QUORUM}"), &[]),
    ] {
        let world = World::new(&[1, 2]);
        append(&world, &lines);
        let found = |voters| codes(&world.plan(1, &world.options(voters)).unwrap());
        assert_eq!(found(&[1, 2])[1..], *with_several_voters, "{lines}");
        assert_eq!(found(&[1]), ["warn KM904"], "{lines}");
    }
}

#[test]
fn a_java_plug_in_is_kept_for_apache_kafka_and_blocks_for_kedge() {
    let world = World::new(&[1]);
    append(&world, "authorizer.class.name=com.example.Authorizer");
    let for_kedge = ExportOptions { target: Target::Kedge, ..world.options(&[1]) };
    assert_refused(&world, || world.plan(1, &for_kedge), "KM916");
    assert_eq!(codes(&world.adopt_alone(1, &execute()).unwrap()), ["warn KM904", "warn KM917", "warn KM930"]);
    assert!(fs::read_to_string(world.new_file(1)).unwrap().contains("=com.example.Authorizer\n"));
}

fn places(report: &Report, code: &str) -> Vec<String> {
    report.problems.iter().filter(|problem| problem.code == code).flat_map(|it| it.places.clone()).collect()
}

#[test]
fn every_class_that_apache_kafka_does_not_ship_is_named() {
    let world = World::new(&[1]);
    append(&world, "authorizer.class.name=com.example.Roles\ncreate.topic.policy.class.name=com.example.Names");
    world.set_config("brokers/<default>", "metric.reporters", "com.example.Load");
    let report = world.plan(1, &world.options(&[1])).unwrap();
    let expected = [
        "com.example.Roles (authorizer.class.name)",
        "com.example.Names (create.topic.policy.class.name)",
        "com.example.Load (the dynamic config metric.reporters)",
    ];
    assert_eq!(places(&report, "KM930"), expected);
    assert!(places(&report, "KM932").concat().contains("JmxReporter"), "{:?}", report.problems);
}

#[test]
fn a_value_that_apache_kafka_4_rejects_blocks() {
    let world = World::new(&[1]);
    append(&world, "controller.quorum.retry.backoff.ms=-1");
    assert_refused(&world, || world.adopt_alone(1, &execute()), "KM933");
}

#[test]
fn topic_configs_that_the_target_ignores_are_listed_without_their_values() {
    let world = World::new(&[1]);
    world.set_config("topics/old", "confluent.value.schema.validation", "true");
    let report = world.plan(1, &world.options(&[1])).unwrap();
    assert_eq!(places(&report, "KM432"), ["topic old (confluent.value.schema.validation)"]);
    assert!(!report.is_blocked());

    let known = kedge_config_schema::TOPIC_CONFIGS.iter().map(|key| (key.name, key.default));
    let known: std::collections::BTreeMap<&str, &str> = known.collect();
    world.set("/config/topics/old", &serde_json::json!({"version": 1, "config": known}).to_string());
    assert_eq!(places(&world.plan(1, &world.options(&[1])).unwrap(), "KM432"), [""; 0]);
}

#[test]
fn a_tiered_topic_is_converted_only_for_apache_kafka_with_tiered_storage() {
    let world = World::new(&[1]);
    world.set_config("topics/old", "remote.storage.enable", "true");
    let for_kedge = ExportOptions { target: Target::Kedge, ..world.options(&[1]) };
    assert_refused(&world, || world.export(&for_kedge, &execute()), "KM433");
    assert_refused(&world, || world.adopt_alone(1, &execute()), "KM916");

    append(&world, "remote.log.storage.system.enable=true");
    assert!(world.adopt_alone(1, &execute()).unwrap().is_executed);
    let records: Vec<String> = world.installed_image(1).records().iter().map(ToString::to_string).collect();
    assert!(records.concat().contains("remote.storage.enable"), "{records:?}");
}

#[test]
fn a_running_cluster_is_planned_with_the_checks_of_its_brokers() {
    let world = World::new(&[1, 2]);
    world.set("/brokers/ids/1", REGISTRATION);
    world.set("/consumers/old-readers/offsets/old/0", "7");
    world.set_config("topics/old", "unclean.leader.election.enable", "true");
    let report = world.plan(1, &world.options(&[1])).unwrap();
    assert_eq!(codes(&report), ["BLOCK KM205", "BLOCK KM207", "warn KM409", "warn KM904", "warn KM907"]);
    assert_eq!(report.verified, None);
}

#[test]
fn an_excluded_broker_leaves_every_isr_that_has_another_member() {
    let world = World::new(&[1, 2]);
    let only_2 = r#"{"controller_epoch":3,"leader":-1,"version":1,"leader_epoch":9,"isr":[2]}"#;
    world.set("/brokers/topics/old/partitions/1/state", only_2);
    let without_2 = |voters| ExportOptions { without_brokers: [2].into(), ..world.options(voters) };
    assert_refused(&world, || world.export(&without_2(&[2]), &execute()), "KM916");
    let report = world.export(&without_2(&[1]), &execute()).unwrap();
    assert_eq!(
        (&report.problems[1].code[..], &report.problems[1].places[..]),
        ("KM906", &["old-1 (ISR [2])".into()][..])
    );
    assert_eq!(world.adopt(1, &execute()).unwrap().remaining_nodes, [].into());
    let image = world.installed_image(1);
    let isrs: Vec<&[i32]> = image.topics.get("old").unwrap().partitions.values().map(|it| &it.isr[..]).collect();
    assert_eq!(isrs, [[1], [2], [1]]);
}

#[test]
fn a_stale_or_foreign_bundle_is_refused() {
    let world = World::new(&[1, 2]);
    world.export(&world.options(&[1]), &execute()).unwrap();
    let first = world.read_bundle();
    let foreign = Manifest { cluster_id: "other".to_owned(), ..first.manifest.clone() };
    world.export(&world.options(&[2]), &execute()).unwrap();
    let second = world.read_bundle();
    for bundle in [&first, &Bundle::new(foreign, first.snapshot.clone())] {
        fs::write(world.bundle(), bundle.encode()).unwrap();
        assert_refused(&world, || world.adopt(1, &execute()), "KM912");
    }
    // The cluster may have run after its lock was deleted by hand.
    fs::write(world.bundle(), second.encode()).unwrap();
    world.delete("/controller");
    assert_refused(&world, || world.adopt(1, &execute()), "KM912");
}

#[test]
fn a_change_after_the_export_needs_a_new_export_or_an_accepted_loss() {
    let world = World::new(&[1, 2]);
    world.export(&world.options(&[1]), &execute()).unwrap();
    world.adopt(1, &execute()).unwrap();
    world.set_config("users/alice", "producer_byte_rate", "2048");
    assert_refused(&world, || world.adopt(2, &execute()), "KM913");
    assert_refused(&world, || world.export(&world.options(&[1]), &execute()), "KM914");
    let report =
        world.adopt_with(2, &AdoptOptions { accept_loss: true, ..world.adopt_options(2) }, &execute()).unwrap();
    assert_eq!(codes(&report), ["warn KM913"]);
    assert_eq!(report.problems[0].places, [r#"quotas user="alice" producer_byte_rate"#]);
    assert!(report.is_executed && report.verified.is_none());
}

#[test]
fn producer_ids_may_be_taken_after_the_export_only_within_the_skipped_blocks() {
    let world = World::new(&[1]);
    world.export(&world.options(&[1]), &execute()).unwrap();
    let take_up_to = |last: i64| {
        let block = format!(r#"{{"version":1,"broker":1,"block_start":"{}","block_end":"{last}"}}"#, last - 999);
        world.set("/latest_producer_id_block", &block);
    };
    take_up_to(1_001_999);
    assert_refused(&world, || world.adopt(1, &execute()), "KM913");
    take_up_to(1_000_999);
    assert!(world.adopt(1, &execute()).unwrap().is_executed);
}

#[test]
fn a_file_for_kraft_mode_is_an_error() {
    let world = World::new(&[1]);
    append(&world, "process.roles=broker");
    assert!(matches!(world.offline(1), Err(OfflineError::Config(error)) if error.key == "process.roles"));
}
