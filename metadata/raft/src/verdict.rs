//! What a voter answers to an observer's Fetch or FetchSnapshot of `__cluster_metadata-0` (KIP-595, KIP-630). Pure.
//!
//! An observer stops its process on an answer that contradicts what it knows (Kafka's `KafkaRaftClient`), so these rules are
//! Kafka's to the letter.

use kedge_metadata_store::{FetchVerdict, LeaderAndEpoch, MetadataFetch, OffsetAndEpoch};
use kedge_protocol::ErrorCode;

use crate::epochs::EpochTable;

/// What a verdict depends on.
#[derive(Clone, Debug, PartialEq)]
pub struct QuorumView<'a> {
    /// This node leads `leader.leader_epoch`, and may serve its log.
    pub is_leader: bool,
    /// The node is going down.
    pub shutting_down: bool,
    /// Who leads.
    pub leader: LeaderAndEpoch,
    /// First offset kept.
    pub log_start_offset: i64,
    /// End of the log. Under openraft, that is also the high watermark.
    pub log_end_offset: i64,
    /// Leader epochs by offset.
    pub epochs: &'a EpochTable,
    /// The oldest snapshot that does not end before the log start.
    pub oldest_snapshot: Option<OffsetAndEpoch>,
    /// The newest snapshot.
    pub latest_snapshot: Option<OffsetAndEpoch>,
}

/// The first of these ascending snapshots from which the log continues without a gap.
///
/// The log start moves before older snapshots are deleted, so a crash can leave some. Their epochs say nothing about the records just
/// before the log start, and a verdict that relied on them would accept a diverged log. Kafka deletes such snapshots at startup.
pub(crate) fn oldest_snapshot(
    snapshots: impl IntoIterator<Item = OffsetAndEpoch>,
    log_start_offset: i64,
) -> Option<OffsetAndEpoch> {
    snapshots.into_iter().find(|id| id.end_offset > 0 && id.end_offset >= log_start_offset)
}

/// The answer to a Fetch whose format, topic ID and cluster ID have been checked.
pub fn fetch_verdict(request: MetadataFetch, view: &QuorumView<'_>) -> FetchVerdict {
    if request.max_wait_ms < 0
        || request.fetch_offset < 0
        || request.last_fetched_epoch < 0
        || request.current_leader_epoch < 0
        || request.last_fetched_epoch > request.current_leader_epoch
    {
        return FetchVerdict::Error(ErrorCode::INVALID_REQUEST);
    }
    if let Err(error) = check_epoch(request.current_leader_epoch, view) {
        return FetchVerdict::Error(error);
    }
    if request.fetch_offset == 0
        && let Some(latest) = view.latest_snapshot
    {
        return FetchVerdict::Snapshot(latest);
    }
    // An observer with an empty log follows from the very beginning.
    if request.fetch_offset == 0 && request.last_fetched_epoch == 0 && view.log_start_offset == 0 {
        return FetchVerdict::Records;
    }
    if let (Some(oldest), Some(latest)) = (view.oldest_snapshot, view.latest_snapshot)
        && needs_snapshot(request, view.log_start_offset, oldest)
    {
        return FetchVerdict::Snapshot(latest);
    }
    let end = end_offset_for(request.last_fetched_epoch, view);
    if end.leader_epoch != request.last_fetched_epoch || end.end_offset < request.fetch_offset {
        return FetchVerdict::Diverging(end);
    }
    FetchVerdict::Records
}

fn needs_snapshot(request: MetadataFetch, log_start_offset: i64, oldest: OffsetAndEpoch) -> bool {
    request.fetch_offset < log_start_offset
        || (request.fetch_offset == log_start_offset
            && log_start_offset == oldest.end_offset
            && request.last_fetched_epoch != oldest.leader_epoch)
        || request.last_fetched_epoch < oldest.leader_epoch
}

