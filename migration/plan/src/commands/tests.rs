//! The runbook explains each step in its own words, but must have the commands that a run executes, in the same order.

use super::*;
use crate::{
    example_clusters,
    files::Files,
    layout::{Layout, Paths},
    operations::{self, Operation},
    procedure::Procedure,
    routes::{Plan, Route},
    runbook::{self, runbook},
    state::{ClusterStatus, Direction},
};

/// The runbook's `kedge` commands, each on one line.
fn commands_in(text: &str) -> Vec<String> {
    text.replace("\\\n    ", "").lines().filter(|line| line.starts_with("kedge ")).map(str::to_owned).collect()
}

#[test]
fn a_value_is_one_argument_of_a_process_and_one_word_of_a_shell() {
    let line = CommandLine::new("migrate report")
        .option("sign", &Value::text("-it's a key"))
        .option("out", &Value::text("my plan/").join("report"));
    assert_eq!(line.arguments(), ["migrate", "report", "--sign=-it's a key", "--out=my plan/report"]);
    assert_eq!(line.for_shell("kedge"), r"kedge migrate report --sign '-it'\''s a key' --out 'my plan/report'");
    assert_eq!(name(&line.words("--execute").arguments()), "kedge migrate report --execute");
}

#[test]
fn each_step_on_the_cluster_has_the_same_commands_in_the_runbook() {
    let cluster = example_clusters::cluster(4, 3, 9);
    for route in [Route::Kedge, Route::Combined, Route::ApacheBrokers] {
        let voters =
            route.has_separate_controllers().then(|| (11..=13).map(|id| (id, format!("c{id}:9093"))).collect());
        let layout = Layout::new(&cluster, route, Target::Apache4, voters, Paths::default()).unwrap();
        let procedure = Procedure::new(&layout, &Files::default(), String::new());
        let commands = runbook::commands(&layout, &Files::default());
        let book = runbook(&layout, &Plan::new(&cluster, Some(route)), &Files::default());
        for step in procedure.steps.iter().filter(|step| step.nodes.is_empty()) {
            let status = step.name.phases().map(|(phase, _)| ClusterStatus { phase, ..ClusterStatus::default() });
            let operations = operations::of_step(step, Direction::Forward, status);
            let executed = operations.before.iter().chain(&operations.changes).flat_map(|operation| {
                let Operation::Cluster(operation) = operation else { panic!("{operation:?} needs a host") };
                commands_in(&commands.of_cluster(*operation).for_shell("kedge"))
            });
            let section = book.split("\n## ").find(|it| it.contains(&format!("(`{}`)\n", step.name))).unwrap();
            assert_eq!(commands_in(section), executed.collect::<Vec<_>>(), "{route:?}");
        }
    }
}
