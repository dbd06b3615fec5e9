//! The count of partitions with a hanging transaction.

use kedge_protocol::batch::{BatchBuilder, ControlType};

use super::*;
use crate::AppendOrigin;

const MAX_TIMEOUT_MS: i32 = 900_000;
const LATE_AFTER_MS: i64 = 1_200_000;
const START_MS: i64 = 1_700_000_000_000;

async fn append(broker: &TestBroker, batch: BatchBuilder) {
    broker.manager.append(id(0), batch.build(), 1, AppendOrigin::Coordinator, Duration::ZERO).await.unwrap();
}

fn transactional(producer_id: i64) -> BatchBuilder {
    BatchBuilder::new(0).producer(producer_id, 0, -1).transactional()
}

#[tokio::test]
async fn a_leader_counts_from_the_last_batch_of_its_oldest_open_transaction() {
    let broker = TestBroker::start(1).with_cluster([0; 3]);
    broker.learn([partition_record(id(0), 1, 5, &[1], 10)]);
    let late_at = |after_ms| broker.manager.partitions_with_late_transactions(START_MS + after_ms, MAX_TIMEOUT_MS);
    assert_eq!(late_at(2 * LATE_AFTER_MS), 0);

    for (producer_id, after_ms) in [(7, 0), (7, 10), (8, 20)] {
        let mut batch = transactional(producer_id);
        batch.append(START_MS + after_ms, None, Some(b"v"), &[]);
        append(&broker, batch).await;
    }
    assert_eq!([late_at(LATE_AFTER_MS + 10), late_at(LATE_AFTER_MS + 11)], [0, 1]);

    let mut marker = transactional(7).control();
    marker.append_transaction_marker(START_MS + 30, ControlType::Abort, 0);
    append(&broker, marker).await;
    assert_eq!([late_at(LATE_AFTER_MS + 20), late_at(LATE_AFTER_MS + 21)], [0, 1]);

    broker.learn([partition_record(id(0), 2, 6, &[2], 11)]);
    assert_eq!(late_at(2 * LATE_AFTER_MS), 0, "a follower does not count");
}
