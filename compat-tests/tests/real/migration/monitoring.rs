//! The canary, the guard rails, `safe-to-restart` and the signed report, through a migration in which nodes fail.

#[cfg(feature = "long")]
mod long;

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use kedge_harness::{
    SOON,
    cluster::{FIRST_CONTROLLER_ID, Shape},
    migration::MigrationCluster,
    topics::{all_in_sync, create_on_brokers, create_on_the_wire},
    wait_for,
};
use kedge_real_parts::{KedgeProcess, Properties, TestSite, ToolOutput};
use serde_json::Value;

const THREE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 3 };

fn shipped(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/dist/monitoring").join(file)
}

/// The queries of the alert rules and of the Grafana dashboard.
fn queries(file: &str) -> Vec<String> {
    fn collect(value: &Value, found: &mut Vec<String>) {
        found.extend(value["expr"].as_str().map(str::to_owned));
        let members = value.as_object().into_iter().flat_map(|object| object.values());
        members.chain(value.as_array().into_iter().flatten()).for_each(|inner| collect(inner, found));
    }
    let mut found = Vec::new();
    collect(&serde_yaml_ng::from_str(&fs::read_to_string(shipped(file)).unwrap()).unwrap(), &mut found);
    assert!(found.len() > 10, "{found:?}");
    found
}

fn safe_to_restart(subject: &MigrationCluster, node_id: i64, more: &[&str]) -> ToolOutput {
    let line = format!("migrate safe-to-restart {node_id} --bootstrap-server {}", subject.cluster.bootstrap());
    KedgeProcess::run(&subject.cluster.site, line.split(' ').chain(more.iter().copied()), SOON).unwrap()
}

#[track_caller]
fn assert_exit(output: &ToolOutput, exit_code: i32, words: &str) {
    let text = format!("{} {}", output.stdout, output.stderr).split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(output.exit_code() == Some(exit_code) && text.contains(words), "{output:?}");
}

fn assert_shipped_queries_use_served_metrics(subject: &MigrationCluster) {
    let all = [queries("prometheus-alerts.yaml"), queries("grafana-dashboard.json")].concat().join(" ");
    let words = all.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let names: BTreeSet<&str> = words.filter(|word| word.contains('_')).collect();
    wait_for("every metric of the alert rules and the Grafana dashboard", || {
        let nodes = subject.cluster.controllers.iter().chain(&subject.cluster.brokers);
        let pages: String = nodes.map(|node| node.metrics()).collect();
        let served: BTreeSet<&str> = pages.lines().filter_map(|line| line.split([' ', '{']).next()).collect();
        let missing: Vec<_> = names.difference(&served).collect();
        if missing.is_empty() { Ok(()) } else { Err(format!("{missing:?}")) }
    });
}

/// Writes a signed report, and checks that the signatures hold for exactly these bytes. Returns the JSON document.
fn signed_report(subject: &MigrationCluster) -> Value {
    let directory = subject.cluster.site.directory();
    let shell = |script: &str| Command::new("sh").args(["-ec", script]).current_dir(directory).output().unwrap();
    let key = shell("ssh-keygen -q -t ed25519 -N '' -f key; echo \"ops $(cat key.pub)\" > allowed_signers");
    assert!(key.status.success(), "{key:?}");
    assert_exit(&subject.command("report", &["--out", "report", "--sign", "missing"]), 4, "no file was written");
    assert!(!directory.join("report.html").exists());
    assert_exit(&subject.command("report", &["--out", "logs/"]), 4, "this is a directory");
    subject.command("report", &["--out", "report.html", "--sign", "key"]).success().unwrap();
    for file in ["report.html", "report.json"] {
        let verify = format!("ssh-keygen -Y verify -f allowed_signers -I ops -n kedge-report -s {file}.sig <");
        assert!(shell(&format!("{verify} {file}")).status.success());
        let mut bytes = fs::read(directory.join(file)).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        fs::write(directory.join("changed"), bytes).unwrap();
        assert!(!shell(&format!("{verify} changed")).status.success());
    }
    serde_json::from_slice(&fs::read(directory.join("report.json")).unwrap()).unwrap()
}

