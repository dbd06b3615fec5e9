//! `kedge features`: Kafka's `kafka-features.sh`.

mod min_isr;

use std::io::Write;

use clap::{Args, Subcommand};
use kedge_client::admin::{ANY_VERSION, AdminClient, Target, is_not_controller};
use kedge_metadata_state::{
    MetadataVersion,
    metadata_version::{ELR_VERSION_FEATURE, KRAFT_VERSION_FEATURE, METADATA_VERSION_FEATURE},
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        ApiVersionsRequest, ApiVersionsResponse, UpdateFeaturesRequest, UpdateFeaturesResponse,
        update_features_request::FeatureUpdateKey,
    },
};

use super::{Connection, ToolError, block_on, check};

/// UpdateFeatures' `UpgradeType`.
const UPGRADE: i8 = 1;
const DOWNGRADE: i8 = 2;
/// A Kedge controller names this command if it refuses eligible leader replicas only for want of the brokers' minimum.
const PIN_COMMAND: &str = "kedge features pin-min-isr";
/// The last version of UpdateFeatures that has a result for each feature.
const LAST_VERSION_WITH_RESULTS: i16 = 1;

/// Arguments of `kedge features`.
#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
pub struct FeaturesArgs {
    #[command(flatten)]
    connection: Connection,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Shows the finalized level of each feature and the levels that the broker supports.
    Describe,
    /// Raises feature levels. Every node must support the new levels, and no migration may be in progress.
    Upgrade(Levels),
    /// Lowers feature levels.
    Downgrade(Levels),
    /// Makes the brokers' min.insync.replicas the cluster-wide default. Run it before Apache Kafka 4's kafka-features.sh enables
    /// eligible leader replicas, which could otherwise lower that value. The command upgrade does it by itself.
    PinMinIsr {
        /// Only checks that the brokers agree.
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
struct Levels {
    /// A feature and its new level, such as group.version=1. Can be repeated.
    #[arg(long, value_name = "NAME=LEVEL", value_parser = feature, required_unless_present_any = ["metadata", "release_version"])]
    feature: Vec<(String, i16)>,
    /// The new metadata.version, as a release such as 3.9 or 3.7-IV4.
    #[arg(long, value_name = "RELEASE", value_parser = release)]
    metadata: Option<MetadataVersion>,
    /// A release, such as 4.4, whose default levels every feature of Kedge gets, apart from kraft.version.
    #[arg(long, value_name = "RELEASE", value_parser = release, conflicts_with_all = ["feature", "metadata"])]
    release_version: Option<MetadataVersion>,
    /// Validates the change without applying it.
    #[arg(long)]
    dry_run: bool,
}

impl Levels {
    /// The features to change. As in Kafka, an upgrade leaves out those that the release does not enable.
    fn wanted(&self, is_upgrade: bool) -> Vec<(String, i16)> {
        let version = self.metadata.or(self.release_version);
        let mut wanted = Vec::from_iter(version.map(|it| (METADATA_VERSION_FEATURE.to_owned(), it.feature_level())));
        if let Some(defaults) = self.release_version.map(MetadataVersion::default_features) {
            let level_of = |name: String| (name.clone(), defaults.get(&name).copied().unwrap_or(0));
            let levels = MetadataVersion::LATEST.default_features().into_keys().map(level_of);
            wanted.extend(levels.filter(|(_, level)| *level > 0 || !is_upgrade));
        }
        wanted.extend(self.feature.iter().cloned());
        wanted
    }
}

fn feature(text: &str) -> Result<(String, i16), &'static str> {
    let parsed =
        text.split_once('=').and_then(|(name, level)| Some((name.trim().to_owned(), level.trim().parse().ok()?)));
    parsed.ok_or("expected NAME=LEVEL")
}

fn release(text: &str) -> Result<MetadataVersion, String> {
    let known = || format!("expected a release from {} to {}", MetadataVersion::MIN, MetadataVersion::LATEST);
    MetadataVersion::from_release(text).ok_or_else(known)
}

/// Prints the levels, or changes them.
pub fn run(args: &FeaturesArgs, out: &mut impl Write) -> Result<(), ToolError> {
    let mut client = args.connection.required_client("features")?;
    block_on(async {
        match &args.command {
            Command::Upgrade(levels) => update(&mut client, levels, (UPGRADE, "upgrade"), out).await,
            Command::Downgrade(levels) => update(&mut client, levels, (DOWNGRADE, "downgrade"), out).await,
            Command::PinMinIsr { dry_run } => min_isr::pin(&mut client, *dry_run, out).await,
            Command::Describe => {
                let (client_software_name, client_software_version) = ("kedge-features".to_owned(), "1".to_owned());
                let request =
                    ApiVersionsRequest { client_software_name, client_software_version, ..Default::default() };
                let told = client.call(Target::Any, ANY_VERSION, |_| request.clone(), |_| false).await?;
                Ok(out.write_all(described(&told).as_bytes())?)
            }
        }
    })
}

fn described(told: &ApiVersionsResponse) -> String {
    let lines = told.supported_features.iter().map(|feature| {
        let name = &feature.name;
        let finalized = told.finalized_features.iter().find(|it| it.name == *name).map_or(0, |it| it.max_version_level);
        let [min, max, finalized] = [feature.min_version, feature.max_version, finalized].map(|level| {
            let release = MetadataVersion::from_level(level).filter(|_| name == METADATA_VERSION_FEATURE);
            release.map_or_else(|| level.to_string(), |release| release.to_string())
        });
        let epoch = told.finalized_features_epoch;
        format!(
            "Feature: {name}\tSupportedMinVersion: {min}\tSupportedMaxVersion: {max}\tFinalizedVersionLevel: {finalized}\tEpoch: {epoch}\n"
        )
    });
    lines.collect()
}

async fn update(
    client: &mut AdminClient,
    levels: &Levels,
    (upgrade_type, verb): (i8, &str),
    out: &mut impl Write,
) -> Result<(), ToolError> {
    let wanted = levels.wanted(upgrade_type == UPGRADE);
    let updates = wanted.iter().map(|(name, level)| FeatureUpdateKey {
        feature: name.clone(),
        max_version_level: *level,
        upgrade_type,
        ..Default::default()
    });
    // A request is applied wholly or not at all. But Kedge changes kraft.version only in a request of its own.
    let (alone, together): (Vec<_>, Vec<_>) = updates.partition(|update| update.feature == KRAFT_VERSION_FEATURE);
    let (count, mut done_count) = (wanted.len(), 0);
    for feature_updates in [together, alone].into_iter().filter(|updates| !updates.is_empty()) {
        let request = UpdateFeaturesRequest { feature_updates, validate_only: levels.dry_run, ..Default::default() };
        let enables_elr =
            |update: &FeatureUpdateKey| update.feature == ELR_VERSION_FEATURE && update.max_version_level > 0;
        if upgrade_type == UPGRADE && request.feature_updates.iter().any(enables_elr) {
            // An upgrade that will be refused must leave no config behind.
            let validated = send(client, &UpdateFeaturesRequest { validate_only: true, ..request.clone() }).await?;
            if let Some(why) = refusal_of(&validated, ELR_VERSION_FEATURE).filter(|why| !why.contains(PIN_COMMAND)) {
                return Err(ToolError(format!("No feature was upgraded. {why}")));
            }
            min_isr::pin(client, levels.dry_run, out).await?;
        }
        let answer = send(client, &request).await?;
        let mut has_failed = false;
        for FeatureUpdateKey { feature: name, max_version_level: level, .. } in &request.feature_updates {
            if let Some(why) = refusal_of(&answer, name) {
                writeln!(out, "{} not {verb} {name} to {level}. {why}", if levels.dry_run { "Can" } else { "Could" })?;
                has_failed = true;
            } else {
                writeln!(out, "{name} {} {verb}d to {level}.", if levels.dry_run { "can be" } else { "was" })?;
                done_count += 1;
            }
        }
        if has_failed {
            return Err(ToolError(format!("{} out of {count} operation(s) failed.", count - done_count)));
        }
    }
    let is_final = |(name, level): &(String, i16)| {
        let version = MetadataVersion::from_level(*level).filter(|_| name == METADATA_VERSION_FEATURE);
        version.is_some_and(|version| version.lowest_downgrade() > MetadataVersion::KAFKA_3_9)
    };
    if upgrade_type == UPGRADE && wanted.iter().any(is_final) {
        writeln!(out, "This metadata.version rules out kedge migrate undo, Apache Kafka 3 and Kedge 0.2.0 for good.")?;
    }
    Ok(())
}

/// Fails unless the controller has judged the levels.
async fn send(client: &mut AdminClient, request: &UpdateFeaturesRequest) -> Result<UpdateFeaturesResponse, ToolError> {
    let is_stale = |answer: &UpdateFeaturesResponse| is_not_controller(answer.error_code);
    let answer = client.call(Target::Controller, LAST_VERSION_WITH_RESULTS, |_| request.clone(), is_stale).await?;
    if answer.error_code != ErrorCode::INVALID_UPDATE_VERSION.0 {
        check(answer.error_code, answer.error_message.clone())?;
    }
    Ok(answer)
}

/// Apache Kafka 4 reports an error for the whole request, and Kedge and Apache Kafka 3 for each feature.
fn refusal_of<'a>(answer: &'a UpdateFeaturesResponse, feature: &str) -> Option<&'a str> {
    let own = answer.results.iter().filter(|it| it.feature == feature).map(|it| (it.error_code, &it.error_message));
    let (_, why) =
        own.chain([(answer.error_code, &answer.error_message)]).find(|(code, _)| *code != ErrorCode::NONE.0)?;
    Some(why.as_deref().unwrap_or_default())
}
