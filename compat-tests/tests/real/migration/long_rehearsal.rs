//! A rehearsal of 100,000 partitions, beside the real migration of the same cluster. It prints the times, and checks the memory.

use std::{
    process::Command,
    time::{Duration, Instant},
};

use kedge_harness::{cluster::Shape, many_topics::create_topics, migration::MigrationCluster};
use kedge_real_parts::{KedgeProcess, ManagedProcess, Properties, TestSite};
use serde_json::Value;

const MEMORY_LIMIT: u64 = 1_000_000_000;

#[test]
fn a_rehearsal_of_100_000_partitions_fits_into_one_gigabyte() {
    let site = TestSite::new("long_rehearsal").unwrap();
    let shape = Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 1 };
    let subject = MigrationCluster::prepare_without_migration_settings(&site, shape, &Properties::new());
    create_topics(&site, &subject.cluster.bootstrap(), "t", 1_000, 100, 1);

    let result = site.directory().join("rehearsal.json");
    let mut command = Command::new("sh");
    command.args(["-c", r#"exec "$0" migrate rehearse --json --zookeeper "$1" > "$2""#]);
    command.arg(KedgeProcess::binary().unwrap()).arg(&subject.connect).arg(&result);
    let began = Instant::now();
    let mut rehearsal = ManagedProcess::spawn(&site, "rehearsal", command).unwrap();
    let mut peak_bytes = 0;
    while rehearsal.is_running() {
        let status = std::fs::read_to_string(format!("/proc/{}/status", rehearsal.pid())).unwrap_or_default();
        let peak =
            status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.strip_suffix("kB")?.trim().parse::<u64>().ok());
        peak_bytes = peak_bytes.max(peak.unwrap_or(0) * 1024);
        std::thread::sleep(Duration::from_millis(20));
    }
    println!(
        "rehearsal: {:.1?}, {} MB\n{}",
        began.elapsed(),
        peak_bytes / 1_000_000,
        rehearsal.log_lines(&[" s  "]).unwrap().join("\n")
    );
    let outcome: Value = serde_json::from_slice(&std::fs::read(result).unwrap()).unwrap();
    println!("read in {} ms, estimates: {}", outcome["read_ms"], outcome["estimates"]);
    assert!(outcome["exit_code"] == 0 && outcome["objects"]["partitions"] == 100_000, "{outcome}");
    assert!((1..MEMORY_LIMIT).contains(&peak_bytes));

    for verb in ["start", "rollback", "start", "finalize"] {
        let zookeeper = ["--zookeeper", &subject.connect];
        let args = [
            &["--execute", "--cluster", &subject.cluster_id, "--wait"],
            &zookeeper[..if verb == "start" { 2 } else { 0 }],
        ]
        .concat();
        let began = Instant::now();
        subject.command(verb, &args).success().unwrap();
        println!("{verb}: {:.1?}, copy {}", began.elapsed(), subject.status().unwrap().document()["copy"]);
    }
}
