//! Keeps a session alive over one connection after another, until the servers say that it has expired.
//!
//! Only they can know that: an ensemble that was down for an hour gives every session its whole timeout again. The
//! watches are set again on each new connection. A change in between is found by comparing the znode's Stat, and is
//! reported.

use std::{collections::BTreeMap, sync::Arc};

use futures_util::{FutureExt as _, StreamExt as _, future::BoxFuture, stream::FuturesUnordered};
use tokio::sync::{mpsc, watch};
use zookeeper_client::{Client, Error, OneshotWatcher, SessionInfo, SessionState};

use super::{
    Ensemble, IN_FLIGHT_MAX,
    connection::{Connection, Server},
};
use crate::zk::ZkEvent;

/// A session, as those who ask through it see it.
pub(super) enum Link {
    /// Connected, for the n-th time.
    Up(Client, u64, Arc<Server>),
    /// Between two connections.
    Down,
    /// Closed, or ended by the servers.
    Over,
}

/// What a watch is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Subject {
    /// A znode's existence and data.
    Data,
    /// The list of its children.
    Children,
}

/// What a watched znode was: when it was created and how often it has changed since; none if there is none.
pub(super) type Seen = Option<(i64, i32)>;

/// A watch that was set.
pub(super) struct NewWatch {
    pub(super) subject: Subject,
    pub(super) path: String,
    pub(super) seen: Seen,
    pub(super) watcher: OneshotWatcher,
    /// The connection that it was set in.
    pub(super) connection: u64,
}

pub(super) fn seen(subject: Subject, stat: &zookeeper_client::Stat) -> Seen {
    Some((stat.czxid, if subject == Subject::Data { stat.version } else { stat.cversion }))
}

type WatchKey = (Subject, String);
/// Fires with the number of its watch.
type Firing = BoxFuture<'static, (WatchKey, u64)>;

pub(super) struct Keeper {
    pub(super) ensemble: Ensemble,
    pub(super) before_3_5: bool,
    pub(super) session: SessionInfo,
    pub(super) link: Arc<watch::Sender<Link>>,
    /// Held to the end, for whoever waits for it.
    pub(super) link_seen: watch::Receiver<Link>,
    pub(super) events: mpsc::UnboundedSender<ZkEvent>,
    pub(super) new_watches: mpsc::UnboundedReceiver<NewWatch>,
    /// Watches that stand, each with its number.
    pub(super) watches: BTreeMap<WatchKey, (u64, Seen)>,
    pub(super) n_watches: u64,
}

impl Keeper {
    /// Keeps the session from its first connection on.
    pub(super) async fn run(mut self, mut connection: Connection) {
        let mut firing = FuturesUnordered::new();
        for number in 1.. {
            let ended = self.serve(&mut connection, &mut firing, number).await;
            // This comes first, so that a caller who retries after a lost response waits for the next connection.
            self.change_link(Link::Down);
            // Before the connection: a watcher must not be polled without it.
            firing.clear();
            drop(connection);
            self.ensemble.metrics.count_end(ended);
            if ended.is_terminated() {
                break;
            }
            let _ = self.events.send(ZkEvent::Connected(false));
            let Some((client, next)) = self.connect_again(&mut firing).await else { break };
            connection = next;
            self.change_link(Link::Up(client, number + 1, connection.server.clone()));
            let _ = self.events.send(ZkEvent::Connected(true));
        }
        self.link.send_replace(Link::Over);
        let _ = self.events.send(ZkEvent::SessionOver);
    }

    /// A closed session stays closed. The library closes it when the last of its clients is dropped.
    fn change_link(&self, next: Link) {
        self.link.send_if_modified(|link| {
            let is_open = !matches!(link, Link::Over);
            if is_open {
                *link = next;
            }
            is_open
        });
    }

