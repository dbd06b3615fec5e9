//! The table ApiKey → versions → handler. ApiVersions is made from it, so what is not served is not listed.

mod api_versions;

use std::{
    collections::BTreeMap,
    future::{Future, ready},
    ops::RangeInclusive,
    pin::{Pin, pin},
    sync::Arc,
    time::Duration,
};

use bytes::{Buf, Bytes};
use kedge_protocol::{
    ApiKey, ErrorCode, Message, Request,
    header::{self, RequestHeader},
    messages::{
        ApiVersionsResponse, ProduceRequest, ProduceResponse, SaslAuthenticateRequest, SaslAuthenticateResponse,
        SaslHandshakeRequest, SaslHandshakeResponse,
    },
    wire::{Decoder, Encoder, ErrorCounts},
};

use tokio::{sync::watch, time::timeout};

pub use self::api_versions::client_software;
use crate::{
    blocking::may_block_in_each_step,
    context::{Operation, RequestContext, Resource},
    decode_budget,
    limits::LARGE_MESSAGE_BYTES,
    progress::{Later, Progress},
    quotas::Bill,
    reply::{FileRange, Reply},
    request_name::RequestName,
    response_budget::{Charge, is_listing},
    wrong_node::{is_elsewhere, is_wrong_node},
};

/// How Kedge's nodes and tools name themselves in ApiVersions. They alone are told of private APIs.
pub const KEDGE_SOFTWARE: &str = "kedge";

/// How long a request waits for the ACLs of a node that has just started: a client's `request.timeout.ms`.
const AUTHORIZER_TIMEOUT: Duration = Duration::from_secs(30);

/// What a handler answers with.
#[derive(Debug)]
pub enum Answer<R> {
    /// A response; `files` are the ranges its external record slots stand for, in slot order.
    Response {
        /// The message.
        body: R,
        /// File ranges by slot.
        files: Vec<FileRange>,
    },
    /// A response that is already encoded for the request's version.
    Encoded(SharedResponse),
    /// No response is due (acks=0).
    Nothing,
    /// The connection is closed; the reason goes to the log.
    Close(String),
    /// Like `Close`, for a request without a response that has failed. The error codes are counted.
    Failed(String, ErrorCounts),
}

/// An encoded response that any number of clients can get without a copy.
#[derive(Clone, Debug)]
pub struct SharedResponse {
    /// The body, without the header.
    pub body: Bytes,
    /// Whether the body begins with the throttle time, which is replaced for each client.
    pub has_throttle_time: bool,
    /// The error codes in it.
    pub errors: ErrorCounts,
    /// Its share of the response budget.
    pub charge: Arc<Charge>,
}

impl<R> From<R> for Answer<R> {
    fn from(body: R) -> Answer<R> {
        Answer::Response { body, files: Vec::new() }
    }
}

/// What becomes of a request.
#[derive(Debug)]
pub enum Handled {
    /// Bytes to send.
    Reply(Reply),
    /// Nothing to send.
    Nothing,
    /// Close the connection; nothing is sent. Kafka does this for what it cannot parse or does not serve.
    Close(String),
    /// See [`Answer::Failed`].
    Failed(String, ErrorCounts),
}

type Handler = Box<dyn Fn(RequestContext, Decoder) -> Later<Progress<Handled>> + Send + Sync>;

struct ApiEntry {
    versions: RangeInclusive<i16>,
    /// Private APIs between Kedge nodes are listed to these alone.
    listed: bool,
    handler: Handler,
}

/// Features for ApiVersions v3+: supported ranges, finalized levels and their epoch (−1 while unknown).
pub type FeatureReport = Box<dyn Fn(&mut ApiVersionsResponse) + Send + Sync>;

/// The APIs of one kind of listener (broker or controller).
#[derive(Default)]
pub struct ApiTable {
    entries: BTreeMap<i16, ApiEntry>,
    features: Option<FeatureReport>,
    hold: Option<Hold>,
    at_times: Vec<AtTimes>,
    later_versions: Option<LaterVersions>,
    /// The cluster ID and the node ID with which ApiVersions compares those that a client expects.
    identity: Option<(String, i32)>,
}

