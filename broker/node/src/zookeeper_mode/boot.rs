//! Chooses the metadata source of a node without `process.roles` at startup. It gathers the input of [`kedge_migration::switch::boot`].

use std::{collections::BTreeMap, pin::pin, time::Duration};

use kedge_api::settings;
use kedge_cluster::metadata_source::switch::LogWitness;
use kedge_config::{ConfigError, KafkaConfig};
use kedge_metadata_state::{Authority, BrokerId, Image, image::ZkMigrationState, undo};
use kedge_metadata_store::{ControllerZnode, Member, MemberError};
use kedge_migration::switch::{self, Boot, BootEvidence, ControllerHolder};
use kedge_zookeeper::{
    member::next_broker_sequence,
    zk::{ZkConnector as _, ZkError},
};
use tokio::{
    net::TcpStream,
    time::{Instant, sleep, timeout},
};
use tracing::{info, warn};

use super::{
    address::ZooKeeperAddress,
    cluster::{OnDisk, hosts_of},
    discovery::Discovery,
    session::Sessions,
    source_file::SourceFiles,
};
use crate::{
    node::{
        Environment,
        log_dirs::{holds_logs, meta_properties},
    },
    security::node_keys::ZooKeeperKeys,
    startup_error::StartupError,
};

/// How long ZooKeeper and the quorum may each take to answer in one round.
const WITNESS_TIMEOUT: Duration = Duration::from_secs(3);
/// How often a warning is logged while the startup waits for ZooKeeper.
const WORD_EVERY: Duration = Duration::from_secs(2);
/// Pause between two rounds.
const ROUND_PAUSE: Duration = Duration::from_millis(500);

/// The timeout of the TCP connection that diagnoses why a ZooKeeper server does not answer.
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);

/// `zookeeper.connection.timeout.ms`, by default the session timeout.
pub(super) fn connection_timeout(config: &KafkaConfig) -> Duration {
    let timeout_ms = config.zookeeper_connection_timeout_ms.unwrap_or(config.zookeeper_session_timeout_ms);
    settings::millis(timeout_ms)
}

/// The ID of a broker without `broker.id`: the one in `meta.properties`, or else the next generated one above `reserved.broker.max.id`.
pub(crate) async fn broker_id(config: &KafkaConfig) -> Result<BrokerId, StartupError> {
    for (dir, properties) in meta_properties(&config.log_dirs) {
        if let Some(stored) = properties.and_then(|properties| properties.node_id) {
            info!("broker.id is not set; using {stored} from meta.properties in {}", dir.display());
            return Ok(stored);
        }
    }
    if let Some(dir) = config.log_dirs.iter().find(|dir| holds_logs(dir)) {
        let dir = dir.display();
        let problem = format!("must be set: {dir} contains partitions, but no meta.properties identifies their broker");
        return Err(ConfigError::new("broker.id", problem).into());
    }
    let connect = config.zookeeper_connect.clone().unwrap_or_default();
    let ensemble = ZooKeeperKeys::read(config)?.place.tree;
    let draw = || async {
        let unavailable = |error: ZkError| MemberError::Unavailable(error.to_string());
        let (session, _events) = ensemble.connect().await.map_err(unavailable)?;
        let drawn = next_broker_sequence(&*session).await.map_err(unavailable);
        session.close().await;
        drawn
    };
    let drawn = wait_for_zookeeper(&connect, connection_timeout(config), &Environment::of_process(), draw).await;
    let drawn = drawn.map_err(|problem| ConfigError::new("broker.id", problem))?;
    let generated = config.reserved_broker_max_id().unwrap_or_default().saturating_add(drawn);
    info!("broker.id is not set; using the generated ID {generated}");
    Ok(generated)
}

/// Retries `ask` until ZooKeeper answers, for at most `time_limit`. Logs a warning every two seconds, because
/// `zookeeper.connection.timeout.ms` may be as long as a quarter of an hour.
pub(super) async fn wait_for_zookeeper<T, F: Future<Output = Result<T, MemberError>>>(
    connect: &str,
    time_limit: Duration,
    environment: &Environment,
    ask: impl Fn() -> F,
) -> Result<T, String> {
    let causes = || async {
        match environment.zookeeper {
            // It has no servers to probe, and a simulation cannot replay a name lookup.
            Some(_) => "the ensemble is a model".to_owned(),
            None => causes(connect).await,
        }
    };
    wait_for(connect, time_limit, ask, causes).await
}

