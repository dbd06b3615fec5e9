//! The cluster of a tour that `kedge migrate run` migrates.

use kedge_real_parts::{ClassPath, TestSite, ZooKeeperVersion};

use super::{
    Phase,
    axes::Route,
    tour::{SHAPE, properties},
};
use crate::{
    builder::{self, ClusterBuilder, Nodes},
    cluster::FIRST_CONTROLLER_ID,
    hooked::{APPROVE_ALL, Hooked, write_script},
    node::{Node, Program},
    topics::all_in_sync,
};

pub(super) struct RouteCluster {
    hooked: Hooked,
    nodes: Nodes,
    route: Route,
}

impl RouteCluster {
    /// Starts Apache Kafka on ZooKeeper, and writes the plan.
    pub(super) fn start(site: &TestSite, route: Route, kafka: ClassPath, zookeeper: ZooKeeperVersion) -> RouteCluster {
        let mut nodes = ClusterBuilder::new(site, builder::Route::None, SHAPE)
            .zookeeper_version(zookeeper)
            .properties(&properties().with("kedge.admin.listen", ""))
            .program(1..=SHAPE.n_brokers as i32, Program::Apache(kafka))
            .start_nodes();
        let addresses: Vec<String> = nodes.brokers.iter().map(Node::bootstrap).collect();
        let mut hooked = Hooked::new(site, &addresses.join(","));
        hooked.install_apache(kafka);
        (1..).zip(&mut nodes.brokers).for_each(|(id, broker)| hooked.adopt(id, broker.process()));
        let (first_voter_id, target) = match route {
            Route::Kedge | Route::ApacheBrokers => (FIRST_CONTROLLER_ID, "kedge"),
            Route::Apache => (FIRST_CONTROLLER_ID, "apache-3 --from unknown-1"),
            Route::Combined => (1, "kedge"),
            Route::Offline => (1, "apache-4"),
        };
        // The controllers' files refer to it under this name.
        std::fs::copy(nodes.brokers[0].config().write().unwrap(), hooked.path("unknown-1")).unwrap();
        if route == Route::Apache {
            // Its rollback ends with the brokers' original command.
            for (id, broker) in (1..).zip(&nodes.brokers) {
                let (home, file) = (hooked.path("kafka"), broker.config().write().unwrap());
                let command = format!("exec '{}/bin/kafka-server-start.sh' '{}'", home.display(), file.display());
                write_script(&hooked.path(&format!("nodes/{id}.sh")), &command);
            }
        }
        let options = format!("--route {} --to {target}", route.name());
        hooked.plan(&nodes.connect, (first_voter_id..).zip(&nodes.voter_addresses), &options);
        RouteCluster { hooked, nodes, route }
    }

    pub(super) fn bootstrap(&self) -> &str {
        &self.hooked.bootstrap
    }

    /// Runs the plan until the cluster is in this phase.
    pub(super) fn enter(&mut self, phase: Phase) {
        let options = match phase {
            Phase::Zookeeper => "--until first-broker",
            Phase::Dual if self.route == Route::Apache => "--until compare",
            Phase::Back if self.route == Route::Apache => "--back --until first-broker",
            Phase::Dual => "--until migrate",
            Phase::Back => "--back --until migrate",
            Phase::Final => "",
            _ => unreachable!("a run does not stop in {phase:?}"),
        };
        // Apache Kafka's only controller restarts for the finalization.
        let downtime = if self.route == Route::Apache { "--accept-downtime" } else { "" };
        self.hooked.run(&format!("{APPROVE_ALL} {options} {downtime}"), 0, "");
        all_in_sync(self.bootstrap());
        if phase == Phase::Final {
            self.nodes.zookeeper.as_mut().expect("every route begins on ZooKeeper").stop_all().unwrap();
            let command_line = self.hooked.command_line(1);
            let ends_on_apache_4 = matches!(self.route, Route::ApacheBrokers | Route::Offline);
            assert_eq!(command_line.contains("4.4.0"), ends_on_apache_4, "broker 1 runs {command_line}");
        }
    }
}
