//! A list of nodes in a sentence. Pure.

use kedge_metadata_state::BrokerId;
use kedge_migration::plural;
use kedge_report::format::thousands;

const IDS_NAMED_MAX: usize = 8;

/// Such as `broker 1` or `brokers 1, 2 and 3`. A long list is cut.
pub(crate) fn named(plural: &str, ids: &[BrokerId]) -> String {
    let mut words = Vec::from_iter(ids.iter().take(IDS_NAMED_MAX).map(ToString::to_string));
    words.extend((ids.len() > IDS_NAMED_MAX).then(|| format!("{} more", thousands(ids.len() - IDS_NAMED_MAX))));
    let last = words.pop().unwrap_or_default();
    let list = if words.is_empty() { last } else { format!("{} and {last}", words.join(", ")) };
    format!("{} {list}", plural::noun(ids.len(), plural))
}