async fn wait_for<T, F: Future<Output = Result<T, MemberError>>, C: Future<Output = String>>(
    connect: &str,
    time_limit: Duration,
    ask: impl Fn() -> F,
    causes: impl Fn() -> C,
) -> Result<T, String> {
    let started = Instant::now();
    let answered = async {
        loop {
            match ask().await {
                Err(MemberError::Unavailable(_) | MemberError::Refused(_)) => sleep(ROUND_PAUSE).await,
                answered => return answered,
            }
        }
    };
    let mut answered = pin!(timeout(time_limit, answered));
    loop {
        let word = async {
            sleep(WORD_EVERY).await;
            causes().await
        };
        tokio::select! {
            biased;
            answered = &mut answered => return match answered {
                Ok(answer) => answer.map_err(|error| error.to_string()),
                Err(_) => {
                    let causes = causes().await;
                    Err(format!("ZooKeeper at {connect} does not answer within {time_limit:?} ({causes})"))
                }
            },
            causes = word => warn!(
                "waiting for ZooKeeper at {connect}: no answer for {} s, giving up after {} s (zookeeper.connection.timeout.ms): {causes}",
                started.elapsed().as_secs(),
                time_limit.as_secs()
            ),
        }
    }
}

/// Describes what is wrong with each ZooKeeper server, as far as a TCP connection attempt shows.
async fn causes(connect: &str) -> String {
    let mut causes = Vec::new();
    for host in hosts_of(connect).split(',') {
        let cause = match timeout(PROBE_TIMEOUT, TcpStream::connect(host)).await {
            Ok(Ok(_)) => "the server accepts connections but does not open a session; check its quorum, and the SASL and TLS settings".to_owned(),
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("no connection within {PROBE_TIMEOUT:?}"),
        };
        causes.push(format!("{host}: {cause}"));
    }
    causes.join("; ")
}

/// The voters from the properties file if it enables migration, or else those that the broker received at runtime.
pub(super) fn voters(config: &KafkaConfig, files: &SourceFiles) -> BTreeMap<BrokerId, String> {
    if config.zookeeper_metadata_migration_enable {
        return config.controller_quorum_voters.clone();
    }
    files.present().map(|remembered| remembered.voters).unwrap_or_default()
}

/// Whether the metadata log says that the migration is finalized. If so, ZooKeeper need not be asked. A node that was not following the log
/// waits only as long as a running quorum needs to answer, because after a rollback there may be no quorum.
pub(super) async fn is_final(log: &mut LogWitness, followed_log: bool) -> bool {
    let time_limit = if followed_log { WITNESS_TIMEOUT } else { ROUND_PAUSE };
    log.present_state(time_limit).await == Some(ZkMigrationState::PostMigration)
}

/// The ZooKeeper that a starting broker asks.
pub(super) struct ZooKeeperWitness<'a> {
    pub(super) member: &'a dyn Member,
    pub(super) sessions: &'a Sessions,
    pub(super) address: &'a ZooKeeperAddress,
}

impl ZooKeeperWitness<'_> {
    /// Learns of an undo that happened while this broker was down. Returns whether that has changed the ZooKeeper to ask.
    async fn follow_undo(
        &self,
        cluster_id: &str,
        log: &Image,
        followed_log: bool,
        tree: Option<ControllerHolder>,
    ) -> bool {
        let state = log.features.zk_migration_state;
        // The log of a cluster that was rolled back is outdated, except for a broker that has missed the rollback.
        let is_rolled_back = state == ZkMigrationState::PreMigration;
        if !(state == ZkMigrationState::Migration || (is_rolled_back && followed_log)) {
            return false;
        }
        // If a broker is the controller at the current address, the cluster has moved there since the undo.
        let present = self.address.get();
        let named = undo::zookeeper_connect(log)
            .map(|named| if is_rolled_back && tree == Some(ControllerHolder::Broker) { &present } else { named });
        let has_moved = self.address.follow_log(cluster_id, state, named);
        if has_moved {
            self.sessions.close().await;
            self.sessions.reopen();
        }
        has_moved
    }
}

