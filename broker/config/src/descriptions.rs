//! What each config does, in a sentence or two. The text is in `descriptions.txt`, whose first lines explain its format.

use std::{collections::BTreeMap, sync::LazyLock};

/// The whole file, from which `docs/configuration.md` is generated.
pub const DESCRIPTIONS: &str = include_str!("../descriptions.txt");

/// The description of `KEY`, `topic:KEY` or `group:KEY`, in Markdown, if it has one.
pub fn description(key: &str) -> Option<&'static str> {
    static BY_KEY: LazyLock<BTreeMap<&str, &str>> = LazyLock::new(|| {
        let rows = DESCRIPTIONS.lines().filter_map(|line| line.strip_prefix('@')?.split_once(' '));
        rows.map(|(key, text)| (key.split_once('!').map_or(key, |(key, _scope)| key), text)).collect()
    });
    BY_KEY.get(key).copied()
}
