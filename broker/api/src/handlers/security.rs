//! DescribeAcls (29), DescribeClientQuotas (48), DescribeUserScramCredentials (50) and DescribeDelegationToken (41): each broker answers
//! from its own image.

use std::sync::Arc;

use kedge_controller_shell::api::{acls, client_quotas, delegation_tokens, scram_users};
use kedge_net::{context::RequestContext, dispatch::Answer};
use kedge_protocol::messages::{
    DescribeAclsRequest, DescribeAclsResponse, DescribeClientQuotasRequest, DescribeClientQuotasResponse,
    DescribeDelegationTokenRequest, DescribeDelegationTokenResponse, DescribeUserScramCredentialsRequest,
    DescribeUserScramCredentialsResponse,
};

use crate::{services::Broker, settings};

pub(super) async fn describe_acls(
    broker: Arc<Broker>,
    context: RequestContext,
    request: DescribeAclsRequest,
) -> Answer<DescribeAclsResponse> {
    acls::describe_acls(&context, &broker.image.load().image, &request).into()
}

pub(super) async fn describe_client_quotas(
    broker: Arc<Broker>,
    context: RequestContext,
    request: DescribeClientQuotasRequest,
) -> Answer<DescribeClientQuotasResponse> {
    client_quotas::describe_client_quotas(&context, &broker.image.load().image, &request).into()
}

pub(super) async fn describe_user_scram_credentials(
    broker: Arc<Broker>,
    context: RequestContext,
    request: DescribeUserScramCredentialsRequest,
) -> Answer<DescribeUserScramCredentialsResponse> {
    scram_users::describe_user_scram_credentials(&context, &broker.image.load().image, &request).into()
}

pub(super) async fn describe_tokens(
    broker: Arc<Broker>,
    context: RequestContext,
    request: DescribeDelegationTokenRequest,
) -> Answer<DescribeDelegationTokenResponse> {
    let key = settings::token_key(&broker.config);
    delegation_tokens::describe_tokens(&context, &broker.image.load().image, key.as_deref(), &request).into()
}
