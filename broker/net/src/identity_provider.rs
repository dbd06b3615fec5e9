//! What an identity provider is asked for: the keys that its tokens are signed with, and a token of this node's own. Both are renewed in
//! the background for as long as somebody uses them.

use std::{sync::Arc, time::Duration};

use base64::{Engine, engine::general_purpose::STANDARD as BASE64};
use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::{Request, Uri, header};
use hyper_util::rt::TokioIo;
use kedge_security::{
    Secret,
    sasl::{
        client::ClientLogin,
        keys::TokenRequest,
        oauth::{BearerTokens, JwkSet, TokenRules, expiry_ms},
    },
};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};
use tracing::{info, warn};

use crate::{clock::SharedClock, connector::SharedConnector};

/// How long one answer may take.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The longest answer; more is not a set of keys.
const ANSWER_BYTES_MAX: usize = 1024 * 1024;
/// The pauses between two tries while the provider cannot be reached.
const RETRY_MIN: Duration = Duration::from_millis(100);
const RETRY_MAX: Duration = Duration::from_secs(10);

/// Why an identity provider gave no keys or no token. It contains no secret.
#[derive(Debug, thiserror::Error)]
#[error("{url}: {problem}")]
pub struct ProviderError {
    url: String,
    problem: String,
}

impl ProviderError {
    fn new(url: &str, problem: impl ToString) -> ProviderError {
        ProviderError { url: url.to_owned(), problem: problem.to_string() }
    }
}

/// Checks tokens by the keys behind `url`, which are fetched now, anew every `refresh`, and when a token is signed by another key.
///
/// # Errors
/// The first fetch failed.
pub async fn bearer_tokens(
    connector: SharedConnector,
    url: String,
    rules: TokenRules,
    refresh: Duration,
) -> Result<Arc<BearerTokens>, ProviderError> {
    let tokens = Arc::new(BearerTokens::new(rules, fetch_keys(&connector, &url).await?));
    let known = Arc::downgrade(&tokens);
    tokio::spawn(async move {
        let mut pause = refresh;
        while let Some(tokens) = known.upgrade() {
            // Either way it is time to look.
            let _ = timeout(pause, tokens.new_keys_wanted()).await;
            match fetch_keys(&connector, &url).await {
                Ok(keys) => {
                    tokens.renew(keys);
                    pause = refresh;
                }
                Err(problem) => {
                    warn!("cannot refresh the identity provider's keys; the previous keys stay in use: {problem}");
                    pause = if pause == refresh { RETRY_MIN } else { (pause * 2).min(RETRY_MAX) };
                }
            }
        }
    });
    Ok(tokens)
}

async fn fetch_keys(connector: &SharedConnector, url: &str) -> Result<JwkSet, ProviderError> {
    let document = ask(connector, url, None).await?;
    BearerTokens::parse_keys(&document).map_err(|problem| ProviderError::new(url, problem))
}

/// A token of this node's own, renewed when four fifths of its time have passed.
///
/// # Errors
/// There was none to be had.
pub async fn own_token(
    connector: SharedConnector,
    request: TokenRequest,
    clock: SharedClock,
) -> Result<watch::Receiver<ClientLogin>, ProviderError> {
    let (sender, receiver) = watch::channel(ClientLogin::OauthBearer(fetch_token(&connector, &request).await?));
    tokio::spawn(async move {
        loop {
            let ClientLogin::OauthBearer(token) = sender.borrow().clone() else { return };
            let left_ms = expiry_ms(token.reveal()).map_or(0, |end_ms| end_ms - clock.now_ms()).max(0).unsigned_abs();
            let mut pause = Duration::from_millis(left_ms / 5 * 4).max(Duration::from_secs(1));
            loop {
                tokio::select! {
                    () = sender.closed() => return,
                    () = sleep(pause) => {}
                }
                match fetch_token(&connector, &request).await {
                    Ok(token) => {
                        info!("received a new token for this node from the identity provider");
                        sender.send_replace(ClientLogin::OauthBearer(token));
                        break;
                    }
                    Err(problem) => {
                        warn!("cannot refresh this node's token: {problem}");
                        pause = RETRY_MAX;
                    }
                }
            }
        }
    });
    Ok(receiver)
}

async fn fetch_token(connector: &SharedConnector, request: &TokenRequest) -> Result<Secret, ProviderError> {
    let TokenRequest { url, client_id, client_secret, scope } = request;
    let answer = ask(connector, url, Some((client_id, client_secret, scope.as_deref()))).await?;
    let text = str::from_utf8(&answer).map_err(|_| ProviderError::new(url, "the response is not UTF-8 text"))?;
    if url.starts_with("file:") {
        return Ok(Secret::new(text.trim()));
    }
    let answer: serde_json::Value =
        serde_json::from_str(text).map_err(|_| ProviderError::new(url, "the response is not JSON"))?;
    let token =
        answer["access_token"].as_str().ok_or_else(|| ProviderError::new(url, "the response has no access_token"))?;
    Ok(Secret::new(token))
}

type ClientCredentials<'a> = (&'a str, &'a Secret, Option<&'a str>);