#[test]
fn an_offline_partition_holds_the_migration_and_the_report_tells_it_after_a_failover() {
    let site = TestSite::new("monitoring").unwrap();
    let mut subject = MigrationCluster::prepare_without_migration_settings(&site, THREE, &Properties::new());
    let bootstrap = subject.cluster.bootstrap();
    create_on_the_wire(&bootstrap, "orders", (3, 3), &[("min.insync.replicas", "2")]).unwrap().unwrap();
    create_on_brokers(&bootstrap, "single", &[3], &[]);
    assert_exit(&subject.command("monitor", &[]), 0, "canary off guard guard rails off");
    assert_exit(&subject.command("monitor", &["--canary", "on", "--guard-rails", "on"]), 0, "guard rails on");
    subject.forward();
    subject.wait_until_equal();
    assert_shipped_queries_use_served_metrics(&subject);

    all_in_sync(&bootstrap);
    assert_exit(&safe_to_restart(&subject, 1, &[]), 0, "is safe");
    assert_exit(&safe_to_restart(&subject, 3, &["--wait"]), 3, "single-0: replicas [3]");
    assert_exit(&safe_to_restart(&subject, 3, &["--accept-downtime"]), 0, "1 of its");
    assert_exit(&safe_to_restart(&subject, 9, &["--wait"]), 4, "no node 9");
    subject.cluster.brokers[2].stop();
    assert_exit(&safe_to_restart(&subject, 1, &[]), 3, "orders-0");
    subject.wait_for_state(&["holding(offline partitions: 1)"], SOON, |_| ());
    assert!(subject.try_order("finalize").unwrap_err().to_string().contains("KM607"));
    subject.cluster.brokers[2].restart();
    assert_exit(&safe_to_restart(&subject, 1, &["--wait"]), 0, "is safe");
    all_in_sync(&bootstrap);
    subject.wait_for_status("no offline partition", |status| status["partitions"]["offline"] == 0);
    subject.command("resume", &[]).success().unwrap();

    let active = subject.status().unwrap().node_id();
    let index = (active - i64::from(FIRST_CONTROLLER_ID)) as usize;
    let other = i64::from(FIRST_CONTROLLER_ID) + (index as i64 + 1) % 3;
    assert_exit(&safe_to_restart(&subject, active, &[]), 0, "2 of 3 voters");
    subject.cluster.controllers[index].kill();
    subject.wait_for_status("the canary on another controller", |status| {
        status["canary"]["recent"]["read"].as_u64() > Some(0)
    });
    assert_exit(
        &safe_to_restart(&subject, other, &["--bootstrap-controller", &subject.controllers]),
        3,
        "1 of 3 voters",
    );
    subject.cluster.controllers[index].restart();
    wait_for("finalize is allowed", || subject.command("finalize", &[]).success());
    subject.finalize();

    let report = signed_report(&subject);
    let entries = report["history"].as_array().unwrap().iter().filter(|entry| entry["command"].is_string());
    let commands: Vec<String> = entries
        .map(|entry| {
            let issuer = &entry["issuer"];
            let who =
                if issuer["is_guard_rail"] == true { "guard rails" } else { issuer["principal"].as_str().unwrap() };
            format!("{} by {who}", entry["command"].as_str().unwrap().split([' ', ':']).next().unwrap())
        })
        .collect();
    let by_operator = |command| format!("{command} by User:ANONYMOUS");
    let hold = "hold by guard rails".to_owned();
    assert_eq!(
        commands,
        [by_operator("monitor"), by_operator("start"), hold, by_operator("resume"), by_operator("finalize")]
    );
    let last = report["verifications"].as_array().unwrap().last().unwrap();
    let topics = &last["classes"]["topics"];
    assert!(last["command"] == "finalize" && topics["kraft_count"] == 3, "{last}");
    assert_eq!(topics["zookeeper_hash"], topics["kraft_hash"]);
    let canary = &report["canary"];
    assert!(canary["read"].as_u64() > Some(0) && canary["lost"] == 0 && canary["duplicated"] == 0, "{canary}");
}
