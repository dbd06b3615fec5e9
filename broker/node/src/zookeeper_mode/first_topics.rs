//! Keeps clients waiting until a broker that has just started knows the cluster's topics.
//!
//! The first UpdateMetadata of a new controller lists only the brokers. A broker that served clients from then on would report every
//! topic as unknown, and librdkafka fails the records that it has queued for such a topic. Apache Kafka's controller does not say when
//! its list is complete, so the broker compares the list with ZooKeeper.

use std::{collections::BTreeSet, time::Duration};

use kedge_cluster::metadata_source::rpc::ListedTopics;
use kedge_metadata_store::MemberError;
use tokio::{sync::watch, time::timeout};
use tracing::warn;

/// Apache Kafka's controller may never list a topic, for example a new one whose replicas are all down.
const PATIENCE: Duration = Duration::from_secs(30);
/// A topic can be deleted before it is listed, so ZooKeeper is read again after this time.
const READ_INTERVAL: Duration = Duration::from_secs(1);

/// Becomes true when `loaded` has, and the controller has listed every topic that `read_names` finds in ZooKeeper.
pub(super) fn when_known<Names>(
    mut loaded: watch::Receiver<bool>,
    listed: watch::Receiver<ListedTopics>,
    read_names: impl Fn() -> Names + Send + 'static,
) -> watch::Receiver<bool>
where
    Names: Future<Output = Result<BTreeSet<String>, MemberError>> + Send,
{
    let (sender, receiver) = watch::channel(false);
    tokio::spawn(async move {
        if loaded.wait_for(|loaded| *loaded).await.is_err() {
            return;
        }
        let mut whole = listed.clone();
        let is_known = async move {
            tokio::select! {
                biased;
                _ = whole.wait_for(|it| *it == ListedTopics::All) => {}
                () = agree_with_zookeeper(listed, read_names) => {}
            }
        };
        if timeout(PATIENCE, is_known).await.is_err() {
            warn!("serving clients, although the controller may not have listed every topic that is in ZooKeeper");
        }
        sender.send_replace(true);
    });
    receiver
}

async fn agree_with_zookeeper<Names>(mut listed: watch::Receiver<ListedTopics>, read_names: impl Fn() -> Names)
where
    Names: Future<Output = Result<BTreeSet<String>, MemberError>>,
{
    loop {
        // A read that has failed proves nothing, and is repeated.
        let names = read_names().await.ok();
        let has_all = |listed: &ListedTopics| names.as_ref().is_some_and(|names| listed.includes(names));
        if timeout(READ_INTERVAL, listed.wait_for(has_all)).await.is_ok() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(names: &[&str]) -> BTreeSet<String> {
        names.iter().map(ToString::to_string).collect()
    }

    /// Whether clients are served five seconds after each of these lists, and a minute after the last. `None` is a failed read.
    async fn clients_are_served(in_zookeeper: Option<&[&str]>, lists: &[ListedTopics]) -> Vec<bool> {
        let in_zookeeper = in_zookeeper.map(names);
        let read_names =
            move || std::future::ready(in_zookeeper.clone().ok_or(MemberError::Unavailable("down".to_owned())));
        let (_is_loaded, loaded) = watch::channel(true);
        let listed = watch::Sender::new(ListedTopics::Some(names(&[])));
        let is_known = when_known(loaded, listed.subscribe(), read_names);
        let mut served = Vec::new();
        for list in lists {
            listed.send_replace(list.clone());
            tokio::time::sleep(Duration::from_secs(5)).await;
            served.push(*is_known.borrow());
        }
        tokio::time::sleep(Duration::from_secs(60)).await;
        served.push(*is_known.borrow());
        served
    }

    #[tokio::test(start_paused = true)]
    async fn clients_wait_until_the_controller_has_listed_the_topics_in_zookeeper() {
        let lists = [&[][..], &["a"], &["a", "b"]].map(|it| ListedTopics::Some(names(it)));
        assert_eq!(clients_are_served(Some(&["a", "b"]), &lists).await, [false, false, true, true]);
        assert_eq!(clients_are_served(Some(&[]), &lists[..1]).await, [true, true]);
        assert_eq!(clients_are_served(Some(&["a", "never listed"]), &lists).await, [false, false, false, true]);
    }

    #[tokio::test(start_paused = true)]
    async fn without_zookeeper_only_a_complete_list_ends_the_wait_early() {
        let lists = [ListedTopics::Some(names(&["a"])), ListedTopics::All];
        assert_eq!(clients_are_served(None, &lists).await, [false, true, true]);
    }
}
