//! The commands that problems suggest, with the addresses of nodes that answer and the operator's client files. Pure.

use std::collections::BTreeMap;

use kedge_metadata_state::BrokerId;
use kedge_report::view::quoted;

use crate::{
    cluster::{Cluster, Member, State},
    facts::Seed,
};

/// Enough addresses for a command to find one that answers.
const ADDRESSES_MAX: usize = 3;

pub(super) struct Commands {
    brokers: Option<String>,
    controllers: Option<String>,
    /// Each is empty, or begins with a blank.
    command_config: String,
    controller_config: String,
    /// The controllers' file for a tool that has only `--command-config`.
    only_config: String,
}

/// Addresses that have answered, or else the given ones.
fn addresses(members: &BTreeMap<BrokerId, Member<'_>>, seeds: &[Seed], count: usize) -> Option<String> {
    let up = members.values().filter(|it| it.state == State::Up).filter_map(|it| it.address);
    let mut found = Vec::from_iter(up.take(count));
    if found.is_empty() {
        found.extend(seeds.iter().map(|seed| &*seed.address).take(ADDRESSES_MAX));
    }
    (!found.is_empty()).then(|| quoted(&found.join(",")))
}

impl Commands {
    pub(super) fn of(cluster: &Cluster<'_>) -> Commands {
        let given = &cluster.facts.given;
        let option = |name: &str, file: Option<&String>| file.map(|file| format!(" {name} {file}")).unwrap_or_default();
        let seeds = if cluster.has_quorum { &*given.controllers } else { &[] };
        Commands {
            brokers: addresses(&cluster.brokers, &given.brokers, 1),
            controllers: addresses(&cluster.controllers, seeds, ADDRESSES_MAX),
            command_config: option("--command-config", given.command_config.as_ref()),
            controller_config: option("--controller-config", given.controller_config.as_ref()),
            only_config: option("--command-config", given.controller_config.as_ref().or(given.command_config.as_ref())),
        }
    }

    fn controllers(&self) -> &str {
        self.controllers.as_deref().unwrap_or("HOST:PORT")
    }

    /// One of the tools that take `--bootstrap-server`.
    pub(super) fn on_brokers(&self, tool: &str, options: &str) -> String {
        let brokers = self.brokers.as_deref().unwrap_or("HOST:PORT");
        format!("kedge {tool} --bootstrap-server {brokers}{} {options}", self.command_config).trim_end().to_owned()
    }

    /// The same for `--bootstrap-controller`.
    pub(super) fn on_controllers(&self, tool: &str, options: &str) -> String {
        format!("kedge {tool} --bootstrap-controller {}{} {options}", self.controllers(), self.only_config)
    }

    /// A subcommand of `migrate` or `handover`.
    pub(super) fn own(&self, words: &str) -> String {
        let Commands { command_config, controller_config, .. } = self;
        format!("kedge {words} --bootstrap-controller {}{command_config}{controller_config}", self.controllers())
    }

    /// `kedge status` with more options. It finds the controllers through the brokers.
    pub(super) fn status(&self, options: &str) -> String {
        let command = match self.brokers {
            Some(_) => self.on_brokers("status", self.controller_config.trim_start()),
            None => self.own("status"),
        };
        format!("{command} {options}").trim_end().to_owned()
    }

    /// `kedge status` with a placeholder for a client file that it was not given.
    pub(super) fn status_with_login(&self, is_for_controllers: bool) -> String {
        match is_for_controllers {
            true if self.controller_config.is_empty() => self.status("--controller-config FILE"),
            false if self.command_config.is_empty() => self.status("--command-config FILE"),
            _ => self.status(""),
        }
    }

    pub(super) fn watch(&self) -> String {
        self.status("--watch")
    }
}
