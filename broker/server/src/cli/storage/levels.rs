//! The feature levels with which `kedge storage format` starts a cluster.

use kedge_config::KafkaConfig;
use kedge_metadata_state::{
    MetadataVersion,
    metadata_version::{ELR_VERSION_FEATURE, KRAFT_VERSION_FEATURE, METADATA_VERSION_FEATURE, supported_features},
};
use kedge_node::bootstrap::Bootstrap;
use kedge_tools::ToolError;

/// The key whose value is the release to format for if the command line names none, as in Kafka 3.
const INTER_BROKER_PROTOCOL: &str = "inter.broker.protocol.version";

/// The levels of `release` with the changes of the `--feature` flags, and the `kraft.version` among those.
pub(super) fn choose(
    config: &KafkaConfig,
    release: Option<&str>,
    flags: &[String],
) -> Result<(Bootstrap, Option<i16>), ToolError> {
    let mut bootstrap = Bootstrap::at(metadata_version(release, config)?);
    let mut kraft_version = None;
    for flag in flags {
        let (name, level) = feature(flag).map_err(|reason| ToolError(format!("--feature {flag}: {reason}")))?;
        if name == KRAFT_VERSION_FEATURE {
            kraft_version = Some(level);
        } else {
            bootstrap.features.insert(name.to_owned(), level);
        }
    }
    bootstrap.features.retain(|_, level| *level > 0);
    if bootstrap.features.contains_key(ELR_VERSION_FEATURE) && !bootstrap.metadata_version.is_elr_supported() {
        return Err(ToolError(format!("{ELR_VERSION_FEATURE} requires --release-version 4.0-IV1 or later.")));
    }
    let is_of_kafka_4 = bootstrap.metadata_version > MetadataVersion::KAFKA_3_9 || !bootstrap.features.is_empty();
    if is_of_kafka_4 && config.zookeeper_metadata_migration_enable {
        return Err(ToolError::new(
            "Brokers on ZooKeeper cannot use the levels of Kafka 4. Format the controllers of a migration for release 3.9 \
             or earlier, and upgrade the features after the finalization.",
        ));
    }
    Ok((bootstrap, kraft_version))
}

fn feature(flag: &str) -> Result<(&str, i16), String> {
    let parsed = flag.split_once('=').and_then(|(name, level)| Some((name.trim(), level.trim().parse().ok()?)));
    let (name, level) = parsed.ok_or("expected NAME=LEVEL")?;
    if name == METADATA_VERSION_FEATURE {
        return Err("Use --release-version instead of --feature metadata.version=X to avoid ambiguity.".to_owned());
    }
    match supported_features().get(name).map_or(0, |(_, highest)| *highest) {
        highest if (0..=highest).contains(&level) => Ok((name, level)),
        0 => Err("Kedge supports only level 0 of this feature".to_owned()),
        highest => Err(format!("Kedge supports levels 0 to {highest} of this feature")),
    }
}

fn metadata_version(release: Option<&str>, config: &KafkaConfig) -> Result<MetadataVersion, ToolError> {
    match release.or_else(|| config.static_configs.get(INTER_BROKER_PROTOCOL).map(String::as_str)) {
        None if config.zookeeper_metadata_migration_enable => Ok(MetadataVersion::KAFKA_3_9),
        None => Ok(MetadataVersion::LATEST),
        Some(release) => MetadataVersion::from_release(release).ok_or_else(|| {
            let (lowest, highest) = (MetadataVersion::MIN, MetadataVersion::LATEST);
            ToolError(format!("Unknown release version {release:?}. Kedge supports {lowest} to {highest}."))
        }),
    }
}
