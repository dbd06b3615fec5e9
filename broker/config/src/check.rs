//! Contradictions between keys. The rules are those of Kafka 3.9's `KafkaConfig.validateValues` unless a comment says otherwise.

use super::{ConfigError, KafkaConfig};

type Checked = Result<(), ConfigError>;

fn refuse_unless(holds: bool, key: &str, problem: impl FnOnce() -> String) -> Checked {
    if holds { Ok(()) } else { Err(ConfigError::new(key, problem())) }
}

/// Refuses what contradicts itself, naming the key to change.
pub(super) fn check(config: &KafkaConfig) -> Checked {
    if config.is_kraft() {
        check_quorum(config)?;
        check_roles(config)?;
    } else {
        check_zookeeper_mode(config)?;
    }
    check_ports(config)?;
    if config.process_roles.broker || !config.is_kraft() {
        check_broker_listeners(config)?;
    }
    check_protocols(config)?;
    check_authorizer(config)?;
    check_numbers(config)
}

/// Kafka's own authorizers. The first two keep their ACLs in ZooKeeper, the last in the quorum's log; Kedge has one that follows the
/// cluster's metadata, wherever it is.
pub(super) const AUTHORIZERS: [&str; 3] = [
    "kafka.security.authorizer.AclAuthorizer",
    "kafka.security.auth.SimpleAclAuthorizer",
    crate::kraft::STANDARD_AUTHORIZER,
];

/// Kedge's own: what decides otherwise than the class that is named would open the cluster, or close it.
fn check_authorizer(config: &KafkaConfig) -> Checked {
    const KEY: &str = "authorizer.class.name";
    let name = config.authorizer_class_name.as_str();
    refuse_unless(name.is_empty() || AUTHORIZERS.contains(&name), KEY, || {
        format!(
            "Kedge cannot load the Java class {name}; use one of the built-in authorizers: {}",
            AUTHORIZERS.join(", ")
        )
    })?;
    let has_type = |principal: &str| name.is_empty() || principal.trim().is_empty() || principal.contains(':');
    let stranger = config.super_users.split(';').find(|principal| !has_type(principal));
    refuse_unless(stranger.is_none(), "super.users", || {
        format!("{:?} is not a principal; write type:name, as in User:admin", stranger.unwrap_or_default().trim())
    })
}

fn check_quorum(config: &KafkaConfig) -> Checked {
    let has_voters = !config.controller_quorum_voters.is_empty();
    refuse_unless(
        has_voters || !config.controller_quorum_bootstrap_servers.is_empty(),
        "controller.quorum.voters",
        || "either it or controller.quorum.bootstrap.servers must be set when process.roles is set".to_owned(),
    )?;
    let migrates = config.process_roles.controller && config.zookeeper_metadata_migration_enable;
    refuse_unless(has_voters || !migrates, "controller.quorum.voters", || {
        "it must be set when zookeeper.metadata.migration.enable is true, because a migration needs a static quorum. \
         If the migration is finalized, remove zookeeper.metadata.migration.enable instead"
            .to_owned()
    })?;
    if let Some(listener) = config.advertised_controller_listener.as_ref().filter(|_| !has_voters) {
        refuse_unless(
            !["0.0.0.0", "::"].contains(&listener.host.as_str()) && listener.port != 0,
            "advertised.listeners",
            || format!("other nodes cannot reach {listener}; list {} here with a routable address", listener.name),
        )?;
    }
    refuse_unless(!config.controller_listener_names.is_empty(), "controller.listener.names", || {
        "it must not be empty when process.roles is set".to_owned()
    })?;
    let (id, is_voter) = (config.node_id, config.controller_quorum_voters.contains_key(&config.node_id));
    refuse_unless(is_voter || !has_voters || !config.process_roles.controller, "controller.quorum.voters", || {
        format!("process.roles contains controller, so node.id {id} must be one of the voters")
    })?;
    refuse_unless(!is_voter || config.process_roles.controller, "controller.quorum.voters", || {
        format!("process.roles does not contain controller, so node.id {id} must not be one of the voters")
    })?;
    // Kafka asks the same of its controllers; a KRaft broker has no use for the flag and is left alone.
    let lacks_zookeeper = migrates && config.zookeeper_connect.is_none();
    refuse_unless(!lacks_zookeeper, "zookeeper.connect", || {
        "it must be set when zookeeper.metadata.migration.enable is true".to_owned()
    })
}

fn check_roles(config: &KafkaConfig) -> Checked {
    let is_controller_listener = |name: &String| config.controller_listener_names.contains(name);
    let own_controller_listeners =
        config.listeners.iter().filter(|listener| is_controller_listener(&listener.name)).count();
    if !config.process_roles.controller {
        return refuse_unless(own_controller_listeners == 0, "controller.listener.names", || {
            "none of these may be included in listeners when process.roles is broker".to_owned()
        });
    }
    let first = &config.controller_listener_names[0];
    refuse_unless(
        config.listeners.iter().any(|listener| listener.name == *first),
        "controller.listener.names",
        || format!("its first entry {first} must be included in listeners when process.roles contains controller"),
    )?;
    refuse_unless(
        config.process_roles.broker || own_controller_listeners == config.listeners.len(),
        "listeners",
        || "it may contain only controller listeners when process.roles is controller".to_owned(),
    )
}

