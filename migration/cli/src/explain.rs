//! `kedge explain`: prints the cause and fix of a `KM` code. It needs no cluster.

use std::io::Write;

use clap::Args;
use kedge_client::tool::ToolError;
use kedge_migration::codes::{self, Code, Row, Severity};
use kedge_report::view;

const EXAMPLES: &str = "\
Examples:
  kedge explain KM102
  kedge explain";

/// Prints the cause and fix of a migration problem code, such as KM102.
#[derive(Clone, Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct ExplainArgs {
    /// The code to explain: KM102, km102 or 102. Without it, all codes are listed.
    #[arg(value_name = "CODE")]
    code: Option<String>,
}

/// Explains one code, or lists all of them.
///
/// # Errors
/// The code is unknown or retired, or `out` cannot be written.
pub fn run(args: &ExplainArgs, out: &mut impl Write) -> Result<(), ToolError> {
    let text = match &args.code {
        Some(code) => explanation(look_up(code)?),
        None => list(),
    };
    Ok(out.write_all(text.as_bytes())?)
}

fn look_up(text: &str) -> Result<&'static Row, ToolError> {
    let upper_case = text.trim().to_ascii_uppercase();
    let code = upper_case.strip_prefix("KM").unwrap_or(&upper_case).parse().ok().map(Code);
    codes::TABLE.iter().find(|row| Some(row.code) == code).ok_or_else(|| {
        let problem = match code {
            Some(code) if codes::RETIRED.contains(&code) => {
                format!("{code} is retired: this version of Kedge never reports it.")
            }
            Some(code) => format!("{code} is not a known code."),
            None => format!("{text:?} is not a code. A code looks like KM102."),
        };
        ToolError(format!("{problem} Run 'kedge explain' to list all codes."))
    })
}

fn explanation(row: &Row) -> String {
    let effect = match row.severity {
        Severity::Warn => "the migration continues",
        Severity::Block => "the migration stops, or the command is refused",
    };
    [
        view::wrapped(&format!("{:<10}", row.code.to_string()), row.title),
        view::wrapped("severity  ", &format!("{} ({effect})", row.severity)),
        view::wrapped("cause     ", row.cause),
        view::wrapped("fix       ", row.fix),
    ]
    .concat()
}

fn list() -> String {
    let line = |row: &Row| view::wrapped(&format!("{}  {:<10}", row.code, row.severity), row.title);
    codes::TABLE.iter().map(line).collect::<String>() + "\nRun 'kedge explain CODE' for the cause and fix.\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    fn explain(line: &str) -> Result<String, String> {
        let mut out = Vec::new();
        run(&ExplainArgs { code: (!line.is_empty()).then(|| line.to_owned()) }, &mut out)
            .map_err(|error| error.to_string())?;
        Ok(String::from_utf8(out).expect("text"))
    }

    #[test]
    fn a_code_is_explained_in_every_spelling() {
        let expected = "\
KM607     the migration is on hold
severity  blocking (the migration stops, or the command is refused)
cause     An operator ran kedge migrate hold, or a guard rail has put the
          migration on hold.
fix       Run kedge migrate resume.
";
        for spelling in ["KM607", "km607", "607"] {
            assert_eq!(explain(spelling).as_deref(), Ok(expected));
        }
        assert!(explain("508").expect("a known code").contains("severity  warning"));
    }

    #[test]
    fn without_an_argument_every_code_in_use_is_listed() {
        let text = explain("").expect("a list");
        let listed: Vec<&str> = text.lines().filter(|line| line.starts_with("KM")).map(|line| &line[..5]).collect();
        assert_eq!(listed, codes::TABLE.iter().map(|row| row.code.to_string()).collect::<Vec<_>>());
    }

    #[test]
    fn retired_unknown_and_malformed_codes_are_errors() {
        for (argument, expected) in [
            ("km401", "KM401 is retired"),
            ("999", "KM999 is not a known code"),
            ("KM", "\"KM\" is not a code"),
            ("KM99999999", "\"KM99999999\" is not a code"),
        ] {
            let error = explain(argument).expect_err("no such code");
            assert!(error.starts_with(expected), "{error}");
        }
    }
}
