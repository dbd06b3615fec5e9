//! BrokerRegistration and UnregisterBroker (KIP-500, KIP-866, KIP-858).

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{
    BrokerId, ErrorCode, Image, Uuid,
    image::topics::is_reserved_directory,
    image::{BrokerRegistration, Endpoint, ZkMigrationState},
    metadata_version::{KRAFT_VERSION_FEATURE, METADATA_VERSION_FEATURE},
};

use super::{registration_unit, unregister};
use crate::{
    ApiError, ApiResult, Context, Decision, Settings,
    decision::offsets_taken,
    election::{leave_after_crash, leave_isrs},
    elr,
    liveness::Liveness,
};

/// What brokers that list no metadata.version range are taken for.
const OLDEST_METADATA_VERSION_RANGE: (i16, i16) = (1, 1);
/// 3.4-IV0, the first `inter.broker.protocol.version` with which Apache Kafka accepts requests from a KRaft controller.
const FIRST_MIGRATING_LEVEL: i16 = 8;
/// 3.9-IV0. Followers in KRaft mode then send Fetch version 17, which Apache Kafka 3.7 and 3.8 do not serve.
const FIRST_LEVEL_OF_KAFKA_3_9: i16 = 21;

/// BrokerRegistration (key 62, versions 0–4).
#[derive(Clone, Debug, PartialEq)]
pub struct RegisterBrokerRequest {
    /// Who registers.
    pub broker_id: BrokerId,
    /// The cluster it believes to be in.
    pub cluster_id: String,
    /// Drawn once per process.
    pub incarnation_id: Uuid,
    /// Where it listens.
    pub listeners: Vec<Endpoint>,
    /// Ranges of features it supports.
    pub features: BTreeMap<String, (i16, i16)>,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// It still takes its metadata from ZooKeeper-mode requests.
    pub is_migrating_zk_broker: bool,
    /// Ids of its online log directories.
    pub directories: Vec<Uuid>,
    /// The broker epoch under which its logs were last closed by a clean shutdown; -1 after an unclean one.
    pub previous_broker_epoch: i64,
}

/// Registers a broker and answers its broker epoch.
///
/// A new incarnation first leaves every ISR, since its log may have lost its end, and starts fenced. It stays an
/// eligible leader replica only if it proves a clean shutdown with its previous broker epoch. The same
/// incarnation amends its registration: broker epoch, fenced and shutdown state stay as they are.
pub fn register_broker(
    context: &mut Context<'_>,
    liveness: &mut Liveness,
    request: &RegisterBrokerRequest,
) -> Decision<ApiResult<i64>> {
    let image = context.image;
    let existing = image.cluster.brokers.get(&request.broker_id);
    let is_amendment = existing.is_some_and(|it| it.incarnation_id == request.incarnation_id);
    let has_session = liveness.has_valid_session(image, request.broker_id, context.monotonic_now);
    let has_stopped_cleanly = request.cluster_id == context.settings.cluster_id
        && existing.is_some_and(|it| !it.fenced && it.broker_epoch == request.previous_broker_epoch);
    if has_stopped_cleanly {
        liveness.stopped_cleanly(request.broker_id);
    }
    // Expired brokers are fenced first, so that the one with complete logs is the last in-sync replica.
    let awaits_fencing = has_stopped_cleanly
        && liveness.stale_broker(image, context.monotonic_now).is_some_and(|broker_id| broker_id != request.broker_id);
    let mut features = request.features.clone();
    features.entry(METADATA_VERSION_FEATURE.to_owned()).or_insert(OLDEST_METADATA_VERSION_RANGE);
    let mut registration = BrokerRegistration {
        broker_id: request.broker_id,
        broker_epoch: context.next_offset,
        incarnation_id: request.incarnation_id,
        listeners: request.listeners.clone(),
        features,
        rack: request.rack.clone(),
        fenced: true,
        in_controlled_shutdown: false,
        is_migrating_zk_broker: request.is_migrating_zk_broker,
        directories: request.directories.clone(),
        cordoned_directories: None,
    };
    let other_incarnation_lives = (has_session || awaits_fencing) && !is_amendment;
    if let Err(error) = validate(image, context.settings, request, other_incarnation_lives)
        .and_then(|()| validate_features(image, context.settings, &registration))
    {
        return Decision::unchanged(Err(error));
    }
    let mut units = Vec::new();
    match existing {
        Some(existing) if is_amendment => {
            registration.broker_epoch = existing.broker_epoch;
            registration.fenced = existing.fenced;
            registration.in_controlled_shutdown = existing.in_controlled_shutdown;
            registration.cordoned_directories.clone_from(&existing.cordoned_directories);
        }
        Some(existing) if existing.broker_epoch == request.previous_broker_epoch => {
            units = leave_isrs(image, context.settings, request.broker_id);
        }
        _ => units = leave_after_crash(image, context.settings, request.broker_id),
    }
    units.extend(match registration.static_min_isr() {
        None if existing.is_some() => elr::minimum_for_apache(image),
        _ => elr::raised_minimum(image, &registration),
    });
    let broker_epoch = registration.broker_epoch;
    let register_record_offset = context.next_offset + offsets_taken(&units);
    units.push(registration_unit(&registration));
    liveness.registered(request.broker_id, register_record_offset, is_amendment, context.monotonic_now);
    Decision { units, response: Ok(broker_epoch) }
}

