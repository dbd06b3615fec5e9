//! What a driver has to do for one node's service.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use kedge_plan::rolling::Program;
use serde::{Deserialize, Serialize};

use super::{HostError, process::NodeProcess, service_user, systemd::Systemd};
use crate::protocol::{Job, Launch, Leftovers, ServiceView, TaskOutput};

/// For a call of systemctl or of a hook. Neither waits for the node.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Default)]
pub(super) struct ServiceStatus {
    pub pids: Vec<u32>,
    /// A start or a stop is pending, even if there is no process.
    pub is_changing: bool,
    /// The script that the service is configured to start. None if it has its original command.
    pub script: Option<PathBuf>,
    /// That of its container.
    pub image: Option<Image>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Image {
    /// It may stand for another image by now.
    pub name: String,
    pub id: String,
}

/// What a rolling operation needs from a driver whose programs come from images, and must not run on the host.
pub(super) trait Images {
    fn program(&self, process: &NodeProcess, launch: &Launch) -> Result<Program, HostError>;
    /// Whether the service has another image than the inventory's of Kedge.
    fn is_outdated(&self) -> Result<bool, HostError>;
    /// The inventory's image of Apache Kafka 4, or of Kedge.
    fn new_image(&self, runs_java: bool) -> Result<Image, HostError>;
    /// Refuses an image that is no longer on the host.
    fn check_has(&self, image: &Image) -> Result<(), HostError>;
    /// As [`Driver::configure`], with this image.
    fn configure_with(&self, script: Option<&Path>, image: &Image) -> Result<(), HostError>;
}

pub(super) trait Driver {
    fn status(&self) -> Result<ServiceStatus, HostError>;
    /// Sends SIGTERM once, and keeps the service from restarting the process or killing it.
    fn stop(&self) -> Result<(), HostError>;
    /// Makes the service start this script from now on, also after a reboot. None restores the original.
    fn configure(&self, script: Option<&Path>, launch: &Launch) -> Result<(), HostError>;
    /// Ends what [`Driver::stop`] has done to keep the service from starting, and leaves its command as it is.
    fn allow_start(&self, _: &Launch) -> Result<(), HostError> {
        Ok(())
    }
    /// Refuses a service in which [`Driver::configure`] would overwrite a command of the operator's.
    fn check_can_configure(&self) -> Result<(), HostError> {
        self.unit().map_or(Ok(()), Systemd::check_owns_file)
    }
    /// Called only when the service has no process.
    fn start(&self, launch: &Launch) -> Result<(), HostError>;
    /// For the preview.
    fn view(&self) -> ServiceView;

    /// How the new programs are launched, given the original process.
    fn launch(&self, process: &NodeProcess) -> Result<Launch, HostError> {
        process.launch()
    }

    fn perform(&self, job: Job) -> Result<TaskOutput, HostError> {
        service_user::perform(job)
    }

    /// Adds what the driver leaves behind, besides the files of the host.
    fn add_leftovers(&self, _: &mut Leftovers) -> Result<(), HostError> {
        Ok(())
    }

    /// None if the programs are installed on the host.
    fn images(&self) -> Option<&dyn Images> {
        None
    }

    /// The unit in which the new programs run.
    fn unit(&self) -> Option<&Systemd> {
        None
    }

    /// What the operator has to do, so that a reboot starts the right program and no other.
    fn boot_warnings(&self, _: &Launch) -> Result<Vec<String>, HostError> {
        Ok(Vec::new())
    }
}
