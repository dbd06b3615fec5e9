//! ControllerRegistration (KIP-919): controllers make themselves known, so that tools can find them.

use kedge_metadata_state::{BrokerId, Image, image::ControllerRegistration};

use crate::{Context, Decision, DecisionUnit, Subject};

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
    Decision { units: vec![unit], response: () }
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
