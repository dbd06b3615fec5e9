//! Starts the cluster of a [round trip](Schedule::round_trip), which Apache Kafka 4.4 creates.

use kedge_real_parts::{TEST_CLUSTER_ID, TestSite};

use super::{broker, commands, secure_controller, settings};
use crate::{
    builder::{ClusterBuilder, Route},
    chaos::{
        Checked,
        nodes::Nodes,
        schedule::Schedule,
        security::{MECHANISM, Secrets, USERS, password},
        server::{APACHE_4, Server, Setup},
    },
    cluster::Shape,
    dynamic_quorum,
    network::Network,
    secured::STANDARD_AUTHORIZER,
};

impl<'a> Nodes<'a> {
    pub(super) fn start_on_apache_4(site: &TestSite, network: &'a Network, schedule: &Schedule) -> Checked<Nodes<'a>> {
        let scenario = schedule.scenario;
        let secrets = Secrets::create(site, scenario.security, &network.addresses());
        let shape = Shape { n_zookeeper_servers: 0, n_controllers: scenario.n_voters(), n_brokers: scenario.brokers };
        let place = |config| network.place(config).with("authorizer.class.name", STANDARD_AUTHORIZER);
        let configs = ClusterBuilder::new(site, Route::KRaft, shape)
            .properties(&settings(&scenario))
            .log_dirs(scenario.log_dirs)
            .each_broker(|config| place(broker(site, config, &scenario, secrets.as_ref())))
            .each_controller(|config| place(secure_controller(config, secrets.as_ref())))
            .configure();

        let users = USERS.map(|user| format!("--add-scram {MECHANISM}=[name={user},password={}]", password(user)));
        let mut servers = Vec::new();
        for (config, flags) in dynamic_quorum::prepare([configs.brokers, configs.controllers].concat()) {
            let server = Server::new(site, Setup { program: APACHE_4, config }, false);
            let server = if server.is_broker() { server.on_disks() } else { server };
            dynamic_quorum::format_on_apache_kafka(site, server.config(), &format!("{flags} {}", users.join(" ")));
            servers.push(server);
        }
        let mut commands = commands(site, network, &scenario, secrets.as_ref(), &servers, String::new());
        commands.cluster_id = TEST_CLUSTER_ID.to_owned();
        let mut nodes = Nodes { secrets, ..Nodes::new(scenario, network, servers, commands) };
        nodes.servers.iter_mut().for_each(Server::start);
        nodes.servers.iter_mut().try_for_each(Server::wait_until_started)?;
        nodes.authorize_workload()?;
        Ok(nodes)
    }
}
