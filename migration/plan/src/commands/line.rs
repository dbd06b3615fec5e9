//! A command line, which a run executes without a shell, and the runbook prints for one. Pure.

use std::{fmt, path::Path};

use kedge_report::view::quoted;

/// The runbook continues a command on the next line after this many columns.
const LINE_WIDTH: usize = 110;

/// The value of an option. It is displayed with the quotes that a shell needs.
#[derive(Clone, Debug)]
pub enum Value {
    Text(String),
    /// Only in the runbook: text that the shell expands, such as `$PLAN/report`. It must contain nothing that a user has chosen.
    Expanded(String),
}

impl Value {
    pub fn text(text: impl ToString) -> Value {
        Value::Text(text.to_string())
    }

    pub fn path(path: impl AsRef<Path>) -> Value {
        Value::text(path.as_ref().display())
    }

    pub(crate) fn variable(name: &str) -> Value {
        Value::Expanded(format!("${name}"))
    }

    /// A file in this directory.
    pub(crate) fn join(&self, name: &str) -> Value {
        match self {
            Value::Text(dir) => Value::path(Path::new(dir).join(name)),
            Value::Expanded(dir) => Value::Expanded(format!("{dir}/{name}")),
        }
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Text(text) => f.write_str(&quoted(text)),
            Value::Expanded(text) => write!(f, "\"{text}\""),
        }
    }
}

#[derive(Clone, Debug)]
enum Argument {
    /// A subcommand or a flag.
    Word(&'static str),
    Option(&'static str, Value),
}

/// The arguments of a program.
#[derive(Clone, Debug, Default)]
pub struct CommandLine(Vec<Argument>);

impl CommandLine {
    pub(crate) fn new(words: &'static str) -> CommandLine {
        CommandLine::default().words(words)
    }

    /// Adds subcommands and flags, which are separated by spaces.
    pub fn words(mut self, words: &'static str) -> CommandLine {
        self.0.extend(words.split_whitespace().map(Argument::Word));
        self
    }

    pub(crate) fn option(self, name: &'static str, value: &Value) -> CommandLine {
        self.optional(name, Some(value))
    }

    pub(crate) fn optional(mut self, name: &'static str, value: Option<&Value>) -> CommandLine {
        self.0.extend(value.map(|value| Argument::Option(name, value.clone())));
        self
    }

    pub(crate) fn and(mut self, more: CommandLine) -> CommandLine {
        self.0.extend(more.0);
        self
    }

    /// For a child process. An option and its value are one argument, so that a value is never taken for an option.
    pub fn arguments(&self) -> Vec<String> {
        let argument = |argument: &Argument| match argument {
            Argument::Word(word) => (*word).to_owned(),
            Argument::Option(name, Value::Text(value) | Value::Expanded(value)) => format!("--{name}={value}"),
        };
        self.0.iter().map(argument).collect()
    }

    /// The command for a shell, on as many lines as it needs.
    pub(crate) fn for_shell(&self, program: &str) -> String {
        let mut lines = vec![program.to_owned()];
        for argument in &self.0 {
            let text = match argument {
                Argument::Word(word) => (*word).to_owned(),
                Argument::Option(name, value) => format!("--{name} {value}"),
            };
            match lines.last_mut().filter(|line| line.len() + text.len() < LINE_WIDTH) {
                Some(line) => *line += &format!(" {text}"),
                None => lines.push(format!("    {text}")),
            }
        }
        lines.join(" \\\n")
    }
}
