//! Kedge's authorizer makes the same decisions as Apache Kafka's on generated ACLs and requests. Another test checks that a node denies
//! Apache Kafka's tools what their user is not permitted to do.

use std::fmt::Write;

use imbl::OrdMap;
use kedge_authorizer::{Acls, Policy, Requester};
use kedge_harness::{SOON, load::client_source};
use kedge_metadata_state::{
    Uuid,
    acl::{Operation, PatternType, Permission, ResourceType},
    records::AccessControlEntryRecord,
};
use kedge_protocol::split_mix::Random;
use kedge_real_parts::{JavaProgram, JavaTool, KedgeProcess, TEST_CLUSTER_ID, TestSite};

const SEED: u64 = 0x6b65_6467;
/// Clusters, each with ACLs and settings of its own.
const CLUSTERS: usize = 250;
const RULES_MAX: u64 = 12;
const QUESTIONS: usize = 40;

/// Few and alike, so that ACLs overlap: prefixes of each other, what sorts before and after `*`, letters of several bytes.
const NAMES: [&str; 14] =
    ["a", "ab", "abc", "abd", "b", "orders", "orders-eu", "ord", "*", "!", "hardcode", "é", "éa", "kafka-cluster"];
/// Apache Kafka 3.9 lacks the last one.
const OPERATIONS: &[Operation] = Operation::ALL.split_last().unwrap().1;
const PRINCIPALS: [&str; 6] = ["User:alice", "User:bob", "User:*", "Group:alice", "User:CN=x,O=y", "User:a:b"];
const HOSTS: [&str; 6] = ["*", "10.0.0.1", "0:0:0:0:0:0:0:1", "::1", "2001:db8:0:0:0:0:0:1", "localhost"];
const ADDRESSES: [&str; 5] = ["10.0.0.1", "10.0.0.2", "::1", "::ffff:10.0.0.1", "2001:db8::1"];

/// The lines for Apache's authorizer, and what Kedge's says to each question.
fn generate() -> (String, Vec<(bool, String)>) {
    let (mut dice, mut script, mut answers) = (Random::new(SEED), String::new(), Vec::new());
    for _ in 0..CLUSTERS {
        let (super_users, allow_everyone) =
            (dice.one_of(&["", "User:bob", "User:CN=x,O=y; Group:alice"]), dice.below(2) == 0);
        writeln!(script, "new\t{super_users}\t{allow_everyone}").unwrap();
        let policy = Policy::new(super_users, allow_everyone).unwrap();
        let (mut by_id, mut acls) = (OrdMap::new(), Acls::default());
        for number in 0..dice.below(RULES_MAX) {
            let acl = acl(&mut dice, number);
            // Apache Kafka stores no duplicate ACLs.
            let is_same =
                |other: &AccessControlEntryRecord| AccessControlEntryRecord { id: acl.id, ..other.clone() } == acl;
            if !by_id.values().any(is_same) {
                let AccessControlEntryRecord {
                    resource_type,
                    resource_name,
                    pattern_type,
                    principal,
                    host,
                    operation,
                    permission_type,
                    ..
                } = &acl;
                writeln!(script, "acl\t{number}\t{resource_type}\t{resource_name}\t{pattern_type}\t{principal}\t{host}\t{operation}\t{permission_type}").unwrap();
                by_id.insert(acl.id, acl);
            }
        }
        acls.update(&by_id);
        if let Some((id, _)) = by_id.get_min().cloned().filter(|_| dice.below(3) == 0) {
            writeln!(script, "remove\t{}", u128::from_be_bytes(*id.as_bytes())).unwrap();
            by_id.remove(&id);
            acls.update(&by_id);
        }
        for _ in 0..QUESTIONS {
            let (principal_type, name) = dice.one_of(&PRINCIPALS).split_once(':').unwrap();
            let address = dice.one_of(&ADDRESSES);
            let asker = Requester { principal_type, name, address: address.parse().unwrap() };
            let operation = dice.one_of(&OPERATIONS[1..]);
            let of = dice.one_of(&[ResourceType::Topic, ResourceType::Group, ResourceType::Cluster]);
            let who = format!("{principal_type}\t{name}\t{address}\t{}\t{}", operation.code(), of.code());
            let (is_allowed, line) = match dice.below(8) {
                0 => (acls.decide_for_any(&policy, asker, operation, of), format!("ask-any\t{who}")),
                _ => {
                    let resource = dice.one_of(&NAMES);
                    (acls.decide(&policy, asker, operation, of, resource).is_allowed, format!("ask\t{who}\t{resource}"))
                }
            };
            writeln!(script, "{line}").unwrap();
            answers.push((is_allowed, line));
        }
    }
    (script, answers)
}

