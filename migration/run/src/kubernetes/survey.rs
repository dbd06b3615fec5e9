//! Finds out what a pod runs. It uses only the container's shell, because the pod may have no Kedge of this version.

use kedge_metadata_state::BrokerId;
use kedge_plan::{
    rolling::{Change, Latest, NodeSurvey, Program, Survey},
    steps::Target,
    world::Failure,
};

use super::{StatefulSet, kubectl::Shell, stored::ROLLING_KEYS};
use crate::{
    host::{
        command_line::CommandLine,
        rolling::settings,
        script::{is_broker_jar, version_of_jar},
    },
    hosts::in_parallel,
    protocol::VERSION,
};

/// Prints a line for each process: its ID, its start time and its words, separated by tabs.
const LIST_PROCESSES: &str = r#"for dir in /proc/[0-9]*; do
    start=$(sed 's/.*) //' "$dir/stat" | cut -d ' ' -f 20)
    printf '%s\t%s\t' "${dir#/proc/}" "$start"
    cat "$dir/cmdline" | tr '\t\n\000' '  \t'
    echo
done 2>/dev/null"#;
/// The shell expands a wildcard as Java does.
const LIST_CLASS_PATH: &str = r#"path=${2:-$(tr '\000' '\n' <"/proc/$1/environ" | sed -n 's/^CLASSPATH=//p')}
IFS=:
for entry in $path; do echo "${entry##*/}"; done"#;
/// A stream of `kubectl exec` can end early without an error.
const READ_FILE: &str = r#"cd "/proc/$1/cwd"; cat "$2"; printf complete"#;
/// By now, this may be the next pod of the same name.
const TERMINATE: &str = r#"[ "$(sed 's/.*) //' "/proc/$1/stat" | cut -d ' ' -f 20)" != "$2" ] || kill "$1""#;

/// The process of a broker or a controller. Its words may contain passwords.
pub(super) struct PodProcess {
    pid: String,
    start_ticks: u64,
    /// Those that start the program, without its arguments.
    program: Vec<String>,
    pub command_line: CommandLine,
}

/// Reads the output of [`LIST_PROCESSES`]. The oldest counts, because a child has its parent's command line for a moment.
pub(super) fn parse_processes(output: &str) -> Option<PodProcess> {
    let process = |line: &str| {
        let mut fields = line.split_terminator('\t').map(str::to_owned);
        let (pid, start_ticks) = (fields.next()?, fields.next()?.parse().ok()?);
        let words: Vec<String> = fields.collect();
        let command_line = CommandLine::parse(&words)?;
        Some(PodProcess {
            pid,
            start_ticks,
            program: words[..=CommandLine::loader_words(&words)].to_vec(),
            command_line,
        })
    };
    output.lines().filter_map(process).min_by_key(|process| process.start_ticks)
}

