//! CreateDelegationToken (38), RenewDelegationToken (39), ExpireDelegationToken (40) and DescribeDelegationToken (41).

use kedge_controller::delegation_tokens::{self, CreateTokenRequest, TokenKey};
use kedge_metadata_state::{Image, records::DelegationTokenRecord};
use kedge_net::{
    context::{Operation, Principal, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        CreateDelegationTokenRequest, CreateDelegationTokenResponse, DescribeDelegationTokenRequest,
        DescribeDelegationTokenResponse, ExpireDelegationTokenRequest, ExpireDelegationTokenResponse,
        RenewDelegationTokenRequest, RenewDelegationTokenResponse,
        describe_delegation_token_response::{DescribedDelegationToken, DescribedDelegationTokenRenewer},
    },
};

use super::{admin::Refusable, decider::Decider, flatten};

/// A client that has authenticated with a token, or not at all, may not make token requests. On a plaintext listener, all are anonymous.
fn may_ask(context: &RequestContext) -> bool {
    !context.principal.token_authenticated && context.principal != Principal::anonymous()
}

/// `User:alice` as type and name.
fn parts(principal: &str) -> (String, String) {
    let (principal_type, name) = principal.split_once(':').unwrap_or(("User", principal));
    (principal_type.to_owned(), name.to_owned())
}

/// The requester's type and name, which responses have from version 3.
fn requester_parts(context: &RequestContext, requester: &str) -> (String, String) {
    if context.api_version >= 3 { parts(requester) } else { Default::default() }
}

pub(super) async fn create_token<D: Decider>(
    decider: D,
    context: RequestContext,
    request: CreateDelegationTokenRequest,
) -> Answer<CreateDelegationTokenResponse> {
    let requester = context.principal.to_string();
    let (principal_type, principal_name) = match (&request.owner_principal_type, &request.owner_principal_name) {
        (owner_type, Some(name)) if !name.is_empty() => (owner_type.clone().unwrap_or_default(), name.clone()),
        _ => parts(&requester),
    };
    let owner = format!("{principal_type}:{principal_name}");
    let (token_requester_principal_type, token_requester_principal_name) = requester_parts(&context, &requester);
    let response = CreateDelegationTokenResponse {
        principal_type,
        principal_name,
        token_requester_principal_type,
        token_requester_principal_name,
        ..request.refused(ErrorCode::NONE, "")
    };
    let refused = |error: ErrorCode| CreateDelegationTokenResponse { error_code: error.0, ..response.clone() }.into();
    if !may_ask(&context) {
        return refused(ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED);
    }
    // Whoever authenticates with the token is a `User` of that name.
    if response.principal_type != "User" {
        return refused(ErrorCode::INVALID_PRINCIPAL_TYPE);
    }
    if owner != requester && !context.authorize(Operation::CreateTokens, Resource::User(&owner)) {
        return refused(ErrorCode::DELEGATION_TOKEN_AUTHORIZATION_FAILED);
    }
    let renewers = request.renewers.iter().map(|it| format!("{}:{}", it.principal_type, it.principal_name));
    let (renewers, max_lifetime_ms) = (renewers.collect(), request.max_lifetime_ms);
    let asked = CreateTokenRequest { owner, requester, renewers, max_lifetime_ms };
    match decider.run(move |context| delegation_tokens::create_token(context, &asked)).await {
        Ok(Ok((token, hmac))) => CreateDelegationTokenResponse {
            issue_timestamp_ms: token.issue_timestamp,
            expiry_timestamp_ms: token.expiration_timestamp,
            max_timestamp_ms: token.max_timestamp,
            token_id: token.token_id,
            hmac: hmac.into(),
            ..response
        }
        .into(),
        Ok(Err(error)) => refused(error),
        Err(error) => refused(error.error_code()),
    }
}

pub(super) async fn renew_token<D: Decider>(
    decider: D,
    context: RequestContext,
    request: RenewDelegationTokenRequest,
) -> Answer<RenewDelegationTokenResponse> {
    if !may_ask(&context) {
        return request.refused(ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, "").into();
    }
    let (hmac, requester, period_ms) = (request.hmac.clone(), context.principal.to_string(), request.renew_period_ms);
    let renewed =
        decider.run(move |context| delegation_tokens::renew_token(context, &hmac, &requester, period_ms)).await;
    match flatten(renewed.map(|result| result.map_err(Into::into))) {
        Ok(expiry_timestamp_ms) => RenewDelegationTokenResponse { expiry_timestamp_ms, ..Default::default() }.into(),
        Err(error) => request.refused(error, "").into(),
    }
}

