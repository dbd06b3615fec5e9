//! A run's connection to one host. The host's lock lasts as long as the connection, so a lost one is not opened again.

use std::{
    fs::File,
    io::{self, BufRead as _, BufReader, Write as _},
    process::{Child, ChildStdin, Command, Stdio},
    sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender},
    time::Duration,
};

use kedge_plan::world::Failure;
use serde::de::DeserializeOwned;

use crate::{
    child,
    protocol::{Assignment, HEARTBEAT_INTERVAL, RESPONSE_PREFIX, Request, VERSION, parse_response},
};

const LOGIN_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct Connection {
    /// Such as `broker 1 on kafka1`.
    name: String,
    child: Child,
    /// None after a request has got no response, because a late one would be taken for that of the next request.
    requests: Option<SyncSender<String>>,
    responses: Receiver<String>,
    stderr: File,
}

impl Connection {
    pub(crate) fn open(name: &str, assignment: &Assignment) -> Result<Connection, Failure> {
        let command = &assignment.host.command;
        let mut connection = Connection::spawn(name, command)
            .map_err(|error| Failure::Failed(format!("{name}: cannot run {}: {error}", command[0])))?;
        let assignment = serde_json::to_value(assignment).expect("its paths are UTF-8");
        match connection.call(&Request::Open { version: VERSION.to_owned(), assignment }, LOGIN_TIMEOUT) {
            Ok(()) => Ok(connection),
            Err(Failure::Unknown(_)) => Err(Failure::Failed(format!(
                "{name}: cannot start Kedge: {}\nCheck the inventory. This must work without a prompt: {}",
                connection.last_words(),
                command.join(" ")
            ))),
            Err(failure) => Err(failure),
        }
    }

    /// For a request that needs no `Open`, and may be cut off.
    pub(crate) fn call_once<T: DeserializeOwned>(
        name: &str,
        command: &[String],
        request: &Request,
        timeout: Duration,
    ) -> Result<T, Failure> {
        let mut connection = Connection::spawn(name, command)
            .map_err(|error| Failure::Failed(format!("{name}: cannot run {}: {error}", command[0])))?;
        connection.call(request, timeout).inspect_err(|_| drop(connection.child.kill()))
    }

    fn spawn(name: &str, command: &[String]) -> io::Result<Connection> {
        let stderr = tempfile::tempfile()?;
        let mut child = Command::new(&command[0])
            .args(&command[1..])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(stderr.try_clone()?)
            .spawn()?;
        let stdin = child.stdin.take().expect("it is piped");
        let stdout = child.stdout.take().expect("it is piped");
        let (requests, to_write) = mpsc::sync_channel(1);
        let (read, responses) = mpsc::sync_channel(1);
        std::thread::spawn(move || write_requests(stdin, &to_write));
        std::thread::spawn(move || {
            let lines = BufReader::new(stdout).split(b'\n').map_while(Result::ok);
            let lines = lines.map(|line| String::from_utf8_lossy(&line).into_owned());
            lines.filter(|line| line.contains(RESPONSE_PREFIX)).try_for_each(|line| read.send(line))
        });
        Ok(Connection { name: name.to_owned(), child, requests: Some(requests), responses, stderr })
    }

    pub(crate) fn call<T: DeserializeOwned>(&mut self, request: &Request, timeout: Duration) -> Result<T, Failure> {
        let line = serde_json::to_string(request).expect("its paths are UTF-8");
        let is_sent = self.requests.as_ref().is_some_and(|requests| requests.send(line).is_ok());
        let response = is_sent.then(|| self.responses.recv_timeout(timeout).ok()).flatten();
        let Some(response) = response.as_deref().and_then(parse_response) else {
            self.requests = None;
            return Err(Failure::Unknown(format!("{}: the connection was lost: {}", self.name, self.last_words())));
        };
        response.map_err(|reason| Failure::Failed(format!("{}: {reason}", self.name)))
    }

    /// What ssh, sudo or Kedge has written to standard error.
    fn last_words(&self) -> String {
        let text = child::text(&self.stderr.try_clone().and_then(child::read_all).unwrap_or_default());
        if text.trim().is_empty() { "no response".to_owned() } else { text.trim().to_owned() }
    }
}

impl Drop for Connection {
    /// The end of its input ends the process, after the request that it is working on.
    fn drop(&mut self) {
        self.requests = None;
        let _ = self.child.try_wait();
    }
}

fn write_requests(mut stdin: ChildStdin, requests: &Receiver<String>) -> io::Result<()> {
    loop {
        match requests.recv_timeout(HEARTBEAT_INTERVAL) {
            Ok(line) => stdin.write_all((line + "\n").as_bytes())?,
            Err(RecvTimeoutError::Timeout) => stdin.write_all(b"\n")?,
            Err(RecvTimeoutError::Disconnected) => return Ok(()),
        }
    }
}
