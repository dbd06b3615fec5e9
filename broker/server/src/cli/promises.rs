//! What users rely on, taken from the code; `compat-tests/released/promises.txt` has it, and only grows.

use std::collections::BTreeSet;

use clap::{Command, CommandFactory as _};
use kedge_config::{Effect, Properties, Verdict, judge_lines};
use kedge_migration::codes;
use kedge_node::{admin_http::ROUTES, metrics::families::FAMILIES};

use super::Cli;

#[path = "../../../../compat-tests/harness/src/promises.rs"]
#[allow(unreachable_pub, dead_code, reason = "another crate's module")]
mod list;

/// Keys of former releases that are translated.
const OLD_KEYS: [&str; 9] = [
    "brokerid",
    "zk.connect",
    "log.file.size",
    "log.default.flush.interval.ms",
    "log.cleanup.interval.mins",
    "host.name",
    "port",
    "advertised.host.name",
    "advertised.port",
];

#[test]
fn every_promise_is_kept() {
    let mut found = BTreeSet::new();
    let mut command = Cli::command();
    command.build();
    commands("kedge", &command, &mut found);
    for key in kedge_config::keys() {
        found.insert(format!("key {}", key.name));
        if key.effect == Effect::Honoured {
            found.insert(format!("key {} honoured", key.name));
        }
    }
    for key in OLD_KEYS {
        let line = Properties::parse(&format!("{key}=1")).expect("a line");
        if matches!(judge_lines(&line, &[])[0].verdict, Verdict::Translated { .. }) {
            found.insert(format!("key {key} translated"));
        }
    }
    found.extend(codes::TABLE.iter().map(|row| format!("code {}", row.code)));
    found.extend(codes::RETIRED.iter().map(|code| format!("code {code}")));
    found.extend(ROUTES.map(|(route, _)| format!("route GET {route}")));
    let metrics = FAMILIES.iter().flat_map(|(_, families)| *families);
    found.extend(
        metrics.flat_map(|family| family.suffixes().iter().map(|suffix| format!("metric {}{suffix}", family.name))),
    );
    found.extend(list::fields("backup-field report", &super::metadata_quorum::json_example()));
    list::hold(&["flag", "key", "code", "route", "metric", "backup-field"], &found);
}

/// Every command with its flags, and what a flag may say if that is a choice.
fn commands(name: &str, command: &Command, found: &mut BTreeSet<String>) {
    for argument in command.get_arguments() {
        let long = argument.get_long_and_visible_aliases().into_iter().flatten().map(|long| format!("--{long}"));
        let short = argument.get_short().map(|short| format!("-{short}"));
        for flag in long.chain(short) {
            let choices = argument.get_possible_values();
            found.extend(choices.iter().map(|choice| format!("flag {name} {flag}={}", choice.get_name())));
            found.insert(format!("flag {name} {flag}"));
        }
        if argument.is_positional() {
            found.insert(format!("flag {name} {}", argument.get_id()));
        }
    }
    for below in command.get_subcommands().filter(|below| below.get_name() != "help") {
        commands(&format!("{name} {}", below.get_name()), below, found);
    }
}
