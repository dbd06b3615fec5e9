//! Packages, containers, tutorials and the data of released versions.

pub(crate) mod dist;
#[cfg(feature = "long")]
mod long_kubernetes;
mod pgo;
mod pods;
mod release;
mod released;
mod tutorial_kraft;
mod tutorial_three_brokers;
mod tutorial_zookeeper;

use std::process::Command;

/// Whose brokers follow a tutorial.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Product {
    Kedge,
    Apache,
}

/// Runs a command, asserts that it succeeds, and returns its standard output.
#[track_caller]
fn stdout_of(command: &mut Command) -> String {
    let output = command.output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    assert!(output.status.success(), "{command:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}
