//! The content of `/ui`. A node that is not the active controller fetches the status from it, with the node's own credentials.
//!
//! The admin port has no authentication, so requests for the page must not multiply the load on the controller. One task fetches the
//! status, only while the page is being viewed, and all viewers share the result.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use kedge_migration::node_api::{MigrationStatus, NodeReply, NodeRequest};
use kedge_net::{clock::SharedClock, connector::SharedConnector, node_api};
use kedge_report::dashboard::{Contact, Dashboard};
use tokio::{
    sync::{Notify, watch},
    time::{sleep, timeout},
};

use crate::{
    admin_http::LivePage,
    quorum::voters::KnownControllers,
    roles::controller::{CurrentController, current},
};

/// The shortest time between two updates.
const UPDATE_PAUSE: Duration = Duration::from_millis(500);
/// How long the search for the active controller may take. The page's script waits for longer.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(3);

/// Starts the task, which ends when the page is dropped.
pub(super) fn start(
    mut dashboard: Dashboard,
    own: CurrentController,
    known: KnownControllers,
    clock: SharedClock,
) -> LivePage {
    let (sender, content) = watch::channel(Bytes::new());
    let wanted = Arc::new(Notify::new());
    let page = LivePage { content, wanted: wanted.clone() };
    tokio::spawn(async move {
        loop {
            tokio::select! {
                () = wanted.notified() => {}
                () = sender.closed() => return,
            }
            dashboard.contact = match find_status(&own, &known).await {
                Ok(status) => {
                    dashboard.status = Some((clock.now_ms(), status));
                    Contact::Answered
                }
                Err(contact) => contact,
            };
            sender.send_replace(dashboard.page().into());
            sleep(UPDATE_PAUSE).await;
        }
    });
    page
}

async fn find_status(own: &CurrentController, known: &KnownControllers) -> Result<MigrationStatus, Contact> {
    if let Some(status) = current(own).map(|parts| parts.answering.status()).filter(|status| status.is_active) {
        return Ok(status);
    }
    let (addresses, connector) = known();
    if addresses.is_empty() {
        return Err(Contact::NoQuorum);
    }
    let mut problems = Vec::new();
    let found = timeout(SEARCH_TIMEOUT, ask_all(&connector, addresses, &mut problems)).await;
    found.ok().flatten().ok_or(Contact::Failed(problems))
}

/// Asks these controllers at once, and also the leader that they name, which a dynamic quorum may have added.
async fn ask_all(
    connector: &SharedConnector,
    mut addresses: Vec<String>,
    problems: &mut Vec<String>,
) -> Option<MigrationStatus> {
    let ask = |address: String| async move {
        node_api::call::<_, NodeReply>(connector, &address, &NodeRequest::Status, SEARCH_TIMEOUT).await
    };
    let mut answers: FuturesUnordered<_> = addresses.iter().cloned().map(ask).collect();
    while let Some(answer) = answers.next().await {
        match answer {
            Ok(NodeReply::Status(status)) if status.is_active => return Some(*status),
            Ok(NodeReply::Status(status)) => {
                if let Some((_, leader)) = status.leader.filter(|(_, leader)| !addresses.contains(leader)) {
                    addresses.push(leader.clone());
                    answers.push(ask(leader));
                }
            }
            Ok(NodeReply::Refused { problems: refusals }) => {
                problems.extend(refusals.into_iter().flat_map(|refusal| refusal.places));
            }
            Ok(_) => {}
            Err(error) => problems.push(error.to_string()),
        }
    }
    None
}
