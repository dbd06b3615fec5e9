//! Generates the command reference in `docs/cli.md` from the clap definition, and checks the examples in `--help`.

use std::{env, fs, iter};

use clap::{Arg, Command, CommandFactory as _, Parser as _};

use super::Cli;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/cli.md");
/// The text above this line is written by hand.
const MARK: &str = "<!-- Below: generated from the --help texts by broker/server/src/cli/reference.rs -->\n";

fn kedge() -> Command {
    let mut command = Cli::command();
    command.build();
    command
}

fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|subcommand| !subcommand.is_hide_set() && subcommand.get_name() != "help")
}

/// All visible commands below `command`, each followed by its own subcommands.
fn descendants(command: &Command) -> Vec<&Command> {
    subcommands(command).flat_map(|subcommand| iter::once(subcommand).chain(descendants(subcommand))).collect()
}

/// Such as `kedge migrate start`.
fn full_name(command: &Command) -> &str {
    command.get_bin_name().unwrap_or(command.get_name())
}

/// Splits the text at the end of `--help` into the example script, without indentation, and the paragraphs after it.
fn examples(command: &Command) -> Option<(String, String)> {
    let text = command.get_after_help()?.to_string();
    let body = text.strip_prefix("Example:\n").or(text.strip_prefix("Examples:\n"));
    let body = body.unwrap_or_else(|| panic!("{}: after_help must begin with \"Example:\"", full_name(command)));
    let (script, notes) = body.split_once("\n\n").unwrap_or((body, ""));
    let lines: Vec<&str> = script.lines().map(|line| line.strip_prefix("  ").unwrap_or(line)).collect();
    Some((lines.join("\n"), notes.to_owned()))
}

/// The words of a shell command, up to the first pipe, redirection or comment.
fn shell_words(line: &str) -> Vec<String> {
    let mut words = Vec::new();
    let (mut word, mut quote) = (None::<String>, None);
    for character in line.chars() {
        match (character, quote) {
            (_, Some(open)) if character == open => quote = None,
            ('"' | '\'', None) => quote = Some(character),
            (' ', None) => words.extend(word.take()),
            ('|' | '<' | '>' | '#', None) => break,
            _ => word.get_or_insert_default().push(character),
        }
    }
    words.extend(word);
    words
}

/// Turns help text into a Markdown sentence that is safe in a table cell. Flags and JSON become code.
fn sentence(help: &str) -> String {
    let words = help.split_whitespace().map(|word| {
        let core = word.trim_end_matches(['.', ',', ':', ';', ')']);
        let is_flag = core.starts_with("--") && !core.contains('`');
        if is_flag { format!("`{core}`{}", &word[core.len()..]) } else { word.replace('*', r"\*").replace('_', r"\_") }
    });
    let mut text = words.collect::<Vec<_>>().join(" ").replace('|', r"\|");
    if let (Some(start), Some(end)) = (text.find("{\""), text.rfind('}')) {
        text = format!("{}`{}`{}", &text[..start], &text[start..=end], &text[end + 1..]);
    }
    // A backslash would be printed inside a code span.
    let spans = text.split('`').enumerate().map(|(index, span)| match index % 2 {
        0 => span.to_owned(),
        _ => span.replace(r"\*", "*").replace(r"\_", "_"),
    });
    format!("{}.", spans.collect::<Vec<_>>().join("`").trim_end_matches('.'))
}

fn about(command: &Command) -> String {
    sentence(&command.get_about().expect("every command has a description").to_string())
}

/// Such as `-c, --config CONFIG`.
fn synopsis(argument: &Arg) -> String {
    let names = argument.get_value_names().unwrap_or_default().iter().map(ToString::to_string);
    let value = names.collect::<Vec<_>>().join(" ");
    let Some(long) = argument.get_long() else { return value };
    let short = argument.get_short().map(|short| format!("-{short}, ")).unwrap_or_default();
    let is_optional = argument.get_num_args().is_some_and(|count| count.min_values() == 0);
    let value = match (takes_value(argument), is_optional) {
        (false, _) => String::new(),
        (true, false) => format!(" {value}"),
        (true, true) if argument.is_require_equals_set() => format!("[={value}]"),
        (true, true) => format!(" [{value}]"),
    };
    format!("{short}--{long}{value}")
}

fn takes_value(argument: &Arg) -> bool {
    argument.get_num_args().is_some_and(|count| count.takes_values())
}

