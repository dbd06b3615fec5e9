//! Loses the last in-sync replica of three topics for good, while the other two replicas differ in length.
//!
//! The shorter one comes first in the assignment, so an election that compares no logs loses half of the records. The broker that later
//! takes the lost one's ID has an empty disk.

use std::{
    ops::Range,
    time::{Duration, Instant},
};

use kedge_protocol::{
    ErrorCode,
    batch::{BatchBuilder, BatchIter},
    wire::Records,
};

use super::{Checked, Run, checks::Anomaly, not_recovered, poll};
use crate::{
    SOON,
    recorder::now_ms,
    requests,
    topics::{create_on_brokers, describe},
    wire,
};

const RECORDS: i64 = 40;
const TIMEOUT: Duration = Duration::from_secs(10);

impl Run<'_> {
    /// The seed chooses the broker.
    pub(super) fn lose_broker(&mut self, seed: u64) -> Checked<()> {
        let mut ids = self.nodes.broker_ids();
        ids.rotate_left((seed % 3) as usize);
        let [lost, shorter, longer] = ids[..] else { panic!("the schedule needs three brokers") };
        let name = |kind: &str| format!("{kind}-{}", now_ms());
        // The brokers' files have a `min.insync.replicas` of 2, so Kafka's default has to be set.
        let topics = [(name("volunteer"), "2"), (name("unclean"), "1"), (name("replaced"), "1")];
        let [(volunteer, _), (unclean, _), (replaced, _)] = &topics;
        for (topic, min_isr) in &topics {
            create_on_brokers(&self.nodes.bootstrap(), topic, &ids, &[("min.insync.replicas", min_isr)]);
        }
        for (offsets, isr, stopped) in
            [(0..RECORDS / 2, &ids[..], shorter), (RECORDS / 2..RECORDS, &[lost, longer][..], longer)]
        {
            topics.iter().try_for_each(|(topic, _)| self.write(topic, isr, offsets.clone()))?;
            self.say(&format!("  stop broker {stopped}"));
            self.nodes.server(stopped).stop()?;
        }
        self.say(&format!("  lose broker {lost}, and start the others"));
        self.nodes.server(lost).erase_logs();
        self.summary.count_injected("brokers that never returned");
        [shorter, longer].into_iter().for_each(|id| self.nodes.server(id).start());
        [shorter, longer].into_iter().try_for_each(|id| self.nodes.server(id).wait_until_started())?;
        self.check_all_kept(volunteer)?;

        self.say("  run an unclean election");
        let election = self.nodes.commands.unclean_election(unclean);
        if self.leader_of(unclean).is_ok_and(|(leader, _)| leader != lost) {
            // The longer replica was still in the ISR, because the quorum lost its majority before it could record the shutdown.
            self.say("  it is not needed");
        } else {
            self.nodes.commands.must_succeed(&election)?;
        }
        self.check_all_kept(unclean)?;

        self.say(&format!("  start a new broker {lost}"));
        self.nodes.server(lost).start();
        self.check_all_kept(replaced)
    }

    /// The leader and the ISR of the topic's only partition.
    fn leader_of(&self, topic: &str) -> Result<(i32, Vec<i32>), String> {
        let partition = describe(&self.nodes.bootstrap(), topic)?.remove(0);
        Ok((partition.leader.ok_or(format!("{topic} has no leader"))?, partition.isr))
    }

    fn address_of(&self, id: i32) -> String {
        self.nodes.brokers().iter().find(|broker| broker.id == id).unwrap().config().bootstrap()
    }

    /// Waits for this ISR, whose first member leads, and writes records whose values are their offsets.
    fn write(&self, topic: &str, isr: &[i32], offsets: Range<i64>) -> Checked<()> {
        let leader = self.address_of(isr[0]);
        let is_ready = || match self.leader_of(topic)? {
            (id, found) if id == isr[0] && found.len() == isr.len() => values(&leader, topic).map(drop),
            other => Err(format!("{topic} has the leader and ISR {other:?}")),
        };
        poll(Instant::now() + SOON, is_ready).map_err(not_recovered)?;
        let mut batch = BatchBuilder::new(0);
        offsets.for_each(|offset| batch.append(now_ms() as i64, None, Some(&offset.to_be_bytes()), &[]));
        let request = requests::produce(topic, 0, &batch.build(), TIMEOUT.as_millis() as i32);
        let answer = wire::call(&leader, 9, &request, TIMEOUT).map_err(not_recovered)?;
        match ErrorCode(answer.responses[0].partition_responses[0].error_code) {
            ErrorCode::NONE => Ok(()),
            error => Err(vec![Anomaly::ClientFailed(format!("a write to {topic} has failed with {error:?}"))]),
        }
    }

    /// Waits until a leader serves the topic with a full high watermark.
    fn check_all_kept(&mut self, topic: &str) -> Checked<()> {
        let read_all = || match values(&self.address_of(self.leader_of(topic)?.0), topic)? {
            values if values.iter().copied().eq(0..RECORDS) => Ok(()),
            values => Err(format!("{topic} has the records {values:?}, of {RECORDS} that were acknowledged")),
        };
        poll(Instant::now() + SOON, read_all).map_err(not_recovered)?;
        self.summary.count_checked("partitions that kept all records of a lost broker", 1);
        Ok(())
    }
}

/// What a consumer gets from this broker.
fn values(address: &str, topic: &str) -> Result<Vec<i64>, String> {
    let answer = wire::call(address, 11, &requests::fetch(topic, 0, 0, 1 << 20), TIMEOUT)?;
    let partition = answer.responses.into_iter().next().unwrap().partitions.remove(0);
    let (ErrorCode::NONE, Some(Records::Bytes(bytes))) = (ErrorCode(partition.error_code), partition.records) else {
        return Err(format!("a fetch of {topic} from {address} has failed with {:?}", ErrorCode(partition.error_code)));
    };
    let mut values = Vec::new();
    for batch in BatchIter::new(&bytes) {
        for record in batch.unwrap().records().unwrap() {
            values.push(i64::from_be_bytes(record.unwrap().value.unwrap().try_into().unwrap()));
        }
    }
    Ok(values)
}
