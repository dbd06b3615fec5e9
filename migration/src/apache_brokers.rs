//! The preflight checks for Apache Kafka brokers that stay during a migration. Pure.
//!
//! These brokers have no node API. ApiVersions shows their release and mode, and DescribeConfigs their settings. It leaves out the
//! value of every password, and of every key that the broker does not define itself, such as `super.users`.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{BrokerId, MetadataVersion, image::is_true, oldest_peer_version::Release};

use crate::{
    codes,
    files::{FileSecurity, Files, SHARED_SECRETS},
    fleet::BrokerKind,
    fleet::NoAnswer,
    readiness::Problem,
};

/// The first release that can decode Kedge's metadata log.
pub const OLDEST_RELEASE: Release = Release(3, 7);
/// The first `inter.broker.protocol.version` with which a broker accepts requests from a KRaft controller.
const OLDEST_PROTOCOL: Release = Release(3, 4);
/// The first one with which a broker in migration mode may have several log directories.
const OLDEST_PROTOCOL_WITH_DIRECTORIES: Release = Release(3, 7);

/// The key that decides the formats of a broker's requests, internal topics and znodes.
pub const PROTOCOL: &str = "inter.broker.protocol.version";
/// The key that names the authorizer.
pub const AUTHORIZER: &str = "authorizer.class.name";
const ALLOW_EVERYONE: &str = "allow.everyone.if.no.acl.found";
const SUPER_USERS: &str = "super.users";
const ACL_PLACE: &str = "authorizer.zookeeper.url";
const PRINCIPAL_BUILDER: &str = "principal.builder.class";
const CONTROL_PLANE_LISTENER: &str = "control.plane.listener.name";
/// The authorizer for ACLs in ZooKeeper.
pub const ACL_AUTHORIZER: &str = "kafka.security.authorizer.AclAuthorizer";
/// The same before Kafka 2.4. Kafka 3.0 removed it.
pub const OLD_ACL_AUTHORIZER: &str = "kafka.security.auth.SimpleAclAuthorizer";
/// The default principal builder.
pub const DEFAULT_PRINCIPAL_BUILDER: &str =
    "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder";
/// The same before Kafka 1.0. Kafka 3.0 removed it.
pub const OLD_PRINCIPAL_BUILDER: &str = "org.apache.kafka.common.security.auth.DefaultPrincipalBuilder";
/// Stands for a value that is set on a broker, but on none of the nodes that show theirs.
const HIDDEN: &str = "(not shown)";

/// What ApiVersions shows of an Apache Kafka broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ApacheBroker {
    /// One of the three kinds of Apache Kafka.
    pub kind: BrokerKind,
    /// Every release from 4.0 on counts as 4.0.
    pub release: Release,
}

impl ApacheBroker {
    /// Such as `3.9` or `4.x`.
    pub fn release_name(self) -> String {
        if self.release >= Release(4, 0) { "4.x".to_owned() } else { self.release.to_string() }
    }

    /// It runs on ZooKeeper, in a release that can take part in a migration.
    pub fn can_migrate(self) -> bool {
        self.kind.is_apache_on_zookeeper() && self.release >= OLDEST_RELEASE
    }

    /// The levels at which it can restart in KRaft mode, and can lead followers that have.
    pub(crate) fn metadata_versions(self) -> Option<(i16, i16)> {
        let highest = MetadataVersion::from_release(&self.release.to_string())?;
        Some((MetadataVersion::MIN.feature_level(), highest.feature_level()))
    }
}

/// A broker's answer to DescribeConfigs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ApacheSettings {
    /// The effective values that it shows, defaults included.
    pub values: BTreeMap<String, String>,
    /// The keys that are set, but whose values it does not show.
    pub hidden: BTreeSet<String>,
    /// The keys whose values come from a dynamic config, which the migration copies.
    pub dynamic: BTreeSet<String>,
    /// The keys whose values come from its properties file.
    pub in_file: BTreeSet<String>,
}

