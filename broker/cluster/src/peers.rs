//! Finds out which Apache Kafka the other brokers of a ZooKeeper cluster are, and which one this broker has replaced, and writes it down:
//! the [oldest peer version](kedge_metadata_state::oldest_peer_version) follows from that.

use std::{collections::BTreeMap, ops::RangeInclusive, path::PathBuf, sync::Arc, time::Duration};

use futures_util::future::join_all;
use kedge_files::{Checksum, Copies, names};
use kedge_log::LogManager;
use kedge_metadata_state::{
    Authority, BrokerId, Record,
    image::{BrokerRegistration, ConfigResourceType},
    oldest_peer_version::{self, APACHE_RELEASE, Release},
    records::{ConfigRecord, MetadataRecord},
};
use kedge_metadata_store::{Member, Outcome, Unit};
use kedge_net::{
    blocking::may_block,
    client::{ClientError, NodeConnection},
    clock::SharedClock,
    connector::SharedConnector,
    node_api,
};
use kedge_protocol::ApiKey;
use kedge_replica::{ImageCell, Published};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};
use tracing::{debug, error, info, warn};

use crate::metadata_source::rpc::RpcInlet;

/// How long a broker may take to say who it is. Clients wait for the first round.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Before what has failed is tried again.
const PAUSE: Duration = Duration::from_secs(1);

/// In each log directory, from the first start on what an old broker has left until ZooKeeper has the note: opening the logs wipes the traces.
const FILE: Copies = Copies { name: names::PREDECESSOR, checksum: Checksum::BlankLine };

/// The Apache Kafka of before 3.7 that has had the log directories last.
#[derive(Clone, Debug)]
pub struct Predecessor {
    /// What it can have been, by what it left there.
    releases: RangeInclusive<Release>,
    log_dirs: Vec<PathBuf>,
}

impl Predecessor {
    /// None for Kedge, a new broker, and 3.7 or later.
    pub fn find(logs: &LogManager) -> Option<Predecessor> {
        let dirs = logs.dirs();
        let log_dirs: Vec<PathBuf> = dirs.iter().map(|dir| dir.path.clone()).collect();
        let found = FILE.read(&log_dirs, |text| text.parse::<Release>().ok());
        let has_damage = !found.damaged.is_empty();
        let mut identities = dirs.into_iter().filter_map(|dir| dir.meta_properties);
        let has_topic_ids = || logs.partitions().iter().any(|(_, log)| log.topic_id().is_some());
        let oldest = match found.contents().min() {
            Some(oldest) => oldest,
            // Too old a version only withholds features. Too new a one lets this broker write what the others cannot read.
            None if has_damage => Release::OLDEST,
            None if identities.any(|identity| identity.cluster_id.is_none()) => Release::OLDEST,
            None if !logs.was_left_by_old_kafka() => return None,
            None if has_topic_ids() => Release::TOPIC_IDS,
            None => Release(2, 4),
        };
        FILE.write(&log_dirs, &oldest.to_string());
        let newest = if oldest == Release::OLDEST { Release(2, 3) } else { Release(3, 6) };
        Some(Predecessor { releases: oldest..=newest, log_dirs })
    }

    /// A file that stays is found again, and tells nothing new.
    fn forget(self) {
        may_block(|| FILE.remove(&self.log_dirs));
    }
}

/// What the detection needs of the broker.
pub struct Peers {
    pub broker_id: BrokerId,
    pub predecessor: Option<Predecessor>,
    pub image: Arc<ImageCell>,
    pub member: Arc<dyn Member>,
    pub inlet: RpcInlet,
    pub connector: SharedConnector,
    /// `inter.broker.listener.name`.
    pub listener_name: String,
    pub clock: SharedClock,
}

