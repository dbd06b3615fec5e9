//! A stream of small metadata changes, each of which can be looked up afterwards: a quota for a new client ID.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use kedge_protocol::messages::{
    AlterClientQuotasRequest, DescribeClientQuotasRequest, MetadataRequest,
    alter_client_quotas_request::{EntityData, EntryData, OpData},
};

use super::{SOON, background::Background, wait_for, wire};

const PAUSE: Duration = Duration::from_millis(50);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The changes that are acknowledged before a watch counts as started, and before it stops.
const SETTLING_CHANGES: usize = 10;

/// Makes client IDs unique in this process.
static NEXT_NUMBER: AtomicUsize = AtomicUsize::new(0);

/// Changes the metadata through the first broker, until it is stopped. No broker may restart meanwhile.
pub struct MetadataWatch {
    acknowledged: Arc<AtomicUsize>,
    changing: Background<Watched>,
}

/// What a [`MetadataWatch`] saw.
#[derive(Debug, Default)]
pub struct Watched {
    /// The longest time between two acknowledgements. It includes a pause of 50 ms.
    pub longest_gap: Duration,
    /// The client IDs whose quota was acknowledged.
    pub client_ids: BTreeSet<String>,
    /// The brokers that a Metadata response has left out, which it does for fenced ones.
    pub fenced_brokers: BTreeSet<i32>,
}

fn set_quota(address: &str, client_id: &str) -> bool {
    let entity = EntityData { entity_type: "client-id".to_owned(), entity_name: Some(client_id.to_owned()) };
    let quota = OpData { key: "producer_byte_rate".to_owned(), value: 1e9, remove: false };
    let request = AlterClientQuotasRequest {
        entries: vec![EntryData { entity: vec![entity], ops: vec![quota] }],
        validate_only: false,
    };
    wire::call(address, 0, &request, REQUEST_TIMEOUT).is_ok_and(|response| response.entries[0].error_code == 0)
}

fn listed_brokers(address: &str) -> BTreeSet<i32> {
    let request = MetadataRequest { topics: Some(Vec::new().into()), ..Default::default() };
    wire::call(address, 1, &request, SOON).unwrap().brokers.iter().map(|broker| broker.node_id).collect()
}

impl MetadataWatch {
    pub fn start(bootstrap: &str) -> MetadataWatch {
        let address = bootstrap.split(',').next().unwrap().to_owned();
        let n_brokers = bootstrap.split(',').count();
        let brokers = wait_for("all brokers", || Some(listed_brokers(&address)).filter(|it| it.len() == n_brokers));
        let acknowledged = Arc::new(AtomicUsize::new(0));
        let count = acknowledged.clone();
        let mut acknowledged_at = Instant::now();
        let changing = Background::repeat(PAUSE, Watched::default(), move |watched| {
            let client_id = format!("watch-{}", NEXT_NUMBER.fetch_add(1, Ordering::Relaxed));
            if set_quota(&address, &client_id) {
                if count.fetch_add(1, Ordering::Relaxed) >= SETTLING_CHANGES {
                    watched.longest_gap = watched.longest_gap.max(acknowledged_at.elapsed());
                }
                acknowledged_at = Instant::now();
                watched.client_ids.insert(client_id);
            }
            watched.fenced_brokers.extend(brokers.difference(&listed_brokers(&address)));
        });
        let watch = MetadataWatch { acknowledged, changing };
        watch.settle();
        watch
    }

    fn settle(&self) {
        let wanted = self.acknowledged.load(Ordering::Relaxed) + SETTLING_CHANGES;
        wait_for("acknowledged metadata changes", || self.acknowledged.load(Ordering::Relaxed) >= wanted);
    }

    /// Waits until changes are acknowledged again, and stops.
    pub fn stop(self) -> Watched {
        self.settle();
        self.changing.stop()
    }
}

impl Watched {
    /// Waits until every broker has every acknowledged change.
    pub fn assert_nothing_is_lost(&self, bootstrap: &str) {
        for address in bootstrap.split(',') {
            wait_for(format!("every acknowledged quota on {address}"), || {
                let response = wire::call(address, 0, &DescribeClientQuotasRequest::default(), SOON)?;
                let entities = response.entries.into_iter().flatten().flat_map(|entry| entry.entity);
                let known: BTreeSet<String> = entities.filter_map(|entity| entity.entity_name).collect();
                self.client_ids.difference(&known).next().map_or(Ok(()), |lost| Err(format!("{lost} is missing")))
            });
        }
    }
}