/// Chooses the metadata source, and waits while the evidence is inconclusive. `witness` reads the metadata log if the voters are known.
pub(super) async fn decide(
    config: &KafkaConfig,
    cluster_id: &str,
    zookeeper: &ZooKeeperWitness<'_>,
    disk: &OnDisk,
    followed_log: bool,
    witness: &mut Option<LogWitness>,
    discovery: &Discovery<'_>,
) -> Result<Authority, StartupError> {
    let deadline = Instant::now() + connection_timeout(config);
    let mut last_reason = "";
    let mut told_of_loss = false;
    loop {
        let is_armed = witness.is_some();
        let connect = zookeeper.address.get();
        let (controller, log) =
            tokio::join!(controller_znode(zookeeper.member, &connect, disk, &mut told_of_loss), async {
                match &mut *witness {
                    Some(log) => log.present_state(WITNESS_TIMEOUT).await,
                    None => None,
                }
            });
        let tree = controller.as_ref().ok().and_then(Option::as_ref).map(ControllerHolder::of);
        if let Some(witness) = witness.as_ref().filter(|_| log.is_some())
            && zookeeper.follow_undo(cluster_id, witness.image(), followed_log, tree).await
        {
            continue;
        }
        if let Some(controller_id) = controller?.and_then(|znode| znode.controller_id)
            && !is_armed
            && tree == Some(ControllerHolder::Quorum)
        {
            *witness = discovery.find_quorum(controller_id).await?;
            if witness.is_some() {
                continue;
            }
        }
        // Read in every round, because following an undo clears it.
        let saw_finalization = discovery.migration.files.is_final();
        let evidence = BootEvidence { is_armed, followed_log, saw_finalization, tree, log };
        match switch::boot(evidence) {
            Boot::ZooKeeper => {
                if tree == Some(ControllerHolder::Quorum) {
                    warn!(
                        node_id = config.node_id,
                        "a migration is copying the metadata, or a rollback is handing over the controller role, so \
                         metadata changes are paused; this broker will register and serve clients when they resume"
                    );
                }
                return Ok(Authority::ZooKeeper);
            }
            Boot::Log => return Ok(Authority::KRaft),
            Boot::Refuse(reason) => {
                return Err(ConfigError::new("process.roles", format!("must be set: {reason}")).into());
            }
            // Apache Kafka gives up here too, and nothing has started yet that could be lost.
            Boot::Wait(reason) if !followed_log && tree.is_none() && Instant::now() > deadline => {
                return Err(ConfigError::new("zookeeper.connect", reason).into());
            }
            Boot::Wait(reason) => {
                if last_reason != reason {
                    warn!(
                        node_id = config.node_id,
                        reason,
                        "waiting to determine whether the cluster metadata is in ZooKeeper or in the KRaft quorum"
                    );
                    last_reason = reason;
                }
            }
        }
        sleep(ROUND_PAUSE).await;
    }
}

/// Reads `/controller`. None while ZooKeeper does not answer, or has lost the cluster. The ZooKeeper of another cluster is an error,
/// because nothing may be written there.
async fn controller_znode(
    member: &dyn Member,
    connect: &str,
    disk: &OnDisk,
    told_of_loss: &mut bool,
) -> Result<Option<ControllerZnode>, ConfigError> {
    let refusal = |in_zookeeper| disk.refusal(connect, in_zookeeper, None);
    let asked = async { Some((member.cluster_id(None).await.ok()?, member.controller().await.ok()?)) };
    let Some((in_zookeeper, controller)) = timeout(WITNESS_TIMEOUT, asked).await.ok().flatten() else {
        return Ok(None);
    };
    let Some(in_zookeeper) = in_zookeeper else {
        if !std::mem::replace(told_of_loss, true) {
            warn!("{}", refusal(None));
        }
        return Ok(None);
    };
    if disk.cluster_id().is_some_and(|stored| stored != in_zookeeper) {
        return Err(refusal(Some(&in_zookeeper)));
    }
    Ok(Some(controller))
}

#[cfg(test)]
mod tests {
    use std::{cell::Cell, sync::Arc};

    use kedge_config::Properties;
    use kedge_log::{MetaProperties, OsFileSystem};
    use kedge_net::lines_for_test::LinesForTest;
    use kedge_zookeeper::{ZooKeeperMember, model_client::ModelCluster};

    use super::*;

    #[tokio::test]
    async fn a_dead_disk_does_not_hide_the_broker_id() {
        let dir = tempfile::tempdir().unwrap();
        let log_dirs = ["dead", "well"].map(|name| dir.path().join(name));
        std::fs::write(&log_dirs[0], "").unwrap();
        std::fs::create_dir(&log_dirs[1]).unwrap();
        MetaProperties { node_id: Some(7), ..Default::default() }.write(&OsFileSystem, &log_dirs[1]).unwrap();
        let config = KafkaConfig { log_dirs: log_dirs.to_vec(), ..KafkaConfig::for_test() };
        assert_eq!(broker_id(&config).await.unwrap(), 7);
    }

