//! A rolling operation on the volume of a pod that `kedge migrate run` has migrated.
//!
//! A pod cannot be entered while it is stopped, or when it fails to start. So [`RollingPod::stage`] writes a *switch* for each
//! of the two setups in advance. The pod's launcher runs one of them before the start script, which makes the changes that a
//! host gets between the stop and the start. A switch takes effect only once, so later edits of the operator stay.

use std::{
    fs,
    path::{Path, PathBuf},
};

use kedge_files::names::run::{APACHE_4_FILE, LAST_SWITCH_FILE, SWITCHES_DIR};
use kedge_plan::{
    rolling::{Change, Program},
    steps::{Setup, Target},
};
use kedge_report::view::quoted;
use rustix::process::geteuid;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Baseline, programs::Starts, real_file, settings};
use crate::{
    host::{
        HostError,
        files::{Access, read_optional, remove_file, replace_file},
        json,
        pod::find_broker,
        refuse, script,
    },
    kubernetes::installation::path_of_version,
    protocol::{Assignment, BINARY_VARIABLE, Launch, PodFacts, Request, ServiceView, Volume, switch_name},
};

/// It may contain passwords.
#[derive(Serialize, Deserialize)]
struct Switch {
    /// That of its own script.
    path: PathBuf,
    edit: Edit,
}

#[derive(Serialize, Deserialize)]
enum Edit {
    Entries {
        file: PathBuf,
        entries: settings::Entries,
    },
    /// In those of the scripts that start `from`. They include the ones that the migration has yet to use.
    Binary {
        scripts: Vec<PathBuf>,
        from: PathBuf,
        to: PathBuf,
    },
    Script {
        path: PathBuf,
        text: String,
    },
}

/// Runs a switch, unless it is the one that has run last.
pub(in crate::host) fn switch(switch: Value) -> Result<(), HostError> {
    let Ok(Switch { path, edit }) = serde_json::from_value(switch) else { return refuse("its switch is damaged") };
    let (last, name) = (path.with_file_name(LAST_SWITCH_FILE), path.file_name().unwrap_or_default().to_string_lossy());
    if read_optional(&last)?.is_some_and(|last| last == name) {
        return Ok(());
    }
    // The other switch has to run even if this one is interrupted.
    replace_file(&last, format!("{name} has begun"), Access::Private)?;
    match edit {
        Edit::Entries { file, entries } => {
            settings::replace(&Launch { uid: geteuid().as_raw(), ..Launch::default() }, &file, &entries)?;
        }
        Edit::Binary { scripts, from, to } => {
            for path in scripts {
                let edited = read_optional(&path)?.and_then(|text| script::with_word_replaced(&text, &from, &to));
                edited.iter().try_for_each(|text| replace_file(&path, text, Access::Private))?;
            }
        }
        Edit::Script { path, text } => replace_file(&path, text, Access::Private)?,
    }
    replace_file(&last, name.as_bytes(), Access::Private)
}

/// A running node.
pub(in crate::host) struct RollingPod {
    assignment: Assignment,
    /// With the file and the overrides of the running process.
    pub launch: Launch,
    baseline: Baseline,
}

impl RollingPod {
    /// `saved` is the launch that the migration has saved, and `script` the setup whose script the launcher starts.
    pub(in crate::host) fn find(
        assignment: &Assignment,
        saved: Launch,
        script: Setup,
    ) -> Result<RollingPod, HostError> {
        let Some(process) = find_broker()? else { return refuse("its container has no running broker") };
        let Some(file) = process.properties_file() else { return refuse("its process has no properties file") };
        let mut launch =
            Launch { properties_file: Some(file), overrides: process.command_line.overrides.clone(), ..saved };
        launch.properties_file = real_file(&launch)?;
        let path = script::path(assignment, script).expect("every pod has been migrated");
        let text = fs::read_to_string(&path).map_err(HostError::at(&path))?;
        let program = assignment.program().expect("the procedure has one for each node").clone();
        let version = if let Program::Kedge(version) = &program { version.split(' ').next() } else { None };
        let words = vec![path_of_version(&assignment.node_dir(), version.unwrap_or_default()).display().to_string()];
        let change = assignment.change().expect("it is a rolling operation");
        let baseline = Baseline::new(change, &launch, process.id(), program, words, Some((path, text)))?;
        Ok(RollingPod { assignment: assignment.clone(), launch, baseline })
    }

