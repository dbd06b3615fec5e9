//! What it costs to tell a client of all topics that it may see, where each topic has an ACL.

use kedge_harness::{
    SOON,
    benchmark::{Figure, System, grouped},
    partitions::Topics,
    wait_for, wire,
};
use kedge_metadata_state::acl::{Operation, PatternType, Permission, ResourceType};
use kedge_protocol::messages::{CreateAclsRequest, MetadataRequest, create_acls_request::AclCreation};
use kedge_real_parts::KafkaConfig;

use super::{Case, Measure, Subject, Turn};

pub(crate) const CASE: Case = Case { name: "acls", rounds: 3, systems: System::ALL, measure: Measure::Warm(begin) };

const TOPICS: usize = 10_000;
/// Topics and ACLs that one request makes.
const STEP: usize = 1_000;
/// In a turn, and before the first.
const REQUESTS: usize = 200;
const CREATE_ACLS_VERSION: i16 = 3;
const METADATA_VERSION: i16 = 12;

fn begin(subject: Subject) -> Turn {
    // Nobody is a super user, for whom no ACL would be looked at.
    let config = KafkaConfig::kraft_combined(&subject.site, 1)
        .unwrap()
        .with("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        .with("allow.everyone.if.no.acl.found", true);
    let mut node = subject.start(vec![config]).remove(0);
    let names = Topics::new(subject.part_of(TOPICS), 1).names;
    for names in names.chunks(STEP) {
        Topics { names: names.to_vec(), partitions: 1 }.seconds_to_create(&node.bootstrap());
        let acl = |(name, user): (&String, &&str)| AclCreation {
            resource_type: ResourceType::Topic as i8,
            resource_name: name.clone(),
            resource_pattern_type: PatternType::Literal as i8,
            principal: format!("User:{user}"),
            host: "*".to_owned(),
            operation: Operation::Read as i8,
            permission_type: Permission::Allow as i8,
        };
        let creations = names.iter().zip(["another", "ANONYMOUS"].iter().cycle()).map(acl).collect();
        wire::call(&node.bootstrap(), CREATE_ACLS_VERSION, &CreateAclsRequest { creations }, SOON).unwrap();
    }
    let sees_half = move |bootstrap: &str| {
        let all = MetadataRequest { topics: None, ..Default::default() };
        let seen = wire::call(bootstrap, METADATA_VERSION, &all, SOON)?.topics.len();
        if seen == names.len() / 2 { Ok(()) } else { Err(format!("{seen} topics")) }
    };
    wait_for("the ACLs in force", || sees_half(&node.bootstrap()));
    let mut turn = move || {
        let requests = subject.part_of(REQUESTS);
        let seconds = node.cpu_seconds(|bootstrap| (0..requests).for_each(|_| sees_half(bootstrap).unwrap()));
        let count = grouped(subject.part_of(TOPICS));
        let name = format!("Metadata request for {count} topics with {count} ACLs, ms of broker CPU");
        vec![Figure::less(name, seconds * 1000.0 / requests as f64)]
    };
    turn();
    Box::new(turn)
}
