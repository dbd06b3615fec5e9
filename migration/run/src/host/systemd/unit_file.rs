//! Reads the text of a unit file, and removes what ties it to ZooKeeper. Pure.

use std::collections::BTreeSet;

const DEPENDENCY_KEYS: [&str; 10] = [
    "After",
    "BindTo",
    "BindsTo",
    "PartOf",
    "Requires",
    "RequiresOverridable",
    "Requisite",
    "StopPropagatedFrom",
    "Upholds",
    "Wants",
];
/// The commands that a new start command leaves in place, and whose failure fails the unit.
pub(super) const REMAINING_COMMANDS: [&str; 4] = ["ExecCondition", "ExecStartPre", "ExecStartPost", "ExecStopPost"];
/// These may name a directory of ZooKeeper beside one that the broker needs.
const FILE_PROGRAMS: [&str; 8] = ["chgrp", "chmod", "chown", "cp", "install", "mkdir", "rm", "touch"];

/// One assignment. The keys that matter here each belong to one section, so sections are not kept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Setting {
    pub key: String,
    pub value: String,
}

impl Setting {
    fn parse(line: &str) -> Option<Setting> {
        let parts = line.lines().filter(|part| !is_comment(part));
        let joined: String = parts.map(|part| part.trim_end().trim_end_matches('\\').to_owned() + " ").collect();
        let (key, value) = joined.split_once('=')?;
        Some(Setting { key: key.trim().to_owned(), value: value.trim().to_owned() })
    }

    /// The program of a command. Its arguments may be secret.
    pub(super) fn program(&self) -> &str {
        let command = self.value.trim_start_matches(['-', '@', ':', '+', '!']);
        command.split_whitespace().next().unwrap_or_default().trim_matches(['"', '\''])
    }
}

fn is_comment(line: &str) -> bool {
    line.trim_start().starts_with(['#', ';'])
}

/// The lines, each with those that continue it.
fn logical_lines(text: &str) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    let mut is_continued = false;
    for line in text.split_inclusive('\n') {
        match lines.last_mut().filter(|_| is_continued) {
            Some(last) => last.push_str(line),
            None => lines.push(line.to_owned()),
        }
        is_continued = if is_comment(line) { is_continued } else { line.trim_end().ends_with('\\') };
    }
    lines
}

pub(super) fn settings(text: &str) -> Vec<Setting> {
    logical_lines(text).iter().filter_map(|line| Setting::parse(line)).collect()
}

/// How ZooKeeper can be recognized in a unit.
pub(super) struct ZooKeeper {
    /// The names and aliases of the units that run it.
    pub units: BTreeSet<String>,
    pub ports: BTreeSet<String>,
}

impl ZooKeeper {
    /// Whether a name, a command or a script has one of its usual names, or its port.
    pub(super) fn is_named_in(&self, text: &str) -> bool {
        text.to_lowercase().split(|c: char| !c.is_ascii_alphanumeric()).any(|word| {
            let stem = word.trim_end_matches(|c: char| c.is_ascii_digit());
            self.ports.contains(word) || word.contains("zookeeper") || ["zk", "zkcli", "zkserver"].contains(&stem)
        })
    }

    /// A name with a specifier, as in `zookeeper@%i.service`, differs from the name that systemd reports.
    fn is_unit(&self, name: &str) -> bool {
        self.units.contains(name) || (name.ends_with(".service") && name.contains('%') && self.is_named_in(name))
    }

    /// Whether a command or a condition is about ZooKeeper, and so fails or waits without it.
    pub(super) fn is_needed_by(&self, setting: &Setting) -> bool {
        let program = setting.program().rsplit('/').next().unwrap_or_default();
        let is_command = REMAINING_COMMANDS.contains(&setting.key.as_str()) && !FILE_PROGRAMS.contains(&program);
        let is_condition = setting.key.starts_with("ConditionPath") || setting.key.starts_with("AssertPath");
        (is_command || is_condition) && self.is_named_in(&setting.value)
    }

    /// The text without its dependencies on ZooKeeper, and without the commands that need it. All other lines stay as they are.
    pub(super) fn removed_from(&self, text: &str) -> String {
        let edit = |line: String| {
            let Some(setting) = Setting::parse(&line) else { return line };
            let names = || setting.value.split_whitespace();
            if !DEPENDENCY_KEYS.contains(&setting.key.as_str()) || !names().any(|name| self.is_unit(name)) {
                return if self.is_needed_by(&setting) { String::new() } else { line };
            }
            match names().filter(|name| !self.is_unit(name)).collect::<Vec<_>>().join(" ") {
                others if others.is_empty() => String::new(),
                others => format!("{}={others}\n", setting.key),
            }
        };
        logical_lines(text).into_iter().map(edit).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn without_zookeeper(text: &str) -> String {
        let units = ["ensemble.service".to_owned()].into();
        ZooKeeper { units, ports: ["2181".to_owned()].into() }.removed_from(text)
    }

    #[test]
    fn only_what_needs_zookeeper_is_removed() {
        let kept = "# Requires=ensemble.service\r\n[Service]\r\nEnvironment=A=1 \\\n  ZOOKEEPER=zk1:2181\n\
            ExecStartPre=+/bin/chown kafka /data/kafka /data/zookeeper\nExecStartPre=/bin/sleep 21810\n";
        let removed = "BindsTo = ensemble.service\nWants=zookeeper@%i.service\nConditionPathExists=/run/zookeeper.pid\n\
            ExecStartPre=/bin/sh -c 'until nc -z db \\\n# The client port.\n  2181; do sleep 1; done'\n\
            ExecStartPre=-/opt/wait-for-zk.sh\nExecCondition=/bin/nc -z ${ZK_HOST} ${ZK_PORT}\n";
        assert_eq!(without_zookeeper(&format!("{removed}{kept}{removed}")), kept);
    }

    #[test]
    fn other_dependencies_in_the_same_line_stay() {
        let text = "Requires=network.target \\\n  ensemble.service data.mount";
        assert_eq!(without_zookeeper(text), "Requires=network.target data.mount\n");
    }
}
