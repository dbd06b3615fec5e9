//! The runbook explains each step in its own words, but must have the commands that a run executes.

use clap::{Args as _, FromArgMatches as _};
use kedge_plan::{
    example_clusters,
    files::Files,
    layout::{Layout, Paths},
    routes::{Plan, Route},
    runbook::runbook,
};
use kedge_run::{
    operations::{self, Operation},
    state::{ClusterStatus, Direction},
};

use super::*;

/// Such as `migrate start --execute`.
fn summary(words: &[&str]) -> String {
    let subcommands = words.iter().take_while(|word| !word.starts_with('-'));
    subcommands.chain(words.iter().filter(|word| **word == "--execute")).copied().collect::<Vec<_>>().join(" ")
}

#[test]
fn each_step_on_the_cluster_has_the_same_commands_in_the_runbook() {
    let matches = RunArgs::augment_args(clap::Command::new("run")).get_matches_from(["run", "plan"]);
    let args = RunArgs::from_arg_matches(&matches).unwrap();
    let cluster = example_clusters::cluster(4, 3, 9);
    for route in [Route::Kedge, Route::Combined, Route::ApacheBrokers] {
        let voters =
            route.has_separate_controllers().then(|| (11..=13).map(|id| (id, format!("c{id}:9093"))).collect());
        let layout = Layout::new(&cluster, route, Target::Apache4, voters, Paths::default()).unwrap();
        let procedure = Procedure::new(&layout, &Files::default(), String::new());
        let commands = Commands::new(&args, &procedure);
        let book = runbook(&layout, &Plan::new(&cluster, Some(route)), &Files::default()).replace("\\\n", "");
        for step in procedure.steps.iter().filter(|step| step.nodes.is_empty()) {
            let status = step.name.phases().map(|(phase, _)| ClusterStatus { phase, ..ClusterStatus::default() });
            let operations = operations::of_step(step, Direction::Forward, status);
            let executed = operations.before.iter().chain(&operations.changes).map(|operation| {
                let Operation::Cluster(operation) = operation else { panic!("{operation:?} needs a host") };
                summary(&commands.of_cluster(*operation).iter().map(String::as_str).collect::<Vec<_>>())
            });
            let section = book.split("\n## ").find(|it| it.contains(&format!("(`{}`)\n", step.name))).unwrap();
            let lines = section.lines().filter_map(|line| line.strip_prefix("kedge "));
            let written = lines.map(|line| summary(&line.split_whitespace().collect::<Vec<_>>()));
            assert_eq!(written.collect::<Vec<_>>(), executed.collect::<Vec<_>>(), "{route:?}");
        }
    }
}
