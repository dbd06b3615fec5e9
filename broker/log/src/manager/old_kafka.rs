//! Log directories that an Apache Kafka of before 3.7 has left, or may take back. It does not start on a `…-stray` directory, nor on
//! files `meta.properties` that differ.

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use kedge_files::names::STRAYS_DIR;

use super::LogManager;
use crate::error::{LogError, Result};
use crate::meta_properties::MetaProperties;

impl LogManager {
    /// Whether such a broker had the directories last: its mark of a clean stop is empty.
    pub fn was_left_by_old_kafka(&self) -> bool {
        self.dirs.iter().any(|dir| dir.clean_shutdown.is_some_and(|marker| marker.broker_epoch.is_none()))
    }

    /// Sets whether the directories have to stay in a form on which such a broker can start.
    pub fn keep_for_old_kafka(&self, is_kept: bool) -> Result<()> {
        let _changes = self.lock_changes();
        if self.is_kept_for_old_kafka.swap(is_kept, Ordering::Relaxed) == is_kept {
            return Ok(());
        }
        for dir in self.dirs.iter().filter(|dir| dir.is_online()) {
            let present = MetaProperties::read(self.file_system(), &dir.path)?;
            if let Some(properties) = present.filter(|present| present.directory_id.is_some()) {
                self.write_identity(&properties, &dir.path)?;
            }
        }
        Ok(())
    }

    pub(super) fn write_identity(&self, properties: &MetaProperties, dir: &Path) -> Result<()> {
        match self.is_kept_for_old_kafka.load(Ordering::Relaxed) && properties.is_from_zookeeper_mode() {
            true => properties.write_hiding_directory_id(self.file_system(), dir),
            false => properties.write(self.file_system(), dir),
        }
    }

    /// Where the strays of a log directory go.
    pub(super) fn place_of_strays(&self, dir: &Path) -> Result<PathBuf> {
        if !self.is_kept_for_old_kafka.load(Ordering::Relaxed) {
            return Ok(dir.to_owned());
        }
        let place = dir.join(STRAYS_DIR);
        self.file_system().create_dir_all(&place).map_err(LogError::storage("create", &place))?;
        Ok(place)
    }
}