/// Versions that are always served, but listed only at times.
struct LaterVersions {
    /// The last version of each API that is listed otherwise.
    above: &'static [(ApiKey, i16)],
    are_listed: Box<dyn Fn() -> bool + Send + Sync>,
}

/// APIs that come and go with the cluster's authority, or with a feature.
struct AtTimes {
    keys: Vec<ApiKey>,
    are_listed: Box<dyn Fn() -> bool + Send + Sync>,
    /// Whether a request reaches its handler also while the API is not listed.
    are_always_served: bool,
}

/// Requests that wait until the node is ready.
struct Hold {
    ready: watch::Receiver<bool>,
    /// What is served before.
    but: Vec<ApiKey>,
}

impl std::fmt::Debug for ApiTable {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_map().entries(self.entries.iter().map(|(key, entry)| (ApiKey(*key), &entry.versions))).finish()
    }
}

impl ApiTable {
    /// A table with only ApiVersions and the SASL APIs. A connection handles the SASL exchange itself, so a SASL request that gets here is
    /// out of place, and is answered with an error.
    pub fn new() -> ApiTable {
        let mut table = ApiTable::default();
        let error_code = ErrorCode::ILLEGAL_SASL_STATE.0;
        table.serve(0..=1, move |_, _: SaslHandshakeRequest| {
            ready(SaslHandshakeResponse { error_code, ..Default::default() }.into())
        });
        table.serve(0..=2, move |_, _: SaslAuthenticateRequest| {
            let error_message = Some("SaslAuthenticate request received after successful authentication".to_owned());
            ready(SaslAuthenticateResponse { error_code, error_message, ..Default::default() }.into())
        });
        table
    }

    /// Fills the feature fields of ApiVersions responses.
    pub fn report_features(&mut self, features: FeatureReport) {
        self.features = Some(features);
    }

    /// Lets requests wait until `ready` is true, but for those of `but` (and ApiVersions): the listener is open before the node knows
    /// the cluster. A broker that answered Metadata then would tell clients that their topics are gone.
    pub fn hold_until(&mut self, ready: watch::Receiver<bool>, but: impl Into<Vec<ApiKey>>) {
        self.hold = Some(Hold { ready, but: but.into() });
    }

    /// Serves and lists `keys` only while `are_served` says so; it is asked at each request.
    pub fn serve_only_while(
        &mut self,
        are_served: impl Fn() -> bool + Send + Sync + 'static,
        keys: impl Into<Vec<ApiKey>>,
    ) {
        self.at_times.push(AtTimes { keys: keys.into(), are_listed: Box::new(are_served), are_always_served: false });
    }

    /// Lists `keys` only while `are_listed` says so. At other times, their handlers have to refuse the requests.
    pub fn list_only_while(
        &mut self,
        are_listed: impl Fn() -> bool + Send + Sync + 'static,
        keys: impl Into<Vec<ApiKey>>,
    ) {
        self.at_times.push(AtTimes { keys: keys.into(), are_listed: Box::new(are_listed), are_always_served: true });
    }

    /// Lists the versions above these only while `are_listed` says so. They are served even then, because a client asks for the list only
    /// once on each connection.
    pub fn list_later_versions_only_while(
        &mut self,
        are_listed: impl Fn() -> bool + Send + Sync + 'static,
        above: &'static [(ApiKey, i16)],
    ) {
        self.later_versions = Some(LaterVersions { above, are_listed: Box::new(are_listed) });
    }

    /// Makes ApiVersions send a client back to its bootstrap servers if it expects another cluster or node (KIP-1242).
    pub fn identify_as(&mut self, cluster_id: &str, node_id: i32) {
        self.identity = Some((cluster_id.to_owned(), node_id));
    }

    /// Removes the handler of an API, so that another can take its place.
    pub fn remove(&mut self, key: ApiKey) {
        self.entries.remove(&key.0);
    }

    /// The conditions that keep an API out of ApiVersions at the moment.
    fn unmet_conditions(&self, key: ApiKey) -> impl Iterator<Item = &AtTimes> {
        self.at_times.iter().filter(move |some| some.keys.contains(&key) && !(some.are_listed)())
    }

