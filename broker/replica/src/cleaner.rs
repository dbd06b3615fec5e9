//! The cleaner's threads (Kafka's `LogCleaner`): as many as `log.cleaner.threads` say, each cleaning one compacted log after the other
//! and resting for `log.cleaner.backoff.ms` when none is due. Memory for keys exists only while a log is being cleaned.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use kedge_config::KafkaConfig;
use kedge_log::CleanerMemory;
use kedge_metadata_state::{BrokerId, Image, image::ConfigResourceType};
use kedge_net::blocking::elsewhere;
use tokio::{task::JoinSet, time::Instant};
use tracing::{error, info, warn};

use super::{ReplicaManager, byte_rate::ByteRate};

/// The `log.cleaner.*` keys that are no defaults of topic configs.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct CleanerConfig {
    /// `log.cleaner.enable`.
    pub is_enabled: bool,
    /// `log.cleaner.threads`.
    pub threads: usize,
    /// `log.cleaner.dedupe.buffer.size`, of all threads together.
    pub dedupe_buffer_bytes: usize,
    /// `log.cleaner.io.buffer.size`, of all threads together.
    pub io_buffer_bytes: usize,
    /// `log.cleaner.io.buffer.load.factor`.
    pub load_factor: f64,
    /// `log.cleaner.io.max.bytes.per.second`, read and written, of all threads together.
    pub io_bytes_per_second_max: f64,
    /// `log.cleaner.backoff.ms`.
    pub backoff: Duration,
}

impl CleanerConfig {
    /// What a node's configuration says.
    pub fn from_kafka(config: &KafkaConfig) -> CleanerConfig {
        CleanerConfig {
            is_enabled: config.log_cleaner_enable,
            threads: config.log_cleaner_threads.max(1) as usize,
            dedupe_buffer_bytes: config.log_cleaner_dedupe_buffer_size.max(0) as usize,
            io_buffer_bytes: config.log_cleaner_io_buffer_size.max(0) as usize,
            load_factor: config.log_cleaner_io_buffer_load_factor,
            io_bytes_per_second_max: config.log_cleaner_io_max_bytes_per_second,
            backoff: Duration::from_millis(config.log_cleaner_backoff_ms.max(1) as u64),
        }
    }

    /// Puts a value that was set at run time in force; false if the key is none of them, or the value cannot be used.
    pub(super) fn set(&mut self, name: &str, value: &str) -> bool {
        fn put<T: std::str::FromStr + PartialOrd + Default>(place: &mut T, value: &str) -> bool {
            let parsed = value.trim().parse().ok().filter(|value| *value > T::default());
            parsed.map(|value| *place = value).is_some()
        }
        match name {
            "log.cleaner.threads" => put(&mut self.threads, value),
            "log.cleaner.dedupe.buffer.size" => put(&mut self.dedupe_buffer_bytes, value),
            "log.cleaner.io.buffer.size" => put(&mut self.io_buffer_bytes, value),
            "log.cleaner.io.buffer.load.factor" => put(&mut self.load_factor, value),
            "log.cleaner.io.max.bytes.per.second" => put(&mut self.io_bytes_per_second_max, value),
            "log.cleaner.backoff.ms" => {
                let mut backoff_ms = 0;
                put(&mut backoff_ms, value) && {
                    self.backoff = Duration::from_millis(backoff_ms);
                    true
                }
            }
            _ => false,
        }
    }

    /// What holds now: this broker's dynamic configs, else the cluster's, else the properties file.
    fn in_force(mut self, broker_id: BrokerId, image: &Image) -> CleanerConfig {
        for resource_name in ["", &broker_id.to_string()] {
            let configs = image.configs.get(ConfigResourceType::Broker, resource_name);
            for (name, value) in configs.into_iter().flat_map(|configs| configs.iter()) {
                self.set(name, value);
            }
        }
        self
    }

    /// One thread's share.
    fn memory(&self) -> CleanerMemory {
        CleanerMemory {
            dedupe_buffer_bytes: self.dedupe_buffer_bytes / self.threads,
            load_factor: self.load_factor,
            io_buffer_bytes: self.io_buffer_bytes / self.threads / 2,
        }
    }
}

