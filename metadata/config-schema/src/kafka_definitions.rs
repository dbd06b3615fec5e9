//! Every broker config that Kafka 3.9 defines, and the values that it starts with. Pure.

/// A name a line; behind a tab what its values are checked against, in the words of Kafka's own validators.
const DEFINITIONS: &str = include_str!("kafka-3.9.2-broker-configs.txt");

/// What Kafka allows as a broker config's value, empty for all that fits its type; none if it does not define the config.
fn allowed(name: &str) -> Option<&'static str> {
    let rows = DEFINITIONS.lines().map(|line| line.split_once('\t').unwrap_or((line, "")));
    rows.into_iter().find_map(|(defined, allowed)| (defined == name).then_some(allowed))
}

/// Whether Kafka knows a broker config. Others are for plugins.
pub fn is_defined(name: &str) -> bool {
    allowed(name).is_some()
}

/// What Kafka allows instead, if it refuses a broker config's value. The type is not looked at.
pub fn allowed_instead(name: &str, value: &str) -> Option<&'static str> {
    let allowed = allowed(name)?;
    let Some(start) = allowed.find('[') else {
        return (!allowed.is_empty() && value.is_empty()).then_some(allowed);
    };
    let (listed, exception) = allowed[start + 1..].split_once(']')?;
    let is_allowed = if let Some((min, max)) = listed.split_once("...") {
        let number = |text: &str| text.trim_matches(',').parse::<f64>().ok();
        let Ok(value) = value.parse::<f64>() else { return None };
        let is_between = number(min).is_none_or(|min| value >= min) && number(max).is_none_or(|max| value <= max);
        is_between || exception.strip_prefix(" or ").and_then(number) == Some(value)
    } else {
        let mut parts = value.split(',').map(str::trim);
        match &allowed[..start] {
            "each of " => parts.all(|part| part.is_empty() || listed.split(", ").any(|it| it == part)),
            "(case insensitive) " => listed.split(", ").any(|it| it.eq_ignore_ascii_case(value)),
            _ if name.ends_with(".version") => is_version(value, listed.split(", ")),
            _ => listed.split(", ").any(|it| it == value),
        }
    };
    (!is_allowed).then_some(allowed)
}

/// Whether a text names a release: `3.9-IV0`, `3.9` and `3.9.1` do (`MetadataVersion.fromVersionString`).
fn is_version<'a>(text: &str, mut known: impl Iterator<Item = &'a str>) -> bool {
    let n_parts = if text.starts_with("0.") { 3 } else { 2 };
    let end = text.match_indices('.').nth(n_parts - 1).map_or(text.len(), |(end, _)| end);
    let release = &text[..end];
    known.any(|it| it == release || it.split_once("-IV").is_some_and(|(short, _)| short == release))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_that_kafka_refuses() {
        for (name, value, is_allowed) in [
            ("compression.type", "none", false),
            ("compression.type", "uncompressed", true),
            ("compression.type", "gzip,lz4", false),
            ("compression.gzip.level", "10", false),
            ("compression.gzip.level", "-1", true),
            ("compression.zstd.level", "22", true),
            ("inter.broker.protocol.version", "9.9", false),
            ("inter.broker.protocol.version", "3.9.1", true),
            ("inter.broker.protocol.version", "3.9-IV0", true),
            ("inter.broker.protocol.version", "3.9-IV7", false),
            ("log.message.format.version", "0.10.2", true),
            ("log.message.format.version", "0.11.0.1", true),
            ("log.message.format.version", "", false),
            ("group.coordinator.rebalance.protocols", "classic, consumer", true),
            ("group.coordinator.rebalance.protocols", "classic,best", false),
            ("group.consumer.migration.policy", "upgrade", true),
            ("quota.window.num", "0", false),
            ("remote.log.storage.manager.class.name", "", false),
            ("broker.rack", "", true),
            ("com.example.plugin", "", true),
        ] {
            assert_eq!(allowed_instead(name, value).is_none(), is_allowed, "{name}={value}");
        }
        assert!(is_defined("broker.rack") && !is_defined("com.example.plugin"));
    }
}
