//! Runs another program to its end.

use std::{
    fs::File,
    io::{self, Read as _, Seek as _, Write as _},
    process::{self, Command, Stdio},
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use rustix::fs::{MemfdFlags, memfd_create};

pub use crate::output::Output;

const POLL_INTERVAL_MAX: Duration = Duration::from_millis(50);

/// What a program reads from its standard input.
pub(crate) enum Input {
    Closed(Bytes),
    /// The input does not end before the program has exited.
    KeptOpen(Bytes),
}

#[derive(Debug, thiserror::Error)]
pub enum ChildError {
    #[error("cannot run {0}: {1}")]
    Io(String, io::Error),
    #[error("{0} has not ended within {1:?}")]
    TimedOut(String, Duration),
    #[error("{0} has failed: {1}")]
    Failed(String, String),
}

/// The program and its first argument.
fn name(command: &Command) -> String {
    let words = [command.get_program()].into_iter().chain(command.get_args().next());
    words.map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ")
}

pub fn run(command: &mut Command, input: Vec<u8>, timeout: Duration) -> Result<Output, ChildError> {
    let output = run_to_end(command, Input::Closed(input.into()), timeout)?;
    Ok(Output { code: output.status.code(), stdout: text(&output.stdout), stderr: text(&output.stderr) })
}

/// The standard output of a program that has to succeed.
pub fn stdout(command: &mut Command, timeout: Duration) -> Result<String, ChildError> {
    let output = run(command, Vec::new(), timeout)?;
    if output.code == Some(0) { Ok(output.stdout) } else { Err(ChildError::Failed(name(command), output.text())) }
}

/// As [`stdout`], for output that may be binary or secret, and never becomes part of an error.
pub(crate) fn stdout_bytes(command: &mut Command, input: Input, timeout: Duration) -> Result<Vec<u8>, ChildError> {
    let output = run_to_end(command, input, timeout)?;
    match output.status.success() {
        true => Ok(output.stdout),
        false => Err(ChildError::Failed(name(command), text(output.stderr.trim_ascii_end()))),
    }
}

fn run_to_end(command: &mut Command, input: Input, timeout: Duration) -> Result<process::Output, ChildError> {
    let output = try_run(command, input, timeout).map_err(|error| ChildError::Io(name(command), error))?;
    output.ok_or_else(|| ChildError::TimedOut(name(command), timeout))
}

fn try_run(command: &mut Command, input: Input, timeout: Duration) -> io::Result<Option<process::Output>> {
    // A pipe would stay open in a server that the program has started, and a container may have no writable directory.
    let in_memory = || memfd_create("output", MemfdFlags::CLOEXEC).map(File::from);
    let stdout = in_memory()?;
    let stderr = in_memory()?;
    let mut child = command.stdin(Stdio::piped()).stdout(stdout.try_clone()?).stderr(stderr.try_clone()?).spawn()?;
    let stdin = Arc::new(child.stdin.take().expect("it is piped"));
    let (bytes, _kept_open) = match input {
        Input::Closed(bytes) => (bytes, None),
        Input::KeptOpen(bytes) => (bytes, Some(stdin.clone())),
    };
    // The timeout has to cover a program that does not read. If it has failed before that, its own message says more.
    std::thread::spawn(move || stdin.as_ref().write_all(&bytes));
    let began = Instant::now();
    loop {
        if let Some(status) = child.try_wait()? {
            return Ok(Some(process::Output { status, stdout: read_all(stdout)?, stderr: read_all(stderr)? }));
        }
        if began.elapsed() > timeout {
            child.kill()?;
            return child.wait().map(|_| None);
        }
        std::thread::sleep((began.elapsed() / 4).clamp(Duration::from_millis(1), POLL_INTERVAL_MAX));
    }
}

pub(crate) fn read_all(mut file: File) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    file.rewind()?;
    file.read_to_end(&mut bytes)?;
    Ok(bytes)
}

pub(crate) fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