/// Cleans until the manager is gone or the task is aborted. Aborted, it leaves a cleaning behind that the log manager's stop ends.
pub(super) async fn run(manager: Weak<ReplicaManager>) {
    let throttle = Arc::new(ByteRate::default());
    let mut threads = JoinSet::new();
    loop {
        let Some(strong) = manager.upgrade() else { return };
        let config = strong.config.cleaner.in_force(strong.config.broker_id, &strong.context.image());
        drop(strong);
        while threads.len() < config.threads {
            threads.spawn(clean_one(manager.clone(), config, throttle.clone()));
        }
        threads.join_next().await;
    }
}

async fn clean_one(manager: Weak<ReplicaManager>, config: CleanerConfig, throttle: Arc<ByteRate>) {
    let Some(manager) = manager.upgrade() else { return };
    let cleaned = elsewhere(move || manager.clean_filthiest(&config, &throttle)).await;
    let has_cleaned = cleaned.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()));
    if !has_cleaned {
        tokio::time::sleep(config.backoff).await;
    }
}

impl ReplicaManager {
    /// Returns whether another try at once can have another result: a log was cleaned further than before, or is left out now.
    fn clean_filthiest(&self, config: &CleanerConfig, throttle: &ByteRate) -> bool {
        let started_at = Instant::now();
        let pause_after = |bytes| throttle.pause_after(bytes, config.io_bytes_per_second_max);
        match self.logs.clean_filthiest(config.memory(), &pause_after) {
            Some((partition, Ok(Some(cleaned)))) => {
                info!(
                    %partition,
                    from = cleaned.first_dirty_offset,
                    to = cleaned.cleaned_to,
                    bytes_before = cleaned.bytes_before,
                    bytes_after = cleaned.bytes_after,
                    elapsed_ms = started_at.elapsed().as_millis(),
                    "[LogCleaner] cleaned a log"
                );
                cleaned.cleaned_to > cleaned.first_dirty_offset
            }
            Some((partition, Err(problem))) if problem.is_storage() => {
                self.maintenance_failed("clean", &partition, &problem);
                false
            }
            Some((partition, Err(problem))) if problem.is_out_of_descriptors() => {
                warn!(%partition, %problem, "[LogCleaner] cleaning is postponed: out of file descriptors");
                false
            }
            Some((partition, Err(problem))) if problem.is_disk_full() => {
                warn!(%partition, %problem, "[LogCleaner] cleaning is postponed");
                true
            }
            Some((partition, Err(problem))) => {
                error!(
                    %partition, %problem,
                    "[LogCleaner] cannot clean this log; it will be skipped until its repair or the next start"
                );
                self.suspect_damage(&partition, &problem);
                false
            }
            Some((_, Ok(None))) | None => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn threads_share_memory_and_take_new_values_at_run_time() {
        let mut config = CleanerConfig::from_kafka(&KafkaConfig::for_test());
        assert_eq!(config.memory(), CleanerMemory::default());
        for (name, value) in [
            ("log.cleaner.threads", "2"),
            ("log.cleaner.dedupe.buffer.size", "4000000"),
            ("log.cleaner.io.buffer.size", "8000"),
            ("log.cleaner.io.buffer.load.factor", "0.5"),
            ("log.cleaner.io.max.bytes.per.second", "1000.5"),
            ("log.cleaner.backoff.ms", "7"),
        ] {
            assert!(config.set(name, value), "{name}");
            assert!(!config.set(name, "many") && !config.set(name, "0"), "{name}");
        }
        assert!(!config.set("log.cleaner.enable", "false"), "only a start reads it");
        let expected = CleanerMemory { dedupe_buffer_bytes: 2_000_000, load_factor: 0.5, io_buffer_bytes: 2_000 };
        assert_eq!(config.memory(), expected);
        assert_eq!((config.io_bytes_per_second_max, config.backoff), (1000.5, Duration::from_millis(7)));
    }
}
