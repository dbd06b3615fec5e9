//! Calls the system's `kubectl`, which has the operator's credentials. Objects pass through its standard input.

use std::{collections::BTreeMap, process::Command, time::Duration};

use bytes::Bytes;
use kedge_plan::world::Failure;
use kedge_support::limits::PRINTED_LINES_MAX;
use serde_json::{Value, json};

use super::{
    inventory::Inventory,
    objects::{items, text},
};
use crate::child::{self, ChildError, Input};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Execute,
    /// The API server checks the request, including its admission policies, and stores nothing.
    DryRun,
}

#[derive(Clone)]
pub(super) struct Kubectl {
    context: Option<String>,
    namespace: String,
    exec_timeout: Duration,
}

/// A running container.
pub(super) struct Shell<'a> {
    pub kubectl: &'a Kubectl,
    pub pod: &'a str,
    pub container: &'a str,
}

fn parse(output: &[u8]) -> Result<Value, Failure> {
    serde_json::from_slice(output).map_err(|_| Failure::Unknown("kubectl has not printed JSON".to_owned()))
}

impl Kubectl {
    pub(super) fn new(inventory: &Inventory, exec_timeout: Duration) -> Kubectl {
        Kubectl { context: inventory.context.clone(), namespace: inventory.namespace.clone(), exec_timeout }
    }

    fn call(&self, verb: &str, arguments: &[&str], input: Input, timeout: Duration) -> Result<Vec<u8>, Failure> {
        // With --request-timeout, kubectl would ignore the service account of its pod.
        let mut command = Command::new("kubectl");
        command.arg(verb).arg(format!("--namespace={}", self.namespace));
        command.args(self.context.iter().map(|context| format!("--context={context}"))).args(arguments);
        child::stdout_bytes(&mut command, input, timeout).map_err(|error| match error {
            ChildError::TimedOut(..) => Failure::Unknown(error.to_string()),
            ChildError::Io(..) | ChildError::Failed(..) => Failure::Failed(error.to_string()),
        })
    }

    fn send(&self, verb: &str, arguments: &[&str], body: &Value) -> Result<Value, Failure> {
        parse(&self.call(verb, arguments, Input::Closed(body.to_string().into()), REQUEST_TIMEOUT)?)
    }

    /// The objects that exist, by names such as `pod/kafka-0`.
    pub(super) fn get_all(&self, names: &[&str]) -> Result<BTreeMap<String, Value>, Failure> {
        let arguments = [&["--ignore-not-found", "--output=json"], names].concat();
        let output = self.call("get", &arguments, Input::Closed(Bytes::new()), REQUEST_TIMEOUT)?;
        if output.is_empty() {
            return Ok(BTreeMap::new());
        }
        let found = parse(&output)?;
        let objects = if found["kind"] == "List" { items(&found["items"]) } else { std::slice::from_ref(&found) };
        let name = |it: &Value| format!("{}/{}", text(&it["kind"]).to_lowercase(), text(&it["metadata"]["name"]));
        Ok(objects.iter().map(|object| (name(object), object.clone())).collect())
    }

    pub(super) fn get(&self, name: &str) -> Result<Option<Value>, Failure> {
        Ok(self.get_all(&[name])?.remove(name))
    }

    /// The end of a container's log, or of its log before its last restart.
    pub(super) fn logs(
        &self,
        pod: &str,
        container: &str,
        is_previous: bool,
        timeout: Duration,
    ) -> Result<Vec<u8>, Failure> {
        let options = [
            format!("--container={container}"),
            format!("--previous={is_previous}"),
            format!("--tail={PRINTED_LINES_MAX}"),
        ];
        self.call("logs", &[pod, &options[0], &options[1], &options[2]], Input::Closed(Bytes::new()), timeout)
    }

    pub(super) fn missing(&self, name: &str) -> Failure {
        Failure::Failed(format!("There is no {name} in the namespace {}. Check the inventory.", self.namespace))
    }

    pub(super) fn create(&self, object: &Value) -> Result<Value, Failure> {
        self.send("create", &["--filename=-", "--output=json"], object)
    }

    /// Sets values by their JSON pointers, if the object has the `expected` values.
    pub(super) fn patch(
        &self,
        name: &str,
        expected: &[(&str, &Value)],
        changes: &[(&str, &Value)],
        mode: Mode,
    ) -> Result<Value, Failure> {
        let tests = expected.iter().map(|(path, value)| json!({"op": "test", "path": path, "value": value}));
        let additions = changes.iter().map(|(path, value)| json!({"op": "add", "path": path, "value": value}));
        let dry_run = if mode == Mode::DryRun { "--dry-run=server" } else { "--dry-run=none" };
        let arguments = [name, "--type=json", "--patch-file=/dev/stdin", "--output=json", dry_run];
        self.send("patch", &arguments, &tests.chain(additions).collect())
    }

    /// Deletes an object of the core API, and never a later one of the same name. It does not wait.
    pub(super) fn delete(&self, object: &Value, mut options: Value) -> Result<(), Failure> {
        let kind = text(&object["kind"]).to_lowercase();
        let metadata = &object["metadata"];
        options["preconditions"]["uid"] = metadata["uid"].clone();
        let url = format!("--raw=/api/v1/namespaces/{}/{kind}s/{}", self.namespace, text(&metadata["name"]));
        self.send("delete", &[&url, "--filename=-"], &options).map(drop)
    }
}

impl Shell<'_> {
    /// The script is a constant, and gets every value as an argument. It has to know the length of its input, which stays open:
    /// containerd can silently lose input that ends before the process has started.
    pub(super) fn bytes(&self, script: &'static str, arguments: &[&str], input: Bytes) -> Result<Vec<u8>, Failure> {
        let container = format!("--container={}", self.container);
        let stdin = format!("--stdin={}", !input.is_empty());
        let words = [&[self.pod, &container, &stdin, "--", "/bin/sh", "-ec", script, "sh"], arguments].concat();
        self.kubectl.call("exec", &words, Input::KeptOpen(input), self.kubectl.exec_timeout)
    }

    pub(super) fn text(&self, script: &'static str, arguments: &[&str]) -> Result<String, Failure> {
        Ok(String::from_utf8_lossy(&self.bytes(script, arguments, Bytes::new())?).trim().to_owned())
    }
}
