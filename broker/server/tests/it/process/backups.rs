//! Checked and scheduled backups, with the command lines of `docs/recovery.md`, of the systemd unit and of the CronJob.

use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use serde_json::{Value, json};

use super::{
    Running,
    cluster::{BACKUP, BROKER, CLUSTER_ID, Cluster, FORMAT, PREVIEW, RESET},
    create_topic, free_port, kedge, text, wait_for_line, wait_for_metadata,
};

const UNIT: &str = include_str!("../../../../../scripts/dist/systemd/kedge-backup.service");
const CRON_JOB: &str = include_str!("../../../../../scripts/dist/kubernetes/backup.yaml");

/// The exit code, and all that the command prints.
fn run(arguments: &[&str]) -> (i32, String) {
    let output = kedge(arguments);
    (output.status.code().unwrap(), text(&output.stdout) + &text(&output.stderr))
}

/// Runs `ExecStart` as systemd expands it, with the variables of a drop-in: `${NAME}` is one word, and `$NAME` is split.
fn run_unit(drop_in: &[(&str, &str)]) -> (i32, String) {
    let values = |key: &'static str| UNIT.lines().filter_map(move |line| line.strip_prefix(key));
    let mut variables = BTreeMap::from_iter(values("Environment=").map(|line| line.split_once('=').unwrap()));
    drop_in.iter().for_each(|(name, value)| assert!(variables.insert(name, value).is_some(), "{name}"));
    let line = values("ExecStart=/usr/bin/kedge ").next().unwrap();
    run(&Vec::from_iter(line.split(' ').flat_map(|word| match word.strip_prefix('$') {
        Some(name) if name.starts_with('{') => vec![variables[name.trim_matches(['{', '}'])]],
        Some(name) => variables[name].split_whitespace().collect(),
        None => vec![word],
    })))
}

/// Runs the container's command, with these controllers and this directory as its volume.
fn run_cron_job(controllers: &str, volume: &str) -> (i32, String) {
    let list = |key: &str| {
        let lines = CRON_JOB.lines().map(str::trim).skip_while(|line| !line.ends_with(key)).skip(1);
        Vec::from_iter(lines.map_while(|line| line.strip_prefix("- ")).map(|word| word.trim_matches('\'')))
    };
    let mount = CRON_JOB.lines().find_map(|line| line.split_once("mountPath: ")).unwrap().1;
    let words = list("command:").into_iter().skip(1).chain(list("args:"));
    run(&Vec::from_iter(words.map(|word| match word {
        _ if word == mount => volume,
        _ if word.starts_with("kedge-controller-0.") => controllers,
        _ => word,
    })))
}

/// The oldest is the first.
fn backups_in(dir: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let mut paths = Vec::from_iter(paths.filter(|path| path.extension().is_some_and(|it| it == "backup")));
    paths.sort();
    paths
}

fn verify(file: &Path, connection: &[&str]) -> (i32, Value) {
    let flags = ["backup", "--json", "--verify", file.to_str().unwrap()];
    let (code, output) = run(&[&["metadata-quorum"], connection, &flags].concat());
    let report: Value = serde_json::from_str(&output).unwrap_or_else(|_| panic!("{output}"));
    assert_eq!(report["exit_code"], code);
    (code, report)
}

