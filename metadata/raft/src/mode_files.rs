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
    generation::Generation,
};

const FORMAT: u32 = 1;
/// `kedge-generation` has this format if a take of a dynamic quorum has begun the generation.
const DYNAMIC_FORMAT: u32 = 2;

/// The content of `kedge-passive`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct PassiveFile {
    /// Kedge's own metadata that outlasts a handover.
    pub(crate) sidecar: Vec<SidecarRecord>,
    pub(crate) sealed_generation: Option<i32>,
    /// The voter has begun to set its log aside, to join this generation.
    pub(crate) rejoins: Option<i32>,
    /// That generation is one of a dynamic quorum.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) rejoins_dynamic: bool,
}

#[derive(Serialize, Deserialize)]
struct Versioned<T> {
    format: u32,
    content: T,
}

fn read<T: DeserializeOwned>(dir: &Path, name: &'static str, formats: &[u32]) -> io::Result<Option<Versioned<T>>> {
    let Some(bytes) = files::read_optional(&dir.join(name))? else { return Ok(None) };
    let file: Versioned<T> = checksummed::decode(name, &bytes).map_err(invalid)?;
    if !formats.contains(&file.format) {
        return Err(invalid(CodecError::new(name, format!("unknown format {}", file.format))));
    }
    Ok(Some(file))
}

fn write<T: Serialize>(dir: &Path, name: &str, format: u32, content: T) -> io::Result<()> {
    files::replace(&dir.join(name), &checksummed::encode(&Versioned { format, content }))
}

/// The generation of a voter that runs openraft. Only a handover writes the file.
pub(crate) fn read_generation(dir: &Path) -> io::Result<Generation> {
    let file = read(dir, GENERATION, &[FORMAT, DYNAMIC_FORMAT])?;
    Ok(file.map_or_else(Generation::default, |file| Generation::new(file.content, file.format == DYNAMIC_FORMAT)))
}

impl PassiveFile {
    pub(crate) fn read(dir: &Path) -> io::Result<Option<PassiveFile>> {
        Ok(read(dir, PASSIVE, &[FORMAT])?.map(|file| file.content))
    }

    pub(crate) fn read_existing(dir: &Path) -> io::Result<PassiveFile> {
        PassiveFile::read(dir)?.ok_or_else(|| io::Error::other(format!("the file {PASSIVE} is missing")))
    }

    pub(crate) fn write(&self, dir: &Path) -> io::Result<()> {
        write(dir, PASSIVE, FORMAT, self)
    }
}

/// The last step of a change to openraft.
pub(crate) fn enter_generation(dir: &Path, generation: Generation) -> io::Result<()> {
    write(dir, GENERATION, if generation.is_dynamic { DYNAMIC_FORMAT } else { FORMAT }, generation.number)?;
    fs::remove_file(dir.join(PASSIVE))?;
    files::sync_dir(dir)
}