    #[tokio::test]
    async fn zookeeper_is_a_witness_only_of_its_own_cluster() {
        let dir = tempfile::tempdir().unwrap();
        let properties = MetaProperties { cluster_id: Some("ours".to_owned()), node_id: Some(1), ..Default::default() };
        properties.write(&OsFileSystem, dir.path()).unwrap();
        let config = KafkaConfig { node_id: 1, log_dirs: vec![dir.path().to_owned()], ..KafkaConfig::for_test() };
        let disk = OnDisk::read(&config).unwrap();
        let lines = LinesForTest::default();
        let _captured = lines.capture();
        let mut told = false;
        for (cluster_id, expected) in
            [(None, Some(None)), (Some("ours"), Some(Some(ControllerHolder::Nobody))), (Some("x"), None)]
        {
            let member = ZooKeeperMember::open(Arc::new(ModelCluster::new(true).connector(1)));
            if cluster_id.is_some() {
                member.cluster_id(cluster_id).await.unwrap();
            }
            for _ in 0..2 {
                let found = controller_znode(&member, "zk", &disk, &mut told).await.ok();
                assert_eq!(found.map(|znode| znode.as_ref().map(ControllerHolder::of)), expected, "{cluster_id:?}");
            }
        }
        assert_eq!(lines.text().matches("contains no cluster").count(), 1, "{}", lines.text());
    }

    /// The message must name all four keys, because the broker does not start with only three.
    #[test]
    fn a_broker_that_forgot_the_quorum_is_told_every_key_that_it_needs() {
        let tree = Some(ControllerHolder::Quorum);
        let found = switch::boot(BootEvidence {
            is_armed: false,
            followed_log: false,
            saw_finalization: false,
            tree,
            log: None,
        });
        let Boot::Wait(told) = found else { panic!("{found:?}") };
        let keys = told.split([' ', '\n']).filter_map(|word| word.trim_end_matches(',').split_once('='));
        let voters = ("controller.quorum.voters", "3001@ctl1:9093");
        let overrides: Vec<_> = keys.chain([voters]).map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        let file = "broker.id=1\nlisteners=PLAINTEXT://kafka1:9092\nzookeeper.connect=zk1:2181\nlog.dirs=/data\n";
        let config = KafkaConfig::from_properties(&Properties::parse(file).unwrap(), &overrides);
        assert!(told.contains(voters.0) && config.is_ok(), "{told}: {config:?}");
    }

    /// The tutorial sets `zookeeper.connection.timeout.ms=1000000`. Each call gives up after 30 s, but the startup must keep waiting.
    #[tokio::test(start_paused = true)]
    async fn a_start_waits_as_long_as_its_key_says_and_is_never_silent() {
        let lines = LinesForTest::default();
        let _guard = lines.capture();
        let calls = Cell::new(0);
        let never = || async {
            calls.set(calls.get() + 1);
            sleep(Duration::from_secs(30)).await;
            Err::<(), _>(MemberError::Unavailable("no session".to_owned()))
        };
        let time_limit = Duration::from_millis(1_000_000);
        let started = Instant::now();
        let causes = || async { "zk1:2181: refused".to_owned() };
        let given_up = wait_for("zk1:2181,zk2:2181", time_limit, never, causes).await;
        let expected = "ZooKeeper at zk1:2181,zk2:2181 does not answer within 1000s (zk1:2181: refused)";
        assert_eq!(given_up.unwrap_err(), expected);
        assert_eq!((started.elapsed(), calls.get()), (time_limit, 33));
        let told = lines.text();
        assert_eq!(told.lines().count(), 499, "a word every two seconds");
        assert!(told.contains("waiting for ZooKeeper at zk1:2181,zk2:2181: no answer for 2 s, giving up after 1000 s"));
        assert!(told.lines().all(|line| line.contains("zk1:2181: refused")));

        let late = || async {
            sleep(Duration::from_secs(3)).await;
            Ok(7)
        };
        assert_eq!(wait_for("zk", time_limit, late, causes).await, Ok(7));
        let bad = || async { Err::<(), _>(MemberError::Bad("/cluster/id: no JSON".to_owned())) };
        assert_eq!(wait_for("zk", time_limit, bad, causes).await.unwrap_err(), "/cluster/id: no JSON");
    }
}
