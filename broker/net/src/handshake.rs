//! What a connection goes through before its first request: the TLS handshake, where its listener asks for one.

use std::{future::poll_fn, io, pin::pin, sync::LazyLock, task::Poll, thread::available_parallelism};

use kedge_security::tls::ServerTls;
use tokio::{sync::Semaphore, time::timeout};

use crate::{blocking::may_block, connector::Stream, context::Principal, kernel_tls::Records, limits::LOGIN_TIMEOUT};

/// Handshakes that may compute at the same time: half of the cores are left to requests, whoever connects.
static TURNS: LazyLock<Semaphore> =
    LazyLock::new(|| Semaphore::new(available_parallelism().map_or(1, |cores| cores.get().div_ceil(2))));

/// Whoever has connected, and as whom, after [`LOGIN_TIMEOUT`] at the latest.
pub(crate) async fn enter(stream: Stream, tls: Option<&ServerTls>) -> io::Result<(Stream, Principal)> {
    let Some(tls) = tls else { return Ok((stream, Principal::anonymous())) };
    let entered = timeout(LOGIN_TIMEOUT, in_turns(tls.accept(Records::over(stream)))).await;
    let (stream, name) = entered
        .map_err(|_| io::Error::new(io::ErrorKind::TimedOut, format!("no TLS handshake within {LOGIN_TIMEOUT:?}")))??;
    let principal = match name {
        Some(name) => Principal { name: name.into(), ..Principal::anonymous() },
        None => Principal::anonymous(),
    };
    Ok((Stream::Tls(Box::new(stream)), principal))
}

/// Polls a future that computes for milliseconds at a time. It waits for its turn each time, and has none while it waits for its peer.
async fn in_turns<F: Future>(work: F) -> F::Output {
    let mut work = pin!(work);
    loop {
        let turn = TURNS.acquire().await.expect("nobody closes it");
        let step = poll_fn(|context| Poll::Ready(may_block(|| work.as_mut().poll(context)))).await;
        drop(turn);
        if let Poll::Ready(output) = step {
            return output;
        }
        // The step has left this task's waker with what it waits for.
        let mut is_woken = false;
        poll_fn(|_| match std::mem::replace(&mut is_woken, true) {
            true => Poll::Ready(()),
            false => Poll::Pending,
        })
        .await;
    }
}
