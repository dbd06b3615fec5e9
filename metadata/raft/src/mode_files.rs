//! The files that say in which mode a voter is: `kedge-passive` and `kedge-generation`.
//!
//! Creating and deleting `kedge-passive` are the atomic steps of a change of mode, and [`crate::handover::directory`] says what has to come
//! before them. [`enter_generation`] writes the generation first. In the other order, a crash would leave a converted log in generation 0,
//! and the voter would exchange entries with voters whose logs are numbered differently.
//!
//! Both files have a checksum, and a voter does not start if the one that it needs is damaged. No guess would be safe. Taking a passive
//! directory for one of openraft would cut its log, and the opposite would delete a Raft log.

use std::{fs, io, path::Path};

use kedge_files::names::{GENERATION, PASSIVE};
use kedge_metadata_state::SidecarRecord;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{
    checksummed,
    codec::{CodecError, invalid},
    files,
};

const FORMAT: u32 = 1;

/// The content of `kedge-passive`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct PassiveFile {
    /// Kedge's own metadata that outlasts a handover.
    pub(crate) sidecar: Vec<SidecarRecord>,
    pub(crate) sealed_generation: Option<i32>,
    /// The voter has begun to set its log aside, to join this generation.
    pub(crate) rejoins: Option<i32>,
}

#[derive(Serialize, Deserialize)]
struct Versioned<T> {
    format: u32,
    content: T,
}

fn read<T: DeserializeOwned>(dir: &Path, name: &'static str) -> io::Result<Option<T>> {
    let Some(bytes) = files::read_optional(&dir.join(name))? else { return Ok(None) };
    let Versioned { format, content } = checksummed::decode(name, &bytes).map_err(invalid)?;
    if format != FORMAT {
        return Err(invalid(CodecError::new(name, format!("unknown format {format}"))));
    }
    Ok(Some(content))
}

fn write<T: Serialize>(dir: &Path, name: &str, content: T) -> io::Result<()> {
    files::replace(&dir.join(name), &checksummed::encode(&Versioned { format: FORMAT, content }))
}

/// The generation of a voter that runs openraft. Only a handover writes the file.
pub(crate) fn read_generation(dir: &Path) -> io::Result<i32> {
    Ok(read(dir, GENERATION)?.unwrap_or(0))
}

impl PassiveFile {
    pub(crate) fn read(dir: &Path) -> io::Result<Option<PassiveFile>> {
        read(dir, PASSIVE)
    }

    pub(crate) fn read_existing(dir: &Path) -> io::Result<PassiveFile> {
        PassiveFile::read(dir)?.ok_or_else(|| io::Error::other(format!("the file {PASSIVE} is missing")))
    }

    pub(crate) fn write(&self, dir: &Path) -> io::Result<()> {
        write(dir, PASSIVE, self)
    }
}

/// The last step of a change to openraft.
pub(crate) fn enter_generation(dir: &Path, generation: i32) -> io::Result<()> {
    write(dir, GENERATION, generation)?;
    fs::remove_file(dir.join(PASSIVE))?;
    files::sync_dir(dir)
}
