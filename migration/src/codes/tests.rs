//! The table of codes.

use super::*;

#[test]
fn codes_are_unique_and_in_order() {
    assert!(TABLE.is_sorted_by_key(|row| row.code));
    assert!(TABLE.windows(2).all(|rows| rows[0].code != rows[1].code));
}

#[test]
fn retired_numbers_are_neither_reused_nor_listed() {
    let page = markdown();
    for code in RETIRED.iter().map(Code::to_string) {
        assert!(find(&code).is_none() && !page.contains(&code), "{code}");
    }
}

#[test]
fn codes_are_found_by_their_text() {
    assert_eq!(find("km102").map(|row| row.code), Some(EMPTY_MIGRATION));
    assert!(find("KM999").is_none());
    assert_eq!(row(CONTRADICTION).code.to_string(), "KM502");
}
