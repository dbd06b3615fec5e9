//! What a broker withholds, and the sources from which a recovery takes it.

use bytes::Bytes;
use kedge_metadata_state::{
    image::ConfigResourceType,
    records::{
        ConfigRecord, DelegationTokenRecord, RemoveDelegationTokenRecord, RemoveUserScramCredentialRecord,
        UserScramCredentialRecord,
    },
};

use super::*;
use crate::secrets::{changes_secret, withhold};

/// The brokers' metadata ends at offset 100 in epoch 2, and no secret has changed since this offset.
const UNCHANGED_SINCE: i64 = 60;

fn is_secret(_: ConfigResourceType, name: &str) -> bool {
    name.contains("password")
}

fn config(resource_type: ConfigResourceType, resource_name: &str, name: &str, value: &str) -> Record {
    let (resource_name, name, value) = (resource_name.to_owned(), name.to_owned(), Some(value.to_owned()));
    MetadataRecord::Config(ConfigRecord { resource_type: resource_type as i8, resource_name, name, value }).into()
}

fn secrets(password: &str) -> [Record; 4] {
    let key = Bytes::from(password.to_owned());
    let credential = UserScramCredentialRecord {
        name: "alice".to_owned(),
        mechanism: 2,
        salt: key.clone(),
        stored_key: key.clone(),
        server_key: key,
        iterations: 4096,
    };
    [
        config(ConfigResourceType::Broker, "1", "ssl.keystore.password", password),
        config(ConfigResourceType::Topic, "orders", "plugin.password", password),
        MetadataRecord::UserScramCredential(credential).into(),
        MetadataRecord::DelegationToken(DelegationTokenRecord { token_id: password.to_owned(), ..Default::default() })
            .into(),
    ]
}

fn secured(password: &str) -> Image {
    let public = config(ConfigResourceType::Broker, "1", "num.io.threads", "9");
    with_controller(image(&[1]), Uuid::ONE).with_records(secrets(password).into_iter().chain([public])).unwrap()
}

fn answers(image: &Image, unchanged_since_offset: i64) -> Vec<Source> {
    let (public, withheld) = withhold(image, is_secret, unchanged_since_offset).unwrap();
    let mut sources = Vec::from_iter(brokers(&public).into_iter().map(|it| with_eras(it, &[(image, 1, 80)])));
    for source in &mut sources {
        source.place = Place::RunningNode;
        source.backup.metadata.as_mut().unwrap().withheld = Some(withheld.clone());
    }
    sources
}

fn log(image: &Image, leader_epoch: i32, end_offset: i64) -> Source {
    Source { place: Place::ThisNode, ..controller(image, leader_epoch, end_offset) }
}

fn backup_of_quorum(image: &Image, leader_epoch: i32, end_offset: i64) -> Source {
    let mut source = Source { place: Place::File, ..controller(image, leader_epoch, end_offset) };
    source.backup.has_leader = true;
    source
}

/// What `backup --config` takes from a running broker.
fn copy(image: &Image, node_id: BrokerId, leader_epoch: i32, end_offset: i64) -> Source {
    let mut source = Source { is_current: false, label: "file".to_owned(), ..broker(image, node_id, (5, 10)) };
    source.backup.metadata = controller(image, leader_epoch, end_offset).backup.metadata;
    source
}

fn assert_asks_for_a_copy(sources: &[Source], case: &str) {
    let request = Request { source: Some("broker-3".to_owned()), ..request(&[]) };
    let refusal = rebuild(&choose(sources, &request).unwrap(), &request, Uuid::ONE).expect_err(case);
    assert!(matches!(refusal, Refusal::BrokerWithoutSecrets { broker_id: 3, .. }), "{case}: {refusal}");
}

#[test]
fn an_answer_does_not_depend_on_the_secrets() {
    let [first, second] = ["tiger", "lion"].map(|it| backup::encode(&[answers(&secured(it), 60).remove(0).backup]));
    assert_eq!(first, second);
    let decoded = backup::decode(first.into()).unwrap().remove(0);
    let withheld = decoded.withheld().unwrap().to_string();
    assert_eq!(withheld, "SCRAM credentials: 1, delegation tokens: 1, sensitive configs: 2");
    let image = decoded.metadata.unwrap().image().unwrap();
    assert_eq!(image.configs.get(ConfigResourceType::Broker, "1").unwrap()["num.io.threads"], "9");
}

#[test]
fn only_a_complete_backup_has_the_first_format() {
    let image = secured("tiger");
    let complete = backup::encode(&[log(&image, 2, 100).backup]);
    assert!(complete.starts_with(b"kedge-metadata-backup 1\n"));
    assert!(!String::from_utf8_lossy(&complete).contains("withheld"));
    assert!(backup::encode(&[answers(&image, 60).remove(0).backup]).starts_with(b"kedge-metadata-backup 2\n"));
}