fn validate(
    image: &Image,
    settings: &Settings,
    request: &RegisterBrokerRequest,
    other_incarnation_lives: bool,
) -> ApiResult<()> {
    let refuse = |code: ErrorCode, why: String| Err(ApiError::new(code, why));
    if request.cluster_id != settings.cluster_id {
        let why = format!(
            "the controller's cluster ID is {}, but the broker's is {}",
            settings.cluster_id, request.cluster_id
        );
        return refuse(ErrorCode::INCONSISTENT_CLUSTER_ID, why);
    }
    if other_incarnation_lives {
        let why = format!("another running process is registered as broker {}", request.broker_id);
        return refuse(ErrorCode::DUPLICATE_BROKER_REGISTRATION, why);
    }
    let state = image.features.zk_migration_state;
    let migrating = matches!(state, ZkMigrationState::PreMigration | ZkMigrationState::Migration);
    if request.is_migrating_zk_broker && !migrating {
        let why = "brokers in ZooKeeper mode cannot register because no migration is in progress".to_owned();
        return refuse(ErrorCode::BROKER_ID_NOT_REGISTERED, why);
    }
    if !request.is_migrating_zk_broker && state == ZkMigrationState::PreMigration {
        let why = "brokers in KRaft mode cannot register until the metadata has been copied from ZooKeeper".to_owned();
        return refuse(ErrorCode::BROKER_ID_NOT_REGISTERED, why);
    }
    validate_directories(image, request)
}

fn validate_directories(image: &Image, request: &RegisterBrokerRequest) -> ApiResult<()> {
    if !image.features.metadata_version_or_default().is_directory_assignment_supported() {
        return Ok(());
    }
    let refuse = |why: String| Err(ApiError::new(ErrorCode::INVALID_REGISTRATION, why));
    if request.directories.is_empty() {
        return refuse("no log directory is listed".to_owned());
    }
    let mut seen = BTreeSet::new();
    for directory in &request.directories {
        if is_reserved_directory(*directory) {
            return refuse(format!("log directory ID {directory} is reserved"));
        }
        if !seen.insert(directory) {
            return refuse(format!("log directory ID {directory} is listed twice"));
        }
    }
    let others = image.cluster.brokers.values().filter(|other| other.broker_id != request.broker_id);
    for other in others {
        if let Some(shared) = other.directories.iter().find(|directory| seen.contains(directory)) {
            return refuse(format!("log directory ID {shared} belongs to broker {}", other.broker_id));
        }
    }
    Ok(())
}

/// Every finalized level must lie in the broker's range; a feature that it does not list it does not have.
fn validate_features(image: &Image, settings: &Settings, broker: &BrokerRegistration) -> ApiResult<()> {
    let check = |name: &str, finalized: i16, (min, max): (i16, i16)| {
        if (min..=max).contains(&finalized) {
            return Ok(());
        }
        Err(ApiError::new(
            ErrorCode::UNSUPPORTED_VERSION,
            format!("{name} is finalized at {finalized}, but the broker supports {min} to {max}"),
        ))
    };
    if let Some(level) = image.features.metadata_version.map(|version| version.feature_level()) {
        match broker.is_apache_in_migration_mode() {
            true => validate_migrating_apache_broker(settings, broker, level)?,
            false => check(METADATA_VERSION_FEATURE, level, broker.features[METADATA_VERSION_FEATURE])?,
        }
    }
    for (name, range) in broker.features.iter().filter(|(name, _)| *name != METADATA_VERSION_FEATURE) {
        check(name, image.features.level(name), *range)?;
    }
    for (name, finalized) in &image.features.finalized_levels {
        if !broker.features.contains_key(name) {
            check(name, *finalized, (0, 0))?;
        }
    }
    Ok(())
}

/// Such a broker decodes the metadata log but applies none of it. Unlike Apache Kafka's controller, this one therefore does not
/// require its `inter.broker.protocol.version` to equal the metadata.version.
fn validate_migrating_apache_broker(settings: &Settings, broker: &BrokerRegistration, level: i16) -> ApiResult<()> {
    let (protocol_level, _) = broker.features[METADATA_VERSION_FEATURE];
    if protocol_level < FIRST_MIGRATING_LEVEL {
        let why = "its inter.broker.protocol.version is below 3.4";
        return Err(ApiError::new(ErrorCode::UNSUPPORTED_VERSION, why));
    }
    // Apache Kafka lists this feature from 3.9 on.
    if level >= FIRST_LEVEL_OF_KAFKA_3_9 && !broker.features.contains_key(KRAFT_VERSION_FEATURE) {
        let why = "the quorum's metadata.version is 3.9-IV0, which requires Apache Kafka 3.9";
        return Err(ApiError::new(ErrorCode::UNSUPPORTED_VERSION, why));
    }
    let listener_name = &settings.inter_broker_listener_name;
    if broker.listener(listener_name).is_none() {
        let why = format!("it does not advertise {listener_name}, the controllers' inter.broker.listener.name");
        return Err(ApiError::new(ErrorCode::INVALID_REGISTRATION, why));
    }
    Ok(())
}

/// UnregisterBroker (key 64): forgets a broker. One that is alive is not stopped by it.
pub fn unregister_broker(
    context: &mut Context<'_>,
    liveness: &mut Liveness,
    broker_id: BrokerId,
) -> Decision<ApiResult<()>> {
    let Some(registration) = context.image.cluster.brokers.get(&broker_id) else {
        let why = format!("broker {broker_id} is not registered");
        return Decision::unchanged(Err(ApiError::new(ErrorCode::BROKER_ID_NOT_REGISTERED, why)));
    };
    liveness.unregistered(broker_id);
    Decision { units: unregister(context.image, context.settings, registration), response: Ok(()) }
}
