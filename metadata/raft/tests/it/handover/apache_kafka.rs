//! A model of an Apache Kafka 4 voter, after `KafkaRaftClient`. It reads a voter's directory at its start, and writes it back when it stops.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use kedge_metadata_state::{MetadataVersion, Record, split_mix::mix, voters::VoterSet};
use kedge_metadata_store::{LeaderAndEpoch, MetadataFetch, OffsetAndEpoch, handover::Candidacy};
use kedge_protocol::{
    ErrorCode, Message,
    batch::{BatchBuilder, BatchHeader, BatchIter, ControlType},
};
use kedge_raft::{
    KafkaBody, KafkaRequest, KafkaResponse, SnapshotChunk, Target,
    entry::{BatchContent, EncodedUnit, EntryBuilder, MetadataEntry, read_batch},
    in_process::{InProcessNetwork, KafkaVoter},
};
use parking_lot::{Mutex, MutexGuard};
use serde_json::{Value, json};
use tokio::{
    sync::watch,
    task::{JoinHandle, JoinSet},
    time::{Instant, sleep, sleep_until, timeout},
};

use super::mixed::{History, identity};
use crate::support::timeouts;

pub(super) struct ApacheKafka {
    id: i32,
    voter_ids: Vec<i32>,
    dir: PathBuf,
    network: Arc<InProcessNetwork>,
    history: Arc<History>,
    state: Mutex<State>,
    changes: watch::Sender<()>,
    task: Mutex<Option<JoinHandle<()>>>,
}

struct State {
    epoch: i32,
    leader_id: Option<i32>,
    voted_id: Option<i32>,
    has_fetched: bool,
    /// When it asks for pre-votes.
    deadline: Instant,
    /// While it leads: each other voter's fetch offset and time.
    followers: Option<BTreeMap<i32, (i64, Instant)>>,
    /// The log starts here.
    snapshot: Option<(OffsetAndEpoch, Bytes)>,
    batches: Vec<(BatchHeader, Bytes)>,
    high_watermark: i64,
    is_stopped: bool,
}

pub(super) fn files(dir: &Path, extension: &str) -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.retain(|path| path.extension().is_some_and(|own| own == extension));
    paths.sort();
    paths
}

fn batches_in(bytes: &Bytes) -> impl Iterator<Item = (BatchHeader, Bytes)> {
    BatchIter::new(bytes).map_while(Result::ok).map(|batch| (batch.header, bytes.slice_ref(batch.bytes)))
}

/// The batches of a stopped voter's segments.
pub(super) fn read_log(dir: &Path) -> Vec<(BatchHeader, Bytes)> {
    let bytes: Vec<u8> = files(dir, "log").iter().flat_map(|path| fs::read(path).unwrap()).collect();
    batches_in(&bytes.into()).collect()
}

impl State {
    fn start(&self) -> OffsetAndEpoch {
        self.snapshot.as_ref().map(|(id, _)| *id).unwrap_or_default()
    }

    fn end(&self) -> OffsetAndEpoch {
        self.end_of_epoch(i32::MAX)
    }

    /// Where the last epoch up to this one ends.
    fn end_of_epoch(&self, epoch: i32) -> OffsetAndEpoch {
        let last = self.batches.iter().rfind(|(header, _)| header.partition_leader_epoch <= epoch);
        last.map_or(self.start(), |(header, _)| OffsetAndEpoch {
            end_offset: header.next_offset(),
            leader_epoch: header.partition_leader_epoch,
        })
    }

    /// The last VotersRecord, and the offset after it. That is 0 if it is in the snapshot.
    fn voters_record(&self) -> Option<(i64, VoterSet)> {
        let voters =
            |(header, batch): &(BatchHeader, Bytes)| match header.is_control().then(|| read_batch(batch).unwrap().1)? {
                BatchContent::Voters(voters) => Some((header.next_offset(), voters)),
                _ => None,
            };
        let in_snapshot = || Some((0, voters(&batches_in(&self.snapshot.as_ref()?.1).next()?)?.1));
        self.batches.iter().rev().find_map(voters).or_else(in_snapshot)
    }