#[test]
fn each_kind_of_secret_is_withheld_and_its_changes_are_noticed() {
    let public = config(ConfigResourceType::Topic, "orders", "retention.ms", "1");
    assert!(!changes_secret(&public, is_secret));
    assert!(withhold(&image(&[1]).with_records([public]).unwrap(), is_secret, 0).is_none());
    for secret in secrets("tiger") {
        assert!(changes_secret(&secret, is_secret), "{secret}");
        let (rest, _) = withhold(&image(&[1]).with_records([&secret]).unwrap(), is_secret, 0).unwrap();
        assert_eq!(rest, image(&[1]));
    }
    let deletions: [MetadataRecord; 2] =
        [RemoveUserScramCredentialRecord::default().into(), RemoveDelegationTokenRecord::default().into()];
    assert!(deletions.into_iter().all(|deletion| changes_secret(&deletion.into(), is_secret)));
}

#[test]
fn the_secrets_come_from_a_prefix_after_their_last_change() {
    let image = secured("tiger");
    for (case, source) in [
        ("a log that ends just after the change", log(&image, 2, UNCHANGED_SINCE)),
        ("a backup from before an election", backup_of_quorum(&image, 1, 70)),
        ("the copy of the named broker", copy(&image, 3, 1, 70)),
        ("the copy of another broker at the same position", copy(&image, 1, 1, 70)),
    ] {
        let name = source.name.clone();
        let stale = backup_of_quorum(&secured("lion"), 2, UNCHANGED_SINCE - 1);
        let rebuilt = recover(&[vec![stale, source], answers(&image, UNCHANGED_SINCE)].concat(), &[]).expect(case);
        assert_eq!((&rebuilt.image.security, &rebuilt.image.configs), (&image.security, &image.configs), "{case}");
        assert_eq!(rebuilt.source_of_secrets, Some(name), "{case}");
    }
}

#[test]
fn a_source_that_may_have_other_secrets_is_refused() {
    let current = answers(&secured("tiger"), UNCHANGED_SINCE);
    assert_asks_for_a_copy(&current, "no source");
    let other = secured("lion");
    let mut of_predecessor = other.clone();
    of_predecessor.features.metadata_log_id = Some("0-former;1-own".into());
    let mut without_user = other.clone();
    without_user.security.scram.clear();
    let without_config = Image { configs: Default::default(), ..other.clone() };
    for (case, source) in [
        ("a backup from before the change", backup_of_quorum(&other, 2, UNCHANGED_SINCE - 1)),
        ("a copy from before the change", copy(&other, 3, 2, UNCHANGED_SINCE - 1)),
        ("a former leader's uncommitted records", log(&other, 1, 90)),
        ("the same, beyond the brokers' offset", log(&other, 1, 110)),
        ("old directories", log(&with_controller(other.clone(), Uuid::from_bytes([7; 16])), 2, 90)),
        ("old directories, in a later epoch", backup_of_quorum(&other, 3, 90)),
        ("another log of the same origin", log(&of_predecessor, 2, 90)),
        ("a missing user", log(&without_user, 2, 90)),
        ("a missing config", log(&without_config, 2, 90)),
    ] {
        assert_asks_for_a_copy(&[vec![source], current.clone()].concat(), case);
    }
}

#[test]
fn a_source_from_before_a_restart_of_the_controllers_counts_if_the_history_has_it() {
    let before = secured("tiger");
    let after = with_controller(before.clone(), Uuid::from_bytes([7; 16]));
    let sources = [vec![log(&before, 1, 70)], answers(&after, UNCHANGED_SINCE)].concat();
    assert_asks_for_a_copy(&sources, "an unknown era");
    let sources = Vec::from_iter(sources.into_iter().map(|it| with_eras(it, &[(&before, 1, 70)])));
    assert_eq!(recover(&sources, &[]).unwrap().image.security, before.security);
}

#[test]
fn a_change_that_a_broker_has_fetched_but_not_applied_leaves_only_its_own_position() {
    let image = secured("tiger");
    assert_asks_for_a_copy(&[vec![copy(&image, 3, 2, 99)], answers(&image, 120)].concat(), "an earlier copy");
    let rebuilt = recover(&[vec![copy(&image, 3, 2, 100)], answers(&image, 120)].concat(), &[]).unwrap();
    assert_eq!(rebuilt.image.security, image.security);
}

#[test]
fn the_secret_config_of_a_deleted_topic_does_not_come_back() {
    let image = secured("tiger");
    let earlier =
        image.with_records([config(ConfigResourceType::Topic, "deleted", "plugin.password", "lion")]).unwrap();
    let rebuilt = recover(&[vec![log(&earlier, 2, 90)], answers(&image, UNCHANGED_SINCE)].concat(), &[]).unwrap();
    assert_eq!(rebuilt.image.configs, image.configs);
}

#[test]
fn a_file_without_secrets_is_not_enough() {
    let mut file = answers(&secured("tiger"), UNCHANGED_SINCE).remove(0);
    (file.place, file.backup.broker, file.backup.has_leader) = (Place::File, None, true);
    let mut sources =
        Vec::from_iter((1..=3).map(|id| Source { is_current: true, ..copy(&secured("lion"), id, 2, 50) }));
    sources.push(file);
    assert!(matches!(recover(&sources, &[]), Err(Refusal::FileWithoutSecrets { .. })));
    sources.push(backup_of_quorum(&secured("tiger"), 2, 80));
    assert_eq!(recover(&sources, &[]).unwrap().image.security, secured("tiger").security);
}
