//! `docs/recovery.md` under load: a quorum that has lost its majority is recovered, and no acknowledged record is lost.

mod in_dual;
#[cfg(feature = "long")]
mod long_apache;
#[cfg(feature = "long")]
mod long_on_brokers;
#[cfg(feature = "long")]
mod long_secured;
mod operator;

use kedge_harness::{
    SOON,
    load::Load,
    topics::{all_in_sync, create_in_sync},
};

/// A new topic reaches every broker, all replicas are in sync, and records are acknowledged.
fn assert_usable(bootstrap: &str, load: &mut Load, new_topic: &str) {
    let n_brokers = bootstrap.split(',').count() as i16;
    // Each broker is asked, because one that is left on the old metadata still serves its partitions.
    for address in bootstrap.split(',') {
        create_in_sync(address, new_topic, (n_brokers.into(), n_brokers), &[]);
    }
    all_in_sync(bootstrap);
    load.wait_for_more(100, SOON);
}
