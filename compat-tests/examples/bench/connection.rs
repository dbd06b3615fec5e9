//! Requests on a connection that stays open.

use std::{
    io::{BufReader, Read, Write},
    net::TcpStream,
};

use kedge_protocol::{
    Message, Request,
    header::{self, RequestHeader},
    wire::{Decoder, Encoder},
};

use kedge_harness::partitions::TIMEOUT;

const READ_BYTES: usize = 4096;

/// A request as it is sent, with its length.
pub(crate) fn frame<R: Request>(api_version: i16, request: &R) -> Vec<u8> {
    let client_id = Some("bench".to_owned());
    let header = RequestHeader { api_key: R::KEY, api_version, correlation_id: 0, client_id, addressee: None };
    let mut out = Encoder::new();
    header::encode_request_header(&header, &mut out).unwrap();
    request.encode(api_version, &mut out).unwrap();
    let bytes = out.into_bytes();
    [&(bytes.len() as u32).to_be_bytes(), &bytes[..]].concat()
}

/// A client's connection.
pub(crate) struct Connection(BufReader<TcpStream>);

impl Connection {
    pub(crate) fn open(address: &str) -> Connection {
        let stream = TcpStream::connect(address).unwrap();
        stream.set_nodelay(true).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        Connection(BufReader::with_capacity(READ_BYTES, stream))
    }

    /// Sends a [`frame`], and returns what stands behind the length of the response.
    pub(crate) fn exchange(&mut self, frame: &[u8]) -> Vec<u8> {
        self.0.get_mut().write_all(frame).unwrap();
        self.read_response()
    }

    pub(crate) fn call<R: Request>(&mut self, api_version: i16, request: &R) -> R::Response {
        self.send(api_version, request);
        self.receive::<R>(api_version)
    }

    pub(crate) fn send<R: Request>(&mut self, api_version: i16, request: &R) {
        self.0.get_mut().write_all(&frame(api_version, request)).unwrap();
    }

    /// The response to the oldest request that has none yet.
    pub(crate) fn receive<R: Request>(&mut self, api_version: i16) -> R::Response {
        let mut input = Decoder::new(self.read_response().into());
        header::decode_response_header(R::KEY, api_version, &mut input).unwrap();
        R::Response::decode(api_version, &mut input).unwrap()
    }

    fn read_response(&mut self) -> Vec<u8> {
        let mut length = [0; 4];
        self.0.read_exact(&mut length).unwrap();
        let mut response = vec![0; u32::from_be_bytes(length) as usize];
        self.0.read_exact(&mut response).unwrap();
        response
    }
}
