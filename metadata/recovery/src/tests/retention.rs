//! Which scheduled backups are deleted.

use std::num::NonZeroUsize;

use kedge_metadata_state::MetadataLogId;

use super::*;
use crate::retention::{RetentionError, retain};

/// It is named by its offset.
fn file(image: &Image, leader_epoch: i32, end_offset: i64) -> Source {
    let mut backup = controller(image, leader_epoch, end_offset).backup;
    backup.metadata = backup.metadata.map(|metadata| metadata.into_history().unwrap());
    Source::of_file(end_offset.to_string(), backup)
}

/// The names of those that expire, and of those that are not continued.
fn outcome(new: &Source, earlier: &[Source], keep: usize) -> Result<(String, String), RetentionError> {
    let retention = retain(new, earlier, NonZeroUsize::new(keep).unwrap())?;
    Ok((retention.expired.join(" "), retention.not_continued.join(" ")))
}

fn names(expired: &str, not_continued: &str) -> Result<(String, String), RetentionError> {
    Ok((expired.to_owned(), not_continued.to_owned()))
}

fn formatted_again(log_id: Option<&str>) -> Image {
    let mut empty = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
    empty.features.metadata_version = Some(MetadataVersion::LATEST);
    empty.features.metadata_log_id = log_id.map(MetadataLogId::from);
    empty
}

#[test]
fn the_oldest_expire_whatever_the_clock_says() {
    let image = image(&[1]);
    let earlier = [30, 10, 20].map(|end_offset| file(&image, 2, end_offset));
    let mut new = file(&image, 2, 40);
    new.backup.created_ms = 0;
    for (keep, expired) in [(1, "10 20 30"), (2, "10 20"), (4, ""), (5, "")] {
        assert_eq!(outcome(&new, &earlier, keep), names(expired, ""));
    }
    assert_eq!(outcome(&file(&image, 2, 30), &earlier, 1), names("10 20 30", ""));
    assert_eq!(outcome(&file(&image, 2, 25), &earlier, 1), names("10 20", "30"));
}

#[test]
fn a_quorum_that_was_restarted_empty_displaces_nothing() {
    let good = [10, 20].map(|end_offset| file(&image(&[1]), 2, end_offset));
    let mut with_new_topics = image(&[1]);
    with_new_topics.features.metadata_log_id = Some("2-other".into());
    for image in [formatted_again(Some("2-other")), formatted_again(None), with_new_topics] {
        assert_eq!(outcome(&file(&image, 2, 900), &good, 1), Err(RetentionError::OtherLog("20".to_owned())));
    }
    let of_empty_quorum = [file(&formatted_again(Some("2-other")), 2, 5)];
    assert_eq!(outcome(&good[0], &of_empty_quorum, 1), names("", "5"));
}

#[test]
fn backups_from_before_a_restore_of_old_directories_stay_and_do_not_count() {
    let [before, after] = [1, 2].map(|byte| with_controller(image(&[1]), Uuid::from_bytes([byte; 16])));
    let restored = |end_offset| with_eras(file(&after, 3, end_offset), &[(&before, 2, 15)]);
    let earlier = [file(&before, 2, 10), file(&before, 2, 20), file(&before, 2, 30), restored(40), restored(50)];
    assert_eq!(outcome(&restored(60), &earlier, 2), names("10 40", "20 30"));
}

#[test]
fn a_recovered_quorum_continues_the_backups_of_its_predecessor() {
    let image = image(&[1, 2, 3]);
    let rebuilt = recover(&brokers(&image), &[]).unwrap();
    let new = file(&rebuilt.image, rebuilt.start.leader_epoch, rebuilt.start.end_offset + 5);
    assert_eq!(outcome(&new, &[80, 90].map(|end_offset| file(&image, 2, end_offset)), 2), names("80", ""));
}
