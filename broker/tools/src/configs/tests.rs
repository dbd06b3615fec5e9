//! Flags, and the lines of a description.

use kedge_protocol::messages::describe_configs_response::DescribeConfigsSynonym;

use super::{
    super::{answers, parsed},
    *,
};

fn action(line: &str) -> Result<Action, ToolError> {
    parsed::<ConfigsArgs>("configs", &format!("--bootstrap-server h:1 {line}")).action()
}

#[test]
fn wrong_combinations_are_refused_in_kafkas_words() {
    let lines = [
        "",
        "--describe --alter",
        "--describe --entity-type topics --add-config a=b",
        "--describe",
        "--describe --entity-type queues",
        "--describe --entity-type users",
        "--describe --entity-type users --entity-type clients",
        "--describe --entity-type topics --entity-type brokers",
        "--describe --entity-type topics --topic t",
        "--describe --entity-type brokers --entity-name one",
        "--alter --entity-type topics --add-config a=b",
        "--alter --entity-type brokers --add-config a=b",
        "--alter --topic t",
        "--alter --topic t --add-config a",
        "--alter --topic t --add-config a$=b",
        "--alter --topic t --add-config a=b --add-config-file f",
        "--describe --topic t --zookeeper h:1",
        "--describe --topic t --bootstrap-controller h:1",
        "--describe --user alice",
        "--describe --client-defaults",
        "--alter --ip 10.0.0.1 --add-config connection_creation_rate=9",
        "--alter --entity-type users --add-config producer_byte_rate=9",
        "--alter --entity-type users --entity-type clients --entity-name ann --add-config producer_byte_rate=9",
        "--describe --entity-type users --entity-type ips",
        "--describe --entity-type users --entity-name a --entity-name b",
        "--describe --entity-type users --user a",
        "--describe --user a --topic t",
        "--describe --broker-logger one",
        "--describe --entity-type broker-loggers",
        "--alter --entity-type client-metrics --add-config interval.ms=100",
    ];
    insta::assert_snapshot!(answers(&lines, action));
}

#[test]
fn entities_are_named_in_either_form() {
    let entity = |line: &str| match action(&format!("--describe {line}")).unwrap() {
        Action::Describe(entity) => entity,
        other => panic!("{line}: {other:?}"),
    };
    assert_eq!(entity("--entity-type topics"), Entity::Every(Named::Topic));
    assert_eq!(entity("--topic t"), Entity::One(Named::Topic, "t".to_owned()));
    assert_eq!(entity("--entity-type topics --entity-name t"), Entity::One(Named::Topic, "t".to_owned()));
    assert_eq!(entity("--client-metrics s"), Entity::One(Named::Subscription, "s".to_owned()));
    assert_eq!(entity("--entity-type client-metrics"), Entity::Every(Named::Subscription));
    assert_eq!(entity("--entity-type brokers"), Entity::EveryBroker);
    assert_eq!(entity("--entity-type brokers --entity-default"), Entity::BrokerDefault);
    assert_eq!(entity("--broker-defaults"), Entity::BrokerDefault);
    assert_eq!(entity("--broker 3"), Entity::Broker(3));
    assert_eq!(entity("--group g"), Entity::One(Named::Group, "g".to_owned()));
    assert_eq!(entity("--entity-type groups --entity-name g"), Entity::One(Named::Group, "g".to_owned()));
    assert_eq!(entity("--entity-type groups"), Entity::Every(Named::Group));
    for line in ["--entity-type groups", "--group g --topic t", "--group g --user ann"] {
        assert!(action(&format!("--alter --add-config a=b {line}")).is_err(), "{line}");
    }
}