    fn entry(&self, key: ApiKey) -> Option<&ApiEntry> {
        self.entries.get(&key.0).filter(|_| self.unmet_conditions(key).all(|some| some.are_always_served))
    }

    /// Serves versions of an API. The range must lie within what the codec knows.
    pub fn serve<R, F, Fut>(&mut self, versions: RangeInclusive<i16>, handler: F)
    where
        R: Request + Send + 'static,
        R::Response: Send + 'static,
        F: Fn(RequestContext, R) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Answer<R::Response>> + Send + 'static,
    {
        self.insert::<R>(versions, handler_of::<R, F, Fut>(handler));
    }

    /// Serves versions of Produce, whose handler may return before the response is ready.
    pub fn serve_produce<F, Fut>(&mut self, versions: RangeInclusive<i16>, handler: F)
    where
        F: Fn(RequestContext, ProduceRequest) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Progress<Answer<ProduceResponse>>> + Send + 'static,
    {
        self.insert::<ProduceRequest>(versions, produce_handler_of(handler));
    }

    fn insert<R: Request>(&mut self, versions: RangeInclusive<i16>, handler: Handler) {
        assert!(
            *versions.start() >= R::MIN_VERSION && *versions.end() <= R::MAX_VERSION,
            "{} serves {versions:?} but the codec knows {}..={}",
            R::NAME,
            R::MIN_VERSION,
            R::MAX_VERSION
        );
        let entry = ApiEntry { versions, listed: !R::KEY.is_private(), handler };
        let replaced = self.entries.insert(R::KEY.0, entry);
        assert!(replaced.is_none(), "{} is served twice", R::NAME);
    }

    /// Serves version 0 of a private API that is exempt from quotas, as the traffic of the quorum has to be. ApiVersions lists it only to
    /// [`KEDGE_SOFTWARE`]. The sender must have the permission `operation` on the cluster, or its connection is closed.
    ///
    /// The handler takes and returns bytes. [`with_codec`](crate::private_api::with_codec) makes one from a handler of messages.
    pub fn serve_private<F, Fut>(&mut self, key: ApiKey, operation: Operation, handler: F)
    where
        F: Fn(RequestContext, Bytes) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<Bytes, InvalidRequest>> + Send + 'static,
    {
        self.serve_private_checked_by_handler(key, move |context, body| {
            let answer = match context.authorize(operation, Resource::Cluster) {
                true => Ok(handler(context, body)),
                false => Err(InvalidRequest(format!("{key} needs the {operation:?} permission on the cluster"))),
            };
            async move { answer?.await }
        });
    }

    /// [`Self::serve_private`] for an API whose response can carry a refusal. The handler has to check the permission.
    pub fn serve_private_checked_by_handler<F, Fut>(&mut self, key: ApiKey, handler: F)
    where
        F: Fn(RequestContext, Bytes) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = Result<Bytes, InvalidRequest>> + Send + 'static,
    {
        let handler: Handler = Box::new(move |context, mut input| {
            let correlation_id = context.correlation_id;
            let answer = handler(context, input.take_rest());
            Box::pin(async move {
                Progress::Done(match answer.await {
                    Ok(body) => {
                        let mut out = Encoder::new();
                        out.i32(correlation_id);
                        out.raw(&body);
                        Handled::Reply(Reply::new(out, Vec::new()))
                    }
                    Err(InvalidRequest(reason)) => Handled::Close(reason),
                })
            })
        });
        self.entries.insert(key.0, ApiEntry { versions: 0..=0, listed: false, handler });
    }

    /// Whether a version of an API is served.
    pub fn serves(&self, key: ApiKey, api_version: i16) -> bool {
        self.entry(key).is_some_and(|entry| entry.versions.contains(&api_version))
    }

    /// Whether any version of an API is served.
    pub fn serves_any_version(&self, key: ApiKey) -> bool {
        self.entry(key).is_some()
    }

    /// Handles one request whose header has been read; `input` stands at the body.
    pub async fn handle(&self, context: RequestContext, input: Decoder) -> Handled {
        self.begin(context, input).await.finished().await
    }

