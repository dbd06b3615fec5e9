//! An application's topology, and the internal topics and tasks that follow from it and from the cluster's topics.
//!
//! The numbers of partitions must be exactly those that Apache Kafka derives. If they were not, its coordinator would reject the internal
//! topics that Kedge has created, or the reverse, and the application would stop when its coordinator moves.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kedge_metadata_state::image::TopicsImage;
use kedge_protocol::{
    ErrorCode, Uuid,
    messages::create_topics_request::{CreatableTopic, CreatableTopicConfig},
    streams_records::{
        StreamsGroupTopologyValue,
        streams_group_topology_value::{Subtopology, TopicInfo},
    },
};

use super::tasks::Task;
use crate::{groups::consumer::Refusal, internal_topics::java_hash};

/// All tasks of one member have to fit into a record.
pub(super) const TASKS_MAX: usize = 100_000;

const MISSING_SOURCE_TOPICS: i8 = 1;
const INCORRECTLY_PARTITIONED_TOPICS: i8 = 2;
/// The status code for internal topics that do not exist yet.
pub const MISSING_INTERNAL_TOPICS: i8 = 3;

/// A topology, with its subtopologies in the order in which the first member sent them.
#[derive(Debug, PartialEq)]
pub(super) struct Topology {
    pub(super) value: StreamsGroupTopologyValue,
    /// The subtopology that reads each source topic and repartition topic.
    pub(super) readers: BTreeMap<String, Arc<str>>,
    /// Those topics and the changelogs.
    required: BTreeSet<String>,
}

/// What a topology comes to in a cluster.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Layout {
    /// The ID and the number of partitions that each required topic had, if it existed.
    seen: Vec<Option<(Uuid, usize)>>,
    /// The status code and the text that say why the application cannot run.
    pub(super) obstacle: Option<(i8, String)>,
    /// The internal topics that have to be created.
    pub(super) missing: Vec<CreatableTopic>,
    /// The number of partitions that each internal topic should have.
    pub(super) partitions: BTreeMap<String, i32>,
    /// Empty if there is an obstacle.
    pub(super) subtopologies: BTreeMap<Arc<str>, Shape>,
}

/// A subtopology that can run.
#[derive(Debug, PartialEq)]
pub(super) struct Shape {
    pub(super) tasks_count: i32,
    has_state: bool,
    /// The topics that it reads, with their numbers of partitions.
    pub(super) inputs: BTreeMap<String, i32>,
}

enum Fault {
    /// No cluster could run the topology.
    Invalid(String),
    /// This one cannot at present.
    Obstacle(i8, String),
}

fn inputs(subtopology: &Subtopology) -> impl Iterator<Item = &String> {
    subtopology.source_topics.iter().chain(subtopology.repartition_source_topics.iter().map(|topic| &topic.name))
}

fn internal(subtopology: &Subtopology) -> impl Iterator<Item = &TopicInfo> {
    subtopology.repartition_source_topics.iter().chain(&subtopology.state_changelog_topics)
}

/// The first three names, and how many others there are.
fn summary(names: &[&String]) -> String {
    let first = Vec::from_iter(names.iter().take(3).map(|name| name.as_str())).join(", ");
    if names.len() > 3 { format!("{first} and {} additional topics", names.len() - 3) } else { first }
}

impl Layout {
    /// Every task in order, with whether it has state.
    pub(super) fn tasks(&self) -> Vec<(Task, bool)> {
        let of = |(id, shape): (&Arc<str>, &Shape)| {
            Vec::from_iter((0..shape.tasks_count).map(|number| ((id.clone(), number), shape.has_state)))
        };
        self.subtopologies.iter().flat_map(of).collect()
    }
}

impl Topology {
    pub(super) fn new(value: StreamsGroupTopologyValue) -> Topology {
        let (mut readers, mut required) = (BTreeMap::new(), BTreeSet::new());
        for subtopology in &value.subtopologies {
            let id: Arc<str> = subtopology.subtopology_id.as_str().into();
            readers.extend(inputs(subtopology).map(|name| (name.clone(), id.clone())));
            required.extend(inputs(subtopology).chain(internal(subtopology).map(|topic| &topic.name)).cloned());
        }
        Topology { value, readers, required }
    }

    pub(super) fn by_id(&self) -> BTreeMap<&String, &Subtopology> {
        self.value.subtopologies.iter().map(|subtopology| (&subtopology.subtopology_id, subtopology)).collect()
    }

    /// The subtopologies in the order in which Apache Kafka visits them, which is that of a Java hash table of their IDs.
    fn in_kafkas_order(&self) -> Vec<&Subtopology> {
        let buckets_count = (self.value.subtopologies.len() * 4).div_ceil(3).next_power_of_two().max(16);
        let mut ordered = Vec::from_iter(&self.value.subtopologies);
        ordered.sort_by_cached_key(|subtopology| {
            let hash = java_hash(&subtopology.subtopology_id).cast_unsigned();
            (hash ^ (hash >> 16)) as usize % buckets_count
        });
        ordered
    }

