//! The StatefulSets, and what tells a broker's pods from a controller's.

use std::collections::BTreeMap;

use k8s_openapi::{
    api::{
        apps::v1::{StatefulSet, StatefulSetSpec},
        core::v1::{
            Affinity, Capabilities, ConfigMapEnvSource, Container, ContainerPort, EnvFromSource, EnvVar, EnvVarSource,
            HTTPGetAction, ObjectFieldSelector, PersistentVolumeClaim, PersistentVolumeClaimSpec, PodAffinityTerm,
            PodAntiAffinity, PodSecurityContext, PodSpec, PodTemplateSpec, Probe, ResourceRequirements, SeccompProfile,
            SecurityContext, TopologySpreadConstraint, VolumeMount, VolumeResourceRequirements,
            WeightedPodAffinityTerm,
        },
    },
    apimachinery::pkg::{api::resource::Quantity, apis::meta::v1::ObjectMeta, util::intstr::IntOrString},
};

use crate::{labels, metadata, selector};

pub(crate) const IMAGE: &str = concat!("kedge:", env!("CARGO_PKG_VERSION"));
const CONTROLLERS: i32 = 3;
const BROKERS: i32 = 3;
/// Above every id that a broker has, also above those that Kafka generates, from 1001 on.
const CONTROLLER_ID_OFFSET: i32 = 3000;
const ADMIN: &str = "admin";
const DATA: &str = "data";
const MOUNT: &str = "/var/lib/kafka/data";
const HOST: &str = "kubernetes.io/hostname";
const ZONE: &str = "topology.kubernetes.io/zone";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Broker,
    Controller,
}

impl Role {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Role::Broker => "broker",
            Role::Controller => "controller",
        }
    }

    /// The set, and so what its pods' names begin with.
    fn set(self) -> &'static str {
        match self {
            Role::Broker => "kedge-broker",
            Role::Controller => "kedge-controller",
        }
    }

    /// The service that gives the pods their names.
    pub(crate) fn service(self) -> &'static str {
        match self {
            Role::Broker => "kedge-brokers",
            Role::Controller => "kedge-controllers",
        }
    }

    pub(crate) fn port_name(self) -> &'static str {
        match self {
            Role::Broker => "kafka",
            Role::Controller => "controller",
        }
    }

    pub(crate) fn port(self) -> i32 {
        match self {
            Role::Broker => 9092,
            Role::Controller => 9093,
        }
    }
}

pub(crate) fn set(role: Role) -> StatefulSet {
    let (replicas, storage) = match role {
        Role::Broker => (BROKERS, "100Gi"),
        Role::Controller => (CONTROLLERS, "10Gi"),
    };
    let spec = StatefulSetSpec {
        replicas: Some(replicas),
        selector: selector(Some(role)),
        service_name: Some(role.service().to_owned()),
        // One by one the first controller would wait for others that are not started.
        pod_management_policy: Some("Parallel".to_owned()),
        template: PodTemplateSpec {
            metadata: Some(ObjectMeta { labels: Some(labels(Some(role))), ..Default::default() }),
            spec: Some(pod(role)),
        },
        volume_claim_templates: Some(vec![claim(storage)]),
        ..Default::default()
    };
    StatefulSet { metadata: metadata(role.set(), Some(role)), spec: Some(spec), status: None }
}

pub(crate) fn claim(storage: &str) -> PersistentVolumeClaim {
    let requests = BTreeMap::from([("storage".to_owned(), Quantity(storage.to_owned()))]);
    let spec = PersistentVolumeClaimSpec {
        access_modes: Some(vec!["ReadWriteOnce".to_owned()]),
        resources: Some(VolumeResourceRequirements { requests: Some(requests), limits: None }),
        ..Default::default()
    };
    let metadata = ObjectMeta { name: Some(DATA.to_owned()), ..Default::default() };
    PersistentVolumeClaim { metadata, spec: Some(spec), status: None }
}

fn pod(role: Role) -> PodSpec {
    PodSpec {
        containers: vec![container(role)],
        affinity: Some(Affinity { pod_anti_affinity: Some(apart(role)), ..Default::default() }),
        topology_spread_constraints: Some(vec![TopologySpreadConstraint {
            max_skew: 1,
            topology_key: ZONE.to_owned(),
            when_unsatisfiable: "ScheduleAnyway".to_owned(),
            label_selector: Some(selector(Some(role))),
            ..Default::default()
        }]),
        // Those of a service called `kafka` would look like settings.
        enable_service_links: Some(false),
        automount_service_account_token: Some(false),
        // A stop hands every leadership over and closes every log. Cut short, the next start recovers them.
        termination_grace_period_seconds: Some(180),
        security_context: Some(pod_security()),
        ..Default::default()
    }
}

pub(crate) fn pod_security() -> PodSecurityContext {
    PodSecurityContext {
        run_as_non_root: Some(true),
        run_as_user: Some(1001),
        run_as_group: Some(0),
        fs_group: Some(0),
        // Otherwise every file of the volume is looked at before each start.
        fs_group_change_policy: Some("OnRootMismatch".to_owned()),
        seccomp_profile: Some(SeccompProfile { type_: "RuntimeDefault".to_owned(), localhost_profile: None }),
        ..Default::default()
    }
}

