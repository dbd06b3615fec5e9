//! One connection: the library's client with its own reconnection disabled.
//!
//! Left alone, the library's task reconnects with a pause that doubles without a limit, takes the session for expired
//! by its own clock, and never gets more than 128 KiB of watched paths through a reconnect. So the task is run here,
//! and no longer than its connection lasts: [`super::keeper`] opens the next one in the same session.

use std::{
    future::poll_fn,
    pin::{Pin, pin},
    sync::Arc,
};

use parking_lot::Mutex;
use spawns_core::{Spawn, Task, enter};
use tokio::sync::OnceCell;
use zookeeper_client::{Client, Connector, Error, SessionState, StateWatcher};

use super::{Access, login, server_version};

/// Takes the task that a client would leave to the runtime.
#[derive(Default)]
struct Caught(Mutex<Option<Task>>);

impl Spawn for Caught {
    fn spawn(&self, task: Task) {
        *self.0.lock() = Some(task);
    }
}

/// The server at the other end of a connection.
pub(super) struct Server {
    host: String,
    reads_many: OnceCell<bool>,
}

impl Server {
    /// It takes many reads in one request. An older one would drop the connection over it (3.5), and so may one that does not say.
    pub(super) async fn reads_many(&self) -> bool {
        let ask = async || server_version(&self.host).await.is_some_and(|version| version >= (3, 6));
        *self.reads_many.get_or_init(ask).await
    }
}

/// What moves a client's requests and answers. Nothing does while it is not polled.
pub(crate) struct Connection {
    task: Pin<Box<dyn Future<Output = ()> + Send>>,
    states: StateWatcher,
    pub(super) server: Arc<Server>,
}

impl Connection {
    /// Connects to one host; an error ends the attempt.
    #[expect(clippy::disallowed_methods, reason = "the library's task is captured here")]
    pub(super) async fn open(connector: Connector, host: &str, access: &Access) -> Result<(Client, Connection), Error> {
        let caught = Caught::default();
        let address = access.server(host);
        let mut connecting = pin!(connector.with_fail_eagerly().connect(&address));
        let client = poll_fn(|context| {
            let _scope = enter(&caught);
            login::step(access.login.as_ref(), || connecting.as_mut().poll(context))
        })
        .await?;
        let task = caught.0.into_inner().expect("a client that connected has a task");
        // A server that speaks only TLS cannot be asked for its version.
        let reads_many = if access.tls.is_some() { OnceCell::new_with(Some(false)) } else { OnceCell::new() };
        let server = Arc::new(Server { host: host.to_owned(), reads_many });
        let connection = Connection { task: Box::into_pin(task.future), states: client.state_watcher(), server };
        Ok((client, connection))
    }

    /// Runs the connection to its end: lost, or over with its session. It must be dropped then: the next poll would reconnect.
    pub(crate) async fn ended(&mut self) -> SessionState {
        poll_fn(|context| {
            let is_done = self.task.as_mut().poll(context).is_ready();
            match self.states.peek_state() {
                SessionState::SyncConnected | SessionState::ConnectedReadOnly if !is_done => std::task::Poll::Pending,
                state => std::task::Poll::Ready(state),
            }
        })
        .await
    }

    /// Runs the connection until something that was asked through it is answered; none if it ended first.
    pub(crate) async fn until<T>(&mut self, answered: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            answer = answered => Some(answer),
            _ = self.ended() => None,
        }
    }
}
