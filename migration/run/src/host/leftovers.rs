//! Lists the files that a host no longer needs after the clean-up.
//!
//! Data, keystores and agents often lie inside the old installation. So only the parts of a distribution that hold its programs are
//! candidates, and never its whole directory. A candidate is listed only if nothing refers to it: not the node's script, file, unit or
//! dynamic configs, no file that those name, no other process, and no unit, init script or cron table. ZooKeeper does not count, because
//! the operator is told to stop it first.

use std::path::{Path, PathBuf};

use kedge_files::names::run::{
    KRAFT_3_FILE, KRAFT_FILE, MIGRATION_FILE, ORIGINAL_SCRIPT, PROTOCOL_FILE, SECRET_FILE, SELF_CONTAINED_FILE,
    UPGRADE_FILE,
};
use kedge_plan::steps::Setup;

use super::{
    HostError,
    processes::{self, ProcessInfo},
    references::{self, paths_in, text_of},
    script,
    systemd::Systemd,
};
use crate::protocol::{Assignment, Launch, Leftovers};

/// The scripts need the libraries, so these are kept or removed together.
const PROGRAM_DIRS: [&str; 4] = ["bin", "libs", "licenses", "site-docs"];

/// Something that refers to paths.
struct User {
    name: String,
    text: String,
    /// Each path that it names, and each directory on the way there, without symbolic links.
    paths: Vec<PathBuf>,
}

impl User {
    fn new(name: String, text: String, dir: &Path) -> User {
        let on_the_way = |path: PathBuf| path.ancestors().filter_map(|it| it.canonicalize().ok()).collect::<Vec<_>>();
        User { paths: paths_in(&text, dir).flat_map(on_the_way).collect(), name, text }
    }

    /// The text is searched too, because a path with blanks is not one word.
    fn refers_to(&self, path: &Path) -> bool {
        self.text.contains(path.to_string_lossy().as_ref())
            || self.paths.iter().any(|used| used.starts_with(path))
            || self.may_refer_indirectly(path)
    }

    /// As in `$KAFKA_HOME/bin`, or in `$DIR/bin` and `bin/NAME` beside the path of the installation.
    fn may_refer_indirectly(&self, path: &Path) -> bool {
        let Some(name) = PROGRAM_DIRS.iter().find(|name| path.ends_with(name)) else { return false };
        let names_home = path.parent().is_some_and(|home| self.paths.iter().any(|used| used == home));
        let is_use = |word: &str| match word.split_once(&format!("/{name}")) {
            Some((".", _)) => names_home,
            Some((variable, _)) if variable.contains('$') && !variable.contains("JAVA") => {
                names_home || variable.contains("KAFKA")
            }
            _ => names_home && word.starts_with(&format!("{name}/")),
        };
        self.text.split_whitespace().any(is_use)
    }
}

fn without_lines(text: &str, is_ignored: impl Fn(&str) -> bool) -> String {
    text.lines().filter(|line| !is_ignored(line)).flat_map(|line| [line, "\n"]).collect()
}

fn candidates(assignment: &Assignment, launch: &Launch) -> Vec<Vec<PathBuf>> {
    let home = launch.libraries_dir.as_deref().filter(|dir| dir.ends_with("libs")).and_then(Path::parent);
    let upgraded = assignment.setups.contains(&Setup::Upgraded).then_some(assignment.host.kafka_home.as_path());
    let in_use = script::apache_home(assignment, Setup::SelfContained).and_then(|home| home.canonicalize().ok());
    let unused = home.into_iter().chain(upgraded).filter(|home| home.canonicalize().ok() != in_use);
    let programs = unused.map(|home| PROGRAM_DIRS.map(|name| home.join(name)).to_vec());
    let setups = [
        Setup::Stopped,
        Setup::Upgraded,
        Setup::NewProtocol,
        Setup::Migration,
        Setup::KedgeKraft,
        Setup::Apache3,
        Setup::Apache4,
    ];
    let scripts = setups.into_iter().filter_map(|setup| script::path(assignment, setup));
    let files = [UPGRADE_FILE, PROTOCOL_FILE, MIGRATION_FILE, KRAFT_3_FILE, KRAFT_FILE, SECRET_FILE]
        .map(|name| assignment.files_dir().join(name));
    let copy = (!assignment.node.is_broker()).then(|| PathBuf::from(&assignment.node.broker_file));
    let singles = launch.properties_file.clone().or(copy.filter(|_| assignment.refers_to_broker_file())).into_iter();
    let singles = singles.chain(scripts).chain([assignment.node_dir().join(ORIGINAL_SCRIPT)]).chain(files);
    let groups = programs.chain(singles.map(|path| vec![path]));
    groups.map(|group| group.iter().filter_map(|path| path.canonicalize().ok()).collect()).collect()
}