impl Peers {
    /// Asks each broker that registers while ZooKeeper is authoritative. `is_ready` is set when the metadata is
    /// `loaded` and the oldest peer version is in force.
    pub async fn run(mut self, mut loaded: watch::Receiver<bool>, is_ready: watch::Sender<bool>) {
        let _ = loaded.wait_for(|loaded| *loaded).await;
        while self.image.load().image.dialect.authority == Authority::ZooKeeper && !self.read_notes().await {
            sleep(PAUSE).await;
        }
        // Guessed again until every other broker has answered.
        let mut guessed = self.predecessor.as_ref().map(|it| (self.broker_id, it.releases.clone()));
        guessed
            .take_if(|(own_id, _)| oldest_peer_version::noted(&self.image.load().image).any(|(id, _)| id == *own_id));
        let mut images = self.image.subscribe();
        let mut answered: BTreeMap<BrokerId, Arc<BrokerRegistration>> = BTreeMap::new();
        let mut unwritten: BTreeMap<BrokerId, Release> = BTreeMap::new();
        loop {
            let image = images.borrow_and_update().image.clone();
            let brokers = &image.cluster.brokers;
            answered.retain(|broker_id, known| brokers.get(broker_id).is_some_and(|now| Arc::ptr_eq(now, known)));
            let is_due = |broker: &&Arc<BrokerRegistration>| {
                image.dialect.authority == Authority::ZooKeeper
                    && broker.broker_id != self.broker_id
                    && !answered.contains_key(&broker.broker_id)
            };
            let due: Vec<&Arc<BrokerRegistration>> = brokers.values().filter(is_due).collect();
            let (mut found, mut is_complete) = (BTreeMap::new(), true);
            for (broker, release) in due.iter().zip(join_all(due.iter().map(|broker| self.ask(broker))).await) {
                match release {
                    Ok(release) => {
                        found.extend(release.map(|release| (broker.broker_id, release)));
                        answered.insert(broker.broker_id, Arc::clone(broker));
                    }
                    Err(problem) => {
                        debug!(
                            broker.broker_id, %problem,
                            "[PeerVersion] cannot determine the Kafka version of a broker"
                        );
                        is_complete = false;
                    }
                }
            }
            let noted = oldest_peer_version::noted(&self.image.load().image).collect();
            let mut news = news(&noted, found, guessed.clone());
            self.inlet.records(records(&news)).await;
            is_ready.send_replace(true);
            if !is_complete {
                news.remove(&self.broker_id);
            }
            guessed.take_if(|_| is_complete);
            unwritten.extend(news);
            if !unwritten.is_empty() && self.write(&unwritten).await {
                unwritten.clear();
            }
            if let Some(predecessor) = self.predecessor.take_if(|_| guessed.is_none() && unwritten.is_empty()) {
                predecessor.forget();
            }
            let differs = |now: &Published| {
                now.image.cluster.brokers != *brokers || now.image.dialect.authority != image.dialect.authority
            };
            let pause = if is_complete && unwritten.is_empty() { Duration::MAX } else { PAUSE };
            let _ = timeout(pause, images.wait_for(differs)).await.map(drop);
        }
    }

    /// What others have written down; the notices that bring all configs may take long.
    async fn read_notes(&self) -> bool {
        let read = self.member.broker_configs().await;
        let Ok(mut notes) =
            read.inspect_err(|error| warn!(%error, "[PeerVersion] cannot read the broker configs from ZooKeeper yet"))
        else {
            return false;
        };
        notes.retain(
            |record| matches!(record, Record::Metadata(MetadataRecord::Config(it)) if it.name == APACHE_RELEASE),
        );
        self.inlet.records(notes).await;
        true
    }

    /// None for a Kedge.
    async fn ask(&self, broker: &BrokerRegistration) -> Result<Option<Release>, ClientError> {
        let Some(endpoint) = broker.listener(&self.listener_name) else { return Ok(None) };
        let asked = async {
            let opened = NodeConnection::connect(&self.connector, &endpoint.address(), "kedge", TIMEOUT).await?;
            node_api::served(&mut opened.meant_for(broker.broker_id), TIMEOUT).await
        };
        let served = timeout(TIMEOUT, asked).await.map_err(|_| ClientError::TimedOut(TIMEOUT))??;
        let serves = |key: ApiKey, version| served.iter().any(|api| api.api_key == key.0 && api.max_version >= version);
        let release = Release::of_broker(serves);
        if release < Release::OLDEST {
            error!(
                broker.broker_id,
                "[PeerVersion] a broker is older than Apache Kafka {}; Kedge cannot run in the same cluster with it",
                Release::OLDEST
            );
        }
        Ok((!serves(ApiKey::KEDGE_NODE, 0)).then_some(release))
    }

    async fn write(&self, releases: &BTreeMap<BrokerId, Release>) -> bool {
        let written = self.member.write(vec![Unit { records: records(releases), at: self.clock.now_ms() }]).await;
        let is_written = matches!(written.as_deref(), Ok([Outcome::Committed(_)]));
        for (broker_id, release) in releases.iter().filter(|_| is_written) {
            info!(
                "[PeerVersion] broker {broker_id} runs or ran Apache Kafka {release}; recorded in its \
                 {APACHE_RELEASE} config"
            );
        }
        is_written
    }
}