/// Reads a file or a page; nothing that the page leads to. With credentials it asks for a token.
async fn ask(
    connector: &SharedConnector,
    url: &str,
    credentials: Option<ClientCredentials<'_>>,
) -> Result<Bytes, ProviderError> {
    let failed = |problem: &dyn std::fmt::Display| ProviderError::new(url, problem);
    if let Some(path) = url.strip_prefix("file:") {
        let path = path.strip_prefix("//").unwrap_or(path);
        return tokio::fs::read(path).await.map(Bytes::from).map_err(|problem| failed(&problem));
    }
    let uri: Uri = url.parse().map_err(|problem| failed(&problem))?;
    if uri.scheme_str() != Some("https") {
        return Err(failed(&"only https: and file: URLs are supported"));
    }
    let host = uri.host().ok_or_else(|| failed(&"the URL has no host"))?;
    let address = format!("{host}:{}", uri.port_u16().unwrap_or(443));
    let path = uri.path_and_query().map_or("/", |path| path.as_str());
    let mut request = Request::get(path).header(header::HOST, uri.authority().map_or(host, |part| part.as_str()));
    let mut body = String::new();
    if let Some((client_id, client_secret, scope)) = credentials {
        let basic = BASE64.encode(format!("{client_id}:{}", client_secret.reveal()));
        request = request
            .method("POST")
            .header(header::AUTHORIZATION, format!("Basic {basic}"))
            .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
        body.push_str("grant_type=client_credentials");
        if let Some(scope) = scope {
            body.push_str("&scope=");
            body.extend(scope.bytes().map(|byte| match byte {
                b'A'..=b'Z' | b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_' | b'.' => char::from(byte).to_string(),
                other => format!("%{other:02X}"),
            }));
        }
    }
    let request = request.body(Full::new(Bytes::from(body))).map_err(|problem| failed(&problem))?;
    let exchange = async {
        let stream = connector.connect(&address).await.map_err(|problem| failed(&problem))?.stream;
        let (mut sender, connection) =
            hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.map_err(|problem| failed(&problem))?;
        // It ends with its sender; what goes wrong there is told to the response.
        tokio::spawn(connection);
        let response = sender.send_request(request).await.map_err(|problem| failed(&problem))?;
        if !response.status().is_success() {
            return Err(failed(&format!("the server responded with {}", response.status())));
        }
        let body = Limited::new(response.into_body(), ANSWER_BYTES_MAX).collect().await;
        body.map(|body| body.to_bytes()).map_err(|problem| failed(&problem))
    };
    timeout(TIMEOUT, exchange).await.unwrap_or_else(|_| Err(failed(&format!("no answer within {TIMEOUT:?}"))))
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use parking_lot::Mutex;
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
    };

    use super::*;
    use crate::{clock::SystemClock, connector};

    const KEYS: &str = r#"{"keys":[{"kty":"RSA","kid":"one","n":"AQAB","e":"AQAB"}]}"#;

    /// An identity provider, but for its TLS: it answers each request as told, and keeps what it was asked.
    async fn provider(answer: impl Fn(&str) -> String + Send + 'static) -> (String, Arc<Mutex<Vec<String>>>) {
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("https://{}", socket.local_addr().unwrap());
        let asked: Arc<Mutex<Vec<String>>> = Arc::default();
        let kept = asked.clone();
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = socket.accept().await {
                let mut request = vec![0; 10_000];
                let count = stream.read(&mut request).await.unwrap();
                let request = String::from_utf8_lossy(&request[..count]).into_owned();
                let answer = answer(&request);
                kept.lock().push(request);
                stream.write_all(answer.as_bytes()).await.unwrap();
            }
        });
        (url, asked)
    }

    fn page(status: &str, body: &str) -> String {
        format!("HTTP/1.1 {status}\r\nLocation: /elsewhere\r\nContent-Length: {}\r\n\r\n{body}", body.len())
    }

    fn rules() -> TokenRules {
        TokenRules { issuer: None, audience: Vec::new(), subject_claim: "sub".to_owned(), clock_skew_seconds: 0 }
    }

    #[tokio::test]
    async fn keys_are_fetched_at_the_start_and_when_a_token_has_another_one() {
        let fetched = Arc::new(AtomicUsize::new(0));
        let count = fetched.clone();
        let (url, _) = provider(move |_| {
            count.fetch_add(1, Ordering::SeqCst);
            page("200 OK", KEYS)
        })
        .await;
        let (connector, hour) = (connector::plain(), Duration::from_secs(3600));
        let tokens = bearer_tokens(connector.clone(), format!("{url}/keys"), rules(), hour).await.unwrap();
        assert_eq!(fetched.load(Ordering::SeqCst), 1);
        // {"alg":"RS256","kid":"two"}
        tokens.check("eyJhbGciOiJSUzI1NiIsImtpZCI6InR3byJ9.e30.", 0).unwrap_err();
        timeout(TIMEOUT, async {
            while fetched.load(Ordering::SeqCst) < 2 {
                sleep(Duration::from_millis(1)).await;
            }
        })
        .await
        .unwrap();

        let (moved, _) = provider(|_| page("302 Found", KEYS)).await;
        let (empty, _) = provider(|_| page("200 OK", "{\"keys\":[]}")).await;
        for url in [moved, empty, "http://127.0.0.1:1/keys".to_owned(), "file:/nowhere".to_owned()] {
            assert!(bearer_tokens(connector.clone(), url.clone(), rules(), hour).await.is_err(), "{url}");
        }
    }

    #[tokio::test]
    async fn a_token_is_asked_for_with_the_clients_credentials() {
        let (url, asked) = provider(|_| page("200 OK", r#"{"access_token":"a.b.c"}"#)).await;
        let request = TokenRequest {
            url: format!("{url}/token"),
            client_id: "kafka".to_owned(),
            client_secret: Secret::new("tiger"),
            scope: Some("a b".to_owned()),
        };
        let login = own_token(connector::plain(), request, Arc::new(SystemClock)).await.unwrap();
        assert!(matches!(&*login.borrow(), ClientLogin::OauthBearer(token) if token.reveal() == "a.b.c"));
        let asked = asked.lock()[0].to_lowercase();
        let credentials = BASE64.encode("kafka:tiger").to_lowercase();
        for part in ["post /token", &credentials, "grant_type=client_credentials&scope=a%20b"] {
            assert!(asked.contains(part), "{asked}");
        }
    }
}
