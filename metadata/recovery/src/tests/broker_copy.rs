//! A broker's copy with appended changes.

use kedge_metadata_state::records::{ConfigRecord, RemoveTopicRecord};

use super::*;
use crate::broker_copy::{WrittenCopy, decode};

fn stored(image: &Image, leader_epoch: i32, end_offset: i64) -> StoredMetadata {
    StoredMetadata::of_image(image, OffsetAndEpoch { end_offset, leader_epoch })
}

fn new_file(stored: &StoredMetadata) -> (Vec<u8>, WrittenCopy) {
    let backup = Backup { metadata: Some(Metadata::new(stored).unwrap()), ..controller(&stored.image, 0, 0).backup };
    let file = backup::encode(&[backup]);
    let written = WrittenCopy::new(stored.clone(), file.len());
    (file, written)
}

fn with(image: &Image, record: impl Into<MetadataRecord>) -> Image {
    image.with_records([Record::Metadata(record.into())]).unwrap()
}

fn with_retention(image: &Image, retention_ms: i64) -> Image {
    let (name, value) = ("retention.ms".to_owned(), Some(retention_ms.to_string()));
    with(image, ConfigRecord { resource_type: 2, resource_name: "orders".to_owned(), name, value })
}

#[test]
fn a_copy_that_is_cut_or_changed_anywhere_gives_the_last_state_before_that() {
    let shrunk = with_retention(&image(&[1]), 5);
    let removed = with(&shrunk, RemoveTopicRecord { topic_id: ORDERS });
    let images = [image(&[1, 2, 3]), with_retention(&image(&[1, 2, 3]), 5), shrunk, removed];
    let states: Vec<StoredMetadata> = images.iter().zip(10..).map(|(image, end)| stored(image, 3, end)).collect();
    let (mut file, mut written) = new_file(&states[0]);
    let mut ends = vec![file.len()];
    for state in &states[1..] {
        let change;
        (change, written) = written.change_to(state).unwrap();
        file.extend(change);
        ends.push(file.len());
    }
    for at in ends[0]..=file.len() {
        let expected = Metadata::new(&states[ends.iter().rposition(|end| *end <= at).unwrap()]).unwrap();
        let (read, damage) = decode(file[..at].to_vec().into()).unwrap();
        assert_eq!((read.as_ref(), damage.is_none()), (Some(&expected), ends.contains(&at)), "cut at {at}");
        if at < file.len() {
            let mut changed = file.clone();
            changed[at] ^= 1;
            let (read, damage) = decode(changed.into()).unwrap();
            assert_eq!((read, damage.is_some()), (Some(expected), true), "changed at {at}");
        }
    }
}

#[test]
fn a_copy_is_written_anew_in_another_era_and_when_it_has_doubled() {
    let first = stored(&image(&[1]), 3, 10);
    assert!(new_file(&first).1.change_to(&stored(&first.image, 4, 11)).is_none());
    let with_new_controller = with_controller(first.image.clone(), Uuid::from_bytes([9; 16]));
    assert!(new_file(&first).1.change_to(&stored(&with_new_controller, 3, 11)).is_none());

    let (file, mut written) = new_file(&first);
    let mut appended_bytes = 0;
    for end_offset in 11..1_000 {
        let next = stored(&with_retention(&first.image, end_offset), 3, end_offset);
        let Some((change, after)) = written.change_to(&next) else { break };
        (appended_bytes, written) = (appended_bytes + change.len(), after);
    }
    assert!((file.len() / 2..=file.len()).contains(&appended_bytes), "{appended_bytes} of {}", file.len());
}