/// Where an epoch ends here. At a snapshot's end with nothing after it, the snapshot itself is the answer; an epoch nobody
/// knows is answered with the log's end.
fn end_offset_for(leader_epoch: i32, view: &QuorumView<'_>) -> OffsetAndEpoch {
    let log_end = OffsetAndEpoch {
        end_offset: view.log_end_offset,
        leader_epoch: view.epochs.last_epoch().or(view.oldest_snapshot.map(|id| id.leader_epoch)).unwrap_or(0),
    };
    let Some(end) = view.epochs.end_offset_for(leader_epoch, view.log_end_offset) else { return log_end };
    // An epoch between the oldest snapshot and the first batch has no record here, so the fetcher must drop its own.
    view.oldest_snapshot.filter(|id| id.end_offset == end.end_offset && end.leader_epoch == leader_epoch).unwrap_or(end)
}

/// The epoch rules that Fetch and FetchSnapshot share.
pub fn check_epoch(current_leader_epoch: i32, view: &QuorumView<'_>) -> Result<(), ErrorCode> {
    if view.shutting_down {
        return Err(ErrorCode::BROKER_NOT_AVAILABLE);
    }
    if view.is_leader && current_leader_epoch == view.leader.leader_epoch {
        return Ok(());
    }
    Err(not_leader_error(current_leader_epoch, view.leader.leader_epoch))
}

/// The error of a voter in `own_epoch` that does not lead the epoch which a request names.
pub(crate) fn not_leader_error(current_leader_epoch: i32, own_epoch: i32) -> ErrorCode {
    match current_leader_epoch.cmp(&own_epoch) {
        std::cmp::Ordering::Less => ErrorCode::FENCED_LEADER_EPOCH,
        std::cmp::Ordering::Greater => ErrorCode::UNKNOWN_LEADER_EPOCH,
        std::cmp::Ordering::Equal => ErrorCode::NOT_LEADER_OR_FOLLOWER,
    }
}

/// The answer to a FetchSnapshot, before any byte is read. `snapshot_size_bytes` is that of the asked snapshot, if it is kept.
pub fn fetch_snapshot_error(
    current_leader_epoch: i32,
    snapshot_id: OffsetAndEpoch,
    position: i64,
    snapshot_size_bytes: Option<u64>,
    view: &QuorumView<'_>,
) -> Option<ErrorCode> {
    if let Err(error) = check_epoch(current_leader_epoch, view) {
        return Some(error);
    }
    let Some(size_bytes) = snapshot_size_bytes.filter(|_| snapshot_id.end_offset > 0) else {
        return Some(ErrorCode::SNAPSHOT_NOT_FOUND);
    };
    let inside = u64::try_from(position).is_ok_and(|position| position < size_bytes);
    // Not POSITION_OUT_OF_RANGE: an observer stops on any other error that names no snapshot, because it takes the leader for broken.
    (!inside).then_some(ErrorCode::SNAPSHOT_NOT_FOUND)
}

#[cfg(test)]
mod tests {
    use kedge_metadata_store::truncation_offset;

    use super::*;

    fn table(starts: &[(i32, i64)]) -> EpochTable {
        let mut table = EpochTable::default();
        for (leader_epoch, base_offset) in starts {
            table.assign(*leader_epoch, *base_offset);
        }
        table
    }

    const fn at(end_offset: i64, leader_epoch: i32) -> OffsetAndEpoch {
        OffsetAndEpoch { end_offset, leader_epoch }
    }

