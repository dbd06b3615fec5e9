//! Which metadata is newer, and what the operator decides if that is not known.

use kedge_metadata_state::{Era, MetadataLogId, Recovery};

use super::*;

/// The image of the brokers, after the only controller was started for the nth time.
fn after_start(count: u8) -> Image {
    with_controller(image(&[1]), Uuid::from_bytes([count; 16]))
}

fn without_topics(image: &Image) -> Image {
    Image { topics: Default::default(), ..image.clone() }
}

fn chosen(sources: &[Source], named: Option<&str>) -> Result<String, Refusal> {
    let request = Request { source: named.map(str::to_owned), ..request(&[]) };
    let choice = choose(sources, &request)?;
    rebuild(&choice, &request, Uuid::ONE)?;
    Ok(choice.source.label.clone())
}

fn candidates(sources: &[Source], named: Option<&str>) -> Vec<String> {
    let Err(Refusal::UnknownOrder(candidates)) = chosen(sources, named) else { panic!("the order is known") };
    candidates.into_iter().map(|it| it.label).collect()
}

#[test]
fn a_stopped_broker_with_a_deleted_topic_does_not_outweigh_a_later_log() {
    let image = after_start(1);
    let mut sources = [brokers(&image), vec![controller(&without_topics(&image), 2, 200)]].concat();
    for source in &mut sources[..3] {
        state(source).replicas[0].may_be_new = false;
    }
    let choice = choose(&sources, &request(&[])).unwrap();
    assert_eq!((&*choice.source.label, choice.rejected.len()), ("controller-9", 0));
    assert!(recover(&sources, &[]).unwrap().image.topics.by_id.is_empty());
}

#[test]
fn a_log_is_newer_only_if_it_has_the_era_of_the_other_up_to_its_end() {
    let (first, second) = (after_start(1), after_start(2));
    let later = |image, eras: &[(&Image, i32, i64)]| with_eras(controller(image, 3, 200), eras);
    for (case, source, expected) in [
        ("the same leader went on", controller(&first, 2, 101), Some("controller-9")),
        ("the brokers have read further", controller(&first, 2, 99), Some("broker-3")),
        ("an election", later(&first, &[(&first, 2, 100)]), Some("controller-9")),
        ("a restart", later(&second, &[(&first, 2, 150), (&first, 3, 160)]), Some("controller-9")),
        ("an old directory, from the same era", later(&second, &[(&first, 2, 99)]), None),
        ("an old directory, with the same epoch again", controller(&second, 2, 200), None),
        ("the same, and then an election", later(&second, &[(&second, 2, 150)]), None),
        ("the same, and fewer records", controller(&second, 2, 50), None),
        ("a forgotten era", later(&second, &[]), None),
    ] {
        let sources = [brokers(&first), vec![source]].concat();
        match expected {
            Some(expected) => assert_eq!(chosen(&sources, None).expect(case), expected, "{case}"),
            None => assert_eq!(candidates(&sources, None).len(), 2, "{case}"),
        }
    }
}

#[test]
fn a_source_in_between_links_two_others() {
    let (first, second) = (after_start(1), after_start(2));
    let mut sources = [brokers(&first), vec![controller(&second, 3, 300)]].concat();
    assert_eq!(candidates(&sources, None), ["controller-9", "broker-3"]);
    sources.push(Source { label: "file".to_owned(), ..with_eras(controller(&second, 3, 200), &[(&first, 2, 100)]) });
    assert_eq!(chosen(&sources, None).unwrap(), "controller-9");
}

#[test]
fn a_recovered_log_continues_its_predecessor_up_to_the_recovered_offset() {
    let first = after_start(1);
    let sources = |recovered_offset| {
        let recovery = Recovery { recovered_offset, start_offset: 5_000, without_brokers: Default::default() };
        let mut image = after_start(2);
        image.features.metadata_log_id =
            Some(MetadataLogId::recovered(NOW_MS, Uuid::ONE, first.features.metadata_log_id.as_ref(), &recovery));
        [brokers(&first), vec![controller(&image, 1_000, 5_001)]].concat()
    };
    assert_eq!(chosen(&sources(100), None).unwrap(), "controller-9");
    assert_eq!(candidates(&sources(99), None), ["controller-9", "broker-3"]);
}

