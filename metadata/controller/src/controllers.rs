//! ControllerRegistration (KIP-919): controllers make themselves known, so that tools can find them.

use kedge_metadata_state::{
    BrokerId, ErrorCode, Image, apache_4::is_apache_kafka_4_controller, image::ControllerRegistration,
    records::UnregisterControllerRecord,
};

use crate::{ApiError, ApiResult, Context, Decision, DecisionUnit, Subject, elr};

/// The features of Apache Kafka 4.4.
const APACHE_FEATURES: [&str; 7] = [
    "eligible.leader.replicas.version",
    "group.version",
    "kraft.version",
    "metadata.version",
    "share.version",
    "streams.version",
    "transaction.version",
];

/// ControllerRegistration (key 70, version 0). The same registration again changes nothing.
pub fn register_controller(context: &mut Context<'_>, registration: &ControllerRegistration) -> Decision<()> {
    let record = registration.to_record();
    let known = context.image.cluster.controllers.get(&registration.controller_id);
    if known.is_some_and(|known| **known == ControllerRegistration::from_record(&record)) {
        return Decision::unchanged(());
    }
    let unit = DecisionUnit::new(Subject::Controller(registration.controller_id), [record]);
    let minimum = is_apache_kafka_4_controller(registration).then(|| elr::minimum_for_apache(context.image));
    Decision { units: minimum.flatten().into_iter().chain([unit]).collect(), response: () }
}

/// UnregisterController (key 94): forgets a controller that was removed. One that still runs registers again.
pub fn unregister_controller(context: &mut Context<'_>, controller_id: BrokerId) -> Decision<ApiResult<()>> {
    let image = context.image;
    let (code, why) = if controller_id == context.settings.node_id {
        (ErrorCode::INVALID_REQUEST, "Controller cannot unregister itself while it is active.".to_owned())
    } else if !image.features.metadata_version_or_default().is_controller_unregistration_supported() {
        (ErrorCode::UNSUPPORTED_VERSION, "Unregistering a controller requires metadata.version 4.4-IV2.".to_owned())
    } else if !image.cluster.controllers.contains_key(&controller_id) {
        (ErrorCode::CONTROLLER_ID_NOT_REGISTERED, format!("Controller ID {controller_id} is not currently registered."))
    } else {
        let unit =
            DecisionUnit::new(Subject::Controller(controller_id), [UnregisterControllerRecord { controller_id }]);
        return Decision { units: vec![unit], response: Ok(()) };
    };
    Decision::unchanged(Err(ApiError::new(code, why)))
}

/// New registrations for the controllers that are no longer voters, which allow every level of every feature.
///
/// Apache Kafka refuses a feature upgrade that any registered controller does not support, and below metadata.version 33 no record
/// removes a registration. Without this, a removed Kedge controller would block all upgrades under Apache Kafka.
pub fn unblocking_registrations(image: &Image, voter_ids: &[BrokerId]) -> Vec<ControllerRegistration> {
    let removed = image.cluster.controllers.values().filter(|known| !voter_ids.contains(&known.controller_id));
    let unblock = |known: &ControllerRegistration| {
        let features = APACHE_FEATURES.map(|name| (name.to_owned(), (0, i16::MAX))).into();
        (known.features != features).then(|| ControllerRegistration { features, ..known.clone() })
    };
    removed.filter_map(|known| unblock(known)).collect()
}