    /// The same, until the request has taken effect.
    pub(crate) async fn begin(&self, context: RequestContext, input: Decoder) -> Progress<Handled> {
        if context.api_key == ApiKey::API_VERSIONS {
            return Progress::Done(self.handle_api_versions(&context, input));
        }
        if let Some(hold) = &self.hold
            && !*hold.ready.borrow()
            && !hold.but.contains(&context.api_key)
        {
            // An error says that the node stops; its connections end with it.
            let _ = hold.ready.clone().wait_for(|ready| *ready).await;
        }
        if let Some(mut ready) = context.authorizer.not_ready(&context.principal)
            && !matches!(timeout(AUTHORIZER_TIMEOUT, ready.wait_for(|ready| *ready)).await, Ok(Ok(_)))
        {
            let reason = format!("the ACLs are not loaded yet, and {} is not a super user", context.principal);
            return Progress::Done(Handled::Close(reason));
        }
        let reason = match self.entry(context.api_key) {
            Some(entry) if entry.versions.contains(&context.api_version) => {
                if is_listing(context.api_key) {
                    context.turn.wait_as_listing().await;
                }
                // The size of a Produce request is that of its records, which cost little.
                if input.remaining() < LARGE_MESSAGE_BYTES || context.api_key == ApiKey::PRODUCE {
                    return (entry.handler)(context, input).await;
                }
                return Box::pin(may_block_in_each_step(async { (entry.handler)(context, input).await })).await;
            }
            Some(ApiEntry { versions, .. }) => {
                let (name, asked) = (context.api_key.name(), context.api_version);
                let age = if asked < *versions.start() { "too old" } else { "too new" };
                let reason = format!(
                    "{name} v{asked} is {age}; the supported versions are v{} to v{}",
                    versions.start(),
                    versions.end()
                );
                context.tell_refusal(&reason);
                reason
            }
            None => {
                let reason = format!("{} is not supported on listener {}", context.api_key, context.listener_name);
                // What only controllers and brokers ask of each other is asked wherever a cluster changes its mode.
                if context.api_key.info().is_some_and(|info| info.broker) {
                    context.tell_refusal(&reason);
                }
                reason
            }
        };
        Progress::Done(Handled::Close(reason))
    }
}

/// Reads requests for a handler and writes its answers.
fn handler_of<R, F, Fut>(handler: F) -> Handler
where
    R: Request + Send + 'static,
    R::Response: Send + 'static,
    F: Fn(RequestContext, R) -> Fut + Send + Sync + 'static,
    Fut: Future<Output = Answer<R::Response>> + Send + 'static,
{
    Box::new(move |context, input| {
        let (request, mut bill) = match decode::<R>(&context, input) {
            Ok(decoded) => decoded,
            Err(reason) => return closed(reason),
        };
        let (api_version, correlation_id) = (context.api_version, context.correlation_id);
        let name = RequestName::of_body(&request);
        let answer = handler(context, request);
        Box::pin(async move {
            let answer = on_bill(&mut bill, pin!(answer)).await;
            let mut handled = finish::<R>(api_version, correlation_id, answer, bill);
            if let Handled::Reply(reply) = &mut handled {
                reply.summary.name = name;
            }
            Progress::Done(handled)
        })
    })
}

/// The same for [`ApiTable::serve_produce`].
fn produce_handler_of<F, Fut>(handler: F) -> Handler
where
    F: Fn(RequestContext, ProduceRequest) -> Fut + Send + Sync + 'static,
    Fut: Future<Output = Progress<Answer<ProduceResponse>>> + Send + 'static,
{
    Box::new(move |context, input| {
        let (request, bill) = match decode::<ProduceRequest>(&context, input) {
            Ok(decoded) => decoded,
            Err(reason) => return closed(reason),
        };
        let api_version = context.api_version;
        let correlation_id = context.correlation_id;
        billed_produce(api_version, correlation_id, handler(context, request), bill)
    })
}

