//! The text that DescribeConfigs returns with `includeDocumentation`. It is that of `docs/configuration.md`.

use kedge_config::{Effect, description, effect};
use kedge_config_schema::{ConfigKey, TOPIC_CONFIGS, topic_config};
use kedge_metadata_state::image::ConfigResourceType;

/// Describes a config of a resource of this type. Returns `None` for a key that Kedge does not know.
pub(super) fn documentation(resource_type: i8, name: &str) -> Option<String> {
    let (text, broker_key) = match ConfigResourceType::from_code(resource_type)? {
        ConfigResourceType::Topic => {
            let broker_key = topic_config(name)?.synonyms.first().map(|(broker_key, _)| *broker_key);
            (description(&format!("topic:{name}")), broker_key)
        }
        ConfigResourceType::Group => (description(&format!("group:{name}")), None),
        _ => (description(name).or_else(|| of_topic_default(name).map(|(_, text)| text)), Some(name)),
    };
    match (text, broker_key.and_then(effect)) {
        (Some(text), _) => Some(without_links(text)),
        (None, Some(Effect::NoEffect(why) | Effect::Later(why) | Effect::Refused(why))) => {
            Some(format!("Kedge does not use this config: {why}."))
        }
        (None, _) => None,
    }
}

/// The topic config for which this broker key is the default, and its text.
pub(super) fn of_topic_default(broker_key: &str) -> Option<(&'static ConfigKey, &'static str)> {
    let topic_key = TOPIC_CONFIGS.iter().find(|key| key.synonyms.iter().any(|(name, _)| *name == broker_key))?;
    Some((topic_key, description(&format!("topic:{}", topic_key.name))?))
}

/// Replaces each Markdown link with its text.
fn without_links(mut markdown: &str) -> String {
    let mut text = String::new();
    while let Some((before, target)) = markdown.split_once("](") {
        text.extend(before.rsplit_once('[').map_or([before, ""], <[&str; 2]>::from));
        markdown = target.split_once(')').map_or("", |(_, rest)| rest);
    }
    text + markdown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_topic_config_and_broker_key_is_documented() {
        for key in TOPIC_CONFIGS {
            assert!(documentation(ConfigResourceType::Topic as i8, key.name).is_some(), "{}", key.name);
        }
        for key in kedge_config::keys() {
            assert!(documentation(ConfigResourceType::Broker as i8, key.name).is_some(), "{}", key.name);
        }
        assert_eq!(documentation(ConfigResourceType::Broker as i8, "of.a.plugin"), None);
    }

    #[test]
    fn links_become_their_text() {
        assert_eq!(without_links("See `[::1]`, [one](a.md#b) and [two](c.md)."), "See `[::1]`, one and two.");
    }
}
