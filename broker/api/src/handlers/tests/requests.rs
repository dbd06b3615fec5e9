//! Parts of requests that several tests send.

use kedge_protocol::messages::{
    AlterConfigsRequest, IncrementalAlterConfigsRequest, alter_configs_request, create_topics_request::CreatableTopic,
    describe_configs_request::DescribeConfigsResource, incremental_alter_configs_request,
};

/// A topic with one replica.
pub(super) fn topic(name: &str, num_partitions: i32) -> CreatableTopic {
    CreatableTopic { name: name.to_owned(), num_partitions, replication_factor: 1, ..Default::default() }
}

pub(super) fn all_configs(resource_type: i8, name: &str) -> DescribeConfigsResource {
    DescribeConfigsResource { resource_type, resource_name: name.to_owned(), configuration_keys: None }
}

/// Makes one config the only one of a resource.
pub(super) fn replace_configs(resource_type: i8, name: &str, config: &str, value: &str) -> AlterConfigsRequest {
    use alter_configs_request::{AlterConfigsResource, AlterableConfig};
    let config = AlterableConfig { name: config.to_owned(), value: Some(value.to_owned()) };
    let resource = AlterConfigsResource { resource_type, resource_name: name.to_owned(), configs: vec![config] };
    AlterConfigsRequest { resources: vec![resource], validate_only: false }
}

pub(super) fn set_config(resource_type: i8, name: &str, config: &str, value: &str) -> IncrementalAlterConfigsRequest {
    use incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
    let config = AlterableConfig { name: config.to_owned(), config_operation: 0, value: Some(value.to_owned()) };
    let resource = AlterConfigsResource { resource_type, resource_name: name.to_owned(), configs: vec![config] };
    IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false }
}