#[test]
fn scheduled_backups_rotate_survive_an_empty_quorum_and_recover_the_cluster() {
    let mut cluster = Cluster::start(false);
    let (controllers, dir) = ([1, 2, 3].map(|id| cluster.address(id)).join(","), cluster.dir.path().join("backups"));
    let drop_in = [("CONTROLLERS", &*controllers), ("DIRECTORY", dir.to_str().unwrap()), ("KEEP", "2")];
    let connection = ["--bootstrap-controller", &controllers];
    let assert_succeeds = |(code, output): (i32, String)| assert!(code == 0 && !output.contains("Warning"), "{output}");
    assert_succeeds(run_cron_job(&controllers, dir.to_str().unwrap()));
    let first = backups_in(&dir).remove(0);
    assert_eq!([&dir, &first].map(|path| fs::metadata(path).unwrap().permissions().mode() & 0o777), [0o700, 0o600]);
    (0..2).for_each(|_| assert_succeeds(run_unit(&drop_in)));
    let good = backups_in(&dir);
    assert!(good.len() == 2 && !first.exists(), "{good:?}");

    cluster.documented(1, BACKUP);
    create_topic(&cluster.address(BROKER), "newer", 1);
    assert!(cluster.documented(1, "--describe metadata.backup").contains("1 broker, 2 topics, 2 partitions"));
    let verified = cluster.documented(1, "--verify metadata.backup");
    assert!(verified.contains("Changes    1 new topic") && verified.ends_with("recover can use it.\n"), "{verified}");
    let (code, report) = verify(&good[1], &connection);
    assert!(code == 0 && report["cluster"]["offsets_behind"].as_i64() > Some(0), "{report}");
    let (code, output) = run(&["metadata-quorum", "backup", "--verify", good[1].to_str().unwrap(), "--cluster", "x"]);
    assert!(code == 3 && output.contains("and not to cluster x"), "{output}");

    let assert_fails = |reason: &str| {
        let (code, output) = run_unit(&drop_in);
        assert!(code == 1 && output.contains(reason), "{output}");
        assert_eq!(backups_in(&dir), good);
    };
    cluster.wipe(&[1, 2, 3]);
    assert_fails("No node has sent the metadata");
    assert_eq!(verify(&good[1], &connection).0, 4);
    for node_id in 1..BROKER {
        cluster.documented(node_id, FORMAT);
        cluster.start_node(node_id);
    }
    (1..BROKER).for_each(|node_id| cluster.wait_for(node_id, "registered with the active controller"));
    assert_fails("its controllers were formatted again");
    let (code, report) = verify(&good[1], &connection);
    assert_eq!((code, &report["problems"][0]["kind"]), (3, &json!("other-log")));

    cluster.kill(&[1, 2, 3]);
    let flags = format!("--from {} --execute --cluster $CLUSTER", good[1].display());
    let output = cluster.try_documented(1, PREVIEW, &flags).unwrap();
    assert!(output.contains("has every change that they have applied") && !output.contains("lost"), "{output}");
    cluster.start_node(1);
    cluster.documented(2, RESET);
    cluster.start_node(2);
    cluster.assert_has_all_records();
    assert_succeeds(run_unit(&drop_in));
    assert_eq!(backups_in(&dir)[0], good[1]);
}

#[test]
fn a_secured_quorum_is_backed_up_and_no_check_shows_a_secret() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).display().to_string();
    let [broker, controller] = [(); 2].map(|()| format!("127.0.0.1:{}", free_port()));
    let login =
        "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"admin\" password=\"planted-1\"";
    let server = format!(
        "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@{controller}\nlog.dirs={}\n\
         listeners=PLAINTEXT://{broker},CONTROLLER://{controller}\ncontroller.listener.names=CONTROLLER\nkedge.admin.listen=\n\
         listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT\nsasl.enabled.mechanisms=PLAIN\n\
         sasl.mechanism.controller.protocol=PLAIN\nlistener.name.controller.plain.sasl.jaas.config={login} user_admin=\"planted-1\";",
        path("data")
    );
    fs::write(path("server"), server).unwrap();
    let client = format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={login};");
    fs::write(path("client"), client).unwrap();
    let succeed = |line: String| {
        let (code, output) = run(&Vec::from_iter(line.split(' ')));
        assert!(code == 0 && !output.contains("planted"), "{line}: {output}");
        output
    };
    succeed(format!("storage format -t {} -c {}", CLUSTER_ID, path("server")));
    let mut command = Command::new(env!("CARGO_BIN_EXE_kedge"));
    command.args(["server", &path("server"), "--log-file", &path("log")]).stdout(Stdio::null());
    let _node = Running::start(&mut command, Path::new(&path("log")));
    let alter = format!("configs --bootstrap-server {broker} --alter");
    succeed(format!("{alter} --user alice --add-config SCRAM-SHA-512=[password=planted-2]"));
    succeed(format!("{alter} --broker-defaults --add-config com.example.token=planted-3"));
    wait_for_metadata(Path::new(&path("data")), "planted-3");
    wait_for_line(Path::new(&path("log")), "registered with the active controller");

    let (backups, options) = (path("backups"), format!("--controller-config {}", path("client")));
    let drop_in = [("CONTROLLERS", &*controller), ("DIRECTORY", &backups), ("CLIENT_OPTIONS", &options)];
    assert_eq!((run_unit(&drop_in[..2]).0, run_unit(&drop_in).0), (1, 0));
    let [file] = &backups_in(Path::new(&backups))[..] else { panic!("one backup") };
    assert!(String::from_utf8_lossy(&fs::read(file).unwrap()).contains("planted-3"));
    let secured = format!("--bootstrap-controller {controller} {options}");
    for flags in ["--describe", "--verify", "--json --describe", "--json --verify"] {
        let output = succeed(format!("metadata-quorum {secured} backup {flags} {}", file.display()));
        assert!(!output.contains("alice") && output.to_lowercase().contains("scram"), "{output}");
    }
    succeed(format!("scrub {secured}"));

    // A broker's answer lacks the secrets, so it must not displace a complete backup.
    let (code, output) =
        run(&["metadata-quorum", "--bootstrap-server", &broker, "backup", "--out-dir", &backups, "--keep", "1"]);
    assert!(code == 1 && output.contains("lacks the cluster's secrets"), "{output}");
    assert_eq!(backups_in(Path::new(&backups)), std::slice::from_ref(file));
}
