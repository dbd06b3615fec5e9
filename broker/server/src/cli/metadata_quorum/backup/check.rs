//! `backup --describe` and `backup --verify`.

use std::{io::Write, path::Path};

use kedge_metadata_state::TimestampMs;
use kedge_net::clock::{Clock as _, SystemClock};
use kedge_recovery::{
    backup::Backup,
    description::Description,
    verification::{self, Comparison, Problem},
};
use kedge_report::exit_code::{CheckReport, Exit};
use kedge_tools::{ToolError, metadata_quorum::QuorumConnection};
use serde::Serialize;

use super::{has_addresses, of_quorum, screen};
use crate::cli::metadata_quorum::backup_file;

/// What `--json` prints.
#[derive(Debug, Serialize)]
pub(super) struct Findings {
    pub(super) file: String,
    /// None if the file cannot be decoded.
    pub(super) backup: Option<Description>,
    pub(super) age_ms: Option<i64>,
    /// None unless the file was compared with a running cluster.
    pub(super) cluster: Option<Comparison>,
    pub(super) problems: Vec<Finding>,
}

#[derive(Debug, Serialize)]
pub(super) struct Finding {
    pub(super) kind: &'static str,
    pub(super) is_blocking: bool,
    pub(super) message: String,
}

/// The cluster could not be asked, which says nothing about the file.
const NO_ANSWER: &str = "no-answer";

impl Findings {
    /// Also returns the content, if every record of it can be replayed.
    fn of_description(path: &Path, now_ms: TimestampMs) -> (Findings, Option<Vec<Backup>>) {
        let file = path.display().to_string();
        let mut findings = Findings { file, backup: None, age_ms: None, cluster: None, problems: Vec::new() };
        let read = backup_file::read(path).and_then(|backups| Ok((Description::of(&backups)?, backups)));
        let Some((description, backups)) = findings.note(read) else { return (findings, None) };
        findings.age_ms = Some(now_ms.saturating_sub(description.created_ms));
        findings.backup = Some(description);
        (findings, Some(backups))
    }

    /// Everything that needs only the file.
    pub(super) fn of_verification(path: &Path, now_ms: TimestampMs) -> (Findings, Option<Vec<Backup>>) {
        let (mut findings, backups) = Findings::of_description(path, now_ms);
        if let Some(backups) = &backups {
            findings.note(verification::try_recovery(backups, now_ms));
        }
        (findings, backups)
    }

    fn note<T>(&mut self, result: Result<T, Problem>) -> Option<T> {
        let add = |problem: Problem| {
            let message = problem.to_string();
            if self.problems.iter().all(|known| known.message != message) {
                self.problems.push(Finding { kind: problem.kind(), is_blocking: problem.is_blocking(), message });
            }
        };
        result.map_err(add).ok()
    }

    fn compare(&mut self, backups: &[Backup], of_cluster: Result<Backup, ToolError>) {
        match of_cluster {
            Ok(of_cluster) => {
                if let Some((comparison, warning)) = self.note(verification::compare(backups, &of_cluster)) {
                    self.cluster = Some(comparison);
                    self.note(warning.map_or(Ok(()), Err));
                }
            }
            Err(reason) => {
                let message = format!("it was not compared with the cluster: {}", reason.0.replace("\n  ", " "));
                self.problems.push(Finding { kind: NO_ANSWER, is_blocking: false, message });
            }
        }
    }

    pub(super) fn exit(&self) -> Exit {
        match &self.problems[..] {
            [] => Exit::Success,
            problems if problems.iter().any(|problem| problem.is_blocking) => Exit::Blocked,
            problems if problems.iter().any(|problem| problem.kind == NO_ANSWER) => Exit::NoAnswer,
            _ => Exit::WarningsOnly,
        }
    }
}

pub(super) fn describe(path: &Path, is_json: bool, out: &mut impl Write) -> Result<Exit, ToolError> {
    let (findings, _) = Findings::of_description(path, SystemClock.now_ms());
    print(findings, is_json, screen::description, out)
}

