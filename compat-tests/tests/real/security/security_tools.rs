//! For ACLs, quotas, SCRAM users and delegation tokens, the tools of Apache Kafka 3.9.2 print the same on Kedge as on Apache Kafka.

use std::{path::Path, time::Duration};

use chrono::{NaiveDateTime, TimeDelta};
use kedge_harness::{
    Kedge,
    load::client_source,
    secured::{PLAIN, STANDARD_AUTHORIZER},
};
use kedge_real_parts::{JavaProgram, KafkaConfig, Properties, TEST_CLUSTER_ID, TestSite};

const RUN: Duration = Duration::from_secs(240);

/// Tools and flags, in the order of an operator's day.
const LINES: &[&str] = &[
    "acls --list",
    "acls --add --allow-principal User:ann --producer --topic orders --transactional-id pay --idempotent",
    "acls --add --allow-principal User:ann --consumer --topic orders --group g",
    "acls --add --deny-principal User:bob --deny-host 10.0.0.1 --operation Read --topic ord --resource-pattern-type prefixed",
    "acls --add --allow-principal User:ann --operation Alter --cluster",
    "acls --add --allow-principal User:ann --operation Write --group g",
    "acls --list",
    "acls --list --topic orders --resource-pattern-type match",
    "acls --list --principal User:bob",
    "acls --remove --force --allow-principal User:ann --operation Read --topic orders",
    "acls --remove --force --topic ord --resource-pattern-type prefixed",
    "acls --list --topic orders",
    "configs --alter --entity-type users --entity-name ann --add-config producer_byte_rate=1048576,request_percentage=12.5",
    "configs --alter --entity-type users --entity-name ann --entity-type clients --entity-default --add-config consumer_byte_rate=20000000",
    "configs --alter --client-defaults --add-config controller_mutation_rate=2",
    "configs --alter --ip 127.0.0.9 --add-config connection_creation_rate=100",
    "configs --alter --user ann --add-config producer_byte_rate=0",
    "configs --alter --user ann --add-config producer_byte_rate=1.5",
    "configs --alter --user ann --delete-config consumer_byte_rate",
    "configs --alter --user ann --delete-config request_percentage",
    "configs --alter --user ann --add-config SCRAM-SHA-256=[iterations=8192,password=tiger]",
    "configs --alter --user ann --add-config SCRAM-SHA-512=[password=tiger]",
    "configs --alter --user ann --delete-config SCRAM-SHA-512",
    "configs --alter --user bob --delete-config SCRAM-SHA-512",
    "configs --describe --entity-type users",
    "configs --describe --user ann",
    "configs --describe --user nobody",
    "configs --describe --entity-type users --entity-type clients",
    "configs --describe --entity-type clients",
    "configs --describe --entity-type ips",
    "tokens --create --max-life-time-period -1 --renewer-principal User:bob",
    "tokens --describe",
    "tokens --describe --owner-principal User:nobody",
    "tokens --renew --renew-time-period -1 --hmac AAAA",
    "tokens --expire --expiry-time-period -1 --hmac AAAA",
];

/// A node that clients authenticate to. The admin's password is known to this test alone.
fn secured(site: &TestSite, node_id: i32) -> KafkaConfig {
    let config = KafkaConfig::kraft_combined(site, node_id).unwrap();
    let listeners = config.properties().get("listeners").unwrap().replace("PLAINTEXT://", "SASL_PLAINTEXT://");
    config
        .with("listeners", listeners)
        .with("inter.broker.listener.name", "SASL_PLAINTEXT")
        .with("listener.security.protocol.map", "CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT")
        .with("sasl.enabled.mechanisms", "PLAIN")
        .with("sasl.mechanism.inter.broker.protocol", "PLAIN")
        .with(
            "listener.name.sasl_plaintext.plain.sasl.jaas.config",
            format!("{PLAIN} username=\"admin\" password=\"secret\" user_admin=\"secret\";"),
        )
        .with("authorizer.class.name", STANDARD_AUTHORIZER)
        .with("super.users", "User:admin;User:ANONYMOUS")
        .with("delegation.token.secret.key", "of-all-nodes")
}

