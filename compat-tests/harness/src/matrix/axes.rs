//! What the matrix varies, and the tours that cover it.

use kedge_protocol::split_mix::Random;

use super::{Cell, Outcome, Phase};

/// Servers; the last is that of tours which vary something else.
pub const ZOOKEEPERS: [&str; 6] = ["3.4.14", "3.5.10", "3.6.4", "3.7.2", "3.8.6", "3.9.5"];
/// Apache Kafka as the cluster's first brokers.
pub const PEERS: [&str; 8] = ["0.11.0.3", "1.1.1", "2.0.0", "2.4.1", "2.8.2", "3.3.2", "3.6.2", "3.9.2"];
/// Apache Kafka as a broker and as a controller in a handover.
pub const SUCCESSORS: [&str; 2] = ["4.0.2", "4.4.0"];
/// The tour on which a secured cluster with a dynamic quorum, created by Apache Kafka, becomes Kedge and Apache Kafka again.
pub const TAKE_TOUR: &str = "take-4.4.0";
/// The oldest Apache Kafka that can stay on the brokers during a migration.
pub const OLDEST_KEPT_BROKER: &str = "3.7.1";
/// The client of tours which vary something else.
pub const USUAL_CLIENT: &str = "java-3.9.2";
/// The step that a client without it leaves out.
pub const GROUP_OF_TWO: &str = "group of two";
/// The step that checks the producer and the consumer that run through all phases.
pub const STAYING_CONNECTED: &str = "staying connected";
const N_SAMPLES: usize = 4;
const CLIENTS_PER_SAMPLE: usize = 5;

/// A route of `kedge migrate plan`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route {
    /// Kedge brokers, with separate controllers.
    Kedge,
    /// Kedge brokers that are also the voters.
    Combined,
    /// Apache Kafka brokers, with Kedge controllers.
    ApacheBrokers,
    /// Apache Kafka 3.9 on the brokers and the controllers.
    Apache,
    /// A conversion of the stopped cluster.
    Offline,
}

impl Route {
    /// As `--route` takes it.
    pub fn name(self) -> &'static str {
        match self {
            Route::Kedge => "kedge",
            Route::Combined => "combined",
            Route::ApacheBrokers => "apache-brokers",
            Route::Apache => "apache",
            Route::Offline => "offline",
        }
    }

    fn phases(self) -> &'static [Phase] {
        match self {
            Route::Kedge => &Phase::ALL,
            Route::Combined | Route::ApacheBrokers | Route::Apache => {
                &[Phase::Zookeeper, Phase::Dual, Phase::Back, Phase::Final]
            }
            Route::Offline => &[Phase::Final],
        }
    }
}

/// A library at one version.
#[derive(Debug, PartialEq, Eq)]
pub struct Client {
    /// As `scripts/clients.sh` takes it.
    pub name: &'static str,
    /// Codecs, acks and steps that the library has not. Of admin calls its driver says so.
    pub lacks: &'static [&'static str],
    /// The oldest Kafka that may share a cluster with Kedge under it.
    since: &'static str,
}

impl Client {
    /// Whether its producer is so by default.
    pub fn is_idempotent(&self) -> bool {
        ["java-3.", "java-4.", "franz-go-"].iter().any(|prefix| self.name.starts_with(prefix))
    }
}

const fn client(name: &'static str, lacks: &'static [&'static str]) -> Client {
    Client { name, lacks, since: "0" }
}

/// Every client.
pub const CLIENTS: [Client; 24] = [
    client("java-0.8.2.2", &["zstd", GROUP_OF_TWO]),
    client("java-0.10.2.2", &["zstd"]),
    client("java-0.11.0.3", &["zstd"]),
    client("java-1.1.1", &["zstd"]),
    client("java-2.0.0", &["zstd"]),
    client("java-2.8.2", &[]),
    client(USUAL_CLIENT, &[]),
    Client { since: "2.1", ..client("java-4.4.0", &[]) },
    client("confluent-kafka-0.11.6", &["zstd"]),
    client("confluent-kafka-1.9.2", &[]),
    client("confluent-kafka-2.16.1", &[]),
    client("kcat-1.7.1", &[]),
    client("rdkafka-0.39.0", &[]),
    client("franz-go-1.0.0", &[]),
    client("franz-go-1.22.3", &[]),
    client("sarama-1.19.0", &["zstd"]),
    client("sarama-1.62.0", &[]),
    client("kafka-go-0.3.0", &["zstd", "acks=0"]),
    client("kafka-go-0.4.51", &[]),
    client("kafka-python-1.4.7", &["zstd"]),
    client("kafka-python-2.0.2", &[]),
    // Its admin client assumes that all brokers support the same API versions.
    Client { since: "3.0", ..client("kafka-python-3.0.12", &[]) },
    client("aiokafka-0.14.0", &[]),
    client("kafkajs-2.2.4", &["lz4", "zstd"]),
];

/// A fault of a client that shows while Apache Kafka brokers are replaced, and also in a cluster without Kedge.
struct ClientFault {
    clients: &'static [&'static str],
    /// The first release of Apache Kafka that does not trigger it, if there is one.
    peer_before: Option<&'static str>,
    /// The phases, the start of the step's name, and the start of the failure message.
    symptoms: &'static [(&'static [Phase], &'static str, &'static str)],
    explanation: &'static str,
}

