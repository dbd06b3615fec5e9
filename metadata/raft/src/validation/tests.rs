//! Values that decode, but that no correct voter sends or stores. Unchecked, each of them would cause a panic, here or in openraft.

use std::{collections::BTreeSet, path::Path, sync::Arc, time::Duration};

use bytes::Bytes;
use kedge_metadata_state::{
    Uuid,
    voters::{Voter, VoterEndpoint, VoterSet},
};
use openraft::{
    EntryPayload, Membership,
    raft::{AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, VoteRequest},
};
use serde_json::json;

use crate::{
    RaftNode, RaftNodeConfig, RaftRpc, StartError, WriteThread,
    entry::{MetadataEntry, read_batch},
    in_process::InProcessNetwork,
    initial_voters,
    rpc::{self, Address},
    types::{Entry, LogId, Member, SnapshotMeta, StoredMembership, Vote, log_id},
    wal,
};

const HUGE_ID: u64 = 1 << 40;

fn config(dir: &Path) -> RaftNodeConfig {
    RaftNodeConfig { write_thread: WriteThread::Caller, ..RaftNodeConfig::new(1, [1, 2, 3], dir, "cluster") }
}

async fn start(config: RaftNodeConfig) -> Result<RaftNode, StartError> {
    RaftNode::start(config, InProcessNetwork::new(1).transport(1), Arc::new(|| 0)).await
}

fn from_voter_2() -> Address {
    Address {
        cluster_id: "cluster".to_owned(),
        from: 2,
        to: 1,
        generation: Default::default(),
        directories: None,
        senders_log: Default::default(),
    }
}

fn blank(term: u64, index: u64) -> Entry {
    Entry { log_id: log_id(term, index), payload: EntryPayload::Blank }
}

fn membership_entry(log_id: LogId, membership: Membership<u64, Member>) -> Entry {
    Entry { log_id, payload: EntryPayload::Membership(membership) }
}

fn of_voters(ids: [u64; 3]) -> Membership<u64, Member> {
    Membership::new(vec![BTreeSet::from(ids)], None)
}

fn append(vote: Vote, prev: LogId, entries: Vec<Entry>, commit: LogId) -> (RaftRpc, Bytes) {
    let request = AppendEntriesRequest { vote, prev_log_id: Some(prev), entries, leader_commit: Some(commit) };
    (RaftRpc::Append, rpc::append_request(&from_voter_2(), &request))
}

fn snapshot(last: LogId, membership: Membership<u64, Member>) -> (RaftRpc, Bytes) {
    let last_membership = StoredMembership::new(Some(log_id(0, 0)), membership);
    let meta = SnapshotMeta { last_log_id: Some(last), last_membership, snapshot_id: "id".to_owned() };
    let request =
        InstallSnapshotRequest { vote: Vote::new_committed(6, 2), meta, offset: 0, data: Vec::new(), done: true };
    (RaftRpc::Snapshot, rpc::snapshot_request(&from_voter_2(), &request))
}

async fn send(node: &RaftNode, (kind, request): (RaftRpc, Bytes)) -> Result<serde_json::Value, String> {
    let answer = tokio::time::timeout(Duration::from_secs(1), node.handle_rpc(kind, request)).await;
    let answer = answer.map_err(|_| "no answer".to_owned())?;
    rpc::read_answer(answer).map_err(|error| error.problem)
}

fn committed_vote_for_nobody() -> Vote {
    serde_json::from_value(json!({"leader_id": {"term": 6, "voted_for": null}, "committed": true})).unwrap()
}

fn voter(id: i32) -> Voter {
    let endpoint = VoterEndpoint { listener_name: "CONTROLLER".to_owned(), host: "host".to_owned(), port: 9093 };
    Voter { id, directory_id: Uuid::from_u128(500), endpoint }
}

