//! `kedge dump-log`: the lines of Kafka 3.9's `kafka-dump-log.sh`.
//!
//! Not there: checks of time indexes against the log, decoders that are Java classes, message formats v0 and v1.

use std::{
    fs::File,
    io::Write,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use clap::Args;
use kedge_log::ProducerState;
use kedge_protocol::{
    batch::{
        BatchHeader, BatchView, Compression, ControlKey, ControlType, HEADER_SIZE_BYTES, RecordView, TimestampType,
        UNPACKED_BATCH_BYTES_MAX, increment_sequence,
    },
    wire::DecodeError,
};
use serde_json::Value;

use super::{ToolError, schema_json};
use decoder_classes::DecoderClass;

mod decoder_classes;
mod group_records;
mod transaction_records;

/// Arguments of `kedge dump-log`.
#[derive(Debug, Default, Args)]
pub struct DumpLogArgs {
    /// Files to dump, separated by commas.
    #[arg(long, required = true, value_delimiter = ',')]
    files: Vec<PathBuf>,
    /// Prints keys and values as text. Implies --deep-iteration.
    #[arg(long)]
    print_data_log: bool,
    /// Prints every record, not only the batches.
    #[arg(long)]
    deep_iteration: bool,
    /// Decodes values as __cluster_metadata records.
    #[arg(long)]
    cluster_metadata_decoder: bool,
    /// Decodes keys and values as __consumer_offsets records.
    #[arg(long, conflicts_with = "cluster_metadata_decoder")]
    offsets_decoder: bool,
    /// Decodes keys and values as __transaction_state records.
    #[arg(long, conflicts_with_all = ["cluster_metadata_decoder", "offsets_decoder"])]
    transaction_log_decoder: bool,
    /// Decoder class for keys: StringDecoder, LongDecoder or IntegerDecoder in the package org.apache.kafka.tools.api.
    #[arg(long, value_name = "CLASS", num_args = 0..=1, default_missing_value = decoder_classes::DEFAULT)]
    key_decoder_class: Option<String>,
    /// Decoder class for values. Accepts the same classes as --key-decoder-class.
    #[arg(long, value_name = "CLASS", num_args = 0..=1, default_missing_value = decoder_classes::DEFAULT)]
    value_decoder_class: Option<String>,
    /// Rejected: tiered storage is not supported.
    #[arg(long, hide = true)]
    remote_log_metadata_decoder: bool,
    /// Omits the offset, timestamp and sizes of each record.
    #[arg(long)]
    skip_record_metadata: bool,
    /// Verifies .index files against their log segment without printing their entries.
    #[arg(long)]
    verify_index_only: bool,
    /// Only checks whether each index passes the sanity check that an Apache Kafka broker runs at startup. The broker
    /// rebuilds an index that fails it.
    #[arg(long)]
    index_sanity_check: bool,
    /// Maximum number of bytes to read from each log segment.
    #[arg(long, value_name = "BYTES")]
    max_bytes: Option<u64>,
    /// Accepted and ignored: this tool reads batches of any size.
    #[arg(long, value_name = "BYTES", hide = true)]
    max_message_size: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Contents {
    Nothing,
    Text { key: DecoderClass, value: DecoderClass },
    ClusterMetadata,
    Offsets,
    Transactions,
}

impl DumpLogArgs {
    fn contents(&self, out: &mut impl Write) -> Result<Contents, ToolError> {
        Ok(match self {
            args if args.cluster_metadata_decoder => Contents::ClusterMetadata,
            args if args.offsets_decoder => Contents::Offsets,
            args if args.transaction_log_decoder => Contents::Transactions,
            args if args.print_data_log || args.key_decoder_class.is_some() || args.value_decoder_class.is_some() => {
                let value = DecoderClass::named(args.value_decoder_class.as_deref(), out)?;
                Contents::Text { key: DecoderClass::named(args.key_decoder_class.as_deref(), out)?, value }
            }
            _ => Contents::Nothing,
        })
    }
}

/// Prints the files in the order in which they are given.
pub fn run(args: &DumpLogArgs, out: &mut impl Write) -> Result<(), ToolError> {
    if args.remote_log_metadata_decoder {
        return Err(ToolError::new(
            "--remote-log-metadata-decoder is not supported, because Kedge has no tiered storage",
        ));
    }
    for path in &args.files {
        writeln!(out, "Dumping {}", path.display())?;
        let named = |error: ToolError| ToolError(format!("{}: {error}", path.display()));
        match path.extension().and_then(|extension| extension.to_str()) {
            Some("log" | "checkpoint") => dump_batches(path, args, out).map_err(named)?,
            Some("index") => dump_index(path, args, out).map_err(named)?,
            Some("timeindex") if args.verify_index_only && !args.index_sanity_check => {
                return Err(named(ToolError::new(
                    "verifying time indexes is not supported; omit --verify-index-only to print their entries",
                )));
            }
            Some("timeindex") => dump_time_index(path, args.index_sanity_check, out).map_err(named)?,
            Some("snapshot") => dump_producers(path, out).map_err(named)?,
            Some("txnindex") => dump_aborted_transactions(path, out).map_err(named)?,
            _ => eprintln!("Ignoring unknown file {}", path.display()),
        }
    }
    Ok(())
}

fn base_offset(path: &Path) -> Result<i64, ToolError> {
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    let digits = name.split('.').next().unwrap_or_default();
    digits.parse().map_err(|_| ToolError(format!("the file name {name:?} does not begin with a base offset")))
}

fn dump_batches(path: &Path, args: &DumpLogArgs, out: &mut impl Write) -> Result<(), ToolError> {
    let contents = args.contents(out)?;
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    if name == "bootstrap.checkpoint" {
        writeln!(out, "KRaft bootstrap snapshot")?;
    } else if let Some((offset, leader_epoch)) = snapshot_id(name) {
        writeln!(out, "Snapshot end offset: {offset}, epoch: {leader_epoch}")?;
    } else {
        writeln!(out, "Log starting offset: {}", base_offset(path)?)?;
    }
    let file = File::open(path)?;
    let size_bytes = file.metadata()?.len().min(args.max_bytes.unwrap_or(u64::MAX));
    let mut position = 0;
    let mut last_offset = None;
    let mut gaps = Vec::new();
    while let Some(batch) = read_batch(&file, position, size_bytes)? {
        let header = BatchHeader::parse_any(&batch).map_err(ToolError::new)?;
        let view = BatchView { header, position: 0, bytes: &batch };
        print_batch(&header, position, view.validate_crc().is_ok(), out)?;
        if args.deep_iteration || contents != Contents::Nothing {
            for record in view.unpack(UNPACKED_BATCH_BYTES_MAX).map_err(ToolError::new)?.records() {
                let record = record.map_err(ToolError::new)?;
                if last_offset.is_some_and(|last| record.record_offset != last + 1) {
                    gaps.push((last_offset, record.record_offset));
                }
                last_offset = Some(record.record_offset);
                print_record(&header, &record, !args.skip_record_metadata, contents, out)?;
            }
        }
        position += batch.len() as u64;
    }
    if size_bytes > position && args.max_bytes.is_none() {
        writeln!(out, "Found {} invalid bytes at the end of {name}", size_bytes - position)?;
    }
    if !gaps.is_empty() {
        eprintln!("Non-consecutive offsets in {}", path.display());
        for (first, second) in gaps {
            eprintln!("  {} is followed by {second}", first.unwrap_or(-1));
        }
    }
    Ok(())
}

/// `<offset>-<leader epoch>.checkpoint`.
fn snapshot_id(name: &str) -> Option<(i64, i32)> {
    let (offset, leader_epoch) = name.strip_suffix(".checkpoint")?.split_once('-')?;
    Some((offset.parse().ok()?, leader_epoch.parse().ok()?))
}

/// The whole batch at `position`; None at the end of the file or where only a part of a batch is left.
fn read_batch(file: &File, position: u64, size_bytes: u64) -> Result<Option<Vec<u8>>, ToolError> {
    let remaining = usize::try_from(size_bytes - position).map_err(ToolError::new)?;
    let mut batch = vec![0; HEADER_SIZE_BYTES.min(remaining)];
    file.read_exact_at(&mut batch, position)?;
    let needed = match BatchHeader::parse_any(&batch) {
        Ok(header) => header.size_bytes(),
        Err(_) if remaining < HEADER_SIZE_BYTES => return Ok(None),
        Err(error) => return Err(ToolError(format!("position {position}: {error}"))),
    };
    if needed > remaining {
        return Ok(None);
    }
    batch.resize(needed, 0);
    file.read_exact_at(&mut batch, position)?;
    Ok(Some(batch))
}

fn time_name(header: &BatchHeader) -> &'static str {
    match header.timestamp_type() {
        _ if header.magic == 0 => "NoTimestampType",
        TimestampType::CreateTime => "CreateTime",
        TimestampType::LogAppendTime => "LogAppendTime",
    }
}

fn print_batch(header: &BatchHeader, position: u64, is_valid: bool, out: &mut impl Write) -> Result<(), ToolError> {
    let codec = match header.compression() {
        Compression::None => "none",
        Compression::Gzip => "gzip",
        Compression::Snappy => "snappy",
        Compression::Lz4 => "lz4",
        Compression::Zstd => "zstd",
    };
    if header.is_legacy() {
        return Ok(writeln!(
            out,
            "offset: {} position: {position} {}: {} size: {} magic: {} compresscodec: {codec} crc: {} isvalid: {is_valid}",
            header.last_offset(),
            time_name(header),
            header.max_timestamp,
            header.size_bytes(),
            header.magic,
            header.crc,
        )?);
    }
    let delete_horizon = match header.delete_horizon_ms() {
        Some(time_ms) => format!("OptionalLong[{time_ms}]"),
        None => "OptionalLong.empty".to_owned(),
    };
    Ok(writeln!(
        out,
        "baseOffset: {} lastOffset: {} count: {} baseSequence: {} lastSequence: {} producerId: {} producerEpoch: {} \
         partitionLeaderEpoch: {} isTransactional: {} isControl: {} deleteHorizonMs: {delete_horizon} position: {position} \
         {}: {} size: {} magic: {} compresscodec: {codec} crc: {} isvalid: {is_valid}",
        header.base_offset,
        header.last_offset(),
        header.records_count,
        header.base_sequence,
        header.last_sequence(),
        header.producer_id,
        header.producer_epoch,
        header.partition_leader_epoch,
        header.is_transactional(),
        header.is_control(),
        time_name(header),
        header.max_timestamp,
        header.size_bytes(),
        header.magic,
        header.crc,
    )?)
}

fn print_record(
    header: &BatchHeader,
    record: &RecordView<'_>,
    has_metadata: bool,
    contents: Contents,
    out: &mut impl Write,
) -> Result<(), ToolError> {
    let mut prefix = "| ";
    if has_metadata {
        let size = |bytes: Option<&[u8]>| bytes.map_or(-1, |bytes| bytes.len() as i64);
        let sequence = match header.base_sequence {
            base if base >= 0 => increment_sequence(base, record.offset_delta),
            none => none,
        };
        let header_keys: Vec<_> = record.headers().map(|(key, _)| String::from_utf8_lossy(key)).collect();
        write!(
            out,
            "{prefix}offset: {} {}: {} keySize: {} valueSize: {}",
            record.record_offset,
            time_name(header),
            record.timestamp_ms,
            size(record.key),
            size(record.value),
        )?;
        if !header.is_legacy() {
            write!(out, " sequence: {sequence} headerKeys: [{}]", header_keys.join(","))?;
        }
        prefix = " ";
        if header.is_control() {
            write!(out, "{}", control_text(record))?;
        }
    }
    if !header.is_control() {
        let (key, payload) = contents_text(contents, record);
        if let Some(key) = key {
            write!(out, "{prefix}key: {key}")?;
        }
        if let Some(payload) = payload {
            write!(out, " payload: {payload}")?;
        }
    }
    Ok(writeln!(out)?)
}

/// What a control record says, with a blank before it.
fn control_text(record: &RecordView<'_>) -> String {
    let value = || Bytes::copy_from_slice(record.value.unwrap_or_default());
    let json = |label: &str, message: &str| match schema_json::message(message, 0, value()) {
        Some(Ok(json)) => format!(" {label} {json}"),
        _ => format!(" {label} (unreadable)"),
    };
    let Some(key) = record.key.and_then(ControlKey::parse) else { return " controlType: UNKNOWN(-1)".to_owned() };
    let marker = |name: &str| {
        let coordinator_epoch =
            value().get(2..6).map_or(-1, |bytes| bytes.iter().fold(0_i32, |n, byte| n << 8 | i32::from(*byte)));
        format!(" endTxnMarker: {name} coordinatorEpoch: {coordinator_epoch}")
    };
    match key.control_type {
        ControlType::Abort => marker("ABORT"),
        ControlType::Commit => marker("COMMIT"),
        ControlType::LeaderChange => " controlType: LEADER_CHANGE(2)".to_owned(),
        ControlType::SnapshotHeader => json("SnapshotHeader", "SnapshotHeaderRecord"),
        ControlType::SnapshotFooter => json("SnapshotFooter", "SnapshotFooterRecord"),
        ControlType::KRaftVersion => json("KRaftVersion", "KRaftVersionRecord"),
        ControlType::KRaftVoters => json("KRaftVoters", "VotersRecord"),
        ControlType::Unknown(code) => format!(" controlType: UNKNOWN({code})"),
    }
}

fn contents_text(contents: Contents, record: &RecordView<'_>) -> (Option<String>, Option<String>) {
    match contents {
        Contents::Nothing => (None, None),
        Contents::Text { key, value } => {
            (record.key.map(|bytes| key.text(bytes)), record.value.map(|bytes| value.text(bytes)))
        }
        Contents::ClusterMetadata => {
            let frame = Bytes::copy_from_slice(record.value.unwrap_or_default());
            let payload = schema_json::metadata_record(frame).map(|json: Value| json.to_string());
            let skipped = |error: DecodeError| format!("Error at {}, skipping. {error}", record.record_offset);
            (None, Some(payload.unwrap_or_else(skipped)))
        }
        Contents::Offsets => group_records::texts(record),
        Contents::Transactions => transaction_records::texts(record),
    }
}

/// The answer of `--index-sanity-check`: what Apache's broker looks at when it starts.
fn check_sanity(path: &Path, entry_size_bytes: u64, is_in_order: bool, out: &mut impl Write) -> Result<(), ToolError> {
    if !is_in_order || !std::fs::metadata(path)?.len().is_multiple_of(entry_size_bytes) {
        return Err(ToolError(format!(
            "the index is corrupt: its last entry is smaller than its first, or its size is not a multiple of \
             {entry_size_bytes} bytes"
        )));
    }
    Ok(writeln!(out, "{} passed sanity check.", path.display())?)
}

/// An entry names the last offset of the batch at its position.
fn dump_index(path: &Path, args: &DumpLogArgs, out: &mut impl Write) -> Result<(), ToolError> {
    let base_offset = base_offset(path)?;
    let entries = entries::<8>(path)?;
    if entries.is_empty() {
        return Ok(writeln!(out, "{} is empty.", path.display())?);
    }
    if args.index_sanity_check {
        // A relative offset is a signed number to Java.
        return check_sanity(path, 8, entries.last().is_some_and(|entry| entry[0] < 0x80), out);
    }
    let log = File::open(path.with_extension("log"))?;
    let size_bytes = log.metadata()?.len();
    let mut mismatches = Vec::new();
    for (index, entry) in entries.iter().enumerate() {
        let [a, b, c, d, e, f, g, h] = *entry;
        let (relative_offset, position) = (u32::from_be_bytes([a, b, c, d]), i32::from_be_bytes([e, f, g, h]));
        if relative_offset == 0 && index > 0 {
            break;
        }
        let offset = base_offset + i64::from(relative_offset);
        let batch = match u64::try_from(position) {
            Ok(position) if position < size_bytes => read_batch(&log, position, size_bytes).unwrap_or_default(),
            _ => None,
        };
        let in_log = batch.and_then(|batch| Some(BatchHeader::parse_any(&batch).ok()?.last_offset()));
        if in_log != Some(offset) {
            let in_log = in_log.map_or_else(|| "none".to_owned(), |offset| offset.to_string());
            mismatches.push(format!("  Index offset: {offset}, log offset: {in_log}"));
        }
        if !args.verify_index_only {
            writeln!(out, "offset: {offset} position: {position}")?;
        }
    }
    if !mismatches.is_empty() {
        eprintln!("Mismatches in :{}\n{}", path.display(), mismatches.join("\n"));
    }
    Ok(())
}

/// A `.snapshot` file: what is remembered of each producer.
fn dump_producers(path: &Path, out: &mut impl Write) -> Result<(), ToolError> {
    let state = ProducerState::from_snapshot(&std::fs::read(path)?, base_offset(path)?).map_err(ToolError::new)?;
    for (producer_id, entry) in state.producers() {
        let transaction = match entry.current_txn_start_offset {
            Some(offset) => format!("OptionalLong[{offset}]"),
            None => "OptionalLong.empty".to_owned(),
        };
        write!(
            out,
            "producerId: {producer_id} producerEpoch: {} coordinatorEpoch: {} currentTxnFirstOffset: {transaction} \
             lastTimestamp: {} ",
            entry.producer_epoch, entry.coordinator_epoch, entry.last_timestamp_ms
        )?;
        if let Some(batch) = entry.batches.front() {
            write!(
                out,
                "firstSequence: {} lastSequence: {} lastOffset: {} offsetDelta: {} timestamp: {}",
                batch.base_sequence(),
                batch.last_sequence,
                batch.last_offset,
                batch.offset_delta,
                batch.timestamp_ms
            )?;
        }
        writeln!(out)?;
    }
    Ok(())
}

/// A `.txnindex` file: aborted transactions.
fn dump_aborted_transactions(path: &Path, out: &mut impl Write) -> Result<(), ToolError> {
    for entry in entries::<34>(path)? {
        let int64 = |at: usize| i64::from_be_bytes(entry[at..at + 8].try_into().expect("8 bytes"));
        writeln!(
            out,
            "version: {} producerId: {} firstOffset: {} lastOffset: {} lastStableOffset: {}",
            i16::from_be_bytes([entry[0], entry[1]]),
            int64(2),
            int64(10),
            int64(18),
            int64(26),
        )?;
    }
    Ok(())
}

fn dump_time_index(path: &Path, sanity_only: bool, out: &mut impl Write) -> Result<(), ToolError> {
    let base_offset = base_offset(path)?;
    let entries = entries::<12>(path)?;
    if sanity_only {
        let timestamp = |entry: &[u8; 12]| entry.first_chunk().map(|bytes| i64::from_be_bytes(*bytes));
        let is_in_order = entries.last().is_none_or(|last| timestamp(last) >= timestamp(&entries[0]) && last[8] < 0x80);
        return check_sanity(path, 12, is_in_order, out);
    }
    for (index, entry) in entries.iter().enumerate() {
        let [timestamp @ .., a, b, c, d] = *entry;
        let relative_offset = u32::from_be_bytes([a, b, c, d]);
        if relative_offset == 0 && index > 0 {
            break;
        }
        let offset = base_offset + i64::from(relative_offset);
        writeln!(out, "timestamp: {} offset: {offset}", i64::from_be_bytes(timestamp))?;
    }
    Ok(())
}

/// The whole entries of an index file. Files are preallocated while in use: a zero offset after the first entry ends them.
fn entries<const N: usize>(path: &Path) -> Result<Vec<[u8; N]>, ToolError> {
    let bytes = std::fs::read(path)?;
    Ok(bytes.as_chunks::<N>().0.to_vec())
}

#[cfg(test)]
mod tests;
