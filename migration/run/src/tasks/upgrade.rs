//! The files with which a broker is upgraded to Apache Kafka 3.9, and the checks of that installation.
//!
//! Each file is a copy of the one before it, with lines appended. So a correction that the operator makes in one reaches the later ones.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use kedge_client::tool::ToolError;
use kedge_metadata_state::oldest_peer_version::Release;
use kedge_migration::apache_brokers::PROTOCOL;
use kedge_plan::{steps::Setup, upgrade::RELEASE};

use super::{apache, plugins, write_extended};
use crate::{
    host::script,
    protocol::{Job, TaskOutput},
};

/// The job with the file of `setup` in place of the original file and its overrides, if the plan gives the node that setup.
pub(super) fn based_on(job: &Job, setup: Setup, dir: &Path) -> Result<Job, ToolError> {
    let mut based = job.clone();
    if job.assignment.setups.contains(&setup) {
        based.launch.properties_file = Some(file_of(job, setup, dir)?);
        based.launch.overrides.clear();
    }
    Ok(based)
}

/// The file of [`Setup::Upgraded`] or [`Setup::NewProtocol`]. It is written to `dir`, unless the node has reached that setup.
pub(super) fn file_of(job: &Job, setup: Setup, dir: &Path) -> Result<PathBuf, ToolError> {
    let name = script::file_name(setup);
    if job.setup >= setup {
        let current = job.current_file.clone().filter(|_| job.setup == setup);
        return Ok(current.unwrap_or_else(|| job.assignment.files_dir().join(name)));
    }
    let path = dir.join(name);
    if setup == Setup::Upgraded {
        write_extended(job, &job.assignment.upgrade_settings, &[], &path)?;
    } else {
        let settings = BTreeMap::from([(PROTOCOL.to_owned(), RELEASE.to_string())]);
        write_extended(&based_on(job, Setup::Upgraded, dir)?, &settings, &[], &path)?;
    }
    Ok(path)
}

/// Checks that the installation is 3.9, that it accepts the broker's file with the service's Java, and that it has the broker's plugins.
pub(super) fn check(job: &Job, dir: &Path, output: &mut TaskOutput) -> Result<(), ToolError> {
    let is_new = job.assignment.setups.contains(&Setup::Upgraded);
    let (home, key) = (&job.assignment.host.kafka_home, if is_new { "kafka3.home" } else { "kafka.home" });
    apache::check_installation(home, |(major, minor)| Release(major, minor) == RELEASE).map_err(|problem| {
        ToolError(format!("{problem}. Check {key} in the inventory. It must be Apache Kafka {RELEASE}."))
    })?;
    if job.setup == Setup::Original {
        check_old_installation(job)?;
    }
    let file = file_of(job, Setup::NewProtocol, dir)?;
    apache::read_config(job, Setup::NewProtocol, home, &file)
        .map_err(|why| ToolError(format!("Apache Kafka {RELEASE} would not start with its settings: {why}")))?;
    plugins::check(job, Setup::NewProtocol, home, &file)?;
    output.service.notes.push(format!(
        "{} is Apache Kafka {RELEASE}. It accepts the broker's Java, settings and plugins.",
        home.display()
    ));
    Ok(())
}

/// The original file need not name a protocol version. With the new program, the original command would then raise it.
pub(super) fn check_old_installation(job: &Job) -> Result<(), ToolError> {
    let new = Some((RELEASE.0, RELEASE.1));
    let is_older = job.assignment.setups.contains(&Setup::Upgraded) && job.assignment.node.apache_release < new;
    match job.launch.libraries_dir.as_ref().filter(|dir| is_older && script::version_of_libraries(dir) >= new) {
        None => Ok(()),
        Some(dir) => Err(ToolError(format!(
            "its original command would now start a newer Apache Kafka from {}, with the new protocol version. Restore the old \
             version there, and keep {RELEASE} in a directory of its own",
            dir.display()
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::{Launch, Task};

    #[test]
    fn an_old_installation_that_has_become_the_new_one_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let launch = Launch { libraries_dir: Some(dir.path().to_owned()), ..Launch::default() };
        let mut job = Job::new(script::tests::broker(), launch, Setup::Original, Task::WriteUpgradeFile);
        job.assignment.setups.insert(Setup::Upgraded);
        for (jar, is_accepted) in [("kafka_2.13-2.8.2.jar", true), ("kafka_2.13-3.9.2.jar", false)] {
            std::fs::write(dir.path().join(jar), "").unwrap();
            assert_eq!(check_old_installation(&job).is_ok(), is_accepted);
        }
    }
}