pub(crate) fn container_security() -> SecurityContext {
    SecurityContext {
        allow_privilege_escalation: Some(false),
        capabilities: Some(Capabilities { drop: Some(vec!["ALL".to_owned()]), add: None }),
        read_only_root_filesystem: Some(true),
        ..Default::default()
    }
}

pub(crate) fn requests(cpu: &str, memory: &str) -> ResourceRequirements {
    let requests =
        [("cpu", cpu), ("memory", memory)].map(|(name, amount)| (name.to_owned(), Quantity(amount.to_owned())));
    ResourceRequirements { requests: Some(requests.into()), ..Default::default() }
}

/// The ID and the address of each controller.
pub(crate) fn voters() -> impl Iterator<Item = (i32, String)> {
    let role = Role::Controller;
    let address = move |ordinal| format!("{}-{ordinal}.{}:{}", role.set(), role.service(), role.port());
    (0..CONTROLLERS).map(move |ordinal| (CONTROLLER_ID_OFFSET + ordinal, address(ordinal)))
}

/// Two voters on one machine are one failure. Brokers may have to share one.
fn apart(role: Role) -> PodAntiAffinity {
    let term = PodAffinityTerm {
        topology_key: HOST.to_owned(),
        label_selector: Some(selector(Some(role))),
        ..Default::default()
    };
    match role {
        Role::Broker => PodAntiAffinity {
            preferred_during_scheduling_ignored_during_execution: Some(vec![WeightedPodAffinityTerm {
                weight: 100,
                pod_affinity_term: term,
            }]),
            ..Default::default()
        },
        Role::Controller => PodAntiAffinity {
            required_during_scheduling_ignored_during_execution: Some(vec![term]),
            ..Default::default()
        },
    }
}

fn container(role: Role) -> Container {
    let port =
        |name: &str, port| ContainerPort { name: Some(name.to_owned()), container_port: port, ..Default::default() };
    let (cpu, memory) = match role {
        Role::Broker => ("1", "2Gi"),
        Role::Controller => ("250m", "512Mi"),
    };
    Container {
        name: "kedge".to_owned(),
        image: Some(IMAGE.to_owned()),
        env: Some(environment(role)),
        env_from: Some(vec![EnvFromSource {
            config_map_ref: Some(ConfigMapEnvSource { name: "kedge".to_owned(), optional: None }),
            ..Default::default()
        }]),
        ports: Some(vec![port(role.port_name(), role.port()), port(ADMIN, 9404)]),
        // No liveness probe: a broker may recover its logs for an hour, and one that has failed ends by itself.
        readiness_probe: Some(Probe {
            http_get: Some(HTTPGetAction {
                path: Some("/readyz".to_owned()),
                port: IntOrString::String(ADMIN.to_owned()),
                ..Default::default()
            }),
            period_seconds: Some(5),
            timeout_seconds: Some(5),
            ..Default::default()
        }),
        // No limit: the page cache is a part of a broker's speed.
        resources: Some(requests(cpu, memory)),
        security_context: Some(container_security()),
        volume_mounts: Some(vec![VolumeMount {
            name: DATA.to_owned(),
            mount_path: MOUNT.to_owned(),
            ..Default::default()
        }]),
        ..Default::default()
    }
}

/// What follows from the manifests themselves. A variable may name those before it.
fn environment(role: Role) -> Vec<EnvVar> {
    let is =
        |name: &str, value: &str| EnvVar { name: name.to_owned(), value: Some(value.to_owned()), value_from: None };
    let from_pod = |name: &str, field: &str| EnvVar {
        name: name.to_owned(),
        value: None,
        value_from: Some(EnvVarSource {
            field_ref: Some(ObjectFieldSelector { field_path: field.to_owned(), api_version: None }),
            ..Default::default()
        }),
    };
    let port = Role::Controller.port();
    let voters: Vec<String> = voters().map(|(id, address)| format!("{id}@{address}")).collect();
    let mut variables = vec![
        from_pod("KEDGE_POD_NAME", "metadata.name"),
        is("KAFKA_PROCESS_ROLES", role.name()),
        is("KAFKA_CONTROLLER_QUORUM_VOTERS", &voters.join(",")),
        is("KAFKA_CONTROLLER_LISTENER_NAMES", "CONTROLLER"),
        is("KAFKA_LOG_DIRS", &format!("{MOUNT}/log")),
        is("KAFKA_KEDGE_ADMIN_LISTEN", "0.0.0.0:9404"),
    ];
    match role {
        Role::Controller => variables.extend([
            is("KEDGE_NODE_ID_OFFSET", &CONTROLLER_ID_OFFSET.to_string()),
            is("KAFKA_LISTENERS", &format!("CONTROLLER://:{port}")),
        ]),
        Role::Broker => variables.extend([
            from_pod("KEDGE_NAMESPACE", "metadata.namespace"),
            is("KAFKA_LISTENERS", &format!("PLAINTEXT://:{}", role.port())),
            is(
                "KAFKA_ADVERTISED_LISTENERS",
                &format!("PLAINTEXT://$(KEDGE_POD_NAME).{}.$(KEDGE_NAMESPACE).svc:{}", role.service(), role.port()),
            ),
            // Empty where the cluster does not copy the label of the machine to the pod: then there are no racks.
            from_pod("KAFKA_BROKER_RACK", &format!("metadata.labels['{ZONE}']")),
        ]),
    }
    variables
}