    fn leader(&self) -> LeaderAndEpoch {
        LeaderAndEpoch { leader_id: self.leader_id, leader_epoch: self.epoch }
    }

    fn wait_for_election(&mut self, id: i32) {
        let random = mix(mix(self.epoch as u64) ^ id as u64) % 100;
        self.deadline = Instant::now() + timeouts().election * (100 + random as u32) / 100;
    }

    /// Apache Kafka exits on a leader that contradicts what it knows.
    fn observe(&mut self, id: i32, heard: LeaderAndEpoch) {
        if heard.leader_epoch < self.epoch || (heard.leader_epoch == self.epoch && heard.leader_id.is_none()) {
            return;
        }
        if heard.leader_epoch == self.epoch && self.leader_id.is_some() {
            return assert_eq!(heard.leader_id, self.leader_id, "two leaders in epoch {}", self.epoch);
        }
        assert_ne!(heard.leader_id, Some(id), "Apache Kafka hears of a leader with its own ID");
        (self.epoch, self.leader_id) = (heard.leader_epoch, heard.leader_id);
        (self.voted_id, self.followers, self.has_fetched) = (None, None, false);
        match heard.leader_id {
            Some(_) => self.deadline = Instant::now() + timeouts().silence,
            None => self.wait_for_election(id),
        }
    }

    fn append(&mut self, bytes: &Bytes) {
        for (header, batch) in batches_in(bytes) {
            assert_eq!(header.base_offset, self.end().end_offset);
            self.batches.push((header, batch));
        }
    }
}

impl ApacheKafka {
    /// Fails as Apache Kafka does if `quorum-state` has no `data_version`.
    pub(super) fn start(
        id: i32,
        voter_ids: &[i32],
        dir: PathBuf,
        network: Arc<InProcessNetwork>,
        history: Arc<History>,
    ) -> Result<Arc<ApacheKafka>, String> {
        let line = fs::read_to_string(dir.join("quorum-state")).unwrap();
        let stored: Value = serde_json::from_str(&line).unwrap();
        stored["data_version"].as_i64().ok_or(line)?;
        let node = |name: &str| Some(stored[name].as_i64().unwrap() as i32).filter(|id| *id >= 0);
        let snapshot = files(&dir, "checkpoint").pop().map(|path| {
            let (offset, epoch) = path.file_stem().unwrap().to_str().unwrap().split_once('-').unwrap();
            let id = OffsetAndEpoch { end_offset: offset.parse().unwrap(), leader_epoch: epoch.parse().unwrap() };
            (id, Bytes::from(fs::read(&path).unwrap()))
        });
        let mut state = State {
            epoch: node("leaderEpoch").unwrap(),
            leader_id: node("leaderId"),
            voted_id: node("votedId"),
            has_fetched: false,
            deadline: Instant::now() + timeouts().silence,
            followers: None,
            snapshot,
            batches: read_log(&dir),
            high_watermark: -1,
            is_stopped: false,
        };
        let start = state.start();
        state.batches.retain(|(header, _)| {
            header.base_offset >= start.end_offset && header.partition_leader_epoch >= start.leader_epoch
        });
        assert!(
            state.batches.first().is_none_or(|(header, _)| header.base_offset == start.end_offset),
            "a gap in the log"
        );
        assert!(state.epoch >= state.end().leader_epoch, "the log's epoch is above that of quorum-state");
        let voter = Arc::new(ApacheKafka {
            id,
            voter_ids: voter_ids.to_vec(),
            dir,
            network: network.clone(),
            history,
            state: Mutex::new(state),
            changes: watch::Sender::new(()),
            task: Mutex::default(),
        });
        network.plug_apache_kafka(id, voter.clone());
        *voter.task.lock() = Some(tokio::spawn(voter.clone().run()));
        Ok(voter)
    }

