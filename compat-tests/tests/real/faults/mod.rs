//! Crashes, lost power, damaged disks and failed links.

mod all_fenced;
mod chaos;
mod controller_failover;
mod damaged_logs;
mod full_disk;
mod hung_disk;
mod kill_matrix;
mod link_failures;
#[cfg(feature = "long")]
mod long_chaos;
#[cfg(feature = "long")]
mod long_disk_faults;
#[cfg(feature = "long")]
mod long_groups;
#[cfg(feature = "long")]
mod long_lost_replica;
#[cfg(feature = "long")]
mod long_network_faults;
#[cfg(feature = "long")]
mod long_repair_with_apache;
#[cfg(feature = "long")]
mod long_status;
mod lost_replica;
mod n_minus_one;
mod one_identity;
mod power_loss;
mod scrub;
mod status;
