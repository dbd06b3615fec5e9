//! The first decision of a new active controller.

use kedge_metadata_state::{
    Authority,
    image::ZkMigrationState,
    records::{AbortTransactionRecord, MetadataRecord},
    sidecar::MigrationPhase,
};

use crate::{
    Context, Decision, DecisionUnit, Subject,
    cluster_view::after,
    deletion::withdraw_deletions,
    election::{leave_isrs, repair_leadership, revisit_leaderless},
    features,
};

/// The state of the metadata log when a controller becomes active. It is not used in ZooKeeper mode.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LogState {
    /// A metadata transaction was begun and not ended.
    pub open_transaction: bool,
    /// Records for an empty log beside its features: SCRAM users.
    pub bootstrap_records: Vec<MetadataRecord>,
}

/// What a new controller writes before it serves anybody.
///
/// KRaft: an open transaction is aborted (its records were never visible, so the image does not hold them); a log
/// without a metadata.version gets its first records, and a log without an ID gets one. ZooKeeper: see [`revisit`].
pub fn activate(context: &mut Context<'_>, log: LogState) -> Decision<()> {
    if context.image.dialect.authority == Authority::ZooKeeper {
        return revisit(context);
    }
    let mut units = Vec::new();
    if log.open_transaction {
        let abort = AbortTransactionRecord { reason: Some("Controller failover".to_owned()) };
        units.push(DecisionUnit::new(Subject::Cluster, [abort]));
    }
    if context.image.features.metadata_version.is_none() {
        units.push(features::bootstrap(context, log.bootstrap_records));
    } else if may_still_prepare(context) {
        units.extend(features::set_zk_migration_state(context, ZkMigrationState::PreMigration).units);
    } else if has_lost_final_state(context) {
        units.extend(features::set_zk_migration_state(context, ZkMigrationState::PostMigration).units);
    }
    if context.image.features.metadata_log_id.is_none()
        && let Some(id) = &context.settings.new_metadata_log_id
    {
        units.push(DecisionUnit::new(Subject::Cluster, [id.to_record()]));
    }
    // An Apache Kafka controller may have left a partition without a leader although a replica can lead it.
    if matches!(context.image.features.zk_migration_state, ZkMigrationState::None | ZkMigrationState::PostMigration) {
        units.extend(revisit_leaderless(context.image, context.settings, None));
    }
    Decision { units, response: () }
}

/// Apache Kafka 4 leaves ZkMigrationState out of its snapshots, but does not touch Kedge's sidecar.
fn has_lost_final_state(context: &Context<'_>) -> bool {
    let image = context.image;
    image.features.zk_migration_state == ZkMigrationState::None
        && image.sidecar.migration.as_ref().is_some_and(|facts| facts.phase == MigrationPhase::Final)
}

/// A quorum that was once started without `zookeeper.metadata.migration.enable`, and has not been used since, may still
/// become the target of a migration. In Kafka such a metadata log keeps the state NONE, and has to be deleted.
/// That remains so for a log with the levels of Kafka 4, which the brokers on ZooKeeper could never read.
fn may_still_prepare(context: &Context<'_>) -> bool {
    let image = context.image;
    context.settings.zookeeper_metadata_migration_enable
        && image.features.zk_migration_state == ZkMigrationState::None
        && image.features.levels_of_kafka_4().is_empty()
        && image.cluster.brokers.is_empty()
        && image.topics.by_id.is_empty()
        && image.configs.by_resource.is_empty()
}

/// Removes one fenced broker from the ISRs that the copy from ZooKeeper gave it. Returns true if there may be another.
///
/// Before the copy, fencing changes no partition, and ZooKeeper's longer session can keep the same broker a leader there.
pub fn remove_fenced_broker_from_copy(context: &mut Context<'_>) -> Decision<bool> {
    let image = context.image;
    if image.features.zk_migration_state != ZkMigrationState::Migration {
        return Decision::unchanged(false);
    }
    let fenced = image.cluster.brokers.values().filter(|broker| broker.fenced);
    let mut changes = fenced.map(|broker| leave_isrs(image, context.settings, broker.broker_id));
    match changes.find(|units| !units.is_empty()) {
        Some(units) => Decision { units, response: true },
        None => Decision::unchanged(false),
    }
}

/// Corrects the metadata after a full load from ZooKeeper. It withdraws the topic deletions that are not allowed, and
/// makes leaders and ISRs agree with the live brokers, which may have changed while no controller was active or
/// watching. In KRaft mode it does nothing, because the metadata log has every change.
pub fn revisit(context: &mut Context<'_>) -> Decision<()> {
    if context.image.dialect.authority != Authority::ZooKeeper {
        return Decision::unchanged(());
    }
    let mut units = withdraw_deletions(context).units;
    units.extend(repair_leadership(&after(context.image, &units), context.settings));
    Decision { units, response: () }
}
