//! Detects that another node's process has exited, without waiting for its session to expire
//! (`docs/decisions/fast-failover.md`). Begin with [`watch`].
//!
//! The detector keeps one idle connection to each node. If that connection closes and new connections are *refused*,
//! the host is up but the process is not running.
//!
//! Three cases are not treated as a crash and are left to sessions and heartbeats: a node does not respond, a node that
//! was never reached refuses connections, or all nodes refuse connections at once.

use std::{collections::BTreeMap, io, time::Duration};

use kedge_controller::{Decision, brokers};
use kedge_metadata_state::{BrokerId, Image, image::Endpoint};
use kedge_net::connector::{Opened, SharedConnector};
use tokio::{
    io::AsyncReadExt,
    sync::watch::Receiver,
    task::{AbortHandle, JoinSet},
    time::{Instant, sleep, timeout},
};
use tracing::info;

use crate::runtime::{ControllerHandle, SoftState};

/// Refusals in a row that are believed, and the pause before each.
const REFUSALS: u32 = 3;
const REFUSAL_PAUSE: Duration = Duration::from_millis(50);
/// Pause between two tries to reach a node.
const PAUSE: Duration = Duration::from_secs(1);
/// The longest pause for a node that does not let this one in: each try is a line in its log.
const PAUSE_MAX: Duration = Duration::from_secs(300);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// A node that is watched.
#[derive(Clone, Debug)]
pub struct Watched {
    /// Its id.
    pub node_id: BrokerId,
    address: String,
    connector: SharedConnector,
    /// All who are watched.
    all: Receiver<BTreeMap<BrokerId, String>>,
}

/// Where the brokers that serve listen for their kind, but for this node's own. Without a listener's name there are no keys either, and
/// only plain ones are of use.
pub fn other_brokers(image: &Image, own_id: BrokerId, listener_name: &str) -> BTreeMap<BrokerId, String> {
    const PLAINTEXT: i16 = 0;
    let others = image.cluster.brokers.values().filter(|broker| broker.broker_id != own_id && !broker.fenced);
    let lets_in = |it: &&Endpoint| {
        it.listener_name == listener_name || (listener_name.is_empty() && it.security_protocol == PLAINTEXT)
    };
    others.filter_map(|broker| Some((broker.broker_id, broker.listeners.iter().find(lets_in)?.address()))).collect()
}

/// Calls `ended` whenever the process of a node in `all` exits. Returns when the sender of `all` is dropped.
pub async fn watch<F: Future<Output = ()> + Send>(
    connector: SharedConnector,
    mut all: Receiver<BTreeMap<BrokerId, String>>,
    ended: impl Fn(Watched) -> F + Clone + Send + 'static,
) {
    let mut tasks = JoinSet::new();
    let mut watched: BTreeMap<(BrokerId, String), AbortHandle> = BTreeMap::new();
    loop {
        let nodes = all.borrow_and_update().clone();
        watched.retain(|(node_id, address), task| {
            let stays = nodes.get(node_id) == Some(address);
            if !stays {
                task.abort();
            }
            stays
        });
        while tasks.try_join_next().is_some() {}
        for (node_id, address) in nodes {
            watched.entry((node_id, address.clone())).or_insert_with(|| {
                let (node, ended) =
                    (Watched { node_id, address, connector: connector.clone(), all: all.clone() }, ended.clone());
                tasks.spawn(async move {
                    loop {
                        node.until_ended().await;
                        if !node.is_shut_out().await {
                            ended(node.clone()).await;
                        }
                    }
                })
            });
        }
        if all.changed().await.is_err() {
            return;
        }
    }
}

impl Watched {
    async fn connect(&self) -> io::Result<Opened> {
        timeout(CONNECT_TIMEOUT, self.connector.connect(&self.address)).await?
    }

    /// There are others, and all of them refuse too: a firewall in front of this node is more likely than the end of all.
    async fn is_shut_out(&self) -> bool {
        let mut others = self.all.borrow().clone();
        others.remove(&self.node_id);
        for address in others.values() {
            let connected = timeout(PAUSE, self.connector.connect(address)).await;
            if !matches!(connected, Ok(Err(error)) if is_refusal(&error)) {
                return false;
            }
        }
        !others.is_empty()
    }

    async fn until_ended(&self) {
        let (mut was_reached, mut refusals, mut pause) = (false, 0, Duration::ZERO);
        loop {
            let began = Instant::now();
            match self.connect().await {
                Ok(mut opened) => {
                    (was_reached, refusals) = (true, 0);
                    // Nothing was asked, so whatever comes is the end.
                    drop(opened.stream.read(&mut [0]).await);
                }
                Err(error) if is_refusal(&error) => {
                    refusals += u32::from(was_reached);
                    if refusals == REFUSALS {
                        return;
                    }
                    sleep(if was_reached { REFUSAL_PAUSE } else { PAUSE }).await;
                    continue;
                }
                Err(_) => refusals = 0,
            }
            // Doubled, since a process that dies may still take a connection or two.
            pause = if began.elapsed() > CONNECT_TIMEOUT * 2 {
                REFUSAL_PAUSE
            } else {
                (pause * 2).clamp(REFUSAL_PAUSE, PAUSE_MAX)
            };
            sleep(pause).await;
        }
    }