pub(super) async fn expire_token<D: Decider>(
    decider: D,
    context: RequestContext,
    request: ExpireDelegationTokenRequest,
) -> Answer<ExpireDelegationTokenResponse> {
    if !may_ask(&context) {
        return request.refused(ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, "").into();
    }
    let (hmac, requester) = (request.hmac.clone(), context.principal.to_string());
    let period_ms = request.expiry_time_period_ms;
    let expired =
        decider.run(move |context| delegation_tokens::expire_token(context, &hmac, &requester, period_ms)).await;
    match flatten(expired.map(|result| result.map_err(Into::into))) {
        Ok(expiry_timestamp_ms) => ExpireDelegationTokenResponse { expiry_timestamp_ms, ..Default::default() }.into(),
        Err(error) => request.refused(error, "").into(),
    }
}

/// Answers from the image that the node has. Without a key there are no tokens.
pub fn describe_tokens(
    context: &RequestContext,
    image: &Image,
    key: Option<&dyn TokenKey>,
    request: &DescribeDelegationTokenRequest,
) -> DescribeDelegationTokenResponse {
    if !may_ask(context) {
        return request.refused(ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, "");
    }
    let Some(key) = key else {
        return request.refused(ErrorCode::DELEGATION_TOKEN_AUTH_DISABLED, "");
    };
    let owners = request.owners.as_ref().map(|owners| {
        owners.iter().map(|owner| format!("{}:{}", owner.principal_type, owner.principal_name)).collect()
    });
    let may_see = |token: &DelegationTokenRecord| {
        context.authorize(Operation::Describe, Resource::DelegationToken(&token.token_id))
            || context.authorize(Operation::DescribeTokens, Resource::User(&token.owner))
    };
    let found = delegation_tokens::describe_tokens(image, owners.as_ref(), &context.principal.to_string(), may_see);
    let tokens = found.into_iter().map(|token| {
        let (principal_type, principal_name) = parts(&token.owner);
        let (token_requester_principal_type, token_requester_principal_name) =
            requester_parts(context, &token.requester);
        let renewers = token.renewers.iter().map(|renewer| {
            let (principal_type, principal_name) = parts(renewer);
            DescribedDelegationTokenRenewer { principal_type, principal_name }
        });
        DescribedDelegationToken {
            principal_type,
            principal_name,
            token_requester_principal_type,
            token_requester_principal_name,
            issue_timestamp: token.issue_timestamp,
            expiry_timestamp: token.expiration_timestamp,
            max_timestamp: token.max_timestamp,
            token_id: token.token_id.clone(),
            hmac: key.hmac(&token.token_id).into(),
            renewers: renewers.collect(),
        }
    });
    DescribeDelegationTokenResponse { tokens: tokens.collect(), ..Default::default() }
}

/// The time in an answer that has none.
const NO_TIME: i64 = -1;

impl Refusable for CreateDelegationTokenRequest {
    fn refused(&self, error: ErrorCode, _message: &str) -> CreateDelegationTokenResponse {
        CreateDelegationTokenResponse {
            error_code: error.0,
            issue_timestamp_ms: NO_TIME,
            expiry_timestamp_ms: NO_TIME,
            max_timestamp_ms: NO_TIME,
            ..Default::default()
        }
    }
}

impl Refusable for RenewDelegationTokenRequest {
    fn refused(&self, error: ErrorCode, _message: &str) -> RenewDelegationTokenResponse {
        RenewDelegationTokenResponse { error_code: error.0, expiry_timestamp_ms: NO_TIME, ..Default::default() }
    }
}

impl Refusable for ExpireDelegationTokenRequest {
    fn refused(&self, error: ErrorCode, _message: &str) -> ExpireDelegationTokenResponse {
        ExpireDelegationTokenResponse { error_code: error.0, expiry_timestamp_ms: NO_TIME, ..Default::default() }
    }
}

impl Refusable for DescribeDelegationTokenRequest {
    fn refused(&self, error: ErrorCode, _message: &str) -> DescribeDelegationTokenResponse {
        DescribeDelegationTokenResponse { error_code: error.0, ..Default::default() }
    }
}
