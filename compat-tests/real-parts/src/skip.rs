//! Reports what a test leaves out on this machine, also if the test passes.

use std::io::Write;

/// What every such line begins with.
const PREFIX: &str = "SKIPPED:";

/// Reports a check that is skipped, and why. Use it for what the machine lacks or forbids, and never for what is broken.
///
/// It writes to standard error directly, because libtest captures `eprintln!` unless a test fails. It begins with a line break, because
/// libtest has not ended its own line.
pub fn skipped(what: &str, reason: &str) {
    // A run whose standard error is closed has nobody to tell.
    let _ = std::io::stderr().write_all(format!("\n{PREFIX} {what}: {reason}\n").as_bytes());
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// Plays two parts: run by cargo it starts itself again as a test that skips something and passes.
    #[test]
    fn a_passing_test_is_heard() {
        const INNER: &str = "KEDGE_SKIPPING_TEST";
        if std::env::var_os(INNER).is_some() {
            println!("not heard");
            return skipped("flying", "no wings here");
        }
        let mut again = Command::new(std::env::current_exe().unwrap());
        again.args(["--exact", "skip::tests::a_passing_test_is_heard"]).env(INNER, "1");
        let output = again.output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && said.lines().any(|line| line == "SKIPPED: flying: no wings here"), "{said}");
        assert!(!String::from_utf8_lossy(&output.stdout).contains("not heard"));
    }
}