    /// As a crash: Apache Kafka has synced its log and its vote before it told anybody of them.
    pub(super) async fn stop(&self) {
        self.network.unplug(self.id);
        self.state().is_stopped = true;
        let task = self.task.lock().take().unwrap();
        task.abort();
        assert!(task.await.unwrap_err().is_cancelled(), "the model of Apache Kafka {} has failed", self.id);
        let state = self.state();
        [files(&self.dir, "log"), files(&self.dir, "checkpoint")]
            .concat()
            .iter()
            .for_each(|path| fs::remove_file(path).unwrap());
        if let Some((id, bytes)) = &state.snapshot {
            fs::write(self.dir.join(format!("{:020}-{:010}.checkpoint", id.end_offset, id.leader_epoch)), bytes)
                .unwrap();
        }
        let log: Vec<u8> = state.batches.iter().flat_map(|(_, batch)| batch.to_vec()).collect();
        fs::write(self.dir.join(format!("{:020}.log", state.start().end_offset)), log).unwrap();
        let stored = json!({
            "leaderId": state.leader_id.unwrap_or(-1),
            "leaderEpoch": state.epoch,
            "votedId": state.voted_id.unwrap_or(-1),
            "currentVoters": self.voter_ids.iter().map(|id| json!({"voterId": id})).collect::<Vec<_>>(),
            "data_version": 0,
        });
        fs::write(self.dir.join("quorum-state"), stored.to_string()).unwrap();
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    fn update<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let result = change(&mut self.state());
        self.changes.send_replace(());
        result
    }

    async fn until(&self, condition: impl Fn(&State) -> bool) {
        let mut changes = self.changes.subscribe();
        while !condition(&self.state()) {
            changes.changed().await.unwrap();
        }
    }

    fn voters_in(&self, state: &State) -> Vec<i32> {
        state.voters_record().map_or(self.voter_ids.clone(), |(_, voters)| voters.iter().map(|it| it.id).collect())
    }

    pub(super) fn voters(&self) -> Vec<i32> {
        self.voters_in(&self.state())
    }

    /// If it leads and may change the voters: removes this one, or adds it. At least three remain.
    pub(super) fn toggle_voter(&self, id: i32) -> bool {
        self.update(|state| {
            let Some((end_offset, voters)) = state.voters_record() else { return false };
            let mut changed: Vec<_> = voters.iter().filter(|voter| voter.id != id).cloned().collect();
            changed.extend(voters.get(id).is_none().then(|| identity(id)));
            if state.followers.is_none() || state.high_watermark < end_offset || id == self.id || changed.len() < 3 {
                return false;
            }
            let record = VoterSet::from_iter(changed).to_record().to_bytes(0).unwrap();
            let mut batch = BatchBuilder::new(state.end().end_offset).partition_leader_epoch(state.epoch).control();
            batch.append_control(1, ControlType::KRaftVoters, &record);
            state.append(&batch.build());
            state.followers.as_mut().unwrap().entry(id).or_insert((-1, Instant::now()));
            true
        })
    }

    pub(super) fn epoch(&self) -> i32 {
        self.state().epoch
    }

    pub(super) fn log_start(&self) -> OffsetAndEpoch {
        self.state().start()
    }

    pub(super) fn end_offset(&self) -> i64 {
        self.state().end().end_offset
    }

    pub(super) fn follows(&self) -> Option<i32> {
        let state = self.state();
        state.leader_id.filter(|_| state.has_fetched)
    }

    /// It leads, and has committed its first record.
    pub(super) fn leads(&self) -> bool {
        let state = self.state();
        state.followers.is_some() && state.high_watermark >= 0
    }

    /// Appends one batch if it leads, and returns the end of the log.
    pub(super) fn append(&self, records: &[Record]) -> Option<OffsetAndEpoch> {
        self.update(|state| {
            state.followers.as_ref()?;
            let mut builder = EntryBuilder::new(state.epoch, state.end().end_offset, 1);
            builder.push(&EncodedUnit::new(MetadataVersion::LATEST, records).unwrap());
            state.append(&builder.build().batch);
            Some(state.end())
        })
    }

    /// Returns whether the records were acknowledged.
    pub(super) async fn write(&self, records: &[Record]) -> bool {
        let Some(end) = self.append(records) else { return false };
        let is_committed = |state: &State| state.epoch == end.leader_epoch && state.high_watermark >= end.end_offset;
        timeout(timeouts().silence, self.until(is_committed)).await.is_ok()
    }