/// What differs from run to run: ids, HMACs, places in Java's code, and the order of what is a set.
fn lines(file: &Path, bootstrap: &str) -> Vec<String> {
    let text = std::fs::read_to_string(file).unwrap().replace(bootstrap, "BOOTSTRAP");
    let mut in_run: Vec<String> = Vec::new();
    let mut all = Vec::new();
    for line in text.lines().filter(|line| !line.starts_with("\tat ")) {
        let words = line
            .trim()
            .split(' ')
            .map(|word| if word.len() > 15 && word.ends_with(['=', 'A', 'Q', 'g', 'w']) { "ID" } else { word });
        let line = words.collect::<Vec<_>>().join(" ");
        if line.starts_with("> ") {
            in_run.sort_unstable();
            all.append(&mut in_run);
            all.push(line);
        } else {
            in_run.push(line);
        }
    }
    in_run.sort_unstable();
    all.append(&mut in_run);
    all
}

/// Kedge issues its token just after Apache Kafka, which can be in the next minute. All three of its dates are then a minute later.
fn is_same(apache: &str, kedge: &str) -> bool {
    const MINUTES: &str = "%Y-%m-%dT%H:%M";
    let a_minute_later = apache.split(' ').map(|word| match NaiveDateTime::parse_from_str(word, MINUTES) {
        Ok(date) => (date + TimeDelta::minutes(1)).format(MINUTES).to_string(),
        Err(_) => word.to_owned(),
    });
    apache == kedge || a_minute_later.eq(kedge.split(' '))
}

#[test]
fn a_token_may_be_issued_in_the_next_minute_but_must_have_the_same_lifetime() {
    let apache = "ID  2027-01-03T10:59 2027-01-04T10:59";
    assert!(is_same(apache, "ID  2027-01-03T11:00 2027-01-04T11:00"));
    assert!(!is_same(apache, "ID  2027-01-03T10:59 2027-01-04T11:00"));
    assert!(!is_same(apache, "ID  2027-01-03T11:01 2027-01-04T11:01"));
}

#[test]
fn apaches_tools_print_on_kedge_what_they_print_on_apache() {
    let site = TestSite::new("security_tools").unwrap();
    let apache = secured(&site, 1).format_storage(TEST_CLUSTER_ID).unwrap().start().unwrap();
    let kedge = Kedge::start(&site, secured(&site, 2));

    let client = site.directory().join("client.properties");
    Properties::new()
        .with("security.protocol", "SASL_PLAINTEXT")
        .with("sasl.mechanism", "PLAIN")
        .with("sasl.jaas.config", format!("{PLAIN} username=\"admin\" password=\"secret\";"))
        .write(&client)
        .unwrap();
    let file = site.directory().join("lines");
    std::fs::write(&file, LINES.join("\n")).unwrap();
    let program = JavaProgram::compile(&site, &client_source("SecurityTools.java")).unwrap();
    let args = [file.to_str().unwrap(), client.to_str().unwrap(), &apache.bootstrap(), &kedge.bootstrap()];
    let mut run = program.spawn("tools", args).unwrap();
    run.wait_for_log_line(&["all lines were run"], RUN).unwrap();

    let on_apache = lines(&file.with_extension("0"), &apache.bootstrap());
    let on_kedge = lines(&file.with_extension("1"), &kedge.bootstrap());
    let differences = on_apache.iter().zip(&on_kedge).filter(|(apache, kedge)| !is_same(apache, kedge));
    let differences: Vec<String> =
        differences.map(|(apache, kedge)| format!("Apache: {apache}\nKedge:  {kedge}")).collect();
    assert!(differences.is_empty() && on_apache.len() == on_kedge.len(), "{}", differences.join("\n"));
}