impl ApacheSettings {
    /// The value of a key, unless it is hidden or empty.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.values.get(key).map(|value| value.trim()).filter(|value| !value.is_empty())
    }

    /// Whether the value is `true`.
    pub fn is_true(&self, key: &str) -> bool {
        self.get(key).is_some_and(is_true)
    }

    /// Whether its protocol version is too low for migration mode.
    pub fn has_old_protocol(&self) -> bool {
        !self.get(PROTOCOL).is_some_and(|it| it.parse::<Release>().is_ok_and(|it| it >= self.oldest_protocol()))
    }

    fn oldest_protocol(&self) -> Release {
        let has_directories = self.get("log.dirs").is_some_and(|dirs| dirs.trim_end_matches(',').contains(','));
        if has_directories { OLDEST_PROTOCOL_WITH_DIRECTORIES } else { OLDEST_PROTOCOL }
    }

    /// Whether Apache Kafka would reject this ID in migration mode, as one in the range of generated IDs.
    pub fn reserves(&self, broker_id: BrokerId) -> bool {
        let highest = self.get("reserved.broker.max.id").and_then(|id| id.parse::<BrokerId>().ok());
        self.is_true("broker.id.generation.enable") && highest.is_some_and(|highest| broker_id > highest)
    }
}

/// What preflight has found out about an Apache Kafka broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApacheFindings {
    /// Its release and mode.
    pub broker: ApacheBroker,
    /// Its settings, or why they could not be read. None unless it [can migrate](ApacheBroker::can_migrate).
    pub settings: Option<Result<ApacheSettings, NoAnswer>>,
}

impl ApacheFindings {
    pub(crate) fn known_settings(&self) -> Option<&ApacheSettings> {
        self.settings.as_ref()?.as_ref().ok()
    }
}

/// What keeps these brokers from migrating. `voters` are the quorum's, and empty if there is none yet.
pub(crate) fn check(
    brokers: &BTreeMap<BrokerId, ApacheFindings>,
    voters: &BTreeSet<BrokerId>,
    problems: &mut Vec<Problem>,
) {
    let places = |find: &dyn Fn(&ApacheFindings) -> Vec<String>| -> Vec<String> {
        let found = brokers.iter().map(|(broker_id, broker)| (broker_id, find(broker)));
        found.flat_map(|(id, texts)| texts.into_iter().map(move |text| place(*id, &text))).collect()
    };
    let of_settings = |find: fn(&ApacheSettings) -> Vec<String>| {
        places(&|broker| broker.known_settings().map(find).unwrap_or_default())
    };
    problems.extend([
        Problem::new(codes::APACHE_BROKER_UNFIT, places(&|broker| obstacles(broker, voters))),
        Problem::new(codes::UNSUPPORTED_SETTINGS, of_settings(unsupported_settings)),
        Problem::new(codes::SETTINGS_UNCOMPARED, of_settings(uncompared_settings)),
    ]);
}

fn place(broker_id: BrokerId, text: &str) -> String {
    format!("broker {broker_id} ({text})")
}

/// The place at which [`codes::UNSUPPORTED_SETTINGS`] reports this broker's control plane listener, if it has one.
pub fn control_plane_place(broker_id: BrokerId, settings: &ApacheSettings) -> Option<String> {
    let listener = settings.get(CONTROL_PLANE_LISTENER)?;
    Some(place(broker_id, &format!("{CONTROL_PLANE_LISTENER}={listener}")))
}

fn obstacles(findings: &ApacheFindings, voters: &BTreeSet<BrokerId>) -> Vec<String> {
    let is_migrating = findings.broker.kind == BrokerKind::ApacheMigration;
    let settings = match &findings.settings {
        None if is_migrating => return vec![format!("Apache Kafka {} is too old", findings.broker.release_name())],
        None => return Vec::new(),
        Some(Err(why)) => return vec![format!("its settings cannot be read: {why}")],
        Some(Ok(settings)) => settings,
    };
    let mut obstacles = Vec::new();
    if settings.has_old_protocol() {
        let (protocol, needed) = (settings.get(PROTOCOL).unwrap_or("unknown"), settings.oldest_protocol());
        obstacles.push(format!("{PROTOCOL} is {protocol}, but must be at least {needed}"));
    }
    if is_migrating {
        let listed = settings.get("controller.quorum.voters").unwrap_or_default().split(',');
        let listed: BTreeSet<BrokerId> =
            listed.filter_map(|voter| voter.split('@').next()?.trim().parse().ok()).collect();
        if listed.is_empty() {
            obstacles.push("controller.quorum.voters is not set".to_owned());
        } else if !voters.is_empty() && listed != *voters {
            obstacles.push(format!("controller.quorum.voters has the IDs {listed:?}, but the quorum has {voters:?}"));
        }
    }
    obstacles
}