    async fn serve(
        &mut self,
        connection: &mut Connection,
        firing: &mut FuturesUnordered<Firing>,
        number: u64,
    ) -> SessionState {
        loop {
            tokio::select! {
                ended = connection.ended() => return ended,
                Some(watch) = self.new_watches.recv() => {
                    if watch.connection == number {
                        let key = (watch.subject, watch.path);
                        let watch_number = self.wait_for(firing, &key, watch.watcher);
                        self.watches.insert(key, (watch_number, watch.seen));
                    } else {
                        // The watch was set on a connection that is gone. Reporting a change makes the caller read and
                        // watch again.
                        let _ = self.events.send(ZkEvent::Changed(watch.path));
                    }
                }
                Some((key, number)) = firing.next(), if !firing.is_empty() => {
                    // Of several watches of a path the last one counts: it was set by the last read.
                    if self.watches.get(&key).is_some_and(|(last, _)| *last == number) {
                        self.watches.remove(&key);
                        let _ = self.events.send(ZkEvent::Changed(key.1));
                    }
                }
            }
        }
    }

    /// The number under which a watch will fire.
    fn wait_for(&mut self, firing: &FuturesUnordered<Firing>, key: &WatchKey, watcher: OneshotWatcher) -> u64 {
        self.n_watches += 1;
        let (key, number) = (key.clone(), self.n_watches);
        firing.push(watcher.changed().map(move |_| (key, number)).boxed());
        number
    }

    /// The next connection in this session, with all its watches; none if the session is over.
    async fn connect_again(&mut self, firing: &mut FuturesUnordered<Firing>) -> Option<(Client, Connection)> {
        loop {
            let mut link = self.link_seen.clone();
            let (client, mut connection) = tokio::select! {
                opened = self.ensemble.open(self.before_3_5, Some(&self.session), None) => opened.ok()?,
                _ = link.wait_for(|link| matches!(link, Link::Over)) => return None,
            };
            let watched = connection.until(watch_again(&client, &self.watches)).await;
            let Some(Ok(watched)) = watched else { continue };
            for (key, seen, watcher) in watched {
                // One too many does no harm; one that is dropped is taken back, which costs a connection to ZooKeeper 3.4.
                let number = watcher.map(|watcher| self.wait_for(firing, &key, watcher));
                match (self.watches.remove(&key), number) {
                    (Some((_, before)), Some(number)) if before == seen => {
                        self.watches.insert(key, (number, seen));
                    }
                    _ => drop(self.events.send(ZkEvent::Changed(key.1))),
                }
            }
            return Some((client, connection));
        }
    }
}

type WatchedAgain = Vec<(WatchKey, Seen, Option<OneshotWatcher>)>;

async fn watch_again(client: &Client, watches: &BTreeMap<WatchKey, (u64, Seen)>) -> Result<WatchedAgain, Error> {
    // This server may be behind the last one.
    client.sync("/").await?;
    let mut watched = Vec::with_capacity(watches.len());
    let mut keys = watches.keys();
    loop {
        // Sent when they are made, answered in order.
        let asked: Vec<_> = keys.by_ref().take(IN_FLIGHT_MAX).map(|key| (key, look(client, key))).collect();
        if asked.is_empty() {
            return Ok(watched);
        }
        for (key, answer) in asked {
            let (seen, watcher) = answer.await?;
            watched.push((key.clone(), seen, watcher));
        }
    }
}

fn look<'a>(client: &'a Client, key: &WatchKey) -> BoxFuture<'a, Result<(Seen, Option<OneshotWatcher>), Error>> {
    let (subject, path) = key;
    let subject = *subject;
    match subject {
        Subject::Data => client
            .check_and_watch_stat(path)
            .map(move |answer| {
                answer.map(|(stat, watcher)| (stat.and_then(|stat| seen(subject, &stat)), Some(watcher)))
            })
            .boxed(),
        Subject::Children => client
            .get_and_watch_children(path)
            .map(move |answer| match answer {
                Ok((_, stat, watcher)) => Ok((seen(subject, &stat), Some(watcher))),
                Err(Error::NoNode) => Ok((None, None)),
                Err(error) => Err(error),
            })
            .boxed(),
    }
}
