//! Finds the broker settings with which a node would delete records that it keeps now. Pure.
//!
//! Every replica deletes by its own settings, so a rolling restart with such a change deletes all copies, and no rollback restores
//! them. Topic configs and dynamic configs are not looked at. They may protect some topics, but rarely all.

use kedge_config::key_spec;

/// How long records or offsets are kept, with the factor to a common unit. Of one group, the first key that is set counts.
const LIMITS: [&[(&str, i128)]; 5] = [
    &[("log.retention.ms", 1), ("log.retention.minutes", 60_000), ("log.retention.hours", 3_600_000)],
    &[("log.retention.bytes", 1)],
    &[("log.cleaner.delete.retention.ms", 1)],
    &[("log.cleaner.min.compaction.lag.ms", 1)],
    &[("offsets.retention.minutes", 1)],
];
const POLICY: &str = "log.cleanup.policy";

/// Looks a key up in a node's settings.
pub type Settings<'a> = &'a dyn Fn(&str) -> Option<String>;

/// The key of a group that counts, with its factor and its value.
fn in_force(group: &[(&'static str, i128)], settings: Settings<'_>) -> (&'static str, i128, String) {
    let set = group.iter().find_map(|(key, factor)| Some((*key, *factor, settings(key)?.trim().to_owned())));
    let default = |(key, factor): &(&'static str, i128)| Some((*key, *factor, key_spec(key)?.default?.to_owned()));
    set.or_else(|| group.iter().find_map(default)).expect("each group has a key with a default")
}

/// Whether this key decides which records are deleted.
pub fn decides_retention(key: &str) -> bool {
    key == POLICY || LIMITS.iter().copied().flatten().any(|(known, _)| *known == key)
}

/// One phrase for each setting that keeps less in `next`. A value that is not known here, such as a reference to a
/// config provider, counts as less if it changes.
pub fn losses(present: Settings<'_>, next: Settings<'_>) -> Vec<String> {
    let amount = |(_, factor, value): &(&str, i128, String)| {
        value.parse::<i64>().ok().map(|number| if number < 0 { i128::MAX } else { i128::from(number) * factor })
    };
    let mut losses = Vec::new();
    for group in LIMITS.into_iter().chain([[(POLICY, 1)].as_slice()]) {
        let (old, new) = (in_force(group, present), in_force(group, next));
        let keeps_less = match (amount(&old), amount(&new)) {
            (Some(old), Some(new)) => new < old,
            _ if new.0 == POLICY => new.2.split(',').any(|it| !old.2.split(',').any(|old| old.trim() == it.trim())),
            (_, Some(i128::MAX)) => false,
            _ => old != new,
        };
        losses.extend(keeps_less.then(|| format!("{}={} instead of {}={}", new.0, new.2, old.0, old.2)));
    }
    losses
}

#[cfg(test)]
mod tests {
    use kedge_config::Properties;

    use super::*;

    fn lost(present: &str, next: &str) -> Vec<String> {
        let [present, next] = [present, next].map(|text| Properties::parse(&text.replace(' ', "\n")).unwrap());
        losses(&|key| present.get(key).map(str::to_owned), &|key| next.get(key).map(str::to_owned))
    }

    #[test]
    fn a_default_or_a_stronger_key_can_shorten_the_retention() {
        assert_eq!(lost("log.retention.hours=720", ""), ["log.retention.hours=168 instead of log.retention.hours=720"]);
        for (present, next) in [
            ("log.retention.hours=-1", "log.retention.hours=99999"),
            ("log.retention.hours=720", "log.retention.hours=720 log.retention.minutes=720"),
            ("", "log.retention.bytes=1000000000000"),
            ("log.cleanup.policy=compact", ""),
            ("", "log.cleanup.policy=delete,compact"),
            ("offsets.retention.minutes=20160", ""),
            ("log.cleaner.min.compaction.lag.ms=1", ""),
            ("log.retention.ms=${env:A}", "log.retention.ms=${env:B}"),
        ] {
            assert_eq!(lost(present, next).len(), 1, "{present} to {next}");
        }
    }

    #[test]
    fn settings_that_keep_as_much_lose_nothing() {
        for (present, next) in [
            ("", "log.retention.ms=604800000 num.partitions=1"),
            ("log.retention.hours=720", "log.retention.hours=1 log.retention.ms=-1"),
            ("log.retention.bytes=5", ""),
            ("log.cleanup.policy=compact,delete", "log.cleanup.policy=compact"),
            ("log.retention.ms=${env:A}", "log.retention.ms=${env:A}"),
        ] {
            assert_eq!(lost(present, next), [""; 0], "{present} to {next}");
        }
    }
}
