//! The files with which a broker is upgraded to Apache Kafka 3.9, and the checks of that installation.
//!
//! Each file is a copy of the one before it, with lines appended. So a correction that the operator makes in one reaches the later ones.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use kedge_admin::kraft_properties::own_jaas_sections;
use kedge_client::tool::{ToolError, in_file, jvm_options, read_properties};
use kedge_config::kraft::{NodeFile, property_line};
use kedge_metadata_state::oldest_peer_version::Release;
use kedge_migration::apache_brokers::PROTOCOL;
use kedge_plan::{steps::Setup, upgrade::RELEASE};

use super::{apache, replace, write_extended};
use crate::{
    host::script,
    protocol::{Job, TaskOutput},
};

/// Apache Kafka 3.9 refuses these login modules, unless the system property says otherwise.
const DISALLOWED_MODULES: [&str; 2] =
    ["com.sun.security.auth.module.JndiLoginModule", "com.sun.security.auth.module.LdapLoginModule"];
const DISALLOWED_PROPERTY: &str = "org.apache.kafka.disallowed.login.modules";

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
    read_config(job, &file)
        .map_err(|why| ToolError(format!("Apache Kafka {RELEASE} would not start with its settings: {why}")))?;
    for class in plugins(job, &file)? {
        check_plugin(job, &class, dir)?;
    }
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

fn plugins(job: &Job, path: &Path) -> Result<Vec<String>, ToolError> {
    let properties = read_properties(path)?;
    let review = NodeFile::read(&properties).map_err(in_file(path))?.review(&own_jaas_sections());
    // The plugins of tiered storage can have class paths of their own.
    let has_own_path = |key: &str| {
        key.strip_suffix(".class.name").is_some_and(|it| properties.get(&format!("{it}.class.path")).is_some())
    };
    let of_file = review.plugin_classes.into_iter().filter(|it| !has_own_path(&it.place)).filter_map(|it| it.name);
    let mut classes: Vec<String> = of_file.chain(job.assignment.node.dynamic_plugins.clone()).collect();
    classes.sort_unstable();
    classes.dedup();
    Ok(classes)
}

/// Apache Kafka loads the value of a key of the type `class` when it reads a file, and creates no object of it.
fn check_plugin(job: &Job, class: &str, dir: &Path) -> Result<(), ToolError> {
    if DISALLOWED_MODULES.contains(&class) && !jvm_options().contains(DISALLOWED_PROPERTY) {
        return Err(ToolError(format!(
            "Apache Kafka {RELEASE} refuses the login module {class}. To allow it, set -D{DISALLOWED_PROPERTY} in KAFKA_OPTS, and \
             restart the broker"
        )));
    }
    let (path, log_dir) = (dir.join("plugin.properties"), dir.display().to_string());
    let lines = [("zookeeper.connect", "unused"), ("log.dirs", &log_dir), ("sasl.login.class", class)];
    replace(&path, lines.map(|(key, value)| property_line(key, value)).concat().as_bytes())?;
    read_config(job, &path).map_err(|why| {
        ToolError(format!(
            "Apache Kafka {RELEASE} cannot load the plugin {class}. Copy its jars to libs in {}, in a version for that release. {}",
            job.assignment.host.kafka_home.display(),
            why.0.trim_start_matches("sasl.login.class: ")
        ))
    })
}

/// `kafka-storage info` reads a file as the broker does, and changes nothing.
fn read_config(job: &Job, file: &Path) -> Result<(), ToolError> {
    let (home, arguments) = (&job.assignment.host.kafka_home, ["info", "--config", &file.to_string_lossy()]);
    let (is_success, text) = apache::try_script(job, Setup::NewProtocol, home, "kafka-storage", &arguments)?;
    // It also fails for a log directory that is still empty.
    match is_success || text.lines().any(|line| line.starts_with("Found problem")) {
        true => Ok(()),
        false => Err(ToolError(reason(&text))),
    }
}

/// The exception in a tool's output, without the rejected value. A misplaced backslash can join a password to any value.
fn reason(output: &str) -> String {
    let exception = output.lines().find_map(|line| line.strip_prefix("Exception in thread \"main\" "));
    let rejected = output
        .split_once("Invalid value ")
        .and_then(|(_, rest)| rest.lines().next()?.split_once(" for configuration "));
    match rejected {
        Some((value, why)) => why.replace(&format!(" {value} "), " "),
        None => exception.unwrap_or(output).trim().to_owned(),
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

    #[test]
    fn a_rejected_value_is_not_repeated() {
        let output = "Exception in thread \"main\" org.apache.kafka.common.config.ConfigException: Invalid value 1password=hunter2 \
            for configuration num.partitions: Not a number of type INT\n\tat org.apache.kafka.common.config.ConfigDef.parseType";
        assert_eq!(
            reason("Invalid value Ap=hunter2 for configuration a: Class Ap=hunter2 could not be found."),
            "a: Class could not be found."
        );
        assert_eq!(reason(output), "num.partitions: Not a number of type INT");
        assert_eq!(
            reason("Exception in thread \"main\" java.lang.NoClassDefFoundError: a/B\n\tat c"),
            "java.lang.NoClassDefFoundError: a/B"
        );
    }
}
