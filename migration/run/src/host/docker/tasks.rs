//! Performs a node's tasks in temporary containers, which have the volumes, the networks and the user of the node's own.

use std::path::Path;

use kedge_plan::{steps::Setup, world::Failure};
use serde_json::Value;

use super::{
    engine,
    spec::{self, Program},
};
use crate::{
    child::Output,
    host::{HostError, json, refuse, script},
    inventory::KEDGE_IN_IMAGE,
    kafka_4_image,
    protocol::{JavaNeeds, Job, Request, Task, TaskOutput, VERSION, parse_response},
    tasks::apache::parse_feature_levels,
};

pub(super) struct Tasks<'a> {
    pub job: &'a Job,
    /// The node's container, and the variables of its image.
    pub container: &'a Value,
    pub image_variables: &'a Value,
    /// The host's directory that stands for the node's. None if the container's own mounts suffice.
    pub dir: Option<&'a Path>,
    pub kedge_image: &'a str,
    pub kafka_4_image: Option<&'a str>,
}

fn refused(failure: impl ToString) -> HostError {
    HostError::Refused(failure.to_string())
}

impl Tasks<'_> {
    pub(super) fn run_in(&self, image: &str, command: &[&str], input: String) -> Result<Output, HostError> {
        let Job { assignment, launch, setup, .. } = self.job;
        let node_dir = assignment.node_dir();
        let node_dir = self.dir.map(|dir| (node_dir.as_path(), dir));
        let program = Program { image, image_variables: self.image_variables, launch, node_dir };
        let own = match image == self.kedge_image {
            true => script::environment(assignment, launch, Setup::Migration),
            false => ["JMX_PORT", "KAFKA_JMX_OPTS"].map(|name| (name.to_owned(), String::new())).into(),
        };
        let mut spec =
            spec::task(self.container, &program, command, own.iter().map(|(name, value)| format!("{name}={value}")));
        if *setup >= Setup::KedgeKraft || assignment.rolling.is_some() {
            // ZooKeeper's container may be gone.
            spec["HostConfig"]["Links"] = Value::Null;
        }
        engine::run(&spec, input)
    }

    fn ask_kafka_4<T>(
        &self,
        ask: impl FnOnce(&kafka_4_image::Shell<'_>, &str) -> Result<T, Failure>,
    ) -> Result<T, HostError> {
        let Some(image) = self.kafka_4_image else { return refuse("the inventory has no kafka4.image") };
        let shell = |script: &str, arguments: &[&str]| {
            let output = self.run_in(image, &[&["/bin/sh", "-c", script, "sh"], arguments].concat(), String::new());
            output.map(|output| output.text()).map_err(|error| Failure::Failed(error.to_string()))
        };
        ask(&shell, &self.job.assignment.host.kafka_4_home.to_string_lossy()).map_err(refused)
    }

    fn ask_kedge(&self) -> Result<TaskOutput, HostError> {
        let request = json(Request::Perform(Box::new(Job { anchor: None, ..self.job.clone() }))).to_string();
        let output = self.run_in(self.kedge_image, &[KEDGE_IN_IMAGE, "migrate", "host"], request)?;
        match output.stdout.lines().find_map(parse_response) {
            Some(response) => response.map_err(HostError::Refused),
            None => refuse(format!("kedge.image cannot run Kedge: {}", output.stderr.trim())),
        }
    }

    /// Pulls the images that are missing. `kedge` is the binary in Kedge's.
    pub(super) fn check_images(&self, kedge: &str) -> Result<(), HostError> {
        for name in [self.kedge_image].into_iter().chain(self.kafka_4_image) {
            if let Some(path) = spec::hiding_volume(self.container, &engine::pulled_image(name)?) {
                return refuse(format!(
                    "the image {name} has a volume at {path}, which would hide the container's files there. Mount that path itself"
                ));
            }
        }
        let version = self.run_in(self.kedge_image, &[kedge, "--version"], String::new())?.text();
        match version.split_whitespace().any(|word| word == VERSION) {
            true => Ok(()),
            false => refuse(format!("kedge.image must have Kedge {VERSION}, but its version is: {version}")),
        }
    }

    fn check(&self) -> Result<TaskOutput, HostError> {
        self.check_images(KEDGE_IN_IMAGE)?;
        let mut output = self.ask_kedge()?;
        if let Some(image) = self.kafka_4_image {
            let version = self.ask_kafka_4(|shell, home| kafka_4_image::check(shell, home, &output.java))?;
            output.service.notes.push(format!("{image} is Apache Kafka {version}, and its JVM starts."));
            output.kafka_4_release = Some(version);
        }
        Ok(output)
    }

    pub(super) fn perform(&self) -> Result<TaskOutput, HostError> {
        let text = match self.job.task {
            Task::Check(_) => return self.check(),
            Task::ReadVersion => {
                self.ask_kafka_4(|shell, home| kafka_4_image::check(shell, home, &JavaNeeds::default()))?
            }
            Task::ListFeatures => {
                parse_feature_levels(&self.ask_kafka_4(kafka_4_image::version_mapping)?).map_err(refused)?.join("\n")
            }
            _ => return self.ask_kedge(),
        };
        Ok(TaskOutput { text, ..TaskOutput::default() })
    }
}
