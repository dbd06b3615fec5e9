//! Partition reassignment with the tools of Kafka 3.9 and 2.0, `kedge reassign`, and Cruise Control's calls. Their output must match the
//! same snapshots in ZooKeeper mode and in KRaft mode. With `--long`, it must also match on Apache Kafka 3.9.2.

mod subject;
mod transcript;

use kedge_harness::{SOON, load::client_source, page::Page, topics::wait_for_full_isr};
use kedge_real_parts::{JavaProgram, KedgeProcess};
use subject::{On, Product, Subject};
use transcript::{Tool, Transcript};

#[test]
fn on_zookeeper() {
    move_partitions(Product::Kedge, On::ZooKeeper);
}

#[test]
fn on_a_quorum() {
    move_partitions(Product::Kedge, On::Quorum);
}

#[cfg(feature = "long")]
#[test]
fn on_apaches_zookeeper() {
    move_partitions(Product::Apache, On::ZooKeeper);
}

#[cfg(feature = "long")]
#[test]
fn on_apaches_quorum() {
    move_partitions(Product::Apache, On::Quorum);
}

fn move_partitions(product: Product, on: On) {
    let subject = Subject::start(product, on, 3);
    for tool in [Tool::Apache, Tool::Kedge] {
        insta::assert_snapshot!("moves", Transcript::of(&subject, tool).moves());
    }
    insta::assert_snapshot!("cruise_control", cruise_control(&subject));
    if on == On::ZooKeeper {
        insta::assert_snapshot!("old_tool", Transcript::of(&subject, Tool::Old).old_moves());
    }
    subject.stop();
}

/// The calls of Cruise Control's executor, and how it would take the answers.
fn cruise_control(subject: &Subject) -> String {
    let program = JavaProgram::compile(&subject.site, &client_source("CruiseControl.java")).unwrap();
    let directories = subject.log_dirs[0].each_ref().map(|directory| directory.display().to_string());
    let args = [&subject.bootstrap, "orders", &directories[1], &directories[0]];
    let mut process = program.spawn("cruise-control", args).unwrap();
    assert!(process.wait_for_exit(SOON * 3).unwrap().success());
    let lines = process.log_lines(&[": "]).unwrap();
    lines.join("\n")
}

/// `docs/moving-partitions.md`, command by command.
#[test]
fn the_page_does_what_it_says() {
    let mut subject = Subject::start(Product::Kedge, On::Quorum, 4);
    let create = ["topics", "--create", "--topic", "payments", "--replica-assignment", "4:1,2:4"];
    subject.kedge(&create).success().unwrap();
    let mut page = Page::read(&subject.site, "moving-partitions.md");
    let disk = subject.log_dirs[1][1].display().to_string();
    page.names =
        vec![("kafka1:9092,kafka2:9092".to_owned(), subject.bootstrap.clone()), ("/var/lib/kedge/b".to_owned(), disk)];
    for phase in ["move", "disk", "leave"] {
        page.run_phase(phase);
    }
    subject.stop_last();
    page.run_phase("forget");
    // Broker 4 is gone, so broker 3 is drained instead.
    page.names
        .extend([("--drain 4", "--drain 3"), ("draining 4", "draining 3")].map(|(a, b)| (a.to_owned(), b.to_owned())));
    page.run_phase("balance");
    subject.stop();
}

#[test]
fn a_broker_with_replicas_is_unregistered_only_with_force() {
    let mut subject = Subject::start(Product::Kedge, On::Quorum, 2);
    wait_for_full_isr(&subject.bootstrap, "notes", SOON);
    subject.stop_last();
    let unregister = |flags: &[&str]| {
        let command = ["cluster", "unregister", "--bootstrap-server", &subject.bootstrap, "--id", "2"];
        KedgeProcess::run(&subject.site, [&command[..], flags].concat(), SOON).unwrap()
    };
    let refused = unregister(&[]);
    assert_eq!(refused.exit_code(), Some(1), "{refused:?}");
    assert!(refused.stderr.contains("still has replicas (3)") && refused.stderr.contains("--drain 2"), "{refused:?}");
    assert_eq!(unregister(&["--force"]).success().unwrap(), "Broker 2 is no longer registered.\n");
    subject.stop();
}
