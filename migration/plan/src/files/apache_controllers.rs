//! What an Apache Kafka controller takes from a broker's file. Pure.
//!
//! It authorizes and checks the requests that brokers forward, so it needs their plugins. Nobody can list the keys of those, so it gets
//! every key except those that describe a broker.

use kedge_config::kraft::{STANDARD_AUTHORIZER, broker_keys};
use kedge_metadata_state::image::is_true;
use kedge_migration::apache_brokers::{ACL_AUTHORIZER, OLD_ACL_AUTHORIZER};

use super::{
    AUTHORIZER,
    writer::{Values, Writer},
};
use crate::{controller_listener::Credentials, layout::Layout, upgrade::RELEASE};

const PRINCIPAL_BUILDER: &str = "principal.builder.class";
/// The beginnings of the other keys that it does not get. A metrics reporter may expect to run in a broker.
const LEFT_OUT: [&str; 15] = [
    "advertised.",
    "broker.id",
    "config.providers",
    "control.plane.listener.name",
    "controller.quorum.",
    "host.name",
    "inter.broker.protocol.version",
    "kafka.metrics.reporters",
    "listener.name.",
    "listeners",
    "log.message.format.version",
    "metric.reporters",
    "remote.log.",
    "reserved.broker.max.id",
    "security.inter.broker.protocol",
];

pub(super) fn takes(key: &str) -> bool {
    let is_left_out =
        key == "port" || broker_keys().any(|it| it == key) || LEFT_OUT.iter().any(|start| key.starts_with(start));
    // Without this key, a controller rejects every change of a topic that has tiered storage. It loads no plugin for it.
    !is_left_out || key == "remote.log.storage.system.enable"
}

fn is_acl_authorizer(class: &str) -> bool {
    [ACL_AUTHORIZER, OLD_ACL_AUTHORIZER].contains(&class)
}

/// The values that differ from those in the broker's file, which may be that of an older version.
pub(super) fn replacements(layout: &Layout<'_>, source: &Values) -> Values {
    let mut values = layout.upgrade_lines(layout.first_broker());
    values.retain(|key, _| takes(key));
    if source.get(AUTHORIZER).is_some_and(|class| is_acl_authorizer(class)) {
        values.insert(AUTHORIZER.to_owned(), STANDARD_AUTHORIZER.to_owned());
    }
    values
}

pub(super) fn to_do(writer: &Writer<'_>) -> Vec<String> {
    let source = &writer.source;
    let install = format!(
        "Unpack Apache Kafka {RELEASE} on each controller's host, and copy the jars of your plugins to its `libs`. Copy the files \
         that the plugins read too. A plugin must work without ZooKeeper."
    );
    let of_listeners = source.keys().filter(|key| key.ends_with(&format!(".{PRINCIPAL_BUILDER}"))).map(|key| {
        format!(
            "Check that the principal builder of the controller listener can deserialize what the one of `{key}` serializes. \
             Brokers forward requests with their principals."
        )
    });
    let has_own_authorizer = source.get(AUTHORIZER).is_some_and(|class| !class.is_empty() && !is_acl_authorizer(class));
    let user = (has_own_authorizer && writer.layout.credentials == Credentials::Generated).then(|| {
        format!("The nodes log in to the controllers as `{}`. If your authorizer ignores `super.users`, allow that user everything.", writer.user)
    });
    let has_tokens =
        ["delegation.token.secret.key", "delegation.token.master.key"].iter().any(|key| source.contains_key(*key));
    let tokens = has_tokens.then(|| {
        "Go from `last-broker` to `kraft-brokers` without a pause. In between, Apache Kafka's brokers learn of no change of a delegation \
         token, so a new one is rejected, and one that you have expired still works."
            .to_owned()
    });
    let open_znodes = source.get("zookeeper.set.acl").is_some_and(|value| is_true(value)).then(|| {
        "Between `last-broker` and `finalize`, add no SCRAM user, and give no broker its first dynamic config. Apache Kafka creates \
         their znodes readable by everyone. If you have to, run `zookeeper-security-migration.sh --zookeeper.acl secure` afterwards."
            .to_owned()
    });
    [install].into_iter().chain(of_listeners).chain(user).chain(tokens).chain(open_znodes).collect()
}
