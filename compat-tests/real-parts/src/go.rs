//! The Go client (franz-go), which the set-up has built.

use std::ffi::OsStr;
use std::process::Command;
use std::time::Duration;

use crate::{Parts, PartsError, TestSite, ToolOutput, tool};

/// Runs the program of `compat-tests/clients/go`.
#[derive(Debug)]
pub struct GoClient;

impl GoClient {
    /// Runs it to its end.
    ///
    /// # Errors
    /// [`PartsError`] if it was not built or does not end in time.
    pub fn run<S: AsRef<OsStr>>(
        site: &TestSite,
        args: impl IntoIterator<Item = S>,
        deadline: Duration,
    ) -> Result<ToolOutput, PartsError> {
        let program = Parts::locate()?.cache().join("go/log-in");
        if !program.is_file() {
            return Err(PartsError::Missing { what: program.display().to_string() });
        }
        let mut command = Command::new(program);
        command.args(args);
        tool::run_to_end(site, "franz-go", command, "", deadline)
    }
}
