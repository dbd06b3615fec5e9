//! Calls the Docker engine through the `docker` command, which knows where the engine is and how to reach it.

use std::{process::Command, time::Duration};

use serde_json::{Value, json};

use super::spec::text;
use crate::{
    child::{self, Input},
    host::{
        HostError, refuse,
        service::{CALL_TIMEOUT, Image},
    },
};

const PULL_TIMEOUT: Duration = Duration::from_secs(900);

fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new("docker");
    command.args(arguments);
    command
}

pub(super) fn docker(arguments: &[&str]) -> Result<String, HostError> {
    Ok(child::stdout(&mut command(arguments), CALL_TIMEOUT)?)
}

/// For input and output that may be binary or secret.
pub(super) fn docker_bytes(arguments: &[&str], input: Vec<u8>) -> Result<Vec<u8>, HostError> {
    Ok(child::stdout_bytes(&mut command(arguments), Input::Closed(input.into()), CALL_TIMEOUT)?)
}

/// `docker create` has no option for many fields of a container, so those go to the engine's API. None is the status 404.
fn request(method: &str, path: &str, body: &Value) -> Result<Option<Value>, HostError> {
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let request = format!(
        "{method} {path} HTTP/1.0\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    let response =
        child::stdout_bytes(&mut command(&["system", "dial-stdio"]), Input::KeptOpen(request.into()), CALL_TIMEOUT)?;
    let response = child::text(&response);
    let (head, body) = response.split_once("\r\n\r\n").unwrap_or_default();
    let body: Value = serde_json::from_str(body).unwrap_or_default();
    match head.split(' ').nth(1).unwrap_or_default() {
        "200" | "201" => Ok(Some(body)),
        "404" if method == "GET" => Ok(None),
        status => refuse(format!("Docker has answered {path} with the status {status}: {}", body["message"])),
    }
}

/// The engine also accepts the beginning of an ID, which a name such as `db1` can be.
pub(super) fn container(name: &str) -> Result<Option<Value>, HostError> {
    let found = request("GET", &format!("/containers/{name}/json"), &Value::Null)?;
    Ok(found.filter(|it| it["Name"] == format!("/{name}") || it["Id"] == name))
}

/// The summaries of all containers.
pub(super) fn containers() -> Result<Value, HostError> {
    Ok(request("GET", "/containers/json?all=true", &Value::Null)?.unwrap_or_default())
}

pub(super) fn image(name: &str) -> Result<Option<Value>, HostError> {
    request("GET", &format!("/images/{name}/json"), &Value::Null)
}

pub(super) fn pulled_image(name: &str) -> Result<Value, HostError> {
    if image(name)?.is_none() {
        child::stdout(&mut command(&["pull", "--quiet", name]), PULL_TIMEOUT)?;
    }
    Ok(image(name)?.unwrap_or_default())
}

/// The image with its ID for a name, if its own name now stands for another one.
pub(super) fn by_valid_name(Image { name, id }: &Image) -> Result<Image, HostError> {
    for name in [name, id] {
        if image(name)?.is_some_and(|image| image["Id"] == *id) {
            return Ok(Image { name: name.clone(), id: id.clone() });
        }
    }
    refuse(format!("its original image is no longer on the host; pull {name} again, with the ID {id}"))
}

/// Gives a container the restart policy of this description or specification.
pub(super) fn set_restart_policy(container: &str, like: &Value) -> Result<(), HostError> {
    let policy = &like["HostConfig"]["RestartPolicy"];
    let limit = policy["MaximumRetryCount"].as_u64().filter(|count| *count > 0).map(|count| format!(":{count}"));
    let name = Some(text(&policy["Name"])).filter(|name| !name.is_empty()).unwrap_or("no");
    docker(&["update", &format!("--restart={name}{}", limit.unwrap_or_default()), container]).map(drop)
}

/// Creates a container with its main network, and returns its ID. The engine chooses a name if `name` is empty.
pub(super) fn create(name: &str, spec: &Value) -> Result<String, HostError> {
    let mut first = spec.clone();
    let main = spec["HostConfig"]["NetworkMode"].as_str().unwrap_or_default();
    let networks = spec["NetworkingConfig"]["EndpointsConfig"].as_object().into_iter().flatten();
    // Before version 25, the engine takes only one network here.
    let is_main = |(name, it): &(&String, &Value)| {
        *name == main || it["NetworkID"] == main || (main == "default" && *name == "bridge")
    };
    first["NetworkingConfig"]["EndpointsConfig"] =
        networks.filter(is_main).map(|(name, it)| (name.clone(), it.clone())).collect();
    let created = request("POST", &format!("/containers/create?name={name}"), &first)?.unwrap_or_default();
    Ok(created["Id"].as_str().unwrap_or_default().to_owned())
}

/// Connects a container to those networks of its specification that it lacks.
pub(super) fn connect(name: &str, spec: &Value) -> Result<(), HostError> {
    let present = container(name)?.unwrap_or_default();
    for (network, endpoint) in spec["NetworkingConfig"]["EndpointsConfig"].as_object().into_iter().flatten() {
        if present["NetworkSettings"]["Networks"].get(network).is_none() {
            request(
                "POST",
                &format!("/networks/{network}/connect"),
                &json!({"Container": name, "EndpointConfig": endpoint}),
            )?;
        }
    }
    Ok(())
}

/// Runs a temporary container to its end, and removes it. There is no timeout, because the lock has to last as long as the task.
pub(super) fn run(spec: &Value, input: String) -> Result<child::Output, HostError> {
    let id = create("", spec)?;
    let start = || {
        Ok(child::run(&mut command(&["start", "--attach", "--interactive", &id]), input.into_bytes(), Duration::MAX)?)
    };
    // One that has started removes itself.
    connect(&id, spec).and_then(|()| start()).inspect_err(|_| drop(docker(&["rm", &id])))
}
