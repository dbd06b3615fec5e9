//! Replacements for Apache Kafka's command-line tools. Each public module is one command; most have a clap `Args` struct and a `run`
//! function.
//!
//! The commands have the flags, output and exit codes of Apache Kafka 3.9, and work with both Kedge and Apache Kafka brokers. Deliberate
//! differences are described at the top of each module. One applies to all tools: `--help` prints to standard output and exits with 0,
//! whereas six of Apache's tools exit with 1.
//!
//! Start with [`delete_records`], a short and typical tool. The tools reach a cluster through `kedge_client`. The `cli` module of
//! `kedge-server` combines the commands into one parser, and generates `docs/cli.md` from their help texts.

pub mod acls;
pub mod broker_api_versions;
mod client_properties;
pub mod cluster;
pub mod configs;
pub mod consume;
pub mod delegation_tokens;
pub mod delete_records;
pub mod dump_log;
pub mod features;
pub mod get_offsets;
pub mod groups;
mod json_file;
pub mod leader_election;
pub mod log_dirs;
pub mod metadata_quorum;
pub mod perf;
pub mod produce;
pub mod reassign;
mod schema_json;
pub mod scrub;
pub mod topics;
pub mod transactions;

use std::path::Path;

use clap::Args;
pub use kedge_client::tool::{
    ToolError, block_on, connector_by, connector_with, in_file, read_client_keys, read_properties, refusal,
};
use kedge_client::{admin::AdminClient, tool::in_optional_file};
use kedge_protocol::ErrorCode;

/// Fails with [`refusal`] unless the code is NONE.
fn check(error_code: i16, message: Option<String>) -> Result<(), ToolError> {
    if ErrorCode(error_code).is_none() { Ok(()) } else { Err(refusal(error_code, message)) }
}

/// A refusal as Apache's tools print it when a future of their client fails: the exception's class and its text.
fn exception(error_code: i16, message: Option<String>) -> ToolError {
    ToolError(kedge_client::exception_text(ErrorCode(error_code), message.as_deref()))
}

/// How a tool that administers a cluster reaches it.
#[derive(Debug, Args)]
struct Connection {
    /// Bootstrap servers to connect to: HOST:PORT pairs, separated by commas.
    #[arg(long, value_name = "SERVERS")]
    bootstrap_server: Option<String>,
    /// Properties file with client settings: security.protocol, ssl.* and sasl.*, as for Kafka's clients.
    #[arg(long, value_name = "FILE")]
    command_config: Option<std::path::PathBuf>,
}

impl Connection {
    /// The client of a tool that needs `--bootstrap-server`.
    fn required_client(&self, tool: &str) -> Result<AdminClient, ToolError> {
        self.client(&format!("kedge-{tool}"))?.ok_or_else(|| missing_argument(tool, "bootstrap-server"))
    }

    /// The client, or nothing when no server is named.
    fn client(&self, client_id: &str) -> Result<Option<AdminClient>, ToolError> {
        self.client_or(None, client_id)
    }

    /// As [`Self::client`], where an older flag may name the servers.
    fn client_or(&self, broker_list: Option<&str>, client_id: &str) -> Result<Option<AdminClient>, ToolError> {
        self.client_of(self.bootstrap_server.as_deref().or(broker_list), |servers| AdminClient::new(servers, client_id))
    }

    /// Gives the client that `create` makes for these servers the settings of `--command-config`.
    fn client_of(
        &self,
        servers: Option<&str>,
        create: impl FnOnce(&str) -> Result<AdminClient, kedge_client::Error>,
    ) -> Result<Option<AdminClient>, ToolError> {
        let file = self.command_config.as_deref();
        let values = client_properties::read(file, &[])?;
        let connector = client_properties::connector(&values).map_err(in_optional_file(file))?;
        let Some(servers) = servers else { return Ok(None) };
        let client = create(servers)?.by(connector);
        Ok(Some(match values.number("default.api.timeout.ms")? {
            Some(timeout_ms) => client.with_timeout(std::time::Duration::from_millis(timeout_ms)),
            None => client,
        }))
    }
}

/// A wrong combination of flags: the text, and where the flags are explained. Kafka's tools print their whole table here.
fn usage(tool: &str, text: impl std::fmt::Display) -> ToolError {
    ToolError(format!("{text}\nTry 'kedge {tool} --help'."))
}

fn missing_argument(tool: &str, flag: &str) -> ToolError {
    usage(tool, format!("Missing required argument \"[{flag}]\""))
}

/// A flag, and whether it is given.
type Given = (&'static str, bool);

/// The first pair of flags that exclude each other, in the words of Kafka's tools: each row is a flag, whether it is given, and
/// the flags that must not stand beside it.
fn first_conflict(rows: &[(&str, bool, &[Given])]) -> Option<String> {
    rows.iter().filter(|(_, given, _)| *given).find_map(|(flag, _, others)| {
        let (other, _) = others.iter().find(|(other, given)| *given && other != flag)?;
        Some(format!("Option \"[{flag}]\" can't be used with option \"[{other}]\""))
    })
}

fn read_text(file: &Path) -> Result<String, ToolError> {
    kedge_config::read_text(file).map_err(in_file(file))
}

/// The flags of a tool as a test's line gives them.
#[cfg(test)]
fn parsed<A: Args>(tool: &'static str, line: &str) -> A {
    #[derive(Debug, clap::Parser)]
    struct Line<A: Args> {
        #[command(flatten)]
        args: A,
    }
    let words = std::iter::once(tool).chain(line.split_whitespace());
    <Line<A> as clap::Parser>::try_parse_from(words).unwrap_or_else(|error| panic!("{error}")).args
}

/// Each line of flags, and below it the first line of what the tool answers to it.
#[cfg(test)]
fn answers<T: std::fmt::Debug>(lines: &[&str], action: impl Fn(&str) -> Result<T, ToolError>) -> String {
    let answer = |line: &&str| {
        let text = action(line).map_or_else(|error| error.to_string(), |action| format!("{action:?}"));
        format!("{line}\n    {}", text.lines().next().unwrap_or_default())
    };
    lines.iter().map(answer).collect::<Vec<_>>().join("\n")
}
