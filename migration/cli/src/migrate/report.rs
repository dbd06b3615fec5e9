//! `kedge migrate report`: writes the record of a migration, and signs it.

use std::{
    ffi::OsString,
    io::{ErrorKind, Write},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::Duration,
};

use clap::Args;
use kedge_admin::controllers::Controllers;
use kedge_client::tool::{ToolError, in_file};
use kedge_migration::node_api::MigrationStatus;
use kedge_net::{
    clock::{Clock as _, SystemClock},
    node_api::KEDGE_VERSION,
};
use kedge_report::{document::Report, exit_code::Exit, view};
use tokio::time::{Instant, sleep};

use super::{ConnectionArgs, command};
use crate::output::Output;

/// The signature's namespace, which limits it to this purpose. `ssh-keygen -Y verify` needs it with `-n`.
const NAMESPACE: &str = "kedge-report";
/// After a rollback or a finalization, the active controller computes the hashes in the background.
const HASHES_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Arguments of `kedge migrate report`.
#[derive(Clone, Debug, Args)]
pub struct ReportArgs {
    #[command(flatten)]
    places: ConnectionArgs,
    /// Writes NAME.html and NAME.json. An earlier report with this name, and its signatures, are replaced.
    #[arg(long, value_name = "NAME")]
    out: PathBuf,
    /// Signs both files with this SSH key, and writes NAME.html.sig and NAME.json.sig. It can be a private key, or a
    /// public key whose private key is in ssh-agent. Needs ssh-keygen from OpenSSH 8.1 or later.
    #[arg(long, value_name = "KEY")]
    sign: Option<PathBuf>,
}

pub(super) async fn run(args: &ReportArgs, out: &mut Output<'_>) -> Result<Exit, ToolError> {
    let name = base_name(&args.out)?;
    let status = status_with_hashes(&args.places.controllers()?).await?;
    if let Some(problem) = command::no_migration(&status) {
        return command::refused(&[problem], out);
    }
    let report = Report::new(&status, KEDGE_VERSION, SystemClock.now_ms());
    let files = [(".html", report.to_html()), (".json", report.to_json())];
    write_signed(files.map(|(suffix, text)| (with_suffix(&name, suffix), text)), args.sign.as_deref(), out)?;
    Ok(Exit::Success)
}

/// Nothing is replaced unless all files could be signed.
pub(super) fn write_signed(
    texts: impl IntoIterator<Item = (PathBuf, String)>,
    key: Option<&Path>,
    out: &mut impl std::io::Write,
) -> Result<(), ToolError> {
    let mut files = Vec::new();
    for (path, text) in texts {
        let signature = key.map(|key| sign(key, &text)).transpose()?;
        files.push((path, text, signature));
    }
    for (path, text, signature) in files {
        let signature_path = with_suffix(&path, ".sig");
        match std::fs::remove_file(&signature_path) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(in_file(&signature_path)(error)),
            Ok(()) if signature.is_none() => {
                let removed = view::printable(signature_path.display());
                writeln!(out, "removed  {removed}: it signed the earlier report; pass --sign to sign this one")?;
            }
            _ => {}
        }
        for (path, bytes) in [(path, text.into_bytes())].into_iter().chain(signature.map(|it| (signature_path, it))) {
            std::fs::write(&path, bytes).map_err(in_file(&path))?;
            writeln!(out, "wrote    {}", view::printable(path.display()))?;
        }
    }
    Ok(())
}

async fn status_with_hashes(controllers: &Controllers) -> Result<MigrationStatus, ToolError> {
    let deadline = Instant::now() + HASHES_TIMEOUT;
    loop {
        let status = controllers.find_active().await?.status;
        let last = status.history.verifications.last();
        let lacks_hashes = last.is_some_and(|it| it.verdict == "equal" && it.classes.is_empty());
        if !lacks_hashes || Instant::now() >= deadline {
            return Ok(status);
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// The value of `--out`, without the extension of one of the two files.
fn base_name(out: &Path) -> Result<PathBuf, ToolError> {
    if out.is_dir() || out.as_os_str().as_encoded_bytes().ends_with(b"/") {
        return Err(in_file(out)("this is a directory; pass a name for the files, such as DIR/migration-report"));
    }
    if let Some(missing) = out.parent().filter(|parent| !parent.as_os_str().is_empty() && !parent.is_dir()) {
        return Err(in_file(missing)("the directory does not exist"));
    }
    let has_extension = out.extension().is_some_and(|extension| extension == "html" || extension == "json");
    Ok(if has_extension { out.with_extension("") } else { out.to_owned() })
}

/// Unlike `Path::with_extension`, this keeps a name such as `report-2025.11`.
fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = OsString::from(path);
    name.push(suffix);
    name.into()
}

/// The detached signature of `text`. Kedge never reads the key: ssh-keygen does, and asks on the terminal for its passphrase.
fn sign(key: &Path, text: &str) -> Result<Vec<u8>, ToolError> {
    let mut command = Command::new("ssh-keygen");
    command.args(["-q", "-Y", "sign", "-n", NAMESPACE, "-f"]).arg(key).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = command.spawn().map_err(|error| {
        ToolError(format!("cannot run ssh-keygen, which --sign needs (install OpenSSH's client): {error}"))
    })?;
    // ssh-keygen reads all input before it writes. If it rejects the key and exits, its own message explains more than the broken pipe.
    let written = child.stdin.take().expect("it is piped").write_all(text.as_bytes());
    let output = child.wait_with_output()?;
    if !output.status.success() {
        return Err(ToolError(format!("ssh-keygen could not sign with {}; no file was written", key.display())));
    }
    written?;
    Ok(output.stdout)
}
