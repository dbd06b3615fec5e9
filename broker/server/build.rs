//! Finds the commit that `kedge --version` shows. A build outside a git checkout can name it in `KEDGE_COMMIT`.

use std::{env, path::Path, process::Command};

fn main() {
    println!("cargo::rerun-if-env-changed=KEDGE_COMMIT");
    let commit: Option<String> = env::var("KEDGE_COMMIT").ok().or_else(commit_of_checkout);
    println!("cargo::rustc-env=KEDGE_COMMIT={}", commit.as_deref().unwrap_or("unknown"));
}

fn commit_of_checkout() -> Option<String> {
    // Unpacked sources may lie inside the checkout of another project.
    git(&["ls-files", "--error-unmatch", "build.rs"])?;
    // A commit or a checkout changes one of these. Cargo would take a missing file for a change in every build.
    for name in ["HEAD", "logs/HEAD"] {
        if let Some(path) = git(&["rev-parse", "--git-path", name]).filter(|path| Path::new(path).exists()) {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    git(&["rev-parse", "--short=8", "HEAD"])
}

/// What the command prints, if it succeeds.
fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
}
