//! `kedge migrate verify`: compares the metadata in ZooKeeper, read by the second reader, with the quorum's, and writes the proof.

use std::{io::Write, path::PathBuf};

use clap::Args;
use kedge_admin::controllers::unexpected;
use kedge_client::tool::{ToolError, in_file};
use kedge_migration::{
    node_api::{NodeReply, NodeRequest, ProblemView},
    verify::{Proof, Verdict, ZooKeeperClient},
};
use kedge_report::{exit_code::Exit, view};
use serde_json::Value;

use super::{ConnectionArgs, command::no_migration};

/// The maximum number of differences in the text output. The JSON has more.
const DIFFERENCES_SHOWN: usize = 20;

/// Arguments of `kedge migrate verify`.
#[derive(Clone, Debug, Args)]
pub struct VerifyArgs {
    #[command(flatten)]
    places: ConnectionArgs,
    /// Writes the result as JSON to FILE (the proof file). Without FILE, prints JSON instead of the table.
    #[arg(long, value_name = "FILE", num_args = 0..=1)]
    json: Option<Option<PathBuf>>,
    /// Writes the proof file, as --json FILE does. With --json, the result is also printed as JSON.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

/// Asks the active controller to compare the metadata, and prints the result.
pub(super) async fn run(args: &VerifyArgs, out: &mut impl Write) -> Result<Exit, ToolError> {
    let controllers = args.places.controllers()?;
    if let Some(problem) = no_migration(&controllers.find_active().await?.status) {
        return not_comparable(&[problem], out);
    }
    match controllers.ask(&NodeRequest::Verify).await? {
        NodeReply::Verified { proof } => show(&proof, args, out),
        NodeReply::Refused { problems } => not_comparable(&problems, out),
        reply => Err(unexpected(&reply)),
    }
}

fn not_comparable(problems: &[ProblemView], out: &mut impl Write) -> Result<Exit, ToolError> {
    write!(out, "verdict  {}\n{}", Verdict::NotComparable, view::problems(problems))?;
    Ok(Exit::Answer(Verdict::NotComparable.exit_code()))
}

fn show(proof: &Proof, args: &VerifyArgs, out: &mut impl Write) -> Result<Exit, ToolError> {
    let prints_json = args.json == Some(None);
    match prints_json {
        true => writeln!(out, "{}", proof.to_json())?,
        false => write!(out, "{}", screen(proof))?,
    }
    for file in args.json.iter().flatten().chain(&args.out) {
        std::fs::write(file, proof.to_json() + "\n").map_err(in_file(file))?;
        if !prints_json {
            writeln!(out, "proof    {}", file.display())?;
        }
    }
    Ok(Exit::Answer(proof.verdict.exit_code()))
}

pub(super) fn screen(proof: &Proof) -> String {
    let mut text = format!("verdict  {}\n", proof.verdict);
    for reason in &proof.reasons {
        text.push_str(&view::wrapped("because  ", reason));
    }
    text.push_str(&view::wrapped("client   ", client(proof.zookeeper_client)));
    text.push_str(&format!("{:<18}{:>10} {:>10}  {:<17} hash kraft\n", "", "zookeeper", "kraft", "hash zookeeper"));
    for (name, class) in &proof.classes {
        let is_listed = proof.differences.iter().any(|difference| difference.class == *name);
        let is_equal = !is_listed && class.zookeeper_hash == class.kraft_hash;
        text.push_str(&format!(
            "{name:<18}{:>10} {:>10}  {:<17} {:<17} {}\n",
            view::thousands(class.zookeeper_count),
            view::thousands(class.kraft_count),
            class.zookeeper_hash,
            class.kraft_hash,
            if is_equal { "=" } else { "≠" }
        ));
    }
    if proof.difference_count > 0 {
        text.push_str(&format!("{}\n", view::counted(proof.difference_count, "differences")));
    }
    for difference in proof.differences.iter().take(DIFFERENCES_SHOWN) {
        text.push_str(&format!("  {} {}\n", difference.class, difference.name));
        text.push_str(&view::wrapped("    zookeeper  ", &side(&difference.zookeeper)));
        text.push_str(&view::wrapped("    kraft      ", &side(&difference.kraft)));
    }
    if proof.difference_count > DIFFERENCES_SHOWN {
        text.push_str(&format!("  and {} more: see --json\n", proof.difference_count - DIFFERENCES_SHOWN));
    }
    text
}

fn client(client: Option<ZooKeeperClient>) -> &'static str {
    match client {
        Some(ZooKeeperClient::Independent) => "independent: ZooKeeper was not read with the library that writes to it",
        Some(ZooKeeperClient::Shared) => {
            "shared: ZooKeeper uses TLS or SASL, so it was read with the same client library that writes to it"
        }
        None => "unknown: the controller did not report how it read ZooKeeper",
    }
}

fn side(value: &Value) -> String {
    match value {
        Value::Null => "(missing)".to_owned(),
        Value::String(text) => text.clone(),
        Value::Object(fields) => {
            let fields: Vec<String> = fields.iter().map(|(name, value)| format!("{name}={value}")).collect();
            fields.join(" ")
        }
        other => other.to_string(),
    }
}