    /// The layout for these topics. It is `known` itself if none of the required topics has changed since.
    pub(super) fn lay_out(&self, known: Option<&Arc<Layout>>, topics: &TopicsImage) -> Result<Arc<Layout>, Refusal> {
        let look = |name: &String| topics.get(name).map(|topic| (topic.topic_id, topic.partitions.len()));
        if let Some(known) = known.filter(|known| self.required.iter().map(look).eq(known.seen.iter().copied())) {
            return Ok(known.clone());
        }
        let layout = match (Sizes { topics, decided: BTreeMap::new() }).lay_out(&self.in_kafkas_order()) {
            Ok(layout) => layout,
            Err(Fault::Obstacle(code, text)) => Layout { obstacle: Some((code, text)), ..Default::default() },
            Err(Fault::Invalid(text)) => return Err(Refusal(ErrorCode::STREAMS_INVALID_TOPOLOGY, Some(text))),
        };
        Ok(Arc::new(Layout { seen: self.required.iter().map(look).collect(), ..layout }))
    }
}

/// The numbers of partitions, while they are worked out.
struct Sizes<'a> {
    topics: &'a TopicsImage,
    decided: BTreeMap<&'a String, i32>,
}

impl<'a> Sizes<'a> {
    fn existing(&self, name: &str) -> Option<i32> {
        self.topics.get(name).map(|topic| topic.partitions.len() as i32)
    }

    /// For a topic that exists, or whose size is decided.
    fn of(&self, name: &String) -> i32 {
        self.existing(name).or_else(|| self.decided.get(name).copied()).unwrap_or(0)
    }