fn acl(dice: &mut Random, number: u64) -> AccessControlEntryRecord {
    AccessControlEntryRecord {
        id: Uuid::from_bytes(u128::from(number).to_be_bytes()),
        resource_type: dice.one_of(&[ResourceType::Topic, ResourceType::Topic, ResourceType::Group]).code(),
        resource_name: dice.one_of(&NAMES).to_owned(),
        pattern_type: dice.one_of(PatternType::ALL).code(),
        principal: dice.one_of(&PRINCIPALS).to_owned(),
        host: dice.one_of(&HOSTS).to_owned(),
        operation: dice.one_of(OPERATIONS).code(),
        permission_type: dice.one_of(&[Permission::Allow, Permission::Allow, Permission::Deny]).code(),
    }
}

#[test]
fn ten_thousand_requests_are_judged_as_apaches_authorizer_does() {
    let site = TestSite::new("authorizer").unwrap();
    let (script, expected) = generate();
    let files = ["questions", "answers"].map(|name| site.directory().join(name));
    std::fs::write(&files[0], &script).unwrap();
    let mut apache =
        JavaProgram::compile(&site, &client_source("Decisions.java")).unwrap().spawn("decisions", &files).unwrap();
    assert!(apache.wait_for_exit(SOON).unwrap().success());
    let answers = std::fs::read_to_string(&files[1]).unwrap();
    let answers: Vec<&str> = answers.lines().collect();
    assert_eq!(answers.len(), expected.len());
    let allowed = expected.iter().filter(|(is_allowed, _)| *is_allowed).count();
    assert!(allowed > expected.len() / 10 && allowed < expected.len() * 9 / 10, "{allowed} of {}", expected.len());
    for (number, (apache, (is_allowed, question))) in answers.iter().zip(&expected).enumerate() {
        let ours = if *is_allowed { "ALLOWED" } else { "DENIED" };
        assert_eq!(ours, *apache, "question {number}: {question}; ACLs and questions are in {}", files[0].display());
    }
}

#[test]
fn a_user_without_permissions_neither_sees_nor_creates_a_topic() {
    let site = TestSite::new("a_node_with_rights").unwrap();
    let [nodes, clients, controller] = [(); 3].map(|()| site.next_port());
    let file = site.directory().join("server.properties");
    let properties = format!(
        "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@127.0.0.1:{controller}\n\
         listeners=NODES://127.0.0.1:{nodes},CLIENTS://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{controller}\n\
         listener.security.protocol.map=NODES:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT\n\
         inter.broker.listener.name=NODES\ncontroller.listener.names=CONTROLLER\nkedge.admin.listen=\nlog.dirs={}\n\
         listener.name.clients.sasl.enabled.mechanisms=PLAIN\n\
         listener.name.clients.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
         user_admin=\"of-admin\" user_alice=\"of-alice\";\n\
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
         super.users=User:ANONYMOUS;User:admin\n",
        site.directory().join("data").display()
    );
    std::fs::write(&file, properties).unwrap();
    let file = file.to_str().unwrap();
    let format = ["storage", "format", "-t", TEST_CLUSTER_ID, "-c", file];
    KedgeProcess::run(&site, format, SOON).unwrap().success().unwrap();
    let mut node = KedgeProcess::start(&site, "kedge", ["server", file], site.directory()).unwrap();
    node.wait_for_log_line(&["Kafka Server started"], SOON).unwrap();

    let bootstrap = format!("127.0.0.1:{clients}");
    let topics = |user: &str, args: &[&str]| {
        let login = site.directory().join(format!("{user}.properties"));
        let jaas = "org.apache.kafka.common.security.plain.PlainLoginModule required";
        let text = format!(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n\
             sasl.jaas.config={jaas} username=\"{user}\" password=\"of-{user}\";\n"
        );
        std::fs::write(&login, text).unwrap();
        let login = ["--command-config", login.to_str().unwrap()];
        JavaTool::topics(&site, &bootstrap).args(login).args(args.iter().copied()).run().unwrap()
    };
    let create = ["--create", "--topic", "orders", "--partitions", "1", "--replication-factor", "1"];
    let refused = topics("alice", &create);
    assert!(format!("{refused:?}").contains("TopicAuthorizationException"), "{refused:?}");
    topics("admin", &create).success().unwrap();
    assert!(topics("admin", &["--list"]).success().unwrap().contains("orders"));
    assert!(!topics("alice", &["--list"]).success().unwrap().contains("orders"));
    let denied = ["Principal = User:alice is Denied operation = CREATE", "for request = CreateTopics"];
    node.wait_for_log_line(&denied, SOON).unwrap();
}
