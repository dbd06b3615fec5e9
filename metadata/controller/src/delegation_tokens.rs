//! Delegation tokens (KIP-48): made, renewed, ended and listed. A token is its id and the HMAC of it, which only the secret key of the
//! nodes can make; the key stays outside, behind [`TokenKey`].

use std::{collections::BTreeSet, fmt::Debug};

use kedge_metadata_state::{
    Authority, ErrorCode, Image, TimestampMs,
    records::{DelegationTokenRecord, MetadataRecord, RemoveDelegationTokenRecord},
};

use crate::{Context, Decision, DecisionUnit, Subject, limits, random, zookeeper_limits};

/// The type of every principal that may own a token.
const USER_TYPE: &str = "User";

/// `delegation.token.secret.key`, as the node that holds it lets it be used.
pub trait TokenKey: Debug + Send + Sync {
    /// The HMAC of a token's id.
    fn hmac(&self, token_id: &str) -> Vec<u8>;
    /// The id of the token in this image that the HMAC belongs to.
    fn token_of(&self, image: &Image, hmac: &[u8]) -> Option<String>;
}

/// How long tokens live.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TokenLifetimes {
    /// `delegation.token.max.lifetime.ms`.
    pub max_ms: TimestampMs,
    /// `delegation.token.expiry.time.ms`: after this a token wants to be renewed.
    pub expiry_ms: TimestampMs,
    /// `delegation.token.expiry.check.interval.ms`: how often those that are over are taken away.
    pub check_interval_ms: TimestampMs,
}

impl Default for TokenLifetimes {
    fn default() -> Self {
        let hour_ms = 3_600_000;
        TokenLifetimes { max_ms: 7 * 24 * hour_ms, expiry_ms: 24 * hour_ms, check_interval_ms: hour_ms }
    }
}

/// CreateDelegationToken (key 38). Principals are written `User:alice`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateTokenRequest {
    /// Whose token it is.
    pub owner: String,
    /// Who asks.
    pub requester: String,
    /// Who may renew and end it beside them.
    pub renewers: Vec<String>,
    /// Its maximum lifetime. With 0 or less, it is the longest that is allowed.
    pub max_lifetime_ms: TimestampMs,
}

/// Makes a token; it, and its HMAC.
pub fn create_token(
    context: &mut Context<'_>,
    request: &CreateTokenRequest,
) -> Decision<Result<(DelegationTokenRecord, Vec<u8>), ErrorCode>> {
    let Some(key) = &context.settings.token_key else {
        return Decision::unchanged(Err(ErrorCode::DELEGATION_TOKEN_AUTH_DISABLED));
    };
    if request.renewers.iter().any(|renewer| renewer.split(':').next() != Some(USER_TYPE)) {
        return Decision::unchanged(Err(ErrorCode::INVALID_PRINCIPAL_TYPE));
    }
    let mut principals = request.renewers.iter().chain([&request.owner, &request.requester]);
    if principals.any(|principal| principal.len() > limits::PRINCIPAL_BYTES_MAX) {
        return Decision::unchanged(Err(ErrorCode::INVALID_REQUEST));
    }
    let (now, lifetimes) = (context.now_ms, context.settings.token_lifetimes);
    let asked = Some(request.max_lifetime_ms).filter(|asked| *asked > 0);
    let max_timestamp = now.saturating_add(asked.map_or(lifetimes.max_ms, |asked| asked.min(lifetimes.max_ms)));
    let tokens = &context.image.security.delegation_tokens;
    let token_id = random::unused_id(context.random, |id| Some(id.to_string()).filter(|id| !tokens.contains_key(id)));
    let token = DelegationTokenRecord {
        owner: request.owner.clone(),
        requester: request.requester.clone(),
        renewers: request.renewers.clone(),
        issue_timestamp: now,
        max_timestamp,
        expiration_timestamp: max_timestamp.min(now.saturating_add(lifetimes.expiry_ms)),
        token_id,
    };
    if zookeeper_limits::apply_to(context.image)
        && let Err(error) = zookeeper_limits::check_token(&token)
    {
        return Decision::unchanged(Err(error.error_code));
    }
    let hmac = key.hmac(&token.token_id);
    changed(token.clone().into(), (token, hmac))
}

