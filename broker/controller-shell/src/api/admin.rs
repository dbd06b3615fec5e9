//! [`Refusable`], the error response to a forwarded request. Some requests implement it here, and the others beside their handlers.

use kedge_protocol::{
    ErrorCode, Request,
    messages::{
        AlterConfigsRequest, AlterConfigsResponse, AlterPartitionReassignmentsRequest,
        AlterPartitionReassignmentsResponse, CreatePartitionsRequest, CreatePartitionsResponse, CreateTopicsRequest,
        CreateTopicsResponse, DeleteTopicsRequest, DeleteTopicsResponse, DescribeQuorumRequest, DescribeQuorumResponse,
        ElectLeadersRequest, ElectLeadersResponse, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
        ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse, UnregisterBrokerRequest,
        UnregisterBrokerResponse, UnregisterControllerRequest, UnregisterControllerResponse, UpdateFeaturesRequest,
        UpdateFeaturesResponse, alter_configs_response,
        alter_partition_reassignments_response::{ReassignablePartitionResponse, ReassignableTopicResponse},
        create_partitions_response::CreatePartitionsTopicResult,
        create_topics_response::CreatableTopicResult,
        delete_topics_response::DeletableTopicResult,
        elect_leaders_response::{PartitionResult, ReplicaElectionResult},
        incremental_alter_configs_response,
    },
};

/// A request that has an answer for "nobody could decide this": the same code for every item it names.
pub trait Refusable: Request {
    /// The answer that refuses everything asked for.
    fn refused(&self, error: ErrorCode, message: &str) -> Self::Response;

    /// The same for a given version, for responses whose older versions report an error differently.
    fn refused_in_version(&self, _api_version: i16, error: ErrorCode, message: &str) -> Self::Response {
        self.refused(error, message)
    }

    /// The version in which a broker forwards it. That is an older one if it means the same, because the controller may lack the client's.
    fn forwarded_version(&self, api_version: i16) -> i16 {
        api_version
    }

    /// Converts a response of that older version to the client's.
    fn answered_in_version(_api_version: i16, response: Self::Response) -> Self::Response {
        response
    }
}

impl Refusable for CreateTopicsRequest {
    fn refused(&self, error: ErrorCode, message: &str) -> CreateTopicsResponse {
        let topics = self.topics.iter().map(|topic| CreatableTopicResult {
            name: topic.name.clone(),
            error_code: error.0,
            error_message: Some(message.to_owned()),
            ..Default::default()
        });
        CreateTopicsResponse { topics: topics.collect(), ..Default::default() }
    }
}

impl Refusable for DeleteTopicsRequest {
    fn refused(&self, error: ErrorCode, message: &str) -> DeleteTopicsResponse {
        let by_name = self.topic_names.iter().map(|name| (Some(name.clone()), Default::default()));
        let by_state = self.topics.iter().map(|topic| (topic.name.clone(), topic.topic_id));
        let responses = by_name.chain(by_state).map(|(name, topic_id)| DeletableTopicResult {
            name,
            topic_id,
            error_code: error.0,
            error_message: Some(message.to_owned()),
        });
        DeleteTopicsResponse { responses: responses.collect(), ..Default::default() }
    }
}

impl Refusable for CreatePartitionsRequest {
    fn refused(&self, error: ErrorCode, message: &str) -> CreatePartitionsResponse {
        let results = self.topics.iter().map(|topic| CreatePartitionsTopicResult {
            name: topic.name.clone(),
            error_code: error.0,
            error_message: Some(message.to_owned()),
        });
        CreatePartitionsResponse { results: results.collect(), ..Default::default() }
    }
}

impl Refusable for IncrementalAlterConfigsRequest {
    fn refused(&self, error: ErrorCode, message: &str) -> IncrementalAlterConfigsResponse {
        let responses =
            self.resources.iter().map(|resource| incremental_alter_configs_response::AlterConfigsResourceResponse {
                error_code: error.0,
                error_message: Some(message.to_owned()),
                resource_type: resource.resource_type,
                resource_name: resource.resource_name.clone(),
            });
        IncrementalAlterConfigsResponse { responses: responses.collect(), ..Default::default() }
    }
}