/// Settings that take effect in the controller, or that need its support.
fn unsupported_settings(settings: &ApacheSettings) -> Vec<String> {
    let is_unsupported = |key: &str, value: &str| match key {
        AUTHORIZER => ![ACL_AUTHORIZER, OLD_ACL_AUTHORIZER].contains(&value),
        "create.topic.policy.class.name" | "alter.config.policy.class.name" | CONTROL_PLANE_LISTENER => true,
        _ => key.ends_with(PRINCIPAL_BUILDER) && ![DEFAULT_PRINCIPAL_BUILDER, OLD_PRINCIPAL_BUILDER].contains(&value),
    };
    let set = settings.values.keys().filter_map(|key| Some((key, settings.get(key)?)));
    let shown = set.filter(|(key, value)| is_unsupported(key, value)).map(|(key, value)| format!("{key}={value}"));
    shown.chain(settings.hidden.iter().filter(|key| key.ends_with(PRINCIPAL_BUILDER)).cloned()).collect()
}

fn uncompared_settings(settings: &ApacheSettings) -> Vec<String> {
    let of_authorizer =
        [ALLOW_EVERYONE, SUPER_USERS, ACL_PLACE].into_iter().filter(|_| settings.get(AUTHORIZER).is_some());
    let compared = of_authorizer.chain(SHARED_SECRETS.concat());
    let hidden: Vec<&str> = compared.filter(|key| settings.hidden.contains(*key)).collect();
    if hidden.is_empty() { Vec::new() } else { vec![hidden.join(", ")] }
}

/// `files` with these brokers among them, so that the same checks compare all nodes. A hidden value counts as equal to that of the
/// Kedge nodes, if they set the key at all. [`check`] warns of each such assumption.
pub(crate) fn with_files_of(brokers: &BTreeMap<BrokerId, ApacheFindings>, files: &Files) -> Files {
    let of_kedge = files.controllers.values().chain(files.brokers.values()).next();
    let users = files.brokers.values().next().map(|broker| broker.users.clone()).unwrap_or_default();
    let mut all = files.clone();
    all.brokers.extend(brokers.iter().filter_map(|(broker_id, broker)| {
        Some((*broker_id, FileSecurity { users: users.clone(), ..file_security(broker.known_settings()?, of_kedge) }))
    }));
    all
}

