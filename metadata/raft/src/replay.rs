//! Replays the batches of a metadata log on an image. Whatever reads a log from disk uses this: a restart, a passive voter, the takeover
//! of Apache Kafka's log, and a recovery.

use std::io;

use bytes::Bytes;
use kedge_metadata_state::{
    Image, Record, SidecarRecord,
    loader::{CommittedBatch, TransactionBuffer},
    voters::VoterSet,
};
use kedge_protocol::batch::BatchHeader;

use crate::{
    codec::invalid,
    derived::DerivedLog,
    entry::{BatchContent, read_batch},
};

/// Replays one batch of a log on an image. Returns its header, and the voters if it lists them.
pub(crate) fn replay_batch(
    batch: &Bytes,
    transaction: &mut TransactionBuffer,
    image: &mut Image,
) -> io::Result<(BatchHeader, Option<VoterSet>)> {
    let (header, content) = read_batch(batch).map_err(invalid)?;
    let (records, voters) = match content {
        BatchContent::Data(records) => (records.into_iter().map(Record::Metadata).collect(), None),
        BatchContent::Voters(voters) => (Vec::new(), Some(voters)),
        _ => (Vec::new(), None),
    };
    let batch = CommittedBatch {
        base_offset: header.base_offset,
        last_offset: header.last_offset(),
        leader_epoch: header.partition_leader_epoch,
        records,
    };
    for complete in transaction.feed(batch).map_err(invalid)? {
        *image = replay(image, &complete.records)?;
    }
    Ok((header, voters))
}

/// Replays a log on an image, from the next offset of `transaction`. `each` sees every batch, and the image after it.
pub(crate) fn replay_from(
    log: &DerivedLog,
    transaction: &mut TransactionBuffer,
    mut image: Image,
    mut each: impl FnMut(&BatchHeader, Option<VoterSet>, &Image) -> io::Result<()>,
) -> io::Result<Image> {
    log.for_each_batch(transaction.next_offset()..log.end_offset(), |_, batch| {
        let (header, voters) = replay_batch(&batch, transaction, &mut image)?;
        each(&header, voters, &image)
    })?;
    Ok(image)
}

/// The image with this sidecar in place of its own.
pub(crate) fn with_sidecar(mut image: Image, sidecar: Vec<SidecarRecord>) -> io::Result<Image> {
    image.sidecar = Default::default();
    replay(&image, &sidecar.into_iter().map(Record::Sidecar).collect::<Vec<_>>())
}

/// An error means that this node disagrees with the one that proposed the committed records, so the node cannot continue.
pub(crate) fn replay(image: &Image, records: &[Record]) -> io::Result<Image> {
    image.with_records(records).map_err(invalid)
}