    async fn run(self: Arc<Self>) {
        loop {
            let (leader, deadline, leads) =
                self.update(|state| (state.leader(), state.deadline, state.followers.is_some()));
            let has_changed = self.until(|state| state.leader() != leader || state.deadline < deadline);
            if leads {
                self.lead(leader.leader_epoch).await;
            } else if Instant::now() >= deadline {
                self.campaign().await;
            } else {
                tokio::select! {
                    biased;
                    () = has_changed => {}
                    () = self.until_deadline() => {}
                    () = self.fetch(leader), if leader.leader_id.is_some_and(|id| id != self.id) => {}
                }
            }
        }
    }

    /// Each piece of a snapshot postpones the deadline.
    async fn until_deadline(&self) {
        let deadline = || self.state().deadline;
        while Instant::now() < deadline() {
            sleep_until(deadline()).await;
        }
    }

    async fn call(&self, to: i32, request: KafkaRequest) -> Option<KafkaResponse> {
        let response = self
            .network
            .transport(self.id)
            .call_kafka(&Target::member(to, None), request, timeouts().silence)
            .await
            .ok()?;
        self.update(|state| state.observe(self.id, response.leader));
        Some(response)
    }

    /// One round of a leader: it resigns without a majority, and announces itself to the voters that do not fetch.
    async fn lead(self: &Arc<Self>, epoch: i32) {
        let Some(mut followers) = self.state().followers.clone() else { return };
        let voters = self.voters();
        followers.retain(|id, _| voters.contains(id));
        let in_contact = followers.values().filter(|(_, at)| at.elapsed() < timeouts().silence * 3 / 2).count();
        if in_contact < voters.len() / 2 {
            return self
                .update(|state| state.observe(self.id, LeaderAndEpoch { leader_id: None, leader_epoch: epoch + 1 }));
        }
        let mut calls = JoinSet::new();
        for (to, _) in
            followers.into_iter().filter(|(_, (offset, at))| *offset < 0 || at.elapsed() > timeouts().silence / 2)
        {
            let this = self.clone();
            calls.spawn(async move { this.call(to, KafkaRequest::BeginEpoch { epoch }).await });
        }
        sleep(timeouts().silence / 2).await;
    }

    /// Returns whether a majority has granted the vote, and nothing has changed meanwhile.
    async fn ask_for_votes(&self, is_pre_vote: bool) -> bool {
        let (leader, log_end) = self.update(|state| (state.leader(), state.end()));
        let candidacy = Candidacy { candidate_id: self.id, epoch: leader.leader_epoch, log_end, is_pre_vote };
        let mut calls = JoinSet::new();
        let voters = self.voters();
        for to in voters.iter().copied().filter(|id| *id != self.id) {
            let transport = self.network.transport(self.id);
            let request = KafkaRequest::Vote(candidacy);
            calls.spawn(async move {
                (to, transport.call_kafka(&Target::member(to, None), request, timeouts().election).await)
            });
        }
        let mut votes = 1;
        while votes <= voters.len() / 2 {
            let Some(answered) = calls.join_next().await else { return false };
            let (from, Ok(response)) = answered.unwrap() else { continue };
            self.update(|state| state.observe(self.id, response.leader));
            let is_granted = response.body == KafkaBody::VoteGranted;
            if is_granted && !is_pre_vote {
                self.history.voted(from, candidacy.epoch, self.id);
            }
            votes += usize::from(is_granted);
        }
        self.state().leader() == leader
    }

    async fn campaign(&self) {
        self.update(|state| {
            state.has_fetched = false;
            state.wait_for_election(self.id);
            if state.leader_id == Some(self.id) {
                // It was the leader before its restart.
                state.observe(self.id, LeaderAndEpoch { leader_id: None, leader_epoch: state.epoch + 1 });
            }
        });
        // Like an observer in Kafka, it asks the bootstrap servers for the leader.
        if !self.voters().contains(&self.id) {
            let ask = MetadataFetch { current_leader_epoch: 0, fetch_offset: 0, last_fetched_epoch: 0, max_wait_ms: 0 };
            for to in self.voter_ids.iter().filter(|id| **id != self.id) {
                self.call(*to, KafkaRequest::Fetch(ask)).await;
            }
            return;
        }
        if !self.ask_for_votes(true).await {
            return;
        }
        self.update(|state| {
            state.observe(self.id, LeaderAndEpoch { leader_id: None, leader_epoch: state.epoch + 1 });
            state.voted_id = Some(self.id);
            self.history.voted(self.id, state.epoch, self.id);
        });
        if self.ask_for_votes(false).await {
            self.become_leader(self.epoch());
        }
    }

