//! Finds the settings of the brokers with which Kedge would not start on any host. Pure, except for the config providers of a file.
//!
//! Keystores and the JAAS file need not exist where the plan is made, so the runbook checks them on each host.

use std::{collections::BTreeMap, sync::Arc};

use kedge_config::{Effect, KafkaConfig, Properties, key_spec};
use kedge_metadata_state::BrokerId;
use kedge_security::{
    ListenerKeys, Secret,
    sasl::{Mechanism, SaslError, keys},
};

use super::cluster::{Broker, Refusal};

const QUOTA_CALLBACK: &str = "client.quota.callback.class";

/// The reasons why Kedge would not start with the file of `--from`.
pub fn of_file(name: &str, properties: &Properties) -> Vec<Refusal> {
    let refusal = |problem: String, concerns_controllers| Refusal {
        text: format!("Kedge does not start with {name}: {problem}"),
        concerns_controllers,
    };
    let config = match KafkaConfig::from_properties(properties, &[]) {
        Ok((config, _)) => config,
        Err(error) => return vec![refusal(error.to_string(), false)],
    };
    let with_sasl = config.listeners.iter().filter(|listener| listener.security_protocol.has_sasl());
    let refusals = with_sasl.filter_map(|listener| {
        let error = check_mechanisms(&config.listener_keys(&listener.name)).err()?;
        Some(refusal(
            format!("listener {}: {error}", listener.name),
            listener.name == config.inter_broker_listener_name,
        ))
    });
    refusals.collect()
}

fn check_mechanisms(keys: &ListenerKeys) -> Result<(), SaslError> {
    for mechanism in keys::enabled_mechanisms(keys)? {
        keys::refuse_callbacks(keys, mechanism)?;
        if mechanism == Mechanism::OauthBearer {
            keys::token_rules(keys)?;
        }
    }
    Ok(())
}

/// Checks only the classes that a broker's settings name. Other settings may be hidden, so their absence proves nothing.
pub fn of_broker(broker_id: BrokerId, broker: &Broker) -> Vec<Refusal> {
    let shown = broker.settings.values.iter().filter(|(_, value)| !value.is_empty());
    let values: Arc<BTreeMap<String, Secret>> =
        Arc::new(shown.map(|(key, value)| (key.clone(), Secret::new(value))).collect());
    let inter_broker = broker.inter_broker_endpoint().map(|endpoint| &endpoint.listener_name);
    let with_sasl = broker.endpoints.iter().filter(|endpoint| endpoint.security_protocol.starts_with("SASL"));
    let refusals = with_sasl.filter_map(|endpoint| {
        let name = &endpoint.listener_name;
        let keys = ListenerKeys::of_listener(name, values.clone());
        let mut mechanisms = keys.get("sasl.enabled.mechanisms")?.split(',').map(str::trim);
        let error = mechanisms.find_map(|it| keys::refuse_callbacks(&keys, Mechanism::from_name(it)?).err())?;
        Some(Refusal {
            text: format!("Kedge does not start in place of broker {broker_id}: listener {name}: {error}"),
            concerns_controllers: inter_broker == Some(name),
        })
    });
    refusals.chain(of_quota_callback(broker_id, broker)).collect()
}

/// Preflight does not report it, because Apache Kafka brokers can keep it under Kedge controllers.
fn of_quota_callback(broker_id: BrokerId, broker: &Broker) -> Option<Refusal> {
    let Effect::Refused(reason) = key_spec(QUOTA_CALLBACK)?.effect else { return None };
    broker.settings.get(QUOTA_CALLBACK).map(|_| Refusal {
        text: format!("Kedge does not start in place of broker {broker_id}: {QUOTA_CALLBACK}: {reason}"),
        concerns_controllers: false,
    })
}