    fn change(&self) -> &Change {
        self.assignment.change().expect("it is a rolling operation")
    }

    fn script(&self) -> &(PathBuf, String) {
        self.baseline.script.as_ref().expect("every pod has one")
    }

    fn dir(&self) -> PathBuf {
        self.assignment.node_dir().join(SWITCHES_DIR)
    }

    /// Whether a switch of this operation has run.
    fn is_switched(&self) -> Result<bool, HostError> {
        Ok(read_optional(&self.dir().join(LAST_SWITCH_FILE))?
            .is_some_and(|it| it.starts_with(&self.assignment.plan_id)))
    }

    /// Refuses a pod to which the change cannot be applied, and says what will change. It writes nothing.
    pub(in crate::host) fn review(&self, facts: &PodFacts, view: &mut ServiceView) -> Result<(), HostError> {
        let ((path, text), copy, file) = (self.script(), Path::new(&self.baseline.words[0]), &self.baseline.file);
        let needs_copy = matches!(self.change(), Change::Upgrade | Change::Move { to: Target::Apache4 });
        if needs_copy && !self.is_switched()? && !(copy.exists() && script::starts_with_file(text, copy)) {
            return refuse(format!(
                "it runs {}, but could not return to that in another image. The last exec of {} must start {}",
                self.baseline.program,
                path.display(),
                copy.display()
            ));
        }
        let new_script = script::path(&self.assignment, Setup::Changed);
        match self.change() {
            Change::Restart { .. } => {}
            Change::Configure { .. } if facts.volume_of(file) != Volume::Persistent => {
                return refuse(format!(
                    "{} is not on its volume claim. Change that file at its source, and run kedge rolling restart",
                    file.display()
                ));
            }
            // A pod cannot be checked between its stop and its start, so `--back` could drop a directory with replicas.
            Change::Configure { .. } if settings::has_log_dirs(&self.baseline.entries) => {
                return refuse("the log directories of a pod cannot be changed with this command");
            }
            Change::Configure { .. } => {
                settings::check_can_replace(&self.launch, file)?;
                view.changed_files.push(file.clone());
            }
            Change::Upgrade => view.changed_files.push(path.clone()),
            Change::Move { to: Target::Kedge } => view.changed_files.extend(new_script),
            Change::Move { .. } => {
                view.changed_files.extend(new_script.into_iter().chain([self.assignment.file(APACHE_4_FILE).into()]));
            }
        }
        Ok(())
    }

    fn edit(&self, setup: Setup) -> Result<Option<Edit>, HostError> {
        let RollingPod { assignment, launch, baseline } = self;
        let (change, is_changed) = (self.change(), setup == Setup::Changed);
        Ok(Some(match change {
            Change::Restart { .. } => return Ok(None),
            Change::Configure { .. } => {
                let entries =
                    if is_changed { settings::wanted(change, &assignment.settings) } else { baseline.entries.clone() };
                Edit::Entries { file: baseline.file.clone(), entries }
            }
            Change::Upgrade => {
                let setups = [Setup::Migration, Setup::KedgeKraft, Setup::Changed];
                let (old, new) = (PathBuf::from(&baseline.words[0]), assignment.host.kedge.clone());
                let (from, to) = if is_changed { (old, new) } else { (new, old) };
                Edit::Binary {
                    scripts: setups.iter().filter_map(|it| script::path(assignment, *it)).collect(),
                    from,
                    to,
                }
            }
            // The launcher starts the same script in both setups.
            Change::Move { .. } => {
                let start =
                    Starts { assignment, change, baseline, launch, own_program: None, images: None }.choose(setup)?;
                let path = script::path(assignment, Setup::Changed).expect("it is not the original setup");
                Edit::Script { path, text: start.text.unwrap_or_else(|| self.script().1.clone()) }
            }
        }))
    }