#[tokio::test(start_paused = true)]
async fn an_impossible_request_is_refused_and_the_voter_goes_on() {
    let leader = Vote::new_committed(6, 2);
    let last = log_id(5, 5);
    let with = |membership| append(leader, last, vec![membership_entry(log_id(6, 6), membership)], last);
    let without_node = serde_json::from_value(json!({"configs": [[1, 2]], "nodes": {"1": {}}})).unwrap();
    let misnamed = Membership::new(vec![[1].into()], std::collections::BTreeMap::from([(1, Member::from(voter(-7)))]));
    let candidate = VoteRequest::new(Vote::new(6, HUGE_ID), Some(last));
    let heartbeat = AppendEntriesRequest {
        vote: Vote::new_committed(5, 3),
        prev_log_id: None,
        entries: vec![],
        leader_commit: None,
    };
    let second_leader = (RaftRpc::Append, rpc::append_request(&Address { from: 3, ..from_voter_2() }, &heartbeat));
    let cases = [
        (append(Vote::new_committed(6, HUGE_ID), last, vec![], last), "is not a node ID"),
        (append(committed_vote_for_nobody(), last, vec![], last), "names no leader"),
        (append(Vote::new_committed(6, 1), last, vec![], last), "is not that of its sender"),
        (append(Vote::new(6, 2), last, vec![], last), "has not won"),
        ((RaftRpc::Vote, rpc::vote_request(&from_voter_2(), &candidate)), "is not a node ID"),
        (append(leader, last, vec![blank(6, 9)], log_id(6, 9)), "cannot follow"),
        (append(leader, last, vec![blank(6, 6), blank(5, 7)], last), "cannot follow"),
        (append(leader, last, vec![blank(7, 6)], last), "later term"),
        (append(leader, log_id(5, u64::MAX), vec![], last), "out of range"),
        (with(of_voters([1, 2, HUGE_ID])), "is not a node ID"),
        (with(without_node), "is not a member"),
        (with(misnamed), "has the node ID -7"),
        (snapshot(log_id(6, 9), of_voters([1, 2, HUGE_ID])), "is not a node ID"),
        // From a quorum whose other voters were formatted again.
        (append(leader, log_id(0, 0), vec![blank(6, 1), blank(6, 2)], log_id(6, 2)), "different histories"),
        (snapshot(log_id(6, 2), of_voters([1, 2, 3])), "different histories"),
        (second_leader, "two leaders of one term"),
    ];
    let mut failures = Vec::new();
    for (number, (request, expected)) in cases.into_iter().enumerate() {
        let dir = tempfile::tempdir().unwrap();
        let node = start(config(dir.path())).await.unwrap();
        let entries = (1..=5).map(|index| blank(5, index)).collect();
        send(&node, append(Vote::new_committed(5, 2), log_id(0, 0), entries, last)).await.unwrap();
        let answer = send(&node, request).await;
        let next = send(&node, append(leader, last, vec![blank(6, 6)], log_id(6, 6))).await;
        let is_refused = answer.as_ref().is_err_and(|problem| problem.contains(expected));
        if !is_refused || next != Ok(json!(AppendEntriesResponse::<u64>::Success)) {
            failures.push(format!("case {number}: {answer:?}, and then {next:?}"));
        }
        node.shutdown().await;
    }
    assert_eq!(failures, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn an_impossible_raft_log_is_refused_at_the_start() {
    let first = || membership_entry(log_id(0, 0), of_voters([1, 2, 3]));
    let cases = [
        (Vote::new(6, 2), vec![membership_entry(log_id(0, 0), of_voters([1, 2, HUGE_ID]))], "is not a node ID"),
        (Vote::new_committed(6, HUGE_ID), vec![first()], "is not a node ID"),
        (committed_vote_for_nobody(), vec![first()], "names no leader"),
        (Vote::new(u64::MAX, 2), vec![first()], "exceeds the largest"),
        (Vote::new(6, 2), vec![first(), blank(5, 1), blank(4, 2)], "cannot follow"),
    ];
    for (vote, entries, expected) in cases {
        let dir = tempfile::tempdir().unwrap();
        let config = config(dir.path());
        wal::create(&config.raft_log_dir(), vote, None, entries).unwrap();
        let refusal = start(config).await.err().expect(expected).to_string();
        assert!(refusal.contains(expected), "{refusal}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_initial_voter_with_a_negative_id_is_refused_at_the_start() {
    let dir = tempfile::tempdir().unwrap();
    initial_voters::write(dir.path(), &VoterSet::from_iter([voter(-2), voter(1)]), 1).unwrap();
    let config = RaftNodeConfig { directory_id: voter(1).directory_id, ..config(dir.path()) };
    let refusal = start(config).await.err().expect("it does not start").to_string();
    assert!(refusal.contains("negative node ID"), "{refusal}");
}

/// A voter that takes the quorum over makes a Raft entry for every offset.
#[test]
fn a_batch_with_more_offsets_than_records_is_refused() {
    let mut batch = MetadataEntry::leader_change(1, 0, 0, 1, &[1]).batch.to_vec();
    batch[23..27].copy_from_slice(&i32::MAX.to_be_bytes());
    let crc = crc32c::crc32c(&batch[21..]);
    batch[17..21].copy_from_slice(&crc.to_be_bytes());
    let refusal = read_batch(&batch.into()).unwrap_err().to_string();
    assert!(refusal.contains("2147483648 offsets"), "{refusal}");
}

#[tokio::test]
async fn a_range_of_entries_that_ends_before_its_start_is_an_error() {
    let dir = tempfile::tempdir().unwrap();
    let raft_log_dir = dir.path().join("raft");
    wal::create(&raft_log_dir, Vote::new(1, 1), None, [blank(1, 0)]).unwrap();
    let mut store = wal::WalStore::open(&raft_log_dir, 1).unwrap();
    let range = std::ops::Range { start: 6, end: 3 };
    let refusal = openraft::RaftLogReader::try_get_log_entries(&mut store, range).await.unwrap_err().to_string();
    assert!(refusal.contains("different histories"), "{refusal}");
}
