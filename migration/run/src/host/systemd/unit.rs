//! What systemd and its files say about a unit.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    process::Command,
};

use kedge_files::names::run::{DROP_IN, STOP_DROP_IN};

use super::unit_file::{self, Setting};
use crate::{
    child,
    host::{HostError, files::read_optional, service::CALL_TIMEOUT},
};

/// A version of systemd leaves out those that it does not know.
const PROPERTIES: &str = "--property=Id,Names,LoadState,ActiveState,SubState,Job,ControlGroup,FragmentPath,DropInPaths,SourcePath,\
    ExecStart,NeedDaemonReload,UnitFileState,RefuseManualStart,RefuseManualStop,Requires,Requisite,BindsTo,PartOf,StopPropagatedFrom,\
    Wants,Upholds,RequiredBy,RequisiteOf,BoundBy,ConsistsOf,PropagatesStopTo";

pub(super) fn systemctl(arguments: &[&str]) -> Result<String, HostError> {
    Ok(child::stdout(Command::new("systemctl").args(arguments), CALL_TIMEOUT)?)
}

pub(super) struct Unit(BTreeMap<String, String>);

impl Unit {
    pub(super) fn read(name: &str) -> Result<Unit, HostError> {
        let output = systemctl(&["show", PROPERTIES, "--", name])?;
        let properties = output.lines().filter_map(|line| line.split_once('='));
        Ok(Unit(properties.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()))
    }

    pub(super) fn get(&self, key: &str) -> &str {
        self.0.get(key).map_or("", String::as_str)
    }

    /// systemd quotes a name that has a backslash.
    pub(super) fn list(&self, key: &str) -> impl Iterator<Item = String> {
        self.get(key).split_whitespace().map(|word| word.trim_matches('"').replace(r"\\", r"\"))
    }

    pub(super) fn is_active(&self) -> bool {
        matches!(self.get("ActiveState"), "active" | "activating" | "reloading")
    }

    /// The path and the text of its file and of its drop-ins, in the order in which they apply, without those of Kedge.
    pub(super) fn files(&self) -> Result<Vec<(PathBuf, String)>, HostError> {
        let paths = [self.get("FragmentPath").to_owned()].into_iter().chain(self.list("DropInPaths"));
        let is_own = |path: &Path| path.ends_with(DROP_IN) || path.ends_with(STOP_DROP_IN);
        let paths = paths.filter(|path| !path.is_empty()).map(PathBuf::from).filter(|path| !is_own(path));
        paths.filter_map(|path| Some(read_optional(&path).transpose()?.map(|text| (path, text)))).collect()
    }

    /// The settings of those files that no later, empty one has cleared.
    pub(super) fn settings(&self) -> Result<Vec<Setting>, HostError> {
        let mut settings: Vec<Setting> = Vec::new();
        for setting in self.files()?.iter().flat_map(|(_, text)| unit_file::settings(text)) {
            match setting.value.is_empty() {
                true => settings.retain(|earlier| earlier.key != setting.key),
                false => settings.push(setting),
            }
        }
        Ok(settings)
    }
}
