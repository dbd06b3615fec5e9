//! The content of `/ui` and `/v1/status`. The node asks the cluster as `kedge status` does, with its own credentials.
//!
//! The admin port has no authentication, so requests must not multiply the load on the cluster. One task asks, only while somebody wants
//! the result, and all viewers share that result for two seconds.

use std::{sync::Arc, time::Duration};

use kedge_collector::Target;
use kedge_health::status::Status;
use kedge_net::{blocking::may_block_in_each_step, clock::SharedClock};
use kedge_report::dashboard::{Contact, Dashboard};
use tokio::{
    sync::{Notify, watch},
    time::sleep,
};

use crate::admin_http::{LivePage, Views};

/// How long a result is served. It is also the shortest pause between two rounds.
const LIFETIME: Duration = Duration::from_secs(2);

/// Starts the task, which ends when the page is dropped. `target` has the nodes that this one knows at the moment.
pub(super) fn start(
    dashboard: Dashboard,
    target: impl Fn() -> Target + Send + 'static,
    clock: SharedClock,
) -> LivePage {
    let ask = move || {
        let (target, clock) = (target(), clock.clone());
        // Heartbeats share these threads, and a round goes over all partitions.
        may_block_in_each_step(async move { kedge_collector::status(&target, kedge_collector::TIMEOUT, &*clock).await })
    };
    share(dashboard, ask)
}

fn share<F: Future<Output = Status> + Send>(
    mut dashboard: Dashboard,
    ask: impl Fn() -> F + Send + 'static,
) -> LivePage {
    let (sender, content) = watch::channel(None);
    let wanted = Arc::new(Notify::new());
    let page = LivePage { content, wanted: wanted.clone() };
    tokio::spawn(async move {
        loop {
            tokio::select! {
                () = wanted.notified() => {}
                () = sender.closed() => return,
            }
            let status = ask().await;
            sender.send_replace(Some(render(&mut dashboard, status)));
            sleep(LIFETIME).await;
            sender.send_replace(None);
        }
    });
    page
}

fn render(dashboard: &mut Dashboard, mut status: Status) -> Views {
    dashboard.contact = match status.migration_status.take().filter(|it| it.is_active) {
        Some(migration) => {
            dashboard.status = Some((status.checked_at_ms, *migration));
            Contact::Answered
        }
        None => match &status.quorum {
            None if status.mode.is_some() => Contact::NoQuorum,
            // Apache Kafka leads it, and knows nothing of Kedge's migration.
            Some(quorum) if quorum.leader.is_some() && status.handover.is_some() => {
                dashboard.status = None;
                Contact::Failed
            }
            _ => Contact::Failed,
        },
    };
    if !dashboard.shows_names {
        status.hide_names();
    }
    Views { html: dashboard.page(&kedge_health::page::part(&status)).into(), json: status.to_json().into() }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use futures_util::future::join_all;
    use kedge_health::facts::Facts;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn viewers_share_one_round_and_without_them_there_is_none() {
        let rounds = Arc::new(AtomicUsize::new(0));
        let counted = rounds.clone();
        let page = share(Dashboard::default(), move || {
            counted.fetch_add(1, Ordering::Relaxed);
            async { Status::of(&Facts::default()) }
        });
        sleep(LIFETIME * 10).await;
        assert_eq!(rounds.load(Ordering::Relaxed), 0);
        // 100 viewers, each of which asks 100 times in ten lifetimes.
        for _ in 0..100 {
            assert!(join_all((0..100).map(|_| page.current())).await.iter().all(Option::is_some));
            sleep(LIFETIME / 10).await;
        }
        sleep(LIFETIME * 100).await;
        let count = rounds.load(Ordering::Relaxed);
        assert!((9..=12).contains(&count), "{count}");
    }
}
