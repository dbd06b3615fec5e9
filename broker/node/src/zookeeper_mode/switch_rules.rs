//! The checks of `kedge_migration` that must pass before the broker switches its metadata source.

use std::sync::Arc;

use kedge_cluster::metadata_source::switch::SwitchCheck;
use kedge_log::{LogManager, TopicPartition};
use kedge_metadata_state::{BrokerId, Image};
use kedge_migration::switch;

pub(super) struct Rules {
    pub(super) broker_id: BrokerId,
    pub(super) logs: Arc<LogManager>,
}

impl SwitchCheck for Rules {
    fn problems(&self, before: &Image, copied: Option<&Image>, after: &Image) -> Vec<String> {
        let is_unwritten = |topic: &str, partition: i32| {
            self.logs.get(&TopicPartition::new(topic, partition)).is_some_and(|log| log.log_end_offset() == 0)
        };
        switch::problems(self.broker_id, before, copied, after, is_unwritten).iter().map(ToString::to_string).collect()
    }
}
