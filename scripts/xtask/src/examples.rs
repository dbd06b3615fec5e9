//! `cargo xtask bench`, `compat`, `apache-tests` and `chaos`: build what users get and a program of `compat-tests/examples`, and run that.

use std::ffi::OsString;
use std::path::Path;
use std::process::Command;

/// The set-up of the tests without nextest, which none of these programs uses. Standard output is left to the program's results.
const SET_UP: &str = "set -euo pipefail; source scripts/lib/setup.sh; exec >&2; kedge_setup_tests";
const BUILD_KEDGE: &[&str] = &["build", "--release", "--package", "kedge-server", "--bin", "kedge"];
const BUILD_LOOP: &[&str] = &["build", "--release", "--package", "kedge-reference-loop"];
const RUN_EXAMPLE: &[&str] =
    &["run", "--quiet", "--package", "kedge-compat-tests", "--features", "kedge-compat-tests/real-parts", "--example"];

/// Hands `arguments` on. `KEDGE_BIN` names a binary that is built already.
pub(crate) fn run(root: &Path, example: &str, arguments: &[OsString]) -> Result<(), String> {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut run = Command::new(&cargo);
    run.args(RUN_EXAMPLE).args([example, "--"]).args(arguments);
    let needs_no_kedge = |it: &str| it == "--help" || it == "--dry-run" || it.starts_with("--bootstrap");
    if arguments.iter().filter_map(|it| it.to_str()).any(needs_no_kedge) {
        return succeed(&mut run);
    }
    let with_old_releases = matches!(example, "compat" | "chaos" | "apache_tests").then_some(("KEDGE_LONG", "1"));
    let set_up = if example == "chaos" { format!("{SET_UP}; setup_last_release") } else { SET_UP.to_owned() };
    succeed(Command::new("bash").args(["-c", &set_up]).current_dir(root).envs(with_old_releases))?;
    let this = std::env::current_exe().map_err(|error| format!("the path of xtask: {error}"))?;
    // This one lies in target/debug.
    let release = this.ancestors().nth(2).unwrap_or(root).join("release");
    if std::env::var_os("KEDGE_BIN").is_none() {
        let features = (example == "apache_tests").then_some("--features=kerberos");
        succeed(Command::new(&cargo).args(BUILD_KEDGE).args(features).current_dir(root))?;
        run.env("KEDGE_BIN", release.join("kedge"));
    }
    if example == "bench" {
        succeed(Command::new(&cargo).args(BUILD_LOOP).current_dir(root))?;
        run.env("KEDGE_LOOP_BIN", release.join("kedge-reference-loop"));
    }
    succeed(&mut run)
}

pub(crate) fn succeed(command: &mut Command) -> Result<(), String> {
    match command.status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(format!("{} ended with {status}", command.get_program().display())),
        Err(error) => Err(format!("{}: {error}", command.get_program().display())),
    }
}
