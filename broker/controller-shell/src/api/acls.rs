//! DescribeAcls (29), CreateAcls (30) and DeleteAcls (31). Without an authorizer there are none, and nobody may believe there were.

use kedge_controller::{
    Context, Decision,
    acls::{self, AclFilter},
};
use kedge_metadata_state::{Image, records::AccessControlEntryRecord};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        CreateAclsRequest, CreateAclsResponse, DeleteAclsRequest, DeleteAclsResponse, DescribeAclsRequest,
        DescribeAclsResponse,
        create_acls_response::AclCreationResult,
        delete_acls_response::{DeleteAclsFilterResult, DeleteAclsMatchingAcl},
        describe_acls_response::{AclDescription, DescribeAclsResource},
    },
};

use super::{admin::Refusable, decider::Decider, outcome};
use crate::runtime::ControllerHandle;

/// Why ACLs are not to be spoken of.
fn refusal(context: &RequestContext, operation: Operation) -> Option<(ErrorCode, &'static str)> {
    if !context.authorize(operation, Resource::Cluster) {
        return Some((ErrorCode::CLUSTER_AUTHORIZATION_FAILED, "Cluster authorization failed."));
    }
    context.authorizer.allows_all().then_some((ErrorCode::SECURITY_DISABLED, "No Authorizer is configured."))
}

/// Answers from the image that the node has.
pub fn describe_acls(context: &RequestContext, image: &Image, request: &DescribeAclsRequest) -> DescribeAclsResponse {
    if let Some((error, message)) = refusal(context, Operation::Describe) {
        return request.refused(error, message);
    }
    let filter = AclFilter {
        resource_type: request.resource_type_filter,
        resource_name: request.resource_name_filter.clone(),
        pattern_type: request.pattern_type_filter,
        principal: request.principal_filter.clone(),
        host: request.host_filter.clone(),
        operation: request.operation,
        permission_type: request.permission_type,
    };
    let found = match acls::describe_acls(image, &filter) {
        Ok(found) => found,
        Err(error) => return request.refused(error.error_code, error.message.as_deref().unwrap_or_default()),
    };
    let mut resources: Vec<DescribeAclsResource> = Vec::new();
    for acl in found {
        let description = AclDescription {
            principal: acl.principal.clone(),
            host: acl.host.clone(),
            operation: acl.operation,
            permission_type: acl.permission_type,
        };
        let is_same = |last: &&mut DescribeAclsResource| {
            (last.resource_type, last.pattern_type, &last.resource_name)
                == (acl.resource_type, acl.pattern_type, &acl.resource_name)
        };
        match resources.last_mut().filter(is_same) {
            Some(last) => last.acls.push(description),
            None => resources.push(DescribeAclsResource {
                resource_type: acl.resource_type,
                resource_name: acl.resource_name.clone(),
                pattern_type: acl.pattern_type,
                acls: vec![description],
            }),
        }
    }
    DescribeAclsResponse { resources, ..Default::default() }
}

/// The active controller answers for the quorum: what it has decided is in its image already.
pub(super) async fn describe_on_controller(
    controller: ControllerHandle,
    context: RequestContext,
    request: DescribeAclsRequest,
) -> Answer<DescribeAclsResponse> {
    let asked = request.clone();
    let describe =
        move |decision: &mut Context<'_>| Decision::unchanged(describe_acls(&context, decision.image, &asked));
    match controller.decide(move |decision, _| describe(decision)).await {
        Ok(response) => response.into(),
        Err(error) => request.refused(error.error_code(), &error.to_string()).into(),
    }
}

pub(super) async fn create_acls<D: Decider>(
    decider: D,
    context: RequestContext,
    request: CreateAclsRequest,
) -> Answer<CreateAclsResponse> {
    if let Some((error, message)) = refusal(&context, Operation::Alter) {
        return request.refused(error, message).into();
    }
    let asked = request.creations.iter().map(|acl| AccessControlEntryRecord {
        resource_type: acl.resource_type,
        resource_name: acl.resource_name.clone(),
        pattern_type: acl.resource_pattern_type,
        principal: acl.principal.clone(),
        host: acl.host.clone(),
        operation: acl.operation,
        permission_type: acl.permission_type,
        ..Default::default()
    });
    let asked: Vec<_> = asked.collect();
    let results = match decider.for_acls().run(move |context| acls::create_acls(context, &asked)).await {
        Ok(results) => results,
        Err(error) => return request.refused(error.error_code(), &error.to_string()).into(),
    };
    let results = results.iter().map(|result| {
        let (error_code, error_message) = outcome(result);
        AclCreationResult { error_code, error_message }
    });
    CreateAclsResponse { results: results.collect(), ..Default::default() }.into()
}

pub(super) async fn delete_acls<D: Decider>(
    decider: D,
    context: RequestContext,
    request: DeleteAclsRequest,
) -> Answer<DeleteAclsResponse> {
    if let Some((error, message)) = refusal(&context, Operation::Alter) {
        return request.refused(error, message).into();
    }
    let filters = request.filters.iter().map(|filter| AclFilter {
        resource_type: filter.resource_type_filter,
        resource_name: filter.resource_name_filter.clone(),
        pattern_type: filter.pattern_type_filter,
        principal: filter.principal_filter.clone(),
        host: filter.host_filter.clone(),
        operation: filter.operation,
        permission_type: filter.permission_type,
    });
    let filters: Vec<_> = filters.collect();
    let results = match decider.for_acls().run(move |context| acls::delete_acls(context, &filters)).await {
        Ok(results) => results,
        Err(error) => return request.refused(error.error_code(), &error.to_string()).into(),
    };
    let filter_results = results.into_iter().map(|result| {
        let (error_code, error_message) = outcome(&result);
        let matching_acls = result.into_iter().flatten().map(|acl| DeleteAclsMatchingAcl {
            resource_type: acl.resource_type,
            resource_name: acl.resource_name,
            pattern_type: acl.pattern_type,
            principal: acl.principal,
            host: acl.host,
            operation: acl.operation,
            permission_type: acl.permission_type,
            ..Default::default()
        });
        DeleteAclsFilterResult { error_code, error_message, matching_acls: matching_acls.collect() }
    });
    DeleteAclsResponse { filter_results: filter_results.collect(), ..Default::default() }.into()
}

impl Refusable for DescribeAclsRequest {
    fn refused(&self, error: ErrorCode, message: &str) -> DescribeAclsResponse {
        DescribeAclsResponse { error_code: error.0, error_message: Some(message.to_owned()), ..Default::default() }
    }
}

impl Refusable for CreateAclsRequest {
    fn refused(&self, error: ErrorCode, message: &str) -> CreateAclsResponse {
        let result = AclCreationResult { error_code: error.0, error_message: Some(message.to_owned()) };
        CreateAclsResponse { results: vec![result; self.creations.len()], ..Default::default() }
    }
}

impl Refusable for DeleteAclsRequest {
    fn refused(&self, error: ErrorCode, message: &str) -> DeleteAclsResponse {
        let error_message = Some(message.to_owned());
        let result = DeleteAclsFilterResult { error_code: error.0, error_message, ..Default::default() };
        DeleteAclsResponse { filter_results: vec![result; self.filters.len()], ..Default::default() }
    }
}
