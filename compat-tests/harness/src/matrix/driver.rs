//! Runs a client library in its own process, sends it commands and parses its replies. `clients/matrix/README.md` has the protocol.

use std::{
    collections::BTreeMap,
    io::Write,
    path::Path,
    process::{ChildStdin, Command},
    sync::Arc,
    time::Duration,
};

use kedge_real_parts::{ManagedProcess, TestSite, eventually};

use super::axes::Client;
use crate::{
    oracle::{Observation, Place, RecordName},
    reports::ReportFollower,
};

/// Longer than the session timeout of a member that stopped without leaving its group.
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);
/// The exit code of `scripts/clients.sh` for a machine without the runtime.
const LACKS_RUNTIME: i32 = 3;

/// Builds the driver. The error says what this machine lacks for it.
pub(super) fn program(client: &Client) -> Result<String, String> {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scripts/clients.sh");
    let output = Command::new(script).arg(client.name).output().unwrap();
    let said = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    match output.status.code() {
        Some(0) => Ok(said),
        Some(LACKS_RUNTIME) => Err(said),
        _ => panic!("{} cannot be built:\n{}", client.name, String::from_utf8_lossy(&output.stderr)),
    }
}

/// What the client has reported about one command.
#[derive(Default)]
pub(super) struct Progress {
    topic: Arc<str>,
    /// The offset is negative if the library does not report it.
    pub acknowledged: Vec<Observation>,
    pub read: Vec<Observation>,
    /// The answer, or why it failed.
    end: Option<Result<String, String>>,
}

impl Progress {
    fn hear(&mut self, order: &str, words: &str) -> Option<()> {
        let observation = |producer: &str, number: &str, partition: Option<&str>, offset: &str| {
            let record = RecordName { producer: producer.to_owned(), sequence: number.parse().ok()? };
            let partition = partition.map_or(Some(record.sequence as i32 % 2), |it| it.parse().ok())?;
            let place = Place { topic: Arc::clone(&self.topic), partition, record_offset: offset.parse().ok()? };
            Some(Observation { record, place })
        };
        match *words.split_whitespace().collect::<Vec<_>>() {
            ["acked", number, offset] => self.acknowledged.push(observation(order, number, None, offset)?),
            ["read", name, partition, offset] => {
                let (producer, number) = name.split_once(':')?;
                self.read.push(observation(producer, number, Some(partition), offset)?);
            }
            ["lacks"] => self.end = Some(Ok("lacks".to_owned())),
            ["done", ref answer @ ..] => self.end = Some(Ok(answer.join(" "))),
            ["failed", ref reason @ ..] => self.end = Some(Err(reason.join(" "))),
            _ => {}
        }
        Some(())
    }
}

pub(super) struct Driver {
    pub client: &'static Client,
    process: ManagedProcess,
    input: ChildStdin,
    follower: ReportFollower,
    orders: BTreeMap<String, Progress>,
}

impl Driver {
    /// `release` is the oldest Kafka version in the cluster.
    pub(super) fn start(
        site: &TestSite,
        client: &'static Client,
        program: &str,
        bootstrap: &str,
        release: &str,
    ) -> Driver {
        let mut command = Command::new(program);
        command.args([bootstrap, release]);
        let (process, input) = ManagedProcess::spawn_with_input(site, client.name, command).unwrap();
        Driver { client, follower: ReportFollower::new(process.log()), process, input, orders: BTreeMap::new() }
    }

    /// Sends a command, and returns its name. Names sort in the order in which the commands were sent.
    pub(super) fn order(&mut self, verb: &str, topic: &str, more: &str) -> String {
        let name = format!("o{:04}", self.orders.len());
        self.orders.insert(name.clone(), Progress { topic: topic.into(), ..Progress::default() });
        self.tell(format!("{name} {verb} {topic} {more}").trim_end());
        name
    }

    /// Stops a command, without waiting.
    fn stop(&mut self, order: &str) {
        self.tell(&format!("{order} stop"));
    }

    /// Stops all running commands except those in `spared`.
    pub(super) fn stop_all_but(&mut self, spared: &[String]) {
        let running = self.orders.iter().filter(|(name, order)| order.end.is_none() && !spared.contains(name));
        running.map(|(name, _)| name.clone()).collect::<Vec<_>>().iter().for_each(|name| self.stop(name));
    }

    fn tell(&mut self, line: &str) {
        // If the process has exited, `wait` reports that.
        let _ = self.input.write_all(format!("{line}\n").as_bytes());
    }

    pub(super) fn of(&self, order: &str) -> &Progress {
        &self.orders[order]
    }

    /// Waits until `found` returns a value. Fails early if the process exits or one of the commands in `orders` fails.
    pub(super) fn wait<T>(
        &mut self,
        what: &str,
        orders: &[&str],
        found: impl Fn(&Driver) -> Option<T>,
    ) -> Result<T, String> {
        let waited = eventually(TIMEOUT, what, || {
            let exit_status = self.process.exit_status();
            for line in self.follower.lines() {
                let Some((name, words)) = line.split_once(' ') else { continue };
                self.orders.get_mut(name).and_then(|order| order.hear(name, words));
            }
            let failure = orders.iter().find_map(|order| self.of(order).end.clone()?.err());
            let failure = failure.or(exit_status.map(|status| format!("the client ended with {status}")));
            failure.map(Err).or_else(|| found(self).map(Ok))
        });
        waited.unwrap_or_else(|_| Err(format!("no {what} in {} s", TIMEOUT.as_secs())))
    }

    /// Waits until more than `count` further records of a producer are acknowledged.
    pub(super) fn flows_past(&mut self, producer: &str, count: usize) -> Result<(), String> {
        let so_far = |driver: &Driver| driver.of(producer).acknowledged.len();
        let before = self.wait("word", &[producer], |driver| Some(so_far(driver)))?;
        self.wait("acknowledgement", &[producer], |driver| (so_far(driver) > before + count).then_some(()))
    }

    /// Stops a command, and waits until it has ended.
    pub(super) fn finish(&mut self, order: &str) -> Result<(), String> {
        self.stop(order);
        self.end_of(order).map(drop)
    }

    /// Waits for a command's result.
    pub(super) fn end_of(&mut self, order: &str) -> Result<String, String> {
        self.wait("answer", &[order], |driver| driver.of(order).end.clone()?.ok())
    }
}
