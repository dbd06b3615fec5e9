//! The matrix as data: what is covered, how a client is judged, and that what is recorded is whole.

use super::{
    axes::{CLIENTS, PEERS, is_at_least, tours},
    *,
};

#[test]
fn the_page_is_that_of_the_recorded_cells_and_none_is_absent() {
    let matrix = Matrix::recorded();
    let absent: Vec<String> = tours(matrix.seed).into_iter().filter(|it| !matrix.has(it)).map(|it| it.name).collect();
    assert_eq!(absent, [""; 0], "run cargo xtask compat");
    assert_eq!(matrix.to_json(), include_str!("../../../../docs/compatibility.json"));
    assert_eq!(page::to_markdown(&matrix), include_str!("../../../../docs/compatibility.md"));
}

#[test]
fn a_seed_draws_the_same_tours_again_and_no_client_that_its_peer_is_too_old_for() {
    assert_eq!(tours(1), tours(1));
    assert_ne!(tours(1), tours(2));
    for tour in (0..200).flat_map(tours).filter(|tour| tour.clients.contains(&&CLIENTS[7])) {
        assert!(tour.peer.is_none_or(|peer| is_at_least(peer, "2.1")), "{tour:?}");
    }
    assert!(PEERS.is_sorted_by(|older, newer| !is_at_least(older, newer)));
}

#[test]
fn a_step_differs_if_it_fails_or_comes_to_something_else() {
    let seen = |steps: [Result<&str, &str>; 4]| -> Seen {
        let owned = steps.map(|step| step.map(str::to_owned).map_err(str::to_owned));
        ["a", "b", "c", "d"].map(str::to_owned).into_iter().zip(owned).collect()
    };
    let apache = reference_of(&seen([Ok("stored as lz4"), Ok("2"), Err("late"), Err("late")]));
    insta::assert_debug_snapshot!(differences(&seen([Ok("stored as none"), Err("refused"), Err("hangs"), Ok("1")]), Some(&apache)), @r#"
    [
        "a: stored as none; on Apache Kafka: stored as lz4",
        "b: refused",
        "c: hangs; it fails on Apache Kafka too",
    ]
    "#);
}

#[test]
fn a_failure_stands_in_the_answer_its_row_and_the_reasons() {
    let (mut matrix, tour) = (Matrix::new(1), Tour::of_clients(|name| name == "kcat-1.7.1"));
    let mut cells = tour.blank(&Outcome::Pass);
    matrix.record(&tour, "1234abcd", cells[1..].to_vec());
    assert!(!matrix.has(&tour));
    cells[2].outcome = Outcome::Fails("resume: <old> records".to_owned());
    cells.reverse();
    matrix.record(&tour, "1234abcd", cells);
    assert!(matrix.has(&tour));
    let page = page::to_markdown(&matrix);
    let row = "- kcat 1.7.1: `dual` **fails** (1); the rest pass.";
    for words in ["works, but see kcat 1.7.1", row, "1. resume: &lt;old> records"] {
        assert!(page.contains(words), "{words} is not in {page}");
    }
    let cell = r#"{"tour":"clients","zookeeper":"3.9.5","peer":null,"client":"kcat-1.7.1","phase":"dual","result":"fails","reason":"resume: <old> records"},"#;
    assert!(matrix.to_json().lines().any(|line| line == cell), "{}", matrix.to_json());
    assert_eq!(serde_json::from_str::<Matrix>(&matrix.to_json()).unwrap(), matrix);
}

#[test]
fn a_known_client_fault_explains_only_its_own_phase_step_and_symptom() {
    let is_unexplained = |peer, phase, differences: &[&str]| {
        let tour = Tour { peer: Some(peer), ..Tour::of_clients(|_| true) };
        let differences: Vec<String> = differences.iter().map(|line| (*line).to_owned()).collect();
        tour.judge("kafka-python-2.0.2", phase, &differences).fails_unexplained()
    };
    let stall = "acks=1 gzip: no answer in 60 s";
    assert!(!is_unexplained("2.0.0", Phase::Back, &[stall]));
    assert!(is_unexplained("2.4.1", Phase::Back, &[stall]));
    assert!(is_unexplained("2.0.0", Phase::Dual, &[stall]));
    assert!(is_unexplained("2.0.0", Phase::Back, &["admin create: no answer in 60 s"]));
    assert!(is_unexplained("2.0.0", Phase::Back, &["acks=1 gzip: stored as none; on Apache Kafka: stored as gzip"]));
    assert!(is_unexplained("2.0.0", Phase::Back, &[stall, "resume: 3 records are read again"]));
    assert_eq!(Matrix::recorded().cells.iter().find(|cell| cell.fails_unexplained()), None);
}

#[test]
fn not_controller_is_a_known_client_fault_only_where_an_apache_kafka_broker_can_have_sent_it() {
    let is_unexplained = |client, peer, phase| {
        let tour = Tour { peer, ..Tour::of_clients(|_| true) };
        let difference = "admin create: org.apache.kafka.common.errors.NotControllerException:".to_owned();
        tour.judge(client, phase, &[difference]).fails_unexplained()
    };
    assert!(!is_unexplained("java-1.1.1", Some("3.9.2"), Phase::Back));
    assert!(is_unexplained("java-1.1.1", None, Phase::Back));
    assert!(is_unexplained("java-1.1.1", Some("3.9.2"), Phase::Joining));
    assert!(is_unexplained("java-2.0.0", Some("3.9.2"), Phase::Back));
}

#[test]
fn a_tour_that_is_recorded_again_changes_only_its_own_results_and_commit() {
    let tours = tours(1);
    let mut whole = Matrix::new(1);
    tours.iter().for_each(|tour| whole.record(tour, "old", tour.blank(&Outcome::Pass)));
    assert!(page::to_markdown(&whole).contains("All results are from Kedge's commit `old`."));
    let mut later = Matrix::new(1);
    later.record(&tours[1], "new", tours[1].blank(&Outcome::Fails("resume: late".to_owned())));
    let updated = whole.clone().updated_with(&later);
    assert_eq!(updated.cells.len(), whole.cells.len());
    assert!(updated.cells.iter().all(|cell| cell.fails_unexplained() == (cell.tour == tours[1].name)));
    assert!(page::to_markdown(&updated).contains("- Commit `new`: `zookeeper-3.4.14`\n"));
    assert_eq!(whole.updated_with(&Matrix::new(2)), Matrix::new(2));
}
