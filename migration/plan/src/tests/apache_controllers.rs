//! Plans for the route `apache`.

use super::*;
use crate::steps::{StepName, steps};

fn with_authorizer(major: u8, minor: u8) -> Cluster {
    let mut cluster = cluster(3, major, minor);
    let place = "broker 1 (authorizer.class.name=com.example.Rules)".to_owned();
    cluster.problems.push(Problem::new(codes::UNSUPPORTED_SETTINGS, [place]));
    cluster
}

#[test]
fn a_plugin_makes_it_the_recommended_route() {
    let plan = Plan::new(&with_authorizer(2, 8), None);
    assert_eq!((plan.route, plan.target, plan.is_blocked()), (Route::Apache, Target::Apache3, false));
    assert_eq!(
        (plan.comparison().restarts, plan.comparison().old_version_lost_at),
        (12, Some(StepName::RaiseProtocol))
    );
    assert_eq!(Plan::new(&with_authorizer(2, 3), None).route, Route::Offline);
    assert_eq!(Plan::new(&cluster(3, 3, 9), None).route, Route::ApacheBrokers);
}

#[test]
fn each_target_has_its_routes() {
    let route = |target| Plan::for_target(&with_authorizer(3, 9), None, Some(target)).route;
    assert_eq!(
        [Target::Apache3, Target::Apache4, Target::Kedge].map(route),
        [Route::Apache, Route::Apache, Route::Offline]
    );
    assert_eq!(Plan::for_target(&cluster(1, 3, 9), None, Some(Target::Apache3)).route, Route::Apache);
    assert!(Plan::for_target(&cluster(3, 3, 9), Some(Route::Kedge), Some(Target::Apache3)).is_blocked());
}

#[test]
fn what_breaks_the_migration_of_apache_kafka_blocks_the_plan() {
    let mut cluster = cluster(3, 3, 9);
    cluster.problems.push(Problem::new(codes::TOPIC_WITHOUT_ID, ["orders".to_owned()]));
    assert!(Plan::new(&cluster, Some(Route::Apache)).is_blocked());
    set_everywhere(&mut cluster, "inter.broker.protocol.version", "3.7");
    assert!(!Plan::new(&cluster, Some(Route::Apache)).is_blocked());
    assert_eq!(steps(&layout(&cluster, Route::Apache, VOTERS).unwrap())[1].name, StepName::RaiseProtocol);
    cluster.brokers.get_mut(&2).unwrap().settings.hidden.insert("authorizer.zookeeper.url".to_owned());
    assert!(obstacles(&cluster, Route::Apache).contains("would not copy those ACLs"));
}

#[test]
fn the_controllers_get_the_plugins_and_no_secret() {
    let cluster = cluster_of(3, Some(Release(2, 8)), ("NODES", "SASL_SSL"));
    let layout = layout(&cluster, Route::Apache, VOTERS).unwrap();
    assert!(files_of(&layout, None).is_err());
    let more = "principal.builder.class=a.Builder\ncreate.topic.policy.class.name=a.Policy\npolicy.token=hunter2\n\
        remote.log.storage.system.enable=true\nremote.log.storage.manager.class.name=a.Storage\nmetric.reporters=a.Reporter\nport=9092\nlog.dir=/data\nzookeeper.session.timeout.ms=30000";
    let files = files_of(&layout, Some(&format!("{SECURED}{more}"))).unwrap();
    assert!(!all_texts(&files).contains("hunter2"));
    insta::assert_snapshot!("apache_controller", files.texts["controller-3001.properties"]);
}
