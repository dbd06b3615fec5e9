//! Runs Kedge's replacements for Kafka's tools. A `line` is the tool's name and its arguments, separated by spaces.

use kedge_real_parts::{KedgeProcess, TestSite, ToolOutput};

use super::SOON;

/// Runs a tool with `--bootstrap-server`, and waits for it to exit.
pub fn try_tool(site: &TestSite, bootstrap: &str, line: &str) -> ToolOutput {
    let mut args: Vec<&str> = line.split(' ').collect();
    args.splice(1..1, ["--bootstrap-server", bootstrap]);
    KedgeProcess::run(site, args, SOON).unwrap()
}

/// As [`try_tool`], but asserts that the tool succeeds, and returns its standard output.
#[track_caller]
pub fn run_tool(site: &TestSite, bootstrap: &str, line: &str) -> String {
    try_tool(site, bootstrap, line).success().unwrap()
}

/// Runs a subcommand of `kedge balance`, and waits for it to exit. `line` is the subcommand and its arguments.
pub fn try_balance(site: &TestSite, bootstrap: &str, line: &str) -> ToolOutput {
    KedgeProcess::run(site, format!("balance {line} --bootstrap-server {bootstrap}").split(' '), SOON).unwrap()
}

/// Runs `kedge produce` with these arguments, and writes a record for each line of `input`.
pub fn produce_lines(site: &TestSite, bootstrap: &str, args: &str, input: &str) {
    let kedge = KedgeProcess::binary().unwrap();
    let script = format!("{} produce --bootstrap-server {bootstrap} {args}", kedge.display());
    site.shell(&script, input).unwrap().success().unwrap();
}