/// The phases in which the Apache Kafka broker runs.
const MIXED: &[Phase] = &[Phase::Zookeeper, Phase::Back];
/// The phases before which one broker is replaced while the admin clients are connected.
const AFTER_A_RESTART: &[Phase] = &[Phase::Joining, Phase::Back, Phase::Final];
const CONSUMER_STALLS: &str = "no read of every record in ";
const PYTHON_DISCONNECTED: &str = "KafkaConnectionError('socket disconnected')";
const PYTHON_FIRST_CALL_FAILS: &str =
    "This admin client fails its first call to a broker that was restarted, also with Apache Kafka. Repeat the call";

const CLIENT_FAULTS: [ClientFault; 5] = [
    ClientFault {
        clients: &["franz-go-1.0.0"],
        peer_before: Some("2.1"),
        symptoms: &[
            // A client that has stalled does not recover when the old broker leaves.
            (&[Phase::Zookeeper, Phase::Joining, Phase::Dual, Phase::Back], STAYING_CONNECTED, CONSUMER_STALLS),
            // The client keeps the old broker's API versions for its successor, so any later leader change can stall a producer.
            (&[Phase::Joining, Phase::Dual, Phase::Back, Phase::Final], STAYING_CONNECTED, "no acknowledgement in "),
            // In both steps, a member resumes from a committed offset that has a leader epoch.
            (MIXED, "resume", CONSUMER_STALLS),
            (MIXED, GROUP_OF_TWO, "no partition for each member in "),
        ],
        explanation: "franz-go 1.0 stalls if only some brokers report leader epochs, also in a mixed cluster of Apache Kafka 1.1 and 3.9. Upgrade franz-go first",
    },
    ClientFault {
        clients: &["kafka-python-2.0.2"],
        peer_before: Some("2.1"),
        symptoms: &[
            (MIXED, "acks=", "no answer in "),
            // The producer has used up its retries.
            (MIXED, "acks=", PYTHON_DISCONNECTED),
            (MIXED, "consume", CONSUMER_STALLS),
        ],
        explanation: "kafka-python assumes that all brokers support the same API versions, so the old broker closes the connection. Set `api_version` to the old Kafka version first",
    },
    ClientFault {
        clients: &["kafka-python-1.4.7", "kafka-python-2.0.2"],
        peer_before: None,
        symptoms: &[(AFTER_A_RESTART, "admin groups", PYTHON_DISCONNECTED)],
        explanation: PYTHON_FIRST_CALL_FAILS,
    },
    ClientFault {
        clients: &["kafka-python-2.0.2"],
        peer_before: None,
        // This is the first call if the consumers have failed.
        symptoms: &[(&[Phase::Back], "admin create", PYTHON_DISCONNECTED)],
        explanation: PYTHON_FIRST_CALL_FAILS,
    },
    ClientFault {
        clients: &["java-0.11.0.3", "java-1.1.1", "aiokafka-0.14.0"],
        peer_before: None,
        // The tour checks that Kedge is the controller in this phase, so the error comes from the Apache Kafka broker.
        symptoms: &[
            (&[Phase::Back], "admin create", "org.apache.kafka.common.errors.NotControllerException"),
            (&[Phase::Back], "admin create", "NotControllerError"),
        ],
        explanation: "This admin client keeps asking the former controller, also with Apache Kafka. Create a new admin client",
    },
];