fn check_zookeeper_mode(config: &KafkaConfig) -> Checked {
    refuse_unless(config.zookeeper_connect.is_some(), "zookeeper.connect", || {
        "it must be set when process.roles is not set".to_owned()
    })?;
    match config.reserved_broker_max_id() {
        Some(reserved_max_id) => refuse_unless(config.node_id <= reserved_max_id, "broker.id", || {
            format!("{} is greater than reserved.broker.max.id {reserved_max_id}", config.node_id)
        })?,
        None => refuse_unless(config.node_id != KafkaConfig::NO_NODE_ID, "broker.id", || {
            "it must be set when broker.id.generation.enable is false".to_owned()
        })?,
    }
    // Kafka lets this pass, and the migration fails on it later.
    refuse_unless(!config.controller_quorum_voters.contains_key(&config.node_id), "controller.quorum.voters", || {
        format!("controller ID {} is also the ID of this broker; give the controller a different ID", config.node_id)
    })?;
    if !config.zookeeper_metadata_migration_enable {
        return Ok(());
    }
    refuse_unless(!config.controller_quorum_voters.is_empty(), "controller.quorum.voters", || {
        "it must not be empty when zookeeper.metadata.migration.enable is true".to_owned()
    })?;
    refuse_unless(!config.controller_listener_names.is_empty(), "controller.listener.names", || {
        "it must not be empty when zookeeper.metadata.migration.enable is true".to_owned()
    })
}

fn check_ports(config: &KafkaConfig) -> Checked {
    for (index, listener) in config.listeners.iter().enumerate() {
        let twin = config.listeners[..index].iter().find(|other| {
            other.port == listener.port && listener.port != 0 && !is_one_of_each_family(&other.host, &listener.host)
        });
        if let Some(twin) = twin {
            return Err(ConfigError::new("listeners", format!("{twin} and {listener} have the same port")));
        }
    }
    Ok(())
}

/// One IPv4 and one IPv6 address may share a port (KIP-797).
fn is_one_of_each_family(a: &str, b: &str) -> bool {
    match (a.parse::<std::net::IpAddr>(), b.parse::<std::net::IpAddr>()) {
        (Ok(a), Ok(b)) => a.is_ipv4() != b.is_ipv4(),
        _ => false,
    }
}

fn check_broker_listeners(config: &KafkaConfig) -> Checked {
    const ADVERTISED: &str = "advertised.listeners";
    refuse_unless(!config.advertised_listeners.is_empty(), ADVERTISED, || {
        "a broker needs at least one listener that is not a controller listener".to_owned()
    })?;
    for advertised in &config.advertised_listeners {
        let is_listened = config.listeners.iter().any(|listener| listener.name == advertised.name);
        refuse_unless(is_listened, ADVERTISED, || format!("{} is not included in listeners", advertised.name))?;
        refuse_unless(advertised.host != "0.0.0.0", ADVERTISED, || {
            format!("{advertised} cannot be reached by clients; advertise a routable address")
        })?;
    }
    let name = &config.inter_broker_listener_name;
    refuse_unless(!config.controller_listener_names.contains(name), "inter.broker.listener.name", || {
        format!("{name} is a controller listener")
    })?;
    refuse_unless(
        config.advertised_listeners.iter().any(|listener| listener.name == *name),
        "inter.broker.listener.name",
        || format!("{name} is not included in advertised.listeners"),
    )
}

fn check_protocols(config: &KafkaConfig) -> Checked {
    let mut used = config.listeners.iter().map(|listener| &listener.name).chain(&config.controller_listener_names);
    match used.find(|name| !config.listener_security_protocol_map.contains_key(*name)) {
        None => Ok(()),
        Some(name) => Err(ConfigError::new(
            "listener.security.protocol.map",
            format!("no security protocol is defined for listener {name}"),
        )),
    }
}

fn check_numbers(config: &KafkaConfig) -> Checked {
    let wait_ms = config.replica_fetch_wait_max_ms;
    refuse_unless(wait_ms <= config.replica_socket_timeout_ms, "replica.fetch.wait.max.ms", || {
        format!("{wait_ms} is greater than replica.socket.timeout.ms {}", config.replica_socket_timeout_ms)
    })?;
    refuse_unless(i64::from(wait_ms) <= config.replica_lag_time_max_ms, "replica.fetch.wait.max.ms", || {
        format!("{wait_ms} is greater than replica.lag.time.max.ms {}", config.replica_lag_time_max_ms)
    })?;
    let queued_bytes = config.queued_max_request_bytes;
    refuse_unless(
        queued_bytes <= 0 || queued_bytes >= i64::from(config.socket_request_max_bytes),
        "queued.max.request.bytes",
        || format!("{queued_bytes} is less than socket.request.max.bytes {}", config.socket_request_max_bytes),
    )?;
    kedge_config_schema::validate_cleaner_memory(
        config.log_cleaner_dedupe_buffer_size,
        config.log_cleaner_threads.into(),
    )
    .map_err(|error| ConfigError::new("log.cleaner.dedupe.buffer.size", error.to_string()))?;
    // Kafka starts with this, and then no member can join.
    refuse_unless(
        config.group_min_session_timeout_ms <= config.group_max_session_timeout_ms,
        "group.min.session.timeout.ms",
        || format!("it is greater than group.max.session.timeout.ms {}", config.group_max_session_timeout_ms),
    )
}