/// Asks the binary that these words start. None if it is not Kedge.
pub(super) fn kedge_version(shell: &Shell<'_>, program: &[String]) -> Result<Option<Program>, Failure> {
    let words: Vec<&str> = program.iter().map(String::as_str).collect();
    let output = shell.text(r#""$@" --version 2>/dev/null || true"#, &words)?;
    Ok(output.strip_prefix("kedge ").map(|version| Program::Kedge(version.to_owned())))
}

impl PodProcess {
    pub(super) fn find(shell: &Shell<'_>) -> Result<Option<PodProcess>, Failure> {
        Ok(parse_processes(&shell.text(LIST_PROCESSES, &[])?))
    }

    pub(super) fn program_words(&self) -> &[String] {
        &self.program
    }

    /// Kubernetes signals only the first process, which may be a shell that passes nothing on.
    pub(super) fn forward_signal(&self, shell: &Shell<'_>) -> Result<(), Failure> {
        if self.pid == "1" {
            Ok(())
        } else {
            shell.text(TERMINATE, &[&self.pid, &self.start_ticks.to_string()]).map(drop)
        }
    }

    fn program(&self, shell: &Shell<'_>) -> Result<Program, Failure> {
        if !self.command_line.is_java {
            return kedge_version(shell, &self.program)?
                .ok_or_else(|| Failure::Failed(format!("{} is not Kedge", self.program[0])));
        }
        let class_path = self.command_line.class_path.as_deref().unwrap_or_default();
        let names = shell.text(LIST_CLASS_PATH, &[&self.pid, class_path])?;
        Ok(Program::ApacheKafka(names.lines().filter(|name| is_broker_jar(name)).find_map(version_of_jar)))
    }

    fn has_entries(&self, shell: &Shell<'_>, entries: &settings::Entries) -> Result<bool, Failure> {
        let file = self.command_line.file.as_ref().map(|path| path.to_string_lossy()).unwrap_or_default();
        let output = shell.bytes(READ_FILE, &[&self.pid, &file], Default::default())?;
        let content = output
            .strip_suffix(b"complete")
            .ok_or_else(|| Failure::Failed(format!("kubectl exec has returned only a part of {file}")))?;
        settings::content_has(content, entries).map_err(|error| Failure::Failed(error.to_string()))
    }
}

impl StatefulSet {
    fn survey_pod(&self, id: BrokerId) -> Result<NodeSurvey, Failure> {
        let assignment = &self.assignments[&id];
        let change = assignment.change().expect("only a rolling operation has a survey");
        self.in_pod(id, |shell| {
            let Some(process) = PodProcess::find(shell)? else { return Ok(NodeSurvey::default()) };
            let program = process.program(shell)?;
            let is_outdated = match (change, &program) {
                (Change::Configure { .. }, _) => {
                    !process.has_entries(shell, &settings::wanted(change, &assignment.settings))?
                }
                (Change::Upgrade, Program::Kedge(version)) => version.split(' ').next() != Some(VERSION),
                _ => false,
            };
            Ok(NodeSurvey { program: Some(program), is_outdated, latest: None })
        })
    }

    pub(super) fn survey_pods(&self) -> Result<Survey, Failure> {
        let ids = self.ids();
        let snapshot = self.snapshot(&ids)?;
        if let Some(refusal) = snapshot.rolling(&self.workload).and_then(|set| set.refusal()) {
            return Err(Failure::Failed(format!("{}: {refusal}", self.name)));
        }
        let latest = self.store.read_any(ROLLING_KEYS)?;
        // Such a pod may end at any moment, and its operation has to be continued anyway.
        let is_restarting =
            |id: &BrokerId| latest.iter().any(|(it, _)| it.nodes.get(id).is_some_and(|node| node.is_restarting));
        let mut survey = in_parallel(ids.iter().map(|id| (id, *id)), |id| {
            if self.is_running(&snapshot, id) && !is_restarting(&id) {
                self.survey_pod(id)
            } else {
                Ok(NodeSurvey::default())
            }
        })?;
        let Some((stored, mut journal)) = latest else { return Ok(survey) };
        for (id, node) in &mut survey {
            node.latest = stored.rolling.as_ref().map(|operation| Latest {
                procedure: operation.procedure.clone(),
                intent: stored.nodes.get(id).map(|node| node.intent),
                is_restarting: stored.nodes.get(id).is_some_and(|node| node.is_restarting),
                journal: std::mem::take(&mut journal),
            });
        }
        Ok(survey)
    }

    /// Fails unless a pod that has been restarted runs what the command asks for.
    pub(super) fn check_is_changed(&self, id: BrokerId) -> Result<(), Failure> {
        let assignment = &self.assignments[&id];
        let Some(change) = assignment.change().filter(|it| !matches!(it, Change::Restart { .. })) else {
            return Ok(());
        };
        let NodeSurvey { program, is_outdated, .. } = self.survey_pod(id)?;
        let advice = match (change, &program) {
            (_, None) => return Err(Failure::NotYet(format!("node {id}: its container has no Kafka or Kedge process"))),
            (Change::Configure { .. }, _) if is_outdated => {
                "its properties file does not have the values of this command. To correct a value, take the operation back \
                 with --back, and begin again"
                    .to_owned()
            }
            (Change::Upgrade, Some(program)) if is_outdated => format!("it runs {program}, and not Kedge {VERSION}"),
            (Change::Move { to }, Some(program)) if program.is_kedge() != (*to == Target::Kedge) => {
                format!("it still runs {program}")
            }
            _ => return Ok(()),
        };
        self.in_pod(id, |_| Err(Failure::Failed(advice)))
    }
}