/// The client's known fault that explains this line of [`super::differences`], if there is one.
pub fn known_fault(client: &str, peer: Option<&str>, phase: Phase, difference: &str) -> Option<&'static str> {
    let peer = peer?;
    let (step, message) = difference.split_once(": ")?;
    let explains = |fault: &&ClientFault| {
        let has_symptom = fault.symptoms.iter().any(|(phases, step_prefix, message_prefix)| {
            phases.contains(&phase) && step.starts_with(step_prefix) && message.starts_with(message_prefix)
        });
        let is_triggered = fault.peer_before.is_none_or(|release| !is_at_least(peer, release));
        fault.clients.contains(&client) && is_triggered && has_symptom
    };
    CLIENT_FAULTS.iter().find(explains).map(|fault| fault.explanation)
}

/// What is judged by a test of `compat-tests/tests/real`.
#[derive(Debug)]
pub struct Framework {
    /// Its name on the page.
    pub name: &'static str,
    /// What of it is run.
    pub what: &'static str,
    /// The file, and the beginning of the test's name.
    pub test: (&'static str, &'static str),
}

/// Every framework.
pub const FRAMEWORKS: [Framework; 6] = [
    Framework {
        name: "Kafka Streams 3.9",
        what: "`StreamsEosTest` with `exactly_once_v2` during a migration, a rollback and a second migration. Coordinators are killed.",
        test: ("exactly_once", "through_the_migration"),
    },
    Framework {
        name: "Kafka Connect 3.9",
        what: "MirrorMaker 2's distributed worker and its exactly-once source connectors. The worker and the broker are killed.",
        test: ("applications", "mirror_maker"),
    },
    Framework {
        name: "MirrorMaker 2",
        what: "Replication in both directions between Apache Kafka and Kedge, in KRaft mode.",
        test: ("applications", "mirror_maker"),
    },
    Framework { name: "kafka-ui", what: CONSOLE, test: ("applications", "consoles") },
    Framework { name: "AKHQ", what: CONSOLE, test: ("applications", "consoles") },
    Framework {
        name: "Cruise Control",
        what: "**Cruise Control itself is not run.** A test makes the admin calls of its executor, in ZooKeeper mode and in KRaft mode.",
        test: ("reassign", "on_"),
    },
];
const CONSOLE: &str = "**The console itself is not run.** A test makes its admin calls in KRaft mode, and compares the responses with Apache Kafka's.";

/// Whether `version` is `least` or later.
pub fn is_at_least(version: &str, least: &str) -> bool {
    let numbers = |text: &str| text.split('.').map(|it| it.parse().unwrap_or(0)).collect::<Vec<u32>>();
    numbers(version) >= numbers(least)
}

/// One cluster on its way through the phases, with clients that stay connected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tour {
    /// What `--tour` takes.
    pub name: String,
    /// How its cluster is migrated, if it has a ZooKeeper.
    pub route: Route,
    /// None for a handover and for the frameworks.
    pub zookeeper: Option<&'static str>,
    /// Without one it is Kedge from the beginning.
    pub peer: Option<&'static str>,
    /// None for the frameworks.
    pub clients: Vec<&'static Client>,
}

impl Tour {
    /// The tour of these clients on the usual cluster.
    pub fn of_clients(is_wanted: impl Fn(&str) -> bool) -> Tour {
        let clients = CLIENTS.iter().filter(|client| is_wanted(client.name)).collect();
        Tour {
            name: "clients".to_owned(),
            route: Route::Kedge,
            zookeeper: ZOOKEEPERS.last().copied(),
            peer: None,
            clients,
        }
    }

