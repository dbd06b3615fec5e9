//! Three Apache Kafka 2.0 brokers on ZooKeeper are stopped, converted, and started as Apache Kafka 4.4 on the same directories. It
//! prints the commands' output, and fails if a record or a committed offset is missing afterwards.
//!
//! `scripts/demo.sh --offline` runs it.

use std::{process::ExitCode, time::Instant};

use kedge_harness::{offline::OfflineCluster, topics::all_in_sync};
use kedge_real_parts::{ClassPath, TestSite};

const BROKERS: [i32; 3] = [1, 2, 3];

pub(crate) fn run(say: impl crate::Say) -> ExitCode {
    let site = TestSite::new("offline").unwrap();
    let mut cluster = OfflineCluster::start(&site, ClassPath::Kafka2_0_0, 3, &BROKERS, |config| config);
    say("Started ZooKeeper 3.4 and 3 Apache Kafka 2.0 brokers");
    cluster.fill();
    let (records, offsets) = cluster.counts();
    say(&format!("Wrote {records} records in the formats v0, v1 and v2, and committed {offsets} offsets"));

    say("== kedge migrate offline plan, on broker 1");
    let plan = cluster.run("plan", 1, &[]);
    assert_eq!(plan.exit_code(), Some(2), "{plan:?}");
    print!("{}", plan.stdout);

    say("== Stopping the brokers");
    let stopped = Instant::now();
    cluster.stop_brokers();
    let converting = Instant::now();
    for (verb, id) in [("export", 1)].into_iter().chain(BROKERS.map(|id| ("adopt", id))) {
        say(&format!("== kedge migrate offline {verb} --execute, on broker {id}"));
        let output = cluster.run(verb, id, &[]).success().unwrap();
        // The rest of the output repeats the plan, which was printed above.
        output.lines().skip_while(|line| !line.starts_with("done")).for_each(|line| println!("{line}"));
    }
    let conversion = converting.elapsed();

    say("== Starting Apache Kafka 4.4 on the same directories");
    let _nodes = cluster.start_apache(ClassPath::Kafka4_4_0, &BROKERS);
    all_in_sync(&cluster.bootstrap());
    let downtime = stopped.elapsed();
    cluster.zookeeper.stop_all().unwrap();
    say("All replicas are in sync, and ZooKeeper is stopped");
    cluster.assert_nothing_is_lost();
    cluster.assert_old_segments_are_in_place();
    cluster.write();
    cluster.assert_nothing_is_lost();

    say("PASSED");
    say(&format!("  all {records} records are at their offsets, and the group continued at its {offsets} offsets"));
    say("  new records and offsets are accepted");
    say(&format!(
        "  the conversion took {conversion:.1?}, of {downtime:.1?} from the first stop to all replicas in sync"
    ));
    ExitCode::SUCCESS
}
