//! When a group coordinator may return an offset that is no longer the last committed one.
//!
//! A coordinator answers OffsetFetch from memory, as in Apache Kafka. One that was replaced behind a network partition cannot know that.
//! A coordinator that was only paused must not return an old offset, and the runs without partitions check that.

use kedge_coordinator::internal_topics::partition_of;

use super::World;
use crate::{ledger::OldOffset, oracle::Checked, plan::CONTROLLERS};

impl World {
    /// Judges the old offsets that clients were given in this step.
    pub(super) fn check_old_offsets(&self) -> Checked {
        for old in self.witness.report(|oracle| oracle.ledger.take_old_offsets()) {
            let OldOffset { group, coordinator, problem } = old;
            let image = self.image();
            let partitions = &image.topics.get("__consumer_offsets").expect("the group has committed").partitions;
            let leader = partitions[&partition_of(&group, partitions.len() as i32)].leader;
            // The other runs cut single links too.
            let has_no_link = |id| self.cut.contains(&(coordinator, id)) || self.cut.contains(&(id, coordinator));
            let is_cut_off = self.how.has_partitions || CONTROLLERS.into_iter().any(has_no_link);
            if !is_cut_off || leader == coordinator {
                return Err(format!("{problem} by broker {coordinator}"));
            }
            self.witness.tell(format_args!("{problem} by the replaced coordinator {coordinator}"));
        }
        Ok(())
    }
}
