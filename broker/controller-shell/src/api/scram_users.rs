//! DescribeUserScramCredentials (50) and AlterUserScramCredentials (51). A client sends a salted password; what is stored is enough to
//! verify an authentication, but not to authenticate.

use kedge_controller::scram_users::{self, ScramChange};
use kedge_metadata_state::{Image, records::UserScramCredentialRecord};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, DescribeUserScramCredentialsRequest,
        DescribeUserScramCredentialsResponse,
        alter_user_scram_credentials_request::ScramCredentialUpsertion,
        alter_user_scram_credentials_response::AlterUserScramCredentialsResult,
        describe_user_scram_credentials_response::{CredentialInfo, DescribeUserScramCredentialsResult},
    },
};
use kedge_security::sasl::{ScramCredential, ScramHash};

use super::{admin::Refusable, outcome};
use crate::runtime::ControllerHandle;

/// Answers from the image that the node has.
pub fn describe_user_scram_credentials(
    context: &RequestContext,
    image: &Image,
    request: &DescribeUserScramCredentialsRequest,
) -> DescribeUserScramCredentialsResponse {
    if !context.authorize(Operation::Describe, Resource::Cluster) {
        return request.refused(ErrorCode::CLUSTER_AUTHORIZATION_FAILED, "Cluster authorization failed.");
    }
    let users: Vec<String> = request.users.iter().flatten().map(|user| user.name.clone()).collect();
    let results = scram_users::describe_user_scram_credentials(image, &users).into_iter().map(|(user, result)| {
        let (error_code, error_message) = outcome(&result);
        let infos = result.into_iter().flatten();
        let credential_infos = infos.map(|(mechanism, iterations)| CredentialInfo { mechanism, iterations }).collect();
        DescribeUserScramCredentialsResult { user, error_code, error_message, credential_infos }
    });
    DescribeUserScramCredentialsResponse { results: results.collect(), ..Default::default() }
}

pub(super) async fn alter_user_scram_credentials(
    controller: ControllerHandle,
    context: RequestContext,
    request: AlterUserScramCredentialsRequest,
) -> Answer<AlterUserScramCredentialsResponse> {
    if !context.authorize(Operation::Alter, Resource::Cluster) {
        return request.refused(ErrorCode::CLUSTER_AUTHORIZATION_FAILED, "Cluster authorization failed.").into();
    }
    let deletions = request.deletions.iter();
    let deletions = deletions.map(|it| ScramChange::Delete { user: it.name.clone(), mechanism: it.mechanism });
    let changes: Vec<_> = deletions.chain(request.upsertions.iter().map(upsert)).collect();
    let decided =
        controller.decide(move |context, _| scram_users::alter_user_scram_credentials(context, &changes)).await;
    let results = match decided {
        Ok(results) => results,
        Err(error) => return request.refused(error.error_code(), &error.to_string()).into(),
    };
    let results = results.into_iter().map(|(user, result)| {
        let (error_code, error_message) = outcome(&result);
        AlterUserScramCredentialsResult { user, error_code, error_message }
    });
    AlterUserScramCredentialsResponse { results: results.collect(), ..Default::default() }.into()
}

/// An unknown mechanism has no keys, and is refused when it is decided upon.
fn upsert(asked: &ScramCredentialUpsertion) -> ScramChange {
    let credential = ScramHash::from_code(asked.mechanism)
        .map(|hash| ScramCredential::of_salted_password(hash, &asked.salted_password, Vec::new(), 0));
    let (stored_key, server_key) = credential.map(|it| (it.stored_key, it.server_key)).unwrap_or_default();
    ScramChange::Upsert(UserScramCredentialRecord {
        name: asked.name.clone(),
        mechanism: asked.mechanism,
        salt: asked.salt.clone(),
        stored_key: stored_key.into(),
        server_key: server_key.into(),
        iterations: asked.iterations,
    })
}

impl Refusable for DescribeUserScramCredentialsRequest {
    fn refused(&self, error: ErrorCode, message: &str) -> DescribeUserScramCredentialsResponse {
        let error_message = Some(message.to_owned());
        DescribeUserScramCredentialsResponse { error_code: error.0, error_message, ..Default::default() }
    }
}

impl Refusable for AlterUserScramCredentialsRequest {
    fn refused(&self, error: ErrorCode, message: &str) -> AlterUserScramCredentialsResponse {
        let deleted = self.deletions.iter().map(|it| &it.name);
        let users: std::collections::BTreeSet<_> = deleted.chain(self.upsertions.iter().map(|it| &it.name)).collect();
        let results = users.into_iter().map(|user| AlterUserScramCredentialsResult {
            user: user.clone(),
            error_code: error.0,
            error_message: Some(message.to_owned()),
        });
        AlterUserScramCredentialsResponse { results: results.collect(), ..Default::default() }
    }
}
