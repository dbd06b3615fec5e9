//! The Go client (franz-go), which the set-up has built.

use std::ffi::OsStr;
use std::process::Command;
use std::time::Duration;

use crate::{Parts, PartsError, TestSite, ToolOutput, tool};

/// Runs the programs of `compat-tests/clients/go`.
#[derive(Debug)]
pub struct GoClient;

impl GoClient {
    /// Runs `log-in` to its end.
    ///
    /// # Errors
    /// [`PartsError`] if it was not built or does not end in time.
    pub fn run<S: AsRef<OsStr>>(
        site: &TestSite,
        args: impl IntoIterator<Item = S>,
        deadline: Duration,
    ) -> Result<ToolOutput, PartsError> {
        tool::run_to_end(site, "franz-go", GoClient::command("log-in", args)?, "", deadline)
    }

    /// The command of one of the programs, for [`crate::ManagedProcess`].
    ///
    /// # Errors
    /// [`PartsError::Missing`] if it was not built.
    pub fn command<S: AsRef<OsStr>>(name: &str, args: impl IntoIterator<Item = S>) -> Result<Command, PartsError> {
        let program = Parts::locate()?.cache().join("go").join(name);
        if !program.is_file() {
            return Err(PartsError::Missing { what: program.display().to_string() });
        }
        let mut command = Command::new(program);
        command.args(args);
        Ok(command)
    }
}
