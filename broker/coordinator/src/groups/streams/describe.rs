//! A streams group as StreamsGroupDescribe shows it.

use std::{collections::BTreeMap, sync::Arc};

use kedge_protocol::{
    messages::streams_group_describe_response::{
        Assignment, DescribedGroup, Endpoint, KeyValue, Member, Subtopology, TaskIds, TaskOffset, TopicInfo, Topology,
    },
    streams_records::streams_group_topology_value as stored,
};

use super::{
    StreamsGroup, StreamsMember, assignor,
    tasks::{ROLES, Task, Tasks, listed},
};
use crate::groups::consumer::sorted;

fn assignment(tasks: &Tasks) -> Assignment {
    let ids = |id: &Arc<str>, partitions| TaskIds { subtopology_id: id.to_string(), partitions };
    let [active_tasks, standby_tasks, warmup_tasks] = ROLES.map(|role| listed(tasks, role, ids));
    Assignment { active_tasks, standby_tasks, warmup_tasks }
}

fn offsets(offsets: &BTreeMap<Task, i64>) -> Vec<TaskOffset> {
    let listed = |((id, partition), offset): (&Task, &i64)| TaskOffset {
        subtopology_id: id.to_string(),
        partition: *partition,
        offset: *offset,
    };
    offsets.iter().map(listed).collect()
}

fn member((member_id, member): (&String, &StreamsMember)) -> Member {
    let metadata = member.metadata.clone();
    Member {
        member_id: member_id.clone(),
        member_epoch: member.holding.epoch,
        instance_id: metadata.instance_id,
        rack_id: metadata.rack_id,
        client_id: metadata.client_id,
        client_host: metadata.client_host,
        topology_epoch: metadata.topology_epoch,
        process_id: metadata.process_id,
        user_endpoint: metadata.user_endpoint.map(|it| Endpoint { host: it.host, port: it.port }),
        client_tags: metadata.client_tags.into_iter().map(|it| KeyValue { key: it.key, value: it.value }).collect(),
        task_offsets: offsets(&member.task_offsets),
        task_end_offsets: offsets(&member.task_end_offsets),
        assignment: assignment(&member.holding.assigned),
        target_assignment: assignment(&member.target),
        is_classic: false,
    }
}

impl StreamsGroup {
    /// Everything but the ID and the authorized operations. Internal topics have their derived sizes once the application can run.
    pub fn described(&self) -> DescribedGroup {
        let derived = |name: &String| self.layout.as_ref()?.partitions.get(name).copied();
        let topics = |topics: &[stored::TopicInfo]| {
            let config = |it: &stored::TopicConfig| KeyValue { key: it.key.clone(), value: it.value.clone() };
            let mut described = Vec::from_iter(topics.iter().map(|topic| TopicInfo {
                name: topic.name.clone(),
                partitions: derived(&topic.name).unwrap_or(topic.partitions),
                replication_factor: topic.replication_factor,
                topic_configs: topic.topic_configs.iter().map(config).collect(),
            }));
            described.sort_by(|a, b| a.name.cmp(&b.name));
            described
        };
        let subtopology = |stored: &stored::Subtopology| Subtopology {
            subtopology_id: stored.subtopology_id.clone(),
            source_topics: sorted(stored.source_topics.clone()),
            repartition_sink_topics: sorted(stored.repartition_sink_topics.clone()),
            state_changelog_topics: topics(&stored.state_changelog_topics),
            repartition_source_topics: topics(&stored.repartition_source_topics),
        };
        let topology = self.topology.as_ref().map(|topology| Topology {
            epoch: topology.value.epoch,
            subtopologies: Some(topology.by_id().into_values().map(subtopology).collect()),
        });
        DescribedGroup {
            group_state: self.state().name().to_owned(),
            group_epoch: self.metadata.epoch,
            assignment_epoch: self.assignment_epoch,
            topology,
            members: self.members.iter().map(member).collect(),
            assignor_name: Some(assignor::NAME.to_owned()),
            ..Default::default()
        }
    }
}
