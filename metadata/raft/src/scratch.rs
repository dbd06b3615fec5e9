//! Tries records on a copy of the image before they are proposed. A committed record that does not replay stops every voter, so the
//! leader must never propose one.

use kedge_metadata_state::{
    Delta, Image, MetadataVersion, Record,
    loader::{CommittedBatch, CompleteRecords, TransactionBuffer},
};

use crate::replay::replay;

/// The state with records that have not been proposed yet.
pub(crate) struct Scratch {
    /// All units share one delta. With an image for each unit, each would copy the topic that it changes.
    delta: Delta,
    /// The records of the accepted units. The delta is rebuilt from them after a unit has failed halfway.
    replayed: Vec<CompleteRecords>,
    transaction: TransactionBuffer,
    pub(crate) next_offset: i64,
}

impl Scratch {
    pub(crate) fn new(image: &Image, transaction: TransactionBuffer, next_offset: i64) -> Scratch {
        Scratch { delta: Delta::new(image), replayed: Vec::new(), transaction, next_offset }
    }

    /// The level that record versions follow.
    pub(crate) fn metadata_version(&self) -> MetadataVersion {
        self.delta.image().features.metadata_version_or_default()
    }

    /// Tries a unit; it then counts for the units after it. An error leaves the scratch as it was.
    pub(crate) fn try_unit(&mut self, leader_epoch: i32, records: &[Record]) -> Result<(), String> {
        let batch = CommittedBatch::new(self.next_offset, leader_epoch, records.to_vec());
        let before = self.transaction.clone();
        let next_offset = batch.last_offset + 1;
        let complete = self.transaction.feed(batch).map_err(|error| error.to_string())?;
        if let Err(error) = self.delta.replay_all(complete.iter().flat_map(|complete| &complete.records)) {
            let replayed: Vec<Record> = self.replayed.drain(..).flat_map(|complete| complete.records).collect();
            self.delta = Delta::new(&replay(self.delta.base(), &replayed).expect("they did fit"));
            self.transaction = before;
            return Err(error.to_string());
        }
        self.replayed.extend(complete);
        self.next_offset = next_offset;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use kedge_metadata_state::{
        Dialect, TopicId,
        records::{MetadataRecord, PartitionRecord, TopicRecord},
    };

    use super::*;

    const TOPIC_ID: TopicId = TopicId::from_bytes([7; 16]);

    fn partition(topic_id: TopicId, partition_id: i32) -> Record {
        MetadataRecord::Partition(PartitionRecord { topic_id, partition_id, ..PartitionRecord::default() }).into()
    }

    /// An election has a unit for each partition, and they must not each copy all partitions of the topic.
    #[test]
    fn units_share_one_copy_of_a_topic_and_one_that_fails_leaves_nothing() {
        let image = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
        let mut scratch = Scratch::new(&image, TransactionBuffer::new(0), 0);
        let topic = TopicRecord { name: "t".to_owned(), topic_id: TOPIC_ID };
        scratch.try_unit(1, &[MetadataRecord::Topic(topic).into()]).unwrap();
        let place = |scratch: &Scratch| Arc::as_ptr(&scratch.delta.image().topics.by_id[&TOPIC_ID]);
        let first = place(&scratch);
        scratch.try_unit(1, &[partition(TOPIC_ID, 0)]).unwrap();
        assert_eq!(place(&scratch), first);
        for partition_id in [1, 2] {
            scratch.try_unit(1, &[partition(TOPIC_ID, 9), partition(TopicId::ONE, 0)]).unwrap_err();
            scratch.try_unit(1, &[partition(TOPIC_ID, partition_id)]).unwrap();
        }
        assert!(scratch.delta.image().topics.by_id[&TOPIC_ID].partitions.keys().eq(&[0, 1, 2]));
    }
}
