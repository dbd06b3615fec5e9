//! Separate controllers lose their disks in the state `dual`.

use kedge_harness::{
    Kedge, SOON,
    cluster::Shape,
    migration::MigrationCluster,
    recovery::{assert_recovered, start_load},
    tools::run_tool,
    topics::topic_id,
};
use kedge_real_parts::{Properties, TestSite};

use super::{
    assert_usable,
    operator::{Operator, is_refused_for_leader},
};

#[test]
fn all_controllers_are_lost_without_a_backup_and_the_migration_is_rolled_back() {
    let site = TestSite::new("recovery_in_dual").unwrap();
    let shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 2 };
    let mut subject = MigrationCluster::prepare(&site, shape, &Properties::new());
    let bootstrap = subject.cluster.bootstrap();
    let operator = Operator::new(&site, &subject.cluster_id, &bootstrap);
    let identities = subject.cluster.broker_identities();
    let mut load = start_load(&subject.cluster);
    run_tool(&site, &bootstrap, "configs --alter --user alice --add-config SCRAM-SHA-512=[password=planted-tiger]");
    subject.forward();
    assert_usable(&bootstrap, &mut load, "in-dual");
    let id_in_dual = topic_id(&bootstrap, "in-dual");

    subject.cluster.controllers[2].stop();
    subject.wait_for_state(&["dual"], SOON, |_| ());
    let early = operator.try_recover(&subject.cluster.controllers[2].config, &[]);
    assert!(is_refused_for_leader(&early), "{early:?}");

    subject.cluster.controllers.iter_mut().for_each(Kedge::lose_disks);
    load.wait_for_more(100, SOON);
    subject.cluster.controllers = operator.rebuild_with_secrets(&subject.cluster.controllers, &subject.cluster.brokers);
    subject.wait_for_state(&["dual"], SOON, |_| ());
    assert_usable(&bootstrap, &mut load, "recovered");
    assert_eq!(subject.cluster.broker_identities(), identities, "no broker was restarted");

    subject.cluster.brokers[0].stop();
    subject.cluster.brokers[0].restart();
    assert_usable(&bootstrap, &mut load, "restarted");
    subject.wait_until_equal();
    subject.back();
    assert_recovered(&mut subject.cluster, load);
    assert_eq!(topic_id(&bootstrap, "in-dual"), id_in_dual);
    let user = run_tool(&site, &bootstrap, "configs --describe --user alice");
    assert!(user.contains("SCRAM-SHA-512"), "{user}");
}