fn file_security(settings: &ApacheSettings, of_kedge: Option<&FileSecurity>) -> FileSecurity {
    let is_set = |key: &str| settings.hidden.contains(key);
    let assumed = |value: Option<&String>| value.cloned().unwrap_or_else(|| HIDDEN.to_owned());
    let secrets = SHARED_SECRETS.into_iter().filter(|names| names.iter().any(|name| is_set(name)));
    let secrets =
        secrets.map(|names| (names[0].to_owned(), assumed(of_kedge.and_then(|node| node.secrets.get(names[0])))));
    let keys = of_kedge.into_iter().flat_map(|node| node.controller_settings.keys());
    let keys = keys.filter(|key| !settings.dynamic.contains(*key));
    FileSecurity {
        has_authorizer: settings.get(AUTHORIZER).is_some(),
        allows_without_acl: is_set(ALLOW_EVERYONE) && of_kedge.is_none_or(|node| node.allows_without_acl),
        acl_place: is_set(ACL_PLACE).then(|| assumed(of_kedge.and_then(|node| node.acl_place.as_ref()))),
        owns_znodes: settings.is_true("zookeeper.set.acl"),
        secrets: secrets.collect(),
        controller_settings: keys.filter_map(|key| Some((key.clone(), settings.get(key)?.to_owned()))).collect(),
        ..FileSecurity::default()
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::readiness::{self, tests::clean};

    /// Apache Kafka 3.9 in migration mode, with these values beside those that every such broker has.
    pub(crate) fn migrating(values: &[(&str, &str)], hidden: &[&str]) -> ApacheFindings {
        let usual = [
            ("inter.broker.protocol.version", "3.9-IV0"),
            ("controller.quorum.voters", "100@a:1, 101@b:1,102@c:1"),
            (PRINCIPAL_BUILDER, DEFAULT_PRINCIPAL_BUILDER),
            (AUTHORIZER, ""),
            ("remote.log.storage.system.enable", "false"),
        ];
        let settings = ApacheSettings {
            values: usual.iter().chain(values).map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect(),
            hidden: hidden.iter().map(|key| (*key).to_owned()).collect(),
            ..ApacheSettings::default()
        };
        let broker = ApacheBroker { kind: BrokerKind::ApacheMigration, release: Release(3, 9) };
        ApacheFindings { broker, settings: Some(Ok(settings)) }
    }

    /// The problems of a cluster whose broker 1 is this one, and whose first controller has these files.
    fn found(broker: ApacheFindings, controller: FileSecurity) -> Vec<String> {
        let mut findings = clean();
        let known = findings.brokers.get_mut(&1).unwrap();
        (known.is_kedge_of_this_version, known.is_armed, known.metadata_versions) = (None, false, None);
        findings.apache_brokers.insert(1, broker);
        findings.files.controllers.insert(100, controller);
        readiness::check(&findings).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn any_protocol_version_from_3_4_on_is_ready() {
        for protocol in ["3.4", "3.6-IV2", "3.9-IV0"] {
            let broker = migrating(&[("inter.broker.protocol.version", protocol)], &["ssl.key.password"]);
            assert_eq!(found(broker, FileSecurity::default()), [""; 0]);
        }
    }

    #[test]
    fn a_broker_that_cannot_take_part_is_named_with_the_reason() {
        let of = |kind, release, settings| ApacheFindings { broker: ApacheBroker { kind, release }, settings };
        let fitting = || migrating(&[], &[]).settings;
        let brokers = [
            of(BrokerKind::ApacheZooKeeper, Release(2, 8), None),
            of(BrokerKind::ApacheZooKeeper, Release(3, 9), fitting()),
            of(BrokerKind::ApacheMigration, Release(3, 6), None),
            of(BrokerKind::ApacheMigration, Release(3, 7), fitting()),
            of(BrokerKind::ApacheMigration, Release(3, 9), Some(Err(NoAnswer::new("not authorized")))),
            migrating(&[("inter.broker.protocol.version", "3.3-IV3")], &[]),
            migrating(&[("inter.broker.protocol.version", "3.6"), ("log.dirs", "/a,/b")], &[]),
            migrating(&[("controller.quorum.voters", "")], &[]),
            migrating(&[("controller.quorum.voters", "100@a:1")], &[]),
            migrating(&[("broker.id.generation.enable", "true"), ("reserved.broker.max.id", "0")], &[]),
        ];
        let lines = brokers.map(|broker| found(broker, FileSecurity::default()).join("; "));
        insta::assert_snapshot!(lines.join("\n"));
    }

    #[test]
    fn what_a_kedge_controller_cannot_run_blocks() {
        for (key, value) in [
            (AUTHORIZER, "com.example.OpaAuthorizer"),
            ("create.topic.policy.class.name", "com.example.Policy"),
            ("alter.config.policy.class.name", "com.example.Policy"),
            (PRINCIPAL_BUILDER, "com.example.Builder"),
            ("listener.name.clients.principal.builder.class", "com.example.Builder"),
            ("control.plane.listener.name", "CONTROL"),
        ] {
            let controller = FileSecurity { has_authorizer: key == AUTHORIZER, ..FileSecurity::default() };
            let expected =
                format!("KM420 broker settings that a Kedge controller does not support (1): broker 1 ({key}={value})");
            assert_eq!(found(migrating(&[(key, value)], &[]), controller), [expected]);
        }
    }

    #[test]
    fn a_hidden_value_is_a_warning_and_a_key_that_only_one_side_sets_blocks() {
        let hidden = [SUPER_USERS, ALLOW_EVERYONE, "password.encoder.secret"];
        let broker = |hidden| migrating(&[(AUTHORIZER, ACL_AUTHORIZER), ("num.partitions", "3")], hidden);
        let controller = FileSecurity {
            has_authorizer: true,
            allows_without_acl: true,
            secrets: [("password.encoder.secret".to_owned(), "0a".to_owned())].into(),
            controller_settings: [("num.partitions".to_owned(), "3".to_owned())].into(),
            ..FileSecurity::default()
        };
        let codes =
            |broker, controller| found(broker, controller).iter().map(|line| line[..5].to_owned()).collect::<Vec<_>>();
        assert_eq!(codes(broker(&hidden), controller.clone()), ["KM421"]);
        assert_eq!(codes(broker(&[]), controller.clone()), ["KM411", "KM414"]);
        let mut other = FileSecurity { secrets: BTreeMap::new(), ..controller };
        other.controller_settings.insert("num.partitions".to_owned(), "1".to_owned());
        assert_eq!(
            codes(broker(&[ALLOW_EVERYONE, ACL_PLACE, "password.encoder.secret"]), other),
            ["KM414", "KM415", "KM418", "KM421"]
        );
    }
}
