//! Reads the migration state at the end of the metadata log, for the boot rule.

use std::time::Duration;

use kedge_metadata_state::{Image, image::ZkMigrationState};
use tokio::time::timeout;

use super::{Observed, QuorumSide, SourceEvent};

/// The metadata log as a starting node reads it. The read continues from one call to the next, because the log may take
/// longer than one call may wait.
pub struct LogWitness {
    quorum: QuorumSide,
    pub(super) observed: Box<Observed>,
}

impl LogWitness {
    /// Begins to read the quorum's log.
    pub fn new(quorum: QuorumSide) -> LogWitness {
        let observed = Box::new(Observed::new((quorum.observe)(), 0));
        LogWitness { quorum, observed }
    }

    /// ZkMigrationState at the present end; none if that is not reached in time.
    pub async fn present_state(&mut self, time_limit: Duration) -> Option<ZkMigrationState> {
        // The log may have grown since an earlier `CaughtUp` event, so those that are queued do not count.
        while let Ok(event) = timeout(Duration::ZERO, self.observed.source.next()).await {
            self.take_in(event);
        }
        self.observed.is_caught_up = false;
        let caught_up = async {
            while !self.observed.is_caught_up {
                let event = self.observed.source.next().await;
                if !self.take_in(event) {
                    return false;
                }
            }
            true
        };
        let is_caught_up = timeout(time_limit, caught_up).await.unwrap_or(false);
        is_caught_up.then_some(self.observed.image.features.zk_migration_state)
    }

    /// The metadata as far as it has been read.
    pub fn image(&self) -> &Image {
        &self.observed.image
    }

    /// False if the read has failed or the log is another one. It then starts again from the beginning.
    fn take_in(&mut self, event: SourceEvent) -> bool {
        let goes_on = !matches!(event, SourceEvent::Fault(_));
        match goes_on {
            true => self.observed.take_in(event),
            false => *self.observed = Observed::new((self.quorum.observe)(), 0),
        }
        goes_on
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    };

    use async_trait::async_trait;
    use kedge_metadata_state::{
        Authority, Record,
        records::{MetadataRecord, ZkMigrationStateRecord},
    };
    use kedge_replica::{SourceStamp, link::NoLink};
    use tokio::time::{Instant, sleep};

    use super::*;
    use crate::metadata_source::MetadataSource;

    /// A log of ten entries, each of which takes a second to arrive. The last one says that the quorum is
    /// authoritative.
    struct SlowLog(i64);

    #[async_trait]
    impl MetadataSource for SlowLog {
        async fn next(&mut self) -> SourceEvent {
            sleep(Duration::from_secs(1)).await;
            self.0 += 1;
            let stamp = SourceStamp { authority: Authority::KRaft, controller_epoch: 1, metadata_offset: self.0 };
            let state = ZkMigrationStateRecord { zk_migration_state: if self.0 < 10 { 2 } else { 1 } };
            let records = vec![Record::Metadata(MetadataRecord::ZkMigrationState(state))];
            match self.0 > 10 {
                true => SourceEvent::CaughtUp { stamp },
                false => SourceEvent::Records { stamp, records },
            }
        }

        async fn stop(self: Box<Self>) -> SourceStamp {
            unreachable!("a witness is dropped")
        }
    }

    /// If each call began at the first entry, a log that takes longer than the timeout would never be read to its end.
    #[tokio::test(start_paused = true)]
    async fn a_log_that_takes_longer_than_a_question_is_read_to_its_end() {
        let readings = Arc::new(AtomicUsize::new(0));
        let observe = {
            let readings = readings.clone();
            move || -> Box<dyn MetadataSource> {
                readings.fetch_add(1, Ordering::Relaxed);
                Box::new(SlowLog(0))
            }
        };
        let mut log = LogWitness::new(QuorumSide { observe: Arc::new(observe), link: Arc::new(NoLink) });
        let started = Instant::now();
        let mut answer = None;
        while answer.is_none() {
            assert!(started.elapsed() < Duration::from_secs(20), "never read to its end");
            answer = log.present_state(Duration::from_millis(2500)).await;
        }
        assert_eq!((answer, readings.load(Ordering::Relaxed)), (Some(ZkMigrationState::Migration), 1));
    }
}
