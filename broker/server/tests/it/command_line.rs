//! Kedge's own commands as a script runs them: environment variables, `--json` and exit codes. No server is needed.

use std::process::{Command, Output};

fn kedge(variables: &[(&str, &str)], words: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_kedge"));
    command.env_clear().envs(variables.iter().copied()).args(words.split(' ')).output().unwrap()
}

/// Each case has an invalid value, so that the error shows which one was used.
fn error(variables: &[(&str, &str)], words: &str) -> String {
    let output = kedge(variables, words);
    assert_eq!(output.status.code(), Some(4), "{words}: {output:?}");
    String::from_utf8(output.stderr).unwrap()
}

#[test]
fn a_variable_stands_in_for_an_option_that_is_not_given() {
    let controllers = [("KEDGE_BOOTSTRAP_CONTROLLER", "of-variable")];
    for command in ["migrate status", "handover status"] {
        assert!(error(&controllers, command).contains("of-variable"), "{command}");
        assert!(error(&controllers, &format!("{command} --bootstrap-controller of-option")).contains("of-option"));
    }
    assert!(error(&[("KEDGE_BOOTSTRAP_CONTROLLER", "")], "migrate status").contains("no controller specified"));
    for name in ["KEDGE_COMMAND_CONFIG", "KEDGE_CONTROLLER_CONFIG"] {
        assert!(error(&[(name, "/missing.properties")], "migrate status").contains("/missing.properties"), "{name}");
    }
}

#[test]
fn a_variable_is_ignored_if_a_file_names_the_cluster() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("server.properties");
    std::fs::write(&file, "broker.id=1\n").unwrap();
    let variables = [("KEDGE_BOOTSTRAP_CONTROLLER", "of-variable"), ("KEDGE_ZOOKEEPER", "127.0.0.1:1")];
    for (command, wanted) in [("resume", "no controller specified"), ("dismiss", "no ZooKeeper specified")] {
        assert!(
            error(&variables, &format!("migrate {command} --from {}", file.display())).contains(wanted),
            "{command}"
        );
    }
}

#[test]
fn zookeeper_may_come_from_a_variable_except_for_an_undo() {
    let variables = [("KEDGE_ZOOKEEPER", "127.0.0.1:1"), ("KEDGE_COMMAND_CONFIG", "/missing.properties")];
    for command in ["migrate plan", "migrate dismiss"] {
        assert_eq!(kedge(&[], command).status.code(), Some(64), "{command}");
        assert!(error(&variables, command).contains("/missing.properties"), "{command}");
    }
    assert_eq!(kedge(&variables, "migrate undo").status.code(), Some(64));
}

#[test]
fn json_is_printed_even_if_no_node_could_be_asked() {
    for command in ["migrate finalize", "handover start --wait-timeout 5"] {
        let output = kedge(&[], &format!("{command} --json"));
        let result: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!((output.status.code(), &result["exit_code"]), (Some(4), &4.into()), "{command}");
        assert!(result["error"].as_str().unwrap().contains("--bootstrap-controller"), "{result}");
    }
}
