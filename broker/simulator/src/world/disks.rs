//! Disks that are full, and disks that hang.
//!
//! A world has one thread, so no file operation can really hang. The world takes the watchdog's part instead, and declares the stall.

use std::time::Duration;

use kedge_log::{DiskLimits, DiskSpace, DiskWatch};
use kedge_metadata_state::BrokerId;

use super::World;
use crate::planted::SeamBug;

/// The default reserve is a tenth of it.
const DISK_BYTES: u64 = 160 << 20;
const SIXTEENTH_OF_RESERVE_BYTES: u64 = 1 << 20;

fn declare(disk: &DiskWatch, is_stalled: bool) {
    let limits = DiskLimits { stalled_after: is_stalled.then_some(Duration::ZERO), hung_after: Duration::MAX };
    disk.look(Duration::ZERO, limits);
}

impl World {
    pub(super) fn fill_disk(&self, broker_id: BrokerId, sixteenths_left: u64) {
        let usable_bytes = sixteenths_left * SIXTEENTH_OF_RESERVE_BYTES;
        self.site.disks[&broker_id].set_space(DiskSpace { total_bytes: DISK_BYTES, usable_bytes });
    }

    pub(super) fn free_disk(&self, broker_id: BrokerId) {
        self.site.disks[&broker_id].set_space(DiskSpace { total_bytes: DISK_BYTES, usable_bytes: DISK_BYTES });
    }

    /// A broker that has yet to create a log is left alone, because it would block the thread until the stall has ended.
    pub(super) fn stall_disk(&self, broker_id: BrokerId) {
        let Some(replicas) = self.services(broker_id).map(|services| &services.replicas) else { return };
        let image = self.image();
        let partitions = image.topics.by_id.values().flat_map(|topic| topic.partitions.values());
        let own_count = partitions.filter(|partition| partition.replicas.contains(&broker_id)).count();
        if replicas.gauges().partitions == own_count && image.topics.get("__consumer_offsets").is_some() {
            replicas.logs().disk_watches().iter().for_each(|(_, disk)| declare(disk, true));
            self.witness.tell(format_args!("broker {broker_id} has a stalled disk"));
        }
    }

    pub(super) fn resume_disk(&self, broker_id: BrokerId) {
        let Some(services) = self.services(broker_id) else { return };
        for (_, disk) in services.replicas.logs().disk_watches().iter().filter(|(_, disk)| disk.is_stalled()) {
            declare(disk, false);
            if self.how.seam_bug != Some(SeamBug::StallLosesMetadata) {
                self.brokers[&broker_id].process.within(|| services.replicas.resume_replicas(disk));
            }
        }
    }
}
