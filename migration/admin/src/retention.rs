//! Finds the broker settings with which a node would delete records that it keeps now.
//!
//! Every replica deletes by its own settings, so a rolling restart with such a change deletes all copies, and no rollback restores
//! them. Topic configs and dynamic configs are not looked at. They may protect some topics, but rarely all.

use std::collections::BTreeMap;

use kedge_config::{Properties, client_keys, key_spec};
use serde::{Deserialize, Serialize};

/// How long records or offsets are kept, with the factor to a common unit. Of one group, the first key that is set counts.
const LIMITS: [&[(&str, i128)]; 5] = [
    &[("log.retention.ms", 1), ("log.retention.minutes", 60_000), ("log.retention.hours", 3_600_000)],
    &[("log.retention.bytes", 1)],
    &[("log.cleaner.delete.retention.ms", 1)],
    &[("log.cleaner.min.compaction.lag.ms", 1)],
    &[("offsets.retention.minutes", 1)],
];
const POLICY: &str = "log.cleanup.policy";

fn keys() -> impl Iterator<Item = &'static str> {
    LIMITS.into_iter().flatten().map(|(key, _)| *key).chain([POLICY])
}

/// Those of a node's settings that decide which records it deletes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Retention(BTreeMap<String, String>);

impl Retention {
    pub fn of_values(value: impl Fn(&str) -> Option<String>) -> Retention {
        Retention(keys().filter_map(|key| Some((key.to_owned(), value(key)?.trim().to_owned()))).collect())
    }

    /// Reads the values of config providers on this machine. A reference stays if that fails, or if the result is no valid
    /// value, which may be a secret.
    pub fn of_file(file: &Properties) -> Retention {
        let is_valid = |value: &&str| {
            value.parse::<i64>().is_ok() || value.split(',').all(|it| matches!(it.trim(), "" | "compact" | "delete"))
        };
        Retention::of_values(|key| {
            let needed = file.iter().filter(|(name, _)| *name == key || name.starts_with("config.providers"));
            let resolved = client_keys(needed).ok();
            resolved.as_ref().and_then(|it| it.get(key)).filter(is_valid).or(file.get(key)).map(str::to_owned)
        })
    }

    /// The key of a group that counts, with its factor and its value.
    fn in_force(&self, group: &[(&'static str, i128)]) -> (&'static str, i128, &str) {
        let set = group.iter().find_map(|(key, factor)| Some((*key, *factor, self.0.get(*key)?.as_str())));
        let default = |(key, factor): &(&'static str, i128)| Some((*key, *factor, key_spec(key)?.default?));
        set.or_else(|| group.iter().find_map(default)).expect("each group has a key with a default")
    }
}

/// Whether this key decides which records are deleted.
pub fn decides_retention(key: &str) -> bool {
    keys().any(|known| known == key)
}

/// One phrase for each setting that keeps less in `next`. A value that is not known here, such as a reference to a
/// custom config provider, counts as less if it changes.
pub fn losses(present: &Retention, next: &Retention) -> Vec<String> {
    let amount = |(_, factor, value): &(&str, i128, &str)| {
        value.parse::<i64>().ok().map(|number| if number < 0 { i128::MAX } else { i128::from(number) * factor })
    };
    let mut losses = Vec::new();
    for group in LIMITS.into_iter().chain([[(POLICY, 1)].as_slice()]) {
        let (old, new) = (present.in_force(group), next.in_force(group));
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
    use super::*;

    fn lost(present: &str, next: &str) -> Vec<String> {
        let [present, next] = [present, next].map(|text| Properties::parse(&text.replace(' ', "\n")).unwrap());
        losses(&Retention::of_file(&present), &Retention::of_file(&next))
    }

    #[test]
    fn the_value_of_a_config_provider_is_compared_and_a_secret_is_not_shown() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "short=1\nlong=999\npassword=hunter2").unwrap();
        let with = |key: &str| {
            let provider = "config.providers=f config.providers.f.class=org.apache.kafka.common.config.provider.FileConfigProvider";
            lost("", &format!("{provider} log.retention.hours=${{f:{}:{key}}}", file.path().display()))
        };
        assert_eq!(with("short"), ["log.retention.hours=1 instead of log.retention.hours=168"]);
        assert_eq!(with("long"), [""; 0]);
        for key in ["password", "missing"] {
            assert!(with(key)[0].contains(&format!(":{key}}} instead of")), "{:?}", with(key));
        }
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
