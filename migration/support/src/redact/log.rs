//! Drops the entries of a log in which other programs print requests, SASL messages and znodes. Pure.
//!
//! An entry is a line with a level, and the following lines without one. No level of Kedge's own loggers has a secret or a record.

use std::sync::LazyLock;

use regex_automata::meta::Regex;

use super::{Tail, forms::compile};

static LEVEL: LazyLock<Regex> = LazyLock::new(|| compile(&[r"\b(?:TRACE|DEBUG|INFO|WARN|ERROR|FATAL)\b"]));
/// In JSON, the message may come before the level.
static JSON_DEBUG: LazyLock<Regex> = LazyLock::new(|| compile(&[r"^\{.*:\s*\x22(?:TRACE|DEBUG)\x22"]));
static OF_KEDGE: LazyLock<Regex> =
    LazyLock::new(|| compile(&[r"\ \(kedge_[\w.]+\)\s*$", r"^\{[^{]*\x22logger\x22:\x22kedge_[\w.]+\x22"]));

/// None if the line continues an entry.
fn is_dropped(line: &str) -> Option<bool> {
    let level = LEVEL.find(line).filter(|_| !line.starts_with([' ', '\t']))?;
    let is_debug = ["TRACE", "DEBUG"].contains(&&line[level.range()]) || JSON_DEBUG.is_match(line);
    Some(is_debug && !OF_KEDGE.is_match(line))
}

pub(super) fn without_debug_entries(tail: &Tail) -> String {
    let mut text = String::with_capacity(tail.text.len());
    // The level of an entry whose beginning was cut off is unknown.
    let mut drops = tail.is_cut;
    let mut dropped = 0_usize;
    let note = |count: usize| if count == 0 { String::new() } else { format!("[lines left out: {count}]\n") };
    for line in tail.text.split_inclusive('\n') {
        drops = is_dropped(line).unwrap_or(drops);
        if drops {
            dropped += 1;
        } else {
            text += &note(std::mem::take(&mut dropped));
            text += line;
        }
    }
    text + &note(dropped)
}