pub(super) fn verify(
    connection: &QuorumConnection,
    path: &Path,
    cluster_id: Option<&str>,
    is_json: bool,
    out: &mut impl Write,
) -> Result<Exit, ToolError> {
    let (mut findings, backups) = Findings::of_verification(path, SystemClock.now_ms());
    if let Some(backups) = backups {
        findings.note(cluster_id.map_or(Ok(()), |cluster_id| verification::check_cluster(&backups, cluster_id)));
        if has_addresses(connection) {
            findings.compare(&backups, of_quorum(connection));
        }
    }
    print(findings, is_json, screen::verification, out)
}

fn print(
    findings: Findings,
    is_json: bool,
    screen: fn(&Findings) -> String,
    out: &mut impl Write,
) -> Result<Exit, ToolError> {
    let exit = findings.exit();
    out.write_all(CheckReport::new(exit, findings).text(is_json, screen).as_bytes())?;
    Ok(exit)
}

#[cfg(test)]
pub(in crate::cli) mod tests {
    use std::path::PathBuf;

    use super::*;

    /// An hour after the files were written.
    const NOW_MS: TimestampMs = 1_799_424_000_000;

    fn of_0_2_0(name: &str) -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../compat-tests/released/42f17a95").join(name)
    }

    /// The broker's file against the controller's, which is later.
    fn compared() -> Findings {
        let (mut findings, backups) = Findings::of_verification(&of_0_2_0("broker.backup"), NOW_MS);
        let of_cluster = backup_file::read(&of_0_2_0("controller.backup")).unwrap().remove(0);
        findings.compare(&backups.unwrap(), Ok(of_cluster));
        findings
    }

    /// A document with every field.
    pub(in crate::cli) fn json_example() -> serde_json::Value {
        let mut findings = compared();
        findings.note::<()>(Err(Problem::Ahead));
        let parts = &mut findings.backup.as_mut().unwrap().parts;
        parts[0].metadata.as_mut().unwrap().features.clear();
        serde_json::to_value(CheckReport::new(findings.exit(), findings)).unwrap()
    }

    #[test]
    fn the_backups_of_0_2_0_are_described_and_verified() {
        let of_controller = Findings::of_verification(&of_0_2_0("controller.backup"), NOW_MS).0;
        let screens = [of_controller, compared()].map(|findings| {
            assert_eq!(findings.exit(), Exit::Success, "{findings:?}");
            screen::verification(&Findings { file: "metadata.backup".to_owned(), ..findings })
        });
        insta::assert_snapshot!(screens.join("\n"));
    }

    #[test]
    fn a_file_that_is_no_backup_gets_its_cause() {
        let dir = tempfile::tempdir().unwrap();
        let intact = std::fs::read(of_0_2_0("controller.backup")).unwrap();
        let written = |name: &str, content: &[u8]| {
            std::fs::write(dir.path().join(name), content).unwrap();
            dir.path().join(name)
        };
        for (path, kind, cause) in [
            (dir.path().join("missing"), "unreadable", "No such file"),
            (dir.path().to_owned(), "unreadable", "Is a directory"),
            (written("empty", b""), "empty", "the file is empty"),
            (written("cut", &intact[..8000]), "damaged", "it is truncated, and has 8000 of its"),
            (written("changed", &[&intact[..8000], b"x", &intact[8001..]].concat()), "damaged", "checksum"),
            (of_0_2_0("final.tar.gz"), "not-a-backup", "unpack it first"),
        ] {
            let (findings, _) = Findings::of_verification(&path, NOW_MS);
            assert_eq!((findings.exit(), findings.problems[0].kind), (Exit::Blocked, kind));
            assert!(screen::description(&findings).contains(cause), "{findings:?}");
        }
    }

    #[test]
    fn text_from_a_file_cannot_control_the_terminal() {
        let mut findings = compared();
        findings.backup.as_mut().unwrap().cluster_id = "\x1b[2J".to_owned();
        findings.note::<()>(Err(Problem::OtherCluster { found: "\x1b[2J".to_owned(), expected: String::new() }));
        assert!(!screen::verification(&findings).contains('\x1b'));
    }
}
