//! Frees a broker's unit from ZooKeeper.
//!
//! A drop-in cannot remove a dependency, so each file that has one is replaced by an edited copy in `/etc/systemd/system`. If the file
//! itself is there, it is kept under another name, which systemd ignores.

use std::{
    fs,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use kedge_config::host_and_port;
use kedge_files::names::run::REPLACED_UNIT_SUFFIX;

use super::{
    Systemd, UNITS,
    dependencies::{Tie, ties_to_zookeeper},
    unit::Unit,
    unit_file::{REMAINING_COMMANDS, Setting, ZooKeeper},
};
use crate::host::{
    HostError,
    files::{Access, read_optional, remove_file, replace_file, sync_parent},
    references,
};

const HEADER: &str = "# kedge migrate run has removed what needed ZooKeeper.\n";
const DEFAULT_PORT: u16 = 2181;

fn original_of(path: &Path) -> PathBuf {
    PathBuf::from(format!("{}{REPLACED_UNIT_SUFFIX}", path.display()))
}

fn recognize(ties: &[Tie], connect: &str) -> ZooKeeper {
    let servers = connect.split('/').next().unwrap_or_default().split(',');
    ZooKeeper {
        units: ties.iter().flat_map(|tie| tie.zookeeper.list("Names")).collect(),
        ports: servers.map(|it| host_and_port(it.trim()).map_or(DEFAULT_PORT, |(_, port)| port).to_string()).collect(),
    }
}

/// What a unit needs of ZooKeeper, in words.
#[derive(Default)]
pub(in crate::host) struct Needs {
    /// The clean-up removes these.
    pub removable: Vec<String>,
    /// These are left to the operator.
    pub others: Vec<String>,
}

impl Systemd {
    pub(in crate::host) fn needs_of_zookeeper(&self, connect: &str) -> Result<Needs, HostError> {
        let (name, mut needs) = (&self.unit, Needs::default());
        let ties = ties_to_zookeeper(name)?;
        for Tie { zookeeper, named_by, stops_node } in &ties {
            let id = zookeeper.get("Id");
            match (named_by == name, stops_node) {
                (true, true) => needs.removable.push(format!("{name} stops with {id}, and does not start without it")),
                (true, false) => needs.removable.push(format!("{name} starts {id}")),
                (false, _) if ties.iter().any(|tie| tie.zookeeper.get("Id") == named_by) => {}
                (false, _) => needs.others.push(format!("{name} stops with {id}, which {named_by} depends on")),
            }
        }
        let zookeeper = recognize(&ties, connect);
        let is_in_script = |setting: &Setting| {
            REMAINING_COMMANDS.contains(&setting.key.as_str())
                && zookeeper.is_named_in(&references::scripts_in(&setting.value, Path::new("/")))
        };
        for setting in Unit::read(name)?.settings()? {
            let subject = format!("{}={} in {name}", setting.key, setting.program());
            if zookeeper.is_needed_by(&setting) {
                needs.removable.push(format!("{subject} refers to ZooKeeper"));
            } else if is_in_script(&setting) {
                needs.others.push(format!("{subject} runs a script that refers to ZooKeeper"));
            }
        }
        Ok(needs)
    }

    /// systemd reads the result at its next reload.
    pub(in crate::host) fn remove_zookeeper(&self, connect: &str) -> Result<(), HostError> {
        let zookeeper = recognize(&ties_to_zookeeper(&self.unit)?, connect);
        let unit = Unit::read(&self.unit)?;
        for (source, text) in unit.files()? {
            let edited = zookeeper.removed_from(&text);
            if edited == text {
                continue;
            }
            let path = match source.file_name().filter(|_| source != Path::new(unit.get("FragmentPath"))) {
                Some(name) => self.drop_in(UNITS, &name.to_string_lossy()),
                None => Path::new(UNITS).join(&self.unit),
            };
            if read_optional(&path)?.is_some_and(|text| !text.starts_with(HEADER)) {
                remove_file(&original_of(&path))?;
                fs::hard_link(&path, original_of(&path)).map_err(HostError::at(&path))?;
            }
            // A unit may have passwords in its variables.
            let is_public = source.metadata().map_err(HostError::at(&source))?.mode() & 0o004 != 0;
            let access = if is_public { Access::Everyone } else { Access::Private };
            replace_file(&path, format!("{HEADER}{}", edited.trim_start_matches(HEADER)), access)?;
        }
        let links = ["requires", "wants", "upholds"].map(|kind| Path::new(UNITS).join(format!("{}.{kind}", self.unit)));
        let links = links.iter().flat_map(|dir| zookeeper.units.iter().map(|name| dir.join(name)));
        links.filter(|link| link.is_symlink()).try_for_each(|link| remove_file(&link))
    }

    /// The files that [`Systemd::remove_zookeeper`] has written.
    fn edited_files(&self) -> Result<Vec<PathBuf>, HostError> {
        let drop_ins = self.drop_in(UNITS, "").read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
        let mut edited = Vec::new();
        for path in drop_ins.chain([Path::new(UNITS).join(&self.unit)]).filter(|path| path.is_file()) {
            edited.extend(read_optional(&path)?.filter(|text| text.starts_with(HEADER)).map(|_| path));
        }
        Ok(edited)
    }

    /// The originals of those files, where they had the same path.
    pub(in crate::host) fn original_files(&self) -> Result<Vec<PathBuf>, HostError> {
        let originals = self.edited_files()?.into_iter().map(|path| original_of(&path));
        Ok(originals.filter(|path| path.symlink_metadata().is_ok()).collect())
    }

    pub(in crate::host) fn restore_zookeeper(&self) -> Result<(), HostError> {
        for path in self.edited_files()? {
            let renamed = kedge_files::optional(fs::rename(original_of(&path), &path)).map_err(HostError::at(&path))?;
            match renamed {
                Some(()) => sync_parent(&path).map_err(HostError::at(&path))?,
                None => remove_file(&path)?,
            }
        }
        Ok(())
    }
}