/// What has to be written down of the Apache brokers that were `found`, and of this broker's predecessor.
fn news(
    noted: &BTreeMap<BrokerId, Release>,
    mut found: BTreeMap<BrokerId, Release>,
    predecessor: Option<(BrokerId, RangeInclusive<Release>)>,
) -> BTreeMap<BrokerId, Release> {
    let guess = predecessor.map(|(own_id, releases)| {
        let others = found.iter().chain(noted).filter(|(id, _)| **id != own_id);
        (own_id, guess_release(&releases, others.map(|(_, release)| *release)))
    });
    found.retain(|broker_id, release| *release != noted.get(broker_id).copied().unwrap_or(Release::CURRENT));
    found.extend(guess);
    found
}

/// Which of the `possible` releases this broker has replaced: the oldest of them that another broker runs, or else the
/// oldest of all. A guess that is too old only withholds features, while one that is too new lets this broker write
/// data that its predecessor cannot read.
fn guess_release(possible: &RangeInclusive<Release>, others: impl Iterator<Item = Release>) -> Release {
    others.filter(|release| possible.contains(release)).min().unwrap_or(*possible.start())
}

fn records(releases: &BTreeMap<BrokerId, Release>) -> Vec<Record> {
    let record = |(broker_id, release): (&BrokerId, &Release)| ConfigRecord {
        resource_type: ConfigResourceType::Broker as i8,
        resource_name: broker_id.to_string(),
        name: APACHE_RELEASE.to_owned(),
        value: (*release < Release::CURRENT).then(|| release.to_string()),
    };
    releases.iter().map(record).map(|record| MetadataRecord::Config(record).into()).collect()
}

#[cfg(test)]
mod tests {
    use kedge_log::{LogManagerConfig, ManualClock};
    use kedge_net::random::random_uuid;

    use super::*;

    #[test]
    fn a_predecessor_is_remembered_until_it_is_written_down() {
        let dir = tempfile::tempdir().unwrap();
        let left_by = |identity: &str| {
            std::fs::write(dir.path().join("meta.properties"), format!("version=0\nbroker.id=1\n{identity}")).unwrap();
            let (config, clock) = (LogManagerConfig::new(vec![dir.path().to_owned()]), Arc::new(ManualClock::new(0)));
            let opened = LogManager::open(config, Arc::new(kedge_files::OsFileSystem), clock, Box::new(random_uuid));
            Predecessor::find(&opened.unwrap().0)
        };
        let (before_2_4, as_kedge_leaves_it) = (Release::OLDEST..=Release(2, 3), "cluster.id=MkU3OEVBNTcwNTJENDM2Qg");
        assert_eq!(left_by("").unwrap().releases, before_2_4);
        let again = left_by(as_kedge_leaves_it).unwrap();
        assert_eq!(again.releases, before_2_4);
        again.forget();
        assert!(left_by(as_kedge_leaves_it).is_none());

        // Earlier releases wrote no checksum, and parse the whole file.
        let file = dir.path().join(FILE.name);
        std::fs::write(&file, "2.4").unwrap();
        assert_eq!(left_by(as_kedge_leaves_it).unwrap().releases, Release(2, 4)..=Release(3, 6));
        let written = std::fs::read_to_string(&file).unwrap();
        assert_eq!(written.parse(), Ok(Release(2, 4)));

        std::fs::write(&file, written.replace("2.4", "3.4")).unwrap();
        assert_eq!(left_by(as_kedge_leaves_it).unwrap().releases, before_2_4);
    }

    #[test]
    fn what_is_news() {
        let (v2_0, v2_8, current) = (Release(2, 0), Release(2, 8), Release::CURRENT);
        let check = |noted: &[(BrokerId, Release)],
                     found: &[(BrokerId, Release)],
                     is_heir: bool,
                     wanted: &[(BrokerId, Release)]| {
            let [noted, found, wanted] =
                [noted, found, wanted].map(|list| list.iter().copied().collect::<BTreeMap<_, _>>());
            assert_eq!(news(&noted, found, is_heir.then_some((1, Release::OLDEST..=Release(2, 3)))), wanted);
        };
        check(&[], &[(2, current)], false, &[]);
        check(&[(2, v2_0), (3, v2_0)], &[(2, v2_0), (3, current)], false, &[(3, current)]);
        check(&[], &[(2, v2_0)], true, &[(1, v2_0), (2, v2_0)]);
        check(&[(2, v2_8)], &[], true, &[(1, Release::OLDEST)]);
        check(&[(1, Release::OLDEST)], &[(2, v2_0)], true, &[(1, v2_0), (2, v2_0)]);
    }
}