fn users(
    assignment: &Assignment,
    launch: &Launch,
    unit: Option<&Systemd>,
    configs: &str,
) -> Result<Vec<User>, HostError> {
    let script = text_of(&script::path(assignment, Setup::SelfContained).expect("it is not the original setup"));
    let mut own = without_lines(&script, |line| line.starts_with("export PATH=") || line.starts_with("export SUDO_"));
    own += &text_of(&assignment.files_dir().join(SELF_CONTAINED_FILE));
    own += &unit.map(Systemd::remaining_settings).transpose()?.unwrap_or_default();
    own += configs;
    // A JAAS file names a keytab, and a script of the unit names programs.
    let named: String = paths_in(&own, &launch.working_dir).map(|path| text_of(&path)).collect();
    let named = without_lines(&named, |line| line.contains("kafka-server-start"));
    let mut users = vec![User::new("the node".to_owned(), own + &named, &launch.working_dir)];
    for process in ProcessInfo::read_all(&processes::all()?)?.iter().filter(|process| !process.is_zookeeper()) {
        let dir = processes::link(process.id.pid, "cwd").unwrap_or_default();
        let is_other = !process.words.is_empty() && !processes::is_in_container(process.id.pid);
        let text = format!("{}\n{}", process.words.join("\n"), dir.display());
        users.extend(is_other.then(|| User::new(process.name(), text, &dir)));
    }
    let replaced = unit.map(Systemd::own_files).transpose()?;
    for (path, text) in references::startup_files() {
        if !replaced.as_ref().is_some_and(|is_own| is_own(&path)) {
            let is_of_zookeeper =
                |line: &str| line.to_lowercase().contains("zookeeper") && !line.contains("kafka-server-start");
            let text = without_lines(&text, is_of_zookeeper);
            let scripts = without_lines(&references::scripts_in(&text, Path::new("/")), is_of_zookeeper);
            users.push(User::new(path.display().to_string(), text + &scripts, Path::new("/")));
        }
    }
    Ok(users)
}

/// `configs` has the brokers' dynamic configs.
pub(super) fn list(
    assignment: &Assignment,
    launch: &Launch,
    unit: Option<&Systemd>,
    configs: &str,
) -> Result<Leftovers, HostError> {
    let users = users(assignment, launch, unit, configs)?;
    let mut leftovers = Leftovers::default();
    for group in candidates(assignment, launch) {
        let used = group.iter().find_map(|path| Some((path, users.iter().find(|user| user.refers_to(path))?)));
        match used {
            Some((path, user)) => leftovers.kept.push(format!("{}, to which {} refers", path.display(), user.name)),
            None => leftovers.removable.extend(group.iter().map(|path| path.display().to_string())),
        }
    }
    let originals = unit.map(Systemd::original_files).transpose()?.unwrap_or_default();
    leftovers.removable.extend(originals.iter().map(|path| path.display().to_string()));
    Ok(leftovers)
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::symlink};

    use super::*;

    #[test]
    fn a_path_is_in_use_however_it_is_written() {
        let root = tempfile::tempdir().unwrap();
        let root = root.path().canonicalize().unwrap();
        let (libs, link) = (root.join("kafka 2.8/libs"), root.join("kafka"));
        fs::create_dir_all(&libs).unwrap();
        fs::create_dir(root.join("kafka 2.8/ssl")).unwrap();
        symlink(root.join("kafka 2.8"), &link).unwrap();
        let is_used = |text: String| User::new(String::new(), text, &link).refers_to(&libs);
        assert!(is_used(format!("-javaagent:{}/libs/agent.jar=7071:rules.yml", link.display())));
        assert!(is_used(format!("location={}/key.jks", libs.display())));
        assert!(is_used("CLASSPATH='a.jar:libs/*'".to_owned()));
        assert!(is_used("location=libs/../ssl/key.jks".to_owned()));
        assert!(is_used("java -cp ${KAFKA_HOME}/libs/* Tool".to_owned()));
        assert!(is_used(format!("DIR={}\nls \"$DIR\"/libs", link.display())));
        assert!(!User::new(String::new(), "ls $OTHER/libs".to_owned(), Path::new("/")).refers_to(&libs));
        assert!(!is_used(format!("cd {0}\nlocation={0}/ssl/key.jks", link.display())));
    }
}