#[test]
fn the_operator_chooses_a_branch_and_never_an_earlier_state_of_it() {
    let (first, second, third) = (after_start(1), after_start(2), after_start(3));
    let ancestor = Source { label: "file".to_owned(), ..controller(&first, 1, 40) };
    let restored = with_eras(controller(&third, 2, 200), &[(&first, 1, 50)]);
    let mut sources = Vec::from_iter(brokers(&second).into_iter().map(|it| with_eras(it, &[(&first, 1, 60)])));
    sources[0].backup.metadata.as_mut().unwrap().end_offset = 90;
    sources.extend([ancestor, restored]);
    assert_eq!(chosen(&sources, Some("broker-1")).unwrap(), "broker-3");
    assert_eq!(chosen(&sources, Some("controller-9")).unwrap(), "controller-9");
    assert_eq!(candidates(&sources, Some("file")), ["controller-9", "broker-3"]);
    assert!(matches!(chosen(&sources, Some("broker-7")), Err(Refusal::UnknownSource { .. })));
    let refusal = chosen(&sources, None).unwrap_err().to_string();
    let line = "  --source broker-3: broker, at offset 100, epoch 2. It has all changes of the brokers [1, 2, 3].\n";
    assert!(refusal.contains(line), "{refusal}");
}

#[test]
fn brokers_whose_metadata_is_rejected_keep_their_records_and_can_follow() {
    let mut sources = [brokers(&after_start(1)), vec![controller(&without_topics(&after_start(2)), 1, 50)]].concat();
    for source in &mut sources[..3] {
        state(source).replicas[0].may_be_new = false;
    }
    let request = Request { source: Some("controller-9".to_owned()), ..request(&[]) };
    let choice = choose(&sources, &request).unwrap();
    assert_eq!((choice.rejected.len(), choice.is_confirmed), (3, false));
    let rebuilt = rebuild(&choice, &request, Uuid::ONE).unwrap();
    assert_eq!(orders(&rebuilt).replicas.len(), 3);
    assert!(rebuilt.topics_without_retention.contains("orders"));
    assert_eq!(rebuilt.image.features.metadata_log_id.unwrap().recovery().unwrap().recovered_offset, 100);
}

#[test]
fn retention_is_turned_off_if_a_lost_broker_may_have_been_the_last_to_run() {
    let mut sources = brokers(&image(&[1, 2, 3]));
    assert!(recover(&sources, &[]).unwrap().topics_without_retention.is_empty());
    assert!(recover(&sources[..2], &[3]).unwrap().topics_without_retention.contains("orders"));
    sources[0].place = Place::RunningNode;
    assert!(recover(&sources[..2], &[3]).unwrap().topics_without_retention.is_empty());
}

/// Writes the backup without the fields that Kedge 0.2.0 does not have, and reads it again.
fn of_0_2_0(source: Source) -> Source {
    let bytes = backup::encode(std::slice::from_ref(&source.backup));
    let lines = Vec::from_iter(bytes.splitn(4, |byte| *byte == b'\n'));
    let mut json: serde_json::Value = serde_json::from_slice(lines[2]).unwrap();
    let fields = json[0]["metadata"].as_object_mut().unwrap();
    assert!(fields.remove("era").and(fields.remove("lineage")).is_some() && fields.contains_key("leader_epochs"));
    let body = [json.to_string().as_bytes(), b"\n", lines[3]].concat();
    let bytes = [format!("kedge-metadata-backup 1\n{:08x}\n", crc32c::crc32c(&body)).as_bytes(), &body].concat();
    Source { backup: backup::decode(bytes.into()).unwrap().remove(0), ..source }
}

#[test]
fn a_backup_of_0_2_0_has_an_era_but_no_lineage() {
    let image = after_start(1);
    let old_brokers = Vec::from_iter(brokers(&image).into_iter().map(of_0_2_0));
    assert_eq!(old_brokers[0].metadata().unwrap().era().unwrap(), Era::of(&image, 2));
    let with = |source| [old_brokers.clone(), vec![source]].concat();
    let after_election = with_eras(controller(&image, 3, 200), &[(&image, 2, 100)]);
    assert_eq!(chosen(&with(of_0_2_0(controller(&image, 2, 200))), None).unwrap(), "controller-9");
    assert_eq!(chosen(&with(after_election.clone()), None).unwrap(), "controller-9");
    let sources = with(of_0_2_0(after_election));
    assert_eq!(candidates(&sources, None), ["controller-9", "broker-3"]);
    assert_eq!(chosen(&sources, Some("controller-9")).unwrap(), "controller-9");
}
