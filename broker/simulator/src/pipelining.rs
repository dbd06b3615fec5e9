//! An idempotent producer with several requests in flight on one connection, one partition in each, as librdkafka sends
//! them.

use std::{collections::VecDeque, sync::Arc};

use bytes::Bytes;
use kedge_metadata_state::BrokerId;
use kedge_net::client::PipelinedConnection;
use kedge_protocol::{ErrorCode, batch::BatchBuilder};
use tokio::time::timeout;

use crate::{
    client::{Client, TIMEOUT},
    load::{PRODUCE_VERSION, base_offset, places, produce_request, producer_id},
    oracle::Place,
    site::BEGINNING_MS,
    witness::Witness,
};

/// How many batches of a producer a leader recognizes as duplicates.
const IN_FLIGHT_MAX: usize = 5;

/// The batches of one partition that are not acknowledged, oldest first.
struct Unacknowledged {
    place: Place,
    batches: VecDeque<(String, Bytes)>,
    next_sequence: i32,
}

/// Writes to all partitions that promise durability, until the faults have ended and everything is acknowledged.
pub(crate) async fn produce(mut client: Client, witness: Arc<Witness>) {
    let (producer_id, producer_epoch) = producer_id(&mut client).await;
    let empty = |place| Unacknowledged { place, batches: VecDeque::new(), next_sequence: 0 };
    let mut partitions: Vec<Unacknowledged> = places(false).map(empty).collect();
    while !witness.is_calm() || partitions.iter().any(|partition| !partition.batches.is_empty()) {
        for (number, partition) in partitions.iter_mut().enumerate().filter(|_| !witness.is_calm()) {
            // As in Kafka, a leader takes any sequence from a producer that it does not know. A second batch could
            // overtake a refused first one.
            let is_known = partition.next_sequence as usize > partition.batches.len();
            let in_flight_max = if is_known { IN_FLIGHT_MAX } else { 1 };
            while partition.batches.len() < in_flight_max && !client.random.one_in(4) {
                let value = format!("idempotent-pipelined-{number}:{}", partition.next_sequence);
                let mut batch = BatchBuilder::new(0).producer(producer_id, producer_epoch, partition.next_sequence);
                batch.append(BEGINNING_MS, None, Some(value.as_bytes()), &[]);
                partition.batches.push_back((value, batch.build()));
                partition.next_sequence += 1;
            }
        }
        let broker_id = client.any_broker();
        let mut led = Vec::new();
        for partition in &mut partitions {
            if client.leader(partition.place).await.is_some_and(|(leader_id, _)| leader_id == broker_id) {
                led.push(partition);
            }
        }
        if exchange(&mut client, &witness, broker_id, &mut led).await.is_none() {
            led.iter().for_each(|partition| client.forget_leader(partition.place));
        }
        client.pause(60).await;
    }
    witness.ends();
}

/// Sends all batches of these partitions, and then reads the responses. None if the connection fails.
async fn exchange(
    client: &mut Client,
    witness: &Witness,
    broker_id: BrokerId,
    partitions: &mut [&mut Unacknowledged],
) -> Option<()> {
    let turns = (0..IN_FLIGHT_MAX).flat_map(|turn| (0..partitions.len()).map(move |index| (index, turn)));
    let sent: Vec<(usize, String, Bytes)> = turns
        .filter_map(|(index, turn)| {
            partitions[index].batches.get(turn).cloned().map(|(value, batch)| (index, value, batch))
        })
        .collect();
    if sent.is_empty() {
        return Some(());
    }
    let mut connection = PipelinedConnection::new(client.connect(broker_id).await.ok()?, PRODUCE_VERSION);
    for (index, _, batch) in &sent {
        connection.send(&produce_request(partitions[*index].place, None, -1, batch)).expect("it can be encoded");
        // Some requests arrive together, and others after something has changed.
        if client.random.one_in(3) {
            timeout(TIMEOUT, std::future::poll_fn(|context| connection.poll_flush(context))).await.ok()?.ok()?;
            client.pause(30).await;
        }
    }
    for (index, value, _) in sent {
        let response = timeout(TIMEOUT, connection.response()).await.ok()?.ok()?;
        let partition = &mut *partitions[index];
        let place = partition.place;
        let is_oldest = partition.batches.front().is_some_and(|(oldest, _)| *oldest == value);
        match base_offset(Some(response)) {
            Ok(offset) => {
                witness.tell(format_args!("{place} has {value} at {offset}"));
                witness.check(|oracle| oracle.acknowledged(place, offset, &[value]));
                witness.acknowledged(place, offset);
                // Behind a failed batch it is sent again, and must then be recognized at the same offset.
                if is_oldest {
                    partition.batches.pop_front();
                }
            }
            Err(Some(ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER)) if is_oldest => {
                witness.fail(format!("{place} refuses {value}, although all earlier batches are acknowledged"));
            }
            Err(error) => {
                if !is_oldest {
                    witness.tell(format_args!("{value} fails behind a failed batch with {error:?}"));
                }
                client.forget_leader(place);
            }
        }
    }
    Some(())
}
