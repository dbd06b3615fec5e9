//! The metadata that a request may change. A broker compares it with the controller's, to know when its own image shows
//! a change that it has acknowledged.

use std::sync::Arc;

use bytes::Bytes;
use kedge_metadata_state::{
    BrokerId, Image, TopicId,
    image::{ConfigMap, ConfigResource, TopicImage},
    records::UserScramCredentialRecord,
};
use kedge_net::decode_budget;
use kedge_protocol::{
    ApiKey, Message,
    messages::{
        AlterPartitionReassignmentsRequest, AlterUserScramCredentialsRequest, CreatePartitionsRequest,
        CreateTopicsRequest, DeleteTopicsRequest, ElectLeadersRequest,
    },
    wire::{DecodeError, Decoder},
};

/// Topics, resources and users that a request may change.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct RequestSubjects {
    topics: Vec<String>,
    topic_ids: Vec<TopicId>,
    configs: Vec<ConfigResource>,
    scram_users: Vec<(String, i8)>,
}

/// A partition's leader and replicas.
type ShownPartition = (BrokerId, Vec<BrokerId>);

/// Their state in an image: a topic's ID, leaders and replicas, a resource's overrides, and a user's credentials.
#[derive(Debug, PartialEq)]
pub(super) struct Shown {
    topics: Vec<Option<(TopicId, Vec<ShownPartition>)>>,
    configs: Vec<Option<Arc<ConfigMap>>>,
    scram: Vec<Option<UserScramCredentialRecord>>,
}

impl RequestSubjects {
    /// What a request names. None if its API is not listed here, which a test rules out for those that the controller serves.
    pub(super) fn by(
        api_key: ApiKey,
        api_version: i16,
        request: &Bytes,
    ) -> Result<Option<RequestSubjects>, DecodeError> {
        let input = &mut decode_budget::for_request(api_key, Decoder::new(request.clone()));
        let mut named = RequestSubjects::default();
        match api_key {
            ApiKey::CREATE_TOPICS => {
                let request = CreateTopicsRequest::decode(api_version, input)?;
                named.topics = request.topics.into_iter().map(|topic| topic.name).collect();
            }
            ApiKey::DELETE_TOPICS => {
                let request = DeleteTopicsRequest::decode(api_version, input)?;
                named.topics = request.topic_names;
                for topic in request.topics {
                    match topic.name {
                        Some(name) => named.topics.push(name),
                        None => named.topic_ids.push(topic.topic_id),
                    }
                }
            }
            ApiKey::CREATE_PARTITIONS => {
                let request = CreatePartitionsRequest::decode(api_version, input)?;
                named.topics = request.topics.into_iter().map(|topic| topic.name).collect();
            }
            ApiKey::ELECT_LEADERS => {
                let request = ElectLeadersRequest::decode(api_version, input)?;
                named.topics = request.topic_partitions.into_iter().flatten().map(|topic| topic.topic).collect();
            }
            ApiKey::ALTER_PARTITION_REASSIGNMENTS => {
                let request = AlterPartitionReassignmentsRequest::decode(api_version, input)?;
                named.topics = request.topics.into_iter().map(|topic| topic.name).collect();
            }
            ApiKey::ALTER_USER_SCRAM_CREDENTIALS => {
                let request = AlterUserScramCredentialsRequest::decode(api_version, input)?;
                let deleted = request.deletions.into_iter().map(|it| (it.name, it.mechanism));
                named.scram_users =
                    deleted.chain(request.upsertions.into_iter().map(|it| (it.name, it.mechanism))).collect();
            }
            // These change nothing that a client reads from a broker.
            ApiKey::LIST_PARTITION_REASSIGNMENTS | ApiKey::ALLOCATE_PRODUCER_IDS => {}
            // The link writes configs itself, and waits with `Self::configs`.
            ApiKey::ALTER_CONFIGS | ApiKey::INCREMENTAL_ALTER_CONFIGS => {}
            _ => return Ok(None),
        }
        Ok(Some(named))
    }

    pub(super) fn configs(configs: Vec<ConfigResource>) -> RequestSubjects {
        RequestSubjects { configs, ..RequestSubjects::default() }
    }

    /// Their state in this image.
    pub(super) fn shown_by(&self, image: &Image) -> Shown {
        let by_name = self.topics.iter().map(|name| image.topics.get(name));
        let by_id = self.topic_ids.iter().map(|topic_id| image.topics.by_id.get(topic_id));
        let seen = |topic: &Arc<TopicImage>| {
            let partitions = topic.partitions.values();
            (topic.topic_id, partitions.map(|partition| (partition.leader, partition.replicas.clone())).collect())
        };
        let topics = by_name
            .chain(by_id)
            .map(|topic| topic.filter(|topic| !image.sidecar.topic_deletions.contains(&topic.topic_id)).map(seen));
        let configs = self.configs.iter().map(|it| image.configs.get(it.resource_type, &it.resource_name).cloned());
        let scram = self.scram_users.iter().map(|user| image.security.scram.get(user).cloned());
        Shown { topics: topics.collect(), configs: configs.collect(), scram: scram.collect() }
    }
}
