//! The bundle: the file that `export` writes and `adopt` reads. Pure.
//!
//! ```text
//! kedge-offline-bundle 1 <export ID>\n
//! <manifest as JSON>\n
//! <a metadata snapshot in Kafka's format>
//! ```
//!
//! The export ID is the hash of everything after the first line. It detects a damaged copy, and the lock in ZooKeeper names the current
//! bundle by it.

use std::collections::BTreeSet;

use bytes::Bytes;
use kedge_metadata_state::BrokerId;
use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_128;

use crate::options::ExportOptions;

const MAGIC: &str = "kedge-offline-bundle ";
const FORMAT: &str = "1";

/// Why a file is not a usable bundle.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum BundleError {
    /// It is some other file.
    #[error("this is not a bundle from kedge migrate offline export")]
    NotABundle,
    /// A later version of Kedge wrote it.
    #[error("the bundle has an unknown format; use the version of Kedge that exported it")]
    UnknownFormat,
    /// It was truncated or changed.
    #[error("the bundle is damaged; copy it again, as a binary file")]
    Damaged,
}

/// What a node must know besides the metadata.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Manifest {
    pub(crate) cluster_id: String,
    pub(crate) options: ExportOptions,
    /// The brokers that have replicas.
    pub(crate) brokers: BTreeSet<BrokerId>,
    /// The quorum's epoch in the snapshot.
    pub(crate) leader_epoch: i32,
}

impl Manifest {
    /// The nodes that must adopt the bundle before the cluster starts.
    pub(crate) fn nodes(&self) -> BTreeSet<BrokerId> {
        let brokers = self.brokers.difference(&self.options.without_brokers);
        brokers.chain(self.options.voters.keys()).copied().collect()
    }
}

/// It has no `Debug`, because the snapshot contains credentials.
pub(crate) struct Bundle {
    pub(crate) export_id: String,
    pub(crate) manifest: Manifest,
    pub(crate) snapshot: Bytes,
}

impl Bundle {
    pub(crate) fn new(manifest: Manifest, snapshot: Bytes) -> Bundle {
        Bundle { export_id: hash(&body(&manifest, &snapshot)), manifest, snapshot }
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        [format!("{MAGIC}{FORMAT} {}\n", self.export_id).into_bytes(), body(&self.manifest, &self.snapshot)].concat()
    }

    pub(crate) fn decode(file: &Bytes) -> Result<Bundle, BundleError> {
        let rest = file.strip_prefix(MAGIC.as_bytes()).ok_or(BundleError::NotABundle)?;
        let (format, rest) = split_at(rest, b' ')?;
        if format != FORMAT.as_bytes() {
            return Err(BundleError::UnknownFormat);
        }
        let (stored_id, body) = split_at(rest, b'\n')?;
        let export_id = hash(body);
        if stored_id != export_id.as_bytes() {
            return Err(BundleError::Damaged);
        }
        let (manifest, snapshot) = split_at(body, b'\n')?;
        let manifest = serde_json::from_slice(manifest).map_err(|_| BundleError::UnknownFormat)?;
        Ok(Bundle { export_id, manifest, snapshot: file.slice_ref(snapshot) })
    }
}

/// Whether a file is a bundle, even a damaged one.
pub(crate) fn is_bundle(file: &[u8]) -> bool {
    file.starts_with(MAGIC.as_bytes())
}

fn body(manifest: &Manifest, snapshot: &[u8]) -> Vec<u8> {
    let manifest = serde_json::to_vec(manifest).expect("a manifest has only strings and numbers as keys");
    [&manifest[..], b"\n", snapshot].concat()
}

fn hash(body: &[u8]) -> String {
    format!("{:032x}", XxHash3_128::oneshot(body))
}

fn split_at(bytes: &[u8], separator: u8) -> Result<(&[u8], &[u8]), BundleError> {
    let at = bytes.iter().position(|byte| *byte == separator).ok_or(BundleError::Damaged)?;
    Ok((&bytes[..at], &bytes[at + 1..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file() -> Vec<u8> {
        let options = ExportOptions { voters: [(1, "kafka1:9093".to_owned())].into(), ..Default::default() };
        let manifest = Manifest { cluster_id: "c".to_owned(), options, brokers: [1, 2].into(), leader_epoch: 7 };
        Bundle::new(manifest, Bytes::from_static(b"snap\nshot")).encode()
    }

    #[test]
    fn the_format_is_stable() {
        insta::assert_snapshot!(String::from_utf8(file()).unwrap());
        assert_eq!(Bundle::decode(&file().into()).unwrap().encode(), file());
    }

    #[test]
    fn every_truncation_and_every_changed_byte_is_rejected() {
        let file = file();
        for at in 0..file.len() {
            assert!(Bundle::decode(&Bytes::copy_from_slice(&file[..at])).is_err(), "truncated at {at}");
            let mut changed = file.clone();
            changed[at] ^= 1;
            assert!(Bundle::decode(&changed.into()).is_err(), "changed at {at}");
        }
    }
}