    /// Its clients, or the frameworks.
    pub fn subjects(&self) -> Vec<&'static str> {
        match self.phases() {
            [] => FRAMEWORKS.iter().map(|framework| framework.name).collect(),
            _ => self.clients.iter().map(|client| client.name).collect(),
        }
    }

    /// Its phases. The frameworks have none.
    pub fn phases(&self) -> &'static [Phase] {
        match (self.zookeeper, self.peer) {
            (Some(_), _) => self.route.phases(),
            (None, Some(_)) => &Phase::HANDOVER,
            (None, None) => &[],
        }
    }

    /// One of its cells.
    pub fn cell(&self, client: &str, phase: Option<Phase>, outcome: Outcome) -> Cell {
        let [zookeeper, peer] = [self.zookeeper, self.peer].map(|version| version.map(str::to_owned));
        Cell { tour: self.name.clone(), zookeeper, peer, client: client.to_owned(), phase, outcome }
    }

    /// The cell of a client with these [`super::differences`]. A known fault is its reason only if it explains all of them.
    pub fn judge(&self, client: &str, phase: Phase, differences: &[String]) -> Cell {
        let mut outcome = Outcome::Pass;
        for difference in differences {
            let Some(explanation) = known_fault(client, self.peer, phase, difference) else {
                return self.cell(client, Some(phase), Outcome::Fails(difference.clone()));
            };
            if outcome == Outcome::Pass {
                outcome = Outcome::Fails(format!("{}. {explanation}", difference.trim_end_matches(['.', ':'])));
            }
        }
        self.cell(client, Some(phase), outcome)
    }

    /// All its cells, with the same outcome.
    pub fn blank(&self, outcome: &Outcome) -> Vec<Cell> {
        let phases =
            if self.phases().is_empty() { vec![None] } else { self.phases().iter().copied().map(Some).collect() };
        let of = |client| phases.iter().map(move |phase| self.cell(client, *phase, outcome.clone()));
        self.subjects().into_iter().flat_map(of).collect()
    }

    /// Why it has no cluster that was created in KRaft mode.
    pub fn why_not_born_kraft(&self) -> Option<&'static str> {
        match self.peer {
            Some(peer) if !is_at_least(peer, "3.3") => Some("KRaft is not production-ready before Apache Kafka 3.3"),
            Some(peer) if !is_at_least(peer, "3.7") => Some("A Kedge quorum needs `metadata.version` 3.7-IV2 or later"),
            None if self.name.starts_with("zookeeper") => {
                Some("A cluster created in KRaft mode does not use ZooKeeper")
            }
            _ => None,
        }
    }
}

/// Every value of an axis beside the usual ones of the others; combinations by the seed; the frameworks.
pub fn tours(seed: u64) -> Vec<Tour> {
    let usual = Tour::of_clients(|name| name == USUAL_CLIENT);
    let mut tours = vec![Tour::of_clients(|_| true)];
    tours.extend(ZOOKEEPERS.map(|it| Tour { name: format!("zookeeper-{it}"), zookeeper: Some(it), ..usual.clone() }));
    tours.extend(PEERS.map(|it| Tour { name: format!("kafka-{it}"), peer: Some(it), ..usual.clone() }));
    let recent = Tour::of_clients(|name| [USUAL_CLIENT, "java-4.4.0", "confluent-kafka-2.16.1"].contains(&name));
    tours.extend(SUCCESSORS.map(|it| Tour {
        name: format!("handover-{it}"),
        zookeeper: None,
        peer: Some(it),
        ..recent.clone()
    }));
    tours.push(Tour {
        name: TAKE_TOUR.to_owned(),
        zookeeper: None,
        peer: SUCCESSORS.last().copied(),
        ..recent.clone()
    });
    for (route, oldest) in
        [(Route::Combined, PEERS[0]), (Route::ApacheBrokers, OLDEST_KEPT_BROKER), (Route::Offline, PEERS[0])]
    {
        for (peer, template) in [(oldest, &usual), (PEERS[PEERS.len() - 1], &recent)] {
            tours.push(Tour { name: format!("{}-{peer}", route.name()), route, peer: Some(peer), ..template.clone() });
        }
    }
    for (peer, template) in [("2.4.1", &usual), ("2.8.2", &usual), ("3.9.2", &recent)] {
        tours.push(Tour { name: format!("apache-{peer}"), route: Route::Apache, peer: Some(peer), ..template.clone() });
    }
    let mut random = Random::new(seed);
    let mut draw = |n: usize| random.below(n);
    // Brokers are restarted under them: a reader without a group follows no leader.
    let mut left: Vec<&Client> = CLIENTS.iter().filter(|client| !client.lacks.contains(&GROUP_OF_TWO)).collect();
    let (mut zookeepers, mut peers) = (ZOOKEEPERS.to_vec(), PEERS.to_vec());
    for number in 1..=N_SAMPLES {
        let (zookeeper, peer) = (zookeepers.remove(draw(zookeepers.len())), peers.remove(draw(peers.len())));
        let mut clients = Vec::new();
        while clients.len() < CLIENTS_PER_SAMPLE {
            let at = draw(left.len());
            clients.extend(is_at_least(peer, left[at].since).then(|| left.remove(at)));
        }
        tours.push(Tour {
            name: format!("sample-{number}"),
            zookeeper: Some(zookeeper),
            peer: Some(peer),
            clients,
            ..usual
        });
    }
    tours.push(Tour { name: "frameworks".to_owned(), zookeeper: None, peer: None, clients: Vec::new(), ..usual });
    tours
}
