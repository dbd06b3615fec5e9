//! The only Apache Kafka voter fails just after the handover, and nobody acts.

use std::time::{Duration, Instant};

use kedge_harness::{Kedge, combined_configs, handover::TAKES_BACK, node::Node, status::kinds};
use serde_json::json;

use super::{long::of_nodes, *};

const OUTAGE_MAX: Duration = Duration::from_secs(60);

impl Journey {
    /// Waits for the Kedge leader that the passive voters elect, and checks that each has converted its log once, into one generation.
    pub(super) fn wait_for_take_back(&mut self, apache_id: i32, round: usize) {
        wait_for("a Kedge leader", || self.handover.json("status")["led_by"] == "kedge");
        let mut generations = Vec::new();
        for id in self.handover.voter_ids.clone().into_iter().filter(|id| *id != apache_id) {
            assert_eq!(self.handover.node(id).process().log_lines(&[TAKES_BACK]).unwrap().len(), round, "voter {id}");
            let file = self.handover.config(id).log_dir().join("__cluster_metadata-0/kedge-generation");
            generations.push(fs::read(file).unwrap());
        }
        assert!(generations.iter().all(|it| *it == generations[0]), "{generations:?}");
    }
}

/// Each node is a broker and a voter, so the partitions have no full ISR and no new leader until the quorum has one.
#[test]
fn writes_resume_within_a_minute_and_the_handover_can_be_completed() {
    let site = TestSite::new("apache_4").unwrap();
    let nodes = Kedge::start_all(&site, combined_configs(&site, &Properties::new()));
    let mut journey = of_nodes(&site, nodes.into_iter().map(Node::Kedge).collect(), &json!({}));
    journey.handover.write_files();
    let (apache_id, watched) = journey.handover.hand_quorum_over();
    journey.record(watched);
    let mut survivors = journey.handover.broker_ids.clone();
    survivors.sort_by_key(|id| *id == apache_id);
    // The watch sends its changes through the first of these.
    let bootstrap = Vec::from_iter(survivors.iter().map(|id| journey.handover.config(*id).bootstrap())).join(",");

    for (round, is_killed) in [(1, true), (2, false)] {
        let watch = MetadataWatch::start(&bootstrap);
        let process = journey.handover.node(apache_id).process();
        if is_killed {
            process.kill_hard()
        } else {
            process.pause()
        }
        let began = Instant::now();
        // The other brokers' metadata still has this one in every ISR.
        let status = journey.status().json();
        assert_eq!(kinds(&status)[..2], ["no-quorum-leader", "broker-down"], "{status}");
        assert!(status["problems"][0]["nodes"] == json!([apache_id]) && kinds(&status).contains(&"stalled-writes"));
        journey.wait_for_take_back(apache_id, round);
        let leaderless = began.elapsed();
        journey.load.wait_for_more(100, SOON);
        let outage = began.elapsed();
        println!("killed: {is_killed}; Kedge led after {leaderless:?}, and writes resumed after {outage:?}");
        assert!(outage < OUTAGE_MAX, "{outage:?}");

        if is_killed {
            journey.handover.replace_with_apache(apache_id);
        } else {
            journey.handover.node(apache_id).process().resume();
        }
        journey.handover.wait_until_led_by("kedge");
        journey.watched.push(watch.stop());
        journey.assert_healthy();
        journey.record(journey.handover.change_leader("start"));
    }
    for id in &survivors[..2] {
        journey.replace_with_apache(*id);
        journey.handover.wait_until_led_by("apache-kafka");
    }
    journey.end();
}
