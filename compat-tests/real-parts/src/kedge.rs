//! Kedge itself, as the binary that a user would start.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::{KafkaConfig, ManagedProcess, PartsError, TestSite, ToolOutput, tool};

/// The site's variable that names another binary for nodes that are only controllers.
const CONTROLLER_BINARY: &str = "KEDGE_CONTROLLER_BIN";

/// Starts the `kedge` binary.
#[derive(Debug)]
pub struct KedgeProcess;

impl KedgeProcess {
    /// The binary: `KEDGE_BIN`, or `kedge` in the target directory that this test was built into.
    ///
    /// # Errors
    /// [`PartsError::Missing`] if it was not built.
    pub fn binary() -> Result<PathBuf, PartsError> {
        if let Some(binary) = std::env::var_os("KEDGE_BIN") {
            let binary = PathBuf::from(binary);
            return found(&binary, "the kedge binary named by KEDGE_BIN");
        }
        KedgeProcess::binary_beside_tests()
    }

    /// Makes the site start the `kedge` that was built with the tests, whatever `KEDGE_BIN` says. Only that one has crash points.
    ///
    /// # Errors
    /// [`PartsError::Missing`] if it was not built.
    pub fn use_crash_points(site: &TestSite) -> Result<(), PartsError> {
        site.set_variable("KEDGE_BIN", &KedgeProcess::binary_beside_tests()?.to_string_lossy());
        Ok(())
    }

    /// As [`Self::use_crash_points`], for nodes that are only controllers. Brokers and tools still follow `KEDGE_BIN`.
    ///
    /// # Errors
    /// The same.
    pub fn use_crash_points_on_controllers(site: &TestSite) -> Result<(), PartsError> {
        site.set_variable(CONTROLLER_BINARY, &KedgeProcess::binary_beside_tests()?.to_string_lossy());
        Ok(())
    }

    fn binary_of(site: &TestSite) -> Result<PathBuf, PartsError> {
        site.variables().remove("KEDGE_BIN").map_or_else(KedgeProcess::binary, |binary| Ok(binary.into()))
    }

    fn binary_beside_tests() -> Result<PathBuf, PartsError> {
        let test = std::env::current_exe().map_err(PartsError::io("path of this test"))?;
        // Cargo puts tests and examples at different depths below target/debug.
        let mut candidates = test.ancestors().skip(1).map(|directory| directory.join("kedge"));
        let what = format!("the kedge binary (cargo build -p kedge-server) above {}", test.display());
        candidates.find(|binary| binary.is_file()).ok_or(PartsError::Missing { what })
    }

    /// Starts `kedge ARGS` in the directory `cwd` as the process `name`. To wait until it is ready, use
    /// [`ManagedProcess::wait_for_log_line`].
    ///
    /// # Errors
    /// [`PartsError`] if the binary is missing or cannot be started.
    pub fn start<S: AsRef<OsStr>>(
        site: &TestSite,
        name: &str,
        args: impl IntoIterator<Item = S>,
        cwd: &Path,
    ) -> Result<ManagedProcess, PartsError> {
        let mut command = node_command(site, &KedgeProcess::binary_of(site)?);
        command.args(args).current_dir(cwd);
        ManagedProcess::spawn(site, name, command)
    }

    /// Writes the node's properties and starts `kedge server` with them on the node's host.
    ///
    /// # Errors
    /// As [`Self::start`].
    pub fn start_server(site: &TestSite, config: &KafkaConfig) -> Result<ManagedProcess, PartsError> {
        let binary = match site.variables().remove(CONTROLLER_BINARY) {
            Some(binary) if config.properties().get("process.roles") == Some("controller") => binary.into(),
            _ => KedgeProcess::binary_of(site)?,
        };
        let mut command = node_command(site, &binary);
        command.arg("server").arg(config.write()?).current_dir(site.directory());
        ManagedProcess::spawn(site, &format!("kedge-{}", config.name()), config.host().command(command))
    }

    /// Runs a `kedge` subcommand to its end, in the site's directory.
    ///
    /// # Errors
    /// [`PartsError`] if it cannot be started or does not end in time.
    pub fn run<S: AsRef<OsStr>>(
        site: &TestSite,
        args: impl IntoIterator<Item = S>,
        deadline: Duration,
    ) -> Result<ToolOutput, PartsError> {
        let mut command = Command::new(KedgeProcess::binary_of(site)?);
        command.args(args).current_dir(site.directory());
        tool::run_to_end(site, "kedge", command, "", deadline)
    }
}

fn node_command(site: &TestSite, binary: &Path) -> Command {
    let mut command = Command::new(binary);
    // A build with the feature `crash-points` looks there for the crash point to stop at. Other builds ignore it.
    command.env("KEDGE_CRASH_DIR", site.directory().join("crash"));
    command
}

fn found(binary: &Path, what: &str) -> Result<PathBuf, PartsError> {
    if binary.is_file() {
        // Absolute, since processes are started in other directories.
        return std::path::absolute(binary).map_err(PartsError::io(binary.display().to_string()));
    }
    Err(PartsError::Missing { what: format!("{what} at {}", binary.display()) })
}
