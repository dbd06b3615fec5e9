//! Apache Kafka's leader fails while the other Apache Kafka voter lacks changes that the passive Kedge voter has.

use kedge_harness::topics::topic_id;

use super::*;

impl Journey {
    /// The follower is killed and misses a new topic. The leader is killed after `meanwhile`. The follower must then be elected, with the
    /// topic. Both run Apache Kafka again at the end.
    pub(super) fn fail_over_to_lagging_voter(
        &mut self,
        [leader_id, follower_id, passive_id]: [i32; 3],
        meanwhile: impl FnOnce(&mut Journey),
    ) {
        let bootstrap = self.handover.bootstrap();
        let topic = format!("missed-{}", self.step);
        self.handover.node(follower_id).process().kill_hard();
        create_in_sync(&bootstrap, &topic, (2, 2), &[]);
        let id_before = topic_id(&bootstrap, &topic);
        meanwhile(self);
        let mark = self.handover.node(passive_id).process().log_mark();
        self.handover.node(leader_id).process().kill_hard();
        self.replace_with_apache(follower_id);
        let passive = self.handover.node(passive_id).process();
        passive.wait_for_log_line_after(mark, &["resigns as the temporary leader"], SOON).unwrap();
        // A controller that had lost the topic would create it with another ID.
        create_in_sync(&bootstrap, &topic, (2, 2), &[]);
        self.replace_with_apache(leader_id);
        assert_eq!(topic_id(&bootstrap, &topic), id_before);
    }
}

/// Returns the leader, the Apache Kafka follower and the passive voter.
fn with_one_passive_voter(version: ClassPath) -> (Journey, [i32; 3]) {
    let mut journey = Journey::after_migration(version, 3);
    journey.handover.write_files();
    journey.handover.hand_quorum_over();
    let [follower_id, passive_id, leader_id] = journey.handover.followers_first("apache-kafka")[..] else {
        unreachable!()
    };
    journey.replace_with_apache(follower_id);
    (journey, [leader_id, follower_id, passive_id])
}

#[test]
fn a_lagging_apache_kafka_voter_gets_the_log_from_kedge() {
    let (mut journey, ids) = with_one_passive_voter(ClassPath::Kafka4_4_0);
    journey.fail_over_to_lagging_voter(ids, |_| ());
    journey.end();
}

#[cfg(feature = "long")]
#[test]
fn an_apache_kafka_voter_without_a_log_gets_a_snapshot_from_kedge() {
    for version in [ClassPath::Kafka4_0_2, ClassPath::Kafka4_4_0] {
        let (mut journey, ids @ [_, follower_id, passive_id]) = with_one_passive_voter(version);
        journey.replace_with_apache(1);
        journey.fail_over_to_lagging_voter(ids, |journey| {
            journey.wait_for_snapshot(passive_id);
            fs::remove_dir_all(journey.handover.config(follower_id).log_dir().join("__cluster_metadata-0")).unwrap();
        });
        assert!(journey.newest_snapshot(follower_id).is_some());
        journey.end();
    }
}