    /// What follows a won election. The first record of the epoch is not yet replicated.
    pub(super) fn become_leader(&self, epoch: i32) {
        self.update(|state| {
            state.observe(self.id, LeaderAndEpoch { leader_id: None, leader_epoch: epoch });
            self.history.elected(state.epoch, self.id);
            state.leader_id = Some(self.id);
            let others = self.voters_in(state).into_iter().filter(|id| *id != self.id);
            state.followers = Some(others.map(|id| (id, (-1, Instant::now()))).collect());
            state.high_watermark = -1;
            let first = MetadataEntry::leader_change(state.epoch, state.end().end_offset, 1, self.id, &self.voter_ids);
            state.append(&first.batch);
        });
    }

    async fn fetch(&self, leader: LeaderAndEpoch) {
        let (leader_id, epoch, end) = (leader.leader_id.unwrap(), leader.leader_epoch, self.state().end());
        let ask = MetadataFetch {
            current_leader_epoch: epoch,
            fetch_offset: end.end_offset,
            last_fetched_epoch: end.leader_epoch,
            max_wait_ms: timeouts().heartbeat.as_millis() as i32,
        };
        let mut body = self.call(leader_id, KafkaRequest::Fetch(ask)).await.map(|response| response.body);
        let mut checkpoint = Vec::new();
        while let Some(KafkaBody::Snapshot(snapshot_id)) = body {
            let request = KafkaRequest::FetchSnapshot { epoch, snapshot_id, position: checkpoint.len() as i64 };
            match self.call(leader_id, request).await.map(|response| response.body) {
                Some(KafkaBody::SnapshotChunk(chunk)) => {
                    checkpoint.extend_from_slice(&chunk.bytes);
                    self.state().deadline = Instant::now() + timeouts().silence;
                    if checkpoint.len() as u64 == chunk.size_bytes {
                        break;
                    }
                }
                _ => body = None,
            }
        }
        if matches!(body, None | Some(KafkaBody::Code(_))) || self.state().leader() != leader {
            return sleep(Duration::from_millis(20)).await;
        }
        self.update(|state| {
            match body.unwrap() {
                KafkaBody::Records { records, high_watermark } => {
                    state.append(&records);
                    state.high_watermark = state.high_watermark.max(high_watermark.min(state.end().end_offset));
                }
                KafkaBody::Diverging(on_leader) => {
                    let end_offset = on_leader.end_offset.min(state.end_of_epoch(on_leader.leader_epoch).end_offset);
                    assert!(end_offset >= state.high_watermark, "Apache Kafka is told to cut below its high watermark");
                    state.batches.retain(|(header, _)| header.next_offset() <= end_offset);
                }
                KafkaBody::Snapshot(id) => {
                    (state.snapshot, state.batches) = (Some((id, checkpoint.into())), Vec::new())
                }
                other => panic!("{other:?}"),
            }
            (state.has_fetched, state.deadline) = (true, Instant::now() + timeouts().silence);
        });
    }

    fn vote(&self, state: &mut State, candidacy: Candidacy) -> KafkaBody {
        state.observe(self.id, LeaderAndEpoch { leader_id: None, leader_epoch: candidacy.epoch });
        let rank = |end: OffsetAndEpoch| (end.leader_epoch, end.end_offset);
        let is_free = match candidacy.is_pre_vote {
            true => state.followers.is_none() && !state.has_fetched,
            false => state.leader_id.is_none() && state.voted_id.is_none_or(|id| id == candidacy.candidate_id),
        };
        let is_granted = is_free && candidacy.epoch == state.epoch && rank(candidacy.log_end) >= rank(state.end());
        if is_granted && !candidacy.is_pre_vote {
            state.voted_id = Some(candidacy.candidate_id);
            self.history.voted(self.id, state.epoch, candidacy.candidate_id);
        }
        if is_granted { KafkaBody::VoteGranted } else { KafkaBody::Code(ErrorCode::NONE) }
    }