    /// Writes the switches. Once one has run, the node no longer tells what it had before, so only new values are taken.
    pub(in crate::host) fn stage(&self) -> Result<(), HostError> {
        let setups: &[Setup] = match (self.is_switched()?, self.change()) {
            (false, _) => &[Setup::Original, Setup::Changed],
            (true, Change::Configure { .. }) => &[Setup::Changed],
            (true, _) => &[],
        };
        let id = &self.assignment.plan_id;
        for &setup in setups {
            let Some(edit) = self.edit(setup)? else { continue };
            let path = self.dir().join(switch_name(id, setup));
            let request = json(Request::SwitchPod(json(Switch { path: path.clone(), edit })));
            replace_file(&request_file(&path), format!("{request}\n"), Access::Private)?;
            replace_file(&path, switch_script(&self.assignment.host.kedge, &request_file(&path)), Access::Private)?;
        }
        // Those of earlier operations have run, and may have former passwords. A script must not outlast its request.
        let names =
            self.dir().read_dir().into_iter().flatten().filter_map(|it| it.ok()?.file_name().into_string().ok());
        let mut earlier: Vec<String> = names.filter(|it| it != LAST_SWITCH_FILE && !it.starts_with(id)).collect();
        earlier.sort_by_key(|name| !name.ends_with(".sh"));
        earlier.iter().try_for_each(|name| remove_file(&self.dir().join(name)))
    }

    /// The entries that `--back` gives the properties file.
    pub(in crate::host) fn former_entries(&self) -> Result<settings::Entries, HostError> {
        let path = request_file(&self.dir().join(switch_name(&self.assignment.plan_id, Setup::Original)));
        let switch = match read_optional(&path)?.and_then(|text| serde_json::from_str(&text).ok()) {
            Some(Request::SwitchPod(switch)) => serde_json::from_value(switch).ok(),
            _ => None,
        };
        match switch {
            Some(Switch { edit: Edit::Entries { entries, .. }, .. }) => Ok(entries),
            Some(_) => Ok(settings::Entries::new()),
            None => refuse(format!("{} is missing or damaged, so it cannot go back", path.display())),
        }
    }
}

/// The file with the request that a switch sends.
fn request_file(switch: &Path) -> PathBuf {
    switch.with_extension("json")
}

fn switch_script(kedge: &Path, request: &Path) -> String {
    let [kedge, request] = [kedge, request].map(|path| quoted(&path.to_string_lossy()));
    format!(
        "# Prepares the volume before the node starts. Written by kedge rolling.\n\
         answer=$({BINARY_VARIABLE}= {kedge} migrate host <{request})\n\
         case $answer in *'{{\"Ok\":'*) ;; *) echo \"$0 has failed: $answer\"; exit 1 ;; esac\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_switch_runs_once_and_its_reverse_keeps_later_edits() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("server.properties");
        let run = |setup, line: &[u8]| {
            let edit = Edit::Entries { file: file.clone(), entries: [("a".to_owned(), Some(line.to_vec()))].into() };
            switch(json(Switch { path: dir.path().join(switch_name("id", setup)), edit })).unwrap();
            fs::read_to_string(&file).unwrap().replace("process.roles=broker\n", "")
        };
        fs::write(&file, "process.roles=broker\na = 1\n").unwrap();
        assert_eq!(run(Setup::Changed, b"a=2"), "a=2\n");
        fs::write(&file, "process.roles=broker\na=3\nb=1\n").unwrap();
        assert_eq!(run(Setup::Changed, b"a=2"), "a=3\nb=1\n");
        assert_eq!(run(Setup::Original, b"a = 1"), "a = 1\nb=1\n");
        assert_eq!(run(Setup::Changed, b"a=2"), "a=2\nb=1\n");
    }

    #[test]
    fn an_upgrade_edits_only_the_scripts_that_start_the_former_copy() {
        let dir = tempfile::tempdir().unwrap();
        let scripts = ["kedge.sh", "apache.sh", "missing.sh"].map(|name| dir.path().join(name));
        fs::write(&scripts[0], "export A=1\nexec /old server /file\n").unwrap();
        fs::write(&scripts[1], "export A=1\nexec java /file\n").unwrap();
        let edit = Edit::Binary { scripts: scripts.to_vec(), from: "/old".into(), to: "/new".into() };
        switch(json(Switch { path: dir.path().join(switch_name("id", Setup::Changed)), edit })).unwrap();
        let texts = scripts.map(|path| read_optional(&path).unwrap().unwrap_or_default());
        assert_eq!(texts, ["export A=1\nexec /new server /file\n", "export A=1\nexec java /file\n", ""]);
    }
}