/// Takes a Produce request one step further, and encodes its response when there is one.
fn billed_produce(
    api_version: i16,
    correlation_id: i32,
    step: impl Future<Output = Progress<Answer<ProduceResponse>>> + Send + 'static,
    mut bill: Option<Bill>,
) -> Later<Progress<Handled>> {
    let finish = move |answer, bill| finish::<ProduceRequest>(api_version, correlation_id, answer, bill);
    Box::pin(async move {
        match on_bill(&mut bill, pin!(step)).await {
            Progress::Done(answer) => Progress::Done(finish(answer, bill)),
            Progress::Queued(partitions, next) => {
                Progress::Queued(partitions, billed_produce(api_version, correlation_id, next, bill))
            }
            Progress::Deferred(work) => Progress::Deferred(Box::pin(async move {
                let answer = on_bill(&mut bill, pin!(work)).await;
                finish(answer, bill)
            })),
            Progress::Waiting(answer) => {
                // Charged now, so that nothing more is read from a client that has exceeded its quota.
                let mut throttle_time_ms = 0;
                if let Some(bill) = bill {
                    bill.settle(Some(&mut throttle_time_ms));
                }
                Progress::Waiting(Box::pin(async move {
                    let mut answer = answer.await;
                    if let Answer::Response { body, .. } = &mut answer {
                        body.throttle_time_ms = throttle_time_ms;
                    }
                    finish(answer, None)
                }))
            }
        }
    })
}

/// A request and its bill, or the reason to close the connection.
fn decode<R: Request>(context: &RequestContext, input: Decoder) -> Result<(R, Option<Bill>), String> {
    let mut input = decode_budget::for_request(R::KEY, input);
    let size_bytes = input.remaining();
    match R::decode(context.api_version, &mut input) {
        Ok(request) => Ok((request, context.bill(size_bytes))),
        Err(error) => Err(format!("cannot parse {} v{}: {error}", R::NAME, context.api_version)),
    }
}

fn closed(reason: String) -> Later<Progress<Handled>> {
    Box::pin(ready(Progress::Done(Handled::Close(reason))))
}

/// Does the work, and adds its time to the bill.
async fn on_bill<T>(bill: &mut Option<Bill>, work: Pin<&mut impl Future<Output = T>>) -> T {
    match bill {
        Some(bill) => bill.timed(work).await,
        None => work.await,
    }
}

/// Frames an answer. Here alone its sender is charged, and told for how long it will not be heard.
pub(crate) fn finish<R: Request>(
    api_version: i16,
    correlation_id: i32,
    answer: Answer<R::Response>,
    bill: Option<Bill>,
) -> Handled
where
    R::Response: 'static,
{
    let settle = |told_ms: Option<&mut i32>| {
        if let Some(bill) = bill {
            bill.settle(told_ms);
        }
    };
    let (mut body, files) = match answer {
        Answer::Response { body, files } => (body, files),
        Answer::Encoded(SharedResponse { mut body, has_throttle_time, errors, charge }) => {
            let mut throttle_time_ms = 0;
            settle(has_throttle_time.then_some(&mut throttle_time_ms));
            let mut out = Encoder::new();
            header::encode_response_header(R::KEY, api_version, correlation_id, &mut out);
            if has_throttle_time {
                out.i32(throttle_time_ms);
                body.advance(size_of::<i32>());
            }
            let mut reply = Reply::with_tail(out, Vec::new(), Some(body));
            reply.summary.errors = errors;
            reply.summary.throttle_time_ms = throttle_time_ms.max(0).unsigned_abs();
            reply.charge = Some(charge);
            return Handled::Reply(reply);
        }
        Answer::Nothing => {
            settle(None);
            return Handled::Nothing;
        }
        Answer::Close(reason) => return Handled::Close(reason),
        Answer::Failed(reason, errors) => return Handled::Failed(reason, errors),
    };
    settle(body.throttle_time_ms());
    let mut out = Encoder::for_frame();
    header::encode_response_header(R::KEY, api_version, correlation_id, &mut out);
    match body.encode(api_version, &mut out) {
        Ok(()) => {
            let mut reply = Reply::new(out, files);
            reply.is_elsewhere = is_elsewhere(&body);
            reply.is_wrong_node = is_wrong_node(&body);
            reply.summary.throttle_time_ms = body.throttle_time_ms().map_or(0, |ms| (*ms).max(0).unsigned_abs());
            Handled::Reply(reply)
        }
        // A handler built a response this version cannot carry: our mistake, and the client must not wait for ever.
        Err(error) => Handled::Close(format!("cannot encode the response to {} v{api_version}: {error}", R::NAME)),
    }
}

