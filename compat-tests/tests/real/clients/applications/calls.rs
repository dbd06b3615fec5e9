//! Valid and invalid requests as applications send them, with a transcript line for each response. The topic `a` has three partitions, `b`
//! has a compression codec, and `c` is compacted.

use kedge_harness::{SOON, recorder::now_ms, requests, wait_for, wire};
use kedge_protocol::{
    ErrorCode, Request,
    batch::{BatchBuilder, BatchHeader},
    messages::*,
    wire::Records,
};
use kedge_real_parts::eventually;

type Producer = (i64, i16);

/// What a client tries again after, without a word.
const LATER: [ErrorCode; 7] = [
    ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
    ErrorCode::COORDINATOR_NOT_AVAILABLE,
    ErrorCode::NOT_COORDINATOR,
    ErrorCode::CONCURRENT_TRANSACTIONS,
    ErrorCode::NOT_LEADER_OR_FOLLOWER,
    ErrorCode::NOT_ENOUGH_REPLICAS,
    ErrorCode::UNSTABLE_OFFSET_COMMIT,
];

struct Client<'a> {
    address: &'a str,
    text: String,
}

pub(crate) fn transcript(address: &str) -> String {
    let mut client = Client { address, text: String::new() };
    for key_type in [0, 1] {
        let find = FindCoordinatorRequest { key: "any".to_owned(), key_type, ..Default::default() };
        client.ask("find a coordinator", 3, &find, |answer| vec![answer.error_code]);
    }
    client.transactions();
    client.fencing();
    client.static_members();
    client.partitions();
    client.text
}

/// Opens a transaction in `a-2` behind the back of every coordinator.
pub(crate) fn leave_hanging(address: &str) -> Option<()> {
    let answer = wire::call(address, 9, &produce_request(("a", 2), (4711, 0), 0), SOON).unwrap();
    (answer.responses[0].partition_responses[0].error_code == 0).then_some(())
}

fn produce_request((topic, index): (&str, i32), producer: Producer, sequence: i32) -> ProduceRequest {
    let mut batch = BatchBuilder::new(0).producer(producer.0, producer.1, sequence).transactional();
    batch.append(now_ms() as i64 - 1, None, Some(b"value"), &[]);
    ProduceRequest { transactional_id: Some("t".to_owned()), ..requests::produce(topic, index, &batch.build(), 10_000) }
}

