//! Reads the metrics and the other pages of a node's HTTP listener.

use std::{io, time::Duration};

use bytes::Bytes;
use futures_util::future::join_all;
use http_body_util::{BodyExt as _, Empty};
use hyper::{Request, StatusCode, header};
use hyper_util::rt::TokioIo;
use kedge_net::connector;

use crate::{
    collection::Gathered,
    limits::{FILE_BYTES_MAX, TimedOut},
    redact::Content,
};

pub(crate) const ADMIN_KEY: &str = "kedge.admin.listen";
/// Each route with its file.
const PAGES: [(&str, &str); 3] =
    [("/metrics", "metrics.txt"), ("/readyz", "readiness.txt"), ("/v1/migration", "migration.json")];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Server {
    Kedge,
    JmxExporter,
}

/// `prefix` begins the names of the files.
pub(crate) async fn gather(server: Server, address: &str, prefix: &str, timeout: Duration) -> Gathered {
    let pages = if server == Server::Kedge { &PAGES[..] } else { &PAGES[..1] };
    let responses = join_all(pages.iter().map(|(route, _)| tokio::time::timeout(timeout, get(address, route)))).await;
    let mut gathered = Gathered::default();
    for ((route, name), response) in pages.iter().zip(responses) {
        let url = format!("http://{address}{route}");
        let content = match response.unwrap_or_else(|_| Err(io::Error::other(TimedOut(timeout)))) {
            // Only controllers have this route.
            Ok((StatusCode::NOT_FOUND, _)) if name.ends_with(".json") => continue,
            Ok((StatusCode::OK, text)) if name.ends_with(".json") => {
                serde_json::from_str(&text).map(Content::Json).map_err(|_| "the response is not JSON".to_owned())
            }
            Ok((StatusCode::OK | StatusCode::SERVICE_UNAVAILABLE, text)) => Ok(Content::Text(text)),
            Ok((status, _)) => Err(format!("the response is {status}")),
            Err(error) => Err(error.to_string()),
        };
        match content {
            Ok(content) => gathered.add(format!("{prefix}{name}"), url, content),
            Err(cause) => {
                gathered.miss(format!("{prefix}{name}"), format!("{url}: {cause}"));
                // The other pages fail for the same reason.
                break;
            }
        }
    }
    gathered
}

/// It stops reading once the body is over the limit. Redirects are not followed.
async fn get(address: &str, route: &str) -> io::Result<(StatusCode, String)> {
    let stream = connector::plain().connect(address).await?.stream;
    let (mut sender, connection) =
        hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
    tokio::spawn(connection);
    let request = Request::get(route).header(header::HOST, address).body(Empty::<Bytes>::new());
    let mut response = sender.send_request(request.map_err(io::Error::other)?).await.map_err(io::Error::other)?;
    let mut body = Vec::new();
    while body.len() <= FILE_BYTES_MAX
        && let Some(frame) = response.frame().await
    {
        body.extend_from_slice(&frame.map_err(io::Error::other)?.into_data().unwrap_or_default());
    }
    Ok((response.status(), String::from_utf8_lossy(&body).into_owned()))
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};

    use super::*;

    #[tokio::test]
    async fn a_silent_server_and_an_endless_page_end_at_the_limits() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let gaps = gather(Server::Kedge, &address, "", Duration::from_millis(50)).await.redact().gaps;
        assert!(matches!(&gaps[..], [gap] if gap.cause.ends_with("/metrics: no answer within 0.05 s")), "{gaps:?}");

        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            assert!(stream.read(&mut [0; 1024]).unwrap() > 0);
            stream.write_all(b"HTTP/1.0 200 OK\r\n\r\nup 1\n").unwrap();
            while stream.write_all(&[b' '; 1 << 16]).is_ok() {}
        });
        let mut collection = gather(Server::JmxExporter, &address, "", Duration::from_secs(60)).await.redact();
        assert_eq!(collection.gaps[0].what, "the end of metrics.txt");
        assert_eq!(collection.files.remove(0).content.into_text(), "up 1\n");
    }
}
