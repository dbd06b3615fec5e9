//! Many topics of one partition on ZooKeeper, where each is a write of its own: created, given a config, deleted.

use kedge_compat_tests::benchmark::{Figure, grouped};
use kedge_protocol::messages::{
    CreateTopicsRequest, DeleteTopicsRequest, IncrementalAlterConfigsRequest,
    create_topics_request::CreatableTopic,
    incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
};
use kedge_real_parts::{KafkaConfig, ZooKeeperEnsemble, ZooKeeperVersion};

use super::{Case, Measure, Subject};
use crate::{
    common::wire,
    partitions::{CREATE_TOPICS_VERSION, PATIENCE, Topics, poll, seconds},
};

pub(crate) const CASE: Case = Case { name: "many-topics", rounds: 1, measure: Measure::Anew(measure) };

const TOPICS: usize = 5_000;
/// Of so many topics one is asked for, to see that all are gone.
const SAMPLE_STEP: usize = 50;
const INCREMENTAL_ALTER_CONFIGS_VERSION: i16 = 1;
const DELETE_TOPICS_VERSION: i16 = 5;
const TOPIC_RESOURCE: i8 = 2;

fn measure(subject: &Subject) -> Vec<Figure> {
    let zookeeper = ZooKeeperEnsemble::start(&subject.site, 1, ZooKeeperVersion::V3_9_5).unwrap();
    let config = KafkaConfig::zookeeper_broker(&subject.site, 1, &zookeeper.connect_string("/bench")).unwrap();
    let nodes = subject.system.start(&subject.site, vec![config]);
    let node = nodes[0].bootstrap();
    // A name with a dot must not be another's with an underscore.
    let topics = Topics::named("bench.tenant", subject.part_of(TOPICS), 1);
    let created = topics.seconds_to_create(&node);
    let configured = seconds(|| configure(&node, &topics.names));
    let deleted = seconds(|| delete(&node, &topics.names));
    vec![
        Figure::less(format!("{} topics on ZooKeeper: created and usable, s", grouped(topics.names.len())), created),
        Figure::less("a config of each changed, s", configured),
        Figure::less("deleted, until their names are free, s", deleted),
    ]
}

fn configure(node: &str, names: &[String]) {
    let config =
        AlterableConfig { name: "retention.ms".to_owned(), config_operation: 0, value: Some("60000".to_owned()) };
    let resource = |name: &String| AlterConfigsResource {
        resource_type: TOPIC_RESOURCE,
        resource_name: name.clone(),
        configs: vec![config.clone()],
    };
    let request =
        IncrementalAlterConfigsRequest { resources: names.iter().map(resource).collect(), validate_only: false };
    let answer = wire::call(node, INCREMENTAL_ALTER_CONFIGS_VERSION, &request, PATIENCE).unwrap();
    assert_eq!(answer.responses.iter().find(|it| it.error_code != 0), None);
}

fn delete(node: &str, names: &[String]) {
    let timeout_ms = PATIENCE.as_millis() as i32;
    let request = DeleteTopicsRequest { topic_names: names.to_vec(), timeout_ms, ..Default::default() };
    let answer = wire::call(node, DELETE_TOPICS_VERSION, &request, PATIENCE).unwrap();
    assert_eq!(answer.responses.iter().find(|it| it.error_code != 0), None);
    for name in names.iter().step_by(SAMPLE_STEP) {
        let topic =
            CreatableTopic { name: name.clone(), num_partitions: 1, replication_factor: 1, ..Default::default() };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms, validate_only: true };
        poll("a name that is free", || {
            let answer = wire::call(node, CREATE_TOPICS_VERSION, &request, PATIENCE)?;
            if answer.topics[0].error_code == 0 { Ok(()) } else { Err(format!("{answer:?}")) }
        });
    }
}
