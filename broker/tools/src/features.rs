//! `kedge features`: Kafka 3.9's `kafka-features.sh`.

use std::io::Write;

use clap::{Args, Subcommand};
use kedge_client::admin::{ANY_VERSION, AdminClient, Target, is_not_controller};
use kedge_metadata_state::{MetadataVersion, metadata_version::METADATA_VERSION_FEATURE};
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
}

#[derive(Debug, Args)]
#[command(arg_required_else_help = true)]
struct Levels {
    /// A feature and its new level, such as group.version=1. Can be repeated.
    #[arg(long, value_name = "NAME=LEVEL", value_parser = feature, required_unless_present = "metadata")]
    feature: Vec<(String, i16)>,
    /// The new metadata.version, as a release such as 3.9 or 3.7-IV4.
    #[arg(long, value_name = "RELEASE", value_parser = release)]
    metadata: Option<(String, i16)>,
    /// Validates the change without applying it.
    #[arg(long)]
    dry_run: bool,
}

fn feature(text: &str) -> Result<(String, i16), &'static str> {
    let parsed =
        text.split_once('=').and_then(|(name, level)| Some((name.trim().to_owned(), level.trim().parse().ok()?)));
    parsed.ok_or("expected NAME=LEVEL")
}

fn release(text: &str) -> Result<(String, i16), String> {
    let known = || format!("expected a release from {} to {}", MetadataVersion::MIN, MetadataVersion::LATEST);
    Ok((METADATA_VERSION_FEATURE.to_owned(), MetadataVersion::from_release(text).ok_or_else(known)?.feature_level()))
}

/// Prints the levels, or changes them.
pub fn run(args: &FeaturesArgs, out: &mut impl Write) -> Result<(), ToolError> {
    let mut client = args.connection.required_client("features")?;
    block_on(async {
        match &args.command {
            Command::Upgrade(levels) => update(&mut client, levels, (UPGRADE, "upgrade"), out).await,
            Command::Downgrade(levels) => update(&mut client, levels, (DOWNGRADE, "downgrade"), out).await,
            Command::Describe => {
                let (client_software_name, client_software_version) = ("kedge-features".to_owned(), "1".to_owned());
                let request = ApiVersionsRequest { client_software_name, client_software_version };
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
    let mut failed_count = 0;
    for (name, level) in levels.metadata.iter().chain(&levels.feature) {
        let update =
            FeatureUpdateKey { feature: name.clone(), max_version_level: *level, upgrade_type, ..Default::default() };
        let request = UpdateFeaturesRequest {
            feature_updates: vec![update],
            validate_only: levels.dry_run,
            ..Default::default()
        };
        let is_stale = |answer: &UpdateFeaturesResponse| is_not_controller(answer.error_code);
        let answer = client.call(Target::Controller, ANY_VERSION, |_| request.clone(), is_stale).await?;
        check(answer.error_code, answer.error_message)?;
        match answer.results.into_iter().find(|result| result.error_code != ErrorCode::NONE.0) {
            None => writeln!(out, "{name} {} {verb}d to {level}.", if levels.dry_run { "can be" } else { "was" })?,
            Some(result) => {
                let (could, why) =
                    (if levels.dry_run { "Can" } else { "Could" }, result.error_message.unwrap_or_default());
                writeln!(out, "{could} not {verb} {name} to {level}. {why}")?;
                failed_count += 1;
            }
        }
    }
    let count = levels.metadata.iter().len() + levels.feature.len();
    if failed_count == 0 {
        Ok(())
    } else {
        Err(ToolError(format!("{failed_count} out of {count} operation(s) failed.")))
    }
}
