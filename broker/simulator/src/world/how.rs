//! The kinds of runs, and the faults and properties that a seed draws for each.

use kedge_controller::Random;
use kedge_metadata_store::planted::PlantedBug;

use super::{cleanup, damage};
use crate::{
    faults::{self, Kind},
    plan,
    planted::SeamBug,
    queue,
};

/// How a seed is run.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct How {
    /// In code that has this bug.
    pub(crate) bug: Option<PlantedBug>,
    /// The same for a bug that is planted in the simulator.
    pub(crate) seam_bug: Option<SeamBug>,
    /// Replicas are taken away and given back.
    pub(crate) has_moves: bool,
    /// The clients are transactional producers.
    pub(crate) has_transactions: bool,
    /// The cluster has the feature levels of Kafka 4, and every other transactional producer uses `transaction.version` 2.
    pub(crate) has_kafka_4: bool,
    /// The network delivers a copy of an EndTxn request during the next transaction, also for producers before version 2.
    pub(crate) has_late_requests: bool,
    /// Producers have several requests in flight.
    pub(crate) has_pipelining: bool,
    /// A share group reads the topics. Needs the levels of Kafka 4.
    pub(crate) has_share_group: bool,
    /// A broker loses power.
    pub(crate) has_power_loss: bool,
    /// On top of the other faults, one broker loses power, its partitions, or a bit of each.
    pub(crate) has_data_loss: bool,
    /// On top of the other faults, every broker has old batches damaged, each one other batches.
    pub(crate) has_damage: bool,
    /// Instead of the other faults, any one file of a broker is deleted, cut, changed or replaced, or its whole directory.
    pub(crate) has_any_file_fault: bool,
    /// On top of the other faults, disks are full or hang. Replicas must not move.
    pub(crate) has_disk_faults: bool,
    /// The network has partial and one-way partitions, and refuses connections.
    pub(crate) has_partitions: bool,
    /// File operations fail.
    pub(crate) has_file_faults: bool,
    /// The brokers are in ZooKeeper mode.
    pub(crate) is_on_zookeeper: bool,
    /// The clients create and delete topics with retention and compaction configs. Needs ZooKeeper mode.
    pub(crate) has_cleanup: bool,
    /// The trace has the brokers' own log.
    pub(crate) is_told: bool,
}

impl How {
    /// The environment variables that select a kind of run for a replay.
    pub(crate) fn switches(&mut self) -> [(&'static str, &mut bool); 15] {
        [
            ("KEDGE_SIMULATOR_KAFKA_4", &mut self.has_kafka_4),
            ("KEDGE_SIMULATOR_LATE_REQUESTS", &mut self.has_late_requests),
            ("KEDGE_SIMULATOR_MOVES", &mut self.has_moves),
            ("KEDGE_SIMULATOR_TRANSACTIONS", &mut self.has_transactions),
            ("KEDGE_SIMULATOR_PIPELINING", &mut self.has_pipelining),
            ("KEDGE_SIMULATOR_SHARE_GROUP", &mut self.has_share_group),
            ("KEDGE_SIMULATOR_POWER_LOSS", &mut self.has_power_loss),
            ("KEDGE_SIMULATOR_DATA_LOSS", &mut self.has_data_loss),
            ("KEDGE_SIMULATOR_DAMAGE", &mut self.has_damage),
            ("KEDGE_SIMULATOR_ANY_FILE", &mut self.has_any_file_fault),
            ("KEDGE_SIMULATOR_DISK_FAULTS", &mut self.has_disk_faults),
            ("KEDGE_SIMULATOR_PARTITIONS", &mut self.has_partitions),
            ("KEDGE_SIMULATOR_FILE_FAULTS", &mut self.has_file_faults),
            ("KEDGE_SIMULATOR_ZOOKEEPER", &mut self.is_on_zookeeper),
            ("KEDGE_SIMULATOR_CLEANUP", &mut self.has_cleanup),
        ]
    }

    pub(super) fn draw_plan(&self, random: &mut Random) -> plan::Plan {
        let mut kinds = Vec::new();
        kinds.extend(self.has_partitions.then_some(Kind::Network));
        kinds.extend(self.has_file_faults.then_some(Kind::Files));
        kinds.extend(self.is_on_zookeeper.then_some(Kind::ZooKeeper));
        let mut plan = if self.has_power_loss {
            plan::draw_power_loss(random)
        } else if kinds.is_empty() {
            plan::draw(random)
        } else {
            // Each of them twice as often as a fault of a process.
            faults::draw(random, &[&kinds[..], &kinds[..], &[Kind::Process]].concat())
        };
        if self.has_data_loss {
            plan::add_data_loss(&mut plan, random);
        }
        if self.has_damage {
            plan::add_damage(&mut plan, random);
        }
        if self.has_disk_faults {
            plan::add_disk_faults(&mut plan, random);
        }
        plan
    }

    pub(super) fn draw_properties(&self, random: &mut Random) -> String {
        let mut properties = String::new();
        if self.has_file_faults || self.has_cleanup {
            // Logs roll every few batches. With one recovery thread, the same operations fail in each replay.
            properties += "log.segment.bytes=600\nlog.index.interval.bytes=100\nnum.recovery.threads.per.data.dir=1\n";
        }
        if self.has_file_faults {
            properties += "replica.high.watermark.checkpoint.interval.ms=1000\n";
            let interval_ms = random.one_of(&[700, 60_000]);
            properties += &format!("log.flush.offset.checkpoint.interval.ms={interval_ms}\n");
        }
        if self.has_damage {
            properties += damage::PROPERTIES;
        }
        if self.has_share_group {
            properties += &queue::properties();
        }
        if self.has_any_file_fault {
            properties += "log.segment.bytes=2000\nlog.index.interval.bytes=300\n";
        }
        if self.has_cleanup {
            properties += &cleanup::draw_properties(random);
        }
        if self.is_on_zookeeper {
            properties += &format!("kedge.fast.failover.enable={}\n", random.one_in(3));
        }
        if self.bug == Some(PlantedBug::LastReplicaDoesNotSync) {
            // That sync matters only where logs are not compared, as under an Apache Kafka controller.
            properties += "kedge.log.comparison.timeout.ms=0\n";
        }
        properties += &format!("kedge.produce.forwarding.enable={}\n", random.one_in(2));
        properties
    }
}
