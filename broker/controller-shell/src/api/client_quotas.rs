//! DescribeClientQuotas (48) and AlterClientQuotas (49).

use std::{net::IpAddr, time::Duration};

use kedge_controller::{
    ApiError,
    client_quotas::{self, IP, QuotaAlteration, QuotaMatch},
};
use kedge_metadata_state::Image;
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        AlterClientQuotasRequest, AlterClientQuotasResponse, DescribeClientQuotasRequest, DescribeClientQuotasResponse,
        alter_client_quotas_request, alter_client_quotas_response, describe_client_quotas_response,
    },
};
use tokio::{
    net::lookup_host,
    time::{Instant, timeout_at},
};

use super::{admin::Refusable, decider::Decider, outcome};

/// How long the names of hosts in one request may take to be looked up.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);

/// DescribeClientQuotasRequest's match types.
const EXACT: i8 = 0;
const DEFAULT: i8 = 1;
const SPECIFIED: i8 = 2;

/// Answers from the image that the node has.
pub fn describe_client_quotas(
    context: &RequestContext,
    image: &Image,
    request: &DescribeClientQuotasRequest,
) -> DescribeClientQuotasResponse {
    if !context.authorize(Operation::DescribeConfigs, Resource::Cluster) {
        return request.refused(ErrorCode::CLUSTER_AUTHORIZATION_FAILED, "Cluster authorization failed.");
    }
    let components = request.components.iter().map(|component| {
        let name = match (component.match_type, &component.r#match) {
            (EXACT, Some(name)) => QuotaMatch::Exact(Some(name.clone())),
            (DEFAULT, None) => QuotaMatch::Exact(None),
            (SPECIFIED, None) => QuotaMatch::Any,
            (EXACT, None) => return Err("Request specified MATCH_TYPE_EXACT, but set match string to null.".to_owned()),
            (DEFAULT | SPECIFIED, Some(_)) => {
                let name = if component.match_type == DEFAULT { "DEFAULT" } else { "SPECIFIED" };
                return Err(format!("Request specified MATCH_TYPE_{name}, but also specified a match string."));
            }
            (unknown, _) => return Err(format!("Unknown match type {unknown}")),
        };
        Ok((component.entity_type.clone(), name))
    });
    let described = components
        .collect::<Result<Vec<_>, String>>()
        .map_err(|why| ApiError::new(ErrorCode::INVALID_REQUEST, why))
        .and_then(|components| client_quotas::describe_client_quotas(image, &components, request.strict));
    let entries = match described {
        Ok(described) => described.into_iter().map(|(entity, values)| describe_client_quotas_response::EntryData {
            entity: entity
                .into_iter()
                .map(|(entity_type, entity_name)| describe_client_quotas_response::EntityData {
                    entity_type,
                    entity_name,
                })
                .collect(),
            values: values
                .into_iter()
                .map(|(key, value)| describe_client_quotas_response::ValueData { key, value })
                .collect(),
        }),
        Err(error) => return request.refused(error.error_code, error.message.as_deref().unwrap_or_default()),
    };
    DescribeClientQuotasResponse { entries: Some(entries.collect()), ..Default::default() }
}

pub(super) async fn alter_client_quotas<D: Decider>(
    decider: D,
    context: RequestContext,
    request: AlterClientQuotasRequest,
) -> Answer<AlterClientQuotasResponse> {
    if !context.authorize(Operation::AlterConfigs, Resource::Cluster) {
        return request.refused(ErrorCode::CLUSTER_AUTHORIZATION_FAILED, "Cluster authorization failed.").into();
    }
    let (mut nameless, deadline) = (Vec::new(), Instant::now() + LOOKUP_TIMEOUT);
    for entry in &request.entries {
        nameless.push(host_without_address(entry, deadline).await);
    }
    let asked = request.entries.iter().zip(&nameless).filter(|(_, nameless)| nameless.is_none());
    let asked = asked.map(|(entry, _)| QuotaAlteration {
        entity: entry.entity.iter().map(|part| (part.entity_type.clone(), part.entity_name.clone())).collect(),
        changes: entry.ops.iter().map(|op| (op.key.clone(), (!op.remove).then_some(op.value))).collect(),
    });
    let (asked, validate_only) = (asked.collect::<Vec<_>>(), request.validate_only);
    let decided = decider.run(move |context| client_quotas::alter_client_quotas(context, &asked, validate_only)).await;
    let mut results = match decided {
        Ok(results) => results.into_iter(),
        Err(error) => return request.refused(error.error_code(), &error.to_string()).into(),
    };
    let entries = request.entries.iter().zip(nameless).map(|(entry, nameless)| {
        let result = match nameless {
            Some(host) => {
                let why = format!("{host} is not a valid IP or resolvable host.");
                Err(ApiError::new(ErrorCode::INVALID_REQUEST, why))
            }
            None => results.next().unwrap_or(Err(ErrorCode::UNKNOWN_SERVER_ERROR.into())),
        };
        let (error_code, error_message) = outcome(&result);
        answered(entry, error_code, error_message)
    });
    AlterClientQuotasResponse { entries: entries.collect(), ..Default::default() }.into()
}

/// The entry's host, if it is none that a connection could come from.
async fn host_without_address(entry: &alter_client_quotas_request::EntryData, deadline: Instant) -> Option<&str> {
    let part = entry.entity.iter().find(|part| part.entity_type == IP)?;
    let host = part.entity_name.as_deref().filter(|host| !host.is_empty() && host.parse::<IpAddr>().is_err())?;
    match timeout_at(deadline, lookup_host((host, 0))).await {
        Ok(Ok(mut addresses)) => addresses.next().is_none().then_some(host),
        _ => Some(host),
    }
}

fn answered(
    entry: &alter_client_quotas_request::EntryData,
    error_code: i16,
    error_message: Option<String>,
) -> alter_client_quotas_response::EntryData {
    let entity = entry.entity.iter().map(|part| alter_client_quotas_response::EntityData {
        entity_type: part.entity_type.clone(),
        entity_name: part.entity_name.clone(),
    });
    alter_client_quotas_response::EntryData { error_code, error_message, entity: entity.collect() }
}

impl Refusable for DescribeClientQuotasRequest {
    fn refused(&self, error: ErrorCode, message: &str) -> DescribeClientQuotasResponse {
        let error_message = Some(message.to_owned());
        DescribeClientQuotasResponse { error_code: error.0, error_message, entries: None, ..Default::default() }
    }
}

impl Refusable for AlterClientQuotasRequest {
    fn refused(&self, error: ErrorCode, message: &str) -> AlterClientQuotasResponse {
        let entries = self.entries.iter().map(|entry| answered(entry, error.0, Some(message.to_owned())));
        AlterClientQuotasResponse { entries: entries.collect(), ..Default::default() }
    }
}
