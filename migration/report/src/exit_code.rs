//! The exit codes of `kedge migrate`, `kedge handover` and `kedge balance`, and the report of a command that checks something. Pure.

use std::fmt;

use kedge_migration::node_api::ProblemView;
use serde::Serialize;

/// How a command ends. It is shown, and written to JSON, as its number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(into = "u8")]
pub enum Exit {
    /// 0: nothing is wrong.
    #[default]
    Success,
    /// 2: there are warnings, and nothing blocks.
    WarningsOnly,
    /// 3: something blocks, or the command was refused or not completed.
    Blocked,
    /// 4: the cluster could not be asked, or the outcome is unknown. The command may be run again.
    NoAnswer,
    /// 64: the command line is invalid. This is `EX_USAGE` of sysexits.h, because the small codes are answers.
    Usage,
    /// The code of a state or of a verdict. Only `migrate status --exit-code` and `migrate verify` have such codes.
    Answer(u8),
}

impl Exit {
    /// How a check ends that has found these problems.
    pub fn of(problems: &[ProblemView]) -> Exit {
        match problems {
            [] => Exit::Success,
            _ if problems.iter().any(|problem| problem.is_blocking) => Exit::Blocked,
            _ => Exit::WarningsOnly,
        }
    }

    /// The number.
    pub fn code(self) -> u8 {
        match self {
            Exit::Success => 0,
            Exit::WarningsOnly => 2,
            Exit::Blocked => 3,
            Exit::NoAnswer => 4,
            Exit::Usage => 64,
            Exit::Answer(code) => code,
        }
    }
}

impl From<Exit> for u8 {
    fn from(exit: Exit) -> u8 {
        exit.code()
    }
}

impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.code().fmt(f)
    }
}

/// What `--json` prints for `plan`, `preflight`, `rehearse`, the offline commands and `handover check`.
#[derive(Debug, Serialize)]
pub struct CheckReport<F> {
    schema_version: u32,
    exit_code: Exit,
    #[serde(flatten)]
    findings: F,
}

impl<F: Serialize> CheckReport<F> {
    /// The fields of `findings` follow the common ones. They include `cluster_id` and `problems`.
    pub fn new(exit_code: Exit, findings: F) -> CheckReport<F> {
        CheckReport { schema_version: 1, exit_code, findings }
    }

    /// The JSON document, or else the text that `screen` makes of the findings.
    pub fn text(&self, is_json: bool, screen: impl FnOnce(&F) -> String) -> String {
        match is_json {
            true => serde_json::to_string_pretty(self).expect("only strings and numbers are keys") + "\n",
            false => screen(&self.findings),
        }
    }
}
