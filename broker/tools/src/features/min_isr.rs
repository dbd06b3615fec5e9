//! Keeps `min.insync.replicas` as it is when Apache Kafka 4 enables eligible leader replicas (KIP-966).
//!
//! That feature allows only one value for all brokers. Its upgrade deletes each broker's dynamic value. If there is no cluster-wide
//! default, it stores that of the *controller's* file, which can be lower, and which then overrides the brokers' files
//! (`ConfigurationControlManager.maybeGenerateElrSafetyRecords`). Records would be acknowledged by fewer replicas, and nobody would be
//! told. If every broker has the same value, storing that first changes nothing, and leaves the upgrade nothing to change. If they differ,
//! any choice either weakens a broker's partitions or can stop their producers, so the operator has to make it.

use std::{collections::BTreeMap, io::Write};

use kedge_client::admin::{ANY_VERSION, AdminClient, Target};
use kedge_metadata_state::{BrokerId, image::MIN_INSYNC_REPLICAS};
use kedge_protocol::messages::DescribeClusterRequest;

use crate::{
    ToolError, check,
    configs::{BROKER_RESOURCE, Entity, alter_resources, configs_of, resource, set},
};

const FIRST_VERSION_WITH_FENCED_BROKERS: i16 = 2;

pub(super) async fn pin(client: &mut AdminClient, is_dry_run: bool, out: &mut impl Write) -> Result<(), ToolError> {
    let make = |api_version| DescribeClusterRequest {
        include_fenced_brokers: api_version >= FIRST_VERSION_WITH_FENCED_BROKERS,
        ..Default::default()
    };
    let cluster = client.call(Target::Any, ANY_VERSION, make, |_| false).await?;
    check(cluster.error_code, cluster.error_message)?;
    let mut values = Vec::new();
    for broker in cluster.brokers {
        let value = match broker.is_fenced {
            true => None,
            false => value_of(client, &Entity::Broker(broker.broker_id)).await?,
        };
        values.push((broker.broker_id, value));
    }
    let value = common_value(values)?;
    if value_of(client, &Entity::BrokerDefault).await?.as_ref() == Some(&value) {
        return Ok(writeln!(out, "The cluster-wide {MIN_INSYNC_REPLICAS} is {value}, as on every broker.")?);
    }
    if !is_dry_run {
        let change = resource(BROKER_RESOURCE, "", [set(MIN_INSYNC_REPLICAS, value.clone())]);
        alter_resources(client, Target::Controller, vec![change]).await?;
    }
    let was = if is_dry_run { "will be" } else { "was" };
    Ok(writeln!(out, "The cluster-wide {MIN_INSYNC_REPLICAS} {was} set to {value}, which every broker has now.")?)
}

async fn value_of(client: &mut AdminClient, entity: &Entity) -> Result<Option<String>, ToolError> {
    let configs = configs_of(client, entity).await?;
    Ok(configs.into_iter().find(|config| config.name == MIN_INSYNC_REPLICAS).and_then(|config| config.value))
}

/// `values` has None for a broker that has not told its value.
fn common_value(values: Vec<(BrokerId, Option<String>)>) -> Result<String, ToolError> {
    let mut brokers: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (id, value) in values {
        let unknown = || {
            ToolError(format!(
                "The {MIN_INSYNC_REPLICAS} of broker {id} is unknown, so the upgrade could lower it. Start that broker. If it is gone \
                 for good, remove it with: kedge cluster unregister"
            ))
        };
        brokers.entry(value.ok_or_else(unknown)?).or_default().push(id.to_string());
    }
    if brokers.len() <= 1 {
        return brokers.into_keys().next().ok_or_else(|| ToolError::new("The cluster lists no broker."));
    }
    let listed: Vec<String> =
        brokers.iter().map(|(value, ids)| format!("{value} on broker {}", ids.join(", "))).collect();
    Err(ToolError(format!(
        "{MIN_INSYNC_REPLICAS} is {}. Eligible leader replicas allow only one value. Choose it, and delete each broker's own:\n  \
         kedge configs --alter --broker-defaults --add-config {MIN_INSYNC_REPLICAS}=VALUE\n  \
         kedge configs --alter --broker ID --delete-config {MIN_INSYNC_REPLICAS}",
        listed.join(", and ")
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_value_that_every_broker_has_told_is_chosen() {
        let of = |values: &[Option<&str>]| {
            common_value((1..).zip(values.iter().map(|it| it.map(str::to_owned))).collect()).map_err(|error| error.0)
        };
        assert_eq!(of(&[Some("2"), Some("2")]).unwrap(), "2");
        assert!(
            of(&[Some("2"), Some("1"), Some("2")]).unwrap_err().contains("is 1 on broker 2, and 2 on broker 1, 3.")
        );
        assert!(of(&[Some("2"), None]).unwrap_err().contains("of broker 2 is unknown"));
        assert!(of(&[]).is_err());
    }
}