fn option_row(argument: &Arg) -> String {
    let help = argument.get_help().unwrap_or_else(|| panic!("{} has no help", argument.get_id())).to_string();
    // A default that clap does not apply itself is written at the end of the help text.
    let written = help.trim_end_matches('.').strip_suffix(']').and_then(|help| help.rsplit_once(" [default: "));
    let default = match (argument.get_default_values().first().filter(|_| takes_value(argument)), written) {
        (Some(value), _) => format!("`{}`", value.display()),
        (None, Some((_, value))) if value.contains(' ') => value.to_owned(),
        (None, Some((_, value))) => format!("`{value}`"),
        (None, None) if argument.is_required_set() => "required".to_owned(),
        (None, None) => String::new(),
    };
    let mut description = sentence(written.map_or(help.as_str(), |(help, _)| help));
    let choices = if takes_value(argument) { argument.get_possible_values() } else { Vec::new() };
    if choices.iter().any(|choice| choice.get_help().is_some()) {
        for choice in &choices {
            let help = choice.get_help().map(|help| format!(": {}", sentence(&help.to_string())));
            description.push_str(&format!("<br>`{}`{}", choice.get_name(), help.unwrap_or_default()));
        }
    } else if !choices.is_empty() {
        let names: Vec<String> = choices.iter().map(|choice| format!("`{}`", choice.get_name())).collect();
        description.push_str(&format!(" Values: {}.", names.join(", ")));
    }
    format!("| `{}` | {default} | {description} |\n", synopsis(argument))
}

fn index<'a>(commands: impl Iterator<Item = &'a Command>) -> String {
    let rows = commands.map(|command| {
        let name = full_name(command);
        format!("| [`{name}`](#{}) | {} |\n", name.replace(' ', "-"), about(command))
    });
    format!("\n| Command | Purpose |\n|---|---|\n{}", rows.collect::<String>())
}

fn section(command: &Command) -> String {
    let name = full_name(command);
    let heading = "#".repeat(name.split(' ').count());
    let mut text = format!("\n{heading} {name}\n\n{}\n", about(command));
    text.push_str(&format!("\n```text\n{}\n```\n", command.clone().render_usage()));
    let is_listed =
        |argument: &&Arg| !argument.is_hide_set() && !["help", "version"].contains(&argument.get_id().as_str());
    let rows: String = command.get_arguments().filter(is_listed).map(option_row).collect();
    if !rows.is_empty() {
        text.push_str(&format!("\n| Option | Default | Description |\n|---|---|---|\n{rows}"));
    }
    if command.has_subcommands() {
        text.push_str(&index(subcommands(command)));
    }
    if let Some((script, notes)) = examples(command) {
        text.push_str(&format!("\n```sh\n{script}\n```\n"));
        if !notes.is_empty() {
            text.push_str(&format!("\n{}\n", sentence(&notes)));
        }
    }
    text
}

#[test]
fn the_cli_page_matches_the_help() {
    let kedge = kedge();
    let found = fs::read_to_string(PAGE).unwrap();
    let (introduction, _) = found.split_once(MARK).expect("a mark above the generated part");
    let sections: String = descendants(&kedge).into_iter().map(section).collect();
    let wanted = format!("{introduction}{MARK}\n## Commands\n{}{sections}", index(subcommands(&kedge)));
    if env::var_os("KEDGE_WRITE_DOCS").is_some() {
        fs::write(PAGE, &wanted).unwrap();
    }
    let found = fs::read_to_string(PAGE).unwrap();
    assert!(found == wanted, "docs/cli.md is stale: KEDGE_WRITE_DOCS=1 cargo test -p kedge-server --lib cli_page");
}

#[test]
fn every_wrapper_script_is_listed_with_its_command() {
    let page = fs::read_to_string(PAGE).unwrap();
    let mut checked = 0;
    for entry in fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../scripts/dist/bin")).unwrap() {
        let path = entry.unwrap().path();
        let script = fs::read_to_string(&path).unwrap();
        let Some((_, call)) = script.split_once(")/kedge\" ") else { continue };
        let (command, _) = call.split_once(" \"$@\"").unwrap();
        let row = format!("| `{}` | `kedge {command}` |", path.file_name().unwrap().display());
        assert!(page.contains(&row), "docs/cli.md lacks the row {row}");
        checked += 1;
    }
    assert!(checked > 0);
}

#[test]
fn every_top_level_command_has_an_example() {
    for command in subcommands(&kedge()) {
        let (name, (script, _)) = (full_name(command), examples(command).unwrap_or_default());
        assert!(script.lines().any(|line| line.starts_with(name)), "`{name} --help` has no example");
    }
}

#[test]
fn every_example_parses() {
    let kedge = kedge();
    for (script, _) in iter::once(&kedge).chain(descendants(&kedge)).filter_map(examples) {
        for line in script.replace("\\\n", " ").lines().filter(|line| line.starts_with("kedge")) {
            if let Err(error) = Cli::try_parse_from(shell_words(line)) {
                panic!("{line}\n{error}");
            }
        }
    }
}

#[test]
fn an_example_is_split_as_a_shell_splits_it() {
    assert_eq!(shell_words("kedge hold \"a | b\"  'c' | tail -n 1"), ["kedge", "hold", "a | b", "c"]);
}

#[test]
fn help_text_is_escaped_for_markdown() {
    assert_eq!(sentence("With --list, reads ssl.* or `a_b`"), r"With `--list`, reads ssl.\* or `a_b`.");
    assert_eq!(sentence(r#"A file: {"log_dirs": []}. a|b."#), r#"A file: `{"log_dirs": []}`. a\|b."#);
}