    /// A leader of epoch 7 whose log holds [start, 40), with snapshots at these ids.
    fn leader<'a>(epochs: &'a EpochTable, log_start_offset: i64, snapshots: &[OffsetAndEpoch]) -> QuorumView<'a> {
        QuorumView {
            is_leader: true,
            shutting_down: false,
            leader: LeaderAndEpoch { leader_id: Some(1), leader_epoch: 7 },
            log_start_offset,
            log_end_offset: 40,
            epochs,
            oldest_snapshot: oldest_snapshot(snapshots.iter().copied(), log_start_offset),
            latest_snapshot: snapshots.last().copied(),
        }
    }

    fn render(view: &QuorumView<'_>, requests: &[(i32, i64, i32)]) -> String {
        let lines = requests.iter().map(|(current_leader_epoch, fetch_offset, last_fetched_epoch)| {
            let request = MetadataFetch {
                current_leader_epoch: *current_leader_epoch,
                fetch_offset: *fetch_offset,
                last_fetched_epoch: *last_fetched_epoch,
                max_wait_ms: 500,
            };
            let verdict = fetch_verdict(request, view);
            format!("epoch {current_leader_epoch}, offset {fetch_offset} after epoch {last_fetched_epoch}: {verdict:?}")
        });
        lines.collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn a_leader_with_the_whole_log() {
        let epochs = table(&[(2, 0), (3, 10), (7, 20)]);
        let view = leader(&epochs, 0, &[]);
        insta::assert_snapshot!(render(
            &view,
            &[
                (7, 0, 0),
                (7, 5, 2),
                (7, 10, 2),
                (7, 10, 3),
                (7, 11, 2),
                (7, 20, 3),
                (7, 21, 3),
                (7, 40, 7),
                (7, 41, 7),
                (7, 20, 5),
                (7, 5, 1),
                (7, 0, 1),
                (6, 40, 3),
                (8, 40, 7),
                (0, 0, 0),
                (7, -1, 0),
                (7, 0, -1),
                (-1, 0, 0),
                (7, 40, 8),
            ]
        ));
    }

    #[test]
    fn a_leader_whose_log_starts_at_a_snapshot() {
        let epochs = table(&[(3, 15), (7, 20)]);
        let view = leader(&epochs, 15, &[at(15, 3), at(30, 7)]);
        insta::assert_snapshot!(render(
            &view,
            &[
                (7, 0, 0),
                (7, 14, 3),
                (7, 15, 3),
                (7, 15, 2),
                (7, 15, 7),
                (7, 18, 2),
                (7, 18, 3),
                (7, 30, 7),
                (7, 40, 7),
            ]
        ));
    }

    /// Right after an installation: nothing in the log, the snapshot's end is the only place to go on from.
    #[test]
    fn a_leader_with_a_snapshot_and_no_record() {
        let epochs = table(&[]);
        let view = leader(&epochs, 40, &[at(40, 7)]);
        insta::assert_snapshot!(render(&view, &[(7, 0, 0), (7, 40, 7), (7, 40, 6), (7, 41, 7), (7, 39, 7)]));
    }

    #[test]
    fn an_epoch_between_the_snapshot_and_the_first_batch_diverges_at_the_snapshot() {
        let epochs = table(&[(5, 15)]);
        let view = leader(&epochs, 15, &[at(15, 3)]);
        let request =
            MetadataFetch { current_leader_epoch: 7, fetch_offset: 20, last_fetched_epoch: 4, max_wait_ms: 0 };
        assert_eq!(fetch_verdict(request, &view), FetchVerdict::Diverging(at(15, 3)));
    }

    /// Every log of this length, as the epoch of each record.
    fn logs(length: usize, epochs: &[i32]) -> Vec<Vec<i32>> {
        let extend = |log: Vec<i32>| {
            let last = log.last().copied();
            epochs.iter().filter(move |epoch| Some(**epoch) >= last).map(move |epoch| [&log[..], &[*epoch]].concat())
        };
        (0..length).fold(vec![Vec::new()], |shorter, _| shorter.into_iter().flat_map(extend).collect())
    }

    fn table_of(log: &[i32], start_offset: usize) -> EpochTable {
        table(&log.iter().copied().zip(0..).skip(start_offset).collect::<Vec<_>>())
    }

    fn check_verdict(own: &[i32], fetcher: &[i32], view: &QuorumView<'_>) {
        let shared = own.iter().zip(fetcher).take_while(|(a, b)| a == b).count();
        // An epoch has one leader, so two logs that both have the epoch are equal up to its first record.
        let start_of = |log: &[i32], epoch: &i32| log.iter().position(|other| other == epoch);
        if fetcher.iter().any(|epoch| own.contains(epoch) && start_of(fetcher, epoch) >= Some(shared)) {
            return;
        }
        let fetch_offset = fetcher.len() as i64;
        let last_fetched_epoch = fetcher[fetcher.len() - 1];
        let request = MetadataFetch { current_leader_epoch: 7, fetch_offset, last_fetched_epoch, max_wait_ms: 0 };
        let verdict = fetch_verdict(request, view);
        let is_right = match verdict {
            FetchVerdict::Records => shared == fetcher.len() && fetch_offset >= view.log_start_offset,
            FetchVerdict::Diverging(end) => {
                let kept = truncation_offset(end, table_of(fetcher, 0).starts(), fetch_offset, shared as i64);
                kept.is_ok_and(|end_offset| end_offset < fetch_offset)
            }
            FetchVerdict::Snapshot(id) => id.end_offset > shared as i64,
            FetchVerdict::Error(_) => false,
        };
        assert!(is_right, "{verdict:?} for {fetcher:?} from {own:?} with {view:?}");
    }

    /// A fetcher gets records only if its log has not diverged, truncates only what has, and gets a snapshot only if it lacks some of it.
    #[test]
    fn verdicts_are_right_for_every_small_log_whichever_snapshots_are_left() {
        const LENGTH: usize = 4;
        let fetchers: Vec<_> = (1..=LENGTH + 1).flat_map(|length| logs(length, &[1, 2, 3, 4, 5, 6, 7])).collect();
        for own in logs(LENGTH, &[2, 4, 6]) {
            for (start_offset, chosen) in (0..=LENGTH).flat_map(|start| (0..1 << LENGTH).map(move |bits| (start, bits)))
            {
                let ends = (1..=LENGTH).filter(|end| chosen & (1 << (end - 1)) != 0);
                let snapshots: Vec<_> = ends.map(|end| at(end as i64, own[end - 1])).collect();
                let log_start_offset = start_offset as i64;
                if snapshots.last().map_or(0, |id| id.end_offset) < log_start_offset {
                    // A voter does not start without a snapshot that reaches its log.
                    continue;
                }
                let epochs = table_of(&own, start_offset);
                let view =
                    QuorumView { log_end_offset: LENGTH as i64, ..leader(&epochs, log_start_offset, &snapshots) };
                fetchers.iter().for_each(|fetcher| check_verdict(&own, fetcher, &view));
            }
        }
    }

    #[test]
    fn who_does_not_lead_gives_no_verdict() {
        let epochs = table(&[(7, 0)]);
        let follower = QuorumView { is_leader: false, ..leader(&epochs, 0, &[]) };
        let leaving = QuorumView { shutting_down: true, ..leader(&epochs, 0, &[]) };
        let requests = [(7, 0, 0), (6, 0, 0), (8, 0, 0), (7, 99, 7)];
        insta::assert_snapshot!(format!("{}\n{}", render(&follower, &requests), render(&leaving, &requests)));
    }

    #[test]
    fn snapshot_errors() {
        let epochs = table(&[(7, 20)]);
        let view = leader(&epochs, 20, &[at(20, 3)]);
        let error = |epoch, id, position, size| fetch_snapshot_error(epoch, id, position, size, &view);
        assert_eq!(error(7, at(20, 3), 0, Some(10)), None);
        assert_eq!(error(7, at(20, 3), 9, Some(10)), None);
        assert_eq!(error(7, at(20, 3), 10, Some(10)), Some(ErrorCode::SNAPSHOT_NOT_FOUND));
        assert_eq!(error(7, at(20, 3), -1, Some(10)), Some(ErrorCode::SNAPSHOT_NOT_FOUND));
        assert_eq!(error(7, at(20, 4), 0, None), Some(ErrorCode::SNAPSHOT_NOT_FOUND));
        assert_eq!(error(7, at(0, 0), 0, Some(10)), Some(ErrorCode::SNAPSHOT_NOT_FOUND));
        assert_eq!(error(6, at(20, 3), 0, Some(10)), Some(ErrorCode::FENCED_LEADER_EPOCH));
        assert_eq!(error(8, at(20, 3), 0, Some(10)), Some(ErrorCode::UNKNOWN_LEADER_EPOCH));
    }
}