#[test]
fn users_clients_and_addresses() {
    let entity = |line: &str| match action(&format!("--describe {line}")).unwrap() {
        Action::DescribeClients(entity) => entity.0,
        other => panic!("{line}: {other:?}"),
    };
    let name = |name: &str| Some(name.to_owned());
    assert_eq!(entity("--entity-type users"), [(Kind::User, None)]);
    assert_eq!(entity("--user ann"), [(Kind::User, name("ann"))]);
    assert_eq!(entity("--ip-defaults"), [(Kind::Ip, name(""))]);
    assert_eq!(entity("--client c --user ann"), [(Kind::Client, name("c")), (Kind::User, name("ann"))]);
    // The place of --entity-default says whose default it is.
    let types = "--entity-type users --entity-type clients";
    let [ann_and_default, default_and_c] = ["--entity-name ann --entity-default", "--entity-default --entity-name c"]
        .map(|names| entity(&format!("{types} {names}")));
    assert_eq!(ann_and_default, [(Kind::User, name("ann")), (Kind::Client, name(""))]);
    assert_eq!(default_and_c, [(Kind::User, name("")), (Kind::Client, name("c"))]);
    assert_eq!(entity(&format!("{types} --entity-name ann")), [(Kind::User, name("ann")), (Kind::Client, None)]);
}

#[test]
fn an_error_hides_passwords() {
    let words =
        ["SCRAM-SHA-256=[iterations=8192,password=tiger]", "--alter"].map(|word| without_password(word.to_owned()));
    assert_eq!(words, ["SCRAM-SHA-256=[hidden]", "--alter"]);
}

#[test]
fn brackets_keep_commas_in_a_value() {
    let pair = |key: &str, value: &str| (key.to_owned(), value.to_owned());
    let pairs = parse_added("a=1, b = [x:1,y=2],c=").unwrap();
    assert_eq!(pairs, [pair("a", "1"), pair("b", "x:1,y=2"), pair("c", "")]);
    assert_eq!(parse_added("a=1,a=2").unwrap(), [pair("a", "2")]);
    assert!(parse_added("a=1=2").is_err() && parse_added("a").is_err());
}

#[test]
fn a_description_has_kafkas_lines() {
    let config =
        |name: &str, value: Option<&str>, config_source, synonyms: &[(i8, &str, &str)]| DescribeConfigsResourceResult {
            name: name.to_owned(),
            value: value.map(str::to_owned),
            config_source,
            is_sensitive: value.is_none(),
            synonyms: synonyms
                .iter()
                .map(|(source, name, value)| DescribeConfigsSynonym {
                    name: (*name).to_owned(),
                    value: Some((*value).to_owned()),
                    source: *source,
                })
                .collect(),
            ..Default::default()
        };
    let configs = [
        config("segment.bytes", Some("9"), 4, &[(4, "log.segment.bytes", "9")]),
        config("retention.ms", Some("7"), 1, &[(1, "retention.ms", "7"), (5, "log.retention.hours", "168")]),
        config("secret", None, 1, &[]),
    ];
    let text = [
        describe_entity(&Entity::One(Named::Topic, "t".to_owned()), &configs, false),
        describe_entity(&Entity::One(Named::Topic, "t".to_owned()), &configs, true),
        describe_entity(&Entity::Broker(1), &[], false),
        describe_entity(&Entity::BrokerDefault, &[], true),
    ];
    insta::assert_snapshot!(text.concat());
}

#[test]
fn zookeeper_is_for_the_credentials_of_users_alone() {
    let is_served = |line: &str| {
        ZooKeeperAction::of(&parsed::<ConfigsArgs>("configs", &format!("--zookeeper h:1 {line}")).action().unwrap())
            .is_ok()
    };
    assert!(is_served("--describe --entity-type users"));
    assert!(is_served("--alter --user a --add-config SCRAM-SHA-256=[password=x] --delete-config SCRAM-SHA-512"));
    for line in [
        "--describe --topic t",
        "--alter --user a --add-config producer_byte_rate=1",
        "--alter --user-defaults --add-config SCRAM-SHA-256=[password=x]",
        "--alter --user a --client c --add-config SCRAM-SHA-256=[password=x]",
    ] {
        assert!(!is_served(line), "{line}");
    }
}