    /// Removes the broker from the cluster if this node is or becomes the active controller within `time_limit`, and
    /// the broker still refuses connections then.
    /// `meanwhile` is done after each refusal while it is not the active controller.
    pub async fn report<F: Future<Output = ()>>(
        &self,
        controller: &ControllerHandle,
        time_limit: Duration,
        meanwhile: impl Fn() -> F,
    ) {
        let (broker_id, until) = (self.node_id, Instant::now() + time_limit);
        let presumed_dead_ms = i64::try_from(time_limit.as_millis() * 2).unwrap_or(i64::MAX);
        while Instant::now() < until {
            // The epoch first: a broker listens before it is unfenced, so the refusal is not that of a later process.
            let known = controller.decide_membership(move |context, _| {
                let unfenced = context.image.cluster.brokers.get(&broker_id).filter(|broker| !broker.fenced);
                Decision::unchanged(unfenced.map(|broker| broker.broker_epoch))
            });
            let known = known.await;
            if !self.connect().await.is_err_and(|error| is_refusal(&error)) {
                return;
            }
            let left = match known {
                Ok(None) => return,
                Ok(Some(broker_epoch)) => {
                    let address = self.address.clone();
                    let ended = controller.decide_membership(move |context, soft| {
                        let (broker, SoftState { liveness, presumed_dead, .. }) = ((broker_id, broker_epoch), soft);
                        let decision =
                            brokers::process_ended(context, liveness, presumed_dead, broker, presumed_dead_ms);
                        // Here, since nobody watches a broker that has left, and so nobody hears the answer.
                        if decision.response {
                            info!(
                                broker_id,
                                address, "[Controller] a broker refuses connections; treating it as crashed"
                            );
                        }
                        decision
                    });
                    ended.await
                }
                Err(error) => Err(error),
            };
            if left.is_ok() {
                return;
            }
            meanwhile().await;
            sleep(REFUSAL_PAUSE).await;
            drop(timeout(PAUSE, controller.until_active()).await);
        }
    }
}

fn is_refusal(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::ConnectionRefused
}

#[cfg(test)]
mod tests {
    use std::{
        net::{IpAddr, Ipv4Addr},
        sync::{
            Arc,
            atomic::{AtomicU32, Ordering},
        },
    };

    use kedge_net::{
        connector::memory::MemoryNetwork,
        dispatch::ApiTable,
        listener::{self, ListenerShared, RunningListener},
    };
    use tokio::sync::watch::Sender;

    use super::*;

    const NEAR: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));
    const FAR: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 2));
    const OTHER: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 3));
    /// Several times as long as a listener keeps an idle connection.
    const HOUR: Duration = Duration::from_secs(3_600);

    fn start(network: &MemoryNetwork, node: IpAddr) -> RunningListener {
        let shared = ListenerShared::for_test("L", ApiTable::new());
        listener::start(network.listen((node, 9092).into()).unwrap(), shared).unwrap()
    }

    fn named(nodes: &[IpAddr]) -> BTreeMap<BrokerId, String> {
        (2..).zip(nodes).map(|(node_id, node)| (node_id, format!("{node}:9092"))).collect()
    }

    /// A network, how many ends were told, and who is watched.
    fn watching(nodes: &[IpAddr]) -> (MemoryNetwork, Arc<AtomicU32>, Sender<BTreeMap<BrokerId, String>>) {
        let (network, ends) = (MemoryNetwork::new(|| Duration::from_millis(1)), Arc::new(AtomicU32::new(0)));
        let counted = ends.clone();
        let ended = move |_| {
            counted.fetch_add(1, Ordering::Relaxed);
            std::future::ready(())
        };
        let all = Sender::new(named(nodes));
        tokio::spawn(watch(network.connector(NEAR), all.subscribe(), ended));
        (network, ends, all)
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_that_ends_a_moment_after_it_came_is_seen_to() {
        let (network, ends, all) = watching(&[]);
        sleep(REFUSAL_PAUSE).await;
        let _listener = start(&network, FAR);
        all.send_replace(named(&[FAR]));
        sleep(REFUSAL_PAUSE).await;
        network.close(FAR);
        sleep(HOUR).await;
        assert_eq!(ends.load(Ordering::Relaxed), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_that_all_others_refuse_believes_none_of_it() {
        for (closed, told) in [(&[FAR][..], 1), (&[FAR, OTHER], 0)] {
            let (network, ends, _all) = watching(&[FAR, OTHER]);
            let _listeners = [FAR, OTHER].map(|node| start(&network, node));
            sleep(PAUSE).await;
            closed.iter().for_each(|node| network.close(*node));
            sleep(HOUR).await;
            assert_eq!(ends.load(Ordering::Relaxed), told);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_end_is_told_once_and_nothing_else_is_taken_for_one() {
        let (network, ends, _all) = watching(&[FAR]);
        let ends_after = async |time| {
            sleep(time).await;
            ends.swap(0, Ordering::Relaxed)
        };
        assert_eq!(ends_after(HOUR).await, 0, "it was never reached: a firewall refuses, too");
        for _ in 0..2 {
            let _listener = start(&network, FAR);
            assert_eq!(ends_after(HOUR).await, 0, "it closes idle connections");
            network.cut(NEAR, FAR);
            assert_eq!(ends_after(Duration::from_secs(60)).await, 0, "it hangs");
            network.mend(NEAR, FAR);
            assert_eq!(ends_after(Duration::from_secs(100)).await, 0);
            network.close(FAR);
            assert_eq!(ends_after(Duration::from_millis(300)).await, 1);
            assert_eq!(ends_after(HOUR).await, 0);
        }
    }
}