    fn lay_out(mut self, subtopologies: &[&'a Subtopology]) -> Result<Layout, Fault> {
        let sources = subtopologies.iter().flat_map(|subtopology| &subtopology.source_topics);
        let missing = Vec::from_iter(BTreeSet::from_iter(sources.filter(|name| self.existing(name).is_none())));
        if !missing.is_empty() {
            let text = format!("Source topics {} are missing.", summary(&missing));
            return Err(Fault::Obstacle(MISSING_SOURCE_TOPICS, text));
        }
        self.decide_repartition_topics(subtopologies)?;
        self.align_copartitioned_topics(subtopologies)?;
        let mut shapes = BTreeMap::new();
        for subtopology in subtopologies {
            let (id, changelogs) = (subtopology.subtopology_id.as_str(), &subtopology.state_changelog_topics);
            let inputs = BTreeMap::from_iter(inputs(subtopology).map(|name| (name.clone(), self.of(name))));
            let no_sources = || Fault::Invalid(format!("No source topics found for subtopology {id}"));
            let tasks_count = inputs.values().copied().max().ok_or_else(no_sources)?;
            self.decided.extend(changelogs.iter().map(|topic| (&topic.name, tasks_count)));
            shapes.insert(id.into(), Shape { tasks_count, has_state: !changelogs.is_empty(), inputs });
        }
        if shapes.values().map(|shape| shape.tasks_count as usize).sum::<usize>() > TASKS_MAX {
            return Err(Fault::Invalid(format!("The topology has more than {TASKS_MAX} tasks.")));
        }
        let missing = self.missing_internal_topics(subtopologies)?;
        let partitions = self.decided.into_iter().map(|(name, count)| (name.clone(), count)).collect();
        if missing.is_empty() {
            return Ok(Layout { partitions, subtopologies: shapes, ..Default::default() });
        }
        let text =
            format!("Internal topics are missing: {}", summary(&Vec::from_iter(missing.iter().map(|it| &it.name))));
        Ok(Layout { obstacle: Some((MISSING_INTERNAL_TOPICS, text)), missing, ..Default::default() })
    }

    /// A repartition topic without a size of its own gets that of the largest known input of the first subtopology that writes it.
    fn decide_repartition_topics(&mut self, subtopologies: &[&'a Subtopology]) -> Result<(), Fault> {
        let repartitioned = || subtopologies.iter().flat_map(|subtopology| &subtopology.repartition_source_topics);
        self.decided.extend(repartitioned().filter(|it| it.partitions != 0).map(|it| (&it.name, it.partitions)));
        let mut writers = subtopologies.to_vec();
        while !writers.is_empty() {
            let count_before = (writers.len(), self.decided.len());
            writers.retain(|writer| {
                let of_sources = writer.source_topics.iter().filter_map(|name| self.existing(name));
                let of_others = writer.repartition_source_topics.iter().filter_map(|it| self.decided.get(&it.name));
                if let Some(largest) = of_sources.chain(of_others.copied()).max() {
                    writer
                        .repartition_sink_topics
                        .iter()
                        .for_each(|name| _ = self.decided.entry(name).or_insert(largest));
                }
                writer.repartition_sink_topics.iter().any(|name| !self.decided.contains_key(name))
            });
            if (writers.len(), self.decided.len()) == count_before {
                return Err(Fault::Invalid("The repartition topics form a loop without a source topic.".to_owned()));
            }
        }
        match repartitioned().find(|topic| !self.decided.contains_key(&topic.name)) {
            Some(topic) => Err(Fault::Invalid(format!("No subtopology writes the repartition topic {}.", topic.name))),
            None => Ok(()),
        }
    }

    /// Gives the repartition topics of each join the size of the join's other topics.
    fn align_copartitioned_topics(&mut self, subtopologies: &[&'a Subtopology]) -> Result<(), Fault> {
        let repartitioned = || subtopologies.iter().flat_map(|subtopology| &subtopology.repartition_source_topics);
        let all = BTreeSet::from_iter(repartitioned().map(|topic| &topic.name));
        let fixed = BTreeSet::from_iter(repartitioned().filter(|topic| topic.partitions != 0).map(|topic| &topic.name));
        // In a join of repartition topics alone, Kafka goes by all topics with a fixed size, even those of other joins.
        let size_of_fixed = self.common_size(fixed.iter().copied());
        for subtopology in subtopologies {
            for group in &subtopology.copartition_groups {
                let at = |index: &i16| usize::try_from(*index).ok();
                let sources = group.source_topics.iter().map(|index| subtopology.source_topics.get(at(index)?));
                let others = group.repartition_source_topics.iter();
                let others = others.map(|index| Some(&subtopology.repartition_source_topics.get(at(index)?)?.name));
                let names: Option<BTreeSet<&String>> = sources.chain(others).collect();
                let names = names.ok_or_else(|| Fault::Invalid("A copartition group names no topic.".to_owned()))?;
                let (own, external): (Vec<&String>, Vec<&String>) = names.into_iter().partition(|it| all.contains(it));
                let size = match self.common_size(external.into_iter()) {
                    Ok(None) if !own.is_empty() => size_of_fixed.clone(),
                    size => size,
                };
                let size = size.map_err(|text| Fault::Obstacle(INCORRECTLY_PARTITIONED_TOPICS, text))?;
                let size = size.or_else(|| own.iter().map(|name| self.of(name)).max()).unwrap_or(0);
                for name in own {
                    if fixed.contains(name) && self.of(name) != size {
                        let text = format!(
                            "Number of partitions [{}] of repartition topic [{name}] doesn't match number of partitions [{size}] of \
                             the source topic.",
                            self.of(name)
                        );
                        return Err(Fault::Obstacle(INCORRECTLY_PARTITIONED_TOPICS, text));
                    }
                    self.decided.insert(name, size);
                }
            }
        }
        Ok(())
    }

    /// The size that all these topics have, or the text that says that they differ. None if there are no topics.
    fn common_size(&self, names: impl Iterator<Item = &'a String>) -> Result<Option<i32>, String> {
        let sizes = Vec::from_iter(names.map(|name| (name, self.of(name))));
        let Some((first, size)) = sizes.first() else { return Ok(None) };
        match sizes.iter().find(|(_, other)| other != size) {
            Some((name, other)) => Err(format!(
                "Following topics do not have the same number of partitions: [{{{first}={size}, {name}={other}}}]"
            )),
            None => Ok(Some(*size)),
        }
    }

    fn missing_internal_topics(&self, subtopologies: &[&Subtopology]) -> Result<Vec<CreatableTopic>, Fault> {
        let topics = BTreeMap::from_iter(subtopologies.iter().flat_map(|it| internal(it)).map(|it| (&it.name, it)));
        let mut missing = Vec::new();
        for (name, topic) in topics {
            let expected = if topic.partitions == 0 { self.decided[name] } else { topic.partitions };
            match self.existing(name) {
                Some(found) if found == expected => {}
                Some(found) => {
                    let text = format!(
                        "Existing topic {name} has different number of partitions: expected {expected}, found {found}"
                    );
                    return Err(Fault::Obstacle(INCORRECTLY_PARTITIONED_TOPICS, text));
                }
                None => {
                    let configs = topic.topic_configs.iter();
                    let configs =
                        configs.map(|it| CreatableTopicConfig { name: it.key.clone(), value: Some(it.value.clone()) });
                    missing.push(CreatableTopic {
                        name: name.clone(),
                        num_partitions: expected,
                        replication_factor: if topic.replication_factor == 0 { -1 } else { topic.replication_factor },
                        assignments: Vec::new(),
                        configs: configs.collect(),
                    });
                }
            }
        }
        Ok(missing)
    }
}
