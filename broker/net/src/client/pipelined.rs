//! A producer's connection, which has several Produce requests in flight.

use std::{
    collections::VecDeque,
    future::poll_fn,
    io,
    pin::{Pin, pin},
    task::{Context, Poll, ready},
};

use bytes::{Buf, Bytes, BytesMut, buf::Chain};
use kedge_protocol::{
    ApiKey, Message, header,
    messages::{ProduceRequest, ProduceResponse},
    wire::{Decoder, Encoder},
};
use tokio::io::{AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::{ClientError, NodeConnection, frame};

/// How much is read at once.
const READ_BYTES: usize = 4096;

/// See the module. It makes progress only while it is polled, has no timeout, and is not opened again after an error.
#[derive(Debug)]
pub struct PipelinedConnection {
    connection: NodeConnection,
    api_version: i16,
    unsent: VecDeque<Chain<BytesMut, Bytes>>,
    /// The correlation IDs of the requests that get a response, in order.
    unanswered: VecDeque<i32>,
    received: BytesMut,
}

impl PipelinedConnection {
    /// Takes over a connection to send Produce requests in `api_version`.
    pub fn new(connection: NodeConnection, api_version: i16) -> PipelinedConnection {
        PipelinedConnection {
            connection,
            api_version,
            unsent: VecDeque::new(),
            unanswered: VecDeque::new(),
            received: BytesMut::new(),
        }
    }

    /// Whether the broker wants the client to authenticate again, which needs a new connection.
    pub fn is_session_over(&self) -> bool {
        self.connection.is_session_over()
    }

    /// Queues a request.
    pub fn send(&mut self, request: &ProduceRequest) -> Result<(), ClientError> {
        let mut body = Encoder::new();
        request.encode(self.api_version, &mut body)?;
        let header = self.connection.next_header(ApiKey::PRODUCE, self.api_version);
        self.unsent.push_back(frame(&header, body.into_bytes())?);
        if request.acks != 0 {
            self.unanswered.push_back(header.correlation_id);
        }
        Ok(())
    }

    /// Writes the queued requests.
    pub fn poll_flush(&mut self, context: &mut Context<'_>) -> Poll<Result<(), ClientError>> {
        let stream = &mut self.connection.stream;
        while let Some(frame) = self.unsent.front_mut() {
            if ready!(pin!(stream.write_buf(frame)).poll(context))? == 0 {
                return Poll::Ready(Err(io::Error::from(io::ErrorKind::WriteZero).into()));
            }
            if !frame.has_remaining() {
                self.unsent.pop_front();
            }
        }
        Pin::new(stream).poll_flush(context).map_err(ClientError::from)
    }

    /// Writes the queued requests, and reads the next response.
    pub fn poll_response(&mut self, context: &mut Context<'_>) -> Poll<Result<ProduceResponse, ClientError>> {
        // A broker that closes the connection may have answered earlier requests.
        let written = self.poll_flush(context);
        loop {
            if let Some(response) = self.take_response()? {
                return Poll::Ready(Ok(response));
            }
            self.received.reserve(READ_BYTES);
            match pin!(self.connection.stream.read_buf(&mut self.received)).poll(context)? {
                Poll::Ready(0) => return Poll::Ready(Err(io::Error::from(io::ErrorKind::UnexpectedEof).into())),
                Poll::Ready(_) => {}
                Poll::Pending => {
                    ready!(written)?;
                    return Poll::Pending;
                }
            }
        }
    }

    /// The same as a future, which may be dropped at any time.
    pub async fn response(&mut self) -> Result<ProduceResponse, ClientError> {
        poll_fn(|context| self.poll_response(context)).await
    }

    /// The next response, if all of it has been received.
    fn take_response(&mut self) -> Result<Option<ProduceResponse>, ClientError> {
        let Some(mut head) = self.received.get(..8) else { return Ok(None) };
        let size_bytes = head.get_u32() as usize;
        let correlation_id = head.get_i32();
        if self.unanswered.front() != Some(&correlation_id) {
            return Err(ClientError::Protocol(format!("unexpected response with correlation ID {correlation_id}")));
        }
        if self.received.len() < 4 + size_bytes {
            return Ok(None);
        }
        self.unanswered.pop_front();
        self.received.advance(4);
        let mut input = Decoder::for_response(self.received.split_to(size_bytes).freeze());
        header::decode_response_header(ApiKey::PRODUCE, self.api_version, &mut input)?;
        Ok(Some(ProduceResponse::decode(self.api_version, &mut input)?))
    }
}