    fn serve_fetch(&self, state: &mut State, from: i32, ask: MetadataFetch) -> KafkaBody {
        if ask.current_leader_epoch != state.epoch || state.followers.is_none() {
            return KafkaBody::Code(ErrorCode::NOT_LEADER_OR_FOLLOWER);
        }
        let start = state.start();
        if ask.fetch_offset < start.end_offset || ask.last_fetched_epoch < start.leader_epoch {
            return KafkaBody::Snapshot(start);
        }
        let common = state.end_of_epoch(ask.last_fetched_epoch);
        if common.leader_epoch != ask.last_fetched_epoch || common.end_offset < ask.fetch_offset {
            return KafkaBody::Diverging(common);
        }
        let voters = self.voters_in(state);
        let followers = state.followers.as_mut().unwrap();
        followers.insert(from, (ask.fetch_offset, Instant::now()));
        let mut offsets: Vec<i64> = voters.iter().filter_map(|id| Some(followers.get(id)?.0)).collect();
        offsets.sort_unstable();
        let on_majority = offsets[offsets.len() - voters.len() / 2];
        if on_majority > state.end_of_epoch(state.epoch - 1).end_offset.max(state.high_watermark) {
            state.high_watermark = on_majority;
            let committed = state.batches.iter().take_while(|(header, _)| header.next_offset() <= on_majority);
            committed.for_each(|(header, _)| self.history.committed(header));
        }
        let later = state.batches.iter().filter(|(header, _)| header.base_offset >= ask.fetch_offset);
        let records: Vec<u8> = later.take(5).flat_map(|(_, batch)| batch.to_vec()).collect();
        KafkaBody::Records { records: records.into(), high_watermark: state.high_watermark }
    }
}

#[async_trait]
impl KafkaVoter for ApacheKafka {
    async fn answer(&self, from: i32, request: KafkaRequest) -> KafkaResponse {
        if let KafkaRequest::Fetch(ask) = request
            && !self.state().is_stopped
            && matches!(self.update(|state| self.serve_fetch(state, from, ask)), KafkaBody::Records { .. })
        {
            let has_grown = self.until(|state| state.end().end_offset > ask.fetch_offset);
            let _ = timeout(Duration::from_millis(ask.max_wait_ms as u64), has_grown).await;
        }
        self.update(|state| {
            let body = match request {
                _ if state.is_stopped => KafkaBody::Code(ErrorCode::BROKER_NOT_AVAILABLE),
                KafkaRequest::Fetch(ask) => self.serve_fetch(state, from, ask),
                KafkaRequest::FetchSnapshot { epoch, snapshot_id, position } => match &state.snapshot {
                    Some((id, bytes)) if *id == snapshot_id && epoch == state.epoch && state.followers.is_some() => {
                        let piece = bytes.slice(position as usize..bytes.len().min(position as usize + 500));
                        KafkaBody::SnapshotChunk(SnapshotChunk { size_bytes: bytes.len() as u64, bytes: piece })
                    }
                    _ => KafkaBody::Code(ErrorCode::SNAPSHOT_NOT_FOUND),
                },
                KafkaRequest::Vote(candidacy) => self.vote(state, candidacy),
                KafkaRequest::BeginEpoch { epoch } | KafkaRequest::EndEpoch { epoch, .. } => {
                    self.history.elected(epoch, from);
                    state.observe(self.id, LeaderAndEpoch { leader_id: Some(from), leader_epoch: epoch });
                    if request == (KafkaRequest::EndEpoch { epoch: state.epoch, successor_id: self.id }) {
                        state.deadline = Instant::now();
                    }
                    KafkaBody::Code(ErrorCode::NONE)
                }
            };
            kedge_raft::in_process::response_of(state.leader(), body)
        })
    }
}
