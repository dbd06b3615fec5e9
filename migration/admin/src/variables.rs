//! The environment variables that provide defaults for the connection options.
//!
//! A variable must never send a command to another cluster than the one on its command line. So the two addresses count only without
//! `--from`, and not for a command that takes `--bootstrap-server`. There is no variable for `--cluster`, which is a safety check, or for
//! the ZooKeeper that `undo` writes to.

pub const BOOTSTRAP_CONTROLLER: &str = "KEDGE_BOOTSTRAP_CONTROLLER";
pub const ZOOKEEPER: &str = "KEDGE_ZOOKEEPER";
pub const COMMAND_CONFIG: &str = "KEDGE_COMMAND_CONFIG";
pub const CONTROLLER_CONFIG: &str = "KEDGE_CONTROLLER_CONFIG";

/// The value of a variable. An empty one counts as not set.
pub fn get(name: &str) -> Option<String> {
    std::env::var_os(name).map(|value| value.to_string_lossy().into_owned()).filter(|value| !value.is_empty())
}

/// For clap's `required_unless_present_any`: `--zookeeper` is required without `--from`, unless the variable is set.
pub fn zookeeper_alternatives() -> Option<&'static str> {
    get(ZOOKEEPER).is_none().then_some("from")
}
