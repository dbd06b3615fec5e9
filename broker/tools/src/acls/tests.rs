//! What the flags ask for, and which do not go together.

use super::*;
use crate::{answers, parsed};

fn plan(line: &str) -> Result<String, ToolError> {
    let args: AclsArgs = parsed(TOOL, line);
    args.check()?;
    let rules = if args.add { args.rules_to_add()? } else { args.rules()? };
    let text = rules.iter().map(|(pattern, entries)| format!("{pattern}\n{}\n", lines(entries)));
    Ok(text.collect())
}

#[test]
fn roles_are_the_permissions_that_their_clients_need() {
    let lines = [
        "--add --allow-principal User:ann --producer --topic orders --transactional-id t --idempotent",
        "--add --allow-principal User:ann --consumer --topic orders --group g --resource-pattern-type prefixed",
        "--add --allow-principal User:ann --producer --consumer --topic orders --group g",
        "--add --allow-principal User:ann --allow-host 10.0.0.1 --deny-principal User:bob --operation read --operation Describe --topic *",
        "--remove --topic orders --resource-pattern-type match",
        "--add --deny-principal User:ann --cluster",
        "--add --allow-principal User:ann --user-principal User:bob --operation CREATE_TOKENS",
    ];
    let texts = lines.map(|line| format!("{line}\n{}", plan(line).unwrap()));
    insta::assert_snapshot!(texts.join("\n"));
}

#[test]
fn flags_that_do_not_fit_together() {
    let lines = [
        "--topic t",
        "--add --list",
        "--list --producer",
        "--add --allow-principal User:ann --producer --operation Read --topic t",
        "--add --allow-principal User:ann --producer",
        "--add --allow-principal User:ann --consumer --topic t",
        "--add --allow-principal User:ann --consumer --topic t --group g --cluster",
        "--add --idempotent --topic t",
        "--add --topic t",
        "--add --allow-principal User:ann",
        "--add --allow-principal ann --topic t",
        "--add --allow-principal User:ann --topic t --operation Fly",
        "--add --allow-principal User:ann --group g --operation Write",
        "--add --allow-principal User:ann --topic t --resource-pattern-type match",
        "--add --principal User:ann --topic t",
        "--authorizer-properties zookeeper.connect=localhost:2181 --list",
    ];
    insta::assert_snapshot!(answers(&lines, plan));
}

#[test]
fn a_name_after_the_cluster_flag_is_ignored() {
    let with_name = plan("--add --cluster kafka-cluster --allow-principal User:ann").unwrap();
    assert_eq!(with_name, plan("--add --cluster --allow-principal User:ann").unwrap());
}
