//! The layout of `--help`: long lists of commands are grouped by task, and examples are never wrapped, so that they can be pasted.

use clap::Command;
use kedge_report::view;

/// A heading, and the names of its commands in the order in which they are used.
type Group = (&'static str, &'static str);

const KEDGE: &[Group] = &[
    ("Migrate a cluster (begin with: kedge migrate plan)", "migrate handover explain"),
    ("Run a node (begin with: kedge server)", "server storage safe-to-restart"),
    ("Restart, reconfigure or upgrade a cluster", "rolling"),
    ("Topics and records", "topics produce consume groups transactions get-offsets delete-records"),
    ("Configs and security", "configs acls delegation-tokens"),
    ("Place partitions", "balance reassign leader-election"),
    (
        "Manage the cluster (begin with: kedge status)",
        "status support-bundle cluster metadata-quorum features broker-api-versions log-dirs scrub dump-log",
    ),
    ("Measure performance", "producer-perf-test consumer-perf-test e2e-latency"),
];

const MIGRATE: &[Group] = &[
    ("Plan and check (begin with plan)", "plan preflight census rehearse"),
    ("Execute a plan", "run"),
    ("Migrate a running cluster", "prepare start finalize config"),
    ("Watch the migration", "status verify monitor report safe-to-restart"),
    ("Pause and resume", "hold resume acknowledge"),
    ("Go back to ZooKeeper", "rollback undo dismiss"),
    ("Migrate a stopped cluster", "offline"),
    ("Migrate with Apache Kafka's own controllers", "apache"),
];

/// Applies the layout to `kedge` and to all of its subcommands.
pub(super) fn laid_out(command: Command) -> Command {
    let lists = match command.get_name() {
        "kedge" => grouped(&command, KEDGE),
        "migrate" => grouped(&command, MIGRATE),
        _ => "{all-args}".to_owned(),
    };
    let start = format!("{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{lists}");
    // clap wraps what it puts into the template, and leaves the template's own text alone, unless that has a brace.
    let command = match command.get_after_help().map(ToString::to_string) {
        None => command.help_template(start),
        Some(after) if after.contains('{') => command.help_template(start + "{after-help}").term_width(0),
        Some(after) => command.help_template(format!("{start}\n\n{}", with_wrapped_prose(&after))),
    };
    command.mut_subcommands(laid_out)
}

fn grouped(command: &Command, groups: &[Group]) -> String {
    let names = || groups.iter().flat_map(|(_, names)| names.split(' '));
    let width = names().map(str::len).max().unwrap_or(0);
    let mut text = String::new();
    for (heading, names) in groups {
        text += &format!("{heading}:\n");
        for subcommand in names.split(' ').filter_map(|name| command.find_subcommand(name)) {
            let about = subcommand.get_about().map(ToString::to_string).unwrap_or_default();
            text += &view::wrapped(&format!("  {:width$}  ", subcommand.get_name()), &about);
        }
        text += "\n";
    }
    text + "Options:\n{options}"
}

/// Wraps the paragraphs that have no indented line. The others are examples.
fn with_wrapped_prose(text: &str) -> String {
    let paragraphs = text.split("\n\n").map(|paragraph| match paragraph.contains("\n  ") {
        true => paragraph.to_owned(),
        false => view::wrapped("", paragraph).trim_end().to_owned(),
    });
    paragraphs.collect::<Vec<_>>().join("\n\n")
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;
    use crate::cli::Cli;

    #[test]
    fn every_command_is_in_exactly_one_group() {
        let kedge = Cli::command();
        for (command, groups) in [(&kedge, KEDGE), (kedge.find_subcommand("migrate").unwrap(), MIGRATE)] {
            let mut grouped: Vec<&str> = groups.iter().flat_map(|(_, names)| names.split(' ')).collect();
            let mut visible: Vec<&str> =
                command.get_subcommands().filter(|it| !it.is_hide_set()).map(Command::get_name).collect();
            grouped.sort_unstable();
            visible.sort_unstable();
            assert_eq!(grouped, visible);
        }
    }

    #[test]
    fn descriptions_are_wrapped() {
        let kedge = laid_out(Cli::command());
        let rollback = kedge.find_subcommand("migrate").unwrap().find_subcommand("rollback").unwrap();
        let help = rollback.clone().term_width(60).render_help().to_string();
        let (options, _) = help.split_once("Examples:").unwrap();
        assert!(options.lines().all(|line| line.len() <= 60), "{help}");
    }

    #[test]
    fn every_line_of_an_example_is_printed_as_it_is() {
        let mut commands = vec![laid_out(Cli::command())];
        while let Some(mut command) = commands.pop() {
            commands.extend(command.get_subcommands().cloned());
            let after = command.get_after_help().map(ToString::to_string).unwrap_or_default();
            let help = command.render_help().to_string();
            for example in after.lines().filter(|line| line.starts_with("  ")) {
                assert!(help.lines().any(|line| line == example), "{example}\n{help}");
            }
        }
    }
}
