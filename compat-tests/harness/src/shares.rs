//! Samples each broker's replicas, leaders and bytes, through Metadata and DescribeLogDirs requests.

use std::{collections::BTreeMap, time::Duration};

use kedge_protocol::messages::{DescribeLogDirsRequest, MetadataRequest, MetadataResponse};

use super::{
    background::Background,
    node_calls::ASK_TIMEOUT,
    recorder::now_ms,
    report::{Share, Shares},
    wire,
};

const METADATA_VERSION: i16 = 9;
const LOG_DIRS_VERSION: i16 = 4;
const PAUSE: Duration = Duration::from_secs(1);

/// The metadata of all topics, from the first of these addresses that responds.
pub fn all_topics(bootstrap: &str) -> Result<MetadataResponse, String> {
    let request = MetadataRequest { topics: None, ..MetadataRequest::default() };
    let answers = bootstrap.split(',').map(|address| wire::call(address, METADATA_VERSION, &request, ASK_TIMEOUT));
    answers.reduce(Result::or).ok_or("no address")?
}

/// The replicas, leaders and bytes of every live broker.
pub fn shares(bootstrap: &str) -> Result<Shares, String> {
    let answer = all_topics(bootstrap)?;
    let mut brokers: BTreeMap<i32, Share> = BTreeMap::new();
    for broker in &answer.brokers {
        let address = format!("{}:{}", broker.host, broker.port);
        let request = DescribeLogDirsRequest { topics: None };
        // A broker that has just died is still in the metadata.
        if let Ok(directories) = wire::call(&address, LOG_DIRS_VERSION, &request, ASK_TIMEOUT) {
            let topics = directories.results.iter().flat_map(|directory| &directory.topics);
            let bytes =
                topics.flat_map(|topic| &topic.partitions).map(|partition| partition.partition_size as u64).sum();
            brokers.insert(broker.node_id, Share { bytes, ..Share::default() });
        }
    }
    for partition in answer.topics.iter().flat_map(|topic| &topic.partitions) {
        for replica in &partition.replica_nodes {
            if let Some(share) = brokers.get_mut(replica) {
                share.replicas += 1;
                share.leaders += u64::from(partition.leader_id == *replica);
            }
        }
    }
    Ok(Shares { at_ms: now_ms(), brokers })
}

/// Calls [`shares`] once a second.
pub struct SharesWatch(Background<Vec<Shares>>);

impl SharesWatch {
    /// At least one broker of `bootstrap` must be alive at all times.
    pub fn begin(bootstrap: &str) -> SharesWatch {
        let bootstrap = bootstrap.to_owned();
        SharesWatch(Background::repeat(PAUSE, Vec::new(), move |seen| seen.extend(shares(&bootstrap))))
    }

    /// Stops, and returns all samples.
    pub fn end(self) -> Vec<Shares> {
        self.0.stop()
    }
}
