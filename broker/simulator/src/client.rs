//! A small client of the cluster, as strict as the oracle needs it: it says exactly what it was told, and knows newer leaders from older.

use std::{collections::BTreeMap, time::Duration};

use kedge_controller::Random;
use kedge_metadata_state::BrokerId;
use kedge_net::{
    client::{ClientError, NodeConnection},
    connector::SharedConnector,
};
use kedge_protocol::{
    ErrorCode, Request,
    messages::{MetadataRequest, metadata_request::MetadataRequestTopic},
};

use crate::{
    oracle::Place,
    plan::BROKERS,
    site::{PLAINTEXT_PORT, address},
};

/// How long an answer may take.
pub(crate) const TIMEOUT: Duration = Duration::from_millis(1_000);

/// A leader, and its epoch.
pub(crate) type Leader = (BrokerId, i32);

pub(crate) struct Client {
    name: String,
    connector: SharedConnector,
    pub(crate) random: Random,
    connections: BTreeMap<BrokerId, NodeConnection>,
    leaders: BTreeMap<Place, Leader>,
    /// The newest leader epoch that was heard of: metadata with an older one is late.
    epochs: BTreeMap<Place, i32>,
}

impl Client {
    pub(crate) fn new(name: String, connector: SharedConnector, random: Random) -> Client {
        Client {
            name,
            connector,
            random,
            connections: BTreeMap::new(),
            leaders: BTreeMap::new(),
            epochs: BTreeMap::new(),
        }
    }

    /// One request in a version that the broker is known to serve.
    pub(crate) async fn ask<R: Request>(
        &mut self,
        broker_id: BrokerId,
        api_version: i16,
        request: &R,
    ) -> Result<R::Response, ClientError> {
        let mut connection = match self.connections.remove(&broker_id) {
            Some(open) => open,
            None => self.connect(broker_id).await?,
        };
        let answer = connection.call(api_version, request, TIMEOUT).await?;
        // One that failed is of no more use.
        self.connections.insert(broker_id, connection);
        Ok(answer)
    }

    /// A new connection, for the caller alone.
    pub(crate) async fn connect(&self, broker_id: BrokerId) -> Result<NodeConnection, ClientError> {
        let address = address(broker_id, PLAINTEXT_PORT).to_string();
        NodeConnection::connect(&self.connector, &address, &self.name, TIMEOUT).await
    }

    pub(crate) fn any_broker(&mut self) -> BrokerId {
        self.random.one_of(&BROKERS)
    }

    /// Who leads a partition, for all that is known; asks one broker if need be.
    pub(crate) async fn leader(&mut self, place: Place) -> Option<Leader> {
        if let Some(leader) = self.leaders.get(&place) {
            return Some(*leader);
        }
        let topic = MetadataRequestTopic { name: Some(place.topic.to_owned()), ..Default::default() };
        let request = MetadataRequest { topics: Some(vec![topic].into()), ..Default::default() };
        let broker_id = self.any_broker();
        let answer = self.ask(broker_id, 9, &request).await.ok()?;
        let partitions = answer.topics.into_iter().flat_map(|topic| topic.partitions);
        let partition = partitions.into_iter().find(|partition| partition.partition_index == place.partition)?;
        let newest = self.epochs.entry(place).or_insert(-1);
        if partition.leader_id < 0 || partition.leader_epoch < *newest {
            return None;
        }
        *newest = partition.leader_epoch;
        let leader = (partition.leader_id, partition.leader_epoch);
        self.leaders.insert(place, leader);
        Some(leader)
    }

    /// The leader did not answer as one: the next request looks for another.
    pub(crate) fn forget_leader(&mut self, place: Place) {
        self.leaders.remove(&place);
    }

    /// Leader epochs begin again when a topic is created again.
    pub(crate) fn forget_epoch(&mut self, place: Place) {
        self.epochs.remove(&place);
    }

    /// A moment without news.
    pub(crate) async fn pause(&mut self, longest_ms: usize) {
        tokio::time::sleep(Duration::from_millis(1 + self.random.below(longest_ms) as u64)).await;
    }
}

/// The code that an answer has for its only partition.
pub(crate) fn code(error_code: i16) -> Result<(), ErrorCode> {
    match ErrorCode(error_code) {
        ErrorCode::NONE => Ok(()),
        refused => Err(refused),
    }
}
