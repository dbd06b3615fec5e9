//! `cargo xtask fuzz`: builds `compat-tests/fuzz` with coverage instrumentation and runs its targets under libFuzzer.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::examples::succeed;

const BUILD: &[&str] = &["build", "--package", "kedge-fuzz", "--features", "libfuzzer", "--bin", "kedge-fuzz"];
/// Without a sanitizer libFuzzer sees only resident memory. The kernel's limit also catches a large allocation that is never written.
const WITH_MEMORY_CAP: &str = r#"ulimit -d 1048576 && exec "$0" "$@""#;
const LIMITS: &[&str] = &["-rss_limit_mb=1024", "-max_len=4096", "-timeout=20"];
const LOG_TAIL_LINES: usize = 20;

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The target to run; by default all, one after another
    target: Option<String>,
    /// How long to run each target; fractions are allowed
    #[arg(long, default_value = "1", value_parser = positive)]
    minutes: f64,
    /// Run the target once, on this input
    #[arg(long, value_name = "FILE", requires = "target", conflicts_with = "minutes")]
    replay: Option<PathBuf>,
}

fn positive(text: &str) -> Result<f64, &'static str> {
    text.parse().ok().filter(|number: &f64| number.is_finite() && *number > 0.0).ok_or("expected a number above 0")
}

pub(crate) fn run(root: &Path, options: &Options) -> Result<(), String> {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let wrapper = root.join("compat-tests/fuzz/instrument.sh");
    succeed(Command::new(cargo).args(BUILD).env("RUSTC_WORKSPACE_WRAPPER", wrapper).current_dir(root))?;
    // Both programs are in target/debug.
    let xtask = std::env::current_exe().map_err(|error| format!("the path of xtask: {error}"))?;
    let binary = xtask.with_file_name("kedge-fuzz");
    let output = xtask.ancestors().nth(2).ok_or("xtask is not in a target directory")?.join("fuzz");

    let targets = write_seeds(&binary, &output)?;
    let targets = match &options.target {
        None => targets,
        Some(target) if targets.contains(target) => vec![target.clone()],
        Some(target) => return Err(format!("unknown target {target}; the targets are {}", targets.join(", "))),
    };
    if let Some(input) = &options.replay {
        return succeed(fuzzer(&binary, &targets[0]).arg(input));
    }
    let mut failed = Vec::new();
    for target in targets {
        match fuzz(fuzzer(&binary, &target), &output.join(&target), options.minutes) {
            Ok(summary) => println!("{target}: {summary}"),
            Err(problem) => {
                eprintln!("{target}: {problem}");
                failed.push(target);
            }
        }
    }
    if failed.is_empty() { Ok(()) } else { Err(format!("failed: {}", failed.join(", "))) }
}

/// Returns the names of the targets.
fn write_seeds(binary: &Path, output: &Path) -> Result<Vec<String>, String> {
    let written = Command::new(binary).env("KEDGE_FUZZ_SEEDS", output).stderr(Stdio::inherit()).output();
    let written = written.map_err(|error| format!("{}: {error}", binary.display()))?;
    if !written.status.success() {
        return Err(format!("writing the seeds ended with {}", written.status));
    }
    Ok(String::from_utf8_lossy(&written.stdout).lines().map(str::to_owned).collect())
}

fn fuzzer(binary: &Path, target: &str) -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", WITH_MEMORY_CAP]).arg(binary).args(LIMITS).env("KEDGE_FUZZ_TARGET", target);
    command
}

/// Returns a summary of the run.
fn fuzz(mut fuzzer: Command, directory: &Path, minutes: f64) -> Result<String, String> {
    let path = directory.join("log");
    let log_error = |error| format!("{}: {error}", path.display());
    fuzzer.arg(format!("-max_total_time={}", (minutes * 60.0).ceil()));
    fuzzer.arg(format!("-artifact_prefix={}/", directory.display()));
    let outcome = succeed(fuzzer.arg(directory.join("corpus")).stderr(File::create(&path).map_err(log_error)?));
    let log = fs::read(&path).map_err(log_error)?;
    let log = String::from_utf8_lossy(&log);
    if let Err(problem) = outcome {
        let lines: Vec<&str> = log.lines().collect();
        let tail = lines[lines.len().saturating_sub(LOG_TAIL_LINES)..].join("\n");
        return Err(format!("{problem}; the end of {}:\n{tail}", path.display()));
    }
    let summary = log.lines().rev().find_map(|line| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [executions, "DONE", "cov:", edges, .., "rss:", memory] => {
            Some(format!("{} executions, {edges} edges covered, {memory} resident", executions.trim_start_matches('#')))
        }
        _ => None,
    });
    summary.ok_or_else(|| format!("{} reports no coverage", path.display()))
}
