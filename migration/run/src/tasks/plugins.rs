//! Checks that an installation of Apache Kafka on a host can load a node's plugins. For an image, `kafka_4_image` looks for them.

use std::path::Path;

use kedge_admin::kraft_properties::own_jaas_sections;
use kedge_client::tool::{ToolError, in_file, jvm_options, read_properties};
use kedge_config::kraft::NodeFile;
use kedge_plan::steps::Setup;

use super::{apache, replace};
use crate::protocol::Job;

/// Apache Kafka 3.9 and 4 refuse these login modules, unless a system property says otherwise.
const DISALLOWED_MODULES: [&str; 2] =
    ["com.sun.security.auth.module.JndiLoginModule", "com.sun.security.auth.module.LdapLoginModule"];
const PROPERTY_SUFFIX: &str = "allowed.login.modules=";
/// Apache Kafka loads the value of this key when it reads a file, and creates no object of it.
const CLASS_KEY: &str = "sasl.login.class";
/// The least that both versions need in a file. Nothing connects to the address.
const REQUIRED_LINES: &str = "process.roles=broker\nnode.id=1\ncontroller.quorum.voters=2@localhost:1\n\
    controller.listener.names=CONTROLLER\nlog.dirs=/nonexistent\n";

/// `home` is the installation that runs in this setup, and `file` has the node's settings.
pub(super) fn check(job: &Job, setup: Setup, home: &Path, file: &Path) -> Result<(), ToolError> {
    let dir = tempfile::tempdir()?;
    let path = dir.path().join("plugin.properties");
    for class in classes(job, file)? {
        if DISALLOWED_MODULES.contains(&class.as_str()) && !jvm_options().contains(PROPERTY_SUFFIX) {
            return Err(ToolError(format!(
                "{} refuses the login module {class}. To allow it, set -Dorg.apache.kafka.disallowed.login.modules= in \
                 KAFKA_OPTS, and restart the broker",
                home.display()
            )));
        }
        replace(&path, format!("{REQUIRED_LINES}{CLASS_KEY}={class}\n").as_bytes())?;
        apache::read_config(job, setup, home, &path).map_err(|why| {
            ToolError(format!(
                "{} cannot load the plugin {class}. Copy its jars to libs there, in a version for that release of Apache Kafka. {}",
                home.display(),
                why.0.trim_start_matches(CLASS_KEY).trim_start_matches(": ")
            ))
        })?;
    }
    Ok(())
}

fn classes(job: &Job, file: &Path) -> Result<Vec<String>, ToolError> {
    let properties = read_properties(file)?;
    let review = NodeFile::read(&properties).map_err(in_file(file))?.review(&own_jaas_sections());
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
