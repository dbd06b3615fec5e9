//! Requests on a connection that stays open.

use std::{
    io::{BufReader, Write},
    net::TcpStream,
};

use kedge_harness::{partitions::TIMEOUT, wire};
use kedge_protocol::Request;

const READ_BYTES: usize = 4096;

/// A request as it is sent, with its length.
pub(crate) fn frame<R: Request>(api_version: i16, request: &R) -> Vec<u8> {
    let bytes = wire::encode("bench", api_version, request).unwrap();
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
        wire::read_response(&mut self.0).unwrap()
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
        wire::decode::<R>(api_version, wire::read_response(&mut self.0).unwrap()).unwrap()
    }
}
