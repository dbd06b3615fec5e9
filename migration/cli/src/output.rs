//! The output of a command that changes a migration or a handover: text for people, or one JSON object for scripts.

use std::{
    io::{self, Write},
    process::ExitCode,
};

use clap::Args;
use kedge_client::tool::ToolError;
use kedge_migration::node_api::ProblemView;
use kedge_report::{exit_code::Exit, view};
use serde::Serialize;

/// Moves the cursor home and clears the terminal.
pub(crate) const CLEAR: &str = "\x1b[H\x1b[2J";

/// The `--json` option of such a command.
#[derive(Clone, Copy, Debug, Default, Args)]
pub(crate) struct OutputArgs {
    /// Prints the result as JSON when the command ends. The usual text goes to standard error.
    #[arg(long)]
    json: bool,
}

/// What `--json` prints.
#[derive(Debug, Default, Serialize)]
pub(crate) struct CommandResult {
    schema_version: u32,
    /// None if no node has answered.
    cluster_id: Option<String>,
    /// The command was run without `--execute`.
    is_preview: bool,
    exit_code: Exit,
    /// What the command would do. Only a preview has steps.
    steps: Vec<String>,
    problems: Vec<ProblemView>,
    /// Why the command has failed, where no KM code says it.
    error: Option<String>,
}

/// The exit code of the process. An error is printed, and ends the process with `on_error`.
pub(crate) fn exit_code(ended: Result<Exit, ToolError>, on_error: Exit, out: &mut impl Write) -> ExitCode {
    match (ended, out.flush()) {
        (Ok(exit), Ok(())) => ExitCode::from(exit.code()),
        (Ok(_), Err(_)) => ExitCode::FAILURE,
        (Err(error), _) => {
            eprintln!("{error}");
            ExitCode::from(on_error.code())
        }
    }
}

/// Prints a document for `--json`.
pub(crate) fn print_json(out: &mut impl Write, document: &impl Serialize) -> io::Result<()> {
    writeln!(out, "{}", serde_json::to_string_pretty(document).expect("only strings and numbers are keys"))
}

/// Receives the text that a command prints, and collects its result for `--json`.
pub(crate) struct Output<'a> {
    text: &'a mut dyn Write,
    result: CommandResult,
}

impl OutputArgs {
    /// Runs a command, and returns its exit code.
    pub(crate) async fn run(
        self,
        is_preview: bool,
        stdout: &mut impl Write,
        command: impl AsyncFnOnce(&mut Output<'_>) -> Result<Exit, ToolError>,
    ) -> Result<Exit, ToolError> {
        let mut stderr = io::stderr();
        let text: &mut dyn Write = if self.json { &mut stderr } else { stdout };
        let mut output = Output { text, result: CommandResult::default() };
        let ended = command(&mut output).await;
        if self.json {
            let result = CommandResult {
                schema_version: 1,
                is_preview,
                exit_code: ended.as_ref().map_or(Exit::NoAnswer, |exit_code| *exit_code),
                error: ended.as_ref().err().map(ToString::to_string).or(output.result.error),
                steps: if is_preview { output.result.steps } else { Vec::new() },
                ..output.result
            };
            print_json(stdout, &result)?;
        }
        ended
    }
}

impl Output<'_> {
    /// Records which cluster has answered.
    pub(crate) fn record_cluster(&mut self, cluster_id: &str) {
        self.result.cluster_id = Some(cluster_id.to_owned());
    }

    /// Records a step for the result of a preview. The caller prints it.
    pub(crate) fn record_step(&mut self, step: impl Into<String>) {
        self.result.steps.push(step.into());
    }

    /// Records a problem that the caller prints in its own way.
    pub(crate) fn record_problem(&mut self, problem: ProblemView) {
        self.result.problems.push(problem);
    }

    /// Prints and records problems.
    pub(crate) fn problems(&mut self, problems: &[ProblemView]) -> io::Result<()> {
        self.result.problems.extend_from_slice(problems);
        self.write_all(view::problems(problems).as_bytes())
    }

    /// Prints and records why the command was refused or not completed, where no KM code says it.
    pub(crate) fn failure(&mut self, text: String) -> io::Result<()> {
        writeln!(self, "{text}")?;
        self.result.error = Some(text);
        Ok(())
    }
}

impl Write for Output<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.text.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.text.flush()
    }
}
