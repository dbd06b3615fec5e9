//! The driver that calls the operator's own program. `docs/run.md` describes its arguments.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use kedge_metadata_state::BrokerId;

use super::{
    HostError, refuse,
    service::{CALL_TIMEOUT, Driver, ServiceStatus},
};
use crate::{
    child,
    protocol::{Launch, ServiceView},
};

pub(super) struct Hook {
    pub program: PathBuf,
    pub node_id: BrokerId,
}

impl Hook {
    fn call(&self, verb: &str, script: Option<&Path>) -> Result<String, HostError> {
        Ok(child::stdout(
            Command::new(&self.program).arg(verb).arg(self.node_id.to_string()).args(script),
            CALL_TIMEOUT,
        )?)
    }
}

impl Driver for Hook {
    fn status(&self) -> Result<ServiceStatus, HostError> {
        let output = self.call("status", None)?;
        let value = |prefix: &str| output.lines().find_map(|line| line.strip_prefix(prefix)).map(str::trim);
        let pids = value("pid=").and_then(|pids| pids.split_whitespace().map(|pid| pid.parse().ok()).collect());
        let Some((pids, script)) = pids.zip(value("script=")) else {
            return refuse(format!("{} status must print the lines pid= and script=", self.program.display()));
        };
        Ok(ServiceStatus { pids, is_changing: false, script: (!script.is_empty()).then(|| script.into()), image: None })
    }

    fn stop(&self) -> Result<(), HostError> {
        self.call("stop", None).map(drop)
    }

    fn configure(&self, script: Option<&Path>, _: &Launch) -> Result<(), HostError> {
        self.call("configure", script).map(drop)
    }

    fn start(&self, _: &Launch) -> Result<(), HostError> {
        self.call("start", None).map(drop)
    }

    fn view(&self) -> ServiceView {
        ServiceView { name: format!("the hook {}", self.program.display()), ..ServiceView::default() }
    }
}