/// RenewDelegationToken (key 39): until when it is good now. Without a period it gets the usual one; a quorum's controller gives no more.
pub fn renew_token(
    context: &mut Context<'_>,
    hmac: &[u8],
    requester: &str,
    period_ms: TimestampMs,
) -> Decision<Result<TimestampMs, ErrorCode>> {
    let usual = context.settings.token_lifetimes.expiry_ms;
    let period_ms = match context.image.dialect.authority {
        Authority::ZooKeeper if period_ms < 0 => usual,
        Authority::ZooKeeper => period_ms,
        Authority::KRaft if period_ms <= 0 => usual,
        Authority::KRaft => period_ms.min(usual),
    };
    match token_for(context, hmac, requester) {
        Ok(token) if is_expired(token, context.now_ms) => Decision::unchanged(Err(ErrorCode::DELEGATION_TOKEN_EXPIRED)),
        Ok(token) => expire_after(context, token, period_ms),
        Err(error) => Decision::unchanged(Err(error)),
    }
}

/// ExpireDelegationToken (key 40): when it ends; at once if the period is negative.
pub fn expire_token(
    context: &mut Context<'_>,
    hmac: &[u8],
    requester: &str,
    period_ms: TimestampMs,
) -> Decision<Result<TimestampMs, ErrorCode>> {
    match token_for(context, hmac, requester) {
        Ok(token) if period_ms < 0 => changed(removal(token), context.now_ms),
        Ok(token) if is_expired(token, context.now_ms) => Decision::unchanged(Err(ErrorCode::DELEGATION_TOKEN_EXPIRED)),
        Ok(token) => expire_after(context, token, period_ms),
        Err(error) => Decision::unchanged(Err(error)),
    }
}

/// Removes the expired tokens. The active controller calls it every `delegation.token.expiry.check.interval.ms`.
pub fn remove_expired_tokens(context: &mut Context<'_>) -> Decision<()> {
    let tokens = context.image.security.delegation_tokens.values();
    let expired = tokens.filter(|token| is_expired(token, context.now_ms));
    let units = expired.map(|token| DecisionUnit::new(Subject::Security, [removal(token)]));
    Decision { units: units.take(limits::RECORDS_PER_BATCH_MAX).collect(), response: () }
}

/// DescribeDelegationToken (key 41): tokens of these owners and renewers, or of all, that the requester may see: those of its own, and
/// those that `may_see` allows.
pub fn describe_tokens<'a>(
    image: &'a Image,
    owners: Option<&BTreeSet<String>>,
    requester: &str,
    may_see: impl Fn(&DelegationTokenRecord) -> bool,
) -> Vec<&'a DelegationTokenRecord> {
    let is_wanted = |token: &DelegationTokenRecord| {
        owners.is_none_or(|owners| {
            owners.contains(&token.owner)
                || owners.contains(&token.requester)
                || token.renewers.iter().any(|renewer| owners.contains(renewer))
        })
    };
    let tokens = image.security.delegation_tokens.values();
    // As in Kafka, the user who requested a token for somebody else may describe it, but may not renew or expire it.
    tokens
        .filter(|token| is_wanted(token) && (token.requester == requester || is_of(token, requester) || may_see(token)))
        .collect()
}

/// Whether a token has expired. It cannot be used then, although it may still be listed.
pub fn is_expired(token: &DelegationTokenRecord, now_ms: TimestampMs) -> bool {
    token.max_timestamp < now_ms || token.expiration_timestamp < now_ms
}

/// The requester owns the token or may renew it.
fn is_of(token: &DelegationTokenRecord, requester: &str) -> bool {
    token.owner == requester || token.renewers.iter().any(|renewer| renewer == requester)
}

fn token_for<'a>(context: &Context<'a>, hmac: &[u8], requester: &str) -> Result<&'a DelegationTokenRecord, ErrorCode> {
    let key = context.settings.token_key.as_ref().ok_or(ErrorCode::DELEGATION_TOKEN_AUTH_DISABLED)?;
    let token_id = key.token_of(context.image, hmac);
    let token = token_id.and_then(|token_id| context.image.security.delegation_tokens.get(&token_id));
    let token = token.ok_or(ErrorCode::DELEGATION_TOKEN_NOT_FOUND)?;
    if is_of(token, requester) { Ok(token) } else { Err(ErrorCode::DELEGATION_TOKEN_OWNER_MISMATCH) }
}

fn expire_after(
    context: &Context<'_>,
    token: &DelegationTokenRecord,
    period_ms: TimestampMs,
) -> Decision<Result<TimestampMs, ErrorCode>> {
    let expiration_timestamp = token.max_timestamp.min(context.now_ms.saturating_add(period_ms));
    changed(DelegationTokenRecord { expiration_timestamp, ..token.clone() }.into(), expiration_timestamp)
}

fn removal(token: &DelegationTokenRecord) -> MetadataRecord {
    RemoveDelegationTokenRecord { token_id: token.token_id.clone() }.into()
}

fn changed<T>(record: MetadataRecord, response: T) -> Decision<Result<T, ErrorCode>> {
    Decision { units: vec![DecisionUnit::new(Subject::Security, [record])], response: Ok(response) }
}
