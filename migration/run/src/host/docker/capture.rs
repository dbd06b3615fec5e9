//! Reads a broker's settings from its container. Every image writes them at each start, from variables of its own design, so only the
//! running process tells what they are.

use std::{collections::BTreeMap, path::Path, process::Command};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kedge_config::Properties;
use serde::de::DeserializeOwned;

use crate::{
    host::{
        HostError,
        files::{Access, replace_file},
        pod,
        process::NodeProcess,
        refuse,
        saved_files::SavedFiles,
        saved_settings, script, service_user,
    },
    protocol::{Capture, Captured, Examined, Request},
};

/// Sends a request to a copy of this process, which may then enter a container.
pub(super) fn ask_copy<T: DeserializeOwned>(request: &Request) -> Result<T, HostError> {
    let own = std::env::current_exe().map_err(HostError::at(Path::new("/proc/self/exe")))?;
    service_user::call(Command::new(own), request)
}

/// Changes the root directory of this process for good. A link in the container then cannot lead to a file of the host.
fn enter(pid: u32) -> Result<NodeProcess, HostError> {
    let root = format!("/proc/{pid}/root");
    let entered = rustix::process::chroot(&root).and_then(|()| rustix::process::chdir("/"));
    entered.map_err(|error| HostError::File(root.into(), error.into()))?;
    pod::find_broker()?.map_or_else(|| refuse("its container has no running broker"), Ok)
}

pub(super) fn examine(process: &NodeProcess) -> Result<Examined, HostError> {
    ask_copy(&Request::Examine(process.id().pid))
}

/// The copy's part of [`examine`].
pub(in crate::host) fn examine_in_container(pid: u32) -> Result<Examined, HostError> {
    let launch = enter(pid)?.launch_as_it_is()?;
    Ok(Examined { apache_version: launch.libraries_dir.as_deref().and_then(script::version_of_libraries), launch })
}

/// Changes the root directory and the user of this process for good.
pub(in crate::host) fn in_container(Capture { pid, facts, dir }: &Capture) -> Result<Captured, HostError> {
    let launch = enter(*pid)?.launch()?;
    service_user::become_user(&launch)?;
    let (mut saved, mut warnings) = (SavedFiles::new(facts, dir.clone()), Vec::new());
    let mut launch = saved_settings::save(launch, facts, &mut saved, &mut warnings)?;
    // That is a volume of a pod. Here, the default in the node's directory suits.
    launch.environment.remove("LOG_DIR");
    let file = launch
        .properties_file
        .as_ref()
        .and_then(|path| Properties::from_bytes(&saved.files[path]).ok())
        .unwrap_or_default();
    let listener = file.get("listeners").and_then(|it| it.split(',').next()?.rsplit(':').next());
    let port = listener.or(file.get("port")).unwrap_or("9092").trim().parse().ok();
    warnings.extend(saved.warning());
    let originals = saved.originals().map(Into::into).collect();
    let files: BTreeMap<_, _> =
        saved.files.into_iter().map(|(path, content)| (path, STANDARD.encode(content))).collect();
    Ok(Captured { launch, files, originals, port, warnings })
}

/// Writes the copies that belong in `node_dir` below `target`.
pub(super) fn write_files(captured: &Captured, node_dir: &Path, target: &Path) -> Result<(), HostError> {
    for (path, content) in &captured.files {
        let parts = path.strip_prefix(node_dir).ok().zip(STANDARD.decode(content).ok());
        let Some((name, content)) = parts else { return refuse("the copies of its files cannot be read") };
        replace_file(&target.join(name), content, Access::User(captured.launch.uid))?;
    }
    Ok(())
}