impl Refusable for AlterConfigsRequest {
    fn refused(&self, error: ErrorCode, message: &str) -> AlterConfigsResponse {
        let responses = self.resources.iter().map(|resource| alter_configs_response::AlterConfigsResourceResponse {
            error_code: error.0,
            error_message: Some(message.to_owned()),
            resource_type: resource.resource_type,
            resource_name: resource.resource_name.clone(),
        });
        AlterConfigsResponse { responses: responses.collect(), ..Default::default() }
    }
}

impl Refusable for ElectLeadersRequest {
    fn refused(&self, error: ErrorCode, _message: &str) -> ElectLeadersResponse {
        // A message for each partition would make the response many times as large as the request.
        let result = |&partition_id| PartitionResult { partition_id, error_code: error.0, error_message: None };
        let results = self.topic_partitions.iter().flatten().map(|topic| ReplicaElectionResult {
            topic: topic.topic.clone(),
            partition_result: topic.partitions.iter().map(result).collect(),
        });
        ElectLeadersResponse { error_code: error.0, replica_election_results: results.collect(), ..Default::default() }
    }

    /// Version 0 has error codes only for partitions.
    fn refused_in_version(&self, api_version: i16, error: ErrorCode, message: &str) -> ElectLeadersResponse {
        let error_code = if api_version == 0 { ErrorCode::NONE.0 } else { error.0 };
        ElectLeadersResponse { error_code, ..self.refused(error, message) }
    }
}

impl Refusable for AlterPartitionReassignmentsRequest {
    fn refused(&self, error: ErrorCode, message: &str) -> AlterPartitionReassignmentsResponse {
        let responses = self.topics.iter().map(|topic| ReassignableTopicResponse {
            name: topic.name.clone(),
            partitions: topic
                .partitions
                .iter()
                .map(|partition| ReassignablePartitionResponse {
                    partition_index: partition.partition_index,
                    error_code: error.0,
                    error_message: Some(message.to_owned()),
                })
                .collect(),
        });
        AlterPartitionReassignmentsResponse {
            error_code: error.0,
            error_message: Some(message.to_owned()),
            responses: responses.collect(),
            allow_replication_factor_change: self.allow_replication_factor_change,
            ..Default::default()
        }
    }

    fn forwarded_version(&self, api_version: i16) -> i16 {
        if self.allow_replication_factor_change { 0 } else { api_version }
    }
}

impl Refusable for ListPartitionReassignmentsRequest {
    fn refused(&self, error: ErrorCode, message: &str) -> ListPartitionReassignmentsResponse {
        let error_message = Some(message.to_owned());
        ListPartitionReassignmentsResponse { error_code: error.0, error_message, ..Default::default() }
    }
}

impl Refusable for UnregisterBrokerRequest {
    fn refused(&self, error: ErrorCode, message: &str) -> UnregisterBrokerResponse {
        UnregisterBrokerResponse { error_code: error.0, error_message: Some(message.to_owned()), ..Default::default() }
    }
}

impl Refusable for UnregisterControllerRequest {
    fn refused(&self, error: ErrorCode, message: &str) -> UnregisterControllerResponse {
        UnregisterControllerResponse {
            error_code: error.0,
            error_message: Some(message.to_owned()),
            ..Default::default()
        }
    }
}

impl Refusable for DescribeQuorumRequest {
    fn refused(&self, error: ErrorCode, _message: &str) -> DescribeQuorumResponse {
        DescribeQuorumResponse { error_code: error.0, ..Default::default() }
    }
}

impl Refusable for UpdateFeaturesRequest {
    fn refused(&self, error: ErrorCode, message: &str) -> UpdateFeaturesResponse {
        UpdateFeaturesResponse { error_code: error.0, error_message: Some(message.to_owned()), ..Default::default() }
    }

    /// A controller that lacks version 2 may apply a part of several updates, which that version cannot report.
    fn forwarded_version(&self, api_version: i16) -> i16 {
        if self.feature_updates.len() > 1 && !self.validate_only { api_version } else { api_version.min(1) }
    }

    /// Version 2 has no result for each feature.
    fn answered_in_version(api_version: i16, mut response: UpdateFeaturesResponse) -> UpdateFeaturesResponse {
        let failed = response.results.iter().find(|result| result.error_code != ErrorCode::NONE.0);
        if let Some(failed) = failed.filter(|_| api_version >= 2 && response.error_code == ErrorCode::NONE.0) {
            (response.error_code, response.error_message) = (failed.error_code, failed.error_message.clone());
        }
        response
    }
}
