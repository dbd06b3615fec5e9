//! The driver for a container in a rolling operation, whoever has created it.
//!
//! The container is the operator's by now, so everything derives from the present one, and not from the original of a
//! migration. It stays unless it needs another image or script. Then it is replaced as [`super`] describes.
//!
//! A stop turns the restart policy off, and a stopped container no longer tells its ports. So a [`Record`] is on disk
//! from before the stop until the container, or its complete successor, has the policy again. A container is created only
//! while its renamed predecessor exists, because the volumes of one that the operator has removed may be gone.
//!
//! `checks` has the tasks before a stop. Programs of an image run only in containers.

mod checks;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use kedge_files::names::run::{COMPOSE_FILE, ROLLING_CONTAINER_FILE};
use kedge_plan::{
    rolling::{Change, Program},
    steps::Target,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{
    REPLACED_SUFFIX, capture, compose,
    engine::{self, docker},
    image_of, read_json, script_of, service_of,
    spec::{self, items, text},
    start, status_of, terminate,
};
use crate::{
    host::{
        HostError,
        command_line::LOG_FILES_DIR_VARIABLE,
        files::{Access, read_optional, remove_file, replace_file},
        json,
        process::NodeProcess,
        processes, refuse,
        rolling::programs,
        saved_settings::SAVED_VARIABLES,
        service::{Driver, Image, Images, ServiceStatus},
    },
    protocol::{Assignment, Examined, Job, Launch, ServiceView, TaskOutput},
};

#[derive(Serialize, Deserialize)]
struct Record {
    /// The container before its stop, as the engine has described it.
    description: Value,
    /// The ID of the container whose node was last told to stop.
    stopped: String,
}

pub(in crate::host) struct RollingContainer {
    assignment: Assignment,
    name: String,
    /// Empty if the inventory has none.
    kedge_image: String,
    kafka_4_image: Option<String>,
}

/// The settings that a container has from its image.
fn image_config(container: &Value) -> Result<Value, HostError> {
    Ok(engine::image(text(&container["Image"]))?.unwrap_or_default()["Config"].take())
}

/// The binary of a process, as its container sees it.
fn binary_of(process: &NodeProcess) -> Result<String, HostError> {
    let path = processes::link(process.id().pid, "exe");
    path.map_or_else(|| refuse("its process has just ended"), |path| Ok(path.display().to_string()))
}

/// Leaves those variables of a process that a start script has to set in another image. The next container gets the
/// operator's other variables from Docker, and a copy would hide a later change of them.
fn keep_script_variables(variables: &mut BTreeMap<String, String>, container: &Value, is_java: bool) {
    let of_container = items(&container["Config"]["Env"]);
    variables.retain(|name, value| match name.as_str() {
        "HOME" | "HOSTNAME" | "JAVA_HOME" | "PATH" => false,
        // Apache Kafka's scripts have set these.
        "KAFKA_LOG4J_OPTS" | LOG_FILES_DIR_VARIABLE if is_java => false,
        name => SAVED_VARIABLES.contains(&name) || !of_container.contains(&format!("{name}={value}").into()),
    });
}

impl RollingContainer {
    pub(in crate::host) fn open(assignment: &Assignment) -> Result<RollingContainer, HostError> {
        let (name, kedge_image, kafka_4_image) = service_of(assignment)?;
        let driver = RollingContainer { assignment: assignment.clone(), name, kedge_image, kafka_4_image };
        driver.description().map(|_| driver)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.assignment.node_dir().join(name)
    }

    fn replaced_name(&self) -> String {
        format!("{}{REPLACED_SUFFIX}", self.name)
    }

    fn record(&self) -> Result<Option<Record>, HostError> {
        read_json(&self.path(ROLLING_CONTAINER_FILE))
    }

    /// The container as the operator has made it, also while it is stopped or half replaced.
    fn description(&self) -> Result<Value, HostError> {
        match (self.record()?, engine::container(&self.name)?) {
            (Some(record), Some(present)) if present["Id"] == record.stopped => Ok(record.description),
            (Some(record), _) if engine::container(&self.replaced_name())?.is_some() => Ok(record.description),
            (_, Some(present)) => Ok(present),
            (Some(_), None) => {
                refuse(format!("its container {} has been removed. Create it again, on its volumes", self.name))
            }
            (None, None) => refuse(format!("Docker has no container {}; check container in the inventory", self.name)),
        }
    }

    fn remember(&self, present: &Value) -> Result<(), HostError> {
        let record = Record { description: self.description()?, stopped: text(&present["Id"]).to_owned() };
        replace_file(&self.path(ROLLING_CONTAINER_FILE), json(record).to_string(), Access::Private)
    }

    fn kedge_image(&self) -> Result<&str, HostError> {
        match self.kedge_image.as_str() {
            "" => refuse("this needs Kedge's image; set kedge.image in the inventory"),
            name => Ok(name),
        }
    }

    fn changes_image(&self) -> bool {
        matches!(self.assignment.change(), Some(Change::Upgrade | Change::Move { .. }))
    }

    fn drops_zookeeper(&self) -> bool {
        self.assignment.change() == Some(&Change::Move { to: Target::Apache4 })
    }

    /// Leaves a container with this script and image, and with the restart policy that it had before its stop. It can be
    /// repeated from any point, also with other arguments.
    fn prepare(&self, script: Option<&Path>, image: &Image) -> Result<(), HostError> {
        let (description, replaced) = (self.description()?, self.replaced_name());
        if script_of(&description).is_some() != script.is_some() {
            return refuse(format!(
                "{} has been created again with another command. Create it as it was; see docs/run-docker.md",
                self.name
            ));
        }
        let is_replacing = engine::container(&replaced)?.is_some();
        let has_node = !self.status()?.pids.is_empty();
        let fits = |it: &Value| !is_replacing && script_of(it).as_deref() == script && it["Image"] == image.id;
        match engine::container(&self.name)? {
            Some(present) if fits(&present) => {
                if self.record()?.is_some() {
                    if !has_node {
                        // A script may have outlived its node.
                        docker(&["stop", text(&present["Id"])])?;
                    }
                    engine::set_restart_policy(text(&present["Id"]), &description)?;
                }
            }
            _ if has_node => return refuse("something else has started its container again"),
            present => self.replace(present, &description, script, image)?,
        }
        remove_file(&self.path(ROLLING_CONTAINER_FILE))
    }

    fn replace(
        &self,
        present: Option<Value>,
        description: &Value,
        script: Option<&Path>,
        image: &Image,
    ) -> Result<(), HostError> {
        let (image, replaced) = (engine::by_valid_name(image)?, self.replaced_name());
        let mut spec = spec::successor(description, &image_config(description)?, &image.name, script);
        compose::note_image(&mut spec, &image.id);
        if self.drops_zookeeper() {
            spec::remove_zookeeper(&mut spec);
        }
        if let Some(present) = present {
            let id = text(&present["Id"]);
            self.remember(&present)?;
            docker(&["update", "--restart=no", id])?;
            docker(&["stop", id])?;
            match engine::container(&replaced)? {
                // An interrupted run has created it, maybe without some networks. The renamed one has the volumes.
                Some(_) => docker(&["rm", id])?,
                None => docker(&["rename", id, &replaced])?,
            };
        }
        engine::create(&self.name, &spec)?;
        engine::connect(&self.name, &spec)?;
        docker(&["rm", &replaced]).map(drop)
    }

    /// The operator may have deleted the file, after copying its settings.
    fn update_override(&self, script: &Path, image: &Image) -> Result<(), HostError> {
        let path = self.path(COMPOSE_FILE);
        let Some(text) = read_optional(&path)? else { return Ok(()) };
        match compose::with_program(&text, &engine::by_valid_name(image)?.name, script) {
            Some(text) => replace_file(&path, text, Access::Everyone),
            None => refuse(format!("{} does not describe one service. Correct it, or delete it", path.display())),
        }
    }
}

impl Driver for RollingContainer {
    fn status(&self) -> Result<ServiceStatus, HostError> {
        status_of(&self.name, self.record()?.map(|record| record.stopped))
    }

    fn stop(&self) -> Result<(), HostError> {
        let Some(present) = engine::container(&self.name)? else { return Ok(()) };
        self.remember(&present).and_then(|()| terminate(&present))
    }

    fn configure(&self, script: Option<&Path>, _: &Launch) -> Result<(), HostError> {
        self.prepare(script, &image_of(&self.description()?))
    }

    fn allow_start(&self, _: &Launch) -> Result<(), HostError> {
        let description = self.description()?;
        self.prepare(script_of(&description).as_deref(), &image_of(&description))
    }

    fn start(&self, _: &Launch) -> Result<(), HostError> {
        start(&self.name)
    }

    fn view(&self) -> ServiceView {
        let changed_files = Some(self.path(COMPOSE_FILE)).filter(|path| path.exists()).into_iter().collect();
        ServiceView { name: format!("the Docker container {}", self.name), changed_files, notes: Vec::new() }
    }

    /// It has a properties file only if the host has that at the same path, in the node's directory.
    fn launch(&self, process: &NodeProcess) -> Result<Launch, HostError> {
        let (container, Examined { mut launch, .. }) = (self.description()?, capture::examine(process)?);
        let is_shared = |file: &PathBuf| {
            script_of(&container).is_some()
                && !process.command_line.reads_environment
                && file.parent() == Some(&self.assignment.files_dir())
                && !file.is_symlink()
        };
        launch.properties_file = launch.properties_file.filter(is_shared);
        keep_script_variables(&mut launch.environment, &container, process.command_line.is_java);
        Ok(launch)
    }

    fn perform(&self, job: Job) -> Result<TaskOutput, HostError> {
        checks::perform(self, &job)
    }

    fn images(&self) -> Option<&dyn Images> {
        Some(self)
    }
}

impl Images for RollingContainer {
    fn program(&self, process: &NodeProcess, launch: &Launch) -> Result<Program, HostError> {
        if process.command_line.is_java {
            return Ok(Program::ApacheKafka(capture::examine(process)?.apache_version));
        }
        let (user, binary) = (format!("--user={}:{}", launch.uid, launch.gid), binary_of(process)?);
        programs::of_version(&docker(&["exec", &user, &self.name, &binary, "--version"])?, Path::new(&binary))
    }

    fn is_outdated(&self) -> Result<bool, HostError> {
        // --back must work without the new image.
        let new = self.kedge_image().ok().map(engine::image).transpose()?.flatten().unwrap_or_default();
        Ok(new["Id"] != self.description()?["Image"])
    }

    fn new_image(&self, runs_java: bool) -> Result<Image, HostError> {
        let name = match &self.kafka_4_image {
            Some(name) if runs_java => name,
            _ => self.kedge_image()?,
        };
        Ok(Image { name: name.to_owned(), id: text(&engine::pulled_image(name)?["Id"]).to_owned() })
    }

    fn check_has(&self, image: &Image) -> Result<(), HostError> {
        engine::by_valid_name(image).map(drop)
    }

    fn configure_with(&self, script: Option<&Path>, image: &Image) -> Result<(), HostError> {
        self.prepare(script, image)?;
        script.map_or(Ok(()), |script| self.update_override(script, image))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_script_gets_no_variable_of_the_image_and_no_copy_of_a_secret() {
        let container = json!({"Config": {"Env": ["LANG=C", "SECRET=a", "KAFKA_OPTS=b", "LEVEL=info"]}});
        let process = [("LANG", "C"), ("SECRET", "a"), ("KAFKA_OPTS", "b"), ("LEVEL", "debug"), ("JAVA_HOME", "/j")];
        let mut variables = process.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        keep_script_variables(&mut variables, &container, true);
        assert_eq!(variables.keys().collect::<Vec<_>>(), ["KAFKA_OPTS", "LEVEL"]);
    }
}