impl Client<'_> {
    /// Each request on a connection of its own, as from another process: Flink commits so.
    fn ask<R: Request>(
        &mut self,
        what: &str,
        api_version: i16,
        request: &R,
        codes: fn(&R::Response) -> Vec<i16>,
    ) -> R::Response {
        let answer = wait_for(what, || {
            let answer = wire::call(self.address, api_version, request, SOON)?;
            let later = codes(&answer).into_iter().map(ErrorCode).find(|code| LATER.contains(code));
            later.map_or(Ok(answer), |code| Err(code.to_string()))
        });
        let names: Vec<_> = codes(&answer).into_iter().map(|code| ErrorCode(code).name()).collect();
        self.text += &format!("{what} (v{api_version}): {}\n", names.join(", "));
        answer
    }

    fn note(&mut self, seen: impl std::fmt::Debug) {
        self.text += &format!("    {seen:?}\n");
    }

    fn init(
        &mut self,
        what: &str,
        api_version: i16,
        (id, timeout_ms): (&str, i32),
        (producer_id, producer_epoch): Producer,
    ) -> Producer {
        let request = InitProducerIdRequest {
            transactional_id: Some(id.to_owned()),
            transaction_timeout_ms: timeout_ms,
            producer_id,
            producer_epoch,
        };
        let answer = self.ask(what, api_version, &request, |answer| vec![answer.error_code]);
        self.note(("epoch", answer.producer_epoch));
        (answer.producer_id, answer.producer_epoch)
    }

    fn add(&mut self, what: &str, api_version: i16, producer: Producer, places: &[(&str, i32)]) {
        let topic = |(name, index): &(&str, i32)| add_partitions_to_txn_request::AddPartitionsToTxnTopic {
            name: (*name).to_owned(),
            partitions: vec![*index],
        };
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: "t".to_owned(),
            v3_and_below_producer_id: producer.0,
            v3_and_below_producer_epoch: producer.1,
            v3_and_below_topics: places.iter().map(topic).collect(),
            ..Default::default()
        };
        self.ask(what, api_version, &request, |answer| {
            let mut topics: Vec<_> = answer.results_by_topic_v3_and_below.iter().collect();
            topics.sort_by_key(|topic| &topic.name);
            topics.iter().map(|topic| topic.results_by_partition[0].partition_error_code).collect()
        });
    }

    fn produce(&mut self, what: &str, api_version: i16, place: (&str, i32), producer: Producer, sequence: i32) {
        let request = produce_request(place, producer, sequence);
        let answer =
            self.ask(what, api_version, &request, |answer| vec![answer.responses[0].partition_responses[0].error_code]);
        self.note(("offset", answer.responses[0].partition_responses[0].base_offset));
    }

    fn end(&mut self, what: &str, api_version: i16, (producer_id, producer_epoch): Producer, committed: bool) {
        let request = EndTxnRequest { transactional_id: "t".to_owned(), producer_id, producer_epoch, committed };
        self.ask(what, api_version, &request, |answer| vec![answer.error_code]);
    }

    fn add_offsets(&mut self, what: &str, api_version: i16, (producer_id, producer_epoch): Producer) {
        let request = AddOffsetsToTxnRequest {
            transactional_id: "t".to_owned(),
            producer_id,
            producer_epoch,
            group_id: "g".to_owned(),
        };
        self.ask(what, api_version, &request, |answer| vec![answer.error_code]);
    }

    fn commit(
        &mut self,
        what: &str,
        api_version: i16,
        producer: Producer,
        (member_id, generation_id): (&str, i32),
        committed_offset: i64,
    ) {
        let partition =
            txn_offset_commit_request::TxnOffsetCommitRequestPartition { committed_offset, ..Default::default() };
        let request = TxnOffsetCommitRequest {
            transactional_id: "t".to_owned(),
            group_id: "g".to_owned(),
            producer_id: producer.0,
            producer_epoch: producer.1,
            generation_id,
            member_id: member_id.to_owned(),
            group_instance_id: None,
            topics: vec![txn_offset_commit_request::TxnOffsetCommitRequestTopic {
                name: "a".to_owned(),
                partitions: vec![partition],
                ..Default::default()
            }],
        };
        self.ask(what, api_version, &request, |answer| vec![answer.topics[0].partitions[0].error_code]);
    }

    fn offset(&mut self, require_stable: bool) {
        let request = OffsetFetchRequest { require_stable, ..requests::offset_fetch("g", "a", &[0]) };
        let answer = self.ask("the group's offset", 7, &request, |answer| {
            vec![answer.topics.first().map_or(answer.error_code, |it| it.partitions[0].error_code)]
        });
        self.note(answer.topics[0].partitions[0].committed_offset);
    }

    fn describe(&mut self, id: &str) {
        let request = DescribeTransactionsRequest { transactional_ids: vec![id.to_owned()] };
        let it = self
            .ask("describe", 0, &request, |answer| vec![answer.transaction_states[0].error_code])
            .transaction_states
            .remove(0);
        let mut topics: Vec<_> = it.topics.into_iter().map(|topic| (topic.topic, topic.partitions)).collect();
        topics.sort();
        self.note((
            it.transaction_state,
            it.producer_epoch,
            it.transaction_timeout_ms,
            it.transaction_start_time_ms.signum(),
            topics,
        ));
    }

    /// What a `read_committed` consumer is told of a partition.
    fn fetch(&mut self, topic: &str, fetch_offset: i64) {
        let request = requests::fetch(topic, 0, fetch_offset, 1 << 20);
        let request = FetchRequest { isolation_level: 1, max_bytes: 1 << 20, ..request };
        let only = |answer: &FetchResponse| answer.responses.clone().into_vec().remove(0).partitions.remove(0);
        let data = only(&self.ask(&format!("fetch {topic} at {fetch_offset}"), 11, &request, |answer| {
            vec![answer.responses.clone().into_vec()[0].partitions[0].error_code]
        }));
        let aborted: Vec<i64> = data.aborted_transactions.iter().flatten().map(|it| it.first_offset).collect();
        let codec = match &data.records {
            Some(Records::Bytes(bytes)) => BatchHeader::parse(bytes).ok().map(|header| header.compression()),
            _ => None,
        };
        self.note((data.log_start_offset, data.last_stable_offset, data.high_watermark, aborted, codec));
    }

    fn transactions(&mut self) {
        const NOBODY: Producer = (-1, -1);
        self.add("add before init", 3, (0, 0), &[("a", 0)]);
        self.describe("t");
        self.init("an empty id", 4, ("", 60_000), NOBODY);
        self.init("too long a timeout", 4, ("t", 900_001), NOBODY);
        self.init("no timeout", 4, ("t", 0), NOBODY);
        self.init("an id that stays idle", 4, ("idle", 60_000), NOBODY);
        let producer = self.init("init", 4, ("t", 60_000), NOBODY);
        self.describe("t");
        self.end("end without a transaction", 3, producer, true);
        self.produce("records before their partition", 9, ("a", 0), producer, 0);
        self.produce("the same", 11, ("a", 0), producer, 0);
        self.add("add with a topic that is not there", 3, producer, &[("a", 0), ("nothing", 0)]);
        self.add("add as another producer", 3, (producer.0 + 99, 0), &[("a", 0)]);
        self.add("add", 3, producer, &[("a", 0), ("b", 0)]);
        self.produce("the second batch first", 9, ("a", 0), producer, 1);
        for (what, place, sequence) in
            [("records", ("a", 0), 0), ("again", ("a", 0), 0), ("a gap", ("a", 0), 5), ("records", ("b", 0), 0)]
        {
            self.produce(what, 9, place, producer, sequence);
        }
        self.commit("offsets before their partition", 3, producer, ("", -1), 10);
        self.commit("the same", 4, producer, ("", -1), 10);
        self.add_offsets("add offsets", 3, producer);
        self.commit("offsets of nobody's member", 3, producer, ("somebody", 1), 10);
        self.commit("offsets", 3, producer, ("", -1), 10);
        self.offset(false);
        self.fetch("a", 0);
        self.describe("t");
        for (what, committed) in [("commit", true), ("again", true), ("abort after it", false)] {
            self.end(what, 3, producer, committed);
        }
        self.offset(true);
        self.describe("t");
        self.add("add", 3, producer, &[("a", 0)]);
        self.produce("records", 9, ("a", 0), producer, 1);
        self.add_offsets("add offsets", 0, producer);
        self.commit("offsets", 0, producer, ("", -1), 20);
        self.end("abort", 0, producer, false);
        self.end("again", 0, producer, false);
        self.produce("records that are late", 9, ("a", 0), producer, 2);
        self.offset(true);
        self.fetch("a", 0);
        self.fetch("b", 0);
    }

    fn fencing(&mut self) {
        let old = self.init("init", 4, ("t", 60_000), (-1, -1));
        self.add("add", 3, old, &[("a", 0)]);
        self.produce("records", 9, ("a", 0), old, 0);
        let new = self.init("another process", 4, ("t", 60_000), (-1, -1));
        self.produce("records of the fenced one", 9, ("a", 0), old, 1);
        self.produce("where no marker was", 9, ("a", 1), old, 0);
        for api_version in [0, 3] {
            self.add("it adds", api_version, old, &[("a", 0)]);
            self.add_offsets("it adds offsets", api_version, old);
            self.commit("it commits offsets", api_version, old, ("", -1), 30);
            self.end("it commits", api_version, old, true);
        }
        self.init("it asks for another epoch", 3, ("t", 60_000), old);
        self.init("the same", 4, ("t", 60_000), old);
        self.init("the new one does", 4, ("t", 1), new);
        let hasty = self.init("again", 4, ("t", 1), new);
        self.add("add", 3, hasty, &[("a", 1)]);
        let aborted = ListTransactionsRequest {
            state_filters: vec!["CompleteAbort".to_owned(), "Odd".to_owned()],
            ..Default::default()
        };
        let listed = eventually(SOON, "the timeout", || {
            wire::call(self.address, 1, &aborted, SOON).ok().filter(|it| !it.transaction_states.is_empty())
        });
        self.note(listed.unwrap().unknown_state_filters);
        self.end("a commit after the timeout", 3, hasty, true);
        self.describe("t");
        let topics =
            vec![describe_producers_request::TopicRequest { name: "a".to_owned(), partition_indexes: vec![0, 9] }];
        let described = self.ask("producers", 0, &DescribeProducersRequest { topics }, |answer| {
            answer.topics[0].partitions.iter().map(|it| it.error_code).collect()
        });
        let it = &described.topics[0].partitions[0].active_producers[0];
        self.note((it.producer_epoch, it.last_sequence, it.coordinator_epoch, it.current_txn_start_offset));
    }

    fn join(&mut self, what: &str, api_version: i16, member_id: &str) -> String {
        let request = JoinGroupRequest {
            group_id: "static".to_owned(),
            session_timeout_ms: 30_000,
            rebalance_timeout_ms: 30_000,
            member_id: member_id.to_owned(),
            group_instance_id: Some("one".to_owned()),
            protocol_type: "custom".to_owned(),
            protocols: vec![join_group_request::JoinGroupRequestProtocol {
                name: "p".to_owned(),
                ..Default::default()
            }],
            ..Default::default()
        };
        let it = self.ask(what, api_version, &request, |answer| vec![answer.error_code]);
        if it.error_code == 0 {
            self.note((
                it.generation_id,
                it.member_id.starts_with("one-"),
                "leads",
                it.leader == it.member_id,
                it.members.len(),
                it.skip_assignment,
            ));
        }
        it.member_id
    }

    fn sync(&mut self, member_id: &str, assignment: &'static str) {
        let assignments = vec![sync_group_request::SyncGroupRequestAssignment {
            member_id: member_id.to_owned(),
            assignment: assignment.into(),
        }];
        let (group_id, member_id, group_instance_id) =
            ("static".to_owned(), member_id.to_owned(), Some("one".to_owned()));
        let request = SyncGroupRequest {
            group_id,
            generation_id: 1,
            member_id,
            group_instance_id,
            assignments,
            ..Default::default()
        };
        let answer = self.ask("sync", 3, &request, |answer| vec![answer.error_code]);
        self.note(answer.assignment);
    }

    fn static_members(&mut self) {
        let first = self.join("a static member joins", 5, "");
        self.sync(&first, "its share");
        self.join("it starts again", 5, "");
        let third = self.join("and again", 9, "");
        self.sync(&third, "another share");
        self.sync(&first, "");
        self.join("the first process joins", 5, &first);
        let member = |instance: &str| leave_group_request::MemberIdentity {
            group_instance_id: Some(instance.to_owned()),
            ..Default::default()
        };
        let leave = LeaveGroupRequest {
            group_id: "static".to_owned(),
            members: vec![member("one"), member("two")],
            ..Default::default()
        };
        self.ask("an operator removes instances", 3, &leave, |answer| {
            answer.members.iter().map(|it| it.error_code).collect()
        });
        self.join("the last process joins", 5, &third);
    }

    fn partitions(&mut self) {
        for (name, offset) in
            [("a", 3), ("a", 1), ("a", 99), ("a", -2), ("c", 0), ("nothing", 0), ("__consumer_offsets", 0)]
        {
            let partitions = vec![delete_records_request::DeleteRecordsPartition { partition_index: 0, offset }];
            let request = DeleteRecordsRequest {
                topics: vec![delete_records_request::DeleteRecordsTopic { name: name.to_owned(), partitions }],
                timeout_ms: 10_000,
            };
            let answer = self.ask(&format!("delete {name} up to {offset}"), 2, &request, |answer| {
                vec![answer.topics[0].partitions[0].error_code]
            });
            self.note(answer.topics[0].partitions[0].low_watermark);
        }
        self.fetch("a", 2);
        self.fetch("a", 3);
        let topics = ["b", "a", "an unlawful name", "c", "bb"]
            .map(|name| describe_topic_partitions_request::TopicRequest { name: name.to_owned() });
        let mut request =
            DescribeTopicPartitionsRequest { topics: topics.into(), response_partition_limit: 2, cursor: None };
        let mut seen = std::collections::BTreeSet::new();
        loop {
            let answer = wire::call(self.address, 0, &request, SOON).unwrap();
            for topic in &answer.topics {
                let partitions = topic.partitions.iter().map(|it| {
                    (it.partition_index, it.leader_id, it.isr_nodes.clone(), it.eligible_leader_replicas.clone())
                });
                seen.insert((
                    topic.name.clone(),
                    topic.error_code,
                    topic.topic_authorized_operations,
                    partitions.collect::<Vec<_>>(),
                ));
            }
            let Some(next) = answer.next_cursor else { break };
            request.cursor = Some(describe_topic_partitions_request::Cursor {
                topic_name: next.topic_name,
                partition_index: next.partition_index,
            });
        }
        seen.into_iter().for_each(|page| self.note(page));
    }
}