/// Why a request gets no response, and its connection is closed.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct InvalidRequest(pub String);

/// Reads the header of a request frame.
pub fn read_header(frame: Bytes) -> Result<(RequestHeader, Decoder), InvalidRequest> {
    let mut input = Decoder::new(frame);
    let header = header::decode_request_header(&mut input)
        .map_err(|error| InvalidRequest(format!("cannot parse the request header: {error}")))?;
    Ok((header, input))
}

#[cfg(test)]
mod tests {
    use super::*;
    use kedge_protocol::messages::ApiVersionsRequest;

    async fn ask(api_version: i16, body: Bytes) -> Decoder {
        let mut apis = ApiTable::new();
        apis.serve_private(ApiKey(30_001), Operation::Alter, |_, body| async move { Ok(body) });
        let context = RequestContext::for_test(ApiKey::API_VERSIONS, api_version);
        let Handled::Reply(reply) = apis.handle(context, Decoder::new(body)).await else { panic!("no answer") };
        let parts = reply.parts.into_iter().skip(1).map(|part| match part {
            crate::reply::Part::Bytes(bytes) => bytes,
            crate::reply::Part::File(file) => panic!("{file:?}"),
        });
        Decoder::new(parts.collect::<Vec<_>>().concat().into())
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn a_large_request_does_not_hold_up_the_other_tasks_of_its_thread() {
        use kedge_protocol::messages::{DeleteGroupsRequest, DeleteGroupsResponse};
        let mut apis = ApiTable::new();
        apis.serve(2..=2, |_, _: DeleteGroupsRequest| async {
            tokio::task::yield_now().await;
            let (ran, has_run) = std::sync::mpsc::channel();
            tokio::spawn(async move { ran.send(()) });
            has_run.recv_timeout(Duration::from_secs(10)).expect("the other task runs");
            DeleteGroupsResponse::default().into()
        });
        let mut body = Encoder::new();
        let groups_names = vec!["g".repeat(LARGE_MESSAGE_BYTES / 8); 8];
        DeleteGroupsRequest { groups_names }.encode(2, &mut body).unwrap();
        let context = RequestContext::for_test(ApiKey::DELETE_GROUPS, 2);
        let handled = tokio::spawn(async move { apis.handle(context, Decoder::new(body.into_bytes())).await });
        assert!(matches!(handled.await.unwrap(), Handled::Reply(_)));
    }

    /// How every client finds a version that both speak: it guesses, and must be able to read the answer (KIP-511).
    #[tokio::test]
    async fn an_api_versions_of_the_future_is_answered_in_version_0_with_its_own_range() {
        let mut answer =
            ask(ApiVersionsRequest::MAX_VERSION + 5, Bytes::from_static(b"\xffnobody can parse this")).await;
        let correlation_id = 1;
        assert_eq!((answer.i32(), answer.i16()), (correlation_id, ErrorCode::UNSUPPORTED_VERSION.0));
        assert_eq!(answer.i32(), 1, "one API");
        let range = (answer.i16(), answer.i16(), answer.i16());
        assert_eq!(range, (ApiKey::API_VERSIONS.0, ApiVersionsRequest::MIN_VERSION, ApiVersionsRequest::MAX_VERSION));
        assert!(answer.take_rest().is_empty());
    }

    #[tokio::test]
    async fn a_client_without_a_proper_name_is_refused_in_its_own_version() {
        let mut body = Encoder::new();
        let nameless = ApiVersionsRequest { client_software_name: "-".to_owned(), ..Default::default() };
        nameless.encode(3, &mut body).unwrap();
        let mut answer = ask(3, body.into_bytes()).await;
        // The header is version 0 even so: no tagged fields behind the correlation id.
        assert_eq!(answer.i32(), 1);
        let response = ApiVersionsResponse::decode(3, &mut answer).unwrap();
        assert_eq!((ErrorCode(response.error_code), response.api_keys.len()), (ErrorCode::INVALID_REQUEST, 0));
    }
}
