//! Runs another program to its end.

use std::{
    fs::File,
    io::{self, Read as _, Seek as _, Write as _},
    process::{Command, Stdio},
    time::{Duration, Instant},
};

const POLL_INTERVAL_MAX: Duration = Duration::from_millis(50);

pub struct Output {
    /// None after a signal.
    pub code: Option<i32>,
    pub stdout: String,
    pub stderr: String,
}

impl Output {
    /// Both streams.
    pub fn text(&self) -> String {
        format!("{}{}", self.stdout, self.stderr).trim_end().to_owned()
    }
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

pub fn run(command: &mut Command, input: &[u8], timeout: Duration) -> Result<Output, ChildError> {
    let output = try_run(command, input, timeout).map_err(|error| ChildError::Io(name(command), error))?;
    output.ok_or_else(|| ChildError::TimedOut(name(command), timeout))
}

/// The standard output of a program that has to succeed.
pub fn stdout(command: &mut Command, timeout: Duration) -> Result<String, ChildError> {
    let output = run(command, &[], timeout)?;
    if output.code == Some(0) { Ok(output.stdout) } else { Err(ChildError::Failed(name(command), output.text())) }
}

fn try_run(command: &mut Command, input: &[u8], timeout: Duration) -> io::Result<Option<Output>> {
    // A pipe would stay open in a server that the program has started.
    let stdout = tempfile::tempfile()?;
    let stderr = tempfile::tempfile()?;
    let mut child = command.stdin(Stdio::piped()).stdout(stdout.try_clone()?).stderr(stderr.try_clone()?).spawn()?;
    // If the program has failed before it has read its input, its own message says more.
    let _ = child.stdin.take().expect("it is piped").write_all(input);
    let began = Instant::now();
    loop {
        if let Some(status) = child.try_wait()? {
            return Ok(Some(Output { code: status.code(), stdout: read_all(stdout)?, stderr: read_all(stderr)? }));
        }
        if began.elapsed() > timeout {
            child.kill()?;
            return child.wait().map(|_| None);
        }
        std::thread::sleep((began.elapsed() / 4).clamp(Duration::from_millis(1), POLL_INTERVAL_MAX));
    }
}

pub(crate) fn read_all(mut file: File) -> io::Result<String> {
    let mut bytes = Vec::new();
    file.rewind()?;
    file.read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
